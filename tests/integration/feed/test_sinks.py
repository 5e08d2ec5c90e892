"""The node's side of sinks, with programs as `command` sinks."""
import json
import os
import re
import sys

from support import feed, hrana, tokens
from support.cluster import alive
from support.harness import scenario
from support.metrics import metrics

# Appends each batch to NAME.out as one JSON line, after doing what NAME.mode says.
PROGRAM = r"""
import json, os, subprocess, sys, time
name, lines = sys.argv[1], []
for line in sys.stdin:
    if line != "\n":
        lines.append(line)
        continue
    mode = open(name + ".mode").read() if os.path.exists(name + ".mode") else ""
    child = subprocess.Popen(["sleep", "600"]).pid if mode in ("hang", "crash") else None
    with open(name + ".out", "a") as f:
        f.write(json.dumps({"pid": os.getpid(), "child": child, "mode": mode, "lines": lines}) + "\n")
    if mode == "hang":
        time.sleep(600)
    if mode == "crash":
        sys.exit("complaint\n" * 1000)
    print(mode or "ok", flush=True)
    lines = []
"""
MIB = 1 << 20


def sink(name, **more):
    return dict({"name": name, "command": [sys.executable, "-S", "sink.py", name]}, **more)


def start(ctx, sinks, replicas=0, feed_settings=None, **settings):
    c = ctx.cluster(replicas=replicas, settings=dict(settings, feed=dict(feed_settings or {}, sinks=sinks)))
    with open(os.path.join(c.data_dir, "sink.py"), "w") as f:
        f.write(PROGRAM)
    c.start().ok("CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE other(v)")
    return c


def reload(c, sinks):
    c.config["feed"]["sinks"] = sinks
    c.write_config()
    assert c.command("reload").returncode == 0


def set_mode(c, name, mode):
    path = os.path.join(c.data_dir, name + ".mode")
    with open(path + ".new", "w") as f:
        f.write(mode)
    os.rename(path + ".new", path)


def batches(c, name):
    with open(os.path.join(c.data_dir, name + ".out"), "a+") as f:
        f.seek(0)
        return [json.loads(line) for line in f if line.endswith("\n")]


def delivered(c, name):
    return [json.loads(line) for batch in batches(c, name) if not batch["mode"] for line in batch["lines"]]


def show(c, node=None):
    columns = ("state", "position", "lag_events", "error")
    return {row[0]: dict(zip(columns, row[1:])) for row in c.query("SHOW SINKS", node=node).rows}


def wait_state(c, name, state, error=""):
    def is_reached():
        row = show(c)[name]
        return row["state"] == state and error in (row["error"] or "") and row
    return c.wait(is_reached, 20, "sink %s to be %s %s" % (name, state, error))


def wait_caught_up(c, *names):
    row = {"state": "ok", "position": feed.newest(c.client()), "lag_events": 0, "error": None}
    c.wait(lambda: all(show(c)[name] == row for name in names), 20, "%s to catch up" % (names,))


def wait_delivered(c, name):
    newest = feed.newest(c.client())
    c.wait(lambda: delivered(c, name)[-1].get("id") == newest, 20, "sink %s to get %s" % (name, newest))
    return delivered(c, name)


def wait_hanging(c, name):
    batch = c.wait(lambda: [b for b in batches(c, name) if b["mode"] == "hang" and alive(b["pid"])], 20, "a hang")[-1]
    return batch["pid"], batch["child"]


def wait_dead(c, *pids):
    c.wait(lambda: not any(map(alive, pids)), 10, "the sink's processes to die")


def fill(c, table, kib):
    c.ok("INSERT INTO %s(v) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
         "SELECT hex(randomblob(512)) FROM n" % (table, kib))


def read_log(c):
    with open(os.path.join(c.data_dir, "log", "node1.log")) as f:
        return f.read()


def has_thread(c, node):
    tasks = "/proc/%d/task/" % c.pid(node)
    names = []
    for task in os.listdir(tasks):
        with open(tasks + task + "/comm") as f:
            names.append(f.read())
    return "sinks\n" in names


@scenario(start=False, timeout_s=120, tsan=True)
def delivery_is_in_order_and_at_least_once_over_failovers(ctx):
    c = start(ctx, [sink("all"), sink("now", **{"from": "now"})], replicas=2)
    assert wait_state(c, "now", "waiting")["position"] is None
    assert c.query("SELECT name FROM sqlite_schema WHERE name = '_grizzly_sinks'").rows == []
    c.ok("START FEED")
    fill(c, "t", 2500)
    c.ok("INSERT INTO t(v) VALUES (hex(randomblob(%d)))" % MIB)
    wait_caught_up(c, "all")
    sizes = [(sum(map(len, b["lines"])), len(b["lines"])) for b in batches(c, "all")]
    assert all(size <= MIB or count == 1 for size, count in sizes) and max(sizes)[0] > 2 * MIB
    assert all(show(c, node)["all"]["lag_events"] == 0 for node in c.replicas())

    for change in (lambda: c.command("switchover").check_returncode(), lambda: c.kill(c.master())):
        c.wait_all_up()
        set_mode(c, "all", "hang")
        c.ok("INSERT INTO t(v) VALUES ('unconfirmed')")
        pids = wait_hanging(c, "all")
        c.wait(lambda: sorted(os.listdir("/proc/%d/fd" % pids[0])) == ["0", "1", "2"], 10, "only the three pipes")
        c.ok("INSERT INTO t(v) VALUES ('beside the hang')")
        set_mode(c, "all", "")
        change()
        wait_dead(c, *pids)
        c.wait_writable()
    wait_caught_up(c, "all", "now")
    for name in ("all", "now"):
        kept = []
        for event in delivered(c, name):
            if not kept or event["seq"] > kept[-1]["seq"]:
                kept.append(event)
        assert kept == feed.events(c.client(), after="oldest")
    c.wait_all_up()
    c.wait(lambda: [has_thread(c, node) for node in [c.master(), *c.replicas()]] == [True, False, False], 10,
           "only the master to have the thread")
    c.stop()


@scenario(start=False, timeout_s=120)
def failing_sinks_retry_until_they_are_gone(ctx):
    errors = {"missing": "cannot start", "crash": "exited with code 1", "refuse": "no, it's \"late\"",
              "flood": "y", "early": "before it had read", "binary": "???"}
    c = start(ctx, [sink("crash"), sink("refuse"), sink("filtered", tables=["other"]),
                    sink("missing", command=["./missing"]), sink("flood", command=["yes"]),
                    sink("early", command=["sh", "-c", "echo ok; sleep 600"]),
                    sink("binary", command=["sh", "-c", r"printf '\377\0\33\n'; sleep 600"])],
              feed_settings={"keep_bytes": MIB})
    set_mode(c, "crash", "crash")
    set_mode(c, "refuse", errors["refuse"])
    c.ok("START FEED")
    c.ok("INSERT INTO t(v) VALUES (1)")
    for name, error in errors.items():
        assert wait_state(c, name, "retrying", error)["lag_events"] == 2
    wait_dead(c, batches(c, "crash")[0]["child"])
    assert len({b["pid"] for b in batches(c, "refuse")}) == 1, "an error line does not restart a program"
    figures = metrics(c)
    for metric, value in (("grizzly_sink_lag_events", 2), ("grizzly_sink_failing", 1)):
        assert [v for labels, v in figures[metric].items() if 'sink="crash"' in labels] == [value]
    assert 20 <= read_log(c).count("sink crash prints: complaint") < 200

    for _ in range(4):
        fill(c, "t", 500)
        c.ok("INSERT INTO other VALUES (1)")
        wait_delivered(c, "filtered")
    for name in errors:
        wait_state(c, name, "gone", "GONE")
    c.ok("INSERT INTO t(v) VALUES (2)")
    wait_caught_up(c, "filtered")
    assert [e["op"] for e in delivered(c, "filtered")] == ["insert", "commit"] * 4

    set_mode(c, "refuse", "")
    tokens.ask(c, tokens.add(c, "writer", "write"), "REMOVE SINK refuse").must_fail(403, "FORBIDDEN")
    c.query("REMOVE SINK nobody").must_fail(404, "NOT_FOUND")
    c.ok("REMOVE SINK refuse")
    wait_caught_up(c, "refuse")
    kept = feed.events(c.client(), after="oldest")
    assert delivered(c, "refuse")[-len(kept):] == kept
    c.stop()


@scenario(start=False, timeout_s=120)
def a_snapshot_begins_anew_after_a_hang_and_after_gone(ctx):
    limit_ms = 3000 + 1000 * ctx.slow
    c = start(ctx, [sink("copy", **{"from": "snapshot"})], query={"timeout_ms": limit_ms, "timeout_max_ms": limit_ms})
    fill(c, "t", 1200)
    set_mode(c, "copy", "hang")
    c.ok("START FEED")
    pids = wait_hanging(c, "copy")
    c.ok("INSERT INTO t(v) VALUES ('beside the hang')")
    set_mode(c, "copy", "busy")
    assert wait_state(c, "copy", "retrying", "busy")["position"] is None
    assert "sink copy is retrying: the snapshot took longer than query.timeout_max_ms" in read_log(c)
    wait_dead(c, *pids)
    for _ in range(2):
        c.ok("STOP FEED")
        set_mode(c, "copy", "")
        c.ok("START FEED")
        wait_delivered(c, "copy")
        c.ok("INSERT INTO t(v) VALUES ('after the snapshot')")
        lines = wait_delivered(c, "copy")
        lines = lines[max(i for i, line in enumerate(lines) if line["op"] == "snapshot"):]
        assert [line["op"] for line in lines[-3:]] == ["position", "insert", "commit"]
        assert [list(x["new"].values()) for x in lines if x["op"] == "insert"] == c.query("SELECT * FROM t").rows
    wait_caught_up(c, "copy")
    assert max(sum(map(len, b["lines"])) for b in batches(c, "copy")) <= MIB
    c.stop()


@scenario(start=False, timeout_s=120)
def a_reload_adds_and_removes_sinks_beside_a_transaction(ctx):
    c = start(ctx, [], query={"turn_ms": 100})
    assert c.query("SHOW SINKS").rows == []
    c.ok("START FEED")
    c.ok("INSERT INTO t(v) VALUES ('before')")
    assert not has_thread(c, "node1")

    stream = hrana.open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO t(v) VALUES ('in a transaction')")
    set_mode(c, "a", "busy")
    env = sink("env", command=["sed", "-n", "w env.out", "/proc/self/status", "/proc/self/environ"])
    reload(c, [sink("a"), sink("b", **{"from": "now"}), env])
    c.wait(lambda: len(batches(c, "a")) >= 5, 20, "1.5 s of back-off")
    assert [(row["state"], row["position"]) for row in show(c).values()] == [("waiting", None)] * 3, \
        "the positions wait for the write lock"
    assert "in a transaction" not in json.dumps(batches(c, "a"))
    set_mode(c, "a", "")
    stream.run("COMMIT")
    wait_caught_up(c, "a", "b")
    with open(os.path.join(c.data_dir, "env.out"), errors="replace") as f:
        clean = re.compile("SigBlk:\t0+\n.*PATH=", re.S)
        inherited = c.wait(lambda: f.seek(0) or clean.search(f.read()), 10, "no signal to be blocked")
    assert "LISTEN_" not in inherited.string

    reload(c, [sink("a")])
    wait_dead(c, batches(c, "b")[-1]["pid"])
    position = feed.newest(c.client())
    c.ok("INSERT INTO t(v) VALUES ('unlisted')")
    wait_caught_up(c, "a")
    assert len({b["pid"] for b in batches(c, "a")}) == 1
    assert show(c)["b"] == {"state": "unconfigured", "position": position, "lag_events": 2, "error": None}
    reload(c, [sink("b", **{"from": "now"})])
    wait_caught_up(c, "b")
    assert [e["new"]["v"] for e in delivered(c, "b") if e["op"] == "insert"] == ["in a transaction", "unlisted"]

    reload(c, [])
    c.wait(lambda: not has_thread(c, "node1"), 10, "the thread to end")
    c.ok("REMOVE SINK 'env'")
    assert {name: row["state"] for name, row in show(c).items()} == {"a": "unconfigured", "b": "unconfigured"}
    c.stop()
