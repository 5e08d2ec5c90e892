"""Tables of another cluster that are not plain ones, joined with this one's: the answers are those of one database.

"B@t" in a query is a table of B; the same text without "B@" is asked of one SQLite database in this process, which has
both sides' tables. A UTF-16 database, declared types that mean something to SQLite, full-text and R*Tree tables,
schemas that change between two queries, names that are keywords elsewhere.
"""
import os
import re
import shutil
import sqlite3

from support.backups import file_in, restore
from support.federation import address, exact, from_json, knows
from support.harness import scenario


RANDOM = re.compile(r":\d{4,}$")  # what SQLite calls the sixth column of one name, and those behind it


def encoded(c, encoding):
    """c, whose database will keep its texts so."""
    if encoding != "UTF-8":
        made = ["PRAGMA encoding = '%s'" % encoding, "CREATE TABLE made_by(x)"]
        done = restore(c, file_in(c, "encoded-%d" % c.port, *made))
        assert done.returncode == 0, done.stderr
    return c


class Pair:
    """A asks, B has tables; both sides' scripts go into one database as well."""

    def __init__(self, ctx, b_encoding="UTF-8", a_encoding="UTF-8"):
        self.b = encoded(ctx.cluster(replicas=0), b_encoding).start()
        self.a = encoded(ctx.cluster(replicas=0, settings=knows(self.b)), a_encoding).start()
        self.db = sqlite3.connect(":memory:", isolation_level=None)
        self.db.execute("PRAGMA encoding = '%s'" % a_encoding)
        self.a_has("CREATE TABLE one(n INTEGER PRIMARY KEY, x); INSERT INTO one VALUES (1, 1)")

    def a_has(self, script):
        self.a.ok(script)
        self.db.executescript(script)

    def b_has(self, script):
        self.b.ok(script)
        self.db.executescript(script)

    def same(self, *queries, ordered=False):
        found = []
        for query in queries:
            cursor = self.db.execute(query.replace("B@", ""))
            rows = [tuple(exact(v) for v in row) for row in cursor]
            answer = self.a.query(query.replace("B@", address(self.b) + "@"))
            if not answer.ok:
                found.append("%s: %s" % (query, answer.text[:300]))
                continue
            columns, theirs = ([RANDOM.sub(":n", c) for c in names] for names in (
                [c[0] for c in cursor.description], answer.json["columns"]))
            got = [tuple(exact(from_json(v)) for v in row) for row in answer.json["rows"]]
            if columns != theirs or (rows != got if ordered else sorted(rows) != sorted(got)):
                found.append("%s\n\tone database: %s %s\n\ttwo: %s %s" % (query, columns, rows[:9], theirs, got[:9]))
        assert not found, "%d of %d differ:\n%s" % (len(found), len(queries), "\n".join(found))

    def takes(self, query):
        try:
            self.db.execute(query.replace("B@", ""))
        except sqlite3.Error:
            return False
        return True

    def fails(self, query, words):
        answer = self.a.query(query.replace("B@", address(self.b) + "@"))
        assert not answer.ok and words in answer.json["message"], answer.text[:300]


WORDS = ["a", "b", "bb", "Z", "z", "é", "ß", "本", "😀", "\uffee", "", " ", "a ", "A", "10", "9"]


@scenario(start=False)
def texts_of_a_utf16_database_are_ordered_as_here(ctx):
    compare_texts(Pair(ctx, "UTF-16le"))


@scenario(start=False)
def texts_are_ordered_as_in_this_utf16_database(ctx):
    compare_texts(Pair(ctx, a_encoding="UTF-16be"))


def compare_texts(p):
    rows = ",".join("(%d, '%s', '%s', %s)" % (i, w, w, "'%s'" % w if i % 2 else i) for i, w in enumerate(WORDS))
    p.b_has("CREATE TABLE word(id INTEGER PRIMARY KEY, w TEXT, nc TEXT COLLATE NOCASE, num NUMERIC); "
            "CREATE INDEX word_w ON word(w); INSERT INTO word VALUES %s; "
            "CREATE VIEW v AS SELECT id, w || '' AS w FROM word" % rows)
    p.a_has("CREATE TABLE k(w TEXT, n INT); INSERT INTO k VALUES ('b', 0), ('Z', 1), ('é', 2), ('本', 3), ('10', 4)")
    for column in ("w", "nc", "num"):
        for op in ("<", "<=", ">", ">=", "=", "<>"):
            p.same("SELECT r.id FROM B@word r, k WHERE k.n = 0 AND r.%s %s 'b'" % (column, op),
                   "SELECT r.id, k.n FROM k JOIN B@word r ON r.%s %s k.w" % (column, op),
                   "SELECT r.id FROM B@word r, one WHERE r.%s %s 5" % (column, op))
        p.same("SELECT r.%s, r.id FROM one, B@word r ORDER BY 1, 2" % column,
               "SELECT r.%s, r.id FROM one, B@word r ORDER BY 1 DESC, 2 LIMIT 5" % column,
               "SELECT r.%s, r.id FROM B@word r, one ORDER BY r.%s, r.id LIMIT 3 OFFSET 2" % (column, column),
               ordered=True)
        p.same("SELECT min(r.%s), max(r.%s) FROM B@word r, one" % (column, column),
               "SELECT x, (SELECT max(%s) FROM B@word) AS m, (SELECT min(%s) FROM B@word WHERE %s > 'b') AS n FROM one"
               % (column, column, column),
               "SELECT q.m FROM one, (SELECT id AS m FROM B@word ORDER BY %s DESC, id LIMIT 3) q" % column,
               "SELECT r.id FROM B@word r, one WHERE r.%s BETWEEN 'Z' AND 'é'" % column,
               "SELECT %s FROM B@word EXCEPT SELECT w FROM k" % column,
               "SELECT %s FROM B@word INTERSECT SELECT w FROM k" % column,
               "SELECT w FROM k EXCEPT SELECT %s FROM B@word" % column,
               "SELECT count(DISTINCT r.%s) FROM B@word r, one" % column)
    p.same("SELECT w FROM B@word UNION SELECT w FROM k ORDER BY 1",
           "SELECT r.w, count(*) FROM B@word r, k GROUP BY r.w ORDER BY r.w", ordered=True)
    p.same("SELECT q.h, q.w FROM one, (SELECT DISTINCT hex(CAST(w AS BLOB)) AS h, w FROM B@word) q",
           "SELECT q.h FROM one, (SELECT DISTINCT hex(w) AS h FROM B@word) q",
           "SELECT v.id FROM B@v, one WHERE v.w > 'b'", "SELECT q.c FROM one, (SELECT count(*) AS c FROM B@word) q")


@scenario(start=False)
def declared_types_and_names_are_kept(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE odd(id INTEGER PRIMARY KEY, a TEXT HIDDEN, hidden, \"b c\" INT HIDDEN DEFAULT 4, \"select\" "
            "\"strange type\", c \"hidden\" COLLATE \"nocase\", d VARCHAR(10) CHECK (d <> 'x' COLLATE RTRIM)); "
            "INSERT INTO odd VALUES (1, 'x', 2, '3', '04', 'Fünf', 6), (2, 'y', '2', 3, 4, 'sechs', '6 '); "
            "CREATE TABLE rowids(rowid TEXT, oid INT, x); INSERT INTO rowids VALUES ('a', 5, 1), ('b', 6, 2); "
            "CREATE VIEW kinds AS SELECT id, CAST(a AS INT) AS i, CAST(id AS TEXT) AS t, +hidden AS n, hidden AS h, "
            "c, d COLLATE NOCASE AS e, (SELECT max(a) FROM odd) AS s FROM odd; "
            "CREATE VIEW both AS SELECT id AS v FROM odd UNION ALL SELECT oid FROM rowids; "
            "CREATE VIEW six AS SELECT x, x, x, x, x, x, x, x FROM rowids")
    p.a_has("CREATE TABLE v(i INT, t TEXT, b BLOB, n); INSERT INTO v VALUES (1, '1', 1, 1), (2, '2', '2', '2'), "
            "(3, '3', 3, '3'), (4, '4', 4, 4), (6, '6', '6', 6), (NULL, 'FÜNF', 'SECHS', 'Sechs')")
    p.same("SELECT * FROM one, B@odd", "SELECT o.* FROM B@odd o JOIN one ON o.id = one.x",
           "SELECT * FROM one, B@rowids",
           "SELECT r.rowid, r._rowid_, r.x FROM B@rowids r, one WHERE r._rowid_ = 2",
           "SELECT * FROM one, B@six", "SELECT * FROM one, B@kinds",
           "SELECT s.name, s.sql FROM one, B@sqlite_schema s WHERE s.name = 'odd'")
    for column in ("a", "hidden", "\"b c\"", "\"select\"", "c", "d"):
        for other in "itbn":
            p.same("SELECT o.id, v.rowid AS r FROM B@odd o JOIN v ON o.%s = v.%s" % (column, other))
    for column in ("i", "t", "n", "h", "c", "e", "s"):
        for other in "itbn":
            p.same("SELECT o.id, v.rowid AS r FROM v JOIN B@kinds o ON o.%s = v.%s" % (column, other),
                   "SELECT v.rowid AS r FROM v WHERE v.%s IN (SELECT %s FROM B@kinds)" % (other, column))
    for other in "itbn":
        p.same("SELECT v.rowid AS r FROM v JOIN B@both o ON o.v = v.%s" % other,
               "SELECT v.rowid AS r, q.* FROM v JOIN (SELECT id, count(*) AS c, max(d) AS d FROM B@odd GROUP BY id) q "
               "ON q.c = v.%s OR q.d = v.%s" % (other, other))
    p.same("SELECT q.* FROM one, (SELECT x, x, x, x, x, x, x, x FROM B@rowids LIMIT 9) q",
           "SELECT q.* FROM one, (SELECT DISTINCT 1, 1, 1, 1, 1, 1, 1, x FROM B@rowids) q")
    # Rows are told apart by the primary key, in its own collation.
    p.b_has("CREATE TABLE exact(a TEXT COLLATE NOCASE, b INT, PRIMARY KEY(a COLLATE BINARY)) WITHOUT ROWID; "
            "INSERT INTO exact VALUES ('x', 1), ('X', 2)")
    p.same("SELECT n, a, b FROM one FULL JOIN B@exact ON b = n")
    p.a.ok("CREATE TABLE exact AS SELECT * FROM %s@exact" % address(p.b))


@scenario(start=False)
def rows_in_parentheses_compare_as_in_one_database(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE p(a, b TEXT, c INT, d TEXT COLLATE NOCASE); "
            "INSERT INTO p VALUES (1, '1', '1', 'x'), ('2', 2, 2, 'X')")
    p.a_has("CREATE TABLE r(x, y INT, z TEXT); INSERT INTO r VALUES (1, 1, '1'), (2, 2, 'X'), ('2', '2', 'x')")
    for left in ("a, b", "b, a", "b, c", "c, b", "a, d", "d, b"):
        for right in ("x, y", "y, z", "z, x", "x, z", "z, y"):
            p.same("SELECT a, b FROM B@p WHERE (%s) IN (SELECT %s FROM r)" % (left, right),
                   "SELECT a, b FROM B@p WHERE (%s) NOT IN (SELECT %s FROM r)" % (left, right),
                   "SELECT x, y FROM r WHERE (%s) IN (SELECT %s FROM B@p)" % (right, left),
                   "SELECT a, x FROM B@p, r WHERE (%s) = (%s)" % (left, right),
                   "SELECT a, x FROM B@p JOIN r ON (%s) >= (%s)" % (left, right),
                   "SELECT a FROM B@p WHERE (%s) = (SELECT %s FROM r LIMIT 1)" % (left, right))
    p.a_has("CREATE TABLE pairs(k INT, v INT); INSERT INTO pairs VALUES (1, 1), (2, 2)")
    p.same("SELECT a, b FROM B@p WHERE (a, b) IN pairs",
           "SELECT a, b FROM B@p WHERE (a, b) IN (VALUES (1, 1), (2, '2'))",
           "SELECT k FROM pairs WHERE (k, v) IN (SELECT a, b FROM B@p)",
           "SELECT a, b FROM B@p WHERE (a, b) NOT IN pairs AND (c, b) BETWEEN (1, 0) AND (2, 3)")
    for column in "abcd":
        for other in "xyz":
            p.same("SELECT a FROM B@p WHERE %s IN (SELECT %s FROM r)" % (column, other),
                   "SELECT x FROM r WHERE %s IN (SELECT %s FROM B@p)" % (other, column),
                   "SELECT a, x FROM B@p, r WHERE CASE %s WHEN %s THEN 1 END" % (column, other),
                   "SELECT a, x FROM B@p, r WHERE %s BETWEEN %s AND %s" % (column, other, other),
                   "SELECT * FROM (SELECT %s AS k FROM B@p) JOIN (SELECT %s AS k, x FROM r) USING (k)" % (
                       column, other),
                   "SELECT * FROM (SELECT %s AS k FROM r) NATURAL JOIN (SELECT %s AS k, c FROM B@p)" % (other, column))


@scenario(start=False)
def virtual_tables_are_searched_where_they_are(ctx):
    p = Pair(ctx)
    p.b_has("CREATE VIRTUAL TABLE ft USING fts5(title, body); INSERT INTO ft(rowid, title, body) VALUES "
            "(7, 'bear', 'eats honey'), (9, 'ant', 'eats sugar and honey'), (12, 'salmon', 'swims'); "
            "CREATE VIRTUAL TABLE f4 USING fts4(body); "
            "INSERT INTO f4(docid, body) VALUES (3, 'red fish'), (5, 'blue fish'); "
            "CREATE VIRTUAL TABLE box USING rtree(id, x0, x1, y0, y1, +note); "
            "INSERT INTO box VALUES (20, 0, 1, 0, 1, 'small'), (30, 5, 9, 5, 9, 'far'), (40, 0.1, 9, 0, 9, 'large')")
    p.a_has("CREATE TABLE q(id INTEGER PRIMARY KEY, word TEXT, px REAL); "
            "INSERT INTO q VALUES (7, 'honey', 0.5), (9, 'swims', 6), (30, 'fish', 20), (20, 'nothing', NULL)")
    p.same("SELECT * FROM one, B@ft", "SELECT ft.rowid, title FROM one, B@ft",
           "SELECT t.rowid, q.word FROM B@ft t JOIN q ON q.id = t.rowid", "SELECT * FROM one, B@f4",
           "SELECT docid, f4.rowid, body FROM one, B@f4 WHERE docid = 5",
           "SELECT title FROM one, B@ft WHERE ft MATCH 'honey'",
           "SELECT title FROM one, B@ft WHERE ft = 'honey'",
           "SELECT title FROM B@ft, one WHERE title MATCH 'bear' AND ft.rowid > 3",
           "SELECT q.word, title FROM q, B@ft WHERE ft MATCH q.word",
           "SELECT q.word, title FROM q LEFT JOIN B@ft ON ft MATCH q.word",
           "SELECT q.word, body FROM q, B@f4 WHERE f4 MATCH q.word",
           "SELECT word FROM q WHERE id IN (SELECT rowid FROM B@ft WHERE ft MATCH 'honey')",
           "SELECT word FROM q WHERE EXISTS (SELECT 1 FROM B@ft WHERE ft MATCH q.word)",
           "SELECT one.x, s.* FROM one, (SELECT snippet(ft, 1, '<', '>', '', 5) AS s FROM B@ft "
           "WHERE ft MATCH 'honey') s",
           "SELECT box.rowid, * FROM one, B@box", "SELECT q.word, b.note FROM q JOIN B@box b ON b.id = q.id",
           "SELECT q.word, b.id FROM q JOIN B@box b ON q.px BETWEEN b.x0 AND b.x1",
           "SELECT id FROM B@box, one WHERE x0 < 1 AND y1 >= 9")
    p.same("SELECT title, rank FROM one, B@ft WHERE ft MATCH 'honey' ORDER BY rank",
           "SELECT title FROM one, B@ft('honey') AS f ORDER BY f.rowid",
           "SELECT title FROM one, B@ft('eats') f WHERE f.rowid > 7", ordered=True)
    p.fails("SELECT title FROM one, B@ft WHERE ft MATCH 'honey' OR one.x = 2", "MATCH")


@scenario(start=False)
def schema_that_changes_between_queries_is_seen_at_once(ctx):
    p = Pair(ctx)
    p.b_has("".join("CREATE TABLE t%d(id INTEGER PRIMARY KEY, a, b); INSERT INTO t%d VALUES (1, %d, 'b');" % (i, i, i)
                    for i in range(5)) + "CREATE TABLE empty(id); CREATE VIEW v AS SELECT * FROM t0")
    all_of = "SELECT * FROM one JOIN B@v ON v.id = n" + "".join(" JOIN B@t%d ON t%d.id = n" % (i, i) for i in range(5))
    without_rows = ("SELECT * FROM B@empty LEFT JOIN B@t1 ON t1.id = empty.id, one",
                    "SELECT * FROM (SELECT x FROM one WHERE x > 5) o LEFT JOIN B@t1 ON t1.id = o.x",
                    "SELECT count(*) FROM one, (SELECT max(a) FROM B@t0) q")
    p.same(all_of, *without_rows)
    for change in ("CREATE TABLE unrelated(x)", "ALTER TABLE t1 ADD COLUMN c DEFAULT 5",
                   ";".join("ALTER TABLE t%d DROP COLUMN b" % i for i in (1, 2, 3, 4)),
                   "DROP VIEW v; CREATE VIEW v AS SELECT id, a AS renamed FROM t0",
                   "ALTER TABLE t2 RENAME COLUMN a TO \"a b\"; INSERT INTO empty VALUES (1)",
                   "DROP TABLE t3; CREATE TABLE t3(id TEXT, z); INSERT INTO t3 VALUES (1, 'new')"):
        p.b_has(change)
        for _ in range(2):
            p.same(*without_rows)
            p.same(all_of)


@scenario(start=False)
def another_database_at_the_same_address_is_noticed(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE t(id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (1, 2)")
    queries = "SELECT * FROM one, B@t", "SELECT * FROM (SELECT x FROM one WHERE x > 5) o LEFT JOIN B@t ON t.id = o.x"
    p.same(*queries)
    p.b.stop()
    shutil.rmtree(p.b.data_dir)
    os.mkdir(p.b.data_dir)
    p.b.write_config()
    p.b.start()
    p.db.execute("DROP TABLE t")
    p.b_has("CREATE TABLE t(id INTEGER PRIMARY KEY, a, more); INSERT INTO t VALUES (1, 2, 3)")
    p.same(*queries)


@scenario(start=False)
def names_that_are_keywords_elsewhere(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE t(id INTEGER PRIMARY KEY, x INT); CREATE INDEX t_x ON t(x); "
            "INSERT INTO t VALUES (1, 5), (2, 6)")
    forms = ["SELECT ?.x FROM one, B@t ?", "SELECT ?.x FROM B@t AS ? JOIN one ON n = ?.id",
             "SELECT t.x FROM B@t, one ?", "SELECT \"?\".x FROM B@t ?, one WHERE \"?\".id = 2",
             "SELECT * FROM B@t ? JOIN one ON 1"]
    queries = [forms[(i + k) % len(forms)].replace("?", word)
               for i, word in enumerate(FALLBACK.split()) for k in (0, 2)]
    good = [q for q in queries if p.takes(q)]
    assert len(good) > len(queries) * 0.8, set(queries) - set(good)
    p.same(*good)
    p.same("SELECT sum(t.x) OVER w AS s FROM one, B@t WINDOW w AS (ORDER BY t.id)",
           "SELECT sum(window.x) OVER w AS s FROM one, B@t window WINDOW w AS (ORDER BY window.id)",
           "SELECT t.x FROM one, B@t INDEXED BY t_x WHERE t.x = 5",
           "SELECT t.x FROM B@t NOT INDEXED JOIN one ON t.id = n",
           "SELECT u.x FROM B@t AS u INDEXED BY t_x, one WHERE u.x > 5",
           "SELECT u.x FROM B@t u NOT INDEXED, one WHERE u.x > 5",
           "SELECT x FROM one WHERE x IN (SELECT id FROM B@t INDEXED BY t_x WHERE x = 5 LIMIT 1)")
    p.fails("SELECT t.x FROM one, B@t INDEXED BY t_y", "no such index: t_y")


# Keywords that SQLite takes for names where they can mean nothing else.
FALLBACK = """abort action after always analyze asc attach before begin by cascade cast column conflict current
current_date current_time current_timestamp database deferred desc detach do each end exclude exclusive explain fail
filter first following for generated glob groups if ignore immediate initially instead key last like match
materialized no nulls of offset others over partition plan pragma preceding query raise range recursive regexp reindex
release rename replace restrict rollback row rows savepoint temp temporary ties trigger unbounded vacuum view virtual
window with without"""


@scenario(start=False)
def a_quoted_alias_follows_a_table_without_a_space(ctx):
    p = Pair(ctx)
    p.b_has('CREATE TABLE t(n); INSERT INTO t VALUES (1); CREATE TABLE "t""a"(n); INSERT INTO "t""a" VALUES (2)')
    p.same('SELECT n FROM B@t"a"', 'SELECT a.n FROM one, B@[t]"a"', 'SELECT (SELECT max(n) FROM B@t"a") AS m FROM one')


@scenario(start=False)
def texts_are_compared_with_remote_numbers(ctx):
    p = Pair(ctx)
    p.a_has("CREATE TABLE texts(s TEXT); INSERT INTO texts VALUES ('01'), ('a')")
    p.b_has("CREATE TABLE t(n INT); INSERT INTO t VALUES (1), ('a')")
    p.same("SELECT s, typeof(s), n FROM texts LEFT JOIN B@t ON n = s",
           "SELECT t.n FROM one, B@t WHERE t.n IN ('1', 'a')")


@scenario(start=False)
def a_request_reads_a_remote_table_beside_a_local_write(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE t(n); INSERT INTO t VALUES (1)")
    read = {"sql": "SELECT x FROM one JOIN %s@t USING (n)" % address(p.b)}
    before, _, after = p.a.ok(statements=[read, {"sql": "UPDATE one SET x = 2"}, read])["results"]
    assert (before["rows"], after["rows"]) == ([[1]], [[2]])


@scenario(start=False)
def a_statement_without_tables_goes_along_with_a_remote_write(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE t(n INTEGER PRIMARY KEY)")
    write, rowid = {"sql": "REPLACE INTO %s@t VALUES (7)" % address(p.b)}, {"sql": "SELECT last_insert_rowid()"}
    before, _, after = p.a.ok(statements=[rowid, write, rowid])["results"]
    assert (before["rows"], after["rows"]) == ([[0]], [[7]])
    for local in "SELECT * FROM one", "DELETE FROM one", "DROP TABLE t", "PRAGMA user_version":
        assert "that node only" in p.a.query(statements=[{"sql": local}, write]).message


@scenario(start=False)
def a_remote_write_may_quote_json_each(ctx):
    p = Pair(ctx)
    p.b_has("CREATE TABLE t(n)")
    p.same("INSERT INTO B@t SELECT value FROM [JSON_EACH]('[1, 2]') RETURNING n")
