"""Generated statements give the results of plain SQLite without statistics, indexes and the faulty optimizations.

A result may differ only by a fault that the manual lists, and that plain SQLite has with the same indexes. With the
default settings, it must have that fault even without statistics.

GRIZZLY_PLANNER_SEED sets the first seed, and GRIZZLY_PLANNER_ROUNDS the number of rounds, of 4,000 statements each.
"""
import collections
import os
import random
import re
import shutil
import sqlite3

from support import planner_reference as reference
from support.harness import scenario
from support.planner_schemas import Schema
from support.planner_statements import Generator
from support.planner_statistics import FORCED, are_off, statistics_rows

SEED = int(os.environ.get("GRIZZLY_PLANNER_SEED", 1))
ROUNDS = int(os.environ.get("GRIZZLY_PLANNER_ROUNDS", 1))
SCHEMAS, STATEMENTS, BATCH = 10, 400, 30


def results_of(c, statements):
    """As reference.result_of(), for each. Reads run on a replica."""
    writes = statements[0].written_table is not None
    steps, positions = [], []
    for statement in statements:
        steps += [("BEGIN", [])] * writes + statement.steps()
        positions.append(len(steps) - 1)
        steps += [("ROLLBACK", [])] * writes
    options = {} if writes else {"node": "node2", "consistency": "stale"}
    reply = c.query(statements=[{"sql": sql, "params": params} for sql, params in steps], **options)
    if reply.ok:
        results = reply.json["results"]
        return [statement.normalized(results[at]["rows"]) for statement, at in zip(statements, positions)]
    if len(statements) > 1:
        return [results_of(c, [statement])[0] for statement in statements]
    return [re.sub(r"^SQLite error \d+: ", "", reply.message)]


class Application:
    """One schema with its views, and its statements."""

    def __init__(self, seed, number):
        rng = random.Random(seed * SCHEMAS + number)
        self.schema = Schema(rng, "s%02d" % number, has_nocase=seed % 2 == 1)
        self.generator = Generator(rng, self.schema.tables)
        self.plain = self.schema.create + [self.generator.view("s%02d_v%d" % (number, i)) for i in range(3)]
        self.indexed = self.plain + self.schema.index

    def differences(self, c, counts):
        db = reference.without_indexes(self.plain)
        reads, writes = [], []
        while len(reads) + len(writes) < STATEMENTS:
            statement = self.generator.statement()
            expected = reference.result_of(db, statement)
            if isinstance(expected, str):
                counts["skipped: " + expected] += 1
            else:
                (writes if statement.written_table else reads).append((statement, expected))
                counts.update({"statements": 1, "with rows": bool(expected[0])})
        for batch in [cases[at:at + BATCH] for cases in (reads, writes) for at in range(0, len(cases), BATCH)]:
            for (statement, expected), actual in zip(batch, results_of(c, [case[0] for case in batch])):
                if actual != expected:
                    yield statement, expected, actual

    def fault_of(self, statement, actual, statistics):
        """The optimization of DISTINCT is safe without statistics, and Grizzly then uses its plans."""
        all_off = reference.FAULTY_OPTIMIZATIONS
        for off in [all_off] if statistics else [all_off, all_off - reference.DISTINCT_OPTIMIZATIONS]:
            db = reference.with_statistics(self.indexed, statistics, off)
            if reference.result_of(db, statement) == actual:
                return reference.listed_fault(db, statement)
        return None


def load(c, applications):
    """Returns the master's statistics."""
    c.ok(";".join(sql for a in applications for sql in a.plain + a.schema.fill + a.schema.index), timeout_ms=120000)
    tables = [table.name for a in applications for table in a.schema.tables
              if any(index.condition is None for index in table.indexes)]
    large = {table for table in tables if c.query("SELECT count(*) FROM " + table).value >= 2000}
    c.wait(lambda: are_off(c) or large <= {table for table, index, _ in statistics_rows(c) if index}, 240,
           "the statistics", interval_s=0.2)
    c.ok(";".join(sql for a in applications for sql in a.schema.trim), timeout_ms=120000)
    c.wait_converged()
    return statistics_rows(c)


def run_round(c, seed, is_forced, counts):
    applications = [Application(seed, number) for number in range(SCHEMAS)]
    statistics = load(c, applications)
    assert statistics or not is_forced
    counts["rounds with statistics"] += bool(statistics)
    for application in applications:
        for statement, expected, actual in application.differences(c, counts):
            if fault := application.fault_of(statement, actual, []):
                counts["wrong without statistics too: " + fault] += 1
            elif is_forced and (fault := application.fault_of(statement, actual, statistics)):
                counts["wrong only with statistics: " + fault] += 1
            else:
                yield "seed %d: %s %s\n  expected %.300s\n  got %.300s" % (
                    seed, statement.sql, statement.params, expected, actual)


@scenario(start=False, cases={"default": (False,), "forced": (True,)}, timeout_s=400 * ROUNDS, long=["forced"])
def generated_statements_are_right(ctx, is_forced):
    counts, failures = collections.Counter(), []
    for seed in range(SEED, SEED + ROUNDS):
        c = ctx.cluster(replicas=1, settings=FORCED if is_forced else None).start()
        if c.query("SELECT sqlite_version()").value != sqlite3.sqlite_version:
            ctx.skip("Python has another SQLite than the nodes; choose theirs with LD_LIBRARY_PATH")
        failures += run_round(c, seed, is_forced, counts)
        c.stop()
        c.close()
        ctx.check_logs()
        shutil.rmtree(c.data_dir)
    ctx.note("SQLite %s: %s" % (sqlite3.sqlite_version, dict(counts)))
    assert not failures, "%d wrong results:\n%s" % (len(failures), "\n".join(sorted(failures, key=len)[:20]))
    assert counts["with rows"] > counts["statements"] / 2
