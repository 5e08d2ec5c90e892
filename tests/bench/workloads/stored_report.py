"""The small transactions of whole_rows.py, beside a report that sums another table and stores its result."""
from __future__ import annotations

from workloads.databases import Database
from workloads.sessions import Session
from workloads.whole_rows import WholeRows

ACCOUNTS, SALES, AMOUNT = 1000, 100000, 7


class StoredReport(WholeRows):
    def __init__(self, db: Database) -> None:
        super().__init__(db, ACCOUNTS)
        self.reports = 0  # those acknowledged
        db.create("sale", "id INTEGER PRIMARY KEY, amount INT")
        db.create("sales_report", "id %s, total BIGINT" % db.GENERATED_KEY)
        db.insert("sale", ((key, AMOUNT) for key in range(SALES)))
        db.query(db.ANALYZE + " sale")

    async def report(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        (total,), = await s.fetch("SELECT sum(amount) FROM sale WHERE id < ?", SALES)
        s.add("INSERT INTO sales_report(total) VALUES (?)", total)
        await s.fetch("COMMIT")
        self.reports += 1

    def broken_conditions(self) -> list[str]:
        are_stored = self.db.query("SELECT total FROM sales_report") == [[SALES * AMOUNT]] * self.reports
        return super().broken_conditions() + ([] if are_stored else ["each acknowledged report has the right total"])
