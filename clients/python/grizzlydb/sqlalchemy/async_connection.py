"""The driver's connection and cursors, as SQLAlchemy's asyncio layer needs them.

Each call of the driver runs in a task of its own, one at a time. So the driver can end a cancelled call's work on the
server, even if the caller is cancelled again meanwhile, as anyio does at each await.
"""
from __future__ import annotations

import asyncio
import functools
import itertools
import os
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from sqlalchemy.util import greenlet_spawn

from grizzlydb import Cursor, Transport

from .async_network import AsyncNetwork, wait
from .dialect import Connection

_T = TypeVar("_T")
_C = TypeVar("_C", bound="StreamingCursor")

# The statement of a cancelled transaction may go on for so long. Its response has the baton, with which a ROLLBACK
# is cheaper than a cancellation.
GRACE_S = 0.05


class StreamingCursor(Cursor):
    """Its fetch methods may need the network, so they work only in a greenlet."""

    connection: AsyncConnection

    def execute(self: _C, sql: str, parameters: Any = (), /) -> _C:
        self.connection.call(self._execute, sql, parameters)
        return self

    def executemany(self: _C, sql: str, seq_of_parameters: Iterable[Any], /) -> _C:
        self.connection.call(super().executemany, sql, seq_of_parameters)
        return self

    def executescript(self: _C, sql_script: str, /) -> _C:
        self.connection.call(super().executescript, sql_script)
        return self

    async def _async_soft_close(self) -> None:
        """SQLAlchemy calls this before a result leaves its greenlet. The cursor holds nothing on the server."""

    def _execute(self, sql: str, parameters: Any) -> None:
        super().execute(sql, parameters)

    def _fetch(self, count: int | None) -> list[Any]:
        return self.connection.call(super()._fetch, count)


class BufferedCursor(StreamingCursor):
    """Receives all rows in execute(), because the program fetches them outside a greenlet, maybe after close()."""

    _buffered: Iterator[Any] = iter(())

    def _execute(self, sql: str, parameters: Any) -> None:
        super()._execute(sql, parameters)
        self._buffered = iter(Cursor._fetch(self, None))

    def _fetch(self, count: int | None) -> list[Any]:
        return list(itertools.islice(self._buffered, count))

    def _drop_rows(self) -> None:
        super()._drop_rows()
        self._buffered = iter(())


def _create_transport(url: str | None = None, **options: Any) -> Transport:
    create = functools.partial(Transport, url, network=AsyncNetwork(), **options)
    if "https:" in (url or os.environ.get("GRIZZLY_URL") or "") and options.get("context") is None:
        return wait(asyncio.to_thread(create))  # It reads certificates from files.
    return create()


class AsyncConnection(Connection):
    def __init__(self, *, isolation_level: str | None = "", detect_types: int = 0, **options: Any) -> None:
        self._turn = asyncio.Lock()
        self._task: asyncio.Task[Any] | None = None  # the call that has the turn
        self._loop = asyncio.get_running_loop()  # that of the last call
        super().__init__(isolation_level=isolation_level, detect_types=detect_types,
                         transport=_create_transport(**options))

    def call(self, function: Callable[..., _T], *arguments: Any) -> _T:
        return wait(self._call(function, *arguments))

    def cursor(self, factory: Any = None) -> Any:
        return super().cursor(factory or BufferedCursor)

    def commit(self) -> None:
        self._end_transaction(super().commit)

    def rollback(self) -> None:
        self._end_transaction(super().rollback)

    def close(self) -> None:
        try:
            self._end_transaction(super().close)
        finally:
            self._transport.close()

    def terminate(self) -> None:
        """Closes the connection in the background. The garbage collector may call it, in any thread."""
        try:
            self._loop.call_soon_threadsafe(lambda: self._loop.create_task(self._close_orphan()))
        except RuntimeError:  # The loop is closed, so the master ends any transaction after its time limit.
            self._transport.close()

    def _value(self, sql: str) -> Any:
        """Outside a greenlet, this fails before the statement begins, and so leaves the transaction intact."""
        return self.call(super()._value, sql)

    def _end_transaction(self, function: Callable[[], None]) -> None:
        """Without a transaction there is no request, and so no need for a task or a greenlet."""
        if self.in_transaction or self._turn.locked():
            self.call(function)
        else:
            function()

    async def _call(self, function: Callable[..., _T], *arguments: Any) -> _T:
        await self._turn.acquire()
        self._loop = asyncio.get_running_loop()
        task: asyncio.Task[_T] = self._loop.create_task(greenlet_spawn(function, *arguments))
        self._task = task
        task.add_done_callback(self._end_turn)
        try:
            await asyncio.wait([task])  # Unlike a plain await, this does not pass a cancellation on.
        except asyncio.CancelledError:
            await self._interrupt(task)
            raise
        return task.result()

    async def _interrupt(self, task: asyncio.Task[Any]) -> None:
        """It cancels repeatedly, because wait_for() can lose a cancellation before Python 3.12."""
        timeout = GRACE_S if self.in_transaction else 0
        while not task.done():
            try:
                await asyncio.wait([task], timeout=timeout)
            finally:
                if not self._transport.is_cancelling:
                    task.cancel()
            timeout = GRACE_S

    def _end_turn(self, task: asyncio.Task[Any]) -> None:
        if not task.cancelled():
            task.exception()  # asyncio must not log the error of a call whose caller was cancelled.
        self._task = None
        self._turn.release()

    async def _close_orphan(self) -> None:
        try:
            if (task := self._task) is not None:
                await self._interrupt(task)
            await self._call(super().close)
        finally:
            self._transport.close()
