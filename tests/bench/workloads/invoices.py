"""The statements of a checkout on partitioned tables, whose generated ids come from a partition's writer."""
from __future__ import annotations

from workloads.checkout import LINES
from workloads.databases import Database
from workloads.rounds import CLIENTS
from workloads.sessions import Rows, Session


class Invoices:
    def __init__(self, db: Database) -> None:
        self.db = db
        self.lines: Rows = []  # those acknowledged
        db.create("tenant", "id INTEGER PRIMARY KEY, invoices INT", "PARTITION BY (id)")
        db.create("invoice", "id %s, tenant INT" % db.GENERATED_KEY, "PARTITION BY (tenant)")
        db.create("invoice_line", "id %s, tenant INT, invoice BIGINT" % db.GENERATED_KEY, "PARTITION BY (tenant)")
        db.insert("tenant", ((tenant, 0) for tenant in range(CLIENTS)))

    def home(self, client: int) -> str:
        return "tenant WHERE id = %d" % client

    async def transact(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        s.add("SELECT invoices FROM tenant WHERE id = ?", client)
        (invoice,), = await s.fetch("INSERT INTO invoice(tenant) VALUES (?) RETURNING id", client)
        lines = [s.add("INSERT INTO invoice_line(tenant, invoice) VALUES (?, ?) RETURNING id", client, invoice)
                 for _ in range(LINES)]
        s.add("UPDATE tenant SET invoices = invoices + 1 WHERE id = ?", client)
        await s.fetch("COMMIT")
        self.lines += [[line, client, invoice] for (line,), in lines]

    def broken_conditions(self) -> list[str]:
        expected = {"SELECT * FROM invoice_line": self.lines,
                    "SELECT sum(invoices) FROM tenant": [[len(self.lines) // LINES]]}
        return [sql + " returns what was acknowledged"
                for sql, rows in expected.items() if sorted(self.db.query(sql)) != sorted(rows)]
