"""A transfer between two branches. In a group they are in different partitions, so every commit has two phases."""
from __future__ import annotations

from random import Random

from workloads.databases import Grizzly
from workloads.sessions import Session

BRANCHES, ACCOUNTS = 10, 1000  # the latter in each branch


class Transfers:
    def __init__(self, db: Grizzly) -> None:
        self.db = db
        self.balances = [0] * (BRANCHES * ACCOUNTS)  # as acknowledged
        db.create("deposit", "branch INT, id INT, balance INT, PRIMARY KEY (branch, id)", "PARTITION BY (branch)")
        db.insert("deposit", ((i // ACCOUNTS, i, 0) for i in range(len(self.balances))))
        owners = [self.owner(branch) for branch in range(BRANCHES)]
        self.targets = [[other for other in range(BRANCHES) if owners[other] != owner] for owner in owners]

    def owner(self, branch: int) -> int:
        """A cluster pretends to have two partitions."""
        if not self.db.is_group:
            return branch % 2
        return int(self.db.query("EXPLAIN PARTITIONS SELECT * FROM " + self.home(branch))[0][1])

    def home(self, client: int) -> str:
        return "deposit WHERE branch = %d" % (client % BRANCHES)

    async def transact(self, s: Session, client: int, number: int) -> None:
        """Clients share the branches, which are the keys, but rarely an account."""
        random, source = Random(number), client % BRANCHES
        amounts = [(branch * ACCOUNTS + random.randrange(ACCOUNTS), amount)
                   for branch, amount in ((source, -1), (random.choice(self.targets[source]), 1))]
        s.add(s.mode.begin)
        for account, amount in amounts:
            await s.fetch("UPDATE deposit SET balance = balance + ? WHERE branch = ? AND id = ?",
                          amount, account // ACCOUNTS, account)
        await s.fetch("COMMIT")
        for account, amount in amounts:
            self.balances[account] += amount

    def broken_conditions(self) -> list[str]:
        stored = [balance for balance, in self.db.query("SELECT balance FROM deposit ORDER BY id")]
        return [] if stored == self.balances else ["the balances are those of the acknowledged transfers"]
