"""The files of packaging/ on test hosts, with only their addresses and paths replaced."""
import json
import os
import pathlib
import re
import signal
import socket

from support import network
from support.client import Client, read_to_end
from support.harness import scenario
from support.host_checks import Rows, succeeds
from support.hosts import PORT, Hosts
from support.metrics import metrics
from support.peers import Peers
from support.service_manager import Manager
from support.statements import ENDLESS

VIRTUAL = network.address(200)


def packaged(ctx, name):
    return pathlib.Path(ctx.source_dir, "packaging", name).read_text()


def example_for(host, name):
    text = packaged(host.ctx, name).replace("$OWN=10.0.0.1", "$OWN=" + host.address)
    path = pathlib.Path(host.data_dir, name)
    path.write_text(text.replace("10.0.0.100", host.address).replace("10.0.0.", "10.77.0."))
    return str(path)


@scenario(start=False, timeout_s=120)
def haproxy_and_keepalived_follow_the_master(ctx):
    def wait_for_both():
        for address in (proxy.address, VIRTUAL):
            client = Client(address, PORT, hosts[1].token, 1, keep_alive=False)
            hosts.wait(lambda: all(client.request("GET", "/master").http == 200 for _ in range(6))
                       and client.query("SELECT x FROM t").value == 1, 20, address + " to lead to the master")

    def query(sql):
        body = json.dumps({"sql": sql, "token": hosts[1].token, "timeout_ms": 300000}).encode()
        return b"POST /query HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)

    hosts = Hosts(ctx, count=4).start(3)
    proxy = hosts[4]
    hosts[1].ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    proxy.spawn("haproxy", "-db", "-f", example_for(proxy, "haproxy.cfg"))
    for host in hosts.running():
        path = example_for(host, "keepalived.conf")
        host.spawn("keepalived", "--dont-fork", "--log-console", "--no-syslog", "--vrrp", "--use-file", path,
                   "--pid", path + ".pid", "--vrrp_pid", path + ".vrrp.pid")
    wait_for_both()
    hosts.move_master(hosts[2])
    wait_for_both()
    idle, waiting = (socket.create_connection((proxy.address, PORT), timeout=10 * ctx.patience) for _ in range(2))
    idle.sendall(query("SELECT 1"))
    assert idle.recv(65536).startswith(b"HTTP/1.1 200")
    waiting.sendall(query(ENDLESS + "SELECT count(*) FROM c"))
    hosts.wait(lambda: sum(metrics(hosts[2])["grizzly_reads_slow_total"].values()), 10, "the endless query to run")
    hosts[2].power_off()
    idle.sendall(query("SELECT 1"))
    wait_for_both()
    for connection in (idle, waiting):
        assert b"HTTP/1.1" not in read_to_end(connection)


def shrink(hosts, count, *variables):
    """Runs the script of the chart's Job, for an upgrade from all hosts to count."""
    peers = ["%s:%d" % (host.name, PORT) for host in hosts]
    return hosts[2].run("env", "--chdir", hosts.ctx.directory, "PEERS=" + ",".join(peers), "HOSTS=%d" % count,
                        "URLS=" + ",".join(peers[:count]), "SETTINGS={}", *variables,
                        "TOKEN_FILE=" + os.path.join(hosts[1].data_dir, "token"),
                        "sh", "-c", packaged(hosts.ctx, "helm/grizzly/files/shrink.sh"))


@scenario(start=False, timeout_s=120)
def container_of_the_manual_serves_the_shell_and_other_machines(ctx):
    page = packaged(ctx, "../docs/operate/containers.md")
    command, options = re.search(r"(docker run .* grizzly (--.*))", page).groups()
    assert command in packaged(ctx, "../scripts/container.txt")
    container, outside = Peers(ctx, 2)
    directory = os.path.join(ctx.directory, "volume")
    succeeds(container.run(os.path.join(ctx.source_dir, "scripts", "start-cluster.sh"), "--data-dir", directory,
                           *options.split()))
    shell = os.path.join(ctx.build_dir, "grizzly")
    succeeds(container.run(shell, "--data-dir", directory, "CREATE TABLE t AS SELECT 'Bo'"))
    succeeds(outside.run(shell, "--url", "http://%s:8080" % container.address, "--token-file", directory + "/token",
                         "SELECT * FROM t"), "Bo")
    succeeds(container.run(shell + "-supervisor", "stop", "--data-dir", directory))


@scenario(start=False, timeout_s=120)
def containers_form_a_cluster_that_shrinks_and_restarts(ctx):
    entrypoint = json.loads(re.search(r"^ENTRYPOINT (.*)", packaged(ctx, "Dockerfile"), re.M).group(1))
    assert entrypoint == ["grizzly-supervisor", "run", "--data-dir", "/var/lib/grizzly"]
    compose = packaged(ctx, "compose.yaml")
    (command,) = re.findall(r"command: (.*)", compose)
    hosts = Peers(ctx, names=re.findall(r"hostname: (.*)", compose))

    def start_all():
        for host in reversed(hosts.all):
            host.variables.update(re.findall(r'(GRIZZLY_SET_\w+): "(.*)"', compose))
            host.start_supervisor(*command.split())
        hosts.wait_voters(*hosts)

    start_all()
    rows = Rows(hosts)
    succeeds(shrink(hosts, 1), "of host3\nremoved", "of host2")
    hosts.wait_voters(hosts[1])
    assert succeeds(shrink(hosts, 1)) == ""
    rows.add(hosts[1])
    for host in hosts:
        host.signal("supervisor", signal.SIGTERM)
    assert [host.supervisor.wait(timeout=60) for host in hosts] == [0, 0, 0]
    succeeds(shrink(hosts, 3), "no host has to be removed")
    start_all()
    rows.check()


@scenario(start=False, timeout_s=180)
def the_chart_refuses_a_rollout_without_a_spare_voter(ctx):
    def await_result(code, text):
        hosts.wait(lambda: (done := shrink(hosts, 3)).returncode == code and done.stdout.startswith(text), 30, text)

    hosts = Hosts(ctx, names=["db-0", "db-1", "db-2"]).start()
    hosts.move_master(hosts[2])
    await_result(0, "no host has to be removed")
    hosts[1].power_off()
    await_result(1, "db-0 is away")
    succeeds(shrink(hosts, 3, "ALLOW_QUORUM_LOSS=true"))
    hosts[1].power_on()
    hosts.wait_all_up()
    hosts[3].power_off()  # as after a bad image, which a rollback must be able to replace
    hosts.wait(lambda: hosts[2].node("node3")["state"] == "away", 20, "the last host to be away")
    await_result(0, "no host has to be removed")
    hosts[1].power_off()  # no quorum is left to protect
    hosts.wait(lambda: hosts[2].node("node1")["state"] == "away", 20, "the first host to be away")
    hosts.wait(lambda: shrink(hosts, 3).returncode == 0, 30, "the upgrade to be allowed")


@scenario(start=False, timeout_s=120)
def service_stands_by_joins_stops_and_starts_again(ctx):
    hosts = Hosts(ctx).start(2)
    service, wait_s = hosts[3], 20 * ctx.patience
    options = ["--standby", "--token-file", os.path.join(hosts[1].data_dir, "token")]
    with Manager(ctx.directory) as manager:
        service.variables.update(NOTIFY_SOCKET=manager.path, WATCHDOG_USEC="400000")
        service.start_supervisor(*options)
        manager.read("READY=1", wait_s)
        manager.read("WATCHDOG=1", wait_s)
        hosts[1].ok("ADD REPLICA %s:%d" % (service.address, PORT))
        hosts.move_master(service)
        manager.drain()
        manager.read("WATCHDOG=1", wait_s)

        service.signal("supervisor", signal.SIGTERM)
        manager.read("STOPPING=1", wait_s)
        assert service.supervisor.wait(timeout=wait_s) == 0
        hosts[1].wait_writable()
        service.start_supervisor(*options)
        manager.read("READY=1", wait_s)
        hosts.wait_all_up()
