"""The lease, and clients that ask any host: no answer from the past, no needless election, no stuck request."""
import os
import pathlib
import secrets
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

from support import sp
from support.faults import Faults
from support.group import Group
from support.harness import scenario
from support.host_checks import get, says_master
from support.hosts import PORT, Hosts
from support.hrana import fails, open_stream
from support.load import Load
from support.metrics import metrics
from support.releases import last_release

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
          cases={"by_its_clock": ({"trust_clocks": True},), "with_async": ({"durability": "async"},)})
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
def a_waiter_gets_no_rows_from_a_master_that_was_cut_off_meanwhile(ctx):
    """The holder's replay will change those rows, so the waiter would lose its transaction."""
    def count_waiters():
        return sum(metrics(old)["grizzly_claim_waiters"].values())

    hosts = Hosts(ctx, settings={"query": {"turn_ms": 600000}})
    old = start(hosts)
    holder = open_stream(old, prefix="/parallel/v3").run("BEGIN", "UPDATE t SET k = 2")
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(open_stream(old, prefix="/parallel/v3").run, "BEGIN", "SELECT k FROM t")
        hosts.wait(count_waiters, 10, "the wait for the holder")
        hosts.isolate(old)
        hosts.master(hosts.others(old))
        holder.headers = {"Grizzly-Timeout-Ms": "50"}
        with fails("STREAM_EXPIRED", "no lease"):
            holder.run("SELECT 1")
        hosts.wait(lambda: count_waiters() == 0, 10, "the end of the holder's claims")
        hosts.net.heal()
        with fails("STREAM_EXPIRED"):
            waiter.result()


@scenario(start=False, timeout_s=120, cases={"by_default": (False,), "unless_it_trusts_clocks": (True,)},
          full_only={"unless_it_trusts_clocks": "it only shows that the fault works"})
def master_whose_clock_stops_serves_no_outdated_read(ctx, trusts_clocks):
    settings = {"lease_ms": 1500 * ctx.slow, "trust_clocks": True} if trusts_clocks else {}
    faults, hosts = Faults(ctx), Hosts(ctx, settings=settings)
    old = faults.prepare(hosts[1])
    start(hosts).ok("START FEED")
    hosts.move_master(old)
    old.ok("UPDATE t SET k = 1")
    faults.stop_clock()
    hosts.isolate(old)
    hosts.master(hosts.others(old)).ok("INSERT INTO t VALUES (2)")
    add_sink(old, '{"name": "late", "command": ["touch", "delivered"]}')
    delivered = pathlib.Path(old.data_dir, "delivered")
    if trusts_clocks:
        assert old.query(COUNT).value == 1
        hosts.wait(delivered.exists, 20, "a batch")
    else:
        for sql in COUNT, "INSERT INTO t VALUES (1)", "DELETE FROM t WHERE k = 2":
            old.query(sql, timeout_ms=50).must_fail(503, "NO_QUORUM")
        assert not delivered.exists()
    faults.off("boot")


def has_found_a_lost_host(host):
    log = pathlib.Path(host.data_dir, "log", host.own_node() + ".log")
    return "the probe of its host has failed" in log.read_text()


@scenario(start=False, timeout_s=120)
def replicas_tell_a_lost_host_from_a_stalled_one(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 500}, tls=True)
    stalled = start(hosts)
    pid = stalled.pid(stalled.own_node())
    pids = stalled.freeze("supervisor"), stalled.freeze_pid(pid)
    hosts.master(hosts.others(stalled))
    assert not any(map(has_found_a_lost_host, hosts.others(stalled)))
    for pid in pids:
        stalled.thaw(pid)
    hosts.wait_all_up()
    stalled.wait_converged()
    hosts.master().power_off()
    assert hosts.master().query(COUNT).value == 1
    assert any(map(has_found_a_lost_host, hosts.running()))


@scenario(start=False, timeout_s=900, long=True)
def master_of_the_last_release_keeps_its_whole_lease_during_an_upgrade(ctx):
    def upgrade(host):
        host.stop()
        host.supervisor_bin = os.path.join(ctx.build_dir, "grizzly-supervisor")
        host.start_supervisor()
        hosts.wait_all_up()

    hosts = Hosts(ctx, settings={"lease_ms": 500})
    for host in hosts:
        host.supervisor_bin = os.path.join(last_release(ctx), "grizzly-supervisor")
    start(hosts)
    old = hosts[1]
    load = Load(old, writers=2, keep_alive=False)
    upgrade(hosts[2])
    hosts.move_master(hosts[2])  # Replicas of the last release confirm its requests.
    load.wait_more(20)
    hosts.move_master(old)
    upgrade(hosts[3])
    load.wait_more(20)
    load.stop()
    assert not load.errors, load.errors

    hosts.move_master(old)
    hosts.isolate(old)
    hosts.master(hosts.others(old)).ok("INSERT INTO t VALUES (2)")
    old.query(COUNT, timeout_ms=50).must_fail(503, "NO_QUORUM")
    assert not any(map(has_found_a_lost_host, hosts.others(old)))
    hosts.net.heal()
    upgrade(old)
    load.verify()


@scenario(start=False, timeout_s=120)
def a_partition_on_several_hosts_confirms_its_own_steps(ctx):
    hosts = Hosts(ctx, settings={"remote": {"allow": ["*:*"]}}).start(2)
    hosts.move_master(hosts[1])
    shutil.copy(os.path.join(hosts[1].data_dir, "token"), hosts[3].data_dir)
    hosts[3].config.update(cluster=secrets.token_hex(16), replicas=0)
    hosts[3].write_config()
    g = Group(ctx, 1, first=hosts[1])
    g.add(hosts[3].start())
    g.rebalance()
    g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (k)")
    g.ok("INSERT INTO t VALUES " + ", ".join("(%d, 1)" % k for k in range(20)))
    open_stream(hosts[1]).run("BEGIN", "SELECT sum(v) FROM t", "UPDATE t SET v = 2", "COMMIT")
    assert [host.query("SELECT sum(v) FROM t").value for host in hosts] == [40] * 3
    hosts.net.cut([1], [2])
    assert not hosts[1].query("SELECT sum(v) FROM t", timeout_ms=100).ok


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
