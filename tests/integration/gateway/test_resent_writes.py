"""Writes that a node must not send again, although they look like reads or have met NO_MASTER."""
import itertools
import json
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.cluster import Cluster
from support.fakes import FakeMaster
from support.group import Group
from support.harness import Context, build_preloaded, scenario
from support.hrana import CLOSE, execute, open_stream, transaction, uuid7

COPIES = "SELECT v, count(*) FROM log GROUP BY v"


def with_extension(ctx: Context) -> dict[str, Any]:
    library = os.path.join(ctx.directory, "writing_function.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "writing_function.c"), library)
    return {"sql": {"extensions": [library]}}


def writing_select(value: int) -> str:
    return "SELECT run_sql('INSERT INTO log VALUES (%d)')" % value


def pipeline_of(request: dict[str, Any]) -> tuple[str, str]:
    return "/v2/pipeline", json.dumps({"requests": [request]})


def forms_of(sql: str) -> list[tuple[str, str]]:
    return [("/query", json.dumps({"sql": sql})), pipeline_of(execute(sql)), pipeline_of(transaction(sql))]


@scenario(start=False, timeout_s=90)
def select_that_writes_is_not_repeated_after_a_failover(ctx: Context) -> None:
    c = ctx.cluster(settings=with_extension(ctx) | {"durability": "all", "commit_timeout_ms": 30000}).start()
    c.ok("CREATE TABLE log(v)")
    for value in range(3):
        c.wait_all_up()
        c.wait_converged()
        pid, (replica, other) = c.pid(c.master()), c.replicas()
        client, before = c.client(replica), c.node_status(replica)["durable_lsn"]
        frozen = c.freeze(other)  # The write is logged, but gets no response.
        answer = ThreadPoolExecutor(1).submit(client.request, "POST", *forms_of(writing_select(value))[value])
        c.wait(lambda: c.node_status(replica)["durable_lsn"] > before, 20, "the write to be logged")
        os.kill(pid, signal.SIGKILL)
        c.thaw(frozen)
        assert answer.result().json.get("outcome") == "unknown", answer.result().text
        c.wait_writable()
    assert all(copies == 1 for _, copies in c.query(COPIES).rows)


@scenario(start=False)
def select_on_a_kept_stream_has_an_unknown_outcome_if_it_may_have_committed(ctx: Context) -> None:
    def answer(number: int, s: socket.socket) -> bool:
        is_copy = number > 1 and fake.requests[-1][1] == fake.requests[-2][1]
        if is_copy:
            s.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}")
        return False

    c = ctx.cluster(settings=with_extension(ctx)).start()
    outside = open_stream(c).run("CREATE TEMP TABLE kept(v)").baton
    inside = open_stream(c).run("BEGIN", "SELECT 1").baton
    call = writing_select(1)
    with FakeMaster(c, answer) as fake:
        def send(baton: str, *sqls: str) -> Any:
            body = json.dumps({"baton": baton, "requests": [execute(sql) for sql in sqls]})
            return c.client(fake.node).request("POST", "/v2/pipeline", body).json

        for response in (send(outside, call), send(inside, call, "COMMIT")):
            assert response != {} and response["results"][0]["error"]["outcome"] == "unknown", response
        assert send(outside, "SELECT abs(1)") == send(outside, "BEGIN", call) == {}
        assert send(inside, call) == send(inside, call, "ROLLBACK") == {}


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def select_with_an_idempotency_key_writes_once(ctx: Context, partitions: int) -> None:
    g = Group(ctx, partitions, replicas=1, settings=with_extension(ctx))
    g.ok("CREATE TABLE log(v)")
    places = [(c, node) for c in g.clusters.values() for node in (c.master(), *c.replicas())]
    cases = list(itertools.product(("/v2", "/parallel/v3"), (execute, transaction)))
    for value, (prefix, form) in enumerate(cases):
        headers = {"Grizzly-Idempotency-Key": uuid7()}
        for request in (form(writing_select(value)), execute("SELECT run_sql('SELECT 1')")):  # A read ignores the key.
            for c, node in places:
                stream = open_stream(c, node, prefix)
                stream.headers = headers
                results = stream.pipeline(request, CLOSE)
                assert '"message"' not in json.dumps(results), results
    assert g.query(COPIES).rows == [[value, 1] for value in range(len(cases))]


@scenario(start=False)
def select_that_only_calls_an_extension_is_repeated(ctx: Context) -> None:
    def answer(number: int, s: socket.socket) -> bool:
        if number % 2 == 0:
            s.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}")
        return False

    c = ctx.cluster(settings=with_extension(ctx)).start()
    with FakeMaster(c, answer) as fake:
        for form in forms_of("SELECT run_sql('SELECT 1')") + [("/query", '{"sql":"SHOW PARTITIONS"}')]:
            assert c.client(fake.node).request("POST", *form).json == {}, form


@scenario(start=False)
def select_writes_once_at_any_node_of_a_group(ctx: Context) -> None:
    g = Group(ctx, replicas=1, settings=with_extension(ctx))
    g.ok("CREATE TABLE log(v)")
    places = [(g[p], node) for p in (1, 2) for node in (g[p].master(), *g[p].replicas())]
    for value, (c, node) in enumerate(places):
        for form in forms_of(writing_select(value)):
            answer = c.client(node).request("POST", *form)
            assert answer.http == 200 and '"message"' not in answer.text, answer.text
    assert g.query(COPIES).rows == [[value, 3] for value in range(len(places))]


@scenario(start=False)
def refused_select_has_not_written_in_another_cluster(ctx: Context) -> None:
    c = ctx.cluster(replicas=1, settings=with_extension(ctx)).start()
    c.ok("CREATE TABLE log(v); CREATE TABLE one AS SELECT 1")
    for node in (c.master(), *c.replicas()):
        answer = c.query("%s FROM 127.0.0.1:%d@one" % (writing_select(1), c.node_port(node)))
        assert c.query(COPIES).rows == [] and "send the SELECT to that cluster" in answer.message, answer.text
    open_stream(c, c.replicas()[0]).run("CREATE TEMP TABLE kept(v)", writing_select(1), "SELECT * FROM kept")
    assert c.query(COPIES).rows == [[1, 1]]


@scenario(start=False)
def retried_select_gets_its_first_response_although_it_would_not_write_again(ctx: Context) -> None:
    c = ctx.cluster(replicas=1, settings=with_extension(ctx)).start()
    c.ok("CREATE TABLE log(v)")
    for node in (c.master(), c.master(), *c.replicas()):
        assert c.query("SELECT run_sql('ALTER TABLE log ADD w')", node=node, request_id="add").value == 0
    assert c.query("SELECT run_sql('SELECT 1')", request_id="add").value == 0  # A read ignores the key.


@scenario(start=False)
def as_of_refuses_a_function_that_runs_sql(ctx: Context) -> None:
    c = ctx.cluster(replicas=0, settings=with_extension(ctx)).start()
    c.ok("START FEED")
    lsn = c.ok("CREATE TABLE log(v)")["lsn"]
    c.ok("INSERT INTO log VALUES (1)")
    assert "runs SQL" in c.query("SELECT run_sql('SELECT * FROM log')", as_of=lsn).must_fail(409, "CONFLICT")["message"]
    assert c.query("SELECT count(*), run_sql('') FROM log", as_of=lsn).rows == [[0, 0]]


@scenario()
def write_is_not_sent_again_after_no_master_with_an_unknown_outcome(c: Cluster) -> None:
    refusal = b'{"status":"error","code":"NO_MASTER","message":"the node is stopping","outcome":"unknown"}'

    def answer(_: int, s: socket.socket) -> bool:
        is_copy = len(fake.requests) > 1 and fake.requests[-1][1] == fake.requests[-2][1]
        status, body = (200, b"{}") if is_copy else (503, refusal)
        s.sendall(b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))
        return True

    write = "INSERT INTO fake VALUES (1)"
    with FakeMaster(c, answer) as fake:
        for form in forms_of(write) + [("/query", '{"sql":"ADD REPLICA 127.0.0.1:1"}')]:
            assert c.client(fake.node).request("POST", *form).must_fail(503, "NO_QUORUM")["outcome"] == "unknown"
        assert c.query(write, node=fake.node, request_id="once").json == {}
        assert c.query("SELECT 1", node=fake.node).json == {}
