"""A cluster has one database, and tells the clients that expect several."""
import itertools
import json

from support import hrana
from support.client import Answer, Client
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


@scenario(replicas=1)
def another_namespace_is_refused(c: Cluster) -> None:
    sql = "INSERT INTO t VALUES (1)"
    pipeline = {"requests": [hrana.execute(sql), hrana.CLOSE]}
    bodies = {"/v2/pipeline": pipeline, "/parallel/v3/pipeline": pipeline, "/": {"statements": [sql]},
              "/v3/cursor": {"batch": {"steps": [{"stmt": {"sql": sql}}]}},
              "/query": {"sql": sql}, "/db/execute": [sql]}

    def insert(client: Client, path: str, namespace: str, token: bool | str = True) -> Answer:
        headers = {"X-Namespace": namespace, "Content-Type": "application/json"}
        return client.request("POST", path, json.dumps(bodies[path]), headers, token)

    c.ok("CREATE TABLE t(v)")
    insert(c.client(), "/query", "staging", token="not-the-clusters-token").must_fail(401, "UNAUTHORIZED")
    with LocalProxy(c) as proxy:
        targets = list(itertools.product((c.client(), c.client(c.replicas()[0]), proxy.client()), bodies))
        for (client, path), namespace in itertools.product(targets, ("staging", "Default", "\x9b%s" * 200)):
            answer = insert(client, path, namespace)
            assert (answer.http, answer.json["code"]) == (404, "NOT_FOUND"), (path, answer)
            assert all(word in answer.json["message"] for word in ("x-namespace", *ONE_DATABASE)), (path, answer)
        assert c.query("SELECT count(*) FROM t").value == 0
        for (client, path), namespace in itertools.product(targets, ("default", "")):
            assert insert(client, path, namespace).http == 200, path
    assert c.query("SELECT count(*) FROM t").value == 2 * len(targets)
