"""The result of a scenario, and what the runner prints about it."""
import dataclasses
import os
import pathlib
import re
import shlex

PASS, FAIL, SKIP, FLAKY = "ok", "FAIL", "SKIP", "FLAKY"
WRONG_RESULT, CRASH, MISSED_DEADLINE, HARNESS_ERROR = "wrong result", "crash", "missed deadline", "harness error"
EXPENSIVE_SHOWN = 20
LONG_CPU_S = 8  # in the plain build
ADDR_NO_RANDOMIZE = 0x40000


@dataclasses.dataclass
class Report:
    result: str
    text: str = ""
    kind: str = ""       # of a failure
    name: str = ""
    seconds: float = 0.0
    cpu_s: float = 0.0   # of all its processes
    notes: list[str] = dataclasses.field(default_factory=list)
    has_read_sanitizer: bool = False
    evidence: str = ""   # the directory with a failure's logs
    command: str = ""    # repeats a failure


def repeat_command(program: str, build_dir: str, names: list[str]) -> str:
    """The command that runs only these scenarios, with the seeds and the address space layout of this process."""
    words = ["%s=%s" % item for item in sorted(os.environ.items())
             if re.fullmatch(r"(GRIZZLY_(?!TESTS)\w+|APPLICATION)_(SEED|COUNT|ROUNDS|SECONDS|COMMIT)", item[0])]
    if int(pathlib.Path("/proc/self/personality").read_text(), 16) & ADDR_NO_RANDOMIZE:
        words += ["setarch", "-R"]
    program = os.path.relpath(program)
    words += [program if "/" in program else "./" + program, "--build-dir", os.path.relpath(build_dir)]
    return shlex.join(words + names)


def print_report(report: Report) -> None:
    times = ["%.1f s" % report.seconds, "CPU %.1f s" % report.cpu_s] if report.seconds else []
    notes = times + report.notes
    if report.result in (PASS, SKIP):
        print("%-4s %s (%s)" % (report.result, report.name, "; ".join(filter(None, notes + [report.text]))), flush=True)
        return
    print("%s %s: %s; repeat with: %s" % (report.result, report.name, report.kind, report.command))
    if report.evidence:
        notes.append("the logs are in " + report.evidence)
    print("\t%s\n\t%s" % (report.text.rstrip().replace("\n", "\n\t"), "; ".join(notes)), flush=True)


def print_costs(reports: list[Report], long_names: set[str], slowdown: int) -> None:
    print("CPU time: %.1f s, of which the most expensive scenarios took:" % sum(r.cpu_s for r in reports))
    by_cost = sorted(reports, key=lambda r: r.cpu_s, reverse=True)
    for report in by_cost[:EXPENSIVE_SHOWN]:
        print("%8.1f s  %s" % (report.cpu_s, report.name))
    for report in by_cost:
        if report.result == PASS and report.cpu_s > LONG_CPU_S * slowdown and report.name not in long_names:
            print("EXPENSIVE %s took %.0f s of CPU time (limit: %d s); make it cheaper, or mark it long=True" % (
                report.name, report.cpu_s, LONG_CPU_S * slowdown))


def print_counts(reports: list[Report]) -> int:
    """Prints the last line, and returns the exit code."""
    failed = sum(report.result == FAIL for report in reports)
    print("%d passed, %d failed" % (sum(report.result in (PASS, FLAKY) for report in reports), failed))
    return 1 if failed else 0
