"""Threads that use the Python driver without any retry of their own, while the caller breaks the cluster.

Each thread has its own rows, so no conflict can excuse an exception. With generates_keys, all threads insert into one
table instead, in transactions and alone.
"""
import collections
import random
import threading
import time

from support.driver import connect, grizzlydb, rows

TABLES = """CREATE TABLE counters(thread INTEGER PRIMARY KEY, n INTEGER NOT NULL);
    CREATE TABLE entries(name TEXT, n INTEGER, PRIMARY KEY(name, n)) WITHOUT ROWID;
    CREATE TABLE orders(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, at DEFAULT (julianday('now')));
    CREATE TABLE items(id INTEGER PRIMARY KEY, order_id INTEGER REFERENCES orders, name TEXT);"""
THINK_S = 0.005  # between the statements of a transaction, so that a fault finds most threads inside one

# error: the exception's class, or None. keyed_at, commit_at: when it got its first key, and called commit() or failed.
Call = collections.namedtuple("Call", "kind name error began ended keyed_at commit_at")


class Program(threading.Thread):
    def __init__(self, load, number):
        super().__init__(daemon=True)
        self.load, self.number = load, number
        self.db = connect(load.c, load.url, isolation_level=None)
        self.db.execute("INSERT INTO counters VALUES (?, 0)", [number])
        self.calls, self.failure = [], None
        self.count = 0  # of its acknowledged transactions on the counter
        self.orders, self.items = {}, {}  # name: the row that it was told
        self.keyed_at = self.commit_at = None

    def run(self):
        dice = random.Random(self.number)
        actions = ([self.single_write, self.keyed_transaction] if self.load.generates_keys else
                   [self.read, self.single_write, self.transaction])
        try:
            while not self.load.is_stopping:
                self.call(dice.choice(actions), "%d.%d" % (self.number, len(self.calls)))
        except Exception as failure:
            self.failure = failure
        self.db.close()

    def call(self, action, name):
        began, error = time.monotonic(), None
        self.keyed_at = self.commit_at = None
        try:
            action(name)
        except grizzlydb.Error as e:
            error = type(e).__name__
            self.load.messages.add("%s: %s" % (error, e))
            self.db.rollback()
        ended = time.monotonic()
        self.calls.append(Call(action.__name__, name, error, began, ended, self.keyed_at, self.commit_at or ended))

    def read(self, _):
        (n,), = rows(self.db, "SELECT n FROM counters WHERE thread = ?", self.number)
        assert n == self.count or any(call.error == "OutcomeUnknown" for call in self.calls), (n, self.count)
        return n

    def insert_order(self, name):
        (self.orders[name],) = rows(self.db, "INSERT INTO orders(name) VALUES (?) RETURNING id, at", name)
        return self.orders[name][0]

    def single_write(self, name):
        self.insert_order(name)

    def transaction(self, name):
        self.db.execute("BEGIN")
        n = self.read(name)
        self.db.execute("UPDATE counters SET n = n + 1 WHERE thread = ?", [self.number])
        time.sleep(THINK_S)
        self.db.execute("INSERT INTO entries VALUES (?, ?)", [name, n])
        self.db.commit()
        self.count += 1

    def keyed_transaction(self, name):
        self.db.execute("BEGIN")
        order_id = self.insert_order(name)
        self.keyed_at = time.monotonic()
        time.sleep(THINK_S)
        cursor = self.db.execute("INSERT INTO items(order_id, name) VALUES (?, ?)", [order_id, name])
        self.items[name] = (cursor.lastrowid, order_id)
        time.sleep(THINK_S)
        self.commit_at = time.monotonic()
        self.db.commit()


class DriverLoad:
    """It creates TABLES, and starts at once."""

    def __init__(self, c, url=None, threads=12, generates_keys=False):
        self.c, self.url, self.generates_keys = c, url, generates_keys
        self.is_stopping, self.messages = False, set()
        c.ok(TABLES)
        self.programs = [Program(self, number) for number in range(threads)]
        for program in self.programs:
            program.start()

    def await_progress(self):
        """Until each thread has completed a call that began after now."""
        counts = [len(program.calls) for program in self.programs]
        self.c.wait(lambda: all(len(p.calls) > count + 1 or p.failure for p, count in zip(self.programs, counts)), 60,
                    "every thread to go on")

    def stop(self):
        """Checks the tables, and returns all calls."""
        self.is_stopping = True
        for program in self.programs:
            program.join()
            if program.failure is not None:
                raise program.failure
        calls = [call for program in self.programs for call in program.calls]
        db = connect(self.c, self.url)
        self.check_rows(db, calls, "SELECT name, id, at FROM orders", ("single_write", "keyed_transaction"),
                        {name: row for p in self.programs for name, row in p.orders.items()})
        self.check_rows(db, calls, "SELECT name, id, order_id FROM items", ("keyed_transaction",),
                        {name: row for p in self.programs for name, row in p.items.items()})
        self.check_rows(db, calls, "SELECT name FROM entries", ("transaction",), {})
        assert rows(db, "SELECT sum(n) FROM counters") == rows(db, "SELECT count(*) FROM entries")
        db.close()
        return calls

    @staticmethod
    def check_rows(db, calls, sql, kinds, told):
        """An acknowledged call has one row, with the values that it was told. A failed call has none."""
        stored = collections.defaultdict(list)
        for row in db.execute(sql):
            stored[row[0]].append(row[1:])
        for call in calls:
            found = stored[call.name]
            if call.kind in kinds and call.error == "OutcomeUnknown":
                assert len(found) <= 1, (call, found)
            else:
                assert found == ([told.get(call.name, ())] if call.kind in kinds and not call.error else []), (
                    call, found, told.get(call.name))


def count_errors(calls):
    return collections.Counter("%s: %s" % (call.kind, call.error) for call in calls if call.error)
