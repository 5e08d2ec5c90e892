"""A checkout as an ORM sends it: seven round trips, and four generated keys. No two clients share a row."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator
from random import Random

from workloads.databases import Database, Grizzly
from workloads.rounds import CLIENTS
from workloads.sessions import PARALLEL, Rows, Session

LINES, IDLE = 3, 1000
READ_SHOPPER = "SELECT purchases FROM shopper WHERE id = ?"
ADD_PURCHASE = "INSERT INTO purchase(shopper) VALUES (?) RETURNING id"
COUNT_PURCHASE = "UPDATE shopper SET purchases = purchases + 1 WHERE id = ?"


class Checkout:
    def __init__(self, db: Database) -> None:
        self.db = db
        self.purchases: Rows = []  # those acknowledged
        self.lines: Rows = []
        self.counts = [0] * (CLIENTS + IDLE)
        self.dice = Random(0)
        db.create("shopper", "id INTEGER PRIMARY KEY, purchases INT")
        db.create("purchase", "id %s, shopper BIGINT" % db.GENERATED_KEY)
        db.create("purchase_line", "id %s, purchase BIGINT" % db.GENERATED_KEY)
        db.insert("shopper", ((shopper, 0) for shopper in range(CLIENTS + IDLE)))

    def home(self, client: int) -> str:
        return "shopper"

    async def transact(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        await s.fetch(READ_SHOPPER, client)
        (purchase,), = await s.fetch(ADD_PURCHASE, client)
        lines = [s.add("INSERT INTO purchase_line(purchase) VALUES (?) RETURNING id", purchase) for _ in range(LINES)]
        s.add(COUNT_PURCHASE, client)
        await s.fetch("COMMIT")
        self.acknowledge(client, purchase, lines)

    async def transact_at_once(self, s: Session, client: int, number: int) -> None:
        """Needs no result before COMMIT, because SQL finds the purchase's key."""
        add_line = "INSERT INTO purchase_line(purchase) VALUES (%s) RETURNING id" % (self.db.LAST_KEY % "purchase")
        s.add(s.mode.begin)
        s.add(READ_SHOPPER, client)
        purchases = s.add(ADD_PURCHASE, client)
        lines = [s.add(add_line) for _ in range(LINES)]
        s.add(COUNT_PURCHASE, client)
        await s.fetch("COMMIT")
        self.acknowledge(client, purchases[0][0], lines)

    def acknowledge(self, client: int, purchase: int, lines: list[Rows]) -> None:
        self.purchases.append([purchase, client])
        self.lines += [[line, purchase] for (line,), in lines]
        self.counts[client] += 1

    async def single_write(self, s: Session, client: int, number: int) -> None:
        """Changes the value that the client's transaction has read, or takes a generated key beside it."""
        if self.dice.random() < 0.5:
            await s.fetch(COUNT_PURCHASE, client)
            self.counts[client] += 1
        else:
            (purchase,), = await s.fetch(ADD_PURCHASE, client)
            self.purchases.append([purchase, client])

    def broken_conditions(self) -> list[str]:
        expected = {"SELECT * FROM purchase": self.purchases, "SELECT * FROM purchase_line": self.lines,
                    "SELECT * FROM shopper": [list(row) for row in enumerate(self.counts)]}
        return [sql + " returns what was acknowledged"
                for sql, rows in expected.items() if sorted(self.db.query(sql)) != sorted(rows)]


@contextlib.contextmanager
def idle_checkouts(db: Grizzly, have_written: bool) -> Iterator[None]:
    """Keeps a transaction open for each shopper who is not a client."""
    batons = []
    with contextlib.closing(db.session("shopper", PARALLEL)) as s:
        s.is_batched = True
        for shopper in range(CLIENTS, CLIENTS + IDLE):
            s.baton = "null"
            s.add("BEGIN")
            if have_written:
                s.add(ADD_PURCHASE, shopper)
                s.add(COUNT_PURCHASE, shopper)
            s.execute(READ_SHOPPER, shopper)
            batons.append(s.baton)
        yield
        for baton in batons:
            s.baton = baton
            s.add("SELECT 1")  # unlike ROLLBACK, this fails if the transaction was lost during the measurement
            s.execute("ROLLBACK")
