"""Django's connection to a cluster.

It extends Django's SQLite backend and keeps its vendor, so that the SQLite code of Django and of other packages
applies. In tests it opens SQLite in memory as that backend does, unless TEST asks for a cluster; see creation.py.
"""
from __future__ import annotations

import functools
import itertools
import sqlite3
import sys
from collections.abc import Iterable, Mapping
from typing import Any

import django
from django.core.exceptions import ImproperlyConfigured
from django.db.backends.sqlite3 import base
from django.db.backends.sqlite3 import features as sqlite_features
from django.utils.asyncio import async_unsafe

import grizzlydb

from ..expressions import PYTHON_PATTERN
from . import project_names, settings, transports
from .client import DatabaseClient
from .creation import DatabaseCreation, is_test_command
from .errors import DatabaseErrorWrapper
from .features import OLDEST_SERVER_SQLITE, DatabaseFeatures
from .operations import DatabaseOperations
from .schema import DatabaseSchemaEditor

if django.VERSION < (4, 2):
    raise ImproperlyConfigured(f"grizzlydb.django needs Django 4.2 or later, but this is Django {django.__version__}.")

_DETECT_TYPES = sqlite3.PARSE_DECLTYPES | sqlite3.PARSE_COLNAMES
_OPERATORS = {**base.DatabaseWrapper.operators,
              "regex": "REGEXP " + PYTHON_PATTERN.format(flags="", pattern="%s"),
              "iregex": "REGEXP " + PYTHON_PATTERN.format(flags="(?i)", pattern="%s")}


def _convert_placeholders(sql: str, params: object) -> str:
    """Django writes %s and %(name)s, where SQLite has ? and :name."""
    if not isinstance(params, (tuple, list)) and isinstance(params, Mapping):  # The first test is much faster.
        return sql % {name: f":{name}" for name in params}
    if "%%" not in sql:
        return sql.replace("%s", "?")
    return str(base.FORMAT_QMARK_REGEX.sub("?", sql).replace("%%", "%"))


class Cursor(grizzlydb.Cursor):
    def execute(self, sql: str, params: Any = None, /) -> Any:
        if params is None:
            return super().execute(sql)
        return super().execute(_convert_placeholders(sql, params), params)

    def executemany(self, sql: str, param_list: Iterable[Any], /) -> Any:
        rows = iter(param_list)
        first = list(itertools.islice(rows, 1))
        return super().executemany(_convert_placeholders(sql, first[0] if first else ()), itertools.chain(first, rows))


class DatabaseWrapper(base.DatabaseWrapper):
    display_name = "Grizzly"
    SchemaEditorClass = DatabaseSchemaEditor
    client_class = DatabaseClient
    creation_class = DatabaseCreation
    features_class = DatabaseFeatures
    ops_class = DatabaseOperations

    connection: Any
    transaction_mode: str | None = None
    _needs_rollback = _wants_rollback = _is_read_committed = False

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._borrowed: tuple[settings.Endpoint, grizzlydb.Transport] | None = None
        self.choose_features()
        # Applications and test modules can run queries while they are imported, before the runner calls the backend.
        if is_test_command(sys.argv):
            self.creation.leave_host()

    # The settings

    @property
    def uses_sqlite(self) -> bool:
        return settings.uses_sqlite(self.settings_dict)

    def endpoint(self, entry: Mapping[str, Any] | None = None) -> settings.Endpoint:
        """The cluster of an entry of DATABASES; by default, the one that this alias now uses."""
        try:
            return settings.read_endpoint(entry or settings.active_entry(self.settings_dict))
        except settings.SettingError as error:
            problem = str(error)
        # Django's debug page shows the variables of each frame, and these contain the token.
        del entry
        raise self._improperly_configured(problem)

    def _session(self) -> settings.Session:
        try:
            return settings.read_session(self.settings_dict)
        except settings.SettingError as error:
            raise self._improperly_configured(str(error)) from None

    def has_temporary_tests(self) -> bool:
        try:
            return settings.is_temporary(self.settings_dict)
        except settings.SettingError as error:
            raise self._improperly_configured(str(error)) from None

    def _improperly_configured(self, problem: str) -> Any:
        return ImproperlyConfigured(f"settings.DATABASES[{self.alias!r}] is improperly configured: {problem}")

    def choose_features(self) -> None:
        self.features = (sqlite_features.DatabaseFeatures if self.uses_sqlite else self.features_class)(self)
        self.operators = base.DatabaseWrapper.operators if self.uses_sqlite else _OPERATORS

    def use_test_target(self, target: Mapping[str, Any] | None, name: str) -> None:
        """Switches this alias to a test cluster, or to the SQLite database with this name."""
        self._close()
        self.connection = None
        self.settings_dict.update({settings.TEST_TARGET: target, "NAME": name})
        self.choose_features()

    # Opening and closing

    def get_connection_params(self) -> dict[str, Any]:
        if self.uses_sqlite:
            return {"database": self.settings_dict["NAME"], "detect_types": _DETECT_TYPES, "uri": True,
                    "check_same_thread": False}
        return {"endpoint": self.endpoint()}

    @async_unsafe
    def get_new_connection(self, conn_params: dict[str, Any]) -> Any:
        if "endpoint" not in conn_params:
            self.init_commands: list[str] = []  # Django 4.2 lacks them, so init_connection_state() runs them.
            return super().get_new_connection(conn_params)
        endpoint = conn_params["endpoint"]
        try:
            transport = transports.take(endpoint)
        except grizzlydb.Error as error:
            raise self._improperly_configured(str(error)) from None
        self._borrowed = endpoint, transport
        # A new session already has the PRAGMAs that Django would set.
        return grizzlydb.connect(transport=transport, detect_types=_DETECT_TYPES)

    def init_connection_state(self) -> None:
        try:
            session = self._session()
            self.transaction_mode = session.transaction_mode
            self._is_read_committed = session.is_read_committed
            self._set_autocommit(self.autocommit)
            if session.init_command:
                self.connection.executescript(session.init_command)
            # Django checks the version here, which would cost a request.
            if self.uses_sqlite or self.features.minimum_database_version > OLDEST_SERVER_SQLITE:
                super().init_connection_state()
        except BaseException:
            # Otherwise Django would go on with a connection that lacks its settings.
            self._close()
            self.connection = None
            raise

    def _close(self) -> None:
        borrowed, self._borrowed = self._borrowed, None
        super()._close()
        if borrowed is not None:
            transports.give_back(*borrowed)

    def prepare_database(self) -> None:
        """Only `migrate` calls this."""
        project_names.check(self)

    def is_in_memory_db(self) -> bool:
        return self.uses_sqlite and bool(super().is_in_memory_db())

    def is_usable(self) -> bool:
        try:
            self.connection.execute("SELECT 1").fetchall()
        except sqlite3.Error:
            return False
        return True

    def get_database_version(self) -> tuple[int, ...]:
        if self.uses_sqlite:
            return sqlite3.sqlite_version_info
        self.ensure_connection()
        with self.wrap_database_errors:
            return tuple(self.connection.server_sqlite_version)

    # Statements and transactions

    @functools.cached_property
    def wrap_database_errors(self) -> DatabaseErrorWrapper:
        return DatabaseErrorWrapper(self)

    def create_cursor(self, name: str | None = None) -> Any:
        if isinstance(self.connection, sqlite3.Connection):
            return super().create_cursor(name)
        return self.connection.cursor(Cursor)

    def _set_autocommit(self, autocommit: bool) -> None:
        """Django overwrites the connection's isolation_level here."""
        super()._set_autocommit(autocommit)
        if isinstance(self.connection, grizzlydb.Connection):
            self.connection._session.is_read_committed = self._is_read_committed

    def _start_transaction_under_autocommit(self) -> None:
        self.cursor().execute(f"BEGIN {self.transaction_mode}" if self.transaction_mode else "BEGIN")
        if isinstance(self.connection, grizzlydb.Connection):
            self.connection._session.manage_transaction()

    @property
    def needs_rollback(self) -> bool:
        """Django sets this if it cannot return to a savepoint. The outermost block then rolls back without an
        exception, although the program may have handled the error. A lost transaction must reach its COMMIT, which
        raises, unless the program has asked for the rollback."""
        return self._needs_rollback and (self._wants_rollback or not self._has_lost_transaction())

    @needs_rollback.setter
    def needs_rollback(self, value: bool) -> None:
        self._needs_rollback = value
        self._wants_rollback = self._wants_rollback and value

    def set_rollback(self, rollback: bool) -> None:
        super().set_rollback(rollback)
        self._wants_rollback = rollback

    def _has_lost_transaction(self) -> bool:
        return isinstance(self.connection, grizzlydb.Connection) and self.connection._session.has_lost_transaction

    # Django counts on PRAGMA foreign_keys doing nothing inside a transaction, but Grizzly obeys it there.

    def disable_constraint_checking(self) -> bool:
        if not self._is_in_transaction():
            return bool(super().disable_constraint_checking())
        with self.cursor() as cursor:
            return not cursor.execute("PRAGMA foreign_keys").fetchone()[0]

    def enable_constraint_checking(self) -> None:
        if not self._is_in_transaction():
            super().enable_constraint_checking()

    def _is_in_transaction(self) -> bool:
        return self.connection is not None and bool(self.connection.in_transaction)
