"""Random queries name their tables in every way that SQL has, and "as_of" must find each of those tables."""
import random

from support.harness import scenario

TABLES = ["t", "u", "with", "window", "recursive", "materialized"]
NAMES = TABLES + ["view1", "view2"]  # also those of CTEs and windows


def quoted(dice, name):
    return dice.choice([name, name, name.upper(), '"%s"' % name, "[%s]" % name, "`%s`" % name, "'%s'" % name])


def table(dice):
    return dice.choice(["", "", "", "main.", '"main" . ']) + quoted(dice, dice.choice(NAMES))


def source(dice, depth):
    if depth > 0 and dice.random() < 0.3:
        return "(%s)" % select(dice, depth - 1)
    return dice.choice(["%s", "%s", "(%s)"]) % table(dice)


def scalar(dice, depth):
    if depth == 0:
        return dice.choice(["1", "3 IS DISTINCT FROM 2", "(2 IN (1, 2))"])
    return dice.choice(["(SELECT sum(k) FROM (%s))" % select(dice, depth - 1), "(2 IN %s)" % table(dice), "1"])


def simple_select(dice, depth):
    join = dice.choice([", {} y", " LEFT JOIN {} y USING (k)", " NATURAL JOIN {}", " JOIN {} y ON y.k IN (1, 2), {} z"])
    sql = "SELECT ifnull(sum(x.k), 0) * 3 + %s k FROM %s x" % (scalar(dice, depth), source(dice, depth))
    if dice.random() < 0.6:
        sql += join.format(source(dice, depth), source(dice, 0))
    if dice.random() < 0.15:
        sql += " WINDOW w AS (), %s AS (ORDER BY %s)" % (dice.choice(NAMES), scalar(dice, depth))
    return sql


def select(dice, depth):
    sql = simple_select(dice, depth)
    if depth > 0 and dice.random() < 0.5:
        ctes = [quoted(dice, name) + dice.choice([" AS", "(k) AS", " AS MATERIALIZED", " AS NOT MATERIALIZED"]) +
                " (%s)" % dice.choice(["SELECT 2 k", select(dice, depth - 1)]) for name in dice.sample(NAMES, 2)]
        sql = dice.choice(["WITH ", "WITH RECURSIVE "]) + ", ".join(ctes) + " " + sql
    if dice.random() < 0.3:
        sql += " UNION " + simple_select(dice, 0) + dice.choice(["", " ORDER BY 1 COLLATE NOCASE"])
    return sql + (" LIMIT 1 + " + scalar(dice, depth) if dice.random() < 0.3 else "")


@scenario(replicas=0)
def random_queries_show_the_earlier_rows(c):
    dice = random.Random(1)
    c.ok("START FEED")
    c.ok(";".join('CREATE TABLE "{}" AS SELECT 2 k UNION SELECT {}'.format(t, 3 + i) for i, t in enumerate(TABLES)))
    then = c.ok("CREATE VIEW view1 AS WITH u AS (SELECT * FROM t) SELECT * FROM u; "
                "CREATE VIEW view2(k) AS SELECT k FROM view1 JOIN [with] USING (k)")["lsn"]
    queries = [select(dice, dice.choice([1, 1, 2])).replace(" ", dice.choice([" ", "/**/", " \v", "--\n"]))
               for _ in range(150)]
    valid = [(sql, answer.rows) for sql in queries if (answer := c.query(sql)).code is None]
    assert len(valid) > 100
    c.ok(";".join('DELETE FROM "%s"' % t for t in TABLES))
    for sql, rows in valid:
        assert c.query(sql, as_of=then).rows == rows, sql
