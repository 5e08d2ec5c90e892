"""Draws an interleaving of the programs of shop.py, and has judge.py judge its history. Pure."""
import random

from interleavings import judge
from interleavings.differences import Difference
from interleavings.history import ABORTS, TIMEOUT
from interleavings.interleaving import SESSIONS, Interleaving, Step, shuffled
from interleavings.shop import (DEFAULT, PARALLEL, PATHS, READ_COMMITTED, STORED_ROWS, Grammar, Statement, control,
                                kind_of)
from interleavings.statements import BEGIN, END, LOCK, READ

READER = "R"  # the session that reads the stored rows
BEGINS = {DEFAULT: ("BEGIN", "BEGIN", "BEGIN IMMEDIATE", "BEGIN IMMEDIATE", "BEGIN EXCLUSIVE", "SAVEPOINT t"),
          PARALLEL: (*["BEGIN", "BEGIN IMMEDIATE"] * 4, "BEGIN CONCURRENT", "BEGIN EXCLUSIVE", "SAVEPOINT t"),
          READ_COMMITTED: (*["BEGIN"] * 8, "SAVEPOINT t", "BEGIN IMMEDIATE")}
KIND_OF_PATH = {path: kind for kind, path in PATHS.items()}
SEEDS_PER_LARGE_COMMIT = 50


def steps_of(session, number, statements):
    transaction = session + str(number) if statements[0].role == BEGIN else None
    return [Step(session, transaction, statement) for statement in statements]


def draw_session(rng, grammar, session, kind, is_plain, shop):
    """A session with temporary objects may lose a request or its write lock before it uses them. A group keeps those
    only within a transaction."""
    def transaction(*more):
        return grammar.transaction("BEGIN" if is_plain else rng.choice(BEGINS[kind]), *more)

    parts = [grammar.statements() if session != SESSIONS[0] and rng.random() < 0.3 else transaction()
             for _ in range(rng.choice((1, 1, 2)))]
    if not is_plain and not shop.is_partitioned and rng.random() < 0.1:
        create, use, drop = grammar.temporary_objects()
        mishap = rng.choice(([], [], [grammar.time_out()], [transaction(grammar.time_out())],
                             [transaction(grammar.order(), grammar.pause())]))
        if shop.is_in_group or rng.random() < 0.2:
            parts.insert(0, transaction(create, use, drop))
        else:
            parts = [create, *mishap, *parts, rng.choice((use, transaction(use)))]
    return [step for number, part in enumerate(parts) for step in steps_of(session, number, part)]


def large_commit(rng, grammar):
    """A's snapshot moves behind B's write, so its first statement changes the row only in the replay. Then its COMMIT
    is too large for a second replay. C must see that commit."""
    begin, commit = control(BEGIN, "BEGIN"), control(END, "COMMIT")
    last = rng.choice((Statement(LOCK, "SELECT FOR UPDATE", "SELECT price FROM item WHERE id = 1 FOR UPDATE"),
                       grammar.update(1, "price = price + 1", " RETURNING price")))
    story = [("A", begin), ("A", grammar.update(1, "price = 0")),
             ("B", begin), ("B", grammar.update(1, "price = 5")), ("B", grammar.history_row(1)), ("B", commit),
             ("A", Statement(READ, "SELECT", "SELECT mark FROM history")), ("A", *grammar.large_write()),
             ("C", begin), ("C", *grammar.order()), ("A", *grammar.large_commit()),
             ("C", last), ("C", commit)]
    return [Step(session, session, statement) for session, statement in story]


def draw(seed, kind, shops, is_plain=False):
    """A plain interleaving has only what the references can run too."""
    rng = random.Random("%s %d" % (kind, seed))
    shop, grammar = rng.choice(shops), Grammar(rng)
    sessions = SESSIONS[:rng.randint(2, len(SESSIONS))]
    paths = dict.fromkeys(sessions, PATHS[kind])
    if kind == READ_COMMITTED and not is_plain and seed % SEEDS_PER_LARGE_COMMIT == 0:
        shop, steps = shops[0], large_commit(rng, grammar)
        paths = {"A": PATHS[PARALLEL], "B": PATHS[PARALLEL], "C": PATHS[kind]}
    else:
        steps = shuffled(rng, [draw_session(rng, grammar, session, kind, is_plain, shop) for session in sessions])
    return Interleaving(shop, None, steps, [Step(READER, None, statement) for statement in STORED_ROWS], paths)


def calls_of(history):
    """Yields each step with its Call. The positions in the history serve as times."""
    sent, last_keys = {}, {}
    for at, event in enumerate(history):
        sent[event.step.session] = event.step, at
        for session, result in event.responses.items():
            step, sent_at = sent[session]
            yield step, judge.Call(step.statement, result, sent_at, at + 0.5, last_keys.get(session, 0))
            if step.statement.table and not result.error:
                last_keys[session] = result.key


class Comparison:
    """A transaction that does not commit is judged too, unless it is parallel or in a group."""

    def __init__(self, is_group):
        self.judge, self.is_group = judge.Judge(), is_group

    def transactions(self, interleaving, steps_and_calls):
        groups = {}
        for step, call in steps_and_calls:
            groups.setdefault((step.session, step.transaction or call.sent), []).append(call)
        for (session, _), calls in groups.items():
            first, last = calls[0].statement, calls[-1]
            kind = kind_of(KIND_OF_PATH[interleaving.paths[session]], first.sql if first.role == BEGIN else None,
                           self.is_group)
            if not last.result.error and last.statement.sql != "ROLLBACK":
                yield judge.Transaction(session, kind, calls, judge.COMMITTED)
            elif not self.is_group and kind != PARALLEL:
                yield judge.Transaction(session, kind, calls, judge.ROLLED_BACK)

    def differences(self, interleaving, history):
        pairs = list(calls_of(history))
        for step, call in pairs:
            if call.result.error not in (None, TIMEOUT, *judge.ERRORS, *ABORTS):
                return [Difference("%s: %s" % (step.statement.kind, call.result.error), int(call.ended), step.session,
                                   "no such error")]
        count = len(STORED_ROWS)
        final = judge.final_read(READER, [call.result for _, call in pairs[-count:]], len(history))
        found = self.judge.mismatch(interleaving.schema, [*self.transactions(interleaving, pairs[:-count]), final])
        if not found:
            return []
        return [Difference(found.name, len(history) - 1, found.session,
                           "%s;  -- %s" % (found.call.statement.sql, found.expected))]
