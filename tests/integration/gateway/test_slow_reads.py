"""Long reads beside slow clients, and beside more long reads than can run at once."""
import contextlib
import glob
import http.client
import json

from support import certs, hrana
from support.group import Group
from support.harness import scenario
from support.statements import ENDLESS

SETTINGS = {"query": {"timeout_ms": 300000, "slow_threads": 1}, "remote": {"max_connections": 2},
            "heartbeat": {"misses": 100, "stall_ms": 30000}}
THREADS = 6  # of both pools, while no read is suspended
FILL = "INSERT INTO t SELECT value FROM generate_series(1, 9000)"
DOWNLOAD = "SELECT zeroblob(30000) FROM t"
REPORT = "SELECT count(*) FROM t WHERE k % 2 < 2"


def requests(sql):
    return [("/query", {"sql": sql}), ("/v3/cursor", {"batch": {"steps": [{"stmt": {"sql": sql}}]}}),
            ("/query", {"sql": sql, "format": "ndjson"}), ("/db/query?level=strong", [sql]),
            ("/v2/pipeline", {"requests": [hrana.execute(sql), {"type": "close"}]})]


def send(client, path, request):
    """Returns a socket from which nothing was read."""
    s, body = client.open_socket(), json.dumps(request).encode()
    s.sendall(b"POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s" % (
        path.encode(), client.token.encode(), len(body), body))
    return s


def response(s):
    r = http.client.HTTPResponse(s)
    r.begin()
    return r


def await_queries(c, count, **columns):
    def has_count():
        rows = c.query("SHOW QUERIES", format="objects").rows
        return sum(columns.items() <= row.items() for row in rows) == count
    c.wait(has_count, 25, "%d queries with %s" % (count, columns))


def count_threads(c):
    count = 0
    for path in glob.glob("/proc/%d/task/*/comm" % c.pid(c.master())):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(path) as f:
            count += f.read() == "slow-query\n"
    return count


def check_downloads(c, client):
    """There are more downloads than slots, and than connections between two nodes."""
    c.ok(FILL)
    sockets = [send(client, *request) for request in requests(DOWNLOAD)]
    await_queries(c, len(sockets), waiting_for="client")
    assert client.query(REPORT).value == 9000
    assert client.query("DELETE FROM t WHERE k = 1").ok
    await_queries(c, len(sockets), waiting_for="client")
    with response(sockets[0]) as r:
        assert len(r.read(20 << 20)) == 20 << 20
    for s in sockets:
        s.close()
    await_queries(c, 0)
    c.wait(lambda: count_threads(c) == THREADS, 30, "the additional threads to end")


@scenario(start=False, tsan=True, timeout_s=120)
def slow_clients_of_a_replica_with_tls_hold_up_nobody(ctx):
    c = certs.serve(ctx, 1, **SETTINGS)
    c.ok("CREATE TABLE t(k INTEGER PRIMARY KEY)")
    check_downloads(c, c.client(c.replicas()[0]))


@scenario(start=False, timeout_s=120, long=True)
def slow_clients_of_a_group_hold_up_nobody(ctx):
    c = Group(ctx, settings=SETTINGS)[1]
    c.ok("CREATE TABLE t(k INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (k)")
    check_downloads(c, c.client())


@scenario(replicas=0, settings=SETTINGS, timeout_s=120, long=True)
def slow_clients_beyond_the_limit_are_disconnected(c):
    c.ok("CREATE TABLE t(k INTEGER PRIMARY KEY); " + FILL)
    sockets = [c.open_query(DOWNLOAD) for _ in range(135)]
    for s in sockets:
        assert s.recv(12) == b"HTTP/1.1 200"
    assert c.query(REPORT).value == 9000
    c.wait(lambda: len(c.query("SHOW QUERIES").rows) <= 128, 25, "the newest downloads to end")


@scenario(replicas=0, settings=SETTINGS, tsan=True, timeout_s=120)
def a_paused_read_does_not_begin_again(c):
    c.ok("CREATE TABLE bound(n); INSERT INTO bound VALUES (-1)")
    sql = ENDLESS + "SELECT count(*) FROM (SELECT n FROM c LIMIT (SELECT n FROM bound))"
    with c.open_query(sql):
        await_queries(c, 1, sql=sql, state="running")
        with c.open_query(ENDLESS + "SELECT max(n) FROM c"):
            await_queries(c, 1, sql=sql, state="waiting")
            c.ok("UPDATE bound SET n = 1")  # With this snapshot, the read would end at once.
            await_queries(c, 1, sql=sql, state="running")
            await_queries(c, 1, sql=sql, state="waiting", waiting_for=None)
            c.query(ENDLESS + "SELECT min(n) FROM c", timeout_ms=200).must_fail(504, "TIMEOUT")
    await_queries(c, 0)


@scenario(replicas=0, settings=SETTINGS)
def a_read_is_refused_if_its_client_would_leave_first(c):
    """The headers are those with which a replica tells the master of an impatient client."""
    impatient = {"Grizzly-Forwarded": "1", "Grizzly-Query": "7 0 1 0 0 0 shop", "Grizzly-Patience-Ms": "1"}
    report = "SELECT count(*) FROM generate_series(1, 20000)"

    def statuses(headers):
        return [c.client().request("POST", path, json.dumps(body), headers=headers).http
                for path, body in requests(report)[:2]]

    assert c.client().request("POST", "/query", json.dumps({"sql": report}), headers=impatient).value == 20000
    with c.open_query(ENDLESS + "SELECT max(n) FROM c"), c.open_query(ENDLESS + "SELECT min(n) FROM c"):
        await_queries(c, 2)
        # SHOW QUERIES lists a read before it has reached the slow pool, whose load decides.
        c.wait(lambda: statuses(impatient) == [429, 429], 10, "both reads to be refused")
        assert statuses({}) == [200, 200]
