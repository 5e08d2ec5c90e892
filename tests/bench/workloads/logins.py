"""A login finds its account by email, which is not the partition key, so a group must read every partition."""
from __future__ import annotations

from random import Random

from workloads.databases import Database
from workloads.sessions import Session

ACCOUNTS, EMAIL = 10000, "user%d@example.com"


class Logins:
    def __init__(self, db: Database) -> None:
        self.db = db
        self.counts = [0] * ACCOUNTS  # those acknowledged
        db.create("account", "id INTEGER PRIMARY KEY, email TEXT, logins INT", "PARTITION BY (id)")
        db.query("CREATE INDEX account_email ON account(email)")
        db.insert("account", ((i, EMAIL % i, 0) for i in range(ACCOUNTS)))

    def home(self, client: int) -> str:
        """Spreads the clients over the partitions, since none knows the next account's."""
        return "account WHERE id = %d" % client

    async def transact(self, s: Session, client: int, number: int) -> None:
        email = EMAIL % Random(number).randrange(ACCOUNTS)
        s.add(s.mode.begin)
        (account, logins), = await s.fetch("SELECT id, logins FROM account WHERE email = ?", email)
        s.add("UPDATE account SET logins = ? WHERE id = ?", logins + 1, account)
        await s.fetch("COMMIT")
        self.counts[account] += 1

    def broken_conditions(self) -> list[str]:
        stored = [logins for logins, in self.db.query("SELECT logins FROM account ORDER BY id")]
        return [] if stored == self.counts else ["the accounts count the acknowledged logins"]
