"""The proxy ends a transaction whose baton was in a lost response, because no client could."""
import json

from support.cluster import wait_until
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.lock_replays import open_transactions
from support.proxy import Proxy


def send(proxy, baton, requests):
    body = json.dumps({"baton": baton, "requests": requests}).encode()
    return json.loads(proxy.client().request("POST", "/read-committed/v2/pipeline", body).text)


def run(proxy, baton, *statements):
    """Returns the baton. All statements must succeed."""
    response = send(proxy, baton, [{"type": "execute", "stmt": {"sql": sql}} for sql in statements])
    assert [result["type"] for result in response["results"]] == ["ok"] * len(statements), response
    return response["baton"]


@scenario(replicas=0)
def a_retry_does_not_wait_for_the_locks_of_its_first_copy(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0); CREATE TABLE log(n)")
    network = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[network.url]) as proxy:
        for first in ["BEGIN"], ["INSERT INTO log VALUES (1)", "BEGIN"], ["SAVEPOINT a"]:
            lost = network.intercept(b"UPDATE", lambda request: request.forward() and None)
            run(proxy, run(proxy, None, *first, "UPDATE t SET n = n + 1 WHERE id = 1"), "COMMIT")
            assert lost
    assert c.query("SELECT n, (SELECT count(*) FROM log) FROM t").rows == [[3, 1]]


@scenario(replicas=0, settings={"query": {"stream_idle_ms": 3600000, "turn_ms": 60000}})
def a_transaction_that_is_reported_as_lost_does_not_stay_open(c):
    """As in @libsql/client, a request stores its SQL. The temporary table prevents a replay."""
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)")
    network = Proxy((c.address, c.port))
    requests = [{"type": "store_sql", "sql_id": 1, "sql": "UPDATE t SET n = 10 WHERE id = 1"},
                {"type": "execute", "stmt": {"sql_id": 1}}]
    with LocalProxy(c, urls=[network.url]) as proxy:
        baton = run(proxy, run(proxy, None, "CREATE TEMP TABLE mine(n)"), "BEGIN")
        network.intercept(b"UPDATE", lambda request: request.forward() and None)
        response = send(proxy, baton, requests)
        assert response["results"][1]["error"]["code"] == "STREAM_EXPIRED", response
        run(proxy, response["baton"], "ROLLBACK")
        wait_until(lambda: not open_transactions(c), 10 * c.ctx.slow, "the end of the transaction")
    assert c.query("SELECT n FROM t").value == 0


@scenario(replicas=0)
def a_statement_does_not_wait_for_an_earlier_outcome(c):
    """A request that may commit twice has no key, so no retry could settle it."""
    c.ok("CREATE TABLE t(n)")
    network = Proxy((c.address, c.port))
    insert = {"type": "execute", "stmt": {"sql": "INSERT INTO t VALUES (1)"}}
    with LocalProxy(c, urls=[network.url]) as proxy:
        network.intercept(b"INSERT", lambda request: request.forward() and None)
        response = send(proxy, None, [insert, insert, {"type": "execute", "stmt": {"sql": "BEGIN"}}, insert])
        assert response["results"][0]["error"]["outcome"] == "unknown", response
        response = send(proxy, response["baton"], [{"type": "execute", "stmt": {"sql": "SELECT 1"}}])
        assert response["results"][0]["error"]["outcome"] == "unknown", response
        assert proxy.count("retries_total") < 10
        run(proxy, response["baton"], "ROLLBACK")
    assert c.query("SELECT count(*) FROM t").value == 2
