"""In a group, DDL waits only for the holders of row locks whose tables it concerns, and fails no others.

Unless a scenario sets turn_ms, no wait times out. So DDL that returns has not waited for the end of a holder.
"""
from concurrent.futures import ThreadPoolExecutor

from support import tokens
from support.claims import PATIENT, parallel, waiting
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.lock_replays import begin, commit_fails, kill_master
from support.metrics import metrics
from support.releases import last_release, start_build

# Partition 2 owns the tenant 1, and partition 1 the tenant 2.
SCHEMA = """
CREATE TABLE job(id INTEGER PRIMARY KEY, tenant INT, n INT DEFAULT 0); ALTER TABLE job PARTITION BY (tenant);
CREATE INDEX by_n ON job(n);
CREATE TABLE owner(id INTEGER PRIMARY KEY);
CREATE TABLE task(id INTEGER PRIMARY KEY, n INT DEFAULT 0, owner REFERENCES owner);
CREATE TABLE audit(n);
CREATE TRIGGER audits AFTER UPDATE ON task BEGIN INSERT INTO audit(n) VALUES (new.n); END;
CREATE TABLE setting(n);
CREATE VIEW shown AS SELECT n FROM "Setting";
INSERT INTO job(tenant) VALUES (1), (2); INSERT INTO task(id) VALUES (1), (2);
"""
LOCK_JOB = "SELECT n FROM job WHERE tenant = 1 FOR UPDATE"
LOCK_TASK = "SELECT n FROM task WHERE id = 1 FOR UPDATE"
KEYLESS = "SELECT n FROM job WHERE n >= 0 FOR UPDATE"
DO_JOB = "UPDATE job SET n = n + 1 WHERE tenant = 1"
DO_TASK = "UPDATE task SET n = n + 1 WHERE id = 1"
KINDS = {"parallel": (parallel,), "default": (open_stream,)}
EXISTING = ["CREATE TABLE IF NOT EXISTS job(x)", "create table if not exists main.[TASK] as select * from job",
            "CREATE INDEX IF NOT EXISTS by_n ON job(n)", "CREATE VIEW IF NOT EXISTS shown AS SELECT 1",
            "CREATE TRIGGER IF NOT EXISTS audits DELETE ON task BEGIN SELECT 1; END"]
MISSING = ["DROP TABLE IF EXISTS gone", "DROP INDEX IF EXISTS gone", "DROP VIEW IF EXISTS audits",
           "DROP TRIGGER IF EXISTS task"]
UNRELATED = ["CREATE TABLE IF NOT EXISTS job(x); CREATE TABLE IF NOT EXISTS other(k INT PRIMARY KEY, job)",
             "ALTER TABLE other PARTITION BY (k)", "CREATE INDEX by_k ON other(k)", "ALTER TABLE other ADD task",
             "CREATE VIEW jobs AS SELECT * FROM job", "DROP VIEW jobs; DROP INDEX by_k; DROP TABLE other"]
RELATED = ["ALTER TABLE setting ADD more", "ALTER TABLE audit ADD more", "ALTER TABLE owner RENAME TO person",
           "CREATE TABLE step(task REFERENCES task ON UPDATE CASCADE)", "CREATE UNIQUE INDEX one ON task(id, n)",
           "CREATE TRIGGER second UPDATE OF n ON task BEGIN SELECT 1; END", "DROP TRIGGER second",
           "DROP VIEW shown; CREATE VIEW shown AS SELECT n FROM job WHERE tenant = 1"]


def start(ctx, **more):
    g = Group(ctx, settings={"query": {**PATIENT, **more}})
    g.ok(SCHEMA)
    return g


def catalog_version(g):
    return metrics(g[1])["grizzly_partition_catalog_version"]


@scenario(start=False, cases=KINDS)
def ddl_without_effect_keeps_the_catalog(ctx, stream):
    g = start(ctx)
    writer, version = tokens.add(g[1], "app", "write"), catalog_version(g)
    for lock in LOCK_JOB, KEYLESS:
        holder = stream(g[2]).run("BEGIN", lock, LOCK_TASK)
        for number, sql in enumerate(EXISTING + MISSING):
            assert g.ok(sql, at=1 + number % 2)["rows_affected"] == 0
        open_stream(g[1]).run(EXISTING[0], "BEGIN", *EXISTING, *MISSING, "COMMIT")
        stream(g[2]).run(MISSING[0], "BEGIN", *EXISTING, *MISSING, "COMMIT")
        assert tokens.ask(g[1], writer, EXISTING[0]).ok
        holder.run(DO_JOB, "COMMIT")
    assert (g.query(LOCK_JOB).value, catalog_version(g)) == (2, version)

    for at in 1, 2:  # Only the first copy has DDL with an effect.
        g.ok("CREATE TABLE IF NOT EXISTS once(n);" + DO_JOB, at=at, request_id="once")
    assert g.query(LOCK_JOB).value == 3
    g.ok("DROP TABLE IF EXISTS once; CREATE TABLE IF NOT EXISTS once(m); INSERT INTO once(m) VALUES (1)")


@scenario(start=False, cases=KINDS)
def ddl_on_other_tables_passes_holders_and_their_waiters(ctx, stream):
    g = start(ctx)
    g.ok("INSERT INTO job(tenant, n) VALUES (3, -2)")
    first = stream(g[1]).run("BEGIN", LOCK_JOB, "SAVEPOINT s", "UPDATE job SET n = -1 WHERE tenant = 3")
    second = open_stream(g[2]).run("BEGIN", LOCK_TASK, "SELECT * FROM shown")
    with fails("SQLITE_CONSTRAINT"):
        second.run("INSERT INTO task(id) VALUES (2)")
    for number, sql in enumerate(UNRELATED):
        g.ok(sql, at=1 + number % 2)
        first.run(DO_JOB)
        second.run(DO_TASK)
    stream(g[2]).run("BEGIN", "CREATE TABLE new(n)", "INSERT INTO new SELECT count(*) FROM task", "COMMIT")
    assert g.query(LOCK_JOB + " NOWAIT").code == "CONFLICT"
    waiter = waiting(g[2], stream(g[2]).run("BEGIN").run, LOCK_JOB, DO_JOB, "COMMIT")
    g.ok("ALTER TABLE new RENAME TO newer")
    assert second.value("SELECT n FROM newer") == 2
    first.run("COMMIT")
    second.run("COMMIT")
    waiter.result()
    assert g.query("SELECT n FROM job ORDER BY n").rows == [[-1], [0], [len(UNRELATED) + 1]]
    assert g.query("SELECT count(*) FROM audit").value == len(UNRELATED)

    first.run("BEGIN", KEYLESS, "SELECT sum(n) FROM job")
    g.ok("DROP TABLE newer")
    first.run("COMMIT")


@scenario(start=False)
def ddl_does_not_take_the_key_locks_that_order_generated_ids(ctx):
    g = start(ctx)
    holder = open_stream(g[2]).run("BEGIN", LOCK_JOB, "INSERT INTO job(tenant, n) VALUES (1, 0)")
    g.query("CREATE TABLE other(n)", timeout_ms=1000).must_fail(504, "TIMEOUT")
    holder.run("COMMIT")


@scenario(start=False, cases=KINDS)
def related_ddl_waits_for_the_holder(ctx, stream):
    """The first statement of each migration passes the holder, so the second must begin a new wait."""
    g = start(ctx)
    holder, migration = stream(g[2]), stream(g[1])
    for number, sql in enumerate(RELATED[:-1] + ["DROP VIEW shown"]):
        holder.run("BEGIN", LOCK_TASK, DO_TASK, "SELECT * FROM shown")
        migration.run("BEGIN", "CREATE TABLE t%d(n)" % number)
        rest = waiting(g[1], migration.run, sql, "COMMIT")
        holder.run("COMMIT")
        rest.result()
    assert g.query(LOCK_TASK).value == len(RELATED)


@scenario(start=False)
def a_transaction_cannot_outlast_a_change_of_its_tables(ctx):
    def check(change, *sqls):
        s = open_stream(g[2]).run("BEGIN CONCURRENT", DO_TASK, *sqls)
        change()
        with fails("SQLITE_BUSY"):
            s.run("COMMIT")

    g = start(ctx, turn_ms=100)
    for sql in RELATED:
        check(lambda: g.ok(sql), "SELECT * FROM shown")
    check(lambda: g.ok("CREATE TABLE gone(n INT PRIMARY KEY)"), "DROP TABLE IF EXISTS gone")
    check(lambda: g.ok("ALTER TABLE gone PARTITION BY (n)"), "SELECT * FROM gone")
    assert g.query(LOCK_TASK).value == 0

    s = open_stream(g[2]).run("BEGIN CONCURRENT")
    taken = s.value("INSERT INTO job(tenant) VALUES (1) RETURNING id")
    g.ok("DROP TABLE gone; INSERT INTO job AS grizzly_import VALUES (%d, 2, 0)" % taken)
    with fails("SQLITE_BUSY"):
        s.run("COMMIT")


@scenario(start=False)
def a_lock_receipt_outlasts_ddl_on_other_tables(ctx):
    g = start(ctx, turn_ms=100)
    g.ok("INSERT INTO setting VALUES (1)")
    kept = begin(g[2], LOCK_JOB, LOCK_TASK, DO_JOB)
    taken = begin(g[2], "SELECT n FROM task WHERE id = 2 FOR UPDATE")
    altered = begin(g[1], "SELECT n FROM setting FOR UPDATE")
    g.ok("CREATE TABLE other(n)")
    kill_master(g[1])
    g.ok("SELECT n FROM task WHERE id = 2 FOR UPDATE")
    g.ok("DROP TABLE setting; CREATE TABLE setting(n, more); INSERT INTO setting VALUES (1, 1)")
    kept.commit()
    commit_fails(taken)
    commit_fails(altered)
    assert g.query(LOCK_JOB).value == 1


@scenario(start=False, tsan=True, long=True, timeout_s=180)
def busy_workers_never_fail_beside_ddl_on_other_tables(ctx):
    """Each worker keeps its lock until a DDL statement has ended, and meets the new catalog at any statement."""
    def migrate():
        for number, sql in enumerate(UNRELATED * 3):
            finished.append(g.ok(sql, at=1 + number % 2))

    def work(at, lock, write):
        s, count = parallel(g[at]), 0
        while not migration.done():
            s.run("BEGIN", lock)
            before = len(finished)
            while len(finished) == before and not migration.done():
                s.run(write)
                count += 1
            s.run("COMMIT")
        return count

    g, finished, pool = start(ctx, turn_ms=1000), [], ThreadPoolExecutor(3)
    migration = pool.submit(migrate)
    counts = list(pool.map(work, (1, 2), (LOCK_JOB, LOCK_TASK), (DO_JOB, DO_TASK)))
    migration.result()
    assert counts == [g.query(LOCK_JOB).value, g.query(LOCK_TASK).value]


@scenario(start=False, timeout_s=900, long=True)
def a_partition_of_the_last_release_takes_part(ctx):
    settings = {"query": dict(PATIENT, group_claims=True)}
    g = Group(ctx, 1, settings=settings)
    g.add(start_build(ctx, last_release(ctx), g[1], replicas=0, settings=settings))
    g.rebalance()
    g.ok(SCHEMA)
    holder = parallel(g[1]).run("BEGIN", LOCK_JOB, EXISTING[0])
    g.ok("CREATE TABLE other(n)")
    holder.run(DO_JOB, "COMMIT")

    old_holder = parallel(g[2]).run("BEGIN", LOCK_JOB)
    g.ok(EXISTING[0])
    drop = waiting(g[2], g.ok, "DROP TABLE other")
    old_holder.run(DO_JOB, "COMMIT")
    drop.result()
