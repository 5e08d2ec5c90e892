"""Follows docs/production.md on three test hosts.

The hosts share a file system and have no systemd. So the page's paths lead into the scenario's directory, the built
programs stand for the package, and the scenario runs the service file's command itself, as root.
"""
import os
import pathlib
import re
import shutil
import subprocess

from support import certs, network, s3_mock
from support.documents import blocks, read_document
from support.harness import scenario
from support.peers import Peers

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


def await_bucket(hosts):
    def is_complete():
        master = hosts.master()
        status = master.node_status(master.own_node())
        return status["archive"]["archived_lsn"] >= status["committed_lsn"]
    hosts[1].wait(is_complete, 30, "the bucket to have every write", interval_s=0.5)


@scenario(start=False, timeout_s=180, long=True)
def the_page_leads_to_a_cluster_that_survives_its_hosts(ctx):
    hosts = Peers(ctx)
    store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
    page = replaced(read_document(hosts[1], "docs/production.md"), {
        "https://s3.example.org": store.endpoint, "acme-backups": store.bucket, "YOUR_KEY_ID": s3_mock.KEY_ID,
        "YOUR_SECRET": s3_mock.SECRET, "--seconds 60": "--seconds 6"})
    prepare, install, add_tokens, connect, write_again, verify = (body for _, _, body in blocks(page))
    assert store.endpoint in prepare
    exports = "".join(re.findall(r"(?m)^export .*\n", connect))

    os.symlink(os.path.join(ctx.source_dir, "scripts"), os.path.join(ctx.directory, "scripts"))
    type_in(prepare, ctx.directory, ctx.environment())
    for host in hosts:
        copy_setup(host)
        mount_empty_disk(host)
        if host is hosts[1]:
            assert re.search(r"verdict +good", type_on(host, install))
        else:  # The hosts are one machine, so one self-test is enough.
            type_on(host, re.sub(r".* selftest .*\n", "", install))
        start_service(host)
    await_health(hosts)

    lost = hosts.master()
    survivor = hosts.others(lost)[0]
    type_on(survivor, add_tokens + connect)
    token = (home(survivor) / "prometheus.token").read_text().strip()
    for host in hosts:
        assert 'node="%s"' % host.own_node() in host.client().request("GET", "/metrics", token=token).text

    lost.power_off()
    assert type_on(survivor, exports + write_again) == "before\nafter\n"
    hosts.net.plug(lost.number)
    start_service(lost)
    await_health(hosts)
    hosts.wait(lambda: any(name.endswith(".json") for name in store.names("/backups/")), 30, "the first backup")
    type_on(survivor, verify)

    for emptied in ([lost], hosts.all):
        await_bucket(hosts)
        hosts.wipe(*emptied)
        for host in emptied:
            mount_empty_disk(host)
            start_service(host)
        await_health(hosts)
        assert lost.query("SELECT note FROM drill").rows == [["before"], ["after"]]
    assert lost.client().request("GET", "/metrics", token=token).http == 401, "the page says that tokens are lost"
