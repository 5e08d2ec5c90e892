"""The sessions at PostgreSQL, in its simple query protocol.

Waiters that wake together would race. So the process of a waiting session is stopped, and they continue one at a time.
PostgreSQL's timer would choose a deadlock's victim by chance, so the cycle in pg_blocking_pids() decides instead.
"""
import collections
import os
import select
import signal
import socket
import struct

from interleavings.history import CHECK, CONFLICT, DEADLOCK, FOREIGN_KEY, LOCKED, UNIQUE, Event, Result, sorted_rows
from interleavings.interleaving import SESSIONS
from interleavings.schemas import SCHEMAS
from interleavings.statements import BEGIN, END, SAVEPOINT

POLL_S = 0.004
INT32 = struct.Struct(">i")
STARTUP = b"\0\3\0\0user\0postgres\0deadlock_timeout\0001h\0synchronous_commit\0off\0log_min_messages\0fatal\0\0"
CANCELLED = "cancelled"
ERRORS = {b"23505": UNIQUE, b"23503": FOREIGN_KEY, b"23001": FOREIGN_KEY, b"23514": CHECK, b"55P03": LOCKED,
          b"57014": CANCELLED, b"40001": CONFLICT}
UNDO_STATEMENT = "ROLLBACK TO one; RELEASE one"
# Once a page is full, PostgreSQL reuses the places of dead rows, which would change the order of its scans.
RESETS_PER_TRUNCATE = 8


def parse_row(payload):
    at = 2
    while at < len(payload):
        length, = INT32.unpack_from(payload, at)
        text = payload[at + 4:at + 4 + length].decode()
        yield None if length < 0 else int(text) if text.lstrip("-").isdigit() else text
        at += 4 + max(length, 0)


def is_in_cycle(session, blockers):
    reached = set(blockers[session])
    for _ in blockers:
        reached.update(*[blockers.get(other, ()) for other in reached])
    return session in reached


def has_savepoint(step):
    """A savepoint around the statement lets its transaction outlast an error, as in SQLite."""
    return step.transaction and step.statement.role not in (BEGIN, END, SAVEPOINT)


class Connection:
    def __init__(self, directory):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(60)
        self.socket.connect(directory + "/.s.PGSQL.5432")
        self.reader = self.socket.makefile("rb")
        self.socket.sendall(INT32.pack(4 + len(STARTUP)) + STARTUP)
        self.receive()
        (self.pid,), = self.run("SELECT pg_backend_pid()")

    def send(self, sql):
        self.socket.sendall(b"Q" + INT32.pack(5 + len(sql)) + sql.encode() + b"\0")

    def receive(self):
        rows, changes, error = [], None, None
        while True:
            tag, length = struct.unpack(">ci", self.reader.read(5))
            payload = self.reader.read(length - 4)
            if tag == b"D":
                rows.append(tuple(parse_row(payload)))
            elif tag == b"C" and payload.startswith((b"INSERT", b"UPDATE", b"DELETE")):
                changes = int(payload[:-1].split()[-1])
            elif tag == b"E":
                error = ERRORS.get(payload.partition(b"\0C")[2][:5])
                assert error, payload
            elif tag == b"Z":
                return Result(error=error) if error else Result(sorted_rows(rows), changes)

    def run(self, sql):
        self.send(sql)
        result = self.receive()
        assert not result.error, (sql, result)
        return result.rows


class PostgreSQL:
    def __init__(self, directory, schemas=SCHEMAS, level="READ COMMITTED"):
        self.monitor, self.sessions = Connection(directory), {name: Connection(directory) for name in SESSIONS}
        self.monitor.run(";".join(schema.rename(sql) for schema in schemas for sql in schema.for_postgresql()))
        self.monitor.run("PREPARE blockers(int) AS SELECT unnest(pg_blocking_pids($1))")
        for session in self.sessions.values():
            session.run("SET default_transaction_isolation = '%s'" % level)
        self.resets = collections.Counter()
        self.schema, self.locks_keys = None, True
        self.pending, self.in_transaction = {}, set()
        self.blockers = {}  # of each session, when it last waited

    def close(self):
        for name in self.pending:
            os.kill(self.sessions[name].pid, signal.SIGCONT)

    def reset(self, interleaving, locks_keys=True):
        """Unless locks_keys is true, FOR UPDATE is sent as FOR NO KEY UPDATE, which foreign keys do not notice."""
        for name in [*self.pending, *self.in_transaction.difference(self.pending)]:
            self.abort(name)
        self.schema, self.locks_keys = interleaving.schema, locks_keys
        truncate = "" if self.resets[self.schema] % RESETS_PER_TRUNCATE else "TRUNCATE account, entry; "
        self.resets[self.schema] += 1
        self.monitor.run(self.schema.rename(truncate + self.schema.refill(interleaving.contents)))

    def contents(self, name):
        """The rows that the session sees."""
        sql = "SELECT 'a', * FROM account; SELECT 'e', * FROM entry"
        rows = self.sessions[name].run(self.schema.rename(sql))
        return {table: [row[1:] for row in rows if row[0] == table.name[0]] for table in self.schema.tables}

    def start(self, step, sql):
        self.pending[step.session] = step
        sql = sql if self.locks_keys else sql.replace("FOR UPDATE", "FOR NO KEY UPDATE")
        self.sessions[step.session].send(self.schema.rename(sql))

    def is_blocked(self, name):
        pids = self.monitor.run("EXECUTE blockers(%d)" % self.sessions[name].pid)
        self.blockers[name] = {other for other, session in self.sessions.items() if (session.pid,) in pids}
        return bool(self.blockers[name])

    def settle(self, name):
        """Returns the session's result, or None once it waits."""
        session = self.sessions[name]
        while not select.select([session.socket], (), (), POLL_S)[0]:
            if self.is_blocked(name):
                os.kill(session.pid, signal.SIGSTOP)
                return None
        del self.pending[name]
        return session.receive()

    def cancel(self, name):
        if self.pending.pop(name, None):
            os.kill(self.sessions[name].pid, signal.SIGINT)
            os.kill(self.sessions[name].pid, signal.SIGCONT)
            self.sessions[name].receive()

    def abort(self, name):
        self.cancel(name)
        self.sessions[name].run("ROLLBACK")
        self.in_transaction.discard(name)

    def finish(self, step):
        result = self.settle(step.session)
        if result and result.error == CONFLICT:
            self.abort(step.session)
            return result
        if result and result.error and has_savepoint(step):
            self.sessions[step.session].run(UNDO_STATEMENT)
        if result and step.statement.role == END:
            self.in_transaction.remove(step.session)
        return result

    def execute(self, step):
        """Returns the step's result, or None if it waits."""
        sql = step.statement.sql
        if step.statement.role == BEGIN:
            sql = "BEGIN"
            self.in_transaction.add(step.session)
        self.start(step, "SAVEPOINT one; %s; RELEASE one" % sql if has_savepoint(step) else sql)
        return self.finish(step)

    def try_out(self, step):
        """Like execute(), but the step is undone, even if it waits."""
        sql, check_deferred = step.statement.sql, "SET CONSTRAINTS ALL IMMEDIATE"
        if not step.transaction:
            self.start(step, "BEGIN; %s; %s" % (sql, check_deferred))
        elif has_savepoint(step) or sql == "COMMIT":
            self.start(step, "SAVEPOINT one; " + (check_deferred if sql == "COMMIT" else sql))
        else:
            return Result()
        result = self.settle(step.session)
        self.cancel(step.session)
        self.sessions[step.session].run(UNDO_STATEMENT if step.transaction else "ROLLBACK")
        return result

    def await_waiters(self):
        raise AssertionError("all sessions wait in PostgreSQL, without a deadlock")

    def send(self, step, first=(), victims=()):
        """Woken sessions continue in the order of `first`, and then of their arrival. A deadlock aborts one of
        `victims` if that is in the cycle, and otherwise its last member."""
        responses = {step.session: self.execute(step)}
        while self.pending:
            order = [name for name in dict.fromkeys([*first, *self.pending]) if name in self.pending]
            if woken := next((name for name in order if not self.is_blocked(name)), None):
                os.kill(self.sessions[woken].pid, signal.SIGCONT)
                responses[woken] = self.finish(self.pending[woken])
                continue
            blockers = {name: self.blockers[name] for name in self.pending}
            cycle = [name for name in blockers if is_in_cycle(name, blockers)]
            if not cycle:
                break
            victim = next((name for name in cycle if name in victims), cycle[-1])
            self.abort(victim)
            responses[victim] = Result(error=DEADLOCK)
        return Event(step, {name: result for name, result in responses.items() if result},
                     Result(error=DEADLOCK) in responses.values())
