"""An operator's commands on a cluster over three hosts: from any host, and after hosts were lost."""
import json
import os
import pathlib
import random
import shutil

from support.harness import scenario
from support.host_checks import await_warning, empty, fails, succeeds
from support.hosts import PORT, Hosts
from support.load import Load


@scenario(start=False, timeout_s=120, long=True)
def commands_work_from_any_host(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 3000}, tls=True).start()
    first, second, third = hosts
    urls = ["https://%s:%d" % (host.address, host.port) for host in hosts]
    hosts.wait(lambda: urls == [node["api_addr"] for node in third.client().request("GET", "/nodes").json.values()
                                if node["reachable"]], 20, "/nodes to name the host of each node")
    load = Load(third, writers=1, pause_s=0.02)
    succeeds(third.command("switchover", "--to", "node2"))
    before = {host: host.pids() for host in hosts}
    succeeds(third.command("restart", "node2"), "node2 on host " + second.address)
    assert second.pids() != before[second]
    hosts.wait(lambda: first.node("node2")["restarts"] == 1, 20, "the other host's count of restarts")
    hosts.wait_all_up()
    succeeds(first.command("restart", "all"), "the supervisor of host " + first.address)
    assert first.pids() != before[first] and third.pids() == before[third]
    succeeds(first.command("backup", "--to", os.path.join(ctx.directory, "b.db"), "--node", "node3"), third.address)
    load.stop()
    load.verify()

    hosts.wait_all_up()
    leaving = hosts.master()
    staying = hosts.others(leaving)[0]
    known = len(succeeds(leaving.command("events", "--json")).splitlines())
    leaving.stop()
    events = [json.loads(line) for line in succeeds(leaving.command("events", "--json")).splitlines()[known:]]
    assert ("switchover-end", leaving.address) in [(event["event"], event["host"]) for event in events], events
    staying.wait_writable()
    await_warning(staying, "the supervisor of host %s is away" % leaving.address)
    succeeds(staying.command("events"), "host-away", "HOST")
    hosts.net.unplug(leaving.number)
    fails(staying.command("stop", "--all"), 1, "host %s may still run" % leaving.address)
    assert [host.supervisor.wait(30) for host in hosts.running()] == [0, 0]


@scenario(start=False, timeout_s=120, long=True)
def commands_follow_each_other_at_once_on_changing_hosts(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 3000}).start()
    rng = random.Random(1)
    load = Load(hosts[1], writers=1, pause_s=0.01)
    for _ in range(6):
        for _ in range(3):
            host, target = hosts[rng.randint(1, 3)], hosts[rng.randint(1, 3)]
            succeeds(host.command("switchover", "--to", "node%d" % target.number))
            answer = target.client().request("GET", "/master")
            assert answer.http == 200, answer.text
        if target is not hosts[1]:
            succeeds(hosts[rng.randint(1, 3)].command("restart", "node%d" % target.number))
    load.stop()
    load.verify()


def marked_voters(host):
    marks = pathlib.Path(host.data_dir).glob("archive/*/node*.members")
    return sum(len(json.loads(mark.read_text())["voters"]) for mark in marks)


@scenario(start=False, timeout_s=120)
def backup_and_archives_restore_a_cluster_that_grows_again(ctx):
    hosts = Hosts(ctx, settings={"archive": {"dir": "archive"}}).start()
    first, second, _ = hosts
    backup, archive = os.path.join(ctx.directory, "b.db"), os.path.join(ctx.directory, "archive")
    first.ok("CREATE TABLE t(x)")
    succeeds(second.command("backup", "--to", backup))
    first.ok("INSERT INTO t VALUES (1)")
    succeeds(first.command("switchover", "--to", "node2"))
    first.ok("INSERT INTO t VALUES (2)")
    succeeds(first.command("stop", "--all"))
    for host in hosts:
        host.supervisor.wait(30)
    for host in hosts:
        shutil.copytree(os.path.join(host.data_dir, "archive"), archive, dirs_exist_ok=True)
        if host is first:
            fails(first.run("grizzly-supervisor", "restore", "--from", backup, "--archive", archive, "--to-end",
                            "--data-dir", os.path.join(ctx.directory, "early")), 1, "files of node2", "--to-lsn")
    empty(*hosts)
    succeeds(second.command("restore", "--from", backup, "--archive", archive, "--to-end", "--replicas", "0",
                            "--bind", second.address, "--insecure"))
    second.start()
    first.join(second)
    assert first.query("SELECT sum(x) FROM t").value == 3
    assert [node["host"] for node in first.status()["nodes"]] == [second.address, first.address]


@scenario(start=False, timeout_s=120)
def the_archive_of_a_recovered_host_needs_no_lost_host(ctx):
    hosts = Hosts(ctx, 2, settings={"archive": {"dir": "archive"}}).start()
    lost, last = hosts
    backup = os.path.join(ctx.directory, "backup.db")
    last.wait(lambda: marked_voters(last) == 2, 20, "the node to mark its directory")
    lost.power_off()
    last.stop(None)
    succeeds(last.command("recover", "--accept-loss"))
    last.wait_writable()
    succeeds(last.command("backup", "--to", backup))
    last.ok("CREATE TABLE t(x)")
    last.stop()
    succeeds(last.run("grizzly-supervisor", "restore", "--from", backup, "--to-end", "--archive",
                      os.path.join(last.data_dir, "archive"), "--data-dir", os.path.join(ctx.directory, "restored")))


@scenario(start=False, timeout_s=120)
def the_last_host_recovers_and_the_lost_ones_cannot_harm_it(ctx):
    hosts = Hosts(ctx, 4).start(3)
    first, second, last, new = hosts
    first.ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    first.wait_converged()
    last.stop()
    fails(last.command("recover", "--accept-loss"), 1, "off for good")
    first.power_off()
    second.power_off()
    looked = last.command("recover")
    fails(looked, 1, "--accept-loss")
    assert "on host " + first.address in looked.stdout
    succeeds(last.command("recover", "--accept-loss"), "node1 is removed")
    last.wait_writable()
    last.ok("INSERT INTO t VALUES (2)")
    assert last.status()["hosts"] == [{"host": last.address, "supervisor": "up"}]
    last.stop()
    last.start_supervisor(*last.join_options(first))
    last.wait_writable()

    term = last.status()["term"]
    first.power_on()
    second.power_on()
    first.wait_writable()
    await_warning(first, "host %s" % last.address)
    assert (last.query("SELECT sum(x) FROM t").value, last.status()["term"]) == (3, term)
    first.power_off()
    second.power_off()
    new.join(last)
    assert new.query("SELECT sum(x) FROM t").value == 3


@scenario(start=False, timeout_s=120, cases={"one_voter": (1,), "two_voters": (2,)})
def a_readonly_replica_recovers_after_the_loss_of(ctx, count):
    hosts = Hosts(ctx, count + 1).start(count)
    *voters, last = hosts
    first = voters[0]
    last.start_supervisor("--standby", "--insecure", "--bind", last.address,
                          "--token-file", os.path.join(first.data_dir, "token"))
    last.wait(lambda: last.status()["standby"], 20, "the standby")
    first.wait(lambda: first.ok("ADD REPLICA %s:%d READONLY" % (last.address, PORT)), 30, "the replica to be added")
    first.ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    last.wait(lambda: last.query("SELECT x FROM t", node=last.own_node(), consistency="stale").rows, 30, "the row")
    for voter in voters:
        voter.power_off()
    last.stop()
    succeeds(last.command("recover", "--accept-loss"), "node1 is removed")
    last.wait_writable()
    last.ok("INSERT INTO t VALUES (2)")
    last.stop()
    last.start_supervisor()
    last.wait_writable()
    assert last.query("SELECT sum(x) FROM t").value == 3
