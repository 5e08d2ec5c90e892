"""Servers that stand in for a node, and do what no node would."""
import json
import os
import signal
import socket
import threading

from support.cluster import wait_until


TYPED_ROWS = "application/vnd.grizzly.rows+v1"


def typed_number(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + typed_number(n >> 7)


def typed_rows(columns, rows, lsn=1):
    """What a node answers to another one that reads: whole numbers from 0 on, in columns without a type."""
    def value(v):
        return bytes([128 + v]) if v < 128 else b"\2" + typed_number(2 * v)
    names = b"".join(typed_number(len(c)) + c.encode() for c in columns)
    return (b"GzRows\0\1C" + typed_number(len(columns)) + names + bytes(len(columns)) +
            b"".join(b"R" + b"".join(map(value, row)) for row in rows) +
            b"c" + typed_number(len(rows)) + b"E\1" + typed_number(lsn))


class Listener:
    """A listening socket on a free port of its own, or bound already; serve(socket) on a thread for each connection."""

    def __init__(self, listener=None):
        if listener is None:
            listener = socket.socket()
            listener.bind(("127.0.0.1", 0))
        self.listener = listener
        self.listener.listen(128)
        self.port = self.listener.getsockname()[1]
        self.address = "127.0.0.1:%d" % self.port
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                s, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve_or_leave, args=(s,), daemon=True).start()

    def serve_or_leave(self, s):
        try:
            self.serve(s)
        except OSError:
            pass  # the other side has gone

    def close(self):
        self.listener.close()


class Relay(Listener):
    """A TCP connection passed on to far_port, whose answers break at a byte: limit None passes all on. then:
    "close", "shutdown", or "stall" until close(). at_limit() is called before the client sees the break. Counts
    connections."""

    def __init__(self, port):
        self.far_port, self.limit, self.then = port, None, "close"
        self.at_limit = lambda: None
        self.open, self.peak, self.total = 0, 0, 0
        self.lock, self.closed = threading.Lock(), threading.Event()
        super().__init__()

    def serve(self, near):
        with self.lock:
            self.open, self.total = self.open + 1, self.total + 1
            self.peak = max(self.peak, self.open)
        try:
            with near, socket.create_connection(("127.0.0.1", self.far_port)) as far:
                threading.Thread(target=self.pump_requests, args=(near, far), daemon=True).start()
                self.pump_answers(far, near)
                if self.then == "shutdown":  # close() sends nothing while the other thread is in recv()
                    near.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass  # one of the two has gone
        with self.lock:
            self.open -= 1

    @staticmethod
    def pump_requests(near, far):
        try:
            while True:
                piece = near.recv(65536)
                if not piece:
                    break
                far.sendall(piece)
        except OSError:
            pass
        try:
            far.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def pump_answers(self, far, near):
        passed = 0
        while True:
            piece = far.recv(65536)
            if not piece:
                return
            left = len(piece) if self.limit is None else max(0, self.limit - passed)
            near.sendall(piece[:left])
            passed += len(piece[:left])
            if left < len(piece):
                self.at_limit()
                if self.then == "stall":
                    self.closed.wait(60)
                return

    def close(self):
        self.closed.set()
        super().close()


class FakeNode(Listener):
    """Answers what the test says: answer(request number, socket) after a whole request has come, until it is false.
    Keeps the requests: (head, body as JSON)."""

    def __init__(self, answer, listener=None):
        self.answer = answer
        self.requests = []
        super().__init__(listener)

    def serve(self, s):
        received = b""
        with s:
            while True:
                while b"\r\n\r\n" not in received:
                    piece = s.recv(65536)
                    if not piece:
                        return
                    received += piece
                head, received = received.split(b"\r\n\r\n", 1)
                length = next(int(line.split(b":")[1]) for line in head.split(b"\r\n")
                              if line.lower().startswith(b"content-length"))
                while len(received) < length:
                    received += s.recv(65536)
                body, received = received[:length], received[length:]
                self.requests.append((head.decode(), json.loads(body)))
                if not self.answer(len(self.requests), s):
                    return


class FakeMaster(FakeNode):
    """A FakeNode at the address of a master that is no more: its replicas still believe in it."""

    def __init__(self, c, answer):
        self.c, self.master, self.node = c, c.master(), c.replicas()[0]
        c.ok("CREATE TABLE IF NOT EXISTS fake(v)")
        c.query("SELECT 1", node=self.node).must()
        c.wait_converged()
        self.frozen = c.freeze("supervisor")
        os.kill(c.last_pids[self.master], signal.SIGKILL)
        listener = socket.socket()
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        wait_until(lambda: self.bind(listener), 10, "the master's port to be free")
        super().__init__(answer, listener)

    def bind(self, listener):
        listener.bind(("127.0.0.1", self.c.node_port(self.master)))
        return True

    def headers(self, i):
        """Those of request i, names in lower case."""
        return {k.strip().lower(): v.strip() for k, v in
                (line.split(":", 1) for line in self.requests[i][0].split("\r\n")[1:])}

    def close(self):
        super().close()
        self.c.thaw(self.frozen)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
