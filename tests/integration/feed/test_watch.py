"""Live queries: /watch sends each new result, on any node, and costs other requests little."""
import contextlib
import json
import random
import socket
import urllib.parse

from support import tokens
from support.client import QueryFailed
from support.feed import Stream
from support.harness import scenario
from support.tokens import metric

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
ENDLESS = NUMBERS + "SELECT max(i) FROM n"
SHARED = {"replicas": 1, "settings": {"store": {"checkpoint_bytes": 65536}, "query": {"slow_queue_max": 4}}}


def watch(c, sql, node=None, **options):
    return Stream(c.client(node), "/watch", sql=sql, **options)


def next_line(stream):
    return next(iter(stream))


def await_rows(stream, rows):
    """Returns the number of results up to the one with these rows."""
    for count, line in enumerate(stream, 1):
        if line["rows"] == rows:
            return count
    raise AssertionError("the stream ended before %r" % rows)


def open_socket(c, sql, receive_bytes=None):
    """Sends a request, and reads nothing."""
    s = socket.socket()
    if receive_bytes:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
    s.settimeout(30 * c.ctx.slow)
    s.connect((c.address, c.port))
    query = urllib.parse.urlencode({"sql": sql, "interval_ms": 0})
    s.sendall(("GET /watch?%s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n" % (query, c.token)).encode())
    return s


def await_watches(c, count):
    c.wait(lambda: metric(c, None, "watches") == count, 20, "%d live queries" % count)


@scenario(shared=True, quick=True)
def only_changed_results_are_sent_until_the_table_is_dropped(c):
    lsn = c.ok("CREATE TABLE bear(id INTEGER PRIMARY KEY, kg); CREATE TABLE noise(a);"
               "INSERT INTO bear VALUES (1, 300), (2, 200)")["lsn"]
    sql = "SELECT kg FROM bear WHERE id = ?"
    with watch(c, sql, c.replicas()[0], params="[1]", min_lsn=lsn) as stream, \
            watch(c, "SELECT random() FROM bear", interval_ms=0) as each_run, \
            watch(c, "SELECT max(kg) FROM bear", interval_ms=3600000) as rare:
        first, expected = next_line(stream), c.ok(sql, [1])
        assert list(first) == list(expected) and first["rows"] == [[300]] and first["node"] != expected["node"]
        next_line(each_run)
        c.wait(lambda: c.ok("INSERT INTO noise VALUES (randomblob(70000))") and
               metric(c, None, "checkpoint_lsn") > lsn, 20, "a checkpoint", 0.05)
        changed = c.ok("UPDATE bear SET kg = 201 WHERE id = 2")["lsn"]
        assert next_line(each_run)["lsn"] == changed  # Neither the other table nor the checkpoint has caused a run.
        changed = c.ok("UPDATE bear SET kg = 301 WHERE id = 1")["lsn"]
        line = next_line(stream)
        assert (line["rows"], line["lsn"]) == ([[301]], changed)
        c.ok("DROP TABLE bear")
        assert [line["code"] for line in stream] == ["SQL_ERROR"]
        assert next_line(rare)["rows"] == [[300]] and rare.response.readline() == b"\n"


@scenario(shared=True)
def a_query_that_reads_the_clock_runs_again_without_a_commit(c):
    c.ok("CREATE TABLE offer(until); CREATE VIEW open_offer AS SELECT 1 FROM offer WHERE until > unixepoch('subsec');"
         "INSERT INTO offer VALUES (unixepoch('subsec') + 0.5)")
    with watch(c, "SELECT count(*) FROM open_offer") as stream:
        await_rows(stream, [[0]])


@scenario(shared=True)
def requests_have_several_forms_and_clear_errors(c):
    lsn = c.ok("CREATE TABLE den(name); INSERT INTO den VALUES ('a' || char(10) || '&é')")["lsn"]
    token = tokens.add(c, "page", "read")
    with watch(c, "SELECT name, :n n FROM den", params='{"n":9007199254740993}', format="objects", integers="text",
               token=token, headers={"Accept": "text/event-stream", "Last-Event-ID": str(lsn)}) as events:
        retry, event_id, data, end = (events.response.readline().decode() for _ in range(4))
        result = json.loads(data.removeprefix("data: "))
        assert (retry, event_id, end) == ("retry: 1000\n", "id: %d\n" % result["lsn"], "\n")
        assert result["rows"] == [{"name": "a\n&é", "n": {"$int": "9007199254740993"}}]
        tokens.revoke(c, "page")
        assert b'"UNAUTHORIZED"' in events.response.read()
    body = {"statements": [{"sql": "SELECT ?", "params": [7]}, {"sql": "SELECT count(*) FROM den"}], "interval_ms": 1}
    with Stream(c.client(), "/watch", body=json.dumps(body)) as stream:
        assert [result["rows"] for result in next_line(stream)["results"]] == [[[7]], [[1]]]
    c.query(**body).must_fail(400, "BAD_REQUEST")

    refused = {
        "BAD_REQUEST": [{"sql": sql} for sql in ("DELETE FROM den", "SELECT 1; DROP TABLE den", "VACUUM", "",
                                                 "SHOW REPLICAS", "START FEED",
                                                 "SELECT * FROM 127.0.0.1:%d@den" % c.port)] +
        [{"sql": "SELECT ?", "params": text} for text in ("", "1", "[1", "[]", '[1],"token":"x"')] +
        [{"sql": "SELECT 1", **more} for more in ({"as_of": lsn}, {"format": "ndjson"}, {"interval_ms": -1}, {"x": 1},
                                                  {"consistency": "linearizable"}, {"max_lag_ms": 5},
                                                  {"interval_ms": 1 << 62}, {"headers": {"Last-Event-ID": "1-a"}})] +
        [{}, {"sql": "DELETE FROM den", "headers": {"Grizzly-Role-Max": "read"}},
         {"sql": "SELECT 1", "body": '{"sql":"SELECT 2"}'}],
        "SQL_ERROR": [{"sql": "SELECT * FROM nowhere"}],
        "UNAUTHORIZED": [{"sql": "SELECT 1", "token": token}],
        "TOO_LARGE": [{"sql": "SELECT hex(zeroblob(600000))"}],
        "TIMEOUT": [{"sql": ENDLESS, "timeout_ms": 50},
                    {"sql": "SELECT 1", "timeout_ms": 50, "headers": {"Last-Event-ID": str(1 << 40)}}]}
    for code, requests in refused.items():
        for request in requests:
            try:
                Stream(c.client(), "/watch", **request).__exit__()
            except QueryFailed as failure:
                assert failure.answer.code == code, request
            else:
                raise AssertionError("%r was accepted" % request)
    with watch(c, "SELECT hex(zeroblob(400000 * count(*))) FROM den") as stream:
        assert len(next_line(stream)["rows"][0][0]) == 800000
        c.ok("INSERT INTO den VALUES ('b')")
        assert [line["code"] for line in stream] == ["TOO_LARGE"]


@scenario(shared=True)
def endless_queries_and_stalled_clients_hinder_nobody(c):
    c.ok("CREATE TABLE counter(n); INSERT INTO counter VALUES (0)")
    long_read = NUMBERS + "SELECT max(i) + (SELECT n FROM counter) FROM (SELECT i FROM n LIMIT 5000)"
    with contextlib.ExitStack() as stack:
        for _ in range(20):  # They would fill the threads and the queue for long reads.
            stack.enter_context(open_socket(c, ENDLESS))
        await_watches(c, 20)
        assert c.query(long_read).value == 5000
        with watch(c, long_read) as stream:
            assert next_line(stream)["rows"] == [[5000]]
            c.ok("UPDATE counter SET n = 1")
            assert next_line(stream)["rows"] == [[5001]]
    await_watches(c, 0)

    with open_socket(c, "SELECT 'state ' || n || '.', hex(zeroblob(250000)) FROM counter", 4096) as stalled, \
            watch(c, "SELECT n FROM counter", interval_ms=10) as pacer:
        for n in range(2, 61):
            c.ok("UPDATE counter SET n = ?", [n])
            await_rows(pacer, [[n]])
        states = 0
        with stalled.makefile("rb") as lines:
            while b"state 60." not in (line := lines.readline()):
                assert line, "the stream has ended"
                states += b"state " in line
        assert states < 50  # The kernel has buffered some.


@scenario(shared=True, tsan=True)
def random_writes_end_in_the_last_state_on_both_nodes(c):
    rng = random.Random(1)
    lsn = c.ok("CREATE TABLE a(id INTEGER PRIMARY KEY, b, v); CREATE TABLE b(id INTEGER PRIMARY KEY, v);"
               "CREATE VIRTUAL TABLE words USING fts5(body); CREATE TABLE point(id INTEGER PRIMARY KEY, v F32_BLOB(2));"
               "CREATE TABLE still(v); CREATE VIEW size AS SELECT *, (SELECT v FROM still) FROM pragma_page_count;"
               "CREATE INDEX near ON point(libsql_vector_idx(v))")["lsn"]
    queries = ["SELECT a.id, b.v FROM a JOIN b ON b.id = a.b ORDER BY 1", "SELECT id, substr(v, -9) FROM a",
               "SELECT rowid FROM words('w1')", "SELECT id FROM vector_top_k('near', '[1,1]', 3)", "PRAGMA page_count",
               "SELECT * FROM size",
               NUMBERS + "SELECT max(i), (SELECT total(v) FROM b) FROM (SELECT i FROM n LIMIT 5000)"]
    writes = ["REPLACE INTO a VALUES (?1, ?2 % 10, hex(zeroblob(6000)) || ?2)", "REPLACE INTO b VALUES (?1, ?2)",
              "DELETE FROM a WHERE id IN (?1, ?2)", "REPLACE INTO words(rowid, body) VALUES (?1, 'w' || (?2 % 3))",
              "REPLACE INTO point VALUES (?1, vector32(json_array(?1 + 1, ?2 + 1)))"]
    nodes = [c.master(), c.replicas()[0]]
    with contextlib.ExitStack() as stack:
        streams = [(sql, stack.enter_context(watch(c, sql, node, min_lsn=lsn, interval_ms=rng.choice([0, 5, 20]))))
                   for sql in queries for node in nodes]
        shown = [None] * len(streams)
        for _ in range(30):
            for _ in range(rng.randint(1, 8)):
                c.ok(rng.choice(writes), [rng.randrange(10), rng.randrange(100)])
            for i, (sql, stream) in enumerate(streams):
                expected = c.query(sql).rows
                if shown[i] != expected:
                    await_rows(stream, expected)
                shown[i] = expected
    assert metric(c, None, "checkpoint_lsn") > lsn


@scenario()
def a_live_query_goes_on_when_its_node_changes_its_role(c):
    lsn = c.ok("CREATE TABLE t(n)")["lsn"]
    c.wait_converged()  # In a group, a later record places the table.
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(watch(c, "SELECT n FROM t", node, min_lsn=lsn))
                   for node in [c.master(), *c.replicas()]]
        endless = stack.enter_context(open_socket(c, ENDLESS))
        assert c.command("switchover").returncode == 0
        c.ok("INSERT INTO t VALUES (1)")
        assert [await_rows(stream, [[1]]) for stream in streams] == [2, 2, 2]
        c.stop()
        assert all([line["code"] for line in stream] == ["NO_MASTER"] for stream in streams)
        assert endless.recv(100).startswith(b"HTTP/1.1 503")


@scenario(shared=True)
def a_client_from_a_lost_history_gets_the_current_result(c):
    c.ok("CREATE TABLE restored AS SELECT 0 n")
    for n, node in enumerate(("node1", "node2")):
        c.wait_converged()
        with watch(c, "SELECT n FROM restored", node, headers={"Last-Event-ID": str(1 << 40)}) as stream:
            assert next_line(stream)["rows"] == [[n]]
            c.ok("UPDATE restored SET n = n + 1")
            assert next_line(stream)["rows"] == [[n + 1]]
