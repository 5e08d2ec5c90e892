"""A group is backed up at one cut, and is restored with new addresses and ids."""
import errno
import json
import os
import pathlib
import shutil
import time

from support.backups import ACCOUNTS, EACH, Transfers, back_up, look_into, open_bank, restore
from support.buckets import Archive, await_backup, last_round
from support.faults import Faults
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream
from support.s3_mock import S3Mock

TOTAL = "SELECT sum(balance), count(*) FROM bank"


def start_restored(first):
    """Starts the two partitions that were restored into the data directory of first."""
    second = first.ctx.cluster(replicas=0, port=first.port + 10, data_dir=os.path.join(first.ctx.directory, "unused"))
    second.data_dir = os.path.join(first.data_dir, "partition2")
    for c in (first, second):
        c.start_supervisor()
    for c in (first, second):
        c.wait_ready()
    return first, second


def refusal(c, source, *options):
    target = os.path.join(c.ctx.directory, "refused")
    done = c.command("restore", "--from", source, "--data-dir", target, *options)
    assert done.returncode != 0 and not os.path.exists(target) and not os.path.exists(target + ".restoring"), done
    return done.stderr


def assert_refused(c, partition):
    answer = c.query(TOTAL)
    assert answer.code == "REMOTE_ERROR" and "partition %d" % partition in answer.message, answer


@scenario(start=False, cases={"database": ("sync", "partition2.db.partial"), "description": ("write", "")})
def a_full_disk_leaves_the_earlier_backup(ctx, call, name):
    g, faults = Group(ctx), Faults(ctx)
    open_bank(g, is_partitioned=True)
    path = os.path.join(os.path.realpath(ctx.directory), "backup")
    back_up(g[1], path, "--all-partitions")
    before = {file: file.read_bytes() for file in pathlib.Path(path).iterdir()}
    g.ok("DELETE FROM bank")
    spared = {"%s/partition%d.db.partial" % (path, p): "errno 0" for p in (1, 2)}
    faults.switch_places(call, {**spared, os.path.normpath(os.path.join(path, name)): "errno %d" % errno.ENOSPC})
    done = faults.prepare(g[1]).command("backup", "--all-partitions", "--force", "--to", path)
    assert done.returncode == 1 and "No space" in done.stderr, done
    assert {file: file.read_bytes() for file in pathlib.Path(path).iterdir()} == before


@scenario(start=False, long=True)
def a_backup_under_transfers_runs_beside_the_group(ctx):
    g = Group(ctx)
    open_bank(g, is_partitioned=True)
    backups = [os.path.join(ctx.directory, "backup%d" % n) for n in range(6)]
    transfers = Transfers(g[1], clients=6)
    try:
        g[1].wait(lambda: transfers.done > 5, 20, "transfers")
        for n, path in enumerate(backups):
            back_up(g[n % 2 + 1], path, "--all-partitions")
    finally:
        transfers.stop()
    assert transfers.failed == 0

    def count_prepared(path):
        return sum(look_into("%s/partition%d.db" % (path, p),
                             "SELECT count(*) FROM _grizzly_transactions WHERE prepared")[0][0] for p in (1, 2))
    best = max(backups, key=count_prepared)
    other = backups[backups.index(best) - 1]
    g.ok("DELETE FROM bank")
    first = ctx.cluster(replicas=0)
    done = restore(first, best)
    assert done.returncode == 0, done.stderr
    for c in start_restored(first):
        assert c.query(TOTAL).rows == [[ACCOUNTS * EACH, ACCOUNTS]]
        c.ok("UPDATE bank SET pad = NULL")
        for kind in ("IMMEDIATE", "CONCURRENT"):
            open_stream(c).run("BEGIN " + kind, "SELECT * FROM bank WHERE id = 1", "UPDATE bank SET pad = 1", "COMMIT")
    addresses = [row[1] for row in first.query("SHOW PARTITIONS").rows]
    assert addresses == ["127.0.0.1:%d" % (first.port + n) for n in (0, 10)]
    assert g.query(TOTAL).rows == [[None, 0]]

    assert "is there already" in g[1].command("backup", "--all-partitions", "--to", best).stderr
    back_up(g[2], os.path.join(ctx.directory, "own.db"), "--partition", "2")
    assert "leave out --archive" in refusal(g[1], best, "--archive", ctx.directory, "--to-end")
    for addresses in ("127.0.0.1:1", "127.0.0.1:1,127.0.0.1:1", "127.0.0.1:1,127.0.0.1:2+"):
        assert "backup's 2 partitions" in refusal(g[1], best, "--partitions-at", addresses, "--partition", "1")
    for name in ("partition2.db", "partition2.db.json"):
        shutil.copy(os.path.join(best, name), other)
    assert "from another backup" in refusal(g[1], other)
    os.remove(os.path.join(other, "group.json"))
    assert "not a complete backup" in refusal(g[1], other)

    # Partition 2 is lost, and a copy of it is restored at its address.
    key, = g.keys_of(2, "bank", "id")
    g[2].stop()
    failed = g[1].command("backup", "--all-partitions", "--force", "--to", best)
    assert failed.returncode == 1 and "partition 2" in failed.stderr, failed
    fresh = ctx.cluster(replicas=0)

    def restore_second(source, *options):
        if g[2].supervisor is not None:
            g[2].stop()
        shutil.rmtree(g[2].data_dir)
        done = g[2].command("restore", "--from", source, "--replicas", "0", "--http-port", str(g[2].port), *options)
        assert done.returncode == 0, done.stderr
        g[2].start_supervisor()
        return done
    options = ("--partitions-at", "127.0.0.1:%d,127.0.0.1:%d" % (fresh.port, g[2].port),
               "--token-file", os.path.join(g[1].data_dir, "token"))
    assert restore(fresh, best, *options, "--partition", "1").returncode == 0
    fresh.start()
    restore_second(best, *options, "--partition", "2")
    g[2].wait_ready()
    assert fresh.query(TOTAL).rows == [[ACCOUNTS * EACH, ACCOUNTS]]
    assert_refused(g[1], 2)

    # The same command again gives a copy with the same id, which the restored group rejects once it has run.
    fresh.ok("UPDATE bank SET pad = NULL")
    restore_second(best, *options, "--partition", "2")
    fresh.wait(lambda: fresh.query("SHOW PARTITIONS").rows[1][2] == "outdated", 30, "the copy to be rejected")
    assert_refused(fresh, 2)

    # One partition's file becomes a cluster that has only its own keys.
    assert "only partition 2" in restore_second(best + "/partition2.db", *options[2:]).stderr
    g[2].wait_ready()
    assert g[2].query("SELECT count(*) FROM bank WHERE id = ?", [key]).value == 1
    assert_refused(g[2], 1)


@scenario(start=False)
def a_group_is_restored_from_a_bucket_to_a_recorded_cut(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    g = Group(ctx, partitions=1, settings={"archive": dict(a.settings)})
    await_backup(g[1], 1)
    second = a.cluster()
    shutil.copy(os.path.join(g[1].data_dir, "token"), second.data_dir)
    with open(os.path.join(second.data_dir, "partition"), "w") as f:
        print(5, file=f)  # The folder differs from the number, as after REMOVE and ADD.
    g.add(second.start())
    g.rebalance()
    open_bank(g, is_partitioned=True)
    await_backup(second, 1)
    assert s3.names("shop/partition5/%s/backups/" % second.config["cluster"])

    def total(*options, **more):
        a.restore(*options, **more)
        return sum(look_into(os.path.join(a.directory, folder, "node1", "main.db"), TOTAL)[0][0]
                   for folder in ("", "partition2"))

    def add_one():
        lsn = g.ok("UPDATE bank SET balance = balance + 1")["lsn"]
        g.wait_unlocked()
        return lsn

    cuts = s3.names("/cuts/")
    assert a.run("archive", "cut", "--data-dir", g[1].data_dir, "--if-needed") == "" and s3.names("/cuts/") == cuts
    assert "cut of 2 partitions" in a.run("archive", "cut", "--data-dir", g[1].data_dir)
    between, lsn = time.time(), add_one()
    assert "cut of 2 partitions" in a.back_up(g[1])
    a.run("backup", "--data-dir", second.data_dir, "--all-partitions", "--to", s3.url("elsewhere"))
    assert "last_cut" in a.clusters()[0]
    assert total("--to-time", between) == ACCOUNTS * EACH
    assert total() == total(url=s3.url("elsewhere")) == ACCOUNTS * (EACH + 1)
    assert "only partition 1 of a group" in a.refusal("--to-lsn", lsn, code=2)
    assert "only partition 2 of a group" in a.restore(url=a.url + "/partition5")
    standby = ctx.cluster(replicas=0, settings={"archive": s3.settings("standby")})
    assert "only partition 1" in standby.command("run", "--restore-from", a.url).stderr

    # The restored group archives below the same prefix, and takes the old one's place there.
    for c in g.clusters.values():
        c.stop()
    first = a.cluster()
    assert restore(first, a.url).returncode == 0
    for c in start_restored(first):
        await_backup(c, 1)
    assert first.query(TOTAL).rows == [[ACCOUNTS * (EACH + 1), ACCOUNTS]]
    a.run("archive", "cut", "--data-dir", first.data_dir)
    newest = json.loads(s3.objects[max(s3.names("/cuts/"), key=os.path.basename)])
    assert newest["partitions"][1]["addresses"] == "127.0.0.1:%d" % (first.port + 10)
    assert total() == ACCOUNTS * (EACH + 1)

    del s3.objects[s3.names("elsewhere/partition5/")[-1]]
    assert "partition 2" in a.refusal(url=s3.url("elsewhere"))


@scenario(start=False)
def a_check_takes_no_cut_but_a_failed_cut_is_repeated(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    g = Group(ctx, settings={"archive": dict(a.settings)})
    open_bank(g, is_partitioned=True)
    for c in g.clusters.values():
        await_backup(c, 1)
    g[2].stop()
    cuts = s3.names("/cuts/")
    assert "is sufficient" in a.run("archive", "backup", "--data-dir", g[1].data_dir, "--if-needed")
    assert not last_round(g[1]).get("error")
    assert "cannot record a cut" in a.back_up(g[1], code=1)
    s3.fail(403, kind="LIST")
    g[1].wait(lambda: "cannot record a cut" not in last_round(g[1])["error"], 60, "a retry that fails earlier")
    s3.heal()
    g[2].start()
    g[1].wait(lambda: s3.names("/cuts/") != cuts and not last_round(g[1]).get("error"), 60, "the supervisor's cut")


@scenario(start=False)
def a_backup_that_failed_in_one_partition_is_not_restored_in_the_other(ctx):
    s3 = S3Mock(ctx)
    a, g = Archive(ctx, s3), Group(ctx)
    open_bank(g, is_partitioned=True)
    keys = [g.keys_of(number, "bank", "id")[0] for number in (2, 1)]

    def write(balance):
        for key in keys:
            g.ok("REPLACE INTO bank VALUES (?, ?, NULL)", [key, balance])
        g.wait_unlocked()

    def lsns():
        return [c.node_status(c.master())["durable_lsn"] for c in g.clusters.values()]

    def back_up_group(code=0):
        """Returns when it began, or None if the group was not idle: some time after a write, it stores marks."""
        before, began = lsns(), time.time()
        a.run("backup", "--data-dir", g[1].data_dir, "--all-partitions", "--to", a.url, url="", code=code)
        return began if lsns() == before else None

    def balances(*options):
        a.restore(*options)
        return [look_into(os.path.join(a.directory, folder, "node1", "main.db"),
                          "SELECT balance FROM bank WHERE id = %d" % key)[0][0]
                for folder, key in zip(("partition2", ""), keys)]

    write(1)
    back_up_group()
    assert balances() == [1, 1]
    s3.fail(403, kind="PUT", key="partition2/")
    write(2)
    back_up_group(code=1)
    assert balances() == balances("--to-time", time.time()) == [1, 1]
    s3.heal()
    write(3)
    written = g[1].wait(back_up_group, 30, "a backup of the idle group")
    write(4)
    back_up_group()
    assert balances() == [4, 4] and balances("--to-time", written) == [3, 3]
