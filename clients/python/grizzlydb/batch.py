"""Collects the writes of one executemany(), so that many of them share a request."""
from __future__ import annotations

from collections.abc import Callable

BATCH_STATEMENTS_MAX = 500
BATCH_BYTES_MAX = 768 << 10  # With the rest of the request, this stays below 1 MiB, which is nginx's default limit.


class Batch:
    """send() runs statements, and returns the number of changed rows. Each later call repeats its exception, because
    the program's iterator may have caused the flush, and caught that."""

    def __init__(self, send: Callable[[list[str]], int]) -> None:
        self.changes = 0
        self._send = send
        self._statements: list[str] = []
        self._size = 0
        self._error: BaseException | None = None

    def add(self, statement: str) -> None:
        length = len(statement.encode())
        is_full = len(self._statements) == BATCH_STATEMENTS_MAX or self._size + length > BATCH_BYTES_MAX
        if is_full or self._error is not None:
            self.flush()
        self._statements.append(statement)
        self._size += length

    def flush(self) -> None:
        if self._error is not None:
            raise self._error
        statements, self._statements, self._size = self._statements, [], 0
        try:
            if statements:
                self.changes += self._send(statements)
        except BaseException as error:
            self._error = error
            raise
