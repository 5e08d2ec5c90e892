"""The query planner's statistics: PRAGMA optimize, analysis_limit, and the master's own runs."""
import concurrent.futures
import time

from support import feed
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream
from support.metrics import metrics
from support.other_builds import other_build
from support.other_sqlite import plain_sqlite, restart
from support.planner_statistics import are_off, covered_tables, statistics_rows
from support.released_data import cluster_in, enter
from support.releases import install, start_build
from support.snapshots import log_of

MANUAL = {"query": {"auto_analyze": False}}
TABLE = "CREATE TABLE {0}(id INTEGER PRIMARY KEY, account, ref, shop);"
# Without statistics, SQLite chooses the newest index. The two return their rows in opposite orders.
INDEXES = "CREATE INDEX {0}_ref ON {0}(ref, id DESC); CREATE INDEX {0}_account ON {0}(account, id);"
FILL = "INSERT INTO {0} SELECT value, 1, 'r' || (value / 2), value % 2 FROM generate_series({1}, {2});"
READ = "SELECT * FROM {0} WHERE account = 1 AND ref = 'r77'"
LISTINGS = ("SELECT * FROM sqlite_master", "SELECT name FROM pragma_table_list ORDER BY 1", "PRAGMA schema_version",
            "SELECT DISTINCT name FROM dbstat", "SELECT * FROM pragma_schema_version")


def filled(table, rows=2500):
    return (TABLE + INDEXES + FILL).format(table, 1, rows)


def uses(c, index, sql=READ.format("t"), **options):
    return index in c.query("EXPLAIN QUERY PLAN " + sql, **options).rows[0][3]


def wait_for_plan(c, table="t"):
    c.wait(lambda: uses(c, table + "_ref", READ.format(table)), 40, "statistics for " + table)


def stats(c, table="t"):
    return dict(c.query("SELECT idx, stat FROM sqlite_stat1 WHERE tbl = ?", [table]).rows)


def dump(c):
    return c.client().request("GET", "/db/backup?fmt=sql").text


@scenario(replicas=1, tsan=True)
def the_master_gathers_statistics_unnoticed(c):
    c.ok("START FEED")
    c.ok(filled("small", 200) + (TABLE + INDEXES).format("t"))
    listed = [c.query(sql).rows for sql in LISTINGS]
    assert uses(c, "t_account")
    c.ok(FILL.format("t", 1, 2500))
    position = feed.newest(c.client())
    wait_for_plan(c)
    c.wait_converged()
    assert all(uses(c.client(node), "t_ref", consistency="stale") for node in ("node1", "node2"))
    assert [c.query(sql).rows for sql in LISTINGS] == listed and stats(c, "small")["small_ref"] == "300 2 1"
    assert feed.newest(c.client()) == position
    assert "t_ref" in dump(c) and "sqlite_stat1" not in dump(c)

    c.ok("UPDATE sqlite_stat1 SET stat = '7 7 1'")
    assert "'7 7 1'" in dump(c) and ["sqlite_stat1"] in c.query(LISTINGS[1]).rows
    c.ok(filled("u"))  # A round checks the tables in the order of their names.
    wait_for_plan(c, "u")
    assert set(stats(c).values()) == {"7 7 1"}


@scenario(replicas=0)
def statistics_spoil_no_plan_of_a_join_or_a_queue(c):
    c.ok("CREATE TABLE few(id INTEGER PRIMARY KEY); INSERT INTO few VALUES (1), (2);" + filled("t"))
    wait_for_plan(c)
    for _ in "the master's", "those of PRAGMA optimize":
        assert uses(c, "SCAN few", "SELECT * FROM few JOIN t USING (id)")
        assert uses(c, "t_account", "SELECT * FROM t WHERE account IN (2, 3) ORDER BY shop LIMIT 1")
        c.ok("PRAGMA optimize")
    assert stats(c)["t_ref"].startswith("2500 ")


@scenario(replicas=0)
def all_tables_get_true_sizes_of_at_least_300(c):
    c.ok((TABLE + INDEXES).format("empty") + filled("small", 20) + (TABLE + FILL).format("plain", 1, 5) +
         "CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES ('a');" + filled("t"))
    first = c.wait(lambda: statistics_rows(c), 40, "the first statistics")
    assert {(table, stat.split()[0]) for table, _, stat in first} == {
        ("empty", "300"), ("plain", "300"), ("small", "300"), ("t", "2500")}
    assert stats(c, "empty") == {None: "300"}
    c.ok(FILL.format("empty", 1, 400) + TABLE.format("later"))
    c.wait(lambda: stats(c, "later") and stats(c, "empty").get("empty_ref") == "400 2 1", 40, "the next round")

    create = "CREATE TEMP TABLE few(id INTEGER PRIMARY KEY)"
    plan = "EXPLAIN QUERY PLAN SELECT * FROM t JOIN few USING (id)"
    results = c.ok(";".join((create, plan, "SELECT name, total_changes() FROM sqlite_temp_schema")))["results"]
    assert results[1]["rows"][0][3] == "SCAN few" and results[2]["rows"] == [["few", 0]]
    assert open_stream(c).run(create).rows(plan)[0][3] == "SCAN few"


@scenario(start=False)
def a_sqlite_with_faults_removes_only_the_masters_statistics(ctx):
    faulty, c = plain_sqlite(ctx), ctx.cluster(replicas=0).start()
    c.ok(filled("optimized", 20) + "PRAGMA optimize;" + filled("analyzed", 20) + "ANALYZE analyzed;" +
         filled("edited") + filled("t") + "CREATE TABLE names(name COLLATE NOCASE UNIQUE)")
    wait_for_plan(c)
    c.ok("UPDATE sqlite_stat1 SET stat = '7 7 1' WHERE idx = 'edited_ref'")
    kept = [row for row in statistics_rows(c) if row[0] not in ("t", "names")]
    restart(c, faulty).wait(lambda: uses(c, "t_account"), 40, "the removal")
    assert statistics_rows(c) == kept and covered_tables(c) == {"analyzed", "edited", "optimized"}
    c.wait(lambda: "[notice faulty_optimizations]" in c.command("status").stdout, 40, "the notice")
    assert "gives a wrong result for: CREATE TABLE" in log_of(c, "node1")
    wait_for_plan(restart(c, {}))


@scenario(start=False, cases={"replaced": (True,), "removed": (False,)})
def padded_statistics_of_an_idle_cluster_are(ctx, is_automatic):
    """0.5.0 has run filled("analyzed", 20), ANALYZE analyzed, filled("small", 20) and filled("t"). Its master has then
    stored "1048576 2 1" for t_ref. CREATE TABLE names(name COLLATE NOCASE UNIQUE) came last. The schema version was
    14."""
    c = cluster_in(ctx, enter(ctx, "0.5.0-padded-statistics") / "data", replicas=0)
    restart(c, {"GRIZZLY_SET_QUERY_AUTO_ANALYZE": "true" if is_automatic else "false"})
    c.wait(lambda: stats(c).get("t_ref") == ("2500 2 1" if is_automatic else None), 40, "the new master's round")
    assert covered_tables(c) == ({"analyzed", "names", "small", "t"} if is_automatic else {"analyzed"})
    assert not [row for row in statistics_rows(c) if row[2].startswith("1048576 ")]
    assert stats(c, "analyzed") == {"analyzed_account": "20 20 1", "analyzed_ref": "20 2 1"}
    assert c.query("PRAGMA schema_version").value == 14


@scenario(start=False, timeout_s=240, no_asan="makes its own builds", long=True)
def statistics_wait_while_a_member_runs_an_older_release(ctx):
    c = start_build(ctx, ctx.build_dir)
    old, (new, other) = c.master(), c.replicas()
    install(c, other_build(ctx, "successor"))
    for words in ("restart", new), ("restart", other), ("switchover", "--to", new):
        assert c.command(*words).returncode == 0
    c.ok(filled("t"))
    c.wait(lambda: are_off(c, "a member runs an older release"), 40, "the master's decision")
    assert covered_tables(c) == set()
    assert c.command("restart", old).returncode == 0
    wait_for_plan(c)


@scenario(replicas=0)
def removed_statistics_raise_a_notice(c):
    def notices():
        return [notice for notice in c.status()["notices"] if notice["code"] == "statistics_missing"]

    c.ok("".join(filled("small%d" % n, 20) for n in range(9)) + filled("t"))
    wait_for_plan(c)
    restart(c, plain_sqlite(c.ctx))
    c.wait(lambda: uses(c, "t_account"), 40, "the removal")
    notice, = c.wait(notices, 30, "the notice")
    assert '"t"' in notice["message"] and "PRAGMA optimize" in notice["remedy"]
    c.ok("PRAGMA optimize")
    c.wait(lambda: not notices(), 30, "the notice to end")


@scenario(replicas=0, settings=dict(MANUAL, logging={"slow_query_ms": 1}))
def the_slow_log_names_tables_without_statistics(c):
    def hint_of(sql):
        c.ok(sql + " WHERE (SELECT sum(value) FROM generate_series(1, 100000)) < 0")
        entry, *_ = c.wait(lambda: [entry for entry in c.client().request("GET", "/slow").json["statements"]
                                    if entry["sql"].startswith(sql + " WHERE")], 20, "the slow statement")
        return entry.get("hint", "")

    c.ok(filled("t", 20) + filled("u", 20) + "CREATE VIEW v AS SELECT * FROM t;"
         "CREATE TABLE plain(n UNIQUE); INSERT INTO plain VALUES (1)")
    for sql in "SELECT * FROM t AS u", "SELECT ref FROM v, plain", "UPDATE t SET shop = id", "DELETE FROM T":
        assert "indexes of t. " in hint_of(sql)
    assert "indexes of t, u. " in hint_of("SELECT * FROM t, u")
    assert "gathers them; see statistics.md" in log_of(c, "node1")
    assert hint_of("SELECT * FROM plain AS t") == ""
    c.ok("ANALYZE t")
    assert "indexes of u. " in hint_of("SELECT * FROM u, t")
    c.ok("PRAGMA optimize")
    assert hint_of("SELECT * FROM u") == ""


@scenario(replicas=0, settings=MANUAL)
def dropped_statistics_leave_the_writer_too(c):
    c.ok(filled("t") + "ANALYZE")
    plan = "INSERT INTO t DEFAULT VALUES; EXPLAIN QUERY PLAN " + READ.format("t")
    assert "t_ref" in c.query(plan).text
    c.ok("DROP TABLE sqlite_stat1")
    assert "t_account" in c.query(plan).text


@scenario(start=False, cases={"cluster": (False,), "group": (True,)}, timeout_s=240, long=True)
def new_statistics_fail_no_transaction(ctx, is_group):
    """One transaction follows another, and each reads rows whose order depends on the plan."""
    c = Group(ctx, 2)[1] if is_group else ctx.cluster(replicas=0).start()
    c.ok("CREATE TABLE log(n)")
    s = open_stream(c)
    for begin in ("DEFERRED", "CONCURRENT", "IMMEDIATE"):
        c.ok(filled("t_" + begin))
        has_new_order = False
        while not has_new_order:
            first, second = s.run("BEGIN " + begin).rows(READ.format("t_" + begin))
            s.run("INSERT INTO log VALUES (1)", "COMMIT")
            has_new_order = first > second


FIRST = "SELECT n FROM t WHERE account = {two} AND ref = 'r77' LIMIT 1"
WRITE = "UPDATE k SET n = 1 WHERE id = {one}"


@scenario(start=False)
def statistics_wait_until_a_transaction_has_its_locks(ctx):
    """Its first write waits for a key of partition 1, and then repeats FIRST in partition 2."""
    g = Group(ctx, 2, settings={"query": {"turn_ms": 60000, "timeout_ms": 60000}})
    g.ok("CREATE TABLE k(id INTEGER PRIMARY KEY, n); CREATE TABLE t(account INTEGER, ref, n, PRIMARY KEY (n, account));"
         "CREATE INDEX t_ref ON t(ref, n DESC); CREATE INDEX t_account ON t(account, n);"
         "ALTER TABLE k PARTITION BY (id); ALTER TABLE t PARTITION BY (account)")
    (one,), (two,) = g.keys_of(1, "k", "id"), g.keys_of(2, "k", "id")
    first = FIRST.format(two=two)
    g.ok("INSERT INTO k VALUES (?, 0), (?, 0)", [one, two])

    reader = open_stream(g[2]).run("BEGIN", first)  # keeps the statistics back until the transaction has begun
    g.ok("INSERT INTO t SELECT ?, 'r' || (value / 2), value FROM generate_series(1, 2500)", [two])
    g[2].wait(lambda: '"t" wait for open transactions' in log_of(g[2], "node1"), 40, "the statistics to be due")
    s = open_stream(g[1]).run("BEGIN", "SELECT n FROM k WHERE id = %d" % one, first)
    reader.run("COMMIT")

    blocker = open_stream(g[1]).run("BEGIN", WRITE.format(one=one))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        blocked = pool.submit(s.run, WRITE.format(one=one))
        g[1].wait(lambda: any(metrics(g[1])["grizzly_partition_lock_waiters"].values()), 20, "the wait for the key")
        time.sleep(0.05)  # The writer of partition 2 checks every 10 ms, and does so before the next write.
        g.ok("UPDATE k SET n = 2 WHERE id = ?", [two])
        blocker.run("ROLLBACK")
        blocked.result()
    s.run("COMMIT")
    assert g.query("SELECT n FROM k WHERE id = ?", [one]).value == 1
    g[2].wait(lambda: g.query(first).value == 155, 40, "the new plan")


@scenario(replicas=0, settings=MANUAL)
def optimize_gathers_what_is_missing_or_far_off(c):
    def optimize_after(sql, *tables):
        c.ok(sql, timeout_ms=60000)
        assert c.query("PRAGMA optimize(-1)").rows == [['ANALYZE "main"."%s"' % table] for table in tables]
        lsn = c.ok("PRAGMA optimize")["lsn"]
        assert c.ok("PRAGMA main.optimize = 0x10002")["lsn"] == lsn

    optimize_after(filled("t", 20) + "ANALYZE")
    optimize_after(FILL.format("t", 21, 25000), "t")
    assert uses(c, "t_ref")
    optimize_after(FILL.format("t", 25001, 26000))
    optimize_after("CREATE INDEX t_shop ON t(shop, ref, id)", "t")
    assert uses(c, "t_shop", "SELECT * FROM t WHERE account = 1 AND shop = 1")  # Both have more rows than the limit.
    optimize_after(TABLE.format("new") + "INSERT INTO new SELECT * FROM t LIMIT 500; DROP TABLE t;"
                   "ALTER TABLE new RENAME TO t;" + INDEXES.format("t"), "t")
    optimize_after("UPDATE t SET account = id, ref = NULL", "t")
    assert uses(c, "t_account")
    optimize_after("ALTER TABLE t RENAME TO v", "v")
    assert stats(c) == {}
    optimize_after("""CREATE TABLE "w'x"(k TEXT COLLATE NOCASE PRIMARY KEY, x UNIQUE) WITHOUT ROWID;
        CREATE INDEX computed ON "w'x"(x + 1); INSERT INTO "w'x" VALUES ('a', 1), ('B', NULL);
        CREATE TABLE p(a); CREATE INDEX empty ON p(a) WHERE a < 0; CREATE TABLE plain AS SELECT 1;
        CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES ('a'); INSERT INTO p VALUES (1)""",
                   "p", "plain", "w'x")
    assert set(stats(c, "w'x").values()) == {"2 1"}
    optimize_after("UPDATE sqlite_stat1 SET stat = '1 1 1' WHERE tbl = 'v'; CREATE INDEX i ON v(shop)")
    optimize_after("ANALYZE v; CREATE INDEX j ON v(shop, ref)", "v")
    results = c.ok("DROP TABLE sqlite_stat1; INSERT INTO p VALUES (2), (3); PRAGMA optimize; ANALYZE;"
                   "SELECT changes(), total_changes(), last_insert_rowid(); PRAGMA analysis_limit")["results"]
    assert [result["rows"] for result in results[-2:]] == [[[2, 2, 3]], [[0]]]


def check_analysis_limit(c, rows_for_a_value):
    c.ok("PRAGMA analysis_limit = 100; ANALYZE")
    assert rows_for_a_value() == {101}
    s = open_stream(c)
    assert s.value("PRAGMA analysis_limit = 1000") == 1000 and s.rows("ANALYZE") == []
    assert rows_for_a_value() == {1001}
    c.ok("PRAGMA analysis_limit = 100")
    c.ok("ANALYZE")
    assert min(rows_for_a_value()) > 2000


@scenario(replicas=0, settings=MANUAL)
def analysis_limit_holds_for_its_request_or_stream(c):
    c.ok(filled("t"))
    check_analysis_limit(c, lambda: {int(stats(c)["t_account"].split()[1])})


@scenario(start=False)
def each_partition_gathers_its_own(ctx):
    g = Group(ctx, 2)
    g.ok((TABLE + INDEXES).format("t") + "ALTER TABLE t PARTITION BY (id)")
    g.ok(FILL.format("t", 1, 5000), timeout_ms=60000)
    for c in g[1], g[2]:
        wait_for_plan(c)
        assert "sqlite_stat1" not in c.query(LISTINGS[0]).text
    assert len(g.query(READ.format("t")).rows) == len(stats(g[2])) == 2
    g.ok(filled("small", 200) + "PRAGMA optimize", at=2)
    assert uses(g[1], "small_ref", READ.format("small"))
    copy = "SELECT stat FROM _grizzly_statistics WHERE idx = 't_account'"
    check_analysis_limit(g[1], lambda: {int(g.query(copy, at=at).value.split()[1]) for at in (1, 2)})


@scenario(replicas=0, settings=MANUAL)
def a_users_table_may_be_named_dbstat(c):
    c.ok("CREATE TABLE dbstat(a);" + filled("t"))
    c.ok("PRAGMA optimize")
    assert uses(c, "t_ref")
    c.ok("ANALYZE")
