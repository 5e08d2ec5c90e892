"""The commands `grizzly changes` and `grizzly watch`: over a failover, and against servers that disconnect."""
import contextlib
import json
import signal
import subprocess
import urllib.parse

from support.fakes import Listener
from support.feed import newest
from support.harness import scenario
from support.terminal import Terminal
from support.transfer import command, grizzly


@contextlib.contextmanager
def following(c, *words):
    with subprocess.Popen(command(c, *words), env=c.environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def transaction(process):
    """The events that are printed next, up to a commit."""
    events = []
    while not events or events[-1]["op"] != "commit":
        line = json.loads(process.stdout.readline())
        events += [line] * (line["op"] != "position")
    return events


@scenario()
def both_commands_continue_after_a_failover(c):
    grizzly(c, "changes", code=1, says=["START FEED"])
    c.ok("START FEED")
    c.ok("CREATE TABLE bear(n); CREATE TABLE other(n)")
    urls = ",".join("127.0.0.1:%d" % c.node_port(node) for node in [c.master()] + c.replicas())
    with following(c, "changes", "--after", newest(c.client()), "--tables", "bear", "--url", urls) as changes, \
            following(c, "--json", "watch", "SELECT n FROM bear") as watch:
        assert watch.stdout.readline() == "[]\n"
        c.ok("INSERT INTO other VALUES (0); INSERT INTO bear VALUES (1)")
        first, commit = transaction(changes)
        assert first["new"] == {"n": 1} and watch.stdout.readline() == '[{"n":1}]\n'
        c.kill(c.master())
        grizzly(c, "UPDATE bear SET n = 2")
        second, _ = transaction(changes)
        assert second["seq"] == commit["seq"] + 1 and watch.stdout.readline() == '[{"n":2}]\n'
        watch.stdout.close()
        changes.send_signal(signal.SIGINT)
        assert (changes.wait(), changes.stderr.read(), watch.wait(), watch.stderr.read()) == (130, "", 0, "")

    snapshot = grizzly(c, "changes", "--snapshot", "--no-follow", "--tables=bear").stdout
    assert [json.loads(line)["new"] for line in snapshot.splitlines() if b'"insert"' in line] == [{"n": 2}]
    grizzly(c, "changes", "--after", "2001-01-01T00:00:00+01:00", code=1, says=["GONE", "--snapshot"])
    grizzly(c, "watch", "DELETE FROM bear", code=1, says=["BAD_REQUEST"])
    environment = {**c.environment(), "TERM": "xterm", "NO_COLOR": ""}
    words = ["sh", "-c", 'trap : INT; "$@"; [ $? = 130 ] && cat', "sh"]
    words += command(c, "watch", "SELECT n * 111 FROM bear")
    with Terminal(words, environment, 10 * c.ctx.patience) as terminal:
        terminal.expect("│ +222 │")
        c.ok("UPDATE bear SET n = 3")
        assert "\x1b[2J" in terminal.expect("│ +333 │")
        terminal.send("\x03")


@scenario(replicas=0)
def changes_are_escaped_only_on_a_terminal(c):
    c.ok("START FEED")
    c.ok("CREATE TABLE bear(name); INSERT INTO bear VALUES (?)", ["\x9b2J\u202e"])
    words = "changes", "--after", "oldest", "--no-follow"
    assert "\x9b2J\u202e" in grizzly(c, *words).stdout.decode()
    with Terminal(command(c, *words), c.environment(), 10 * c.ctx.patience) as terminal:
        assert r"\x9b2J\u202e" in terminal.expect('"commit"')


class Breaking(Listener):
    """Sends the next of the bodies on each connection, and ends only the last one properly."""

    def __init__(self, bodies):
        self.bodies, self.options = bodies, []
        super().__init__()

    def serve(self, s):
        self.options.append(urllib.parse.parse_qs(s.recv(65536).split()[1].decode().partition("?")[2]))
        body = self.bodies.pop(0)
        s.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body) + len(self.bodies), body))
        if len(self.bodies) == 1:
            s.recv(1)  # This connection stays open and silent until the client gives it up.
        s.close()


@scenario(start=False)
def changes_survives_cut_and_silent_connections(ctx):
    snapshot = b'{"op":"snapshot","lsn":7}\n{"op":"insert","table":"t","key":["id"],"new":{"id":"5-11111111"}}\n'
    position = b'{"op":"position","seq":9,"id":"9-0000000a","lsn":7}\n'
    server = Breaking([snapshot + b'{"op":"ins', snapshot + position + b'{"op":"commit","seq":10,"id":"10-0', position])
    with contextlib.closing(server):
        done = subprocess.run(["grizzly", "--url", server.address, "changes", "--snapshot", "--no-follow"],
                              env=ctx.environment(), capture_output=True, check=True)
    assert done.stdout == snapshot * 2 + position * 2
    assert server.options == [{"follow": ["0"], "snapshot": ["1"]}] * 2 + [{"follow": ["0"], "after": ["9-0000000a"]}]
