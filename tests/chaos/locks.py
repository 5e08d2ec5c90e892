"""Clients that lock rows, and the checks that a lock has one holder and that no job is committed twice.

A client has surely held a lock from the response that granted it until it sent a later statement that succeeded. Two
such spans never overlap. That also holds across terms: a stream ends with its master, and a driver's replay must fail
if another client has had the lock.
"""
import collections
import time

import transactions
import workloads

MUTEXES, OPEN_JOBS = 3, 4
LEASE_MS = 3 * transactions.TURN_MS  # ends a lock whose response was lost
CLAUSES = "FOR UPDATE", "FOR UPDATE", "FOR UPDATE NOWAIT", "FOR UPDATE SKIP LOCKED"
NEXT_JOB = "SELECT id, 0 FROM lock_job WHERE is_done = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
WRITE = "UPDATE lock_mutex SET version = version + 1 WHERE id = ? RETURNING version"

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

    def __init__(self, seed):
        super().__init__(seed)
        self.holds = []

    def tables(self):
        return ["CREATE TABLE lock_mutex(id INTEGER PRIMARY KEY, version INTEGER NOT NULL)",
                "CREATE TABLE lock_job(id INTEGER PRIMARY KEY, is_done INTEGER NOT NULL)",
                "CREATE TABLE lock_run(job INTEGER NOT NULL)",
                "INSERT INTO lock_mutex SELECT value, 0 FROM generate_series(1, %d)" % MUTEXES,
                "INSERT INTO lock_job SELECT value, 0 FROM generate_series(1, %d)" % OPEN_JOBS]

    def make(self, worker):
        dice = worker.dice
        key = dice.randint(1, MUTEXES)
        if dice.random() < 0.1:
            return workloads.Request("bump", None, key, {"sql": WRITE, "params": [key]},
                                     lambda _, result: result["rows"][0][0])
        f, steps = dice.choices([("bump", self.write), ("mutex", self.use_mutex), ("job", self.run_job)], (1, 5, 3))[0]
        return workloads.Transaction(f, key, "BEGIN", lambda execute: steps(execute, dice, key),
                                     url=transactions.PARALLEL, lease_ms=LEASE_MS * worker.run_state.slow)

    def hold(self, execute, dice, table, sql, *args):
        """Returns the ids of the locked rows. A few holders outlast the wait for an ordinary claim."""
        rows = execute(sql, *args)
        start = time.monotonic()
        time.sleep(1.5 * transactions.TURN_MS / 1000 if dice.random() < 0.02 else dice.uniform(0, 0.02))
        end = time.monotonic()
        execute("SELECT 1")
        self.holds.extend([Hold((table, key), start, end, version, sql) for key, version in rows])
        return [key for key, _ in rows]

    def write(self, execute, _dice, key):
        return execute(WRITE, key)[0][0]

    def use_mutex(self, execute, dice, key):
        """Returns the row's new version, if it writes."""
        comparison = dice.choice(("=", "=", ">="))
        sql = "SELECT id, version FROM lock_mutex WHERE id %s ? %s" % (comparison, dice.choice(CLAUSES))
        is_locked = key in self.hold(execute, dice, "mutex", sql, key)
        return self.write(execute, dice, key) if is_locked and dice.random() < 0.3 else None

    def run_job(self, execute, dice, _key):
        jobs = self.hold(execute, dice, "job", NEXT_JOB)
        for job in jobs:
            execute("INSERT INTO lock_run VALUES (?)", job)
            execute("UPDATE lock_job SET is_done = 1 WHERE id = ?", job)
            execute("INSERT OR IGNORE INTO lock_job VALUES (?, 0)", job + OPEN_JOBS)
        return jobs

    def final(self, worker):
        """The final query reads all that the check needs."""

    def check_without_rows(self, ops):
        writes = [Write(("mutex", op.value), op.end, op.seen) for op in ops
                  if op.f in ("bump", "mutex") and op.outcome == "ok" and op.seen is not None]
        print("\tlocks: %d held, beside %d writes" % (len(self.holds), len(writes)))
        return check_holders(self.holds) + check_writers(self.holds, writes)

    def check(self, ops, rows):
        acknowledged = [job for op in ops if op.f == "job" and op.outcome == "ok" for job in op.seen]
        return self.check_without_rows(ops) + check_jobs(acknowledged, [job for job, in rows])
