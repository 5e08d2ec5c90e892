"""What went wrong in a run, by kind, and the words that report it. Pure: evidence.py and check.py do the I/O."""
import collections
import contextlib
import re
import shlex
import sqlite3
import textwrap
import traceback

from support.client import QueryFailed
from support.cluster import ClusterError, Skip, missed_deadline
from support.harness import SANITIZER_MARKS

CRASH = "crash"                      # an assertion or a sanitizer's report, or a supervisor that ended by itself
VIOLATION = "violation"              # wrong data, or a response that no fault excuses
HARNESS_ERROR = "harness error"      # the test could not do its work
MISSED_DEADLINE = "missed deadline"  # the only kind that a slow machine explains
KINDS = CRASH, VIOLATION, HARNESS_ERROR, MISSED_DEADLINE  # in the order of a report

EXIT_PASSED, EXIT_FAILED, EXIT_MISSED_DEADLINE, EXIT_SKIPPED = 0, 1, 3, 77
CRASH_MARKS = (*SANITIZER_MARKS, "the supervisor ended with")
DEADLINE_CODES = {"TIMEOUT", "NO_MASTER", "NO_QUORUM"}  # with which a server gives up waiting
PRINTED_FINDINGS, PRINTED_CHARACTERS = 8, 1500

Finding = collections.namedtuple("Finding", "kind text trace")


def kind_of(error, is_check):
    """The helpers assert too, so an assertion is a violation only in code that checks the cluster."""
    if any(mark in str(error) for mark in CRASH_MARKS):
        return CRASH
    if missed_deadline(error):
        return MISSED_DEADLINE
    if isinstance(error, QueryFailed):
        return MISSED_DEADLINE if error.answer.code in DEADLINE_CODES else VIOLATION
    if is_check and isinstance(error, (AssertionError, sqlite3.Error)) and not isinstance(error, ClusterError):
        return VIOLATION
    return HARNESS_ERROR


class Findings:
    """The findings of one run. Any thread may add to them."""

    def __init__(self):
        self.found = []
        self.not_run = []  # the checks that a finding has prevented
        self.lacks_final_rows = False  # Data may be lost, so a second run proves nothing.

    def add(self, kind, *texts):
        self.found.extend([Finding(kind, text, "") for text in texts])

    def add_error(self, what, error, is_check):
        """An error in a cleanup must not hide the one before it, so that one is a finding too."""
        if error.__context__ is not None and not error.__suppress_context__:
            self.add_error(what, error.__context__, is_check)
        self.found.append(Finding(kind_of(error, is_check), "%s: %s: %s" % (what, type(error).__name__, error),
                                  "".join(traceback.format_tb(error.__traceback__))))

    @contextlib.contextmanager
    def during(self, what, is_check=False):
        """Turns an exception into a finding. The run continues after the block."""
        try:
            yield
        except Skip:
            raise
        except Exception as error:
            self.add_error(what, error, is_check)

    def checking(self, what):
        return self.during(what, is_check=True)

    def in_order(self):
        return sorted(self.found, key=lambda finding: KINDS.index(finding.kind))

    def kinds(self):
        return list(dict.fromkeys(finding.kind for finding in self.in_order()))

    def exit_code(self):
        if not self.found:
            return EXIT_PASSED
        return EXIT_MISSED_DEADLINE if self.kinds() == [MISSED_DEADLINE] and not self.lacks_final_rows else EXIT_FAILED

    def summary(self, name, command, place):
        """The FAIL line and the first findings."""
        texts = ["%s: %s" % (f.kind, f.text[:PRINTED_CHARACTERS]) for f in self.in_order()[:PRINTED_FINDINGS]]
        return self.report(name, command, place, texts)

    def reason(self, name, command, place):
        """The FAIL line and all findings in full."""
        return self.report(name, command, place, ["%s: %s\n%s" % finding for finding in self.in_order()])

    def report(self, name, command, place, texts):
        details = "\n".join(texts + ["not run: " + check for check in self.not_run])
        return "%s # evidence: %s\n%s" % (fail_line(name, self.kinds(), command), place, textwrap.indent(details, "\t"))


def fail_line(name, kinds, command):
    return "FAIL %s: %s; repeat with: %s" % (name, ", ".join(kinds), command)


def command_line(program, options):
    """The shell command from which argparse makes these options, given as {name: value}."""
    words = [program]
    for name, value in options.items():
        flag = "--" + name.replace("_", "-")
        if value is True:
            words.append(flag)
        elif isinstance(value, list):
            words += [flag, *value]
        elif value is not None and value is not False:
            words += [flag, str(value)]
    return shlex.join(words)


def worst_exit_code(codes):
    return next((code for code in (EXIT_FAILED, EXIT_MISSED_DEADLINE) if code in codes), EXIT_PASSED)


def settle(code, output, repeat):
    """The exit code and the output that count for a run. repeat() gives those of a second run."""
    if code != EXIT_MISSED_DEADLINE:
        return code, output
    second_code, second_output = repeat()
    if second_code == EXIT_PASSED:
        return EXIT_PASSED, re.sub(r"(?m)^FAIL ", "FLAKY ", output) + second_output
    return EXIT_FAILED, output + second_output
