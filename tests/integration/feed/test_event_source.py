"""Chromium's EventSource on /watch and /changes, from the web page that docs/data/live-queries.md prints."""
import contextlib

from support import browser, tokens
from support.browser import Browser
from support.documents import blocks, read_document
from support.fakes import Listener, Relay
from support.harness import scenario

MARKUP = "<img src=x>"
ROWS = 2000
FOLLOW = """const lines = window[arguments[0]] = [];
    new EventSource(arguments[1]).onmessage = event => lines.push(JSON.parse(event.data));"""


class WebServer(Listener):
    page = ""

    def serve(self, s):
        with s, s.makefile("rb") as request:
            while request.readline().strip():
                pass
            s.sendall(b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n" + self.page.encode())


class Proxy(Relay):
    is_down = True

    def pump_answers(self, far, near):
        with contextlib.suppress(ConnectionResetError):  # the browser must see this end too
            super().pump_answers(far, near)

    def serve(self, near):
        if not self.is_down:
            super().serve(near)
            return
        with near:
            near.recv(65536)
            near.sendall(b"HTTP/1.0 502 Bad Gateway\r\nAccess-Control-Allow-Origin: *\r\n\r\n")


def await_lines(c, b, name, condition):
    """Returns all lines of the named EventSource, once a line meets the condition."""
    c.wait(lambda: b.run("return %s.some(line => %s)" % (name, condition)), 20, condition, 0.1)
    return b.run("return " + name)


@scenario(timeout_s=120, settings={"http": {"cors_origins": "*"}, "heartbeat": {"misses": 100}}, long=True)
def browser_goes_on_after_a_failover_and_a_broken_snapshot(c):
    if not browser.is_installed():
        c.ctx.skip("chromium-driver is not installed")
    c.ok("START FEED")
    c.ok("CREATE TABLE bear(name, kg); INSERT INTO bear VALUES ('Ursa', 310); CREATE TABLE berry AS "
         "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) SELECT i FROM n" % ROWS)
    token, endpoint = tokens.add(c, "page", "read"), "127.0.0.1:%d" % c.port
    page = next(body for language, _, body in blocks(read_document(c, "docs/data/live-queries.md"))
                if language == "html")
    with contextlib.closing(WebServer()) as server, contextlib.closing(Relay(c.port)) as relay, \
            contextlib.closing(Proxy(c.port)) as proxy, Browser(c.environment(), 30 * c.ctx.patience) as b:
        server.page = page.replace("127.0.0.1:8080", proxy.address).replace("READ_TOKEN", token)
        b.open("http://" + server.address)
        b.wait_for("Reconnecting", "#problem")
        proxy.is_down, proxy.then = False, "shutdown"
        b.wait_for("Ursa: 310 kg", "#bears")
        b.run(FOLLOW, "changes", "http://%s/changes?token=%s" % (endpoint, token))
        await_lines(c, b, "changes", "line.op === 'position'")
        relay.limit, relay.then = 20000, "shutdown"
        b.run(FOLLOW, "copy", "http://%s/changes?snapshot=1&tables=berry&token=%s" % (relay.address, token))
        await_lines(c, b, "copy", "line.op === 'insert'")
        relay.limit = None
        c.ok("INSERT INTO bear VALUES ('Before', 1)")
        await_lines(c, b, "changes", "line.op === 'commit'")

        c.kill(c.master())
        c.wait(lambda: c.ok("INSERT INTO bear VALUES (?, 2)", [MARKUP], request_id="after"), 20, "a new master")
        b.wait_for(MARKUP + ": 2 kg", "#bears")
        events = [line for line in await_lines(c, b, "changes", "line.request_id === 'after'")
                  if line.get("op") in ("insert", "commit")]
        assert [event["seq"] - events[0]["seq"] for event in events] == [0, 1, 2, 3], events
        assert [event["new"]["name"] for event in events[::2]] == ["Before", MARKUP]

        ops = [line.get("op") for line in await_lines(c, b, "copy", "line.op === 'position'")]
        broken, *_, whole = " ".join(map(str, ops)).split("snapshot")[1:]
        assert 0 < broken.count("insert") < ROWS == whole.count("insert")
