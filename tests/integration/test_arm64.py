"""The programs for arm64, under emulation. tests/arm64/run.sh builds them, and runs these scenarios."""
import os

from support.harness import scenario
from support.hrana import open_stream
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master
from support.other_sqlite import restart

EMULATED = {"start": False, "timeout_s": 600, "full_only": "it needs a cross build"}
ROWS = 20000  # SQLite 3.40 converts a few of them differently on the two architectures, such as 52.501417.


def arm64_programs(ctx):
    path = os.path.join(ctx.source_dir, "build-arm64", "wrappers")
    if not os.path.isdir(path):
        ctx.skip("needs the programs that tests/arm64/run.sh builds")
    ctx.slow, ctx.patience = 6 * ctx.slow, 6 * ctx.patience
    return path


@scenario(**EMULATED)
def the_proxy_replays_a_transaction_after_the_masters_death(ctx):
    ctx.build_dir = arm64_programs(ctx)
    c = ctx.cluster().start()
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)")
    with LocalProxy(c) as proxy:
        s = open_stream(proxy).run("BEGIN", "UPDATE t SET n = n + 1")
        kill_master(c)
        s.run("COMMIT")
        assert s.value("SELECT n FROM t") == 1 and proxy.count("replays_total") >= 1
    c.check_integrity()


def checked_values(c):
    """Looks up every row through the index, and returns this architecture's values."""
    assert c.query("SELECT count(*) FROM t a NOT INDEXED CROSS JOIN t INDEXED BY by_value "
                   "ON CAST(t.lat AS REAL) = CAST(a.lat AS REAL)").value == ROWS
    c.ok("DELETE FROM t WHERE lat = '52.501417'; INSERT INTO t VALUES ('52.501417')")
    c.check_integrity()
    return c.query("SELECT CAST(lat AS REAL) FROM t NOT INDEXED ORDER BY lat").rows


@scenario(**EMULATED)
def an_index_stays_right_on_the_other_architecture(ctx):
    arm64 = arm64_programs(ctx)
    c = ctx.cluster(replicas=0).start()
    c.ok("CREATE TABLE t(lat TEXT); CREATE INDEX by_value ON t(CAST(lat AS REAL))")
    c.ok("INSERT INTO t SELECT '52.' || (500000 + value) FROM generate_series(1, ?)", [ROWS])
    native = checked_values(c)
    emulated = checked_values(restart(c, {}, arm64))
    assert checked_values(restart(c, {})) == native
    if native == emulated:
        ctx.skip("this SQLite converts all values alike on both architectures, so no index became stale")
    ctx.note("%d values differ" % sum(a != b for a, b in zip(native, emulated)))
