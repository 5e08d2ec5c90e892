"""A partition's side of a transaction: steps that come late or twice, locks, kills, and a decider that is lost."""
import concurrent.futures
import json
import os
import signal
import struct
import subprocess
import time

from support.group import Group
from support.harness import scenario
from support.held_moves import own_file
from support.hrana import open_stream

OPEN, PREPARE, DECIDE, FINISH, RESOLVE, INTAKE, RUN = range(7)
OK, FAILED, LOCKED, STALE, CHANGED, COMMITTED, ABORTED, FORGOTTEN = range(8)
BANK = "CREATE TABLE a(id INTEGER PRIMARY KEY, n INTEGER CHECK (n >= 0)); ALTER TABLE a PARTITION BY (id)"
TRANSFER = "UPDATE a SET n = n - 1 WHERE id = %d; UPDATE a SET n = n + 1 WHERE id = %d"


def number(*values):
    out = b""
    for v in values:
        while v >= 128:
            out, v = out + bytes([v & 127 | 128]), v >> 7
        out += bytes([v])
    return out


class Attempt:
    """Plays a router that the group does not know. Its steps lock "all", and partition 1 is their decider."""

    def __init__(self, g, age_s=0):
        self.g, self.id = g, number(int((time.time() - age_s) * 1e6)) + os.urandom(8)
        self.clusters = dict(g.query("SELECT number, hex(cluster_id) FROM _grizzly_partitions").rows)
        self.version = g.query("SELECT version FROM _grizzly_group").value

    def encode(self, at, kind, sql=None, stamp=0, version=None, request_id=None):
        step = b"GzStep\0\1" + number(sql is not None, 0, 0, kind) + bytes.fromhex(self.clusters[at]) + self.id
        step += number(1, 1, 6, 0, 3, 1 | 8 * (kind == FINISH and stamp > 0), 0, stamp, 0, 0, 0)
        step += number(version or self.version)
        step += number(len(request_id) + 1) + request_id + b"\0" + bytes(16) if request_id else number(0)
        step += number(0)
        if sql is not None:
            step += number(len(sql) + 1) + sql.encode() + b"\0" + number(0, 0, 4) + bytes(16) + number(0, 0, 0, 0, 0)
        return step

    def send(self, at, *more, **named):
        """The reply's status and stamp."""
        answer = self.g[at].client().request("POST", "/partition", self.encode(at, *more, **named))
        assert answer.http == 200, answer
        return answer.body[24], struct.unpack_from("<Q", answer.body, 8)[0]


def open_bank(ctx, partitions, **options):
    """The group, and an account with 100 in each partition."""
    g = Group(ctx, partitions, **options)
    g.ok(BANK)
    keys = {p: g.keys_of(p, "a", "id")[0] for p in range(1, partitions + 1)}
    for key in keys.values():
        g.ok("INSERT INTO a VALUES (?, 100)", [key])
    return g, keys


def balance(g, keys, p):
    return g.query("SELECT n FROM a WHERE id = ?", [keys[p]], at=p).value


def metric(c, name):
    lines = c.client().request("GET", "/metrics").text.splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("grizzly_%s{" % name))


def wait_unlocked(g, *partitions):
    g[1].wait(lambda: not any(metric(g[p], "partition_locks") for p in partitions), 20, "the locks to go")


def check_repeated_and_late_steps(g, keys):
    add = {p: "UPDATE a SET n = n + 1 WHERE id = %d" % key for p, key in keys.items()}

    # The partitions abort an attempt of this router after 100 ms, so on a slow machine the first ones may fail.
    def commit_without_finish():
        t = Attempt(g)
        is_prepared = t.send(2, PREPARE, add[2])[0] == OK == t.send(2, PREPARE, add[2])[0]
        return t if is_prepared and t.send(1, DECIDE, add[1], stamp=10 ** 6)[0] == COMMITTED else None
    t = g[1].wait(commit_without_finish, 30, "a commit")
    assert [balance(g, keys, p) for p in (1, 2)] == [101, 101]
    status, stamp = t.send(1, DECIDE, add[1])
    assert status == COMMITTED and stamp >= 10 ** 6 and t.send(1, RESOLVE) == (COMMITTED, stamp)
    assert t.send(2, FINISH, stamp=stamp)[0] == OK and t.send(2, PREPARE, add[2])[0] == COMMITTED
    assert g.query("SELECT clock FROM _grizzly_group", at=2).value >= stamp

    t = Attempt(g)
    assert t.send(2, PREPARE, add[2])[0] == OK
    assert balance(g, keys, 2) == 101
    assert t.send(1, DECIDE, add[1])[0] == ABORTED

    t = Attempt(g)
    assert t.send(1, DECIDE, "UPDATE a SET n = -1")[0] == FAILED and t.send(1, DECIDE, add[1])[0] == ABORTED
    assert Attempt(g).send(2, PREPARE, add[2], version=t.version + 1)[0] == STALE

    t = Attempt(g, age_s=100)
    assert t.send(1, RESOLVE)[0] == ABORTED
    g[1].wait(lambda: t.send(1, DECIDE, add[1])[0] == FORGOTTEN, 20, "the old outcome to be dropped")
    assert [balance(g, keys, p) for p in (1, 2)] == [101, 101]
    wait_unlocked(g, 1, 2)


def check_refused_steps(g):
    step = Attempt(g).encode(2, RESOLVE)
    g[1].client().request("POST", "/partition", step).must_fail(404, "NOT_FOUND")
    g[2].client().request("POST", "/partition", step[:-3]).must_fail(400, "BAD_REQUEST")
    added = subprocess.run([g[2].supervisor_bin, "token", "add", "app", "--role", "write", "--data-dir", g[2].data_dir],
                           capture_output=True, text=True, env=g[2].environment(), check=True)
    token, = [word for word in added.stdout.split() if word.startswith("gz_")]
    g[2].client().request("POST", "/partition", step, token=token).must_fail(403, "FORBIDDEN")


def check_an_open_lock_ends_with_its_turn(g, keys):
    def pipeline(baton, *sqls):
        body = {"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}} for sql in sqls]}
        return json.loads(g[1].client().request("POST", "/v2/pipeline", json.dumps(body)).text)
    baton = pipeline(None, "BEGIN IMMEDIATE", "UPDATE a SET n = n + 50 WHERE id = %d RETURNING n" % keys[2])["baton"]
    assert metric(g[2], "partition_locks") == 1 and balance(g, keys, 2) == 101
    late = g.query("UPDATE a SET n = 7 WHERE id = ?", [keys[2]], timeout_ms=100)
    assert late.code == "TIMEOUT" and "open transaction" in late.message, late
    g.ok("UPDATE a SET n = 5 WHERE id = ?", [keys[2]])
    assert "error" in json.dumps(pipeline(baton, "COMMIT")) and balance(g, keys, 2) == 5


@scenario(start=False)
def steps_count_once_and_leave_no_locks(ctx):
    g, keys = open_bank(ctx, 2, settings={"query": {"turn_ms": 700}})
    check_repeated_and_late_steps(g, keys)
    check_refused_steps(g)
    check_an_open_lock_ends_with_its_turn(g, keys)


def transfer_once(g, keys, request_id):
    """From the decider 1 to partition 2, through the router 3."""
    def is_acknowledged():
        try:
            return g.query(TRANSFER % (keys[1], keys[2]), at=3, request_id=request_id).ok
        except OSError:
            return False
    g[1].wait(is_acknowledged, 60, "the transfer")


@scenario(start=False, timeout_s=120, long=True)
def a_transfer_survives_a_kill_around_each_step(ctx):
    """A frozen master holds the transfer at one step, while the router, the decider or the prepared master dies."""
    g, keys = open_bank(ctx, 3, replicas=2)
    cases = [(step, victim) for step in ("prepare", "decide", "finish") for victim in (1, 2, 3)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for done, (step, victim) in enumerate(cases, 1):
            masters = {p: g[p].master() for p in (1, 2, 3)}
            frozen = g[2].freeze(masters[2]) if step == "prepare" else g[1].freeze(masters[1])
            transfer = pool.submit(transfer_once, g, keys, "t%d" % done)
            if step == "prepare":
                g[3].wait(lambda: metric(g[3], "remote_requests_in_flight") or transfer.done(), 20, "a request")
            else:
                g[2].wait(lambda: metric(g[2], "partition_prepared") or transfer.done(), 20, "partition 2 to prepare")
            if step == "finish":
                decider, frozen = frozen, g[2].freeze(masters[2])
                g[1].thaw(decider)
                transfer.result()
            g[victim].kill(masters[victim])
            g[1].thaw(frozen)
            transfer.result()
            assert [balance(g, keys, p) for p in (1, 2)] == [100 - done, 100 + done], (step, victim)
            wait_unlocked(g, 1, 2, 3)
            g[victim].wait_all_up()


@scenario(start=False)
def an_admin_frees_the_keys_of_a_lost_decider(ctx):
    g, keys = open_bank(ctx, 2)
    other = g.keys_of(2, "a", "id", 2)[1]
    g.query("ABANDON PARTITION 1", at=2).must_fail(409, "CONFLICT")
    g.query("ABANDON PARTITION 3", at=2).must_fail(404, "NOT_FOUND")
    frozen = [g[1].freeze_pid(pid) for pid in (g[1].supervisor.pid, g[1].pid("node1"))]
    lost = g.query(TRANSFER % (keys[1], keys[2]), at=2, timeout_ms=300)
    assert "partition 1" in lost.message and lost.json["outcome"] == "unknown", lost
    for pid in frozen:
        os.kill(pid, signal.SIGKILL)
    g[2].wait(lambda: metric(g[2], "partition_in_doubt") == 1, 20, "the transaction to be in doubt")

    g.ok("INSERT INTO a VALUES (?, 1)", [other], at=2)
    for sql in ("SELECT n FROM a WHERE id = ?", "UPDATE a SET n = 0 WHERE id = ?"):
        waited = g.query(sql, [keys[2]], at=2, timeout_ms=100)
        assert waited.code == "TIMEOUT" and "partition 1" in waited.message, waited
    for sql, action in ("ABANDON PARTITION 1", "abort"), ("ABANDON PARTITION 1 CONFIRM", "aborted"):
        assert metric(g[2], "partition_prepared") == 1
        row, = g.ok(sql, at=2, format="objects")["rows"]
        assert (row["partitions"], row["action"]) == ("2", action) and "n + 1" in row["sql"], row
        assert "may have committed" in row["warning"]
    assert balance(g, keys, 2) == 100 and metric(g[2], "partition_locks") == 0
    with open(os.path.join(g[2].data_dir, "log", "audit.jsonl")) as f:
        assert f.read().count("abandon partition") == 1


def while_prepared(g, sql, act):
    """Sends a transaction that partition 1 decides, and calls act() while it is prepared in partition 2."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        frozen = g[1].freeze(g[1].master())
        try:
            sent = pool.submit(g.ok, sql, at=2)
            g[2].wait(lambda: metric(g[2], "partition_prepared") or sent.done(), 20, "partition 2 to prepare")
            acted = act()
        finally:
            g[1].thaw(frozen)
        sent.result()
    return acted


@scenario(start=False)
def rows_of_other_keys_cannot_stop_a_finish(ctx):
    g, keys = open_bank(ctx, 2)
    own, other = g.keys_of(2, "a", "id", 2)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, c INT, n, doc); ALTER TABLE t PARTITION BY (c);"
         "INSERT INTO t(c, n, doc) VALUES (%d, 0, '{\"on\": 1}'), (%d, 0, '{}')" % (own, other))
    update = "UPDATE t SET n = n + 1 WHERE %%s AND c = %d" % own
    own_id = g.query("SELECT id FROM t WHERE c = ?", [own]).value
    by_id = "UPDATE t SET n = abs(n) + 1 WHERE id = %d AND c = %d" % (own_id, own)
    cases = [(None, update % "doc->>'on'", True),
             (None, update % "random() NOT NULL", True),
             (None, update % "length(doc)", False),
             (None, "UPDATE t SET n = abs(n) + 1 WHERE c = %d" % own, False),
             ("CREATE VIEW v AS SELECT c, doc->>'on' AS flag FROM t",
              update % ("EXISTS (SELECT 1 FROM v WHERE flag AND c = %d)" % own), True),
             (None, by_id, False),
             ("CREATE TRIGGER stamp AFTER UPDATE OF n ON t BEGIN "
              "UPDATE t SET doc = json_set(doc, '$.n', n) WHERE id = NEW.id AND c = NEW.c; END", by_id, False),
             ("CREATE TRIGGER tr AFTER DELETE ON a BEGIN UPDATE t SET n = n + 1 WHERE doc->>'on' AND c = OLD.id; END",
              "DELETE FROM a WHERE id = %d" % own, True),
             ("CREATE INDEX by_key ON t(c)", update % "doc->>'on'", False)]

    def spoil_other_key():
        with own_file(g[2]) as db:  # A write that waits would also succeed, once partition 1 is back.
            assert locks_partition or not db.execute("SELECT 1 FROM _grizzly_locks WHERE key = 1 << 63").fetchall(), sql
        return g.query("UPDATE t SET doc = '' WHERE c = ?", [other], at=2, timeout_ms=100 if locks_partition else 20000)
    for done, (ddl, sql, locks_partition) in enumerate(cases, 1):
        if ddl is not None:
            g.ok(ddl)
        spoil = while_prepared(g, "UPDATE a SET n = n - 1 WHERE id = %d; %s" % (keys[1], sql), spoil_other_key)
        assert spoil.code == "TIMEOUT" if locks_partition else spoil.ok, (sql, spoil)
        assert g.query("SELECT sum(n) FROM t").value == done
        g.ok("UPDATE t SET doc = '{}' WHERE c = ?", [other])


@scenario(start=False)
def the_lock_of_a_partition_waits_only_for_prepared_transactions(ctx):
    g, keys = open_bank(ctx, 2, settings={"query": {"turn_ms": 60000}})
    _, idle, scanned = g.keys_of(2, "a", "id", 3)
    elsewhere = g.keys_of(1, "a", "id", 2)[1]
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, c INT, n); ALTER TABLE t PARTITION BY (c);"
         "INSERT INTO t(c, n) VALUES (%d, 0)" % scanned)
    s = open_stream(g[2]).run("BEGIN", "INSERT INTO a VALUES (%d, 1)" % idle)
    wide = "INSERT INTO a VALUES (%d, 1); UPDATE t SET n = n + 1 WHERE random() NOT NULL AND c = %d" % (
        elsewhere, scanned)
    late = while_prepared(g, TRANSFER % (keys[1], keys[2]), lambda: g.query(wide, at=2, timeout_ms=200))
    assert not late.ok and late.json.get("outcome") != "unknown", late
    g.ok(wide, at=2)
    s.run("COMMIT")
    assert g.query("SELECT (SELECT n FROM t), count(*) FROM a").rows == [[1, 4]]


@scenario(start=False)
def a_finish_that_fails_is_a_problem(ctx):
    g, keys = open_bank(ctx, 2)
    unlocked = Attempt(g)
    unlocked.version = 0

    def set_balance(n):
        assert unlocked.send(2, RUN, "UPDATE a SET n = %d" % n)[0] == OK

    def is_reported():
        return "transactions_unfinished" in g[2].command("status", "--json").stdout
    while_prepared(g, "UPDATE a SET n = n + 1 WHERE id = %d; UPDATE a SET n = n - 1 WHERE id = %d" % (keys[1], keys[2]),
                   lambda: set_balance(0))
    g[2].wait(is_reported, 20, "the problem")
    set_balance(100)
    assert balance(g, keys, 2) == 99
    g[2].wait(lambda: not is_reported(), 20, "the problem to end")


@scenario(start=False)
def the_mark_in_a_reply_is_never_beyond_the_log(ctx):
    g, keys = open_bank(ctx, 2, settings={"query": {"turn_ms": 60000}})
    g.ok("CREATE TABLE f(k INTEGER PRIMARY KEY)")
    for k in range(200):
        foreign_lsn = g.ok("INSERT INTO f VALUES (?)", [k], request_id=str(k))["lsn"]
    g.ok("DROP TABLE f")
    g.ok("CREATE TABLE f(k INTEGER PRIMARY KEY); ALTER TABLE f PARTITION BY (k)")
    assert g.query("SELECT lsn FROM _grizzly_receipt_copies WHERE request_id = '199'", at=2).value == foreign_lsn

    t, add = Attempt(g), "UPDATE a SET n = n + 1 WHERE id = %d" % keys[2]
    before = g.ok(add, at=2)["lsn"]
    assert t.send(2, DECIDE, add)[0] == COMMITTED
    reply = g[2].client().request("POST", "/partition", t.encode(2, RESOLVE, request_id=b"199")).body
    assert reply[24] == COMMITTED
    assert before < struct.unpack_from("<Q", reply, 16)[0] <= g.ok(add, at=2)["lsn"] < foreign_lsn

    own_lsn = g.ok(add, request_id="own", at=2)["lsn"]
    g.ok(add, at=2)
    reply = g[2].client().request("POST", "/partition", t.encode(2, RESOLVE, request_id=b"own")).body
    assert reply[24] == COMMITTED and struct.unpack_from("<Q", reply, 16)[0] == own_lsn
