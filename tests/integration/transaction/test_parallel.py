"""Transactions at /parallel/ wait instead of failing: how waits begin and end, also beside the other URLs."""
import concurrent.futures
import itertools
import threading

from support import certs, tokens
from support.claims import PATIENT, at_once, attempt, claim_metric, parallel, teach, waiting
from support.driver import connect
from support.harness import scenario
from support.hrana import execute, fails, open_stream, transaction

SETTINGS = {"query": PATIENT}
SHARED = {"replicas": 1, "settings": SETTINGS}


class Table:
    """Has a new name, so the master knows no intents for it."""

    def __init__(self, c, rows=4):
        self.name = "t%d" % c.ok("SELECT count(*) FROM sqlite_schema")["rows"][0][0]
        self.c = c
        c.ok("CREATE TABLE {0}(id INTEGER PRIMARY KEY, email TEXT UNIQUE, n INT); "
             "INSERT INTO {0} SELECT value, 'e' || value, 0 FROM generate_series(1, {1})".format(self.name, rows))

    def read(self, row):
        return "SELECT n FROM %s WHERE id = %d" % (self.name, row)

    def write(self, row, value="n + 1"):
        return "UPDATE %s SET n = %s WHERE id = %d" % (self.name, value, row)

    def increment(self, s, row):
        s.run(self.write(row, s.value(self.read(row)) + 1))

    def values(self):
        return [n for n, in self.c.ok("SELECT n FROM %s ORDER BY id" % self.name)["rows"]]


def run_all(*actions):
    with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
        for future in [pool.submit(action) for action in actions]:
            future.result()


@scenario(shared=True, quick=True)
def the_second_reader_of_a_row_waits_and_sees_the_first_ones_write(c):
    t = Table(c)
    by_email = "SELECT n FROM %s WHERE email = ?" % t.name
    for i, begin in enumerate(["BEGIN IMMEDIATE", "BEGIN", "BEGIN CONCURRENT"] * 4):
        first, second = parallel(c).run(begin, t.read(1)), parallel(c, c.replicas()[0]).run(begin)
        assert at_once(c, second.value, by_email, "e2") == 0
        seen = waiting(c, second.value, by_email, "e1")
        first.run(t.write(1), "COMMIT")
        assert seen.result() == 2 * i + 1
        second.run(t.write(1), "COMMIT")
    assert t.values() == [24, 0, 0, 0]


@scenario(shared=True, quick=True)
def readers_share_a_row_and_move_to_newer_data(c):
    t = Table(c)
    teach(c, t.read(1))
    first = parallel(c).run("BEGIN", t.read(1))
    second = at_once(c, parallel(c).run, "BEGIN", t.read(1), t.write(3))
    at_once(c, c.ok, t.write(2, 7))
    assert first.value(t.read(2)) == second.value(t.read(2)) == 7
    first.run("COMMIT")
    second.run("COMMIT")
    assert t.values() == [0, 7, 1, 0]


@scenario(shared=True)
def a_write_claims_the_read_that_has_followed_it_before(c):
    t = Table(c)
    parallel(c).run("BEGIN", t.write(2), t.read(2), "COMMIT")
    first, second = parallel(c).run("BEGIN", t.write(1)), parallel(c).run("BEGIN")
    written = waiting(c, second.run, t.write(1))
    assert first.value(t.read(1)) == 1
    first.run("COMMIT")
    assert written.result().value(t.read(1)) == 2
    second.run("COMMIT")


@scenario(shared=True, quick=True)
def a_deadlock_fails_a_transaction_only_if_its_result_changes(c):
    t = Table(c)
    teach(c, t.read(1))
    before = claim_metric(c, "deadlocks_total")
    first, second = parallel(c).run("BEGIN", t.read(1)), parallel(c).run("BEGIN", t.write(2))
    ended = waiting(c, second.run, t.write(1), "COMMIT")
    assert first.value(t.read(2)) == 0
    first.run(t.write(3), "COMMIT")
    ended.result()
    assert t.values() == [1, 1, 1, 0] and claim_metric(c, "deadlocks_total") == before + 1

    first.run("BEGIN", t.read(1))
    second.run("BEGIN", t.read(2))
    ends = [waiting(c, first.run, t.write(2), "COMMIT"), attempt(c, second.run, t.write(1), "COMMIT")]
    assert [end.exception().code for end in ends if end.exception()] == ["SQLITE_BUSY"]
    assert sum(t.values()) == 4 and claim_metric(c, "bytes") == 0


@scenario(shared=True, tsan=True)
def every_other_kind_of_write_waits(c):
    t = Table(c)
    write = t.write(1)
    for action in (lambda: c.ok(write, request_id="waits-for-claims"),
                   lambda: c.ok(statements=[{"sql": t.write(4)}, {"sql": write}], node=c.replicas()[0]),
                   lambda: parallel(c).run(write),
                   lambda: parallel(c).ask(transaction(t.read(1), write)),
                   lambda: open_stream(c).run("BEGIN IMMEDIATE", write, "COMMIT"),
                   lambda: open_stream(c).run("BEGIN", write, "COMMIT"),
                   lambda: open_stream(c, prefix="/concurrent/v2").run("BEGIN", write, "COMMIT"),
                   lambda: parallel(c).run("BEGIN EXCLUSIVE", write, "COMMIT"),
                   lambda: parallel(c).run("SAVEPOINT s", write, "RELEASE s"),
                   lambda: c.ok("VACUUM") and c.ok(write)):
        holder = parallel(c).run("BEGIN")
        t.increment(holder, 1)
        later = waiting(c, action)
        at_once(c, c.ok, t.write(2))
        at_once(c, holder.run, t.read(3), "COMMIT")
        later.result()
    assert t.values() == [20, 10, 0, 1]


@scenario(shared=True)
def a_readonly_transaction_takes_no_claims(c):
    t = Table(c)
    readonly = parallel(c).run("BEGIN READONLY", t.read(1))
    at_once(c, c.ok, t.write(1))
    assert readonly.value(t.read(1)) == 0
    readonly.run("COMMIT")


@scenario(shared=True, tsan=True)
def a_migration_waits_for_open_transactions_and_new_ones_wait_for_it(c):
    t = Table(c)
    whole = "SELECT * FROM %s WHERE id = 1" % t.name
    old, migration = parallel(c).run("BEGIN", whole), parallel(c).run("BEGIN", t.write(2))
    altered = waiting(c, migration.run, "ALTER TABLE %s ADD extra DEFAULT 5" % t.name)
    new = parallel(c).run("BEGIN")
    seen = waiting(c, new.rows, whole)
    at_once(c, old.run, t.write(1), "COMMIT")
    altered.result().run(t.write(1), "COMMIT")
    assert seen.result() == [(1, "e1", 2, 5)]
    new.run(t.write(1), "COMMIT")
    assert t.values() == [3, 1, 0, 0]


def queries(c):
    response = c.ok("SHOW QUERIES")
    return [dict(zip(response["columns"], row)) for row in response["rows"]]


def query_with(c, sql):
    return next(q for q in queries(c) if q["sql"] == sql)


@scenario(shared=True, tsan=True)
def show_queries_names_the_holder_and_a_cancel_ends_the_wait(c):
    t = Table(c)
    parallel(c).run("BEGIN", t.read(1))
    holder, second = query_with(c, t.read(1))["id"], parallel(c).run("BEGIN")
    statement, single, last = (waiting(c, second.run, t.write(1, 5)), waiting(c, c.query, t.write(1, 6)),
                               waiting(c, c.ok, t.write(1)))
    c.wait(lambda: [q["state"] for q in queries(c) if q["blocked_by"] == holder] == ["waiting"] * 3, 20, "three waits")
    for value in 5, 6:
        c.ok("CANCEL QUERY '%s'" % query_with(c, t.write(1, value))["id"])
    assert statement.exception().code == single.result().json["code"] == "CANCELLED"
    assert second.run("ROLLBACK").value(t.read(1)) == 0
    c.ok("CANCEL QUERY '%s'" % holder)
    last.result()
    assert t.values()[0] == 1 and claim_metric(c, "bytes") == 0


@scenario(shared=True)
def a_time_limit_fails_a_parallel_statement_but_no_single_write(c):
    t = Table(c)
    holder, hurried = parallel(c).run("BEGIN", t.read(1)), parallel(c).run("BEGIN")
    hurried.headers["Grizzly-Timeout-Ms"] = "200"
    with fails("TIMEOUT"):
        hurried.run(t.write(1))
    c.ok(t.write(1), timeout_ms=6000)
    with fails("SQLITE_BUSY"):
        holder.run(t.write(2), "COMMIT")
    assert t.values() == [1, 0, 0, 0]


@scenario(replicas=0, settings={"query": {"turn_ms": 300}})
def an_idle_holder_delays_others_only_once(c):
    t = Table(c)
    idle = parallel(c).run("BEGIN", t.read(1), t.read(2), t.write(3))
    parallel(c).run("BEGIN", t.read(1), t.write(1), "COMMIT")
    at_once(c, c.ok, t.write(2))
    assert claim_metric(c, "timeouts_total") == 1
    with fails("SQLITE_BUSY", "SELECT n FROM"):
        idle.run("COMMIT")
    assert t.values() == [1, 1, 0, 0]


@scenario(replicas=0, settings={"query": {"turn_ms": 20000}}, timeout_s=120, full_only="waits for 20 s")
def the_waiters_behind_an_abandoned_transaction_go_on_one_by_one(c):
    t = Table(c)
    parallel(c).run("BEGIN IMMEDIATE", t.read(1))
    run_all(*[lambda: parallel(c).run("BEGIN IMMEDIATE", t.read(1), t.write(1), "COMMIT")] * 8)
    assert t.values()[0] == 8 and claim_metric(c, "timeouts_total") == 1


@scenario(replicas=0, settings=SETTINGS)
def the_first_parallel_transaction_waits_for_the_write_lock(c):
    t = Table(c)
    holder, first = open_stream(c).run("BEGIN IMMEDIATE", t.write(1)), parallel(c).run("BEGIN")
    assert claim_metric(c, "bytes") == 0
    seen = waiting(c, first.value, t.read(1))
    c.wait(lambda: query_with(c, t.read(1))["blocked_by"] == query_with(c, t.write(1))["id"], 20, "the blocker")
    holder.run("COMMIT")
    assert seen.result() == 1
    first.run(t.write(1), "COMMIT")


@scenario(settings=SETTINGS, tsan=True)
def waiters_go_on_at_the_next_master(c):
    t = Table(c)
    master = c.master()
    holder = parallel(c).run("BEGIN", t.read(1), t.write(2))
    single = waiting(c, c.ok, t.write(1))
    statement = waiting(c, parallel(c).run, "BEGIN", t.write(1), "COMMIT")
    switched = c.command("switchover")
    assert switched.returncode == 0 and c.master() != master, switched
    single.result()
    assert statement.exception().code == "STREAM_EXPIRED"
    with fails("STREAM_NOT_FOUND", outcome="unknown"):
        holder.run("COMMIT")
    assert t.values() == [1, 0, 0, 0]


@scenario(replicas=0, settings={"query": {**PATIENT, "transaction_connections": 2}}, tsan=True, timeout_s=180)
def long_transactions_get_through_a_stream_of_short_ones_with_the_feed_on(c):
    rows, is_over, added = 20, threading.Event(), []
    t = Table(c, rows)
    c.ok("START FEED")
    teach(c, t.read(1), t.write(1))

    def short(step):
        s = parallel(c)
        for i in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count()):
            t.increment(s.run("BEGIN"), 1 + i * step % rows)
            s.run("COMMIT", t.write(1 + i % rows))
            added.append(2)

    def long():
        s = parallel(c)
        try:
            for _ in range(3):
                s.run("BEGIN")
                for row in range(1, rows + 1):
                    t.increment(s, row)
                s.run("COMMIT", "BEGIN")
                total = s.value("SELECT sum(n) FROM " + t.name)
                assert s.run("UPDATE %s SET n = n + 1" % t.name).value("SELECT sum(n) FROM " + t.name) == total + rows
                s.run("COMMIT")
                added.append(2 * rows)
        finally:
            is_over.set()

    run_all(long, *(lambda step=step: short(step) for step in (0, 1, 3, 7)))
    assert sum(t.values()) == sum(added)


@scenario(shared=True, timeout_s=180)
def a_transaction_that_keeps_meeting_new_data_claims_whole_tables(c):
    t = Table(c, 40)
    s = parallel(c).run("BEGIN")
    s.pipeline(*[execute("SELECT 1")] * 900)
    for row in range(1, 41):
        written = attempt(c, parallel(c).run, "BEGIN", t.write(row), "COMMIT")
        if not written.done():
            break
        assert s.value(t.read(row)) == 1
    s.run(t.write(1), "COMMIT")
    written.result()
    assert 5 < row < 40 and sum(t.values()) == row + 1


@scenario(shared=True)
def a_request_that_outgrows_its_private_connection_while_it_waits_goes_on(c):
    t = Table(c)
    holder, large = parallel(c).run("BEGIN", t.read(1)), parallel(c).run("BEGIN", t.write(2))
    filler = execute(t.write(3, "length(?)"), "x" * 300000)
    for _ in range(6):
        large.ask(filler)
    results = waiting(c, large.pipeline, filler, filler, execute(t.write(1)))
    holder.run(t.write(4), "COMMIT")
    assert [r["type"] for r in results.result()] == ["ok"] * 3
    large.run("COMMIT")
    assert t.values() == [1, 1, 300000, 1]


@scenario(shared=True, tsan=True)
def waiting_writes_are_pending_and_keep_their_order(c):
    t = Table(c)
    holder = parallel(c)
    holder.ask({"type": "sequence", "sql": "BEGIN; %s; %s" % (t.read(1), t.write(2))})
    writes = [waiting(c, lambda i: c.ok(t.write(1, "10 * n + %d" % i), request_id="digit-%d" % i), i)
              for i in range(1, 7)]
    assert c.client().request("GET", "/writes/digit-1").json["state"] == "pending"
    holder.run("COMMIT")
    assert [w.result()["rows_affected"] for w in writes] == [1] * 6
    assert t.values() == [123456, 1, 0, 0]


@scenario(start=False)
def only_a_token_that_may_write_takes_claims_under_tls(ctx):
    c = certs.serve(ctx, 0, **SETTINGS)
    t = Table(c)
    parallel(c, token=tokens.add(c, "reader", "read")).run("BEGIN", t.read(1))
    holder = parallel(c, token=tokens.add(c, "writer", "write")).run("BEGIN", t.read(2))
    at_once(c, c.ok, t.write(1))
    later = waiting(c, parallel(c).run, "BEGIN", t.write(2), "COMMIT")
    holder.run("COMMIT")
    later.result()
    assert t.values() == [1, 1, 0, 0]


@scenario(replicas=0, settings=SETTINGS)
def a_waiter_does_not_pass_the_commit_that_stores_the_first_idempotency_key(c):
    t, holder, waiter = Table(c), connect(c), parallel(c).run("BEGIN")
    increment = t.write(1) + " RETURNING n"
    holder.execute(increment)
    later = waiting(c, lambda: waiter.run(increment).run("COMMIT"))
    holder.commit()
    later.result()
    assert t.values()[0] == 2
