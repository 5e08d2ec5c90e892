"""The quoted name "host:port@table" is a remote table, unless a local table, view or CTE has that name."""
from support import tokens
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream, transaction
from support.remote_events import EVENTS, Events

COUNT = 'SELECT count(*) FROM "R@event"'


@scenario(start=False)
def it_reads_and_writes_on_every_node(ctx):
    e = Events(ctx, replicas=1)
    e.far.ok('CREATE TABLE "a ""b"""(n); INSERT INTO "a ""b""" VALUES (7)')
    replica = e.near.client(e.near.replicas()[0])
    for run in (lambda sql: e.near.query(sql).value, lambda sql: replica.query(sql).value, open_stream(e.near).value):
        for sql, value in [
                ('SELECT "R@event".k FROM "R@event" WHERE "R@event".id = 2', 20),
                ("SELECT sum(`R@event`.k) FROM few JOIN`R@event`ON `R@event`.id = few.id", 60),
                ('SELECT 7 IN [R@a "b"] AND u.n = 7 FROM "R@a ""b""" u', 1),
                ('INSERT INTO "R@event"(k) VALUES (-1) RETURNING "R@event".id', EVENTS + 1),
                ('UPDATE "R@event" SET k = "R@event".k - 1 WHERE k < 0 '
                 'RETURNING "R@event".k + (SELECT min("R@event".id) FROM "R@event")', -1),
                ('DELETE FROM "R@event" WHERE "R@event".k < 0 RETURNING k', -2),
                ('UPDATE few SET x = k FROM "R@event" WHERE "R@event".id = 4 AND few.id = 1 RETURNING x', 40),
                ("SELECT 'R@event'", e.sql("R@event"))]:
            assert run(e.sql(sql)) == value, sql
    assert replica.query(e.sql(COUNT), consistency="stale").value == EVENTS
    open_stream(e.near).ask(transaction(e.sql('DELETE FROM "R@event" WHERE id > 5')))
    assert e.query(COUNT).value == 5


@scenario(start=False)
def a_local_object_hides_the_remote_table(ctx):
    e = Events(ctx)
    tokens.reload_with(e.near, remote={})
    e.bytes = 0
    create, insert = e.sql('CREATE TABLE "R@event"(k)'), e.sql('INSERT INTO "R@EVENT"(k) VALUES (1)')
    count, drop = e.sql(COUNT), e.sql('DROP TABLE "R@event"')
    assert e.query('WITH a AS (%s), "R@event" AS (SELECT 1) SELECT * FROM a' % COUNT).value == 1
    e.ok("CREATE VIEW v AS " + COUNT)
    assert "views" in e.query("SELECT * FROM v").must_fail(400, "SQL_ERROR")["message"]
    e.ok(create + ";" + insert)
    e.ok(insert)
    s = open_stream(e.near).run("BEGIN", "SELECT * FROM v")
    e.ok("DROP VIEW v;" + drop)
    assert s.value(count) == 2
    e.ok('CREATE TABLE t(k); ALTER TABLE t RENAME TO "R@event";' + insert + ";" + drop)
    for url in ("/v2", "/concurrent/v2", "/parallel/v2"):
        s = open_stream(e.near, prefix=url)
        assert s.run("BEGIN", create, insert).value(count) == 1
        assert s.run("COMMIT", "BEGIN", insert, "COMMIT", insert).value(count) == 3
        assert not any(s.run(drop).ask(transaction(create, insert, drop))["result"]["step_errors"])
        s.run(create.replace("TABLE", "TEMP TABLE"), insert).ask(transaction(insert))
        assert s.value(count) == 2
    assert e.bytes == 0
    tokens.reload_with(e.near, remote=e.remote)
    assert e.query('SELECT (WITH "R@event" AS (SELECT 1) %s), (%s)' % (COUNT, COUNT)).rows == [[1, EVENTS]]


@scenario(start=False, cases={"cluster": [False], "group": [True]})
def no_table_may_hide_one_in_remote_nodes(ctx, is_group):
    settings = {"remote": {"nodes": {"crm:8080": {"addresses": ["127.0.0.1:1"], "token_file": "token"}}}}
    c = Group(ctx, 2, settings=settings)[1] if is_group else ctx.cluster(replicas=0, settings=settings).start()
    c.ok('CREATE TABLE t(k); CREATE TABLE "other:8080@customer"(k)')
    for sql in ('CREATE TABLE IF NOT EXISTS "crm:8080@customer"(k)', "CREATE VIEW main.[CRM:8080@customer] AS SELECT 1",
                'CREATE VIRTUAL TABLE "crm:8080@customer" USING fts5(k)', "ALTER TABLE t RENAME TO `crm:8080@customer`",
                'CREATE TEMP TABLE "crm:8080@customer" AS SELECT 1'):
        assert "remote.nodes" in c.query("SELECT 1;" + sql).must_fail(400, "SQL_ERROR")["message"]
        for before in (), ("BEGIN",):
            s = open_stream(c).run("SELECT 1", *before)
            with fails("SQLITE_ERROR", "remote.nodes"):
                s.run(sql)
            s.run(*("COMMIT" for _ in before), "SELECT 1")
    assert c.query("SELECT count(*) FROM sqlite_schema WHERE name LIKE 'crm%'").value == 0


@scenario(start=False)
def rights_treat_both_spellings_alike(ctx):
    e = Events(ctx, roles={"app": {"select": ["*"], "delete": ["*"]}})
    app, reader = tokens.add(e.near, "app", "app"), tokens.add(e.near, "reader", "read")
    for table in (e.sql("R@event"), e.sql('"R@event"')):
        for sql in ("SELECT * FROM %s", "DELETE FROM %s", "DELETE FROM few WHERE id IN (SELECT id FROM %s)"):
            tokens.assert_denied(tokens.ask(e.near, app, sql % table))
            with fails("SQLITE_AUTH", "other clusters"):
                open_stream(e.near, token=app).run("BEGIN", sql % table)
        tokens.assert_denied(tokens.ask(e.near, reader, "DELETE FROM " + table))
        s = open_stream(e.near, token=reader).run("BEGIN")
        assert s.value("SELECT sum(k) FROM few JOIN %s USING (id)" % table) == 60
        with fails("SQLITE_AUTH"):
            s.run("DELETE FROM few WHERE id IN (SELECT min(id) FROM %s)" % table)
    tokens.reload_with(e.near, remote={})
    e.ok('CREATE TABLE "R@event"(k)')
    assert tokens.ask(e.near, app, e.sql(COUNT)).value == 0
