"""The time of CANCEL QUERY, and the memory that SHOW STATEMENTS needs for a million forms. Used by bench.py."""

import concurrent.futures
import statistics
import time

from bench_cluster import BenchError
from vectors import anonymous_mib

ENDLESS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c"
BATCH = 500


def cancel_ms(cluster, sql):
    """The time until both clients have their responses."""
    admin = cluster.client()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        victim = pool.submit(cluster.client().query, sql)
        time.sleep(0.2)
        row, = admin.query("SHOW QUERIES", format="objects")["rows"]
        began = time.monotonic()
        admin.query("CANCEL QUERY '%s'" % row["id"])
        if "CANCELLED" not in str(victim.exception()):
            raise BenchError("queries: not cancelled: %s" % victim.exception())
        return 1000 * (time.monotonic() - began)


def measure(bench):
    client, results = bench.cluster.client(), {}
    print("\nCANCEL QUERY and SHOW STATEMENTS")
    client.query("CREATE TABLE cancelled(n)")
    for name, sql in ("read", ENDLESS), ("write", "INSERT INTO cancelled " + ENDLESS):
        times = results[name + "_ms"] = [cancel_ms(bench.cluster, sql) for _ in range(10)]
        print("    cancelling a %s: median %.0f ms, at most %.0f ms" % (name, statistics.median(times), max(times)))
    client.query("DROP TABLE cancelled")
    master, count = bench.cluster.master()["pid"], 100000 if bench.args.quick else 1000000
    before = anonymous_mib(master)
    for first in range(0, count, BATCH):
        client.query(";".join("SELECT 1 AS c%0100d" % i for i in range(first, first + BATCH)))
    if not any("cancelled" in row[0] for row in client.query("SHOW STATEMENTS")["rows"]):
        raise BenchError("queries: an expensive form was evicted")
    results["forms_mib"] = anonymous_mib(master) - before
    print("    %d forms: the master's anonymous memory grew by %.1f MiB" % (count, results["forms_mib"]))
    bench.results["queries"] = results
