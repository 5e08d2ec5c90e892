"""A statement needs a table or column that is newer than its transaction's snapshot."""
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream

SETTINGS = {"query": {"turn_ms": 200}}  # DDL passes an open transaction after this time.
SCHEMA = "CREATE TABLE t(a INTEGER PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE log(a TEXT PRIMARY KEY)"
MIGRATION = "CREATE TABLE pool(a); ALTER TABLE t ADD b"
NEEDS_MIGRATION = "SELECT * FROM pool", "SELECT b FROM t", 'SELECT "b" FROM t', "INSERT INTO pool VALUES (1)"


def begin(c, path, *sqls):
    return open_stream(c, prefix=path + "/v3").run("BEGIN", "SELECT a FROM t", *sqls)


@scenario(replicas=0, settings=SETTINGS)
def the_error_is_a_conflict_that_names_the_level(c):
    c.ok(SCHEMA)
    requests = [*map(execute, NEEDS_MIGRATION), {"type": "describe", "sql": "SELECT * FROM pool"},
                {"type": "sequence", "sql": "SELECT 1; SELECT * FROM pool"}]
    cases = [(begin(c, "/parallel"), request) for request in requests]
    # If a connection still knows the new schema, the statement's claims move it to a new snapshot instead.
    parallel = [(begin(c, "/parallel", "INSERT INTO log VALUES (random())"), sql)
                for sql in (*NEEDS_MIGRATION, "SELECT * FROM pool FOR UPDATE")]
    c.ok(MIGRATION + "".join("; CREATE TABLE other%d(a UNIQUE, b UNIQUE)" % n for n in range(300)))
    for s, sql in parallel:
        error = s.pipeline(execute(sql), execute("ROLLBACK"))[0].get("error")
        assert error is None or (error["code"] == "SQLITE_BUSY" and "READ COMMITTED" in error["message"])
    for s, request in cases:
        with fails("SQLITE_BUSY", "READ COMMITTED (the path /read-committed/)"):
            s.ask(request)
        with fails("SQLITE_ABORT"):
            s.run("SELECT 1")
        s.run("ROLLBACK", "BEGIN").ask(request)
        s.run("ROLLBACK")


@scenario(replicas=0, settings=SETTINGS)
def other_errors_leave_the_transaction_on_its_snapshot(c):
    c.ok(SCHEMA)
    plain = begin(c, "")
    streams = plain, begin(c, "/concurrent", "SAVEPOINT s")
    c.ok(MIGRATION + "; DELETE FROM t")
    with fails("SQLITE_ERROR", "no such table: pool"):
        plain.run("SELECT * FROM pool")
    for s in streams:
        for sql in "SELECT * FROM nowhere", "SELECT FROM", "SELECT json('{')":
            failed, read = s.pipeline(execute(sql), execute("SELECT * FROM t"))
            assert failed["error"]["code"] == "SQLITE_ERROR" and len(read["response"]["result"]["rows"]) == 1
    streams[1].run("RELEASE s", "COMMIT")


@scenario(replicas=0, settings=SETTINGS)
def read_committed_sees_the_new_schema(c):
    c.ok(SCHEMA)
    reader, writer = begin(c, "/read-committed"), begin(c, "/read-committed", "INSERT INTO log VALUES (1)")
    c.ok(MIGRATION)
    for s in reader, writer:
        s.run(*NEEDS_MIGRATION, "COMMIT")
    assert c.query("SELECT count(*) FROM pool").value == 2


@scenario(start=False)
def a_group_does_not_deny_that_the_table_exists(ctx):
    c = Group(ctx, 2, replicas=0, settings={"query": SETTINGS["query"]})[2]
    c.ok(SCHEMA)
    streams = [(begin(c, path), sql) for path in ("/parallel", "/concurrent") for sql in NEEDS_MIGRATION]
    c.ok(MIGRATION)
    errors = [s.pipeline(execute(sql), execute("ROLLBACK"))[0].get("error") for s, sql in streams]
    assert all(error is None or error["code"] in ("SQLITE_BUSY", "STREAM_EXPIRED") for error in errors), errors
