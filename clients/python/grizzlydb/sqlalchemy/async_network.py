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
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from sqlalchemy.util import await_only

from ..network import (CONNECT_TIMEOUT_S, FIRST_CHECK_S, RECEIVE_BYTES, Abandoned, Check, Socket, set_tcp_options,
                       start_tls, watch_input)

_T = TypeVar("_T")


def wait(coroutine: Coroutine[Any, Any, _T]) -> _T:
    """Suspends the current greenlet until the coroutine has ended."""
    result: _T = await_only(coroutine)
    return result


class PlainSocket:
    def __init__(self, sock: socket.socket, timeout: float, check: Check | None = None) -> None:
        self.timeout = timeout
        self._sock, self._check = sock, check
        self._timer: asyncio.TimerHandle | None = None  # while it waits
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
        return self._sock.fileno() < 0 or bool(watch_input(self._sock.fileno())())

    def close(self) -> None:
        if self._timer is not None:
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

    def _set_timer(self, delay: float, began: float) -> None:
        self._timer = asyncio.get_running_loop().call_later(delay, self._on_timer, began)

    def _on_timer(self, began: float) -> None:
        if self._check is None or time.monotonic() - began >= self.timeout:
            self._interrupt(TimeoutError("timed out"))
            return
        try:
            self._set_timer(self._check(began), began)
        except Abandoned as error:
            self._interrupt(error)

    def _wait(self, operation: Callable[[socket.socket, Any], Coroutine[Any, Any, _T]], argument: Any) -> _T:
        """It does not use wait_for(), which can lose a cancellation before Python 3.12."""
        self._set_timer(self.timeout if self._check is None else FIRST_CHECK_S, time.monotonic())
        try:
            result = wait(operation(self._sock, argument))
        except OSError as error:
            raise self._interruption or error from None
        finally:
            assert self._timer is not None
            self._timer.cancel()
            self._timer = None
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
        await asyncio.get_running_loop().sock_connect(sock, address)
        set_tcp_options(sock)
    except BaseException:
        sock.close()
        raise
    return sock


def _discard(attempt: asyncio.Task[socket.socket]) -> None:
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().close()


async def _await_connection(family: int, address: Any, check: Check | None) -> socket.socket:
    began, attempt = time.monotonic(), asyncio.create_task(_connect_to(family, address))
    delay = FIRST_CHECK_S
    try:
        while not (await asyncio.wait([attempt], timeout=delay))[0]:
            if time.monotonic() - began >= CONNECT_TIMEOUT_S:
                raise TimeoutError("timed out")
            if check is not None:
                delay = check(began)
    except BaseException:
        attempt.cancel()
        attempt.add_done_callback(_discard)
        raise
    return attempt.result()


async def _connect(host: str, port: int, check: Check | None) -> socket.socket:
    """Tries each address of the host."""
    failure = OSError("the name has no address")
    for family, _, _, _, address in await _resolve(host, port):
        try:
            return await _await_connection(family, address, check)
        except Abandoned:
            raise
        except OSError as error:
            failure = error
    raise failure


class AsyncNetwork:
    takes_check = True

    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float,
                check: Check | None = None) -> Socket:
        return start_tls(PlainSocket(wait(_connect(host, port, check)), timeout, check), host, context)

    def sleep(self, seconds: float) -> None:
        wait(asyncio.sleep(seconds))
