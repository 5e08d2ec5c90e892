"""grizzly-proxy and HAProxy beside an application, and what they cost. Both take plain HTTP, and send TLS."""
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import time

from support.certs import certs_of
from support.cluster import process_stat
from support.driver import url_of
from support.local_proxy import LocalProxy

HAPROXY_PORT = 8079  # It is free, because the test hosts' network is private.
CONNECTIONS = 12
IDLE_S = 3
ROW_BYTES = 1000
TIMEOUT_S = 600

Running = collections.namedtuple("Running", "pid port")


def haproxy_command(hosts):
    """The packaged example, with these addresses and with TLS to the hosts."""
    tools = os.path.join(hosts.ctx.source_dir, "build-tools")
    program = shutil.which("haproxy") or shutil.which("haproxy", path=tools)
    assert program, "HAProxy is missing: install it, or let scripts/run-tests.sh fetch it"
    text = pathlib.Path(hosts.ctx.source_dir, "packaging", "haproxy.cfg").read_text()
    text = text.replace("10.0.0.100:8080", "127.0.0.1:%d" % HAPROXY_PORT)
    ca_file = os.path.join(certs_of(hosts[1]), "ca.pem")
    text = text.replace("\tdefault-server ", "\tdefault-server ssl ca-file %s " % ca_file)
    for host in hosts:
        text = text.replace("10.0.0.%d:" % host.number, host.address + ":")
    path = pathlib.Path(hosts.ctx.directory, "haproxy.cfg")
    path.write_text(text)
    return [program, "-db", "-f", path]


def connect(proxy):
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.port, timeout=TIMEOUT_S))


@contextlib.contextmanager
def run_haproxy(hosts):
    def is_ready():
        with connect(proxy) as connection:
            connection.request("GET", "/master")
            return connection.getresponse().status == 200

    with open(os.path.join(hosts.ctx.directory, "haproxy.out"), "ab") as log:
        process = subprocess.Popen(haproxy_command(hosts), env=hosts.ctx.environment(), stdin=subprocess.DEVNULL,
                                   stdout=log, stderr=log)
    proxy = Running(process.pid, HAPROXY_PORT)
    try:
        time.sleep(1)  # It takes every host for the master until it has checked it.
        hosts.wait(is_ready, 10, "HAProxy to lead to the master")
        yield proxy
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def run_grizzly_proxy(hosts):
    with LocalProxy(hosts[1], urls=list(map(url_of, hosts))) as proxy:
        yield Running(proxy.process.pid, proxy.port)


PROXIES = {"grizzly-proxy": run_grizzly_proxy, "HAProxy": run_haproxy}


def post(connection, token, route, body):
    connection.request("POST", route, body, {"Authorization": "Bearer " + token, "Content-Type": "application/json",
                                             "Grizzly-Timeout-Ms": str(TIMEOUT_S * 1000)})
    response = connection.getresponse()
    assert response.status == 200, response.read()
    return response


def pipeline(sql):
    return {"baton": None, "requests": [{"type": "execute", "stmt": {"sql": sql}}, {"type": "close"}]}


def cpu_s(pid):
    user, system = process_stat(pid)[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def idle_share(pid):
    before = cpu_s(pid)
    time.sleep(IDLE_S)
    return (cpu_s(pid) - before) / IDLE_S


def cpu_us_per_request(hosts, run, sql, count):
    """It leaves out the time that the proxy takes without requests, because each check of HAProxy is a handshake."""
    def send(_):
        with connect(proxy) as connection:
            for _ in range(count // CONNECTIONS):
                results = json.load(post(connection, token, "/parallel/v3/pipeline", body))["results"]
                assert results[0]["type"] == "ok", results

    token, body = hosts[1].token, json.dumps(pipeline(sql)).encode()
    with run(hosts) as proxy, concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        idle = idle_share(proxy.pid)
        before, began = cpu_s(proxy.pid), time.monotonic()
        list(pool.map(send, range(CONNECTIONS)))
        used_s = cpu_s(proxy.pid) - before - idle * (time.monotonic() - began)
        return 1e6 * used_s / (count - count % CONNECTIONS)


def measure_cpu(hosts, rounds, count):
    """The proxies take turns, so that a busy spell of the machine slows both."""
    hosts[1].ok("CREATE TABLE small(id INTEGER PRIMARY KEY, n); INSERT INTO small VALUES (1, 1)")
    results = {}
    for title, sql in ("read", "SELECT n FROM small WHERE id = 1"), ("write", "INSERT INTO small(n) VALUES (1)"):
        pairs = [[cpu_us_per_request(hosts, run, sql, count) for run in PROXIES.values()] for _ in range(rounds)]
        ours, theirs = zip(*pairs)
        results[title] = {"us": statistics.median(ours), "haproxy_us": statistics.median(theirs),
                          "ratio": statistics.median(a / b for a, b in pairs)}
    return results


def peak_mib(pid):
    with open("/proc/%d/status" % pid) as f:
        return next(int(line.split()[1]) / 1024 for line in f if line.startswith("VmHWM:"))


def receive_slowly(response):
    """Returns the body's size and end. Its pause lets a proxy without backpressure fill its memory."""
    size, tail = 0, b""
    time.sleep(2)
    while piece := response.read(1 << 20):
        size, tail = size + len(piece), (tail + piece[-4096:])[-4096:]
    return size, tail


def measure_memory(hosts, size_bytes):
    """Each route gets a new process, because the kernel keeps only one peak."""
    count = size_bytes // ROW_BYTES
    sql = "SELECT hex(zeroblob(%d)), 'row ' || value FROM generate_series(1, %d)" % (ROW_BYTES // 2, count)
    bodies = {"/parallel/v3/cursor": {"baton": None, "batch": {"steps": [{"stmt": {"sql": sql}}]}},
              "/parallel/v3/pipeline": pipeline(sql), "/query": {"sql": sql}}
    results = {}
    for route, body in bodies.items():
        with run_grizzly_proxy(hosts) as proxy, connect(proxy) as connection:
            idle_mib, began = peak_mib(proxy.pid), time.monotonic()
            size, tail = receive_slowly(post(connection, hosts[1].token, route, json.dumps(body).encode()))
            assert size >= count * ROW_BYTES and b'"row %d"' % count in tail, (route, size, tail[-500:])
            results[route] = {"bytes": size, "seconds": time.monotonic() - began, "idle_mib": idle_mib,
                              "peak_mib": peak_mib(proxy.pid)}
    return results
