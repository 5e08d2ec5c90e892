"""Order entry: the five transactions of TPC-C in its mix, on smaller tables and without think time.

The figures are not TPC-C results. Only PostgreSQL receives the FOR UPDATE clauses.
"""
from __future__ import annotations

import time
from random import Random
from typing import Any

from bench_cluster import BenchError
from workloads import order_entry_data as data
from workloads.databases import Database
from workloads.order_entry_data import CUSTOMERS, DISTRICTS, ITEMS, SURNAMES, WAREHOUSES, popular
from workloads.sessions import Session

DISTRICT = " WHERE w = ? AND d = ?"
CUSTOMER, ORDER = DISTRICT + " AND c = ?", DISTRICT + " AND o = ?"
UNKNOWN_ITEM, LABEL_LENGTH = ITEMS.stop, 24


class Transaction:
    """One attempt. Its number determines its input, so that a retry has the same."""

    def __init__(self, session: Session, warehouse: int, number: int) -> None:
        self.session, self.number, self.dice = session, number, Random(number)
        self.w, self.d, self.now = warehouse, self.dice.choice(DISTRICTS), int(time.time())
        self.ending = "COMMIT"

    def warehouse(self, remote_share: float) -> int:
        is_remote = self.dice.random() < remote_share
        return self.dice.choice([w for w in WAREHOUSES if w != self.w]) if is_remote else self.w

    async def customer(self, w: int, d: int, locking: str = "") -> list[Any]:
        select = "SELECT c, credit, balance, discount, forename, surname, address FROM customer"
        if self.dice.random() < 0.6:
            rows = await self.session.fetch(select + DISTRICT + " AND surname = ? ORDER BY forename" + locking,
                                            w, d, "name %d" % popular(self.dice, SURNAMES))
        else:
            rows = await self.session.fetch(select + CUSTOMER + locking, w, d, popular(self.dice, CUSTOMERS))
        return rows[(len(rows) - 1) // 2]

    def basket(self) -> list[tuple[int, int]]:
        """Suppliers and items, sorted so that row locks cannot deadlock. One basket in 100 has an unknown item."""
        size = self.dice.randint(5, 15)
        suppliers = {UNKNOWN_ITEM: self.w} if self.dice.random() < 0.01 else {}
        while len(suppliers) < size:
            suppliers[popular(self.dice, ITEMS)] = self.warehouse(0.01)
        return sorted((supplier, i) for i, supplier in suppliers.items())

    async def new_order(self) -> None:
        s, w, d, c, basket = self.session, self.w, self.d, popular(self.dice, CUSTOMERS), self.basket()

        def look_up(supplier: int, i: int) -> Any:
            return (s.add("SELECT price, name, notes FROM item WHERE i = ?", i),
                    s.add("SELECT quantity, substr(labels, ?, 24), notes FROM stock WHERE w = ? AND i = ? FOR UPDATE",
                          1 + LABEL_LENGTH * (d - 1), supplier, i))

        s.add("SELECT tax, discount, credit, surname FROM customer JOIN warehouse ON warehouse.w = customer.w "
              "WHERE customer.w = ? AND d = ? AND c = ?", w, d, c)
        district = s.add("SELECT next_order, tax FROM district" + DISTRICT + " FOR UPDATE", w, d)
        found = [look_up(*entry) for entry in basket] if s.is_batched else []
        await s.flush()
        (o, _), = district
        s.add("UPDATE district SET next_order = ?" + DISTRICT, o + 1, w, d)
        s.add("INSERT INTO orders VALUES (?, ?, ?, ?, ?, ?, ?, NULL)", w, d, o, c, len(basket),
              int(all(supplier == w for supplier, _ in basket)), self.now)
        s.add("INSERT INTO new_order VALUES (?, ?, ?)", w, d, o)
        for line, (supplier, i) in enumerate(basket):
            if not s.is_batched:
                found.append(look_up(supplier, i))
                await s.flush()
            item, stock = found[line]
            if not item:
                self.ending = "ROLLBACK"
                return
            price, (quantity, label, _), count = item[0][0], stock[0], self.dice.randint(1, 10)
            quantity += data.REFILL * (quantity - count < data.LOW_STOCK) - count
            s.add("UPDATE stock SET quantity = ?, sold = sold + ?, sales = sales + 1, remote_sales = remote_sales + ? "
                  "WHERE w = ? AND i = ?", quantity, count, int(supplier != w), supplier, i)
            s.add("INSERT INTO order_line VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, NULL)",
                  w, d, o, line, supplier, i, count, count * price, label)

    async def payment(self) -> None:
        s, w, d, amount = self.session, self.w, self.d, self.dice.randint(100, 500000)
        payer_w = self.warehouse(0.15)
        payer_d = d if payer_w == w else self.dice.choice(DISTRICTS)
        s.add("UPDATE warehouse SET income = income + ? WHERE w = ?", amount, w)
        warehouse = s.add("SELECT name, address FROM warehouse WHERE w = ?", w)
        s.add("UPDATE district SET income = income + ?" + DISTRICT, amount, w, d)
        district = s.add("SELECT name, address FROM district" + DISTRICT, w, d)
        c, credit, *_ = await self.customer(payer_w, payer_d, " FOR UPDATE")
        update = "UPDATE customer SET payments = payments + 1, paid = paid + ?, balance = balance - ?"
        if credit == "good":
            s.add(update + CUSTOMER, amount, amount, payer_w, payer_d, c)
        else:
            s.add(update + ", notes = substr(? || notes, 1, 500)" + CUSTOMER, amount, amount,
                  "paid %d at %d/%d; " % (amount, w, d), payer_w, payer_d, c)
        s.add("INSERT INTO history VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", w, self.number, d, payer_w, payer_d, c, amount,
              self.now, warehouse[0][0] + ", " + district[0][0])

    async def delivery(self) -> None:
        s, w, carrier = self.session, self.w, self.dice.randint(1, 10)
        for districts in s.batches(DISTRICTS):
            oldest = {d: s.add("SELECT o FROM new_order" + DISTRICT + " ORDER BY o LIMIT 1 FOR UPDATE", w, d)
                      for d in districts}
            await s.flush()
            bills = []
            for d, o in [(d, o) for d in districts for o, in oldest[d]]:
                s.add("DELETE FROM new_order" + ORDER, w, d, o)
                buyer = s.add("SELECT c FROM orders" + ORDER, w, d, o)
                s.add("UPDATE orders SET carrier = ?" + ORDER, carrier, w, d, o)
                s.add("UPDATE order_line SET delivered = ?" + ORDER, self.now, w, d, o)
                bills.append((d, buyer, s.add("SELECT sum(amount) FROM order_line" + ORDER, w, d, o)))
            await s.flush()
            for d, buyer, total in bills:
                s.add("UPDATE customer SET deliveries = deliveries + 1, balance = balance + ?" + CUSTOMER,
                      total[0][0], w, d, buyer[0][0])

    async def order_status(self) -> None:
        s, w, d = self.session, self.w, self.d
        c, *_ = await self.customer(w, d)
        (o, count, *_), = await s.fetch(
            "SELECT o, line_count, created, carrier FROM orders" + CUSTOMER + " ORDER BY o DESC LIMIT 1", w, d, c)
        lines = await s.fetch("SELECT supplier, i, quantity, amount, delivered FROM order_line" + ORDER, w, d, o)
        if len(lines) != count:
            raise BenchError("a transaction saw %d of an order's %d lines" % (len(lines), count))

    async def stock_level(self) -> None:
        s, w, d = self.session, self.w, self.d
        (end,), = await s.fetch("SELECT next_order FROM district" + DISTRICT, w, d)
        s.add("SELECT count(DISTINCT stock.i) FROM order_line l JOIN stock ON stock.w = l.w AND stock.i = l.i "
              "WHERE l.w = ? AND d = ? AND o >= ? AND o < ? AND stock.quantity < ?",
              w, d, end - 20, end, self.dice.randint(10, 20))


READERS = {Transaction.order_status: 4, Transaction.stock_level: 4}
PERCENT = {Transaction.new_order: 45, Transaction.payment: 43, Transaction.delivery: 4} | READERS
MIX = Random(0).sample(list(PERCENT), 100, counts=list(PERCENT.values()))


def warehouse_of(client: int) -> int:
    return WAREHOUSES[client % len(WAREHOUSES)]


class OrderEntry:
    def __init__(self, db: Database) -> None:
        self.db, self.commits = db, dict.fromkeys(PERCENT, 0)
        data.load(db)

    def home(self, client: int) -> str:
        return "warehouse WHERE w = %d" % warehouse_of(client)

    async def transact(self, s: Session, client: int, number: int) -> None:
        kind, transaction = MIX[number % len(MIX)], Transaction(s, warehouse_of(client), number)
        s.add(self.db.BEGIN_READ if kind in READERS and s.mode.declares_read_only else s.mode.begin)
        await kind(transaction)
        await s.fetch(transaction.ending)
        self.commits[kind] += transaction.ending == "COMMIT"

    def broken_conditions(self) -> list[str]:
        orders, payments = self.commits[Transaction.new_order], self.commits[Transaction.payment]
        conditions = data.CONDITIONS | {
            "the orders are those acknowledged": [f"count(*) - {orders} FROM orders WHERE o > {data.FIRST_ORDERS}"],
            "the payments are those acknowledged": [f"count(*) - {payments} FROM history WHERE id >= 0"]}
        return [name for name, queries in conditions.items() if not data.adds_up_to_zero(self.db, queries)]
