"""The driver's exceptions, and which of them a program gets for an error of the server."""
from __future__ import annotations

import sqlite3
from typing import Any

CONNECTION = "CONNECTION"  # The driver's own code: no complete response has arrived.
CERTIFICATE = "CERTIFICATE"  # Likewise: one side has refused the other's certificate, so no request was read.
INTERRUPTED = "INTERRUPTED"  # Likewise: an exception such as KeyboardInterrupt has ended a statement.
RESULT_CHANGED = "RESULT_CHANGED"  # Likewise: a statement had another result when it ran again.

# After these errors the transaction goes on. Any other code fails the whole request.
_STATEMENT_ERRORS: dict[str, type[sqlite3.Error]] = {
    "SQLITE_ERROR": sqlite3.OperationalError,
    "SQLITE_READONLY": sqlite3.OperationalError,
    "SQLITE_AUTH": sqlite3.DatabaseError,
    "SQLITE_CONSTRAINT": sqlite3.IntegrityError,
    "SQLITE_MISMATCH": sqlite3.IntegrityError,
    "SQLITE_TOOBIG": sqlite3.DataError,
    "SQLITE_MISUSE": sqlite3.InterfaceError,
    "ARGS_INVALID": sqlite3.ProgrammingError,
    "SQL_NO_STATEMENT": sqlite3.ProgrammingError,
    "SQL_MANY_STATEMENTS": sqlite3.ProgrammingError,
}


class TransactionLost(sqlite3.OperationalError):
    """Nothing of the transaction was committed. Roll back, and run all of it again."""


class OutcomeUnknown(sqlite3.OperationalError):
    """The write or COMMIT may have taken effect, or may still do so."""


class Failure(Exception):
    """An error inside the driver, which may still hide it. Programs only see the result of to_exception()."""

    def __init__(self, code: str, message: str, *, outcome_unknown: bool = False, extended_code: str = "") -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.outcome_unknown = outcome_unknown
        self.extended_code = extended_code

    @classmethod
    def from_json(cls, error: dict[str, Any]) -> Failure:
        return cls(str(error["code"]), str(error["message"]), outcome_unknown=error.get("outcome") == "unknown",
                   extended_code=str(error.get("extended_code", "")))

    @property
    def is_statement_error(self) -> bool:
        return self.code in _STATEMENT_ERRORS and not self.outcome_unknown

    def to_exception(self, kind: type[sqlite3.Error] | None = None) -> sqlite3.Error:
        """Returns the exception that sqlite3 would raise, or one of the given kind."""
        if kind is None:
            kind = _STATEMENT_ERRORS.get(self.code, sqlite3.OperationalError)
            kind = sqlite3.DataError if self.code == "TOO_LARGE" else kind
        suffix = "; the write may have been committed" if kind is OutcomeUnknown else ""
        error = kind(self.message if "may have been committed" in self.message else self.message + suffix)
        name = self.extended_code or self.code
        vars(error).update(error_code=self.code, sqlite_errorname=name, sqlite_errorcode=getattr(sqlite3, name, 1))
        return error
