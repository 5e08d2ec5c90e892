"""The role write may send CREATE ... IF NOT EXISTS for an object that exists, and can create nothing."""
import json

from support import tokens
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream

CREATES = [
    "CREATE TABLE IF NOT EXISTS t%s(a INT PRIMARY KEY)",
    "create table if not exists main.[T%s] AS SELECT 1 AS a",
    "CREATE INDEX IF NOT EXISTS i%s ON t(a)",
    "CREATE UNIQUE INDEX IF NOT EXISTS u%s ON t(a)",
    "CREATE VIEW IF NOT EXISTS v%s AS SELECT a FROM t",
    "CREATE TRIGGER IF NOT EXISTS g%s AFTER INSERT ON t BEGIN SELECT 1; END",
    "CREATE VIRTUAL TABLE IF NOT EXISTS f%s USING fts5(a)",
]
EXISTING = [sql % "" for sql in CREATES]
MISSING = [sql % "2" for sql in CREATES] + [
    "CREATE TEMP TABLE IF NOT EXISTS t(a)", "CREATE TABLE IF NOT EXISTS temp.t(a)", "CREATE TABLE IF NOT EXISTS g(a)",
    "CREATE TRIGGER IF NOT EXISTS t AFTER INSERT ON t BEGIN SELECT 1; END"]


def check(c):
    c.ok(";".join(EXISTING))
    schema = c.query("SELECT * FROM sqlite_schema").rows
    reader, token = tokens.add(c, "reader", "read"), tokens.add(c, "app", "write")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1").ok, 10, "the token to be accepted")
    s = open_stream(c, token=token).run(*EXISTING, "BEGIN", *EXISTING, "INSERT INTO t VALUES (1)", "COMMIT")
    s.client.query(";".join(EXISTING), request_id="start").must()
    answer = s.client.request("POST", "/db/execute", json.dumps(EXISTING))
    assert answer.http == 200 and "error" not in answer.text
    tokens.ask(c, reader, EXISTING[0]).must_fail(403, "FORBIDDEN")
    for sql in MISSING:
        s.client.query(sql).must_fail(403, "FORBIDDEN")
        with fails("SQLITE_AUTH"):
            s.run(sql)
    assert c.query("SELECT * FROM sqlite_schema").rows == schema
    c.ok("DROP INDEX i")
    s.client.query(EXISTING[2]).must_fail(403, "FORBIDDEN")


@scenario()
def a_writer_may_create_only_what_exists(c):
    check(c)


@scenario(start=False)
def a_writer_may_create_only_what_exists_in_a_group(ctx):
    check(Group(ctx)[2])
