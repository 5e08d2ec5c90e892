#!/usr/bin/env python3
"""What it costs that a master asks a majority: point reads and inserts on three test hosts, beside the lease.

Only host 2 has trust_clocks. The master alternates between it and host 1, so that the machine's load affects both
alike. Run by bench.py in a process of its own, for it moves into the test hosts' network. Prints one JSON object with
the medians of the rounds. cpu_us is the CPU time of all three nodes for a request.
"""
import json
import os
import statistics
import subprocess
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True
sys.path[0] = TESTS

from bench.bench_cluster import cpu_seconds  # noqa: E402
from bench.context import new_context, new_parser  # noqa: E402
from support.hosts import PORT, Host, Hosts  # noqa: E402

ROWS = 100000
READ = '{"sql":"SELECT id,name,amount FROM t WHERE id=?","params":[%r]}'
INSERT = '{"sql":"INSERT INTO w VALUES (?)","params":[%r]}'
LOADS = {"point reads, 64 connections": (READ, 64), "point reads, 1 connection": (READ, 1),
         "inserts, 64 connections": (INSERT, 64), "inserts, 1 connection": (INSERT, 1)}
MASTERS = {"default": 1, "trust_clocks": 2}


def run_load(master: Host, body: str, connections: int) -> dict[str, float]:
    pids = {host.number: host.pid(host.own_node()) for host in master.hosts}
    before = cpu_seconds(pids)
    result = json.loads(subprocess.run(
        [os.path.join(master.ctx.build_dir, "tests/bench/load"), "--address", "%s:%d" % (master.address, PORT),
         "--token-file", os.path.join(master.data_dir, "token"), "--body", body, "--connections", str(connections),
         "--duration-ms", "1000", "--ids", str(ROWS), "--expect", '"status":"ok"'],
        stdout=subprocess.PIPE, check=True).stdout)
    assert not any(result[kind] for kind in ("bad_status", "unexpected", "broken", "refused")), result
    return {"rate": result["rate"], "p50_us": result["p50_us"],
            "cpu_us": 1e6 * (sum(cpu_seconds(pids).values()) - sum(before.values())) / result["sent"]}


def measure(hosts: Hosts, rounds: int) -> dict[str, dict]:
    runs = {name: {mode: [] for mode in MASTERS} for name in LOADS}
    for _ in range(rounds):
        for mode, number in MASTERS.items():
            hosts.move_master(hosts[number])
            for name, load in LOADS.items():
                runs[name][mode].append(run_load(hosts[number], *load))
    results = {name: {mode: {key: round(statistics.median(run[key] for run in found), 1) for key in found[0]}
                      for mode, found in modes.items()} for name, modes in runs.items()}
    return {name: {**r, "ratio": round(r["default"]["rate"] / r["trust_clocks"]["rate"], 2)}
            for name, r in results.items()}


def main() -> None:
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with new_context(options) as ctx:
        hosts = Hosts(ctx)
        hosts[MASTERS["trust_clocks"]].variables["GRIZZLY_SET_TRUST_CLOCKS"] = "true"
        hosts.start()[1].ok("""CREATE TABLE w(n); CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, amount REAL);
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d)
            INSERT INTO t SELECT i, 'name ' || i, i / 4.0 FROM n""" % ROWS)
        print(json.dumps(measure(hosts, options.rounds)))


if __name__ == "__main__":
    main()
