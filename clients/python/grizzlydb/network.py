"""All blocking calls of the driver. An asynchronous caller supplies its own Network."""
from __future__ import annotations

import _socket
import select
import socket
import ssl
import time
from typing import Protocol

from . import native
from .tls import TlsSocket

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


def set_tcp_options(sock: _socket.socket) -> None:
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
    def __init__(self, sock: _socket.socket) -> None:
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


class NativeSocket(BlockingSocket):
    def is_stale(self) -> bool:
        timeout = self._sock.gettimeout()
        self._sock.settimeout(0)
        try:
            self._sock.recv(1, socket.MSG_PEEK)
        except OSError as error:
            return not isinstance(error, BlockingIOError)
        finally:
            self._sock.settimeout(timeout)
        return True


def _connect_natively(host: str, port: int) -> _socket.socket:
    """Tries each address of the host."""
    failure = OSError("the name has no address")
    for family, kind, _, _, address in _socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM):
        sock = _socket.socket(family, kind)
        try:
            sock.settimeout(CONNECT_TIMEOUT_S)
            sock.connect(address)
            set_tcp_options(sock)
            return sock
        except OSError as error:
            sock.close()
            failure = error
    raise failure


class NativeNetwork:
    """For the threads of native.py. It uses the module _socket, which gevent leaves as it is."""

    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float) -> Socket:
        sock = _connect_natively(host, port)
        plain = NativeSocket(sock)
        try:
            sock.settimeout(min(timeout, HANDSHAKE_TIMEOUT_S))
            result: Socket = plain if context is None else TlsSocket(plain, context, host, native.inside_openssl)
            sock.settimeout(timeout)
        except BaseException:
            plain.close()
            raise
        return result

    def sleep(self, seconds: float) -> None:
        native.sleep(seconds)


def has_known_sockets() -> bool:
    """False if a library other than gevent has replaced them, such as eventlet or a SOCKS client."""
    return socket.socket.__module__.partition(".")[0] in ("socket", "gevent")


def background_network() -> Network:
    if has_known_sockets():
        return NativeNetwork()
    return BlockingNetwork()
