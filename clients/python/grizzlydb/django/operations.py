"""The few operations in which a cluster differs from a SQLite file."""
from __future__ import annotations

import contextlib
import json
import sqlite3
from collections.abc import Iterable, Sequence
from typing import Any

from django.db.backends.sqlite3 import operations

from ..batch import BATCH_BYTES_MAX
from .compiler import SQLCompiler


def _size(value: object) -> int:
    """At least the bytes of a field's value in a request, if it can be long."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return len(value) * 4 // 3
    if isinstance(value, (dict, list)):
        value = json.dumps(value, skipkeys=True, default=str)
    return len(json.dumps(value)) if isinstance(value, str) else 0


class DatabaseOperations(operations.DatabaseOperations):
    def compiler(self, compiler_name: str) -> Any:
        return SQLCompiler if compiler_name == "SQLCompiler" else super().compiler(compiler_name)

    def bulk_batch_size(self, fields: Sequence[Any], objs: Sequence[Any]) -> int:
        """Django limits the number of parameters, but a request also has a limit for their size."""
        count: int = super().bulk_batch_size(fields, objs)
        names = [field.attname for field in fields if hasattr(field, "attname")]
        # getattr() would load a deferred field.
        rows = (vars(obj) for obj in objs if hasattr(obj, "_meta"))
        largest = max((sum(_size(row.get(name)) for name in names) for row in rows), default=0)
        return min(count, max(1, BATCH_BYTES_MAX // largest)) if largest else count

    def force_group_by(self) -> list[str]:
        """Only SQLite before 3.39 needs this, and no server has that."""
        return list(super().force_group_by()) if self.connection.uses_sqlite else []

    def _quote_params_for_last_executed_query(self, params: Iterable[Any]) -> tuple[str, ...]:
        """Django would ask the database, which costs a second request for each statement while DEBUG is on."""
        with contextlib.closing(sqlite3.connect(":memory:")) as local:
            return tuple(local.execute("SELECT quote(?)", (value,)).fetchone()[0] for value in params)
