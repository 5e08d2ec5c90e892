"""A stream's temporary objects behave as on a SQLite file, and no statement runs without them."""
import contextlib
import copy
import os
import sqlite3

from support.claims import PATIENT
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, HranaError, execute, fails, open_stream, uuid7
from support.tokens import add, metric

SHARED = {"replicas": 1, "settings": {"query": {**PATIENT, "result_rows_max": 5000, "sql_length_max": 4096}}}
PREFIXES = "/v2", "/v3", "/parallel/v3", "/read-committed/v3"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
AUDIT = "CREATE TEMP TRIGGER audit AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.x); END"


def create(c):
    c.ok("DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS log; CREATE TABLE t(x); CREATE TABLE log(x)")


def assert_unusable(s):
    for sql in "INSERT INTO t VALUES (1)", "SELECT 1", "BEGIN", "COMMIT", "DELETE FROM t":
        error = s.pipeline(execute(sql))[0]["error"]
        code = "STREAM_NOT_FOUND" if "outcome" in error else "STREAM_EXPIRED"
        assert (error["code"], error["reason"]) == (code, "temporaries_lost"), error
        assert "close the connection" in error["message"] or error["outcome"] == "unknown"
        s.run("ROLLBACK")
    assert s.pipeline(CLOSE)[0]["type"] == "ok"


def compare(c, steps):
    """Each step is (session, SQL), and must have the same result or error as on a file."""
    def outcome(run, sql):
        try:
            return run(sql)
        except (HranaError, sqlite3.Error) as e:
            return getattr(e, "message", str(e))

    path = os.path.join(c.ctx.directory, uuid7())
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(contextlib.closing(sqlite3.connect(path, isolation_level=None))) for _ in "AB"]
        streams = [open_stream(c) for _ in files]
        for who, sql in steps:
            expected = outcome(lambda sql, db=files[who]: db.execute(sql).fetchall(), sql)
            assert outcome(streams[who].rows, sql) == expected, sql
    return streams


@scenario(shared=True)
def another_session_indexes_the_table_that_one_has_hidden(c):
    create(c)
    index = "CREATE INDEX i ON t(x)"
    open_stream(c).run("CREATE TEMP TABLE t(x)", index).ask(CLOSE)
    c.ok(index)
    assert c.query("SELECT tbl_name FROM sqlite_schema WHERE name = 'i'").value == "t"


@scenario(shared=True)
def they_outlast_a_failed_request(c):
    failures = [("TIMEOUT", ENDLESS + "SELECT count(*) FROM n"), ("TOO_LARGE", ENDLESS + "SELECT i FROM n"),
                ("TIMEOUT", ENDLESS + "INSERT INTO t SELECT count(*) FROM n"), ("TOO_LARGE", " " * 5000)]
    for node, prefix in zip([c.master(), c.replicas()[0]] * 2, PREFIXES):
        create(c)
        s, count = open_stream(c, node, prefix).run(AUDIT), 0
        for code, sql in failures:
            for before in [], ["BEGIN", "INSERT INTO t VALUES (0)"]:
                s.run(*before).headers = {"Grizzly-Timeout-Ms": "100"} if code == "TIMEOUT" else {}
                for _ in range(1 if before else 2):
                    with fails(code):
                        s.run(sql)
                s.headers = {}
                s.run(*["ROLLBACK"][:len(before)], "INSERT INTO t VALUES (1)")
                count += 1
                assert c.query("SELECT count(*), sum(x) FROM log").rows == [[count, count]], (prefix, sql, before)
        s.ask(CLOSE)
    assert metric(c, None, "streams_open") == 0


@scenario(replicas=0, settings={"query": {"result_rows_max": 50000}})
def a_cursor_that_fails_after_its_baton_loses_only_stored_sql(c):
    s = open_stream(c, prefix="/v3").run("CREATE TEMP TABLE mine AS SELECT 7")

    def break_off():
        lines = s.cursor(ENDLESS + "SELECT i FROM n")
        assert lines[1]["type"] == "row" and lines[-1]["error"]["code"] == "TOO_LARGE"

    for after in [], ["ROLLBACK"]:
        break_off()
        assert s.run(*after).value("SELECT * FROM mine") == 7
    s.ask({"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"})
    break_off()
    with fails("STREAM_EXPIRED", "stored SQL"):
        s.run("ROLLBACK", "SELECT 1")
    assert s.value("SELECT * FROM mine") == 7


@scenario(replicas=0, settings={"query": {"turn_ms": 100}})
def they_outlast_the_write_lock_without_the_changes_of_its_transaction(c):
    create(c)
    s = open_stream(c).run("CREATE TEMP TABLE t(x)", "INSERT INTO t VALUES (1)")
    s.run("BEGIN IMMEDIATE", "INSERT INTO t VALUES (2)", "INSERT INTO log VALUES (2)")
    c.ok("INSERT INTO t VALUES (3)")
    with fails("STREAM_EXPIRED"):
        s.run("COMMIT")
    assert s.run("ROLLBACK").rows("DELETE FROM t RETURNING x") == [(1,)]
    assert c.query("SELECT x FROM t UNION ALL SELECT x FROM log").rows == [[3]]


@scenario(shared=True)
def only_one_stream_of_the_same_token_inherits_them(c):
    create(c)
    s = open_stream(c).run("CREATE TEMP TABLE t(x)", "INSERT INTO t VALUES (1)")
    with fails("TOO_LARGE"):
        s.run(ENDLESS + "SELECT i FROM n")
    stranger, twin = open_stream(c, token=add(c, "other", "admin")), copy.copy(s)
    stranger.baton = s.baton
    assert_unusable(stranger)
    assert s.value("SELECT x FROM t") == 1
    assert_unusable(twin)
    s.ask(CLOSE)


@scenario(start=False, cases={"idle": (True,), "switchover": (False,)})
def no_statement_runs_after_their_loss_by(ctx, is_idle):
    c = ctx.cluster(replicas=1, settings={"query": {"stream_idle_ms": 2000 if is_idle else 60000}}).start()
    create(c)
    c.ok("INSERT INTO t VALUES (7)")
    streams = [open_stream(c, c.replicas()[0], prefix).run("CREATE TEMP TABLE t(x)") for prefix in PREFIXES]
    streams[1].run("BEGIN", "SELECT * FROM t")
    streams[2].headers = {"Grizzly-Timeout-Ms": "100"}
    with fails("TIMEOUT"):
        streams[2].run(ENDLESS + "SELECT count(*) FROM n")
    streams[2].headers = {}
    without = open_stream(c).run("CREATE TEMP TABLE t(x)")
    without.ask({"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"})
    without.run("DROP TABLE temp.t")
    if is_idle:
        c.wait(lambda: metric(c, None, "streams_open") == 0, 20, "the streams to expire")
    else:
        assert c.command("switchover").returncode == 0
    for s in streams:
        assert_unusable(s)
    with fails("STREAM_EXPIRED", "stored SQL"):
        without.run("SELECT 1")
    assert without.rows("SELECT x FROM t") == [(7,)]


@scenario(shared=True)
def their_reader_neither_delays_nor_awaits_a_writer(c):
    for prefix in PREFIXES:
        for begin in "BEGIN", "BEGIN READONLY":
            create(c)
            s = open_stream(c, None, prefix).run("CREATE TEMP TABLE mine AS SELECT 5 AS n", AUDIT)
            read = "SELECT n, (SELECT count(*) FROM t) FROM mine"
            holder = open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)")
            assert s.rows(read) == s.run(begin).rows(read) == [(5, 0)]
            holder.run("COMMIT")
            c.ok("INSERT INTO t VALUES (2)")
            assert s.rows(read) == [(5, 2 if (prefix, begin) == (PREFIXES[3], "BEGIN") else 0)]
            assert s.run("COMMIT").rows(read) == [(5, 2)]
            s.run("BEGIN", read, "INSERT INTO t SELECT n FROM mine", "UPDATE mine SET n = 6", "COMMIT")
            assert s.rows(read) == [(6, 3)] and c.query("SELECT x FROM log").rows == [[5]]
            s.ask(CLOSE)


@scenario(shared=True)
def a_write_after_an_outdated_read_fails(c):
    for prefix in PREFIXES[1:3]:
        create(c)
        s = open_stream(c, None, prefix).run("CREATE TEMP VIEW total AS SELECT count(*) FROM t", "BEGIN")
        s.run("SELECT * FROM total AS " + prefix.replace("/", "_"))  # A known form would take the write lock.
        c.ok("INSERT INTO t VALUES (1)")
        with fails("SQLITE_BUSY"):
            s.run("INSERT INTO log VALUES (0)")
        assert s.run("ROLLBACK").value("SELECT * FROM total") == 1
        s.ask(CLOSE)


@scenario(replicas=0)
def no_other_client_sees_them(c):
    create(c)
    for _ in range(3):
        s = open_stream(c).run("CREATE TEMP TABLE t AS SELECT 1 AS x", "CREATE VIRTUAL TABLE temp.log USING fts5(x)")
        assert s.value("SELECT x FROM t") == 1
        s.ask(CLOSE)
        other = open_stream(c).run("BEGIN CONCURRENT", "INSERT INTO log VALUES (1)")
        assert other.rows("SELECT name FROM sqlite_temp_schema UNION ALL SELECT x FROM t") == []
        assert other.run("COMMIT", "BEGIN IMMEDIATE").rows("SELECT name FROM sqlite_temp_schema") == []
        other.run("COMMIT")


@scenario(replicas=0)
def a_trigger_is_dormant_while_its_table_is_gone(c):
    state = (0, "SELECT name FROM sqlite_temp_schema UNION ALL SELECT x FROM seen")
    compare(c, [(1, "CREATE TABLE t(x)"), (0, "CREATE TEMP TABLE seen(x)"), (0, AUDIT.replace("log", "seen")),
                (0, "INSERT INTO t VALUES (1)"), (1, "DROP TABLE t"), (0, "SELECT count(*) FROM sqlite_schema"), state,
                (0, "INSERT INTO seen VALUES (2)"), state, (0, "INSERT INTO t VALUES (3)"),
                (1, "CREATE TABLE t(x)"), (0, "INSERT INTO t VALUES (4)"), state,
                (1, "SELECT * FROM sqlite_temp_schema"), (0, "DROP TABLE t"), state])


@scenario(replicas=0)
def virtual_tables_work_as_on_a_file(c):
    reads = ["SELECT * FROM terms", "SELECT rowid, * FROM notes('b') ORDER BY rank",
             "SELECT * FROM old WHERE old MATCH 'b'", "SELECT id FROM boxes WHERE x1 > 3",
             "SELECT name FROM sqlite_temp_schema ORDER BY name"]
    writes = ["INSERT INTO doc VALUES ('a b'), ('b c')", "INSERT INTO notes VALUES ('a b'), ('b b')", "BEGIN",
              "INSERT INTO notes VALUES ('b')", "INSERT INTO old VALUES ('a b')", "INSERT INTO boxes VALUES (1, 2, 4)",
              "COMMIT", "DELETE FROM notes WHERE rowid = 1", "INSERT INTO old(old) VALUES ('automerge=2')", "BEGIN",
              "DELETE FROM old", "ROLLBACK", "INSERT INTO notes(notes) VALUES ('integrity-check')", "DROP TABLE old"]
    creates = ["doc USING fts5(body)", "temp.terms USING fts5vocab(main, doc, row)", "temp.notes USING fts5(body)",
               "temp.old USING fts4(body)", "temp.boxes USING rtree(id, x0, x1)"]
    compare(c, [(0, "CREATE VIRTUAL TABLE " + sql) for sql in creates] +
            [(0, sql) for write in writes for sql in (write, *reads)] + [(1, sql) for sql in reads])
    c.ok("CREATE VIRTUAL TABLE %s; SELECT count(*) FROM terms" % creates[1])
    c.query("SELECT * FROM terms").must_fail(400, "SQL_ERROR")


@scenario(start=False)
def a_virtual_table_lasts_for_a_transaction_in_a_group(ctx):
    g = Group(ctx)
    g.ok("CREATE VIRTUAL TABLE doc USING fts5(body); INSERT INTO doc VALUES ('a b'), ('b')")
    for prefix in PREFIXES[1:3]:
        s = open_stream(g[2], None, prefix).run("BEGIN", "CREATE VIRTUAL TABLE temp.notes USING fts5(body)",
                                                "CREATE VIRTUAL TABLE temp.terms USING fts5vocab(main, doc, row)")
        s.run("INSERT INTO notes SELECT term FROM terms WHERE cnt = 2")
        assert s.rows("SELECT * FROM notes('b')") == [("b",)]
        with fails("SQLITE_ERROR", "no such table"):
            s.run("COMMIT", "SELECT * FROM notes")
        with fails("SQLITE_AUTH", "temporary"):
            s.run("CREATE VIRTUAL TABLE temp.notes USING fts5(body)")


@scenario(replicas=0)
def a_large_table_is_kept_up_to_the_limit(c):
    create(c)
    fill = "INSERT INTO big SELECT zeroblob(100000) FROM generate_series(1, %d)"
    s = open_stream(c).run("CREATE TEMP TABLE big(b)", fill % 100, "INSERT INTO t VALUES (1)")
    with fails("TOO_LARGE", "temporary tables of more than"):
        s.run(fill % 600)
    s.run("BEGIN", "INSERT INTO t SELECT count(*) FROM big", "DELETE FROM big WHERE rowid = 1", "COMMIT")
    for _ in range(2):
        assert s.rows("SELECT sum(length(b)), (SELECT sum(x) FROM t) FROM big") == [(9900000, 101)]


@scenario(shared=True)
def statements_find_them_under_any_spelling(c):
    create(c)
    c.ok('CREATE TABLE IF NOT EXISTS "a""b"(x)')
    for name, spellings in ("log", ["LOG", "'Log'", "[log]"]), ("[a\"b]", ['"a""b"']):
        s = open_stream(c).run("CREATE TEMP TABLE %s(x)" % name)
        for count, spelling in enumerate(spellings, 1):
            assert s.run("INSERT INTO %s VALUES (1)" % spelling).value("SELECT count(*) FROM " + spelling) == count
        assert s.value("SELECT count(*) FROM main." + name) == 0
        s.ask(CLOSE)
