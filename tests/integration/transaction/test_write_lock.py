"""The default kind of transaction gives only what a SQLite file gives."""
import concurrent.futures
import sqlite3

from support.claims import PATIENT, parallel
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of, transaction, uuid7
from support.metrics import metrics
from support.write_lock import behind_lock, lock_waiters

OWN = {"replicas": 1, "settings": {"query": PATIENT}}
INSERT = "INSERT INTO t(n) VALUES (1)"


def hold(c):
    """Returns a holder of the write lock that has written a row of t."""
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    return open_stream(c).run("BEGIN IMMEDIATE", INSERT)


def errors_of(results):
    return [(r["error"]["code"], r["error"].get("reason")) if r["type"] == "error" else None for r in results]


@scenario(**OWN, cases={"plain": ("/v2",), "parallel": ("/parallel/v2",)})
def no_single_write_passes_the_holder_at(c, prefix):
    c.ok("CREATE TABLE orders(id INTEGER PRIMARY KEY AUTOINCREMENT, who); CREATE TABLE line(of_order, who);"
         "CREATE TABLE item(at); INSERT INTO item VALUES (0)")
    ann = open_stream(c, prefix=prefix).run("BEGIN EXCLUSIVE", "INSERT INTO orders(who) VALUES ('ann')",
                                            "UPDATE item SET at = julianday('now')")
    time_of_ann = ann.value("SELECT at FROM item")
    writes = [behind_lock(c, open_stream(c, prefix=prefix).run, "INSERT INTO orders(who) VALUES ('bob')"),
              behind_lock(c, c.ok, "UPDATE item SET at = julianday('now') + 1")]
    ann.run("INSERT INTO line SELECT max(id), 'ann' FROM orders", "COMMIT")
    for write in writes:
        write.result()
    assert c.query("SELECT id, o.who, l.who FROM line l JOIN orders o ON id = of_order").rows == [[1, "ann", "ann"]]
    assert c.query("SELECT at FROM item").value >= time_of_ann + 1


@scenario(**OWN, cases={"alone": (False,), "with_its_commit": (True,)})
def a_time_that_was_read_before_another_commit_fails_the_first_write(c, commits):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); CREATE TABLE item AS SELECT 1 AS id")

    def write(s):
        return errors_of(s.pipeline(execute(INSERT), *[execute("COMMIT")] * commits))[0]

    read = "SELECT julianday('now') AS at_%d FROM item" % commits
    s = open_stream(c).run("BEGIN")
    time = s.value(read)
    c.wait(lambda: c.query(read).value > time, 10, "the clock to advance")
    assert write(s) is None
    s.run(*["COMMIT"] * (not commits), "BEGIN")
    time = s.value(read)
    c.wait(lambda: c.query("INSERT INTO t(n) VALUES (julianday('now')) RETURNING n").value > time, 10, "a later row")
    assert write(s) == ("SQLITE_BUSY", None)


@scenario(**OWN, cases={"its_time_limit": ({"Grizzly-Timeout-Ms": "200"}, []),
                        "its_busy_timeout": ({}, ["PRAGMA busy_timeout = 20"])})
def a_waiter_is_busy_after(c, headers, setup):
    holder = hold(c)
    s = open_stream(c, c.replicas()[0]).run(*setup)
    s.headers = headers
    locked = ("SQLITE_BUSY", "locked")
    assert errors_of(s.pipeline(execute("BEGIN IMMEDIATE"))) == [locked]
    assert errors_of(s.pipeline(execute(INSERT), execute("SELECT 1"), execute(INSERT))) == [locked, None, locked]
    for alone in "CREATE INDEX i ON t(n)", "VACUUM":
        assert errors_of(s.pipeline(execute(alone))) == [locked]
    assert s.ask(transaction(INSERT, begin="BEGIN IMMEDIATE"))["result"]["step_errors"][0]["code"] == "SQLITE_BUSY"
    assert errors_of(s.pipeline(execute("BEGIN IMMEDIATE"), execute(INSERT))) == [("SQLITE_BUSY", None),
                                                                                  ("SQLITE_ABORT", None)]
    s.run("ROLLBACK", "BEGIN")
    assert errors_of(s.pipeline(execute(INSERT))) == [locked]
    holder.run("COMMIT")
    s.headers = {}
    s.run(INSERT, "ROLLBACK")
    assert c.query("SELECT count(*) FROM t").value == 1


@scenario(**OWN)
def a_repeated_write_that_cannot_get_the_lock_has_its_first_result(c):
    c.ok("CREATE TABLE once(n)")
    s = open_stream(c).run("PRAGMA busy_timeout = 0")
    s.headers["Grizzly-Idempotency-Key"] = uuid7()
    assert s.value("INSERT INTO once VALUES (7) RETURNING n") == 7
    holder = hold(c)
    assert s.value("INSERT INTO once VALUES (7) RETURNING n") == 7
    holder.run("COMMIT")
    assert c.query("SELECT count(*) FROM once").value == 1


@scenario(replicas=0, settings={"query": {**PATIENT, "turn_ms": 50}})
def a_parallel_transaction_that_cannot_commit_behind_the_holder_is_aborted(c):
    c.ok("CREATE TABLE own(n)")
    s = parallel(c).run("PRAGMA busy_timeout = 20", "BEGIN", "INSERT INTO own VALUES (1)")
    holder = open_stream(c).run("PRAGMA grizzly_turn_ms = 300000", "BEGIN IMMEDIATE")
    assert errors_of(s.pipeline(execute("COMMIT"))) == [("SQLITE_BUSY", None)]
    holder.run("COMMIT")
    assert s.value("SELECT count(*) FROM own") == 0


@scenario(replicas=2, settings={"query": PATIENT})
def a_row_lock_passes_on_only_with_a_commit_that_a_failover_keeps(c):
    """Otherwise the replays of two transactions would both need the lock, and one of them would fail."""
    lock = execute("SELECT n FROM t FOR UPDATE")
    lock["stmt"]["replay"] = True
    holder, following = hold(c), open_stream(c).run("BEGIN")
    holder.ask(lock)
    locked = behind_lock(c, following.ask, lock)
    before = metrics(c)["grizzly_write_turns_total"]
    replicas = [c.freeze(node) for node in c.replicas()]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        commit = pool.submit(holder.run, "COMMIT")
        c.wait(lambda: metrics(c)["grizzly_write_turns_total"] != before, 30, "the end of the holder's turn")
        waiters = lock_waiters(c)
        for pid in replicas:
            c.thaw(pid)
        commit.result()
    assert waiters == 1
    assert rows_of(locked.result()["result"]) == [(1,)]


@scenario(**OWN)
def the_busy_timeout_is_read_as_in_sqlite(c):
    s, file = open_stream(c), sqlite3.connect(":memory:")
    for text in "5000.0", "-1", "+250", "off", "'1500'", "- 7", "2.9":
        pragma = "PRAGMA busy_timeout = " + text
        assert s.value(pragma) == s.value("PRAGMA busy_timeout") == file.execute(pragma).fetchone()[0], text
    with fails("SQLITE_ERROR"):
        s.run("PRAGMA busy_timeout = (")


@scenario(replicas=0)
def the_busy_timeout_keeps_two_digits(c):
    s = open_stream(c, prefix="/v3")
    assert s.value("PRAGMA busy_timeout") == 0
    for given, kept in (5000, 5000), (1234, 1300), (99, 99), (2 ** 40, 2200000000), (0, 0):
        assert s.value("PRAGMA busy_timeout = %d" % given) == s.value("PRAGMA busy_timeout") == kept
    assert s.run("PRAGMA grizzly_turn_ms = 1", "PRAGMA busy_timeout(30000)").value("PRAGMA busy_timeout") == 30000


@scenario(replicas=0, settings={"query": {"turn_ms": 1000}}, cases={"statements": (False,), "a_lease": (True,)})
def the_holder_outlasts_its_waiters_with(c, has_lease):
    holder = hold(c)
    holder.fields = {"lease_ms": 60000} if has_lease else {}
    holder.run("SELECT * FROM t FOR UPDATE")
    waiter = open_stream(c)
    waiter.headers["Grizzly-Timeout-Ms"] = "2500"
    waiting = behind_lock(c, waiter.run, INSERT)
    c.wait(lambda: (has_lease or holder.run("SELECT 1")) and waiting.done(), 30, "the waiter to give up")
    with fails("SQLITE_BUSY"):
        waiting.result()
    holder.run("COMMIT")
    assert c.query("SELECT count(*) FROM t").value == 1


@scenario(replicas=0, settings={"query": {"timeout_ms": 1000, "timeout_max_ms": 1000}})
def a_holder_that_never_ends_expires_although_its_waiters_come_and_go(c):
    holder, waiter = hold(c), open_stream(c).run("PRAGMA busy_timeout = 100")
    with fails("STREAM_EXPIRED", "query.timeout_max_ms"):
        c.wait(lambda: not (waiter.pipeline(execute(INSERT)) and holder.run("SELECT 1")), 30, "the holder to expire")
    waiter.run(INSERT)


LONG_READS = {
    "random_values": [("SELECT value FROM generate_series(1, 140000) ORDER BY random() LIMIT 1",)],
    "savepoints": [("SAVEPOINT s",), ("SELECT count(*) FROM t",), ("RELEASE s",)] * 600,
    "arguments": [("SELECT length(?), count(*) FROM t", "x" * 1000000)] * 20}


@scenario(**OWN, cases={name: (name,) for name in LONG_READS})
def a_lone_client_writes_after_more_than_a_log_holds_of(c, name):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    for prefix, begin in ("/v2", "BEGIN"), ("/parallel/v2", "BEGIN"), ("/parallel/v2", "BEGIN IMMEDIATE"):
        s = open_stream(c, prefix=prefix).run(begin)
        for start in range(0, len(LONG_READS[name]), 3):
            assert not any(errors_of(s.pipeline(*[execute(*read) for read in LONG_READS[name][start:start + 3]])))
        assert not any(errors_of(s.pipeline(execute(INSERT), execute("COMMIT"))))
    assert c.query("SELECT count(*) FROM t").value == 3


@scenario(**OWN)
def a_parallel_immediate_takes_the_write_lock_for_a_read_that_it_cannot_repeat(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    s = parallel(c).run("BEGIN IMMEDIATE", LONG_READS["random_values"][0][0])
    write = behind_lock(c, c.ok, INSERT)
    s.run(INSERT, "COMMIT")
    write.result()


@scenario(**OWN)
def status_advises_the_parallel_path_when_transactions_queue(c):
    holder, waiter = hold(c), open_stream(c)
    for _ in range(120):
        begun = behind_lock(c, waiter.run, "BEGIN IMMEDIATE")
        holder.run("COMMIT")
        begun.result()
        holder, waiter = waiter, holder
    c.wait(lambda: any("/parallel/" in n["remedy"] for n in c.status()["notices"] if n["code"] == "lock_waits"), 15,
           "the notice")
