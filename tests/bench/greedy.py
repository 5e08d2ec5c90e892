"""What statements without end cost everybody else. Used by bench.py.

Point reads, single-row writes and reads that are short but beyond the inline budget, on a few kept connections: alone first,
then beside four clients that send nothing but statements without end, each of which must get its TIMEOUT in time.
"""

import json
import os
import threading
import time

from bench_cluster import BenchError, Cluster

GREEDY = 4
CONNECTIONS = 4
TIMEOUT_MS = 1000
ENDLESS = "WITH RECURSIVE c(n) AS (SELECT %d UNION ALL SELECT n + 1 FROM c) "
MATCH = "hex(zeroblob(4000000)) LIKE '%%' || hex(zeroblob(20000)) || '%d%%'"
KINDS = {
    "reads": lambda i: ENDLESS % 1 + "SELECT count(*) FROM c",
    "writes": lambda i: "INSERT INTO greedy " + ENDLESS % 1 + "SELECT n FROM c",
    "writes, each another text": lambda i: "INSERT INTO greedy " + ENDLESS % i + "SELECT n FROM c",
    "reads, in one operation": lambda i: "SELECT " + MATCH % i,
    "writes, in one operation": lambda i: "INSERT INTO greedy SELECT " + MATCH % i,
}
SHORT_READ = json.dumps({"sql": "SELECT sum(amount) FROM t WHERE id < 20000"})


class Greedy:
    """Clients that ask for what has no end, again and again, and how long each answer took."""

    def __init__(self, cluster, text):
        self.cluster, self.text = cluster, text
        self.stopping = False
        self.took_ms, self.wrong, self.sent = [], [], 0
        self.threads = [threading.Thread(target=self.run, args=(n,)) for n in range(GREEDY)]
        for t in self.threads:
            t.start()

    def run(self, n):
        client = self.cluster.client()
        while not self.stopping:
            self.sent += 1
            began = time.monotonic()
            request = {"sql": self.text(self.sent * GREEDY + n), "timeout_ms": TIMEOUT_MS}
            status, body = client.request("POST", "/query", json.dumps(request).encode())
            self.took_ms.append((time.monotonic() - began) * 1000)
            if status != 504 and json.loads(body).get("code") != "OVERLOADED":
                self.wrong.append(body[:200])
        client.close()

    def stop(self):
        self.stopping = True
        for t in self.threads:
            t.join()


def measure(bench, cluster, bodies):
    return {name: bench.load(cluster.endpoint, body, CONNECTIONS, token_file=cluster.token_file)
            for name, body in bodies.items()}


def greedy(bench, bodies):
    bodies = {**bodies, "short read beyond the inline budget": SHORT_READ}
    cluster = Cluster(bench.args.build_dir, os.path.join(bench.work_dir, "greedy"), bench.args.http_port + 40, 2)
    results = {}
    try:
        cluster.start()
        bench.fill_tables(cluster)
        cluster.client().query("CREATE TABLE greedy(n)")
        alone = measure(bench, cluster, bodies)
        for kind, text in KINDS.items():
            crowd = Greedy(cluster, text)
            try:
                beside = measure(bench, cluster, bodies)
            finally:
                crowd.stop()
            if crowd.wrong:
                raise BenchError("a statement without end was answered: %s" % crowd.wrong[0])
            bench.heading("p99 beside %d endless %s" % (GREEDY, kind), "alone")
            for name in bodies:
                ours, theirs = beside[name], alone[name]
                bench.line("%s, %d connections" % (name, CONNECTIONS), bench.ms(ours["p99_us"]) + " ms",
                           bench.ms(theirs["p99_us"]) + " ms", "%.1f" % (ours["p99_us"] / theirs["p99_us"]),
                           bench.ms(ours["p50_us"]), bench.ms(ours["p99_us"]),
                           "%.0f/s, alone %.0f/s" % (ours["rate"], theirs["rate"]))
            print("    they failed after %.0f ms at most, timeout_ms is %d" % (max(crowd.took_ms), TIMEOUT_MS))
            results[kind] = {"alone": alone, "beside": beside, "longest_timeout_ms": max(crowd.took_ms)}
    finally:
        cluster.stop()
    bench.results["greedy"] = results
