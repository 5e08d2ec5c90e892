"""Updates of random rows, whose pages are not in the page cache, beside SQLite in process. A part of large.py."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from large import Large

UPDATE = json.dumps({"sql": "UPDATE big SET amount=? WHERE id=?", "params": ["%s", "%r"]}).replace(
    '"%s"', "%s.5").replace('"%r"', "%r")
FEW_ROWS = 1000  # their pages are in memory after some hundred updates


def measure(large: Large) -> dict[str, Any]:
    """Each run begins cold, for what one run has read would help the next."""
    out = []
    large.bench.heading("UPDATE of a random row, cold, 3 nodes", "SQLite alone")
    for connections in (1, 64):
        large.make_cold()
        theirs = sqlite(large, connections)
        ours = cluster(large, connections, large.rows)
        cached = cluster(large, connections, FEW_ROWS)
        ratio, of_cached = ours["rate"] / theirs["rate"], ours["rate"] / cached["rate"]
        large.bench.line("%d connections" % connections, "%.0f/s" % ours["rate"], "%.0f/s" % theirs["rate"],
                         "%.2f" % ratio, large.bench.ms(ours["p50_us"]), large.bench.ms(ours["p99_us"]),
                         "SQLite: p50 %s, p99 %s ms; of rows in memory: %.0f/s, ratio %.2f" % (
                             large.bench.ms(theirs["p50_us"]), large.bench.ms(theirs["p99_us"]), cached["rate"],
                             of_cached))
        out.append({"connections": connections, "ours": ours, "sqlite": theirs, "cached": cached, "ratio": ratio,
                    "ratio_of_cached": of_cached})
    return {"updates": out}


def sqlite(large: Large, connections: int) -> dict[str, Any]:
    return large.bench.run_json("sqlite_clients", large.sqlite_path, connections, large.bench.duration_ms, large.rows)


def cluster(large: Large, connections: int, rows: int) -> dict[str, Any]:
    """Every update writes a new value: one that changes nothing would need no sync."""
    return large.bench.load(large.cluster.endpoint, UPDATE, connections, "--ids", rows,
                            token_file=large.cluster.token_file)
