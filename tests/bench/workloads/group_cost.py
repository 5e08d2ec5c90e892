"""The CPU time of a group of two: bench.py --only group-cost.

A group and one cluster run side by side, each cluster with three nodes, and get the same requests over Hrana. The
measure is the CPU time of all their processes. It includes their idle work, which counts for more on a busy machine, so
a second ratio leaves that out. Except for order entry, one client sends one statement after the other, as an ORM does.
"""
from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from bench_cluster import BenchError
from workloads import orm
from workloads.costs import cost
from workloads.databases import Grizzly
from workloads.keyed_commits import KeyedCommits
from workloads.order_entry import OrderEntry
from workloads.report import Recorder, heading, line, median, ratio
from workloads.rounds import Case, Figures, Round
from workloads.sessions import PARALLEL, PLAIN, HranaSession

MIGRATIONS = (200, 400, 800)
IDLE_S = 1.5
WARM_UP = 20  # actions; a server has several threads, each with its own caches


def session(db: Grizzly, partition: int = 1) -> contextlib.closing[HranaSession]:
    return contextlib.closing(HranaSession(db.clusters[partition - 1 if db.is_group else 0].client(), PLAIN))


class GroupCost:
    def __init__(self, bench: Any) -> None:
        self.args = bench.args
        self.recorder = Recorder(self.args.rounds or (1 if self.args.quick else 5))
        self.actions = self.args.transactions or (200 if self.args.quick else 500)
        self.idle: dict[Grizzly, float] = {}  # the share of one processor
        bench.results["group-cost"] = self.recorder.results
        with contextlib.ExitStack() as stack:
            self.cluster = Grizzly(stack, bench, self.args.http_port)
            self.group = Grizzly(stack, bench, self.args.http_port + 10, 2)
            self.stack = stack.pop_all()

    def run(self) -> None:
        with self.stack:
            heading("CPU ms of all server processes", "group of two", "one cluster", "ratio", "without idle")
            self.measure_idle()
            for name, part in self.PARTS.items():
                if name in (self.args.case or self.PARTS):
                    part(self)

    def measure_idle(self) -> None:
        time.sleep(IDLE_S)  # The group has just moved its buckets.
        for db in self.group, self.cluster:
            figures = cost(db, partial(time.sleep, IDLE_S), 1)
            self.idle[db] = figures["cpu_ms"] / figures["ms"]
        ours, one = self.recorder.results["idle"] = [1000 * share for share in self.idle.values()]
        line("idle, per second", "%.3f" % ours, "%.3f" % one, "%.2f" % (ours / one))

    def compare(self, title: str, measure: Callable[[Grizzly], Figures]) -> None:
        def with_net(db: Grizzly) -> Figures:
            figures = measure(db)
            elapsed_ms = figures["ms"] if "ms" in figures else 1000 / figures["rate"]
            return figures | {"net_ms": figures["cpu_ms"] - self.idle[db] * elapsed_ms}

        ours, one = self.recorder.alternate(title, {"group": partial(with_net, self.group),
                                                    "cluster": partial(with_net, self.cluster)}).values()
        line(title, median(ours, "cpu_ms", "%.3f"), median(one, "cpu_ms", "%.3f"), ratio(ours, one, "cpu_ms"),
             ratio(ours, one, "net_ms"))

    def compare_action(self, title: str, action: orm.Action, partition: int = 1) -> None:
        numbers = {db: itertools.count() for db in (self.group, self.cluster)}
        rows = {}

        def measure(db: Grizzly) -> Figures:
            with session(db, partition) as s:
                rows[db] = [action(s, next(numbers[db])) for _ in range(WARM_UP)]
                return cost(db, lambda: action(s, next(numbers[db])), self.actions)

        if self.args.match in title:
            self.compare(title, measure)
            if rows[self.group] != rows[self.cluster]:
                raise BenchError("%s: the group and the cluster return different rows" % title)

    def migration(self) -> None:
        def measure(statements: int, db: Grizzly) -> Figures:
            with session(db) as s:
                figures = cost(db, partial(orm.migrate, s, statements), 1)
            orm.undo_migration(db, statements)
            return figures

        for statements in MIGRATIONS:
            if self.args.match in (title := "a migration of %d statements" % statements):
                self.compare(title, partial(measure, statements))

    def pages(self) -> None:
        for db in self.group, self.cluster:
            orm.load_posts(db)
        if self.args.match in (title := "an ORM's first page"):  # at /query, with a new connection each time
            self.compare(title, lambda db: cost(db, partial(db.query, orm.FIRST_PAGE), self.actions))
        for name, action in orm.PAGES.items():
            self.compare_action("a page " + name, action)

    def ordinary(self) -> None:
        for db in self.group, self.cluster:
            orm.load_articles(db)
        for partition, (name, action) in itertools.product((1, 2), orm.ORDINARY.items()):
            self.compare_action("at URL %d, %s" % (partition, name), action, partition)

    def order_entry(self) -> None:
        workloads = {db: OrderEntry(db) for db in (self.group, self.cluster)}
        numbers, seconds = itertools.count(), 1.0 if self.args.quick else 2.0
        if self.args.match in (title := "order entry, " + PARALLEL.name):
            self.compare(title, lambda db: Round(Case(workloads[db], PARALLEL), numbers, seconds,
                                                 self.args.transactions).run())
        for workload in workloads.values():
            if broken := workload.broken_conditions():
                raise BenchError("order entry: these conditions are broken: " + "; ".join(broken))

    def keys(self) -> None:
        KeyedCommits(self.group, self.recorder).run(self.actions)

    PARTS: dict[str, Callable[[GroupCost], None]] = {
        "migration": migration, "pages": pages, "ordinary": ordinary, "order-entry": order_entry, "keys": keys}
