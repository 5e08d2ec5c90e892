"""The costs of one client's long transactions, queries in a group, and abandoned transactions."""
from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from bench_cluster import BenchError, memory_kib
from workloads.databases import Grizzly
from workloads.report import Recorder, heading, line, median, ratio
from workloads.rounds import Figures
from workloads.sessions import PARALLEL, Mode

BATCH, ABANDONED, POSTS = 5000, 10000, 100000
EVENTS = ("event", "tenant INT, id INT, body TEXT, PRIMARY KEY(tenant, id)", "PARTITION BY (tenant)")
TENANT, INSERT, BODY = "event WHERE tenant = 1", "INSERT INTO event VALUES (?, ?, ?)", "e" * 60
QUERIES = {
    "an aggregate in a subquery": "SELECT * FROM (SELECT count(*), sum(likes) FROM post)",
    "an ORM's count": "SELECT count(*) FROM (SELECT id FROM post WHERE 1 = 1 LIMIT -1 OFFSET 0) AS sub"}


def cost(db: Grizzly, action: Callable[[], object], times: int) -> Figures:
    cpu_s, began = db.cpu_seconds(), time.monotonic()
    for _ in range(times):
        action()
    return {"ms": 1000 * (time.monotonic() - began) / times, "cpu_ms": 1000 * (db.cpu_seconds() - cpu_s) / times}


class Costs:
    def __init__(self, bench: Any, recorder: Recorder) -> None:
        self.bench, self.recorder, self.numbers = bench, recorder, itertools.count()

    def long_transaction(self, db: Grizzly, mode: Mode, count: int) -> None:
        rows = [(1, next(self.numbers), BODY) for _ in range(count)]
        with contextlib.closing(db.session(TENANT, mode)) as session:
            session.execute(mode.begin)
            if count == BATCH:
                session.batch(INSERT, rows)
            else:
                for row in rows:
                    session.execute(INSERT, *row)
            session.execute("COMMIT")

    def long_transactions(self, databases: dict[str, Grizzly], modes: list[Mode]) -> None:
        heading("INSERTs in one transaction", "100: CPU ms", "1000: CPU ms", "ratio", "%d batched" % BATCH)
        for name, db in databases.items():
            db.create(*EVENTS)
            for mode in modes:
                short, long, batch = self.recorder.alternate("INSERTs, %s, %s" % (name, mode.name), {
                    str(count): partial(cost, db, partial(self.long_transaction, db, mode, count), times)
                    for count, times in ((100, 5), (1000, 1), (BATCH, 1))}).values()
                line("%s, %s" % (name, mode.name), median(short, "cpu_ms", "%.1f"), median(long, "cpu_ms", "%.1f"),
                     ratio(long, short, "cpu_ms"), median(batch, "ms", "%.0f ms"))

    def queries(self, cluster: Grizzly, group: Grizzly) -> None:
        for db in cluster, group:
            db.create("post", "id INTEGER PRIMARY KEY, author INT, likes INT, title TEXT", "PARTITION BY (id)")
            db.insert("post", ((i, i % 1000, i % 7, BODY) for i in range(POSTS)))
        heading("queries of %d rows in a group" % POSTS, "rows fetched", "CPU ms", "cluster's", "ratio")
        for title, sql in QUERIES.items():
            response = group.response(sql)
            if response["rows"] != cluster.query(sql):
                raise BenchError("the group and the cluster disagree on " + sql)
            fetched = sum(remote["rows"] for remote in response["remote"])
            self.recorder.results[title + ", rows fetched"] = fetched
            ours, one = self.recorder.alternate(title, {
                name: partial(cost, db, partial(db.query, sql), 10)
                for name, db in (("group", group), ("cluster", cluster))}).values()
            line(title, str(fetched), median(ours, "cpu_ms"), median(one, "cpu_ms"), ratio(ours, one, "cpu_ms"))

    def abandoned(self, port: int) -> None:
        heading("%d abandoned parallel transactions" % ABANDONED, "masters' MB")
        self.abandon(port, "cluster, after a read", 1, "SELECT * FROM event WHERE tenant = ? AND id = ? AND body = ?")
        self.abandon(port, "cluster, after a write", 1, INSERT)
        self.abandon(port, "group, after a write", 2, INSERT)

    def abandon(self, port: int, title: str, partitions: int, sql: str) -> None:
        """Uses a new database, which has no freed memory to use again."""
        with contextlib.ExitStack() as stack:
            db = Grizzly(stack, self.bench, port, partitions, stream_idle_ms=600000)
            db.create(*EVENTS)
            session = stack.enter_context(contextlib.closing(db.session(TENANT, PARALLEL)))
            before = {pid: memory_kib(pid)[0] for pid in (cluster.master()["pid"] for cluster in db.clusters)}
            for tenant in range(ABANDONED):
                session.baton = "null"
                session.add("BEGIN")
                session.execute(sql, tenant, 0, BODY)
            growth_mb = sum(memory_kib(pid)[0] - kib for pid, kib in before.items()) / 1024
        self.recorder.results["abandoned MB, " + title] = growth_mb
        line(title, "%.1f" % growth_mb)
