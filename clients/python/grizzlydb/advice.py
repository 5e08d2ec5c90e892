"""Warns a program that turns foreign keys on where that has no effect.

The warnings go to the logger "grizzlydb". With the module warnings, `-W error` would end programs that work today.
"""
from __future__ import annotations

import logging

FOREIGN_KEYS_STAY_OFF = (
    "PRAGMA foreign_keys=ON has no effect after a write, a BEGIN or a SAVEPOINT, even when the transaction has ended, "
    "so foreign keys are not checked and ON DELETE actions do not run. As on a SQLite file, send it after the commit "
    "or rollback.")

_given: set[str] = set()


def log_once(warning: str) -> None:
    """The logger is created only now, because a configuration of logging can disable those that exist."""
    if warning not in _given:
        _given.add(warning)
        logging.getLogger("grizzlydb").warning(warning)
