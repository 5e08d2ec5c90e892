"""The features of SQL on one cluster, through the Python driver."""
from __future__ import annotations

from typing import Any

from survey.frame import case, series
from survey.shop import in_transaction, open_shop, sql_case, totals
from survey.targets import Cluster, Target

TRIGGER = """CREATE TRIGGER keep AFTER UPDATE ON orders
             BEGIN INSERT INTO history VALUES (OLD.id, OLD.customer, OLD.amount, OLD.note); END"""
VIEW = """CREATE VIEW sales AS SELECT c.id, c.name, sum(o.amount) AS total
          FROM customers c JOIN orders o ON o.customer = c.id GROUP BY c.id"""
REBUILD = in_transaction("CREATE TABLE new_orders(id INTEGER PRIMARY KEY, customer, amount NOT NULL, note)",
                         "INSERT INTO new_orders SELECT * FROM orders", "DROP TABLE orders",
                         "ALTER TABLE new_orders RENAME TO orders")

sql_case("sql: a window function", 5000,
         ["SELECT max(r) FROM (SELECT rank() OVER (PARTITION BY customer ORDER BY amount) AS r FROM orders)"])
sql_case("sql: JSON functions", 10000, ["SELECT sum(json_set(note, '$.a', amount) ->> 'number') FROM orders"])
sql_case("sql: a view that groups a join", 10000, ["SELECT * FROM sales ORDER BY total, id LIMIT 20"], VIEW)
sql_case("sql: an UPDATE with RETURNING", 5000, ["UPDATE orders SET amount = 1 RETURNING amount"])
sql_case("sql: an UPDATE with a trigger", 5000, ["UPDATE orders SET amount = 1"], TRIGGER)
sql_case("sql: a DELETE that cascades", 5000, ["DELETE FROM customers WHERE city < 25"])
sql_case("sql: a table rebuild", 10000, REBUILD)
sql_case("sql: DROP COLUMN and VACUUM", 10000, ["ALTER TABLE orders DROP COLUMN note", "VACUUM"])
sql_case("sql: 20 single writes to a temporary table of n rows", 3000,
         ["UPDATE picked SET amount = 0 WHERE rowid = %d" % i for i in range(20)],
         "CREATE TEMP TABLE picked AS SELECT * FROM orders")
sql_case("sql: fill and search an FTS5 table", 3000,
         ["INSERT INTO docs SELECT note FROM orders", "SELECT count(*) FROM docs('number 1*')"],
         "CREATE VIRTUAL TABLE docs USING fts5(note)")

for url_path in "/", "/parallel/", "/read-committed/":
    sql_case("sql: UPDATE and INSERT … SELECT in a transaction at " + url_path, 5000,
             in_transaction("UPDATE orders SET amount = amount + 1", "INSERT INTO history SELECT * FROM orders"),
             path=url_path)
    sql_case("sql: UPDATE a fifth of the rows in a transaction at " + url_path, 3000,
             in_transaction("UPDATE orders SET amount = 0 WHERE id % 5 = 0"), path=url_path)


@case("sql: IN lists of n parameters in a parallel transaction", 3000)
def long_lists(db: Target, n: int) -> Any:
    c, condition, ids = open_shop(db, n, "/parallel/"), "id IN (%s)" % ",".join("?" * n), list(range(n))
    with db.timed():
        c.execute("BEGIN")
        before = c.execute("SELECT sum(amount) FROM orders WHERE " + condition, ids).fetchall()
        c.execute("UPDATE orders SET amount = 0 WHERE " + condition, ids).execute("COMMIT")
    return before, totals(c)


@case("sql: write and read rows of 200 columns", 100)
def wide_rows(db: Target, n: int) -> Any:
    c, rows = db.connect(), [list(range(i, i + 200)) for i in range(n)]
    c.execute("CREATE TABLE wide(%s)" % ",".join("c%d" % i for i in range(200)))
    with db.timed():
        c.execute("BEGIN").executemany("INSERT INTO wide VALUES (%s)" % ",".join("?" * 200), rows).execute("COMMIT")
        return c.execute("SELECT * FROM wide").fetchall()


@case("sql: executemany() of UPDATEs at /read-committed/", 500)
def update_many(db: Target, n: int) -> Any:
    c, ids = open_shop(db, n, "/read-committed/"), [(i,) for i in range(n)]
    with db.timed():
        c.execute("BEGIN").executemany("UPDATE orders SET amount = 0 WHERE id = ?", ids).execute("COMMIT")
    return totals(c)


@case("sql: FOR UPDATE of a fifth of the rows, against a plain read", 3000, baseline=Cluster)
def lock_rows(db: Target, n: int) -> Any:
    c, clause = open_shop(db, n, "/parallel/"), "" if db.is_baseline else " FOR UPDATE"
    with db.timed():
        c.execute("BEGIN")
        rows = c.execute("SELECT id FROM orders WHERE id % 5 = 0 ORDER BY amount, id LIMIT 9999" + clause).fetchall()
        c.execute("UPDATE customers SET city = 0 WHERE id = 1").execute("COMMIT")
    return rows


@case("sql: nearest of n vectors, against a scan of their bytes", 2000, baseline=Cluster)
def vectors(db: Target, n: int) -> Any:
    c = db.connect()
    c.execute("CREATE TABLE film(id INTEGER PRIMARY KEY, embedding F32_BLOB(128))")
    c.execute("INSERT INTO film SELECT i, vector('[' || i || repeat(', 1', 127) || ']') FROM " + series(n))
    rank = "embedding <> ?" if db.is_baseline else "vector_distance_l2(embedding, ?)"
    wanted = c.execute("SELECT embedding FROM film WHERE id % ? = 0", [n // 10]).fetchall()
    with db.timed():
        return [c.execute("SELECT id FROM film ORDER BY %s LIMIT 1" % rank, row).fetchall() for row in wanted]
