"""Transactions and queries as applications send them: bench.py --only workloads.

This file chooses the cases to compare. The databases run side by side, and each starts when a case first needs it. CPU
time is that of all server processes of a database, including their idle work.
"""
from __future__ import annotations

import contextlib
import itertools
from collections.abc import Callable, Mapping
from functools import cache, cached_property, partial
from typing import Any

from bench_cluster import BenchError
from workloads.checkout import IDLE, Checkout, idle_checkouts
from workloads.costs import Costs
from workloads.databases import Database, Grizzly, PostgreSQL
from workloads.job_queue import JobQueue
from workloads.live_import import compare_imports
from workloads.one_row import compare_one_row
from workloads.order_entry import OrderEntry
from workloads.report import Recorder, Runs, line, print_comparison, ratio
from workloads.rounds import CLIENTS, Case, Figures, Round
from workloads.sessions import COMMITTED, PARALLEL, PLAIN
from workloads.whole_rows import WholeRows

POSTGRES, CLUSTER, GROUP = "PostgreSQL", "cluster, /parallel/", "group, /parallel/"
OTHER_BUILD = "other build, /parallel/"
ROUND_S, ORDER_ENTRY_ROUND_S, QUICK_ROUND_S = 1.0, 1.5, 0.3


class Workloads:
    def __init__(self, bench: Any) -> None:
        self.bench, self.args, self.port = bench, bench.args, bench.args.http_port
        self.recorder = Recorder(self.args.rounds or (1 if self.args.quick or self.args.transactions else 6))
        self.costs = Costs(bench, self.recorder)
        self.numbers = itertools.count()
        self.stack = contextlib.ExitStack()
        self.checkout_in = cache(Checkout)  # several parts use its tables
        bench.results["workloads"] = self.recorder.results

    def run(self) -> None:
        wanted = self.args.workload or (self.PARALLEL_PARTS if self.args.parallel_only else self.PARTS)
        with self.stack:
            for name, part in self.PARTS.items():
                if name in wanted:
                    part(self)

    @cached_property
    def cluster(self) -> Grizzly:
        return Grizzly(self.stack, self.bench, self.port)

    @cached_property
    def group(self) -> Grizzly:
        return Grizzly(self.stack, self.bench, self.port + 10, 2)

    @cached_property
    def current_databases(self) -> dict[str, Database]:
        postgres = {POSTGRES: PostgreSQL(self.stack, self.port + 40)} if self.args.postgres else {}
        return {**postgres, CLUSTER: self.cluster}

    @cached_property
    def databases(self) -> dict[str, Database]:
        """Includes the build of --beside, which may not know FOR UPDATE."""
        if not self.args.beside:
            return self.current_databases
        other = Grizzly(self.stack, self.bench, self.port + 50, build_dir=self.args.beside)
        return {**self.current_databases, OTHER_BUILD: other}

    def compare(self, title: str, cases: Mapping[str, Case], baseline: str = POSTGRES,
                seconds: float = ROUND_S) -> Runs:
        seconds = QUICK_ROUND_S if self.args.quick else seconds
        first_errors: dict[str, str] = {}

        def measure(name: str) -> Figures:
            one = Round(cases[name], self.numbers, seconds, self.args.transactions)
            figures = one.run()
            if one.failures:
                first_errors.setdefault(name, one.first_error)
            return figures

        runs = self.recorder.alternate(title, {name: partial(measure, name) for name in cases})
        print_comparison(title, runs, baseline)
        if OTHER_BUILD in runs:
            line("cluster, of the other build", "", ratio(runs[CLUSTER], runs[OTHER_BUILD], "rate"),
                 "", ratio(runs[CLUSTER], runs[OTHER_BUILD], "cpu_ms"), width=10)
        for name, error in first_errors.items():
            print("the first error (%s): %s" % (name, error))
        for workload, name in {case.workload: name for name, case in cases.items()}.items():
            if broken := workload.broken_conditions():
                raise BenchError("%s (%s): these conditions are broken: %s" % (title, name, "; ".join(broken)))
        print("all consistency conditions hold", flush=True)
        return runs

    def order_entry(self) -> None:
        cases = {name: Case(OrderEntry(db), PARALLEL) for name, db in self.databases.items()}
        if self.args.parallel_only:
            self.compare("order entry", cases, seconds=ORDER_ENTRY_ROUND_S)
            return
        cases[GROUP] = Case(OrderEntry(self.group), PARALLEL)
        undeclared = PARALLEL._replace(name="/parallel/, no READONLY", declares_read_only=False)
        others = {"cluster, " + mode.name: cases[CLUSTER]._replace(mode=mode) for mode in (undeclared, PLAIN)}
        self.compare("order entry", cases | others, seconds=ORDER_ENTRY_ROUND_S)
        self.compare("order entry, batched", {name: case._replace(is_batched=True) for name, case in cases.items()},
                     seconds=ORDER_ENTRY_ROUND_S)

    def checkout(self) -> None:
        cases = {name: Case(self.checkout_in(db), PARALLEL) for name, db in self.databases.items()}
        if not self.args.parallel_only:
            cases[GROUP] = Case(Checkout(self.group), PARALLEL)
            cases["cluster, " + PLAIN.name] = cases[CLUSTER]._replace(mode=PLAIN)
        self.compare("checkout", cases)

    def single_writes(self) -> None:
        self.compare("checkout beside single writes", {
            name: Case(self.checkout_in(db), PARALLEL, single_write=self.checkout_in(db).single_write)
            for name, db in self.databases.items()})

    def whole_rows(self) -> None:
        for rows in 200, 4:
            self.compare("whole rows, on %d rows" % rows,
                         {name: Case(WholeRows(db, rows), PARALLEL) for name, db in self.databases.items()})

    def job_queue(self) -> None:
        cases = {}
        for name, db in self.databases.items():
            queue = JobQueue(db)
            cases[name] = Case(queue, PARALLEL, CLIENTS // 2, other_clients=queue.consume, other_count=CLIENTS // 2)
            cases[name + ", alone"] = Case(queue, PARALLEL, CLIENTS // 2)
        runs = self.compare("job queue: producers beside consumers", cases)
        for name in self.databases:
            line(name + ": of the rate alone", ratio(runs[name], runs[name + ", alone"], "rate"), width=20)

    def idle(self) -> None:
        alone = Case(self.checkout_in(self.cluster), PARALLEL)
        self.compare("checkout beside %d idle transactions" % IDLE, {
            "that have read": alone._replace(background=partial(idle_checkouts, self.cluster, have_written=False)),
            "without them": alone,
            "that have written": alone._replace(background=partial(idle_checkouts, self.cluster, have_written=True)),
        }, baseline="without them")

    def one_row(self) -> None:
        cases = {name: (db, PARALLEL) for name, db in self.current_databases.items()}
        cases["cluster, " + COMMITTED.name] = self.cluster, COMMITTED
        self.recorder.results["one row"] = compare_one_row(cases, POSTGRES, 50 if self.args.quick else 500)

    def to_sql(self) -> None:
        rows = 20000 if self.args.quick else 400000
        self.recorder.results["to_sql"] = compare_imports(self.current_databases, POSTGRES, rows, self.bench.work_dir)

    def long_transactions(self) -> None:
        if self.args.parallel_only:
            self.costs.long_transactions({"cluster": self.cluster}, [PARALLEL])
        else:
            self.costs.long_transactions({"cluster": self.cluster, "group": self.group}, [PARALLEL, PLAIN])

    def queries(self) -> None:
        self.costs.queries(self.cluster, self.group)

    def abandoned(self) -> None:
        """Must be the last part, because it needs the ports of the other databases."""
        self.stack.close()
        self.costs.abandoned(self.port)

    PARALLEL_PARTS: dict[str, Callable[[Workloads], None]] = {
        "order-entry": order_entry, "checkout": checkout, "single-writes": single_writes, "whole-rows": whole_rows,
        "job-queue": job_queue, "idle": idle}
    PARTS = PARALLEL_PARTS | {
        "one-row": one_row, "to-sql": to_sql, "long": long_transactions, "queries": queries, "abandoned": abandoned}
