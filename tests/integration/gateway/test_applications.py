"""Applications on Knex and MikroORM migrate, and then work through idle time and changes of the master.

APPLICATION_ROUNDS and APPLICATION_SECONDS make the scenario on hosts a long run: see tests/README.md.
"""
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException

from support.applications import Application
from support.harness import scenario
from support.hosts import Hosts
from support.hrana import open_stream
from support.tokens import metric

NAMES = ("mikro", "knex")  # MikroORM is first, because it inspects every table
ROUNDS = int(os.environ.get("APPLICATION_ROUNDS", 2))
SECONDS = int(os.environ.get("APPLICATION_SECONDS", 0))
ROWS = 50000
GRACE_S = 1


def fails_nothing(applications, c, *words):
    """On a busy machine a transaction can take longer than the switchover waits. A long run allows no exception."""
    before = [a.settle() for a in applications]
    started = time.monotonic()
    done = c.command(*words)
    was_slow = time.monotonic() - started >= GRACE_S and not SECONDS
    assert done.returncode == 0, done.stderr
    for a, count in zip(applications, before):
        a.settle()
        assert not [e for e in list(a.errors.values())[count:] if not (was_slow and "STREAM_EXPIRED" in e)], a.name


@scenario(timeout_s=180, settings={"query": {"stream_idle_ms": 3000}}, cases={name: (name,) for name in NAMES},
          long=True)
def keeps_its_connections_with(c, name):
    """The application's own node is never killed, so its pool needs no health check."""
    own, other = c.replicas()
    a = Application(c, name, own, sockets_break=False)
    a.tell("pause")
    open_stream(c).run("BEGIN")
    c.wait(lambda: metric(c, None, "streams_open") == 0, 20, "idle streams to expire")
    a.tell("go")
    assert a.settle() == 0
    for _ in range(3):
        fails_nothing([a], c, "switchover", "--to", own)
        fails_nothing([a], c, "switchover", "--to", other)
        c.kill(other)
        a.wait_working()
        c.wait_all_up()
    a.finish()


@scenario(timeout_s=180, long=True)
def work_through_a_rolling_restart_and_a_kill_at_the_endpoint(c):
    applications = [Application(c, name) for name in NAMES]
    fails_nothing(applications, c, "restart", "all")
    c.kill(c.master())
    for a in applications:
        a.wait_working()
        a.finish()


def read_large(hosts, stop):
    """Returns the numbers of complete and failed responses. One that hangs raises TimeoutError."""
    complete = failed = 0
    while not stop.wait(0.1):
        try:
            response = hosts.all[(complete + failed) % 3].query("SELECT * FROM large")
        except TimeoutError:
            raise
        except (OSError, HTTPException):
            response = None
        if response is not None and response.http == 200:
            assert [row[0] for row in response.rows] == list(range(1, ROWS + 1))
            complete += 1
        else:
            failed += 1
    return complete, failed


@scenario(start=False, timeout_s=180 + SECONDS, long=True)
def work_on_three_hosts_with_tls_and_delay(ctx):
    hosts = Hosts(ctx, tls=True).start()
    hosts.set_round_trip(4)  # 1 ms each way on each host's link
    hosts[1].ok("CREATE TABLE large(i INTEGER, t TEXT); INSERT INTO large WITH RECURSIVE n(i) AS "
                "(SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) SELECT i, hex(randomblob(8)) FROM n" % ROWS)
    applications = [Application(host, name) for host, name in zip(hosts, NAMES)]
    stop, started = threading.Event(), time.monotonic()
    reads = ThreadPoolExecutor(1).submit(read_large, hosts, stop)
    for i in range(ROUNDS):
        target = hosts.others(hosts.master())[i % 2]
        fails_nothing(applications, target, "switchover", "--to", target.own_node())
        target.kill(target.own_node())
        hosts.wait_all_up()
        stop.wait(started + SECONDS * (i + 1) / ROUNDS - time.monotonic())
    for a in applications:
        a.wait_working()
        a.finish()
        ctx.note("%s: %d transactions, %d failed" % (a.name, len(a.done), len(a.errors)))
    stop.set()
    ctx.note("%d large reads, %d failed" % reads.result())
    assert reads.result()[0] > 0
