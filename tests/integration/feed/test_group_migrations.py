"""Copies that store a group's rows by key stay right when a key changes its partition, its name or its type.

GRIZZLY_FEED_SEED chooses another seed, and GRIZZLY_FEED_ROUNDS a longer run.
"""
import os
import random

from support import feed
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, open_stream
from support.keyed_copies import ORDERS, assert_rows_by_key, assert_topic, reassign, rebuild
from support.receivers import MockKafka
from support.releases import last_release, start_build, take

SEED = int(os.environ.get("GRIZZLY_FEED_SEED", 1))
ROUNDS = int(os.environ.get("GRIZZLY_FEED_ROUNDS", 2))
PATHS = "", "/concurrent", "/parallel", "/read-committed"
UNCHECKED = "PRAGMA ignore_check_constraints=ON"
NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
FILL = "INSERT INTO t(c, v) " + NUMBERS + "SELECT i, hex(zeroblob(%d)) FROM n"


def prepare(g, rows=40, width=1):
    g.ok("START FEED ON ALL PARTITIONS")
    g.ok("CREATE TABLE t%s; ALTER TABLE t PARTITION BY (c)" % ORDERS)
    g.ok(FILL % (rows, width))
    return g


def compare(g, tables=("t",), at=1):
    lines = feed.events(g[at].client(), after="oldest")
    assert [line["seq"] - lines[0]["seq"] for line in lines] == list(range(len(lines)))
    assert_rows_by_key(g, lines, tables)
    return lines


@scenario(start=False, timeout_s=120)
def an_id_is_deleted_before_another_partition_inserts_it(ctx):
    g = prepare(Group(ctx, 2))
    keys = {p: g.keys_of(p, "t", "c", 2) for p in (1, 2)}
    g.ok(";".join(reassign("t")))
    lines = compare(g)
    for i in range(len(lines) - 100, len(lines), 9):
        assert feed.events(g[2].client(), after=lines[i]["id"], tables="t") == [
            line for line in lines[i + 1:] if line.get("table", "t") == "t"]

    # No partition counts ids such as the last two. A request may also insert the new row first.
    for number in (7, -7, 1 << 60):
        insert = "INSERT INTO t VALUES (%d, %%d, 0)" % number
        delete = "DELETE FROM t WHERE c = %%d AND id = %d" % number
        g.ok(";".join([UNCHECKED, insert % keys[2][0]]))
        for old, new, order in ((2, 1, 1), (1, 2, 1), (2, 1, -1), (1, 2, -1)):
            before = feed.newest(g[1].client())
            g.ok(";".join([UNCHECKED, *[delete % keys[old][0], insert % keys[new][0]][::order]]), at=old)
            assert [line["op"] for line in feed.events(g[1].client(), after=before)] == ["delete", "insert", "commit"]
    g.ok("CREATE TABLE s%s; INSERT INTO s VALUES (-7, %d, 1)" % (ORDERS, keys[1][0]))
    before = feed.newest(g[1].client())
    g.ok("DELETE FROM t WHERE c = %d AND id = -7; INSERT INTO t SELECT * FROM s" % keys[2][0])
    assert [line["op"] for line in feed.events(g[1].client(), after=before)] == ["delete", "insert", "commit"]

    # Each partition would insert the id that the other one deletes only afterwards.
    g.ok("DELETE FROM s; INSERT INTO s VALUES (-7, %d, 2), (7, %d, 2)" % (keys[2][0], keys[1][0]))
    g.ok("CREATE TRIGGER newest AFTER INSERT ON t BEGIN DELETE FROM t WHERE c = NEW.c AND id <> NEW.id; END")
    assert "two rows would have the id" in g.query("INSERT INTO t SELECT * FROM s").message
    g.ok("DELETE FROM t WHERE id IN (7, -7); INSERT INTO t SELECT * FROM s; DROP TABLE s")
    compare(g)

    for sql in rebuild("t", key=None) + ["ALTER TABLE t PARTITION BY NONE"]:
        g.ok(sql)
    compare(g)


@scenario(start=False, cases={"one_feed": [True], "own_feeds": [False]})
def as_of_does_not_reach_the_time_when_a_table_was_partitioned(ctx, has_one_feed):
    g = Group(ctx, 2)
    for at in 1, 2:
        g.ok("START FEED ON ALL PARTITIONS" if has_one_feed else "START FEED", at=at)
    g.ok("CREATE TABLE t%s; ALTER TABLE t PARTITION BY (c)" % ORDERS)
    g.ok("INSERT INTO t(c) VALUES (?)", g.keys_of(2, "t", "c"))  # Partition 1 has no event of this row.
    start = feed.newest(g[1].client())
    assert "cannot become ordinary" in g.query("ALTER TABLE t PARTITION BY NONE").message
    assert feed.newest(g[1].client()) == start
    for sql in rebuild("t", key=None):
        g.ok(sql)
    g.wait_unlocked()
    last = feed.events(g[1].client(), after=start)[-1]
    g.ok("ALTER TABLE t PARTITION BY NONE")
    for position in last["id"], last["time"]:
        assert "PARTITION BY NONE" in g.query("SELECT * FROM t", as_of=position).must_fail(409, "CONFLICT")["message"]
    after = feed.newest(g[1].client())
    g.ok("ALTER TABLE t PARTITION BY NONE; DELETE FROM t")
    assert g.query("SELECT count(*) FROM t", as_of=after).value == 1


@scenario(start=False, timeout_s=120)
def replace_may_swap_ids_between_partitions_unless_the_feed_is_on(ctx):
    g = Group(ctx, 2)
    g.ok("START FEED ON ALL PARTITIONS")
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, c INT UNIQUE ON CONFLICT REPLACE); ALTER TABLE t PARTITION BY (c)")
    a, b = (g.keys_of(p, "t", "c")[0] for p in (1, 2))
    g.ok("CREATE TABLE s(id, c); INSERT INTO s VALUES (7, %d), (8, %d); INSERT INTO t SELECT * FROM s" % (a, b))
    swap = "INSERT INTO t SELECT 15 - id, c FROM s"
    assert "two rows would have the id" in g.query(swap).message
    g.ok("STOP FEED")
    g.ok(swap)
    assert g.query("SELECT * FROM t ORDER BY id").rows == [[7, b], [8, a]]


@scenario(start=False, timeout_s=120, long=True)
def the_order_holds_over_many_passes_of_the_merge(ctx):
    g = prepare(Group(ctx, 2), 3000, 500)
    g.ok(";".join(reassign("t")[:-1] + ["DELETE FROM t", "INSERT INTO t SELECT id, c + 7, v FROM s"]))
    compare(g)


@scenario(start=False, timeout_s=900, cases={"first": (1,), "second": (2,)}, long=True)
def a_partition_of_the_last_release_reads_the_same_events(ctx, old):
    """The order of its rows is the one that it has always had."""
    builds = {1: ctx.build_dir, 2: ctx.build_dir, old: last_release(ctx)}
    g = Group(ctx, 1, first=start_build(ctx, builds[1], replicas=0))
    g.add(start_build(ctx, builds[2], g[1], replicas=0))
    g.rebalance()
    prepare(g).ok("CREATE TABLE plain(k PRIMARY KEY); INSERT INTO plain VALUES (1), (2)")
    g.ok(";".join(reassign("t", "c = %d" % g.keys_of(1, "t", "c")[0], 1)))
    g.ok("ALTER TABLE t RENAME id TO n; ALTER TABLE plain RENAME k TO n")
    lines = compare(g, ("t", "plain"))
    assert [line["op"] for line in lines[-4:]] == ["commit", "schema", "schema", "commit"]

    # The other release serves what this one has stored.
    g[1].stop()
    take(builds[2], os.path.dirname(g[1].supervisor_bin))
    g[1].start()
    assert compare(g, ("t", "plain")) == lines


class Migrations:
    """Each public method returns the statements of a random change, for the current schema."""
    SCHEMA = """CREATE TABLE pairs(c INT, k INT, v, PRIMARY KEY (k, c)); ALTER TABLE pairs PARTITION BY (c);
        CREATE TABLE kinds(k INT PRIMARY KEY, v); ALTER TABLE kinds COPY TO ALL PARTITIONS;
        CREATE TABLE plain(k TEXT PRIMARY KEY, v) WITHOUT ROWID; CREATE TABLE keyless(k INT, v);
        INSERT INTO pairs SELECT c, c % 5, v FROM t; INSERT INTO kinds SELECT c, v FROM t LIMIT 5;
        INSERT INTO plain SELECT * FROM kinds; INSERT INTO keyless SELECT * FROM kinds"""
    TABLES = "t", "pairs", "kinds", "plain", "keyless"

    def __init__(self, g, dice):
        self.g, self.dice = g, dice
        g.ok(self.SCHEMA)

    def _column(self, table, cid):
        return self.g.query("SELECT name, type FROM pragma_table_info(?) WHERE cid = ?", [table, cid]).rows[0]

    def _some(self):
        return "c %% %d <> 1" % self.dice.randint(2, 9)

    def reassign(self):
        return reassign("t", self._some(), self.dice.randint(1, 99))

    def reassign_twice(self):
        *first, drop = self.reassign()
        again = ["DELETE FROM t WHERE id IN (SELECT id FROM s)", "INSERT INTO t SELECT id, c + 1, 'again' FROM s"]
        return first + ["UPDATE t SET v = 'between'", "SAVEPOINT a", *again, "ROLLBACK TO a", "RELEASE a", *again, drop]

    def reassign_unchecked(self):
        sqls = [UNCHECKED]
        for number, key in self.dice.choices(self.g.query("SELECT id, c FROM t ORDER BY id").rows, k=6):
            sqls += ["DELETE FROM t WHERE id = %d" % number, "%s INTO t VALUES (%d, %d, 'unchecked')" % (
                self.dice.choice(("INSERT", "REPLACE")), number, key + self.dice.randint(1, 9))]
        return sqls

    def rebuild_with_another_key(self):
        return rebuild("t", key="id") + ["UPDATE t SET c = c + 1"] + rebuild("t", where=self._some()) + [FILL % (20, 1)]

    def rebuild_pairs(self):
        columns = "(c INT, k INT, v, PRIMARY KEY (%s))" % self.dice.choice(("c, k", "k, c", "c"))
        return rebuild("pairs", columns, where=self._some()) + [
            "INSERT OR IGNORE INTO pairs " + NUMBERS % 30 + "SELECT i, i % 5, 'new' FROM n"]

    def rename_keys(self):
        sqls = []
        for table, cid in ("pairs", 1), ("kinds", 0), ("plain", 0), ("keyless", 0):
            old = self._column(table, cid)[0]
            new = self.dice.choice((old.swapcase(), "k%d" % self.dice.randrange(99)))
            sqls += ["ALTER TABLE %s RENAME %s %s TO %s" % (table, self.dice.choice(("", "COLUMN")), old, new),
                     "DELETE FROM %s WHERE %s = %d" % (table, new, self.dice.randrange(20))]
        return sqls + ["ALTER TABLE t RENAME id TO t_id", "DELETE FROM t WHERE c % 7 = 0", "SAVEPOINT a",
                       "ALTER TABLE t RENAME t_id TO undone", "ROLLBACK TO a", "RELEASE a",
                       "ALTER TABLE t RENAME t_id TO id"]

    def convert_keys(self):
        sqls = []
        for table, cid, rest in ("pairs", 1, ""), ("kinds", 0, "PRIMARY KEY"):
            name, kind = self._column(table, cid)
            sqls.append("ALTER TABLE %s ALTER COLUMN %s TO %s %s %s" % (
                table, name, name, "INT" if kind == "TEXT" else "TEXT", rest))
        return sqls

    def write(self):
        return ["UPDATE %s SET v = %d" % (table, self.dice.randrange(99)) for table in self.TABLES] + [
            "DELETE FROM t WHERE " + self._some(), FILL % (20, 1)]

    def make_ordinary(self):
        for sql in rebuild("t", key=None):
            self.g.ok(sql)
        return ["ALTER TABLE t PARTITION BY NONE", "UPDATE t SET c = c + 1", *rebuild("t")]


def run(g, dice, sqls):
    c, way = g[dice.choice(list(g.clusters))], dice.choice(PATHS + ("request", "one by one"))
    if way in PATHS:
        open_stream(c, prefix=way + "/v2").run("BEGIN", *sqls, "COMMIT").pipeline(CLOSE)
    elif way == "request" or UNCHECKED in sqls or "SAVEPOINT a" in sqls:
        c.ok(";".join(sqls))
    else:
        for sql in sqls:
            c.ok(sql)


@scenario(start=False, timeout_s=120 + 20 * ROUNDS, long=True)
def copies_stay_equal_through_random_migrations(ctx):
    dice, kafka = random.Random(SEED), MockKafka(ctx)
    g = prepare(Group(ctx, 2, first=ctx.cluster(replicas=0, settings={"feed": {"sinks": [
        {"name": "kafka", "url": "kafka://%s/db" % kafka.address}]}}).start()))
    migrations = Migrations(g, dice)
    names = [name for name in vars(Migrations) if name.islower() and name[0] != "_"]
    for number in range(ROUNDS):
        if number == 1:
            g.add(*g.start_empty())
            g.rebalance()
        for name in dice.sample(names, len(names)):
            run(g, dice, getattr(migrations, name)())
            compare(g, Migrations.TABLES)
    g[1].wait(lambda: g.query("SHOW SINKS").rows[0][3] == 0, 60, "the lag to end")
    for table in Migrations.TABLES:
        assert_topic(g, kafka, table)
