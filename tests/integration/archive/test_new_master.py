"""A working archive gets no gap from a master that has just received a snapshot, or from a very large write."""
import os
import threading

from support import faults
from support.backups import back_up, restored
from support.harness import scenario
from support.members import address
from support.snapshots import SMALL_LOG, trim


def start(ctx, kind):
    """Returns a cluster with a trimmed log, whose archiver waits for an hour unless it is told otherwise."""
    archive = os.path.join(os.path.realpath(ctx.directory), "archive")
    c, disk = faults.start(ctx, 2, {**SMALL_LOG, "archive": {"dir": archive, "interval_ms": 3600000}}, kind)
    back_up(c, os.path.join(ctx.directory, "base.db"))
    trim(c)
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
    return c, disk, archive


def check_archive(c, archive):
    assert c.master() == "node4" and c.node_status("node4")["first_lsn"] > 2
    c.ok("INSERT INTO t VALUES (2)")
    c.stop()
    copy, _ = restored(c, os.path.join(c.ctx.directory, "base.db"), "--archive", archive, "--to-end", replicas=0)
    assert copy.query("SELECT v FROM t").rows == [[1], [2]]


@scenario(start=False)
def a_switchover_to_a_new_node_leaves_the_archive_whole(ctx):
    c, _, archive = start(ctx, faults.DiskFaults)
    c.command("add-replica", address(c, 4)).check_returncode()
    c.command("switchover", "--to", "node4").check_returncode()
    check_archive(c, archive)


@scenario(start=False, long=True, timeout_s=120)
def a_switchover_waits_for_an_archive_that_is_behind(ctx):
    c, disk, archive = start(ctx, faults.Faults)
    disk.fail("open", archive)
    c.command("add-replica", address(c, 4)).check_returncode()
    refusal = c.command("switchover", "--to", "node4")
    assert refusal.returncode == 1 and "would get a gap" in refusal.stderr, refusal
    waiting = threading.Thread(target=c.command, args=("switchover", "--to", "node4"))
    waiting.start()
    c.wait(lambda: c.status()["switchover"], 10, "the switchover to wait")
    disk.off("open")
    waiting.join()
    check_archive(c, archive)


@scenario(start=False)
def writes_above_the_limit_of_the_log_leave_the_archive_whole(ctx):
    archive = os.path.join(os.path.realpath(ctx.directory), "archive")
    c = ctx.cluster(replicas=0, settings={"store": {"segment_size_bytes": 1 << 20, "checkpoint_bytes": 2 << 20},
                                          "log": {"keep_bytes": 1 << 20, "max_bytes": 8 << 20},
                                          "archive": {"dir": archive, "interval_ms": 3600000}})
    c.start()
    back_up(c, os.path.join(ctx.directory, "base.db"))
    c.ok("CREATE TABLE t(v)")
    for _ in range(3):
        oldest_lsn = c.node_status("node1")["committed_lsn"] + 1
        for size in [300000] * 8 + [9 << 20, 1]:
            c.ok("INSERT INTO t VALUES (randomblob(%d))" % size)
        c.wait(lambda: c.node_status("node1")["first_lsn"] > oldest_lsn, 20, "the log to be trimmed")
    c.stop()
    copy, _ = restored(c, os.path.join(ctx.directory, "base.db"), "--archive", archive, "--to-end", replicas=0)
    assert copy.query("SELECT count(*) FROM t").rows == [[30]]
