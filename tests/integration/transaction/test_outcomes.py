"""A request of an open transaction fails or is repeated, and its client is told what has happened."""
import copy
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from support import certs
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, execute, fails, open_stream, statement
from support.metrics import metrics
from support.npm import client_environment, provide_clients
from support.tokens import add

SETTINGS = {"query": {"turn_ms": 600000, "result_rows_max": 5000, "sql_length_max": 4096},
            "http": {"body_bytes_max": 200000, "requests_bytes_max": 65536}, "heartbeat": {"misses": 100}}
KINDS = {"cluster": (1,), "group": (2,)}
AUTOCOMMIT = {"type": "get_autocommit"}
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "


def start(ctx, partitions):
    """Returns a cluster, and its master and a replica."""
    c = Group(ctx, partitions, settings=SETTINGS, first=ctx.cluster(settings=SETTINGS).start())[1]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    c.ok("ALTER TABLE t PARTITION BY (id)" if partitions > 1 else "START FEED")
    return c, (c.master(), c.replicas()[0])


def insert(key):
    return "INSERT INTO t VALUES (%d)" % key


def keys(c):
    return [key for key, in c.query("SELECT id FROM t ORDER BY id").rows]


def open_streams(c):
    return sum(metrics(c)["grizzly_streams_open"].values())


def send_as_turso(s, path, sql):
    """Sends what Turso's serverless drivers send. Returns the error's code, or None."""
    if path == "/cursor":
        probe = {"stmt": statement("SELECT 1"), "condition": {"type": "is_autocommit"}}
        body = {"batch": {"steps": [{"stmt": statement(sql)}, probe]}}
    else:
        body = {"requests": [{"type": "sequence", "sql": sql}, AUTOCOMMIT]}
    response = s.client.request("POST", s.prefix + path, json.dumps({"baton": s.baton, **body}), s.headers)
    assert response.http == 200, response.text
    entries = [json.loads(line) for line in response.body.splitlines()] if path == "/cursor" else [response.json]
    s.baton = entries[0]["baton"]
    return next((e["error"]["code"] for e in entries[0].get("results", entries) if "error" in e), None)


def assert_lost_and_released(c, s, path):
    assert send_as_turso(s, path, insert(2)) == "STREAM_EXPIRED"
    assert open_streams(c) == 0
    assert not s.ask(AUTOCOMMIT)["is_autocommit"]
    error = s.pipeline(execute("COMMIT"))[0]["error"]
    assert (error["code"], error.get("outcome")) == ("STREAM_EXPIRED", None)
    assert keys(c) == []


@scenario(start=False, cases=KINDS, timeout_s=120)
def a_driver_that_drops_batons_gets_status_200_from_a(ctx, partitions):
    c, nodes = start(ctx, partitions)
    failures = [("TIMEOUT", ENDLESS + "SELECT count(*) FROM n"), ("BAD_REQUEST", "SELECT '\0'"),
                ("TOO_LARGE", "SELECT 1" + " " * 5000), ("OVERLOADED", " " * 100000), ("TOO_LARGE", " " * 300000)]
    for node in nodes:
        for path in ("/cursor", "/pipeline"):
            for code, sql in failures:
                s = open_stream(c, node, "/v3").run("BEGIN IMMEDIATE", insert(1))
                s.headers = {"Grizzly-Timeout-Ms": "200"} if code == "TIMEOUT" else {}
                assert send_as_turso(s, path, sql) == code, (node, path)
                s.headers = {}
                assert_lost_and_released(c, s, path)
    for before, begin in (([], "BEGIN"), ([], "SAVEPOINT x"), (["BEGIN"], "COMMIT; BEGIN")):
        s.run(*before).headers = {"Grizzly-Timeout-Ms": "200"}
        assert send_as_turso(s, "/pipeline", "%s; %s; %s" % (begin, insert(1), failures[0][1])) == "TIMEOUT"
        s.headers = {}
        assert_lost_and_released(c, s, "/pipeline")


@scenario(replicas=0, settings=SETTINGS)
def an_inner_release_does_not_end_a_failed_transaction(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    s = open_stream(c, prefix="/v3").run("SAVEPOINT a", "SELECT count(*) FROM t", "SAVEPOINT b")
    c.ok(insert(1))
    assert send_as_turso(s, "/cursor", insert(2)) == "SQLITE_BUSY"
    for sql in ("ROLLBACK TO b", "RELEASE b", insert(3)):
        assert send_as_turso(s, "/cursor", sql) == "SQLITE_ABORT"
    assert send_as_turso(s, "/cursor", "ROLLBACK") is None
    assert keys(c) == [1]


@scenario(start=False)
def a_large_body_gets_a_baton_under_tls(ctx):
    c = certs.serve(ctx, 0)
    c.ok("CREATE TABLE t(id)")
    s = open_stream(c, prefix="/v3").run("BEGIN", insert(1))
    assert send_as_turso(s, "/cursor", " " * (17 << 20)) == "TOO_LARGE"
    assert_lost_and_released(c, s, "/cursor")


@scenario(start=False)
def only_a_request_without_a_stream_gets_an_http_error(ctx):
    c, nodes = start(ctx, 1)
    for node in nodes:
        for prefix in "/v2", "/v3", "/parallel/v2":
            for sql, text in (" " * 300000, "body"), (" " * 5000, "sql_length_max"):
                with fails("TOO_LARGE", text, 413):
                    open_stream(c, node, prefix).run(sql)
                s = open_stream(c, node, prefix).run("BEGIN", insert(1))
                body = json.dumps({"baton": s.baton, "requests": [execute(sql)]})
                response = s.client.request("POST", prefix + "/pipeline", body)
                assert response.http == 200 and text in response.json["results"][0]["error"]["message"]
                s.baton = response.json["baton"]
                assert_lost_and_released(c, s, "/pipeline")


@scenario(start=False)
def a_replica_that_gets_no_response_gives_a_baton(ctx):
    c, (master, replica) = start(ctx, 1)
    s = open_stream(c, replica, "/v3").run("BEGIN", insert(1))
    pid = c.freeze(master)
    s.headers = {"Grizzly-Timeout-Ms": "300"}
    assert send_as_turso(s, "/cursor", insert(3)) in ("TIMEOUT", "STREAM_EXPIRED")
    s.headers = {}
    c.thaw(pid)
    assert_lost_and_released(c, s, "/cursor")


@scenario(start=False, cases=KINDS, tsan=True)
def a_repeated_commit_succeeds_in_a(ctx, partitions):
    c, nodes = start(ctx, partitions)
    ends = [("BEGIN IMMEDIATE", [execute("COMMIT")]), ("BEGIN CONCURRENT", [execute("COMMIT"), CLOSE]),
            ("SAVEPOINT x", [execute("RELEASE x"), AUTOCOMMIT]),
            ("BEGIN", [execute(insert(9) + " RETURNING id"), {"type": "sequence", "sql": "END"}])]
    for key, (begin, requests) in enumerate(ends):
        copies = [open_stream(c, node) for node in nodes * 2]
        baton = open_stream(c).run(begin, insert(key)).baton
        for s in copies:
            s.baton = baton
        with ThreadPoolExecutor(len(copies)) as pool:
            first, *others = pool.map(lambda s: s.pipeline(*requests), copies)
        assert {r["type"] for r in first} == {"ok"} and others == [first] * 3
        s.baton = baton
        with fails("STREAM_NOT_FOUND", "may have been committed", outcome="unknown"):
            s.run(insert(10))
    stranger = open_stream(c, token=add(c, "other", "admin"))
    stranger.baton = baton
    assert stranger.pipeline(*requests)[0]["error"]["outcome"] == "unknown"

    s = open_stream(c, nodes[1], "/v3").run("BEGIN", insert(4))
    again, after_failover = copy.copy(s), copy.copy(s)
    assert send_as_turso(s, "/cursor", "COMMIT") is send_as_turso(again, "/cursor", "COMMIT") is None
    c.kill(nodes[0])
    with fails("STREAM_NOT_FOUND", "may have been committed", outcome="unknown"):
        after_failover.run("COMMIT")
    assert keys(c) == [0, 1, 2, 3, 4, 9]


@scenario(start=False, cases=KINDS)
def an_earlier_baton_ends_its_transaction_in_a(ctx, partitions):
    c, (_, replica) = start(ctx, partitions)
    stranger = open_stream(c, token=add(c, "other", "admin"))
    for requests in ([execute("ROLLBACK")], [CLOSE], [execute("COMMIT")], [execute(insert(2)), execute("ROLLBACK")]):
        s = open_stream(c, replica).run("BEGIN IMMEDIATE", insert(1))
        earlier, stranger.baton = copy.copy(s), s.baton
        with fails("SQLITE_CONSTRAINT"):
            s.run(insert(1))
        stranger.run("ROLLBACK")
        for request in requests:
            assert open_streams(c) == 1
            result, = earlier.pipeline(request)
            assert (result["type"] == "ok") == (request in (CLOSE, execute("ROLLBACK")))
            assert "outcome" not in result.get("error", {})
        assert open_streams(c) == 0
        with fails("STREAM_EXPIRED", "undone"):
            s.run("COMMIT")
    assert keys(c) == []

    s = open_stream(c)
    s.ask({"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"})
    earlier = copy.copy(s.run("BEGIN", insert(1)))
    s.pipeline(execute("ROLLBACK"), execute("BEGIN"), execute(insert(2)))
    earlier.run("ROLLBACK")
    s.run("COMMIT")
    assert keys(c) == [2], "a baton cannot end the stream's next transaction"


@scenario(replicas=0, settings=SETTINGS)
def a_refused_request_with_an_earlier_baton_leaves_the_transaction_open(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    stranger = open_stream(c, token=add(c, "other", "read"))
    s = open_stream(c).run("PRAGMA ignore_check_constraints = ON", "BEGIN IMMEDIATE", insert(1))
    stranger.baton = s.baton
    s.run(insert(2))
    with fails("FORBIDDEN", "a PRAGMA of this stream"):
        stranger.run("SELECT 1")
    s.run("COMMIT")
    assert keys(c) == [1, 2]


@scenario(start=False, cases=KINDS, timeout_s=300, long=True)
def drivers_go_on_after_a_failed_request_in_a(ctx, partitions):
    provide_clients(ctx)
    c, nodes = start(ctx, partitions)
    done = subprocess.run(["node", os.path.join(ctx.directory, "clients", "failed_requests.mjs")],
                          env=client_environment(c, nodes[partitions - 1]), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-20000:] + done.stderr[-3000:]
