"""A result depends neither on how a call is spelled, nor on where it is, nor on names that resemble keywords."""
import json
import sqlite3

from support.claims import PATIENT, parallel
from support.group import Group, address
from support.harness import scenario
from support.hrana import open_stream, transaction

CLAIMS = {"query": dict(PATIENT, timeout_ms=10000)}
COUNTERS = ["changes()", '"changes"()', "CHANGES(\n)", "[total_changes] /* c */ ()", "`last_insert_rowid`()"]
PARENTS = "INSERT INTO parent VALUES (NULL), (NULL), (NULL)"
# The DDL that hides a call, and a statement that stores its value.
HIDDEN = [
    ("CREATE TABLE child(k INT, v)", "INSERT INTO child VALUES (1, {call})"),
    ("CREATE TABLE child(k INT, v DEFAULT ({call}))", "INSERT INTO child(k) VALUES (1)"),
    ("CREATE TABLE child(k INT, v); DROP VIEW IF EXISTS w; CREATE VIEW w(n) AS SELECT {call}",
     "INSERT INTO child SELECT 1, n FROM w"),
    ("CREATE TABLE child(k INT, v); CREATE TRIGGER on_child BEFORE INSERT ON child WHEN NEW.v IS NULL "
     "BEGIN INSERT INTO child VALUES (NEW.k, {call}); END", "INSERT INTO child(k) VALUES (1)"),
]


def run_both(stream, model, *sqls):
    for sql in sqls:
        assert stream.rows(sql) == model.execute(sql).fetchall(), sql


@scenario(start=False)
def counters_in_a_group_are_those_of_sqlite(ctx):
    g, model = Group(ctx), sqlite3.connect(":memory:", isolation_level=None)
    s = open_stream(g[2])
    run_both(s, model, "CREATE TABLE parent(id INTEGER PRIMARY KEY)")
    for call in COUNTERS:
        for ddl, write in HIDDEN:  # The same texts return, so no node may keep what it has found for an old schema.
            ddl, write = (sql.format(call=call) for sql in ("DROP TABLE IF EXISTS child;" + ddl, write))
            g.ok(ddl, at=2)
            model.executescript(ddl)
            run_both(s, model, PARENTS, write, "BEGIN", PARENTS, write, "COMMIT", "SELECT v FROM child ORDER BY v")


@scenario(start=False)
def reads_over_partitions_know_their_calls(ctx):
    g = Group(ctx, settings=CLAIMS)
    g.ok("""CREATE TABLE orders(id INTEGER PRIMARY KEY, rand INT, changes INT); ALTER TABLE orders PARTITION BY (id);
            CREATE TABLE log(n); CREATE VIEW dice AS SELECT id, "random"() FROM orders;
            CREATE VIEW counted(n) AS SELECT "changes"();
            INSERT INTO orders VALUES (1, 0, 0), (2, 0, 0), (3, 0, 0), (4, 0, 0)""")
    s = parallel(g[1])
    s.run("BEGIN", "SELECT * FROM dice ORDER BY id", "INSERT INTO log VALUES (1)", "COMMIT")
    s.run("BEGIN", "INSERT INTO log VALUES (2)", "SELECT sum(rand) FROM orders")
    g.ok("UPDATE orders SET changes = 1 WHERE id = 1")  # A key lock would block this.
    s.run("COMMIT", "INSERT INTO log VALUES (3), (4)")
    assert s.value("SELECT * FROM (SELECT count(*) FROM orders WHERE id <= (SELECT n FROM counted))") == 2


@scenario(start=False)
def random_values_from_a_source_that_all_partitions_have_commit(ctx):
    g = Group(ctx, settings=CLAIMS)
    g.ok("""CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id);
            CREATE TABLE copied(id INTEGER PRIMARY KEY); ALTER TABLE copied COPY TO ALL PARTITIONS;
            INSERT INTO copied VALUES (1); CREATE VIEW dice(n) AS SELECT random()""")
    for key, source in enumerate(["n FROM dice", "random() FROM copied", "random() FROM json_each('[1]')"]):
        s = parallel(g[2]).run("BEGIN")
        drawn = s.value("INSERT INTO t SELECT %d, %s RETURNING n" % (key, source))
        assert s.run("COMMIT").value("SELECT n FROM t WHERE id = ?", key) == drawn


@scenario(start=False)
def a_replay_under_key_locks_gets_the_values_of_a_default_and_a_view(ctx):
    def run(sql, value):
        result = s.run("BEGIN").ask({"type": "execute", "stmt": {"sql": sql, "replay": value}})["result"]
        s.run("ROLLBACK")
        return result

    g = Group(ctx)
    g.ok("CREATE TABLE t(n DEFAULT (random())); CREATE VIEW dice AS SELECT random(), julianday('now')")
    s = parallel(g[2])
    for sql in "INSERT INTO t DEFAULT VALUES RETURNING n", "SELECT * FROM dice":
        first = run(sql, True)
        assert run(sql, first["replay"])["rows"] == first["rows"]


@scenario(start=False)
def only_order_by_makes_the_order_of_rows_matter(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE orders(id INTEGER PRIMARY KEY, k INT, n INT); ALTER TABLE orders PARTITION BY (k);
            INSERT INTO orders(k, n) VALUES (1, 1), (1, 2), (2, 3)""")
    s = open_stream(g[1]).run("BEGIN CONCURRENT", "SELECT n FROM orders WHERE k = 1")
    g.ok("UPDATE orders SET n = 3 - n WHERE k = 1")
    assert s.value("SELECT n FROM orders WHERE k = 2") == 3
    s.run("COMMIT")


@scenario(start=False, cases={"at_a_replica": (False,), "in_a_group": (True,)})
def statements_with_remote_tables_get_the_counters_of_their_stream(ctx, is_group):
    far, model = ctx.cluster(replicas=0).start(), sqlite3.connect(":memory:", isolation_level=None)
    settings = {"remote": {"nodes": {address(far): {"token_file": far.data_dir + "/token"}}}}
    c = Group(ctx, settings=settings)[2] if is_group else ctx.cluster(replicas=1, settings=settings).start()
    s, remote = open_stream(c, None if is_group else c.replicas()[0]), address(far) + "@t"
    for run in far.ok, model.executescript:
        run("CREATE TABLE t AS SELECT 7 AS x")
    run_both(s, model, "CREATE TABLE parent(id INTEGER PRIMARY KEY)", "INSERT INTO parent VALUES (-20)",
             "CREATE TABLE child(p DEFAULT (last_insert_rowid()), x)")
    for sql in ["INSERT INTO child SELECT last_insert_rowid(), x FROM {}",
                "INSERT INTO child(x) SELECT x FROM {}",
                "UPDATE child SET x = (SELECT total_changes() + max(x) FROM {})",
                "SELECT [changes](), last_insert_rowid() FROM {}",
                "SELECT (SELECT changes() FROM {}) FROM child",
                "UPDATE {} SET x = last_insert_rowid() RETURNING x"]:
        run_both(s, model, PARENTS)
        assert s.rows(sql.format(remote)) == model.execute(sql.format("t")).fetchall(), sql
        run_both(s, model, "SELECT * FROM child", "SELECT last_insert_rowid(), changes()")
    s.run(PARENTS).ask(transaction("UPDATE child SET x = (SELECT changes() FROM %s)" % remote))
    assert s.rows("SELECT x FROM child") == [(3,), (3,)]
    assert c.query("SELECT changes(), last_insert_rowid() FROM child, %s LIMIT 1" % remote).rows == [[0, 0]]
    for malformed in "1", "1,2", "1,2,", "1,-2,3", "1,2,3,4", "1,2," + "9" * 19:
        headers = {"Grizzly-Counter-Values": malformed}
        assert far.client().request("POST", "/query", '{"sql": "SELECT 1"}', headers).http == 400


@scenario(replicas=1)
def rqlite_tells_names_from_keywords(c):
    def post(options, *sqls):
        return c.client(c.replicas()[0]).request("POST", "/db/request" + options, json.dumps(sqls))

    c.ok("CREATE TABLE parent(updated_at); CREATE TABLE changes(n)")
    for sql in ["INSERT INTO changes(n) VALUES (1)", *("SELECT " + call for call in COUNTERS if "total" not in call)]:
        assert post("", PARENTS, sql, "SELECT missing").http == 200
        assert c.query("SELECT count(*) FROM parent").value == 0, sql  # The request was atomic.
    for main, status in ("SELECT * FROM c", 200), ("DELETE FROM parent", 301):
        assert post("?level=none&redirect", "WITH c AS (SELECT updated_at FROM parent) " + main).http == status
