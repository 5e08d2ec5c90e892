"""Failed requests are counted by their error code, in every protocol and with any HTTP status."""
import collections
import contextlib
import json
import re

from support.harness import scenario
from support.hrana import execute, fails, open_stream
from support.metrics import metrics

PARALLEL = "/parallel/v3"
NUMBERS = "WITH s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s) "
ENDLESS = NUMBERS + "SELECT count(*) FROM s"
WRONG = "SELECT * FROM nowhere"


def failures(c, node):
    return collections.Counter({re.search(r'code="(\w+)"', labels)[1]: count
                                for labels, count in metrics(c, node)["grizzly_requests_failed_total"].items()})


@contextlib.contextmanager
def counts(c, node=None, **expected):
    before = failures(c, node)
    yield
    assert failures(c, node) - before == expected


def wait_for_history(c, key, count):
    c.wait(lambda: sum(s.get(key, 0) for s in c.client().request("GET", "/history").json["samples"]) >= count, 20,
           key + " in the history", 0.3)


def post(c, path, body):
    return c.client().request("POST", path, json.dumps(body)).http


@scenario(replicas=1, settings={"mcp": True})
def each_protocol_counts_a_request_once(c):
    c.ok("CREATE TABLE t(n UNIQUE); INSERT INTO t VALUES (1)")
    for sql, expected in ("SELECT 1", {}), (WRONG, {"SQL_ERROR": 1}):
        call = {"name": "query", "arguments": {"sql": sql}}
        for path, body in (("/query", {"sql": sql}), ("/db/query", [sql, sql]), ("/", {"statements": [sql]}),
                           ("/v1/execute", {"stmt": {"sql": sql}}), ("/v2/pipeline", {"requests": [execute(sql)] * 2}),
                           ("/v3/cursor", {"batch": {"steps": [{"stmt": {"sql": sql}}]}}),
                           ("/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call})):
            with counts(c, **expected):
                post(c, path, body)
    with counts(c, CONSTRAINT=1), fails("SQLITE_CONSTRAINT"):
        open_stream(c).run("INSERT INTO t VALUES (1)")
    with counts(c, UNAUTHORIZED=1):
        c.client().request("GET", "/status", token="wrong")
    replica, = c.replicas()
    with counts(c, CONSTRAINT=1), counts(c, replica, CONSTRAINT=1):
        c.query("INSERT INTO t VALUES (1)", node=replica)
    with counts(c, SQL_ERROR=1), c.open_query(NUMBERS + "SELECT json(iif(n < 100000, n, 'x')) FROM s") as download:
        assert download.makefile("rb").read().startswith(b"HTTP/1.1 200")


@scenario(replicas=0)
def a_timeout_with_status_200_is_in_the_metrics_and_the_history(c):
    s = open_stream(c, prefix=PARALLEL).run("BEGIN")
    s.headers = {"Grizzly-Timeout-Ms": "50"}
    with counts(c, TIMEOUT=1), fails("TIMEOUT"):
        s.run(ENDLESS)
    with counts(c, TIMEOUT=1):
        assert post(c, "/db/query?db_timeout=200ms", [WRONG, ENDLESS]) == 200
    wait_for_history(c, "server_errors", 2)


@scenario(replicas=0, settings={"query": {"write_queue_max": 1, "turn_ms": 300000, "auto_analyze": False}})
def a_refusal_with_status_200_is_counted(c):
    c.ok("CREATE TABLE t(n); INSERT INTO t VALUES (0)")
    holder = open_stream(c, prefix=PARALLEL).run("BEGIN", "SELECT n FROM t FOR UPDATE")
    s = open_stream(c, prefix=PARALLEL).run("PRAGMA foreign_keys = OFF")  # which gives it a baton
    with c.open_query("UPDATE t SET n = 1"):
        c.wait(lambda: sum(metrics(c)["grizzly_claim_waiters"].values()) == 1, 20, "the write to wait")
        c.wait(lambda: sum(metrics(c)["grizzly_write_queue_length"].values()) == 1, 20, "it to join the queue")
        with counts(c, OVERLOADED=1), fails("OVERLOADED"):
            s.run("INSERT INTO t VALUES (2)")
        holder.run("ROLLBACK")
    wait_for_history(c, "overloaded", 1)


@scenario(settings={"commit_timeout_ms": 2000})
def a_lost_quorum_with_status_200_is_counted(c):
    c.ok("CREATE TABLE t(n)")
    master = c.master()
    s = open_stream(c, master, PARALLEL).run("BEGIN", "INSERT INTO t VALUES (1)")
    replicas = [c.pid(node) for node in c.replicas()]
    supervisor = c.freeze("supervisor")
    for pid in replicas:
        c.freeze_pid(pid)
    with counts(c, master, NO_QUORUM=1), fails("NO_QUORUM", outcome="unknown"):
        s.run("COMMIT")
    for pid in *replicas, supervisor:
        c.thaw(pid)
