"""The protocols, and the features that only a server has."""
from __future__ import annotations

import contextlib
import json
import subprocess
import urllib.request
from typing import Any

from bench_cluster import BenchError
from survey.frame import case
from survey.shop import INSERT, new_rows, open_shop, totals
from survey.targets import Cluster, Proxy, SQLite

SCAN, POINT = "SELECT * FROM orders", "SELECT amount FROM orders WHERE id = ?"
BATCH = 1000


def call(db: Cluster, path: str, request: Any) -> Any:
    status, body = db.http().request("POST", path, json.dumps(request).encode())
    if status != 200:
        raise BenchError("%s: %d: %.300s" % (path, status, body))
    return json.loads(body)


def open_url(db: Cluster, path: str, request: Any = None) -> Any:
    body = request and json.dumps(request).encode()
    return urllib.request.urlopen(urllib.request.Request(db.url + path, body, {"Authorization": "Bearer " + db.token}))


def in_batches(rows: list[Any]) -> list[list[Any]]:
    return [rows[at:at + BATCH] for at in range(0, len(rows), BATCH)]


def hrana_value(value: int | str) -> dict[str, str]:
    return {"type": "integer" if isinstance(value, int) else "text", "value": str(value)}


def hrana_batch(rows: list[Any]) -> Any:
    inserts = [{"sql": INSERT, "args": list(map(hrana_value, row))} for row in rows]
    steps = [{"stmt": stmt} for stmt in ({"sql": "BEGIN IMMEDIATE"}, *inserts, {"sql": "COMMIT"})]
    return {"requests": [{"type": "batch", "batch": {"steps": steps}}, {"type": "close"}]}


def read_hrana(db: Cluster) -> Any:
    with open_url(db, "/v2/pipeline", {"requests": [{"type": "execute", "stmt": {"sql": SCAN}}]}) as response:
        rows = json.load(response)["results"][0]["response"]["result"]["rows"]
    return [[int(v["value"]) if v["type"] == "integer" else v["value"] for v in row] for row in rows]


READERS = {
    "/query": lambda db: json.load(open_url(db, "/query", {"sql": SCAN}))["rows"],
    "libSQL": read_hrana,
    "rqlite": lambda db: json.load(open_url(db, "/db/query", [SCAN]))["results"][0]["values"]}
WRITERS = {
    "/query": lambda db, rows: call(db, "/query", {"statements": [{"sql": INSERT, "params": row} for row in rows]}),
    "libSQL": lambda db, rows: call(db, "/v2/pipeline", hrana_batch(rows)),
    "rqlite": lambda db, rows: call(db, "/db/execute", [[INSERT, *row] for row in rows])}


def protocol_cases(title: str, protocol: str, on: type[Cluster]) -> None:
    @case(title + ": read all rows", 5000, on)
    def read(db: Any, n: int) -> Any:
        c = open_shop(db, n)
        with db.timed():
            return c.execute(SCAN).fetchall() if db.is_baseline else READERS[protocol](db)

    @case(title + ": INSERTs in batches of 1,000", 3000, on)
    def write(db: Any, n: int) -> Any:
        c, batches = open_shop(db, 1), in_batches(new_rows(n))
        with db.timed():
            for rows in batches:
                if db.is_baseline:
                    c.execute("BEGIN").executemany(INSERT, rows).execute("COMMIT")
                else:
                    WRITERS[protocol](db, rows)
        return totals(c)


for name in READERS:
    protocol_cases(name, name, Cluster)
protocol_cases("proxy, libSQL", "libSQL", Proxy)


@case("idempotency keys: single INSERTs, against those without", 100, baseline=Cluster)
def keyed_writes(db: Cluster, n: int) -> Any:
    c, client = open_shop(db, 1), db.http()
    with db.timed():
        for row in new_rows(n):
            client.query(INSERT, row, **{} if db.is_baseline else {"request_id": "key-%d" % row[0]})
    return totals(c)


@case("roles: reads with rights on tables, against an administrator's", 300, baseline=Cluster)
def rights(db: Cluster, n: int) -> Any:
    open_shop(db, n)
    client, cluster = db.http(), db.grizzly.clusters[0]
    if not db.is_baseline:
        cluster.reload({"roles": {"reports": {"select": ["orders"]}}})
        client.token = subprocess.check_output(
            [cluster.supervisor_path, "token", "add", "reports", "--role", "reports", "--data-dir", cluster.data_dir],
            stderr=subprocess.DEVNULL, text=True).strip()
    with db.timed():
        return [client.query(POINT.replace("?", str(i)))["rows"] for i in range(n)]


@case("feed: a large UPDATE, against one without the feed", 5000, baseline=Cluster)
def capture(db: Cluster, n: int) -> Any:
    c = open_shop(db, n)
    if not db.is_baseline:
        db.grizzly.query("START FEED")
    with db.timed():
        c.execute("UPDATE orders SET amount = amount + 1")
    return totals(c)


@case("feed: read the events of all rows", 3000)
def read_feed(db: Any, n: int) -> Any:
    if db.is_baseline:
        c = open_shop(db, n)
        with db.timed():
            return len(c.execute(SCAN).fetchall())
    db.grizzly.query("START FEED")
    open_shop(db, n)
    with db.timed(), open_url(db, "/changes?after=oldest&follow=0&tables=orders") as lines:
        return sum(json.loads(line)["op"] == "insert" for line in lines)


@case("time travel: read a table before a large UPDATE", 3000)
def time_travel(db: Any, n: int) -> Any:
    c, total, update = open_shop(db, n), "SELECT sum(amount) FROM orders", "UPDATE orders SET amount = amount + %d"
    if db.is_baseline:
        c.execute(update % 1)
        with db.timed():
            return c.execute("BEGIN").execute(update % -1).execute(total).fetchall()
    db.grizzly.query("START FEED")
    before = db.grizzly.response("UPDATE customers SET city = 0")["lsn"]
    c.execute(update % 1)
    with db.timed():
        return db.grizzly.response(total, as_of=before)["rows"]


@case("live queries: 100 unrelated writes beside n of them, against none", 20, baseline=Cluster)
def live_queries(db: Cluster, n: int) -> Any:
    c = open_shop(db, 1000)
    with contextlib.ExitStack() as stack:
        for i in range(0 if db.is_baseline else n):
            stack.enter_context(open_url(db, "/watch", {"sql": POINT, "params": [i]})).readline()
        with db.timed():
            for row in new_rows(100):
                c.execute(INSERT, row)
    return totals(c)


@case("federation: join a table to a remote one", 5000)
def federated_join(db: Cluster | SQLite, n: int) -> Any:
    c, orders = open_shop(db, n), "orders" if db.is_baseline else "127.0.0.1:%d@orders" % db.port
    with db.timed():
        return c.execute("SELECT city, sum(amount) FROM customers c JOIN %s o ON o.customer = c.id "
                         "GROUP BY city ORDER BY city" % orders).fetchall()
