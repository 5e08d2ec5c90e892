"""sql.double_quoted_strings decides whether an unknown name in double quotes is a string or an error."""
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.statements import refused

LEGACY = """
CREATE TABLE u(k INT PRIMARY KEY, deleted_at, kind DEFAULT "cub" CHECK (kind <> "wolf"), "a""`b");
CREATE INDEX cubs ON u(k) WHERE kind = "cub"; CREATE VIEW v AS SELECT k, "bear" AS what FROM u;
CREATE TRIGGER grows AFTER INSERT ON u BEGIN UPDATE u SET kind = "adult" WHERE k = new.k; END;
"""
FILL = 'INSERT INTO "u"("k") VALUES (1), (2), (3), (4)'
TYPOS = ['DELETE FROM "u" WHERE "deletedAt" IS NOT NULL', 'SELECT "deletedAt" FROM v, u', 'SELECT "deletedAt" FROM u',
         'UPDATE u SET kind = "deletedAt" RETURNING k', 'INSERT INTO log SELECT "deletedAt" FROM u',
         'INSERT INTO log VALUES ("a" + (SELECT count("deletedAt") FROM u) + NULL)']
CONSTANT_DEFINITIONS = ['CREATE INDEX i ON u(k, lower("deletedAt") COLLATE NOCASE DESC)',
                        'CREATE INDEX i ON u(k) WHERE kind = "cub" AND "deletedAt" IS NULL',
                        'CREATE TABLE w(a CHECK (length("deletedAt") BETWEEN 1 AND 9))',
                        'CREATE TABLE w(a, b AS (a * "deletedAt"))']


def assert_refused(c, stream, sqls):
    for sql in sqls * 2:
        refused(c, sql, "no such column: deletedAt; if it is a string, write it in single quotes, or set sql.double_q")
        with fails("SQLITE_ERROR", "no such column: deletedAt"):
            stream.run("BEGIN", sql)
        stream.run("COMMIT")


def check_inserts(c, stream):
    c.ok('EXPLAIN QUERY PLAN INSERT INTO u(k) VALUES ("5")')
    c.ok('INSERT INTO "u"(k, "a""`b") VALUES (5, "fiona"), ("6", upper("bo")) ON CONFLICT DO NOTHING')
    stream.run("BEGIN", 'REPLACE INTO u(k, "a""`b") VALUES (abs("7"), "cy" || (SELECT max("k") FROM u))', "COMMIT")
    for n, path in enumerate(("/parallel/v3", "/read-committed/v3"), 8):
        open_stream(c, prefix=path).run("BEGIN", 'INSERT INTO u(k, "a""`b") VALUES ("%d", "dee")' % n,
                                        'INSERT OR IGNORE INTO u(k) VALUES ("5"), ("6")', "COMMIT")
    assert c.query('SELECT group_concat("a""`b" ORDER BY k) FROM u').rows == [["fiona,BO,cy6,dee,dee"]]
    assert_refused(c, stream, ['INSERT INTO u(k) VALUES ("5") ON CONFLICT DO UPDATE SET kind = "deletedAt"',
                               'INSERT INTO u(k) VALUES ("10") RETURNING "deletedAt"',
                               'INSERT INTO u(k) VALUES ("10") UNION SELECT "deletedAt" FROM u'])


@scenario(start=False, cases={"cluster": (False,), "group": (True,)})
def an_unknown_name_is_refused_and_the_schema_works(ctx, is_group):
    c = ctx.cluster(replicas=0).start()
    c.ok(LEGACY)
    if is_group:
        c.ok("ALTER TABLE u PARTITION BY (k)")
        Group(ctx, first=c)
    c.ok("CREATE TABLE log(n);" + FILL)
    s = open_stream(c)
    assert_refused(c, s, TYPOS + CONSTANT_DEFINITIONS)
    assert c.query('SELECT DISTINCT "what", "kind", "a""`b" FROM v JOIN u USING (k)').rows == [["bear", "adult", None]]
    assert c.query("SELECT what, count(*) FROM v GROUP BY 1").rows == [["bear", 4]]

    c.ok('ALTER TABLE "u" RENAME "deleted_at" TO "deletedAt"')
    for sql in TYPOS:  # The connections now have these statements in their caches.
        c.ok(sql)
        s.run(sql)
    c.ok('ALTER TABLE "u" DROP "deletedAt"')
    assert_refused(c, s, TYPOS)
    assert c.query("SELECT count(*), count(kind), (SELECT count(n) FROM log) FROM u").rows == [[4, 0, 0]]
    check_inserts(c, s)


@scenario(replicas=0)
def repeated_ddl_is_checked_again(c):
    texts = ['CREATE TABLE r AS SELECT * FROM u WHERE "deletedAt" IS NULL; DROP TABLE r',
             'CREATE INDEX i ON u("deletedAt"); DROP INDEX i',
             'DROP INDEX IF EXISTS i; CREATE INDEX i ON u("deletedAt")']
    for sql in texts:
        c.ok("DROP TABLE IF EXISTS u; CREATE TABLE u(deletedAt)")
        c.ok(sql)
        c.ok(sql)
        c.ok("ALTER TABLE u RENAME deletedAt TO deleted_at")
        refused(c, sql, "no such column: deletedAt")


@scenario(replicas=0)
def dumps_and_rebuilds_keep_their_strings(c):
    table = """(a CHECK (a BETWEEN "a" AND "z" OR "none" = a), b AS (a || "-" || strftime("%Y", a)), desc AS (a),
                CHECK (a NOT IN ("x", "y") AND CASE a WHEN "q" THEN 0 ELSE 1 END), CHECK (desc <> ""))"""
    c.ok("CREATE TABLE t%s; INSERT INTO t VALUES ('b')" % table)
    c.ok('CREATE TABLE new%s; INSERT INTO new SELECT a FROM t; DROP TABLE t; ALTER TABLE new RENAME TO t;'
         'CREATE INDEX i ON t(lower(a) || "-") WHERE a <> "c"' % table)
    c.query("INSERT INTO t VALUES ('x')").must_fail(409, "CONSTRAINT")
    stale = 'CREATE TABLE %s(a CHECK ("renamed" >= 0))'
    c.ok("PRAGMA foreign_keys=OFF; BEGIN; %s; COMMIT" % (stale % "dumped"))
    assert "error" not in c.client().request("POST", "/db/load", stale % "loaded").text
    refused(c, stale % "fresh", "no such column: renamed")
    assert c.query("SELECT count(*) FROM dumped, loaded").rows == [[0]]


@scenario(replicas=0, settings={"sql": {"double_quoted_strings": True}})
def the_setting_makes_an_unknown_name_a_string(c):
    c.ok("CREATE TABLE u(k, deleted_at);" + FILL)
    assert c.ok(TYPOS[0])["rows_affected"] == 4
