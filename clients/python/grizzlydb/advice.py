"""Warns a program that asks for a protection where it does not get it.

The warnings go to the logger "grizzlydb". With the module warnings, `-W error` would end programs that work today.
"""
from __future__ import annotations

import logging
import sys

_given: set[str] = set()


def lost_updates(request: str, remedy: str) -> str:
    return (f"{request} has no effect at READ COMMITTED, so a read followed by a write can lose an update. If the "
            f"program relies on it, {remedy}.")


def foreign_keys_stay_off(until: str, remedy: str) -> str:
    return (f"PRAGMA foreign_keys=ON has no effect {until}, so foreign keys are not checked and ON DELETE actions do "
            f"not run. {remedy}.")


def log_once(warning: str) -> None:
    """The logger is created only now, because a configuration of logging can disable those that exist."""
    if warning not in _given:
        _given.add(warning)
        logging.getLogger("grizzlydb").warning(warning)


def print_instead_of_logging(warning: str) -> None:
    """For a command, whose user may not see the log."""
    _given.add(warning)
    print(f"Warning: {warning}", file=sys.stderr)
