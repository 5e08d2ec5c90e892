"""FOR UPDATE in the Python driver itself."""
import concurrent.futures
import random
from unittest import mock

from support.claims import claim_metric
from support.driver import connect, connect_parallel, grizzlydb, raises, rows
from support.harness import scenario

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)"
NOWAIT = "SELECT id FROM t WHERE id = ? FOR UPDATE NOWAIT"


@scenario()
def a_replay_leaves_out_a_failed_nowait(c):
    c.ok(TABLE)
    db = connect_parallel(c)
    with connect_parallel(c) as holder:
        assert rows(holder, NOWAIT, 1) == [(1,)] and holder.in_transaction
        for sql in NOWAIT, "UPDATE t SET n = 9 WHERE id IN (%s)" % NOWAIT, NOWAIT:
            db.execute("SAVEPOINT attempt")
            with raises(grizzlydb.OperationalError) as caught:
                rows(db, sql, 1)
            assert (caught[0].error_code, caught[0].error_reason) == ("SQLITE_BUSY", "locked")
            db.execute("UPDATE t SET n = n + 1 WHERE id = 2")
    c.kill(c.master())
    db.execute("ROLLBACK TO attempt")
    db.commit()
    assert rows(db, "SELECT n FROM t") == [(0,), (2,), (0,)]


@scenario()
def the_level_read_committed_leaves_plain_reads_out_of_a_replay(c):
    c.ok(TABLE)
    db = connect(c, isolation_level="READ COMMITTED")
    db.execute("PRAGMA recursive_triggers = ON")
    db.execute("BEGIN")
    assert rows(db, "SELECT n FROM t WHERE id = 1") == [(0,)] and db.in_transaction
    db.executemany("UPDATE t SET n = ? WHERE id = 2", (rows(db, "SELECT ?", n)[0] for n in (1, 2)))
    c.ok("UPDATE t SET n = 7 WHERE id = 1")
    assert c.query("SELECT n FROM t WHERE id = 2").rows == [[0]]
    c.kill(c.master())
    db.commit()
    assert rows(db, "SELECT n FROM t") == [(7,), (2,), (0,)] and rows(db, "PRAGMA recursive_triggers") == [(1,)]


@scenario(replicas=0)
def a_retry_does_not_meet_the_lock_of_its_lost_attempt(c):
    c.ok(TABLE)
    db = connect_parallel(c)
    transport = db._transport

    def lose_response():
        patch.stop()
        transport.read_all()
        raise transport.broken("lost on purpose")

    patch = mock.patch.object(transport, "read", lose_response)
    patch.start()
    assert rows(db, "SELECT id FROM t WHERE id = 1 FOR UPDATE") == [(1,)] and claim_metric(c, "waits_total") == 0
    with raises(grizzlydb.OperationalError, "NOWAIT"):
        rows(connect_parallel(c), NOWAIT, 1)


@scenario(replicas=0)
def errors_have_the_sqlstate_of_postgresql(c):
    def sqlstate(db, sql, *parameters):
        try:
            rows(db, sql, *parameters)
        except grizzlydb.Error as error:
            assert error.pgcode == error.sqlstate
            return error.pgcode
        return "ok"

    c.ok(TABLE + "; CREATE TABLE u(x UNIQUE NOT NULL CHECK (x > 0) REFERENCES t); INSERT INTO u VALUES (1)")
    a, b = connect_parallel(c), connect_parallel(c)
    assert [sqlstate(a, "INSERT INTO u VALUES (?)", x) for x in (1, None, 0, 9)] == ["23505", "23502", "23514", "23503"]
    assert sqlstate(a, "INSERT INTO t VALUES (1, 0)") == "23505" and sqlstate(a, "SELECT nothing") is None
    a.rollback()
    assert [sqlstate(db, NOWAIT, key) for db, key in ((a, 1), (b, 2), (b, 1))] == ["ok", "ok", "55P03"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert set(pool.map(sqlstate, (a, b), [NOWAIT.removesuffix("NOWAIT")] * 2, (2, 1))) == {"ok", "40P01"}
    a.close(), b.close()
    outdated = connect(c)
    outdated.executescript("BEGIN; SELECT n FROM t")
    c.ok("UPDATE t SET n = 7")
    assert sqlstate(outdated, "UPDATE t SET n = 1") == "40001"
    assert grizzlydb.errors.Failure("SQLITE_BUSY", "").to_exception(grizzlydb.OutcomeUnknown).pgcode == "08007"


@scenario(start=False, no_asan="runs none of our programs")
def a_lock_is_recognised_only_outside_strings_and_comments(_):
    text, rng = grizzlydb.sql_text, random.Random(1)
    hint = text.lock_hint(['"it\'s"'], nowait=True)
    decoys = ("' FOR UPDATE '", '"FOR" UPDATE', "[ FOR UPDATE ]", "/* FOR UPDATE */", "--%s\n" % hint, "`%s`" % hint,
              "before update", "for updates", "for_update", "éfor update", "(", ")", "''", "?")
    clauses = [("", text.Lock.NONE), ("for/**/update", text.Lock.EXPLICIT), ("FOR NO\nKEY UPDATE", text.Lock.EXPLICIT),
               (hint, text.Lock.ADVISORY), (text.lock_hint(['"*/"']), text.Lock.ADVISORY),
               (text.lock_hint([], is_shared=True), text.Lock.NONE)]
    for _ in range(2000):
        clause, lock = rng.choice(clauses)
        before, after = (" ".join(rng.choices(decoys, k=rng.randrange(4))) for _ in range(2))
        sql = "SELECT %s %s %s" % (before, clause, after)
        enforced = text.enforce_lock_hints(sql)
        assert text.parse(sql).lock is lock, sql
        assert text.parse(enforced).lock is (text.Lock.EXPLICIT if clause else text.Lock.NONE), sql
        assert enforced.startswith("SELECT " + before) and enforced.endswith(after), sql
    for piece in "FOR NO ", "/*grizzly FOR UPDATE ":  # Quadratic time would miss the deadline.
        assert text.parse(text.enforce_lock_hints("SELECT " + piece * 50000)).lock is text.Lock.NONE
