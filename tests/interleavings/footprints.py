"""Finds the rows that a statement reads, changes and locks, by running it in plain SQLite. These are the evidence for a
listed difference, so nothing here asks Grizzly."""
import collections
import functools
import itertools
import re
import sqlite3

from interleavings.schemas import equals, listed
from interleavings.statements import LOCK, WRITE, Read

# `key_checks` are the reads of unique and foreign keys, and `locks` is a set of tables with keys.
Footprint = collections.namedtuple("Footprint", "reads key_checks changes locks", defaults=[(), (), (), frozenset()])


class Change(collections.namedtuple("Change", "table rows is_insert")):
    """`rows` has the old and the new row of an UPDATE, and otherwise one row."""

    def columns(self):
        return {column for column, *values in zip(self.table.columns, *self.rows)
                if len(values) == 1 or values[0] != values[1]}


def reads_of(lookups, changes, is_for_any_column):
    for change, (table, columns, other_table, other_columns) in itertools.product(changes, lookups):
        if table is change.table and (is_for_any_column or change.columns() & set(columns)):
            for row in change.rows:
                values = [row[table.columns.index(column)] for column in columns]
                yield Read(other_table, set(other_columns), equals(other_columns, values))


def combined(footprints):
    reads, key_checks, changes, locks = ([x for part in parts for x in part] for parts in zip(Footprint(), *footprints))
    return Footprint(reads, key_checks, changes, set(locks))


class Tracer:
    def __init__(self, schema):
        self.schema, self.traced = schema, {}
        self.db = sqlite3.connect(":memory:", isolation_level=None)
        self.db.executescript(";".join(schema.for_sqlite()))
        for table in schema.tables:
            for event, rows in (("INSERT", ["new"]), ("DELETE", ["old"]), ("UPDATE", ["old", "new"])):
                for time in ("BEFORE", "AFTER"):
                    name = "_".join((time, event, table.name))
                    values = ", ".join(row + "." + column for row in rows for column in table.columns)
                    self.db.create_function(name, -1, functools.partial(self.note, time, event, table))
                    self.db.execute(f"CREATE TRIGGER {name} {time} {event} ON {table.name} "
                                    f"BEGIN SELECT {name}({values}); END")

    def note(self, time, event, table, *values):
        width = len(table.columns)
        rows = [values[at:at + width] for at in range(0, len(values), width)]
        self.traced.setdefault(time, []).append(Change(table, rows, event == "INSERT"))

    def run(self, contents, sql):
        """Returns the rows, the attempted changes, and the changes. For a failed statement, the last two are equal."""
        self.db.executescript("PRAGMA foreign_keys = OFF; %s; PRAGMA foreign_keys = ON" % self.schema.refill(contents))
        self.traced = {"BEFORE": [], "AFTER": []}
        try:
            return self.db.execute(sql).fetchall(), self.traced["BEFORE"], self.traced["AFTER"]
        except sqlite3.IntegrityError:
            return [], self.traced["BEFORE"], self.traced["BEFORE"]

    def footprint(self, statement, contents, picks):
        """`picks` are the rows that a statement with SKIP LOCKED has returned, or None if they are unknown."""
        if statement.role == LOCK:
            rows = self.run(contents, statement.sql.partition(" FOR UPDATE")[0])[0] if picks is None else picks
            return Footprint(locks={(table, row[i * len(table.key):][:len(table.key)])
                                    for i, table in enumerate(statement.locked_tables) for row in rows})
        assert statement.role == WRITE
        sql = statement.sql
        if picks == ():
            return Footprint()
        if picks:
            sql = re.sub("SELECT .* SKIP LOCKED", listed(picks[0]), sql)
        _, attempts, changes = self.run(contents, sql.replace(" FOR UPDATE SKIP LOCKED", ""))
        reads = [*statement.reads, *reads_of(self.schema.trigger_lookups, changes, is_for_any_column=True)]
        key_checks = list(reads_of(self.schema.key_lookups, attempts, is_for_any_column=False))
        if statement.kind == "DO UPDATE WHERE":  # It locks the row even if its condition is false.
            attempts = self.run(contents, sql.partition(" WHERE")[0])[1]
        return Footprint(reads if changes else (), key_checks, changes,
                         {(c.table, c.rows[0][:len(c.table.key)]) for c in attempts if not c.is_insert})

    def affects(self, change, read):
        return (len(change.rows) == 1 or change.columns() & read.columns) and self.meets(change, read)

    def meets(self, change, read):
        if change.table is not read.table:
            return False
        sql = "SELECT %s FROM (SELECT %s)" % (read.condition, ", ".join("? AS " + c for c in read.table.columns))
        return any(self.db.execute(sql, row).fetchone()[0] for row in change.rows)

    def changes_reads(self, writer, reader):
        return any(self.affects(change, read) for change in writer.changes for read in reader.reads)

    def have_conflicting_claims(self, one, other):
        return self.changes_reads(one, other) or self.changes_reads(other, one)

    def have_conflicting_locks(self, wanted, held):
        """As in PostgreSQL, the check of a key waits for the writer of its row, and keeps the key as it is."""
        return bool(wanted.locks & held.locks or
                    any(self.meets(change, check) for change in held.changes for check in wanted.key_checks) or
                    any(self.affects(change, check) for change in wanted.changes for check in held.key_checks))
