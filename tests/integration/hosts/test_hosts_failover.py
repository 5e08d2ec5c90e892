"""Elections over three test hosts: power, partitions, supervisors that are away, disks that went back."""
import os
import shutil

from support.harness import scenario
from support.host_checks import Rows
from support.hosts import Hosts


@scenario(start=False, cases={"plain": (False,), "tls": (True,)}, long=["tls"])
def master_host_loses_power(ctx, tls):
    hosts = Hosts(ctx, tls=tls).start()
    rows = Rows(hosts)
    old = hosts.master()
    failovers = old.status()["failovers"]
    old.power_off()
    for host in hosts.running():
        rows.add(host)
    old.power_on()
    rows.check()
    hosts.wait(lambda: all(host.status()["failovers"] > failovers for host in hosts), 10, "every host to count it")


@scenario(start=False, tsan=True)
def master_that_is_cut_off_is_replaced_and_reads_nothing_from_the_past(ctx):
    hosts = Hosts(ctx).start()
    rows = Rows(hosts)
    for cut in (lambda old, rest: hosts.net.cut([old], rest),
                lambda old, rest: hosts.net.cut([old], rest, one_way=True),
                lambda old, rest: hosts.net.cut(rest, [old], one_way=True)):
        old = hosts.master()
        rest = hosts.others(old)
        cut(old.number, [host.number for host in rest])
        rows.add(rest[0])
        assert not old.query("SELECT count(*) FROM t", timeout_ms=100).ok
        hosts.wait(lambda: "waits for a majority of 2" in old.command("status").stdout, 10, "the minority to say why")
        hosts.net.heal()
        rows.check()


@scenario(start=False)
def master_whose_ack_port_is_closed_is_replaced(ctx):
    hosts = Hosts(ctx).start()
    rows = Rows(hosts)
    old = hosts.master()
    hosts.net.cut([1, 2, 3], [old.number], one_way=True, port=old.node_port(old.own_node()) + 200)
    hosts.master(among=hosts.others(old))
    rows.add(old)
    rows.check()


@scenario(start=False, long=True)
def killed_master_is_replaced_without_waiting_for_its_lease(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 20000}).start()  # The start takes one lease.
    rows = Rows(hosts)
    old = hosts.master()
    term = old.status()["term"]
    old.kill(old.own_node())
    hosts.others(old)[0].ok("CREATE TABLE after(x)", request_id="after", timeout_ms=8000)
    assert old.status()["term"] == term + 32
    rows.check()


@scenario(start=False)
def others_elect_and_switch_over_while_the_masters_supervisor_is_down(ctx):
    hosts = Hosts(ctx).start()
    rows = Rows(hosts)
    for fault in (lambda old: hosts.wait(lambda: hosts.running()[0].command("switchover").returncode == 0, 20,
                                         "a switchover"),
                  lambda old: old.kill_all()):
        old = hosts.master()
        old.kill("supervisor")
        fault(old)
        rows.add(hosts.master())
        old.start_supervisor()
        rows.check()


@scenario(start=False)
def first_majority_elects_after_a_power_cut_of_all(ctx):
    hosts = Hosts(ctx).start()
    rows = Rows(hosts)
    old = hosts.master()
    rest = hosts.others(old)
    for host in hosts:
        host.power_off()
    for host in rest:
        host.power_on()
    rows.add(rest[0])
    old.power_on()
    rows.check()


@scenario(start=False)
def host_with_an_older_disk_does_not_come_back_under_its_number(ctx):
    hosts = Hosts(ctx).start()
    rows = Rows(hosts)
    host = hosts[3]
    copy = os.path.join(ctx.directory, "copy")
    host.power_off()
    shutil.copytree(host.data_dir, copy, ignore=shutil.ignore_patterns("run"))
    host.power_on()
    rows.add(hosts[1])
    lsn = hosts[1].ok("CREATE TABLE later(x)")["lsn"]
    hosts.wait(lambda: all(other.node("node3")["committed_lsn"] >= lsn for other in hosts), 20, "all to see it there")
    host.power_off()
    shutil.rmtree(host.data_dir)
    os.rename(copy, host.data_dir)
    host.power_on()
    hosts.wait(lambda: "REMOVE REPLICA node3" in host.command("status").stdout, 20, "the node to be left out")
    hosts.wait(lambda: hosts[1].ok("REMOVE REPLICA node3"), 20, "its removal")
    hosts.wait(lambda: hosts[1].ok("ADD REPLICA %s:%d" % (host.address, host.port)), 20, "a new node there")
    rows.check()
    assert host.own_node() == "node4"
