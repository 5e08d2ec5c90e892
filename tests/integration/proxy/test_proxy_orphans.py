"""The proxy ends a transaction whose baton was in a lost response, because no client could."""
import json

from support.harness import scenario
from support.local_proxy import LocalProxy
from support.proxy import Proxy


def run(proxy, baton, *statements):
    """Returns the baton. All statements must succeed."""
    requests = [{"type": "execute", "stmt": {"sql": sql}} for sql in statements]
    body = json.dumps({"baton": baton, "requests": requests}).encode()
    response = json.loads(proxy.client().request("POST", "/read-committed/v2/pipeline", body).text)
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
