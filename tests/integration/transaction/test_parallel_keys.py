"""Transactions at /parallel/ reserve their generated keys."""
import concurrent.futures
import sqlite3

from support.claims import waiting
from support.harness import scenario
from support.hrana import execute, open_stream

SHARED = {"replicas": 0, "settings": {"query": {"turn_ms": 600000}}}
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE)"
INSERT = "INSERT INTO t(v) VALUES (random()) RETURNING id"


def fresh(c):
    c.ok("DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS other; CREATE TABLE other(v);" + TABLE.replace(" UNIQUE", ""))


def parallel(c):
    return open_stream(c, prefix="/parallel/v2")


def keys(c):
    return [key for key, in c.query("SELECT id FROM t ORDER BY id").rows]


@scenario(shared=True)
def other_writes_use_the_counter_only_while_a_key_is_reserved(c):
    fresh(c)
    first, second = parallel(c).run("BEGIN"), parallel(c).run("BEGIN IMMEDIATE")
    plain = open_stream(c).run("BEGIN CONCURRENT")
    assert [first.value(INSERT), second.value(INSERT), c.query(INSERT).value, plain.value(INSERT)] == [1, 2, 3, 4]
    second.run("COMMIT")
    assert [plain.value(INSERT), first.value(INSERT)] == [5, 6]
    plain.run("COMMIT")
    first.run("ROLLBACK")
    c.ok("INSERT INTO t VALUES (NULL, 0); CREATE UNIQUE INDEX u ON t(v); INSERT OR IGNORE INTO t(v) VALUES (0), (1)")
    assert keys(c) == [2, 3, 4, 5, 6, 7]
    c.ok("DELETE FROM t")
    assert c.query(INSERT).value == 1


@scenario(shared=True)
def a_counter_starts_above_the_keys_that_a_snapshot_lacks(c):
    fresh(c)
    c.ok("CREATE TRIGGER copies AFTER INSERT ON other WHEN new.v BEGIN INSERT INTO t VALUES (new.v, 0); END")
    s = parallel(c).run("BEGIN", "SELECT 1 FROM t WHERE id = 0")
    c.ok("INSERT INTO other VALUES (7), (1)")
    assert s.value(INSERT) == 8
    s.run("INSERT INTO t VALUES (20, 0)")
    c.ok(INSERT)
    s.run("COMMIT")
    assert keys(c) == [1, 7, 8, 20, 21]


@scenario(replicas=0, settings={"query": {"turn_ms": 200}})
def the_holder_of_the_write_lock_shares_no_key(c):
    """The holder and a parallel transaction wait for each other, and overlap only after query.turn_ms."""
    fresh(c)
    holder, s = open_stream(c).run("BEGIN IMMEDIATE", INSERT), parallel(c)
    assert s.run("BEGIN").value(INSERT) == 2
    assert holder.run("COMMIT", "BEGIN IMMEDIATE").value(INSERT) == 3
    holder.run("COMMIT")
    s.run("COMMIT")
    assert keys(c) == [1, 2, 3]


@scenario(shared=True)
def a_transaction_takes_its_keys_to_the_write_lock(c):
    fresh(c)
    s = parallel(c).run("BEGIN", INSERT)
    c.ok(INSERT)
    assert s.run("DROP TABLE other").value(INSERT) == 3
    s.run("COMMIT")
    assert keys(c) == [1, 2, 3]
    c.ok("DELETE FROM t")
    assert c.query(INSERT).value == 1


@scenario(shared=True)
def a_lone_client_gets_the_keys_of_sqlite(c):
    many = "WITH n(i) AS (SELECT 10 UNION ALL SELECT i + 1 FROM n LIMIT 30000) INSERT INTO t(v) SELECT i FROM n"
    once = "INSERT OR IGNORE INTO t(v) VALUES (1) RETURNING id"
    for table in (TABLE, TABLE.replace("KEY", "KEY AUTOINCREMENT")):
        s, expected = parallel(c), sqlite3.connect(":memory:", isolation_level=None)
        for sql in ("DROP TABLE IF EXISTS t", table, "BEGIN", INSERT, "ROLLBACK", "BEGIN", once, once, INSERT,
                    "SAVEPOINT s", INSERT, "ROLLBACK TO s", INSERT, "COMMIT", INSERT, "DELETE FROM t",
                    "BEGIN", INSERT, "DELETE FROM t", INSERT, many, INSERT, "COMMIT", "SELECT sum(id) FROM t"):
            assert s.rows(sql) == expected.execute(sql).fetchall(), sql


@scenario(shared=True)
def transactions_beside_single_writes_get_different_keys(c):
    def insert(number):
        s, mine = parallel(c), []
        for _ in range(40):
            mine.append(s.value(INSERT) if number % 2 else s.run("BEGIN").value(INSERT))
            if number % 2 == 0:
                s.run("COMMIT")
        return mine

    fresh(c)
    parallel(c).run("BEGIN", INSERT, "ROLLBACK")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert sorted(sum(pool.map(insert, range(4)), [])) == keys(c)


@scenario(shared=True)
def an_insert_reports_its_rowid_beside_another_primary_key(c):
    for number, path in enumerate(("/parallel/v2", "/read-committed/v2")):
        c.ok("CREATE TABLE note{0}(uuid TEXT PRIMARY KEY, body); CREATE VIRTUAL TABLE search{0} USING fts5(body);"
             "INSERT INTO note{0} VALUES ('old', '')".format(number))
        streams = {uuid: open_stream(c, prefix=path).run("BEGIN") for uuid in "ab"}
        add = "INSERT INTO note%d VALUES (?, '')" % number
        assert [s.ask(execute(add, uuid))["result"]["last_insert_rowid"] for uuid, s in streams.items()] == ["2", "3"]
        open_stream(c).ask(execute(add, "single"))
        for uuid, s in reversed(streams.items()):
            s.run("INSERT INTO search%d(rowid, body) VALUES (last_insert_rowid(), '%s')" % (number, uuid), "COMMIT")
        assert c.query("SELECT uuid, s.body FROM note{0} n JOIN search{0} s ON n.rowid = s.rowid ORDER BY 1"
                       .format(number)).rows == [["a", "a"], ["b", "b"]]


@scenario(shared=True)
def a_trigger_waits_for_a_reserved_rowid_beside_another_primary_key(c):
    fresh(c)
    c.ok("DROP TABLE t; CREATE TABLE t(uuid TEXT PRIMARY KEY);"
         "CREATE TRIGGER copies AFTER INSERT ON other BEGIN INSERT INTO t VALUES (new.v); END")
    s = parallel(c).run("BEGIN", "INSERT INTO t VALUES ('a')")
    written = waiting(c, c.ok, "INSERT INTO other VALUES ('b')")
    s.run("COMMIT")
    written.result()
    assert c.query("SELECT rowid, uuid FROM t ORDER BY 1").rows == [[1, "a"], [2, "b"]]


@scenario(shared=True)
def the_row_of_a_trigger_does_not_take_a_key_that_its_transaction_has_reserved(c):
    fresh(c)
    c.ok("CREATE TRIGGER audits AFTER INSERT ON other BEGIN INSERT INTO t(v) VALUES (new.v); END")
    first, second = (parallel(c).run("BEGIN", "INSERT INTO other VALUES (1)") for _ in range(2))
    insert = waiting(c, first.run, INSERT)
    second.run(INSERT).run("COMMIT")
    insert.result().run("COMMIT")
    assert len(keys(c)) == 4
