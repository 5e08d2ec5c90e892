"""An index that is built beside other writes has the entries that SQLite would give it."""
import concurrent.futures
import errno
import os

from support.claims import begin
from support.faults import Faults, place
from support.harness import build_preloaded, scenario
from support.long_writes import INDEX_STEPS, has_outcomes, trials
from support.snapshots import log_of
from support.statements import refused

# This condition is true, and so slow that a small table's index is built online.
SLOW = "length(hex(zeroblob(200000 + id))) > 0"
ENDLESS = "CREATE INDEX i ON t(n) WHERE length(hex(zeroblob(900000 + id))) > 0"
# A SELECT rounds this default, but SQLite's own entries do not, so the slices build a wrong index.
ROUNDED = "ALTER TABLE t ADD r REAL DEFAULT 9007199254740993"
SMALL_LOG = {"log": {"max_bytes": 4 << 20, "keep_bytes": 1 << 20}, "store": {"segment_size_bytes": 1 << 20}}
BALLAST = "CREATE TABLE ballast(b); INSERT INTO ballast SELECT zeroblob(1e6) FROM generate_series(1, 17)"


def fill(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, at TEXT);"
         "INSERT INTO t SELECT value, iif(value % 2, 'É', 'é') || value, '2026-05-01' FROM generate_series(1, 300)")


def fill_for_endless(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t SELECT value, 0 FROM generate_series(1, 100000);"
         "CREATE TABLE other(n)")


def build_online(c, sql):
    c.ok(sql, timeout_ms=60000)
    c.wait(lambda: "is built beside other writes" in log_of(c, "node1"), 10, "the log line of an online build")
    assert "cannot be built beside" not in log_of(c, "node1")


def await_removal(c):
    c.wait(lambda: not c.query("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'").rows, 30, "the removal")


@scenario(replicas=0, tsan=True, settings={"query": {"turn_ms": 300000, "auto_analyze": False}})
def the_index_of_a_quiet_table_is_built_and_dropped_privately(c):
    """It waits for no open transaction. The second round shows that its known time does not put it on the writer."""
    fill(c)
    c.ok(BALLAST + "; CREATE TABLE other(n)")
    for _ in range(2):
        s = begin(c, "INSERT INTO t(name) VALUES ('late' || random())")
        with has_outcomes(c, adopted=1):
            c.ok("CREATE UNIQUE INDEX i ON t(name) WHERE " + SLOW, timeout_ms=60000)
        s.run("COMMIT")
        assert c.query("PRAGMA integrity_check(t)").rows == [["ok"]]
        with has_outcomes(c, adopted=1):
            c.ok("DROP INDEX i")
    refused(c, "CREATE UNIQUE INDEX i ON t(at) WHERE %s AND id > 290" % SLOW, "UNIQUE", timeout_ms=60000)
    assert "is built beside" not in log_of(c, "node1")
    assert c.query("SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name = 't'").rows == []


@scenario(replicas=0, tsan=True)
def a_write_to_its_table_sends_a_private_build_to_the_steps(c):
    """Neither way would end within this scenario, and no write waits for them."""
    fill_for_endless(c)
    with has_outcomes(c), c.open_query(ENDLESS, timeout_ms=300000):
        c.wait(lambda: trials(c) == 1, 20, "the private run")
        c.ok("INSERT INTO other VALUES (1)")
        assert "is built beside" not in log_of(c, "node1")
        c.wait(lambda: c.ok("UPDATE t SET n = n + 1 WHERE id = 1") and "is built beside" in log_of(c, "node1"), 10,
               "the steps")


@scenario(replicas=0, settings={"query": {"auto_analyze": False}})
def a_cancelled_private_build_begins_no_steps(c):
    fill_for_endless(c)
    version = c.query("PRAGMA schema_version").value
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        build = pool.submit(c.query, ENDLESS, timeout_ms=300000)
        c.wait(lambda: trials(c) == 1, 20, "the private run")
        c.ok("CANCEL QUERY '%s'" % next(row[0] for row in c.query("SHOW QUERIES").rows if ENDLESS in row))
        assert build.result().json["code"] == "CANCELLED"
    c.ok("INSERT INTO other VALUES (1)")
    assert c.query("PRAGMA schema_version").value == version


@scenario(replicas=0, long=True)
def an_index_that_is_too_large_for_one_record_is_built_in_steps(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t SELECT value FROM generate_series(1, 800);"
         "ALTER TABLE t ADD a DEFAULT '%s'" % ("x" * 100000))
    with has_outcomes(c):
        build_online(c, "CREATE INDEX i ON t(a)")
    assert trials(c) == 1


@scenario(start=False, tsan=True, variables=INDEX_STEPS)
def a_build_has_our_functions_and_the_collations_of_extensions(ctx):
    library = os.path.join(ctx.directory, "other_nocase.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "other_nocase.c"), library)
    c = ctx.cluster(replicas=0, settings={"sql": {"extensions": [library]}}).start()
    fill(c)
    build_online(c, "CREATE UNIQUE INDEX i ON t(name) WHERE unixepoch(at, 'subsec') > 0 AND " + SLOW)
    assert c.query("PRAGMA integrity_check").rows == [["ok"]]
    refused(c, "INSERT INTO t(name, at) VALUES ('é7', '2026-05-01')", "UNIQUE")
    c.ok(BALLAST)
    c.ok("DROP INDEX i")
    await_removal(c)


@scenario(replicas=0, variables=INDEX_STEPS)
def a_default_keeps_its_type_in_the_index(c):
    fill(c)
    c.ok("ALTER TABLE t ADD f TEXT DEFAULT FALSE")
    build_online(c, "CREATE INDEX i ON t(f, name) WHERE " + SLOW)
    c.ok("DELETE FROM t WHERE id = 9")
    c.ok(BALLAST)
    c.ok("DROP INDEX i")
    await_removal(c)


@scenario(replicas=0, tsan=True, variables=INDEX_STEPS)
def an_index_that_sqlite_does_not_confirm_is_built_in_one_piece(c):
    fill(c)
    c.ok(ROUNDED)
    c.ok("CREATE INDEX i ON t(r) WHERE " + SLOW, timeout_ms=60000)
    assert c.query("PRAGMA integrity_check").rows == [["ok"]]
    await_removal(c)


@scenario(replicas=0, variables=INDEX_STEPS)
def a_condition_cannot_read_the_clock_for_the_last_rows(c):
    fill(c)
    refused(c, "CREATE INDEX i ON t(name) WHERE %s AND id > 295 AND at < date('now')" % SLOW, "non-deterministic",
            timeout_ms=60000)
    await_removal(c)
    c.ok("DELETE FROM t WHERE id = 300")


@scenario(start=False, variables=INDEX_STEPS)
def the_next_build_removes_what_a_full_disk_has_left(ctx):
    faults = Faults(ctx)
    c = faults.prepare(ctx.cluster(replicas=0)).start()
    wal = place(c, "node1/wal")
    fill(c)
    faults.hang("sync", wal)  # The build goes on only when its first record is committed.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            created = pool.submit(c.query, "CREATE INDEX i ON t(name) WHERE " + SLOW, timeout_ms=60000)
            c.wait(lambda: "is built beside" in log_of(c, "node1"), 10, "the first record")
            faults.fail("write", wal, errno.ENOSPC)
        finally:
            faults.off("sync")
        assert not created.result().ok
    c.wait(lambda: log_of(c, "node1").count("cannot be built beside") >= 2, 20, "the build and its removal to fail")
    faults.off("write")
    c.wait(lambda: c.ok("INSERT INTO t(name) VALUES ('new')"), 20, "a write")
    c.ok("CREATE INDEX j ON t(at) WHERE " + SLOW, timeout_ms=60000)
    await_removal(c)
    c.wait(lambda: log_of(c, "node1").count("is built beside") == 2, 10, "the log line of a second online build")
    assert c.query("PRAGMA integrity_check").rows == [["ok"]]


@scenario(replicas=0, settings=SMALL_LOG, tsan=True, variables=INDEX_STEPS)
def a_wrong_index_whose_verification_was_skipped_is_rebuilt(c):
    """The log grows faster than the verification allows."""
    fill(c)
    c.ok(ROUNDED + "; CREATE TABLE other(b)")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        created = pool.submit(c.ok, "CREATE INDEX i ON t(r) WHERE " + SLOW, timeout_ms=60000)
        while concurrent.futures.wait([created], 0.01).not_done:
            c.ok("REPLACE INTO other(rowid, b) VALUES (1, randomblob(150000))")
        created.result()
    c.wait(lambda: c.query("PRAGMA integrity_check(1)").rows == [["ok"]], 30, "a right index", interval_s=0.2)
