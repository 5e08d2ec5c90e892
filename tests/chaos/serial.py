"""Checks that a history of random transactions (transactions.py) is serializable. Pure.

A transaction reads lists, appends to them, and inserts rows. Each written element is unique, so a list's final value
gives the order of its writers, and a read shows which of them came before it. The history is serializable if these
dependencies have no cycle. Lost updates, write skew, phantoms and torn reads all form one.

An error is a read too: the result of a probe is the length of a list as its error has shown it, or None.
"""
import collections
import graphlib
import itertools

import checks

Step = collections.namedtuple("Step", "kind target element")  # target: a list's key, the keys of a read, or a table
FAILED = "failed"  # the result of a step whose error shows nothing
CYCLES_MAX = 20


class Effects:
    """What one transaction has read, and the writes that ROLLBACK TO has left."""

    def __init__(self, op):
        self.writes = []  # (step, rows); rows is None if the outcome is unknown
        self.reads = []  # (key, the elements seen or their number, the elements that it had appended by then)
        savepoints = []
        for step, rows in itertools.zip_longest(map(Step._make, op.value), op.seen or []):
            if rows == FAILED:
                continue
            if op.outcome != "ok":
                rows = None
            if step.kind == "savepoint":
                savepoints.append(len(self.writes))
            elif step.kind == "release":
                del savepoints[-1:]
            elif step.kind == "rollback":
                if savepoints:  # The SAVEPOINT may have failed.
                    del self.writes[savepoints[-1]:]
            elif step.kind == "probe":
                if rows is not None:
                    self.add_read(step.target, rows)
            elif step.kind != "read":
                self.writes.append((step, rows))
            elif rows is not None:
                for key in step.target:
                    self.add_read(key, dict(rows).get(key, "").split())

    def add_read(self, key, seen):
        self.reads.append((key, seen, [write.element for write, _ in self.writes if write.target == key]))


def check_cancels(ops, lists, rows):
    """Takes the transactions for which CANCEL QUERY has succeeded."""
    stored = {*rows.values(), *(element for elements in lists.values() for element in elements)}
    return ["CANCEL QUERY has succeeded, but the transaction is committed: %r" % op for op in ops
            if any(Step._make(step).element in stored for step in op.value)]


def check_writes(effects, lists, rows):
    """A transaction is stored completely or not at all, and each acknowledged id has its own row."""
    stored = collections.Counter([*rows.values(), *(element for elements in lists.values() for element in elements)])
    bad, required, possible = [], set(), set()
    for op, effect in effects.items():
        has_committed = op.outcome == "ok" or any(stored[step.element] for step, _ in effect.writes)
        for step, returned in effect.writes if has_committed else ():
            if step.kind != "insert or ignore" or returned:
                required.add(step.element)
            elif returned is None:
                possible.add(step.element)
            if returned and (found := rows.get((step.target, returned[0][0]))) != step.element:
                bad.append("the id %d of %s belongs to %s: %r" % (returned[0][0], step.element, found, op))
    return bad + checks.once("element", required, possible, stored)


def check_order(effects, lists, is_group):
    writer = {step.element: op for op, effect in effects.items() for step, _ in effect.writes}
    writers = {key: [writer[element] for element in elements] for key, elements in lists.items()}
    bad, edges = [], {pair for ops in writers.values() for pair in zip(ops, ops[1:])}
    for op, effect in effects.items():
        earlier, later = set(), set()
        for key, seen, own in effect.reads:
            count, ops = (seen if isinstance(seen, int) else len(seen)) - len(own), writers.get(key, [])
            expected = lists.get(key, [])[:count] + own
            if seen not in (expected, len(expected)) or op in ops[:count]:
                bad.append("list %s never was %s: %r" % (key, seen, op))
            earlier.update(ops[:count])
            later.update(ops[count:])
        bad += ["a torn read: %r has seen a part of %r" % (op, other) for other in earlier & later]
        bad += ["a stale read: %r has missed %r" % (op, other) for other in later if other.end < op.start]
        # Two snapshots of a group may disagree on the order of independent writes in different partitions.
        if effect.writes or not is_group or op.mode == "BEGIN EXCLUSIVE":
            edges.update([(other, op) for other in earlier], [(op, other) for other in later])
    return bad + ["not serializable, because each must precede the next: %r" % cycle
                  for cycle in itertools.islice(find_cycles(edges), CYCLES_MAX)]


def check_uncommitted_reads(ops, lists):
    """Even a transaction that does not commit sees each write that was acknowledged before it began."""
    writer = {Step._make(step).element: op for op in ops for step in op.value}
    reads = [(op, key, dict(rows).get(key, "").split()) for op in ops if op.outcome != "ok"
             for step, rows in zip(map(Step._make, op.value), op.seen or []) if step.kind == "read" and rows != FAILED
             for key in step.target]
    return ["a stale read: %r has missed %r" % (op, writer[element]) for op, key, seen in reads
            for element in lists.get(key, []) if element not in seen and writer[element].end < op.start]


def find_cycles(edges):
    """Yields cycles that share no transaction."""
    reported = set()
    while True:
        graph = graphlib.TopologicalSorter()
        for first, second in edges:
            if first is not second and first not in reported:
                graph.add(second, first)
        try:
            graph.prepare()
            return
        except graphlib.CycleError as e:
            reported.update(e.args[1])
            yield e.args[1]


def check(ops, lists, rows, is_group=False, cancelled=()):
    """Returns the violations. lists: {key: [elements]} at the end; rows: {(table, id): element} at the end;
    cancelled: the keys of the operations for which CANCEL QUERY has succeeded."""
    effects = {op: Effects(op) for op in ops if op.outcome != "fail"}
    return check_cancels([op for op in ops if op.key in cancelled], lists, rows) + (
        check_writes(effects, lists, rows) or check_order(effects, lists, is_group) or
        check_uncommitted_reads(ops, lists))
