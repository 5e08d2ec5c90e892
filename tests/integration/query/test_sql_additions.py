"""What Grizzly adds to SQLite's SQL: REGEXP, generate_series, ALTER COLUMN, and listings without the
cluster's own tables."""
import time

from support.harness import scenario
from support.hrana import fails, open_stream
from support.statements import refused

SHARED = {"replicas": 0}
VALUES = {
    "strftime('%F %T', '2024-01-02')": "2024-01-02 00:00:00",
    "strftime('%e|%G-%V|%g|%I|%k|%l|%p|%P|%R|%u|%U|%%F', '2021-01-03 13:04')":
        " 3|2020-53|20|01|13| 1|PM|pm|13:04|7|01|%F",
    "datetime(1700000000.25, 'unixepoch', 'subsec')": "2023-11-14 22:13:20.250",
    "time('12:34:56.7', 'SUBSECOND', '+1 hour')": "13:34:56.700",
    "unixepoch('1969-12-31 23:59:58.5', 'subsec')": -1.5,
    "strftime('%s', '1970-01-01 00:00:01.5', 'subsec')": "1.500",
    "date('2024-01-31', '+1 month', 'floor')": "2024-02-29",
    "date('2024-02-29', '+1 year', 'ceiling')": "2025-03-01",
    "datetime('2024-03-31', '-0001-01-02 03:04:05')": "2023-02-28 20:55:55",
    "date('2024-01-01', '+0000-12-00')": None,
    "strftime('%F %Q', '2024-01-01')": None,
    "timediff('2023-02-15', '2023-03-15 01:00:00.5')": "-0000-01-00 01:00:00.500",
    "timediff('2024-03-01', '2023-01-31')": "+0001-00-30 00:00:00.000",
    "date('2024-01-02', 'start of year', '+1 day')": "2024-01-02",
    "concat(1, NULL, 'a') || concat_ws('-', NULL, 2.5, 'b')": "1a2.5-b",
    "octet_length('é') || hex(unhex('4a')) || if(0, 1, 2) || iif(1, 3)": "24A23",
    "json_error_position('[1,2]') || json_error_position('[\"é\",x]')": "06",
    "(SELECT string_agg(value, '-') FROM generate_series(9, 1, -4))": "9-5-1",
    "(SELECT group_concat(s, '/') FROM (SELECT string_agg(nullif(value, 3), '+') OVER (ROWS 1 PRECEDING) AS s"
    " FROM generate_series(1, 5)))": "1/1+2/2/4/4+5",
    "(SELECT count(*) FROM generate_series(9223372036854775806, 9223372036854775807))": 2,
    "(SELECT count(*) FROM generate_series(1, 3) a, generate_series(1, a.value))": 6,
    "(SELECT count(*) FROM generate_series(1, NULL))": 0,
    "('Bär' REGEXP '^B.r$') || (12 REGEXP '\\d{3}') || regexpi('a', 'A')": "101",
    r"'ééé熊🐻' REGEXP '^\x{e9}\u00e9\xe9[\x{4e00}-\x{9fff}]\x{1F43B}$'": 1,
    r"'\xx\x{e9}é\x{' REGEXP '^\\x{2}\Q\x{e9}\E\x{e9}\Q\x{'": 1,
    r"('🐻' REGEXP '^\U0001F43B$') || ('F1' REGEXP '[\U0001f400-\U0001F4FF]')": "10",
    "NULL REGEXP 'a'": None,
    "printf('%.60c!', 'a') REGEXP '(a+)+$'": 0,
}


@scenario(shared=True, quick=True)
def newer_functions_give_what_a_new_sqlite_gives(c):
    assert {sql: c.query("SELECT " + sql).value for sql in VALUES} == VALUES
    c.ok("CREATE TABLE u(at INTEGER DEFAULT (cast(unixepoch('subsecond') * 1000 AS INTEGER)) NOT NULL, day);"
         "CREATE INDEX by_day ON u(strftime('%F', day)); INSERT INTO u(day) VALUES (date('now'))")
    assert abs(c.query("SELECT at FROM u").value / 1000 - time.time()) < 600
    refused(c, "INSERT INTO u(day) VALUES ('now')", "non-deterministic use of strftime() in an index")
    refused(c, "CREATE INDEX local ON u(date(day, 'localtime'))", "non-deterministic")
    assert c.query("SELECT count(DISTINCT unixepoch(iif(value, 'now', 0), 'subsec')) FROM generate_series(1, "
                   "20000)").value == 1
    refused(c, "SELECT 'a' REGEXP '('", "parenthesis")
    for endless in ("count(*) FROM generate_series(1, 1e15)", "printf('%.500000c', 'a') REGEXP '(a|b)*(a|c)*[de]'"):
        c.query("SELECT " + endless, timeout_ms=100).must_fail(504, "TIMEOUT")


@scenario(shared=True, quick=True)
def the_sql_of_a_current_sqlite_works(c):
    assert c.query("SELECT group_concat(value ORDER BY -value), json(jsonb('{a:1}')), 1_000, median(value) "
                   "FROM generate_series(1, 3)").rows == [["3,2,1", '{"a":1}', 1000, 2.0]]
    c.ok("CREATE TABLE j(a DEFAULT (jsonb('1')), b CHECK (b <> unistr('\\000a'))); INSERT INTO j DEFAULT VALUES")
    c.ok("ALTER TABLE j ALTER COLUMN a SET NOT NULL; ALTER TABLE j ADD CONSTRAINT small CHECK (b < 5)")
    refused(c, "INSERT INTO j VALUES (NULL, 1)", "NOT NULL")
    refused(c, "INSERT INTO j VALUES (1, 5)", "small")


@scenario(shared=True, quick=True, long=True)
def a_long_literal_or_format_is_never_null(c):
    blob = "x'%s'" % ("ab" * 1200000)
    c.ok("CREATE TABLE long(v DEFAULT %s)" % blob)
    for values in ("VALUES (%s)" % blob, "DEFAULT VALUES", "VALUES (printf('%.1200000c', 'x'))"):
        c.ok("INSERT INTO long " + values)
        open_stream(c).run("INSERT INTO long " + values)
    assert c.query("SELECT length(v) FROM long").rows == [[1200000]] * 6
    assert c.query("SELECT length(%s), length(format('%%.1200000c', 'x'))" % blob).rows == [[1200000] * 2]
    c.query("SELECT printf('%.70000000c', 'x') IS NULL").must_fail(413, "TOO_LARGE")


def text_of(c, table):
    return c.query("SELECT sql FROM sqlite_schema WHERE name = ?", [table]).value


@scenario(shared=True, quick=True)
def alter_column_replaces_a_definition(c):
    c.ok("""CREATE TABLE parent(id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1); CREATE TABLE fired(a);
            CREATE TABLE "a,b"(id INTEGER PRIMARY KEY, /* ( */ "n""x" text DEFAULT ',' CHECK (1 IN (1, 2)) -- )
              , code TEXT UNIQUE, CHECK (id > 0));
            CREATE INDEX by_n ON "a,b"("n""x"); INSERT INTO "a,b" VALUES (1, '10', 'b'), (2, '9', 'C');
            CREATE TRIGGER notes AFTER UPDATE ON "a,b" BEGIN INSERT INTO fired VALUES (1); END;
            ALTER TABLE "a,b" ADD COLUMN late DEFAULT 1""")
    text = text_of(c, "a,b")
    c.ok("ALTER TABLE main.`A,B` ALTER COLUMN `n\"x` TO [n\"x] integer NOT NULL CHECK(\"a,b\".id > 0) -- gone\n;"
         "alter table 'a,b' alter late to late DEFAULT 2 REFERENCES parent;"
         "ALTER TABLE [a,b] ALTER COLUMN code TO code TEXT COLLATE NOCASE UNIQUE")
    for old, new in (("text DEFAULT ',' CHECK (1 IN (1, 2))", 'integer NOT NULL CHECK("a,b".id > 0)'),
                     ("DEFAULT 1", "DEFAULT 2 REFERENCES parent"), ("TEXT UNIQUE", "TEXT COLLATE NOCASE UNIQUE")):
        text = text.replace(old, new)
    assert text_of(c, "a,b") == text
    assert c.query('SELECT * FROM "a,b" ORDER BY code').rows == [[1, 10, "b", 1], [2, 9, "C", 1]]
    assert c.query("SELECT count(*) FROM fired").value == 0
    refused(c, 'INSERT INTO "a,b"(id, late) VALUES (3, 1)', "NOT NULL")
    refused(c, 'INSERT INTO "a,b"("n""x") VALUES (3)', "FOREIGN KEY")
    c.ok("CREATE TABLE kept(a REAL, b REAL, k TEXT, g AS (k = 'x') STORED); INSERT INTO kept VALUES (1, 1, 'X');"
         "ALTER TABLE kept ADD late TEXT DEFAULT 7; CREATE TABLE any(a TEXT) STRICT; INSERT INTO any VALUES ('007');"
         "ALTER TABLE any ALTER a TO a ANY; ALTER TABLE kept ALTER a TO a TEXT; ALTER TABLE kept ALTER b TO b;"
         "ALTER TABLE kept ALTER late TO late DEFAULT 7; ALTER TABLE kept ALTER k TO k TEXT COLLATE NOCASE")
    assert repr(c.query("SELECT * FROM kept, any").rows) == repr([["1.0", 1.0, "X", 1, "7", "007"]])
    c.ok("CREATE TABLE keyed(a NOT NULL, n, k TEXT PRIMARY KEY) WITHOUT ROWID; INSERT INTO keyed VALUES (1, NULL, '2');"
         "ALTER TABLE keyed ALTER a TO a TEXT NOT NULL")
    refused(c, "ALTER TABLE keyed ALTER k TO k INTEGER PRIMARY KEY", "PRIMARY KEY")
    refused(c, "ALTER TABLE keyed ALTER n TO n NOT NULL", "NULL value in keyed.n")
    refused(c, "ALTER TABLE keyed 'ALTER' n TO n", "syntax error")
    assert c.query("SELECT * FROM keyed WHERE k = 2").rows == [["1", None, "2"]]
    c.ok('DROP TABLE keyed; UPDATE "a,b" SET late = 1 WHERE id = 1')
    assert c.query("SELECT count(*) FROM fired").value == 1
    c.check_integrity()


@scenario(shared=True, quick=True)
def alter_column_refuses_and_changes_nothing(c):
    c.ok("CREATE TABLE r(id INTEGER PRIMARY KEY, a TEXT, u TEXT UNIQUE, g AS (id), big); CREATE VIEW v AS "
         "SELECT * FROM r;"
         "INSERT INTO r VALUES (1, NULL, 'x', 9007199254740993), (2, '007', 'X', 0); CREATE VIRTUAL TABLE f "
         "USING fts5(a);"
         "CREATE TABLE s(a TEXT) STRICT; INSERT INTO s VALUES ('word'); CREATE TABLE w(k TEXT PRIMARY KEY) "
         "WITHOUT ROWID")
    c.ok("CREATE TABLE p(k TEXT COLLATE NOCASE PRIMARY KEY); CREATE TABLE child(k REFERENCES p);"
         "INSERT INTO p VALUES ('A'); INSERT INTO child VALUES ('a')")
    schema = c.query("SELECT * FROM sqlite_schema").rows
    stream = open_stream(c).run("BEGIN IMMEDIATE")
    cases = (("p k k TEXT COLLATE NOCASE PRIMARY KEY DESC", "PRIMARY KEY"), ("p k k TEXT PRIMARY KEY", "FOREIGN KEY"),
             ("r a a TEXT NOT NULL DEFAULT 'x'", "NULL value in r.a"), ("r a a TEXT CHECK (a <> '007')", "CHECK"),
             ("r a a TEXT REFERENCES r(u)", "FOREIGN KEY"), ("r a a INTEGER", "'007'"),
             ("r big big REAL", "9007199254740993"),
             ("r a b TEXT", "RENAME COLUMN"), ("r a a TEXT UNIQUE", "UNIQUE"), ("r u u TEXT", "UNIQUE"),
             ("r u u TEXT UNIQUE COLLATE NOCASE", "UNIQUE"), ("r id id INT PRIMARY KEY", "PRIMARY KEY"),
             ("r id id INTEGER PRIMARY KEY AUTOINCREMENT", "PRIMARY KEY"),
             ("w k k TEXT PRIMARY KEY COLLATE NOCASE", "PRIMARY KEY"),
             ("r a a AS (1)", "GENERATED"), ("r g g TEXT", "GENERATED"), ("r a a TEXT, b", "one column"),
             ("r a a TEXT) --", "one column"), ("r a a DEFAULT", "syntax error"), ("r a a COLLATE none", "collation"),
             ("s a a INTEGER", "cannot store TEXT"), ("v a a TEXT", "views"), ("f a a TEXT", "virtual"),
             ("f_data block block TEXT", "virtual"), ("r no no TEXT", "no such column"),
             ("no a a TEXT", "no such table"))
    statements = [("ALTER TABLE %s ALTER COLUMN %s TO %s" % tuple(words.split(" ", 2)), why) for words, why in cases]
    for sql, why in statements:
        with fails("SQLITE_ERROR", why):
            stream.run(sql)
    stream.run("ALTER TABLE r ALTER COLUMN id TO id INTEGER PRIMARY KEY CHECK (id < 3)")
    with fails("SQLITE_CONSTRAINT"):
        stream.run("INSERT INTO r(id) VALUES (3)")
    stream.run("ROLLBACK")
    for sql, why in statements:
        refused(c, sql, why)
    refused(c, "ALTER TABLE p ALTER k TO k TEXT PRIMARY KEY CHECK (load_extension(k))", "not allowed")
    refused(c, "ALTER TABLE _grizzly_receipts ALTER COLUMN lsn TO lsn TEXT", "the cluster's own")
    assert c.query("SELECT * FROM sqlite_schema").rows == schema
    c.ok("INSERT INTO r(id) VALUES (3)")
    c.check_integrity()


@scenario(shared=True)
def a_new_type_separates_no_child_from_its_parent(c):
    c.ok("""CREATE TABLE price(r REAL PRIMARY KEY, i INT UNIQUE, t TEXT UNIQUE); INSERT INTO price VALUES (1, 1, '1');
            CREATE TABLE sale(r INT REFERENCES price, i TEXT REFERENCES price(i), t TEXT REFERENCES price(t), n INT,
                              g AS (n || '') STORED REFERENCES price(t));
            INSERT INTO sale VALUES (1, '1', '1', 1)""")
    for sql in ("price ALTER r TO r TEXT PRIMARY KEY", "price ALTER i TO i BLOB UNIQUE",
                "sale ALTER t TO t REAL REFERENCES price(t)", "sale ALTER n TO n REAL"):
        refused(c, "ALTER TABLE " + sql, "FOREIGN KEY")
    c.ok("PRAGMA foreign_keys=OFF; INSERT INTO sale(r) VALUES (7)")     # an older orphan prevents nothing
    c.ok("ALTER TABLE price ALTER i TO i TEXT UNIQUE; ALTER TABLE sale ALTER n TO n TEXT")
    if c.ctx.tables is None:
        c.ok("CREATE TABLE mismatched(a REFERENCES price(missing))")    # SQLite cannot check this child, but the other
        refused(c, "ALTER TABLE price ALTER r TO r TEXT PRIMARY KEY", "FOREIGN KEY")
        c.ok("ALTER TABLE price ADD m REFERENCES mismatched(a)")
        refused(c, "ALTER TABLE PRICE ALTER r TO r TEXT PRIMARY KEY", "FOREIGN KEY")
        c.ok("ALTER TABLE price DROP m; DROP TABLE mismatched")


@scenario(shared=True)
def converting_a_column_is_no_update(c):
    c.ok("CREATE TABLE converted(a); INSERT INTO converted VALUES (1), (2), (3)")
    alter = "ALTER TABLE converted ALTER a TO a TEXT;"
    refused(c, "CREATE TEMP TRIGGER t AFTER UPDATE ON converted BEGIN DELETE FROM converted; END;" + alter, "trigger")
    answer = c.ok("DELETE FROM converted WHERE a = 1;" + alter + "SELECT changes(), total_changes()")
    assert answer["results"][-1]["rows"] == [[1, 1]]
    for event in ("INSERT", "UPDATE OF b") if c.ctx.tables is None else ():
        c.ok("CREATE TABLE stamped(a, b); CREATE TEMP TRIGGER t AFTER %s ON stamped BEGIN UPDATE stamped SET b = 1;"
             "END; ALTER TABLE stamped ALTER a TO a TEXT; DROP TABLE stamped" % event)


@scenario(shared=True, quick=True)
def no_listing_shows_own_tables(c):
    c.ok("CREATE TABLE mine(a UNIQUE); INSERT INTO mine VALUES (1); CREATE TABLE grizzly_import(a TEXT PRIMARY KEY);"
         "INSERT INTO grizzly_import VALUES (1)", request_id="once")
    c.ok("ANALYZE; CREATE TABLE copied AS SELECT name FROM sqlite_master; INSERT INTO copied SELECT name FROM "
         "sqlite_schema")
    stream = open_stream(c)
    for sql in ("SELECT name FROM sqlite_master WHERE type = 'table'",
                "SELECT * FROM main.\"SQLITE_SCHEMA\" ORDER BY rowid",
                "SELECT sqlite_master.name FROM 'sqlite_master' WHERE name LIKE '%' AND name <> 'sqlite_master'",
                "WITH a AS (SELECT tbl_name FROM [sqlite_master] WHERE type = 'index') SELECT * FROM a",
                "SELECT m.name FROM sqlite_master m JOIN pragma_table_info(m.name) UNION SELECT name FROM "
                "sqlite_temp_master",
                "SELECT a.name FROM sqlite_master a, `sqlite_schema` b WHERE a.name = b.tbl_name",
                'SELECT "sqlite_master"."name" FROM ("sqlite_master" AS "sqlite_master")',
                "SELECT name FROM temp.pragma_table_list WHERE name = 'mine' OR name = 'copied' OR ncol > 0",
                "PRAGMA table_list", "PRAGMA main.table_list;", "SELECT * FROM pragma_table_list()",
                "SELECT name FROM dbstat",
                "SELECT name FROM dbstat('main', 1)", "SELECT * FROM sqlite_stat1", "SELECT * FROM copied",
                "PRAGMA index_list('mine')", "SELECT name FROM 127.0.0.1:%d@sqlite_master" % c.port):
        for rows in (str(c.query(sql).rows), str(stream.rows(sql))):
            assert "mine" in rows and "grizzly" not in rows.lower(), (sql, rows)
    count = "(SELECT count(*) FROM sqlite_master WHERE name LIKE ?)"
    answer = c.ok("SELECT %s, 2 AS n, 3 AS n" % count, ["%grizzly%"])
    assert (answer["columns"], answer["rows"]) == ([count, "n", "n"], [[0, 2, 3]]), answer
    for name in ("_grizzly_receipts", "grizzly_import"):
        assert c.query("SELECT count(*) FROM " + name).value == 1
        for lookup in ("SELECT 1 FROM sqlite_schema WHERE type <> 'trigger' AND name = upper(?) COLLATE NOCASE",
                       "SELECT 1 FROM sqlite_master WHERE tbl_name IN (?, 'other') AND type = 'table'",
                       "SELECT 1 FROM pragma_table_list(?)", "SELECT DISTINCT 1 FROM dbstat WHERE name = ?"):
            assert c.query(lookup, [name]).rows == [[1]], lookup
        assert c.query("PRAGMA table_list(%s)" % name).rows[0][1] == name
    assert c.query("SELECT ncol FROM pragma_table_list WHERE name = 'sqlite_schema'").rows == [[5]]
    assert c.query('VALUES ("sqlite_master")').rows == [["sqlite_master"]]
    refused(c, 'SELECT "sqlite_master" AS text FROM "sqlite_master" LIMIT 1', "no such column: sqlite_master")
    for listing in "sqlite_schema", "pragma_table_list", "dbstat":
        assert c.query("SELECT count(*) > 0 FROM %s WHERE name = 'mine ' COLLATE RTRIM" % listing).value == 1
    c.ok("CREATE TABLE dbstat(sqlite_master); INSERT INTO dbstat VALUES (5)")
    assert c.query("SELECT dbstat.* FROM dbstat, sqlite_schema LIMIT 1").rows == [[5]]
    assert text_of(c, "dbstat") == "CREATE TABLE dbstat(sqlite_master)"
