"""A full-text table does not make a healthy database look corrupt."""
import os
import pathlib
import sqlite3
import subprocess

from support import backups
from support.buckets import Archive
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream
from support.s3_mock import S3Mock

CHECKS = ("PRAGMA integrity_check", "PRAGMA main.QUICK_CHECK(f)", "SELECT * FROM pragma_integrity_check",
          "SELECT * FROM pragma_quick_check()")
TABLES = """CREATE VIRTUAL TABLE f USING fts5(x); CREATE VIRTUAL TABLE terms USING fts5vocab(f, row);
            CREATE VIRTUAL TABLE "no ""rows" USING FTS5(x, content='', columnsize=0)"""
INSERTS = """INSERT INTO f VALUES ('bear {0}'); INSERT INTO "no ""rows"(rowid, x) VALUES ({0}, 'cub {0}')"""


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def checks_between_writes_pass_in_a(ctx, partitions):
    c = ctx.cluster(replicas=0).start()
    Group(ctx, partitions, first=c)
    c.ok(TABLES)
    stream = open_stream(c)
    for n, sql in enumerate(CHECKS * 4):
        c.ok(INSERTS.format(n))
        assert c.query(sql).rows == [["ok"]]
        c.ok(INSERTS.format(100 + n))
        assert stream.value(sql) == "ok"


@scenario(replicas=0)
def stale_external_content_is_the_clients_error(c):
    c.ok("CREATE TABLE t(x); CREATE VIRTUAL TABLE f USING fts5(x, content=t); INSERT INTO t VALUES ('a'); "
         "INSERT INTO f(f) VALUES ('rebuild'); DELETE FROM t; INSERT INTO t(rowid, x) VALUES (2, 'b c d')")
    statements = ("SELECT x FROM f('a')", "INSERT INTO f(f, rank) VALUES ('integrity-check', 1)", "DELETE FROM f")
    for sql in statements:
        assert "'rebuild'" in c.query(sql).must_fail(400, "SQL_ERROR")["message"]
    c.ok("INSERT INTO f(f) VALUES ('rebuild')")
    for sql in statements:
        c.ok(sql)


@scenario(start=False)
def a_backup_with_stale_tables_is_verified_restored_and_loaded(ctx):
    archive = Archive(ctx, S3Mock(ctx))
    c = archive.cluster().start()
    c.ok("CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES ('bear'); "
         "CREATE TABLE t AS SELECT 'a' AS x; CREATE VIRTUAL TABLE g USING fts4(x, content=t)")
    c.ok("CREATE VIRTUAL TABLE orphan USING fts4(x, content=dropped)")
    archive.back_up(c)
    path = pathlib.Path(ctx.directory, "backup.db")
    path.write_bytes(c.client().request("GET", "/db/backup").body)
    for words in (["archive", "verify", "--data-dir", c.data_dir],
                  ["restore", "--from", path, "--data-dir", archive.directory]):
        done = subprocess.run([c.supervisor_bin, *words], capture_output=True, text=True, env=c.environment())
        assert done.returncode == 0 and "'rebuild'" in done.stderr, done
    assert c.client().request("POST", "/db/load", path.read_bytes()).json == {"results": []}
    assert c.query("SELECT x FROM f('bear')").rows == [["bear"]]
    assert c.query("PRAGMA integrity_check").rows != [["ok"]]
    c.ok("INSERT INTO f(f) VALUES ('rebuild'); INSERT INTO g(g) VALUES ('rebuild'); DROP TABLE orphan")
    c.check_integrity()


@scenario(replicas=1)
def a_read_finds_the_rows_that_violate_a_check(c):
    """SQLite drops the CHECK constraints from the schema of a read-only connection."""
    c.ok("CREATE TABLE f(a CHECK (a > 0)); PRAGMA ignore_check_constraints=ON; INSERT INTO f VALUES (-1)")
    for sql in CHECKS:
        for node in "node1", "node2":
            assert c.query(sql, node=node).rows == [["CHECK constraint failed in f"]]
        assert open_stream(c).value(sql) == "CHECK constraint failed in f"


@scenario(start=False)
def a_check_with_an_unknown_function_does_not_stop_the_others(ctx):
    path = os.path.join(ctx.directory, "foreign.db")
    db = sqlite3.connect(path)
    db.create_function("mine", 1, abs)
    db.executescript("CREATE TABLE f(a CHECK (mine(a))); INSERT INTO f VALUES (1); CREATE TABLE g(a CHECK (a > 0))")
    db.close()
    c = ctx.cluster(replicas=0)
    assert backups.restore(c, path).returncode == 0
    c.start()
    for sql in CHECKS:
        assert c.query(sql).rows == [["ok"]]
        assert open_stream(c).value(sql) == "ok"
        c.query("INSERT INTO g VALUES (1);" + sql + "; INSERT INTO g VALUES (0)").must_fail(409, "CONSTRAINT")


@scenario(replicas=0, cases={module: [module] for module in ("fts3", "fts4", "fts5")})
def an_undone_create_leaves_no_terms_in(c, module):
    """The new table buffers its terms, and the old one has shadow tables of the same names."""
    create = "CREATE VIRTUAL TABLE f USING %s(x); INSERT INTO f VALUES ('%%s');" % module
    replace = "DROP TABLE f; /* anew */ " + create % "ghost"
    c.query(create % "ghost" + "SELECT missing").must_fail(400, "SQL_ERROR")
    c.ok(create % "bear")
    c.query(replace + "SELECT missing").must_fail(400, "SQL_ERROR")
    c.ok("BEGIN;" + replace + "ROLLBACK")
    open_stream(c).run("BEGIN", "SAVEPOINT s", *replace.split(";")[:-1], "ROLLBACK TO s", "COMMIT")
    for term, rows in ("ghost", []), ("bear", [["bear"]]):
        assert c.query("SELECT x FROM f WHERE f MATCH ?", [term]).rows == rows
    c.ok("INSERT INTO f(f) VALUES ('integrity-check')")
