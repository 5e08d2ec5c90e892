"""Several clusters on one host: the script of grizzly@.service, `list`, and colliding ports.

tests/package/run.sh tests the upgrade, the removal and the purge of instances.
"""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile

from support import dns
from support.cluster import Cluster
from support.harness import Context, scenario
from support.host_checks import fails, succeeds
from support.recovery import lost_writes
from support.service_hosts import give_to_service, replaced


def run(ctx: Context, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, env=ctx.environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False)


def install_script(ctx: Context) -> str:
    """The scenario's directory stands for /etc and /var, and its user for grizzly."""
    text = pathlib.Path(ctx.source_dir, "packaging", "instance.sh.in").read_text()
    script = pathlib.Path(ctx.directory, "instance.sh")
    script.write_text(replaced(text, {"@localstatedir@": ctx.directory, "@sysconfdir@": ctx.directory,
                                      "@bindir@": ctx.build_dir, "grizzly:grizzly": os.getuid()}))
    script.chmod(0o700)
    return str(script)


@scenario(start=False)
def an_instance_starts_only_with_a_name_and_a_port_of_its_own(ctx: Context) -> None:
    script, top = install_script(ctx), pathlib.Path(ctx.directory)
    for words, advice in ((["proxy", "--http-port", "8480"], "belongs to grizzly-proxy.service"),
                          (["../blog", "--http-port", "8480"], "a name has only letters"),
                          (["blog.old", "--http-port=8480"], "a name has only letters"),
                          (["blog"], "default/grizzly-blog must give the cluster a port"),
                          (["blog", "--replicas", "0"], "--http-port 8480")):
        fails(run(ctx, script, "prepare", *words), 2)
        fails(run(ctx, script, "run", *words), 2, advice)
    assert not (top / "lib").exists() and not (top / "log").exists()

    c = Cluster(ctx, 0, None, str(top / "lib" / "grizzly-blog"))
    ctx.clusters.append(c)
    (top / "lib/grizzly-blog/log").mkdir()
    (top / "lib/grizzly-blog/log/earlier.log").write_text("from a copy\n")
    for _ in range(2):
        succeeds(run(ctx, script, "prepare", "blog", "--http-port=%d" % c.port))
        succeeds(run(ctx, script, "run", "blog", "--http-port=%d" % c.port, "--daemon"), "supervisor started")
        c.wait_writable()
        succeeds(c.command("stop"))
    assert (top / "lib/grizzly-blog/log").readlink() == top / "log/grizzly-blog"
    assert {"earlier.log", "node1.log"} <= set(os.listdir(top / "log/grizzly-blog"))
    assert (top / "log/grizzly-blog").stat().st_mode & 0o777 == 0o700


@scenario(start=False)
def recover_leaves_the_start_to_the_service(ctx: Context) -> None:
    c = ctx.cluster()
    give_to_service(c, "grizzly-blog")
    c.start()
    c.ok("CREATE TABLE t(n); INSERT INTO t VALUES (1)")
    with lost_writes(c):
        c.ok("INSERT INTO t VALUES (2)")
    for _ in range(2):
        succeeds(c.command("recover", "--accept-loss"), "systemctl start grizzly@blog\n")
        fails(c.command("status"), 3, "systemctl start grizzly@blog\n")
    assert c.start().query("SELECT n FROM t").rows == [[1]]


@scenario(start=False)
def a_service_archives_to_no_directory_that_systemd_empties(ctx: Context) -> None:
    def set_dir(path: str) -> None:
        c.config["archive"] = {"dir": path}
        c.write_config()

    c = ctx.cluster(replicas=0)
    give_to_service(c)
    dns.mount(tempfile.mkdtemp(dir=ctx.directory), "/var/tmp", dns.MS_BIND)
    os.symlink("/var/tmp", os.path.join(c.data_dir, "link"))
    for path in "/tmp/archive", "/var//tmp/", "/dev/shm/a/b", "link/archive":
        set_dir(path)
        fails(c.command("check-config"), 2, "systemd deletes")
    fails(c.command("run"), 2, "systemd deletes")
    set_dir("/var/tmp-archive")
    succeeds(c.command("check-config"))
    set_dir("")
    c.start()
    set_dir("/var/tmp/archive")
    fails(c.command("restart", "all"), 1, "nothing is restarted", "systemd deletes")
    c.stop()
    c.start().ok("CREATE TABLE t(n)")
    c.wait(lambda: [p for p in c.status()["problems"] if p["code"] == "archive_failing"], 20, "the problem")
    c.stop(code=1)  # The table is in no archive.
    assert not os.listdir("/var/tmp")


@scenario(start=False)
def list_shows_each_cluster_of_a_service_with_its_state(ctx: Context) -> None:
    def listed(*words: str, before: str = "") -> subprocess.CompletedProcess[str]:
        mounts = 'mount --bind "$0/lib" /var/lib; mount --bind "$0/default" /etc/default; exec %s "$@"' % before
        return run(ctx, "unshare", "--mount", "sh", "-ec", mounts, ctx.directory, first.supervisor_bin, "list", *words)

    def states() -> dict[str, str]:
        return {row["name"]: row["state"] for row in json.loads(succeeds(listed("--json")))}

    if run(ctx, "unshare", "--mount", "true").returncode != 0:
        ctx.skip("needs root, to mount over /var/lib")
    if list(pathlib.Path("/usr/local/var/lib").glob("grizzly*")):
        ctx.skip("this machine has clusters of its own in /usr/local")
    top = pathlib.Path(ctx.directory)
    first, blog = (Cluster(ctx, 0, None, str(top / "lib" / name)) for name in ("grizzly", "grizzly-blog"))
    ctx.clusters += [first, blog]
    for name in "grizzly-backups", "grizzly-blog.old", "grizzly-proxy":
        shutil.copytree(blog.data_dir, top / "lib" / name)
    (top / "default").mkdir()
    for name in "grizzly-blog", "grizzly-blog.old", "grizzly-proxy", "grizzly-unused":
        (top / "default" / name).touch()

    blog.start()
    version = blog.status()["version"]
    rows = [["grizzly", "/var/lib/grizzly", "127.0.0.1:%d" % first.port, "stopped", None],
            ["grizzly@blog", "/var/lib/grizzly-blog", "127.0.0.1:%d" % blog.port, "running", version]]
    keys = ("name", "data_dir", "endpoint", "state", "version")
    assert json.loads(succeeds(listed("--json"))) == [dict(zip(keys, row)) for row in rows]
    table = succeeds(listed()).splitlines()
    assert [line.split() for line in table[1:]] == [[cell or "-" for cell in row] for row in rows]
    fails(listed("--data-dir", blog.data_dir), 2, "takes no --data-dir")

    os.chown(first.data_dir, 65534, 65534)
    os.chmod(first.data_dir, 0o700)
    denied = listed(before="setpriv --bounding-set -dac_override,-dac_read_search")
    fails(denied, 1, "use sudo")
    assert [line.split()[3] for line in denied.stdout.splitlines()[1:]] == ["unknown", "running"]

    shutil.rmtree(first.data_dir)
    os.mkdir(first.data_dir)  # as the package leaves it where the service is masked
    blog.kill("supervisor")
    assert states() == {"grizzly@blog": "unsupervised"}
    succeeds(first.command("run", "--standby", "--bind", "127.0.0.2", "--http-port", str(first.port), "--daemon",
                           "--token-file", os.path.join(blog.data_dir, "token")))
    assert states()["grizzly"] == "joining"
    succeeds(first.command("stop"))
    succeeds(blog.command("stop"))


@scenario(replicas=0)
def a_port_collision_advises_another_port_first(c: Cluster) -> None:
    def start_at(port: int) -> subprocess.CompletedProcess[str]:
        return run(c.ctx, c.supervisor_bin, "run", "--data-dir", os.path.join(c.ctx.directory, "second"),
                   "--http-port", str(port), "--replicas", "0")

    advice = "Address already in use: choose another port (keep clusters 400 ports apart), because "
    fails(start_at(c.port), 1, advice + 'the cluster in "%s"' % c.data_dir,
          "listens there; grizzly-supervisor stop --data-dir %s ends it" % c.data_dir)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        fails(start_at(taken.getsockname()[1]), 1, advice + "process %d" % os.getpid())


@scenario(start=False, no_asan="runs none of our programs")
def a_purge_copes_with_mounted_disks(ctx: Context) -> None:
    if run(ctx, "unshare", "--mount", "true").returncode != 0:
        ctx.skip("needs root, to mount file systems")
    top = pathlib.Path(ctx.directory)
    text = pathlib.Path(ctx.source_dir, "packaging", "debian", "grizzly.postrm").read_text()
    (top / "postrm").write_text(replaced(text, {"/var/": "var/", "/etc/": "etc/", "userdel": ":", "groupdel": ":"}))
    data = top / "var/lib/grizzly"
    for directory in data / "node1", data / "archive", top / "var/log/grizzly":
        directory.mkdir(parents=True)
    steps = """cd "$0"; data=var/lib/grizzly; mount --bind $data $data; mount -t tmpfs backups $data/archive
        touch $data/archive/backup; sh postrm purge; ls $data/archive"""
    assert succeeds(run(ctx, "unshare", "--mount", "sh", "-ec", steps, ctx.directory)).endswith("backup\n")
    assert os.listdir(data) == ["archive"] and not os.listdir(top / "var/log")
