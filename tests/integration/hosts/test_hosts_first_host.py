"""A first host that comes back with an old or an empty disk, and the clusters that its rules must leave alone."""
import os
import shutil

from support.harness import scenario
from support.hosts import PORT, Hosts

TOKEN = "one-token-for-every-cluster"


def with_one_token(ctx, **more):
    hosts = Hosts(ctx, **more)
    for host in hosts:
        host.variables["GRIZZLY_TOKEN"] = TOKEN
    return hosts


def take_copy(host):
    host.power_off()
    shutil.copytree(host.data_dir, host.data_dir + ".copy", ignore=shutil.ignore_patterns("run"))
    host.power_on()


def put_copy_back(host):
    shutil.rmtree(host.data_dir)
    os.rename(host.data_dir + ".copy", host.data_dir)


def empty(host):
    """Leaves the certificates, and the settings of a new cluster."""
    for name in set(os.listdir(host.data_dir)) - {"certs"}:
        path = os.path.join(host.data_dir, name)
        (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
    host.config["cluster"] = "ab" * 16
    host.write_config()


def write(host, sql):
    return host.wait(lambda: host.ok(sql, request_id=sql[:60]), 20, "a write through host %d" % host.number)


def await_status(host, text):
    host.wait(lambda: text in host.command("status").stdout, 20, "%r in the status of host %d" % (text, host.number))


def await_stop(hosts):
    """The first host has stopped, all hosts say what to do, and the others have never left the present."""
    first = hosts[1]
    for host in hosts:
        await_status(host, "REMOVE REPLICA node1")
    first.wait(lambda: not first.pids(), 20, "the first host's nodes to end")
    assert first.client(timeout_s=20).request("GET", "/master").http == 503
    first.client(timeout_s=20).query("SELECT v FROM t", consistency="stale").must_fail(503, "NO_MASTER")
    assert os.path.exists(os.path.join(first.data_dir, "node1", "main.db"))
    for host in hosts.others(first):
        write(host, "CREATE TABLE via%d(x)" % host.number)
        assert host.query("SELECT v FROM t").value == "new"


@scenario(start=False, timeout_s=120, cases={"plain": (False,), "tls": (True,)}, long=True)
def a_disk_from_before_the_joins_stops_when_it_is_called(ctx, tls):
    hosts = Hosts(ctx, tls=tls).start(1)
    first, *others = hosts
    first.ok("CREATE TABLE t(v); INSERT INTO t VALUES ('old')")
    take_copy(first)
    first.wait_writable()
    for host in others:
        host.join(first)
    write(first, "UPDATE t SET v = 'new'")
    for host in hosts:
        host.power_off()
    put_copy_back(first)
    if tls:
        with open(os.path.join(first.data_dir, "token"), "w") as f:
            f.write("a-token-that-was-replaced-since\n")
    first.power_on()
    first.wait(lambda: first.status()["master"], 20, "the old disk to serve alone")
    for host in others:
        hosts.net.plug(host.number)
        host.start_supervisor("--join", "%s:%d" % (first.address, PORT))
    for host in hosts:
        await_status(host, "REMOVE REPLICA node1")
    if tls:
        shutil.copy(os.path.join(hosts[2].data_dir, "token"), first.data_dir)
    await_stop(hosts)

    first.kill_all()
    hosts.isolate(first)
    first.start_supervisor()
    await_status(first, "is an older copy")
    assert not first.pids()

    hosts.net.heal()
    first.kill_all()
    os.unlink(os.path.join(first.data_dir, "outdated"))
    first.start_supervisor()
    await_status(first, "is an older copy")
    hosts.wait(lambda: hosts[2].ok("REMOVE REPLICA node1"), 20, "its removal")


@scenario(start=False, timeout_s=120)
def an_emptied_host_stops_when_it_is_called(ctx):
    hosts = with_one_token(ctx).start()
    first, *others = hosts
    write(first, "CREATE TABLE t(v); INSERT INTO t VALUES ('new')")
    hosts.isolate(first)
    first.kill_all()
    first.config["bind"] = "0.0.0.0"  # it cannot tell that the calls are for its address
    empty(first)
    first.start_supervisor()
    write(first, "CREATE TABLE t(v); INSERT INTO t VALUES ('other')")
    hosts.net.heal()
    await_status(first, "was emptied")
    await_stop(hosts)


@scenario(start=False, timeout_s=120, long=True)
def a_disk_from_when_the_host_had_a_majority_deposes_no_master(ctx):
    hosts = Hosts(ctx)
    first, second, third = hosts
    first.config["replicas"] = 2
    first.write_config()
    hosts.start()
    write(first, "CREATE TABLE t(v); INSERT INTO t VALUES ('old')")
    take_copy(first)
    hosts.wait_all_up()
    for node in "node2", "node3":
        hosts.wait(lambda: second.ok("REMOVE REPLICA " + node), 20, "the removal of " + node)
    hosts.move_master(second)
    for value in "a", "b", "c", "new":  # supervisors need some heartbeats to note that node1 holds the new members
        lsn = write(second, "UPDATE t SET v = '%s'" % value)["lsn"]
        hosts.wait(lambda: all(host.node("node1")["committed_lsn"] >= lsn for host in hosts), 20, "all to see it")
    hosts.isolate(first)
    first.kill_all()
    put_copy_back(first)
    first.start_supervisor()
    term = second.status()["term"]
    while first.wait(lambda: first.status()["master"] and first.status()["term"], 20, "it to serve alone") <= term:
        first.command("switchover")
    while write(first, "UPDATE t SET v = 'old' || random() -- %s" % os.urandom(4).hex())["lsn"] <= lsn + 10:
        pass
    hosts.net.heal()
    await_stop(hosts)
    assert (second.status()["term"], third.status()["master"]) == (term, second.own_node())


@scenario(start=False, timeout_s=120)
def hosts_of_a_former_cluster_stop_neither_a_restored_cluster_nor_one_with_another_token(ctx):
    hosts = with_one_token(ctx).start()
    first, second, third = hosts
    backup = os.path.join(ctx.directory, "backup.db")
    write(first, "CREATE TABLE t(v)")
    assert first.command("backup", "--to", backup).returncode == 0
    for host in first, second:
        host.kill_all()
    shutil.rmtree(first.data_dir)
    assert first.command("restore", "--from", backup, "--replicas", "0", "--bind", first.address,
                         "--insecure").returncode == 0
    first.start_supervisor()
    await_status(first, "another cluster calls this host")
    write(first, "INSERT INTO t VALUES (1)")
    third.kill_all()
    done = third.command("run", "--daemon", *third.join_options(first))
    assert done.returncode == 2 and "another cluster" in done.stderr, done

    first.kill_all()
    empty(first)
    first.variables["GRIZZLY_TOKEN"] = "the-token-of-an-unrelated-cluster"
    first.start_supervisor()
    first.wait(lambda: first.status()["master"], 20, "the new cluster")
    done = third.command("run", "--daemon", *third.join_options(first))
    assert done.returncode == 2 and "another cluster" in done.stderr, done
    third.start_supervisor()
    await_status(first, "another cluster calls this host")
    assert first.status()["master"] == "node1"


@scenario(start=False, timeout_s=120)
def bootstrap_makes_a_cluster_only_if_all_hosts_are_empty(ctx):
    hosts = with_one_token(ctx)
    first, *others = hosts
    endpoints = ",".join("%s:%d" % (host.address, PORT) for host in hosts)

    def start(*these):
        for host in these:
            host.start_supervisor("--insecure", "--bind", host.address, "--join", endpoints,
                                  *(["--bootstrap"] if host is first else []))

    for host in hosts:
        os.unlink(os.path.join(host.data_dir, "cluster.json"))
    start(*others, first)
    hosts.wait(lambda: all([n["member"] for n in host.status()["nodes"]] == ["voter"] * 3 for host in hosts), 30,
               "three voters")
    hosts.wait_all_up()
    first.ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)", request_id="table")

    for host in hosts:
        host.kill_all()
    shutil.rmtree(first.data_dir)
    start(first)
    hosts.wait(lambda: os.path.exists(os.path.join(first.data_dir, "token")), 20, "the emptied host to begin")
    start(*others)
    assert first.supervisor.wait(timeout=60) != 0 and not os.path.exists(os.path.join(first.data_dir, "node1"))
    hosts.wait(lambda: hosts[2].ok("REMOVE REPLICA node1"), 20, "its removal")
    start(first)
    hosts.wait(lambda: first.query("SELECT count(*) FROM t").value == 1, 30, "it to join")


@scenario(start=False, timeout_s=120)
def bootstrap_serves_no_second_cluster_beside_a_listed_one(ctx):
    hosts = Hosts(ctx, 3).start(1)
    first, second, third = hosts
    options = ("--bootstrap", "--join", ",".join("%s:%d" % (host.address, PORT) for host in hosts))
    # Hosts that are off or wait to join keep no first host from starting again.
    first.stop()
    os.unlink(os.path.join(second.data_dir, "cluster.json"))
    second.start_supervisor("--standby", "--insecure", "--bind", second.address,
                            "--token-file", os.path.join(first.data_dir, "token"))
    await_status(second, "standby")
    first.start_supervisor(*options)
    first.wait(lambda: first.ok("ADD REPLICA %s:%d" % (second.address, PORT)), 20, "the second host")
    hosts.wait(lambda: second.node("node2")["member"] == "voter", 30, "its vote")
    third.join(first)

    # The emptied host founds a cluster with a new token while it is cut off, so the others cannot make it stop.
    hosts.isolate(first)
    first.kill_all()
    empty(first)
    first.start_supervisor()
    write(first, "CREATE TABLE t(v)")
    first.stop()
    hosts.net.heal()
    done = first.command("run", "--daemon", *options)
    assert done.returncode == 2 and "would serve a second cluster" in done.stderr, done
