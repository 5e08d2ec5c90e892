"""At /read-committed/, a Python program that asks for SQLite's protection of its reads gets it, or else a warning."""
import contextlib

from support.driver import connect, grizzlydb, rows, url_of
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


@scenario(replicas=0, settings=SHORT_TURN)
def the_pragma_for_the_write_lock_protects_them_too(c):
    c.ok(TABLES)
    db = connect(c, url_of(c) + PATH)
    db.executescript("BEGIN; PRAGMA grizzly_write_lock")
    assert not loses_update(c, db)


@scenario(start=False, cases={"claims": (True,), "key_locks": (False,)})
def it_protects_them_in_a_group_with(ctx, has_claims):
    c = Group(ctx, settings={"query": {**SHORT_TURN["query"], "group_claims": has_claims}})[2]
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
def the_drivers_own_transaction_keeps_the_level_of_the_path(c):
    def note(request):
        heads.append(request.head)
        return request.forward()

    c.ok(TABLES)
    heads = []
    with contextlib.closing(Proxy((c.address, c.port), note)) as relay:
        connect(c, relay.url + PATH, isolation_level=None).executemany("INSERT INTO trial VALUES (?)", [[1], [2]])
    assert c.query("SELECT count(*) FROM trial").value == 2
    assert {head.split()[1] for head in heads} == {b"/read-committed/v3/pipeline"}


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

django.conf.settings.configure(DATABASES={"default": {"ENGINE": "grizzlydb.django", "OPTIONS": %r}}, LOGGING=%r)
django.setup()

@contextlib.contextmanager
def transaction():
    with django.db.transaction.atomic():
        yield django.db.connection.cursor().execute
    django.db.connection.close()
"""
IMMEDIATE_LEVEL, IMMEDIATE_MODE = {"isolation_level": "IMMEDIATE"}, {"transaction_mode": "immediate"}
LOCK_OTHER_ROW = "SELECT n FROM job WHERE id = 2 FOR UPDATE"


def with_sqlalchemy(*sqls, handler="", **options):
    return SQLALCHEMY % (options, handler, sqls)


def with_django(logging=None, **options):
    return DJANGO % (options, logging)


def run(c, program, path):
    return run_python(c, "-W", "error::UserWarning", "-W", "error::RuntimeWarning", "-c", program,
                      GRIZZLY_URL=url_of(c) + path)


def check_programs(c, protected, warned):
    c.ok(TABLES)
    for program, path in protected:
        done = run(c, program + LOSE_UPDATES, path)
        assert (done.stdout.split(), done.stderr) == (["protected"] * 2, ""), program
    for program, path, request in warned:
        done = run(c, program + LOSE_UPDATES, path)
        (warning,) = done.stderr.splitlines()
        assert done.stdout.split() == ["lost"] * 2 and request in warning and "/parallel/" in warning, program


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, long=True)
def sqlalchemy_is_protected_or_warned_once(c):
    check_programs(c, protected=[
        (with_sqlalchemy("BEGIN IMMEDIATE"), PATH),
        (with_sqlalchemy(READ, "PRAGMA busy_timeout = 1", "BEGIN IMMEDIATE"), PATH),
        (with_sqlalchemy(handler="BEGIN IMMEDIATE"), PATH),
        (with_sqlalchemy(isolation_level="EXCLUSIVE"), PATH),
        (with_sqlalchemy(LOCK_OTHER_ROW, "BEGIN EXCLUSIVE"), PATH),
        (with_sqlalchemy(**IMMEDIATE_LEVEL), "/parallel/"),
        (ASYNCIO, PATH),
    ], warned=[
        (with_sqlalchemy(**IMMEDIATE_LEVEL), PATH, "isolation_level IMMEDIATE"),
        (with_sqlalchemy(connect_args=IMMEDIATE_LEVEL), PATH, "isolation_level IMMEDIATE"),
        (with_sqlalchemy(LOCK_OTHER_ROW, "BEGIN IMMEDIATE"), PATH, "BEGIN IMMEDIATE after other statements"),
    ])
    both = with_sqlalchemy("BEGIN IMMEDIATE", **IMMEDIATE_LEVEL)
    assert run(c, both + LOSE_UPDATES, PATH).stdout.split() == ["protected"] * 2


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, long=True)
def django_is_protected_or_warned_once(c):
    check_programs(c, protected=[
        (with_django(transaction_mode="EXCLUSIVE"), PATH),
        (with_django(**IMMEDIATE_MODE), "/parallel/"),
    ], warned=[
        (with_django(**IMMEDIATE_MODE), PATH, "transaction_mode IMMEDIATE"),
        (with_django(**IMMEDIATE_MODE, isolation_level="READ COMMITTED"), "/parallel/", "transaction_mode IMMEDIATE"),
    ])
    migrate = "import django.core.management\ndjango.core.management.call_command('migrate')"
    no_log = {"version": 1, "handlers": {"none": {"class": "logging.NullHandler"}}, "root": {"handlers": ["none"]}}
    for logging in None, no_log:
        assert run(c, with_django(logging, **IMMEDIATE_MODE) + migrate, PATH).stderr.count("transaction_mode") == 1
    assert run(c, with_django() + migrate, PATH).stderr == ""
