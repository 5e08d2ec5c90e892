"""One round of a workload: runs its clients, and counts their commits, their errors and the CPU time."""
from __future__ import annotations

import collections
import contextlib
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import NamedTuple, Protocol

from workloads.databases import Database
from workloads.sessions import Conflict, Mode, Session, Task, run_tasks

Figures = dict[str, float]
Action = Callable[[Session, int, int], Awaitable[None]]  # takes the numbers of the client and of the transaction
CLIENTS, DELAY_S, WARM_UP_S, WORK_S = 16, 0.001, 0.3, 0.02
SINGLE_WRITERS, COMMITS_PER_SINGLE_WRITE = 8, 4


class Workload(Protocol):
    db: Database

    def home(self, client: int) -> str:
        """Returns the argument of Database.session()."""

    async def transact(self, s: Session, client: int, number: int) -> None:
        """Makes one attempt at a transaction."""

    def broken_conditions(self) -> list[str]:
        """Compares the stored rows with each other, and with the acknowledged transactions."""


class Case(NamedTuple):
    workload: Workload
    mode: Mode
    clients: int = CLIENTS
    is_batched: bool = False
    other_clients: Action | None = None  # further clients repeat this
    other_count: int = 0
    single_write: Action | None = None  # follows the commits at a fixed ratio, so that all databases do the same work
    background: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext
    action: Action | None = None  # replaces the workload's transact()
    delay_s: float = DELAY_S  # of each request
    retries: bool = True
    is_remote: bool = False  # as in Database.session()


class Round:
    """Rates and CPU times are those of a period in which all clients are at work, from one commit to another.

    The period lasts for at least `seconds` and `transactions`. Errors and waits are also counted before and after it.
    """

    def __init__(self, case: Case, numbers: Iterator[int], seconds: float, transactions: int) -> None:
        self.case, self.db, self.numbers = case, case.workload.db, numbers
        self.seconds, self.transactions = seconds, transactions
        self.completed = self.others_completed = self.single_writes_due = 0
        self.failures: collections.Counter[str] = collections.Counter()  # by reason
        self.first_error = ""
        self.samples: list[tuple[float, ...]] = []
        self.next_sample_time, self.next_sample_count = 0.0, case.clients
        self.runnable: collections.deque[Task] = collections.deque()
        self.free_writers: collections.deque[Session] = collections.deque()

    async def complete(self, action: Action, session: Session, client: int) -> bool:
        """Counts each failed attempt. With retries, errors do not change the mix of transactions."""
        number = next(self.numbers)
        while True:
            try:
                await action(session, client, number)
                return True
            except Conflict as error:
                self.failures[error.reason] += 1
                self.first_error = self.first_error or str(error)
                await session.roll_back()
                if not self.case.retries:
                    return False

    async def client(self, session: Session, client: int) -> None:
        while len(self.samples) < 2:
            if not await self.complete(self.case.action or self.case.workload.transact, session, client):
                continue
            self.completed += 1
            if self.case.single_write and self.completed % COMMITS_PER_SINGLE_WRITE == 0:
                self.single_writes_due += 1
                if self.free_writers:
                    self.runnable.append(self.single_writer(self.case.single_write, self.free_writers.popleft()))
            if (now := time.monotonic()) >= self.next_sample_time and self.completed >= self.next_sample_count:
                self.next_sample_time, self.next_sample_count = now + self.seconds, self.completed + self.transactions
                self.samples.append((now, self.completed, self.others_completed, time.process_time(),
                                     self.db.cpu_seconds()))

    async def other_client(self, action: Action, session: Session, client: int) -> None:
        while len(self.samples) < 2:
            if await self.complete(action, session, client):
                self.others_completed += 1

    async def single_writer(self, action: Action, session: Session) -> None:
        while self.single_writes_due:
            self.single_writes_due -= 1
            await self.complete(action, session, self.others_completed % self.case.clients)
            self.others_completed += 1
        self.free_writers.append(session)

    def connect(self, stack: contextlib.ExitStack) -> None:
        case = self.case

        def session(client: int) -> Session:
            opened = self.db.session(case.workload.home(client), case.mode, case.is_remote)
            stack.callback(opened.close)
            opened.is_batched = case.is_batched
            return opened

        for client in range(max(case.clients, case.other_count)):
            if client < case.clients:
                self.runnable.append(self.client(session(client), client))
            if case.other_clients and client < case.other_count:
                self.runnable.append(self.other_client(case.other_clients, session(client), client))
        if case.single_write:
            for client in range(SINGLE_WRITERS // 2):
                self.free_writers.append(session(client))
                self.free_writers.append(stack.enter_context(contextlib.closing(self.db.query_session())))

    def run(self) -> Figures:
        with self.case.background(), contextlib.ExitStack() as stack:
            self.connect(stack)
            before = self.db.claim_counters()
            self.next_sample_time = time.monotonic() + WARM_UP_S
            run_tasks(self.runnable, self.case.delay_s)
            counters = {name: value - before[name] for name, value in self.db.claim_counters().items()}
        seconds, count, others, driver_s, cpu_s = (end - start for start, end in zip(*self.samples[:2]))
        figures = {"rate": count / seconds, "cpu_ms": 1000 * cpu_s / count, "driver_ms": 1000 * driver_s / count,
                   "transactions": self.completed + (self.others_completed if self.case.other_clients else 0),
                   "errors": self.failures.total(), **counters}
        if self.case.other_clients or self.case.single_write:
            figures["others_rate"] = others / seconds
        return figures
