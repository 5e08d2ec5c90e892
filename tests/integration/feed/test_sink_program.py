"""grizzly-sink: each kind of receiver and its failures over pipes, and all kinds behind a cluster."""
import json
import os
import pathlib
import shutil
import socket
import subprocess

from support import feed
from support.certs import make_certs
from support.cluster import wait_until
from support.harness import scenario
from support.receivers import MockKafka, PullPeer, Webhook, events_of

SNAPSHOT = b'{"op":"snapshot","lsn":7}\n{"op":"insert","lsn":7,"table":"t","key":["id"],"rowid":9,"new":{"id":9}}\n'


def event(op, seq, **members):
    return json.dumps({"op": op, "seq": seq, "id": "%d-5be0c11d" % seq, "lsn": 7, **members}).encode() + b"\n"


def insert(seq, value="x"):
    return event("insert", seq, table="t", key=["id"], rowid=1, new={"id": 1, "v": value})


def write(ctx, name, text):
    pathlib.Path(ctx.directory, name).write_text(text, encoding="utf-8")


class Sink:
    """The program, which must end without an error when its input ends."""

    def __init__(self, ctx, url, *options, **environment):
        with open(os.path.join(ctx.directory, "sink.out"), "ab") as log:
            self.process = subprocess.Popen([os.path.join(ctx.build_dir, "grizzly-sink"), *options], cwd=ctx.directory,
                                            env=dict(ctx.environment(), GRIZZLY_SINK_URL=url, **environment),
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def send(self, batch):
        self.process.stdin.write(batch + b"\n")
        self.process.stdin.flush()

    def reply(self):
        return self.process.stdout.readline().decode().rstrip("\n")

    def __call__(self, batch):
        self.send(batch)
        return self.reply()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if failure is not None:
            self.process.kill()
        rest, _ = self.process.communicate(timeout=30)
        assert failure is not None or (self.process.returncode, rest) == (0, b"")


def once(ctx, url, *options, **environment):
    with Sink(ctx, url, *options, **environment) as sink:
        return sink(insert(1))


def closed_address():
    """A socket that reserves a port without listening, and its address."""
    s = socket.socket()
    s.bind(("127.0.0.1", 0))
    return s, "127.0.0.1:%d" % s.getsockname()[1]


@scenario(start=False)
def a_webhook_gets_batches_and_only_2xx_counts(ctx):
    hook = Webhook()
    with Sink(ctx, "http://%s/hook?key=secret" % hook.address, "--token-file", "token") as sink:
        assert sink(insert(1)).startswith("token_file: ")
        tokens, batches = ["short", "long" * 500], [insert(1) + insert(2), insert(3, "x" * 3_000_000)]
        for token, batch in zip(tokens, batches):
            write(ctx, "token", "\ufeff" + token + "\r\n")  # as Notepad saves it
            assert sink(batch) == "ok"
        assert hook.batches == batches and hook.connections == 1
        assert [(line, h["Content-Type"], h["Authorization"]) for line, h in hook.heads] == [
            ("POST /hook?key=secret HTTP/1.1", "application/x-ndjson", "Bearer " + token) for token in tokens]
        for response, reply in (
                (b"500 Oops\r\nContent-Length: 6\r\n\r\nsecret", hook.address + " responded with status 500"),
                (b"307 Moved\r\nLocation: /there\r\nContent-Length: 0\r\n\r\n",
                 hook.address + " responded with status 307, and redirects are not followed"),
                (b"429 Slow\r\nRetry-After: 60\r\nContent-Length: 0\r\n\r\n",
                 hook.address + " responded with status 429 and Retry-After: 60"),
                (b"200 Endless\r\n\r\n" + b"x" * 100_000, "ok")):
            hook.response = b"HTTP/1.1 " + response
            assert sink(insert(4)) == reply
        write(ctx, "token", "two\nlines: secret")
        assert sink(insert(4)) == "token_file: token must hold one line of ASCII without spaces"
        assert len(hook.heads) == 6 and hook.heads[0][1]["User-Agent"].startswith("grizzly-sink/")
    hook.response = b"HTTP/1.1 503 Later\r\nRetry-After: Fri, 31 Dec 2100 23:59:59 GMT\r\nContent-Length: 0\r\n\r\n"
    assert int(once(ctx, "http://" + hook.address).split("Retry-After: ")[1]) > 10 ** 6
    hook.response = Webhook.OK
    assert once(ctx, "http://bear:secret@" + hook.address) == "ok"
    assert hook.heads[-1][1]["Authorization"] == "Basic YmVhcjpzZWNyZXQ="
    hook.response = None
    assert once(ctx, "http://" + hook.address, "--timeout-ms", "200") == hook.address + ": no response within 0.2 s"
    reserved, address = closed_address()
    with reserved:
        reply = once(ctx, "http://bear:secret@%s/secret" % address)
    assert reply.startswith(address + ": Could") and "secret" not in reply
    assert "options_file needs Kafka" in once(ctx, "http://" + hook.address, "--options-file", "token")


@scenario(start=False)
def a_webhook_must_have_a_trusted_certificate(ctx):
    hook = Webhook(make_certs(ctx, os.path.join(ctx.directory, "ours")))
    make_certs(ctx, os.path.join(ctx.directory, "other"))
    for options in ((), ("--ca-file", "other/ca.pem")):
        assert "certificate" in once(ctx, "https://" + hook.address, *options)
    assert hook.heads == []
    assert once(ctx, "https://" + hook.address, "--ca-file", "ours/ca.pem") == "ok"
    assert hook.batches == [insert(1)]


@scenario(start=False)
def nng_waits_for_the_last_id(ctx):
    peer = PullPeer()
    with Sink(ctx, peer.url, "--ack-url", peer.ack_url) as sink:
        batches = [SNAPSHOT, event("position", 1), insert(2, "x" * 3_000_000) + insert(3)]
        assert [sink(batch) for batch in batches] == ["ok"] * 3
        assert peer.batches == batches
        peer.acknowledges = False
        peer.acks.send(b"3-5be0c11d")  # early, because libnng may hang if it closes a socket that is receiving
        sink.send(insert(4))
        wait_until(lambda: peer.dropped, 10 * ctx.patience, "the batch")
        peer.disconnect()
        assert sink.reply() == peer.address + " closed the connection"
        peer.acknowledges = True
        assert sink(insert(4)) == "ok"
    peer.acknowledges = False
    assert once(ctx, peer.url, "--ack-url", peer.ack_url, "--timeout-ms", "300").endswith(" within 0.3 s")
    reserved, address = closed_address()
    with reserved:
        assert once(ctx, "nng+tcp://" + address, "--ack-url", peer.ack_url) == (
            "cannot connect to tcp://%s: Connection refused" % address)
        assert "ack_url" in once(ctx, peer.url)
        assert once(ctx, peer.url, "--ack-url", "nng+tcp://" + address).startswith("ack_url: cannot connect")


@scenario(start=False)
def a_pull_socket_of_libnng_is_dialled_again_after_its_death(ctx):
    if shutil.which("nngcat") is None:
        ctx.skip("needs nngcat")
    with Sink(ctx, "nng+ipc://pull", "--ack-url", PullPeer().ack_url) as sink:
        for _ in range(2):  # A snapshot's batch has no id, so nngcat need not acknowledge it.
            assert sink(SNAPSHOT) != "ok"
            with subprocess.Popen(["nngcat", "--pull", "--listen", "ipc://pull", "--raw"], cwd=ctx.directory,
                                  env=ctx.environment(), stdout=subprocess.PIPE) as peer:
                try:
                    wait_until(lambda: sink(SNAPSHOT) == "ok", 10 * ctx.patience, "the connection")
                    assert peer.stdout.read(len(SNAPSHOT)) == SNAPSHOT
                finally:
                    peer.kill()
            wait_until(lambda: sink(SNAPSHOT) != "ok", 10 * ctx.patience, "the end of the connection")


@scenario(start=False)
def kafka_gets_envelopes_and_reports_failures(ctx):
    kafka = MockKafka(ctx)
    url, row = "kafka://%s/db" % kafka.address, {"id": 1, "v": 2 ** 63 - 1}
    with Sink(ctx, url, "--options-file", "options") as sink:
        for text, reply in (("# comment\n\nsecret\n", "line 3: name=value is expected"),
                            ("no.such=secret", 'line 1: No such configuration property: "no.such"')):
            write(ctx, "options", text)
            assert sink(insert(1)) == "options_file: options, " + reply
        write(ctx, "options", " # a=b\n reconnect.backoff.ms = 10 \r\nclient.id=a=#b")
        assert sink(SNAPSHOT + event("position", 0)) == "ok"
        assert sink(event("schema", 1, sql="CREATE TABLE u(a)") + insert(2, row["v"]) +
                    event("delete", 3, table="t", key=["id"], rowid=1, old=row) +
                    event("commit", 4, time="2026-12-25T08:00:00.123456Z")) == "ok"
        kafka.refuse_next_message(kafka.MESSAGE_TOO_LARGE)
        assert sink(insert(5)).endswith("topic db.t failed: Broker: Message size too large; raise the topic's "
                                        "max.message.bytes")
        kafka.set_up(False)
        assert "Connection refused" in once(ctx, url, "--timeout-ms", "1000")
        kafka.set_up(True)
        assert sink(insert(5, "x" * 1_500_000)) == "ok"

    def source(table, seq):
        return {"ts_ms": 1798185600123, "source": {"connector": "grizzly", "ts_ms": 1798185600123, "db": "db",
                                                   "table": table, "lsn": 7, "seq": seq}}

    assert kafka.read("db") == [(0, {"databaseName": "db"}, {"ddl": "CREATE TABLE u(a)", **source(None, 1)})]
    messages = kafka.read("db.t")
    assert [value["op"] for _, key, value in messages if key == {"id": 9}] == ["r"]
    *values, large = [value for _, key, value in messages if key == {"id": 1}]
    assert values == [{"before": None, "after": row, "op": "c", **source("t", 2)},
                      {"before": row, "after": None, "op": "d", **source("t", 3)}, None]
    assert len(large["after"]["v"]) == 1_500_000
    assert sorted(headers.get("id", "none") for topic in ("db", "db.t") for *_, headers in
                  kafka.read_with_headers(topic)) == ["%d-5be0c11d" % seq for seq in (1, 2, 3, 3, 5)] + ["none"]
    write(ctx, "librdkafka.so.1", "")
    assert once(ctx, url, LD_LIBRARY_PATH=ctx.directory).startswith("Kafka needs the package librdkafka1: ")


@scenario(start=False)
def a_repeated_tombstone_is_dropped_like_its_delete(ctx):
    kafka, row = MockKafka(ctx), {"id": 1, "v": "x"}
    batch = (insert(1) + event("delete", 2, table="t", key=["id"], rowid=1, old=row) + insert(3) +
             event("update", 4, table="t", key=["id"], rowid=2, old=row, new=dict(row, id=2)) + insert(5))
    with Sink(ctx, "kafka://%s/db" % kafka.address) as sink:
        assert [sink(batch), sink(batch)] == ["ok", "ok"]
    assert [value and value["op"] for _, key, value in kafka.read_without_repeats("db.t")
            if key == {"id": 1}] == ["c", "d", None, "c", "d", None, "c"]


@scenario(start=False)
def null_in_a_kafka_key_adds_the_rowid_or_is_refused(ctx):
    kafka = MockKafka(ctx)
    with Sink(ctx, "kafka://%s/db" % kafka.address) as sink:
        for seq, key in enumerate(("null", None, None), 1):
            assert sink(event("insert", seq, table="t", key=["k"], rowid=seq, new={"k": key, "v": None})) == "ok"
        partitioned = {"table": "u", "key": ["k"]}  # Its rows have no rowid.
        assert "table u has NULL in its primary key" in sink(event("insert", 4, **partitioned, new={"k": None}))
        assert sink(event("update", 5, **partitioned, old={"k": None}, new={"k": 1})) == "ok"
    keys = sorted((key for _, key, _ in kafka.read("db.t")), key=lambda key: key.get("rowid", 0))
    assert keys == [{"k": "null"}, {"k": None, "rowid": 2}, {"k": None, "rowid": 3}]
    assert [key for _, key, value in kafka.read("db.u") if value and value["after"]] == [{"k": 1}]


@scenario(start=False, timeout_s=120)
def every_kind_gets_all_events_in_order_over_a_failover(ctx):
    hook, peer, kafka = Webhook(), PullPeer(), MockKafka(ctx)
    c = ctx.cluster(settings={"feed": {"sinks": [
        {"name": "hook", "url": "http://%s/hook?key=secret" % hook.address, "token_file": "token"},
        {"name": "nng", "url": peer.url, "ack_url": peer.ack_url},
        {"name": "kafka", "url": "kafka://%s/db" % kafka.address}]}}).start()
    c.ok("START FEED")
    c.ok("""CREATE TABLE "polar bear"(id INTEGER PRIMARY KEY, n, photo DEFAULT x'00ff')""")

    def count(numbers):
        for n in numbers:
            c.ok('INSERT INTO "polar bear"(id, n) VALUES (?1 % 3, ?1) ON CONFLICT DO UPDATE SET n = ?1', [n])

    def wait_delivered():
        seq = feed.changes(c.client())[-1]["seq"]
        c.wait(lambda: [row[2].split("-")[0] for row in c.ok("SHOW SINKS")["rows"] if row[2]] == [str(seq)] * 3,
               30, "the sinks to reach %d" % seq)

    count(range(10))
    wait_delivered()
    hook.response, peer.acknowledges = None, False  # The new master must send these events again.
    count(range(10, 20))
    c.wait(lambda: peer.dropped and len(hook.heads) > len(hook.batches), 10, "batches that are not confirmed")
    hook.response, peer.acknowledges = Webhook.OK, True
    c.kill(c.master())
    c.wait_writable()
    count(range(20, 30))
    wait_delivered()

    wanted = feed.events(c.client(), after="oldest")
    for receiver in hook, peer:
        assert list({e["seq"]: e for e in events_of(receiver.batches)}.values()) == wanted
    assert hook.heads[-1][1]["Authorization"] == "Bearer " + c.token
    messages = kafka.read("db.polar_bear-59442fdd")
    for i in range(3):
        rows = {value["source"]["seq"]: value["after"] for _, key, value in messages if key == {"id": i}}
        assert list(rows.values()) == [{"id": i, "n": n, "photo": "AP8="} for n in range(i, 30, 3)]
    assert "polar bear" in kafka.read("db")[0][2]["ddl"]
    assert not [path for path in ctx.logs() if "secret" in pathlib.Path(path).read_text()]
