"""Seeded fuzzing of the Python driver's parsers. GRIZZLY_DRIVER_SEED chooses other inputs."""
import contextlib
import json
import os
import random
import sqlite3

from support.driver import grizzlydb
from support.harness import scenario

SEED = int(os.environ.get("GRIZZLY_DRIVER_SEED", 1))
NO_PROGRAMS = "runs none of our programs"
ROWS = [(1, "a\nb"), (2, '\n{"type":"row",'), (3, "é" * 50)]
SQL_PIECES = ("SELECT", "1", ",", "?", "?3", ":a", "@b", "$c", "a$b", "'?;'", "''''", '"?"', "[;?]", "`?`", "-- ?;\n",
              "/* ?; */", "/*", "'", ";", " ", " ", " ", "AS", "(", ")", "é", "CREATE TRIGGER t", "BEGIN", "END",
              "TEMP", "CREATE", "TRIGGER", "EXPLAIN", "WITH", "RELEASE", "ROLLBACK TO", "\ufeff", "#d", "::e",
              "$f(?;)", "1.", "x'3f'")


class CannedNetwork:
    """Responds with the same bytes to each request, in random pieces, and then closes the connection."""

    def __init__(self, rng, data):
        self.rng, self.data, self.left = rng, data, b""

    def connect(self, *_):
        return self

    def sendall(self, _):
        self.left = self.data

    def recv(self):
        size = self.rng.choice((1, 7, 100, 10000))
        piece, self.left = self.left[:size], self.left[size:]
        return piece

    def is_stale(self):
        return True

    def sleep(self, _):
        pass

    def close(self):
        pass


def body_of(is_cursor, is_plain):
    columns = [{"name": "n", "decltype": None}, {"name": "text", "decltype": "TEXT"}]
    rows = [[{"type": "integer", "value": str(n)}, {"type": "text", "value": text}] for n, text in ROWS]
    end = {"affected_row_count": 3, "last_insert_rowid": "3"}
    if is_cursor:
        lines = [{"baton": None}, {"type": "step_begin", "step": 0, "cols": columns},
                 *(ROWS if is_plain else ({"type": "row", "row": row} for row in rows)), {"type": "step_end", **end}]
    else:
        batch = {"step_results": [{"cols": columns, "rows": rows, **end}], "step_errors": [None]}
        lines = [{"baton": None, "results": [{"type": "ok", "response": {"result": batch}},
                                             {"type": "ok", "response": {"is_autocommit": True}}]}]
    return "".join(json.dumps(line, separators=",:", ensure_ascii=False) + "\n" for line in lines).encode()


def framed(rng, body):
    cut = rng.randrange(1, len(body))
    chunks = b"".join(b"%x;x\r\n%s\r\n" % (len(part), part) for part in (body[:cut], body[cut:]))
    return b"HTTP/1.1 200 OK\r\nDate: Thu, 01 Jan 2026 00:00:00 GMT\r\n" + rng.choice((
        b"Content-Length: %d\r\n\r\n%s" % (len(body), body), b"\r\n" + body,
        b"Transfer-Encoding: chunked\r\n\r\n%s0\r\nTrailer: x\r\n\r\n" % chunks))


def fetch(rng, is_cursor, response):
    transport = grizzlydb.Transport("http://127.0.0.1:1", "token", timeout=1e-6, network=CannedNetwork(rng, response))
    db = grizzlydb.connect(transport=transport, isolation_level=None, detect_types=grizzlydb.PARSE_DECLTYPES)
    return db.execute("SELECT 1" if is_cursor else "DELETE FROM t RETURNING *").fetchall()


@scenario(start=False, no_asan=NO_PROGRAMS)
def a_damaged_response_gives_a_database_error(_):
    rng = random.Random(SEED)
    for _ in range(3000):
        is_cursor = rng.random() < 0.5
        response = framed(rng, body_of(is_cursor, rng.random() < 0.5))
        assert fetch(rng, is_cursor, response) == ROWS
        at = rng.randrange(len(response))
        is_truncated = rng.random() < 0.2
        damaged = response[:at] + (b"" if is_truncated else rng.choice((b"", b"\n", b"0", rng.randbytes(1))) +
                                   response[at + rng.choice((1, 1, 9)):])
        try:
            rows = fetch(rng, is_cursor, damaged)
        except grizzlydb.Error:
            continue
        assert rows == ROWS or not is_truncated, (SEED, damaged)


@scenario(start=False, no_asan=NO_PROGRAMS)
def sql_is_split_and_its_parameters_are_counted_as_in_sqlite(_):
    rng = random.Random(SEED)
    local = sqlite3.connect(":memory:")
    valid = 0
    for _ in range(20000):
        sql = rng.choice(("", "SELECT ")) + rng.choice(("", " ")).join(rng.choices(SQL_PIECES, k=rng.randint(1, 8)))
        statement = grizzlydb.sql_text.parse(sql)
        parts = list(grizzlydb.sql_text.split_script(sql))
        assert "".join(parts) == sql, (SEED, sql)
        try:
            local.execute(sql, [0] * statement.parameter_count)
            valid += 1
        except sqlite3.Error as error:
            assert "number of bindings" not in str(error), (SEED, sql)
        else:
            assert all(map(sqlite3.complete_statement, parts[:-1])), (SEED, sql)
    assert valid > 700
    for piece in "'", "''", "(", "/*", ";", "[", "END;", ":1":  # Quadratic time would miss the deadline.
        for start in "RELEASE ", "WITH ", "CREATE TRIGGER ":
            assert grizzlydb.sql_text.parse(start + piece * 50000).verb
            assert list(grizzlydb.sql_text.split_script(start + piece * 50000))


def first_action(sql):
    """What SQLite's authorizer learns first, or None for a syntax error."""
    actions = []
    with contextlib.closing(sqlite3.connect(":memory:")) as local:
        local.set_authorizer(lambda *action: actions.append(action[:3]) or sqlite3.SQLITE_IGNORE)
        try:
            local.execute(sql)
        except sqlite3.Error:
            return None
    return actions[0] if actions else None


@scenario(start=False, no_asan=NO_PROGRAMS)
def transaction_control_is_recognised_as_in_sqlite(_):
    """The driver queues or replaces these statements, so the server would not report their syntax errors."""
    rng = random.Random(SEED)
    starts = ("BEGIN", "commit", "END", "ROLLBACK", "ROLLBACK TO", "SAVEPOINT", "RELEASE", "WITH a AS(SELECT 1)END")
    words = ("TRANSACTION", "TO", "SAVEPOINT", "IMMEDIATE", "select", "s1", "to_do", "é", "1", "$a", "a$", "'a''b'",
             '"TO"', "[;]", "'a", "x''")
    gaps = ("", " ", " ", " ", "/*;*/", "--'\n", "\ufeff", "\v", "\xa0")
    savepoint_kinds = {"BEGIN": "SAVEPOINT", "RELEASE": "RELEASE", "ROLLBACK": "ROLLBACK_TO"}
    seen = set()
    for _ in range(6000):
        sql = "".join(rng.choice(gaps) + word for word in (rng.choice(starts), *rng.choices(words, k=rng.randrange(4))))
        statement = grizzlydb.sql_text.parse(sql)
        _, kind, name = first_action(sql) or (None, "OTHER", None)
        assert statement.kind.name == (kind if name is None else savepoint_kinds[kind]), (SEED, sql)
        assert name is None or statement.argument == name.encode().upper().decode(), (SEED, sql)
        seen.add(statement.kind)
    assert len(seen) == 7


@scenario(start=False, no_asan=NO_PROGRAMS)
def spelling_does_not_change_what_the_driver_knows(_):
    text = grizzlydb.sql_text
    assert text.parse("\ufeffINSERT INTO t VALUES (1)").is_dml
    assert text.parse("SELECT * FROM t WHERE id=?1FOR UPDATE").lock is text.Lock.EXPLICIT
    assert text.parse("SELECT é$a, :b::c FROM host:80@t").parameter_names == (":b::c",)
    assert text.parse("PRAGMA main.user_version==1").kind is text.Kind.WRITE
    assert text.parse("PRAGMA main.[busy_timeout](1)").prefers_autocommit
    assert not text.parse("PRAGMA table_info=t").prefers_autocommit
    for value, is_on in ("+1", True), ("0x10", True), ("-1", False), ("'true';;", True), ("on; END", None), ("", None):
        for name in "foreign_keys", "case_sensitive_like":
            assert text.parse("PRAGMA %s=%s" % (name, value)).switch is is_on, value
