"""Temporary objects exist only in partition 1, and may have the names of stored tables."""
import sqlite3

from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream, transaction

SCHEMA = """CREATE TABLE r(id INTEGER PRIMARY KEY AUTOINCREMENT, v); CREATE TABLE p(k INT PRIMARY KEY, v);
            CREATE TABLE o(n); CREATE VIEW stored AS SELECT * FROM r;"""
KINDS = "ALTER TABLE r COPY TO ALL PARTITIONS; ALTER TABLE p PARTITION BY (k);"
ROWS = "INSERT INTO r VALUES (1, 1), (2, 2); INSERT INTO p VALUES (1, 1), (2, 2), (3, 3); INSERT INTO o VALUES (1)"
TABLE = "CREATE TEMP TABLE r(id INTEGER PRIMARY KEY, v); INSERT OR IGNORE INTO r VALUES (2, 20), (7, 70);"
VIEW = "CREATE TEMP VIEW r AS SELECT 8 AS id, 80 AS v;"

# The last statement of each script returns the rows that are compared.
SCRIPTS = [
    TABLE + 'UPDATE "R" SET v = v + 1; DELETE FROM temp.r WHERE id = 2; SELECT * FROM r',
    TABLE + "REPLACE INTO main.r SELECT * FROM r; UPDATE main.r SET v = v + 1; SELECT * FROM r, stored",
    TABLE + "UPDATE main.r AS m SET v = t.v FROM r t WHERE t.id = m.id; SELECT * FROM main.r",
    TABLE + "DELETE FROM main.r WHERE id IN (SELECT max(id) FROM r); SELECT * FROM main.r",
    TABLE + "INSERT INTO main.r(v) SELECT (SELECT sum(v) FROM stored) + changes(); SELECT * FROM main.r",
    TABLE + "CREATE INDEX i ON r(v); ALTER TABLE r RENAME TO x; INSERT INTO r(v) SELECT v FROM x; SELECT * FROM r",
    TABLE + "DROP TABLE r; UPDATE r SET v = 3; SELECT * FROM r",
    "SAVEPOINT s;" + TABLE + "ROLLBACK TO s; RELEASE s; UPDATE r SET v = 4; SELECT * FROM r",
    VIEW + "INSERT INTO main.r(v) SELECT v FROM r; SELECT * FROM r",
    "CREATE TEMP TABLE r(x); UPDATE main.r SET v = 5; PRAGMA table_info(r)",
    "CREATE TEMP TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT); DELETE FROM r WHERE id > 2;"
    "DELETE FROM sqlite_sequence; INSERT INTO r(v) SELECT count(*) FROM sqlite_temp_schema WHERE name = 'x';"
    "SELECT * FROM r",
    "CREATE TEMP TABLE p(k, x); INSERT INTO p VALUES (1, 1), (2, 2), (3, 3); UPDATE p SET k = k + rowid;"
    "DELETE FROM p WHERE x = 1; INSERT INTO r(v) SELECT k FROM p; SELECT rowid, * FROM p",
    "CREATE TEMP TABLE p(x); ALTER TABLE main.p RENAME v TO w; ALTER TABLE main.p RENAME w TO v; SELECT * FROM p",
    "CREATE TEMP TABLE o(x); UPDATE main.o SET n = n + 1; SELECT * FROM main.o",
]
# The last statement of each script is refused.
REFUSED = [
    TABLE + "CREATE TABLE made AS SELECT * FROM r",
    TABLE + "INSERT INTO main.r(v) SELECT v + changes() FROM r",
    VIEW + "INSERT INTO main.r VALUES (1, 1) ON CONFLICT DO UPDATE SET v = (SELECT v FROM r)",
    "CREATE TEMP TABLE p(k, v); DELETE FROM main.p",
]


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
def a_temporary_table_hides_the_stored_one(ctx):
    g, db = Group(ctx, 2), sqlite3.connect(":memory:", isolation_level=None)
    g.ok(SCHEMA + KINDS + ROWS)
    db.executescript(SCHEMA + ROWS)
    for c, run in (g[1], in_request), (g[2], in_request), (g[1], in_transaction), (g[2], in_transaction):
        for script in SCRIPTS:
            assert run(c, script.split(";")) == in_sqlite(db, script.split(";")), script
            for check in ["SELECT * FROM r"], ["SELECT * FROM p ORDER BY k"]:
                assert in_request(g[1], check) == in_request(g[2], check) == in_sqlite(db, check), script
    assert g.query("SELECT key FROM _grizzly_tables WHERE name = 'p'").rows == [["k"]]
    g.ok("CREATE TEMP TABLE p(x); CREATE TRIGGER main.t AFTER INSERT ON p BEGIN DELETE FROM p WHERE k = NEW.k; END")
    for script in REFUSED:
        g.query(script).must_fail(403, "FORBIDDEN")
        *setup, last = script.split(";")
        stream = open_stream(g[2]).run("BEGIN", *setup)
        with fails("SQLITE_AUTH", "temporary"):
            stream.run(last)
        stream.run("COMMIT")


@scenario(start=False)
def temporary_objects_cannot_make_copies_differ(ctx):
    g = Group(ctx, 2)
    g.ok(SCHEMA + KINDS + ROWS)
    for script in ("CREATE TEMP TRIGGER t AFTER DELETE ON r BEGIN UPDATE r SET v = 9; END; DELETE FROM r WHERE id = 1",
                   "CREATE TEMP TRIGGER t BEFORE DELETE ON r BEGIN SELECT RAISE(IGNORE); END; DELETE FROM r",
                   VIEW + "WITH c AS (SELECT v FROM r) INSERT INTO main.r SELECT n, n FROM o WHERE 1 "
                          "ON CONFLICT DO UPDATE SET v = (SELECT max(v) FROM c)"):
        g.query(script).must_fail(403, "FORBIDDEN")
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
