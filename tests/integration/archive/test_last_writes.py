"""A commit reaches the archive in time whoever is the master, or `status`, `archive verify` and `stop` say so."""
import gzip
import itertools
import os
import shutil
import signal
import subprocess
import time

from support import network, releases, tokens
from support.buckets import Archive, await_backup, write_archived
from support.harness import scenario
from support.host_checks import succeeds
from support.hosts import Hosts
from support.peers import Peers
from support.recovery import AS_A_SNAPSHOT
from support.s3_mock import S3Mock

NEVER_MS = 600000
TABLE = "CREATE TABLE t(n INTEGER PRIMARY KEY, v)"


def started(ctx, interval_ms=NEVER_MS, replicas=2):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = ctx.cluster(replicas=replicas, settings={"archive": dict(a.settings, interval_ms=interval_ms)}).start()
    await_backup(c, 1)
    c.wait(lambda: s3.names("/tokens"), 30, "the tokens")
    c.ok(TABLE)
    return s3, a, c


def write(c, n):
    return c.ok("INSERT INTO t(n) VALUES (?)", [n])["lsn"]


def problems(c):
    return {p["code"]: p["message"] for p in c.status()["problems"]}


@scenario(start=False, tsan=True)
def a_new_master_archives_at_once(ctx):
    _, a, c = started(ctx)
    lsn = write(c, 1)
    c.kill(c.master())
    c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= lsn, 20, "the former master's commit")
    assert a.rows() == [1]


@scenario(start=False, timeout_s=120)
def a_long_lag_is_a_problem_that_no_failover_hides(ctx):
    s3, a, c = started(ctx, interval_ms=20)
    s3.fail("hang", kind="PUT", key="/log/")
    write(c, 1)
    c.wait(lambda: "too slow" in problems(c).get("archive_failing", ""), 20, "the problem")
    assert "too slow" in a.run("archive", "verify", "--data-dir", c.data_dir, code=1)
    succeeds(c.command("switchover"))
    lag_ms = c.wait(lambda: c.node_status(c.master())["archive"]["lag_ms"], 20, "the new master's lag")
    assert lag_ms > 5000
    s3.heal()
    c.wait(lambda: "archive_failing" not in problems(c), 20, "the problem to end")


@scenario(start=False, tsan=True, timeout_s=120)
def a_stop_waits_for_a_slow_store(ctx):
    s3, a, c = started(ctx)
    write(c, 1)
    s3.fail(503, kind="PUT", key="/log/", times=5)
    s3.hook = lambda _, kind, key: kind == "PUT" and not s3.rules[0]["times"] and time.sleep(3)
    c.stop()
    assert a.rows() == [1]


@scenario(start=False, timeout_s=120, long=["hangs"], cases={"refuses": (403,), "hangs": ("hang",)})
def a_stop_says_what_is_not_archived(ctx, fault):
    s3, a, c = started(ctx)
    lsn = write(c, 1)
    s3.fail(fault)
    assert "up to LSN %d, are not archived" % lsn in c.stop(code=1)
    s3.heal()
    assert c.command("stop").returncode == 1
    assert "not archived" in a.run("archive", "verify", "--data-dir", c.data_dir, code=1)
    c.start().stop()
    assert a.rows() == [1] and "verified" in a.run("archive", "verify", "--data-dir", c.data_dir)


@scenario(start=False, cases={"alone": (0,), "with_replicas": (2,)})
def a_stop_answers_for_a_master_that_has_just_died(ctx, replicas):
    _, a, c = started(ctx, replicas=replicas)
    master = c.pid(c.master())
    c.freeze("supervisor")
    lsn = write(c, 1)
    os.kill(master, signal.SIGKILL)
    c.supervisor.terminate()
    c.thaw(c.supervisor.pid)
    code = c.supervisor.wait()
    assert code == (0 if a.clusters()[0]["to_lsn"] >= lsn else 3)
    c.start().stop()
    assert a.rows() == [1]


@scenario(start=False, cases={"bucket": (True,), "directory": (False,)})
def a_stop_without_a_running_node_asks_the_archive(ctx, is_bucket):
    archive = Archive(ctx, S3Mock(ctx)).settings if is_bucket else {"dir": os.path.join(ctx.directory, "archive")}
    c = releases.start_build(ctx, ctx.build_dir, replicas=0, settings={"archive": dict(archive, interval_ms=NEVER_MS)})

    def stop_without_nodes():
        for program in "grizzly-master", "grizzly-replica":
            path = os.path.join(os.path.dirname(c.supervisor_bin), program)
            os.unlink(path)
            shutil.copy(shutil.which("false"), path)
        c.start_supervisor()
        c.wait(c.status, 20, "the supervisor")
        done = c.command("stop")
        c.supervisor.wait()
        releases.install(c, ctx.build_dir)
        return done
    if is_bucket:
        await_backup(c, 1)
    c.ok(TABLE)
    c.stop()
    succeeds(stop_without_nodes())
    write_archived(c.start(), "SELECT 1")
    write(c, 1)
    c.kill_all()
    done = stop_without_nodes()
    assert done.returncode == 1 and "no node of this host" in done.stderr, done


@scenario(start=False)
def a_verification_reports_the_writes_that_a_crash_has_left(ctx):
    _, a, c = started(ctx, replicas=0)
    lsn = write(c, 1)
    c.kill_all()
    assert "up to lsn=%d" % lsn in a.run("archive", "verify", "--data-dir", c.data_dir, code=1)
    c.start()
    write_archived(c, "SELECT 1")
    c.kill_all()
    assert "verified" in a.run("archive", "verify", "--data-dir", c.data_dir)


@scenario(start=False, timeout_s=120)
def a_signalled_supervisor_ends_with_a_code_that_causes_no_restart(ctx):
    s3, _, c = started(ctx, replicas=0)
    write(c, 1)
    s3.fail(403)
    c.supervisor.terminate()
    with open(os.path.join(ctx.source_dir, "packaging", "grizzly.service.in")) as f:
        final, = (line.split("=")[1].split() for line in f if line.startswith("RestartPreventExitStatus="))
    assert c.supervisor.wait() == 3 and "3" in final and ctx.find_in_logs(["are not archived"])


@scenario(start=False)
def a_stop_notices_a_clone_that_has_just_continued_the_archive(ctx):
    s3, _, c = started(ctx, replicas=0)
    key = s3.names("/log/")[-1]
    folder, name = key.rsplit("/", 1)
    last, _, rest = name.split("-", 2)
    s3.objects["%s/%020d-%020d-%s" % (folder, int(last) + 100, int(last) + 1, rest)] = s3.objects[key]
    assert "another history" in c.stop(code=1)


@scenario(start=False)
def a_directory_is_verified(ctx):
    directory = os.path.join(ctx.directory, "archive")
    c = ctx.cluster(replicas=0, settings={"archive": {"dir": directory, "interval_ms": NEVER_MS}}).start()
    lsn = c.ok(TABLE)["lsn"]
    c.stop()

    def verify():
        return subprocess.run([c.supervisor_bin, "archive", "verify", "--data-dir", c.data_dir], text=True,
                              capture_output=True, env=c.environment(), check=False)
    assert verify().returncode == 0 and "to lsn=%d" % lsn in verify().stdout
    folder = os.path.join(directory, c.config["cluster"])
    with open(os.path.join(folder, max(os.listdir(folder))), "r+b") as f:
        f.seek(-9, os.SEEK_END)
        f.write(b"damaged")
    assert verify().returncode == 1 and ".gza" in verify().stderr


def three_hosts(ctx, interval_ms=NEVER_MS, **settings):
    hosts = Peers(ctx, settings=settings)
    s3 = S3Mock(ctx, address=network.address(network.CLIENTS))
    a = Archive(ctx, s3)
    for host in hosts:
        host.variables.update(a.variables(interval_ms=interval_ms))
    hosts.start()[1].ok(TABLE)
    return s3, a, hosts


@scenario(start=False, timeout_s=240, long=True, cases={"quorum": ("quorum",), "async": ("async",)})
def a_shutdown_of_all_hosts_leaves_every_row_in_the_bucket(ctx, durability):
    _, a, hosts = three_hosts(ctx, durability=durability)
    for n, order in enumerate(itertools.permutations(hosts)):
        write(hosts[1], n)
        for host in order:
            host.supervisor.terminate()
        assert [host.supervisor.wait() for host in hosts] == [0, 0, 0]
        assert a.rows() == list(range(n + 1))
        hosts.start()


@scenario(start=False, timeout_s=120, long=True)
def a_stop_of_all_hosts_leaves_no_failure_on_the_hosts_that_stop_first(ctx):
    _, a, hosts = three_hosts(ctx, durability="async")
    master = hosts.master()
    lsn = write(master, 1)
    for host in hosts:
        await_commit(host, lsn)
    succeeds(master.command("stop", "--all"))
    assert [host.command("stop").returncode for host in hosts] == [0, 0, 0] and a.rows() == [1]


@scenario(start=False, timeout_s=120, long=True)
def only_the_last_host_answers_for_the_archive(ctx):
    s3, a, hosts = three_hosts(ctx)
    write(hosts[1], 1)
    s3.fail(403)
    first = hosts.master()
    first.stop()
    second = hosts.master()
    last, = hosts.others(second)
    lsn = write(second, 2)
    last.wait(lambda: last.node_status(last.own_node())["committed_lsn"] >= lsn, 20, "the replica's commit")
    second.kill_all()
    last.wait(lambda: not last.status()["master"], 20, "the loss of the master")
    s3.heal()
    last.stop()
    assert a.rows() == [1, 2]


@scenario(start=False, timeout_s=120, long=True)
def a_former_masters_host_stores_no_stale_tokens(ctx):
    s3, _, hosts = three_hosts(ctx)
    former = hosts.master()
    others = hosts.others(former)
    tokens.add(former, "app", "write")
    key, = former.wait(lambda: s3.names("/tokens"), 30, "the tokens")

    def has_app():
        return b" app\n" in gzip.decompress(s3.objects[key])
    former.wait(has_app, 30, "the token in the bucket")
    hosts.net.cut([former.number], [host.number for host in others])
    master = hosts.master(others)
    tokens.token_command(master, "revoke", "app")
    master.wait(lambda: not has_app(), 30, "the revocation in the bucket")
    tokens.token_command(former, "add", "late", "--role", "read")
    former.stop(code=None)
    assert not has_app()


@scenario(start=False, timeout_s=120, long=True)
def a_stop_of_all_hosts_reports_tokens_that_another_host_has_not_stored(ctx):
    s3, _, hosts = three_hosts(ctx)
    hosts.wait(lambda: s3.names("/tokens"), 30, "the tokens")
    s3.fail(403, kind="PUT", key="/tokens")
    tokens.add(hosts[1], "app", "write")
    done = hosts.others(hosts.master())[0].command("stop", "--all")
    assert done.returncode == 1 and "other tokens" in done.stderr, done


def await_commit(host, lsn):
    host.wait(lambda: host.node_status(host.own_node())["committed_lsn"] >= lsn, 20, "the replica's commit")


def await_archived(host, lsn):
    host.wait(lambda: host.node_status(host.own_node())["archive"]["archived_lsn"] >= lsn, 20, "the archive")


@scenario(start=False, timeout_s=120, long=True)
def a_stop_of_all_hosts_reports_writes_that_its_own_host_lacks(ctx):
    s3, _, hosts = three_hosts(ctx, interval_ms=20)
    master = hosts.master()
    behind = hosts.others(master)[0]
    await_archived(behind, write(master, 1))
    s3.fail(403, kind="PUT", key="/log/")
    for is_outgoing in False, True:
        behind.close_ports("8181-8299", outgoing=is_outgoing, established=True)
    lsn = write(master, 2)
    behind.wait(lambda: "archive_failing" in problems(behind), 20, "the master's status")
    done = behind.command("stop", "--all")
    assert done.returncode == 1 and "up to LSN %d, are not archived" % lsn in done.stderr, done


@scenario(start=False, timeout_s=120, long=True)
def a_longer_history_of_another_copy_does_not_pass_for_the_own(ctx):
    _, a, hosts = three_hosts(ctx)

    def stop_all():
        succeeds(hosts[1].command("stop", "--all"))
        for host in hosts:
            host.supervisor.wait()
    stop_all()
    for host in hosts:
        shutil.copytree(host.data_dir, host.data_dir + ".old", symlinks=True, ignore=AS_A_SNAPSHOT)
    hosts.start()
    for n in range(10, 30):
        write(hosts[1], n)
    stop_all()
    for host in hosts:
        shutil.rmtree(host.data_dir)
        os.rename(host.data_dir + ".old", host.data_dir)
    write(hosts.start()[1], 1)
    master = hosts.master()
    other = hosts.others(master)[0]

    def verify(host):
        done = host.run(host.supervisor_bin, "archive", "verify", "--data-dir", host.data_dir)
        assert done.returncode == 1 and "another history" in done.stderr, done
    other.wait(lambda: "another history" in problems(other).get("archive_failing", ""), 20, "the problem")
    verify(other)
    done = other.command("stop", "--all")
    assert done.returncode == 1 and "another history" in done.stderr and 1 not in a.rows(), done
    verify(other)
    verify(master)

    # The former master's host keeps its mark of the conflict, after another one has begun a new archive.
    for host in hosts:
        host.supervisor.wait()
        host.variables["GRIZZLY_SET_ARCHIVE_URL"] = a.url + "2"
    hosts.launch(*hosts.others(master))
    await_backup(hosts.master(hosts.others(master)), 1)
    hosts.launch(master)
    hosts.wait_voters(*hosts)
    await_commit(master, write(other, 2))
    for host in hosts.others(master):
        host.kill_all()
    master.wait(lambda: not master.status()["master"], 20, "the loss of the master")
    master.stop()


@scenario(start=False, timeout_s=120, long=True)
def discarded_records_do_not_pass_for_the_last_writes(ctx):
    s3, _, hosts = three_hosts(ctx, interval_ms=20, durability="async", lease_ms=2000, trust_clocks=True)
    former = hosts.master()
    others = hosts.others(former)
    for host in others:
        await_archived(host, write(former, host.number))
    hosts.isolate(former)
    await_archived(former, max(write(former, n) for n in range(10, 20)))
    former.power_off()
    s3.fail(403, kind="PUT", key="/log/")
    master = hosts.master(others)
    last, = hosts.others(master)
    lsn = write(master, 4)
    await_commit(last, lsn)
    master.kill_all()
    last.wait(lambda: not last.status()["master"], 20, "the loss of the master")
    s3.heal()
    assert "up to LSN %d, are not archived" % lsn in last.stop(code=1)


@scenario(start=False, timeout_s=120, long=True)
def a_replica_begins_its_own_directory_at_a_stop(ctx):
    hosts = Hosts(ctx, 2, settings={"log": {"keep_bytes": 1 << 20}, "archive": {"interval_ms": 20}})
    for host in hosts:
        host.variables["GRIZZLY_SET_ARCHIVE_DIR"] = host.data_dir + ".archive"
    first = hosts[1].start()
    first.ok(TABLE)

    def is_trimmed():
        first.ok("REPLACE INTO t VALUES (0, randomblob(1000000))")
        return first.node_status("node1")["first_lsn"] > 1
    first.wait(is_trimmed, 30, "the log to be trimmed")
    hosts[2].join(first)
    write(first, 1)
    succeeds(hosts[2].command("stop", "--all"))


@scenario(start=False, timeout_s=120, long=True)
def a_replica_reports_a_gap_in_a_shared_directory_at_a_stop(ctx):
    directory = os.path.join(ctx.directory, "archive")
    hosts = Hosts(ctx, 2, settings={"log": {"keep_bytes": 1 << 20, "max_bytes": 8 << 20},
                                    "archive": {"dir": directory, "interval_ms": 20}}).start()
    master = hosts.master()
    await_archived(master, master.ok(TABLE)["lsn"])
    os.rename(directory, directory + ".away")
    open(directory, "w").close()

    def is_trimmed():
        master.ok("REPLACE INTO t VALUES (0, randomblob(1000000))")
        status = master.node_status(master.own_node())
        return status["first_lsn"] > status["archive"]["archived_lsn"] + 1
    master.wait(is_trimmed, 30, "the log to be trimmed")
    os.unlink(directory)
    os.rename(directory + ".away", directory)
    await_archived(master, write(master, 1))
    done = hosts.others(master)[0].command("stop", "--all")
    assert done.returncode == 1 and "has a gap" in done.stderr, done
