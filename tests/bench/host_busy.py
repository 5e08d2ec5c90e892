#!/usr/bin/env python3
"""False failovers of three test hosts on an overloaded machine, by default and with the whole lease of trust_clocks.

Only host 2 has trust_clocks, and the master alternates between it and host 1. Run by bench.py in a process of its own,
because it moves into the test hosts' network. Prints one JSON object with the rounds in which the master has changed.
"""
import json
import os
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

from bench.context import new_context, new_parser  # noqa: E402
from support.hosts import Hosts  # noqa: E402
from support.load import Load  # noqa: E402

MASTERS = {"default": 1, "trust_clocks": 2}
LOOPS_PER_CORE = 8, 64
ROUND_S = 3
TIMED_OUT = 124


def overload(loop_count):
    """timeout ends its whole process group."""
    loops = "sha256sum /dev/zero & " * loop_count + "wait"
    assert subprocess.run(["timeout", str(ROUND_S), "sh", "-c", loops], check=False).returncode == TIMED_OUT


def has_failover(hosts, master, loop_count):
    hosts.wait_all_up()
    hosts.move_master(master)
    term = master.status()["term"]
    overload(loop_count)
    return hosts.master().status()["term"] != term


def measure(hosts, rounds):
    results = {}
    for loops in LOOPS_PER_CORE:
        counts = results["%d busy loops for each core" % loops] = dict.fromkeys(MASTERS, 0)
        for _ in range(rounds):
            for mode, number in MASTERS.items():
                counts[mode] += has_failover(hosts, hosts[number], loops * len(os.sched_getaffinity(0)))
    return results


def main():
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=10)
    options = parser.parse_args()
    with new_context(options) as ctx:
        hosts = Hosts(ctx, tls=True)
        hosts[MASTERS["trust_clocks"]].variables["GRIZZLY_SET_TRUST_CLOCKS"] = "true"
        load = Load(hosts.start()[3], writers=4)
        results = measure(hosts, options.rounds)
        load.stop()
        print(json.dumps(results))


if __name__ == "__main__":
    main()
