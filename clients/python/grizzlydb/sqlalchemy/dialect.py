"""The dialect of grizzly:// URLs. Its name stays "sqlite", because Alembic and with_variant() choose by the name."""
from __future__ import annotations

import importlib.metadata
from types import ModuleType
from typing import Any

from sqlalchemy import __version__, exc, pool, util
from sqlalchemy.engine import URL, Engine

import grizzlydb
from grizzlydb.errors import CONNECTION, TEMPORARIES_LOST
from grizzlydb.sql_text import READ_COMMITTED, begin_of, enforce_lock_hints

from .compiler import Compiler
from .foreign_keys import restore_at_checkin
from .options import driver_arguments, options_of

if __version__.startswith("1."):
    from .version_1_4 import SQLiteDialect_pysqlite, SQLiteExecutionContext
else:
    from sqlalchemy.dialects.sqlite.base import SQLiteExecutionContext  # type: ignore[no-redef]
    from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite  # type: ignore[no-redef]

# SQLAlchemy's isolation levels, and the driver's.
_LEVELS = {"SERIALIZABLE": "", "READONLY": "READONLY", "IMMEDIATE": "IMMEDIATE", "EXCLUSIVE": "EXCLUSIVE",
           "CONCURRENT": "CONCURRENT", "AUTOCOMMIT": None, READ_COMMITTED: READ_COMMITTED}


def _checked_level(name: str) -> str:
    level = name.upper().replace("_", " ")
    if level not in _LEVELS:
        raise exc.ArgumentError(f"isolation_level must be one of {', '.join(_LEVELS)}")
    return level


class Connection(grizzlydb.Connection):
    _level_before_autocommit: str | None = ""

    @property
    def autocommit(self) -> bool:
        """The event handlers in SQLAlchemy's manual for SQLite use this attribute."""
        return self.isolation_level is None

    @autocommit.setter
    def autocommit(self, value: bool) -> None:
        if value is True and not self.autocommit:
            self._level_before_autocommit, self.isolation_level = self.isolation_level, None
        elif value is not True and self.autocommit:
            self.isolation_level = self._level_before_autocommit


class ExecutionContext(SQLiteExecutionContext):
    statement: str

    def pre_exec(self) -> None:
        """with_for_update() takes full locks if the URL, the engine or the connection has READ COMMITTED. Programs
        with the other levels may rely on its never being refused, so they get advisory locks."""
        super().pre_exec()
        sql = enforce_lock_hints(self.statement)
        if sql == self.statement:
            return
        connection = self._dbapi_connection
        has_level = connection._session.is_read_committed or self.dialect.default_isolation_level == READ_COMMITTED
        if has_level or connection._session.has_read_committed_path:
            if connection.isolation_level is None and not connection.in_transaction:
                raise exc.InvalidRequestError("with_for_update() needs a transaction, but the level is AUTOCOMMIT")
            self.statement = sql

    def create_server_side_cursor(self) -> Any:
        """Each of the driver's cursors streams a large result."""
        return self._dbapi_connection.cursor()


class Dialect(SQLiteDialect_pysqlite):
    driver = "grizzly"
    supports_statement_cache = True
    supports_server_side_cursors = True
    statement_compiler = Compiler
    execution_ctx_cls: type[ExecutionContext] = ExecutionContext

    # ---- connections

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        return grizzlydb

    def retrieve_dbapi_version(self, dbapi: ModuleType) -> Any:
        """Only SQLAlchemy 2.1 calls this."""
        return util.parse_version_string(importlib.metadata.version("grizzlydb"))

    @classmethod
    def get_pool_class(cls, url: URL) -> Any:
        return pool.QueuePool

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> Any:
        """So one grizzly:// URL can serve an asynchronous program and its synchronous migrations."""
        return url.set(drivername="grizzly+async").get_dialect()

    @classmethod
    def engine_created(cls, engine: Engine) -> None:
        restore_at_checkin(engine)

    def create_connect_args(self, url: URL) -> tuple[list[Any], dict[str, Any]]:
        """Some programs take only a URL, so it may have the level. The argument of create_engine() overrides it."""
        options = options_of(url)
        if "isolation_level" in options:
            level = _checked_level(options.pop("isolation_level"))
            self._on_connect_isolation_level: str | None = self._on_connect_isolation_level or level
        return [], options

    def connect(self, **options: Any) -> Connection:
        return Connection(**driver_arguments(options))

    def on_connect(self) -> None:
        """The base class would register regexp() and floor(), which the server has."""

    def _get_server_version_info(self, connection: Any) -> tuple[int, ...]:
        """This request also makes an engine's first connect() fail if its URL or token is wrong."""
        return tuple(map(int, connection.exec_driver_sql("SELECT sqlite_version()").scalar().split(".")))

    def is_disconnect(self, e: Exception, connection: Any, cursor: Any) -> bool:
        """The driver reconnects by itself, so it reports CONNECTION only when it has given up on all hosts."""
        if getattr(e, "error_code", None) == CONNECTION or getattr(e, "error_reason", None) == TEMPORARIES_LOST:
            return True
        return bool(super().is_disconnect(e, connection, cursor))

    # ---- transactions

    def get_isolation_level_values(self, dbapi_connection: Connection) -> list[str]:
        return list(_LEVELS)

    def get_isolation_level(self, dbapi_connection: Connection) -> str:
        """Like every dialect, it never reports AUTOCOMMIT."""
        if dbapi_connection._session.is_read_committed:
            return READ_COMMITTED
        level = dbapi_connection.isolation_level
        if level is not None and level in _LEVELS:
            return level
        return READ_COMMITTED if dbapi_connection._session.has_read_committed_path else "SERIALIZABLE"

    def set_isolation_level(self, dbapi_connection: Connection, level: str) -> None:
        level = _checked_level(level)  # SQLAlchemy 1.4 passes on whatever the program has written.
        if level == "SERIALIZABLE" and dbapi_connection._session.has_read_committed_path:
            raise exc.ArgumentError("the level cannot be SERIALIZABLE, because the URL has the path /read-committed/; "
                                    "use a second engine without that path")
        dbapi_connection.isolation_level = _LEVELS[level]
        dbapi_connection._session.is_read_committed = level == READ_COMMITTED

    def do_begin(self, dbapi_connection: Connection) -> None:
        """Like sqlite3, the driver would begin only at the first write, and leave out reads and DDL. A program's
        handler of the event "begin" may have sent its own."""
        if dbapi_connection.isolation_level is not None and not dbapi_connection.in_transaction:
            dbapi_connection.execute(begin_of(dbapi_connection.isolation_level))
            dbapi_connection._session.mark_implicit(dbapi_connection.isolation_level)
        dbapi_connection._session.manage_transaction()

    def do_commit(self, dbapi_connection: Connection) -> None:
        """A violated deferred foreign key leaves the transaction open, but SQLAlchemy assumes that it has ended."""
        try:
            dbapi_connection.commit()
        except grizzlydb.Error:
            dbapi_connection.rollback()
            raise
