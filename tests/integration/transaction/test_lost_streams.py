"""Idle time and a new master can cost a stream its transaction, but not the stream itself."""
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, HranaError, execute, fails, open_stream, statement
from support.tokens import add, metric

PATIENT = {"query": {"turn_ms": 600000}, "heartbeat": {"misses": 100}}
INSERT, COUNT = "INSERT INTO t VALUES (NULL)", "SELECT count(*) FROM t"
AUTOCOMMIT = {"type": "get_autocommit"}


def create(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")


def idle(c):
    c.wait(lambda: metric(c, None, "streams_open") == 0, 20, "the streams to expire")


def switch_over(c):
    assert c.command("switchover").returncode == 0


@scenario(start=False, quick=["kill"], cases={"idle": (idle,), "switchover": (switch_over,),
                                              "kill": (lambda c: c.kill(c.master()),)})
def streams_go_on_after(ctx, event):
    c = ctx.cluster(settings={"query": {"stream_idle_ms": 2000 if event is idle else 60000}}).start()
    create(c)
    node = c.replicas()[0]
    plain = [open_stream(c, node, v).run("PRAGMA foreign_keys=OFF", INSERT) for v in ("/v2", "/v3")]
    assert metric(c, None, "streams_open") == 0
    committing, closing = [open_stream(c, node, "/v3").run("BEGIN CONCURRENT", INSERT) for _ in range(2)]
    s = open_stream(c, node, "/v3").run("PRAGMA recursive_triggers=ON", "BEGIN", "PRAGMA foreign_keys=OFF", INSERT)
    event(c)

    for rowid, stream in enumerate(plain, 1):
        assert (stream.value("PRAGMA foreign_keys"), stream.value("SELECT last_insert_rowid()")) == (0, rowid)

    for request in (execute(INSERT), execute("BEGIN"), execute("RELEASE x"), {"type": "sequence", "sql": INSERT},
                    {"type": "execute", "stmt": {"sql_id": 1}}):
        first, autocommit, last = s.pipeline(request, AUTOCOMMIT, execute(INSERT))
        assert first["error"]["code"] == last["error"]["code"] == "STREAM_EXPIRED" and "outcome" not in first["error"]
        assert not autocommit["response"]["is_autocommit"]
    assert s.cursor(INSERT)[0]["error"]["code"] == "STREAM_EXPIRED"
    assert s.ask({"type": "describe", "sql": "SELECT * FROM t"})["result"]["cols"][0]["name"] == "id"
    results = s.pipeline({"type": "describe", "sql": "rollback"}, execute("rollback"), execute(COUNT))
    assert [r["type"] for r in results] == ["ok"] * 3
    assert (s.value("PRAGMA recursive_triggers"), s.value("PRAGMA foreign_keys")) == (1, 1)

    results = committing.pipeline(execute("COMMIT"), execute(INSERT))
    assert [(r["error"]["code"], r["error"].get("outcome")) for r in results] == [
        ("STREAM_EXPIRED", None) if event is idle else ("STREAM_NOT_FOUND", "unknown")] * 2
    assert committing.run("BEGIN").value(COUNT) == 2, "Knex sends no ROLLBACK after a failed COMMIT"
    closing.pipeline({"type": "batch", "batch": {"steps": [{"stmt": statement("COMMIT")}]}}, AUTOCOMMIT, CLOSE)
    closing.run("ROLLBACK")


@scenario(replicas=0, settings={"query": {"turn_ms": 100}})
def a_commit_with_a_conflict_ends_its_transaction(c):
    create(c)
    s = open_stream(c).run("BEGIN CONCURRENT", COUNT, INSERT)
    c.ok(INSERT)
    with fails("SQLITE_BUSY"):
        s.run("COMMIT")
    assert s.run("BEGIN", INSERT, "COMMIT").value(COUNT) == 2


@scenario(replicas=0)
def batons_of_others(c):
    s = open_stream(c, token=add(c, "writer", "write"))
    for pragma in ("foreign_keys=OFF", "ignore_check_constraints=ON", "writable_schema=ON"):
        s.baton = open_stream(c).run("PRAGMA " + pragma).baton
        with fails("FORBIDDEN", "admin"):
            s.run("SELECT 1")
    s.baton = "07" + "0" * 48  # only counters
    assert s.value("SELECT last_insert_rowid()") == 7
    s.baton = "ab" * 16  # an unknown stream, which may have had a transaction
    for _ in range(2):
        s.ask({"type": "describe", "sql": "BEGIN"})
        with fails("STREAM_EXPIRED"):
            s.run("SELECT 1")
    s.run("BEGIN", "SELECT 1", "COMMIT")


@scenario(settings=PATIENT, tsan=True)
def only_a_request_that_could_commit_has_an_unknown_outcome(c):
    create(c)
    master, node = c.master(), c.replicas()[0]
    cases = [(["SELECT 1"], "BEGIN IMMEDIATE", None), ([], "WITH x AS (SELECT 1) SELECT * FROM x", None),
             (["BEGIN"], INSERT, "STREAM_EXPIRED"), (["BEGIN", COUNT], "COMMIT", "STREAM_EXPIRED"),
             (["BEGIN CONCURRENT", "SAVEPOINT x", INSERT], "RELEASE x", "STREAM_EXPIRED"),
             (["BEGIN CONCURRENT", INSERT], "COMMIT", "REMOTE_ERROR"), (["SELECT 1"], INSERT, "REMOTE_ERROR"),
             (["SAVEPOINT x", INSERT], "RELEASE x", "REMOTE_ERROR")]
    streams = [open_stream(c, node) for _ in cases]
    for s, (before, _, _) in zip(streams, cases):
        # The write lock waits for the parallel transactions for half of its time limit, and no stream may expire.
        s.headers["Grizzly-Timeout-Ms"] = "10000"
        s.run(*before)
        del s.headers["Grizzly-Timeout-Ms"]
    c.freeze(master)
    with ThreadPoolExecutor(len(cases)) as pool:
        sent = [pool.submit(s.pipeline, execute(sql)) for s, (_, sql, _) in zip(streams, cases)]
        c.wait(lambda: unread_connections(c.node_port(master)) >= len(cases), 10, "the requests to reach the master")
        c.kill(master)
    for s, future, (_, sql, code) in zip(streams, sent, cases):
        error = future.result()[0].get("error", {})
        assert (error.get("code"), "outcome" in error) == (code, code == "REMOTE_ERROR"), sql
        if (sql, code) == ("RELEASE x", "REMOTE_ERROR"):
            with fails(code, "may have been committed", outcome="unknown"):
                s.run("COMMIT")
        s.pipeline(execute("ROLLBACK"))
        assert s.value(COUNT) == 0


def unread_connections(port):
    with open("/proc/net/tcp") as f:
        rows = [line.split() for line in f]
    return len({row[2] for row in rows
                if row[1].endswith(":%04X" % port) and row[3] == "01" and int(row[4][9:], 16) > 0})


@scenario(start=False, timeout_s=120, tsan=["cluster"], cases={"cluster": (1,), "group": (2,)})
def a_switchover_waits_for_open_transactions_in_a(ctx, partitions):
    g = Group(ctx, partitions, replicas=2)
    c = g[1]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    c.ok("ALTER TABLE t PARTITION BY (id)" if partitions > 1 else "START FEED")
    c.ok("INSERT INTO t VALUES " + ",".join("(%d, 0)" % i for i in range(10)))
    kinds = ("BEGIN", "BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT", "BEGIN READONLY")
    stop, done = threading.Event(), [0] * len(kinds)

    def work(i):
        s = open_stream(c, "node%d" % (i % 3 + 1))
        sql = "SELECT n FROM t WHERE id = %d" if "READONLY" in kinds[i] else "UPDATE t SET n = n + 1 WHERE id = %d"
        while not stop.is_set():
            started = time.monotonic()
            try:
                s.run(kinds[i], sql % i, sql % (i + 5), "COMMIT")
                done[i] += 1
            except HranaError as e:  # On a busy machine a transaction can outlast its second.
                assert e.code == "STREAM_EXPIRED" and time.monotonic() - started >= 1, e
                s.run("ROLLBACK")

    with ThreadPoolExecutor(len(kinds)) as pool:
        workers = [pool.submit(work, i) for i in range(len(kinds))]
        try:
            for i in range(8):
                before = list(done)
                c.wait(lambda: all(a > b or w.done() for a, b, w in zip(done, before, workers)), 20, "transactions")
                switch_over(g[i % partitions + 1])
        finally:
            stop.set()
    for worker in workers:
        worker.result()
    assert c.query("SELECT sum(n) FROM t").value == 2 * sum(done[:-1])
