"""A migration in one interactive transaction: its work in a group is linear, and its results are SQLite's."""
import sqlite3

from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream
from support.metrics import metrics

COLUMNS = "id INTEGER PRIMARY KEY, name TEXT, k INT"
EVENTS = "CREATE TABLE event(id INTEGER PRIMARY KEY, k INT)"
SCHEMA = "SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name"
TABLES = 12
# A statement runs once in each of two partitions, and once more in each for the commit.
RUNS_MAX = 4


def start(ctx, replicas=0, partitioned=True, **query):
    g = Group(ctx, 2, replicas=replicas, settings={"query": {"turn_ms": 600000, **query}})
    g.ok(EVENTS + ("; ALTER TABLE event PARTITION BY (k)" if partitioned else ""))
    return g


def statements_for(table):
    """The statements of ORMs for one table, with TypeORM's rebuild and Django's savepoints."""
    return [sql.format(t=table, columns=COLUMNS) for sql in (
        "SELECT type, name, sql FROM sqlite_master WHERE name = '{t}'",
        "CREATE TABLE {t}({columns})",
        "CREATE INDEX {t}_name ON {t}(name)",
        "INSERT INTO {t}(name, k) VALUES ('a', 1), ('b', 2)",
        "SAVEPOINT s",
        "ALTER TABLE {t} ADD extra DEFAULT 7",
        "PRAGMA table_info({t})",
        "RELEASE s",
        "CREATE INDEX {t}_event ON event(k)",
        "INSERT INTO event(k) VALUES (1)",
        "CREATE TABLE temporary_{t}({columns}, extra NOT NULL)",
        "INSERT INTO temporary_{t} SELECT * FROM {t}",
        "DROP TABLE {t}",
        "ALTER TABLE temporary_{t} RENAME TO {t}",
        "SAVEPOINT s",
        "DROP TABLE {t}",
        "ROLLBACK TO s",
        "RELEASE s",
        "PRAGMA user_version = 5",
        "SELECT * FROM {t}",
        "SELECT count(*) FROM event")]


class Migration:
    """Runs each statement in the group and in a local SQLite database, and compares their rows."""

    def __init__(self, g, at, prefix="/v2", begin="BEGIN"):
        self.g, self.at, self.count = g, at, 0
        self.reference = sqlite3.connect(":memory:", isolation_level=None)
        for sql, in g.ok("SELECT sql FROM sqlite_master WHERE sql NOT NULL ORDER BY type = 'index'")["rows"]:
            self.reference.execute(sql)
        self.reference.executemany("INSERT INTO event VALUES (?, ?)", g.ok("SELECT * FROM event")["rows"])
        self.reference.execute("BEGIN")
        self.before = self.counters()
        self.stream = open_stream(g[at], prefix=prefix)
        self.stream.headers["Grizzly-Timeout-Ms"] = "60000"
        self.stream.run(begin)

    def counters(self):
        return [sum(sum(metrics(c)[name].values()) for c in self.g.clusters.values())
                for name in ("grizzly_partition_statements_total", "grizzly_transaction_evictions_total")]

    def run(self, *sqls):
        for sql in sqls:
            assert self.stream.rows(sql) == self.reference.execute(sql).fetchall(), sql
            self.count += 1

    def add_tables(self, name, count):
        for i in range(count):
            self.run(*statements_for("%s%d" % (name, i)))

    def commit(self):
        self.run("COMMIT")
        for at in self.g.clusters:
            for sql in (SCHEMA, "SELECT count(*) FROM event", "PRAGMA user_version"):
                assert list(map(tuple, self.g.ok(sql, at=at)["rows"])) == self.reference.execute(sql).fetchall(), sql

    def check_work(self, replays=0):
        """A stalled machine may cost the transaction an idle connection, and so one more replay."""
        sent, evictions = (now - before for now, before in zip(self.counters(), self.before))
        assert self.count <= sent <= (RUNS_MAX + replays + evictions) * self.count, (sent, self.count, evictions)


@scenario(start=False, timeout_s=120, cases={"partitioned": (True,), "ordinary": (False,)}, long=True)
def a_migration_takes_linear_work(ctx, partitioned):
    g = start(ctx, partitioned=partitioned)
    for i, (at, prefix, begin) in enumerate([(1, "/v2", "BEGIN"), (2, "/parallel/v2", "BEGIN"),
                                             (2, "/v2", "BEGIN CONCURRENT"), (1, "/v2", "BEGIN EXCLUSIVE")]):
        m = Migration(g, at, prefix, begin)
        m.add_tables("t%d_" % i, TABLES)
        m.commit()
        m.check_work(replays=1 if partitioned else 0)  # A writer repeats the log when the stock of ids is used up.


@scenario(start=False, timeout_s=120)
def a_migration_goes_on_after_a_failed_statement(ctx):
    g = start(ctx)
    far, = g.keys_of(2, "event", "k")
    g.ok("INSERT INTO event(k) VALUES (?1), (?1)", [far])
    m = Migration(g, 1)
    m.add_tables("before", TABLES // 2)
    for sql, code in [("CREATE TABLE before0(x)", "SQLITE_ERROR"),
                      ("CREATE UNIQUE INDEX u ON before0(extra)", "SQLITE_CONSTRAINT"),
                      ("CREATE UNIQUE INDEX u ON event(k)", "SQLITE_CONSTRAINT")]:
        with fails(code):
            m.stream.run(sql)
    m.run("CREATE INDEX u ON event(k)")
    m.add_tables("after", TABLES // 2)
    m.commit()
    m.check_work(replays=3)


@scenario(start=False, timeout_s=120)
def other_partitions_get_postponed_ddl_before_they_need_it(ctx):
    g = start(ctx)
    far, = g.keys_of(2, "event", "k")
    for at in (1, 2):
        m = Migration(g, at)
        m.run("SELECT 1 FROM event WHERE k = 0", "CREATE TABLE first%d(x)" % at, "CREATE TABLE a(k INT PRIMARY KEY)",
              "ALTER TABLE a RENAME TO b%d" % at, "PRAGMA foreign_key_check(b%d)" % at, "ALTER TABLE b%d ADD v" % at)
        m.stream.run("ALTER TABLE b%d PARTITION BY (k)" % at)
        m.run("INSERT INTO b%d VALUES (%d, 1)" % (at, far), "DROP TABLE first%d" % at, "SELECT * FROM b%d" % at)
        m.commit()
        m.check_work()


@scenario(start=False, timeout_s=120, cases={"kept": ({},), "evicted": ({"transaction_connections": 0},)})
def planning_sees_the_schema_of_the_transaction(ctx, settings):
    """Partition 1 plans on its private connection when it can, and otherwise on a copy of the schema."""
    g = start(ctx, **settings)
    near, far = g.keys_of(1, "event", "k") + g.keys_of(2, "event", "k")
    g.ok("INSERT INTO event(k) VALUES (?), (?)", [near, far])
    for at in (1, 2):
        m = Migration(g, at)
        ordinary, partitioned = "SELECT 1 AS k", "SELECT k FROM event"
        m.run("CREATE VIEW v AS " + ordinary, "SELECT count(*) FROM v", "SAVEPOINT s", "DROP VIEW v",
              "CREATE VIEW v AS " + partitioned, "SELECT count(*) FROM v", "ROLLBACK TO s", "SELECT count(*) FROM v",
              "DROP VIEW v", "CREATE VIEW v AS " + partitioned, "SELECT count(*) FROM v")
        results = m.stream.pipeline(*map(execute, ["CREATE TABLE a(x)", "INSERT INTO a VALUES (1)", "DROP TABLE a",
                                                   "SELECT * FROM a", "SELECT count(*) FROM v"]))
        assert [r["type"] for r in results] == ["ok", "ok", "ok", "error", "ok"], results
        m.run("CREATE VIEW w0 AS SELECT 1 AS n", *("CREATE VIEW w%d AS SELECT n FROM w%d UNION ALL SELECT n FROM w%d"
                                                   % (i + 1, i, i) for i in range(10)))
        m.run("SELECT sum(n) FROM w10", *("DROP VIEW w%d" % i for i in range(11)))  # too much for an HTTP worker
        m.run("DROP VIEW v", "CREATE TEMP TABLE event2(k)", "INSERT INTO event2 VALUES (1)", "SELECT * FROM event2")
        m.commit()


@scenario(start=False)
def a_statement_after_ddl_may_call_the_nodes_functions(ctx):
    """If planning did not know the function, it would refuse the subquery, for it might read a partitioned table."""
    g = start(ctx)
    s = open_stream(g[1]).run("BEGIN", "CREATE TABLE a(x)")
    assert s.value("INSERT INTO a VALUES ('ab') RETURNING (SELECT 'ab' REGEXP 'a.')") == 1
    s.run("COMMIT")


@scenario(start=False, timeout_s=180)
def a_migration_survives_a_failover_unless_it_is_that_of_its_router(ctx):
    g = start(ctx, replicas=2)
    for at, other in ((2, 1), (1, 2)):
        m = Migration(g, at)
        m.add_tables("before%d_" % at, 2)
        g[other].kill(g[other].master())
        m.add_tables("after%d_" % at, 2)
        m.commit()
        g[other].wait_all_up()

    m = Migration(g, 1)
    m.add_tables("lost", 2)
    g[1].kill(g[1].master())
    g[1].wait(lambda: g.ok("CREATE TABLE IF NOT EXISTS unlocked(x)"), 60, "a new master")
    m = Migration(g, 1)
    m.add_tables("lost", 2)
    m.commit()


@scenario(start=False, timeout_s=120)
def a_migration_that_has_lost_its_locks_is_replayed(ctx):
    g = start(ctx, turn_ms=100)
    far, = g.keys_of(2, "event", "k")
    m = Migration(g, 1)
    m.run("CREATE TABLE a(x)", "CREATE TABLE b(x)", "INSERT INTO b VALUES (1)", "PRAGMA table_info(b)")
    g.ok("DELETE FROM event WHERE k = ?", [far])
    m.run("ALTER TABLE b RENAME TO c", "SELECT * FROM c")
    m.commit()

    s = open_stream(g[1]).run("BEGIN", "CREATE TABLE d(x)", "CREATE TABLE e(x)")
    g.ok("CREATE TABLE e(y)")
    with fails("SQLITE_BUSY"):
        s.run("COMMIT")
    assert g.query("SELECT count(*) FROM sqlite_master WHERE name = 'd'", at=2).value == 0
