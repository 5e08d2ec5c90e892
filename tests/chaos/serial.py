"""Checks that a history of random transactions (transactions.py) is serializable. Pure.

A transaction reads lists, appends to them, and inserts rows. Each written element is unique, so a list's final value
gives the order of its writers, and a read shows which of them came before it. The history is serializable if these
dependencies have no cycle. Lost updates, write skew, phantoms and torn reads all form one.
"""
import collections
import graphlib

import checks

Step = collections.namedtuple("Step", "kind target element")  # target: a list's key, the keys of a read, or a table


class Effects:
    """What one transaction has read, and the writes that ROLLBACK TO has left."""

    def __init__(self, op):
        self.writes = []  # (step, rows); rows is None if the outcome is unknown
        self.reads = []  # (key, the elements seen, the elements that the transaction had appended by then)
        savepoints = []
        for step, rows in zip(map(Step._make, op.value), op.seen or [None] * len(op.value)):
            if step.kind == "savepoint":
                savepoints.append(len(self.writes))
            elif step.kind == "release":
                savepoints.pop()
            elif step.kind == "rollback":
                del self.writes[savepoints[-1]:]
            elif step.kind != "read":
                self.writes.append((step, rows))
            elif rows is not None:
                self.reads += [(key, dict(rows).get(key, "").split(),
                                [write.element for write, _ in self.writes if write.target == key])
                               for key in step.target]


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
            count, ops = len(seen) - len(own), writers.get(key, [])
            if seen != lists.get(key, [])[:count] + own or op in ops[:count]:
                bad.append("list %s never was %s: %r" % (key, seen, op))
            earlier.update(ops[:count])
            later.update(ops[count:])
        bad += ["a torn read: %r has seen a part of %r" % (op, other) for other in earlier & later]
        bad += ["a stale read: %r has missed %r" % (op, other) for other in later if other.end < op.start]
        # Two snapshots of a group may disagree on the order of independent writes in different partitions.
        if effect.writes or not is_group or op.mode == "BEGIN EXCLUSIVE":
            edges.update([(other, op) for other in earlier], [(op, other) for other in later])
    graph = graphlib.TopologicalSorter()
    for first, second in edges:
        if first is not second:
            graph.add(second, first)
    try:
        graph.prepare()
    except graphlib.CycleError as e:
        bad.append("not serializable, because each must precede the next: %r" % e.args[1])
    return bad


def check(ops, lists, rows, is_group=False):
    """Returns the violations. lists: {key: [elements]} at the end; rows: {(table, id): element} at the end."""
    effects = {op: Effects(op) for op in ops if op.outcome != "fail"}
    return check_writes(effects, lists, rows) or check_order(effects, lists, is_group)
