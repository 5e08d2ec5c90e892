"""The same transactions of each kind, and on PostgreSQL: bench.py --only transactions.

Each client sends a plain BEGIN with its first statement, as libSQL's drivers do. No client retries.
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
from workloads.consumers import CONSUMERS, Consumers
from workloads.databases import Database, Grizzly, PostgreSQL
from workloads.forum import Forum, posting
from workloads.hot_rows import HotRows
from workloads.order_entry import OrderEntry
from workloads.read_then_write import OneRow, SlowPages, TwoRows
from workloads.report import Recorder, Runs, heading, line, median, print_comparison, ratio, total
from workloads.rounds import CLIENTS, Case, Figures, Round, Workload
from workloads.sessions import COMMITTED, DEFAULT, PARALLEL, Mode
from workloads.slow_jobs import JOBS, RECIPES, run_queues
from workloads.stored_report import StoredReport
from workloads.tpc_b import TpcB

POSTGRES, SLOW_JOBS, TARGETS, OTHER_BUILD = "PostgreSQL", "slow jobs", "targets", "other build, "
PATHS = DEFAULT, PARALLEL, COMMITTED
LOCKING = PARALLEL._replace(sends_locks=True)
QUICK_S, JOB_S = 0.3, 6.0
# The targets: the most transactions that may fail at /, and the least rate of each kind as a share of PostgreSQL's.
FAILURES_MAX = {"one row": 0.02, "order entry": 0.02}
RATES_MIN = {("checkout", DEFAULT): 0.1, ("checkout", PARALLEL): 0.9, ("order entry", PARALLEL): 0.9,
             ("TPC-B", PARALLEL): 0.8, ("posts beside slow pages", PARALLEL): 0.85}


class Row(NamedTuple):
    workload: Callable[[Database], Workload]
    case: Callable[[Any, Mode], Case] = Case
    modes: tuple[Mode, ...] = PATHS
    round_s: float = 1.0
    least_count: int = 0  # of a round's transactions, so that a slow kind shows a small share of failures


def batched(workload: Workload, mode: Mode) -> Case:
    return Case(workload, mode, is_batched=True)


def in_one_request(checkout: Checkout, mode: Mode) -> Case:
    return Case(checkout, mode, is_batched=True, action=checkout.transact_at_once)


def beside_report(workload: StoredReport, mode: Mode) -> Case:
    return Case(workload, mode, CLIENTS // 2, other_clients=workload.report, other_count=1)


def consuming(consumers: Consumers, mode: Mode) -> Case:
    return Case(consumers, mode, CONSUMERS, background=consumers.refilled)


def rows(transactions: int) -> dict[str, Row]:
    return {"checkout": Row(Checkout), "checkout in one request": Row(Checkout, in_one_request),
            "TPC-B": Row(TpcB), "TPC-B in one request": Row(TpcB, batched),
            "order entry": Row(OrderEntry, round_s=1.5, least_count=250),
            "order entry, batched": Row(OrderEntry, batched, round_s=1.5),
            "one row": Row(OneRow), "transfers": Row(TwoRows), "slow pages": Row(SlowPages),
            "hot rows": Row(HotRows, round_s=2.0), "posts beside slow pages": Row(Forum, posting),
            "updates beside a report": Row(StoredReport, beside_report),
            "consumers": Row(partial(Consumers, transactions=transactions), consuming, (LOCKING, COMMITTED))}


def failed_share(rounds: list[Figures]) -> float:
    return total(rounds, "errors") / (total(rounds, "errors") + total(rounds, "transactions"))


def summary_cell(runs: Runs, name: str) -> str:
    if name not in runs:
        return "-"
    own = runs[name]
    rate = ratio(own, runs[POSTGRES], "rate") if POSTGRES in runs else median(own, "rate", "%.0f")
    failed = failed_share(own)
    return rate + ("; %.1f%% fail" % (100 * failed) if failed >= 0.0005 else "")


def print_summary(runs_by_title: Mapping[str, Runs]) -> None:
    names = [mode.name for mode in PATHS]
    heading("rates, of PostgreSQL's if it has run", POSTGRES + "/s", *names, "CPU, /parallel/", width=17)
    for title, runs in runs_by_title.items():
        line(title, median(runs[POSTGRES], "rate", "%.0f") if POSTGRES in runs else "-",
             *(summary_cell(runs, name) for name in names), ratio(runs[PARALLEL.name], runs.get(POSTGRES), "cpu_ms"),
             width=17)


def print_targets(runs_by_title: Mapping[str, Runs]) -> None:
    heading("targets", "measured", "target", "met")
    for title, limit in FAILURES_MAX.items():
        if runs := runs_by_title.get(title):
            failed = failed_share(runs[DEFAULT.name])
            line("failures at /: " + title, "%.1f%%" % (100 * failed), "below %.0f%%" % (100 * limit),
                 "yes" if failed < limit else "NO")
    for (title, mode), limit in RATES_MIN.items():
        if (runs := runs_by_title.get(title)) and POSTGRES in runs:
            rate = ratio(runs[mode.name], runs[POSTGRES], "rate")
            line("rate at %s: %s" % (mode.name, title), rate, "%.2f" % limit, "yes" if float(rate) >= limit else "NO")


class Paths:
    cluster: Grizzly
    postgres: PostgreSQL | None
    other_build: Grizzly | None

    def __init__(self, bench: Any) -> None:
        self.bench, self.args = bench, bench.args
        self.recorder = Recorder(self.args.rounds or (1 if self.args.quick or self.args.transactions else 6))
        self.numbers = itertools.count()
        self.load = cache(lambda workload, db: workload(db))  # some rows share their tables
        bench.results["transactions"] = self.recorder.results

    def run(self) -> None:
        args, all_rows = self.args, rows(self.args.transactions)
        titles, targets = [*all_rows, SLOW_JOBS], [*FAILURES_MAX, *(title for title, _ in RATES_MIN)]
        if not (wanted := targets if args.match == TARGETS else [title for title in titles if args.match in title]):
            raise BenchError("--match selects none of: " + ", ".join([*titles, TARGETS]))
        with contextlib.ExitStack() as stack:
            self.cluster = Grizzly(stack, self.bench, args.http_port)
            self.postgres = PostgreSQL(stack, args.http_port + 40) if args.postgres else None
            self.other_build = args.beside and Grizzly(stack, self.bench, args.http_port + 50, build_dir=args.beside)
            runs = {title: self.compare_rates(title, row) for title, row in all_rows.items() if title in wanted}
            if SLOW_JOBS in wanted:
                self.compare_slow_jobs()
        print_summary(runs)
        print_targets(runs)

    def targets(self, *modes: Mode) -> dict[str, tuple[Database, Mode]]:
        targets: dict[str, tuple[Database, Mode]] = {POSTGRES: (self.postgres, COMMITTED)} if self.postgres else {}
        for mode in modes:
            targets[mode.name] = self.cluster, mode
            if self.other_build:
                targets[OTHER_BUILD + mode.name] = self.other_build, mode
        return targets

    def compare_rates(self, title: str, row: Row) -> Runs:
        cases = {name: row.case(self.load(row.workload, db), mode)._replace(retries=False)
                 for name, (db, mode) in self.targets(*row.modes).items()}
        failures = {name: collections.Counter[str]() for name in cases}

        def measure(name: str) -> Figures:
            seconds, count = (QUICK_S, 0) if self.args.quick else (row.round_s, row.least_count)
            one = Round(cases[name], self.numbers, seconds, max(count, self.args.transactions))
            figures = one.run()
            failures[name] += one.failures
            return figures

        runs = self.recorder.alternate(title, {name: partial(measure, name) for name in cases})
        print_comparison(title, runs, POSTGRES)
        for name, own in runs.items():
            if other := runs.get(OTHER_BUILD + name):
                line(name + ", of the other build", "", ratio(own, other, "rate"), "", ratio(own, other, "cpu_ms"),
                     width=10)
        self.report_failures(title, failures)
        for workload in {case.workload for case in cases.values()}:
            if broken := workload.broken_conditions():
                raise BenchError("%s (%s): these conditions are broken: %s"
                                 % (title, type(workload.db).__name__, "; ".join(broken)))
        return runs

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
