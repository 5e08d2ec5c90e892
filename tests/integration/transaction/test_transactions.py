"""Transactions that span requests: the write lock, deferred and parallel ones, and their ends."""
import os
import random
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from support.disk_space import STORE, fill, small_disk
from support.federation import ROWS
from support.harness import scenario
from support.hrana import CLOSE, HranaError, execute, fails, open_stream
from support.members import address, lose_quorum
from support.tokens import add, metric, revoke

PATIENT = {"query": {"turn_ms": 600000}}
SHARED = {"replicas": 1, "settings": {**PATIENT, "store": {"transaction_bytes_max": 1 << 20}}}
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"
READ, RAISE = "SELECT n FROM a WHERE id = 1", "UPDATE a SET n = n + 1 WHERE id = 1"
ELSEWHERE = "UPDATE a SET n = n + 1 WHERE id = 2"
DDL = "CREATE TABLE undone(v)"


def fresh(c):
    c.ok("DROP TABLE IF EXISTS a; CREATE TABLE a(id INTEGER PRIMARY KEY, n); INSERT INTO a VALUES (1, 0), (2, 0)")


def later(function, *args):
    pool = ThreadPoolExecutor(1)
    future = pool.submit(function, *args)
    pool.shutdown(wait=False)
    return future


def waiting(c, function, *args):
    """Starts a write, and returns its future once the writer has it."""
    before = metric(c, None, "write_queue_length")
    future = later(function, *args)
    c.wait(lambda: metric(c, None, "write_queue_length") > before, 10, "a write to wait")
    return future


def turns(c, end):
    text = c.client().request("GET", "/metrics").text
    return int(re.search(r'write_turns_total\{.*end="%s"\} (\d+)' % end, text).group(1))


@scenario(shared=True)
def immediate_transactions_take_turns_on_any_node_and_connection(c):
    fresh(c)
    first = open_stream(c).run("BEGIN IMMEDIATE")
    second = waiting(c, open_stream(c, c.replicas()[0]).run, "BEGIN IMMEDIATE")
    for get in (lambda: first, second.result):
        s = get()
        n = s.value(READ)
        s.client = c.client(c.replicas()[0] if s is first else None)
        s.rows("UPDATE a SET n = ? WHERE id = 1", n + 1)
        assert (s.value(READ), c.query(READ).value) == (n + 1, n)
        s.run("COMMIT")
    assert c.query(READ).value == 2


@scenario(shared=True, cases={"silent": (READ,), "busy": (ENDLESS,)})
def a_commit_does_not_wait_for_the_next_holder(c, sql):
    """The sync of a short turn is delayed while two more transactions wait."""
    fresh(c)
    first, slow, last = open_stream(c).run("BEGIN IMMEDIATE"), open_stream(c), open_stream(c)
    slow.headers = {"Grizzly-Cancel-On-Close": "1"}
    short = waiting(c, open_stream(c).pipeline, execute("SAVEPOINT s"), execute(RAISE), execute("RELEASE s"))
    holding = waiting(c, slow.pipeline, execute("BEGIN IMMEDIATE"), execute(sql))
    behind = waiting(c, last.run, "BEGIN IMMEDIATE", RAISE, "COMMIT")
    first.run("ROLLBACK")
    short.result()
    assert c.query(READ).value == 1 and not behind.done()
    if sql == ENDLESS:
        assert not holding.done()
        slow.client.connection.sock.shutdown(socket.SHUT_RDWR)
    else:
        holding.result()
        slow.run("ROLLBACK")
    behind.result()
    assert c.query(READ).value == 2


@scenario(shared=True)
def a_deferred_transaction_goes_on_unless_what_it_read_has_changed(c):
    fresh(c)
    s = open_stream(c).run("BEGIN", "SELECT strftime('%f')", READ, "SELECT random()")
    c.ok(ELSEWHERE)
    s.run(RAISE, "COMMIT", "BEGIN DEFERRED", READ)
    c.ok(RAISE + "; ALTER TABLE a ADD more")
    assert s.rows("SELECT * FROM a ORDER BY id") == [(1, 1), (2, 1)]
    before = metric(c, None, "transaction_conflicts_total")
    with fails("SQLITE_BUSY", "database is locked"):
        s.run(RAISE)
    with fails("SQLITE_ABORT"):
        s.run("COMMIT")
    assert s.run("ROLLBACK").rows("SELECT * FROM a ORDER BY id") == [(1, 2, None), (2, 1, None)]
    assert metric(c, None, "transaction_conflicts_total") == before + 1


@scenario(shared=True)
def a_long_transaction_keeps_the_turn(c):
    fresh(c)
    s = open_stream(c).run("BEGIN IMMEDIATE")
    other, vacuum = waiting(c, c.ok, ELSEWHERE), waiting(c, c.ok, "VACUUM")
    for _ in range(10):
        s.pipeline(*[execute(RAISE)] * 100)
    s.run("SAVEPOINT s", "DROP TABLE a", "ROLLBACK TO s", "ALTER TABLE a ADD more")
    assert c.query("SELECT * FROM a").rows == [[1, 0], [2, 0]] and not other.done()
    s.run("COMMIT")
    other.result()
    vacuum.result()
    assert c.query("SELECT * FROM a").rows == [[1, 1000, None], [2, 1, None]]


@scenario(shared=True, cases={"immediate": (["BEGIN IMMEDIATE"],), "deferred": (["BEGIN", "PRAGMA user_version=1"],),
                              "concurrent": (["BEGIN CONCURRENT"],)})
def errors_undo_the_statement_or_everything(c, begin):
    fresh(c)
    c.ok("CREATE TABLE child(a REFERENCES a DEFERRABLE INITIALLY DEFERRED)")
    s = open_stream(c).run(*begin, RAISE, "INSERT INTO child VALUES (3)")
    with fails("SQLITE_CONSTRAINT", "UNIQUE constraint failed: a.id"):
        s.run("INSERT INTO a VALUES (3, 0), (1, 0)")
    with fails("SQLITE_ERROR", "within a transaction"):
        s.run("VACUUM")
    with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
        s.run("COMMIT")
    s.run("INSERT INTO a VALUES (3, 0)", "COMMIT", "DROP TABLE child", *begin, RAISE)
    with fails("SQLITE_CONSTRAINT"):
        s.run("INSERT OR ROLLBACK INTO a VALUES (1, 0)")
    with fails("SQLITE_ABORT", "ROLLBACK"):
        s.run(RAISE)
    s.run("ROLLBACK", *begin, RAISE).headers = {"Grizzly-Timeout-Ms": "50"}
    with fails("TIMEOUT"):
        s.run(ENDLESS)
    s.headers = {}
    with fails("STREAM_EXPIRED"):
        s.run(RAISE)
    with fails("TOO_LARGE", "transaction_bytes_max"):
        s.run("ROLLBACK", *begin, RAISE, "INSERT INTO a VALUES (9, zeroblob(2000000))", "COMMIT")
    s.run("ROLLBACK", *begin, RAISE).ask(CLOSE)
    assert s.rows("SELECT n FROM a") == [(1,), (0,), (0,)]


@scenario(shared=True)
def settings_counters_and_temporary_tables_are_one_streams(c):
    fresh(c)
    mine, other = open_stream(c, prefix="/v3"), open_stream(c)
    mine.run("CREATE TABLE orphan(a REFERENCES a)", "PRAGMA foreign_keys=off", "INSERT INTO orphan VALUES (8), (9)")
    state = "SELECT changes(), total_changes(), last_insert_rowid(), foreign_keys FROM pragma_foreign_keys"
    assert mine.rows(state) == [(2, 2, 2, 0)]
    assert other.rows(state) == [(0, 0, 0, 1)] and c.query(state).rows == [[0, 0, 0, 1]]
    with fails("SQLITE_CONSTRAINT"):
        other.run("INSERT INTO orphan VALUES (7)")
    mine.run("DROP TABLE orphan", "PRAGMA foreign_keys=on",
             "CREATE TEMP TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, n, twice AS (id * 2))",
             "CREATE TEMP TABLE log(id PRIMARY KEY) WITHOUT ROWID", "CREATE UNIQUE INDEX once ON a(n)",
             "CREATE TEMP TRIGGER t AFTER INSERT ON a BEGIN INSERT INTO log VALUES (new.id); END",
             "CREATE TEMP VIEW v AS SELECT * FROM log LEFT JOIN a USING (id)", "INSERT INTO a(n) VALUES (x'00'), (1.5)",
             "DELETE FROM a WHERE id = 2", "INSERT OR IGNORE INTO a(n) VALUES (''), (x'00')")
    assert other.run(RAISE).value(READ) == 1
    assert mine.rows("SELECT * FROM v") == [(1, b"\0", 2), (2, None, None), (3, "", 6)]


@scenario(shared=True)
def a_stream_outlives_its_temporary_table_with_autoincrement(c):
    s = open_stream(c).run("CREATE TEMP TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT)").run("DROP TABLE gone")
    assert s.value("SELECT 1") == 1


@scenario(shared=True)
def a_temporary_view_cannot_run_denied_sql(c):
    s = open_stream(c).run("CREATE TEMP TABLE t(v)")
    with fails("FORBIDDEN", "sqlite_stmt"):
        s.run("CREATE TEMP VIEW pragma_table_list(schema, name, type, wr) AS SELECT 1, sql, 1, 1 FROM sqlite_stmt")


@scenario(shared=True)
def writes_that_each_roll_back_their_batch_are_all_answered(c):
    fresh(c)
    s, clash = open_stream(c).run("BEGIN IMMEDIATE", DDL), "INSERT OR ROLLBACK INTO a VALUES (1, 1)"
    *bad, good = [waiting(c, c.query, sql) for sql in (clash, clash, RAISE)]
    streams = [waiting(c, open_stream(c).run, clash) for _ in range(2)]
    s.run("ROLLBACK")
    for query, stream in zip(bad, streams):
        query.result().must_fail(409, "CONSTRAINT")
        with fails("SQLITE_CONSTRAINT"):
            stream.result()
    assert good.result().http == 200 and c.query(READ).value == 1


def transfer_money(c, begin, seed):
    """Moves amounts by what it has read, and returns how often."""
    rng, s, done = random.Random(seed), open_stream(c), 0
    for _ in range(30):
        accounts = rng.sample(range(1, 7), 2)
        if begin is None:
            c.ok("UPDATE a SET n = n + iif(id = ?1, 3, -3) WHERE id IN (?1, ?2); UPDATE moves SET n = n + 1", accounts)
            done += 1
            continue
        try:
            s.run(begin)
            for account, amount in zip(accounts, (5, -5)):
                n = s.value("SELECT n FROM a WHERE id = ?", account)
                s.rows("UPDATE a SET n = ? WHERE id = ?", n + amount, account)
            assert s.value("SELECT sum(n) FROM a") == 0
            s.run("UPDATE moves SET n = n + 1", "COMMIT")
            done += 1
        except HranaError as e:
            assert e.code == "SQLITE_BUSY" and begin != "BEGIN IMMEDIATE", (begin, e)
            s.run("ROLLBACK")
    return done


@scenario(shared=True, quick=True, tsan=True)
def all_kinds_together_lose_no_update(c):
    fresh(c)
    c.ok("INSERT INTO a(n) VALUES (0), (0), (0), (0); CREATE TABLE moves AS SELECT 0 AS n")
    kinds = ["BEGIN IMMEDIATE", "BEGIN", "BEGIN CONCURRENT", None] * 2
    clients = [later(transfer_money, c, begin, seed) for seed, begin in enumerate(kinds)]
    done = sum(client.result() for client in clients)
    assert c.query("SELECT sum(n), (SELECT n FROM moves) FROM a").rows == [[0, done]]
    c.wait_converged()
    c.check_integrity()


@scenario(replicas=0, settings=PATIENT)
def an_index_is_built_between_turns(c):
    c.ok("CREATE TABLE big(id INTEGER PRIMARY KEY, name, amount, x); " + ROWS % (150000, "big"))
    s, build = open_stream(c), later(open_stream(c).run, "CREATE INDEX names ON big(x, name)")
    while not build.done():
        s.run("BEGIN IMMEDIATE", "UPDATE big SET x = random() WHERE id = (SELECT abs(random() % 150000))", "COMMIT")
    build.result()
    c.check_integrity()


@scenario(shared=True)
def a_revoked_token_loses_its_turn(c):
    fresh(c)
    s = open_stream(c, token=add(c, "brief", "write")).run("BEGIN IMMEDIATE", READ, RAISE)
    revoke(c, "brief")
    with fails("UNAUTHORIZED", http=401):
        s.run("COMMIT")
    c.ok(RAISE)
    assert c.query(READ).value == 1


@scenario(replicas=0, settings={"query": {"turn_ms": 100}})
def a_turn_expires_only_when_others_wait(c):
    fresh(c)
    s = open_stream(c).run("BEGIN IMMEDIATE", READ, RAISE)
    time.sleep(0.2)  # longer than the turn, and nobody waits
    s.run("COMMIT")
    for hold, wait in ((READ, [RAISE]), (DDL, [ELSEWHERE]), (RAISE, ["BEGIN IMMEDIATE", "COMMIT"])):
        s.run("BEGIN IMMEDIATE", RAISE, hold).client.close()
        open_stream(c).run(*wait)
        with fails("STREAM_EXPIRED", "turn_ms"):
            s.run("COMMIT")
        s.run("ROLLBACK")
    assert c.query(READ).value == 2 and turns(c, "expired") == 3


@scenario(settings={**PATIENT, "commit_timeout_ms": 2000})
def the_end_of_a_turn_needs_the_quorum(c):
    fresh(c)
    s = open_stream(c).run("BEGIN IMMEDIATE", RAISE)
    frozen = lose_quorum(c)
    behind = waiting(c, open_stream(c).pipeline, execute("BEGIN IMMEDIATE"), execute(READ), execute("ROLLBACK"))
    last = open_stream(c)
    begun = waiting(c, last.pipeline, execute("BEGIN IMMEDIATE"), execute(READ), execute(ELSEWHERE))
    with fails("NO_QUORUM", "may still be committed", outcome="unknown"):
        s.run("COMMIT")
    assert begun.result()[1]["response"]["result"]["rows"][0][0]["value"] == "1", "it sees what awaits its quorum"
    with fails("NO_QUORUM", http=503):
        behind.result()
    c.wait(lambda: turns(c, "no_quorum") == 1, 10, "the turn to end")
    with fails("NO_QUORUM", "undone"):
        last.run("COMMIT")
    for pid in frozen:
        c.thaw(pid)
    c.wait_writable()
    assert c.query("SELECT n FROM a WHERE id = 2").value == 0


@scenario(settings=PATIENT, timeout_s=90)
def a_turn_ends_with_its_master_and_gives_way_to_the_cluster(c):
    def switch_over():
        queued = waiting(c, open_stream(c).run, "BEGIN IMMEDIATE", ELSEWHERE, "COMMIT")
        assert c.command("switchover").returncode == 0
        queued.result()

    fresh(c)
    for event in (switch_over, lambda: c.kill(c.master()), lambda: c.ok("ADD REPLICA " + address(c, 4))):
        c.wait_all_up()
        s = open_stream(c, c.replicas()[0]).run("BEGIN IMMEDIATE", RAISE, DDL)
        event()
        c.wait_writable()
        error = s.pipeline(execute("COMMIT"))[0]["error"]  # Only a new master cannot tell the outcome.
        assert (error["code"], error.get("outcome")) in (("STREAM_EXPIRED", None), ("STREAM_NOT_FOUND", "unknown"))
        s.run("ROLLBACK", "BEGIN IMMEDIATE", ELSEWHERE, "COMMIT")
    assert c.query("SELECT n FROM a").rows == [[0], [4]]


@scenario(replicas=0, settings={"store": {"segment_size_bytes": 1 << 20, "checkpoint_bytes": 1 << 20},
                                "log": {"keep_bytes": 1 << 20, "max_bytes": 8 << 20}})
def a_snapshot_lasts_until_the_log_is_full(c):
    fresh(c)
    s = open_stream(c).run("BEGIN", READ)
    for _ in range(6):
        c.ok("UPDATE a SET n = randomblob(200000)")
        assert s.value(READ) == 0
    c.wait(lambda: c.ok("UPDATE a SET n = randomblob(400000)") and metric(c, None, "streams_open") == 0, 15, "its end")
    with fails("STREAM_EXPIRED"):
        s.run(READ)


@scenario(start=False)
def a_full_disk_undoes_the_transaction(ctx):
    c = ctx.cluster(replicas=0, settings=STORE)
    place = small_disk(ctx, c, "node1", 24)
    fresh(c.start())
    s = open_stream(c).run("BEGIN IMMEDIATE", RAISE, "INSERT INTO a VALUES (9, randomblob(6000000))")
    ballast = fill(place)
    with fails("INTERNAL"):
        s.run("COMMIT")
    os.remove(ballast)
    c.wait_writable()
    assert s.run("ROLLBACK").rows("SELECT n FROM a") == [(0,), (0,)]
