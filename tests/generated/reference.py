"""Plain SQLite without its faulty optimizations. A database is an image, from which each script gets a connection."""
import _sqlite3
import collections
import contextlib
import ctypes
import sqlite3

from generated import functions
from generated.case import REQUEST, TRANSACTION
from generated.statement import Outcome

SQLITE_TESTCTRL_OPTIMIZATIONS = 15
FAULTY_OPTIMIZATIONS = 0x510a0300  # those of common/sql/optimizations.c
DISTINCT_OPTIMIZATIONS = 0x50  # The nodes use them, so the reference must not.
STEPS_MAX = 100000
ROWS_MAX = 500
LIBRARY = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
ENTRY_POINT = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)

Image = collections.namedtuple("Image", "pages has_extension")
# How SQLite plans: the optimizations that are off, and further PRAGMAs.
Planner = collections.namedtuple("Planner", "off pragmas")
SIMPLE = Planner(FAULTY_OPTIMIZATIONS | DISTINCT_OPTIMIZATIONS, "PRAGMA automatic_index = OFF")
ORDINARY = Planner(FAULTY_OPTIMIZATIONS, "")  # as a node plans


class TooExpensive(Exception):
    """Its argument is the statement."""


def connect(image=Image(None, False), planner=SIMPLE):
    @ENTRY_POINT
    def on_open(handle, _message, _api):
        return LIBRARY.sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, ctypes.c_void_p(handle), planner.off)

    LIBRARY.sqlite3_auto_extension(on_open)
    try:
        db = sqlite3.connect(":memory:", isolation_level=None, cached_statements=0)
    finally:
        LIBRARY.sqlite3_cancel_auto_extension(on_open)
    functions.install(db, image.has_extension)
    if image.pages:
        db.deserialize(image.pages)
    db.executescript("PRAGMA foreign_keys = ON; PRAGMA temp_store = MEMORY;" + planner.pragmas)
    return contextlib.closing(db)


def is_valid(sql):
    with connect() as db:
        try:
            return bool(db.execute(sql))
        except sqlite3.Error:
            return False


def image_of(schema, sqls):
    with connect(Image(None, schema.has_extension)) as db:
        db.executescript(";\n".join(["PRAGMA user_version = 0", *sqls]))
        return Image(db.serialize(), schema.has_extension)


def contents(image, schema):
    with connect(image) as db:
        return {table.name: db.execute(schema.select_rows(table)).fetchall() for table in schema.tables}


def outcome_of(db, statement):
    try:
        cursor = db.execute(*statement.for_sqlite)
        rows = cursor.fetchall()
    except sqlite3.Error as error:
        if str(error) == "interrupted":
            raise TooExpensive(statement) from None
        return Outcome(error=str(error))
    if len(rows) > ROWS_MAX:
        raise TooExpensive(statement)
    changes = db.execute("SELECT changes()").fetchone()[0] if statement.written_table else None
    return Outcome([column[0] for column in cursor.description or ()], rows, changes)


def run(image, script, planner=SIMPLE, random_value=0):
    """Returns the outcomes and the new image. Each statement of a failed request has the request's error."""
    with connect(image, planner) as db:
        db.set_progress_handler(lambda: True, STEPS_MAX)
        db.create_function("random", 0, lambda: random_value)
        outcomes = []
        for statement in script.statements:
            if script.form in (REQUEST, TRANSACTION) and not outcomes:
                db.execute("BEGIN")
            outcomes.append(outcome_of(db, statement))
            if script.form == REQUEST and outcomes[-1].error:
                return outcomes[-1:] * len(script.statements), image
        if db.in_transaction:
            db.execute(script.end if script.form == TRANSACTION else "COMMIT")
        return outcomes, image._replace(pages=db.serialize()) if script.written_tables else image
