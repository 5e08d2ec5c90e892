"""Random transactions at /parallel/ fail with SQLITE_BUSY only after a deadlock, and are serializable.

A round interleaves a few clients, request by request. A conflict in a round without a deadlock is a missed claim. No
wait can time out, so a deadlock that the master overlooks stops the round. Plain SQLite must also give the results and
the final rows of the committed clients, in some serial order. A failed round is reduced before it is printed.

Mixed rounds add transactions at /read-committed/ and at the plain URL. The serial order must then explain everything
but the statements at /read-committed/ that change no row. With a short query.turn_ms, their waiters also pass claims.

GRIZZLY_PARALLEL_SEED is the first seed, and GRIZZLY_PARALLEL_COUNT is the number of seeds. Each gives two rounds.
"""
import collections
import concurrent.futures
import itertools
import os
import random
import re
import sqlite3

from support import hrana
from support.harness import scenario
from support.parallel_generator import (CONCURRENT, PLAIN, QUERY, READ_COMMITTED, SCHEMA, draw_focused_mixed_round,
                                        draw_focused_round, draw_mixed_round, draw_round, smaller_rounds)

SEED = int(os.environ.get("GRIZZLY_PARALLEL_SEED", 1))
COUNT = int(os.environ.get("GRIZZLY_PARALLEL_COUNT", 20))
LONG_COUNT = 800
SETTINGS = {"query": {"turn_ms": 3600000}}
FAILURES_MAX = 8
SQL_ERRORS = ("SQLITE_CONSTRAINT", "SQLITE_ERROR", "CONSTRAINT", "SQL_ERROR")

Result = collections.namedtuple("Result", "rows changes last_rowid code message", defaults=[None] * 5)


def ordered(rows):
    return sorted(map(tuple, rows), key=repr)


def send_query(stream, step):
    answer = stream.client.query(step.sql(), step.args or None)
    if not answer.ok:
        return Result(code=answer.code, message=answer.message)
    return Result(ordered(answer.json.get("rows", [])), answer.json.get("rows_affected"),
                  answer.json.get("last_insert_id"))


def send_hrana(stream, step):
    if isinstance(step.args, dict):
        named = [{"name": ":" + name, "value": hrana.encode(value)} for name, value in step.args.items()]
        statement = {"sql": step.sql(), "named_args": named}
    else:
        statement = hrana.statement(step.sql(), *step.args)
    try:
        result = stream.ask({"type": "execute", "stmt": statement})["result"]
    except hrana.HranaError as e:
        return Result(code=e.code, message=e.message)
    return Result(ordered(hrana.rows_of(result)), result["affected_row_count"], result["last_insert_rowid"])


def claim_metric(c, name):
    """Parsing all metrics at each poll would be too expensive."""
    return int(re.search(r"\ngrizzly_claim_%s\S* (\d+)" % name, c.client().request("GET", "/metrics").text)[1])


class Interleaving:
    """Sends a round's steps in order, except that the other clients overtake a waiting one."""

    def __init__(self, c, pool):
        self.c, self.pool = c, pool
        self.pending = {}  # the step and the future of each client that has a request in flight
        self.results = collections.defaultdict(list)  # each client's steps, with their results
        self.transcript = []

    def run(self, steps):
        streams = {client: hrana.open_stream(self.c, prefix=client.url) for client in {s.client for s in steps}}
        remaining = list(steps)
        while remaining or self.pending:
            step = next((s for s in remaining if s.client not in self.pending), None)
            if step is None:
                self.wait(self.collect, "one of the waiting clients to go on")
            else:
                remaining.remove(step)
                send = send_query if step.client.url == QUERY else send_hrana
                self.pending[step.client] = step, self.pool.submit(send, streams[step.client], step)
            self.wait(self.is_settled, "each request to end or to wait for a claim")
            if step and step.client in self.pending:
                self.record(step, "waits")
        for stream in streams.values():
            stream.client.close()

    def wait(self, condition, what):
        in_flight = [step for step, _ in self.pending.values()]
        self.c.wait(condition, 8, "\n".join(["%s: %s, after" % (what, in_flight), *self.transcript]), interval_s=0)

    def is_settled(self):
        while self.collect():
            pass
        return not self.pending or claim_metric(self.c, "waiters") == len(self.pending) or self.all_are_queued()

    def all_are_queued(self):
        """No metric counts the requests that wait for the write lock."""
        if not any(client.url == PLAIN and client.is_transaction for client in self.results):
            return False
        queries = self.c.ok("SHOW QUERIES")
        return sum(row[queries["columns"].index("state")] == "waiting" for row in queries["rows"]) == len(self.pending)

    def collect(self):
        """Returns whether a response has come."""
        done, _ = concurrent.futures.wait([future for _, future in self.pending.values()], 0.01 * self.c.ctx.slow,
                                          concurrent.futures.FIRST_COMPLETED)
        for step, future in reversed(list(self.pending.values())):  # The last request has released the earlier ones.
            if future in done:
                result = future.result()
                del self.pending[step.client]
                self.results[step.client].append((step, result))
                self.record(step, "%s: %s" % (result.code, result.message) if result.code else "%s%s" % (
                    result.rows or "ok", ", %s changed" % result.changes if step.writes else ""))
        return bool(done)

    def record(self, step, text):
        self.transcript.append("  %s %s: %s %s -> %s" % (
            step.client.name, step.client.url, step.sql(), step.args or "", text))


def has_committed(client, results):
    step, result = results[-1]
    return not client.is_transaction or (step.text == "COMMIT" and not result.code)


def is_serial(step, result):
    if step.client.url != READ_COMMITTED:
        return not step.is_boundary
    return result.changes if step.writes else step.text.startswith(("SAVEPOINT", "RELEASE", "ROLLBACK TO"))


def takes_claims(begin):
    return begin.client.url != CONCURRENT and (begin.client.url != PLAIN or begin.text == "BEGIN IMMEDIATE")


def repeats_step(db, step, result):
    key = None
    if step.generates_key and (result.rows or result.changes):
        key = result.rows[0][0] if result.rows else int(result.last_rowid)
    try:
        rows = ordered(db.execute(step.sql(key), step.args))
    except sqlite3.Error as e:
        if step.client.url == QUERY:  # It also undoes the rows that OR FAIL keeps.
            db.execute("ROLLBACK TO client")
        return str(e) in (result.message or "")
    counts_changes = step.writes and step.client.url != QUERY
    changes, = db.execute("SELECT changes()").fetchone()
    return rows == result.rows and (not counts_changes or changes == result.changes)


def repeats_order(db, order, contents):
    db.execute("BEGIN")
    try:
        for results in order:
            db.execute("SAVEPOINT client")
            if not all(repeats_step(db, step, result) for step, result in results if is_serial(step, result)):
                return False
            db.execute("RELEASE client")
        return all(ordered(db.execute(sql)) == rows for sql, rows in contents.items())
    finally:
        db.rollback()


class Checker:
    ABORTS = ("SQLITE_BUSY",)

    def __init__(self, c):
        self.c, self.pool = c, concurrent.futures.ThreadPoolExecutor(max_workers=8)
        self.db = sqlite3.connect(":memory:", isolation_level=None)
        self.db.executescript("PRAGMA foreign_keys = ON;" + SCHEMA)
        c.ok(SCHEMA)
        self.deadlocks = self.excused_rounds = 0

    def check(self, played):
        """Returns the round's fault or None, and its transcript."""
        self.c.ok(played.reset)
        interleaving = Interleaving(self.c, self.pool)
        interleaving.run(played.steps)
        before, self.deadlocks = self.deadlocks, claim_metric(self.c, "deadlocks_total")
        self.excused_rounds += self.deadlocks > before
        return self.find_fault(played, interleaving.results, self.deadlocks > before), interleaving.transcript

    def find_fault(self, played, results_by_client, had_deadlock):
        failures = {}
        for client, results in results_by_client.items():
            codes = [result.code for _, result in results if result.code and not result.code.startswith(SQL_ERRORS)]
            if codes:
                failures[client] = codes[0]
        if any(code not in self.ABORTS or not client.is_transaction for client, code in failures.items()):
            return "an unexpected error"
        if not self.is_serializable(played, results_by_client):
            return "no serial order gives these results"
        if not had_deadlock and any(takes_claims(results_by_client[client][0][0]) for client in failures):
            return "a missed claim"
        return None

    def is_serializable(self, played, results_by_client):
        tables = self.c.ok(statements=[{"sql": sql} for sql in played.contents])["results"]
        contents = {sql: ordered(table["rows"]) for sql, table in zip(played.contents, tables)}
        committed = [results for client, results in results_by_client.items() if has_committed(client, results)]
        self.db.executescript(played.reset)
        return any(repeats_order(self.db, order, contents) for order in itertools.permutations(committed))

    def reduce(self, played, fault, transcript):
        """Returns the transcript of a smallest part of the round that has the same fault."""
        for smaller in smaller_rounds(played):
            its_fault, its_transcript = self.check(smaller)
            if its_fault == fault:
                return self.reduce(smaller, fault, its_transcript)
        return transcript


class CheckerWithTimeouts(Checker):
    """A timeout excuses a conflict as a deadlock does, and it may also end the write lock."""
    ABORTS = ("SQLITE_BUSY", "STREAM_EXPIRED")

    def find_fault(self, played, results_by_client, had_deadlock):
        return super().find_fault(played, results_by_client, had_deadlock=True)


def check_rounds(checker, seeds, draws):
    failures = []
    for seed, draw in itertools.product(seeds, draws):
        played = draw(random.Random(seed))
        fault, transcript = checker.check(played)
        if fault:
            failures.append("\n".join(["seed %d: %s" % (seed, fault), *checker.reduce(played, fault, transcript)]))
        if len(failures) == FAILURES_MAX:
            break
    if failures:
        raise AssertionError("\n".join(["%d rounds have failed" % len(failures), *failures]))


def check_seeds(c, seeds, draws=(draw_round, draw_focused_round)):
    checker, rounds = Checker(c), len(draws) * len(seeds)
    check_rounds(checker, seeds, draws)
    waits = claim_metric(c, "waits_total")
    c.ctx.note("%d waits, %d of %d rounds with a deadlock" % (waits, checker.excused_rounds, rounds))
    assert claim_metric(c, "timeouts_total") == 0
    assert waits >= rounds // 10
    assert rounds - checker.excused_rounds >= rounds // 2, "deadlocks have excused too many rounds"


@scenario(replicas=0, settings=SETTINGS, timeout_s=60 + COUNT)
def only_a_deadlock_causes_a_conflict(c):
    check_seeds(c, range(SEED, SEED + COUNT))


@scenario(replicas=0, settings=SETTINGS, timeout_s=LONG_COUNT, long=True, full_only="it only adds more seeds")
def many_rounds_miss_no_claim(c):
    check_seeds(c, range(SEED + COUNT, SEED + COUNT + LONG_COUNT))


@scenario(replicas=0, settings=SETTINGS, timeout_s=60 + COUNT)
def other_urls_stay_serializable_beside_read_committed(c):
    check_seeds(c, range(SEED, SEED + COUNT), (draw_mixed_round, draw_focused_mixed_round))


@scenario(replicas=0, settings={"query": {"turn_ms": 20}}, timeout_s=60 + COUNT)
def other_urls_stay_serializable_when_waits_time_out(c):
    check_rounds(CheckerWithTimeouts(c), range(SEED, SEED + COUNT), [draw_mixed_round])
    assert claim_metric(c, "timeouts_total") > 0
