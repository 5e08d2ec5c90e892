"""Responses and uploads complete, with the right content, when sockets fill.

A pause in these scenarios is the pace of a slow client, and never a wait for the server.
"""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import re
import shutil
import socket
import sqlite3
import time
import urllib.parse

from support import certs, tokens
from support.group import Group
from support.harness import scenario
from support.hosts import Hosts

TRANSPORTS = {"http": (False,), "https": (True,)}
PATIENT = {"heartbeat": {"misses": 100, "stall_ms": 30000}, "query": {"timeout_ms": 300000}}
SIZES_KB = (1, 15, 70, 220, 600)  # around a TLS record, a whole forwarded response, and a whole response
STORED_KB = 1500
ROW = re.compile(rb"<\d{8}x{990}>")
ROWS_SQL = ("WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
            "SELECT printf('<%%08d', i) || printf('%%.990c>', 'x') AS v FROM n")
EXPECT = "Expect: 100-continue\r\n"
CLOSE = "Connection: close\r\n"


def rows(kb):
    return [b"<%08d%s>" % (i + 1, b"x" * 990) for i in range(kb)]


def check_rows(body, kb):
    found = ROW.findall(body)
    is_equal = found == rows(kb)
    assert is_equal, "%d of %d rows, and then %r" % (len(found), kb, body[-200:])


def reads(sql):
    """The path and body with which each route runs a SELECT."""
    statement = {"stmt": {"sql": sql}}
    pipeline = {"requests": [{"type": "execute", **statement}, {"type": "close"}]}
    return [("/query", {"sql": sql}), ("/v3/cursor", {"batch": {"steps": [statement]}}), ("/db/query", [sql]),
            ("/v2/pipeline", pipeline), ("/concurrent/v3/pipeline", pipeline), ("/v1/execute", statement),
            ("/v1/batch", {"batch": {"steps": [statement]}}), ("/db/request", [sql]), ("/", {"statements": [sql]}),
            ("/query", {"sql": sql, "format": "ndjson"})]


class Connection(contextlib.AbstractContextManager):
    """Unlike http.client, it can pipeline requests, and it never reconnects. A slow one pauses after each 32 KiB."""

    def __init__(self, client, pause_s=0):
        self.token, self.pause_s = client.token, pause_s
        self.socket = client.open_socket()
        if pause_s:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        self.input = self.socket.makefile("rb")

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def head(self, path, length, headers="", version="1.1"):
        return ("%s %s HTTP/%s\r\nHost: x\r\nAuthorization: Bearer %s\r\n%sContent-Length: %d\r\n\r\n" % (
            "POST" if length else "GET", path, version, self.token, headers, length)).encode()

    def send(self, path, body=b"", headers="", version="1.1"):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        head = self.head(path, len(body), headers, version)
        if headers == EXPECT:
            self.socket.sendall(head)
            self.read_head(100)
            head = b""
        self.socket.sendall(head + body)

    def read_head(self, status=200):
        line = self.input.readline()
        assert line[9:12] == b"%d" % status, line + self.input.peek()[:600]
        return http.client.parse_headers(self.input)

    def read(self, length):
        body = bytearray()
        while len(body) < length:
            if self.pause_s:
                time.sleep(self.pause_s)
            piece = self.input.read(min(32768, length - len(body)))
            assert piece, "the response ends %d bytes early" % (length - len(body))
            body += piece
        return bytes(body)

    def chunks(self):
        while length := int(self.input.readline(), 16):
            yield self.read(length)
            assert self.input.readline() == b"\r\n"
        assert self.input.readline() == b"\r\n"

    def receive(self, status=200):
        headers = self.read_head(status)
        if "Content-Length" in headers:
            return self.read(int(headers["Content-Length"]))
        return b"".join(self.chunks()) if "Transfer-Encoding" in headers else self.input.read()

    def ask(self, *request):
        self.send(*request)
        return self.receive()


def start(ctx, tls, replicas=0, **settings):
    settings = PATIENT | settings
    return certs.serve(ctx, replicas, **settings) if tls else ctx.cluster(replicas=replicas, settings=settings).start()


def in_parallel(function, *choices):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda arguments: function(*arguments), itertools.product(*choices)))


def check_read(client, pause_s, request, kb):
    """Takes a new connection, whose socket buffer is still small, and checks that it can be used again."""
    with Connection(client, pause_s) as s:
        check_rows(s.ask(*request), kb)
        s.ask("/health")


def check_pipelining(client, pause_s):
    with Connection(client, pause_s) as s:
        for kb in SIZES_KB:
            s.send("/query", {"sql": ROWS_SQL % kb})
        body = json.dumps({"sql": ROWS_SQL % 300}).encode()
        s.socket.sendall(s.head("/query", len(body), EXPECT))
        for kb in SIZES_KB:
            check_rows(s.receive(), kb)
        s.read_head(100)
        s.socket.sendall(body)
        check_rows(s.receive(), 300)


def check_last_response(client, pause_s, kb, form):
    with Connection(client, pause_s) as s:
        s.send("/query", {"sql": ROWS_SQL % kb}, *form)
        check_rows(s.receive(), kb)
        assert s.input.read() == b""


def check_stored_rows(c, client, pause_s):
    """The routes that send the table t."""
    for path in "/dump", "/changes?follow=0&after=oldest", "/changes?follow=0&snapshot=1":
        check_read(client, pause_s, [path], STORED_KB)
    with Connection(client, pause_s) as s:
        for path in "/backup", "/db/backup":
            file = os.path.join(c.ctx.directory, "backup.db")
            with open(file, "wb") as f:
                f.write(s.ask(path))
            with contextlib.closing(sqlite3.connect(file)) as db:
                check_rows("".join(v for v, in db.execute("SELECT v FROM t")).encode(), STORED_KB)
        s.send("/watch?sql=" + urllib.parse.quote("SELECT v FROM t LIMIT 900"))
        s.read_head()
        check_rows(next(text for text in itertools.accumulate(s.chunks()) if text.endswith(b"}\n")), 900)


def check_echo(client, kb, headers):
    """A large request, whose large response comes from the writer."""
    with Connection(client) as s:
        sql = "REPLACE INTO echo(rowid, v) VALUES (1, ?) RETURNING v"
        check_rows(s.ask("/query", {"sql": sql, "params": [b"".join(rows(kb)).decode()]}, headers), kb)


def check_load(client, kb, headers):
    with Connection(client) as s:
        script = b"DELETE FROM loaded;" + b"".join(b"INSERT INTO loaded VALUES ('%s');" % row for row in rows(kb))
        assert b"error" not in s.ask("/db/load", script, headers)
        check_rows(s.ask("/query", {"sql": "SELECT v FROM loaded"}), kb)


def check_every_route(c, clients, pauses_s, sizes_kb):
    """clients: of the master, and of a replica, which forwards."""
    c.ok("START FEED")
    c.ok("CREATE TABLE echo(v); CREATE TABLE loaded(v); CREATE TABLE t AS " + ROWS_SQL % STORED_KB)
    c.wait_converged()
    for client, pause_s in itertools.product(clients, pauses_s):
        check_stored_rows(c, client, pause_s)
    c.ok("STOP FEED")
    in_parallel(check_pipelining, clients, pauses_s)
    for kb in sizes_kb:
        in_parallel(check_read, clients, pauses_s, reads(ROWS_SQL % kb), [kb])
        in_parallel(check_last_response, clients, pauses_s, [kb], [(CLOSE, "1.1"), ("", "1.0")])
        for client, headers in itertools.product(clients, ("", EXPECT)):
            check_echo(client, kb, headers)
            check_load(client, kb, headers)


@scenario(start=False, cases=TRANSPORTS, timeout_s=300, long=True)
def every_route_completes_at_every_size(ctx, tls):
    c = start(ctx, tls, replicas=1)
    clients = [c.client(), c.client(c.replicas()[0])]
    check_every_route(c, clients, (0, 0.002), SIZES_KB)
    in_parallel(check_read, clients[1:], [0.0005], reads(ROWS_SQL % 50000)[2:4], [50000])
    check_echo(clients[1], 5000, "")
    check_load(clients[1], 50000, EXPECT)


@scenario(start=False, cases=TRANSPORTS, timeout_s=300, long=True)
def every_route_completes_with_delay_and_loss(ctx, tls):
    hosts = Hosts(ctx, 2, PATIENT | {"lease_ms": 5000}, tls).start()
    master = hosts.master()
    hosts.set_round_trip(4)
    hosts.net.lose_packets(one_in=300)
    check_every_route(master, [host.client() for host in hosts], [0], (1, 300))


@scenario(start=False, cases=TRANSPORTS, timeout_s=120, long=["https"])
def responses_from_other_partitions_complete(ctx, tls):
    g = Group(ctx, tls=tls)
    g.ok("CREATE TABLE t(k INTEGER, v TEXT, PRIMARY KEY (k, v)); ALTER TABLE t PARTITION BY (k)")
    key, = g.keys_of(2, "t", "k")
    g.ok("INSERT INTO t SELECT %d, v FROM (%s)" % (key, ROWS_SQL % STORED_KB))
    for where, kb in itertools.product(("WHERE k = %d" % key, ""), (70, STORED_KB)):
        requests = reads("SELECT v FROM t %s ORDER BY v LIMIT %d" % (where, kb))[:4]
        in_parallel(check_read, [g[1].client()], (0, 0.002), requests, [kb])


@scenario(start=False, timeout_s=120, tsan=True, long=True)
def a_late_write_callback_neither_cuts_a_stream_nor_closes_its_connection(ctx):
    """The last piece must reach the worker just when the earlier ones have left, so this takes many tries."""
    client = start(ctx, tls=True).client()
    in_parallel(lambda kb: check_read(client, 0, ("/query", {"sql": ROWS_SQL % kb}), kb), range(260, 510))


@scenario(start=False, cases=TRANSPORTS)
def input_after_the_last_request_does_not_cut_its_response(ctx, tls):
    with Connection(start(ctx, tls).client(), 0.002) as s:
        s.send("/query", {"sql": ROWS_SQL % 1500}, CLOSE)
        s.read_head()
        s.send("/query", b" " * 30000)
        body = b""
        for chunk in s.chunks():
            body += chunk
            if len(body) < 1000000:  # later the server may have sent everything, and closed
                s.socket.sendall(b"\r\n")
        check_rows(body, 1500)


def check_refusal(client, status, code):
    with Connection(client) as s:
        s.socket.sendall(s.head("/query", 50000000, EXPECT))
        assert code in s.receive(status)
    with Connection(client) as s:
        s.socket.sendall(s.head("/query", 50000000))
        for _ in range(100):
            s.socket.sendall(b" " * 500000)
            time.sleep(0.04)
        assert code in s.receive(status)


@scenario(start=False, cases=TRANSPORTS)
def a_slow_sender_gets_the_refusal_of_its_upload(ctx, tls):
    check_refusal(start(ctx, tls).client(), 413, b"TOO_LARGE")


@scenario(start=False, cases=TRANSPORTS)
def a_slow_sender_learns_from_the_supervisor_that_there_is_no_master(ctx, tls):
    c = start(ctx, tls, replicas=2)
    c.ok("CREATE TABLE t(v)")
    c.stop()
    for node in "node1", "node2":
        shutil.rmtree(os.path.join(c.data_dir, node))
    c.start_supervisor()
    c.wait(lambda: "no master at the moment" in c.query("SELECT 1").message, 30, "the supervisor to answer")
    assert "no master at the moment" in c.client().request("POST", "/v2/pipeline", "{}").json["error"]
    check_refusal(c.client(), 503, b"NO_MASTER")


@scenario(start=False, cases=TRANSPORTS)
def a_slow_reader_behind_a_large_socket_buffer_is_not_idle(ctx, tls):
    c = start(ctx, tls, http={"idle_timeout_ms": 2000 * ctx.slow})
    c.ok("CREATE TABLE t(v)")
    with Connection(c.client()) as s:
        s.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        sql = "INSERT INTO t VALUES (1) RETURNING (SELECT group_concat(v) FROM (%s))" % (ROWS_SQL % 20000)
        s.send("/query", {"sql": sql})
        length = int(s.read_head()["Content-Length"])
        body = s.read(10 << 20)  # the server's socket buffer grows meanwhile
        s.pause_s = 0.1 * ctx.slow
        body += s.read(1200000)
        s.pause_s = 0
        check_rows(body + s.read(length - len(body)), 20000)


@scenario(start=False, cases=TRANSPORTS)
def a_token_is_refused_before_the_body(ctx, tls):
    c = start(ctx, tls)
    for token, status in (("wrong", 401), (tokens.add(c, "reader", "read"), 403)):
        for path, length, headers in (("/db/load?x", 200 << 20, EXPECT), ("/boot", 200 << 20, ""),
                                      ("/partition", 200 << 20, EXPECT), ("http://x/db/execute", 1000, EXPECT)):
            with Connection(c.client()) as s:
                s.token = token
                s.socket.sendall(s.head(path, length, headers) + s.head("/health", 0))
                s.receive(status)
                assert s.input.read() == b""


@scenario(start=False, cases=TRANSPORTS)
def an_aborted_http_1_0_response_ends_with_a_reset(ctx, tls):
    def check_reset(s):
        with contextlib.suppress(ConnectionResetError):
            while os.read(s.socket.fileno(), 1 << 20):  # below TLS, which may hide a reset
                pass
            raise AssertionError("the response looks complete")

    c = start(ctx, tls, replicas=1)
    with Connection(c.client("node1")) as direct, Connection(c.client("node2")) as forwarded:
        for s in (direct, forwarded):
            s.send("/query", {"sql": ROWS_SQL % 200000, "consistency": "linearizable", "format": "ndjson"}, "", "1.0")
            s.read_head()
            s.socket.setblocking(True)
        c.kill("node1")
        check_reset(direct)
        check_reset(forwarded)
