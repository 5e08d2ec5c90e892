#!/usr/bin/env python3
"""What programs notice of failovers: exceptions, lost transactions, and their longest wait. They use the Python driver,
or @libsql/client through grizzly-proxy or HAProxy. It also measures the CPU time and memory of grizzly-proxy.

Run by bench.py in a process of its own, because it moves into the test hosts' network. Prints one JSON object. Except
behind HAProxy, it fails if an acknowledged write is missing or doubled, or has other values than the program was told,
or if a failed write is stored.
"""
import collections
import contextlib
import itertools
import json
import os
import random
import signal
import statistics
import sys
import time

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True
sys.path[0] = TESTS

from bench import failover_proxies  # noqa: E402
from bench.context import new_context, new_parser  # noqa: E402
from bench.failover_loads import JavaScriptLoad, PythonLoad  # noqa: E402
from support import npm  # noqa: E402
from support.driver import url_of  # noqa: E402
from support.driver_load import count_errors  # noqa: E402
from support.hosts import Host, Hosts  # noqa: E402

AFTER_GAP_S = 10.5  # A new master leaves the former one's keys free for 10 s.
ROUNDS_PER_CLUSTER = 10  # The supervisor waits ever longer before it restarts a node that keeps dying.


def kill(c):
    """Like the other faults, it returns the moment at which it began."""
    host = c.hosts.master() if isinstance(c, Host) else c
    pid = host.pid(host.master())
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
Case = collections.namedtuple("Case", "client start faults row_use share pause_s", defaults=[0.2])
DRIVER = "grizzlydb"
HOST_FAULTS = {"kill": (kill, 1), "power loss": (cut_power, 0.2), "isolation": (isolate, 0.2)}
CASES = {
    "grizzlydb: own rows, endpoint": Case(DRIVER, endpoint, (kill, switch_over), "own rows", 1),
    "grizzlydb: own rows, nodes' ports": Case(DRIVER, node_ports, (kill, switch_over), "own rows", 1),
    "grizzlydb: generated keys, endpoint": Case(DRIVER, endpoint, (kill,), "generated keys", 1),
    "grizzlydb: generated keys, nodes' ports": Case(DRIVER, node_ports, (kill,), "generated keys", 1),
    "grizzlydb: generated keys, 10 s apart": Case(DRIVER, endpoint, (kill,), "generated keys", 0.2, AFTER_GAP_S),
    "grizzlydb: generated keys, power loss": Case(DRIVER, three_hosts, (cut_power,), "generated keys", 0.2),
    **{"%s: %s, %s" % (client, row_use, name): Case(client, three_hosts, (fault,), row_use, share)
       for client in (DRIVER, *failover_proxies.PROXIES) for row_use in ("own rows", "one row")
       for name, (fault, share) in HOST_FAULTS.items()},
}
CPU, MEMORY = "grizzly-proxy: CPU time", "grizzly-proxy: memory"

Outcome = collections.namedtuple("Outcome", "calls moments waits_ms messages wrong")


def longest_waits_ms(calls, moments):
    """A call counts for the last fault before its end."""
    return [1000 * max(call.ended - call.began for call in calls if at < call.ended <= until)
            for at, until in zip(moments, [*moments[1:], time.monotonic()])]


def run_faults(ctx, case, rounds):
    with contextlib.ExitStack() as stack:
        if case.client != DRIVER:
            npm.provide_clients(ctx)  # The test hosts' network has no route to the registry.
        c, url = case.start(ctx)
        stack.callback((c.hosts if case.start is three_hosts else c).close)
        if case.client == DRIVER:
            load = PythonLoad(c, url, case.row_use)
        else:
            proxy = stack.enter_context(failover_proxies.PROXIES[case.client](c.hosts))
            load = JavaScriptLoad(c, "http://127.0.0.1:%d" % proxy.port, case.row_use)
        load.await_progress()
        dice, moments = random.Random(1), []
        for fault in case.faults * rounds:
            time.sleep(case.pause_s + dice.uniform(0, 0.2))
            moments.append(fault(c))
            load.await_progress()
            if case.start is three_hosts:
                repair_hosts(c.hosts)
            c.wait_all_up()
        calls = [call for call in load.stop() if call.ended > moments[0]]
        wrong = +collections.Counter(load.wrong)
        assert not wrong or case.client == "HAProxy", (wrong, load.messages)
        return Outcome(calls, moments, longest_waits_ms(calls, moments), load.messages, list(wrong.elements()))


def measure_faults(options, case):
    """A transaction counts as open at a fault if it had a generated key, and had not called commit() yet."""
    rounds, parts = max(1, round(options.rounds * case.share)), []
    for done in range(0, rounds, ROUNDS_PER_CLUSTER):
        with new_context(options) as ctx:
            parts.append(run_faults(ctx, case, min(ROUNDS_PER_CLUSTER, rounds - done)))
    calls, moments, waits_ms, messages, wrong = (list(itertools.chain(*lists)) for lists in zip(*parts))
    was_open = [call for call in calls if call.keyed_at and any(call.keyed_at < at < call.commit_at for at in moments)]
    return {"faults": len(moments), "calls": collections.Counter(call.kind for call in calls),
            "exceptions": count_errors(calls), "messages": sorted(set(messages)), "wrong": collections.Counter(wrong),
            "open": len(was_open), "survived": sum(not call.error for call in was_open),
            "median_ms": statistics.median(waits_ms), "worst_ms": max(waits_ms)}


def measure_cost(options, measure, *arguments):
    with new_context(options) as ctx, contextlib.closing(three_hosts(ctx)[0].hosts) as hosts:
        return measure(hosts, *arguments)


def measure(options, name):
    if name == CPU:
        return measure_cost(options, failover_proxies.measure_cpu, max(1, options.rounds // 10), options.requests)
    if name == MEMORY:
        return measure_cost(options, failover_proxies.measure_memory, int(options.size_gb * 1e9))
    return measure_faults(options, CASES[name])


def main():
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=50, help="of kills; the other faults take a fifth")
    parser.add_argument("--requests", type=int, default=24000, help="in each round for the CPU time")
    parser.add_argument("--size-gb", type=float, default=1.0, help="of the result for the memory")
    parser.add_argument("--match", default="", help="measure only the parts whose name contains this")
    parser.add_argument("--part", help="measure only the part with this name")
    parser.add_argument("--list", action="store_true", help="print only the names of the parts")
    options = parser.parse_args()
    names = [name for name in (*CASES, CPU, MEMORY) if options.match in name and options.part in (None, name)]
    if not names:
        parser.error("no part has such a name")
    print(json.dumps(names if options.list else {name: measure(options, name) for name in names}))


if __name__ == "__main__":
    main()
