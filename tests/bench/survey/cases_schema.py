"""Changes of the schema, and writes that change a little in many pages."""
from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import threading
from collections.abc import Iterator
from typing import Any

from survey.frame import case, series
from survey.targets import Target

TABLE = """CREATE TABLE t{0}(id INTEGER PRIMARY KEY, name TEXT NOT NULL DEFAULT '', at INT, parent INT REFERENCES t0);
           CREATE INDEX i{0} ON t{0}(name, at);"""
MIGRATIONS = ["ALTER TABLE t{0} ADD COLUMN note TEXT", "CREATE INDEX notes{0} ON t{0}(note)",
              "CREATE TABLE new{0}(a, b)", "INSERT INTO new{0} VALUES (1, 2)", "DROP TABLE new{0}"]
CREATE_INDEX = "CREATE INDEX names ON item(name)"
INDEXES = "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name = 'item' AND name IN ('names', 'codes')"


def migrate(db: Target, n: int, path: str) -> Any:
    c = db.connect(path)
    c.executescript("BEGIN;" + "".join(TABLE.format(i) for i in range(n)) + "COMMIT")
    with db.timed():
        for i in range(8):
            for migration in MIGRATIONS:
                for sql in "BEGIN", "SELECT count(*) FROM t1", migration.format(i), "COMMIT":
                    c.execute(sql).fetchall()
    return c.execute("SELECT count(*) FROM sqlite_schema WHERE tbl_name GLOB 't*'").fetchall()


for url_path in "/", "/parallel/":
    case("schema: 40 migrations beside n tables at " + url_path, size=100)(functools.partial(migrate, path=url_path))


def open_items(db: Target, n: int) -> Any:
    c = db.connect()
    c.execute("CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, code INT)")
    c.execute("INSERT INTO item SELECT i, hex(randomblob(16)), random() FROM " + series(n))
    c.execute("CREATE INDEX codes ON item(code)")
    return c


@case("schema: DELETE of a quarter in pieces, with two indexes", size=200000)
def delete_in_pieces(db: Target, n: int) -> Any:
    c = open_items(db, n)
    c.execute(CREATE_INDEX)
    with db.timed():
        for first in range(0, n // 4, 2000):
            c.execute("DELETE FROM item WHERE id > ? AND id <= ?", (first, first + 2000))
    return c.execute("SELECT count(*) FROM item").fetchall()


@contextlib.contextmanager
def other_writer(db: Target) -> Iterator[None]:
    """SQLite has only one writer, so the baseline goes without it."""
    c, stop = db.connect(), threading.Event()
    c.execute("CREATE TABLE other(n)")

    def write() -> None:
        while not db.is_baseline and not stop.wait(0.1):
            c.execute("INSERT INTO other VALUES (1)")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


@case("schema: CREATE INDEX beside a writer of another table", size=40000, master_only=True)
def create_index(db: Target, n: int) -> Any:
    c = open_items(db, n)
    with other_writer(db), db.timed():
        c.execute(CREATE_INDEX)
    return sorted(c.execute(INDEXES).fetchall())


@case("schema: DROP INDEX, against SQLite's CREATE INDEX", size=40000, master_only=True)
def drop_index(db: Target, n: int) -> Any:
    c = open_items(db, n)
    with other_writer(db):
        for sql in CREATE_INDEX, "DROP INDEX names":
            with db.timed() if db.is_baseline == (sql == CREATE_INDEX) else contextlib.nullcontext():
                c.execute(sql)
    return c.execute(INDEXES).fetchall()
