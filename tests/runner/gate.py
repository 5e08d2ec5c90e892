#!/usr/bin/env python3
"""Runs the scenarios that the gate gives to build-plain or build-asan, or lists the place of every scenario."""
import argparse
import collections
import os
import sys

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from runner.discovery import SOURCE_DIR, find_scenarios, matches  # noqa: E402
from runner.changes import base_commit, changed_scenarios  # noqa: E402
from runner.execution import execute  # noqa: E402
from runner.plan import ASAN, OMITTED, PLAIN, QUICK, plan_gate  # noqa: E402
from runner.reports import FAIL, print_counts  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.cluster import Skip  # noqa: E402


def recently_changed(specs: list[dict]) -> set[str]:
    try:
        return changed_scenarios(SOURCE_DIR, base_commit(SOURCE_DIR), specs)
    except Skip as reason:
        print("SKIP the search for changed scenarios: it %s" % reason)
        return set()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("what", choices=(PLAIN, ASAN, "list"))
    parser.add_argument("--seed", type=int, required=True, help="the seed that the gate prints")
    parser.add_argument("--filter", default="", metavar="PATTERN", help="only the names that contain it")
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    build_dir = os.path.join(SOURCE_DIR, "build-" + options.what)
    use_sqlite_of(build_dir)
    specs = find_scenarios([])
    changed = recently_changed(specs)
    plan = plan_gate(specs, changed, options.seed)
    counts = collections.Counter(plan.values())
    print("%d of %d scenarios are new or changed; %d run under ASan, %d plain, %d in --quick, and %d only in --full" % (
        len(changed), len(specs), counts[ASAN], counts[PLAIN], counts[QUICK], counts[OMITTED]))
    specs = [spec for spec in specs if matches(spec["name"], [options.filter])]
    if options.what == "list":
        for spec in specs:
            print("%-8s%s%s" % (plan[spec["name"]], spec["name"], " (changed)" if spec["name"] in changed else ""))
        return 0

    specs = [spec for spec in specs if plan[spec["name"]] == options.what]
    reports = execute(specs, build_dir, options.jobs, is_gate=True)
    partial = {report.name for report in reports if report.has_read_sanitizer and report.result != FAIL}
    if options.what == ASAN and partial:
        print("%d scenarios check less under a sanitizer, and now run in the plain build" % len(partial))
        specs = [spec for spec in specs if spec["name"] in partial]
        reports += execute(specs, os.path.join(SOURCE_DIR, "build-plain"), options.jobs)
    return print_counts(reports)


if __name__ == "__main__":
    sys.exit(main())
