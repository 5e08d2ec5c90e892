"""Follows docs/start/production.md with the real package and systemd. tests/README.md describes how to run it."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import socket
import ssl

from support import network, s3_mock
from support.cluster import Skip, wait_until
from support.debian_hosts import DebianHost, system_for
from support.documents import blocks, chapter
from support.harness import scenario
from support.service_hosts import page_with_bucket, production_steps, replaced, type_in

PACKAGE = os.environ.get("GRIZZLY_TESTS_PACKAGE")
RELEASE = os.environ.get("GRIZZLY_TESTS_DEBIAN", "bookworm")
FULL_ONLY = "it needs a built package, and debootstrap"
SUPERVISOR = "sudo grizzly-supervisor %s --data-dir /var/lib/grizzly"  # An instance appends -NAME.


class Production:
    def __init__(self, ctx, stack):
        if not PACKAGE:
            raise Skip("GRIZZLY_TESTS_PACKAGE names no package")
        system = stack.enter_context(system_for(ctx, RELEASE, os.path.abspath(PACKAGE)))
        try:
            net = network.Network()
        except network.Unavailable as e:
            raise Skip(str(e))
        self.ctx, self.hosts = ctx, [DebianHost(ctx, net, number, system) for number in (1, 2, 3)]
        self.store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
        self.steps = production_steps(self.hosts[0], self.store)
        self.exports = "".join(re.findall(r"(?m)^export .*\n", self.steps["connect"]))
        self.setup = pathlib.Path(ctx.directory, "shop/host")
        for host in self.hosts:
            stack.callback(host.power_off)
            host.power_on()
        os.symlink(os.path.join(ctx.source_dir, "scripts"), os.path.join(ctx.directory, "scripts"))
        os.symlink(os.path.abspath(PACKAGE), os.path.join(ctx.directory, "package.deb"))
        pathlib.Path(ctx.directory, "s3-credentials").write_text(self.steps["credentials"])

    def type_here(self, commands):
        return type_in(commands, self.ctx.directory, self.ctx.environment())

    def install(self, host, options=""):
        host.receive(self.setup)
        return host.type(self.steps["install"].rstrip() + options)

    def await_health(self, suffix=""):
        def is_healthy(host):
            status = json.loads(host.run(SUPERVISOR % "status --json" + suffix).stdout or "{}")
            states = [node["state"] for node in status.get("nodes", ())]
            return states == ["up"] * 3 and not status["problems"] and not status["notices"]
        try:
            wait_until(lambda: all(map(is_healthy, self.hosts)), 120, "a status without problems", 0.5)
        except Exception as error:
            error.add_note("\n".join(host.run(SUPERVISOR % "status 2>&1" + suffix).stdout for host in self.hosts))
            raise

    def master(self):
        nodes = json.loads(self.hosts[0].type(SUPERVISOR % "status --json"))["nodes"]
        return next(host for host in self.hosts for n in nodes if n["host"] == host.name and n["role"] == "master")

    def query(self, host, sql):
        return host.type("%sgrizzly --token-file host/token %s" % (self.exports, shlex.quote(sql)))

    def await_archive(self, suffix=""):
        status = json.loads(self.hosts[0].type(SUPERVISOR % "status --json" + suffix))
        lsn = max(n["committed_lsn"] for n in status["nodes"])
        wait_until(lambda: any(cluster["to_lsn"] >= lsn for cluster in json.loads(
            self.hosts[0].type(SUPERVISOR % "archive list --json" + suffix))["clusters"]), 60, "the archive", 1)

    def lose_all_disks(self):
        for host in self.hosts:
            host.power_off()
            for data_dir in list(host.directory.glob("changes/var/lib/grizzly*")):
                data_dir.rename(host.directory / ("lost-%s-%d" % (data_dir.name, len(self.store.requests))))
        for host in self.hosts:
            host.power_on()

    def served_certificate(self, host):
        context = ssl.create_default_context(cafile=self.setup / "ca.pem")
        with context.wrap_socket(socket.create_connection((network.address(host.number), 8080), 10),
                                 server_hostname=host.name) as connection:
            return connection.getpeercert(binary_form=True)


@scenario(start=False, timeout_s=1800, long=True, full_only=FULL_ONLY, no_asan="runs the package's programs")
def three_bare_hosts_serve_renew_and_come_back(ctx):
    with contextlib.ExitStack() as stack:
        site = Production(ctx, stack)
        first = site.hosts[0]
        site.type_here(site.steps["make_setup"].replace(" shop\n", " --package package.deb shop\n"))
        for host in site.hosts:
            output = site.install(host, " --selftest-seconds 10")
            assert re.search(r"verdict +good", output)
        assert len(re.findall(r"(?m)^node(\d) +\w+ +(?:up|catching-up) .* db-\1\.example\.org$", output)) == 3
        assert "[" not in output
        assert first.type("sudo find /etc/grizzly host -type f -perm /077 -name '[!.]*'") == "/etc/grizzly/ca.pem\n"
        assert first.type("dpkg-query -W -f '${Status}' logrotate") == "install ok installed"

        lost = site.master()
        survivor = next(host for host in site.hosts if host is not lost)
        survivor.type(site.steps["add_tokens"] + site.steps["connect"])
        lost.power_off()
        assert survivor.type(site.exports + site.steps["write_again"]) == "before\nafter\n"
        lost.power_on()
        site.await_health()
        assert "verified" in survivor.type(site.steps["verify"])

        renew, _ = (body for language, _, body in blocks(page_with_bucket(first, "operate/tls.md", site.store))
                    if language == "sh")
        before = site.served_certificate(first)
        site.type_here(renew)
        renewed = ssl.PEM_cert_to_DER_cert((site.setup / "node.pem").read_text())
        for host in site.hosts:
            site.install(host)
            wait_until(lambda: site.served_certificate(host) == renewed != before, 20, "the new certificate")

        site.type_here("scripts/make-setup.sh --bucket %s shop" % site.store.url("moved"))
        for host in site.hosts:
            site.install(host)
        site.await_health()
        site.query(first, "INSERT INTO drill VALUES ('moved')")
        site.await_archive()
        assert site.store.names("moved/")

        site.lose_all_disks()
        site.await_health()
        assert site.query(first, "SELECT note FROM drill") == "before\nafter\nmoved\n"
        assert site.install(first).startswith("cluster ")


@scenario(start=False, timeout_s=1800, long=True, full_only=FULL_ONLY, no_asan="runs the package's programs")
def two_databases_come_back_with_their_own_rows_and_tokens(ctx):
    """Follows docs/operate/databases.md. The instance comes first on one host, and second on the others."""
    def shop_pids():
        return [host.type("systemctl show --property MainPID grizzly") for host in site.hosts]

    def install_blog(host, options=""):
        host.receive(site.setup.with_name("host-blog"))
        return host.type(install.rstrip() + options)

    with contextlib.ExitStack() as stack:
        site = Production(ctx, stack)
        first = site.hosts[0]
        page = chapter(page_with_bucket(first, "operate/databases.md", site.store), "In production")
        make_setup, _, install, use = (body for language, _, body in blocks(page) if language == "sh")
        site.type_here(replaced(site.steps["make_setup"], {" shop\n": " --package package.deb shop\n"}) + make_setup)
        install_blog(first, " --selftest-seconds 0")
        assert first.run("systemctl is-active grizzly").stdout == "inactive\n"
        for host in site.hosts:
            site.install(host, " --selftest-seconds 0")
        site.await_health()
        first.type(site.steps["add_tokens"] + site.steps["connect"])
        pids = shop_pids()
        for host in site.hosts[1:]:
            assert "testing this machine" not in install_blog(host)
        site.await_health("-blog")
        first.type(use)

        site.type_here("scripts/make-setup.sh --instance blog --renew shop")
        for host in site.hosts:
            assert "installing /etc/grizzly-blog/node.pem" in install_blog(host)
        assert shop_pids() == pids
        for suffix in "", "-blog":
            site.await_archive(suffix)
            assert "verified" in first.type(SUPERVISOR % "archive verify" + suffix)

        site.lose_all_disks()
        for suffix in "", "-blog":
            site.await_health(suffix)
        blog_exports = "".join(re.findall(r"(?m)^export .*\n", use))
        for exports, own, other, table, row in ((site.exports, "shop", "blog", "drill", "before"),
                                                (blog_exports, "blog", "shop", "post", "first")):
            ask = exports + "grizzly --token-file %s.token %s"
            assert first.type(ask % (own, "'SELECT * FROM %s' .tables" % table)).split() == [row, table]
            assert "a valid token is needed" in first.run(ask % (other, "'SELECT 1'")).stderr
        assert first.type("sudo grizzly --data-dir /var/lib/grizzly-blog 'SELECT * FROM post'") == "first\n"


@scenario(start=False, timeout_s=1800, long=True, full_only=FULL_ONLY, no_asan="runs the package's programs")
def the_installed_script_and_a_cluster_that_the_package_has_started(ctx):
    with contextlib.ExitStack() as stack:
        site = Production(ctx, stack)
        first = site.hosts[0]
        first.path("/home/newcomer/" + os.path.basename(PACKAGE)).write_bytes(pathlib.Path(PACKAGE).read_bytes())
        first.type("sudo apt-get install -qq ./grizzly_*.deb")
        first.type("/usr/share/grizzly/scripts/make-setup.sh --peers %s shop" % ",".join(h.name for h in site.hosts))
        site.setup = first.path("/home/newcomer/shop/host")
        assert list(site.setup.glob("grizzly_*.deb"))

        refused = first.run("sudo shop/host/install.sh")
        assert refused.returncode == 1 and "has another cluster" in refused.stderr
        assert not first.path("/etc/grizzly").exists()
        first.type(refused.stderr.split("repeat:\n")[1])
        assert first.type("sudo sh -c 'ls /var/lib/grizzly-old.*'").split().count("node1") == 1
        for host in site.hosts:
            site.install(host, " --selftest-seconds 0")
        site.await_health()
        assert site.query(first, "SELECT 42") == "42\n"
