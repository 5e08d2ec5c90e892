"""Converts between Python's values and those of Hrana, with the adapters and converters of sqlite3."""
from __future__ import annotations

import binascii
import functools
import json.encoder
import math
import re
import sqlite3
from collections.abc import Callable
from typing import Any

Columns = tuple[tuple[str, str], ...]  # the name of each, and its declared type or ""
Description = tuple[tuple[str, None, None, None, None, None, None], ...]
Converter = Callable[[bytes], Any]

_encode_string: Callable[[str], str] = vars(json.encoder)["encode_basestring"]  # Older type stubs lack it.

_BASE_TYPES = frozenset((type(None), int, float, str, bytes))
_TYPE_IN_NAME = re.compile(r"([^\[]*?) ?\[([^\]]*)\]")


def quote_json(text: str | None) -> str:
    if text is None:
        return "null"
    if not text.isascii():
        text.encode()  # A lone surrogate must fail before a request begins, or the transaction would be lost.
    return _encode_string(text)


def encode(value: Any, position: int) -> str:
    """Returns a parameter as JSON."""
    kind = type(value)
    if kind not in _BASE_TYPES or (kind, sqlite3.PrepareProtocol) in sqlite3.adapters:
        value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
    if isinstance(value, str):
        return f'{{"type":"text","value":{quote_json(value)}}}'
    if isinstance(value, int):
        if not -1 << 63 <= value < 1 << 63:
            raise OverflowError("Python int too large to convert to SQLite INTEGER")
        return f'{{"type":"integer","value":"{value if type(value) is int else int.__repr__(value)}"}}'
    if value is None or (isinstance(value, float) and math.isnan(value)):
        return '{"type":"null"}'
    if isinstance(value, float):
        return f'{{"type":"float","value":{float.__repr__(value).replace("inf", "1e999")}}}'
    try:
        data = memoryview(value)
    except TypeError:
        raise sqlite3.ProgrammingError(
            f"Error binding parameter {position}: type '{type(value).__name__}' is not supported") from None
    return f'{{"type":"blob","base64":"{binascii.b2a_base64(data, newline=False).decode()}"}}'


@functools.lru_cache(maxsize=512)
def describe(columns: Columns, detect_types: int) -> tuple[Description, tuple[tuple[str, int], ...]]:
    """Returns the description, and the names of converters to look for, with their columns. A later one outranks."""
    names, types = [], []
    for position, (name, declared) in enumerate(columns):
        if detect_types & sqlite3.PARSE_DECLTYPES:
            types.append((declared.partition("(")[0].partition(" ")[0].upper(), position))
        if detect_types & sqlite3.PARSE_COLNAMES and (match := _TYPE_IN_NAME.match(name)):
            name = match[1]
            types.append((match[2].upper(), position))
        names.append(name)
    return tuple((name, None, None, None, None, None, None) for name in names), tuple(types)


def convert(converters: dict[int, Converter], row: tuple[Any, ...]) -> tuple[Any, ...]:
    """As in sqlite3, a converter gets the value's text as bytes, and never NULL or an empty value."""
    values = list(row)
    for i, converter in converters.items():
        if (value := values[i]) is not None:
            data = value if isinstance(value, bytes) else str(value).encode()
            values[i] = converter(data) if data else None
    return tuple(values)
