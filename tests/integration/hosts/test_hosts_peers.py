"""`run --peers`: hosts with the same command found one cluster, and replace lost disks without an operator."""
import glob
import os
import shutil

from support import certs
from support.harness import scenario
from support.host_checks import Rows, await_warning, fails, get, succeeds
from support.hosts import PORT
from support.peers import Peers
from support.recovery import AS_A_SNAPSHOT


def await_status(host, *words):
    """`status` exits with 0, because it is the liveness probe of a host that waits."""
    def says():
        host.check_supervisor()
        done = host.command("status")
        return done.returncode == 0 and all(word in done.stdout for word in words)
    host.wait(says, 20, "host %d to say %s" % (host.number, words))


def has_no_node(host):
    return host.status().get("standby") and not [name for name in os.listdir(host.data_dir) if name.startswith("node")]


def remove(hosts, host):
    through = hosts[1]
    through.wait(lambda: through.ok("REMOVE REPLICA '%s:%d'" % (host.identity, PORT)), 20, "the removal")


@scenario(start=False, timeout_s=120, long=True)
def a_cluster_needs_every_host_and_refills_empty_disks(ctx):
    hosts = Peers(ctx, tls=True)
    first, second, third = hosts
    hosts.set_dns({first.name: first.address, second.name: second.address})
    hosts.launch(second, first)
    for host in (first, second):
        await_status(host, "waits for %s (no address)" % third.name)
        assert has_no_node(host)

    hosts.net.cut([3], [1, 2], one_way=True, port=PORT)  # it answers, but cannot ask to be added
    hosts.set_dns()
    hosts.launch(third)
    second.wait(lambda: [n["member"] for n in second.status()["nodes"]] == ["voter"] * 2, 20, "two hosts to vote")
    for host in (first, second):
        host.query("CREATE TABLE early(x)").must_fail(503, "NO_QUORUM")
        assert get(host, "/ready").http == 503
    await_warning(first, "once all 3 hosts")
    third.kill_all()
    hosts.net.heal()
    hosts.launch(third)
    hosts.wait_voters(*hosts)
    rows = Rows(hosts)

    hosts.wipe(first)
    hosts.isolate(first)
    hosts.launch(first)
    await_status(first, second.name + " (no answer)", third.name + " (no answer)")
    rows.add(second)
    assert has_no_node(first)
    hosts.net.heal()
    hosts.wait_voters(*hosts)
    assert first.own_node() == "node4"
    rows.check()


@scenario(start=False, timeout_s=120)
def two_empty_hosts_of_three_wait_for_a_recovery(ctx):
    hosts = Peers(ctx).start()
    first, second, third = hosts
    rows = Rows(hosts)
    rows.check()
    hosts.wipe(first, second)
    hosts.launch(first, second)
    for host in (first, second):
        await_status(host, "grizzly-supervisor recover", third.name)
        assert has_no_node(host)
    third.stop()
    succeeds(third.command("recover", "--accept-loss"))
    third.stop()
    hosts.launch(third)
    hosts.wait_voters(*hosts)
    rows.add(first)
    rows.check()


@scenario(start=False, timeout_s=120)
def a_second_host_of_one_name_waits_until_the_first_is_gone(ctx):
    hosts = Peers(ctx, 4, names=["a.example.org", "b.example.org", "c.example.org", "c.example.org"])
    original, twin = hosts[3], hosts[4]
    hosts.set_dns({host.name: host.address for host in hosts.all[:3]})
    hosts.start(3)
    rows = Rows(hosts)
    hosts.launch(twin)
    await_status(twin, "two hosts have one name")
    assert has_no_node(twin)

    hosts.isolate(original)
    hosts.wait_voters(hosts[1], hosts[2], twin)
    hosts.net.heal()
    await_status(original, "another host has joined under its name")
    original.stop()
    hosts.launch(original)
    await_status(original, twin.own_node() + " still answers under its name")
    assert not os.path.exists(os.path.join(original.data_dir, twin.own_node()))
    original.stop()
    hosts.all.remove(original)
    rows.add(twin)
    rows.check()


@scenario(start=False, timeout_s=120, long=True)
def the_list_shrinks_and_grows_with_kept_disks(ctx):
    hosts = Peers(ctx, 4).start(3)
    first, second, third, fourth = hosts
    rows = Rows(hosts)
    hosts.listed = list(hosts)
    hosts.launch(fourth)
    hosts.wait_voters(*hosts)
    old_nodes = {host: host.own_node() for host in (second, third)}

    remove(hosts, fourth)
    await_warning(fourth, "no node in the cluster any more")
    fourth.wait(lambda: not fourth.pids(), 20, "the removed node to end")
    fourth.stop()
    third.stop()  # it does not learn of its removal
    fails(fourth.run(third.supervisor_bin, "run", "--data-dir", third.data_dir, *hosts.options()), 2,
          "belongs to host " + third.name)
    remove(hosts, third)
    remove(hosts, second)
    await_warning(second, "no node in the cluster any more")
    rows.add(first)
    hosts.listed = [first]
    first.stop()
    hosts.launch(first)
    hosts.wait_voters(first)
    assert not second.status().get("standby")
    second.stop()
    rows.add(first)

    hosts.listed = [first, second, third]
    hosts.launch(second, third)
    hosts.wait_voters(first, second, third)
    for host, node in old_nodes.items():
        assert os.path.exists(os.path.join(host.data_dir, node + ".removed", "main.db"))
    rows.check()

    # A removed host without its old node joins a new cluster, and brings along nothing of the former one.
    for host in (first, second, third):
        host.kill_all()
    hosts.wipe(first)
    hosts.listed = [first]
    hosts.launch(first)
    hosts.wait_voters(first)
    for path in glob.glob(os.path.join(fourth.data_dir, "node*")):
        (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
    hosts.listed = [first, fourth]
    hosts.launch(fourth)
    hosts.wait_voters(first, fourth)


@scenario(start=False, timeout_s=120)
def an_older_disk_is_refused_until_it_is_emptied(ctx):
    hosts = Peers(ctx, names=None)
    for host in hosts:  # the founder completes this file
        os.mkdir(host.data_dir)
        with open(os.path.join(host.data_dir, "cluster.json"), "w") as file:
            file.write('{"logging": {"level": "info"}}')
    hosts.start()
    last, copy = hosts[3], os.path.join(ctx.directory, "copy")
    rows = Rows(hosts)
    last.stop()
    shutil.copytree(last.data_dir, copy, ignore=shutil.ignore_patterns("run"), symlinks=True)
    hosts.launch(last)
    rows.add(hosts[1])
    rows.check()
    node = last.own_node()
    lsn = last.node_status(node)["committed_lsn"]
    hosts.wait(lambda: hosts[1].node(node)["committed_lsn"] >= lsn, 20, "the first host to see the new position")
    hosts.wipe(last)
    os.rename(copy, last.data_dir)
    hosts.launch(last)
    await_status(last, "empty its data directory")
    hosts.wipe(last)
    hosts.launch(last)
    hosts.wait_voters(*hosts)
    rows.check()


@scenario(start=False)
def a_host_says_which_peer_has_another_list_or_token(ctx):
    hosts = Peers(ctx)
    first, second, third = hosts
    for options, words in ((["--peers", "a,b,A:9000"], "lists a twice"),
                           (["--peers", "localhost:8080,localhost:9080"], "127.0.0.2"),
                           (["--peers", "a,,b"], "NAME:PORT"),
                           (["--peers", "a,b"], "--name"),
                           (["--peers", "a,b", "--name", "c", "--insecure"], "does not list"),
                           (["--peers", "a:9000,b", "--name", "a", "--http-port", "9001", "--insecure"], "port 9000"),
                           (["--peers", "a,b", "--standby"], "cannot be combined")):
        fails(first.command("run", *options), 2, words)
    third.variables["GRIZZLY_TOKEN"] = "another-token-" * 3
    hosts.launch(first, third)
    hosts.listed = [second, first]
    hosts.launch(second)
    await_status(first, "%s (another list: %s:%d,%s:%d)" % (second.name, first.name, PORT, second.name, PORT),
                 third.name + " (another token)")
    third.kill_all()
    hosts.set_dns({third.name: second.address})
    await_status(first, "%s (no answer: the host at its address is known as %s)" % (third.name, second.name))
    assert has_no_node(first) and has_no_node(second)
    first.supervisor.terminate()
    assert first.supervisor.wait(20 * ctx.patience) == 0
    first.supervisor = None


@scenario(start=False, timeout_s=120)
def one_machine_grows_from_one_loopback_address_to_three(ctx):
    machine = Peers(ctx, 1, names=None)[1]
    entries = ["127.0.0.1:8081", "127.0.0.2:8082", "127.0.0.3:8083"]

    def start(number, listed):
        return machine.run(os.path.join(ctx.source_dir, "scripts", "start-cluster.sh"), "--peers", ",".join(listed),
                           "--data-dir", os.path.join(machine.data_dir, str(number)),
                           "--http-port", str(8080 + number))

    def voters():
        done = machine.run(machine.supervisor_bin, "replicas", "--data-dir", os.path.join(machine.data_dir, "3"))
        return [line.split()[4] for line in done.stdout.splitlines()[1:] if line.startswith("node")]

    succeeds(start(3, entries), "waits for 127.0.0.1 (no answer), 127.0.0.2 (no answer)")
    succeeds(start(1, entries[:1]), "the cluster is ready")
    succeeds(start(2, entries))
    machine.wait(lambda: voters() == ["yes"] * 3, 20, "three voters")


@scenario(start=False, timeout_s=120)
def the_first_hosts_get_their_nodes_in_order_and_can_be_named(ctx):
    hosts = Peers(ctx)
    first, second, third = hosts
    hosts.listed = [third, second, first]
    hosts.launch(third, first)
    await_status(first, "waits for %s (no answer)" % second.name)
    hosts.launch(second)
    hosts.wait_voters(*hosts)
    assert [host.own_node() for host in hosts] == ["node1", "node2", "node3"]

    succeeds(second.command("switchover", "--to", third.name.upper()), "node3 is the master")
    assert hosts.master() is third
    lines = succeeds(first.command("status")).splitlines()
    assert lines[0].split()[0::2] == ["cluster", "term", "master", "endpoint", "failovers"]
    assert "the master runs on host " + third.name in lines
    succeeds(first.command("switchover", "--to", third.name), "node3 is already the master")
    fails(first.command("switchover", "--to", "db-9.example.org"), 2, "there is no node", "no such host")


@scenario(start=False, timeout_s=120, long=True)
def a_host_that_cannot_join_does_not_hold_up_the_next(ctx):
    hosts = Peers(ctx)
    first, second, third = hosts
    hosts.net.cut([2], [1, 3], one_way=True, port=PORT)  # it answers, but cannot ask to be added
    hosts.launch(*hosts)
    await_status(third, "come before it")
    third.wait(lambda: [n["member"] for n in third.status()["nodes"]] == ["voter"] * 2, 20, "two hosts to vote")
    hosts.net.heal()
    hosts.wait_voters(*hosts)
    assert [host.own_node() for host in hosts] == ["node1", "node3", "node2"]


@scenario(start=False, timeout_s=120)
def the_cluster_that_the_package_starts_is_explained_and_set_aside(ctx):
    hosts = Peers(ctx, 2)
    first, second = hosts
    certificates = certs.make_certs(ctx, os.path.join(ctx.directory, "certs"), "--host", first.name)
    peers = hosts.options()[:2]
    advice = ('move all but "log" out of the data directory', '"From one host to three" in members.md')
    succeeds(first.command("run", "--daemon", "--replicas", "0"))
    first.wait(lambda: first.status()["master"], 20, "the single host to serve")
    for options in [*peers, "--insecure"], hosts.options():
        fails(first.command("run", *options), 2, "already running")
    succeeds(first.command("stop"))
    for option in (["--ca-file", os.path.join(certificates, "ca.pem")], ["--insecure"], ["--bind", first.address]):
        fails(first.command("run", *peers, *option), 2, "holds a single-host cluster", option[0], *advice)
    join = ["--join", "%s:%d" % (second.name, PORT)]
    fails(first.command("run", *join, "--bootstrap", "--insecure"), 2, "holds a single-host cluster", *advice)
    for options in join, ["--standby"]:
        fails(first.command("run", *options, "--insecure"), 2, "a cluster of its own", *advice)
    fails(first.command("run", "--insecure"), 2, 'the option for "insecure" contradicts')

    fails(first.command("run", "--daemon", *hosts.options()), 2, "the hosts of --peers cannot reach", *advice)
    for name in set(os.listdir(first.data_dir)) - {"log"}:
        os.renames(os.path.join(first.data_dir, name), os.path.join(ctx.directory, "aside", name))
    hosts.start()


@scenario(start=False)
def a_clone_of_a_running_host_does_not_start(ctx):
    hosts = Peers(ctx, 3).start(2)
    _, original, clone = hosts
    original.stop()
    shutil.copytree(original.data_dir, clone.data_dir, ignore=AS_A_SNAPSHOT, symlinks=True)
    hosts.launch(original)
    hosts.wait_voters(*hosts.listed)
    fails(clone.command("run", "--daemon", "--settings", hosts.settings), 2, original.name + " is running elsewhere")


@scenario(start=False)
def a_restarted_supervisor_keeps_its_peers(ctx):
    hosts = Peers(ctx, count=2).start()
    second = hosts[2]
    succeeds(second.command("restart", "supervisor"))
    with open("/proc/%d/cmdline" % second.supervisor.pid) as file:
        words = file.read().split("\0")
    assert words[words.index("--peers") + 1] == ",".join(host.name for host in hosts)
    hosts.wait_voters(*hosts)
