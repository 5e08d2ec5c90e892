"""Vector indexes that release 0.7.0 could write, and that are refused now."""
import os
import sqlite3

from support.backups import restored
from support.cluster import Cluster
from support.harness import Context, scenario
from support.hrana import open_stream
from support.statements import refused

UNIQUE = "CREATE UNIQUE INDEX IF NOT EXISTS near ON t(libsql_vector_idx(v))"


def start_with(ctx: Context, script: str) -> Cluster:
    """All vectors of the script have one element."""
    path = os.path.join(ctx.directory, "older.db")
    db = sqlite3.connect(path)
    db.create_function("libsql_vector_idx", 1, lambda vector: 1, deterministic=True)
    db.executescript(script)
    db.close()
    c: Cluster = restored(ctx.cluster(replicas=0), path, replicas=0)[0]
    return c


@scenario(start=False)
def a_unique_one_goes_on_working(ctx: Context) -> None:
    c = start_with(ctx, f"CREATE TABLE t(v F32_BLOB(1)); {UNIQUE}; INSERT INTO t VALUES ('[1]')")
    c.ok(f"{UNIQUE}; UPDATE t SET v = '[2]'; CREATE TABLE other(v F32_BLOB(1))")
    c.ok("CREATE INDEX near_other ON other(libsql_vector_idx(v)); INSERT INTO other SELECT * FROM t")
    refused(c, "UPDATE t SET v = '[1,2]'", "dimensions are different")
    refused(c, UNIQUE.replace("near", "second"), "without UNIQUE")
    for route in "/db/backup?vacuum", "/dump":
        copy = c.client().request("GET", route).body
        c.ok("DROP TABLE t; DROP TABLE other")
        assert "error" not in c.client().request("POST", "/db/load", copy).text
        assert c.query("SELECT id FROM vector_top_k('near', '[1]', 1)").rows == [[1]]


@scenario(start=False)
def wrong_vectors_do_not_stop_other_writes(ctx: Context) -> None:
    c = start_with(ctx, "".join(f"CREATE TABLE {table}(v F32_BLOB({length}));"
                                f"CREATE INDEX near_{table} ON {table}(libsql_vector_idx(v));"
                                for table, length in (("wrong", 2), ("short", 1), ("same", 1), ("long", 2))) +
                   "INSERT INTO short VALUES ('[1]'); INSERT INTO wrong SELECT * FROM short")
    c.wait(lambda: c.query("SELECT count(*) FROM _grizzly_libraries WHERE name GLOB 'near_*'").json.get("rows") ==
           [[4]], 20, "the rebuilt indexes")
    refused(c, "INSERT INTO wrong VALUES ('[1,2]')", "near_wrong: dimensions are different")
    c.ok("CREATE TABLE t(a UNIQUE); CREATE TABLE log(a);"
         "CREATE TRIGGER logged AFTER INSERT ON t BEGIN INSERT INTO log SELECT * FROM t; END;"
         "CREATE TRIGGER copied AFTER DELETE ON t BEGIN INSERT INTO long SELECT * FROM short; END")
    for sql in ("INSERT INTO t VALUES (1)", "INSERT INTO log SELECT * FROM t", "INSERT INTO same SELECT * FROM short",
                "CREATE VIRTUAL TABLE words USING fts5(a)", "INSERT INTO words VALUES ('a')", "DROP TABLE words"):
        c.ok(sql)
    many, counted = c.ok("INSERT INTO log SELECT * FROM generate_series(1, 600);"
                         "SELECT changes(), total_changes(), last_insert_rowid()")["results"]
    assert many["rows_affected"] == 600 and counted["rows"] == [[600, 600, 602]]
    refused(c, "INSERT OR FAIL INTO t VALUES (2), (1)", "UNIQUE")
    for number, prefix in enumerate(("/v2", "/parallel/v2", "/read-committed/v2")):
        stream = open_stream(c, prefix=prefix).run("BEGIN", f"INSERT INTO t VALUES ({number + 2})")
        assert stream.value("SELECT changes()") == 1
        stream.run("COMMIT")
    for sql in "INSERT INTO long SELECT * FROM short", "DELETE FROM t WHERE a = 1":
        refused(c, sql, "near_long: dimensions are different")
