"""The change feed's lifecycle: START and STOP, retention, failover, rebuilds, loads and restores."""
import json
import os
import shutil
import time

from support import hrana, tokens
from support.backups import back_up, file_in, restored
from support.feed import assert_gone, events, show_feed
from support.harness import scenario
from support.snapshots import SMALL_LOG, lose_directory, pages_sent, trim, wait_whole
from support.transfer import grizzly

MIB = 1 << 20
OFF = {"state": "off", "oldest": None, "newest": None, "oldest_time": None, "bytes": 0}


def seq_of(position):
    return int(position.split("-")[0])


def insert(c, value):
    return c.ok("INSERT INTO t VALUES (?)", [value])["lsn"]


def values(c, node=None, **options):
    return [e["new"]["v"] for e in events(c.client(node), tables="t", **options) if e["op"] == "insert"]


def start(c):
    c.ok("CREATE TABLE t(v)")
    c.ok("START FEED")
    return show_feed(c)["newest"]


def stored(c):
    return tuple(c.query("SELECT count(*), sum(length(data)) FROM _grizzly_changes").rows[0])


def check_roles_and_syntax(c):
    reader, writer = tokens.add(c, "reader", "read"), tokens.add(c, "writer", "write")
    for sql in ("START FEED", "STOP FEED"):
        tokens.ask(c, writer, sql, c.replicas()[0]).must_fail(403, "FORBIDDEN")
        c.query(sql + "; SELECT 1").must_fail(400, "BAD_REQUEST")
        c.query(statements=[{"sql": "SELECT 1"}, {"sql": sql}]).must_fail(400, "BAD_REQUEST")
        with hrana.fails("SQLITE_ERROR", "within a transaction"):
            hrana.open_stream(c).run("BEGIN", sql)
    assert tokens.ask(c, reader, "SHOW FEED").rows == [list(OFF.values())]


def check_tables_are_protected(c):
    for table in ("_grizzly_feed", "_grizzly_changes"):
        for sql in ("DELETE FROM %s", "DROP TABLE %s", "ALTER TABLE %s RENAME TO mine"):
            c.query(sql % table).must_fail(403, "FORBIDDEN")
    assert b"_grizzly" not in c.client().request("GET", "/dump").body + grizzly(c, ".schema").stdout


@scenario()
def statements_start_and_stop_the_feed(c):
    replica = c.replicas()[0]
    c.ok("CREATE TABLE t(v)")
    c.ok("STOP FEED")
    check_roles_and_syntax(c)
    assert c.query("SELECT name FROM sqlite_schema WHERE name = '_grizzly_feed'").rows == []
    lsn = c.ok("start feed;", node=replica)["lsn"]
    first = show_feed(c, node=replica, consistency="session", min_lsn=lsn)
    assert (first["state"], first["oldest"], first["bytes"]) == ("on", first["newest"], 0), first
    grizzly(c, "START FEED")
    hrana.open_stream(c, replica).run("START FEED")
    assert c.client(replica).request("POST", "/db/execute", '["START FEED"]').json == {"results": [{}]}
    assert show_feed(c) == first
    check_tables_are_protected(c)
    insert(c, "a")
    assert values(c, after=first["newest"]) == ["a"]
    assert tokens.metric(c, c.master(), "feed_bytes") == show_feed(c)["bytes"] > 0
    insert(c, "x" * 100000)
    c.ok("INSERT INTO t SELECT v FROM t, generate_series(1, 30)")
    old = show_feed(c)["newest"]
    c.ok("STOP FEED")
    assert show_feed(c) == OFF
    insert(c, "unseen")
    c.wait(lambda: stored(c)[0] == 1, 20, "the events to be deleted")
    assert stored(c)[1] < 100
    c.ok("START FEED")
    insert(c, "b")
    assert seq_of(show_feed(c)["oldest"]) > seq_of(old) and values(c, after="oldest") == ["b"]
    assert_gone(c, old)
    assert_gone(c, lsn)
    with open(os.path.join(c.data_dir, "log", "audit.jsonl")) as f:
        lines = [line for line in map(json.loads, f) if line["action"].endswith(" feed")]
    assert [line["action"] for line in lines] == ["stop feed"] + ["start feed"] * 4 + ["stop feed", "start feed"]
    assert all(line["outcome"] == "ok" and "token" in line["by"] for line in lines), lines


@scenario(replicas=0, settings={"feed": {"keep_bytes": MIB}, "query": {"turn_ms": 100}})
def retention_bounds_the_size_and_spares_an_open_transaction(c):
    first = start(c)
    for _ in range(60):
        insert(c, "x" * 50000)
        assert stored(c)[1] < MIB + 200000
    assert MIB <= show_feed(c)["bytes"] < MIB + 200000
    assert_gone(c, first)

    before = show_feed(c)["newest"]
    c.ok("INSERT INTO t SELECT zeroblob(30000) FROM generate_series(1, 100)")
    insert(c, "after")
    assert len(values(c, after=before)) == 101, "a transaction that exceeds the bound can still be read"
    c.wait(lambda: show_feed(c)["oldest"] == before, 10, "the events before it to be pruned")

    held = hrana.open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO t VALUES ('held')")
    c.config["feed"]["keep_s"] = 1
    c.write_config()
    assert c.command("reload").returncode == 0
    time.sleep(2.5)  # pruning is due, and would end the transaction after a second if it counted as waiting
    assert stored(c)[0] > 1
    held.run("COMMIT")
    c.wait(lambda: stored(c)[0] == 1, 20, "an idle master to prune")
    assert show_feed(c)["bytes"] == 0 and values(c, after=show_feed(c)["newest"]) == []


@scenario(settings=SMALL_LOG)
def positions_survive_failover_and_a_rebuild(c):
    first = start(c)
    insert(c, 1)
    c.kill(c.master())
    c.wait_writable()
    c.wait_all_up()
    insert(c, 2)
    trim(c)
    rebuilt = c.replicas()[0]
    lose_directory(c, rebuilt)
    c.wait(lambda: pages_sent(c), 30, "a snapshot")
    wait_whole(c)
    assert events(c.client(rebuilt), after=first, tables="t") == events(c.client(), after=first, tables="t")
    done = c.command("switchover", "--to", rebuilt)
    assert done.returncode == 0, done.stderr
    insert(c, 3)
    assert values(c, after=first) == [1, 2, 3]

    c.wait_all_up()
    pids = [c.pid(node) for node in c.replicas()]
    pids.append(c.freeze("supervisor"))
    for pid in pids[:2]:
        c.freeze_pid(pid)
    c.query("INSERT INTO t VALUES (4)", node=rebuilt, timeout_ms=1000).must_fail(503, "NO_QUORUM")
    assert values(c, rebuilt, after=first) == [1, 2, 3], "an event before its commit"
    for pid in pids:
        c.thaw(pid)
    c.wait_writable()
    insert(c, 5)
    assert values(c, after=first) == [v for v, in c.query("SELECT v FROM t").rows]


@scenario(start=False)
def restores_and_loads_end_the_positions_that_they_lose(ctx):
    archive, path = os.path.join(ctx.directory, "archive"), os.path.join(ctx.directory, "backup.db")
    sinks = {"sinks": [{"name": "s", "command": ["sed", "-un", "s/^$/ok/p"]}]}
    c = ctx.cluster(replicas=0, settings={"archive": {"dir": archive, "interval_ms": 100}, "feed": sinks}).start()
    first = start(c)
    assert c.command("restart", "node1").returncode == 0  # the stored term is not that of a restored cluster
    c.wait_writable()
    lsns = [insert(c, n) for n in range(10)]
    back_up(c, path)
    insert(c, "kept")
    c.wait(lambda: c.query("SHOW SINKS").rows[0][2] == show_feed(c)["newest"], 20, "the sink's position")
    kept = c.ok("SELECT 1")["lsn"]  # the LSN of the write that stores the position; it has no events
    last = insert(c, "lost")
    lost = show_feed(c)["newest"]
    c.wait(lambda: tokens.metric(c, "node1", "archived_lsn") >= last, 20, "the archive")

    again, _ = restored(c, path, "--archive", archive, "--to-lsn", str(kept), replicas=0, settings={"feed": sinks})
    again.wait(lambda: again.query("SHOW SINKS").rows[0][1] == "gone", 20, "the sink to stop")
    assert_gone(again, lost)
    insert(again, "new")
    assert seq_of(show_feed(again)["newest"]) == seq_of(lost)
    assert_gone(again, lost)
    moment = events(c.client(), after=lsns[8])[1]["time"]
    for after, expected in ((first, [*range(10), "kept", "new"]), (lsns[8], [9, "kept", "new"]),
                            (moment, ["kept", "new"])):
        assert values(again, after=after) == expected, after

    os.remove(path + ".json")  # a plain SQLite file
    plain, _ = restored(c, path, replicas=0)
    lsn = insert(plain, "one")
    insert(plain, "two")
    assert values(plain, after="oldest") == ["one", "two"] and values(plain, after=lsn) == ["two"]
    assert_gone(plain, first)
    purged, _ = restored(c, file_in(c, shutil.copy(path, path + "2"), "DELETE FROM _grizzly_changes"), replicas=0)
    insert(purged, "unseen")
    assert show_feed(purged) == OFF

    with open(path, "rb") as f:
        assert c.client().request("POST", "/db/load", f.read()).json == {"results": []}
    assert_gone(c, lost)
    insert(c, "loaded")
    assert seq_of(show_feed(c)["oldest"]) == seq_of(lost) + 1 and values(c, after="oldest") == ["loaded"]
    assert c.client().request("POST", "/db/load", b"SQLite format 3\0" + bytes(4080)).http == 400
    script = ("BEGIN; CREATE TABLE _grizzly_feed(state); INSERT INTO _grizzly_feed VALUES('off');"
              "INSERT INTO _grizzly_changes VALUES(1); INSERT INTO t VALUES('script'); COMMIT;")
    assert "error" not in c.client().request("POST", "/db/load", script).text
    assert values(c, after="oldest") == ["loaded", "script"]
    c.ok("STOP FEED")
    with open(path, "rb") as f:
        assert c.client().request("POST", "/db/load", f.read()).http == 200
    assert show_feed(c) == OFF


@scenario(replicas=0, cases={"last": [0], "last_but_one": [1]})
def an_edited_backup_loses_its_feed_although_a_request_id_has_its_write(c, later_writes):
    c.ok("CREATE TABLE t(a)")
    c.ok("START FEED")
    c.ok("INSERT INTO t VALUES (1)", request_id="once")
    for _ in range(later_writes):
        c.ok("INSERT INTO t VALUES (2)")
    newest, path = show_feed(c)["newest"], os.path.join(c.ctx.directory, "backup.db")
    back_up(c, path)
    os.remove(path + ".json")
    edited, _ = restored(c, file_in(c, path, "UPDATE t SET a = 'unseen'"), replicas=0)
    edited.ok("INSERT INTO t VALUES (3)")
    assert_gone(edited, newest)
