#!/usr/bin/env python3
"""How long writes stop when a host fails: three test hosts, and one client that writes through a host that survives.

Run by bench.py in a process of its own, for it moves into the test hosts' network. Prints one JSON object. The client
sends a write whose outcome is unknown again under the same request_id, and at the end every row must be there once.
Host 2 has trust_clocks, so its loss shows the baseline of a whole lease.
"""
import http.client
import json
import os
import random
import signal
import statistics
import sys
import threading
import time

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True
sys.path[0] = TESTS

from bench.context import new_context, new_parser  # noqa: E402
from support.balancer import Balancer, restart  # noqa: E402
from support.hosts import Hosts  # noqa: E402
from support.load import Load  # noqa: E402

ROLLING = "a rolling restart"
BASELINE = "the same with trust_clocks"
WATCH_S = 0.8  # where the master stays: longer than a lease


class Writer(threading.Thread):
    def __init__(self, host, last_row):
        super().__init__(daemon=True)
        self.client = host.client(keep_alive=True)
        self.last_row = last_row
        self.times, self.node = [], None  # of the acknowledgements; the node that gave the last
        self.failed = 0
        self.stopping = False
        self.start()

    def run(self):
        while not self.stopping:
            row = self.last_row + 1
            try:
                answer = self.client.query("INSERT INTO w VALUES (?)", [row], request_id="row-%d" % row).must()
            except (OSError, http.client.HTTPException, AssertionError):
                self.failed += 1
                continue
            self.times.append(time.monotonic())
            self.last_row, self.node = row, answer["node"]
        self.client.close()

    def longest_gap_ms(self, since):
        self.stopping = True
        self.join()
        return 1000 * max(b - a for a, b in zip(self.times, self.times[1:]) if b > since)


# name: (whether the master changes, what is done to (hosts, the master's host, the host without master or client))
FAULTS = {
    "no fault": (False, lambda hosts, master, third: None),
    "the master's process dies": (True, lambda hosts, master, third: master.signal(master.own_node(), signal.SIGKILL)),
    "its host loses power": (True, lambda hosts, master, third: master.power_off()),
    BASELINE: (True, lambda hosts, master, third: master.power_off()),
    "its host is cut off": (True, lambda hosts, master, third: hosts.isolate(master)),
    "nothing leaves its host": (True, lambda hosts, master, third: hosts.net.cut([master.number], [1, 2, 3], True)),
    "nothing reaches its host": (True, lambda hosts, master, third: hosts.net.cut([1, 2, 3], [master.number], True)),
    "a planned switchover": (True, lambda hosts, master, third: master.command("switchover").check_returncode()),
    "a replica's host loses power": (False, lambda hosts, master, third: third.power_off()),
}


class Rounds:
    def __init__(self, hosts):
        self.hosts = hosts
        self.last_row = 0
        self.dice = random.Random(1)

    def once(self, master, master_changes, fault):
        """(the longest gap between two acknowledgements in ms, failed requests)"""
        hosts = self.hosts
        hosts.move_master(master)
        asked, third = self.dice.sample(hosts.others(master), 2)
        writer = Writer(asked, self.last_row)
        old = hosts.wait(lambda: writer.node, 10, "a write")
        time.sleep(self.dice.uniform(0.2, 0.3))  # any moment between two heartbeats
        since = time.monotonic()
        fault(hosts, master, third)
        if master_changes:
            hosts.wait(lambda: writer.node != old, 10, "a write of another master")
        else:
            time.sleep(WATCH_S)
        gap_ms = writer.longest_gap_ms(since)
        self.last_row = writer.last_row
        self.repair()
        return gap_ms, writer.failed

    def repair(self):
        self.hosts.net.heal()
        for host in self.hosts:
            if host.supervisor is None:
                host.power_on()
        self.hosts.wait_all_up()
        self.hosts[1].wait_converged()

    def measure(self, name, rounds):
        master = self.hosts[2 if name == BASELINE else 1]
        gaps, failed = zip(*(self.once(master, *FAULTS[name]) for _ in range(rounds)))
        rows = self.hosts[1].query("SELECT count(*), count(DISTINCT n) FROM w WHERE n <= ?", [self.last_row]).rows[0]
        return {"ms": [round(gap, 1) for gap in gaps], "median_ms": statistics.median(gaps), "worst_ms": max(gaps),
                "failed": sum(failed), "lost": self.last_row - rows[1], "doubled": rows[0] - rows[1]}


def rolling_restart(hosts, rounds):
    """Eight clients behind a balancer write, without retries, while each round restarts one host."""
    for host in hosts:
        host.variables["GRIZZLY_SET_DRAIN_MS"] = "1000"
        restart(host)
    gaps = []
    with Balancer(hosts) as balancer:
        load = Load(balancer, writers=8)
        for number in range(rounds):
            with load.lock:
                del load.ack_times[:-1]
            restart(hosts[number % 3 + 1])
            gaps.append(load.longest_gap_ms())
        load.stop()
    rows = dict(map(tuple, hosts[1].query("SELECT k, count(*) FROM load GROUP BY k").rows))
    return {"ms": [round(gap, 1) for gap in gaps], "median_ms": statistics.median(gaps), "worst_ms": max(gaps),
            "failed": sum(load.errors.values()), "lost": len(load.acked.keys() - rows.keys()),
            "doubled": sum(rows.values()) - len(rows), "writes": len(load.acked)}


def main():
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--fault", action="append", choices=[*FAULTS, ROLLING])
    options = parser.parse_args()
    with new_context(options) as ctx:
        hosts = Hosts(ctx)
        hosts[2].variables["GRIZZLY_SET_TRUST_CLOCKS"] = "true"
        hosts.start()[1].ok("CREATE TABLE w(n INTEGER)")
        rounds = Rounds(hosts)
        print(json.dumps({name: rolling_restart(hosts, options.rounds) if name == ROLLING else
                          rounds.measure(name, options.rounds) for name in options.fault or [*FAULTS, ROLLING]}))


if __name__ == "__main__":
    main()
