"""What a large database costs: scripts/bench.sh --only large [--size-gb N] [--part NAME]. Used by bench.py only.

A SQLite file of that size is made first, and a cluster of three is restored from it, so that both have the same data:
table big(id INTEGER PRIMARY KEY, name TEXT, amount REAL, pad BLOB), ids 1 to Large.rows, ten rows a page.

Each file large_NAME.py beside this one is a part and measures one thing. It has one function,

    def measure(large: Large) -> dict

which prints its lines with large.bench.heading() and large.bench.line(), and returns its figures for --json. It may
change what it likes in tables of its own; big keeps its rows and their sizes, and the cluster is whole again at the
end.
"""

from __future__ import annotations

import contextlib
import glob
import importlib
import json
import os
import sqlite3
import subprocess
import time
from typing import TYPE_CHECKING, Any

from bench_cluster import BenchError, Cluster, memory_kib

if TYPE_CHECKING:
    from bench import Bench

ROW_BYTES = 4096 // 10  # ten of them and their page's header fill a page
PAD_BYTES = 350
ROWS_AT_A_TIME = 500000
TIMEOUT_MS = 3600000  # statements over 10 GB can exceed the default limits


class Large:
    def __init__(self, bench: Bench, size_gb: float) -> None:
        self.bench = bench
        self.rows = max(int(size_gb * 1e9) // ROW_BYTES, 1000)
        self.sqlite_path = os.path.join(bench.work_dir, "large.db")  # closed; a part may write to it through SQLite
        self.cluster = Cluster(bench.args.build_dir, os.path.join(bench.work_dir, "large"),
                               bench.args.http_port + 7000, 2)

    # -- the data

    def make_sqlite_file(self, pad: str = "randomblob(%d)") -> None:
        db = sqlite3.connect(self.sqlite_path, isolation_level=None)
        db.execute("PRAGMA page_size=4096")
        db.execute("PRAGMA journal_mode=OFF")
        db.execute("PRAGMA synchronous=OFF")
        db.execute("CREATE TABLE big(id INTEGER PRIMARY KEY, name TEXT, amount REAL, pad BLOB)")
        for first in range(1, self.rows + 1, ROWS_AT_A_TIME):
            last = min(first + ROWS_AT_A_TIME - 1, self.rows)
            db.execute("WITH RECURSIVE c(n) AS (SELECT ? UNION ALL SELECT n + 1 FROM c WHERE n < ?) "
                       "INSERT INTO big SELECT n, 'name of row ' || n, n * 0.25, %s FROM c" % (pad % PAD_BYTES),
                       (first, last))
        db.close()
        os.sync()

    def restore(self, cluster: Cluster, settings: dict[str, Any]) -> float:
        """Starts a new cluster with the data of the SQLite file; the seconds until every node has it."""
        settings_path = cluster.data_dir + "-settings.json"
        with open(settings_path, "w", encoding="ascii") as f:
            json.dump(settings, f)
        began = time.monotonic()
        done = subprocess.run([cluster.supervisor_path, "restore", "--from", self.sqlite_path, "--data-dir",
                               cluster.data_dir, "--http-port", str(cluster.http_port), "--replicas",
                               str(cluster.replicas), "--config", settings_path], capture_output=True, check=False)
        if done.returncode != 0:
            raise BenchError("restore: exit %d: %s" % (done.returncode, done.stderr.decode()))
        cluster.start(whole_s=3600)
        return time.monotonic() - began

    def long_query(self, sql: str) -> None:
        with contextlib.closing(self.cluster.client(TIMEOUT_MS / 1000 + 10)) as client:
            client.query(sql, timeout_ms=TIMEOUT_MS)

    # -- beyond the cache

    def make_cold(self) -> None:
        """Takes the files of the cluster, which starts again, and the SQLite file out of the page cache."""
        self.cluster.stop()
        evict(self.bench.work_dir)
        self.cluster.start(whole_s=600)

    # -- memory

    def print_memory(self, when: str) -> dict[str, tuple[int, int]]:
        """(RSS, PSS) in KiB of every process of the cluster, with what it has mapped of its files."""
        out = {name: memory_kib(pid) for name, pid in self.cluster.pids().items()}
        print("memory %s, RSS: %s" % (when, ", ".join("%s %.0f MB" % (k, v[0] / 1024) for k, v in out.items())))
        return out


def evict(directory: str) -> None:
    """Takes every file below directory out of the page cache. What a process has mapped stays."""
    os.sync()
    for where, _, names in os.walk(directory):
        for name in names:
            try:
                fd = os.open(os.path.join(where, name), os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
            except OSError:
                continue  # a socket, or gone
            try:
                os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            finally:
                os.close(fd)


def part_names() -> list[str]:
    here = os.path.dirname(os.path.abspath(__file__))
    paths = glob.glob(os.path.join(here, "large_*.py"))
    return sorted(os.path.basename(path)[len("large_"):-len(".py")] for path in paths)


def large(bench: Bench) -> None:
    """Measures every part, or those of --part; one that fails does not keep the others from being measured."""
    run = Large(bench, bench.args.size_gb)
    failed = []
    results: dict[str, Any] = {"rows": run.rows}
    bench.results["large"] = results
    try:
        run.make_sqlite_file()
        results["sqlite_bytes"] = os.path.getsize(run.sqlite_path)
        results["restore_s"] = run.restore(run.cluster, {"query": {"timeout_max_ms": TIMEOUT_MS}})
        print("\n%d rows, %.2f GB; restored to three nodes in %.1f s" % (
            run.rows, results["sqlite_bytes"] / 1e9, results["restore_s"]))
        for name in bench.args.part or part_names():
            try:
                results[name] = importlib.import_module("large_" + name).measure(run)
                results[name]["memory_kib"] = run.print_memory("after " + name)
            except (BenchError, OSError, subprocess.TimeoutExpired) as e:
                print("\nlarge, %s: FAILED: %s" % (name, e), flush=True)
                results[name] = {"error": str(e)}
                failed.append(name)
    finally:
        run.cluster.stop()
    if failed:
        raise BenchError("these parts failed: " + ", ".join(failed))
