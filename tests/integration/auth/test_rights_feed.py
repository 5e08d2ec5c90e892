"""Roles with rights on tables at /changes and /watch, and with as_of."""
import json

from support.client import QueryFailed
from support.feed import Stream, events
from support.group import Group
from support.harness import scenario
from support.tokens import add, ask, assert_denied, client_with, reload_with

ROLES = {"viewer": {"select": ["orders", "report_*"]}, "editor": {"select": ["orders"], "insert": ["orders"]},
         "writer": {"insert": ["orders"]}}
TABLES = "orders", "report_a", "secret"


def refusal(client, path="/changes", **options):
    try:
        with Stream(client, path, **options):
            raise AssertionError("%s %s was served" % (path, options))
    except QueryFailed as e:
        return e.answer


def insert_everywhere(c, key):
    for table in reversed(TABLES):
        c.ok("INSERT INTO %s VALUES (%d)" % (table, key), request_id="%s-%d" % (table, key))


def tables_in(lines):
    return [line["table"] for line in lines if "table" in line]


@scenario(replicas=1, settings={"roles": ROLES}, cases={"cluster": (1,), "group": (2,)}, tsan=True)
def the_feed_has_only_the_tables_with_select(c, partitions):
    tokens = {role: add(c, role, role) for role in ROLES}
    g = Group(c.ctx, partitions, settings={"roles": ROLES}, first=c)
    c.ok(";".join("CREATE TABLE %s(id INTEGER PRIMARY KEY)" % table for table in TABLES))
    c.ok("START FEED" + " ON ALL PARTITIONS" * (partitions > 1))
    insert_everywhere(c, 1)
    c.wait_converged()
    for at, node in (c, c.replicas()[0]), (g[partitions], None):
        viewer = client_with(at, tokens["viewer"], node)
        assert tables_in(events(at.client(node), after="oldest")) == ["secret", "report_a", "orders"]  # fills the cache
        lines = events(viewer, after="oldest")
        assert tables_in(lines) == ["report_a", "orders"] and "secret-1" not in json.dumps(lines), lines
        assert tables_in(events(client_with(at, tokens["editor"], node), after="oldest")) == ["orders"]
        assert tables_in(events(viewer, snapshot=1)) == ["orders", "report_a"]
        assert tables_in(events(viewer, snapshot=1, tables="ORDERS", token=tokens["viewer"])) == ["orders"]
        assert_denied(refusal(viewer, tables="orders,secret"), 'select on "secret"')
        assert_denied(refusal(client_with(at, tokens["writer"], node)), "select")
        refusal(viewer, token=tokens["editor"]).must_fail(403, "FORBIDDEN")

    viewer = client_with(g[partitions], tokens["viewer"])
    with Stream(viewer) as everything, Stream(viewer, tables="report_a") as named:
        for stream in everything, named:
            stream.until("position")
        for at in g.clusters.values():
            reload_with(at, roles={"viewer": {"select": ["orders", "secret"]}})
        insert_everywhere(c, 2)
        assert tables_in(everything.until("commit") + everything.until("commit")) == ["secret", "orders"]
        assert [line["code"] for line in named if line.get("op") != "position"] == ["FORBIDDEN"]
        for at in g.clusters.values():
            reload_with(at, roles={})
        assert [line["code"] for line in everything if line.get("op") != "position"] == ["FORBIDDEN"]


@scenario(replicas=0, settings={"roles": ROLES | {"all": {"select": ["*"]}}}, cases={"cluster": (1,), "group": (2,)})
def a_view_hides_the_events_of_the_table_that_had_its_name(c, partitions):
    tokens = {role: add(c, role, role) for role in ("viewer", "all")}
    g = Group(c.ctx, partitions, settings={"roles": c.config["roles"]}, first=c)
    names = "Orders", "report_dropped", "report_words", "report_kept"
    c.ok("START FEED" + " ON ALL PARTITIONS" * (partitions > 1))
    for name in names:
        c.ok("CREATE TABLE {0}(id INTEGER PRIMARY KEY, hash); INSERT INTO {0} VALUES (1, 'of {0}')".format(name))
    c.ok("INSERT INTO orders VALUES (2, hex(zeroblob(200000)))")  # The cache gets pieces that are not the last.
    viewer = client_with(g[partitions], tokens["viewer"])
    assert set(tables_in(events(viewer, after="oldest"))) == set(names)

    c.ok("ALTER TABLE orders RENAME TO private; CREATE VIEW ORDERS AS SELECT id FROM private")
    c.ok("DROP TABLE report_dropped; CREATE VIEW report_dropped AS SELECT 1 AS id")
    c.ok("DROP TABLE report_words; CREATE VIRTUAL TABLE report_words USING fts5(v)")
    refusal(viewer, after="oldest", tables="orders,report_kept").must_fail(400, "BAD_REQUEST")
    for options in {"after": "oldest"}, {"after": "oldest", "tables": "report_kept"}, {"snapshot": 1}:
        lines = events(viewer, **options)
        assert [line["new"] for line in lines if "table" in line] == [{"id": 1, "hash": "of report_kept"}], options
    with Stream(viewer, after="oldest") as stream:
        c.ok("INSERT INTO report_kept VALUES (2, 'last')")
        assert tables_in(stream.until("insert") + stream.until("insert")) == ["report_kept"] * 2
    refusal(client_with(c, tokens["viewer"]), "/watch", sql="SELECT hash FROM orders").must_fail(400, "SQL_ERROR")
    assert events(client_with(c, tokens["all"]), after="oldest") == events(c.client(), after="oldest")


@scenario(replicas=0, settings={"roles": ROLES}, tsan=True)
def live_queries_and_the_past_need_select(c):
    c.ok(";".join("CREATE TABLE %s(id INTEGER PRIMARY KEY)" % table for table in TABLES))
    c.ok("START FEED")
    insert_everywhere(c, 1)
    token = add(c, "viewer", "viewer")
    viewer, lsn = client_with(c, token), c.ok("SELECT 1")["lsn"]
    c.ok("DROP TABLE secret")
    assert ask(c, token, "SELECT * FROM orders", as_of=lsn).rows == [[1]]
    assert_denied(ask(c, token, "SELECT * FROM secret", as_of=lsn), 'select on "secret"')
    assert ask(c, token, "WITH secret AS (SELECT 7) SELECT * FROM secret", as_of=lsn).rows == [[7]]
    assert_denied(refusal(viewer, "/watch", sql="SELECT * FROM secret"), 'select on "secret"')

    with Stream(viewer, "/watch", sql="SELECT * FROM report_a") as losing, \
            Stream(viewer, "/watch", sql="SELECT * FROM orders") as keeping, \
            Stream(viewer, "/watch", sql="SELECT * FROM orders", token=token) as in_url:
        for stream in losing, keeping, in_url:
            assert next(iter(stream))["rows"] == [[1]]
        reload_with(c, roles={"viewer": ROLES["editor"]})
        c.ok("INSERT INTO report_a VALUES (2); INSERT INTO orders VALUES (2)")
        assert next(iter(keeping))["rows"] == [[1], [2]]
        for stream in losing, in_url:
            assert [line["code"] for line in stream] == ["FORBIDDEN"]


@scenario(replicas=0, settings={"roles": ROLES})
def a_live_query_ends_when_a_schema_change_takes_its_right(c):
    c.ok("CREATE TABLE report_content(v)")
    with Stream(client_with(c, add(c, "viewer", "viewer")), "/watch", sql="SELECT * FROM report_content") as stream:
        assert next(iter(stream))["rows"] == []
        c.ok("DROP TABLE report_content; CREATE VIRTUAL TABLE report USING fts5(v); INSERT INTO report VALUES ('a')")
        assert next(iter(stream)).get("code") == "FORBIDDEN"
