"""Statements for which SQLite's query planner gives wrong results, unless Grizzly prevents that."""
import os

from support.group import Group
from support.harness import build_preloaded, scenario
from support.hrana import open_stream
from support.other_sqlite import other_sqlite, restart
from support.planner_statistics import FORCED, are_off, covered_tables, statistics_rows

TABLES = """
CREATE TABLE users(id INTEGER PRIMARY KEY, email, active); CREATE INDEX users_email ON users(lower(email));
CREATE TABLE orders(id INTEGER PRIMARY KEY);
CREATE TABLE items(id INTEGER PRIMARY KEY, ordered INT, email); CREATE INDEX items_ordered ON items(ordered);
CREATE TABLE pairs(id INTEGER PRIMARY KEY, a, b); CREATE INDEX pairs_ab ON pairs(a, b);
CREATE TABLE few(id INTEGER PRIMARY KEY, d INT, e); CREATE INDEX few_de ON few(d, e);
CREATE TABLE texts(id INTEGER PRIMARY KEY, padded TEXT COLLATE RTRIM, j);
CREATE INDEX texts_tags ON texts(json_extract(j, '$.tags'));
"""
ROWS = """
INSERT INTO users SELECT 1000 + value, 'U' || value, 1 FROM generate_series(1, 5000);
INSERT INTO orders VALUES (1), (9); INSERT INTO items VALUES (1, 1, 'u7'), (2, 1, 'u8');
INSERT INTO pairs SELECT value, value / 4, value % 4 FROM generate_series(1, 5000);
INSERT INTO few SELECT value, nullif(value % 4, 0), value % 2 FROM generate_series(1, 5000);
INSERT INTO texts VALUES (1, 'u7  ', '{"tags":[1]}');
"""
BUYERS = ("SELECT u.id FROM orders o LEFT JOIN items i ON i.ordered = o.id "
          "LEFT JOIN users u ON lower(u.email) = i.email AND u.active = 1")
NULLS_LAST, ALL_VALUES = "SELECT DISTINCT d FROM few ORDER BY d NULLS LAST", [[1], [2], [3], [None]]
RESULTS = {
    BUYERS + " ORDER BY 1": [[None], [1007], [1008]],
    "SELECT count(*) FROM items i CROSS JOIN texts t ON t.padded = i.email": [[1]],
    "SELECT max(b) FROM pairs WHERE a = 1 AND b IN (1, 2, 3)": [[3]],
    "SELECT i.id FROM orders o LEFT JOIN users u ON u.id = o.id LEFT JOIN items i ON i.ordered = o.id "
    "WHERE o.id = 1 ORDER BY 1 DESC": [[2], [1]],
    "SELECT json_array(json_extract(j, '$.tags')) FROM texts WHERE json_extract(j, '$.tags') > ''": [["[[1]]"]],
    "SELECT count(*) FROM (SELECT DISTINCT ordered FROM items UNION ALL SELECT id FROM orders)": [[3]],
    "SELECT id FROM items i WHERE EXISTS (SELECT 1 FROM few WHERE d = i.id) ORDER BY id LIMIT 2 OFFSET 1": [[2]],
    "SELECT id FROM orders o WHERE EXISTS (SELECT 1 FROM items WHERE ordered = o.id "
    "UNION SELECT 1 FROM items WHERE ordered = -o.id)": [[1]],
    "SELECT id FROM (SELECT id FROM items WHERE id < 3 ORDER BY id DESC LIMIT 9) GROUP BY id ORDER BY id": [[1], [2]],
    NULLS_LAST: ALL_VALUES,
    "SELECT DISTINCT d FROM few ORDER BY d DESC NULLS FIRST": ALL_VALUES[::-1],
    "SELECT count(*) FROM (SELECT DISTINCT o.id, f.e FROM orders o LEFT JOIN few f ON f.d = o.id)": [[2]],
    "SELECT DISTINCT o.id, f.e FROM orders o LEFT JOIN few f ON f.d = o.id ORDER BY 1, 2": [[1, 1], [9, None]],
}


def check_results(rows_of):
    assert {sql: list(map(list, rows_of(sql))) for sql in RESULTS} == RESULTS


def await_statistics(c):
    c.wait(lambda: {"users_email", "pairs_ab", "few_de"} <= {row[1] for row in statistics_rows(c)}, 60, "statistics")


@scenario(start=False, cases={"own_sqlite": (False,), "other_sqlite": (True,)}, quick=["own_sqlite"])
def results_stay_right_with_statistics(ctx, is_other):
    c = restart(ctx.cluster(settings=FORCED), other_sqlite(ctx) if is_other else {})
    c.ok(TABLES + ROWS)
    check_results(lambda sql: c.query(sql).rows)
    await_statistics(c)
    for _ in "the master's statistics", "those of ANALYZE, after a failover":
        c.wait_all_up()
        c.wait_converged()
        for node in "node1", "node2", "node3":
            check_results(lambda sql: c.query(sql, node=node, consistency="stale").rows)
        for prefix in "/v2", "/parallel/v3":
            s = open_stream(c, prefix=prefix).run("BEGIN", "UPDATE users SET active = 1 WHERE id = 1001")
            check_results(s.rows)
            s.run("DELETE FROM users WHERE id NOT IN (SELECT ifnull(id, 0) FROM (%s))" % BUYERS)
            assert s.rows("SELECT id FROM users ORDER BY 1") == [(1007,), (1008,)]
            s.run("ROLLBACK")
        c.ok("ANALYZE")
        c.kill(c.master())
        c.wait_writable()
    assert not c.status().get("notices")


@scenario(start=False)
def results_stay_right_in_a_group_and_through_federation(ctx):
    g = Group(ctx, 2, settings=FORCED)
    g.ok(TABLES + "".join("ALTER TABLE %s PARTITION BY (id);" % table for table in ("users", "pairs", "few", "texts")))
    g.ok(ROWS, timeout_ms=120000)
    await_statistics(g[1])
    for _ in "the masters' statistics", "those of ANALYZE":
        for at in 1, 2:
            check_results(lambda sql: g.query(sql, at=at).rows)
        assert g.query(NULLS_LAST.replace("few", "127.0.0.1:%d@few" % g[1].port)).rows == ALL_VALUES
        g.ok("ANALYZE")


@scenario(replicas=0)
def distinct_is_right_in_views_and_triggers_and_after_schema_changes(c):
    """Each statement is in its connection's cache before the change that makes it dangerous."""
    c.ok(TABLES + ROWS + "CREATE TABLE v(d); CREATE TABLE fired(id INTEGER PRIMARY KEY); CREATE TABLE copied(d)")
    reader = c.client(keep_alive=True)

    def check(sql, rows, *params):
        for _ in range(2):
            assert reader.query(sql, list(params)).rows == rows
            assert c.ok("DELETE FROM fired;" + sql, list(params))["results"][-1]["rows"] == rows  # on the writer

    copy = "DELETE FROM copied; INSERT INTO fired VALUES (NULL); SELECT * FROM copied"
    check(NULLS_LAST, ALL_VALUES)
    check("SELECT * FROM v", [])
    c.ok(copy)
    c.ok("ANALYZE")
    check(NULLS_LAST, ALL_VALUES)
    check("SELECT DISTINCT d FROM few WHERE e LIKE ? ORDER BY d NULLS LAST", ALL_VALUES, "%")
    assert c.ok("CREATE TEMP VIEW t AS %s; SELECT * FROM t" % NULLS_LAST)["results"][-1]["rows"] == ALL_VALUES
    c.ok("DROP TABLE v; CREATE VIEW v AS WITH w AS (%s LIMIT 9) SELECT * FROM w" % NULLS_LAST)
    check("SELECT * FROM v", ALL_VALUES)
    c.ok("DROP VIEW v; CREATE VIEW v AS SELECT DISTINCT d FROM few WHERE d = 1")
    check("SELECT * FROM v", [[1]])
    c.ok("DROP VIEW v; CREATE VIEW v AS " + NULLS_LAST)
    check("SELECT * FROM v", ALL_VALUES)
    c.ok("DROP VIEW v; CREATE VIEW v AS SELECT o.id, f.e FROM orders o LEFT JOIN few f ON f.d = o.id")
    check("SELECT DISTINCT * FROM v", [[1, 1], [9, None]])
    c.ok("DROP VIEW v; CREATE TRIGGER t AFTER INSERT ON fired BEGIN SELECT 1; INSERT INTO copied %s; END" % NULLS_LAST)
    assert c.ok(copy)["results"][-1]["rows"] == ALL_VALUES
    open_stream(c, prefix="/parallel/v3").run("BEGIN", *copy.split(";"), "COMMIT")
    check("SELECT * FROM copied", ALL_VALUES)


@scenario(replicas=0)
def a_safe_distinct_keeps_its_optimization(c):
    def is_optimized(sql):
        return "B-TREE FOR DISTINCT" not in str(c.query("EXPLAIN QUERY PLAN " + sql).rows)

    c.ok(TABLES + ROWS + "CREATE VIEW v AS SELECT DISTINCT d FROM few WHERE e <> 'NULLS LAST'")
    assert is_optimized(NULLS_LAST)
    c.ok("ANALYZE")
    assert is_optimized("SELECT * FROM v")
    c.ok("CREATE VIEW w AS " + NULLS_LAST)
    assert is_optimized("SELECT DISTINCT d FROM few")


@scenario(replicas=0)
def the_master_gathers_nothing_that_would_lead_to_a_faulty_plan(c):
    """With statistics, the DELETE keeps a row in SQLite 3.40, and the LEFT JOIN loses one in every tested version."""
    c.ok("""CREATE TABLE node(id INTEGER PRIMARY KEY, kind INT, parent INT);
        CREATE INDEX node_kind ON node(kind); CREATE INDEX node_parent ON node(parent);
        INSERT INTO node VALUES (1, 7, 7), (2, 7, NULL);
        INSERT INTO node SELECT NULL, 0, NULL FROM generate_series(1, 250);
        CREATE TABLE tag(node INT, name TEXT COLLATE NOCASE);
        CREATE INDEX tag_node ON tag(node); CREATE INDEX tag_name ON tag(name, node);
        INSERT INTO tag SELECT 2, value FROM generate_series(1, 3000)""")
    c.wait(lambda: are_off(c) or {"node", "tag"} <= covered_tables(c), 40, "the master's decision")
    tags = c.query("SELECT id, name FROM node LEFT JOIN tag ON node = id AND name LIKE 'a%' WHERE id = 1").rows
    deleted = c.ok("DELETE FROM node WHERE kind IN (SELECT parent FROM node)")["rows_affected"]
    assert (tags, deleted) == ([[1, None]], 2)


@scenario(start=False, no_asan="it preloads a library")
def a_library_that_ignores_the_switches_is_reported(ctx):
    library = os.path.join(ctx.directory, "untestable.so")
    build_preloaded(os.path.join(ctx.source_dir, "tests/support/untestable_sqlite.c"), library)
    c = ctx.cluster(replicas=0, settings=FORCED).start()
    c.ok(TABLES + ROWS)
    await_statistics(c)
    restart(c, {"LD_PRELOAD": library})
    c.wait(lambda: not statistics_rows(c), 40, "the removal")
    c.wait(lambda: "[notice faulty_optimizations]" in c.command("status").stdout, 40, "the notice")
    assert are_off(c, "this SQLite cannot") and c.command("status").returncode == 0
