#!/usr/bin/env python3
"""The kinds of failures stay apart, a report repeats its run, and only a missed deadline gets a second run."""
import contextlib
import io
import os
import pathlib
import sqlite3
import subprocess
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import evidence  # noqa: E402
import history  # noqa: E402
from findings import (CRASH, EXIT_FAILED, EXIT_MISSED_DEADLINE, EXIT_PASSED, EXIT_SKIPPED, HARNESS_ERROR,  # noqa: E402
                      MISSED_DEADLINE, VIOLATION, Findings, command_line, kind_of, settle, worst_exit_code)
from support.client import Answer, QueryFailed  # noqa: E402
from support.cluster import ClusterError, MissedDeadline, Skip  # noqa: E402
from support.harness import Context  # noqa: E402


def findings_of(*kinds):
    findings = Findings()
    for kind in kinds:
        findings.add(kind, "text")
    return findings


class Kinds(unittest.TestCase):
    def test_each_exception_has_its_kind(self):
        for error, in_a_check, elsewhere in [
                (AssertionError("rows differ"), VIOLATION, HARNESS_ERROR),
                (sqlite3.DatabaseError("malformed"), VIOLATION, HARNESS_ERROR),
                (QueryFailed(Answer(400, {}, b'{"code": "SQL_ERROR"}')), VIOLATION, VIOLATION),
                (QueryFailed(Answer(504, {}, b'{"code": "TIMEOUT"}')), MISSED_DEADLINE, MISSED_DEADLINE),
                (MissedDeadline("waited"), MISSED_DEADLINE, MISSED_DEADLINE),
                (TimeoutError(), MISSED_DEADLINE, MISSED_DEADLINE),
                (subprocess.TimeoutExpired("scrub", 1), MISSED_DEADLINE, MISSED_DEADLINE),
                (MissedDeadline("last: ERROR: AddressSanitizer"), CRASH, CRASH),
                (ClusterError("the supervisor ended with -11"), CRASH, CRASH),
                (ClusterError("no free block of ports"), HARNESS_ERROR, HARNESS_ERROR),
                (KeyError("typo"), HARNESS_ERROR, HARNESS_ERROR)]:
            self.assertEqual((in_a_check, elsewhere), (kind_of(error, True), kind_of(error, False)), repr(error))

    def test_a_late_cleanup_does_not_hide_a_violation(self):
        findings = Findings()
        with findings.checking("the rows"):
            try:
                raise AssertionError("rows differ")
            finally:
                raise MissedDeadline("waited")
        self.assertEqual(VIOLATION, findings.kinds()[0])

    def test_a_skip_is_no_finding(self):
        with self.assertRaises(Skip), Findings().during("the start"):
            raise Skip("needs root")

    def test_any_other_kind_outweighs_a_missed_deadline(self):
        self.assertEqual(EXIT_PASSED, findings_of().exit_code())
        self.assertEqual(EXIT_MISSED_DEADLINE, findings_of(MISSED_DEADLINE, MISSED_DEADLINE).exit_code())
        for kind in CRASH, VIOLATION, HARNESS_ERROR:
            self.assertEqual(EXIT_FAILED, findings_of(MISSED_DEADLINE, kind).exit_code())
        self.assertEqual(EXIT_FAILED, worst_exit_code([EXIT_PASSED, EXIT_MISSED_DEADLINE, EXIT_FAILED]))


class Reports(unittest.TestCase):
    def test_one_fail_line_precedes_the_worst_finding(self):
        findings = findings_of(MISSED_DEADLINE)
        findings.add(VIOLATION, "lost\nFAIL in a text")
        findings.not_run.append("the scrub")
        self.assertEqual(["FAIL chaos: violation, missed deadline; repeat with: chaos.py --seed 7 # evidence: /kept",
                          "\tviolation: lost", "\tFAIL in a text", "\tmissed deadline: text", "\tnot run: the scrub"],
                         findings.summary("chaos", "chaos.py --seed 7", "/kept").splitlines())

    def test_the_command_has_every_option_that_is_set(self):
        options = {"build_dir": "/a b", "seed": 0, "hosts": True, "verbose": False, "pool": None, "actions": ["x", "y"]}
        self.assertEqual("run --build-dir '/a b' --seed 0 --hosts --actions x y", command_line("run", options))


class Repeats(unittest.TestCase):
    def test_a_run_without_final_rows_is_not_repeated(self):
        findings = findings_of(MISSED_DEADLINE)
        findings.lacks_final_rows = True
        self.assertEqual(EXIT_FAILED, findings.exit_code())

    def test_nothing_but_a_missed_deadline_is_repeated(self):
        for code in EXIT_PASSED, EXIT_FAILED, EXIT_SKIPPED, -9:
            self.assertEqual((code, "output"), settle(code, "output", self.fail))

    def test_a_run_that_passes_the_second_time_is_flaky(self):
        self.assertEqual((EXIT_PASSED, "start\nFLAKY chaos\nok\n"),
                         settle(EXIT_MISSED_DEADLINE, "start\nFAIL chaos\n", lambda: (EXIT_PASSED, "ok\n")))

    def test_the_second_run_must_pass(self):
        for code in EXIT_MISSED_DEADLINE, EXIT_FAILED, EXIT_SKIPPED:
            self.assertEqual((EXIT_FAILED, "FAIL chaos\nsecond\n"),
                             settle(EXIT_MISSED_DEADLINE, "FAIL chaos\n", [(code, "second\n")].pop))


class Evidence(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_logs_are_checked_after_a_missed_deadline_and_equal_runs_keep_their_own_files(self):
        ctx = Context(self.directory, None, self.directory, "")
        evidence.append(ctx, "node.out", "Assertion `x' failed.")
        evidence.append(ctx, evidence.FAULTS, "kill master")
        with contextlib.redirect_stdout(io.StringIO()):
            for _ in range(2):
                evidence.conclude(ctx, findings_of(MISSED_DEADLINE), "chaos", "chaos.py")
        places = list(self.directory.glob("chaos-failures/*"))
        self.assertEqual(2, len(places))
        for place in places:
            self.assertCountEqual(["node.out", evidence.FAULTS, evidence.REASON], os.listdir(place))
            self.assertIn("crash, missed deadline; repeat with: chaos.py", (place / evidence.REASON).read_text())

    def test_a_late_client_leaves_an_unknown_outcome_and_starts_nothing(self):
        path = self.directory / evidence.HISTORY
        recorded = history.History(path)
        n = recorded.invoke(1, f="write")
        recorded.close()
        self.assertRaises(history.Closed, recorded.complete, n, "ok")
        self.assertRaises(history.Closed, recorded.invoke, 1, f="write")
        self.assertEqual(["info"], [op.outcome for op in history.load(path)])


if __name__ == "__main__":
    unittest.main()
