"""The tables that most cases use, and the cases that only run some statements on them."""
from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from survey.frame import case, series
from survey.targets import Cluster, Group, Target

SCHEMA = """BEGIN;
CREATE TABLE customers(id INTEGER PRIMARY KEY, name TEXT, city INTEGER);
CREATE TABLE orders(id INTEGER, customer INTEGER REFERENCES customers ON DELETE CASCADE, amount INTEGER, note TEXT,
                    PRIMARY KEY (customer, id));
CREATE INDEX orders_id ON orders(id);
CREATE TABLE history(id INTEGER, customer INTEGER, amount INTEGER, note TEXT, PRIMARY KEY (customer, id));"""
PLACEMENT = """ALTER TABLE customers PARTITION BY (id);
ALTER TABLE orders PARTITION BY (customer);
ALTER TABLE history PARTITION BY (customer);"""
INSERT = "INSERT INTO history VALUES (?, ?, ?, ?)"
TOTALS = "SELECT count(*), sum(amount) FROM orders UNION ALL SELECT count(*), sum(amount) FROM history"


def open_shop(db: Target, n: int, path: str = "/") -> Any:
    """Returns a connection to n orders of n / 10 customers, and to an empty history."""
    c, customers = db.connect(path), max(n // 10, 1)
    c.executescript(SCHEMA + PLACEMENT * isinstance(db, Group) + "COMMIT")
    c.execute("INSERT INTO customers SELECT i, 'customer ' || i, i % 50 FROM " + series(customers))
    c.execute("""INSERT INTO orders SELECT i, 1 + (i - 1) * %d / %d, i * 7919 %% 1000, json_object('number', i)
                 FROM %s""" % (customers, n, series(n)))
    return c


def new_rows(n: int) -> list[tuple[int, int, int, str]]:
    return [(i, i // 10, i % 1000, "note %d" % i) for i in range(n)]


def totals(c: Any) -> Any:
    return c.execute(TOTALS).fetchall()


def in_transaction(*statements: str) -> list[str]:
    return ["BEGIN", *statements, "COMMIT"]


def sql_case(title: str, size: int, statements: Iterable[str] | Callable[[int], Iterable[str]], setup: str = "",
             on: type[Target] = Cluster, path: str = "/") -> None:
    """Times the statements on a shop of n orders. `statements` may be a function of n."""
    @case(title, size, on)
    def work(db: Target, n: int) -> Any:
        c = open_shop(db, n, path)
        c.executescript(setup)
        texts = list(statements(n) if callable(statements) else statements)
        with db.timed():
            results = [c.execute(sql).fetchall() for sql in texts]
        return results, totals(c)
