#!/usr/bin/env python3
"""The network traffic and CPU time of three idle test hosts with TLS.

Run by bench.py in a process of its own, because it moves into the test hosts' network. Prints one JSON object.
"""
import json
import os
import pathlib
import re
import sys
import time

sys.dont_write_bytecode = True
sys.path[0] = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.dirname(sys.path[0]))

from context import new_context, new_parser  # noqa: E402
from support.hosts import Hosts  # noqa: E402
from workloads.databases import cpu_seconds_of  # noqa: E402

SETTLE_S = 10


def counters(host):
    """The bytes include the headers of Ethernet, IP and TCP."""
    fields = re.search(r"eth0:(.*)", pathlib.Path("/proc/%d/net/dev" % host.supervisor.pid).read_text())[1].split()
    return {"received_kbit": int(fields[0]) / 125, "sent_kbit": int(fields[8]) / 125,
            "cpu_ms": 1000 * cpu_seconds_of([host.supervisor.pid])}


def main():
    parser = new_parser(__doc__)
    parser.add_argument("--seconds", type=int, default=60)
    options = parser.parse_args()
    with new_context(options) as ctx:
        hosts = Hosts(ctx, tls=True).start()
        master = hosts.master()
        master.ok("CREATE TABLE t(a)")
        named = dict(zip(("the master's host", "a replica's host", "the other replica's host"),
                         (master, *hosts.others(master))))
        time.sleep(SETTLE_S)
        before = {name: counters(host) for name, host in named.items()}
        time.sleep(options.seconds)
        print(json.dumps({name: {key: (value - before[name][key]) / options.seconds
                                 for key, value in counters(host).items()} for name, host in named.items()}))


if __name__ == "__main__":
    main()
