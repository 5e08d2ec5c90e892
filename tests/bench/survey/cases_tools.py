"""The shell, and the ways to get data in and out. The baseline is the program sqlite3."""
from __future__ import annotations

import contextlib
import csv
import sqlite3
import subprocess
from typing import Any

from survey.frame import case
from survey.shop import new_rows, open_shop, totals


def shell(db: Any, *arguments: Any, script: str = "") -> str:
    program = (["sqlite3", db.directory / "db.sqlite"] if db.is_baseline else
               [db.program("grizzly"), "--data-dir", db.grizzly.clusters[0].data_dir])
    return subprocess.run([*program, *arguments], input=script, capture_output=True, text=True, check=True).stdout


def supervisor(db: Any, *arguments: Any) -> None:
    subprocess.run([db.program("grizzly-supervisor"), *arguments], capture_output=True, check=True)


@case("shell: print all rows", 10000)
def print_rows(db: Any, n: int) -> Any:
    open_shop(db, n)
    with db.timed():
        return shell(db, "SELECT * FROM orders ORDER BY id")


@case("shell: a script of INSERTs in one transaction", 2000)
def run_script(db: Any, n: int) -> Any:
    c = open_shop(db, 1)
    script = "BEGIN;\n%sCOMMIT;\n" % "".join("INSERT INTO history VALUES %r;\n" % (row,) for row in new_rows(n))
    with db.timed():
        shell(db, script=script)
    return totals(c)


@case("tools: import a CSV file", 10000)
def import_csv(db: Any, n: int) -> Any:
    c, path = open_shop(db, 1), db.directory / "history.csv"
    with open(path, "w", newline="") as f:
        csv.writer(f).writerows([("id", "customer", "amount", "note"), *new_rows(n)])
    with db.timed():
        shell(db, *[".import --csv --skip 1 %s history" % path] if db.is_baseline else ["import", path])
    return totals(c)


@case("tools: export a table as CSV", 10000)
def export_csv(db: Any, n: int) -> Any:
    open_shop(db, n)
    with db.timed():
        text = shell(db, *["-csv", "-header", "SELECT * FROM orders"] if db.is_baseline else
                     ["export", "orders", "--format", "csv"])
    return list(csv.reader(text.splitlines()))


@case("tools: dump the database", 10000)
def dump(db: Any, n: int) -> Any:
    open_shop(db, n)
    with db.timed():
        text = shell(db, ".dump" if db.is_baseline else "dump")
    with contextlib.closing(sqlite3.connect(":memory:")) as copy:
        return totals(copy.executescript(text))


@case("tools: back up to a file, and restore it", 20000)
def back_up(db: Any, n: int) -> Any:
    open_shop(db, n)
    path = db.directory / "backup.db"
    with db.timed():
        if db.is_baseline:
            shell(db, ".backup %s" % path, ".open %s" % (db.directory / "restored"), ".restore %s" % path)
        else:
            supervisor(db, "backup", "--data-dir", db.grizzly.clusters[0].data_dir, "--to", path)
            supervisor(db, "restore", "--from", path, "--data-dir", db.directory / "restored")
    with contextlib.closing(sqlite3.connect(path)) as copy:
        return totals(copy)
