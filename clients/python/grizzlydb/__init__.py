"""A DB-API 2.0 driver for Grizzly. It behaves like sqlite3, and shares its exceptions, adapters and converters.

    with grizzlydb.connect("https://a:8080,https://b:8080", token) as db:
        db.execute("UPDATE items SET stock = stock - 1 WHERE id = ?", [7])
"""
from sqlite3 import (PARSE_COLNAMES, PARSE_DECLTYPES, Binary, DatabaseError, DataError, Date, DateFromTicks, Error,
                     IntegrityError, InterfaceError, InternalError, NotSupportedError, OperationalError,
                     PrepareProtocol, ProgrammingError, Row, Time, TimeFromTicks, Timestamp, TimestampFromTicks,
                     Warning, register_adapter, register_converter)

from .connection import Connection
from .cursor import Cursor
from .errors import OutcomeUnknown, TransactionLost
from .transport import Transport

apilevel = "2.0"
threadsafety = 2
paramstyle = "qmark"

# The oldest SQLite that a server can have. Connection.server_sqlite_version is the real one.
sqlite_version_info = (3, 40, 0)
sqlite_version = "3.40.0"

connect = Connection

__all__ = [
    "PARSE_COLNAMES", "PARSE_DECLTYPES", "Binary", "Connection", "Cursor", "DataError", "DatabaseError", "Date",
    "DateFromTicks", "Error", "IntegrityError", "InterfaceError", "InternalError", "NotSupportedError",
    "OperationalError", "OutcomeUnknown", "PrepareProtocol", "ProgrammingError", "Row", "Time", "TimeFromTicks",
    "Timestamp", "TimestampFromTicks", "TransactionLost", "Transport", "Warning", "apilevel", "connect", "paramstyle",
    "register_adapter", "register_converter", "sqlite_version", "sqlite_version_info", "threadsafety",
]
