"""Disks and clocks that fail: faults.c compiled and preloaded into the processes of a cluster, and its switches."""
import errno
import fcntl
import os
import time

from support.cluster import wait_until
from support.harness import build_preloaded

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "faults.c")
PROBING = {"heartbeat": {"probe_ms": 200}}


class Faults:
    """Use prepare() before the cluster starts; then hang(), fail(), … switch a fault on, off() switches it off."""

    def __init__(self, ctx):
        self.ctx = ctx
        self.directory = os.path.join(ctx.directory, "faults")
        self.locks = {}
        os.makedirs(self.directory)
        self.library = self.build()

    def build(self):
        if self.ctx.sanitizer:
            self.ctx.skip("a preloaded library and a sanitizer's runtime both want to be first in a process")
        library = os.path.join(os.path.dirname(self.ctx.directory), "faults.so")  # one for all scenarios of a run
        if not os.path.exists(library):
            build_preloaded(SOURCE, library)
        return library

    def prepare(self, cluster):
        """Has the cluster's processes, the supervisor's too, run with the library."""
        plain = cluster.environment

        def environment():
            e = plain()
            e["LD_PRELOAD"] = ":".join(filter(None, (self.library, e.get("LD_PRELOAD"))))
            e["GRIZZLY_FAULTS"] = self.directory
            e["ASAN_OPTIONS"] += ":verify_asan_link_order=0"
            return e
        cluster.environment = environment
        return cluster

    def switch(self, name, what, place):
        self.switch_places(name, {place: what})

    def switch_places(self, name, what_by_place):
        path = os.path.join(self.directory, name)
        with open(path + ".hits", "w"):
            pass
        f = open(path + ".new", "w")
        f.writelines("%s\n%s\n" % (what, place) for place, what in what_by_place.items())
        f.flush()
        fcntl.flock(f, fcntl.LOCK_EX)
        os.rename(path + ".new", path)
        self.off_lock(name)
        self.locks[name] = f

    def off_lock(self, name):
        f = self.locks.pop(name, None)
        if f is not None:
            f.close()

    def hang(self, name, place):
        self.switch(name, "hang", place)

    def fail(self, name, place, number=errno.EIO):
        self.switch(name, "errno %d" % number, place)

    def space(self, place, free_bytes):
        self.switch("space", "free %d" % free_bytes, place)

    def wall(self, seconds):
        self.switch("wall", "offset %d" % seconds, "-")

    def stop_clock(self) -> None:
        """Returns when the clock of leases has stopped. It never goes back."""
        self.switch("boot", "stop %d" % (time.clock_gettime(time.CLOCK_BOOTTIME) + 1.5), "-")
        self.wait_hit("boot")

    def busy(self) -> None:
        self.switch("busy", "on", "-")

    def swallow_acks(self, port):
        self.switch("acks", "swallow", "%d" % port)

    def stick(self, thread, pid):
        self.switch("stick", "thread " + thread, "%d" % pid)

    def off(self, name):
        try:
            os.unlink(os.path.join(self.directory, name))
        except FileNotFoundError:
            pass
        self.off_lock(name)

    def hits(self, name):
        try:
            return os.path.getsize(os.path.join(self.directory, name + ".hits"))
        except FileNotFoundError:
            return 0

    def wait_hit(self, name, count=1):
        return wait_until(lambda: self.hits(name) >= count, 20, "the fault \"%s\" to be met" % name)


class DiskFaults(Faults):
    """Only "sync" and "space". No other call is replaced, so the nodes keep their speed, and a sanitizer its checks."""

    def build(self):
        library, exports = os.path.join(self.directory, "disk.so"), os.path.join(self.directory, "exports")
        with open(exports, "w") as f:
            f.write("{ global: fsync; fdatasync; statvfs; fstatvfs; local: *; };")
        build_preloaded(SOURCE, library, "-O0", "-Wl,--version-script=" + exports)
        return library


def start(ctx, replicas=2, settings=None, kind=Faults):
    """A cluster whose master is node1, and its faults."""
    faults = kind(ctx)
    c = faults.prepare(ctx.cluster(replicas=replicas, settings=settings or PROBING))
    c.start()
    if c.master() != "node1":
        assert c.command("switchover", "--to", "node1").returncode == 0
        c.wait_all_up()
    return c, faults


def place(c, node):
    return os.path.join(os.path.realpath(c.data_dir), node)
