"""`scrub` of an index on the large table, beside SQLite's integrity_check. A part of large.py."""

from __future__ import annotations

import contextlib
import json
import random
import sqlite3
import subprocess
import time
from typing import TYPE_CHECKING, Any

from bench_cluster import BenchError
from large_ddl import ALONE_S, CREATE, DROP, Writers, await_removal

if TYPE_CHECKING:
    from large import Large

UPDATE = "UPDATE big SET name = upper(name), pad = randomblob(length(pad)) WHERE id BETWEEN %d AND %d"
UPDATED_ROWS = 50


def scrub(large: Large) -> dict[str, float]:
    """The seconds, and the largest size of the master's log."""
    began, log_bytes = time.monotonic(), 0
    command = [large.cluster.supervisor_path, "scrub", "--data-dir", large.cluster.data_dir]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        with contextlib.closing(large.cluster.client()) as client:
            while process.poll() is None:
                log_bytes = max(log_bytes, json.loads(client.request("GET", "/status")[1])["wal_size_bytes"])
                time.sleep(0.2)
        output = process.communicate()[0]
    if process.returncode != 0 or "intact" not in output:
        raise BenchError("scrub: exit %d: %s" % (process.returncode, output))
    return {"took_s": time.monotonic() - began, "log_bytes": log_bytes}


def sqlite_seconds(large: Large) -> float:
    with contextlib.closing(sqlite3.connect(large.sqlite_path, isolation_level=None)) as db:
        db.execute(CREATE)
        began = time.monotonic()
        db.execute("PRAGMA integrity_check(big)").fetchall()
        took_s = time.monotonic() - began
        db.execute(DROP)
    return took_s


def measure(large: Large) -> dict[str, Any]:
    def update() -> str:
        first = random.randrange(large.rows)
        return UPDATE % (first, first + UPDATED_ROWS - 1)

    large.long_query(CREATE)
    runs = {"idle": scrub(large)}
    writers = Writers(large.cluster, update)
    time.sleep(ALONE_S)
    alone = writers.stop()
    writers = Writers(large.cluster, update)
    try:
        runs["beside updates"] = scrub(large)
    finally:
        beside = writers.stop()
    theirs = sqlite_seconds(large)
    large.bench.heading("scrub of three nodes, %d rows and one index" % large.rows, "integrity_check")
    for name, run in runs.items():
        large.bench.line(name, "%.1f s" % run["took_s"], "%.1f s" % theirs, "%.2f" % (run["took_s"] / theirs), "", "",
                         "log at most %.0f MB" % (run["log_bytes"] / 1e6))
    large.bench.heading("the clients meanwhile", "before")
    large.bench.line("updates of %d rows" % UPDATED_ROWS, "%.0f/s" % beside["rate"], "%.0f/s" % alone["rate"],
                     "%.2f" % (beside["rate"] / alone["rate"]), "%.2f" % beside["p50_ms"], "%.2f" % beside["p99_ms"],
                     "%d errors" % len(beside["errors"]))
    large.long_query(DROP)
    await_removal(large.cluster)
    return {"scrubs": runs, "alone": alone, "beside": beside, "sqlite_s": theirs}
