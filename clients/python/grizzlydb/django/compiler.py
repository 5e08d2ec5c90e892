"""Gives select_for_update() an advisory lock in a project without an isolation level, where Django would omit it."""
from __future__ import annotations

from typing import Any

from django.core.exceptions import FieldError
from django.db.models.sql import compiler

from ..sql_text import lock_hint


class SQLCompiler(compiler.SQLCompiler):
    def as_sql(self, *args: Any, **kwargs: Any) -> tuple[str, Any]:
        if self.query.select_for_update and self._follows_own_begin():
            self.connection.autocommit = False
            try:
                return self.as_sql(*args, **kwargs)
            finally:
                self.connection.autocommit = True
        sql, params = super().as_sql(*args, **kwargs)
        if self.query.select_for_update and self._needs_hint():
            sql += lock_hint(self._locked_tables())
        return sql, params

    def _follows_own_begin(self) -> bool:
        """On SQLite, packages such as django-tasks send BEGIN themselves. Django does not know that transaction, and
        would refuse or omit the lock."""
        return bool(self.connection.autocommit and self.connection._is_in_transaction())

    def _needs_hint(self) -> bool:
        connection = self.connection
        if connection.features.has_select_for_update or connection.uses_sqlite:
            return False
        if self.query.combinator or self.qualify:  # The inner queries have their own hints.
            return False
        # get_autocommit() would connect, which str(query) must not do in asynchronous code.
        return not (connection.autocommit if connection.connection else connection.settings_dict["AUTOCOMMIT"])

    def _locked_tables(self) -> list[str]:
        try:
            return list(self.get_select_for_update_of_arguments())
        except (FieldError, AttributeError):
            # Django's SQLite backend accepts any `of`, even with values() of expressions. All tables are then locked.
            return []
