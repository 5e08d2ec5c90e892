"""Checks and backups cover all partitions, or say that they do not."""
import contextlib
import glob
import os
import sqlite3
import urllib.request

from support.backups import back_up, back_up_in_shell, look_into
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream

SCHEMA = """
CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, n CHECK (n > 0));
CREATE TABLE b(k INT REFERENCES a, j, PRIMARY KEY (k, j));
CREATE TABLE w(k INT PRIMARY KEY REFERENCES a) WITHOUT ROWID;
CREATE TABLE c(id INTEGER PRIMARY KEY, up REFERENCES c);
CREATE VIRTUAL TABLE f USING fts5(x);
ALTER TABLE a PARTITION BY (id); ALTER TABLE b PARTITION BY (k); ALTER TABLE w PARTITION BY (k);
ALTER TABLE c COPY TO ALL PARTITIONS;
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 3000) INSERT INTO a SELECT i, 1 FROM s;
INSERT INTO b SELECT id, 0.1 FROM a; INSERT INTO w SELECT id FROM a; INSERT INTO f VALUES ('word');
"""
COUNTER = "SELECT seq FROM sqlite_sequence WHERE name = 'a'"
INTEGRITY = ["PRAGMA integrity_check", "pragma main.QUICK_CHECK(5);", "PRAGMA quick_check = 'a'",
             "SELECT * FROM pragma_integrity_check", "SELECT q.quick_check FROM pragma_quick_check('a') q"]
ORPHANS = ["PRAGMA foreign_key_check", "SELECT * FROM pragma_foreign_key_check()",
           "SELECT k.* FROM sqlite_schema s, pragma_foreign_key_check(s.name) k WHERE s.type = 'table'"]


@scenario(start=False)
def checks_cover_all_partitions(ctx):
    def check(findings, orphans, at):
        for sql in INTEGRITY:  # SQLite tests CHECK constraints only on a connection that may write
            assert g.ok("DELETE FROM a WHERE id < 0;" + sql, at=at)["results"][1]["rows"] == findings, sql
        for sql in ORPHANS:
            assert sorted(row[0] for row in g.ok(sql, at=at)["rows"]) == orphans, sql

    def has_moved():
        assert g.ok("PRAGMA foreign_key_check")["rows"] == []
        return all(p["state"] == "up" for p in g.show())

    g = Group(ctx, partitions=1)
    g.ok(SCHEMA)
    g.add(g.start_empty()[0])
    g.ok("REBALANCE PARTITIONS")
    g[1].wait(has_moved, 60, "the move", interval_s=0.001)
    g.wait_balanced()
    assert all(g.ok(sql, at=2)["rows"] == [["ok"]] for sql in INTEGRITY)
    check([["ok"]], [], 2)
    key, other = g.keys_of(2, "a", "id", 2)
    migration = g.ok("PRAGMA foreign_keys=OFF; CREATE TABLE x(y); DELETE FROM a WHERE id = %d; "
                     "INSERT INTO c VALUES (1, 9); PRAGMA foreign_key_check(w)" % key)
    assert migration["results"][-1]["rows"] == [["w", None, "a", 0]]
    g.ok("PRAGMA ignore_check_constraints=ON; UPDATE a SET n = 0 WHERE id = %d" % other)
    for at in 1, 2:
        check([["CHECK constraint failed in a"]], ["b", "c", "w"], at)
    stream = open_stream(g[1])
    stream.run("BEGIN")
    stream.run("DELETE FROM b WHERE k = %d" % key)
    assert len(stream.rows("PRAGMA foreign_key_check")) == 2
    stream.run("COMMIT")
    assert g.ok("SELECT count(*) FROM pragma_foreign_key_check")["rows"] == [[2]]
    g.query("CREATE TEMP TABLE t AS %s; SELECT * FROM t" % ORPHANS[1]).must_fail(403, "FORBIDDEN")
    assert g.explain(ORPHANS[0]) == [("split", "1,2")]
    done = g[1].command("scrub")
    assert done.returncode == 0 and "node1: intact" in done.stdout and "partition 2 at" in done.stdout, done


@scenario(start=False)
def a_backup_has_all_rows_or_names_its_partition(ctx):
    def download(path):
        request = urllib.request.Request("http://%s:%d%s" % (g[2].address, g[2].port, path),
                                         headers={"Authorization": "Bearer " + g[2].token})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as r, open(file, "wb") as f:
            f.write(r.read())
            return r.headers["Grizzly-Partition"]

    g = Group(ctx)
    g.ok(SCHEMA)
    g.ok("ANALYZE")
    assert "only partition 2" in g.ok("VACUUM", at=2)["message"]
    last = next(i for i in range(3001, 4000) if g.explain("SELECT * FROM a WHERE id = ?", [i]) == [("one", "2")])
    g.ok("INSERT INTO a VALUES (%d, 1); DELETE FROM a WHERE id > 3000" % last)
    for sql in COUNTER, "SELECT sqlite_sequence.seq FROM a, main.sqlite_sequence WHERE id = 1", "SELECT (%s)" % COUNTER:
        assert g.ok(sql)["rows"] == [[last]], sql
    file = os.path.join(ctx.directory, "backup.db")
    assert download("/db/backup") is None
    with contextlib.closing(sqlite3.connect(file)) as db:
        assert db.execute("SELECT count(*), max(j), x FROM f('word'), a JOIN b ON k = id JOIN w USING (k)"
                          ).fetchall() == [(3000, 0.1, "word")]
        assert db.execute(COUNTER).fetchall() == [(last,)]
    g.ok("UPDATE sqlite_sequence SET seq = (SELECT max(id) FROM a) WHERE name = 'a'")
    assert g.ok(COUNTER)["rows"] == [[3000]]
    g.ok("CREATE TABLE o(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO o VALUES (1)")
    assert g.ok("DELETE FROM sqlite_sequence WHERE name IN (SELECT name FROM sqlite_schema)")["rows_affected"] == 2
    assert g.ok("SELECT * FROM sqlite_sequence")["rows"] == []
    for path in "/backup", "/backup?slow", "/backup?noleader", "/backup?partition=1", "/backup?partition":
        assert "--all-partitions" in g[2].client().request("GET", path).must_fail(400, "BAD_REQUEST")["message"]
    assert download("/backup?partition=2") == "2"
    assert download("/backup?slow&") == "2"  # as the last release asks for its upload
    os.unlink(file)
    back_up_in_shell(g[2], g[2].master(), file).check_returncode()
    assert look_into(file, "SELECT count(*) FROM a") == [(3000,)]

    def back_up_alone(*options):
        for wrong, advice in ([], "--partition 2"), (["--partition", "1"], "this is partition 2"):
            done = g[2].command("backup", "--to", file + "2", *options, *wrong)
            assert done.returncode == 2 and advice in done.stderr and not glob.glob(file + "2*"), done
        assert back_up(g[2], file, "--force", "--partition", "2", *options).stderr == ""

    back_up_alone()
    g[1].stop()
    assert "partition 1" in g[2].client().request("GET", "/db/backup").message
    g[2].stop()
    back_up_alone("--offline")
