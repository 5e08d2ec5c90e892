"""Updates of random rows, whose pages are not in the page cache, beside SQLite in process. A part of large.py."""

from __future__ import annotations

import json
import os
import random
import time
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from large import Large

UPDATE = json.dumps({"sql": "UPDATE big SET amount=? WHERE id=?", "params": ["%s", "%r"]}).replace(
    '"%s"', "%s.5").replace('"%r"', "%r")
FEW_ROWS = 1000  # their pages are in memory after some hundred updates
PAGE_BYTES = 4096
BARE_READS = 1000


def measure(large: Large) -> dict[str, Any]:
    """The median of the rounds, beside the time of the one disk read that an update cannot avoid."""
    out = []
    large.bench.heading("UPDATE of a random row, cold, 3 nodes", "SQLite alone")
    for connections in (1, 64):
        rounds = sorted((one_round(large, connections) for _ in range(large.bench.rounds)),
                        key=lambda r: r["ours"]["rate"] / r["cached"]["rate"])
        middle = rounds[len(rounds) // 2]
        ours, cached, theirs = middle["ours"], middle["cached"], sqlite(large, connections)
        ratio, of_cached = ours["rate"] / theirs["rate"], ours["rate"] / cached["rate"]
        large.bench.line("%d connections" % connections, "%.0f/s" % ours["rate"], "%.0f/s" % theirs["rate"],
                         "%.2f" % ratio, large.bench.ms(ours["p50_us"]), large.bench.ms(ours["p99_us"]),
                         "SQLite: p50 %s, p99 %s ms; of rows in memory: %.0f/s, ratio %.2f" % (
                             large.bench.ms(theirs["p50_us"]), large.bench.ms(theirs["p99_us"]), cached["rate"],
                             of_cached))
        if connections == 1:
            print("    a bare read of a cold page takes %s ms, which allows a ratio of %.2f at most" % (
                large.bench.ms(middle["read_us"]), 1 / (1 + middle["read_us"] * cached["rate"] / 1e6)))
        out.append({"connections": connections, **middle, "sqlite": theirs, "ratio": ratio,
                    "ratio_of_cached": of_cached})
    return {"updates": out}


def one_round(large: Large, connections: int) -> dict[str, Any]:
    """Each round begins cold, for what one round has read would help the next."""
    large.make_cold()
    return {"read_us": cold_read_us(large.sqlite_path), "ours": cluster(large, connections, large.rows),
            "cached": cluster(large, connections, FEW_ROWS)}


def cold_read_us(path: str) -> float:
    """The mean time to read one random page of a file that is not in the page cache."""
    page_count = os.path.getsize(path) // PAGE_BYTES
    pages = random.sample(range(page_count), min(BARE_READS, page_count))
    with open(path, "rb", buffering=0) as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        began = time.monotonic()
        for page in pages:
            os.pread(f.fileno(), PAGE_BYTES, page * PAGE_BYTES)
        return (time.monotonic() - began) * 1e6 / len(pages)


def sqlite(large: Large, connections: int) -> dict[str, Any]:
    return large.bench.run_json("sqlite_clients", large.sqlite_path, connections, large.bench.duration_ms, large.rows)


def cluster(large: Large, connections: int, rows: int) -> dict[str, Any]:
    """Every update writes a new value: one that changes nothing would need no sync."""
    return large.bench.load(large.cluster.endpoint, UPDATE, connections, "--ids", rows,
                            token_file=large.cluster.token_file)
