"""This build beside another one: bench.py --beside BUILD.

Two clusters of three nodes run at the same time, with the same rows. They and the yardsticks are measured in short
rounds. A figure is the median of the rounds; a ratio is the median of the rounds' ratios.

A measurement inherits unfinished disk work from the one before it. So the clusters swap places after each round, and
the number of rounds is even: otherwise the median would come from the order that occurs once more.
"""
import contextlib
import json
import os
import random
import signal
import statistics
import time

from bench_cluster import BenchError, Cluster, cpu_seconds, memory_kib
from bucket import S3Mock, wait_for, write_credentials
from clients import CLIENTS, CLOSE
from large_ddl import Writers
from partitions import ACCOUNTS, PARTITIONING, SCHEMA, Partitions, node_pids
from postgres import Postgres

LARGE_ROWS = 1000000
SCANS = {"a scan with sum()": "SELECT sum(amount) FROM large",
         "a join of 200,000 rows by key":
             "SELECT sum(b.amount) FROM large a JOIN large b ON b.id = a.other WHERE a.id <= 200000",
         "count(*)": "SELECT count(*) FROM large"}
SELECT, UPDATE = "SELECT * FROM accounts WHERE id = ?", "UPDATE accounts SET balance = balance + 1 WHERE id = ?"
TRANSACTION = [["BEGIN", SELECT], [UPDATE], ["COMMIT"]]
STREAMS = {"SELECT": ("/", [[SELECT]]),  # the URL, and the statements of each request
           "UPDATE": ("/", [[UPDATE]]),
           "transaction in one request": ("/", [sum(TRANSACTION, [])]),
           "BEGIN IMMEDIATE": ("/", [["BEGIN IMMEDIATE", SELECT], *TRANSACTION[1:]]),
           **{"transaction at " + url: (url, TRANSACTION) for url in ("/", "/parallel/")}}
INDEXES = {"ascending numbers": "(n)", "random texts": "(name)",
           "partial, NOCASE": "(name COLLATE NOCASE) WHERE n > 9"}
OURS, OTHER = "this build", "other build"


class Beside:
    PARTS = ("memory", "reads", "writes", "streams", "scans", "index", "failover", "idle", "archived")

    def __init__(self, bench, bodies):
        self.bench, self.bodies = bench, bodies
        args = bench.args
        self.rounds = args.rounds or (1 if args.quick else 10)
        self.clusters = {name: Cluster(build, os.path.join(bench.work_dir, "beside%d" % i), args.http_port + 400 * i)
                         for i, (name, build) in enumerate(((OURS, args.build_dir), (OTHER, args.beside)))}
        self.results = bench.results["beside"] = {}

    def run(self, parts):
        try:
            for cluster in self.clusters.values():
                cluster.start()
            self.bench.heading("beside another build")
            if "memory" in parts:
                self.memory()
            for cluster in self.clusters.values():
                self.bench.fill_tables(cluster)
            for part in self.PARTS[1:]:
                if part in parts:
                    getattr(self, part)()
        finally:
            stop_all(self.clusters.values())

    def alternate(self, measure, yardsticks=None):
        """The results of all rounds by side. measure takes a cluster; the yardsticks take nothing."""
        sides = [(name, lambda c=c: measure(c)) for name, c in self.clusters.items()] + list((yardsticks or {}).items())
        runs = {name: [] for name, _ in sides}
        for _ in range(self.rounds):
            for name, side in sides:
                runs[name].append(side())
            sides[0], sides[1] = sides[1], sides[0]
        return runs

    def show(self, title, runs, key, form):
        """A line for each other side that has this figure."""
        figures = {name: [r[key] for r in results] for name, results in runs.items() if key in results[0]}
        ours = figures.pop(OURS)
        for name, theirs in figures.items():
            ratio = statistics.median(a / b for a, b in zip(ours, theirs))
            self.bench.line(title, form % statistics.median(ours), form % statistics.median(theirs), "%.2f" % ratio,
                            "", "", name)
            self.results["%s, %s" % (title, name)] = {"ours": ours, "theirs": theirs, "ratio": ratio}

    def load(self, cluster, body, connections):
        master = {"master": cluster.master()["pid"]}
        before = cpu_seconds(master)["master"]
        result = self.bench.load(cluster.endpoint, body, connections, duration_ms=1000, token_file=cluster.token_file)
        result["cpu_us"] = (cpu_seconds(master)["master"] - before) * 1e6 / result["sent"]
        return result

    def memory(self):
        def node_mb(cluster):
            nodes = [memory_kib(n["pid"]) for n in cluster.status()["nodes"]]
            return dict(zip(("rss", "pss"), (statistics.mean(kib) / 1024 for kib in zip(*nodes))))

        runs = self.alternate(node_mb)
        self.show("an idle node, RSS", runs, "rss", "%.1f MB")
        self.show("an idle node, PSS", runs, "pss", "%.1f MB")

    def reads(self):
        ours, body = self.clusters[OURS], self.bodies["read"]
        with self.bench.bare_server(ours) as (address, _):
            def bare():
                return self.bench.load(address, body, 64, duration_ms=1000, token_file=ours.token_file)

            runs = self.alternate(lambda c: self.load(c, body, 64), {"bare evhttp": bare})
        self.show("SELECT by key, 64 connections", runs, "rate", "%.0f/s")
        self.show("  the master's CPU for each", runs, "cpu_us", "%.1f us")
        self.show("SELECT by key, 1 connection", self.alternate(lambda c: self.load(c, body, 1)), "rate", "%.0f/s")

    def writes(self):
        with Postgres() if self.bench.args.postgres else contextlib.nullcontext() as pg:
            port = self.bench.args.http_port + 1620
            script = pg and pg.prepare_inserts(port)
            for connections in (64, 1):
                yardsticks = {"PostgreSQL": lambda n=connections: pg.pgbench(port, script, n, 1)} if pg else {}
                if connections == 1:
                    yardsticks["bare messages and syncs"] = lambda: self.bench.bare_commit(1000)
                runs = self.alternate(lambda c, n=connections: self.load(c, self.bodies["write"], n), yardsticks)
                self.show("durable INSERT, %d connections" % connections, runs, "rate", "%.0f/s")
                self.show("  the master's CPU for each", runs, "cpu_us", "%.1f us")
                self.show("  99th percentile at %d" % connections, runs, "p99_us", "%.0f us")

    def stream_load(self, clusters, url, requests):
        pids = {pid: pid for cluster in clusters for pid in node_pids(cluster).values()}
        before = sum(cpu_seconds(pids).values())
        result = self.bench.run_json("transactions", clusters[0].endpoint, url + "v2/pipeline", clusters[0].token_file,
                                     CLIENTS, 1000, 0, ACCOUNTS, 1, *pipelines(requests))
        result["cpu_us"] = (sum(cpu_seconds(pids).values()) - before) * 1e6 / result["commits"]
        return result

    def compare_streams(self, kind, targets):
        """targets: for the cluster of each build, the clusters to measure in its place."""
        for name, load in STREAMS.items():
            title = "%s: %s" % (kind, name)
            if self.bench.args.match in title:
                runs = self.alternate(lambda c, load=load: self.stream_load(targets[c], *load))
                self.show(title, runs, "rate", "%.0f/s")
                self.show("  all nodes' CPU for each", runs, "cpu_us", "%.1f us")

    def streams(self):
        groups = {cluster: Partitions(self.bench) for cluster in self.clusters.values()}
        for cluster, partitions in groups.items():
            partitions.fill(cluster, SCHEMA, 0)
        self.compare_streams("cluster", {cluster: [cluster] for cluster in groups})
        with contextlib.ExitStack() as stops:
            for cluster, partitions in groups.items():
                partitions.build, partitions.port = os.path.dirname(cluster.supervisor_path), cluster.http_port + 840
                stops.callback(stop_all, partitions.group)
                first = partitions.add_cluster()
                partitions.grow(2)
                partitions.await_moves()
                partitions.fill(first, SCHEMA + ";" + PARTITIONING, 0)
            self.compare_streams("group", {cluster: partitions.group for cluster, partitions in groups.items()})

    def build_index(self, cluster: Cluster, keys: str, has_writers: bool) -> dict:
        master = {"master": cluster.master()["pid"]}
        writers = has_writers and Writers(cluster, lambda: "REPLACE INTO people VALUES (%d, 10, hex(randomblob(8)))"
                                          % random.randrange(LARGE_ROWS))
        with contextlib.closing(cluster.client(310)) as client:
            began, before = time.monotonic(), cpu_seconds(master)["master"]
            try:
                client.query("CREATE INDEX first ON people" + keys, timeout_ms=300000)
                result = {"s": time.monotonic() - began, "cpu_s": cpu_seconds(master)["master"] - before}
            finally:
                waits = writers.stop() if writers else {}
            client.query("DROP INDEX first; SELECT 1", timeout_ms=300000)  # in one piece, which is faster
        return result | waits

    def index(self) -> None:
        for cluster in self.clusters.values():
            cluster.client().query("CREATE TABLE people(id INTEGER PRIMARY KEY, n INT, name TEXT); INSERT INTO people "
                                   "SELECT value, value, hex(randomblob(8)) FROM generate_series(1, %d)" % LARGE_ROWS)
        for name, keys in INDEXES.items():
            runs = self.alternate(lambda c, keys=keys: self.build_index(c, keys, False))
            self.show("CREATE INDEX: " + name, runs, "s", "%.2f s")
            self.show("  the master's CPU: " + name, runs, "cpu_s", "%.2f s")
        runs = self.alternate(lambda c: self.build_index(c, INDEXES["random texts"], True))
        self.show("CREATE INDEX beside writers", runs, "s", "%.2f s")
        self.show("  their writes", runs, "rate", "%.0f/s")
        self.show("  their 99th percentile", runs, "p99_ms", "%.1f ms")
        self.show("  their longest wait", runs, "longest_ms", "%.0f ms")

    def idle(self):
        def rest(cluster):
            clocks = [~pid << 3 | 2 for pid in cluster.pids().values()]  # as clock_getcpuclockid(3) returns them
            before = sum(map(time.clock_gettime, clocks))
            time.sleep(2)
            return {"ms": (sum(map(time.clock_gettime, clocks)) - before) * 1000 / 2}

        for name, sql in (("cluster", "CREATE TABLE idle(k PRIMARY KEY)"),
                          ("partition", "ALTER TABLE idle PARTITION BY (k)")):
            for cluster in self.clusters.values():
                cluster.client().query(sql)
            time.sleep(3)
            self.show("CPU of an idle " + name, self.alternate(rest), "ms", "%.1f ms/s")

    def archived(self):
        with contextlib.closing(S3Mock()) as store:
            store.checks_bodies = False
            store.credentials_file = write_credentials(os.path.join(self.bench.work_dir, "credentials"))
            for i, cluster in enumerate(self.clusters.values()):
                cluster.stop()
                cluster.data_dir += "-archived"
                cluster.token_file = os.path.join(cluster.data_dir, "token")
                cluster.settings = {"archive": store.settings(str(i), interval_ms=200)}  # several objects in each round
                cluster.start()
                self.bench.fill_tables(cluster)
                cluster.client().query("START FEED")
            wait_for(lambda: len(store.names(".proved")) >= 2, "the first backups")
            for connections in (64, 1):
                runs = self.alternate(lambda c, n=connections: self.load(c, self.bodies["write"], n))
                self.show("INSERT, feed and bucket, %d connections" % connections, runs, "rate", "%.0f/s")

    def scans(self):
        for cluster in self.clusters.values():
            fill_large(cluster)
        for title, sql in SCANS.items():
            self.show(title, self.alternate(lambda c, sql=sql: timed(c, sql)), "ms", "%.1f ms")
        took = [repair(self.clusters[OURS], 1000 * (i + 1)) for i in range(self.rounds)]
        self.bench.line("a read that repairs its page", "%.1f ms" % statistics.median(took), "", "", "", "",
                        "longest %.1f ms" % max(took))
        self.results["repair_ms"] = took

    def failover(self):
        def kill(cluster):
            result = self.bench.break_master(cluster, signal.SIGKILL, 1)
            if result["lost"] or result["failed"]:
                raise BenchError("a failover went wrong: " + json.dumps(result))
            return result

        self.show("kill -9 to the next write", self.alternate(kill), "median_ms", "%.1f ms")


def stop_all(clusters):
    for cluster in clusters:
        cluster.stop()


def pipelines(requests):
    """The steps for transactions.c. Every parameter is the transaction's random key."""
    key = {"type": "integer", "value": "%r"}
    steps = [[{"type": "execute", "stmt": {"sql": sql, "args": [key] * sql.count("?")}} for sql in sqls]
             for sqls in requests]
    steps[-1].append(CLOSE)
    return map(json.dumps, steps)


def fill_large(cluster):
    client = cluster.client()
    client.query("CREATE TABLE large(id INTEGER PRIMARY KEY, other, amount, name)")
    for first in range(1, LARGE_ROWS + 1, 50000):
        client.query("INSERT INTO large WITH RECURSIVE n(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) "
                     "SELECT i, i * 7919 % ?2 + 1, i % 100, printf('large row %d.%.72c', i, 'x') FROM n",
                     [first, LARGE_ROWS])


def timed(cluster, sql, params=None):
    client = cluster.client()
    began = time.monotonic()
    rows = client.query(sql, params)["rows"]
    return {"ms": (time.monotonic() - began) * 1000, "rows": rows}


def repair(cluster, row):
    """Flips a bit of a row in the master's main.db, and reads that row. Returns the milliseconds."""
    with open(os.path.join(cluster.data_dir, cluster.master()["id"], "main.db"), "r+b") as f:
        f.seek(f.read().index(b"large row %d." % row))
        f.write(b"L")
    result = timed(cluster, "SELECT name FROM large WHERE id = ?", [row])
    if not result["rows"][0][0].startswith("large"):
        raise BenchError("the page was not repaired")
    return result["ms"]
