"""Temporary objects exist only in partition 1, and end with their transaction."""
import sqlite3

from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream, transaction

SCHEMA = """CREATE TABLE r(id INTEGER PRIMARY KEY AUTOINCREMENT, v); CREATE TABLE p(k INT PRIMARY KEY, v);
            CREATE TABLE o(n); CREATE VIEW stored AS SELECT * FROM r;"""
KINDS = "ALTER TABLE r COPY TO ALL PARTITIONS; ALTER TABLE p PARTITION BY (k);"
ROWS = "INSERT INTO r VALUES (1, 1), (2, 2); INSERT INTO p VALUES (1, 1), (2, 2), (3, 3); INSERT INTO o VALUES (1)"
TABLE = "CREATE TEMP TABLE t(id INTEGER PRIMARY KEY, v); INSERT OR IGNORE INTO t VALUES (2, 20), (7, 70);"
VIEW = "CREATE TEMP VIEW t AS SELECT 8 AS id, 80 AS v;"

# The last statement of each script returns the rows that are compared.
SCRIPTS = [
    TABLE + 'UPDATE "T" SET v = v + 1; DELETE FROM temp.t WHERE id = 2; SELECT * FROM t',
    TABLE + "REPLACE INTO r SELECT * FROM t; UPDATE r SET v = v + 1; SELECT * FROM t, stored",
    TABLE + "UPDATE main.r AS m SET v = t.v FROM t WHERE t.id = m.id; SELECT * FROM r",
    TABLE + "DELETE FROM r WHERE id IN (SELECT max(id) FROM t); SELECT * FROM r",
    TABLE + "INSERT INTO r(v) SELECT (SELECT sum(v) FROM stored) + changes(); SELECT * FROM r",
    TABLE + "CREATE INDEX i ON t(v); ALTER TABLE t RENAME TO x; INSERT INTO r(v) SELECT v FROM x; SELECT * FROM r",
    TABLE + "DROP TABLE t; UPDATE r SET v = 3; SELECT * FROM r",
    "SAVEPOINT s;" + TABLE + "ROLLBACK TO s; RELEASE s; UPDATE r SET v = 4; SELECT * FROM r",
    VIEW + "INSERT INTO r(v) SELECT v FROM t; SELECT * FROM r",
    "CREATE TEMP TABLE t(x); UPDATE r SET v = 5; PRAGMA table_info(t)",
    "CREATE TEMP TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT); DELETE FROM r WHERE id > 2;"
    "DELETE FROM sqlite_sequence; INSERT INTO r(v) SELECT count(*) FROM sqlite_temp_schema WHERE name = 'x';"
    "SELECT * FROM r",
    "CREATE TEMP TABLE t(k, x); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3); UPDATE t SET k = k + rowid;"
    "DELETE FROM t WHERE x = 1; INSERT INTO r(v) SELECT k FROM t; SELECT rowid, * FROM t",
    "CREATE TEMP TABLE t(x); ALTER TABLE p RENAME v TO w; ALTER TABLE p RENAME w TO v; SELECT * FROM t",
]
# The last statement of each script is refused.
REFUSED = [
    TABLE + "CREATE TABLE made AS SELECT * FROM t",
    TABLE + "INSERT INTO r(v) SELECT v + changes() FROM t",
    VIEW + "INSERT INTO r VALUES (1, 1) ON CONFLICT DO UPDATE SET v = (SELECT v FROM t)",
    TABLE + "DELETE FROM p",
]
HIDING = ["CREATE TEMP TABLE O(n)", "CREATE TEMP VIEW r AS SELECT 1", "CREATE TABLE temp.p(n)",
          "CREATE TEMP TABLE stored(n)", TABLE + "ALTER TABLE t RENAME TO o", TABLE + "CREATE TABLE t(n)",
          VIEW + "ALTER TABLE o RENAME TO t"]


def in_request(c, statements):
    return [tuple(row) for row in c.ok(statements=[{"sql": sql} for sql in statements])["results"][-1]["rows"]]


def in_transaction(c, statements):
    stream = open_stream(c).run("BEGIN", *statements[:-1])
    rows = stream.rows(statements[-1])
    stream.run("COMMIT")
    return rows


def in_sqlite(db, statements):
    rows = [db.execute(sql).fetchall() for sql in statements][-1]
    db.executescript("PRAGMA temp_store = memory; PRAGMA temp_store = file")  # This drops all temporary objects.
    return rows


@scenario(start=False)
def temporary_tables_give_the_results_of_sqlite(ctx):
    g, db = Group(ctx, 2), sqlite3.connect(":memory:", isolation_level=None)
    g.ok(SCHEMA + KINDS + ROWS)
    db.executescript(SCHEMA + ROWS)
    for c, run in (g[1], in_request), (g[2], in_request), (g[1], in_transaction), (g[2], in_transaction):
        for script in SCRIPTS:
            assert run(c, script.split(";")) == in_sqlite(db, script.split(";")), script
            for check in ["SELECT * FROM r"], ["SELECT * FROM p ORDER BY k"]:
                assert in_request(g[1], check) == in_request(g[2], check) == in_sqlite(db, check), script
    assert g.query("SELECT key FROM _grizzly_tables WHERE name = 'p'").rows == [["k"]]
    for script in REFUSED:
        g.query(script).must_fail(403, "FORBIDDEN")
        *setup, last = script.split(";")
        stream = open_stream(g[2]).run("BEGIN", *setup)
        with fails("SQLITE_AUTH", "temporary"):
            stream.run(last)
        stream.run("COMMIT")


@scenario(start=False)
def no_temporary_table_hides_a_stored_one_that_a_later_statement_would_change(ctx):
    g = Group(ctx, 2)
    g.ok(SCHEMA + KINDS + ROWS)
    for script in HIDING:
        g.query(script + "; SELECT 1").must_fail(403, "FORBIDDEN")
        for c in g[1], g[2]:
            *setup, last = script.split(";")
            stream = open_stream(c).run("BEGIN", *setup)
            with fails("SQLITE_AUTH", "temporary"):
                stream.run(last)
            assert stream.value("SELECT (SELECT count(*) FROM r) + (SELECT count(*) FROM o)") == 3
            stream.run("COMMIT")


@scenario(start=False)
def temporary_objects_cannot_make_copies_differ(ctx):
    g = Group(ctx, 2)
    g.ok(SCHEMA + KINDS + ROWS)
    for script in ("CREATE TEMP TRIGGER t AFTER DELETE ON r BEGIN UPDATE r SET v = 9; END; DELETE FROM r WHERE id = 1",
                   "CREATE TEMP TRIGGER t BEFORE DELETE ON r BEGIN SELECT RAISE(IGNORE); END; DELETE FROM r"):
        g.query(script).must_fail(403, "FORBIDDEN")
    g.query(VIEW + "WITH c AS (SELECT v FROM t) INSERT INTO r SELECT n, n FROM o WHERE 1 "
                   "ON CONFLICT DO UPDATE SET v = (SELECT max(v) FROM c)").must_fail(400, "SQL_ERROR")
    unplanned = "CREATE TEMP TRIGGER t AFTER DELETE ON o BEGIN DELETE FROM r; END; DELETE FROM o"
    g[2].query(unplanned).must_fail(502, "REMOTE_ERROR")
    assert g[1].query("SELECT * FROM r").rows == g[2].query("SELECT * FROM r").rows == [[1, 1], [2, 2]]


@scenario(start=False)
def a_transaction_may_end_with_create_temp_table(ctx):
    g = Group(ctx, 2)
    g.ok(SCHEMA + KINDS)
    statements = "INSERT INTO r(v) VALUES (1)", "CREATE TEMP TABLE x(a)"
    for c in g[1], g[2]:
        for prefix in "/v2", "/concurrent/v2", "/parallel/v2", "/read-committed/v2":
            open_stream(c, prefix=prefix).run("BEGIN", statements[1], "COMMIT")
        open_stream(c).run("BEGIN", *statements, "COMMIT")
        open_stream(c).ask(transaction(*statements))
        c.query(";".join(statements)).must_fail(403, "FORBIDDEN")
        with fails("SQLITE_AUTH", "temporary"):
            open_stream(c).run("CREATE TABLE temp.x(a)")
    assert g.query("SELECT count(*) FROM r").rows == [[4]]
