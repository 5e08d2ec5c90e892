"""One connection to an in-memory database, through SQLite's C interface.

Python's sqlite3 module does not report declared types, and computes the counters by rules of its own.
"""
import ctypes
from ctypes import c_char_p, c_double, c_int64, c_void_p
from typing import Any

Result = dict[str, Any]

OK, ROW = 0, 100
INTEGER, FLOAT, TEXT, BLOB, NULL = range(1, 6)
CODES = {1: "SQLITE_ERROR", 18: "SQLITE_TOOBIG", 19: "SQLITE_CONSTRAINT", 20: "SQLITE_MISMATCH"}
RETURN_TYPES = {"errmsg": c_char_p, "column_name": c_char_p, "column_decltype": c_char_p, "column_blob": c_void_p,
                "column_double": c_double, "column_int64": c_int64, "last_insert_rowid": c_int64}


class Session:
    def __init__(self, script: str) -> None:
        """Runs the script on another connection, so that the session's counters start at 0."""
        self.lib = ctypes.CDLL("libsqlite3.so.0")
        for name, kind in RETURN_TYPES.items():
            getattr(self.lib, "sqlite3_" + name).restype = kind
        loader = self.connect(script)
        self.db = self.connect("PRAGMA foreign_keys = ON")
        self.lib.sqlite3_close(loader)

    def connect(self, script: str) -> c_void_p:
        db, read_write_create = c_void_p(), 6
        assert self.lib.sqlite3_open_v2(b"/%d" % id(self), ctypes.byref(db), read_write_create, b"memdb") == OK
        assert self.lib.sqlite3_exec(db, script.encode(), None, None, None) == OK, self.lib.sqlite3_errmsg(db)
        return db

    def reconnect(self) -> None:
        """Rolls back an open transaction, and resets the counters."""
        old, self.db = self.db, self.connect("PRAGMA foreign_keys = ON")
        self.lib.sqlite3_close(old)

    def close(self) -> None:
        self.lib.sqlite3_close(self.db)

    def value(self, stmt: c_void_p, i: int) -> Any:
        kind = self.lib.sqlite3_column_type(stmt, i)
        if kind == NULL:
            return None
        if kind == INTEGER:
            return self.lib.sqlite3_column_int64(stmt, i)
        if kind == FLOAT:
            return self.lib.sqlite3_column_double(stmt, i)
        data = ctypes.string_at(self.lib.sqlite3_column_blob(stmt, i), self.lib.sqlite3_column_bytes(stmt, i))
        return data if kind == BLOB else data.decode()

    def error(self) -> Result:
        return {"error": self.lib.sqlite3_errmsg(self.db).decode(), "code": CODES[self.lib.sqlite3_errcode(self.db)]}

    def run(self, sql: str) -> Result:
        """Returns every field that some protocol reports. new_rowid is 0 unless the last rowid has changed."""
        lib, stmt = self.lib, c_void_p()
        rowid_before = lib.sqlite3_last_insert_rowid(self.db)
        if lib.sqlite3_prepare_v2(self.db, sql.encode(), -1, ctypes.byref(stmt), None) != OK:
            return self.error()
        columns, rows = range(lib.sqlite3_column_count(stmt)), []
        names = [lib.sqlite3_column_name(stmt, i).decode() for i in columns]
        types = [(lib.sqlite3_column_decltype(stmt, i) or b"").decode() for i in columns]
        while lib.sqlite3_step(stmt) == ROW:
            rows.append([self.value(stmt, i) for i in columns])
        if lib.sqlite3_finalize(stmt) != OK:
            return self.error()
        rowid = lib.sqlite3_last_insert_rowid(self.db)
        is_dml = sql.startswith(("INSERT", "REPLACE", "UPDATE", "DELETE"))
        return {"columns": names, "types": types, "lowercase_types": [name.lower() for name in types], "rows": rows,
                "affected": lib.sqlite3_changes(self.db) if is_dml else 0, "last_rowid": rowid,
                "new_rowid": rowid if rowid != rowid_before else 0}
