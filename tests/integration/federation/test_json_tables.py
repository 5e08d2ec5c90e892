"""jsonb_each() and jsonb_tree(), which SQLite has had since 3.51."""
from support.federation import address, knows
from support.harness import scenario
from support.other_sqlite import restart
from support.releases import last_release
from support.tokens import add, ask, assert_denied

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, tags); INSERT INTO t VALUES (1, '[1, 2]'), (2, '[3]')"


@scenario(start=False)
def a_role_may_use_them_unless_a_table_has_their_name(ctx):
    c = ctx.cluster(replicas=0, settings={"roles": {"app": {"select": ["t"]}}}).start()
    c.ok(TABLE)
    app = add(c, "app", "app")
    for name in "jsonb_each", "JSONB_TREE":
        assert ask(c, app, "SELECT sum(atom) FROM t, %s(tags)" % name).value == 6
        c.ok("CREATE TABLE %s(a)" % name)
        assert_denied(ask(c, app, "SELECT * FROM " + name), name)


@scenario(start=False, timeout_s=900, long=True)
def they_work_on_remote_tables_whichever_sqlite_the_remote_has(ctx):
    b = restart(ctx.cluster(replicas=0), {}, last_release(ctx))
    a = ctx.cluster(replicas=0, settings=knows(b)).start()
    b.ok(TABLE)
    a.ok("CREATE TABLE words(word); INSERT INTO words VALUES ('A')")

    def value(sql):
        return a.query(sql.replace("B@", address(b) + "@")).value

    assert value("SELECT sum(value) FROM B@t, jsonb_each(tags)") == 6
    assert value("SELECT (SELECT sum(atom) FROM B@t, jsonb_tree(tags)) FROM words") == 6
    assert value("SELECT id FROM words, B@t WHERE EXISTS (SELECT 1 FROM jsonb_each(t.tags) WHERE value = 3)") == 2

    restart(b, {}).ok("""CREATE VIEW v AS SELECT value COLLATE NOCASE AS tag FROM jsonb_each('["a"]')""")
    assert value("SELECT count(*) FROM words JOIN B@v ON tag = word") == 1
    assert value("INSERT INTO B@t SELECT value, '[]' FROM jsonb_each('[7]') RETURNING id") == 7
