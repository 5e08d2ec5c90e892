"""An interrupted call of the Python driver leaves nothing on the server: no claim, and no write that commits later."""
import concurrent.futures
import json
import os
import signal
import threading

from support.claims import claim_metric
from support.console import token_command
from support.driver import connect, connect_parallel, grizzlydb, raises, rows, url_of
from support.group import Group
from support.harness import scenario
from support.python_tools import run_python

# A forgotten transaction must stay, so that a scenario sees it.
PATIENT = {"query": {"turn_ms": 600000}}
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t SELECT value, 0 FROM generate_series(1, 4)"
HOLD = "UPDATE t SET n = n + 1 WHERE id = ?"
ADD = "UPDATE t SET n = n + 100 WHERE id = ?"


class Interruption(Exception):
    pass


def interrupt(*_):
    raise Interruption


class Interrupted(grizzlydb.Transport):
    """Interrupts the next request that has the word, either before it is sent or after its response."""

    word, is_sent = None, True

    def post(self, route, body, key=None, only_reads=False):
        if self.word is None or self.word not in body.decode():
            return super().post(route, body, key, only_reads)
        self.word = None
        if self.is_sent:
            super().post(route, body, key, only_reads)
            self.read_all()
        raise Interruption


def queries(c):
    return [row for row in c.query("SHOW QUERIES", format="objects").rows if row["sql"] != "SHOW QUERIES"]


def interrupt_when(c, condition, call):
    def watch():
        try:
            c.wait(lambda: any(map(condition, queries(c))), 20, "the statement to interrupt")
        finally:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    signal.signal(signal.SIGUSR1, interrupt)
    with concurrent.futures.ThreadPoolExecutor() as pool, raises(Interruption):
        watcher = pool.submit(watch)
        call()
    watcher.result()


def interrupt_a_waiting_write(c, db, begin="BEGIN", key=1, path=""):
    holder = connect(c, url_of(c) + path)
    holder.execute(begin)
    (held,), = rows(holder, HOLD + " RETURNING n", key)
    interrupt_when(c, lambda row: row["blocked_by"], lambda: db.execute(ADD, [key]))
    holder.commit()
    c.wait(lambda: not queries(c), 10, "the end of the interrupted write")
    if db.in_transaction:
        with raises(grizzlydb.TransactionLost, "interrupted"):
            db.commit()
    assert rows(db, "SELECT n FROM t WHERE id = ?", key) == [(held,)]


@scenario(settings=PATIENT, cases={"master": (None,), "replica": ("node3",)})
def a_waiting_write_does_not_commit_later(c, node):
    c.ok(TABLE)
    for path, level in ("", None), ("", ""), ("/parallel/", None), ("/parallel/", ""):
        db = connect(c, url_of(c, node) + path, isolation_level=level)
        for begin in "BEGIN CONCURRENT", "BEGIN EXCLUSIVE":
            interrupt_a_waiting_write(c, db, begin)


@scenario(replicas=0, settings=PATIENT)
def a_waiting_commit_does_not_take_effect_later(c):
    c.ok(TABLE)
    holder, db = connect(c), connect_parallel(c)
    db.execute(ADD, [1])
    holder.execute(HOLD, [2])
    interrupt_when(c, lambda row: row["blocked_by"], db.commit)
    holder.rollback()
    c.wait(lambda: not queries(c), 10, "the end of the COMMIT")
    assert not db.in_transaction and rows(db, "SELECT sum(n) FROM t") == [(0,)]


@scenario(settings=PATIENT)
def a_waiter_for_a_lock_frees_its_other_locks(c):
    c.ok(TABLE)
    lock = "SELECT id FROM t WHERE id = ? FOR UPDATE"
    holder, db = connect_parallel(c), connect_parallel(c, "node3")
    holder.execute(lock, [1])
    db.execute(lock, [2])
    interrupt_when(c, lambda row: row["blocked_by"], lambda: db.execute(lock, [1]))
    c.wait(lambda: len(queries(c)) == 1, 5, "the end of the waiter")
    assert rows(holder, lock + " NOWAIT", 2) == [(2,)]


@scenario(start=False)
def so_does_a_waiter_in_another_partition(ctx):
    g = Group(ctx, settings={"query": {"turn_ms": 100}})
    g.ok(TABLE)
    lock = "SELECT n FROM t WHERE id = ? FOR UPDATE"
    holder, db, alone = connect_parallel(g[1]), connect_parallel(g[2]), connect(g[2], isolation_level=None)
    holder.execute(lock, [1])
    db.execute(lock, [2])
    for call in lambda: db.execute(lock, [1]), lambda: alone.execute(ADD, [1]):
        interrupt_when(g[1], lambda _: claim_metric(g[1], "waiters"), call)
        assert rows(holder, lock, 2) == [(0,)]
    holder.commit()
    assert rows(holder, lock, 1) == [(0,)]


@scenario(start=False, cases={"parallel": ("/parallel/",), "default": ("",)})
def a_write_that_waits_in_any_partition_does_not_commit_later(ctx, path):
    c = Group(ctx, settings=PATIENT)[1]
    c.ok(TABLE.replace("INSERT", "ALTER TABLE t PARTITION BY (id); INSERT"))
    for level in None, "":
        for key in range(1, 5):
            interrupt_a_waiting_write(c, connect(c, url_of(c) + path, isolation_level=level), key=key, path=path)


@scenario(settings=PATIENT)
def a_transaction_ends_wherever_it_is_interrupted(c):
    c.ok(TABLE)
    for node in None, "node3":
        transport = Interrupted(url_of(c, node), c.token)
        db = grizzlydb.connect(transport=transport)
        for transport.word, transport.is_sent, end in (("BEGIN", True, db.commit), ("SET", True, db.commit),
                                                       ("COMMIT", False, db.commit), ("ROLLBACK", False, db.rollback)):
            with raises(Interruption):
                db.execute("BEGIN")
                db.execute("SELECT n FROM t WHERE id = 1 FOR UPDATE")
                db.execute(ADD, [1])
                end()
            c.wait(lambda: not queries(c), 5, "the end of the transaction")
            db.rollback()
        db.execute(ADD, [1])
        interrupt_when(c, lambda row: "generate_series" in row["sql"],
                       lambda: db.execute("SELECT max(value) FROM generate_series(1, 1000000000000)"))
        c.wait(lambda: not queries(c), 5, "the end of the endless read")
        db.rollback()
        assert rows(db, "SELECT sum(n) FROM t") == [(0,)]


@scenario(replicas=0, settings=PATIENT)
def a_cancel_key_belongs_to_its_token_and_refuses_late_requests(c):
    def post(path, body, token=c.token, key="mine"):
        return c.client().request("POST", path, json.dumps(body), {"Grizzly-Cancel-Key": key}, token)

    def execute(sql, **options):
        return post("/v3/pipeline", {"requests": [{"type": "sequence", "sql": sql}]}, **options)

    c.ok(TABLE)
    execute("BEGIN; DELETE FROM t")
    reader = token_command(c, "add", "reader", "--role", "read")
    for token, key, count in (reader, "mine", 1), (c.token, "another", 1), (c.token, "mine", 0):
        assert post("/cancel", {"cancel_key": key}, token).json["status"] == "ok"
        assert len(queries(c)) == count
    assert execute("DELETE FROM t").json["results"][0]["error"]["code"] == "CANCELLED"
    assert execute("DELETE FROM t", key="x" * 65).code == "BAD_REQUEST"
    for body in [], {}, {"cancel_key": 1}, {"cancel_key": ""}:
        assert post("/cancel", body).code == "BAD_REQUEST"
    assert c.query("SELECT count(*) FROM t").value == 4


@scenario(replicas=0, settings=PATIENT)
def gevent_leaves_no_transaction_and_no_traceback(c):
    if run_python(c, "-c", "import gevent", check=False).returncode != 0:
        c.ctx.skip("needs gevent, which scripts/run-tests.sh fetches with micromamba")
    c.ok(TABLE)
    done = run_python(c, os.path.join(c.ctx.source_dir, "tests", "clients", "python", "greenlets.py"))
    assert (done.stdout, done.stderr) == ("ok\n", ""), done.stderr
    c.wait(lambda: not queries(c), 5, "the end of the transaction that was open at exit")
    assert c.query("SELECT sum(n) FROM t").value == 0
