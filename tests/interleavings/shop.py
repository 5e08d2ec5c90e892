"""The programs of a small shop, which rely on what a replay of statements does not check: generated keys, clocks,
temporary objects and caught errors. tests/chaos/invariants.py runs them too. Pure.

Each write stores a mark that no other write has.
"""
import collections
import itertools
import re

from interleavings.statements import BEGIN, END, LOCK, READ, SAVEPOINT, WRITE

DEFAULT, PARALLEL, READ_COMMITTED = KINDS = "default", "parallel", "read-committed"
PATHS = {DEFAULT: "/", PARALLEL: "/parallel/", READ_COMMITTED: "/read-committed/"}
TEMPORARY, UNSEEN = "temporary", "unseen"  # further roles; nothing reads what an UNSEEN statement does
TOO_SLOW, IDLE, LARGE = "a request that times out", "a pause", "a large write"
CLOCK = "CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER)"
LAST_KEY = "last_insert_rowid()"
ITEMS = 1, 2

# An INSERT generates a key in `table`. `item` is the row that it updates, or whose history it extends. The first column
# of the query `seen_keys` has the keys, of its first table, on which the statement's effect or result depends.
Statement = collections.namedtuple("Statement", "role kind sql table item seen_keys", defaults=[None] * 3)

COLUMNS = {"item": "id INTEGER PRIMARY KEY, price INTEGER, stock INTEGER CHECK (stock >= 0), at BIGINT",
           "orders": "id INTEGER PRIMARY KEY AUTOINCREMENT, mark INTEGER, at BIGINT",
           "line": "id INTEGER PRIMARY KEY, ref BIGINT, mark INTEGER",
           "history": "id INTEGER PRIMARY KEY, item INTEGER NOT NULL, mark INTEGER",
           "audit": "id INTEGER PRIMARY KEY, item INTEGER NOT NULL, price INTEGER",
           "note": "name TEXT PRIMARY KEY, mark INTEGER",
           "log": "mark INTEGER",
           "bulk": "mark INTEGER, n INTEGER, PRIMARY KEY (mark, n)"}
KEYED = "orders", "line", "history", "note"
PARTITION_KEYS = {"item": "id", "orders": "id", "history": "item"}
AUDIT = "INSERT INTO audit(item, price) VALUES (new.id, new.price)"
STORED_ROWS = [Statement(READ, "stored rows", sql) for sql in (
    "SELECT * FROM item", "SELECT * FROM orders", "SELECT * FROM line", "SELECT * FROM history",
    "SELECT rowid, name, mark FROM note", "SELECT mark FROM log",
    "SELECT item, row_number() OVER (PARTITION BY item ORDER BY id), price FROM audit")]
NAMES = re.compile(r"(?:(?<=INTO )|(?<=FROM )|(?<=UPDATE )|(?<=TABLE )|(?<=ON )|(?<=TRIGGER ))(?:%s)\b" %
                   "|".join([*COLUMNS, "audited"]))


class Shop:
    """One set of the tables, with the interface of schemas.Schema. Only some have the trigger, because its rowids alone
    make two writers of items wait."""

    def __init__(self, number=0, is_group=False):
        self.suffix, self.is_in_group, self.is_partitioned = "_%d" % number, is_group, is_group and number % 2 == 1
        self.has_trigger = number % 3 == 2 and not self.is_partitioned

    def rename(self, sql):
        return NAMES.sub(r"\g<0>" + self.suffix, sql)

    def for_sqlite(self):
        return [*("CREATE TABLE %s (%s)%s" % (name, columns, " WITHOUT ROWID" * (name == "bulk"))
                  for name, columns in COLUMNS.items()),
                *("ALTER TABLE %s PARTITION BY (%s)" % pair for pair in PARTITION_KEYS.items() if self.is_partitioned),
                *["CREATE TRIGGER audited AFTER UPDATE ON item BEGIN %s; END" % AUDIT] * self.has_trigger]

    def for_postgresql(self):
        def with_sequence(name, columns):
            if name == "note":
                return columns + ", rowid SERIAL"
            return re.sub("id INTEGER PRIMARY KEY( AUTOINCREMENT)?", "id SERIAL PRIMARY KEY", columns)

        return [*("CREATE TABLE %s (%s)" % (name, with_sequence(name, columns)) for name, columns in COLUMNS.items()),
                *["CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN %s; RETURN NULL; END';"
                  "CREATE TRIGGER audited AFTER UPDATE ON item FOR EACH ROW EXECUTE FUNCTION audit()" % AUDIT
                  ] * self.has_trigger]

    def inserts(self, _contents=None):
        return ["INSERT INTO item VALUES " + ", ".join("(%d, 0, 0, 0)" % item for item in ITEMS),
                "INSERT INTO orders(mark) VALUES (0)", "INSERT INTO line(ref, mark) VALUES (0, 0)",
                "INSERT INTO note(name, mark) VALUES ('first', 0)"]

    def refill(self, _contents=None):
        return "; ".join([*("DELETE FROM " + name for name in COLUMNS), *self.inserts()])


def all_shops(is_group=False):
    return [Shop(number, is_group) for number in range(4 if is_group else 3)]


def creation(shops):
    return [shop.rename(sql) for shop in shops for sql in shop.for_sqlite()]


def control(role, sql):
    return Statement(role, sql.removesuffix(" s"), sql)


def kind_of(path_kind, begin, is_in_group):
    """The kind of a transaction, or of a single statement if `begin` is None."""
    if begin == "BEGIN EXCLUSIVE":
        return DEFAULT
    is_parallel = begin == "BEGIN CONCURRENT" or (path_kind == READ_COMMITTED and (
        begin == "BEGIN IMMEDIATE" or is_in_group))
    return PARALLEL if is_parallel else path_kind


class Grammar:
    """Each form returns one or more statements. A few forms at a time meet each other more often than all would."""

    def __init__(self, rng):
        self.rng, self.marks = rng, itertools.count(101)
        forms = {self.order: 3, self.order_with_line: 6, self.poll: 5, self.reprice: 6, self.stamp: 3, self.add: 2,
                 self.read_item: 3, self.note: 2, self.fail: 2}
        self.new_share = self.pick(0, 0, 1)
        self.forms = rng.choices(list(forms), forms.values(), k=rng.randint(2, 4))

    def pick(self, *choices):
        return self.rng.choice(choices)

    def item(self):
        return self.pick(ITEMS[0], *ITEMS)

    def alias(self):
        """The master learns from each form of a statement. With an alias it meets the form for the first time."""
        return " AS t%d" % self.rng.randrange(10 ** 6) if self.rng.random() < self.new_share else ""

    def insert(self, kind, table, columns, source, **more):
        """`source` has {} in place of the mark."""
        sql = "INSERT INTO %s%s(%s) %s" % (table, self.alias(), columns, source.format(next(self.marks)))
        return Statement(WRITE, kind, sql, table, **more)

    def update(self, item, assignment, tail=""):
        sql = "UPDATE item%s SET %s WHERE id = %d%s" % (self.alias(), assignment, item, tail)
        return Statement(WRITE, "UPDATE", sql, item=item)

    def order(self):
        if self.rng.random() < 0.3:
            return [self.insert("INSERT", "orders", "mark, at", "VALUES ({}, %s) RETURNING at" % CLOCK)]
        return [self.insert("INSERT", "orders", "mark", "VALUES ({})" + self.pick("", "", " RETURNING id"))]

    def order_with_line(self):
        first, highest = self.order(), "SELECT max(id) FROM orders"
        if self.rng.random() < 0.4:
            return [*first, self.insert(LAST_KEY, "line", "ref, mark", "VALUES (%s, {})" % LAST_KEY)]
        source = self.pick("SELECT max(id), {} FROM orders", "VALUES ((%s), {})" % highest)
        return [*first, self.insert("max(id)", "line", "ref, mark", source, seen_keys=highest)]

    def poll(self):
        count = "SELECT count(*) FROM orders"
        sql = self.pick("SELECT max(id) FROM orders", "SELECT id FROM orders ORDER BY id DESC LIMIT 1",
                        "SELECT id, mark FROM orders WHERE id > (SELECT max(ref) FROM line)", count,
                        "SELECT id, mark FROM history WHERE item = %d" % self.item(), "SELECT id, mark FROM line")
        return [Statement(READ, "poll", sql, seen_keys="SELECT id FROM orders" if sql == count else sql)]

    def history_row(self, item):
        return self.insert("history row", "history", "item, mark", "VALUES (%d, {})" % item, item=item)

    def reprice(self):
        item = self.item()
        statements = [self.update(item, "price = %d" % next(self.marks)), self.history_row(item)]
        return statements if self.rng.random() < 0.8 else statements[::-1]

    def stamp(self):
        return [self.update(self.item(), "at = " + CLOCK, " RETURNING at")]

    def add(self):
        return [self.update(self.item(), self.pick("price = price + 1", "price = price", "price = 0"),
                            self.pick("", " RETURNING price"))]

    def read_item(self):
        item, clause = self.item(), self.pick("", "", " FOR UPDATE")
        return [Statement(LOCK if clause else READ, "SELECT" + clause,
                          "SELECT price FROM item%s WHERE id = %d%s" % (self.alias(), item, clause))]

    def note(self):
        """Its rowid is not its primary key."""
        return [self.insert("INSERT", "note", "name, mark", "VALUES ('n{0}', {0})"),
                self.pick(self.insert(LAST_KEY, "line", "ref, mark", "VALUES (%s, {})" % LAST_KEY),
                          Statement(READ, LAST_KEY, "SELECT " + LAST_KEY))]

    def fail(self):
        """The program catches the error, if there is one."""
        return [self.pick(self.update(self.item(), self.pick("stock = stock - 1", "stock = stock - 1", "stock = 1")),
                          self.insert("INSERT", "note", "name, mark", "VALUES ('shared', {})"))]

    def temporary_objects(self):
        """Returns the statements that create them, use them, and drop them."""
        create = self.pick(["CREATE TEMP TABLE cart(mark PRIMARY KEY) WITHOUT ROWID", "INSERT INTO cart VALUES (7)"],
                           ["CREATE TEMP TRIGGER logged AFTER INSERT ON line BEGIN "
                            "INSERT INTO log VALUES (new.mark); END"])
        has_table = len(create) > 1
        use = self.insert("a temporary object", "line", "ref, mark",
                          "SELECT max(mark), {} FROM cart" if has_table else "VALUES (0, {})")
        drop = "DROP TABLE cart" if has_table else "DROP TRIGGER logged"
        return [Statement(TEMPORARY, "CREATE TEMP", sql) for sql in create], [use], [Statement(TEMPORARY, "DROP", drop)]

    def time_out(self):
        return [Statement(UNSEEN, TOO_SLOW, "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i FROM n) "
                                            "SELECT count(*) FROM n")]

    def pause(self):
        return [Statement(UNSEEN, IDLE, "SELECT 'the client pauses'")]

    def large_write(self):
        return [Statement(UNSEEN, LARGE, "INSERT INTO bulk SELECT %d, value FROM generate_series(1, 80000)" %
                          next(self.marks))]

    def large_commit(self):
        return [Statement(END, LARGE, "COMMIT")]

    def statements(self):
        return self.rng.choice(self.forms)()

    def transaction(self, begin, *more):
        """`more` are further lists of statements, which keep their order."""
        parts = [self.statements() for _ in range(self.pick(1, 1, 2, 2, 3))]
        if self.rng.random() < 0.15:
            at = self.rng.randrange(len(parts))
            parts[at] = [control(SAVEPOINT, "SAVEPOINT s"), *parts[at],
                         control(SAVEPOINT, self.pick("ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"))]
        for at, part in reversed(list(zip(sorted(self.rng.randint(0, len(parts)) for _ in more), more))):
            parts.insert(at, part)
        return [control(BEGIN, begin), *itertools.chain(*parts),
                control(END, "COMMIT" if self.rng.random() < 0.9 else "ROLLBACK")]
