"""An old disk of a partition serves nothing, and a copy of a group does not reach the original."""
import pathlib
import re
import shutil

from support.backups import back_up, restored
from support.buckets import Archive
from support.group import Group
from support.harness import scenario
from support.peers import Peers
from support.receivers import Webhook, events_of
from support.recovery import AS_A_SNAPSHOT
from support.s3_mock import S3Mock

PARTITIONED = "CREATE TABLE a(id INTEGER PRIMARY KEY, n); ALTER TABLE a PARTITION BY (id)"
ADD, READ, SUM = "UPDATE a SET n = n + %d WHERE id = %d;", "SELECT n FROM a WHERE id = %d", "SELECT sum(n) FROM a"


def start(ctx, **options):
    """The group, and a key of each of its two partitions."""
    g = Group(ctx, 2, **options)
    g.ok(PARTITIONED)
    keys = g.keys_of(1, "a", "id") + g.keys_of(2, "a", "id")
    g.ok("INSERT INTO a VALUES (?, 100), (?, 100)", keys)
    g.wait_unlocked()
    return (g, *keys)


def copy_files(source, target):
    shutil.rmtree(target.data_dir)
    shutil.copytree(source.data_dir, target.data_dir, ignore=AS_A_SNAPSHOT)


def stop_and_copy(ctx, g, number):
    """A cluster at other ports, which is not started."""
    copy = ctx.cluster(replicas=g.replicas)
    g[number].stop()
    copy_files(g[number], copy)
    return copy


def start_copy(copy):
    path = pathlib.Path(copy.data_dir, "cluster.json")
    path.write_text(re.sub(r'"http_port":\s*\d+', '"http_port": %d' % copy.port, path.read_text()))
    copy.start()


def wait_problem(c, code):
    c.wait(lambda: code in [p["code"] for p in (c.status() or {}).get("problems", [])], 30, code)


def wait_refused(c, words, sql, **more):
    c.wait(lambda: words in str(c.query(sql, **more)), 30, words)


def alter(number, c):
    return "ALTER PARTITION %d ADDRESS %s:%d" % (number, c.address, c.port)


@scenario(start=False, timeout_s=180)
def an_old_disk_serves_nothing(ctx):
    g, one, two = start(ctx, replicas=1)
    old = stop_and_copy(ctx, g, 2)
    g[2].start()
    g.ok(ADD % (0, one) + ADD % (0, two))
    g[2].kill(g[2].master())
    g[2].wait(lambda: g.query(SUM).ok, 30, "the next master")
    g.ok(ADD % (-50, one) + ADD % (50, two))
    g[2].stop()
    copy_files(old, g[2])
    g[2].start_supervisor()
    for c in g[2], g[1]:
        wait_problem(c, "partition_outdated")
        for sql in READ % two, SUM, ADD % (1, two), ADD % (-1, one) + ADD % (1, two):
            wait_refused(c, "partition 2 has outdated data", sql)
        c.wait(lambda: [row[2] for row in c.ok("SHOW PARTITIONS")["rows"]] == ["up", "outdated"], 30, "the states")
    g[2].wait_all_up()
    for node in "node1", "node2":
        wait_refused(g[2], "outdated", READ % two, node=node, consistency="stale")
        for path in "/ready", "/changes?follow=0", "/dump", "/backup":
            answer = g[2].client(node).request("GET", path)
            assert answer.http >= 500 and "outdated" in str(answer), answer
    assert g.query(READ % one).value == 50
    g[1].stop()
    g[2].stop()
    g[2].start_supervisor()
    wait_problem(g[2], "partition_outdated")


@scenario(start=False, timeout_s=180)
def an_old_disk_cannot_catch_up_by_writing(ctx):
    g, one, _ = start(ctx)
    old = stop_and_copy(ctx, g, 1)
    g[1].start()
    lsn = g.ok(ADD % (1, one))["lsn"]
    g[2].wait(lambda: g[2].ok("SELECT 1 FROM _grizzly_marks WHERE number = 1 AND lsn >= %d" % lsn)["rows"], 30, "marks")
    g[2].stop()
    g[1].stop()
    copy_files(old, g[1])
    g[1].start()
    while g.ok(ADD % (2, one))["lsn"] <= lsn:
        continue
    g[1].stop()
    g[1].start()
    g[2].start()
    wait_refused(g[1], "partition 1 has outdated data", READ % one)


@scenario(start=False)
def a_repeat_from_another_partitions_record_fences_nothing(ctx):
    g, _, two = start(ctx, settings={"query": {"turn_ms": 60000}})
    g.ok("CREATE TABLE f(k INTEGER PRIMARY KEY)")
    for k in range(1, 200):
        g.ok("INSERT INTO f VALUES (?)", [-k])
    sql = "INSERT INTO f VALUES (%d)" % two
    foreign_lsn = g.ok(sql, request_id="once")["lsn"]
    g.ok("DROP TABLE f")
    g.ok("CREATE TABLE f(k INTEGER PRIMARY KEY); ALTER TABLE f PARTITION BY (k)")
    again = g.ok(sql, request_id="once", at=2)
    assert again["repeated"] and again["lsn"] == foreign_lsn

    written = g.ok(ADD % (1, two), at=2)["lsn"]
    mark = "SELECT coalesce(max(lsn), 0) FROM _grizzly_marks WHERE number = 2"
    g[1].wait(lambda: g.query(mark).value >= written, 30, "the mark")
    assert g.query(mark).value <= g.ok(ADD % (1, two), at=2)["lsn"] < foreign_lsn


@scenario(start=False, timeout_s=180)
def a_copy_does_not_reach_the_original(ctx):
    g, one, two = start(ctx, replicas=1)
    first, second = stop_and_copy(ctx, g, 1), stop_and_copy(ctx, g, 2)

    def check_apart():
        for node in "node1", "node2":
            for sql in "DELETE FROM a", SUM, READ % two, ADD % (1, two):
                answer = str(first.query(sql, node=node))
                assert "ALTER PARTITION" in answer and "restore" in answer, answer

    g[2].start()
    start_copy(first)
    check_apart()
    g[1].start()
    start_copy(second)
    wait_problem(second, "partition_displaced")
    first.ok(ADD % (1, one))
    assert "next, run ALTER PARTITION 2" in first.query(alter(1, first)).message
    check_apart()
    first.query(alter(2, g[2])).must_fail(403, "FORBIDDEN")
    first.wait(lambda: first.query(alter(2, second)).ok, 30, "the last address")
    for node in "node1", "node2":
        for c, key in (first, two), (second, one):
            c.wait(lambda: c.query(SUM, node=node).http == 200, 30, "the new addresses")
            c.ok(ADD % (1, key), node=node)
    assert [c.query(SUM).value for c in (first, second, g[1], g[2])] == [205, 205, 200, 200]


@scenario(start=False, cases={"of_the_writer": (2, 1), "of_the_other": (1, 2)})
def the_last_write_is_reported_at_a_stop(ctx, first, second):
    g, _, two = start(ctx)
    old = stop_and_copy(ctx, g, 2)
    g[2].start()
    g[1].wait(lambda: g.query(SUM).ok, 30, "partition 2")
    g.ok(ADD % (1, two), at=2)
    g[first].stop()
    g[second].stop()
    if any(b"last exchange of marks" in pathlib.Path(log).read_bytes() for log in ctx.logs()):
        ctx.skip("the machine is too slow for the stop's time limit")
    copy_files(old, g[2])
    g[1].start()
    g[2].start_supervisor()
    wait_problem(g[2], "partition_outdated")


@scenario(start=False, timeout_s=180)
def moved_partitions_get_new_addresses(ctx):
    g, _, _ = start(ctx)

    def move(*numbers):
        g.clusters.update({n: stop_and_copy(ctx, g, n) for n in numbers})
        for n in numbers:
            start_copy(g[n])

    for moved in (2,), (1, 2):
        move(*moved)
        g.ok(alter(2, g[2]), at=moved[0])
        for c in g[1], g[2]:
            c.wait(lambda: c.query(SUM).ok, 30, "the new addresses")
    g.ok("REMOVE PARTITION 2")
    g[1].wait(lambda: [p["state"] for p in g.show()] == ["up"], 30, "the removal")
    move(1)
    g[1].wait(lambda: g.show()[0]["state"] == "up", 30, "the only partition to drop its address")
    g.add(*g.start_empty())
    assert g.query(SUM, at=3).value == 200


@scenario(start=False, timeout_s=180)
def a_former_group_without_an_address_is_restored(ctx):
    g = Group(ctx, 1)
    g.ok(PARTITIONED + "; INSERT INTO a VALUES (1, 100)")
    g.add(*g.start_empty())
    g.ok("REMOVE PARTITION 2")
    moved = stop_and_copy(ctx, g, 1)
    start_copy(moved)
    moved.wait(lambda: moved.query("SELECT addresses FROM _grizzly_partitions").rows == [[""]], 30, "no address")
    backup = str(pathlib.Path(ctx.directory, "backup.db"))
    back_up(moved, backup)
    c, _ = restored(moved, backup, replicas=1)
    for node in "node1", "node2":
        assert c.query(SUM, node=node, consistency="stale").value == 100


@scenario(start=False)
def remote_nodes_does_not_apply_to_the_heartbeat_of_a_replica(ctx):
    others = {"127.0.0.1:*": {"token_file": "token", "tls": {}}}
    c = ctx.cluster(replicas=1, settings={"remote": {"nodes": others}}).start()
    c.ok(PARTITIONED)
    c.stop()
    c.start()
    c.wait_all_up()
    for node in "node1", "node2":
        assert c.query("SELECT count(*) FROM a", node=node).value == 0


@scenario(start=False, timeout_s=180, long=True)
def a_replica_that_stays_unverified_says_so(ctx):
    hosts = Peers(ctx, tls=True).start()
    master = hosts.master()
    replica, other = hosts.others(master)
    master.ok(PARTITIONED)
    cause = "heartbeat to its master fails"

    def ready(host, options=""):
        return host.client().request("GET", "/ready" + options)

    def is_reported():
        assert ready(replica, "?settled").http == 503
        return cause in str(ready(replica))

    replica.wait(lambda: replica.query(SUM, consistency="stale").ok, 30, "the table")
    replica.stop()
    for host in master, other:
        port = host.node_port(host.own_node())
        hosts.net.cut([replica.number], [host.number], one_way=True, port=port)
    hosts.launch(replica)
    hosts.wait(is_reported, 60, "the replica to name the cause")
    assert ready(replica).http == 503
    answer = replica.query("SELECT 1", consistency="stale", timeout_ms=100)
    assert answer.code == "NO_MASTER" and cause in answer.message and "not executed" in answer.message, answer
    for host in master, other:
        wait_problem(host, "node_unverified")
        host.wait(lambda: ready(host, "?settled").http == 200, 30, "the other hosts to be ready")
    hosts.net.heal()
    hosts.wait(lambda: ready(replica, "?settled").http == 200, 30, "the replica to be verified")
    replica.ok(SUM)
    hosts.wait(lambda: "unverified" not in str(master.status()["problems"]), 30, "the problem to end")


@scenario(start=False, timeout_s=180)
def a_copy_writes_to_no_bucket_or_sink(ctx):
    s3, hook = S3Mock(ctx), Webhook()
    sinks = [{"name": "hook", "url": "http://" + hook.address}]
    first = Archive(ctx, s3).started(feed={"sinks": sinks})
    first.ok("START FEED")
    g, one, _ = start(ctx, first=first)
    hook.response = b"HTTP/1.1 500 No\r\nContent-Length: 0\r\n\r\n"
    g.ok(ADD % (1, one))
    g.ok("SHOW FEED")
    copy = stop_and_copy(ctx, g, 1)
    hook.response = hook.OK
    start_copy(copy)
    copy.ok(ADD % (1000, one))
    copy.wait(lambda: "displaced" in str(copy.node_status("node1")["archive"]), 30, "the archiver's refusal")
    assert "not archived" in copy.stop(code=1)
    assert not any(e.get("new", {}).get("n", 0) > 100 for e in events_of(hook.batches))
    first.start()
    lsn = g.ok(ADD % (1, one))["lsn"]
    first.wait(lambda: first.node_status("node1")["archive"]["archived_lsn"] >= lsn, 30, "the original's archive")
    first.wait(lambda: any(e.get("new", {}).get("n") == 102 for e in events_of(hook.batches)), 30, "its sink")
