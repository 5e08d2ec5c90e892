"""A group has one set of tokens."""
import contextlib
import errno
import json
import os
import time

from support import feed, tokens
from support.faults import Faults, place
from support.group import Group
from support.harness import scenario

COUNT = "SELECT count(*) FROM a"


def accepts(c, token, node=None):
    return tokens.get(c, token, "/status", node).http == 200


def replace_first(c, token):
    path = os.path.join(c.data_dir, "token")
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
        f.write(token)
    os.rename(path + ".new", path)


@scenario(start=False)
def tokens_hold_in_all_partitions(ctx):
    g = Group(ctx, partitions=1, replicas=1)
    g.ok("CREATE TABLE a(id INTEGER PRIMARY KEY); ALTER TABLE a PARTITION BY (id); INSERT INTO a VALUES (1), (2)")
    second, = g.start_empty()
    namesakes = [tokens.add(c, "app", "read") for c in (g[1], second)]
    g.add(second)
    g.rebalance()
    for c, token in zip((g[2], g[1]), namesakes):
        c.wait(lambda: accepts(c, token), 20, "the other partition's token")
        assert tokens.ask(c, token, COUNT).rows == [[2]]
        tokens.ask(c, token, "DELETE FROM a").must_fail(403, "FORBIDDEN")
        assert [t["name"] for t in json.loads(tokens.token_command(c, "list", "--json").stdout)] == ["app", "app"]
    nodes = [(c, node) for c in (g[1], g[2]) for node in ("node1", "node2")]
    assert "in force in partition 1" in tokens.revoke(g[2], "app").stderr
    assert not any(accepts(c, token, node) for c, node in nodes for token in namesakes)
    assert "already revoked" in tokens.revoke(g[1], "app").stderr
    assert tokens.token_command(g[1], "revoke", "unknown").returncode == 1
    for c in g[1], g[2]:  # A script may repeat the command in each partition.
        assert accepts(g[1], tokens.add(c, "app", "read"))
        assert "already" in tokens.token_command(c, "add", "app", "--role", "read").stderr
    admin = tokens.add(g[2], "admin", "admin")
    assert all(accepts(c, admin, node) for c, node in nodes)
    for token, message in (admin, "only the partitions"), (g[1].token, "damaged"):
        assert message in g[1].client().request("POST", "/tokens/group", "00" * 99, token=token).message

    replace_first(g[2], "the-second-first-token")
    g[1].wait(lambda: all(tokens.ask(c, admin, COUNT).must() and accepts(c, "the-second-first-token", node)
                          for c, node in nodes), 20, "the new first token")
    g.ok("REMOVE PARTITION 2")
    g[1].wait(lambda: len(g.show()) == 1, 30, "the removal")
    assert accepts(g[1], admin)
    tokens.revoke(g[1], "admin")


@scenario(start=False)
def a_partition_that_was_down_gets_the_changes(ctx):
    def ask_early():
        with contextlib.suppress(OSError):
            return tokens.ask(g[2], old[1], "SELECT 1").http

    g = Group(ctx)
    old = [g[1].token, tokens.add(g[1], "app", "write")]
    assert "partition 1 at" in g[2].command("stop", "--all").stdout
    g[2].supervisor.wait()
    done = tokens.token_command(g[1], "revoke", "app")
    assert done.returncode == 1 and "partition 2 has not confirmed" in done.stderr, done
    tokens.add(g[1], "other", "read")
    replace_first(g[1], "the-second-first-token")
    g[1].wait(lambda: accepts(g[1], g[1].token), 20, "the new first token")
    assert g[1].command("stop", "--all").stdout == "stopped\n"
    g[1].supervisor.wait()
    added = tokens.add(g[2], "offline", "admin")
    g[1].start()
    began = time.monotonic()
    g[2].start_supervisor()
    status = g[2].wait(ask_early, 60, "the first response", interval_s=0.001)
    assert status == 401 or time.monotonic() > began + 2, status  # a node waits only that long for the exchange
    g[2].wait_ready()
    g[1].wait(lambda: accepts(g[1], added) and accepts(g[2], g[1].token), 20, "the exchange")
    g[2].wait(lambda: not any(accepts(g[2], token) for token in old), 20, "the end of the old tokens")
    g[1].wait(lambda: g.query("CREATE TABLE IF NOT EXISTS t(x)", at=2).ok, 20, "a write in both partitions")


@scenario(start=False)
def a_partition_with_a_full_disk_refuses_a_revoked_token(ctx):
    faults = Faults(ctx)
    g = Group(ctx, first=faults.prepare(ctx.cluster(replicas=0)).start())
    revoked, kept = (tokens.add(g[2], name, "read") for name in ("revoked", "kept"))
    faults.fail("write", place(g[1], "tokens.new"), errno.ENOSPC)
    assert "partition 1 has not confirmed" in tokens.token_command(g[2], "revoke", "revoked").stderr
    g[1].wait(lambda: not accepts(g[1], revoked), 20, "the revocation")
    assert accepts(g[1], kept)
    faults.off("write")
    g[1].wait(lambda: len(json.loads(tokens.token_command(g[1], "list", "--json").stdout)) == 1, 20, "the file")
    assert accepts(g[1], kept) and not accepts(g[1], revoked)


@scenario(start=False)
def a_relayed_follower_is_unauthorized_only_by_its_own_token(ctx):
    def follow(token):
        return feed.Stream(g[2].client(), token=token)

    g = Group(ctx)
    g.ok("START FEED ON ALL PARTITIONS")
    with follow(tokens.add(g[1], "revoked", "read")) as revoked, follow(tokens.add(g[1], "kept", "read")) as kept:
        tokens.revoke(g[1], "revoked")
        assert list(revoked)[-1]["code"] == "UNAUTHORIZED"
        g.ok("REMOVE PARTITION 2")
        assert list(kept)[-1]["code"] == "REMOTE_ERROR"


@scenario(start=False)
def a_cluster_with_another_first_token_is_told_to_use_ours(ctx):
    first, other = ctx.cluster(replicas=0).start(), ctx.cluster(replicas=0).start()
    refusal = first.query("ADD PARTITION 127.0.0.1:%d" % other.config["http_port"])
    refusal.must_fail(502, "REMOTE_ERROR")
    assert "it has another first token" in refusal.message
    assert "reason" not in refusal.json
