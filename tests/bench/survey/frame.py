"""Times each feature at two sizes, beside a baseline: bench.py --only survey.

To add a case, write a function in a file cases_AREA.py of this folder. ../sources.am lists the files.

    @case("sum a column", size=50000)
    def sum_column(db: Target, n: int) -> Any:
        c = db.connect("/parallel/")
        c.execute("CREATE TABLE t AS SELECT i FROM " + series(n))
        with db.timed():
            return c.execute("SELECT sum(i) FROM t").fetchall()

The function runs four times, each time on a new database: with n and 10 n, on Grizzly and on the baseline. Only the
block of timed() counts, and it should take at least 20 ms. The function must return the same result on both sides.
Where the baseline needs other code, the function asks db.is_baseline. targets.py has the kinds of database.
"""
from __future__ import annotations

import contextlib
import importlib
import pathlib
import sqlite3
import subprocess
from collections.abc import Callable
from typing import Any, NamedTuple

from bench_cluster import BenchError
from survey.targets import Cluster, Cost, PostgreSQL, SQLite, Target

Work = Callable[[Any, int], Any]
ROW = "%-74s %8s %8s %8s %7s  %-10s %8s %7s %6s"


class Case(NamedTuple):
    title: str
    size: int
    on: type[Target]
    baseline: type[Target] | None
    master_only: bool
    work: Work


CASES: list[Case] = []


def case(title: str, size: int, on: type[Target] = Cluster, baseline: type[Target] | None = SQLite,
         master_only: bool = False) -> Callable[[Work], Work]:
    """With baseline=Cluster, the baseline is another action on Grizzly. With None, the function sets db.baseline_cost.

    A function can have several cases.
    """
    def add(work: Work) -> Work:
        CASES.append(Case(title, size, on, baseline, master_only, work))
        return work
    return add


def series(n: int) -> str:
    """A table for a FROM clause, in any of the databases. Its column i goes from 1 to n."""
    return "(WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < %d) SELECT i FROM s) AS s" % n


def with_lists(value: Any) -> Any:
    return [with_lists(item) for item in value] if isinstance(value, (list, tuple)) else value


def run_once(bench: Any, own: Case, kind: type[Target], n: int, is_baseline: bool) -> tuple[Target, Any]:
    with contextlib.ExitStack() as stack:
        db = kind(stack, bench)
        db.is_baseline, db.master_only = is_baseline, own.master_only
        return db, own.work(db, n)


def measure(bench: Any, own: Case, n: int) -> tuple[Cost, Cost | None, str]:
    db, result = run_once(bench, own, own.on, n, False)
    if db.cost is None or result is None:
        raise BenchError("a case must call timed() and return a result")
    if own.baseline is None:
        return db.cost, db.baseline_cost, db.remark
    if own.baseline is PostgreSQL and not bench.args.postgres:
        return db.cost, None, "no baseline without --postgres"
    base, expected = run_once(bench, own, own.baseline, n, True)
    if result != expected and with_lists(result) != with_lists(expected):
        raise BenchError("the result is %.200r, but the baseline's is %.200r" % (result, expected))
    return db.cost, base.cost, db.remark


def median_cost(costs: list[Cost]) -> Cost:
    return sorted(costs)[len(costs) // 2]


def measure_rounds(bench: Any, own: Case, n: int) -> tuple[Cost, Cost | None, str]:
    runs = [measure(bench, own, n) for _ in range(bench.args.rounds or 1)]
    base_costs = [base for _, base, _ in runs if base]
    return median_cost([cost for cost, _, _ in runs]), median_cost(base_costs) if base_costs else None, runs[-1][2]


def ratio(a: Cost, b: Cost) -> str:
    return "%.1f" % (a.cpu_ms / b.cpu_ms) if b.cpu_ms > 0 else "-"


def report(bench: Any, own: Case) -> dict[str, Any]:
    n = max(own.size // 10, 1) if bench.args.quick else own.size
    (small, small_base, _), (large, base, remark) = (measure_rounds(bench, own, size) for size in (n, 10 * n))
    name = (own.baseline or own.on).__name__
    compared = (name, "%.1f" % base.cpu_ms, ratio(large, base)) if base else ("none", "", "")
    print(ROW % (own.title + " (master only)" * own.master_only, n, "%.1f" % small.cpu_ms, "%.1f" % large.cpu_ms,
                 ratio(large, small), *compared, "%.0f" % large.memory_mb), remark, flush=True)
    costs = {"small": small, "large": large, "small baseline": small_base, "large baseline": base}
    return {"n": n} | {key: cost._asdict() for key, cost in costs.items() if cost}


def measure_survey(bench: Any) -> None:
    for path in sorted(pathlib.Path(__file__).parent.glob("cases_*.py")):
        importlib.import_module("survey." + path.stem)
    results = bench.results["survey"] = {}
    failed = []
    print("\nCPU time of the client and all servers, less their idle work. The baseline, the ratio and the growth of "
          "the largest node's memory are at 10 n.")
    print(ROW % ("", "n", "ms at n", "at 10 n", "growth", "baseline", "ms", "ratio", "MB"))
    for own in CASES:
        if bench.args.match in own.title:
            try:
                results[own.title] = report(bench, own)
            except (BenchError, OSError, sqlite3.Error, subprocess.CalledProcessError) as e:
                print("%s: FAILED: %s" % (own.title, e), flush=True)
                failed.append(own.title)
    if failed:
        raise BenchError("; ".join(failed))
