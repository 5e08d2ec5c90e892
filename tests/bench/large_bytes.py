"""What one small write costs the disks: bytes written by all processes of the cluster, beside SQLite in process. A
part of large.py."""

from __future__ import annotations

import json
import random
import sqlite3
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from large import Large

# Each with what it binds: a random id of big. The index has its keys anywhere, as names or UUIDs do.
WRITES = (
    ("INSERT at the end", "INSERT INTO big_log(k, name) VALUES (?, 'a new row')"),
    ("INSERT, random key in an index", "INSERT INTO big_indexed(k, name) VALUES (?, 'a new row')"),
    ("UPDATE of a random row", "UPDATE big SET amount = amount + 1 WHERE id = ?"),
)
TABLES = (
    "CREATE TABLE IF NOT EXISTS big_log(id INTEGER PRIMARY KEY, k INTEGER, name TEXT)",
    "CREATE TABLE IF NOT EXISTS big_indexed(id INTEGER PRIMARY KEY, k INTEGER, name TEXT)",
    "INSERT INTO big_indexed(k, name) SELECT abs(random()) % {rows}, name FROM big WHERE id <= {rows} / 10",
    "CREATE INDEX IF NOT EXISTS big_indexed_k ON big_indexed(k)",
)


def measure(large: Large) -> dict[str, Any]:
    """Bytes count when a page of the page cache becomes dirty, so what is written later is in them, too."""
    writes = 2000 if large.bench.args.quick else 20000
    tables = [sql.format(rows=large.rows) for sql in TABLES]
    for sql in tables:
        large.long_query(sql)
    large.cluster.wait_whole()
    out = {}
    large.bench.heading("KB written for one write, one client, 3 nodes", "SQLite alone")
    theirs = sqlite(large, tables, writes)
    for name, sql in WRITES:
        ours = cluster(large, sql, writes)
        large.bench.line(name, "%.1f" % (ours["bytes"] / 1000), "%.1f" % (theirs[name] / 1000),
                         "%.2f" % (ours["bytes"] / theirs[name]), large.bench.ms(ours["load"]["p50_us"]),
                         large.bench.ms(ours["load"]["p99_us"]), "%.0f writes/s" % ours["load"]["rate"])
        out[name] = {"ours": ours, "sqlite_bytes": theirs[name]}
    return out


def written(pid: int | str) -> int:
    with open("/proc/%s/io" % pid, encoding="ascii") as f:
        fields = dict(line.split(": ") for line in f)
    return int(fields["write_bytes"]) - int(fields["cancelled_write_bytes"])


def cluster(large: Large, sql: str, writes: int) -> dict[str, Any]:
    pids = large.cluster.pids()
    before = {name: written(pid) for name, pid in pids.items()}
    body = json.dumps({"sql": sql, "params": ["%r"]}).replace('"%r"', "%r")
    load = large.bench.run_json("load", "--address", large.cluster.endpoint, "--token-file", large.cluster.token_file,
                                "--body", body, "--connections", 1, "--duration-ms", 600000, "--warmup-ms", 0,
                                "--requests", writes, "--ids", large.rows, "--expect", '"status":"ok"')
    by_process = {name: (written(pid) - before[name]) / writes for name, pid in pids.items()}
    return {"bytes": sum(by_process.values()), "by_process": by_process, "load": load}


def sqlite(large: Large, tables: list[str], writes: int) -> dict[str, float]:
    """Each write a transaction of its own, on the disk when it returns."""
    out = {}
    db = sqlite3.connect(large.sqlite_path, isolation_level=None)
    db.execute("PRAGMA journal_mode=WAL")
    db.execute("PRAGMA synchronous=FULL")
    for sql in tables:
        db.execute(sql)
    for name, sql in WRITES:
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        before = written("self")
        for _ in range(writes):
            db.execute(sql, (random.randint(1, large.rows),))
        db.execute("PRAGMA wal_checkpoint")
        out[name] = (written("self") - before) / writes
    for sql in ("DROP TABLE big_log", "DROP TABLE big_indexed", "PRAGMA journal_mode=DELETE"):
        db.execute(sql)
    db.close()
    return out
