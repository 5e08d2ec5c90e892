"""An interactive transaction reads remote tables, and keeps their rows for its replays."""
from support.claims import at_once, parallel, waiting
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of
from support.remote_events import EVENTS, Events, numbers

URLS = ("/v2", "/concurrent/v2", "/parallel/v2")
SUM = "SELECT sum(k) FROM few JOIN R@event USING (id)"
COPY = "UPDATE OR ROLLBACK few SET x = (SELECT k FROM R@event e WHERE e.id = few.id)"


@scenario(start=False)
def statements_see_their_transactions_rows_and_tables(ctx):
    e = Events(ctx)
    for url in URLS:
        s = open_stream(e.near, prefix=url).run("BEGIN")
        assert s.value(e.sql(SUM)) == 60
        s.run(numbers(47) + "INSERT INTO few(id) SELECT i + 3 FROM n")
        assert s.value(e.sql(SUM)) == 12750 and s.value(e.sql("SELECT count(*) FROM R@event")) == EVENTS
        s.run(e.sql(COPY), "SAVEPOINT a", e.sql("DELETE FROM few WHERE id IN (SELECT k FROM R@event WHERE id < 3)"))
        assert s.rows("SELECT changes(), total_changes()") == [(2, 99)]
        s.run("ROLLBACK TO a", e.sql("INSERT INTO few(x) SELECT k FROM few JOIN R@event USING (id)"), "COMMIT")
        assert e.query("SELECT count(*), sum(x) FROM few").rows == [[100, 25500]]

        s.run("BEGIN", "DELETE FROM few WHERE id > 3", "CREATE TABLE new AS SELECT id + 3 AS id FROM few")
        join = e.sql("SELECT sum(k) AS total FROM new JOIN R@event USING (id)")
        assert s.ask({"type": "describe", "sql": join})["result"]["cols"][0]["name"] == "total"
        assert s.value(join) == 150
        s.run("DROP TABLE new", "COMMIT")
        e.assert_no_full_scan()


@scenario(start=False)
def a_commit_stores_the_remote_rows_that_were_read(ctx):
    e = Events(ctx)
    e.ok("CREATE TABLE other(n)")
    for url in URLS:
        def write_beside(n):
            if url != "/v2":  # It would wait for the write lock.
                e.ok("INSERT INTO other VALUES (?)", [n])

        s = open_stream(e.near, prefix=url).run("BEGIN", "UPDATE few SET x = 0")
        total = s.value(e.sql(SUM))
        e.once_during_fetch(lambda: write_beside(1))
        s.run(e.sql(COPY))
        e.far.ok("UPDATE event SET k = k + 1 WHERE id = 1")
        assert s.value(e.sql(SUM)) == total + 1
        write_beside(2)
        fetches = []
        e.during_fetch = lambda: fetches.append(1)
        s.run("COMMIT")
        assert e.query("SELECT sum(x) FROM few").value == total and not fetches
    assert e.query("SELECT sum(n) FROM other").value == 3 * (len(URLS) - 1)


@scenario(start=False, cases={"only_remote": ("SELECT min(k) FROM R@event",), "joined": (SUM,)})
def the_write_locks_holder_is_idle_only_after_its_read(ctx, read):
    e = Events(ctx, query={"turn_ms": 1000})
    s, waiter = open_stream(e.near).run("BEGIN IMMEDIATE"), open_stream(e.near).run("PRAGMA busy_timeout = 1500")
    results = []
    e.once_during_fetch(lambda: results.extend(waiter.pipeline(execute("DELETE FROM few"))))
    s.run(e.sql(read))
    assert results[0]["error"]["code"] == "SQLITE_BUSY"
    e.ok("DELETE FROM few")
    with fails("STREAM_EXPIRED"):
        s.run("COMMIT")


@scenario(start=False)
def a_replay_keeps_its_plan_when_the_remote_table_grows(ctx):
    e = Events(ctx)
    e.far.ok("CREATE TABLE growing(id INTEGER PRIMARY KEY, k); INSERT INTO growing VALUES (1, 7)")
    e.ok(numbers(900) + "REPLACE INTO few(id) SELECT i FROM n; ANALYZE")
    join = e.sql("SELECT sum(k) FROM few JOIN R@growing USING (id)")
    s = open_stream(e.near).run("BEGIN")
    assert s.value(join) == 7
    e.far.ok("REPLACE INTO growing SELECT 50 * id, 0 FROM event")
    e.near.wait(lambda: e.ok(join)["remote"][0]["rows"] < 100, 30, "a plan with keys")
    s.run("DELETE FROM few", "COMMIT")
    assert e.query("SELECT count(*) FROM few").value == 0


@scenario(start=False)
def local_rows_stay_serializable(ctx):
    e = Events(ctx)
    s = open_stream(e.near, prefix="/concurrent/v2").run("BEGIN", e.sql(SUM), "UPDATE few SET x = 1 WHERE id = 1")
    e.ok("INSERT INTO few(id) VALUES (4)")
    with fails("SQLITE_BUSY"):
        s.run("COMMIT")

    s = parallel(e.near).run("BEGIN", "UPDATE few SET x = 1 WHERE id = 3")
    assert s.value(e.sql("SELECT x + k FROM few JOIN R@event e ON e.id = few.id + 1 WHERE few.id = 1")) == 20
    at_once(e.near, parallel(e.near).run, "UPDATE few SET x = 5 WHERE id = 2")
    other = waiting(e.near, parallel(e.near).run, "UPDATE few SET x = 5 WHERE id = 1")
    s.run("COMMIT")
    other.result()
    assert e.query("SELECT sum(x) FROM few").value == 11


@scenario(start=False)
def errors_leave_the_transaction_open(ctx):
    e = Events(ctx)
    for url in URLS:
        s = open_stream(e.near, prefix=url).run("BEGIN", "UPDATE few SET x = x + 1")
        for sql, text in [("DELETE FROM R@event", "cannot be changed in an open transaction"),
                          ('DELETE FROM "R@event"', "cannot be changed in an open transaction"),
                          ("SELECT * FROM R@missing", "no such table"),
                          ("SELECT * FROM few, R@missing", "no such table"),
                          ("SELECT missing FROM few, R@event", "no such column"),
                          ('SELECT * FROM few JOIN "R@event" USING (id) FOR UPDATE', "FOR UPDATE"),
                          ("CREATE VIEW v AS SELECT * FROM R@event", "not in CREATE VIEW")]:
            with fails("SQLITE_ERROR", text):
                s.run(e.sql(sql))
        s.run("COMMIT")
    assert e.query("SELECT sum(x) FROM few").value == 9 and e.far.query("SELECT count(*) FROM event").value == EVENTS


@scenario(start=False)
def one_request_may_have_many_remote_statements(ctx):
    e = Events(ctx)
    add = e.sql("UPDATE few SET x = (SELECT k / 10 + 1 FROM R@event WHERE id = x) WHERE id = 1;")
    for url in URLS:
        for count in (2, 20):
            s = open_stream(e.near, prefix=url).run("UPDATE few SET x = 1")
            s.ask({"type": "sequence", "sql": "BEGIN;" + e.sql(SUM) + ";" + add * count + "COMMIT"})
            s.run("BEGIN", "SELECT * FROM few")
            results = s.pipeline(*map(execute, [add] * count + [e.sql("SELECT min(k) FROM R@event"), "COMMIT"]))
            assert rows_of(results[-2]["response"]["result"]) == [(10,)]
            assert e.query("SELECT x FROM few WHERE id = 1").value == 1 + 2 * count


@scenario(start=False)
def a_long_result_is_complete_on_an_old_snapshot(ctx):
    e = Events(ctx)
    e.ok(numbers(1500) + "REPLACE INTO few(id) SELECT i FROM n")
    s = open_stream(e.near).run("BEGIN", "SELECT count(*) FROM few")
    e.ok("DELETE FROM few WHERE id > 1400")
    rows = s.rows(e.sql("SELECT k, zeroblob(1000) FROM few LEFT JOIN R@event USING (id) ORDER BY few.id"))
    assert [k for k, _ in rows] == list(range(10, 15001, 10))
