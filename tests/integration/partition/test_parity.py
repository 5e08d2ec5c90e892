"""The group runs of other scenarios (support/parity.py), and differences from one cluster that none of those shows."""
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from support import feed, parity
from support.documents import chapter
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, transaction

TABLE = "CREATE TABLE a(id INTEGER PRIMARY KEY, n); INSERT INTO a VALUES (1, '[1]'), (2, '[2]')"


def start_group(ctx, replicas=0):
    ctx.tables = "partitioned"
    c = ctx.cluster(replicas=replicas).start()
    c.ok(TABLE + "; CREATE TABLE keyless(n)")
    return c


@scenario(start=False)
def the_manual_lists_the_same_differences(ctx):
    with open(os.path.join(ctx.source_dir, "docs", "shard", "group-differences.md"), encoding="utf-8") as f:
        section = chapter(f.read(), "Differences from one cluster")
    assert re.findall(r"^- (?:\*\*(.*?)\.\*\*)?", section, re.M) == list(parity.DIFFERENCES)


@scenario(start=False, no_asan="it runs no program of the build", long=True)
def every_pattern_names_a_scenario(ctx):
    runner = os.path.join(ctx.source_dir, "tests", "integration", "run.py")
    names = subprocess.check_output([sys.executable, runner, "--list"], text=True).split()
    lists = [parity.SELECTED, *(patterns for kind in parity.DIFFERENCES.values() for patterns in kind.values())]
    assert not [p for p in " ".join(lists).split() if not any(parity.matches(name, p.lstrip("-")) for name in names)]


@scenario(start=False)
def the_harness_spreads_rows_and_enters_at_partition_2(ctx):
    c = start_group(ctx)
    assert c.query("SELECT self FROM _grizzly_group").value == 2
    assert dict(c.query("SELECT name, kind FROM _grizzly_tables").rows) == {"a": "partitioned", "keyless": "copied"}
    answers = [c.ok("SELECT n FROM a WHERE id = ?", [key]) for key in (1, 2)]
    assert [(a["rows"], "remote" in a) for a in answers] == [([["[1]"]], False), ([["[2]"]], True)]


@scenario(start=False)
def statements_give_what_one_cluster_gives(ctx):
    c = start_group(ctx)
    assert c.query("SELECT json_array(min(json(n)), max(n -> '$')) FROM a").value == "[[1],[2]]"
    c.ok("CREATE TRIGGER a AFTER INSERT ON a BEGIN SELECT 1; END")
    c.ok("CREATE VIEW v AS SELECT 1; DROP TRIGGER a")
    for now in ("julianday()", "strftime('%J')"):
        s = open_stream(c).run("BEGIN CONCURRENT")
        then = s.value("SELECT %s FROM a WHERE id = 1" % now)
        c.wait(lambda: c.query("SELECT " + now).value != then, 10, "the clock to advance")
        s.run("SELECT n FROM a WHERE id = 2", "COMMIT")
    with feed.Stream(c.client(), "/watch", sql="SELECT 7 FROM keyless", min_lsn=1 << 40) as stream:
        assert next(iter(stream))["rows"] == []
    c.ok("CREATE TABLE long(v DEFAULT '%s'); INSERT INTO keyless VALUES (1)" % ("x" * 1200000))


@scenario(start=False)
def parallel_inserts_report_their_rowids_and_all_commit(ctx):
    c = Group(ctx)[2]
    c.ok("CREATE TABLE named(id TEXT PRIMARY KEY); CREATE TABLE spread(id TEXT PRIMARY KEY);"
         "ALTER TABLE spread PARTITION BY (id)")
    streams, rowids = [open_stream(c).run("BEGIN CONCURRENT") for _ in range(4)], []
    for i, s in enumerate(streams):
        assert s.ask(execute("INSERT INTO spread VALUES (%d)" % i))["result"]["last_insert_rowid"] is not None
        rowids.append([int(s.ask(execute("INSERT INTO named VALUES (%d)" % i))["result"]["last_insert_rowid"])])
    for s in reversed(streams):
        s.run("COMMIT")
    assert c.query("SELECT rowid FROM named ORDER BY id").rows == rowids


@scenario(start=False)
def a_replica_waits_for_its_master_before_a_dump(ctx):
    c = start_group(ctx, replicas=2)
    replica = c.replicas()[0]
    with ThreadPoolExecutor(1) as pool:
        writes = pool.submit(lambda: [c.ok("UPDATE a SET n = ? WHERE id = 1", [i]) for i in range(300)])
        while not writes.done():
            assert c.client(replica).request("GET", "/dump").http == 200
        writes.result()


@scenario(start=False)
def as_of_shows_the_same_past_at_every_endpoint(ctx):
    c = ctx.cluster(replicas=0).start()
    c.ok("START FEED")
    c.ok(TABLE + "; ALTER TABLE a PARTITION BY (id); CREATE TABLE r(n); CREATE TABLE plain(n)")
    early = c.ok("INSERT INTO r VALUES (1)")["lsn"]
    assert c.query("SELECT * FROM r", as_of=early).rows == [[1]]
    c.ok("ALTER TABLE r COPY TO ALL PARTITIONS")
    group = Group(ctx, partitions=1, first=c)
    group.add(*group.start_empty())
    group.rebalance()
    c.ok("INSERT INTO r VALUES (2), (3)")
    own = c.ok("INSERT INTO plain VALUES (4)")["lsn"]
    other = 0
    while other <= own:
        other = c.ok("UPDATE a SET n = ? WHERE id = 1", [other])["lsn"]
    inserts = [e for e in feed.events(c.client(), after="oldest") if e["op"] == "insert" and e["table"] != "a"]
    both = "SELECT count(*) FROM (SELECT n FROM r UNION ALL SELECT n FROM plain)"
    for endpoint in group.clusters.values():
        for lsn in early, own, other, other + 10 ** 6:
            assert "own LSNs" in endpoint.query(both, as_of=lsn).must_fail(400, "BAD_REQUEST")["message"]
        for count, event in enumerate(inserts, 1):
            c.ok("INSERT INTO plain VALUES (0)")
            assert endpoint.query(both, as_of=event["id"]).value == count
    assert len(inserts) == 4


@scenario(start=False)
def triggers_views_and_defaults_see_the_counters(ctx):
    c = start_group(ctx)
    c.ok("CREATE TABLE d(id INTEGER PRIMARY KEY, n DEFAULT (last_insert_rowid()));"
         "CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    c.ok("CREATE TRIGGER t AFTER INSERT ON t BEGIN UPDATE t SET n = changes() WHERE id = NEW.id; END;"
         "CREATE VIEW inside AS SELECT last_insert_rowid() FROM a WHERE id = 1; CREATE VIEW v AS SELECT * FROM inside")
    sqls = ["REPLACE INTO a VALUES (2, 0)", "REPLACE INTO d(id) VALUES (1)", "UPDATE a SET n = 1",
            "REPLACE INTO t VALUES (2, 0)", "REPLACE INTO d SELECT 2, * FROM v"]
    for run in (lambda: c.ok(";".join(sqls)), lambda: open_stream(c).run(*sqls),
                lambda: open_stream(c).run("BEGIN CONCURRENT", *sqls, "COMMIT"),
                lambda: open_stream(c).run(sqls[0]).ask(transaction(*sqls[1:]))):
        c.ok("DELETE FROM d; DELETE FROM t")
        run()
        assert c.query("SELECT n FROM d UNION ALL SELECT n FROM t").rows == [[2]] * 3
    assert open_stream(c).run(sqls[0]).value("SELECT * FROM v") == 2


@scenario(start=False)
def a_rebuild_may_copy_its_rows_in_any_way(ctx):
    c = start_group(ctx)
    c.ok("CREATE TABLE child(id INTEGER PRIMARY KEY REFERENCES a ON DELETE CASCADE);"
         "ALTER TABLE child PARTITION BY (id); INSERT INTO child VALUES (1), (2)")
    for copy in ("WITH x AS (SELECT * FROM a) INSERT INTO b SELECT * FROM x", "INSERT INTO b VALUES (1, 1), (2, 2)"):
        c.ok("CREATE TABLE b(id INTEGER PRIMARY KEY, n);%s; DROP TABLE a; ALTER TABLE b RENAME TO a" % copy)
        for key in 1, 2:
            assert c.query("SELECT count(*) FROM child JOIN a USING (id) WHERE id = ?", [key]).value == 1


@scenario(start=False)
def errors_name_an_alternative(ctx):
    c = start_group(ctx)
    c.ok("CREATE TABLE r(n UNIQUE)")
    for first in ("SELECT 1", "BEGIN"):
        with fails("SQLITE_CONSTRAINT", "OR FAIL has kept no rows"):
            open_stream(c).run(first, "INSERT OR FAIL INTO r VALUES (1), (1)")
