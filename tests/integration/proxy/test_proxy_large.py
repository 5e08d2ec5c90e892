"""Large requests and responses through grizzly-proxy."""
import http.client
import json

from support.cluster import rss_kb
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of, statement, transaction
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master, open_transactions

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)"
ADD = "UPDATE t SET n = n + 1 WHERE id = 1"
ROW_BYTES = 10000
ROWS = 4000  # more than all buffers between the master and the client hold
SERIES = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < %d) "
LONG_READ = SERIES % ROWS + "SELECT i, n, printf('%%%dd', i) FROM s, t" % ROW_BYTES


def begin_long_read(proxy, is_cursor, baton=None):
    """Returns the response, and its first bytes."""
    connection = proxy.client().open_connection()
    body = {"batch": {"steps": [{"stmt": statement(LONG_READ)}]}} if is_cursor else {"requests": [execute(LONG_READ)]}
    connection.request("POST", "/v3/cursor" if is_cursor else "/v3/pipeline", json.dumps(body | {"baton": baton}),
                       {"Authorization": "Bearer " + proxy.token, "Connection": "close"})
    response = connection.getresponse()
    return response, response.read(100000)


def read_rows(text, is_cursor):
    """Returns the baton and the rows' first two values."""
    if not is_cursor:
        document = json.loads(text)
        return document["baton"], [row[:2] for row in rows_of(document["results"][0]["response"]["result"])]
    lines = [json.loads(line) for line in text.splitlines()]
    assert lines[-1]["type"] == "replication_index", lines[-1]
    return lines[0]["baton"], [row[:2] for row in rows_of({"rows": [line["row"] for line in lines[2:-2]]})]


@scenario(cases={"cursor": (True,), "pipeline": (False,)}, long=["pipeline"])
def a_failover_does_not_interrupt_a_long(c, is_cursor):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        for s in open_stream(proxy, prefix="/v3"), open_stream(proxy, prefix="/v3").run("BEGIN"):
            retries = proxy.count("retries_total")
            response, first = begin_long_read(proxy, is_cursor, s.baton)
            kill_master(c)
            s.baton, rows = read_rows(first + response.read(), is_cursor)
            assert rows == [(i + 1, 0) for i in range(ROWS)] and proxy.count("retries_total") > retries
        kill_master(c)
        s.run(ADD, "COMMIT")
        assert c.query("SELECT n FROM t").value == 1
        if not c.ctx.sanitizer:
            assert rss_kb(proxy.process.pid) < 32 << 10


@scenario()
def a_long_cursor_is_not_continued_with_other_rows(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        response, first = begin_long_read(proxy, True)
        c.ok(ADD)
        kill_master(c)
        try:
            text = first + response.read()
            assert json.loads(text.splitlines()[-1])["error"]["code"] == "REMOTE_ERROR"
        except http.client.IncompleteRead as error:
            text = first + error.partial
        assert {json.loads(line)["row"][1]["value"] for line in text.splitlines()[2:-1]} == {"0"}


@scenario()
def a_transaction_with_an_unread_cursor_is_lost_but_not_in_doubt(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        s = open_stream(proxy, prefix="/v3").run("BEGIN", ADD)
        size = proxy.count("journal_bytes")
        response, first = begin_long_read(proxy, True, s.baton)
        s.baton = json.loads(first.splitlines()[0])["baton"]
        response.close()
        proxy.wait(lambda: proxy.count("journal_bytes") < size, 20, "the proxy to notice")
        kill_master(c)
        result, = s.pipeline(execute("COMMIT"))
        assert result["error"]["code"] == "STREAM_EXPIRED" and "outcome" not in result["error"], result


@scenario(replicas=0)
def a_key_breaks_no_request(c):
    c.ok(TABLE)
    wide = ADD + " RETURNING printf('%2000000d', n)"
    with LocalProxy(c) as proxy:
        s = open_stream(proxy, prefix="/v3")
        assert int(s.value(wide)) == 1
        assert int(s.cursor(wide)[1]["row"][0]["value"]) == 2
        assert s.ask(transaction(wide))["result"]["step_errors"] == [None] * 4
        s.run("BEGIN", ADD)
        for requests in ([execute(wide), execute("COMMIT")], [execute(ADD), execute(ADD)], [execute("VACUUM")],
                         [{"type": "sequence", "sql": ADD + ";" + ADD}], [execute("SHOW REPLICAS")],
                         [execute("PRAGMA user_version = 3")], [execute("ANALYZE")]):
            assert {result["type"] for result in s.pipeline(*requests)} == {"ok"}, requests
        s.run("CREATE TEMP TABLE mine(n)", "INSERT INTO mine VALUES (1)")
        assert int(s.value(wide)) == 10 and s.value("SELECT n FROM mine") == 1
        assert len(s.cursor(ADD, SERIES % 300 + "SELECT zeroblob(10000) FROM s")) == 304
        assert c.query("SELECT n FROM t").value == 11 and not open_transactions(c)


@scenario(start=False)
def a_key_breaks_no_wide_write_in_a_group(ctx):
    g = Group(ctx)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id); INSERT INTO t VALUES (1, 0)")
    wide = ADD + " RETURNING printf('%2000000d', n)"
    with LocalProxy(g[2]) as proxy:
        s = open_stream(proxy, prefix="/v3")
        assert int(s.value(wide)) == 1
        assert int(s.cursor(wide)[1]["row"][0]["value"]) == 2
        assert s.ask(transaction(wide))["result"]["step_errors"] == [None] * 4
        s.run("BEGIN", ADD)
        assert [result["type"] for result in s.pipeline(execute(wide), execute("COMMIT"))] == ["ok", "ok"]
    assert g.query("SELECT n FROM t").value == 5


@scenario(long=True)
def beyond_its_limit_a_transaction_commits_but_is_not_replayed(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        def fill():
            s = open_stream(proxy).run("BEGIN", ADD)
            for _ in range(5):
                s.rows("SELECT length(?)", "x" * (3400 << 10))
            return s
        fill().run("COMMIT")
        s = fill()
        assert proxy.count("unprotected_transactions_total") == 2 and proxy.count("journal_bytes") < 10000
        kill_master(c)
        result, = s.pipeline(execute("COMMIT"))
        assert result["error"]["code"] == "STREAM_EXPIRED" and "outcome" not in result["error"], result
        assert "exceeds the memory" in result["error"]["message"]
        assert c.query("SELECT n FROM t").value == 1 and proxy.count("lost_transactions_total") == 1


@scenario(replicas=0, settings={"http": {"body_bytes_max": 1 << 20}}, cases={"node": (2,), "proxy": (65,)})
def a_body_fails_its_transaction_if_it_is_too_large_for_the(c, mib):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        s = open_stream(proxy).run("BEGIN", ADD)
        body = json.dumps({"baton": s.baton, "requests": [execute("SELECT ?", "x" * (mib << 20))]})
        answer = s.client.request("POST", "/v2/pipeline", body).json
        assert answer["results"][0]["error"]["code"] == "TOO_LARGE"
        s.baton = answer["baton"]
        with fails("STREAM_EXPIRED"):
            s.run(ADD)
        s.run("ROLLBACK")
        assert c.query("SELECT n FROM t").value == 0
