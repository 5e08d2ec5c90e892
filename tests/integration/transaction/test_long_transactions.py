"""Parallel transactions with long reads or many writes do without the write lock."""
import itertools
from concurrent.futures import ThreadPoolExecutor

from support.claims import PATIENT, at_once, parallel, waiting
from support.harness import scenario
from support.hrana import execute, fails
from support.metrics import metrics

SHARED = {"replicas": 0, "settings": {"query": {**PATIENT, "transaction_connections": 2}}}
IMPATIENT = {"query": {"turn_ms": 50}}
ROWS = 40000
SUM, LOG = "SELECT sum(n) FROM big", "INSERT INTO log(n) VALUES (1)"
SMALL = "UPDATE small SET n = n + 1 WHERE id = 1"
FILL = "INSERT INTO log(n) SELECT value FROM generate_series(1, %d)" % ROWS
SLOW_WRITE = "INSERT INTO log(n) SELECT sum(value) FROM generate_series(1, 200000)"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"


def fresh(c):
    c.ok("""DROP TABLE IF EXISTS log; DROP TABLE IF EXISTS big; DROP TABLE IF EXISTS small;
        CREATE TABLE big(id INTEGER PRIMARY KEY, n); INSERT INTO big SELECT value, 1 FROM generate_series(1, %d);
        CREATE TABLE small(id INTEGER PRIMARY KEY, n); INSERT INTO small VALUES (1, 0), (2, 0);
        CREATE TABLE log(id INTEGER PRIMARY KEY, n, parent DEFAULT 2 REFERENCES small)""" % ROWS)


def total(c, name):
    return sum(metrics(c)["grizzly_" + name].values())


def assert_others_pass(c):
    at_once(c, parallel(c).run, "BEGIN", "SELECT n FROM small WHERE id = 1", SMALL, "COMMIT")
    at_once(c, c.ok, "INSERT INTO small(n) VALUES (0)")


def run_many(s, sql, count):
    assert {result["type"] for result in s.pipeline(*[execute(sql)] * count)} == {"ok"}


@scenario(shared=True, tsan=True)
def no_read_takes_the_write_lock(c):
    fresh(c)
    for sqls in ([SUM] * 6 + [LOG], [LOG, SUM], [LOG, "SELECT hex(zeroblob(1500000))"],
                 [LOG] + [SUM + " WHERE id < 4000"] * 50):
        s = parallel(c).run("BEGIN", *sqls)
        assert_others_pass(c)
        assert s.value("SELECT n FROM small WHERE id = 1") > 0  # This needs a newer snapshot.
        at_once(c, parallel(c).run, "BEGIN", "UPDATE small SET n = n + 1 WHERE id = 2", "COMMIT")
        s.run("COMMIT")
    assert c.query("SELECT count(*) FROM log").value == 4


@scenario(shared=True)
def an_endless_read_blocks_nobody_and_can_be_cancelled(c):
    def running():
        response = c.ok("SHOW QUERIES")
        return [row[response["columns"].index("id")] for row in response["rows"] if ENDLESS in row]

    fresh(c)
    with ThreadPoolExecutor(1) as pool:
        endless = pool.submit(parallel(c).run, "BEGIN", LOG, ENDLESS)
        c.wait(running, 20, "the read")
        assert_others_pass(c)
        c.ok("CANCEL QUERY '%s'" % running()[0])
        assert endless.exception().code == "CANCELLED"
    assert c.query("SELECT count(*) FROM log").value == 0


@scenario(shared=True)
def commit_repeats_a_long_read_only_if_its_pages_have_changed(c):
    """The read needs a longer value than the writer allows without a dry run, so a dry run shows the repetition."""
    fresh(c)
    report = "SELECT sum(n), length(hex(zeroblob(1000000 + max(n)))) FROM big WHERE id <= 30000"
    delete = "DELETE FROM big WHERE id = 9"
    for sqls, is_repeated in ((report, LOG), False), ((LOG, report), False), ((delete, report), True):
        s = parallel(c).run("BEGIN", *sqls)
        at_once(c, c.ok, "UPDATE big SET n = 1 - n WHERE id = %d" % ROWS)
        before = total(c, "write_trials_total")
        s.run("COMMIT")
        assert (total(c, "write_trials_total") > before) == is_repeated


@scenario(replicas=0, settings=IMPATIENT)
def commit_notices_a_write_that_has_passed_a_long_read(c):
    fresh(c)
    c.ok("CREATE VIEW v AS SELECT n FROM big")
    report = "SELECT sum(n) FROM v"
    for factor, sqls in enumerate(((report, LOG), (LOG, report)), 2):
        for write in ("UPDATE big SET n = n + 1 WHERE id = 20000", "INSERT INTO big(n) VALUES (1)",
                      "DROP VIEW v; CREATE VIEW v AS SELECT %d * n AS n FROM big" % factor):
            s = parallel(c).run("BEGIN", *sqls)
            c.ok(write)
            with fails("SQLITE_BUSY", "sum"):
                s.run("COMMIT")


@scenario(shared=True, tsan=True, timeout_s=180)
def a_large_transaction_blocks_only_its_table_and_is_not_evicted(c):
    fresh(c)
    turns, s = total(c, "write_turns_total"), parallel(c).run("BEGIN")
    for _ in range(6):
        run_many(s, LOG, 500)
    s.run(FILL, FILL)
    replays = total(c, "transaction_replays_total")
    assert total(c, "transaction_connections") == 0
    assert_others_pass(c)
    reader = parallel(c).run("BEGIN")
    count = waiting(c, reader.value, "SELECT count(*) FROM log")
    s.run(FILL, "SAVEPOINT s", FILL, "ROLLBACK TO s", "COMMIT")
    assert count.result() == 3000 + 3 * ROWS
    reader.run("COMMIT")
    assert (total(c, "write_turns_total"), total(c, "transaction_replays_total")) == (turns, replays)


@scenario(replicas=0, settings=IMPATIENT, timeout_s=180)
def a_poller_of_the_write_lock_causes_only_a_few_replays(c):
    fresh(c)
    s = parallel(c).run("BEGIN")
    for _ in range(3):
        run_many(s, "UPDATE small SET n = n + 1 WHERE id = 2", 700)
    for row in range(1, 31):
        parallel(c).run("BEGIN EXCLUSIVE", LOG, "COMMIT")
        assert s.value("SELECT n FROM big WHERE id = ?", row) == 1
    s.run("COMMIT")
    assert total(c, "transaction_replays_total") < 20 and total(c, "write_turns_total") == 30


@scenario(shared=True, timeout_s=180)
def a_transaction_beyond_the_memory_bound_takes_the_write_lock(c):
    fresh(c)
    turns, s = total(c, "write_turns_total"), parallel(c).run("BEGIN")
    for _ in range(200):
        s.run("INSERT INTO log(n) VALUES (length(randomblob(1040000)))")
    s.run("COMMIT")
    assert c.query("SELECT count(*) FROM log").value == 200 and total(c, "write_turns_total") == turns + 1


@scenario(shared=True)
def the_replay_does_not_count_against_the_time_limit_of_commit(c):
    fresh(c)
    s = parallel(c).run("BEGIN", *[SLOW_WRITE] * 3)
    s.headers["Grizzly-Timeout-Ms"] = "300"
    s.run("COMMIT")
    assert c.query("SELECT count(*) FROM log").value == 3


def fill_until_private(c, s, table):
    """Returns the number of rows."""
    turns = total(c, "write_turns_total")
    for batches in itertools.count(1):
        run_many(s, "INSERT INTO %s VALUES (random())" % table, 100)
        if total(c, "write_turns_total") > turns:
            return 100 * batches


@scenario(replicas=1, settings=IMPATIENT, tsan=True)
def a_transaction_that_fills_new_tables_gives_the_write_lock_back(c):
    fresh(c)
    create = ("BEGIN", "DROP TABLE IF EXISTS frame", "CREATE TABLE frame(n)", "CREATE INDEX by_n ON frame(n)")
    for last in "SELECT name FROM sqlite_master", SMALL, "SELECT n FROM small FOR UPDATE":
        s = parallel(c, c.replicas()[0]).run(*create)
        rows = fill_until_private(c, s, "frame")
        assert_others_pass(c)
        seen = s.run("INSERT INTO frame VALUES (0)").rows("SELECT count(*), max(n) FROM frame")
        s.run(last, "COMMIT")
        assert s.rows("SELECT count(*), max(n) FROM frame") == seen and seen[0][0] == rows + 1
    fill_until_private(c, s.run("BEGIN", "CREATE TABLE rival(n)"), "rival")
    c.ok("CREATE TABLE rival(n)")
    with fails("SQLITE_BUSY"):
        s.run("COMMIT")
    c.check_integrity()


@scenario(replicas=0, settings=IMPATIENT)
def a_rollback_enforces_foreign_keys_again_after_the_write_lock_was_given_back(c):
    c.ok("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(parent REFERENCES parent)")
    s = parallel(c).run("BEGIN", "PRAGMA foreign_keys = OFF", "PRAGMA defer_foreign_keys = ON", "CREATE TABLE frame(n)")
    fill_until_private(c, s, "frame")
    s.run("ROLLBACK", "BEGIN")
    with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
        s.run("INSERT INTO child VALUES (1)")


@scenario(replicas=0, settings={"query": {"turn_ms": 10}})
def a_migration_that_uses_old_tables_keeps_the_write_lock(c):
    fresh(c)
    for sql in (SMALL, "SELECT 1 FROM new, small", "CREATE TABLE child(n REFERENCES small)",
                "CREATE INDEX by_n ON small(n)", "CREATE TABLE IF NOT EXISTS small(n)", "CREATE TEMP TABLE t(n)"):
        turns, s = total(c, "write_turns_total"), parallel(c).run("BEGIN", "CREATE TABLE new(n)", sql)
        run_many(s, "INSERT INTO new VALUES (1)", 900)
        assert total(c, "write_turns_total") == turns
        s.run("ROLLBACK")
