"""What only a deposed master had is kept, readable, before the node cuts it to follow its successor."""
import json
import os
import shutil
import signal
import socket

from support import damage, sp
from support.cluster import ByHand, alive, wait_until
from support.disk_space import mount_volume
from support.harness import scenario
from support.members import address
from support.metrics import metrics
from support.snapshots import SMALL_LOG, fill, trim

SETTINGS = {"commit_timeout_ms": 2000}


def depose_with_a_tail(c, write, ending=signal.SIGKILL):
    """Leaves the master's log with records nobody else has: its replicas die before write() and the supervisor sees
    nothing of it. Returns the old master's id and the socket that keeps it from coming back."""
    c.wait_all_up()
    c.wait_converged()
    old, pids, replicas = c.last_master, dict(c.last_pids), list(c.last_replicas)
    supervisor = c.freeze("supervisor")
    for node in replicas:
        os.kill(pids[node], signal.SIGKILL)
        wait_until(lambda pid=pids[node]: not alive(pid), 10, "%s to end" % node)
    write(old)
    os.kill(pids[old], ending)
    wait_until(lambda: not alive(pids[old]), 10, "the master to end")
    blocker = socket.socket()
    blocker.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    # Its last threads may hold the port for a moment longer.
    wait_until(lambda: blocker.bind(("127.0.0.1", c.node_port(old))) is None, 10, "the master's port")
    blocker.listen(1)
    c.thaw(supervisor)
    c.wait(lambda: c.status()["master"] in replicas, 20, "a successor")
    c.wait_writable()
    return old, blocker


def changes_of(c, entry):
    with open(os.path.join(c.data_dir, entry["changes"])) as f:
        lines = [json.loads(line) for line in f]
    return lines[0], lines[1:]


def salvaged(c):
    done = c.command("salvage", "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def salvage_reports(c):
    status = c.status()
    return [(key, p["severity"]) for key in ("problems", "notices") for p in status[key]
            if p["code"] == "changes_salvaged"]


@scenario(timeout_s=60, settings=SETTINGS)
def rows_of_a_deposed_master_are_kept_readable(c):
    c.ok("CREATE TABLE a(id INTEGER PRIMARY KEY, v TEXT); INSERT INTO a VALUES (1,'one'),(2,'two'),(3,'three');"
         "CREATE TABLE k(x TEXT, y INTEGER, v, PRIMARY KEY(x, y)) WITHOUT ROWID; INSERT INTO k VALUES ('p',1,'old');"
         "CREATE TABLE untouched(v); INSERT INTO untouched VALUES (1)")
    assert salvaged(c) == []

    def write(old):
        c.query("INSERT INTO a VALUES (4, 'four'); UPDATE a SET v = 'TWO' WHERE id = 2; DELETE FROM a WHERE id = 3;"
                "INSERT INTO k VALUES ('q',2,x'00ff'); UPDATE k SET v = 1.5 WHERE x = 'p';"
                "CREATE TABLE made(z); INSERT INTO made VALUES (NULL)", node=old).must_fail(503, "NO_QUORUM")
    old, blocker = depose_with_a_tail(c, write)
    c.ok("INSERT INTO a VALUES (4, 'other')")
    blocker.close()
    c.wait_all_up(30)
    c.wait_converged()
    assert c.query("SELECT v FROM a WHERE id = 4").value == "other"
    entry, = salvaged(c)
    assert entry["node"] == old and entry["certain"] and entry["complete"], entry
    header, changes = changes_of(c, entry)
    assert header["node"] == old and header["first_lsn"] <= header["last_lsn"] and header["reason"], header
    assert header["kept_lsn"] == header["first_lsn"] - 1
    by_table = {}
    for change in changes:
        by_table.setdefault(change.get("table") or change["name"], []).append(change)
    assert "untouched" not in by_table, by_table
    assert by_table["a"] == [
        {"op": "update", "table": "a", "rowid": 2, "old": {"id": 2, "v": "two"}, "new": {"id": 2, "v": "TWO"}},
        {"op": "insert", "table": "a", "rowid": 4, "new": {"id": 4, "v": "four"}},
        {"op": "delete", "table": "a", "rowid": 3, "old": {"id": 3, "v": "three"}}], by_table["a"]
    assert {"op": "insert", "table": "k", "new": {"x": "q", "y": 2, "v": {"$blob": "AP8="}}} in by_table["k"]
    assert {"op": "update", "table": "k", "old": {"x": "p", "y": 1, "v": "old"},
            "new": {"x": "p", "y": 1, "v": 1.5}} in by_table["k"]
    assert by_table["made"][0]["op"] == "create" and by_table["made"][0]["sql"] == "CREATE TABLE made(z)"
    assert by_table["made"][1] == {"op": "insert", "table": "made", "rowid": 1, "new": {"z": None}}
    with open(os.path.join(c.data_dir, entry["records"]), "rb") as f:
        assert f.read(4) == b"GzR1"
    # Named until the operator has dealt with it.
    assert c.node(old)["salvage"] == [entry["changes"]]
    table = c.command("status").stdout
    assert entry["changes"] in table, table
    c.wait(lambda: any(e["event"] == "salvage" and e["node"] == old for e in events(c)), 10, "the event")
    assert salvage_reports(c) == [("notices", "notice")]
    c.wait(lambda: sum(metrics(c)["grizzly_problems"].values()) == 0, 20, "no problem to be counted")
    os.unlink(os.path.join(c.data_dir, entry["changes"]))
    os.unlink(os.path.join(c.data_dir, entry["records"]))
    assert c.node(old)["salvage"] == [] and salvaged(c) == []


@scenario(timeout_s=60, replicas=0, settings={**SETTINGS, "durability": "async"})
def a_stopped_master_that_started_alone_salvages_its_acknowledged_rows(c):
    c.ok("CREATE TABLE t(v)")
    for number in 2, 3:
        c.ok("ADD REPLICA " + address(c, number))
        c.replica_count += 1
    _, blocker = depose_with_a_tail(c, lambda old: c.ok("INSERT INTO t VALUES (1)", node=old), signal.SIGTERM)
    blocker.close()
    c.wait_all_up(30)
    c.wait_converged()
    assert [changes_of(c, entry)[1] for entry in salvaged(c)] == [
        [{"op": "insert", "table": "t", "rowid": 1, "new": {"v": 1}}]], os.listdir(c.data_dir)
    assert salvage_reports(c) == [("problems", "warning")]


def events(c):
    done = c.command("events", "--json")
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


@scenario(timeout_s=60, settings=SETTINGS)
def what_the_cluster_has_is_not_salvaged(c):
    """An ordinary failover, and a deposed master without a tail, leave nothing."""
    c.ok("CREATE TABLE b(v); INSERT INTO b VALUES (1)")
    old, blocker = depose_with_a_tail(c, lambda node: None)
    blocker.close()
    c.wait_all_up(30)
    c.kill(c.master())
    c.wait_all_up(30)
    c.wait_converged()
    assert salvaged(c) == [], (old, salvaged(c))


@scenario(timeout_s=90, settings=SETTINGS)
def salvage_that_cannot_be_written_delays_the_return_but_does_not_prevent_it(c):
    """A file stands where the directory should be: as good as a full disk."""
    c.ok("CREATE TABLE b(v); INSERT INTO b VALUES (1)")

    def write(old):
        c.query("INSERT INTO b VALUES (2)", node=old).must_fail(503, "NO_QUORUM")
    old, blocker = depose_with_a_tail(c, write)
    in_the_way = os.path.join(c.data_dir, old + ".salvage")
    with open(in_the_way, "w"):
        pass
    blocker.close()
    log = os.path.join(c.data_dir, "log", old + ".log")

    def said():
        with open(log) as f:
            return "cannot be kept yet" in f.read()
    c.wait(said, 20, "the node to say so")
    c.wait(lambda: "cannot be kept" in (c.node(old)["reason"] or ""), 10, "status to say so")
    assert c.node(old)["state"] != "up"
    os.unlink(in_the_way)
    c.wait_all_up(30)
    entry, = salvaged(c)
    _, changes = changes_of(c, entry)
    assert {"op": "insert", "table": "b", "rowid": 2, "new": {"v": 2}} in changes, changes


@scenario(settings={"replication": {"local": "tcp"}})
def a_node_stops_waiting_for_a_salvage_that_its_next_master_does_not_need(c):
    """The test plays both masters. After a restart, the replica does not know that its records are committed."""
    c.ok("CREATE TABLE b(v)")
    c.wait_converged()
    node, term, cluster = c.replicas()[0], c.status()["term"], bytes.fromhex(c.config["cluster"])
    c.kill_all()
    with open(os.path.join(c.data_dir, node + ".salvage"), "w"):
        pass
    last_lsn, _, _, frame = damage.records(os.path.join(c.data_dir, node))[-1]
    last_checksum = frame[damage.FRAME + 64:damage.FRAME + 72]

    def start_stream(new_term, lsn, checksum):
        peer.send(sp.hello(cluster, new_term, 1, "127.0.0.1:%d" % acks.getsockname()[1]))
        peer.send(sp.message(sp.START, cluster, new_term, sp.u64(1, term, lsn) + checksum))

    def is_waiting():
        return "cannot be kept" in c.node_status(node).get("reason", "")
    with ByHand(c, "grizzly-replica", node), socket.create_server(("127.0.0.1", 0)) as acks:
        peer = c.wait(lambda: sp.Peer(c.node_port(node) + 100), 10, "its replication port")
        start_stream(term + 1, 0, bytes(8))
        c.wait(is_waiting, 10, "the salvage to fail")
        start_stream(term + 2, last_lsn, last_checksum)
        c.wait(lambda: not is_waiting(), 10, "the wait to end")
        peer.close()


@scenario(start=False, timeout_s=90)
def the_rows_of_a_dropped_table_do_not_fill_the_disk(ctx):
    """Each line repeats the names of the columns, so that the text is a hundred times as large as the table."""
    c = ctx.cluster(settings=dict(SMALL_LOG, **SETTINGS))
    mount_volume(ctx, c.data_dir, 160)
    c.write_config()
    c.start()
    c.ok("CREATE TABLE wide(%s); CREATE TABLE b(v)" % ",".join("c" * 100 + str(i) for i in range(20)))
    c.ok("INSERT INTO wide(rowid) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 80000) "
         "SELECT i FROM n")

    def write(old):
        c.query("INSERT INTO b VALUES (1); DROP TABLE wide", node=old).must_fail(503, "NO_QUORUM")
    _, blocker = depose_with_a_tail(c, write)
    blocker.close()
    entry, = c.wait(lambda: salvaged(c), 30, "the salvage")
    assert shutil.disk_usage(c.data_dir).free > 64 << 20, "less than the low-space mark is free"
    c.ok("INSERT INTO b VALUES (2)")
    c.wait_all_up(30)
    header, changes = changes_of(c, entry)
    assert not header["complete"] and "bytes" in header["incomplete_why"], header
    assert changes[0] == {"op": "insert", "table": "b", "rowid": 1, "new": {"v": 1}}


@scenario(timeout_s=120, settings=dict(SMALL_LOG, **SETTINGS))
def log_that_a_snapshot_replaces_is_kept_too(c):
    """The deposed master was away for so long that its successor's log does not reach back to where they part."""
    last_shared = c.ok("CREATE TABLE b(v); INSERT INTO b VALUES (1)")["lsn"]

    def write(node):
        c.query("INSERT INTO b VALUES ('only here')", node=node).must_fail(503, "NO_QUORUM")
    old, blocker = depose_with_a_tail(c, write)
    directory, aside = os.path.join(c.data_dir, old), os.path.join(c.ctx.directory, "aside")
    c.stop()
    blocker.close()
    shutil.move(directory, aside)
    c.start()
    fill(c, 4)
    trim(c, last_shared)
    c.wait_converged()
    c.stop()
    shutil.rmtree(directory)
    shutil.move(aside, directory)
    c.start()
    c.wait_converged(30)
    entry, = salvaged(c)
    assert entry["node"] == old and entry["complete"] and not entry["certain"], entry
    _, changes = changes_of(c, entry)
    assert any(change.get("table") == "b" and change["new"] == {"v": "only here"} for change in changes), changes
    assert c.query("SELECT count(*) FROM b").value == 1
