#!/usr/bin/env python3
"""Runs generated statements on real clusters and in plain SQLite, and prints a short script for each difference.

Both use the SQLite of the build. The exit code is 1 after a finding.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import os
import sys
import tempfile

sys.path[0] = TESTS_DIR = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from generated.application import DISTRIBUTED_LAYOUTS, LAYOUTS, MIGRATION_LAYOUTS  # noqa: E402
from generated.drawing import Drawing, DistributedDrawing  # noqa: E402
from generated.fetches import Fetches  # noqa: E402
from generated.moves import MOVES, MOVES_IN_ROUND, WRITTEN, MoveRound  # noqa: E402
from generated.rounds import Rounds, draw_application  # noqa: E402
from generated.sites import Sites  # noqa: E402
from generated.tally import DISTRIBUTED  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.cluster import remove_directory  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402
from support.releases import release  # noqa: E402

SEEDS_OF_JOB = 100000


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


def run_job(build_dir, options, job):
    """Runs one process's share of the rounds on its own clusters."""
    layouts, drawing = MIGRATION_LAYOUTS if options.migrations else LAYOUTS, Drawing
    seeds = range(options.seed + job, options.seed + options.rounds, options.jobs)
    with new_context(build_dir) as ctx:
        rounds = Rounds(Sites(ctx), options.shrink)
        if options.distributed:
            layouts, drawing = DISTRIBUTED_LAYOUTS, DistributedDrawing
            seeds = itertools.takewhile(lambda _: rounds.counts[DISTRIBUTED] * options.jobs < options.distributed,
                                        itertools.count(options.seed + job * SEEDS_OF_JOB))
        for seed in seeds:
            try:
                for script in rounds.run(seed, draw_application(seed, layouts, options.statistics), drawing):
                    print(script + "\n", flush=True)
            except BaseException:
                print("%s\nstopped in the round of seed %d" % (rounds.tally.summary(), seed), flush=True)
                raise
            if options.distributed:
                print("job %d, seed %d: %s" % (job, seed, rounds.tally.headline()), file=sys.stderr, flush=True)
    return rounds.tally


def run(build_dir, options):
    with concurrent.futures.ProcessPoolExecutor(options.jobs) as pool:
        tally, *others = pool.map(functools.partial(run_job, build_dir, options), range(options.jobs))
    for other in others:
        tally.add(other)
    if options.pairs:
        print("\n".join("%8d %s + %s" % (count, *pair) for pair, count in tally.coverage.pairs().items()))
    print(tally.summary())
    return 1 if tally.seeds_of_findings else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=1, help="of the first round (1)")
    parser.add_argument("--rounds", type=int, default=1, help="each has one schema and about 600 statements (1)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--distributed", type=int, metavar="COUNT",
                      help="draw statements with remote or partitioned tables, until so many have been compared")
    mode.add_argument("--migrations", action="store_true", help="run only the rounds in which the schema changes")
    mode.add_argument("--moves", type=int, metavar="COUNT",
                      help="write to a group during so many moves instead; with at least 250 writes for each")
    mode.add_argument("--beside", metavar="REVISION",
                      help="compare the rows and requests of federated reads with those of that commit instead")
    parser.add_argument("--statistics", action="store_true",
                        help="give every round statistics, unless its schema changes; otherwise a third have them")
    parser.add_argument("--jobs", type=int, default=1, help="processes that run rounds, each on its own clusters (1)")
    parser.add_argument("--shrink", type=int, default=2, help="the findings of each kind to shrink and print (2)")
    parser.add_argument("--pairs", action="store_true", help="print the count of each pair of choices")
    options = parser.parse_args()
    use_sqlite_of(options.build_dir)
    build_dir = os.path.abspath(options.build_dir)
    if options.moves:
        return write_during_moves(build_dir, options)
    if options.beside:
        with new_context(build_dir) as ctx:
            return compare_fetches(ctx, options)
    return run(build_dir, options)


if __name__ == "__main__":
    sys.exit(main())
