"""Follows the manual's commands for the packaged service on test hosts (peers.py).

The hosts share a file system and have no systemd. So the paths of a page and of install.sh lead into the scenario's
directory, the built programs stand for the package, and the scenario serves `systemctl` itself.
debian_hosts.py has hosts with the real package and systemd.
"""
import concurrent.futures
import copy
import fcntl
import os
import pathlib
import pwd
import re
import shutil
import socket
import subprocess

from support import certs, dns, network, s3_mock
from support.documents import blocks, read_document

# install.sh inherits these functions.
WITHOUT_SYSTEM = """
sudo() { "$@"; }
apt-get() { :; }
systemd-tmpfiles() { :; }
journalctl() { cat "$SERVICE_LOGS"*; }
systemctl() {
    [ -n "${SYSTEMCTL_FD:-}" ] || return 0
    local status
    echo "$*" >&"$SYSTEMCTL_FD"
    read -r status <&"$SYSTEMCTL_FD"
    return "$status"
}
export -f journalctl systemctl systemd-tmpfiles
"""
PRODUCTION_STEPS = ("credentials", "make_setup", "copy", "install", "add_tokens", "connect", "proxy", "write_again",
                    "verify")
WITHOUT_SELFTEST = {"host/install.sh": "host/install.sh --selftest-seconds 0"}


def home(host):
    return pathlib.Path(host.ctx.directory, "home%d" % host.number)


def replaced(text, replacements):
    for old, new in replacements.items():
        text = text.replace(old, str(new))
    return text


def localized(host, text):
    return replaced(text, {"/var/lib/grizzly": host.data_dir, "/etc/default/grizzly": home(host) / "default",
                           "/etc/grizzly": home(host) / "etc", "/var/log/grizzly": home(host) / "log",
                           "-o grizzly": "-o " + host.service_user,
                           "-g grizzly": "-g %d" % pwd.getpwnam(host.service_user).pw_gid})


def run_commands(commands, directory, environment, **options):
    return subprocess.run(["bash", "-ec", WITHOUT_SYSTEM + commands], cwd=directory, env=environment, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, check=False, **options)


def output_of(done):
    assert done.returncode == 0, "%s\n%s%s" % (done.args[-1].removeprefix(WITHOUT_SYSTEM), done.stdout, done.stderr)
    return done.stdout


def type_in(commands, directory, environment):
    return output_of(run_commands(commands, directory, environment))


def try_on(host, commands):
    """Returns the finished process."""
    ours, end = socket.socketpair()
    with end:  # Scripts use the low descriptors themselves.
        theirs = socket.socket(fileno=fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 100))
    environment = dict(host.environment(), SYSTEMCTL_FD=str(theirs.fileno()),
                       SERVICE_LOGS="%s/supervisor-%s-" % (host.ctx.directory, host.address))
    with ours, theirs, concurrent.futures.ThreadPoolExecutor(1) as pool:
        manager = pool.submit(serve_systemctl, host, ours)
        try:
            with host.inside():
                return run_commands(localized(host, commands), home(host), environment, pass_fds=[theirs.fileno()])
        finally:
            theirs.shutdown(socket.SHUT_WR)
            manager.result()


def type_on(host, commands):
    return output_of(try_on(host, commands))


# -- systemd

def give_to_service(c, name="grizzly"):
    """From now on this process sees a machine with systemd, on which c has the data directory of a service."""
    top = pathlib.Path(c.ctx.directory, "machine")
    for path in "var/lib", "etc/default", "run/systemd/system":
        (top / path).mkdir(parents=True)
    (top / "var/lib" / name).symlink_to(c.data_dir)
    (top / "etc/default" / name).touch()
    try:
        network.call(network.LIBC.unshare, dns.CLONE_NEWNS)
    except OSError:
        c.ctx.skip("needs root, to mount over /var/lib")
    dns.mount("none", "/", dns.MS_REC | dns.MS_PRIVATE)
    for path in "var/lib", "etc/default", "run":
        dns.mount(str(top / path), "/" + path, dns.MS_BIND)


def instance_on(host, name):
    """The host with the data directory and supervisor of grizzly@NAME. The empty name gives the host itself."""
    if name and name not in host.instances:
        instance = host.instances[name] = copy.copy(host)
        instance.data_dir, instance.supervisor = host.data_dir + "-" + name, None
    return host.instances.get(name, host)


def serve_systemctl(host, channel):
    try:
        for line in channel.makefile():
            verb, name = re.fullmatch(r"(?:--quiet )?(.*) grizzly@?(\S*)\n", line).groups()
            assert verb in ("mask", "unmask", "start", "stop", "restart", "enable --now", "disable --now"), line
            if verb in ("stop", "restart", "disable --now"):
                stop_service(instance_on(host, name))
            is_done = verb not in ("start", "restart", "enable --now") or try_start_service(host, name)
            channel.sendall(b"0\n" if is_done else b"1\n")
    finally:
        channel.shutdown(socket.SHUT_WR)


def try_start_service(machine, name=""):
    """Like Type=notify, it returns when the supervisor responds or has failed."""
    def has_ended():
        return host.supervisor is None or host.supervisor.poll() is not None

    host, suffix = instance_on(machine, name), name and "-" + name
    if has_ended():
        words = re.search(r"(?m)^ExecStart=\S+ run --data-dir \S+ (.*)",
                          read_document(host, "packaging/grizzly.service.in"))[1]
        prepare = "chown -RHh --from=root %s: /var/lib/grizzly%s log" % (host.service_user, suffix)  # ExecStartPre
        options = type_on(machine, "%s; . /etc/default/grizzly%s; echo %s" % (prepare, suffix, words))
        host.start_supervisor(*options.split())
        host.wait(lambda: has_ended() or host.command("status").returncode == 0, 30, "the service to start")
    if has_ended():
        host.supervisor = None
    return host.supervisor is not None


def start_service(host):
    assert try_start_service(host)


def stop_service(host):
    if host.supervisor is not None:
        host.supervisor.terminate()
        assert host.supervisor.wait(60 * host.ctx.patience) == 0
        host.supervisor = None


# -- the operator

def page_with_bucket(host, name, store):
    """A page below docs/, with store (s3_mock.py) as its bucket."""
    return replaced(read_document(host, "docs/" + name), {
        "https://s3.example.org": store.endpoint, "acme-backups": store.bucket, "YOUR_KEY_ID": s3_mock.KEY_ID,
        "YOUR_SECRET": s3_mock.SECRET})


def production_steps(host, store):
    """The blocks of docs/start/production.md, by the names of PRODUCTION_STEPS."""
    bodies = [body for _, _, body in blocks(page_with_bucket(host, "start/production.md", store))]
    return dict(zip(PRODUCTION_STEPS, bodies, strict=True))


def type_here(ctx, commands):
    """The scenario's directory is the operator's machine. It has a checkout's scripts, and builds no package."""
    if not os.path.exists(os.path.join(ctx.directory, "scripts")):
        os.symlink(os.path.join(ctx.source_dir, "scripts"), os.path.join(ctx.directory, "scripts"))
    return type_in(commands.replace("make-setup.sh", "make-setup.sh --no-package"), ctx.directory, ctx.environment())


def make_setup(ctx, steps):
    pathlib.Path(ctx.directory, "s3-credentials").write_text(steps["credentials"])
    return type_here(ctx, steps["make_setup"])


def copy_setup(host, source="shop/host"):
    """As the page's `scp -r` does."""
    target = home(host) / os.path.basename(source)
    shutil.copytree(os.path.join(host.ctx.directory, source), target, dirs_exist_ok=True)
    for path in target.glob("*"):
        if path.name in ("settings.json", "install.sh"):
            path.write_text(localized(host, path.read_text()))
    return target


def prepare_host(host, source="shop/host"):
    """Gives a new host its files and its disk."""
    host.tls = certs.trusting(str(copy_setup(host, source)))
    host.tls.check_hostname = False  # The harness connects to addresses; the page's commands check the names.
    host.variables = {"GRIZZLY_SET_HEARTBEAT_MISSES": "50", "GRIZZLY_SET_HEARTBEAT_STALL_MS": "30000",
                      "GRIZZLY_SET_LEASE_MS": "2000"}  # for a busy machine
    (home(host) / "default").touch()  # The package has this file.
    mount_empty_disk(host)


def mount_empty_disk(host):
    """The data directory is as mkfs and the package leave it."""
    os.mkdir(host.data_dir, 0o700)
    os.mkdir(os.path.join(host.data_dir, "lost+found"), 0o700)
    (home(host) / "log").mkdir(exist_ok=True)
    os.symlink(home(host) / "log", os.path.join(host.data_dir, "log"))


def install_on_all(hosts, commands):
    """At once, so that no host waits for the next. Returns the outputs."""
    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        return list(pool.map(lambda host: type_on(host, replaced(commands, WITHOUT_SELFTEST)), hosts))


def await_health(hosts):
    hosts.wait_voters(*hosts)
    hosts.wait(lambda: not any(host.status()["problems"] for host in hosts), 30, "a status without problems")


def await_bucket(hosts, among=None):
    def is_complete():
        master = hosts.master(among)
        status = master.node_status(master.own_node())
        return status["archive"]["archived_lsn"] >= status["committed_lsn"]
    hosts[1].wait(is_complete, 30, "the bucket to have every write", interval_s=0.5)
