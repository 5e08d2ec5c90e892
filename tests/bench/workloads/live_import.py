"""pandas imports rows in one transaction (to_sql.py), while other clients write to another table."""
from __future__ import annotations

import collections
import contextlib
import os
import pathlib
import subprocess
import sys
from collections.abc import Mapping

from bench_cluster import BenchError
from workloads.attempts import Attempts
from workloads.databases import Database
from workloads.delay import delayed_port
from workloads.report import Runs, heading, line, median, ratio
from workloads.rounds import DELAY_S, WORK_S, Figures
from workloads.sessions import PARALLEL, Session, run_tasks

PROGRAM = pathlib.Path(__file__).resolve().with_name("to_sql.py")
SOURCE_DIR = PROGRAM.parents[3]
sys.path.append(str(SOURCE_DIR / "tests"))
from support.python_tools import package_path  # noqa: E402

PYTHON = SOURCE_DIR / "build-tools/conda/pandas/bin/python"
WRITERS = 4


async def count_visit(s: Session, writer: int) -> None:
    """Half of the writers use transactions."""
    if writer % 2 == 0:
        await s.fetch("UPDATE visit SET n = n + 1 WHERE id = ?", writer)
        return
    s.add(s.mode.begin)
    (n,), = await s.fetch("SELECT n FROM visit WHERE id = ?", writer)
    s.add("UPDATE visit SET n = ? WHERE id = ?", n + 1, writer)
    await s.fetch("COMMIT")


def write_beside(db: Database, process: subprocess.Popen[str]) -> Attempts:
    attempts = Attempts()

    async def write(writer: int) -> None:
        with contextlib.closing(db.session("visit", PARALLEL)) as s:
            while process.poll() is None:
                await attempts.make(s, count_visit(s, writer))
                await s.work(WORK_S)

    run_tasks(collections.deque(map(write, range(WRITERS))), DELAY_S)
    return attempts


def run_import(db: Database, rows: int, is_new_table: bool, python_path: str) -> Figures:
    """The figures have no rate if the import has failed."""
    db.create("visit", "id INTEGER PRIMARY KEY, n INT")
    db.insert("visit", ((writer, 0) for writer in range(WRITERS)))
    if not is_new_table:
        db.create("imported", "id BIGINT, name TEXT, amount FLOAT")
    with delayed_port(db.port, DELAY_S) as port:
        variables = os.environ | {"PYTHONPATH": python_path, "DATABASE_URL": db.sqlalchemy_url(port)}
        with subprocess.Popen([PYTHON, PROGRAM, str(rows)], env=variables, text=True, stdout=subprocess.PIPE) as child:
            attempts = write_beside(db, child)
            output = child.communicate()[0]
    figures = attempts.figures()
    if attempts.errors:
        print("the first error of a write: " + attempts.first_error)
    if db.query("SELECT sum(n) FROM visit") != [[attempts.commits]]:
        raise BenchError("the visits differ from the %d acknowledged ones" % attempts.commits)
    if child.returncode == 0:
        figures["rate"] = rows / float(output)
        if db.query("SELECT count(*), count(DISTINCT id) FROM imported") != [[rows, rows]]:
            raise BenchError("to_sql() has not stored each row once")
    db.query("DROP TABLE visit")
    db.query("DROP TABLE IF EXISTS imported")
    return figures


def compare_imports(databases: Mapping[str, Database], baseline: str, rows: int, work_dir: str) -> Runs:
    runs: Runs = {}
    if not PYTHON.exists():
        print("\nSKIP to_sql(): it needs pandas, which scripts/bench.sh fetches with micromamba")
        return runs
    heading("to_sql() of %d rows beside writes" % rows, "rows/s", "ratio", "writes", "errors", "longest s", width=10)
    for suffix, is_new_table in (", existing table", False), (", new table", True):
        for name, db in databases.items():
            figures = run_import(db, rows, is_new_table, package_path(SOURCE_DIR, work_dir))
            own = runs[name + suffix] = [figures]
            line(name + suffix, median(own, "rate", "%.0f") or "fails", ratio(own, runs.get(baseline + suffix), "rate"),
                 "%d" % figures["commits"], "%d" % figures["errors"], "%.2f" % figures["longest_s"], width=10)
    return runs
