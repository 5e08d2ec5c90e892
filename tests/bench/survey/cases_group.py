"""Partitioned tables in a group of two, through the Python driver."""
from __future__ import annotations

from typing import Any

from survey.frame import case
from survey.shop import INSERT, in_transaction, new_rows, open_shop, sql_case, totals
from survey.targets import Group, Target


def deep_pages(n: int) -> list[str]:
    return ["SELECT * FROM orders ORDER BY id LIMIT 20 OFFSET %d" % (n * tenths // 10) for tenths in range(10)]


def by_keys(n: int) -> list[str]:
    terms = " OR ".join("(customer = %d AND id = %d)" % (i + 1, 10 * i + 1) for i in range(n // 100))
    return ["SELECT sum(amount) FROM orders WHERE " + terms] * 5


sql_case("group: pages with OFFSET", 5000, deep_pages, on=Group)
sql_case("group: first pages that sort with COLLATE", 5000,
         ["SELECT * FROM orders ORDER BY note COLLATE NOCASE LIMIT 20"] * 5,
         "CREATE INDEX orders_note ON orders(note COLLATE NOCASE)", Group)
sql_case("group: aggregates of a join by the key, and of another join", 5000,
         ["SELECT city, sum(amount) FROM orders o JOIN customers c ON c.id = o.%s GROUP BY 1 ORDER BY 1" % column
          for column in ("customer", "amount")], on=Group)
sql_case("group: n / 100 keys joined by OR", 2500, by_keys, on=Group)
sql_case("group: UPDATE and INSERT … SELECT in a parallel transaction", 5000,
         in_transaction("UPDATE orders SET amount = amount + 1", "INSERT INTO history SELECT * FROM orders"),
         on=Group, path="/parallel/")


@case("group: executemany() of INSERTs", 2000, Group)
def insert_many(db: Target, n: int) -> Any:
    c, rows = open_shop(db, 1, "/parallel/"), new_rows(n)
    with db.timed():
        c.execute("BEGIN").executemany(INSERT, rows).execute("COMMIT")
    return totals(c)


def generating_case(title: str, size: int, path: str, key: str, default: str = "0") -> None:
    @case("group: executemany() of %s at %s" % (title, path), size, Group)
    def work(db: Target, n: int) -> Any:
        c, rows = db.connect(path), [(i,) for i in range(n)]
        c.execute("CREATE TABLE events(id INTEGER PRIMARY KEY, customer INTEGER, at DEFAULT %s)" % default)
        if not db.is_baseline:
            c.execute("ALTER TABLE events PARTITION BY (%s)" % key)
        with db.timed():
            c.execute("BEGIN").executemany("INSERT INTO events(customer) VALUES (?)", rows).execute("COMMIT")
        return c.execute("SELECT count(DISTINCT id), sum(customer), count(at) FROM events").fetchall()


generating_case("generated ids", 1000, "/parallel/", "customer")
generating_case("generated ids", 300, "/", "customer")
generating_case("generated keys and times", 300, "/", "id", "CURRENT_TIMESTAMP")


@case("group: executemany() of INSERTs with a subquery", 50, Group)
def look_up_many(db: Target, n: int) -> Any:
    c, rows = open_shop(db, 10 * n, "/parallel/"), [(i, i + 1) for i in range(n)]
    with db.timed():
        c.execute("BEGIN")
        c.executemany("INSERT INTO history VALUES (?1, ?1, (SELECT city FROM customers WHERE id = ?2), '')", rows)
        c.execute("COMMIT")
    return totals(c)
