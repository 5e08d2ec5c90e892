"""Who waits for a long write, and when its pages are adopted.

An open transaction that has read a write's rows holds that write between its private run and its adoption.
"""
import contextlib
import itertools
import threading

from support.claims import begin, parallel, read_committed, waiting
from support.group_claims import in_background
from support.harness import scenario
from support.hrana import execute, fails, open_stream, uuid7
from support.long_writes import COUNT, has_outcomes, outcomes, start, table_waiters, trials
from support.metrics import metrics

SCHEMA = """CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, n);
    CREATE TABLE other(id INTEGER PRIMARY KEY AUTOINCREMENT, n);
    CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO t(n) VALUES (0), (0), (0); INSERT INTO other(n) VALUES (0)"""
ENDLESS = "DELETE FROM t WHERE id = 1; UPDATE t SET n = " + COUNT % -1
LEVELS = {"parallel": [parallel], "read_committed": [read_committed]}


def start_site(ctx, percent=100, **query):
    c = start(ctx, percent, **query)
    c.ok(SCHEMA, request_id="schema")
    return c


def values(c, table):
    return [n for n, in open_stream(c).rows("SELECT n FROM %s ORDER BY id" % table)]


def queries(c):
    return c.query("SHOW QUERIES", format="objects").rows


def await_waiter(c, action, *arguments):
    """Repeats the action until it waits for a table."""
    before = table_waiters(c)
    while True:
        future = in_background(action, *arguments)
        c.wait(lambda: future.done() or table_waiters(c) > before, 30, "a response or a wait")
        if not future.done():
            return future
        future.result()


@contextlib.contextmanager
def endless_write(c):
    before = trials(c)
    write = in_background(c.query, ENDLESS)
    c.wait(lambda: trials(c) > before, 30, "the private run")
    query_id, = (row["id"] for row in queries(c) if "RECURSIVE" in row["sql"])
    yield query_id
    c.ok("CANCEL QUERY '%s'" % query_id)
    assert not write.result().ok


@scenario(start=False, tsan=True, cases={"short": [0], "long": [100]})
def only_writers_of_its_tables_wait(ctx, percent):
    c = start_site(ctx, percent, turn_ms=10)
    with endless_write(c) as query_id:
        waiters = [await_waiter(c, c.ok, "UPDATE t SET n = n + 1 WHERE id = 2")]
        if percent == 0:  # Only the foreign key reads this table.
            waiters.append(await_waiter(c, c.ok, "INSERT INTO child VALUES (NULL)"))
            waiters.append(await_waiter(c, c.ok, "CREATE TABLE new(a)"))
        blocked = [row for row in queries(c) if row["blocked_by"] == query_id]
        assert len(blocked) == len(waiters), queries(c)
        c.ok("INSERT INTO other(n) VALUES (1)", request_id="beside")
        parallel(c).run("BEGIN", "SELECT * FROM t", "INSERT INTO other(n) VALUES (2)", "COMMIT")
        open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO other(n) VALUES (3)", "COMMIT")
        late = c.query("UPDATE t SET n = 9", timeout_ms=300 * ctx.slow)
        assert late.code == "TIMEOUT" and not any(waiter.done() for waiter in waiters), late
    for waiter in waiters:
        waiter.result()
    assert values(c, "other") == [0, 1, 2, 3] and values(c, "t")[::2] == [0, 0]


@scenario(start=False, tsan=True, quick=True)
def a_long_write_is_adopted_beside_writers_of_its_table(ctx):
    c, stop = start_site(ctx, 0), threading.Event()

    def insert(table):
        for count in itertools.count(1):
            c.ok("INSERT INTO %s(n) VALUES (-1)" % table, request_id="%s-%d" % (table, count))
            if stop.is_set():
                return count

    writers = {table: in_background(insert, table) for table in ("t", "other")}
    try:
        c.ok("UPDATE t SET n = n + %s WHERE n >= 0" % (COUNT % 1000000), request_id="long")
    finally:
        stop.set()
    for table, writer in writers.items():
        assert writer.result() == values(c, table).count(-1)
    assert values(c, "t")[:3] == [1000000] * 3 and outcomes(c)["adopted"] > 0, outcomes(c)
    c.check_integrity()


@scenario(start=False)
def a_second_long_write_does_not_restart_the_first(ctx):
    c = start_site(ctx)
    with endless_write(c):
        waiter = await_waiter(c, c.ok, "UPDATE t SET n = n + 1")
        c.ok("UPDATE other SET n = " + COUNT % 1500000)  # Meanwhile the first uses up its time slice.
        before = trials(c)
        for _ in range(100):
            c.ok("UPDATE other SET n = n + 1")
        assert trials(c) == before + 100  # A restart would release the table, and the waiter would run again.
    waiter.result()


@scenario(start=False, tsan=True)
def an_import_waits_for_a_long_write_and_keeps_its_pages(ctx):
    c = start_site(ctx, 0)
    s = parallel(c).run("BEGIN")
    s.pipeline(*[execute("INSERT INTO child VALUES (NULL)")] * 1500)
    with endless_write(c):
        # This write passes until the run has its tables, and changes no page that the import has used.
        waiter = await_waiter(c, c.ok, "UPDATE t SET n = n + 1")
        commit = in_background(s.run, "COMMIT")
        c.wait(lambda: commit.done() or table_waiters(c) == 2, 30, "a response or a wait")
        assert not commit.done()
    commit.result()
    waiter.result()
    assert s.value("SELECT count(*) FROM child") == 1500 and set(+outcomes(c)) == {"adopted"}, outcomes(c)


@scenario(start=False)
def a_failed_write_with_a_request_id_does_not_run_in_the_writer(ctx):
    c = start_site(ctx)

    def executions():
        counts = metrics(c)["grizzly_request_stage_seconds_count"]
        return sum(n for labels, n in counts.items() if labels.endswith('kind="write",stage="execute"'))

    before = executions()
    assert c.query("UPDATE t SET n = 1; UPDATE t SET id = 1", request_id="fails").code == "CONSTRAINT"
    assert executions() == before and values(c, "t") == [0] * 3
    c.ok("UPDATE t SET n = 2", request_id="fails")


@scenario(start=False)
def a_write_that_has_timed_out_blocks_nobody_the_next_time(ctx):
    c = start_site(ctx, 0)
    assert c.query(ENDLESS, timeout_ms=3000).code == "TIMEOUT"
    with endless_write(c):
        for _ in range(50):
            c.ok("UPDATE t SET n = n + 1")
    assert values(c, "t") == [50] * 3


@scenario(start=False, tsan=True)
def pages_outlast_a_wait_for_readers_but_not_for_writers(ctx):
    c = start_site(ctx)
    reader = parallel(c).run("BEGIN", "SELECT * FROM t")
    with has_outcomes(c, adopted=2):
        write = waiting(c, c.ok, "INSERT INTO t(n) VALUES (1)")
        c.ok("INSERT INTO other(n) VALUES (zeroblob(50000))", request_id="beside")
        reader.run("COMMIT")
        write.result()
    reader.run("BEGIN", "SELECT * FROM t")
    with has_outcomes(c, adopted=2, page_changed=1):
        write = waiting(c, c.ok, "UPDATE t SET n = n * 2")
        reader.run("UPDATE t SET n = 5 WHERE id = 1", "COMMIT")
        write.result()
    assert values(c, "t") == [10, 0, 0, 2]
    c.check_integrity()


@scenario(start=False)
def a_write_with_an_idempotency_key_commits_once(ctx):
    c = start_site(ctx)
    reader = parallel(c).run("BEGIN", "SELECT * FROM t")

    def send():
        return c.ok("UPDATE t SET n = n + 1 RETURNING random() AS r", request_id="once")

    with has_outcomes(c, adopted=1, repeated=2):
        copies = [waiting(c, send), waiting(c, send)]
        reader.run("COMMIT")
        answers = [copy.result() for copy in copies] + [send()]
    assert len({(str(a["rows"]), a["lsn"]) for a in answers}) == 1, answers
    key, results = uuid7(), []
    for s in parallel(c), parallel(c):
        s.headers["Grizzly-Idempotency-Key"] = key
        results.append(s.rows("UPDATE t SET n = n + 1 RETURNING random()"))
    assert results[0] == results[1] and values(c, "t") == [2] * 3


@scenario(start=False)
def sql_that_reads_the_sequences_sees_the_latest(ctx):
    c = start_site(ctx)
    c.ok("CREATE TABLE copy(name, seq);"
         "CREATE TRIGGER copies AFTER DELETE ON t BEGIN INSERT INTO copy SELECT * FROM sqlite_sequence; END")
    for seq, sql in (2, "DELETE FROM t WHERE id = 1"), (3, "INSERT INTO copy SELECT * FROM SQLITE_SEQUENCE"):
        reader = parallel(c).run("BEGIN", "SELECT * FROM copy")
        write = waiting(c, c.ok, sql)
        c.ok("INSERT INTO other(n) VALUES (1)")
        reader.run("COMMIT")
        write.result()
        assert reader.value("SELECT max(seq) FROM copy WHERE name = 'other'") == seq
        c.ok("DROP TRIGGER IF EXISTS copies")


@scenario(start=False, cases=LEVELS)
def a_locked_row_stops_an_adoption(ctx, level):
    c = start_site(ctx, turn_ms=10)
    for sql in "UPDATE t SET n = n + 1", "SELECT * FROM t WHERE id = 1 FOR UPDATE; UPDATE other SET n = 7":
        holder = level(c).run("BEGIN", "SELECT * FROM t WHERE id = 1 FOR UPDATE")
        write = waiting(c, c.ok, sql)
        holder.run("UPDATE t SET n = n * 2 + 1 WHERE id = 1", "COMMIT")
        write.result()
    assert values(c, "t") == [5, 1, 1] and values(c, "other") == [7]


@scenario(start=False)
def a_write_that_runs_again_keeps_its_place_in_the_queue_for_a_row(ctx):
    c, add = start_site(ctx), "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n"
    holder, later = read_committed(c).run("BEGIN", add), read_committed(c).run("BEGIN")
    write = waiting(c, c.ok, "UPDATE t SET n = n * 10")
    seen = waiting(c, later.value, add)
    holder.run("COMMIT")
    assert seen.result() == 11
    write.result()


@scenario(start=False, tsan=True, cases=LEVELS)
def an_import_commits_without_a_replay(ctx, level):
    c = start_site(ctx, 0)
    inserts = [execute("INSERT INTO t(n) VALUES (?)", n) for n in range(1500)]
    s = level(c).run("BEGIN", "SELECT n FROM other WHERE id = 1")
    s.pipeline(*inserts)
    c.ok("INSERT INTO other(n) VALUES (zeroblob(50000))")
    s.headers["Grizzly-Idempotency-Key"] = uuid7()
    with has_outcomes(c, adopted=1):
        s.pipeline(*inserts, execute("COMMIT"))
    assert values(c, "t")[3:] == 2 * list(range(1500)) and s.value("SELECT last_insert_rowid()") == 3003
    c.check_integrity()


@scenario(start=False)
def an_import_into_a_new_table_commits_without_a_replay(ctx):
    c = start_site(ctx, 0, turn_ms=2000)
    s = parallel(c).run("BEGIN", "CREATE TABLE new(id INTEGER PRIMARY KEY AUTOINCREMENT, n UNIQUE)")
    s.pipeline(*[execute("INSERT INTO new(n) VALUES (?)", n) for n in range(1500)])
    beside, count = in_background(c.ok, "INSERT INTO other(n) VALUES (zeroblob(50000))"), itertools.count(1500)
    while not beside.done():  # until the transaction has given the write lock back
        s.rows("INSERT INTO new(n) VALUES (?)", next(count))
    s.rows("INSERT INTO new(n) VALUES (?)", next(count))
    c.ok("INSERT INTO other(n) VALUES (zeroblob(50000))")
    with has_outcomes(c, adopted=1):
        s.run("COMMIT")
    assert values(c, "new") == list(range(next(count)))
    c.check_integrity()


@scenario(start=False)
def a_commit_is_replayed_if_another_row_of_its_page_has_changed(ctx):
    c = start_site(ctx)
    s = parallel(c).run("BEGIN", "UPDATE t SET n = 1 WHERE id = 1")
    c.ok("UPDATE t SET n = 2 WHERE id = 2")
    with has_outcomes(c, page_changed=1, adopted=1):
        s.run("COMMIT")
    assert values(c, "t") == [1, 2, 0]


@scenario(start=False)
def a_skipped_row_waits_for_a_commit_whose_pages_are_refused(ctx):
    c = start_site(ctx)
    c.ok("CREATE TABLE job(id INTEGER PRIMARY KEY, topic UNIQUE); INSERT INTO job VALUES (1, 'mail'), (2, 'other')")
    worker = begin(c, "UPDATE job SET topic = NULL WHERE id = 1")
    c.ok("UPDATE job SET topic = 'changed' WHERE id = 2")
    enqueue = waiting(c, read_committed(c).run, "INSERT INTO job(topic) VALUES ('mail') ON CONFLICT DO NOTHING")
    before = outcomes(c)
    worker.run("COMMIT")
    enqueue.result()
    assert (outcomes(c) - before)["page_changed"] > 0
    assert c.query("SELECT * FROM job").rows == [[1, None], [2, "changed"], [3, "mail"]]


@scenario(start=False)
def a_replay_does_not_claim_the_tables_of_its_first_reads(ctx):
    c = start_site(ctx, 0)
    s = parallel(c).run("BEGIN", "SELECT n FROM other WHERE id = 1", "UPDATE t SET n = 1 WHERE id = 1")
    commit = in_background(s.pipeline, execute("COMMIT"), execute("UPDATE t SET n = " + COUNT % -1))
    waiter = await_waiter(c, c.ok, "UPDATE t SET n = n + 1 WHERE id = 2")
    c.ok("INSERT INTO other(n) VALUES (1)")
    c.ok("CANCEL QUERY '%s'" % next(row["blocked_by"] for row in queries(c) if row["blocked_by"]))
    assert commit.result()[-1]["type"] == "error"
    waiter.result()


@scenario(start=False, cases={"before": [0], "after": [1]})
def a_commit_fails_if_one_of_its_reads_has_changed(ctx, position):
    c, sqls = start_site(ctx, turn_ms=10), ["UPDATE t SET n = 1"]
    sqls.insert(position, "SELECT n FROM other")
    s = parallel(c).run("BEGIN", *sqls)
    c.ok("UPDATE other SET n = 2")
    with fails("SQLITE_BUSY"):
        s.run("COMMIT")
    assert values(c, "t") == [0] * 3


@scenario(start=False, cases=LEVELS)
def a_commit_checks_deferred_foreign_keys(ctx, level):
    c = start_site(ctx)
    s = level(c).run("BEGIN", "INSERT INTO child VALUES (99)")
    with fails("SQLITE_CONSTRAINT"):
        s.run("COMMIT")
    assert open_stream(c).rows("SELECT * FROM child") == []


@scenario(start=False)
def the_metric_says_why_a_write_runs_in_the_writer(ctx):
    c = start_site(ctx, 0)
    c.ok("ALTER TABLE other PARTITION BY (id)")
    with has_outcomes(c, group=1):
        c.ok("UPDATE t SET n = " + COUNT % 3000000)
    assert values(c, "t") == [3000000] * 3
