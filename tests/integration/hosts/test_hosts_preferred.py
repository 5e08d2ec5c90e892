"""The master stays near the application: planned switchovers, and the setting preferred_hosts.

The simulator checks the waits under faults (tests/sim/preferred.h).
"""
import json
import pathlib
import re
import subprocess

from support.harness import scenario
from support.host_checks import Rows
from support.hosts import PORT, Hosts


def prefer(hosts, *names):
    for host in hosts:
        path = pathlib.Path(host.data_dir, "cluster.json")
        settings = json.loads(re.sub(r"(?m)^\s*//.*", "", path.read_text()))
        path.write_text(json.dumps({**settings, "preferred_hosts": names}))
        host.command("reload").check_returncode()


def notices(host):
    return {notice["code"]: notice["message"] for notice in host.status()["notices"]}


def await_state(hosts, state, wait_s=30):
    def has_state(host):
        preference = host.status()["preferred_hosts"]
        return (preference["state"], preference["wait_ms"]) == (state, wait_s * 1000)

    for host in hosts:
        host.wait(lambda: has_state(host), 20, "the state %s on host %d" % (state, host.number))


def await_move(host, wait_s):
    host.wait(lambda: host.status()["master"] == host.own_node(), wait_s + 30, "the master to move")


@scenario(start=False, timeout_s=120, long=True)
def the_master_moves_to_a_preferred_host(ctx):
    hosts = Hosts(ctx).start()
    rows = Rows(hosts)
    prefer(hosts, "db-9", hosts[3].identity)
    await_state(hosts, "waiting")
    assert "fit for 30 s" in notices(hosts[2])["master_not_preferred"]
    assert '"db-9"' in notices(hosts[2])["preferred_host_unknown"]
    rows.add(hosts[1])
    await_move(hosts[3], 30)
    assert "master_not_preferred" not in notices(hosts.master())
    assert "its host is in preferred_hosts" in hosts[1].command("events").stdout
    rows.check()
    hosts[3].command("restart", "all").check_returncode()
    await_state(hosts, "waiting")  # A restart neither suspends the moves nor doubles their wait.


@scenario(start=False, timeout_s=90)
def a_switchover_suspends_the_moves_until_the_master_changes(ctx):
    hosts = Hosts(ctx).start()
    prefer(hosts, hosts[3].identity)
    hosts[3].command("switchover", "--to", hosts[2].own_node()).check_returncode()
    await_state(hosts, "suspended")
    assert "suspended preferred_hosts" in hosts[1].command("status").stdout
    for host in hosts:
        host.supervisor.kill()
        host.supervisor.wait()
    for host in hosts:
        host.start_supervisor()
    hosts.wait_all_up()
    await_state(hosts, "suspended")
    hosts[2].stop()
    assert hosts.master() is hosts[3]
    hosts[2].start_supervisor()
    hosts.wait_all_up()
    await_state(hosts, "settled")
    hosts.move_master(hosts[1])
    await_state(hosts, "suspended")
    hosts.move_master(hosts[3])  # This is the notice's remedy.
    await_state(hosts, "settled")
    assert "preferred_hosts_suspended" not in notices(hosts[1])


@scenario(start=False, timeout_s=90, long=True)
def status_says_why_the_master_stays(ctx):
    hosts = Hosts(ctx).start()
    prefer(hosts.others(hosts[1]), hosts[3].identity)
    await_state([hosts[3]], "lists-differ")
    prefer([hosts[1]], hosts[3].identity)
    hosts[3].stop()  # The restart waits for this voter.
    with hosts[2].inside():
        restart = subprocess.Popen([hosts[2].supervisor_bin, "restart", "all", "--data-dir", hosts[2].data_dir],
                                   env=hosts[2].environment())
    await_state(hosts.running(), "restarting")
    restart.kill()
    restart.wait()
    await_state(hosts.running(), "waiting")


@scenario(start=False, timeout_s=150, long=True)
def the_master_does_not_move_to_a_host_with_a_closed_port(ctx):
    hosts = Hosts(ctx, count=4).start()
    hosts[2].close_ports(8282)
    hosts[3].close_ports(8184, outgoing=True)  # As master it could not replicate to node4.
    hosts[1].wait(lambda: len(hosts[1].status().get("setup", [])) == 2, 30, "the problems")
    prefer(hosts, hosts[2].identity, hosts[3].identity, hosts[4].identity)
    await_state(hosts, "waiting")
    assert hosts[4].status()["preferred_hosts"]["unreachable"] == [hosts[n].identity for n in (2, 3, 4)]
    assert "does not move to host %s or " % hosts[2].identity in notices(hosts[3])["master_not_preferred"]
    hosts[3].open_ports()
    hosts[3].close_ports(PORT)  # A master does not need the other hosts at its endpoint.
    hosts[1].wait(lambda: "(endpoint)" in str(hosts[1].status()["problems"]), 30, "the problem")
    await_move(hosts[3], 30)
    assert hosts[3].status()["failovers"] == 0
    assert hosts[1].command("events").stdout.count("its host is in preferred_hosts") == 1


@scenario(start=False, timeout_s=150, long=True)
def a_switchover_avoids_the_host_that_no_other_reaches(ctx):
    hosts = Hosts(ctx).start()
    hosts[3].close_ports(8183, 8283)  # So host 2 cannot reach all nodes either.
    hosts[1].wait(lambda: len(hosts[1].status().get("setup", [])) >= 1 and all(
        hosts[n].identity in str(hosts[1].status()["setup"]) for n in (1, 2)), 30, "the problem")
    prefer(hosts, hosts[3].identity)
    await_state(hosts, "waiting")
    assert hosts[1].command("switchover").returncode == 0
    await_move(hosts[2], 30)


@scenario(start=False, timeout_s=240, long=True)
def the_wait_doubles_if_the_moved_master_fails(ctx):
    hosts = Hosts(ctx).start()
    prefer(hosts, hosts[3].identity)
    await_move(hosts[3], 30)
    hosts[3].power_off()
    hosts.master()
    hosts[3].power_on()
    await_state(hosts, "waiting", 60)
    await_move(hosts[3], 60)


@scenario(start=False, timeout_s=120, long=True)
def planned_switchovers_avoid_a_distant_host(ctx):
    hosts = Hosts(ctx)
    far = hosts[1]
    hosts.set_distance(far, 40)
    hosts.start()
    hosts.wait(lambda: all("master_distant" in notices(host) for host in hosts), 20, "the notice")
    hosts.move_master(hosts[2])
    for host in hosts:
        hosts.wait_all_up()
        host.command("switchover").check_returncode()
        assert hosts.master() is not far
    hosts.wait_all_up()
    hosts.wait(lambda: not any("master_distant" in notices(host) for host in hosts), 20, "the notice to end")
    hosts.master().stop()
    assert hosts.master() is not far
