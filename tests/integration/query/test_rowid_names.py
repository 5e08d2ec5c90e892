"""Columns may take the names of the rowid. Every feature then uses a free name, or says that there is none."""
import contextlib
import os
import sqlite3

from support.federation import at
from support.feed import events, newest
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream
from support.transfer import grizzly

# Each table's name, its columns after k, and what still selects its rowid.
TABLES = [("one", "_rowid_ DEFAULT 1", "oid"),
          ("two", "ROWID DEFAULT 1, _RowId_ DEFAULT 2", "oid"),
          ("generated", "_ROWID_ AS (1), Oid AS (2) STORED", "rowid"),
          ("last", "RowID AS (1), oid DEFAULT 2", "_rowid_")]
KEYED = ("keyed", "id INTEGER PRIMARY KEY, rowid, oid, _rowid_", "id")
ROWS = [[7, 70], [9, 90]]
HIDDEN = "CREATE TABLE hidden(k, ROWID, _rowid_ AS (1), oid); INSERT INTO hidden(k) VALUES (70);"
WARNING = 'the rowids of table "hidden" cannot be copied'


def script(tables, kind=""):
    return "".join(f"CREATE {kind} TABLE {name}(k INT, {columns});"
                   f"INSERT INTO {name}({rowid}, k) VALUES (7, 70), (9, 90);" for name, columns, rowid in tables)


def check(select, tables=(*TABLES, KEYED)):
    for name, _, rowid in tables:
        assert [list(row) for row in select(f"SELECT {rowid}, k FROM {name} ORDER BY k")] == ROWS, name


@scenario(replicas=0)
def copies_keep_rowids_or_say_that_they_cannot(c):
    c.ok(script([*TABLES, KEYED]))
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.executescript(c.client().request("GET", "/dump?preserve_row_ids=true").text)
        check(db.execute)

    c.ok(HIDDEN)
    dump = c.client().request("GET", "/dump?preserve_row_ids=true").text
    assert "-- " + WARNING in dump and dump.endswith("COMMIT;\n")
    assert WARNING not in c.client().request("GET", "/dump").text
    path = os.path.join(c.ctx.directory, "copy.db")
    grizzly(c, "dump", "-o", path, says=[WARNING])
    c.ok("DROP TABLE hidden;" + "".join(f"DROP TABLE {name};" for name, _, _ in [*TABLES, KEYED]))
    grizzly(c, "import", path, says=[WARNING])
    check(lambda sql: c.query(sql).rows)
    with open(path, "rb") as f:
        assert c.client().request("POST", "/db/load", f.read()).json == {"results": []}
    check(lambda sql: c.query(sql).rows)

    c.ok("CREATE VIRTUAL TABLE words USING fts5(body)")
    dump = c.client().request("GET", "/dump").text
    assert "-- " + WARNING in dump
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.executescript(dump)
        assert db.execute("SELECT k FROM hidden").fetchall() == [(70,)]


@scenario(replicas=0)
def queries_find_the_rowid(c):
    stream = open_stream(c)
    stream.run(*(script([*TABLES, KEYED], "TEMP") + HIDDEN.replace("TABLE", "TEMP TABLE")).split(";")[:-1])
    check(stream.rows)
    assert stream.value("SELECT k FROM hidden") == 70

    c.ok(script([*TABLES, KEYED]) + HIDDEN)
    check(lambda sql: c.query(sql.replace("FROM ", "FROM " + at(c, ""))).rows)
    for name, _, _ in [*TABLES, KEYED, ("hidden", "", "")]:
        c.ok(f"ALTER TABLE {name} ADD v F32_BLOB(2); UPDATE {name} SET v = vector(json_array(k, 1));"
             f"CREATE INDEX near_{name} ON {name}(libsql_vector_idx(v))")
        found = c.query(f"SELECT id FROM vector_top_k('near_{name}', '[0, 1]', 2)")
        assert "all three names" in found.text if name == "hidden" else found.rows == [[7], [9]], name

    c.ok("CREATE TABLE bare(a NOT NULL, _rowid_, k PRIMARY KEY) WITHOUT ROWID; INSERT INTO bare VALUES (1, NULL, 2)")
    assert c.query("ALTER TABLE bare ALTER COLUMN _rowid_ TO _rowid_ NOT NULL").http != 200
    c.ok("ALTER TABLE bare ALTER COLUMN a TO a NOT NULL CHECK (a > 0)")

    c.ok("START FEED")
    then = newest(c.client())
    c.ok("".join(f"UPDATE {name} SET k = 0;" for name, _, _ in TABLES))
    assert [e["rowid"] for e in events(c.client(), after=then) if e["op"] == "update"] == [7, 9] * len(TABLES)
    check(lambda sql: c.query(sql, as_of=then).rows, TABLES)


@scenario(start=False, timeout_s=120)
def partitions_find_the_rowid(ctx):
    g = Group(ctx, partitions=1)
    g.ok(script([*TABLES, KEYED]) + "".join(f"ALTER TABLE {name} COPY TO ALL PARTITIONS;" for name, _, _ in TABLES))
    g.ok("CREATE TABLE p(k INT PRIMARY KEY, ROWID, _rowid_, oid); ALTER TABLE p PARTITION BY (k);"
         "INSERT INTO p SELECT value, 1, 2, 3 FROM generate_series(1, 80)")
    g.add(*g.start_empty())
    g.rebalance()
    check(lambda sql: g.query(sql, at=2).rows)
    path = os.path.join(ctx.directory, "copy.db")
    grizzly(g[2], "dump", "-o", path)
    with contextlib.closing(sqlite3.connect(path)) as db:
        check(db.execute)
    assert g.query("SELECT sum(rowid), sum(_rowid_), sum(oid) FROM p").rows == [[80, 160, 240]]
    for name, _, rowid in [*TABLES, KEYED]:
        g.ok(f"DELETE FROM {name} WHERE k IN (SELECT k FROM p)")
        assert g.query(f"SELECT {rowid}, k FROM {name}", at=2).rows == ROWS[1:]
