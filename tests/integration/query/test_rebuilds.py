"""A table rebuild keeps the rows of other tables, and every other DROP TABLE does what it does in SQLite."""
import json
import os
import sqlite3

from support import backups, certs, feed, tokens
from support.feed_copy import Copy
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, transaction

SCHEMA = """
CREATE TABLE p(id INTEGER PRIMARY KEY, code TEXT COLLATE NOCASE UNIQUE, up REFERENCES p ON DELETE CASCADE);
CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES P ON DELETE CASCADE);
CREATE TABLE grandchild(c REFERENCES c ON DELETE CASCADE);
CREATE TABLE nulled(code REFERENCES p(code) ON DELETE SET NULL, p REFERENCES p ON DELETE SET DEFAULT);
CREATE TABLE log(id);
CREATE TRIGGER logs AFTER DELETE ON c BEGIN INSERT INTO log VALUES (old.id); END;
INSERT INTO p VALUES (1, 'a', NULL), (2, 'b', 1); INSERT INTO c VALUES (1, 1), (2, 2), (3, NULL);
INSERT INTO grandchild VALUES (1), (3); INSERT INTO nulled VALUES ('A', 2), ('an old orphan', NULL);
"""
STRICT_CHILD = """
CREATE TABLE strict(a REFERENCES p ON DELETE RESTRICT, b REFERENCES p, c REFERENCES p DEFERRABLE INITIALLY DEFERRED);
INSERT INTO strict VALUES (1, 1, 2)
"""
TABLES = "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY 1"
COLUMNS = "(id INTEGER PRIMARY KEY, code TEXT COLLATE NOCASE NOT NULL UNIQUE, up REFERENCES p ON DELETE CASCADE)"
CREATE, CREATE_AGAIN = "CREATE TABLE p2" + COLUMNS, "CREATE TABLE p" + COLUMNS
COPY, DROP, RENAME = "INSERT INTO p2 SELECT * FROM p", "DROP TABLE p", "ALTER TABLE p2 RENAME TO p"
BACKUP, SET_ASIDE = "CREATE TABLE old AS SELECT * FROM p", "ALTER TABLE p RENAME TO old"
COPY_BACK = [CREATE_AGAIN, "INSERT INTO p SELECT * FROM old", "DROP TABLE old"]
CHILDLESS = "CREATE TABLE p(id INTEGER PRIMARY KEY, name)"
ADD_CHILD = ["CREATE TABLE tag(p REFERENCES p ON DELETE CASCADE)", "INSERT INTO tag SELECT id FROM p"]
REBUILDS = [
    [CREATE, COPY, DROP, RENAME] * 2,
    [CREATE.replace("up ", "renamed "), "WITH x AS (SELECT * FROM main.[P]) REPLACE INTO `P2` SELECT * FROM x",
     "/**/ drop table if exists MAIN.'P'", RENAME],
    [CREATE, "INSERT INTO p2 VALUES (9, 'z', NULL)", "CREATE VIEW v AS SELECT * FROM p",
     "INSERT INTO p2(id, code, up) SELECT * FROM v", "DROP VIEW v", DROP, RENAME],
    [BACKUP, DROP, *COPY_BACK],
    [BACKUP.replace("TABLE", "TEMP TABLE"), DROP, *COPY_BACK],
    [SET_ASIDE, *COPY_BACK],
    [CREATE, COPY, SET_ASIDE, RENAME, "DROP TABLE old"],
    [CREATE, COPY, "SAVEPOINT s", DROP, "ROLLBACK TO s", DROP, "RELEASE s", RENAME],
    ["CREATE TABLE c2(id INTEGER PRIMARY KEY, p REFERENCES p ON DELETE CASCADE)", "INSERT INTO c2 SELECT * FROM c",
     "ALTER TABLE grandchild ADD p REFERENCES p ON DELETE CASCADE", CREATE, COPY, DROP, "DROP TABLE c", RENAME,
     "ALTER TABLE c2 RENAME TO c"],
]
PLAIN_DROPS = [
    [DROP],
    [DROP, CREATE_AGAIN],
    [BACKUP, DROP],
    [BACKUP, DROP, "DROP TABLE nulled"],
    [BACKUP, "DROP TABLE old", DROP, CREATE_AGAIN],
    [CREATE, "SAVEPOINT s", COPY, "ROLLBACK TO s", "RELEASE s", DROP, CREATE_AGAIN],
    [BACKUP, "SAVEPOINT s", DROP, "ROLLBACK TO s", "RELEASE s"],
    ["CREATE TABLE d(p REFERENCES p ON DELETE CASCADE)", "INSERT INTO d SELECT id FROM p", DROP, CREATE_AGAIN],
    ["INSERT INTO log VALUES (0)", "INSERT INTO log SELECT id FROM p", DROP, CREATE_AGAIN],
]


def reset(c, schema=SCHEMA):
    c.ok("PRAGMA foreign_keys=OFF;" + "".join("DROP TABLE %s;" % name for name, in c.query(TABLES).rows) + schema)


def contents(rows):
    return {name: sorted(map(list, rows("SELECT * FROM " + name)), key=str) for name, in list(rows(TABLES))}


def assert_like_sqlite(c, sqls, foreign_keys="OFF", schema=SCHEMA):
    db = sqlite3.connect(":memory:")
    db.executescript(";".join([schema, "PRAGMA foreign_keys=" + foreign_keys, *sqls]))
    assert contents(lambda sql: c.query(sql).rows) == contents(db.execute)
    db.close()


def routes(c):
    """Each of these functions runs a list of statements as one transaction."""
    def post(path, body):
        answer = c.client().request("POST", path, body)
        assert answer.http == 200 and "error" not in answer.text, answer

    def batch(sqls):
        assert not any(open_stream(c).ask(transaction(*sqls))["result"]["step_errors"])

    return [lambda sqls: c.ok(";".join(sqls)),
            lambda sqls: open_stream(c).run("BEGIN", *sqls, "COMMIT"),
            lambda sqls: open_stream(c).run("BEGIN CONCURRENT", *sqls, "COMMIT"),
            lambda sqls: c.ok(statements=[{"sql": sql} for sql in ["BEGIN", *sqls, "COMMIT"]]),
            lambda sqls: open_stream(c).ask({"type": "sequence", "sql": ";".join(["BEGIN", *sqls, "COMMIT"])}),
            lambda sqls: post("/db/execute?transaction", json.dumps(sqls)),
            lambda sqls: post("/db/load", ";".join(sqls)),
            batch]


@scenario(long=True)
def a_rebuild_in_a_transaction_keeps_all_children(c):
    for sqls in REBUILDS:
        for run in routes(c):
            reset(c, SCHEMA + STRICT_CHILD)
            run(sqls)
            assert_like_sqlite(c, sqls, schema=SCHEMA + STRICT_CHILD)
            c.query("DELETE FROM p").must_fail(409, "CONSTRAINT")


@scenario(start=False)
def rebuilds_work_after_a_restore_with_tls_and_the_feed(ctx):
    first, path = certs.serve(ctx), os.path.join(ctx.directory, "backup.db")
    first.ok("START FEED")
    reset(first)
    backups.back_up(first, path)
    c = ctx.cluster(settings={"tls": {key: os.path.join(first.data_dir, name) for key, name in certs.FILES.items()},
                              "query": {"memory_bytes_max": 16 << 20}})
    c.tls = first.tls
    assert backups.restore(c, path).returncode == 0
    c.start()
    assert feed.show_feed(c)["state"] == "on"
    greedy = "SELECT " + ", ".join("zeroblob(%d) || id" % (5000000 + i) for i in range(100)) + " FROM c"
    assert "memory_bytes_max" in c.query(";".join([CREATE, COPY, DROP, greedy, RENAME])).message
    for run in routes(c):
        run(REBUILDS[0])
        assert_like_sqlite(c, [])


@scenario()
def other_drops_run_their_actions(c):
    for sqls in PLAIN_DROPS:
        for run in routes(c)[:3]:
            reset(c)
            run(sqls)
            assert_like_sqlite(c, sqls, "ON")
    for key in ("", "ON DELETE RESTRICT", "DEFERRABLE INITIALLY DEFERRED"):
        reset(c, SCHEMA + "CREATE TABLE d(p REFERENCES p %s); INSERT INTO d VALUES (1)" % key)
        c.query(BACKUP + ";" + DROP).must_fail(409, "CONSTRAINT")


@scenario()
def the_feed_reports_only_the_actions_that_ran(c):
    c.ok("START FEED")
    copy, after = Copy(), feed.newest(c.client())
    for sqls in (REBUILDS[0], REBUILDS[3], [BACKUP, DROP]):
        for run in routes(c)[:2]:
            reset(c)
            run(sqls)
            for line in feed.changes(c.client(), after=after):
                copy.apply(line)
            after = feed.newest(c.client())
            assert contents(copy.rows) == contents(lambda sql: c.query(sql).rows)


@scenario(replicas=0)
def the_feed_marks_the_rows_of_a_rename(c):
    c.ok("START FEED")
    c.ok("CREATE TABLE a(id INTEGER PRIMARY KEY); CREATE TABLE taken(n)")
    s = open_stream(c).run("BEGIN", "INSERT INTO a VALUES (1)", "ALTER TABLE a RENAME TO b")
    with fails("SQLITE_ERROR"):
        s.run("ALTER TABLE b RENAME TO taken")
    s.run("DELETE FROM b", "COMMIT")
    rows = [(e["op"], e["table"], e.get("renamed")) for e in feed.events(c.client(), after="oldest") if "table" in e]
    assert rows == [("insert", "a", None), ("delete", "a", True), ("insert", "b", True), ("delete", "b", None)]


@scenario()
def a_rebuild_that_loses_a_parent_cannot_commit(c):
    reset(c)
    sqls = [CREATE, COPY + " WHERE id = 1", DROP, RENAME]
    c.query(";".join(sqls)).must_fail(409, "CONSTRAINT")
    s = open_stream(c).run("BEGIN", *sqls)
    with fails("SQLITE_CONSTRAINT", "lacks rows"):
        s.run("COMMIT")
    s.run("INSERT INTO p VALUES (2, 'b', 1)", "COMMIT")
    assert_like_sqlite(c, [])
    for more in [], ["ALTER TABLE q RENAME TO r"], [CREATE_AGAIN]:
        refused = c.query(";".join([*sqls, "ALTER TABLE p RENAME TO q", *more]))
        assert "lacks rows" in refused.must_fail(409, "CONSTRAINT")["message"]
    c.ok("CREATE TABLE mismatched(a REFERENCES p(up))")     # SQLite cannot check this child, but the others
    assert not c.query(";".join(sqls)).ok
    if c.ctx.tables is None:
        c.ok(";".join([CREATE, COPY, DROP, RENAME]))


@scenario(replicas=0)
def copying_the_rows_back_hides_no_violation(c):
    """While SQLite counts a violation, it subtracts one for each child that gets its parent."""
    schema = SCHEMA + """
        CREATE TABLE codes(code TEXT PRIMARY KEY); INSERT INTO codes VALUES ('b');
        CREATE TABLE late(code REFERENCES codes DEFERRABLE INITIALLY DEFERRED);"""
    orphan, refers = "INSERT INTO late VALUES ('z')", CREATE_AGAIN.replace("UNIQUE", "UNIQUE REFERENCES codes")
    trigger = "CREATE TRIGGER added AFTER INSERT ON p BEGIN INSERT INTO log VALUES (new.id); END"
    deferred = refers.replace("codes", "codes DEFERRABLE INITIALLY DEFERRED")
    fill, mend = "INSERT INTO p SELECT * FROM old", "INSERT INTO codes VALUES ('a')"
    for sqls in ([BACKUP, DROP, refers, fill], [BACKUP, DROP, refers, trigger, fill], [BACKUP, DROP, deferred, fill],
                 [BACKUP, DROP, refers, fill, "ALTER TABLE p RENAME TO q"], [orphan, BACKUP, DROP, *COPY_BACK],
                 [BACKUP, DROP, deferred, fill, mend, orphan]):
        reset(c, schema)
        assert c.query(";".join(sqls)).code == "CONSTRAINT", sqls
        s = open_stream(c)
        with fails("SQLITE_CONSTRAINT"):
            s.run("BEGIN", *sqls, "COMMIT")
        s.run("ROLLBACK")
    for table in (refers, deferred) if c.ctx.tables is None else ():    # in a group, the copy lacks its partitioning
        reset(c, schema)
        s = open_stream(c).run("BEGIN", BACKUP, DROP, table, mend)
        assert s.rows(fill + " RETURNING id") == [(1,), (2,)]
        s.run("COMMIT")
        assert c.query("SELECT count(*) FROM c").value == 3


@scenario(replicas=0)
def no_write_before_the_rows_are_back_hides_a_violation(c):
    schema = """
        CREATE TABLE p(id INTEGER PRIMARY KEY, code); CREATE TABLE codes(code PRIMARY KEY);
        CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED); CREATE TABLE eager(p REFERENCES p);
        CREATE TABLE late(code REFERENCES codes DEFERRABLE INITIALLY DEFERRED); CREATE TABLE log(code REFERENCES codes);
        INSERT INTO p VALUES (1, 'a'), (2, 'b'); INSERT INTO c VALUES (1), (2); INSERT INTO eager VALUES (1), (2);"""
    create, orphan = "CREATE TABLE p(id INTEGER PRIMARY KEY, code)", "INSERT INTO late VALUES ('z')"
    fill, values = "INSERT INTO p SELECT * FROM old", "INSERT INTO p VALUES (1, 'a'), (2, 'b')"
    trigger = "CREATE TRIGGER added BEFORE INSERT ON p BEGIN INSERT INTO log VALUES (%s); END"
    for sqls in ([create, orphan, values], [create.replace("code", "code REFERENCES codes"), values],
                 [create, trigger % "new.code", fill], [create, orphan, "DELETE FROM c", fill],
                 [create, orphan, "DROP TABLE c", fill], [create, "INSERT INTO p VALUES (3, 'a'), (4, 'b')", orphan,
                                                          "UPDATE p SET id = id - 2"]):
        reset(c, schema)
        s = open_stream(c)
        with fails("SQLITE_CONSTRAINT"):
            s.run("BEGIN", BACKUP, DROP, *sqls, "COMMIT")
        s.run("ROLLBACK")
    if c.ctx.tables is not None:    # in a group, the copy lacks its partitioning
        return
    for older, sqls in (("", [create, "INSERT INTO c VALUES (1)", fill]),
                        ("", [create, fill, "INSERT INTO c VALUES (9)", "INSERT INTO p SELECT 9, 'c'"]),
                        (orphan, [create, trigger % "NULL", fill]), (orphan, [create, values])):
        reset(c, schema + older)
        open_stream(c).run("BEGIN", BACKUP, DROP, *sqls, "COMMIT")


@scenario(replicas=0)
def the_parents_index_may_follow_the_rows_that_are_copied_back(c):
    table, index = "CREATE TABLE p(id INTEGER PRIMARY KEY, code)", "CREATE UNIQUE INDEX codes ON p(code)"
    c.ok(";".join([table, index, "CREATE TABLE c(code REFERENCES p(code) ON DELETE CASCADE)",
                   "INSERT INTO p VALUES (1, 'a'); INSERT INTO c VALUES ('a')"]))
    c.ok(";".join([table.replace(" p(", " old("), "INSERT INTO old SELECT * FROM p", DROP, table,
                   "INSERT INTO p SELECT * FROM old", index]))
    assert c.query("SELECT id FROM p JOIN c USING (code)").value == 1


@scenario(quick=True)
def a_drop_alone_after_the_copy_is_refused(c):
    reset(c)
    results = open_stream(c).pipeline(*map(execute, (CREATE, COPY, DROP)))
    assert '"c"' in results[2]["error"]["message"]
    for sql in (DROP, "BEGIN; DROP TABLE p; COMMIT"):
        c.query(sql).must_fail(409, "CONSTRAINT")
    c.ok(DROP + ";" + RENAME)
    open_stream(c).run(SET_ASIDE, *COPY_BACK)
    assert_like_sqlite(c, [])
    sqls = [BACKUP, "DELETE FROM p", DROP]
    open_stream(c).run(*sqls)
    assert_like_sqlite(c, sqls, "ON")


@scenario()
def independent_statements_lose_no_child_if_the_rename_fails(c):
    reset(c)
    sqls = [CREATE, COPY, DROP, "ALTER TABLE p2 RENAME TO log"]
    results = c.client().request("POST", "/db/execute", json.dumps(sqls)).json["results"]
    assert ["error" in result for result in results] == [False, False, True, True]
    assert_like_sqlite(c, sqls[:2])


@scenario()
def a_failover_before_the_transaction_loses_no_child(c):
    reset(c)
    c.ok(CREATE + ";" + COPY)
    c.kill(c.master())
    c.query(DROP).must_fail(409, "CONSTRAINT")
    s = open_stream(c).run("DELETE FROM p2", "BEGIN CONCURRENT", COPY)
    c.ok("INSERT INTO log VALUES (7)")  # The open transaction is replayed after this write.
    s.run(DROP, RENAME, "COMMIT")
    assert_like_sqlite(c, ["INSERT INTO log VALUES (7)"])


@scenario(replicas=0)
def a_drop_after_a_restart_finishes_the_rebuild(c):
    reset(c)
    s = open_stream(c).run(SET_ASIDE, *COPY_BACK[:2])
    assert s.rows("SELECT changes(), total_changes(), last_insert_rowid()") == [(2, 2, 2)]
    c.stop()
    c.start()
    c.ok(COPY_BACK[2])
    assert_like_sqlite(c, [])


@scenario(replicas=0, long=True)
def only_a_table_with_the_keys_is_a_copy(c):
    summaries = ["count(*) FROM p", "max(id), 2 * sum(p.id) FROM p", "up, count(id) FROM p WHERE id > 0 GROUP BY up",
                 "* FROM c WHERE id IN (SELECT id FROM p)", "* FROM (SELECT count(*) FROM p) AS x",
                 "* FROM (WITH x AS (SELECT count(*) FROM p) SELECT * FROM x)"]
    if c.ctx.tables is None:  # A group counts any copy of rows.
        summaries.append("DISTINCT up FROM p")
    for select in summaries:
        reset(c)
        sqls = ["CREATE TABLE summary AS SELECT " + select, DROP]
        open_stream(c).run(*sqls)
        assert_like_sqlite(c, sqls, "ON")
    reset(c)
    for sql in ("CREATE TABLE t1 AS SELECT (SELECT 1 FROM c), CAST(id AS TEXT) AS renamed FROM p",
                "CREATE TABLE t2 AS SELECT min(rowid) FROM p GROUP BY up",
                "CREATE TABLE t3 AS SELECT 1, x.* FROM p x",
                "CREATE TABLE t4 (id INTEGER PRIMARY KEY, up); INSERT INTO t4(up) SELECT up FROM p",
                "CREATE TABLE t5 (n INTEGER PRIMARY KEY, boss); INSERT INTO t5(boss) SELECT up FROM p",
                "CREATE TABLE t6 AS WITH x AS (SELECT * FROM p) SELECT * FROM x"):
        c.ok(sql)
        c.query(DROP).must_fail(409, "CONSTRAINT")
        c.ok("DROP TABLE " + sql.split()[2])


@scenario(replicas=0)
def a_child_that_is_newer_than_the_copy_keeps_its_rows(c):
    c.ok(CHILDLESS + "; INSERT INTO p VALUES (1, 'a'), (2, 'b')")
    open_stream(c).run(CHILDLESS.replace("p(", "p2("), COPY, *ADD_CHILD)
    c.query(DROP).must_fail(409, "CONSTRAINT")
    assert c.query("SELECT count(*) FROM tag").value == 2


@scenario(replicas=0)
def a_rebuild_in_a_transaction_may_generate_the_keys_again(c):
    s = open_stream(c).run(CHILDLESS, "INSERT INTO p VALUES (1, 'a'), (2, 'b')", *ADD_CHILD)
    s.run("BEGIN", "CREATE TEMP TABLE names AS SELECT name FROM p ORDER BY id", DROP, CHILDLESS,
          "INSERT INTO p(name) SELECT name FROM names", "COMMIT")
    assert c.query("SELECT name FROM tag JOIN p ON id = p ORDER BY 1").rows == [["a"], ["b"]]


@scenario(tsan=True)
def a_dry_run_knows_the_copy(c):
    reset(c)
    c.ok(CREATE + ";" + COPY)
    c.ok(";".join([DROP, "SELECT length(randomblob(2e6))", RENAME]))  # A large value causes a dry run.
    assert tokens.metric(c, c.master(), "write_trials_total") == 1
    assert_like_sqlite(c, [])


@scenario(start=False)
def a_rebuild_in_a_group_works_or_is_refused(ctx):
    g = Group(ctx)
    create = "CREATE TABLE p2(id INT PRIMARY KEY)"
    for way in (None, "PARTITION BY (id)", "COPY TO ALL PARTITIONS"):
        def spread(table, how=way):
            return ["ALTER TABLE %s %s" % (table, how)] if way else []

        g.ok(";".join(["CREATE TABLE p(id INT PRIMARY KEY)", *spread("p"),
                       "CREATE TABLE c(id INT PRIMARY KEY REFERENCES p ON DELETE CASCADE)",
                       *spread("c", "PARTITION BY (id)")]))
        g.ok("INSERT INTO p SELECT value FROM generate_series(1, 20)")
        g.ok("INSERT INTO c VALUES (?)", g.keys_of(2, "c", "id") if way else [1])
        sqls = [create, *spread("p2"), COPY, DROP, RENAME]
        g.ok(";".join(sqls))
        open_stream(g[2]).run(*sqls[:-3], "BEGIN", *sqls[-3:], "COMMIT")
        again = [create.replace("p2", "p"), *spread("p"), *COPY_BACK[1:]]
        assert g.query(";".join([SET_ASIDE, *again])).code == "CONSTRAINT"
        out = ["CREATE TABLE old(id)", "INSERT INTO old SELECT * FROM p", DROP]
        # A copy without a primary key can be a reference table, but cannot be partitioned.
        assert g.query(";".join(out + again)).code == ("CONSTRAINT" if way == "PARTITION BY (id)" else None)
        for first in ([create], [create, *spread("p2")]):
            with fails("SQLITE_CONSTRAINT", '"c"'):
                open_stream(g[1]).run(*first, COPY, DROP)
            g.ok("DROP TABLE p2")
        assert g.query("SELECT count(*) FROM c").value == 1
        g.ok(BACKUP + ";" + DROP)
        assert g.query("SELECT count(*) FROM c").value == 0
        g.ok("DROP TABLE c; DROP TABLE old")
