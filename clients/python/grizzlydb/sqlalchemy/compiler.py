"""Compiles with_for_update() to a hint, because connections at all isolation levels share the compiled statements.

It also makes the server read a regular expression as Python does.
"""
from __future__ import annotations

from typing import Any

from sqlalchemy.dialects.sqlite.base import SQLiteCompiler
from sqlalchemy.sql.util import surface_selectables_only

from ..expressions import PYTHON_PATTERN
from ..sql_text import lock_hint


class Compiler(SQLiteCompiler):
    def for_update_clause(self, select: Any, **options: Any) -> str:
        if self._wraps_limited_query():
            return ""
        lock = select._for_update_arg
        options.update(ashint=True, use_schema=False)
        tables = [self.process(table, **options) for item in lock.of or () for table in surface_selectables_only(item)]
        return lock_hint(dict.fromkeys(tables), is_shared=lock.read, nowait=lock.nowait, skip_locked=lock.skip_locked)

    def visit_regexp_match_op_binary(self, binary: Any, operator: Any, **options: Any) -> str:
        return self._regexp(binary, "REGEXP", options)

    def visit_not_regexp_match_op_binary(self, binary: Any, operator: Any, **options: Any) -> str:
        return self._regexp(binary, "NOT REGEXP", options)

    def _regexp(self, binary: Any, operator: str, options: dict[str, Any]) -> str:
        text, pattern = self.process(binary.left, **options), self.process(binary.right, **options)
        return f"{text} {operator} {PYTHON_PATTERN.format(flags='', pattern=pattern)}"

    def _wraps_limited_query(self) -> bool:
        """For joinedload() with a limit, the ORM puts the program's query into a subquery, and repeats its clause
        outside. The server would lock more rows for that one, and refuse SKIP LOCKED."""
        return getattr(self.stack[-1].get("compile_state"), "compound_eager_adapter", None) is not None
