"""Programs that private runs of long writes could make slower: part of bench.py --only long-writes.

Each returns the seconds that its client has waited. A new alias in each round makes the master forget the SQL's time.
"""
from __future__ import annotations

import concurrent.futures
import contextlib
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from functools import partial

from bench_cluster import BenchError
from workloads.databases import Grizzly
from workloads.sessions import PARALLEL, PLAIN, Mode

PAUSE_S, ENDLESS_MS, TABLES, TRANSACTIONS, ROWS_PER_TRANSACTION = 0.01, 2000, 400, 100, 1000
OTHER_TABLE = ("INSERT INTO visit(page) VALUES (1)",)
SAME_TABLE = ("UPDATE sale SET amount = amount + 1 WHERE id = 7",)
UNDER_LOCK = (PLAIN.begin, *SAME_TABLE, "COMMIT")
WITH_DDL = (PLAIN.begin, "CREATE TABLE brief(a)", "DROP TABLE brief", "COMMIT")


def alias() -> str:
    return "n" + uuid.uuid4().hex


def timed(db: Grizzly, mode: Mode, sqls: list[str]) -> float:
    with contextlib.closing(db.session("sale", mode)) as s:
        began = time.monotonic()
        for sql in sqls:
            s.execute(sql)
        return time.monotonic() - began


@contextlib.contextmanager
def repeating(db: Grizzly, sqls: tuple[str, ...]) -> Iterator[None]:
    stop = threading.Event()

    def repeat() -> None:
        while sqls and not stop.wait(PAUSE_S):
            timed(db, PLAIN, list(sqls))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        other = pool.submit(repeat)
        try:
            time.sleep(5 * PAUSE_S)
            yield
        finally:
            stop.set()
        other.result()


def update(db: Grizzly, count: int, beside: tuple[str, ...] = (), column: str = "customer") -> float:
    with repeating(db, beside):
        return timed(db, PLAIN, [f"UPDATE sale AS {alias()} SET {column} = {column} + 1"] * count)


def write_beside_endless(db: Grizzly) -> float:
    sql = f"INSERT INTO visit(page) SELECT count(*) FROM sale a, sale {alias()} WHERE a.amount + {ENDLESS_MS} > 0"
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(db.clusters[0].client()) as client:
        endless, longest_s = pool.submit(client.query, sql, timeout_ms=ENDLESS_MS), 0.0
        while not concurrent.futures.wait([endless], PAUSE_S).done:
            longest_s = max(longest_s, timed(db, PLAIN, list(SAME_TABLE)))
        if "TIMEOUT" not in str(endless.exception()):
            raise BenchError("the endless write has not timed out: %s" % endless.exception())
        return longest_s


def empty_table(db: Grizzly) -> float:
    update(db, 2, OTHER_TABLE)
    return timed(db, PLAIN, ["DELETE FROM sale"])


def import_in_parts(db: Grizzly, tables: int) -> float:
    insert = "INSERT INTO archive(customer, amount, note) VALUES " + ",".join(["(1, 2, 'note')"] * ROWS_PER_TRANSACTION)
    names = ["extra%d" % n for n in range(tables)]
    for name in names:
        db.query("CREATE TABLE %s(id INTEGER PRIMARY KEY, name TEXT UNIQUE, amount INT, note TEXT)" % name)
    seconds = timed(db, PARALLEL, ["BEGIN", insert, "COMMIT"] * TRANSACTIONS)
    for name in names:
        db.query("DROP TABLE " + name)
    return seconds


# The master remembers transactions for a while, so the programs with those come last.
PROGRAMS: dict[str, Callable[[Grizzly], float]] = {
    "a write beside an endless one": write_beside_endless,
    "emptying a table after a long write": empty_table,
    "1 UPDATE alone": partial(update, count=1, column="amount"),
    "4 UPDATEs alone": partial(update, count=4, column="amount"),
    "4 UPDATEs beside another table's writes": partial(update, count=4, beside=OTHER_TABLE),
    "the same of a plain column": partial(update, count=4, beside=OTHER_TABLE, column="amount"),
    "4 UPDATEs beside their table's writes": partial(update, count=4, beside=SAME_TABLE),
    "100 imports of 1,000 rows": partial(import_in_parts, tables=0),
    "the same beside 400 tables": partial(import_in_parts, tables=TABLES),
    "4 UPDATEs beside the write lock": partial(update, count=4, beside=UNDER_LOCK),
    "1 UPDATE beside DDL": partial(update, count=1, beside=WITH_DDL)}
