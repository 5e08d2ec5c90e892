"""Commands that root gives in a data directory of another user: that user's cluster can go on with what they leave."""
import os
import shutil
import signal
import subprocess

from support.cluster import alive
from support.harness import scenario
from support.releases import take

USER = 65534


def others(c):
    """What below the directories of the cluster is not its user's, but for the link that a package makes as root."""
    found = []
    for place in (c.data_dir, c.logs):
        for directory, _, names in os.walk(place):
            found += [p for p in [directory, *(os.path.join(directory, n) for n in names)]
                      if os.lstat(p).st_uid != USER and not os.path.islink(p)]
    return found


def as_user(c, *words):
    program = os.path.join(c.ctx.directory, "grizzly-supervisor")
    return subprocess.run([program, words[0], "--data-dir", c.data_dir, *words[1:]], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, env=c.environment(), user=USER, group=USER, extra_groups=[],
                          timeout=60, check=False)


def must(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def as_packaged(ctx):
    """A data directory as the package makes it, with a link to its logs alone; programs that its user can reach."""
    if os.geteuid() != 0:
        ctx.skip("needs root, for other users' files")
    os.environ["LSAN_OPTIONS"] = "detect_leaks=0"  # it needs ptrace(), which a change of the user forbids
    c = ctx.cluster(replicas=2)
    os.unlink(os.path.join(c.data_dir, "cluster.json"))
    c.logs = os.path.join(ctx.directory, "logs")
    os.mkdir(c.logs)
    os.symlink(c.logs, os.path.join(c.data_dir, "log"))
    os.chmod(ctx.directory, 0o755)
    os.chmod(os.path.dirname(ctx.directory), 0o755)
    for place in (c.data_dir, c.logs):
        os.chmod(place, 0o700)
        os.chown(place, USER, USER)
    take(ctx.build_dir, ctx.directory)
    return c


@scenario(start=False, timeout_s=120)
def what_root_commands_leave_is_the_owners(ctx):
    c = as_packaged(ctx)
    backup = os.path.join(c.logs, "backup.db")
    kept = os.path.join(ctx.directory, "kept.db")
    first = ("--replicas", "2", "--http-port", str(c.port))

    must(c.command("run", "--daemon", *first))
    c.wait_ready()
    c.wait_all_up()
    assert all(os.stat("/proc/%d" % pid).st_uid == USER for pid in c.pids().values())
    c.ok("CREATE TABLE t(a); INSERT INTO t VALUES (42)")
    must(subprocess.run([c.supervisor_bin, "token", "add", "one", "--role", "read", "--data-dir", c.data_dir],
                        capture_output=True, text=True, env=c.environment(), check=False))
    must(c.command("backup", "--to", backup))
    must(c.command("backup", "--to", kept))
    assert os.stat(kept).st_uid == 0
    c.wait(lambda: c.command("rebuild", c.replicas()[0]).returncode == 0, 60, "a rebuild")
    assert others(c) == []
    must(as_user(c, "stop"))
    must(c.command("backup", "--offline", "--force", "--to", backup))
    assert others(c) == []
    must(as_user(c, "run", "--daemon"))
    c.wait_ready()
    # Nodes without a supervisor, and without what root's "stop" needs in run/: it makes that anew.
    with open(os.path.join(c.data_dir, "run", "supervisor.lock"), encoding="ascii") as lock:
        supervisor = int(lock.read())
    os.kill(supervisor, signal.SIGKILL)
    c.wait(lambda: not alive(supervisor), 10, "the supervisor's end")
    shutil.rmtree(os.path.join(c.data_dir, "run"))
    must(c.command("stop"))
    assert others(c) == []

    # Too few nodes are left, and root accepts the loss.
    for lost in ("node1", "node2"):
        shutil.rmtree(os.path.join(c.data_dir, lost))
    must(c.command("recover", "--accept-loss"))
    c.wait_ready()
    assert c.query("SELECT a FROM t").value == 42
    must(as_user(c, "stop"))
    assert others(c) == []

    # A backup that only root can read, into the directory where the service has its own; then by the user.
    for restore, source in ((c.command, kept), (lambda *words: as_user(c, *words), backup)):
        for name in os.listdir(c.data_dir):
            path = os.path.join(c.data_dir, name)
            if os.path.isdir(path) and not os.path.islink(path):
                shutil.rmtree(path)
            elif name != "log":
                os.unlink(path)
        must(restore("restore", "--from", source, *first))
        assert others(c) == []
        must(as_user(c, "run", "--daemon"))
        c.wait_ready()
        assert c.query("SELECT a FROM t").value == 42
        must(as_user(c, "stop"))


@scenario(start=False, timeout_s=60)
def restore_that_was_interrupted_inside_the_directory_is_given_again(ctx):
    """Where the directory cannot be replaced, what was made is moved up into it: here only half of it was."""
    c = ctx.cluster(replicas=1)
    c.start()
    c.ok("CREATE TABLE t(a); INSERT INTO t VALUES (42)")
    source = os.path.join(ctx.directory, "copy.db")
    must(c.command("backup", "--to", source))
    c.stop()
    for name in os.listdir(c.data_dir):
        if name not in ("log", "node1"):
            path = os.path.join(c.data_dir, name)
            (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
    os.mkdir(os.path.join(c.data_dir, "restoring"))
    refused = c.command("run")
    assert refused.returncode == 2 and "restore" in refused.stderr, refused
    must(c.command("restore", "--from", source, "--replicas", "1", "--http-port", str(c.port)))
    assert "restoring" not in os.listdir(c.data_dir)
    c.start()
    assert c.query("SELECT a FROM t").value == 42
