"""The sessions at Grizzly. They use plain sockets, because http.client would take more time than the server."""
import json
import re
import select
import time

from interleavings.history import (ABORTS, CHECK, CONFLICT, DEADLOCK, FOREIGN_KEY, LOCKED, LOST, TIMEOUT, UNIQUE,
                                   Event, Result, sorted_rows)
from interleavings.interleaving import SESSIONS
from interleavings.schemas import SCHEMAS
from interleavings.statements import WRITE
from support import hrana
from support.claims import PATIENT
from support.cluster import MissedDeadline

SETTINGS = {"query": PATIENT, "http": {"idle_timeout_ms": 3600000}}
POLL_S = 0.008  # Asking for the waiters costs as much as several statements.
ERRORS = {"SQLITE_CONSTRAINT_PRIMARYKEY": UNIQUE, "SQLITE_CONSTRAINT_UNIQUE": UNIQUE, "SQLITE_CONSTRAINT_CHECK": CHECK,
          "SQLITE_CONSTRAINT_FOREIGNKEY": FOREIGN_KEY,
          "SQLITE_CONSTRAINT_TRIGGER": FOREIGN_KEY}  # SQLite implements RESTRICT as a trigger.


def error_name(error):
    if error["code"] == "SQLITE_BUSY":
        return {"locked": LOCKED, "deadlock": DEADLOCK}.get(error.get("reason"), CONFLICT)
    if error["code"] in ("STREAM_EXPIRED", "SQLITE_ABORT", "TIMEOUT"):
        return TIMEOUT if error["code"] == "TIMEOUT" else LOST
    return ERRORS.get(error.get("extended_code"), "%(code)s: %(message)s" % error)


class Connection:
    def __init__(self, c):
        self.socket, self.token = c.client(timeout_s=30).open_socket(), c.token
        self.fileno = self.socket.fileno

    def send(self, target, body="", headers=""):
        self.socket.sendall(f"{target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.token}\r\n"
                            f"{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def receive(self):
        is_ok, body = self.receive_any()
        assert is_ok, body
        return body

    def receive_any(self):
        """Returns whether the status is 200, and the body."""
        data = b""
        while more := self.socket.recv(1 << 16):
            data += more
            head, separator, body = data.partition(b"\r\n\r\n")
            length = re.search(rb"Content-Length: (\d+)", head)
            if separator and (len(body) == int(length[1]) if length else body.endswith(b"\r\n0\r\n\r\n")):
                body = body if length else b"".join(body.split(b"\r\n")[1::2])  # JSON has no CR.
                return head.startswith(b"HTTP/1.1 200"), body.decode()
        raise ConnectionError("Grizzly has closed the connection")


class Session(Connection):
    def __init__(self, c, path):
        super().__init__(c)
        self.path, self.baton = path, None

    def send_pipeline(self, *requests, headers=""):
        self.send("POST %sv3/pipeline" % self.path, json.dumps({"baton": self.baton, "requests": requests}), headers)

    def receive_pipeline(self):
        is_ok, body = self.receive_any()
        response = json.loads(body)
        self.baton = response.get("baton")
        return response["results"][0] if is_ok else {"error": response | {"code": "HTTP " + response["code"]}}

    def ask(self, *requests):
        self.send_pipeline(*requests)
        return self.receive_pipeline()

    def finish(self, statement):
        response = self.receive_pipeline()
        if "error" not in response:
            result = response["response"]["result"]
            key = getattr(statement, "table", None) and result["last_insert_rowid"]
            return Result(sorted_rows(hrana.rows_of(result)),
                          result["affected_row_count"] if statement.role == WRITE else None, key=key and int(key))
        error = error_name(response["error"])
        if error in ABORTS or statement.sql == "COMMIT":  # A failed COMMIT may leave the transaction open.
            self.ask(hrana.execute("ROLLBACK"))
        return Result(error=error)


class Grizzly:
    def __init__(self, c, path):
        c.ok(";".join(schema.rename(sql) for schema in SCHEMAS for sql in schema.for_sqlite()))
        self.monitor, self.sessions = Connection(c), {name: Session(c, path) for name in SESSIONS}
        self.patience_s = 10 * c.ctx.patience
        self.schema, self.pending, self.deadlocks = None, {}, 0

    def reset(self, interleaving):
        self.schema = interleaving.schema
        self.monitor.send("POST /query",
                          json.dumps({"sql": self.schema.rename(self.schema.refill(interleaving.contents))}))
        self.monitor.receive()

    def count_waiters(self):
        """SHOW QUERIES still lists a woken request as waiting until a thread runs it, but this gauge is exact."""
        self.monitor.send("GET /metrics")
        values = dict(re.findall(r"\ngrizzly_claim_(\w+)\S* (\d+)", self.monitor.receive()))
        self.deadlocks = int(values["deadlocks_total"])
        return int(values["waiters"])

    def send(self, step):
        session, had_waiters, deadlocks_before = self.sessions[step.session], bool(self.pending), self.deadlocks
        session.send_pipeline(hrana.execute(self.schema.rename(step.statement.sql)))
        self.pending[session] = step
        responses, deadline = {}, time.monotonic() + self.patience_s
        while True:
            for ready in select.select(self.pending, (), (), POLL_S)[0]:
                ended = self.pending.pop(ready)
                responses[ended.session] = ready.finish(ended.statement)
            if not (self.pending or had_waiters) or self.count_waiters() == len(self.pending):
                return Event(step, responses, self.deadlocks > deadlocks_before)
            if time.monotonic() > deadline:
                raise MissedDeadline("a request neither ends nor waits for rows")

    def await_waiters(self):
        raise AssertionError("all sessions wait, and Grizzly has not found the deadlock")
