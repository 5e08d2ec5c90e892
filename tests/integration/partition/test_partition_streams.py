"""Streams of libSQL's protocol in a group: they answer as on one cluster, and their transactions are serializable."""
import itertools
import sqlite3
from concurrent.futures import ThreadPoolExecutor

from support.federation import at, knows
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, HranaError, encode, execute, fails, open_stream, rows_of, transaction

SCHEMA = """
CREATE TABLE a(id INTEGER PRIMARY KEY, n Int CHECK (n >= 0));
CREATE TABLE child(id INTEGER PRIMARY KEY REFERENCES a DEFERRABLE INITIALLY DEFERRED, v TEXT);
INSERT INTO a WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20) SELECT i, 100 FROM n;
"""
PARTITIONING = "ALTER TABLE a PARTITION BY (id); ALTER TABLE child PARTITION BY (id)"
SUM, COUNTERS = "SELECT count(*), sum(n) FROM a", "SELECT last_insert_rowid(), changes(), total_changes()"


def start(ctx, replicas=0, **settings):
    g = Group(ctx, 1, replicas, settings)
    g.ok(SCHEMA + PARTITIONING)
    g.replicas = 0
    g.add(*g.start_empty())
    g.rebalance()
    return g


def describe(sql):
    return {"type": "describe", "sql": sql}


def sequence(sql):
    return {"type": "sequence", "sql": sql}


REQUESTS = [
    SUM, "SELECT * FROM a WHERE id = 3", "INSERT INTO a VALUES (21, 1), (22, 2) RETURNING *", COUNTERS,
    "INSERT INTO child VALUES (last_insert_rowid(), 'x')", "SELECT * FROM a WHERE id = last_insert_rowid()",
    "INSERT INTO a VALUES (1, 1)", "INSERT INTO a VALUES ('x', 1)", "SELECT * FROM none", "SELECT 1; SELECT 2", " ",
    "COMMIT", "ROLLBACK", "RELEASE s", "BEGIN NONSENSE", "PRAGMA table_info(a)", "PRAGMA journal_mode",
    {"type": "execute", "stmt": {"sql": "SELECT n FROM a WHERE id = :id", "named_args": [
        {"name": "id", "value": encode(2)}, {"name": "d", "value": encode(0)}]}},
    describe("SELECT id, n FROM a WHERE id = :id"), describe("DELETE FROM a"),
    describe("BEGIN READONLY"), describe("BEGIN CONCURRENT"),
    transaction("UPDATE a SET n = n + 1", SUM, begin="BEGIN IMMEDIATE"), COUNTERS,
    transaction("UPDATE a SET n = 0 WHERE id < 9", "UPDATE a SET n = -1 WHERE id = 9", SUM), SUM,
    transaction(SUM, "DELETE FROM a", begin="BEGIN READONLY"),
    sequence("UPDATE a SET n = 5 WHERE id = 1; BEGIN; DELETE FROM a WHERE id IN (2, 3); COMMIT; nonsense"), SUM,

    "BEGIN", SUM, "SAVEPOINT s", "SELECT n FROM a WHERE id = 1", "BEGIN", "UPDATE a SET n = n + 1", SUM,
    "UPDATE a SET n = n - 50", "INSERT INTO a VALUES (1, 1), (30, 1), (31, 1)", SUM, {"type": "get_autocommit"},
    "SAVEPOINT t", "DELETE FROM a WHERE id < 10", "ROLLBACK TO T", SUM, "ROLLBACK TO s", "RELEASE t", SUM,
    "INSERT INTO child VALUES (40, 'orphan')", "COMMIT", "INSERT INTO a VALUES (40, 1)", "SELECT last_insert_rowid()",
    "COMMIT", SUM,

    "BEGIN IMMEDIATE", *["UPDATE a SET n = n + id WHERE id = %d RETURNING n" % (i % 4 + 10) for i in range(8)],
    "UPDATE a SET n = n * 2 WHERE id > 10",
    *["UPDATE a SET n = n + 1 WHERE id = %d RETURNING n" % i for i in (11, 12, 11)],
    "INSERT INTO a VALUES (1, 1)", "SELECT changes()", "COMMIT", SUM,

    "SAVEPOINT outer", "UPDATE a SET n = 1 WHERE id = 4", "RELEASE outer", "SELECT n FROM a WHERE id = 4",
    "BEGIN CONCURRENT", "DELETE FROM a WHERE id = 5", "INSERT OR ROLLBACK INTO a VALUES (1, 1)", SUM, "ROLLBACK", SUM,

    "PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys", "INSERT INTO child VALUES (50, 'orphan')", "BEGIN EXCLUSIVE",
    "INSERT INTO child VALUES (51, 'orphan'), (52, 'orphan') RETURNING 1", "CREATE TABLE m(x Text)",
    "ALTER TABLE a ADD c DEFAULT 1", describe("SELECT * FROM m"), "INSERT INTO m SELECT sum(c) FROM a",
    "PRAGMA table_info(a)", "PRAGMA user_version = 3", "COMMIT", "PRAGMA foreign_keys=ON",
    "SELECT * FROM m", "PRAGMA user_version", "BEGIN", "DROP TABLE m", "SELECT * FROM m", "ROLLBACK", "SELECT * FROM m",
    "INSERT INTO child VALUES (53, 'orphan')",
]


def stable(value):
    if isinstance(value, dict):
        return {k: stable(v) for k, v in value.items() if k not in ("query_duration_ms", "rows_read", "offset")}
    return [stable(v) for v in value] if isinstance(value, list) else value


@scenario(start=False)
def a_stream_answers_as_on_one_cluster(ctx):
    g, one = start(ctx), ctx.cluster(replicas=0).start()
    one.ok(SCHEMA)
    ours, theirs = open_stream(g[2], prefix="/v3"), open_stream(one, prefix="/v3")
    answers = [(request, *[stable(s.pipeline(execute(request) if isinstance(request, str) else request))
                           for s in (ours, theirs)]) for request in REQUESTS]
    differences = ["%s:\n%s\n%s" % answer for answer in answers if answer[1] != answer[2]]
    assert not differences, "\n".join(differences)
    for s in (ours, theirs):
        s.run("INSERT INTO a(id) VALUES (60)", "BEGIN")
    long = "SELECT a.id, b.id, hex(zeroblob(500)) FROM a, a b ORDER BY 1, 2"
    assert ours.cursor(long, SUM) == theirs.cursor(long, SUM)
    ours.run("COMMIT")
    assert ours.rows("EXPLAIN PARTITIONS " + SUM)[0][:2] == ("split", "1,2")
    with fails("SQLITE_AUTH", "partition"):
        ours.run("CREATE TEMP TABLE t(x)")

    ours.run("BEGIN IMMEDIATE", "INSERT INTO a(n) VALUES (1)", "INSERT INTO child VALUES (last_insert_rowid(), 'new')")
    new = ours.value("SELECT last_insert_rowid()")
    assert rows_of(ours.pipeline(execute("COMMIT"), execute("SELECT id FROM child WHERE v = 'new'"), CLOSE)[1][
        "response"]["result"]) == [(new,)]


USES_OF_COUNTERS = [
    [COUNTERS],
    [COUNTERS + ", n FROM a WHERE id = 1", COUNTERS + ", n FROM a WHERE id = 2"],
    [COUNTERS + ", id FROM a ORDER BY id"],
    ["SELECT count(*), sum(changes()), max(total_changes()) FROM a WHERE id <= last_insert_rowid() - changes()"],
    ["SELECT * FROM a WHERE id = last_insert_rowid()", "SELECT * FROM counters"],
    ["INSERT INTO child VALUES (last_insert_rowid(), changes() || ' ' || total_changes())", COUNTERS],
    ["UPDATE a SET n = n + changes() WHERE id < last_insert_rowid()", COUNTERS, SUM],
    ["DELETE FROM a WHERE id = changes() + 10", "INSERT INTO a VALUES (500 + total_changes(), changes())", COUNTERS],
    ["INSERT INTO plain(n) VALUES (total_changes()) RETURNING *", COUNTERS],
    ["INSERT INTO plain(n) SELECT sum(id) + last_insert_rowid() FROM a", "SELECT * FROM plain ORDER BY id", COUNTERS],
]
REMOTE_USES = [COUNTERS + ", n FROM {remote}", COUNTERS + ", count(*) FROM plain, {remote}"]  # in no open transaction


def one_by_one(s, sqls):
    return [s.rows(sql) for sql in sqls]


def in_one_pipeline(s, sqls):
    results = s.pipeline(*map(execute, sqls))
    assert all(result["type"] == "ok" for result in results), results
    return [rows_of(result["response"]["result"]) for result in results]


def in_one_batch(s, sqls):
    result = s.ask(transaction(*sqls))["result"]
    assert not any(result["step_errors"]), result
    return list(map(rows_of, result["step_results"][1:len(sqls) + 1]))


def in_a_transaction(s, sqls):
    return one_by_one(s, ["BEGIN", *sqls, "COMMIT"])[1:-1]


@scenario(start=False, timeout_s=120, cases={"at_1": (1, False), "at_a_replica": (1, True), "at_2": (2, False)})
def statements_see_the_counters_of_earlier_requests(ctx, partition, uses_replica):
    schema = """CREATE TABLE plain(id INTEGER PRIMARY KEY, n, last DEFAULT (last_insert_rowid()));
        CREATE VIEW counters AS %s FROM a WHERE id < 4;""" % COUNTERS
    far, other = "CREATE TABLE far(n); INSERT INTO far VALUES (5);", ctx.cluster(replicas=0).start()
    other.ok(far)
    g = start(ctx, int(uses_replica), **knows(other))
    g.ok(schema)
    c, keys = g[partition], itertools.count(100)
    for url, send in itertools.product(("", "/concurrent", "/parallel"),
                                       (one_by_one, in_one_pipeline, in_one_batch, in_a_transaction)):
        g.ok("DELETE FROM plain; DELETE FROM child; DELETE FROM a; "
             "INSERT INTO a SELECT value, 100 FROM generate_series(1, 20)")
        db = sqlite3.connect(":memory:", isolation_level=None)
        db.executescript(SCHEMA + schema + far)
        for sqls in USES_OF_COUNTERS + [REMOTE_USES] * (send is not in_a_transaction):
            db = reconnect(db)
            s = open_stream(c, c.replicas()[0] if uses_replica else None, url + "/v3")
            earlier = ["INSERT INTO a VALUES (%d, 0)" % next(keys), "UPDATE a SET n = n + 1 WHERE id < 4"]
            expected = [db.execute(sql.format(remote="far")).fetchall() for sql in [*earlier, *sqls, COUNTERS]]
            got = one_by_one(s, earlier) + send(s, [sql.format(remote=at(other, "far")) for sql in sqls])
            assert got + [s.rows(COUNTERS)] == expected, (url, send.__name__, sqls)


@scenario(start=False)
def a_series_of_writes_shares_its_lock_records(ctx):
    g = start(ctx)
    g.ok("""CREATE TABLE event(id INTEGER PRIMARY KEY, owner INT); ALTER TABLE event PARTITION BY (owner);
        CREATE TABLE user(id INTEGER PRIMARY KEY, at DEFAULT CURRENT_TIMESTAMP); ALTER TABLE user PARTITION BY (id)""")
    events = ["INSERT INTO event(owner) VALUES (%d)" % (i % 100) for i in range(200)]
    series = (events, ["INSERT INTO user(id) VALUES (NULL)"] * 200,
              ["INSERT INTO user(id) VALUES (-%d)" % i for i in range(200)])

    def records():
        return sum(g.ok("SELECT 1", at=number)["lsn"] for number in (1, 2))

    s = open_stream(g[1], None, "/v3")
    for sqls in series:
        before = records()
        s.rows("BEGIN")
        in_one_pipeline(s, sqls)
        s.rows("COMMIT")
        assert records() - before < 60, sqls[0]
    assert s.rows("SELECT count(*), count(at) FROM user") == [(400, 400)]
    assert s.rows("SELECT count(*) FROM (SELECT 1 FROM event GROUP BY owner HAVING count(DISTINCT id) = 2)") == [(100,)]

    # Each statement that fails does so in its own turn.
    sqls = ["BEGIN", events[1], "INSERT INTO absent VALUES (1)", events[2], "INSERT INTO user(id) VALUES (-1)",
            events[3], "COMMIT"]
    assert [i for i, result in enumerate(s.pipeline(*map(execute, sqls))) if result["type"] != "ok"] == [2, 4]
    assert s.rows("SELECT count(*) FROM event") == [(203,)]


@scenario(start=False)
def ids_of_a_key_ascend_although_a_transaction_has_some_in_stock(ctx):
    g = start(ctx)
    g.ok("CREATE TABLE event(id INTEGER PRIMARY KEY, owner INT, n); ALTER TABLE event PARTITION BY (owner)")
    first, second = g.keys_of(2, "a", "id", 2)
    insert = "INSERT INTO event(owner, n) VALUES (%d, %d)"
    s = open_stream(g[1]).run("BEGIN")
    for n in range(9):
        s.run(insert % (first, n))
    g.ok(insert % (second, 1))
    s.run(insert % (second, 2), "COMMIT")
    assert s.rows("SELECT n FROM event WHERE owner = ? ORDER BY id", second) == [(1,), (2,)]


def reconnect(db):
    """Returns a connection with the same data, whose counters are 0."""
    new = sqlite3.connect(":memory:", isolation_level=None)
    db.backup(new)
    db.close()
    return new


@scenario(start=False, timeout_s=90)
def transactions_of_streams_are_serializable(ctx):
    g = start(ctx, 1, query={"turn_ms": 300})
    here, there = g.keys_of(1, "a", "id")[0], g.keys_of(2, "a", "id")[0]

    # A deferred transaction reads one cut and blocks nobody. It can write only if its reads still hold.
    stale, fresh = open_stream(g[1]).run("BEGIN"), open_stream(g[2]).run("BEGIN")
    assert stale.rows(SUM) == [(20, 2000)] and fresh.value("SELECT n FROM a WHERE id = ?", here) == 100
    g.ok("UPDATE a SET n = 0 WHERE id = ?", [there])
    assert stale.value("SELECT n FROM a WHERE id = ?", there) == 100
    with fails("SQLITE_BUSY"):
        stale.rows("UPDATE a SET n = 0 WHERE id = ?", here)
    with fails("SQLITE_ABORT"):
        stale.run("COMMIT")
    stale.run("ROLLBACK")
    fresh.run("UPDATE a SET n = 100 WHERE id = %d" % there, "COMMIT")

    # An idle transaction loses its locks after query.turn_ms, and a closed one at once.
    idle = open_stream(g[2]).run("BEGIN IMMEDIATE", "UPDATE a SET n = n + 1 WHERE id = %d RETURNING n" % here)
    g.ok("UPDATE a SET n = n + 10 WHERE id = ?", [here])
    with fails("SQLITE_BUSY"):
        idle.run("COMMIT")
    open_stream(g[2]).run("BEGIN EXCLUSIVE", "DELETE FROM a").pipeline(CLOSE)
    assert g.query(SUM).rows == [[20, 2010]]

    def transfer(at):
        s, done = open_stream(g[at]), 0
        source, target = (here, there) if at == 1 else (there, here)
        while done < 10:
            try:
                n = s.run("BEGIN IMMEDIATE").value("SELECT n FROM a WHERE id = ?", source)
                s.rows("UPDATE a SET n = ? WHERE id = ?", n - at, source)
                s.run("UPDATE a SET n = n + %d WHERE id = %d" % (at, target), "COMMIT")
                done += 1
            except HranaError as e:
                assert e.code == "SQLITE_BUSY", e
                s.run("ROLLBACK")

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(transfer, [1, 2]))
    assert [g.query("SELECT n FROM a WHERE id = ?", [key]).value for key in (here, there)] == [120, 90]

    lost = open_stream(g[1]).run("BEGIN IMMEDIATE", "DELETE FROM a")
    g[1].kill(g[1].master())
    g[1].wait(lambda: g.query(SUM).ok, 20, "a new master")
    lost.client = g[1].client()
    with fails("STREAM_NOT_FOUND", outcome="unknown"):
        lost.run("COMMIT")
    assert g.ok("UPDATE a SET n = 1", at=2)["rows_affected"] == 20


@scenario(replicas=0, settings={"query": {"turn_ms": 100}})
def a_transaction_from_before_the_group_cannot_commit(c):
    c.ok(SCHEMA)
    early = open_stream(c).run("BEGIN CONCURRENT", "INSERT INTO a(n) VALUES (1)")
    maker = open_stream(c).run("BEGIN", *PARTITIONING.split(";"), "COMMIT")
    with fails("SQLITE_BUSY"):
        early.run("COMMIT")
    for s in (early.run("ROLLBACK"), maker):
        assert s.value("INSERT INTO a(n) VALUES (1) RETURNING id") % 128 == 1


@scenario(start=False, timeout_s=120)
def a_transaction_in_one_request_meets_no_conflict(ctx):
    """It cannot run as one request to /query, because of its savepoint, its PRAGMA or its failing statement."""
    g = start(ctx)
    keys = [g.keys_of(number, "a", "id")[0] for number in (1, 2)]
    fillers = (["SAVEPOINT s"], ["PRAGMA defer_foreign_keys=ON"], ["INSERT INTO a VALUES (%d, 0)" % keys[0]])

    def transfer(client):
        stream, (source, target) = open_stream(g[client % 2 + 1]), keys[::1 if client < 2 else -1]
        for i in range(15):
            sqls = ["BEGIN", "SELECT n FROM a WHERE id = %d" % source, *fillers[i % 3],
                    "UPDATE a SET n = n + 1 WHERE id = %d" % target, "UPDATE a SET n = n + 1 WHERE id = %d" % source,
                    "SELECT n FROM a WHERE id = %d" % source, "COMMIT"]
            results = stream.pipeline(*map(execute, sqls))
            codes = [result["error"]["code"] for result in results if result["type"] == "error"]
            assert codes == (["SQLITE_CONSTRAINT"] if i % 3 == 2 else []), results
            (before,), (after,) = (rows_of(results[n]["response"]["result"])[0] for n in (1, -2))
            assert after == before + 1

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(transfer, range(4)))
    assert g.query("SELECT n FROM a WHERE id IN (?, ?)", keys).rows == [[160], [160]]


@scenario(start=False, timeout_s=120)
def ddl_beside_a_temporary_table_keeps_the_partitions_equal(ctx):
    """Only partition 1 has the temporary tables. If the catalogs' versions differ, no further DDL can run."""
    g = Group(ctx, 2)
    g.ok("CREATE TABLE o(a); CREATE INDEX y ON o(a); CREATE VIEW v AS SELECT 1")
    before = "DROP TABLE IF EXISTS z; CREATE TEMP TABLE x(a); CREATE TEMP TABLE y(a); CREATE TEMP TABLE t(a);"
    for c in g[1], g[2]:
        for sql in ("DROP TABLE IF EXISTS z", "DROP INDEX IF EXISTS z", "DROP TABLE IF EXISTS temp.z",
                    "CREATE TABLE IF NOT EXISTS o(a)", "CREATE VIEW IF NOT EXISTS v AS SELECT 1", "DROP TABLE t",
                    "CREATE TEMP TABLE IF NOT EXISTS y(a)", "CREATE INDEX i ON t(a)", "ALTER TABLE y RENAME TO z",
                    "DROP INDEX main.y; CREATE INDEX y ON o(a)"):
            c.ok(before + sql + "; SELECT * FROM x")
            open_stream(c).run("BEGIN", *(before + sql).split(";"), "SELECT * FROM x", "COMMIT")
        assert c.query(before + "DROP INDEX y; SELECT * FROM x").code == "FORBIDDEN"
    g.ok("CREATE TABLE later(a)")
