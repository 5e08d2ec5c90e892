"""The master sends the log to a bucket, whatever happens to the store, the master, the keys and the credentials."""
import collections
import gzip
import http.client
import json
import os
import re
import secrets
import shutil
import subprocess
import threading

from support.backups import look_into
from support.harness import scenario
from support.minio import Minio
from support.s3_mock import SECRET, S3Mock, write_credentials

Object = collections.namedtuple("Object", "last first term key")


def archiving(ctx, store, replicas=2, settings=None, **archive):
    c = ctx.cluster(replicas=replicas, settings={"archive": store.settings("shop", **{"interval_ms": 50, **archive}),
                                                 **(settings or {})})
    c.start().ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    return c


def archive_of(c, node=None):
    return c.node_status(node or c.master())["archive"]


def wait_archived(c, lsn):
    c.wait(lambda: archive_of(c)["archived_lsn"] >= lsn, 30, "LSN %d to be archived" % lsn)


def insert_and_archive(c, n):
    wait_archived(c, c.ok("INSERT INTO t VALUES (?, 'a row in the clear')", [n])["lsn"])


def wait_first_round(c):
    """Afterwards, only the archiver sends requests."""
    c.wait(lambda: c.node_status(c.master()).get("proved_age_s") is not None, 30, "the first round")


def log_objects(s3):
    matches = (re.fullmatch(r"shop/[0-9a-f]{32}/log/(\d{20})-(\d{20})-(\d{20})-[0-9a-f]{16}\.gza\.gz", key)
               for key in s3.names("/log/"))
    return [Object(*map(int, match.groups()), match.group()) for match in matches]


def restored_rows(c):
    directory, settings = (os.path.join(c.ctx.directory, name) for name in ("restored", "restore.json"))
    shutil.rmtree(directory, ignore_errors=True)
    with open(settings, "w") as f:
        json.dump({"archive": c.config["archive"]}, f)
    done = subprocess.run([c.supervisor_bin, "restore", "--from", c.config["archive"]["url"], "--settings", settings,
                           "--data-dir", directory, "--replicas", "0"], capture_output=True, text=True,
                          env=c.environment(), stdin=subprocess.DEVNULL, check=False)
    assert done.returncode == 0, done.stderr
    return [n for n, in look_into(os.path.join(directory, "node1", "main.db"), "SELECT n FROM t ORDER BY n")]


class Writer(threading.Thread):
    """Inserts rows without a pause, and remembers those that were acknowledged."""

    def __init__(self, c):
        super().__init__(daemon=True)
        self.c, self.rows, self.lsn, self.stopping = c, [], 0, False
        self.start()

    def run(self):
        client, n = self.c.client(keep_alive=True), 0
        while not self.stopping:
            n += 1
            try:
                answer = client.query("INSERT INTO t VALUES (?, randomblob(500))", [n])
            except (OSError, http.client.HTTPException):
                continue
            if answer.ok:
                self.lsn = answer.json["lsn"]
                self.rows.append(n)

    def wait_for_more(self, count=50):
        goal = len(self.rows) + count
        self.c.wait(lambda: len(self.rows) >= goal, 20, "more writes")

    def stop(self):
        self.stopping = True
        self.join()


@scenario(start=False, timeout_s=120, cases={"mock": (S3Mock,), "minio": (Minio,)})
def a_failover_while_the_store_fails_leaves_no_hole(ctx, kind):
    store = kind(ctx)
    c = archiving(ctx, store)
    writer = Writer(c)
    writer.wait_for_more()
    wait_archived(c, writer.lsn)
    if kind is Minio:
        c.freeze_pid(store.process.pid)
    else:
        store.fail(503)
        c.wait(lambda: "503 SlowDown" in archive_of(c).get("error", ""), 20, "the error in /status")
        c.wait(lambda: re.search("cannot archive: .*503 SlowDown", c.command("status").stdout), 20, "it in status")
    writer.wait_for_more()
    c.kill(c.master())
    writer.wait_for_more()
    assert archive_of(c)["archived_lsn"] < writer.lsn
    if kind is Minio:
        c.thaw(store.process.pid)
    else:
        store.heal()
    writer.wait_for_more()
    writer.stop()
    wait_archived(c, writer.lsn)
    assert not {"error", "hole_before_lsn"} & set(archive_of(c))
    wait_first_round(c)
    rows = restored_rows(c)
    assert set(writer.rows) <= set(rows) and rows == [n for n, in c.query("SELECT n FROM t ORDER BY n").rows]


@scenario(start=False, timeout_s=120)
def only_the_master_sends_and_a_hanging_store_delays_nothing(ctx):
    s3 = S3Mock(ctx)
    c = archiving(ctx, s3)
    wait_first_round(c)
    insert_and_archive(c, 0)

    def is_quiet():
        before, until_ms = len(s3.requests), c.node_status("node2")["uptime_ms"] + 1500
        c.wait(lambda: c.node_status("node2")["uptime_ms"] > until_ms, 20, "30 intervals")
        return len(s3.requests) == before
    c.wait(is_quiet, 20, "an idle cluster to send nothing")

    before, began_ms = len(s3.requests), c.node_status("node2")["uptime_ms"]
    writer = Writer(c)
    writer.wait_for_more(300)
    lsn = writer.lsn
    c.wait(lambda: all(archive_of(c, node)["archived_lsn"] >= lsn for node in c.replicas()), 20, "replicas to know")
    kinds = [kind for kind, _ in s3.requests[before:]]
    assert set(kinds) == {"PUT", "LIST"}  # a listing follows each pause
    assert len(kinds) <= (c.node_status("node2")["uptime_ms"] - began_ms) / 50 * 1.01 + 2
    objects = log_objects(s3)
    assert [o.first for o in objects] == [1] + [o.last + 1 for o in objects[:-1]]
    assert gzip.decompress(s3.objects[objects[-1].key]).startswith(b"GzA1")

    s3.fail("hang")
    before = len(s3.requests)
    c.wait(lambda: len(s3.requests) > before, 20, "a request that hangs")
    assert c.command("switchover").returncode == 0
    writer.wait_for_more()
    writer.stop()
    c.kill_all()
    s3.heal()
    wait_archived(c.start(), writer.lsn)
    assert set(writer.rows) <= set(restored_rows(c))


@scenario(start=False, timeout_s=120)
def the_restore_follows_the_new_master_despite_lost_responses_and_late_objects(ctx):
    s3 = S3Mock(ctx)
    c = archiving(ctx, s3, settings={"durability": "async"})
    wait_first_round(c)
    s3.fail("lose", kind="PUT", key="/log/", times=4)  # all attempts, so the archiver finds the object in a listing
    insert_and_archive(c, 1)
    c.wait_converged()
    master, replicas, term = c.master(), c.replicas(), c.status()["term"]
    supervisor = c.freeze("supervisor")
    for node in replicas:
        os.kill(c.last_pids[node], 9)
    for n in range(100, 105):
        lsn = c.ok("INSERT INTO t VALUES (?, 'only the old master has it')", [n])["lsn"]
    c.wait(lambda: log_objects(s3)[-1].last == lsn, 20, "the rows to be archived")
    arrived, release = threading.Event(), threading.Event()

    def delay_once(_, kind, key):
        if kind == "PUT":
            s3.hook = None
            arrived.set()
            release.wait()
    s3.hook = delay_once
    late_lsn = c.ok("INSERT INTO t VALUES (200, 'it arrives late')")["lsn"]
    c.wait(arrived.is_set, 20, "the last PUT of the old master")
    c.freeze_pid(c.last_pids[master])
    shutil.move(os.path.join(c.data_dir, master), os.path.join(ctx.directory, "lost"))
    os.kill(c.last_pids[master], 9)
    c.thaw(supervisor)
    c.wait_writable()
    insert_and_archive(c, 2)
    release.set()
    c.wait(lambda: (late_lsn, term) in [(o.last, o.term) for o in log_objects(s3)], 20, "the late object")
    assert restored_rows(c) == [1, 2]


@scenario(start=False, timeout_s=120)
def keys_and_credentials_are_replaced_while_the_cluster_runs(ctx):
    s3, key_file = S3Mock(ctx), os.path.join(ctx.directory, "keys")
    old_key, new_key, new_secret = (secrets.token_hex(32) for _ in range(3))

    def write_keys(*keys):
        with open(key_file + ".new", "w") as f:
            f.write("\n".join(keys) + "\n")
        os.replace(key_file + ".new", key_file)
    write_keys(old_key)
    c = archiving(ctx, s3, replicas=0, key_file=key_file)
    wait_first_round(c)
    insert_and_archive(c, 1)
    shown = []
    for n, spoil, cause, repair in [
        (2, lambda: write_keys(new_key[1:]), "line 1 is not a key", lambda: write_keys(new_key, old_key)),
        (3, lambda: setattr(s3, "keys", {"NEW": (new_secret, None)}), "403 InvalidAccessKeyId",
         lambda: write_credentials(s3.credentials_file, "NEW", new_secret)),
    ]:
        spoil()
        lsn = c.ok("INSERT INTO t VALUES (?, 'a row in the clear')", [n])["lsn"]
        c.wait(lambda cause=cause: cause in archive_of(c).get("error", ""), 20, cause)
        assert archive_of(c)["archived_lsn"] < lsn
        shown += [json.dumps(c.node_status("node1")), c.command("status").stdout]
        repair()
        wait_archived(c, lsn)
    assert len({s3.objects[o.key][:12] for o in log_objects(s3)}) == 2  # the magic and the key id
    assert restored_rows(c) == [1, 2, 3]

    shown += [open("/proc/%d/cmdline" % pid).read() for pid in c.pids().values()]
    c.stop()
    write_keys(new_key, old_key[1:])
    for command in ("check-config", "run"):
        done = c.command(command)
        shown.append(done.stdout + done.stderr)
        assert done.returncode != 0 and "line 2 is not a key" in shown[-1], done
    shown += [open(path).read() for path in ctx.logs()]
    assert not re.search("|".join(map(re.escape, [old_key[1:], new_key[1:], SECRET, new_secret])), "".join(shown))


@scenario(start=False, timeout_s=120, long=True)
def heavy_writes_make_few_objects_and_a_huge_record_gets_its_own(ctx):
    s3 = S3Mock(ctx)
    c = archiving(ctx, s3, replicas=0, interval_ms=3600000)
    wait_first_round(c)
    wait_archived(c, 1)  # the log up to a backup is sent without waiting for the interval
    before = len(log_objects(s3))
    for n in range(1, 21):  # more than a segment of the log
        c.ok("INSERT INTO t VALUES (?, printf('%.1000000c', 'x'))", [n])
    lsn = c.ok("INSERT INTO t SELECT n + 20 * column1, v FROM t, (VALUES (1), (2), (3), (4), (5), (6), (7))",
               timeout_ms=60000)["lsn"]
    wait_archived(c, lsn)
    assert len(log_objects(s3)) == before + 2 and log_objects(s3)[-1][:2] == (lsn, lsn)
    c.ok("INSERT INTO t VALUES (161, 'is sent at the stop')")
    c.stop()
    assert restored_rows(c) == list(range(1, 162))
