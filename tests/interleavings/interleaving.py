"""Draws an interleaving from a seed, and lists its smaller variants."""
import collections
import random

from interleavings.schemas import FOREIGN_KEYS, SCHEMAS
from interleavings.statements import BEGIN, END, KEY_COUNT, READ, SAVEPOINT, Grammar, Statement

SESSIONS = "ABCD"
SET_SAVEPOINT, ROLLBACK_TO, RELEASE = "SAVEPOINT s", "ROLLBACK TO s", "RELEASE s"

# `final_steps` read the stored rows. `paths` has the URL path of each session, if those differ.
Interleaving = collections.namedtuple("Interleaving", "schema contents steps final_steps paths", defaults=[None])
# `transaction` is a name that is unique in the interleaving, or None for a statement outside a transaction.
Step = collections.namedtuple("Step", "session transaction statement")


def control(role, sql):
    return Statement(role, sql.removesuffix(" s"), sql)


def draw_transaction(rng, grammar):
    body = [grammar.statement() for _ in range(rng.randint(1, 4))]
    if rng.random() < 0.2:
        first, last = sorted(rng.sample(range(len(body) + 1), 2))
        body.insert(last, control(SAVEPOINT, rng.choice((ROLLBACK_TO, ROLLBACK_TO, RELEASE))))
        body.insert(first, control(SAVEPOINT, SET_SAVEPOINT))
    begin = rng.choice(("BEGIN", "BEGIN", "BEGIN", "BEGIN DEFERRED", "SAVEPOINT t"))
    return [control(BEGIN, begin), *body, control(END, "COMMIT" if rng.random() < 0.8 else "ROLLBACK")]


def draw_session(rng, grammar, session):
    for number in range(rng.choice((1, 1, 1, 2))):
        if session != SESSIONS[0] and rng.random() < 0.25:
            yield from (Step(session, None, grammar.statement()) for _ in range(rng.randint(1, 2)))
        else:
            yield from (Step(session, session + str(number), s) for s in draw_transaction(rng, grammar))


def shuffled(rng, queues):
    turns = [queue for queue in queues for _ in queue]
    rng.shuffle(turns)
    return [queue.pop(0) for queue in turns]


def draw(seed):
    rng = random.Random(seed)
    schema = rng.choice(SCHEMAS)
    grammar = Grammar(rng, schema)
    accounts, entries = (sorted(rng.sample(range(1, KEY_COUNT + 1), KEY_COUNT - 1)) for _ in schema.tables)
    contents = {schema.account: [(*schema.key(i), grammar.number(), *schema.account_extra(rng, i)) for i in accounts],
                schema.entry: [(*schema.key(i), grammar.number(), *schema.key(rng.choice(accounts))) for i in entries]}
    queues = [list(draw_session(rng, grammar, session)) for session in SESSIONS[:rng.randint(2, len(SESSIONS))]]
    return Interleaving(schema, contents, shuffled(rng, queues), [
        Step(SESSIONS[0], None, Statement(READ, "stored rows", "SELECT * FROM " + t.name)) for t in schema.tables])


def fewer_steps(steps):
    for name in dict.fromkeys(step.transaction for step in steps):
        yield [s for s in steps if s.transaction != name]
        yield [s for s in steps if s.transaction != name or s.statement.role != SAVEPOINT]
    for step in reversed(steps):
        if step.statement.role not in (BEGIN, END, SAVEPOINT):
            yield [s for s in steps if s is not step]


def smaller(interleaving):
    schema, contents, steps, *_ = interleaving
    yield from (interleaving._replace(steps=fewer) for fewer in fewer_steps(steps) if len(fewer) < len(steps))
    if not contents:
        return
    width = len(schema.account.key)
    referenced = {row[-width:] for row in contents[schema.entry] if schema.feature in FOREIGN_KEYS}
    for table in reversed(schema.tables):
        for row in contents[table]:
            if table is schema.entry or row[:width] not in referenced:
                yield interleaving._replace(contents=contents | {table: [r for r in contents[table] if r != row]})
