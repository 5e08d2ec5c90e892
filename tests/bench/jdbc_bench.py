"""The JDBC driver beside PostgreSQL's: bench.py --only jdbc. jdbc/Costs.java has the client."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import subprocess
import sys
from functools import partial
from typing import Any

from bench_cluster import BenchError
from workloads.databases import Database, Grizzly, PostgreSQL
from workloads.report import Recorder, heading, line, median, ratio
from workloads.rounds import Figures

TESTS_DIR = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS_DIR))
from support.cluster import Skip  # noqa: E402
from support.harness import Context  # noqa: E402
from support.java import class_path  # noqa: E402

POSTGRES, CLUSTER = "PostgreSQL", "cluster"
SMALL_HEAP_MB = 16
# A server has long touched its whole heap, so page faults should not count.
WARM_HEAP = "-Xms256m", "-Xmx256m", "-XX:+AlwaysPreTouch"
FILL = """INSERT INTO item WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < %d)
          SELECT n, 'name of row ' || n, n * 0.25, n %% 1000, %s, CASE WHEN n %% 2 = 0 THEN 'a remark' END FROM c"""


def fill(db: Database, rows: int, blob_type: str, blob: str) -> None:
    db.create("item", "id INTEGER PRIMARY KEY, name TEXT, price DOUBLE PRECISION, stock INTEGER, code %s, remark TEXT"
              % blob_type)
    db.create("sale", "item BIGINT, customer TEXT, price DOUBLE PRECISION")
    db.query(FILL % (rows, blob))
    db.query(db.ANALYZE)


def run_client(path: str, token: str, *words: object) -> Figures:
    done = subprocess.run(["java", "-cp", path, *map(str, words)], env=dict(os.environ, GRIZZLY_TOKEN=token),
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise BenchError("the Java client has failed: " + done.stderr[:2000])
    return json.loads(done.stdout)


def measure_jdbc(bench: Any) -> None:
    args, port = bench.args, bench.args.http_port
    rounds, rows, calls = (1, 20000, 1000) if args.quick else (3, 500000, 20000)
    try:
        path = class_path(Context(args.build_dir, str(TESTS_DIR.parent), bench.work_dir, ""), "tests/bench/jdbc")
    except Skip as reason:
        raise BenchError(str(reason)) from None
    recorder = Recorder(args.rounds or rounds)
    bench.results["jdbc"] = recorder.results
    with contextlib.ExitStack() as stack:
        urls = {}
        if args.postgres:
            fill(PostgreSQL(stack, port + 40), rows, "BYTEA", "decode(md5(n::text), 'hex')")
            urls[POSTGRES] = "jdbc:postgresql://127.0.0.1:%d/postgres" % (port + 40)
        grizzly = Grizzly(stack, bench, port)
        fill(grizzly, rows, "BLOB", "randomblob(16)")
        urls[CLUSTER] = "jdbc:grizzly://127.0.0.1:%d/" % port
        client = partial(run_client, path, grizzly.clusters[0].token())
        runs = recorder.alternate("costs", {name: partial(client, *WARM_HEAP, "Costs", url, rows, calls)
                                            for name, url in urls.items()})
        for key, title in (("point read", "a point read"), ("fetch", "a fetch of %d rows" % rows),
                           ("batch", "a batch of 1000 inserts"), ("transaction", "a transaction of 3 statements")):
            heading("JDBC: " + title, "client CPU us", "ratio", "elapsed us", "ratio")
            for name, own in runs.items():
                line(name, *(cell for figure in (key + " cpu", key + " elapsed")
                             for cell in (median(own, figure, "%.0f"), ratio(own, runs.get(POSTGRES), figure))))
        stream = client("-Xmx%dm" % SMALL_HEAP_MB, "Costs", urls[CLUSTER], rows, "stream")
        recorder.results["small heap"] = stream
        heading("JDBC: %d rows in a heap of %d MB" % (10 * rows, SMALL_HEAP_MB), "rows per s")
        line(CLUSTER, "%.0f" % (10 * rows * 1e6 / stream["fetch elapsed"]))
