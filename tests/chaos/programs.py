"""Small programs that handle errors and go on. What the driver has told each of them must be what happened."""
from __future__ import annotations

import collections
import contextlib
import itertools
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

from support.hrana import HranaError

TABLES = ["CREATE TABLE entries(id INTEGER PRIMARY KEY, owner INTEGER NOT NULL, name TEXT, permit NOT NULL)",
          "CREATE TABLE permits(owner INTEGER PRIMARY KEY)",
          "CREATE TABLE jobs(id INTEGER PRIMARY KEY AUTOINCREMENT)"]
PARTITIONING = ["ALTER TABLE entries PARTITION BY (owner)", "ALTER TABLE permits PARTITION BY (owner)"]
FINAL_QUERIES = ["SELECT name, count(*) FROM entries GROUP BY name"]
ENTER = "INSERT INTO entries VALUES (NULL, ?, ?, ?)"
LARGE_RESPONSE_BYTES = 50000

Execute = Callable[..., Any]


class Programs:
    def __init__(self) -> None:
        self.owners = itertools.count(1)
        self.outcomes: dict[str, bool | None] = {}  # whether each entry was stored; None: unknown
        self.job_ids: list[int] = []  # of committed rows

    def run_one(self, dice: random.Random, client: Any) -> None:
        """Raises the HranaError that ends the program."""
        programs = [self.fail_on_constraint, self.catch_around_savepoints, self.write_alone, self.finish_job]
        dice.choice(programs)(dice, client, next(self.owners))

    @contextlib.contextmanager
    def storing(self, *names: str) -> Iterator[None]:
        self.outcomes.update(dict.fromkeys(names))
        try:
            yield
        except HranaError as e:
            if e.outcome != "unknown":
                self.outcomes.update(dict.fromkeys(names, False))
            raise
        self.outcomes.update(dict.fromkeys(names, True))

    def fail_on_constraint(self, dice: random.Random, client: Any, owner: int) -> None:
        """A late copy of the write would succeed."""
        name = f"refused {owner}"
        try:
            with self.storing(name):
                client.rows("INSERT INTO entries VALUES (NULL, ?1, ?2, (SELECT 1 FROM permits WHERE owner = ?1))",
                            owner, name)
        except HranaError as e:
            if e.code != "SQLITE_CONSTRAINT":
                raise
        client.rows("INSERT OR IGNORE INTO permits VALUES (?)", owner)

    def write_alone(self, dice: random.Random, client: Any, owner: int) -> None:
        """A large response pushes other idempotency records out."""
        name, size = f"alone {owner}", dice.choice((0, 0, LARGE_RESPONSE_BYTES))
        with self.storing(name):
            client.rows(ENTER + " RETURNING zeroblob(?)", owner, name, 1, size)

    def catch_around_savepoints(self, dice: random.Random, client: Any, owner: int) -> None:
        """Like a cache in a view, it ignores every error of an inner block."""
        outer, *inner = names = [f"block {i} of {owner}" for i in range(dice.randint(2, 4))]
        self.outcomes.update(dict.fromkeys(names, False))
        try:
            client.rows("BEGIN")
            client.rows(ENTER, owner, outer, 1)
            kept = [name for name in inner if try_in_savepoint(client.rows, owner, name, dice.choice((1, None)))]
            with self.storing(outer, *kept):
                client.rows("COMMIT")
        finally:
            client.rollback()

    def finish_job(self, dice: random.Random, client: Any, owner: int) -> None:
        def insert() -> int:
            job: int = client.rows("INSERT INTO jobs DEFAULT VALUES RETURNING id")[0][0]
            time.sleep(dice.choice((0, 0, 0.1)))
            return job

        job = client.transact("BEGIN", insert) if dice.random() < 0.5 else insert()
        self.job_ids.append(job)
        client.rows("DELETE FROM jobs WHERE id = ?", job)

    def check(self, rows: list[tuple[str, int]]) -> list[str]:
        counts = collections.Counter(dict(rows))
        told = {True: "succeeded", False: "failed", None: "had an unknown outcome"}
        found = [f"the write of {name!r} {told[outcome]}, but it has {counts[name]} rows"
                 for name, outcome in self.outcomes.copy().items()
                 if counts[name] not in ((0, 1) if outcome is None else (int(outcome),))]
        return found + [f"{count} committed jobs have had the id {job}"
                        for job, count in collections.Counter(self.job_ids).items() if count > 1]


def try_in_savepoint(execute: Execute, owner: int, name: str, permit: int | None) -> bool:
    """Without a permit, the block fails after it has written its entry."""
    try:
        execute("SAVEPOINT block")
        execute(ENTER, owner, name, 1)
        execute(ENTER, owner, "second statement", permit)
        execute("RELEASE block")
    except HranaError:
        with contextlib.suppress(HranaError):
            execute("ROLLBACK TO block")
            execute("RELEASE block")
        return False
    return True
