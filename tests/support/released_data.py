"""Unpacks and starts the data that earlier releases have written, from the archives in tests/integration/released.

The tokens and keys in them are made up. The ports are part of the data, so each scenario runs in a private network.
"""
import pathlib
import subprocess

from support import network
from support.group import Group
from support.s3_mock import S3Mock

ARCHIVES = pathlib.Path(__file__).parent.parent / "integration" / "released"


def unpack(ctx, name, *options):
    subprocess.run(["tar", "--no-same-owner", "-xf", ARCHIVES / (name + ".tar.xz"), *options],
                   cwd=ctx.directory, check=True)
    return pathlib.Path(ctx.directory)


def enter(ctx, name):
    try:
        network.Network()
    except network.Unavailable as e:
        ctx.skip(str(e))
    top = unpack(ctx, name)
    if (top / "bucket").exists():
        S3Mock(port=19599, directory=str(top / "bucket"))
    return top


def cluster_in(ctx, directory, port=19480, replicas=2):
    """Keeps the directory's own cluster.json."""
    settings = (directory / "cluster.json").read_text()
    c = ctx.cluster(replicas=replicas, data_dir=str(directory), port=port)
    (directory / "cluster.json").write_text(settings)
    return c


def start_group(ctx, directory, second_port):
    second = cluster_in(ctx, directory / "partition2", second_port, 0)
    second.start_supervisor()
    first = cluster_in(ctx, directory, 19500, 0).start()
    second.wait_ready()
    return first, second


def group_in(ctx, directory):
    """Starts the two partitions, and returns them as a Group."""
    first, second = start_group(ctx, directory, 19510)
    g = Group(ctx, 1, first=first)
    g.clusters[2] = second
    first.wait(lambda: [p["state"] for p in g.show()] == ["up", "up"], 30, "both partitions")
    return g
