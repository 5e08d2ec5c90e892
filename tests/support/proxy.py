"""An HTTP proxy in front of a test's cluster. The test decides what becomes of each request and response."""
from __future__ import annotations

import contextlib
import dataclasses
import http.client
import re
import socket
import ssl
from collections.abc import Callable

from support.fakes import Listener

INTERIM = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </>\r\n\r\n"


def response(status: int, body: bytes, headers: str = "") -> bytes:
    return b"HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s" % (status, headers.encode(), len(body), body)


OWN_ERRORS = {
    "400": response(400, b'{"code":"BAD_REQUEST","message":"bad upstream"}'),
    "408": response(408, b"stream timeout"),
    "413": response(413, b"<html>too large</html>"),
    "429": response(429, b'{"code":429,"message":"quota"}'),
    "502": response(502, b"<html>bad gateway</html>"),
    "503": response(503, b'{"status":"error","code":"UNAVAILABLE","message":"no upstream"}'),
    "504": response(504, b'{"code":504,"message":"timeout"}'),
    "504 in our format": response(504, b'{"status":"error","code":"TIMEOUT","message":"gateway"}'),
}
NO_ROUTE = response(404, b'{"status":"error","code":"NOT_FOUND","message":"no such path"}')


def without_date(message: bytes) -> bytes:
    return re.sub(rb"\r\nDate: [^\r]*", b"", message, count=1)


@dataclasses.dataclass(frozen=True)
class Request:
    proxy: Proxy
    head: bytes
    body: bytes

    @property
    def has_key(self) -> bool:
        return b"Idempotency-Key" in self.head

    @property
    def is_revocation(self) -> bool:
        return b"/revoke " in self.head

    def forward(self) -> bytes:
        """Sends a copy on a new connection, and returns the response. Any thread may call it, at any time."""
        try:
            with self.proxy.connect() as far:
                far.sendall(self.head + self.body)
                with http.client.HTTPResponse(far) as answer:
                    answer.begin()
                    kept = [f"{name}: {text}\r\n" for name, text in answer.getheaders()
                            if name in ("Date", "Content-Type")]
                    return response(answer.status, answer.read(), "".join(kept))
        except (OSError, http.client.HTTPException):
            return OWN_ERRORS["502"]


Handler = Callable[[Request], bytes | None]  # returns the response, or None to close the connection


class Proxy(Listener):
    def __init__(self, far: tuple[str, int], handle: Handler = Request.forward, tls: ssl.SSLContext | None = None,
                 timeout_s: float = 120) -> None:
        self.far, self.handle, self.tls, self.timeout_s = far, handle, tls, timeout_s
        super().__init__()
        self.url = "http://" + self.address

    def intercept(self, text: bytes, handle: Handler) -> list[Request]:
        """Handles the next request with this text in its body differently. The list then gets that request."""
        usual, caught = self.handle, []

        def handle_once(request: Request) -> bytes | None:
            if text not in request.body:
                return usual(request)
            self.handle = usual
            caught.append(request)
            return handle(request)

        self.handle = handle_once
        return caught

    def connect(self) -> socket.socket:
        far = socket.create_connection(self.far, self.timeout_s)
        far.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # The request follows the TLS handshake at once.
        return self.tls.wrap_socket(far, server_hostname=self.far[0]) if self.tls else far

    def serve(self, near: socket.socket) -> None:
        with near, near.makefile("rb") as incoming:
            while head := incoming.readline():
                while not head.endswith(b"\r\n\r\n") and (line := incoming.readline()):
                    head += line
                length = re.search(rb"Content-Length: (\d+)", head, re.I)
                message = self.handle(Request(self, head, incoming.read(int(length[1])) if length else b""))
                if message is None:
                    return
                near.sendall(message)

    def close(self) -> None:
        with contextlib.suppress(OSError):  # It is closed already.
            self.listener.shutdown(socket.SHUT_RDWR)  # This ends the thread that accepts.
        super().close()
