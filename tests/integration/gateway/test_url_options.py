"""The options in the URL of POST /query, when its body is JSON."""
import json
from typing import Any

from support.client import Answer, Client
from support.cluster import Cluster
from support.group import Group
from support.harness import scenario

ADD = "INSERT INTO t DEFAULT VALUES"


def post(client: Client, options: str, sql: str, **keys: Any) -> Answer:
    return client.request("POST", "/query?" + options, json.dumps({"sql": sql, **keys}, indent=1) + "\n")


@scenario(replicas=1, cases={"cluster": (1,), "group": (2,)})
def a_retry_with_a_request_id_in_the_url_writes_once(c: Cluster, partitions: int) -> None:
    last = Group(c.ctx, partitions, first=c)[partitions]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    replica = c.client(c.replicas()[0])
    for number, client in enumerate((last.client(), replica)):
        options = "other=1&request_id=%d%%22" % number
        assert "repeated" not in post(client, options, ADD).must()
        assert post(client, options, ADD).must()["repeated"]
        assert c.ok(ADD, request_id='%d"' % number)["repeated"]
    assert c.query("SELECT count(*) FROM t").value == 2

    assert "repeated" not in post(replica, "request_id=0%22", ADD, request_id="own").must()
    assert "repeated" not in post(replica, "request_id=", ADD).must()
    for invalid in "%ff", "a%00b", "a" * 65:
        post(replica, "request_id=" + invalid, ADD).must_fail(400, "BAD_REQUEST")
    for body in "", "{}", "[1]", '{"sql":"SELECT 1"', '{"sql":"SELECT 1"}}':
        assert replica.request("POST", "/query?request_id=a", body).text == replica.request("POST", "/query", body).text


@scenario(replicas=1)
def the_url_can_make_a_read_fresher_but_not_staler(c: Cluster) -> None:
    master, node = c.master(), c.replicas()[0]
    replica = c.client(node)
    post(replica, "min_lsn=1000000", "SELECT 1", consistency="session", timeout_ms=50).must_fail(504, "TIMEOUT")
    post(replica, "min_lsn=soon", "SELECT 1", consistency="session").must_fail(400, "BAD_REQUEST")
    post(replica, "max_lag_ms=5", "SELECT 1", consistency="session").must_fail(400, "BAD_REQUEST")
    assert post(replica, "consistency=linearizable", "SELECT 1", consistency="stale").must()["node"] == node
    served = post(replica, "consistency=stale&format=objects", "SELECT 1").must()
    assert (served["node"], served["rows"]) == (master, [[1]])
