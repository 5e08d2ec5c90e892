"""Transactions with row locks, which a scenario makes the driver or a plain stream replay."""
import concurrent.futures

from support.driver import connect, grizzlydb, raises, rows, url_of
from support.hrana import execute, open_stream

TABLES = """CREATE TABLE job(id INTEGER PRIMARY KEY, n); INSERT INTO job SELECT value, 0 FROM generate_series(1, 9);
    CREATE TABLE trial(id INTEGER PRIMARY KEY)"""
LOCK = "SELECT n FROM job WHERE id = %d FOR UPDATE"
ADVISORY = "SELECT n FROM job WHERE id = %d /*grizzly FOR UPDATE*/"
NEXT_JOB = "SELECT id FROM job WHERE id <= ? ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
ADD = "UPDATE job SET n = n + 1 WHERE id = 1 RETURNING n"
LOST = "another client may have had"
FAILOVERS_MAX = 5


def kill_master(c):
    c.wait_all_up()
    c.kill(c.master())
    c.wait(lambda: c.query("SELECT 1").ok, 20, "the next master")


def begin(c, *sqls, path="/parallel/"):
    db = connect(c, url_of(c) + path)
    for sql in "BEGIN", *sqls:
        db.execute(sql)
    return db


def open_transactions(c):
    queries = c.query("SHOW QUERIES", format="objects").rows
    return [row["id"] for row in queries if row["state"] == "idle in transaction"]


def cancel_all(c):
    for query in open_transactions(c):
        c.ok("CANCEL QUERY %s" % query)


def lock_briefly(c, key):
    """No head start delays /query."""
    c.ok(LOCK % key)


def commit_fails(db):
    with raises(grizzlydb.TransactionLost, LOST) as caught:
        db.commit()
    assert caught[0].error_reason == "lock_lost"


def take(c, sql, value=True, lease_ms=None, path="/parallel", is_replay=True):
    """Returns a stream that has run the statement in a transaction, and the statement's replay value."""
    stream, request = open_stream(c, prefix=path + "/v3"), execute(sql)
    stream.fields.update(is_replay=is_replay)
    stream.run("BEGIN").fields.update(lease_ms=lease_ms)
    request["stmt"]["replay"] = value
    return stream, stream.ask(request)["result"]["replay"]


def lock_and_roll_back(db):
    found = rows(db, LOCK % 1)
    db.rollback()
    return found


def holder_precedes_waiter(c, victim, count_waiters, new_key):
    """Kills the victim's master while one transaction waits for the lock of another. False: the waiter got it first."""
    holder = begin(c, LOCK % 1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(lock_and_roll_back, begin(c, "SELECT 1"))
        c.wait(count_waiters, 10, "the wait for the lock")
        kill_master(victim)
        begin(c, "INSERT INTO trial VALUES (%d)" % new_key).commit()  # It outlasts the head start for ordinary claims.
        try:
            holder.execute(ADD)
            holder.commit()
        except grizzlydb.TransactionLost as error:
            assert (error.error_reason, waiter.result()) == ("lock_lost", [(0,)])
            holder.rollback()
            return False
        assert waiter.result() == [(1,)]
    return True


def check_head_start_for_locks(c, victim, count_waiters):
    """An overloaded master can read a heartbeat after the head start has ended, so one overtaking proves no fault."""
    begin(c, "INSERT INTO trial VALUES (0)").commit()  # The first idempotency key changes the schema.
    assert any(holder_precedes_waiter(c, victim, count_waiters, key) for key in range(1, FAILOVERS_MAX + 1)), (
        "the waiter overtook the holder in all %d failovers" % FAILOVERS_MAX)
