"""A cluster has one database, and tells the clients that expect several."""
import json
import pathlib

from support import hrana
from support.cluster import Cluster
from support.group import Group
from support.harness import Context, scenario
from support.local_proxy import LocalProxy
from support.protocols import PATHS

ONE_DATABASE = ("a cluster has one database", "databases.md")
TOKENS = ("token add",)
REFUSED = {
    "CREATE DATABASE shop": ('near "DATABASE": syntax error', *ONE_DATABASE),
    "/* old */ drop\ndatabase if exists shop": ('near "database": syntax error', *ONE_DATABASE),
    "CREATE SCHEMA shop": ('near "SCHEMA": syntax error', *ONE_DATABASE),
    "USE `shop`": ('near "USE": syntax error', *ONE_DATABASE),
    "SHOW DATABASES": ("there are SHOW QUERIES", *ONE_DATABASE),
    "GRANT SELECT ON t TO ann": ('near "GRANT": syntax error', *TOKENS),
    "REVOKE ALL ON t FROM ann": ('near "REVOKE": syntax error', *TOKENS),
    "CREATE USER ann": ('near "USER": syntax error', *TOKENS),
    "CREATE ROLE staff": ('near "ROLE": syntax error', *TOKENS),
}


@scenario(start=False, cases={"in_a_cluster": (1,), "in_a_group": (2,)})
def refusals_say_what_to_do_on_every_protocol(ctx: Context, partitions: int) -> None:
    c = Group(ctx, partitions, settings={"mcp": True})[partitions]
    c.ok("CREATE TABLE t(k INTEGER PRIMARY KEY)")
    if partitions > 1:
        c.ok("ALTER TABLE t PARTITION BY (k)")
    client = c.client(keep_alive=True)
    for sql, words in REFUSED.items():
        assert words[0] in c.query(sql).must_fail(400, "SQL_ERROR")["message"]
        assert words[-1] in c.query("INSERT INTO t VALUES (1); " + sql).message
        for path in PATHS:
            statements = [sql, "SELECT 1"] if "sequence" in path.name else [sql]  # its last one is sent separately
            error = next(result["error"] for result in path.send(client, statements) if "error" in result)
            assert all(word in error for word in words), path.name
    assert c.query("SELECT count(*) FROM t").value == 0
    assert c.query("CREATE TABLE u(id INT NOT NULL role TEXT)").message == 'near "role": syntax error'

    for method, path in ("POST", "/v1/namespaces/shop/create"), ("DELETE", "/v1/namespaces/" + "x" * 900):
        message = c.client().request(method, path, "{}").must_fail(404, "NOT_FOUND")["message"]
        assert message.startswith('no such path: "' + path[:40]) and all(word in message for word in ONE_DATABASE)
    assert c.client().request("GET", "/v1/other").message == 'no such path: "/v1/other"'


@scenario(replicas=0)
def a_namespace_is_served_and_gives_a_notice(c: Cluster) -> None:
    def insert(server: Cluster | LocalProxy, namespace: str, token: bool | str = True) -> int:
        body = json.dumps({"requests": [hrana.execute("INSERT INTO t VALUES (1)"), hrana.CLOSE]})
        return server.client().request("POST", "/v2/pipeline", body, {"X-Namespace": namespace}, token).http

    c.ok("CREATE TABLE t(v)")
    # A node keeps only the first name, so the notice below shows that these two did not count.
    assert insert(c, "default") == 200
    assert insert(c, "stranger", token="not-the-clusters-token") == 401
    with LocalProxy(c) as proxy:
        assert insert(proxy, 'staging<b>"`%s\x9b\xff' + "x" * 500) == 200
    assert insert(c, "second") == 200
    assert c.query("SELECT count(*) FROM t").value == 3

    shown = '"%s"' % "staging?b????s??".ljust(64, "x")
    notice, = c.wait(lambda: c.status()["notices"], 20, "the notice")
    assert notice["code"] == "namespace_ignored" and shown in notice["message"] and "databases.md" in notice["remedy"]
    assert c.status()["problems"] == [] and shown in c.command("status").stdout
    log = pathlib.Path(c.data_dir, "log", "node1.log").read_text()
    assert log.count("x-namespace") == 1 and shown + " of the first token from 127.0.0.1" in log
