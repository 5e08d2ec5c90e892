"""The change feed has the same events whether a write is adopted or runs on the writer thread."""
import contextlib
from collections.abc import Callable
from typing import Any

from generated.sites import library
from support import feed
from support.claims import PATIENT, parallel, read_committed, waiting
from support.harness import scenario
from support.hrana import HranaError, execute, open_stream
from support.long_writes import has_outcomes, new_cluster, outcomes, start

SCHEMA = """CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE, twice AS (v || v));
    CREATE TABLE child(k TEXT PRIMARY KEY, t REFERENCES t ON DELETE CASCADE) WITHOUT ROWID; CREATE TABLE log(what);
    CREATE TRIGGER logs AFTER UPDATE ON t BEGIN INSERT INTO log(what) VALUES (old.id); END"""
DUMP = """PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; PRAGMA writable_schema=ON;
    INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)
        VALUES('table','box','box',0,'CREATE VIRTUAL TABLE box USING rtree(id, a, b)');
    CREATE TABLE IF NOT EXISTS "box_rowid"(rowid INTEGER PRIMARY KEY,nodeno);
    CREATE TABLE IF NOT EXISTS "box_node"(nodeno INTEGER PRIMARY KEY,data);
    INSERT INTO box_node VALUES(1,zeroblob(820));
    CREATE TABLE IF NOT EXISTS "box_parent"(nodeno INTEGER PRIMARY KEY,parentnode);
    CREATE TABLE dumped(a); INSERT INTO dumped VALUES(1); PRAGMA writable_schema=OFF; COMMIT;"""
REQUESTS = (
    SCHEMA,
    "INSERT INTO t(v) SELECT printf('%.900c', 'v') || value FROM generate_series(1, 1500)",  # more than fits in memory
    "INSERT INTO child SELECT 'k' || id, id FROM t WHERE id < 50",
    "UPDATE t SET v = id WHERE id % 3 = 0",
    "DELETE FROM t WHERE id > 20",
    "REPLACE INTO t(v) VALUES (3)",
    "INSERT INTO log VALUES ('lost'); INSERT INTO t(v) VALUES (6)",
    "INSERT INTO log VALUES (1); SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; INSERT INTO log VALUES (2); RELEASE s",
    "UPDATE t SET v = v WHERE 0",
    "ALTER TABLE log ADD note DEFAULT 'old'",
    "UPDATE log SET what = what + 1",
    "ALTER TABLE child RENAME TO heir",
    "CREATE TABLE child AS SELECT * FROM heir; DROP TABLE heir",
    "CREATE VIRTUAL TABLE docs USING fts5(body); INSERT INTO docs VALUES ('one word')",
    DUMP,
    "DELETE FROM child")
VARYING = ("id", "seq", "lsn", "time", "time_us", "position")


def comparable_events(c: Any, after: str, node: str | None = None) -> list[dict[str, Any]]:
    return [{key: value for key, value in event.items() if key not in VARYING}
            for event in feed.events(c.client(node), after=after)]


def run_program(c: Any) -> list[str | None]:
    """Returns the error code of each request."""
    codes = []
    for number, sql in enumerate(REQUESTS):
        answer = c.query(sql, request_id="request-%d" % number)
        codes.append(None if answer.ok else answer.code)
        # The writer thread makes these events, from its own description of the table.
        open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO log(what) VALUES (%d)" % number, "COMMIT")
    levels: tuple[Callable[[Any], Any], ...] = parallel, read_committed
    for number, level in enumerate(levels):
        s = level(c).run("BEGIN", "UPDATE t SET v = v || '!'", "SAVEPOINT s", "DELETE FROM log", "ROLLBACK TO s")
        with contextlib.suppress(HranaError):
            s.run("INSERT OR FAIL INTO t(id, v) VALUES ({0}, {0}), ({0}, 0)".format(5000 + number))
        s.run("COMMIT")
        s.pipeline(execute("INSERT INTO log(what) VALUES ('first')"), execute("INSERT INTO log(what) VALUES ('next')"))
    return codes


@scenario(start=False, tsan=True, timeout_s=120)
def adopted_writes_have_the_events_of_the_writer_thread(ctx: Any) -> None:
    extension = library(ctx, "extension")  # A cluster with any extension adopts nothing.
    plain = ctx.cluster(replicas=0, settings={"query": PATIENT, "sql": {"extensions": [extension]}}).start()
    adopting, results = start(ctx), []
    for c in plain, adopting:
        c.ok("START FEED")
        after = feed.newest(c.client())
        results.append((run_program(c), comparable_events(c, after)))
        c.check_integrity()
    (codes, events), (adopted_codes, adopted_events) = results
    assert codes == adopted_codes and list(filter(None, codes)) == ["CONSTRAINT"], (codes, adopted_codes)
    for event, adopted_event in zip(events, adopted_events, strict=True):
        assert event == adopted_event
    assert outcomes(plain)["adopted"] == 0
    counts = +outcomes(adopting)
    assert len(events) > 4000 and counts["adopted"] >= len(REQUESTS) + 2 and set(counts) == {"adopted"}, counts


@scenario(start=False, timeout_s=120)
def a_new_master_continues_the_events_of_adopted_writes(ctx: Any) -> None:
    c = start(ctx, replicas=2)
    c.ok("CREATE TABLE t(n)")
    c.ok("START FEED")
    after = feed.newest(c.client())
    for first in 1, 1001:
        with has_outcomes(c, adopted=1):
            lsn = c.ok("INSERT INTO t SELECT value FROM generate_series(%d, %d)" % (first, first + 999))["lsn"]
        assert feed.events(c.client(), after=after)[-1]["lsn"] == lsn
        c.kill(c.master())
        c.wait_writable()
        c.wait_all_up()
    rows = [event["new"]["n"] for event in feed.events(c.client(), after=after) if event["op"] == "insert"]
    assert rows == list(range(1, 2001))


@scenario(start=False, cases={"started": ["START FEED", 1], "stopped": ["STOP FEED", 0]})
def a_run_is_refused_if_the_feed_was_meanwhile(ctx: Any, switch: str, count: int) -> None:
    c = start(ctx)
    c.ok("CREATE TABLE t(n)")
    for sql in "START FEED", "STOP FEED" if count else "START FEED":
        c.ok(sql)
    reader = parallel(c).run("BEGIN", "SELECT * FROM t")
    with has_outcomes(c, feed=1):
        write = waiting(c, c.ok, "INSERT INTO t VALUES (1)")
        c.ok(switch)
        reader.run("COMMIT")
        write.result()
    c.ok("START FEED")
    assert sum(event["op"] == "insert" for event in feed.events(c.client(), after="oldest")) == count
    assert c.query("SELECT count(*) FROM t").value == 1


@scenario(start=False)
def events_count_towards_the_limit_of_an_adopted_transaction(ctx: Any) -> None:
    c = new_cluster(ctx, store={"transaction_bytes_max": 512 << 10}).start()
    c.ok("CREATE TABLE t(v)")
    c.ok("START FEED")
    after = feed.newest(c.client())
    c.query("INSERT INTO t SELECT randomblob(800) FROM generate_series(1, 400)").must_fail(413, "TOO_LARGE")
    c.ok("INSERT INTO t VALUES (1)")
    assert [event["op"] for event in feed.events(c.client(), after=after)] == ["insert", "commit"]
    assert c.query("SELECT * FROM t").rows == [[1]]
