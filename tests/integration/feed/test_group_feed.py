"""The feed of a group has each change once, in one order, at every endpoint."""
import contextlib
import json
import os
import random
import shutil
import socket
import sys
import threading

from support import feed
from support.fakes import Relay
from support.faults import Faults
from support.feed_copy import Copy, Follower
from support.group import Group
from support.harness import scenario
from support.keyed_copies import ORDERS, assert_rows_by_key, assert_topic, reassign, rebuild
from support.receivers import MockKafka, Webhook, events_of
from support.recovery import AS_A_SNAPSHOT

SCHEMA = """CREATE TABLE kinds(id INTEGER PRIMARY KEY, n); ALTER TABLE kinds COPY TO ALL PARTITIONS;
    CREATE TABLE a(id INTEGER PRIMARY KEY, n); ALTER TABLE a PARTITION BY (id);
    CREATE TABLE b(k TEXT PRIMARY KEY, kind REFERENCES kinds ON UPDATE CASCADE); ALTER TABLE b PARTITION BY (k);
    CREATE TABLE plain(n); INSERT INTO kinds VALUES (1, 0)"""
FILL = """INSERT INTO a WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) SELECT i, 100 FROM n;
    INSERT INTO b SELECT 'k' || id, 1 FROM a WHERE id < 40"""
TRANSFER = "UPDATE a SET n = n - 1 WHERE id = %d; UPDATE a SET n = n + 1 WHERE id = %d"
TABLES = ("kinds", "a", "b", "plain")


def start(ctx, partitions, statement="START FEED ON ALL PARTITIONS", **more):
    g = Group(ctx, partitions, **more)
    for sql in (statement, SCHEMA, FILL):
        g.ok(sql, at=partitions)
    return g


@scenario(start=False)
def a_refused_start_keeps_the_feed_of_each_partition(ctx):
    g = Group(ctx)
    for c in g.clusters.values():
        c.ok("START FEED")
    g.ok("CREATE TABLE plain(n)")
    position = feed.newest(g[1].client())
    g.ok("INSERT INTO plain VALUES (1)")
    g[2].stop()
    assert g.query("START FEED ON ALL PARTITIONS").code == "REMOTE_ERROR"
    g[2].start()
    assert [line["op"] for line in feed.events(g[1].client(), after=position) if line.get("table") == "plain"] == [
        "insert"]


def migrate(g):
    """Ids change their partition, also by PARTITION BY NONE."""
    g.ok("CREATE TABLE orders%s; ALTER TABLE orders PARTITION BY (c)" % ORDERS)
    g.ok("INSERT INTO orders(c) SELECT id FROM a WHERE id <= 40")
    g.ok(";".join(reassign("orders")))
    for sql in rebuild("orders", key=None, where="c % 2") + ["ALTER TABLE orders PARTITION BY NONE"]:
        g.ok(sql)


def assert_copy(g, lines):
    """Applies the lines as a receiver that drops each seq that it has seen."""
    copy = Copy()
    for line in lines:
        if copy.seq is None and "seq" in line:
            copy.seq = line["seq"] - (line["op"] != "position")
        if "seq" not in line or line["seq"] > copy.seq:
            copy.apply(line)
    for table in TABLES:
        select = "SELECT * FROM %s ORDER BY 1" % table
        assert copy.rows(select) == g.query(select).rows, table


def wait_sinks(g, state="ok", at=1):
    newest = feed.newest(g[at].client()) if state == "ok" else None

    def has_arrived():
        return all(s["state"] == state and newest in (None, s["position"])
                   for s in g.ok("SHOW SINKS", at=at, format="objects")["rows"])
    g[at].wait(has_arrived, 60, "the sinks to be " + state)


def has_problem(c, code):
    return code in [problem["code"] for problem in (c.status() or {}).get("problems", [])]


class Writer(threading.Thread):
    """Its writes may fail, because the tests compare with whatever has been committed."""

    def __init__(self, g):
        super().__init__(daemon=True)
        self.client, self.stop = g[1].client(), threading.Event()

    def run(self):
        dice = random.Random(1)
        while not self.stop.wait(0.01):
            transfer = TRANSFER % (dice.randint(1, 300), dice.randint(1, 300))
            try:
                self.client.query(dice.choice([transfer] * 4 + ["UPDATE kinds SET id = id + 1",
                                                                "INSERT INTO plain VALUES (random())"]))
            except OSError:
                continue

    def __enter__(self):
        self.start()

    def __exit__(self, *_):
        self.stop.set()
        self.join()


@scenario(start=False, timeout_s=120, long=True)
def consumers_lose_nothing_while_a_cluster_grows_fails_over_and_shrinks(ctx):
    hook = Webhook()
    g = start(ctx, 1, "START FEED", replicas=2, settings={"feed": {"sinks": [
        {"name": "hook", "url": "http://" + hook.address}]}})
    early = feed.changes(g[1].client(), after="oldest")
    with feed.Stream(g[1].client(g[1].replicas()[0])) as connected:
        g.add(*g.start_empty())
        assert feed.newest(g[2].client()) == early[-1]["id"]
        g.rebalance()
        g.ok("UPDATE a SET n = n + 1")
        assert [line["op"] for line in connected.until("commit")] == ["update"] * 300 + ["commit"]
    follower = Follower(1, lambda dice: g[1].client("node%d" % dice.randint(1, 3)), snapshot=1)
    with Writer(g):
        snapshots = [feed.changes(c, snapshot=1) for c in (g[2].client(), g[1].client(g[1].replicas()[0]))]
        for number in (2, 1):
            g[number].kill(g[number].master())
            g[number].wait_writable()
        g.replicas = 0
        g.add(*g.start_empty())
        g.ok("REMOVE PARTITION 2")
        g[1].wait(lambda: len(g.show()) == 2, 60, "partition 2 to leave")
        g[2].stop()
    g[1].wait(lambda: g.ok("CREATE TABLE settled(n)"), 60, "the move to end")
    migrate(g)
    for lines in [early] + snapshots:
        assert_copy(g, lines + feed.events(g[3].client(), after=lines[-1]["id"]))
    assert feed.events(g[3].client(), after=early[-1]["lsn"]) == feed.events(g[1].client(), after=early[-1]["id"])
    wait_sinks(g, at=3)
    assert_copy(g, events_of(hook.batches))
    g.ok("DROP TABLE b")  # it has no rowids to compare
    follower.finish(g[3].client())


@scenario(start=False, timeout_s=120)
def every_endpoint_serves_the_same_feed(ctx):
    g = start(ctx, 2, tls=True)
    one, two = g[1].client(), g[2].client()
    after = feed.show_feed(g[2])["newest"]
    g.ok("START FEED", at=2)
    g.ok(TRANSFER % (1, 2), request_id="transfer")
    commits = [line for line in feed.events(two, after=after) if line["op"] == "commit"]
    assert sorted((c["partition"], c["parts"], c["transaction"]) for c in commits) == [
        (number, 2, commits[0]["transaction"]) for number in (1, 2)]
    two.request("GET", "/changes?after=%d" % commits[0]["lsn"]).must_fail(400, "BAD_REQUEST")

    with feed.Stream(two, headers={"Accept": "text/event-stream", "Last-Event-ID": after}, tables="kinds") as stream:
        g.ok("UPDATE kinds SET n = 7")
        lines = (json.loads(line[5:]) for line in stream.response if line.startswith(b"data:"))
        ops = (line["op"] for line in lines if line["op"] != "position")
        assert [next(ops), next(ops)] == ["update", "commit"]

    g.ok("CREATE INDEX by_n ON a(n)")
    g.ok("""CREATE TABLE new_a(id INTEGER PRIMARY KEY, n, pad);
        INSERT INTO new_a SELECT *, hex(zeroblob(1500)) FROM a; DROP TABLE a; ALTER TABLE new_a RENAME TO a""")
    migrate(g)
    assert_rows_by_key(g, feed.events(two, after="oldest"), ["orders"])
    assert feed.events(one, after="oldest") == feed.events(two, after="oldest")
    assert_copy(g, feed.changes(two, after="oldest"))
    assert_copy(g, feed.changes(two, snapshot=1))
    assert [line["table"] for line in feed.changes(two, snapshot=1, tables="b") if "new" in line] == ["b"] * 39

    last = feed.changes(two)[-1]
    g.ok("STOP FEED", at=2)
    assert [feed.show_feed(c)["state"] for c in g.clusters.values()] == ["off", "off"]
    g.ok("START FEED ON ALL PARTITIONS")
    feed.assert_gone(g[2], last["id"])
    assert feed.changes(two)[-1]["seq"] > last["seq"]


@scenario(start=False, timeout_s=120)
def a_missing_partition_or_event_is_an_error(ctx):
    hook = Webhook()
    g = start(ctx, 2, settings={"feed": {"keep_bytes": 1 << 20, "sinks": [
        {"name": "hook", "url": "http://" + hook.address, "from": "snapshot"}]}})
    after = feed.newest(g[1].client())
    with feed.Stream(g[1].client()) as stream:
        g[2].stop()
        error = list(stream)[-1]
    assert error["code"] == "REMOTE_ERROR" and "partition 2" in error["message"], error
    g[1].client().request("GET", "/changes?follow=0").must_fail(502, "REMOTE_ERROR")
    wait_sinks(g, "retrying")
    g[2].start()
    assert feed.events(g[2].client(), after=after) == []

    g[1].stop()
    for _ in range(12):  # Partition 2 prunes events that have not been merged.
        g.ok("UPDATE a SET n = hex(randomblob(200000)) WHERE id = 1", at=2)
    g[1].start()
    feed.assert_gone(g[2], after)
    wait_sinks(g)
    assert_copy(g, events_of(hook.batches))


@scenario(start=False, timeout_s=120)
def each_partition_may_keep_its_own_feed(ctx):
    g = start(ctx, 2, "START FEED")
    g[1].wait(lambda: has_problem(g[1], "feed_partial"), 30, "the problem")
    g.ok("START FEED")
    after = feed.newest(g[1].client())
    with feed.Stream(g[2].client()) as stream:
        g.ok("REMOVE PARTITION 2")
        *last, end = [line for line in stream if line.get("op") != "position"]
    assert end["code"] == "FORBIDDEN" and last[-1]["id"] == feed.newest(g[2].client())
    g[2].client().request("GET", "/changes?follow=0&snapshot=1").must_fail(403, "FORBIDDEN")
    g[1].wait(lambda: len(g.show()) == 1, 60, "partition 2 to leave")
    g.ok("UPDATE a SET n = 1 WHERE id = 1")
    lines = [line for line in feed.events(g[1].client(), after=after) if "table" in line]
    assert {(line["op"], line.get("moved")) for line in lines} == {("insert", True), ("update", None)}
    assert {line["partition"] for line in feed.changes(g[2].client(), after="oldest")} == {2}
    g[1].wait(lambda: not has_problem(g[1], "feed_partial"), 30, "the problem to end")


@scenario(start=False, timeout_s=120)
def a_removed_partition_serves_no_stale_rows(ctx):
    g = start(ctx, 2, replicas=1)
    clients, select = [g[2].client(node) for node in ("node1", "node2")], "SELECT n FROM kinds"
    g[2].wait_converged()
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(feed.Stream(client, *path, **options)) for client in clients
                   for path, options in ((["/watch"], {"sql": select}), ([], {}))]
        g.ok("REMOVE PARTITION 2")
        for stream, code in zip(streams, ["FORBIDDEN", "REMOTE_ERROR"] * 2):
            *_, end = stream
            assert "removed" in end["message"] and end["code"] == code, end
    for client in clients:
        g[2].wait(lambda: client.query(select, consistency="stale").code == "FORBIDDEN", 30, "the node to know")
        for path in "/watch?sql=SELECT+n+FROM+kinds", "/changes?follow=0", "/changes?follow=0&snapshot=1", "/dump":
            client.request("GET", path).must_fail(403, "FORBIDDEN")
        client.query(select, as_of="1ms").must_fail(403, "FORBIDDEN")
        assert "has been removed" in client.request("GET", "/ready").must_fail(503, "NO_MASTER")["message"]
        client.request("GET", "/master").must_fail(503, "NO_MASTER")


@scenario(start=False, timeout_s=120)
def an_accepted_old_disk_ends_all_positions_and_stops_the_sinks(ctx):
    hook = Webhook()
    g = start(ctx, 2, settings={"feed": {"sinks": [{"name": "hook", "url": "http://" + hook.address,
                                                    "from": "snapshot"}]}})
    first, old, after = g[1], ctx.directory + "/old", feed.newest(g[1].client())
    first.stop()
    shutil.copytree(first.data_dir, old, ignore=AS_A_SNAPSHOT)
    first.start()
    g.ok("UPDATE kinds SET n = 1")  # Only partition 2 will have this barrier.
    g.wait_unlocked()
    first.stop()
    shutil.rmtree(first.data_dir)
    shutil.move(old, first.data_dir)
    first.start_supervisor()
    first.wait(lambda: has_problem(first, "sink_gone"), 60, "the sink to stop")
    g.ok("ALTER PARTITION 1 ADDRESS %s:%d CONFIRM" % (first.address, first.port), at=2)
    first.wait_ready()
    feed.assert_gone(first, after)
    assert_copy(g, feed.changes(first.client(), snapshot=1))


@scenario(start=False, timeout_s=120)
def a_full_disk_in_partition_1_is_an_error_and_loses_nothing(ctx):
    faults = Faults(ctx)
    first = faults.prepare(ctx.cluster(replicas=0)).start()
    g = start(ctx, 2, first=first, settings={"feed": {"keep_bytes": 1 << 20, "keep_s": 1}})
    after = feed.newest(first.client())
    with feed.Stream(g[2].client()) as stream:
        faults.space(os.path.realpath(first.data_dir), 40 << 20)
        first.wait(lambda: first.node_status("node1")["low_space"], 30, "the disk to be full")
        for _ in range(8):  # more than partition 2's keep_bytes
            g.ok("UPDATE a SET n = randomblob(150000) WHERE id = 1", at=2)
        assert "partition 1 cannot store" in list(stream)[-1]["message"]
    first.client().request("GET", "/changes?follow=0").must_fail(502, "REMOTE_ERROR")
    faults.off("space")
    first.wait(lambda: g.query("SHOW FEED").ok, 30, "the feed to continue")
    assert [line["op"] for line in feed.events(first.client(), after=after)] == ["update", "commit"] * 8


@scenario(start=False, timeout_s=120)
def a_sink_that_partition_1_does_not_list_is_a_problem(ctx):
    settings = {"feed": {"sinks": [{"name": "hook", "url": "http://" + Webhook().address}]}}
    g = start(ctx, 2, first=ctx.cluster(replicas=0).start(), settings=settings)
    g[2].wait(lambda: "list it there" in str(g[2].status()["problems"]), 30, "the problem")
    g[1].config.update(settings)
    g[1].write_config()
    assert g[1].command("reload").returncode == 0
    g[2].wait(lambda: not has_problem(g[2], "sink_failing"), 30, "the problem to end")


@scenario(start=False, timeout_s=120, cases={"running": (False,), "lost": (True,)})
def positions_survive_the_removal_of_a_moves_target(ctx, is_lost):
    g = start(ctx, 1, "START FEED")
    g.add(*g.start_empty())
    g[2].stop()
    g[2].config["store"]["low_space_bytes"] = 1 << 40  # blocks the move
    g[2].write_config()
    g[2].start().wait(lambda: g[2].node_status("node1")["low_space"], 30, "the disk to be full")
    g.ok("REBALANCE PARTITIONS")
    after = feed.newest(g[1].client())
    if is_lost:
        g[2].stop()
    g.ok("REMOVE PARTITION 2")
    g.ok("UPDATE kinds SET n = 1")
    assert [line["op"] for line in feed.events(g[1].client(), after=after)] == ["update", "commit"]


@scenario(start=False, timeout_s=120)
def kafka_and_a_program_have_all_changes_once_their_lag_is_0(ctx):
    kafka, path = MockKafka(ctx), os.path.join(ctx.directory, "lines")
    program = ("import sys\nf = open(sys.argv[1], 'a', buffering=1)\n"
               "for line in sys.stdin: f.write(line) if line.strip() else print('ok', flush=True)")
    g = start(ctx, 2, first=ctx.cluster(replicas=0, settings={"feed": {"sinks": [
        {"name": "kafka", "url": "kafka://%s/db" % kafka.address},
        {"name": "program", "command": [sys.executable, "-S", "-c", program, path]}]}}).start())
    wait_sinks(g)
    g.ok("UPDATE a SET n = id")
    migrate(g)
    g.ok("ALTER TABLE b RENAME k TO name; DELETE FROM b WHERE name > 'k3'")
    g[1].wait(lambda: [row[3] for row in g.query("SHOW SINKS").rows] == [0, 0], 60, "the lag to end")
    with open(path) as f:
        assert_copy(g, [json.loads(line) for line in f])
    values = {key["id"]: value for _, key, value in kafka.read("db.a")}
    assert sorted(value["after"]["n"] for value in values.values()) == list(range(1, 301))
    assert [values[key]["source"]["partition"] for key in (1, 2)] == [2, 1]
    for table in "orders", "b":
        assert_topic(g, kafka, table)


class WritingRelay(Relay):
    """Writes to a cluster before it passes a request on. That takes the locks from a sender who holds them."""

    def __init__(self, port, c):
        self.cluster = c
        super().__init__(port)

    def pump_requests(self, near, far):
        with contextlib.suppress(OSError):  # One of the two has gone.
            while piece := near.recv(65536):
                self.cluster.ok("INSERT INTO plain VALUES (1)")
                far.sendall(piece)
            far.shutdown(socket.SHUT_RDWR)


@scenario(start=False, timeout_s=120)
def positions_outlast_failed_attempts_to_add_a_partition(ctx):
    g = start(ctx, 2, settings={"query": {"turn_ms": 10}})
    early = feed.changes(g[1].client(), after="oldest")
    new, = g.start_empty()
    with contextlib.closing(WritingRelay(new.port, g[1])) as relay:
        g[1].wait(lambda: g.query("ADD PARTITION " + relay.address).code == "CONFLICT", 60, "ADD to lose its locks")
    g.add(new)
    g.rebalance()
    g.ok("UPDATE a SET n = n + 1")
    assert_copy(g, early + feed.events(g[1].client(), after=early[-1]["id"]))
