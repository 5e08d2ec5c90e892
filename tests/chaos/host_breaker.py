"""Carries out a schedule on a cluster over test hosts: cuts, power, and the faults of processes. See breaker.py."""
import threading

from breaker import Breaker, NoTarget, processes
from findings import CRASH

ACK_PORT_SPREAD = 200


class HostBreaker(Breaker):
    """Kills, stops and switchovers of nodes are the Breaker's. A target means the host of that node otherwise."""

    def __init__(self, hosts, faults, seed, findings):
        super().__init__(hosts[1], faults, seed, False, findings)
        self.hosts = hosts
        self.cuts = []  # in force: arguments of Network.cut()
        self.held = set()  # the hosts whose supervisor an undo action will start

    def watch_supervisor(self):
        for host in self.hosts.running():
            if host.supervisor.poll() is None:
                continue
            if self.slow_faults.guest.may_give_up(host) and host.supervisor.returncode > 0:
                self.log.append("         host %d has given up joining" % host.number)
                host.supervisor = None
            else:
                self.findings.add(CRASH, "the supervisor of host %d ended by itself with %s" % (
                    host.number, host.supervisor.returncode))
                host.start_supervisor()

    def cluster_processes(self):
        return processes(self.c.ctx.directory)

    def find_host(self, target):
        """A host whose supervisor runs, and its node."""
        (name, _), = self.find(target)
        for host in self.hosts.running():
            if name in processes(host.data_dir):
                return host, name
        raise NoTarget("%s has no supervisor at the moment" % name)

    def cut_for(self, seconds, *arguments):
        def heal():
            self.cuts.remove(arguments)
            self.hosts.net.heal()
            for rest in self.cuts:
                self.hosts.net.cut(*rest)
        self.cuts.append(arguments)
        self.hosts.net.cut(*arguments)
        self.later(seconds, heal)
        return arguments

    def hold(self, host, seconds, start):
        def release():
            self.held.remove(host)
            start()
        self.held.add(host)
        self.later(seconds, release)

    def sides(self, fault):
        host, name = self.find_host(fault.target)
        return [host.number], [other.number for other in self.hosts if other is not host], name

    # -- faults

    def isolate(self, fault):
        one, rest, _ = self.sides(fault)
        return self.cut_for(fault.seconds, one, rest)

    def split(self, fault):
        one, rest, _ = self.sides(fault)
        members = [host.number for host in self.c.ctx.clusters if host.number in rest]
        return self.cut_for(fault.seconds, one, [self.dice.choice(members)])

    def mute(self, fault):
        one, rest, _ = self.sides(fault)
        return self.cut_for(fault.seconds, one, rest, True)

    def deafen(self, fault):
        one, rest, _ = self.sides(fault)
        return self.cut_for(fault.seconds, rest, one, True)

    def acks(self, fault):
        one, rest, name = self.sides(fault)
        return self.cut_for(fault.seconds, rest, one, True, self.c.node_port(name) + ACK_PORT_SPREAD)

    def power(self, fault):
        victims = self.hosts.running() if fault.target == "all" else [self.find_host(fault.target)[0]]
        for host in victims:
            host.power_off()
            self.hold(host, fault.seconds * self.dice.uniform(0.5, 1), host.power_on)
        return [host.number for host in victims]

    def pause(self, fault):
        host, _ = self.find_host(fault.target)
        self.freeze([pid for pid, _ in processes(host.data_dir).values()], fault.seconds)
        return host.number

    def orphan(self, fault):
        host, _ = self.find_host(fault.target)
        host.kill("supervisor")
        self.hold(host, fault.seconds, host.start_supervisor)
        return host.number

    def switchover(self, fault):
        (name, _), = self.find("replica")
        host = self.dice.choice(self.c.ctx.clusters)
        threading.Thread(target=self.command_switchover, args=(host, name), daemon=True).start()
        return "to %s, asked of host %d" % (name, host.number)
