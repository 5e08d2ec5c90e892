"""Tokens on several hosts: made, revoked or replaced on any of them, in force on all."""
import errno
import json
import os
import pathlib

from support.faults import Faults, place
from support.harness import scenario
from support.hosts import Hosts

REPLACEMENT = "a-new-first-token-for-all-hosts"


def token_command(host, *words, code=0):
    done = host.run(host.supervisor_bin, "token", *words, "--data-dir", host.data_dir)
    assert done.returncode == code, done
    return done


def add(host, name):
    return token_command(host, "add", name, "--role", "write").stdout.strip()


def accepts(host, token):
    """By the node's own judgement: /status is never forwarded."""
    answer = host.client(host.own_node()).request("GET", "/status", token=token)
    assert answer.http in (200, 401), answer.text
    return answer.http == 200


def wait_in_force(hosts, valid=(), revoked=()):
    for host in hosts:
        host.wait(lambda: all(accepts(host, t) for t in valid) and not any(accepts(host, t) for t in revoked), 20,
                  "the tokens on host %d" % host.number, interval_s=0.2)


def replace_first(host):
    new = pathlib.Path(host.data_dir, "replacement")
    new.write_text(REPLACEMENT + "\n")
    new.rename(new.with_name("token"))


def check_no_secret_shows(host, tokens):
    path = pathlib.Path(host.ctx.directory, "backup.db")
    done = host.command("backup", "--to", str(path))
    assert done.returncode == 0, done
    assert host.query("SELECT * FROM _grizzly_tokens").rows == [[None]]
    shown = path.read_bytes()
    shown += b"".join(pathlib.Path(log).read_bytes() for log in host.ctx.logs())
    hashes = [line.split()[5] for line in pathlib.Path(host.data_dir, "tokens").read_text().splitlines()[1:-1]]
    key = pathlib.Path(host.data_dir, "tokens.shared").read_text()[:64]
    assert hashes
    for secret in [*tokens, *hashes, key]:
        assert secret.encode() not in shown and secret.encode().hex().encode() not in shown


@scenario(start=False, timeout_s=120, long=True)
def changes_on_any_host_reach_all(ctx):
    hosts = Hosts(ctx, tls=True)
    first = hosts[1].start().token
    early = add(hosts[1], "early")
    assert hosts[1].query("SELECT name FROM sqlite_schema").rows == [], "a single host keeps its tokens out of the log"
    for host in hosts.all[1:]:
        host.join(hosts[1])
        assert accepts(host, early)
    hosts.wait_all_up()

    shop = add(hosts[2], "shop")
    assert len(shop) <= 48
    token_command(hosts[3], "revoke", "early")
    assert not any(accepts(host, early) for host in hosts)
    replace_first(hosts[3])
    wait_in_force(hosts, [shop, REPLACEMENT], [early, first])
    for host in hosts:
        assert host.token == REPLACEMENT
        assert [entry["name"] for entry in json.loads(token_command(host, "list", "--json").stdout)] == ["shop"]
        host.wait_writable()
    check_no_secret_shows(hosts[2], [first, REPLACEMENT, shop])

    master = hosts.master()
    master.query("DELETE FROM _grizzly_tokens").must_fail(403, "FORBIDDEN")
    master.client().request("POST", "/tokens", "00", token=shop).must_fail(403, "FORBIDDEN")
    for body in ("", "0", "00" * 200, "z" * 600000):
        master.client().request("POST", "/tokens", body).must_fail(400, "BAD_REQUEST")
    assert master.command("stop", "--all").returncode == 0


@scenario(start=False, timeout_s=120)
def host_that_was_away_gets_changes_and_brings_its_own(ctx):
    hosts = Hosts(ctx).start()
    away = hosts.master()
    first = away.token
    kept, revoked_here, revoked_there = (add(away, name) for name in ("kept", "here", "there"))
    wait_in_force(hosts, [kept, revoked_here, revoked_there])
    away.power_off()
    master = hosts.master()
    replica, = hosts.others(master)

    said = token_command(replica, "revoke", "there", code=1).stderr
    assert away.address in said and "may accept the token" in said
    replace_first(master)
    wait_in_force([master, replica], [kept, REPLACEMENT], [revoked_there, first])
    assert "stored on this host" in token_command(away, "revoke", "here", code=1).stderr
    os.unlink(os.path.join(away.data_dir, "token"))  # its start must not invent a new first token

    shared = pathlib.Path(away.data_dir, "tokens.shared")
    aside = shared.rename(shared.with_name("aside"))
    done = away.command("run")
    assert done.returncode != 0 and "tokens.shared" in done.stderr, done
    aside.rename(shared)

    away.power_on()
    wait_in_force(hosts, [kept, REPLACEMENT], [revoked_here, revoked_there, first])
    away.wait_writable()


def start_with_faults(ctx):
    """Returns the hosts, their faults and a token named "app"."""
    faults, hosts = Faults(ctx), Hosts(ctx)
    for host in hosts:
        faults.prepare(host)
    token = add(hosts.start().master(), "app")
    wait_in_force(hosts, [token])
    return hosts, faults, token


@scenario(start=False, timeout_s=120, long=True)
def a_host_that_cannot_store_a_revocation_applies_it(ctx):
    hosts, faults, token = start_with_faults(ctx)
    master = hosts.master()
    faults.fail("write", place(hosts.others(master)[0], "tokens.new"), errno.ENOSPC)
    assert "is revoked" in master.run(master.supervisor_bin, "token", "revoke", "app", "--data-dir",
                                      master.data_dir).stderr
    wait_in_force(hosts, [master.token], [token])


@scenario(start=False, timeout_s=120, long=True)
def a_revocation_spreads_below_the_low_space_mark(ctx):
    hosts, faults, token = start_with_faults(ctx)
    faults.space(os.path.realpath(ctx.directory), 32 << 20)
    for host in hosts:
        host.wait(lambda: host.node_status(host.own_node())["low_space"], 20, "low space")
    token_command(hosts[2], "revoke", "app")
    wait_in_force(hosts, [hosts[2].token], [token])
