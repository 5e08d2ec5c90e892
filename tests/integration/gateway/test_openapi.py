"""docs/openapi.yaml is valid, has exactly the routes of the server, and describes the responses of a real cluster.

The validator comes from npm (tests/clients/openapi.mjs). Without Node.js or the network the scenario is skipped.
"""
import json
import os
import re
import subprocess

from support.client import read_to_end
from support.documents import read_document
from support.federation import dechunk
from support.harness import scenario
from support.npm import provide_clients

ROUTE = re.compile(r'\{"(/[^"]*)",\s+([A-Z_ |]+),\s+HTTP_(\w+),\s+AUTH_(\w+),')
METHODS = {"get", "head", "post", "put", "patch", "delete", "options", "trace"}
NUMBERS = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 50000) "
FAILS_LATE = NUMBERS + "SELECT zeroblob(9000), abs(-9223372036854775807 - (i = 100)) FROM n"


def validate(c, samples=()):
    """Returns the document. samples: (path of a schema in the document, value that must match it)."""
    provide_clients(c.ctx)
    environment = {name: value for name, value in c.environment().items() if name != "LD_PRELOAD"}
    done = subprocess.run(["node", "openapi.mjs", os.path.join(c.ctx.source_dir, "docs", "openapi.yaml")],
                          cwd=os.path.join(c.ctx.directory, "clients"), env=environment, input=json.dumps(samples),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr[-6000:]
    return json.loads(done.stdout)


def served_routes(c):
    """{path: {(method, role)}} in the order of the server's table. The role is None if no token is needed."""
    source = read_document(c, "node/routes/routes.c")
    routes = ROUTE.findall(source)
    assert len(routes) == source.count('{"/') - source.count('[] = {"/'), "the pattern misses a route"
    lowest = {"NONE": "read"}  # /query checks the role of each statement
    return {path: {(method.lower(), None if token == "OPEN" else lowest.get(role, role.lower()))
                   for method in re.findall(r"HTTP_(\w+)", methods)} for path, methods, token, role in routes}


def documented_routes(document):
    """{path: {(method, role)}}"""
    routes = {}
    for path, item in document["paths"].items():
        for method in METHODS & set(item):
            role = item[method].get("x-role")
            assert bool(item[method].get("security", document["security"])) == bool(role), (path, method)
            routes.setdefault(path, set()).add((method, role))
    for protocol in document["x-other-protocols"]:
        for route in protocol["routes"]:
            assert route["path"] not in routes, route
            routes[route["path"]] = {(method, route.get("role")) for method in route["methods"]}
    return routes


def check_against_the_source(c, document):
    served, reached = served_routes(c), set()
    for path, operations in documented_routes(document).items():
        route = next((r for r in served if r == path or (r.endswith("*") and path.startswith(r[:-1]))), None)
        assert operations == served.get(route), path
        reached.add(route)
    assert reached == set(served), set(served) - reached
    codes = re.findall(r"X\((\w+), \d+\)", read_document(c, "common/api/answer.h"))
    assert document["components"]["schemas"]["ErrorCode"]["enum"] == codes
    assert "[%s]" % document["info"]["version"] in read_document(c, "configure.ac")


@scenario(timeout_s=180, replicas=1, settings={"logging": {"slow_query_ms": 1}}, long=True)
def document_is_valid_and_matches_the_routes_and_responses(c):
    document, samples, succeeded = validate(c), [], set()
    check_against_the_source(c, document)
    replica = c.replicas()[0]

    def call(status, path, target=None, body=None, node=None, **more):
        method = "get" if body is None else "post"
        answer = c.client(node).request(method.upper(), target or path, body, **more)
        assert answer.http == status, (path, answer.text[:500])
        response, media = document["paths"][path][method]["responses"][str(status)], answer.headers.get_content_type()
        assert media in response["content"] and all(name in answer.headers for name in response.get("headers", ()))
        if media == "application/json":
            samples.append((["paths", path, method, "responses", str(status), "content", media, "schema"], answer.json))
        if status == 200:
            succeeded.add(path)

    def query(status, request, **more):
        samples.append((["components", "schemas", "QueryRequest"], request))
        call(status, "/query", body=json.dumps(request), **more)

    bodies = document["paths"]["/query"]["post"]["requestBody"]["content"]
    for example in bodies["application/json"]["examples"].values():
        query(200, example["value"])
    call(200, "/query", "/query?timeout_ms=20000", bodies["application/sql"]["example"],
         headers={"Content-Type": "application/sql"})
    query(200, bodies["application/json"]["examples"]["write"]["value"], node=replica)  # it is repeated
    call(200, "/cancel", body='{"cancel_key":"never sent"}', node=replica)
    call(200, "/revoke", body='{"request_id":"never sent"}', node=replica)
    values = "SELECT *, NULL, 9e999, 9007199254740993 FROM bear"
    for options in ({"integers": "text"}, {"format": "objects"}, {"format": "ndjson"}):
        query(200, {"sql": values, **options})
    query(200, {"sql": "SELECT * FROM bear, 127.0.0.1:%d@den" % c.node_port(c.master())})
    query(200, {"sql": "SHOW REPLICAS"})
    query(200, {"sql": NUMBERS + "SELECT max(i) FROM n"})  # it is streamed, and gives /slow an entry
    query(400, {"sql": "SELECT 1; SELECT * form bear"})
    query(401, {"sql": "SELECT 1"}, token=None)
    query(403, {"sql": "DELETE FROM bear"}, headers={"Grizzly-Role-Max": "read"})
    query(404, {"sql": "REMOVE REPLICA node9"})
    query(409, {"sql": "INSERT INTO bear(name) VALUES ('Ursa')"})
    query(504, {"sql": "SELECT 1", "consistency": "session", "min_lsn": 1 << 40, "timeout_ms": 1})
    with c.open_query(FAILS_LATE) as s:
        interrupted = json.loads(dechunk(read_to_end(s))[0])
    samples.append((["components", "schemas", "InterruptedResponse"], interrupted))

    call(409, "/changes")
    query(200, {"sql": "START FEED"})
    call(200, "/changes", "/changes?follow=0")
    call(410, "/changes", "/changes?after=1-00000000")
    call(400, "/watch", "/watch?sql=VACUUM")
    call(413, "/watch", body='{"sql":"SELECT zeroblob(2000000)"}')
    call(400, "/partition", body="no step")
    refused = {"/tokens", "/tokens/group", "/partition", "/partitions/{partition}/{report}", "/watch"}
    for path in document["paths"]:
        if path not in ("/query", "/changes", "/revoke", "/cancel", *refused):
            call(200, path, path.format(request_id="order-1749", file="main.js", id="0"))
    call(200, "/ready", "/ready?version=true")
    call(200, "/status", node=replica)
    call(200, "/writes/{request_id}", "/writes/never-sent")
    call(503, "/master", node=replica)
    call(400, "/events", "/events?last=0")
    call(400, "/tokens", body="a single host shares no tokens")
    call(403, "/tokens/group", body="nor does a plain cluster")
    assert succeeded == set(document["paths"]) - refused
    validate(c, samples)
