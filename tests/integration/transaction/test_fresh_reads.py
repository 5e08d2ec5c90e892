"""Random statements on an old snapshot at /read-committed/ must have the outcome that they have on a new one.

Plain SQLite finds the statements whose outcome a write changes, and only those run in the cluster.
FRESH_READS_SEEDS="0 1000" gives another range of seeds.
"""
import os
import random
import sqlite3
from typing import Any

from support.claims import PATIENT, read_committed
from support.harness import scenario
from support.hrana import Stream, execute, rows_of

SEEDS = range(*map(int, os.environ.get("FRESH_READS_SEEDS", "68 76").split()))
STATEMENTS, WRITES, SESSIONS = 150, 12, 20
TABLES, COLUMNS = ("p", "q", "r"), ("id", "a", "b", "c")
TYPES = ["INT", "INT", "TEXT", "TEXT", "", "REAL", "NUMERIC", "TEXT COLLATE NOCASE", "COLLATE RTRIM"]
VALUES = ["1", "1", "2", "2", "3", "'1'", "'02'", "2.0", "'a'", "'A'", "'a '", "'b'", "NULL", "''", "x'61'",
          "'12.002942'", "9007199254740993"]
JOINS = ["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN"]


class Generator(random.Random):
    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.aliases, self.sources = 0, list(TABLES)

    def maybe(self, chance: float, text: str) -> str:
        return text if self.random() < chance else ""

    def value(self) -> str:
        return self.choice(VALUES)

    def table(self, name: str) -> list[str]:
        a, b, c = (column + " " + self.choice(TYPES) for column in "abc")
        a += self.maybe(0.2, " UNIQUE") + self.maybe(0.2, " DEFAULT 2")
        parent = " REFERENCES p " + self.choice(["", "ON DELETE CASCADE", "ON DELETE SET NULL", "ON UPDATE CASCADE"])
        b += self.maybe(0.3, " DEFAULT 3") + self.maybe(0.4 * (name != "p"), parent)
        c += self.maybe(0.2, self.choice([" AS (a)", " AS (b + 1) STORED", " CHECK (c IS NOT 2)"]))
        key, options = self.choice([("INTEGER", ""), ("INTEGER", ""), ("INT", ""), ("TEXT", ""),
                                    ("INT", "WITHOUT ROWID")])
        columns = self.sample(["id %s PRIMARY KEY" % key, a, b, c], 4)
        terms = ["a", "b DESC", "a, b", "c, id", "b COLLATE NOCASE", "lower(c)"]
        return ["CREATE TABLE %s(%s) %s" % (name, ", ".join(columns), options)] + [
            "CREATE %s INDEX %s%d ON %s(%s) %s" % (self.maybe(0.15, "UNIQUE"), name, i, name, self.choice(terms),
                                                   self.maybe(0.2, "WHERE a > 1")) for i in range(self.randrange(3))]

    def view(self, name: str) -> str:
        sql = "CREATE VIEW %s AS %s" % (name, self.rows(1))
        self.sources.append(name)
        return sql

    def trigger(self, name: str) -> str:
        event, table = self.choice(["INSERT", "UPDATE", "DELETE"]), self.choice(TABLES)
        row = ["old" if event == "DELETE" else "new"]
        action = self.choice([
            "SELECT RAISE(%s) WHERE %s" % (self.choice(["ABORT, 'no'", "IGNORE"]), self.condition(row, 1)),
            "INSERT INTO %s(id, b) VALUES (%s, %s)" % (self.choice(TABLES), self.column(row), self.column(row)),
            "UPDATE %s SET b = %s WHERE id = %s" % (self.choice(TABLES), self.column(row), self.column(row))])
        return "CREATE TRIGGER %s %s %s ON %s BEGIN %s; END" % (name, self.choice(["BEFORE", "AFTER"]), event, table,
                                                                action)

    def column(self, scope: list[str]) -> str:
        return "%s.%s" % (self.choice(scope), self.choice(COLUMNS))

    def operand(self, scope: list[str]) -> str:
        if self.random() < 0.4 and len(scope) > 1:
            return self.column(scope)
        form = self.choice(["%s"] * 6 + ["CAST(%s AS INT)", "CAST(%s AS TEXT)", "%s COLLATE NOCASE", "(SELECT %s)"])
        return form % self.value()

    def condition(self, scope: list[str], depth: int) -> str:
        column, other = self.column(scope[-1:]), self.column(scope[-1:])
        x, y = self.operand(scope), self.operand(scope)
        operator = self.choice(["=", "=", "=", "<", "<=", ">", ">=", "<>", "IS", "IS NOT"])
        simple = [f"{column} {operator} {x}", f"{x} {operator} {column}"] * 3 + [
            f"{column} IS {self.maybe(0.5, 'NOT')} NULL", f"{column} IN ({x}, {y})", f"{column} BETWEEN {x} AND {y}",
            f"({x} = {column} OR {y} = {column})", f"({column}, {other}) {operator} ({x}, {y})",
            f"({column}, {other}) IN (VALUES ({x}, {y}))", f"{column} LIKE 'a%'", f"{column} GLOB 'a*'"]
        if depth == 0 or self.random() < 0.5:
            return self.choice(simple)
        kind = self.randrange(6)
        if kind < 2:
            return "(%s %s %s)" % (self.condition(scope, depth - 1), ("AND", "OR")[kind], self.condition(scope, 0))
        form, width = [(f"{self.maybe(0.5, 'NOT')} EXISTS (%s)", 1), (f"{column} {self.maybe(0.2, 'NOT')} IN (%s)", 1),
                       (f"{column} {operator} (%s)", 1), (f"({column}, {other}) IN (%s)", 2)][kind - 2]
        return form % self.select(scope, depth - 1, [""] * width)

    def source(self, depth: int) -> tuple[str, str]:
        self.aliases += 1
        alias = "t%d" % self.aliases
        rows = "(%s)" % self.rows(depth - 1) if depth > 0 and self.random() < 0.15 else self.choice(self.sources)
        return rows + " " + alias, alias

    def select(self, outer: list[str], depth: int, names: list[str], is_simple: bool = False) -> str:
        tables, alias = self.source(depth)
        own = [alias]
        while len(own) < 3 and self.random() < 0.3:
            source, alias = self.source(depth)
            own.append(alias)
            tables += " %s %s ON %s" % (self.choice(JOINS), source, self.condition(self.sample(own, len(own)), 0))
        forms = ["%s"] * 12 + ["min(%s)", "max(%s)", "count(%s)", "lead(%s) OVER (ORDER BY " + alias + ".id)"]
        columns = ", ".join(self.choice(forms) % self.column(own) + " " + name for name in names)
        where = self.maybe(0.85, " WHERE " + self.condition(outer + self.sample(own, len(own)), depth))
        order = ", ".join(self.column(own) + self.maybe(0.3, " DESC") for _ in range(self.randint(1, 2)))
        sql = "SELECT %s %s FROM %s%s" % (self.maybe(0.1, "DISTINCT"), columns, tables, where)
        sql += self.maybe(0.1, " GROUP BY " + self.column(own))
        if is_simple:
            return sql
        return sql + self.maybe(0.4, " ORDER BY " + order) + self.maybe(0.35, " LIMIT %d" % self.randint(1, 2))

    def rows(self, depth: int) -> str:
        if self.random() < 0.8:
            return self.select([], depth, list(COLUMNS))
        return self.choice([" UNION ", " UNION ALL ", " EXCEPT "]).join(
            self.select([], 0, list(COLUMNS), True) for _ in range(2))

    def insert(self, table: str) -> str:
        columns = self.sample("ab", self.randint(1, 2))
        return "INTO %s(id, %s) VALUES (%d, %s)" % (table, ", ".join(columns), self.randint(1, 6),
                                                    ", ".join(self.value() for _ in columns))

    def write(self, depth: int) -> str:
        table, conflict = self.choice(TABLES), self.choice(["", "", "OR IGNORE", "OR REPLACE"])
        where = self.condition([table], depth) if depth > 0 else "id = %d" % self.randint(1, 6)
        update = "UPDATE %s %s SET %s = %s" % (conflict, table, self.choice(COLUMNS), self.value())
        upsert = self.choice(["", "ON CONFLICT DO NOTHING", "ON CONFLICT DO UPDATE SET b = excluded.a WHERE a > 1"])
        return self.choice(["INSERT %s %s %s" % (conflict, self.insert(table), upsert), update + " WHERE " + where,
                            update + " WHERE " + where, "DELETE FROM %s WHERE %s" % (table, where)])

    def statement(self) -> str:
        return self.write(self.randrange(2)) if self.random() < 0.3 else self.select([], 2, ["", ""])


def succeeds(db: sqlite3.Connection, sql: str) -> bool:
    try:
        db.execute(sql)
    except sqlite3.Error:
        return False
    return True


def plain_outcome(db: sqlite3.Connection, sql: str) -> object:
    db.execute("BEGIN")
    try:
        cursor = db.execute(sql)
        return cursor.fetchall(), cursor.rowcount
    except sqlite3.Error as e:
        return str(e)
    finally:
        db.rollback()


def outcome(s: Stream, sql: str) -> object:
    """Ends the transaction."""
    result, _ = s.pipeline(execute(sql), execute("ROLLBACK"))
    if result["type"] == "error":
        return result["error"]["message"]
    return rows_of(result["response"]["result"]), result["response"]["result"]["affected_row_count"]


def create(c: Any, g: Generator, db: sqlite3.Connection) -> list[str]:
    sqls = [sql for table in TABLES for sql in g.table(table)]
    sqls += ["INSERT " + g.insert(table) for table in TABLES for _ in range(6)]
    sqls += ["UPDATE %s SET c = %s WHERE id = %d" % (table, g.value(), i) for table in TABLES for i in range(6)]
    sqls += [g.view("v"), g.view("w")] + [g.trigger("g%d" % i) for i in range(g.randrange(4))]
    valid = [sql for sql in sqls if succeeds(db, sql)]
    c.ok("PRAGMA foreign_keys = OFF; DROP VIEW IF EXISTS v; DROP VIEW IF EXISTS w;"
         + "".join("DROP TABLE IF EXISTS %s;" % table for table in TABLES))
    c.ok("; ".join(valid))
    return valid


def check(c: Any, sessions: list[Stream], seed: int) -> None:
    g, db = Generator(seed), sqlite3.connect(":memory:", isolation_level=None)
    db.execute("PRAGMA foreign_keys = ON")
    history = create(c, g, db)
    outcomes = {sql: plain_outcome(db, sql) for sql in (g.statement() for _ in range(STATEMENTS))}
    for write in (g.write(0) for _ in range(WRITES)):
        if not succeeds(db, write):
            continue
        before, outcomes = outcomes, {sql: plain_outcome(db, sql) for sql in outcomes}
        changed = [sql for sql in outcomes if outcomes[sql] != before[sql]]
        chosen = list(zip(sessions, g.sample(changed, len(changed))))
        for s, _ in chosen:
            s.pipeline(execute("BEGIN"), execute("INSERT INTO log VALUES (1)"))
        c.ok(write)
        history.append(write)
        for s, sql in chosen:
            old, new = outcome(s, sql), outcome(s.run("BEGIN"), sql)
            assert old == new, (seed, history, sql, old, new)


@scenario(replicas=0, settings={"query": PATIENT})
def an_old_snapshot_changes_no_outcome(c: Any) -> None:
    c.ok("CREATE TABLE log(x)")
    sessions = [read_committed(c) for _ in range(SESSIONS)]
    for seed in SEEDS:
        check(c, sessions, seed)
