"""The settings of a sqlite3 connection that the server cannot have, because all sessions share its connections. Pure.

The driver applies them to the text of the session's own statements, so they never affect other sessions. It cannot
apply them to the schema, so it refuses case-sensitive LIKE together with a LIKE there.
"""
from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Iterable

from .expressions import Token, called_functions, make_like_case_sensitive, tokenize
from .sql_text import Statement, parse
from .sql_tokens import fold, unquote

# These arguments of sqlite3.connect() have no meaning for a cluster, so the frameworks ignore them.
FILE_ARGUMENTS = ("cached_statements", "check_same_thread", "uri")

# This matches a statement's tokens, separated by one space.
_CREATE_TABLE_AS = re.compile(r"CREATE (?:TEMP |TEMPORARY )?TABLE [^(]* AS ")


def _is_stored_in_schema(statement: Statement, tokens: list[Token]) -> bool:
    return statement.verb in ("CREATE", "ALTER") and not _CREATE_TABLE_AS.match(
        " ".join(token.text if token.text == unquote(token.text) else "NAME" for token in tokens))


def _refuse_stored_like(sql: str) -> None:
    if "LIKE" in called_functions(tokenize(sql)):
        raise sqlite3.NotSupportedError("PRAGMA case_sensitive_like cannot apply to a LIKE in the schema; write GLOB "
                                        f"there, or leave the PRAGMA out: {sql[:100]}")


class LocalSettings:
    def __init__(self) -> None:
        self._functions: set[tuple[str, int]] = set()  # names in upper case, with their numbers of arguments
        self._is_like_case_sensitive = False

    def register_function(self, name: str, argument_count: int, implementation: object) -> None:
        """As in sqlite3, None removes the function."""
        if implementation is None:
            self._functions.discard((fold(name), argument_count))
        else:
            self._functions.add((fold(name), argument_count))

    def prepare(self, sql: str, read_schema: Callable[[], Iterable[str]]) -> Statement:
        """Returns the statement to send. It is empty for a PRAGMA that only changes these settings. read_schema()
        returns the definitions that may have a LIKE."""
        statement = parse(sql)
        if statement.verb == "PRAGMA":
            if statement.argument != "CASE_SENSITIVE_LIKE" or statement.switch is None:
                return statement
            if statement.switch and not self._is_like_case_sensitive:
                for definition in read_schema():
                    _refuse_stored_like(definition)
            self._is_like_case_sensitive = statement.switch
            return parse("")
        if self._functions:
            self._refuse_functions(sql)
        if self._is_like_case_sensitive and "LIKE" in sql.upper():
            tokens = tokenize(sql)
            if not _is_stored_in_schema(statement, tokens):
                return parse(make_like_case_sensitive(sql, tokens))
            _refuse_stored_like(sql)
        return statement

    def _refuse_functions(self, sql: str) -> None:
        """The server may have a function of the same name, but its results could differ from the program's."""
        text = fold(sql)
        names = {name for name, _ in self._functions if name in text}  # Most statements need no tokens.
        for name in called_functions(tokenize(sql)) if names else ():
            if name in names:
                raise sqlite3.NotSupportedError(
                    f"the program has registered {name.lower()}() as a Python function, which the server cannot call")
