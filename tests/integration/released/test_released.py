"""Opens the data directories, backups and buckets that earlier releases have written.

Each archive in this folder holds what a release left when all its processes were killed at once. The tokens and keys
in it are made up. The ports are part of the data, so each scenario runs in a private network.
"""
import json
import pathlib
import subprocess

from support import feed, network
from support.backups import look_into
from support.harness import scenario
from support.hosts import Hosts
from support.s3_mock import S3Mock

BEARS = ("SELECT count(*), sum(length(photo)), sum(kg), (SELECT count(*) FROM sight), (SELECT count(*) FROM heavy), "
         "(SELECT count(*) FROM bear_text WHERE bear_text MATCH 'polar'), "
         "(SELECT count(*) FROM bear WHERE json_extract(tags,'$.den') = 4) FROM bear")
ORDERS = "SELECT count(*), sum(id), sum(amount) FROM orders"


def unpack(ctx, name, *options):
    subprocess.run(["tar", "--no-same-owner", "-xf", pathlib.Path(__file__).with_name(name + ".tar.xz"), *options],
                   cwd=ctx.directory, check=True)
    return pathlib.Path(ctx.directory)


def enter(ctx, name):
    try:
        network.Network()
    except network.Unavailable as e:
        ctx.skip(str(e))
    top = unpack(ctx, name)
    if (top / "bucket").exists():
        S3Mock(port=19599, directory=str(top / "bucket"))
    return top


def cluster_in(ctx, directory, port=19480, replicas=2):
    """Keeps the directory's own cluster.json."""
    settings = (directory / "cluster.json").read_text()
    c = ctx.cluster(replicas=replicas, data_dir=str(directory), port=port)
    (directory / "cluster.json").write_text(settings)
    return c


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


def count(restored, table):
    return look_into(str(restored / "node1" / "main.db"), "SELECT count(*) FROM " + table)[0][0]


def check_receipt_and_tokens(c, lsn, *tokens):
    answer = c.ok("INSERT INTO bear(name,kg,photo) VALUES (?,?,?)", ["Ursa", 310.5, b"\0\xff"], request_id="released-1")
    assert answer["repeated"] and answer["lsn"] == lsn
    lines = supervisor(c.ctx, "token", "list", "--data-dir", c.data_dir).splitlines()
    listed = {tuple(line.split()[:2]) for line in lines}
    assert {t for t in listed if t[0] in ("reader", "writer", "gone")} == set(tokens)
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
    c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= lsn, 20, "the write to be archived")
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

    def events_in(name):
        return [e for e in map(json.loads, (top / name).read_text().splitlines()) if e["op"] != "position"]

    events = events_in("events.jsonl")
    assert len(events) == 254 and feed.events(c.client(), after="oldest") == events
    for moment in (48, "138-284c9932", "2026-12-27T08:38:42.882085Z"):
        assert c.query("SELECT (SELECT count(*) FROM sight), (SELECT count(*) FROM film), sum(kg) FROM bear",
                       as_of=moment).rows == [[40, 50, 729010.5]]
    c.wait(lambda: events_in("sink.out") == [e for e in events if e["seq"] >= 139], 20, "the sink to continue")
    c.ok("DELETE FROM sight")
    assert feed.events(c.client(), after=events[-1]["id"])[0]["seq"] == 256
    supervisor(ctx, "archive", "backup", "--data-dir", "data")
    c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= 94, 20, "the last write to be archived")
    assert count(restore(ctx, "late", "s3://bucket/shop", "--to-lsn", "94"), "sight") == 80


def start_group(ctx, directory, second_port):
    second = cluster_in(ctx, directory / "partition2", second_port, 0)
    second.start_supervisor()
    first = cluster_in(ctx, directory, 19500, 0).start()
    second.wait_ready()
    return first


@scenario(start=False)
def group_of_0_3_0_with_prepared_transactions(ctx):
    c = start_group(ctx, enter(ctx, "0.3.0") / "group", 19510)
    assert c.query("SELECT sum(balance), sum(abs(balance - 100)) FROM customer").rows == [[10000, 234]]
    c.wait(lambda: [(p["state"], p["buckets"], p["prepared"])
                    for p in c.query("SHOW PARTITIONS", format="objects").rows] == [("up", 2048, 0)] * 2,
           20, "the prepared transactions to end")
    assert c.query(ORDERS).rows == [[212, 8649992, 15174]]
    for n in range(1, 21):
        assert c.query("SELECT n FROM tag WHERE name = ?", ["bär %d" % n]).value == n
        assert c.query("SELECT n FROM chip WHERE code = ?", [b"c%d" % n]).value == n
    insert = "INSERT INTO orders(customer,amount) VALUES (2,7),(1,7) RETURNING id"
    answer = c.ok(insert, request_id="released-3")
    assert answer["repeated"] and answer["rows"] == [[19969], [138242]]
    used = c.query("SELECT id FROM orders").rows + [[20865], [139138]]
    assert [row in used for row in c.query(insert).rows] == [False, False]


@scenario(start=False, cases={"a_backup": ("group-backup", [200, 7578485, 15150]),
                              "a_bucket": ("s3://bucket/group", [202, 7736696, 15164])})
def group_of_0_3_0_is_restored_from(ctx, source, orders):
    enter(ctx, "0.3.0")
    restored = restore(ctx, "restored", source, "--http-port", "19500")
    (address,), = look_into(str(restored / "node1" / "main.db"),
                            "SELECT addresses FROM _grizzly_partitions WHERE number = 2")
    assert start_group(ctx, restored, int(address.split(":")[1])).query(ORDERS).rows == [orders]
