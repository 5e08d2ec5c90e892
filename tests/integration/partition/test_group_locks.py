"""FOR UPDATE in a group: locks that one partition takes, and those whose rows the router must find first."""
import concurrent.futures

from support import tokens
from support.claims import PATIENT, at_once, parallel, waiting
from support.group import Group
from support.harness import scenario
from support.hrana import encode, execute, fails, open_stream, transaction
from support.result_names import check_result_names

# Partition 2 owns the tenant 1, and partition 1 the tenant 2. Each row is known by its column n.
SCHEMA = """
CREATE TABLE kind(n INTEGER PRIMARY KEY, note INT); ALTER TABLE kind COPY TO ALL PARTITIONS;
CREATE TABLE owner(n INTEGER PRIMARY KEY, note INT);
CREATE TABLE job(id INTEGER PRIMARY KEY, tenant INT, n BigInt, state INT DEFAULT 0, note INT DEFAULT 0);
ALTER TABLE job PARTITION BY (tenant);
CREATE TABLE item(tenant INT, name TEXT, n INT, PRIMARY KEY(tenant, name)); ALTER TABLE item PARTITION BY (tenant);
CREATE INDEX by_n ON item(n);
CREATE VIEW shown AS SELECT n, tenant FROM job;
INSERT INTO kind VALUES (1, 0), (2, 0); INSERT INTO owner VALUES (1, 0), (2, 0);
INSERT INTO job(tenant, n) VALUES (1, 1), (2, 2), (1, 3), (2, 4);
INSERT INTO item VALUES (1, 'it''s', 2), (1, 'z', 1), (2, 'a', 3);
"""
BY_KEY = "SELECT note FROM job WHERE tenant = 1 AND n = 1 FOR UPDATE"
KEYLESS = "SELECT note FROM job WHERE n = 1 FOR UPDATE"
NEXT = "SELECT n, tenant, id FROM job WHERE state = 0 ORDER BY n LIMIT %d FOR UPDATE SKIP LOCKED"
NEXT_ID = "SELECT id FROM job WHERE state = 0 ORDER BY n LIMIT 1 FOR UPDATE SKIP LOCKED"
TAKE = "UPDATE job SET state = 1 WHERE id = (%s) RETURNING n" % NEXT_ID
FINISH = "UPDATE job SET state = 1 WHERE tenant = %d AND id = %d"
# The table, the partition with the lock, and the statement.
ROWS = [("job", 2, BY_KEY), ("job", 2, KEYLESS), ("owner", 1, "SELECT note FROM owner WHERE n = 1 FOR UPDATE"),
        ("kind", 1, "SELECT note FROM kind WHERE n = 1 FOR UPDATE"),
        ("kind", 1, "SELECT k.note FROM job JOIN kind k USING (n) WHERE tenant = 1 FOR UPDATE OF k")]


def start(ctx, replicas=0, **more):
    g = Group(ctx, replicas=replicas, settings={"query": dict(PATIENT, timeout_ms=30000, **more)})
    g.ok(SCHEMA)
    assert g.explain(BY_KEY) == [("one", "2")]
    return g


def begin(c, *sqls):
    return parallel(c).run("BEGIN", *sqls)


def advisory(sql):
    return {"type": "execute", "stmt": {"sql": sql, "lock": "advisory"}}


def locked_rows(g):
    s, found = parallel(g[1]), []
    for table in "job", "item", "owner", "kind":
        free = s.run("BEGIN").rows("SELECT n FROM %s FOR UPDATE SKIP LOCKED" % table)
        found += [table + str(row[0]) for row in sorted(s.run("ROLLBACK").rows("SELECT n FROM " + table))
                  if row not in free]
    return " ".join(found)


def numbers(rows):
    return [row[0] for row in rows]


@scenario(start=False)
def a_select_locks_the_rows_that_it_returns(ctx):
    g, all_jobs = start(ctx), "job1 job2 job3 job4"
    with_names = {"sql": "SELECT :a FROM job WHERE n > $b ORDER BY n LIMIT :a FOR UPDATE SKIP LOCKED",
                  "named_args": [{"name": "b", "value": encode(2)}, {"name": "a", "value": encode(1)}]}
    for number, (request, expected) in enumerate([
        *((sql, table + "1") for table, _, sql in ROWS),
        ("SELECT * FROM job WHERE n = 9 FOR UPDATE", ""),
        ("SELECT * FROM main.job WHERE tenant IN (1, 2) AND n > 2 FOR UPDATE NOWAIT; -- c", "job3 job4"),
        (execute("SELECT -n AS x FROM job WHERE x < ? ORDER BY 1 LIMIT ? OFFSET 1 FOR UPDATE", 0, 1), "job3"),
        (NEXT % 3, "job1 job2 job3"),
        (NEXT % 0, ""),
        ({"type": "execute", "stmt": with_names}, "job3"),
        ("SELECT * FROM item ORDER BY n DESC FOR UPDATE SKIP LOCKED LIMIT 2", "item2 item3"),
        ("SELECT * FROM job JOIN item i USING (tenant, n) FOR UPDATE SKIP LOCKED", "job1 item1"),
        ("SELECT * FROM job j JOIN kind USING (n) FOR UPDATE OF j SKIP LOCKED", "job1 job2"),
        ("SELECT * FROM job JOIN kind USING (n) WHERE tenant = 1 FOR UPDATE OF job SKIP LOCKED", "job1"),
        ("SELECT * FROM job JOIN kind USING (n) WHERE tenant = 1 FOR UPDATE", "job1 kind1"),
        ("SELECT * FROM job LEFT JOIN owner USING (n) WHERE tenant = 1 FOR UPDATE", "job1 job3 owner1"),
        ("SELECT 1 FROM job j LEFT JOIN (kind k JOIN owner o ON o.n = k.n) ON k.n = j.n WHERE j.n = 2 FOR UPDATE OF j",
         "job2"),
        ("SELECT count(*) FROM job WHERE n < 3 LIMIT 1 FOR UPDATE", "job1 job2"),
        ("SELECT count(*), n AS x FROM job WHERE x < 3 FOR UPDATE", all_jobs),
        ('SELECT count(*), n AS x FROM job WHERE "x" < 3 FOR UPDATE', all_jobs),
        ("SELECT * FROM shown WHERE n = 2 FOR UPDATE", all_jobs),
        ("SELECT (SELECT 1 FROM job WHERE job.n = o.n FOR UPDATE) FROM owner o", all_jobs + " owner1 owner2"),
        ("SELECT 1 FROM owner WHERE n IN (SELECT n FROM job WHERE n = 1 FOR UPDATE) FOR UPDATE", "job1 owner1"),
        ("WITH w AS (%s) SELECT * FROM w" % NEXT_ID, "job1"),
        (TAKE, "job1"),
        ("INSERT INTO owner(note) " + NEXT_ID, "job1"),
        ("EXPLAIN QUERY PLAN " + KEYLESS, ""),
        ("SELECT 1 FOR UPDATE", ""),
        (advisory("SELECT * FROM owner WHERE n = 2"), "owner2"),
        (advisory("SELECT * FROM job WHERE n = 2 LIMIT 21; -- c"), "job2"),
        (advisory("SELECT * FROM job JOIN owner USING (n) /*grizzly FOR UPDATE OF job NOWAIT*/"), "job1 job2"),
    ]):
        holder = begin(g[1 + number % 2])
        holder.ask(execute(request) if isinstance(request, str) else request)
        found = locked_rows(g)
        holder.run("ROLLBACK")
        assert found == expected, request
    # An index covers this SELECT, but not its key query.
    assert "item%d" % begin(g[1]).value("SELECT n FROM item LIMIT 1 FOR UPDATE") == locked_rows(g)


@scenario(start=False)
def a_refusal_fails_only_its_statement(ctx):
    g = start(ctx)
    s = begin(g[2], "UPDATE owner SET note = 1")
    for sql, cause in [("SELECT count(*) FROM job", "aggregate"), ("SELECT count(*) FROM owner", "aggregate"),
                       ("SELECT * FROM shown", "view"), ("SELECT n FROM job LIMIT 1 OFFSET 1", "OFFSET"),
                       ("SELECT 1 FROM job JOIN owner USING (n)", "several partitions"),
                       ("SELECT 1 FROM job WHERE n = (SELECT min(n) FROM job)", "several partitions")]:
        with fails("SQLITE_ERROR", cause):
            s.run(sql + " FOR UPDATE SKIP LOCKED")
    for sql in BY_KEY, KEYLESS:
        with fails("SQLITE_ERROR", "not in FROM"):
            s.run(sql + " OF owner")
        with fails("SQLITE_ERROR", "JSON"):
            s.run(sql.replace("note", "json('x' || note)"))
    assert s.run("COMMIT").value("SELECT sum(note) FROM owner") == 2
    with fails("SQLITE_ERROR", "READONLY"):
        s.run("BEGIN READONLY", BY_KEY)
    s.ask(advisory("SELECT * FROM job"))
    batch = s.run("COMMIT").ask(transaction(BY_KEY, begin="BEGIN READONLY"))["result"]
    assert "READONLY" in batch["step_errors"][1]["message"]
    token = tokens.add(g[1], "reader", "read")
    with fails("SQLITE_AUTH", "FOR UPDATE"):
        parallel(g[1], token=token).run("BEGIN", KEYLESS)
    tokens.ask(g[1], token, KEYLESS).must_fail(403, "FORBIDDEN")
    typed = "SELECT n FROM job FOR UPDATE"
    for request in {"type": "describe", "sql": typed}, execute(typed):
        assert s.ask(request)["result"]["cols"] == [{"name": "n", "decltype": "BigInt"}]


@scenario(start=False)
def lockers_and_writers_wait_for_the_holder(ctx):
    g = start(ctx, turn_ms=100)
    for table, partition, lock in ROWS:
        add = "UPDATE %s SET note = note + 1 WHERE n = 1" % table
        g.ok("UPDATE %s SET note = 0" % table)
        holder = begin(g[1], lock)
        writes = [waiting(g[partition], *action) for action in [
            (begin, g[2], lock, add, "COMMIT"), (g[2].ok, add), (parallel(g[1]).ask, transaction(lock, add)),
            (open_stream(g[2]).run, "BEGIN", lock, add, "COMMIT")]]
        read = waiting(g[partition], parallel(g[2]).value, lock)
        assert g.query(lock, timeout_ms=250).code == "TIMEOUT", lock
        assert not any(f.done() for f in writes), lock
        holder.run(add.replace("note + 1", "10"), "COMMIT")
        for f in writes:
            f.result()
        assert read.result() >= 10 and g.query(lock).value == 14, lock


@scenario(start=False)
def nowait_fails_at_every_endpoint_until_the_holder_ends(ctx):
    g = start(ctx, replicas=1)
    for number, (_, _, lock) in enumerate(ROWS):
        holder, nowait = begin(g[1], lock), lock + " NOWAIT"
        s = begin(g[2], "INSERT INTO item VALUES (4, %d, 0)" % number)
        at_root = open_stream(g[1]).run("BEGIN")
        for stream in s, at_root, parallel(g[1]):
            error = stream.pipeline(execute(nowait))[0]["error"]
            assert (error["code"], error["reason"]) == ("SQLITE_BUSY", "locked"), lock
        s.run("COMMIT")
        at_root.run("COMMIT")
        assert parallel(g[2]).ask(transaction("SELECT 1", nowait))["result"]["step_errors"][2]["reason"] == "locked"
        for at in 1, 2:
            answer = g.query(nowait, at=at, node=g[at].replicas()[0])
            assert (answer.code, answer.json["reason"]) == ("CONFLICT", "locked"), lock
        for end in "COMMIT", "ROLLBACK", "COMMIT", "ROLLBACK":
            holder.run(end)
            holder, s = s.run("BEGIN", nowait), holder
        holder.run("COMMIT")
    assert g.query("SELECT count(*) FROM item WHERE tenant = 4").value == len(ROWS)


@scenario(start=False)
def a_poll_without_a_key_hides_no_job_and_blocks_no_producer(ctx):
    g = start(ctx)
    first, second, third = begin(g[1]), begin(g[2]), begin(g[1])
    assert [numbers(s.rows(NEXT % n)) for s, n in ((first, 1), (second, 2), (third, 5))] == [[1], [2, 3], [4]]
    empty = begin(g[2])
    assert empty.rows(NEXT % 1) == []
    for tenant in 1, 2:
        at_once(g[3 - tenant], g.ok, "INSERT INTO job(tenant, n) VALUES (?1, -?1)", [tenant])
    assert numbers(empty.rows(NEXT % 1)) == [-2] and g.ok(TAKE)["rows"] == [[-1]]
    first.run("INSERT INTO job(tenant, n) VALUES (2, -5)")
    assert numbers(first.rows(NEXT % 9)) == [-5, 1]
    for s in first, second, third, empty:
        s.run("COMMIT")

    g.ok("DELETE FROM job")
    g.wait_unlocked()
    second.run("BEGIN", NEXT % 1, "COMMIT")  # Its snapshot may have to raise a clock.
    before = [g[p].ok("SELECT 1")["lsn"] for p in (1, 2)]
    for _ in range(10):
        second.run("BEGIN", NEXT % 1, "SELECT n FROM owner WHERE note FOR UPDATE SKIP LOCKED", "COMMIT")
    assert all(g[p].ok("SELECT 1")["lsn"] < before[p - 1] + 10 for p in (1, 2))  # Heartbeats may write.

    g.ok("INSERT INTO job(tenant, n) SELECT value % 5, value FROM generate_series(1, 10100)")
    assert len(first.run("BEGIN").rows(NEXT % 100)) == 100
    with fails("SQLITE_ERROR", "add a LIMIT"):
        second.run("BEGIN", NEXT % -1)
    assert numbers(second.rows(NEXT % 2)) == [101, 102]


@scenario(start=False)
def workers_finish_in_any_order(ctx):
    g = start(ctx)
    g.ok("CREATE INDEX by_state ON job(state, n)")
    g.ok("INSERT INTO job(tenant, n) SELECT value % 3, value FROM generate_series(5, 90)")
    g.ok("INSERT INTO item SELECT value % 3, value, value FROM generate_series(5, 90)")
    for poll, finish in [(NEXT, FINISH), ("SELECT n, tenant, name FROM item ORDER BY n LIMIT %d FOR UPDATE SKIP LOCKED",
                                          "DELETE FROM item WHERE tenant = %d AND name = %r")]:
        g.ok("DELETE FROM item WHERE n < 5")
        workers = [begin(g[1 + i % 2]) for i in range(6)]
        jobs = [s.rows(poll % (1 + i % 3)) for i, s in enumerate(workers)]
        for i in 3, 0, 5, 1, 4, 2:
            workers[i].run(*[finish % job[1:] for job in jobs[i]], "COMMIT")
        assert len(set(sum(jobs, []))) == 12


@scenario(start=False, tsan=True, long=True, timeout_s=180)
def consumers_do_each_job_once_while_rows_move(ctx):
    """The consumer without SKIP LOCKED may be overtaken until the queue is empty, so it needs a long time limit."""
    def consume(number):
        s, done = parallel(g[1 + number % 2]), []
        s.headers["Grizzly-Timeout-Ms"] = str(PATIENT["timeout_ms"])
        poll = NEXT % (1 + number % 2) if number > 1 else (NEXT % 1).replace(" SKIP LOCKED", "")
        while True:
            if number == 0:
                rows = s.rows(TAKE)
            else:
                rows = s.run("BEGIN").rows(poll)
                s.run(*[FINISH % row[1:] for row in rows], "COMMIT")
            if not rows:
                return done
            done += numbers(rows)

    g = start(ctx)
    g.ok("INSERT INTO job(tenant, n) SELECT value % 11, value FROM generate_series(5, 80)")
    g.add(*g.start_empty())
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        results = pool.map(consume, range(6))
        g.rebalance(120)
        assert sorted(sum(results, [])) == list(range(1, 81))


@scenario(start=False)
def a_lock_follows_ddl_and_statements_on_the_writers(ctx):
    g = start(ctx, turn_ms=100)
    for first in "CREATE TABLE x(n)", "PRAGMA ignore_check_constraints = ON":
        for lock in BY_KEY, KEYLESS:
            holder = begin(g[1], first, lock)
            later = waiting(g[2], g.ok, BY_KEY)
            holder.run("ROLLBACK")
            later.result()


@scenario(start=False)
def a_contended_row_has_one_holder_at_a_time(ctx):
    def work(number):
        s = parallel(g[1 + number % 2])
        for _ in range(5):
            note = s.run("BEGIN").value(lock)
            holders.append(number)
            s.run("UPDATE %s SET note = %d WHERE n = 1" % (table, note + 1))
            assert holders == [number], lock
            holders.clear()
            s.run("COMMIT")

    g, holders = start(ctx), []
    for table, _, lock in ROWS:
        before = g.query(lock).value
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(work, range(4)))
        assert g.query(lock).value == before + 20


@scenario(start=False)
def a_poll_for_due_jobs_blocks_only_its_rows(ctx):
    g = start(ctx)
    due = "SELECT n, tenant, id FROM job WHERE state = 0 AND note < unixepoch() AND "
    workers = [begin(g[at]) for at in (1, 2, 1)]
    jobs = [workers[0].rows(due + "n = 1 FOR UPDATE")[0]]
    jobs += [s.rows(due + "1 ORDER BY n LIMIT 1 FOR UPDATE SKIP LOCKED")[0] for s in workers[1:]]
    assert numbers(jobs) == [1, 2, 3]
    workers[0].run("SELECT max(n + julianday()) FROM item WHERE (n + strftime('%f') * 1000) % 3 = 0")
    g.ok("UPDATE owner SET note = 1")
    for s, job in zip(workers, jobs):
        s.run(FINISH % job[1:], "COMMIT")
    assert g.query("SELECT sum(state) FROM job").value == 3


@scenario(start=False, timeout_s=120)
def a_rewritten_subquery_keeps_the_name_of_its_column(ctx):
    g = start(ctx)
    for table in "job", "owner":
        check_result_names(g[2], table, "note")
