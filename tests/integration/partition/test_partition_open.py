"""Open transactions in a group: how many log records and replays they cost, and what they may see."""
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of, transaction
from support.metrics import metrics

SCHEMA = """
CREATE TABLE a(k INT, i INT, n INT CHECK (n >= 0), PRIMARY KEY (k, i)); ALTER TABLE a PARTITION BY (k);
CREATE TABLE generated(id INTEGER PRIMARY KEY, k INT); ALTER TABLE generated PARTITION BY (k);
CREATE TABLE parent(id INTEGER PRIMARY KEY);
CREATE TABLE child(id INT REFERENCES parent DEFERRABLE INITIALLY DEFERRED)
"""
READ, ADD = "SELECT n FROM a WHERE k = %d AND i = 0", "UPDATE a SET n = n + 1 WHERE k = %d AND i = 0"
LONG = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 9000) SELECT count(*) FROM c"


def start(ctx, **query):
    """The group, two keys of partition 1, and one of partition 2."""
    g = Group(ctx, 2, settings={"query": {"turn_ms": 60000, **query}})
    g.ok(SCHEMA)
    keys = g.keys_of(1, "a", "k", 2) + g.keys_of(2, "a", "k")
    for key in keys:
        g.ok("INSERT INTO a VALUES (?, 0, 0)", [key])
    return (g, *keys)


def kept(g):
    return sum(metrics(g[1])["grizzly_transaction_connections"].values())


def check_cost(g, at, sqls, records, replays=0):
    """Counts in partition 1. A stalled machine may lose a lock or a connection, so the best of some tries counts."""
    def counts():
        g.wait_unlocked()
        return g.ok("SELECT 1")["lsn"], sum(metrics(g[1])["grizzly_transaction_replays_total"].values())

    for _ in range(4):
        before, s = counts(), open_stream(g[at])
        for sql in sqls:
            result, = s.pipeline(execute(sql) if isinstance(sql, str) else sql)
            assert result["type"] == "ok" or "UNIQUE" in result["error"]["message"], result
        s.run("COMMIT")
        cost = [b - a for a, b in zip(before, counts())]
        drops_outcomes = g.query("SELECT time_us FROM _grizzly_horizon").value > 0  # after a minute; it writes too
        if drops_outcomes or (cost[0] <= records and cost[1] <= replays):
            return
    raise AssertionError("%s records and replays for %.200s" % (cost, sqls))


def chain(*sqls):
    """A batch that stops at the first error."""
    return {"type": "batch", "batch": {"steps": transaction(*sqls[1:], begin=sqls[0])["batch"]["steps"][:-2]}}


@scenario(start=False, timeout_s=180)
def only_locks_and_the_commit_are_replicated(ctx):
    g, key, other, _ = start(ctx)
    mixed = [READ % key, ADD % key, "SAVEPOINT s", ADD % key, "INSERT INTO a VALUES (%d, 0, 0)" % key,
             "ROLLBACK TO s", "RELEASE s"] * 3
    for at in (1, 2):
        for kind, records in [("IMMEDIATE", 2), ("DEFERRED", 3), ("CONCURRENT", 1), ("EXCLUSIVE", 3)]:
            check_cost(g, at, ["BEGIN " + kind] + mixed, records)
    check_cost(g, 2, ["BEGIN CONCURRENT", READ % key, READ % key], 0)
    check_cost(g, 2, ["BEGIN IMMEDIATE", ADD % key, ADD % other, ADD % key], 3)
    check_cost(g, 1, ["BEGIN IMMEDIATE"] + ["INSERT INTO parent VALUES (NULL)"] * 9, 2)
    check_cost(g, 2, ["BEGIN CONCURRENT"] + ["INSERT INTO generated(k) VALUES (%d)" % key] * 9, 2)
    check_cost(g, 1, ["BEGIN EXCLUSIVE"] + [ADD % key, "SELECT sum(n) FROM a"] * 4, 2)
    check_cost(g, 1, ["BEGIN IMMEDIATE"] + [ADD % key, LONG] * 3, 2, replays=1)
    check_cost(g, 1, ["BEGIN", "CREATE TABLE IF NOT EXISTS new(x)"] + ["INSERT INTO new VALUES (1)"] * 9, 2)
    s = open_stream(g[2]).run("BEGIN", "ALTER TABLE new ADD y", "CREATE TEMP TABLE t(x)")
    g[1].wait(lambda: kept(g) == 0, 30, "the earlier transactions to leave the pool")
    g[1].wait(lambda: s.run("INSERT INTO t SELECT y FROM new") and kept(g) == 1, 30, "a private connection after DDL")
    s.run("INSERT INTO new VALUES (1, 2)", "COMMIT")
    many = ["REPLACE INTO a VALUES (%d, 1, 0)" % k for k in range(300)]
    for request in (chain(*many), {"type": "sequence", "sql": ";".join(many)}):
        check_cost(g, 2, ["BEGIN IMMEDIATE", request], 3)
    assert g.query("SELECT count(*) FROM a WHERE i = 1").value == 300
    large = ["REPLACE INTO a VALUES (%d, %d, zeroblob(4000000))" % (key, i) for i in range(2, 10)]
    check_cost(g, 1, ["BEGIN CONCURRENT", *large, READ % key, "ROLLBACK", "BEGIN"], 0, replays=1)
    for i in range(40):
        open_stream(g[1]).run("BEGIN CONCURRENT", "INSERT INTO a VALUES (%d, %d, 0)" % (key, 100 + i))
    assert kept(g) <= 32


@scenario(start=False)
def a_transaction_on_ordinary_tables_leaves_the_clocks_alone(ctx):
    """So the snapshot of the next one needs no record in the other partition."""
    def clocks():
        return [g.query("SELECT clock FROM _grizzly_group", at=at).value for at in (1, 2)]

    g, key, _, far = start(ctx)
    g.ok(ADD % key + ";" + ADD % far)
    g.ok("SELECT sum(n) FROM a")  # Its snapshot makes the clocks equal.
    before = clocks()
    for count, at in enumerate((1, 2, 1)):
        s = open_stream(g[at]).run("BEGIN")
        assert s.value("SELECT count(*) FROM parent") == count
        s.run("INSERT INTO parent VALUES (NULL)", "COMMIT")
    assert clocks() == before
    open_stream(g[1]).run("BEGIN", "INSERT INTO parent VALUES (NULL)", ADD % key, "COMMIT")
    assert clocks()[0] > before[0]


@scenario(start=False, timeout_s=180)
def generated_ids_need_the_earlier_statements_only_after_an_import(ctx):
    def sent():
        counters = metrics(g[1])
        return [sum(counters["grizzly_%s_total" % name].values())
                for name in ("partition_statements", "transaction_evictions")]

    g, key, _, far = start(ctx)
    insert = "INSERT INTO generated(k) VALUES (%d) RETURNING id"
    s = open_stream(g[1]).run("BEGIN CONCURRENT", *[ADD % key] * 10)
    before = sent()
    (first,), = s.rows(insert % key)
    statements, evictions = (now - earlier for now, earlier in zip(sent(), before))
    assert statements == 1 or evictions > 0  # A stalled machine may lose the connection.
    imported = first + 128 * 5000
    s.run("INSERT INTO generated AS grizzly_import VALUES (%d, %d)" % (imported, far))
    (last,), = s.rows(insert % key)
    s.run("COMMIT")
    assert g.ok("SELECT id FROM generated ORDER BY id")["rows"] == [[first], [imported], [last]]


def check_new_locks(g, key, other, far):
    """A key that is locked later shows the writes that are newer than the transaction's snapshot."""
    for write in (ADD % other, ADD % far + ";" + ADD % other, ADD % other + ";" + ADD % far):
        s = open_stream(g[2]).run("BEGIN IMMEDIATE", ADD % key)
        g.ok(write)
        assert g.query(READ % other).value == s.value(READ % other)
        assert s.value("SELECT sum(n) FROM a") == g.query("SELECT sum(n) FROM a").value + 1
        s.run("COMMIT")


def check_parallel(g, key, far):
    n = g.query(READ % key).value
    for _ in range(3):
        open_stream(g[2]).run("BEGIN CONCURRENT", ADD % key, LONG, ADD % far,
                              "INSERT INTO generated(k) VALUES (%d)" % key, "COMMIT")
    assert g.query(READ % key).value == n + 3 and g.query("SELECT count(DISTINCT id) FROM generated").value == 3
    s = open_stream(g[2]).run("BEGIN CONCURRENT", READ % key, READ % far, ADD % key, "SELECT sum(n) FROM a", "COMMIT")
    s.run("BEGIN CONCURRENT", "SELECT random() FROM a WHERE k = %d" % key, READ % far, "COMMIT")


def check_errors(g, key, far, kind):
    s = open_stream(g[2]).run("BEGIN " + kind)
    n = s.value(READ % far)
    sqls = [ADD % far, "INSERT INTO a VALUES (%d, 0, 0)" % key, ADD % far, "DELETE FROM none", "UPDATE a SET n = -n",
            READ % far]
    results = s.pipeline(*map(execute, sqls))
    assert [r["type"] for r in results] == ["ok", "error", "ok", "error", "error", "ok"], results
    assert rows_of(results[-1]["response"]["result"]) == [(n + 2,)]
    assert [r is not None for r in s.ask(chain(*sqls))["result"]["step_results"]] == [True] + [False] * 5
    results = s.pipeline(execute(sqls[1]), execute("INSERT INTO generated(k) VALUES (%d)" % key))
    assert results[0]["error"]["code"] == "SQLITE_CONSTRAINT" and results[1]["type"] == "ok", results
    s.run("PRAGMA foreign_keys=OFF", ADD % key, "SAVEPOINT s", "PRAGMA foreign_keys=ON", "INSERT INTO child VALUES (1)")
    with fails("SQLITE_CONSTRAINT"):
        s.run("COMMIT")
    s.run("ROLLBACK TO s", "COMMIT")
    assert g.query(READ % far).value == n + 3


def check_last_request(g, key, far):
    """Statements and COMMIT in one request have the results that they would have alone."""
    def end(*sqls):
        s = open_stream(g[2]).run("BEGIN CONCURRENT", READ % key)
        *results, state = s.pipeline(*map(execute, [ADD % far, *sqls, "COMMIT"]), {"type": "get_autocommit"})
        s.pipeline(execute("ROLLBACK"))
        return [r["error"]["code"] if "error" in r else rows_of(r["response"]["result"]) for r in results] + [
            state["response"]["is_autocommit"], g.query(READ % far).value - n]

    n = g.query(READ % far).value
    assert end(ADD % key, READ % far) == [[], [], [(n + 1,)], [], True, 1]
    assert end("INSERT INTO a VALUES (%d, 0, 0)" % key, ADD % far) == [[], "SQLITE_CONSTRAINT", [], [], True, 3]
    assert end("DELETE FROM none") == [[], "SQLITE_ERROR", [], True, 4]
    assert end("INSERT INTO child VALUES (7)") == [[], [], "SQLITE_CONSTRAINT", False, 4]


def check_same_plans(g):
    """The private connection and the writer must agree, or COMMIT would report a conflict."""
    g.ok("CREATE TABLE p(a, b, n); CREATE INDEX pa ON p(a, n); CREATE INDEX pb ON p(b, n DESC); ANALYZE")
    g.ok("INSERT INTO p VALUES (1, 1, 1), " + ", ".join("(%d, 1, 2)" % a for a in range(1, 300)))
    s, unordered = open_stream(g[1]), "SELECT * FROM p WHERE a = 1 AND b = 1"
    for before in ([], ["BEGIN", "ANALYZE", "ROLLBACK"], ["ANALYZE"]):
        s.run(*before, "BEGIN IMMEDIATE", unordered, "COMMIT")
    s.run("BEGIN IMMEDIATE", unordered, "PRAGMA data_version", unordered, "COMMIT")


def check_results(g, key, other, far):
    check_same_plans(g)
    check_last_request(g, key, far)
    check_new_locks(g, key, other, far)
    check_parallel(g, key, far)
    for kind in ("IMMEDIATE", "CONCURRENT"):
        check_errors(g, key, far, kind)


@scenario(start=False, timeout_s=120)
def kept_connections_give_serializable_results(ctx):
    check_results(*start(ctx))


@scenario(start=False, timeout_s=120)
def evictions_change_no_result(ctx):
    check_results(*start(ctx, transaction_connections=0))


@scenario(start=False)
def a_text_must_have_exactly_one_statement(ctx):
    """The worker leaves these texts to the transaction, because they exceed its budget."""
    g, key, _, _ = start(ctx, inline_ops=1000)
    comment = "/*%s*/" % (" " * 70000)
    for sql, code in ((comment + "SELECT 1; " + ADD % key, "SQL_MANY_STATEMENTS"),
                      (comment, "SQL_NO_STATEMENT")):
        s = open_stream(g[1]).run("BEGIN CONCURRENT", "INSERT INTO a VALUES (%d, 1, 0)" % key)
        refused, _ = s.pipeline(execute(sql), execute(ADD % key))
        assert refused["type"] == "error" and refused["error"]["code"] == code, refused
        assert s.value(READ % key) == 1
        s.run("ROLLBACK")


@scenario(start=False)
def the_first_use_of_an_rtree_is_no_conflict(ctx):
    """Only the transaction's connection opens the R*Tree, which then prepares INSERTs for its shadow tables."""
    g, *_ = start(ctx)
    for i, sql in enumerate(("DELETE FROM %s WHERE low <= 6", "UPDATE %s SET low = 7 WHERE low <= 6")):
        table = "box%d" % i
        g.ok("CREATE VIRTUAL TABLE {0} USING rtree(id, low, high); INSERT INTO {0} VALUES (6, 6, 9)".format(table))
        open_stream(g[1], None, "/parallel/v3").run("BEGIN", sql % table, "COMMIT")
        assert g.query("SELECT count(*) FROM %s WHERE low = 6" % table).value == 0
