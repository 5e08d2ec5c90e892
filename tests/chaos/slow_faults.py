"""The faults that leave a part slow or new instead of dead. They run in the breaker's thread. See schedule.py.

A fault of a disk or a link belongs to a place, so it outlasts restarts and changes of the master.
"""
import collections
import glob
import os
import random
import re
import time

import newcomers
from breaker import NoTarget, Skipped
from host_breaker import HostBreaker
from support.network import Unavailable

# Long delays of the quorum would leave too few writes for the other faults.
SYNC_DELAYS_MS = {"replica": (10, 30, 100, 300), "replicas": (10, 30), "master": (10, 30)}
STALL_MS = 1_000_000
LOW_SPACE_BYTES = 64 << 20  # the default of store.low_space_bytes
ONE_SEGMENT_FREE = LOW_SPACE_BYTES + (5 << 18)  # The log can grow by a segment, but not by a large row.
FREE_BYTES = {"replica": (ONE_SEGMENT_FREE, LOW_SPACE_BYTES // 2), "replicas": (ONE_SEGMENT_FREE,)}
RATES_KBIT = {"replica": (200, 500, 1000), "master": (1000, 4000)}
IMPORT_KBIT = 20000  # At this rate a large row takes a second, as a real import does on a fast link.


class SlowFaults:
    """disks: a DiskFaults. guest: see newcomers.py. write_large(): starts a write of a large row."""

    def __init__(self, breaker, disks, guest, write_large):
        self.breaker, self.disks, self.guest, self.write_large = breaker, disks, guest, write_large
        self.dice = random.Random("slow faults' details %s" % breaker.seed)
        self.delays, self.free_bytes, self.rates = [], [], []  # in force: (place, value)
        self.met = collections.Counter()  # shows that the faults had an effect

    def has_narrow_link(self):
        return any(kbit < IMPORT_KBIT for _, kbit in list(self.rates))

    def directories(self, target):
        """Of the nodes. "replica" may be the read-only one, or one that is down."""
        (master, _), = self.breaker.find("master")
        paths = glob.glob(os.path.join(os.path.realpath(self.breaker.c.ctx.directory), "*", "node*"))
        found = sorted(path for path in paths if re.fullmatch(r"node\d+", os.path.basename(path))
                       and (os.path.basename(path) == master) == (target == "master"))
        if not found:
            raise NoTarget("no directory of a %s at the moment" % target)
        return [self.dice.choice(found)] if target == "replica" else found

    def impose(self, in_force, apply, places, value, seconds):
        """Adds to a list of faults for that time, and calls apply() after each change."""
        def lift():
            for place in places:
                in_force.remove((place, value))
            apply()
        in_force.extend((place, value) for place in places)
        try:
            apply()
        except Exception:
            lift()
            raise
        self.breaker.later(seconds, lift)

    # Where faults overlap, the worst one counts: a dictionary keeps the last value of a key.

    def apply_delays(self):
        self.met["slow syncs"] += self.disks.hits("sync")
        self.disks.switch_places("sync", {place: "delay %d" % ms for place, ms in sorted(self.delays)})

    def apply_free_bytes(self):
        self.disks.switch_places("space", {place: "free %d" % n for place, n in sorted(self.free_bytes, reverse=True)})

    def apply_rates(self):
        net, wanted = self.breaker.hosts.net, dict(sorted(self.rates, reverse=True))
        for number in {*net.rates, *wanted}:
            if net.rates.get(number) != wanted.get(number):
                net.narrow(number, wanted.get(number))

    def limit_links(self, numbers, kbit, seconds):
        try:
            self.impose(self.rates, self.apply_rates, numbers, kbit, seconds)
        except (Unavailable, FileNotFoundError) as e:
            raise Skipped("needs tc and its tbf: %s" % e)

    # -- faults

    def slow_disk(self, fault):
        return self.delay_syncs(fault, self.dice.choice(SYNC_DELAYS_MS[fault.target]))

    def stalled_disk(self, fault):
        return self.delay_syncs(fault, STALL_MS)

    def delay_syncs(self, fault, ms):
        places = self.directories(fault.target)
        self.impose(self.delays, self.apply_delays, places, ms, fault.seconds)
        return "%s, %d ms" % (names(places), ms)

    def little_space(self, fault):
        """The nodes only read this free space from statvfs(). The fault "disk" makes writes fail too."""
        free = self.dice.choice(FREE_BYTES[fault.target])
        places = self.directories(fault.target)
        if fault.target == "replicas" and isinstance(self.breaker, HostBreaker):
            master, _ = self.breaker.find_host("master")
            self.limit_links([host.number for host in self.breaker.hosts.others(master)], IMPORT_KBIT, fault.seconds)
        self.impose(self.free_bytes, self.apply_free_bytes, places, free, fault.seconds)
        self.write_large()
        return "%s, %d bytes free" % (names(places), free)

    def narrow_link(self, fault):
        kbit = self.dice.choice(RATES_KBIT[fault.target])
        host, _ = self.breaker.find_host(fault.target)
        self.limit_links([host.number], kbit, fault.seconds)
        return "host %d, %d kbit/s" % (host.number, kbit)

    def join(self, fault):
        if self.guest.is_visiting:
            raise Skipped("the last guest has not left")
        self.breaker.step(self.guest.visit(self.breaker, time.monotonic() + fault.seconds, self.met))
        return "%s:%d" % self.guest.address

    def rebuild(self, fault):
        name = self.breaker.wipe(fault)
        self.breaker.step(newcomers.make_master(self.breaker, name, time.monotonic() + fault.seconds, self.met))
        return name


def names(places):
    return " ".join(map(os.path.basename, places))
