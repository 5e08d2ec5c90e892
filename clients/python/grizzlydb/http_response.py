"""Reads one HTTP/1.1 response. http.client would take more CPU time than the rest of a query."""
from __future__ import annotations

import re
from collections.abc import Callable

HEAD_BYTES_MAX = 1 << 16
INTERIM_RESPONSES_MAX = 10000

_STATUS = re.compile(rb"http/1\.[01] (\d{3})")
_LENGTH = re.compile(rb"\r\ncontent-length:[ \t]*(\d{1,18})[ \t]*\r\n")
_CHUNKED = re.compile(rb"\r\ntransfer-encoding:[ \t]*chunked")
_CLOSE = re.compile(rb"\r\nconnection:[ \t]*close")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,15})(;.*)?")


class ProtocolError(OSError):
    """The peer has sent something else than a valid response."""


class HttpResponse:
    """The constructor reads the head. All methods raise OSError if the response is invalid or incomplete."""

    def __init__(self, recv: Callable[[], bytes]) -> None:
        self._recv = recv
        self._buffer = data = self._receive()
        if data.startswith(b"HTTP/1.1 200 ") and (end := data.find(b"\r\n\r\n")) >= 0:  # the usual case
            self.status, self._head, self._buffer = 200, data[:end + 2].lower(), data[end + 4:]
        else:
            self.status, self._head = self._read_final_head()
        length = _LENGTH.search(self._head)
        self._is_chunked = length is None and _CHUNKED.search(self._head) is not None
        self._ends_at_close = length is None and not self._is_chunked
        self._left = int(length[1]) if length else 0  # of the body, or of the current chunk
        self._has_chunk = False
        self.is_complete = (length is not None and self._left == 0) or self.status in (204, 304)

    @property
    def keeps_connection(self) -> bool:
        return self.is_complete and not (self._buffer or self._ends_at_close or _CLOSE.search(self._head))

    @property
    def is_gateway_error(self) -> bool:
        """A gateway's body may look like Grizzly's, but a node sends this header with each response."""
        return self.status in (502, 504) and b"\r\nx-request-id:" not in self._head

    @property
    def is_forwarded(self) -> bool:
        return b"\r\ngrizzly-forwarded:" in self._head

    def read(self) -> bytes:
        """Returns the next piece of the body, or nothing at its end."""
        if self._is_chunked and self._left == 0 and not self.is_complete:
            self._begin_chunk()
        if self.is_complete:
            return b""
        if self._ends_at_close:
            piece, self._buffer = self._buffer or self._recv(), b""
            self.is_complete = not piece
            return piece
        data = self._buffer or self._receive()
        piece, self._buffer = data[:self._left], data[self._left:]
        self._left -= len(piece)
        self.is_complete = self._left == 0 and not self._is_chunked
        return piece

    def _read_final_head(self) -> tuple[int, bytes]:
        """Skips interim responses, which have no body. After 101, no HTTP would follow."""
        if not b"HTTP/".startswith(self._buffer[:5]):
            raise ProtocolError("the response is not HTTP; does the server need https://?")
        for _ in range(INTERIM_RESPONSES_MAX):
            head = self._take_until(b"\r\n\r\n").lower() + b"\r\n"
            status = _STATUS.match(head)
            if status is None or status[1] == b"101":
                raise ProtocolError("the response has no valid status line")
            if int(status[1]) >= 200:
                return int(status[1]), head
        raise ProtocolError("no final response follows the interim ones")

    def _begin_chunk(self) -> None:
        if self._has_chunk and self._take_until(b"\r\n"):
            raise ProtocolError("a chunk of the response is longer than announced")
        size = _CHUNK_SIZE.fullmatch(self._take_until(b"\r\n"))
        if size is None:
            raise ProtocolError("a chunk of the response has no valid size")
        self._has_chunk = True
        self._left = int(size[1], 16)
        if self._left == 0:
            while self._take_until(b"\r\n"):  # trailers
                pass
            self.is_complete = True

    def _receive(self) -> bytes:
        data = self._recv()
        if not data:
            raise ConnectionError("the connection was closed before the response was complete")
        return data

    def _take_until(self, end: bytes) -> bytes:
        while (at := self._buffer.find(end)) < 0:
            if len(self._buffer) > HEAD_BYTES_MAX:
                raise ProtocolError("a header of the response is too long")
            self._buffer += self._receive()
        taken, self._buffer = self._buffer[:at], self._buffer[at + len(end):]
        return taken
