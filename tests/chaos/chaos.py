#!/usr/bin/env python3
"""Real processes under attack: clients that remember, faults that a seed decides, and a judgement of what was told.

    chaos.py --build-dir B [--seed N] [--seconds S | --faults N] [--workload NAME|all] [--runs R] [--keep DIR]
             [--beside RELEASE]
             [--links FORM] [--hosts] [--lease-ms N] [--pause-ms N] [--pool tiny|default]
             [--parallel] [--drop-claims PERCENT] [--driver] [--proxy] [--path PATH] [--long-writes PERCENT]
    chaos.py --check HISTORY       judges a register's history once more

A run: a cluster of three nodes, its data on a small file system of its own where mounting is permitted; clients that
record every request and answer; the faults of schedule.py, printed before they are done. Then everything is healed,
must come up and take writes again, and the history is judged: registers must be linearizable (linear.py), lists, bank
and single rows must hold what was acknowledged once and in order (checks.py), LSNs must never go back, and all nodes
must end with the same checksum and pass SQLite's integrity check and a scrub. A plain SQLite that has applied the
change feed must end with the same rows. Random transactions must be serializable (serial.py).
Stale reads must be as young as promised (staleness.py), status must report that writes fail (stalls.py), and the
archive and a consumer that stores rows by key must end with the cluster's rows (copies.py).
The seed decides faults and requests, but not the processes' own timing.
SIGKILL of everything stands for a power cut as far as processes go: the kernel keeps what was written and not synced,
so what fdatasync is worth is tests/sim's and the log's own tests' to show.

With --hosts each node is on a test host of its own, and hosts are cut off, paused and switched off (host_breaker.py).
With --beside some nodes run the programs of another release (other_release.py).
With --parallel some clients lock rows, and a lock must have one holder (locks.py).
With --driver the clients use the Python driver (driver_clients.py).
With --proxy they use grizzly-proxy, which is killed too (proxy_clients.py).
With --path either kind uses /read-committed/ or /, and checks the promises of that path (paths.py).
With --long-writes that share of the writes runs privately, and the master adopts their pages.

Ends with "N passed, N failed" (runs). findings.py has the kinds of failures.
Exit codes: 0 passed, 1 failed, 2 usage, 3 only deadlines were missed, 77 no test hosts here.
"""
import argparse
import collections
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(HERE))
sys.path.insert(0, HERE)

from support import certs, long_writes  # noqa: E402
import checks  # noqa: E402
import claims  # noqa: E402
import copies  # noqa: E402
import driver_clients  # noqa: E402
import end_state  # noqa: E402
import evidence  # noqa: E402
import history  # noqa: E402
import locks  # noqa: E402
import newcomers  # noqa: E402
import other_release  # noqa: E402
import paths  # noqa: E402
import proxy_clients  # noqa: E402
import schedule  # noqa: E402
import staleness  # noqa: E402
import stalls  # noqa: E402
import transactions  # noqa: E402
import workloads  # noqa: E402
from support.cluster import Skip, remove_directory  # noqa: E402
from breaker import Breaker  # noqa: E402
from findings import (EXIT_PASSED, EXIT_SKIPPED, HARNESS_ERROR, VIOLATION, Findings,  # noqa: E402
                      command_line, worst_exit_code)
from support.faults import DiskFaults  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402
from host_breaker import HostBreaker  # noqa: E402
from support.hosts import Hosts  # noqa: E402
from slow_faults import SlowFaults  # noqa: E402

SETTINGS = {"commit_timeout_ms": 2000, "query": {"turn_ms": transactions.TURN_MS},
            "store": {"segment_size_bytes": 1 << 20, "checkpoint_bytes": 256 << 10, "keep_bytes": 8 << 20}}
DISK_BYTES, DISK_BYTES_PER_S = 256 << 20, 1 << 20
SHORT_RUN_S = 20  # A longer run has a larger disk and a read-only replica, and archives less often.
VOTERS, READ_ONLY = ["node1", "node2", "node3"], "node4"
LINKS = ("ipc", "tcp", "tls")  # what the nodes' records cross


class Run:
    """One run: what the workers share."""

    def __init__(self, options, seed, directory):
        self.options, self.seed, self.directory = options, seed, directory
        self.ctx = Context(options.build_dir, os.path.dirname(os.path.dirname(HERE)), directory,
                           build_sanitizer(options.build_dir))
        self.slow = self.ctx.slow
        self.prefix = (options.path or transactions.PARALLEL).rstrip("/")  # of the driver and the proxy
        self.stopping = threading.Event()
        self.is_writable_again = False
        self.lock = threading.Lock()
        self.processes = 0
        self.tallies = collections.Counter()
        self.errors = collections.Counter()
        self.findings = Findings()
        self.failovers = self.proxies = None
        self.summary = {}
        self.large, self.large_writers = workloads.Large(seed), []
        self.old_nodes = other_release.choose_nodes(seed, VOTERS) if options.beside else []
        self.history_path = os.path.join(directory, evidence.HISTORY)

    def new_process(self):
        with self.lock:
            self.processes += 1
            return self.processes

    def tally(self, f, outcome, err):
        with self.lock:
            self.tallies[f, outcome] += 1
            if err:
                self.errors[err] += 1

    def client(self, worker, node):
        return self.cluster.client(node, timeout_s=12, keep_alive=True)

    def choose_node(self, dice, mode):
        """Whose own port a request goes to; None: the endpoint."""
        return dice.choice(self.nodes) if mode != "linearizable" or dice.random() < 0.25 else None

    def node_address(self, node):
        return self.cluster.address, self.cluster.node_port(node)

    def write_large(self):
        self.large_writers.append(workloads.LargeWriter(self, len(self.large_writers), self.large))
        self.large_writers[-1].start()

    def draw_addresses(self, dice):
        """For the driver: the endpoint, or the nodes' own ports."""
        c = self.cluster
        ports = [c.port] if dice.random() < 0.5 else map(c.node_port, dice.sample(self.nodes, len(self.nodes)))
        return [(c.address, port) for port in ports]

    def connect(self, dice, prefix):
        if self.proxies:
            return self.proxies.connect(dice, prefix)
        return driver_clients.Client(dice, self.cluster, self.draw_addresses(dice), prefix)

    # -- one after the other

    def plan(self):
        """Returns the schedule, and sets the length of the run."""
        count, self.seconds = self.options.faults, self.options.seconds
        if count:
            faults = schedule.make_enough(self.seed, count, self.slow, self.options.hosts)
            self.seconds = faults[count - 1].at
        else:
            faults = schedule.make_all(self.seed, self.seconds, self.slow, self.options.hosts)
        if self.options.parallel:  # Even a short run must lose its claims once.
            faults = sorted(faults + [schedule.Fault(self.seconds / 2, "kill", "master", 0.0)])
        return faults

    def execute(self):
        faults = self.plan()
        links = self.options.links or LINKS[self.seed % len(LINKS)]
        print("seed %s: %d faults in %g s, links over %s" % (
            self.seed, self.options.faults or len(faults), self.seconds, links))
        if self.old_nodes:
            print("\t%s: %s" % (self.options.beside, ", ".join(self.old_nodes)))
        if self.options.verbose:
            print("\n".join(schedule.describe(faults)))
        sys.stdout.flush()
        settings = dict(SETTINGS, durability=self.options.durability,
                        query=SETTINGS["query"] | transactions.query_settings(self.options, self.seed),
                        replication={"local": "ipc" if links == "ipc" else "tcp"})
        if self.options.durability != "async":  # Otherwise a backup may have writes that a failover discards.
            settings["archive"] = copies.archive_settings(self.ctx, self.seconds <= SHORT_RUN_S)
        if self.options.long_writes:
            os.environ[long_writes.VARIABLE] = str(self.options.long_writes)
        if self.options.path == "/":
            # All clients wait for one write lock and probe the cluster meanwhile, with a TLS handshake for each probe.
            # The holder's requests compete with those, and must fit into its time limit.
            settings["query"]["turn_ms"] *= self.slow * (2 if links == "tls" else 1)
        if self.options.driver:
            settings["query"]["stream_idle_ms"] = driver_clients.STREAM_IDLE_MS * self.slow
            settings |= driver_clients.prepare(self.seed, 256 << 10)
        try:
            with self.findings.during("the run"):
                self.disks = DiskFaults(self.ctx)
                self.attack(self.set_up(settings, links, faults))
        finally:
            self.stopping.set()
            if self.proxies:
                self.proxies.close()
            with self.findings.during("stopping the cluster"):
                self.close()

    def set_up(self, settings, links, faults):
        """Starts the cluster; returns the thread that will break it."""
        if links == "tls":
            settings["tls"] = certs.FILES
        self.cluster = self.ctx.cluster(replicas=2, settings=settings, data_dir=self.mount())
        if links == "tls":
            certs.make_certs(self.ctx, certs.certs_of(self.cluster))
            self.cluster.tls = certs.trusting(certs.certs_of(self.cluster))
        if self.old_nodes:
            other_release.install_for_nodes(self.cluster, self.options.beside, self.old_nodes)
        self.disks.prepare(self.cluster).start()
        self.guest = newcomers.GuestNode(self.cluster)
        return Breaker(self.cluster, faults, self.seed, self.disk_is_ours, self.findings)

    def equip(self, breaker):
        """Adds the read-only replica, and gives the breaker what the slow faults need."""
        self.nodes = list(VOTERS)
        if self.seconds > SHORT_RUN_S:
            self.cluster.ok("ADD REPLICA '%s:%d' READONLY" % self.node_address(READ_ONLY))
            self.cluster.replica_count += 1
            self.nodes.append(READ_ONLY)
            self.cluster.wait_all_up()
            breaker.read_only = READ_ONLY
        self.guest.residents = self.nodes
        breaker.wanted = self.options.faults
        breaker.slow_faults = SlowFaults(breaker, self.disks, self.guest, self.write_large)

    def close(self):
        for cluster in self.ctx.clusters:
            cluster.close()

    def workloads_of_workers(self, chosen):
        """All kinds at once share the processors of a few clients of each."""
        alone = chosen[0] if len(self.options.workloads) == 1 else None
        return [w for w in chosen for _ in range(w.workers if w is alone else max(2, w.workers // 2))]

    def mount(self):
        """A small file system for the data, so that a full disk hurts nobody else."""
        place = os.path.join(self.directory, "disk")
        os.makedirs(place)
        size = DISK_BYTES + (int(self.seconds) * DISK_BYTES_PER_S if self.seconds > SHORT_RUN_S else 0)
        self.disk_is_ours = os.geteuid() == 0 and subprocess.run(
            ["mount", "-t", "tmpfs", "-o", "size=%d,mode=0700" % size, "grizzly-chaos", place],
            capture_output=True, check=False).returncode == 0
        return place

    def attack(self, breaker):
        c = self.cluster
        self.equip(breaker)
        chosen = [workloads.BY_NAME[n](self.seed) for n in self.options.workloads]
        if self.options.driver:
            chosen.append(driver_clients.ProgramWorkload(self.seed))
        if self.options.parallel:
            chosen.append(locks.Locks(self.seed))
        if self.options.path:
            chosen.insert(0, paths.BY_PATH[self.options.path](self.seed))
        ticks = staleness.Ticks(self.seed)
        for w in [*chosen, ticks, self.large]:
            c.ok("; ".join(w.tables()))
        self.followers = self.start_followers()
        self.watchers = [stalls.Watcher(self, host, breaker.slow_faults) for host in self.ctx.clusters]
        self.archive = copies.Archive(self) if "archive" in c.config else None
        observers = self.watchers + ([self.archive] if self.archive else [])
        self.history = history.History(self.history_path)
        if self.options.proxy:
            self.proxies = proxy_clients.Proxies(self, c, self.seed, self.prefix)
            self.proxies.start()
        worker_class = driver_clients.Worker if self.options.driver else workloads.Worker
        workers = [worker_class(self, i, w) for i, w in enumerate(self.workloads_of_workers(chosen))]
        workers += ticks.make_workers(self, len(workers))
        chosen += [ticks, self.large]
        is_settled = False
        with self.findings.during("the recovery from the faults"):
            for thread in [*workers, *observers, breaker]:
                thread.start()
            self.await_faults(breaker)
            self.recover(workers)
            is_settled = True
        self.stopping.set()
        if not end_state.join([*workers, *self.large_writers, *observers, breaker], 40 * self.slow, self.findings):
            is_settled = False
        with self.findings.during("the last reads"):
            c.wait_writable(end_state.recovery_s(self.findings))  # Otherwise each read waits for a master.
            for number, w in enumerate(chosen, len(workers)):
                w.final(workloads.Worker(self, number, w))
        self.history.close()
        if is_settled:
            self.check_nodes()
        else:
            self.findings.not_run.append("the checksums, the integrity check, the copies and the scrub")
        for follower in self.followers:
            end_state.check_follower(follower, c if is_settled else None, 60 * self.slow, self.findings)
        self.judge(chosen)
        if is_settled:
            self.check_copies()
        self.report(breaker)

    def await_faults(self, breaker):
        if not end_state.join([breaker], self.seconds * 4 + 120 * self.slow, self.findings):
            breaker.stopping.set()
            breaker.join(60 * self.slow)

    def start_followers(self):
        """Every fifth run has no change feed. With async, a failover may make a position GONE."""
        if self.seed % 5 == 0 or self.options.durability == "async":
            return []
        self.cluster.ok("START FEED")
        return [copies.KeyedFollower(
            self.seed, lambda dice: self.client(dice.randrange(3), self.choose_node(dice, "stale")), snapshot=1)]

    def recover(self, workers):
        """With all faults undone the cluster serves again, and every client with it."""
        c = self.cluster
        if self.proxies:
            self.proxies.end_faults()
        c.wait_writable(end_state.recovery_s(self.findings))
        self.is_writable_again = True
        self.guest.remove_leftovers()
        before = [w.oks for w in workers]
        try:
            c.wait(lambda: all(w.oks > n or not w.is_alive() for w, n in zip(workers, before)), 40,
                   "every client to be served again")
        finally:
            if unserved := [w.name for w, n in zip(workers, before) if w.oks == n and w.is_alive()]:
                print("\tnot served: %s; all errors: %s" % (", ".join(unserved), dict(self.errors)))
        c.wait_all_up(60)
        if self.proxies:
            self.proxies.await_replays()
        if self.options.long_writes:
            self.check_adoptions()
        if "serial" in self.options.workloads:
            with self.findings.during("the evictions"):
                transactions.await_evictions(self.ctx.clusters)
            if self.options.parallel and not self.options.driver:
                with self.findings.during("the waits for claims"):
                    claims.await_waits(self.ctx.clusters)

    def check_adoptions(self):
        """The clients must still run, because a new master counts from 0."""
        def outcomes():
            return sum(map(long_writes.outcomes, self.ctx.clusters), collections.Counter())

        with self.findings.during("the adoptions"):
            self.cluster.wait(lambda: outcomes()["adopted"], 30, "an adoption", interval_s=0.1)
            print("\tlong writes on the last master: %s" % dict(outcomes()))
        if report := self.ctx.find_in_logs(["why=bad_structure"]):
            self.findings.add(VIOLATION, report)

    def check_nodes(self):
        with self.findings.during("the end of the waits"):
            claims.await_no_waiters(self.ctx.clusters)
            if self.options.driver:
                driver_clients.await_no_transactions(self.cluster)
            else:
                transactions.cancel_abandoned(self.cluster)
        with self.findings.checking("the checksums"):
            self.cluster.wait_converged(60)
        with self.findings.checking("the integrity check"):
            self.cluster.check_integrity()
        for host in self.ctx.clusters:
            with self.findings.checking("the scrub"):
                self.scrub(host)
        with self.findings.during("counting the failovers"):
            self.failovers = self.cluster.status()["failovers"]

    def check_copies(self):
        """The workloads' checks look for each acknowledged write in the cluster, so an equal copy has it too."""
        with self.findings.checking("the copies"):
            lsn, tables = copies.read_cluster(self.cluster)
            for follower in self.followers:
                if follower.has_finished:
                    self.findings.add(VIOLATION, *copies.differences("the consumer", follower.copy.tables(), tables))
            if self.archive:
                self.findings.add(VIOLATION, *self.archive.check(lsn, tables))

    def judge(self, chosen):
        ops = history.load(self.history_path)
        if self.options.driver:
            own = [op for op in ops if op.f not in ("tick", "last tick", "large")]  # These go past the driver.
            print(driver_clients.describe(own, self.prefix))
        for check in checks.check_errors, checks.check_conflicts, checks.check_lsns:
            with self.findings.during(check.__name__):
                self.findings.add(VIOLATION, *check(ops))
        with self.findings.during("judging the stalls"):
            outages = stalls.outages(ops)
            print("\tlongest time without a write: %.1f s" % max((last - first for first, last in outages), default=0))
            for watcher in self.watchers:
                self.findings.add(VIOLATION, *stalls.check(outages, watcher.samples, stalls.LIMIT_S * self.slow))
        for w in chosen:
            tables = end_state.final_rows(self.cluster, w.name, w.final_queries, self.findings)
            with self.findings.during("judging " + w.name):
                for text in w.check(ops, *tables) if tables else w.check_without_rows(ops):
                    self.findings.add(HARNESS_ERROR if isinstance(text, checks.Undecided) else VIOLATION, text)

    def scrub(self, host):
        """No damage may remain, except in an old record that the other nodes lack because they got snapshots."""
        done = host.command("scrub")
        if done.returncode == 0:
            return
        output = done.stdout + done.stderr
        lost = re.findall(r"DAMAGE REMAINS: record (\d+) of (node\d+)/wal", output)
        assert lost and len(lost) == output.count("DAMAGE REMAINS") and all(
            int(lsn) < self.cluster.node_status(other)["first_lsn"]
            for lsn, node in lost for other in self.nodes if other != node
        ), "scrub: exit %d: %s" % (done.returncode, output)
        print("\tno other node has kept: %s" % ", ".join("record %s of %s" % pair for pair in lost))

    def report(self, breaker):
        evidence.append(self.ctx, evidence.FAULTS, "\n".join(breaker.log))
        if self.options.verbose:
            print("\n".join(breaker.log))
        by_outcome = collections.Counter()
        for (_, outcome), n in self.tallies.items():
            by_outcome[outcome] += n
        print("\toperations: %s (%s)" % (sum(by_outcome.values()), ", ".join("%s %d" % i for i in sorted(
            by_outcome.items()))))
        print("\tfaults: %d (%s)" % (sum(breaker.done.values()), ", ".join("%s %d" % i for i in sorted(
            breaker.done.items()))))
        if breaker.slow_faults.met:
            print("\tthe slow faults met: %s" % ", ".join("%s %d" % i for i in sorted(breaker.slow_faults.met.items())))
        if breaker.skipped:
            print("\tskipped: %s" % ", ".join("%s %d" % i for i in sorted(breaker.skipped.items())))
        print("\terrors clients saw: %s" % ", ".join("%s %d" % i for i in sorted(self.errors.items())))
        print("\tfailovers: %s" % ("?" if self.failovers is None else self.failovers))
        self.summary = {"operations": by_outcome, "faults": breaker.done, "skipped": breaker.skipped}


class HostsRun(Run):
    """Each client keeps to one host, so that the clients of the other hosts go on when it is away."""
    hosts = None

    def set_up(self, settings, links, faults):
        lease_ms = self.options.lease_ms or 500 * self.slow
        chosen = {"trust_clocks": True} if self.seed % 4 == 0 else {}
        print("\tthree hosts, lease_ms %d" % lease_ms, *chosen)
        self.hosts = Hosts(self.ctx, 4, dict(settings, lease_ms=lease_ms, **chosen), tls=links == "tls")
        for host in self.hosts:
            self.disks.prepare(host)
        self.guest = newcomers.GuestHost(self.hosts[4], self.hosts[1])
        self.new_hosts = [host for host, node in zip(self.hosts, VOTERS) if node not in self.old_nodes]
        for host in self.ctx.clusters:
            if host not in self.new_hosts:
                other_release.install_for_host(host, self.options.beside)
        self.cluster = self.hosts.start(len(VOTERS))[1]
        return HostBreaker(self.hosts, faults, self.seed, self.findings)

    def close(self):
        if self.hosts is not None:
            self.hosts.close()

    def client(self, worker, node):
        return self.hosts[worker % 3 + 1].client(timeout_s=5, keep_alive=True)

    def choose_node(self, dice, mode):
        return None

    def node_address(self, node):
        """The read-only replica shares a voter's host, so it is sometimes cut off together with the master."""
        host = self.new_hosts[0] if node == READ_ONLY else self.hosts[VOTERS.index(node) + 1]
        return host.address, host.node_port(node)

    def draw_addresses(self, dice):
        return [(host.address, host.port) for host in dice.sample(self.ctx.clusters, len(VOTERS))]

    def workloads_of_workers(self, chosen):
        readers = [workloads.RegisterReader(self.seed)] * 3 if "register" in self.options.workloads else []
        return readers + super().workloads_of_workers(chosen)


def run_seed(options, seed, totals):
    """Returns the run's exit code."""
    clients = claims.describe(options) + (" at " + options.path if options.path else "")
    clients += ", long writes" if options.long_writes else ""
    clients += ", beside another release" if options.beside else ""
    name = "chaos, %s%s, seed %d" % ("three hosts" if options.hosts else "one host", clients, seed)
    command = command_line(os.path.abspath(__file__), dict(vars(options), seed=seed, runs=None, workloads=None))
    directory = tempfile.mkdtemp(prefix="gz-chaos-")
    run = (HostsRun if options.hosts else Run)(options, seed, directory)
    started = time.monotonic()
    try:
        run.execute()
        evidence.conclude(run.ctx, run.findings, name, command, options.keep)
    except Skip as e:
        print("SKIP: %s" % e)
        sys.exit(EXIT_SKIPPED)
    finally:
        remove_directory(directory)
    for what, counts in run.summary.items():
        totals[what].update(counts)
    totals["failovers"] += run.failovers or 0
    totals["seconds"] += time.monotonic() - started
    if not run.findings.found:
        print("ok   %s (%.1f s)" % (name, time.monotonic() - started), flush=True)
    return run.findings.exit_code()


def check_again(path):
    ops = [op for op in history.load(path)]
    bad = checks.check_errors(ops) + checks.check_lsns(ops) + checks.check_register(
        [op for op in ops if op.f in ("read", "write", "cas")])
    print("\n".join(bad) or "%d operations, no violation" % len(ops))
    return 1 if bad else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, help="the first seed (drawn and printed when left out)")
    parser.add_argument("--seconds", type=float, default=20.0, help="of attack in each run (20)")
    parser.add_argument("--faults", type=int, metavar="N", help="end each run after N faults, instead of --seconds")
    parser.add_argument("--beside", metavar="RELEASE",
                        help="one or two nodes run these programs: a directory, a commit, or 'last'")
    parser.add_argument("--workload", choices=[*workloads.BY_NAME, "all"], default="all")
    parser.add_argument("--durability", choices=("quorum", "all", "async"), default="quorum",
                        help="async promises less: a few runs must find lost writes, which shows that losses are found")
    parser.add_argument("--links", choices=LINKS, help="what the nodes' records cross (by the seed); tls: clients, too")
    parser.add_argument("--hosts", action="store_true", help="over three test hosts; needs root")
    parser.add_argument("--lease-ms", type=int, help="with --hosts (500); every fourth seed also sets trust_clocks")
    parser.add_argument("--pause-ms", type=float, default=0, help="of each client between two requests (0)")
    parser.add_argument("--runs", type=int, default=1, help="runs, each with the next seed (1)")
    parser.add_argument("--keep", metavar="DIR", type=os.path.abspath,
                        help="where failed runs leave their files (BUILD-DIR/chaos-failures)")
    parser.add_argument("--verbose", action="store_true", help="print the schedule and what was done")
    parser.add_argument("--check", metavar="HISTORY", help="judge a recorded history of registers, run nothing")
    transactions.add_options(parser)
    claims.add_options(parser)
    driver_clients.add_options(parser)
    parser.add_argument("--path", choices=paths.BY_PATH, help="of the driver's or the proxy's URL; implies --driver")
    parser.add_argument("--long-writes", type=int, choices=range(1, 101), metavar="PERCENT",
                        help="treat this share of the writes as long")
    options = parser.parse_args()
    if options.faults is not None and options.faults < 1:
        parser.error("--faults must be at least 1")
    if options.beside and os.path.isdir(options.beside):
        options.beside = os.path.abspath(options.beside)
    if options.path:
        if options.workload not in ("all", "register"):
            parser.error("--path has its own workloads")
        options.driver, options.workload = True, "register"
    driver_clients.apply_options(options)
    claims.apply_options(options)
    if options.check:
        return check_again(options.check)
    options.build_dir = os.path.abspath(options.build_dir)
    options.workloads = list(workloads.BY_NAME) if options.workload == "all" else [options.workload]
    if not os.access(os.path.join(options.build_dir, "grizzly-supervisor"), os.X_OK):
        print("no grizzly-supervisor in %s: build first, or say --build-dir" % options.build_dir, file=sys.stderr)
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that everything is cleaned up
    first = options.seed if options.seed is not None else random.SystemRandom().randrange(1 << 31)
    totals = collections.defaultdict(collections.Counter, failovers=0, seconds=0.0)
    codes = [run_seed(options, first + i, totals) for i in range(options.runs)]
    good = codes.count(EXIT_PASSED)
    if options.runs > 1:
        print("in all: %.0f s, operations %s, %d faults %s, skipped %s, failovers %d" % (
            totals["seconds"], dict(totals["operations"]), sum(totals["faults"].values()),
            dict(sorted(totals["faults"].items())), dict(totals["skipped"]), totals["failovers"]))
    print("%d passed, %d failed" % (good, options.runs - good))
    return worst_exit_code(codes)


if __name__ == "__main__":
    sys.exit(main())
