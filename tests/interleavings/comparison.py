"""Finds the differences between a history and PostgreSQL.

PostgreSQL first gets the same steps in the same order. Only if it responds differently does guided.py look for causes.
"""
import functools
import itertools

from interleavings.differences import (ANOTHER_OUTCOME, EARLY_VIOLATION, EXTRA_WAIT, LOCKS_AGAIN, MISSING_WAIT,
                                       NO_SHARED_LOCK, RUNS_AGAIN, WAKE_ORDER, Difference, describe)
from interleavings.footprints import Tracer
from interleavings.guided import GuidedRun
from interleavings.history import DEADLOCK, record
from interleavings.interleaving import SESSIONS
from interleavings.schemas import FOREIGN_KEYS


def likely_orders(history):
    """The step that was sent ends first, and then the waiters in the order of their arrival."""
    sent_at = {}
    for at, event in enumerate(history):
        sent_at[event.step.session] = at
        yield tuple(sorted(event.responses, key=lambda session: (session != event.step.session, sent_at[session])))


def other_orders(orders, last):
    for at in range(last, -1, -1):
        for order in itertools.islice(itertools.permutations(orders[at]), 1, None):
            yield [*orders[:at], order, *orders[at + 1:]]


def results_of(session, history):
    return [event.responses[session] for event in history if session in event.responses]


def outcome(interleaving, history, session, number):
    """The result of one of the session's statements, and the stored rows."""
    return results_of(session, history)[number:number + 1], history[-len(interleaving.schema.tables):]


def first_early_violation(run):
    """A woken statement may meet its duplicate before another one locks that."""
    return next((difference.at for difference in run.differences if difference.name == EARLY_VIOLATION), run.at)


class Comparison:
    def __init__(self, postgresql):
        self.postgresql, self.tracer = postgresql, functools.cache(Tracer)

    def first_difference(self, interleaving, history, orders=None, locks_keys=True):
        self.postgresql.reset(interleaving, locks_keys)
        statements = {}
        for at, (step, actual, _) in enumerate(history):
            statements[step.session] = step.statement
            victims = [session for session, result in actual.items() if result.error == DEADLOCK]
            expected = self.postgresql.send(step, orders[at] if orders else (), victims).responses
            for session in step.session + SESSIONS:
                if actual.get(session) != expected.get(session):
                    name = describe(statements[session], actual.get(session), expected.get(session))
                    return Difference(name, at, session, expected.get(session))
        return None

    def best_guided_run(self, interleaving, history, passes_extra_waits=False):
        """The order of responses does not tell in which order the server has run the woken statements."""
        def attempt(orders):
            run = GuidedRun(self.postgresql, self.tracer(interleaving.schema), passes_extra_waits)
            return run.run(interleaving, history, orders), orders

        def improve(run, orders, measure):
            while (at := measure(run)) < len(history):
                better = next((pair for pair in map(attempt, other_orders(orders, at))
                               if measure(pair[0]) > at and pair[0].at >= run.at), None)
                if not better:
                    break
                run, orders = better
            return run, orders

        return improve(*improve(*attempt(list(likely_orders(history))), lambda run: run.at), first_early_violation)

    def cause(self, interleaving, history, orders, first):
        """The guided run has no difference here. It departs from the direct run in three ways, which are tried."""
        def vanishes(**options):
            other = self.first_difference(interleaving, history, **options)
            return not other or other.at > first.at

        if interleaving.schema.feature in FOREIGN_KEYS and vanishes(locks_keys=False):
            return NO_SHARED_LOCK
        waits = sum(event.step.session not in event.responses for event in history[:first.at + 1])
        if waits > 1 and vanishes(orders=orders):
            return WAKE_ORDER
        if not waits:
            return first.name
        is_about_locks = first.session == history[first.at].step.session and (
            not first.expected or first.expected.error or "SKIP LOCKED" in history[first.at].step.statement.sql)
        return LOCKS_AGAIN if is_about_locks else RUNS_AGAIN

    def with_consequence(self, interleaving, history, difference):
        """A guided run cannot show what PostgreSQL does after a wait of its own, so it runs the interleaving alone."""
        if difference.expected or not difference.name.endswith((MISSING_WAIT, EARLY_VIOLATION)):
            return difference
        own_history = []
        record(self.postgresql, interleaving, own_history)
        statement = difference.session, len(results_of(difference.session, history[:difference.at]))
        if outcome(interleaving, own_history, *statement) == outcome(interleaving, history, *statement):
            return difference
        return difference._replace(name=difference.name + ANOTHER_OUTCOME)

    def differences(self, interleaving, history):
        first = self.first_difference(interleaving, history)
        if not first:
            return []
        run, orders = self.best_guided_run(interleaving, history)
        if run.at < len(history) and EXTRA_WAIT in run.differences[-1].name:  # The later results count too.
            run, orders = self.best_guided_run(interleaving, history, passes_extra_waits=True)
        # Before the first difference, PostgreSQL has had the same waits, and only the end of the guided run matters.
        found = [difference for difference in run.differences if difference.at >= min(first.at, run.at)]
        if not found or found[0].at > first.at:
            found.insert(0, first._replace(name=self.cause(interleaving, history, orders, first)))
        return [self.with_consequence(interleaving, history, difference) for difference in found]
