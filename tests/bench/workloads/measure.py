"""Transactions and queries as applications send them: bench.py --only workloads.

The databases run side by side, and are measured in turn. The order is reversed after each round. A figure is the median
of the rounds, and a ratio is the median of the rounds' ratios. CPU time is that of all server processes of a database,
including their idle work.
"""
from __future__ import annotations

import contextlib
import itertools
import statistics
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

from bench_cluster import BenchError, memory_kib
from workloads.checkout import Checkout
from workloads.databases import Grizzly, PostgreSQL
from workloads.order_entry import OrderEntry
from workloads.sessions import Conflict, Session, run_tasks

Figures = dict[str, float]
Workload = Checkout | OrderEntry


class Style(NamedTuple):
    name: str
    delay_s: float
    is_batched: bool = False


STYLES = [Style("no delay", 0), Style("1 ms", 0.001)]
BATCHED = Style("1 ms, batched", 0.001, True)
CLIENTS, WARM_UP_S, BATCH, ABANDONED, POSTS = 16, 0.3, 5000, 10000, 100000
POSTGRES, MODES = "PostgreSQL", ("IMMEDIATE", "CONCURRENT")
EVENTS = ("event", "tenant INT, id INT, body TEXT, PRIMARY KEY(tenant, id)", "PARTITION BY (tenant)")
TENANT, INSERT, BODY = "event WHERE tenant = 1", "INSERT INTO event VALUES (?, ?, ?)", "e" * 60
QUERIES = {
    "an aggregate in a subquery": "SELECT * FROM (SELECT count(*), sum(likes) FROM post)",
    "an ORM's first page": "SELECT id, title, (SELECT json_array(name) FROM (SELECT * FROM author WHERE author.id = "
                           "post.author LIMIT 1)) FROM post ORDER BY id LIMIT 10",
    "an ORM's count": "SELECT count(*) FROM (SELECT id FROM post WHERE 1 = 1 LIMIT -1 OFFSET 0) AS sub"}


class Round:
    """Measures a period in which all clients are at work. It begins and ends with the end of a transaction."""

    def __init__(self, workload: Workload, begin: str, numbers: Iterator[int], seconds: float) -> None:
        self.workload, self.begin, self.numbers, self.seconds = workload, begin, numbers, seconds
        self.completed = self.retries = 0
        self.samples: list[tuple[float, ...]] = []
        self.next_sample = 0.0

    async def client(self, client: int, session: Session) -> None:
        while len(self.samples) < 2:
            number = next(self.numbers)
            while True:
                try:
                    await self.workload.transact(session, self.begin, client, number)
                    break
                except Conflict:
                    self.retries += 1
                    await session.roll_back()
            self.completed += 1
            if (now := time.monotonic()) >= self.next_sample and self.completed >= CLIENTS:
                self.next_sample = now + self.seconds
                self.samples.append((now, self.completed, self.retries, time.process_time(),
                                     self.workload.db.cpu_seconds()))

    def run(self, style: Style) -> Figures:
        with contextlib.ExitStack() as stack:
            sessions = [stack.enter_context(contextlib.closing(self.workload.session(i))) for i in range(CLIENTS)]
            for session in sessions:
                session.is_batched = style.is_batched
            self.next_sample = time.monotonic() + WARM_UP_S
            run_tasks(itertools.starmap(self.client, enumerate(sessions)), style.delay_s)
        seconds, count, retries, driver_s, cpu_s = (end - start for start, end in zip(*self.samples[:2]))
        return {"rate": count / seconds, "cpu_ms": 1000 * cpu_s / count, "retries": retries / count,
                "driver_ms": 1000 * driver_s / count}


def median(rounds: list[Figures], key: str, form: str = "%.2f") -> str:
    return form % statistics.median(figures[key] for figures in rounds)


def ratio(ours: list[Figures], baseline: list[Figures] | None, key: str) -> str:
    return "%.2f" % statistics.median(a[key] / b[key] for a, b in zip(ours, baseline)) if baseline else ""


def line(title: str, *cells: str) -> None:
    print((title.ljust(42) + "".join(cell.rjust(13) for cell in cells)).rstrip(), flush=True)


def heading(title: str, *cells: str) -> None:
    print()
    line(title, *cells)


def cost(db: Grizzly, action: Callable[[], object], times: int) -> Figures:
    cpu_s, began = db.cpu_seconds(), time.monotonic()
    for _ in range(times):
        action()
    return {"ms": 1000 * (time.monotonic() - began) / times, "cpu_ms": 1000 * (db.cpu_seconds() - cpu_s) / times}


class Workloads:
    def __init__(self, bench: Any) -> None:
        self.bench, self.port = bench, bench.args.http_port
        self.rounds = bench.args.rounds or (1 if bench.args.quick else 6)
        self.seconds = 0.5 if bench.args.quick else 1.5
        self.numbers = itertools.count()
        self.results = bench.results["workloads"] = {}

    def run(self) -> None:
        with contextlib.ExitStack() as stack:
            postgres = PostgreSQL(stack, self.port + 40) if self.bench.args.postgres else None
            cluster = Grizzly(stack, self.bench, self.port)
            group = Grizzly(stack, self.bench, self.port + 10, 2, reserve_rowids=True)
            self.order_entry(postgres, cluster, group)
            self.checkout(postgres, cluster, group)
            self.long_transactions({"cluster": cluster, "group": group})
            self.queries(cluster, group)
        heading("%d abandoned transactions" % ABANDONED, "masters' MB")
        self.abandon("cluster, after a read", 1, "SELECT * FROM event WHERE tenant = ? AND id = ? AND body = ?")
        self.abandon("cluster, after a write", 1, INSERT)
        self.abandon("group, after a write", 2, INSERT)

    def alternate(self, title: str, cases: Mapping[str, Callable[[], Figures]]) -> dict[str, list[Figures]]:
        runs: dict[str, list[Figures]] = {name: [] for name in cases}
        for i in range(self.rounds):
            for name in reversed(runs) if i % 2 else runs:
                runs[name].append(cases[name]())
        self.results[title] = runs
        return runs

    def compare(self, title: str, cases: Mapping[str, tuple[Workload, str]], styles: list[Style]) -> None:
        """Each case is a workload and its BEGIN. A group is also compared with the cluster in the same case."""
        def measure(workload: Workload, begin: str, style: Style) -> Figures:
            return Round(workload, begin, self.numbers, self.seconds).run(style)

        for style in styles:
            label = "%s, %s" % (title, style.name)
            heading(label, "per second", "/ PostgreSQL", "CPU ms", "/ PostgreSQL", "/ cluster", "retries", "driver ms")
            runs = self.alternate(label, {name: partial(measure, *case, style) for name, case in cases.items()})
            for name, own in runs.items():
                cluster = runs[name.replace("group", "cluster")] if "group" in name else None
                line(name, median(own, "rate", "%.0f"), ratio(own, runs.get(POSTGRES), "rate"), median(own, "cpu_ms"),
                     ratio(own, runs.get(POSTGRES), "cpu_ms"), ratio(own, cluster, "cpu_ms"), median(own, "retries"),
                     median(own, "driver_ms"))
        for workload, name in {workload: name for name, (workload, _) in cases.items()}.items():
            if broken := workload.broken_conditions():
                raise BenchError("%s (%s): these conditions are broken: %s" % (title, name, "; ".join(broken)))
        print("\n%s: all consistency conditions hold" % title)

    def order_entry(self, postgres: PostgreSQL | None, cluster: Grizzly, group: Grizzly) -> None:
        cases = {POSTGRES: (OrderEntry(postgres), "BEGIN")} if postgres else {}
        for name, workload in ("cluster", OrderEntry(cluster)), ("group", OrderEntry(group)):
            cases |= {"%s, %s" % (name, mode): (workload, "BEGIN " + mode) for mode in MODES}
        self.compare("order entry", cases, [*STYLES, BATCHED])

    def checkout(self, postgres: PostgreSQL | None, cluster: Grizzly, group: Grizzly) -> None:
        cases = {POSTGRES: (Checkout(postgres, CLIENTS), "BEGIN")} if postgres else {}
        plain = Checkout(cluster, CLIENTS)
        cases |= {"cluster, " + mode: (plain, "BEGIN " + mode) for mode in MODES}
        with contextlib.ExitStack() as stack:
            reserving = Grizzly(stack, self.bench, self.port + 30, reserve_rowids=True)
            for name, db in ("cluster", reserving), ("group", group):
                cases[name + ", CONCURRENT, reserve_rowids"] = Checkout(db, CLIENTS), "BEGIN CONCURRENT"
            self.compare("checkout", cases, STYLES)

    def long_transaction(self, db: Grizzly, mode: str, count: int) -> None:
        rows = [(1, next(self.numbers), BODY) for _ in range(count)]
        with contextlib.closing(db.session(TENANT)) as session:
            session.execute("BEGIN " + mode)
            if count == BATCH:
                session.batch(INSERT, rows)
            else:
                for row in rows:
                    session.execute(INSERT, *row)
            session.execute("COMMIT")

    def long_transactions(self, databases: dict[str, Grizzly]) -> None:
        heading("INSERTs in one transaction", "100: CPU ms", "1000: CPU ms", "ratio", "%d batched" % BATCH)
        for name, db in databases.items():
            db.create(*EVENTS)
            for mode in MODES:
                short, long, batch = self.alternate("INSERTs, %s, %s" % (name, mode), {
                    str(count): partial(cost, db, partial(self.long_transaction, db, mode, count), times)
                    for count, times in ((100, 5), (1000, 1), (BATCH, 1))}).values()
                line("%s, %s" % (name, mode), median(short, "cpu_ms", "%.1f"), median(long, "cpu_ms", "%.1f"),
                     ratio(long, short, "cpu_ms"), median(batch, "ms", "%.0f ms"))

    def queries(self, cluster: Grizzly, group: Grizzly) -> None:
        for db in cluster, group:
            db.create("author", "id INTEGER PRIMARY KEY, name TEXT", "PARTITION BY (id)")
            db.create("post", "id INTEGER PRIMARY KEY, author INT, likes INT, title TEXT", "PARTITION BY (id)")
            db.insert("author", ((i, "author %d" % i) for i in range(1000)))
            db.insert("post", ((i, i % 1000, i % 7, BODY) for i in range(POSTS)))
        heading("queries of %d rows in a group" % POSTS, "rows fetched", "CPU ms", "cluster's", "ratio")
        for title, sql in QUERIES.items():
            response = group.response(sql)
            if response["rows"] != cluster.query(sql):
                raise BenchError("the group and the cluster disagree on " + sql)
            fetched = self.results[title + ", rows fetched"] = sum(remote["rows"] for remote in response["remote"])
            ours, one = self.alternate(title, {name: partial(cost, db, partial(db.query, sql), 10)
                                               for name, db in (("group", group), ("cluster", cluster))}).values()
            line(title, str(fetched), median(ours, "cpu_ms"), median(one, "cpu_ms"), ratio(ours, one, "cpu_ms"))

    def abandon(self, title: str, partitions: int, sql: str) -> None:
        """Uses a new database, which has no freed memory to use again."""
        with contextlib.ExitStack() as stack:
            db = Grizzly(stack, self.bench, self.port, partitions, stream_idle_ms=600000)
            db.create(*EVENTS)
            session = stack.enter_context(contextlib.closing(db.session(TENANT)))
            before = {pid: memory_kib(pid)[0] for pid in (cluster.master()["pid"] for cluster in db.clusters)}
            for tenant in range(ABANDONED):
                session.baton = "null"
                session.add("BEGIN CONCURRENT")
                session.execute(sql, tenant, 0, BODY)
            growth_mb = sum(memory_kib(pid)[0] - kib for pid, kib in before.items()) / 1024
        self.results["abandoned MB, " + title] = growth_mb
        line(title, "%.1f" % growth_mb)
