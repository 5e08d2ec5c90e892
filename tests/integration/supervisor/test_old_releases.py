"""Whatever meets a release before 0.8.0 refuses at once, names the upgrade step, and stops nothing that runs.

A build with older version numbers stands for that release (support/other_builds.py).
"""
import os

from support.cluster import alive
from support.group import Group
from support.harness import scenario
from support.host_checks import Rows, empty, fails, succeeds
from support.hosts import Hosts
from support.other_builds import other_build
from support.releases import install, start_build
from support.tokens import token_command

STEP = "runs a release before 0.8.0: upgrade to 0.8.0 first, or run `grizzly-supervisor stop --all`"
OPTIONS = {"start": False, "timeout_s": 240, "no_asan": "makes its own builds"}


def start_old(ctx, **options):
    """An old cluster with a row, whose programs on disk are already those of this tree."""
    c = start_build(ctx, other_build(ctx, "predecessor"), **options)
    c.ok("CREATE TABLE t(n); INSERT INTO t VALUES (1)")
    install(c, ctx.build_dir)
    return c


def start_old_hosts(ctx, count, started):
    hosts = Hosts(ctx, count)
    for host in hosts:
        host.supervisor_bin = os.path.join(ctx.directory, "bin%d" % host.number, "grizzly-supervisor")
        install(host, other_build(ctx, "predecessor"))
    return hosts.start(started)


@scenario(**OPTIONS, long=True)
def commands_refuse_an_old_supervisor_except_stop(ctx):
    c = start_old(ctx)
    pids, master, replica = c.pids(), c.master(), c.replicas()[0]
    for words in (("status",), ("replicas",), ("restart", "all"), ("restart", "supervisor"), ("restart", replica),
                  ("switchover",), ("rebuild", replica), ("remove-replica", replica), ("reload",), ("scrub",),
                  ("add-replica", "127.0.0.1:%d" % (c.port + 4)), ("run",)):
        fails(c.command(*words), 1, STEP)
    fails(token_command(c, "add", "app", "--role", "read"), 1, STEP)
    assert c.pids() == pids and c.master() == master and not os.path.exists(os.path.join(c.data_dir, "tokens"))
    c.ok("INSERT INTO t VALUES (2)")
    c.stop()
    assert c.start().query("SELECT n FROM t").rows == [[1], [2]]


@scenario(long=True, **OPTIONS)
def a_supervisor_does_not_adopt_old_nodes(ctx):
    c = start_old(ctx)
    pids = c.pids()
    c.kill("supervisor")
    fails(c.command("run"), 1, STEP)
    assert all(map(alive, pids.values()))
    c.ok("INSERT INTO t VALUES (2)")
    succeeds(c.command("stop"))
    assert c.start().query("SELECT n FROM t").rows == [[1], [2]]


@scenario(**OPTIONS)
def a_node_names_its_old_supervisor(ctx):
    c = start_old(ctx)
    master, (replica, other) = c.master(), c.replicas()
    pids = c.pids()
    c.kill(replica)
    c.wait(lambda: "the supervisor " + STEP in c.node(replica)["last_end"], 20, "the old supervisor to show the step")
    c.ok("INSERT INTO t VALUES (2)")
    assert c.master() == master and all(c.pid(node) == pids[node] for node in (master, other))


@scenario(**OPTIONS)
def a_host_does_not_join_an_old_cluster(ctx):
    hosts = start_old_hosts(ctx, 2, started=1)
    old, new = hosts
    empty(new)
    install(new, ctx.build_dir)
    fails(new.command("run", *new.join_options(old)), 1, "cannot join: host %s %s" % (old.address, STEP))
    assert len(old.status()["nodes"]) == 1
    old.ok("CREATE TABLE t(n)")


@scenario(**OPTIONS)
def a_host_names_old_hosts_and_stops_them_when_told(ctx):
    hosts = start_old_hosts(ctx, 3, started=3)
    rows = Rows(hosts)
    master = hosts.master()
    new, pids = hosts.others(master)[0], master.pids()
    install(new, ctx.build_dir)
    new.stop()
    new.start_supervisor()
    new.wait(lambda: STEP in new.command("status").stdout, 20, "the status to name the step")
    rows.add(master)
    assert master.pids() == pids

    succeeds(new.command("stop", "--all"))
    for host in hosts:
        assert host.supervisor.wait(timeout=20 * ctx.patience) == 0
        install(host, ctx.build_dir)
    for host in hosts:
        host.start_supervisor()
    rows.check()


@scenario(**OPTIONS)
def a_group_sends_no_statement_to_an_old_partition(ctx):
    def restart_second(build):
        g[2].stop()
        g[2].supervisor_bin = os.path.join(ctx.directory, "bin", "grizzly-supervisor")
        install(g[2], build)
        g[2].start()

    def problems():
        return [p["code"] for p in g[1].status()["problems"] if "partition 2 " + STEP in p["message"]]

    def is_refused(node, sql, params=None):
        response = g.query(sql, params, node=node)
        return response.code == "REMOTE_ERROR" and "partition 2" in response.message and STEP in response.message

    predecessor = other_build(ctx, "predecessor")
    g = Group(ctx, replicas=1)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id)")
    own, other = (g.keys_of(number, "t", "id") for number in (1, 2))
    g[1].stop()
    restart_second(predecessor)
    g[1].start()
    assert g[1].wait(problems, 20, "the problem") == ["partition_away"]
    for node in "node1", "node2":
        g[1].wait(lambda: is_refused(node, "SELECT count(*) FROM t"), 20, "%s to know the release" % node)
        assert is_refused(node, "INSERT INTO t VALUES (?)", other)
        assert is_refused(node, "INSERT INTO t VALUES (?), (?)", own + other)
    g.ok("INSERT INTO t VALUES (?)", own)

    succeeds(g[1].command("switchover"))
    restart_second(ctx.build_dir)
    for node in "node1", "node2":
        g[1].wait(lambda: not is_refused(node, "SELECT id FROM t"), 20, "%s to see the upgrade" % node)
        assert g.query("SELECT id FROM t", node=node).rows == [own]
    g[1].wait(lambda: not problems(), 20, "the problem to end")
