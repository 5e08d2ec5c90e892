"""libSQL's protocol: pipelines, batches, cursors, batons; and that a stream answers as a connection to SQLite does."""
import http.client
import json
import random
import re
import sqlite3

from support.cluster import rss_kb
from support.federation import ROWS, at, two
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, decode, encode, execute, fails, open_stream, rows_of, statement, transaction
from support.tokens import add, metric

SHARED = {"replicas": 1}
COUNT = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "


def codes(batch):
    """Of each step: "ok", its error's code, or None when it was skipped."""
    result = batch["result"]
    return [e["code"] if e else r and "ok" for r, e in zip(result["step_results"], result["step_errors"])]


@scenario(shared=True, quick=True)
def values_and_results_have_their_shape(c):
    s = open_stream(c)
    values = (None, -2 ** 63, 9007199254740993, 1.0, -2.5e-300, "", "ä\0\"", b"", b"\0\xff\1\2")
    assert s.rows("SELECT " + ",".join("?" * len(values)), *values) == [values]
    odd = [{"type": "blob", "base64": "AP8"}, {"value": 10 ** 20, "type": "float"}, {"type": "float", "value": 3}]
    result = s.ask({"type": "execute", "stmt": {"sql": "SELECT ?, ?, typeof(?), -9e999;", "args": odd, "x": [{}]}})
    assert rows_of(result["result"]) == [(b"\0\xff", 1e20, "real", float("-inf"))]
    s.run("CREATE TABLE shape(id INTEGER PRIMARY KEY, v VarChar(3))")
    named = [{"name": name, "value": encode(v)} for name, v in (("a", 7), ("$b", "x"), ("unused", 0))]
    insert = {"sql": "INSERT INTO shape VALUES (:a, $b) RETURNING 1 AS one", "named_args": named, "want_rows": False}
    result = s.ask({"type": "execute", "stmt": insert})["result"]
    assert result == {
        "rows_read": 0, "rows_written": 1, "query_duration_ms": result["query_duration_ms"],
        "cols": [{"name": "one", "decltype": None}], "rows": [], "affected_row_count": 1, "last_insert_rowid": "7"}
    describe = {"type": "describe", "sql": "SELECT * FROM shape WHERE id IN (?, :x)"}
    assert s.ask(describe)["result"] == {
        "params": [{"name": None}, {"name": ":x"}], "is_explain": False, "is_readonly": True,
        "cols": [{"name": "id", "decltype": "INTEGER"}, {"name": "v", "decltype": "VarChar(3)"}]}
    c.ok("ALTER TABLE shape ADD more")
    assert len(s.ask(describe)["result"]["cols"]) == 3
    for sql, code in (("SELEC 1", "SQLITE_ERROR"), ("INSERT INTO shape(id) VALUES (7)", "SQLITE_CONSTRAINT"),
                      ("INSERT INTO shape(id) VALUES ('x')", "SQLITE_MISMATCH"), ("ATTACH 'x' AS y", "SQLITE_AUTH"),
                      ("SELECT ?", "ARGS_INVALID"), ("VACUUM; SELECT 2", "SQL_MANY_STATEMENTS"),
                      (" -- ", "SQL_NO_STATEMENT"), ("SELECT randomblob(1e8)", "SQLITE_TOOBIG")):
        with fails(code):
            s.run(sql)
    assert s.value("SELECT printf('%.*c', 2000000, 'a') LIKE printf('%.*c%%', 2000, 'a')") == 1


@scenario(shared=True)
def a_script_may_end_without_a_semicolon(c):
    s = open_stream(c)
    s.ask({"type": "sequence", "sql": "CREATE TABLE unended(v INTEGER PRIMARY KEY); INSERT INTO unended VALUES (1)"})
    assert s.value("SELECT count(*) FROM unended") == 1


@scenario(shared=True)
def batches_and_scripts_need_no_turn(c):
    s = open_stream(c, c.replicas()[0])
    turns = [line for line in c.client().request("GET", "/metrics").text.splitlines() if "write_turns" in line]
    with fails("SQLITE_ERROR", "nowhere"):
        s.ask({"type": "sequence", "sql": """CREATE TABLE b(v UNIQUE); CREATE TABLE seen(v); CREATE INDEX i ON seen(v);
            CREATE TRIGGER t AFTER INSERT ON b BEGIN INSERT INTO seen VALUES (CASE 1 WHEN 1 THEN ';' END); END;
            BEGIN; INSERT INTO b VALUES (1); COMMIT; VACUUM; SELECT * FROM nowhere; INSERT INTO b VALUES (9)"""})
    assert codes(s.ask(transaction("SELECT * FROM b", "INSERT INTO b VALUES (2)"))) == ["ok"] * 4 + [None]
    for verb in ("INSERT", "INSERT OR ROLLBACK"):
        failed = s.ask(transaction("INSERT INTO b VALUES (3)", verb + " INTO b VALUES (1)", begin="BEGIN IMMEDIATE"))
        assert codes(failed) == ["ok", "ok", "SQLITE_CONSTRAINT", None, "ok"], failed
    for begin in ("BEGIN READONLY", "BEGIN TRANSACTION READONLY"):
        assert codes(s.ask(transaction("DELETE FROM b", begin=begin))) == ["ok", "SQLITE_READONLY", None, "ok"]
    results = s.pipeline(*(execute("INSERT OR ROLLBACK INTO b VALUES (?)", v) for v in (4, 1, 5)))
    assert [r["type"] for r in results] == ["ok", "error", "ok"], results
    assert s.value("SELECT group_concat(v) FROM b") == "1,2,4,5" and s.value("SELECT count(*) FROM seen") == 4
    assert len(s.rows("SHOW REPLICAS")) == 2
    assert turns == [line for line in c.client().request("GET", "/metrics").text.splitlines() if "write_turns" in line]


@scenario(shared=True)
def batons_are_given_when_needed_and_good_once(c):
    assert c.client().request("GET", "/v3", token=None).http == 200
    assert open_stream(c).run("SELECT 1").baton is not None
    s = open_stream(c, prefix="/v3").run("SELECT 1")
    assert s.baton is None
    stored = {"type": "execute", "stmt": {"sql_id": 5}}
    s.ask({"type": "store_sql", "sql_id": 5, "sql": "SELECT 55"})
    used = s.baton
    results = s.pipeline(stored, {"type": "close_sql", "sql_id": 5}, stored)
    assert rows_of(results[0]["response"]["result"]) == [(55,)] and results[2]["type"] == "error" and s.baton is None
    others = open_stream(c, token=add(c, "other", "admin")).run("BEGIN")
    for baton in (used, "0" * 32, "x", others.baton):
        s.baton = baton
        error = s.pipeline(execute("COMMIT"))[0]["error"]
        assert (error["code"], error.get("outcome")) in (("STREAM_EXPIRED", None), ("STREAM_NOT_FOUND", "unknown"))
        results = s.pipeline(execute("ROLLBACK"), {"type": "get_autocommit"}, CLOSE)
        assert [r["type"] for r in results] == ["ok"] * 3 and results[1]["response"]["is_autocommit"]
        assert s.baton is None
    assert others.pipeline(CLOSE, execute("SELECT 1"))[1]["error"]["code"] == "STREAM_CLOSED"


@scenario(shared=True)
def php_gets_statistics_on_v2_and_a_version(c):
    result = open_stream(c).ask(execute("VALUES (1), (2)"))["result"]
    assert (result["rows_read"], result["rows_written"]) == (2, 0) and isinstance(result["query_duration_ms"], float)
    assert re.fullmatch(r"grizzly \d+\.\d+\.\d+", c.client().request("GET", "/version").text)
    assert c.client().request("GET", "/version", token=None).http == 401


@scenario(shared=True)
def v3_keeps_counters_and_tells_of_failed_transactions(c):
    counters, ask = "SELECT last_insert_rowid(), changes(), total_changes()", {"type": "get_autocommit"}
    s = open_stream(c, c.replicas()[0], "/v3").run("CREATE TABLE cnt(id INTEGER PRIMARY KEY)")
    result = s.ask(execute("INSERT INTO cnt VALUES (5), (-7) RETURNING 1"))["result"]
    assert (result["rows_read"], result["rows_written"]) == (2, 2) and 0 < result["query_duration_ms"] < 60000
    assert s.rows(counters) == [(-7, 2, 2)]
    s.cursor("BEGIN", "INSERT INTO cnt VALUES (8)", "COMMIT")
    assert c.command("switchover").returncode == 0
    assert s.rows(counters) == [(8, 1, 3)], "the baton needs no stream on the master"
    s.cursor(COUNT % 20000 + "SELECT i FROM n", "INSERT INTO cnt VALUES (9)")
    assert s.rows(counters) == [(9, 1, 4)]
    failing = execute("BEGIN"), execute("INSERT OR ROLLBACK INTO cnt VALUES (5)")
    step = {"stmt": {"sql": "SELECT 1"}, "condition": {"type": "is_autocommit"}}
    probe = {"type": "batch", "batch": {"steps": [step]}}
    s.pipeline(*failing)
    with fails("SQLITE_ABORT"):
        s.run("SELECT 1")
    assert s.ask(ask)["is_autocommit"] and s.value("SELECT 1") == 1
    assert s.pipeline(*failing, ask)[2]["response"]["is_autocommit"]
    s.run("ROLLBACK")  # as a program's error handler sends it
    with fails("SQLITE_ERROR", "no transaction"):
        s.run("ROLLBACK")
    assert codes(s.pipeline(*failing, probe)[2]["response"]) == ["ok"] and s.value("SELECT count(*) FROM cnt") == 4
    s.run("ROLLBACK").ask(CLOSE)
    assert s.baton is None


@scenario(shared=True)
def v1_runs_each_request_on_a_new_stream(c):
    c.ok("CREATE TABLE one(v PRIMARY KEY)")
    for node in (None, c.replicas()[0]):
        def post(path, **body):
            return c.client(node).request("POST", "/v1/" + path, json.dumps(body))

        c.ok("DELETE FROM one")
        assert post("execute", stmt=statement("INSERT INTO one VALUES (?)", 1)).json == {
            "result": {"cols": [], "rows": [], "affected_row_count": 1, "last_insert_rowid": "1"}}
        for sql, code in (("INSERT INTO one VALUES (1)", "SQLITE_CONSTRAINT"),
                          ("CREATE INDEX i ON x(a)", "SQLITE_ERROR"),
                          (COUNT % 99999 + "SELECT json('{' || max(i)) FROM n", "SQLITE_ERROR")):
            failed = post("execute", stmt={"sql": sql})
            assert (failed.http, failed.json["code"]) == (400, code) and failed.json["message"]
        assert len(post("execute", stmt={"sql": COUNT % 20000 + "SELECT i FROM n"}).json["result"]["rows"]) == 20000
        batch = post("batch", batch=transaction("INSERT INTO one VALUES (2)", "SELECT x")["batch"])
        assert batch.http == 200 and codes(batch.json) == ["ok", "ok", "SQLITE_ERROR", None, "ok"]
        left_open = [{"stmt": {"sql": sql}} for sql in ("BEGIN IMMEDIATE", "DELETE FROM one")]
        assert codes(post("batch", batch={"steps": left_open}).json) == ["ok"] * 2
        assert c.query("SELECT v FROM one").rows == [[1]]
        post("execute", batch={}).must_fail(400, "BAD_REQUEST")
        post("batch", stmt={}).must_fail(400, "BAD_REQUEST")


@scenario(shared=True)
def a_statement_that_closes_its_transaction_by_accident_fails(c):
    s = open_stream(c, prefix="/v3").run("CREATE TABLE acc(v PRIMARY KEY)", "BEGIN", "INSERT INTO acc VALUES (1)")
    batch = {"type": "batch", "batch": {"steps": [{"stmt": statement("INSERT INTO acc VALUES (2)")}]}}
    assert codes(s.pipeline(batch, {"type": "get_autocommit"}, CLOSE)[0]["response"]) == ["SQLITE_MISUSE"]
    assert s.rows("SELECT * FROM acc") == []


@scenario(shared=True)
def roles_hold_and_bad_bodies_change_nothing(c):
    c.ok("CREATE TABLE r(v)")
    reader = open_stream(c, token=add(c, "reader", "read")).run("BEGIN IMMEDIATE", "SELECT * FROM r")
    writer = open_stream(c, token=add(c, "writer", "write")).run("BEGIN IMMEDIATE", "INSERT INTO r VALUES (1)", "END")
    for s, sql in ((reader, "DELETE FROM r"), (writer, "DROP TABLE r"), (writer, "CREATE INDEX ri ON r(v)"),
                   (writer, "PRAGMA foreign_keys=off")):
        with fails("SQLITE_AUTH", "role"):
            s.run(sql)
    with fails("UNAUTHORIZED", http=401):
        open_stream(c, token="wrong").run("SELECT 1")
    deep = {"type": "is_autocommit"}
    for _ in range(100):
        deep = {"type": "not", "cond": deep}
    for bad in ({"type": "dance"}, {"type": "execute"}, 7, {"type": "store_sql", "sql": "x"}, execute("SELECT '\0'"),
                {"type": "execute", "stmt": {"sql": "SELECT ?", "args": [{"type": "integer", "value": "1.5"}]}},
                {"type": "batch", "batch": {"steps": [{"stmt": statement("SELECT 1"), "condition": deep}]}}):
        with fails("BAD_REQUEST", http=400):
            open_stream(c).pipeline(execute("DELETE FROM r"), bad)
    assert "statements_max" in writer.pipeline(*[execute("DELETE FROM r")] * 10001)[0]["error"]["message"]
    writer.headers = {"X-Request-Id": "mine"}
    assert writer.post("/pipeline", requests=[CLOSE]).headers["X-Request-Id"] == "mine"
    assert c.query("SELECT count(*) FROM r").value == 1


def open_cursor(c, baton, sql):
    """The connection, the response of which only the first line was read, and the baton in that."""
    connection = http.client.HTTPConnection(c.address, c.port, timeout=30 * c.ctx.slow)
    connection.request("POST", "/v3/cursor", json.dumps({"baton": baton, "batch": {"steps": [{"stmt": {"sql": sql}}]}}),
                       {"Authorization": "Bearer " + c.token})
    response = connection.getresponse()
    return connection, response, json.loads(response.readline())["baton"]


@scenario(shared=True)
def cursors_stream_their_rows(c):
    s = open_stream(c, c.replicas()[0], "/v3")
    lines = s.cursor("CREATE TABLE cur(v)", "INSERT INTO cur VALUES (4) RETURNING v", "SELECT x")
    assert [line["type"] for line in lines] == ["step_begin", "step_end", "step_begin", "row", "step_end", "step_error"]
    assert (lines[2]["step"], lines[4]["last_insert_rowid"], lines[5]["step"]) == (1, "1", 2)
    lines = s.cursor("BEGIN", COUNT % 9000 + "SELECT iif(i < 9000, i, json('{')) FROM n")
    assert decode(lines[-2]["row"][0]) == 8999 and lines[-1]["error"]["code"] == "SQLITE_ERROR"
    assert s.rows(COUNT % 9000 + "SELECT i FROM n") == [(i + 1,) for i in range(9000)]
    master = c.pid(c.master())
    before = rss_kb(master)
    connection, response, s.baton = open_cursor(c, s.baton, COUNT % 10 ** 9 + "SELECT zeroblob(3000) FROM n")
    for _ in range(4 if c.ctx.sanitizer else 64):
        assert len(response.read(1 << 20)) == 1 << 20
    assert c.ctx.sanitizer or rss_kb(master) - before < 24 << 10
    connection.close()
    c.ok("DELETE FROM cur")
    assert s.value("SELECT v FROM cur") == 4, "the transaction outlives a cursor that was dropped"
    s.run("COMMIT")


STATEMENTS = ["BEGIN", "BEGIN IMMEDIATE", "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT a", "SAVEPOINT grizzly_request",
              "RELEASE a", "RELEASE grizzly_request", "ROLLBACK TO a", "SELECT * FROM p", "SELECT * FROM k",
              "INSERT INTO p VALUES (N, N)", "INSERT INTO p(v) VALUES (N) RETURNING id", "INSERT INTO k VALUES (N)",
              "INSERT OR FAIL INTO p(v) VALUES (N), (N)", "UPDATE p SET v = N WHERE id > N", "DELETE FROM k",
              "WITH x AS (SELECT N) DELETE FROM p WHERE v IN x", "SELECT last_insert_rowid()",
              COUNT % 3000 + "SELECT count(*) FROM n"]
RARE = ["CREATE TABLE d(v)", "DROP TABLE d", "SELECT * FROM d", "CREATE TEMP TABLE t AS SELECT * FROM p",
        "DROP TABLE t", "SELECT rowid, * FROM t", "DELETE FROM t WHERE v < N"]


def answer_of_sqlite(db, sql):
    try:
        return db.execute(sql).fetchall()
    except sqlite3.Error as e:
        return str(e)


@scenario(shared=True, cases={"plain": ("/v2", 1), "parallel": ("/parallel/v2", 2)})
def random_pipelines_answer_as_sqlite_does(c, prefix, seed):
    rng = random.Random(seed)
    schema = """DROP TABLE IF EXISTS k; DROP TABLE IF EXISTS p; DROP TABLE IF EXISTS d;
        CREATE TABLE p(id INTEGER PRIMARY KEY, v UNIQUE);
        CREATE TABLE k(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)"""
    for _ in range(12):
        db = sqlite3.connect(":memory:", isolation_level=None, cached_statements=0)
        db.executescript("PRAGMA foreign_keys=on;" + schema)
        c.ok(schema)
        s, history = open_stream(c, prefix=prefix), []
        for _ in range(30):
            sqls = [re.sub(r"\bN\b", lambda _: str(rng.randrange(1, 7)), rng.choice(STATEMENTS * 3 + RARE))
                    for _ in range(rng.choice((1, 1, 2, 6)))]
            history.append(sqls)
            *results, last = s.pipeline(*map(execute, sqls), {"type": "get_autocommit"})
            got = [r["error"]["message"] if "error" in r else rows_of(r["response"]["result"]) for r in results]
            expected = [answer_of_sqlite(db, sql) for sql in sqls]
            assert got == expected, (got, expected, history)
            assert last["response"]["is_autocommit"] != db.in_transaction, history
        s.ask(CLOSE)
        db.rollback()
        assert open_stream(c).rows("SELECT * FROM p") == answer_of_sqlite(db, "SELECT * FROM p"), history
        db.close()


@scenario(start=False)
def tables_of_other_clusters_work_outside_open_transactions(ctx):
    a, b = two(ctx)
    s = open_stream(a, prefix="/v3").run("CREATE TABLE mine(id)")
    select = "SELECT * FROM %s WHERE id > ?" % at(b)
    assert s.rows(select, 0) == [(1, "one", 1.0, None), (2, "two", 2.5, 2 ** 63 - 1), (3, "three", -1e300, b"\0\xff")]
    described = s.ask({"type": "describe", "sql": select + ";"})["result"]
    assert len(described["params"]) == 1 and [col["name"] for col in described["cols"]] == ["id", "name", "amount", "x"]
    result = s.ask(execute("INSERT INTO %s(name) VALUES (?)" % at(b), "four"))["result"]
    assert (result["affected_row_count"], result["last_insert_rowid"]) == (1, "4")
    copy = "INSERT INTO mine SELECT id FROM " + at(b)
    assert codes(s.ask(transaction("INSERT INTO mine VALUES (0)", copy))) == ["ok"] * 4 + [None]
    assert codes(s.ask(transaction(copy, "DELETE FROM nowhere"))) == ["ok", "SQLITE_ERROR", None, None, "ok"]
    assert s.value("SELECT count(*) FROM mine LEFT JOIN %s o USING (id)" % at(b)) == 5
    b.ok("DELETE FROM orders; " + ROWS % (8000, "orders"))
    assert len(s.cursor("SELECT * FROM " + at(b))) == 8002
    with fails("SQLITE_ERROR", "other clusters"):
        s.run("BEGIN", "DELETE FROM " + at(b))


@scenario(replicas=0, settings={"query": {"streams_max": 3, "result_rows_max": 5}})
def streams_and_answers_are_limited(c):
    with fails("TOO_LARGE", "result_rows_max", 413):
        open_stream(c).run(COUNT % 6 + "SELECT i FROM n")
    empty = open_stream(c).run("SELECT 1")
    kept = [open_stream(c).run("BEGIN") for _ in range(3)]
    assert empty.value("SELECT 1") == 1
    with fails("OVERLOADED", "streams_max", 429):
        open_stream(c).run("BEGIN IMMEDIATE")
    assert open_stream(c).value("SELECT 1") == 1 and metric(c, None, "streams_open") == 3
    kept[0].run("CREATE TABLE t(v)", "COMMIT", "BEGIN", "DROP TABLE t")
    connection, _, _ = open_cursor(c, None, COUNT % 5 + "SELECT zeroblob(4000000) FROM n")
    c.stop()  # with transactions open, and a client that does not read
    connection.close()


@scenario(replicas=0, settings={"query": {"stream_idle_ms": 200}})
def streams_that_are_left_expire(c):
    c.ok("CREATE TABLE t(v)")
    s = open_stream(c)
    for sql in ["SELECT * FROM t"] * 300 + ["DROP TABLE t"]:
        s.baton = None
        s.pipeline({"type": "store_sql", "sql_id": 1, "sql": sql}, execute("BEGIN"), execute(sql))
    c.wait(lambda: metric(c, None, "streams_open") == 0, 10, "all streams to expire")
    with fails("STREAM_EXPIRED"):
        s.run("COMMIT")
    c.ok("INSERT INTO t VALUES (1)")


@scenario(shared=True)
def text_breaks_no_line_and_no_request(c):
    text = "a\x85\u2028\u2029\x0b\x0c\x1c\u2027\u202a"
    s, sql = open_stream(c, prefix="/v3"), "SELECT '%s'" % text
    for response in (s.post("/cursor", batch={"steps": [{"stmt": {"sql": sql}}]}), c.query(sql, format="ndjson")):
        assert repr(text) in repr([json.loads(line) for line in response.text.splitlines()])
    assert s.rows("SELECT ?, '\udc00'", "a\ud83d\U0001f600\ud83d") == [("a\ufffd\U0001f600\ufffd", "\ufffd")]
    assert c.query("SELECT ?", ["\ud83d"]).code == "BAD_REQUEST"


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def constraint_errors_have_their_extended_code_in_a(ctx, partitions):
    c = Group(ctx, partitions)[1]
    c.ok("CREATE TABLE p(k INTEGER PRIMARY KEY); CREATE TABLE t(k INT NOT NULL REFERENCES p DEFERRABLE INITIALLY "
         "DEFERRED, a INT NOT NULL, b INT NOT NULL CHECK (b > 0), PRIMARY KEY (k, a), UNIQUE (k, b)) STRICT")
    if partitions > 1:
        c.ok("ALTER TABLE p PARTITION BY (k); ALTER TABLE t PARTITION BY (k)")
    c.ok("CREATE TRIGGER r BEFORE INSERT ON t WHEN new.a = 9 BEGIN SELECT RAISE(ABORT, 'UNIQUE constraint'); END")
    for key in range(1, 5):
        c.ok("INSERT INTO p VALUES (%d); INSERT INTO t VALUES (%d, 1, 1)" % (key, key))
        for name, number, row in (("PRIMARYKEY", 1555, ", 1, 2"), ("UNIQUE", 2067, ", 2, 1"), ("CHECK", 275, ", 2, 0"),
                                  ("NOTNULL", 1299, ", 2, NULL"), ("FOREIGNKEY", 787, "0, 2, 2"),
                                  ("TRIGGER", 1811, ", 9, 9"), ("DATATYPE", 3091, ", 'x', 2")):
            sql, s = "INSERT INTO t VALUES (%d%s)" % (key, row), open_stream(c, prefix="/v3")
            results = s.cursor(sql) + s.run("BEGIN").pipeline(execute(sql)) + s.pipeline(execute("COMMIT"), CLOSE)
            assert [(r["error"]["code"], r["error"].get("extended_code")) for r in results if "error" in r] == [
                ("SQLITE_CONSTRAINT", "SQLITE_CONSTRAINT_" + name)] * 2
            assert c.query(sql).json["extended_code"] == "SQLITE_CONSTRAINT_" + name
            result, = c.client().request("POST", "/db/execute", json.dumps([sql])).json["results"]
            assert result["error_v2"]["sqlite"] == {"code": 19, "extended_code": number}


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def a_delete_that_violates_a_foreign_key_is_undone_in_a(ctx, partitions):
    """The cascade misses '01'. SQLite expects no error from it, and so keeps no statement journal."""
    c = Group(ctx, partitions)[1]
    c.ok("CREATE TABLE p(id INTEGER UNIQUE); CREATE TABLE child(p TEXT REFERENCES p(id) ON DELETE CASCADE); "
         "INSERT INTO p VALUES (1); INSERT INTO child VALUES ('01')")
    for prefix in "/v2", "/parallel/v2":
        for before, after in ("SELECT 1", "SELECT 1"), ("BEGIN", "COMMIT"):
            s = open_stream(c, prefix=prefix).run(before)
            with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
                s.run("DELETE FROM p WHERE id = 1")
            s.run(after)
            assert c.query("SELECT id FROM p").rows == [[1]]
