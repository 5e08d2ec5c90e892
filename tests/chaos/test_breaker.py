#!/usr/bin/env python3
"""A slow machine delays the faults, but loses none. The tests use a simulated clock and no processes."""
import os
import sys
import unittest
from unittest import mock

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from breaker import Breaker, NoTarget  # noqa: E402
from findings import MISSED_DEADLINE, Findings  # noqa: E402
from schedule import Fault  # noqa: E402


class Clock:
    def __init__(self):
        self.now = 0

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds


class SlowBreaker(Breaker):
    """A kill takes ten seconds, and its victim returns after the fault's seconds."""

    def __init__(self, faults):
        super().__init__(mock.Mock(supervisor=None, ctx=mock.Mock(patience=1)), faults, 0, False, Findings())
        self.clock, self.down, self.victims = Clock(), set(), []

    def kill(self, fault):
        if fault.target in self.down:
            raise NoTarget()
        self.clock.sleep(10)
        self.victims.append(fault.target)
        self.down.add(fault.target)
        self.later(fault.seconds, lambda: self.down.remove(fault.target))


def run_kills(down_s):
    targets = "master", "master", "replica"
    breaker = SlowBreaker([Fault(at, "kill", target, down_s) for at, target in enumerate(targets)])
    with mock.patch("breaker.time", breaker.clock):
        breaker.run()
    return breaker.victims, breaker.findings.kinds()


class Pace(unittest.TestCase):
    def test_a_late_fault_keeps_its_pause(self):
        self.assertEqual((["master", "master", "replica"], []), run_kills(down_s=0.5))

    def test_a_fault_without_a_target_is_done_at_the_end(self):
        self.assertEqual((["master", "replica", "master"], []), run_kills(down_s=15))

    def test_a_target_that_stays_away_is_a_missed_deadline(self):
        self.assertEqual((["master", "replica"], [MISSED_DEADLINE]), run_kills(down_s=100))


if __name__ == "__main__":
    unittest.main()
