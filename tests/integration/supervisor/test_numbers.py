"""Node numbers above 31, which inherit the seats of removed nodes."""
import os
import shutil

from support.backups import back_up, info_of, look_into
from support.harness import scenario
from support.host_checks import Rows, await_warning, get, succeeds
from support.hosts import PORT, Hosts
from support.members import address, use_up_first_numbers
from support.peers import Peers
from support.tokens import token_command


def ids(c):
    return [row[0] for row in c.query("SHOW REPLICAS").rows]


def has(c, name):
    return os.path.exists(os.path.join(c.data_dir, name))


@scenario(timeout_s=120)
def one_host_goes_past_node31(c):
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    use_up_first_numbers(c)
    c.ok("REMOVE REPLICA node1")
    c.ok("ADD REPLICA " + address(c, 1))
    assert ids(c) == ["node2", "node3", "node32"] and has(c, "node1.removed") and has(c, "log/node32.log")
    c.query("REMOVE REPLICA node1").must_fail(404, "NOT_FOUND")

    c.ok("ADD REPLICA " + address(c, 31))  # the seats of node33 and node34 are taken
    assert ids(c) == ["node2", "node3", "node32", "node35"]
    c.ok("REMOVE REPLICA node35")
    assert has(c, "node35.removed")

    succeeds(c.command("switchover", "--to", "node32"), "node32 is the master")
    assert c.ok("INSERT INTO t VALUES (2)")["node"] == "node32"
    assert set(get(c, "/nodes").json) == {"node2", "node3", "node32"}
    c.wait(lambda: 'member="node32"' in get(c, "/metrics").text, 20, "the supervisor's metrics")
    succeeds(c.command("scrub"), "node32: intact")
    succeeds(token_command(c, "add", "reader", "--role", "read"), "all 3 nodes")
    succeeds(c.command("events"), "node32", "node35")

    pids = [c.pid(node) for node in ids(c)]
    c.kill("supervisor")
    os.unlink(os.path.join(c.data_dir, "run/supervisor.json"))  # it would name the numbers of the processes
    c.start()
    assert [c.pid(node) for node in ids(c)] == pids
    c.stop()
    c.start()
    assert ids(c) == ["node2", "node3", "node32"]
    c.wait_converged()

    copy = os.path.join(c.ctx.directory, "copy.db")
    back_up(c, copy, "--node", "node32")
    assert info_of(copy)["node"] == "node32"
    assert look_into(copy, "SELECT node FROM _grizzly_members WHERE state = 'voter'") == [(2,), (3,), (32,)]

    c.stop()
    for node in ("node2", "node3"):
        shutil.rmtree(os.path.join(c.data_dir, node))
    back_up(c, copy + ".offline", "--offline")
    assert info_of(copy + ".offline")["node"] == "node32"
    shown = succeeds(c.command("recover", "--accept-loss"), "The best that survives is node32")
    assert "node1 " not in shown
    c.wait_all_up(30)
    assert c.master() == "node32" and c.query("SELECT v FROM t ORDER BY v").rows == [[1], [2]]
    c.stop()


@scenario(start=False, timeout_s=120, long=True)
def node32_is_master_of_hosts_while_node1_returns(ctx):
    hosts = Hosts(ctx, count=4, tls=True).start(3)
    former, heir = hosts[1], hosts[4]
    rows = Rows(hosts)
    use_up_first_numbers(former)
    former.power_off()
    hosts.master()
    hosts.wait(lambda: hosts[2].ok("REMOVE REPLICA node1"), 20, "the removal of node1")
    heir.join(hosts[2])
    assert heir.own_node() == "node32" and heir.node("node32")["http"] == "%s:%d" % (heir.address, PORT + 1)
    hosts.move_master(heir)
    term = heir.status()["term"]
    assert term % 32 == 1
    rows.add(hosts[3])

    # The former node's supervisor has missed the removal, and the master has its seat.
    former.power_on()
    await_warning(former, "this host has no node in the cluster any more")
    former.wait(lambda: has(former, "node1.removed") and former.status()["master"] == "node32", 20, "node1 to retire")
    assert [n["id"] for n in former.status()["nodes"]] == ["node2", "node3", "node32"]
    assert heir.status()["term"] == term
    former.power_off()

    heir.power_off()
    rows.add(hosts.master())
    heir.power_on()
    rows.check()


@scenario(start=False, timeout_s=120)
def a_listed_host_whose_seat_was_inherited_joins_again(ctx):
    hosts = Peers(ctx).start()
    first, second, third = hosts
    rows = Rows(hosts)
    use_up_first_numbers(first, first.identity)
    first.kill_all()
    hosts.wait(lambda: second.ok("REMOVE REPLICA node1"), 20, "the removal of node1")
    hosts.wait(lambda: second.ok("ADD REPLICA '%s:%d'" % (second.identity, PORT + 31)), 20, "node32")
    assert "node32" in ids(second)
    hosts.launch(first)
    hosts.wait(lambda: "node35" in ids(second) and first.are_all_up(), 30, "the first host to join again")
    assert first.own_node() == "node35" and has(first, "node1.removed") and not has(first, "node1")
    hosts.wait(lambda: second.ok("REMOVE REPLICA node32"), 20, "the removal of node32")

    hosts.wipe(third)
    hosts.launch(third)
    hosts.wait_voters(*hosts)
    assert third.own_node() == "node36"
    rows.check()
