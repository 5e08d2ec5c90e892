"""An index made on the large table while others write, beside the same one in SQLite. A part of large.py."""

from __future__ import annotations

import contextlib
import json
import sqlite3
import threading
import time
from typing import TYPE_CHECKING, Any, Callable

from bench_cluster import BenchError, Cluster

if TYPE_CHECKING:
    from large import Large

WRITERS = 4
ALONE_S = 3.0
REMOVAL_S = 3600
CREATE = "CREATE INDEX big_name ON big(name)"
INSERT = "INSERT INTO ddl(name) VALUES('a row')"
DROP = "DROP INDEX big_name"
UNFINISHED = "SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'"


class Writers:
    """Clients that send one write after the other, and how long each write took."""

    def __init__(self, cluster: Cluster, next_sql: Callable[[], str] = lambda: INSERT) -> None:
        self.cluster, self.next_sql = cluster, next_sql
        self.stopping = False
        self.took_ms: list[float] = []
        self.errors: list[str] = []
        self.began = time.monotonic()
        self.threads = [threading.Thread(target=self.run) for _ in range(WRITERS)]
        for t in self.threads:
            t.start()

    def run(self) -> None:
        client = self.cluster.client()
        while not self.stopping:
            body = json.dumps({"sql": self.next_sql()}).encode()
            began = time.monotonic()
            status, answer = client.request("POST", "/query", body)
            self.took_ms.append((time.monotonic() - began) * 1000)
            if status != 200:
                self.errors.append(answer[:200].decode("utf-8", "replace"))
        client.close()

    def stop(self) -> dict[str, Any]:
        self.stopping = True
        for t in self.threads:
            t.join()
        took = sorted(self.took_ms)
        return {"rate": len(took) / (time.monotonic() - self.began), "p50_ms": took[len(took) // 2],
                "p99_ms": took[len(took) * 99 // 100], "longest_ms": took[-1], "errors": self.errors}


def await_removal(cluster: Cluster) -> None:
    began = time.monotonic()
    with contextlib.closing(cluster.client()) as client:
        while client.query(UNFINISHED)["rows"]:
            if time.monotonic() - began > REMOVAL_S:
                raise BenchError("the index entries are not removed after %d s" % REMOVAL_S)
            time.sleep(0.05)


def beside_writers(large: Large, sql: str) -> dict[str, Any]:
    """Runs one statement while others write; the seconds that it took, and what their inserts took meanwhile.

    The inserts go on until the entries of a dropped index are removed, which happens after the answer.
    """
    writers = Writers(large.cluster)
    began = time.monotonic()
    try:
        large.long_query(sql)
        took_s = time.monotonic() - began
        await_removal(large.cluster)
    finally:
        inserts = writers.stop()
    return {"took_s": took_s, "work_s": time.monotonic() - began, **inserts}


def measure(large: Large) -> dict[str, Any]:
    """How long an index takes to be made and dropped, and how long that makes any other write wait."""
    large.cluster.client().query("CREATE TABLE IF NOT EXISTS ddl(id INTEGER PRIMARY KEY, name TEXT)")
    writers = Writers(large.cluster)
    time.sleep(ALONE_S)
    alone = writers.stop()
    ours = {"CREATE INDEX": beside_writers(large, CREATE), "DROP INDEX": beside_writers(large, DROP)}
    theirs = sqlite(large)
    large.bench.heading("on %d rows, beside %d clients" % (large.rows, WRITERS), "SQLite alone")
    for name, ddl in ours.items():
        large.bench.line(name, "%.2f s" % ddl["took_s"], "%.2f s" % theirs[name],
                         "%.2f" % (ddl["took_s"] / theirs[name]), "", "", "all done after %.2f s" % ddl["work_s"])
    large.bench.heading("the clients' inserts meanwhile", "before")
    for name, ddl in ours.items():
        large.bench.line("beside " + name, "%.0f/s" % ddl["rate"], "%.0f/s" % alone["rate"],
                         "%.2f" % (ddl["rate"] / alone["rate"]), "%.2f" % ddl["p50_ms"], "%.2f" % ddl["p99_ms"],
                         "longest %.0f ms, before %.0f ms; %d errors" % (ddl["longest_ms"], alone["longest_ms"],
                                                                         len(ddl["errors"])))
    large.cluster.client().query("DROP TABLE ddl")
    return {"alone": alone, "beside": ours, "sqlite_s": theirs}


def sqlite(large: Large) -> dict[str, float]:
    """The seconds of both in process."""
    db = sqlite3.connect(large.sqlite_path, isolation_level=None)
    took_s = {}
    for name, sql in (("CREATE INDEX", CREATE), ("DROP INDEX", DROP)):
        began = time.monotonic()
        db.execute(sql)
        took_s[name] = time.monotonic() - began
    db.close()
    return took_s
