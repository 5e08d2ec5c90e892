#!/usr/bin/env python3
"""The checks of locks.py accept correct histories, and find each kind of violation."""
import os
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from locks import Hold, Write, check_holders, check_jobs, check_writers  # noqa: E402


def hold(row, start, end, version=0):
    return Hold(row, start, end, version, "")


class Checks(unittest.TestCase):
    def test_holders_of_one_row_must_take_turns(self):
        self.assertEqual(check_holders([hold(1, 3, 4), hold(1, 1, 2), hold(2, 0, 5)]), [])
        self.assertEqual(len(check_holders([hold(1, 2, 4), hold(1, 1, 3)])), 1)
        self.assertEqual(len(check_holders([hold(1, 0, 9), hold(1, 1, 2), hold(1, 3, 4)])), 2)

    def test_a_write_must_be_seen_or_wait(self):
        holds = [hold(1, 2, 5, version=7)]
        self.assertEqual(check_writers(holds, [Write(1, 3, 7), Write(1, 6, 8), Write(2, 3, 9)]), [])
        self.assertEqual(len(check_writers(holds, [Write(1, 3, 8), Write(1, 4, 7)])), 1)
        self.assertEqual(len(check_writers(holds, [Write(1, 1, 8)])), 1)

    def test_a_job_must_be_stored_once(self):
        self.assertEqual(check_jobs([1], [1, 2]), [])
        self.assertEqual(check_jobs([1], [1, 1]), ["job 1 was committed 2 times"])
        self.assertEqual(check_jobs([1, 1], [1]), ["job 1 was committed 2 times"])
        self.assertEqual(check_jobs([1], []), ["the run of job 1 is lost"])


if __name__ == "__main__":
    unittest.main()
