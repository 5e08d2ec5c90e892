"""Test hosts (network.py) that boot a minimal Debian with its own systemd, in systemd-nspawn.

Each host has a copy-on-write root, an ordinary user with sudo, and no Grizzly. No route leads out, so apt's cache has
the package's dependencies already. Needs root, the network for debootstrap, overlayfs and cgroup2.
"""
import contextlib
import fcntl
import os
import pathlib
import re
import shutil
import subprocess

from support import network
from support.cluster import Skip, wait_until

USER = "newcomer"
MAKE_SYSTEM = """
. scripts/lib.sh
. scripts/release.sh
install_packages systemd-container
root=$1 release=$2 package=$3
make_release "$root" "$release"
update_release "$root" "$release"
cp "$package" "$root/tmp/grizzly.deb"
in_release "$root" sh -ec '
    apt-get install -qy --no-install-recommends systemd systemd-sysv dbus sudo
    apt-get install -qy --download-only /tmp/grizzly.deb
    rm -f /tmp/grizzly.deb /usr/sbin/policy-rc.d
    id {user} || useradd --create-home --shell /bin/bash {user}
    echo "{user} ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/{user}'
""".format(user=USER)
# systemd-nspawn is the first process of new namespaces, so the host sees only its own cgroup, and dies with `unshare`.
BOOT = """
umount --recursive /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
mount -t overlay none -o "lowerdir=$1,upperdir=$2/changes,workdir=$2/work" "$2/root"
exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=pipe --resolv-conf=off --link-journal=no \
    --system-call-filter='pidfd_getfd @memlock' --machine "$3" --directory "$2/root"
"""


@contextlib.contextmanager
def system_for(ctx, release, package):
    """Yields the root that all hosts share, which nobody else changes meanwhile. It stays for the next run."""
    root = os.path.join(ctx.source_dir, "build-release", "hosts-" + release)
    os.makedirs(os.path.dirname(root), exist_ok=True)
    with open(root + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", MAKE_SYSTEM, "make_system", root, release, package],
                              cwd=ctx.source_dir, env=dict(os.environ, LD_PRELOAD=""), capture_output=True, text=True,
                              check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        yield root


def own_cgroup():
    mounted = re.search(r"(?m)^\S+ (\S+) cgroup2 ", pathlib.Path("/proc/mounts").read_text())
    if not mounted:
        raise Skip("systemd needs cgroup2")
    return pathlib.Path(mounted[1] + re.search(r"(?m)^0::(.*)", pathlib.Path("/proc/self/cgroup").read_text())[1])


def only_child(pid):
    return int(pathlib.Path("/proc/%d/task/%d/children" % (pid, pid)).read_text() or 0)


class DebianHost:
    def __init__(self, ctx, net, number, system):
        self.ctx, self.net, self.number, self.system = ctx, net, number, system
        self.name = "db-%d.example.org" % number
        self.directory = pathlib.Path(ctx.directory, "debian%d" % number)
        self.cgroup = own_cgroup() / ("grizzly-test-%d-%d" % (os.getpid(), number))
        self.machine = self.init = None
        for name in ("changes/etc", "work", "root"):
            (self.directory / name).mkdir(parents=True)
        (self.directory / "changes/etc/hostname").write_text("db-%d\n" % number)
        (self.directory / "changes/etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        (self.directory / "changes/etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(
            "%s db-%d.example.org db-%d\n" % (network.address(n), n, n) for n in (1, 2, 3)))

    def power_on(self):
        def has_booted():
            assert self.machine.poll() is None, "systemd-nspawn has ended"
            nspawn = only_child(self.machine.pid)
            self.init = nspawn and only_child(nspawn)
            return self.init and self.run("systemctl is-system-running").stdout.strip() in ("running", "degraded")

        self.net.plug(self.number)
        self.cgroup.mkdir()
        command = ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.cgroup, "unshare", "--cgroup", "--mount",
                   "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-ec", BOOT, "boot", self.system,
                   self.directory, self.name.split(".")[0]]
        with self.net.inside(self.number), open(os.path.join(self.ctx.directory, self.name + ".out"), "ab") as log:
            self.machine = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=dict(self.ctx.environment(), LD_PRELOAD=""))
        wait_until(has_booted, 120, self.name + " to boot", 0.2)

    def power_off(self):
        """The cable goes first, so that no peer sees a connection end. The page cache survives."""
        if self.machine is None:
            return
        self.net.unplug(self.number)
        self.machine.kill()
        self.machine.wait()
        self.machine = None
        wait_until(lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text(), 30, "the host's end")
        for path, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(path)

    def path(self, name):
        return pathlib.Path("/proc/%d/root" % self.init + name)

    def run(self, commands):
        """As USER, in the home directory. Returns the finished process."""
        return subprocess.run(["nsenter", "--target", str(self.init), "--all", "--root", "runuser", "-u", USER, "--",
                               "bash", "-ec", "cd\n" + commands], env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=600)

    def type(self, commands):
        done = self.run(commands)
        assert done.returncode == 0, "%s on %s\n%s%s" % (commands, self.name, done.stdout, done.stderr)
        return done.stdout

    def receive(self, directory):
        """As `scp -r` does."""
        name = os.path.basename(directory)
        shutil.copytree(directory, self.path("/home/%s/%s" % (USER, name)), dirs_exist_ok=True)
        self.type("sudo chown -R %s: %s" % (USER, name))
