"""Old log gives way before a write fails, and space comes back without an operator."""
import os
import re
import shutil

from support.disk_space import small_disk
from support.harness import scenario

MIB = 1 << 20
SMALL = {"store": {"segment_size_bytes": MIB, "low_space_bytes": 4 * MIB}}  # which makes a headroom of 16 MiB
DEFAULTS = {"store": {"segment_size_bytes": 16 * MIB}}


def start(ctx, size_mb, rows=100, **options):
    """All nodes share one small volume."""
    c = ctx.cluster(**{"settings": SMALL, **options})
    small_disk(ctx, c, "", size_mb)
    c.write_config()
    c.start()
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE large(v)")
    insert(c, "t", rows)
    return c


def insert(c, table, pages):
    c.ok("WITH s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ?) "
         "INSERT INTO %s(v) SELECT randomblob(3000) FROM s" % table, [pages], timeout_ms=60000)


def update(c, times):
    for _ in range(times):
        c.ok("UPDATE t SET v = randomblob(3000)", timeout_ms=60000)


def occupy(c, free_bytes=2 * MIB):
    """Takes the free space at once, as another program could."""
    path = os.path.join(c.data_dir, "ballast")
    with open(path, "wb") as f:
        os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(c.data_dir).free - free_bytes)
    return path


def log_size(c):
    return c.node_status("node1")["wal_size_bytes"]


def problems(c):
    return {p["code"]: p["message"] for p in c.status()["problems"]}


@scenario(start=False, long=True, timeout_s=300)
def a_small_database_outlasts_its_log_with_default_settings(ctx):
    c = start(ctx, 512, rows=1000, settings=DEFAULTS)
    update(c, 150)
    c.wait_converged()
    c.wait(lambda: not problems(c), 30, "no problem")


@scenario(start=False)
def the_log_stays_while_there_is_room_and_then_gives_way(ctx):
    c = start(ctx, 48)
    update(c, 10)
    assert c.node_status("node1")["first_lsn"] == 1
    update(c, 50)
    c.wait_converged()


@scenario(start=False, long=True)
def a_replica_that_is_away_does_not_fill_the_disk(ctx):
    c = start(ctx, 48, settings=dict(SMALL, heartbeat={"interval_ms": 1000, "misses": 100}))
    pid = c.freeze(c.replicas()[0])
    update(c, 150)
    c.thaw(pid)
    c.wait_all_up(60)
    c.wait_converged(60)


@scenario(start=False, timeout_s=120)
def a_slow_download_does_not_fill_the_disk(ctx):
    c = start(ctx, 32, replicas=0)
    with c.open_query("SELECT a.v FROM t a, t b", timeout_ms=300000) as download:
        assert download.recv(12) == b"HTTP/1.1 200"
        update(c, 120)


@scenario(start=False, long=True, timeout_s=120)
def all_nodes_make_room_for_one_large_write(ctx):
    c = start(ctx, 256)
    update(c, 170)
    c.wait_converged(60)
    while shutil.disk_usage(c.data_dir).free >= 30 * MIB:
        update(c, 1)
    insert(c, "large", 8000)
    update(c, 10)
    c.wait_converged(60)


@scenario(start=False)
def a_large_record_does_not_stay_as_the_end_of_the_log(ctx):
    c = start(ctx, 32, replicas=0)
    insert(c, "large", 3300)
    c.wait(lambda: log_size(c) <= 3 * MIB, 30, "the large record to go")
    c.kill_all()
    c.start()
    assert c.query("SELECT count(*) FROM large").value == 3300
    update(c, 1)


@scenario(start=False, long=True, timeout_s=120)
def nodes_take_turns_if_the_disk_has_room_for_one_checkpoint(ctx):
    c = start(ctx, 170)
    c.ok("START FEED")
    insert(c, "large", 2000)
    c.wait_converged()
    oldest = c.query("SHOW FEED").rows[0][1]
    c.kill_all()
    ballast = occupy(c, 20 * MIB)
    c.start()
    c.wait(lambda: all(c.node_status("node%d" % n)["wal_size_bytes"] <= 3 * MIB for n in (1, 2, 3)), 60, "short logs")
    os.unlink(ballast)
    c.kill(c.master())
    c.wait_writable()
    assert c.query("SHOW FEED").rows[0][1] == oldest
    c.wait_converged()
    occupy(c, 6 * MIB)
    c.wait(lambda: re.search("change feed: .*largest: ballast", problems(c).get("disk_filling", "")), 30, "a warning")


@scenario(start=False)
def the_log_gives_way_to_another_program_and_at_the_start(ctx):
    c = start(ctx, 48, replicas=0)
    update(c, 40)
    ballast = occupy(c)
    update(c, 10)
    os.unlink(ballast)
    update(c, 40)
    c.kill_all()
    occupy(c)
    c.start()
    update(c, 10)


@scenario(start=False)
def the_archive_keeps_its_log_and_a_warning_names_it(ctx):
    archive = os.path.join(ctx.directory, "archive")
    c = start(ctx, 32, replicas=0, settings=dict(SMALL, archive={"dir": archive, "interval_ms": 50}))
    c.wait(lambda: c.node_status("node1")["archive"]["archived_lsn"] == c.node_status("node1")["committed_lsn"], 30,
           "the archive")
    os.rename(archive, archive + ".away")
    open(archive, "w").close()
    while shutil.disk_usage(c.data_dir).free > 10 * MIB:
        update(c, 1)
    c.wait(lambda: "kept for the archive" in problems(c).get("disk_filling", ""), 30, "a warning")
    assert "disk_low" not in problems(c)
    c.wait(lambda: not c.query("UPDATE t SET v = randomblob(3000)").ok, 30, "a full disk")
    c.stop(code=1)
    os.unlink(archive)
    os.rename(archive + ".away", archive)
    c.start()
    c.wait(lambda: log_size(c) < 16 * MIB and not problems(c), 30, "an archive without a gap")
    update(c, 1)


@scenario(replicas=0, settings=SMALL)
def lowering_keep_bytes_frees_space_without_a_write(c):
    c.ok("CREATE TABLE t(v)")
    insert(c, "t", 100)
    update(c, 20)
    c.kill_all()
    c.config["log"] = {"keep_bytes": 2 * MIB}
    c.write_config()
    c.start()
    c.wait(lambda: log_size(c) <= 3 * MIB, 30, "a shorter log")


@scenario(settings={"store": {"checkpoint_bytes": MIB}})
def vacuum_shrinks_the_file_of_every_node(c):
    def sizes():
        return [os.path.getsize(os.path.join(c.data_dir, "node%d" % n, "main.db")) for n in (1, 2, 3)]
    c.ok("CREATE TABLE t(v)")
    insert(c, "t", 1000)
    c.wait(lambda: min(sizes()) > 3 * MIB, 30, "a checkpoint")
    c.ok("DELETE FROM t")
    assert "run VACUUM" in c.ok("PRAGMA incremental_vacuum")["message"]
    c.ok("VACUUM")
    c.wait(lambda: max(sizes()) < MIB, 30, "smaller files")
