"""Statements for which SQLite's query planner gives wrong results, unless Grizzly prevents that."""
import os
import subprocess
import sysconfig

from support.group import Group
from support.harness import build_preloaded, scenario
from support.hrana import open_stream
from support.other_sqlite import restart
from support.planner_statistics import are_off, covered_tables, statistics_rows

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
# Debian 12's or 13's SQLite gives other rows for the last statement of each.
SCRIPTS = {
    "like_in_an_outer_join": ("""
        CREATE TABLE u(id INTEGER PRIMARY KEY); CREATE TABLE tag(u INT, name TEXT COLLATE NOCASE, UNIQUE(u, name));
        INSERT INTO u VALUES (1), (2); INSERT INTO tag VALUES (1, 'Ab');
        SELECT id, name FROM u LEFT JOIN tag ON tag.u = u.id AND name LIKE 'a%'""", [[1, "Ab"], [2, None]]),
    "an_update_that_reads_its_table": ("""
        CREATE TABLE t(id INTEGER PRIMARY KEY, g, s); INSERT INTO t(g, s) VALUES (1, 0), (1, 0), (1, 0);
        UPDATE t SET s = 1 WHERE NOT EXISTS (SELECT 1 FROM t x WHERE x.g = t.g AND x.s = 1);
        SELECT sum(s) FROM t""", [[3]]),
    "returning_after_a_real_column": ("""
        CREATE TABLE t(kg REAL, id INTEGER PRIMARY KEY);
        INSERT INTO t VALUES (1, 9007199254740993) RETURNING id""", [[9007199254740993]]),
    "not_in_with_a_descending_index": ("""
        CREATE TABLE t(y); CREATE INDEX i ON t(y DESC); INSERT INTO t VALUES (1), (NULL);
        SELECT 5 NOT IN (SELECT y FROM t)""", [[None]]),
    "a_subquery_of_a_left_joined_view": ("""
        CREATE TABLE a(id); CREATE TABLE b(id INTEGER PRIMARY KEY); CREATE TABLE k(v);
        CREATE VIEW w AS SELECT id, (SELECT max(v) FROM k) AS top FROM b;
        INSERT INTO a VALUES (1), (2), (3); INSERT INTO b VALUES (1), (3); INSERT INTO k VALUES (9);
        SELECT top FROM a LEFT JOIN w ON w.id = a.id""", [[9], [None], [9]]),
    "collations": ("""
        CREATE TABLE t(a TEXT UNIQUE); CREATE TABLE s(b TEXT, x TEXT COLLATE NOCASE, y TEXT);
        CREATE TABLE n(x TEXT COLLATE NOCASE);
        INSERT INTO t VALUES ('Ann'); INSERT INTO s VALUES ('ann', 'ann', 'bo'); INSERT INTO n VALUES ('Ann');
        SELECT (SELECT a FROM t WHERE a IN (SELECT b COLLATE NOCASE FROM s)),
               (SELECT a FROM t WHERE a = 'ann' COLLATE NOCASE OR a = 'bo' COLLATE NOCASE),
               (SELECT a FROM s CROSS JOIN t WHERE x = a OR y = a),
               (SELECT a FROM t, n WHERE a = x AND x = 'ann')""", [["Ann"] * 4]),
    "numbers_as_text": ("""
        CREATE TABLE t(u); INSERT INTO t VALUES (1), ('1'), (1);
        SELECT DISTINCT u FROM t WHERE u = CAST(1 AS INT)""", [[1], ["1"]]),
    "the_default_of_an_added_column": ("""
        CREATE TABLE t(a); INSERT INTO t VALUES (1); ALTER TABLE t ADD COLUMN f TEXT DEFAULT FALSE;
        CREATE INDEX i ON t(f); UPDATE t SET a = 2; SELECT a FROM t WHERE f = '0'""", [[2]]),
    "a_right_join_with_a_row_value": ("""
        CREATE TABLE a(x); CREATE TABLE b(x, y); CREATE INDEX i ON b(x); CREATE TABLE s(x, y);
        INSERT INTO b VALUES (1, 1); INSERT INTO s VALUES (1, 1), (1, 2);
        SELECT b.y FROM a RIGHT JOIN b ON a.x = b.x WHERE (b.x, b.y) IN (SELECT x, y FROM s)""", [[1]]),
    "a_row_value_with_the_rowid": ("""
        CREATE TABLE t(id INTEGER PRIMARY KEY, p INT); CREATE INDEX i ON t(p, id); INSERT INTO t VALUES (1, 7), (2, 8);
        SELECT id FROM t WHERE (p, id) IN (VALUES (7, 1), (8, 2)) ORDER BY 1""", [[1], [2]]),
    "the_end_of_a_year": ("SELECT date('2024-12-31 23:59:59.9999')", [["2024-12-31"]]),
}


@scenario(replicas=0, cases=SCRIPTS)
def the_result_is_right_for(c, script, rows):
    assert c.ok("SELECT 1;" + script)["results"][-1]["rows"] == rows


def check_results(rows_of):
    assert {sql: list(map(list, rows_of(sql))) for sql in RESULTS} == RESULTS


def await_statistics(c):
    c.wait(lambda: {"users_email", "pairs_ab", "few_de"} <= {row[1] for row in statistics_rows(c)}, 60, "statistics")


@scenario(quick=True)
def results_stay_right_with_statistics(c):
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
    g = Group(ctx, 2)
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
def the_masters_statistics_change_no_result(c):
    """With statistics, Debian's SQLite keeps a row in the DELETE, and loses one in the LEFT JOIN."""
    c.ok("""CREATE TABLE node(id INTEGER PRIMARY KEY, kind INT, parent INT);
        CREATE INDEX node_kind ON node(kind); CREATE INDEX node_parent ON node(parent);
        INSERT INTO node VALUES (1, 7, 7), (2, 7, NULL);
        INSERT INTO node SELECT NULL, 0, NULL FROM generate_series(1, 250);
        CREATE TABLE tag(node INT, name TEXT COLLATE NOCASE);
        CREATE INDEX tag_node ON tag(node); CREATE INDEX tag_name ON tag(name, node);
        INSERT INTO tag SELECT 2, value FROM generate_series(1, 3000)""")
    c.wait(lambda: {"node", "tag"} <= covered_tables(c), 40, "the statistics")
    tags = c.query("SELECT id, name FROM node LEFT JOIN tag ON node = id AND name LIKE 'a%' WHERE id = 1").rows
    deleted = c.ok("DELETE FROM node WHERE kind IN (SELECT parent FROM node)")["rows_affected"]
    assert (tags, deleted) == ([[1, None]], 2)


@scenario(start=False, no_asan="it preloads a library")
def a_library_that_ignores_the_switches_is_reported(ctx):
    library = os.path.join(ctx.directory, "untestable.so")
    build_preloaded(os.path.join(ctx.source_dir, "tests/support/untestable_sqlite.c"), library)
    c = ctx.cluster(replicas=0).start()
    c.ok(TABLES + ROWS)
    await_statistics(c)
    restart(c, {"LD_PRELOAD": library})
    c.wait(lambda: not statistics_rows(c), 40, "the removal")
    c.wait(lambda: "[notice faulty_optimizations]" in c.command("status").stdout, 40, "the notice")
    assert are_off(c, "this SQLite has known faults") and c.command("status").returncode == 0


@scenario(start=False)
def no_program_runs_with_debians_sqlite(ctx):
    """The dynamic linker takes that one if ours is missing."""
    system = "/usr/lib/" + sysconfig.get_config_var("MULTIARCH")
    for program, *words in ("grizzly", "SELECT 1"), ("grizzly-supervisor", "run", "--data-dir", ctx.directory):
        done = subprocess.run([os.path.join(ctx.build_dir, program), *words], capture_output=True, text=True,
                              env={**ctx.environment(), "LD_LIBRARY_PATH": system}, timeout=60, check=False)
        assert done.returncode == 1 and "instead of Grizzly's own" in done.stderr, done
