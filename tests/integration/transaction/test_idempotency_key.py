"""The header Grizzly-Idempotency-Key: a pipeline commits once, however often and wherever it is sent."""
import concurrent.futures
import json
import os
import time

from support import tokens
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, execute, fails, open_stream, rows_of, statement, transaction, uuid7

HEADER = "Grizzly-Idempotency-Key"
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n);"
INSERT = "INSERT INTO t(n) VALUES (random()) RETURNING *"
AUTOCOMMIT = {"type": "get_autocommit"}
KINDS = {"cluster": (False,), "group": (True,)}


def keyed(c, key, node=None, token=None, baton=None, prefix="/parallel/v3"):
    s = open_stream(c, node, prefix, token)
    s.headers, s.baton = {HEADER: key}, baton
    return s


def without_durations(value):
    if isinstance(value, dict):
        return {name: without_durations(v) for name, v in value.items() if name != "query_duration_ms"}
    return [without_durations(v) for v in value] if isinstance(value, list) else value


def start(ctx, is_group, **options):
    """Returns the cluster for a request, and where its copy goes: to a replica, or to another partition."""
    if not is_group:
        c = ctx.cluster(**options).start()
        c.ok(TABLE)
        return c, (c, "node2")
    g = Group(ctx, 2, **options)
    g.ok(TABLE + "ALTER TABLE t PARTITION BY (id)")
    return g[2], (g[1], None)


def count(c):
    return c.query("SELECT count(*) FROM t").value


def unconditional(*sqls):
    return {"type": "batch", "batch": {"steps": [{"stmt": statement(sql)} for sql in sqls]}}


@scenario(start=False, cases=KINDS, quick=["cluster"], tsan=["cluster"])
def a_repeated_pipeline_gets_its_first_response(ctx, is_group):
    c, (other, node) = start(ctx, is_group)
    pipelines = (
        [execute(INSERT)],
        [execute("SELECT 1"), execute(INSERT), execute("SELECT last_insert_rowid(), changes()"), AUTOCOMMIT, CLOSE],
        [transaction("SELECT count(*) FROM t", INSERT, begin="BEGIN IMMEDIATE"), AUTOCOMMIT],
        [unconditional("BEGIN", "SELECT * FROM nowhere", INSERT, "COMMIT", "ROLLBACK")],
        [{"type": "sequence", "sql": "BEGIN; %s; COMMIT; SELECT 1" % INSERT}],
        [execute("PRAGMA foreign_keys = OFF"), execute(INSERT), execute("PRAGMA foreign_keys")])
    for number, requests in enumerate(pipelines, 1):
        key = uuid7()
        first = keyed(c, key).pipeline(*requests)
        assert without_durations(keyed(other, key, node).pipeline(*requests)) == without_durations(first), requests
        assert count(c) == number, requests
    for sql in "CREATE TABLE u(n)", "CREATE INDEX i ON u(n)", "ALTER TABLE u ADD m", "DROP TABLE u":
        key = uuid7()
        assert keyed(c, key).rows(sql) == keyed(other, key, node).rows(sql) == []
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert len(set(pool.map(lambda _: keyed(c, "at once").rows(INSERT)[0], range(8)))) == 1
    assert count(c) == len(pipelines) + 1
    assert c.query("SELECT name FROM sqlite_schema").rows == [["t"]]


@scenario(start=False, cases=KINDS)
def a_commit_is_found_on_the_next_master(ctx, is_group):
    c, (other, node) = start(ctx, is_group, replicas=2)
    committed, lost = keyed(c, "committed"), keyed(c, "lost")
    committed.run("BEGIN", INSERT)
    batons = [committed.baton]
    first = committed.pipeline(execute(INSERT), execute("COMMIT"), AUTOCOMMIT)
    batons.append(lost.run("BEGIN", INSERT).baton)
    c.kill(c.master())
    c.wait_writable()
    again = keyed(other, "committed", node, baton=batons[0])
    assert without_durations(again.pipeline(execute(INSERT), execute("COMMIT"), AUTOCOMMIT)) == without_durations(first)
    assert again.value("SELECT last_insert_rowid()") == rows_of(first[0]["response"]["result"])[0][0]

    lost = keyed(c, "lost", baton=batons[1])
    error = lost.pipeline(execute("COMMIT"))[0]["error"]
    assert (error["code"], error.get("outcome")) == ("STREAM_EXPIRED", "unknown" if is_group else None)
    lost.run("BEGIN", INSERT, "COMMIT")
    keyed(c, "lost", baton=batons[1]).run("COMMIT")
    assert count(c) == 3


@scenario(start=False, cases={"cluster": (False, "BEGIN"), "locked": (False, "BEGIN EXCLUSIVE"),
                              "group": (True, "BEGIN"), "lockless": (True, "BEGIN CONCURRENT")})
def two_streams_with_one_key_commit_once(ctx, is_group, begin):
    c, (other, node) = start(ctx, is_group)
    keyed(c, "k").run(begin, "INSERT INTO t VALUES (1, 0)", "COMMIT")
    for row in range(2, 8):
        second = keyed(other, "k", node).run(begin, "INSERT INTO t VALUES (%d, 0)" % row, "COMMIT")
        assert second.ask(AUTOCOMMIT)["is_autocommit"]
    assert c.query("SELECT id FROM t").rows == [[1]]


@scenario(start=False, cases=KINDS)
def a_reused_key_has_a_reason(ctx, is_group):
    c, elsewhere = start(ctx, is_group)
    write = "INSERT OR REPLACE INTO t VALUES (1, %d)"
    c.ok(write % 0, request_id="id")
    keyed(c, "write").run(write % 0)
    keyed(c, "commit").run("BEGIN", write % 0, "COMMIT")
    for cluster, node in (c, None), elsewhere:
        body = json.dumps({"requests": [execute(write % 1)]})
        alone = cluster.client(node).request("POST", "/parallel/v3/pipeline", body, {HEADER: "write"}).json
        assert (alone["results"][0]["error"] if is_group else alone)["reason"] == "key_reused"
        lost = keyed(cluster, "commit", node).run("BEGIN", write % 1)
        baton = lost.baton
        lost.run("ROLLBACK").baton = baton
        errors = [
            cluster.query(write % 1, request_id="id", node=node).json,
            cluster.query("UPDATE t SET n = 1", request_id="id", node=node).json,
            keyed(cluster, "commit", node).run("BEGIN", write % 1).pipeline(execute("END"))[0]["error"],
            lost.ask(unconditional("END"))["result"]["step_errors"][0]]
        assert [error.get("reason") for error in errors] == ["key_reused"] * 4, errors
    assert c.query("SELECT * FROM t").rows == [[1, 0]]


@scenario(replicas=0)
def a_repeated_pipeline_reports_its_lost_temporary_table(c):
    requests = execute("CREATE TEMP TABLE scratch(n)"), execute("SELECT * FROM scratch")
    assert [result["type"] for result in keyed(c, "k").pipeline(*requests)] == ["ok", "ok"]
    created, read = keyed(c, "k").pipeline(*requests)
    assert (created["type"], read["error"]["code"]) == ("ok", "STREAM_EXPIRED")


@scenario(replicas=0)
def a_key_protects_one_commit_of_one_token(c):
    c.ok(TABLE)
    for requests in ([execute(INSERT)] * 2, [transaction(INSERT), execute(INSERT)], [execute("VACUUM")],
                     [{"type": "sequence", "sql": INSERT + ";" + INSERT}]):
        with fails("BAD_REQUEST", "may have one write", 400):
            keyed(c, "k").pipeline(*requests)
    with fails("BAD_REQUEST", "only for pipelines", 400):
        keyed(c, "k").cursor(INSERT)
    for key in "", "k" * 65, "é":
        with fails("BAD_REQUEST", "printable ASCII", 400):
            keyed(c, key).rows(INSERT)
    with fails("TOO_LARGE", "idempotency key", 413):
        keyed(c, "k").rows("INSERT INTO t VALUES (1, 1) RETURNING zeroblob(1000000)")
    with fails("SQLITE_ERROR"):
        keyed(c, "k").rows("INSERT INTO nowhere VALUES (1)")
    assert count(c) == 0

    keyed(c, "k").rows("INSERT INTO t VALUES (1, ?)", 1)
    with fails("BAD_REQUEST", "used for another request", 400):
        keyed(c, "k").rows("INSERT INTO t VALUES (1, ?)", 2)
    token = tokens.add(c, "other", "write")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1").http == 200, 10, "the token")
    keyed(c, "k", token=token).rows(INSERT)
    for _ in range(2):  # The first row stays.
        with fails("SQLITE_CONSTRAINT"):
            keyed(c, "or fail").rows("INSERT OR FAIL INTO t VALUES (NULL, 0), (1, 0)")
    assert count(c) == 3


@scenario(replicas=0, settings={"retries": {"age_min_ms": 0, "count_max": 10}})
def a_key_older_than_the_records_has_an_unknown_outcome(c):
    c.ok(TABLE)
    c.ok(INSERT, request_id="kept")
    keys = [uuid7(time.time() - 100 + i) for i in range(30)]
    keyed(c, uuid7(time.time() + 86400)).rows("SELECT 1")
    for key in keys:
        keyed(c, key).rows(INSERT)
    with fails("GONE", "older than the records", 410, "unknown"):
        keyed(c, keys[19]).rows(INSERT)
    keyed(c, keys[20]).rows(INSERT)
    assert c.ok(INSERT, request_id="kept")["repeated"] and count(c) == 31
    for _ in range(30):  # A client whose clock is ahead does not get the others refused.
        keyed(c, uuid7(time.time() + 86400)).rows(INSERT)
    keyed(c, uuid7(time.time() + 1)).rows(INSERT)
    assert c.query("SELECT count(*) FROM _grizzly_keys").value == 10


@scenario(start=False)
def records_follow_their_rows_to_a_new_partition(ctx):
    g = Group(ctx, 2)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id)")
    g.ok("INSERT INTO t SELECT value, 0 FROM generate_series(1, 20)")
    for attempt in range(2):
        for row in range(1, 21):
            keyed(g[1], "row %d" % row).rows("UPDATE t SET n = n + 1 WHERE id = ?", row)
        if attempt == 0:
            g.add(g.start_empty()[0])
            g.rebalance()
    assert g.query("SELECT DISTINCT n FROM t").rows == [[1]]


@scenario(replicas=0)
def writes_that_stay_after_an_error_are_recorded(c):
    c.ok(TABLE + """INSERT INTO t VALUES (1, 0); CREATE TABLE u(n);
        CREATE TRIGGER raises BEFORE INSERT ON u WHEN new.n = 1 BEGIN
            INSERT INTO t(n) VALUES (1); SELECT RAISE(FAIL, 'no'); END;
        CREATE TRIGGER fails BEFORE INSERT ON u WHEN new.n = 2 BEGIN
            INSERT OR FAIL INTO t VALUES (NULL, 2), (1, 2); END""")
    rolls_back = [execute("BEGIN"), execute("INSERT OR ROLLBACK INTO t VALUES (1, 0)"), AUTOCOMMIT,
                  execute("INSERT INTO t(n) VALUES (3)")]
    for _ in range(2):
        for n in 1, 2:
            with fails("SQLITE_CONSTRAINT"):
                keyed(c, "trigger %d" % n).rows("INSERT INTO u VALUES (?)", n)
        keyed(c, "rolls back").pipeline(*rolls_back)
        keyed(c, "long").pipeline(*[execute("SELECT zeroblob(250000)")] * 2, execute("SHOW QUERIES"),
                                  execute("INSERT INTO t(n) VALUES (4)"))
    assert c.query("SELECT n FROM t").rows == [[0], [1], [2], [3], [4]]


def revoke(c, node=None, token=None, **body):
    return c.client(node).request("POST", "/revoke", json.dumps(body), token=token or True)


@scenario(start=False, cases=KINDS)
def a_revoked_write_never_commits(ctx, is_group):
    c, (other, node) = start(ctx, is_group, replicas=2)
    c.ok("INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0)", request_id="done")
    open_transaction = keyed(c, "key").run("BEGIN", INSERT)
    for _ in range(2):
        assert revoke(other, node, request_id="done").json["state"] == "committed"
        assert revoke(other, node, request_id="late").json["state"] == "revoked"
        assert revoke(other, node, idempotency_key="key").json["state"] == "revoked"
    assert "was revoked" in open_transaction.pipeline(execute("COMMIT"), CLOSE)[0]["error"]["message"]
    c.kill(c.master())
    c.wait_writable()
    assert c.ok("INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0)", request_id="done")["repeated"]
    for sql in INSERT, "DELETE FROM t", "DROP TABLE t", "CREATE INDEX i ON t(n)":
        assert "was revoked" in c.query(sql, request_id="late").message
    assert [c.client().request("GET", "/writes/" + name).json["state"] for name in ("done", "late")] == [
        "committed", "unknown"]
    assert count(c) == 4


@scenario(replicas=0)
def a_revocation_needs_one_valid_id_and_the_role_write(c):
    for body in {}, {"request_id": 1}, {"request_id": "x" * 65}, {"request_id": "a", "idempotency_key": "a"}:
        assert revoke(c, **body).code == "BAD_REQUEST"
    for text in b"", b"[", b"[]", b" " * 5000:
        assert c.client().request("POST", "/revoke", text).code == "BAD_REQUEST"
    token = tokens.add(c, "reader", "read")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1").http == 200, 10, "the token")
    assert revoke(c, token=token, request_id="a").code == "FORBIDDEN"


@scenario(replicas=0, settings={"retries": {"age_min_ms": 0, "count_max": 10}})
def a_discarded_key_from_a_clock_that_is_ahead_stays_refused(c):
    c.ok(TABLE)
    ahead = uuid7(time.time() + 200)
    for key in ahead, *map(str, range(30)):
        keyed(c, key).rows(INSERT)
    with fails("GONE", "older than the records", 410, "unknown"):
        keyed(c, ahead).rows(INSERT)
    assert revoke(c, idempotency_key=ahead).code == "GONE"
    assert (count(c), c.query("SELECT count(*) FROM _grizzly_keys").value) == (31, 10)


@scenario(start=False)
def a_discarded_key_stays_refused_after_a_move(ctx):
    g = Group(ctx, 1, settings={"retries": {"age_min_ms": 0, "count_max": 3}})
    g.ok(TABLE + "ALTER TABLE t PARTITION BY (id); INSERT INTO t SELECT value, 0 FROM generate_series(1, 8)")
    keys, add = {row: uuid7(time.time() - 100 + row) for row in range(1, 9)}, "UPDATE t SET n = n + ? WHERE id = ?"

    def push_records_out():
        for row in keys:
            keyed(g[1], os.urandom(8).hex()).rows(add, 0, row)

    for row, key in keys.items():
        keyed(g[1], key).rows(add, 1, row)
    push_records_out()
    g.add(g.start_empty()[0])
    g.rebalance()
    for _ in range(2):
        for row, key in keys.items():
            with fails("GONE", "older than the records", 410, "unknown"):
                keyed(g[2], key).rows(add, 1, row)
        push_records_out()


@scenario(replicas=0)
def sql_cannot_read_a_stored_response(c):
    c.ok(TABLE)
    keyed(c, "k").pipeline(execute("SHOW QUERIES"), execute(INSERT))
    assert c.query("SELECT * FROM _grizzly_keys").rows[0][-1] is None
    assert c.query("SELECT count(*) FROM _GRIZZLY_KEYS WHERE length(ANSWER)").value == 0


@scenario(replicas=0)
def a_write_that_is_lost_twice_does_not_commit(c):
    """store_sql makes the second master keep the stream, although no statement has reported the loss."""
    c.ok(TABLE)
    s = open_stream(c, prefix="/parallel/v3").run("BEGIN", INSERT)
    for request in {"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"}, execute("COMMIT"):
        c.kill(c.master())
        assert count(c) == 0
        s = keyed(c, uuid7(), baton=s.baton)
        result, = s.pipeline(request)
    assert result["type"] == "error" and result["error"]["code"] == "STREAM_EXPIRED", result


@scenario(replicas=1)
def other_routes_refuse_a_write_with_the_header(c):
    c.ok("CREATE TABLE once(n)")
    write, header = "INSERT INTO once VALUES (1)", {"Grizzly-Idempotency-Key": "order-1"}
    for node in None, c.replicas()[0]:
        client = c.client(node)
        for path, body in (("/query", {"sql": write}), ("/db/execute", [write]), ("/db/execute?queue", [write] * 2),
                           ("/db/request", ["SELECT 1", write]), ("/", {"statements": [write]}),
                           ("/v1/execute", {"stmt": {"sql": write}}), ("/db/load", write)):
            response = client.request("POST", path, body if body is write else json.dumps(body), header)
            assert "works only for pipelines" in response.text, path
        assert client.request("POST", "/query", '{"sql":"SELECT count(*) FROM once"}', header).rows == [[0]]
    for _ in range(2):
        client.request("POST", "/query", json.dumps({"sql": write, "request_id": "order-1"}), header).must()
    assert c.query("SELECT count(*) FROM once").rows == [[1]]


@scenario(start=False, cases={"cluster": (False,), "group": (True,)})
def a_young_key_outlasts_the_bounds_and_loses_only_a_large_response(ctx, is_group):
    settings = {"retries": {"count_max": 2, "bytes_max": 65536}}
    c = Group(ctx, settings=settings)[1] if is_group else ctx.cluster(replicas=0, settings=settings).start()
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)" + "; ALTER TABLE t PARTITION BY (id)" * is_group)
    fill = "INSERT INTO t VALUES (1, 0)%s RETURNING hex(zeroblob(5000))" % "".join(", (%d, 0)" % n for n in range(2, 9))
    c.ok(fill, request_id="fill")
    c.ok(fill.replace("INSERT", "REPLACE"), request_id="refill")
    small = "UPDATE t SET n = n + 1 RETURNING n"
    large, timed = small + ", hex(zeroblob(1500))", uuid7(time.time())
    for key, sql in ("small", small), (timed, small), *(("large %d" % n, large) for n in range(6)):
        c.ok(sql, request_id=key)
        keyed(c, key).rows(sql)
    assert c.ok(small, request_id="small")["rows"] == [[1]] * 8 and c.ok(large, request_id="large 5")["repeated"]
    assert keyed(c, "small").rows(small) == [(2,)] * 8 and keyed(c, timed).rows(small) == [(4,)] * 8
    for key, sql in ("fill", fill), ("large 0", large):  # A second run of the first would violate its key.
        error = c.query(sql, request_id=key).must_fail(410, "GONE")
        assert error.get("outcome") == "unknown" and "was committed" in error["message"], error
    with fails("GONE", "was committed", 410, "unknown"):
        keyed(c, "large 0").rows(large)
    assert revoke(c, request_id="large 0").json["state"] == "committed"
    assert c.query("SELECT DISTINCT n FROM t").rows == [[16]]
