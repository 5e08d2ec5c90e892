"""As in sqlite3, a BEGIN EXCLUSIVE that fails opens no transaction. So nobody has a reason to roll back."""
import unittest.mock

from support.driver import connect, grizzlydb, raises, rows
from support.harness import scenario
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


@scenario(replicas=0)
def django_can_repeat_its_block(c):
    c.ok("CREATE TABLE t(attempt)")
    network = Proxy((c.address, c.port))
    refuse_next_begin(network)
    run_python(c, "-c", RETRY_LOOP, GRIZZLY_URL=network.url)
    assert c.query("SELECT * FROM t").rows == [[1]]
