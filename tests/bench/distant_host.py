#!/usr/bin/env python3
"""The time of a page a minute after each host has restarted, with one host 40 ms away and `preferred_hosts` set.

A page is a transaction of ten requests, through grizzlydb or through grizzly-proxy. Both run throughout, and list all
hosts. The usual time is that of the same clients with only the master's URL. The pages take turns, so that the
machine's load affects all alike. It fails if a ratio of medians is above 1.2, the master is not on a preferred host,
or a request is forwarded.
"""
import argparse
import contextlib
import os
import random
import signal
import statistics
import sys
import time

sys.dont_write_bytecode = True
sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

from bench.driver_failover import new_context  # noqa: E402
from support import network  # noqa: E402
from support.driver import connect, grizzlydb, url_of  # noqa: E402
from support.hosts import Hosts  # noqa: E402
from support.local_proxy import LocalProxy  # noqa: E402
from support.metrics import metrics  # noqa: E402

DISTANT = 1  # The lowest number wins an election at equal positions, so this is the worst place for it.
URL_ORDER = (2, 1, 3)  # A driver that loses host 2 tries the distant host next.
ROUND_TRIP_MS = 40
SETTLE_S = 60
THINK_S = 0.5
RATIO_MAX = 1.2


def time_page_ms(db):
    began = time.monotonic()
    db.execute("UPDATE t SET n = n + 1")
    for _ in range(8):
        db.execute("SELECT n FROM t").fetchall()
    db.commit()
    return 1000 * (time.monotonic() - began)


@contextlib.contextmanager
def open_clients(listed):
    urls = [url_of(host) for host in listed]
    with LocalProxy(listed[0], urls=urls) as proxy, \
            contextlib.closing(connect(listed[0], ",".join(url + "/parallel/" for url in urls))) as direct, \
            contextlib.closing(grizzlydb.connect(proxy.url + "/parallel/", proxy.token)) as proxied:
        yield {"grizzlydb": direct, "proxy": proxied}


def browse(clients, seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for db in clients.values():
            time_page_ms(db)
        time.sleep(THINK_S)


def count_forwarded(hosts):
    return sum(sum(metrics(host)["grizzly_requests_forwarded_total"].values()) for host in hosts)


def measure(label, hosts, clients, options):
    """Prints one line, and returns whether the goal is met."""
    master, forwarded = hosts.master(), count_forwarded(hosts)
    with open_clients([master]) as usual:
        times = {db: [] for db in (*clients.values(), *usual.values())}
        for _ in range(options.pages):
            for db in random.sample(list(times), len(times)):
                times[db].append(time_page_ms(db))
    forwarded = count_forwarded(hosts) - forwarded
    is_met = master.number in options.prefer and forwarded == 0
    line = "%s: master on host %d, %d forwarded" % (label, master.number, forwarded)
    for name in clients:
        ms, usual_ms = statistics.median(times[clients[name]]), statistics.median(times[usual[name]])
        is_met &= ms <= RATIO_MAX * usual_ms
        line += "; %s %.1f ms / %.1f ms = %.2f" % (name, ms, usual_ms, ms / usual_ms)
    print(line, flush=True)
    return is_met


def restart(host, clients, cuts_power):
    """Returns a label for the result."""
    if cuts_power:
        host.power_off()
    else:
        host.stop()
    browse(clients, 2)
    interim = host.hosts.master()
    if cuts_power:
        host.power_on()
    else:
        host.start_supervisor()
    return "after host %d (master meanwhile on %d)" % (host.number, interim.number)


def run(hosts, options):
    hosts.set_distance(hosts[DISTANT], ROUND_TRIP_MS)
    hosts.start()[1].ok("CREATE TABLE t(n); INSERT INTO t VALUES (0)")
    hosts[DISTANT].command("restart", "all").check_returncode()  # It hands over without a suspension.
    hosts.wait_all_up()
    with open_clients([hosts[number] for number in URL_ORDER]) as clients:
        browse(clients, 2)
        is_met = measure("at first", hosts, clients, options)
        for number in URL_ORDER:
            label = restart(hosts[number], clients, options.power_cut)
            browse(clients, SETTLE_S)
            is_met &= measure(label, hosts, clients, options)
    return is_met


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--work-dir")
    parser.add_argument("--pages", type=int, default=200, help="for each median")
    parser.add_argument("--prefer", type=int, nargs="+", choices=(2, 3), default=[2], help="the preferred hosts")
    parser.add_argument("--power-cut", action="store_true", help="instead of an orderly stop")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    settings = {"preferred_hosts": [network.address(number, False) for number in options.prefer]}
    with new_context(options) as ctx, contextlib.closing(Hosts(ctx, settings=settings, tls=True)) as hosts:
        return 0 if run(hosts, options) else 1


if __name__ == "__main__":
    sys.exit(main())
