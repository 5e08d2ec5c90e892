"""Hosts in different regions: joining, switchover and failover with real delay on every link."""
import os
import re

from support.harness import scenario
from support.host_checks import Rows
from support.hosts import Hosts


def round_trips(host):
    known = {h["host"]: h["round_trip_ms"] for h in host.status()["round_trips"]}
    return [known.get(other.address, 0) for other in host.hosts.others(host)]


def advice(host):
    return [text for text in host.status()["warnings"] if "lease_ms" in text]


def wait_measured(hosts, ms):
    hosts.wait(lambda: all(min(round_trips(host)) >= ms for host in hosts), 20, "every host to measure the distance")


def lose_master(hosts, rows):
    old = hosts.master()
    failovers = old.status()["failovers"]
    old.power_off()
    for host in hosts.running():
        rows.add(host)
    assert hosts.master().status()["failovers"] == failovers + 1
    return old


@scenario(start=False, timeout_s=120, long=True)
def default_settings_suit_200_ms_with_tls(ctx):
    hosts = Hosts(ctx, tls=True)
    hosts.set_round_trip(200)
    rows = Rows(hosts.start())
    wait_measured(hosts, 200)
    done = hosts[2].command("switchover", "--to", hosts[3].own_node())
    assert done.returncode == 0, done.stderr
    rows.add(hosts[1])
    hosts.wait_all_up()
    lose_master(hosts, rows).power_on()
    rows.check()


@scenario(start=False, timeout_s=120, long=True)
def status_names_the_lease_that_300_ms_need(ctx):
    hosts = Hosts(ctx, settings={"lease_ms": 500}).start()
    rows = Rows(hosts)
    assert not advice(hosts[1])
    hosts.set_round_trip(300)
    wait_measured(hosts, 300)
    hosts.wait_all_up()
    for host in hosts:
        text = host.command("status").stdout
        assert "round trips: " in text and "Set lease_ms to" in text and "recover" not in text, text
    lease_ms = int(advice(hosts[1])[0].split("Set lease_ms to ")[1].split()[0])

    done = hosts[1].command("stop", "--all")
    assert done.returncode == 0, done.stderr
    for host in hosts:
        host.kill_all()
        path = os.path.join(host.data_dir, "cluster.json")
        with open(path) as f:
            settings = f.read()
        with open(path, "w") as f:
            f.write(re.sub(r"(?m)^{", '{"lease_ms": %d,' % lease_ms, re.sub(r'"lease_ms": *500,', "", settings)))
    for host in hosts:
        host.start_supervisor()
    hosts.wait_all_up(30)
    wait_measured(hosts, 300)
    hosts.wait(lambda: not advice(hosts[1]), 10, "the advice to go")
    lose_master(hosts, rows)
