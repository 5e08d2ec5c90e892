"""GET /changes: its options and errors, snapshots, failover, and the limits on followers."""
import contextlib
import json
import signal
import sqlite3

from support.certs import serve
from support.client import QueryFailed
from support.cluster import rss_kb
from support.feed import Stream, changes, events, newest
from support.harness import scenario
from support.tokens import add, metric, revoke

SSE = {"Accept": "text/event-stream"}
ORIGIN = "https://app.example.org"
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "


def start_feed(c, schema="CREATE TABLE t(v)"):
    c.ok(schema)
    return c.ok("START FEED")["lsn"]


def refusal(client, status, code, **options):
    """The message of the error with which the node refuses the request."""
    try:
        changes(client, **options)
    except QueryFailed as e:
        return e.answer.must_fail(status, code)["message"]
    raise AssertionError("the request was not refused: %r" % options)


def ops(lines):
    return [line["op"] for line in lines]


def server_sent(stream):
    """The events of a response that ends, as (id or None, data)."""
    *blocks, rest = stream.response.read().decode().split("\n\n")
    fields = [dict(line.split(": ", 1) for line in block.split("\n")) for block in blocks]
    assert rest == "" and all(set(f) <= {"id", "data", "retry"} for f in fields)
    return [(f.get("id"), json.loads(f["data"])) for f in fields]


def check_positions(c, client):
    first = c.ok("INSERT INTO t VALUES (1), (2)")["lsn"]
    last = c.ok("INSERT INTO u VALUES (9007199254740993)")["lsn"]
    lines = changes(client, after="oldest", min_lsn=last)
    assert ops(lines) == ["position", "insert", "insert", "commit", "insert", "commit", "position"]
    stored = lines[1:-1]
    assert [line["seq"] for line in lines[:-1]] == list(range(lines[0]["seq"], lines[0]["seq"] + 6))
    assert changes(client) == [lines[-1]] * 2 and lines[-1]["id"] == stored[-1]["id"]
    for i, line in enumerate(stored):
        assert events(client, after=line["id"]) == stored[i + 1:]
    assert events(client, after=first) == events(client, after=stored[2]["time"]) == stored[3:]
    assert events(client, after="oldest", snapshot=1, headers={"Last-Event-ID": stored[3]["id"]}) == stored[4:]

    assert events(client, after="oldest", tables="U,later") == stored[3:]
    assert changes(client, after="oldest", tables="later") == [lines[0], lines[-1]]
    assert events(client, after=stored[0]["id"], tables="later") == [stored[2]]
    assert events(client, after=first, integers="text")[0]["new"] == {"v": {"$int": "9007199254740993"}}
    with Stream(client, after="oldest", follow=0, headers=SSE | {"Origin": ORIGIN}) as stream:
        assert stream.response.headers.get_content_type() == "text/event-stream"
        assert stream.response.headers["Access-Control-Allow-Origin"] == ORIGIN
        assert server_sent(stream) == [(line["id"], line) for line in lines]
    preflight = client.request("OPTIONS", "/changes", token=None,
                               headers={"Origin": ORIGIN, "Access-Control-Request-Method": "GET"})
    assert "Last-Event-ID" in preflight.headers["Access-Control-Allow-Headers"]


def check_errors(c, client):
    for options in ({"after": "soon"}, {"after": ""}, {"after": "1-zz"}, {"after": 1 << 64}, {"snapshot": 2},
                    {"after": "oldest", "snapshot": 1}, {"tables": "t,"}, {"table": "t"}, {"min_lsn": -1},
                    {"timeout_ms": 0}, {"integers": "words"}, {"tables": "t\0"}, {"headers": {"Last-Event-ID": "x"}}):
        refusal(client, 400, "BAD_REQUEST", **options)
    client.request("GET", "/changes?follow=0&follow=0").must_fail(400, "BAD_REQUEST")
    client.request("GET", "/changes", token=None).must_fail(401, "UNAUTHORIZED")
    seq, tag = newest(client).split("-")
    message = refusal(client, 410, "GONE", after="%s-%08x" % (seq, int(tag, 16) ^ 1))
    assert "snapshot=1" in message and changes(client, after="oldest")[0]["id"] in message
    refusal(client, 410, "GONE", after="2001-01-01T00:00:00Z")
    for options in ({"min_lsn": 1 << 40}, {"after": 1 << 40}, {"after": "%d-%s" % (int(seq) + 1000, tag)}):
        refusal(client, 504, "TIMEOUT", timeout_ms=1, **options)
    refusal(client, 410, "GONE", after="%d-%s" % (int(seq) + 1000, tag))  # The replica asks the master.


def check_tokens(c, client):
    reader, writer = add(c, "page", "read"), add(c, "shop", "write")
    assert reader not in refusal(client, 400, "BAD_REQUEST", token=reader, after=reader)
    assert writer not in refusal(client, 403, "FORBIDDEN", token=writer)
    refusal(client, 401, "UNAUTHORIZED", token=reader[:-1])
    for path in ("/changes&token=", "/changes%3Ftoken%3D"):
        client.request("GET", path + reader).must_fail(404, "NOT_FOUND")
    refusal(client, 401, "UNAUTHORIZED", token=reader, headers={"Authorization": "Bearer " + writer})
    with Stream(client, token=reader, headers=SSE, min_lsn=1 << 40, timeout_ms=1) as stream:
        assert [data["code"] for _, data in server_sent(stream)] == ["TIMEOUT"]  # an EventSource tries again
    with Stream(client, token=reader) as stream:
        stream.until("position")
        revoke(c, "page")
        assert list(stream)[-1]["code"] == "UNAUTHORIZED"
    texts = [client.request("GET", path).text for path in ("/metrics", "/status", "/slow", "/events")]
    for path in c.ctx.logs():
        with open(path, errors="replace") as f:
            texts.append(f.read())
    assert any("/changes" in text for text in texts)
    assert not any(token[3:-1] in text for text in texts for token in (reader, writer))


@scenario(replicas=1, settings={"logging": {"level": "debug"}, "http": {"cors_origins": [ORIGIN]}})
def options_errors_and_tokens(c):
    client = c.client(c.replicas()[0])
    assert "START FEED" in refusal(client, 409, "CONFLICT")
    refusal(c.client(), 409, "CONFLICT", snapshot=1)
    start_feed(c, "CREATE TABLE t(v); CREATE TABLE u(v)")
    check_positions(c, client)
    check_errors(c, client)
    check_tokens(c, client)
    with Stream(client, after="2200-01-01T00:00:00Z") as stream:
        seq = events(client, after="oldest", min_lsn=c.ok("INSERT INTO t VALUES (3)")["lsn"])[-1]["seq"]
        assert next(line for line in stream if line["seq"] >= seq - 1)["op"] == "position"
        c.ok("STOP FEED")
        assert list(stream)[-1]["code"] == "CONFLICT"


SCHEMA = """
    CREATE TABLE log(v); CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v, twice AS (id * 2));
    CREATE TRIGGER note AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.id); END;
    CREATE TABLE "odd name"(k TEXT PRIMARY KEY, r REAL) WITHOUT ROWID; INSERT INTO "odd name" VALUES ('a', 2);
    CREATE VIEW few AS SELECT * FROM t LIMIT 3; CREATE INDEX by_v ON log(v); CREATE VIRTUAL TABLE words USING fts5(w)"""


@scenario(replicas=0, settings={"http": {"workers": 1}})
def snapshot_rebuilds_the_database_and_joins_the_stream(c):
    client = c.client()
    start_feed(c, SCHEMA)
    lsn = c.ok(NUMBERS % 3000 + "INSERT INTO t(v) SELECT hex(randomblob(iif(i = 7, 200000, 2000))) FROM n")["lsn"]
    expected = {name: c.query("SELECT * FROM " + name).rows for name in ("t", "log", '"odd name"', "few")}
    with Stream(client, snapshot=1) as stream:
        c.ok("DELETE FROM t WHERE id = 3000")  # The snapshot is larger than the socket's buffers, and is still open.
        first, *lines, position = stream.until("position")
        delete, _ = stream.until("commit")
    assert first.keys() == {"op", "lsn"} and first["op"] == "snapshot"
    assert lsn <= first["lsn"] < delete["lsn"]  # The master may have gathered statistics meanwhile.
    assert not any("id" in line or "seq" in line for line in lines)
    assert (delete["op"], delete["seq"]) == ("delete", position["seq"] + 1)
    copy = sqlite3.connect(":memory:")
    for line in lines:
        if line["op"] == "schema":
            copy.execute(line["sql"])
        else:
            names, values = zip(*line["new"].items())
            copy.execute('INSERT INTO "%s"(%s) VALUES (%s)' % (line["table"], ",".join(names),
                                                               ",".join("?" * len(values))), values)
    assert ops(lines).count("schema") == 7
    assert {name: [list(row) for row in copy.execute("SELECT * FROM " + name)] for name in expected} == expected

    with Stream(client, snapshot=1, follow=0, tables="odd name", headers=SSE) as stream:
        sent = server_sent(stream)
    assert [data["op"] for _, data in sent] == ["snapshot"] + ["schema"] * 6 + ["insert", "schema", "position"]
    assert [event_id for event_id, _ in sent] == [None] * 9 + [newest(client)]

    c.ok("CREATE TABLE hidden(rowid, oid, _rowid_)")
    assert changes(client, snapshot=1, tables="hidden,t")[-1]["code"] == "CONFLICT"

    with contextlib.ExitStack() as stack:
        for _ in range(8):
            stack.enter_context(Stream(client, snapshot=1))
        assert "snapshots" in refusal(client, 429, "OVERLOADED", snapshot=1, timeout_ms=500)
        c.stop()


@scenario(settings={"drain_ms": 50000}, tsan=True)
def followers_survive_changes_of_role_and_move_between_nodes(c):
    lsn, start = start_feed(c), newest(c.client())
    nodes = [c.master()] + c.replicas()
    with contextlib.ExitStack() as stack:
        streams = {node: stack.enter_context(Stream(c.client(node), after=start, min_lsn=lsn)) for node in nodes}

        def write(value):
            c.ok("INSERT INTO t VALUES (?)", [value])
            first, *others = [stream.until("commit") for stream in streams.values()]
            assert first[0]["new"] == {"v": value} and all(other == first for other in others)
            return first

        seen = write(1)
        assert c.command("switchover").returncode == 0
        seen += write(2)
        lost = c.master()
        del streams[lost]
        c.kill(lost)
        seen += write(3)
        c.wait_all_up()
        assert events(c.client(lost), after=seen[1]["id"], min_lsn=seen[-1]["lsn"]) == seen[2:]

        c.signal("supervisor", signal.SIGTERM)  # A host that drains is not ready.
        for node, stream in streams.items():
            *positions, error = stream
            assert error["code"] == "NO_MASTER" and "draining" in error["message"]
            assert {line["id"] for line in positions} == {seen[-1]["id"]}
            assert "draining" in refusal(c.client(node), 504, "TIMEOUT", timeout_ms=1)


@scenario(replicas=0, settings={"feed": {"keep_bytes": 1 << 20}, "http": {"connections_max": 40}})
def slow_and_many_followers_get_an_error_and_filtered_ones_stay_valid(c):
    client, node = c.client(), c.master()
    start_feed(c, "CREATE TABLE t(v); CREATE TABLE quiet(v)")
    with contextlib.ExitStack() as stack:
        idle, filtered = stack.enter_context(Stream(client)), stack.enter_context(Stream(client, tables="quiet"))
        old = filtered.until("position")[0]["id"]
        for _ in range(100):
            c.ok(NUMBERS % 20 + "INSERT INTO t SELECT randomblob(5000) FROM n")
        *lines, error = (line for line in idle if line.get("op") != "position")
        assert error["code"] == "GONE" and lines[-1]["seq"] == int(old.split("-")[0]) + len(lines)
        refusal(client, 410, "GONE", after=old)
        fresh = next(line["id"] for line in filtered if line["id"] == newest(client))
        assert events(client, after=fresh) == []

        others = [stack.enter_context(Stream(client)) for _ in range(19)]
        assert "20 followers" in refusal(client, 429, "OVERLOADED")
        assert metric(c, node, "feed_followers") == 20
        c.ok("INSERT INTO quiet VALUES (1)")
        assert all(ops(stream.until("commit")) == ["insert", "commit"] for stream in others + [filtered])
    c.wait(lambda: metric(c, node, "feed_followers") == 0, 10, "the node to notice that the followers have left")


@scenario(start=False)
def followers_share_a_large_event_over_tls_and_learn_of_a_stop(ctx):
    c = serve(ctx)
    client, size = c.client(), 12 << 20
    lsn = start_feed(c)
    c.ok("INSERT INTO t VALUES (hex(zeroblob(?)))", [size // 2])
    before_kb = rss_kb(c.pid(c.master()))
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(Stream(client, after=lsn)) for _ in range(40)]
        for stream in streams:
            while b'"position"' in (start := stream.response.read(20)):
                stream.response.readline()
            assert b'"insert"' in start
        if not ctx.sanitizer:
            assert rss_kb(c.pid(c.master())) - before_kb < 10 * size >> 10
        assert streams[0].response.readline().endswith(b'"%s"}}\n' % (b"0" * size))
        streams[0].until("commit")
        c.stop()
        assert list(streams[0])[-1] == {"status": "error", "code": "NO_MASTER", "message": "the node is stopping"}
