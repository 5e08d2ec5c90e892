"""Follows the manual's commands for the packaged service on test hosts (peers.py).

The hosts share a file system and have no systemd. So a page's paths lead into the scenario's directory, the built
programs stand for the package, and the scenario runs the service file's command itself, as root.
"""
import os
import pathlib
import re
import shutil
import subprocess

from support import certs, s3_mock
from support.documents import read_document

WITHOUT_SYSTEM = 'sudo() { case $1 in systemctl | apt-get) ;; *) "$@" ;; esac; }\n'


def home(host):
    return pathlib.Path(host.ctx.directory, "home%d" % host.number)


def replaced(text, replacements):
    for old, new in replacements.items():
        text = text.replace(old, str(new))
    return text


def localized(host, text):
    return replaced(text, {"/var/lib/grizzly": host.data_dir, "/etc/default/grizzly": home(host) / "default",
                           "/etc/grizzly": home(host) / "etc", "-o grizzly": "-o root"})


def type_in(commands, directory, environment):
    done = subprocess.run(["bash", "-ec", WITHOUT_SYSTEM + commands], cwd=directory, env=environment, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 0, (commands, done.stdout, done.stderr)
    return done.stdout


def type_on(host, commands):
    with host.inside():
        return type_in(localized(host, commands), home(host), host.environment())


def production_page(host, store):
    """docs/start/production.md, with store (s3_mock.py) as its bucket."""
    return replaced(read_document(host, "docs/start/production.md"), {
        "https://s3.example.org": store.endpoint, "acme-backups": store.bucket, "YOUR_KEY_ID": s3_mock.KEY_ID,
        "YOUR_SECRET": s3_mock.SECRET, "--seconds 60": "--seconds 6"})


def copy_setup(host):
    shutil.copytree(os.path.join(host.ctx.directory, "setup"), home(host) / "setup")
    settings = home(host) / "setup" / "settings.json"
    settings.write_text(localized(host, settings.read_text()))
    host.tls = certs.trusting(str(home(host) / "setup"))
    host.tls.check_hostname = False  # The harness connects to addresses; the page's commands check the names.
    host.variables = {"GRIZZLY_SET_HEARTBEAT_MISSES": "50", "GRIZZLY_SET_HEARTBEAT_STALL_MS": "30000",
                      "GRIZZLY_SET_LEASE_MS": "2000"}  # for a busy machine


def mount_empty_disk(host):
    """The data directory is as mkfs and the package leave it."""
    os.mkdir(host.data_dir, 0o700)
    os.mkdir(os.path.join(host.data_dir, "lost+found"), 0o700)
    (home(host) / "log").mkdir(exist_ok=True)
    os.symlink(home(host) / "log", os.path.join(host.data_dir, "log"))


def start_service(host):
    service = read_document(host, "packaging/grizzly.service.in")
    command = re.search(r"(?m)^ExecStart=\S+ run --data-dir \S+ (.*)", service)
    host.start_supervisor(*type_on(host, ". /etc/default/grizzly; echo " + command[1]).split())


def await_health(hosts):
    hosts.wait_voters(*hosts)
    hosts.wait(lambda: not any(host.status()["problems"] for host in hosts), 30, "a status without problems")


def await_bucket(hosts, among=None):
    def is_complete():
        master = hosts.master(among)
        status = master.node_status(master.own_node())
        return status["archive"]["archived_lsn"] >= status["committed_lsn"]
    hosts[1].wait(is_complete, 30, "the bucket to have every write", interval_s=0.5)
