"""Runs each statement of a history in PostgreSQL at the moment at which it ended in Grizzly.

So PostgreSQL too runs a statement again as a whole after a wait, and the comparison continues after a listed
difference. A statement that has ended must give the same result, without waiting. One that still waits is tried out
after each event. It must wait in PostgreSQL too, unless the footprints show a listed cause.
"""
import collections
import functools
import itertools

from interleavings.differences import (CLAIM_WAIT, EARLY_TRIGGER, EARLY_VIOLATION, KEPT_LOCK, PASSED_CLAIM,
                                       QUEUE_REFUSAL, QUEUE_WAIT, ROW_ORDER, SECOND_CHECK, Difference, describe)
from interleavings.footprints import Footprint, combined, search, up_to_first_of
from interleavings.history import CONFLICT, DEADLOCK, LOCKED, UNIQUE, VIOLATIONS
from interleavings.interleaving import ROLLBACK_TO, SET_SAVEPOINT
from interleavings.postgresql import is_in_cycle
from interleavings.schemas import equals
from interleavings.statements import END, LOCK, WRITE

HELD_LOCK = "a lock that PostgreSQL has too"


class Unexplained(Exception):
    """The servers' states may differ from here on."""


class Execution:
    """A write or FOR UPDATE, with the rows that its session saw before it. Few need their footprint."""

    def __init__(self, tracer, statement, contents, result):
        self.tracer, self.statement, self.contents = tracer, statement, contents
        self.is_undone = False
        self.picks = result.rows if result and not result.error and "SKIP LOCKED" in statement.sql else None

    @functools.cached_property
    def footprint(self):
        return self.tracer.footprint(self.statement, self.contents, self.picks)


def footprint_of(executions):
    return combined(execution.footprint for execution in executions)


class Transaction:
    def __init__(self):
        self.executions, self.savepoint = [], 0
        self.overtaken = []  # pairs of lists of executions: those that another has committed, and its own before that
        self.has_seen_deadlock = False

    def footprint(self, is_undone):
        return footprint_of(execution for execution in self.executions if execution.is_undone == is_undone)


def without_rows(step, locks):
    """Adds a condition to a statement with SKIP LOCKED."""
    head, _, tail = step.statement.sql.rpartition("WHERE ")
    tests = "".join("NOT (%s) AND " % equals(table.key, key) for table, key in locks)
    return step._replace(statement=step.statement._replace(sql=head + "WHERE " + tests + tail))


class GuidedRun:
    def __init__(self, postgresql, tracer, passes_extra_waits):
        self.postgresql, self.tracer, self.passes_extra_waits = postgresql, tracer, passes_extra_waits
        self.transactions = collections.defaultdict(Transaction)
        self.waiting = {}  # the step of each session
        self.wanted = collections.defaultdict(list)  # the executions of those steps that were tried out
        self.awaited = collections.defaultdict(set)  # the transactions for which they then waited
        self.at, self.differences = 0, []

    def run(self, interleaving, history, orders):
        """`orders` has the order of each event's responses. Afterwards `at` is the number of explained events."""
        self.postgresql.reset(interleaving, locks_keys=False)
        for event, order in zip(history, orders):
            self.waiting[event.step.session] = event.step
            for transaction in self.transactions.values():
                transaction.has_seen_deadlock |= event.has_deadlock
            try:
                for session in order:
                    self.check_response(self.waiting[session], event.responses[session])
                    del self.waiting[session]
                    self.wanted.pop(session, None)
                    self.awaited.pop(session, None)
                for step, expected in [(step, self.try_out(step)) for step in self.waiting.values()]:
                    if expected:
                        self.check_wait(step, expected)
            except Unexplained:
                break
            self.at += 1
        return self

    def note(self, name, step, expected):
        self.differences.append(Difference(name, self.at, step.session, expected))

    def fail(self, step, actual, expected):
        self.note(describe(step.statement, actual, expected), step, expected)
        raise Unexplained

    def others(self, step):
        return {session: t for session, t in self.transactions.items() if session != step.session}

    def executions(self, step, result):
        if step.statement.role not in (WRITE, LOCK):
            return []
        return [Execution(self.tracer, step.statement, self.postgresql.contents(step.session), result)]

    # -- waits

    def try_out(self, step):
        expected = self.postgresql.try_out(step)
        for blocker in () if expected else self.postgresql.blockers[step.session]:
            self.awaited[step.session].add(self.transactions[blocker])
        self.wanted[step.session] += self.executions(step, expected)
        return expected

    def wanted_footprint(self, step):
        if step.statement.sql == "COMMIT":
            return self.transactions[step.session].footprint(is_undone=False)._replace(reads=(), locks=())
        return footprint_of(self.wanted[step.session])

    def reached_footprint(self, step):
        held = footprint_of(execution for other in self.others(step).values() for execution in other.executions)
        return combined(up_to_first_of(held.locks, e.footprint, e.contents) for e in self.wanted[step.session])

    def has_undone_child(self, step, other):
        """Whether the session has written and undone a child of a parent that the other has removed."""
        parents = self.transactions[step.session].footprint(is_undone=True).parents
        return self.tracer.changes_reads(footprint_of(other.executions), Footprint(reads=parents))

    def causes_of_wait(self, step):
        """Yields each cause, with the session that it makes the step wait for."""
        wanted = self.wanted_footprint(step)
        for session, transaction in self.others(step).items():
            if self.tracer.have_conflicting_locks(wanted, transaction.footprint(is_undone=False)):
                yield HELD_LOCK, session
            if self.tracer.have_conflicting_locks(wanted, transaction.footprint(is_undone=True)):
                yield KEPT_LOCK, session
            if step.statement.sql == "COMMIT" and self.has_undone_child(step, transaction):
                yield KEPT_LOCK, session
            if self.tracer.have_conflicting_claims(wanted, footprint_of(transaction.executions)):
                yield CLAIM_WAIT, session
        for earlier in itertools.takewhile(lambda other: other is not step, self.waiting.values()):
            if self.tracer.have_conflicting_locks(wanted, self.wanted_footprint(earlier)):
                yield QUEUE_WAIT, earlier.session
            if self.tracer.have_conflicting_locks(wanted, self.reached_footprint(earlier)):
                yield ROW_ORDER, earlier.session
            if self.tracer.have_conflicting_claims(wanted, self.wanted_footprint(earlier)):
                yield CLAIM_WAIT, earlier.session

    def explain_wait(self, step, actual, expected, possible_causes):
        causes = {cause for cause, _ in self.causes_of_wait(step)}
        cause = next((cause for cause in possible_causes if cause in causes), None)
        if not cause and not actual and expected.error in VIOLATIONS:
            cause = EARLY_VIOLATION
        if not cause and not actual and self.passes_extra_waits:
            cause = describe(step.statement, actual, expected)
        if not cause:
            self.fail(step, actual, expected)
        self.note(QUEUE_REFUSAL if actual and cause == QUEUE_WAIT else cause, step, expected)

    def check_wait(self, step, expected):
        """The step would not wait in PostgreSQL if it began now. But one that has begun to wait there stays behind
        its blocker, and then behind the row's next holder, even if the row no longer matches."""
        others = self.others(step).values()
        held = set(combined(other.footprint(is_undone=False) for other in others).locks)
        locked_tables = {table.name for table, _ in held.intersection(self.reached_footprint(step).locks)}
        if self.awaited[step.session].intersection(others) or (locked_tables and self.awaited[step.session]):
            return
        if expected.error == UNIQUE and "INSERT INTO entry" in step.statement.sql and "account" in locked_tables:
            self.note(EARLY_TRIGGER, step, expected)
        else:
            self.explain_wait(step, None, expected, (KEPT_LOCK, CLAIM_WAIT, ROW_ORDER, QUEUE_WAIT))

    def blockers(self, causes):
        """PostgreSQL names only the holder of the first row that a statement waits for; the footprints add the rest."""
        found = {}
        for session, step in self.waiting.items():
            found[session] = set() if self.try_out(step) else set(self.postgresql.blockers[session])
            found[session].update(other for cause, other in self.causes_of_wait(step) if cause in causes)
        return found

    # -- responses

    def check_response(self, step, actual):
        if actual.error in (DEADLOCK, CONFLICT):
            (self.check_deadlock if actual.error == DEADLOCK else self.check_conflict)(step, actual)
            self.postgresql.abort(step.session)
            self.transactions.pop(step.session, None)
        elif actual.error == LOCKED:
            expected = self.try_out(step)
            if expected != actual:
                self.explain_wait(step, actual, expected, (KEPT_LOCK, ROW_ORDER, QUEUE_WAIT))
        elif actual.error in VIOLATIONS and step.statement.role == WRITE and not self.postgresql.try_out(step):
            self.note(EARLY_VIOLATION, step, None)
        else:
            executions = [] if actual.error else self.executions(step, actual)
            expected = self.postgresql.execute(self.skip_kept_locks(step, actual))
            if not expected and step.statement.sql == "COMMIT" and self.checks_parent_again(step):
                self.note(SECOND_CHECK, step, None)
                raise Unexplained
            if expected != actual:
                self.fail(step, actual, expected)
            self.track(step, actual, executions)

    def checks_parent_again(self, step):
        """Whether the session has written a child twice, whose parent another session has removed."""
        account, entry = self.tracer.schema.tables
        changes = [c for c in self.transactions[step.session].footprint(is_undone=False).changes if c.table is entry]
        parents = [search(account, account.key, later.values(later.new, entry.extra))
                   for earlier, later in itertools.combinations(changes, 2)
                   if earlier.new and later.new and later.old == earlier.new]
        return any(self.tracer.changes_reads(other.footprint(is_undone=False), Footprint(reads=parents))
                   for other in self.others(step).values())

    def check_deadlock(self, step, actual):
        if is_in_cycle(step.session, self.blockers([HELD_LOCK])):
            return
        if not is_in_cycle(step.session, self.blockers([HELD_LOCK, KEPT_LOCK])):
            self.fail(step, actual, self.try_out(step))
        self.note(KEPT_LOCK, step, self.try_out(step))

    def check_conflict(self, step, actual):
        """No wait times out in this test, so only a deadlock lets a write pass a claim."""
        transaction, expected = self.transactions[step.session], self.try_out(step)
        is_outdated = any(self.tracer.changes_reads(footprint_of(theirs), footprint_of(own))
                          for theirs, own in transaction.overtaken)
        if not (is_outdated and transaction.has_seen_deadlock):
            self.fail(step, actual, expected)
        self.note(PASSED_CLAIM, step, expected)

    def skip_kept_locks(self, step, actual):
        """Returns the step for PostgreSQL, in which SKIP LOCKED also skips the locks of undone statements."""
        if "SKIP LOCKED" not in step.statement.sql or (expected := self.postgresql.try_out(step)) == actual:
            return step
        kept = {lock for other in self.others(step).values() for lock in other.footprint(is_undone=True).locks}
        queued = {lock for other in self.waiting.values() if other is not step
                  for lock in self.reached_footprint(other).locks}
        for name, locks in ((KEPT_LOCK, kept), (ROW_ORDER, kept | queued)):
            narrowed = without_rows(step, [lock for lock in locks if lock[0] in step.statement.locked_tables])
            if self.postgresql.try_out(narrowed) == actual:
                self.note(name, step, expected)
                return narrowed
        return step

    def track(self, step, result, executions):
        transaction, sql = self.transactions[step.session], step.statement.sql
        transaction.executions += executions
        if sql == SET_SAVEPOINT:
            transaction.savepoint = len(transaction.executions)
        elif sql == ROLLBACK_TO:
            for awaited in self.awaited.values():
                awaited.discard(transaction)
            for execution in transaction.executions[transaction.savepoint:]:
                execution.is_undone = True
        elif step.statement.role == END or not step.transaction:
            del self.transactions[step.session]
            if sql != "ROLLBACK" and not result.error:
                committed = [execution for execution in transaction.executions if not execution.is_undone]
                for other in self.transactions.values():
                    other.overtaken.append((committed, list(other.executions)))
