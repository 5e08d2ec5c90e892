"""The tables of the order entry workload, their first rows, and the conditions that they must always meet.

The columns w, d, c, o and i hold the number of a warehouse, district, customer, order and item. Money is in cents.
"""
from __future__ import annotations

import itertools
from random import Random

from workloads.databases import COPIED, Database

WAREHOUSES, DISTRICTS, CUSTOMERS, ITEMS, SURNAMES = (range(1, count + 1) for count in (4, 10, 300, 10000, 100))
FIRST_ORDERS, FIRST_DELIVERIES = len(CUSTOMERS), 210  # in each district
FIRST_PAYMENT = 1000  # of each customer
LOW_STOCK, REFILL = 10, 91
TABLES = {
    "item": "i INTEGER PRIMARY KEY, price INT, name TEXT, notes TEXT",
    "warehouse": "w INTEGER PRIMARY KEY, income BIGINT, tax INT, name TEXT, address TEXT",
    "stock": "w INT, i INT, quantity INT, sold INT, sales INT, remote_sales INT, labels TEXT, notes TEXT, "
             "PRIMARY KEY(w, i)",
    "district": "w INT, d INT, income BIGINT, next_order INT, tax INT, name TEXT, address TEXT, PRIMARY KEY(w, d)",
    "customer": "w INT, d INT, c INT, balance BIGINT, paid BIGINT, payments INT, deliveries INT, discount INT, "
                "credit TEXT, surname TEXT, forename TEXT, address TEXT, notes TEXT, PRIMARY KEY(w, d, c)",
    "history": "w INT, id BIGINT, d INT, payer_w INT, payer_d INT, c INT, amount INT, created BIGINT, notes TEXT, "
               "PRIMARY KEY(w, id)",
    "orders": "w INT, d INT, o INT, c INT, line_count INT, is_local INT, created BIGINT, carrier INT, "
              "PRIMARY KEY(w, d, o)",
    "new_order": "w INT, d INT, o INT, PRIMARY KEY(w, d, o)",
    "order_line": "w INT, d INT, o INT, line INT, supplier INT, i INT, quantity INT, amount INT, label TEXT, "
                  "delivered BIGINT, PRIMARY KEY(w, d, o, line)"}

DELIVERED = "orders JOIN order_line USING (w, d, o) WHERE delivered IS NOT NULL"
# Each condition lists queries of a key and a number. For every key, the numbers must add up to zero.
# The numbered conditions are those of TPC-C. The 11th also counts the deliveries, so that it holds after a run.
CONDITIONS = {
    "1: a warehouse's income is that of its districts": ["w, income FROM warehouse", "w, -income FROM district"],
    "2: a district knows its last order": [
        "w, d, 1 - next_order FROM district", "w, d, max(o) FROM orders GROUP BY w, d"],
    "2: the last order is delivered last": [
        "w, d, max(o - next_order) + 1 FROM new_order JOIN district USING (w, d) GROUP BY w, d"],
    "3: new orders have no gaps": ["w, d, max(o) + 1 - min(o) - count(*) FROM new_order GROUP BY w, d"],
    "4 and 6: each order has all its lines": [
        "w, d, o, -line_count FROM orders", "w, d, o, count(*) FROM order_line GROUP BY w, d, o"],
    "5: the orders without a carrier are the new ones": [
        "w, d, o, 1 FROM orders WHERE carrier IS NULL", "w, d, o, -1 FROM new_order"],
    "7: only their lines are undelivered": [
        "w, d, o, -line_count FROM orders WHERE carrier IS NULL",
        "w, d, o, count(*) FROM order_line WHERE delivered IS NULL GROUP BY w, d, o"],
    "8: a warehouse's income is in the history": ["w, -income FROM warehouse", "w, amount FROM history"],
    "9: a district's income is in the history": ["w, d, -income FROM district", "w, d, amount FROM history"],
    "10: a balance follows from deliveries and the history": [
        "w, d, c, balance FROM customer", "payer_w, payer_d, c, amount FROM history",
        f"w, d, c, -sum(amount) FROM {DELIVERED} GROUP BY w, d, c"],
    "11: an order is new or delivered": [
        f"w, d, {FIRST_DELIVERIES} - count(*) FROM orders GROUP BY w, d", "w, d, 1 FROM new_order",
        "w, d, deliveries FROM customer"],
    "12: a balance follows from deliveries and payments": [
        "w, d, c, balance + paid FROM customer", f"w, d, c, -sum(amount) FROM {DELIVERED} GROUP BY w, d, c"],
    "the stock has sold what was ordered": [
        "w, i, -sold FROM stock", f"supplier, i, sum(quantity) FROM order_line WHERE o > {FIRST_ORDERS} GROUP BY 1, 2"],
    "no update of a quantity was lost": [f"w, i, (quantity + sold - {LOW_STOCK} - i) % {REFILL} FROM stock"]}


def popular(dice: Random, among: range) -> int:
    """TPC-C's non-uniform choice, scaled to these tables."""
    bits = {SURNAMES: 5, CUSTOMERS: 7, ITEMS: 10}[among]
    return among[(dice.getrandbits(bits) | dice.choice(among)) % len(among)]


def load(db: Database) -> None:
    dice = Random(0)

    def texts(*lengths: int) -> list[str]:
        return [dice.randbytes(length // 2).hex() for length in lengths]

    for table, columns in TABLES.items():
        db.create(table, columns, COPIED if table == "item" else "PARTITION BY (w)")
    db.query("CREATE INDEX customer_name ON customer(w, d, surname, forename)")
    db.query("CREATE INDEX orders_customer ON orders(w, d, c, o)")
    districts, income = list(itertools.product(WAREHOUSES, DISTRICTS)), FIRST_PAYMENT * len(CUSTOMERS)
    customers = list(itertools.product(WAREHOUSES, DISTRICTS, CUSTOMERS))
    orders = [(w, d, o, c, dice.randint(5, 15), 1, 1, 1 if o <= FIRST_DELIVERIES else None)
              for w, d in districts for o, c in enumerate(dice.sample(CUSTOMERS, FIRST_ORDERS), 1)]
    db.insert("item", ((i, dice.randint(100, 10000), *texts(20, 38)) for i in ITEMS))
    db.insert("warehouse", ((w, income * len(DISTRICTS), dice.randrange(2000), *texts(8, 56)) for w in WAREHOUSES))
    db.insert("stock", ((w, i, LOW_STOCK + i % REFILL, 0, 0, 0, *texts(240, 38)) for w in WAREHOUSES for i in ITEMS))
    db.insert("district", ((w, d, income, FIRST_ORDERS + 1, dice.randrange(2000), *texts(8, 56)) for w, d in districts))
    db.insert("customer", (
        (w, d, c, -FIRST_PAYMENT, FIRST_PAYMENT, 1, 0, dice.randrange(5000), "good" if dice.randrange(10) else "bad",
         "name %d" % (c if c in SURNAMES else popular(dice, SURNAMES)), *texts(12, 72, 400)) for w, d, c in customers))
    db.insert("history", ((w, number, d, w, d, c, FIRST_PAYMENT, 1, *texts(18))
                          for number, (w, d, c) in enumerate(customers, -len(customers))))
    db.insert("orders", orders)
    db.insert("new_order", ((w, d, o) for w, d, o, *_, carrier in orders if not carrier))
    db.insert("order_line", (
        (w, d, o, line, w, dice.choice(ITEMS), 5, 0 if carrier else dice.randrange(1, 10 ** 6), *texts(24), carrier)
        for w, d, o, _, count, _, _, carrier in orders for line in range(count)))
    db.query(db.ANALYZE)


def adds_up_to_zero(db: Database, queries: list[str]) -> bool:
    sums: dict[tuple[int, ...], int] = {}
    for query in queries:
        for *key, number in db.query("SELECT " + query):
            sums[tuple(key)] = sums.get(tuple(key), 0) + number
    return not any(sums.values())
