"""Measures a node's memory, and runs a cluster under a memory limit."""
import contextlib
import os
import threading
import uuid

from support.cluster import kill_tagged, wait_until

MIB = 1 << 20


def anonymous_bytes(pid):
    with open("/proc/%d/status" % pid) as f:
        return next(int(line.split()[1]) << 10 for line in f if line.startswith("RssAnon:"))


@contextlib.contextmanager
def stays_below(c, bytes_max):
    """Samples the master's anonymous memory. A sanitizer keeps freed blocks, so there the master must only survive."""
    pid, samples, done = c.pid(c.master()), [0], threading.Event()

    def sample():
        while not done.wait(0.01):
            samples.append(anonymous_bytes(pid))

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert c.pid(c.master()) == pid
    c.ctx.note("peak %d MiB" % (max(samples) // MIB))
    assert c.ctx.sanitizer or max(samples) < bytes_max


def own_cgroup():
    """The directory of this process's memory cgroup, and the name of the file with its limit."""
    with open("/proc/self/cgroup") as f:
        paths = dict(line.rstrip("\n").split(":", 2)[1:] for line in f)
    if "memory" in paths:
        return "/sys/fs/cgroup/memory" + paths["memory"], "memory.limit_in_bytes"
    return "/sys/fs/cgroup" + paths.get("", ""), "memory.max"


@contextlib.contextmanager
def capped_cluster(ctx, limit_bytes, **options):
    """A started cluster in a new child of this process's cgroup."""
    parent, limit_file = own_cgroup()
    cgroup = os.path.join(parent, "grizzly-test-" + uuid.uuid4().hex)
    with contextlib.ExitStack() as cleanup:
        try:
            os.mkdir(cgroup)
            cleanup.callback(wait_until, lambda: os.rmdir(cgroup) is None, 30, "the cgroup to be empty")
            with open(os.path.join(cgroup, limit_file), "r+") as f:
                f.write(str(limit_bytes))
        except OSError as e:
            ctx.skip("cannot create a cgroup with a memory limit: %s" % e)
        cleanup.callback(kill_tagged, ctx.directory)
        c = ctx.cluster(**options)
        wrapper = os.path.join(ctx.directory, "in-cgroup")
        with open(wrapper, "w") as f:
            f.write("#!/bin/sh\necho $$ > '%s/cgroup.procs' && exec '%s' \"$@\"\n" % (cgroup, c.supervisor_bin))
        os.chmod(wrapper, 0o755)
        c.supervisor_bin = wrapper
        yield c.start()
        c.stop()
