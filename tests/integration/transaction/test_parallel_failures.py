"""At /parallel/, a failed request keeps its stream, and waiters never keep a transaction from ending."""
import json
import resource
from concurrent.futures import ThreadPoolExecutor

from support.client import read_to_end
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, Stream, execute, fails, open_stream, transaction
from support.metrics import metrics

V2, V3 = "/parallel/v2", "/parallel/v3"
PATIENT = {"turn_ms": 300000, "timeout_ms": 300000, "stream_idle_ms": 300000}
LIMITED = {"query": {**PATIENT, "result_rows_max": 5000, "sql_length_max": 4096},
           "http": {"body_bytes_max": 200000, "requests_bytes_max": 65536}, "heartbeat": {"misses": 100}}
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n)"
INSERT = "INSERT INTO t VALUES (1, 0)"
READ = "SELECT n FROM t WHERE id = 1"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
STORE = {"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"}
AUTOCOMMIT = {"type": "get_autocommit"}
SLOW = ENDLESS + "SELECT count(*) FROM n"
MANY_ROWS = ENDLESS + "SELECT zeroblob(60) FROM n"
LONG = "SELECT 1" + " " * 5000
FAILURES = [("TIMEOUT", SLOW), ("BAD_REQUEST", "SELECT '\0'"), ("TOO_LARGE", LONG), ("OVERLOADED", " " * 100000),
            ("TOO_LARGE", " " * 300000)]


def send(s, *requests, timeout_ms=0):
    """Sends the baton first, as drivers do. Returns each result's error code, or else its type."""
    body = json.dumps({"baton": s.baton, "requests": requests})
    response = s.client.request("POST", s.prefix + "/pipeline", body, {"Grizzly-Timeout-Ms": str(timeout_ms)})
    assert response.http == 200, response.text
    s.baton = response.json["baton"]
    return [r["error"]["code"] if "error" in r else r["response"]["type"] for r in response.json["results"]]


def check_lost(c, s):
    with fails("STREAM_EXPIRED"):
        s.run("INSERT INTO t VALUES (2, 0)")
    assert s.run("ROLLBACK").rows("SELECT * FROM t") == []
    assert sum(metrics(c)["grizzly_streams_open"].values()) == 0


@scenario(start=False, cases={"cluster": (1,), "group": (2,)}, timeout_s=180)
def a_failed_request_is_an_error_of_its_statements_in_a(ctx, partitions):
    c = Group(ctx, partitions, settings=LIMITED, first=ctx.cluster(replicas=1, settings=LIMITED).start())[1]
    c.ok(TABLE)
    if partitions > 1:
        c.ok("ALTER TABLE t PARTITION BY (id)")
    for node in (c.master(), c.replicas()[0]):
        for code, sql in FAILURES:
            timeout_ms = 100 if code == "TIMEOUT" else 0
            s = open_stream(c, node, V2).run("BEGIN", INSERT)
            assert send(s, STORE, execute(sql), timeout_ms=timeout_ms) == ["store_sql", code], (node, sql[:99])
            check_lost(c, s)
            assert send(s, execute(sql), timeout_ms=timeout_ms) == [code], "outside a transaction"
            assert s.value("SELECT 7") == 7
        # Other URLs would have begun to stream the rows. A group fails only the statement.
        code = "TOO_LARGE" if partitions == 1 else "SQLITE_TOOBIG"
        assert send(s, execute(MANY_ROWS)) == [code]
        assert send(s.run("BEGIN READONLY"), execute(MANY_ROWS)) == [code]
        s.run("ROLLBACK")
        s = open_stream(c, node, V3).run("BEGIN", INSERT)
        assert s.cursor(LONG)[-1]["error"]["code"] == "TOO_LARGE"
        check_lost(c, s)
        s = open_stream(c, node, V2)
        assert send(s, execute("BEGIN"), execute(SLOW), timeout_ms=100) == ["TIMEOUT"] * 2
        check_lost(c, s)


@scenario(replicas=0, settings=LIMITED)
def each_request_of_an_unparsed_body_gets_a_result(c):
    c.ok(TABLE)
    long = 'SELECT \'\\"}]},{"type":"close"\'' + " " * 5000
    s = open_stream(c, prefix=V3).run("BEGIN", INSERT)
    requests = [{"sql_id": 1, "type": "close_sql"}, execute(long, 1), transaction(INSERT), {}, AUTOCOMMIT, CLOSE]
    assert send(s, *requests) == ["close_sql", "TOO_LARGE", "TOO_LARGE", "TOO_LARGE", "get_autocommit", "TOO_LARGE"]
    assert not s.pipeline(execute(long), AUTOCOMMIT)[1]["response"]["is_autocommit"]
    assert send(s, transaction(" " * 300000), AUTOCOMMIT) == ["TOO_LARGE", "get_autocommit"]
    for requests in ([{}] * 1000, [{"type": "close_sql"}]):  # Results would be far larger, or would hide the error.
        with fails("BAD_REQUEST", http=400):
            s.pipeline(*requests)
    check_lost(c, s)
    with fails("TOO_LARGE", http=413):
        open_stream(c, prefix=V2).run(long)


@scenario(replicas=0, settings=LIMITED)
def an_unparsed_body_loses_its_stored_sql_and_its_begin(c):
    c.ok(TABLE)
    s = open_stream(c, prefix=V2)
    stored = {"type": "execute", "stmt": {"sql_id": 1}}
    assert send(s, STORE, stored) == ["store_sql", "execute"]
    replace = [{"type": "close_sql", "sql_id": 1}, {**STORE, "sql": "SELECT 2"}]
    assert send(s, *replace, execute(LONG)) == ["close_sql", "store_sql", "TOO_LARGE"]
    assert send(s, stored) == ["STREAM_EXPIRED"]
    for begin, sql in (("BEGIN", LONG), ("-- a comment\n\tsavepoint s", LONG), ("BEGIN", " " * 300000)):
        assert set(send(s, execute(begin), execute(sql))) == {"TOO_LARGE"}
        check_lost(c, s)
    for request in (transaction(LONG), execute(LONG + ", '; BEGIN'")):
        assert send(s, request) == ["TOO_LARGE"]
        assert s.value("SELECT 7") == 7


@scenario(replicas=0, settings={"query": {**PATIENT, "streams_max": 1}})
def a_refusal_needs_no_room_for_a_stream(c):
    c.ok(TABLE)
    other = open_stream(c).run("BEGIN")
    s = open_stream(c, prefix=V2)
    assert send(s, STORE, execute("BEGIN"), execute(INSERT)) == ["store_sql", "OVERLOADED", "OVERLOADED"]
    other.run("ROLLBACK")
    check_lost(c, s)


def increment(s, n):
    s.run("UPDATE t SET n = %d WHERE id = 1" % (n + 1), "COMMIT")


def await_waiters(c, count):
    """Counts only those that wait for an idle holder: a request in the writer's queue has `blocked_by` too."""
    def waiting():
        with c.open_query("SHOW QUERIES") as sock:  # The server has closed this connection before the next one opens.
            queries = json.loads(read_to_end(sock).partition(b"\r\n\r\n")[2])
        rows = [dict(zip(queries["columns"], row)) for row in queries["rows"]]
        holders = {row["id"] for row in rows if row["state"] == "idle in transaction"}
        return sum(row["blocked_by"] in holders for row in rows)

    c.wait(lambda: waiting() >= count, 60, "%d waiting transactions" % count)


def check_hot_row(c, holder, waiters, visible, meanwhile):
    """The holder has read the row, but not written it, when the others begin to wait for it."""
    assert holder.value(READ) == 0
    pool = ThreadPoolExecutor(len(waiters))
    results = pool.map(lambda s: increment(s, s.value(READ)), waiters)
    await_waiters(c, visible)
    meanwhile()
    increment(holder, 0)
    list(results)
    assert c.query(READ).value == len(waiters) + 1


@scenario(replicas=1, settings={"query": PATIENT}, timeout_s=180, cases={"30": (30,), "300": (300,)}, long=["300"])
def a_replica_serves_the_holder_beside_waiters_numbering(c, count):
    """Each waiter has claims too, so the replica cannot tell which transaction must go first."""
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 16 <= count:
        c.ctx.skip("the limit of open files allows too few forwarding connections")
    c.ok(TABLE + "; CREATE TABLE notes(id INTEGER PRIMARY KEY); " + INSERT)
    replica = c.replicas()[0]
    holder, *waiters = [open_stream(c, replica, V2).run("BEGIN", "INSERT INTO notes VALUES (%d)" % i)
                        for i in range(count + 1)]
    check_hot_row(c, holder, waiters, count, lambda: open_stream(c, replica, V2).run(READ))


@scenario(replicas=1, timeout_s=120,
          settings={"query": PATIENT, "remote": {"max_connections": 1}, "http": {"connections_max": 64}})
def waiters_without_claims_leave_forwarding_connections_to_the_holder(c):
    c.ok(TABLE + "; " + INSERT)
    holder, *waiters = [open_stream(c, c.replicas()[0], V2).run("BEGIN IMMEDIATE") for _ in range(25)]
    check_hot_row(c, holder, waiters, 9, lambda: holder.run(READ))


@scenario(replicas=1, timeout_s=120, settings={"query": PATIENT, "remote": {"max_connections": 1}})
def waiting_autocommit_writes_do_not_stall_a_replica(c):
    c.ok(TABLE + "; " + INSERT)
    replica = c.replicas()[0]
    holder = open_stream(c, replica, V2).run("BEGIN", READ)
    pool = ThreadPoolExecutor(3)
    results = pool.map(lambda _: open_stream(c, replica, V2).run("UPDATE t SET n = n + 1 WHERE id = 1"), range(3))
    await_waiters(c, 3)
    open_stream(c, replica, V2).run("BEGIN", "ROLLBACK")
    open_stream(c, replica).run("INSERT INTO t VALUES (2, 0)")
    increment(holder, 0)
    list(results)
    assert c.query(READ).value == 4


def check_room_for_the_holder(c, admitted, refusal):
    """Each request has a new connection."""
    c.ok(TABLE + "; " + INSERT)
    holder, late, *waiters = [Stream(c.client(), V2).run("BEGIN") for _ in range(admitted + 2)]
    assert holder.value(READ) == 0
    connections = []
    for s in waiters:
        body = {"baton": s.baton, "requests": [execute("UPDATE t SET n = n + 1"), execute("COMMIT")]}
        connections.append(c.client().open_connection())
        connections[-1].request("POST", V2 + "/pipeline", json.dumps(body), {"Authorization": "Bearer " + c.token})
        await_waiters(c, len(connections))
    with fails("OVERLOADED", refusal):
        late.run(READ)
    late.run("ROLLBACK")
    increment(holder, 0)
    for connection in connections:
        assert [r["type"] for r in json.load(connection.getresponse())["results"]] == ["ok", "ok"]


@scenario(replicas=0, timeout_s=120, settings={"query": PATIENT, "http": {"address_connections_max": 8, "workers": 1}})
def a_holder_that_has_only_read_gets_a_spare_connection(c):
    check_room_for_the_holder(c, 8, "too many connections")


@scenario(replicas=0, timeout_s=120,
          settings={"query": PATIENT, "http": {"connections_max": 32}})
def waiters_in_a_group_do_not_take_the_last_connections(c):
    c.ok("CREATE TABLE spread(id INTEGER PRIMARY KEY); ALTER TABLE spread PARTITION BY (id)")
    check_room_for_the_holder(c, 30, "waiting for rows")


@scenario(replicas=0, timeout_s=120, settings={"query": PATIENT, "http": {"connections_max": 32}})
def waiters_do_not_take_the_last_connections(c):
    check_room_for_the_holder(c, 30, "waiting for rows")
