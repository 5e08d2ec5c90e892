"""`recover` on the last host first replays the records that the lost hosts have archived."""
import json
import pathlib
import re
import secrets
import shutil
import sys

from support import network
from support.buckets import Archive, await_backup
from support.feed_by_key import RowsByKey
from support.harness import scenario
from support.host_checks import fails, succeeds
from support.hosts import Hosts
from support.s3_mock import S3Mock
from support.snapshots import standing

APPEND = ("import sys\nf = open(sys.argv[1], 'a', buffering=1)\n"
          "for line in sys.stdin: f.write(line) if line.strip() else print('ok', flush=True)")


def lines_path(ctx):
    return ctx.directory + "/lines"


def await_copy(c, rows):
    def received():
        with open(lines_path(c.ctx), "a+") as f:
            f.seek(0)
            return RowsByKey(json.loads(line) for line in f if line.endswith("\n")).rows("t")
    c.wait(lambda: [n for n, in received()] == rows, 30, "the sink's copy to have %s" % rows)


def start(ctx, **settings):
    sink = {"name": "copy", "from": "snapshot", "command": [sys.executable, "-S", "-c", APPEND, lines_path(ctx)]}
    hosts = Hosts(ctx, settings={"lease_ms": 2000 * ctx.slow, "feed": {"sinks": [sink]}, **settings})
    store = S3Mock(ctx, network.address(network.CLIENTS))
    key = pathlib.Path(ctx.directory, "archive.key")
    key.touch(0o600)
    key.write_text(secrets.token_hex(32))
    archive = Archive(ctx, store, key_file=str(key))
    for host in hosts:
        host.variables.update(archive.variables())
    master = hosts.start().master()
    await_backup(master, 1)
    master.ok("START FEED")
    master.ok("CREATE TABLE t(n)")
    insert(master, 1)
    master.wait_converged()
    return hosts, store, archive, key


def insert(master, n):
    """Returns the LSN of the row, once it is archived."""
    lsn = master.wait(lambda: master.ok("INSERT INTO t VALUES (?)", [n], request_id=str(n)), 30, "the write")["lsn"]
    master.wait(lambda: master.node_status(master.own_node())["archive"]["archived_lsn"] >= lsn, 30, "the archive")
    return lsn


def lose_all_but(hosts, last):
    for host in hosts.others(last):
        host.power_off()
    last.stop()


def check_recovered(last, archive, rows):
    last.wait_writable()
    insert(last, 9)
    assert [n for n, in last.query("SELECT n FROM t ORDER BY n").rows] == archive.rows() == rows + [9]
    await_copy(last, rows + [9])


def log_ranges(store):
    """Returns the LSNs in each log object, by its name."""
    bounds = {name: name.rpartition("/")[2].split("-") for name in store.names("/log/")}
    return {name: range(int(first), int(last) + 1) for name, (last, first, *_) in bounds.items()}


def files_of(directory):
    return {path: path.read_bytes() for path in pathlib.Path(directory).glob("node*/**/*") if path.is_file()}


@scenario(start=False, timeout_s=120, long=True, cases={"whole": (None,), "damaged": ("GET",), "away": ("LIST",)},
          full_only={"damaged": "the first case has its dry run", "away": "the first case has its dry run"})
def a_replica_catches_up_from_a_bucket_that_is(ctx, failing):
    def look(lsn, *warnings):
        done = last.command("recover")
        fails(done, 1, "--accept-loss", *warnings)
        assert ", at LSN %d of" % lsn in done.stdout and ("warning" in done.stderr) == bool(warnings)
        return done.stdout

    hosts, store, archive, key = start(ctx)
    master = hosts.master()
    last = hosts.others(master)[0]
    hosts.isolate(last)
    lsns = {n: insert(master, n) for n in (2, 3, 4)}
    await_copy(master, [1, 2, 3, 4])
    lose_all_but(hosts, last)
    ranges = log_ranges(store)  # The sink stores its position at any time, so the rows' LSNs may have gaps.
    middle, = (name for name, held in ranges.items() if lsns[3] in held)
    before_middle, newest = ranges[middle][0] - 1, max(held[-1] for held in ranges.values())

    before = files_of(last.data_dir), dict(store.objects)
    own = int(re.search(r"own log ends at LSN (\d+)", look(newest)).group(1))
    assert own < lsns[2] and newest >= lsns[4]
    assert (files_of(last.data_dir), store.objects) == before
    content = store.objects.pop(middle)
    look(before_middle, "up to LSN %d. They follow a gap" % newest)
    store.objects[middle] = content[:-1]
    look(before_middle, "cannot be read", "up to LSN %d" % newest)
    store.objects[middle] = content
    right_key = key.read_text()
    key.write_text(secrets.token_hex(32))
    look(own, "wrong key", "up to LSN %d" % newest)
    key.write_text(right_key)
    store.fail("drop")
    look(own, "cannot be read")
    store.heal()
    store.fail(403, kind="GET", key=middle, skip=1)
    fails(last.command("recover", "--accept-loss"), 1, "repeat the command")
    store.heal()

    if failing:
        store.fail("drop", kind=failing, key=middle if failing == "GET" else "")
    succeeds(last.command("recover", "--accept-loss"), "is removed")
    store.heal()
    check_recovered(last, archive, {None: [1, 2, 3, 4], "GET": [1, 2], "LIST": [1]}[failing])


@scenario(start=False, timeout_s=120, long=True)
def the_bucket_replaces_a_deposed_masters_uncommitted_records(ctx):
    hosts, _, archive, _ = start(ctx, trust_clocks=True)
    last = hosts.master()
    hosts.isolate(last)
    assert last.query("INSERT INTO t VALUES (7)", timeout_ms=1000).json["outcome"] == "unknown"
    insert(hosts.master(hosts.others(last)), 2)
    lose_all_but(hosts, last)
    done = last.command("recover", "--accept-loss")
    succeeds(done, "They replace the node's last records")
    assert "archive" not in done.stderr
    check_recovered(last, archive, [1, 2])


@scenario(start=False, timeout_s=120, long=True)
def the_archive_does_not_make_an_older_copy_fit_to_be_reinstated(ctx):
    hosts, _, _, _ = start(ctx)
    master = hosts.master()
    host = hosts.others(master)[0]
    node = host.own_node()
    files = pathlib.Path(host.data_dir, node)
    host.stop()
    older = shutil.copytree(files, pathlib.Path(ctx.directory, "older"))
    host.start_supervisor()
    lsn = insert(master, 2)
    host.wait(lambda: (host.node(node)["durable_lsn"] or 0) >= lsn, 30, "the node's heartbeat")
    host.stop()
    shutil.rmtree(files)
    host.start_supervisor()
    host.wait(lambda: standing(host, node) == "rebuild", 30, "the node to miss its files")
    host.kill_all()
    shutil.rmtree(files, ignore_errors=True)  # The node may not have made it yet.
    shutil.move(older, files)
    fails(host.command("reinstate", node), 1, "could lose acknowledged writes")
    assert standing(host, node) == "rebuild"
