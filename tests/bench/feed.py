"""The change feed and live queries: bench.py --only feed [--postgres].

Two clusters of three nodes run side by side, one with the feed and one without. Each pair of rates is measured in
alternating rounds, and a ratio is the median of the rounds' ratios. The followers are sockets that a second process
empties; it shares the cores with the cluster.
"""
from __future__ import annotations

import contextlib
import json
import multiprocessing
import os
import re
import select
import socket
import statistics
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from bench_cluster import BenchError, Cluster
from postgres import BIN, Postgres

NAME = "x" * 80
INSERT = '{"sql":"INSERT INTO w(name,amount) VALUES(?,?)","params":["%s",%%s.5]}' % NAME
UPDATE = '{"sql":"UPDATE t SET amount = amount + 1 WHERE id = ?","params":[%r]}'
INSERTS = json.dumps({"statements": [{"sql": "INSERT INTO w(name,amount) VALUES(?,?)", "params": [NAME, 1.5]}] * 1000},
                     separators=(",", ":"))
UPDATES = '{"sql":"UPDATE t SET amount = amount + 1 WHERE id >= ?1 / 2 AND id < ?1 / 2 + 1000","params":[%r]}'
FILL = ("INSERT INTO w(name, amount) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %%d) "
        "SELECT '%s', i + 0.5 FROM n" % NAME)


def open_stream(cluster: Cluster, path: str, address: str | None = None, **options: Any) -> socket.socket:
    host, port = (address or cluster.endpoint).rsplit(":", 1)
    s = socket.create_connection((host, int(port)), 60)
    s.sendall(("GET %s?%s HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer %s\r\n\r\n" % (
        path, urllib.parse.urlencode(options), cluster.token())).encode())
    head = s.recv(4096, socket.MSG_PEEK)
    if not head.startswith(b"HTTP/1.1 200"):
        raise BenchError("%s: %r" % (path, head))
    return s


def discard(sockets: list[socket.socket]) -> None:
    """Ends if the server closes one of the sockets."""
    poller, room = select.epoll(), bytearray(1 << 20)
    by_number = {s.fileno(): s for s in sockets}
    for s in sockets:
        s.setblocking(False)
        poller.register(s, select.EPOLLIN)
    while all(by_number[number].recv_into(room, 0, socket.MSG_TRUNC) for number, _ in poller.poll()):
        pass


@contextlib.contextmanager
def discarded(sockets: list[socket.socket]) -> Iterator[None]:
    reader = multiprocessing.get_context("fork").Process(target=discard, args=(sockets,))
    reader.start()
    try:
        yield
        if not reader.is_alive():
            raise BenchError("the cluster closed a stream")
    finally:
        reader.kill()
        reader.join()
        for s in sockets:
            s.close()


def memory_mb(pid: int) -> list[float]:
    """The anonymous memory, and the RSS, which also counts the cached pages of mapped files."""
    with open("/proc/%d/status" % pid, encoding="ascii") as f:
        fields = dict(line.split(":", 1) for line in f)
    return [int(fields[name].split()[0]) / 1024 for name in ("RssAnon", "VmRSS")]


def read_backlog(cluster: Cluster, after: int | str, count: int) -> float:
    """Returns the rows per second."""
    began, tail, rows = time.monotonic(), b"", 0
    with open_stream(cluster, "/changes", after=after, follow=0) as s:
        while not tail.endswith(b"\r\n0\r\n\r\n"):
            piece = s.recv(1 << 20)
            if not piece:
                raise BenchError("the feed broke off: %r" % tail)
            rows, tail = rows + piece.count(b"}}\n"), (tail + piece[-200:])[-200:]
    if rows < count * 0.99:  # a few row endings are split between two reads
        raise BenchError("the feed had %d rows, and ended with %r" % (rows, tail))
    return count / (time.monotonic() - began)


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        rows = self.rfile.read(int(self.headers["Content-Length"])).count(b'{"op":"insert"')
        self.server.arrivals.append((time.monotonic(), rows))  # type: ignore[attr-defined]
        self.wfile.write(b"HTTP/1.1 204 No Content\r\n\r\n")


class Feed:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        args = bench.args
        self.rounds = args.rounds or (1 if args.quick else 11)
        self.rows = 100000 if args.quick else 1000000
        self.off = Cluster(args.build_dir, os.path.join(bench.work_dir, "feed-off"), args.http_port)
        self.on = Cluster(args.build_dir, os.path.join(bench.work_dir, "feed-on"), args.http_port + 400)
        self.results = bench.results["feed"] = {}

    def run(self) -> None:
        try:
            for cluster in (self.off, self.on):
                cluster.start()
                self.bench.fill_tables(cluster)
            self.on.client().query("START FEED")
            self.bench.heading("the change feed")
            self.memory()
            self.drain()
            self.latency("the master", None)
            self.latency("a replica", self.on.replica_nodes()[0]["http"])
            self.writes()
        finally:
            for cluster in (self.off, self.on):
                cluster.stop()

    def show(self, title: str, form: str, ours: float, baseline: float, note: str, ratio: float | None = None) -> None:
        ratio = ours / baseline if ratio is None else ratio
        self.bench.line(title, form % ours, form % baseline, "%.2f" % ratio, "", "", note)
        self.results[title] = {"measured": ours, "baseline": baseline, "ratio": ratio}

    def compare(self, title: str, ours: Callable[[], float], baseline: Callable[[], float], note: str) -> None:
        pairs = [(ours(), baseline()) if i % 2 else (baseline(), ours())[::-1] for i in range(self.rounds)]
        a, b = (statistics.median(rates) for rates in zip(*pairs))
        self.show(title, "%.0f/s", a, b, note, statistics.median(x / y for x, y in pairs))

    def rate(self, cluster: Cluster, body: str, connections: int = 64) -> float:
        path = os.path.join(self.bench.work_dir, "body")  # an argument cannot be as long as INSERTS
        with open(path, "w", encoding="ascii") as f:
            f.write(body)
        return float(self.bench.load(cluster.endpoint, "", connections, "--body-file", path, duration_ms=2000,
                                     token_file=cluster.token_file)["rate"])

    def writes(self) -> None:
        for title, body, connections in (("INSERT, 64 connections", INSERT, 64), ("UPDATE, 64 connections", UPDATE, 64),
                                         ("1,000 INSERTs in a request", INSERTS, 4),
                                         ("UPDATE of 1,000 rows", UPDATES, 4)):
            self.compare(title, lambda: self.rate(self.on, body, connections),
                         lambda: self.rate(self.off, body, connections), "feed off")

        def beside(count: int, stream: Callable[[int], socket.socket]) -> float:
            with discarded([stream(i) for i in range(count)]):
                rate = self.rate(self.on, INSERT)
            deadline = time.monotonic() + 10  # a node needs a moment to notice that its clients have left
            while time.monotonic() < deadline and re.search(rb"\ngrizzly_(watches|feed_followers)\S* [1-9]",
                                                            self.on.client().request("GET", "/metrics")[1]):
                time.sleep(0.05)
            return rate

        self.compare("INSERT beside 100 followers", lambda: beside(100, lambda _: open_stream(self.on, "/changes")),
                     lambda: self.rate(self.on, INSERT), "none")
        self.compare("INSERT beside 1,000 live queries", lambda: beside(1000, lambda i: open_stream(
            self.on, "/watch", sql="SELECT * FROM t WHERE id = ?", params="[%d]" % (i * 97 + 1))),
            lambda: self.rate(self.on, INSERT), "none")

    def memory(self) -> None:
        """The largest growth of a node's memory during one transaction."""
        def growth(cluster: Cluster) -> list[float]:
            before = {n["pid"]: memory_mb(n["pid"]) for n in cluster.status()["nodes"]}
            peaks = [0.1, 0.1]
            with ThreadPoolExecutor(1) as pool:
                work = pool.submit(lambda: (cluster.client().query(FILL % self.rows), cluster.wait_whole()))
                while not work.done():
                    for pid, old in before.items():
                        peaks = [max(peak, mb - was) for peak, mb, was in zip(peaks, memory_mb(pid), old)]
                    time.sleep(0.005)
                work.result()
            return peaks

        for kind, on, off in zip(("anonymous memory", "RSS"), growth(self.on), growth(self.off)):
            self.show("%d rows at once, %s" % (self.rows, kind), "%.0f MB", on, off, "feed off")

    def drain(self) -> None:
        """Reads transactions of 1,000 rows that were written before."""
        client = self.on.client()
        after = client.query("DELETE FROM t WHERE 0")["lsn"]
        with self.webhook() as deliver:
            for _ in range(self.rows // 1000):
                client.query(FILL % 1000)
            ours = statistics.median(read_backlog(self.on, after, self.rows) for _ in range(3))
            webhook = deliver()
        if not self.bench.args.postgres:
            self.bench.line("draining; to a webhook", "%.0f/s" % ours, "%.0f/s" % webhook)
            return
        theirs = self.read_postgres_backlog()
        self.show("draining, rows", "%.0f/s", ours, theirs, "pg_recvlogical with wal2json")
        self.show("draining to a webhook, rows", "%.0f/s", webhook, theirs, "pg_recvlogical with wal2json")

    @contextlib.contextmanager
    def webhook(self) -> Iterator[Callable[[], float]]:
        """A sink that starts now. Its receiver accepts nothing until the function is called, which returns rows/s."""
        server = ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
        arrivals: list[tuple[float, int]] = []
        server.arrivals = arrivals  # type: ignore[attr-defined]

        def deliver() -> float:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            deadline = time.monotonic() + 120
            while sum(rows for _, rows in arrivals) < self.rows and time.monotonic() < deadline:
                time.sleep(0.05)
            server.shutdown()
            busy = [a for a in arrivals if a[1] > 0]
            if sum(rows for _, rows in busy) < self.rows:
                raise BenchError("the webhook did not get all rows")
            return sum(rows for _, rows in busy[1:]) / (busy[-1][0] - busy[0][0])

        try:
            sink = {"name": "bench", "url": "http://127.0.0.1:%d/" % server.server_port, "from": "now"}
            self.on.reload({"feed": {"sinks": [sink]}})
            deadline = time.monotonic() + 20
            while time.monotonic() < deadline and not any(r[2] for r in self.on.client().query("SHOW SINKS")["rows"]):
                time.sleep(0.05)
            yield deliver
        finally:
            self.on.reload({"feed": {"sinks": []}})
            server.server_close()

    def read_postgres_backlog(self) -> float:
        port = self.bench.args.http_port + 1620
        with Postgres() as pg:
            settings = ["wal_level = logical"]
            if "output_plugin_libraries" in pg.run(BIN + "/postgres", "--describe-config"):  # newer minor releases
                settings.append("output_plugin_libraries = wal2json")
            pg.start(port, settings)
            pg.psql(port, "CREATE TABLE w(id serial PRIMARY KEY, name text, amount double precision);\n" + "".join(
                "SELECT pg_create_logical_replication_slot('s%d', 'wal2json');\n" % i for i in range(3)) +
                (FILL % 1000 + ";\n") * (self.rows // 1000))
            common = ("-h", "127.0.0.1", "-p", str(port), "-U", "bench", "-d", "postgres")
            end = pg.run(BIN + "/psql", "-XAt", *common, "-c", "SELECT pg_current_wal_lsn()").strip()
            rates = []
            for i in range(3):
                began = time.monotonic()
                pg.run(BIN + "/pg_recvlogical", *common, "--slot", "s%d" % i, "--start", "--endpos", end, "-F", "0",
                       "-o", "format-version=2", "-f", "/dev/null")
                rates.append(self.rows / (time.monotonic() - began))
            return statistics.median(rates)

    def latency(self, where: str, address: str | None) -> None:
        """From sending a write until its commit event has come, beside the write's own time without a follower."""
        client = self.on.client()
        body = INSERT.replace("%s", "1").encode()
        request = b"POST /query HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s" % (
            self.on.token().encode(), len(body), body)
        client.connect()

        def timed(s: socket.socket, mark: bytes) -> float:
            time.sleep(0.002)
            began, seen = time.monotonic(), b""
            client.sock.sendall(request)
            while mark not in seen:
                seen += s.recv(1 << 16)
            took = time.monotonic() - began
            if s is not client.sock:
                client.sock.recv(1 << 16)
            return took * 1000

        writes, events = [], []
        for _ in range(self.rounds):
            writes += [timed(client.sock, b'"status":"ok"') for _ in range(60)]
            with open_stream(self.on, "/changes", address, min_lsn=client.query(FILL % 1)["lsn"]) as s:
                events += [timed(s, b'"commit"') for _ in range(60)]
        self.show("from a write to its event on " + where, "%.2f ms", statistics.median(events),
                  statistics.median(writes), "the write alone")
