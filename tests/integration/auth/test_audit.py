"""logging.audit: one line for each statement and denial, wherever the request arrives."""
import json
import pathlib
import re
import socket

from support import hrana
from support.client import Client
from support.feed import Stream
from support.group import Group
from support.harness import scenario
from support.protocols import PATHS
from support.tokens import add, ask, assert_denied, await_token, client_with, get, reload_with

CLASSES = ["schema", "denied", "write", "read"]
SETTINGS = {"roles": {"app": {"select": ["t"], "insert": ["t"]}}, "logging": {"audit": CLASSES}, "mcp": True}
FROM = "127.0.0.9"


class DistantClient(Client):
    """Its address differs from that of the nodes."""

    def open_socket(self):
        s = socket.create_connection((self.host, self.port), self.timeout_s, (FROM, 0))
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return s


def distant(c, token, node=None):
    return DistantClient("127.0.0.1", c.node_port(node) if node else c.port, token, 30 * c.ctx.slow)


class AuditLog:
    def __init__(self, *clusters):
        self.paths = [pathlib.Path(c.data_dir, "log", "audit.jsonl") for c in clusters]
        self.offsets = [0] * len(clusters)
        self.take()

    def take(self):
        """The new lines about statements, in the order of their times."""
        lines = []
        for i, path in enumerate(self.paths):
            text = path.read_bytes()[self.offsets[i]:]
            text = text[:text.rfind(b"\n") + 1]
            self.offsets[i] += len(text)
            lines += [line for line in map(json.loads, text.splitlines()) if line["action"] in CLASSES]
        return sorted(lines, key=lambda line: line["time"])

    def take_briefly(self):
        return [(line["action"], line["detail"], line["outcome"]) for line in self.take()]


@scenario(replicas=1, settings=SETTINGS, cases={"cluster": (1,), "group": (2,)})
def each_statement_has_one_line_on_every_protocol(c, partitions):
    token = add(c, "shop", "app")
    g = Group(c.ctx, partitions, replicas=1, settings=SETTINGS, first=c)
    c.ok("CREATE TABLE t(a); CREATE TABLE secret(a)")
    last = g[partitions]
    await_token(last, token)
    client, log = distant(last, token, last.replicas()[0]), AuditLog(*g.clusters.values())
    for path in PATHS:
        allowed = "SELECT a FROM t WHERE a = 'value'" if path.only_reads else "INSERT INTO t VALUES ('value')"
        for sql, action in (allowed, "read" if path.only_reads else "write"), ("SELECT 'value' FROM secret", "denied"):
            path.send(client, [sql, "SELECT 1"][:1 if path.only_reads else 2])
            lines = [line for line in log.take() if not re.match(r"SELECT (\?$|last_insert)", line["detail"])]
            assert [(line["action"], line["detail"], line["by"]) for line in lines] == [
                (action, sql.replace("'value'", "?"), 'token "shop" from ' + FROM)], (path.name, lines)
            assert lines[0]["outcome"] == ("error: FORBIDDEN" if action == "denied" else "ok")
            assert lines[0]["request_id"]


@scenario(replicas=1, settings={"roles": SETTINGS["roles"]}, quick=True, tsan=True)
def the_setting_chooses_the_classes(c):
    log, replica = AuditLog(c), c.replicas()[0]
    app, writer, deploy = add(c, "shop", "app"), add(c, "w", "write"), add(c, "deploy", "migrate")
    c.ok("CREATE TABLE t(a UNIQUE)")
    ask(c, "wrong", "SELECT 1")
    assert log.take() == []

    reload_with(c, logging={"audit": ["schema", "denied"]})
    ask(c, deploy, "CREATE TABLE u(a DEFAULT 'value'); INSERT INTO u VALUES (1); PRAGMA user_version = 3", replica)
    s = hrana.open_stream(c, replica, token=deploy)
    s.run("BEGIN", "DROP TABLE u", "COMMIT", "CREATE INDEX i ON t(a)", "VACUUM")
    ask(c, deploy, "DROP TABLE u")
    assert log.take_briefly() == [
        ("schema", "CREATE TABLE u(a DEFAULT ?)", "ok"), ("schema", "PRAGMA user_version = ?", "ok"),
        ("schema", "DROP TABLE u", "ok"), ("schema", "CREATE INDEX i ON t(a)", "ok"), ("schema", "VACUUM", "ok"),
        ("schema", "DROP TABLE u", "error: SQL_ERROR")]

    c.ok("CREATE TABLE u(a)")
    ask(c, deploy, "SELECT :a([); DROP TABLE 'u'", params=[1]).must()
    assert log.take_briefly() == [("schema", "CREATE TABLE u(a)", "ok"), ("schema", "DROP TABLE 'u'", "ok")]

    assert_denied(ask(c, writer, "INSERT INTO t VALUES (1); DROP TABLE t", replica), "The role migrate is enough")
    ask(c, writer, "STOP FEED", replica)
    hrana.open_stream(c, token=writer).pipeline(hrana.execute("STOP FEED"), hrana.execute("DROP TABLE t"))
    hrana.open_stream(c, token=app).pipeline({"type": "sequence", "sql": "SELECT 1; DELETE FROM t; SELECT 2"})
    get(c, app, "/backup")
    get(c, app, "/watch?sql=SELECT+*+FROM+u")
    get(c, None, "/changes?token=" + writer)
    assert log.take_briefly() == [("denied", detail, "error: FORBIDDEN") for detail in (
        "DROP TABLE t", "STOP FEED", "STOP FEED", "DROP TABLE t", "DELETE FROM t", "GET /backup", "SELECT * FROM u",
        "GET /changes")]
    distant(c, "wrong-token", replica).query("SELECT 1")
    assert [(line["detail"], line["by"], line["outcome"]) for line in log.take()] == [
        ("POST /query", "a client from " + FROM, "error: UNAUTHORIZED")]
    get(c, None, "/status&token=" + writer)
    assert log.take_briefly() == [("denied", "GET /status&token", "error: UNAUTHORIZED")]

    reload_with(c, logging={"audit": ["write", "read"]})
    c.ok("START FEED")
    ask(c, app, "INSERT INTO t VALUES ('value'), ('value')")
    for options in {"path": "/watch", "sql": "SELECT a FROM t"}, {"path": "/changes"}:
        with Stream(client_with(c, app), **options) as stream:
            next(iter(stream))
    assert log.take_briefly() == [("write", "INSERT INTO t VALUES (?)", "error: CONSTRAINT"),
                                  ("read", "SELECT a FROM t", "ok"), ("read", "GET /changes", "ok")]
    assert b"value" not in log.paths[0].read_bytes() and writer.encode() not in log.paths[0].read_bytes()


@scenario(replicas=0, settings=SETTINGS)
def no_header_and_no_departure_hides_a_statement(c):
    admin, log = add(c, "ops", "admin"), AuditLog(c)
    headers = {"Grizzly-Uncounted": "1", "Grizzly-Forwarded": "1", "Grizzly-Client": "somebody else",
               "Grizzly-Node-Proof": "0", "Grizzly-Query": "1 0 1 0 1 1 somebody"}
    client = distant(c, admin)
    for sql in "CREATE TABLE t(a)", "DROP TABLE missing":
        client.request("POST", "/query", json.dumps({"sql": sql}), headers)
        assert [(line["detail"], line["by"]) for line in log.take()] == [(sql, 'token "ops" from ' + FROM)]

    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"
    for path, body in ("/query", {"sql": endless}), ("/v3/cursor", {"batch": {"steps": [{"stmt": {"sql": endless}}]}}):
        with Stream(client, path, body=json.dumps(body)) as stream:
            assert stream.response.read(100000)
        line, = c.wait(log.take, 20, "the line of the read that was broken off")
        assert line["action"] == "read" and line["by"].endswith(FROM), line


@scenario(replicas=0, settings=SETTINGS)
def one_line_counts_the_denials_beyond_100_a_second(c):
    s, log = hrana.open_stream(c, token=add(c, "shop", "app")), AuditLog(c)
    s.pipeline(*[hrana.execute("SELECT * FROM secret")] * 1000)
    lines = []

    def counted():
        lines.extend(log.take())
        return sum(int(line["detail"].split()[0]) if line["outcome"] == "omitted" else 1 for line in lines)
    c.wait(lambda: counted() == 1000, 20, "all denials to be counted")
    assert [line["outcome"] for line in lines[:101]] == ["error: FORBIDDEN"] * 100 + ["omitted"]


@scenario(replicas=0, settings={"roles": SETTINGS["roles"]})
def a_reload_records_that_roles_have_changed(c):
    log = AuditLog(c)
    reload_with(c, roles=SETTINGS["roles"])
    reload_with(c, roles={"app": {"select": ["*"]}})
    reload_with(c, roles={})
    lines = log.paths[0].read_text().splitlines()
    assert ["roles" in line for line in lines if json.loads(line)["action"] == "reload"] == [False, True, True]
