#!/usr/bin/env python3
"""The check of stale reads accepts those within their limit, and rejects one that is older."""
import os
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import staleness  # noqa: E402
from test_checks import Made  # noqa: E402


def judge(t, seen, max_lag_ms, last_outcome="ok"):
    """The ticks 1, 2 and 3 are acknowledged at 1, 2 and 3 s. The read begins at t, and takes long."""
    made = Made()
    for n in 1, 2, 3:
        made.add(n - 1, "tick", last_outcome if n == 3 else "ok", v=n, node="node1")
    made.add(t, "last tick", value=max_lag_ms, mode="stale", seconds=5, v=seen, node="node2")
    return staleness.check(made.ops)


class Age(unittest.TestCase):
    def test_the_limit_is_at_least_250_ms(self):
        self.assertEqual([], judge(3.249, 2, 1))
        self.assertEqual(1, len(judge(3.251, 2, 1)))

    def test_a_larger_limit_gets_no_addition(self):
        self.assertEqual([], judge(3.999, 2, 1000))
        self.assertEqual(1, len(judge(4.001, 2, 1000)))

    def test_the_oldest_missing_write_gives_the_age(self):
        self.assertIn("2100 ms old", judge(3.1, 0, 100)[0])

    def test_the_newest_rows_have_no_age(self):
        self.assertEqual([], judge(60, 3, 1))

    def test_a_write_with_an_unknown_outcome_may_be_missing(self):
        self.assertEqual([], judge(60, 2, 1, last_outcome="info"))

    def test_a_later_write_may_be_acknowledged_first(self):
        made = Made().add(0, "tick", seconds=9, v=1, node="node1").add(0, "tick", v=2, node="node1")
        made.add(2, "last tick", value=100, mode="stale", v=0, node="node2")
        self.assertEqual(1, len(staleness.check(made.ops)))


if __name__ == "__main__":
    unittest.main()
