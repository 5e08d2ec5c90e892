"""The names under which differences from PostgreSQL are counted. Only those in LISTED pass the test."""
import collections

PASSED_CLAIM = "SQLITE_BUSY after the claim of a write's read was passed"
CLAIM_WAIT = "a wait because one write changes what another has read"
RUNS_AGAIN = "a statement that has waited runs again as a whole"
LOCKS_AGAIN = "a statement that has waited has only the locks of its last run"
KEPT_LOCK = "ROLLBACK TO releases no lock"
SURVIVED_ERROR = "a statement's error aborts no transaction"
NO_SHARED_LOCK = "FOR UPDATE and the writes of child rows do not delay each other"
WAKE_ORDER = "woken sessions continue in another order that PostgreSQL also allows"
ROW_ORDER = "a waiting statement keeps the rows that come earlier in SQLite's order"
EARLY_TRIGGER = "SQLite runs a row's trigger before a later row fails"
SECOND_CHECK = "PostgreSQL checks an unchanged foreign key again at the second write of its row"
QUEUE_WAIT = "a wait for a free row that a waiting statement has not reached"
QUEUE_REFUSAL = "NOWAIT fails for a free row that a waiting statement has not reached"
EARLY_VIOLATION = "not reached: a statement violates a constraint in one system while it waits in the other"

LISTED = (PASSED_CLAIM, CLAIM_WAIT, RUNS_AGAIN, LOCKS_AGAIN, KEPT_LOCK, SURVIVED_ERROR, NO_SHARED_LOCK, WAKE_ORDER,
          ROW_ORDER, EARLY_TRIGGER, SECOND_CHECK)

# `at` is an index into the history, and `expected` is PostgreSQL's Result for the session, or None if it waits.
Difference = collections.namedtuple("Difference", "name at session expected")

EXTRA_WAIT, MISSING_WAIT = ": waits, but in PostgreSQL: ", ", but in PostgreSQL: waits"
ANOTHER_OUTCOME = ", and its result or a stored row differs"


def is_only_a_wait(name):
    """Whether an unlisted difference leaves all results and stored rows as they are in PostgreSQL."""
    return name in (QUEUE_WAIT, EARLY_VIOLATION) or EXTRA_WAIT in name or name.endswith(MISSING_WAIT)


def describe(statement, actual, expected):
    """Names a difference that has no known cause."""
    ours, theirs = ("waits" if result is None else result.error or "succeeds" for result in (actual, expected))
    subject = statement.kind if statement.kind in ("COMMIT", "stored rows") else statement.role
    return "%s: %s" % (subject, "another result" if ours == theirs else "%s, but in PostgreSQL: %s" % (ours, theirs))
