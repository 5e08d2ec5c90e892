"""grizzly-proxy as a program: its options, its errors, its end, and the requests that it only relays."""
import gzip
import json
import os
import signal
import socket
import subprocess

from support import certs, tokens
from support.claims import PATIENT, waiting
from support.client import Client, raw_exchange
from support.driver import connect, rows, url_of
from support.harness import scenario
from support.hrana import fails, open_stream
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master, open_transactions
from support.proxy import OWN_ERRORS, Proxy, response
from support.service_manager import Manager

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)"
ADD = "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n"
SECRET = "s3cr3t"


def run(ctx, *words, **variables):
    environment = {name: value for name, value in ctx.environment().items() if name != "GRIZZLY_URL"} | variables
    return subprocess.run([os.path.join(ctx.build_dir, "grizzly-proxy"), *words], env=environment, text=True,
                          capture_output=True, timeout=30 * ctx.slow, check=False)


def lose_response(request):
    request.forward()


@scenario(start=False, quick=True)
def a_wrong_option_is_named_without_its_value(ctx):
    url, junk = ("--url", "https://127.0.0.1:1"), os.path.join(ctx.directory, "junk.pem")
    with open(junk, "w") as f:
        f.write("no certificate\n")
    cases = [((), "--url or GRIZZLY_URL"), (("--url",), "--url needs a value"), ((SECRET,), "argument 1"),
             (("--token=" + SECRET,), "has no token"), (("--urls=" + SECRET,), "unknown option --urls;"),
             (("--url", "http://127.0.0.1:1,ws://127.0.0.1:2"), "address 2 is not like"),
             (("--url", "http://127.0.0.1:port"), "address 1 is not like"), (("--url", ""), "address 1 is not like"),
             (("--url", "http://me:%s@127.0.0.1:1" % SECRET), "a password"),
             (("--url", "http://127.0.0.1:1/?authToken=" + SECRET), "a query"),
             (("--url", ",".join(["127.0.0.1:1"] * 65)), "64 addresses"),
             ((*url, "--listen", "8079"), "HOST:PORT"), ((*url, "--listen", "0.0.0.0:8079"), "--insecure"),
             *(((*url, "--path", path), "--path takes /,") for path in ("", "parallel", "/parallel/v2", "/" + SECRET)),
             (("--url", "127.0.0.1:1/parallel/,127.0.0.1:2/read-committed"), "different paths"),
             ((*url, "--retry-for", "-1"), "seconds"), ((*url, "--key-file", junk), "needs --cert-file"),
             ((*url, "--ca-file", junk + "s"), "cannot read"), ((*url, "--ca-file", junk), "no certificate"),
             ((*url, "--cert-file", junk), "a certificate and its key")]
    for words, text in cases:
        done = run(ctx, *words)
        assert done.returncode == 2 and text in done.stderr and SECRET not in done.stderr, (words, done.stderr)
    assert "no certificate" in run(ctx, GRIZZLY_URL=url[1], GRIZZLY_CA_FILE=junk).stderr
    assert "--retry-for" in run(ctx, "--help").stdout
    with socket.create_server(("127.0.0.1", 0)) as taken:
        done = run(ctx, "--url", "http://127.0.0.1:1", "--listen", "127.0.0.1:%d" % taken.getsockname()[1])
    assert done.returncode == 1 and "in use" in done.stderr, done.stderr


@scenario(start=False)
def the_service_manager_is_told_once_the_port_is_open(ctx):
    with Manager(ctx.directory) as manager, socket.socket() as nowhere:
        nowhere.bind(("127.0.0.1", 0))
        words = ["--url", "%s:%d" % nowhere.getsockname(), "--listen", "127.0.0.1:0"]
        with subprocess.Popen([os.path.join(ctx.build_dir, "grizzly-proxy"), *words], stderr=subprocess.PIPE, text=True,
                              env=ctx.environment() | {"NOTIFY_SOCKET": manager.path}) as process:
            try:
                manager.read("READY=1", 20 * ctx.patience)
                port = int(process.stderr.readline().rsplit(":", 1)[1])
                assert Client("127.0.0.1", port, None).request("GET", "/health").json == {"status": "ok"}
            finally:
                process.terminate()
        assert process.returncode == 0


@scenario(start=False)
def a_wrong_url_or_certificate_fails_requests_with_its_cause(ctx):
    c = certs.prepare(ctx, tls=certs.CLIENTS | {"client_certificates": "required"})
    own = certs.certs_of(c)
    c.tls = certs.trusting(own, os.path.join(own, "client"))
    c.start()
    other = certs.make_certs(ctx, os.path.join(ctx.directory, "other"))
    certificate = ["--cert-file", os.path.join(own, "client.pem"), "--key-file", os.path.join(own, "client.key")]
    web = Proxy((c.address, c.port), lambda _: response(404, b"<html>"))
    cases = [([], url_of(c), "certificate required"),
             (["--ca-file", os.path.join(other, "ca.pem")], url_of(c), "certificate problem"),
             ([], web.url, "not a Grizzly node"),
             ([], url_of(c).replace("https", "http"), "speaks HTTPS")]
    for words, url, text in cases:
        with LocalProxy(c, "--retry-for", "86400", *words, urls=[url], ready=False) as proxy:
            with fails("NO_MASTER", text, http=503):
                open_stream(proxy).run("SELECT 1")
            assert text in proxy.client().request("GET", "/ready").message and text in proxy.log()
    with LocalProxy(c, *certificate, urls=[url_of(c) + "/parallel/"]) as proxy:
        assert open_stream(proxy).value("SELECT 7") == 7


@scenario(replicas=1)
def rqlites_drivers_learn_no_address_but_the_proxys(c):
    replica = c.replicas()[0]
    with LocalProxy(c, urls=["http://127.0.0.1:%d" % c.node_port(replica)]) as proxy:
        client, target = proxy.client(), "/db/query?redirect&q=SELECT+7&redirect=1"
        node, = client.request("GET", "/nodes?nonvoters").json.values()
        assert (node["api_addr"], node["leader"], node["reachable"]) == (proxy.url, True, True)
        assert client.request("GET", "/nodes?ver=2").json == {"nodes": [node]}
        assert c.client(replica).request("GET", target).http == 301
        assert client.request("GET", target).json["results"][0]["values"] == [[7]]


@scenario(replicas=0, settings={"http": {"cors_origins": ["https://shop.example"]}})
def other_requests_pass_with_their_headers(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        client = proxy.client(keep_alive=True)
        for method, path, body, headers in [
                ("GET", "/version", None, {}), ("HEAD", "/v3", None, {}), ("GET", "/nowhere", None, {}),
                ("GET", "/query", None, {}), ("GET", "/db/query?q=SELECT%201", None, {}),
                ("GET", "/", None, {"Accept": "text/html"}), ("POST", "/parallel/v3/pipeline", "{", {}),
                ("POST", "/query", '{"sql":"SELECT nothing"}', {"X-Request-Id": "mine"}),
                ("POST", "/query?format=xml", "SELECT 1", {"Content-Type": "application/sql"}),
                ("POST", "/v1/execute", gzip.compress(b'{"stmt":{"sql":"SELECT 1"}}'), {"Content-Encoding": "gzip"}),
                ("OPTIONS", "/query", None,
                 {"Origin": "https://shop.example", "Access-Control-Request-Method": "POST"}),
                ("POST", "/v2/pipeline", '{"requests":[]}', {"Origin": "https://shop.example"})]:
            for token in True, None, "wrong":
                got, expected = (place.request(method, path, body, {"X-Request-Id": "same"} | headers, token)
                                 for place in (client, c.client()))
                assert (got.http, got.body) == (expected.http, expected.body), path
                assert ({k: v for k, v in got.headers.items() if k not in ("Date", "Connection")} ==
                        {k: v for k, v in expected.headers.items() if k not in ("Date", "Connection")}), path
                if got.http == 401:
                    break  # Further failures would be delayed.
        upgrade = [b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"]
        assert b"no WebSocket" in raw_exchange(proxy.address, proxy.port, upgrade)
        assert open_stream(proxy, prefix="/concurrent/v3").run("BEGIN", ADD, "COMMIT")
        with connect(c, proxy.url) as db:
            db.execute(ADD)
        assert rows(db, "SELECT n FROM t") == [(2,)]


@scenario(replicas=0)
def a_relayed_request_is_repeated_only_if_that_is_safe(c):
    c.ok(TABLE)
    relay = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[relay.url]) as proxy:
        def post(path, body, headers=None):
            caught = relay.intercept(b" t", lose_response)
            answer = proxy.client().request("POST", path, body if headers else json.dumps(body), headers)
            assert caught
            return answer

        script = {"Content-Type": "application/sql"}
        assert post("/query", {"sql": "WITH x AS (SELECT 1) SELECT n FROM t; PRAGMA user_version"}).ok
        assert post("/query", {"sql": ADD, "request_id": "a"}).json["repeated"]
        assert post("/query?request_id=b", ADD, script).json["repeated"]
        assert post("/query?request_id=d", {"sql": ADD}).json["repeated"]
        for request in (("/query", {"statements": [{"sql": "SELECT 1"}, {"sql": ADD}]}), ("/query", ADD, script),
                        ("/db/execute", [ADD]), ("/v1/execute", {"stmt": {"sql": ADD}})):
            answer = post(*request)
            assert (answer.http, answer.json["outcome"]) == (502, "unknown"), request
        assert c.query("SELECT n FROM t").value == 7
        relay.intercept(b"INSERT", lambda _: OWN_ERRORS["502"])  # This copy could still arrive.
        assert proxy.query("INSERT INTO t VALUES (1, 0)", request_id="c").json["outcome"] == "unknown"
        proxy.query("INSERT INTO t VALUES (1, 0)", request_id="c").must_fail(409, "CONSTRAINT")


@scenario(replicas=0)
def a_node_that_is_not_ready_still_tells_its_status(c):
    unready = response(503, b'{"status":"error","code":"NO_MASTER","message":"cut off","role":"replica","term":1}')
    relay = Proxy((c.address, c.port), lambda request: unready if b"/ready" in request.head else request.forward())
    with LocalProxy(c, urls=[relay.url], ready=False) as proxy:
        assert proxy.client().request("GET", "/status").json["role"] == "master"
        assert "cut off" in proxy.client().request("GET", "/ready").message and proxy.count("host_ready") == 0


@scenario(replicas=0, settings={"query": PATIENT}, tsan=True)
def sigterm_lets_running_requests_end(c):
    c.ok(TABLE)
    holder = open_stream(c, prefix="/parallel/v3").run("BEGIN", ADD)
    with LocalProxy(c) as proxy:
        watch = proxy.client().open_connection()
        watch.request("POST", "/watch", json.dumps({"sql": "SELECT 1"}), {"Authorization": "Bearer " + c.token})
        assert watch.getresponse().readline()
        write = waiting(c, open_stream(proxy).run, ADD)
        old = proxy.process
        old.send_signal(signal.SIGTERM)

        def is_refused():
            with socket.socket() as s:
                return s.connect_ex((proxy.address, proxy.port)) != 0
        proxy.wait(is_refused, 20, "the port to be free")
        proxy.start()
        holder.run("COMMIT")
        write.result()
        assert old.wait(30 * c.ctx.slow) == 0 and proxy.query("SELECT n FROM t").value == 2


@scenario(replicas=0, settings={"query": PATIENT})
def a_client_that_leaves_loses_its_transaction(c):
    c.ok(TABLE)
    holder = open_stream(c, prefix="/parallel/v3").run("BEGIN", ADD)
    with LocalProxy(c) as proxy:
        s = open_stream(proxy, prefix="/parallel/v3").run("BEGIN", "INSERT INTO t VALUES (2, 0)")
        request = waiting(c, s.run, ADD)
        s.client.connection.sock.shutdown(socket.SHUT_RDWR)
        assert isinstance(request.exception(), OSError)
        proxy.wait(lambda: proxy.count("journals") == 0, 20, "the proxy to notice")
        holder.run("COMMIT")
        c.wait(lambda: c.query("SELECT count(*) FROM t").value == 1 and not open_transactions(c), 20, "the rollback")


@scenario()
def a_baton_works_only_with_its_token_and_no_log_shows_either(c):
    c.ok(TABLE)
    other = tokens.add(c, "other", "write")
    with LocalProxy(c) as proxy:
        s = open_stream(proxy).run("BEGIN")
        s.rows("INSERT INTO t SELECT 2, ? || max(n) FROM t RETURNING n", SECRET)
        thief = open_stream(proxy, token=other)
        thief.baton = s.baton
        kill_master(c)
        proxy.wait(lambda: proxy.count("replays_total") == 1, 20, "the replay")
        with fails("STREAM_NOT_FOUND", outcome="unknown"):
            thief.run("COMMIT")
        s.client.token = "wrong-" + SECRET
        with fails("UNAUTHORIZED", http=401):
            s.run("SELECT 1")
        s.client.token = c.token
        s.run("COMMIT")
        assert c.query("SELECT count(*) FROM t").value == 2
    assert not any(text in proxy.log() for text in (SECRET, c.token, other, thief.baton))
