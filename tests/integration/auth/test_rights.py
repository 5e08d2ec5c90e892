"""Roles with rights on tables: the statements that they allow, on every protocol, and across a reload."""
import json
import os

from support import hrana
from support.group import Group, address
from support.harness import build_preloaded, scenario
from support.protocols import PATHS
from support.tokens import add, ask, assert_denied, await_token, client_with, metric, reload_with

SCHEMA = """
    CREATE TABLE secret(id INTEGER PRIMARY KEY, v, embedding F32_BLOB(1));
    CREATE TABLE orders(id INTEGER PRIMARY KEY, v, embedding F32_BLOB(1));
    CREATE TABLE visits(id INTEGER PRIMARY KEY, v);
    CREATE TABLE notes(id INTEGER PRIMARY KEY, v);
    CREATE TABLE jobs(id INTEGER PRIMARY KEY, v);
    CREATE TABLE tag(tag);
    CREATE TABLE report_2026(id INTEGER PRIMARY KEY AUTOINCREMENT);
    CREATE VIEW public_ids AS SELECT id FROM secret;
    INSERT INTO secret VALUES (1, 'hidden', vector('[1]'));
    INSERT INTO orders VALUES (1, 'shown', vector('[1]'));
    INSERT INTO jobs VALUES (1, 'job')"""
EXTRAS = """
    CREATE TRIGGER counted AFTER INSERT ON visits BEGIN UPDATE secret SET id = id; END;
    CREATE INDEX near_secret ON secret(libsql_vector_idx(embedding));
    CREATE INDEX near_orders ON orders(libsql_vector_idx(embedding));
    CREATE VIRTUAL TABLE docs USING fts4(body); CREATE VIRTUAL TABLE report USING fts5(body);
    CREATE VIRTUAL TABLE places USING rtree(id, x0, x1)"""
APP = {"select": ["Orders", "report_*", "public_ids", "notes", "jobs", "docs"],
       "insert": ["visits", "notes", "jobs", "docs", "tag"], "update": ["jobs"], "delete": ["jobs"]}
ROLES = {"app": APP, "all": {right: ["*"] for right in APP}}

ALLOWED = """
    SELECT * FROM orders; SELECT * FROM MAIN."ORDERS" o JOIN [report_2026] USING (id); SELECT * FROM public_ids
    SELECT 'FROM secret' AS secret /* FROM secret */; SELECT v IS DISTINCT FROM id FROM orders; VALUES (1)
    WITH mine AS (SELECT * FROM orders) SELECT * FROM mine WHERE id IN (SELECT id FROM mine)
    WITH a AS (SELECT * FROM b), b(n) AS (SELECT 1) SELECT * FROM a
    WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 3) SELECT * FROM n
    SELECT 1 FROM sqlite_schema a, sqlite_master b, json_each('[1]'), json_tree('1'), pragma_table_info('secret')
    EXPLAIN SELECT * FROM orders; EXPLAIN QUERY PLAN DELETE FROM jobs
    PRAGMA table_info(secret); PRAGMA main.index_list(secret); PRAGMA user_version; PRAGMA foreign_keys = ON
    PRAGMA busy_timeout = 5; PRAGMA journal_mode = WAL
    BEGIN; SAVEPOINT s; INSERT INTO visits(v) SELECT v FROM orders; ROLLBACK TO s; RELEASE s; COMMIT
    INSERT OR IGNORE INTO visits VALUES (1, 1); INSERT INTO tag(tag) VALUES (1); INSERT INTO docs(body) VALUES ('a')
    INSERT INTO notes VALUES (1, 1) ON CONFLICT DO NOTHING RETURNING id
    INSERT INTO jobs VALUES (2, 1) ON CONFLICT (id) DO UPDATE SET v = 2; REPLACE INTO jobs VALUES (2, 3)
    UPDATE OR REPLACE jobs SET v = orders.v FROM orders WHERE jobs.id = 2; DELETE FROM jobs WHERE id = 2
    SELECT * FROM jobs FOR UPDATE NOWAIT; SELECT * FROM jobs j JOIN orders USING (id) FOR UPDATE OF j
    SELECT 1 FROM jobs j LEFT JOIN (orders a JOIN orders b ON a.id = b.id) ON a.id = j.id FOR UPDATE OF j
    SELECT * FROM jobs WHERE id IN (SELECT id FROM orders) FOR UPDATE SKIP LOCKED
    WITH j AS (SELECT id FROM jobs LIMIT 1 FOR UPDATE SKIP LOCKED) UPDATE jobs SET v = 1 FROM j WHERE j.id = jobs.id
    SELECT * FROM docs WHERE docs MATCH 'a'; SELECT * FROM vector_top_k('near_orders', '[1]', 1)
""".strip().splitlines()

# The words of the message, and statements that must be refused with them.
REFUSED = {
    'select on "secret"': """
        SELECT * FROM secret
        SELECT 1 FROM orders NATURAL JOIN secret
        SELECT 1 FROM orders JOIN jobs USING (id), main.'secret'
        SELECT 1 FROM ((secret))
        SELECT (1, 2, 3) IN secret
        WITH "from" AS (SELECT 1) SELECT *, 0x1_in FROM secret
        SELECT * FROM orders JOIN jobs with ON "as"(1) NOT IN (), secret
        INSERT INTO notes(v) SELECT secret.v FROM orders JOIN jobs ON conflict(1) NOT IN (), secret
        SELECT 1; SELECT count(*) FROM secret
        EXPLAIN SELECT * FROM secret
        INSERT INTO visits SELECT id, v FROM secret
        INSERT INTO visits(v) WITH secret AS (SELECT 1 v) VALUES ((SELECT v FROM secret))
        WITH secret AS (SELECT 1) SELECT * FROM secret
        WITH a AS (SELECT * FROM secret) SELECT * FROM a, (WITH secret AS (SELECT 1) SELECT 1)
        UPDATE jobs SET v = 1 RETURNING (SELECT v FROM secret)
        DELETE FROM jobs ORDER BY (SELECT v FROM secret) LIMIT 1
        SELECT * FROM vector_top_k('near_secret', '[1]', 1)
        SELECT * FROM vector_top_k('MAIN.near_secret', '[1]', 1)""",
    'insert on "orders"': """
        INSERT INTO orders DEFAULT VALUES
        WITH orders AS (SELECT 1) REPLACE INTO orders(v) SELECT 1""",
    'update on "orders"': """
        UPDATE orders SET v = 1
        SELECT * FROM orders FOR UPDATE
        SELECT * FROM jobs, orders FOR NO KEY UPDATE
        SELECT * FROM orders jobs FOR UPDATE OF jobs
        SELECT 1 FROM jobs j JOIN (orders a JOIN jobs b ON a.id = b.id) ON a.id = j.id FOR UPDATE OF j, a
        SELECT * FROM (SELECT * FROM orders) FOR UPDATE
        WITH jobs AS (SELECT * FROM orders) SELECT * FROM jobs FOR UPDATE
        SELECT id FROM jobs UNION SELECT id FROM orders FOR UPDATE""",
    'delete on "orders"': "DELETE FROM orders",
    'select on "visits"': """
        INSERT INTO visits(v) VALUES (1) RETURNING 1
        INSERT INTO visits(v) VALUES (1) ON CONFLICT DO NOTHING""",
    'update on "notes"': "INSERT INTO notes VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET v = 2",
    'delete on "notes"': "REPLACE INTO notes VALUES (1, 1)\nINSERT OR REPLACE INTO notes VALUES (1, 1)",
    'delete on "docs"': "INSERT INTO docs(docs) VALUES ('rebuild')\nINSERT INTO docs AS d([DOCS]) VALUES ('optimize')",
    'select on "report_content"': "SELECT * FROM report_content",
    "vector_top_k()": """
        SELECT * FROM vector_top_k('near_' || 'secret', '[1]', 1)
        SELECT * FROM vector_top_k WHERE idx = 'near_secret' AND vector = '[1]' AND k = 1""",
}

# Not even a role with every right on "*" may run these.
NEVER = """
    SELECT * FROM _grizzly_receipts; SELECT * FROM _grizzly_changes; SELECT * FROM sqlite_sequence; SELECT * FROM dbstat
    SELECT * FROM sqlite_stat1; DELETE FROM sqlite_sequence
    SELECT * FROM pragma_integrity_check; SELECT * FROM pragma_foreign_key_check('secret'); SELECT * FROM fts4aux
    SELECT * FROM grizzly_listed_dbstat; SELECT * FROM generate_series(1, 2)
    WITH dbstat AS (SELECT 1) SELECT * FROM dbstat
    SELECT rtreecheck('places'); SELECT "rtreecheck"('places'); SELECT optimize(docs) FROM docs; SELECT grizzly_owns(1)
    PRAGMA integrity_check; PRAGMA quick_check(orders); PRAGMA foreign_key_check; PRAGMA user_version = 1
    PRAGMA optimize; PRAGMA foreign_keys = OFF; PRAGMA page_count; PRAGMA no_such_pragma; EXPLAIN PRAGMA integrity_check
    CREATE TABLE t(a); CREATE TABLE IF NOT EXISTS absent(a); CREATE TEMP TABLE t(a); DROP TABLE orders; VACUUM; ANALYZE
    EXPLAIN CREATE TABLE t AS SELECT * FROM secret; SHOW REPLICAS; SHOW FEED; SHOW QUERIES; START FEED
    ATTACH '' AS other; SELECT * FROM {own}@orders; INSERT INTO {own}@visits VALUES (1, 1)
""".replace("\n", ";").strip("; ").split(";")


def undecided(c, node=None):
    return metric(c, node, "rights_undecided_total")


@scenario(replicas=1, settings={"roles": ROLES}, quick=True)
def a_statement_needs_rights_on_the_names_in_its_text(c):
    c.ok(SCHEMA + ";" + EXTRAS)
    c.wait_converged()
    app, everything = add(c, "app", "app"), add(c, "all", "all")
    for node in c.master(), c.replicas()[0]:
        for sql in ALLOWED:
            ask(c, app, sql, node).must()
        for words, statements in REFUSED.items():
            for sql in statements.strip().splitlines():
                assert_denied(ask(c, app, sql, node, consistency="stale"), words, 'the role "app"')
        for sql in NEVER:
            assert_denied(ask(c, everything, sql.format(own=address(c)), node))
        assert undecided(c, node) == 0
    shadows = c.query("SELECT name FROM pragma_table_list WHERE type = 'shadow'").rows
    assert len(shadows) == 13
    for name, in shadows:
        assert_denied(ask(c, everything, "SELECT * FROM " + name), name)
    assert ask(c, everything, "SELECT v FROM secret").value == "hidden"
    assert ask(c, app, "INSERT INTO visits(v) VALUES ('none'); SELECT 1; DELETE FROM secret").json["statement"] == 2
    assert c.query("SELECT count(*) FROM visits WHERE v = 'none'").value == 0
    ask(c, app, "SELECT * FROM report_missing").must_fail(400, "SQL_ERROR")

    # The rights belong to names, and the check follows the schema.
    c.ok("CREATE TABLE fresh(id INTEGER PRIMARY KEY, v); INSERT INTO fresh SELECT id, v FROM orders; DROP TABLE orders;"
         "ALTER TABLE fresh RENAME TO orders; CREATE TABLE mine(a); CREATE TABLE json_each(a)")
    assert ask(c, app, "SELECT v FROM orders").value == "shown"
    assert_denied(ask(c, app, "WITH mine AS (SELECT 1) SELECT * FROM mine"), "another name")
    assert_denied(ask(c, app, "SELECT * FROM json_each"), '"json_each"')


@scenario(replicas=0, settings={"roles": ROLES}, tsan=True)
def the_text_decides_what_sqlite_cannot_prepare(c):
    c.ok(SCHEMA)
    token = add(c, "app", "app")
    for sql in "SELECT added FROM orders", "SELECT added FROM orders", "SELECT o.* FROM orders":
        ask(c, token, sql).must_fail(400, "SQL_ERROR")
        c.query(sql).must_fail(400, "SQL_ERROR")
    assert undecided(c) == 3
    c.ok("ALTER TABLE orders ADD added DEFAULT 7")
    assert ask(c, token, "SELECT added FROM orders").value == 7
    ask(c, token, "INSERT INTO visits(v) VALUES " + ",".join("(%d)" % n for n in range(60000))).must()
    ask(c, token, "".join("INSERT INTO visits(v) VALUES ('%d');" % n for n in range(5000))).must()

    # The first statement would take hours to prepare. The second needs few allocations, but seconds.
    doubled = "".join(", c%d AS (SELECT 1 FROM c%d, c%d)" % (n + 1, n, n) for n in range(40))
    for sql in ("WITH c0 AS (SELECT 1)%s SELECT 1 FROM c40" % doubled,
                "SELECT 1 IN (%s)" % ",".join(":parameter%d" % n for n in range(32000))):
        assert "too much new SQL" in ask(c, token, sql).must_fail(413, "TOO_LARGE")["message"]
    assert ask(c, token, "SELECT id + added FROM orders").value == 8
    assert undecided(c) == 3


def check_stream(s):
    store = {"type": "store_sql", "sql_id": 1, "sql": "SELECT v FROM secret"}
    s.pipeline(store)
    for request in ({"type": "execute", "stmt": {"sql_id": 1}}, {"type": "describe", "sql_id": 1},
                    {"type": "sequence", "sql_id": 1}, {"type": "describe", "sql": "SELECT v FROM secret"}):
        with hrana.fails("SQLITE_AUTH", 'select on "secret"'):
            s.ask(request)
    s.run("BEGIN", "INSERT INTO visits(v) VALUES ('kept')")
    for sql, words in (("SELECT v FROM orders", 'update on "orders"'),
                       ("SELECT v FROM orders /*grizzly FOR UPDATE*/", 'update on "orders"'),
                       ("SELECT v FROM jobs /*grizzly FOR UNION SELECT v FROM secret*/", 'select on "secret"')):
        with hrana.fails("SQLITE_AUTH", words):
            s.ask({"type": "execute", "stmt": {"sql": sql, "lock": "advisory"}})
    s.ask({"type": "execute", "stmt": {"sql": "SELECT v FROM jobs", "lock": "advisory"}})
    s.run("COMMIT")  # A refusal does not end the transaction.


@scenario(replicas=1, settings={"roles": ROLES, "mcp": True}, cases={"cluster": (1,), "group": (2,)})
def every_protocol_refuses_a_table_and_serves_its_view(c, partitions):
    token = add(c, "app", "app")
    last = Group(c.ctx, partitions, replicas=1, settings={"roles": ROLES, "mcp": True}, first=c)[partitions]
    c.ok(SCHEMA)
    await_token(last, token)
    if partitions > 1:
        c.ok("CREATE TABLE spread(id INTEGER PRIMARY KEY); ALTER TABLE spread PARTITION BY (id)")
        assert_denied(ask(last, token, "EXPLAIN PARTITIONS SELECT * FROM spread"), '"spread"')
        ask(last, token, "EXPLAIN PARTITIONS SELECT * FROM orders").must()
    client = client_with(last, token, last.replicas()[0])
    for path in PATHS:
        served, refused = (path.send(client, [sql, "SELECT 1"][:1 if path.only_reads else 2])
                           for sql in ("SELECT id FROM public_ids", "SELECT v FROM secret"))
        assert not any("error" in result for result in served), (path.name, served)
        assert any('select on "secret"' in result.get("error", "") for result in refused), (path.name, refused)
        assert "hidden" not in json.dumps(refused), path.name
    check_stream(hrana.Stream(client, "/parallel/v3"))
    assert c.query("SELECT count(*) FROM visits WHERE v = 'kept'").value == 1

    # Headers that nodes send each other skip nothing.
    for name in "Grizzly-Forwarded", "Grizzly-Partition", "Grizzly-Hops", "Grizzly-Local", "Grizzly-Node-Proof":
        assert_denied(ask(c, token, "SELECT v FROM secret", c.master(), headers={name: "1"}))
    assert_denied(ask(c, token, "SELECT v FROM secret", headers={"Grizzly-Role-Max": "admin"}))
    assert_denied(ask(c, token, "INSERT INTO visits(v) VALUES (1)", headers={"Grizzly-Role-Max": "read"}))


@scenario(replicas=0, settings={"roles": ROLES})
def a_group_does_not_rewrite_a_column_into_a_table(c):
    """Without the words `indexed by ON`, which look like an index hint, the statement would read that table."""
    token = add(c, "app", "app")
    g = Group(c.ctx, 2, settings={"roles": ROLES}, first=c)
    g.ok(SCHEMA)
    g.ok("CREATE TABLE report_ids(id INTEGER PRIMARY KEY); ALTER TABLE report_ids PARTITION BY (id)")
    g.ok("INSERT INTO report_ids VALUES (1), (2)")
    sql = ("WITH indexed(secret, x, y) AS (SELECT 7, 8, 9) "
           "SELECT * FROM report_ids a JOIN report_ids b ON a.id < b.id JOIN indexed by ON secret")
    assert ask(c, token, sql).rows == [[1, 2, 7, 8, 9]]


@scenario(replicas=1, settings={"roles": ROLES}, cases={"plain": ("/v3",), "parallel": ("/parallel/v3",)}, tsan=True)
def a_reload_applies_to_open_transactions(c, prefix):
    c.ok(SCHEMA)
    token = add(c, "app", "app")
    s = hrana.open_stream(c, c.replicas()[0], prefix, token)
    s.pipeline({"type": "store_sql", "sql_id": 1, "sql": "SELECT v FROM orders"})
    s.run("BEGIN", "SELECT v FROM orders", "INSERT INTO visits(v) VALUES ('before')")
    reload_with(c, roles={"app": {"select": ["secret"], "insert": ["notes"]}})
    with hrana.fails("SQLITE_AUTH", 'select on "orders"'):
        s.ask({"type": "execute", "stmt": {"sql_id": 1}})
    with hrana.fails("SQLITE_AUTH", 'insert on "visits"'):
        s.run("INSERT INTO visits(v) VALUES ('after')")
    assert s.value("SELECT v FROM secret") == "hidden"
    s.run("COMMIT", "BEGIN", "INSERT INTO notes(v) VALUES ('written')")
    assert c.query("SELECT v FROM visits").rows == [["before"]]

    reload_with(c, roles={"app": {"select": ["notes"]}})  # It can no longer write, but ends its transaction.
    assert s.value("SELECT v FROM notes") == "written"
    s.run("COMMIT", "BEGIN")
    assert c.query("SELECT v FROM notes").rows == [["written"]]
    reload_with(c, roles={})
    with hrana.fails("FORBIDDEN", "not defined", http=403):
        s.run("SELECT 1")

    c.config["roles"] = {"admin": {"select": ["*"]}}
    c.write_config()
    done = c.command("reload")
    assert done.returncode != 0 and '"admin" is the name of a built-in role' in done.stderr, done


@scenario(replicas=0, settings={"roles": {"viewer": {"select": ["t"]}}})
def a_role_that_only_reads_takes_no_write_lock(c):
    c.ok("CREATE TABLE t(a)")
    s = hrana.open_stream(c, token=add(c, "viewer", "viewer")).run("BEGIN IMMEDIATE", "SELECT * FROM t")
    c.ok("INSERT INTO t VALUES (1)")
    assert s.rows("SELECT * FROM t") == []  # Its transaction was not undone for the writer.
    s.run("COMMIT")


@scenario(start=False)
def functions_of_extensions_are_refused(ctx):
    library = os.path.join(ctx.directory, "same_names.so")
    build_preloaded(os.path.join(ctx.source_dir, "tests/integration/query/same_names.c"), library)
    c = ctx.cluster(replicas=0, settings={"sql": {"extensions": [library]}, "roles": ROLES}).start()
    token = add(c, "all", "all")
    for sql in "SELECT md5('a')", "SELECT [MD5]('a')", "WITH c(n) AS (SELECT md5('a')) SELECT * FROM c":
        assert_denied(ask(c, token, sql), "the function")
    assert ask(c, token, "WITH c(n) AS (VALUES (CAST(rpad('a', 2, 'b') AS varchar(9)))) SELECT upper(n) FROM c "
                         "WHERE EXISTS (SELECT 1) AND n IN ('ab')").value == "AB"
    for sql in "PRAGMA table_info(sqlite_schema)", "PRAGMA main.index_list('t')", "PRAGMA foreign_keys(1)":
        ask(c, token, sql).must()
    assert undecided(c) == 0
