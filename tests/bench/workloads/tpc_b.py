"""The transaction of pgbench, after TPC-B: six round trips, and ten branches for which the clients compete."""
from __future__ import annotations

from random import Random

from workloads.databases import Database
from workloads.sessions import Session

BRANCHES, TELLERS, ACCOUNTS = 10, 100, 1000000
TABLES = {"branch": BRANCHES, "teller": TELLERS, "account": ACCOUNTS}


class TpcB:
    def __init__(self, db: Database) -> None:
        self.db, self.dice = db, Random(0)
        self.count = self.total = 0  # of the acknowledged transactions
        for table, rows in TABLES.items():
            db.create("bank_" + table, "id INTEGER PRIMARY KEY, branch INT, balance INT, filler TEXT")
            db.query("INSERT INTO bank_%s WITH RECURSIVE c(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c WHERE n < %d) "
                     "SELECT n, n / %d, 0, '%s' FROM c" % (table, rows - 1, rows // BRANCHES, " " * 84))
            db.query("%s bank_%s" % (db.ANALYZE, table))
        db.create("bank_history", "teller INT, branch INT, account INT, delta INT, at TIMESTAMP")

    def home(self, client: int) -> str:
        return "bank_branch"

    async def transact(self, s: Session, client: int, number: int) -> None:
        branch, teller, account = (self.dice.randrange(rows) for rows in TABLES.values())
        delta = self.dice.randint(-5000, 5000)
        s.add(s.mode.begin)
        s.add("UPDATE bank_account SET balance = balance + ? WHERE id = ?", delta, account)
        s.add("SELECT balance FROM bank_account WHERE id = ?", account)
        s.add("UPDATE bank_teller SET balance = balance + ? WHERE id = ?", delta, teller)
        s.add("UPDATE bank_branch SET balance = balance + ? WHERE id = ?", delta, branch)
        s.add("INSERT INTO bank_history VALUES (?, ?, ?, ?, CURRENT_TIMESTAMP)", teller, branch, account, delta)
        await s.fetch("COMMIT")
        self.count += 1
        self.total += delta

    def broken_conditions(self) -> list[str]:
        expected = {"SELECT sum(balance) FROM bank_" + table: self.total for table in TABLES}
        expected |= {"SELECT sum(delta) FROM bank_history": self.total, "SELECT count(*) FROM bank_history": self.count}
        return [sql + " returns what was acknowledged" for sql, value in expected.items()
                if self.db.query(sql) != [[value]]]
