"""Opens the data directories, backups and buckets that earlier releases have written.

An archive that is named after a release holds what it left when all its processes were killed at once. The archives
with longer names each hold one special state, which the scenario that opens them describes.
The feeds keep their events for ten years from their release's date, which is the maximum of feed.keep_s.
"""
import json
import pathlib
import shutil
import subprocess

from support import certs, feed, tokens
from support.backups import back_up, look_into
from support.harness import scenario
from support.hosts import Hosts
from support.hrana import fails, open_stream
from support.other_sqlite import restart
from support.released_data import cluster_in, enter, group_in, start_group, unpack
from support.transfer import grizzly

BEARS = ("SELECT count(*), sum(length(photo)), sum(kg), (SELECT count(*) FROM sight), (SELECT count(*) FROM heavy), "
         "(SELECT count(*) FROM bear_text WHERE bear_text MATCH 'polar'), "
         "(SELECT count(*) FROM bear WHERE json_extract(tags,'$.den') = 4) FROM bear")
ORDERS = "SELECT count(*), sum(id), sum(amount) FROM orders"
INSERT_ORDERS = "INSERT INTO orders(customer,amount) VALUES (2,7),(1,7) RETURNING id"
INSERT_TICKET = "INSERT INTO ticket(n) VALUES (random() % 1000) RETURNING id, n"
NOTES = "SELECT t FROM note ORDER BY rowid"


def supervisor(ctx, *words, **archive):
    variables = {"GRIZZLY_SET_ARCHIVE_" + key.upper(): value for key, value in archive.items()}
    done = subprocess.run(["grizzly-supervisor", *words], cwd=ctx.directory, env={**ctx.environment(), **variables},
                          capture_output=True, text=True)
    assert done.returncode == 0, done
    return done.stdout


def restore(ctx, name, source, *options):
    bucket = {"endpoint": "http://127.0.0.1:19599", "credentials_file": ctx.directory + "/credentials",
              "key_file": ctx.directory + "/archive.key"} if source.startswith("s3:") else {}
    supervisor(ctx, "restore", "--from", source, "--data-dir", name, "--replicas", "0", *options, **bucket)
    return pathlib.Path(ctx.directory, name)


def rows_in(restored, sql):
    return look_into(str(restored / "node1" / "main.db"), sql)


def count(restored, table):
    return rows_in(restored, "SELECT count(*) FROM " + table)[0][0]


def events_in(path):
    """Omits the positions, and a last line that a sink is still writing."""
    return [e for e in map(json.loads, path.read_text().split("\n")[:-1]) if e["op"] != "position"]


def wait_archived(c, lsn):
    c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= lsn, 20, "LSN %d to be archived" % lsn)


def listed_tokens(c):
    lines = supervisor(c.ctx, "token", "list", "--data-dir", c.data_dir).splitlines()
    return {tuple(line.split()[:2]) for line in lines}


def released_tokens(c):
    return {t for t in listed_tokens(c) if t[0] in ("reader", "writer", "gone")}


def check_receipt_and_tokens(c, lsn, *expected):
    answer = c.ok("INSERT INTO bear(name,kg,photo) VALUES (?,?,?)", ["Ursa", 310.5, b"\0\xff"], request_id="released-1")
    assert answer["repeated"] and answer["lsn"] == lsn
    assert released_tokens(c) == set(expected)
    c.wait_converged()
    c.check_integrity()


@scenario(start=False)
def cluster_of_0_1_0(ctx):
    c = cluster_in(ctx, enter(ctx, "0.1.0") / "data").start()
    assert c.query("SELECT count(*), sum(length(photo)), (SELECT count(*) FROM sight), (SELECT count(*) FROM heavy) "
                   "FROM bear").rows == [[2901, 56406, 289, 1803]]
    check_receipt_and_tokens(c, 4, ("reader", "read"))


@scenario(start=False)
def cluster_and_archive_of_0_2_0(ctx):
    c = cluster_in(ctx, enter(ctx, "0.2.0") / "data").start()
    assert c.query(BEARS).rows == [[3001, 58502, 749790.5, 80, 1874, 428, 333]]
    check_receipt_and_tokens(c, 12, ("reader", "read"), ("writer", "write"))
    lsn = c.ok("INSERT INTO bear(name) VALUES ('new')")["lsn"]
    wait_archived(c, lsn)
    for name, goal, counts in (("early", ["--to-lsn", "92"], (3001, 40)), ("late", ["--to-end"], (3002, 80))):
        restored = restore(ctx, name, "backup.db", "--archive", "data/archive", *goal)
        assert (count(restored, "bear"), count(restored, "sight")) == counts


@scenario(start=False)
def hosts_of_0_2_0(ctx):
    hosts = Hosts(ctx)
    unpack(ctx, "0.2.0-hosts", "--transform=s/^h/host/")
    for host in hosts:
        host.start_supervisor()
    hosts.wait_all_up()
    check_receipt_and_tokens(hosts[1], 15, ("reader", "read"))
    token = supervisor(ctx, "token", "add", "late", "--role", "read", "--data-dir", "host1").split()[0]
    for host in hosts:
        client = host.client()
        client.token = token
        rows = hosts.wait(lambda: client.query(BEARS, consistency="stale").rows, 20, "the new token to be valid")
        assert rows == [[1501, 29072, 375270.5, 60, 938, 214, 167]]


@scenario(start=False)
def cluster_feed_and_bucket_of_0_3_0(ctx):
    top = enter(ctx, "0.3.0")
    assert count(restore(ctx, "end", "s3://bucket/shop"), "sight") == 79
    assert count(restore(ctx, "early", "s3://bucket/shop", "--to-lsn", "48"), "sight") == 40
    c = cluster_in(ctx, top / "data").start()
    assert c.query(BEARS).rows == [[3001, 58502, 729040.5, 80, 1794, 428, 333]]
    check_receipt_and_tokens(c, 7, ("reader", "read"), ("writer", "write"))
    assert c.query("SELECT id FROM vector_top_k('near', '[1,1,0]', 3)").rows == [[24], [23], [25]]
    assert c.query("SELECT id FROM vector_top_k('near_l2', vector64('[5.1,2]'), 3)").rows == [[22], [17], [21]]

    events = events_in(top / "events.jsonl")
    assert len(events) == 254 and feed.events(c.client(), after="oldest") == events
    for moment in (48, "138-284c9932", "2026-12-27T08:38:42.882085Z"):
        assert c.query("SELECT (SELECT count(*) FROM sight), (SELECT count(*) FROM film), sum(kg) FROM bear",
                       as_of=moment).rows == [[40, 50, 729010.5]]
    c.wait(lambda: events_in(top / "sink.out") == [e for e in events if e["seq"] >= 139], 20, "the sink to continue")
    c.ok("DELETE FROM sight")
    assert feed.events(c.client(), after=events[-1]["id"])[0]["seq"] == 256
    supervisor(ctx, "archive", "backup", "--data-dir", "data")
    wait_archived(c, 94)
    assert count(restore(ctx, "late", "s3://bucket/shop", "--to-lsn", "94"), "sight") == 80


def restore_group(ctx, source, *options):
    """Starts the restored group, and returns its first partition."""
    restored = restore(ctx, "restored", source, "--http-port", "19500", *options)
    (address,), = rows_in(restored, "SELECT addresses FROM _grizzly_partitions WHERE number = 2")
    return start_group(ctx, restored, int(address.split(":")[1]))[0]


def wait_nothing_prepared(c):
    c.wait(lambda: [(p["state"], p["buckets"], p["prepared"])
                    for p in c.query("SHOW PARTITIONS", format="objects").rows] == [("up", 2048, 0)] * 2,
           20, "the prepared transactions to end")


@scenario(start=False)
def group_of_0_3_0_with_prepared_transactions(ctx):
    c, _ = start_group(ctx, enter(ctx, "0.3.0") / "group", 19510)
    assert c.query("SELECT sum(balance), sum(abs(balance - 100)) FROM customer").rows == [[10000, 234]]
    wait_nothing_prepared(c)
    assert c.query(ORDERS).rows == [[212, 8649992, 15174]]
    for n in range(1, 21):
        assert c.query("SELECT n FROM tag WHERE name = ?", ["bär %d" % n]).value == n
        assert c.query("SELECT n FROM chip WHERE code = ?", [b"c%d" % n]).value == n
    answer = c.ok(INSERT_ORDERS, request_id="released-3")
    assert answer["repeated"] and answer["rows"] == [[19969], [138242]]
    used = c.query("SELECT id FROM orders").rows + [[20865], [139138]]
    assert [row in used for row in c.query(INSERT_ORDERS).rows] == [False, False]


@scenario(start=False, cases={"a_backup": ("group-backup", [200, 7578485, 15150]),
                              "a_bucket": ("s3://bucket/group", [202, 7736696, 15164])})
def group_of_0_3_0_is_restored_from(ctx, source, orders):
    enter(ctx, "0.3.0")
    assert restore_group(ctx, source).query(ORDERS).rows == [orders]


@scenario(start=False, cases={"first": (1, 2), "second": (2, 1)})
def group_of_0_3_0_shares_tokens_continues_feeds_and_recognises_an_old_disk_of_the(ctx, outdated, other):
    """0.3.0 has partitioned a(id INTEGER PRIMARY KEY, n), with 20 rows. Each partition then got its own token `app`,
    which apps.json lists, and its own START FEED. UPDATE a SET n = 1 came last."""
    top = enter(ctx, "0.3.0-tokens-and-feeds")
    g, apps = group_in(ctx, top / "group"), json.loads((top / "apps.json").read_text())
    g[1].wait(lambda: all(tokens.ask(g[n], app, "SELECT 1").ok for n in (1, 2) for app in apps), 20, "shared tokens")
    g.ok("UPDATE a SET n = 2")
    g.wait_unlocked()
    updates = [(e["new"]["id"], e["new"]["n"]) for n in (1, 2) for e in feed.events(g[n].client(), after="oldest")
               if e["op"] == "update"]
    assert sorted(updates) == [(key, n) for key in range(20) for n in (1, 2)]

    c = g[outdated]
    c.stop()
    node, copy = pathlib.Path(c.data_dir), top / "old-disk"
    shutil.copytree(node, copy, ignore=shutil.ignore_patterns("run", "partition2"))
    c.start().wait(lambda: c.ok("UPDATE a SET n = 0"), 20, "a write")
    g.wait_unlocked()
    c.stop()
    shutil.rmtree(node / "node1")
    shutil.copytree(copy, node, dirs_exist_ok=True)
    c.start_supervisor()
    c.wait(lambda: g.show(at=other)[outdated - 1]["state"] == "outdated", 20, "the old disk to be recognised")


@scenario(start=False)
def cluster_and_computed_indexes_of_0_4_0(ctx):
    c = cluster_in(ctx, enter(ctx, "0.4.0") / "data").start()
    assert c.query(BEARS).rows == [[301, 5672, 73520.5, 80, 181, 42, 33]]
    assert c.query("SELECT id FROM vector_top_k('near', '[1,1,0]', 3)").rows == [[24], [25], [23]]

    # The indexes were written on Debian 12, whose SQLite rounds this price up. That of Debian 13 rounds it down.
    expected = {2.68: 2, 2.67: 1}[c.query("SELECT round(2.675, 2)").value]
    for access in ("NOT INDEXED", "INDEXED BY price_round", "INDEXED BY price_cents", "INDEXED BY price_some"):
        assert c.query("SELECT count(*) FROM price %s WHERE round(euro, 2) = 2.68" % access).value == expected
    assert c.query("SELECT count(*) FROM price INDEXED BY price_cents WHERE cents = 2.68").value == expected
    check_receipt_and_tokens(c, 15, ("reader", "read"), ("writer", "write"))


@scenario(start=False)
def feed_and_sinks_of_0_4_0(ctx):
    top = enter(ctx, "0.4.0")
    c = cluster_in(ctx, top / "data").start()
    events = events_in(top / "events.jsonl")
    assert len(events) == 146 and feed.events(c.client(), after="oldest") == events
    past = "SELECT (SELECT count(*) FROM sight), sum(kg) FROM bear"
    assert c.query(past, as_of="50-6369dee3").rows == [[40, 73510.5]]
    # This cluster was restored from another one, and only that one had this event.
    c.query(past, as_of="44-4bd4f233").must_fail(410, "GONE")

    # The sink has the tables sight and den. LSN 22 changed only bear, and den was renamed from cave.
    later = [e for e in events if e["seq"] > 50 and e["lsn"] != 22 and e.get("table") != "cave"]
    c.wait(lambda: events[-1] in events_in(top / "copy.out"), 20, "the sink to continue")
    assert events_in(top / "copy.out") == later
    assert ["kafka", "unconfigured", "50-6369dee3"] in [row[:3] for row in c.query("SHOW SINKS").rows]


@scenario(start=False)
def bucket_of_0_4_0_with_a_restored_cluster_and_its_origin(ctx):
    top = enter(ctx, "0.4.0")
    assert count(restore(ctx, "end", "s3://bucket/shop"), "sight") == 79
    assert count(restore(ctx, "early", "s3://bucket/shop", "--to-lsn", "5"), "sight") == 10
    assert count(restore(ctx, "origin", "s3://bucket/shop/c05bd59fbe3adcd59f545b1e96eaf956"), "sight") == 0
    cluster_in(ctx, top / "data").start()
    supervisor(ctx, "archive", "backup", "--data-dir", "data")
    assert count(restore(ctx, "late", "s3://bucket/shop"), "sight") == 80


@scenario(start=False)
def copied_cluster_of_0_4_0_does_not_write_to_the_archive_of_its_original(ctx):
    c = cluster_in(ctx, enter(ctx, "0.4.0") / "fork", 19560, 0).start()
    assert c.query(NOTES).rows == [["common"], ["copy"]]
    c.wait(lambda: "the archive holds another history" in c.command("status").stdout, 20, "the conflict in status")
    c.ok("INSERT INTO note(t) VALUES ('new')")
    c.stop(code=1)
    restored = restore(ctx, "restored", "fork.db", "--archive", "fork-archive", "--to-end")
    assert rows_in(restored, NOTES) == [("common",), ("original",)]


@scenario(start=False)
def async_cluster_of_0_4_0_continues_its_archive(ctx):
    top = enter(ctx, "0.4.0")
    c = cluster_in(ctx, top / "loose", 19570, 0).start()
    back_up(c, str(top / "loose.db"))
    c.ok("INSERT INTO note(t) VALUES ('new')")
    c.stop()
    restored = restore(ctx, "restored", "loose.db", "--archive", "loose-archive", "--to-end")
    assert rows_in(restored, NOTES) == [("loose",), ("new",)]


@scenario(start=False)
def group_of_0_4_0_with_prepared_transactions(ctx):
    c, _ = start_group(ctx, enter(ctx, "0.4.0") / "group", 19510)
    changed = c.query("SELECT id, balance FROM customer WHERE balance <> 100 ORDER BY id").rows
    assert changed == [[1, 101], [2, 99], [3, 110], [4, 90]]
    wait_nothing_prepared(c)
    c.wait(lambda: "table_unpartitioned" in [p["code"] for p in c.status()["problems"]], 20, "the problem in status")
    answer = c.ok(INSERT_ORDERS, request_id="released-3")
    assert answer["repeated"] and answer["rows"] == [[395393], [395394]]
    assert c.query(ORDERS).rows == [[40, 11851836, 1279]]


@scenario(start=False)
def group_of_0_4_0_continues_its_feed_and_sink(ctx):
    top = enter(ctx, "0.4.0")
    first, second = start_group(ctx, top / "group", 19510)
    wait_nothing_prepared(first)
    events = feed.events(first.client(), after="oldest")
    assert events[:112] == events_in(top / "group-events.jsonl")
    unmerged = [(e["op"], e["table"], e["new"]["id"]) for e in events[112:] if e["op"] != "commit"]
    assert sorted(unmerged) == [("update", "customer", key) for key in (3, 4, 6)]
    assert feed.events(second.client(), after="oldest") == events
    first.wait(lambda: events[-1] in events_in(top / "all.out"), 20, "the sink to continue")
    assert events_in(top / "all.out") == [e for e in events if e["seq"] >= 108]


@scenario(start=False)
def group_of_0_4_0_still_shares_its_tokens(ctx):
    first, second = start_group(ctx, enter(ctx, "0.4.0") / "group", 19510)
    wait_nothing_prepared(first)
    # The data has only the hashes of the release's tokens, so the requests need new ones.
    added = [tokens.add(first, "new-reader", "read"), tokens.add(second, "new-writer", "write"),
             tokens.add(first, "new-gone", "write")]
    tokens.revoke(second, "new-gone")
    for c in first, second:
        assert released_tokens(c) == {("reader", "read"), ("writer", "write")}
        assert [tokens.ask(c, token, INSERT_ORDERS).http for token in added] == [403, 200, 401]
    tokens.revoke(second, "reader")
    assert released_tokens(first) == {("writer", "write")}


@scenario(start=False)
def group_of_0_4_0_recognises_an_old_disk(ctx):
    top = enter(ctx, "0.4.0")
    second = top / "group" / "partition2"
    second.rename(top / "current-partition2")
    (top / "old-partition2").rename(second)
    cluster_in(ctx, second, 19510, 0).start_supervisor()
    c = cluster_in(ctx, top / "group", 19500, 0).start()
    c.wait(lambda: [p["state"] for p in c.query("SHOW PARTITIONS", format="objects").rows] == ["up", "outdated"],
           20, "the old disk to be recognised")


@scenario(start=False, cases={
    "a_backup": (["group-backup"], [30, 7895212, 465]),
    "a_bucket": (["s3://bucket/group"], [40, 11851836, 1279]),
    "a_bucket_to_a_time": (["s3://bucket/group", "--to-time", "2026-12-29T17:07:48Z"], [32, 8685999, 479])})
def group_of_0_4_0_is_restored_from(ctx, arguments, orders):
    enter(ctx, "0.4.0")
    assert restore_group(ctx, *arguments).query(ORDERS).rows == [orders]


def keyed(c, key, baton=None, token=None, prefix="/parallel/v3"):
    s = open_stream(c, prefix=prefix, token=token)
    s.headers, s.baton = {"Grizzly-Idempotency-Key": key}, baton
    return s


def wait_reported(c, kind, code):
    c.wait(lambda: code in [entry["code"] for entry in c.status()[kind]], 20, code + " in status")


@scenario(start=False)
def cluster_and_idempotency_keys_of_0_5_0(ctx):
    c = cluster_in(ctx, enter(ctx, "0.5.0") / "data").start()
    assert c.query(BEARS).rows == [[301, 5672, 75860.5, 80, 180, 42, 33]]
    key = "01a2cb3e122770008000000000000001"
    assert keyed(c, key).rows(INSERT_TICKET) == [(1, -866)]
    with fails("BAD_REQUEST", http=400):
        keyed(c, key).run("INSERT INTO ticket(n) VALUES (1)")
    assert c.query("SELECT id FROM ticket ORDER BY id").rows == [[1], [1002], [1003]]
    check_receipt_and_tokens(c, 4, ("reader", "read"), ("writer", "write"))


@scenario(start=False)
def statistics_and_indexed_functions_of_0_5_0(ctx):
    c = restart(cluster_in(ctx, enter(ctx, "0.5.0") / "data"), {"GRIZZLY_SET_QUERY_FORCE_AUTO_ANALYZE": "true"})
    assert "track_spot" in c.query("EXPLAIN QUERY PLAN SELECT * FROM track WHERE kind = 1 AND spot = 5").text
    assert ["sqlite_stat1"] not in c.query("SELECT name FROM sqlite_schema").rows
    for access in "INDEXED BY guest_day", "NOT INDEXED":
        assert c.query("SELECT count(*) FROM guest %s WHERE django_datetime_cast_date(seen,'Europe/Paris','UTC') = "
                       "'2026-03-29'" % access).value == 23
    for index, value in ("guest_md5", "md5(mail)"), ("guest_code", "code"), ("guest_back", "reverse(mail)"):
        rows = c.query("SELECT id, %s FROM guest NOT INDEXED WHERE bitxor(id,1)>10" % value).rows
        assert len(rows) == 38
        for rowid, computed in rows:
            assert [rowid] in c.query("SELECT id FROM guest INDEXED BY %s WHERE bitxor(id,1)>10 AND %s = ?"
                                      % (index, value), [computed]).rows
    assert c.query("SELECT count(*) FROM guest WHERE digest = sha256(mail)").value == 48
    assert c.query("SELECT * FROM spread").rows == [[191.91666666666666, 63]]


@scenario(start=False)
def feed_sink_and_archive_of_0_5_0(ctx):
    top = enter(ctx, "0.5.0")
    for name, goal, sights in ("early", ["--to-lsn", "11"], 40), ("late", ["--to-end"], 80):
        assert count(restore(ctx, name, "backup.db", "--archive", "data/archive", *goal), "sight") == sights
    c = cluster_in(ctx, top / "data").start()
    events = events_in(top / "events.jsonl")
    assert events[-1]["seq"] == 71 and feed.events(c.client(), after="oldest") == events
    assert sum(e.get("renamed", False) for e in events) == 4
    c.wait(lambda: events[-1] in events_in(top / "copy.out"), 20, "the sink to continue")
    assert events_in(top / "copy.out") == [e for e in events if e["seq"] >= 13]


@scenario(start=False)
def commit_marks_of_0_5_0_reveal_deleted_log_files(ctx):
    data = enter(ctx, "0.5.0") / "data"
    shutil.rmtree(data / "archive")
    for path in data / "supervisor.positions", *data.glob("node?/wal/*"):
        path.unlink()
    c = cluster_in(ctx, data)
    c.start_supervisor()
    c.wait(lambda: "log files are missing" in c.command("status").stdout, 20, "the loss in status")


@scenario(start=False)
def async_node_of_0_5_0_still_reports_its_lost_log(ctx):
    c = cluster_in(ctx, enter(ctx, "0.5.0") / "loose", 19570, 0).start()
    assert c.query(NOTES).rows == [["kept"], ["later"]]
    wait_reported(c, "problems", "log_lost")


@scenario(start=False)
def group_of_0_5_0_repeats_its_keyed_commits(ctx):
    first, second = start_group(ctx, enter(ctx, "0.5.0") / "group", 19510)
    baton = "0000000000000000010000000000000002000000000000000091db73dbef47f1605ae0c8351bf3305166"
    for c in first, second:
        keyed(c, "released-5", baton).run("COMMIT")
    assert first.query("SELECT id, balance FROM customer WHERE balance <> 100 ORDER BY id").rows == [[1, 110], [2, 90]]
    assert keyed(first, "released-3").rows(INSERT_ORDERS) == [(129,), (130,)]
    assert first.query("SELECT count(*) FROM orders").value == 2


@scenario(start=False)
def group_of_0_5_0_ends_its_migration_and_keeps_its_tokens(ctx):
    c, _ = start_group(ctx, enter(ctx, "0.5.0") / "group", 19510)
    wait_nothing_prepared(c)
    c.ok("ALTER TABLE spare RENAME TO visit")
    entry, = c.query("SELECT * FROM _grizzly_tables WHERE name = 'visit'").rows
    assert "id" in entry and c.query("SELECT count(*) FROM visit").value == 20
    assert {("boss", "admin"), ("app", "read"), ("app", "write")} <= listed_tokens(c)


@scenario(start=False)
def roles_and_revoked_writes_of_0_6_0(ctx):
    data = enter(ctx, "0.6.0") / "data"
    c = cluster_in(ctx, data).start()
    ranger = "gz_gc1B7BDftZuEzMXOLSAQbXSWzwToscOnL6kTSZRwkiQ"
    assert {("deploy", "migrate"), ("watch", "monitor"), ("copy", "backup"), ("ranger", "Rangers"),
            ("orphan", "(undefined)")} <= listed_tokens(c)
    statuses = [tokens.ask(c, ranger, "SELECT * FROM " + table).http for table in ("sight", "heavy", "bear")]
    assert statuses == [200, 200, 403]
    audit = data / "log" / "audit.jsonl"
    c.wait(lambda: audit.exists() and '"denied"' in audit.read_text(), 20, "the refusal in the audit log")

    assert keyed(c, "released-2", token=ranger).rows(INSERT_TICKET) == [(1101, 177)]
    with fails("BAD_REQUEST", http=400):
        keyed(c, "released-7", token=ranger).run(INSERT_TICKET)
    c.query(INSERT_TICKET, request_id="released-6").must_fail(400, "BAD_REQUEST")
    assert c.query("SELECT count(*) FROM ticket").value == 1
    with fails("GONE", http=410):
        keyed(c, "01a2d3b1bb3170008000000000000002").run("UPDATE job SET state=state+1 WHERE id=1")
    check_receipt_and_tokens(c, 4, ("reader", "read"))


@scenario(start=False)
def rows_statistics_feed_and_archive_of_0_6_0(ctx):
    top = enter(ctx, "0.6.0")
    for name, goal, sights in ("early", ["--to-lsn", "16"], 40), ("late", ["--to-end"], 80):
        assert count(restore(ctx, name, "backup.db", "--archive", "data/archive", *goal), "sight") == sights
    c = cluster_in(ctx, top / "data").start()
    assert c.query(BEARS).rows == [[301, 5672, 75060.5, 80, 188, 42, 33]]
    assert "track_spot" in c.query("EXPLAIN QUERY PLAN SELECT * FROM track WHERE kind = 1 AND spot = 5").text
    assert c.query("SELECT stat FROM sqlite_stat1 WHERE idx = 'bear_den'").value == "301 31"
    for access in "INDEXED BY rule_glob", "NOT INDEXED":
        assert c.query("SELECT pattern FROM rule %s WHERE like_to_glob(pattern) = 'a?[*][[][?]'"
                       % access).rows == [["a_*[?"]]
    events = events_in(top / "events.jsonl")
    assert events and feed.events(c.client(), after="oldest") == events


@scenario(start=False)
def group_of_0_6_0_with_locks_roles_and_revoked_writes(ctx):
    baton = "8200040000000000020000000000000005000000000000000091d65e8adae95192533ab74113fb3467bf"
    teller = "gz_ni6vYNL7hmtR4LwQY0mKaojCZr5M0zuvLoAaqoovi7s"
    changed = "SELECT id, balance FROM customer WHERE balance <> 100 ORDER BY id"
    for c in start_group(ctx, enter(ctx, "0.6.0") / "group", 19510):
        keyed(c, "released-5", baton).run("COMMIT")
        assert c.query(changed).rows == [[1, 110], [2, 90]]
        wait_nothing_prepared(c)
        s = open_stream(c, prefix="/parallel/v3").run("BEGIN")
        assert s.rows(changed + " FOR UPDATE NOWAIT") == [(1, 110), (2, 90)]
        s.run("ROLLBACK")
        for request_id in "released-8", "released-6":
            c.query(INSERT_ORDERS, request_id=request_id).must_fail(400, "BAD_REQUEST")
        assert c.query(ORDERS).rows == [[2, 524547, 14]] and c.query(NOTES).rows == [["paid"]]
        assert tokens.ask(c, teller, "UPDATE customer SET balance = balance").http == 200
        assert tokens.ask(c, teller, ORDERS).http == 403


@scenario(start=False)
def adopted_pages_and_idempotency_keys_of_0_7_0(ctx):
    c = cluster_in(ctx, enter(ctx, "0.7.0") / "data").start()
    assert c.query(BEARS).rows == [[301, 5672, 75460.5, 80, 201, 42, 33]]
    assert c.query("SELECT count(*), sum(n), sum(length(body)) FROM sheet").rows == [[1100, 3300, 2385900]]
    assert c.query("SELECT count(*) FROM early JOIN late USING (name)").value == 301

    assert keyed(c, "01a2da14305070008000000000000001", prefix="/v3").rows(INSERT_TICKET) == [(1, -11)]
    baton = "c409000000000000dc05000000000000dc050000000000000091126096dd62b4f1d7f2455855a7116218"
    keyed(c, "released-4", baton, prefix="/read-committed/v3").run("COMMIT")
    assert c.ok('INSERT INTO track SELECT id FROM "shop:8080@price"', request_id="released-10")["repeated"]
    assert c.query("SELECT count(*) FROM track").value == 1521

    assert c.query("INSERT INTO sheet(n, body) VALUES (0, '') RETURNING id").value > 1200
    check_receipt_and_tokens(c, 4, ("reader", "read"))


@scenario(start=False)
def archive_of_0_7_0_with_adoptions(ctx):
    top = enter(ctx, "0.7.0")
    early = restore(ctx, "early", "backup.db", "--archive", "data/archive", "--to-lsn", "9")
    assert count(early, "sight") == 40 and rows_in(early, "SELECT sum(n) FROM sheet") == [(3600,)]
    c = cluster_in(ctx, top / "data").start()
    wait_archived(c, c.ok("INSERT INTO bear(name) VALUES ('new')")["lsn"])
    late = restore(ctx, "late", "backup.db", "--archive", "data/archive", "--to-end")
    assert (count(late, "bear"), count(late, "sight")) == (302, 80)


@scenario(start=False)
def node_of_0_7_0_from_another_architecture_is_read_at_its_second_address(ctx):
    top = enter(ctx, "0.7.0")
    moved = cluster_in(ctx, top / "moved", 19570, 0).start()
    for access in "INDEXED BY price_round", "NOT INDEXED":
        rows = moved.query("SELECT id FROM price %s WHERE round(euro,1) = 2.5 ORDER BY id" % access).rows
        assert rows == [[10], [21]]
    assert "rebuilding index" in (top / "moved" / "log" / "node1.log").read_text()
    assert moved.query("SELECT length(body) FROM scan").value == 17000000
    moved.check_integrity()
    c = cluster_in(ctx, top / "data").start()
    assert c.query('SELECT count(*) FROM "shop:8080@price"').value == 21


@scenario(start=False)
def hosts_of_0_7_0_remember_suspended_moves_and_the_names_of_their_certificate(ctx):
    hosts = Hosts(ctx)
    top = unpack(ctx, "0.7.0", "--transform=s/^h/host/")
    for host in hosts:
        host.tls = certs.trusting(str(top / "certs"))
    # With host 3 absent, only node1 has a log that can win the election.
    hosts[2].start_supervisor()
    hosts[1].start_supervisor()
    assert hosts.master() is hosts[1]
    assert hosts.wait(lambda: hosts[1].query(NOTES).rows, 20, "the notes") == [["moved"], ["suspended"]]
    preferred = hosts[2].status()["preferred_hosts"]
    assert (preferred["state"], preferred["wait_ms"]) == ("suspended", 60000)

    shutil.copy(top / "certs" / "nameless.pem", top / "certs" / "node.pem")
    hosts[3].start_supervisor()
    hosts.wait(lambda: any(p["code"] == "certificate_name_lost" and "10.77.0.3" in p["message"]
                           for p in hosts[1].status()["problems"]), 20, "the lost name in status")


@scenario(start=False)
def cluster_keys_and_indexed_functions_of_0_8_0(ctx):
    c = cluster_in(ctx, enter(ctx, "0.8.0") / "data").start()
    assert c.query(BEARS).rows == [[301, 5672, 75060.5, 80, 188, 42, 33]]
    assert keyed(c, "01a2e72b-7a15-7000-8000-000000000001", prefix="/v3").rows(INSERT_TICKET) == [(1, -51)]
    for index, condition in (("visit_day", "strftime('%F',at) = '2026-01-31'"),
                             ("visit_line", "(note REGEXP '(?m)b$') = 0")):
        for access in "INDEXED BY " + index, "NOT INDEXED":
            assert c.query("SELECT count(*) FROM visit %s WHERE %s" % (access, condition)).value == 2
    check_receipt_and_tokens(c, 4, ("reader", "read"))


@scenario(start=False)
def feed_sink_and_archive_of_0_8_0(ctx):
    top = enter(ctx, "0.8.0")
    for name, goal, sights in ("early", ["--to-lsn", "13"], 40), ("late", ["--to-end"], 80):
        assert count(restore(ctx, name, "backup.db", "--archive", "data/archive", *goal), "sight") == sights
    c = cluster_in(ctx, top / "data").start()
    events = events_in(top / "events.jsonl")
    assert events[-1]["seq"] == 95 and feed.events(c.client(), after="oldest") == events
    c.wait(lambda: events[-1] in events_in(top / "copy.out"), 20, "the sink to continue")
    assert events_in(top / "copy.out") == [e for e in events if e["seq"] >= 43]


@scenario(start=False)
def imports_of_0_8_0_are_continued(ctx):
    top = enter(ctx, "0.8.0")
    c = cluster_in(ctx, top / "data").start()
    # The bookmarks and their tombstones name the files by the paths that they had.
    path = c.query("SELECT source FROM grizzly_import WHERE source GLOB '/*/cubs-?.csv'").rows[0][0]
    c.ok("UPDATE grizzly_import SET source = replace(source, ?, ?)",
         [str(pathlib.Path(path).parent), str(top.resolve())])
    for name in "cubs-a.csv", "cubs-b.csv":
        grizzly(c, "import", str(top / name), "cub")
    assert c.query("SELECT id FROM cub ORDER BY id").rows == [[1], [2], [3]]


@scenario(start=False)
def node_of_0_8_0_with_tls_rebuilds_its_wrong_index(ctx):
    top = enter(ctx, "0.8.0")
    c = cluster_in(ctx, top / "secure", 19560, 0)
    c.tls = certs.trusting(str(top / "shop" / "host"))
    assert c.start().query(NOTES).rows == [["kept"], ["too"], ["new"]]
    c.wait(lambda: c.query("PRAGMA integrity_check").rows == [["ok"]], 20, "the rebuild")
    c.wait(lambda: "index_wrong" not in [p["code"] for p in c.status()["problems"]], 20, "the problem to end")
    c.check_integrity()


@scenario(start=False)
def setup_of_0_8_0_is_renewed_with_its_keys(ctx):
    top = enter(ctx, "0.8.0")
    kept = [top / "shop" / name for name in (
        "certs/ca.key", "certs/ca.pem", "host/ca.pem", "host/token", "host/archive.key", "host/s3-credentials")]
    certificate = top / "shop/host/node.pem"
    contents, old_certificate = [path.read_bytes() for path in kept], certificate.read_bytes()
    c = cluster_in(ctx, top / "secure", 19560, 0)
    c.tls = certs.trusting(str(top / "shop" / "host"))
    done = subprocess.run([pathlib.Path(ctx.source_dir, "scripts/make-setup.sh"), "--renew", "--no-package", "shop"],
                          cwd=top, env=ctx.environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, done
    assert [path.read_bytes() for path in kept] == contents and certificate.read_bytes() != old_certificate
    assert c.start().query("SELECT count(*) FROM note NOT INDEXED").value == 3


@scenario(start=False)
def sink_of_a_cluster_that_0_8_0_has_recovered_stays_gone(ctx):
    top = enter(ctx, "0.8.0")
    c = cluster_in(ctx, top / "recovered", 19570).start()
    assert c.query(NOTES).rows == [["kept"], ["later"]]
    c.ok("INSERT INTO note(t) VALUES ('new')")
    c.wait(lambda: [row[:2] for row in c.query("SHOW SINKS").rows] == [["copy", "gone"]], 20, "the sink to stop")
    assert not (top / "recovered.out").exists()


@scenario(start=False)
def group_of_0_8_0_repeats_its_keyed_writes_and_continues_its_feed(ctx):
    top = enter(ctx, "0.8.0")
    key = "01a2e72b-c67d-7000-8000-000000000014;decided-by-owner-of-bucket=2048"
    baton = "0000000000000000010000000000000002000000000000000091806dba86e7ed0e4a709c5ecc1b0195c6"
    released = events_in(top / "group-events.jsonl")
    for c in start_group(ctx, top / "group", 19510):
        keyed(c, key, baton).run("COMMIT")
        assert c.query("SELECT id, balance FROM customer WHERE balance <> 100 ORDER BY id").rows == [[1, 110], [2, 90]]
        assert c.query(ORDERS).rows == [[2, 524547, 14]]
        answer = c.ok("INSERT INTO visit VALUES (1,random() % 1000) RETURNING n", request_id="released-11")
        assert answer["repeated"] and answer["rows"] == [[447]]
        wait_nothing_prepared(c)
        events = feed.events(c.client(), after="oldest")
        assert released and events[:len(released)] == released
        later = [(e["op"], e["table"], e["new"]["id"], e["new"]["balance"])
                 for e in events[len(released):] if e["op"] != "commit"]
        assert sorted(later) == [("update", "customer", 1, 110), ("update", "customer", 2, 90)]


@scenario(start=False)
def move_of_0_8_0_ends_and_brings_no_deleted_rows_back(ctx):
    """Partition 1 still owns all rows. It deletes some before partition 2, which has copies of them, starts."""
    top = enter(ctx, "0.8.0")
    first = cluster_in(ctx, top / "moving", 19520, 0).start()
    assert first.query("SELECT max(moving) FROM _grizzly_partitions").value > 0
    deleted = list(range(3, 1201, 3))
    assert first.ok("DELETE FROM sheet WHERE id IN %s" % (tuple(deleted),))["rows_affected"] == 400
    second = cluster_in(ctx, top / "moving" / "partition2", 19530, 0).start()
    wait_nothing_prepared(first)
    for c in first, second:
        assert c.query("SELECT id FROM sheet ORDER BY id").rows == [[key] for key in range(1, 1201) if key % 3]
    first.wait(lambda: "are equal" in first.ok("REBALANCE PARTITIONS CHECK")["message"], 20, "the end of the move")
