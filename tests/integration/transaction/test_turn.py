"""PRAGMA grizzly_turn_ms, and the errors of migrations that take too long."""
from concurrent.futures import ThreadPoolExecutor

from support import tokens
from support.claims import parallel, waiting
from support.harness import scenario
from support.hrana import fails

SHARED = {"replicas": 1, "settings": {"query": {"turn_ms": 50}}}
TURN = "PRAGMA grizzly_turn_ms"


@scenario(shared=True)
def the_pragma_has_bounds_and_needs_the_role_admin(c):
    s = parallel(c, c.replicas()[0])
    for argument, expected in ("", 50), ("(7000)", 7000), ("= 1", 50), ("= '99999999999';", 300000), ("= 0", 50):
        assert s.value(TURN + argument) == s.value(TURN) == expected
    for argument in "= -1", "= soon", "(5", "=", "= 5 5":
        with fails("SQLITE_ERROR", "milliseconds"):
            s.run(TURN + argument)
    assert s.run("BEGIN", TURN + "= 900", "ROLLBACK").value(TURN) == 900
    writer = parallel(c, token=tokens.add(c, "writer", "write"))
    assert writer.value(TURN) == 50
    with fails("SQLITE_AUTH", "admin"):
        writer.run(TURN + "= 900")
    writer.baton = s.baton
    with fails("FORBIDDEN", "admin"):
        writer.run("SELECT 1")


@scenario(shared=True)
def a_migration_expires_unless_its_session_has_a_longer_turn(c):
    c.ok("CREATE TABLE t(n)")
    insert, migration = "INSERT INTO t(n) VALUES (1)", ("BEGIN", "ALTER TABLE t ADD m")
    s = parallel(c).run(*migration)
    c.ok(insert)
    with fails("STREAM_EXPIRED", "PRAGMA grizzly_turn_ms"):
        s.run("COMMIT")
    s.run("ROLLBACK", TURN + "= 200000", *migration)
    c.query(insert, timeout_ms=500).must_fail(504, "TIMEOUT")
    with ThreadPoolExecutor(1) as pool:
        later = pool.submit(c.ok, insert)
        s.run("COMMIT")
        later.result()
    assert c.query("SELECT n, m FROM t").rows == [[1, None]] * 2


@scenario(shared=True)
def others_wait_for_the_claims_of_a_session_with_a_longer_turn(c):
    c.ok("CREATE TABLE counter AS SELECT 0 AS n")
    s = parallel(c).run(TURN + "= 200000", "BEGIN", "SELECT n FROM counter")
    later = waiting(c, c.ok, "UPDATE counter SET n = n + 1")
    hurried = parallel(c).run("BEGIN")
    hurried.headers["Grizzly-Timeout-Ms"] = "500"
    with fails("TIMEOUT"):
        hurried.run("UPDATE counter SET n = 7")
    s.run("UPDATE counter SET n = 10", "COMMIT")
    later.result()
    assert c.query("SELECT n FROM counter").value == 11


@scenario(replicas=0, settings={"query": {"turn_ms": 300000}}, timeout_s=120)
def an_online_index_build_that_times_out_names_timeout_ms(c):
    c.ok("CREATE TABLE big AS SELECT hex(randomblob(8)) AS name FROM generate_series(1, 1000000)")
    c.wait(lambda: "larger timeout_ms" in c.query("CREATE INDEX i ON big(name)", timeout_ms=150).json["message"], 30,
           "the error of a build")
