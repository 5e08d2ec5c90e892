"""A cluster becomes a group while its transactions go on."""
import concurrent.futures

from support.claims import PATIENT, parallel, waiting
from support.cluster import Cluster
from support.group import Group, address
from support.harness import Context, scenario
from support.hrana import open_stream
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
    holder.run("COMMIT")
    founding.result()
    assert values(c) == [1, 0]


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


@scenario(start=False)
def a_notice_names_the_setting_when_transactions_wait_for_keys(ctx: Context) -> None:
    c = Group(ctx)[1]
    c.ok(SCHEMA)

    def count(row: int) -> None:
        stream = parallel(c)
        for _ in range(30):
            stream.run("BEGIN", f"UPDATE t SET n = n + 1 WHERE id = {row}", "COMMIT")

    def remedies() -> list[str]:
        return [notice["remedy"] for notice in c.status()["notices"] if notice["code"] == "key_lock_waits"]

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(count, range(6)))
    assert "query.group_claims" in c.wait(remedies, 30, "the notice")[0]
    c.config.setdefault("query", {})["group_claims"] = True
    c.write_config()
    assert c.command("reload").returncode == 0
    c.wait(lambda: not remedies(), 30, "the notice to end")
