#!/usr/bin/env python3
"""Three test hosts that start with --peers: how soon they serve and vote, and what a rolling restart costs clients.

Run by bench.py in a process of its own, because it moves into the test hosts' network. Prints one JSON object.
"""
import json
import os
import statistics
import sys
import time

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True
sys.path[0] = TESTS

from bench.context import new_context, new_parser  # noqa: E402
from support.balancer import Balancer, is_ready, restart  # noqa: E402
from support.load import Load  # noqa: E402
from support.peers import Peers  # noqa: E402

DRAIN_MS = 500


def seconds_until_voting(hosts, host):
    since = time.monotonic()
    hosts.launch(host)
    hosts.wait_voters(*hosts.listed)
    return time.monotonic() - since


def found(hosts, turn, count=3):
    """From the start of the last host, which is each in turn, to the first acknowledged write."""
    for host in hosts.running():
        hosts.wipe(host)
    hosts.listed = hosts.all[:count]
    last = hosts.listed[turn % count]
    waiting = [host for host in hosts.listed if host is not last]
    hosts.launch(*waiting)
    hosts.wait(lambda: all(host.status()["standby"] for host in waiting), 20, "the other hosts to wait")
    since = time.monotonic()
    hosts.launch(last)
    last.wait_writable()
    return time.monotonic() - since


def return_elsewhere(hosts, turn, moves=True):
    """DNS keeps the old address, as a cache would."""
    host = hosts.all[turn % 3]
    host.move(10 + turn if moves else host.place)
    hosts.net.plug(host.number, host.place)
    seconds = seconds_until_voting(hosts, host)
    hosts.set_dns()
    return seconds


def return_empty(hosts, turn, moves):
    hosts.wipe(hosts.all[turn % 3])
    return return_elsewhere(hosts, 99 + turn, moves)


def restart_in_turn(hosts, rounds, drain_ms):
    for host in hosts:
        host.variables["GRIZZLY_SET_DRAIN_MS"] = str(drain_ms)
    found(hosts, 0)
    hosts.wait_voters(*hosts)
    with Balancer(hosts) as balancer:
        load = Load(balancer)
        for host in hosts.all * rounds:
            load.wait_more(200)
            restart(host, *hosts.options())
        load.stop()
        load.verify()
    return {"acknowledged": load.count(), "failed": sum(load.errors.values())}


def measure(hosts, rounds):
    def times(step, **more):
        seconds = [step(hosts, turn, **more) for turn in range(rounds)]
        hosts.wait(lambda: all(map(is_ready, hosts.listed)), 20, "all hosts to be ready")
        return {"median_s": statistics.median(seconds), "worst_s": max(seconds)}
    return {"times": {"a list of one host serves (baseline)": times(found, count=1),
                      "three hosts serve after the last start": times(found),
                      "a host votes after a reboot (baseline)": times(return_elsewhere, moves=False),
                      "a host votes at another address": times(return_elsewhere),
                      "a host votes with an empty disk": times(return_empty, moves=False),
                      "a host votes with both": times(return_empty, moves=True)},
            "restarts": {"drain_ms %d" % ms: restart_in_turn(hosts, max(1, rounds // 3), ms) for ms in (0, DRAIN_MS)}}


def main():
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=9)
    options = parser.parse_args()
    with new_context(options) as ctx:
        print(json.dumps(measure(Peers(ctx), options.rounds)))


if __name__ == "__main__":
    main()
