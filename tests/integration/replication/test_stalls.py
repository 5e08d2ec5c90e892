"""A write that reaches no quorum does not block the others for good, and is never hidden."""
import socket
import subprocess
import threading

from support import network
from support.cluster import Skip
from support.disk_space import small_disk
from support.harness import scenario
from support.hosts import Hosts
from support.metrics import metrics

MIB = 1 << 20
SMALL_LOG = {"store": {"segment_size_bytes": MIB, "checkpoint_bytes": 2 * MIB, "low_space_bytes": MIB}}
INSERT = "INSERT INTO t VALUES (randomblob(%d))"


def critical(c):
    return {p["code"]: p["message"] for p in c.status()["problems"] if p["severity"] == "critical"}


def with_small_replicas(ctx):
    c = ctx.cluster(settings={**SMALL_LOG, "commit_timeout_ms": 1000 * ctx.slow})
    for node in "node2", "node3":
        small_disk(ctx, c, node, 24)
    return c


def log_a_large_write(c):
    c.wait(lambda: c.command("switchover", "--to", "node1").returncode == 0, 20, "node1 to be master")
    c.wait(lambda: c.ok("CREATE TABLE IF NOT EXISTS t(v)"), 20, "the table")
    c.query(INSERT % (30 * MIB)).must_fail(503, "NO_QUORUM")


@scenario(start=False)
def a_master_whose_write_fits_on_no_replica_is_replaced(ctx):
    c = with_small_replicas(ctx)
    c.start()
    log_a_large_write(c)
    c.wait(lambda: c.status()["master"] not in (None, "node1"), 20, "a successor")
    c.wait(lambda: c.ok(INSERT % 1, request_id="small"), 20, "a write")
    assert "disks had no space" in c.node("node1")["unfit"]
    c.wait(lambda: c.node("node1")["salvage"], 20, "the write to be salvaged")
    c.wait_converged()
    assert c.query("SELECT length(v) FROM t").rows == [[1]]
    c.wait(lambda: not any(n.get("lacks_space") for n in c.status()["nodes"]), 20, "the replicas to be content")


@scenario(start=False, long=True, timeout_s=120)
def a_write_that_reaches_no_quorum_is_a_critical_problem(ctx):
    """node3 cannot start, so no other master could be elected without the write."""
    c = with_small_replicas(ctx)
    with socket.create_server((c.address, c.port + 3)):
        c.start(all_up=False)
        log_a_large_write(c)
        message = c.wait(lambda: critical(c).get("write_stalled"), 30, "write_stalled")
        c.wait(lambda: list(metrics(c, "node2")["grizzly_write_stalled"].values()) == [1], 10, "the metric")
        subprocess.run(["mount", "-o", "remount,size=128m", c.data_dir + "/node2"], check=True)
        c.wait(lambda: c.ok(INSERT % 1), 30, "a write")
    assert "missing on node2 (no space for it), node3" in message, message
    c.wait(lambda: not critical(c), 10, "the problem to end")


@scenario(start=False, long=True, timeout_s=120)
def writes_above_the_limit_of_the_log_commit_over_a_narrow_link_without_a_problem(ctx):
    """The transfer takes longer than a stalled record is waited for."""
    hosts = Hosts(ctx, settings={**SMALL_LOG, "log": {"keep_bytes": MIB, "max_bytes": 8 * MIB},
                                 "commit_timeout_ms": 60000, "lease_ms": 2000}).start()
    hosts.move_master(hosts[1])
    master, answers = hosts[1], []
    master.ok("CREATE TABLE t(v)")
    term, lsn = master.status()["term"], master.node("node1")["applied_lsn"]
    try:
        hosts.net.throttle(1, 12000)
    except network.Unavailable as e:
        raise Skip(str(e))
    writers = [threading.Thread(target=lambda size=size: answers.append(
        master.client(timeout_s=70).query(INSERT % size, timeout_ms=60000))) for size in (9 * MIB, 400000)]
    writers[0].start()
    master.wait(lambda: master.node("node1")["applied_lsn"] > lsn, 20, "the large record")
    writers[1].start()

    def have_ended():
        assert not critical(master), critical(master)
        return len(answers) == 2
    master.wait(have_ended, 60, "both writes")
    assert all(answer.ok for answer in answers) and master.status()["term"] == term
