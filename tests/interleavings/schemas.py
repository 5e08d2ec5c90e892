"""The schemas: the tables account and entry, with each kind of primary key and each feature that connects rows."""
import collections
import itertools
import re

KEY_KINDS = INTEGER, TEXT, COMPOSITE, NO_KEY = "integer", "text", "composite", "keyless"
FOREIGN_KEYS = {"restrict": "ON DELETE RESTRICT",
                "cascade": "ON DELETE CASCADE ON UPDATE CASCADE",
                "set_null": "ON DELETE SET NULL ON UPDATE SET NULL",
                "deferred": "DEFERRABLE INITIALLY DEFERRED"}
DEFAULT_CODE = 2


def literal(value):
    return "NULL" if value is None else repr(value)


def listed(values):
    return ", ".join(map(literal, values))


def pairs(columns, expressions, separator=" AND "):
    return separator.join("%s = %s" % pair for pair in zip(columns, expressions))


def equals(columns, values, separator=" AND "):
    return pairs(columns, map(literal, values), separator)


class UniqueIndex(collections.namedtuple("UniqueIndex", "columns terms where", defaults=[""])):
    """A partial index, or one with an expression. `columns` are those that its terms name."""

    def target(self):
        return "(%s)%s" % (", ".join(self.terms), self.where and " WHERE " + self.where)

    def inputs(self, table):
        return [column for column in table.columns if column in re.findall(r"\w+", self.target())]

    def duplicates(self, row):
        """A condition for the rows that conflict with this one, which is a dictionary."""
        def of_row(sql):
            return re.sub(r"\w+", lambda word: literal(row[word[0]]) if word[0] in row else word[0], sql)

        return " AND ".join(filter(None, (pairs(self.terms, map(of_row, self.terms)), self.where, of_row(self.where))))


# No statement moves one row into the partial index and another out of it, which would depend on their order.
UNIQUE_INDEXES = {"partial": UniqueIndex(("code",), ("code",), "balance >= 2"),
                  "lower": UniqueIndex(("mail",), ("lower(mail)",)),
                  "prefix": UniqueIndex(("code", "stamp"), ("code", "substr(stamp, 1, 3)"))}
COLUMN_TYPES = {"balance": "INTEGER", "amount": "INTEGER", "code": "INTEGER", "mail": "TEXT", "stamp": "TEXT"}
FEATURES = ("plain", "index", "unique", "default", "check", "trigger", *UNIQUE_INDEXES, *FOREIGN_KEYS)


class Table:
    """`number` is a column that is never NULL. `extra` has an account's other columns, or an entry's reference to an
    account."""

    def __init__(self, name, key, number, extra, is_key_unique):
        self.name, self.key, self.number, self.extra = name, key, number, extra
        self.columns = (*key, number, *extra)
        self.key_list, self.column_list = ", ".join(key), ", ".join(self.columns)
        self.is_key_unique = is_key_unique
        self.unique_keys = [key] if is_key_unique else []
        self.indexes, self.unique_indexes = [], []


class Schema:
    def __init__(self, key_kind, feature):
        self.key_kind, self.feature = key_kind, feature
        width = 2 if key_kind == COMPOSITE else 1
        index = UNIQUE_INDEXES.get(feature)
        self.account = Table("account", ("id", "part")[:width], "balance", index.columns if index else ("code",),
                             key_kind != NO_KEY or feature in FOREIGN_KEYS)
        self.entry = Table("entry", ("seq", "line")[:width], "amount", ("payer", "payer_part")[:width],
                           key_kind != NO_KEY)
        self.tables = self.account, self.entry
        if index:
            self.account.unique_indexes.append(index)
        if feature in ("unique", "default"):
            self.account.unique_keys.append(self.account.extra)
        if feature in ("index", "cascade"):
            self.account.indexes, self.entry.indexes = [("balance",)], [self.entry.extra]

    def key(self, number):
        """The values of the key with that number. Keys sort as their numbers do."""
        return {TEXT: ("k%d" % number,), COMPOSITE: divmod(number + 1, 2)}.get(self.key_kind, (number,))

    def account_extra(self, rng, number):
        """The values of an account's other columns. Those of one number often conflict without being equal."""
        values = {"code": number, "mail": rng.choice("mM") + str(number),
                  "stamp": rng.choice(("mon am", "mon am", "mon pm", "mon pm", "tue am"))}
        return tuple(values[column] for column in self.account.extra)

    def rename(self, sql):
        """All schemas share one database, so their names have a prefix there."""
        prefix = " %s_%s_" % (self.key_kind, self.feature)
        return sql.replace(" account", prefix + "account").replace(" entry", prefix + "entry")

    def create_table(self, table):
        key_type = "TEXT" if self.key_kind == TEXT else "INTEGER"
        parts = ["%s %s" % (column, COLUMN_TYPES.get(column, key_type)) for column in table.columns]
        if self.feature == "default" and table is self.account:
            parts[-1] += " DEFAULT %d" % DEFAULT_CODE
        for key in table.unique_keys:
            is_primary = key == table.key and self.key_kind != NO_KEY
            parts.append("%s (%s)" % ("PRIMARY KEY" if is_primary else "UNIQUE", ", ".join(key)))
        if self.feature == "check":
            parts.append("CHECK (%s >= 0)" % table.number)
        if self.feature in FOREIGN_KEYS and table is self.entry:
            parts.append("FOREIGN KEY (%s) REFERENCES account (%s) %s" % (
                ", ".join(table.extra), self.account.key_list, FOREIGN_KEYS[self.feature]))
        return "CREATE TABLE %s (%s)" % (table.name, ", ".join(parts))

    def create_tables(self):
        return [*map(self.create_table, self.tables),
                *(f"CREATE INDEX {table.name}_{columns[0]} ON {table.name} ({', '.join(columns)})"
                  for table in self.tables for columns in table.indexes),
                *("CREATE UNIQUE INDEX account_one ON account " + index.target()
                  for index in self.account.unique_indexes)]

    def triggers(self):
        """The event and the body of each trigger on entry."""
        add, subtract = ("UPDATE account SET balance = balance %s %s.amount WHERE %s;" % (
            sign, row, pairs(self.account.key, (row + "." + column for column in self.entry.extra)))
            for sign, row in (("+", "new"), ("-", "old")))
        if self.feature != "trigger":
            return []
        return [("insert", add), ("delete", subtract), ("update", subtract + " " + add)]

    def for_sqlite(self):
        sqls = self.create_tables()
        if self.key_kind == COMPOSITE:
            sqls[0] += " WITHOUT ROWID"
        return sqls + [f"CREATE TRIGGER entry_{event} AFTER {event.upper()} ON entry BEGIN {body} END"
                       for event, body in self.triggers()]

    def for_postgresql(self):
        sqls = self.create_tables()
        sqls += ["ALTER TABLE %s SET (autovacuum_enabled = off)" % table.name for table in self.tables]
        for event, body in self.triggers():
            sqls += [f"CREATE FUNCTION entry_{event}() RETURNS trigger LANGUAGE plpgsql "
                     f"AS 'BEGIN {body} RETURN NULL; END'",
                     f"CREATE TRIGGER entry_{event} AFTER {event} ON entry "
                     f"FOR EACH ROW EXECUTE FUNCTION entry_{event}()"]
        return sqls

    def inserts(self, contents):
        """`contents` has the rows of each table. In this order, no trigger changes them and no foreign key fails."""
        tables = reversed(self.tables) if self.feature == "trigger" else self.tables
        return ["INSERT INTO %s VALUES (%s)" % (table.name, "), (".join(map(listed, contents[table])))
                for table in tables if contents[table]]

    def refill(self, contents):
        return "; ".join(["DELETE FROM entry", "DELETE FROM account", *self.inserts(contents)])


SCHEMAS = list(itertools.starmap(Schema, itertools.product(KEY_KINDS, FEATURES)))
