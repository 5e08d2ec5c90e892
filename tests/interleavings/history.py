"""Sends an interleaving to a server, and records its history: a list of events, one for each step that was sent."""
import collections

UNIQUE, FOREIGN_KEY, CHECK = VIOLATIONS = "unique violation", "foreign key violation", "check violation"
LOCKED, DEADLOCK, CONFLICT = "lock not available", "deadlock", "SQLITE_BUSY"
LOST, TIMEOUT = "the transaction is lost", "TIMEOUT"
ABORTS = DEADLOCK, CONFLICT, LOST

# `responses` has a Result for each session that responded before all requests had ended or were waiting.
# `has_deadlock` is true if the server has counted one meanwhile, even one that it ended by passing a claim.
Event = collections.namedtuple("Event", "step responses has_deadlock")


class Result(collections.namedtuple("Result", "rows changes error key", defaults=[(), None, None, None])):
    """`key` is the rowid that an INSERT of shop.py has reported."""

    def __str__(self):
        parts = [] if self.changes is None else ["%d changed" % self.changes]
        parts += [] if self.key is None else ["rowid %d" % self.key]
        return self.error or ", ".join(parts + list(map(str, self.rows))) or "ok"


def sorted_rows(rows):
    return tuple(sorted(rows, key=repr))


def record(server, interleaving, history):
    """The other sessions overtake a waiting one. An aborted transaction omits its remaining steps."""
    server.reset(interleaving)
    remaining, waiting = list(interleaving.steps), {}
    while remaining or waiting:
        if step := next((s for s in remaining if s.session not in waiting), None):
            remaining.remove(step)
            waiting[step.session] = step
            history.append(Event(step, {}, False))  # This remains for the report if the server fails.
            history[-1] = server.send(step)
            responses = history[-1].responses
        else:
            responses = server.await_waiters()
            history[-1].responses.update(responses)
        for session, result in responses.items():
            transaction = waiting.pop(session).transaction
            if transaction and result.error in ABORTS:
                remaining = [s for s in remaining if s.transaction != transaction]
    for step in interleaving.final_steps:
        history.append(server.send(step))
        if not history[-1].responses:
            history[-1].responses.update(server.await_waiters())


def script(interleaving, history):
    schema = interleaving.schema
    lines = [sql + ";" for sql in schema.for_sqlite() + schema.inserts(interleaving.contents)]
    lines += ["-- %s is at %s" % pair for pair in (interleaving.paths or {}).items()]
    for step, responses, _ in history:
        lines.append("%s: %s;  -- %s" % (step.session, step.statement.sql, responses.get(step.session, "waits")))
        lines += ["   -- %s continues: %s" % item for item in responses.items() if item[0] != step.session]
    return "\n".join(lines)
