"""The connection of DB-API 2.0."""
from __future__ import annotations

import json
import sqlite3
import ssl
import threading
from collections.abc import Callable, Iterable
from typing import Any, Literal, TypeVar, overload

from . import greenlets, native
from .cursor import Cursor
from .errors import Failure
from .local_settings import LocalSettings
from .retries import Retries
from .secret import conceal
from .session import Session
from .sql_text import READ_COMMITTED, Statement, parse
from .transport import FilePath, Transport

_C = TypeVar("_C", bound=Cursor)
_Self = TypeVar("_Self", bound="Connection")

_ISOLATION_LEVELS = ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE", "CONCURRENT", "READONLY", READ_COMMITTED)


class Connection:
    """Behaves like sqlite3.Connection. It sends nothing before the first statement.

    url lists the hosts of one cluster, separated by commas. url and token default to GRIZZLY_URL and GRIZZLY_TOKEN.
    timeout limits each statement with its wait for locks, and the wait for a new master. A transport replaces url,
    token, timeout and the options for TLS, and stays open after close().
    """

    Error, Warning, InterfaceError = sqlite3.Error, sqlite3.Warning, sqlite3.InterfaceError
    DatabaseError, DataError, OperationalError = sqlite3.DatabaseError, sqlite3.DataError, sqlite3.OperationalError
    IntegrityError, InternalError = sqlite3.IntegrityError, sqlite3.InternalError
    ProgrammingError, NotSupportedError = sqlite3.ProgrammingError, sqlite3.NotSupportedError

    def __init__(self, url: str | None = None, token: str | None = None, *, timeout: float = 30.0,
                 isolation_level: str | None = "", detect_types: int = 0, ca_file: FilePath | None = None,
                 cert_file: FilePath | None = None, key_file: FilePath | None = None,
                 context: ssl.SSLContext | None = None, transport: Transport | None = None) -> None:
        token = conceal(token)
        self._owns_transport = transport is None
        self._transport = transport or Transport(url, token, timeout=timeout, ca_file=ca_file, cert_file=cert_file,
                                                 key_file=key_file, context=context)
        self._session = Session(self._transport)
        self._local_settings = LocalSettings()
        self._lock = threading.RLock()
        self._is_closed = False
        self.detect_types = detect_types
        self.row_factory: Callable[[Any, tuple[Any, ...]], Any] | None = None
        self.isolation_level = isolation_level

    def __repr__(self) -> str:
        return f"<grizzlydb.Connection {','.join(map(str, self._transport.hosts.addresses))}>"

    @property
    def isolation_level(self) -> str | None:
        """The mode of the BEGIN that precedes a write outside a transaction. None means autocommit mode.

        READ COMMITTED is a plain BEGIN at the path /read-committed/. The connection keeps that path under None.
        """
        return self._isolation_level

    @isolation_level.setter
    def isolation_level(self, level: str | None) -> None:
        if level is not None:
            level = level.upper()
            if level not in _ISOLATION_LEVELS:
                raise ValueError(f"isolation_level must be None or one of {_ISOLATION_LEVELS}")
            self._session.is_read_committed = level == READ_COMMITTED
        elif self.in_transaction:
            self.commit()
        self._isolation_level = level

    @property
    def autocommit(self) -> Any:
        """Always sqlite3's LEGACY_TRANSACTION_CONTROL."""
        return -1

    @autocommit.setter
    def autocommit(self, mode: Any) -> None:
        if mode != -1:
            raise sqlite3.NotSupportedError("autocommit cannot be set: use isolation_level")

    @property
    def text_factory(self) -> object:
        return str

    @text_factory.setter
    def text_factory(self, factory: object) -> None:
        if factory is not str:
            raise sqlite3.NotSupportedError("text_factory cannot be set: use CAST(… AS BLOB) or a converter")

    @property
    def in_transaction(self) -> bool:
        return self._session.in_transaction

    @property
    def total_changes(self) -> int:
        return int(self._value("SELECT total_changes()"))

    @property
    def server_sqlite_version(self) -> tuple[int, ...]:
        """The version of the server's SQLite. The process asks only once."""
        hosts = self._transport.hosts
        if hosts.sqlite_version is None:
            hosts.sqlite_version = tuple(map(int, self._value("SELECT sqlite_version()").split(".")))
        return hosts.sqlite_version

    def cluster_id(self) -> str:
        """The same for all hosts of one cluster. The host's supervisor must be running."""
        with self._lock:
            self._check_open()
            self._session.free_connection()
            retries = Retries(self._transport)
            while True:
                try:
                    self._transport.get("/cluster")
                    return str(json.loads(self._transport.read_all())["cluster"])
                except Failure as failure:
                    if not retries.wait(failure):
                        raise failure.to_exception() from None

    def getlimit(self, category: int, /) -> int:
        """Knows only SQLITE_LIMIT_VARIABLE_NUMBER."""
        if category != 9:
            raise sqlite3.NotSupportedError("only SQLITE_LIMIT_VARIABLE_NUMBER is known to the driver")
        return 32766

    def create_function(self, name: str, narg: int, func: Callable[..., Any] | None, *,
                        deterministic: bool = False) -> None:
        """Programs often register functions that they rarely use. That is no error by itself."""
        self._check_open()
        self._local_settings.register_function(name, narg, func)

    def create_aggregate(self, name: str, n_arg: int, aggregate_class: Callable[[], Any] | None) -> None:
        self.create_function(name, n_arg, aggregate_class)

    @overload
    def cursor(self, factory: None = None) -> Cursor: ...

    @overload
    def cursor(self, factory: Callable[[Connection], _C]) -> _C: ...

    def cursor(self, factory: Callable[[Connection], Cursor] | None = None) -> Cursor:
        self._check_open()
        return (factory or Cursor)(self)

    def execute(self, sql: str, parameters: Any = (), /) -> Cursor:
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, seq_of_parameters: Iterable[Any], /) -> Cursor:
        return self.cursor().executemany(sql, seq_of_parameters)

    def executescript(self, sql_script: str, /) -> Cursor:
        return self.cursor().executescript(sql_script)

    def commit(self) -> None:
        with self._lock:
            self._check_open()
            self._session.commit()

    def rollback(self) -> None:
        with self._lock:
            self._check_open()
            self._session.rollback()

    def close(self) -> None:
        """Rolls back any open transaction."""
        with self._lock:
            if self._is_closed:
                return
            self._is_closed = True
            try:
                self._session.close()
            finally:
                if self._owns_transport:
                    self._transport.close()

    def __del__(self) -> None:
        """Others would wait for the rows of a forgotten transaction. A borrowed transport may be in use by now."""
        if getattr(self, "_is_closed", True) or not self._owns_transport:
            return
        if greenlets.is_finalizing() or native.is_background_thread():  # Nothing may wait, not even for a lock.
            if self.in_transaction:
                self._transport.cancel_without_waiting()
        else:
            greenlets.call_outside_event_loop(self.close)

    def __enter__(self: _Self) -> _Self:
        self._check_open()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> Literal[False]:
        try:
            if kind is None:
                self.commit()
        finally:
            self.rollback()
        return False

    def _check_open(self) -> None:
        if self._is_closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed database.")

    def _prepare(self, sql: str) -> Statement:
        return self._local_settings.prepare(sql, self._own_query)

    def _own_query(self, sql: str) -> list[str]:
        statement, cursor = parse(sql), Cursor(self)
        cursor.row_factory = None
        with self._lock:
            cursor._start(statement)
            cursor._take(statement, self._session.execute(statement, statement.bind(), is_own=True))
            return [text for text, in cursor.fetchall()]

    def _value(self, sql: str) -> Any:
        cursor = Cursor(self)
        cursor.row_factory = None
        return cursor.execute(sql).fetchone()[0]
