"""A mistake in one host's settings or files shows on every host, until it is corrected."""
import contextlib
import functools
import json
import os
import secrets
import shutil
from pathlib import Path

from support import certs, network, tokens
from support.harness import scenario
from support.host_checks import fails, succeeds
from support.hosts import Hosts
from support.metrics import metrics
from support.releases import last_release, start_build, take
from support.s3_mock import SECRET, S3Mock


def await_findings(hosts, **expected):
    """Waits until every host lists exactly these codes about the setup, with these texts in their messages."""
    def matches(host):
        status = host.status()
        listed = status["problems"] + status["notices"]
        return {finding["code"] for finding in status.get("setup", [])} == set(expected) and all(
            any(p["code"] == code and text in p["message"] for p in listed) for code, text in expected.items())

    for host in hosts:
        host.wait(functools.partial(matches, host), 20, "the findings %s" % expected)


def write(host, name, text):
    draft = Path(host.data_dir, "draft")
    draft.write_text(text)
    draft.replace(Path(host.data_dir, name))


@contextlib.contextmanager
def replaced(host, files):
    before = {name: Path(host.data_dir, name).read_text() for name in files}
    for name, text in files.items():
        write(host, name, text)
    yield
    for name, text in before.items():
        write(host, name, text)


def verify(host):
    return host.run(host.supervisor_bin, "archive", "verify", "--data-dir", host.data_dir)


@scenario(start=False, timeout_s=90, tsan=True)
def an_edit_is_listed_until_every_process_has_it(ctx):
    c = ctx.cluster(replicas=0).start()
    c.config.update({"feed.keep_s": 77, "query.turn_ms": 777})
    c.write_config()
    await_findings([c], reload_pending="feed.keep_s", restart_pending="query.turn_ms")
    succeeds(c.command("reload"))
    await_findings([c], restart_pending="query.turn_ms")
    c.wait(lambda: 'code="restart_pending",subject="query.turn_ms"' in str(metrics(c).get("grizzly_setup_finding")),
           20, "the metric")
    c.kill("supervisor")
    c.start_supervisor()
    await_findings([c], restart_pending="query.turn_ms")  # The new supervisor has adopted the old node.
    with replaced(c, {"cluster.json": "{oops"}):
        await_findings([c], file_invalid="cluster.json:1:2")
    succeeds(c.command("restart", "all"))
    await_findings([c])


@scenario(start=False, timeout_s=180, long=True)
def a_host_that_would_not_archive_is_named(ctx):
    hosts = Hosts(ctx)
    first, third = hosts[1], hosts[3]
    store = S3Mock(ctx, network.address(network.CLIENTS))
    old, new = (secrets.token_hex(32) + "\n" for _ in range(2))
    credentials = Path(store.credentials_file).read_text()
    settings = json.dumps({"archive": store.settings("shop", key_file="key", credentials_file="s3", interval_ms=100)})
    for host in hosts:
        write(host, "key", old)
        write(host, "s3", credentials)
        write(host, "settings.json", "{}" if host is third else settings)
        host.start_supervisor = functools.partial(host.start_supervisor, "--settings", host.data_dir + "/settings.json")
    hosts.start()
    await_findings(hosts, archive_differs="not set on " + third.address)
    first.wait(lambda: verify(first).returncode == 0, 20, "the first backup")
    hosts.move_master(third)
    first.ok("CREATE TABLE t(n)")
    fails(verify(first), 1, "a restore loses writes", third.address)

    write(third, "settings.json", settings)
    await_findings(hosts, archive_differs="archive.url", restart_pending=third.address + ": archive.url")
    succeeds(third.command("restart", "all"))
    await_findings(hosts)
    hosts.move_master(first)

    with replaced(third, {"key": new, "s3": credentials.replace(SECRET, "mistyped")}):
        await_findings(hosts, archive_differs="archive.key_file of host " + third.address,
                       settings_differ="archive.key_file", bucket_unusable=third.address)
        shown = first.client().request("GET", "/cluster").text
        assert "bucket_unusable" in shown
        assert not any(secret in shown for secret in (old[:16], new[:16], SECRET, "mistyped"))
    write(third, "key", old + new)
    await_findings(hosts, settings_differ="archive.key_file")
    third.power_off()
    await_findings(hosts.running())

    # All hosts agree on dropping the old key, but the earlier objects need it.
    first.ok("INSERT INTO t VALUES (1)")
    for host in hosts:
        write(host, "key", new)
    first.wait(lambda: "wrong key" in str(first.status()["problems"]), 30, "the loss of the history")
    succeeds(verify(first))


@scenario(start=False, timeout_s=120, long=True)
def token_files_are_checked_before_a_start_needs_them(ctx):
    hosts = Hosts(ctx, count=2, settings={"remote.nodes": {"127.0.0.1:1": {"token_file": "remote.token"}}}).start()
    first, second = hosts
    write(first, "remote.token", tokens.add(first, "one", "read"))
    await_findings(hosts, file_invalid=second.address + ": invalid remote.nodes")
    write(second, "remote.token", tokens.add(first, "two", "read"))
    await_findings(hosts, settings_differ="remote.nodes.127.0.0.1:1.token_file")
    write(second, "remote.token", "password" * 10)  # It is as long as a generated token, but is not compared.
    write(second, "start.token", Path(first.data_dir, "token").read_text())
    second.kill_all()
    second.start_supervisor("--token-file", second.data_dir + "/start.token")
    hosts.wait_all_up()
    succeeds(second.command("restart", "all"))  # The new program must get the option too.
    for name, text in ("token", "short"), ("hosts.key", secrets.token_hex(20)), ("tokens.shared", "damaged"):
        with replaced(second, {name: text}):
            await_findings(hosts, file_invalid="%s: invalid %s:" % (second.address, name))
    token = secrets.token_hex(24)
    write(first, "token", token)
    await_findings(hosts, token_file_outdated=second.address + ": --token-file")
    write(second, "start.token", token)
    await_findings(hosts)


@scenario(start=False, timeout_s=90)
def a_supervisor_stays_if_its_successor_would_refuse_the_hosts_files(ctx):
    host = Hosts(ctx, count=2).start()[2]
    renamed = Path(host.data_dir, "cluster.json").read_text().replace("{", '{"name": "other",', 1)
    for name, text, words in (("hosts.key", "short", "hosts.key"), ("tokens.shared", "damaged", "tokens.shared"),
                              ("cluster.json", renamed, "knows node")):
        with replaced(host, {name: text}):
            fails(host.command("restart", "supervisor"), 1, "is not replaced", words)
    write(host, "tokens", "damaged")  # It is restored from tokens.shared.
    succeeds(host.command("restart", "supervisor"))


@scenario(start=False, timeout_s=120, long=True)
def a_wrong_renewal_of_certificates_is_named(ctx):
    def issue(name, *options):
        directory = certs.make_certs(ctx, os.path.join(ctx.directory, name), *options)
        return {"certs/" + file: Path(directory, file).read_text() for file in ("ca.pem", "node.pem", "node.key")}

    hosts = Hosts(ctx, count=2, tls=True).start()
    first, second = hosts
    await_findings(hosts)
    other_ca = issue("other-ca", "--host", first.address, "--host", second.address)
    other_ca["certs/ca.pem"] += Path(certs.certs_of(first), "ca.pem").read_text()
    with replaced(second, {"certs/node.key": other_ca["certs/node.key"]}):
        await_findings(hosts, file_invalid="tls.key_file")
    with replaced(second, other_ca):
        await_findings(hosts, certificate_untrusted="tls.ca_file of host " + first.address, settings_differ="ca_file")

    shutil.copytree(os.path.join(ctx.directory, "certs"), os.path.join(ctx.directory, "same-ca"))
    second.kill_all()
    with replaced(second, issue("same-ca", "--renew", "--host", "balancer.example.org")):
        second.start_supervisor()
        await_findings(hosts, certificate_name_lost="no longer valid for " + second.address,
                       certificate_name_dropped="these names: " + first.address)
        Path(second.data_dir, "run", "certificate.names").unlink()
        await_findings(hosts, certificate_lacks_host="neither for " + second.address)
    await_findings(hosts, certificate_name_dropped="these names: balancer.example.org")


RETIRED = {"unset": ({},), "set": ({"query": {"parallel_long_writes": False}, "salvage_notice": True},)}


@scenario(start=False, timeout_s=900, long=True, cases=RETIRED)
def hosts_of_two_releases_agree_if_retired_settings_are(ctx, settings):
    hosts = Hosts(ctx, count=2, settings=settings, tls=True)
    new, old = hosts
    old.supervisor_bin = os.path.join(last_release(ctx), "grizzly-supervisor")
    hosts.start()
    new.config["feed"] = {"keep_s": 77}  # This finding shows that the hosts have compared their settings.
    new.write_config()
    succeeds(new.command("reload"))
    await_findings(hosts, settings_differ="feed.keep_s")
    for host in hosts:
        assert not any(name in str(host.status()["setup"]) for name in ("parallel_long_writes", "salvage_notice"))


@scenario(start=False, timeout_s=900, long=True, cases=RETIRED)
def processes_of_two_releases_need_no_restart_if_retired_settings_are(ctx, settings):
    for first in "supervisor", "node1":
        c = start_build(ctx, last_release(ctx), replicas=0, settings=settings)
        take(ctx.build_dir, os.path.dirname(c.supervisor_bin))
        succeeds(c.command("restart", first))
        c.wait_writable()
        c.config["feed"] = {"keep_s": 77}
        c.write_config()
        await_findings([c], reload_pending="feed.keep_s")
        c.stop()
