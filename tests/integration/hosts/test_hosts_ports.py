"""A closed port between hosts shows on every host before a failover needs it, and nothing else looks like one."""
import os
import pathlib
import re
import signal

from support import certs, network
from support.harness import scenario
from support.host_checks import Rows, succeeds
from support.hosts import PORT, Hosts
from support.metrics import metrics
from support.releases import last_release

USES = {0: "HTTP", 100: "replication", 200: "acknowledgements", 300: "control"}


def port(number, offset, http_port=None):
    return "port %d (%s of node%d)" % ((http_port or PORT + number) + offset, USES[offset], number)


def message(target, sources, ports, failure="refused"):
    return "new connections to host %s from %s fail at %s: %s" % (
        target.identity, ", ".join(host.identity for host in sources), ", ".join(ports), failure)


def await_messages(hosts, *expected):
    def listed(host):
        return sorted(p["message"] for p in host.status()["problems"] if p["code"] == "port_unreachable")

    for host in hosts:
        host.wait(lambda: listed(host) == sorted(expected), 40, "%s on host %d" % (expected, host.number))


def warnings(host, supervisors=None):
    """Of the host's nodes and supervisor. supervisors: a pattern for the addresses, if not this host's."""
    paths = [*pathlib.Path(host.data_dir, "log").glob("*.log"),
             *pathlib.Path(host.ctx.directory).glob("supervisor-%s-*.out" % (supervisors or host.address))]
    return [line for path in sorted(paths) for line in re.findall(r"(?m)^\S+ \S+ (?:warn|error) .*", path.read_text())]


def reported(hosts):
    """The hosts whose ports any supervisor has ever found unreachable."""
    return set(re.findall(r"new connections to host (\S+)", "\n".join(warnings(hosts[1], "*"))))


@scenario(start=False, timeout_s=120, tsan=True)
def a_firewall_is_named_while_the_cluster_serves(ctx):
    hosts = Hosts(ctx, tls=True).start()
    rows = Rows(hosts)
    first, second, third = hosts
    before = [warnings(host) for host in hosts]
    second.close_ports(8282, verdict="reject")
    third.close_ports(8183, peer=2, verdict="reject with tcp reset")
    await_messages(hosts, message(second, [first, third], [port(2, 200)]), message(third, [second], [port(3, 100)]))
    assert "endpoint's port + 331" in first.command("status").stdout
    rows.add(third)
    first.wait(lambda: 'code="port_unreachable",subject="%s"' % second.address in str(
        metrics(first).get("grizzly_setup_finding")), 20, "the metric")
    assert sum(metrics(first)["grizzly_problems"].values()) > 0
    second.open_ports()
    third.open_ports()
    await_messages(hosts)
    noticed = [line for host, old in zip(hosts, before) for line in warnings(host) if line not in old]
    assert not [line for line in noticed if "TLS" in line or "dropped" in line]


@scenario(start=False, timeout_s=180, long=True)
def hosts_that_are_hardened_last_name_every_port(ctx):
    hosts = Hosts(ctx, names=True, ipv6=True).start()
    rows = Rows(hosts)

    def await_every_port():
        await_messages(hosts.running(), *(message(host, hosts.others(host), ["port 8380 (supervisor)"] + [
            port(host.number, offset) for offset in USES], "no response") for host in hosts.running()))

    for host in hosts:
        host.close_ports("8081-8111", verdict="reject")
    await_messages(hosts, *(message(host, hosts.others(host), [port(host.number, 0)]) for host in hosts))
    for host in hosts:
        host.open_ports()
    await_messages(hosts)
    for host in hosts:
        host.close_ports("8081-8411")
    await_every_port()
    hosts.master().power_off()
    await_every_port()  # also those of a new master that waits for its quorum
    for host in hosts:
        host.open_ports()
    await_messages(hosts.running())
    rows.add(hosts.master())


@scenario(start=False, timeout_s=180, long=True)
def a_port_is_named_if_its_existing_connections_stop_too(ctx):
    hosts = Hosts(ctx, tls=True).start()
    first, second, third = hosts
    third.close_ports(8380, established=True)  # It notices nothing, so it calls the others at an idle host's pace.
    supervisor = message(third, [first, second], ["port 8380 (supervisor)"], "no response")
    await_messages([second], supervisor)
    second.close_ports(8382, established=True)
    first.close_ports(8282, outgoing=True)
    await_messages([second], supervisor, message(second, [first], [port(2, 200), port(2, 300)], "no response"))
    for host in hosts:
        host.open_ports()
    await_messages(hosts)


@scenario(start=False, timeout_s=180, long=True)
def a_readonly_replica_needs_only_some_of_its_own_ports(ctx):
    hosts = Hosts(ctx, count=2).start(1)
    first, second = hosts
    second.start_supervisor("--bind", second.address, "--standby", "--insecure", "--token-file",
                            os.path.join(first.data_dir, "token"))
    first.wait(lambda: first.ok("ADD REPLICA %s:%d READONLY" % (second.address, PORT)), 30, "the replica")
    hosts.wait_all_up()
    first.wait(lambda: first.ok("ADD REPLICA %s:9500 READONLY" % second.address), 30, "a replica with other ports")
    hosts.wait_all_up()
    first.close_ports(8181, verdict="reject")
    second.close_ports(8282, 9700, verdict="reject")
    second.close_ports(9600)  # Dropped packets take longest to be reported.
    await_messages(hosts, message(second, [first], [port(3, 100, 9500)], "no response"))


@scenario(start=False, timeout_s=240, long=True)
def hosts_and_nodes_that_come_and_go_have_no_unreachable_port(ctx):
    hosts = Hosts(ctx, tls=True, names=True, settings={"drain_ms": 1000}).start()
    first, second, third = hosts

    def outlast_the_probes():
        """A port of the first host is reported later than a false one of the third would be."""
        first.close_ports(PORT, peer=2)
        await_messages([second], message(first, [second], ["port 8080 (endpoint)"], "no response"))
        first.open_ports()
        await_messages([second])

    succeeds(third.command("restart", "all"))
    hosts.wait_all_up()
    third.kill("supervisor")
    outlast_the_probes()
    third.start_supervisor()
    hosts.wait_all_up()
    os.kill(third.node(third.own_node())["pid"], signal.SIGSTOP)
    hosts.isolate(third)
    outlast_the_probes()
    hosts.net.heal()
    hosts.wait_all_up(60)
    third.stop()
    third.move(9)
    third.power_on()
    outlast_the_probes()
    hosts.set_dns()
    hosts.wait_all_up()
    assert reported(hosts) == {first.name}


@scenario(start=False, timeout_s=180, long=True)
def a_proxy_between_hosts_is_reported_only_if_it_leads_nowhere(ctx):
    hosts = Hosts(ctx, count=2)
    first, second = hosts
    path = pathlib.Path(ctx.directory, "haproxy.cfg")
    # Like a service mesh, it waits for the client's first bytes. Its port 9001 leads nowhere.
    path.write_text("""defaults
    mode tcp
    retries 0
    timeout connect 5s
    timeout client 1h
    timeout server 1h
listen patient
    bind {0}:9000
    tcp-request inspect-delay 1h
    tcp-request content accept if {{ req.len gt 0 }}
    server node {0}:8182
listen broken
    bind {0}:9001
    server node {0}:9002
""".format(second.address))
    second.spawn("haproxy", "-db", "-f", str(path))

    def redirect(source, target):
        with second.inside():
            network.nft("add table ip mesh", "add chain ip mesh in { type nat hook prerouting priority -100; }",
                        "add rule ip mesh in tcp dport %d dnat to %s:%d" % (source, second.address, target))
    redirect(8182, 9000)
    hosts.start()
    Rows(hosts).check()
    redirect(8282, 9001)
    await_messages(hosts, message(second, [first], [port(2, 200)], "closed at once"))


@scenario(start=False, timeout_s=900, long=True)
def a_host_of_the_last_release_is_probed_and_notices_nothing(ctx):
    tls = dict(certs.FILES, **certs.CLIENTS, client_certificates="required")
    hosts = Hosts(ctx, count=2, tls=True, settings={"tls": tls})
    new, old = hosts
    for host in hosts:
        host.tls = certs.trusting(certs.certs_of(host), os.path.join(certs.certs_of(host), "client"))
    old.supervisor_bin = os.path.join(last_release(ctx), "grizzly-supervisor")
    hosts.start()
    before = warnings(old)
    old.close_ports(8282)
    await_messages([new], message(old, [new], [port(2, 200)], "no response"))
    old.open_ports()
    await_messages([new])
    assert warnings(old) == before
