"""The same transactions at /read-committed/, at /parallel/ and on PostgreSQL: bench.py --only read-committed.

Each client sends BEGIN with its first statement, as libSQL's drivers do. No client retries.
"""
from __future__ import annotations

import collections
import contextlib
import itertools
from collections.abc import Callable, Mapping
from functools import cache, partial
from typing import Any, NamedTuple

from bench_cluster import BenchError
from workloads.checkout import Checkout
from workloads.databases import Database, Grizzly, PostgreSQL
from workloads.forum import Forum, posting
from workloads.hot_rows import HotRows
from workloads.order_entry import OrderEntry
from workloads.report import Recorder, heading, line, print_comparison, ratio
from workloads.rounds import Case, Figures, Round, Workload
from workloads.sessions import PARALLEL, Mode
from workloads.slow_jobs import JOBS, RECIPES, run_queues
from workloads.tpc_b import TpcB

POSTGRES, SLOW_JOBS = "PostgreSQL", "slow jobs"
COMMITTED = Mode("/read-committed/", "/read-committed/", sends_locks=True)
LOCKING = PARALLEL._replace(name="/parallel/, FOR UPDATE", sends_locks=True)
QUICK_S, JOB_S = 0.3, 6.0


class Row(NamedTuple):
    workload: Callable[[Database], Workload]
    case: Callable[[Any, Mode], Case] = Case
    modes: tuple[Mode, ...] = (COMMITTED, PARALLEL)
    round_s: float = 1.0


ROWS = {"hot rows": Row(HotRows, round_s=2.0), "posts beside slow pages": Row(Forum, posting),
        "order entry": Row(OrderEntry, modes=(COMMITTED, PARALLEL, LOCKING), round_s=1.5), "checkout": Row(Checkout),
        "TPC-B": Row(TpcB)}


class ReadCommitted:
    cluster: Grizzly
    postgres: PostgreSQL | None

    def __init__(self, bench: Any) -> None:
        self.bench, self.args = bench, bench.args
        self.recorder = Recorder(self.args.rounds or (1 if self.args.quick or self.args.transactions else 6))
        self.numbers = itertools.count()
        bench.results["read-committed"] = self.recorder.results

    def run(self) -> None:
        titles = [*ROWS, SLOW_JOBS]
        if not (wanted := [title for title in titles if self.args.match in title]):
            raise BenchError("--match selects none of: " + ", ".join(titles))
        with contextlib.ExitStack() as stack:
            self.cluster = Grizzly(stack, self.bench, self.args.http_port)
            self.postgres = PostgreSQL(stack, self.args.http_port + 40) if self.args.postgres else None
            for title in wanted:
                if title == SLOW_JOBS:
                    self.compare_slow_jobs()
                else:
                    self.compare_rates(title, ROWS[title])

    def targets(self, *modes: Mode) -> dict[str, tuple[Database, Mode]]:
        baseline = {POSTGRES: (self.postgres, COMMITTED)} if self.postgres else {}
        return {**baseline, **{mode.name: (self.cluster, mode) for mode in modes}}

    def compare_rates(self, title: str, row: Row) -> None:
        loaded = cache(row.workload)
        cases = {name: row.case(loaded(db), mode)._replace(retries=False)
                 for name, (db, mode) in self.targets(*row.modes).items()}
        failures = {name: collections.Counter[str]() for name in cases}

        def measure(name: str) -> Figures:
            one = Round(cases[name], self.numbers, QUICK_S if self.args.quick else row.round_s, self.args.transactions)
            figures = one.run()
            failures[name] += one.failures
            return figures

        runs = self.recorder.alternate(title, {name: partial(measure, name) for name in cases})
        print_comparison(title, runs, POSTGRES)
        ours, parallel = runs[COMMITTED.name], runs[PARALLEL.name]
        line("%s, of %s" % (COMMITTED.name, PARALLEL.name), "", ratio(ours, parallel, "rate"),
             "", ratio(ours, parallel, "cpu_ms"), width=10)
        self.report_failures(title, failures)
        for workload in {case.workload for case in cases.values()}:
            if broken := workload.broken_conditions():
                raise BenchError("%s (%s): these conditions are broken: %s"
                                 % (title, type(workload.db).__name__, "; ".join(broken)))

    def compare_slow_jobs(self) -> None:
        results = {name: run_queues(db, mode, QUICK_S if self.args.quick else JOB_S)
                   for name, (db, mode) in self.targets(COMMITTED, LOCKING).items()}
        totals = {name: {"runs": sum(queue.runs for queue in queues.values()),
                         "done": sum(len(queue.done) for queue in queues.values()),
                         "seconds": max(queue.seconds for queue in queues.values())}
                  for name, queues in results.items()}
        self.recorder.results[SLOW_JOBS] = totals
        heading("%s: runs of %d in each queue" % (SLOW_JOBS, JOBS), *results, width=24)
        for recipe in RECIPES:
            line(recipe, *(str(queues[recipe].runs) for queues in results.values()), width=24)
        for key, title in (("runs", "runs of all %d jobs" % (JOBS * len(RECIPES))),
                           ("done", "jobs done within the time limit"), ("seconds", "seconds of the slowest queue")):
            line(title, *("%.0f" % figures[key] for figures in totals.values()), width=24)
        self.report_failures(SLOW_JOBS, {
            name: sum((queue.failures for queue in queues.values()), collections.Counter[str]())
            for name, queues in results.items()})

    def report_failures(self, title: str, failures: Mapping[str, collections.Counter[str]]) -> None:
        self.recorder.results[title + ": failures"] = failures
        for name, reasons in failures.items():
            counts = ", ".join("%s %d" % pair for pair in reasons.most_common())
            print("failures (%s): %s" % (name, counts or "none"), flush=True)
