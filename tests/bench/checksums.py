#!/usr/bin/env python3
"""What page checksums cost, beside a build without them, and how long the repair of a page takes.

    tests/bench/checksums.py BUILD BASELINE-BUILD [--rounds N] [--rows N]

Two clusters of three nodes run at the same time and are measured in turns. Figures are medians of the rounds.
BUILD needs tests/bench/load.
"""
import argparse
import json
import os
import statistics
import subprocess
import tempfile
import time

from cluster import BenchError, Cluster

QUERIES = {"scan with sum()": "SELECT sum(amount) FROM t",
           "join by key": "SELECT sum(b.amount) FROM t a JOIN t b ON b.id = a.other WHERE a.id <= 200000",
           "count(*)": "SELECT count(*) FROM t"}
READ = {"sql": "SELECT name FROM t WHERE id = ?", "params": ["%r"]}
INSERT = {"sql": "INSERT INTO w(name) VALUES (?)", "params": ["name"]}


def fill(cluster, rows):
    client = cluster.client()
    client.query("CREATE TABLE t(id INTEGER PRIMARY KEY, other, amount, name)")
    client.query("CREATE TABLE w(id INTEGER PRIMARY KEY, name)")
    for first in range(1, rows + 1, 50000):
        client.query("INSERT INTO t WITH RECURSIVE n(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) "
                     "SELECT i, i * 7919 % ?2 + 1, i % 100, printf('name of row %d.%.70c', i, 'x') FROM n",
                     [first, rows])


def rate(args, cluster, body, connections):
    done = subprocess.run([os.path.join(args.build, "tests/bench/load"), "--address", cluster.endpoint, "--token-file",
                           cluster.token_file, "--body", json.dumps(body), "--connections", str(connections), "--ids",
                           str(args.rows), "--duration-ms", "500", "--expect", '"status":"ok"'],
                          capture_output=True, check=True)
    result = json.loads(done.stdout)
    if result["bad_status"] + result["unexpected"] + result["broken"] + result["refused"]:
        raise BenchError(result["first_bad"])
    return result["sent"] * 2


def query_ms(cluster, sql, params=None):
    client = cluster.client()
    began = time.monotonic()
    client.query(sql, params)
    return (time.monotonic() - began) * 1000


def compare(args, clusters, name, measure):
    pairs = []
    for i in range(args.rounds):
        order = clusters if i % 2 == 0 else clusters[::-1]
        figures = {c: measure(c) for c in order}
        pairs.append([figures[c] for c in clusters])
    print("%-32s %10.1f %10.1f %6.2f" % (name, *map(statistics.median, zip(*pairs)),
                                         statistics.median(a / b for a, b in pairs)), flush=True)


def repair_ms(cluster, row):
    """Flips a bit of a row in the master's main.db, and reads that row."""
    with open(os.path.join(cluster.data_dir, "node1", "main.db"), "r+b") as f:
        f.seek(f.read(16 << 20).index(b"name of row %d." % row))
        f.write(b"N")
    took_ms = query_ms(cluster, READ["sql"], [row])
    if not cluster.client().query(READ["sql"], [row])["rows"][0][0].startswith("name"):
        raise BenchError("the page was not repaired")
    return took_ms


def measure_all(args, clusters):
    print("%-32s %10s %10s %6s" % ("", "build", "baseline", "ratio"))
    for name, sql in QUERIES.items():
        compare(args, clusters, name + ", ms", lambda c, sql=sql: query_ms(c, sql))
    compare(args, clusters, "SELECT by key, 64 clients, /s", lambda c: rate(args, c, READ, 64))
    for clients in (1, 64):
        compare(args, clusters, "INSERT, %d clients, /s" % clients, lambda c, n=clients: rate(args, c, INSERT, n))
    times = [repair_ms(clusters[0], 1000 * i) for i in range(1, args.rounds + 1)]
    print("a read that repairs its page: median %.1f ms, longest %.1f ms" % (statistics.median(times), max(times)))
    sums, base = (os.path.getsize(os.path.join(clusters[0].data_dir, "node1", n)) for n in ("main.sums", "main.db"))
    print("main.sums has %.2f %% of main.db" % (100 * sums / base))


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("build")
    parser.add_argument("baseline")
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--rows", type=int, default=1000000)
    parser.add_argument("--http-port", type=int, default=9100)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=args.build) as work:
        clusters = [Cluster(os.path.abspath(build), os.path.join(work, str(i)), args.http_port + 400 * i)
                    for i, build in enumerate((args.build, args.baseline))]
        try:
            for cluster in clusters:
                cluster.start()
                fill(cluster, args.rows)
            measure_all(args, clusters)
        finally:
            for cluster in clusters:
                cluster.stop()


if __name__ == "__main__":
    main()
