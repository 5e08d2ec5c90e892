"""The Python driver without failures: it must do what sqlite3 does, in few requests, and explain wrong settings."""
import datetime
import decimal
import functools
import gc
import os
import pathlib
import random
import signal
import socket
import sqlite3
import sys
import threading
import time
import tracemalloc
import unittest.mock

from support import certs, tokens
from support.driver import connect, grizzlydb, raises, rows, url_of
from support.fakes import FakeNode
from support.harness import scenario

SCHEMA = """CREATE TABLE parent(id INTEGER PRIMARY KEY, name TEXT UNIQUE, v);
    CREATE TABLE child(id INTEGER PRIMARY KEY, parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
    CREATE TRIGGER no_x BEFORE INSERT ON parent WHEN new.name = 'x' BEGIN
        SELECT CASE WHEN 1 THEN RAISE(ABORT, 'no; x') END; -- a comment; with a semicolon
    END; /* and; another */ INSERT INTO parent VALUES (1, 'it''s; me', NULL);"""
VALUES = (None, 0, -2 ** 63, 2 ** 63 - 1, True, 1.5, -0.0, 1e300, 5e-324, float("inf"), float("-inf"), float("nan"),
          "", "é\n\"\\\u2028😀", "a\0b", b"", b"\0\xff", bytearray(b"abcd"), memoryview(b"ab"))
SERIES = "SELECT value, 'row ' || value FROM generate_series(1, ?)"


def outcome(call):
    """What a program can see of a call."""
    try:
        cursor = call()
        return cursor and (cursor.description, repr(cursor.fetchall()), cursor.rowcount)
    except (sqlite3.Error, OverflowError, UnicodeError) as error:
        return type(error), isinstance(error, sqlite3.IntegrityError) and str(error)


def random_call(rng):
    name, key = rng.choice("abcdx"), rng.randint(1, 6)
    savepoint = rng.choice(("s", "S", '"s"', "[a b]", "`a b`", "savepoint"))
    statements = (
        ("INSERT INTO parent VALUES (?, ?, ?)", (key, name, rng.choice(VALUES))),
        ("INSERT OR ROLLBACK INTO parent(id, name) VALUES (:id, @name)", {"id": key, "name": name, "unused": object()}),
        ("REPLACE INTO child VALUES (?1, ?1) RETURNING *", (key,)),
        ("UPDATE parent SET v = '?' || ? WHERE id > ? -- ?", (name, key)),
        ("/* first */ DELETE FROM child WHERE id = $id", {"id": key}),
        ("SELECT *, typeof(v) FROM parent ORDER BY id", ()),
        ("WITH c(n) AS (SELECT count(*) FROM child) SELECT n FROM c", ()),
        ("SELECT * FROM nowhere", ()), ("SELECT ?", ()), ("SELECT 1", (1,)), ("SELECT :a", {}), ("SELECT ?", {"a": 1}),
        ("SELECT 1; SELECT 2", ()), ("PRAGMA table_info(child)", ()), ("BEGIN WRONG", ()),
        ("begin immediate transaction;", ()), ("END", ()), ("ROLLBACK", ()), ("SAVEPOINT " + savepoint, ()),
        ("RELEASE SAVEPOINT " + savepoint, ()), ("ROLLBACK TO SAVEPOINT " + savepoint, ()))
    sql, parameters = rng.choice(statements)
    many = [(rng.randint(1, 9), rng.choice("efghij")) for _ in range(3)] + rng.choice(([], [(1,)]))
    return rng.choices((
        ((sql, parameters), lambda db: db.execute(sql, parameters)),
        (many, lambda db: db.executemany("INSERT INTO parent(id, name) VALUES (?, ?)", many)),
        ("empty", lambda db: db.execute("DELETE FROM parent WHERE id NOT IN (SELECT parent FROM child)")),
        ("commit", lambda db: db.commit()),
        ("rollback", lambda db: db.rollback())), (25, 1, 2, 1, 1))[0]


@scenario(replicas=0, cases={"implicit": ("", ""), "autocommit": (None, ""), "parallel": ("", "/parallel/"),
                             "immediate": ("IMMEDIATE", "")},
          quick=["implicit"])
def does_what_sqlite3_does(c, isolation_level, path):
    seed = int(os.environ.get("GRIZZLY_DRIVER_SEED", 1))
    rng = random.Random(seed)
    ours = connect(c, url_of(c) + path, isolation_level=isolation_level)
    theirs = sqlite3.connect(":memory:", isolation_level=isolation_level)
    for db in ours, theirs:
        db.executescript("PRAGMA foreign_keys = ON;" + SCHEMA)
    assert repr([rows(ours, "SELECT ?", v) for v in VALUES]) == repr([rows(theirs, "SELECT ?", v) for v in VALUES])
    for value in 2 ** 63, object(), "\ud800":
        assert len({outcome(lambda: db.execute("SELECT ?", [value])) for db in (ours, theirs)}) == 1
    assert rows(ours, " -- nothing") == []
    for _ in range(1500):
        what, call = random_call(rng)
        got, expected = [(outcome(lambda: call(db)), db.in_transaction) for db in (ours, theirs)]
        assert got == expected, (seed, what, got, expected)


@scenario(replicas=0)
def adapters_converters_and_factories_apply(c):
    grizzlydb.register_adapter(decimal.Decimal, str)
    grizzlydb.register_adapter(datetime.date, datetime.date.isoformat)
    grizzlydb.register_converter("money", lambda data: decimal.Decimal(data.decode()))
    db = connect(c, detect_types=grizzlydb.PARSE_DECLTYPES | grizzlydb.PARSE_COLNAMES)
    db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, price money(10, 2), day)")
    with db:
        cursor = db.execute("INSERT INTO t VALUES (7, ?, ?)", (decimal.Decimal("1.25"), datetime.date(2026, 1, 2)))
    assert (cursor.lastrowid, cursor.rowcount, db.total_changes) == (7, 1, 1)
    with raises(KeyError), db:
        db.execute("DELETE FROM t")
        raise KeyError
    db.row_factory = grizzlydb.Row
    row = db.execute('SELECT price, day, id AS "n [money]" FROM t').fetchone()
    assert dict(row) == {"price": decimal.Decimal("1.25"), "day": "2026-01-02", "n": decimal.Decimal(7)}
    with raises(grizzlydb.IntegrityError) as caught:
        db.execute("INSERT INTO t(id) VALUES (7)")
    assert caught[0].sqlite_errorname == "SQLITE_CONSTRAINT_PRIMARYKEY"
    assert ".".join(map(str, db.server_sqlite_version)) == c.query("SELECT sqlite_version()").value
    assert db.cluster_id() == c.status()["cluster"]
    db.close()
    with raises(grizzlydb.ProgrammingError, "closed database"):
        cursor.execute("SELECT 1")


class CountingTransport(grizzlydb.Transport):
    count = 0

    def post(self, *arguments):
        self.count += 1
        super().post(*arguments)


@scenario(replicas=0)
def each_statement_costs_one_request(c):
    c.ok("CREATE TABLE t(n)")
    transport = CountingTransport(url_of(c), c.token)
    db = grizzlydb.connect(transport=transport)
    db.executescript("BEGIN; SAVEPOINT a; RELEASE a; COMMIT; BEGIN; ROLLBACK")
    assert transport.count == 0
    for sql in "BEGIN", "SAVEPOINT a", "SELECT * FROM t", "RELEASE a", "INSERT INTO t VALUES (0)", "COMMIT":
        db.execute(sql)
    assert transport.count == 3
    with db:
        assert db.executemany("INSERT INTO t VALUES (?)", ([n] for n in range(1200))).rowcount == 1200
    assert transport.count == 7
    db.executescript("BEGIN;" + "INSERT INTO t VALUES (';');" * 400 + "COMMIT")
    assert (transport.count, c.query("SELECT count(*) FROM t").value) == (9, 1601)


@scenario(replicas=0, cases={"alone": (False,), "in_a_transaction": (True,)})
def large_results_take_little_memory(c, is_in_transaction):
    c.ok("CREATE TABLE t(n)")
    db = connect(c, isolation_level=None)
    if is_in_transaction:
        db.execute("BEGIN")
    tracemalloc.start()
    cursor = db.execute(SERIES, [200000])
    assert cursor.fetchmany(2) == [(1, "row 1"), (2, "row 2")]
    assert rows(db, "SELECT count(*) FROM t") == [(0,)]  # The other 4 MB go to a file.
    assert tracemalloc.get_traced_memory()[1] < 3 << 20
    tracemalloc.stop()
    assert [n for n, _ in cursor] == list(range(3, 200001))
    assert db.execute(SERIES, [60000]).fetchone() == (1, "row 1")  # This cursor is dropped.
    db.execute("INSERT INTO t VALUES (1)")
    db.commit()
    assert db.execute(SERIES, [2 ** 60]).fetchone() == (1, "row 1")
    cursor = db.execute("SELECT abs(-9223372036854675808 - value) FROM generate_series(1, 100000)")
    with raises(grizzlydb.OperationalError, "overflow"):
        cursor.fetchall()
    assert c.query("SELECT count(*) FROM t").value == 1


@scenario(replicas=0)
def a_write_returns_more_than_an_idempotency_record_holds(c):
    db = connect(c, isolation_level=None)
    db.execute("CREATE TABLE t(n, text)")
    assert len(rows(db, "INSERT INTO t %s RETURNING *" % SERIES, 30000)) == 30000 and not db.in_transaction
    assert c.query("SELECT count(*) FROM t").value == 30000
    with raises(grizzlydb.DataError):
        db.execute("INSERT INTO t VALUES (1, ?)", ["x" * (17 << 20)])
    assert rows(db, "SELECT count(*) FROM t") == [(30000,)]


@scenario(replicas=0)
def a_child_process_leaves_the_transaction_to_its_parent(c):
    c.ok("CREATE TABLE t(n)")
    db = connect(c)
    db.execute("INSERT INTO t VALUES ('parent')")
    child = os.fork()
    if child == 0:
        try:
            with raises(grizzlydb.TransactionLost, "parent process"):
                db.commit()
            os._exit(0 if rows(db, "SELECT 1") == [(1,)] else 1)
        finally:
            os._exit(2)
    assert os.waitpid(child, 0)[1] == 0
    db.commit()
    db.execute("INSERT INTO t VALUES ('forgotten')")
    del db
    gc.collect()
    assert c.query("SELECT * FROM t").rows == [["parent"]] and "forgotten" not in c.query("SHOW QUERIES").text


def respond(status, body):
    return lambda _, s: s.sendall(b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)) or True


@scenario(start=False)
def wrong_settings_get_clear_errors_without_the_token(ctx):
    c, plain = certs.serve(ctx), ctx.cluster(replicas=0).start()
    ca_file = os.path.join(certs.certs_of(c), "ca.pem")
    unused = socket.socket()
    unused.bind(("127.0.0.1", 0))
    dead = "127.0.0.1:%d" % unused.getsockname()[1]
    no_path = FakeNode(respond(404, b'{"status":"error","code":"NOT_FOUND","message":"no such path"}'))
    other = FakeNode(respond(404, b"<html>"))
    for url, options, text in (
            (c.token, {}, "must look like"), ("http://:%s@%s" % (c.token, dead), {}, "pass the token separately"),
            ("http://127.0.0.1:" + c.token, {}, "invalid host or port"), ("http://" + dead, {}, "cannot connect to"),
            ("http://%s/read-committed/,http://%s/parallel/" % (dead, dead), {}, "same path"),
            ("http://" + no_path.address, {}, no_path.address + ": no such path"),
            ("http://" + other.address, {}, "not a Grizzly"),
            (url_of(c), {}, "certificate is not trusted"), (url_of(c), {"ca_file": "/nowhere"}, "cannot read the CA"),
            (url_of(c).replace("https", "http"), {}, "HTTPS"), (url_of(plain).replace("http", "https"), {}, "http://"),
            (url_of(plain), {"ca_file": ca_file}, "no URL begins with https"), (url_of(plain), {}, "token"),
            (url_of(plain), {"token": c.token + "\r\nX: y"}, "token is not valid")):
        for sql in "SELECT 1", "DELETE FROM t":
            with raises(grizzlydb.OperationalError, text) as caught:
                grizzlydb.connect(url, **{"token": c.token, **options}).execute(sql)
            assert c.token not in repr(caught) + repr(vars(caught[0]))
    db = connect(c, "https://%s, %s" % (dead, url_of(c)), tokens.add(c, "reader", "read"))
    c.wait(lambda: outcome(lambda: db.execute("SELECT 1"))[1] == "[(1,)]", 10, "the token")
    with raises(grizzlydb.DatabaseError, "role"):
        db.execute("CREATE TABLE t(n)")
    assert url_of(c) in repr(db)


@scenario(replicas=0, settings={"query": {"turn_ms": 200}})
def temporary_objects_outlast_failed_requests(c):
    def fail(sql, kind, text):
        with raises(kind, text):
            db.execute(sql)
        db.rollback()
        assert rows(db, "SELECT count(*) FROM t") == [(3,)], sql

    c.ok("CREATE TABLE t AS " + SERIES.replace("?", "30000"))
    db = connect(c, isolation_level=None, timeout=2 * c.ctx.slow)
    db.execute("CREATE TEMP TABLE t AS SELECT value FROM main.t LIMIT 3")
    assert len(rows(db, "UPDATE main.t SET value = value RETURNING *")) == 30000  # It exceeds an idempotency record.
    too_large = "SELECT '%s'" % ("x" * (17 << 20))
    fail(too_large, grizzlydb.DataError, "")
    fail("SELECT max(value) FROM generate_series(1, 1e15)", grizzlydb.OperationalError, "TIMEOUT")
    db.executescript("BEGIN; DELETE FROM t")
    fail(too_large, grizzlydb.DataError, "")
    db.executescript("BEGIN; DELETE FROM t")
    c.ok("INSERT INTO t(value) VALUES (0)")  # The write lock expires.
    fail("DELETE FROM t", grizzlydb.TransactionLost, "cannot replay")
    assert c.query("SELECT count(*) FROM t").value == 30001


@scenario(replicas=0)
def a_transaction_survives_bad_text_and_tells_each_rowid(c):
    c.ok("CREATE TABLE t(name TEXT PRIMARY KEY); INSERT INTO t VALUES ('a')")
    db = connect(c, url_of(c) + "/parallel/")
    first, second = [db.execute("INSERT INTO t VALUES (?)", [name]) for name in "bc"]
    with raises(UnicodeEncodeError):
        db.execute("INSERT INTO t VALUES (?)", ["\ud800"])
    assert (first.lastrowid, second.lastrowid) == (2, 3)
    for name, value in ("autocommit", True), ("text_factory", bytes):
        with raises(grizzlydb.NotSupportedError):
            setattr(db, name, value)
    db.commit()
    assert c.query("SELECT count(*) FROM t").value == 3


@scenario(replicas=0)
def a_slow_program_gets_the_rows_of_its_snapshot(c):
    c.ok("CREATE TABLE t AS " + SERIES.replace("?", "100000"))
    transport = CountingTransport(url_of(c), c.token)
    cursor = grizzlydb.connect(transport=transport).execute("SELECT value FROM t")
    assert cursor.fetchone() == (1,)
    real_clock = time.monotonic
    with unittest.mock.patch("time.monotonic", lambda: real_clock() + 10):
        assert cursor.fetchone() == (2,)
    transport.close()
    c.ok("DELETE FROM t")
    assert (len(cursor.fetchall()), transport.count) == (99998, 1)


@scenario(replicas=0)
def an_interrupt_loses_the_transaction_and_is_not_swallowed(c):
    def ring(*_):
        raise TimeoutError("the program's alarm")

    c.ok("CREATE TABLE t(n)")
    db = connect(c)
    db.execute("BEGIN")
    cursor = db.execute(SERIES, [60000])
    with unittest.mock.patch("zlib.compress", side_effect=LookupError), raises(LookupError):
        db.execute("SELECT 1")
    with raises(grizzlydb.TransactionLost, "interrupted"):
        db.execute("INSERT INTO t VALUES (1)")
    with raises(grizzlydb.OperationalError, "interrupted"):
        cursor.fetchall()
    db.rollback()

    signal.signal(signal.SIGUSR1, ring)
    silent = FakeNode(lambda *_: c.wait(is_receiving, 10, "the driver's recv()") and signal.pthread_kill(
        threading.main_thread().ident, signal.SIGUSR1) or True)
    with raises(TimeoutError, "alarm"):
        connect(c, "http://" + silent.address).execute("SELECT 1")
    assert len(silent.requests) == 1


def is_receiving():
    return sys._current_frames()[threading.main_thread().ident].f_code.co_name == "recv"


@scenario(start=False)
def a_refused_certificate_is_not_retried(ctx):
    c = certs.prepare(ctx, tls={"client_certificates": "required", **certs.CLIENTS})
    own = os.path.join(certs.certs_of(c), "node")
    c.tls = certs.trusting(certs.certs_of(c), own)
    files = {"cert_file": own + ".pem", "key_file": own + ".key"}
    connect(c.start(), **files).execute("CREATE TABLE t(n)")
    ca_file = os.path.join(certs.certs_of(c), "ca.pem")
    for options, text in (files, "not trusted"), ({"ca_file": ca_file}, "client certificate"):
        transport = CountingTransport(url_of(c), c.token, **options)
        with raises(grizzlydb.OperationalError, text):
            grizzlydb.connect(transport=transport, isolation_level=None).execute("DELETE FROM t")
        assert transport.count == 1


@scenario(start=False)
def certificates_are_loaded_again_only_after_a_change(ctx):
    c = certs.serve(ctx)
    right, wrong = (pathlib.Path(directory, "ca.pem").read_bytes()
                    for directory in (certs.certs_of(c), certs.make_certs(ctx, os.path.join(ctx.directory, "other"))))
    path = pathlib.Path(ctx.directory, "trusted.pem")
    for variable in "GRIZZLY_CA_FILE", "SSL_CERT_FILE", None:
        path.write_bytes(right)
        with unittest.mock.patch.dict(os.environ, {variable: str(path)} if variable else {}):
            open_db = functools.partial(connect, c, ca_file=None if variable else path)
            assert rows(open_db(), "SELECT 1") == [(1,)]
            with unittest.mock.patch("time.monotonic", return_value=0):
                assert open_db()._transport._context is open_db()._transport._context
            path.write_bytes(wrong)
            with raises(grizzlydb.OperationalError, "not trusted"):
                open_db().execute("SELECT 1")


@scenario(replicas=0)
def a_bulk_insert_of_generated_ids_has_no_lastrowid(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id)")
    for isolation_level in (None, "IMMEDIATE"):
        db = connect(c, isolation_level=isolation_level)
        bulk, single = db.execute("INSERT INTO t(n) VALUES (1), (2)"), db.execute("INSERT INTO t(n) VALUES (3)")
        assert (bulk.rowcount, bulk.lastrowid) == (2, None)
        assert db.execute("SELECT n FROM t WHERE id = ?", [single.lastrowid]).fetchall() == [(3,)]
        db.commit()
