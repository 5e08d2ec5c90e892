"""An ORM loads a random row by its id, changes the object, and saves all its columns: three round trips.

READ COMMITTED would lose updates without FOR UPDATE. A serializable session leaves the clause out.
"""
from __future__ import annotations

from random import Random

from workloads.databases import Database
from workloads.sessions import Session


def account(key: int) -> list[int | str]:
    return [key, "user%d@example.com" % key, "User %d" % key, "n" * 100]


class WholeRows:
    def __init__(self, db: Database, rows: int) -> None:
        self.db, self.table = db, "account_%d" % rows
        self.balances, self.versions = [0] * rows, [0] * rows  # those acknowledged
        self.keys = Random(0).choices(range(rows), k=10000)
        self.select = "SELECT id, email, name, notes, balance, version FROM %s WHERE id = ? FOR UPDATE" % self.table
        self.update = "UPDATE %s SET email = ?, name = ?, notes = ?, balance = ?, version = ? WHERE id = ?" % self.table
        db.create(self.table,
                  "id INTEGER PRIMARY KEY, email TEXT UNIQUE, name TEXT, notes TEXT, balance INT, version INT")
        db.insert(self.table, ([*account(key), 0, 0] for key in range(rows)))

    def home(self, client: int) -> str:
        return self.table

    async def transact(self, s: Session, client: int, number: int) -> None:
        key, amount = self.keys[number % len(self.keys)], 1 + number % 100
        s.add(s.mode.begin)
        (_, email, name, notes, balance, version), = await s.fetch(self.select, key)
        s.add(self.update, email, name, notes, balance + amount, version + 1, key)
        await s.fetch("COMMIT")
        self.balances[key] += amount
        self.versions[key] += 1

    def broken_conditions(self) -> list[str]:
        expected = [[*account(key), *sums] for key, sums in enumerate(zip(self.balances, self.versions))]
        stored = self.db.query("SELECT * FROM %s ORDER BY id" % self.table)
        return [] if stored == expected else ["each row has exactly its acknowledged updates"]
