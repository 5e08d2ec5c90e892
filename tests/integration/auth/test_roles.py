"""The roles monitor, backup and migrate, the routes of every role, and how roles that are not ranked are stored."""
import json
import pathlib
import re

from support import hrana
from support.fakes import Listener
from support.group import Group, address
from support.harness import scenario
from support.hosts import Hosts
from support.tokens import add, ask, assert_denied, await_token, client_with, get, reload_with, token_command

ROLES = {"viewer": {"select": ["t"]}, "editor": {"select": ["t"], "insert": ["t"]}, "gone": {"select": ["t"]}}
EVERYBODY = "read write admin monitor backup migrate viewer editor gone"
READERS = "read write admin backup migrate"
SQL = READERS + " viewer editor"
WRITERS = "write admin migrate editor"
MONITORS = READERS + " monitor"

SELECT = {"sql": "SELECT * FROM t"}
PIPELINE = {"requests": [hrana.execute(SELECT["sql"]), hrana.CLOSE]}
BATCH = {"batch": {"steps": [{"stmt": SELECT}]}}

# For each route: who may use it, and a request. A body makes it a POST.
ROUTES = {
    "/query": (SQL, SELECT),
    "/v1/execute": (SQL, {"stmt": SELECT}),
    **{url + "/pipeline": (SQL, PIPELINE) for url in (
        "/v2", "/v3", "/concurrent/v2", "/concurrent/v3", "/parallel/v2", "/parallel/v3", "/parallel//v3")},
    **{path: (SQL, BATCH) for path in (
        "/v1/batch", "/v3/cursor", "/concurrent/v3/cursor", "/parallel/v3/cursor", "/parallel//v3/cursor")},
    **{url + "/cancel": (SQL, {"cancel_key": "k"}) for url in ("", "/concurrent", "/parallel")},
    **{url + "/revoke": (WRITERS, {"idempotency_key": "k"}) for url in ("", "/concurrent", "/parallel")},
    "/writes/*": (SQL, None, "/writes/some-id"),
    "/changes": (SQL, None, "/changes?follow=0"),
    "/watch": (SQL, SELECT),
    "/db/execute*": (WRITERS + " viewer", ["INSERT INTO t VALUES (1)"]),  # Its statement is refused, with status 200.
    "/db/query*": (SQL, [SELECT["sql"]]),
    "/db/request*": (SQL, [SELECT["sql"]]),
    "/": (SQL, {"statements": [SELECT["sql"]]}),
    "/mcp": (SQL, {"jsonrpc": "2.0", "id": 1, "method": "tools/list"}),
    "/nodes*": (SQL, None),
    **{path: (SQL + " monitor", None) for path in ("/status*", "/version")},
    **{path: (MONITORS, None) for path in ("/metrics", "/cluster", "/events", "/history")},
    "/slow": (READERS, None),
    "/partitions/*": (READERS, None, "/partitions/1/slow"),
    **{path: ("admin backup", None) for path in ("/archive", "/backup", "/backup/cut", "/db/backup*", "/dump")},
    **{path: ("admin", "") for path in ("/db/load*", "/boot", "/tokens")},
    **{path: ("", "") for path in ("/partition", "/tokens/group")},  # only the first token
    "/tokens/*": ("admin", None, "/tokens/0"),
    **{path: (EVERYBODY, None) for path in (
        "/v1", "/v2", "/v3", "/concurrent/v2", "/concurrent/v3", "/parallel/v2", "/parallel/v3", "/health", "/ready",
        "/master", "/readyz*", "/v3-protobuf*", "/export/*", "/sync/*", "/info", "/console*")},
    **{path: (EVERYBODY, "") for path in ("/wal_log.*", "/proxy.*")},
}
ROUTES |= {path.replace("/parallel/", "/read-committed/"): route for path, route in ROUTES.items()}


def status_of(client, route, headers=None):
    _, body, *path = ROUTES[route]
    connection = client.open_connection()
    try:
        connection.request("GET" if body is None else "POST", path[0] if path else route.rstrip("*"),
                           None if body is None else json.dumps(body),
                           {"Authorization": "Bearer " + client.token, **(headers or {})})
        return connection.getresponse().status
    finally:
        connection.close()


@scenario(replicas=1, settings={"roles": ROLES, "mcp": True}, quick=True)
def every_role_on_every_route(c):
    source = pathlib.Path(c.ctx.source_dir, "node/routes/routes.c").read_text()
    assert sorted(re.findall(r'\{"(/[^"]*)", HTTP_', source)) == sorted(ROUTES), "list each route in ROUTES"
    c.ok("CREATE TABLE t(a)")
    c.ok("START FEED")
    c.wait_converged()
    tokens = {role: add(c, role, role) for role in EVERYBODY.split()}
    reload_with(c, roles={name: rights for name, rights in ROLES.items() if name != "gone"})
    for node in c.master(), c.replicas()[0]:
        for role, token in tokens.items():
            client = client_with(c, token, node)
            for route, (allowed, *_) in ROUTES.items():
                status = status_of(client, route)
                assert status != 401 and (status == 403) != (role in allowed.split()), (node, role, route, status)
    for role, route in ("backup", "/backup"), ("editor", "/revoke"), ("migrate", "/db/execute*"):
        assert status_of(client_with(c, tokens[role]), route, {"Grizzly-Role-Max": "read"}) == 403, role
    assert status_of(client_with(c, tokens["monitor"]), "/query", {"Grizzly-Role-Max": "admin"}) == 403
    for role in "monitor", "gone":
        body = json.dumps({**SELECT, "token": tokens[role]})
        assert_denied(c.client().request("POST", "/query", body, token=None))
    assert [get(c, tokens[role], "/status").headers["Grizzly-Role"] for role in ("monitor", "viewer")] == [
        "monitor", "viewer"]
    listed = {t["name"]: t["role"] for t in json.loads(token_command(c, "list", "--json").stdout)}
    assert listed == {**{role: role for role in tokens}, "gone": "(undefined)"}
    assert token_command(c, "add", "typo", "--role", "veiwer").returncode == 2


ADMINISTRATION = ["ADD REPLICA 127.0.0.1:{port}", "REMOVE REPLICA node2", "ADD PARTITION 127.0.0.1:{port}",
                  "ALTER PARTITION 1 ADDRESS 127.0.0.1:{port}", "REMOVE PARTITION 2", "ABANDON PARTITION 2",
                  "REBALANCE PARTITIONS", "STOP REBALANCE", "START FEED", "STOP FEED", "REMOVE SINK s", "SHOW QUERIES",
                  "SHOW STATEMENTS", "RESET STATEMENTS", "CANCEL QUERY '1'"]


class Counter(Listener):
    def __init__(self):
        self.connections = 0
        super().__init__()

    def serve(self, s):
        self.connections += 1
        s.close()


@scenario(replicas=1, cases={"cluster": (1,), "group": (2,)})
def migrate_changes_the_schema_and_nothing_of_the_cluster(c, partitions):
    token, listener = add(c, "deploy", "migrate"), Counter()
    last = Group(c.ctx, partitions, replicas=1, first=c)[partitions]
    await_token(last, token)
    for n, node in enumerate((last.master(), last.replicas()[0])):
        for sql in ("CREATE TABLE t%d(a)", "ALTER TABLE t%d ADD b", "CREATE INDEX i{0} ON t%d(b)".format(n),
                    "INSERT INTO t%d VALUES (1, 2)", "ANALYZE t%d", "PRAGMA user_version = 7%d", "VACUUM -- %d"):
            ask(last, token, sql % n, node).must()
        s = hrana.open_stream(last, node, "/parallel/v3", token)
        s.run("PRAGMA foreign_keys = OFF", "BEGIN", "CREATE TABLE fresh(a)", "INSERT INTO fresh SELECT a FROM t%d" % n,
              "DROP TABLE t%d" % n, "ALTER TABLE fresh RENAME TO t%d" % n, "COMMIT")
        s.run("CREATE INDEX j%d ON t%d(a)" % (n, n))
        assert ask(last, token, "SELECT * FROM t%d" % n).rows == [[1]]
        for sql in (text.format(port=listener.port) for text in ADMINISTRATION):
            assert_denied(ask(last, token, sql, node), "role admin", "is migrate")
            with hrana.fails("SQLITE_AUTH", "role admin"):
                s.run(sql)
        assert_denied(ask(last, token, "DROP TABLE t%d" % n, node, headers={"Grizzly-Role-Max": "write"}))
    if partitions == 1:  # The cluster's own address gets the first token, limited to write.
        ask(c, token, "INSERT INTO %s@t0 VALUES (5)" % address(c)).must()
        for sql in "DROP TABLE %s@t0", "CREATE TABLE %s@t9(a)":
            assert not ask(c, token, sql % address(c)).ok
        assert c.query("SELECT count(*) FROM t0").value == 2
    assert listener.connections == 0


@scenario(replicas=1, cases={"cluster": (1,), "group": (2,)})
def backup_downloads_everything_and_changes_nothing(c, partitions):
    token = add(c, "nightly", "backup")
    Group(c.ctx, partitions, first=c)
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)" + "; ALTER TABLE t PARTITION BY (id)" * (partitions > 1))
    c.ok("INSERT INTO t SELECT value FROM generate_series(1, 20)")
    c.wait_converged()
    for node in c.master(), c.replicas()[0]:
        assert len(re.findall(r"\(\d+\)", get(c, token, "/dump", node).text)) == 20
        assert get(c, token, "/backup/cut" if partitions > 1 else "/backup", node).http == 200
        assert ask(c, token, "SELECT count(*) FROM t", node).value == 20
        assert_denied(ask(c, token, "DELETE FROM t", node))
    assert get(c, token, "/partitions/%d/archive" % partitions).http == (200 if partitions > 1 else 404)
    get(c, None, "/watch?sql=SELECT+1&token=" + token).must_fail(403, "FORBIDDEN")


def messages_about_roles(c):
    return [p["message"] for p in c.status()["problems"] if p["code"] == "roles_differ"]


@scenario(replicas=0, settings={"roles": {"app": {"select": ["a", "b*"]}}})
def a_partition_with_other_roles_is_a_problem(c):
    g = Group(c.ctx, 2, first=c)
    c.wait(lambda: ["partition 2" in m for m in messages_about_roles(c)] == [True], 20, "roles_differ")
    reload_with(g[2], roles={"APP": {"delete": [], "select": ["B*", "A", "bb*"]}})
    c.wait(lambda: messages_about_roles(c) == [], 20, "the same roles in another order")


@scenario(start=False, timeout_s=120)
def a_host_takes_over_the_roles_and_one_with_other_roles_is_a_problem(ctx):
    roles = {"app": {"select": ["table_%04d" % n for n in range(4500)]}}  # near the limit
    hosts = Hosts(ctx, 2, settings={"roles": roles}).start()
    token = add(hosts[1], "app", "app")
    hosts[1].ok("CREATE TABLE table_4499(a)")
    with_token = client_with(hosts[2], token)
    hosts.wait(lambda: with_token.query("SELECT * FROM table_4499", consistency="stale").ok, 20, "the second host")
    assert messages_about_roles(hosts[1]) == []
    reload_with(hosts[1], roles={})
    for host in hosts:
        hosts.wait(lambda: [hosts[1].address in m and hosts[2].address in m
                            for m in messages_about_roles(host)] == [True], 20, "roles_differ")
