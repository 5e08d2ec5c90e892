"""What tokens other than the first one can learn through a group of partitions."""
import http.client
import pathlib
import re
import socket

from support import tokens
from support.fakes import Listener
from support.group import Group, address
from support.harness import scenario

REFUSAL = b'{"status":"error","code":"UNAUTHORIZED","message":"no"}'


class Stranger(Listener):
    """Keeps the tokens that it is sent, and refuses each."""

    def __init__(self):
        self.tokens = set()
        super().__init__()

    def serve(self, s):
        with s, s.makefile("rb") as request:
            while request.readline():
                headers = http.client.parse_headers(request)
                request.read(int(headers.get("Content-Length", 0)))
                self.tokens.update(headers.get("Authorization", "").split()[1:])
                s.sendall(b"HTTP/1.1 401 No\r\nContent-Length: %d\r\n\r\n%s" % (len(REFUSAL), REFUSAL))


def await_exposed(c, *addresses):
    def exposed():
        messages = [p["message"] for p in c.status()["problems"] if p["code"] == "token_exposed"]
        return sorted(re.findall(r"127\.0\.0\.1:\d+", " ".join(messages)))
    c.wait(lambda: exposed() == sorted(addresses), 20, "token_exposed for %s" % (addresses,))


@scenario(replicas=0, timeout_s=120)
def an_address_that_got_the_first_token_is_a_problem_until_it_joins_or_the_token_is_rotated(c):
    admin, reader = tokens.add(c, "deputy", "admin"), tokens.add(c, "viewer", "read")
    second, = Group(c.ctx, partitions=1, first=c).start_empty()
    second.ok("CREATE TABLE obstacle(n)")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for place in "127.0.0.1:%d" % closed.getsockname()[1], address(c), address(second):
            assert not tokens.ask(c, admin, "ADD PARTITION " + place).ok
    await_exposed(c, address(second))
    second.ok("DROP TABLE obstacle")
    tokens.ask(c, admin, "ADD PARTITION " + address(second)).must()
    await_exposed(c)

    tokens.get(c, reader, "/partitions/2/archive").must_fail(403, "FORBIDDEN")
    c.client().request("GET", "/partitions/2/archive", headers={"Grizzly-Role-Max": "read"}).must_fail(403, "FORBIDDEN")

    places = []
    for statement, count in ("ADD PARTITION ", 1), ("ALTER PARTITION 2 ADDRESS ", 2):  # the partition token too
        listener = Stranger()
        places.append("127.0.0.1:%d" % listener.port)
        assert not tokens.ask(c, admin, statement + places[-1]).ok
        assert c.token in listener.tokens and len(listener.tokens) == count
    c.stop()
    c.start()
    await_exposed(c, *places)
    draft = pathlib.Path(c.data_dir, "draft")
    draft.touch(0o600)
    draft.write_text("a-rotated-first-token\n")
    draft.rename(draft.with_name("token"))
    await_exposed(c)
