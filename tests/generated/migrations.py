"""The grammar for a table whose schema changes: DDL, and the reads and writes that use its columns and indexes.

Indexes, defaults and checks call Grizzly's own functions, and the functions and collations of extension.c.
"""
from generated.statement import Statement
from generated.values import constant, literal

TABLE, OTHER_NAME = "t0", "t1"
ROWS = 90
NAMES = ("Émile", "émile", "emile", "Ève", "zoé", "Zoë")
TIMES = ("2026-05-01 10:00:00", "2026-05-01 10:00:00.250", "2019-12-31 23:59:59.500")
BASE_COLUMNS = "id", "p", "n", "s", "t"
ADDED_COLUMNS = "c0", "c1", "c2"
# Older rows do not store the default, and the column's affinity must apply to it.
ADDED_TYPES = ("INT DEFAULT FALSE", "TEXT DEFAULT 7", "TEXT DEFAULT 1.0", "REAL DEFAULT 2", "INT DEFAULT '2'",
               "NUMERIC DEFAULT '2.0'", "DEFAULT 1.0", "TEXT COLLATE NOCASE DEFAULT 'É'", "REAL DEFAULT TRUE", "BLOB",
               "INT CHECK (bitxor(p, 1) <> 8)", "AS (octet_length(s))", "TEXT DEFAULT FALSE",
               "REAL DEFAULT 9007199254740993")
ADDED_VALUES = (None, 0, 2, 2.5, "2", "é", "É")
KEYS = ("p", "n", "s", "s", "t", "s COLLATE NOCASE", "s COLLATE BINARY")
EXPRESSIONS = ("lower(s)", "md5(s)", "reverse(s) COLLATE NOCASE", "unixepoch(t, 'subsec')", "bitxor(p, n)")
CONDITIONS = ("unixepoch(t, 'subsec') > 1700000000", "lower(s) >= 'é'", "s COLLATE NOCASE < 'émile5'", "n IS NOT NULL",
              "s REGEXP '^[ez]'", "octet_length(s) > 6", "md5(s) < '8'", "p > 1")
DEFAULTS = ("'zoé'", "(lower('ÉMILE'))", "(reverse('evÈ'))", "(md5('a'))")
CHECKS = ("1", "lower(s) NOT GLOB 'émile9?'", "s COLLATE NOCASE NOT IN ('ÈVE', 'ÉMILE')", "s NOT REGEXP '^z.*9[0-9]'")


def write(sql):
    return Statement(sql, written_table=TABLE)


def one_of(values, number):
    """SQL that chooses a value by a number."""
    return "CASE %s %% %d %s END" % (number, len(values), " ".join(
        "WHEN %d THEN %s" % (i, literal(value)) for i, value in enumerate(values)))


class Migrations:
    """columns and indexes are those that the table probably has. A statement may fail, as it then does in SQLite."""

    def __init__(self, rng, has_extension, is_partitioned):
        self.rng, self.is_partitioned = rng, is_partitioned
        self.collations = ("BINARY", "NOCASE", "NOCASE") + ("FOLDED",) * has_extension
        self.keys = KEYS + ("s COLLATE FOLDED",) * has_extension
        self.conditions = CONDITIONS + ("fold(s) < 'é'",) * has_extension
        self.defaults = DEFAULTS + ("(fold('ZOË'))",) * has_extension
        self.columns, self.indexes = [], []
        self.searches = {}  # the first key and the condition of each index

    def chance(self, probability):
        return self.rng.random() < probability

    # ---- DDL

    def declarations(self):
        rng = self.rng
        return {"id": "INTEGER", "p": "INTEGER", "n": "INTEGER DEFAULT (bitxor(1, 2))",
                "s": "TEXT COLLATE %s DEFAULT %s CHECK (%s)" % (rng.choice(self.collations), rng.choice(self.defaults),
                                                                rng.choice(CHECKS)),
                "t": "TEXT CHECK (t IS NULL OR unixepoch(t, 'subsec') IS NOT NULL)"}

    def fill(self):
        """If two rows share a number, their names may differ only in case."""
        return write("WITH RECURSIVE w1(value) AS (SELECT 0 UNION ALL SELECT value + 1 FROM w1 LIMIT %d) "
                     "INSERT OR IGNORE INTO t0(id, p, n, s, t) SELECT value, value %% 5, nullif(value %% 7, 0), "
                     "%s || (value / %d), %s FROM w1" % (ROWS, one_of(NAMES, "value"), self.rng.choice((1, 1, 2)),
                                                         one_of(TIMES, "value / 4")))

    def create_index(self):
        rng, name = self.rng, "online_%d" % len(self.searches)
        keys = rng.sample([*self.keys, *self.columns * 3], rng.choice((1, 1, 2, 3)))
        if self.chance(0.15):
            keys[0] = rng.choice(EXPRESSIONS)
        is_unique = self.chance(0.3)
        if is_unique:
            keys.append("id" if self.is_partitioned else "s")
        condition = rng.choice(self.conditions) if self.chance(0.4) else None
        self.searches[name] = keys[0], condition or "1"
        return [write("CREATE %sINDEX %s ON t0(%s)%s" % (
            "UNIQUE " * is_unique, name, ", ".join(key + " DESC" * self.chance(0.2) for key in keys),
            " WHERE " + condition if condition else ""))]

    def drop_index(self):
        return [write("DROP INDEX IF EXISTS " + self.rng.choice(self.indexes or ["online_0"]))]

    def add_or_drop_column(self):
        name = self.rng.choice(ADDED_COLUMNS)
        if name in self.columns:
            return [write("ALTER TABLE t0 DROP COLUMN " + name)]
        return [write("ALTER TABLE t0 ADD COLUMN %s %s" % (name, self.rng.choice(ADDED_TYPES)))]

    def rename_and_back(self):
        if self.chance(0.3):
            return [write("ALTER TABLE t0 RENAME COLUMN p TO q"), write("UPDATE t0 SET q = «4» WHERE " + self.few()),
                    write("ALTER TABLE t0 RENAME COLUMN q TO p")]
        return [write("ALTER TABLE t0 RENAME TO t1"), write(self.change().template.replace(TABLE, OTHER_NAME)),
                write("ALTER TABLE t1 RENAME TO t0")]

    def rebuild(self):
        columns = ", ".join(map(" ".join, self.declarations().items()))
        return [write("CREATE TABLE t1(%s, PRIMARY KEY(id))" % columns),
                write("INSERT INTO t1 SELECT %s FROM t0" % ", ".join(BASE_COLUMNS)),
                write("DROP TABLE t0"), write("ALTER TABLE t1 RENAME TO t0")]

    def ddl(self):
        """Several statements must be one request, because the table may be lost if only some of them run."""
        kinds = {self.create_index: 10, self.drop_index: len(self.indexes), self.add_or_drop_column: 5,
                 self.rename_and_back: 1, self.rebuild: 1}
        return self.rng.choices(list(kinds), kinds.values())[0]()

    # ---- reads and writes

    def value(self, column):
        rng = self.rng
        if column == "s":
            return constant(rng.choice(NAMES) + rng.choice(("", "7", str(rng.randrange(100)), str(rng.randrange(999)))))
        pools = {"id": range(ROWS + 20), "p": range(10), "n": (None, 1, 2), "t": (None, *TIMES)}
        return constant(rng.choice(pools.get(column, ADDED_VALUES)))

    def few(self):
        return self.rng.choice(("id = {}", "id = {}", "id % 40 = {} % 40")).format(self.value("id"))

    def change(self):
        rng = self.rng
        names = rng.sample([*BASE_COLUMNS[1:], *self.columns], rng.choice((1, 2, 4)))
        if self.chance(0.15):
            return write("DELETE FROM t0 WHERE " + self.few())
        if self.chance(0.5):
            return write("UPDATE t0 SET %s WHERE %s" % (
                ", ".join("%s = %s" % (name, self.value(name)) for name in names), self.few()))
        return write("%s INTO t0(id, %s) VALUES (%s)" % (rng.choice(("INSERT", "INSERT OR IGNORE", "REPLACE")),
                                                         ", ".join(names), ", ".join(map(self.value, ["id", *names]))))

    def search(self):
        if not self.indexes or self.chance(0.1):
            return Statement("SELECT name, instr(sql, 'UNIQUE') FROM sqlite_schema WHERE name GLOB 'online*'")
        key, condition = self.searches[self.rng.choice(self.indexes)]
        return Statement("SELECT id FROM t0 WHERE {0} {1} (SELECT {0} FROM t0 WHERE id = {2}) AND {3}".format(
            key, self.rng.choice("==<>"), self.value("id"), condition))
