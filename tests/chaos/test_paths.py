#!/usr/bin/env python3
"""The checks of paths.py accept correct histories, and find each kind of violation."""
import os
import sys
import types
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from paths import Entry, check_entries, check_outcomes, check_sequence  # noqa: E402


class Checks(unittest.TestCase):
    def test_the_rows_must_be_those_that_the_client_was_told(self):
        for outcome, seen, violations in ("ok", [[5]], 0), ("ok", [[6]], 1), ("fail", None, 1), ("info", None, 0):
            op = types.SimpleNamespace(value=1, outcome=outcome, seen=seen)
            self.assertEqual(len(check_outcomes([op], [[1, 5], [2, 6]])), violations)

    def test_keys_must_have_no_gap(self):
        self.assertEqual(check_sequence("keys", [4, 3], 4, 3), [])
        self.assertEqual(check_sequence("keys", [1, 3], 2), ["keys lack [2], and have [3] too often"])

    def test_no_update_may_be_lost(self):
        entries = [Entry(0, "count", 1, 1), Entry(1, "transfer", 1, 5), Entry(2, "job", 1, 1)]
        self.assertEqual(check_entries(entries, [(1, 1)], [(1, 5)]), [])
        self.assertEqual(len(check_entries(entries * 2, [(1, 2)], [(1, 5)])), 3)


if __name__ == "__main__":
    unittest.main()
