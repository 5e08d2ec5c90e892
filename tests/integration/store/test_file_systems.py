"""File systems on which overwriting needs space, fallocate() occupies none, or statvfs() does not show the limit."""
import errno
import itertools
import os
import pathlib
import shutil
import subprocess

from support.disk_space import btrfs_disk, mount_volume, small_disk
from support.faults import Faults, place
from support.harness import scenario

MIB = 1 << 20
SMALL = {"store": {"segment_size_bytes": MIB, "checkpoint_bytes": MIB, "low_space_bytes": 4 * MIB}}
TABLE = "CREATE TABLE t(v); INSERT INTO t SELECT randomblob(3000) FROM generate_series(1, 100)"
UPDATE = "UPDATE t SET v = randomblob(3000)"


def run(*words):
    subprocess.run(words, capture_output=True, check=True)


def fill_to_last_block(ballast):
    """A sync frees the blocks that were overwritten, and makes the next store to a mapped page need a block."""
    with open(ballast, "ab", buffering=0) as f:
        for size in MIB, 65536, 4096, 4096:
            run("sync", "-f", ballast)
            try:
                while True:
                    f.write(bytes(size))
            except OSError as e:
                assert e.errno == errno.ENOSPC


def wait_for_reserves(c):
    c.wait(lambda: sum(path.stat().st_size for path in pathlib.Path(c.data_dir).glob("**/reserve/*")) == 16 * MIB, 30,
           "the reserves of three nodes and the supervisor")


@scenario(start=False, timeout_s=180, long=True, cases={"copy_on_write": ("-C",), "overwriting": ("+C",)})
def masters_are_elected_on_a_full_btrfs_with(ctx, attribute):
    c = ctx.cluster(settings=SMALL)
    btrfs_disk(ctx, c, 128)
    run("chattr", attribute, c.data_dir)
    c.start().ok(TABLE)
    wait_for_reserves(c)
    ballast, rows = os.path.join(c.data_dir, "ballast"), 100
    for _ in range(3):
        fill_to_last_block(ballast)
        rows += c.query("INSERT INTO t VALUES (1)", timeout_ms=2000).ok
        term, old = c.status()["term"], c.master()
        others = {node: c.pid(node) for node in c.replicas()}
        c.kill(old)
        c.wait(lambda: c.status()["term"] > term and c.status()["master"], 30, "a new master")
        assert c.wait(lambda: c.query("SELECT count(*) FROM t").value, 30, "a linearizable read") >= rows
        c.wait(lambda: c.node(old)["term"] == c.status()["term"], 30, "the former master to return")
        assert {node: c.pid(node) for node in others} == others
    os.unlink(ballast)
    run("sync", "-f", c.data_dir)
    c.wait(lambda: c.ok(UPDATE), 30, "a write")
    c.wait_converged(30)
    wait_for_reserves(c)


@scenario(start=False)
def a_restarted_node_takes_the_space_for_its_sockets_from_the_reserve(ctx):
    """A btrfs refuses a new file only at times, but a tmpfs without inodes always does."""
    c = ctx.cluster(replicas=0)
    mount_volume(ctx, c.data_dir, 256)
    run("mount", "-o", "remount,nr_inodes=200", c.data_dir)
    c.write_config()
    c.start().ok(TABLE)
    data = pathlib.Path(c.data_dir)
    (data / "reserve").mkdir()
    for number in range(16):
        (data / "reserve" / str(number)).touch()
    pid = c.pid("node1")
    for path in data.glob("run/node1.*"):
        if path.is_socket():
            path.rename(path.with_name("old-" + path.name))
    try:
        for number in itertools.count():
            (data / ("ballast%d" % number)).touch()
    except OSError as e:
        assert e.errno == errno.ENOSPC
    c.kill("node1")
    c.wait(lambda: c.pid("node1") != pid and c.query("SELECT count(*) FROM t").value == 100, 20, "the node to serve")


@scenario(replicas=0)
def a_node_survives_a_failed_store_to_its_commit_mark(c):
    """A store beyond the end of a mapped file raises the same signal as one on a full disk."""
    mark, pid = pathlib.Path(c.data_dir, "node1", "committed"), c.pid("node1")
    size = mark.stat().st_size
    os.truncate(mark, 0)
    c.ok(TABLE)
    os.truncate(mark, size)
    lsn = c.ok(UPDATE)["lsn"]
    assert lsn.to_bytes(8, "little") in mark.read_bytes() and c.pid("node1") == pid


@scenario(start=False)
def a_partition_is_marked_once_its_disk_has_room_again(ctx):
    faults = Faults(ctx)
    c = faults.prepare(ctx.cluster(replicas=0)).start()
    meta = pathlib.Path(place(c, "node1/store.meta"))
    c.ok("CREATE TABLE t(k INTEGER PRIMARY KEY)")
    faults.fail("write", str(meta), errno.ENOSPC)
    c.ok("ALTER TABLE t PARTITION BY (k)")
    faults.wait_hit("write", 8)  # more attempts than the partition's own first writes cause
    faults.off("write")
    c.wait(lambda: b"GzM1\2\0" in meta.read_bytes(), 20, "the format of a partition")


@scenario(start=False, timeout_s=180, long=True)
def old_log_gives_way_under_a_quota(ctx):
    c = ctx.cluster(settings=SMALL)
    btrfs_disk(ctx, c, 512)
    run("btrfs", "quota", "enable", c.data_dir)
    run("btrfs", "quota", "rescan", "-w", c.data_dir)
    run("btrfs", "qgroup", "limit", "64M", c.data_dir)
    c.start().ok(TABLE)
    for _ in range(120):
        c.wait(lambda: c.ok(UPDATE), 30, "a write")
    c.wait_converged(30)


@scenario(start=False, cases={"a_quota": (errno.EDQUOT,), "a_full_disk": (errno.ENOSPC,)})
def old_log_is_trimmed_after_the_error_of(ctx, number):
    faults = Faults(ctx)
    c = faults.prepare(ctx.cluster(replicas=0, settings=SMALL)).start()
    c.ok(TABLE)
    for _ in range(10):
        c.ok(UPDATE)
    assert c.node_status("node1")["first_lsn"] == 1
    faults.fail("write", place(c, "node1/wal"), number)
    c.query(UPDATE).must_fail(500, "INTERNAL")
    c.wait(lambda: c.node_status("node1")["first_lsn"] > 1, 20, "the log to be trimmed")
    faults.off("write")
    c.wait(lambda: c.ok(UPDATE), 20, "a write")


@scenario(start=False, timeout_s=120, long=True)
def a_large_write_gets_space_where_fallocate_occupies_none(ctx):
    faults = Faults(ctx)
    faults.switch("sparse", "on", "-")
    c = faults.prepare(ctx.cluster(replicas=0, settings=SMALL))
    small_disk(ctx, c, "node1", 128)
    c.start().ok(TABLE)
    while shutil.disk_usage(place(c, "node1")).free > 30 * MIB:
        c.ok(UPDATE)
    c.ok("INSERT INTO t SELECT randomblob(3000) FROM generate_series(1, 8000)", timeout_ms=60000)
    assert faults.hits("sparse") > 0
