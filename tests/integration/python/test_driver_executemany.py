"""executemany() of the Python driver sends its rows in batches. A program's iterator must not notice that."""
import contextlib
import sqlite3

from support.driver import connect, rows
from support.harness import scenario
from support.proxy import Proxy

INSERT = "INSERT INTO t VALUES (?, ?)"


def counts_rows(db):
    for n in range(3):
        yield n, rows(db, "SELECT count(*) FROM t")[0][0]


def skips_stored_rows(db):
    return ((n, 0) for n in (1, 2, 1, 3) if not rows(db, "SELECT 1 FROM t WHERE id = ?", n))


def writes_too(db):
    yield 1, 0
    db.execute("UPDATE t SET n = n + 1")
    yield 2, 0
    db.executemany("UPDATE t SET n = n + ?", [[10], [100]])
    yield 3, 0


def commits(db):
    yield from ((1, 0), (2, 0))
    db.commit()
    yield from ((3, 0), (4, 0))


def ignores_errors(db):
    for n in 1, 1, 2:
        yield n, 0
        with contextlib.suppress(sqlite3.Error):
            db.execute("DELETE FROM t WHERE id = 2")


def ignores_the_last_error(db):
    yield from ((1, 0), (1, 0))
    with contextlib.suppress(sqlite3.Error):
        db.execute("SELECT 1")


def outcome(db, iterator):
    db.executescript("DELETE FROM t")
    try:
        result = db.executemany(INSERT, iterator(db)).rowcount
    except sqlite3.IntegrityError as error:
        result = str(error)
    seen = rows(db, "SELECT * FROM t")
    db.rollback()
    return result, seen, rows(db, "SELECT * FROM t")


@scenario(replicas=0)
def an_iterator_may_use_the_connection(c):
    ours, theirs = connect(c), sqlite3.connect(":memory:")
    for db in ours, theirs:
        db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    for level in "", None:
        ours.isolation_level = theirs.isolation_level = level
        for iterator in counts_rows, skips_stored_rows, writes_too, commits, ignores_errors, ignores_the_last_error:
            got, expected = outcome(ours, iterator), outcome(theirs, iterator)
            assert got == expected, (level, iterator.__name__, got, expected)


@scenario(replicas=0)
def an_earlier_read_is_not_replayed(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); CREATE TABLE source AS SELECT * FROM generate_series(1, 20000)")
    proxy = Proxy((c.address, c.port))
    db = connect(c, proxy.url, isolation_level=None)
    cursor = db.execute("SELECT value FROM source")
    c.ok("DELETE FROM source")
    lost = proxy.intercept(b"last row", lambda request: request.forward() and None)
    db.executemany(INSERT, [*((n, 0) for n in range(500)), (500, "last row")])
    assert lost and len(cursor.fetchall()) == 20000
    assert c.query("SELECT count(*) FROM t").value == 501


@scenario(replicas=0)
def the_rows_before_an_iterators_exit_are_written(c):
    def stops(exception):
        yield from ((n, 0) for n in range(3))
        raise exception

    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    db = connect(c)
    for exception in KeyboardInterrupt, SystemExit:
        db.execute("DELETE FROM t")
        with contextlib.suppress(exception):
            db.executemany(INSERT, stops(exception))
        db.commit()
        assert c.query("SELECT count(*) FROM t").value == 3
