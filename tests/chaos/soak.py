#!/usr/bin/env python3
"""Runs an application on a small volume without an operator, and checks that the cluster's resources level off.

A restart would hide a leak, so masters are killed only in the first quarter of the run. The second quarter has
switchovers, which every process survives, and the second half is calm.
"""
import argparse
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

import evidence  # noqa: E402
import soak_levels  # noqa: E402
import soak_transactions  # noqa: E402
from findings import VIOLATION, Findings, command_line  # noqa: E402
from soak_clients import (NODES, SCHEMA, TENANTS, TIMEOUT_MS, Migrator, Reporter, SlowReader, Traffic,  # noqa: E402
                          Writer)
from soak_samples import HEADINGS, Sampler, print_row  # noqa: E402
from support import tokens  # noqa: E402
from support.cluster import Skip, remove_directory  # noqa: E402
from support.disk_space import mount_volume  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402

# These are the only settings that differ from the defaults. A busy machine must not count as a failed node.
SETTINGS = {"commit_timeout_ms": 60000, "heartbeat": {"misses": 100, "stall_ms": 60000},
            "roles": {"teller": soak_transactions.ROLE}, "logging": {"audit": ["schema", "denied"]}}
KILLS, SWITCHOVERS, CALM = "kills", "switchovers", "calm"
SLOW_READERS = 6  # more than query.slow_threads
WRITE_PERIOD_S, REPORT_PERIOD_S, DOWNLOAD_PERIOD_S, MIGRATION_PERIOD_S = 0.35, 1, 17, 23
TRANSFER_PERIOD_S = 0.1
FAILOVER_PERIOD_MAX_S = 15  # Each node has a term in every quarter of a long series.


def start_cluster(ctx, volume_mb):
    place, settings = os.path.join(ctx.directory, "volume"), dict(SETTINGS)
    try:
        mount_volume(ctx, place, volume_mb)
    except Skip as reason:
        print("SKIP the small volume (%s); log.keep_bytes limits the log instead" % reason, flush=True)
        settings["log"] = {"keep_bytes": 64 << 20}
    ctx.store_settings = {}
    return ctx.cluster(data_dir=place, settings=settings).start()


class Soak:
    def __init__(self, c, options, findings):
        self.c, self.seconds, self.findings = c, options.seconds, findings
        self.dice = random.Random(options.seed)
        self.traffic = Traffic(c)
        self.sampler = Sampler(self.traffic)
        c.ok(SCHEMA, timeout_ms=TIMEOUT_MS)
        self.writers = [Writer(self.traffic, self.new_dice(), tenant) for tenant in range(TENANTS)]
        c.ok(soak_transactions.SCHEMA, timeout_ms=TIMEOUT_MS)
        token = tokens.add(c, "teller", "teller")
        self.tellers = [soak_transactions.Teller(self.traffic, self.new_dice(), number, token)
                        for number in range(soak_transactions.TELLERS)]
        self.pids = self.await_pids()
        self.ended = threading.Event()
        self.started = time.monotonic()

    def new_dice(self):
        return random.Random(self.dice.getrandbits(64))

    def elapsed_s(self):
        return time.monotonic() - self.started

    def phase(self):
        if self.elapsed_s() < self.seconds / 4:
            return KILLS
        return SWITCHOVERS if self.elapsed_s() < self.seconds / 2 else CALM

    def await_pids(self):
        return self.c.pids_in(self.c.wait_all_up(40))

    def check_no_restart(self):
        pids = self.await_pids()
        assert pids == self.pids, "a node has restarted without a cause: %s became %s" % (self.pids, pids)

    def kill(self, master):
        with self.traffic.outage():
            self.c.kill(master)
            for node in NODES:  # Each node must have caught up, and must forward to the new master.
                self.c.wait(lambda: self.c.ok("SELECT count(*) FROM ledger", node=node), 40, node + " to serve")
            self.pids = self.await_pids()

    def switch_over(self, master):
        """The command refuses a replica that lags, as one may on a busy machine."""
        successor = NODES[(NODES.index(master) + 1) % len(NODES)]

        def has_moved():
            return self.c.master() != master or self.c.command("switchover", "--to", successor).returncode == 0
        self.c.wait(has_moved, 40, "a switchover to " + successor)

    def change_master(self):
        self.check_no_restart()
        phase, master = self.phase(), self.c.master()
        if phase == CALM:
            return
        evidence.append(self.c.ctx, evidence.FAULTS, "%8.1f %s: %s" % (self.elapsed_s(), phase, master))
        with self.traffic.master_change():
            if phase == KILLS:
                self.kill(master)
            else:
                self.switch_over(master)
        self.sampler.counts[phase] += 1

    def repeat(self, what, step, period_s, pause_s):
        """A late step is not made up for, so a busy machine gets less load."""
        with self.findings.checking(what):
            while not self.ended.wait(pause_s):
                due = time.monotonic() + period_s
                step()
                pause_s = max(0, due - time.monotonic())

    def threads(self):
        groups = [("a writer", [writer.step for writer in self.writers], WRITE_PERIOD_S),
                  ("a teller", [teller.step for teller in self.tellers], TRANSFER_PERIOD_S),
                  ("the reports", [Reporter(self.traffic, self.writers).step], REPORT_PERIOD_S),
                  ("a slow reader", [SlowReader(self.traffic, self.new_dice()).step for _ in range(SLOW_READERS)],
                   DOWNLOAD_PERIOD_S),
                  ("the migrations", [Migrator(self.traffic).step], MIGRATION_PERIOD_S),
                  ("the failovers", [self.change_master], min(self.seconds / 8, FAILOVER_PERIOD_MAX_S))]
        for what, steps, period_s in groups:
            pause_s = self.dice.uniform(0, period_s)
            for step in steps:
                yield threading.Thread(target=self.repeat, args=(what, step, period_s, pause_s), daemon=True)

    def watch(self):
        interval_s = max(10, self.seconds / 24)
        print_row(HEADINGS)
        row_due_s = 0
        while row_due_s < self.seconds and not self.findings.found:
            row_due_s = min(self.seconds, row_due_s + interval_s)
            while self.elapsed_s() < row_due_s and not self.findings.found:
                self.sampler.take(self.phase())
                time.sleep(1)
            if self.sampler.interval:
                self.sampler.print_interval(self.elapsed_s())

    def run(self):
        threads = list(self.threads())
        for thread in threads:
            thread.start()
        with self.findings.during("the samples"):
            self.watch()
        self.ended.set()
        for thread in threads:
            thread.join()
        print("\t" + self.sampler.summary(), flush=True)

    def check(self):
        for writer in self.writers:
            if writer.is_in_doubt:
                self.findings.not_run.append("the final rows of tenant %d, whose last write failed" % writer.tenant)
            else:
                writer.check_all_rows()
        if self.findings.found:
            self.findings.not_run.append("the levels, the checksums and the orderly stop")
            return
        ignored = [soak_levels.MEMORY] if self.c.ctx.sanitizer else []  # A sanitizer keeps freed blocks.
        judged, growing = soak_levels.judge(self.sampler.samples, ignored)
        for phase in (KILLS, SWITCHOVERS, CALM):
            print("\tlevels judged, %s: %s" % (phase, ", ".join(sorted(judged.get(phase, ["none"])))), flush=True)
        self.findings.add(VIOLATION, *growing)
        self.check_no_restart()
        self.c.wait_converged()
        self.c.check_integrity()
        self.c.stop()


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", type=os.path.abspath, default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31))
    parser.add_argument("--seconds", type=float, default=60, help="latency and slow leaks need at least 900 (60)")
    parser.add_argument("--volume-mb", type=int, default=512, help="the tmpfs that the three nodes share (512)")
    options = parser.parse_args()
    if options.seconds <= 0 or options.volume_mb <= 0:
        parser.error("--seconds and --volume-mb must be positive")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    name = "soak, seed %d" % options.seed
    print("%s: %g s on %d MiB" % (name, options.seconds, options.volume_mb), flush=True)
    findings = Findings()
    ctx = Context(options.build_dir, os.path.dirname(os.path.dirname(HERE)), tempfile.mkdtemp(prefix="gz-soak-"),
                  build_sanitizer(options.build_dir))
    try:
        with findings.checking("the run"):
            soak = Soak(start_cluster(ctx, options.volume_mb), options, findings)
            soak.run()
            soak.check()
        evidence.conclude(ctx, findings, name, command_line(os.path.abspath(__file__), vars(options)))
    finally:
        remove_directory(ctx.directory)
    print("0 passed, 1 failed" if findings.found else "1 passed, 0 failed")
    return findings.exit_code()


if __name__ == "__main__":
    sys.exit(main())
