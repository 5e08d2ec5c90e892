"""The Python driver's own costs, against psycopg2 with PostgreSQL or against sqlite3."""
from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import random
import ssl
import subprocess
import unittest.mock
from collections.abc import Callable
from typing import Any

import bench_cluster
from survey.frame import case, series
from survey.targets import PostgreSQL, Target, grizzlydb

MAKE_CERTS = pathlib.Path(__file__).resolve().parents[3] / "scripts" / "make-certs.sh"
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, amount INTEGER, name TEXT, price DOUBLE PRECISION)"
FETCHES: dict[str, Callable[[Any], list[Any]]] = {
    "fetchall()": lambda c: c.fetchall(), "iteration": list, "fetchone()": lambda c: list(iter(c.fetchone, None))}


def open_table(db: Target, n: int, path: str = "/") -> Any:
    c = db.connect(path).cursor()
    c.execute(TABLE)
    c.execute("INSERT INTO t SELECT i, i * 7 % 100003, 'the name of row ' || i, i * 0.25 FROM " + series(n))
    return c


def marked(db: Target, sql: str) -> str:
    return sql.replace("?", "%s") if isinstance(db, PostgreSQL) else sql


def fetch(how: str, db: Target, n: int) -> Any:
    c = open_table(db, n)
    with db.timed():
        c.execute("SELECT * FROM t")
        return FETCHES[how](c)


def insert_singly(path: str, db: Target, n: int) -> Any:
    c, sql = open_table(db, 1, path), marked(db, "INSERT INTO t VALUES (?, ?, ?, ?)")
    with db.timed():
        c.execute("BEGIN")
        for i in range(2, n + 2):
            c.execute(sql, (i, 7 * i, "a name", i / 4))
        c.execute("COMMIT")
    c.execute("SELECT count(*), sum(amount) FROM t")
    return c.fetchall()


def select_singly(count: int, db: Target, n: int) -> Any:
    c, sql = open_table(db, n, "/parallel/"), marked(db, "SELECT * FROM t WHERE id >= ? AND id < ? ORDER BY id")
    rows = []
    with db.timed():
        c.execute("BEGIN")
        for i in range(n):
            c.execute(sql, (i, i + count))
            rows.append(c.fetchall())
        c.execute("COMMIT")
    return rows


def fill_full_text(path: str, db: Target, n: int) -> Any:
    c, rng = db.connect(path), random.Random(1)
    texts = [[" ".join("w%d" % rng.randrange(5000) for _ in range(12))] for _ in range(n)]
    c.execute("CREATE VIRTUAL TABLE docs USING fts5(body)")
    with db.timed():
        c.execute("BEGIN").executemany("INSERT INTO docs VALUES (?)", texts).execute("COMMIT")
    return c.execute("SELECT rowid FROM docs('w1')").fetchall()


for name in FETCHES:
    case("driver: read all rows by " + name, 50000, baseline=PostgreSQL)(functools.partial(fetch, name))
for size in 1, 20:
    case("driver: SELECTs of %d rows in a transaction" % size, 1000, baseline=PostgreSQL)(
        functools.partial(select_singly, size))
for url_path in "/", "/parallel/", "/read-committed/":
    case("driver: single INSERTs in a transaction at " + url_path, 1000, baseline=PostgreSQL)(
        functools.partial(insert_singly, url_path))
    case("driver: executemany() into an FTS5 table at " + url_path, 2000)(functools.partial(fill_full_text, url_path))


@case("driver: read rows with a blob of 32 bytes", 20000, baseline=PostgreSQL)
def fetch_blobs(db: Target, n: int) -> Any:
    c, blob = db.connect().cursor(), bytes(range(32))
    c.execute(marked(db, "CREATE TABLE t AS SELECT i, ? AS data FROM " + series(n)), [blob])
    with db.timed():
        c.execute("SELECT * FROM t")
        rows = c.fetchall()
    return [(i, bytes(data)) for i, data in rows]


@case("driver: executemany() of INSERTs", 10000)
def insert_many(db: Target, n: int) -> Any:
    c, rows = open_table(db, 1, "/parallel/"), [(i, 7 * i, "a name", i / 4) for i in range(2, n + 2)]
    with db.timed():
        c.execute("BEGIN").executemany("INSERT INTO t VALUES (?, ?, ?, ?)", rows).execute("COMMIT")
    return c.execute("SELECT count(*), sum(amount) FROM t").fetchall()


@case("driver: store blobs of 1 MB", 3)
def store_blobs(db: Target, n: int) -> Any:
    c, blob = db.connect(), random.Random(1).randbytes(1000000)
    c.execute("CREATE TABLE t(data)")
    with db.timed():
        for _ in range(n):
            c.execute("INSERT INTO t VALUES (?)", [blob])
    return c.execute("SELECT count(*) FROM t WHERE data = ?", [blob]).fetchall()


class TlsNode(Target):
    """The baseline's connections share a context of the program's. The others trust the system and GRIZZLY_CA_FILE."""

    def __init__(self, stack: contextlib.ExitStack, bench: Any) -> None:
        super().__init__(stack, bench)
        subprocess.run([MAKE_CERTS, self.directory / "certs"], check=True, stdout=subprocess.DEVNULL)
        ca_file = str(self.directory / "certs" / "ca.pem")
        tls = {"cert_file": "certs/node.pem", "key_file": "certs/node.key", "ca_file": ca_file}
        cluster = bench_cluster.Cluster(bench.args.build_dir, str(self.directory), self.port, 0, {"tls": tls}, ca_file)
        stack.callback(cluster.stop)
        stack.enter_context(unittest.mock.patch.dict(os.environ, GRIZZLY_CA_FILE=ca_file))
        cluster.start()
        self.servers, self.token = [cluster.supervisor.pid], cluster.token()
        self.context = ssl.create_default_context(cafile=ca_file)

    def open(self, path: str) -> Any:
        return grizzlydb.connect("https://127.0.0.1:%d%s" % (self.port, path), self.token,
                                 context=self.context if self.is_baseline else None)


@case("driver: new TLS connections, against those with one context", 10, TlsNode, TlsNode)
def connect_with_tls(db: Target, n: int) -> Any:
    with db.timed():
        return [db.connect().execute("SELECT 1").fetchall() for _ in range(n)]
