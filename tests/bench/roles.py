"""The cost of rights on tables and of the audit log, each beside a built-in role without audit: --only roles."""
from __future__ import annotations

import os
import statistics
import subprocess
from typing import Any

CONNECTIONS = 64
ROLES = {"by_name": {"select": ["t"], "insert": ["w"]}, "by_wildcard": {"select": ["t*"]}}


def add_token(bench: Any, role: str) -> str:
    path = os.path.join(bench.work_dir, role + ".token")
    with open(path, "w", encoding="ascii") as f:
        subprocess.run([bench.cluster.supervisor_path, "token", "add", role, "--role", role, "--data-dir",
                        bench.cluster.data_dir], stdout=f, stderr=subprocess.DEVNULL, check=True, timeout=60)
    return path


def measure(bench: Any, point_read: str, insert: str) -> None:
    cluster = bench.cluster
    cluster.reload({"roles": ROLES})
    tokens = {role: add_token(bench, role) for role in ("read", "write", *ROLES)}

    def rate(body: str, role: str, audit: list[str]) -> float:
        cluster.reload({"roles": ROLES, "logging": {"audit": audit}})
        return float(bench.load(cluster.endpoint, body, CONNECTIONS, token_file=tokens[role])["rate"])

    cases = [("SELECT, table listed by name", point_read, "read", "by_name", []),
             ("SELECT, table listed by a wildcard", point_read, "read", "by_wildcard", []),
             ("INSERT, table listed by name", insert, "write", "by_name", []),
             ("SELECT, audit of schema and denied", point_read, "read", "read", ["schema", "denied"]),
             ("SELECT, audit of read", point_read, "read", "read", ["read"]),
             ("INSERT, audit of write", insert, "write", "write", ["write"])]
    results = bench.results["roles"] = {}
    bench.heading("roles and the audit log, %d connections" % CONNECTIONS, "read; write")
    for name, body, baseline, role, audit in cases:
        rounds = results[name] = [(rate(body, role, audit), rate(body, baseline, [])) for _ in range(2 * bench.rounds)]
        bench.line(name, *("%.0f/s" % statistics.median(rates) for rates in zip(*rounds)),
                   "%.2f" % statistics.median(ours / theirs for ours, theirs in rounds))
    cluster.reload({})
