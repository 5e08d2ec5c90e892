"""Tables and random statements for the differential test of partitioned tables, driven by a seed.

The SELECTs are those of federation_generator.py, with a bias towards keys, so that many are pinned to one partition or
split. The writes have results that do not depend on the order of rows.
"""
from support.federation_data import CITIES, ITEMS, NAMES, NASTY, Column, Table, quote, text
from support.federation_generator import Generator, Source
from support.federation_queries import Query

# The key of each partitioned table, None for a copied one. The other tables are ordinary.
KEYS = {"cust": "id", "ord": "cid", "tag": "k", "note": "k", "odd": "k", "line": "cid", "item": None}
VIEW_KEYS = {"big": "cid", "tot": "cid", "head": "cid"}
NOT_NULL = [v for v in NASTY if v != "NULL"]


def tables():
    def table(name, ddl, columns, rows, key, after=""):
        return Table(name, 0, ddl, columns, [[str(v) for v in row] for row in rows], key, after)

    def some(i, every, value):
        return value if i % every else "NULL"

    def keyed_by_text(name, declaration, values):
        return table(name, "CREATE TABLE %s(k %s NOT NULL, no INTEGER NOT NULL, n INTEGER, w, PRIMARY KEY(k, no))" % (
            name, declaration), [("k", "wild", True), ("no", "key"), ("n", "int"), ("w", "wild", True)],
            [[v, i, some(i, 5, i % 7), NASTY[i * 3 % len(NASTY)]] for i, v in enumerate(values)], ["no"])

    def view(name, select, columns, key):
        return table(name, "CREATE VIEW %s AS %s" % (name, select), columns, [], key)

    words = [text(v) for v in NAMES + ITEMS] + ["'5'", "'10'", "'10.0'", "'7 '"]
    found = [
        table("cust", "CREATE TABLE cust(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, city TEXT, v, r REAL)",
              [("id", "key"), ("name", "text", True), ("city", "text"), ("v", "wild", True), ("r", "num")],
              [[i, some(i, 9, text(NAMES[i * 7 % 15])), some(i, 7, text(CITIES[i % 5])), NASTY[i],
                some(i, 4, i % 17 / 4)]
               for i in range(1, 41)], ["id"], "CREATE INDEX cust_city ON cust(city, name)"),
        table("ord", "CREATE TABLE ord(cid INTEGER, no INTEGER, item INTEGER, amt REAL, q INTEGER CHECK (q < 90), "
              "st TEXT, PRIMARY KEY(cid, no)) WITHOUT ROWID",
              [("cid", "key"), ("no", "key"), ("item", "int"), ("amt", "num"), ("q", "int"), ("st", "text")],
              [[i * 11 % 47, i, some(i, 13, i % 11), i * 37 % 400 / 4, some(i, 8, i % 6),
                some(i, 10, text(ITEMS[i % 9]))]
               for i in range(1, 100)], ["cid", "no"], "CREATE INDEX ord_item ON ord(item)"),
        table("line", "CREATE TABLE line(cid INT NOT NULL, no INT NOT NULL, q INT DEFAULT 1, PRIMARY KEY(no, cid))",
              [("cid", "key"), ("no", "key"), ("q", "int")], [[5, i, i % 3] for i in range(6)], ["cid", "no"]),
        keyed_by_text("tag", "TEXT COLLATE NOCASE", words * 2),
        keyed_by_text("note", "TEXT", words + NOT_NULL),
        keyed_by_text("odd", "", NOT_NULL + list(range(12))),
        table("item", "CREATE TABLE item(id INTEGER PRIMARY KEY, cat TEXT COLLATE NOCASE, price REAL)",
              [("id", "key"), ("cat", "text", True), ("price", "num")],
              [[i, text(v), i / 2] for i, v in enumerate(ITEMS)], ["id"]),
        table("plain", "CREATE TABLE plain(id INTEGER PRIMARY KEY, cid INTEGER, t TEXT)",
              [("id", "key"), ("cid", "int"), ("t", "text")],
              [[i, some(i, 6, i * 3 % 41), text(NAMES[i % 15])] for i in range(1, 20)], ["id"]),
        view("big", "SELECT cid, no, amt FROM ord WHERE q > 2", [("cid", "key"), ("no", "key"), ("amt", "num")],
             ["cid", "no"]),
        view("tot", "SELECT cid, sum(q) AS s FROM ord GROUP BY cid", [("cid", "key"), ("s", "int")], ["cid"]),
        view("head", "SELECT cid, no FROM ord ORDER BY no, cid LIMIT 20", [("cid", "key"), ("no", "key")],
             ["cid", "no"]),
    ]
    return {t.name: t for t in found}


def partitioning(name):
    """The statement that follows a table's CREATE; empty for an ordinary table or a view."""
    if name not in KEYS:
        return ""
    return "ALTER TABLE %s %s" % (name, "PARTITION BY (%s)" % KEYS[name] if KEYS[name] else "COPY TO ALL PARTITIONS")


class PartitionGenerator(Generator):
    def __init__(self, seed, all_tables):
        super().__init__(seed, all_tables, all_tables)
        self.key_columns = {c for t in all_tables.values() for c in t.columns
                            if c.name == {**KEYS, **VIEW_KEYS}.get(t.name)}
        self.serial = 1000

    def key_of(self, source):
        return next(((ref, c) for ref, c in source.columns if c in self.key_columns), None)

    def source(self, label=None):
        return self.derived() if self.aliases < 4 and self.chance(20) else super().source(label)

    def derived(self):
        """A subquery or CTE that computes columns, groups, or takes a page."""
        self.aliases += 1
        alias = "d%d" % self.aliases
        found, clause = self.sources()
        if self.chance(40):
            clause += " WHERE " + self.condition(found, 1)
        wild, number = Column("", "wild", True), Column("", "int")
        outputs = [self.key_of(found[0]) or self.column(found), self.column(found)]
        numbers = [(ref, c) for s in found for ref, c in s.columns if c.kind in ("key", "int")]
        verb, unique = "SELECT", []
        if numbers and self.chance(40):
            group = outputs[0] if outputs[0] in numbers and self.chance(60) else self.pick(numbers)
            calls = ["count(%s)", "count(DISTINCT %s)", "max(%s)", "min(%s) + 1"]
            outputs, unique = [group, (self.pick(calls) % self.pick(numbers)[0], number)], [0]
            if self.chance(15):
                verb, outputs = "SELECT DISTINCT", outputs[:1]
            elif self.chance(20):
                outputs = outputs[1:]
            else:
                clause += " GROUP BY " + self.pick([group[0], "1"]) + self.pick(["", " HAVING count(*) > 1"])
                clause += self.pick(["", "", " ORDER BY 2, 1 LIMIT 5"])
        else:
            outputs.append((self.expression(found).replace("NUMERIC", "INT"), wild))
            if all(s.key for s in found) and self.chance(40):
                clause += " ORDER BY %s LIMIT %s OFFSET %s" % (
                    ", ".join(k for s in found for k in s.key), self.bound([-1, -1, 9]), self.bound([0, 0, 3]))
        names = ["x%d" % i for i in range(len(outputs))]
        body = "(%s %s FROM %s)" % (verb, ", ".join("%s AS %s" % (o[0], n) for o, n in zip(outputs, names)), clause)
        if self.chance(30):
            body = "(SELECT * FROM %s WHERE x0 %s (%s))" % (
                body, self.pick(["=", "IN", "<", "IS"]), self.bound([1, 2, "3", 5.0, None]))
        if self.chance(35):
            head = self.pick([" AS", " AS", " AS MATERIALIZED", "(%s) AS" % ", ".join(names)])
            self.ctes.append("w%s%s %s" % (alias, head, body))
            body = "w" + alias
        columns = [("%s.%s" % (alias, n), o[1]) for o, n in zip(outputs, names)]
        return Source("%s %s" % (body, alias), columns, [columns[i][0] for i in unique], alias)

    def bound(self, values):
        self.params.append(self.pick(values))
        return "⟦%d⟧" % (len(self.params) - 1)

    def joined_by_name(self):
        labels, key = self.pick([(["ord", "line", "big", "tot"], "cid"), (["tag", "note", "odd"], "k"),
                                 (["cust", "item"], "id")])
        a, b = (Generator.source(self, self.pick(labels)) for _ in range(2))
        form = self.pick(["{} {} {} USING (%s)" % key, "{} NATURAL {} {}"])
        return [a, b], form.format(a.sql, self.pick(["JOIN", "LEFT JOIN"]), b.sql)

    def outputs(self, sources, subqueries):
        found = super().outputs(sources, subqueries)
        if self.chance(20):
            inner = super().source()
            found += ", %s FROM %s WHERE %s) AS sub" % (
                self.pick(["(SELECT count(*)", "EXISTS (SELECT 1"]), inner.sql, self.link(sources, inner))
        return found

    def sources(self):
        if self.chance(10):
            return self.joined_by_name()
        if self.chance(40):
            source = self.source()
            return [source], source.sql
        return super().sources()

    def link(self, before, new):
        a, b = self.key_of(self.pick(before)), self.key_of(new)
        return "%s = %s" % (a[0], b[0]) if a and b and self.chance(65) else super().link(before, new)

    def condition(self, sources, depth):
        key = self.key_of(self.pick(sources))
        if not key or not self.chance(35):
            return super().condition(sources, depth)
        ref, column = key
        if depth < 2 and self.chance(25):
            clause, inner = self.inner(sources, depth)
            return "%s %s (SELECT %s FROM %s)" % (
                ref, self.pick(["IN", "NOT IN"]), (self.key_of(inner) or self.column([inner]))[0], clause)
        values = [self.constant(column) for _ in range(3)]
        return self.pick(["{0} = {1}", "{0} = {1}", "{1} = {0}", "{0} IN ({1}, {2}, {3})", "{0} IS {1}", "{0} = -{1}",
                          "({0} = {1} OR {0} = {2})", "{0} = coalesce({1}, {2})", "{0} = {1} + 1",
                          "{0} = CASE WHEN {1} THEN {2} ELSE {3} END"]).format(
            ref, *(v if not v.startswith("-") else "(%s)" % v for v in values))

    # -- writes

    def write(self):
        """A Query with one INSERT, UPDATE or DELETE. Its RETURNING rows are compared without their order."""
        self.aliases, self.params, self.loose, self.ctes, self.bare = 0, [], False, [], set()
        table = self.tables[self.pick([*KEYS, "ord", "plain"])]
        source = Source("", [("%s.%s" % (table.name, quote(c.name)), c) for c in table.columns], [])
        sql = self.pick([self.insert] * 4 + [self.update] * 4 + [self.delete])(table, source)
        if self.chance(35):
            sql += " RETURNING *"
        return Query(*self.number_params(sql))

    def new_value(self, table, column):
        if column.name in ("no", "id") and column.name in table.key:
            self.serial += 1
            return str(self.serial if self.chance(85) or table.key == ["no"] else self.random.randrange(1, 40))
        if column.kind == "key":
            return self.pick(["%d", "%d", "'%d'", "%d.0", "1 + %d"]) % self.random.randrange(45)
        if column.kind in ("int", "num"):
            return str(self.random.randrange(92))
        return self.pick(NOT_NULL) if column.name == "k" else self.constant(column)

    def insert(self, table, _):
        verb = self.pick(["INSERT", "INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE"])
        if table.name in ("ord", "line") and self.chance(30):
            self.serial += 1
            origin = Source("", [("c." + c.name, c) for c in self.tables["cust"].columns], [])
            rows = "(cid, no, q) SELECT c.id %% %d, c.id + %d, c.id %% 5 FROM cust c WHERE c.id < 9 AND %s" % (
                self.pick([3, 45]), self.serial * 100, self.condition([origin], 1))
        else:
            rows = " VALUES " + ", ".join("(%s)" % ", ".join(self.new_value(table, c) for c in table.columns)
                                          for _ in range(self.pick([1, 1, 2, 6])))
        upsert = " ON CONFLICT DO UPDATE SET {0} = excluded.{0}".format(table.columns[-1].name)
        return "%s INTO %s%s%s" % (verb, table.name, rows, upsert if verb == "INSERT" and self.chance(30) else "")

    def update(self, table, source):
        column = self.pick([c for c in table.columns if c.name not in table.key and c not in self.key_columns])
        value = self.new_value(table, column)
        where = self.condition([source], 0)
        if "{%s}" % table.name in where and '"%s"' % column.name in where:
            # SQLite 3.40 wrongly lets such a subquery see the rows that the UPDATE has already changed.
            where = "%s.%s %% 5 = 0" % (table.name, table.key[-1])
        key = self.key_of(source)
        if key and column.kind == "int" and table.name != "cust" and self.chance(30):
            value = self.pick(["(SELECT count(*) FROM cust WHERE id = %s)", "(SELECT count(*) FROM cust WHERE id < %s)",
                               "(SELECT count(*) FROM plain WHERE cid = %s)"]) % key[0]
        elif table.name == "ord" and column.kind == "num" and self.chance(50):
            return "UPDATE ord SET amt = %s AND %s" % (self.pick([
                "c.r FROM cust c WHERE c.id = ord.cid", "c.r FROM cust c WHERE c.id = ord.item",
                "i.price FROM item i WHERE i.id = ord.item"]), where)
        return "UPDATE %s SET %s = %s WHERE %s" % (table.name, column.name, value, where)

    def delete(self, table, source):
        return "DELETE FROM %s WHERE %s AND %s %% 5 = %d" % (
            table.name, self.condition([source], 0), table.key[-1], self.random.randrange(5))
