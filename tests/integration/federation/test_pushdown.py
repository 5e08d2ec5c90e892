"""Subqueries, filters and pages run at the remote cluster, and give SQLite's results. ~ marks a remote table."""
import itertools

from support.federated_reference import NUMBERS, Compared
from support.federation import address, knows
from support.group import Group
from support.harness import scenario

MIXED = ("CREATE TABLE %s(id INTEGER PRIMARY KEY, n DATE, r REAL, t TEXT, c TEXT COLLATE NOCASE, b);"
         "INSERT INTO %s SELECT NULL, column1, column1, column1, column1, column1 FROM "
         "(VALUES (5), ('5'), ('05'), (5.5), ('a'), ('A'), ('2024-01-02'), (NULL), (x'35'));")
REMOTE = ("CREATE TABLE line(id INTEGER PRIMARY KEY, part INT, day TEXT, n INT, full_name TEXT, doc TEXT);"
          "CREATE INDEX line_part ON line(part); CREATE INDEX line_day ON line(day);" + NUMBERS % 6000 +
          "INSERT INTO line SELECT i, i % 300, date('2000-01-01', i || ' days'), i % 7, 'name ' || i, "
          "iif(i = 5999, '{', json_object('a', i % 2)) FROM n;"
          "CREATE VIEW named AS SELECT id, full_name FROM line;"
          "CREATE VIEW computed AS SELECT id, n + 1 AS m FROM line;" + MIXED % ("there", "there"))
LOCAL = ("CREATE TABLE part(id INTEGER PRIMARY KEY, name TEXT, since TEXT);" + NUMBERS % 300 +
         "INSERT INTO part SELECT i, 'part ' || i, date('2000-01-01', (20 * i) || ' days') FROM n;"
         "CREATE TABLE few(id INTEGER PRIMARY KEY, x); INSERT INTO few VALUES (1, 1), (2, NULL), (7, 3);"
         "CREATE TABLE many(id INTEGER PRIMARY KEY);" + NUMBERS % 5900 + "INSERT INTO many SELECT i FROM n;" +
         MIXED % ("here", "here"))


class Databases(Compared):
    def __init__(self, ctx):
        super().__init__(ctx, LOCAL, REMOTE)
        self.run("SELECT 1 FROM few, ~line, ~named, ~computed, ~there WHERE line.id = 0 LIMIT 0")  # fetches the schemas


@scenario(start=False)
def subqueries_are_sent_with_parameters_and_quoted_names(ctx):
    d = Databases(ctx)
    d.check('SELECT ?, "s".* FROM few JOIN (SELECT "l"."n", SUM("l"."id" + ?) AS "sum" FROM ~line "l" '
            'WHERE ("l"."day" >= ?) GROUP BY "l"."n") "s" ON "s"."n" = few.id + ?', ["first", 2, "2001", 1], 7, 1)
    d.check("SELECT :b, (SELECT count(*) FROM ~line WHERE n = :a OR n = $c), :a FROM few", dict(a=1, b=2, c=3), 1, 1)
    d.check("SELECT (SELECT max(id) FROM ~line WHERE n = ?2), ?, ?1 FROM few", [1, 2, 3], 1, 1)
    for n in range(3):
        d.check("SELECT id FROM few UNION ALL SELECT count(*) FROM ~line WHERE n = %d" % n, None, 1, 1)
        d.check("SELECT id FROM few UNION ALL SELECT count(*) FROM ~line WHERE n = %d ORDER BY id" % n, None, 858, 1)
    d.check("SELECT max(n) AS a, min(n) AS a FROM ~line UNION SELECT id, x FROM few ORDER BY 1 LIMIT ?", [3])
    d.check("SELECT id FROM part WHERE id IN (SELECT part FROM ~line ORDER BY day DESC LIMIT ?)", [5], 5, 1)
    d.check("SELECT (SELECT sum(m) FROM ~computed WHERE m = ?) FROM few", ["1"], 1, 1)
    d.check("SELECT (SELECT id FROM ~line ORDER BY full_name DESC), EXISTS (SELECT * FROM ~line) FROM few", None, 2)
    for first, last in itertools.permutations(("r", "t", "c", "+b"), 2):
        compound = "SELECT %s FROM ~there WHERE id = 1 UNION SELECT %s FROM ~there WHERE id IN (3, 5)" % (first, last)
        d.check("SELECT id FROM here WHERE ifnull(b, 0) IN (%s)" % compound, None, 3)
    script = d.run("SELECT ?, ?; SELECT (SELECT count(*) FROM ~line WHERE id <= ?), ? FROM few LIMIT 1", [1, 2, 3, 4])
    assert script["results"][1]["rows"] == [[3, 4]]
    types = d.run("SELECT t, b, max(n), CAST(r AS TEXT) FROM ~there UNION ALL SELECT 1, 2, 3, id FROM few")["types"]
    assert types == d.near.ok("SELECT t, b, max(n), CAST(r AS TEXT) FROM here UNION ALL SELECT 1, 2, 3, 4")["types"]


@scenario(start=False)
def subqueries_keep_their_meaning(ctx):
    d = Databases(ctx)
    for sql in ("SELECT json_object('a', (SELECT json_group_array(id) FROM ~there)) FROM few",
                "SELECT json_array((SELECT json_group_array(id) FROM ~there WHERE id < few.id)) FROM few",
                'SELECT id FROM few WHERE 3 IN (SELECT max(id) FROM ~there WHERE id <= "x")',
                "SELECT count(*) FROM (SELECT max(t) FROM ~there WHERE id < 7 UNION SELECT c FROM here)",
                "SELECT id FROM here WHERE t IN (SELECT DISTINCT t COLLATE NOCASE FROM ~there WHERE id = 5)",
                "SELECT id FROM here WHERE b IN (SELECT t FROM ~there WHERE id = 5 UNION SELECT id FROM ~there)",
                "SELECT max(id) AS a FROM ~there UNION SELECT id FROM few ORDER BY max(id)",
                "SELECT (SELECT max(few.id) FROM ~there) FROM few",
                "WITH here(t) AS (SELECT 5) SELECT (SELECT count(*) FROM ~there WHERE '5' = here.t) FROM here, few"):
        d.check(sql)


@scenario(start=False)
def a_small_table_still_joins_by_keys(ctx):
    d = Databases(ctx)
    d.check("SELECT full_name FROM few LEFT JOIN ~named USING (id)", None, 3, 1)
    d.check("SELECT * FROM few JOIN (SELECT id, n FROM ~line WHERE (n > 0)) USING (id)", None, 3, 1)
    d.check("SELECT * FROM few JOIN (SELECT id, upper(day) AS day FROM ~line WHERE n > ?) USING (id)", [0], 3, 1)
    d.check('SELECT * FROM few JOIN (SELECT a."id", b.day FROM ~line a JOIN ~line b ON b.id = a.part) USING (id)',
            None, 3, 1)
    d.check("SELECT * FROM few JOIN (SELECT id, upper(day) AS day FROM ~line) USING (id) WHERE x = 1 OR x IS NULL",
            None, 2, 1)
    d.check("SELECT * FROM few JOIN (SELECT * FROM (SELECT id FROM ~line WHERE n > ?)) USING (id)", [0], 3, 1)
    d.check("SELECT * FROM few CROSS JOIN (SELECT id FROM ~line WHERE n > ? UNION ALL "
            "SELECT id FROM ~there) USING (id)", [0])
    d.check("SELECT day FROM few JOIN ~line l USING (id) WHERE length(l.day) <> ?", [0], 3, 1)
    d.check("SELECT name FROM ~line l JOIN part p ON p.id = l.part WHERE l.id = ? ORDER BY l.id LIMIT 21", [9], 1, 1)


@scenario(start=False)
def filters_are_sent(ctx):
    d = Databases(ctx)
    join = 'SELECT l.id, p.name, ? FROM ~line "l" %s JOIN part p ON p.id = l.part WHERE %s'
    for kind, (where, params, rows) in itertools.product(("INNER", "LEFT"), (
            ('("l"."day" >= ? AND "l"."day" < ?)', ["2001-01-01", "2001-01-08"], 7),
            ("day < ?", ["2000-01-06"], 4),
            ("substr(day, 1, 7) = ? AND name <> ?", ["2003-02", "part 230"], 28),
            ("full_name LIKE ? ESCAPE '\\'", ["% 123_"], 10),
            ("(l.day = ? OR l.id % 1000 IN (?, ?)) AND NOT (n = 3)", ["2000-01-02", 5, 6], 13),
            ("l.id + 0 BETWEEN 1 AND 9 AND CASE WHEN n > 1 AND p.id > 4 AND n < 6 THEN 0 ELSE 1 END", [], 9),
            ("CAST(l.id AS TEXT) COLLATE RTRIM = '77 '", [], 1))):
        d.check(join % (kind, where), [0] + params, rows, 1)
    outer = "SELECT few.id, l.id FROM few LEFT JOIN ~line l ON l.part = few.id "
    d.check(outer + "AND l.full_name LIKE ? WHERE few.id > ?", ["name 30_", 0], 3, 1)
    d.check(outer + "WHERE l.full_name LIKE ?", ["name 30_"], 3, 1)
    d.check(outer + "WHERE ifnull(l.n, 9) = 9")
    d.check(outer + "WHERE l.day < ? IS NULL", ["2001"])
    d.check("SELECT t.id, few.id FROM ~there t LEFT JOIN few ON few.id = t.id AND abs(t.id) = 1")
    d.check("SELECT few.id FROM few JOIN ~there t USING (id) WHERE abs(t.id) = 1 AND x = 1 OR x = 3")
    ambiguous = d.near.query("SELECT 1 FROM few, %sthere WHERE abs(id) = 1" % d.prefix)
    assert ambiguous.code == "SQL_ERROR" and "ambiguous" in ambiguous.message
    plan = d.run("EXPLAIN FEDERATED " + join % ("LEFT", "upper(day) = ? AND n + random() AND date(?) > day || ''"),
                 [0, "x", "now"])
    assert plan["rows"][0][2].endswith('WHERE (upper(t."day") = ?1)')


@scenario(start=False)
def a_filter_that_fails_for_unjoined_rows_runs_locally(ctx):
    d = Databases(ctx)
    sql = "SELECT l.id, full_name FROM many CROSS JOIN ~line l USING (id) WHERE l.doc ->> 'a' = 1"
    assert d.check(sql)["remote"][0]["requests"] > 1
    d.check(sql, requests=1)


@scenario(start=False)
def correlated_subqueries_fetch_one_value_for_each_key(ctx):
    d = Databases(ctx)
    d.check('SELECT id FROM part WHERE EXISTS(SELECT ? AS "a" FROM ~line U0 WHERE (U0."part" = ("part"."id") AND '
            'U0."n" > ?) LIMIT 1) AND id > ?', [1, 2, 0], 300, 1)
    d.check("SELECT (SELECT count(*) FROM ~line WHERE part = x) FROM few", None, 3, 1)
    d.check("SELECT (SELECT count(*) FROM ~line WHERE part = p.id AND day > since) FROM part p WHERE id = 5",
            None, 1, 1)
    d.check("SELECT x, (SELECT max(id) FROM ~line WHERE part = x) FROM few GROUP BY x", None, 3, 1)
    d.check("SELECT (SELECT json_group_array(json_array(id)) FROM (SELECT * FROM ~line WHERE part = few.id "
            "ORDER BY id LIMIT ?) l) AS lines, json_array(x) FROM few", [2], 3, 1)
    latest = "SELECT id, (SELECT n FROM ~line WHERE day <= p.since ORDER BY day DESC LIMIT 1) FROM %s p"
    d.check(latest % "part", None, 300, 1)
    d.check(latest % "(SELECT id, part.since AS since FROM part ORDER BY id LIMIT 100)")
    d.check(latest % "(SELECT id, trim(since) AS since FROM part WHERE id > 250)", None, 3 * 6000)
    d.check("SELECT sum((SELECT count(*) FROM ~there WHERE id = many.id)) FROM many", None, 9, 1)


@scenario(start=False)
def outer_columns_keep_their_affinity_and_collation(ctx):
    d = Databases(ctx)
    for outer, inner in itertools.product("nrtcb", ["n", "t", "c", "b", "'5'", "5", "'A'"]):
        comparisons = "({0} = {1}) || ({1} = {0}) || ({0} < {1}) || quote({0})".format("h." + outer, inner)
        d.check("SELECT id, (SELECT group_concat(%s) FROM ~there) FROM here h" % comparisons, rows=9)
    for column in "n", "t", "b", "+b", "CAST(b AS INT)":
        d.check("SELECT id, {0} = '5', {0} = 5, {0} = t FROM here h".format(
            "(SELECT %s FROM ~there WHERE id = h.id)" % column), rows=9)


@scenario(start=False)
def pages_fetch_their_first_rows(ctx):
    d = Databases(ctx)
    page = "SELECT l.id, p.id, ? FROM ~line l %s p ON (l.part = p.id) WHERE %s ORDER BY l.id DESC LIMIT ? OFFSET ?"
    d.check(page % ("LEFT JOIN part", "l.n = ?"), [0, 3, 20, 10], 30, 1)
    d.check(page % ("INNER JOIN part", "l.n = ?"), [0, 3, 20, 10], 60, 1)
    d.check(page % ("INNER JOIN part", "l.id < ?"), [0, 15, 20, 10], 14, 1)
    d.check(page % ("INNER JOIN few", "l.n > ?"), [0, 0, 20, 10])  # The first 60 rows do not fill this page.
    d.check(page % ("LEFT JOIN part", "p.id = ?"), [0, 3, 5, 0])
    d.check("SELECT l.id, (SELECT name FROM part WHERE id = l.part) FROM ~line l ORDER BY day LIMIT 20", None, 20, 1)
    tied = "SELECT * FROM ~line l JOIN part p ON p.id = l.part ORDER BY n DESC LIMIT 10 OFFSET ?"
    for offset in 0, 10:
        assert d.check(tied, [offset], 40, 1)["remote"][0]["bytes"] < 4000
    d.check("SELECT count(*) FROM ~there t LEFT JOIN few USING (id) LIMIT 2")


@scenario(start=False)
def writes_send_their_parts(ctx):
    d = Databases(ctx)
    for sql, params, rows in (
            ("INSERT INTO few SELECT n, count(*) FROM ~line WHERE id > ? GROUP BY n "
             "ON CONFLICT DO UPDATE SET x = excluded.x + ?", [10, 5], 7),
            ("UPDATE few SET x = (SELECT max(id) FROM ~line WHERE n = ?) WHERE id = ?", [1, 2], 1),
            ("UPDATE few SET x = (SELECT count(*) FROM ~line WHERE part = few.id AND n > ?)", [2], 8),
            ("UPDATE few SET x = l.id FROM ~line l WHERE l.n = few.id AND substr(day, 1, 9) = ? AND l.id < 8",
             ["2000-01-0"], 7),
            ("DELETE FROM few AS f WHERE NOT EXISTS (SELECT 1 FROM ~line WHERE part = f.x AND id > ?)", [5703], 8),
            ("INSERT INTO few SELECT l.id, name FROM ~line l JOIN part p ON p.id = part WHERE full_name LIKE ?",
             ["% 123_"], 10),
            ("INSERT INTO few SELECT l.id, 0 FROM ~line l JOIN here h ON h.id = l.part ORDER BY l.id DESC LIMIT 5",
             None, None),
            ("UPDATE few SET x = (SELECT sum((SELECT count(*) FROM ~there WHERE id = many.id)) FROM many)", None, 9),
            ("UPDATE few SET x = (SELECT count(*) FROM many CROSS JOIN ~line USING (id) WHERE doc ->> 'a')",
             None, None),
            ("CREATE TABLE copy AS SELECT day, sum(n) FROM ~line WHERE id < ? GROUP BY day", [4], 3)):
        d.check(sql, params, rows)
        d.check("SELECT * FROM few")
    d.check("SELECT * FROM copy")
    d.check("SELECT sql FROM sqlite_schema WHERE name = 'copy'")


@scenario(start=False)
def quoted_table_names_are_pushed_down_alike(ctx):
    d = Databases(ctx)
    join = 'SELECT "~line"."id" FROM "~line" INNER JOIN "part" ON ("~line"."part" = "part"."id") '
    d.check(join + 'WHERE "~line"."full_name" LIKE ?', ["% 123_"], 10, 1)
    d.check(join + 'ORDER BY "~line"."id" DESC LIMIT 5', None, 10, 1)
    d.check('SELECT (SELECT count(*) FROM "~line" WHERE "~line"."part" = few.id) AS n FROM few', None, 3, 1)
    d.check(join + 'WHERE ("~line"."id" < 4 AND EXISTS(SELECT 1 FROM "~line" U0 WHERE U0."part" = ("~line"."n")))',
            None, 6, 2)


@scenario(start=False)
def a_remote_group_evaluates_parts(ctx):
    g = Group(ctx, 2)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, k TEXT); ALTER TABLE t PARTITION BY (id)")
    g.ok(NUMBERS % 100 + "INSERT INTO t SELECT i, '0' || (i % 2) FROM n")
    near = ctx.cluster(replicas=0, settings=knows(g[1])).start()
    near.ok("CREATE TABLE one(k INT); INSERT INTO one VALUES (1)")
    for sql, value in (("SELECT (SELECT count(*) FROM ~t WHERE id > ?) FROM one", 90),
                       ("SELECT (SELECT count(*) FROM ~t WHERE k = one.k AND id > ?) FROM one", 45),
                       ("SELECT id FROM one, ~t WHERE 2 * id = ?", 5),
                       ("SELECT id FROM ~t LEFT JOIN one USING (k) WHERE id > ? ORDER BY id LIMIT 1", 11)):
        response = near.ok(sql.replace("~", address(g[1]) + "@"), [10])
        assert (response["rows"], response["remote"][0]["rows"]) == ([[value]], 1), sql
