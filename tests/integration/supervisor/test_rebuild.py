"""The commands `rebuild` and `reinstate`: a replica's data is replaced, or its lost files come back."""
import fcntl
import glob
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

from support.harness import scenario
from support.host_checks import fails, succeeds
from support.hosts import Hosts
from support.snapshots import standing, wait_whole


def path(c, *names):
    return os.path.join(c.data_dir, *names)


def mark(c, directory, text):
    """Leaves a file by which the directory can be recognised under any name."""
    os.makedirs(path(c, directory), exist_ok=True)
    with open(path(c, directory, "mark"), "w") as file:
        file.write(text)


def kept_marks(c, node):
    found = []
    for name in glob.glob(path(c, node + ".old-*", "mark")):
        with open(name) as file:
            found.append(file.read())
    return sorted(found)


def settled_rebuild(c, node, *words):
    """Repeats the command until it says these words, because a late heartbeat is a reason to refuse too."""
    def attempt():
        done = c.command("rebuild", node)
        said = all(word in done.stdout + done.stderr for word in words)
        assert said or (done.returncode == 1 and "is not rebuilt" in done.stderr), done
        return said and done
    return c.wait(attempt, 60, "rebuild to say %s" % (words,))


def rebuild(c, node):
    succeeds(settled_rebuild(c, node, node + " is rebuilt and up"), "its former files are kept in")
    assert standing(c, node) == "whole"


def refuses(c, node, *words):
    fails(settled_rebuild(c, node, *words), 1)
    assert not glob.glob(path(c, node + ".old-*"))


def start_without_master(c, *lost):
    c.start_supervisor()
    c.wait(lambda: all(c.node(node)["state"] == "diverged" for node in lost), 20, "the emptied nodes to answer")


def write_and_record(c, sql):
    """Returns when the supervisor has seen the write on every node."""
    c.ok(sql)
    lsn = c.node_status(c.master())["durable_lsn"]
    c.wait(lambda: all((n["durable_lsn"] or 0) >= lsn for n in c.status()["nodes"]), 20, "the nodes' heartbeats")


@scenario(timeout_s=120)
def a_replica_is_rebuilt_and_every_old_copy_is_kept(c):
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    node = c.replicas()[0]
    mark(c, node + ".damaged", "earlier")
    for text in ("first", "second"):
        mark(c, node, text)
        rebuild(c, node)
        assert not os.path.exists(path(c, node, "mark"))
        c.ok("INSERT INTO t VALUES (1)")
    assert kept_marks(c, node) == ["earlier", "first", "second"]
    assert len(glob.glob(path(c, node + ".old-*", "main.db"))) == 2
    wait_whole(c)
    assert c.query("SELECT count(*) FROM t", node=node, consistency="stale").value == 3
    with open(path(c, "log", "audit.jsonl")) as file:
        assert file.read().count('"action":"rebuild"') == 2


@scenario(timeout_s=120)
def rebuild_refuses_bad_input_the_master_and_a_cluster_without_one(c):
    fails(c.command("rebuild"), 2, "the node is missing")
    for bad in ("all", "node0", "../node2", "node2.state"):
        fails(c.command("rebuild", bad), 2, "takes a node like node2")
    fails(c.command("rebuild", "node9"), 2, 'there is no node "node9"')
    refuses(c, c.master(), "it is the master", "switchover")
    with open(path(c, "run", "rebuild.lock")) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        fails(c.command("rebuild", c.replicas()[0]), 1, "another rebuild is under way")

    c.stop()
    fails(c.command("rebuild", "node3"), 3, "no supervisor runs")
    for node in ("node1", "node2"):
        shutil.rmtree(path(c, node))
    start_without_master(c, "node1", "node2")
    refuses(c, "node3", "no master", "the only copy")
    assert standing(c, "node3") == "whole"


@scenario(start=False, timeout_s=120)
def rebuild_refuses_to_cost_the_only_copy_or_the_quorum(ctx):
    c = ctx.cluster(replicas=0, settings={"durability": "all"})
    c.start()
    refuses(c, "node1", "the only copy of the data")
    for number, words in ((2, "no majority"), (3, "no write would succeed")):
        succeeds(c.command("add-replica", "127.0.0.1:%d" % (c.port + number)))
        refuses(c, c.replicas()[0], words)


@scenario(timeout_s=120)
def a_node_that_does_not_start_is_rebuilt_before_any_other(c):
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    broken, healthy = c.replicas()
    mark(c, broken, "broken")
    os.rename(path(c, broken, "main.db"), path(c, broken, "moved.db"))
    os.mkdir(path(c, broken, "main.db"))
    c.kill(broken)
    c.wait(lambda: c.node(broken)["restarts"] >= 2, 20, "a start that fails")
    refuses(c, healthy, broken + " is ", "every other voter must be up")
    rebuild(c, broken)
    assert kept_marks(c, broken) == ["broken"]
    wait_whole(c)
    assert c.query("SELECT v FROM t", node=broken, consistency="stale").value == 1


@scenario(timeout_s=120)
def rebuild_refuses_a_replica_with_writes_that_the_master_lacks(c):
    c.ok("CREATE TABLE t(v)")
    c.stop()
    before = shutil.copytree(c.data_dir, c.data_dir + ".before", ignore=shutil.ignore_patterns("run"))
    c.start()
    write_and_record(c, "INSERT INTO t VALUES (1)")
    c.wait_converged()
    term = c.status()["term"]
    c.stop()
    newer = shutil.move(path(c, "node3"), os.path.join(c.ctx.directory, "newer"))
    shutil.rmtree(c.data_dir)
    os.rename(before, c.data_dir)
    reached = 0
    while reached <= term:  # each start raises the term, until the older data would win an election
        c.start()
        c.wait_converged()
        reached = c.status()["term"]
        c.stop()
    shutil.rmtree(path(c, "node3"))
    os.rename(newer, path(c, "node3"))
    os.unlink(path(c, "node3", "committed"))  # or else the election would wait for these writes
    c.start(all_up=False)
    c.wait(lambda: any(r["state"] == "refused" for r in c.node_status(c.master())["replicas"]), 20, "the refusal")
    refuses(c, "node3", "does not follow the master", "the only copy")
    assert standing(c, "node3") == "whole"


@scenario(start=False, timeout_s=120)
def a_replica_is_rebuilt_on_its_own_host(ctx):
    hosts = Hosts(ctx, 3, tls=True)
    hosts.start()
    first, second, _ = hosts
    hosts.move_master(first)
    first.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    node = second.own_node()
    fails(first.command("rebuild", node), 1, "is on host " + second.address)
    mark(second, node, "old")
    rebuild(second, node)
    assert kept_marks(second, node) == ["old"]
    hosts.move_master(second)
    assert second.query("SELECT v FROM t").value == 1


@scenario(start=False, timeout_s=120)
def hosts_rebuild_one_voter_at_a_time(ctx):
    hosts = Hosts(ctx, 3).start()
    first, second, third = hosts
    hosts.move_master(first)
    for one, other in (second, third), (third, second):
        with open(path(other, "run", "rebuild.lock"), "a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            refuses(one, one.own_node(), "host " + other.address, "another rebuild is under way")

    nodes = {host: host.own_node() for host in (second, third)}
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(rebuild, nodes, nodes.values()))  # Neither command keeps the other out for ever.

    # An interrupted command leaves only its mark.
    with open(path(third, nodes[third] + ".state"), "w") as file:
        file.write("wrong\n")
    fails(settled_rebuild(second, nodes[second], nodes[third] + " is being rebuilt"), 1)


@scenario(timeout_s=120)
def only_the_latest_files_of_a_node_are_reinstated(c):
    def put_back(copy):
        shutil.rmtree(path(c, "node1"))
        shutil.copytree(copy, path(c, "node1"))

    c.ok("CREATE TABLE t(v)")
    fails(c.command("reinstate", "node1"), 1, "the supervisor runs", "stop --data-dir")
    c.stop()
    older = shutil.copytree(path(c, "node1"), os.path.join(c.ctx.directory, "older"))
    c.start()
    write_and_record(c, "INSERT INTO t VALUES (1)")
    c.stop()
    fails(c.command("reinstate"), 2, "the node is missing")
    fails(c.command("reinstate", "../node1"), 2, "takes a node like node2")
    fails(c.command("reinstate", "node9"), 2, 'there is no node "node9"')
    succeeds(c.command("reinstate", "node1"), "nothing was changed")

    latest = shutil.move(path(c, "node1"), os.path.join(c.ctx.directory, "latest"))
    shutil.rmtree(path(c, "node2"))
    fails(c.command("reinstate", "node1"), 1, '"node1" is not there')
    start_without_master(c, "node1", "node2")
    c.stop()
    fails(c.command("reinstate", "node1", "--force"), 1, "is not reinstated", "empty")
    put_back(older)
    fails(c.command("reinstate", "node1", "--force"), 1, "could lose acknowledged writes", "recover")

    put_back(latest)
    positions = shutil.move(path(c, "supervisor.positions"), os.path.join(c.ctx.directory, "positions"))
    fails(c.command("reinstate", "node1"), 1, "cannot be verified", "--force")
    shutil.move(positions, path(c, "supervisor.positions"))
    assert standing(c, "node1") == "rebuild"
    succeeds(c.command("reinstate", "node1"), "counts in elections")

    # This is what a rebuild leaves if the master is lost before its snapshot arrives.
    with open(path(c, "node1.state"), "w") as file:
        file.write("wrong\n")
    fails(c.command("reinstate", "node1"), 1, "marked to be replaced", "--force")
    succeeds(c.command("reinstate", "node1", "--force"), "counts in elections")
    c.start(all_up=False)
    wait_whole(c)
    assert c.query("SELECT v FROM t").value == 1


@scenario(start=False, timeout_s=120)
def a_node_is_reinstated_on_its_own_host(ctx):
    hosts = Hosts(ctx, 2)
    first, second = hosts
    hosts.start()
    write_and_record(second, "CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    node, other = second.own_node(), first.own_node()
    second.stop()
    latest = shutil.move(path(second, node), os.path.join(ctx.directory, "latest"))
    second.start_supervisor()
    hosts.wait(lambda: standing(second, node) == "rebuild", 30, "the node to miss its files")
    second.kill_all()
    shutil.rmtree(path(second, node), ignore_errors=True)  # the node may not have made it yet
    shutil.move(latest, path(second, node))
    fails(second.command("reinstate", other), 1, "is on host " + first.address)
    succeeds(second.command("reinstate", node), "counts in elections")
    second.start_supervisor()
    second.wait_writable(60)
    assert second.query("SELECT v FROM t").value == 1
