"""The sessions at Grizzly. They use plain sockets, because http.client would take more time than the server."""
import json
import re
import select
import time

from interleavings.history import (ABORTS, CHECK, CONFLICT, DEADLOCK, FOREIGN_KEY, LOCKED, UNIQUE, Event, Result,
                                   sorted_rows)
from interleavings.interleaving import SESSIONS
from interleavings.schemas import SCHEMAS
from interleavings.statements import BEGIN, WRITE
from support import hrana
from support.claims import PATIENT
from support.cluster import MissedDeadline

READ_COMMITTED, PARALLEL = "/read-committed/", "/parallel/"
SETTINGS = {"query": PATIENT, "http": {"idle_timeout_ms": 3600000}}
POLL_S = 0.008  # Asking for the waiters costs as much as several statements.
ERRORS = {"SQLITE_CONSTRAINT_PRIMARYKEY": UNIQUE, "SQLITE_CONSTRAINT_UNIQUE": UNIQUE, "SQLITE_CONSTRAINT_CHECK": CHECK,
          "SQLITE_CONSTRAINT_FOREIGNKEY": FOREIGN_KEY,
          "SQLITE_CONSTRAINT_TRIGGER": FOREIGN_KEY}  # SQLite implements RESTRICT as a trigger.


def error_name(error):
    if error["code"] == "SQLITE_BUSY":
        return {"locked": LOCKED, "deadlock": DEADLOCK}.get(error.get("reason"), CONFLICT)
    return ERRORS.get(error.get("extended_code"), "%(code)s: %(message)s" % error)


class Connection:
    def __init__(self, c):
        self.socket, self.token = c.client(timeout_s=30).open_socket(), c.token
        self.fileno = self.socket.fileno

    def send(self, target, body=""):
        self.socket.sendall(f"{target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.token}\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def receive(self):
        data = b""
        while more := self.socket.recv(1 << 16):
            data += more
            head, separator, body = data.partition(b"\r\n\r\n")
            if separator and len(body) == int(re.search(rb"Content-Length: (\d+)", head)[1]):
                assert head.startswith(b"HTTP/1.1 200"), data
                return body.decode()
        raise ConnectionError("Grizzly has closed the connection")


class Session(Connection):
    def __init__(self, c, path):
        super().__init__(c)
        self.path, self.baton = path, None

    def send_pipeline(self, *requests):
        self.send("POST %sv3/pipeline" % self.path, json.dumps({"baton": self.baton, "requests": requests}))

    def receive_pipeline(self):
        response = json.loads(self.receive())
        self.baton = response["baton"]
        return response["results"][0]

    def finish(self, statement):
        response = self.receive_pipeline()
        if "error" not in response:
            result = response["response"]["result"]
            return Result(sorted_rows(hrana.rows_of(result)),
                          result["affected_row_count"] if statement.role == WRITE else None)
        error = error_name(response["error"])
        if error in ABORTS or (statement.sql == "COMMIT" and self.path == PARALLEL):  # That stays open there.
            self.send_pipeline(hrana.execute("ROLLBACK"), hrana.CLOSE)
            self.receive_pipeline()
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
        sql = step.statement.sql
        if step.statement.role == BEGIN and session.path == PARALLEL:  # SAVEPOINT would take the write lock there.
            sql = "BEGIN"
        session.send_pipeline(hrana.execute(self.schema.rename(sql)))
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
