"""Seeded fuzzing of the Python driver's parsers. GRIZZLY_DRIVER_SEED chooses other inputs."""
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
              "TEMP", "CREATE", "TRIGGER", "EXPLAIN", "WITH", "RELEASE", "ROLLBACK TO", "\ufeff")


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


def body_of(is_cursor):
    columns = [{"name": "n", "decltype": None}, {"name": "text", "decltype": "TEXT"}]
    rows = [[{"type": "integer", "value": str(n)}, {"type": "text", "value": text}] for n, text in ROWS]
    end = {"affected_row_count": 3, "last_insert_rowid": "3"}
    if is_cursor:
        lines = [{"baton": None}, {"type": "step_begin", "step": 0, "cols": columns},
                 *({"type": "row", "row": row} for row in rows), {"type": "step_end", **end}]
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
        response = framed(rng, body_of(is_cursor))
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
    assert valid > 1000
    for piece in "'", "''", "(", "/*", ";", "[", "END;", ":1":  # Quadratic time would miss the deadline.
        for start in "RELEASE ", "WITH ", "CREATE TRIGGER ":
            assert grizzlydb.sql_text.parse(start + piece * 50000).verb
            assert list(grizzlydb.sql_text.split_script(start + piece * 50000))
