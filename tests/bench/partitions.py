"""Partitioned tables: bench.py --only partitions.

One plain cluster and a group run side by side, each cluster with three nodes. The measure is the CPU time of all nodes
for one request, because two cores cannot show the rate of several machines. The time that the nodes use when idle is
subtracted. Each pair is measured in alternating rounds, and a ratio is the median of the rounds' ratios. The group then
grows to 4 and 8 partitions. With --beside, a group of the other build takes the place of the plain cluster.
"""
from __future__ import annotations

import os
import shutil
import signal
import statistics
import threading
import time
from collections.abc import Callable
from typing import Any

import group_archive
from bench_cluster import BenchError, Cluster, cpu_seconds
from feed import memory_mb, open_stream, read_backlog

ACCOUNTS = 100000
SCHEMA = """CREATE TABLE accounts(id INTEGER PRIMARY KEY, city TEXT, balance INTEGER);
CREATE TABLE orders(account INTEGER, no INTEGER, kind INTEGER, amount REAL, PRIMARY KEY(account, no)) WITHOUT ROWID;
CREATE TABLE events(account INTEGER, no INTEGER, name TEXT, PRIMARY KEY(account, no)) WITHOUT ROWID"""
PARTITIONING = """ALTER TABLE accounts PARTITION BY (id); ALTER TABLE orders PARTITION BY (account);
ALTER TABLE events PARTITION BY (account)"""
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT ? UNION ALL SELECT i + 1 FROM n WHERE i < ?) "
READ = '{"sql":"SELECT * FROM accounts WHERE id = ?","params":[%k]}'
INSERT = '{"sql":"INSERT INTO events VALUES (?, ?, ?)","params":[%%k,%%s,"%s"]}' % ("x" * 80)
UPDATE = '{"sql":"UPDATE accounts SET balance = balance + 1 WHERE id = ?","params":[%k]}'
TRANSFER = ('{"statements":[{"sql":"UPDATE accounts SET balance = balance - 1 WHERE id = ?","params":[%k]},'
            '{"sql":"UPDATE accounts SET balance = balance + 1 WHERE id = ?","params":[%k]}]}')
GROUP_BY = "SELECT kind, count(*), sum(amount) FROM orders GROUP BY kind"
JOIN = "SELECT a.city, count(*), sum(o.amount) FROM accounts a JOIN orders o ON o.account = a.id GROUP BY a.city"
IDLE_S = 3


def node_pids(cluster: Cluster) -> dict[str, int]:
    return {name: pid for name, pid in cluster.pids().items() if name != "supervisor"}


def node_cpu(cluster: Cluster) -> float:
    return float(sum(cpu_seconds(node_pids(cluster)).values()))


def largest_mb(pids: list[int]) -> float:
    return max(memory_mb(pid)[0] for pid in pids)


class Partitions:
    def __init__(self, bench: Any, name: str = "partitions") -> None:
        self.bench, self.args = bench, bench.args
        self.rounds = self.args.rounds or (1 if self.args.quick else 7)
        self.rows = 100000 if self.args.quick else 1000000
        self.results = bench.results[name] = {}
        self.plain = Cluster(self.args.build_dir, os.path.join(bench.work_dir, "plain"), self.args.http_port + 400)
        self.group: list[Cluster] = []
        self.baseline, self.build, self.port = [self.plain], self.args.build_dir, self.args.http_port
        self.idle: dict[Cluster, float] = {}  # CPU seconds per second

    def run(self) -> None:
        if self.args.beside:
            self.beside()
            return
        try:
            self.plain.start()
            self.add_cluster()
            self.fill(self.plain, SCHEMA, self.rows)
            self.fill(self.group[0], SCHEMA + ";" + PARTITIONING, self.rows)
            self.bench.heading("a move from 1 to 2 partitions", "before")
            self.move()
            self.bench.heading("2 partitions: CPU of all nodes", "one cluster")
            self.by_key()
            self.transfers()
            self.scan("GROUP BY over %d rows" % self.rows, GROUP_BY)
            self.scan("a join by key", JOIN)
            for count in (4, 8):
                self.grow(count)
                self.await_moves()
                self.bench.heading("%d partitions: CPU of all nodes" % count, "one cluster")
                self.by_key()
                if count == 4:
                    self.feed("one cluster")
        finally:
            for cluster in (self.plain, *self.group):
                cluster.stop()
        group_archive.measure(self)

    def move_memory(self) -> None:
        """bench.py --only move-memory: the memory of a move must level off as the table grows."""
        self.bench.heading("a move's peak of anonymous memory", "before")
        for rows in (100000,) if self.args.quick else (4000000, 10000000):
            self.rows, self.group = rows, []
            try:
                first = self.add_cluster(replicas=0)
                self.fill(first, SCHEMA + ";" + PARTITIONING, rows)
                first.client().query("ADD PARTITION " + self.add_cluster(replicas=0).endpoint)
                pids = [pid for cluster in self.group for pid in node_pids(cluster).values()]
                samples = [largest_mb(pids)]
                first.client().query("REBALANCE PARTITIONS")
                self.await_moves(lambda: samples.append(largest_mb(pids)))
                self.show("half of %d rows" % rows, "%.0f MB", [(max(samples), samples[0])])
            finally:
                for cluster in self.group:
                    cluster.stop()
                    shutil.rmtree(cluster.data_dir)

    def beside(self) -> None:
        groups: list[list[Cluster]] = []
        builds = (("other build", self.args.beside, 800), ("this build", self.args.build_dir, 1200))
        try:
            for name, build, offset in builds:
                self.results = self.bench.results["a move with " + name] = {}
                self.build, self.port, self.group = build, self.args.http_port + offset, []
                groups.append(self.group)
                self.fill(self.add_cluster(), SCHEMA + ";" + PARTITIONING, self.rows)
                self.bench.heading("a move with " + name, "before")
                self.move()
            self.results = self.bench.results["partitions beside"] = {}
            self.baseline = groups[0]
            self.bench.heading("2 partitions: CPU of all nodes", "other build")
            self.by_key()
            self.transfers()
            self.show("kill -9 to the next write", "%.1f ms", self.alternate(
                lambda clusters: self.bench.break_master(clusters[0], signal.SIGKILL, 1)["median_ms"]))
            for (_, build, offset), group in zip(builds, groups):
                self.build, self.port, self.group = build, self.args.http_port + offset, group
                self.grow(4)
                self.await_moves()
            self.measure_idle()
            self.feed("other build")
        finally:
            for cluster in sum(groups, []):
                cluster.stop()

    def transfers(self) -> None:
        self.compare("a transfer between two partitions", TRANSFER,
                     ["%d %d" % pair for pair in zip(self.keys_of(1), self.keys_of(2))])

    def feed(self, baseline: str) -> None:
        """The writer and the follower use the last partition, which is the longest way for an event."""
        def latency(clusters: list[Cluster]) -> float:
            client, took = clusters[-1].client(), []
            with open_stream(clusters[-1], "/changes") as s:
                for key in keys[:50]:
                    time.sleep(0.01)
                    began, seen = time.monotonic(), b""
                    client.query("UPDATE accounts SET balance = balance + 1 WHERE id = ?", [key])
                    while b'"commit"' not in seen:
                        seen += s.recv(1 << 16)
                    took.append(time.monotonic() - began)
            return statistics.median(took) * 1000

        def records() -> int:
            time.sleep(IDLE_S)
            return sum(c.master()["committed_lsn"] for c in self.group)

        self.bench.heading("the feed of %d partitions" % len(self.group), baseline)
        keys, count = self.keys_of(len(self.group)), self.rows // 4
        for clusters in self.baseline, self.group:
            client = clusters[0].client()
            client.query("START FEED ON ALL PARTITIONS" if len(clusters) > 1 else "START FEED")
            for first in range(0, count, 1000):
                client.query("INSERT INTO events " + NUMBERS + "SELECT i, -1, ? FROM n", [first, first + 999, "x" * 80])
        for place, index in ("first", 0), ("last", -1):
            self.show("draining at the %s partition, rows" % place, "%.0f/s",
                      self.alternate(lambda clusters: read_backlog(clusters[index], "oldest", count)))
        self.show("from a write to its event", "%.1f ms", self.alternate(latency))
        self.compare("CPU of an INSERT by key with one hop, feed on", INSERT, keys)
        with open_stream(self.group[-1], "/changes"):
            self.results["idle records"] = idle = -records() + records()
        self.bench.line("log records in %d idle seconds" % IDLE_S, str(idle))
        for cluster in self.baseline[0], self.group[0]:
            cluster.client().query("STOP FEED")

    def add_cluster(self, replicas: int = 2) -> Cluster:
        port = self.port + 10 * len(self.group)
        cluster = Cluster(self.build, os.path.join(self.bench.work_dir, "partition-%d" % port), port, replicas)
        os.makedirs(cluster.data_dir)
        if self.group:
            shutil.copy(self.group[0].token_file, cluster.data_dir)
        self.group.append(cluster)
        cluster.start()
        cluster.client().query("DROP TABLE started")
        return cluster

    def fill(self, cluster: Cluster, schema: str, orders: int) -> None:
        client = cluster.client()
        client.query(schema)
        client.query("INSERT INTO accounts " + NUMBERS + "SELECT i, 'city ' || (i % 50), 100 FROM n", [1, ACCOUNTS])
        for first in range(0, orders, 50000):
            client.query("INSERT INTO orders " + NUMBERS + "SELECT i / ? + 1, i, i % 100, i % 1000 * 0.25 FROM n",
                         [first, first + 49999, self.rows // ACCOUNTS])

    def grow(self, count: int) -> None:
        while len(self.group) < count:
            self.group[0].client().query("ADD PARTITION " + self.add_cluster().endpoint)
        self.group[0].client().query("REBALANCE PARTITIONS")

    def partitions(self) -> Any:
        return self.group[0].client().query("SHOW PARTITIONS", format="objects")["rows"]

    def await_moves(self, sample: Callable[[], None] = lambda: None) -> None:
        deadline = time.monotonic() + 900
        while any(row["state"] != "up" or row["buckets"] == 0 for row in self.partitions()):
            if time.monotonic() > deadline:
                raise BenchError("the move has not ended")
            sample()
            time.sleep(0.1)

    def keys_of(self, number: int) -> list[int]:
        client = self.group[0].client()
        return [key for key in range(1, ACCOUNTS, 5) if client.query(
            "EXPLAIN PARTITIONS SELECT * FROM accounts WHERE id = ?", [key], format="objects")["rows"][0]["partitions"]
            == str(number)]

    def show(self, title: str, form: str, pairs: list[tuple[float, float]]) -> None:
        ours, baseline = (statistics.median(values) for values in zip(*pairs))
        ratios = [a / b for a, b in pairs]
        self.bench.line(title, form % ours, form % baseline, "%.2f" % statistics.median(ratios), "", "",
                        "%.2f to %.2f" % (min(ratios), max(ratios)) if len(pairs) > 1 else "")
        self.results["%d: %s" % (len(self.group), title)] = {"measured": ours, "baseline": baseline, "ratios": ratios}

    def alternate(self, measure: Callable[[list[Cluster]], Any]) -> list[Any]:
        return [(measure(self.group), measure(self.baseline)) if i % 2 else
                (measure(self.baseline), measure(self.group))[::-1] for i in range(self.rounds)]

    def measure_idle(self) -> None:
        clusters = self.baseline + self.group
        before = [node_cpu(c) for c in clusters]
        time.sleep(IDLE_S)
        self.idle = {c: (node_cpu(c) - seconds) / IDLE_S for c, seconds in zip(clusters, before)}
        self.show("an idle cluster, per second", "%.0f ms",
                  [(1000 * statistics.mean(self.idle[c] for c in self.group), 1000 * self.idle[self.baseline[0]])])

    def cpu_of(self, clusters: list[Cluster], work: Callable[[], Any]) -> tuple[float, Any]:
        """The CPU seconds that work() adds to the nodes' idle use, and its result."""
        pids = {(c, name): pid for c in clusters for name, pid in node_pids(c).items()}
        before, began = sum(cpu_seconds(pids).values()), time.monotonic()
        result = work()
        idle = sum(self.idle[c] for c in clusters) * (time.monotonic() - began)
        return sum(cpu_seconds(pids).values()) - before - idle, result

    def load(self, cluster: Cluster, body: str, keys: list[Any], connections: int, duration_ms: int) -> Any:
        path = os.path.join(self.bench.work_dir, "keys")
        with open(path, "w", encoding="ascii") as f:
            f.write("\n".join(map(str, keys)))
        return self.bench.load(cluster.endpoint, body, connections, "--keys", path, "--warmup-ms", 0,
                               duration_ms=duration_ms, token_file=cluster.token_file)

    def compare(self, title: str, body: str, keys: list[Any]) -> None:
        def measure(clusters: list[Cluster]) -> float:
            seconds, result = self.cpu_of(clusters, lambda: self.load(clusters[0], body, keys, 32, 1000))
            return float(seconds * 1e6 / result["sent"])
        self.show(title, "%.1f us", self.alternate(measure))

    def by_key(self) -> None:
        self.measure_idle()
        for place, keys in (("at the owner", self.keys_of(1)), ("with one hop", self.keys_of(2))):
            self.compare("read by key, " + place, READ, keys)
            self.compare("INSERT by key, " + place, INSERT, keys)

    def scan(self, title: str, sql: str) -> None:
        expected = sorted(self.plain.client().query(sql)["rows"])

        def measure(clusters: list[Cluster]) -> tuple[float, float]:
            client = clusters[0].client()
            seconds, answer = self.cpu_of(clusters, lambda: client.query(sql))
            if sorted(answer["rows"]) != expected:
                raise BenchError("%s: the rows differ" % title)
            return seconds, answer["time_ms"] / 1000
        rounds = self.alternate(measure)
        self.show(title + ": CPU", "%.2f s", [(ours[0], plain[0]) for ours, plain in rounds])
        self.show(title + ": time", "%.2f s", [(ours[1], plain[1]) for ours, plain in rounds])

    def move(self) -> None:
        """16 connections update accounts through partition 1, in slices of half a second. Once the buckets have their
        new owner, half of the writes take a hop, so the deletion is compared with the time after the move."""
        first, keys = self.group[0], list(range(1, ACCOUNTS))
        first.client().query("ADD PARTITION " + self.add_cluster().endpoint)
        pids = [n["pid"] for c in self.group for n in c.status()["nodes"]]
        before = [self.load(first, UPDATE, keys, 16, 500) for _ in range(6)]
        memory = [largest_mb(pids)]
        watcher = threading.Thread(target=self.await_moves, args=(lambda: memory.append(largest_mb(pids)),))
        began = time.monotonic()
        first.client().query("REBALANCE PARTITIONS")
        watcher.start()
        copying, deleting = [], []
        while watcher.is_alive() and self.partitions()[1]["buckets"] == 0:
            copying.append(self.load(first, UPDATE, keys, 16, 500))
        while watcher.is_alive() or not deleting:
            deleting.append(self.load(first, UPDATE, keys, 16, 500))
        during = copying + deleting
        seconds = time.monotonic() - began
        after = [self.load(first, UPDATE, keys, 16, 500) for _ in range(6)]

        def rate(slices: list[Any]) -> float:
            return float(sum(s["requests"] for s in slices) / sum(s["seconds"] for s in slices))

        self.show("writes during the move (%.1f s)" % seconds, "%.0f/s", [(rate(during), rate(before))])
        self.show("  while rows are copied", "%.0f/s", [(rate(copying or during), rate(before))])
        self.show("  while they are deleted, against afterwards", "%.0f/s", [(rate(deleting), rate(after))])
        self.show("longest wait of a write", "%.0f ms",
                  [(max(s["max_us"] for s in during) / 1000, max(s["max_us"] for s in before) / 1000)])
        self.show("anonymous memory of the largest node", "%.0f MB", [(max(memory), memory[0])])
