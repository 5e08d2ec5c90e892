"""Statements that Grizzly rewrites take a name for a CTE only where SQLite does."""
import itertools

from support.group import Group
from support.harness import scenario
from support.hrana import execute, open_stream

WITH, COUNT = "WITH s AS (SELECT ?) ", "(SELECT count(*) FROM s)"
FILL = "INSERT INTO s SELECT value FROM generate_series(1, 20)"
COMPOUND = "SELECT ? UNION SELECT 200 ORDER BY 1 COLLATE NOCASE LIMIT " + COUNT
# With the parameters 0 and 100, SQLite stores these values.
INSERTS = {
    "INSERT INTO {}(n) " + WITH + "VALUES (? + %s)" % COUNT: [120],
    "INSERT INTO {}(n) " + WITH + "VALUES (?)": [100],
    "INSERT INTO {}(id, n) " + WITH + "VALUES (NULL, ? + (7 IN s)) RETURNING n": [101],
    "INSERT INTO {}(n) " + WITH + "VALUES (?), (%s)" % COUNT: [1, 100],
    "INSERT INTO {}(n) " + WITH + "SELECT ? + " + COUNT: [101],
    WITH + "INSERT INTO {}(n) " + COMPOUND: [100],
    WITH + "INSERT INTO {}(n) WITH s AS (VALUES (1), (2)) VALUES (? + %s)" % COUNT: [101],
}


def create(*tables):
    return "".join("CREATE TABLE %s(id INTEGER PRIMARY KEY, n INT);" % table for table in tables)


def take_values(c, table):
    return sorted(n for n, in c.ok("DELETE FROM %s RETURNING n" % table)["rows"])


@scenario(start=False)
def a_group_stores_what_sqlite_stores(ctx):
    g, tables = Group(ctx, 2), ("ordinary", "by_id", "by_n", "reference")
    g.ok(create(*tables) + """CREATE TABLE s(k INTEGER PRIMARY KEY); ALTER TABLE s PARTITION BY (k);
         ALTER TABLE by_id PARTITION BY (id); ALTER TABLE by_n PARTITION BY (n);
         ALTER TABLE reference COPY TO ALL PARTITIONS;""" + FILL)
    for table, (sql, values) in itertools.product(tables, INSERTS.items()):
        g.ok(sql.format(table), [0, 100])
        assert take_values(g, table) == values, (table, sql)
    for source in ("VALUES (%s)", "SELECT 1 WHERE 1 ON CONFLICT DO UPDATE SET n = %s"):
        insert = "INSERT INTO ordinary(id) WITH s AS (SELECT 1) " + source % COUNT
        assert g.query("CREATE TRIGGER t AFTER DELETE ON ordinary BEGIN %s; END" % insert).code == "FORBIDDEN"


@scenario(start=False)
def a_statement_does_not_replace_the_cte_of_a_view(ctx):
    """Such a view may be what limits the rows of a role."""
    g = Group(ctx, 2)
    g.ok("CREATE TABLE s(k INTEGER PRIMARY KEY); ALTER TABLE s PARTITION BY (k);" + FILL)
    g.ok("CREATE VIEW v AS SELECT k FROM s "
         "WHERE k <= (WITH a AS (SELECT n FROM later), later AS (SELECT 2 n) SELECT n FROM a)")
    assert g.query("WITH later AS (SELECT 20 n) SELECT max(k) FROM v").value == 2
    g.ok("CREATE VIEW later AS SELECT 10 n")
    assert g.query("SELECT max(k) FROM v").value == 2


@scenario(replicas=0)
def reserved_keys_change_no_value(c):
    c.ok(create("t") + "CREATE TABLE s(k);" + FILL)
    for sql, values in INSERTS.items():
        c.ok(sql.format("t"), [0, 100])
        assert take_values(c, "t") == values, sql
        stream = open_stream(c, prefix="/parallel/v2").run("BEGIN")
        stream.ask(execute(sql.format("t"), 0, 100))
        stream.run("COMMIT")
        assert take_values(c, "t") == values, sql


@scenario(replicas=0)
def a_federated_insert_reads_the_local_table(c):
    c.ok(create("t") + "CREATE TABLE s(k);" + FILL)
    remote = "(SELECT max(k) FROM 127.0.0.1:%d@s)" % c.client().port
    c.ok("INSERT INTO t(n) " + WITH + "VALUES (? + %s + %s)" % (COUNT, remote), [0, 100])
    assert take_values(c, "t") == [140]


@scenario(start=False)
def a_column_without_an_alias_reads_all_partitions(ctx):
    g = Group(ctx, 2)
    g.ok("CREATE TABLE s(k INTEGER PRIMARY KEY); ALTER TABLE s PARTITION BY (k);" + FILL)
    for column, value in (("(SELECT count(*) FROM s WHERE k > 5)", 15), ("(SELECT count(*) /* all */ FROM s)", 20),
                          ("(SELECT max(k) FROM (SELECT k FROM s ORDER BY k LIMIT 2))", 2), ("7 IN s", 1)):
        for sql in "SELECT * FROM (SELECT %s FROM s)", "WITH w AS (SELECT %s FROM s) SELECT * FROM w":
            assert g.ok(sql % column)["rows"] == [[value]] * 20, sql % column


@scenario(start=False)
def a_columns_generated_name_in_double_quotes_is_no_string(ctx):
    g = Group(ctx, 2, settings={"sql": {"double_quoted_strings": True}})
    g.ok("CREATE TABLE s(k INTEGER PRIMARY KEY); ALTER TABLE s PARTITION BY (k); CREATE TABLE t(n);" + FILL)
    for column, value in (("(SELECT count(*) FROM s WHERE k > 5)", 15), ("(SELECT  count(*) FROM `s`) /* all */", 20),
                          ("(SELECT max(k) + 1 FROM s)", 21), ("k + 6 IN s", 1), ("k + 1", 2)):
        select = 'SELECT "%s" FROM (SELECT %s FROM s WHERE k = 1)' % (column.upper(), column)
        assert g.ok(select)["rows"] == [[value]], select
        assert g.ok("SELECT (%s) FROM s WHERE k = 1" % select)["rows"] == [[value]], select
        g.ok("INSERT INTO t " + select)
        assert g.ok("DELETE FROM t RETURNING n")["rows"] == [[value]], select
    assert g.ok('SELECT "k + 1", k + 1 FROM s WHERE k = 1')["rows"] == [["k + 1", 2]]


@scenario(start=False)
def a_views_generated_name_in_double_quotes_is_no_string(ctx):
    g = Group(ctx, 2)
    g.ok("CREATE TABLE s(k INTEGER PRIMARY KEY); ALTER TABLE s PARTITION BY (k);" + FILL)
    g.ok("CREATE INDEX i ON s(k)")
    columns = "(SELECT count(*)\n  FROM s)", "(SELECT count(*) FROM s) /* all */"
    ends = "FROM s", "FROM s INDEXED BY i", ", 1 AS indexed FROM s"
    for n, (column, end) in enumerate(itertools.product(columns, ends)):
        g.ok("CREATE VIEW v%d AS SELECT k, %s %s" % (n, column, end))
        assert g.ok('SELECT "%s" FROM v%d WHERE k = 1' % (column, n))["rows"] == [[20]], (column, end)
