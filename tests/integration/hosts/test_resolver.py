"""A name server that does not answer (resolver.c) blocks no node, supervisor or shell."""
import os
import pathlib
import signal
import socket
import subprocess
import time

from support.fakes import FakeNode
from support.federation import rows_answer
from support.harness import build_preloaded, scenario

ABANDONED_MAX = 32  # RESOLVER_ABANDONED_MAX


class Resolver:
    """Lookups of slow*.test in the cluster's processes hang until release()."""

    def __init__(self, c):
        if c.ctx.sanitizer:
            c.ctx.skip("a preloaded library and a sanitizer's runtime both want to be first in a process")
        library = os.path.join(c.ctx.directory, "resolver.so")
        build_preloaded(os.path.join(os.path.dirname(__file__), "resolver.c"), library)
        self.path = pathlib.Path(c.ctx.directory, "lookups")
        self.path.touch()
        environment = c.environment()
        environment.update(GRIZZLY_RESOLVER=str(self.path), LD_PRELOAD=library + ":" + environment["LD_PRELOAD"])
        c.environment = lambda: dict(environment)

    def lookups(self):
        return self.path.stat().st_size

    def release(self):
        self.path.unlink()


@scenario(start=False, no_asan="preloads a library")
def a_node_keeps_forwarding_and_limits_its_lookups(ctx):
    c = ctx.cluster(replicas=1, settings={"remote": {"allow": ["*.test:*"]}})
    resolver = Resolver(c)
    c.start().ok("CREATE TABLE t(v)")
    replica = c.replicas()[0]

    def ask(host, timeout_ms):
        return c.query("SELECT count(*) FROM %s:%d@t" % (host, other.port), node=replica, consistency="stale",
                       timeout_ms=timeout_ms)

    other = FakeNode(lambda number, s: False)
    names = ("slow%d.test" % n for n in range(10000))
    c.wait(lambda: ask(next(names), 30).code and resolver.lookups() >= ABANDONED_MAX, 20, "lookups to pile up")
    for _ in range(10):
        assert ask(next(names), 100).code in ("REMOTE_ERROR", "TIMEOUT")
    assert resolver.lookups() == ABANDONED_MAX
    c.ok("INSERT INTO t VALUES (1)", node=replica)
    c.wait(lambda: ask("127.0.0.1", 500).code and other.requests, 20, "a request to an IP address")

    resolver.release()
    other.requests.clear()
    c.wait(lambda: ask(next(names), 500).code and other.requests, 20, "a request to a name")
    c.stop()


@scenario(start=False, no_asan="preloads a library")
def a_new_connection_follows_a_name_to_its_new_address(ctx):
    c = ctx.cluster(replicas=0, settings={"remote": {"allow": ["*.test:*"]}})
    resolver = Resolver(c)
    old = FakeNode(lambda number, s: not rows_answer(["a"], [[1]])(number, s))  # closes each connection
    FakeNode(rows_answer(["a"], [[2]]), socket.create_server(("127.0.0.2", old.port)))
    sql = "SELECT a FROM moving.test:%d@t" % old.port
    c.start().wait(lambda: '"rows":[[1]]' in c.query(sql).text, 20, "the old address")
    resolver.release()
    c.wait(lambda: '"rows":[[2]]' in c.query(sql).text, 20, "the new address")


@scenario(start=False, no_asan="preloads a library")
def the_first_query_after_a_move_succeeds(ctx):
    c = ctx.cluster(replicas=0, settings={"remote": {"allow": ["*.test:*"]}})
    resolver = Resolver(c)
    listener = socket.create_server(("127.0.0.1", 0))
    old = FakeNode(lambda number, s: not rows_answer(["a"], [[1]])(number, s), listener)  # closes each connection
    FakeNode(rows_answer(["a"], [[2]]), socket.create_server(("127.0.0.2", old.port)))
    sql = "SELECT a FROM moving.test:%d@t" % old.port
    c.start().wait(lambda: '"rows":[[1]]' in c.query(sql).text, 20, "the old address")
    stale_at = time.monotonic() + 1  # SHARED_MS in lookup.c
    listener.shutdown(socket.SHUT_RDWR)
    resolver.release()
    c.wait(lambda: time.monotonic() > stale_at, 20, "the cached address to become stale")
    assert '"rows":[[2]]' in c.query(sql).text


@scenario(start=False, no_asan="preloads a library")
def a_known_name_survives_an_outage_of_dns(ctx):
    c = ctx.cluster(replicas=0, settings={"remote": {"allow": ["*.test:*"]}})
    resolver = Resolver(c)
    remote = FakeNode(lambda number, s: not rows_answer(["a"], [[1]])(number, s))  # closes each connection
    sql = "SELECT a FROM slow.test:%d@t" % remote.port
    resolver.release()
    c.start().wait(lambda: '"rows":[[1]]' in c.query(sql).text, 20, "the first lookup")
    resolver.path.touch()
    while resolver.lookups() == 0:  # until a lookup hangs
        assert '"rows":[[1]]' in c.query(sql).text
    assert '"rows":[[1]]' in c.query(sql).text


@scenario(start=False, no_asan="preloads a library")
def a_supervisor_asks_the_next_member_of_etcd_and_stops(ctx):
    second = FakeNode(lambda number, s: False)
    urls = ["http://slow.test:%d" % second.port, "http://second.test:%d" % second.port]
    c = ctx.cluster(replicas=0, settings={"coordinator": {"etcd": urls}})
    resolver = Resolver(c)
    c.start()
    c.wait(lambda: resolver.lookups() and second.requests, 20, "a request to the second member")
    c.stop()


@scenario(start=False, no_asan="preloads a library")
def the_shell_ends_on_ctrl_c(ctx):
    c = ctx.cluster(replicas=0)
    resolver = Resolver(c)
    shell = subprocess.Popen(["grizzly", "--url", "http://slow.test:%d" % c.port, "SELECT 1"], env=c.environment(),
                             stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    c.wait(resolver.lookups, 20, "the lookup")
    shell.send_signal(signal.SIGINT)
    assert shell.wait(timeout=20 * ctx.patience) in (130, -signal.SIGINT)
