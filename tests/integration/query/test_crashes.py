"""Statements that crash SQLite: each costs one node once, and is refused by every node from then on."""
import http.client
import os

from support.harness import build_preloaded, scenario
from support.hosts import Hosts

REFUSED = "crashed on this statement: every node refuses it"


def restarts(c):
    return sum(n["restarts"] for n in c.status()["nodes"])


def crashing_library(ctx):
    if ctx.sanitizer:
        ctx.skip("a preloaded library and a sanitizer's runtime both want to be first in a process")
    ctx.allows_fatal_signals = True
    library = os.path.join(ctx.directory, "crashes.so")
    build_preloaded(os.path.join(ctx.source_dir, "tests", "integration", "query", "crashes.c"), library)
    return library


@scenario(start=False, timeout_s=120)
def a_statement_crashes_each_host_once_at_most(ctx):
    hosts = Hosts(ctx)
    library = crashing_library(ctx)
    for host in hosts:
        host.variables["LD_PRELOAD"] = library
    hosts.start()
    hosts[1].ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    for host in hosts:
        host.wait(lambda: REFUSED in host.query("SELECT 'crash here'").message, 30, "the statement to be refused")
    hosts.wait_all_up()
    assert all(host.node(host.own_node())["restarts"] <= 1 for host in hosts)
    assert hosts[2].query("UPDATE t SET x = x + 1 RETURNING x").value == 2


@scenario(start=False)
def a_statement_that_crashes_a_node_is_refused_by_all(ctx):
    library = crashing_library(ctx)
    c = ctx.cluster()
    plain = c.environment
    c.environment = lambda: dict(plain(), LD_PRELOAD=library)
    c.start()

    def crash(sql, node, **more):
        before = restarts(c)
        try:
            answer = c.query(sql, node=node, **more)
            assert REFUSED in answer.message, answer
        except (http.client.HTTPException, ConnectionError):
            answer = None
        c.wait(lambda: restarts(c) == before + 1, 20, "one node more has been started again")
        c.wait_all_up()
        return answer

    # The client's own node dies with its connection; the others do not try.
    replica = c.replicas()[0]
    assert crash("SELECT 'crash here'", replica, consistency="session") is None
    for node in ("node1", "node2", "node3"):
        for sql in ("SELECT 'crash here'", "SELECT 'crash here' ; "):
            answer = c.query(sql, node=node)
            assert answer.http == 403 and REFUSED in answer.message, answer
    # Forwarded: the master dies, its successor refuses, and the client is told.
    assert crash("SELECT 'crash here', 1", c.replicas()[0]).http == 403
    # One value of a parameter is refused alone, after another one all are.
    sql = "SELECT 'crash here', ?"
    crash(sql, c.replicas()[0], params=[1])
    crash(sql, c.replicas()[0], params=[2])
    assert REFUSED in c.query(sql, params=[3]).message
    assert c.query("SELECT 'no crash'").must()

    assert restarts(c) == 4
    status = c.status()
    assert len(status["refused_statements"]) == 4, status
    assert status["refused_statements"][0]["sql"] == "SELECT ?, ?", status
    assert "refuses for another" in c.command("status").stdout
    assert "crashed on a statement" in c.command("events").stdout
    metrics = c.client().request("GET", "/metrics").text
    assert any(line.startswith("grizzly_crashed_statements_refused_total") and not line.endswith(" 0")
               for line in metrics.splitlines()), metrics
