"""Workers hold a job's lock for longer than query.turn_ms, and also use rows that other clients change.

A job whose transaction fails stays in its queue, and runs again. So the figure is the number of runs. Each queue has
its own tables, and all queues work at the same time.
"""
from __future__ import annotations

import collections
import contextlib
import time
from typing import NamedTuple

from bench_cluster import BenchError
from workloads.databases import Database
from workloads.rounds import DELAY_S
from workloads.sessions import Conflict, Mode, Session, run_tasks

WORKERS, JOBS = 4, 12  # of each queue
OWNERS, CHANGES_PER_JOB = 6, 4
LIMIT_IN_JOBS = 12  # After the time of so many jobs, no worker takes another.
TABLES = {"job": "id INTEGER PRIMARY KEY, owner INT, state TEXT", "tally": "id INTEGER PRIMARY KEY, n INT",
          "owner": "id INTEGER PRIMARY KEY, visits INT, mails INT", "event": "owner INT"}

FIRST_NEW = " WHERE state = 'new' ORDER BY j.id LIMIT 1 FOR UPDATE OF j SKIP LOCKED"
READ_OWNER, READ_TALLY = "SELECT * FROM {owner} WHERE id = ?", "SELECT n FROM {tally} WHERE id = 1"
COUNT_VISIT = "UPDATE {owner} SET visits = visits + 1 WHERE id = ?"
COUNT_MAIL = "UPDATE {owner} SET mails = mails + 1 WHERE id = ?"
ADD_TO_TALLY, ADD_EVENT = "UPDATE {tally} SET n = n + 1 WHERE id = 1", "INSERT INTO {event} VALUES (?)"


class Recipe(NamedTuple):
    """The parameter of a statement is an owner's id."""
    take: str = "SELECT j.id, owner FROM {job} j" + FIRST_NEW
    before_work: tuple[str, ...] = ()
    after_work: tuple[str, ...] = ()
    meanwhile: tuple[str, ...] = ()  # Another client repeats these, outside a transaction.


RECIPES = {
    "only the job": Recipe(),
    "reads its owner": Recipe(before_work=(READ_OWNER,), meanwhile=(COUNT_VISIT,)),
    "reads its owner twice": Recipe(before_work=(READ_OWNER,), after_work=(READ_OWNER,), meanwhile=(COUNT_VISIT,)),
    "joins its owner": Recipe("SELECT j.id, owner, visits FROM {job} j JOIN {owner} o ON o.id = owner" + FIRST_NEW,
                              meanwhile=(COUNT_VISIT,)),
    "reads and updates its owner": Recipe(before_work=(READ_OWNER,), after_work=(COUNT_MAIL,)),
    "sums over all owners": Recipe(before_work=("SELECT sum(mails) FROM {owner}",), after_work=(COUNT_MAIL,)),
    "counts the backlog": Recipe(before_work=("SELECT count(*) FROM {job} WHERE state = 'new'",)),
    "lists its owner's jobs": Recipe(before_work=("SELECT id, state FROM {job} WHERE owner = ?",)),
    "reads a counter": Recipe(before_work=(READ_TALLY,), meanwhile=(ADD_TO_TALLY,)),
    "increments a counter": Recipe(after_work=(ADD_TO_TALLY,)),
    "reads and increments a counter": Recipe(before_work=(READ_TALLY,), after_work=(ADD_TO_TALLY,)),
    "increments and reads a counter": Recipe(after_work=(ADD_TO_TALLY, READ_TALLY), meanwhile=(ADD_TO_TALLY,)),
    "counts its owner's events": Recipe(before_work=("SELECT count(*) FROM {event} WHERE owner = ?",),
                                        meanwhile=(ADD_EVENT,)),
    "adds an event, and counts all": Recipe(before_work=(ADD_EVENT, "SELECT count(*) FROM {event}")),
}


class Queue:
    def __init__(self, db: Database, recipe: Recipe, number: int, job_s: float) -> None:
        """A job takes `job_s`, or up to a sixth longer."""
        self.db, self.recipe, self.job_s = db, recipe, job_s
        self.tables = {name: "slow_%s_%d" % (name, number) for name in TABLES}
        self.runs, self.active_workers, self.seconds = 0, WORKERS, 0.0
        self.done: list[int] = []  # those acknowledged
        self.failures: collections.Counter[str] = collections.Counter()
        for name, columns in TABLES.items():
            db.create(self.tables[name], columns)
        db.query("CREATE INDEX {job}_state ON {job}(state)".format_map(self.tables))
        db.insert(self.tables["job"], ((job, job % OWNERS, "new") for job in range(JOBS)))
        db.insert(self.tables["owner"], ((owner, 0, 0) for owner in range(OWNERS)))
        db.insert(self.tables["tally"], [(1, 0)])

    async def send(self, s: Session, statements: tuple[str, ...], owner: int) -> None:
        for sql in statements:
            await s.fetch(sql.format_map(self.tables), *[owner] * sql.count("?"))

    async def work_once(self, s: Session) -> bool:
        s.add(s.mode.begin)
        jobs = await s.fetch(self.recipe.take.format_map(self.tables))
        if not jobs:
            await s.roll_back()
            return False
        (job, owner, *_), = jobs
        await self.send(s, self.recipe.before_work, owner)
        self.runs += 1
        await s.work(self.job_s * (1 + job / JOBS / 6))
        await self.send(s, self.recipe.after_work, owner)
        s.add("UPDATE {job} SET state = 'done' WHERE id = ?".format_map(self.tables), job)
        await s.fetch("COMMIT")
        self.done.append(job)
        return True

    async def worker(self, s: Session) -> None:
        began = time.monotonic()
        while time.monotonic() - began < LIMIT_IN_JOBS * self.job_s:
            try:
                if not await self.work_once(s):
                    break
            except Conflict as error:
                self.failures[error.reason] += 1
                await s.roll_back()
        self.active_workers -= 1
        self.seconds = time.monotonic() - began

    async def other_client(self, s: Session) -> None:
        owner = 0
        while self.active_workers:
            await s.work(self.job_s / CHANGES_PER_JOB)
            await self.send(s, self.recipe.meanwhile, owner)
            owner = (owner + 1) % OWNERS

    def check_and_drop(self) -> None:
        stored = self.db.query("SELECT id FROM {job} WHERE state = 'done' ORDER BY id".format_map(self.tables))
        if stored != [[job] for job in sorted(self.done)]:
            raise BenchError("the jobs %s are done, but %s were acknowledged" % (stored, self.done))
        for table in self.tables.values():
            self.db.query("DROP TABLE " + table)


def run_queues(db: Database, mode: Mode, job_s: float) -> dict[str, Queue]:
    queues = {name: Queue(db, recipe, number, job_s) for number, (name, recipe) in enumerate(RECIPES.items())}
    with contextlib.ExitStack() as stack:
        run_tasks(collections.deque(
            client(stack.enter_context(contextlib.closing(db.session(queue.tables["job"], mode))))
            for queue in queues.values() for client in [queue.worker] * WORKERS + [queue.other_client]), DELAY_S)
    for queue in queues.values():
        queue.check_and_drop()
    return queues
