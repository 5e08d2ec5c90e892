"""Counts the master's instructions for common requests. Unlike rates, the counts show a loss of a few per cent."""
from __future__ import annotations

import collections
import contextlib
import itertools
import json
import statistics
import subprocess
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from bench_cluster import BenchError
from callgrind import Callgrind
from workloads.checkout import Checkout
from workloads.databases import Grizzly
from workloads.sessions import COMMITTED, PARALLEL, PLAIN, HranaSession, Mode, hrana_statement, run_tasks

TABLE_ROWS, RESULT_ROWS, BULK_ROWS, BATCH_ROWS = 10000, 5000, 1000, 5000
COLUMNS = "id INTEGER PRIMARY KEY, name TEXT, amount REAL"
SELECT, INSERT = "SELECT id,name,amount FROM t WHERE ", "INSERT INTO w(name,amount) VALUES"


class Case(NamedTuple):
    title: str
    action: Callable[[int], object]  # takes the number of the repetition
    repetitions: int  # in each round
    rows: int = 1  # of each repetition
    before_round: Callable[[], object] = lambda: None  # is not counted


class Requests:
    def __init__(self, stack: contextlib.ExitStack, db: Grizzly) -> None:
        self.stack, self.db = stack, db
        self.client = stack.enter_context(contextlib.closing(db.clusters[0].client()))
        self.checkout = Checkout(db)
        db.create("t", COLUMNS)
        db.create("w", COLUMNS)
        db.query("INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT %d) "
                 "SELECT n, 'name of row ' || n, n * 0.25 FROM c" % TABLE_ROWS)

    def session(self, mode: Mode) -> HranaSession:
        return self.stack.enter_context(contextlib.closing(self.db.session("t", mode)))

    def write_for_long(self) -> None:
        """For a minute after a long write, the master does more work for each write."""
        self.db.query("UPDATE t SET amount = amount + 1")

    def batch_case(self, title: str, rows_per_statement: int) -> Case:
        s, sql = self.session(PARALLEL), INSERT + ",".join(["(?,?)"] * rows_per_statement)

        def transact(_: int) -> None:
            s.execute("BEGIN")
            s.batch(sql, (("name", n) * rows_per_statement for n in range(BATCH_ROWS // rows_per_statement)))
            s.execute("COMMIT")

        return Case(title, transact, 1, BATCH_ROWS)

    def checkout_case(self, mode: Mode) -> Case:
        s = self.session(mode)
        return Case("checkout at " + mode.path,
                    lambda n: run_tasks(collections.deque([self.checkout.transact(s, 0, n)]), 0), 40)

    def lock_case(self, title: str, clause: str) -> Case:
        """Asks for a replay value, as the Python driver and the proxy do."""
        s = self.session(COMMITTED)

        def transact(n: int) -> None:
            select = json.loads(hrana_statement(SELECT + "id=?" + clause, [n * 31 + 1]))
            s.execute("BEGIN")
            s.sock.sendall(s.pipeline([json.dumps({"type": "execute", "stmt": select | {"replay": True}})]))
            if "error" in (result := s.results()[0]):
                raise BenchError("a read failed: %.300s" % result)
            s.execute("ROLLBACK")

        return Case(title, transact, 100)

    def insert_case(self, title: str, table: str) -> Case:
        """A write needs claims only for ten seconds after a transaction had any, so each round follows one."""
        s, names = self.session(COMMITTED), map(str, itertools.count())

        def lock_row() -> None:
            s.execute("BEGIN")
            s.execute(SELECT + "id=1 FOR UPDATE")
            s.execute("ROLLBACK")

        return Case(title, lambda _: s.execute("INSERT INTO %s(name) VALUES (?)" % table, next(names)), 100,
                    before_round=lock_row)

    def index_update_case(self, title: str, table: str, key: str) -> Case:
        """Each transaction changes three rows, which no earlier one has changed."""
        s, owners = self.session(COMMITTED), itertools.count()
        self.db.create(table, "id %s PRIMARY KEY, owner INT, seen INT" % key)
        self.db.query("CREATE INDEX %s_owner ON %s(owner)" % (table, table))
        self.db.query("INSERT INTO %s SELECT id, id / 3, 0 FROM t" % table)

        def transact(_: int) -> None:
            s.add("BEGIN")
            s.add("UPDATE %s SET seen = seen + 1 WHERE owner = ?" % table, next(owners))
            s.execute("COMMIT")

        return Case(title, transact, 100)

    def committed_cases(self) -> Iterator[Case]:
        self.db.create("mail", COLUMNS)
        self.db.query("CREATE UNIQUE INDEX mail_name ON mail(lower(name))")
        yield self.checkout_case(COMMITTED)
        yield self.lock_case("transaction that reads a row", "")
        yield self.lock_case("the same with FOR UPDATE", " FOR UPDATE")
        yield self.insert_case("INSERT at /read-committed/", "w")
        yield self.insert_case("the same with a unique lower(name)", "mail")
        yield self.index_update_case("UPDATE by an index at /read-committed/", "notice", "INTEGER")
        yield self.index_update_case("the same UPDATE by an index with text keys", "memo", "TEXT")

    def role_cases(self) -> Iterator[Case]:
        cluster, numbers = self.db.clusters[0], itertools.count()
        cluster.reload({"roles": {"app": {"select": ["t"]}}})
        client = self.stack.enter_context(contextlib.closing(cluster.client()))
        client.token = subprocess.run(
            [cluster.supervisor_path, "token", "add", "app", "--role", "app", "--data-dir", cluster.data_dir],
            capture_output=True, text=True, check=True, timeout=60).stdout.strip()
        yield Case("read by key with rights on tables", lambda n: client.query(SELECT + "id=?", [n * 31 + 1]), 200)
        yield Case("that read by key, with a new text", lambda _: client.query(SELECT + "id=%d" % next(numbers)), 200)

    def cases(self) -> Iterator[Case]:
        client, hrana = self.client, self.session(PLAIN)
        bulk = {"statements": [{"sql": INSERT + "(?,?)", "params": ["name", n + 0.5]} for n in range(BULK_ROWS)]}
        yield Case("read by key at /query", lambda n: client.query(SELECT + "id=?", [n * 31 + 1]), 200)
        yield Case("read by key through Hrana", lambda n: hrana.execute(SELECT + "id=?", n * 31 + 1), 200)
        yield Case("row of a 5,000-row result", lambda _: client.query(SELECT + "id<=?", [RESULT_ROWS]), 1, RESULT_ROWS)
        self.write_for_long()
        yield Case("INSERT, with its commit", lambda n: client.query(INSERT + "(?,?)", ["name", n + 0.5]), 100)
        self.write_for_long()
        yield Case("row of 1,000 INSERTs at /query", lambda _: client.post(bulk), 2, BULK_ROWS)
        yield self.checkout_case(PARALLEL)
        if client.request("GET", COMMITTED.path + "v2")[0] != 404:
            yield from self.committed_cases()
        yield self.batch_case("row of 5,000 INSERTs at /parallel/", 1)
        yield self.batch_case("row of 50 INSERTs of 100 rows at /parallel/", 100)


def count_round(callgrind: Callgrind, case: Case) -> float:
    case.before_round()
    callgrind.reset()
    for n in range(case.repetitions):
        case.action(n)
    return callgrind.count(case.title) / case.repetitions / case.rows


def count_cluster(bench: Any, build_dir: str,
                  cases_of: Callable[[Requests], Iterator[Case]]) -> Iterator[tuple[str, list[float]]]:
    """Yields each case's title and rounds. The median ignores the first round's cost of filling the caches."""
    callgrind = Callgrind(build_dir, bench.work_dir)
    rounds = bench.args.rounds or bench.rounds
    with contextlib.ExitStack() as stack:
        db = Grizzly(stack, bench, bench.args.http_port, build_dir=str(callgrind.directory), timeout_ms=120000)
        requests = Requests(stack, db)
        for case in cases_of(requests):
            if bench.args.match in case.title:
                yield case.title, [count_round(callgrind, case) for _ in range(rounds)]
                requests.client.close()  # On a busy machine, the next case can outlast http.idle_timeout_ms.


def count_build(bench: Any, build_dir: str) -> Iterator[tuple[str, list[float]]]:
    yield from count_cluster(bench, build_dir, Requests.cases)
    yield from count_cluster(bench, build_dir, Requests.role_cases)


def measure_instructions(bench: Any) -> None:
    results = bench.results["cost"] = {}
    print()
    bench.line("thousands of the master's instructions", "this build", "other build", "ratio", "least", "most")
    others = dict(count_build(bench, bench.args.beside)) if bench.args.beside else {}
    for title, counts in count_build(bench, bench.args.build_dir):
        results[title] = {"ours": counts, "theirs": others.get(title)}
        ours, comparison = statistics.median(counts), ("", "")
        if title in others:
            theirs = statistics.median(others[title])
            comparison = thousands(theirs), "%.2f" % (ours / theirs)
        bench.line(title, thousands(ours), *comparison, thousands(min(counts)), thousands(max(counts)))


def thousands(count: float) -> str:
    return "%.1f" % (count / 1000)
