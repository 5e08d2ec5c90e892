#!/usr/bin/env python3
"""Runs the last release's scenarios of routes, commands and clients against this tree's programs.

The scenarios, their runner and the manual that they quote all come from the release's commit, so a change cannot adapt
them. They pin whatever they happened to see, so this is a report for a release, and no part of the full run. Mend each
difference from documented behaviour, or name it in the changelog. GRIZZLY_OLD_COMMIT selects another release.
"""
import argparse
import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from runner.discovery import SOURCE_DIR, matches  # noqa: E402
from runner.execution import require_build, use_test_tools  # noqa: E402
from runner.reports import FAIL, PASS, Report, print_counts, print_report, repeat_command  # noqa: E402
from support.cluster import Skip  # noqa: E402
from support.releases import PROGRAMS, export_tree, git, release_commit, take  # noqa: E402

# The scenarios that do not run. A pattern is the beginning of FOLDER/FILE/SCENARIO.
OMITTED = {
    "the build and the tests themselves": """
        ./arm64/ ./bench/ ./build/ ./runner/ ./gate/ hosts/chart/ query/json/texts_are_taken_and_read_as_by_python
        python/package/ python/driver_parsers/""",
    "files, protocols between nodes and the console's markup, on which no user's program depends": """
        released/ replication/ store/ */*upgrade/ query/stale_indexes/ partition/partition_steps/ node/console
        transaction/upgraded_streams/""",
    "faults and load, with requests that other scenarios send too": """
        hosts/clocks/ hosts/resolver/ hosts/hosts_failover/ hosts/hosts_first_host/ hosts/hosts_lease/
        hosts/hosts_names/ hosts/hosts_regions/ hosts/hosts_renewal/ supervisor/accidents/ supervisor/failover/
        supervisor/numbers/ gateway/full_sockets/ gateway/applications/work_ query/crashes/ query/greedy/
        transaction/adoption_faults/""",
    "random tests, whose expected results come from SQLite or PostgreSQL": """
        */*_diff/ query/generated feed/feed_random/ transaction/parallel_random/ transaction/adoption_random/
        transaction/interleavings/""",
    "it would look for the pages that today's scripts name in the release's manual": "./docs/pages_named_in",
    "any new option or metric would fail them": "./docs/*_are_all_ supervisor/service/completion_offers",
}


def parse_reports(output: str) -> list[Report]:
    """The release's runner prints a result and a name, and indents the details of a failure with a tab."""
    form = r"^(ok|FAIL|SKIP|FLAKY) +(\w+/(?:\([^)\n]*\)|[^\s:]+))(.*)\n((?:\t.*\n)*)"
    return [Report(result, details[1:].replace("\n\t", "\n") or rest.strip(), name=name)
            for result, name, rest, details in re.findall(form, output, re.M)]


def prepare(commit: str, build_dir: str, place: pathlib.Path) -> None:
    """Puts the release's tree and our programs there. Its runner then keeps its failures apart from ours."""
    tree = place / "source"
    if tree.exists():
        shutil.rmtree(tree)
    export_tree(SOURCE_DIR, commit, str(tree))
    take(build_dir, place, (*PROGRAMS, "grizzly", "grizzly-proxy", "grizzly-sink"))
    if os.path.isdir(os.path.join(build_dir, "packaging")):
        shutil.copytree(os.path.join(build_dir, "packaging"), place / "packaging", dirs_exist_ok=True)
    # The scripts are commands too, so ours are the ones to test.
    shutil.copytree(os.path.join(SOURCE_DIR, "scripts"), tree / "scripts", dirs_exist_ok=True)
    (tree / "build-tools").symlink_to(os.path.join(SOURCE_DIR, "build-tools"))
    use_test_tools()
    if git(SOURCE_DIR, "diff", "--name-only", commit, "--", "tests/clients/package-lock.json"):
        os.environ["GRIZZLY_TESTS_NPM"] = str(place / "build-npm")


def public_scenarios(runner: pathlib.Path) -> list[str]:
    folders = {path.stem.removeprefix("test_"): path.parent.relative_to(runner.parent)
               for path in runner.parent.rglob("test_*.py")}
    names = subprocess.check_output([sys.executable, runner, "--list"], text=True).split()
    return [name for name in names if not any(
        fnmatch.fnmatchcase("%s/%s" % (folders[name.split("/")[0]], name), pattern + "*")
        for pattern in " ".join(OMITTED.values()).split())]


def run_release(runner: pathlib.Path, place: pathlib.Path, names: list[str], jobs: int) -> list[Report]:
    log = place / "scenarios.log"
    print("running %d scenarios; %s shows the progress" % (len(names), log), flush=True)
    with open(log, "w") as output:
        subprocess.run([sys.executable, runner, "--build-dir", place, "--jobs", str(jobs),
                        *("--filter=" + name for name in names)], stdout=output, stderr=output, check=False)
    reports = parse_reports(log.read_text(errors="replace"))
    missing = set(names) - {report.name for report in reports}
    if missing:
        sys.exit("FAIL the release's runner has not reported %d scenarios; see %s" % (len(missing), log))
    return reports


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", default="build-plain")
    parser.add_argument("--filter", action="append", metavar="PATTERN", help="only the names that contain it")
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    require_build(options.build_dir)
    try:
        commit = release_commit(SOURCE_DIR)
    except Skip as reason:
        print("SKIP the last release's scenarios: this step %s" % reason)
        return print_counts([])
    place = pathlib.Path(SOURCE_DIR, "build-compatibility")
    prepare(commit, options.build_dir, place)
    runner = place / "source/tests/integration/run.py"
    names = [name for name in public_scenarios(runner) if matches(name, options.filter or [""])]
    if not names:
        sys.exit("no scenario matches the filter")
    reports = run_release(runner, place, names, options.jobs)
    for report in reports:
        if report.result == FAIL:
            report.kind = "the last release's scenario fails"
            report.command = repeat_command(__file__, options.build_dir, ["--filter", report.name.partition("(")[0]])
            report.evidence = str(place / "integration-failures")
            print_report(report)
        elif report.result != PASS:
            print("%s %s: %s" % (report.result, report.name, report.text.partition("\n")[0]))
    return print_counts(reports)


if __name__ == "__main__":
    sys.exit(main())
