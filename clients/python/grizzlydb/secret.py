"""Texts with a token. Debug pages and error reports show the repr() of each variable in a traceback."""
from __future__ import annotations

from typing import Any


class Secret(str):
    def __repr__(self) -> str:
        return "<secret>"


class SecretBytes(bytes):
    def __repr__(self) -> str:
        return "<secret>"


def conceal(token: Any) -> Any:
    """A value of the wrong type keeps it, so that it gets the usual error later."""
    if isinstance(token, str):
        return Secret(token)
    return SecretBytes(token) if isinstance(token, bytes) else token
