"""An error in an open transaction is a result: the transaction commits only while its statement would still fail."""
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream

SCHEMA = """
CREATE TABLE hall(id INTEGER PRIMARY KEY); ALTER TABLE hall COPY TO ALL PARTITIONS; INSERT INTO hall VALUES (1);
CREATE TABLE seat(k INT PRIMARY KEY, v TEXT NOT NULL, hall INT DEFAULT 1 REFERENCES hall);
CREATE TABLE guest(k INT PRIMARY KEY REFERENCES seat DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE wait(k INT PRIMARY KEY);
ALTER TABLE seat PARTITION BY (k); ALTER TABLE guest PARTITION BY (k); ALTER TABLE wait PARTITION BY (k)
"""
KINDS = ["IMMEDIATE", "DEFERRED", "CONCURRENT", "EXCLUSIVE"]
# Each statement fails as long as the seat {taken} exists. The seat {free} would be in another partition.
STATEMENTS = [
    ("SQLITE_CONSTRAINT", "INSERT INTO seat(k, v) VALUES ({free}, 'x'), ({taken}, 'x')"),
    ("SQLITE_ERROR", "SELECT json(v) FROM seat WHERE k = {taken}"),
    ("SQLITE_ERROR", "SELECT json(max(v)) FROM seat"),
    ("SQLITE_ERROR", "INSERT INTO wait SELECT json(v) FROM seat"),
    ("SQLITE_ERROR", "SELECT json(v) FROM seat"),
    ("SQLITE_CONSTRAINT", "INSERT INTO seat(k, v) VALUES ({taken}, 'x')"),
    ("SQLITE_CONSTRAINT", "INSERT INTO seat(k, v) SELECT {free}, NULL FROM seat"),
    ("SQLITE_CONSTRAINT", "UPDATE seat SET v = NULL"),
    ("SQLITE_CONSTRAINT", "DELETE FROM hall"),
    ("SQLITE_ERROR", "CREATE INDEX parsed ON seat(json(v))"),
    ("SQLITE_ERROR", "CREATE TABLE parsed AS SELECT json(v) FROM seat"),
    ("SQLITE_TOOBIG", "UPDATE seat SET v = zeroblob(length(v) << 32) WHERE k = {taken}"),
    ("SQLITE_TOOBIG", "SELECT zeroblob(length(v) << 32) FROM seat WHERE k = {taken}"),
]
TAKE = "INSERT OR IGNORE INTO seat(k, v) VALUES (?, 'x')"


def start(ctx, **query):
    g = Group(ctx, 2, settings={"query": {"turn_ms": 100 * ctx.slow, **query}})
    g.ok(SCHEMA)
    return g, g.keys_of(1, "seat", "k")[0], g.keys_of(2, "seat", "k")[0]


def check_statement(g, free, taken, kind, code, sql):
    """Another client's write takes the locks away. The first one changes nothing."""
    def fail_before(write):
        s = open_stream(g[1]).run("BEGIN " + kind)
        with fails(code):
            s.run(sql.format(free=free, taken=taken))
        g.ok(write)
        s.run("INSERT INTO wait VALUES (%d)" % taken, "COMMIT")

    g.ok(TAKE, [taken])
    fail_before("UPDATE seat SET v = v")
    assert g.query("SELECT k, (SELECT count(*) FROM hall) FROM seat").rows == [[taken, 1]]
    assert g.ok("DELETE FROM wait")["rows_affected"] == 1
    with fails("SQLITE_BUSY"):
        fail_before("DELETE FROM seat")


def check_commit(g, key, kind):
    """A COMMIT that fails shows that a parent is missing."""
    def fail_to_commit(*sqls):
        s = open_stream(g[1]).run("BEGIN " + kind, *sqls, "INSERT INTO guest VALUES (%d)" % key)
        with fails("SQLITE_CONSTRAINT"):
            s.run("COMMIT")
        return s

    ending = ["DELETE FROM guest WHERE k = %d" % key, "REPLACE INTO wait VALUES (%d)" % key, "COMMIT"]
    fail_to_commit().run(*ending)
    fail_to_commit("SAVEPOINT s").run(*ending)
    s = fail_to_commit()
    g.ok(TAKE, [key])
    with fails("SQLITE_BUSY"):
        s.run(*ending)
    g.ok("DELETE FROM seat; DELETE FROM wait")


@scenario(start=False, timeout_s=120)
def a_transaction_cannot_act_on_an_outdated_error(ctx):
    g, free, taken = start(ctx)
    for kind, statement in zip(KINDS, STATEMENTS):
        check_statement(g, free, taken, kind, *statement)
    check_commit(g, taken, "CONCURRENT")

    s = open_stream(g[1]).run("BEGIN IMMEDIATE")
    with fails("SQLITE_ERROR", "no such table"):
        s.run("SELECT * FROM late")
    g.ok("CREATE TABLE late(n)")
    with fails("SQLITE_BUSY"):
        s.run("INSERT INTO wait VALUES (1)", "COMMIT")


@scenario(start=False, timeout_s=300, long=True)
def every_error_is_verified_after_every_begin(ctx):
    g, free, taken = start(ctx)
    g.ok("START FEED ON ALL PARTITIONS")
    for kind in KINDS:
        for statement in STATEMENTS:
            check_statement(g, free, taken, kind, *statement)
        check_commit(g, taken, kind)
        free, taken = taken, free


@scenario(start=False)
def a_failed_read_belongs_to_the_snapshot(ctx):
    g, free, taken = start(ctx, result_rows_max=100)
    for code, sql in (STATEMENTS[2], ("SQLITE_TOOBIG", "SELECT 1 FROM seat, generate_series(1, 101)")):
        check_statement(g, free, taken, "DEFERRED", code, sql)
        g.ok(TAKE, [taken])
        s = open_stream(g[1]).run("BEGIN READONLY")
        with fails(code):
            s.run(sql)
        g.ok("DELETE FROM seat")
        assert s.rows("SELECT k FROM seat") == [(taken,)]

    s = open_stream(g[1]).run("BEGIN")
    for sql in "SELECT * FROM none", "SELECT none FROM seat", "SELECT FROM seat":
        with fails("SQLITE_ERROR"):
            s.run(sql)
    s.run("INSERT INTO wait VALUES (1)", "COMMIT")


@scenario(start=False)
def a_replay_draws_the_same_random_numbers(ctx):
    """A COMMIT that fails loses the locks, so the router reads the rows of the INSERT again."""
    g, here, there = start(ctx, turn_ms=60000)
    g.ok("INSERT INTO seat(k, v) VALUES (?, 'x'), (?, 'x')", [here, there])
    general = "SELECT random() FROM seat a, seat b"
    assert g.explain(general)[0][0] == "general"
    for select, count in ((general, 4), (general, 4), ("SELECT random() FROM seat", 2)):
        s = open_stream(g[2]).run("BEGIN IMMEDIATE", "INSERT INTO guest VALUES (-1)")
        drawn = s.rows("INSERT INTO wait %s RETURNING k" % select)
        with fails("SQLITE_CONSTRAINT"):
            s.run("COMMIT")
        s.run("DELETE FROM guest WHERE k = -1", "COMMIT")
        assert len(drawn) == count and set(drawn) <= set(map(tuple, g.query("SELECT k FROM wait").rows))
    assert g.query("SELECT count(*) FROM wait").value == 10


@scenario(start=False, timeout_s=120)
def a_commit_with_an_unknown_outcome_cannot_be_cancelled(ctx):
    g, here, there = start(ctx, turn_ms=60000)
    s = open_stream(g[1]).run("BEGIN IMMEDIATE", *("INSERT INTO wait VALUES (%d)" % k for k in (there, here)))
    (query_id, *_), = g[1].wait(lambda: [r for r in g.query("SHOW QUERIES").rows if r[0]], 30, "the transaction")
    decider = g[2].pid("node1")  # It has the first key.
    frozen = [g[2].freeze("supervisor"), g[2].freeze_pid(decider)]
    s.headers["Grizzly-Timeout-Ms"] = "3000"
    _, commit = s.pipeline(execute("SELECT 1"), execute("COMMIT"))
    assert commit["error"]["outcome"] == "unknown"
    for pid in reversed(frozen):
        g[2].thaw(pid)
    g.query("CANCEL QUERY '%s'" % query_id).must_fail(404, "NOT_FOUND")
    with fails("SQLITE_ERROR", "no transaction is active"):  # It must not say "undone".
        s.run("COMMIT")
