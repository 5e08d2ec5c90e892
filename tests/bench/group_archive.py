"""What a group loses with all its disks, and what its restore costs. Part of bench.py --only partitions."""
from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
import signal
import time
from typing import Any

from bench_cluster import BenchError, Cluster
from bucket import Run, wait_for

INTERVAL_MS, ACCOUNTS = 1000, 20
SCHEMA = """CREATE TABLE a(id INTEGER PRIMARY KEY, n, at); CREATE TABLE filler(id INTEGER PRIMARY KEY, v);
ALTER TABLE a PARTITION BY (id); ALTER TABLE filler PARTITION BY (id)"""
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT ? UNION ALL SELECT i + 1 FROM n LIMIT ?) "


def start_group(run: Run, stack: contextlib.ExitStack) -> list[Cluster]:
    run.start()
    group, client = [run.cluster], run.cluster.client()
    for k in 2, 3, 4:
        c = Cluster(run.bench.args.build_dir, run.path("p%d" % k), run.cluster.http_port + 10 * k, 0, run.settings)
        os.makedirs(c.data_dir)
        shutil.copy(run.cluster.token_file, c.data_dir)
        pathlib.Path(c.data_dir, "partition").write_text("%d\n" % k)
        stack.callback(c.stop)
        c.start()
        c.client().query("DROP TABLE started")
        client.query("ADD PARTITION " + c.endpoint)
        group.append(c)
    client.query(SCHEMA)
    client.query("REBALANCE PARTITIONS")
    wait_for(lambda: all(row[2] == "up" for row in client.query("SHOW PARTITIONS")["rows"]), "the end of the move")
    return group


def lost_ms(run: Run, group: list[Cluster], stack: contextlib.ExitStack) -> float:
    """Transfers until all processes are killed. Returns the age of the newest restored transfer at that moment."""
    client, pids = group[0].client(), [pid for c in group for pid in c.pids().values()]
    client.query("INSERT INTO a " + NUMBERS + "SELECT i, 0, 0 FROM n", [0, ACCOUNTS])
    end, i = time.time() + 5.9 * INTERVAL_MS / 1000, 0
    while time.time() < end:
        i += 1
        client.query("UPDATE a SET n = n + iif(id = ?1, 1, -1), at = ?3 WHERE id IN (?1, ?2)",
                     [i % ACCOUNTS, (i + 1) % ACCOUNTS, time.time()])
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    port = run.cluster.http_port + 400
    run.restore(run.store.url("bench"), "--http-port", str(port))
    restored = [Cluster(run.bench.args.build_dir, run.path("restored" + "/partition%d" % (k + 1) * (k > 0)),
                        port + 10 * k, 0) for k in range(len(group))]
    for c in restored:
        stack.callback(c.stop)
        c.start(first_sql="SELECT 1")
    (total, newest), = restored[0].client().query("SELECT sum(n), max(at) FROM a")["rows"]
    if total != 0:
        raise BenchError("the restored group has a part of a transfer")
    return float(end - newest) * 1000


def measure(p: Any) -> None:
    p.bench.heading("4 partitions in a bucket", "alone")
    with contextlib.ExitStack() as stack:
        run = stack.enter_context(contextlib.closing(Run(p.bench, {"interval_ms": INTERVAL_MS}, 0)))
        group, url, filled = start_group(run, stack), run.store.url("bench"), 0
        for rows in p.rows // 10, p.rows // 2:
            for first in range(filled, rows, 2000):
                group[0].client().query("INSERT INTO filler " + NUMBERS + "SELECT i, hex(randomblob(250)) FROM n",
                                        [first, 2000])
            filled = rows
            run.wait_quiet(3 * INTERVAL_MS / 1000)
            costs = [(run.restore(url), [run.restore(url, "--partition", str(k + 1), "--token-file", c.token_file)
                                         for k, c in enumerate(group)]) for _ in range(min(p.rounds, 3))]
            title = "restore of %d MB" % (rows // 2000)
            p.show(title, "%.2f s", [(whole["s"], sum(c["s"] for c in alone)) for whole, alone in costs])
            p.show(title + ": memory", "%.0f MB",
                   [(whole["mb"], max(c["mb"] for c in alone)) for whole, alone in costs])
        p.show("writes lost with all disks; the interval", "%.0f ms", [(lost_ms(run, group, stack), INTERVAL_MS)])
