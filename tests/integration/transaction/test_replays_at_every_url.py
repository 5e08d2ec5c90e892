"""Idempotency keys and replay values at / and /parallel/, and under the write lock."""
import concurrent.futures
import json
import time

from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of, transaction, uuid7

COLUMNS = "(id INTEGER PRIMARY KEY AUTOINCREMENT, at DEFAULT (julianday('now')), secret DEFAULT (randomblob(16)), n)"
INSERT = "INSERT INTO t(n) VALUES (1) RETURNING *"
PATHS = "", "/parallel"
HEAD_START_S = 0.099  # The node counts whole milliseconds.
KINDS = {"cluster": (False,), "group": (True,)}


def start(ctx, is_group):
    c = Group(ctx, 2, replicas=2)[1] if is_group else ctx.cluster().start()
    c.ok("CREATE TABLE t" + COLUMNS)
    return c


def connect(c, path, key=None, baton=None, node=None):
    s = open_stream(c, node, path + "/v3")
    s.headers, s.baton = {"Grizzly-Idempotency-Key": key} if key else {}, baton
    return s


def record(s, sqls, values=None):
    """Returns the results that a driver compares, and the replay values."""
    s.fields["is_replay"] = values is not None
    results = []
    for sql, value in zip(sqls, values or [True] * len(sqls)):
        results.append(s.ask({"type": "execute", "stmt": {"sql": sql, "replay": value}})["result"])
    return [(rows_of(r), r["last_insert_rowid"]) for r in results], [r.get("replay") or True for r in results]


def fail_over(c):
    c.kill(c.master())
    c.wait(lambda: c.query("SELECT 1").http == 200, 20, "a new master")


def ids(c):
    return [id for id, in c.query("SELECT id FROM t").rows]


@scenario(start=False, cases=KINDS)
def a_key_commits_once(ctx, is_group):
    c = start(ctx, is_group)
    sent, readers = [], []
    for path in PATHS:
        for before, request in (([], execute(INSERT)), ([], transaction(INSERT, begin="BEGIN IMMEDIATE")),
                                ([], {"type": "sequence", "sql": "BEGIN; %s; COMMIT" % INSERT}),
                                (["BEGIN", INSERT], execute("COMMIT")),
                                (["BEGIN IMMEDIATE", INSERT], execute("COMMIT"))):
            key = uuid7()
            s = connect(c, path, key, node="node2").run(*before)
            sent.append((path, key, s.baton, request))
            s.ask(request)
        readers.append((path, connect(c, path).run("BEGIN", "SELECT * FROM t").baton))
    lost = connect(c, "").run("BEGIN IMMEDIATE", INSERT).baton
    fail_over(c)
    for path, key, baton, request in sent:
        connect(c, path, key, baton).ask(request)
        revoked = c.client().request("POST", path + "/revoke", json.dumps({"idempotency_key": key}))
        assert revoked.json["state"] == "committed"
    error = connect(c, "", uuid7(), lost).pipeline(execute("COMMIT"))[0]["error"]
    assert (error["code"], error.get("outcome")) == ("STREAM_EXPIRED", "unknown" if is_group else None)
    if not is_group:
        for path, baton in readers:
            connect(c, path, uuid7(), baton).run("COMMIT")
    assert ids(c) == list(range(1, len(sent) + 1))


@scenario()
def a_replay_keeps_its_time_unless_the_old_master_has_committed_a_later_one(c):
    c.ok("CREATE TABLE t" + COLUMNS)
    sqls = "BEGIN IMMEDIATE", "SELECT julianday('now')"
    s = connect(c, "")
    results, values = record(s, sqls)
    (first,), = results[1][0]
    for later_commits in 0, 0, 1:  # The first record of a term is no commit.
        s.run("ROLLBACK")
        c.wait(lambda: c.query("SELECT julianday('now')").value > first, 10, "a later time")
        later = [c.query("INSERT INTO t(n) VALUES (1) RETURNING at").value for _ in range(later_commits)]
        assert c.command("switchover").returncode == 0
        s = connect(c, "")
        (replayed,), = record(s, sqls, values)[0][1][0]
        assert replayed >= later[0] if later else replayed == first


@scenario(replicas=0)
def a_revoked_commit_releases_the_write_lock(c):
    c.ok("CREATE TABLE t" + COLUMNS)
    key = uuid7()
    assert c.client().request("POST", "/revoke", json.dumps({"idempotency_key": key})).json["state"] == "revoked"
    with fails("BAD_REQUEST", "was revoked"):
        connect(c, "", key).run("BEGIN IMMEDIATE", INSERT, "COMMIT")
    c.ok(INSERT)
    assert ids(c) == [1]


@scenario(start=False, cases=KINDS)
def a_migration_is_replayed(ctx, is_group):
    c = start(ctx, is_group)
    for number, path in enumerate(reversed(PATHS)):
        table = "new%d" % number
        sqls = ["BEGIN", "SELECT random()", "CREATE TABLE " + table + COLUMNS, INSERT,
                "INSERT INTO %s(n) SELECT n FROM t RETURNING *" % table, "SELECT random(), julianday('now')", INSERT]
        c.wait_all_up()
        first, values = record(connect(c, path), sqls)
        fail_over(c)
        s = connect(c, path)
        assert record(s, sqls, values)[0] == first, path
        assert s.run("COMMIT").rows("SELECT * FROM t ORDER BY id DESC LIMIT 1") == first[-1][0]
    assert ids(c) == [1, 2, 3, 4]


@scenario(replicas=0)
def a_long_transaction_has_replay_values(c):
    c.ok("CREATE TABLE t" + COLUMNS)
    for path in PATHS:
        sqls, lost, s = ["BEGIN EXCLUSIVE", *[INSERT] * 80], connect(c, path), connect(c, path)
        first, values = record(lost, sqls)
        s.baton = lost.baton
        lost.run("SELECT 1")  # As if its response were lost.
        s.run("ROLLBACK").baton = None
        assert record(s, sqls, values)[0] == first, path
        s.run("ROLLBACK")


@scenario()
def a_replayed_script_with_ddl_leaves_no_gap(c):
    c.ok("CREATE TABLE t" + COLUMNS)
    fail_over(c)
    s = connect(c, "/parallel")
    s.fields["is_replay"] = True
    s.ask({"type": "sequence", "sql": "BEGIN; CREATE TABLE a(x); " + INSERT})
    s.run("COMMIT")
    assert ids(c) == [1]


@scenario(replicas=0)
def a_replay_for_a_single_writer_gets_the_next_key(c):
    c.ok("CREATE TABLE t" + COLUMNS)
    sqls = ["BEGIN IMMEDIATE", INSERT]
    other, s = connect(c, "/parallel").run("BEGIN", INSERT), connect(c, "/parallel")
    first, values = record(s, sqls)
    assert first[1][1] == "2"
    s.run("ROLLBACK")
    other.run("ROLLBACK")
    s = connect(c, "")
    for key in "1", "2", "3":
        assert record(s, sqls, values)[0][1][1] == key
        s.run("COMMIT")


@scenario(start=False, cases=KINDS)
def a_replay_gets_the_write_lock_before_a_new_transaction(ctx, is_group):
    """On a busy machine the replay can miss its head start, and only then may it come second."""
    def run_other():
        results, _ = record(connect(c, ""), [*sqls, "COMMIT"])
        return results[1][1], time.monotonic()

    c = start(ctx, is_group)
    sqls = ["BEGIN IMMEDIATE", INSERT]
    first, values = record(connect(c, ""), sqls)
    fail_over(c)
    replay = connect(c, "")
    replay.fields["is_replay"] = True
    earliest_end = time.monotonic() + HEAD_START_S
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        other = pool.submit(run_other)
        for _ in range(20):  # Each extends the head start.
            replay.run("SELECT 1")
        replayed, _ = record(replay, sqls, values)
        replay.run("COMMIT")
        others_key, committed_at = other.result()
    assert committed_at >= earliest_end, "the new transaction has not waited for the head start"
    assert (replayed[1] == first[1]) == (others_key == "2") and ids(c) == [1, 2]
