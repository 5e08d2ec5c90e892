"""Clients that lock rows, and the checks that a lock has one holder and that no job is committed twice.

A client has surely held a lock from the response that granted it until it sent a later statement that succeeded. Two
such spans never overlap. That also holds across terms: a stream ends with its master, and a driver's replay must fail
if another client has had the lock. In a group, a stream outlasts the failover of another partition, so only the spans
of committed transactions count.
"""
import collections
import itertools
import time

import transactions
import workloads

MUTEXES, OPEN_JOBS = 3, 4
ORDINARY, PARTITIONED = "lock", "partitioned_lock"  # the prefixes of the tables
QUEUE_IDS = 10 ** 9  # The ids of a queue's jobs follow its number.
QUEUES = {ORDINARY: [0], PARTITIONED: [QUEUE_IDS, 2 * QUEUE_IDS, 3 * QUEUE_IDS]}
LEASE_MS = 3 * transactions.TURN_MS  # ends a lock whose response was lost
CLAUSES = "FOR UPDATE", "FOR UPDATE", "FOR UPDATE NOWAIT", "FOR UPDATE SKIP LOCKED"
COMPARISONS = "=", "=", ">="  # In a group, a range needs all partitions.
NEXT_JOB = "SELECT id, 0 FROM %s_job WHERE queue %s ? AND is_done = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
WRITE = "UPDATE %s_mutex SET version = version + 1 WHERE id = ? RETURNING version"

Use = collections.namedtuple("Use", "number prefix key")  # an operation, its tables and its mutex
Hold = collections.namedtuple("Hold", "row start end version sql")
Write = collections.namedtuple("Write", "row end version")  # committed


def check_holders(holds):
    found, latest = [], {}
    for hold in sorted(holds):
        before = latest.get(hold.row)
        if before is not None and hold.start < before.end:
            found.append("two clients held one lock: %s and %s" % (before, hold))
        if before is None or hold.end > before.end:
            latest[hold.row] = hold
    return found


def check_writers(holds, writes):
    """A holder has seen every write that was acknowledged before its span ended."""
    found, newest = [], {}
    for event in sorted([*holds, *writes], key=lambda event: event.end):
        write = newest.get(event.row)
        if isinstance(event, Write):
            if write is None or event.version > write.version:
                newest[event.row] = event
        elif write is not None and write.version > event.version:
            found.append("a write has passed a lock: %s and %s" % (write, event))
    return found


def check_jobs(acknowledged, stored):
    """Both list a job's id for each of its runs."""
    counts = collections.Counter(acknowledged) | collections.Counter(stored)
    return (["job %d was committed %d times" % pair for pair in counts.items() if pair[1] > 1] +
            ["the run of job %d is lost" % job for job in set(acknowledged) - set(stored)])


class Locks(workloads.Workload):
    name, workers = "locks", 8
    final_queries = ["SELECT job FROM lock_run"]

    def __init__(self, seed, is_group=False):
        super().__init__(seed)
        self.is_group, self.prefixes = is_group, [ORDINARY, PARTITIONED] if is_group else [ORDINARY]
        self.numbers = itertools.count()
        self.holds = {}  # by the transaction's number

    def tables(self):
        yield "CREATE TABLE lock_run(job INTEGER NOT NULL)"
        for prefix in self.prefixes:
            yield "CREATE TABLE %s_mutex(id INTEGER PRIMARY KEY, version INTEGER NOT NULL)" % prefix
            yield "CREATE TABLE %s_job(queue INT, id INT, is_done INT, PRIMARY KEY(queue, id)) WITHOUT ROWID" % prefix
            if prefix == PARTITIONED:
                yield "ALTER TABLE %s_mutex PARTITION BY (id)" % prefix
                yield "ALTER TABLE %s_job PARTITION BY (queue)" % prefix
            yield "INSERT INTO %s_mutex SELECT value, 0 FROM generate_series(1, %d)" % (prefix, MUTEXES)
            for queue in QUEUES[prefix]:
                yield "INSERT INTO %s_job SELECT %d, value, 0 FROM generate_series(%d, %d)" % (
                    prefix, queue, queue + 1, queue + OPEN_JOBS)

    def make(self, worker):
        dice = worker.dice
        use = Use(next(self.numbers), dice.choice(self.prefixes), dice.randint(1, MUTEXES))
        if dice.random() < 0.1:
            return workloads.Request("bump", None, use, {"sql": WRITE % use.prefix, "params": [use.key]},
                                     lambda _, result: result["rows"][0][0])
        f, steps = dice.choices([("bump", self.write), ("mutex", self.use_mutex), ("job", self.run_job)], (1, 5, 3))[0]
        return workloads.Transaction(f, use, "BEGIN", lambda execute: steps(execute, dice, use),
                                     url=transactions.PARALLEL, lease_ms=LEASE_MS * worker.run_state.slow)

    def hold(self, execute, dice, use, table, sql, *args):
        """Returns the ids of the locked rows. A few holders outlast the wait for an ordinary claim."""
        rows = execute(sql, *args)
        start = time.monotonic()
        time.sleep(1.5 * transactions.TURN_MS / 1000 if dice.random() < 0.02 else dice.uniform(0, 0.02))
        end = time.monotonic()
        execute("SELECT 1")
        self.holds.setdefault(use.number, []).extend(
            [Hold((use.prefix, table, key), start, end, version, sql) for key, version in rows])
        return [key for key, _ in rows]

    def write(self, execute, _dice, use):
        return execute(WRITE % use.prefix, use.key)[0][0]

    def lock_mutexes(self, execute, dice, use):
        comparison = dice.choice(COMPARISONS)
        sql = "SELECT id, version FROM %s_mutex WHERE id %s ? %s" % (use.prefix, comparison, dice.choice(CLAUSES))
        return self.hold(execute, dice, use, "mutex", sql, use.key)

    def use_mutex(self, execute, dice, use):
        """Returns the row's new version, if it writes. Some lock another row first, which can deadlock."""
        if dice.random() < 0.2:
            self.lock_mutexes(execute, dice, Use(use.number, dice.choice(self.prefixes), dice.randint(1, MUTEXES)))
        is_locked = use.key in self.lock_mutexes(execute, dice, use)
        return self.write(execute, dice, use) if is_locked and dice.random() < 0.3 else None

    def run_job(self, execute, dice, use):
        sql = NEXT_JOB % (use.prefix, dice.choice(COMPARISONS))
        jobs = self.hold(execute, dice, use, "job", sql, dice.choice(QUEUES[use.prefix]))
        for job in jobs:
            queue = job - job % QUEUE_IDS
            execute("INSERT INTO lock_run VALUES (?)", job)
            execute("UPDATE %s_job SET is_done = 1 WHERE queue = ? AND id = ?" % use.prefix, queue, job)
            execute("INSERT OR IGNORE INTO %s_job VALUES (?, ?, 0)" % use.prefix, queue, job + OPEN_JOBS)
        return jobs

    def final(self, worker):
        """The final query reads all that the check needs."""

    def check_without_rows(self, ops):
        committed = {Use._make(op.value): op for op in ops if op.f in ("bump", "mutex", "job") and op.outcome == "ok"}
        writes = [Write((use.prefix, "mutex", use.key), op.end, op.seen) for use, op in committed.items()
                  if op.f != "job" and op.seen is not None]
        numbers = [use.number for use in committed] if self.is_group else list(self.holds)
        holds = [hold for number in numbers for hold in self.holds.get(number, [])]
        print("\tlocks: %d held, beside %d writes" % (len(holds), len(writes)))
        return check_holders(holds) + check_writers(holds, writes)

    def check(self, ops, rows):
        acknowledged = [job for op in ops if op.f == "job" and op.outcome == "ok" for job in op.seen]
        return self.check_without_rows(ops) + check_jobs(acknowledged, [job for job, in rows])
