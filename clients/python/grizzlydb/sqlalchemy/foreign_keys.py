"""Ends a transaction's PRAGMA foreign_keys when its connection returns to the pool, or other users would store orphans.

The ORM's Session returns its connection at each commit, so it takes the setting along to its next one.
"""
from __future__ import annotations

from typing import Any

from sqlalchemy import event, orm, pool
from sqlalchemy.engine import Connection, Engine

import grizzlydb

_OWNER = "grizzlydb.session_info"  # in the info of a connection: where its Session keeps the setting
_SETTING = "grizzlydb.foreign_keys"  # in the info of a Session


def restore_at_checkin(engine: Engine) -> None:
    if isinstance(engine.pool, (pool.StaticPool, pool.SingletonThreadPool)):
        return  # Programs choose these pools to keep the state of a connection.
    event.listen(engine, "checkin", _restore)


def _restore(connection: grizzlydb.Connection | None, record: Any) -> None:
    session_info, key = record.info.pop(_OWNER, ({}, None))
    if connection is None:  # It was invalidated.
        return
    session = connection._session
    if session.foreign_keys != session.default_foreign_keys:
        session_info[key] = session.foreign_keys
        session.foreign_keys = session.default_foreign_keys


def _resume(orm_session: orm.Session, transaction: orm.SessionTransaction, connection: Connection) -> None:
    if connection.dialect.dbapi is not grizzlydb or transaction.nested:
        return
    key = (_SETTING, connection.engine.url)  # A Session can use several databases.
    connection.info[_OWNER] = orm_session.info, key
    if key in orm_session.info:
        connection.connection._session.foreign_keys = orm_session.info.pop(key)


event.listen(orm.Session, "after_begin", _resume)
