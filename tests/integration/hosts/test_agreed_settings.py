"""durability and lease_ms reach no single node by a restart or a crash, and a mismatch allows no stale read."""
import json
import os
import pathlib
import re
import signal

from support.harness import scenario
from support.host_checks import await_warning, fails, succeeds
from support.hosts import Hosts


def set_lease(host, ms):
    path = pathlib.Path(host.data_dir, "cluster.json")
    path.write_text(re.sub(r'"lease_ms": *\d+', '"lease_ms": %d' % ms, path.read_text()))


def start_with_lease(host, ms):
    """Replaces the supervisor by one that does not know the previous value."""
    set_lease(host, ms)
    host.supervisor.kill()
    host.supervisor.wait()
    os.unlink(os.path.join(host.data_dir, "run", "agreed.json"))
    host.start_supervisor()


def crash(c, node):
    pid = c.pid(node)
    os.kill(pid, signal.SIGKILL)
    c.wait(lambda: c.node(node)["pid"] not in (None, pid) and c.node(node)["state"] == "up", 20, "its restart")


@scenario(start=False)
def a_changed_lease_is_refused_by_restart_and_ignored_after_a_crash(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 3000}).start()
    hosts.move_master(hosts[1])
    set_lease(hosts[2], 500)
    pid = hosts[2].pid("node2")
    for what in "all", "node2", "supervisor":
        fails(hosts[2].command("restart", what), 1, "nothing is restarted", "lease_ms is 3000 there and 500 here")
    assert hosts[2].pid("node2") == pid
    crash(hosts[2], "node2")
    hosts.wait(lambda: hosts[2].node_status("node2")["lease_left_ms"] > 500, 20, "node2 to keep the long lease")
    set_lease(hosts[2], 3000)
    succeeds(hosts[2].command("restart", "node2"))


@scenario(start=False, cases={"lease_ms": ("lease_ms", 0), "durability": ("durability", "all")})
def an_edit_keeps_no_rebooted_host_out_and_applies_after_a_stop_of_all(ctx, name, value):
    def is_clean(host):
        status = host.status()
        return not status["problems"] and not status["notices"]

    hosts = Hosts(ctx).start()
    for host in hosts:
        path = pathlib.Path(host.data_dir, "cluster.json")
        settings = json.loads(re.sub(r"(?m)^//.*", "", path.read_text()))
        path.write_text(json.dumps({**settings, name: value}))
    hosts[2].stop()
    hosts[2].start_supervisor()
    hosts.wait_all_up()
    await_warning(hosts[2], name + " was changed, and waits for a stop of all hosts")
    assert "restart all" not in hosts[2].command("status").stdout
    fails(hosts[2].command("check-config"), 2, name, "stop --all")

    succeeds(hosts[1].command("stop", "--all"))
    for host in hosts:
        host.supervisor.wait()
    for host in hosts:
        succeeds(host.command("check-config"))
        host.start_supervisor()
    hosts.wait_all_up()
    hosts.wait(lambda: all(map(is_clean, hosts)), 30, "the new value to be in force")


@scenario(start=False)
def a_host_keeps_no_value_for_hosts_that_are_stopping(ctx):
    """As when all pods are deleted at once, and the first is back before the last has ended."""
    hosts = Hosts(ctx, settings={"lease_ms": 3000, "drain_ms": 60000}).start()
    for host in hosts:
        set_lease(host, 2000)
    for host in hosts[2], hosts[3]:
        host.supervisor.terminate()
        hosts.wait(lambda: host.status()["stopping"], 20, "the drain")
    hosts[1].kill_all()
    hosts[1].start_supervisor()
    await_warning(hosts[1], "lease_ms is 3000 there and 2000 here")
    for host in hosts:
        host.kill_all()


@scenario(start=False)
def restart_corrects_the_nodes_of_a_supervisor_that_started_with_a_wrong_lease(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 3000}).start()
    hosts.move_master(hosts[1])
    start_with_lease(hosts[2], 500)
    await_warning(hosts[2], "has other settings")
    hosts.wait_all_up()
    set_lease(hosts[2], 3000)
    succeeds(hosts[2].command("restart", "all"))
    hosts.wait(lambda: hosts[2].node_status("node2")["lease_left_ms"] > 500, 20, "node2 to keep the long lease")


@scenario(start=False, timeout_s=120, long=True)
def a_master_relies_on_no_longer_lease_than_its_replicas_keep(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 6000, "trust_clocks": True}).start()
    hosts.move_master(hosts[1])
    hosts[1].ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    for host in hosts[2], hosts[3]:  # the supervisors take over their nodes, and restart them with the new value
        start_with_lease(host, 500)
    for host in hosts[2], hosts[3]:
        hosts.wait(lambda: host.node(host.own_node())["state"] == "up", 20, "the supervisor")
        crash(host, host.own_node())
    assert hosts.master() is hosts[1]
    hosts.isolate(hosts[1])
    hosts.master(among=[hosts[2], hosts[3]]).ok("UPDATE t SET v = 2")
    hosts[1].query("SELECT v FROM t", timeout_ms=100).must_fail(503, "NO_QUORUM")


@scenario(start=False)
def on_one_host_restart_changes_durability_and_a_crash_does_not(ctx):
    def commits_alone():
        pid = c.freeze("node2" if c.master() == "node1" else "node1")
        answer = c.query("INSERT INTO t VALUES (1)", timeout_ms=200 * ctx.slow)
        c.thaw(pid)
        c.wait_all_up()
        return answer.ok
    c = ctx.cluster(replicas=1, settings={"commit_timeout_ms": 1000 * ctx.slow})
    c.start()
    c.ok("CREATE TABLE t(v)")
    c.config["durability"] = "async"
    c.write_config()
    for node in "node1", "node2":
        crash(c, node)
    c.wait_writable()
    assert not commits_alone()
    succeeds(c.command("restart", "all"))
    assert commits_alone()
