"""Finds the rows that a statement reads, changes and locks, by running it in plain SQLite. These are the evidence for a
listed difference, so nothing here asks Grizzly."""
import collections
import functools
import re
import sqlite3

from interleavings.schemas import equals, listed
from interleavings.statements import LOCK, WRITE, Read

# `locks` is a set of tables with keys.
Footprint = collections.namedtuple("Footprint", "reads changes locks")


class Change(collections.namedtuple("Change", "table rows is_insert")):
    """`rows` has the old and the new row of an UPDATE, and otherwise one row."""

    def columns(self):
        return {column for column, *values in zip(self.table.columns, *self.rows)
                if len(values) == 1 or values[0] != values[1]}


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

    def lookups(self, change):
        """The reads of constraints and triggers."""
        for table, columns, other_table, other_columns in self.schema.lookups:
            is_trigger = self.schema.feature == "trigger" and table is not other_table
            if table is change.table and (is_trigger or change.columns() & set(columns)):
                for row in change.rows:
                    values = [row[table.columns.index(column)] for column in columns]
                    yield Read(other_table, set(other_columns), equals(other_columns, values))

    def footprint(self, statement, contents, picks):
        """`picks` are the rows that a statement with SKIP LOCKED has returned, or None if they are unknown."""
        if statement.role == LOCK:
            rows = self.run(contents, statement.sql.partition(" FOR UPDATE")[0])[0] if picks is None else picks
            return Footprint([], [], {(table, row[i * len(table.key):][:len(table.key)])
                                      for i, table in enumerate(statement.locked_tables) for row in rows})
        assert statement.role == WRITE
        sql = statement.sql
        if picks == ():
            return Footprint([], [], set())
        if picks:
            sql = re.sub("SELECT .* SKIP LOCKED", listed(picks[0]), sql)
        _, attempts, changes = self.run(contents, sql.replace(" FOR UPDATE SKIP LOCKED", ""))
        reads = [*statement.reads, *(read for change in attempts for read in self.lookups(change))]
        if statement.kind == "DO UPDATE WHERE":  # It locks the row even if its condition is false.
            attempts = self.run(contents, sql.partition(" WHERE")[0])[1]
        return Footprint(reads, changes, {(c.table, c.rows[0][:len(c.table.key)]) for c in attempts if not c.is_insert})

    def affects(self, change, read):
        if change.table is not read.table or (len(change.rows) == 2 and not change.columns() & read.columns):
            return False
        sql = "SELECT %s FROM (SELECT %s)" % (read.condition, ", ".join("? AS " + c for c in read.table.columns))
        return any(self.db.execute(sql, row).fetchone()[0] for row in change.rows)

    def changes_reads(self, writer, reader):
        return any(self.affects(change, read) for change in writer.changes for read in reader.reads)
