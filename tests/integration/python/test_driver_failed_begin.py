"""As in sqlite3, a BEGIN that fails opens no transaction. Unlike there, a failed COMMIT can end one."""
import unittest.mock

from support.driver import connect, grizzlydb, raises, rows, url_of
from support.harness import scenario
from support.lock_replays import cancel_all
from support.proxy import Proxy, response
from support.python_tools import run_python

OVERLOADED = response(429, b'{"status":"error","code":"OVERLOADED","message":"too many requests"}')
RETRY_LOOP = """
import django.conf, grizzlydb
django.conf.settings.configure(DATABASES={"default": {"ENGINE": "grizzlydb.django",
                                                      "OPTIONS": {"transaction_mode": "EXCLUSIVE"}}})
from django.db import connection, transaction
for attempt in range(2):
    try:
        with transaction.atomic():
            connection.cursor().execute("INSERT INTO t VALUES (%s)", [attempt])
    except grizzlydb.TransactionLost:
        pass
"""


def refuse_next_begin(network):
    network.intercept(b"BEGIN EXCLUSIVE", lambda _: OVERLOADED)


@scenario(replicas=0)
def the_connection_goes_on(c):
    network = Proxy((c.address, c.port))
    db = connect(c, network.url)
    for next_statement in "SELECT 1", "BEGIN EXCLUSIVE", "ROLLBACK":
        refuse_next_begin(network)
        with raises(grizzlydb.TransactionLost, "too many"):
            db.execute("BEGIN EXCLUSIVE")
        assert not db.in_transaction
        db.execute(next_statement)
        db.rollback()
        with raises(grizzlydb.OperationalError, "no transaction is active"):
            db.execute("ROLLBACK")
    with unittest.mock.patch("grizzlydb.stream.PipelineResponse", side_effect=LookupError), raises(LookupError):
        db.execute("BEGIN EXCLUSIVE")
    assert not db.in_transaction and rows(db, "SELECT 1") == [(1,)]


@scenario(replicas=0, cases={"default": ("",), "parallel": ("/parallel/",)})
def a_second_commit_fails_like_the_first(c, path):
    c.ok("CREATE TABLE t(n)")
    db = connect(c, url_of(c) + path)
    for commit in db.commit, lambda: db.execute("COMMIT"), lambda: db.execute("RELEASE s"):
        for go_on in db.rollback, lambda: db.execute("ROLLBACK"), lambda: db.executescript("SELECT 1"):
            db.executescript("SAVEPOINT s; INSERT INTO t VALUES (1)")
            cancel_all(c)
            for call in commit, db.commit, lambda: db.execute("END"), db.commit:
                with raises(grizzlydb.TransactionLost, "cancelled"):
                    call()
            go_on()
            db.commit()
    db.execute("INSERT INTO t VALUES (1)")
    with unittest.mock.patch("grizzlydb.stream.PipelineResponse", side_effect=LookupError), raises(LookupError):
        db.commit()
    with raises(grizzlydb.OutcomeUnknown, "interrupted"):
        db.commit()
    assert rows(db, "SELECT * FROM t") == []


@scenario(replicas=0)
def django_can_repeat_its_block(c):
    c.ok("CREATE TABLE t(attempt)")
    network = Proxy((c.address, c.port))
    refuse_next_begin(network)
    run_python(c, "-c", RETRY_LOOP, GRIZZLY_URL=network.url)
    assert c.query("SELECT * FROM t").rows == [[1]]
