"""Django's schema editor for SQLite, which rebuilds a table for most changes."""
from __future__ import annotations

from types import TracebackType
from typing import Any

from django.db.backends.base.schema import BaseDatabaseSchemaEditor
from django.db.backends.sqlite3 import schema


class DatabaseSchemaEditor(schema.DatabaseSchemaEditor):
    """SQLite's editor turns foreign keys off and checks every table, even if it only prints SQL for sqlmigrate. The
    first needs the role migrate, and the second reads the whole database."""

    def __enter__(self) -> Any:
        if self.collect_sql:
            return BaseDatabaseSchemaEditor.__enter__(self)
        return super().__enter__()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 traceback: TracebackType | None) -> None:
        if self.collect_sql:
            BaseDatabaseSchemaEditor.__exit__(self, kind, error, traceback)
        elif error is None:
            super().__exit__(kind, error, traceback)
        else:
            # SQLite's editor would check the foreign keys in the failed transaction, which would hide this error.
            BaseDatabaseSchemaEditor.__exit__(self, kind, error, traceback)
            self.connection.enable_constraint_checking()
