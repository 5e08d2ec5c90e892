"""A local write that reads remote tables runs in the writer, over rows that were fetched before."""
from concurrent.futures import ThreadPoolExecutor

from support import feed
from support.federation import at, two
from support.harness import scenario
from support.hrana import fails, open_stream, transaction
from support.remote_events import EVENTS, Events, numbers

LOOK_UP = "(SELECT k FROM R@event e WHERE e.id = few.id)"
ARE_ALL_SET = "SELECT min(x = 10 * id) FROM few"


@scenario(start=False)
def concurrent_writes_are_serializable(ctx):
    near, far = two(ctx)
    near.ok("CREATE TABLE stock(id INTEGER PRIMARY KEY, n); INSERT INTO stock VALUES (1, 0); CREATE TABLE log(id)")
    add = "REPLACE INTO stock SELECT s.id, s.n + r.id FROM stock s JOIN %s r USING (id)" % at(far)
    copy = "INSERT INTO log SELECT id FROM %s WHERE id > (SELECT coalesce(max(id), 0) FROM log)" % at(far)

    def work(run):
        for _ in range(25):
            run(add)
            far.client().query("INSERT INTO orders DEFAULT VALUES").must()
            run(copy)

    clients = [lambda sql: near.client().query(sql).must()] * 2
    clients += [open_stream(near).rows, open_stream(near, prefix="/parallel/v2").rows]
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(work, clients))
    assert near.query("SELECT n FROM stock").value == 100
    assert near.query("SELECT count(*), count(DISTINCT id) FROM log").rows == [[103, 103]]


@scenario(start=False)
def an_update_joins_its_sources_without_its_target(ctx):
    e = Events(ctx)
    e.ok("CREATE TABLE link(target, id INT);" + numbers(40) + "INSERT INTO link SELECT i % 3 + 1, 100 + i FROM n")
    for join in "JOIN R@event USING (id)", "NATURAL JOIN R@event", "LEFT JOIN R@event USING (id)":
        remote = e.ok("UPDATE few SET x = k FROM link %s WHERE few.id = target" % join)["remote"][0]
        assert (remote["requests"], remote["rows"]) == (1, 40), join
    assert e.query("SELECT min(x) > 1000 FROM few").value == 1


@scenario(start=False)
def a_write_fetches_only_its_rows(ctx):
    e = Events(ctx)
    e.ok(numbers(40) + "REPLACE INTO few(id) SELECT i FROM n")
    for sql, params, count in [
            ("UPDATE few SET x = (SELECT k FROM R@event WHERE id = ?) WHERE id = 1", [7], 1),
            ("UPDATE few SET x = e.k FROM R@event e WHERE e.id = few.id", [], 40),
            ("UPDATE OR ROLLBACK few SET x = " + LOOK_UP, [], 40),
            ("UPDATE few SET (id, x) = (SELECT id, k FROM R@event e WHERE e.id = few.id) WHERE id > :a", {"a": 9}, 31),
            ("CREATE TABLE copy AS SELECT id FROM R@event WHERE id < 5", [], 4),
            ("INSERT INTO copy SELECT k FROM R@event WHERE id IN (SELECT id FROM few ORDER BY random() LIMIT 5)",
             [], 5),
            ("DELETE FROM copy WHERE id < 3 AND EXISTS (SELECT 1 FROM R@event e WHERE e.id = copy.id)", [], 2)]:
        assert e.ok(sql, params)["remote"][0]["rows"] == count, sql
    assert e.query(ARE_ALL_SET).value == 1 and e.query("SELECT count(*) FROM copy").value == 7
    assert e.ok("INSERT INTO copy SELECT k FROM few CROSS JOIN R@event e "
                "ON e.id = few.id + CAST(julianday('now') * 86400000 AS INT) % 9000")["rows_affected"] == 40
    e.ok("CREATE TEMP TABLE t(id); INSERT INTO t SELECT id + 100 FROM few;"
         "INSERT INTO few SELECT id, k FROM t JOIN R@event USING (id)")
    assert e.query("SELECT count(*) FROM few WHERE x = 10 * id").value == 80
    e.assert_no_full_scan()


@scenario(start=False)
def many_statements_share_their_requests(ctx):
    e = Events(ctx)
    ids = list(range(4, 304))
    answer = e.ok("INSERT INTO few SELECT id, k FROM R@event WHERE id = ?;" * len(ids), ids)
    assert (answer["remote"][0]["requests"], answer["remote"][0]["rows"]) == (1, len(ids))
    assert e.query("SELECT sum(x) FROM few").value == 10 * sum(ids)


@scenario(start=False)
def many_lists_share_their_requests(ctx):
    e = Events(ctx)
    e.ok(numbers(200) + "REPLACE INTO few(id) SELECT i FROM n; CREATE TABLE copy(k)")
    pairs = [n for i in range(1, 201) for n in (i, str(i), -i)]
    for sql, params in [("INSERT INTO copy SELECT k FROM few f CROSS JOIN R@event e ON e.id IN (f.id, -f.id)", []),
                        ("INSERT INTO copy SELECT k FROM R@event WHERE id IN (?, ?, ?);" * 200, pairs)]:
        assert e.ok("DELETE FROM copy;" + sql, params)["remote"][0]["requests"] < 50
        assert e.query("SELECT count(*), sum(k) FROM copy").rows == [[200, 201000]]
    e.assert_no_full_scan()


@scenario(start=False)
def rows_for_a_new_table_are_fetched_in_advance(ctx):
    e = Events(ctx)
    copies = "".join("INSERT INTO new SELECT k FROM R@event WHERE id = %d;" % i for i in range(1, 201))
    assert e.ok("CREATE TABLE new(k);" + copies)["remote"][0]["requests"] < 50
    assert e.query("SELECT count(*), sum(k) FROM new").rows == [[200, 201000]]
    e.assert_no_full_scan()


@scenario(start=False)
def a_join_with_is_finds_its_rows_by_hash(ctx):
    e = Events(ctx)
    e.far.ok("UPDATE event SET k = NULL WHERE id = 7")
    e.ok(numbers(3000) + "REPLACE INTO few(id) SELECT i FROM n; CREATE TABLE copy(id)")
    copy = "INSERT INTO copy SELECT e.id FROM few f CROSS JOIN R@event e ON e.k IS nullif(10 * f.id, 70)"
    assert e.ok(copy)["remote"][0]["rows"] == EVENTS
    assert e.query("SELECT count(*), sum(id) FROM copy").rows == [[3000, 4501500]]


@scenario(start=False)
def many_subqueries_share_their_requests(ctx):
    e = Events(ctx)
    rows = ["(%d, (SELECT k FROM R@event WHERE id = %d))" % (i, i) for i in range(1, 201)]
    for separator in (",", "; INSERT INTO few VALUES "):
        answer = e.ok("DELETE FROM few; INSERT INTO few VALUES " + separator.join(rows))
        assert answer["remote"][0]["requests"] < 50
        assert e.query("SELECT count(*) FROM few WHERE x = 10 * id").value == 200
    e.assert_no_full_scan()


@scenario(start=False)
def ranges_are_searched_in_a_table_that_was_fetched_whole(ctx):
    e = Events(ctx)
    values = ("(NULL), (-1), (2), (2), (2.5), ('3'), (9007199254740992), (9007199254740993), (1e300), (''), ('a'), "
              "('ab'), ('2020-01-01'), (x''), (x'01')")
    for c in (e.near, e.far):
        c.ok("CREATE TABLE rate(day DATE); CREATE INDEX i ON rate(day); INSERT INTO rate VALUES " + values)
    e.ok("CREATE TABLE t(v); INSERT INTO t VALUES " + values)
    for select in ("day FROM R@rate WHERE day <= v ORDER BY day DESC", "day FROM R@rate WHERE day > v ORDER BY day",
                   "day FROM R@rate WHERE day > v AND day < 'b' ORDER BY day DESC",
                   "count(*) FROM R@rate WHERE day < v", "count(*) FROM R@rate WHERE day BETWEEN v AND 'a'"):
        sql = "UPDATE t SET v = v RETURNING (SELECT %s)" % select
        assert e.query(sql).rows == e.query(sql.replace("R@", "")).rows, sql
    # A search of all rows for each of these would exceed the time limit.
    e.ok(numbers(60000) + "REPLACE INTO few(id) SELECT i FROM n")
    e.ok("INSERT INTO few SELECT * FROM few WHERE true ON CONFLICT DO UPDATE "
         "SET x = (SELECT k FROM R@event WHERE id <= excluded.id % 1000 + 1 ORDER BY id DESC LIMIT 1)")
    assert e.query("SELECT min(x = 10 * (id % 1000 + 1)) FROM few").value == 1


@scenario(start=False)
def a_miss_leaves_no_trace(ctx):
    e = Events(ctx)
    e.ok("CREATE TABLE log(n INTEGER PRIMARY KEY AUTOINCREMENT);"
         "CREATE TRIGGER t AFTER UPDATE ON few BEGIN INSERT INTO log VALUES (NULL); END")
    e.ok("START FEED")
    start = feed.newest(e.near.client())
    e.once_during_fetch(lambda: e.ok(numbers(30) + "INSERT INTO few(id) SELECT i + 3 FROM n"))
    s = open_stream(e.near).run(e.sql("UPDATE OR ROLLBACK few SET x = " + LOOK_UP))
    assert s.rows("SELECT changes(), total_changes()") == [(33, 66)]
    e.once_during_fetch(lambda: e.ok("INSERT INTO few(id) VALUES (34)"))
    assert e.ok("UPDATE OR FAIL few SET x = " + LOOK_UP, request_id="once")["rows_affected"] == 34
    assert e.query("SELECT count(*), max(n) FROM log").rows == [[67, 67]] and e.query(ARE_ALL_SET).value == 1
    assert sum(event.get("table") == "log" for event in feed.events(e.near.client(), after=start)) == 67
    e.assert_no_full_scan()


@scenario(start=False)
def a_write_ends_although_its_keys_keep_changing(ctx):
    e = Events(ctx)
    e.during_fetch = lambda: e.ok("INSERT INTO few DEFAULT VALUES")
    for value in (LOOK_UP, "(SELECT max(k) FROM R@event e WHERE e.id = few.id)",
                  "(SELECT k FROM R@event WHERE id = (SELECT max(id) FROM few)) * id / (SELECT max(id) FROM few)"):
        assert e.ok("UPDATE few SET x = " + value)["remote"][0]["requests"] < 30
        assert e.query(ARE_ALL_SET).value == 1


@scenario(start=False)
def a_scan_that_stopped_early_is_completed_if_needed(ctx):
    near, far = two(ctx)
    far.ok("CREATE TABLE big(id INTEGER PRIMARY KEY, doc);" + numbers(5200) +
           "INSERT INTO big SELECT i, zeroblob(10000) FROM n")
    near.ok("CREATE TABLE wanted(n); INSERT INTO wanted VALUES (2); CREATE TABLE size(n)")
    copy = "INSERT INTO size SELECT length(doc) FROM %s WHERE id > 0 LIMIT (SELECT n FROM wanted)" % at(far, "big")
    assert near.ok(copy)["remote"][0]["rows"] < 2000
    assert near.ok("UPDATE wanted SET n = 9999;" + copy, timeout_ms=120000)["remote"][0]["bytes"] > 48 << 20
    assert near.query("SELECT sum(n) FROM size").value == 5202 * 10000


@scenario(start=False)
def a_stream_keeps_its_temporary_tables_and_pragmas(ctx):
    e = Events(ctx)
    e.ok("CREATE TABLE log(id); CREATE TABLE child(id REFERENCES few UNIQUE)")
    copy = e.sql("INSERT INTO log SELECT id FROM R@event WHERE id < 3")
    s = open_stream(e.near).run("CREATE TEMP TABLE log(id)", copy)
    assert not any(s.ask(transaction(copy))["result"]["step_errors"])
    assert s.value(e.sql("SELECT sum(k) FROM log JOIN R@event USING (id)")) == 60
    s = open_stream(e.near).run(e.sql("CREATE TEMP TABLE log AS SELECT id FROM R@event WHERE id < 4"))
    assert s.value("SELECT count(*) FROM log") == 3 and e.query("SELECT count(*) FROM log").value == 0

    s = open_stream(e.near).run("PRAGMA foreign_keys=OFF")
    s.run(e.sql("INSERT INTO child SELECT k FROM R@event WHERE id = 2"))
    with fails("SQLITE_CONSTRAINT"):
        s.run(e.sql("INSERT OR FAIL INTO child SELECT k FROM R@event WHERE id < 4 ORDER BY id"))
    assert s.rows("SELECT id FROM child ORDER BY id") == [(10,), (20,)]
    e.assert_no_full_scan()
