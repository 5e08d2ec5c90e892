"""Judges the age of stale reads by their rows. Writers raise a counter, and one reader at each node reads it."""
import bisect
import itertools
import time

import workloads
from support.client import Client

GRACE_MS = 250  # A replica's lag may be 0 while its data is younger.
MAX_LAGS_MS = (0, 100, 100, 300, 1000)
WRITER_PAUSE_S, READER_PAUSE_S = 0.03, 0.06


def served_reads(ops):
    return [op for op in ops if op.f == "last tick" and op.outcome == "ok"]


def check(ops):
    """A read must have each tick that was acknowledged more than its limit before it began. Names each node's worst."""
    ticks = sorted((op for op in ops if op.f == "tick" and op.outcome == "ok"), key=lambda op: op.seen)
    values = [op.seen for op in ticks]
    # For each place, the tick from there on that was acknowledged first.
    earliest = list(itertools.accumulate(reversed(ticks), lambda a, b: min(a, b, key=lambda op: op.end)))[::-1]
    late = {}
    for read in served_reads(ops):
        place = bisect.bisect_right(values, read.seen)
        if place == len(ticks):
            continue
        missing = earliest[place]
        age_ms = (read.start - missing.end) * 1000
        if age_ms > max(read.value, GRACE_MS):
            late.setdefault(read.result["node"], []).append((age_ms, read, missing))
    return [describe(node, len(found), *max(found, key=lambda one: one[0])) for node, found in sorted(late.items())]


def describe(node, count, age_ms, read, missing):
    return "%s has served %d stale reads that were too old; one was %.0f ms old, with max_lag_ms %d: %r lacks %r" % (
        node, count, age_ms, read.value, read, missing)


class Probe(workloads.Worker):
    """Ends once the cluster takes writes after the last fault, so that it does not slow down the rest of the run."""

    def work(self):
        run = self.run_state
        while not (run.stopping.is_set() or run.is_writable_again):
            time.sleep(self.workload.pause_s(self) * run.slow)
            self.attempt(self.workload.make(self))
        for node in list(self.clients):
            self.drop(node)


class Reader(Probe):
    """Keeps to one node, so that a request that another node holds up does not delay it. address() names that node."""

    def __init__(self, run, number, workload, address):
        super().__init__(run, number, workload)
        self.address = address

    def choose_node(self, mode):
        return self.address()

    def client(self, node):
        if node not in self.clients:
            for earlier in list(self.clients):
                self.drop(earlier)
            c = self.run_state.cluster
            self.clients[node] = Client(*node, c.token, 5 * self.run_state.slow, True, c.tls)
        return self.clients[node]


class Ticks(workloads.Workload):
    """The writers also show stalls.py when writes fail, whichever other workloads run."""
    name = "ticks"
    final_queries = ["SELECT n FROM tick"]

    def tables(self):
        return ["CREATE TABLE tick(id INTEGER PRIMARY KEY, n INTEGER NOT NULL)", "INSERT INTO tick VALUES (1, 0)"]

    def make_workers(self, run, first_number):
        """Each host has a writer. The last reader goes to the guest while there is one."""
        numbers, writer_count = itertools.count(first_number), len(run.ctx.clusters)
        addresses = [lambda node=node: run.node_address(node) for node in run.nodes]
        addresses.append(lambda: run.guest.address if run.guest.is_visiting else run.node_address(run.nodes[-1]))
        return [Probe(run, next(numbers), self) for _ in range(writer_count)] + [
            Reader(run, next(numbers), self, address) for address in addresses]

    @staticmethod
    def pause_s(worker):
        return READER_PAUSE_S if isinstance(worker, Reader) else WRITER_PAUSE_S * len(worker.run_state.ctx.clusters)

    def make(self, worker):
        def counter(_, json):
            return json["rows"][0][0]

        if not isinstance(worker, Reader):
            return workloads.Request("tick", None, None, {"sql": "UPDATE tick SET n = n + 1 RETURNING n"}, counter)
        max_lag_ms = worker.dice.choice(MAX_LAGS_MS)
        return workloads.Request("last tick", None, max_lag_ms, {"sql": "SELECT n FROM tick", "max_lag_ms": max_lag_ms},
                                 counter, "stale")

    def final(self, worker):
        """The final queries read all that the check needs."""

    def check(self, ops, rows):
        (last,), = rows
        acknowledged = [op.seen for op in ops if op.f == "tick" and op.outcome == "ok"]
        found = self.check_without_rows(ops)
        if max(acknowledged, default=0) > last or len(set(acknowledged)) < len(acknowledged):
            found.append("an acknowledged tick was lost: %d were acknowledged with %d values, and the counter is %d" % (
                len(acknowledged), len(set(acknowledged)), last))
        return found

    def check_without_rows(self, ops):
        print("\tstale reads with max_lag_ms: %d" % len(served_reads(ops)))
        return check(ops)
