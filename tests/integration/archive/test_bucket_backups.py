"""Backups in a bucket: they are made, verified and deleted without a command, and restore to any moment."""
import glob
import gzip
import os
import pathlib
import secrets
import shutil
import signal
import time

from support.buckets import Archive, await_backup, insert, last_round
from support.faults import Faults
from support.harness import scenario
from support.metrics import metrics
from support.minio import Minio
from support.s3_mock import S3Mock, write_credentials

DAY_S = 86400


@scenario(start=False, cases={"mock": (S3Mock,), "minio": (Minio,)}, timeout_s=120, long=True)
def any_moment_is_restored_from(ctx, store):
    store = store(ctx)
    store.page_size = 2
    a = Archive(ctx, store)
    assert a.clusters() == [] and "there is no backup" in a.refusal()
    c, other = a.started(), Archive(ctx, store, "shop2").started()
    lsns, times = [], []
    for n in range(4):
        lsns.append(insert(c, n, 9 << 20 if n == 1 else 10))
        times.append(time.time())
        if n == 1:
            assert ", proved" in a.back_up(c)
    insert(other, 77)
    listed, = a.clusters()
    assert (listed["cluster"], listed["from_lsn"], listed["to_lsn"], listed["origin"]) == (
        c.config["cluster"], 1, lsns[-1], None), listed
    assert [(b["lsn"], b["proved"]) for b in listed["backups"]] == [(1, True), (lsns[1], True)], listed
    assert "backup lsn=%d " % lsns[1] in a.run("archive", "list")
    for n in range(3):
        assert a.rows("--to-lsn", lsns[n]) == a.rows("--to-time", times[n]) == list(range(n + 1))
    assert a.rows() == a.rows(url=a.url + "/" + c.config["cluster"]) == [0, 1, 2, 3]
    assert "before LSN" in a.refusal("--to-lsn", lsns[-1] + 1)
    assert "begins after that point" in a.refusal("--to-time", 1000, code=2)
    assert "to lsn=%d " % lsns[-1] in a.run("archive", "verify", "--from", a.url)
    status = c.node_status("node1")
    assert 0 <= status["backup_age_s"] == status["proved_age_s"] and "backup_error" not in status, status
    assert {"grizzly_backup_failing", "grizzly_backup_age_seconds", "grizzly_proved_age_seconds"} <= set(metrics(c))
    if isinstance(store, S3Mock):
        pieces = [store.objects[key] for key in store.names("/backups/%020d" % lsns[1]) if key.endswith(".gz")]
        assert len(pieces) == 2 and gzip.decompress(b"".join(pieces)).startswith(b"SQLite format 3")


@scenario(start=False, cases={"plain": (False,), "encrypted": (True,)}, timeout_s=120)
def bad_objects_are_named_and_nothing_is_deleted(ctx, encrypted):
    s3, keys = S3Mock(ctx), [os.path.join(ctx.directory, name) for name in ("right.key", "wrong.key")]
    for path in keys:
        with open(path, "w") as f:
            print(secrets.token_hex(32), file=f)
    a = Archive(ctx, s3, **({"key_file": keys[0]} if encrypted else {}))
    c = a.started()
    base = insert(c, 0, 9 << 20)
    a.back_up(c)
    for n in (1, 2, 3):
        insert(c, n)
    description, _, first, second = s3.names("/backups/%020d" % base)
    log, next_log = s3.names("/log/")[-3:-1]
    good = dict(s3.objects)

    def flipped(key):
        at = len(good[key]) // 2
        return {key: good[key][:at] + bytes([good[key][at] ^ 4]) + good[key][at + 1:]}

    damages = [flipped(key) for key in (description, second, log)]
    damages += [{key: good[key][:-9]} for key in (description, second, log)]
    damages += [{x: good[y], y: good[x]} for x, y in ((first, second), (log, next_log))]
    for n, damage in enumerate(damages + [{description: None}, {second: None}]):
        s3.objects.update(damage)
        key = next(iter(damage))
        if damage[key] is None:
            del s3.objects[key]
        restore = a.refusal if key == log else a.restore  # the previous backup replaces a damaged one
        output = restore() if n % 2 == encrypted else a.run("archive", "verify", code=1)
        assert key[len("shop/"):] in output, (key, output)
        s3.objects.update(good)
    if encrypted:
        assert "key" in a.refusal(key_file=keys[1])
    stranger = write_credentials(os.path.join(ctx.directory, "stranger"), secret="another")
    assert "SignatureDoesNotMatch" in a.refusal(credentials_file=stranger, code=2)

    del s3.objects[log]
    assert next_log.split("/")[-1] in a.refusal() and "gap_after_lsn" in a.clusters()[0]["backups"][-1]
    assert "nothing was deleted" in a.back_up(c, code=1, keep_ms=1000) and s3.counts["DELETE"] == 0
    assert "failed verification" in c.node_status("node1")["backup_error"]
    assert a.rows() == [0, 1, 2, 3] and not a.clusters()[0]["backups"][-1]["proved"]


@scenario(start=False)
def a_damaged_old_description_stops_neither_the_list_nor_the_retention(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started()
    oldest, = s3.names(".json")
    insert(c, 0)
    a.back_up(c)
    s3.objects[oldest] = b"damaged"
    assert [b.get("damaged") for b in a.clusters()[0]["backups"]] == [True, None]
    assert "its description is damaged" in a.run("archive", "list", "--from", a.url)
    c.wait(lambda: c.ok("REPLACE INTO t VALUES (1, random())") and a.back_up(c, keep_ms=1000)
           and oldest not in s3.objects, 30, "the retention")
    assert a.rows() == [0, 1]


@scenario(start=False)
def rounds_follow_the_writes_and_old_objects_expire(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3, backup_interval_ms=1000, keep_ms=1000)
    c = a.started()
    lsns = []
    for n in range(3):
        lsns.append(insert(c, n))
        await_backup(c, lsns[-1])
    listed, = a.clusters()
    assert listed["from_lsn"] == listed["backups"][0]["lsn"] >= lsns[0] and listed["backups"][-1]["proved"], listed
    assert int(s3.names("/log/")[0].split("/")[-1][:20]) == listed["from_lsn"], s3.names()
    assert "begins after that point" in a.refusal("--to-lsn", listed["from_lsn"] - 1, code=2)
    assert a.rows() == [0, 1, 2]
    before, last = len(s3.requests), last_round(c)
    c.wait(lambda: c.node_status("node1")["backup_age_s"] >= 2, 10, "two intervals without a write")
    assert {kind for kind, _ in s3.requests[before:]} <= {"LIST", "GET"} and last_round(c) == last

    c.stop()
    del c.config["archive"]["backup_interval_ms"]  # so that no check meets the hook
    c.write_config()
    os.unlink(os.path.join(c.data_dir, "run", "backups.json"))
    await_backup(c.start(), lsns[-1])

    def expire_meanwhile(_, kind, key):
        if kind == "GET" and key.endswith(".gz"):
            s3.hook = None
            insert(c, 3)
            c.wait(lambda: a.back_up(c) and key not in s3.objects, 10, "the backup to be deleted")
    s3.hook = expire_meanwhile
    assert a.rows() == [0, 1, 2, 3]


@scenario(start=False, timeout_s=240, long=True)
def a_round_may_be_killed_at_each_request(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started()
    insert(c, 0)
    a.back_up(c)
    insert(c, 1)
    c.wait(lambda: c.node_status("node1")["backup_age_s"] >= 1, 10, "the backup to expire")
    insert(c, 2)
    objects, killed = dict(s3.objects), 0
    while True:
        s3.objects, start = dict(objects), len(s3.requests)
        process = None

        def kill(*_):
            if len(s3.requests) - start > killed:
                c.wait(lambda: process, 10, "the pid").kill()

        s3.hook = kill
        process = a.popen("archive", "backup", "--data-dir", c.data_dir, keep_ms=1000)
        output = process.communicate()[0]
        s3.hook = None
        assert process.returncode in (0, -signal.SIGKILL), output
        assert a.rows() == [0, 1, 2], killed
        a.back_up(c, keep_ms=1000)
        assert not s3.names("/backups/%020d" % 1), (killed, s3.names())
        if process.returncode == 0:
            break
        killed += 1
    assert killed > 12, killed

    young, old = ("shop/%s/backups/%020d-%016x/000001.gz" % (c.config["cluster"], 99, n) for n in (1, 2))
    s3.objects.update({young: b"", old: b""})
    s3.modified.update({young: time.time() - DAY_S + 600, old: time.time() - DAY_S - 600})
    a.back_up(c, keep_ms=0)
    assert old in s3.objects
    a.back_up(c)
    assert young in s3.objects and old not in s3.objects

    last = insert(c, 3)
    s3.fail(b"ok", kind="PUT", key="%020d" % last, times=1)  # the store acknowledges a piece and loses it
    assert ".gz: the object is missing" in a.back_up(c, code=1)
    await_backup(c, last)
    assert last_round(c)["error"] == "" and a.clusters()[0]["backups"][-1]["proved"]


@scenario(start=False)
def a_gap_is_followed_by_a_backup(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started(store={"segment_size_bytes": 1 << 20, "checkpoint_bytes": 1 << 20},
                  log={"keep_bytes": 2 << 20, "max_bytes": 8 << 20})
    before = insert(c, 0)
    s3.fail(403)
    c.wait(lambda: c.ok("UPDATE t SET v = randomblob(500000)") and c.node_status("node1")["first_lsn"] > before + 5,
           30, "the log to be truncated")
    s3.heal()
    last = insert(c, 1)
    await_backup(c, before + 5)
    assert a.rows() == [0, 1] and a.rows("--to-lsn", before) == [0] and last_round(c)["error"] == ""
    assert str(before + 1) in a.refusal("--to-lsn", before + 2)
    listed, = a.clusters()
    assert listed["backups"][0]["gap_after_lsn"] == before and listed["to_lsn"] == last, listed


@scenario(start=False, cases={"found_by_the_restore": (False,), "found_by_the_round": (True,)})
def backups_of_discarded_writes_are_not_used(ctx, expires):
    """The node returns with an older copy of its files, as after `recover` or an "async" failover."""
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started(durability="async")
    insert(c, 0)
    c.stop()
    node, older = os.path.join(c.data_dir, "node1"), os.path.join(ctx.directory, "older")
    shutil.copytree(node, older)
    c.start()
    for n in range(100, 110):
        discarded = insert(c, n)
    a.back_up(c)
    if expires:
        c.wait(lambda: c.node_status("node1")["backup_age_s"] >= 1, 10, "the backup to expire")
        insert(c, 110)
        a.back_up(c, keep_ms=1000)
        c.config["archive"]["interval_ms"] = 3600000  # so the bucket shows nothing of the new term
    else:
        s3.fail(403, kind="PUT", key="/backups/")
    c.stop()
    shutil.rmtree(node)
    os.rename(older, node)
    c.write_config()
    c.start()
    if expires:
        c.wait(lambda: last_round(c)["lsn"] <= c.node_status("node1")["archive"]["archived_lsn"], 30, "a new backup")
        assert a.rows() == [0]
        lsn = c.ok("INSERT INTO t VALUES (1, 1)")["lsn"]
        a.back_up(c, keep_ms=1000)
    else:
        lsn = insert(c, 1)
    assert a.rows() == [0, 1]
    listed, = a.clusters()
    assert listed["to_lsn"] == lsn < discarded and listed["backups"][-1]["superseded"], listed


@scenario(start=False)
def retention_does_not_rely_on_a_backup_of_discarded_writes(ctx):
    a, faults = Archive(ctx, S3Mock(ctx)), Faults(ctx)
    faults.wall(-600)
    c = faults.prepare(a.cluster(durability="async")).start()
    await_backup(c, 1)
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    insert(c, 0)
    c.stop()
    node, older = os.path.join(c.data_dir, "node1"), os.path.join(ctx.directory, "older")
    shutil.copytree(node, older)
    c.start()
    for n in range(100, 105):
        discarded = insert(c, n)
    a.back_up(c)
    c.stop()
    shutil.rmtree(node)
    os.rename(older, node)
    c.start()
    c.wait(lambda: last_round(c)["lsn"] < discarded and last_round(c)["done"], 30, "a check of the bucket")
    faults.off("wall")
    for n in range(1, 10):
        lsn = insert(c, n)
    insert(c, 10)
    a.back_up(c, keep_ms=300000)
    assert a.rows("--to-lsn", lsn) == list(range(10))


@scenario(replicas=0)
def a_backup_to_another_bucket_needs_no_permission_to_read(c):
    s3 = S3Mock(c.ctx)
    a = Archive(c.ctx, s3)
    s3.fail(403, kind="GET")
    for n in (1, 2):
        c.ok("CREATE TABLE IF NOT EXISTS t(n); INSERT INTO t VALUES (%d)" % n)
        a.run("backup", "--data-dir", c.data_dir, "--all-partitions", "--to", a.url, url=s3.url("archive"))
    s3.heal()
    assert a.rows() == [1, 2]


@scenario(start=False)
def rounds_that_are_always_killed_are_reported(ctx):
    """The kernel does that to a round for which memory is short."""
    s3 = S3Mock(ctx)
    c = Archive(ctx, s3, backup_interval_ms=1000).started()

    def kill_round(_, kind, key):
        if kind == "PUT" and "/backups/" in key:
            for children in glob.glob("/proc/%d/task/*/children" % c.supervisor.pid):
                for pid in pathlib.Path(children).read_text().split():
                    if b"\0archive\0" in pathlib.Path("/proc", pid, "cmdline").read_bytes():
                        os.kill(int(pid), signal.SIGKILL)

    def problems():
        return [p["message"] for p in c.status()["problems"] if p["code"] == "backup_failing"]

    s3.hook = kill_round
    lsn = insert(c, 1)
    assert "signal 9" in c.wait(problems, 30, "the problem")[0]
    s3.hook = None
    await_backup(c, lsn)
    c.wait(lambda: not problems(), 30, "the problem to end")


@scenario(start=False)
def a_backup_waits_for_the_next_master(ctx):
    a = Archive(ctx, S3Mock(ctx))
    c = ctx.cluster(replicas=2, settings={"archive": a.settings}).start()
    await_backup(c, 1)
    lsn, master = c.ok("CREATE TABLE t(n)")["lsn"], c.pid(c.master())
    supervisor = c.freeze("supervisor")
    os.kill(master, signal.SIGKILL)
    with a.popen("archive", "backup", "--data-dir", c.data_dir) as backup:
        assert "no master responds" in backup.stdout.readline()
        c.thaw(supervisor)
        output = backup.stdout.read()
    assert backup.returncode == 0 and ", proved" in output, output
    assert a.clusters()[0]["backups"][-1]["lsn"] >= lsn
