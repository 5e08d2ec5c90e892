"""sql.double_quoted_strings decides whether an unknown name in double quotes is a string or an error."""
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.snapshots import log_of
from support.statements import refused

STRICT = {"sql": {"double_quoted_strings": False}}
LEGACY = """
CREATE TABLE u(k INT PRIMARY KEY, deleted_at, kind DEFAULT "cub" CHECK (kind <> "wolf"), "a""`b");
CREATE INDEX cubs ON u(k) WHERE kind = "cub"; CREATE VIEW v AS SELECT k, "bear" AS what FROM u;
CREATE TRIGGER grows AFTER INSERT ON u BEGIN UPDATE u SET kind = "adult" WHERE k = new.k; END;
"""
FILL = 'INSERT INTO "u"("k") VALUES (1), (2), (3), (4)'
TYPOS = ['DELETE FROM "u" WHERE "deletedAt" IS NOT NULL', 'SELECT "deletedAt" FROM v, u', 'SELECT "deletedAt" FROM u',
         'UPDATE u SET kind = "deletedAt" RETURNING k', 'INSERT INTO log SELECT "deletedAt" FROM u']


def assert_refused(c, stream, sqls):
    for sql in sqls * 2:
        refused(c, sql, "no such column: deletedAt")
        with fails("SQLITE_ERROR", "no such column: deletedAt"):
            stream.run("BEGIN", sql)
        stream.run("COMMIT")


@scenario(start=False, cases={"cluster": (False,), "group": (True,)})
def an_unknown_name_is_refused_and_the_schema_works(ctx, is_group):
    c = ctx.cluster(replicas=0, settings=STRICT).start()
    assert "error" not in c.client().request("POST", "/db/load", LEGACY).text
    if is_group:
        c.ok("ALTER TABLE u PARTITION BY (k)")
        Group(ctx, settings=STRICT, first=c)
    c.ok("CREATE TABLE log(n);" + FILL)
    s = open_stream(c)
    assert_refused(c, s, TYPOS + ['CREATE INDEX i ON u("deletedAt")'])
    assert c.query('SELECT DISTINCT "what", "kind", "a""`b" FROM v JOIN u USING (k)').rows == [["bear", "adult", None]]
    assert c.query("SELECT what, count(*) FROM v GROUP BY 1").rows == [["bear", 4]]

    c.ok('ALTER TABLE "u" RENAME "deleted_at" TO "deletedAt"')
    for sql in TYPOS:  # The connections now have these statements in their caches.
        c.ok(sql)
        s.run(sql)
    c.ok('ALTER TABLE "u" DROP "deletedAt"')
    assert_refused(c, s, TYPOS)
    assert c.query("SELECT count(*), count(kind), (SELECT count(n) FROM log) FROM u").rows == [[4, 0, 0]]


@scenario(replicas=0, settings=STRICT)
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
def by_default_an_unknown_name_is_a_string_and_gives_a_notice(c):
    c.ok("CREATE TABLE u(k, deleted_at);" + FILL)
    assert "double-quoted" not in log_of(c, c.master())
    assert c.ok(TYPOS[0])["rows_affected"] == 4
    c.wait(lambda: [n["code"] for n in c.status()["notices"]] == ["double_quoted_string"], 20, "the notice")
    assert "double" not in str(c.status()["problems"])
    assert "DELETE FROM" in log_of(c, c.master()) and "deletedAt" not in log_of(c, c.master())
