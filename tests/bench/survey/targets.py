"""The kinds of database of the survey. A case that needs another kind derives it from one of these."""
from __future__ import annotations

import abc
import argparse
import contextlib
import os
import pathlib
import re
import resource
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from bench_cluster import BenchError, Client
from bucket import wait_for
from workloads import databases
from workloads.sessions import TIMEOUT_S

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "clients" / "python"))
import grizzlydb  # noqa: E402

IDLE_S, QUIET_S, SETTLE_MAX_S = 1.0, 0.05, 10.0


class Cost(NamedTuple):
    cpu_ms: float
    memory_mb: float


def client_seconds() -> float:
    """Includes the programs that the client has run to their end."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def peak_mb(pid: int) -> float:
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path("/proc/%d/status" % pid).read_text())[1]) / 1024


def reset_peak_mb(pid: int) -> float:
    pathlib.Path("/proc/%d/clear_refs" % pid).write_text("5")
    return peak_mb(pid)


class Target(abc.ABC):
    """A new, empty database. `stack` ends it, and `directory` is for a case's files."""
    idle_shares: dict[tuple[type, bool], float] = {}  # of one processor, measured once for each kind

    def __init__(self, stack: contextlib.ExitStack, bench: Any) -> None:
        self.stack, self.bench, self.port = stack, bench, bench.args.http_port
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=bench.work_dir)))
        self.is_baseline = self.master_only = False
        self.servers: list[int] = []  # these processes and their children
        self.nodes: list[int] = []  # the master is the first
        self.cost: Cost | None = None
        self.baseline_cost: Cost | None = None  # for a case with baseline=None
        self.remark = ""  # for the end of the case's line

    @abc.abstractmethod
    def open(self, path: str) -> Any:
        """Returns a connection for connect()."""

    def connect(self, path: str = "/") -> Any:
        """Returns a DB-API connection that sends no BEGIN by itself. Only Grizzly uses the URL's path."""
        return self.stack.enter_context(contextlib.closing(self.open(path)))

    def server_seconds(self) -> float:
        return databases.cpu_seconds_of(self.nodes[:1] if self.master_only else self.servers)

    def busy_share(self, seconds: float) -> float:
        began, before = time.monotonic(), self.server_seconds()
        time.sleep(seconds)
        return (self.server_seconds() - before) / (time.monotonic() - began)

    def settle(self) -> None:
        """Waits for the work that follows a response, such as that of the replicas."""
        deadline = time.monotonic() + SETTLE_MAX_S
        while self.servers and self.busy_share(QUIET_S) > 0.08 and time.monotonic() < deadline:
            pass

    def idle_share(self) -> float:
        key = type(self), self.master_only
        if self.servers and key not in self.idle_shares:
            self.idle_shares[key] = min(self.busy_share(IDLE_S), self.busy_share(IDLE_S))
        return self.idle_shares.get(key, 0)

    @contextlib.contextmanager
    def timed(self) -> Iterator[None]:
        self.settle()
        idle_share, memory = self.idle_share(), {pid: reset_peak_mb(pid) for pid in self.nodes}
        began, servers, client = time.monotonic(), self.server_seconds(), client_seconds()
        yield
        client = 0 if self.master_only and self.nodes else client_seconds() - client
        self.settle()
        servers = self.server_seconds() - servers - idle_share * (time.monotonic() - began)
        self.cost = Cost(1000 * (client + max(servers, 0)),
                         max((peak_mb(pid) - before for pid, before in memory.items()), default=0))


class SQLite(Target):
    """A file in WAL mode."""

    def open(self, path: str) -> sqlite3.Connection:
        connection = sqlite3.connect(self.directory / "db.sqlite", TIMEOUT_S, isolation_level=None,
                                     check_same_thread=False)
        connection.executescript("PRAGMA journal_mode = WAL; PRAGMA foreign_keys = ON")
        return connection


class PostgreSQL(Target):
    """A primary and two standbys. Its connections are psycopg2's, so they need cursor(), and %s for a parameter."""

    def __init__(self, stack: contextlib.ExitStack, bench: Any) -> None:
        super().__init__(stack, bench)
        self.port += 40
        self.servers = databases.PostgreSQL(stack, self.port).parents

    def open(self, path: str) -> Any:
        try:
            import psycopg2
        except ImportError:
            raise BenchError("%s has no psycopg2: use scripts/bench.sh --postgres" % sys.executable) from None
        connection = psycopg2.connect(host="127.0.0.1", port=self.port, user="bench", dbname="postgres")
        connection.autocommit = True
        return connection


class Cluster(Target):
    """Three nodes. Its connections are the Python driver's."""
    PARTITIONS = 1
    QUERY_SETTINGS: dict[str, Any] = {}

    def __init__(self, stack: contextlib.ExitStack, bench: Any) -> None:
        super().__init__(stack, bench)
        place = argparse.Namespace(args=bench.args, work_dir=self.directory)
        self.grizzly = databases.Grizzly(stack, place, self.port, self.PARTITIONS, **self.QUERY_SETTINGS)
        self.servers, self.token = list(self.grizzly.parents), self.grizzly.clusters[0].token()
        self.nodes = [node["pid"] for cluster in self.grizzly.clusters
                      for node in (cluster.master(), *cluster.replica_nodes())]

    @property
    def url(self) -> str:
        return "http://127.0.0.1:%d" % self.port

    def open(self, path: str) -> Any:
        return grizzlydb.connect(self.url + path, self.token, timeout=TIMEOUT_S, isolation_level=None)

    def http(self) -> Client:
        return self.stack.enter_context(contextlib.closing(Client("127.0.0.1:%d" % self.port, self.token, TIMEOUT_S)))

    def program(self, name: str) -> str:
        return os.path.join(self.bench.args.build_dir, name)


class Group(Cluster):
    """Two partitions of three nodes each."""
    PARTITIONS = 2


class Proxy(Cluster):
    """A cluster whose clients go through grizzly-proxy."""

    def __init__(self, stack: contextlib.ExitStack, bench: Any) -> None:
        super().__init__(stack, bench)
        command = [self.program("grizzly-proxy"), "--url", self.url, "--listen", "127.0.0.1:%d" % (self.port + 30)]
        proxy = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        stack.callback(proxy.terminate)
        self.port += 30
        self.servers.append(proxy.pid)
        wait_for(self.is_ready, "the proxy")

    def is_ready(self) -> bool:
        try:
            return self.http().request("GET", "/ready")[0] == 200
        except ConnectionRefusedError:
            return False
