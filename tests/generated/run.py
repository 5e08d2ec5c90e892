#!/usr/bin/env python3
"""Runs generated statements on real clusters and in plain SQLite, and prints a short script for each difference.

Both use the SQLite of the build. The exit code is 1 after a finding.
"""
import argparse
import collections
import contextlib
import itertools
import os
import sys
import tempfile

sys.path[0] = TESTS_DIR = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from generated.application import FEDERATED_LAYOUTS, LAYOUTS, MIGRATION_LAYOUTS  # noqa: E402
from generated.drawing import Drawing, FederatedDrawing  # noqa: E402
from generated.fetches import Fetches  # noqa: E402
from generated.moves import MOVES, MOVES_IN_ROUND, WRITTEN, MoveRound  # noqa: E402
from generated.rounds import FEDERATED, Rounds, draw_application  # noqa: E402
from generated.sites import Sites  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.cluster import remove_directory  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402
from support.releases import release  # noqa: E402


@contextlib.contextmanager
def new_context(build_dir):
    ctx = Context(build_dir, os.path.dirname(TESTS_DIR), tempfile.mkdtemp(prefix="grizzly-generated-"),
                  build_sanitizer(build_dir))
    try:
        yield ctx
    finally:
        crash = ctx.find_crash()
        remove_directory(ctx.directory)
        for c in ctx.clusters:
            c.close()
        assert not crash, crash


def compare_fetches(ctx, options):
    fetches, losses = Fetches(ctx, release(ctx, options.beside)), 0
    for seed in range(options.seed, options.seed + options.rounds):
        for report in fetches.run(seed):
            print(report + "\n", flush=True)
            losses += 1
    print("\n".join("%8d %s" % (count, name) for name, count in [*fetches.counts.items(), ("losses", losses)]))
    return 1 if losses else 0


def write_during_moves(build_dir, options):
    """Each round has its own context, which frees the ports and files of its clusters."""
    counts, findings = collections.Counter(), 0
    for seed, done in enumerate(range(0, options.moves, MOVES_IN_ROUND), options.seed):
        with new_context(build_dir) as ctx:
            for report in MoveRound(ctx, seed, counts).run(min(MOVES_IN_ROUND, options.moves - done)):
                print(report + "\n", flush=True)
                findings += 1
        print("seed %d: %d moves and %d writes so far" % (seed, counts[MOVES], counts[WRITTEN]), file=sys.stderr)
    print("\n".join("%8d %s" % (count, name) for name, count in [*sorted(counts.items()), ("findings", findings)]))
    return 1 if findings else 0


def run(ctx, options):
    rounds = Rounds(Sites(ctx), options.shrink)
    layouts, drawing, seeds = LAYOUTS, Drawing, range(options.seed, options.seed + options.rounds)
    if options.migrations:
        layouts = MIGRATION_LAYOUTS
    if options.federated:
        layouts, drawing = FEDERATED_LAYOUTS, FederatedDrawing
        seeds = itertools.takewhile(lambda _: rounds.counts[FEDERATED] < options.federated,
                                    itertools.count(options.seed))
    for seed in seeds:
        try:
            for script in rounds.run(seed, draw_application(seed, layouts, options.statistics), drawing):
                print(script + "\n", flush=True)
        except BaseException:
            print("%s\nstopped in the round of seed %d" % (rounds.summary(), seed))
            raise
    if options.pairs:
        print("\n".join("%8d %s + %s" % (count, *pair) for pair, count in rounds.coverage.pairs().items()))
    print(rounds.summary())
    return 1 if rounds.seeds_of_findings else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=1, help="of the first round (1)")
    parser.add_argument("--rounds", type=int, default=1, help="each has one schema and about 600 statements (1)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--federated", type=int, metavar="COUNT",
                      help="draw statements with remote tables, and run rounds until so many have been compared")
    mode.add_argument("--migrations", action="store_true", help="run only the rounds in which the schema changes")
    mode.add_argument("--moves", type=int, metavar="COUNT",
                      help="write to a group during so many moves instead; with at least 250 writes for each")
    mode.add_argument("--beside", metavar="REVISION",
                      help="compare the rows and requests of federated reads with those of that commit instead")
    parser.add_argument("--statistics", action="store_true",
                        help="give every round statistics, unless its schema changes; otherwise a third have them")
    parser.add_argument("--shrink", type=int, default=2, help="the findings of each kind to shrink and print (2)")
    parser.add_argument("--pairs", action="store_true", help="print the count of each pair of choices")
    options = parser.parse_args()
    use_sqlite_of(options.build_dir)
    build_dir = os.path.abspath(options.build_dir)
    if options.moves:
        return write_during_moves(build_dir, options)
    with new_context(build_dir) as ctx:
        return compare_fetches(ctx, options) if options.beside else run(ctx, options)


if __name__ == "__main__":
    sys.exit(main())
