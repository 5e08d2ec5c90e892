#!/usr/bin/env python3
"""Runs the tests that check.sh describes, and counts them."""
import concurrent.futures
import os
import random
import re
import shlex
import subprocess
import sys
import textwrap
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(HERE))

from findings import EXIT_PASSED, EXIT_SKIPPED, HARNESS_ERROR, fail_line, settle  # noqa: E402

UNIT_TESTS = ("test_linear", "test_checks", "test_locks", "test_findings", "test_breaker", "test_end_state",
              "test_soak_levels", "test_paths", "test_idioms", "test_staleness", "test_stalls", "test_copies")
LIMIT = 1 << 31


def number_from_environment(name, default):
    text = os.environ.get(name) or str(default)
    if not text.isdecimal() or int(text) >= LIMIT:
        print("%s must be an integer from 0 to %d, not %r" % (name, LIMIT - 1, text), file=sys.stderr)
        sys.exit(2)
    return int(text)


def batches(build_dir, seed, seconds, is_sample):
    """The commands of a batch run at once, because they spend much of their time waiting."""
    def command(program, length, *options):
        return [os.path.join(HERE, program), "--build-dir", build_dir, "--seed", str(seed), "--seconds", str(length),
                *options]

    one_host = command("chaos.py", seconds, "--pool", "tiny")
    three_hosts = command("chaos.py", seconds, "--hosts", "--pause-ms", "10", "--pool", "default")
    group = command("partitions.py", seconds // 2, "--partitions", "3", "--pause-ms", "20")
    lifecycle = command("lifecycle.py", seconds * 5)
    group_lifecycle = command("lifecycle.py", seconds * 5, "--partitions", "2")
    soak = command("soak.py", seconds * 5)
    parallel_seconds = seconds // 2 if is_sample else seconds * 2
    serial = command("chaos.py", parallel_seconds, "--workload", "serial")
    parallel = [serial + ["--parallel", "--pool", "tiny"], serial + ["--drop-claims", "30", "--long-writes", "30"]]
    driver, proxy = (command("chaos.py", parallel_seconds, client, "--pause-ms", "10", "--pool", "default")
                     for client in ("--driver", "--proxy"))
    read_committed, root = ([client + ["--path", path] for client in (driver, proxy)]
                            for path in ("/read-committed/", "/"))
    disasters = [os.path.join(HERE, "disasters.py"), "--build-dir", build_dir, "--seed", str(seed)]
    invariants = [[os.path.join(HERE, "invariants.py"), "--build-dir", build_dir, "--seed", str(seed), "--kind", kind]
                  for kind in ("default", "parallel", "read-committed")]
    dropped_claims = ["--drop-claims", "30"]
    groups = [group + options for options in ([], ["--parallel"], dropped_claims,
                                              ["--workload", "locks", *dropped_claims])]
    if is_sample:  # Not by a remainder of the seed, from which the programs derive their settings.
        dice = random.Random(seed)
        pairs = [[one_host, group_lifecycle], [three_hosts, group_lifecycle], [dice.choice(groups), lifecycle]]
        small_group = command("partitions.py", parallel_seconds, "--partitions", "2", "--workload", "serial",
                              *dropped_claims)
        client = dice.choice([driver, proxy, *read_committed, *root])
        dice.choice(invariants).append("--group")
        return [dice.choice(pairs) + [soak, disasters + dice.choice([[], ["--hosts"]])],
                [dice.choice(parallel), client, small_group],
                [each + ["--faults", "4", "--transactions", "650"] for each in invariants]]
    return [[three_hosts, one_host], [group_lifecycle, lifecycle, soak], [*parallel, driver],
            [three_hosts + ["--parallel"], proxy], read_committed, root, invariants,
            *([each + ["--group"]] for each in invariants),
            [disasters + ["--disasters", "24"], disasters + ["--disasters", "12", "--hosts"]],
            *([variant] for variant in groups)]


def run_unit_tests(name, seed):
    """Returns how many have passed and failed."""
    result = unittest.TestResult()
    unittest.defaultTestLoader.loadTestsFromName(name).run(result)
    failures = result.failures + result.errors
    command = "CHAOS_SEED=%d %s" % (seed, shlex.join(["python3", os.path.join(HERE, name + ".py")]))
    for test, trace in failures:
        print(fail_line(test.id(), [HARNESS_ERROR], command))
        print(textwrap.indent(trace, "\t"), flush=True)
    return result.testsRun - len(failures), len(failures)


def run(command):
    """Returns the exit code and the output, without the program's own count. A failure always has a FAIL line."""
    done = subprocess.run([sys.executable, *command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", check=False)
    output = re.sub(r"(?m)^\d+ passed, \d+ failed\n", "", done.stdout)
    if done.returncode not in (EXIT_PASSED, EXIT_SKIPPED) and not re.search(r"(?m)^FAIL ", output):
        output = "%s\n\tthe program ended with %d and no report\n%s\n" % (
            fail_line(os.path.basename(command[0]), [HARNESS_ERROR], shlex.join(command)), done.returncode, output)
    return done.returncode, output


def run_batch(commands):
    """Returns how many have passed and failed. A run is repeated only after the others have ended."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = list(pool.map(run, commands))
    passed = failed = 0
    for command, result in zip(commands, results):
        code, output = settle(*result, repeat=lambda: run(command))
        print(output, end="", flush=True)
        if code == EXIT_PASSED:
            passed += 1
        elif code != EXIT_SKIPPED:
            failed += 1
    return passed, failed


def main():
    seed = number_from_environment("CHAOS_SEED", random.SystemRandom().randrange(LIMIT))
    seconds = number_from_environment("CHAOS_SECONDS", 20)
    is_sample = bool(os.environ.get("CHAOS_SAMPLE"))
    build_dir = os.path.abspath(os.environ.get("top_builddir", "."))
    print("seed %d" % seed, flush=True)
    os.environ["CHAOS_SEED"] = str(seed)  # for the unit tests
    counts = [run_unit_tests(name, seed) for name in UNIT_TESTS]
    counts += [run_batch(commands) for commands in batches(build_dir, seed, seconds, is_sample)]
    passed, failed = map(sum, zip(*counts))
    print("%d passed, %d failed" % (passed, failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
