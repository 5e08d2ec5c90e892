"""Generated keys, sqlite_sequence, and the other side effects of an adopted write."""
import contextlib
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor

from support.claims import parallel, read_committed, waiting
from support.harness import scenario
from support.hrana import open_stream
from support.long_writes import has_outcomes, outcomes, start

COLUMNS = "(id INTEGER PRIMARY KEY AUTOINCREMENT, v)"
SCHEMA = f"""CREATE TABLE t{COLUMNS}; CREATE TABLE other{COLUMNS}; CREATE TABLE source(v); CREATE TABLE gate(v);
    CREATE TRIGGER copies AFTER INSERT ON source BEGIN INSERT INTO t(v) VALUES (new.v); END"""
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) SELECT i FROM n"
INSERT = "INSERT INTO t(v) VALUES ('short') RETURNING id"
SEQUENCES = "SELECT rowid, name, seq FROM sqlite_sequence"
LEVELS = {"parallel": [parallel], "read_committed": [read_committed]}


def start_site(ctx, percent=100, **options):
    c = start(ctx, percent, **options)
    c.ok(SCHEMA)
    return c


def rows(c, sql):
    return [list(row) for row in open_stream(c).rows(sql)]


@contextlib.contextmanager
def before_adoption(c, sql):
    """The block runs between the private run of the SQL and its adoption."""
    reader = parallel(c).run("BEGIN", "SELECT * FROM gate")
    write = waiting(c, c.ok, sql + "; INSERT INTO gate VALUES (1)")
    yield
    reader.run("COMMIT")
    write.result()


@scenario(start=False)
def the_sequences_equal_those_of_sqlite(ctx):
    c, plain = start_site(ctx), sqlite3.connect(":memory:")
    plain.executescript(SCHEMA)
    insert_other = "INSERT INTO other(v) VALUES (1)"
    odd_rows = "INSERT INTO sqlite_sequence SELECT 'unused ' || i, 1.5 FROM (%s)" % (NUMBERS % 600)
    for long, beside, refusals in (
            ("INSERT INTO t(v) " + NUMBERS % 50, insert_other, 0),
            ("INSERT INTO source " + NUMBERS % 50, odd_rows, 0),
            ("INSERT INTO t(v) VALUES (1)", "UPDATE sqlite_sequence SET seq = '500' WHERE name = 't'", 1),
            ("INSERT INTO t(id) VALUES (200)", "DELETE FROM sqlite_sequence WHERE name = 't'", 1)):
        with has_outcomes(c, adopted=2, **({"shared_table": 1} if refusals else {})), before_adoption(c, long):
            c.ok(beside)
        plain.executescript(beside + ";" + long)
        for check in SEQUENCES, "SELECT * FROM t":
            assert rows(c, check) == [list(row) for row in plain.execute(check)], long


@scenario(start=False)
def a_read_of_the_sequences_through_a_dropped_view_is_validated(ctx):
    c = start_site(ctx)
    c.ok("INSERT INTO other(v) VALUES (1); CREATE VIEW counters AS SELECT * FROM sqlite_sequence")
    with before_adoption(c, "INSERT INTO t(v) SELECT seq FROM counters WHERE name = 'other'; DROP VIEW counters"):
        c.ok("INSERT INTO other(v) VALUES (2)")
    assert rows(c, "SELECT v FROM t") == [[2]]


@scenario(start=False)
def a_stream_with_a_temporary_view_may_read_the_sequences(ctx):
    c = start_site(ctx)
    c.ok("INSERT INTO other(v) VALUES (1)")
    s = open_stream(c).run("CREATE TEMP VIEW counters AS SELECT * FROM sqlite_sequence")
    reader = parallel(c).run("BEGIN", "SELECT * FROM gate")
    write = waiting(c, s.run, "INSERT INTO gate SELECT seq FROM counters WHERE name = 'other'")
    c.ok("INSERT INTO other(v) VALUES (2)")
    reader.run("COMMIT")
    write.result()
    assert rows(c, "SELECT v FROM gate") == [[2]]


@scenario(start=False)
def the_writer_can_rank_after_an_adopted_change_of_that_option(ctx):
    c = start_site(ctx, 0)
    search = "INSERT INTO gate SELECT rank FROM f('w1')"
    c.ok("CREATE VIRTUAL TABLE f USING fts5(a, b); INSERT INTO f VALUES ('w1', 'w2');" + search)
    with has_outcomes(c, adopted=1):
        c.ok("SELECT count(*) FROM (%s); INSERT INTO f(f, rank) VALUES ('rank', 'bm25(2,5)')" % (NUMBERS % 1500000))
    c.ok(search)
    assert rows(c, "SELECT count(DISTINCT v) FROM gate") == [[2]]


@scenario(start=False)
def ddl_leaves_the_sequences_of_sqlite(ctx):
    c, plain = start_site(ctx), sqlite3.connect(":memory:")
    plain.executescript(SCHEMA)

    def compare(sql):
        c.ok(sql)
        plain.executescript(sql)
        assert rows(c, SEQUENCES) == [list(row) for row in plain.execute(SEQUENCES)]
        c.check_integrity()

    with has_outcomes(c, adopted=3):
        compare(f"CREATE TABLE new{COLUMNS}; INSERT INTO new VALUES (7, 7); INSERT INTO other VALUES (9, 9)")
        compare("ALTER TABLE other RENAME TO renamed")
        compare("DROP TABLE new")
    names = ["table_%d_%s" % (i, "x" * 400) for i in range(25)]  # Their rows split the page of sqlite_sequence.
    compare(";".join(f"CREATE TABLE {name}{COLUMNS}; INSERT INTO {name} DEFAULT VALUES" for name in names))
    compare(";".join("DROP TABLE " + name for name in names))


@scenario(start=False, tsan=True, cases=LEVELS)
def transactions_before_and_after_a_private_run_keep_their_keys(ctx, level):
    c = start_site(ctx)
    before, between, after = (level(c).run("BEGIN", "SELECT * FROM other WHERE id = %d" % i) for i in range(3))
    assert before.value(INSERT) == 1
    with has_outcomes(c, adopted=1), before_adoption(c, "INSERT INTO t(v) " + NUMBERS % 50):
        assert between.value(INSERT) == 52
    with has_outcomes(c, adopted=1):
        c.ok("INSERT INTO t(v) VALUES (1); INSERT INTO source " + NUMBERS % 7)
    assert after.value(INSERT) == 61
    for s in before, between, after:
        s.run("COMMIT")
    assert rows(c, "SELECT count(*), max(id) FROM t") == [[61, 61]]


@scenario(start=False)
def a_commit_in_place_raises_the_counter_and_a_failed_run_does_not(ctx):
    c = start_site(ctx)
    older = parallel(c).run("BEGIN", "SELECT * FROM other")
    assert c.query("INSERT INTO t(v) %s; INSERT INTO t(id) VALUES (1)" % (NUMBERS % 5000)).code == "CONSTRAINT"
    with has_outcomes(c, adopted=1):
        parallel(c).run("BEGIN", "INSERT INTO source " + NUMBERS % 20, "COMMIT")
    assert older.value(INSERT) == 21
    older.run("COMMIT")


@scenario(start=False, tsan=True, cases=LEVELS)
def transactions_insert_during_a_private_run(ctx, level):
    c, count, stop = start_site(ctx, 0), 200000, threading.Event()

    def insert(s):
        key = s.run("BEGIN").value(INSERT)
        s.run("COMMIT")
        return key

    def keep_inserting(pause_s):
        s = level(c)
        while not stop.wait(pause_s):
            keys.append(insert(s))

    keys = [insert(level(c))]
    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(keep_inserting, pause_s) for pause_s in (0.001, 0.02, 0.05, 0.1)]
        try:
            c.ok("INSERT INTO t(v) " + NUMBERS % count)
        finally:
            stop.set()
    for writer in writers:
        writer.result()
    assert [key for key, in rows(c, "SELECT id FROM t WHERE v = 'short'")] == sorted(keys)
    assert rows(c, "SELECT count(*) FROM t") == [[count + len(keys)]]
    assert outcomes(c)["adopted"] > 0 and outcomes(c)["reserved_rowid"] == 0, outcomes(c)


@scenario(start=False)
def a_run_leaves_the_gap_after_a_failover(ctx):
    c = start_site(ctx, replicas=2)
    c.kill(c.master())
    c.wait(lambda: c.query("INSERT INTO other(v) VALUES (1)").ok, 30, "a new master")
    s = parallel(c)
    with has_outcomes(c, adopted=1):
        key = s.value(INSERT)
    has_gap = s.run("BEGIN").value("INSERT INTO other(v) VALUES (1) RETURNING id") > 1000  # It lasts only 10 s.
    assert key > 1000 or not has_gap


@scenario(start=False)
def a_preempted_insert_leaves_no_gap(ctx):
    c = start_site(ctx, 0)
    parallel(c).run("BEGIN", INSERT, "COMMIT")
    with has_outcomes(c, adopted=1):
        c.ok("INSERT INTO t(v) %s WHERE i %% 500 = 0" % (NUMBERS % 2000000))
    assert rows(c, "SELECT count(*), max(id) FROM t") == [[4001, 4001]]


@scenario(start=False)
def the_writer_keeps_its_records_of_adopted_ddl(ctx):
    c = start_site(ctx)
    with has_outcomes(c, adopted=3):
        c.ok("CREATE TABLE child(id REFERENCES other ON DELETE CASCADE); CREATE INDEX rounded ON t(round(v, 2));"
             "INSERT INTO other VALUES (1, 1); INSERT INTO child VALUES (1); CREATE TABLE new" + COLUMNS)
        c.ok("INSERT INTO new SELECT * FROM other")
        c.ok("DROP TABLE other; ALTER TABLE new RENAME TO other")
    assert rows(c, "SELECT * FROM child") == [[1]]
    assert rows(c, "SELECT count(libraries) FROM _grizzly_libraries WHERE name = 'rounded'") == [[1]]
