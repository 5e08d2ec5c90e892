"""`addresses` in remote.nodes: federated requests follow a remote cluster from host to host."""
import os
import socket
import threading
import time

from support import backups, certs, tokens
from support.fakes import Listener, Relay
from support.federation import address, http_answer, rows_answer
from support.harness import scenario
from support.hosts import PORT, Hosts

ITEM = "crm:8080@item"
WHOLE = "SELECT sum(n) FROM " + ITEM
JOIN = "SELECT sum(n) FROM mine JOIN %s USING (id)" % ITEM
SCAN = "SELECT sum(n) FROM %s LEFT JOIN mine USING (id)" % ITEM
NO_MASTER = http_answer(503, b'{"status":"error","code":"NO_MASTER","message":"there is no master"}')
READY = http_answer(200, b"{}")


def reader_of(remote, addresses, **entry):
    """Fills the remote cluster, and starts another that knows it as crm:8080."""
    remote.ok("CREATE TABLE item(id INTEGER PRIMARY KEY, n); INSERT INTO item VALUES (1, 10), (2, 20)")
    entry.update(token_file=os.path.join(remote.data_dir, "token"), addresses=addresses)
    local = remote.ctx.cluster(replicas=0, settings={"remote": {"nodes": {"crm:8080": entry}}}).start()
    local.ok("CREATE TABLE mine(id INTEGER PRIMARY KEY); INSERT INTO mine VALUES (1), (2)")
    return local


class ProbedNode(Listener):
    """Responds to probes and to queries with two functions like FakeNode's."""

    def __init__(self, on_probe, on_query):
        self.on_probe, self.on_query, self.probes, self.queries = on_probe, on_query, [], []
        super().__init__()

    def serve(self, s):
        with s, s.makefile("rb") as stream:
            while line := stream.readline():
                headers = {}
                while header := stream.readline().strip():
                    name, value = header.lower().split(b": ", 1)
                    headers[name] = value
                stream.read(int(headers.get(b"content-length", 0)))
                is_probe = line.startswith(b"GET /ready")
                (self.probes if is_probe else self.queries).append(headers)
                (self.on_probe if is_probe else self.on_query)(0, s)


def no_response(*_):
    pass


@scenario(start=False, tsan=True)
def a_write_is_sent_to_the_next_address_only_if_that_is_safe(ctx):
    b = ctx.cluster(replicas=0).start()
    broken, also_broken = Relay(b.port), Relay(b.port)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        a = reader_of(b, ["127.0.0.1:%d" % closed.getsockname()[1], broken.address, also_broken.address, address(b)])
        add = "UPDATE %s SET n = n + 1 WHERE id = 1" % ITEM
        assert a.ok(add)["remote"][0]["node"] == "crm:8080"
    for relay in (broken, also_broken):
        relay.limit, relay.then = 0, "shutdown"
    assert "may have been committed" in a.query(add).must_fail(502, "REMOTE_ERROR")["message"]
    assert b.ok("SELECT sum(n) FROM item")["rows"] == [[32]]
    assert a.ok(add, request_id="once")["remote"][0]["requests"] == 2
    assert a.ok(JOIN)["rows"] == [[33]]
    a.query("ADD PARTITION crm:8080").must_fail(403, "FORBIDDEN")


@scenario(start=False, tsan=True)
def requests_stay_in_their_cluster_or_follow_its_restore(ctx):
    """The three remote clusters have the same token."""
    first, other, heir = (ctx.cluster(replicas=0) for _ in range(3))
    a = reader_of(first.start(), [address(first), address(other), address(heir)])
    token_file, backup = os.path.join(first.data_dir, "token"), os.path.join(ctx.directory, "first.db")
    assert a.ok(WHOLE)["rows"] == [[30]]
    backups.back_up(first, backup)
    stranger = backups.file_in(other, "other.db", "CREATE TABLE item(id INTEGER PRIMARY KEY, n)",
                               "INSERT INTO item VALUES (1, 7)")
    assert backups.restore(other, stranger, "--token-file", token_file).returncode == 0
    other.start()
    first.stop()
    for sql in WHOLE, JOIN, "DELETE FROM " + ITEM:
        assert a.query(sql, timeout_ms=1000).code == "REMOTE_ERROR", sql

    assert backups.restore(heir, backup, "--token-file", token_file).returncode == 0
    heir.start()
    a.wait(lambda: a.query(WHOLE).http == 200, 20, "the restored cluster")
    assert a.ok(JOIN)["rows"] == [[30]]
    heir.stop()
    tokens.reload_with(a)
    a.wait(lambda: a.query(WHOLE).http == 200, 20, "the other cluster")
    assert a.ok(WHOLE)["rows"] == [[7]]


@scenario(start=False, tsan=True, cases={"whole": [WHOLE], "join": [JOIN]})
def a_read_leaves_addresses_that_do_not_serve(ctx, sql):
    b = ctx.cluster(replicas=0).start()
    refusing, waiting = ProbedNode(NO_MASTER, NO_MASTER), ProbedNode(NO_MASTER, no_response)
    a = reader_of(b, [refusing.address, waiting.address, address(b)])
    for _ in range(3):
        assert a.ok(sql)["rows"] == [[30]]
    assert len(refusing.queries) == len(waiting.queries) == 1
    assert waiting.probes and not any(b"authorization" in headers for headers in waiting.probes)


@scenario(start=False, cases={"power": [no_response], "cut_off": [NO_MASTER]})
def a_read_leaves_a_host_that_falls_silent_within_a_response(ctx, on_probe):
    b = ctx.cluster(replicas=0).start()
    head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 99\r\n\r\n"
    silent = ProbedNode(on_probe, lambda _, s: s.sendall(head))
    assert reader_of(b, [silent.address, address(b)]).ok(WHOLE)["rows"] == [[30]]
    assert len(silent.queries) == 1


@scenario(start=False, cases={"ready": [READY], "no_host_is_ready": [NO_MASTER]})
def a_slow_query_is_not_abandoned(ctx, on_probe):
    def respond_late(number, s):
        a.wait(lambda: len(slow.probes) > 8, 20, "several probes")
        rows_answer(["n"], [[7]])(number, s)
    slow, other = ProbedNode(on_probe, respond_late), ProbedNode(on_probe, NO_MASTER)
    a = reader_of(ctx.cluster(replicas=0).start(), [slow.address, other.address])
    assert a.ok(WHOLE)["rows"] == [[7]]
    assert (len(slow.queries), len(other.queries)) == (1, 0)


@scenario(start=False)
def tls_checks_the_name_of_the_address(ctx):
    b = certs.serve(ctx)
    unnamed = "other.localhost:%d" % b.port  # This leads to b as well, but its certificate lacks the name.
    a = reader_of(b, [unnamed, address(b)], tls={"ca_file": os.path.join(certs.certs_of(b), "ca.pem")})
    assert a.ok(WHOLE)["remote"][0]["requests"] == 2
    assert a.ok(JOIN)["rows"] == [[30]]


def read_through(a, fault):
    """More clients than pooled connections read before, during and after the fault. Returns (seconds, response)s."""
    stop, statements = threading.Event(), [WHOLE, WHOLE, JOIN, SCAN] * 4
    results = [[] for _ in statements]

    def read(sql, own):
        client = a.client(keep_alive=True)
        while not stop.is_set():
            started = time.monotonic()
            response = client.query(sql)
            own.append((time.monotonic() - started, response))

    def wait_for_each_client():
        counts = [len(own) for own in results]
        a.wait(lambda: all(len(own) > n + 20 for own, n in zip(results, counts)), 40, "reads of every client")
    threads = [threading.Thread(target=read, args=pair) for pair in zip(statements, results)]
    for thread in threads:
        thread.start()
    try:
        wait_for_each_client()
        fault()
        wait_for_each_client()
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    return sum(results, [])


@scenario(start=False, timeout_s=120, long=True, cases={
    "master_loses_power": ("master", "master", "power"), "replica_loses_power": ("replica", "replica", "power"),
    "master_behind_replica_loses_power": ("replica", "master", "power"),
    "master_is_cut_off": ("master", "master", "cut"), "replica_is_cut_off": ("replica", "replica", "cut")})
def no_read_fails_when_a_remote_host_does(ctx, used_role, victim_role, loss):
    hosts = Hosts(ctx).start()
    roles = {"master": hosts.master(), "replica": hosts.others(hosts.master())[0]}
    used, victim = roles[used_role], roles[victim_role]
    a = reader_of(used, ["%s:%d" % (host.address, PORT) for host in [used] + hosts.others(used)], insecure=True)

    def fault():
        if loss == "power":
            victim.power_off()
        else:
            hosts.isolate(victim)
        hosts.master(hosts.others(victim))
    results = read_through(a, fault)
    failed = [response.text for _, response in results if response.http != 200 or response.rows != [[30]]]
    ctx.note("%d of %d reads failed, the slowest took %.2f s" % (len(failed), len(results), max(s for s, _ in results)))
    assert not failed, failed[:3]
    a.ok("DELETE FROM " + ITEM, request_id="after")
