"""FOR UPDATE, NOWAIT and SKIP LOCKED: which rows are locked, and who waits for them."""
import concurrent.futures

from support import tokens
from support.claims import PATIENT, at_once, claim_metric, parallel, teach, waiting
from support.harness import scenario
from support.hrana import encode, execute, fails, open_stream, rows_of, transaction
from support.result_names import check_result_names

SHARED = {"replicas": 1, "settings": {"query": PATIENT}}
HASTY = {"replicas": 0, "settings": {"query": dict(PATIENT, turn_ms=500)}}
SCHEMA = """
CREATE TABLE IF NOT EXISTS owner(id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE IF NOT EXISTS job(id INTEGER PRIMARY KEY, state INT, owner INT REFERENCES owner ON DELETE CASCADE, note);
CREATE TABLE IF NOT EXISTS named(id TEXT PRIMARY KEY, rank INT, padding TEXT);
CREATE INDEX IF NOT EXISTS by_rank ON named(rank);
CREATE TABLE IF NOT EXISTS pair(id INT, kind BLOB, PRIMARY KEY(kind, id)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS heap(id INT, rowid);
CREATE VIEW IF NOT EXISTS shown AS SELECT id, state FROM job;
DELETE FROM job; DELETE FROM owner; DELETE FROM named; DELETE FROM pair; DELETE FROM heap;
INSERT INTO owner VALUES (1, 'a'), (2, 'b'), (3, 'c');
INSERT INTO job VALUES (1, 0, 1, 0), (2, 0, 1, 0), (3, 0, 2, 0), (4, 1, NULL, 0);
INSERT INTO named VALUES ('a', 2, ''), ('it''s', 1, '');
INSERT INTO pair VALUES (1, x'00'), (2, x'00'), (3, 1.5);
INSERT INTO heap VALUES (1, 7), (2, 7);
"""
LOCK = "SELECT id FROM job WHERE id = %d FOR UPDATE"
NEXT = "SELECT id FROM job WHERE state = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
NOTE = "UPDATE job SET note = note + 1 WHERE id = 1"
JOBS, OWNERS = "job1 job2 job3 job4", "owner1 owner2 owner3"
JOINED = "SELECT j.id FROM job j JOIN owner ON owner.id = owner "
NESTED = "SELECT j.id FROM job j LEFT JOIN (owner o JOIN heap h ON h.id = o.id) ON o.id = owner WHERE j.id = 3 "


def begin(c, *sqls):
    return parallel(c).run("BEGIN", *sqls)


def advisory(sql):
    return {"type": "execute", "stmt": {"sql": sql, "lock": "advisory"}}


def locked_rows(c):
    s, found = parallel(c), []
    for table in "job", "owner", "named", "pair", "heap":
        free = s.run("BEGIN").rows("SELECT id FROM %s FOR UPDATE SKIP LOCKED" % table)
        found += [table + str(row[0]) for row in sorted(s.run("ROLLBACK").rows("SELECT id FROM " + table))
                  if row not in free]
    return " ".join(found)


def outlast_a_timeout(c):
    """Returns when a wait for an ordinary claim, which begins now, has timed out."""
    reader, before = parallel(c).run("BEGIN IMMEDIATE", "SELECT * FROM heap"), claim_metric(c, "timeouts_total")
    c.ok("INSERT INTO heap VALUES (9, 9)")
    assert claim_metric(c, "timeouts_total") > before
    reader.run("ROLLBACK")


@scenario(shared=True, quick=True)
def a_select_locks_the_rows_that_it_returns(c):
    with_names = {"sql": "SELECT :a, id FROM job WHERE id > $b LIMIT :a FOR UPDATE SKIP LOCKED",
                  "named_args": [{"name": "b", "value": encode(2)}, {"name": "a", "value": encode(1)}]}
    c.ok(SCHEMA)
    for request, expected in [
        (LOCK % 2, "job2"),
        (LOCK % 9, ""),
        ("select * from main.\"JOB\" where id % 2 = 1 for /* c */ no key update nowait; -- c", "job1 job3"),
        ("SELECT -id AS x FROM job WHERE x < 0 ORDER BY 1 LIMIT 1 OFFSET 1 FOR UPDATE", "job3"),
        ("SELECT id FROM job ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 2", "job1 job2"),
        (execute("SELECT id FROM job LIMIT ? OFFSET ? FOR UPDATE SKIP LOCKED", 1, 0), "job1"),
        ("SELECT id FROM job LIMIT 0, 2 FOR UPDATE SKIP LOCKED", "job1 job2"),
        ("SELECT id FROM job LIMIT 0 FOR UPDATE SKIP LOCKED", ""),
        (execute("SELECT ?, id FROM job WHERE id > ? LIMIT ? FOR UPDATE SKIP LOCKED", 0, 1, 2), "job2 job3"),
        (execute("SELECT id FROM job WHERE id > ? FOR UPDATE SKIP LOCKED", 9), ""),
        ({"type": "execute", "stmt": with_names}, "job3"),
        ("SELECT rank FROM named LIMIT 1 FOR UPDATE", "namedit's"),
        ("SELECT * FROM pair WHERE id <> 2 FOR UPDATE", "pair1 pair3"),
        ("SELECT * FROM heap WHERE id = 2 FOR UPDATE", "heap2"),
        (JOINED + "WHERE name = 'b' FOR UPDATE", "job3 owner2"),
        (JOINED + "WHERE name = 'a' FOR UPDATE OF \"j\" SKIP LOCKED", "job1 job2"),
        ("SELECT * FROM job LEFT JOIN owner o ON o.id = owner WHERE job.id > 2 FOR UPDATE", "job3 job4 owner2"),
        (NESTED + "FOR UPDATE OF j", "job3"),
        (NESTED + "FOR UPDATE OF j SKIP LOCKED", "job3"),
        (advisory(NESTED + "/*grizzly FOR UPDATE OF j*/"), "job3"),
        ("SELECT 1 FROM job, (SELECT max(name) FROM owner) WHERE id = 2 FOR UPDATE OF job", "job2"),
        ("SELECT 1 FROM (job j JOIN owner o ON o.id = 2) WHERE j.id = 3 FOR UPDATE OF o", JOBS + " " + OWNERS),
        ("SELECT state FROM json_each('[2]') JOIN job ON job.id = value FOR UPDATE SKIP LOCKED", "job2"),
        ("SELECT id FROM job WHERE owner IN (SELECT id FROM owner WHERE name = 'b') FOR UPDATE", "job3"),
        ("SELECT (SELECT count(*) FROM owner), max(id, 0) FROM job LIMIT 1 FOR UPDATE", "job1"),
        (execute("SELECT count(*) + ? FROM job WHERE owner = ? LIMIT 1 FOR UPDATE", 2, 1), "job1 job2"),
        ("SELECT DISTINCT state FROM job WHERE id > 1 FOR UPDATE", "job2 job3 job4"),
        ("SELECT id FROM job WHERE owner = 1 ORDER BY random() LIMIT 1 FOR UPDATE", "job1 job2"),
        ("SELECT * FROM shown WHERE id = 2 FOR UPDATE", JOBS),
        ("SELECT id FROM job WHERE id = 1 UNION SELECT id FROM owner WHERE id = 3 FOR UPDATE", JOBS + " " + OWNERS),
        ("WITH job AS (SELECT id FROM owner) SELECT * FROM job WHERE id = 2 FOR UPDATE", JOBS + " " + OWNERS),
        ("WITH w AS (%s) SELECT * FROM w" % NEXT, "job1"),
        ("WITH w AS (%s) UPDATE job SET state = 1 FROM w WHERE w.id = job.id" % NEXT, "job1"),
        ("INSERT INTO heap(id) " + NEXT, "job1"),
        ("UPDATE job SET note = 0 WHERE id = 3", "job3"),
        ("EXPLAIN QUERY PLAN " + NEXT, ""),
        ("SELECT 'FOR UPDATE' FROM job", ""),
        ("SELECT 1 FOR UPDATE SKIP LOCKED", ""),
        (advisory("SELECT * FROM job WHERE id = 2"), "job2"),
        (advisory(JOINED + "WHERE name = 'b' /*grizzly FOR UPDATE OF j NOWAIT*/"), "job3"),
    ]:
        holder = begin(c)
        holder.ask(execute(request) if isinstance(request, str) else request)
        found = locked_rows(c)
        holder.run("ROLLBACK")
        assert found == expected, request
    assert claim_metric(c, "bytes") == 0


@scenario(shared=True)
def a_refusal_names_its_cause_and_fails_only_the_statement(c):
    c.ok(SCHEMA + "INSERT INTO named VALUES (NULL, 0, '')")
    s = begin(c, NOTE)
    for sql, cause in [("SELECT count(*) FROM job", "aggregate"), ("SELECT DISTINCT state FROM job", "DISTINCT"),
                       ("SELECT * FROM shown", "view"), ("SELECT id FROM job LIMIT 1 OFFSET 1", "OFFSET"),
                       ("SELECT rank() OVER () FROM job", "window"), ("SELECT * FROM named", "NULL"),
                       ("SELECT 1 FROM job LEFT JOIN owner o ON o.id = owner", "outer join"),
                       ("SELECT nothing_ FROM job", "no such column")]:
        with fails("SQLITE_ERROR", cause):
            s.run(sql + " FOR UPDATE SKIP LOCKED")
    for sql, cause in [(LOCK % 1 + " OF owner", "not in FROM"), ("SELECT * FROM job FOR SHARE", "use FOR UPDATE")]:
        with fails("SQLITE_ERROR", cause):
            s.run(sql)
    assert s.run("COMMIT").value("SELECT note FROM job WHERE id = 1") == 1
    for sql, cause in [("CREATE VIEW v AS " + LOCK % 1, "in the schema"),
                       ("SELECT * FROM 127.0.0.1:%d@job FOR UPDATE" % c.port, "other clusters")]:
        with fails("SQLITE_ERROR", cause):
            s.run(sql)
        assert cause in c.query(sql).message
    with fails("SQLITE_ERROR", "READONLY"):
        s.run("BEGIN READONLY", LOCK % 1)
    assert rows_of(s.ask(advisory("SELECT count(*) FROM job"))["result"]) == [(4,)]
    s.run("COMMIT")
    token = tokens.add(c, "reader", "read")
    with fails("SQLITE_AUTH", "FOR UPDATE"):
        parallel(c, token=token).run(LOCK % 1)
    tokens.ask(c, token, LOCK % 1).must_fail(403, "FORBIDDEN")


def lock_and_note(c):
    begin(c, LOCK % 1, NOTE, "COMMIT")


@scenario(**HASTY, tsan=True)
def nobody_passes_an_idle_holder(c):
    c.ok(SCHEMA)
    holder = begin(c, LOCK % 1)
    futures = [waiting(c, *action) for action in [
        (lock_and_note, c), (c.ok, NOTE), (parallel(c).run, NOTE), (begin, c, NOTE, "COMMIT"),
        (parallel(c).run, "BEGIN CONCURRENT", NOTE, "COMMIT"), (parallel(c).ask, transaction(LOCK % 1, NOTE)),
        (c.ok, LOCK % 1), (parallel(c).run, LOCK % 1)]]
    outlast_a_timeout(c)
    assert not any(f.done() for f in futures)
    assert c.query("SELECT note FROM job WHERE id = 1").value == 0
    at_once(c, c.ok, "UPDATE job SET note = 5 WHERE id = 2")
    holder.run("UPDATE job SET note = 10 WHERE id = 1", "COMMIT")
    for f in futures:
        f.result()
    assert c.query("SELECT note FROM job WHERE id = 1").value == 16


@scenario(**HASTY)
def a_wait_ends_with_an_error_at_the_time_limit(c):
    c.ok(SCHEMA)
    holder = begin(c, LOCK % 1)
    for sql in [NOTE, "DELETE FROM owner", "REPLACE INTO job(id) VALUES (1)", "DELETE FROM job", "VACUUM",
                "DROP VIEW shown; DROP TABLE job", "ALTER TABLE job RENAME TO x", "CREATE TABLE x(n); " + NOTE]:
        assert c.query(sql, timeout_ms=200).code == "TIMEOUT", sql
    s = begin(c)
    s.headers["Grizzly-Timeout-Ms"] = "200"
    with fails("TIMEOUT"):
        s.run(LOCK % 1)
    c.ok("CREATE TABLE unrelated(n)")
    holder.run(NOTE, "COMMIT")
    assert c.query("SELECT note FROM job WHERE id = 1").value == 1


@scenario(**HASTY, cases={"dml": (NOTE,), "lock": (LOCK % 1,), "ddl": ("ALTER TABLE job ADD more",)})
def the_holder_of_the_write_lock_fails_at_a_locked_row(c, sql):
    """It would wait for a COMMIT that waits for the write lock."""
    c.ok(SCHEMA)
    holder = begin(c, LOCK % 1)
    s = open_stream(c).run("BEGIN IMMEDIATE", "UPDATE job SET note = 7 WHERE id = 2")
    with fails("SQLITE_BUSY", "has the write lock"):
        s.run(sql)
    holder.run("UPDATE job SET note = 10 WHERE id = 1", "COMMIT")
    assert c.query("SELECT note FROM job WHERE id < 3").rows == [[10], [0]]


@scenario(shared=True)
def holders_of_the_write_lock_do_not_meet_the_locks_of_earlier_ones(c):
    """Those remain until their commit is visible. The first transaction makes the master keep claims."""
    def work(_):
        for _ in range(20):
            open_stream(c).run("BEGIN", LOCK % 1, NOTE, "COMMIT", LOCK % 1)

    c.ok(SCHEMA)
    begin(c, LOCK % 1, "COMMIT")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(work, range(6)))
    assert c.query("SELECT note FROM job WHERE id = 1").value == 120


@scenario(shared=True, cases={"at_the_root": ("/v2", "SELECT 1"), "after_ddl": ("/parallel/v2", "CREATE TABLE x(n)")})
def a_lock_holds_under_the_write_lock(c, prefix, sql):
    c.ok(SCHEMA)
    holder = open_stream(c, prefix=prefix).run("BEGIN", LOCK % 1, sql)
    s = begin(c)
    with fails("SQLITE_BUSY", "NOWAIT"):
        s.run(LOCK % 1 + " NOWAIT")
    later = waiting(c, s.value, "SELECT note FROM job WHERE id = 1 FOR UPDATE")
    holder.run(NOTE, "COMMIT")
    assert later.result() == 1
    s.run("COMMIT")


@scenario(**HASTY)
def a_locker_makes_an_idle_holder_of_the_write_lock_expire(c):
    c.ok(SCHEMA)
    for prefix, sql in ("/v2", NOTE), ("/parallel/v2", "CREATE TABLE x(n)"):
        holder = open_stream(c, prefix=prefix).run("BEGIN", LOCK % 1, sql)
        s = begin(c, LOCK % 1)
        with fails("STREAM_EXPIRED"):
            holder.run("COMMIT")
        s.run("COMMIT")


@scenario(**HASTY)
def a_migration_that_would_block_the_holder_for_which_it_waits_is_aborted(c):
    c.ok(SCHEMA)
    holder, migration = begin(c, LOCK % 1), begin(c, "CREATE TABLE x(n)")
    with fails("SQLITE_BUSY", "has the write lock"):
        migration.run("ALTER TABLE job ADD more")
    at_once(c, holder.run, NOTE, "COMMIT")
    migration.run("ROLLBACK", "BEGIN", "CREATE TABLE x(n)", "ALTER TABLE job ADD more", "COMMIT")


@scenario(**SHARED)
def a_worker_that_counts_the_queue_does_not_wait_for_other_jobs(c):
    finish, count = "UPDATE job SET state = 2 WHERE id = %d", "SELECT count(*) FROM job WHERE state = 0"
    c.ok(SCHEMA)
    teach(c, NEXT, finish % 1, count)
    slow = begin(c, NEXT)
    at_once(c, begin, c, NEXT, finish % 2, count, "COMMIT")
    slow.run(finish % 1, count, "COMMIT")


@scenario(**HASTY)
def an_advisory_lock_excludes_only_lockers(c):
    c.ok(SCHEMA)
    lock, holder = advisory("SELECT note FROM job WHERE id = 1"), begin(c)
    holder.ask(lock)
    later = waiting(c, begin(c).ask, lock)
    c.ok(NOTE)
    assert not later.done()
    holder.run("ROLLBACK")
    assert rows_of(later.result()["result"]) == [(1,)]


@scenario(replicas=0, settings={"query": PATIENT})
def the_first_idempotency_key_waits_for_nobody(c):
    c.ok(SCHEMA)
    holder, keyed = begin(c, LOCK % 2), parallel(c)
    keyed.headers["Grizzly-Idempotency-Key"] = "first"
    at_once(c, keyed.run, NOTE)
    at_once(c, lambda: c.ok(NOTE, request_id="first"))
    holder.run("DELETE FROM job WHERE id = 2", "COMMIT")


@scenario(shared=True)
def nowait_fails_only_its_statement(c):
    c.ok(SCHEMA)
    holder, s = begin(c, LOCK % 1, "DELETE FROM job WHERE id = 2"), begin(c, "INSERT INTO heap VALUES (5, 5)")
    for row in 1, 2:
        for stream in s, parallel(c):
            error = at_once(c, stream.pipeline, execute(LOCK % row + " NOWAIT"))[0]["error"]
            assert (error["code"], error["reason"]) == ("SQLITE_BUSY", "locked")
        for node in c.master(), c.replicas()[0]:
            answer = c.query(LOCK % row + " NOWAIT", node=node)
            assert (answer.code, answer.json["reason"]) == ("CONFLICT", "locked")
    holder.run("COMMIT")
    s.run(LOCK % 1 + " NOWAIT", "COMMIT")
    assert c.query("SELECT count(*) FROM heap").value == 3


@scenario(shared=True, cases={"lock": ([LOCK % 1],), "write": ([NOTE],), "commit": ([NOTE, "COMMIT"],)})
def a_deadlock_aborts_one_transaction(c, sqls):
    c.ok(SCHEMA)
    first, second = begin(c, LOCK % 1), begin(c, LOCK % 2)
    later = waiting(c, first.run, LOCK % 2, NOTE, "COMMIT")
    error = second.pipeline(*map(execute, sqls))[0]["error"]
    assert (error["code"], error["reason"]) == ("SQLITE_BUSY", "deadlock")
    later.result()
    assert second.run("ROLLBACK").value("SELECT note FROM job WHERE id = 1") == 1


@scenario(shared=True)
def the_next_holder_of_a_mutex_sees_the_changes_to_other_rows(c):
    c.ok(SCHEMA)
    mutex = "SELECT id FROM owner WHERE id = 1 FOR UPDATE"
    holder, s = begin(c, mutex), begin(c)
    later = waiting(c, s.run, mutex)
    holder.run(NOTE, "COMMIT")
    later.result()
    read, _ = s.pipeline(execute("SELECT note FROM job WHERE id = 1"), execute("COMMIT"))
    assert rows_of(read["response"]["result"]) == [(1,)]


@scenario(shared=True)
def an_empty_poll_blocks_nobody_and_the_next_one_sees_new_rows(c):
    c.ok(SCHEMA + "DELETE FROM job")
    s = begin(c)
    assert s.rows(NEXT) == []
    at_once(c, c.ok, "INSERT INTO job VALUES (7, 0, 1, 0)")
    assert s.rows(NEXT) == [(7,)]
    at_once(c, c.ok, "INSERT INTO job VALUES (6, 0, 1, 0)")
    s.run("DELETE FROM job WHERE id = 7", "COMMIT")


@scenario(shared=True)
def workers_wait_for_a_joined_parent_only_if_they_write_it(c):
    take = "SELECT j.id, name FROM job j JOIN owner o ON o.id = owner ORDER BY j.id LIMIT 1 FOR UPDATE OF j SKIP LOCKED"
    rename = "UPDATE owner SET name = name || '!' WHERE id = 1"
    c.ok(SCHEMA)
    first, second = begin(c, take), begin(c)
    at_once(c, second.run, take, "COMMIT", "BEGIN")
    first.run(rename, "COMMIT", "BEGIN", take)
    later = waiting(c, second.run, take, rename, "COMMIT")
    first.run(rename, "COMMIT")
    later.result()


@scenario(shared=True)
def a_lock_on_a_parent_does_not_delay_a_new_child(c):
    c.ok(SCHEMA)
    holder = begin(c, "SELECT name, id FROM owner WHERE id = 2 FOR UPDATE")
    at_once(c, begin, c, "INSERT INTO job(owner) VALUES (2)", "COMMIT")
    holder.run("COMMIT")


@scenario(shared=True)
def a_script_locks_and_skips_with_its_own_parameters(c):
    c.ok(SCHEMA)
    holder = begin(c, LOCK % 2)
    answer = c.ok("SELECT ?; UPDATE job SET note = ? WHERE id = (SELECT id FROM job WHERE id > ? ORDER BY id LIMIT 1 "
                  "FOR UPDATE SKIP LOCKED) RETURNING id, note; SELECT id FROM job WHERE id = ? FOR UPDATE",
                  [2, 8, 1, 4])
    assert [result["rows"] for result in answer["results"]] == [[[2]], [[3, 8]], [[4]]]
    assert holder.ask({"type": "describe", "sql": NEXT})["result"]["cols"][0]["name"] == "id"
    holder.run("COMMIT")


@scenario(shared=True)
def large_batches_with_interleaved_keys_do_not_deadlock(c):
    c.ok(SCHEMA + "INSERT INTO job SELECT value, 5 + value % 2, NULL, 0 FROM generate_series(11, 12000)")
    take = "SELECT id FROM job WHERE state > 4 ORDER BY id / 1400, state LIMIT 700 FOR UPDATE SKIP LOCKED"
    streams = begin(c), begin(c)
    batches = [tuple(row[0] for row in s.rows(take)) for s in streams]
    assert len(set(batches[0] + batches[1])) == 1400
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda s, ids: s.run("DELETE FROM job WHERE id IN %s" % (ids,), "COMMIT"), streams, batches))
    holder = begin(c)
    with fails("SQLITE_ERROR", "add a LIMIT"):
        holder.run("SELECT id FROM job FOR UPDATE SKIP LOCKED")
    holder.run("SELECT 0 FROM job WHERE state > 4 FOR UPDATE")
    assert c.query(LOCK % 12000 + " NOWAIT").code == "CONFLICT"
    holder.run("COMMIT")


@scenario(shared=True, tsan=True)
def consumers_do_each_job_once(c):
    def consume(number):
        s, done = parallel(c), []
        while True:
            if number == 0:
                rows = s.rows("UPDATE job SET state = 1 WHERE id = (%s) RETURNING id" % NEXT)
            else:
                rows = s.run("BEGIN").rows(NEXT if number > 2 else NEXT.replace(" SKIP LOCKED", ""))
                s.run(*["UPDATE job SET state = 1 WHERE id = %d" % row for row in rows], "COMMIT")
            if not rows:
                return done
            done.append(rows[0][0])

    c.ok(SCHEMA + "REPLACE INTO job SELECT value, 0, NULL, 0 FROM generate_series(1, 200)")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert sorted(sum(pool.map(consume, range(8)), [])) == list(range(1, 201))


@scenario(shared=True)
def a_write_after_the_lock_of_a_view_in_one_request_waits(c):
    c.ok(SCHEMA)
    holder = begin(c, LOCK % 1)
    write = waiting(c, parallel(c).ask, transaction("SELECT * FROM shown WHERE id = 2 FOR UPDATE", NOTE))
    holder.run("COMMIT")
    write.result()


@scenario(**SHARED)
def a_rewritten_subquery_keeps_the_name_of_its_column(c):
    c.ok(SCHEMA)
    check_result_names(c, "job", "state")
