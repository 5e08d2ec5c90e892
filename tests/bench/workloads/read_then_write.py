"""Transactions that read a row and then write it, with the plain BEGIN that Knex and Prisma send."""
from __future__ import annotations

from random import Random

from workloads.databases import Database
from workloads.rounds import WORK_S
from workloads.sessions import Session

ACCOUNTS, WRITING_PAGES = 100, 0.2


class Balances:
    TABLE: str

    def __init__(self, db: Database) -> None:
        self.db, self.dice = db, Random(0)
        self.balances = [0] * ACCOUNTS  # those acknowledged
        db.create(self.TABLE, "id INTEGER PRIMARY KEY, n INT")
        db.insert(self.TABLE, enumerate(self.balances))

    def home(self, client: int) -> str:
        return self.TABLE

    async def add_and_commit(self, s: Session, amounts: dict[int, int]) -> None:
        """Reads all rows first. It writes what it has computed, so a lost update would show."""
        read = "SELECT n FROM %s WHERE id = ? FOR UPDATE" % self.TABLE
        before = {key: (await s.fetch(read, key))[0][0] for key in sorted(amounts)}
        for key, balance in before.items():
            s.add("UPDATE %s SET n = ? WHERE id = ?" % self.TABLE, balance + amounts[key], key)
        await s.fetch("COMMIT")
        for key, amount in amounts.items():
            self.balances[key] += amount

    def broken_conditions(self) -> list[str]:
        stored = [n for n, in self.db.query("SELECT n FROM %s ORDER BY id" % self.TABLE)]
        return [] if stored == self.balances else ["each row has exactly its acknowledged changes"]


class OneRow(Balances):
    TABLE = "tally"

    async def transact(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        await self.add_and_commit(s, {0: 1})


class TwoRows(Balances):
    TABLE = "wallet"

    async def transact(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        await self.add_and_commit(s, dict(zip(self.dice.sample(range(ACCOUNTS), 2), (-1, 1))))


class SlowPages(Balances):
    """All pages begin by reading their session. Some then write, and the others render for a while."""
    TABLE = "basket"

    def __init__(self, db: Database) -> None:
        super().__init__(db)
        db.create("web_session", "id INTEGER PRIMARY KEY, name TEXT")
        db.insert("web_session", ((key, "User %d" % key) for key in range(ACCOUNTS)))

    async def transact(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        s.add("SELECT name FROM web_session WHERE id = ?", client)
        if self.dice.random() < WRITING_PAGES:
            await self.add_and_commit(s, {self.dice.randrange(4): 1})
        else:
            await s.work(WORK_S)
            await s.fetch("COMMIT")
