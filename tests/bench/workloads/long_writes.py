"""How long a write to another table waits behind a long write: bench.py --only long-writes.

Each round begins with a new table on idle servers. The master's CPU time is counted until they are idle again, and
includes the other clients' writes. PostgreSQL takes longest, so it is measured only once unless --rounds is given.

Each round also shifts the values. Otherwise its new pages could equal the free pages of the last round's tables, and a
log record omits unchanged pages.
"""
from __future__ import annotations

import collections
import contextlib
import itertools
import os
import sqlite3
import tempfile
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Any, NamedTuple

from bench_cluster import BenchError
from bucket import wait_for
from large_ddl import UNFINISHED
from workloads.attempts import Attempts
from workloads.databases import Database, Grizzly, PostgreSQL, cpu_seconds_of
from workloads.long_write_programs import PROGRAMS
from workloads.report import Recorder, Runs, heading, line, median, ratio, total
from workloads.rounds import Figures
from workloads.sessions import PARALLEL, TIMEOUT_S, Session, run_tasks

OURS, BESIDE = "this build", "the other build"
POSTGRES, SQLITE = "PostgreSQL", "embedded SQLite"
ROWS, QUICK_ROWS, ROWS_PER_INSERT = 400000, 40000, 100
PAUSE_S, IDLE_S, IDLE_LOAD = 0.01, 0.1, 0.1
KEYED = PARALLEL._replace(sends_keys=True)
COLUMNS = "customer, amount, note"
OTHER_TABLE = "INSERT INTO visit(page) VALUES (?)"
SAME_TABLE = ("UPDATE sale SET amount = amount + 1 WHERE id = ?", "INSERT INTO sale(%s) VALUES (?, 1, 'new')" % COLUMNS)
UPDATE, CREATE_INDEX = "UPDATE sale AS {} SET customer = customer + 1", "CREATE INDEX {} ON sale(note)"
Statement = tuple[str, list[int | str]]


def alone(sql: str) -> Callable[[int, int], list[Statement]]:
    """{} stands for a new name in each round, because the master schedules a text by its last duration."""
    return lambda rows, shift: [(sql.format("n" + uuid.uuid4().hex), [])]


def import_rows(rows: int, shift: int) -> Iterator[Statement]:
    sql = "INSERT INTO archive(%s) VALUES %s" % (COLUMNS, ",".join(["(?,?,?)"] * ROWS_PER_INSERT))
    yield "BEGIN", []
    for first in range(0, rows, ROWS_PER_INSERT):
        args: list[int | str] = []
        for i in range(first, first + ROWS_PER_INSERT):
            args += (i * 4999 + shift) % 50021, i % 1000, "note of sale %d" % i
        yield sql, args
    yield "COMMIT", []


class Case(NamedTuple):
    statements: Callable[[int, int], Iterable[Statement]]  # waits count during the last one
    is_django: bool = False  # AUTOINCREMENT, idempotency keys, and writers of the same table
    is_import: bool = False
    undoes: str = ""  # runs before; SQLite's time for this statement is the baseline
    scale: int = 1  # of the number of rows
    has_feed: bool = False
    has_transactions: bool = False  # a third client updates one of its rows in each


CASES = {
    "UPDATE of an indexed column": Case(alone(UPDATE)),
    "UPDATE of a plain column": Case(alone("UPDATE sale AS {} SET amount = amount + 1")),
    "DELETE of three quarters": Case(alone("DELETE FROM sale AS {} WHERE id % 4 > 0")),
    "DELETE of a quarter of five times the rows": Case(alone("DELETE FROM sale AS {} WHERE id % 4 = 0"), scale=5),
    "UPDATE with the change feed": Case(alone(UPDATE), has_feed=True),
    "INSERT … SELECT": Case(alone("INSERT INTO archive(%s) SELECT %s FROM sale AS {}" % (COLUMNS, COLUMNS))),
    "UPDATE beside writers, as in Django": Case(alone(UPDATE), is_django=True),
    "UPDATE of a known time beside transactions": Case(alone(UPDATE.format("known")), has_transactions=True),
    "COMMIT of an import": Case(import_rows, is_import=True),
    "CREATE INDEX": Case(alone(CREATE_INDEX)),
    "DROP INDEX (SQLite: its creation)": Case(alone("DROP INDEX sale_note"), undoes=CREATE_INDEX.format("sale_note"))}


def preparation(case: Case, rows: int, shift: int, generated_key: str) -> Iterator[str]:
    key = generated_key if case.is_django else generated_key.removesuffix(" AUTOINCREMENT")
    for table in "visit", "sale", "archive":
        yield "DROP TABLE IF EXISTS " + table
    yield "CREATE TABLE visit(id %s, page INT)" % key
    for table in "sale", "archive":
        yield "CREATE TABLE %s(id %s, customer INT, amount INT, note TEXT)" % (table, key)
    if not case.is_import:
        value = f"(i * 4999 + {shift})"
        yield (f"INSERT INTO sale({COLUMNS}) WITH RECURSIVE n(i) AS (SELECT CAST(1 AS BIGINT) UNION ALL SELECT i + 1 "
               f"FROM n WHERE i < {rows}) SELECT {value} % 50021, i % 1000, "
               f"'note of sale ' || ({value} % 400009) FROM n")
    for table in "sale", "archive":
        yield f"CREATE INDEX {table}_customer ON {table}(customer)"


def wait_until_idle(db: Database) -> None:
    def is_idle() -> bool:
        cpu_s = db.cpu_seconds()
        time.sleep(IDLE_S)
        return db.cpu_seconds() - cpu_s < IDLE_S * IDLE_LOAD

    wait_for(is_idle, "idle servers")


class Race:
    """One long write beside clients that write single rows."""

    def __init__(self, db: Database, case: Case, rows: int, shift: int) -> None:
        self.db, self.case, self.statements = db, case, list(case.statements(rows, shift))
        self.other_table, self.same_table = Attempts(), Attempts()
        self.seconds, self.is_over = 0.0, False

    def session(self) -> contextlib.closing[Session]:
        return contextlib.closing(self.db.session("sale", KEYED if self.case.is_django else PARALLEL))

    async def write_long(self) -> None:
        with self.session() as s:
            await s.work(5 * PAUSE_S)
            began = time.monotonic()
            for sql, args in self.statements:
                self.other_table.longest_s = self.same_table.longest_s = 0.0
                await s.fetch(sql, *args)
            self.seconds = time.monotonic() - began
            # The entries of a dropped index are removed after the response.
            while self.case.undoes and isinstance(self.db, Grizzly) and await s.fetch(UNFINISHED):
                await s.work(5 * PAUSE_S)
            await s.work(2 * PAUSE_S)  # so that a write follows even the shortest statement
        self.is_over = True

    async def write_short(self, sql: str, attempts: Attempts) -> None:
        with self.session() as s:
            for number in itertools.takewhile(lambda _: not self.is_over, itertools.count(1)):
                await attempts.make(s, s.fetch(sql, number))
                await s.work(PAUSE_S)

    async def write_in_transactions(self) -> None:
        with self.session() as s:
            while not self.is_over:
                await s.fetch("BEGIN")
                await s.fetch(SAME_TABLE[0], 1)
                await s.fetch("COMMIT")
                await s.work(10 * PAUSE_S)

    def run(self) -> Figures:
        tasks = [self.write_long(), self.write_short(OTHER_TABLE, self.other_table)]
        if self.case.is_django:
            tasks += [self.write_short(sql, self.same_table) for sql in SAME_TABLE]
        if self.case.has_transactions:
            tasks.append(self.write_in_transactions())
        run_tasks(collections.deque(tasks), 0.0)
        if self.db.query("SELECT count(*) FROM visit") != [[self.other_table.commits]]:
            raise BenchError("the visits differ from the %d acknowledged ones" % self.other_table.commits)
        if error := self.other_table.first_error or self.same_table.first_error:
            print("the first error of a write: " + error)
        figures = {"ms": 1000 * self.seconds, "wait_ms": 1000 * self.other_table.longest_s,
                   "errors": self.other_table.errors + self.same_table.errors}
        if self.case.is_django:
            figures["same_table_ms"] = 1000 * self.same_table.longest_s
        return figures


def print_case(title: str, runs: Runs, outcomes: collections.Counter[str]) -> None:
    heading(title, "wait ms", "of other", "of PG", "same table", "errors", "own ms", "CPU ms", "of SQLite", width=11)
    for name, own in runs.items():
        line(name, median(own, "wait_ms", "%.0f"), ratio(own, runs.get(BESIDE), "wait_ms"),
             ratio(own, runs.get(POSTGRES), "wait_ms"), median(own, "same_table_ms", "%.0f"),
             "" if name == SQLITE else "%d" % total(own, "errors"),
             median(own, "ms", "%.0f"), median(own, "cpu_ms", "%.0f"), ratio(own, runs[SQLITE], "cpu_ms"), width=11)
    print("outcomes: " + (", ".join("%s %d" % pair for pair in outcomes.most_common()) or "none"), flush=True)


class LongWrites:
    def __init__(self, bench: Any) -> None:
        self.bench, self.args = bench, bench.args
        self.rows = QUICK_ROWS if self.args.quick else ROWS
        self.shifts = itertools.count(step=100)
        self.recorder = Recorder(self.args.rounds or bench.rounds)
        bench.results["long-writes"] = self.recorder.results

    def run(self) -> None:
        wanted = [title for title in CASES if self.args.match in title]
        programs = [title for title in PROGRAMS if self.args.match in "programs: " + title]
        if not wanted and not programs:
            raise BenchError("--match selects none of: %s; programs: %s" % ("; ".join(CASES), "; ".join(PROGRAMS)))
        print("\nlong writes of %d rows" % self.rows)
        with contextlib.ExitStack() as stack:
            port, timeout_ms = self.args.http_port, 1000 * TIMEOUT_S
            builds = {OURS: Grizzly(stack, self.bench, port, timeout_ms=timeout_ms)}
            if self.args.beside:
                builds[BESIDE] = Grizzly(stack, self.bench, port + 10, build_dir=self.args.beside,
                                         timeout_ms=timeout_ms)
            databases = dict[str, Database](builds)
            if self.args.postgres and wanted:
                databases[POSTGRES] = PostgreSQL(stack, port + 40)
            for title in wanted:
                outcomes = self.recorder.results[title + ": outcomes"] = collections.Counter[str]()
                cases = {name: partial(self.measure, db, CASES[title], outcomes) for name, db in databases.items()}
                if self.args.postgres and not self.args.rounds:
                    cases[POSTGRES] = cache(cases[POSTGRES])
                cases[SQLITE] = partial(self.measure_sqlite, CASES[title])
                print_case(title, self.recorder.alternate(title, cases), outcomes)
            if programs:
                heading("programs", "own ms", "other ms", "ratio", width=11)
            for title in programs:
                runs = self.recorder.alternate(
                    title, {name: partial(self.measure_program, db, title) for name, db in builds.items()})
                line(title, median(runs[OURS], "ms", "%.0f"), median(runs.get(BESIDE, [{}]), "ms", "%.0f"),
                     ratio(runs[OURS], runs.get(BESIDE), "ms"), width=11)

    def measure_program(self, db: Grizzly, title: str) -> Figures:
        for sql in preparation(Case(alone(UPDATE)), self.rows // 2, next(self.shifts), db.GENERATED_KEY):
            db.query(sql)
        wait_until_idle(db)
        return {"ms": 1000 * PROGRAMS[title](db)}

    def measure(self, db: Database, case: Case, outcomes: collections.Counter[str]) -> Figures:
        shift = next(self.shifts)
        for sql in preparation(case, self.rows * case.scale, shift, db.GENERATED_KEY):
            db.query(sql)
        if case.undoes:
            db.query(case.undoes)
        race = Race(db, case, self.rows, shift)
        wait_until_idle(db)
        if not isinstance(db, Grizzly):
            figures = race.run()
            db.query("DROP TABLE sale, archive")  # autovacuum would disturb the next measurement
            return figures
        if case.has_feed:
            db.query("START FEED")
        master = [db.clusters[0].master()["pid"]]
        before, cpu_s = db.long_write_outcomes(), cpu_seconds_of(master)
        figures = race.run()
        wait_until_idle(db)
        figures["cpu_ms"] = 1000 * (cpu_seconds_of(master) - cpu_s)
        outcomes.update(db.long_write_outcomes() - before)
        if case.has_feed:
            db.query("STOP FEED")
            wait_until_idle(db)
        return figures

    def measure_sqlite(self, case: Case) -> Figures:
        statements = [(case.undoes, [])] if case.undoes else list(case.statements(self.rows, 0))
        with (tempfile.TemporaryDirectory(dir=self.bench.work_dir) as directory,
              contextlib.closing(sqlite3.connect(os.path.join(directory, "db"), isolation_level=None)) as db):
            db.executescript("PRAGMA journal_mode = WAL; PRAGMA cache_size = -32000")  # as the master's writer
            for sql in preparation(case, self.rows * case.scale, 0, Grizzly.GENERATED_KEY):
                db.execute(sql)
            began, cpu_s = time.monotonic(), time.process_time()
            for sql, args in statements:
                db.execute(sql, args)
            return {"ms": 1000 * (time.monotonic() - began), "cpu_ms": 1000 * (time.process_time() - cpu_s)}
