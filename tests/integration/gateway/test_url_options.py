"""The options in the URL of POST /query, when its body is JSON."""
import json
from typing import Any

from support.client import Answer, Client
from support.cluster import Cluster
from support.group import Group
from support.harness import scenario

ADD = "INSERT INTO t DEFAULT VALUES"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"


def post(client: Client, options: str, sql: str, **keys: Any) -> Answer:
    return client.request("POST", "/query?" + options, json.dumps({"sql": sql, **keys}, indent=1) + "\n")


@scenario(replicas=1, cases={"cluster": (1,), "group": (2,)})
def a_retry_with_a_request_id_in_the_url_writes_once(c: Cluster, partitions: int) -> None:
    last = Group(c.ctx, partitions, first=c)[partitions]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    replica = c.client(c.replicas()[0])
    for number, client in enumerate((last.client(), replica)):
        options = "timeout_ms=9000&request_id=%d%%22" % number
        assert "repeated" not in post(client, options, ADD).must()
        assert post(client, options, ADD).must()["repeated"]
        assert c.ok(ADD, request_id='%d"' % number)["repeated"]
    assert c.query("SELECT count(*) FROM t").value == 2

    assert "repeated" not in post(replica, "request_id=0%22", ADD, request_id="own").must()
    for invalid in "", "a%00b", "a" * 65:
        post(replica, "request_id=" + invalid, ADD).must_fail(400, "BAD_REQUEST")
    for body in "", "{}", "[1]", '{"sql":"SELECT 1"', '{"sql":"SELECT 1"}}':
        assert replica.request("POST", "/query?request_id=a", body).text == replica.request("POST", "/query", body).text


@scenario(replicas=1)
def each_option_is_applied_unless_the_body_has_its_key(c: Cluster) -> None:
    master, node = c.master(), c.replicas()[0]
    replica, one = c.client(node), "SELECT 1 AS n"
    c.wait(lambda: post(replica, "consistency=stale", one).must()["node"] == node, 10, "a read on the replica")
    post(replica, "consistency=session&min_lsn=1000000&timeout_ms=50", one).must_fail(504, "TIMEOUT")
    post(replica, "min_lsn=1000000", one, consistency="session", timeout_ms=50).must_fail(504, "TIMEOUT")
    assert post(replica, "consistency=linearizable", one, consistency="stale").must()["node"] == node
    assert post(replica, "consistency=stale", one, consistency="linearizable").must()["node"] == master
    for client in c.client(), replica:
        assert post(client, "format=objects", one).rows == [{"n": 1}]
        assert post(client, "format=ndjson", one, format="objects").rows == [{"n": 1}]
        assert post(client, "integers=text", "SELECT 1 << 60").value == {"$int": str(1 << 60)}
        post(client, "timeout_ms=50", ENDLESS).must_fail(504, "TIMEOUT")


@scenario(replicas=1)
def an_option_that_cannot_be_applied_stops_the_write(c: Cluster) -> None:
    refused = {"requestid=a": '"requestid"', "timeout_ms=9000&other=1": '"other"', "sql=SELECT+1": '"sql"',
               "pretty": "name=value", "timeout_ms=soon": "timeout_ms", "format=xml": "format",
               "consistency=any": "consistency", "min_lsn=soon": "min_lsn",
               "consistency=session&max_lag_ms=5": "max_lag_ms", "request_id=a&request_id=b": "request_id",
               "request_id=" + "a" * 5000: "bytes"}
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    for client in c.client(), c.client(c.replicas()[0]):
        for options, word in refused.items():
            script = client.request("POST", "/query?" + options, ADD, {"Content-Type": "application/sql"})
            for answer in post(client, options, ADD), script:
                assert word in answer.must_fail(400, "BAD_REQUEST")["message"], (options, answer)
    assert c.query("SELECT count(*) FROM t").value == 0
