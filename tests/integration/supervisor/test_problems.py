"""One list of problems is in status, /cluster and the metrics of every host, until the cause is fixed."""
import errno
import json
import pathlib
import re

from support import certs, faults, tokens
from support.harness import scenario
from support.hosts import Hosts
from support.metrics import metrics
from support.s3_mock import SECRET, S3Mock

SINK = {"name": "crm", "command": ["./deliver", "private-argument"], "from": "oldest"}


def await_problems(c, **expected):
    """Waits until the list has exactly these codes, whose messages contain these texts, wherever it is shown."""
    def matches(problems):
        return sorted(p["code"] for p in problems) == sorted(expected) and all(
            expected[p["code"]] in p["message"] and p["remedy"] for p in problems)

    c.wait(lambda: matches(c.client().request("GET", "/cluster").must()["problems"]), 30, "%s in /cluster" % expected)
    c.wait(lambda: matches(json.loads(c.command("status", "--json").stdout)["problems"]), 30, "them in status --json")
    for text in expected.values():
        c.wait(lambda: text in c.command("status").stdout, 30, "%r in status" % text)
    c.wait(lambda: list(metrics(c).get("grizzly_problems", {}).values()) == [len(expected)], 30, "the metric")


def install_sink(c):
    draft = pathlib.Path(c.data_dir, "draft")
    draft.write_text('#!/bin/sh\nwhile read -r line; do [ -n "$line" ] || echo ok; done\n')
    draft.chmod(0o700)
    draft.rename(draft.with_name("deliver"))


@scenario(replicas=0, timeout_s=120, tsan=True, settings={"archive": {"dir": "~/archive"}, "feed": {"sinks": [SINK]}})
def the_archive_and_a_sink_are_listed_until_they_work(c):
    c.ok("CREATE TABLE t(n)")
    await_problems(c, archive_failing="~/archive", sink_failing="START FEED")
    pathlib.Path(c.data_dir, "~").mkdir()
    c.ok("START FEED")
    c.ok("INSERT INTO t VALUES (1), (2)")
    await_problems(c, sink_failing="events behind")
    install_sink(c)
    await_problems(c)
    c.ok("STOP FEED")
    c.ok("START FEED")
    await_problems(c, sink_gone="sink crm")
    del c.config["feed"]
    c.write_config()
    assert c.command("reload").returncode == 0
    await_problems(c, sink_unconfigured="sink crm")
    c.ok("REMOVE SINK crm")
    await_problems(c)


@scenario(start=False, timeout_s=180)
def every_host_lists_what_only_the_master_knows(ctx):
    hosts = Hosts(ctx, settings={"feed": {"sinks": [SINK]}}).start()
    hosts[1].ok("START FEED")
    hosts[1].ok("CREATE TABLE t(n)")
    for master in hosts[1], hosts[2]:
        hosts.move_master(master)
        await_problems(hosts[3], sink_failing="./deliver")
    for host in hosts:
        install_sink(host)
    await_problems(hosts[1])
    hosts[3].power_off()
    await_problems(hosts[1], host_away=hosts[3].address, node_down="node3")


@scenario(start=False, timeout_s=120)
def a_failed_backup_is_listed_without_secrets(ctx):
    store = S3Mock(ctx)
    store.fail(403, key="backup")
    c = ctx.cluster(replicas=0, settings={"archive": store.settings("shop"), "feed": {"sinks": [SINK]}}).start()
    c.ok("START FEED")
    c.ok("CREATE TABLE t(n)")
    await_problems(c, backup_failing="403", sink_failing="./deliver")
    shown = tokens.get(c, tokens.add(c, "viewer", "read"), "/cluster").text
    assert "sink_failing" in shown and SECRET not in shown and "private-argument" not in shown
    store.heal()
    await_problems(c, sink_failing="./deliver")
    assert c.node("node1")["backup_age_s"] >= 0


@scenario(start=False, long=True)
def a_certificate_is_listed_until_it_is_renewed(ctx):
    c = certs.serve(ctx, replicas=1)
    for days, expected in ("3", {"certificate_expiring": "expires at"}), ("30", {}):
        certs.make_certs(ctx, certs.certs_of(c), "--renew", "--days", days)
        assert c.command("reload").returncode == 0
        await_problems(c, **expected)
    ca = pathlib.Path(certs.certs_of(c), "ca.pem")
    lasting = ca.read_text()
    brief = certs.openssl("x509", "-in", ca, "-signkey", ca.with_suffix(".key"), "-days", "3")
    for text, expected in (brief, {"certificate_expiring": "the CA certificate"}), (brief + lasting, {}):
        ca.write_text(text)
        assert c.command("reload").returncode == 0
        await_problems(c, **expected)


@scenario(start=False, timeout_s=120)
def the_list_survives_a_hung_or_full_disk(ctx):
    disk = faults.Faults(ctx)
    c = disk.prepare(ctx.cluster(replicas=0)).start()
    facts = faults.place(c, "run/node1.facts.new")
    disk.hang("write", facts)
    c.config["feed"] = {"sinks": [SINK]}
    c.write_config()
    assert c.command("reload").returncode == 0
    disk.wait_hit("write")
    c.wait(lambda: c.client().request("GET", "/cluster").http == 200, 30, "/cluster to answer")
    disk.fail("write", facts, errno.ENOSPC)
    c.ok("START FEED")
    c.ok("CREATE TABLE t(n)")
    await_problems(c, node_degraded="cannot write")
    disk.off("write")
    await_problems(c, sink_failing="./deliver")


@scenario(start=False, no_asan="runs none of our programs")
def every_code_is_documented(ctx):
    source, page = (pathlib.Path(ctx.source_dir, name).read_text(encoding="utf-8").lower()
                    for name in ("common/api/problems.c", "docs/reference/problems.md"))
    kinds = re.findall(r'{"(\w+)", (critical|warning|notice),', source)
    assert kinds and kinds == re.findall(r"^\| `(\w+)` \| (critical|warning|notice) ", page, re.M)


@scenario(start=False)
def check_config_warns_of_paths_that_cannot_work(ctx):
    def warnings(directory, *sinks):
        c.config.update(archive={"dir": directory},
                        feed={"sinks": [{"name": "s%d" % i, **sink} for i, sink in enumerate(sinks)]})
        c.write_config()
        done = c.command("check-config")
        assert done.returncode == 0, done.stderr
        return [line for line in done.stderr.splitlines() if line.startswith(("warning: archive", "warning: sink"))]

    c = ctx.cluster(replicas=0).start()
    c.stop()
    install_sink(c)
    assert warnings("archive/", {"command": ["./deliver"]}, {"command": ["sh"]}) == []
    for directory, text in (("~/archive", "not expanded"), ("s3://b/p", "archive.url"), ("a/b", "No such file"),
                            ("deliver", "Not a directory")):
        assert [text in line for line in warnings(directory)] == [True], directory
    wrong = [{"command": [program]} for program in ("./nothere", "deliver", "./token", "./run")]
    assert len(warnings("archive", *wrong, {"url": "http://127.0.0.1:1/", "token_file": "nothere"})) == 5
