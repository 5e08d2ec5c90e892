"""Transactions with row locks, which a scenario makes the driver or a plain stream replay."""
from support.driver import connect, grizzlydb, raises, url_of
from support.hrana import execute, open_stream

TABLES = """CREATE TABLE job(id INTEGER PRIMARY KEY, n); INSERT INTO job SELECT value, 0 FROM generate_series(1, 9);
    CREATE TABLE trial(id INTEGER PRIMARY KEY)"""
LOCK = "SELECT n FROM job WHERE id = %d FOR UPDATE"
ADVISORY = "SELECT n FROM job WHERE id = %d /*grizzly FOR UPDATE*/"
NEXT_JOB = "SELECT id FROM job WHERE id <= ? ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
ADD = "UPDATE job SET n = n + 1 WHERE id = 1 RETURNING n"
LOST = "another client may have had"


def kill_master(c):
    c.wait_all_up()
    c.kill(c.master())
    c.wait(lambda: c.query("SELECT 1").ok, 20, "the next master")


def begin(c, *sqls, path=""):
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


def take(c, sql, value=True, lease_ms=None):
    """Returns a stream that has run the statement in a transaction, and the statement's replay value."""
    stream, request = open_stream(c, prefix="/parallel/v3"), execute(sql)
    stream.fields.update(is_replay=True)
    stream.run("BEGIN").fields.update(lease_ms=lease_ms)
    request["stmt"]["replay"] = value
    return stream, stream.ask(request)["result"]["replay"]
