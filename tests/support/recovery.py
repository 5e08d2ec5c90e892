"""Makes a cluster on one host lose committed writes, as when only a replica that was cut off survives."""
import contextlib
import os
import shutil

# For shutil.copytree(). A snapshot of a disk keeps the inodes, so the nodes do not take it for a copy.
AS_A_SNAPSHOT = shutil.ignore_patterns("run", "directory.id")


@contextlib.contextmanager
def lost_writes(c):
    """The cluster is stopped afterwards, and has only node2 as it was before the block. c has two replicas."""
    survivor, copy = os.path.join(c.data_dir, "node2"), c.data_dir + ".survivor"
    c.wait_converged()
    c.stop(code=None)
    shutil.copytree(survivor, copy)
    c.start()
    yield
    c.stop(code=None)
    for node in "node1", "node2", "node3":
        shutil.rmtree(os.path.join(c.data_dir, node))
    os.rename(copy, survivor)


def recover(c):
    """Returns the command's output. The cluster may not be ready yet."""
    done = c.command("recover", "--accept-loss")
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
