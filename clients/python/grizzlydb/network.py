"""All blocking calls of the driver. An asynchronous caller supplies its own Network."""
from __future__ import annotations

import _socket
import contextlib
import errno
import functools
import os
import select
import socket
import ssl
import time
from collections.abc import Callable, Sequence
from typing import Any, Protocol, TypeVar

from .tls import Guard, TlsSocket

_T = TypeVar("_T")

# It gets the moment at which a wait began, and returns the seconds until its next call, or raises Abandoned.
Check = Callable[[float], float]

CONNECT_TIMEOUT_S = 2.0
HANDSHAKE_TIMEOUT_S = 10.0  # While a cluster has no master, connections wait in the kernel's queue.
RECEIVE_BYTES = 1 << 16
FIRST_CHECK_S = 0.15  # A shorter wait causes no probe.
POLL_S = 0.01

# A host that has lost power sends no reset. Its silence ends a connection after about three seconds.
# macOS has TCP_KEEPALIVE in place of TCP_KEEPIDLE.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 1, "TCP_KEEPALIVE": 1, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 2,
                "TCP_USER_TIMEOUT": 3000}


class Abandoned(OSError):
    """A Check has ended a wait."""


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


def watch_input(fileno: int) -> Callable[[], object]:
    """Returns a test of whether the descriptor is readable, which does not block."""
    if not hasattr(select, "poll"):  # Windows; elsewhere select() fails for large descriptors.
        return lambda: select.select([fileno], [], [], 0)[0]
    poller = select.poll()
    poller.register(fileno, select.POLLIN)
    return functools.partial(poller.poll, 0)


class BlockingSocket:
    def __init__(self, sock: _socket.socket) -> None:
        self._sock = sock
        self._is_readable: Callable[[], object] | None = None

    def sendall(self, data: bytes) -> None:
        self._sock.sendall(data)

    def recv(self) -> bytes:
        return self._sock.recv(RECEIVE_BYTES)

    def is_stale(self) -> bool:
        if (fileno := self._sock.fileno()) < 0:
            return True
        self._is_readable = self._is_readable or watch_input(fileno)
        return bool(self._is_readable())

    def close(self) -> None:
        self._sock.close()

    __del__ = close  # Like sqlite3 before Python 3.13, a forgotten connection gives no ResourceWarning.


def _is_own_timeout(sock: _socket.socket, error: TimeoutError) -> bool:
    """A program's signal handler may raise TimeoutError too. The traceback then goes on below the catching function,
    as it always does under gevent."""
    assert error.__traceback__ is not None
    if isinstance(sock, _socket.socket):
        return error.errno is None and error.__traceback__.tb_next is None
    return error.args == ("timed out",)


class WatchedSocket(BlockingSocket):
    """The socket's own timeout is the time until the next check, so a prompt response needs no further system call."""

    def __init__(self, sock: _socket.socket, timeout: float, check: Check) -> None:
        super().__init__(sock)
        self.timeout = timeout
        self._check = check
        sock.settimeout(FIRST_CHECK_S)

    def sendall(self, data: bytes) -> None:
        deadline, rest = time.monotonic() + self.timeout, memoryview(data)
        while rest:
            rest = rest[self._wait(self._sock.send, rest, deadline):]

    def recv(self) -> bytes:
        return self._wait(self._sock.recv, RECEIVE_BYTES, time.monotonic() + self.timeout)

    def _wait(self, operation: Callable[[Any], _T], argument: Any, deadline: float) -> _T:
        began, delay = time.monotonic(), FIRST_CHECK_S
        try:
            while True:
                try:
                    return operation(argument)
                except TimeoutError as error:
                    if not _is_own_timeout(self._sock, error) or time.monotonic() >= deadline:
                        raise
                delay = min(self._check(began), max(deadline - time.monotonic(), POLL_S))
                self._sock.settimeout(delay)
        finally:
            if delay != FIRST_CHECK_S and self._sock.fileno() >= 0:
                self._sock.settimeout(FIRST_CHECK_S)


def connect_to_any(places: Sequence[Any], create: Callable[[int, int], _socket.socket],
                   connect: Callable[[_socket.socket, Any], None]) -> _socket.socket:
    """Tries each result of getaddrinfo()."""
    failure = OSError("the name has no address")
    for family, kind, _, _, address in places:
        with contextlib.ExitStack() as cleanup:
            try:
                sock = create(family, kind)
                cleanup.callback(sock.close)
                connect(sock, address)
                set_tcp_options(sock)
            except Abandoned:
                raise
            except OSError as error:
                failure = error
            else:
                cleanup.pop_all()
                return sock
    raise failure


def connect_watched(sock: _socket.socket, address: Any, check: Check, sleep: Callable[[float], None]) -> None:
    """The attempt goes on after the socket's timeout. Then only polling works on all systems and under gevent."""
    began = time.monotonic()
    sock.settimeout(FIRST_CHECK_S)
    try:
        return sock.connect(address)
    except TimeoutError as error:
        if not _is_own_timeout(sock, error):
            raise
    sock.settimeout(0)
    while code := sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) or sock.connect_ex(address):
        if code == errno.EISCONN:
            return
        if code not in (errno.EALREADY, errno.EINPROGRESS, errno.EWOULDBLOCK):
            raise OSError(code, os.strerror(code))
        if time.monotonic() - began >= CONNECT_TIMEOUT_S:
            raise TimeoutError("timed out")
        check(began)
        sleep(POLL_S)


class _TimedSocket(Socket, Protocol):
    timeout: float


def start_tls(plain: _TimedSocket, host: str, context: ssl.SSLContext | None,
              guard: Guard = contextlib.nullcontext) -> Socket:
    """Does nothing without a context. It closes the socket if it fails."""
    if context is None:
        return plain
    timeout = plain.timeout
    try:
        plain.timeout = min(timeout, HANDSHAKE_TIMEOUT_S)
        sock = TlsSocket(plain, context, host, guard)
        plain.timeout = timeout
    except BaseException:
        plain.close()
        raise
    return sock


class BlockingNetwork:
    takes_check = True

    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float,
                check: Check | None = None) -> Socket:
        if check is not None:
            raw = connect_to_any(socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM), socket.socket,
                                 functools.partial(connect_watched, check=check, sleep=time.sleep))
            return start_tls(WatchedSocket(raw, timeout, check), host, context)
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


def has_known_sockets() -> bool:
    """False if a library other than gevent has replaced them, such as eventlet or a SOCKS client."""
    return socket.socket.__module__.partition(".")[0] in ("socket", "gevent")


def can_watch(network: Network) -> bool:
    """Whether connect() takes a Check. A program's own network, even a subclass, may lead where probes cannot go."""
    return "takes_check" in vars(type(network)) and has_known_sockets()
