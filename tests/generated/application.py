"""Draws a schema: tables with a few similar rows, so that joins match, and their indexes, views and triggers."""
import collections
import dataclasses

from generated import calls, generated_keys, sorted_sources, virtual_tables
from generated.queries import Index, Queries, Relation
from generated.schema import (CLUSTER, FILLER_ID, GROUP, LOCAL, PARTITIONED, REFERENCE, REMOTE, REMOTE_GROUP,
                              Definition, Schema, Table)
from generated.spelling import COMMENTS, NO_SPACES, QUOTES, Speller, keyword_name
from generated.statement import Statement
from generated.values import VALUES, Column, computed

KINDS = {"p": "int", "q": "int", "n": "int", "s": "text", "t": "text", "r": "real", "u": "any", "j": "json", "x": "odd"}
TYPES = {"int": ("INTEGER",), "real": ("REAL",), "text": ("TEXT",), "any": ("",), "json": ("TEXT",),
         "odd": ("", "", "INT", "TEXT", "REAL", "NUMERIC", "BLOB", "VARCHAR(9) COLLATE NOCASE", "FLOATING POINT")}
GENERATED = {"g": "(q * 2)", "h": "(json_extract(j, '$.o'))"}
# home: the site that receives the statements. places: of the four tables. cases: in a round; cheap ones get more.
Layout = collections.namedtuple("Layout", "home places cases")
MIGRATION_LAYOUTS = (  # These have one table, in one of the places.
    Layout(CLUSTER, (LOCAL,), 60),
    Layout(GROUP, (PARTITIONED, PARTITIONED, REFERENCE, LOCAL), 30),
)
LAYOUTS = (
    Layout(CLUSTER, (LOCAL, LOCAL, LOCAL, LOCAL), 250),
    Layout(CLUSTER, (LOCAL, LOCAL, REMOTE, REMOTE), 170),
    Layout(GROUP, (PARTITIONED, PARTITIONED, PARTITIONED, PARTITIONED), 70),
    Layout(GROUP, (PARTITIONED, PARTITIONED, REFERENCE, LOCAL), 90),
    Layout(CLUSTER, (LOCAL, REMOTE, REMOTE_GROUP, REMOTE_GROUP), 80),
    Layout(GROUP, (LOCAL, REFERENCE, REMOTE, REMOTE_GROUP), 60),
    Layout(GROUP, (PARTITIONED, REFERENCE, LOCAL, REMOTE), 60),
    Layout(CLUSTER, (LOCAL, LOCAL, LOCAL, REMOTE), 170),
    *MIGRATION_LAYOUTS,
)
DISTRIBUTED_LAYOUTS = (
    Layout(CLUSTER, (LOCAL, LOCAL, REMOTE, REMOTE), 100),
    Layout(GROUP, (PARTITIONED, PARTITIONED, PARTITIONED, PARTITIONED), 100),
    Layout(CLUSTER, (LOCAL, REMOTE, REMOTE, REMOTE), 100),
    Layout(GROUP, (PARTITIONED, PARTITIONED, REFERENCE, LOCAL), 100),
    Layout(CLUSTER, (LOCAL, REMOTE, REMOTE_GROUP, REMOTE_GROUP), 60),
    Layout(GROUP, (PARTITIONED, PARTITIONED, PARTITIONED, REFERENCE), 100),
    Layout(CLUSTER, (LOCAL, LOCAL, LOCAL, REMOTE), 100),
    Layout(GROUP, (LOCAL, REFERENCE, REMOTE, REMOTE_GROUP), 30),
)
SECRET_TABLE, SECRET_PREFIX = "t3", "z"  # The role has rights on the names with all other first letters.
TEMPORARY_TABLE = "t5"
RANDOM_VIEW = "v4"


def draw_names(rng, are_keywords):
    names = {}
    for name in ["id", *GENERATED, *KINDS, *(letter + str(i) for letter in "tvc" for i in range(10))]:
        names[name] = keyword_name(rng, names.values()) if are_keywords else name
    names[SECRET_TABLE] = SECRET_PREFIX + names[SECRET_TABLE]
    return names


class Application:
    """schema is for the databases; tables and views are the same objects for the grammar."""

    def __init__(self, rng, layout, has_nocase, has_outer_keys=False, **surroundings):
        home, places, self.cases = layout
        self.rng = rng
        self.collation = " COLLATE NOCASE" if has_nocase else " COLLATE RTRIM"
        self.has_keyword_names = rng.random() < 0.4
        self.schema = Schema(home, draw_names(rng, self.has_keyword_names), (), **surroundings)
        styles = [style for style in (QUOTES, COMMENTS, NO_SPACES) if rng.random() < 0.3]
        self.speller = Speller(rng, styles, self.schema.names)
        self.tables, self.views = [], []
        # Most tables get the same one, so that their joins are split.
        self.outer_keys = [rng.choice("psu")] * 6 + [*"psu", None] if has_outer_keys and PARTITIONED in places else []
        home_places = [place for place in places if place not in (REMOTE, REMOTE_GROUP)]
        places = rng.sample(places, len(places))
        places.insert(0, places.pop(places.index(rng.choice(home_places))))  # t0 is never remote.
        for i, place in enumerate(places):
            self.add_table("t%d" % i, place)
        for i in range(3):
            self.add_view("v%d" % i)
        for name in sorted_sources.VIEWS:
            self.add_sorted_view(name)
        self.define(RANDOM_VIEW, "CREATE VIEW %s AS SELECT id AS c0 FROM t0 ORDER BY random() LIMIT 1" % RANDOM_VIEW)
        self.call = calls.add_objects(self, rng.choice(home_places))
        generated_keys.add_table(self, rng.choice(home_places))
        virtual_tables.add_tables(self)

    def spelled(self, template):
        return self.speller.spell(Statement(template)).for_sqlite[0]

    def add(self, table):
        self.schema = dataclasses.replace(self.schema, tables=(*self.schema.tables, table))

    def define(self, name, template):
        statement = self.speller.spell(Statement(template))
        definition = Definition(name, {table.name for table in self.schema.tables_behind(statement.tables)}, statement)
        self.schema = dataclasses.replace(self.schema, definitions=(*self.schema.definitions, definition))

    def add_table(self, name, place):
        rng = self.rng
        key = (rng.choice("ppsu"), "id") if rng.random() < (0.35 if place == PARTITIONED else 0.1) else ("id",)
        outer_key = rng.choice(self.outer_keys) if self.outer_keys and place == PARTITIONED else None
        key = ("id",) if outer_key else key
        required = {column for column in KINDS if column in key or rng.random() < 0.2}
        declarations = {"id": rng.choice(("INTEGER",) * 4 + ("INT",)) + " NOT NULL"}
        columns = [Column("@id", "int")]
        for column, kind in KINDS.items():
            collation = rng.choice(("", "", "", self.collation, " COLLATE RTRIM")) if kind == "text" else ""
            declared = rng.choice(TYPES[kind]) + collation
            columns.append(Column("@" + column, kind, bool(collation) or kind == "odd", "COLLATE" not in declared))
            declarations[column] = declared + " NOT NULL" * (column in required)
        if rng.random() < 0.2:
            declarations["n"] += " " + self.spelled("CHECK (n <> -2)")
        if rng.random() < 0.15:
            declarations["g"] = "INTEGER AS %s%s" % (self.spelled(GENERATED["g"]), rng.choice(("", " STORED")))
            columns.append(Column("@g", "int"))
        if rng.random() < 0.15:
            declarations["h"] = "%s AS %s" % (rng.choice(("", "TEXT")), self.spelled(GENERATED["h"]))
        table = Table(name, place, declarations, key, " WITHOUT ROWID" * (rng.random() < 0.2), self.draw_rows(required),
                      rng.choice((0, 0, 0, 400, 2000, 2000)), self.draw_filler(required))
        if outer_key:
            table = dataclasses.replace(table, columns=declarations | {"id": "INTEGER NOT NULL"}, options="",
                                        outer_key=outer_key)
        self.add(self.with_parent(table) if rng.random() < 0.2 and not self.outer_keys else table)
        self.tables.append(Relation(name, columns, [self.add_index(table, columns) for _ in range(rng.randint(0, 5))],
                                    key, outer_key, table.rowid, "h" in declarations))
        if rng.random() < 0.2:
            self.define("r" + name, "CREATE TRIGGER r{0} AFTER UPDATE OF q ON {0} BEGIN UPDATE {0} SET r = r + 1 "
                        "WHERE {1}; END".format(name, " AND ".join("{0} = NEW.{0}".format(column) for column in key)))

    def with_parent(self, table):
        """Adds a foreign key, if a table in the same place can be its parent."""
        parent = next((t for t in self.schema.tables if t.place == table.place and t.key == table.key == ("id",)), None)
        if not parent:
            return table
        ids = {row["id"] for row in parent.rows}
        clause = " REFERENCES %s%s" % (self.schema.spelled(parent.name), self.rng.choice(("", " ON DELETE CASCADE")))
        return dataclasses.replace(table, columns=table.columns | {"id": table.columns["id"] + clause}, filler_count=0,
                                   rows=tuple(row for row in table.rows if row["id"] in ids))

    def draw_rows(self, required):
        rng = self.rng
        pools = {column: VALUES[kind][:rng.choice((4, 99))] + (None,) * (column not in required) * rng.choice((1, 3))
                 for column, kind in KINDS.items()}
        count = rng.choice((0, 1, 3, 6, 8, 10, 12, 14, 16, 20, 24, 40))
        return tuple({"id": key} | {column: rng.choice(pool) for column, pool in pools.items()}
                     for key in rng.sample(range(1, count + 3), count))

    def draw_filler(self, required):
        rng = self.rng
        values = {"id": "%d + value" % FILLER_ID}
        for column, kind in KINDS.items():
            value = "(value / %d %% %d)" % (rng.choice((1, 1, 3, 7)), rng.choice((1, 2, 4, 20, 300, 10000)))
            if column not in required and rng.random() < 0.3:
                value = "nullif(%s, 0)" % value
            values[column] = "json_object('k', %s)" % value if kind == "json" else value
        return values

    def add_index(self, table, columns):
        rng = self.rng
        weights = (1, 5, 4, 3, 3, 2, 1, 1, 1, 2, 1)[:len(columns)]
        chosen = dict.fromkeys(rng.choices(columns, weights, k=rng.choice((1, 1, 2, 2, 3))))
        keys = [computed(rng, c) if c.kind == "json" or rng.random() < 0.2 else c for c in chosen]
        keys = [Column(key.sql + self.collation, "text", True, False)
                if key.kind == "text" and rng.random() < 0.15 else key for key in keys]
        condition = None
        if rng.random() < 0.2:
            condition = rng.choice(("@n = 1", "@q IS NULL", "@p IS NOT NULL", "@n > 1", "@s = 'a'", "@q IN (1, 2)"))
        name = "i%d" % len(self.schema.definitions)
        self.define(name, ("CREATE %sINDEX %s ON %s(%s)%s" % (
            "UNIQUE " * (columns[0] in keys and table.key == ("id",) and not table.outer_key), name, table.name,
            ", ".join(key.sql + " DESC" * (rng.random() < 0.2) for key in keys),
            " WHERE " + condition if condition else "")).replace("@", ""))
        return Index(keys, condition)

    def at(self, sites, relations):
        return [relation for relation in relations if self.schema.site_of(relation.name) in sites]

    def add_view(self, name):
        sites = [self.schema.site_of(self.rng.choice(self.tables).name)]
        queries = Queries(self.rng, self.at(sites, self.tables), self.at(sites, self.views), self.rng.random() < 0.6)
        sql, columns = queries.subquery(1)
        self.views.append(Relation(name, columns, []))
        self.define(name, "CREATE VIEW %s AS %s" % (name, sql))

    def add_sorted_view(self, name):
        table = self.rng.choice(self.tables)
        queries = Queries(self.rng, self.at([self.schema.site_of(table.name)], self.tables), [])
        self.views.append(Relation(name, sorted_sources.COLUMNS, []))
        self.define(name, "CREATE VIEW %s AS %s" % (name, sorted_sources.select(queries, table)))
