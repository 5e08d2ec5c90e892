"""The driver's Network on asyncio. Its calls block only the greenlet that SQLAlchemy runs them in.

The sockets are plain ones, and not asyncio's transports. So they belong to no event loop while they are idle, and the
garbage collector or a forked process can close them.
"""
from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import socket
import ssl
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from sqlalchemy.util import await_only

from ..network import CONNECT_TIMEOUT_S, HANDSHAKE_TIMEOUT_S, RECEIVE_BYTES, Socket, is_readable, set_tcp_options
from ..tls import TlsSocket

_T = TypeVar("_T")


def wait(coroutine: Coroutine[Any, Any, _T]) -> _T:
    """Suspends the current greenlet until the coroutine has ended."""
    result: _T = await_only(coroutine)
    return result


class PlainSocket:
    def __init__(self, sock: socket.socket, timeout: float) -> None:
        self.timeout = timeout
        self._sock = sock
        self._is_waiting = False
        self._has_received = False  # since the last request
        self._interruption: OSError | None = None

    def sendall(self, data: bytes) -> None:
        self._has_received = False
        self._wait(asyncio.get_running_loop().sock_sendall, data)

    def recv(self) -> bytes:
        if self._has_received:  # A fast server would keep the loop's other tasks from running until a result's end.
            wait(asyncio.sleep(0))
        self._has_received = True
        return self._wait(asyncio.get_running_loop().sock_recv, RECEIVE_BYTES)

    def is_stale(self) -> bool:
        return self._sock.fileno() < 0 or is_readable(self._sock.fileno())

    def close(self) -> None:
        if self._is_waiting:
            self._interrupt(ConnectionAbortedError("the connection was closed"))
        else:
            self._sock.close()

    def __del__(self) -> None:
        self._sock.close()

    def _interrupt(self, error: OSError) -> None:
        """Ends the current wait. The loop would never notice a close(), but a shutdown wakes it."""
        self._interruption = error
        with contextlib.suppress(OSError):  # The peer has reset the connection, which wakes the loop too.
            self._sock.shutdown(socket.SHUT_RDWR)

    def _wait(self, operation: Callable[[socket.socket, Any], Coroutine[Any, Any, _T]], argument: Any) -> _T:
        """It does not use wait_for(), which can lose a cancellation before Python 3.12."""
        timer = asyncio.get_running_loop().call_later(self.timeout, self._interrupt, TimeoutError("timed out"))
        self._is_waiting = True
        try:
            result = wait(operation(self._sock, argument))
        except OSError as error:
            raise self._interruption or error from None
        finally:
            self._is_waiting = False
            timer.cancel()
        if self._interruption is not None:
            raise self._interruption
        return result


async def _resolve(host: str, port: int) -> list[Any]:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)


async def _connect_to(family: int, address: Any) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        sock.setblocking(False)
        await asyncio.wait_for(asyncio.get_running_loop().sock_connect(sock, address), CONNECT_TIMEOUT_S)
        set_tcp_options(sock)
    except BaseException:
        sock.close()
        raise
    return sock


async def _connect(host: str, port: int) -> socket.socket:
    """Tries each address of the host."""
    failure = OSError("the name has no address")
    for family, _, _, _, address in await _resolve(host, port):
        try:
            return await _connect_to(family, address)
        except asyncio.TimeoutError:  # It is no OSError before Python 3.11.
            failure = TimeoutError("timed out")
        except OSError as error:
            failure = error
    raise failure


class AsyncNetwork:
    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float) -> Socket:
        plain = PlainSocket(wait(_connect(host, port)), timeout)
        if context is None:
            return plain
        plain.timeout = min(timeout, HANDSHAKE_TIMEOUT_S)
        try:
            return TlsSocket(plain, context, host)
        except BaseException:
            plain.close()
            raise
        finally:
            plain.timeout = timeout

    def sleep(self, seconds: float) -> None:
        wait(asyncio.sleep(seconds))
