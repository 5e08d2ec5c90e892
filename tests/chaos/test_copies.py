#!/usr/bin/env python3
"""The checks of the archive and of the consumer reject a copy that differs, unless a reported gap explains that."""
import os
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import copies  # noqa: E402

ONE, TWO = {"id": 1, "v": "a"}, {"id": 2, "v": "b"}
TABLES = {"t": [ONE, TWO], "empty": []}


class Differences(unittest.TestCase):
    def test_order_and_empty_tables_do_not_count(self):
        self.assertEqual([], copies.differences("it", {"t": [TWO, ONE]}, TABLES))

    def test_each_other_difference_does(self):
        for found in ({}, {"t": [ONE]}, {"t": [ONE, TWO, TWO]}, {"t": [ONE, dict(TWO, id=2.0)]}, dict(TABLES, u=[ONE])):
            self.assertEqual(1, len(copies.differences("it", found, TABLES)), found)


class Restore(unittest.TestCase):
    def test_a_failure_needs_a_gap_after_the_backup(self):
        for gaps, count in ([], 1), ([11], 1), ([5, 12], 0):
            self.assertEqual(count, len(copies.check_restore("exit 1", TABLES, 10, gaps)), gaps)

    def test_a_gap_excuses_no_missing_row(self):
        self.assertEqual([], copies.check_restore(TABLES, TABLES, 10, []))
        self.assertEqual(1, len(copies.check_restore({"t": [ONE]}, TABLES, 10, [12])))


def stored(key, *events):
    by_key = {}
    for event in events:
        copies.store(by_key, dict(event, table="t", key=key))
    return list(by_key["t"].values())


class Consumer(unittest.TestCase):
    def test_an_update_may_change_the_key(self):
        self.assertEqual([TWO], stored(["id"], {"new": ONE}, {"old": ONE, "new": TWO}))

    def test_an_insert_before_the_delete_of_its_key_is_lost(self):
        self.assertEqual([], stored(["id"], {"new": ONE}, {"new": dict(ONE, v="moved")}, {"old": ONE}))

    def test_without_a_key_the_rowid_counts(self):
        self.assertEqual([ONE, TWO], stored([], {"new": ONE, "rowid": 1}, {"new": ONE, "rowid": 2},
                                            {"old": ONE, "new": TWO, "old_rowid": 1, "rowid": 3}))


if __name__ == "__main__":
    unittest.main()
