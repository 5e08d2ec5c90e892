"""The databases that measure.py compares: a cluster, a group of partitions, and PostgreSQL with two standbys."""
from __future__ import annotations

import abc
import collections
import contextlib
import itertools
import os
import re
import shutil
import tempfile
import time
from collections.abc import Iterable
from typing import Any

from bench_cluster import BenchError, Cluster
from bucket import wait_for
from cleanup import children_of
from postgres import Postgres
from workloads.delay import running_relay
from workloads.sessions import TIMEOUT_S, HranaSession, Mode, PostgresSession, QuerySession, Rows, Session

COPIED = "COPY TO ALL PARTITIONS"
CLAIM_COUNTER = re.compile(r"^grizzly_claim_(waits|deadlocks)_total(?:\{.*\})? (\S+)$", re.MULTILINE)
LONG_WRITE_COUNTER = re.compile(r'^grizzly_long_writes_total\{.*outcome="(\w+)".*\} (\S+)$', re.MULTILINE)


def cpu_seconds_of(parents: list[int]) -> float:
    """Includes processes that have ended, such as PostgreSQL's autovacuum workers."""
    total = 0.0
    for pid in (*parents, *children_of(parents)):
        with contextlib.suppress(OSError), open("/proc/%d/stat" % pid) as f:  # it may have ended
            fields = f.read().rsplit(")", 1)[1].split()
            total += (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
            total += time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns
    return total


class Database(abc.ABC):
    GENERATED_KEY: str
    LAST_KEY: str  # of a table, in a transaction that is sent as one request
    BEGIN_READ: str
    ANALYZE: str
    parents: list[int]  # these processes and their children are the servers
    port: int
    is_group = False

    @abc.abstractmethod
    def query(self, sql: str) -> Rows:
        """Runs one statement outside a measurement."""

    @abc.abstractmethod
    def session(self, home: str, mode: Mode, is_remote: bool = False) -> Session:
        """In a group, the session goes to the partition of `home`, which is a table's name and a WHERE clause.

        A remote session goes to the next partition instead.
        """

    @abc.abstractmethod
    def query_session(self) -> Session:
        """Returns a session for standalone statements in the database's own protocol."""

    @abc.abstractmethod
    def sqlalchemy_url(self, port: int) -> str:
        """The port leads to the database's own."""

    def claim_counters(self) -> dict[str, float]:
        """Returns the numbers of "waits" and "deadlocks" so far, if the database has claims."""
        return {}

    def create(self, table: str, columns: str, placement: str = "") -> None:
        self.query("CREATE TABLE %s(%s)" % (table, columns))
        if self.is_group and placement:
            self.query("ALTER TABLE %s %s" % (table, placement))

    def insert(self, table: str, rows: Iterable[Iterable[int | str | None]]) -> None:
        """The texts must not contain quotes or backslashes."""
        values = ("(%s)" % ",".join("NULL" if value is None else repr(value) for value in row) for row in rows)
        while some := ",".join(itertools.islice(values, 1000)):
            self.query("INSERT INTO %s VALUES %s" % (table, some))

    def cpu_seconds(self) -> float:
        return cpu_seconds_of(self.parents)


class Grizzly(Database):
    GENERATED_KEY, BEGIN_READ, ANALYZE = "INTEGER PRIMARY KEY AUTOINCREMENT", "BEGIN READONLY", "ANALYZE"
    LAST_KEY = "(SELECT max(id) FROM %s)"

    def __init__(self, stack: contextlib.ExitStack, bench: Any, port: int, partitions: int = 1,
                 build_dir: str | None = None, replicas: int = 2, has_relays: bool = False, **query: Any) -> None:
        """`query` has the settings of that section. has_relays: for relayed_bytes(); they slow the group down."""
        settings = {"query": query, "heartbeat": {"misses": 100}}  # a busy machine must not cause a failover
        self.port, self.is_group = port, partitions > 1
        build_dir = build_dir or bench.args.build_dir
        self.clusters = [Cluster(build_dir, tempfile.mkdtemp(dir=bench.work_dir), port + 10 * i, replicas, settings)
                         for i in range(partitions)]
        for cluster in self.clusters:
            stack.callback(cluster.stop)
        self.relays = [stack.enter_context(running_relay(cluster.http_port, 0))
                       for cluster in self.clusters if has_relays and self.is_group]
        addresses = ["127.0.0.1:%d" % relay.port for relay in self.relays] or [c.endpoint for c in self.clusters]
        self.clusters[0].start()
        if self.relays:
            self.query("ALTER PARTITION 1 ADDRESS " + addresses[0])
        for cluster, address in zip(self.clusters[1:], addresses[1:]):
            shutil.copy(self.clusters[0].token_file, cluster.data_dir)
            cluster.start()
            cluster.client().query("DROP TABLE started")
            self.query("ADD PARTITION " + address)
        if self.is_group:
            self.query("REBALANCE PARTITIONS")
            wait_for(lambda: all(row["state"] == "up" and row["buckets"] > 0
                                 for row in self.response("SHOW PARTITIONS", format="objects")["rows"]), "the move")
        self.parents = [cluster.pids()["supervisor"] for cluster in self.clusters]

    def relayed_bytes(self) -> int:
        return sum(relay.bytes for relay in self.relays)

    def response(self, sql: str, **options: Any) -> Any:
        with contextlib.closing(self.clusters[0].client(TIMEOUT_S)) as client:
            return client.query(sql, timeout_ms=1000 * TIMEOUT_S, **options)

    def query(self, sql: str) -> Rows:
        return list(self.response(sql).get("rows", ()))

    def session(self, home: str, mode: Mode, is_remote: bool = False) -> HranaSession:
        partition = int(self.query("EXPLAIN PARTITIONS SELECT * FROM " + home)[0][1]) if self.is_group else 1
        if is_remote:
            partition = partition % len(self.clusters) + 1
        return HranaSession(self.clusters[partition - 1].client(), mode)

    def query_session(self) -> Session:
        return QuerySession(self.clusters[0].client())

    def sqlalchemy_url(self, port: int) -> str:
        return "grizzly://:%s@127.0.0.1:%d/parallel/" % (self.clusters[0].token(), port)

    def claim_counters(self) -> dict[str, float]:
        return dict(self.counters(CLAIM_COUNTER))

    def long_write_outcomes(self) -> collections.Counter[str]:
        return self.counters(LONG_WRITE_COUNTER)

    def counters(self, pattern: re.Pattern[str]) -> collections.Counter[str]:
        """Sums the masters' metrics. The pattern's groups are a name and a value."""
        counters = collections.Counter[str]()
        for cluster in self.clusters:
            with contextlib.closing(cluster.client()) as client:
                status, body = client.request("GET", "/metrics")
            if status != 200:
                raise BenchError("/metrics: %d: %s" % (status, body[:300].decode()))
            for name, value in pattern.findall(body.decode()):
                counters[name] += int(value)
        return counters


class PostgreSQL(Database):
    GENERATED_KEY, ANALYZE = "BIGSERIAL PRIMARY KEY", "VACUUM ANALYZE"
    LAST_KEY = "currval('%s_id_seq')"
    BEGIN_READ = "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY"

    def __init__(self, stack: contextlib.ExitStack, port: int) -> None:
        postgres = stack.enter_context(Postgres())
        postgres.replicate(port, ["shared_buffers = 256MB", "max_wal_size = 4GB", "wal_keep_size = 1GB", "jit = off",
                                  "max_connections = 520"])
        self.port, self.parents = port, [server.pid for server in postgres.servers]

    def query(self, sql: str) -> Rows:
        with contextlib.closing(PostgresSession(self.port)) as session:
            return session.execute(sql)

    def session(self, home: str, mode: Mode, is_remote: bool = False) -> Session:
        return PostgresSession(self.port)

    def query_session(self) -> Session:
        return PostgresSession(self.port)

    def sqlalchemy_url(self, port: int) -> str:
        return "postgresql+psycopg://bench@127.0.0.1:%d/postgres" % port
