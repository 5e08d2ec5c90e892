"""A Python program that asks for SQLite's protection of its reads gets it at every path."""
import contextlib
import os
import sqlite3

from support.driver import connect, grizzlydb, raises, rows, url_of
from support.group import Group
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.lock_replays import ADD, TABLES, kill_master
from support.proxy import Proxy
from support.python_tools import run_python

PATH = "/read-committed/"
SHORT_TURN = {"query": {"turn_ms": 100}}  # A writer soon passes a transaction that protects its read.
READ = "SELECT n FROM job WHERE id = 1"
SPELLINGS = ("BEGIN IMMEDIATE", "begin immediate transaction;", "/* lock */ Begin -- now\nIMMEDIATE /**/",
             '; BEGIN IMMEDIATE TRANSACTION "t"', "BEGIN EXCLUSIVE")


def loses_update(c, db, meanwhile=lambda: None):
    """Ends the open transaction with a read and a write of a row, between which another client changes that row."""
    (n,), = rows(db, READ)
    meanwhile()
    c.ok(ADD)
    try:
        db.execute("UPDATE job SET n = ? WHERE id = 1", [n + 1])
        db.commit()
    except grizzlydb.TransactionLost:
        db.rollback()
        return False
    return True


def check_only_its_transaction_is_protected(c, url):
    c.ok(TABLES)
    db = connect(c, url + PATH)
    for begin in SPELLINGS:
        db.execute(begin)
        assert not loses_update(c, db), begin
        db.execute("BEGIN")
        assert loses_update(c, db), begin
    db.executescript("BEGIN IMMEDIATE; UPDATE job SET n = 1 WHERE id = 2; SAVEPOINT s")
    assert not loses_update(c, db)
    for level in "IMMEDIATE", "exclusive", "":
        db.isolation_level = level
        db.executemany("INSERT INTO trial VALUES (?)", [[None]])
        assert loses_update(c, db) == (level == ""), level


@scenario(replicas=0, settings=SHORT_TURN)
def it_protects_the_reads_of_its_transaction(c):
    check_only_its_transaction_is_protected(c, url_of(c))


@scenario(replicas=0, settings=SHORT_TURN)
def it_protects_them_through_the_proxy(c):
    with LocalProxy(c, "--path", PATH) as proxy:
        check_only_its_transaction_is_protected(c, proxy.url)
    for words, url in (("--path", PATH), url_of(c)), ((), url_of(c) + PATH):
        with LocalProxy(c, *words, urls=[url]) as proxy:
            db = connect(c, proxy.url)
            db.execute("BEGIN")
            assert loses_update(c, db), "the proxy adds its path"
    with LocalProxy(c, "--path", "/", urls=[url_of(c) + PATH]) as proxy:
        db = connect(c, proxy.url)
        db.execute("BEGIN")
        assert not loses_update(c, db), "--path overrides the path in --url"


@scenario(replicas=0, settings=SHORT_TURN)
def the_pragma_for_the_write_lock_protects_them_too(c):
    c.ok(TABLES)
    db = connect(c, url_of(c) + PATH)
    db.executescript("BEGIN; PRAGMA grizzly_write_lock")
    assert not loses_update(c, db)


@scenario(start=False)
def it_protects_them_in_a_group(ctx):
    c = Group(ctx, settings=SHORT_TURN)[2]
    c.ok(TABLES)
    db = connect(c, url_of(c) + PATH)
    db.execute("BEGIN IMMEDIATE")
    assert not loses_update(c, db)


@scenario(settings=SHORT_TURN, cases={"read": ("SELECT 1",), "write": ("INSERT INTO trial VALUES (1)",)})
def a_replay_keeps_the_protection_if_it_begins_with_a(c, first):
    def fail_over_and_replay():
        kill_master(c)
        assert rows(db, "SELECT 2") == [(2,)]

    c.ok(TABLES)
    db = connect(c, url_of(c) + PATH)
    db.execute("BEGIN IMMEDIATE")
    db.execute(first)
    assert not loses_update(c, db, fail_over_and_replay)


@scenario(replicas=0)
def only_the_url_and_read_committed_choose_the_path(c):
    def note(request):
        if b"trial" in request.body:
            paths.add(request.head.split()[1].decode().partition("v3/")[0])
            modes.add(b"BEGIN IMMEDIATE" in request.body)
        return request.forward()

    c.ok(TABLES)
    with contextlib.closing(Proxy((c.address, c.port), note)) as relay, LocalProxy(c, urls=[relay.url]) as proxy:
        for url in relay.url, proxy.url:
            for path, level, expected in (("", "", "/"), ("/", None, "/"), ("/parallel", None, "/parallel/"),
                                          (PATH, None, PATH), ("", "read committed", PATH),
                                          ("/parallel/", "READ COMMITTED", PATH)):
                paths, modes = set(), set()
                with connect(c, url + path, isolation_level=level) as db:
                    db.executemany("INSERT INTO trial VALUES (?)", [[None]] * 2)
                    db.execute("SELECT * FROM trial")
                assert (paths, modes) == ({expected}, {False}), (url, path, level)


@scenario(replicas=0, settings=SHORT_TURN)
def another_level_applies_from_the_next_transaction(c):
    c.ok(TABLES)
    db = connect(c)
    for level, is_lost in ("READ COMMITTED", False), ("", True), ("", False):
        db.execute("BEGIN")
        db.isolation_level = level
        assert loses_update(c, db) == is_lost, level


@scenario(replicas=0, settings={"query": {"turn_ms": 600000}})
def by_default_it_takes_the_write_lock_at_once_as_on_a_file(c):
    file = os.path.join(c.ctx.directory, "file.db")
    for connect_to in lambda: sqlite3.connect(file), lambda: connect(c):
        holder, other = connect_to(), connect_to()
        holder.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t(n)")
        other.execute("PRAGMA busy_timeout = 10")
        holder.execute("BEGIN IMMEDIATE")
        for sql, stays_open in ("BEGIN IMMEDIATE", False), ("DROP TABLE t", False), ("INSERT INTO t VALUES (1)", True):
            with raises(sqlite3.OperationalError, "database is locked"):
                other.execute(sql)
            assert other.in_transaction == stays_open, sql
        holder.commit()
        with other:
            other.execute("INSERT INTO t VALUES (2)")
        assert rows(holder, "SELECT n FROM t") == [(2,)]


@scenario(replicas=0, settings={"query": {"turn_ms": 600000}})
def a_late_begin_that_is_locked_out_loses_its_transaction(c):
    """A temporary table makes it take the write lock at /parallel/ too, together with the next statement."""
    holder, other = connect(c), connect(c, url_of(c) + "/parallel/")
    other.executescript("CREATE TEMP TABLE mine(n); PRAGMA busy_timeout = 10")
    holder.execute("BEGIN IMMEDIATE")
    for sql in "SELECT n FROM mine", "INSERT INTO mine VALUES (1)":
        other.execute("BEGIN IMMEDIATE")
        with raises(grizzlydb.TransactionLost, "database is locked"):
            other.execute(sql)
        other.rollback()
    assert rows(other, "SELECT n FROM mine") == []


# ---- frameworks

# Each of the programs below defines transaction(), which yields a function that runs SQL.
LOSE_UPDATES = """
import grizzlydb

for _ in range(2):
    try:
        with transaction() as run:
            n = run("SELECT n FROM job WHERE id = 1").fetchone()[0]
            grizzlydb.connect(isolation_level=None).execute("UPDATE job SET n = n + 1 WHERE id = 1")
            run("UPDATE job SET n = %d WHERE id = 1" % (n + 1))
        print("lost")
    except Exception as error:
        assert isinstance(getattr(error, "orig", error), grizzlydb.TransactionLost), error
        print("protected")
"""
SQLALCHEMY = """
import contextlib, sqlalchemy

engine = sqlalchemy.create_engine("grizzly://", **%r)
if handler := %r:
    sqlalchemy.event.listen(engine, "connect", lambda connection, _: setattr(connection, "isolation_level", None))
    sqlalchemy.event.listen(engine, "begin", lambda db: db.exec_driver_sql(handler))

@contextlib.contextmanager
def transaction():
    with engine.begin() as db:
        for sql in %r:
            db.exec_driver_sql(sql).close()
        yield db.exec_driver_sql
"""
ASYNCIO = """
import asyncio, contextlib, sqlalchemy.ext.asyncio

engine = sqlalchemy.ext.asyncio.create_async_engine("grizzly+async://")
wait = asyncio.new_event_loop().run_until_complete

@contextlib.contextmanager
def transaction():
    db = wait(engine.connect().start())
    try:
        wait(db.exec_driver_sql("BEGIN IMMEDIATE"))
        yield lambda sql: wait(db.exec_driver_sql(sql))
        wait(db.commit())
    finally:
        wait(db.close())
"""
DJANGO = """
import contextlib, django.conf, django.db.transaction

django.conf.settings.configure(DATABASES={"default": {"ENGINE": "grizzlydb.django", "OPTIONS": %r}})
django.setup()

@contextlib.contextmanager
def transaction():
    with django.db.transaction.atomic():
        yield django.db.connection.cursor().execute
    django.db.connection.close()
"""
IMMEDIATE_LEVEL, IMMEDIATE_MODE = {"isolation_level": "IMMEDIATE"}, {"transaction_mode": "immediate"}
READ_COMMITTED = {"isolation_level": "READ COMMITTED"}


def with_sqlalchemy(*sqls, handler="", **options):
    return SQLALCHEMY % (options, handler, sqls)


def with_django(**options):
    return DJANGO % options


def check_programs(c, outcome, *programs, path=PATH):
    for program in programs:
        done = run_python(c, "-c", program + LOSE_UPDATES, GRIZZLY_URL=url_of(c) + path)
        assert (done.stdout.split(), done.stderr) == ([outcome] * 2, ""), program


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, long=True)
def sqlalchemy_loses_updates_only_at_read_committed(c):
    c.ok(TABLES)
    check_programs(c, "protected", with_sqlalchemy("BEGIN IMMEDIATE"), with_sqlalchemy(READ, "BEGIN IMMEDIATE"),
                   with_sqlalchemy(handler="BEGIN IMMEDIATE"), with_sqlalchemy(**IMMEDIATE_LEVEL),
                   with_sqlalchemy(connect_args=IMMEDIATE_LEVEL), with_sqlalchemy(isolation_level="EXCLUSIVE"), ASYNCIO)
    check_programs(c, "protected", with_sqlalchemy(), path="")
    check_programs(c, "lost", with_sqlalchemy(**READ_COMMITTED), with_sqlalchemy(connect_args=READ_COMMITTED), path="")


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, long=True)
def django_loses_updates_only_at_read_committed(c):
    c.ok(TABLES)
    check_programs(c, "protected", with_django(transaction_mode="EXCLUSIVE"), with_django(**IMMEDIATE_MODE))
    check_programs(c, "protected", with_django(), with_django(**IMMEDIATE_MODE, **READ_COMMITTED), path="")
    check_programs(c, "lost", with_django(**READ_COMMITTED), path="")
