"""Indexes whose entries depend on SQLite's version and the processor's architecture, when these change."""
import os
import pathlib
import subprocess

from support import feed
from support.backups import back_up, restore
from support.buckets import Archive
from support.group import Group
from support.harness import build_preloaded, scenario
from support.hosts import Hosts
from support.hrana import open_stream
from support.other_sqlite import other_version, restart
from support.released_data import cluster_in, enter
from support.releases import last_release
from support.s3_mock import S3Mock

KEY = "round(x, 2) || ' ' || (x / 7)"
LONG = "length(x / 7) > 17"
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, x REAL, g TEXT AS (%s))" % KEY
FILL = "INSERT INTO t(id, x) SELECT value, value / 1000.0 FROM generate_series(1, %d)"
INDEXES = {"by_expression": "(%s)" % KEY, "by_column": "(g)", "partial": "(x) WHERE " + LONG}
READS = {"by_expression": "SELECT id FROM t %%s WHERE %s = round(2.675, 2) || ' ' || (2.675 / 7)" % KEY,
         "by_column": "SELECT count(*) FROM t a NOT INDEXED CROSS JOIN t %s ON t.g = a.g AND t.id = a.id",
         "partial": "SELECT count(*) FROM t %s WHERE " + LONG}


def fill(c, rows=3000):
    c.ok(FILL % rows)
    for index in INDEXES.items():
        c.ok("CREATE INDEX %s ON t%s" % index)


def filled(c, rows=3000):
    c.ok(TABLE)
    fill(c, rows)
    return c


def check_reads(c, **options):
    """The master reads the expected rows without an index."""
    for name, sql in READS.items():
        assert c.query(sql % ("INDEXED BY " + name), **options).rows == c.query(sql % "NOT INDEXED").rows, name


def rebuilds(c):
    return sum(log.read_text().count("rebuilding index") for log in pathlib.Path(c.data_dir, "log").glob("node*.log"))


@scenario(start=False, long=True)
def requests_wait_for_the_rebuild_and_the_feed_continues(ctx):
    other = other_version(ctx)
    c = filled(ctx.cluster(replicas=0).start(), 60000 // ctx.slow)
    c.ok("START FEED")
    position = feed.newest(c.client())
    restart(c, other)
    through_index = open_stream(c).value(READS["partial"] % "INDEXED BY partial")
    assert through_index == c.query(READS["partial"] % "NOT INDEXED").value
    check_reads(restart(c, {}))
    assert restart(c, other).ok("DELETE FROM t WHERE x = 2.675")["rows_affected"] == 1
    assert [e["op"] for e in feed.events(c.client(), after=position)] == ["delete", "commit"]
    c.check_integrity()
    assert rebuilds(c) == 9


@scenario(tsan=True, settings={"query": {"auto_analyze": False}})
def equal_libraries_cost_no_rebuild_and_no_record(c):
    c.ok(TABLE + "; CREATE INDEX plain ON t(x)")
    assert c.query("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_libraries'").rows == []
    fill(c)
    for n in (1, 2):
        lsn, term = c.ok("DELETE FROM t WHERE id = ?", [n])["lsn"], c.status()["term"]
        c.kill(c.master())
        check_reads(c)
        assert c.ok("SELECT 1")["lsn"] - lsn <= c.wait_all_up()["term"] - term
    assert rebuilds(c) == 0


@scenario(start=False, timeout_s=900, long=True)
def the_last_release_may_write_before_and_in_between(ctx):
    old = last_release(ctx)
    c = filled(restart(ctx.cluster(replicas=0), {}, old))
    check_reads(restart(c, {}))
    restart(c, {}, old).ok("REINDEX")
    check_reads(restart(c, {}))
    c.check_integrity()


@scenario(start=False, cases={"before": ("before",), "in_between": ("between",)})
def release_0_3_0_may_have_written(ctx, directory):
    """That release does not maintain _grizzly_libraries. With SQLite 3.54, it has run filled() in `before`.
    In `between` it has run REINDEX, after 0.8.0 had run filled() with the SQLite of Debian 12."""
    c = cluster_in(ctx, enter(ctx, "0.3.0-indexes") / directory, replicas=0).start()
    check_reads(c)
    assert rebuilds(c) == 3
    c.check_integrity()


@scenario(start=False)
def backups_are_verified_restored_and_loaded(ctx):
    other, archive = other_version(ctx), Archive(ctx, S3Mock(ctx))
    c = filled(archive.cluster().start())
    archive.back_up(c)
    verified = subprocess.run([c.supervisor_bin, "archive", "verify", "--data-dir", c.data_dir], capture_output=True,
                              env={**c.environment(), **other})
    assert verified.returncode == 0, verified
    path = pathlib.Path(ctx.directory, "backup.db")
    back_up(c, str(path))
    fresh = ctx.cluster(replicas=0)
    assert restore(fresh, str(path)).returncode == 0
    check_reads(restart(fresh, other))
    assert fresh.client().request("POST", "/db/load", path.read_bytes()).json == {"results": []}
    check_reads(fresh)
    fresh.check_integrity()


@scenario(start=False)
def optimize_lists_no_system_table(ctx):
    c = filled(ctx.cluster(replicas=0).start(), 10)
    assert c.query("PRAGMA optimize(-1)").rows == [['ANALYZE "main"."t"']]


@scenario(start=False, long=True)
def mixed_hosts_are_named_and_read_right_after_a_failover(ctx):
    other, hosts = other_version(ctx), Hosts(ctx, tls=True)
    hosts[2].variables = hosts[3].variables = other
    hosts.start()
    hosts.move_master(hosts[1])
    filled(hosts[1]).wait_converged()
    hosts.wait(lambda: "libraries differ: host 10.77.0.2" in hosts[1].command("status").stdout, 10, "the warning")
    check_reads(hosts[2], consistency="stale")
    assert hosts[2].ok("SELECT x FROM t WHERE id = 1", consistency="stale")["node"] == "node2"
    hosts[1].power_off()
    check_reads(hosts.master())
    hosts[1].power_on()
    hosts.wait_all_up()
    hosts[1].wait_converged()
    for host in hosts:
        check_reads(host, consistency="stale")
    for host in (hosts[2], hosts[3]):
        assert host.ok(READS["by_expression"] % "", consistency="stale")["node"] == host.own_node()


@scenario(start=False)
def each_partition_rebuilds_its_own(ctx):
    other, g = other_version(ctx), Group(ctx)
    g.ok(TABLE + "; ALTER TABLE t PARTITION BY (id)")
    fill(g)
    for number in (2, 1):
        restart(g[number], other)
        sql = READS["partial"]
        assert g.query(sql % "INDEXED BY partial").rows == g.query(sql % "NOT INDEXED").rows
        assert rebuilds(g[number]) == 3
    assert g.ok("DELETE FROM t WHERE x > 0")["rows_affected"] == 3000


@scenario(start=False)
def a_long_write_uses_no_stale_index(ctx):
    c = ctx.cluster(replicas=0).start()
    c.ok("CREATE TABLE u(x REAL); CREATE UNIQUE INDEX texts ON u(x || ''); INSERT INTO u VALUES (0.3), (0.1 + 0.2)")
    restart(c, other_version(ctx))
    long_write = "SELECT length(randomblob(2e6)); INSERT INTO u VALUES (5)"  # A large value causes a dry run.
    assert 'index "texts" is stale' in c.query(long_write).must_fail(400, "SQL_ERROR")["message"]


@scenario(start=False)
def a_unique_index_that_cannot_be_rebuilt_fails_only_its_users(ctx):
    c = filled(ctx.cluster(replicas=0).start())
    c.ok("CREATE TABLE u(x REAL, n); CREATE UNIQUE INDEX texts ON u(x || '') WHERE n = 1; "
         "CREATE TABLE v(x REAL, g AS (x || '') UNIQUE); "
         "INSERT INTO u VALUES (0.3, 1), (0.1 + 0.2, 1); INSERT INTO v SELECT x FROM u")
    check_reads(restart(c, other_version(ctx)))
    read = "SELECT count(*) FROM u WHERE x || '' = '0.3' AND n = ?"
    for sql in (read, "INSERT INTO u VALUES (5, ?)"):
        assert 'index "texts" is stale' in c.query(sql, [1]).must_fail(400, "SQL_ERROR")["message"]
    c.wait(lambda: "UNIQUE constraint failed" in c.command("status").stdout, 10, "status to name the index")
    c.ok("DELETE FROM t WHERE x = 2.675; ALTER TABLE v RENAME TO w")
    assert "is stale" in c.query("SELECT x FROM w WHERE g = '0.3'").message
    c.ok("CREATE TABLE copy AS SELECT x FROM w NOT INDEXED; DROP TABLE w")
    c.ok("DROP INDEX texts; DELETE FROM u WHERE x > 0.3; CREATE UNIQUE INDEX texts ON u(x || '') WHERE n = 1")
    assert c.query(read, [1]).value == 1
    c.check_integrity()


def other_architecture(ctx):
    library = os.path.join(ctx.directory, "architecture.so")
    build_preloaded(os.path.join(ctx.source_dir, "tests/support/other_architecture.c"), library)
    return {"LD_PRELOAD": library}


def rebuilds_after_a_write(c):
    c.ok("INSERT INTO t(x) VALUES (0)")
    return rebuilds(c)


@scenario(replicas=0, no_asan="it preloads a library")
def each_change_of_the_architecture_costs_one_rebuild(c):
    other = other_architecture(c.ctx)
    filled(c, 10)
    assert [rebuilds_after_a_write(restart(c, variables)) for variables in ({}, other, other, {})] == [0, 3, 3, 6]
    check_reads(c)


@scenario(start=False, no_asan="it preloads a library", cases={
    "a_read": ("SELECT 1",), "a_write": ("INSERT INTO t(x) VALUES (0)",)})
def an_upgrade_records_the_architecture_for(ctx, sql):
    """0.6.0, the last release that records no architecture, has run filled(c, 10) on Debian 12."""
    c = cluster_in(ctx, enter(ctx, "0.6.0-no-architecture") / "data", replicas=0).start()
    c.ok(sql)
    check_reads(c)
    assert rebuilds(c) == 3
    assert rebuilds_after_a_write(restart(c, other_architecture(ctx))) == 6


@scenario(start=False, long=True, no_asan="it preloads a library")
def a_replica_of_another_architecture_is_named_and_forwards(ctx):
    hosts = Hosts(ctx, tls=True)
    hosts[2].variables = other_architecture(ctx)
    hosts.start()

    def readers():
        return [host.ok(READS["by_expression"] % "", consistency="stale")["node"] for host in hosts]

    hosts.move_master(hosts[1])
    filled(hosts[1], 10).wait_converged()
    hosts.wait(lambda: "architectures differ: host 10.77.0.2" in hosts[1].command("status").stdout, 10, "the warning")
    assert readers() == ["node1", "node1", "node3"]
    hosts.move_master(hosts[2])
    assert rebuilds_after_a_write(hosts[2]) == 3
    hosts[2].wait_converged()
    assert readers() == ["node2"] * 3
