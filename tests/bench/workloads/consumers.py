"""Consumers take tasks from a backlog with SKIP LOCKED, and hold each lock while they work."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator

from bench_cluster import BenchError
from workloads.databases import Database
from workloads.rounds import WORK_S
from workloads.sessions import Session

CONSUMERS, SPARE_TASKS, PAYLOAD = 8, 2000, "p" * 100


class Consumers:
    def __init__(self, db: Database, transactions: int) -> None:
        """A round has at least that many transactions."""
        self.db, self.backlog = db, transactions + SPARE_TASKS
        self.started: list[int] = []  # also if the transaction has failed, because that does not undo the work
        db.create("task", "id %s, state TEXT, payload TEXT" % db.GENERATED_KEY)
        db.query("CREATE INDEX task_state ON task(state, id)")

    def home(self, client: int) -> str:
        return "task"

    @contextlib.contextmanager
    def refilled(self) -> Iterator[None]:
        (ready,), = self.db.query("SELECT count(*) FROM task WHERE state = 'ready'")
        self.db.insert("task(state, payload)", [("ready", PAYLOAD)] * (self.backlog - ready))
        self.db.query(self.db.ANALYZE + " task")
        yield

    async def transact(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        tasks = await s.fetch("SELECT id, payload FROM task WHERE state = 'ready' ORDER BY id LIMIT 1 "
                              "FOR UPDATE SKIP LOCKED")
        if not tasks:
            raise BenchError("a consumer found no task in a backlog")
        (task, _), = tasks
        self.started.append(task)
        await s.work(WORK_S)
        s.add("UPDATE task SET state = 'done' WHERE id = ?", task)
        await s.fetch("COMMIT")

    def broken_conditions(self) -> list[str]:
        done = {task for task, in self.db.query("SELECT id FROM task WHERE state = 'done'")}
        conditions = {"no task ran twice": len(set(self.started)) == len(self.started),
                      "exactly the tasks that ran are done": done == set(self.started)}
        return [name for name, holds in conditions.items() if not holds]
