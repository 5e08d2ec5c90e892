#!/usr/bin/env python3
"""The judgements of recorded histories: each accepts a good history and rejects that history with one lie in it."""
import json
import os
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import checks  # noqa: E402
import history  # noqa: E402
import schedule  # noqa: E402
import serial  # noqa: E402
from history import Op  # noqa: E402


class Made:
    """Histories by hand: each operation takes from t to t + 1."""

    def __init__(self):
        self.ops = []

    def add(self, t, f, outcome="ok", key=None, value=None, mode="linearizable", min_lsn=0, seconds=1.0, **result):
        n = len(self.ops)
        op = Op({"n": n, "p": n, "t": t, "f": f, "k": key, "v": value, "mode": mode, "min_lsn": min_lsn})
        op.completed(dict(result, n=n, e=outcome, t=t + seconds))
        self.ops.append(op)
        return self


class Register(unittest.TestCase):
    def test_good_and_stale(self):
        made = Made().add(0, "write", key=1, value=5).add(2, "read", key=1, v=5).add(
            4, "cas", key=1, value=[5, 6], v=6).add(6, "read", key=1, v=5, mode="stale")
        self.assertEqual([], checks.check_register(made.ops))
        self.assertEqual(1, len(checks.check_register(made.add(8, "read", key=1, v=5).ops)))

    def test_refused_write_must_not_show(self):
        made = Made().add(0, "write", "fail", key=1, value=5).add(2, "read", key=1, v=0)
        self.assertEqual([], checks.check_register(made.ops))
        self.assertEqual(1, len(checks.check_register(made.add(4, "read", key=1, v=5).ops)))

    def test_unknown_write_may_show_later(self):
        made = Made().add(0, "write", "info", key=1, value=5).add(2, "read", key=1, v=0).add(4, "read", key=1, v=5)
        self.assertEqual([], checks.check_register(made.ops))
        self.assertEqual(1, len(checks.check_register(made.add(6, "read", key=1, v=0).ops)))


class Lsn(unittest.TestCase):
    def test_real_time_order(self):
        made = Made().add(0, "write", lsn=5).add(2, "read", lsn=5, v=1).add(4, "read", lsn=3, v=0, mode="stale")
        self.assertEqual([], checks.check_lsns(made.ops))
        self.assertEqual(1, len(checks.check_lsns(made.add(6, "read", lsn=4, v=1).ops)))

    def test_concurrent_operations_may_come_in_any_order(self):
        made = Made().add(0, "write", lsn=5, seconds=3).add(2, "read", lsn=4, v=1, seconds=3)
        self.assertEqual([], checks.check_lsns(made.ops))

    def test_session_read_below_its_lsn(self):
        self.assertEqual([], checks.check_lsns(Made().add(0, "read", mode="session", min_lsn=4, lsn=4).ops))
        self.assertEqual(1, len(checks.check_lsns(Made().add(0, "read", mode="session", min_lsn=5, lsn=4).ops)))

    def test_same_lsn_same_rows(self):
        made = Made().add(0, "snapshot", lsn=5, v=[[1, 2]]).add(0, "snapshot", lsn=5, v=[[1, 2]], mode="stale")
        self.assertEqual([], checks.check_lsns(made.ops))
        made.add(0, "snapshot", lsn=5, v=[[1, 3]], mode="stale")
        self.assertEqual(1, len(checks.check_lsns(made.ops)))


class Append(unittest.TestCase):
    def good(self):
        return Made().add(0, "append", key="a", value=11, v=1).add(2, "append", key="a", value=12, v=2).add(
            3, "append", "info", key="a", value=13).add(3, "append", "fail", key="a", value=14).add(
            5, "list", key="a", v=[11, 12]).add(5, "list", key="a", v=[11], mode="stale")

    def test_good(self):
        self.assertEqual([], checks.check_append(self.good().ops, {"a": [11, 12]}))
        self.assertEqual([], checks.check_append(self.good().ops, {"a": [11, 12, 13]}))

    def test_lost_doubled_invented_reordered(self):
        for final in ([11], [11, 12, 12], [11, 12, 13, 13], [11, 12, 14], [11, 12, 99], [12, 11], []):
            self.assertNotEqual([], checks.check_append(self.good().ops, {"a": final}), final)

    def test_read_that_lacks_what_was_acknowledged(self):
        made = self.good().add(7, "list", key="a", v=[11])
        self.assertEqual(1, len(checks.check_append(made.ops, {"a": [11, 12]})))

    def test_read_that_shows_what_then_vanished(self):
        made = self.good().add(7, "list", key="a", v=[11, 12, 13], mode="stale")
        self.assertEqual([], checks.check_append(made.ops, {"a": [11, 12, 13]}))
        self.assertEqual(1, len(checks.check_append(made.ops, {"a": [11, 12]})))

    def test_order_of_appends_in_real_time(self):
        made = Made().add(0, "append", key="a", value=11, v=2).add(2, "append", key="a", value=12, v=1)
        self.assertEqual(1, len(checks.check_append(made.ops, {"a": [12, 11]})))


class Insert(unittest.TestCase):
    def test_lost_and_doubled(self):
        made = Made().add(0, "insert", value=1).add(0, "insert", "info", value=2).add(0, "insert", "fail", value=3)
        made.add(3, "count", key=1, v=1)
        self.assertEqual([], checks.check_insert(made.ops, {1: 1}))
        self.assertEqual([], checks.check_insert(made.ops, {1: 1, 2: 1}))
        for final in ({}, {1: 2}, {1: 1, 2: 2}, {1: 1, 3: 1}, {1: 1, 9: 1}):
            self.assertNotEqual([], checks.check_insert(made.ops, final), final)
        self.assertNotEqual([], checks.check_insert(made.add(5, "count", key=1, v=0).ops, {1: 1}))

    def test_refused_then_tried_again(self):
        made = Made().add(0, "insert", "fail", value=1).add(2, "insert", value=1)
        self.assertEqual([], checks.check_insert(made.ops, {1: 1}))


class Bank(unittest.TestCase):
    def test_sum_and_ledger(self):
        made = Made().add(0, "transfer", value=(1, 0, 1, 30), v=1).add(2, "transfer", value=(2, 0, 1, 90), v=0).add(
            4, "snapshot", v=[[0, 70], [1, 130]])
        good = ({0: 70, 1: 130}, [(1, 0, 1, 30)], 100)
        self.assertEqual([], checks.check_bank(made.ops, *good))
        self.assertNotEqual([], checks.check_bank(made.ops, {0: 100, 1: 100}, [], 100))
        self.assertNotEqual([], checks.check_bank(made.ops, {0: 40, 1: 160}, [(1, 0, 1, 30)] * 2, 100))
        self.assertNotEqual([], checks.check_bank(made.ops, {0: 70, 1: 131}, [(1, 0, 1, 30)], 100))
        self.assertNotEqual([], checks.check_bank(made.add(6, "snapshot", v=[[0, 70], [1, 100]], mode="stale").ops,
                                                  *good))


class Errors(unittest.TestCase):
    def test_wrong_answers_count(self):
        self.assertEqual([], checks.check_errors(Made().add(0, "read", "fail", err="503 NO_MASTER").ops))
        self.assertEqual(1, len(checks.check_errors(Made().add(0, "read", "fail", wrong="no such table").ops)))


class File(unittest.TestCase):
    def test_written_and_read_back(self):
        with tempfile.NamedTemporaryFile() as f:
            h = history.History(f.name)
            first = h.invoke(1, f="write", k=1, v=5)
            h.invoke(2, f="write", k=1, v=6)
            h.complete(first, "ok", lsn=3)
            h.close()
            a, b = history.load(f.name)
            self.assertEqual(("ok", 3, 5), (a.outcome, a.lsn, a.value))
            self.assertEqual(("info", history.UNKNOWN_END), (b.outcome, b.end))
            self.assertLess(a.start, a.end)
            with open(f.name) as lines:
                self.assertEqual(3, len([json.loads(line) for line in lines]))


def reads(key, elements=""):
    return ("read", [key], None), [(key, elements)]


def appends(key, element):
    return ("append", key, element), []


def inserts(rowid, element):
    return ("insert", "t", element), [(rowid,)]


class Serial(unittest.TestCase):
    def violations(self, transactions, lists, rows=None, outcome="ok", apart_s=0, is_group=False):
        made = Made()
        for i, transaction in enumerate(transactions):
            steps, results = zip(*transaction)
            made.add(i * apart_s, "transaction", outcome, value=steps, v=results if outcome == "ok" else None)
        return "\n".join(serial.check(made.ops, lists, rows or {}, is_group))

    def test_lost_update(self):
        first, lists = [reads(1), appends(1, "a")], {1: ["a", "b"]}
        self.assertEqual("", self.violations([first, [reads(1, "a"), appends(1, "b"), reads(1, "a b")]], lists))
        self.assertIn("not serializable", self.violations([first, [reads(1), appends(1, "b")]], lists))

    def test_write_skew(self):
        skewed = [[reads(1), appends(2, "a")], [reads(2), appends(1, "b")]]
        self.assertIn("not serializable", self.violations(skewed, {1: ["b"], 2: ["a"]}, is_group=True))

    def test_an_error_is_a_read(self):
        def history(length):
            return [[(("probe", 1, None), length), appends(2, "a")], [reads(2), appends(1, "b")]]

        lists = {1: ["b"], 2: ["a"]}
        self.assertIn("not serializable", self.violations(history(0), lists, is_group=True))
        self.assertIn("never was", self.violations(history(2), lists))
        for length in 1, None, serial.FAILED:
            self.assertEqual("", self.violations(history(length), lists))

    def test_a_commit_after_an_error_stores_all_other_steps(self):
        steps = [appends(1, "a"), (("append", 1, "b"), serial.FAILED), appends(1, "c")]
        self.assertEqual("", self.violations([steps], {1: ["a", "c"]}))
        self.assertIn("0 times", self.violations([steps], {1: ["c"]}))
        self.assertIn("'b' is there", self.violations([steps], {1: ["a", "b", "c"]}))

    def test_a_cancelled_transaction_is_not_committed(self):
        ops = Made().add(0, "transaction", "info", key=7, value=[("append", 1, "a")]).ops
        self.assertEqual([], serial.check(ops, {}, {}, cancelled={7}))
        self.assertIn("CANCEL QUERY", serial.check(ops, {1: ["a"]}, {}, cancelled={7})[0])

    def test_torn_and_stale_reads(self):
        writer, lists = [appends(1, "a"), appends(2, "b")], {1: ["a"], 2: ["b"]}
        self.assertEqual("", self.violations([writer, [reads(1), reads(2)]], lists))
        self.assertIn("torn", self.violations([writer, [reads(1, "a"), reads(2)]], lists, is_group=True))
        self.assertIn("stale", self.violations([writer, [reads(1), reads(2)]], lists, apart_s=2))

    def test_a_transaction_that_rolls_back_must_not_read_stale_rows(self):
        for start, seen, count in (2, [[1, "a"]], 0), (0.5, [], 0), (2, serial.FAILED, 0), (2, [], 1):
            made = Made().add(0, "transaction", value=[("append", 1, "a")], v=[[]])
            made.add(start, "transaction", "fail", value=[("read", [1], None)], v=[seen])
            self.assertEqual(count, len(serial.check(made.ops, {1: ["a"]}, {})))

    def test_savepoints_and_own_writes(self):
        steps = [appends(1, "a"), (("savepoint", None, None), []), appends(1, "b"), (("rollback", None, None), [])]
        self.assertEqual("", self.violations([steps + [reads(1, "a")]], {1: ["a"]}))
        self.assertIn("'b' is there", self.violations([steps], {1: ["a", "b"]}))
        for wrong in "", "a b", "a a":
            self.assertIn("never was", self.violations([steps + [reads(1, wrong)]], {1: ["a"]}))

    def test_unknown_outcome_is_all_or_nothing(self):
        unknown = [[appends(1, "a"), inserts(7, "b")]]
        self.assertEqual("", self.violations(unknown, {}, outcome="info"))
        self.assertEqual("", self.violations(unknown, {1: ["a"]}, {("t", 9): "b"}, outcome="info"))
        self.assertIn("0 times", self.violations(unknown, {1: ["a"]}, outcome="info"))

    def test_each_id_has_its_own_row(self):
        self.assertIn("belongs to b", self.violations([[inserts(7, "a")], [inserts(7, "b")]], {}, {("t", 7): "b"}))
        self.assertIn("belongs to None", self.violations([[inserts(7, "a")]], {}, {("t", 8): "a"}))

    def test_immediate_has_no_conflicts(self):
        for mode, reason, count in ("BEGIN", None, 0), ("BEGIN IMMEDIATE", None, 1), ("BEGIN IMMEDIATE", "locked", 0):
            made = Made().add(0, "transaction", "fail", mode=mode, err="SQLITE_BUSY", reason=reason)
            self.assertEqual(count, len(checks.check_conflicts(made.ops)))

    def test_a_wait_for_the_write_lock_is_no_conflict(self):
        for cause, count in ("has the write lock", 0), ("has changed what this one has read", 1):
            made = Made().add(0, "transaction", "fail", mode="BEGIN IMMEDIATE", err="SQLITE_BUSY",
                              message="database is locked: another transaction " + cause)
            self.assertEqual(count, len(checks.check_conflicts(made.ops)))

    def test_the_parallel_url_excuses_conflicts_of_immediate_only(self):
        for mode, count in ("BEGIN IMMEDIATE", 0), ("BEGIN EXCLUSIVE", 1), ("BEGIN READONLY", 1):
            op, = Made().add(0, "transaction", "fail", mode=mode, err="SQLITE_BUSY").ops
            op.url = "/parallel"
            self.assertEqual(count, len(checks.check_conflicts([op])))


class Schedule(unittest.TestCase):
    def test_follows_from_the_seed(self):
        self.assertEqual(schedule.make(7, 60), schedule.make(7, 60))
        self.assertNotEqual(schedule.make(7, 60), schedule.make(8, 60))

    def test_is_in_order_within_its_time_and_has_everything(self):
        faults = [f for seed in range(20) for f in schedule.make(seed, 30)]
        self.assertTrue(all(0 < f.at < 30 for f in faults))
        self.assertEqual({(k[0], k[1]) for k in schedule.KINDS}, {(f.kind, f.target) for f in faults})
        one = schedule.make(3, 30)
        self.assertEqual(sorted(one, key=lambda f: f.at), one)

    def test_slow_faults_follow_from_the_seed_and_leave_the_others_alone(self):
        faults = schedule.make_all(7, 20)
        self.assertEqual(faults, schedule.make_all(7, 20))
        self.assertEqual(schedule.make(7, 20), [f for f in faults if f.kind not in schedule.SLOW_NAMES])

    def test_slow_faults_end_within_the_run(self):
        for seconds, slow in (6, 3), (12, 3), (12, 6), (20, 1), (60, 1):
            faults = [f for seed in range(20) for f in schedule.make_slow(seed, seconds, slow, hosts=seed % 2)]
            self.assertGreater(len(faults), 10)
            self.assertLess(max(f.at + f.seconds for f in faults), seconds)

    def test_enough_faults_have_every_slow_kind_and_come_often(self):
        for hosts, kinds in (False, schedule.SLOW_ONE_HOST_KINDS), (True, schedule.SLOW_HOST_KINDS):
            faults = schedule.make_enough(1, 500, hosts=hosts)
            self.assertGreater(len(faults), 500)
            self.assertLess(faults[499].at, 1000)
            self.assertLessEqual({kind[:2] for kind in kinds}, {(f.kind, f.target) for f in faults[:500]})

    def test_no_fault_begins_during_a_long_one(self):
        faults = schedule.make_all(1, 600)
        pairs = [(f, after) for f, after in zip(faults, faults[1:]) if schedule.is_long(f, 1)]
        self.assertTrue(pairs and all(after.at >= f.at + f.seconds for f, after in pairs))


if __name__ == "__main__":
    unittest.main()
