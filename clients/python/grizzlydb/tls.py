"""TLS on top of any Socket. OpenSSL only computes, so the socket alone decides how to wait."""
from __future__ import annotations

import contextlib
import ssl
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

if TYPE_CHECKING:
    from .network import Socket

_T = TypeVar("_T")

Guard = Callable[[], contextlib.AbstractContextManager[None]]

RECORD_BYTES_MAX = 1 << 14


class TlsSocket:
    """The constructor performs the handshake. guard() surrounds each call of OpenSSL."""

    def __init__(self, plain: Socket, context: ssl.SSLContext, host: str, guard: Guard) -> None:
        self._plain, self._guard = plain, guard
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        with guard():
            self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        self._drive(self._tls.do_handshake)

    def sendall(self, data: bytes) -> None:
        self._drive(lambda: self._tls.write(data))

    def recv(self) -> bytes:
        if not self._incoming.pending:  # OpenSSL has no rest either, because each read takes a whole record.
            self._fill()
        try:
            return self._drive(self._read)
        except (ssl.SSLEOFError, ssl.SSLZeroReturnError):  # HTTP's own framing shows whether the response is complete.
            return b""

    def is_stale(self) -> bool:
        return self._incoming.pending > 0 or self._plain.is_stale()

    def close(self) -> None:
        self._plain.close()

    def _read(self) -> bytes:
        return self._tls.read(RECORD_BYTES_MAX)

    def _drive(self, step: Callable[[], _T]) -> _T:
        """Moves bytes between OpenSSL and the socket until the step succeeds."""
        while True:
            try:
                with self._guard():
                    result = step()
            except ssl.SSLWantReadError:
                self._flush()
            else:
                self._flush()
                return result
            self._fill()

    def _fill(self) -> None:
        if data := self._plain.recv():
            self._incoming.write(data)
        else:
            self._incoming.write_eof()

    def _flush(self) -> None:
        if self._outgoing.pending:
            self._plain.sendall(self._outgoing.read())
