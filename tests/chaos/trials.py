"""Draws the rounds of invariants.py from a seed, and judges their history. Pure."""
import collections
import itertools
import random
import re

from findings import HARNESS_ERROR, VIOLATION
from idioms import IDIOMS, KEY_STEP, SHOP

NO_FAULT = "none"
FAULTS = (NO_FAULT, "kill", "switchover", "stall", "pause")
IDIOMS_PER_CLIENT = 2  # in each round
SQL_CLIENTS = "grizzlydb", "libsql"  # Only these can run the programs of a shop.
LOCKING_CLIENTS = *SQL_CLIENTS, "jdbc", "jdbc-proxy"  # Only these ask for all the locks that READ COMMITTED needs.
OUTCOMES = {"ok": "acknowledged", "fail": "failed", "info": "unknown"}
# A conflict or a fault explains these. Any other error means that a client's idiom does not work.
EXPECTED_ERROR = re.compile("SQLITE_BUSY|database is locked|STREAM_EXPIRED|TransactionLost|TIMEOUT|NO_QUORUM|NO_MASTER|"
                            r"STREAM_NOT_FOUND|UNIQUE constraint failed: tag|partition \d+ is not available|"
                            r"partition \d+ did not answer|SQLSTATE 40001")

# The fault is aimed at the holders of the trials in `aimed`. Those in `others` run before, during and after it.
Round = collections.namedtuple("Round", "number fault aimed others")
Trial = collections.namedtuple("Trial", "key idiom client fault")


def draw_faults(dice, kinds, count):
    """Each kind has its turn before any has a second one. The first round has no fault, and warms the clients up."""
    faults, real = [NO_FAULT], [kind for kind in kinds if kind != NO_FAULT]
    while real and len(faults) - faults.count(NO_FAULT) < count:
        faults += dice.sample(kinds, len(kinds))
    while len(faults) - faults.count(NO_FAULT) > count:
        faults.pop()
    return faults


def draw_rounds(seed, idioms, clients, faults, transaction_count, has_one_holder=False):
    """A fault is aimed at each client. The clients take the idioms in turn, so that each pair meets each fault.

    The write lock has only one holder, so `has_one_holder` aims at one trial. Most others use a shop."""
    dice, keys = random.Random("trials %d" % seed), itertools.count(KEY_STEP, KEY_STEP)
    clients = dice.sample(clients, len(clients))
    idioms = dice.sample(idioms, len(idioms))
    idioms_of = {client: [name for name in idioms if name != SHOP or client in SQL_CLIENTS] for client in clients}
    pairs = [(own[(turn + 5 * i) % len(own)], client) for turn in range(len(idioms))  # A few turns have all idioms.
             for i, (client, own) in enumerate(idioms_of.items()) if own]
    shops = [pair for pair in pairs if pair[0] == SHOP] or pairs
    cheapest = [pair for pair in shops if pair[1] == SQL_CLIENTS[0]] or shops
    sources = itertools.cycle(map(itertools.cycle, (pairs, cheapest, shops, cheapest)))
    turns = {fault: itertools.count(dice.randrange(len(idioms)), IDIOMS_PER_CLIENT) for fault in FAULTS}
    rounds, planned = [], 0
    for number, fault in enumerate(faults, 1):
        turn = next(turns[fault])
        due = {(own[(turn + i) % len(own)], client) for first, (client, own) in enumerate(idioms_of.items())
               for i in range(first, first + IDIOMS_PER_CLIENT) if own}
        aimed = [Trial(next(keys), *pair, fault) for pair in ([next(next(sources))] if has_one_holder else sorted(due))]
        planned += sum(IDIOMS[trial.idiom].transaction_count for trial in aimed)
        others = []
        while planned < transaction_count * number / len(faults):
            others.append(Trial(next(keys), *next(next(sources)), fault))
            planned += IDIOMS[others[-1].idiom].transaction_count
        rounds.append(Round(number, fault, aimed, others))
    return rounds


def ops_by_key(ops):
    found = collections.defaultdict(list)
    for op in ops:
        found[op.key].append(op)
    return found


def is_effective(ops):
    """Whether a trial has tested anything: its holder has had its locks, and a transaction was acknowledged."""
    return any("released" in op.result for op in ops) and any(op.outcome == "ok" for op in ops)


def judge(rounds, ops, rows):
    """Yields the kind, the trial and the text of each finding. `ops` and `rows` are dictionaries by key."""
    for this in rounds:
        if not any(is_effective(ops[trial.key]) for trial in this.aimed):
            yield HARNESS_ERROR, this.aimed[0], "round %d has tested nothing" % this.number
        for trial in this.aimed + this.others:
            own = ops[trial.key]
            details = "".join("\n\t%r" % op for op in own) + "\n\tfinal rows: %s" % dict(rows[trial.key])
            for text in IDIOMS[trial.idiom].check(own, rows[trial.key]):
                yield VIOLATION, trial, text + details
            for op in own:
                if op.outcome == "fail" and not EXPECTED_ERROR.search(op.result["err"]):
                    yield HARNESS_ERROR, trial, "an unexpected error: %r" % op


def counts_by(field, rounds, ops):
    """For each idiom, client or fault: its transactions by outcome, and its aimed trials that were effective."""
    counts = collections.defaultdict(collections.Counter)
    for this in rounds:
        for trial in this.aimed + this.others:
            counts[getattr(trial, field)].update(OUTCOMES[op.outcome] for op in ops[trial.key])
        for trial in this.aimed:
            counts[getattr(trial, field)]["aimed"] += is_effective(ops[trial.key])
    return counts
