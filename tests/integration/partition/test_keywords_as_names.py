"""Keywords that SQLite also accepts as names, as columns, aliases and tables, in partitions and in federation."""
import sqlite3

from support.federation import address, two
from support.group import Group
from support.harness import scenario

# test_outline.c tries all keywords.
WORDS = "conflict do window filter over left natural replace with recursive materialized indexed offset end".split()

# $ stands for the word. ~ stands before a table that is partitioned, or in another cluster.
FAR = """CREATE TABLE $(id INTEGER PRIMARY KEY, $ INT); CREATE TABLE a(id INTEGER PRIMARY KEY, $ INT);
         INSERT INTO $ VALUES (1, 2), (2, 3), (3, 3), (4, 1); INSERT INTO a SELECT * FROM $;"""
NEAR = "CREATE TABLE b(n INTEGER PRIMARY KEY, m); INSERT INTO b VALUES (1, 1), (3, 2);"
STATEMENTS = [
    "SELECT $, $ - 1, $ 'x', $ by FROM ~a WHERE $ + 1 > 2 ORDER BY $, id LIMIT 2 OFFSET 1",
    "SELECT sum($) $ FROM ~a",
    "SELECT $, max($) FROM ~$ WHERE $ IS DISTINCT FROM 1 GROUP BY $ HAVING $ > 0",
    "SELECT DISTINCT $.$ + 1 FROM ~a $ WHERE $.id > 1",
    "SELECT max($.id), count(*) FROM ~a AS $ JOIN ~a y ON y.id = $.id AND y.$ JOIN ~a z ON z.id = y.id",
    "SELECT id, sum(id) OVER $ FROM ~$ WINDOW $ AS (ORDER BY $)",
    "SELECT n, $ by FROM b LEFT JOIN ~$ ON n = $, (SELECT 1 FROM ~a)",
    "SELECT id, 'sqlite_' || 'master' IS DISTINCT FROM 'sqlite_master' FROM ~a, b",
    "WITH c AS (SELECT 1), $ AS (SELECT id FROM ~a) SELECT * FROM $, c WHERE 2 IN $",
    "INSERT INTO b SELECT id + 10, $ FROM ~a JOIN b ON $ = n RETURNING *",
    "INSERT INTO b AS $ SELECT $, 5 FROM ~$ WHERE $ ON CONFLICT DO UPDATE SET m = $.m + 1",
    "UPDATE b AS $ SET m = a.$ IS DISTINCT FROM 2 FROM ~a WHERE $.n = id",
    "INSERT INTO ~$($, id) VALUES (7, 7), (8, 8), (9, 1) ON CONFLICT (id) DO UPDATE SET $ = $ - 1 WHERE $ RETURNING $",
    "UPDATE ~$ SET $ = $ + (SELECT max($) FROM ~a) WHERE $ > 1 RETURNING $",
    "UPDATE ~a SET $ = $ - 1 WHERE id = 2 RETURNING $",
    "DELETE FROM ~$ WHERE $ IN (SELECT $ FROM ~a) RETURNING id",
    "SELECT * FROM ~$ UNION ALL SELECT * FROM b",
]


def differences(cluster, word, prefix):
    db = sqlite3.connect(":memory:")
    db.executescript((FAR + NEAR).replace("$", word))
    for statement in STATEMENTS:
        sql = statement.replace("$", word)
        try:
            expected = [list(row) for row in db.execute(sql.replace("~", ""))]
        except sqlite3.OperationalError:
            assert word != "conflict", sql  # Some other words are no names in some places.
            continue
        answer = cluster.query(sql.replace("~", prefix))
        if not answer.ok or sorted(answer.json.get("rows", []), key=repr) != sorted(expected, key=repr):
            yield "%s: %s instead of %s" % (sql, answer.text, expected)


@scenario(start=False, timeout_s=120)
def in_federation(ctx):
    (near, far), found = two(ctx), []
    for word in WORDS:
        far.ok(FAR.replace("$", word))
        near.ok(NEAR)
        found += differences(near, word, address(far) + "@")
        far.ok("DROP TABLE a")
        near.ok("DROP TABLE b")
    assert not found, "\n".join(found)


@scenario(start=False, timeout_s=120, long=True)
def in_partitions(ctx):
    g, found = Group(ctx, 2), []
    for word in WORDS:
        partitioned = "ALTER TABLE $ PARTITION BY (id); ALTER TABLE a PARTITION BY (id); INSERT"
        g.ok((FAR.replace("INSERT", partitioned, 1) + NEAR).replace("$", word))
        found += differences(g[1], word, "")
        g.ok("DROP TABLE a; DROP TABLE b; DROP TABLE " + word)
    assert not found, "\n".join(found)


@scenario(start=False)
def in_the_schema_of_a_group(ctx):
    g = Group(ctx, 2)
    g.ok("""CREATE TABLE t("to" INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY ("to");
            CREATE TABLE log(differs, k INTEGER PRIMARY KEY, offset); ALTER TABLE log PARTITION BY (k)""")
    g.ok('ALTER TABLE t RENAME "to" TO k')
    g.ok("""CREATE TRIGGER logs AFTER INSERT ON t BEGIN INSERT INTO log SELECT NEW.v IS DISTINCT FROM 1, NEW.k, 5;
            UPDATE log SET offset = offset - 1 WHERE k = NEW.k; END""")
    g.ok("INSERT INTO t VALUES (1, 1), (2, 2)")
    assert g.query("SELECT * FROM log ORDER BY k").rows == [[0, 1, 4], [1, 2, 4]]
    assert g.query("SELECT min('sqlite_master' IS DISTINCT FROM 'sqlite_master') FROM sqlite_master").rows == [[0]]


@scenario(start=False)
def quoted_names_in_a_group(ctx):
    g, db = Group(ctx, 2), sqlite3.connect(":memory:")
    schema = 'CREATE TABLE t(id INTEGER PRIMARY KEY, j); CREATE TABLE u(a, "b");'
    rows = "INSERT INTO t VALUES (1, '[1]'), (2, 'malformed'), (3, '[3]'), (4, '[4]')"
    g.ok(schema + "ALTER TABLE t PARTITION BY (id);" + rows)
    db.executescript(schema + rows)
    for sql in ('SELECT name FROM sqlite_schema"s"ORDER BY 1',
                "SELECT count(*) FROM t, 'sqlite_master'",
                "SELECT count(*) FROM (SELECT 1), 'sqlite_master'",
                'SELECT "iif"(id <> 2, (SELECT abs(-9223372036854775807 - (id = 2))), 0) FROM t ORDER BY id',
                'SELECT "iif"(id <> 2, x, 0) FROM (SELECT id, j ->> 0 AS x FROM t) ORDER BY id',
                "SELECT coalesce(nullif(id = 2, 0), (SELECT length(j -> 0))) FROM t ORDER BY id",
                'SELECT "ifnull"(nullif(id = 2, 0), 1 + (SELECT j ->> 0)), (SELECT id) FROM t ORDER BY id',
                "SELECT coalesce(NULL, nullif(id = 2, 0), x) FROM (SELECT id, j ->> 0 AS x FROM t) ORDER BY id",
                'SELECT "arg" FROM pragma_quick_check(\'t\')',
                'SELECT "pragma_quick_check".quick_check FROM "pragma_quick_check"'):
        assert g.ok(sql)["rows"] == [list(row) for row in db.execute(sql)], sql
    g.query('CREATE TEMP TABLE x AS SELECT * FROM "pragma_quick_check"; SELECT * FROM x').must_fail(403, "FORBIDDEN")
    g.ok('ALTER TABLE u ALTER COLUMN a TO"a"TEXT; ALTER TABLE u ALTER COLUMN b TO b"INT"')
    assert g.query("SELECT name, type FROM pragma_table_info('u')").rows == [["a", "TEXT"], ["b", "INT"]]
