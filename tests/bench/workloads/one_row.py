"""Many clients arrive at once. Each reads the same counter, works, and writes it back."""
from __future__ import annotations

import collections
import contextlib
from collections.abc import Mapping

from bench_cluster import BenchError
from workloads.attempts import Attempts
from workloads.databases import Database
from workloads.report import Runs, heading, line, ratio
from workloads.rounds import DELAY_S, WORK_S
from workloads.sessions import Mode, Session, run_tasks


async def increment(s: Session) -> None:
    s.add(s.mode.begin)
    (n,), = await s.fetch("SELECT n FROM counter WHERE id = ? FOR UPDATE", 1)
    await s.work(WORK_S)
    s.add("UPDATE counter SET n = ? WHERE id = ?", n + 1, 1)
    await s.fetch("COMMIT")


def run_clients(db: Database, mode: Mode, clients: int) -> Attempts:
    attempts = Attempts()
    db.create("counter", "id INTEGER PRIMARY KEY, n INT")
    db.insert("counter", [(1, 0)])
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(contextlib.closing(db.session("counter", mode))) for _ in range(clients)]
        run_tasks(collections.deque(attempts.make(s, increment(s)) for s in sessions), DELAY_S)
    if db.query("SELECT n FROM counter") != [[attempts.commits]]:
        raise BenchError("the counter differs from its %d acknowledged increments" % attempts.commits)
    db.query("DROP TABLE counter")
    return attempts


def compare_one_row(cases: Mapping[str, tuple[Database, Mode]], baseline: str, clients: int) -> Runs:
    runs: Runs = {}
    heading("%d clients of one row" % clients, "per s", "ratio", "completed", "errors", "longest s", width=10)
    for name, (db, mode) in cases.items():
        attempts = run_clients(db, mode, clients)
        rate = attempts.commits / attempts.longest_s
        runs[name] = [{"rate": rate, **attempts.figures()}]
        line(name, "%.0f" % rate, ratio(runs[name], runs.get(baseline), "rate"), str(attempts.commits),
             str(attempts.errors), "%.1f" % attempts.longest_s, width=10)
        if attempts.errors:
            print("the first error: " + attempts.first_error)
    return runs
