"""The traffic between two partitions: bench.py --only group-queries.

It sends the statements and transactions of the other benchmarks of groups, and some that are not plain. The partitions
have no replicas, and reach each other only through relays, which count both directions with all headers. The baseline
is one cluster, or with --beside a group of the other build.
"""
from __future__ import annotations

import collections
import contextlib
import statistics
from collections.abc import Callable
from functools import cache, partial
from typing import Any

import partitions
from bench_cluster import BenchError
from workloads import costs, orm
from workloads.databases import Grizzly
from workloads.group_rates import COSTLY_ROWS, ROWS, Row
from workloads.report import heading, line
from workloads.rounds import Figures
from workloads.sessions import PARALLEL, PLAIN, HranaSession, Session, run_tasks

ACCOUNTS, SMALL_ROWS = 2000, 50
RUNS, TRANSACTIONS = 5, 40
STATEMENTS = {
    "a read by key": "SELECT * FROM accounts WHERE id = 2",
    "GROUP BY": partitions.GROUP_BY,
    "a join by key": partitions.JOIN,
    **costs.QUERIES,
    "an UPDATE without a key": "UPDATE accounts SET balance = balance + 1 WHERE city = 'city 7'",
}
NOT_PLAIN = {  # {table} has the columns of `post`.
    "a window": "SELECT max(n) FROM (SELECT rank() OVER (ORDER BY likes) AS n FROM {table})",
    "UNION": "SELECT likes FROM {table} WHERE id < 20 UNION SELECT author FROM {table} WHERE id < 10",
    "COLLATE with a filter": "SELECT id FROM {table} WHERE author = 7 AND title > 'a' COLLATE NOCASE ORDER BY id",
    "a FULL JOIN": "SELECT count(*) FROM {table} p FULL JOIN author a ON a.id = p.author",
    "a recursive CTE": "WITH RECURSIVE r(id) AS (SELECT 40 UNION SELECT likes FROM {table} JOIN r USING (id)) "
                       "SELECT id FROM r",
}


def load(db: Grizzly, orders: int) -> None:
    orm.load_posts(db)
    db.create("draft", "id INTEGER PRIMARY KEY, author INT, likes INT, title TEXT", "PARTITION BY (id)")
    db.query("INSERT INTO draft SELECT * FROM post WHERE id < %d" % SMALL_ROWS)
    db.query(partitions.SCHEMA + (";" + partitions.PARTITIONING) * db.is_group)
    db.insert("accounts", ((i, "city %d" % (i % 50), 100) for i in range(ACCOUNTS)))
    db.insert("orders", ((i % ACCOUNTS, i, i % 100, i % 1000) for i in range(orders)))


def counted(db: Grizzly, action: Callable[[], object]) -> Figures:
    before = db.relayed_bytes()
    return costs.cost(db, action, 1) | {"bytes": db.relayed_bytes() - before}


def medians(runs: list[Figures]) -> Figures:
    """They omit the first run's reading of the schema, and the partitions' periodic messages."""
    return {key: statistics.median(run[key] for run in runs) for key in runs[0]}


class GroupQueries:
    def __init__(self, bench: Any) -> None:
        self.bench, self.args = bench, bench.args
        self.results = bench.results["group-queries"] = {}
        self.databases: dict[str, Grizzly] = {}
        self.loaded = cache(lambda workload, db: workload(db))

    def run(self) -> None:
        with contextlib.ExitStack() as stack:
            start = partial(Grizzly, stack, self.bench, replicas=0, has_relays=True)
            port, other = self.args.http_port, self.args.beside
            self.databases = {"group": start(port, 2),
                              "baseline": start(port + 20, 2, other, group_claims=True) if other else start(port + 20)}
            for db in self.databases.values():
                load(db, 20000 if self.args.quick else 200000)
            heading("baseline: " + ("the other build" if other else "one cluster"), "bytes", "baseline", "CPU ms",
                    "baseline", "ratio")
            self.statements()
            for db in self.databases.values():
                db.query("DROP TABLE orders")  # Order entry has its own.
            for name, row in (ROWS | COSTLY_ROWS).items():
                self.compare(name, partial(self.transactions, row))

    def statements(self) -> None:
        texts = STATEMENTS | {"not plain, %d rows: %s" % (rows, name): sql.format(table=table)
                              for table, rows in (("draft", SMALL_ROWS), ("post", orm.POSTS))
                              for name, sql in NOT_PLAIN.items()}
        for name, action in orm.PAGES.items():
            self.compare_action("a page " + name, action)
        for title, sql in texts.items():
            self.compare_action(title, lambda s, _, sql=sql: s.execute(sql))

    def compare(self, title: str, measure: Callable[[Grizzly], Figures]) -> None:
        if self.args.match in title:
            result = self.results[title] = {name: measure(db) for name, db in self.databases.items()}
            ours, base = result.values()
            line(title, "%d" % ours["bytes"], "%d" % base["bytes"] if self.args.beside else "", "%.2f" % ours["cpu_ms"],
                 "%.2f" % base["cpu_ms"], "%.1f" % (ours["cpu_ms"] / base["cpu_ms"]))

    def compare_action(self, title: str, action: orm.Action) -> None:
        rows = collections.defaultdict[Grizzly, list[list[str]]](list)

        def run_once(db: Grizzly, s: Session, number: int) -> None:
            rows[db].append(sorted(map(repr, action(s, number) or ())))

        def measure(db: Grizzly) -> Figures:
            with contextlib.closing(HranaSession(db.clusters[0].client(), PLAIN)) as s:
                return medians([counted(db, partial(run_once, db, s, number)) for number in range(RUNS)])

        self.compare(title, measure)
        if rows[self.databases["group"]] != rows[self.databases["baseline"]]:
            raise BenchError("%s: the group and its baseline return different rows" % title)

    def transactions(self, row: Row, db: Grizzly) -> Figures:
        """The figures of one transaction of a single client."""
        workload = self.loaded(row.workload, db)
        case = row.case(workload)

        async def client(s: Session, first: int) -> None:
            for number in range(first, first + TRANSACTIONS):
                await (case.action or workload.transact)(s, 0, number)

        with contextlib.closing(db.session(workload.home(0), PARALLEL, case.is_remote)) as s:
            runs = [counted(db, partial(run_tasks, collections.deque([client(s, i * TRANSACTIONS)]), 0))
                    for i in range(RUNS)]
        return {key: value / TRANSACTIONS for key, value in medians(runs).items()}
