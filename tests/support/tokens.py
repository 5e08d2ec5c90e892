"""Adds and revokes tokens, and sends requests with them."""
import json
import re
import subprocess

from support.client import Client
from support.cluster import MissedDeadline


def token_command(c, *words, environment=None):
    return subprocess.run([c.supervisor_bin, "token", *words, "--data-dir", c.data_dir], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, env=environment or c.environment(),
                          timeout=60 * c.ctx.slow, check=False)


def check_success(done):
    if "does not have the change yet: it does not answer" in done.stderr:  # The command waits only 2 s.
        raise MissedDeadline(done.stderr)
    assert done.returncode == 0, (done.returncode, done.stderr)


def add(c, name, role, *words):
    done = token_command(c, "add", name, "--role", role, *words)
    check_success(done)
    lines = done.stdout.splitlines()
    assert len(lines) == 1 and re.fullmatch(r"gz_[0-9A-Za-z]{43}", lines[0]), done.stdout
    return lines[0]


def revoke(c, name):
    done = token_command(c, "revoke", name)
    check_success(done)
    assert done.stdout == "", done.stdout
    return done


def ask(c, token, sql, node=None, headers=None, **more):
    port = c.port if node is None else c.node_port(node)
    return Client("127.0.0.1", port, token, 30 * c.ctx.slow, keep_alive=False).request(
        "POST", "/query", json.dumps({"sql": sql, **more}), headers=headers)


def await_token(c, token):
    """The nodes of a new partition get the group's tokens shortly after ADD PARTITION."""
    for node in (None, *c.replicas()):
        c.wait(lambda: ask(c, token, "SELECT 1", node).http != 401, 20, "the token to reach every node")


def get(c, token, path, node=None):
    port = c.port if node is None else c.node_port(node)
    return Client("127.0.0.1", port, token, 30 * c.ctx.slow, keep_alive=False).request("GET", path)


def metric(c, node, name):
    text = get(c, c.token, "/metrics", node).text
    return int(re.search(r"^grizzly_%s\{[^}]*\} (\d+)$" % name, text, re.M).group(1))


def client_with(c, token, node=None):
    client = c.client(node, keep_alive=True)
    client.token = token
    return client


def reload_with(c, **settings):
    """Returns when this host's nodes have these outermost settings."""
    c.config.update(settings)
    c.write_config()
    done = c.command("reload")
    if "has not confirmed" in done.stderr:
        raise MissedDeadline(done.stderr)
    assert done.returncode == 0, done


def assert_denied(answer, *words):
    """The role has refused the request, with all these words in its message."""
    error = answer.must_fail(403, "FORBIDDEN")
    assert error["reason"] == "role" and all(word in error["message"] for word in words), answer.text
