"""The sockets of background threads. They are those of the module _socket, which gevent leaves as it is."""
from __future__ import annotations

import _socket
import functools
import ssl
from collections.abc import Sequence
from typing import Any

from . import native
from .network import (CONNECT_TIMEOUT_S, FIRST_CHECK_S, BlockingNetwork, Check, Network, Socket, WatchedSocket,
                      connect_to_any, connect_watched, has_known_sockets, start_tls)


class NativeSocket(WatchedSocket):
    def __init__(self, sock: _socket.socket, timeout: float, check: Check | None = None) -> None:
        super().__init__(sock, timeout, check or (lambda _: self.timeout))

    def is_stale(self) -> bool:
        """gevent has replaced poll()."""
        self._sock.settimeout(0)
        try:
            self._sock.recv(1, _socket.MSG_PEEK)
        except OSError as error:
            return not isinstance(error, BlockingIOError)
        finally:
            self._sock.settimeout(FIRST_CHECK_S)
        return True

    def with_tls(self, host: str, context: ssl.SSLContext | None) -> Socket:
        return start_tls(self, host, context, native.inside_openssl)


def resolve(host: str, port: int) -> Sequence[Any]:
    return _socket.getaddrinfo(host, port, 0, _socket.SOCK_STREAM)


def connect(places: Sequence[Any], timeout: float) -> _socket.socket:
    def connect_to(sock: _socket.socket, address: Any) -> None:
        sock.settimeout(timeout)
        sock.connect(address)

    return connect_to_any(places, _socket.socket, connect_to)


class NativeNetwork:
    takes_check = True

    def connect(self, host: str, port: int, context: ssl.SSLContext | None, timeout: float,
                check: Check | None = None) -> Socket:
        if check is None:
            sock = connect(resolve(host, port), CONNECT_TIMEOUT_S)
        else:
            sock = connect_to_any(resolve(host, port), _socket.socket,
                                  functools.partial(connect_watched, check=check, sleep=native.sleep))
        return NativeSocket(sock, timeout, check).with_tls(host, context)

    def sleep(self, seconds: float) -> None:
        native.sleep(seconds)


def background_network() -> Network:
    if has_known_sockets():
        return NativeNetwork()
    return BlockingNetwork()
