"""Range reads and then writes on a small table, after the pattern of sysbench's oltp_read_write.

A transaction reads about a third of the rows. It writes three in random order, so both databases can deadlock.
"""
from __future__ import annotations

from random import Random

from workloads.databases import Database
from workloads.sessions import Session

ROWS, RANGE_ROWS = 1000, 100
IN_RANGE = " FROM hot WHERE id BETWEEN ? AND ?"
RANGE_READS = ("SELECT sum(n)" + IN_RANGE, "SELECT max(label)" + IN_RANGE, "SELECT count(DISTINCT label)" + IN_RANGE,
               "SELECT id, label" + IN_RANGE + " ORDER BY label LIMIT 10")


class HotRows:
    def __init__(self, db: Database) -> None:
        self.db, self.dice = db, Random(0)
        self.counts = [0] * ROWS  # those acknowledged
        db.create("hot", "id INTEGER PRIMARY KEY, n INT, label TEXT")
        db.query("CREATE INDEX hot_by_n ON hot(n)")
        db.insert("hot", ((key, 0, "label %d" % key) for key in range(ROWS)))
        db.query(db.ANALYZE + " hot")

    def home(self, client: int) -> str:
        return "hot"

    async def transact(self, s: Session, client: int, number: int) -> None:
        """At READ COMMITTED, PostgreSQL misses a row that another transaction is replacing. RETURNING shows that."""
        counted, renamed, replaced = self.dice.sample(range(ROWS), 3)
        s.add(s.mode.begin)
        for sql in RANGE_READS:
            first = self.dice.randrange(ROWS - RANGE_ROWS)
            s.add(sql, first, first + RANGE_ROWS - 1)
        found = s.add("UPDATE hot SET n = n + 1 WHERE id = ? RETURNING id", counted)
        s.add("UPDATE hot SET label = ? WHERE id = ?", "label %d" % number, renamed)
        for n, in await s.fetch("DELETE FROM hot WHERE id = ? RETURNING n", replaced):
            s.add("INSERT INTO hot VALUES (?, ?, ?)", replaced, n, "new %d" % number)
        await s.fetch("COMMIT")
        self.counts[counted] += len(found)

    def broken_conditions(self) -> list[str]:
        stored = self.db.query("SELECT n FROM hot ORDER BY id")
        return [] if stored == [[n] for n in self.counts] else ["each row has exactly its acknowledged increments"]
