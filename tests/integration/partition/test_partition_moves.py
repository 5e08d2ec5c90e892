"""ADD, ALTER and REMOVE PARTITION, REBALANCE PARTITIONS and SHOW PARTITIONS, and moves while clients write."""
import http.client
import json
import os
import random
import re
import shutil
import sqlite3
import threading

from support import hrana, tokens
from support.backups import own_pages
from support.fakes import Listener
from support.feed import events, show_feed
from support.faults import Faults
from support.group import Group, address
from support.harness import scenario
from support.held_moves import DESCRIBE, FINISH, INTAKE, PREPARE, ROWS as SLICE, decode_step
from support.metrics import metrics
from support.proxy import Proxy
from support.snapshots import log_of

SEED = int(os.environ.get("GRIZZLY_MOVE_SEED", 1))

SCHEMA = """
CREATE TABLE kinds(name TEXT UNIQUE, uses INTEGER);
CREATE TABLE users(id INTEGER PRIMARY KEY, n INTEGER, twice AS (2 * n), data BLOB,
  kind TEXT REFERENCES kinds(name) ON DELETE SET NULL);
CREATE TABLE seats(user INTEGER REFERENCES users ON DELETE CASCADE, name TEXT, seat INTEGER,
  PRIMARY KEY (name COLLATE NOCASE DESC, user), UNIQUE (user, seat));
CREATE TABLE visits(user INTEGER, day TEXT, n INTEGER, PRIMARY KEY (day, user DESC)) WITHOUT ROWID;
CREATE TABLE notes(text);
CREATE TABLE bears(user INTEGER PRIMARY KEY, kind TEXT REFERENCES kinds(name) ON DELETE CASCADE);
CREATE TRIGGER mourns AFTER DELETE ON bears BEGIN INSERT INTO visits VALUES (old.user, 'funeral', 1); END;
CREATE TRIGGER counts AFTER INSERT ON seats BEGIN UPDATE users SET n = n + 1 WHERE id = new.user; END;
"""
ROWS = """
WITH RECURSIVE i(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM i WHERE i < %d)
  INSERT INTO users(id, n) SELECT i, 0 FROM i;
INSERT INTO seats SELECT id, column1, column2 FROM users, (VALUES ('a', 1), ('B', 2));
INSERT INTO visits SELECT id, column1, 1 FROM users, (VALUES ('mon'), ('tue'));
INSERT INTO kinds(rowid, name, uses) SELECT 3 * id, 'kind' || id, 0 FROM users;
UPDATE users SET kind = 'kind' || id;
UPDATE users SET data = zeroblob(300000) WHERE id <= 8;
INSERT INTO notes VALUES ('ordinary');
INSERT INTO kinds(rowid, name) VALUES (1, 'polar');
INSERT INTO bears SELECT id, 'polar' FROM users WHERE id <= 20;
"""
COUNTS = ["SELECT count(*) FROM users", "SELECT count(*) FROM (SELECT id FROM users WHERE id > 9 OR id <= 9)",
          "SELECT (SELECT count(*) FROM (SELECT id FROM users GROUP BY id))"]
PARTITIONING = """
ALTER TABLE kinds COPY TO ALL PARTITIONS; ALTER TABLE users PARTITION BY (id);
ALTER TABLE seats PARTITION BY (user); ALTER TABLE visits PARTITION BY (user); ALTER TABLE bears PARTITION BY (user);
"""
CONTENTS = ["SELECT rowid, * FROM kinds ORDER BY 1", "SELECT id, n, twice, kind, length(data) FROM users ORDER BY 1",
            "SELECT * FROM seats ORDER BY 1, 2", "SELECT * FROM visits ORDER BY 1, 2", "SELECT * FROM notes",
            "SELECT * FROM bears ORDER BY 1"]
WRITES = [
    "UPDATE seats SET seat = -seat WHERE user = {0}; UPDATE seats SET seat = 3 + seat WHERE user = {0}",
    "UPDATE visits SET n = n + 1 WHERE user = {0}",
    "UPDATE OR REPLACE visits SET day = 'any' WHERE user = {0} AND day = 'tue'",
    "DELETE FROM seats WHERE user = {0} AND name = 'a'; INSERT OR IGNORE INTO seats VALUES ({0}, 'c', 1)",
    "UPDATE users SET n = n + 1 WHERE id = {0}; UPDATE users SET n = n - 1 WHERE id = {0} + 1",
    "UPDATE kinds SET uses = uses + 1 WHERE rowid = 3 * {0}",
    "DELETE FROM kinds WHERE rowid = 3 * {0}",
]


def refused(answer, code, words):
    assert answer.code == code and words in answer.message, answer


class Writer:
    """Fills a cluster, and then sends it random writes, which one SQLite gets too. It also counts rows meanwhile."""

    def __init__(self, g, users):
        self.pick, self.thread, self.queued = random.Random(SEED), None, []
        self.g, self.users, self.sent, self.error, self.stops = g, users, [], None, False
        self.db = sqlite3.connect(":memory:", check_same_thread=False)
        self.db.executescript("PRAGMA foreign_keys = ON;" + SCHEMA + ROWS % users)
        g.ok(SCHEMA + ROWS % users, request_id="fill")
        self.write("UPDATE users SET n = n + 7 WHERE id = 1")
        g.ok(PARTITIONING)

    def ask(self, sql, **more):
        def answer():
            try:
                got = self.g.query(sql, **more)
            except (OSError, http.client.HTTPException):
                return None
            return got if got.http < 500 else None
        return self.g[1].wait(answer, 30, "an answer to " + sql)

    def write(self, sql):
        self.ask(sql, request_id="write%d" % len(self.sent)).must()
        self.db.executescript(sql)
        self.sent.append(sql)

    def run(self):
        try:
            while self.queued or not self.stops:
                sql = self.queued.pop() if self.queued else self.pick.choice(WRITES)
                self.write(sql.format(self.pick.randint(1, self.users)))
                if len(self.sent) % 10 == 0:
                    assert self.ask(COUNTS[len(self.sent) // 10 % len(COUNTS)]).value == self.users
        except AssertionError as error:
            self.error = error

    def __enter__(self):
        self.stops, self.thread = False, threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stops = True
        self.thread.join()
        if self.error is not None:
            raise self.error

    def check(self, at):
        """Repeats the first and the last writes, and compares all rows."""
        numbered = list(enumerate(self.sent))
        for number, sql in numbered[:20] + numbered[-20:]:
            assert self.g.ok(sql, at=at, request_id="write%d" % number).get("repeated"), sql
        for sql in CONTENTS:
            assert self.g.query(sql, at=at).rows == [list(row) for row in self.db.execute(sql)], sql


class OtherServer(Listener):
    def serve(self, s):
        body = b'{"status":"error","code":"NOT_FOUND","message":"no such path: /partition"}'
        while s.recv(65536):
            s.sendall(b"HTTP/1.1 404 Not Found\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


def rows_deleted(c):
    return sum(metrics(c)["grizzly_partition_rows_deleted_total"].values())


def stored(c, sql):
    """What one partition's own file has."""
    path = os.path.join(c.data_dir, "copy.db")
    with open(path, "wb") as f:
        f.write(own_pages(c))
    db = sqlite3.connect(path)
    try:
        return db.execute(sql).fetchone()[0]
    finally:
        db.close()


@scenario(start=False, tsan=True, long=True)
def a_database_grows_and_shrinks_while_clients_write(ctx):
    g = Group(ctx, 1, settings={"http": {"body_bytes_max": 200000}})
    second, third = g.start_empty(2)
    third.ok("START FEED")
    with Writer(g, 1000) as writer:
        assert (g.add(second), g.add(third)) == (2, 3)
        g.ok("REBALANCE PARTITIONS", at=3)
        assert all(p["state"] == "moving" or p["buckets"] in (1365, 1366) for p in g.show())
        g.wait_balanced()
    writer.check(at=2)
    counts = [stored(c, "SELECT count(*) FROM users") for c in g.clusters.values()]
    assert sum(counts) == 1000 and min(counts) > 250
    assert stored(g[1], "SELECT state FROM _grizzly_feed") == "off"
    assert rows_deleted(g[1]) > 1000

    with writer:
        g.ok("REMOVE PARTITION 3", at=2)
        g[1].wait(lambda: len(g.show()) == 2, 30, "partition 3 to leave")
        g.wait_balanced()
    writer.check(at=1)
    third.wait(lambda: not third.query("SELECT 1 FROM kinds").ok, 10, "partition 3 to learn that it has left")
    refused(third.query("SELECT * FROM users"), "FORBIDDEN", "has been removed")
    refused(g.query("ADD PARTITION " + address(third)), "FORBIDDEN", "was partition 3")
    assert show_feed(third)["state"] == "on"
    ops = [e["op"] for e in events(third.client(), after="oldest") if e.get("table") == "users"]
    assert ops.count("insert") == ops.count("delete") >= counts[2]
    assert g.add(g.start_empty()[0]) == 4


@scenario(start=False)
def a_new_partition_ends_its_add_without_the_router(ctx):
    """No `finish` reaches it: neither that of a failed ADD, nor that of the next."""
    g, lost = Group(ctx, 1), {PREPARE, FINISH}
    g.ok("CREATE TABLE t(n); ALTER TABLE t COPY TO ALL PARTITIONS")
    new, = g.start_empty()

    def handle(request):
        return None if request.body[:6] == b"GzStep" and decode_step(request.body).kind in lost else request.forward()

    add = "ADD PARTITION " + Proxy((new.address, new.port), handle).address
    assert not g.query(add).ok
    lost.remove(PREPARE)
    g[1].wait(lambda: g.query(add).ok, 10, "a second ADD")
    g.ok("INSERT INTO t VALUES (1)", timeout_ms=15000)
    assert new.query("SELECT n FROM t").rows == [[1]]


@scenario(start=False)
def a_partition_that_has_missed_its_removal_stops_serving(ctx):
    """It is cut off before it learns the outcome, and partition 1 then drops that."""
    faults, has_left, is_back = Faults(ctx), threading.Event(), threading.Event()
    g = Group(ctx, 2, first=faults.prepare(ctx.cluster(replicas=0)).start())
    g.ok("CREATE TABLE t(n); ALTER TABLE t COPY TO ALL PARTITIONS")

    def handle(request):
        if has_left.is_set() and not is_back.is_set():
            return None
        if b"WHERE number NOT IN (0, 1)" in request.body:
            has_left.set()
            request.forward()
            return None
        return request.forward()

    g.ok("ALTER PARTITION 1 ADDRESS " + Proxy((g[1].address, g[1].port), handle).address)
    g.ok("REMOVE PARTITION 2")
    g[1].wait(lambda: g.query("SELECT count(*) FROM _grizzly_partitions").rows == [[1]], 30, "the removal")
    faults.wall(100)
    g[1].wait(lambda: g.query("SELECT count(*) FROM _grizzly_outcomes").rows == [[0]], 20, "the outcomes to go")
    is_back.set()
    g[2].wait(lambda: g.query("SELECT * FROM t", at=2).json.get("code") == "FORBIDDEN", 10, "a refusal")


@scenario(start=False)
def a_former_master_hands_no_buckets_over(ctx):
    """Its mover is delayed just before it locks the group, and its database then lacks a write of the new master."""
    faults, g = Faults(ctx), Group(ctx, 1)
    source = faults.prepare(ctx.cluster(replicas=2))
    shutil.copy(os.path.join(g[1].data_dir, "token"), source.data_dir)
    g.add(source.start())
    g.rebalance()
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id)")
    key, old = g.keys_of(2, "t", "id")[0], source.master()
    g.ok("INSERT INTO t VALUES (?, 'old')", [key])
    has_sent, has_ended, pid = threading.Event(), threading.Event(), source.pid(old)

    def handle(request):
        step = decode_step(request.body) if request.body.startswith(b"GzStep") else None
        if step and (step.kind, step.op) == (INTAKE, SLICE) and not has_sent.is_set():
            faults.stick("mover", pid)
            has_sent.set()
        elif step and (step.kind, step.op) == (DESCRIBE, 0) and has_sent.is_set() and not has_ended.is_set():
            return None  # The target would refuse the old mover after the first slice of the new one.
        return request.forward()

    g.ok("ALTER PARTITION 1 ADDRESS " + Proxy((g[1].address, g[1].port), handle).address)
    g.ok("REMOVE PARTITION 2")
    faults.wait_hit("stick")
    assert source.command("switchover").returncode == 0
    faults.hang("write", os.path.join(source.data_dir, old))
    g.ok("UPDATE t SET n = 'new' WHERE id = ?", [key])
    faults.off("stick")
    source.wait(lambda: re.search("move is paused|have their new owners", log_of(source, old)), 20, "the old mover")
    has_ended.set()
    faults.off("write")
    g[1].wait(lambda: len(g.show()) == 1, 30, "the removal")
    assert g.query("SELECT n FROM t").rows == [["new"]]


@scenario(start=False, timeout_s=120, long=True)
def a_move_survives_its_masters_and_a_stopped_feed(ctx):
    g = Group(ctx, 1, replicas=2)
    with Writer(g, 3000) as writer:
        g.add(g.start_empty()[0])
        g.ok("REBALANCE PARTITIONS")
        answer = g.query("ADD PARTITION " + address(g[2]))
        assert "buckets are moving" in answer.message or g.show()[0]["state"] == "up"

        def shown():
            status = g[1].node_status(g[1].master())
            return status.get("move", "") if status["partitions"][0]["moving"] else "done"

        def await_progress():
            before = shown()
            g[1].wait(lambda: shown() == "done" or "%" in shown() != before, 30, "progress")
        g[1].wait(lambda: re.search(r"[1-9]0?%|done", shown()), 30, "rows that a new beginning must delete")
        assert show_feed(g[1])["state"] == "off"
        g.ok("START FEED")
        assert show_feed(g[1])["state"] == "on"
        g.ok("STOP FEED")
        g[1].wait(lambda: rows_deleted(g[1]), 30, "a new beginning")
        await_progress()
        # The target's copies of the bears are out of date, so the foreign key and the trigger act only there.
        writer.queued.append("UPDATE bears SET kind = NULL; DELETE FROM kinds WHERE name = 'polar'")
        await_progress()
        for c in (g[2], g[1]):
            await_progress()
            c.kill(c.master())
        g[1].wait_ready()
        g.wait_balanced(90)
    writer.check(at=2)
    assert sum(stored(c, "SELECT count(*) FROM users") for c in g.clusters.values()) == 3000


@scenario(start=False)
def statements_are_checked_and_audited(ctx):
    g = Group(ctx, 1)
    first = g[1]
    assert first.query("SHOW PARTITIONS").rows == [[1, address(first), "up", 4096, 0]]
    g.ok("REBALANCE PARTITIONS")
    second, third = g.start_empty(2)
    foreign = ctx.cluster(replicas=0).start()
    loose = ctx.cluster(replicas=0, settings={"durability": "async"})
    shutil.copy(os.path.join(first.data_dir, "token"), loose.data_dir)
    loose.start()
    second.ok("CREATE TABLE t(a)")
    other = OtherServer()
    try:
        for where, words in [(address(first), "itself"), (address(second), "has tables"),
                             (other.address, "no such path"), (address(foreign), "first token"),
                             (address(loose), "async"), ("0.0.0.0:%d" % third.port, "remote.allow")]:
            answer = g.query("ADD PARTITION " + where)
            assert not answer.ok and words in answer.message and "partition" in answer.message, answer
    finally:
        other.close()
    refused(tokens.ask(first, tokens.add(first, "app", "write"), "REBALANCE PARTITIONS"), "FORBIDDEN", "admin")
    refused(g.query("REMOVE PARTITION 1"), "FORBIDDEN", "partition 1 cannot be removed")
    refused(g.query("REMOVE PARTITION 2"), "NOT_FOUND", "no partition 2")
    assert first.query("SELECT name FROM sqlite_schema WHERE name = '_grizzly_group'").rows == []

    second.ok("DROP TABLE t")
    g.add(second)
    refused(g.query("ADD PARTITION " + address(second)), "FORBIDDEN", "already partition 2")
    refused(third.query("ADD PARTITION " + address(second)), "FORBIDDEN", "is partition 2 of a group")
    stream = hrana.open_stream(second)
    stream.run("ADD PARTITION " + address(third))
    assert [row[0] for row in stream.rows("SHOW PARTITIONS")] == [1, 2, 3]
    with open(os.path.join(second.data_dir, "log", "audit.jsonl")) as f:
        lines = [json.loads(line) for line in f]
    assert [(e["detail"], e["outcome"]) for e in lines if e["action"] == "add partition"] == [(address(third), "ok")]

    # Partition 2 moves to another port, and partition 3 is lost before it has got buckets.
    for c in (second, third):
        c.stop()
    assert [p["state"] for p in g.show()] == ["up", "away", "away"]
    g.clusters[2] = second = ctx.cluster(replicas=0, data_dir=second.data_dir,
                                         settings={"cluster": second.config["cluster"]}).start()
    refused(g.query("ALTER PARTITION 2 ADDRESS " + address(first)), "REMOTE_ERROR", "partition 2")
    refused(g.query("ALTER PARTITION 2 ADDRESS " + address(second)), "REMOTE_ERROR", "partition 3")
    g.ok("REMOVE PARTITION 3")
    g.wait_balanced()
    assert [(p["address"], p["buckets"]) for p in g.show(at=2)] == [(address(first), 2048), (address(second), 2048)]
    third = ctx.cluster(replicas=0, data_dir=third.data_dir, settings={"cluster": third.config["cluster"]}).start()
    third.wait(lambda: not third.query("SELECT * FROM sqlite_schema").ok, 10, "partition 3 to learn that it has left")


def set_full(c, is_full):
    c.stop()
    c.config["store"]["low_space_bytes"] = is_full << 40
    c.write_config()
    c.start()
    c.wait(lambda: c.node_status("node1")["low_space"] == is_full, 10, "the node to check its disk")


@scenario(start=False, cases={"by_removing_a_lost_target": (True,), "by_stop_rebalance": (False,)})
def a_move_is_cancelled(ctx, is_lost):
    """Partition 3's full disk blocks the move, after partition 2 has got the first rows."""
    g = Group(ctx, 1)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id);"
         "INSERT INTO t SELECT key + 1 FROM json_each(?)", [json.dumps([0] * 200)])
    for c in g.start_empty(2):
        g.add(c)
    set_full(g[3], True)
    g.ok("REBALANCE PARTITIONS")
    g[2].wait(lambda: stored(g[2], "SELECT count(*) FROM t"), 30, "copies in partition 2")
    g[3].stop()
    g.ok("DELETE FROM t WHERE id IN %s" % (tuple(range(101)),))
    if not is_lost:
        g[3].start()
    g.ok("REMOVE PARTITION 3" if is_lost else "STOP REBALANCE")
    g[1].wait(lambda: all(p["state"] == "up" for p in g.show()), 30, "the move to end")
    assert [p["buckets"] for p in g.show()] == ([2731, 1365] if is_lost else [4096, 0, 0])
    assert g.query("SELECT count(*), min(id) FROM t", at=2).rows == [[100, 101]]
    assert sum(stored(g[n], "SELECT count(*) FROM t") for n in (1, 2)) == 100
    if not is_lost:
        set_full(g[3], False)
    g.ok("ALTER TABLE t ADD v")
    g.rebalance()
    assert g.query("SELECT count(*) FROM t").value == 100


@scenario(start=False)
def a_full_disk_stops_no_read(ctx):
    g = Group(ctx, 3)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id)")
    keys = {n: g.keys_of(n, "t", "id")[0] for n in g.clusters}
    g.ok("INSERT INTO t VALUES (?, 1), (?, 1), (?, 1)", list(keys.values()))
    set_full(g[2], True)
    for source, target in (2, 1), (1, 2), (1, 3), (3, 1):
        answer = g.query("UPDATE t SET n = n - 1 WHERE id = %d; UPDATE t SET n = n + 1 WHERE id = %d"
                         % (keys[source], keys[target]))
        assert "no space left" in answer.message if 2 in (source, target) else answer.ok, answer
        assert g.query("SELECT sum(n) FROM t", at=source).value == 3
    assert g[2].client().request("GET", "/dump").text.count("INSERT") > 0


@scenario(start=False)
def clients_leave_the_last_log_file_to_reads(ctx):
    """The disk stays above the low-space mark, but has no room for another log file."""
    faults = Faults(ctx)
    first = ctx.cluster(replicas=0, settings={"store": {"segment_size_bytes": 1 << 20}})
    faults.prepare(first)
    g = Group(ctx, 2, first=first.start())
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id); CREATE TABLE ballast(v)")
    faults.space(os.path.realpath(first.data_dir), (64 << 20) + (1 << 19))
    first.wait(lambda: "reads go on" in str(g.query("INSERT INTO ballast VALUES (randomblob(20000))")), 60, "a refusal")
    assert g.query("SELECT count(*) FROM t").value == 0
