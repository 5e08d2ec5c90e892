"""Has some nodes of a chaos run use the programs of another release, as during an upgrade."""
import os
import pathlib
import random
import shlex

from support import releases

LAUNCHER = """#!/bin/sh
case " $* " in
%s) exec %s "$@" ;;
*) exec %s "$@" ;;
esac
"""


def choose_nodes(seed, voters):
    dice = random.Random("other release %s" % seed)
    return sorted(dice.sample(voters, dice.randint(1, len(voters) - 1)))


def programs_of(ctx, release):
    """release: a directory of programs, a commit, or "last"."""
    if os.path.isdir(release):
        return release
    return releases.release(ctx, None if release == "last" else release)


def install_for_host(host, release):
    host.supervisor_bin = os.path.join(programs_of(host.ctx, release), "grizzly-supervisor")


def install_for_nodes(c, release, nodes):
    """The supervisor is this tree's. The programs beside it are scripts that choose by the node's id."""
    place, other = pathlib.Path(c.ctx.directory, "bin"), programs_of(c.ctx, release)
    releases.take(c.ctx.build_dir, place, ["grizzly-supervisor"])
    c.supervisor_bin = str(place / "grizzly-supervisor")
    pattern = " | ".join('*" --id %s "*' % node for node in nodes)
    for name in "grizzly-master", "grizzly-replica":
        old, new = (shlex.quote(os.path.join(directory, name)) for directory in (other, c.ctx.build_dir))
        (place / name).write_text(LAUNCHER % (pattern, old, new))
        (place / name).chmod(0o755)
