"""restore --from http(s)://HOST:PORT: a verified copy of a running cluster, or nothing."""
import contextlib
import http.client
import os
import pathlib
import re
import socket
import subprocess

from support import backups, certs, tokens
from support.fakes import Listener, Relay
from support.group import Group
from support.harness import scenario
from support.releases import last_release, start_build


class Intermediary(Listener):
    """Relays each request to a port. change() may replace the response to GET /backup, given as its head and body."""

    def __init__(self, port):
        self.far_port, self.change, self.downloads = port, None, 0
        super().__init__()

    def serve(self, s):
        with s, s.makefile("rb") as f:
            method, path, _ = f.readline().decode().split()
            headers = http.client.parse_headers(f)
            head, body = exchange(self.far_port, method, path, f.read(int(headers.get("Content-Length", 0))), headers)
            if path.startswith("/backup"):
                self.downloads += 1
                head, body = self.change(head, body)
            s.sendall(head + body)


class SlowToConnect(Relay):
    def serve(self, near):
        self.closed.wait(2.5)
        super().serve(near)


def exchange(port, method, path, body, headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request(method, path, body or None, dict(headers))
        response = connection.getresponse()
        lines = ["HTTP/1.1 %d X" % response.status, *("%s: %s" % header for header in response.getheaders()), "", ""]
        return "\r\n".join(lines).encode(), response.read()
    finally:
        connection.close()


def url_of(port):
    return "http://127.0.0.1:%d" % port


def token_file(c, token=None):
    path = pathlib.Path(c.ctx.directory, "source.token")
    path.write_text((token or c.token) + "\n")
    return ["--from-token-file", str(path)]


def restore(ctx, url, *options, code=0):
    """Returns the copy's database file, or the message after a failure, which must leave nothing."""
    parent = pathlib.Path(ctx.directory, "copies")
    parent.mkdir(exist_ok=True)
    before = set(parent.iterdir())
    target = parent / str(len(before))
    done = subprocess.run([os.path.join(ctx.build_dir, "grizzly-supervisor"), "restore", "--data-dir", target,
                           "--replicas", "0", "--from", url, *options], env=ctx.environment(), text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=60 * ctx.slow, check=False)
    assert done.returncode == code and "Sanitizer" not in done.stderr, (url, options, done.stderr)
    assert set(parent.iterdir()) - before == ({target} if code == 0 else set())
    return target / "node1" / "main.db" if code == 0 else done.stderr


@scenario()
def a_copy_from_any_node_has_every_acknowledged_write(c):
    assert restore(c.ctx, url_of(c.port), *token_file(c)).exists()  # The source is still empty.
    backups.open_bank(c)
    c.ok("CREATE TABLE marks(n)")
    source_token = token_file(c, tokens.add(c, "copier", "backup"))
    transfers = backups.Transfers(c, clients=1)
    try:
        for count, port in enumerate([c.port, *map(c.node_port, c.replicas())], 1):
            c.ok("INSERT INTO marks VALUES (1)")
            copy = restore(c.ctx, url_of(port) + "/parallel/", *source_token, "--to-end")
            assert backups.look_into(copy, "SELECT count(*), (SELECT sum(balance) FROM bank) FROM marks") == [
                (count, backups.ACCOUNTS * backups.EACH)]
    finally:
        transfers.stop()
    fresh, output = backups.restored(c, url_of(c.port), *source_token, replicas=0)
    assert "restored lsn=" in output and fresh.token != c.token
    fresh.ok("DELETE FROM marks")
    assert c.ok("SELECT count(*) FROM marks")["rows"] == [[3]]


@scenario(replicas=0)
def a_short_damaged_or_outdated_download_gives_no_copy(c):
    backups.open_bank(c)
    old = exchange(c.port, "GET", "/backup", None, {"Authorization": "Bearer " + c.token})
    c.ok("DELETE FROM bank WHERE id > 7")
    between = Intermediary(c.port)

    def shorten(head, body):
        return re.sub(rb"(Content-Length: )\d+", rb"\g<1>%d" % (len(body) - 4096), head), body[:-4096]

    for change, expected in (
            (lambda head, body: (head, b""), "broke"),
            (lambda head, body: (head, body[:-4096]), "broke"),
            (lambda head, body: (head, body[:-1]), "broke"),
            (shorten, "damaged"),
            (lambda head, body: (head, body[:-9] + bytes([body[-9] ^ 1]) + body[-8:]), "damaged"),
            (lambda head, body: (head, body[:8192] + body[12288:16384] + body[8192:12288] + body[16384:]), "damaged"),
            (lambda head, body: (head.replace(b"Grizzly-Db-Checksum", b"Other"), body), "not one of a node"),
            (lambda head, body: (head.replace(b"Content-Length", b"Other"), body[:-4096]), "not one of a node"),
            (lambda head, body: old, "lacks acknowledged writes")):
        between.change = change
        assert expected in restore(c.ctx, url_of(between.port), *token_file(c), code=1)

    between.downloads = 0
    between.change = lambda head, body: old if between.downloads == 1 else (head, body)
    copy = restore(c.ctx, url_of(between.port), *token_file(c))
    assert backups.look_into(copy, "SELECT count(*) FROM bank") == [(7,)]


@scenario(start=False)
def a_slow_tls_handshake_does_not_fail_the_copy(ctx):
    c = certs.serve(ctx)
    c.ok("CREATE TABLE t AS SELECT 5")
    with contextlib.closing(SlowToConnect(c.port)) as relay:
        copy = restore(ctx, "https://127.0.0.1:%d" % relay.port, *token_file(c),
                       "--from-ca-file", os.path.join(certs.certs_of(c), "ca.pem"))
    assert backups.look_into(copy, "SELECT * FROM t") == [(5,)]


@scenario(start=False)
def wrong_options_tokens_and_certificates_are_refused(ctx):
    c = certs.serve(ctx)
    c.ok("CREATE TABLE t AS SELECT 5")
    url, token = "https://127.0.0.1:%d" % c.port, token_file(c)
    ca = ["--from-ca-file", os.path.join(certs.certs_of(c), "ca.pem")]
    assert backups.look_into(restore(ctx, url, *token, *ca), "SELECT * FROM t") == [(5,)]
    assert "certificate" in restore(ctx, url, *token, code=1)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert "no connection" in restore(ctx, url_of(closed.getsockname()[1]), *token, code=1)
    for words, expected in (([url, *token, "--to-lsn", "1"], "s3://"),
                            ([url, *token, "--to-time", "-1m"], "s3://"),
                            ([url, *token, "--archive", "a", "--to-end"], "s3://"),
                            ([url, *token, "--partition", "1"], "backup --all-partitions"),
                            ([url], "--from-token-file is missing"),
                            ([url, "--from-token-file", "missing"], "--from-token-file"),
                            ([url_of(c.port), *token, *ca], "https://"),
                            ([url + "/backup", *token], "a path"),
                            (["https://:%s@127.0.0.1:%d" % (c.token, c.port), *token], "a password"),
                            (["file.db", *token], "need --from with an http")):
        message = restore(ctx, *words, code=2)
        assert expected in message and c.token not in message, words
    message = restore(ctx, url, *ca, *token_file(c, tokens.add(c, "writer", "write")), code=2)
    assert "403: FORBIDDEN: " in message and "The role backup is enough" in message, message
    assert "401" in restore(ctx, url, *ca, *token_file(c, "not-a-token-of-this-cluster"), code=2)


@scenario(start=False)
def a_partition_is_refused_even_without_its_header(ctx):
    c = Group(ctx)[2]
    between = Intermediary(c.port)
    between.change = lambda head, body: (head.replace(b"Grizzly-Partition", b"Other"), body)
    for port in (c.port, between.port):
        assert "backup --all-partitions" in restore(ctx, url_of(port), *token_file(c), code=2)


@scenario(start=False, timeout_s=900, long=True)
def the_last_release_can_be_the_source(ctx):
    c = start_build(ctx, last_release(ctx), replicas=1)
    c.ok("CREATE TABLE t AS SELECT 5")
    fresh, _ = backups.restored(c, url_of(c.node_port(c.replicas()[0])), *token_file(c), replicas=0)
    assert fresh.ok("SELECT * FROM t")["rows"] == [[5]]
    c.supervisor_bin = fresh.supervisor_bin
    path = os.path.join(ctx.directory, "backup.db")
    backups.back_up(c, path)
    assert backups.look_into(path, "SELECT * FROM t") == [(5,)]
    c.freeze("supervisor")
    c.freeze_pid(c.last_pids["node1"])
    done = c.command("backup", "--to", path + "2", "--node", "node2")
    assert done.returncode != 0 and not os.path.exists(path + "2"), done
    c.kill_all()
