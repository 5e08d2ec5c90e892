"""The proxy and the drivers repeat a SELECT, unless an extension's function has written in it."""
import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.cluster import Cluster
from support.driver import connect, grizzlydb, raises, rows
from support.group import Group
from support.harness import Context, build_preloaded, scenario
from support.hrana import execute, fails, open_stream, statement, transaction
from support.java import NO_ASAN, jdbc_url, talk_to_java
from support.local_proxy import LocalProxy
from support.proxy import Proxy, Request

WRITE = "SELECT run_sql('INSERT INTO log VALUES (1)')"
READ = "SELECT run_sql('SELECT 1')"
STORE = {"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"}


def with_extension(ctx: Context) -> dict[str, Any]:
    library = os.path.join(ctx.directory, "writing_function.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "../gateway/writing_function.c"), library)
    return {"sql": {"extensions": [library]}}


def start(ctx: Context, partitions: int = 1) -> Cluster:
    c = Group(ctx, partitions, replicas=1, settings=with_extension(ctx))[partitions]
    c.ok("CREATE TABLE log(v)")
    return c


def count(c: Cluster) -> int:
    return int(c.query("SELECT count(*) FROM log").value)


def lose_next_success(network: Proxy, text: bytes = b"run_sql") -> list[Request]:
    lost: list[Request] = []

    def handle(request: Request) -> bytes | None:
        answer = request.forward()
        if lost or text not in request.body or b"CONFLICT" in answer:
            return answer
        lost.append(request)
        return None

    network.handle = handle
    return lost


def forms_of(sql: str) -> list[tuple[str, dict[str, Any]]]:
    batch = {"steps": [{"stmt": statement(sql)}]}
    return [("/query", {"sql": sql}), ("/v1/execute", {"stmt": statement(sql)}), ("/v1/batch", {"batch": batch}),
            ("/v2/pipeline", {"requests": [execute(sql)]}), ("/v3/cursor", {"batch": batch}),
            ("/parallel/v3/pipeline", {"requests": [transaction(sql)]}),
            ("/parallel/v2/pipeline", {"baton": "0" * 50, "requests": [execute(sql)]})]


@scenario(start=False, timeout_s=90)
def the_proxy_does_not_repeat_the_write_after_a_failover(ctx: Context) -> None:
    c = ctx.cluster(settings=with_extension(ctx) | {"durability": "all", "commit_timeout_ms": 30000}).start()
    c.ok("CREATE TABLE log(v)")
    c.wait_converged()
    pid, (replica, other) = c.pid(c.master()), c.replicas()
    with LocalProxy(c) as proxy:
        before = c.node_status(replica)["durable_lsn"]
        frozen = c.freeze(other)  # The write is logged, but gets no response.
        answer = ThreadPoolExecutor(1).submit(proxy.client().request, "POST", "/v2/pipeline",
                                              json.dumps({"requests": [execute(WRITE)]}))
        c.wait(lambda: c.node_status(replica)["durable_lsn"] > before, 20, "the write to be logged")
        os.kill(pid, signal.SIGKILL)
        c.thaw(frozen)
        assert answer.result().json.get("outcome") == "unknown", answer.result().text
    c.wait_writable()
    assert count(c) <= 1


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def the_proxy_writes_once(ctx: Context, partitions: int) -> None:
    c = start(ctx, partitions)
    for node in (c.master(), *c.replicas()):
        network = Proxy((c.address, c.node_port(node)))
        with LocalProxy(c, urls=[network.url]) as proxy:
            def send(path: str, body: dict[str, Any]) -> str:
                return str(proxy.client().request("POST", path, json.dumps(body)).text)

            for write, read in zip(forms_of(WRITE), forms_of(READ)):
                before = count(c)
                assert '"message"' not in send(*write) and count(c) == before + 1, write
                lose_next_success(network)
                text = send(*write)
                assert count(c) == before + 2 and '"unknown"' in text, (write, text)
                lost = lose_next_success(network)
                assert '"message"' not in send(*read) and lost, read
            before, lost = count(c), lose_next_success(network)
            assert proxy.query(WRITE, request_id="once-%s" % node).value == 0 and lost and count(c) == before + 1


@scenario(start=False)
def the_proxy_keeps_what_a_stream_has(ctx: Context) -> None:
    c = start(ctx)
    network = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[network.url]) as proxy:
        open_stream(proxy).run("CREATE TEMP TABLE kept(v)", WRITE, "SELECT * FROM kept")
        stream = open_stream(proxy, prefix="/parallel/v3")
        stream.pipeline(STORE)
        stream.run(WRITE)
        assert stream.pipeline({"type": "execute", "stmt": {"sql_id": 1}})[0]["type"] == "ok"
        lose_next_success(network)
        with fails("REMOTE_ERROR", outcome="unknown"):
            stream.run(WRITE)
    assert count(c) == 3


@scenario(start=False)
def the_driver_writes_once(ctx: Context) -> None:
    c = start(ctx)
    with LocalProxy(c) as proxy:
        for port in (c.port, proxy.port):
            network, before = Proxy((c.address, port)), count(c)
            db = connect(c, network.url)
            assert rows(db, WRITE) == [(0,)]
            lost = lose_next_success(network)
            assert rows(db, READ) == [(0,)] and lost
            lose_next_success(network)
            with raises(grizzlydb.OutcomeUnknown):
                db.execute(WRITE)
            db.execute("CREATE TEMP TABLE kept(v)")
            assert rows(db, WRITE) == [(0,)] and rows(db, "SELECT * FROM kept") == []
            assert count(c) == before + 3


@scenario(start=False, timeout_s=120, no_asan=NO_ASAN)
def the_jdbc_driver_writes_once(ctx: Context) -> None:
    c = start(ctx)
    with LocalProxy(c) as proxy, talk_to_java(c, "Commands") as java:
        for port in (c.port, proxy.port):
            network, before = Proxy((c.address, port)), count(c)
            assert [java.ask(line) for line in (jdbc_url(network.url), WRITE)] == ["ok", "0"]
            lost = lose_next_success(network)
            assert java.ask(READ) == "0" and lost
            lose_next_success(network)
            assert java.ask(WRITE) == "08007" and count(c) == before + 2
            lines = "CREATE TEMP TABLE kept AS SELECT 7", WRITE, "SELECT * FROM kept"
            assert [java.ask(line) for line in lines] == ["ok", "0", "7"] and count(c) == before + 3


@scenario(replicas=0)
def reads_under_the_write_lock_are_repeated(c: Cluster) -> None:
    network = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[network.url]) as proxy:
        for begin in ("BEGIN IMMEDIATE", "BEGIN EXCLUSIVE"):
            lost = lose_next_success(network, b"BEGIN")
            results = open_stream(proxy).pipeline(transaction("SELECT 1", begin=begin))
            assert lost and '"message"' not in json.dumps(results), results
