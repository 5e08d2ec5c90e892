"""The parallel transactions of a group of two, against one cluster: bench.py --only group-rates.

Each workload also runs with a long round trip, because busy processors hide the cost of waiting. No client retries.
With --beside, a cluster and a group are instead compared with those of the other build.
"""
from __future__ import annotations

import contextlib
import itertools
from collections.abc import Callable
from functools import cache, partial
from typing import Any, NamedTuple

from bench_cluster import BenchError
from workloads.checkout import Checkout
from workloads.databases import Grizzly
from workloads.forum import Forum, posting
from workloads.invoices import Invoices
from workloads.job_queue import JobQueue
from workloads.logins import Logins
from workloads.order_entry import OrderEntry
from workloads.report import Recorder, heading, line, median, per_transaction, ratio, total
from workloads.rounds import CLIENTS, Case, Figures, Round, Workload
from workloads.sessions import PARALLEL
from workloads.transfers import Transfers

CLUSTER, GROUP, OTHER_CLUSTER, OTHER_GROUP = "cluster", "group", "other cluster", "other group"
ROUND_S = {1: 1.2, 10: 2.0}  # by the round trip in ms
QUICK_ROUND_S, NUMBERS_PER_ROUND = 0.3, 10 ** 7


def plain(workload: Workload) -> Case:
    return Case(workload, PARALLEL)


def at_other_partition(workload: Workload) -> Case:
    return Case(workload, PARALLEL, is_remote=True)


def producers(queue: JobQueue) -> Case:
    return Case(queue, PARALLEL, CLIENTS // 2, other_clients=queue.consume, other_count=CLIENTS // 2)


class Row(NamedTuple):
    workload: Callable[[Grizzly], Workload]
    case: Callable[[Any], Case] = plain
    length: int = 1  # multiplies the time of a round


ROWS = {"checkout": Row(Checkout), "order entry": Row(OrderEntry, length=3),
        "posts": Row(Forum, partial(posting, mode=PARALLEL)), "producers": Row(JobQueue, producers),
        "two partitions": Row(Transfers)}
COSTLY_ROWS = {"the other URL": Row(Checkout, at_other_partition), "a read without a key": Row(Logins),
               "generated ids": Row(Invoices)}


class GroupRates:
    def __init__(self, bench: Any) -> None:
        self.bench, self.args = bench, bench.args
        self.recorder = Recorder(self.args.rounds or (1 if self.args.quick or self.args.transactions else 4))
        self.databases: dict[str, Grizzly] = {}
        self.baselines: dict[str, str] = {}  # of each database that gets a line
        self.loaded = cache(lambda workload, db: workload(db))
        # Each database gets the same transactions in a round, however many it has completed in earlier rounds.
        self.first_numbers = cache(lambda name: itertools.count(0, NUMBERS_PER_ROUND))
        bench.results["group-rates"] = self.recorder.results

    def start_databases(self, stack: contextlib.ExitStack) -> None:
        def start(name: str, partitions: int, baseline: str = "", **options: Any) -> None:
            port = self.args.http_port + 10 * sum(len(db.clusters) for db in self.databases.values())
            self.databases[name] = Grizzly(stack, self.bench, port, partitions, **options)
            if baseline:
                self.baselines[name] = baseline

        if self.args.beside:
            start(CLUSTER, 1, OTHER_CLUSTER)
            start(OTHER_CLUSTER, 1, build_dir=self.args.beside)
            start(GROUP, 2, OTHER_GROUP)
            start(OTHER_GROUP, 2, build_dir=self.args.beside, group_claims=True)  # which 0.8.0 needs
            return
        start(GROUP, 2, CLUSTER)
        start(CLUSTER, 1)

    def run(self) -> None:
        rows = ROWS if self.args.beside else ROWS | COSTLY_ROWS
        delays = [1] if self.args.beside and not self.args.match else list(ROUND_S)
        with contextlib.ExitStack() as stack:
            self.start_databases(stack)
            heading("baseline: " + ("the other build" if self.args.beside else "one cluster"), "per s", "baseline",
                    "ratio", "CPU ms", "baseline", "ratio", "completed", "errors", "per 1000", "others/s", "ratio",
                    width=10)
            for (name, row), delay_ms in itertools.product(rows.items(), delays):
                if self.args.match in (title := "%s, %d ms" % (name, delay_ms)):
                    self.compare(title, row, delay_ms)

    def compare(self, title: str, row: Row, delay_ms: int) -> None:
        seconds = row.length * (QUICK_ROUND_S if self.args.quick else ROUND_S[delay_ms])
        workloads = {name: self.loaded(row.workload, db) for name, db in self.databases.items()}
        first_errors: dict[str, str] = {}

        def measure(name: str) -> Figures:
            case = row.case(workloads[name])._replace(delay_s=delay_ms / 1000, retries=False)
            one = Round(case, itertools.count(next(self.first_numbers(name))), seconds, self.args.transactions)
            figures = one.run()
            if one.failures:
                first_errors.setdefault(name, one.first_error)
            return figures

        runs = self.recorder.alternate(title, {name: partial(measure, name) for name in workloads})
        for name, baseline in self.baselines.items():
            print_row("%s: %s" % (title, name), runs[name], runs[baseline])
        for name, error in first_errors.items():
            print("  the first of %d errors (%s): %s" % (total(runs[name], "errors"), name, error))
        for name, workload in workloads.items():
            if broken := workload.broken_conditions():
                raise BenchError("%s (%s): these conditions are broken: %s" % (title, name, "; ".join(broken)))


def print_row(title: str, own: list[Figures], base: list[Figures]) -> None:
    line(title, median(own, "rate", "%.0f"), median(base, "rate", "%.0f"), ratio(own, base, "rate"),
         median(own, "cpu_ms"), median(base, "cpu_ms"), ratio(own, base, "cpu_ms"),
         "%d" % total(own, "transactions"), "%d" % total(own, "errors"), per_transaction(own, "errors", "%.2f", 1000),
         median(own, "others_rate", "%.0f"), ratio(own, base, "others_rate"), width=10)
