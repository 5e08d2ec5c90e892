"""Statements that take long, or have no end, beside everybody else's."""
import select
import threading
import time

from support.harness import scenario
from support.load import Load
from support.statements import ENDLESS

GREEDY = {
    "reads": [ENDLESS + "SELECT count(*) FROM c", ENDLESS + "SELECT max(n) FROM c",
              "SELECT count(*) FROM rows a, rows b, rows c", ENDLESS + "SELECT sum(n) FROM c"],
    "writes": ["INSERT INTO g " + ENDLESS + "SELECT n FROM c",
               "INSERT INTO g VALUES (1); " + ENDLESS + "SELECT count(*) FROM c",
               "UPDATE rows SET v = (SELECT count(*) FROM rows a, rows b, rows c)",
               "CREATE TABLE h AS " + ENDLESS + "SELECT n FROM c"],
}
# Each of these calls is one operation of SQLite, and takes the product of two lengths.
LONG = "hex(zeroblob(%d))"
FUNCTIONS = [LONG % 4000000 + " LIKE '%' || " + LONG % 20000 + " || '1%'",
             LONG % 4000000 + " GLOB '*' || " + LONG % 20000 + " || '1*'",
             "trim(replace(" + LONG % 4000000 + ", '00', 'ö'), replace(" + LONG % 20000 + ", '0', 'ä') || 'ö')",
             "(" + ENDLESS + "SELECT max(instr(" + LONG % 4000000 + ", " + LONG % 200000 + " || n)) FROM c)"]
GREEDY["functions in reads"] = ["SELECT " + f for f in FUNCTIONS]
GREEDY["functions in writes"] = ["INSERT INTO g SELECT " + f for f in FUNCTIONS]
TIMEOUT_MS = 1000


class Greedy:
    """One client for each statement, which asks it again and again; its time-outs are all it gets."""

    def __init__(self, c, statements):
        self.cluster, self.stopping, self.answers = c, threading.Event(), []
        self.threads = [threading.Thread(target=self.run, args=(sql,), daemon=True) for sql in statements]
        for t in self.threads:
            t.start()

    def run(self, sql):
        client = self.cluster.client()
        while not self.stopping.is_set():
            answer = client.query(sql, timeout_ms=TIMEOUT_MS)
            if answer.code != "OVERLOADED":  # On a busy machine, the queue can be slower than the time limit.
                self.answers.append((answer.http, answer.code))
        client.close()

    def stop(self, *also):
        self.stopping.set()
        for t in self.threads:
            t.join(20 * self.cluster.ctx.slow)
            assert not t.is_alive(), "a statement outlives its time-out"
        assert set(self.answers) - set(also) == {(504, "TIMEOUT")}, self.answers


def beside_unanswered(c, statements, asks):
    """Each of asks is answered 20 times before any of the statements is. tests/bench/greedy.py measures how fast."""
    sockets = [c.open_query(sql, timeout_ms=300000) for sql in statements]
    for ask in asks * 20:
        ask()
    assert not select.select(sockets, [], [], 0)[0], "others had to wait for a statement without end"
    for s in sockets:
        s.close()


@scenario(timeout_s=90, cases={k.replace(" ", "_"): (k,) for k in GREEDY})
def endless_statements_hold_nobody(c, kind):
    c.ok("CREATE TABLE g(n); CREATE TABLE rows(id INTEGER PRIMARY KEY, v); CREATE TABLE w(n)")
    c.ok("INSERT INTO rows " + ENDLESS.replace("FROM c)", "FROM c LIMIT 20000)") + "SELECT n, 1 FROM c")
    client, replica = c.client(), c.client(c.replicas()[0])
    others = [lambda: client.query("SELECT v FROM rows WHERE id = 7").must(),
              lambda: client.query("INSERT INTO w VALUES (1)").must(),
              lambda: client.query("SELECT sum(v) FROM rows").must(),  # on a slow-query thread
              lambda: replica.query("SELECT v FROM rows WHERE id = 7", consistency="session").must(),
              lambda: client.request("GET", "/health")]
    greedy = Greedy(c, GREEDY[kind])
    c.wait(lambda: [ask() for ask in others] and len(greedy.answers) >= 8, 30, "two rounds of time-outs")
    greedy.stop()
    beside_unanswered(c, GREEDY[kind], others)
    assert c.ok("SELECT (SELECT count(*) FROM g), (SELECT sum(v) FROM rows)")["rows"] == [[0, 20000]]
    c.query("SELECT * FROM h").must_fail(400, "SQL_ERROR")
    c.wait_converged()


@scenario(timeout_s=60, replicas=1, settings={"query": {"slow_threads": 1}}, long=True)
def more_endless_reads_than_threads_take_turns(c):
    c.ok("CREATE TABLE rows(v)")
    c.ok("INSERT INTO rows " + ENDLESS.replace("FROM c)", "FROM c LIMIT 20000)") + "SELECT 1 FROM c")
    greedy = Greedy(c, GREEDY["reads"][:1] * 6)
    # Longer than a short read, shorter than those without end: it is broken off, and comes to its end all the same.
    rows = 1500000 // c.ctx.slow
    long = ENDLESS.replace("FROM c)", "FROM c LIMIT %d)" % rows) + "SELECT count(*) FROM c"
    assert c.client(timeout_s=300).query(long, timeout_ms=300000).value == rows
    greedy.stop()
    beside_unanswered(c, GREEDY["reads"][:1] * 6, [lambda: c.ok("SELECT sum(v) FROM rows")])


@scenario(timeout_s=90, long=True)
def long_writes_are_done_once_and_failed_ones_are_never_in_doubt(c):
    def error_of_master(node):
        for _ in range(20):  # A replica may give up first: it waits only 150 ms beyond this timeout.
            while (answer := c.query(GREEDY["writes"][1], timeout_ms=300, node=node)).code == "OVERLOADED":
                pass
            error = answer.must_fail(504, "TIMEOUT")
            if not node or not error["message"].startswith("the master did not answer in time"):
                break
        return error

    c.ok("CREATE TABLE g(n); CREATE TABLE long(n)")
    load = Load(c, writers=4)
    greedy = Greedy(c, GREEDY["writes"][:1] * 2)
    insert = "INSERT INTO long WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT %d) SELECT n FROM c"
    for i in range(10):
        # Its own error comes at once, whatever becomes of the others in its batch, through a replica as well.
        failed = error_of_master(c.replicas()[0] if i % 2 else None)
        assert "may" not in failed["message"] and "outcome" not in failed, failed
        if i % 3 == 0:
            answer = c.ok(insert % (200000 + i), request_id="long %d" % i)
            assert answer["rows_affected"] == 200000 + i, answer
            assert c.ok(insert % (200000 + i), request_id="long %d" % i)["repeated"]
    greedy.stop()
    load.stop()
    load.verify()
    assert c.ok("SELECT count(*), (SELECT count(*) FROM g) FROM long")["rows"] == [[800018, 0]]
    c.wait_converged()


@scenario(timeout_s=90, long=True)
def a_switchover_takes_writes_on_trial_along(c):
    c.ok("CREATE TABLE long(n); CREATE TABLE g(n); CREATE TABLE w(n)")
    greedy = Greedy(c, GREEDY["writes"][:1])
    load = Load(c, writers=2)
    answers = []
    rows = int(1000000 / c.ctx.slow)
    sql = "INSERT INTO long " + ENDLESS.replace("FROM c)", "FROM c LIMIT %d)" % rows) + "SELECT n FROM c"
    client = c.client(timeout_s=70)
    writer = threading.Thread(target=lambda: answers.append(client.query(sql, timeout_ms=60000 * c.ctx.slow)))
    writer.start()
    time.sleep(0.3)  # it is somewhere between its first turn and its last
    c.command("switchover", "--to", c.replicas()[0])
    writer.join()
    assert answers and answers[0].must()["rows_affected"] == rows
    c.wait(lambda: (504, "TIMEOUT") in greedy.answers, 20, "a time-out")
    greedy.stop((503, "NO_MASTER"))  # a request's time may end between the two masters
    load.stop()
    load.verify()
    assert c.ok("SELECT count(*) FROM long")["rows"] == [[rows]]
    c.wait_converged()


def reads(c, how):
    name = "grizzly_reads_%s_total{" % how
    return sum(int(line.split()[-1]) for line in c.client(c.master()).request("GET", "/metrics").text.splitlines()
               if line.startswith(name))


@scenario(timeout_s=60, replicas=0)
def operations_that_read_a_whole_table_are_stopped(c):
    """Of SQLite's own: one of them reads all pages."""
    c.ok("CREATE TABLE wide(v); INSERT INTO wide " + ENDLESS.replace("FROM c)", "FROM c LIMIT 20000)") +
         "SELECT zeroblob(900) FROM c")
    for sql, rows in (("SELECT count(*) FROM wide", [[20000]]), ("PRAGMA integrity_check", [["ok"]])):
        before = reads(c, "slow")
        assert c.query(sql).rows == rows
        assert reads(c, "slow") == before + 1, "%s was done where others wait" % sql
        for timeout_ms in (1, 2, 4, 8, 16):
            answer = c.query(sql, timeout_ms=timeout_ms)
            assert answer.code == "TIMEOUT" or answer.rows == rows, answer.text


@scenario(timeout_s=60, replicas=1)
def statements_without_end_for_the_planner_hold_nobody(c):
    """Each common table expression is copied for each of the two that name it."""
    begin = "WITH c0(x) AS (SELECT 1)" + "".join(
        ", c%d(x) AS (SELECT x FROM c%d UNION ALL SELECT x FROM c%d)" % (i, i - 1, i - 1) for i in range(1, 40))
    c.ok("CREATE TABLE g(n)")
    statements = [begin + " SELECT count(*) FROM c39", begin + " INSERT INTO g SELECT x FROM c39"] * 2
    greedy = Greedy(c, statements)
    c.wait(lambda: len(greedy.answers) >= 4, 30, "time-outs")
    greedy.stop()
    beside_unanswered(c, statements, [lambda: c.ok("SELECT count(*) FROM g")])
