"""rqlite's API, libSQL's POST / and MCP on the wire. test_clients.py has the same with their real clients."""
import base64
import http.client
import json
import os
import random
import re
import signal
import socket
import sqlite3
import time
import urllib.parse

from support.cluster import rss_kb
from support.harness import scenario
from support.tokens import add as add_token

SHARED = {"settings": {"mcp": True, "query": {"statements_max": 3000}}}
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i, printf('%.100c', 'x') AS t FROM n"
FAILS_LATE = "SELECT i, t, abs(-9223372036854775807 - (i = 9000)) FROM (%s LIMIT 10000)" % ENDLESS
PLACES = {"endpoint": (False,), "replica": (True,)}


def node_of(c, on_replica):
    return c.replicas()[0] if on_replica else None


def post(c, path, body, node=None, **more):
    return c.client(node).request("POST", path, json.dumps(body), **more)


def results(c, path, body, node=None, **more):
    answer = post(c, path, body, node, **more)
    assert answer.http == 200 and answer.json, (answer.http, answer.text[:500])
    return answer.json["results"]


def same(got, expected):
    """Tells 1 from 1.0 and from True."""
    assert json.dumps(got, sort_keys=True) == json.dumps(expected, sort_keys=True), str(got)[:2000]


def errors(found):
    return [result.get("error") for result in found]


def fresh_table(c):
    c.ok("DROP TABLE IF EXISTS t; CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE)")


def insert(name):
    return ["INSERT INTO t(name) VALUES (?)", name]


def names(c):
    return [name for name, in c.query("SELECT name FROM t ORDER BY id").rows]


# ---- rqlite

@scenario(shared=True, cases=PLACES)
def rqlite_results_have_its_shapes(c, on_replica):
    node = node_of(c, on_replica)
    fresh_table(c)
    same(results(c, "/db/execute", [insert("a"), ["INSERT INTO t VALUES (:id, :n) RETURNING id", {"id": 5, "n": "b"}],
                                    "DELETE FROM t WHERE 0"], node),
         [{"last_insert_id": 1, "rows_affected": 1},
          {"columns": ["id"], "types": ["integer"], "values": [[5]], "last_insert_id": 5, "rows_affected": 1}, {}])
    same(results(c, "/db/query", ["SELECT * FROM t", ["SELECT name FROM t WHERE 0"]], node),
         [{"columns": ["id", "name"], "types": ["integer", "text"], "values": [[1, "a"], [5, "b"]]},
          {"columns": ["name"], "types": ["text"]}])
    mixed = [insert("c"), "SELECT count(*) AS n FROM t", "SELECT id FROM t WHERE 0"]
    same(results(c, "/db/request?associative", mixed, node),
         [{"last_insert_id": 6, "rows_affected": 1, "rows": None}, {"types": {"n": "integer"}, "rows": [{"n": 3}]},
          {"types": {"id": "integer"}, "rows": []}])
    query = urllib.parse.urlencode({"q": "SELECT '{\"ä\\\": [1+1]&'"})
    got = c.client(node).request("GET", "/db/query?pretty&timings=false&level=strong&" + query)
    assert got.text.startswith('{\n    "results": [\n        {\n'), got.text
    assert got.json["results"][0]["values"] == [['{"ä\\": [1+1]&']]
    assert got.json["time"] >= got.json["results"][0]["time"] > 0
    plain = c.client(node).request("POST", "/db/execute?queue&wait", "DELETE FROM t", {"Content-Type": "text/plain"})
    assert plain.json["results"] == [] and plain.json["sequence_number"] > 0 and names(c) == [], plain.text


@scenario(shared=True, quick=True)
def rqlite_values_are_exact(c):
    sent = [2 ** 63 - 1, 1.0, "a\0\"]", None, True, [0, 255, 1, 2], "X'00ff'", [], "x'0'"]
    statement = ["SELECT " + "?, " * len(sent) + "-9e999", *sent]
    found, = results(c, "/db/query", [statement])
    same(found["values"], [[2 ** 63 - 1, 1.0, "a\0\"]", None, 1, "AP8BAg==", "AP8=", "", "x'0'", float("-inf")]])
    same(found["types"], ["integer", "real", "text", "", "integer", "blob", "blob", "blob", "text", "real"])
    same(results(c, "/db/query?blob_array", [statement])[0]["values"][0][5:8], [[0, 255, 1, 2], [0, 255], []])
    c.ok("CREATE TABLE flags(n INT, yes BOOLEAN); INSERT INTO flags VALUES (1, 1), (0, 0), (1, NULL), (2, 2), "
         "(-1, -1), (0.5, 0.5)")
    same(results(c, "/db/query", ["SELECT * FROM flags"])[0]["values"],
         [[1, True], [0, False], [1, None], [2, True], [-1, True], [0.5, 0.5]])
    dates = {"2026-01-02": "2026-01-02T00:00:00Z", "2026-01-02 03:04": "2026-01-02T03:04:00Z", "2026-01-02 or so": None,
             "2026-01-02 03:04:05.678": "2026-01-02T03:04:05.678Z", "2026-01-02T03:04:05-08:00": None,
             "2024-02-29 3:04:05.500+00:00": "2024-02-29T03:04:05.5Z", "2026-01-02 03:04Z": "2026-01-02T03:04:00Z",
             "2026-01-02 03:04:05.000": "2026-01-02T03:04:05Z", "2024-13-45": None, "2023-02-29": None,
             "2024-00-10": None, "2026-01-02 24:00:00": None, "2026-01-02 03:04:05.": None, 1.5: None,
             0: "1970-01-01T00:00:00Z", -1: "1969-12-31T23:59:59Z", 1700000000: "2023-11-14T22:13:20Z",
             1700000000120: "2023-11-14T22:13:20.12Z", -1000000000001: "1938-04-24T22:13:19.999Z", 10 ** 12: None,
             2 ** 63 - 1: None, -2 ** 63: None}
    c.ok("CREATE TABLE dates(at DATETIME, plain)")
    found = results(c, "/db/request", [["INSERT INTO dates VALUES (:d, @d)", {"at": [], "d": d}] for d in dates]
                    + ["SELECT * FROM dates"])
    same(found[-1]["values"], [[changed or d, d] for d, changed in dates.items()])


@scenario(shared=True, cases=PLACES)
def rqlite_takes_what_its_clients_send(c, on_replica):
    node = node_of(c, on_replica)
    fresh_table(c)
    for duration in ("-1s", "-0", "%2B.5h", "1.m3%CE%BCs", "0s"):
        assert results(c, "/db/query?timeout=%s&db_timeout=%s" % (duration, duration), ["SELECT 1"], node)[0]["values"]
    for options in ("", "?transaction"):
        same(results(c, "/db/execute" + options, ["DELETE FROM t WHERE 0", "-- note", "", " ", [";", 1], "/**/"], node),
             [{}] * 5)
        found = results(c, "/db/request" + options, [["SELECT ?; SELECT :a, ?", 1, 2, {"a": 3}], "-- x", "SELECT 4"])
        same([r.get("values") for r in found], [[[3, 2]], None, [[4]]])
    assert results(c, "/db/execute", [""], node) == [] and results(c, "/db/query", [["", 1]], node) == []
    for statement, row in ((["SELECT ?, :b", 1, {"b": 2}], [1, 2]), (["SELECT ?, :b", {"b": 2}, 1], [1, 2]),
                           (["SELECT :a, @b, $a, :a", {"a": 0, "x": {}}, {"b": 2, "a": 1}], [1, 2, 1, 1]),
                           (["SELECT $1, ?3, $1, ':x?', ?", 1, 2, 3, 4, 5], [1, 3, 1, ":x?", 4]),
                           (["SELECT :a, @a", {":a": 1, "@a": 2}], [1, 2]), (["SELECT 1", 2], [1]),
                           (["SELECT ?, ?", 2 ** 64 - 1, -2 ** 63 - 1], [2.0 ** 64, -2.0 ** 63])):
        same(results(c, "/db/query", [statement], node)[0]["values"], [row])
    same(errors(results(c, "/db/query", [["SELECT :a, :b", {"b": 1}], ["SELECT ?999", 1]], node)),
         ["2 parameters expected, 1 given", "999 parameters expected, 1 given"])
    long = "?q=SELECT+count(*)+WHERE+7+IN+(%s)" % ",".join(map(str, range(160000)))
    assert c.client(node).request("GET", "/db/query/" + long).json["results"][0]["values"] == [[1]]
    for target in ("/status" + long[:20000], "/db/query" + long + "+" * 50000):
        c.client(node).request("GET", target).must_fail(431, "TOO_LARGE")
    assert results(c, "/db/execute/", [insert("a")], node) == [{"last_insert_id": 1, "rows_affected": 1}]
    assert [c.client(node).request("GET", path).http for path in ("/status/", "/nodes/", "/readyz/")] == [200] * 3


@scenario(shared=True, cases=PLACES)
def rqlite_options_change_its_answers(c, on_replica):
    node = node_of(c, on_replica)
    fresh_table(c)
    index = post(c, "/db/execute?raft_index", [insert("a")], node).json["raft_index"]
    assert index == c.ok("SELECT 1")["lsn"]
    for body in (["INSERT INTO nowhere VALUES (1)"], [], [""], ["-- nothing"]):
        assert post(c, "/db/execute?queue&wait&level=none", body, node).json["sequence_number"] >= index
    select = "SELECT x.id, y.id, y.name AS m, 1 FROM t x, (SELECT * FROM t) y"
    for options, columns in (("?qualify_columns", ["t.id", "t.id", "t.m", "1"]), ("", ["id", "id", "m", "1"])):
        same(results(c, "/db/query" + options, [select], node)[0]["columns"], columns)
    same(results(c, "/db/request?qualify_columns&associative", ["SELECT id FROM t"], node)[0]["rows"], [{"t.id": 1}])
    slow = "SELECT count(*) FROM (%s)" % ENDLESS
    if on_replica:
        found = results(c, "/db/query?db_timeout=1500ms", ["SELECT 1", slow, "SELECT 2"], node)
        same(errors(found), [None, "query timeout", "query timeout"])
    else:
        found = results(c, "/db/request?db_timeout=2s", [insert("b"), "INSERT INTO t(name) " + slow, "SELECT 2"])
        same([errors(found), names(c)], [[None, "execute timeout", "query timeout"], ["a", "b"]])
    for target, moves in (("/db/execute?redirect&level=none&x=%20", True), ("/db/query?redirect", True),
                          ("/db/query?redirect&level=none", False), ("/db/execute?redirect&queue", False)):
        answer = post(c, target, ["SELECT 1"], node)
        location = "http://127.0.0.1:%d%s" % (c.node_port(c.master()), target)
        assert (answer.http, answer.headers.get("Location")) == ((301, location) if moves and node else (200, None))


@scenario(shared=True, cases=PLACES)
def rqlite_statements_stand_alone_as_in_sqlite(c, on_replica):
    node, chance = node_of(c, on_replica), random.Random(16)
    for distinct in (3, 60, 2000):
        fresh_table(c)
        reference, expected = sqlite3.connect(":memory:", isolation_level=None), []
        reference.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE)")
        statements = [insert(str(chance.randrange(distinct))) if chance.random() < 0.9 else
                      [chance.choice(["SELECT count(*) FROM t", "SELECT * FROM nowhere", "VACUUM"])] for _ in range(70)]
        for sql, *params in statements:
            try:
                expected.append([list(row) for row in reference.execute(sql, params)])
            except sqlite3.Error as e:
                expected.append(str(e))
        same([r.get("error", r.get("values", [])) for r in results(c, "/db/request", statements, node)], expected)
        same(c.query("SELECT * FROM t ORDER BY id").rows, reference.execute("SELECT * FROM t ORDER BY id").fetchall())


@scenario(shared=True)
def rqlite_statements_share_their_commits(c):
    fresh_table(c)
    before = c.ok("SELECT 1")["lsn"]
    found = results(c, "/db/execute", [insert(str(i if i != 1500 else 0)) for i in range(3000)])
    assert [i for i, error in enumerate(errors(found)) if error] == [1500] and len(names(c)) == 2999
    assert c.ok("SELECT 1")["lsn"] - before < 20


@scenario(shared=True)
def rqlite_transaction_is_all_or_nothing(c):
    fresh_table(c)
    message = "UNIQUE constraint failed: t.name"
    error = {"error": message, "error_v2": {"message": message, "sqlite": {"code": 19, "extended_code": 2067}}}
    failing = [insert("a"), "SELECT 1; SELECT 2", insert("a"), insert("b")]
    same(results(c, "/db/execute?transaction", failing), [{}, {}, error])
    for opening, closing in (("BEGIN", "ROLLBACK"), ("PRAGMA foreign_keys=OFF", "SELECT 1"),
                             ("SELECT 1", "SELECT last_insert_rowid()")):
        same(results(c, "/db/execute", [opening, *failing, closing]), [{}, {}, {}, error])
    assert names(c) == []
    same(errors(results(c, "/db/query?transaction", ["SELECT 1", "SELECT x", "SELECT 2"])),
         [None, "no such column: x", None])
    for _ in range(2):
        same(errors(results(c, "/db/execute?transaction&request_id=once", [insert("a"), insert("b")])), [None, None])
    assert names(c) == ["a", "b"]


@scenario(shared=True)
def rqlite_statements_never_run_without_the_state_of_earlier_ones(c):
    fresh_table(c)
    c.ok("INSERT INTO t(name) VALUES ('kept')")
    for setup in ("CREATE TEMP TABLE t AS SELECT * FROM main.t", "CREATE TABLE temp.'T'(name)",
                  "CREATE TEMP TABLE u(name); ALTER TABLE u RENAME TO t", "PRAGMA main.recursive_triggers(1)",
                  "CREATE TEMP TRIGGER keep BEFORE DELETE ON t BEGIN SELECT RAISE(IGNORE); END",
                  "".join("CREATE TEMP TABLE t%s(name);" % i for i in [*range(70), ""])):
        for cut in ("SELECT x", "VACUUM"):
            found = results(c, "/db/request", [setup, cut, "DELETE FROM 't'"])
            assert "not executed" in errors(found)[2] and names(c) == ["kept"], (setup, found)
    found = results(c, "/db/request", [insert("a"), "SELECT x", "SELECT total_changes()"])
    assert "not executed" in errors(found)[2], found
    for harmless in ("PRAGMA table_info(t)", "PRAGMA recursive_triggers", "DROP TABLE IF EXISTS temp.gone",
                     "CREATE TEMPORARY VIEW IF NOT EXISTS v AS SELECT 1; SELECT * FROM v",
                     "PRAGMA main.defer_foreign_keys(ON); DELETE FROM t", "PRAGMA analysis_limit(10); ANALYZE t"):
        same(errors(results(c, "/db/request", [harmless, "SELECT x", "DELETE FROM t"])),
             [None, "no such column: x", None])


@scenario(shared=True)
def rqlite_statements_stay_independent_beside_a_temporary_table(c):
    fresh_table(c)
    copy = "INSERT INTO t(name) SELECT * FROM staged"
    found = results(c, "/db/execute", ["CREATE TEMP TABLE staged AS SELECT 'a'", copy, copy, insert("b")])
    same([errors(found), names(c)], [[None, None, "UNIQUE constraint failed: t.name", None], ["a", "b"]])
    scripts = ["CREATE TEMP TABLE staged AS SELECT '%s'; %s; DROP TABLE staged" % (name, copy) for name in "cad"]
    same([errors(results(c, "/db/execute", scripts)), names(c)],
         [[None, "UNIQUE constraint failed: t.name", None], ["a", "b", "c", "d"]])
    found = results(c, "/db/request", ["CREATE TEMP TABLE name(v); SELECT * FROM name", "SELECT x",
                                       "INSERT INTO t(name) VALUES ('name')"])
    same(errors(found), [None, "no such column: x", None])
    for use in ("SELECT * FROM pragma_table_info('t')", "PRAGMA table_info(t)", "SELECT 1 IN t", "DROP TABLE t",
                "WITH a AS (SELECT * FROM t) SELECT * FROM a", "UPDATE OR IGNORE t SET name = 1",
                "EXPLAIN DROP TABLE t", "REPLACE INTO t(name) VALUES (1)", "SELECT (SELECT 1 FROM sqlite_schema, (t))"):
        found = results(c, "/db/request", ["CREATE TEMP TABLE t(name)", "SELECT x", use])
        assert "not executed" in errors(found)[2], (use, found)


@scenario(shared=True)
def rqlite_reports_an_error_that_follows_the_last_row(c):
    found = results(c, "/db/request", ["BEGIN", ENDLESS + " LIMIT 10000"])
    assert "without a COMMIT" in found[-1].get("error", ""), errors(found)


@scenario(shared=True)
def rqlite_entry_may_hold_several_statements(c):
    fresh_table(c)
    script = ("CREATE TRIGGER loud AFTER INSERT ON t BEGIN UPDATE t SET name = CASE WHEN 1 THEN upper(name) END; "
              "SELECT 'END;'; END; -- ;\nINSERT INTO t(name) VALUES ('a;b');")
    same([r["last_insert_id"] for r in results(c, "/db/execute?transaction", [script, "", insert("c")])], [1, 2])
    found = results(c, "/db/request", [["INSERT INTO t(name) VALUES (?); SELECT ?", "d", 7], insert("e")])
    assert found[0]["values"] == [[7]] and names(c) == ["A;B", "C", "D", "E"], found


@scenario(shared=True)
def malformed_requests_change_nothing(c):
    fresh_table(c)
    good = "INSERT INTO t(name) VALUES ('a')"
    for bad in (7, [], [7], ["SELECT ?", [256]], ["SELECT :a", {"a": {}}], ["SELECT ?", 10 ** 400],
                ["SELECT :a;" * 100, {"a": "x" * 10000}]):
        post(c, "/db/execute", [good, bad]).must_fail(400, "BAD_REQUEST")
    for bad in (7, {"q": 1}, {"q": "SELECT ?", "params": 1}, {"q": "SELECT ?", "params": [{"base64": "*"}]}):
        post(c, "/", {"statements": [good, bad]}).must_fail(400, "BAD_REQUEST")
    for body in ("", "[]", "{}", "[" * 5000, json.dumps([good]) + "x", json.dumps({"statements": [good]}) + "x"):
        for path in ("/db/execute", "/"):
            c.client().request("POST", path, body).must_fail(400, "BAD_REQUEST")
    for options in ("timeout=5", "timeout=-", "timeout=1.2.3s", "timeout=.s", "level=none&freshness=1e99h",
                    "request_id=two", "transaction&request_id"):
        post(c, "/db/execute?" + options, [good, good]).must_fail(400, "BAD_REQUEST")
    for options in ("", "?q", "?q=SELECT+'%ff'"):
        c.client().request("GET", "/db/query" + options).must_fail(400, "BAD_REQUEST")
    post(c, "/db/execute", [good + ";SELECT 1" * 3000]).must_fail(413, "TOO_LARGE")
    assert names(c) == []


def basic(password, user="anybody"):
    pair = base64.b64encode(("%s:%s" % (user, password)).encode()).decode()
    return {"token": None, "headers": {"Authorization": "Basic " + pair}}


@scenario(shared=True)
def roles_hold_with_the_token_as_password(c):
    fresh_table(c)
    node = c.replicas()[0]
    reader, writer = (basic(add_token(c, role + "-client", role)) for role in ("read", "write"))
    c.wait(lambda: post(c, "/db/query", ["SELECT 1"], node, **writer).http == 200, 10, "the tokens to be known")
    for wrong in (basic("wrong"), basic("", c.token), basic(c.token + "\0"), basic("x" * 2000), {"token": None}):
        post(c, "/db/query", ["SELECT 1"], **wrong).must_fail(401, "UNAUTHORIZED")
    post(c, "/db/execute", [insert("a")], node, **reader).must_fail(403, "FORBIDDEN")
    post(c, "/", {"statements": ["DROP TABLE t"]}, node, **writer).must_fail(403, "FORBIDDEN")
    assert "role write" in results(c, "/db/request", [insert("b")], node, **reader)[0]["error"]
    assert "role admin" in results(c, "/db/request", [insert("c"), "DROP TABLE t"], node, **writer)[1]["error"]
    same(errors(results(c, "/db/query", [insert("d"), "SELECT 1"], node)),
         ["attempt to change database via query operation", None])
    assert names(c) == ["c"]


@scenario(shared=True)
def tables_of_other_clusters_work_in_each_dialect(c):
    fresh_table(c)
    far = "127.0.0.1:%d@t" % c.port
    join = "SELECT count(*) AS n FROM t JOIN %s f USING (id)" % far
    found = results(c, "/db/request", [insert("a"), ["INSERT INTO %s(name) VALUES (?)" % far, "b"],
                                       "SELECT * FROM t, %s_missing" % far, join, "SELECT name FROM " + far])
    assert found[1]["last_insert_id"] == 2 and "t_missing" in found[2]["error"], found
    same([found[3]["values"], found[4]["values"]], [[[2]], [["a"], ["b"]]])
    same(post(c, "/", {"statements": [join]}).json[0]["results"]["rows"], [[2]])
    same(call_tool(c, "query", sql=join)["structuredContent"], {"rows": [{"n": 2}]})
    assert call_tool(c, "query", sql="DELETE FROM " + far)["isError"] and names(c) == ["a", "b"]


@scenario(shared=True, cases=PLACES)
def long_answers_are_whole_or_end_with_their_error(c, on_replica):
    node = node_of(c, on_replica)
    found = results(c, "/db/query?pretty", [ENDLESS + " LIMIT 10000", FAILS_LATE, "SELECT zeroblob(900000)"], node)
    same(errors(found), [None, "integer overflow", None])
    assert found[0]["values"] == [[i + 1, "x" * 100] for i in range(10000)] and found[2]["values"] == [["A" * 1200000]]
    same(errors(post(c, "/", {"statements": ["SELECT 1", FAILS_LATE]}, node).json), [None, "integer overflow"])
    assert errors(results(c, "/db/query?timeout=50ms", ["SELECT count(*) FROM (%s)" % ENDLESS]))[0]


@scenario(shared=True, cases={"one_result": ([ENDLESS],),
                              "many_results": (["SELECT zeroblob(150000)", "SELECT x"] * 1500,)})
def client_that_stops_reading_costs_no_memory(c, statements):
    node = c.replicas()[0]
    pid = c.pid(node)
    before = rss_kb(pid)
    connection = http.client.HTTPConnection("127.0.0.1", c.node_port(node), timeout=60 * c.ctx.slow)
    connection.request("POST", "/db/query?level=none", json.dumps(statements), {"Authorization": "Bearer " + c.token})
    response = connection.getresponse()
    time.sleep(1)  # the slow client
    assert len(response.read(8 << 20)) == 8 << 20
    assert c.ctx.sanitizer or rss_kb(pid) - before < 16 << 10, (before, rss_kb(pid))
    response.close()
    connection.close()
    c.wait(lambda: re.search(r"http_requests_in_flight\S* 1\n", c.client(node).request("GET", "/metrics").text), 20,
           "the request to end")


def nodes(c, node, options=""):
    return c.client(node).request("GET", "/nodes" + options).json


@scenario(timeout_s=90)
def rqlite_clients_see_the_members_and_their_failures(c):
    fresh_table(c)
    post(c, "/mcp", {}).must_fail(404, "NOT_FOUND")
    added = post(c, "/db/execute", ["ADD REPLICA 127.0.0.1:%d READONLY" % (c.port + 4)],
                 headers={"X-Request-Id": "grow"})
    assert added.json == {"results": [{}]} and added.headers["X-Request-Id"] == "grow", added.text
    with open(os.path.join(c.data_dir, "log", "audit.jsonl")) as f:
        assert [line for line in f if "grow" in line and "the first token from 127.0.0.1" in line]
    master, (replica, other, _) = c.master(), c.replicas()
    c.wait(lambda: len(nodes(c, replica, "?nonvoters&ver=2")["nodes"]) == 4, 10, "the new member")
    expected = {n: {"id": n, "api_addr": "http://127.0.0.1:%d" % c.node_port(n), "voter": True, "reachable": True,
                    "addr": "127.0.0.1:%d" % (c.node_port(n) + 100), "leader": n == master}
                for n in (master, replica, other)}
    c.wait(lambda: all(seen["reachable"] for seen in nodes(c, replica).values()), 10, "all voters to answer")
    found = nodes(c, replica)
    for seen in found.values():
        assert seen.pop("time") > 0 and re.fullmatch(r"[\d.]+[µm]?s", seen.pop("time_s"))
        assert seen.pop("version") == c.status()["nodes"][0]["version"]
    assert found == expected and "version" not in c.client().request("GET", "/ready?version", token=None).json
    assert {c.node_status(n)["store"]["leader"]["node_id"] for n in expected} == {master}
    assert c.client(replica).request("GET", "/readyz", token=None).http == 200

    pids = c.pids()
    c.kill("supervisor")
    for node in (replica, other):
        c.freeze_pid(pids[node])
    unknown = results(c, "/db/execute?timeout=300ms", [insert("a")])  # an error status would make clients resend it
    assert "error" in unknown[0], unknown
    c.thaw(pids[replica])
    os.kill(pids[master], signal.SIGKILL)
    c.wait(lambda: [n for n, seen in nodes(c, replica).items() if seen["reachable"] or seen["leader"]] == [replica], 10,
           "only the replica to answer")
    post(c, "/db/execute?timeout=300ms", [insert("b")], replica).must_fail(503, "NO_MASTER")
    same(results(c, "/db/query?level=none", ["SELECT 1"], replica)[0]["values"], [[1]])
    assert c.client(replica).request("GET", "/readyz?noleader", token=None).http == 200


# ---- libSQL's POST /

@scenario(shared=True, cases=PLACES)
def libsql_batch_is_one_transaction(c, on_replica):
    node = node_of(c, on_replica)
    fresh_table(c)
    write = {"params": {":n": "a"}, "q": "INSERT INTO t(name) VALUES (:n)"}
    read = {"q": "SELECT ? AS i, ? AS b, name FROM t", "params": [9007199254740993, {"base64": "AP8"}]}
    failed = post(c, "/", {"statements": [write, write]}, node)
    assert failed.http == 409 and failed.json["error"] == "UNIQUE constraint failed: t.name" and names(c) == []
    same(post(c, "/", {"statements": [write, read]}, node).json,
         [{"results": {"columns": [], "rows": [], "rows_read": 0, "rows_written": 1}},
          {"results": {"columns": ["i", "b", "name"], "rows": [[9007199254740993, {"base64": "AP8"}, "a"]],
                       "rows_read": 1, "rows_written": 0}}])


@scenario(shared=True)
def missing_protocols_are_refused_in_words(c):
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}
    assert "http://" in c.client().request("GET", "/", headers=upgrade).must_fail(400, "BAD_REQUEST")["message"]
    upgrade.update({"Host": "a", "Sec-WebSocket-Protocol": "hrana2, hrana1"})
    with socket.create_connection(("127.0.0.1", c.port), timeout=30) as s:
        s.sendall(("GET / HTTP/1.1\r\n%s\r\n" % "".join("%s: %s\r\n" % h for h in upgrade.items())).encode())
        head, frame = s.makefile("rb").read().split(b"\r\n\r\n")
    assert b" 101 " in head and b"s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" in head and head.endswith(b": hrana2"), head
    assert frame[:4] == bytes([0x88, len(frame) - 2, 3, 235]) and b"http://" in frame, frame
    hello = c.client().request("POST", "/wal_log.ReplicationLog/Hello", b"\0" * 5,
                               {"Content-Type": "application/grpc-web"}, token=None)
    assert hello.headers["grpc-status"] == "12" and "syncUrl" in hello.headers["grpc-message"]
    assert "JSON" in c.client().request("GET", "/v3-protobuf").must_fail(404, "NOT_FOUND")["message"]


# ---- MCP

def rpc(c, method, params=None, node=None, **more):
    return post(c, "/mcp", {"jsonrpc": "2.0", "id": "x", "method": method, "params": params or {}}, node, **more)


def call_tool(c, name, node=None, **arguments):
    return rpc(c, "tools/call", {"name": name, "arguments": arguments}, node).json["result"]


@scenario(shared=True, cases=PLACES, tsan=True)
def mcp_tools_only_read_and_cut_long_results(c, on_replica):
    node = node_of(c, on_replica)
    fresh_table(c)
    for sql in ("INSERT INTO t(name) VALUES ('a')", "SELECT 1; DROP TABLE t", "PRAGMA user_version = 7",
                "REMOVE REPLICA node3", "", None):
        assert call_tool(c, "query", node, sql=sql)["isError"], sql
    assert call_tool(c, "explain", node, sql="SELECT 1; DROP TABLE t")["isError"] and names(c) == []
    cut = call_tool(c, "query", node, sql=ENDLESS)
    assert json.loads(cut["content"][0]["text"]) == cut["structuredContent"]
    assert len(cut["structuredContent"]["rows"]) == 1000 and cut["structuredContent"]["truncated"]
    same(call_tool(c, "query", node, sql="SELECT zeroblob(300000)")["structuredContent"],
         {"rows": [], "truncated": True})


@scenario(shared=True)
def mcp_refuses_what_its_protocol_forbids(c):
    def refusal(answer):
        return answer.http, answer.json["error"]["code"]

    def current(method, in_header, name="", capabilities="clientCapabilities"):
        meta = {"io.modelcontextprotocol/protocolVersion": "2026-07-28", "io.modelcontextprotocol/" + capabilities: {}}
        return rpc(c, method, {"_meta": meta, "name": "list_tables"},
                   headers={"MCP-Protocol-Version": "2026-07-28", "Mcp-Method": in_header, "Mcp-Name": name})

    assert "result" in current("tools/call", "tools/call", "=?base64?bGlzdF90YWJsZXM=?=").json
    for name in ("=?base64?cXVlcnk=?=", "=?base64?*?=", "=?base64?="):
        assert refusal(current("tools/call", "tools/call", name)) == (400, -32020)
    assert current("tools/list", "tools/list", capabilities="other").json["result"]["tools"]
    assert "id" not in post(c, "/mcp", []).json
    assert refusal(c.client().request("POST", "/mcp", "{")) == (400, -32700)
    assert refusal(post(c, "/mcp", [])) == (400, -32600)
    assert refusal(post(c, "/mcp", "x" * (1 << 20))) == (413, -32600)
    assert refusal(rpc(c, "tools/call", {"name": "drop"})) == (200, -32602)
    assert refusal(rpc(c, "ping", headers={"MCP-Protocol-Version": "2099-01-01"})) == (400, -32022)
    assert refusal(current("tools/list", "tools/call")) == (400, -32020)
    assert refusal(current("prompts/list", "prompts/list")) == (404, -32601)
    assert rpc(c, "initialize", {"protocolVersion": "2025-03-26"}).json["result"]["protocolVersion"] == "2025-03-26"
    assert rpc(c, "tools/list", headers={"MCP-Protocol-Version": "2025-03-26"}).json["result"]["tools"]
    assert post(c, "/mcp", {"jsonrpc": "2.0", "method": "notifications/initialized"}).http == 202
    rpc(c, "ping", headers={"Origin": "http://elsewhere.example"}).must_fail(403, "FORBIDDEN")
    rpc(c, "ping", token=None).must_fail(401, "UNAUTHORIZED")
    c.client().request("GET", "/mcp").must_fail(405, "METHOD_NOT_ALLOWED")
