"""Hosts are restarted and get new certificates while clients write, and no request fails."""
import os
import shutil
import socket
import ssl
from pathlib import Path

from support import certs
from support.balancer import Balancer, restart
from support.harness import scenario
from support.host_checks import fails
from support.hosts import Hosts
from support.load import Load

MEMBER_NAME = "member.example.org"


def finish(load):
    load.wait_more(20)
    load.stop()
    assert not load.errors
    load.verify()


@scenario(start=False, timeout_s=120, long=True)
def rolling_restart_fails_no_request(ctx):
    hosts = Hosts(ctx, settings={"drain_ms": 2000 + 500 * ctx.slow}).start()
    with Balancer(hosts) as balancer:
        load = Load(balancer, writers=6, pause_s=0.002)
        remaining = list(hosts)
        while remaining:
            load.wait_more(20)
            host = hosts.master() if hosts.master() in remaining else remaining[0]
            remaining.remove(host)
            restart(host)
        finish(load)
    assert [host.status()["failovers"] for host in hosts] == [0, 0, 0]


@scenario(start=False, long=True)
def write_is_not_forwarded_on_a_tls_connection_to_a_former_process(ctx):
    hosts = Hosts(ctx, tls=True).start()
    hosts.move_master(hosts[1])
    hosts[3].ok("CREATE TABLE t(n)")
    hosts.move_master(hosts[2])
    restart(hosts[1])
    hosts.move_master(hosts[1])
    hosts[3].ok("INSERT INTO t VALUES (1)")
    assert hosts[1].query("SELECT n FROM t").rows == [[1]]


def mount(host, version, files):
    """Replaces the host's certificates as Kubernetes updates a Secret: it swaps a link to their directory."""
    directory = Path(certs.certs_of(host))
    (directory / version).mkdir()
    for name, text in files.items():
        (directory / version / name).write_text(text)
        (directory / version / name).chmod(0o440)
    (directory / "next").symlink_to(version)
    (directory / "next").replace(directory / "data")
    for name in files:
        (directory / "next").symlink_to("data/" + name)
        (directory / "next").replace(directory / name)


def output(host):
    return "".join(path.read_text() for path in Path(host.ctx.directory).glob("supervisor-%s-*.out" % host.address))


def node_reloads(host):
    return Path(host.data_dir, "log", host.own_node() + ".log").read_text().count("https: ")


def mount_and_await_reload(hosts, version, files):
    before = [node_reloads(host) for host in hosts]
    for host in hosts:
        mount(host, version, files)
    hosts.wait(lambda: all(node_reloads(host) > count for host, count in zip(hosts, before)), 10, version)


def read_files(directory):
    return {name: Path(directory, name).read_text() for name in ("ca.pem", "node.pem", "node.key")}


def make_certs(hosts, directory, *options):
    addresses = [word for host in hosts for word in ("--host", host.address)]
    return read_files(certs.make_certs(hosts.ctx, os.path.join(hosts.ctx.directory, directory), *addresses, *options))


@scenario(start=False, timeout_s=120, long=True)
def certificate_and_ca_are_replaced_under_load(ctx):
    tls = dict(certs.FILES, **certs.CLIENTS, client_certificates="optional", member_name=MEMBER_NAME)
    hosts = Hosts(ctx, settings={"tls": tls}, tls=True)
    old, new = (make_certs(hosts, name, "--host", MEMBER_NAME) for name in ("old", "new"))
    both = {"ca.pem": old["ca.pem"] + new["ca.pem"]}
    for host in hosts:
        mount(host, "old", old)
        host.tls = ssl.create_default_context(cadata=both["ca.pem"])
    hosts.start()
    with Balancer(hosts) as balancer:
        load = Load(balancer, writers=3, keep_alive=False, pause_s=0.01)
        mount_and_await_reload(hosts, "both-cas", dict(old, **both))
        for host in hosts:
            mount(host, "new-key-only", dict(old, **both, **{"node.key": new["node.key"]}))
        hosts.wait(lambda: all("the old certificate stays in use" in output(host) for host in hosts), 10, "warnings")
        hosts.move_master(hosts[2])  # makes new links and new connections for forwarding
        load.wait_more(20)
        mount_and_await_reload(hosts, "new-pair", dict(new, **both))
        mount_and_await_reload(hosts, "new", new)
        hosts.move_master(hosts[3])
        finish(load)
    for host in hosts:
        host.tls = ssl.create_default_context(cadata=new["ca.pem"])
        host.ok("SELECT 1")


@scenario(start=False, timeout_s=90)
def certificate_for_another_name_is_no_member(ctx):
    hosts = Hosts(ctx, count=2, tls=True)
    first, second = hosts
    stranger = read_files(certs.certs_of(first))
    shutil.copytree(os.path.join(ctx.directory, "certs"), os.path.join(ctx.directory, "same-ca"))
    member = make_certs(hosts, "same-ca", "--renew", "--host", MEMBER_NAME)
    first.variables["GRIZZLY_SET_TLS_MEMBER_NAME"] = MEMBER_NAME
    fails(first.command("run"), 2, "not valid for tls.member_name", MEMBER_NAME)
    mount(first, "member", member)
    first.start()

    # The first host connects to the stranger.
    second.start_supervisor("--standby", "--token-file", os.path.join(first.data_dir, "token"))
    second.wait(lambda: second.status()["standby"], 10, "standby")
    address = "%s:%d" % (second.address, second.port)
    fails(first.command("add-replica", address), 1, "no supervisor answers")
    mount(second, "member", member)
    second.wait(lambda: first.command("add-replica", address).returncode == 0, 20, "a reload on standby")
    hosts.wait_all_up()

    # The second host has no tls.member_name, so it accepts a stranger's certificate as its own.
    hosts.move_master(second)
    mount(second, "stranger", stranger)
    second.wait(lambda: second.ok("SELECT 1") and node_reloads(second) > 1, 10, "a reload")
    for offset in (101, 300):
        assert not completes_handshake(first, offset, "certs") and completes_handshake(first, offset, "same-ca")
    first.query("CREATE TABLE t(n)", timeout_ms=300).must_fail(503, "NO_MASTER")  # is not forwarded to it


@scenario(start=False, timeout_s=90)
def wildcard_certificate_is_no_member(ctx):
    hosts = Hosts(ctx, count=2, settings={"tls": dict(certs.FILES, member_name=MEMBER_NAME)}, tls=True)
    first = hosts[1]
    for name in ("wildcard", "both"):
        shutil.copytree(os.path.join(ctx.directory, "certs"), os.path.join(ctx.directory, name))
    wildcard = make_certs(hosts, "wildcard", "--renew", "--host", "*.example.org")
    both = make_certs(hosts, "both", "--renew", "--host", "*.example.org", "--host", MEMBER_NAME)
    mount(first, "wildcard", wildcard)
    fails(first.command("run"), 2, "not valid for tls.member_name", MEMBER_NAME)
    for host in hosts:
        mount(host, "both", both)
    hosts.start()
    for offset in (101, 300):
        assert not completes_handshake(first, offset, "wildcard") and completes_handshake(first, offset, "both")

    mount(first, "wildcard-again", wildcard)
    fails(first.command("reload"), 1, "not valid for tls.member_name", MEMBER_NAME)
    first.ok("CREATE TABLE t(n)")


def completes_handshake(host, port_offset, directory):
    """With TLS 1.2, the handshake includes the server's verdict on the client's certificate."""
    directory = os.path.join(host.ctx.directory, directory)
    context = certs.trusting(directory, os.path.join(directory, "node"))
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with socket.create_connection((host.address, host.port + port_offset), 10) as plain:
        try:
            context.wrap_socket(plain, server_hostname=host.address).close()
        except (ssl.SSLError, ConnectionError):
            return False
    return True
