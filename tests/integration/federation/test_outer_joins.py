"""An outer join keeps the rows that fail its ON clause, although SQLite may offer that clause to their table's scan."""
import itertools
import sqlite3

from support.federation import address, two
from support.group import Group
from support.harness import scenario

A = "CREATE TABLE a(id INTEGER PRIMARY KEY, x INT, t TEXT);"
A_ROWS = "INSERT INTO a VALUES (1, 1, 'one'), (2, NULL, NULL), (3, 3, 'three'), (4, 1, 'four');"
B = "CREATE TABLE b(id INTEGER PRIMARY KEY, y INT);"
B_ROWS = "INSERT INTO b VALUES (1, 1), (2, 2), (3, 9);"

CONDITIONS = [
    "x IS NOT NULL", "x NOTNULL", "x NOT NULL", "x IS DISTINCT FROM NULL", "x IS NULL", "x IS 1", "x IS NOT 1", "x = 1",
    "a.id = 1", "x <> 1", "1 != x", "x < 3", "x >= 3", "x BETWEEN 2 AND 3", "x IN (1, 2)", "x IN (SELECT 3)",
    "(x, t) = (1, 'one')", "(x, t) > (1, 'g')", "(x, t) IN (SELECT 1, 'one')", "t LIKE 'o%'", "t GLOB 't*'",
    "like('%e', t)", "(x = 1 OR x = 2)", "(x < 1 OR x = 1)", "(x NOTNULL OR t LIKE 'o%')", "likely(x NOTNULL)",
]
# ~ stands before the table that is partitioned, or in another cluster.
JOINS = [
    "~a LEFT JOIN b ON {}", "~a RIGHT JOIN b ON {}", "~a FULL JOIN b ON {}", "b LEFT JOIN ~a ON {}",
    "b RIGHT JOIN ~a ON {}", "b FULL JOIN ~a ON {}", "~a FULL JOIN b ON {} WHERE a.id > 0",
    "b c JOIN ~a ON a.id = c.y LEFT JOIN b ON {}", "(SELECT * FROM ~a) a LEFT JOIN b ON {}",
]
ALL_IDS = "SELECT a.id FROM ~a LEFT JOIN b ON b.y = a.id AND a.x IS NOT NULL"


def check_joins(c, prefix):
    db = sqlite3.connect(":memory:")
    db.executescript(A + B + A_ROWS + B_ROWS)
    for join, condition in itertools.product(JOINS, CONDITIONS):
        sql = "SELECT a.id, b.id FROM %s ORDER BY 1, 2" % join.format("b.y = a.id AND " + condition)
        assert c.query(sql.replace("~", prefix)).rows == list(map(list, db.execute(sql.replace("~", "")))), sql
    without_space = "SELECT count(*) FROM ~a JOIN b c ON c.id = ?1LEFT JOIN b ON b.y = a.id AND x NOTNULL"
    assert c.query(without_space.replace("~", prefix), [1]).value == 4
    assert c.ok("DELETE FROM b WHERE id NOT IN (%s)" % ALL_IDS.replace("~", prefix))["rows_affected"] == 0


@scenario(start=False)
def a_remote_table_keeps_its_rows(ctx):
    near, far = two(ctx)
    far.ok(A + A_ROWS)
    near.ok(B + B_ROWS)
    check_joins(near, address(far) + "@")


@scenario(start=False)
def a_partitioned_table_keeps_its_rows(ctx):
    g = Group(ctx, 2)
    g.ok(A + B + "ALTER TABLE a PARTITION BY (id); ALTER TABLE b PARTITION BY (id)")
    g.ok(A_ROWS + B_ROWS)
    check_joins(g, "")
    g.ok("CREATE VIEW v AS " + ALL_IDS.replace("~", ""))
    for _ in "a new plan", "a cached one":
        assert g.query("SELECT id FROM v ORDER BY 1").rows == [[1], [2], [3], [4]]
