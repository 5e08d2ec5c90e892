#!/usr/bin/env python3
"""Sends seeded interleavings of transactions to Grizzly, and prints a short script for each kind of result that the
reference of their kind cannot give. The exit code is 1 after such a finding in a result or a stored row, and 3 if the
findings concern only who waits."""
import argparse
import contextlib
import os
import sys
import tempfile

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from interleavings import grizzly, shop_servers  # noqa: E402
from interleavings.rounds import POSTGRESQL, lockstep_rounds, reference_rounds, shop_rounds  # noqa: E402
from interleavings.shop import DEFAULT, KINDS, PATHS  # noqa: E402
from runner.execution import memory_parent  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.cluster import Skip, remove_directory  # noqa: E402
from support.group import Group  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402

EXIT_OTHER_RESULT, EXIT_OTHER_WAIT = 1, 3


def open_rounds(ctx, options):
    if options.lockstep:
        c = ctx.cluster(replicas=0, settings=grizzly.SETTINGS).start()
        return lockstep_rounds(c, POSTGRESQL if options.reference else PATHS[options.kind])
    group = Group(ctx, 2 if options.group else 1, settings=shop_servers.SETTINGS)
    if options.reference:
        return reference_rounds(group[1], options.kind)
    return contextlib.nullcontext(shop_rounds(list(group.clusters.values()), options.kind))


def run(ctx, options):
    with open_rounds(ctx, options) as rounds:
        for seed in (first + i for first in options.seed for i in range(options.count)):
            try:
                for script in rounds.run(seed, options.shrink, options.listed):
                    print(script + "\n", flush=True)
            except BaseException:
                print("%s\nstopped at seed %d" % (rounds.summary(), seed))
                raise
        print(rounds.summary())
        if rounds.findings_in_results():
            return EXIT_OTHER_RESULT
        return EXIT_OTHER_WAIT if rounds.findings() else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, nargs="+", default=[1], help="the first seed, or several (1)")
    parser.add_argument("--count", type=int, default=1, help="the number of interleavings from each of those on (1)")
    parser.add_argument("--shrink", type=int, default=2, help="the findings of each kind to shrink and print (2)")
    parser.add_argument("--listed", action="store_true", help="print scripts for the listed differences too")
    parser.add_argument("--kind", choices=KINDS, default=DEFAULT, help="of the transactions (default)")
    site = parser.add_mutually_exclusive_group()
    site.add_argument("--group", action="store_true", help="use a group of two partitions")
    site.add_argument("--lockstep", action="store_true",
                      help="compare each step and each wait with PostgreSQL at READ COMMITTED, on other programs")
    parser.add_argument("--reference", action="store_true",
                        help="check the test itself: a SQLite file or PostgreSQL takes Grizzly's place")
    options = parser.parse_args()
    use_sqlite_of(options.build_dir)
    tempfile.tempdir = memory_parent()
    build_dir = os.path.abspath(options.build_dir)
    ctx = Context(build_dir, os.path.dirname(sys.path[0]), tempfile.mkdtemp(prefix="grizzly-interleavings-"),
                  build_sanitizer(build_dir))
    try:
        return run(ctx, options)
    except Skip as reason:
        return "cannot run: %s" % reason
    finally:
        crash = ctx.find_crash()
        remove_directory(ctx.directory)
        assert not crash, crash


if __name__ == "__main__":
    sys.exit(main())
