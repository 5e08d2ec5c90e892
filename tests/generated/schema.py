"""A database as data: its tables with their places and rows, and the SQL that creates it at each site."""
import collections
import dataclasses

from generated.spelling import plain, quoted
from generated.values import literal

LOCAL, REMOTE, REMOTE_GROUP, PARTITIONED, REFERENCE = PLACES = (
    "local", "remote", "remote group", "partitioned", "reference")
CLUSTER, GROUP = "cluster", "group"  # The sites are these two, which receive statements, and the remote places.
FILLER_ID = 100000
COPY = "t9"  # A script creates and drops it.

# An index, a view or a trigger. tables: those that it uses, also through views.
Definition = collections.namedtuple("Definition", "name tables statement")


@dataclasses.dataclass(frozen=True)
class Table:
    name: str
    place: str
    columns: dict  # the declaration of each
    key: tuple = ("id",)  # The first column is the partition key.
    options: str = ""
    rows: tuple = ()  # dictionaries, without the generated columns
    # Filler rows shape the statistics, and are then deleted. So the plans are those of large tables, but run quickly.
    filler_count: int = 0
    filler: dict = None  # the expression for each column
    module: str = None  # of a virtual table
    generated_key: str = None  # "" or " AUTOINCREMENT" if the database chooses each id, which is then not compared
    outer_key: str = None  # a partition key outside the primary key, which can be NULL. Only a dump may choose its ids.

    @property
    def rowid(self):
        """As in queries.Relation. A partitioned table has only an INTEGER PRIMARY KEY."""
        if self.options:
            return None
        if self.key == ("id",) and self.columns["id"].startswith("INTEGER"):
            return "id"
        return None if self.place in (PARTITIONED, REMOTE_GROUP) else "hidden"

    @property
    def stored_columns(self):
        return [name for name, declaration in self.columns.items()
                if " AS " not in declaration and (name != "id" or self.generated_key is None)]


@dataclasses.dataclass(frozen=True)
class Schema:
    home: str  # the site that receives the statements
    names: dict  # the spelling of the grammar's names
    tables: tuple
    definitions: tuple = ()
    has_statistics: bool = False
    has_feed: bool = False
    has_long_writes: bool = False
    has_extension: bool = False
    history: tuple = ()  # of a MigratedSchema: the SQL of each transaction since the tables were created

    def table(self, name):
        return next((table for table in self.tables if table.name == name), None)

    def tables_behind(self, names):
        names = set(names).union(*(d.tables for d in self.definitions if d.name in names))
        return [table for table in self.tables if table.name in names]

    def places_of(self, names):
        return {table.place for table in self.tables_behind(names)}

    def site_of(self, name):
        return next(iter(self.places_of([name]) & {REMOTE, REMOTE_GROUP}), self.home)

    def remote_sites(self):
        """The site of each remote table and view."""
        names = [table.name for table in self.tables] + [d.name for d in self.definitions if d.name[0] == "v"]
        return {name: site for name in names if (site := self.site_of(name)) != self.home}

    def distant_names(self):
        """The tables and views that are remote, or have partitioned rows."""
        return {item.name for item in (*self.tables, *self.definitions)
                if item.name[0] in "tv" and self.places_of([item.name]) & {REMOTE, REMOTE_GROUP, PARTITIONED}}

    def prefixes(self, addresses):
        return {name: addresses[site] + "@" for name, site in self.remote_sites().items()}

    def at(self, site):
        """The part that a site stores."""
        return dataclasses.replace(self, tables=tuple(t for t in self.tables if self.site_of(t.name) == site),
                                   definitions=tuple(d for d in self.definitions if self.site_of(d.name) == site))

    def parts(self):
        return {site: self.at(site) for site in dict.fromkeys(self.site_of(table.name) for table in self.tables)}

    def after(self, transactions, contents):
        """The database that these transactions have left, with these rows."""
        return dataclasses.replace(self, tables=tuple(dataclasses.replace(table, rows=tuple(
            dict(zip(table.stored_columns, row)) for row in contents[table.name])) for table in self.tables))

    def spelled(self, *names):
        return ", ".join(plain(self.names[name]) for name in names)

    # ---- SQL

    def create_table(self, table):
        if table.module:
            return "CREATE VIRTUAL TABLE %s USING %s(%s)" % (
                self.spelled(table.name), table.module, ", ".join(quoted(self.names[name]) for name in table.columns))
        parts = [("%s %s" % (self.spelled(name), declaration)).strip() for name, declaration in table.columns.items()]
        key = self.spelled(*table.key) + (table.generated_key or "")
        return "CREATE TABLE %s(%s, PRIMARY KEY(%s))%s" % (self.spelled(table.name), ", ".join(parts), key,
                                                           table.options)

    def placement(self, table):
        return "ALTER TABLE %s %s" % (self.spelled(table.name), "COPY TO ALL PARTITIONS" if table.place == REFERENCE
                                      else "PARTITION BY (%s)" % self.spelled(table.outer_key or table.key[0]))

    def insert_rows(self, table):
        rows = ("(%s)" % ", ".join(literal(row[name]) for name in table.stored_columns) for row in table.rows)
        return "INSERT INTO %s(%s) VALUES %s" % (self.spelled(table.name), self.spelled(*table.stored_columns),
                                                 ", ".join(rows))

    def with_chosen_ids(self, inserts):
        pragma = ["PRAGMA ignore_check_constraints = %s"] * any(table.outer_key for table in self.tables)
        return [*(sql % "ON" for sql in pragma), *inserts, *(sql % "OFF" for sql in pragma)]

    def select_rows(self, table):
        return "SELECT %s FROM %s" % (self.spelled(*table.stored_columns), self.spelled(table.name))

    def create(self, has_places=True, has_indexes=True):
        placed = [table for table in self.tables if has_places and table.place not in (LOCAL, REMOTE)]
        # With id first, SQLite rarely searches the other column of a composite key, which could expose its faults.
        tables = self.tables if has_indexes else [dataclasses.replace(t, key=t.key[::-1]) for t in self.tables]
        return [*map(self.create_table, tables), *map(self.placement, placed),
                *self.with_chosen_ids(self.insert_rows(table) for table in self.tables if table.rows),
                *(d.statement.for_sqlite[0] for d in self.definitions if has_indexes or d.name[0] != "i")]

    def requests(self):
        """create(), as it is sent to Grizzly."""
        return [self.create()]

    def fill(self):
        return ["WITH RECURSIVE series(value) AS (SELECT 1 UNION ALL SELECT value + 1 FROM series LIMIT %d) "
                "INSERT INTO %s SELECT %s FROM series" % (table.filler_count, self.spelled(table.name),
                                                          ", ".join(map(table.filler.get, table.stored_columns)))
                for table in self.tables if table.filler_count]

    def trim(self):
        return ["DELETE FROM %s WHERE %s > %d" % (self.spelled(table.name), self.spelled("id"), FILLER_ID)
                for table in self.tables if table.filler_count]

    def analyze(self):
        return [*self.with_chosen_ids(self.fill()), "ANALYZE", *self.trim()] if self.has_statistics else []

    def drop(self):
        return ["DROP TABLE IF EXISTS " + self.spelled(COPY),
                *("DROP VIEW " + self.spelled(d.name) for d in reversed(self.definitions) if d.name[0] == "v"),
                *("DROP TABLE " + self.spelled(table.name) for table in reversed(self.tables))]


class MigratedSchema(Schema):
    """Its tables have their first definitions. A dump would lose how each row and index was written."""

    def after(self, transactions, contents):
        return dataclasses.replace(self, history=(*self.history, *transactions))

    def select_rows(self, table):
        return "SELECT * FROM " + self.spelled(table.name)

    def create(self, has_places=True, has_indexes=True):
        """It always has its indexes, because they are constraints, and decide whether DDL fails."""
        return super().create(has_places) + [sql for transaction in self.history for sql in transaction]

    def requests(self):
        return [super().create(), *self.history]
