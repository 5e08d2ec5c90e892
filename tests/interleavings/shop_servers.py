"""The servers that run the interleavings of shop.py: Grizzly, and the references themselves, whose histories the judge
must accept."""
import functools
import json
import select
import sqlite3
import time

from interleavings.grizzly import Connection, Session
from interleavings.history import CONFLICT, Event, Result, sorted_rows
from interleavings.interleaving import SESSIONS
from interleavings.judge import error_name
from interleavings.postgresql import PostgreSQL
from interleavings.shop import CLOCK, IDLE, LARGE, LAST_KEY, PARALLEL, TOO_SLOW, all_shops, creation
from interleavings.shop_interleaving import READER
from interleavings.statements import END, WRITE
from support import hrana
from support.cluster import MissedDeadline

TURN_MS = 300
SETTINGS = {"query": {"turn_ms": TURN_MS, "auto_analyze": False}, "http": {"idle_timeout_ms": 3600000}}
RESPONSE_S = 0.02


class GrizzlyShop:
    """A request that has no response after RESPONSE_S counts as waiting, and the other sessions overtake it. If it was
    only slow, the judge allows more orders than necessary."""

    def __init__(self, clusters, shops):
        clusters[0].ok(";".join(creation(shops)))
        self.monitor, self.ctx = Connection(clusters[0]), clusters[0].ctx
        self.sessions = {name: Session(clusters[i % len(clusters)], "/") for i, name in enumerate(SESSIONS + READER)}
        self.shop, self.pending = None, {}

    def reset(self, interleaving):
        self.shop = interleaving.schema
        for name, session in self.sessions.items():
            if session.baton:
                session.ask(hrana.CLOSE)
            session.path = interleaving.paths.get(name, "/")
        self.monitor.send("POST /query", json.dumps({"sql": self.shop.rename(self.shop.refill())}))
        self.monitor.receive()

    def collect(self, limit_s):
        """Returns the responses that arrive first, if any do within the limit."""
        steps = {session: self.pending.pop(session) for session in select.select(self.pending, (), (), limit_s)[0]}
        return {step.session: session.finish(step.statement) for session, step in steps.items()}

    def send(self, step):
        session, kind = self.sessions[step.session], step.statement.kind
        session.send_pipeline(hrana.execute(self.shop.rename(step.statement.sql)),
                              headers="Grizzly-Timeout-Ms: 10\r\n" * (kind == TOO_SLOW))
        self.pending[session] = step
        limit_s = {IDLE: 2 * TURN_MS / 1000, LARGE: self.ctx.patience}.get(kind, RESPONSE_S * self.ctx.slow)
        may_wake_others = kind == IDLE or step.statement.role == END
        responses, deadline = {}, time.monotonic() + limit_s
        while self.pending and (left_s := deadline - time.monotonic()) > 0:
            responses |= self.collect(left_s)
            if step.session in responses and (len(responses) > 1 or not may_wake_others):
                break
        return Event(step, responses, False)

    def await_waiters(self):
        if responses := self.collect(15 * self.ctx.patience):
            return responses
        raise MissedDeadline("all sessions wait")


class FileShop:
    """A SQLite file in WAL mode. A writer fails where it would wait."""

    def __init__(self, path):
        self.connect = functools.partial(sqlite3.connect, path, isolation_level=None, timeout=0)
        self.sessions = {READER: self.connect()}
        self.sessions[READER].executescript(";".join(["PRAGMA journal_mode = WAL", *creation(all_shops())]))
        self.shop = None

    def reset(self, interleaving):
        self.sessions |= {name: self.connect() for name in SESSIONS}
        self.shop = interleaving.schema
        self.sessions[READER].executescript(self.shop.rename(self.shop.refill()))

    def execute(self, db, statement):
        try:
            cursor = db.execute(self.shop.rename(statement.sql).removesuffix(" FOR UPDATE"))
            rows = sorted_rows(cursor.fetchall())
        except sqlite3.IntegrityError as error:
            return Result(error=error_name(str(error)))
        except sqlite3.OperationalError as error:
            assert "locked" in str(error), error
            db.rollback()
            return Result(error=CONFLICT)
        return Result(rows, cursor.rowcount if statement.role == WRITE else None,
                      key=cursor.lastrowid if statement.table else None)

    def send(self, step):
        return Event(step, {step.session: self.execute(self.sessions[step.session], step.statement)}, False)


class PostgreSQLShop(PostgreSQL):
    """A last SELECT in each INSERT's request fetches its key, as the row (NULL, key)."""

    def __init__(self, directory, kind):
        super().__init__(directory, all_shops(), "SERIALIZABLE" if kind == PARALLEL else "READ COMMITTED")
        self.sessions[READER], self.last_keys = self.monitor, {}

    def reset(self, interleaving):
        self.schema, self.last_keys = interleaving.schema, {}
        self.monitor.run(self.schema.rename(self.schema.refill()))

    def start(self, step, sql):
        sql = sql.replace(CLOCK, "(extract(epoch FROM now()) * 1000)::bigint")
        sql = sql.replace(LAST_KEY, str(self.last_keys.get(step.session, 0)))
        if table := step.statement.table:
            sequence = "%s%s_%s_seq" % (table, self.schema.suffix, "rowid" if table == "note" else "id")
            insert, release, rest = sql.partition("; RELEASE one")
            sql = "%s; SELECT NULL, currval('%s')%s%s" % (insert, sequence, release, rest)
        super().start(step, sql)

    def settle(self, name):
        if name == READER:  # Its connection is the one that asks who waits.
            del self.pending[name]
            return self.monitor.receive()
        table, result = self.pending[name].statement.table, super().settle(name)
        if not (table and result) or result.error:
            return result
        self.last_keys[name], = (row[1] for row in result.rows if row[0] is None)
        return result._replace(rows=tuple(row for row in result.rows if row[0] is not None), key=self.last_keys[name])
