"""A new cluster never hides the one in its bucket, and --restore-from serves both the first start and a disaster."""
import os

from support import network
from support.buckets import Archive, await_backup, insert
from support.harness import scenario
from support.peers import Peers
from support.s3_mock import Refusal, S3Mock


def restored(a):
    c = a.cluster()
    c.start_supervisor("--restore-from", a.url)
    c.wait_ready()
    return c


def rows(c):
    return [n for n, in c.query("SELECT n FROM t ORDER BY n").rows]


def refusal(c, *options):
    done = c.command("run", *options)
    assert done.returncode == 2 and not os.path.exists(os.path.join(c.data_dir, "node1")), done.stderr
    return done.stderr


@scenario(start=False)
def one_command_line_before_and_after_a_disaster(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    assert "there is no cluster in" in refusal(a.cluster(), "--restore-from", s3.url("sho"))
    first = restored(a)
    first.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    lsn = insert(first, 1)
    await_backup(first, 1)
    first.stop()
    assert "--restore-from " + a.url in refusal(a.cluster())

    second = restored(a)
    assert rows(second) == [1]
    insert(second, 2)
    await_backup(second, lsn)
    origins = {c["cluster"]: c["origin"] for c in a.clusters()}
    old, new = first.config["cluster"], second.config["cluster"]
    assert origins == {old: None, new: {"cluster": old, "lsn": lsn}}, origins
    os.unlink(os.path.join(second.data_dir, "origin"))  # as on a host that has joined under an older release

    def deny_descriptions(_, kind, key):
        if kind == "PUT" and "/backups/" in key:
            s3.hook = None
            s3.fail(403, kind="GET", key=".json", times=2)
    s3.hook = deny_descriptions
    assert "403" in a.back_up(second, code=2)  # A backup without the origin would make both clusters current.
    a.back_up(second)
    assert a.rows() == [1, 2]
    second.stop()
    second.start_supervisor("--restore-from", s3.url("ignored"))
    second.wait_ready()
    assert rows(second) == [1, 2]

    insert(first.start(), 3)
    for output in (a.refusal(code=2), refusal(a.cluster(), "--restore-from", a.url)):
        assert old in output and new in output, output
    assert a.rows(url=a.url + "/" + old) == [1, 3] and a.rows(url=a.url + "/" + new + "/") == [1, 2]


@scenario(start=False, tsan=True)
def a_first_start_waits_for_the_store_and_survives_interruptions(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    first = a.started()
    insert(first, 1)
    first.stop()
    c = a.cluster()
    for kind, key, text in (("LIST", "", "looks for an existing cluster"), ("GET", ".gz", "restores the cluster")):
        s3.fail("hang", kind=kind, key=key)
        c.start_supervisor("--restore-from", a.url)
        c.wait(lambda: text in c.command("status").stdout, 20, "the status to name the wait")
        assert c.command("status").returncode != 3
        c.supervisor.terminate()
        assert c.supervisor.wait() == 0
        s3.heal()
        c.write_config()
    os.mkdir(os.path.join(c.data_dir, "node1"))
    with open(os.path.join(c.data_dir, "restore.unfinished"), "w"):
        assert "has not finished" in c.command("run").stderr
    c.start_supervisor("--restore-from", a.url)
    c.wait_ready()
    assert rows(c) == [1] and not os.path.exists(os.path.join(c.data_dir, "restore.unfinished"))


@scenario(start=False)
def no_error_of_the_store_forbids_another_start(ctx):
    """systemd repeats a start after any exit code but 2."""
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    first = a.started()
    insert(first, 1)
    first.stop()
    for kind, fault in (("LIST", 403), ("LIST", Refusal(404, "NoSuchBucket")), ("LIST", b"<html>Starting</html>"),
                        ("GET", Refusal(400, "KMS.DisabledException")), ("GET", b"<html>Starting</html>")):
        s3.fail(fault, kind=kind)
        done = a.cluster().command("run", "--restore-from", a.url)
        assert done.returncode == 1, (kind, fault, done.stderr)
        s3.heal()
    for kind in "LIST", "GET":
        for status, code in (404, ""), (403, "RequestTimeTooSkewed"), (400, "ThrottlingException"):
            s3.fail(Refusal(status, code), kind=kind, times=1)
    assert rows(restored(a)) == [1]


@scenario(start=False, timeout_s=120, long=True)
def hosts_that_all_lost_their_disks_return_from_the_bucket(ctx):
    hosts = Peers(ctx)
    s3 = S3Mock(ctx, address=network.address(network.CLIENTS))
    a = Archive(ctx, s3)
    for host in hosts:
        host.variables.update(a.variables())

    def start():
        for host in hosts:
            host.start_supervisor(*hosts.options(), "--restore-from", a.url)
        hosts.wait_voters(*hosts)

    start()
    hosts[2].ok("CREATE TABLE t(n)")
    for n in (1, 2):
        lsn = hosts[2].ok("INSERT INTO t VALUES (?)", [n])["lsn"]
        hosts.wait(lambda: any(c["to_lsn"] >= lsn and c["backups"] for c in a.clusters()), 20, "the archive")
        hosts.wipe(*hosts)
        start()
        assert rows(hosts[3]) == list(range(1, n + 1))
