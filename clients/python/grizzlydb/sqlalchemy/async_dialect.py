"""The dialect of grizzly+async:// URLs."""
from __future__ import annotations

from typing import Any

from sqlalchemy import pool
from sqlalchemy.engine import URL

from .async_connection import AsyncConnection, StreamingCursor
from .dialect import Dialect, ExecutionContext
from .options import driver_arguments


class AsyncExecutionContext(ExecutionContext):
    def create_server_side_cursor(self) -> Any:
        return self._dbapi_connection.cursor(StreamingCursor)


class AsyncDialect(Dialect):
    driver = "grizzly_async"
    is_async = True
    has_terminate = True
    supports_statement_cache = True
    execution_ctx_cls = AsyncExecutionContext

    @classmethod
    def get_pool_class(cls, url: URL) -> Any:
        return pool.AsyncAdaptedQueuePool

    def connect(self, **options: Any) -> AsyncConnection:
        return AsyncConnection(**driver_arguments(options))

    def do_terminate(self, dbapi_connection: AsyncConnection) -> None:
        dbapi_connection.terminate()
