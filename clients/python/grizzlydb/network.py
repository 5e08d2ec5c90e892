"""All blocking calls of the driver. An asynchronous caller supplies its own Network."""
from __future__ import annotations

import select
import socket
import ssl
import time
from typing import Protocol

CONNECT_TIMEOUT_S = 2.0
HANDSHAKE_TIMEOUT_S = 10.0  # While a cluster has no master, connections wait in the kernel's queue.
RECEIVE_BYTES = 1 << 16

# A host that has lost power sends no reset. Its silence ends a connection after about three seconds.
# macOS has TCP_KEEPALIVE in place of TCP_KEEPIDLE.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 1, "TCP_KEEPALIVE": 1, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 2,
                "TCP_USER_TIMEOUT": 3000}


class Socket(Protocol):
    """A connection to a node. Its methods raise OSError, also after a timeout."""

    def sendall(self, data: bytes) -> None: ...

    def recv(self) -> bytes:
        """Returns the next bytes, or none at the end."""

    def is_stale(self) -> bool:
        """Whether the node has closed the idle connection. It must not block."""

    def close(self) -> None: ...


class Network(Protocol):
    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float) -> Socket:
        """Connects, with TLS if there is a context. The timeout applies to each later call of the socket."""

    def sleep(self, seconds: float) -> None: ...


def set_tcp_options(sock: socket.socket) -> None:
    """Sets the options that this system has."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _TCP_OPTIONS.items():
        if hasattr(socket, name):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def is_readable(fileno: int) -> bool:
    if not hasattr(select, "poll"):  # Windows; elsewhere select() fails for large descriptors.
        return bool(select.select([fileno], [], [], 0)[0])
    poller = select.poll()
    poller.register(fileno, select.POLLIN)
    return bool(poller.poll(0))


class BlockingSocket:
    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock

    def sendall(self, data: bytes) -> None:
        self._sock.sendall(data)

    def recv(self) -> bytes:
        return self._sock.recv(RECEIVE_BYTES)

    def is_stale(self) -> bool:
        return self._sock.fileno() < 0 or is_readable(self._sock.fileno())

    def close(self) -> None:
        self._sock.close()

    __del__ = close  # Like sqlite3 before Python 3.13, a forgotten connection gives no ResourceWarning.


class BlockingNetwork:
    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float) -> Socket:
        sock = socket.create_connection((host, port), CONNECT_TIMEOUT_S)
        try:
            set_tcp_options(sock)
            if context is not None:
                sock.settimeout(min(timeout, HANDSHAKE_TIMEOUT_S))
                sock = context.wrap_socket(sock, server_hostname=host)
            sock.settimeout(timeout)
        except BaseException:
            sock.close()
            raise
        return BlockingSocket(sock)

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)
