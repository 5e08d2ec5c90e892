"""Requests whose keys lie in one partition: any node sends them there, and they look as they do on one cluster."""
import contextlib
import http.client
import json
import os
import shutil

from support import tokens
from support.client import read_to_end
from support.fakes import Listener
from support.group import Group, address
from support.harness import scenario

SCHEMA = """
CREATE TABLE acct(id INTEGER PRIMARY KEY, n INTEGER CHECK (n >= 0)); ALTER TABLE acct PARTITION BY (id);
CREATE TABLE log(id INTEGER PRIMARY KEY, acct INTEGER, what); ALTER TABLE log PARTITION BY (acct);
CREATE TABLE note(a)
"""
LONG = "SELECT id, value FROM acct, generate_series(1, 20000) WHERE id = %d"


def asked(response):
    return [entry["node"] for entry in response.get("remote", [])]


def without_trailer(answer):
    return answer.http, {k: v for k, v in answer.json.items() if k not in ("lsn", "node", "time_ms", "remote")}


def check_same_everywhere(g, key):
    """Partition 2 owns the key."""
    replica = g[1].replicas()[0]
    one = "SELECT id, n, 1 << 60 FROM acct WHERE id = %d" % key
    for request in ({"sql": one}, {"sql": one, "format": "objects", "integers": "text"}, {"sql": LONG % key},
                    {"sql": one, "column_names": "qualified"}, {"sql": one, "consistency": "session", "min_lsn": 10**9},
                    {"statements": [{"sql": "BEGIN"}, {"sql": one}, {"sql": "COMMIT"}]},
                    {"sql": "SELECT 1; UPDATE acct SET n = -1 WHERE id = :k", "params": {"k": key}},
                    {"sql": one + " AND abs(-1 << 63)"}, {"sql": one + "; SELECT nowhere"}):
        here = g.query(at=2, **request)
        assert asked(here.json) == []
        for there in g.query(**request), g[1].query(node=replica, **request):
            assert without_trailer(there) == without_trailer(here)
            assert asked(there.json) == ([address(g[2])] if here.ok else [])
    assert g.ok(LONG % key)["remote"][0]["rows"] == 20000
    assert g.query(LONG % key, format="ndjson").text == g.query(LONG % key, format="ndjson", at=2).text


def check_remembered_texts(g, key):
    """A worker remembers which parameter of a text is its key, and keeps its connection to the owner."""
    def count_pooled():
        return sum(entry["requests"] for entry in client.request("GET", "/status").json["remote"])

    mine, = g.keys_of(1, "acct", "id")
    client, there = g[1].client(keep_alive=True), [address(g[2])]
    for value, remote in (key, there), (mine, []), (str(key), there), (float(key), there):
        answer = client.query("SELECT ?, count(*) FROM acct WHERE id = ?", [mine, value]).must()
        assert asked(answer) == remote and answer["rows"] == [[mine, len(remote)]]
    pooled = count_pooled()
    for _ in range(20):
        assert client.query("SELECT n FROM acct WHERE id = ?", [key]).value == 5
    assert count_pooled() < pooled + 20
    assert client.query(LONG % key).rows == [[key, value] for value in range(1, 20001)]
    client.query("SELECT ?, count(*) FROM acct WHERE id = ?", [key]).must_fail(400, "BAD_REQUEST")
    client.close()


def check_roles(g, key):
    reader = tokens.add(g[1], "reader", "read")
    sql = "SELECT n FROM acct WHERE id = %d" % key
    body = json.dumps({"sql": sql, "token": reader})
    g[1].wait(lambda: g[1].client().request("POST", "/query", body, token=None).ok, 10, "the new token")
    tokens.ask(g[1], reader, sql + "; DELETE FROM acct WHERE id = %d" % key).must_fail(403, "FORBIDDEN")
    assert tokens.ask(g[1], reader, "EXPLAIN PARTITIONS DELETE FROM acct").rows[0][:2] == ["split", "1,2"]


def check_dialects(g, key):
    def post(path, body):
        return g[1].client().request("POST", path, json.dumps(body), {"Content-Type": "application/json"}).json

    assert post("/db/execute", [["UPDATE acct SET n = 7 WHERE id = ?", key]])["results"][0]["rows_affected"] == 1
    assert post("/db/query", [["SELECT n FROM acct WHERE id = ?", key]])["results"][0]["values"] == [[7]]
    assert post("/", {"statements": ["SELECT n FROM acct WHERE id = %d" % key]})[0]["results"]["rows"] == [[7]]
    call = {"name": "query", "arguments": {"sql": "SELECT n * 1001 FROM acct WHERE id = %d" % key}}
    assert "7007" in str(post("/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call})["result"])


@scenario(start=False)
def a_request_goes_whole_to_the_owner_of_its_keys(ctx):
    g = Group(ctx, replicas=1, settings={"mcp": True})
    g.ok(SCHEMA)
    key, = g.keys_of(2, "acct", "id")
    insert = "INSERT INTO acct VALUES (%d, 5); INSERT INTO log(acct) VALUES (%d) RETURNING id %% 128" % (key, key)
    first = g.ok(insert, request_id="once")
    assert asked(first) == [address(g[2])] and first["results"][1]["rows"] == [[2]]
    assert g.ok(insert, request_id="once", at=2)["repeated"]
    assert g[1].client().request("GET", "/writes/once").json["state"] == "committed"
    assert asked(g.ok("INSERT INTO note VALUES (1)", at=2)) == [address(g[1])]
    assert asked(g.ok("SELECT count(*) FROM sqlite_schema; PRAGMA table_info(acct)", at=2)) == []
    check_same_everywhere(g, key)
    check_remembered_texts(g, key)
    check_roles(g, key)
    check_dialects(g, key)

    g.ok("DELETE FROM note")
    remote = "%s@note" % address(g[1])
    g.ok("INSERT INTO note SELECT 4 + count(*) FROM " + remote, at=2)
    assert g.query("SELECT * FROM note, %s r" % remote, at=2).rows == [[4, 4]]
    assert "partition" in g.query("SELECT * FROM acct, " + remote).must_fail(403, "FORBIDDEN")["message"]

    g[2].kill(g[2].master())
    assert g.query("SELECT n FROM acct WHERE id = ?", [key]).value == 7


@scenario(start=False)
def a_partition_that_is_away_or_replaced_fails_only_its_own_keys(ctx):
    g = Group(ctx)
    g.ok(SCHEMA)
    (mine,), (other,) = g.keys_of(1, "acct", "id"), g.keys_of(2, "acct", "id")
    g.ok("INSERT INTO acct VALUES (?, 1), (?, 2)", [mine, other])
    g.wait_unlocked()

    def check():
        for sql in "SELECT n FROM acct WHERE id = ?", "UPDATE acct SET n = 1 WHERE id = ?":
            error = g.query(sql, [other], timeout_ms=300).must_fail(502, "REMOTE_ERROR")
            assert "partition 2" in error["message"] and "outcome" not in error
            g.ok(sql, [mine])

    g[2].stop()
    check()
    stranger = ctx.cluster(replicas=0, port=g[2].port, data_dir=g[2].data_dir + "-stranger")
    shutil.copy(os.path.join(g[1].data_dir, "token"), stranger.data_dir)
    stranger.start().ok("CREATE TABLE acct(id INTEGER PRIMARY KEY, n); INSERT INTO acct VALUES (?, 9)", [other])
    check()
    assert stranger.query("SELECT n FROM acct").value == 9


@scenario(replicas=0, settings={"query": {"slow_threads": 1}})
def a_group_of_one_refuses_the_same_forms_and_plans_again_after_ddl(c):
    assert c.query("EXPLAIN PARTITIONS SELECT 1").rows == [["one", "1", "SELECT 1", None]]
    c.ok(SCHEMA + "; CREATE TABLE pair(k INTEGER, x, PRIMARY KEY (k, x)); ALTER TABLE pair PARTITION BY (k)")
    for sql in ("SELECT rowid FROM pair", "UPDATE OR FAIL acct SET n = 1",
                "INSERT INTO acct VALUES (1, 0); UPDATE acct SET id = 2 WHERE id = 1",
                "INSERT INTO log VALUES (1, 1, 1)", "CREATE TEMP TABLE t AS SELECT * FROM acct; SELECT * FROM t",
                "CREATE TRIGGER t AFTER INSERT ON pair BEGIN DELETE FROM acct WHERE id = NEW.x; END"):
        assert "partition" in c.query(sql).must_fail(403, "FORBIDDEN")["message"]
    c.ok("CREATE TRIGGER t AFTER INSERT ON pair BEGIN INSERT OR IGNORE INTO acct VALUES (NEW.k, 0); END")
    c.ok("INSERT INTO pair VALUES (3, 1)")
    assert c.query("CREATE TEMP TABLE t(a); INSERT INTO t VALUES (1); INSERT INTO note SELECT a FROM t").ok
    script = "".join("INSERT INTO log(acct) VALUES (%d);" % i for i in range(3000))   # planned on a slow-query thread
    assert len({result["last_insert_id"] for result in c.ok(script)["results"]}) == 3000

    readers = [c.open_query("SELECT count(*) FROM acct, generate_series(1, 40000)") for _ in range(8)]
    for i in range(5):
        c.ok("CREATE TABLE t%d(a)" % i)
    for reader in readers:
        with reader:
            assert b'"rows":[[40000]]' in read_to_end(reader)


@scenario(start=False)
def partitions_ask_each_other_over_tls(ctx):
    g = Group(ctx, 2, tls=True)
    g.ok(SCHEMA)
    a, b = (g.keys_of(p, "acct", "id")[0] for p in (1, 2))
    g.ok("INSERT INTO acct VALUES (?, 1), (?, 2)", [a, b])
    assert asked(g.ok("UPDATE acct SET n = 5 WHERE id = ?", [b])) == [address(g[2])]
    assert g.query("SELECT sum(n) FROM acct", at=2).value == 6


class Proxy(Listener):
    """Sends an interim response before each final one, and refuses requests that contain "large"."""

    def __init__(self, c):
        self.cluster = c
        super().__init__()

    def serve(self, s):
        with s, s.makefile("rb") as requests:
            while line := requests.readline():
                headers = dict(http.client.parse_headers(requests))
                body = requests.read(int(headers.get("Content-Length", 0)))
                if b"large" in body:
                    s.sendall(b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
                    continue
                with contextlib.closing(http.client.HTTPConnection(self.cluster.address, self.cluster.port)) as far:
                    far.request(*line.decode().split()[:2], body, headers)
                    answer = far.getresponse()
                    body = answer.read()
                s.sendall(b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
                          b"HTTP/1.1 %d X\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s" %
                          (answer.status, answer.getheader("Content-Type").encode(), len(body), body))


@scenario(start=False, long=True)
def a_partition_works_behind_a_proxy(ctx):
    g = Group(ctx)
    g.ok(SCHEMA)
    key, = g.keys_of(2, "log", "acct")
    with contextlib.closing(Proxy(g[2])) as proxy:
        g.ok("ALTER PARTITION 2 ADDRESS " + proxy.address)
        for _ in range(10):
            g.ok("INSERT INTO log(acct, what) VALUES (?, 'small')", [key])
        assert "status 413" in g.query("INSERT INTO log(acct, what) VALUES (?, 'large')", [key]).message
