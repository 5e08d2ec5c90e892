"""A private network of test hosts on this machine: a network namespace for each, joined by a bridge.

The thread that creates a Network moves into the bridge's namespace and is the clients' machine from then on, as are the
threads and processes that it starts. No route leads out. The namespaces have no names: they vanish with their last
process, however a test ends. Needs root, iproute2 and nftables. Hosts share files, process numbers and clocks.
"""
import contextlib
import ctypes
import os
import shutil
import socket
import subprocess
import threading
import time

CLONE_NEWNET = 0x40000000
CLONE_NEWUTS = 0x04000000
CLIENTS = 100  # the number in the clients' address
LIBC = ctypes.CDLL(None, use_errno=True)


class Unavailable(Exception):
    """This machine cannot make test hosts."""


def address(host, ipv6=False):
    return ("fd77::%d" if ipv6 else "10.77.0.%d") % host


def interface_address(host, ipv6):
    return address(host, ipv6) + ("/64 nodad" if ipv6 else "/24")


def call(function, *arguments):
    if function(*arguments) != 0:
        raise OSError(ctypes.get_errno(), function.__name__)


def own_namespace(kind="net"):
    return os.open("/proc/thread-self/ns/" + kind, os.O_RDONLY)


def feed(command, lines):
    done = subprocess.run(command, input="\n".join(lines) + "\n", capture_output=True, text=True, check=False)
    assert done.returncode == 0, "%s: %s" % (lines, done.stderr)


def ip(*lines):
    feed(["ip", "-batch", "-"], lines)


def nft(*lines):
    feed(["nft", "-f", "-"], lines)


def limit_rate(device, kbit):
    """Of what the device sends. None ends the limit."""
    words = ["delete", "dev", device, "root"] if kbit is None else [
        "replace", "dev", device, "root", "tbf", "rate", "%dkbit" % kbit, "burst", "8kb", "latency", "50ms"]
    done = subprocess.run(["tc", "qdisc", *words], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Unavailable("this kernel cannot slow a link down: " + done.stderr.strip())


@contextlib.contextmanager
def host_name(name):
    """Processes that this thread starts meanwhile see this host name."""
    before = own_namespace("uts")
    try:
        call(LIBC.unshare, CLONE_NEWUTS)
        socket.sethostname(name)
        yield
    finally:
        call(LIBC.setns, before, CLONE_NEWUTS)
        os.close(before)


class Network:
    """With ipv6, the hosts have no IPv4 address except 127.0.0.1."""

    def __init__(self, ipv6=False):
        if os.geteuid() != 0:
            raise Unavailable("test hosts need root")
        if not (shutil.which("ip") and shutil.which("nft")):
            raise Unavailable("test hosts need iproute2 and nftables")
        self.outside = own_namespace()
        try:
            call(LIBC.unshare, CLONE_NEWNET)
        except OSError as e:
            os.close(self.outside)
            raise Unavailable("test hosts need root: %s" % e)
        self.ipv6 = ipv6
        self.namespaces = {}
        self.lock = threading.Lock()  # One thread may enter a host while another boots it.
        self.rates = {}  # host: the kilobits a second of its narrow link
        self.bridges = {}  # host: where its cable ends, if not at the hub
        self.delays = []  # processes
        self.firewalls = {}  # host: its commands for nft
        ip("link set lo up", "link add hub address 02:00:00:00:01:00 type bridge",
           "address add %s dev hub" % interface_address(CLIENTS, ipv6), "link set hub up")
        nft("add table bridge faults", "add chain bridge faults lost { type filter hook forward priority 0; }")

    def close(self):
        """The creating thread returns to the machine's own network."""
        for process in self.delays:
            process.kill()
            process.wait()
        call(LIBC.setns, self.outside, CLONE_NEWNET)
        for fd in [self.outside, *self.namespaces.values()]:
            os.close(fd)

    @contextlib.contextmanager
    def inside(self, host):
        """Sockets and processes that this thread makes meanwhile are on that host."""
        before = own_namespace()
        try:
            with self.lock:
                if host in self.namespaces:
                    call(LIBC.setns, self.namespaces[host], CLONE_NEWNET)
                else:
                    call(LIBC.unshare, CLONE_NEWNET)
                    self.namespaces[host] = own_namespace()
            yield
        finally:
            call(LIBC.setns, before, CLONE_NEWNET)
            os.close(before)

    def plug(self, host, place=None):
        """Boots the host's network: it knows no earlier connection. place: the number in its address, if not its own.
        The hardware address follows that number, so that no neighbour has an outdated one in its cache."""
        place = place or host
        if host in self.namespaces:
            ip("link delete port%d" % host)
            with self.lock:
                os.close(self.namespaces.pop(host))
        hub = own_namespace()
        with self.inside(host):
            ip("link add eth0 address 02:00:00:00:00:%02x type veth peer name port%d netns /proc/%d/fd/%d" % (
                place, host, os.getpid(), hub),
               "address add %s dev eth0" % interface_address(place, self.ipv6), "link set eth0 up", "link set lo up")
        os.close(hub)
        ip("link set port%d master %s up" % (host, self.bridges.get(host, "hub")))
        if host in self.rates:
            self.narrow(host, self.rates[host])
        if host in self.firewalls:
            with self.inside(host):
                nft(*self.firewalls[host])

    def delay(self, host, ms, directory):
        """From now on the host's link takes ms each way. Needs no netem: the packets pass through wirefilter. Its
        processes end when this one does, for they read a pipe from it."""
        if not (shutil.which("vde_switch") and shutil.which("wirefilter") and os.path.exists("/dev/net/tun")):
            raise Unavailable("a delay between test hosts needs vde-switch, vde-wirefilter and /dev/net/tun")
        near, far, bridge, switch = ("%s%d" % (name, host) for name in ("near", "far", "bridge", "vde"))

        def start(tap, *command):
            self.delays.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                                stderr=subprocess.DEVNULL, cwd=directory))
            while "LOWER_UP" not in subprocess.check_output(["ip", "link", "show", tap], text=True):
                assert self.delays[-1].poll() is None, "%s has ended" % command[0]
                time.sleep(0.01)
        ip("link add %s up type bridge" % bridge, "tuntap add %s mode tap" % near, "tuntap add %s mode tap" % far,
           "link set %s master %s up" % (near, bridge), "link set %s master hub up" % far)
        start(near, "vde_switch", "--hub", "--tap", near, "--sock", os.path.join(directory, switch))
        start(far, "wirefilter", "-v", "%s:tap://%s" % (os.path.join(directory, switch), far), "-d", str(ms))
        self.bridges[host] = bridge
        ip("link set port%d master %s" % (host, bridge))

    def throttle(self, host, kbit):
        """The host sends no more than so many kilobits a second."""
        with self.inside(host):
            limit_rate("eth0", kbit)

    def narrow(self, host, kbit):
        """As throttle(), but both ways, and also after the host's next boot. None ends that."""
        limit_rate("port%d" % host, kbit)
        self.throttle(host, kbit)
        if kbit is None:
            del self.rates[host]
        else:
            self.rates[host] = kbit

    def close_ports(self, host, ports, verdict="drop", peer=None, outgoing=False, established=False):
        """The host's firewall stops new connections from the other hosts to these ports, also after its next boot.
        The clients still get through. A port may be a range such as "8081-8411". verdict: of nftables, such as
        "reject". peer: the number in the address of the only host that is affected. outgoing: the rule is for the
        host's connections to those ports of the others instead. established: existing connections stop too."""
        hook, way, side = ("output", "oifname", "daddr") if outgoing else ("input", "iifname", "saddr")
        others = address(peer, self.ipv6) if peer else "!= " + address(CLIENTS, self.ipv6)
        commands = ["add table inet firewall",
                    "add chain inet firewall %s { type filter hook %s priority 0; }" % (hook, hook),
                    "add rule inet firewall %s %s eth0 %s %s %s tcp dport { %s } %s %s" % (
                        hook, way, "ip6" if self.ipv6 else "ip", side, others, ", ".join(map(str, ports)),
                        "" if established else "tcp flags & (syn | ack) == syn", verdict)]
        self.firewalls.setdefault(host, []).extend(commands)
        with self.inside(host):
            nft(*commands)

    def open_ports(self, host):
        """Undoes every close_ports() of the host."""
        if self.firewalls.pop(host, None):
            with self.inside(host):
                nft("delete table inet firewall")

    @staticmethod
    def unplug(host):
        ip("link set port%d nomaster" % host)

    @staticmethod
    def cut(senders, receivers, one_way=False, port=None):
        """Packets between these hosts are lost; with a port only those sent to it. Clients still reach every host."""
        ways = [(senders, receivers)] + ([] if one_way else [(receivers, senders)])
        only = "tcp dport %d" % port if port else ""
        nft(*("add rule bridge faults lost ip saddr %s ip daddr %s %s drop" % (address(a), address(b), only)
              for sources, targets in ways for a in sources for b in targets))

    @staticmethod
    def lose_large_packets(senders, receivers):
        """As behind a tunnel with a smaller MTU."""
        nft(*("add rule bridge faults lost ip saddr %s ip daddr %s meta length > 1400 drop" % (address(a), address(b))
              for a in senders for b in receivers))

    @staticmethod
    def lose_packets(one_in):
        """Drops packets at random, also those from and to the clients."""
        drop = "meta l4proto tcp numgen random mod %d 0 drop" % one_in
        nft("add rule bridge faults lost " + drop,
            *("add chain bridge faults %s { type filter hook %s priority 0; %s; }" % (hook, hook, drop)
              for hook in ("input", "output")))

    @staticmethod
    def heal():
        nft("flush table bridge faults")
