"""DROP TABLE never changes the rows of other tables. It commits only if these still have their parents."""
import json
import os
import sqlite3

from support import backups, certs, feed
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
FILL = "INSERT INTO p VALUES (1, 'a', NULL), (2, 'b', 1)"
CHILDLESS = "CREATE TABLE p(id INTEGER PRIMARY KEY, name)"
ADD_CHILD = ["CREATE TABLE tag(p REFERENCES p ON DELETE CASCADE)", "INSERT INTO tag SELECT id FROM p"]
REBUILDS = [
    [CREATE, COPY, DROP, RENAME] * 2,
    [CREATE.replace("up ", "renamed "), "WITH x AS (SELECT * FROM main.[P]) REPLACE INTO `P2` SELECT * FROM x",
     "/**/ drop table if exists MAIN.'P'", RENAME],
    [CREATE, "INSERT INTO p2 VALUES (9, 'z', NULL)", "CREATE VIEW v AS SELECT * FROM p",
     "INSERT INTO p2(id, code, up) SELECT * FROM v", "DROP VIEW v", DROP, RENAME],
    [BACKUP, DROP, *COPY_BACK],
    [DROP, CREATE_AGAIN, FILL],
    [CREATE, FILL.replace(" p ", " p2 "), DROP, RENAME],
    [BACKUP.replace("TABLE", "TEMP TABLE"), DROP, *COPY_BACK],
    [SET_ASIDE, *COPY_BACK],
    [CREATE, COPY, SET_ASIDE, RENAME, "DROP TABLE old"],
    [CREATE, COPY, "SAVEPOINT s", DROP, "ROLLBACK TO s", DROP, "RELEASE s", RENAME],
    ["CREATE TABLE c2(id INTEGER PRIMARY KEY, p REFERENCES p ON DELETE CASCADE)", "INSERT INTO c2 SELECT * FROM c",
     "ALTER TABLE grandchild ADD p REFERENCES p ON DELETE CASCADE", CREATE, COPY, DROP, "DROP TABLE c", RENAME,
     "ALTER TABLE c2 RENAME TO c"],
]
ORPHANING_DROPS = [
    [DROP],
    [DROP, CREATE_AGAIN],
    [BACKUP, DROP, "DROP TABLE nulled"],
    [SET_ASIDE, "DROP TABLE old"],
    [SET_ASIDE, CREATE_AGAIN, "DROP TABLE old"],
    [DROP, CREATE_AGAIN, DROP],
    [DROP, CREATE_AGAIN, SET_ASIDE, "DROP TABLE old"],
]
DROP_CHILDREN = ["DROP TABLE grandchild", "DROP TABLE c", "DROP TABLE nulled"]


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


@scenario(replicas=0)
def a_drop_that_leaves_orphans_is_refused(c):
    reset(c)
    for sqls in ORPHANING_DROPS:
        c.query(";".join(sqls)).must_fail(409, "CONSTRAINT")
        for begin in "BEGIN", "BEGIN CONCURRENT":
            s = open_stream(c).run(begin, *sqls)
            with fails("SQLITE_CONSTRAINT", '"c"'):
                s.run("COMMIT")
            s.run("ROLLBACK")
        assert_like_sqlite(c, [])


@scenario(replicas=0)
def the_ways_out_of_a_refused_drop_work(c):
    reset(c)
    message = c.query(DROP).must_fail(409, "CONSTRAINT")["message"]
    for advice, sqls, foreign_keys in (("children first", [*DROP_CHILDREN, DROP], "OFF"),
                                       ("or with it", ["BEGIN", DROP, *DROP_CHILDREN[::-1], "COMMIT"], "OFF"),
                                       ("DELETE its rows first (that cascades)", ["DELETE FROM p", DROP], "ON"),
                                       ("PRAGMA foreign_keys=OFF", ["PRAGMA foreign_keys=OFF", DROP], "OFF")):
        assert advice in message
        reset(c)
        open_stream(c).run(*sqls)
        assert_like_sqlite(c, sqls, foreign_keys)


@scenario(replicas=0)
def a_drop_takes_the_deferred_violations_of_its_rows_along(c):
    c.ok("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE leaf(c REFERENCES c);"
         "CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p DEFERRABLE INITIALLY DEFERRED)")
    c.ok("INSERT INTO c VALUES (1, 7); DROP TABLE c")
    assert c.query(TABLES).rows == [["leaf"], ["p"]]


@scenario(replicas=0)
def a_deferred_violation_does_not_pass_for_an_older_orphan(c):
    create = "CREATE TABLE p(id INTEGER PRIMARY KEY)"
    c.ok(create + "; CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED);"
         "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)")
    s = open_stream(c).run("BEGIN", "INSERT INTO c VALUES (5)", DROP, create, "INSERT INTO p VALUES (1)")
    with fails("SQLITE_CONSTRAINT"):
        s.run("COMMIT")
    s.run("ROLLBACK")
    assert c.query("SELECT * FROM c").rows == [[1]]


@scenario(replicas=0)
def a_drop_of_a_temporary_table_deletes_no_child(c):
    s = open_stream(c).run("BEGIN", "CREATE TEMP TABLE p(id INTEGER PRIMARY KEY)", "INSERT INTO p VALUES (1)",
                           "CREATE TEMP TABLE c(p REFERENCES p ON DELETE CASCADE)", "INSERT INTO c VALUES (1)")
    with fails("SQLITE_CONSTRAINT", "Drop the children first"):
        s.run(DROP)
    assert s.rows("SELECT * FROM c") == [(1,)]
    s.run("DROP TABLE c", DROP, "COMMIT")


@scenario(start=False)
def the_notes_that_an_older_release_has_stored_are_ignored(ctx):
    path = os.path.join(ctx.directory, "old.db")
    db = sqlite3.connect(path)
    db.executescript(SCHEMA + "CREATE TABLE _grizzly_rebuilds(is_copy, name, other, position, time);"
                              "INSERT INTO _grizzly_rebuilds VALUES (1, 'p', 'p2', 0, unixepoch())")
    db.close()
    c = ctx.cluster(replicas=0)
    assert backups.restore(c, path).returncode == 0
    c.start()
    c.ok(";".join(REBUILDS[0]))
    assert c.query("SELECT count(*) FROM c").value == 3


@scenario()
def the_feed_reports_no_actions_of_a_drop(c):
    c.ok("START FEED")
    copy, after = Copy(), feed.newest(c.client())
    for sqls in (REBUILDS[0], REBUILDS[3], [DROP, *DROP_CHILDREN]):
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
    with fails("SQLITE_CONSTRAINT", "in one transaction"):
        open_stream(c).run(SET_ASIDE, *COPY_BACK)
    assert c.query("SELECT count(*) FROM c").value == 3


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
def a_rebuild_in_a_transaction_may_generate_the_keys_again(c):
    s = open_stream(c).run(CHILDLESS, "INSERT INTO p VALUES (1, 'a'), (2, 'b')", *ADD_CHILD)
    s.run("BEGIN", "CREATE TEMP TABLE names AS SELECT name FROM p ORDER BY id", DROP, CHILDLESS,
          "INSERT INTO p(name) SELECT name FROM names", "COMMIT")
    assert c.query("SELECT name FROM tag JOIN p ON id = p ORDER BY 1").rows == [["a"], ["b"]]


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
        g.ok(";".join(out + again))
        for first in ([create], [create, *spread("p2")]):
            with fails("SQLITE_CONSTRAINT", '"c"'):
                open_stream(g[1]).run(*first, COPY, DROP)
            g.ok("DROP TABLE p2")
        assert g.query("SELECT count(*) FROM c").value == 1
        assert "children first" in g.query(DROP).must_fail(409, "CONSTRAINT")["message"]
        anew = [DROP, create.replace("p2", "p"), *spread("p")]
        g.query(";".join(anew)).must_fail(409, "CONSTRAINT")
        g.ok(";".join([*anew, "INSERT INTO p SELECT value FROM generate_series(1, 20)"]))
        assert g.query("SELECT count(*) FROM c").value == 1
        g.ok(DROP + "; DROP TABLE c")
