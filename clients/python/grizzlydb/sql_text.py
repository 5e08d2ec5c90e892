"""What the driver needs to know of SQL: a statement's kind, its parameters, and where it ends. Pure."""
from __future__ import annotations

import contextlib
import enum
import functools
import itertools
import json
import re
import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from .sql_tokens import COMMENT, FLAGS, NAME, PARAMETER, PORT, QUOTED, QUOTES, TOKEN, fold, unquote
from .values import encode, quote_json

CACHED_LENGTH_MAX = 8192
READ_COMMITTED = "READ COMMITTED"

_SEMICOLON = re.compile(rf"{COMMENT}|{QUOTED}|{NAME}|{PORT}|{PARAMETER}|(;)", FLAGS)
_PARAMETER = re.compile(rf"{COMMENT}|{QUOTED}|{NAME}|{PORT}|({PARAMETER})", FLAGS)
_PARAMETER_PREFIX = re.compile(r"[?:@$#]")
_PORT = re.compile(PORT, FLAGS)
_LOCK_HINT = re.compile(rf"/\*grizzly FOR (?P<mode>UPDATE|SHARE)(?P<options>[^*]*)\*/|{COMMENT}|{QUOTED}", FLAGS)
_FOR = re.compile(r"FOR\b", re.I | re.A)
# No keyword has a digit. The frameworks' names for savepoints match, so they need no call of SQLite.
_SURE_NAME = re.compile(r'[A-Z_]+\d\w*|"\w+"', FLAGS)

# These match a statement's tokens, in upper case and separated by one space. NAME stands for a quoted token.
_ANY_NAME = rf"(?!(?:TO|TRANSACTION)(?: |$)){NAME}"
_TRANSACTION = rf"(?: TRANSACTION(?: {_ANY_NAME})?)?"
_BEGIN = re.compile(rf"BEGIN(?: (DEFERRED|IMMEDIATE|EXCLUSIVE|CONCURRENT|READONLY))?{_TRANSACTION}")
_END = re.compile(rf"(?:COMMIT|END|ROLLBACK){_TRANSACTION}")
_SAVEPOINT = re.compile(
    rf"(?:SAVEPOINT|RELEASE(?: SAVEPOINT)?|ROLLBACK{_TRANSACTION} TO(?: SAVEPOINT)?) {_ANY_NAME}")
_LOCK_CLAUSE = re.compile(r" FOR (?:NO KEY )?UPDATE(?: |$)")
_CONTROL_TOKENS_MAX = 8
_STORED_PRAGMAS = ("USER_VERSION", "APPLICATION_ID")
# The driver follows these settings. Each query returns whether its setting is on.
_SWITCHES = {"FOREIGN_KEYS": "PRAGMA foreign_keys", "CASE_SENSITIVE_LIKE": "SELECT 'a' NOT LIKE 'A'"}
# A PRAGMA whose name ends like this only reads, so its argument is no new value.
_QUERY_PRAGMAS = ("_CHECK", "_INFO", "_LIST", "_XINFO")


class Kind(enum.Enum):
    EMPTY = enum.auto()
    READ = enum.auto()
    WRITE = enum.auto()  # It can carry an idempotency key.
    REPEATABLE = enum.auto()  # It may write, but a second run does no harm.
    OTHER = enum.auto()  # It must not be sent twice.
    BEGIN = enum.auto()
    COMMIT = enum.auto()
    ROLLBACK = enum.auto()
    SAVEPOINT = enum.auto()
    RELEASE = enum.auto()
    ROLLBACK_TO = enum.auto()


WRITING_KINDS = (Kind.WRITE, Kind.REPEATABLE, Kind.OTHER)


class Lock(enum.Enum):
    NONE = enum.auto()
    ADVISORY = enum.auto()  # It excludes only other lockers, and the server ignores it where no lock is possible.
    EXPLICIT = enum.auto()  # FOR UPDATE


_DML = ("INSERT", "REPLACE", "UPDATE", "DELETE")
_BEFORE_WRITTEN_TABLE = ("INTO", "FROM", "UPDATE", "ABORT", "FAIL", "IGNORE", "REPLACE", "ROLLBACK")
_QUERIES = ("SELECT", "VALUES", *_DML)
_KINDS = {
    "": Kind.EMPTY,
    **dict.fromkeys(("SELECT", "VALUES", "EXPLAIN", "SHOW"), Kind.READ),
    **dict.fromkeys((*_DML, "CREATE", "DROP", "ALTER"), Kind.WRITE),
    **dict.fromkeys(("PRAGMA", "ANALYZE", "REINDEX", "VACUUM"), Kind.REPEATABLE),
}
_SAVEPOINT_KINDS = {"SAVEPOINT": Kind.SAVEPOINT, "RELEASE": Kind.RELEASE, "ROLLBACK": Kind.ROLLBACK_TO}


class Statement(NamedTuple):
    kind: Kind
    verb: str  # in upper case; after WITH, that of the main statement
    argument: str  # the mode of BEGIN, or the name of a savepoint or a PRAGMA; in upper case and without quotes
    parameter_count: int
    parameter_names: tuple[str, ...] | None  # with their prefix; None: a parameter has no name
    json: str  # the beginning of Hrana's object for it
    lock: Lock
    sets_pragma: bool
    switch: bool | None  # the value that it gives to one of _SWITCHES
    is_dml: bool

    @property
    def may_have_returning(self) -> bool:
        return self.is_dml and "RETURNING" in self.json.upper()

    @property
    def prefers_autocommit(self) -> bool:
        """In a transaction, VACUUM fails, and a PRAGMA with a setting makes the first write take the write lock."""
        if self.kind is Kind.REPEATABLE and self.verb == "PRAGMA":
            return self.sets_pragma and self.argument not in ("DEFER_FOREIGN_KEYS", "GRIZZLY_WRITE_LOCK")
        return self.verb == "VACUUM"

    def bind(self, parameters: Any = ()) -> str:
        """Returns Hrana's object for the statement, without its closing brace."""
        if type(parameters) not in (tuple, list):
            if isinstance(parameters, Mapping):
                return self._bind_names(parameters)
            if not hasattr(parameters, "__len__") or not hasattr(parameters, "__getitem__"):
                raise sqlite3.ProgrammingError("parameters are of unsupported type")
        if len(parameters) != self.parameter_count:
            raise sqlite3.ProgrammingError(f"Incorrect number of bindings supplied. The current statement uses "
                                           f"{self.parameter_count}, and there are {len(parameters)} supplied.")
        return f'{self.json},"args":[{",".join(map(encode, parameters, itertools.count(1)))}]'

    def _bind_names(self, parameters: Mapping[str, Any]) -> str:
        if self.parameter_names is None:
            raise sqlite3.ProgrammingError("A binding has no name, but you supplied a dictionary.")
        arguments = []
        for position, name in enumerate(self.parameter_names, 1):
            try:
                value = parameters[name[1:]]
            except LookupError:
                raise sqlite3.ProgrammingError(f"You did not supply a value for binding parameter {name}.") from None
            arguments.append(f'{{"name":{quote_json(name)},"value":{encode(value, position)}}}')
        return f'{self.json},"named_args":[{",".join(arguments)}]'


def _tokens(sql: str) -> Iterator[str]:
    """Yields them in upper case, without comments and leading semicolons."""
    tokens = (fold(match[0]) for match in TOKEN.finditer(sql) if match.lastgroup)
    return itertools.dropwhile(";".__eq__, tokens)


def _verb_after_with(tokens: Iterator[str]) -> str:
    depth, previous = 0, ""
    for token in tokens:
        if depth == 0 and previous == ")" and token not in ("AS", ","):
            return token if token in _QUERIES else "WITH"
        depth += (token == "(") - (token == ")")
        previous = token
    return "WITH"


def _ask_sqlite(*sqls: str) -> list[Any] | None:
    """Runs them on an empty database. Returns the rows of the last, or None if one is invalid."""
    with contextlib.closing(sqlite3.connect(":memory:")) as local:
        try:
            return [local.execute(sql).fetchall() for sql in sqls][-1]
        except (sqlite3.Error, sqlite3.Warning):
            return None


def _is_name(token: str) -> bool:
    return bool(_SURE_NAME.fullmatch(token)) or _ask_sqlite("SAVEPOINT " + token) is not None


def _classify_control(verb: str, tokens: Iterator[str]) -> tuple[Kind, str]:
    words = [verb, *itertools.islice(tokens, _CONTROL_TOKENS_MAX)]
    while words[-1] == ";":
        words.pop()
    if any(token != ";" for token in tokens):
        return Kind.OTHER, ""
    if not all(word in ("TRANSACTION", "TO", "SAVEPOINT") or _is_name(word) for word in words[1:]):
        return Kind.OTHER, ""
    text = " ".join("NAME" if word[0] in QUOTES else word for word in words)
    if match := _BEGIN.fullmatch(text):
        return Kind.BEGIN, match[1] or ""
    if _END.fullmatch(text):
        return Kind.ROLLBACK if verb == "ROLLBACK" else Kind.COMMIT, ""
    if _SAVEPOINT.fullmatch(text) and not text.endswith(("RELEASE SAVEPOINT", " TO SAVEPOINT")):
        return _SAVEPOINT_KINDS[verb], unquote(words[-1])
    return Kind.OTHER, ""  # The server reports the syntax error.


def _read_pragma(tokens: Iterator[str]) -> tuple[str, bool]:
    """The tokens follow PRAGMA. Returns its name, and whether it gets a new value."""
    words = list(itertools.islice(tokens, 4))
    if words[1:2] == ["."]:
        del words[:2]
    name = unquote(words[0]) if words else ""
    return name, words[1:2] in (["="], ["=="], ["("]) and not name.endswith(_QUERY_PRAGMAS)


def _read_switch(sql: str, name: str) -> bool | None:
    """None: the statement is invalid, which the server reports."""
    statements = [text for text in split_script(sql) if any(_tokens(text))]
    rows = _ask_sqlite(statements[0], _SWITCHES[name]) if len(statements) == 1 else None
    return bool(rows[0][0]) if rows else None


def may_write_remote_table(bound: str) -> bool:
    """Takes the result of Statement.bind(). Another cluster may execute such a statement, and keep its record.

    Only the server knows whether a local table has the quoted name "host:port@table", so that counts as remote."""
    tokens = list(_tokens(json.loads(bound + "}")["sql"]))
    return any(_PORT.search(token) and (token[0] not in QUOTES or previous in _BEFORE_WRITTEN_TABLE)
               for previous, token in zip(tokens, tokens[1:]))


def _find_parameters(sql: str) -> tuple[int, tuple[str, ...] | None]:
    """Numbers the parameters as SQLite does."""
    count = 0
    names: dict[str, None] = {}
    parameters: list[str] = _PARAMETER.findall(sql) if _PARAMETER_PREFIX.search(sql) else []
    for parameter in filter(len, parameters):
        if parameter == "?":
            count += 1
        elif parameter[0] == "?":
            count = max(count, int(parameter[1:20]))
        elif parameter not in names:
            names[parameter] = None
            count += 1
    return count, tuple(names) if len(names) == count else None


def begin_of(level: str) -> str:
    """Takes a connection's isolation_level. The path of the requests tells the server of READ COMMITTED."""
    return "BEGIN" if level == READ_COMMITTED else "BEGIN " + level


def lock_hint(tables: Iterable[str], *, is_shared: bool = False, nowait: bool = False,
              skip_locked: bool = False) -> str:
    """Returns a framework's FOR UPDATE as a comment, which is valid where no lock is possible and can be cached across
    isolation levels. Unless it is shared, it asks for an advisory lock. Without tables, it covers all of them."""
    words = ["FOR SHARE" if is_shared else "FOR UPDATE"]
    names = ", ".join(tables)
    if names and "*" not in names:  # A name must not end the comment.
        words += ["OF", names]
    if nowait:
        words.append("NOWAIT")
    if skip_locked:
        words.append("SKIP LOCKED")
    return f" /*grizzly {' '.join(words)}*/"


def enforce_lock_hints(sql: str) -> str:
    """Turns each hint into FOR UPDATE. The server has no shared locks, and an exclusive one gives their guarantee."""
    if "/*grizzly " not in sql:
        return sql
    return _LOCK_HINT.sub(lambda match: "FOR UPDATE" + match["options"] if match["mode"] else match[0], sql)


def _find_lock(sql: str) -> Lock:
    if not _FOR.search(sql):
        return Lock.NONE
    if _LOCK_CLAUSE.search(" ".join("NAME" if token[0] in QUOTES else token for token in _tokens(sql))):
        return Lock.EXPLICIT
    return Lock.ADVISORY if any(match["mode"] == "UPDATE" for match in _LOCK_HINT.finditer(sql)) else Lock.NONE


def _parse(sql: str) -> Statement:
    if "\0" in sql:
        raise sqlite3.ProgrammingError("the query contains a null character")
    tokens = _tokens(sql)
    verb = next(tokens, "")
    if verb == "WITH":
        verb = _verb_after_with(tokens)
    kind, argument, sets_pragma = _KINDS.get(verb, Kind.OTHER), "", False
    if verb in ("BEGIN", "COMMIT", "END", *_SAVEPOINT_KINDS):
        kind, argument = _classify_control(verb, tokens)
    elif verb == "ALTER" and next(tokens, "") != "TABLE":
        kind = Kind.OTHER
    elif verb == "PRAGMA":
        argument, sets_pragma = _read_pragma(tokens)
        if sets_pragma and argument in _STORED_PRAGMAS:
            kind = Kind.WRITE
    switch = _read_switch(sql, argument) if sets_pragma and argument in _SWITCHES else None
    lock = _find_lock(sql) if verb in _QUERIES else Lock.NONE
    fields = '{"sql":' + quote_json(sql) + (',"lock":"advisory"' if lock is Lock.ADVISORY else "")
    return Statement(kind, verb, argument, *_find_parameters(sql), fields, lock, sets_pragma, switch, verb in _DML)


_parse_cached = functools.lru_cache(maxsize=512)(_parse)


def parse(sql: str) -> Statement:
    if not isinstance(sql, str):
        raise TypeError(f"the SQL must be str, not {type(sql).__name__}")
    return _parse_cached(sql) if len(sql) <= CACHED_LENGTH_MAX else _parse(sql)


def _begins_trigger(sql: str) -> bool:
    words = [word for word in itertools.islice(_tokens(sql), 6)
             if word not in ("EXPLAIN", "QUERY", "PLAN", "TEMP", "TEMPORARY")]
    return words[:2] == ["CREATE", "TRIGGER"]


def split_script(script: str) -> Iterator[str]:
    """Yields the statements. A trigger goes on until END stands alone between two semicolons."""
    start = piece_start = 0
    is_in_trigger = False
    for match in _SEMICOLON.finditer(script):
        if not match[1]:
            continue
        piece = script[piece_start:match.start()]
        piece_start = match.end()
        if is_in_trigger:
            is_in_trigger = list(itertools.islice(_tokens(piece), 2)) != ["END"]
        else:
            is_in_trigger = _begins_trigger(piece)
        if not is_in_trigger:
            yield script[start:match.end()]
            start = match.end()
    yield script[start:]
