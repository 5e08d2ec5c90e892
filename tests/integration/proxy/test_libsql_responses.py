"""Details of responses that libSQL's Go drivers rely on, from a node and from grizzly-proxy."""
import json

from support.client import raw_exchange
from support.harness import scenario
from support.hrana import CLOSE, open_stream, transaction
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master
from support.proxy import Proxy

PATHS = "/v1/execute", "/v1/batch", "/v2/pipeline", "/v3/cursor", "/parallel//v3/pipeline", "/concurrent/v3/cursor"


@scenario(settings={"query": {"streams_max": 2}})
def a_cursor_always_has_a_baton_which_costs_no_stream(c):
    c.ok("CREATE TABLE t(n)")
    with LocalProxy(c) as proxy:
        streams = []
        for place in c, proxy:
            for sql in "SELECT 1", "SELECT missing", "DELETE FROM t", "SELECT * FROM generate_series(1, 9000)":
                s = open_stream(place, prefix="/v3")
                s.cursor(sql)
                assert s.baton is not None, sql
                s.client = place.client()
                streams.append(s)
        assert proxy.count("journals") == 0
        open_stream(c).run("BEGIN", "COMMIT")
        kill_master(c)
        for s in streams:
            s.run("BEGIN", "INSERT INTO t VALUES (1)", "COMMIT").ask(CLOSE)
            assert s.baton is None
        assert c.query("SELECT count(*) FROM t").value == len(streams)


@scenario(replicas=0)
def the_proxys_refusal_of_a_cursor_has_a_baton(c):
    with LocalProxy(c, "--retry-for", "0") as proxy:
        s = open_stream(proxy, prefix="/v3")
        s.cursor("SELECT 1")
        c.stop()
        assert "error" in s.cursor("SELECT 1")[-1] and s.baton is not None


def check_error(body):
    error = json.loads(body)
    assert error["error"] == error["message"] and body.count(b'"error":') == 1


@scenario(replicas=0)
def http_errors_repeat_their_message_on_libsqls_routes(c):
    with LocalProxy(c) as proxy:
        for place in c, proxy:
            for path in PATHS:
                check_error(place.client().request("POST", path, "{").body)
            check_error(place.client().request("POST", "/v2/pipeline", '{"requests":[]}', token="wrong").body)
            check_error(place.client().request("POST", "/v1/execute", '{"stmt":{"sql":"SELECT missing"}}').body)
            too_large = b"POST /v1/batch?a HTTP/1.1\r\nHost: a\r\nContent-Length: 999999999\r\n\r\n"
            check_error(raw_exchange(place.address, place.port, [too_large]).split(b"\r\n\r\n")[1])
            assert "error" not in place.query("SELECT missing").json


@scenario(replicas=0)
def only_a_write_has_an_unknown_outcome_after_a_lost_response(c):
    def lose_response(request):
        request.forward()

    def post(path, body):
        caught = relay.intercept(b"numbers", lose_response)
        response = proxy.client().request("POST", path, json.dumps(body))
        assert caught
        return response

    read, write = "SELECT n + 1 FROM numbers", "WITH x AS (SELECT 1) UPDATE numbers SET n = n + 1"
    c.ok("CREATE TABLE numbers(n); INSERT INTO numbers VALUES (7000)")
    relay = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[relay.url]) as proxy:
        for request in (("/db/query?timings", [read]), ("/v1/execute", {"stmt": {"sql": read}}),
                        ("/v1/batch", transaction(read))):
            response = post(*request)
            assert response.http == 200 and "7001" in response.text, request
        assert "error" in post("/db/query", [write]).text
        for request in ("/v1/execute", {"stmt": {"sql": write}}), ("/v1/batch", transaction(read, write)):
            assert "may have been committed" in post(*request).json["error"]
        assert c.query("SELECT n FROM numbers").value == 7002
