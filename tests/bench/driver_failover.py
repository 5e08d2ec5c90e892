#!/usr/bin/env python3
"""What programs with the Python driver notice of failovers: exceptions, lost transactions, and their longest wait.

Run by bench.py in a process of its own, because it moves into the test hosts' network. Prints one JSON object. It fails
if an acknowledged write is missing or doubled, or has other values than the program was told.
"""
import argparse
import collections
import itertools
import json
import os
import random
import signal
import statistics
import sys
import tempfile
import time

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True
sys.path[0] = TESTS

from support.cluster import remove_directory  # noqa: E402
from support.driver import url_of  # noqa: E402
from support.driver_load import DriverLoad, count_errors  # noqa: E402
from support.harness import Context  # noqa: E402
from support.hosts import Hosts  # noqa: E402

AFTER_GAP_S = 10.5  # A new master leaves the former one's keys free for 10 s.
ROUNDS_PER_CLUSTER = 10  # The supervisor waits ever longer before it restarts a node that keeps dying.


def kill(c):
    """Like the other faults, it returns the moment at which it began."""
    pid = c.pid(c.master())
    began = time.monotonic()
    os.kill(pid, signal.SIGKILL)
    return began


def switch_over(c):
    began = time.monotonic()
    c.command("switchover").check_returncode()
    return began


def cut_power(c):
    master = c.hosts.master()
    began = time.monotonic()
    master.power_off()
    return began


def isolate(c):
    """The programs still reach the host."""
    master = c.hosts.master()
    began = time.monotonic()
    c.hosts.isolate(master)
    return began


def endpoint(ctx):
    c = ctx.cluster().start()
    return c, url_of(c)


def node_ports(ctx):
    c = ctx.cluster().start()
    return c, ",".join(url_of(c, node) for node in [*c.replicas(), c.master()])


def three_hosts(ctx):
    """The timeout is the default, which the tests raise."""
    hosts = Hosts(ctx, settings={"commit_timeout_ms": 5000}, tls=True).start()
    return hosts[1], ",".join(map(url_of, hosts))


def repair_hosts(hosts):
    hosts.net.heal()
    for host in hosts:
        if host.supervisor is None:
            host.power_on()
    hosts.wait_all_up()


# faults: of each round. share: of --rounds. pause_s: the least time between two faults.
Case = collections.namedtuple("Case", "start faults generates_keys share pause_s")
CASES = {
    "own rows, endpoint": Case(endpoint, (kill, switch_over), False, 1, 0.2),
    "own rows, nodes' ports": Case(node_ports, (kill, switch_over), False, 1, 0.2),
    "generated keys, endpoint": Case(endpoint, (kill,), True, 1, 0.2),
    "generated keys, nodes' ports": Case(node_ports, (kill,), True, 1, 0.2),
    "generated keys, kills 10 s apart": Case(endpoint, (kill,), True, 0.2, AFTER_GAP_S),
    "own rows, power loss": Case(three_hosts, (cut_power,), False, 0.2, 0.2),
    "generated keys, power loss": Case(three_hosts, (cut_power,), True, 0.2, 0.2),
    "own rows, isolated host": Case(three_hosts, (isolate,), False, 0.1, 0.2),
}


def attack(ctx, case, rounds):
    """Returns the calls, the moments of the faults, and the exceptions' messages."""
    c, url = case.start(ctx)
    try:
        load, dice, moments = DriverLoad(c, url, generates_keys=case.generates_keys), random.Random(1), []
        for fault in case.faults * rounds:
            time.sleep(case.pause_s + dice.uniform(0, 0.2))
            moments.append(fault(c))
            load.await_progress()
            if case.start is three_hosts:
                repair_hosts(c.hosts)
            c.wait_all_up()
        return load.stop(), moments, load.messages
    finally:
        (c.hosts if case.start is three_hosts else c).close()


def attack_new_cluster(options, case, rounds):
    directory = tempfile.mkdtemp(prefix="driver-", dir=options.work_dir)
    ctx = Context(os.path.abspath(options.build_dir), os.path.dirname(TESTS), directory, "")
    ctx.store_settings = {}  # the defaults
    try:
        return attack(ctx, case, rounds)
    except AssertionError:
        print(ctx.log_tails(), file=sys.stderr)
        raise
    finally:
        remove_directory(directory)


def measure(options, case):
    """A transaction counts as open at a fault if it had a generated key, and had not called commit() yet."""
    rounds = max(1, round(options.rounds * case.share))
    parts = [attack_new_cluster(options, case, min(ROUNDS_PER_CLUSTER, rounds - done))
             for done in range(0, rounds, ROUNDS_PER_CLUSTER)]
    calls, moments, messages = (list(itertools.chain(*lists)) for lists in zip(*parts))
    was_open = [call for call in calls if call.keyed_at and any(call.keyed_at < at < call.commit_at for at in moments)]
    waits_ms = [1000 * max(call.ended - call.began for call in calls if call.ended > at and call.began < until)
                for at, until in zip(moments, [*moments[1:], time.monotonic()])]
    return {"faults": len(moments), "calls": collections.Counter(call.kind for call in calls),
            "exceptions": count_errors(calls), "messages": sorted(set(messages)),
            "open": len(was_open), "survived": sum(not call.error for call in was_open),
            "median_ms": statistics.median(waits_ms), "worst_ms": max(waits_ms)}


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--work-dir")
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--case", action="append", choices=CASES)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print(json.dumps({name: measure(options, CASES[name]) for name in options.case or CASES}))


if __name__ == "__main__":
    main()
