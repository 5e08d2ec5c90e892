"""The Python driver leaves a host that is dead or isolated, and stays with one that is only slow."""
import concurrent.futures
import contextlib
import json
import os
import signal
import socket
import subprocess
import threading

from support import certs
from support.driver import connect, grizzlydb, raises, rows, url_of
from support.harness import scenario
from support.hosts import Hosts
from support.proxy import OWN_ERRORS, Proxy, response
from support.python_tools import need_python, python_environment, run_python

FOREVER_S = 3600
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)"
ADD = "UPDATE t SET n = n + 1 RETURNING n"


def ready(status, role, term, headers=""):
    return response(status, json.dumps({"role": role, "term": term}).encode(), headers)


class Front(Proxy):
    """A host in front of the real cluster. Probes get `answer`, or nothing for None. Requests wait for `is_open`."""

    def __init__(self, c, answer):
        self.answer, self.probe_count, self.bodies = answer, 0, []
        self.is_open = threading.Event()
        self.is_open.set()
        super().__init__((c.address, c.port), self.respond)

    def respond(self, request):
        if request.head.startswith(b"GET /ready "):
            self.probe_count += 1
            if self.answer is not None:
                return self.answer
        else:
            self.bodies.append(request.body)
        self.is_open.wait()
        return request.forward()


def in_background(function, *arguments):
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def hold_a_write(c, own_answer, other_answer, sql=ADD, network=None):
    """Returns both hosts, and the future rows of a write that waits at the first."""
    own, other = Front(c, OWN_ERRORS["503"]), Front(c, other_answer)
    transport = grizzlydb.Transport(f"{own.url},{other.url}", c.token, timeout=FOREVER_S, network=network)
    db = grizzlydb.connect(transport=transport, isolation_level=None)
    db.execute("UPDATE t SET n = n")
    own.is_open.clear()
    own.answer = own_answer
    return own, other, in_background(rows, db, sql)


def await_result(c, future):
    c.wait(future.done, 20, "the call to return")
    return future.result()


class OwnNetwork(grizzlydb.network.BlockingNetwork):
    def connect(self, host, port, context, timeout):
        return super().connect(host, port, context, timeout)


@scenario(replicas=0)
def a_write_stays_with_a_host_that_may_still_serve_it(c):
    c.ok(TABLE)
    master, isolated = ready(200, "master", 7), ready(503, "master", 2)
    held = {
        "slow": hold_a_write(c, ready(200, "replica", 7), master),
        "busy, beside another partition": hold_a_write(c, None, master),
        "draining": hold_a_write(c, ready(503, "replica", 2, "Connection: close\r\n"), master),
        "a load balancer's own answer": hold_a_write(c, OWN_ERRORS["503"], master),
        "no master": hold_a_write(c, isolated, ready(200, "replica", 7)),
        "a master of a lower term": hold_a_write(c, ready(503, "replica", 8), master),
        "no key": hold_a_write(c, isolated, master, sql="START FEED"),
        "the program's network": hold_a_write(c, isolated, master, network=OwnNetwork()),
    }
    # The other host of a healthy one is asked once a second, which is longer than the driver's patience.
    c.wait(lambda: held["slow"][1].probe_count >= 3, 20, "the probes")
    for name, (own, other, future) in held.items():
        assert not future.done() and not other.bodies, name
        assert (other.probe_count == 0) == (name in ("no key", "the program's network")), name
        own.is_open.set()
        await_result(c, future)
    assert c.query("SELECT n FROM t").value == len(held) - 1


@scenario(replicas=0)
def a_write_leaves_an_isolated_or_frozen_host_and_is_applied_once(c):
    c.ok(TABLE)
    _, _, future = hold_a_write(c, ready(503, "replica", 2), ready(200, "master", 2))
    assert await_result(c, future) == [(1,)]
    _, other, future = hold_a_write(c, None, ready(200, "replica", 2))
    c.wait(lambda: other.probe_count > 1, 20, "the old term to be known")
    other.answer = ready(200, "master", 3)
    assert await_result(c, future) == [(2,)]
    assert c.query("SELECT n FROM t").value == 2


@scenario(replicas=0)
def a_forked_child_sends_its_own_probes(c):
    c.ok(TABLE)
    own, other, _ = hold_a_write(c, ready(503, "master", 2), ready(200, "replica", 2))
    c.wait(lambda: other.probe_count, 20, "the parent's probes")
    if (child := os.fork()) == 0:
        os._exit(in_background(lambda: rows(connect(c, f"{own.url},{other.url}", timeout=FOREVER_S), "SELECT 'child'"))
                 .exception() is not None)
    c.wait(lambda: any(b"child" in body for body in own.bodies), 20, "the child's request")
    other.answer = ready(200, "master", 3)
    assert await_result(c, in_background(os.waitpid, child, 0)) == (child, 0)


@scenario(replicas=0)
def heartbeats_and_a_handshake_leave_their_host_too(c):
    c.ok(TABLE)
    grizzlydb.heartbeats.TIMEOUT_S = grizzlydb.network.HANDSHAKE_TIMEOUT_S = FOREVER_S
    own, other = Front(c, ready(503, "master", 1)), Front(c, ready(200, "master", 2))
    db = connect(c, f"{own.url},{other.url}")
    db.execute("SELECT n FROM t WHERE id = 1 FOR UPDATE")
    own.is_open.clear()
    c.wait(lambda: any(b"heartbeats" in body for body in other.bodies), 20, "a heartbeat at the other host")
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        db = connect(c, "https://127.0.0.1:%d,%s" % (frozen.getsockname()[1], other.url), timeout=FOREVER_S)
        assert await_result(c, in_background(rows, db, "SELECT 1")) == [(1,)]


@scenario(replicas=0)
def an_alarm_is_not_taken_for_the_time_to_check(c):
    def ring(*_):
        raise TimeoutError("timed out")

    own, other = Front(c, ready(200, "master", 1)), Front(c, ready(200, "replica", 1))
    own.is_open.clear()
    signal.signal(signal.SIGUSR1, ring)
    caller = threading.get_ident()
    in_background(lambda: c.wait(lambda: own.probe_count, 20, "a probe") and
                  signal.pthread_kill(caller, signal.SIGUSR1))
    with raises(TimeoutError):
        connect(c, f"{own.url},{other.url}").execute("SELECT 1")


@scenario(start=False, timeout_s=120, long=True)
def threads_gevent_and_asyncio_outlast_isolation_and_power_loss_with_tls(ctx):
    def exchange(line, expected):
        for program in programs:
            print(line, file=program.stdin, flush=True)
        for program in programs:
            answer = await_result(c, in_background(program.stdout.readline))
            if answer != expected + "\n":
                program.stdin.close()
                raise AssertionError(answer + program.stdout.read())

    names = "asyncio", "gevent", "threads"
    tls = dict(certs.FILES, **certs.CLIENTS, client_certificates="required")
    hosts = Hosts(ctx, settings={"commit_timeout_ms": 600000, "tls": tls}, tls=True)
    c, directory = hosts[1], certs.certs_of(hosts[1])
    for host in hosts:
        host.tls = certs.trusting(directory, os.path.join(directory, "node"))
    hosts.start()
    if run_python(c, "-c", "import gevent", check=False).returncode != 0:
        ctx.skip("needs gevent, which scripts/run-tests.sh fetches with micromamba")
    c.ok("CREATE TABLE t(name)")
    path = os.path.join(ctx.source_dir, "tests", "clients", "python", "lost_host.py")
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(subprocess.Popen(
            [need_python(ctx), path, name, directory], env=python_environment(c), text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)) for name in names]
        for program in programs:
            stack.callback(program.kill)
        for fault in hosts.isolate, lambda host: host.power_off():
            hosts.net.heal()
            hosts.wait_all_up()
            master = hosts.master()
            exchange(",".join(map(url_of, [master, *hosts.others(master)])) + "/parallel/", "ready")
            fault(master)
            exchange("", "done")
        for program in programs:
            output = program.communicate()[0]
            assert not output and program.returncode == 0, "exit code %d: %s" % (program.returncode, output)
    assert hosts.master().query("SELECT name, count(*) FROM t GROUP BY name").rows == [[name, 2] for name in names]
