#!/usr/bin/env python3
"""The check of stalls rejects one that status hides, and accepts each excuse."""
import os
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import stalls  # noqa: E402
from test_checks import Made  # noqa: E402

QUIET = stalls.Sample(0, "host", 1, "node1", [], {"node2 log": 7}, [], False)


def judge(change=lambda t: {}, times=range(30), outage=(5, 25)):
    return stalls.check([outage], [QUIET._replace(t=t, **change(t)) for t in times])


class Outages(unittest.TestCase):
    def test_an_acknowledged_write_ends_one(self):
        made = Made().add(0, "tick").add(2, "tick", "fail").add(6, "tick", "info").add(8, "insert")
        made.add(10, "tick", "fail")
        self.assertEqual([(2, 7), (10, 11)], stalls.outages(made.ops))

    def test_a_read_or_a_write_that_may_change_nothing_does_not(self):
        made = Made().add(0, "tick", "fail").add(2, "last tick").add(2, "transfer", v=0).add(4, "tick", "fail")
        self.assertEqual([(0, 5)], stalls.outages(made.ops))

    def test_one_client_that_waits_is_none(self):
        self.assertEqual([], stalls.outages(Made().add(0, "tick", "info", seconds=30).add(9, "tick").ops))


class Status(unittest.TestCase):
    def test_a_hidden_stall(self):
        self.assertEqual(1, len(judge()))
        self.assertEqual([], judge(outage=(5, 19.9)))

    def test_a_critical_problem_must_come_in_time_and_stay(self):
        self.assertEqual([], judge(lambda t: {"critical": ["any"] * (t >= 20)}))
        self.assertEqual(1, len(judge(lambda t: {"critical": ["any"] * (t >= 21)})))
        self.assertEqual(1, len(judge(lambda t: {"critical": ["any"] * (t <= 8)})))

    def test_a_transfer_that_progresses(self):
        self.assertEqual([], judge(lambda t: {"positions": {"node2 snapshot": t // 4}}))
        self.assertEqual([], judge(lambda t: {"is_narrow": True}))

    def test_a_transfer_that_starts_again_and_again(self):
        self.assertEqual(1, len(judge(lambda t: {"positions": {"node2 snapshot": t % 3}})))

    def test_a_supervisor_that_was_away_or_is_new(self):
        self.assertEqual([], judge(times=[*range(12), *range(16, 30)]))
        self.assertEqual([], judge(lambda t: {"pid": t // 15}))
        self.assertEqual([], judge(times=[]))

    def test_only_critical_problems_and_voting_replicas_count(self):
        nodes = [{"id": "node%d" % n, "voting": n < 3, "durable_lsn": n, "catch_up": None} for n in (1, 2, 3)]
        problems = [{"code": "no_quorum", "severity": "critical"}, {"code": "node_lagging", "severity": "warning"}]
        status = {"supervisor_pid": 1, "master": "node1", "nodes": nodes, "problems": problems}
        sample = stalls.sample_of(0, "host", status, False)
        self.assertEqual((["no_quorum"], {"node2 log": 2, "node2 snapshot": 0}), (sample.critical, sample.positions))


if __name__ == "__main__":
    unittest.main()
