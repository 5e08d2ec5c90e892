#!/usr/bin/env python3
"""Runs the integration scenarios: real processes, real sockets, real signals.

Every scenario runs in a child process with a time limit and a scratch directory of its own; whatever it leaves behind
is killed and removed. Up to --jobs scenarios run at a time, and fewer while the processors are busy. Those that share
their file's cluster run one after the other.

The runner prints one line for each scenario, then the most expensive ones, and at last "N passed, N failed". The logs
of a failure are kept in BUILD_DIR/integration-failures. tests/README.md describes the kinds of failures.
"""
import argparse
import os
import sys

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from runner.discovery import find_scenarios, matches  # noqa: E402
from runner.execution import execute  # noqa: E402
from runner.reports import print_counts  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.harness import MARKS  # noqa: E402


def is_wanted(spec, options):
    if options.names and spec["name"] not in options.names and not matches(spec["name"], options.filter):
        return False
    if options.marked and options.marked not in spec["marks"]:
        return False
    return spec["marks"].isdisjoint(options.unmarked) and not matches(spec["name"], options.exclude)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("names", nargs="*", metavar="NAME", help="only the scenario with exactly this name")
    parser.add_argument("--build-dir", default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--filter", action="append", default=[], metavar="PATTERN",
                        help="only file/scenario names that contain it; * and ? as in file names; may be repeated")
    parser.add_argument("--exclude", action="append", default=[], metavar="PATTERN",
                        help="leave out the names that contain it; may be repeated")
    parser.add_argument("--jobs", type=int, default=1, help="the most scenarios that run at the same time (1)")
    parser.add_argument("--marked", choices=MARKS, help="only the scenarios with this mark")
    parser.add_argument("--unmarked", choices=MARKS, action="append", default=[],
                        help="only the scenarios without this mark; may be repeated")
    parser.add_argument("--list", action="store_true", help="print the names only")
    options = parser.parse_args()
    use_sqlite_of(options.build_dir)
    patterns = options.filter + options.names
    specs = [spec for spec in find_scenarios(patterns) if is_wanted(spec, options)]
    for pattern in patterns:
        if not any(matches(spec["name"], [pattern]) for spec in specs):
            print("no scenario matches the filter %s" % pattern, file=sys.stderr)
            return 1
    if options.list:
        print("\n".join(spec["name"] for spec in specs))
        return 0
    return print_counts(execute(specs, options.build_dir, options.jobs))


if __name__ == "__main__":
    sys.exit(main())
