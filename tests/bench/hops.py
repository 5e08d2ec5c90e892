"""The cost of a hop to another partition: bench.py --only hops.

Three groups of two partitions run side by side: one with IP addresses, one with a host name, and one with TLS. The
measure is the CPU time of a group's nodes for one request, at 32 connections. The order of the cases is reversed after
each round, and a ratio is the median of the rounds' ratios. With --beside, the other build has three groups too.
"""
from __future__ import annotations

import contextlib
import os
import shutil
import statistics
import subprocess
from typing import Any

from bench_cluster import Cluster, cpu_seconds
from bucket import wait_for
from partitions import INSERT, NUMBERS, PARTITIONING, READ, SCHEMA, node_pids

ACCOUNTS, CONNECTIONS = 4000, 32
MAKE_CERTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "scripts", "make-certs.sh")
PLAIN = "plain hop"
# The group of each case, and the partition that owns its keys. Requests go to partition 1.
CASES = {"at the owner": ("plain", 1), PLAIN: ("plain", 2), "hop to a host name": ("name", 2),
         "hop with TLS": ("tls", 2)}


class Group:
    def __init__(self, bench: Any, stack: contextlib.ExitStack, build: str, kind: str, port: int) -> None:
        self.bench, self.dir = bench, os.path.join(bench.work_dir, "hops%d" % port)
        os.makedirs(self.dir + "/2")
        settings = ca_file = None
        if kind == "tls":
            certs = self.dir + "/certs"
            subprocess.run([MAKE_CERTS, certs], check=True, stdout=subprocess.DEVNULL)
            ca_file = certs + "/ca.pem"
            settings = {"tls": {"cert_file": certs + "/node.pem", "key_file": certs + "/node.key", "ca_file": ca_file}}
        self.first, second = (Cluster(build, "%s/%d" % (self.dir, n), port + 10 * n, 2, settings, ca_file)
                              for n in (1, 2))
        stack.callback(self.first.stop)
        stack.callback(second.stop)
        self.first.start()
        shutil.copy(self.first.token_file, second.data_dir)
        second.start()
        second.client().query("DROP TABLE started")
        self.pids = {pid: pid for c in (self.first, second) for pid in node_pids(c).values()}
        self.fill("localhost:%d" % second.http_port if kind == "name" else second.endpoint)

    def fill(self, second: str) -> None:
        client = self.first.client()
        for sql in (SCHEMA + ";" + PARTITIONING, "ADD PARTITION " + second, "REBALANCE PARTITIONS"):
            client.query(sql)
        wait_for(lambda: all(row["state"] == "up" and row["buckets"] > 0
                             for row in client.query("SHOW PARTITIONS", format="objects")["rows"]), "the move")
        client.query("INSERT INTO accounts " + NUMBERS + "SELECT i, 'city', 100 FROM n", [1, ACCOUNTS])
        for key in range(1, ACCOUNTS + 1):
            plan = client.query("EXPLAIN PARTITIONS SELECT * FROM accounts WHERE id = ?", [key], format="objects")
            with open("%s/keys%s" % (self.dir, plan["rows"][0]["partitions"]), "a", encoding="ascii") as f:
                print(key, file=f)

    def cpu_us(self, body: str, owner: int) -> float:
        def load(requests: int) -> float:
            tls = ["--ca-file", self.first.ca_file] if self.first.ca_file else []
            before = sum(cpu_seconds(self.pids).values())
            self.bench.load(self.first.endpoint, body, CONNECTIONS, "--keys", "%s/keys%d" % (self.dir, owner), *tls,
                            "--requests", requests, duration_ms=60000, token_file=self.first.token_file)
            return float(sum(cpu_seconds(self.pids).values()) - before)
        load(1000)  # opens the connections between the partitions
        count = 15000 if body == READ else 7000
        return (load(CONNECTIONS + count) - load(CONNECTIONS)) * 1e6 / count  # without the client's handshakes


def show(bench: Any, title: str, ours: list[float], baseline: list[float]) -> None:
    ratios = [a / b for a, b in zip(ours, baseline)]
    bench.line(title, "%.1f us" % statistics.median(ours), "%.1f us" % statistics.median(baseline),
               "%.2f" % statistics.median(ratios), "", "", "%.2f to %.2f" % (min(ratios), max(ratios)))


def measure_hops(bench: Any) -> None:
    args = bench.args
    builds = [args.build_dir] + ([args.beside] if args.beside else [])
    with contextlib.ExitStack() as stack:
        groups = {(side, kind): Group(bench, stack, build, kind, args.http_port + 400 * side + 20 * i)
                  for side, build in enumerate(builds) for i, kind in enumerate(("plain", "name", "tls"))}
        for title, body in (("read by key", READ), ("INSERT", INSERT)):
            runs: list[dict[str, list[float]]] = [{case: [] for case in CASES} for _ in builds]
            order = [(side, case) for case in CASES for side in range(len(builds))]
            for _ in range(args.rounds or (1 if args.quick else 7)):
                for side, case in order:
                    kind, owner = CASES[case]
                    runs[side][case].append(groups[side, kind].cpu_us(body, owner))
                order.reverse()
            bench.results["hops: " + title] = runs
            for side in range(len(builds)):
                bench.heading(title + ": CPU of all nodes", "other build" if side else PLAIN)
                for case in CASES:
                    show(bench, case, runs[0][case], runs[side][case if side else PLAIN])
