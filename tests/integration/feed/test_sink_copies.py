"""A consumer's copy stays right through migrations, refusals and restores, or the consumer is told that it does not."""
import concurrent.futures
import datetime
import itertools
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import urllib.parse

from support import backups, feed, hrana
from support.cluster import alive, process_stat, tagged_pids
from support.feed_by_key import RowsByKey
from support.feed_copy import Copy
from support.harness import scenario
from support.keyed_copies import assert_rows_by_key, assert_topic
from support.long_writes import INDEX_STEPS
from support.metrics import metrics
from support.receivers import MockKafka, PullPeer, Webhook, events_of
from support.recovery import AS_A_SNAPSHOT, lost_writes, recover

SNAPSHOT = {"from": "snapshot"}
CREATE = "CREATE TABLE %s(id INTEGER PRIMARY KEY, v)"
FILL = ("INSERT INTO %s(v) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
        "SELECT hex(randomblob(%d)) FROM n")
COPY = "INSERT INTO %s SELECT id, v || '+' FROM %s ORDER BY id LIMIT -1 OFFSET 1"  # loses a row
RENAME = "ALTER TABLE %s RENAME TO %s"
BUILDING = "SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'"
MIGRATIONS = (
    [CREATE % "new_t", COPY % ("new_t", "t"), "DROP TABLE T", RENAME % ('main."NEW_T"', "`t`")],
    [RENAME % ("t", "old"), CREATE % "t", COPY % ("t", "old"), "DROP TABLE old"],
    ["CREATE TABLE b AS SELECT * FROM t", "CREATE TABLE child(t REFERENCES t)", "DROP TABLE t", "DROP TABLE child",
     CREATE % "t" + " WITHOUT ROWID", COPY % ("t", "b"), "DROP TABLE b"],
    [RENAME % ("t", "x"), RENAME % ("u", "t"), RENAME % ("x", "u")],
    [RENAME % ("t", "x"), "UPDATE x SET v = v || '!'", RENAME % ("x", "t")],
    ["CREATE TEMP TABLE t(v); " + RENAME % ("t", "u") + "; DROP TABLE u"],
    ["CREATE VIEW w AS SELECT v FROM t", CREATE % "new_t", COPY % ("new_t", "t"), "DROP TABLE t",
     "PRAGMA legacy_alter_table = ON; " + RENAME % ("new_t", "t"), "DROP VIEW w"],
    [RENAME % ("t", "private"), "CREATE VIEW t AS SELECT id FROM private", "UPDATE private SET v = v || '?'",
     "DROP VIEW t", RENAME % ("private", "t")],
)


def start(ctx, sinks, replicas=0, **settings):
    c = ctx.cluster(replicas=replicas, settings=dict(settings, feed={"sinks": sinks})).start()
    c.ok("START FEED")
    c.ok(";".join([CREATE % "t", CREATE % "u", FILL % ("t", 9, 2), FILL % ("u", 7, 2)]))
    return c


def sink(hook, name="hook", **more):
    return dict(more, name=name, url="http://" + hook.address)


def reload(c, *sinks):
    c.config["feed"]["sinks"] = sinks
    c.write_config()
    assert c.command("reload").returncode == 0


def show(c):
    return c.ok("SHOW SINKS", format="objects")["rows"]


def wait_state(c, state, error):
    c.wait(lambda: {(s["state"], error in (s["error"] or "")) for s in show(c)} == {(state, True)}, 60,
           "all sinks to be %s: %s" % (state, error))


def wait_caught_up(c):
    c.wait(lambda: {(s["state"], s["lag_events"]) for s in show(c)} == {("ok", 0)}, 60, "the sinks to catch up")


def rows(c, table="t"):
    return c.query("SELECT * FROM %s ORDER BY id" % table).rows


def copy_of(lines, table="t"):
    """The rows of a consumer that executes each line, and drops any seq that it has seen."""
    copy, seen = Copy(), 0
    for line in lines:
        if line["op"] == "snapshot":
            copy, seen = Copy(), 0
        elif line["op"] != "position" and line.get("seq", seen + 1) > seen:
            seen = line.get("seq", seen)
            copy.apply({key: value for key, value in line.items() if key != "seq"})
    return copy.rows("SELECT * FROM %s ORDER BY id" % table)


def topic_of(kafka, table="t"):
    """The rows in a topic, and whether it has a truncate."""
    partitions, has_truncate = {}, False
    for partition, key, value in kafka.read("db." + table):
        if value and value["op"] == "t":
            partitions[partition], has_truncate = {}, True
        else:
            partitions.setdefault(partition, {})[key["id"]] = value and value["after"]
    return sorted(list(row.values()) for part in partitions.values() for row in part.values() if row), has_truncate


def count_snapshots(hook):
    return sum(batch.startswith(b'{"op":"snapshot"') for batch in list(hook.batches))


def refusal(status):
    return b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % status


@scenario(start=False, timeout_s=120, long=True)
def every_consumer_has_the_rows_after_a_migration(ctx):
    hook, kafka = Webhook(), MockKafka(ctx)
    c = start(ctx, [sink(hook, tables=["t"]), {"name": "kafka", "url": "kafka://%s/db" % kafka.address}], replicas=1)
    c.ok("CREATE TABLE child(t REFERENCES t); INSERT INTO child VALUES (1)")
    stream = hrana.open_stream(c).run("BEGIN", "DROP TABLE t")
    with hrana.fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
        stream.run("COMMIT")
    stream.run("DROP TABLE child", CREATE % "t", FILL % ("t", 12, 2), "COMMIT")
    # In a group, a temporary table cannot have the name of a stored one.
    migrations = [sqls for sqls in MIGRATIONS if ctx.tables is None or "TEMP" not in sqls[0]]
    for sqls in [[";".join(sqls)] for sqls in migrations] + migrations:
        lsn = max(c.ok(sql)["lsn"] for sql in sqls)
        lines = feed.events(c.client(c.replicas()[0]), after="oldest", tables="t", min_lsn=lsn)
        assert copy_of(lines) == RowsByKey(lines).rows("t") == rows(c) != [] and copy_of(lines, "u") == [], sqls
    for i in range(0, len(lines), 17):
        assert feed.events(c.client(), after=lines[i]["id"], tables="t") == lines[i + 1:]
    unfiltered = Copy()
    for line in feed.changes(c.client(), after="oldest"):
        unfiltered.apply(line)
    unfiltered.compare(c.client())
    wait_caught_up(c)
    assert copy_of(events_of(hook.batches)) == RowsByKey(events_of(hook.batches)).rows("t") == rows(c)
    assert [topic_of(kafka, name) for name in ("t", "u", "new_t")] == [(rows(c), False), (rows(c, "u"), False),
                                                                       ([], False)]
    c.ok("ALTER TABLE t RENAME COLUMN id TO t_id; DELETE FROM t WHERE t_id = (SELECT min(t_id) FROM t)")
    wait_caught_up(c)
    assert_topic(c, kafka, "t")
    assert_rows_by_key(c, events_of(hook.batches), ["t"])


@scenario(start=False, timeout_s=120)
def only_kafka_gets_the_rows_of_a_changed_key(ctx):
    hook, kafka = Webhook(), MockKafka(ctx)
    c = start(ctx, [])
    tables = {"a": "(k INT PRIMARY KEY, v)", "b": "(v, k, PRIMARY KEY (k, v)) WITHOUT ROWID",
              "mixed": "(k PRIMARY KEY, v)", "keyless": "(k, v)"}
    for name, columns in tables.items():
        c.ok("CREATE TABLE %s%s; INSERT INTO %s(k, v) VALUES (1, 5), ('2', 6), (3, 7)" % (name, columns, name))
    c.ok(FILL % ("t", 200, 2000))  # for several batches
    before = feed.newest(c.client())
    sqls = ["ALTER TABLE a RENAME COLUMN k TO a_id", "ALTER TABLE a ALTER COLUMN a_id TO a_id TEXT PRIMARY KEY",
            "ALTER TABLE main.\"B\" RENAME [K] TO K", "ALTER TABLE mixed ALTER COLUMN k TO k TEXT PRIMARY KEY",
            "ALTER TABLE keyless RENAME k TO n", "ALTER TABLE t RENAME id TO t_id"]
    c.ok(";".join(sqls))
    stream = hrana.open_stream(c).run("BEGIN", "SAVEPOINT s", "ALTER TABLE u RENAME id TO undone", "ROLLBACK TO s")
    with hrana.fails("SQLITE_ERROR", "duplicate"):
        stream.run("ALTER TABLE u RENAME id TO v")
    stream.run("CREATE TEMP TABLE u(id PRIMARY KEY)", "ALTER TABLE u RENAME id TO temporary", "COMMIT")
    lines = feed.events(c.client(), after=before)
    assert [line.get("sql") for line in lines] == sqls + [None]
    assert lines[-1]["seq"] - lines[0]["seq"] == len(sqls)
    c.ok("DELETE FROM a WHERE a_id = 1; UPDATE a SET v = 8; DELETE FROM b WHERE k = 1; DELETE FROM t WHERE t_id > 5")

    reload(c, sink(hook), {"name": "kafka", "url": "kafka://%s/db" % kafka.address})  # They lag behind all of that.
    c.wait(lambda: [s["lag_events"] for s in show(c)] == [0, 0], 60, "the sinks to catch up")
    assert events_of(hook.batches) == feed.events(c.client(), after="oldest")
    for name in *tables, "t", "u":
        assert_topic(c, kafka, name)
    assert sum(value is None for _, _, value in kafka.read("db.t")) == 209 + 204


@scenario(start=False, timeout_s=120)
def keys_that_look_the_same_in_json_differ_in_kafka(ctx):
    kafka = MockKafka(ctx)
    url = "kafka://%s/" % kafka.address
    events = {"name": "events", "url": url + "db"}
    c = start(ctx, [events])
    values = ["x'00ff'", "'/wA='", "x'010203'", "'beef'", "9e999", "'Infinity'",
              "CAST(x'fe' AS TEXT)", "CAST(x'ff' AS TEXT)", "char(65533)"]
    types = {"texts": "TEXT", "blobs": "BLOB", "untyped": ""}
    for name, declared in types.items():
        c.ok("CREATE TABLE %s(k %s PRIMARY KEY); INSERT INTO %s VALUES (%s)" %
             (name, declared, name, "), (".join(values)))
    c.ok("CREATE TABLE pair(a, b, PRIMARY KEY (a, b));"
         "INSERT INTO pair VALUES (9e999, 'Infinity'), ('Infinity', 9e999), ('Infinity', 'Infinity');"
         "UPDATE pair SET b = 9e999 WHERE a = 9e999")
    reload(c, events, dict(SNAPSHOT, name="copy", url=url + "copy"))
    wait_caught_up(c)

    def keys_of(topic):
        compacted = {tuple(key.items()): value for _, key, value in kafka.read(topic)}
        return {key for key, value in compacted.items() if value}

    keys = {name: keys_of("db." + name) for name in (*types, "pair")}
    assert list(map(len, keys.values())) == [len(values)] * 3 + [3]
    assert keys["blobs"] == keys_of("copy.blobs")
    for name in types:  # Existing topics have such keys, so a further member would leave outdated rows there.
        assert {(("k", value),) for value in ("AP8=", "/wA=", "AQID", "beef", "Infinity", "\ufffd")} < keys[name]
        assert (("k", "\ufffd"), ("$exact", "text:fe")) in keys[name]
    assert {dict(key).get("$exact") for key in keys["pair"]} == {"real,real", ",real", None}


@scenario(start=False, timeout_s=120)
def kafkas_messages_have_the_time_of_their_change(ctx):
    kafka = MockKafka(ctx)
    c = start(ctx, [])
    c.ok(FILL % ("t", 12, 100000))  # Several batches end before its commit.
    c.ok("UPDATE t SET v = 0; ALTER TABLE u RENAME id TO n")
    times = {e["lsn"]: datetime.datetime.fromisoformat(e["time"]).timestamp() * 1000
             for e in feed.events(c.client(), after="oldest") if e["op"] == "commit"}
    url = "kafka://%s/" % kafka.address
    reload(c, {"name": "events", "url": url + "events"}, dict(SNAPSHOT, name="copy", url=url + "copy"))
    wait_caught_up(c)
    for topic in "events.t", "events.u", "copy.t":
        sources = [value["source"] for _, _, value in kafka.read(topic) if value]
        assert sources
        for source in sources:
            assert abs(source["ts_ms"] - times[min(source["lsn"], max(times))]) < 1, (topic, source)


@scenario(start=False, timeout_s=120)
def kafka_is_gone_if_the_rows_of_a_changed_key_do_not_fit(ctx):
    hook, kafka = Webhook(), MockKafka(ctx)
    sinks = [{"name": "kafka", "url": "kafka://%s/db" % kafka.address},
             {"name": "other", "url": "kafka://%s/other" % kafka.address, "tables": ["u"]}, sink(hook, "web")]
    c = start(ctx, sinks, store={"transaction_bytes_max": 256 << 10})
    c.ok("CREATE TABLE big(id INT PRIMARY KEY, v); INSERT INTO big SELECT id, hex(zeroblob(4000)) FROM t")
    c.ok("ALTER TABLE big ALTER COLUMN id TO id BIGINT NOT NULL PRIMARY KEY; ALTER TABLE big RENAME v TO w")
    wait_caught_up(c)
    c.ok("ALTER TABLE big RENAME id TO n")
    expected = [("gone", False), ("ok", True), ("ok", True)]
    c.wait(lambda: [(s["state"], s["lag_events"] == 0) for s in show(c)] == expected, 60, "only one sink to stop")
    assert "changes the key of a table" in show(c)[0]["error"]


@scenario(start=False, timeout_s=120)
def a_large_tables_changed_key_is_stored_only_while_kafka_is_listed(ctx):
    kafka = MockKafka(ctx)
    c = start(ctx, [])
    c.ok(FILL % ("t", 300, 2000))
    c.ok("ALTER TABLE t RENAME id TO t_id")
    assert c.query("SELECT length(data) FROM _grizzly_changes ORDER BY seq DESC LIMIT 1 OFFSET 1").rows[0][0] < 1000
    url = "kafka://%s/" % kafka.address
    reload(c, dict(SNAPSHOT, name="copy", url=url + "db"), {"name": "events", "url": url + "events"})

    def await_sinks():
        c.wait(lambda: [(s["state"], s["lag_events"] == 0) for s in show(c)] == [("ok", True), ("gone", False)], 60,
               "only the sink that began before the ALTER to stop")
    await_sinks()
    c.ok("ALTER TABLE t RENAME t_id TO id")
    await_sinks()
    assert sum(value is None for _, _, value in kafka.read("db.t")) == 309


@scenario(start=False, timeout_s=120, variables=INDEX_STEPS)
def schema_lines_can_be_executed_on_a_copy(ctx):
    c = start(ctx, [])
    c.ok(FILL % ("t", 300, 2))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        index = pool.submit(c.ok, "CREATE INDEX i ON t(v) WHERE length(hex(zeroblob(400000 + id))) > 0")

        def snapshot_with_unfinished_index():
            was_building = c.query(BUILDING).rows
            lines = feed.changes(c.client(), snapshot=1)
            assert not index.done(), "the index was not built online"
            return was_building and c.query(BUILDING).rows and lines
        lines = c.wait(snapshot_with_unfinished_index, 30, "a snapshot during the build", interval_s=0.01)
        index.result()
    c.ok("DROP INDEX i")
    c.ok(";".join(MIGRATIONS[6]))
    c.wait(lambda: c.ok("ALTER TABLE t DROP COLUMN v"), 30, "the index to be removed")
    lines += feed.events(c.client(), after=lines[-1]["id"])
    assert [line["sql"] for line in lines if "legacy_alter_table" in line] == [RENAME % ("new_t", "t")]
    copy = Copy()
    for line in lines:
        copy.apply(line)
    copy.compare(c.client())


@scenario(start=False, timeout_s=120)
def kafka_gets_a_new_copy_after_a_recovery(ctx):
    kafka = MockKafka(ctx)
    c = start(ctx, [dict(SNAPSHOT, name="kafka", url="kafka://%s/db" % kafka.address)], replicas=2)
    wait_caught_up(c)
    with lost_writes(c):
        c.ok(";".join([*MIGRATIONS[0], FILL % ("t", 5, 2)]))
        wait_caught_up(c)
    recover(c)
    c.wait(lambda: c.ok(FILL % ("t", 2, 2), request_id="new"), 30, "a write")
    wait_caught_up(c)
    assert topic_of(kafka) == (rows(c), True)


@scenario(start=False, timeout_s=120)
def a_rebuild_prunes_no_events_but_endless_renames_do(ctx):
    c = ctx.cluster(replicas=0, settings={"feed": {"keep_bytes": 1 << 20}}).start()
    c.ok(";".join([CREATE % "t", CREATE % "u", FILL % ("t", 70, 5000), FILL % ("u", 3, 2)]))
    c.ok("START FEED")
    before, deleted = feed.newest(c.client()), rows(c, "u")
    for sql in ("DELETE FROM u", *MIGRATIONS[0], FILL % ("u", 1, 2)):
        c.ok(sql)
    assert c.query("SELECT * FROM u", as_of=before).rows == deleted
    for sql in [RENAME % ("t", "x"), RENAME % ("x", "t")] * 3:
        c.ok(sql)
    feed.assert_gone(c, before)


@scenario(start=False, timeout_s=120)
def repeated_rows_leave_room_for_the_rest_of_a_migration(ctx):
    c = start(ctx, [], store={"transaction_bytes_max": 1 << 20})
    c.ok(FILL % ("t", 1000, 110))
    c.ok(";".join(MIGRATIONS[1] + ["CREATE INDEX by_v ON t(v)"]))


@scenario(start=False, timeout_s=120)
def occasional_failures_do_not_shrink_the_batches(ctx):
    hook = Webhook()
    responses = itertools.cycle([refusal(503), hook.OK])
    hook.response_to = lambda body: next(responses)
    c = start(ctx, [])
    c.ok(FILL % ("t", 250, 5000))
    reload(c, sink(hook))
    c.wait(lambda: len(hook.batches) >= 2, 60, "two batches")
    assert len(hook.batches[1]) > 1 << 19


@scenario(start=False, timeout_s=120)
def kafka_is_truncated_after_a_huge_rename_and_a_load(ctx):
    kafka = MockKafka(ctx)
    c = start(ctx, [dict(SNAPSHOT, name="kafka", url="kafka://%s/db" % kafka.address)],
              store={"transaction_bytes_max": 256 << 10})
    c.ok(CREATE % "big")
    for _ in range(5):
        c.ok(FILL % ("big", 6, 5000))
    wait_caught_up(c)
    assert topic_of(kafka) == (rows(c), False)
    before = feed.newest(c.client())
    c.ok("DROP TABLE t;" + RENAME % ("big", "t"))
    *_, drop, error = feed.changes(c.client(), after=before, tables="t")
    assert drop["sql"] == "DROP TABLE t" and error["code"] == "GONE" and "snapshot=1" in error["message"]
    assert copy_of(feed.events(c.client(), after="oldest")) == rows(c)
    assert feed.events(c.client(), after=before, tables="u")[-1]["op"] == "commit"
    wait_caught_up(c)
    assert topic_of(kafka) == (rows(c), True) and topic_of(kafka, "big") == ([], True)

    c.ok("DROP TABLE t")
    wait_caught_up(c)
    assert topic_of(kafka) == ([], True)
    with open(backups.file_in(c, "small.db", CREATE % "u", FILL % ("u", 2, 2)), "rb") as f:
        assert c.client().request("POST", "/db/load", f.read()).json == {"results": []}
    wait_caught_up(c)
    assert topic_of(kafka, "u") == (rows(c, "u"), True)


@scenario(start=False, timeout_s=120)
def refusals_delay_a_sink_but_do_not_stop_it(ctx):
    hook, statuses = Webhook(), itertools.cycle([0, 0, 0, 429, 0, 0, 0, 500])

    def refuse_some(body):
        status = 413 if len(body) > 100_000 else next(statuses)
        if status == 500 and count_snapshots(hook) == 1:  # a proxy's timeout, after the batch was applied
            hook.batches.append(body)
            return refusal(504)
        return refusal(status) if status else hook.OK

    hook.response_to = refuse_some
    c = start(ctx, [])
    c.ok(FILL % ("t", 1200, 500))
    reload(c, sink(hook, **SNAPSHOT))
    wait_caught_up(c)
    c.ok(FILL % ("t", 2000, 2))
    expected = rows(c)
    c.ok(FILL % ("u", 1, 60_000))
    event = feed.events(c.client(), after="oldest", tables="u")[-2]
    wait_state(c, "retrying", "status 413 (at event %s)" % event["id"])
    assert copy_of(events_of(hook.batches)) == expected and count_snapshots(hook) == 2

    reload(c, sink(hook, tables=["u"], **{"from": re.sub("-.*", "-00000001", event["id"])}))
    c.wait(lambda: c.query("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_sink_filters'").rows, 60, "the reload")
    c.ok("REMOVE SINK hook")
    wait_state(c, "gone", 'lost (GONE); "from": "snapshot"')
    reload(c, sink(hook, **{"from": event["id"]}))
    wait_caught_up(c)
    assert events_of(hook.batches[-1:])[0]["seq"] == event["seq"] + 1


class DyingPeer(PullPeer):
    """Dies three times in a snapshot, each time with a batch that it has received but not processed."""
    deaths = 0

    def dies_with(self, batch):
        dies = self.deaths < 3 and b'"op":"snapshot"' not in batch
        self.deaths += dies
        return dies


@scenario(start=False, timeout_s=120)
def an_nng_snapshot_starts_over_whenever_its_receiver_dies(ctx):
    peer = DyingPeer()
    c = start(ctx, [])
    c.ok(FILL % ("t", 400, 10000))
    reload(c, dict(SNAPSHOT, name="nng", url=peer.url, ack_url=peer.ack_url))
    wait_caught_up(c)
    lines = events_of(peer.batches)
    lines = lines[max(i for i, line in enumerate(lines) if line["op"] == "snapshot"):]
    assert peer.deaths == 3
    assert len({line["rowid"] for line in lines if line.get("table") == "t"}) == 409


class LatePeer(PullPeer):
    """Acknowledges the first snapshot only when the second one has arrived, and dies without processing that."""
    first_id, count = None, 0

    def dies_with(self, batch):
        self.count += 1
        if self.count == 1:
            self.first_id = events_of([batch])[-1]["id"]
        elif self.count == 2:
            self.acks.send(self.first_id.encode())
        return self.count <= 2


@scenario(start=False, timeout_s=120)
def a_late_nng_acknowledgement_confirms_no_repeated_snapshot(ctx):
    peer = LatePeer()
    c = start(ctx, [])
    reload(c, dict(SNAPSHOT, name="nng", url=peer.url, ack_url=peer.ack_url))
    wait_caught_up(c)
    lines = events_of(peer.batches)
    assert lines and copy_of(lines) == rows(c)
    assert lines[-1]["id"] != peer.first_id and feed.events(c.client(), after=lines[-1]["id"]) == []


class PeerThatDiesWithTheProgram(PullPeer):
    """Dies with the second batch, which must exceed the sockets' buffers. The master is paused meanwhile, so that
    grizzly-sink is killed after its reply, and before it gets the third batch."""

    def __init__(self, c):
        self.cluster, self.master, self.count = c, c.pid("node1"), 0
        super().__init__()

    def dies_with(self, batch):
        self.count += 1
        if self.count == 1:
            self.connection.recv(1, socket.MSG_PEEK)  # The program has begun to send the second batch.
            self.cluster.freeze_pid(self.master)
        elif self.count == 2:
            program, = [pid for pid in tagged_pids(self.cluster.ctx.directory)
                        if (stat := process_stat(pid)) and int(stat[1]) == self.master]
            with open("/proc/%d/fd/1" % program, "rb") as reply:
                select.select([reply], [], [], 20)
            os.kill(program, signal.SIGKILL)
            self.cluster.wait(lambda: not alive(program), 20, "the program to end")
            self.cluster.thaw(self.master)
        return self.count == 2


@scenario(start=False, timeout_s=120)
def an_nng_snapshot_starts_over_if_the_program_dies_between_batches(ctx):
    c = start(ctx, [])
    c.ok(FILL % ("t", 1, 8 << 20))
    peer = PeerThatDiesWithTheProgram(c)
    reload(c, dict(SNAPSHOT, name="nng", url=peer.url, ack_url=peer.ack_url))
    wait_caught_up(c)
    assert count_snapshots(peer) == 2
    assert len(RowsByKey(events_of(peer.batches)).rows("t")) == 10


@scenario(start=False, timeout_s=120)
def tables_that_are_added_or_have_no_events_are_noticed(ctx):
    hook = Webhook()
    c = start(ctx, [sink(hook, tables=["t", "later"], **SNAPSHOT)])
    wait_caught_up(c)
    assert show(c)[0]["error"] is None
    c.ok("CREATE VIEW later AS SELECT 1; CREATE VIRTUAL TABLE words USING fts5(v)")
    wait_state(c, "retrying", '"later", but views')
    c.ok(FILL % ("t", 1, 2))
    c.client().request("GET", "/changes?tables=later,words,words_data").must_fail(400, "BAD_REQUEST")
    for names, options in itertools.product(("t,later", "main.t", "*", "u, t"), ({"follow": 0}, {"snapshot": 1})):
        response = c.client().request("GET", "/changes?" + urllib.parse.urlencode({"tables": names, **options}))
        assert '"%s"' % names.split(",")[-1] in response.must_fail(400, "BAD_REQUEST")["message"]
    assert feed.changes(c.client(), tables="T,u,order items")[0]["op"] == "position"

    reload(c, sink(hook, tables=["T"], **SNAPSHOT))
    wait_caught_up(c)
    assert count_snapshots(hook) == 1 and copy_of(events_of(hook.batches)) == rows(c)
    c.stop()
    c.config["feed"]["sinks"][0]["tables"] = ["t", "u"]
    c.write_config()
    c.start()
    c.wait(lambda: copy_of(events_of(hook.batches), "u") == rows(c, "u"), 60, "the rows of the added table")
    assert count_snapshots(hook) == 2


@scenario(start=False, timeout_s=180)
def a_restored_cluster_sends_nothing_until_remove_sink(ctx):
    hook = Webhook()
    c = ctx.cluster(replicas=0, settings={"feed": {"sinks": [sink(hook, tables=["u"], **SNAPSHOT)]}}).start()
    paths = [os.path.join(ctx.directory, name) for name in ("never.db", "on.db", "off.db")]
    for path, sql in zip(paths, (CREATE % "t", "START FEED", "STOP FEED")):
        c.ok(sql)
        if sql == "START FEED":
            wait_caught_up(c)
        else:
            wait_state(c, "waiting", "START FEED")
            assert list(metrics(c)["grizzly_sink_failing"].values()) == [1]
        backups.back_up(c, path)
    c.stop()
    os.remove(paths[2] + ".json")
    for path in paths:
        hook = Webhook()
        sinks = [sink(hook, **SNAPSHOT), sink(hook, "without_position")]
        staging, _ = backups.restored(c, path, replicas=0, settings={"feed": {"sinks": sinks}})
        for sql in ("STOP FEED", "START FEED", FILL % ("t", 1, 2)):
            staging.ok(sql)
        assert staging.command("restart", "node1").returncode == 0
        staging.wait_writable()
        wait_state(staging, "gone", "restored")
        assert hook.heads == []
        staging.ok("REMOVE SINK hook")
        staging.wait(lambda: [s["state"] for s in show(staging)] == ["ok", "gone"] and hook.batches, 60, "a snapshot")
        assert len(hook.batches) == 1 and copy_of(events_of(hook.batches)) == rows(staging)
        staging.stop()


@scenario(start=False, timeout_s=120)
def a_rolled_back_disk_sends_nothing_if_the_archive_reveals_it(ctx):
    hook, old = Webhook(), os.path.join(ctx.directory, "old")
    c = start(ctx, [sink(hook, **SNAPSHOT)], archive={"dir": os.path.join(ctx.directory, "archive")})
    c.stop()
    shutil.copytree(c.data_dir, old, ignore=AS_A_SNAPSHOT)
    c.start().ok(FILL % ("t", 1, 2))
    wait_caught_up(c)
    c.stop()
    shutil.rmtree(c.data_dir)
    os.rename(old, c.data_dir)
    sent = list(hook.batches)
    c.start().ok(FILL % ("t", 5, 2))
    wait_state(c, "gone", "another history")
    assert hook.batches == sent


def copy_problems(c):
    return [p for p in c.status()["problems"] if p["code"] == "directory_copied"]


@scenario(start=False, timeout_s=120)
def a_moved_directory_sends_and_a_copied_one_waits_for_its_confirmation(ctx):
    hook = Webhook()
    c = start(ctx, [sink(hook)], replicas=1)
    wait_caught_up(c)
    c.stop()
    settings = {key: value for key, value in c.config.items() if key != "http_port"}
    moved, copy = (ctx.cluster(replicas=1, settings=settings) for _ in range(2))
    shutil.copytree(c.data_dir, copy.data_dir, dirs_exist_ok=True, ignore=shutil.ignore_patterns("run", "cluster.json"))
    shutil.rmtree(moved.data_dir)
    os.rename(c.data_dir, moved.data_dir)
    moved.write_config()
    moved.start().ok("INSERT INTO t(v) VALUES ('after the move')")
    moved.wait(lambda: "after the move" in str(hook.batches), 30, "the event")
    assert not copy_problems(moved)

    for _ in range(2):
        copy.start().ok("INSERT INTO t(v) VALUES ('from the copy')")
        wait_state(copy, "waiting", "directory.id")
        problem, = copy.wait(lambda: copy_problems(copy), 20, "the problem")
        assert problem["severity"] == "critical" and "from the copy" not in str(hook.batches)
        copy.stop()
    mark = pathlib.Path(copy.start().data_dir, "directory.id")
    mark.unlink()
    copy.wait(lambda: "from the copy" in str(hook.batches), 30, "the event")
    copy.wait(lambda: mark.exists() and not copy_problems(copy), 20, "a new mark")


@scenario(start=False)
def a_refused_sink_stays_off_and_stops_no_start(ctx):
    peer, kafka = PullPeer(), MockKafka(ctx)
    first, second = ({"name": name, "url": "kafka://%s/db" % kafka.address} for name in ("first", "second"))
    lacking = {"name": "nng", "url": peer.url}
    c = ctx.cluster(replicas=0, settings={"feed": {"sinks": [lacking, first, second]}}).start()
    for sql in CREATE % "t", "START FEED", "INSERT INTO t(v) VALUES ('kept')":
        c.ok(sql)
    c.wait(lambda: any(p["code"] == "sink_failing" and "ack_url" in p["message"] for p in c.status()["problems"]), 20,
           "the problem")
    c.wait(lambda: [(s["state"], s["lag_events"] == 0) for s in show(c) if s["name"] != "nng"] ==
           [("ok", True), ("retrying", False)], 20, "only the first Kafka sink to deliver")
    assert len(kafka.read("db.t")) == 1
    assert c.command("reload").returncode == 0
    c.config["feed"]["sinks"] = [dict(lacking, tables=["t"])]
    c.write_config()
    for words in ["reload"], ["restart", "all"], ["check-config"]:
        done = c.command(*words)
        assert done.returncode != 0 and "ack_url" in done.stdout + done.stderr, done
    reload(c, dict(lacking, ack_url=peer.ack_url))
    c.wait(lambda: "kept" in str(peer.batches), 30, "the event")
