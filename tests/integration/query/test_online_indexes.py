"""An index that is built beside other writes has the entries that SQLite would give it."""
import concurrent.futures
import errno
import os

from support.faults import Faults, place
from support.harness import build_preloaded, scenario
from support.snapshots import log_of
from support.statements import refused

# This condition is true, and so slow that a small table's index is built online.
SLOW = "length(hex(zeroblob(200000 + id))) > 0"
# A SELECT rounds this default, but SQLite's own entries do not, so the slices build a wrong index.
ROUNDED = "ALTER TABLE t ADD r REAL DEFAULT 9007199254740993"
SMALL_LOG = {"log": {"max_bytes": 4 << 20, "keep_bytes": 1 << 20}, "store": {"segment_size_bytes": 1 << 20}}
BALLAST = "CREATE TABLE ballast(b); INSERT INTO ballast SELECT zeroblob(1e6) FROM generate_series(1, 17)"


def fill(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, at TEXT);"
         "INSERT INTO t SELECT value, iif(value % 2, 'É', 'é') || value, '2026-05-01' FROM generate_series(1, 300)")


def build_online(c, sql):
    c.ok(sql, timeout_ms=60000)
    c.wait(lambda: "is built beside other writes" in log_of(c, "node1"), 10, "the log line of an online build")
    assert "cannot be built beside" not in log_of(c, "node1")


def await_removal(c):
    c.wait(lambda: not c.query("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'").rows, 30, "the removal")


@scenario(start=False, tsan=True)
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


@scenario(replicas=0)
def a_default_keeps_its_type_in_the_index(c):
    fill(c)
    c.ok("ALTER TABLE t ADD f TEXT DEFAULT FALSE")
    build_online(c, "CREATE INDEX i ON t(f, name) WHERE " + SLOW)
    c.ok("DELETE FROM t WHERE id = 9")
    c.ok(BALLAST)
    c.ok("DROP INDEX i")
    await_removal(c)


@scenario(replicas=0, tsan=True)
def an_index_that_sqlite_does_not_confirm_is_built_in_one_piece(c):
    fill(c)
    c.ok(ROUNDED)
    c.ok("CREATE INDEX i ON t(r) WHERE " + SLOW, timeout_ms=60000)
    assert c.query("PRAGMA integrity_check").rows == [["ok"]]
    await_removal(c)


@scenario(replicas=0)
def a_condition_cannot_read_the_clock_for_the_last_rows(c):
    fill(c)
    refused(c, "CREATE INDEX i ON t(name) WHERE %s AND id > 295 AND at < date('now')" % SLOW, "non-deterministic",
            timeout_ms=60000)
    await_removal(c)
    c.ok("DELETE FROM t WHERE id = 300")


@scenario(start=False)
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


@scenario(replicas=0, settings=SMALL_LOG, tsan=True)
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
