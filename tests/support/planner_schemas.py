"""Random tables, indexes and rows for the differential test of the query planner.

A table has a few rows with similar values, so that joins match. It may also have thousands of filler rows, which shape
its statistics and are then deleted. So the plans are those of large tables, but the statements are cheap.
"""
import collections

# kind: a key of VALUES. is_collated: it has NOCASE or RTRIM, so that different values can be equal.
Column = collections.namedtuple("Column", "sql kind is_collated", defaults=(False,))
# The SQL of keys and condition has "@" in the place of the table's alias and its dot.
Index = collections.namedtuple("Index", "keys condition")
Relation = collections.namedtuple("Relation", "name columns indexes")

VALUES = {
    "int": (0, 1, 1, 2, 2, 3, 3, 4, 5, 7, 12, -1),
    "real": (0.0, 0.25, 1.0, 1.5, 2.0, 3.0, -0.5),  # Their sums are exact in any order.
    "text": ("a", "A", "a ", "ab", "Ab", "b", "B", "b  ", "c", "", "1", "2"),
    "any": (0, 1, 2, 3, 1.5, "1", "a", "b"),
    "json": ('{"k":1}', '{"k":2,"o":[1]}', '{"k":3,"o":{"x":1}}', '{"k":1,"o":[]}', "{}"),
}
TYPES = {"int": "INTEGER", "real": "REAL", "text": "TEXT", "any": "", "json": "TEXT"}
KINDS = {"p": "int", "q": "int", "n": "int", "s": "text", "t": "text", "r": "real", "u": "any", "j": "json"}
FUNCTIONS = {
    "int": (("(%s + 1)", "int"), ("abs(%s)", "int"), ("coalesce(%s, 0)", "int"), ("(%s %% 3)", "int"),
            ("(%s IS NULL)", "int"), ("CAST(%s AS TEXT)", "text"), ("CASE WHEN %s > 1 THEN 1 ELSE 2 END", "int")),
    "real": (("round(%s)", "real"), ("(%s * 2)", "real"), ("CAST(%s AS INTEGER)", "int")),
    "text": (("lower(%s)", "text"), ("upper(%s)", "text"), ("length(%s)", "int"), ("substr(%s, 1, 1)", "text"),
             ("coalesce(%s, 'a')", "text")),
    "any": (("ifnull(%s, 1)", "any"), ("typeof(%s)", "text")),
    "json": (("json_extract(%s, '$.k')", "int"), ("(%s ->> 'k')", "int"), ("json_extract(%s, '$.o')", "json")),
}
FILLER_ID = 1000


def literal(value):
    return "NULL" if value is None else repr(value)


def computed(rng, column):
    form, kind = rng.choice(FUNCTIONS[column.kind])
    return Column(form % column.sql, kind)


class Schema:
    """The lists of SQL run in this order: create, index, fill, and after the statistics, trim."""

    def __init__(self, rng, prefix, has_nocase=True):
        self.rng = rng
        self.collation = " COLLATE NOCASE" if has_nocase else " COLLATE RTRIM"
        self.create, self.index, self.fill, self.trim = [], [], [], []
        self.tables = [self.table("%s_t%d" % (prefix, i)) for i in range(4)]

    def table(self, name):
        rng = self.rng
        columns, definitions, required = [], [], set()
        for column, kind in KINDS.items():
            collation = rng.choice(("", "", "", self.collation, " COLLATE RTRIM")) if kind == "text" else ""
            if rng.random() < 0.25:
                required.add(column)
            columns.append(Column("@" + column, kind, bool(collation)))
            definitions.append("%s %s%s%s" % (column, TYPES[kind], collation, " NOT NULL" * (column in required)))
        key, options = rng.choice([("INTEGER PRIMARY KEY", "")] * 4 + [
            ("INT NOT NULL PRIMARY KEY", ""), ("INTEGER PRIMARY KEY", " WITHOUT ROWID")])
        self.create.append("CREATE TABLE %s(id %s, %s)%s" % (name, key, ", ".join(definitions), options))
        self.add_rows(name, required)
        self.add_filler(name, required)
        columns.insert(0, Column("@id", "int"))
        return Relation(name, columns, [self.add_index(name, columns, i) for i in range(rng.randint(0, 5))])

    def add_rows(self, table, required):
        rng = self.rng
        pools = [VALUES[kind][:rng.choice((4, 20))] + (None,) * (0 if column in required else rng.choice((1, 3)))
                 for column, kind in KINDS.items()]
        count = rng.choice((0, 1, 3, 6, 8, 10, 12, 14, 16, 20, 24, 40))
        rows = ["(%d, %s)" % (key, ", ".join(literal(rng.choice(pool)) for pool in pools))
                for key in rng.sample(range(1, count + 3), count)]
        if rows:
            self.create.append("INSERT INTO %s VALUES %s" % (table, ", ".join(rows)))

    def add_filler(self, table, required):
        rng = self.rng
        values = []
        for column, kind in KINDS.items():
            value = "(value / %d %% %d)" % (rng.choice((1, 1, 3, 7)), rng.choice((1, 2, 4, 20, 300, 10000)))
            if column not in required and rng.random() < 0.3:
                value = "nullif(%s, 0)" % value
            values.append("json_object('k', %s)" % value if kind == "json" else value)
        self.fill.append("INSERT INTO %s SELECT %d + value, %s FROM generate_series(1, %d)" % (
            table, FILLER_ID, ", ".join(values), rng.choice((0, 0, 0, 400, 2000, 2000, 6000))))
        self.trim.append("DELETE FROM %s WHERE id > %d" % (table, FILLER_ID))

    def add_index(self, table, columns, number):
        rng = self.rng
        chosen = dict.fromkeys(rng.choices(columns, (1, 5, 4, 3, 3, 2, 1, 1, 1), k=rng.choice((1, 1, 2, 2, 3))))
        keys = [computed(rng, c) if c.kind == "json" or rng.random() < 0.2 else c for c in chosen]
        keys = [Column(key.sql + self.collation, "text", True) if key.kind == "text" and rng.random() < 0.15 else key
                for key in keys]
        condition = None
        if rng.random() < 0.2:
            condition = rng.choice(("@n = 1", "@q IS NULL", "@p IS NOT NULL", "@n > 1", "@s = 'a'", "@q IN (1, 2)"))
        self.index.append(("CREATE %sINDEX %s_%d ON %s(%s)%s" % (
            "UNIQUE " * (columns[0] in keys), table, number, table,
            ", ".join(key.sql + " DESC" * (rng.random() < 0.2) for key in keys),
            " WHERE " + condition if condition else "")).replace("@", ""))
        return Index(keys, condition)
