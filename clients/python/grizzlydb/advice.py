"""Warns a program that asks for SQLite's protection of its reads where it does not get it.

The warnings go to the logger "grizzlydb". With the module warnings, `-W error` would end programs that work today.
"""
from __future__ import annotations

import logging
import sys

_given: set[str] = set()


def lost_updates(request: str, remedy: str) -> str:
    return (f"{request} has no effect at READ COMMITTED, so a read followed by a write can lose an update. If the "
            f"program relies on it, {remedy}.")


def log_once(warning: str) -> None:
    """The logger is created only now, because a configuration of logging can disable those that exist."""
    if warning not in _given:
        _given.add(warning)
        logging.getLogger("grizzlydb").warning(warning)


def print_instead_of_logging(warning: str) -> None:
    """For a command, whose user may not see the log."""
    _given.add(warning)
    print(f"Warning: {warning}", file=sys.stderr)
