"""The rules of a group as clients meet them, its dumps, and what its status shows."""
import json
import os
import pathlib
import re
import sqlite3
import subprocess

from support import browser
from support.backups import own_pages
from support.client import Client
from support.feed import events, newest
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.metrics import metrics
from support.transfer import grizzly, save

SCHEMA = """
CREATE TABLE "order"(id INTEGER PRIMARY KEY AUTOINCREMENT, "cust id" INT REFERENCES cust, amount CHECK (amount > 0));
CREATE TABLE cust(id INTEGER PRIMARY KEY, name TEXT, land REFERENCES land, total DEFAULT 0);
CREATE TABLE land(code TEXT PRIMARY KEY);
CREATE VIRTUAL TABLE note USING fts5(body);
ALTER TABLE "order" PARTITION BY ("cust id");
ALTER TABLE cust PARTITION BY (id);
ALTER TABLE land COPY TO ALL PARTITIONS;
CREATE TRIGGER adds AFTER INSERT ON "order" BEGIN
  UPDATE cust SET total = total + NEW.amount WHERE id = NEW."cust id";
END"""
ROWS = """
INSERT INTO land VALUES ('fi'), ('ca');
INSERT INTO note VALUES ('brown bear');
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 40)
  INSERT INTO cust(id, name, land) SELECT i, 'it''s ' || i, 'fi' FROM n;
INSERT INTO "order"("cust id", amount) SELECT id, id + 0.5 FROM cust"""
CONTENTS = """SELECT * FROM "order" ORDER BY id; SELECT * FROM cust ORDER BY id; SELECT * FROM land ORDER BY 1;
SELECT rowid, * FROM note('bear'); SELECT * FROM _grizzly_tables"""


def refused(answer, words):
    message = answer.must_fail(403, "FORBIDDEN")["message"]
    assert "partition" in message and words in message, message


def contents(c):
    return [result["rows"] for result in c.ok(CONTENTS)["results"]]


@scenario(replicas=0)
def a_plain_cluster_becomes_a_group_of_one(c):
    c.ok("START FEED")
    start = newest(c.client())
    c.ok("CREATE TABLE t(k PRIMARY KEY, v); INSERT INTO t VALUES (NULL, 0), (1, 1); CREATE TABLE plain(a)")
    refused(c.query("ALTER TABLE t PARTITION BY (k)"), "NULL")
    assert "partition" not in c.node_status("node1") and "partition" not in c.command("status").stdout.lower()
    stream = open_stream(c)
    stream.run("BEGIN", "DELETE FROM t WHERE k IS NULL", "ALTER TABLE t PARTITION BY (k)",
               "CREATE UNIQUE INDEX by_v ON t(v)")
    with fails("SQLITE_AUTH", "must contain its key"):
        stream.run("COMMIT")
    stream.run("DROP INDEX by_v", "COMMIT")
    feed = str(events(c.client(), after=start))
    assert "by_v" in feed and "PARTITION" not in feed, "a consumer could not execute it"

    refused(c.query("INSERT INTO t VALUES (NULL, 2)"), "NULL")
    refused(c.query("CREATE TEMP TABLE x(a); INSERT INTO x SELECT k FROM t"), "temporary")
    refused(c.query("SELECT * FROM t", as_of=c.ok("INSERT INTO plain VALUES (1)")["lsn"]), "as_of")
    refused(c.client().request("GET", "/watch?sql=SELECT+*+FROM+t"), "/watch")
    refused(c.client().request("POST", "/db/load", own_pages(c)), "import")
    c.stop()
    with open(os.path.join(c.data_dir, "node1", "store.meta"), "rb") as f:
        assert b"GzM1\2\0" in f.read(), "older programs know only format 1"


@scenario(replicas=0, settings={"durability": "async"})
def async_durability_is_refused(c):
    refused(c.query("CREATE TABLE t(a); ALTER TABLE t COPY TO ALL PARTITIONS"), "async")


@scenario(start=False, timeout_s=120)
def dumps_keep_the_rows_and_the_partitioning(ctx):
    g = Group(ctx)
    g.ok(SCHEMA, at=2)
    g.ok(ROWS)
    expected = contents(g[1])
    refused(g.query("ALTER TABLE cust COPY TO ALL PARTITIONS"), "has rows")
    refused(g[2].client().request("GET", "/watch?sql=SELECT+*+FROM+note"), "partition 1")
    refused(g.query("CREATE TEMP TABLE x AS SELECT * FROM cust; SELECT * FROM x"), "temporary")
    schema = grizzly(g[2], "-c", ".schema").stdout.decode()
    assert 'ALTER TABLE order PARTITION BY ("cust id");' in schema and "land COPY TO ALL PARTITIONS;" in schema

    status = g[2].command("status").stdout
    assert "this cluster is partition 2" in status and status.count(" 2048 ") == 2, status
    status = json.loads(g[2].command("status", "--json").stdout)
    assert status["partition"] == 2 and [p["buckets"] for p in status["partitions"]] == [2048, 2048]
    assert list(metrics(g[2])["grizzly_partition_number"].values()) == [2]

    path = os.path.join(ctx.directory, "all.db")
    grizzly(g[2], "dump", "-o", path)
    with sqlite3.connect(path) as db:
        assert [list(row) for row in db.execute("SELECT * FROM cust ORDER BY id")] == expected[1]
    by_shell, by_node = grizzly(g[2], "dump").stdout, g[2].client().request("GET", "/dump").body
    plain = ctx.cluster(replicas=0).start()
    grizzly(plain, "import", save(plain, by_node, "node.sql"))
    assert contents(plain) == expected

    for load in (lambda: grizzly(g[2], "import", save(plain, by_shell, "shell.sql")),
                 lambda: g[2].client().request("POST", "/db/load", by_node)):
        g.ok('DROP TABLE "order"; DROP TABLE cust; DROP TABLE land; DROP TABLE note')
        load()
        assert contents(g[2]) == expected
    g.ok('INSERT INTO "order"("cust id", amount) SELECT id, 1 FROM cust')
    assert g.query('SELECT count(DISTINCT id) FROM "order"').value == 80

    csv = "id,name\n" + "".join("%d,n%d\n" % (i, i) for i in range(100, 6100))
    grizzly(g[2], "import", save(plain, csv, "cust.csv"), "--table", "cust")
    assert grizzly(g[1], "export", "cust").stdout.count(b"\n") == 6041


@scenario(start=False, long=True)
def the_console_and_status_name_a_partition_that_is_away(ctx):
    if not browser.is_installed():
        ctx.skip("chromium-driver is not installed")
    g = Group(ctx)
    g[2].stop()
    assert re.search(r"2  away +2048", g[1].command("status").stdout)
    with browser.Browser(g[1].environment(), 30 * ctx.patience) as b:
        b.sign_in("%s:%d" % (g[1].address, g[1].port), g[1].token)
        b.wait_for("Partition 1 serves this page")
        b.wait_for("partition 2 does not answer", ".banner.bad h1")
        g[2].start()
        b.wait_for("of 2 partitions are up", ".banner.good h1")


@scenario(start=False, timeout_s=120)
def the_scripts_start_and_stop_every_partition(ctx):
    c = ctx.cluster(replicas=0)  # for its ports and its directory
    variables = dict(c.environment(), GRIZZLY_BUILD_DIR=os.path.abspath(ctx.build_dir))

    def script(name, *options):
        done = subprocess.run(["bash", name, "--data-dir", c.data_dir + "-group", *options], stdin=subprocess.DEVNULL,
                              cwd=os.path.join(ctx.source_dir, "scripts"), env=variables, capture_output=True,
                              text=True, timeout=100, check=False)
        assert done.returncode == 0 and "run REBALANCE" not in done.stdout + done.stderr, done
        return done.stdout
    config = save(c, json.dumps({"replicas": 0, "http_port": c.port}), "first.json")
    second = "partition 2: http://127.0.0.1:%d" % (c.port + 10)
    assert second in script("start-cluster.sh", "--partitions", "2", "--config", config)
    assert script("stop-cluster.sh").count("is stopped") == 2
    assert second in script("start-cluster.sh")
    variables["GRIZZLY_TOKEN"] = "the-token-of-another-cluster"
    assert second in script("start-cluster.sh")
    del variables["GRIZZLY_TOKEN"]
    token = pathlib.Path(c.data_dir + "-group", "token").read_text().strip()
    first, removed = (Client(c.address, c.port + offset, token, 30 * ctx.slow) for offset in (0, 10))
    first.query("REMOVE PARTITION 2").must()
    c.wait(lambda: "removed" in removed.request("GET", "/ready", token=None).text, 30, "partition 2 to leave")
    assert script("stop-cluster.sh").count("is stopped") == 2
    assert second not in script("start-cluster.sh")
    assert script("stop-cluster.sh").count("is stopped") == 2
