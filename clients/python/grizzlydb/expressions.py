"""Finds the operators and function calls in a statement's text, and rewrites LIKE. Pure."""
from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from typing import NamedTuple

from .sql_tokens import TOKEN, fold, unquote

# An operand or a name follows each of these reserved words.
_RESERVED = frozenset("""ALL AND AS BETWEEN CASE COLLATE DEFAULT DISTINCT ELSE ESCAPE EXISTS FROM HAVING IN INTO IS JOIN
                         LIMIT ON OR RETURNING SELECT SET TABLE THEN UPDATE WHEN WHERE""".split())
# These operators call the function of their name.
_CALLING_OPERATORS = frozenset(("LIKE", "GLOB", "REGEXP", "MATCH", "->", "->>"))
_CALLING_KEYWORDS = frozenset(("CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"))
# These words are keywords after an operand, and names elsewhere.
_INFIXES = _CALLING_OPERATORS | {"BY", "OFFSET", "OVER"}
_TIGHTER_THAN_LIKE = frozenset("( . || -> ->> * / % + - << >> & | < <= > >= COLLATE FILTER OVER".split())
# After these, a name before a parenthesis is that of a table or a type.
_BEFORE_NO_CALL = frozenset(". AS EXISTS INTO JOIN RECURSIVE REFERENCES TABLE USING VIEW WITH".split())

# Gives a pattern of the server's REGEXP the classes and the dot of Python's re. (*UCP) is valid only at the start.
PYTHON_PATTERN = "'(*UCP)(?-s){flags}' || replace({pattern}, '(*UCP)', '')"


class Token(NamedTuple):
    text: str  # in upper case
    start: int
    end: int
    follows_operand: bool  # A NOT between them does not count.


def tokenize(sql: str) -> list[Token]:
    """Leaves out comments and leading semicolons, and adds a semicolon of no length at the end."""
    tokens: list[Token] = []
    follows_operand = False
    for match in TOKEN.finditer(sql):
        text = fold(match[0])
        if match.lastgroup is None or (text == ";" and not tokens):
            continue
        tokens.append(Token(text, match.start(), match.end(), follows_operand))
        if match.lastgroup == "symbol":
            follows_operand = text == ")"
        elif text in _INFIXES:
            follows_operand = not follows_operand
        elif text != "NOT":
            follows_operand = text not in _RESERVED
    return [*tokens, Token(";", len(sql), len(sql), follows_operand)]


def _is_call(tokens: list[Token], i: int) -> bool:
    if i == 0 or tokens[i + 1].text != "(" or tokens[i].follows_operand:
        return False
    before = tokens[i - 1].text
    is_indexed_table = before == "ON" and "INDEX" in (tokens[1].text, tokens[2].text)
    return before not in _BEFORE_NO_CALL and not is_indexed_table


def called_functions(tokens: list[Token]) -> Iterator[str]:
    """Yields their names in upper case, including those that an operator or a keyword calls."""
    for i, token in enumerate(tokens[:-1]):
        is_operator = token.follows_operand and token.text in _CALLING_OPERATORS
        if is_operator or token.text in _CALLING_KEYWORDS or _is_call(tokens, i):
            yield unquote(token.text)


def _refusal(form: str, remedy: str) -> sqlite3.Error:
    return sqlite3.NotSupportedError(f"PRAGMA case_sensitive_like does not support {form}: {remedy}")


def _like_edits(tokens: list[Token]) -> Iterator[tuple[int, int, str]]:
    """Yields the start, the end and the new text of each change, in order."""
    nesting = [""]  # the open parentheses, CASEs, patterns of LIKE and conflict targets
    for i, token in enumerate(tokens):
        text, previous = token.text, tokens[i - 1]
        if nesting[-1] == "CONFLICT":  # An upsert's target must equal the definition of its index.
            if text == "DO" and token.follows_operand:
                nesting.pop()
            continue
        if nesting[-1] == "LIKE" and token.follows_operand:
            if text == "ESCAPE":
                yield token.start, token.end, ","
            elif text not in _TIGHTER_THAN_LIKE:
                nesting.pop()
                yield previous.end, previous.end, ")"
        elif nesting[-1] == "LIKE" and text == "NOT":
            raise _refusal("NOT in a pattern", "put the pattern in parentheses")

        if text == "LIKE" and token.follows_operand:
            nesting.append(text)
            yield token.start, token.end, "GLOB like_to_glob("
        elif unquote(text) == "LIKE" and _is_call(tokens, i):
            raise _refusal("the function like()", "use the operator")
        elif text in ("(", "CASE") or (text == "CONFLICT" and previous.text == "ON" and tokens[i + 1].text == "("):
            nesting.append(text)
        elif (nesting[-1], text) == ("(", ")") or ((nesting[-1], text) == ("CASE", "END") and token.follows_operand):
            nesting.pop()


def make_like_case_sensitive(sql: str, tokens: list[Token]) -> str:
    """Turns `x LIKE y ESCAPE z` into `x GLOB like_to_glob(y, z)`, which has the same precedence and parameters."""
    pieces = []
    copied = 0
    for start, end, text in _like_edits(tokens):
        pieces += [sql[copied:start], text]
        copied = end
    return "".join(pieces) + sql[copied:]
