"""A real cluster over test hosts (network.py). In a scenario with start=False:

    hosts = Hosts(ctx).start()      three hosts with a node each
    hosts[2].ok("SELECT 1")         a Host is a Cluster as seen from one host
    hosts.master().power_off()
    Hosts(ctx, names=True)          hosts that start with --name, and may move()

The cluster's processes end with the scenario.
"""
import contextlib
import os
import shutil
import subprocess

from support import certs
from support import dns
from support import network
from support.cluster import TAG, Cluster, ClusterError, Skip, kill_tagged, wait_until

PORT = 8080


class Host(Cluster):
    """One host's data directory and supervisor. Its commands run on that host."""

    def __init__(self, hosts, number, settings, name=None):
        self.hosts, self.number, self.name = hosts, number, name
        self.place = number  # the number in its address
        self.variables = {}  # for the environment of its processes
        self.options = []  # for each start of its supervisor
        self.service_user = "root"  # for service_hosts.py
        self.instances = {}  # the same; name: the host as its service grizzly@NAME sees it
        super().__init__(hosts.ctx, 0, settings, os.path.join(hosts.ctx.directory, "host%d" % number),
                         network.address(number, hosts.net.ipv6), PORT)
        if name:
            del self.config["bind"]
            self.write_config()
        hosts.ctx.clusters.append(self)
        hosts.net.plug(number)

    @property
    def identity(self):
        """The host as the members name it."""
        return self.name or self.address

    @contextlib.contextmanager
    def inside(self):
        with self.hosts.net.inside(self.number), network.host_name((self.name or "host").split(".")[0]):
            yield

    def environment(self):
        return dict(super().environment(), **{TAG: self.data_dir}, **self.variables)

    def start_supervisor(self, *words):
        """A host with a name gets --name, unless --peers is to find that out."""
        with self.inside():
            return super().start_supervisor(*(["--name", self.name] if self.name and "--peers" not in words else []),
                                            *self.options, *words)

    def command(self, *words, **more):
        with self.inside():
            return super().command(*words, **more)

    def run(self, *words, timeout_s=60):
        """Any program on this host; the finished process with its output."""
        with self.inside():
            return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                                  env=self.environment(), timeout=timeout_s * self.ctx.patience)

    def spawn(self, program, *words):
        """Starts another project's server on this host. It ends with the host."""
        if not shutil.which(program):
            raise Skip("%s is not installed" % program)
        path = os.path.join(self.ctx.directory, "%s-%s.out" % (program, self.address))
        with self.hosts.net.inside(self.number), open(path, "ab") as out:
            return subprocess.Popen([program, *words], stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                    env=dict(self.environment(), LD_PRELOAD=""), start_new_session=True)

    def is_own(self, node):
        return node.get("host", self.identity) == self.identity

    def node_address(self, node_id):
        if node_id not in self.hosts.places:
            self.hosts.places[node_id] = self.node(node_id)["host"]
        place = self.hosts.places[node_id]
        return next((host.address for host in self.hosts if host.name == place), place)

    def node_count(self):
        return len(self.status()["nodes"])

    def own_node(self):
        """The id of the first node on this host."""
        return next(n["id"] for n in self.status()["nodes"] if self.is_own(n))

    def join_options(self, member, through=None):
        options = [] if self.name else ["--bind", self.address]
        options += ["--join", through or "%s:%d" % (member.identity, PORT),
                    "--token-file", os.path.join(member.data_dir, "token")]
        return options + (["--ca-file", os.path.join(certs.certs_of(self), "ca.pem")] if self.tls else ["--insecure"])

    def join(self, member, through=None):
        """Returns when this host's node votes. through: the value of --join, if not the member's endpoint."""
        def votes():
            self.check_supervisor()
            status = self.status()
            return not status.get("change") and any(
                self.is_own(n) and n["member"] == "voter" and n["state"] == "up" for n in status["nodes"])
        self.start_supervisor(*self.join_options(member, through))
        self.wait(votes, 30, "host %d to vote" % self.number)

    def kill_all(self):
        if not kill_tagged(self.data_dir):
            raise ClusterError("killed processes have not ended")
        if self.supervisor is not None:
            self.supervisor.wait()
            self.supervisor = None

    def power_off(self):
        """The cable goes first, so that no peer sees a connection end."""
        self.hosts.net.unplug(self.number)
        self.kill_all()

    def power_on(self):
        self.hosts.net.plug(self.number, self.place)
        self.start_supervisor()

    def close_ports(self, *ports, **how):
        """See Network.close_ports()."""
        self.hosts.net.close_ports(self.number, ports, **how)

    def open_ports(self):
        self.hosts.net.open_ports(self.number)

    def move(self, place):
        """Powers the host off, and gives it the address with that number from power_on() on. DNS stays as it is."""
        self.power_off()
        self.place, self.address = place, network.address(place, self.hosts.net.ipv6)


class Hosts:
    """settings: of the first host, which the others take over. names: True, or a name or None for each host. Nothing
    runs before start()."""

    def __init__(self, ctx, count=3, settings=None, tls=False, names=None, ipv6=False):
        if names is True:
            names = ["db-%d.example.org" % n for n in range(1, count + 1)]
        try:
            self.net = network.Network(ipv6)
            self.dns = dns.Dns(self.net, ctx.directory) if names else None
        except network.Unavailable as e:
            raise Skip(str(e))
        self.ctx = ctx
        self.places = {}  # node id: its host, as the members name it
        own = {"tls": certs.FILES} if tls else {"insecure": True}
        settings = {"lease_ms": 500 * ctx.slow, **own, **(settings or {})}
        self.all = [Host(self, n + 1, settings, names[n] if names else None) for n in range(count)]
        for host in self.all[1:]:
            del host.config["cluster"], host.config["replicas"]
            host.write_config()
        if tls:
            self.make_certs()
        if names:
            self.set_dns()

    def set_dns(self, addresses=None):
        """Only these names have addresses from now on. By default every host's name leads to its present address."""
        self.dns.set({host.name: host.address for host in self if host.name} if addresses is None else addresses)

    def make_certs(self):
        names = [word for host in self.all for word in ("--host", host.identity)]
        directory = certs.make_certs(self.ctx, os.path.join(self.ctx.directory, "certs"), *names)
        for host in self.all:
            shutil.copytree(directory, certs.certs_of(host))
            host.tls = certs.trusting(directory)
            host.tls.check_hostname = not host.name  # clients connect to its address, which the certificate lacks

    def __getitem__(self, number):
        return self.all[number - 1]

    def __iter__(self):
        return iter(self.all)

    def start(self, count=None):
        """The first count hosts, or all, form the cluster."""
        self[1].start()
        for host in self.all[1:count]:
            host.join(self[1])
        self.wait_all_up()
        return self

    def close(self):
        for host in self.all:
            host.close()
        if self.dns:
            self.dns.close()
        self.net.close()

    def running(self):
        return [host for host in self.all if host.supervisor is not None]

    def others(self, *hosts):
        return [host for host in self.running() if host not in hosts]

    def wait(self, condition, deadline_s, what):
        return wait_until(condition, deadline_s * self.ctx.patience, what)

    def master(self, among=None):
        """The master's host, once it is one of these (all that run) and they agree on it."""
        def agreed():
            hosts = among or self.running()
            named = {host.status()["master"] for host in hosts}
            place = len(named) == 1 and None not in named and hosts[0].node_address(named.pop())
            return next((host for host in hosts if host.address == place), None)
        return self.wait(agreed, 20, "a master that the hosts agree on")

    def move_master(self, host):
        def moved():
            return self.master() is host or host.command("switchover", "--to", host.own_node()).returncode == 0
        self.wait(moved, 20, "the master to move to host %d" % host.number)

    def wait_all_up(self, deadline_s=20):
        """A new voter is shown before every host has seen its change commit. Until then a host refuses the next."""
        def is_settled(host):
            status = host.are_all_up()
            return status and not status.get("change")
        self.wait(lambda: all(map(is_settled, self.running())), deadline_s, "all nodes up, on every host")

    def set_round_trip(self, ms):
        """Between any two hosts; once. Clients are half as far from each."""
        try:
            for host in self.all:
                self.net.delay(host.number, ms // 4, self.ctx.directory)
        except network.Unavailable as e:
            raise Skip(str(e))

    def set_distance(self, host, round_trip_ms):
        """From the other hosts and the clients; once."""
        try:
            self.net.delay(host.number, round_trip_ms // 2, self.ctx.directory)
        except network.Unavailable as e:
            raise Skip(str(e))

    def isolate(self, host):
        self.net.cut([host.number], [other.number for other in self.all if other is not host])
