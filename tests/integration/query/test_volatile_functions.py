"""Transactions that call an extension's non-deterministic functions."""
import itertools
import json
import os

from support.harness import build_preloaded, scenario
from support.hrana import fails, open_stream

READS = ["SELECT ticket(n) FROM t WHERE id = 1", "SELECT * FROM v",
         "SELECT json_array(ticket(n), ticket(id)) FROM t WHERE id = 1"]
NESTED_READS = ["SELECT ticket_of('SELECT n FROM t WHERE id = 1')" + rest for rest in ("", " FROM t LIMIT 1")]
WITHOUT_CLAIMS = [("/v2", sql) for sql in READS + NESTED_READS]


def start(ctx):
    library = os.path.join(ctx.directory, "volatile_functions.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "volatile_functions.c"), library)
    c = ctx.cluster(replicas=0, settings={"sql": {"extensions": [library]}}).start()
    c.ok("""CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0);
            CREATE TABLE seen(value DEFAULT (ticket(0))); CREATE VIEW v AS SELECT ticket(n) FROM t WHERE id = 1""")
    return c


def change_row(c, row, prefix):
    """This would abort a holder of the write lock."""
    open_stream(c, prefix=prefix).run("BEGIN IMMEDIATE", "UPDATE t SET n = n + 1 WHERE id = %d" % row, "COMMIT")


def take_seen(c):
    return [value for value, in c.ok("DELETE FROM seen RETURNING value")["rows"]]


@scenario(start=False)
def a_read_takes_no_lock_and_its_value_can_be_stored(ctx):
    c = start(ctx)
    for prefix, sql in WITHOUT_CLAIMS + [("/parallel/v2", sql) for sql in READS]:
        s = open_stream(c, prefix=prefix).run("BEGIN")
        value = s.value(sql)
        change_row(c, 2, prefix)
        s.run("INSERT INTO seen VALUES ('%s')" % value, "COMMIT")
        assert take_seen(c) == [value]


@scenario(start=False)
def a_recorded_value_hides_no_change(ctx):
    c = start(ctx)
    for prefix, sql in WITHOUT_CLAIMS:
        reader, writer = (open_stream(c, prefix=prefix).run("BEGIN", sql) for _ in range(2))
        change_row(c, 1, prefix)
        reader.run(sql, "COMMIT")
        with fails("SQLITE_BUSY"):
            writer.run("INSERT INTO seen VALUES (1)", "COMMIT")


@scenario(start=False)
def a_write_stores_the_value_of_its_only_call(ctx):
    c = start(ctx)
    s = open_stream(c).run("BEGIN CONCURRENT")
    value = s.value("INSERT INTO seen DEFAULT VALUES RETURNING value")
    s.run("COMMIT")
    assert take_seen(c) == [value]
    assert c.query("SELECT ticket(0) ->> 1").value == json.loads(value)[1] + 1


@scenario(start=False)
def the_write_lock_protects_what_is_not_recorded(ctx):
    c = start(ctx)
    for prefix, call in itertools.product(("/v2", "/parallel/v2"),
                                          ("length(zeros())", "ticket_of('SELECT ticket(0) ->> 1')")):
        s = open_stream(c, prefix=prefix).run("BEGIN")
        value = s.value("INSERT INTO seen VALUES (%s) RETURNING value" % call)
        s.run("COMMIT")
        assert value and take_seen(c) == [value]
