"""The gate's selection, the kinds of failures, and the run of the last release's scenarios.

Most of these scenarios run the real runner in a small repository with made-up scenarios and one made-up program.
"""
import collections
import pathlib
import re
import shutil
import subprocess
import textwrap

from runner import plan
from runner.changes import RECENT_COMMITS, definitions, has_changed
from support.client import RESPONSE_MARGIN_S, socket_timeout_s
from support.harness import scenario
from support.npm import need
from support.releases import PROGRAMS, git, run

NO_PROGRAM = "runs none of our programs"
HEADER = '''
import os, pathlib, subprocess, threading
from support.client import Answer
from support.cluster import wait_until
from support.harness import scenario

def attempt(ctx):
    with open(ctx.source_dir + "/attempts", "a") as f:
        f.write("x")
        return f.tell()

def miss_deadline():
    wait_until(lambda: False, 0, "nothing")

def log(ctx, text):
    pathlib.Path(ctx.directory, "node.out").write_text(text)

def program(ctx, *words):
    with open(ctx.directory + "/program.out", "w") as out:
        return subprocess.run([ctx.build_dir + "/grizzly-supervisor", *words], stderr=out).returncode
'''
PROGRAM = """
#include <stdlib.h>
int main(int argc, char **argv)
{
    char *p = malloc(1);
    free(p);
    if (argc > 1) {
        volatile char freed = *p;
    }
    return STATUS;
}
"""


class Repository:
    def __init__(self, ctx, **bodies):
        self.ctx, self.top = ctx, pathlib.Path(ctx.directory, "repository")
        self.top.mkdir()
        run(["cp", "-r", "--parents", "scripts", "tests/runner", "tests/support", "tests/integration/run.py",
             str(self.top)], ctx.source_dir)
        run(["chmod", "-R", "u+w", "."], self.top)
        self.write_scenarios(**bodies)
        self.build("plain")

    def write_scenarios(self, options="", **bodies):
        form = "\n@scenario(start=False, %s)\ndef %s(ctx):\n%s\n"
        (self.top / "tests/integration/test_bear.py").write_text(HEADER + "".join(
            form % (options, name, textwrap.indent(body, "    ")) for name, body in bodies.items()))

    def build(self, name, *flags, status=0):
        directory = self.top / ("build-" + name)
        directory.mkdir(exist_ok=True)
        (directory / "main.c").write_text(PROGRAM)
        run(["cc", "-w", "-DSTATUS=%d" % status, *flags, "-o", "grizzly", "main.c"], directory)
        for program in (*PROGRAMS, "grizzly-proxy", "grizzly-sink"):
            shutil.copy(directory / "grizzly", directory / program)

    def commit(self):
        git(self.top, "-c", "user.name=Bear", "-c", "user.email=bear@example.org", "-c", "commit.gpgsign=false",
            "commit", "-qam", "change", "--allow-empty")

    def release(self):
        need(self.ctx, "git")
        git(self.top, "init", "-q")
        git(self.top, "add", "tests")
        self.commit()
        (self.top / "CHANGELOG.md").write_text("## 1.0 (commit %s)" % git(self.top, "rev-parse", "HEAD").strip())

    def call(self, command, code=0):
        environment = dict(self.ctx.environment(), TMPDIR=self.ctx.directory, LD_PRELOAD="", GRIZZLY_OLD_COMMIT="")
        done = subprocess.run(command, shell=True, cwd=self.top, env=environment, capture_output=True, text=True)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout


@scenario(start=False, no_asan=NO_PROGRAM, cases={
    "wrong_value": ("assert n > 1", "FAIL", "wrong result", 1),
    "deadline_missed_once": ("n > 1 or miss_deadline()", "FLAKY", "missed deadline", 2),
    "deadline_missed_twice": ("miss_deadline()", "FAIL", "missed deadline", 2),
    "wrong_value_in_the_repeat": ("assert n == 1\nmiss_deadline()", "FAIL", "wrong result", 2),
    "hang": ("threading.Event().wait()", "FAIL", "missed deadline", 2),
    "deadline_after_an_assertion": ("log(ctx, \"Assertion `x' failed\")\nmiss_deadline()", "FAIL", "crash", 1),
    "unnoticed_segfault": ("log(ctx, 'node1 ended by signal 11')", "FAIL", "crash", 1),
    "lasting_error": ("wait_until(Answer(500, {}, b'{}').must, 0, 'rows')", "FAIL", "wrong result", 1),
    "unnoticed_sanitizer_report": ("log(ctx, 'ERROR: AddressSanitizer')", "FAIL", "crash", 1),
    "deadline_in_the_cleanup": ("try:\n assert False\nfinally:\n miss_deadline()", "FAIL", "wrong result", 1),
    "hang_in_the_cleanup": ("try:\n assert False\nfinally:\n threading.Event().wait()", "FAIL", "wrong result", 1),
    "deadline_after_a_failed_thread": ("t = threading.Thread(target=[].pop)\nt.start()\nt.join()\nmiss_deadline()",
                                       "FAIL", "wrong result", 1),
    "dead_scenario_process": ("os._exit(3)", "FAIL", "harness error", 1)})
def the_runner_reports(ctx, body, result, kind, attempts):
    r = Repository(ctx)
    r.write_scenarios("timeout_s=1" if "Event" in body else "", case="n = attempt(ctx)\nlog(ctx, 'up')\n" + body,
                      case_2="assert False")
    command, failed = "tests/integration/run.py --build-dir build-plain bear/case", int(result == "FAIL")
    output = r.call(command, failed)
    [line] = re.findall(r"^(?:FAIL|FLAKY|ok) .*", output, re.M)
    assert line.startswith("%s bear/case: %s; repeat with: " % (result, kind)) and line.endswith(command)
    assert output.endswith("\n%d passed, %d failed\n" % (1 - failed, failed))
    assert len((r.top / "attempts").read_text()) == attempts
    kept = list((r.top / "build-plain/integration-failures").iterdir())
    assert len(kept) == (attempts if failed else 1)
    for directory in kept:
        assert str(directory) in output and (directory / "node.out").read_text()
        assert command in (directory / "reason.txt").read_text()


@scenario(start=False, no_asan=NO_PROGRAM)
def a_shared_cluster_that_does_not_start_fails_each_scenario(ctx):
    r = Repository(ctx)
    r.write_scenarios("shared=True", first="pass", second="pass")
    assert r.call("tests/integration/run.py --build-dir build-plain", 1).endswith("\n0 passed, 2 failed\n")
    assert len(list(r.top.glob("build-plain/integration-failures/*/supervisor-*.out"))) == 2


@scenario(start=False, no_asan=NO_PROGRAM)
def an_expensive_scenario_is_named_unless_it_is_marked(ctx):
    r = Repository(ctx)
    with open(r.top / "tests/runner/reports.py", "a") as f:
        f.write("LONG_CPU_S = 0\n")
    for options, named in (("", ["bear/costly"]), ("long=True", [])):
        r.write_scenarios(options, costly="sum(range(1000000))")
        output = r.call("tests/integration/run.py --build-dir build-plain")
        assert re.findall(r"^EXPENSIVE (\S+)", output, re.M) == named


@scenario(start=False, no_asan="makes its own builds")
def a_use_after_free_in_a_new_scenario_fails_the_gate(ctx):
    r = Repository(ctx, old="pass")
    r.build("asan", "-fsanitize=address", "-no-pie")
    r.release()
    r.write_scenarios("long=True", old="pass", new="program(ctx, 'use')", plain_only="assert ctx.sanitizer")
    r.commit()
    assert r.call("tests/runner/gate.py plain --seed 1").endswith("\n1 passed, 0 failed\n")
    output = r.call("tests/runner/gate.py asan --seed 1", 1)
    assert re.search(r"^FAIL bear/new: crash; .* build-asan bear/new\n.*heap-use-after-free", output, re.M)
    assert re.search(r"^FAIL bear/plain_only: wrong result; .* build-plain bear/plain_only$", output, re.M)


@scenario(start=False, no_asan=NO_PROGRAM)
def recent_commits_and_the_working_tree_count_as_changes(ctx):
    def changed():
        return re.findall(r"^asan +(\S+) \(changed\)", r.call("tests/runner/gate.py list --seed 1"), re.M)

    r = Repository(ctx, first="pass", second="open('rows.sql')")
    r.release()
    r.write_scenarios(first="return", second="open('rows.sql')")
    for _ in range(RECENT_COMMITS):
        r.commit()
    assert changed() == ["bear/first"]
    r.commit()
    (r.top / "tests/integration/rows.sql").write_text("SELECT 1")
    (r.top / "tests/integration/test_cub.py").write_text(HEADER + "@scenario()\ndef born(c): pass")
    assert changed() == ["bear/second", "cub/born"]


@scenario(start=False, no_asan=NO_PROGRAM)
def a_scenario_changes_with_what_it_uses(ctx):
    old = textwrap.dedent("""
        ROWS = [1]
        ROWS.append(2)
        CASES = {"x": (3,)}
        def helper(): return ROWS
        @scenario()
        def a(c): helper()
        @scenario(cases=CASES)
        def b(c, n): return 4
        """)
    for before, after, expected in [
            ("1", "9", "a"), ("2", "9", "a"), ("3", "9", "b"), ("4", "9", "b"), ("4", "(4)  # four", ""),
            ("scenario()", "scenario(replicas=0)", "a"), ("scenario()", "scenario(long=True)", "")]:
        new = definitions(old.replace(before, after))
        assert "".join(name for name in "ab" if has_changed(definitions(old), new, {name}, set())) == expected


@scenario(start=False, no_asan=NO_PROGRAM)
def the_plan_depends_on_the_seed_and_omits_only_marked_scenarios_and_variants(ctx):
    def places(found, file):
        return collections.Counter(place for name, place in found.items() if name.startswith(file + "/"))

    files = {"ordinary": (2 * plan.ASAN_BUDGET, set()), "shared": (20, set()), "long": (32, {"long"}),
             "upgrade": (3, {"long"}), "quick": (3, {"quick"}), "no_asan": (3, {"no_asan"}),
             "new": (3, {"long", "quick"}), "new_no_asan": (3, {"long", "no_asan"}), "new_full": (3, {"full_only"}),
             "cases": (9, set()), "released": (9, set())}
    specs = [{"name": "%s/%d" % (file, n), "file": file, "marks": marks, "shared": file == "shared", "tables": None,
              "function": file if file in ("cases", "released", "shared") else (file, n)}
             for file, (count, marks) in files.items() for n in range(count)]
    changed = {spec["name"] for spec in specs if spec["file"].startswith("new")}
    plans = [plan.plan_gate(specs, changed, seed) for seed in range(160)]
    assert plans[0] == plan.plan_gate(specs, changed, 0) != plans[1]
    for found in plans:
        assert list(found.values()).count("asan") == plan.ASAN_BUDGET
        assert set(places(found, "ordinary")) == {"plain", "asan"} and len(places(found, "shared")) == 1
        assert places(found, "long") == {"plain": 2, "omitted": 30}
        assert places(found, "upgrade") == places(found, "no_asan") == places(found, "new_no_asan") == {"plain": 3}
        assert places(found, "new") == {"asan": 3} and places(found, "quick") == {"quick": 3}
        assert places(found, "new_full") == {"omitted": 3} and "omitted" not in places(found, "released")
        cases = places(found, "cases")
        assert cases["plain"] == -((cases["asan"] - 9) // plan.VARIANT_ROTATION)
    for spec in specs:
        if spec["file"] in ("ordinary", "shared", "long"):
            assert len({found[spec["name"]] for found in plans}) == 2
        if spec["file"] == "cases":
            assert {found[spec["name"]] for found in plans} == {"plain", "asan", "omitted"}
    changed = {spec["name"] for spec in specs if spec["file"] == "ordinary"}
    found = plan.plan_gate(specs, changed, 0)
    assert places(found, "ordinary") == {"asan": plan.ASAN_BUDGET, "plain": plan.ASAN_BUDGET}
    assert places(found, "shared") == {"plain": 20}
    changed = {spec["name"] for spec in specs if spec["file"] == "long"}
    assert places(plan.plan_gate(specs, changed, 0), "long") == {"asan": 3, "plain": 2, "omitted": 27}


@scenario(start=False, no_asan=NO_PROGRAM, timeout_s=120, long=True)
def a_changed_status_fails_the_scenario_of_the_last_release(ctx):
    r, command = Repository(ctx, status="assert program(ctx) == 0", other="pass"), "tests/runner/compatibility.py"
    r.release()
    assert r.call(command).endswith("\n2 passed, 0 failed\n")
    r.build("plain", status=5)
    r.write_scenarios(status="assert program(ctx) == 5")
    r.commit()
    repeat = re.search(r"^FAIL bear/status: .*; repeat with: (.*)", r.call(command, 1), re.M)[1]
    assert r.call(repeat, 1).endswith("\n0 passed, 1 failed\n")


@scenario(start=False, no_asan=NO_PROGRAM)
def the_socket_outwaits_the_time_limit_of_its_request(ctx):
    for request in [("/query", {}, b'{"timeout_ms": 90000}'), ("/changes?timeout_ms=90000", {}, None),
                    ("/v3/pipeline", {"Grizzly-Timeout-Ms": "90000"}, b"{}")]:
        assert socket_timeout_s(30, *request) == 90 + RESPONSE_MARGIN_S and socket_timeout_s(200, *request) == 200
    assert ctx.cluster(settings={"query": {"timeout_ms": 500000}}).client().timeout_s > 500
