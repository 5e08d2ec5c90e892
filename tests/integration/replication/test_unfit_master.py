"""A master that runs but cannot commit hands over if another node can, and only then."""
import os
import signal

from support import network
from support.cluster import Skip
from support.faults import Faults, place, start
from support.harness import scenario
from support.host_checks import Rows, get, says_master
from support.hosts import Hosts

LARGE = "CREATE TABLE IF NOT EXISTS large AS SELECT randomblob(%d)"


def wait_master(c, node):
    c.wait(lambda: c.status()["master"] == node, 20, "%s to be master" % node)


def start_hosts(ctx, faults=None, **options):
    """Host 1 has the master."""
    hosts = Hosts(ctx, **options)
    for host in hosts if faults else []:
        faults.prepare(host)
    hosts.start().move_master(hosts[1])
    return hosts, Rows(hosts)


# -- disks

@scenario(start=False)
def master_below_the_low_space_mark_hands_over_and_elections_prefer_room(ctx):
    c, faults = start(ctx)
    c.ok("CREATE TABLE t(v)")
    faults.space(place(c, "node1"), 40 << 20)
    c.wait(lambda: c.query("INSERT INTO t VALUES (1)").ok and c.status()["master"] != "node1", 20, "a successor")
    assert c.status()["failovers"] == 0
    assert "node1: unfit to be master: its disk has no room" in c.command("status").stdout
    c.wait_converged()
    second = c.master()
    os.kill(c.pid(second), signal.SIGKILL)
    wait_master(c, "node3" if second == "node2" else "node2")
    assert "node1 is promoted" not in c.command("events").stdout
    faults.off("space")
    c.wait(lambda: c.node("node1")["unfit"] is None, 20, "node1 to be fit again")


@scenario(start=False)
def master_whose_log_cannot_grow_above_the_mark_hands_over(ctx):
    c, faults = start(ctx, settings={"store": {"segment_size_bytes": 65536}})
    c.ok("CREATE TABLE f(v)")
    faults.space(place(c, "node1"), (64 << 20) + 4096)

    def moved():
        c.query("INSERT INTO f VALUES (randomblob(20000))")
        return c.status()["master"] not in (None, "node1")
    c.wait(moved, 20, "a successor")
    assert not c.node("node1")["low_space"]
    c.ok("INSERT INTO f VALUES (randomblob(20000))")


@scenario(start=False)
def other_hosts_replace_a_master_whose_disk_hangs_below_its_supervisor_too(ctx):
    faults = Faults(ctx)
    hosts, rows = start_hosts(ctx, faults, settings={"heartbeat": {"probe_ms": 200, "stall_ms": 1000}})
    os.kill(hosts[1].supervisor.pid, signal.SIGSTOP)
    faults.hang("sync", os.path.realpath(hosts[1].data_dir))
    hosts.wait(lambda: "its disk hangs" in get(hosts[1], "/master", token=None).text, 20, "GET /master to say so")
    hosts.master(among=hosts.others(hosts[1]))
    rows.add(hosts[2])
    faults.off("sync")
    os.kill(hosts[1].supervisor.pid, signal.SIGCONT)
    rows.check()


# -- records that do not get through

@scenario(start=False, cases={"plain": (False,), "tls": (True,)}, long=["tls"])
def master_whose_large_packets_are_lost_hands_over(ctx, tls):
    hosts, rows = start_hosts(ctx, tls=tls)
    hosts.net.lose_large_packets([1], [2, 3])
    hosts[2].query(LARGE % 20000, timeout_ms=100)
    hosts.wait(lambda: not says_master(hosts[1]), 20, "GET /master to fail")
    hosts.master(among=hosts.others(hosts[1])).ok(LARGE % 20000)
    rows.add(hosts[3])
    assert "as master its records did not arrive, though clocks" in hosts[1].command("status").stdout
    hosts.net.heal()
    rows.check()


@scenario(start=False)
def replica_says_that_records_do_not_arrive_and_the_master_stays(ctx):
    hosts, rows = start_hosts(ctx)
    term = hosts[1].status()["term"]
    hosts.net.lose_large_packets([1], [3])
    hosts[1].ok(LARGE % 20000)
    hosts.wait(lambda: "node3: the master's records do not arrive, though its clocks do" in
               hosts[2].command("status").stdout, 20, "status to say so")
    rows.add(hosts[1])
    assert says_master(hosts[1]) and hosts[1].status()["term"] == term


@scenario(start=False)
def large_record_on_a_slow_link_is_no_reason_to_hand_over(ctx):
    """The record is one message, and takes longer than a blocked one is waited for."""
    hosts, _ = start_hosts(ctx, settings={"commit_timeout_ms": 30000, "lease_ms": 2000})
    term = hosts[1].status()["term"]
    try:
        hosts.net.throttle(1, 2000)
    except network.Unavailable as e:
        raise Skip(str(e))
    hosts[1].ok(LARGE % 800000)
    assert hosts[1].status()["term"] == term and hosts[1].node("node1")["unfit"] is None
