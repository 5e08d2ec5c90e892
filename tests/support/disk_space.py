"""Gives a node a small file system, and fills it."""
import os
import shutil
import subprocess

STORE = {"store": {"segment_size_bytes": 1 << 20, "checkpoint_bytes": 4 << 20, "keep_bytes": 4 << 20,
                   "low_space_bytes": 0}}  # no mark: the disk fills to its last byte


def small_disk(ctx, c, node, size_mb):
    """Mounts a small file system where the node keeps its data; removed with the scenario's directory."""
    return mount_volume(ctx, os.path.join(c.data_dir, node), size_mb)


def mount_volume(ctx, place, size_mb):
    if os.geteuid() != 0:
        ctx.skip("needs root to mount a small tmpfs")
    os.makedirs(place, exist_ok=True)
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%dm,mode=0700" % size_mb, "grizzly-test", place],
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        ctx.skip("mount: " + done.stderr.strip())
    return place


def btrfs_disk(ctx, c, size_mb):
    """Puts the data directory on a btrfs of its own. The loop device goes when it is unmounted."""
    if os.geteuid() != 0 or not shutil.which("mkfs.btrfs"):
        ctx.skip("needs root and btrfs-progs")
    image = os.path.join(ctx.directory, "btrfs.img")
    with open(image, "wb") as f:
        f.truncate(size_mb << 20)
    subprocess.run(["mkfs.btrfs", "-q", "-m", "single", image], capture_output=True, check=True)
    done = subprocess.run(["mount", "-o", "loop", image, c.data_dir], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        ctx.skip("mount: " + done.stderr.strip())
    os.unlink(image)
    os.chmod(c.data_dir, 0o700)
    c.write_config()


def fill(place):
    path = os.path.join(place, "ballast")
    with open(path, "wb") as f:
        try:
            while True:
                f.write(b"\0" * 65536)
                f.flush()
        except OSError:
            pass
    return path
