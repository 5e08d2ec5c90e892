"""After committed writes are lost, a receiver gets a new copy, or its sink says that it is wrong."""
import os
import pathlib
import shutil
import signal

from support import backups, feed, releases
from support.faults import Faults
from support.feed_by_key import RowsByKey
from support.group import Group, address
from support.harness import scenario
from support.receivers import Webhook, events_of
from support.recovery import lost_writes, recover
from support.snapshots import log_of

CREATE = "CREATE TABLE t(id INTEGER PRIMARY KEY)"


def sink(name, hook, start="snapshot"):
    return {"name": name, "url": "http://" + hook.address, "from": start}


def set_sinks(c, sinks):
    c.config["feed"] = {"sinks": sinks}
    c.write_config()


def insert(c, *ids):
    for n in ids:
        c.wait(lambda: c.ok("INSERT INTO t VALUES (?)", [n], request_id=str(n)), 30, "the write")


def received(hook, unique="seq"):
    return [n for n, in RowsByKey(events_of(hook.batches), unique).rows("t")]


def await_rows(c, hook, ids, unique="seq"):
    c.wait(lambda: received(hook, unique) == ids, 30, "the receiver to have %s" % ids)


def await_sinks(c, **states):
    """Returns their errors. A sink that is ok has stored the newest position."""
    def have_states():
        sinks = {s["name"]: s for s in c.ok("SHOW SINKS", format="objects")["rows"]}
        return all(sinks[name]["state"] == state and (state != "ok" or sinks[name]["lag_events"] == 0)
                   for name, state in states.items()) and {name: s["error"] for name, s in sinks.items()}
    return c.wait(have_states, 30, "the sinks to be %s" % states)


def count_snapshots(hook):
    return [line["op"] for line in events_of(hook.batches)].count("snapshot")


def await_gone(c, name):
    assert "recover may have given up delivered events" in await_sinks(c, **{name: "gone"})[name]
    c.wait(lambda: "sink_gone" in [p["code"] for p in c.status()["problems"]], 30, "the problem")


@scenario(start=False, timeout_s=120)
def each_recovery_gives_a_new_copy_or_stops_the_sink(ctx):
    hooks = {name: Webhook() for name in ("copy", "events", "unlisted", "late")}
    sinks = {name: sink(name, hook, "oldest" if name in ("events", "late") else "snapshot")
             for name, hook in hooks.items()}
    c = ctx.cluster(settings={"feed": {"sinks": [sinks[name] for name in ("copy", "events", "unlisted")]}}).start()
    c.ok("START FEED")
    c.ok(CREATE)
    insert(c, 1, 2)
    await_sinks(c, copy="ok", events="ok", unlisted="ok")
    kept = feed.newest(c.client())
    with lost_writes(c):
        set_sinks(c, [sinks[name] for name in ("copy", "events", "unlisted", "late")])
        assert c.command("reload").returncode == 0
        insert(c, 3, 4)
        for name in "copy", "events", "unlisted", "late":
            await_rows(c, hooks[name], [1, 2, 3, 4])
        lost = feed.newest(c.client())
    set_sinks(c, [sinks[name] for name in ("copy", "events", "late")])
    assert "REMOVE SINK" in c.command("recover").stdout
    assert "REMOVE SINK" in recover(c)
    insert(c, 11, 12, 13)
    await_rows(c, hooks["copy"], [1, 2, 11, 12, 13])
    for name in "events", "late":
        await_gone(c, name)
    feed.assert_gone(c, lost)
    assert RowsByKey(feed.events(c.client(), after=kept)).rows("t") == [[11], [12], [13]]

    await_sinks(c, copy="ok")
    with lost_writes(c):
        insert(c, 14)
        await_rows(c, hooks["copy"], [1, 2, 11, 12, 13, 14])
    recover(c)
    insert(c, 21)
    await_rows(c, hooks["copy"], [1, 2, 11, 12, 13, 21])
    await_sinks(c, copy="ok")
    assert received(hooks["events"]) == received(hooks["late"]) == [1, 2, 3, 4]

    c.ok("REMOVE SINK events")
    await_sinks(c, events="ok")
    c.stop()
    set_sinks(c, [sinks[name] for name in ("copy", "events", "unlisted")])
    insert(c.start(), 22)
    for name in "copy", "unlisted":
        await_rows(c, hooks[name], [1, 2, 11, 12, 13, 21, 22])
    await_sinks(c, copy="ok", events="ok", unlisted="ok")
    assert count_snapshots(hooks["copy"]) == 3


@scenario(start=False, timeout_s=120, cases={"never_on": ([],), "off": (["START FEED", "STOP FEED"],)})
def the_lost_writes_have_started_a_feed_that_was(ctx, before):
    copy, events = Webhook(), Webhook()
    c = ctx.cluster().start()
    for sql in CREATE, *before:
        c.ok(sql)
    set_sinks(c, [sink("copy", copy), sink("events", events, "oldest")])
    with lost_writes(c):
        c.ok("START FEED")
        insert(c, 3)
        for hook in copy, events:
            await_rows(c, hook, [3])
    recover(c)
    c.wait(lambda: c.ok("START FEED"), 30, "the feed")
    insert(c, 11)
    await_rows(c, copy, [11])
    await_gone(c, "events")


def start_and_lose_a_row(c, hook):
    set_sinks(c, [sink("copy", hook)])
    c.start().ok("START FEED")
    c.ok(CREATE)
    insert(c, 1)
    await_sinks(c, copy="ok")
    with lost_writes(c):
        insert(c, 3)
        await_rows(c, hook, [1, 3])


@scenario(start=False, timeout_s=120)
def the_next_master_sends_the_copy_if_the_survivors_disk_is_full(ctx):
    hook, faults = Webhook(), Faults(ctx)
    c = faults.prepare(ctx.cluster())
    start_and_lose_a_row(c, hook)
    faults.space(os.path.realpath(c.data_dir) + "/node2", 40 << 20)
    recover(c)
    insert(c, 11)
    await_rows(c, hook, [1, 11])


@scenario(replicas=0, timeout_s=120)
def a_recovery_does_not_start_the_sinks_of_a_restored_cluster(c):
    hook, path = Webhook(), os.path.join(c.ctx.directory, "backup.db")
    c.ok("START FEED")
    c.ok(CREATE)
    backups.back_up(c, path)
    staging, _ = backups.restored(c, path, replicas=2, settings={"feed": {"sinks": [sink("copy", hook)]}})
    with lost_writes(staging):
        insert(staging, 3)
    recover(staging)
    insert(staging, 11)
    assert "restored" in await_sinks(staging, copy="gone")["copy"] and hook.heads == []


@scenario(start=False, timeout_s=120)
def the_mark_of_another_clusters_recovery_is_ignored(ctx):
    hook = Webhook()
    c = ctx.cluster(replicas=0, settings={"feed": {"sinks": [sink("events", hook, "oldest")]}})
    pathlib.Path(c.data_dir, "sinks.recovered").write_text('{"term": 99, "lsn": 1}')
    c.start().ok("START FEED")
    c.ok(CREATE)
    insert(c, 1)
    await_rows(c, hook, [1])


@scenario(start=False, timeout_s=600, long=True)
def a_master_of_the_last_release_sends_the_new_copy_too(ctx):
    old, hook, c = releases.last_release(ctx), Webhook(), ctx.cluster()
    start_and_lose_a_row(c, hook)
    set_sinks(c, [])
    recover(c)
    insert(c, 11)
    c.ok("CREATE TABLE a(v); PRAGMA legacy_alter_table = ON; ALTER TABLE a RENAME TO b")
    c.wait_all_up()
    c.stop()
    set_sinks(c, [sink("copy", hook)])
    c.supervisor_bin = os.path.join(old, "grizzly-supervisor")
    await_rows(c.start(), hook, [1, 11])
    assert "ALTER TABLE a RENAME TO b" in [line.get("sql") for line in feed.events(c.client(), after="oldest")]


@scenario(start=False, timeout_s=120, cases={"first": (1,), "second": (2,)}, long=True)
def a_groups_sink_follows_the_recovery_of_partition(ctx, number):
    hook = Webhook()
    g = Group(ctx, 2, replicas=2, first=ctx.cluster(settings={"feed": {"sinks": [sink("copy", hook)]}}).start())
    g.ok("START FEED ON ALL PARTITIONS")
    g.ok(CREATE + "; ALTER TABLE t PARTITION BY (id)")
    kept, lost, *new = g.keys_of(number, "t", "id", 4)
    insert(g[1], kept)
    await_sinks(g[1], copy="ok")
    with lost_writes(g[number]):
        insert(g[number], lost)
        await_rows(g[1], hook, [kept, lost])
    recover(g[number])
    rejoin = "ALTER PARTITION %d ADDRESS %s CONFIRM" % (number, address(g[number]))
    g[1].wait(lambda: g.ok(rejoin, at=3 - number), 30, rejoin)
    insert(g[1], *new)

    def is_right():
        if g.ok("SHOW SINKS", format="objects")["rows"][0]["state"] == "gone":  # partition 1 was outdated
            g.ok("REMOVE SINK copy")
        return received(hook) == [kept, *new]
    g[1].wait(is_right, 30, "the receiver's rows")


@scenario(start=False, timeout_s=120)
def ids_tell_new_events_from_those_that_an_async_failover_has_lost(ctx):
    hook = Webhook()
    c = ctx.cluster(settings={"durability": "async", "feed": {"sinks": [sink("events", hook, "oldest")]}}).start()
    assert "drop repeated events by id" in c.command("check-config").stderr
    c.ok("START FEED")
    c.ok(CREATE)
    insert(c, 1)
    c.wait_converged()
    replicas = c.replicas()
    c.freeze("supervisor")  # or it would restart them
    for node in replicas:
        os.kill(c.last_pids[node], signal.SIGKILL)
    insert(c, 3)
    await_rows(c, hook, [1, 3])
    c.kill_all()
    shutil.rmtree(os.path.join(c.data_dir, c.last_master))
    insert(c.start(), 11)
    await_rows(c, hook, [1, 3, 11], "id")
    assert "drop repeated events by id" in log_of(c, c.master())


@scenario(start=False, timeout_s=120)
def a_recovery_that_fails_after_it_has_replaced_the_log_gives_up_the_sinks(ctx):
    hook, faults = Webhook(), Faults(ctx)
    c = faults.prepare(ctx.cluster(replicas=0, settings={
        "durability": "async", "store": {"segment_size_bytes": 65536},
        "feed": {"sinks": [sink("events", hook, "oldest")]}})).start()
    c.ok("START FEED")
    c.ok("CREATE TABLE t(v)")
    for _ in range(8):
        c.ok("INSERT INTO t VALUES (randomblob(20000))")
    await_sinks(c, events="ok")
    c.kill_all()
    sorted(pathlib.Path(c.data_dir).glob("node1/wal/*.wal"))[-2].unlink()
    faults.fail("write", os.path.realpath(c.data_dir) + "/supervisor.term")
    done = c.command("recover", "--accept-loss")
    assert done.returncode == 1 and "the damaged log" in done.stdout, done
    faults.off("write")
    await_gone(c.start(), "events")
