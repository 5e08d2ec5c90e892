"""A group of the last release is upgraded partition by partition, while clients transfer money and read sums."""
import itertools
import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

from support import tokens
from support.feed import events, newest
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream
from support.releases import last_release, start_build, take

KEYS = 20
ORDERS = {"from_the_first": ((1, 2),), "from_the_last": ((2, 1),)}


def transfer(g, done, stopping):
    for i in itertools.count():
        c = g[i % 2 + 1]
        c.wait(lambda: c.ok("UPDATE a SET n = n + iif(id = ?1, 1, -1), writes = writes + 1 WHERE id IN (?1, ?2)",
                            [i % KEYS, (i + 7) % KEYS], request_id=str(i)), 20, "a transfer")
        done.append(i)
        assert c.wait(lambda: c.query("SELECT sum(n), sum(writes) FROM a").rows, 20, "sums") == [[0, 2 * len(done)]]
        if stopping.wait(0.01):
            return


def migrate(c, table):
    s = open_stream(c).run("BEGIN", "DROP TABLE IF EXISTS " + table, "CREATE TABLE %s(v)" % table,
                           "ALTER TABLE %s ADD w" % table, "INSERT INTO %s VALUES (1, 2)" % table)
    return s.run("SELECT sum(n) FROM a", "CREATE INDEX %s_w ON %s(w)" % (table, table), "COMMIT")


@scenario(start=False, timeout_s=900, cases=ORDERS, long=True, full_only={"from_the_last": "only another order"})
def a_group_is_upgraded_under_load(ctx, order):
    old, done, stopping = last_release(ctx), [], threading.Event()
    g = Group(ctx, 1, first=start_build(ctx, old))
    g.add(start_build(ctx, old, g[1]))
    g.rebalance()
    g.ok("CREATE TABLE a(id INTEGER PRIMARY KEY, n DEFAULT 0, writes DEFAULT 0); ALTER TABLE a PARTITION BY (id);"
         "INSERT INTO a(id) VALUES " + ", ".join("(%d)" % key for key in range(KEYS)))
    apps = [tokens.add(g[n], "app", "write") for n in order]
    positions = {n: g.ok("START FEED", at=n) and newest(g[n].client()) for n in order}
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(transfer, g, done, stopping)
        try:
            for n in order:
                take(ctx.build_dir, os.path.dirname(g[n].supervisor_bin))
                restart = g[n].command("restart", "all")
                assert restart.returncode == 0, restart
                for at in order:
                    g[at].wait(lambda: g.ok("CREATE TABLE IF NOT EXISTS t%d%d(v)" % (n, at), at=at), 20, "DDL")
                    g[at].wait(lambda: migrate(g[at], "m%d%d" % (n, at)), 20, "a migration")
                count = len(done)
                g[n].wait(lambda: load.done() or len(done) > count + KEYS, 30, "further transfers")
        finally:
            stopping.set()
        load.result()

    # Each endpoint's own feed goes on, the tokens are shared, and an old disk is recognised.
    updates = [e for n in order for e in events(g[n].client(), after=positions[n]) if e["op"] == "update"]
    assert len(updates) == 2 * len(done)
    g[1].wait(lambda: all(tokens.ask(g[n], app, "SELECT 1").ok for n in order for app in apps), 20, "shared tokens")
    c = g[order[0]]
    c.stop()
    shutil.copytree(c.data_dir, c.data_dir + ".old", ignore=shutil.ignore_patterns("run"))
    c.start().wait(lambda: c.ok("UPDATE a SET n = 0"), 20, "a write")
    g.wait_unlocked()
    c.stop()
    shutil.rmtree(c.data_dir)
    os.rename(c.data_dir + ".old", c.data_dir)
    c.start_supervisor()
    c.wait(lambda: g.show(at=order[1])[order[0] - 1]["state"] == "outdated", 20, "the old disk to be recognised")


@scenario(start=False, timeout_s=900, cases=ORDERS, long=True, full_only={"from_the_last": "only another order"})
def a_table_comes_back_beside_the_last_release(ctx, order):
    new, old = order
    builds = {new: ctx.build_dir, old: last_release(ctx)}
    g = Group(ctx, 1, first=start_build(ctx, builds[1]))
    g.add(start_build(ctx, builds[2], g[1]))
    g.rebalance()
    columns, select = "(id INTEGER PRIMARY KEY AUTOINCREMENT, k INT)", "SELECT * FROM t ORDER BY id"
    copies = iter("abcdefgh")  # A name that was used before would give the copy away.
    for kind in ("PARTITION BY (k)", "COPY TO ALL PARTITIONS"):
        g.ok("DROP TABLE IF EXISTS t; CREATE TABLE t%s; ALTER TABLE t %s" % (columns, kind))
        g.ok("INSERT INTO t(k) SELECT value FROM generate_series(1, 20)")
        rows = g.query(select).rows
        for at in (new, old):
            for ending in (["ALTER TABLE {} RENAME TO t"],
                           ["CREATE TABLE t" + columns, "INSERT INTO t SELECT * FROM {}", "DROP TABLE {}"]):
                copy = next(copies)
                for sql in ("CREATE TABLE {}" + columns, "INSERT INTO {} SELECT * FROM t", "DROP TABLE t", *ending):
                    g.ok(sql.format(copy), at=at)
                assert g.query(select, at=old).rows == rows
                for n in order:
                    assert g.query("SELECT count(*) FROM _grizzly_tables", at=n).value == 1


@scenario(start=False, timeout_s=900, long=True)
def a_node_that_has_just_started_draws_the_random_values_of_the_last_release(ctx):
    g = Group(ctx, 1, first=start_build(ctx, ctx.build_dir))
    g.add(start_build(ctx, last_release(ctx), g[1]))
    g.rebalance()
    for table in "tu":
        g.ok("CREATE TABLE %s(v); ALTER TABLE %s COPY TO ALL PARTITIONS" % (table, table))
    for c in g[2], g[1]:
        c.stop()
    g[1].start().wait(lambda: g[1].query("SELECT * FROM t").ok, 30, "a read without the other partition")
    s = open_stream(g[1], prefix="/parallel/v3").run("BEGIN", "SELECT * FROM t")
    g[2].start()
    g[1].wait(lambda: g[1].query("DELETE FROM u").ok, 30, "a write to both partitions")
    s.run("INSERT INTO t VALUES (random())", "COMMIT")
    g.wait_unlocked()
    assert g.query("SELECT v FROM t", at=1).rows == g.query("SELECT v FROM t", at=2).rows != []
