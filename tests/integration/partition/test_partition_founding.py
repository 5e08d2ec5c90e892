"""A cluster becomes a group while its transactions go on."""
import concurrent.futures

from support.claims import PATIENT, claim_metric, parallel, waiting
from support.cluster import Cluster
from support.group import address
from support.harness import scenario
from support.hrana import execute, fails, open_stream
from support.metrics import metrics

SCHEMA = """CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0);
            CREATE TABLE other(k PRIMARY KEY)"""
FOUNDERS = {"address": ("ALTER PARTITION 1 ADDRESS {}",), "table": ("ALTER TABLE other PARTITION BY (k)",)}


def values(c: Cluster) -> list[int]:
    return [n for n, in c.ok("SELECT n FROM t ORDER BY id")["rows"]]


@scenario(replicas=0, settings={"query": PATIENT}, cases=FOUNDERS)
def it_waits_for_a_parallel_transaction(c: Cluster, founder: str) -> None:
    c.ok(SCHEMA)
    holder = parallel(c).run("BEGIN", "UPDATE t SET n = n + 1 WHERE id = 1")
    founding = waiting(c, c.ok, founder.format(address(c)))
    follower = waiting(c, parallel(c).run, "BEGIN", "SELECT n FROM t", "UPDATE t SET n = 1 WHERE id = 2", "COMMIT")
    holder.run("COMMIT")
    founding.result()
    follower.result()
    assert values(c) == [1, 1]


@scenario(replicas=0, settings={"query": {"turn_ms": 100}}, cases=FOUNDERS)
def it_passes_a_claim_but_no_row_lock(c: Cluster, founder: str) -> None:
    c.ok(SCHEMA)
    locker = parallel(c).run("BEGIN", "SELECT n FROM t WHERE id = 1 FOR UPDATE")
    reader = parallel(c).run("BEGIN IMMEDIATE", "SELECT n FROM t WHERE id = 2")
    founding = waiting(c, c.ok, founder.format(address(c)))
    c.ok("UPDATE t SET n = 5 WHERE id = 2")  # It takes query.turn_ms.
    assert claim_metric(c, "timeouts_total") > 0
    locker.run("UPDATE t SET n = n + 1 WHERE id = 1", "COMMIT")
    founding.result()
    with fails("SQLITE_BUSY"):
        reader.run("UPDATE t SET n = 1 WHERE id = 2", "COMMIT")
    assert values(c) == [1, 5]


@scenario(replicas=0, settings={"query": {"turn_ms": 100}})
def a_transaction_that_has_used_no_rows_outlasts_a_new_catalog(c: Cluster) -> None:
    c.ok(SCHEMA)
    add = "UPDATE t SET n = n + 1 WHERE id = 1"
    prefixes = "/v2", "/parallel/v2", "/concurrent/v2"
    for change in FOUNDERS["table"][0], "CREATE TABLE later(x)":
        c.ok("UPDATE t SET n = 0")
        nested = [open_stream(c, prefix=prefix).run(begin, "SAVEPOINT a", "SAVEPOINT b", "RELEASE b", *pragmas)
                  for prefix in prefixes for begin in ("BEGIN", "SAVEPOINT outermost")
                  for pragmas in ([], ["PRAGMA defer_foreign_keys = ON"])]
        ending = [open_stream(c, prefix=prefix).run("BEGIN") for prefix in prefixes]
        readonly = parallel(c).run("BEGIN READONLY")
        c.ok(change)
        for stream in nested:
            stream.run("UPDATE t SET n = 9 WHERE id = 2")
            with fails("SQLITE_ERROR", "no such savepoint"):
                stream.run("ROLLBACK TO b")
            stream.run("ROLLBACK TO a", add, "COMMIT")
        for stream in ending:
            stream.pipeline(execute(add), execute("COMMIT"))
        assert readonly.rows("SELECT n FROM t ORDER BY id") == [(len(nested) + len(ending),), (0,)]
        with fails("SQLITE_READONLY"):
            readonly.run(add)


@scenario(replicas=0, settings={"query": PATIENT}, cases=FOUNDERS)
def it_waits_for_the_write_lock(c: Cluster, founder: str) -> None:
    c.ok(SCHEMA)
    holder = open_stream(c).run("BEGIN EXCLUSIVE")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        founding = pool.submit(c.ok, founder.format(address(c)))
        c.wait(lambda: founding.done() or sum(metrics(c)["grizzly_write_queue_length"].values()), 30, "the wait")
        holder.run("UPDATE t SET n = n + 1 WHERE id = 1", "COMMIT")
        founding.result()
    assert values(c) == [1, 0]
