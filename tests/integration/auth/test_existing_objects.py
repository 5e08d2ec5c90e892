"""A role that may write needs no further right for DDL that changes nothing, or for a switch that has no effect."""
import json

from support import tokens
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, statement, transaction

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
OBJECTS = {"TABLE": "t", "INDEX": "i", "VIEW": "v", "TRIGGER": "g"}
DROPS = ["DROP %s IF EXISTS %s" % pair for pair in OBJECTS.items()]
NO_OPS = EXISTING + [sql + "2" for sql in DROPS] + [
    "DROP INDEX IF EXISTS t", "DROP TABLE IF EXISTS i", "DROP TRIGGER IF EXISTS t", "DROP TABLE IF EXISTS temp.t",
    "CREATE TABLE IF NOT EXISTS t AS SELECT * FROM secret",
    "CREATE TRIGGER IF NOT EXISTS g AFTER INSERT ON t BEGIN DELETE FROM secret; SELECT CASE 1 WHEN 1 THEN ';' END; END"]
CHANGES = MISSING + DROPS + ["drop/**/table if exists MAIN.'T'", "DROP TABLE IF EXISTS f", "DROP INDEX i"]
OFF, ON = "PRAGMA foreign_keys=off", "PRAGMA foreign_keys=on"
SETTINGS = {"roles": {"app": {"select": ["t"], "insert": ["t"]}, "viewer": {"select": ["*"]}}}
KINDS = {"cluster": (False,), "group": (True,)}


def start(ctx, is_group):
    options = {"replicas": 1, "settings": SETTINGS}
    c = Group(ctx, 2, **options)[2] if is_group else ctx.cluster(**options).start()
    c.ok(";".join(EXISTING) + "; CREATE TABLE secret(a); INSERT INTO secret VALUES (1)")
    return c


def connect(c, role):
    token = tokens.add(c, role, role)
    c.wait(lambda: tokens.ask(c, token, "SELECT * FROM t").ok, 10, "the token to be accepted")
    return open_stream(c, c.replicas()[0], token=token)


@scenario(start=False, cases=KINDS)
def a_writer_may_send_only_ddl_that_changes_nothing(ctx, is_group):
    c = start(ctx, is_group)
    schema = c.query("SELECT * FROM sqlite_schema").rows
    for role in "write", "app":
        s = connect(c, role)
        for s.prefix in "/v2", "/read-committed/v3":
            s.run(*NO_OPS, "BEGIN", *NO_OPS, "INSERT INTO t VALUES (random())")
            for end in "COMMIT", "SELECT 1":
                for sql in CHANGES:
                    with fails("SQLITE_AUTH"):
                        s.run(sql)
                s.run(end)
        s.ask({"type": "sequence", "sql": ";".join(NO_OPS)})
        s.client.query(";".join(NO_OPS), request_id=role).must()
        answer = s.client.request("POST", "/db/execute", json.dumps(NO_OPS))
        assert answer.http == 200 and "error" not in answer.text
        for sql in CHANGES:
            tokens.assert_denied(s.client.query(sql))
    for reader in connect(c, "read"), connect(c, "viewer"):
        for sql in NO_OPS:
            tokens.assert_denied(reader.client.query(sql))
    assert c.query("SELECT * FROM sqlite_schema").rows == schema
    assert c.query("SELECT count(*) FROM t, secret").value == 4
    c.ok("DROP INDEX IF EXISTS i; CREATE TABLE t2(a)")
    for sql in EXISTING[2], "DROP TABLE IF EXISTS t2":
        tokens.assert_denied(s.client.query(sql), "role admin or migrate")


@scenario(start=False)
def conditional_ddl_hides_no_other_work(ctx):
    c = start(ctx, False)
    s = connect(c, "app")
    copy, remote = "CREATE TABLE IF NOT EXISTS t AS SELECT * FROM ", "127.0.0.1:%d@secret" % c.port
    for sql in [*(sql + "; DELETE FROM secret" for sql in NO_OPS),
                "BEGIN; CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(a; CREATE TRIGGER IF NOT EXISTS g);"
                "DELETE FROM secret; END",
                copy + remote, copy + '"%s"' % remote, "EXPLAIN " + copy + "secret"]:
        tokens.assert_denied(s.client.query(sql), 'the role "app"')
    s.client.query(copy + "secret FOR UPDATE").must_fail(400, "SQL_ERROR")
    assert c.query("SELECT a FROM secret").rows == [[1]]


def unconditional(*sqls):
    return [{"stmt": statement(sql)} for sql in sqls]


def error_codes(s, steps):
    errors = s.ask({"type": "batch", "batch": {"steps": steps}})["result"]["step_errors"]
    return [error and error["code"] for error in errors]


@scenario(start=False, cases=KINDS)
def a_writer_may_turn_foreign_keys_off_around_nothing(ctx, is_group):
    c = start(ctx, is_group)
    for s in connect(c, "write"), connect(c, "app"):
        assert [result["type"] for result in s.pipeline(execute(OFF), transaction(), execute(ON))] == ["ok"] * 3
        for sqls in ([OFF, "BEGIN", "COMMIT", ON], [OFF, *NO_OPS, "SELECT * FROM t", "PRAGMA table_info(t)", ON],
                     ["pragma main.FOREIGN_KEYS ('no')", 'PRAGMA "foreign_keys" = 1', "PRAGMA foreign_keys=0", ON]):
            assert not any(error_codes(s, unconditional(*sqls))), sqls
            s.ask({"type": "sequence", "sql": ";".join(sqls)})
            s.client.query(";".join(sqls)).must()
        for sqls in ([OFF], [OFF, "INSERT INTO t VALUES (random())", ON], [OFF, "BEGIN", ON, "COMMIT"],
                     [OFF, "WITH c AS (SELECT 1) INSERT INTO t VALUES (random())", ON],
                     [OFF, "PRAGMA foreign_keys", ON], [OFF, "SELECT * FROM pragma_foreign_keys", ON]):
            assert error_codes(s, unconditional(*sqls))[0] == "SQLITE_AUTH", sqls
            tokens.assert_denied(s.client.query(";".join(sqls)))
        skipped = {"stmt": statement(ON), "condition": {"type": "error", "step": 0}}
        assert error_codes(s, [*unconditional(OFF), skipped])[0] == "SQLITE_AUTH"
        for end, condition in (("COMMIT", {"type": "error", "step": 1}),
                               ("ROLLBACK", {"type": "not", "cond": {"type": "ok", "step": 1}})):
            steps = unconditional(OFF, "BEGIN", end, ON, "INSERT INTO t VALUES (random())", "COMMIT")
            steps[2]["condition"] = condition  # The transaction stays open, so SQLite would ignore ON.
            assert error_codes(s, steps)[0] == "SQLITE_AUTH", end
        s.ask({"type": "store_sql", "sql_id": 1, "sql": OFF})
        assert error_codes(s, [{"stmt": {"sql_id": 1}}, *unconditional(ON)])[0] == "SQLITE_AUTH"
        assert s.value("PRAGMA foreign_keys") == 1
