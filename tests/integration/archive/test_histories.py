"""A rolled-back disk, a copied directory or a restore drill never hides what a cluster has archived."""
import os
import shutil

from support.backups import back_up, look_into
from support.buckets import Archive, await_backup, insert
from support.group import Group
from support.harness import scenario
from support.s3_mock import S3Mock

CONFLICT = "another history"


def copy_of(c, without=("directory.id",)):
    """Copies a stopped cluster, and gives the copy other ports. By default it passes for the original, as a disk's
    snapshot does."""
    copy = c.ctx.cluster(replicas=c.replica_count, settings={k: v for k, v in c.config.items() if k != "http_port"})
    shutil.copytree(c.data_dir, copy.data_dir, dirs_exist_ok=True,
                    ignore=shutil.ignore_patterns("run", "cluster.json", *without))
    return copy


def snapshot_of(c):
    """Copies a cluster while it runs."""
    pids = [c.pid("node1"), c.supervisor.pid]
    for pid in reversed(pids):
        c.freeze_pid(pid)
    copy = copy_of(c)
    for pid in pids:
        c.thaw(pid)
    return copy


def archive_of(c):
    return c.node_status(c.master())["archive"]


def await_refusal(c):
    c.wait(lambda: CONFLICT in archive_of(c).get("error", ""), 30, "the archiver to refuse")


@scenario(start=False, cases={"quorum": ("quorum",), "async": ("async",)}, timeout_s=120)
def an_old_disk_leaves_the_bucket_alone(ctx, durability):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started(durability=durability, store={"segment_size_bytes": 1 << 20, "checkpoint_bytes": 1 << 20},
                  log={"keep_bytes": 2 << 20, "max_bytes": 8 << 20})
    insert(c, 0)
    c.stop()
    old = copy_of(c)
    last = insert(c.start(), 1)
    c.stop()
    objects = dict(s3.objects)
    s3.fail(403)  # so the old disk is in a later term when it first sees the archive
    old.start().stop(code=1)
    s3.heal()
    await_refusal(old.start())
    old.wait(lambda: old.ok("UPDATE t SET v = randomblob(500000)") and old.node_status("node1")["first_lsn"] > last + 1,
             30, "the log to be trimmed")
    assert CONFLICT in old.stop(code=1)
    await_refusal(old.start())
    assert CONFLICT in a.back_up(old, code=1, keep_ms=1000) and CONFLICT in old.node_status("node1")["backup_error"]
    assert CONFLICT in a.run("backup", "--data-dir", old.data_dir, "--all-partitions", "--to", a.url, code=1)
    assert s3.objects == objects and a.rows() == [0, 1]

    with s3.lock:
        s3.objects.clear()
    insert(old, 2)
    await_backup(old, last)
    assert a.rows() == [0, 2] and "error" not in archive_of(old)


@scenario(start=False)
def a_copied_directory_leaves_the_bucket_alone_until_it_is_confirmed(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started()
    last = insert(c, 0)
    c.stop()
    objects, copy = dict(s3.objects), copy_of(c, without=())
    copy.start().ok("INSERT INTO t VALUES (1, 1)")
    copy.wait(lambda: "directory_copied" in [p["code"] for p in copy.status()["problems"]], 20, "the problem")
    for words in (["archive", "backup"], ["archive", "cut"], ["archive", "verify"],
                  ["backup", "--all-partitions", "--to", a.url]):
        assert "directory.id" in a.run(*words, "--data-dir", copy.data_dir, code=1)
    assert "was copied" in copy.stop(code=1) and s3.objects == objects

    copy.start()
    os.unlink(os.path.join(copy.data_dir, "directory.id"))
    insert(copy, 2)
    await_backup(copy, 1)
    assert a.rows() == [0, 1, 2] and archive_of(copy)["archived_lsn"] > last


@scenario(start=False, cases={"copy_first": (True,), "copy_second": (False,)})
def the_first_history_keeps_a_directory(ctx, copy_is_first):
    archive, backup, restored = (os.path.join(ctx.directory, name) for name in ("archive", "backup.db", "restored"))
    c = ctx.cluster(replicas=0, settings={"archive": {"dir": archive, "interval_ms": 20}}).start()
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    back_up(c, backup)
    insert(c, 0)
    first, second = (snapshot_of(c).start(), c) if copy_is_first else (c, snapshot_of(c))
    insert(first, 1)
    (second if copy_is_first else second.start()).ok("INSERT INTO t VALUES (2, 2)")
    await_refusal(second)
    done = c.command("restore", "--from", backup, "--archive", archive, "--to-end", "--data-dir", restored)
    assert look_into(os.path.join(restored, "node1", "main.db"), "SELECT n FROM t") == [(0,), (1,)], done


@scenario(start=False)
def a_cluster_reports_a_copy_that_reached_the_bucket_first(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started()
    insert(c, 0)
    insert(snapshot_of(c).start(), 1)
    assert CONFLICT in a.run("archive", "backup", "--data-dir", c.data_dir, "--if-needed", code=1)
    c.ok("INSERT INTO t VALUES (2, 2)")
    await_refusal(c)


@scenario(start=False, timeout_s=120)
def no_cut_includes_a_partition_with_an_old_disk(ctx):
    a = Archive(ctx, S3Mock(ctx))
    g = Group(ctx, partitions=1, settings={"archive": dict(a.settings)})
    second, = g.start_empty()
    g.add(second)
    g.wait_unlocked()
    second.stop()
    old = copy_of(second)
    for _ in range(2):
        a.back_up(second.start())
        second.stop()
    shutil.rmtree(second.data_dir)
    shutil.copytree(old.data_dir, second.data_dir)
    second.write_config()
    await_refusal(second.start())
    g[1].wait(lambda: "partition 2: the archive holds" in a.run("archive", "cut", "--data-dir", g[1].data_dir, code=1),
              60, "the cut to fail")


@scenario(start=False, timeout_s=120)
def recover_overrides_the_records_that_it_gives_up(ctx):
    a = Archive(ctx, S3Mock(ctx))
    c = ctx.cluster(settings={"archive": a.settings}).start()
    await_backup(c, 1)
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    c.wait_converged()
    c.stop()
    old = copy_of(c)
    insert(c.start(), 1)
    c.stop()
    for node in ("node1", "node2", "node3"):
        shutil.rmtree(os.path.join(c.data_dir, node))
    shutil.move(os.path.join(old.data_dir, "node1"), c.data_dir)
    assert c.command("recover", "--accept-loss").returncode == 0
    assert c.command("stop").returncode == 0
    insert(c.start(), 2)
    assert a.rows() == [2] and "two histories" in a.restore()
