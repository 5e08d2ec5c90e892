"""Plain SQLite without its faulty optimizations, and the faults that remain in it (docs/reference/sqlite-faults.md)."""
import _sqlite3
import ctypes
import re
import sqlite3

SQLITE_TESTCTRL_OPTIMIZATIONS = 15
FAULTY_OPTIMIZATIONS = 0x10a0350
DISTINCT_OPTIMIZATIONS = 0x50
STEPS_MAX = 200000


def connect(sqls, off=FAULTY_OPTIMIZATIONS):
    library = ctypes.CDLL(getattr(_sqlite3, "__file__", None))

    @ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)
    def on_open(handle, _message, _api):
        return library.sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, ctypes.c_void_p(handle), off)

    library.sqlite3_auto_extension(on_open)
    try:
        db = sqlite3.connect(":memory:", isolation_level=None, cached_statements=0)
    finally:
        library.sqlite3_cancel_auto_extension(on_open)
    for sql in sqls:
        db.execute(sql)
    return db


def without_indexes(sqls):
    db = connect(sqls + ["PRAGMA automatic_index = OFF"])
    db.set_progress_handler(lambda: True, STEPS_MAX)
    return db


def with_statistics(sqls, rows, off=FAULTY_OPTIMIZATIONS):
    db = connect(sqls + ["ANALYZE sqlite_schema"], off)
    db.executemany("INSERT INTO sqlite_stat1 VALUES (?, ?, ?)", rows)
    db.execute("ANALYZE sqlite_schema")
    return db


def result_of(db, statement):
    """The normalized rows, or the message of an error."""
    db.execute("BEGIN")
    try:
        for sql, params in statement.steps():
            rows = db.execute(sql, params).fetchall()
        return statement.normalized(rows)
    except (sqlite3.OperationalError, sqlite3.InternalError) as error:
        return str(error)
    finally:
        db.rollback()


def text_with_views(db, statement):
    text = statement.sql
    for name, sql in db.execute("SELECT name, sql FROM sqlite_schema WHERE type = 'view' ORDER BY rowid DESC"):
        if name in text:
            text += "; " + sql
    return text


def listed_fault(db, statement):
    """The first fault in the manual whose conditions the statement and its plan meet, or None."""
    if " OR " in statement.sql and result_of(db, statement) == "internal query planner error":
        return "OR with a partial index"
    text = text_with_views(db, statement)
    plan = "\n".join(row[3] for row in db.execute("EXPLAIN QUERY PLAN " + statement.sql, statement.params))
    version = sqlite3.sqlite_version_info
    has_right_join = re.search("(RIGHT|FULL) JOIN", text)
    is_collated = any("COLLATE" in sql for table, sql in db.execute(
        "SELECT tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL") if table in text)
    uses_partial_index = any(name in plan for name, in db.execute(
        "SELECT name FROM sqlite_schema WHERE type = 'index' AND sql LIKE '% WHERE %'"))
    faults = {
        "LIKE in an outer join": " LIKE " in text and re.search(
            r">\? AND \S+<\?\)" + ("" if has_right_join else " LEFT-JOIN"), plan),
        "a write that reads its table": version < (3, 46) and statement.written_table and text.count(
            statement.written_table) > 1,
        "NOT IN with a descending index": version < (3, 54) and "NOT " in text and any(
            db.execute("SELECT desc FROM pragma_index_xinfo(?)", [index]).fetchone()[0]
            for index in re.findall(r"USING INDEX (\w+) FOR IN-OPERATOR", plan)),
        "IN in a LEFT JOIN": (3, 41) <= version < (3, 54) and " IN (" in text and re.search(
            r"=\? AND \S+=\?.*" + ("" if has_right_join else "LEFT-JOIN"), plan),
        "a row value with IN": (3, 41) <= version < (3, 54) and "IN (VALUES" in text and "id=? AND rowid=?" in plan,
        "RIGHT and FULL JOIN": version < (3, 54) and has_right_join and (uses_partial_index or re.search(
            r"UNION ALL|IN \(VALUES|\) [<>=]+ \(", text)),
        "a view's subquery": version < (3, 46) and "LEFT-JOIN" in plan and re.search(r"AS c\d, \(SELECT", text),
        "different collations": version < (3, 54) and is_collated and re.search(
            r"\.[st]( COLLATE \w+)? (=|IS) \w+\.|\.\w+ (=|IS) \w+\.[st]", text),
    }
    return next((name for name, applies in faults.items() if applies), None)
