"""The cost of federated queries beside postgres_fdw: bench.py --only federated-queries --postgres.

Bytes count both directions, with all headers. CPU times are those of all server processes. Every result is compared
with that of one SQLite database, whose CPU time is also the floor for Grizzly's.
"""
import collections
import concurrent.futures
import contextlib
import os
import sqlite3
import statistics
import time

from bench_cluster import BenchError
from federated import data
from federated.queries import ANALYTIC, APPLICATION, NOT_PLAIN, PUSHDOWN
from federated.systems import Clusters, ForeignServers
from workloads.report import heading, line

DELAY_S = 0.02
DELAYED_ROUND_TRIPS_MAX = 100  # A query with more is not run with the delay; the delay is added to its time instead.
SUMS = 300
FIGURES = ("bytes", "round_trips", "cpu_ms", "delayed_ms")
COLUMNS = ("bytes", "trips", "CPU ms", "20 ms away")
WIDTH = 11


def run_once(system, home, query, expected):
    before = system.counters()
    rows = system.query(home, query.sql, query.params)
    after = system.counters()
    if collections.Counter(map(tuple, rows)) != collections.Counter(expected):
        raise BenchError("%s: the result of %s differs from SQLite's" % (query.title, type(system).__name__))
    return {key: after[key] - before[key] for key in after}


def run(system, home, query, expected):
    """Returns the medians of three runs after a first one, which fetches the schemas. Slow queries run less often."""
    first = run_once(system, home, query, expected)
    count = 3 if first["cpu_ms"] < 300 else 1 if first["cpu_ms"] < 2000 else 0
    runs = [run_once(system, home, query, expected) for _ in range(count)] or [first]
    figures = {key: statistics.median(one[key] for one in runs) for key in first}
    if figures["round_trips"] > DELAYED_ROUND_TRIPS_MAX:
        return figures | {"delayed_ms": figures["ms"] + 1000 * DELAY_S * figures["round_trips"]}
    system.set_delay(DELAY_S)
    figures["delayed_ms"] = run_once(system, home, query, expected)["ms"]
    system.set_delay(0)
    return figures


def cells(figures):
    return [("%.1f" if key == "cpu_ms" else "%d") % figures[key] if figures else "" for key in FIGURES]


def mean_ratio(results, system, key):
    return statistics.geometric_mean(result[system][key] / result["postgres_fdw"][key] for result in results)


class Comparison:
    def __init__(self, stack, bench):
        script = list(data.load_script(data.generate(4500 if bench.args.quick else 45000)))
        self.match = bench.args.match or ""
        self.sqlite = stack.enter_context(contextlib.closing(sqlite3.connect(":memory:")))
        self.sqlite.executescript(";".join(sql for _, sql in script) + "; ANALYZE")
        self.grizzly = Clusters(stack, bench.args.http_port + 1000, bench.args.build_dir, bench.work_dir)
        self.analyzed = Clusters(stack, bench.args.http_port + 1030, bench.args.build_dir,
                                 os.path.join(bench.work_dir, "analyzed"))
        self.systems = {"grizzly": self.grizzly, "analyzed": self.analyzed}
        if bench.args.postgres:
            self.systems["postgres_fdw"] = ForeignServers(stack, bench.args.http_port + 1620)
        for system in self.systems.values():
            system.load(script)
        self.analyzed.analyze()

    def compare(self, home, query):
        local = query.sql.format(**{name: name for name in data.TABLES})
        began = time.thread_time()
        expected = self.sqlite.execute(local, query.params).fetchall()
        result = {"title": query.title, "sqlite": {"cpu_ms": 1000 * (time.thread_time() - began)}}
        self.grizzly.reconnect()
        self.analyzed.reconnect()
        if query.rewritten:
            result["rewritten"] = run(self.grizzly, home, query._replace(sql=query.rewritten, params=()), expected)
        result |= {name: run(system, home, query, expected) for name, system in self.systems.items()}
        line(query.title, *cells(result["grizzly"]), *cells(result.get("postgres_fdw")),
             "%.1f" % result["sqlite"]["cpu_ms"], width=WIDTH)
        line("  after ANALYZE", *cells(result["analyzed"]), width=WIDTH)
        if query.rewritten:
            line("  rewritten by hand", *cells(result["rewritten"]), width=WIDTH)
        return result

    def compare_all(self, title, queries, home):
        chosen = [query for query in queries if self.match in "%s: %s" % (title, query.title)]
        if chosen:
            heading(title, *COLUMNS, "fdw bytes", *COLUMNS[1:], "SQLite ms", width=WIDTH)
        return [self.compare(home or query.home, query) for query in chosen]

    def count_wrong_sums(self):
        """The sum needs several requests, and transfers commit between them."""
        def read_sums():
            return [self.grizzly.query("crm", "SELECT sum(n) FROM mine LEFT JOIN {account} USING (id)")
                    for _ in range(SUMS)]

        self.grizzly.reconnect()
        transfers = 0
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sums = pool.submit(read_sums)
            while not sums.done():
                self.grizzly.query("sales", "UPDATE account SET n = n + iif(id = 1, 1, -1) WHERE id IN (1, ?)",
                                   [data.ACCOUNTS])
                transfers += 1
        wrong = SUMS - sums.result().count([[100 * data.ACCOUNTS]])
        print("wrong sums beside %d remote transfers: %d of %d (target: none)" % (transfers, wrong, SUMS))
        return wrong


def print_summary(sets, has_postgres):
    if has_postgres:
        heading("geometric means, of postgres_fdw's", *COLUMNS, "SQLite CPU", width=WIDTH)
        for title, results in sets.items():
            line(title, *("%.2f" % mean_ratio(results, "grizzly", key) for key in FIGURES),
                 "%.2f" % mean_ratio(results, "sqlite", "cpu_ms"), width=WIDTH)
            line("  after ANALYZE", *("%.2f" % mean_ratio(results, "analyzed", key) for key in FIGURES), width=WIDTH)
        print("targets: bytes of applications 0.7, trips 0.15, CPU of analytic queries with sales local 1.2")
    if "pushdown" in sets:
        pairs = [(result["grizzly"], result["rewritten"]) for result in sets["pushdown"]]
        print("at most %.1f times the bytes of the rewritten query (target: 3), and %d more trips (target: 1)" % (
            max(ours["bytes"] / best["bytes"] for ours, best in pairs),
            max(ours["round_trips"] - best["round_trips"] for ours, best in pairs)))


SETS = (("application, sales remote", APPLICATION, "crm"), ("application, sales local", APPLICATION, "sales"),
        ("analytic, sales remote", ANALYTIC, "crm"), ("analytic, sales local", ANALYTIC, "sales"),
        ("pushdown", PUSHDOWN, None), ("not plain", NOT_PLAIN, None))


def measure_federated_queries(bench):
    with contextlib.ExitStack() as stack:
        comparison = Comparison(stack, bench)
        sets = {title: results for title, queries, home in SETS
                if (results := comparison.compare_all(title, queries, home))}
        print_summary(sets, bench.args.postgres)
        if comparison.match in "wrong sums":
            sets["wrong sums"] = comparison.count_wrong_sums()
        bench.results["federated-queries"] = sets
