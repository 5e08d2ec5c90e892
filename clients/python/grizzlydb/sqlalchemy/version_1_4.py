"""Base classes that give SQLAlchemy 1.4 the behaviour of 2.0 on which the dialect relies."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from sqlalchemy import exc
from sqlalchemy.dialects.sqlite import base, pysqlite

from ..sql_text import WRITING_KINDS, Kind, Statement, parse


class SQLiteExecutionContext(base.SQLiteExecutionContext):
    """Outside begin(), SQLAlchemy 1.4 commits after each statement that it takes for a write."""

    should_autocommit = False

    def pre_exec(self) -> None:
        connection = self.root_connection
        if connection.in_transaction() or connection._Connection__in_begin:  # A handler of "begin" may send BEGIN.
            return
        try:
            self._prepare_autocommit(parse(self.statement))
        except BaseException as error:  # SQLAlchemy handles no error of pre_exec().
            connection._handle_dbapi_exception(error, self.statement, self.parameters, self.cursor, self)

    def _prepare_autocommit(self, statement: Statement) -> None:
        """The base class misses REPLACE, WITH and a leading comment, so the pool would roll those writes back.

        A write gets a transaction as in 2.0, so that READONLY applies to DDL and the pool restores foreign_keys."""
        if statement.kind in (Kind.BEGIN, Kind.SAVEPOINT):
            raise exc.InvalidRequestError("SQLAlchemy 1.4 would end this transaction at its first write or error; "
                                          "use Connection.begin() instead of BEGIN or SAVEPOINT")
        option = self.execution_options.get("autocommit")
        # The inspector's PRAGMAs must not commit an earlier write that had autocommit=False.
        writes = statement.sets_pragma if statement.verb == "PRAGMA" else statement.kind in WRITING_KINDS
        self.should_autocommit = option if isinstance(option, bool) else writes
        if self.should_autocommit:
            self.dialect.do_begin(self._dbapi_connection)


class SQLiteDialect_pysqlite(pysqlite.SQLiteDialect_pysqlite):
    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._on_connect_isolation_level = self.isolation_level

    @classmethod
    def dbapi(cls) -> Any:
        return cls.import_dbapi()

    def on_connect_url(self, url: Any) -> Callable[[Any], None] | None:
        return self.reset_isolation_level if self._on_connect_isolation_level else None

    def reset_isolation_level(self, dbapi_connection: Any) -> None:
        """The base class would not return to an engine's AUTOCOMMIT, so later writes would be rolled back."""
        self.set_isolation_level(dbapi_connection, self._on_connect_isolation_level or self.default_isolation_level)
