"""How hosts come into a cluster and leave it, with the scripts and commands that an operator types."""
import json
import os
import re
import resource
import shutil
import socket

from support import certs, sp
from support.harness import scenario
from support.host_checks import await_warning, empty, fails, settled, succeeds
from support.hosts import PORT, Hosts


def script(host, name, *options):
    return host.run(os.path.join(host.ctx.source_dir, "scripts", name), "--data-dir", host.data_dir, *options)


def start_is_refused(host, reason):
    host.wait(lambda: host.status()["master"], 20, "the host to see the master")
    done = script(host, "start-cluster.sh")
    assert done.returncode == 1 and reason in done.stdout, done


def certificate_settings(host, ca):
    """A file for --config that names the host's certificate and key, but no CA."""
    path, own = os.path.join(ca, "settings.json"), os.path.join(ca, host.address, "node")
    with open(path, "w") as f:
        json.dump({"tls": {"cert_file": own + ".pem", "key_file": own + ".key"}}, f)
    return path


@scenario(start=False, timeout_s=120, cases={"insecure": (False,), "tls": (True,)}, long=True)
def the_same_commands_make_the_cluster_and_start_it_again(ctx, tls):
    hosts = Hosts(ctx)
    first = hosts[1]
    settings = os.path.join(ctx.directory, "settings.json")
    with open(settings, "w") as f:
        json.dump({k: v for k, v in first.config.items() if k in ("lease_ms", "heartbeat", "commit_timeout_ms")}, f)
    empty(*hosts)
    ca = certs.make_certs(ctx, os.path.join(ctx.directory, "ca"), *(w for h in hosts for w in ("--for", h.address)))
    commands = {}
    for host in hosts:
        host.tls = certs.trusting(ca) if tls else None
        security = ["--ca-file", os.path.join(ca, host.address, "ca.pem")] if tls else ["--insecure"]
        if tls and host is hosts[3]:
            security = ["--ca-file", os.path.join(ca, "ca.pem"), "--config", certificate_settings(host, ca)]
        role = ["--replicas", "0", "--config", settings] if host is first else [
            "--join", "%s:%d" % (first.address, PORT), "--token-file", os.path.join(first.data_dir, "token")]
        commands[host] = ["--bind", host.address, *role, *security]
        fails(host.command("run", "--bind", host.address, *role), 2, "--insecure")
        succeeds(script(host, "start-cluster.sh", *commands[host]), "the cluster is ready")
        assert host.node(host.own_node())["voting"]
    hosts[3].ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    everybody = [{"host": host.address, "supervisor": "up"} for host in hosts]
    for host in hosts:
        host.wait(lambda: host.status()["hosts"] == everybody and not host.status()["warnings"], 20, "all hosts up")
    assert [row[-1] for row in hosts[2].query("SHOW REPLICAS").rows] == [host.address for host in hosts]
    table = succeeds(hosts[2].command("status")).splitlines()[1:5]
    assert [line.split()[-1] for line in table] == ["HOST"] + [host.address for host in hosts], table
    succeeds(hosts[3].command("check-config"), '"commit_timeout_ms": 15000')

    succeeds(script(hosts[2], "stop-cluster.sh", "--all"))
    for host in hosts:
        host.wait(lambda: host.command("status").returncode == 3, 10, "the supervisor to be gone")
    succeeds(script(hosts[3], "start-cluster.sh", *commands[hosts[3]]), "minority", first.address)
    succeeds(script(first, "start-cluster.sh", *commands[first]))
    assert hosts.wait(lambda: hosts[3].query("SELECT x FROM t").rows, 20, "a read") == [[1]]


@scenario(start=False, timeout_s=120)
def a_host_on_standby_is_added_and_removed(ctx):
    hosts = Hosts(ctx).start(1)
    first, second, third = hosts
    token = os.path.join(first.data_dir, "token")
    wrong = os.path.join(ctx.directory, "wrong")
    with open(wrong, "w") as f:
        f.write("x" * 32)
    add = "ADD REPLICA %s:%d" % (second.address, PORT)
    assert "--standby" in first.query(add).must_fail(409, "CONFLICT")["message"]
    fails(second.command("run", "--standby"), 2, "--token-file")
    fails(second.command("run", "--join", "%s:%d" % (first.address, PORT), "--token-file", wrong),
          2, "token is refused")
    succeeds(second.command("run", "--standby", "--token-file", wrong, "--daemon"), add)
    assert "another token" in first.query(add).text
    succeeds(second.command("status"), "standby")
    assert [problem["code"] for problem in second.status()["problems"]] == ["standby"]
    succeeds(second.command("stop"))

    succeeds(script(second, "start-cluster.sh", "--standby", "--token-file", token), add)
    assert "node2 is a voting member" in first.query(add).text, "the failed attempts have used up a number"
    await_warning(first, "two hosts")
    peer = sp.Peer((first.address, PORT + 300), sp.REQ, 10)
    peer.send(sp.request(sp.message(sp.CLI_REQUEST, bytes(16), 0, sp.text("0" * 64 + '{"command":"stop"}'), "x")))
    refusal = peer.receive()
    peer.close()
    assert refusal.endswith(b"refused") and bytes.fromhex(first.config["cluster"]) not in refusal

    settled(first, "ADD REPLICA %s:%d" % (second.address, PORT + 3)).must()
    await_warning(first, "REMOVE REPLICA node3")
    assert os.path.isdir(os.path.join(second.data_dir, "node3"))
    settled(first, "REMOVE REPLICA node3").must()
    settled(first, "REMOVE REPLICA %s:%d" % (second.address, PORT)).must()
    await_warning(second, "no node in the cluster")
    assert "node4 is a voting member" in settled(first, add).text

    third.config["cluster"] = "ab" * 16
    third.config["replicas"] = 0
    third.write_config()
    third.start().stop()
    fails(third.command("run", *third.join_options(first)), 2, "a cluster of its own")


@scenario(start=False, timeout_s=120)
def two_hosts_join_at_once_and_an_interrupted_join_goes_on(ctx):
    hosts = Hosts(ctx, 4).start(1)
    for host in hosts[2], hosts[3]:
        host.start_supervisor(*host.join_options(hosts[1]))
    hosts.wait(lambda: [n["member"] for n in hosts[1].status()["nodes"]] == ["voter"] * 3, 30, "three voters")
    late = hosts[4]
    hosts.net.cut([1, 2, 3], [4], one_way=True, port=PORT + 104)  # its node cannot catch up
    late.start_supervisor(*late.join_options(hosts[2]))
    late.wait(late.pids, 30, "the new node")
    late.kill_all()
    hosts.net.heal()
    succeeds(late.command("run", "--daemon", *late.join_options(hosts[2])), "node4")


@scenario(start=False, timeout_s=120, long=True)
def a_changed_or_emptied_host_says_what_to_do(ctx):
    hosts = Hosts(ctx).start()
    first, second, _ = hosts
    first.ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    first.stop()
    original = dict(first.config)
    first.config["bind"] = "127.0.0.1"
    first.write_config()
    fails(first.command("run"), 2, "Change them back", first.address)

    first.config = dict(original, lease_ms=9000)
    first.write_config()
    os.unlink(os.path.join(first.data_dir, "run", "agreed.json"))  # or it would keep the previous value
    first.start_supervisor()
    await_warning(second, "lease_ms is 9000 there")
    await_warning(first, "9000 here")
    assert not first.pids()
    start_is_refused(first, "has other settings")
    first.kill_all()

    first.config = original
    first.write_config()
    shutil.rmtree(os.path.join(first.data_dir, "node1"))
    first.start_supervisor()
    start_is_refused(first, "REMOVE REPLICA node1")
    first.kill_all()

    os.unlink(os.path.join(first.data_dir, "supervisor.term"))
    fails(first.command("run"), 2, "has lost", "REMOVE REPLICA")
    empty(first)
    fails(first.command("run", "--bind", first.address, "--insecure", "--daemon"), 2, "no new cluster", "--join")
    join = ["run", "--daemon", *first.join_options(second)]
    fails(first.command(*join), 2, "REMOVE REPLICA node1")
    settled(second, "REMOVE REPLICA node1").must()
    succeeds(first.command(*join), "node4")
    assert first.query("SELECT x FROM t").value == 1

    first.wait(lambda: first.node("node4")["state"] == "up", 20, "its own supervisor to see the node up")
    hosts.isolate(first)
    first.wait(lambda: first.node("node4")["state"] == "catching-up", 20, "the node to miss its master")
    fails(first.command("backup", "--to", os.path.join(ctx.directory, "b.db"), "--node", "node4"), 1, "--offline")
    first.kill_all()
    os.rename(os.path.join(first.data_dir, "cluster.json"), os.path.join(ctx.directory, "kept.json"))
    empty(first)
    fails(first.command("run", "--daemon", "--config", os.path.join(ctx.directory, "kept.json")), 2, "had joined")


@scenario(start=False, timeout_s=120)
def a_cluster_on_loopback_grows_to_three_hosts_by_the_advice_of_status(ctx):
    hosts = Hosts(ctx)
    first, second, third = hosts
    first.config.update(replicas=2, bind="127.0.0.1")
    first.write_config()
    first.start_supervisor()
    first.wait_all_up()
    fails(first.command("add-replica", "%s:%d" % (second.address, PORT)), 2, '"bind"')
    first.stop()
    first.config["bind"] = first.address
    first.write_config()
    hosts.start()
    await_warning(third, "holds a majority of the voters (3 of 5)")
    for statement in re.findall(r"REMOVE REPLICA \w+", succeeds(third.command("status"))):
        settled(third, statement).must()
    hosts.wait(lambda: not third.status()["warnings"], 20, "no warning")
    first.power_off()
    third.wait_writable()


@scenario()
def a_removal_may_follow_the_masters_removal_at_once(c):
    c.wait_all_up()
    old = c.status()["master"]
    leaving, staying = (n["id"] for n in c.status()["nodes"] if n["id"] != old)
    with socket.create_connection((c.address, c.node_port(old))) as unfinished:
        unfinished.sendall(b"POST /query HTTP/1.1\r\n")  # delays the end of the old master's process
        c.ok("REMOVE REPLICA " + old)
        c.client(staying).query("REMOVE REPLICA " + leaving).must()


@scenario(start=False, timeout_s=120)
def a_loopback_address_is_another_host_only_where_a_supervisor_waits(ctx):
    host = Hosts(ctx, 1)[1]
    host.config["bind"] = "127.0.0.1"
    host.write_config()
    host.start_supervisor()
    host.wait_all_up()
    succeeds(host.command("add-replica", "127.0.0.2:9000"))
    succeeds(host.run(os.path.join(ctx.build_dir, "grizzly-supervisor"), "run", "--daemon", "--bind", "127.0.0.3",
                      "--data-dir", os.path.join(ctx.directory, "beside"), "--join", "127.0.0.1:%d" % PORT,
                      "--token-file", os.path.join(host.data_dir, "token")))
    assert [node["host"] for node in host.status()["nodes"]] == ["127.0.0.1", "127.0.0.1", "127.0.0.3"]
    succeeds(host.command("stop", "--all"))


@scenario(start=False, timeout_s=120)
def addresses_may_be_names_come_late_or_be_loopback_by_mistake(ctx):
    hosts = Hosts(ctx).start(2)
    first, second, third = hosts
    token = ["--token-file", os.path.join(first.data_dir, "token")]
    os.unlink(os.path.join(third.data_dir, "cluster.json"))
    join = ["--insecure", "--join", "%s:%d" % (first.address, PORT), *token]
    fails(third.command("run", "--bind", "127.0.1.1", *join), 2, "loopback address")
    fails(first.command("add-replica", "127.0.1.1:%d" % PORT), 2, "loopback address")
    for late in "10.77.0.99", "not-yet.invalid":
        fails(third.command("run", "--bind", late, *join), 1, late)
    fails(third.command("run", "--bind", "not-yet.invalid"), 1, "cannot find the address")
    empty(third)

    name = "0x%08x" % int.from_bytes(socket.inet_aton(third.address), "big")  # a name that needs no name server
    third.start_supervisor("--standby", "--insecure", "--bind", third.address, *token)
    third.wait(lambda: third.status()["standby"], 20, "the standby")
    succeeds(first.command("add-replica", "%s:%d" % (name, PORT)), "node3")
    assert "node3 is removed" in settled(second, "REMOVE REPLICA '%s:%d'" % (name, PORT + 3)).text

    second.stop()
    succeeds(second.run("ip", "address", "flush", "dev", "eth0"))
    fails(second.command("run"), 1, "not an address of this host")


@scenario(start=False)
def a_host_that_cannot_store_the_clusters_settings_keeps_its_own(ctx):
    hosts = Hosts(ctx, 2).start(1)
    first, second = hosts
    options = "--standby", "--token-file", os.path.join(first.data_dir, "token")
    second.start_supervisor(*options)
    second.wait(lambda: second.status()["standby"], 20, "the standby")
    resource.prlimit(second.supervisor.pid, resource.RLIMIT_CORE, (0, 0))
    resource.prlimit(second.supervisor.pid, resource.RLIMIT_FSIZE, (150, 150))  # Only the key fits.
    with first.open_query("ADD REPLICA %s:%d" % (second.address, PORT)):
        second.supervisor.wait(20 * ctx.patience)
        assert {"hosts.key", "cluster.json"} <= set(os.listdir(second.data_dir))
        second.start_supervisor(*options)
        first.wait(lambda: first.node("node2")["member"] == "voter", 20, "the new voter")
