"""An extension that replaces LIKE, as those for Unicode do."""
import os

from support.claims import begin
from support.cluster import Cluster
from support.harness import Context, build_preloaded, scenario
from support.hrana import open_stream


def with_other_like(ctx: Context) -> Cluster:
    library = os.path.join(ctx.directory, "other_like.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "other_like.c"), library)
    c: Cluster = ctx.cluster(replicas=0, settings={"sql": {"extensions": [library]}}).start()
    return c


@scenario(start=False)
def it_stays_after_a_long_pattern(ctx: Context) -> None:
    c = with_other_like(ctx)
    select = "SELECT 'É' LIKE 'é', 'É' LIKE 'é' ESCAPE '!', 'a' GLOB repeat('*', 2000)"
    c.ok("CREATE TABLE t(a, b, c)")
    assert c.query(select).rows == [[1, 0, 1]]
    assert c.query(f"INSERT INTO t {select} RETURNING *").rows == [[1, 0, 1]]
    assert open_stream(c, prefix="/parallel/v2").run("BEGIN").rows(select) == [(1, 0, 1)]
    c.query("SELECT 'É' LIKE 'é', repeat('a', 10000000) GLOB '*' || repeat('a', 40000) || 'b'",
            timeout_ms=200).must_fail(504, "TIMEOUT")


@scenario(start=False)
def read_committed_sees_a_change(ctx: Context) -> None:
    c = with_other_like(ctx)
    c.ok("CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT, n); CREATE TABLE stock(id INTEGER PRIMARY KEY, n);"
         "CREATE TABLE own(n); INSERT INTO users VALUES (1, 'É', 0); INSERT INTO stock VALUES (1, 0)")
    s = begin(c, "INSERT INTO own VALUES (1)")
    for n in 1, 2, 3:
        c.ok(f"UPDATE stock SET n = {n}")
        assert s.value("SELECT s.n FROM users u CROSS JOIN stock s WHERE name LIKE 'é' AND s.id = u.id") == n
