"""Finds the rows that a statement reads, changes and locks, by running it in plain SQLite. These are the evidence for a
listed difference, so nothing here asks Grizzly."""
import collections
import functools
import itertools
import re
import sqlite3

from interleavings.schemas import FOREIGN_KEYS, equals, listed
from interleavings.statements import LOCK, WRITE, Read

# `key_checks` are the searches for a duplicate key or a parent's children, and `parents` those for a child's parent.
# `locks` has a table and a key for each row, in the order in which SQLite visits them.
Footprint = collections.namedtuple("Footprint", "reads key_checks parents changes locks", defaults=[()] * 5)


class Change(collections.namedtuple("Change", "table old new")):
    def rows(self):
        return filter(None, (self.old, self.new))

    def lock(self):
        return self.old and (self.table, self.old[:len(self.table.key)])

    def alters(self, columns):
        return not (self.old and self.new) or self.values(self.old, columns) != self.values(self.new, columns)

    def values(self, row, columns):
        return [row[self.table.columns.index(column)] for column in columns]


def search(table, columns, values):
    return Read(table, columns, equals(columns, values))


def implied_reads(schema, change):
    """The footprint of the constraints and triggers that the change sets off."""
    (account, entry), (table, old, new) = schema.tables, change
    reads, parents = [], []
    checks = [search(table, key, change.values(new, key)) for key in table.unique_keys if new and change.alters(key)]
    for index in table.unique_indexes if new else ():
        if change.alters(index.inputs(table)):
            row = dict(zip(table.columns, new))
            checks.append(Read(table, table.columns, index.duplicates(row)))
    if schema.feature == "trigger" and table is entry:
        reads = [search(account, account.key, change.values(row, entry.extra)) for row in change.rows()]
    if schema.feature in FOREIGN_KEYS and table is entry and new and change.alters(entry.extra):
        parents.append(search(account, account.key, change.values(new, entry.extra)))
    if schema.feature in FOREIGN_KEYS and table is account and old and change.alters(account.key):
        checks.append(search(entry, entry.extra, change.values(old, account.key)))
    return Footprint(reads, checks, parents)


def combined(footprints):
    return Footprint(*(list(itertools.chain(*parts)) for parts in zip(*footprints)))


def scan_orders(locks, contents):
    """Grizzly finds a statement's rows with a query of its own, which may use any index."""
    yield locks
    for table, rows in contents.items():
        for index in table.unique_keys + table.indexes + [index.columns for index in table.unique_indexes]:
            places = list(map(table.columns.index, index))
            ordered = sorted(rows, key=lambda row: [(row[i] is not None, row[i]) for i in places])
            yield [lock for row in ordered if (lock := (table, row[:len(table.key)])) in locks]


def up_to_first_of(held_locks, footprint, contents):
    """Omits the rows that a statement cannot have reached while it waits for one of these locks."""
    locks = []
    for order in scan_orders(footprint.locks, contents):
        locks += order[:next((i + 1 for i, lock in enumerate(order) if lock in held_locks), None)]
    return footprint._replace(locks=locks, changes=[c for c in footprint.changes if not c.old or c.lock() in locks])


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
        old, new = None if event == "INSERT" else values[:width], None if event == "DELETE" else values[-width:]
        self.traced.setdefault(time, []).append(Change(table, old, new))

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
            return Footprint(locks=[(table, row[i * len(table.key):][:len(table.key)])
                                    for row in rows for i, table in enumerate(statement.locked_tables)])
        assert statement.role == WRITE
        sql = statement.sql
        if picks == ():
            return Footprint()
        if picks:
            sql = re.sub("SELECT .* SKIP LOCKED", listed(picks[0]), sql)
        _, attempts, changes = self.run(contents, sql.replace(" FOR UPDATE SKIP LOCKED", ""))
        implied = combined(implied_reads(self.schema, change) for change in attempts)
        if statement.kind == "DO UPDATE WHERE":  # It locks the row even if its condition is false.
            attempts = self.run(contents, re.sub("(DO UPDATE .*?) WHERE .*", r"\1", sql))[1]
        return implied._replace(reads=[*statement.reads, *implied.reads] if changes else (), changes=changes,
                                locks=[change.lock() for change in attempts if change.old])

    def affects(self, change, read):
        return self.meets(change, read) and change.alters(read.columns)

    def meets(self, change, read):
        if change.table is not read.table:
            return False
        sql = "SELECT %s FROM (SELECT %s)" % (read.condition, ", ".join("? AS " + c for c in read.table.columns))
        return any(self.db.execute(sql, row).fetchone()[0] for row in change.rows())

    def changes_reads(self, writer, reader):
        return any(self.affects(change, read) for change in writer.changes for read in reader.reads)

    def have_conflicting_claims(self, one, other):
        return self.changes_reads(one, other) or self.changes_reads(other, one)

    def have_conflicting_locks(self, wanted, held):
        """As in PostgreSQL, a key check waits for any writer of its row, and a parent only keeps its key."""
        return (any(lock in held.locks for lock in wanted.locks) or
                any(self.meets(change, check) for change in held.changes for check in wanted.key_checks) or
                self.have_conflicting_claims(wanted._replace(reads=wanted.parents), held._replace(reads=held.parents)))
