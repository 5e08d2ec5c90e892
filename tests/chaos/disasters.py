#!/usr/bin/env python3
"""Loses all disks again and again, and checks that each restore gives what `status` and the exit codes have promised.

A site is one host with three nodes, or three hosts, and a bucket. Each of its lives begins with empty disks and the
same options, has a writer and some of ACTIONS, and ends in a disaster. tests/README.md lists the promises.
Ends with "N passed, N failed" (sites). The exit codes are those of chaos.py.
"""
import argparse
import collections
import os
import random
import signal
import sys
import tempfile
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(HERE))
sys.path.insert(0, HERE)

import evidence  # noqa: E402
from disaster_sites import OneHost, ThreeHosts  # noqa: E402
from findings import EXIT_SKIPPED, MISSED_DEADLINE, VIOLATION, Findings, command_line, worst_exit_code  # noqa: E402
from support import tokens  # noqa: E402
from support.cluster import NOT_YET, Skip, remove_directory  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402

LIVES = 6  # of one site
ARCHIVE_PROBLEMS = {"archive_failing", "archive_gap", "archive_has_later_writes", "archive_unchecked", "backup_failing",
                    "not_restorable"}
REPORT_S = 0.5  # within which `status` shows what a node knows


class Life:
    """One cluster, from its restore to its disaster. Times are those of time.monotonic()."""

    def __init__(self, run):
        self.run, self.site, self.dice = run, run.site, run.dice
        self.ended = threading.Event()
        self.promised = float("-inf")  # what was acknowledged before this moment must be restored
        self.has_bad_store = self.has_lost_master = False
        self.problems = {}

    def write(self):
        run = self.run
        while not self.ended.wait(0.01):
            run.sent += 1
            try:
                if self.site.any_host().client(timeout_s=2).query("INSERT INTO t VALUES (?)", [run.sent]).ok:
                    run.rows[run.sent] = time.monotonic()
            except NOT_YET:
                pass  # The row may or may not exist.

    def look(self):
        asked = time.monotonic()
        try:
            status = self.site.any_host().status()
        except NOT_YET:
            return
        found = {p["code"]: p["message"] for p in status["problems"] if p["code"] in ARCHIVE_PROBLEMS}
        if self.has_lost_master:  # That breaks off a backup, which is repeated.
            found.pop("backup_failing", None)
        self.problems |= found
        if not status["problems"]:
            self.promised = asked - self.site.lag_limit_s - REPORT_S * self.run.ctx.slow

    def watch(self):
        while not self.ended.wait(0.1):
            self.look()

    def pause(self, most_s):
        """The length of a fault is part of the schedule."""
        self.ended.wait(self.dice.uniform(0, most_s))

    # ---- actions

    def fail_over(self, seconds=0):
        """No master lives for a whole interval."""
        until, self.has_lost_master = time.monotonic() + seconds, True
        while True:
            self.site.kill_master()
            self.pause(0.6 * self.site.interval_s)
            if time.monotonic() > until:
                return

    def fail_over_for_long(self):
        self.fail_over(self.site.lag_limit_s + 2)

    def slow_store(self):
        self.has_bad_store = True
        self.site.delay_uploads(self.dice.uniform(0.2, 3))

    def break_store(self):
        self.has_bad_store = True
        self.site.s3.fail(self.dice.choice([503, 403, "drop", "hang"]), kind=self.dice.choice([None, "PUT"]))
        self.pause(self.dice.choice([1, self.site.lag_limit_s + 3]))
        if self.dice.random() < 0.6:
            self.site.s3.heal()

    def download(self):
        self.site.any_host().client().request("GET", "/backup")

    def start_second_cluster(self):
        self.site.start_second_cluster(self.dice)

    def change_tokens(self):
        """The command's exit code tells whether all hosts have the change, so only a success counts."""
        run, host = self.run, self.site.any_host()
        name = self.dice.choice([None, *(name for name, token in run.tokens.items() if token.is_valid)])
        if name is None:
            name = "app%d" % self.dice.getrandbits(40)
            done = host.command("token", "add", name, "--role", "read")
            text = done.stdout.strip()
        else:
            done, text = host.command("token", "revoke", name), run.tokens.pop(name).text
        if done.returncode == 0:
            run.tokens[name] = Token(text, done.args[4] == "add", time.monotonic())

    # ---- the end

    def end(self):
        self.look()
        self.has_lost_master = True
        way = self.dice.choice(["kill", "kill", "signal", "stop"])
        codes = self.site.kill() if way == "kill" else self.site.shut_down(way, self.dice)
        self.run.note("disaster: %s, exit codes %s" % (way, codes))
        if codes and not any(codes):
            self.promised = float("inf")
        elif codes and not self.has_bad_store:
            self.run.findings.add(VIOLATION, "a healthy cluster has stopped with the exit codes %s" % codes)

    def check_health(self):
        for code, message in self.problems.items():
            if not self.has_bad_store:
                self.run.findings.add(MISSED_DEADLINE if "too slow" in message else VIOLATION,
                                      "a healthy cluster has the problem %s: %s" % (code, message))

    def live(self):
        threads = [threading.Thread(target=job, daemon=True) for job in (self.write, self.watch)]
        for thread in threads:
            thread.start()
        try:
            for action in self.dice.choices(list(ACTIONS), ACTIONS.values(), k=self.dice.randint(0, 3)):
                self.run.note(action.__name__)
                action(self)
                self.pause(0.3)
            self.pause(self.dice.choice([0.1, 0.5, 1, self.site.lag_limit_s + 2]))
            self.end()
        finally:
            self.ended.set()
            for thread in threads:
                thread.join()
        self.check_health()


ACTIONS = {Life.fail_over: 6, Life.fail_over_for_long: 1, Life.slow_store: 3, Life.break_store: 2, Life.download: 2,
           Life.start_second_cluster: 3, Life.change_tokens: 5}
Token = collections.namedtuple("Token", "text is_valid since")


class Run:
    def __init__(self, ctx, seed, has_hosts, counts):
        self.ctx, self.dice, self.findings, self.counts = ctx, random.Random(seed), Findings(), counts
        self.site = (ThreeHosts if has_hosts else OneHost)(ctx, self.dice.choice([100, 100, 1000]))
        self.rows, self.tokens, self.sent = {}, {}, 0  # rows: when each was acknowledged

    def note(self, text):
        self.counts[text.split(",")[0]] += 1
        evidence.append(self.ctx, evidence.FAULTS, "%s %s" % (time.strftime("%T", time.gmtime()), text))

    def check_rows(self, host, promised):
        """Returns the restored rows, each with the time since when it is owed."""
        answer = host.query("SELECT n FROM t")
        restored = set() if "no such table" in answer.text else {n for n, in answer.must() and answer.rows}
        owed = {n for n, moment in self.rows.items() if moment < promised or n < max(restored, default=0)}
        self.counts["promised rows"] += sum(moment < promised for moment in self.rows.values())
        if owed - restored:
            self.findings.add(VIOLATION, "the restore lacks %d of %d promised rows, from row %d on" % (
                len(owed - restored), len(owed), min(owed - restored)))
        if host.query("SELECT * FROM post").ok:
            self.findings.add(VIOLATION, "the restore has the data of the second cluster")
        return {n: float("-inf") for n in restored}

    def check_tokens(self, host, promised):
        """Returns the tokens as the restored cluster has them."""
        found = {}
        for name, token in self.tokens.items():
            client = tokens.client_with(host, token.text)
            is_valid = client.query("SELECT 1").http != 401
            client.close()
            if token.since < promised and is_valid != token.is_valid:
                self.findings.add(VIOLATION, "the token %s %s" % (name, "is back" if is_valid else "is lost"))
            found[name] = Token(token.text, is_valid, float("-inf"))
        return found

    def restore(self, promised):
        """What was restored once is in the bucket, so every later restore owes it."""
        self.site.lose_disks(self.dice)
        if self.dice.random() < 0.4:
            self.note("no first backup")
            self.site.s3.fail("hang", kind="PUT", key="/backups/")
        host = self.site.start()
        promised = max(promised, -sys.float_info.max)
        self.rows, self.tokens = self.check_rows(host, promised), self.check_tokens(host, promised)
        host.ok("CREATE TABLE IF NOT EXISTS t(n INTEGER PRIMARY KEY)")

    def execute(self, lives):
        self.site.start().ok("CREATE TABLE t(n INTEGER PRIMARY KEY)")
        while lives > 0 and not self.findings.found:
            life, lives = Life(self), lives - 1
            life.live()
            self.restore(life.promised)


def run_site(options, seed, lives, counts):
    name = "disasters, %s, seed %d" % ("three hosts" if options.hosts else "one host", seed)
    ctx = Context(options.build_dir, os.path.dirname(os.path.dirname(HERE)), tempfile.mkdtemp(prefix="gz-chaos-"),
                  build_sanitizer(options.build_dir))
    try:
        run = Run(ctx, seed, options.hosts, counts)
        try:
            with run.findings.checking("the run"):
                run.execute(lives)
        finally:
            run.site.close()
        command = command_line(os.path.abspath(__file__), dict(vars(options), seed=seed, disasters=lives))
        evidence.conclude(ctx, run.findings, name, command)
    finally:
        remove_directory(ctx.directory)
    if not run.findings.found:
        print("ok   " + name, flush=True)
    return run.findings.exit_code()


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", type=os.path.abspath, default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31), help="of the first site")
    parser.add_argument("--disasters", type=int, default=LIVES, help="a new site begins after every %d" % LIVES)
    parser.add_argument("--hosts", action="store_true", help="over three test hosts; needs root")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    counts = collections.Counter()
    try:
        codes = [run_site(options, options.seed + done // LIVES, min(LIVES, options.disasters - done), counts)
                 for done in range(0, options.disasters, LIVES)]
    except Skip as e:
        print("SKIP: %s" % e)
        return EXIT_SKIPPED
    print("\t" + ", ".join("%s %d" % item for item in sorted(counts.items())))
    print("%d passed, %d failed" % (codes.count(0), len(codes) - codes.count(0)))
    return worst_exit_code(codes)


if __name__ == "__main__":
    sys.exit(main())
