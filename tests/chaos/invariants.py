#!/usr/bin/env python3
"""Checks that acknowledged transactions keep the invariants of common idioms, with real clients and through faults.

A run has one kind of transaction, on a cluster or in a group. trials.py draws the rounds, idioms.py and shop_trials.py
have the checks, and aimed_faults.py the faults. The exit codes are those of chaos.py.
"""
import argparse
import collections
import concurrent.futures
import os
import random
import signal
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCE_DIR = os.path.dirname(os.path.dirname(HERE))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(HERE))

import aimed_faults  # noqa: E402
import client_processes  # noqa: E402
import end_state  # noqa: E402
import evidence  # noqa: E402
import history  # noqa: E402
import idioms  # noqa: E402
import trials  # noqa: E402
from findings import EXIT_SKIPPED, HARNESS_ERROR, VIOLATION, Findings, command_line  # noqa: E402
from interleavings.shop import DEFAULT, KINDS, PATHS, READ_COMMITTED, kind_of  # noqa: E402
from shop_trials import Shops  # noqa: E402
from stage import Stage  # noqa: E402
from support.cluster import remove_directory  # noqa: E402
from support.group import Group  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402

LANES = 4  # of the trials that no fault is aimed at
RIVALS_BEFORE_FAULT_S, RIVALS_IN_LANE_S = 0.15, 0.01
COLUMNS = (*trials.OUTCOMES.values(), "aimed")


class Run:
    def __init__(self, options, ctx, client_names):
        self.options, self.ctx, self.client_names = options, ctx, client_names
        self.dice = random.Random(options.seed)
        faults = trials.draw_faults(self.dice, options.fault, options.faults)
        self.rounds = trials.draw_rounds(options.seed, options.idiom, client_names, faults, options.transactions,
                                         has_one_holder=options.kind == DEFAULT)
        self.played = []
        self.findings = Findings()
        self.history_path = os.path.join(ctx.directory, evidence.HISTORY)
        self.history = history.History(self.history_path)
        self.pool = concurrent.futures.ThreadPoolExecutor(128)
        self.served_kind = kind_of(options.kind, None, options.group)
        self.cluster = self.probes = self.clients = self.shops = None

    def start(self):
        options = self.options
        group = Group(self.ctx, 1 + options.group, replicas=2, settings=aimed_faults.settings(self.ctx.slow))
        self.cluster = group[1]
        self.fill_tables()
        self.probes = {c: aimed_faults.PROBE % (group.keys_of(number, "probe", "id")[0] if options.group else 1)
                       for number, c in group.clusters.items()}
        self.shops = Shops(self.cluster, self.served_kind, options.seed, options.group)
        self.shops.create()
        path = "" if options.kind == DEFAULT else PATHS[options.kind]
        self.clients = client_processes.Clients(list(self.probes), self.client_names, path, options.checkout)

    def execute(self):
        self.start()
        with self.findings.during("the rounds"), self.clients:
            self.clients.start()
            for this in self.rounds:
                self.play(this)
                self.played.append(this)
        self.history.close()
        tables = end_state.final_rows(self.cluster, "the trials", list(idioms.FINAL_QUERIES.values()), self.findings)
        ops = trials.ops_by_key(history.load(self.history_path))
        self.print_counts(ops)
        found = list(trials.judge(self.played, ops, idioms.rows_by_key(tables))) if tables else []
        self.report(found + [(VIOLATION, trial, text) for trial, text in self.shops.found])

    def fill_tables(self):
        rows = collections.defaultdict(list)
        for this in self.rounds:
            for trial in this.aimed + this.others:
                for table, row in idioms.IDIOMS[trial.idiom].first_rows(trial.key, self.dice):
                    rows[table].append(repr(row).replace("None", "NULL"))
        inserts = ["INSERT INTO %s VALUES %s" % (table, ", ".join(map(str, values))) for table, values in rows.items()]
        sql = "; ".join([idioms.TABLES, aimed_faults.TABLES,
                         *[*idioms.PARTITIONING, aimed_faults.PARTITIONING] * self.options.group, *inserts])
        # On a busy machine, this large write may exceed the short time limit of commits.
        self.cluster.wait(lambda: self.cluster.ok(sql, request_id="tables"), 20, "the tables")

    def run_lane(self, lane):
        for trial in lane:
            stage = Stage(self, [trial])
            stage.await_rivals(RIVALS_IN_LANE_S)
            stage.finish()

    def play(self, this):
        for c in self.probes:
            c.wait_all_up(60)
        stage = Stage(self, this.aimed)
        lanes = [self.pool.submit(self.run_lane, this.others[i::LANES]) for i in range(LANES)]
        stage.await_rivals(RIVALS_BEFORE_FAULT_S)
        started = time.monotonic()
        getattr(aimed_faults, this.fault)(*self.dice.choice(list(self.probes.items())), stage)
        line = "%.3f to %.3f: round %d, %s" % (started, time.monotonic(), this.number, this.fault)
        evidence.append(self.ctx, evidence.FAULTS, line)
        stage.finish()
        for lane in lanes:
            lane.result()
        if self.options.verbose:
            print("%s, ended at %.3f" % (line, time.monotonic()), flush=True)

    def print_counts(self, ops):
        """It also fails the run for an idiom, client or fault that no trial has tested."""
        faults = collections.Counter(this.fault for this in self.played)
        for field in ("idiom", "client", "fault"):
            print("\t%-46s%s" % (field, "".join("%13s" % column for column in COLUMNS)))
            for name, counts in sorted(trials.counts_by(field, self.played, ops).items()):
                label = "%s (rounds: %d)" % (name, faults[name]) if field == "fault" else name
                print("\t  %-44s%s" % (label, "".join("%13d" % counts[column] for column in COLUMNS)))
                if not counts["aimed" if field == "fault" else "acknowledged"]:
                    self.findings.add(HARNESS_ERROR, "no trial has tested the %s %s" % (field, name))
        total = sum(trials.counts_by("fault", self.played, ops).values(), collections.Counter())
        outcomes = trials.OUTCOMES.values()
        print("\t%d transactions through %d faults: %s" % (
            sum(total[outcome] for outcome in outcomes), faults.total() - faults[trials.NO_FAULT],
            ", ".join("%d %s" % (total[outcome], outcome) for outcome in outcomes)))
        print("\ttrials in a shop: %d judged, %d lack a result" % (self.shops.judged, self.shops.not_judged))

    def report(self, found):
        """The FAIL line shows only the first findings, so this lists where all of them are."""
        faults = collections.defaultdict(set)
        for kind, trial, text in found:
            subject = "%s with %s" % (trial.idiom, trial.client)
            self.findings.add(kind, "%s, fault %s: %s" % (subject, trial.fault, text))
            faults["%s: %s" % (kind, subject)].add(trial.fault)
        for subject in sorted(faults):
            print("\t%s; faults: %s" % (subject, ", ".join(sorted(faults[subject]))))


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", type=os.path.abspath, default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31), help="(a fresh one)")
    parser.add_argument("--kind", choices=KINDS, default=DEFAULT, help="of the transactions (default)")
    parser.add_argument("--group", action="store_true", help="use a group of two partitions")
    parser.add_argument("--transactions", type=int, default=2000, help="the least number of transactions (2000)")
    parser.add_argument("--faults", type=int, default=16, help="the number of faults (16)")
    for name, choices in (("idiom", idioms.IDIOMS), ("client", client_processes.LANGUAGES), ("fault", trials.FAULTS)):
        parser.add_argument("--" + name, nargs="+", choices=choices, default=list(choices), metavar="NAME",
                            help="only these of: " + ", ".join(choices))
    parser.add_argument("--checkout", type=os.path.abspath, default=SOURCE_DIR, metavar="DIR",
                        help="another release's source tree, whose drivers the clients use")
    parser.add_argument("--keep", metavar="DIR", type=os.path.abspath,
                        help="where a failed run leaves its files (BUILD-DIR/chaos-failures)")
    parser.add_argument("--verbose", action="store_true", help="print each round")
    changed = {name: value for name, value in vars(parser.parse_args()).items()
               if name in ("build_dir", "seed") or value != parser.get_default(name)}
    return parser.parse_args(), command_line(os.path.abspath(__file__), changed)


def main():
    options, command = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that everything is cleaned up
    name = "invariants, %s%s, seed %d" % (options.kind, ", group" * options.group, options.seed)
    started = time.monotonic()
    print(name, flush=True)
    ctx = Context(options.build_dir, SOURCE_DIR, tempfile.mkdtemp(prefix="gz-invariants-"),
                  build_sanitizer(options.build_dir))
    try:
        wanted = [name for name in options.client if options.kind != READ_COMMITTED or name in trials.LOCKING_CLIENTS]
        client_names = list(client_processes.available(ctx, wanted))
        if not client_names:
            return EXIT_SKIPPED
        run = Run(options, ctx, client_names)
        with run.findings.during("the run"):
            run.execute()
        for c in ctx.clusters:
            c.close()
        evidence.conclude(ctx, run.findings, name, command, options.keep)
    finally:
        remove_directory(ctx.directory)
    has_failed = bool(run.findings.found)
    if not has_failed:
        print("ok   %s (%.1f s)" % (name, time.monotonic() - started))
    print("%d passed, %d failed" % (not has_failed, has_failed))
    return run.findings.exit_code()


if __name__ == "__main__":
    sys.exit(main())
