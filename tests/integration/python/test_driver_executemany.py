"""executemany() of the Python driver sends its rows in batches. A program's iterator must not notice that."""
import contextlib
import sqlite3

from support.driver import connect, raises, rows, url_of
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
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); CREATE TABLE source AS SELECT * FROM generate_series(1, 100000)")
    proxy = Proxy((c.address, c.port))
    db = connect(c, proxy.url, isolation_level=None)
    cursor = db.execute("SELECT value FROM source")
    c.ok("DELETE FROM source")
    lost = proxy.intercept(b"last row", lambda request: request.forward() and None)
    db.executemany(INSERT, [*((n, 0) for n in range(500)), (500, "last row")])
    assert lost and len(cursor.fetchall()) == 100000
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


def fill_full_text(db, bad_row, meanwhile=lambda: None):
    """Returns what the program sees of a batch with that row in its middle."""
    db.executescript("DROP TABLE IF EXISTS docs; CREATE VIRTUAL TABLE docs USING fts5(body);"
                     "INSERT INTO docs(docs, rank) VALUES ('automerge', 0); BEGIN; SAVEPOINT s")
    batch = [(n, '"all w%d"' % n) for n in range(1, 11)]
    try:
        result = db.executemany("INSERT INTO docs(rowid, body) VALUES (?, json(?))", batch[:5] + bad_row + batch[5:])
        seen = [result.rowcount]
    except sqlite3.Error as error:
        seen = [type(error), str(error)]
    seen += rows(db, "SELECT changes(), last_insert_rowid()")
    db.executemany("DELETE FROM docs WHERE rowid = ?", [[2], [99], [3], [4]])
    seen += rows(db, "SELECT rowid FROM docs('all')")
    db.execute("SAVEPOINT inner")
    db.executemany("UPDATE docs SET body = 'new' WHERE rowid = ?", [[1], [5], [6]])
    db.execute("ROLLBACK TO inner")
    meanwhile()
    db.commit()
    db.execute("INSERT INTO docs(docs) VALUES ('integrity-check')")
    db.commit()
    return seen, rows(db, "SELECT rowid, body FROM docs('all OR new')")


@scenario(replicas=0, cases={"plain": ("/",), "parallel": ("/parallel/",), "read_committed": ("/read-committed/",)})
def full_text_rows_share_a_savepoint(c, path):
    def meanwhile():
        """Nobody can write beside the write lock."""
        if path != "/":
            c.ok("INSERT INTO other VALUES (1)")

    c.ok("CREATE TABLE other(n)")
    db, local = connect(c, url_of(c) + path), sqlite3.connect(":memory:")
    for bad_row in [(3, "1")], [("x", "1")], [(20, "{")], []:
        assert fill_full_text(db, bad_row, meanwhile) == fill_full_text(local, bad_row)
    db.execute("INSERT INTO docs(docs) VALUES ('optimize')")
    db.executemany("INSERT INTO docs VALUES (?)", [["word"]] * 10)
    assert rows(db, "SELECT count(*) FROM docs_data WHERE id > 10") <= [(3,)]  # Each savepoint adds a segment.


@scenario(replicas=0, cases={"parallel": ("/parallel/",), "read_committed": ("/read-committed/",)})
def a_replay_shares_the_same_savepoints(c, path):
    """A lower rowid makes FTS5 write its terms within the statement, which changes SQLite's counters."""
    c.ok("CREATE VIRTUAL TABLE docs USING fts5(body); CREATE TABLE other(n)")
    db = connect(c, url_of(c) + path)
    for sql, rowids in (("INSERT INTO docs(rowid, body) VALUES (?, 'word')", range(20, 10, -1)),
                        ("DELETE FROM docs WHERE rowid = ?", [20, 19, 18, 17, 99, 16, 15, 14, 13])):
        db.executemany(sql, zip(rowids))
        assert db.total_changes > 0
        c.ok("INSERT INTO other VALUES (1)")
        db.commit()
    assert rows(db, "SELECT rowid FROM docs('word')") == [(11,), (12,)]


@scenario(replicas=0, cases={"plain": ("/",), "parallel": ("/parallel/",)})
def a_failed_row_is_undone_alone_in_a_shared_savepoint(c, path):
    """SQLite stops in the middle of the fourth statement, so only a savepoint takes its first row back."""
    c.ok("CREATE VIRTUAL TABLE docs USING fts5(body); CREATE TABLE t(id INTEGER PRIMARY KEY, n INT) STRICT")
    db = connect(c, url_of(c) + path)
    db.execute("INSERT INTO docs VALUES ('word')")
    with raises(sqlite3.IntegrityError, "cannot store TEXT"):
        db.executemany("INSERT OR FAIL INTO t VALUES (?1, 0), (?1 + 100, ?2)", enumerate([0, 0, 0, "x", 0]))
    db.commit()
    assert rows(db, "SELECT id FROM t") == [(0,), (1,), (2,), (100,), (101,), (102,)]
    assert rows(db, "SELECT rowid FROM docs('word')") == [(1,)]
