"""The settings of a sqlite3 connection that the server cannot have, because all sessions share its connections. Pure.

The driver applies them to the text of the session's own statements, so they never affect other sessions. It cannot
apply them to the schema, so it refuses case-sensitive LIKE together with a LIKE there, and a Python function that
overrides one that is called there.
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

# These stay possible while the schema calls a registered function. BEGIN is absent, so that the schema is read before
# the transaction, whose first write would otherwise follow a read.
_ALWAYS_ALLOWED = ("", "COMMIT", "END", "ROLLBACK", "RELEASE", "DROP")
_DEFINITIONS = "SELECT +sql FROM (SELECT sql FROM sqlite_schema UNION ALL SELECT sql FROM sqlite_temp_schema) WHERE "
_SERVERS_FUNCTIONS = "SELECT DISTINCT upper(name) FROM pragma_function_list"

# Runs a query of the driver's own, and returns its only column.
Query = Callable[[str], Iterable[str]]


def _definitions_with(words: set[str], query: Query) -> Iterable[str]:
    """The words are in upper case."""
    quoted = (word.replace("'", "''") for word in sorted(words))
    return query(_DEFINITIONS + " OR ".join(f"instr(upper(sql), '{word}')" for word in quoted))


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
        self._checked_names: set[str] = set()  # of functions that override none that the schema calls
        self._is_like_case_sensitive = False

    def register_function(self, name: str, argument_count: int, implementation: object) -> None:
        """As in sqlite3, None removes the function."""
        if implementation is None:
            self._functions.discard((fold(name), argument_count))
            self._checked_names.discard(fold(name))
        else:
            self._functions.add((fold(name), argument_count))

    def prepare(self, sql: str, query: Query) -> Statement:
        """Returns the statement to send. It is empty for a PRAGMA that only changes these settings."""
        statement = parse(sql)
        if statement.verb == "PRAGMA":
            if statement.argument != "CASE_SENSITIVE_LIKE" or statement.switch is None:
                return statement
            if statement.switch and not self._is_like_case_sensitive:
                for definition in _definitions_with({"LIKE"}, query):
                    _refuse_stored_like(definition)
            self._is_like_case_sensitive = statement.switch
            return parse("")
        if self._functions:
            self._refuse_functions(sql)
            if statement.verb not in _ALWAYS_ALLOWED:
                self._refuse_stored_functions(query)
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

    def _refuse_stored_functions(self, query: Query) -> None:
        """A definition that calls a function which the server lacks fails by itself, and only when it is used."""
        names = {name for name, _ in self._functions} - self._checked_names
        for definition in _definitions_with(names, query) if names else ():
            called = names.intersection(called_functions(tokenize(definition)))
            for name in called.intersection(query(_SERVERS_FUNCTIONS)) if called else ():
                raise sqlite3.NotSupportedError(
                    f"the schema calls the server's {name.lower()}(), which a Python function cannot replace; do not "
                    f"register it, or change the definition: {definition[:100]}")
        self._checked_names |= names
