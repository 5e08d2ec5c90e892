"""The workloads for /read-committed/ and /, whose promises the driver and the proxy must keep through their replays.

Each transaction that commits stores what it has seen under its own number, so unknown outcomes can be judged too.
"""
import collections
import itertools
import time

import transactions
import workloads

COUNTERS, ACCOUNTS, OPEN_JOBS = 2, 8, 4
INCREMENTS = ("UPDATE counter SET n = n + 1 WHERE id = ?",
              "INSERT INTO counter VALUES (?, 1) ON CONFLICT DO UPDATE SET n = n + 1")
READ_COUNTER = "SELECT n FROM counter WHERE id = ?"
NEXT_TASK = "SELECT id FROM task WHERE runs = 0 ORDER BY id LIMIT 1"
PAUSES_S = (0, 0, 0.005, 0.02)

Entry = collections.namedtuple("Entry", "number kind key value")


def check_outcomes(ops, rows):
    """An operation's value is its number, with which each of its rows begins. It has seen the rest of those rows."""
    stored = collections.defaultdict(list)
    for number, *rest in rows:
        stored[number].append(rest)
    return ["%r has stored %s" % (op, stored[op.value]) for op in ops
            if op.outcome != "info" and sorted(stored[op.value]) != sorted(op.seen or [])]


def check_sequence(what, values, last, first=1):
    counts, expected = collections.Counter(values), collections.Counter(range(first, last + 1))
    if counts == expected:
        return []
    return ["%s lack %s, and have %s too often" % (what, sorted(expected - counts), sorted(counts - expected))]


def check_entries(entries, counters, balances):
    values = collections.defaultdict(list)
    for entry in entries:
        values[entry.kind, entry.key].append(entry.value)
    found = ["job %d has the runs %s" % (key, runs) for (kind, key), runs in values.items()
             if kind == "job" and runs != [1]]
    for key, n in counters:
        found += check_sequence("the values of counter %d" % key, values["count", key], n)
    return found + ["account %d has %d, but its transfers add up to %d" % (key, n, sum(values["transfer", key]))
                    for key, n in balances if n != sum(values["transfer", key])]


class PathWorkload(workloads.Workload):
    workers, takes_connection = 8, True

    def __init__(self, seed):
        super().__init__(seed)
        self.numbers = itertools.count()
        self.wrong_reads = []

    def final(self, worker):
        """The final queries read all that the check needs."""

    def check_without_rows(self, ops):
        return list(self.wrong_reads)

    def check_stored(self, ops, rows):
        own = [op for op in ops if op.f == self.name]
        outcomes = collections.Counter(op.result.get("err", op.outcome) for op in own)
        print("\t%s: %s" % (self.name, ", ".join("%s %d" % pair for pair in outcomes.most_common())))
        return self.check_without_rows(ops) + check_outcomes(own, rows)


class ReadCommitted(PathWorkload):
    """Programs that are correct at PostgreSQL's default level, and a serializable one on the same rows."""
    name = "read_committed"
    final_queries = ["SELECT number, kind, key, value FROM ledger", "SELECT * FROM counter", "SELECT * FROM balance"]

    def __init__(self, seed):
        super().__init__(seed)
        self.acknowledged = {}  # a committed value of each counter

    def tables(self):
        yield "CREATE TABLE ledger(id INTEGER PRIMARY KEY, number, kind, key, value)"
        for table, column, count in ("counter", "n", COUNTERS), ("balance", "n", ACCOUNTS), ("task", "runs", OPEN_JOBS):
            yield "CREATE TABLE %s(id INTEGER PRIMARY KEY, %s INTEGER NOT NULL)" % (table, column)
            yield "INSERT INTO %s SELECT value, 0 FROM generate_series(1, %d)" % (table, count)

    def make(self, worker):
        dice, number = worker.dice, next(self.numbers)
        program = transactions.draw(dice, {self.count: 3, self.transfer: 3, self.run_job: 3, self.overwrite: 1})
        return workloads.Transaction(self.name, number, "BEGIN", lambda client: self.run(client, dice, number, program),
                                     url=transactions.PARALLEL if program == self.overwrite else None)

    def run(self, client, dice, number, program):
        begin = dice.choice(("BEGIN", "BEGIN IMMEDIATE"))
        acknowledged = dict(self.acknowledged) if begin == "BEGIN IMMEDIATE" else self.acknowledged

        def steps():
            entries = program(client.rows, dice, acknowledged)
            for entry in entries:
                client.rows("INSERT INTO ledger VALUES (NULL, ?, ?, ?, ?)", number, *entry)
            return entries

        committed = client.transact(begin, steps)
        self.acknowledged.update({key: n for kind, key, n in committed if kind == "count"})
        return committed

    def read_changing_rows(self, execute, dice, acknowledged):
        """A plain read sees one snapshot, with all commits that were acknowledged before it. In a serializable
        transaction, that holds only for those before its BEGIN."""
        time.sleep(dice.choice(PAUSES_S))
        key = dice.randint(1, COUNTERS)
        at_least = acknowledged.get(key, 0)
        (n, total), = execute("SELECT (%s), sum(n) FROM balance" % READ_COUNTER, key)
        if n < at_least or total != 0:
            self.wrong_reads.append("a read saw counter %d at %d after %d, and the sum %d" % (key, n, at_least, total))

    def count(self, execute, dice, acknowledged):
        key = dice.randint(1, COUNTERS)
        execute(dice.choice(INCREMENTS), key)
        (n,), = execute(READ_COUNTER, key)
        for _ in range(3):  # Only a replay that follows the read can lose the update.
            self.read_changing_rows(execute, dice, acknowledged)
        return [["count", key, n]]

    def overwrite(self, execute, dice, _):
        key = dice.randint(1, COUNTERS)
        (n,), = execute(READ_COUNTER, key)
        execute("UPDATE counter SET n = ? WHERE id = ?", n + 1, key)
        return [["count", key, n + 1]]

    def transfer(self, execute, dice, acknowledged):
        keys, amount = dice.sample(range(1, ACCOUNTS + 1), 2), dice.randint(1, 99)
        before = {key: execute("SELECT n FROM balance WHERE id = ? FOR UPDATE", key)[0][0] for key in keys}
        entries = [["transfer", keys[0], -amount], ["transfer", keys[1], amount]]
        for _, key, change in entries:
            execute("UPDATE balance SET n = ? WHERE id = ?", before[key] + change, key)
        self.read_changing_rows(execute, dice, acknowledged)
        return entries

    def run_job(self, execute, dice, acknowledged):
        if dice.random() < 0.5:
            jobs = execute(NEXT_TASK + " FOR UPDATE SKIP LOCKED")
        else:
            jobs = execute("UPDATE task SET runs = 0 WHERE id = ? AND runs = 0 RETURNING id", execute(NEXT_TASK)[0][0])
        if not jobs:
            return []
        (job,), = jobs
        self.read_changing_rows(execute, dice, acknowledged)
        execute("UPDATE task SET runs = runs + 1 WHERE id = ?", job)
        execute("INSERT OR IGNORE INTO task VALUES (?, 0)", job + OPEN_JOBS)
        return [["job", job, execute("SELECT runs FROM task WHERE id = ?", job)[0][0]]]

    def check(self, ops, ledger, counters, balances):
        return self.check_stored(ops, ledger) + check_entries(map(Entry._make, ledger), counters, balances)


class Events(PathWorkload):
    """Generated keys ascend in commit order without gaps, so a reader that polls for higher keys misses no row."""
    name = "events"
    final_queries = ["SELECT number, id FROM event"]

    def __init__(self, seed):
        super().__init__(seed)
        self.last_polled = 0

    def tables(self):
        return ["CREATE TABLE event(id INTEGER PRIMARY KEY %s, number)" % ("AUTOINCREMENT" if self.seed % 2 else "")]

    def make(self, worker):
        dice, number = worker.dice, next(self.numbers)
        if dice.random() < 0.3:
            return workloads.Transaction(self.name, number, None, self.poll)
        begin = dice.choice((None, "BEGIN", "BEGIN IMMEDIATE"))
        return workloads.Transaction(self.name, number, begin, lambda client: self.append(client, dice, number, begin))

    def append(self, client, dice, number, begin):
        def insert():
            key = client.run("INSERT INTO event(number) VALUES (?)", [number])["last_insert_id"]
            time.sleep(dice.choice(PAUSES_S))
            return [key]

        return client.transact(begin, lambda: [insert(), insert()]) if begin else [insert()]

    def poll(self, client):
        last = self.last_polled
        keys = [key for key, in client.rows("SELECT id FROM event WHERE id > ?", last)]
        self.last_polled = highest = max(keys, default=last)
        self.wrong_reads.extend(check_sequence("the keys of a poll", keys, highest, last + 1))

    def check(self, ops, rows):
        return self.check_stored(ops, rows) + check_sequence("the keys", [key for _, key in rows], len(rows))


BY_PATH = {"/read-committed/": ReadCommitted, "/": Events}
