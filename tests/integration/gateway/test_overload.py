"""Admission of writes and short reads, and the connections that are kept for what ends a wait.

A transaction stalls the writer here, so that no scenario depends on the machine's speed."""
import itertools
import json

from support import certs, hrana, tokens
from support.client import read_to_end
from support.harness import scenario
from support.hosts import Hosts
from support.metrics import metrics

QUERY = {"turn_ms": 300000, "timeout_ms": 300000, "stream_idle_ms": 300000}
SHARED = {"replicas": 1, "settings": {"query": QUERY}}
LEAVE_S = 0.3


def stall_writer(c, table, node=None):
    """Returns a stream that blocks all writes. Each of its requests has a new connection."""
    c.ok("CREATE TABLE %s(n)" % table)
    return hrana.Stream(c.client(node)).run("BEGIN IMMEDIATE", "CREATE TABLE %s_stall(n)" % table)


def queue_length(c):
    return sum(metrics(c)["grizzly_write_queue_length"].values())


def await_queue(c, length):
    c.wait(lambda: queue_length(c) >= length, 60, "%d waiting writes" % length)


def response_of(sock):
    with sock:
        return json.loads(read_to_end(sock).partition(b"\r\n\r\n")[2])


def new_token(c, name, node=None):
    token = tokens.add(c, name, "write")
    c.wait(lambda: send(c, token, "/query", {"sql": "SELECT 1"}, node).getresponse().status == 200, 20, "the token")
    return token


def send(c, token, path, body, node=None):
    connection = c.client(node).open_connection()
    connection.request("POST", path, json.dumps(body), {"Authorization": "Bearer " + token})
    return connection


def status_or_leave(connection):
    try:
        connection.sock.settimeout(LEAVE_S)
        return connection.getresponse().status
    except TimeoutError:
        return None
    finally:
        connection.close()


def check_shedding(c, table, path, body_of, node=None, refusal=429):
    token = new_token(c, table, node)
    holder = stall_writer(c, table)
    numbers = itertools.count()

    def write():
        body = body_of("INSERT INTO %s VALUES (%d)" % (table, next(numbers)))
        return status_or_leave(send(c, token, path, body, node))

    for waiting in range(1, 4):
        assert write() is None
        await_queue(c, waiting)
    assert c.wait(write, 60, "a response") == refusal
    refused = next(numbers) - 1
    waiting = queue_length(c)
    patient = send(c, c.token, "/query", {"sql": "INSERT INTO %s VALUES ('patient')" % table})
    await_queue(c, waiting + 1)
    holder.run("COMMIT")
    assert patient.getresponse().status == 200
    written = [n for n, in c.ok("SELECT n FROM %s ORDER BY rowid" % table)["rows"]]
    assert written[:3] == [0, 1, 2] and refused not in written
    c.wait(lambda: write() == 200, 60, "a write to be admitted again")


@scenario(shared=True, timeout_s=120)
def writes_are_refused_once_their_clients_have_been_leaving(c):
    check_shedding(c, "direct", "/query", lambda sql: {"sql": sql})
    check_shedding(c, "forwarded", "/query", lambda sql: {"sql": sql}, c.replicas()[0])
    check_shedding(c, "hrana", "/v2/pipeline", lambda sql: {"requests": [hrana.execute(sql), hrana.CLOSE]},
                   refusal=200)  # The statement fails with SQLITE_BUSY.


@scenario(start=False, timeout_s=120)
def departures_count_under_tls(ctx):
    check_shedding(certs.serve(ctx, query=QUERY), "t", "/query", lambda sql: {"sql": sql})


@scenario(replicas=0, timeout_s=120, settings={"heartbeat": {"misses": 100, "stall_ms": 60000}})
def a_short_read_that_has_lain_in_its_socket_is_refused(c):
    token, pid = new_token(c, "shop"), c.pid(c.master())

    def read_during_a_pause():
        c.freeze_pid(pid)
        try:
            late, patient, leaving = (send(c, t, "/query", {"sql": "SELECT 1"}) for t in (token, c.token, token))
            assert status_or_leave(leaving) is None
        finally:
            c.thaw(pid)
        assert patient.getresponse().status == 200
        return late.getresponse().status

    assert read_during_a_pause() == 200
    c.wait(lambda: read_during_a_pause() == 429, 60, "a refusal")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1").ok, 20, "a read to be served again")


@scenario(start=False, timeout_s=120)
def short_reads_that_a_majority_confirms_together_are_refused_once_they_take_long(ctx):
    hosts = Hosts(ctx, 2, settings={"heartbeat": {"misses": 100, "stall_ms": 60000}, "http": {"workers": 1},
                                    "query": {"inline_ops": 10 ** 8}}).start()
    master = hosts.master()
    replica, = hosts.others(master)
    token, pid = new_token(master, "shop"), replica.pid(replica.own_node())
    costly = {"sql": "SELECT sum(value) FROM generate_series(1, 300000)"}
    replica.freeze_pid(pid)
    try:
        for _ in range(4):
            assert status_or_leave(send(master, token, "/query", costly)) is None
        reads = [send(master, token, "/query", costly) for _ in range(40)]
        patient = send(master, master.token, "/query", costly)
    finally:
        replica.thaw(pid)
    statuses = [read.getresponse().status for read in reads]
    assert {200, 429} <= set(statuses), statuses
    assert patient.getresponse().status == 200


@scenario(shared=True, timeout_s=120)
def a_long_queue_is_committed_in_several_batches(c):
    holder = stall_writer(c, "batches")
    sql = "INSERT INTO batches VALUES (length(randomblob(500000)))"
    writers = [c.open_query(sql) for _ in range(200)]
    await_queue(c, len(writers))
    holder.run("COMMIT")
    assert len({response_of(sock)["lsn"] for sock in writers}) > 1


def check_room_for_the_holder(c, admitted):
    holder = stall_writer(c, "t")
    writers = []
    while len(writers) < admitted:
        writers.append(c.open_query("INSERT INTO t VALUES (1)"))
        c.wait(lambda: len(response_of(c.open_query("SHOW QUERIES"))["rows"]) > len(writers), 30, "the write to wait")
    refused = []
    for _ in range(100):
        refused.append(c.client(keep_alive=True))
        refused[-1].query("INSERT INTO t VALUES (2)").must_fail(429, "OVERLOADED")
    assert c.client().request("GET", "/health", token=None).http == 200
    holder.run("INSERT INTO t VALUES (1)", "COMMIT")
    assert {response_of(sock)["status"] for sock in writers} == {"ok"}
    assert c.wait(lambda: c.query("SELECT sum(n) FROM t").json.get("rows"), 20, "a connection") == [[admitted + 1]]


@scenario(replicas=0, timeout_s=120, settings={"query": QUERY, "http": {"address_connections_max": 8, "workers": 1}})
def an_address_at_its_limit_can_commit_and_be_inspected(c):
    check_room_for_the_holder(c, 8)


@scenario(replicas=0, timeout_s=120, settings={"query": QUERY, "http": {"connections_max": 32}})
def waiting_writes_do_not_take_the_last_connections(c):
    check_room_for_the_holder(c, 30)


@scenario(shared=True, timeout_s=120)
def a_forwarded_commit_passes_the_writes_that_wait_for_it(c):
    replica = c.replicas()[0]
    holder = stall_writer(c, "passed", replica)
    writers = [c.open_query("INSERT INTO passed VALUES (1)", replica) for _ in range(20)]
    await_queue(c, 10)  # remote.max_connections
    holder.run("COMMIT")
    assert {response_of(sock)["status"] for sock in writers} == {"ok"}


@scenario(replicas=0, timeout_s=240, long=True)
def long_writes_that_would_end_too_late_are_refused(c):
    sql = "INSERT INTO t SELECT %d FROM (SELECT sum(value) AS n FROM generate_series(1, 150000)) WHERE n > 0"
    numbers, refused = itertools.count(1), []
    c.ok("CREATE TABLE t(n)")

    def burst():
        """The time limit suffices for about a fifth of these writes."""
        limit_ms = int(4.5 * c.ok(sql % 0)["time_ms"])
        writers = {n: c.open_query(sql % n, timeout_ms=limit_ms) for n in itertools.islice(numbers, 20)}
        responses = {n: response_of(sock) for n, sock in writers.items()}
        refused.extend(n for n, r in responses.items() if r.get("code") == "OVERLOADED")
        late = sum("would end too late" in r.get("message", "") for r in responses.values())
        return late > 10 and any(r["status"] == "ok" for r in responses.values())

    c.wait(burst, 120, "a burst of which some writes succeed, and most are refused")
    assert not {n for n, in c.query("SELECT n FROM t").rows} & set(refused)
