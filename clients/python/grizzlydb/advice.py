"""Warns a program that turns foreign keys on where that has no effect.

The warnings go to the logger "grizzlydb". With the module warnings, `-W error` would end programs that work today.
"""
from __future__ import annotations

import logging

_given: set[str] = set()


def foreign_keys_stay_off(until: str, remedy: str) -> str:
    return (f"PRAGMA foreign_keys=ON has no effect {until}, so foreign keys are not checked and ON DELETE actions do "
            f"not run. {remedy}.")


def log_once(warning: str) -> None:
    """The logger is created only now, because a configuration of logging can disable those that exist."""
    if warning not in _given:
        _given.add(warning)
        logging.getLogger("grizzlydb").warning(warning)
