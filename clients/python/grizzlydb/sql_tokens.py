"""Patterns for the tokens of SQL, which end where SQLite's tokens do. Compile them with FLAGS. Pure."""
from __future__ import annotations

import re

FLAGS = re.S | re.A
QUOTES = "'\"`["

# Letters, digits, _, $ and all beyond ASCII. A class that listed them would take milliseconds to compile.
_NAME_CHARACTER = r"[^\x00-#%-/:-@\[-^`{-\x7f]"

COMMENT = r"--[^\n]*|/\*(?=.).*?(?:\*/|\Z)"
QUOTED = r"""(?:'[^']*'?)+|(?:"[^"]*"?)+|(?:`[^`]*`?)+|\[[^\]]*\]?"""
NAME = rf"(?![$\ufeff]){_NAME_CHARACTER}+"  # A byte order mark is white space, except inside a name.
PORT = r":\d+@"  # of host:port@table
PARAMETER = rf"\?\d*|[:@$#](?:{_NAME_CHARACTER}|::)+(?:\([^\s)]*\)?)?"

_SPACE = r"[ \t\n\f\r]\s*|\ufeff"
_NUMBER = rf"(?:\d[\d_]*(?:\.[\d_]*)?|\.\d[\d_]*)(?:[eE][+-]\d)?{_NAME_CHARACTER}*"
_WORD = rf"[xX]'[^']*'?|{QUOTED}|{_NUMBER}|(?!{PORT})(?:{PARAMETER})|{NAME}"
_SYMBOL = rf"{PORT}|->>|->|<>|<=|>=|==|<<|>>|\|\||."

# A match without a group is white space or a comment.
TOKEN = re.compile(rf"{_SPACE}|{COMMENT}|(?P<word>{_WORD})|(?P<symbol>{_SYMBOL})", FLAGS)


def fold(name: str) -> str:
    """As in SQLite, only ASCII has a case."""
    return name.encode().upper().decode()


def unquote(name: str) -> str:
    if name[0] == "[":
        return name[1:-1]
    return name[1:-1].replace(name[0] * 2, name[0]) if name[0] in QUOTES else name
