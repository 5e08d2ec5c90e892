"""The rows of one read, which the program takes at its own pace and in bounded memory.

A large result arrives while the program reads it. Its rest goes to a compressed temporary file if the connection is
needed for another statement, or if the program is so slow that the server's time limit might end the read. A read
that breaks off is sent again, and continues if the rows that have arrived are the same.
"""
from __future__ import annotations

import collections
import contextlib
import math
import os
import sqlite3
import tempfile
import time
import zlib
from collections.abc import Iterator, Sequence
from typing import IO

from .errors import CONNECTION, RESULT_CHANGED, Failure
from .hrana import CursorResponse
from .stream import Stream

MEMORY_BYTES = 1 << 19  # A smaller result arrives whole, before the program sees a row.
REPEATS_MAX = 8
LAZY_SHARE = 0.25  # of the timeout


class Download:
    _file: IO[bytes] | None = None
    _error: BaseException | None = None  # It follows the last row.
    _is_wanted = True
    _repeats = 0

    def __init__(self, stream: Stream, statement: str) -> None:
        self._stream = stream
        self._statements: Sequence[str] = stream.take_queued((statement,))
        self._blocks: collections.deque[bytes] = collections.deque()
        self._sizes: collections.deque[int] = collections.deque()  # of the blocks in the file
        self._pid = stream.pid
        self._lazy_until = time.monotonic() + stream.transport.timeout * LAZY_SHARE
        self._response = stream.read(self._statements, self._take_first_rows)
        self.columns = self._response.columns
        self.is_running = True
        if self._response.is_complete:
            self._end()
            if self._error is not None:
                raise self._error

    @property
    def due_at(self) -> float:
        """From then on, the program counts as slow. finish() should receive the rest before the server's time limit."""
        return self._lazy_until if self.is_running else math.inf

    @property
    def is_exhausted(self) -> bool:
        """next_block() has neither rows nor an error left."""
        return not (self.is_running or self._blocks or self._file or self._error)

    def next_block(self) -> bytes:
        """Returns some rows as JSON lines, or nothing at the end."""
        self._leave_to_parent()
        if self.is_running and time.monotonic() >= self._lazy_until:
            self.finish()
        elif self.is_running and not self._blocks:
            with self._cancelled_by_exception():
                self._receive()
        if self._blocks:
            return self._blocks.popleft()
        if self._file is not None and self._sizes:
            return zlib.decompress(self._file.read(self._sizes.popleft()))
        error = self._error
        self.abandon()
        if error is not None:
            raise error
        return b""

    def abandon(self) -> None:
        """The program wants no more rows. It does not block."""
        self._is_wanted = False
        self._error = None
        self._blocks.clear()
        if self._file is not None:
            self._file.close()
            self._file = None
        if self.is_running and self._stream.transaction is None:
            self.is_running = False
            self._stream.transport.close()

    def finish(self, *, will_roll_back: bool = False) -> None:
        """Frees the connection. A transaction needs all rows, because its replay compares their hash."""
        self._leave_to_parent()
        if will_roll_back and not self._is_wanted:
            self.is_running = False
        in_memory = len(self._blocks)
        with self._cancelled_by_exception():
            while self.is_running:
                self._receive()
                if len(self._blocks) > in_memory:
                    self._store(self._blocks.pop())
            if self._file is not None:
                self._file.seek(0)

    def _cancel(self, reason: str) -> None:
        """An error follows the rows in memory. Any transaction is lost, because its log lacks the read."""
        self.is_running = False
        self._sizes.clear()
        self._error = sqlite3.OperationalError(reason)

    @contextlib.contextmanager
    def _cancelled_by_exception(self) -> Iterator[None]:
        try:
            yield
        except BaseException:  # such as KeyboardInterrupt, which may have dropped rows
            self._cancel("the read was interrupted")
            self._stream.interrupt()
            raise

    def _leave_to_parent(self) -> None:
        """After fork(), both processes have the same socket and file offset."""
        if (self.is_running or self._sizes) and self._pid != os.getpid():
            self._cancel("the read belongs to the parent process")

    def _store(self, block: bytes) -> None:
        if not self._is_wanted:
            return
        try:
            self._file = self._file or tempfile.TemporaryFile(prefix="grizzlydb-")
            size = self._file.write(zlib.compress(block, 1))
            self._file.flush()
            self._sizes.append(size)
        except OSError as error:
            self._cancel(f"cannot keep the rest of a result in a temporary file: {error}")

    def _take_first_rows(self, response: CursorResponse) -> None:
        self._blocks.clear()
        while not response.is_complete and response.row_bytes < MEMORY_BYTES:
            if rows := response.read_rows():
                self._blocks.append(rows)

    def _skip_known_rows(self, response: CursorResponse) -> None:
        known = self._response
        while not response.is_complete and response.row_bytes < known.row_bytes:
            response.read_rows(known.row_bytes - response.row_bytes)
        has_failed = response.error is not None and not response.error.is_statement_error
        if not has_failed and response.digest_of_rows() != known.digest_of_rows():
            raise Failure(RESULT_CHANGED, "a read broke off, and had other rows when it was repeated")

    def _receive(self) -> None:
        """Adds one block, or ends the read."""
        try:
            while not (rows := self._read_rows()) and not self._response.is_complete:
                pass
        except sqlite3.Error as error:
            self.is_running, self._error = False, error
            return
        if rows:
            self._blocks.append(rows)
        else:
            self._end()

    def _read_rows(self) -> bytes:
        try:
            rows = self._response.read_rows()
            error = self._response.error
            if rows or error is None or error.is_statement_error:
                return rows
            if error.code == "TIMEOUT" and self._repeats == 0:  # The program may just have paused for too long.
                error = Failure(CONNECTION, error.message)
        except Failure as failure:
            error = failure
        self._repeats += 1
        if self._repeats > REPEATS_MAX:
            error = Failure("INTERNAL", f"a read broke off {self._repeats} times: {error.message}")
        self._response = self._stream.read(self._statements, self._skip_known_rows, error)
        return b""

    def _end(self) -> None:
        self.is_running = False
        if self._stream.transaction is not None:
            self._stream.transaction.add_to_log(self._statements, self._response)
        if self._response.error is not None and self._is_wanted:
            self._error = self._response.error.to_exception()
