"""Decodes the rows of Hrana's responses. Pure.

In a tagged row, each value is an object with its type. A plain row has JSON's own values, and an object only for a
blob, so json's C decoder does nearly all the work. JSON escapes line feeds and quotes in strings, so no pattern here
can match inside a text.
"""
from __future__ import annotations

import binascii
import json
import re
import sqlite3
from collections.abc import Iterator
from typing import Any

from .errors import MALFORMED, NOT_GRIZZLYS

Row = tuple[Any, ...]

_TAGGED_LINE = b'{"type":"row","row":'
_TAGGED_BLOB = re.compile(rb'\{"type":"blob","base64":("[^"]*")')
_TAG = re.compile(rb'\{"type":"(?:integer","value":"(-?\d+)"|(?:text|float)","value":|(null)")')

_parse_plain = json.JSONDecoder(object_hook=lambda blob: binascii.a2b_base64(blob["$blob"])).raw_decode


def decode_tagged(cells: list[dict[str, Any]]) -> Row:
    return tuple([int(cell["value"]) if (kind := cell["type"]) == "integer"
                  else cell["value"] if kind == "text"
                  else None if kind == "null"
                  else float(cell["value"]) if kind == "float"
                  else binascii.a2b_base64(cell["base64"] + "==")
                  for cell in cells])


def find_rows(lines: bytes) -> tuple[int, int]:
    """Returns the offsets between which a cursor's complete lines are rows. All rows are adjacent."""
    for marker in b"[", _TAGGED_LINE:
        start = 0 if lines.startswith(marker) else lines.find(b"\n" + marker) + 1 or None
        if start is not None:
            return start, lines.index(b"\n", max(start, lines.rfind(b"\n" + marker) + 1)) + 1
    return 0, 0


def make_plain(lines: bytes) -> bytes:
    """Nodes and proxies up to 0.8.0 send only tagged rows. This returns the very bytes that a newer node would send,
    because a read that is repeated or replayed during an upgrade must have the same hash."""
    if not lines.startswith(_TAGGED_LINE):
        return lines
    unclosed = lines.replace(_TAGGED_LINE, b"").replace(b'},{"type":"', b',{"type":"').replace(b"}]}\n", b"]\n")
    return b"".join(filter(None, _TAG.split(_TAGGED_BLOB.sub(rb'{"$blob":\1}', unclosed))))


def decode_plain(lines: bytes, width: int) -> Iterator[Row]:
    """Parses all values as one array, which spares a list for each row."""
    if not lines:
        return iter(())
    try:
        text = lines.replace(b"]\n[", b" , ").decode()  # A replacement of the same length is faster.
        values, end = _parse_plain(text)
    except MALFORMED:
        raise sqlite3.OperationalError(NOT_GRIZZLYS) from None
    if end != len(text) - 1 or width == 0 or len(values) % width != 0:
        raise sqlite3.OperationalError(NOT_GRIZZLYS)
    return zip(*[iter(values)] * width)
