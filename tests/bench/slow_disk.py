#!/usr/bin/env python3
"""The age of a replica's data when its syncs take longer than those of the other two hosts.

Clients insert rows at a fixed rate. Both replicas are asked in turn for their highest id, and the age is the time since
the next row was acknowledged. The replica with the usual disk is the baseline. It fails if the slow one is ever more
than 200 ms behind, or if the rate is not reached.
"""
import argparse
import concurrent.futures
import contextlib
import os
import signal
import statistics
import sys
import time

sys.dont_write_bytecode = True
sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

from bench.driver_failover import new_context  # noqa: E402
from support.faults import DiskFaults  # noqa: E402
from support.hosts import Hosts  # noqa: E402

WRITERS = 8
AGE_MS_MAX = 200
READ_EVERY_S = 0.02


def write(host, began, number, options):
    """Returns when each id was acknowledged."""
    client, acknowledged = host.client(keep_alive=True), {}
    for turn in range(number, options.rate * options.seconds, WRITERS):
        time.sleep(max(0.0, began + turn / options.rate - time.monotonic()))
        answer = client.query("INSERT INTO t(v) VALUES (randomblob(100)) RETURNING id")
        acknowledged[answer.rows[0][0]] = time.monotonic()
    return acknowledged


def read(replicas, writers):
    """Returns each replica's samples: when it was asked, and its highest id."""
    clients = {name: host.client(host.own_node(), keep_alive=True) for name, host in replicas.items()}
    samples = {name: [] for name in replicas}
    while not all(writer.done() for writer in writers):
        for name, client in clients.items():
            asked = time.monotonic()
            samples[name].append((asked, client.query("SELECT max(id) FROM t", consistency="stale").rows[0][0] or 0))
        time.sleep(READ_EVERY_S)
    return samples


def run(hosts, disk, options):
    for host in hosts:
        disk.prepare(host)
    hosts.start().move_master(hosts[1])
    hosts[1].ok("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
    hosts[1].wait_converged()
    disk.switch("sync", "delay %d" % options.delay_ms, os.path.realpath(hosts[3].data_dir))
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write, hosts[1], began, number, options) for number in range(WRITERS)]
        samples = read({"usual disk": hosts[2], "slow disk": hosts[3]}, writers)
    acknowledged = {row: at for writer in writers for row, at in writer.result().items()}
    rate = len(acknowledged) / (max(acknowledged.values()) - began)
    print("%.0f writes a second, %d slow syncs" % (rate, disk.hits("sync")))
    for name, reads in samples.items():
        ages_ms = [max(0.0, 1000 * (asked - acknowledged.get(row + 1, asked))) for asked, row in reads]
        print("%s: median %.0f ms, p99 %.0f ms, worst %.0f ms" % (
            name, statistics.median(ages_ms), statistics.quantiles(ages_ms, n=100)[-1], max(ages_ms)))
    return max(ages_ms) <= AGE_MS_MAX and rate >= 0.95 * options.rate


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--work-dir")
    parser.add_argument("--rate", type=int, default=1000, help="writes a second")
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--delay-ms", type=int, default=10, help="added to each sync of the third host")
    parser.add_argument("--tls", action="store_true")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with new_context(options) as ctx, contextlib.closing(Hosts(ctx, tls=options.tls)) as hosts:
        return 0 if run(hosts, DiskFaults(ctx), options) else 1


if __name__ == "__main__":
    sys.exit(main())
