"""Upgrading a cluster that is being written to, one process at a time: this build and its successor side by side.

Up and down again nothing may be noticed. From newer formats there is no way back, which must be said and must harm
nothing. support/other_builds.py describes both builds.

One scenario upgrades from the last release, or from GRIZZLY_OLD_COMMIT=REVISION.
"""
import json
import os
import pathlib
import subprocess

from support import certs
from support.harness import scenario
from support.load import Load
from support.other_builds import OTHERS_VERSION, other_build
from support.releases import install, last_release, start_build, version_of
from support.snapshots import SMALL_LOG, fill, lose_directory, pages_sent, standing, trim


def cluster(ctx, first, **settings):
    c = ctx.cluster(replicas=2, settings=settings)
    c.supervisor_bin = os.path.join(ctx.directory, "bin", "grizzly-supervisor")
    install(c, first)
    return c.start()


def restart(c, what):
    """The data directory is named from where the command is given, as people do."""
    parent, name = os.path.split(c.data_dir)
    done = subprocess.run([c.supervisor_bin, "restart", what, "--data-dir", name], capture_output=True, text=True,
                          cwd=parent, env=c.environment(), check=False, timeout=120)
    return done.returncode, done.stdout, done.stderr


def must_restart(c, what):
    code, out, err = restart(c, what)
    assert code == 0, "restart %s: exit %d: %s%s" % (what, code, out, err)
    return out


def check_upgrade_is_refused(c, words):
    pids = c.pids()
    code, _, said = restart(c, "all")
    assert code == 1 and "nothing is restarted" in said and words in said and c.pids() == pids, said


def versions(c):
    status = c.status()
    return [status["version"]] + [n["version"] for n in status["nodes"]]


def check_load(c, load):
    """What was acknowledged is there; nothing failed, nothing is in doubt."""
    load.stop()
    assert not load.errors and not load.unknown, (load.errors, len(load.unknown))
    load.verify()
    c.wait_converged()


def up_and_down(c, ours, other):
    """Each process by itself, as the manual says; then everything back in one go."""
    old, new = version_of(ours), version_of(other)
    load = Load(c, writers=4, keep_alive=False)
    load.wait_more(100)
    install(c, other)
    first = c.master()
    assert first == "node1" and versions(c) == [old] * 4, versions(c)
    assert "node2 runs %s, up after" % new in must_restart(c, "node2")
    assert versions(c) == [old, old, new, old], versions(c)
    shown = c.command("status").stdout
    assert "versions differ: supervisor %s, node1 %s, node2 %s, node3 %s\n" % (old, old, new, old) in shown, shown
    load.wait_more(100)
    must_restart(c, "node3")
    load.wait_more(100)
    assert c.command("switchover").returncode == 0 and c.master() != first
    load.wait_more(100)  # a new master, an old replica
    must_restart(c, "node1")
    load.wait_more(100)
    assert versions(c) == [old, new, new, new], versions(c)
    pids, supervisor = c.pids(), c.status()["supervisor_pid"]
    assert "the supervisor runs %s, and has taken over the nodes" % new in must_restart(c, "supervisor")
    assert c.pids() == pids and c.status()["supervisor_pid"] == supervisor, "the same processes"
    assert versions(c) == [new] * 4 and "versions differ" not in c.command("status").stdout
    load.wait_more(100)
    # Back: an old replica behind a new master, an old supervisor with new nodes' files.
    install(c, ours)
    must_restart(c, "supervisor")
    assert versions(c) == [old, new, new, new], versions(c)
    load.wait_more(100)
    said = must_restart(c, "all")
    assert said.count("runs %s" % old) == 4, said
    assert versions(c) == [old] * 4, versions(c)
    load.wait_more(100)
    c.ctx.note("longest gap %.0f ms" % load.longest_gap_ms())
    check_load(c, load)
    assert c.status()["failovers"] == 0, "planned all the way"
    c.stop()


@scenario(start=False, timeout_s=240, no_asan="makes its own builds", long=True)
def cluster_goes_up_and_down_under_load_and_nobody_notices(ctx):
    other = other_build(ctx, "successor")
    up_and_down(cluster(ctx, ctx.build_dir), ctx.build_dir, other)


@scenario(start=False, timeout_s=240, no_asan="makes its own builds", long=True)
def newer_formats_are_refused_in_words_and_stay_whole(ctx):
    newer = other_build(ctx, "newer-formats")
    c = cluster(ctx, ctx.build_dir, store={"segment_size_bytes": 65536, "checkpoint_bytes": 65536},
                log={"keep_bytes": 1048576, "max_bytes": 4194304})
    load = Load(c, writers=4, keep_alive=False)
    install(c, newer)
    must_restart(c, "all")
    assert versions(c) == [OTHERS_VERSION] * 4
    before = c.ok("CREATE TABLE big(v)")["lsn"]
    for _ in range(8):
        c.ok("INSERT INTO big VALUES (randomblob(50000))")
    c.wait_converged()
    install(c, ctx.build_dir)
    must_restart(c, "supervisor")
    replica = c.replicas()[0]
    code, _, said = restart(c, replica)
    assert code == 1 and "%s does not come up" % replica in said and "nothing else was restarted" in said, said
    node = c.node(replica)
    assert node["state"] == "down" and "written by a newer version" in node["last_end"], node
    with open(os.path.join(c.data_dir, "log", replica + ".log"), errors="replace") as f:
        assert "format 3, this program knows 2" in f.read()
    # The others refuse to follow, and serve on.
    code, _, said = restart(c, c.replicas()[1])
    assert code == 1 and "not every other voter is up" in said, said
    load.wait_more(100)
    assert not os.path.exists(os.path.join(c.data_dir, replica + ".damaged")), "newer is not damaged"
    install(c, newer)
    must_restart(c, "supervisor")
    c.wait_all_up()
    check_load(c, load)
    assert c.query("SELECT count(*) FROM big", min_lsn=before, consistency="session", node=replica).value == 8
    c.stop()


@scenario(timeout_s=60)
def restart_says_what_it_cannot_do(c):
    code, _, said = restart(c, "node7")
    assert code == 2 and "node7" in said, (code, said)
    assert restart(c, "")[0] == 2
    # A program that is none, and a configuration that the new one would refuse, change nothing.
    pids = c.pids()
    c.config["no_such_key"] = 1
    c.write_config()
    code, _, said = restart(c, "supervisor")
    assert code == 2 and "no_such_key" in said, (code, said)
    del c.config["no_such_key"]
    c.write_config()
    assert c.pids() == pids and c.status()["uptime_ms"] > 0
    load = Load(c, writers=2, keep_alive=False)
    load.wait_more(20)
    master = c.master()
    said = must_restart(c, master)  # hands over by itself
    assert "%s runs " % master in said and c.master() != master
    load.wait_more(20)
    check_load(c, load)
    replica = c.replicas()[0]
    c.freeze_pid(c.pid(c.replicas()[1]))
    c.wait(lambda: c.node(c.last_replicas[1])["state"] != "up", 20, "the frozen one to be missed")
    assert c.node(replica)["state"] == "up"


@scenario(timeout_s=60)
def supervisor_is_replaced_when_every_node_answers_the_new_one(c):
    c.freeze(c.replicas()[0])  # the new one finds it hung, and starts another
    must_restart(c, "supervisor")
    assert None not in versions(c), versions(c)


@scenario(replicas=0, timeout_s=60)
def single_node_is_restarted_with_a_pause(c):
    c.ok("CREATE TABLE t(v)")
    pid = c.pid("node1")
    must_restart(c, "node1")
    assert c.pid("node1") != pid
    c.wait_writable()
    must_restart(c, "all")
    c.wait_writable()
    assert c.query("SELECT count(*) FROM t").value == 0


def lose_files(c, load, node):
    """Under load; node is sent a snapshot, and starts with the programs that are installed."""
    before = len(pages_sent(c))
    lose_directory(c, node)
    c.wait(lambda: len(pages_sent(c)) > before and standing(c, node) == "whole", 60, "%s to be rebuilt" % node)
    load.wait_more(50)


@scenario(start=False, timeout_s=900, long=True)
def upgrade_from_an_older_commit(ctx):
    build = last_release(ctx)
    c = cluster(ctx, build, **SMALL_LOG)
    fill(c, 50)
    trim(c)
    load = Load(c, writers=4, keep_alive=False)
    load.wait_more(100)
    install(c, ctx.build_dir)
    lose_files(c, load, c.replicas()[0])  # an older master sends to a newer replica
    must_restart(c, "all")
    load.wait_more(100)
    install(c, build)
    lose_files(c, load, c.replicas()[0])  # and the other way round
    install(c, ctx.build_dir)
    must_restart(c, "all")
    check_load(c, load)
    c.stop()


@scenario(start=False, timeout_s=900, long=True)
def upgrade_waits_for_a_certificate_with_the_exact_member_name(ctx):
    def issue(*names):
        certs.make_certs(ctx, certs.certs_of(c), "--renew", *(word for name in names for word in ("--host", name)))

    c = certs.prepare(ctx, tls={"member_name": "members.example.org", "member_name_exact": False})
    issue("127.0.0.1", "*.example.org")
    c.supervisor_bin = os.path.join(ctx.directory, "bin", "grizzly-supervisor")
    install(c, last_release(ctx))
    c.start()
    install(c, ctx.build_dir)
    check_upgrade_is_refused(c, "tls.member_name")
    issue("127.0.0.1", "members.example.org")
    must_restart(c, "all")
    assert set(versions(c)) == {version_of(ctx.build_dir)}
    c.wait_writable()


@scenario(start=False, timeout_s=900, long=True)
def upgrade_keeps_a_supervisor_whose_peers_have_no_effect(ctx):
    c = start_build(ctx, last_release(ctx), replicas=0)
    peers = "db-1.invalid,db-2.invalid"
    for options in ["--peers", peers], ["--peers=" + peers]:
        c.stop()
        install(c, last_release(ctx))
        c.start_supervisor(*options)
        c.wait_ready()
        install(c, ctx.build_dir)
        check_upgrade_is_refused(c, "without --peers")
    c.stop()
    c.start()


@scenario(start=False, timeout_s=900, long=True)
def upgrade_names_a_way_to_keep_a_remote_without_tls(ctx):
    entry = {"token_file": "token"}
    c = start_build(ctx, last_release(ctx), replicas=0, settings={"remote": {"nodes": {"db.invalid:8080": entry}}})
    install(c, ctx.build_dir)
    check_upgrade_is_refused(c, "top level")
    entry["insecure"] = True
    c.write_config()
    check_upgrade_is_refused(c, "top level")
    c.config["insecure"] = entry.pop("insecure")
    c.write_config()
    must_restart(c, "all")
    assert set(versions(c)) == {version_of(ctx.build_dir)}


@scenario(replicas=0, timeout_s=60)
def restart_ends_no_process_that_a_wrong_file_would_keep_down(c):
    def with_setting(**settings):
        return json.dumps({**c.config, **settings})

    c.ok("CREATE TABLE t(n)")
    pids, certificates = c.pids(), with_setting(tls={"cert_file": "lost.pem", "key_file": "lost.key"})
    for what, name, text, words in (
            ("all", "cluster.json", "{", "cluster.json"), ("node1", "cluster.json", certificates, "lost.pem"),
            ("all", "token", "short", "token"), ("supervisor", "cluster.json", certificates, "lost.pem"),
            ("supervisor", "cluster.json", with_setting(archive={"dir": "a", "key_file": "lost.key"}), "lost.key"),
            ("supervisor", "cluster.json", with_setting(bind="0.0.0.0", insecure=False), "insecure"),
            ("supervisor", "cluster.json", with_setting(bind="127.0.0.2"), "stop them first"),
            ("supervisor", "cluster.json", with_setting(http_port=c.config["http_port"] + 5), "stop them first"),
            ("supervisor", "cluster.json", with_setting(replicas=2), "add-replica"),
            ("supervisor", "tokens", "damaged", "tokens")):
        path = pathlib.Path(c.data_dir, name)
        before = path.read_text() if path.exists() else None
        path.write_text(text)
        code, _, said = restart(c, what)
        assert code == 1 and " is not re" in said and words in said, (what, text, said)
        if before is None:
            path.unlink()
        else:
            path.write_text(before)
    assert c.pids() == pids
    must_restart(c, "all")


@scenario(start=False, timeout_s=60)
def a_wrong_file_stops_the_restart_of_a_replica_that_commits_need(ctx):
    for replicas, durability in (1, "quorum"), (2, "all"):
        c = ctx.cluster(replicas=replicas, settings={"durability": durability}).start()
        c.config["typo"] = 1
        c.write_config()
        code, _, said = restart(c, "all")
        assert code == 1 and " is not restarted" in said and "typo" in said, said
        c.ok("CREATE TABLE t(n)")
        del c.config["typo"]
        c.write_config()
        c.stop()
