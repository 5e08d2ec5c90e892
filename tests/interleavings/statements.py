"""Draws statements that mean the same in SQLite and PostgreSQL, whatever the order in which they visit rows."""
import collections
import re

from interleavings.schemas import DEFAULT_CODE, TEXT, equals, listed, pairs

BEGIN, END, SAVEPOINT, READ, LOCK, WRITE = "BEGIN", "COMMIT or ROLLBACK", "savepoint", "read", "FOR UPDATE", "write"
KEY_COUNT = 5

# `reads` has the searches from which a write computes its values. Only those may keep claims; its WHERE may not.
# The rows of a FOR UPDATE begin with the keys of `locked_tables`.
Statement = collections.namedtuple("Statement", "role kind sql reads locked_tables", defaults=[(), ()])
Read = collections.namedtuple("Read", "table columns condition")


def write(kind, sql, *searches):
    words = set(re.findall(r"\w+", sql))
    return Statement(WRITE, kind, sql, [Read(table, words & set(table.columns), where) for table, where in searches])


class Grammar:
    def __init__(self, rng, schema):
        self.rng, self.schema = rng, schema
        self.account, self.entry = schema.tables
        self.join = pairs(self.account.key, self.entry.extra)
        self.hot_keys = rng.sample(range(1, KEY_COUNT + 1), 2)
        self.tables = [*schema.tables, *[rng.choice(schema.tables)] * rng.choice((0, 6))]
        # A few forms at a time meet each other more often than all would.
        forms = {self.update_by_key: 6, self.update: 3, self.delete: 3, self.insert: 4, self.upsert: 4,
                 self.update_key: 1, self.update_extra: 2, self.write_with_subquery: 2, self.insert_select: 1,
                 self.lock: 5, self.lock_join: 1, self.take_job: 1}
        if self.account.unique_indexes or schema.feature == "default":
            self.tables += [self.account] * 4
            forms |= {self.upsert: 12, self.update_extra: 4}
        if schema.feature == "default" and DEFAULT_CODE not in self.hot_keys:
            self.hot_keys[0] = DEFAULT_CODE
        self.forms = rng.choices(list(forms), forms.values(), k=rng.randint(2, 6))

    def statement(self):
        form = self.read if self.rng.random() < 0.25 else self.rng.choice(self.forms)
        return form(self.rng.choice(self.tables))

    # -- parts

    def pick(self, *choices):
        return self.rng.choice(choices)

    def number(self):
        return self.rng.randrange(4)

    def key(self):
        return self.schema.key(self.pick(*self.hot_keys, self.rng.randint(1, KEY_COUNT)))

    def extra(self, table):
        if self.rng.random() < 0.1:
            return (None,) * len(table.extra)
        if table is self.entry:
            return self.key()
        number = self.pick(*self.hot_keys, *self.rng.sample(range(1, KEY_COUNT + 3), 2))
        return self.schema.account_extra(self.rng, number)

    def new_key(self):
        return self.pick(self.key(), self.schema.key(KEY_COUNT + self.rng.randint(1, 2)))

    def row(self, table):
        return listed((*self.new_key(), self.number(), *self.extra(table)))

    def values(self, table, count=1):
        """The part of an INSERT after the table's name."""
        if self.schema.feature == "default" and table is self.account and self.rng.random() < 0.6:
            rows = (listed((*self.new_key(), self.number())) for _ in range(count))
            return "(%s, balance) VALUES (%s)" % (table.key_list, "), (".join(rows))
        return "VALUES (%s)" % "), (".join(self.row(table) for _ in range(count))

    def by_key(self, table):
        return equals(table.key, self.key()) + self.pick("", "", "", " AND " + self.by_number(table))

    def by_number(self, table):
        return "%s %s %d" % (table.number, self.pick("=", ">=", "<"), self.number())

    def by_range(self, table):
        low, high = sorted((self.key()[0], self.key()[0]))
        return self.pick("%s BETWEEN %r AND %r", "%s IN (%r, %r)") % (table.key[0], low, high)

    def by_extra(self, table):
        return equals(table.extra, self.extra(table)).replace("= NULL", "IS NULL")

    def condition(self, table):
        return self.pick(self.by_key, self.by_key, self.by_range, self.by_number, self.by_extra)(table)

    def assignment(self, table):
        return self.pick("{0} = {0} + 1", "{0} = {0} - 2", "{0} = {0} * 2", "{0} = {1}").format(
            table.number, self.number())

    def returning(self, table):
        return self.pick("", "", " RETURNING " + table.number, " RETURNING " + table.column_list)

    def limit(self, table):
        order = table.key_list if table.is_key_unique else ", ".join(c + " NULLS FIRST" for c in table.columns)
        return " ORDER BY %s%s LIMIT %d" % (self.pick("", table.number + " DESC, "), order, self.pick(1, 1, 2))

    # -- forms

    def read(self, table):
        where = self.condition(table)
        return Statement(READ, *self.pick(
            ("SELECT", f"SELECT * FROM {table.name}"),
            ("SELECT", f"SELECT * FROM {table.name} WHERE {where}"),
            ("SELECT", f"SELECT {table.number} FROM {table.name} WHERE {where}{self.limit(table)}"),
            ("aggregate", f"SELECT count(*) FROM {table.name}"),
            ("aggregate", f"SELECT count(*), sum({table.number}) FROM {table.name} WHERE {where}"),
            ("join", f"SELECT * FROM account {self.pick('JOIN', 'LEFT JOIN')} entry ON {self.join} WHERE {where}")))

    def update_where(self, kind, table, assignment, where, *searches):
        return write(kind, f"UPDATE {table.name} SET {assignment} WHERE {where}{self.returning(table)}", *searches)

    def update_by_key(self, table):
        return self.update_where("UPDATE", table, self.assignment(table), self.by_key(table))

    def update(self, table):
        return self.update_where("UPDATE", table, self.assignment(table), self.condition(table))

    def update_key(self, table):
        return self.update_where("UPDATE of a key", table, equals(table.key, self.new_key(), ", "), self.by_key(table))

    def update_extra(self, table):
        return self.update_where("UPDATE", table, equals(table.extra, self.extra(table), ", "), self.by_key(table))

    def delete(self, table):
        if self.rng.random() < 0.05:
            return write("DELETE", f"DELETE FROM {table.name}")
        where = self.condition(table)
        return write("DELETE", f"DELETE FROM {table.name} WHERE {where}{self.returning(table)}")

    def insert(self, table):
        values = self.values(table, self.pick(1, 1, 1, 2))
        return write("INSERT", f"INSERT INTO {table.name} {values}{self.returning(table)}")

    def upsert(self, table):
        targets = ["(%s)" % ", ".join(key) for key in table.unique_keys] + [i.target() for i in table.unique_indexes]
        if not targets:
            return self.insert(table)
        target, source = self.rng.choice(targets), self.rng.choice(self.tables)
        old, new = table.name + "." + table.number, "excluded." + table.number
        inner = self.condition(source)
        total = f"(SELECT coalesce(sum({source.number}), 0) FROM {source.name} WHERE {inner})"
        kind, action, *claimed = self.pick(
            ("DO NOTHING", "DO NOTHING"),
            ("DO NOTHING", target + " DO NOTHING"),
            ("DO UPDATE", f"{target} DO UPDATE SET {table.number} = {self.pick(new, old + ' + 1')}"),
            ("DO UPDATE WHERE", f"{target} DO UPDATE SET {table.number} = {new} WHERE {old} < {new}"),
            ("DO UPDATE WHERE", f"{target} DO UPDATE SET {table.number} = {new} WHERE {old} < {total}",
             table, source))
        sql = f"INSERT INTO {table.name} {self.values(table)} ON CONFLICT {action}{self.returning(table)}"
        return Statement(WRITE, kind, sql, [Read(whole, whole.columns, "1") for whole in claimed])

    def write_with_subquery(self, table):
        kind, source = "write with a subquery", self.rng.choice(self.tables)
        if self.rng.random() < 0.5:
            inner = self.condition(source)
            total = f"{table.number} = (SELECT coalesce(sum({source.number}), 0) FROM {source.name} WHERE {inner})"
            return self.update_where(kind, table, total, self.by_key(table), (source, inner))
        source = self.entry if table is self.account else self.account
        outer, inner = self.condition(table), self.by_number(source)
        links = {self.account: self.account.key_list, self.entry: ", ".join(self.entry.extra)}
        test = self.pick(f"({links[table]}) IN (SELECT {links[source]} FROM {source.name} WHERE {inner})",
                         f"NOT EXISTS (SELECT 1 FROM {source.name} WHERE {self.join} AND {inner})")
        action = self.pick(f"DELETE FROM {table.name}", f"UPDATE {table.name} SET {self.assignment(table)}")
        return write(kind, f"{action} WHERE {outer} AND {test}")

    def insert_select(self, table):
        if self.rng.random() < 0.5:
            where = self.condition(table)
            return write("INSERT SELECT", f"INSERT INTO {table.name} SELECT {self.row(table)} "
                                          f"WHERE NOT EXISTS (SELECT 1 FROM {table.name} WHERE {where})",
                         (table, where))
        where, key = self.condition(self.account), self.account.key_list
        shift = "|| 'x'" if self.schema.key_kind == TEXT else "+ 10"
        return write("INSERT SELECT", f"INSERT INTO entry SELECT {key} {shift}, balance, {key} FROM account "
                                      f"WHERE {where}{self.returning(self.entry)}", (self.account, where))

    def lock(self, table):
        clause = "FOR UPDATE" + self.pick("", "", " NOWAIT", " SKIP LOCKED")
        return Statement(LOCK, clause, f"SELECT {self.pick('*', table.key_list)} FROM {table.name} "
                                       f"WHERE {self.condition(table)}{self.pick('', self.limit(table))} {clause}",
                         locked_tables=[table])

    def lock_join(self, table):
        # Without OF, PostgreSQL's SKIP LOCKED keeps the lock of one half of a row that it skips for the other half.
        tables, clause = self.pick((self.schema.tables, self.pick("", " NOWAIT")),
                                   ([table], " OF " + table.name + self.pick("", " NOWAIT", " SKIP LOCKED")))
        keys, where = ", ".join(t.key_list for t in tables), self.condition(self.rng.choice(self.tables))
        return Statement(LOCK, "FOR UPDATE of a join", f"SELECT {keys}, balance, amount FROM account JOIN entry "
                                                       f"ON {self.join} WHERE {where} FOR UPDATE{clause}",
                         locked_tables=tables)

    def take_job(self, table):
        if not table.is_key_unique:
            return self.lock(table)
        action = self.pick(f"DELETE FROM {table.name}", f"UPDATE {table.name} SET {self.assignment(table)}")
        key = table.key_list
        return Statement(WRITE, "write with SKIP LOCKED",
                         f"{action} WHERE ({key}) = (SELECT {key} FROM {table.name} WHERE {self.by_number(table)} "
                         f"ORDER BY {key} LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING {key}", locked_tables=[table])
