"""A replica that is behind says so, and one with a slower disk keeps up."""
import bisect
import concurrent.futures
import os
import pathlib
import signal
import socket
import time

from support import faults
from support.backups import back_up, back_up_in_shell, look_into
from support.harness import scenario
from support.hosts import PORT, Hosts
from support.load import Load

CURRENT_S = 0.25
IMPATIENT = {"query": {"timeout_ms": 5000}}


def assert_current_or_refused(c, node, rows):
    """The command, the route and the shell ask at once, because each may wait for a master until its timeout."""
    def download(path):
        answer = c.client(node, timeout_s=60).request("GET", "/backup")
        pathlib.Path(path).write_bytes(answer.body)
        return answer.http == 200

    ways = {"download": download, "shell": lambda path: back_up_in_shell(c, node, path).returncode == 0,
            "command": lambda path: c.command("backup", "--to", path, "--node", node).returncode == 0}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        paths = {name: os.path.join(c.ctx.directory, "%s-%s.db" % (node, name)) for name in ways}
        for name, succeeded in zip(ways, pool.map(lambda name: ways[name](paths[name]), ways)):
            assert not succeeded or look_into(paths[name], "SELECT v FROM t") == rows, name


def check_stale_read(client, load):
    """A read that the replica serves, or forwards, has every write that was acknowledged 250 ms before it."""
    with load.lock:
        due = bisect.bisect(load.ack_times, time.monotonic() - CURRENT_S)
    count = client.query("SELECT count(*) FROM load", consistency="stale", max_lag_ms=100).rows[0][0]
    assert count >= due, "the read lacks %d writes that are over 250 ms old" % (due - count)


def problem_codes(c):
    return [problem["code"] for problem in c.status()["problems"]]


def add_readonly(hosts, host):
    host.start_supervisor("--standby", "--bind", host.address, "--insecure", "--token-file",
                          os.path.join(hosts[1].data_dir, "token"))
    host.wait(lambda: host.status()["standby"], 20, "the standby")
    hosts[1].wait(lambda: hosts[1].ok("ADD REPLICA %s:%d READONLY" % (host.address, PORT)), 30, "the replica")
    hosts.wait_all_up()
    return host.own_node()


@scenario(start=False, cases={"libnng": ({},), "tcp": ({"replication": {"local": "tcp"}},)})
def a_replica_with_a_slow_disk_shares_its_syncs(ctx, settings):
    c, disk = faults.start(ctx, settings=settings, kind=faults.DiskFaults)
    disk.switch("sync", "delay 40", faults.place(c, "node3"))
    load = Load(c, writers=1, read_every=0)
    reader = c.client("node3", keep_alive=True)
    c.wait(lambda: check_stale_read(reader, load) or disk.hits("sync") >= 50, 30, "50 slow syncs", 0.02)
    load.stop()
    syncs = disk.hits("sync")
    c.wait_converged()
    assert disk.hits("sync") - syncs <= 12, "a backlog of %d syncs" % (disk.hits("sync") - syncs)


@scenario(tsan=True)
def a_replica_that_was_paused_takes_no_old_message_for_news(c):
    """The reads compete with the messages that have waited in its sockets."""
    c.ok("CREATE TABLE t(v)")
    c.wait_converged()
    node = c.replicas()[0]
    pid = c.pid(node)
    supervisor = c.freeze("supervisor")
    c.freeze_pid(pid)
    for _ in range(100):
        c.ok("INSERT INTO t VALUES (randomblob(30000))")
    acknowledged = time.monotonic()
    c.wait(lambda: time.monotonic() > acknowledged + CURRENT_S, 5, "the writes to be old")
    os.kill(pid, signal.SIGCONT)
    c.thaw(supervisor)
    reader = c.client(node, keep_alive=True)
    for _ in range(100):
        assert reader.query("SELECT count(*) FROM t", consistency="stale", max_lag_ms=100).rows == [[100]]


@scenario(start=False, timeout_s=120, long=True)
def a_standby_behind_a_narrow_link_reports_its_lag(ctx):
    hosts = Hosts(ctx, 2).start(1)
    standby = add_readonly(hosts, hosts[2])
    load = Load(hosts[1], writers=1, read_every=0, pause_s=0.02)
    hosts.net.narrow(2, 1000)
    hosts[1].ok("CREATE TABLE large(v); "
                "CREATE TRIGGER enlarge AFTER INSERT ON load BEGIN INSERT INTO large VALUES (randomblob(12000)); END")

    def is_reported():
        check_stale_read(hosts[2].client(standby), load)
        return "node_lagging" in problem_codes(hosts[1]) and hosts[1].node(standby)["lag_ms"] > 2000
    hosts[1].wait(is_reported, 30, "node_lagging", 0.02)
    load.stop()


@scenario(start=False, timeout_s=120)
def a_replica_of_a_deposed_master_serves_no_old_rows_and_no_backup(ctx):
    hosts = Hosts(ctx, 4, settings=IMPATIENT).start(3)
    standby = add_readonly(hosts, hosts[4])
    hosts.move_master(hosts[1])
    hosts[1].ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    hosts.wait_all_up()
    hosts.net.cut([1, 4], [2, 3])
    hosts.master(among=[hosts[2], hosts[3]]).ok("UPDATE t SET v = 2")
    acknowledged = time.monotonic()
    hosts.wait(lambda: time.monotonic() > acknowledged + CURRENT_S, 5, "the write to be old")
    options = {"node": standby, "consistency": "stale", "timeout_ms": 100}
    assert hosts[4].query("SELECT v FROM t", **options).rows == [[1]]
    assert not hosts[4].query("SELECT v FROM t", max_lag_ms=100, **options).ok
    assert hosts[4].node_status(standby)["lag_ms"] >= 250
    assert_current_or_refused(hosts[1], "node1", [(2,)])
    assert_current_or_refused(hosts[4], standby, [(2,)])
    assert hosts[4].client(standby).request("GET", "/backup?noleader").http == 200
    hosts.net.heal()
    hosts.wait_all_up()
    assert hosts[4].query("SELECT v FROM t", max_lag_ms=100, **options).rows == [[2]]


@scenario(start=False, timeout_s=120, long=True)
def a_deposed_async_master_gives_no_backup_despite_its_higher_lsn(ctx):
    hosts = Hosts(ctx, settings={"durability": "async", "lease_ms": 6000, "trust_clocks": True, **IMPATIENT}).start()
    hosts.move_master(hosts[1])
    hosts[1].ok("CREATE TABLE t(v)")
    hosts.wait_all_up()
    for port in [PORT + offset + n for offset in (300, 200, 100) for n in range(4)]:  # all but the HTTP ports
        hosts.net.cut([1], [2, 3], port=port)
    for _ in range(10):
        hosts[1].ok("INSERT INTO t VALUES (1)")
    master = hosts.master(among=[hosts[2], hosts[3]])
    master.ok("INSERT INTO t VALUES (2)")
    assert_current_or_refused(hosts[1], "node1", [(2,)])


@scenario(start=False, timeout_s=120)
def a_refused_replica_says_so_and_does_not_take_its_lsn_for_the_masters(ctx):
    hosts = Hosts(ctx, settings={"durability": "async", "lease_ms": 6000, "trust_clocks": True, **IMPATIENT}).start()
    old = hosts.master()
    node = old.own_node()
    old.ok("CREATE TABLE t(v)")
    old.wait_converged()
    hosts.isolate(old)
    for _ in range(5):
        old.ok("INSERT INTO t VALUES ('undone')")
    lsn = hosts.master(among=hosts.others(old)).ok("INSERT INTO t VALUES ('kept')")["lsn"]
    hosts.net.heal()
    hosts.wait(lambda: "A replica is refused" in old.command("status").stdout, 30, "status to name the refusal")
    answer = hosts.wait(lambda: old.ok("SELECT v FROM t", node=node, consistency="session", min_lsn=lsn), 20, "a read")
    assert answer["rows"] == [["kept"]], answer
    assert old.query("SELECT DISTINCT v FROM t", node=node, consistency="stale").rows == [["undone"]]
    assert_current_or_refused(old, node, [("kept",)])


@scenario(start=False, timeout_s=120, long=True)
def a_distant_standby_is_up_and_the_source_of_its_own_backups(ctx):
    hosts = Hosts(ctx, 2).start(1)
    standby = add_readonly(hosts, hosts[2])
    hosts.set_distance(hosts[2], 300)
    hosts[1].ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    hosts.wait(lambda: hosts[2].node_status(standby)["lag_ms"] >= 300, 20, "the round trip to show")
    hosts.wait_all_up()
    path = os.path.join(ctx.directory, "backup.db")
    done = back_up(hosts[2], path)
    assert "from host " + hosts[2].address in done.stdout and done.stderr == "", done
    assert look_into(path, "SELECT v FROM t") == [(1,)]


@scenario(start=False)
def without_a_quorum_after_a_crash_a_checkpoint_is_not_current(ctx):
    c = ctx.cluster(settings={"durability": "all", **IMPATIENT})
    c.start()
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    path = os.path.join(ctx.directory, "backup.db")
    assert back_up(c, path).stderr == "" and look_into(path, "SELECT v FROM t") == [(1,)]
    c.kill_all()
    blocker = socket.create_server((c.address, c.port + 3))  # node3 cannot start
    c.start_supervisor()
    replica = c.wait(lambda: next((n["id"] for n in c.status()["nodes"]
                                   if n["role"] == "replica" and n["links"]["records"]), None), 20, "a stream")
    c.wait(lambda: c.node(replica)["lag_ms"] > 500, 20, "the replica's lag")
    assert c.node(replica)["state"] == "catching-up"
    assert not c.query("SELECT 1", node=replica, consistency="stale", max_lag_ms=100, timeout_ms=100).ok
    assert_current_or_refused(c, replica, [(1,)])
    blocker.close()
