"""Clients of Grizzly and PostgreSQL with one interface, and the loop that runs many of them in one thread.

The clients share the processors with the servers, so both cache the encoded form of each SQL text. The loop is not
asyncio's, which costs more for each request, and rounds a delay up to whole milliseconds.
"""
from __future__ import annotations

import abc
import collections
import functools
import heapq
import json
import select
import socket
import struct
import time
import types
import uuid
from collections.abc import Coroutine, Generator, Iterable, Sequence
from typing import Any, NamedTuple, TypeVar

from bench_cluster import BenchError, Client

T = TypeVar("T")
Rows = list[list[Any]]
Statement = tuple[str, tuple[int | str, ...], Rows]  # SQL, arguments, and the list that receives its rows
Task = Coroutine["Session | float", None, None]  # yields a session with a request, or the seconds of a pause
TIMEOUT_S = 120


class Mode(NamedTuple):
    """The URL of an application, and the way it begins its transactions."""
    name: str
    path: str
    begin: str = "BEGIN"
    declares_read_only: bool = True
    sends_locks: bool = False  # PostgreSQL receives FOR UPDATE in any mode
    sends_keys: bool = False  # each request has an idempotency key, which suits only standalone writes


DEFAULT, PARALLEL = Mode("/", "/"), Mode("/parallel/", "/parallel/")
PLAIN = Mode("plain URL, IMMEDIATE", "/", "BEGIN IMMEDIATE")
COMMITTED = Mode("/read-committed/", "/read-committed/", sends_locks=True)


class Conflict(BenchError):
    """The client must roll back, and may run the transaction again."""

    def __init__(self, message: str, reason: str) -> None:
        super().__init__(message)
        self.reason = reason


class Refusal(BenchError):
    """A whole request has failed, for example at its time limit."""


class Session(abc.ABC):
    sock: socket.socket

    def __init__(self, mode: Mode = PARALLEL) -> None:
        self.mode, self.is_batched = mode, False
        self.queued: list[Statement] = []
        self.request = b""

    @abc.abstractmethod
    def encode(self, statements: list[Statement]) -> bytes:
        """Returns the request for one round trip."""

    @abc.abstractmethod
    def receive(self, statements: list[Statement]) -> None:
        """Reads the response, and fills in each statement's rows."""

    def close(self) -> None:
        self.sock.close()

    def add(self, sql: str, *args: int | str) -> Rows:
        """Queues a statement. The returned list has its rows after flush()."""
        rows: Rows = []
        self.queued.append((sql, args, rows))
        return rows

    @types.coroutine
    def flush(self) -> Generator[Session, None, None]:
        """Takes one round trip if is_batched, or else one for each statement. BEGIN travels with the next one."""
        queued, self.queued = self.queued, []
        while queued:
            count = len(queued) if self.is_batched else 1 + queued[0][0].startswith("BEGIN")
            sent, queued = queued[:count], queued[count:]
            self.request = self.encode(sent)
            yield self
            self.receive(sent)

    async def fetch(self, sql: str, *args: int | str) -> Rows:
        rows = self.add(sql, *args)
        await self.flush()
        return rows

    @types.coroutine
    def work(self, seconds: float) -> Generator[Session | float, None, None]:
        """Sends the queued statements, and then pauses without using a processor."""
        yield from self.flush()
        yield seconds

    async def roll_back(self) -> None:
        await self.fetch("ROLLBACK")

    def execute(self, sql: str, *args: int | str) -> Rows:
        """Like fetch(), outside run_tasks()."""
        rows = self.add(sql, *args)
        for _ in self.flush():
            self.sock.sendall(self.request)
        return rows

    def batches(self, items: Sequence[T]) -> list[Sequence[T]]:
        """Divides independent pieces of work as this client sends them: all together, or one by one."""
        return [items] if self.is_batched else [[item] for item in items]


def run_tasks(runnable: collections.deque[Task], delay_s: float) -> None:
    """Runs the tasks until all have ended, and delays each of their requests. A task may append further ones."""
    delayed: list[tuple[float, int, Session | None, Task]] = []  # a heap
    sent: dict[int, Task] = {}
    while runnable or delayed or sent:
        now = time.monotonic()
        if delayed and delayed[0][0] <= now:
            _, _, session, task = heapq.heappop(delayed)
            if session is None:
                runnable.append(task)
                continue
            session.sock.sendall(session.request)
            sent[session.sock.fileno()] = task
        elif runnable:
            task = runnable.popleft()
            try:
                awaited = task.send(None)
            except StopIteration:
                continue
            seconds, session = (awaited, None) if isinstance(awaited, float) else (delay_s, awaited)
            heapq.heappush(delayed, (time.monotonic() + seconds, id(task), session, task))
        else:
            readable, _, _ = select.select(sent, (), (), delayed[0][0] - now if delayed else TIMEOUT_S)
            runnable.extend(map(sent.pop, readable))
            if not runnable and not delayed:
                raise BenchError("no response within %d s" % TIMEOUT_S)


def connect(port: int) -> socket.socket:
    """The kernel keeps the timeout, because Python's would add a poll() to each call."""
    sock = socket.create_connection(("127.0.0.1", port))
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", TIMEOUT_S, 0))
    return sock


# -- Grizzly

@functools.cache
def hrana_prefix(sql: str) -> str:
    return '{"sql":%s,"args":[' % json.dumps(sql)


def hrana_statement(sql: str, args: Iterable[int | str]) -> str:
    return hrana_prefix(sql) + ",".join([f'{{"type":"integer","value":"{arg}"}}' if isinstance(arg, int) else
                                         f'{{"type":"text","value":{json.dumps(arg)}}}' for arg in args]) + "]}"


def http_head(path: str, client: Client) -> str:
    return "POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer %s" % (path, client.token)


class HranaSession(Session):
    """Closes its stream after each transaction or standalone statement, as libSQL's drivers do."""

    def __init__(self, client: Client, mode: Mode) -> None:
        super().__init__(mode)
        self.client, self.baton = client, "null"  # as JSON
        self.sock = client.sock = connect(client.address[1])
        self.head = http_head(mode.path + "v2/pipeline", client)

    def add(self, sql: str, *args: int | str) -> Rows:
        return super().add(sql if self.mode.sends_locks else sql.partition(" FOR UPDATE")[0], *args)

    def pipeline(self, requests: list[str]) -> bytes:
        body = f'{{"baton":{self.baton},"requests":[{",".join(requests)}]}}'
        key = "\r\nGrizzly-Idempotency-Key: " + uuid.uuid4().hex if self.mode.sends_keys else ""
        return f"{self.head}{key}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()

    def results(self) -> Any:
        return self.response()["results"]

    def response(self) -> Any:
        status, body = self.client.read_answer()
        if status != 200:
            self.baton = "null"
            raise Refusal("%d: %s" % (status, body[:300].decode()))
        response = json.loads(body.decode())
        self.baton = '"%s"' % response["baton"] if response["baton"] else "null"
        return response

    def encode(self, statements: list[Statement]) -> bytes:
        requests = [f'{{"type":"execute","stmt":{hrana_statement(sql, args)}}}' for sql, args, _ in statements]
        is_standalone = self.baton == "null" and not statements[0][0].startswith("BEGIN")
        if is_standalone or statements[-1][0] in ("COMMIT", "ROLLBACK"):
            requests.append('{"type":"close"}')
        return self.pipeline(requests)

    def receive(self, statements: list[Statement]) -> None:
        for (sql, _, rows), result in zip(statements, self.results()):
            if error := result.get("error"):
                if error["code"] in ("SQLITE_BUSY", "STREAM_EXPIRED", "TIMEOUT"):
                    raise Conflict("%s: %s" % (sql, error), error.get("reason", error["code"]))
                raise BenchError("%s: %s" % (sql, error))
            for row in result["response"]["result"]["rows"]:
                rows.append([int(cell["value"]) if cell["type"] == "integer" else cell.get("value") for cell in row])

    async def roll_back(self) -> None:
        if self.baton != "null":  # a failed COMMIT has closed the stream
            await super().roll_back()

    def batch(self, sql: str, arguments: Iterable[Iterable[int | str]]) -> None:
        """Sends one `batch` request, with a step for each list of arguments."""
        steps = ",".join('{"stmt":%s}' % hrana_statement(sql, args) for args in arguments)
        self.sock.sendall(self.pipeline(['{"type":"batch","batch":{"steps":[%s]}}' % steps]))
        result, = self.results()
        if "error" in result or any(result["response"]["result"]["step_errors"]):
            raise BenchError("a batch failed: %.300s" % result)


class QuerySession(Session):
    """Sends standalone statements to /query."""

    def __init__(self, client: Client) -> None:
        super().__init__()
        self.client, self.head = client, http_head("/query", client)
        self.sock = client.sock = connect(client.address[1])

    def encode(self, statements: list[Statement]) -> bytes:
        (sql, args, _), = statements
        body = json.dumps({"sql": sql, "params": args})
        return f"{self.head}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()

    def receive(self, statements: list[Statement]) -> None:
        (sql, _, rows), = statements
        status, body = self.client.read_answer()
        if status != 200:
            raise BenchError("%s: %d: %s" % (sql, status, body[:300].decode()))
        rows.extend(json.loads(body.decode()).get("rows", ()))


# -- PostgreSQL

INT16, INT32 = struct.Struct(">h"), struct.Struct(">i")
INTEGER_TYPES = {20, 21, 23, 1700}  # int8, int2, int4, and numeric, which is the sum of int8
CONFLICT_REASONS = {b"C40001": "serialization", b"C40P01": "deadlock"}


def frame(tag: bytes, payload: bytes = b"") -> bytes:
    return tag + INT32.pack(INT32.size + len(payload)) + payload


EXECUTE, SYNC = frame(b"E", bytes(5)), frame(b"S")


class PostgresSession(Session):
    """Uses the extended query protocol. A statement is prepared at its first use, without the simulated delay."""

    def __init__(self, port: int) -> None:
        super().__init__()
        self.sock = connect(port)
        self.binds: dict[str, bytes] = {}  # how each statement's Bind message begins
        self.converters: dict[str, list[Any]] = {}  # for each column of its rows
        self.sock.sendall(frame(b"", b"\0\3\0\0user\0bench\0database\0postgres\0\0"))
        self.messages()

    def messages(self) -> list[tuple[bytes, bytes]]:
        """Reads up to ReadyForQuery."""
        data, at, found, error = b"", 0, [], None
        while True:
            while len(data) < at + 5 or len(data) < (end := at + 1 + INT32.unpack_from(data, at + 1)[0]):
                if not (more := self.sock.recv(1 << 16)):
                    raise BenchError("PostgreSQL closed the connection: %s" % error)
                data, at = data[at:] + more, 0
            tag, payload, at = data[at:at + 1], data[at + 5:end], end
            if tag == b"Z":
                break
            if tag == b"E":
                error = payload.split(b"\0")
            found.append((tag, payload))
        if error:
            for field in error:
                if field in CONFLICT_REASONS:
                    raise Conflict(str(error), CONFLICT_REASONS[field])
            raise BenchError(error)
        return found

    def prepare(self, sql: str) -> bytes:
        name, (first, *rest) = b"%d\0" % len(self.binds), sql.split("?")
        text = first + "".join("$%d%s" % numbered for numbered in enumerate(rest, 1))
        self.sock.sendall(frame(b"P", name + text.encode() + bytes(3)) + frame(b"D", b"S" + name) + SYNC)
        columns = dict(self.messages()).get(b"T", b"")[INT16.size:]
        self.converters[sql] = []
        while columns:  # a name and 18 bytes, with the type at offset 6
            columns = columns.split(b"\0", 1)[1]
            self.converters[sql].append(int if INT32.unpack_from(columns, 6)[0] in INTEGER_TYPES else bytes.decode)
            columns = columns[18:]
        self.binds[sql] = b"\0" + name + INT16.pack(0) + INT16.pack(len(rest))
        return self.binds[sql]

    def encode(self, statements: list[Statement]) -> bytes:
        request = b""
        for sql, args, _ in statements:
            bind = self.binds.get(sql) or self.prepare(sql)
            for arg in args:
                text = str(arg).encode()
                bind += INT32.pack(len(text)) + text
            request += frame(b"B", bind + b"\0\0") + EXECUTE
        return request + SYNC

    def receive(self, statements: list[Statement]) -> None:
        completed = 0
        for tag, payload in self.messages():
            if tag == b"C":
                completed += 1
            elif tag == b"D":
                (sql, _, rows), row, end = statements[completed], [], INT16.size
                for convert in self.converters[sql]:
                    size, start = INT32.unpack_from(payload, end)[0], end + INT32.size
                    end = start + max(size, 0)
                    row.append(convert(payload[start:end]) if size >= 0 else None)
                rows.append(row)
