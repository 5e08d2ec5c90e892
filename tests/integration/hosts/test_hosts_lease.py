"""The lease, and clients that ask any host: no answer from the past, no needless election, no stuck request."""
import os
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

from support import sp
from support.faults import Faults
from support.harness import scenario
from support.host_checks import get, says_master
from support.hosts import PORT, Hosts

COUNT = "SELECT count(*) FROM t"


def start(hosts):
    master = hosts.start().master()
    master.ok("CREATE TABLE t(k PRIMARY KEY); INSERT INTO t VALUES (1)", request_id="first")
    return master


def add_sink(host, sink):
    path = pathlib.Path(host.data_dir, "cluster.json")
    path.write_text('%s, "feed": {"sinks": [%s]}}' % (path.read_text().rpartition("}")[0], sink))
    host.command("reload").check_returncode()


@scenario(start=False, timeout_s=120,
          cases={"by_its_clock": ({},), "with_lease_ms_0_and_async": ({"lease_ms": 0, "durability": "async"},)})
def master_that_is_cut_off_answers_nothing_from_the_past(ctx, settings):
    hosts = Hosts(ctx, settings=settings)
    old = start(hosts)
    old.ok("START FEED")
    old.ok("UPDATE t SET k = 1")
    old.wait_converged()
    hosts.wait(lambda: [host for host in hosts if says_master(host)] == [old], 10, "one host to answer GET /master")
    hosts.isolate(old)
    new = hosts.master(hosts.others(old))
    new.ok("DELETE FROM t; INSERT INTO t VALUES (2), (3); CREATE TABLE later(v)", request_id="second")
    add_sink(old, '{"name": "late", "command": ["touch", "delivered"]}')

    long_read = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 99999) SELECT count(*) FROM n, t"
    for sql, more in [(COUNT, {}), (long_read, {}), ("SELECT * FROM later", {}),
                      (COUNT, {"consistency": "stale", "max_lag_ms": 1}),
                      ("INSERT INTO t VALUES (1)", {}), ("DELETE FROM t WHERE k = 2", {}),
                      ("INSERT INTO t VALUES (4)", {}), ("DELETE FROM t", {"request_id": "first"})]:
        refusal = old.query(sql, timeout_ms=50, **more).must_fail(503, "NO_QUORUM")
        assert "no lease" in refusal["message"] and "not executed" in refusal["message"], (sql, refusal)
        assert "outcome" not in refusal, (sql, refusal)
    briefly = {"Grizzly-Forwarded": "1", "Grizzly-Timeout-Ms": "50"}
    get(old, "/writes/second", headers=briefly).must_fail(503, "NO_QUORUM")
    assert old.query(COUNT, consistency="stale").value == 1
    assert not says_master(old) and get(old, "/ready").http == 503
    assert get(old, "/status").json["lease_left_ms"] == 0
    assert not os.path.exists(os.path.join(old.data_dir, "delivered")), "a sink gets no batch without the lease"

    hosts.net.heal()
    assert hosts.wait(lambda: old.query(COUNT).json.get("rows"), 20, "the old master to forward") == [[2]]
    old.wait_converged()


@scenario(start=False, timeout_s=120)
def forwarded_requests_leave_a_dead_host(ctx):
    hosts = Hosts(ctx, tls=True)
    old = start(hosts)
    near, far = hosts.others(old)
    assert near.query("SELECT count(*) FROM %s:%d@t" % (far.address, PORT)).value == 1
    assert [m["host"] for m in get(near, "/status").json["members"]] == [host.address for host in hosts]

    def forwarded():
        return sum(remote["in_flight"] for remote in get(near, "/status").json["remote"])

    hosts.net.cut([near.number], [old.number], one_way=True, port=old.node_port(old.own_node()))
    with ThreadPoolExecutor() as pool:
        read = pool.submit(near.query, "SELECT count(*) FROM t WHERE k = 1", timeout_ms=25000)
        named = pool.submit(near.query, "INSERT INTO t VALUES (2)", request_id="named", timeout_ms=25000)
        plain = pool.submit(near.query, "INSERT INTO t VALUES (3)", timeout_ms=25000)
        hosts.wait(lambda: forwarded() >= 3 or read.done(), 10, "the requests to be forwarded")
        old.power_off()
    assert read.result().value == 1
    named.result().must()
    if not plain.result().ok:  # it was sent on a connection that was open before the cut
        error = plain.result().must_fail(502, "REMOTE_ERROR")
        assert "may have been committed" in error["message"] and error["outcome"] == "unknown", error
    assert far.query(COUNT).value == 2 + plain.result().ok

    master = hosts.master()
    last, = hosts.others(master)
    master.power_off()
    assert last.query("SELECT count(*) FROM t WHERE k = 1", consistency="stale").value == 1
    hosts.wait(lambda: last.query(COUNT, timeout_ms=50).code == "NO_MASTER", 20, "the last host to miss its master")


@scenario(start=False, timeout_s=120)
def lease_outlasts_slow_disks_but_not_a_closed_port(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 1500 * ctx.slow, "heartbeat": {"stall_ms": 600000}})
    faults = Faults(ctx)
    for host in hosts:
        faults.prepare(host)
    master = start(hosts)
    node, term = master.own_node(), get(master, "/status").json["term"]

    faults.hang("sync", os.path.realpath(ctx.directory))
    with master.open_query("INSERT INTO t VALUES (2)"):
        time.sleep(2 * ctx.slow)  # longer than the lease, with the replicas inside fdatasync
        assert master.query(COUNT).value == 1
    faults.off("sync")
    master.wait_writable()
    assert get(master, "/status").json["term"] == term

    others = hosts.others(master)
    hosts.net.cut([host.number for host in others], [master.number], one_way=True, port=master.node_port(node) + 200)
    hosts.master(others).wait_writable()


@scenario(start=False, timeout_s=120)
def drain_ends_by_itself(ctx):
    master = start(Hosts(ctx, 2, {"lease_ms": 3000}))
    node, term = master.own_node(), get(master, "/status").json["term"]
    for host in master.hosts:  # a supervisor would end the drain
        host.supervisor.kill()
        host.supervisor.wait()
    peer = sp.Peer((master.address, master.node_port(node) + 300), sp.REQ)
    peer.send(sp.request(sp.message(sp.DRAIN, bytes.fromhex(master.config["cluster"]), term, sender="supervisor")))
    peer.receive()
    peer.close()
    master.ok("INSERT INTO t VALUES (2)")
    with open(os.path.join(master.data_dir, "log", node + ".log")) as log:
        assert "drains: writes wait" in log.read()
    for host in master.hosts:
        host.kill_all()


@scenario(start=False, timeout_s=120)
def async_write_that_outlasts_the_lease_is_not_acknowledged(ctx):
    hosts = Hosts(ctx, 2, {"durability": "async", "lease_ms": 1500, "heartbeat": {"stall_ms": 600000}})
    faults = Faults(ctx)
    for host in hosts:
        faults.prepare(host)
    master = start(hosts)
    master.wait_converged()
    faults.hang("write", os.path.realpath(os.path.join(master.data_dir, master.own_node())))
    with ThreadPoolExecutor() as pool:
        write = pool.submit(master.query, "INSERT INTO t VALUES (2)")
        faults.wait_hit("write")
        hosts.isolate(master)
        hosts.wait(lambda: not says_master(master), 20, "the lease to end")
        faults.off("write")
    error = write.result().must_fail(503, "NO_QUORUM")
    assert "lost its lease meanwhile" in error["message"] and error["outcome"] == "unknown", error


@scenario(start=False, timeout_s=120)
def replica_in_a_minority_refuses_before_the_query_timeout(ctx):
    hour_ms = 3600000
    hosts = Hosts(ctx, 2, {"commit_timeout_ms": 2000, "query": {"timeout_ms": hour_ms, "timeout_max_ms": hour_ms}})
    hosts.start().master().power_off()
    last, = hosts.running()
    last.query("SELECT 1").must_fail(503, "NO_MASTER")
