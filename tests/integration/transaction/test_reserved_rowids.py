"""Each form of INSERT takes its keys from a counter, so that parallel transactions get different ones."""
import sqlite3

from support.claims import parallel
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of, transaction

RESERVES = {"query": {"turn_ms": 500}}
SHARED = {"replicas": 0, "settings": RESERVES}
PLAIN, SEQUENCE = "(id INTEGER PRIMARY KEY, v)", "(id INTEGER PRIMARY KEY AUTOINCREMENT, v)"
INSERT = "INSERT INTO t(v) VALUES (0) RETURNING rowid"
FORMS = [
    (PLAIN, "INSERT INTO t(v) VALUES (?)", 1),
    (PLAIN, 'insert into "t" ("id", "v") values (null, ?), (null, ?)', 1, 2),
    (SEQUENCE, "INSERT INTO `main`.`T` (`v` -- note\n, [ID]) VALUES (?2, ?1)", None, 1),
    (PLAIN, "REPLACE INTO t VALUES (?, 1)", None),
    (PLAIN, "INSERT INTO t DEFAULT VALUES"),
    (PLAIN, "INSERT OR IGNORE INTO t(oid, v) VALUES (NULL, 1)"),
    (SEQUENCE, "insert into `t` (`v`) select ? as `v` union all select ? as `v`", 1, "a"),
    (PLAIN, "INSERT INTO t VALUES (NULL, 2) UNION SELECT NULL, 1"),
    (PLAIN, "INSERT INTO t SELECT NULL, value FROM json_each('[2, 3, 1]') ORDER BY 2 DESC"),
    (PLAIN, "INSERT INTO t(v) SELECT CAST(1 AS REAL) UNION ALL SELECT 2 UNION ALL SELECT '3'"),
    (PLAIN, "WITH w(a) AS (VALUES (1), (2)) INSERT INTO t(v) WITH x AS (SELECT a FROM w) SELECT * FROM x"),
    (PLAIN, "INSERT INTO t AS n(v) SELECT 1 WHERE 1 ON CONFLICT DO UPDATE SET v = n.v + excluded.v"),
    ("(a AS (v + 1), v, id INTEGER, PRIMARY KEY (id))", "INSERT INTO t VALUES (1, NULL)"),
    ("(v, _rowid_)", "INSERT INTO t VALUES (1, 2), (3, 4)"),
    ("(k TEXT PRIMARY KEY, v)", "INSERT INTO t VALUES (NULL, ?), (NULL, 2)", 1),
    ("(k INT, v, PRIMARY KEY (k, v))", "INSERT INTO t(v) SELECT 1"),
    ("(v, w)", "INSERT INTO t SELECT 1, 1"),
    (PLAIN + "; CREATE TABLE IF NOT EXISTS log" + PLAIN + "; CREATE TRIGGER b BEFORE INSERT ON t BEGIN "
     "INSERT INTO log(v) VALUES (new.v); END", "INSERT INTO t(v) VALUES (1)"),
]


def fresh(c, definition=PLAIN):
    c.ok("DROP TABLE IF EXISTS t; CREATE TABLE t" + definition)


def begin(c):
    return parallel(c).run("BEGIN")


def committed(c, sql=INSERT):
    s = begin(c)
    rows = s.rows(sql)
    s.run("COMMIT")
    return [row[0] for row in rows]


def check_forms(c):
    for definition, sql, *args in FORMS:
        sql += " RETURNING rowid + 0, *"
        fresh(c, definition)
        expected = sqlite3.connect(":memory:").executescript("CREATE TABLE t" + definition).execute(sql, args)
        first, second = begin(c), begin(c)
        result = first.ask(execute(sql, *args))["result"]
        rows = rows_of(result)
        assert repr(rows) == repr(expected.fetchall()) and int(result["last_insert_rowid"]) == len(rows), sql
        assert [column["name"] for column in result["cols"]] == [column[0] for column in expected.description]
        rows += open_stream(c).rows(sql, *args) + second.rows(sql, *args) + first.rows(sql, *args)
        second.run("COMMIT")
        assert first.value("SELECT last_insert_rowid()") == len(rows), sql
        assert first.run("COMMIT").rows("SELECT rowid, * FROM t") == rows, sql


def check_taken(c):
    for sql in ("INSERT OR REPLACE INTO t(v) VALUES (0), (0)", "INSERT OR IGNORE INTO t(v) VALUES (0), (0)",
                "INSERT INTO t(v) VALUES (0), (0) ON CONFLICT DO UPDATE SET v = 0"):
        fresh(c)
        s = begin(c).run(sql)
        c.ok("INSERT INTO t VALUES (1, 'kept')")
        with fails("SQLITE_BUSY"):
            s.run("COMMIT")
        assert c.query("SELECT * FROM t").rows == [[1, "kept"]]


@scenario(shared=True)
def each_form_of_insert_gives_sqlites_results_without_a_conflict(c):
    check_forms(c)


@scenario(shared=True)
def a_replay_never_touches_a_row_that_has_taken_its_key(c):
    check_taken(c)


@scenario(shared=True)
def an_insert_that_updates_a_key_does_not_generate_that_key(c):
    for key in ("ID", "oid"):
        fresh(c, PLAIN + "; CREATE TRIGGER moves AFTER INSERT ON t WHEN new.v BEGIN UPDATE t SET %s = 2; END" % key)
        committed(c, "REPLACE INTO t(v) VALUES (1), (0)")
        c.ok("DROP TRIGGER moves")
        committed(c, "INSERT INTO t VALUES (3, 0), (NULL, 0) ON CONFLICT DO UPDATE SET %s = 4" % key)
        assert c.query("SELECT * FROM t").rows == [[2, 1], [4, 0], [5, 0]]


@scenario(shared=True)
def other_writes_share_the_counter(c):
    fresh(c)
    s = begin(c).run("SELECT 1 FROM t WHERE id = 0")
    c.ok("INSERT INTO t VALUES (7, 0)")
    assert s.value(INSERT) == 8
    assert [c.query(INSERT, request_id="once").value for _ in range(2)] == [9, 9]
    open_stream(c).ask(transaction(INSERT, "SELECT unknown"))
    assert c.query(INSERT).value == 10
    assert s.rows("INSERT INTO t(id) VALUES (NULL), (3), ('20'), (NULL) RETURNING id") == [(11,), (3,), (20,), (21,)]
    assert c.query(INSERT).value == 22
    s.run("COMMIT")


@scenario(shared=True)
def the_counter_follows_the_schema_and_the_sequence(c):
    fresh(c, SEQUENCE)
    for change, key in (("SELECT 1", 1), ("UPDATE sqlite_sequence SET seq = 50", 51), ("DELETE FROM t", 52),
                        ("DELETE FROM t; DELETE FROM sqlite_sequence", 1), ("ALTER TABLE t RENAME id TO k", 2),
                        ("DROP TABLE t; CREATE TABLE u(k, v); ALTER TABLE u RENAME TO t", 1),
                        ("INSERT INTO t(rowid) VALUES (9223372036854775806)", 2 ** 63 - 1), ("DELETE FROM t", 1)):
        c.ok(change)
        assert committed(c) == [key], change
    assert open_stream(c).run("CREATE TEMP TABLE t(v)").value(INSERT) == 1
    c.ok("CREATE TRIGGER again AFTER INSERT ON t BEGIN INSERT INTO t(v) VALUES (1); END")
    assert committed(c, "REPLACE INTO t(v) VALUES (0), (0) RETURNING rowid") == [2, 4]
    c.ok("DROP TRIGGER again; ALTER TABLE t DROP v")
    with fails("SQLITE_ERROR", "table t has no column named v"):
        committed(c)


@scenario(settings={"query": {"transaction_connections": 0}})
def keys_survive_replays_and_a_failover(c):
    check_forms(c)
    c.kill(c.master())
    assert c.query("SELECT max(id) FROM t").value == 4 and committed(c) > [4]


@scenario(start=False, timeout_s=90)
def tables_of_a_group_do_not_conflict(ctx):
    g = Group(ctx, settings=RESERVES)
    check_forms(g[2])
    check_taken(g[2])
    g.ok("CREATE TABLE p%s; ALTER TABLE p PARTITION BY (v); DELETE FROM t" % PLAIN)
    into_p = "INSERT INTO p(v) VALUES (%d)" % g.keys_of(2, "p", "v")[0]
    streams = [begin(g[number]).run(INSERT, into_p) for number in (1, 2, 2)]
    g.ok(into_p + ";" + INSERT, at=2)
    for s in reversed(streams):
        with fails("SQLITE_CONSTRAINT"):
            s.run("INSERT OR FAIL INTO t(id) VALUES (NULL), (%d)" % s.value(INSERT))
        s.run("COMMIT")
    assert g.query("SELECT count(*), (SELECT count(*) FROM p) FROM t").rows == [[10, 4]]
    g.ok("DROP TABLE t; CREATE TABLE t%s; ALTER TABLE t COPY TO ALL PARTITIONS" % SEQUENCE)
    s = begin(g[2])
    keys = [s.value(INSERT), g.query(INSERT, at=2).value, *committed(g[1]), s.value(INSERT)]
    s.run("COMMIT")
    for number in (1, 2):
        assert g.query("SELECT id FROM t", at=number).rows == [[key] for key in keys]


@scenario(start=False)
def an_insert_into_a_reference_table_waits_for_an_idle_transaction(ctx):
    """It locks partition 1 first, for its rowid, and must still be able to wait in one of the other two."""
    g = Group(ctx, 3, settings={"query": {"turn_ms": 100}})
    g.ok("CREATE TABLE t%s; ALTER TABLE t COPY TO ALL PARTITIONS" % PLAIN)
    g.ok("CREATE TABLE p%s; ALTER TABLE p PARTITION BY (id)" % PLAIN)
    for number in (2, 3):
        key, = g.keys_of(number, "p", "id")
        idle = open_stream(g[1]).run("BEGIN IMMEDIATE", "INSERT INTO p VALUES (%d, 0)" % key)
        g.ok(INSERT)
        idle.run("COMMIT")
    assert g.query("SELECT count(*), (SELECT count(*) FROM p) FROM t", at=3).rows == [[2, 2]]
