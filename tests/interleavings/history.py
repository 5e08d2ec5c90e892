"""Sends an interleaving to a server, and records its history: a list of events, one for each step that was sent."""
import collections

from interleavings.interleaving import SESSIONS, Step
from interleavings.statements import READ, Statement

UNIQUE, FOREIGN_KEY, CHECK = VIOLATIONS = "unique violation", "foreign key violation", "check violation"
LOCKED, DEADLOCK, CONFLICT = "lock not available", "deadlock", "SQLITE_BUSY"
ABORTS = DEADLOCK, CONFLICT

# `responses` has a Result for each session that responded before all requests had ended or were waiting.
# `has_deadlock` is true if the server has counted one meanwhile, even one that it ended by passing a claim.
Event = collections.namedtuple("Event", "step responses has_deadlock")


class Result(collections.namedtuple("Result", "rows changes error", defaults=[(), None, None])):
    def __str__(self):
        parts = [] if self.changes is None else ["%d changed" % self.changes]
        return self.error or ", ".join(parts + list(map(str, self.rows))) or "ok"


def sorted_rows(rows):
    return tuple(sorted(rows, key=repr))


def record(server, interleaving, history):
    """The other sessions overtake a waiting one. An aborted transaction omits its remaining steps."""
    server.reset(interleaving)
    remaining, waiting = list(interleaving.steps), {}
    while remaining or waiting:
        step = next((s for s in remaining if s.session not in waiting), None)
        assert step, "all sessions wait, and the server has not found the deadlock"
        remaining.remove(step)
        waiting[step.session] = step
        history.append(Event(step, {}, False))  # This remains for the report if the server fails.
        history[-1] = server.send(step)
        for session, result in history[-1].responses.items():
            transaction = waiting.pop(session).transaction
            if transaction and result.error in ABORTS:
                remaining = [s for s in remaining if s.transaction != transaction]
    for table in interleaving.schema.tables:
        statement = Statement(READ, "stored rows", "SELECT * FROM " + table.name)
        history.append(server.send(Step(SESSIONS[0], None, statement)))


def script(interleaving, history):
    schema = interleaving.schema
    lines = [sql + ";" for sql in schema.for_sqlite() + schema.inserts(interleaving.contents)]
    for step, responses, _ in history:
        lines.append("%s: %s;  -- %s" % (step.session, step.statement.sql, responses.get(step.session, "waits")))
        lines += ["   -- %s continues: %s" % item for item in responses.items() if item[0] != step.session]
    return "\n".join(lines)
