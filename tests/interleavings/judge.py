"""Judges transactions of shop.py. It searches for an order in which plain SQLite gives all their results, and which
agrees with the times of their requests. It asks no server.

Each kind limits that order, and the keys:
- default: A writer has its place during its COMMIT. SQLite generates the keys, and the clock values ascend.
- parallel: A transaction has one place. It gets the keys that it has reported, which must be those of a sequence. It
  sees no key that is higher than one of its own, and the history row that follows an UPDATE is the row's last.
- READ COMMITTED: Each statement has its own place, and sees the earlier writes of its transaction. The keys are those
  of a sequence too.
"""
import collections
import math
import re
import sqlite3

from interleavings.history import CHECK, UNIQUE, Result, sorted_rows
from interleavings.shop import (AUDIT, CLOCK, DEFAULT, KEYED, LAST_KEY, PARTITION_KEYS, READ_COMMITTED, STORED_ROWS,
                                TEMPORARY, UNSEEN, Shop)
from interleavings.statements import BEGIN, END, WRITE

COMMITTED, ROLLED_BACK, UNKNOWN = "committed", "rolled back", "unknown"
ERRORS = {UNIQUE: "UNIQUE", CHECK: "CHECK", "SQLITE_ERROR: no such table: cart": "no such table"}  # with SQLite's words
TEMPORARY_NAME = re.compile(r"\b(cart|logged)\b")

# A statement with its Result, and the times of its request and response. `last_key` is what its session's previous
# INSERT has reported.
Call = collections.namedtuple("Call", "statement result sent ended last_key")
Transaction = collections.namedtuple("Transaction", "session kind calls outcome")
Mismatch = collections.namedtuple("Mismatch", "name session call expected")


def error_name(message):
    return next((name for name, words in ERRORS.items() if words in message), message)


def has_run(call):
    """Other errors have no counterpart in a serial order."""
    return call.result.error in (None, *ERRORS) and call.statement.role not in (BEGIN, END, UNSEEN)


def effective_writes(calls):
    kept, savepoint = [], 0
    for call in calls:
        if call.statement.kind == "SAVEPOINT":
            savepoint = len(kept)
        elif call.statement.kind == "ROLLBACK TO":
            del kept[savepoint:]
        elif call.statement.role in (WRITE, TEMPORARY) and not call.result.error:
            kept.append(call)
    return kept


class Place:
    """Calls that run together, at one moment between `start` and `end`. Those in `redone` have had their own places."""

    def __init__(self, transaction, calls, start, end, commits, redone=()):
        self.transaction, self.calls, self.start, self.end, self.redone = transaction, calls, start, end, redone
        writes = effective_writes([*redone, *calls]) if commits else []
        self.has_effect = bool(writes)
        self.reads_maximum = any(call.statement.kind == "max(id)" for call in calls)  # That shows only later.
        self.items = {call.statement.item for call in writes if call.statement.kind == "UPDATE"}
        self.history_keys = [(call.statement.item, call.result.key) for call in writes
                             if call.statement.table == "history"]
        self.clocks = [(call.statement.item, call.result.rows[0][0]) for call in writes if CLOCK in call.statement.sql]


def places_of(transaction, has_commit_order):
    calls, last = list(filter(has_run, transaction.calls)), transaction.calls[-1]
    commits, end = transaction.outcome != ROLLED_BACK, math.inf if transaction.outcome == UNKNOWN else last.ended
    if transaction.kind == READ_COMMITTED and len(transaction.calls) > 1:
        for at, call in enumerate(calls):
            if call.statement.kind not in ("SAVEPOINT", "ROLLBACK TO", "RELEASE"):
                yield Place(transaction, [call], call.sent, call.ended, False, effective_writes(calls[:at]))
        if commits:
            yield Place(transaction, [], last.sent, end, commits, effective_writes(calls))
        return
    writes = any(call.statement.role == WRITE and not call.result.error for call in calls)
    is_at_commit = has_commit_order and transaction.kind == DEFAULT and writes and commits
    yield Place(transaction, calls, (last if is_at_commit else transaction.calls[0]).sent, end, commits)


def check_sequences(transactions, tables):
    """Each INSERT reports a key. It is higher than the keys that were committed before its request."""
    inserts = [(transaction, call) for transaction in transactions for call in transaction.calls
               if call.statement.table and not call.result.error]
    for transaction, call in inserts:
        if call.result.key is None:
            return Mismatch("an INSERT reports no rowid", transaction.session, call, "a rowid")
    kept = [(transaction, call) for transaction in transactions if transaction.outcome == COMMITTED
            for call in effective_writes(transaction.calls) if call.statement.table in tables]
    for transaction, call in kept:
        for earlier, other in kept:
            if other.statement.table == call.statement.table and earlier.calls[-1].ended < call.sent and (
                    other.result.key >= call.result.key):
                return Mismatch("a later INSERT has a lower key", transaction.session, call,
                                "a key above %d" % other.result.key)
    return None


class Judge:
    """The sessions share one connection, so their temporary objects have the session's name there."""

    def __init__(self):
        self.db = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self.db.executescript("%s; CREATE TRIGGER audited AFTER UPDATE ON item WHEN has_trigger() BEGIN %s; END" % (
            ";".join(Shop().for_sqlite()), AUDIT))
        self.db.create_function("has_trigger", 0, lambda: self.shop.has_trigger)
        self.db.create_function("session", 0, lambda: self.session)
        self.session = self.shop = self.is_file = self.deepest = self.final = None
        self.maxima = {}  # what max(id) was for each call, when it had its own place

    def mismatch(self, shop, transactions):
        """Returns None, or the Mismatch of the order that came furthest. The last transaction is a final_read()."""
        self.shop, self.deepest, self.maxima = shop, (-1,), {}
        self.is_file = not shop.is_partitioned and all(t.kind == DEFAULT for t in transactions)
        tables = [name for name in KEYED if not (shop.is_partitioned and name in PARTITION_KEYS)]
        if found := check_sequences(transactions, tables):
            return found
        places = [place for t in transactions for place in places_of(t, not shop.is_partitioned)]
        self.final = places[-1]
        self.db.execute("BEGIN")
        try:
            self.fill(transactions[-1])
            return None if self.search([], sorted(places, key=lambda place: place.end)) else self.deepest[-1]
        finally:
            self.db.execute("ROLLBACK")

    def fill(self, final):
        """The first rows have the mark 0. Their keys depend on what the tables have had before."""
        for sql in self.shop.inserts():
            self.db.execute(sql)
        for call in final.calls:
            if table := re.search("FROM (orders|line|note)", call.statement.sql):
                for key, *_ in filter(lambda row: row[1 if table[1] == "orders" else 2] == 0, call.result.rows):
                    self.db.execute("UPDATE %s SET rowid = ?" % table[1], [key])
        self.db.execute("UPDATE sqlite_sequence SET seq = (SELECT id FROM orders)")

    def search(self, done, remaining):
        """A place without an effect stays at the first position where it fits."""
        horizon = min(place.end for place in remaining)
        for place in [place for place in remaining if place.start <= horizon]:
            self.db.execute("SAVEPOINT place")
            fits = self.fits(place, done)
            if not place.has_effect:
                self.db.execute("ROLLBACK TO place")
            is_found = fits and (place is self.final or
                                 self.search([*done, place], [other for other in remaining if other is not place]))
            self.db.execute("ROLLBACK TO place")
            self.db.execute("RELEASE place")
            if is_found or (fits and not place.has_effect and not place.reads_maximum):
                return is_found
        return False

    def fits(self, place, done):
        self.session, calls = place.transaction.session, [*place.redone, *place.calls]
        for at, call in enumerate(calls):
            broken = self.broken_rule(place, calls[:at], call, done)
            expected = self.execute(call, is_redone=at < len(place.redone))
            name = "%s: another result" % call.statement.kind if expected != call.result else broken and broken[0]
            if name:
                found = Mismatch(name, self.session, call, expected if expected != call.result else broken[1])
                self.deepest = max(self.deepest, (len(done), expected == call.result, at, found), key=lambda d: d[:3])
                return False
        return True

    def execute(self, call, is_redone):
        statement, result = call.statement, call.result
        sql = statement.sql.removesuffix(" FOR UPDATE").replace(LAST_KEY, str(call.last_key))
        sql = sql.replace(CLOCK, str(result.rows[0][0] if CLOCK in sql and result.rows else 0))
        sql = TEMPORARY_NAME.sub(r"\1_" + self.session, sql)
        sql = sql.replace("ON line BEGIN", "ON line WHEN session() = '%s' BEGIN" % self.session)
        if statement.kind == "max(id)":
            if not is_redone:
                self.maxima[call], = self.db.execute(statement.seen_keys).fetchone()
            sql = sql.replace("max(id)", "max(%s)" % self.maxima.get(call, "id"))
        if statement.table and not result.error and not self.is_file:
            sql = re.sub(r"\((.*?)(VALUES \(|SELECT )", r"(rowid, \1\g<2>%d, " % result.key, sql, count=1)
        try:
            cursor = self.db.execute(sql)
            rows = sorted_rows(cursor.fetchall())
        except sqlite3.Error as error:
            return Result(error=error_name(str(error)))
        return Result(rows, cursor.rowcount if statement.role == WRITE else None,
                      key=cursor.lastrowid if statement.table else None)

    def broken_rule(self, place, earlier, call, done):
        """Returns the name of a rule that the call breaks at this position, and what the rule expects."""
        statement, kind = call.statement, place.transaction.kind
        if call.result.error:
            return None
        if statement.seen_keys and kind != READ_COMMITTED and not self.shop.is_partitioned:
            table = re.search(r"FROM (\w+)", statement.seen_keys)[1]
            own = [c.result.key for c in earlier if c.statement.table == table and not c.result.error]
            if own and any(key > own[0] and key not in own for key, *_ in self.db.execute(statement.seen_keys)):
                return "a transaction sees a later key", "no key of others above %d" % own[0]
        if statement.table == "history" and place.has_effect and any(
                c.statement.kind == "UPDATE" and c.statement.item == statement.item for c in effective_writes(earlier)):
            last = max((key for other in done if statement.item in other.items
                        for item, key in other.history_keys if item == statement.item), default=0)
            if last > call.result.key:
                return "a row's history contradicts the row", "a key above %d" % last
        if CLOCK in statement.sql and kind == DEFAULT and place.clocks:
            last = max((clock for other in done if other.transaction.kind == DEFAULT for item, clock in other.clocks
                        if not self.shop.is_partitioned or item and item == statement.item), default=0)
            if last > call.result.rows[0][0]:
                return "the clock goes back", "a time from %d on" % last
        return None


def final_read(session, results, moment):
    """The transaction that has read STORED_ROWS after all others have ended."""
    return Transaction(session, DEFAULT, [Call(statement, result, moment, moment, 0)
                                          for statement, result in zip(STORED_ROWS, results, strict=True)], COMMITTED)
