"""A transaction without writes must not use up the idempotency key of a later write."""
import itertools

from support.cluster import Cluster
from support.harness import scenario
from support.hrana import execute, open_stream
from support.local_proxy import LocalProxy


@scenario(replicas=0)
def a_write_can_follow_in_the_same_pipeline(c: Cluster) -> None:
    c.ok("CREATE TABLE t(n); INSERT INTO t VALUES (0)")
    store = {"type": "store_sql", "sql_id": 1, "sql": "SELECT 1"}
    cases = list(itertools.product(("/v2", "/parallel/v3"), ([], [store], [execute("CREATE TEMP TABLE kept(v)")]),
                                   ("BEGIN", "BEGIN IMMEDIATE", "BEGIN EXCLUSIVE")))
    with LocalProxy(c) as proxy:
        for prefix, first, begin in cases:
            stream = open_stream(proxy, prefix=prefix)
            stream.pipeline(*first)
            results = stream.pipeline(execute(begin), execute("COMMIT"), execute("UPDATE t SET n = n + 1"))
            assert all(result["type"] == "ok" for result in results), (prefix, first, begin, results)
    assert c.query("SELECT n FROM t").value == len(cases)
