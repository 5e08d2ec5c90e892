"""A group is restored from its bucket to any moment, and a lost partition is restored alone and rejoins."""
import contextlib
import glob
import json
import os
import pathlib
import shutil
import time

from support.backups import ACCOUNTS, EACH, Transfers, back_up, look_into, open_bank, restore
from support.buckets import Archive, await_backup
from support.group import Group
from support.harness import scenario
from support.held_moves import HeldGroup
from support.recovery import AS_A_SNAPSHOT
from support.s3_mock import S3Mock

TOTAL = "SELECT sum(balance), count(*) FROM bank"
ADD_ONE = "UPDATE bank SET balance = balance + 1"


def total(added):
    return [[ACCOUNTS * (EACH + added), ACCOUNTS]]


def token_of(g):
    return "--token-file", os.path.join(g[1].data_dir, "token")


def start_bank(ctx, a):
    g = Group(ctx, partitions=1, settings={"archive": dict(a.settings)})
    open_bank(g, is_partitioned=True)
    return g


def grow(g, a, folder):
    c = a.cluster()
    shutil.copy(token_of(g)[1], c.data_dir)
    pathlib.Path(c.data_dir, "partition").write_text(str(folder))
    await_backup(c.start(), 1)
    g.add(c)


def await_archives(*clusters):
    for c in clusters:
        lsn = c.node_status("node1")["committed_lsn"]
        c.wait(lambda: c.node_status("node1")["archive"]["archived_lsn"] >= lsn, 30, "the archive")


def restored_total(a, *options):
    """Returns the rows of TOTAL in the restored group, and its number of partitions."""
    first = a.ctx.cluster(replicas=0)
    a.restore("--http-port", first.port, *options)
    clusters = [first] + [a.ctx.cluster(replicas=0, port=first.port + 10, data_dir=first.data_dir + ".unused")
                          for _ in glob.glob(a.directory + "/partition2")]
    for c, folder in zip(clusters, ("", "/partition2")):
        c.data_dir = a.directory + folder
        c.start_supervisor()
    for c in clusters:
        c.wait_ready()
    clusters[-1].ok("UPDATE bank SET pad = NULL")
    rows = first.query(TOTAL).rows
    for c in clusters:
        c.stop()
    return rows, len(clusters)


@scenario(start=False, timeout_s=180, long=True)
def a_group_is_restored_to_any_moment(ctx):
    s3, key = S3Mock(ctx), pathlib.Path(ctx.directory, "key")
    key.write_text("5a" * 32)
    a = Archive(ctx, s3, key_file=str(key))
    g = start_bank(ctx, a)
    alone = time.time()
    grow(g, a, 5)  # The folder differs from the number, as after REMOVE and ADD.
    transfers = Transfers(g[1], clients=2)
    try:
        g.ok("REBALANCE PARTITIONS")
        moving = time.time()
        g.wait_balanced()
    finally:
        transfers.stop()
    g.ok(ADD_ONE)
    between = time.time()
    g.ok(ADD_ONE)
    g.wait_unlocked()
    await_archives(g[1], g[2])
    assert restored_total(a, "--to-time", alone) == (total(0), 1)
    assert restored_total(a, "--to-time", moving) == (total(0), 2)
    assert restored_total(a, "--to-time", between) == (total(1), 2)
    assert "of partition 2" in a.run("archive", "verify")
    assert "bytes) of partition 1" in a.run("archive", "verify", "--data-dir", g[2].data_dir)
    assert [c["folder"] for c in json.loads(a.run("archive", "list", "--json"))["partitions"]] == [5]
    assert not s3.names("/cuts/")

    s3.fail(503, "PUT", "partition5/")
    g.ok(ADD_ONE)
    g.wait_unlocked()
    g.ok("VACUUM")
    lsn = g.ok("CREATE TABLE later(n)")["lsn"]
    with a.popen("archive", "backup", "--data-dir", g[1].data_dir) as backup:  # It waits in vain to record a cut.
        g[1].wait(lambda: any(b["lsn"] >= lsn for b in a.clusters()[0]["backups"]), 60, "a backup that is too new")
        backup.kill()
    await_archives(g[1])
    assert "partition 2 is short" in a.refusal("--to-time", time.time())
    s3.fail(403, "LIST", "/cuts/", times=2)
    assert "HTTP 403" in a.refusal(code=2)  # It must not make the restore step back to a recorded cut.
    assert "partition 2 is short" in a.restore()
    for c in g.clusters.values():
        c.kill_all()
    s3.heal()

    # The first host already archives to the bucket when the second one restores.
    hosts = [a.cluster(), a.cluster()]
    for number, c in enumerate(hosts, 1):
        done = restore(c, a.url, "--partition", str(number), *token_of(g),
                       "--partitions-at", ",".join("127.0.0.1:%d" % h.port for h in hosts))
        assert done.returncode == 0, done.stderr
        await_backup(c.start(), 1)
        assert number == 2 or "partition 2: its archive is missing" in a.run("archive", "verify", code=1)
    assert hosts[0].query(TOTAL).rows == total(2)
    hosts[0].ok("REMOVE PARTITION 2")
    hosts[0].wait(lambda: len(hosts[0].query("SHOW PARTITIONS").rows) == 1, 30, "the removal")
    await_archives(hosts[0])
    a.restore()
    assert look_into(a.directory + "/node1/main.db", TOTAL) == [tuple(total(2)[0])]


@scenario(start=False, timeout_s=180, long=True)
def a_lost_partition_is_restored_alone_and_rejoins(ctx):
    a = Archive(ctx, S3Mock(ctx))
    g = start_bank(ctx, a)
    grow(g, a, 2)
    g.rebalance()
    too_old, old = (os.path.join(ctx.directory, name) for name in ("too_old.db", "old.db"))
    back_up(g[2], too_old, "--partition", "2")
    g.ok("CREATE TABLE rates(n); ALTER TABLE rates COPY TO ALL PARTITIONS; INSERT INTO rates VALUES (1), (2);"
         "CREATE TABLE notes(id INTEGER PRIMARY KEY, k INTEGER); ALTER TABLE notes PARTITION BY (k)")
    back_up(g[2], old, "--partition", "2")
    note = "INSERT INTO notes(k) VALUES (%d) RETURNING id" % g.keys_of(2, "notes", "k")[0]
    lost_id = g.query(note).value
    g.ok("DELETE FROM rates WHERE n = 1; INSERT INTO rates VALUES (3)")

    def start_copy(c, number, *source):
        done = restore(c, *source, *token_of(g))
        assert done.returncode == 0, done.stderr
        g.clusters[number] = c.start()
        return "ALTER PARTITION %d ADDRESS 127.0.0.1:%d" % (number, c.port)

    original = g[2]
    alter = start_copy(ctx.cluster(replicas=0), 2, too_old)
    assert "lacks a change of the schema" in g.query(alter + " CONFIRM").message
    g[2].stop()
    alter = start_copy(ctx.cluster(replicas=0), 2, old)
    assert "another partition" in g.query(alter + " CONFIRM", at=2).message
    assert "half done" in g.query(alter).message
    assert "still runs" in g.query(alter + " CONFIRM").message
    g[2].stop()
    original.stop()
    alter = start_copy(a.cluster(), 2, old)
    await_backup(g[2], 1)
    assert "using cluster" in a.restore("--partition", 2)
    g.ok(alter + " CONFIRM")
    assert g.query("SELECT n FROM rates", at=2).rows == [[2], [3]]
    assert g.query(note).value > lost_id
    g.ok(ADD_ONE)

    g.wait_unlocked()
    await_archives(g[1])
    g[1].stop()
    alter = start_copy(a.cluster(), 1, a.url, "--partition", "1")
    await_backup(g[1], 1)
    assert "has 2 partitions" in a.restore()
    g.ok(alter, at=2)
    g.ok(ADD_ONE)
    await_archives(g[1], g[2])
    assert restored_total(a) == (total(2), 2)

    elsewhere = Archive(ctx, S3Mock(ctx), "elsewhere")
    assert "partition_unarchived" not in str(g[1].status()["problems"])
    grow(g, elsewhere, 3)
    g[1].wait(lambda: "partition_unarchived" in str(g[1].status()["problems"]), 30, "the problem")


@scenario(start=False, timeout_s=180, long=True)
def two_lost_partitions_rejoin(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    g = start_bank(ctx, a)
    grow(g, a, 2)
    grow(g, a, 3)
    g.rebalance()
    for number in (2, 3):
        await_archives(g[number])
        g[number].stop()
        g.clusters[number] = a.cluster()
        assert restore(g[number], a.url, "--partition", str(number), *token_of(g)).returncode == 0
        await_backup(g[number].start(), 1)
    s3.fail(503, "PUT", "partition2/")
    second, third = ("ALTER PARTITION %d ADDRESS 127.0.0.1:%d" % (n, g[n].port) for n in (2, 3))
    assert "partition 3 does not respond" in g.query(second, timeout_ms=60000).message
    assert "only the partitions that answer" in g.query(second + " CONFIRM", timeout_ms=60000).message
    g.ok(third + " CONFIRM", timeout_ms=60000)
    g.ok(ADD_ONE, at=2)
    assert g.query(TOTAL, at=3).rows == total(1)

    await_archives(g[1], g[3])
    assert "partition 2 is short" in a.restore()
    assert look_into(a.directory + "/partition2/node1/main.db", "SELECT restored FROM _grizzly_group") == [(None,)]
    s3.heal()


@scenario(start=False, cases={"in_place": (False,), "at_a_new_address": (True,)})
def an_old_disk_rejoins_after_confirm(ctx, moves):
    g = Group(ctx)
    g.ok("CREATE TABLE rates(n); ALTER TABLE rates COPY TO ALL PARTITIONS")
    g[2].stop()
    old = shutil.copytree(g[2].data_dir, g[2].data_dir + ".old", ignore=AS_A_SNAPSHOT)
    g[2].start()
    g.ok("INSERT INTO rates VALUES (1)")
    g.wait_unlocked()
    g[2].stop()
    shutil.rmtree(g[2].data_dir)
    os.rename(old, g[2].data_dir)
    if moves:
        g[2].port = g[2].config["http_port"] = ctx.cluster(replicas=0).port
        g[2].write_config()
    g[2].start_supervisor()
    g[2].wait(lambda: g.query("SHOW PARTITIONS", at=2).ok, 30, "the old disk to start")
    alter = "ALTER PARTITION 2 ADDRESS 127.0.0.1:%d" % g[2].port
    assert g.query(alter).code == "CONFLICT"
    g.ok(alter + " CONFIRM")
    assert g.query("UPDATE rates SET n = n + 1 RETURNING n", at=2).rows == [[2]]


@scenario(start=False)
def an_old_disk_rejoins_although_it_restarts_before_the_last_message(ctx):
    victims = []

    class Restarting(HeldGroup):
        def hold(self, stage, is_reply, message):
            if b"DELETE FROM _grizzly_starts" in message and victims:
                victims.pop().kill("node1")

    plain = Group(ctx, 1)
    with contextlib.closing(Restarting(ctx, plain[1], *plain.start_empty())) as g:
        g.ok("CREATE TABLE rates(n); ALTER TABLE rates COPY TO ALL PARTITIONS")
        for n in range(4):  # The message competes with the new master's first write.
            g[2].stop()
            old = shutil.copytree(g[2].data_dir, g[2].data_dir + ".old", ignore=AS_A_SNAPSHOT)
            g[2].start()
            g.ok("INSERT INTO rates VALUES (?)", [n])
            g.wait_unlocked()
            g[2].stop()
            shutil.rmtree(g[2].data_dir)
            os.rename(old, g[2].data_dir)
            g[2].start_supervisor()
            g[1].wait(lambda: g.show()[1]["state"] == "outdated", 30, "the old disk to be recognised")
            victims.append(g[2])
            g.ok("ALTER PARTITION 2 ADDRESS %s CONFIRM" % g.relay_to(g[2]))
            assert not victims
            assert g[2].wait(lambda: g[2].ok("SELECT max(n) FROM rates"), 10, "the partition")["rows"] == [[n]]
