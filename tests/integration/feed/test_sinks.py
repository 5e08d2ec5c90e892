"""The node's side of sinks, with programs as `command` sinks."""
import json
import os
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


def wait_hanging(c, name):
    batch = c.wait(lambda: [b for b in batches(c, name) if b["mode"] == "hang" and alive(b["pid"])], 20, "a hang")[-1]
    return batch["pid"], batch["child"]


def wait_dead(c, *pids):
    c.wait(lambda: not any(map(alive, pids)), 10, "the sink's processes to die")


def fill(c, table, kib):
    c.ok("INSERT INTO %s(v) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
         "SELECT hex(randomblob(512)) FROM n" % (table, kib))


def has_thread(c, node):
    tasks = "/proc/%d/task/" % c.pid(node)
    names = []
    for task in os.listdir(tasks):
        with open(tasks + task + "/comm") as f:
            names.append(f.read())
    return "sinks\n" in names


@scenario(start=False, timeout_s=120)
def delivery_is_in_order_and_at_least_once_over_failovers(ctx):
    c = start(ctx, [sink("all"), sink("now", **{"from": "now"})], replicas=2)
    assert wait_state(c, "now", "waiting")["position"] is None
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
        assert sorted(os.listdir("/proc/%d/fd" % pids[1])) == ["0", "1", "2"]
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
    with open(os.path.join(c.data_dir, "log", "node1.log")) as f:
        assert f.read().count("sink crash prints: complaint") in (20, 40)

    for _ in range(4):
        fill(c, "t", 500)
        c.ok("INSERT INTO other VALUES (1)")
        seq = feed.events(c.client(), after="oldest", tables="other")[-1]["seq"]
        c.wait(lambda: delivered(c, "filtered")[-1]["seq"] == seq, 10, "the filtered sink")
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
    assert delivered(c, "refuse") == feed.events(c.client(), after="oldest")
    c.stop()


@scenario(start=False, timeout_s=120)
def a_snapshot_begins_anew_after_a_hang_and_after_gone(ctx):
    c = start(ctx, [sink("copy", **{"from": "snapshot"})],
              query={"timeout_ms": 2000 * ctx.slow, "timeout_max_ms": 2000 * ctx.slow})
    fill(c, "t", 1200)
    set_mode(c, "copy", "hang")
    c.ok("START FEED")
    pids = wait_hanging(c, "copy")
    c.ok("INSERT INTO t(v) VALUES ('beside the hang')")
    assert wait_state(c, "copy", "retrying", "query.timeout_max_ms")["position"] is None
    wait_dead(c, *pids)
    set_mode(c, "copy", "")
    c.ok("STOP FEED")
    wait_state(c, "copy", "waiting")
    for _ in range(2):
        c.ok("STOP FEED")
        c.ok("START FEED")
        wait_caught_up(c, "copy")
        c.ok("INSERT INTO t(v) VALUES ('after the snapshot')")
        wait_caught_up(c, "copy")
        lines = delivered(c, "copy")
        lines = lines[max(i for i, line in enumerate(lines) if line["op"] == "snapshot"):]
        assert [line["op"] for line in lines[-3:]] == ["position", "insert", "commit"]
        assert [list(x["new"].values()) for x in lines if x["op"] == "insert"] == c.query("SELECT * FROM t").rows
    assert max(sum(map(len, b["lines"])) for b in batches(c, "copy")) <= MIB
    c.stop()


@scenario(start=False, quick=False)
def a_reload_adds_and_removes_sinks_beside_a_transaction(ctx):
    c = start(ctx, [])
    assert c.query("SHOW SINKS").rows == []
    c.ok("START FEED")
    c.ok("INSERT INTO t(v) VALUES ('before')")
    c.wait(lambda: not has_thread(c, "node1"), 10, "no thread without sinks")
    clean = "grep SigBlk /proc/$$/status; grep SigIgn /proc/$$/status; ls /proc/$$/fd; env"
    report = sink("report", command=["sh", "-c", "echo \"$(%s)\" >report.new; mv report.new report" % clean])
    reload(c, [sink("a"), sink("b", **{"from": "now"}), report])
    wait_caught_up(c, "a", "b")
    wait_state(c, "report", "retrying")
    with open(os.path.join(c.data_dir, "report")) as f:
        text = f.read()
    assert "SigBlk:\t0000000000000000" in text and "LISTEN_" not in text and c.token not in text

    # The position moves while a transaction has the write lock, and a second passes in the sink's back-off.
    set_mode(c, "a", "busy")
    c.ok("INSERT INTO t(v) VALUES ('first')")
    stream = hrana.Stream(c.client())
    stream.pipeline(hrana.execute("BEGIN IMMEDIATE"), hrana.execute("INSERT INTO t(v) VALUES ('second')"))
    c.wait(lambda: sum(b["mode"] == "busy" for b in batches(c, "a")) >= 6, 20, "six attempts")
    assert "second" not in json.dumps(batches(c, "a") + batches(c, "b"))
    assert stream.pipeline(hrana.execute("COMMIT"))[0]["type"] == "ok"
    wait_caught_up(c, "b")

    set_mode(c, "a", "")
    reload(c, [sink("a")])
    position = wait_state(c, "b", "unconfigured")["position"]
    wait_dead(c, batches(c, "b")[-1]["pid"])
    c.ok("INSERT INTO t(v) VALUES ('third')")
    wait_caught_up(c, "a")
    assert len({b["pid"] for b in batches(c, "a")}) == 1
    assert show(c)["b"] == {"state": "unconfigured", "position": position, "lag_events": 2, "error": None}
    reload(c, [sink("b", **{"from": "now"})])
    wait_caught_up(c, "b")
    assert [e["new"]["v"] for e in delivered(c, "b") if e["op"] == "insert"] == ["first", "second", "third"]

    reload(c, [])
    c.wait(lambda: not has_thread(c, "node1"), 10, "the thread to end")
    c.ok("REMOVE SINK 'report'")
    assert {name: row["state"] for name, row in show(c).items()} == {"a": "unconfigured", "b": "unconfigured"}
