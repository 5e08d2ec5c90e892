"""A single node has no other node to repair it. It gives back all that the damage has left."""
import glob
import os
import pathlib
import time

from support.buckets import Archive, insert
from support.damage import FRAME, RECORD_HEADER, flip_bit, records
from support.harness import scenario
from support.s3_mock import S3Mock

ROWS = 20
BODY = FRAME + RECORD_HEADER + 9
TABLE = "CREATE TABLE t(n INTEGER PRIMARY KEY, v)"


def write_rows(c):
    return [c.ok("INSERT INTO t VALUES (?, randomblob(9000))", [n])["lsn"] for n in range(ROWS)]


def locate(c, lsn):
    return next(r[1:3] for r in records(os.path.join(c.data_dir, "node1")) if r[0] == lsn)


def flip(offset):
    return lambda path, at: flip_bit(path, at + offset)


def files_in(c, pattern):
    return {path.name: hash(path.read_bytes()) for path in pathlib.Path(c.data_dir).glob(pattern + "/*.wal")}


def recover(c, rows, words):
    damaged = files_in(c, "node1/wal")
    shown = c.command("recover")
    assert shown.returncode == 1 and words in shown.stdout and "--accept-loss" in shown.stderr, shown
    done = c.command("recover", "--accept-loss")
    assert done.returncode == 0 and words in done.stdout, done
    assert files_in(c, "node1.lost-*") == damaged
    assert c.query("SELECT n FROM t").rows == [[n] for n in range(rows)]
    assert c.query("PRAGMA integrity_check").value == "ok"


@scenario(start=False, cases={"body": (3, flip(BODY), 3), "record_header": (12, flip(FRAME + 12), 12),
                              "last_record": (ROWS - 1, flip(BODY), ROWS - 1), "truncation": (9, os.truncate, 9),
                              "segment_header": (9, lambda path, _: flip_bit(path, 25), ROWS)})
def recover_keeps_what_precedes_the_damaged(ctx, row, damage, kept):
    c = ctx.cluster(replicas=0, settings={"store": {"segment_size_bytes": 65536}}).start()
    c.ok(TABLE)
    lsns = write_rows(c)
    c.kill_all()
    damage(*locate(c, lsns[row]))
    recover(c, kept, "Records %d to %d are lost" % (lsns[kept], lsns[-1]) if kept < ROWS else "If there were")
    c.ok("INSERT INTO t VALUES (99, 0)")


@scenario(replicas=0)
def recover_can_be_repeated_in_the_second_in_which_it_was_killed(c):
    c.ok(TABLE)
    lsns = write_rows(c)
    c.kill_all()
    flip(BODY)(*locate(c, lsns[3]))
    now = int(time.time())
    for second in range(now, now + 60):
        os.mkdir(c.data_dir + time.strftime("/node1.lost-%Y%m%dT%H%M%SZ", time.gmtime(second)))
    recover(c, 3, "are lost")


@scenario(replicas=0, settings={"store": {"checkpoint_bytes": 1 << 20}})
def damage_before_the_checkpoint_loses_nothing(c):
    lsn = c.ok(TABLE + "; CREATE TABLE pad AS SELECT randomblob(1100000)")["lsn"]
    c.wait(lambda: c.node_status("node1")["checkpoint_lsn"] >= lsn, 20, "a checkpoint")
    write_rows(c)
    c.kill_all()
    assert "start the cluster" in c.command("recover", "--accept-loss").stderr
    flip(BODY)(*locate(c, lsn))
    assert "recover --accept-loss" in c.command("backup", "--offline", "--to", c.data_dir + ".db").stderr
    c.start_supervisor()
    c.wait(lambda: "recover --accept-loss" in c.command("status").stdout, 20, "the remedy")
    c.stop()
    recover(c, ROWS, "If there were")


@scenario(start=False, cases={"bucket": (True,), "directory": (False,)})
def recover_takes_damaged_records_from_the(ctx, in_bucket):
    s3 = S3Mock(ctx)
    archive = Archive(ctx, s3)
    if in_bucket:
        c = archive.started()
    else:
        c = archive.cluster(archive={"dir": "archive", "interval_ms": 20}).start()
        c.ok(TABLE)
    lsns = [insert(c, n) for n in range(5)]
    c.kill_all()
    flip(BODY)(*locate(c, lsns[2]))
    if in_bucket:
        s3.fail(403)
        assert "the archive may have" in c.command("recover", "--accept-loss").stderr
        s3.heal()
    recover(c, 5, "The archive supplies 3 ")
    insert(c, 5)
    assert not in_bucket or archive.rows() == list(range(6))


@scenario(start=False)
def only_the_archive_reveals_a_deleted_last_segment(ctx):
    s3 = S3Mock(ctx)
    c = ctx.cluster(replicas=0, settings={"archive": dict(s3.settings("shop"), interval_ms=20),
                                          "store": {"segment_size_bytes": 65536}}).start()
    c.ok(TABLE)
    write_rows(c)
    lsn = insert(c, ROWS)
    c.kill_all()
    os.remove(locate(c, lsn)[0])
    pathlib.Path(c.data_dir, "supervisor.positions").unlink(missing_ok=True)
    pathlib.Path(c.data_dir, "node1", "committed").unlink()  # after a power cut, both may be behind
    s3.fail(403)
    shown = c.command("recover")
    assert "If there were later records" in shown.stdout and "the archive may have" in shown.stderr, shown
    assert "loses nothing" not in shown.stderr
    s3.heal()
    recover(c, ROWS + 1, "The archive supplies")


@scenario(replicas=0, settings={"store": {"checkpoint_bytes": 65536}}, cases={"leaf": (0,), "overflow": (20000,)})
def a_backup_names_the_table_with_a_damaged(c, size):
    lsn = c.ok("CREATE TABLE good AS SELECT randomblob(900000); CREATE TABLE dbstat(a); "
               "CREATE TABLE bruised AS SELECT hex(zeroblob(%d)) || upper('needle') AS v" % size)["lsn"]
    c.wait(lambda: c.node_status("node1")["checkpoint_lsn"] >= lsn, 20, "a checkpoint")
    c.stop()
    for path in glob.glob(os.path.join(c.data_dir, "node1", "wal", "*.wal")):  # the node could find a copy there
        os.remove(path)
    base = pathlib.Path(c.data_dir, "node1", "main.db")
    flip_bit(base, base.read_bytes().index(b"NEEDLE"))
    errors = [c.command("backup", "--offline", "--to", c.data_dir + ".db").stderr]
    c.start()
    errors.append(c.command("backup", "--to", c.data_dir + ".db").stderr)
    errors += [c.client().request("GET", path).message for path in ("/db/backup", "/db/backup?vacuum")]
    assert all("bruised" in error and "good" not in error for error in errors), errors
    assert c.client().request("GET", "/dump?tables=good").text.endswith("COMMIT;\n")
