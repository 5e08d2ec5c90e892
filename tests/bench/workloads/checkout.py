"""A checkout as an ORM sends it: seven round trips, and four generated keys. No two clients share a row."""
from __future__ import annotations

from workloads.databases import Database
from workloads.sessions import Rows, Session

LINES = 3


class Checkout:
    def __init__(self, db: Database, clients: int) -> None:
        self.db = db
        self.purchases: Rows = []  # those acknowledged
        self.lines: Rows = []
        db.create("shopper", "id INTEGER PRIMARY KEY, purchases INT")
        db.create("purchase", "id %s, shopper BIGINT" % db.GENERATED_KEY)
        db.create("purchase_line", "id %s, purchase BIGINT" % db.GENERATED_KEY)
        db.insert("shopper", ((client, 0) for client in range(clients)))

    def session(self, client: int) -> Session:
        return self.db.session("shopper")

    async def transact(self, s: Session, begin: str, client: int, number: int) -> None:
        s.add(begin)
        await s.fetch("SELECT purchases FROM shopper WHERE id = ?", client)
        (purchase,), = await s.fetch("INSERT INTO purchase(shopper) VALUES (?) RETURNING id", client)
        lines = [s.add("INSERT INTO purchase_line(purchase) VALUES (?) RETURNING id", purchase) for _ in range(LINES)]
        s.add("UPDATE shopper SET purchases = purchases + 1 WHERE id = ?", client)
        await s.fetch("COMMIT")
        self.purchases.append([purchase, client])
        self.lines += [[line, purchase] for (line,), in lines]

    def broken_conditions(self) -> list[str]:
        expected = {"SELECT * FROM purchase": self.purchases, "SELECT * FROM purchase_line": self.lines,
                    "SELECT sum(purchases) FROM shopper": [[len(self.purchases)]]}
        return [sql + " returns what was acknowledged"
                for sql, rows in expected.items() if sorted(self.db.query(sql)) != sorted(rows)]
