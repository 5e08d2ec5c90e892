"""The generated test of tests/generated, with fixed seeds. Its run.py takes other seeds, and repeats a finding."""
import collections

from generated.application import LAYOUTS
from generated.coverage import PAIRS, REFUSED
from generated.fetches import COMPARED, Fetches
from generated.moves import HELD, WRITTEN, MoveRound
from generated.rounds import Rounds, draw_application
from generated.sites import Sites
from generated.tally import ADOPTED, EXPLAINED, FEED_ROUNDS, OFF_LIST, ONLINE_BUILDS
from support.harness import scenario
from support.releases import last_release


@scenario(start=False, timeout_s=600, long=True, tsan=True)
def all_features_agree_with_sqlite(ctx):
    rounds, scripts = Rounds(Sites(ctx), shrunk_max=1, explained_max=1), []
    for seed in range(len(LAYOUTS) * (1 if ctx.sanitizer else 2)):
        application = draw_application(seed)
        application.cases //= ctx.slow
        scripts += rounds.run(seed, application)
    ctx.note(rounds.tally.summary())
    assert not scripts, "\n\n".join(["repeat a round with tests/generated/run.py --seed N", *scripts])
    assert rounds.counts["statements with rows or changes"] > rounds.counts["statements"] / 2
    assert 0 < rounds.counts[OFF_LIST] < rounds.counts[EXPLAINED] / 2
    assert rounds.counts[ADOPTED] > 0 and (ctx.sanitizer or rounds.counts[FEED_ROUNDS] > 0)
    assert ctx.sanitizer or rounds.counts[ONLINE_BUILDS] > 0  # A sanitizer's rounds are too short to be sure of one.
    assert ctx.sanitizer or len(set(rounds.tally.coverage.missing()) - REFUSED) < len(PAIRS) / 10


@scenario(start=False, timeout_s=300, long=True)
def writes_during_moves_agree_with_sqlite(ctx):
    counts = collections.Counter()
    reports = MoveRound(ctx, 2, counts, writes_in_move=100).run(moves=3)
    ctx.note("%d writes" % counts[WRITTEN])
    assert not reports, "\n\n".join(["see tests/generated/run.py --moves", *reports])
    assert counts[HELD] > 100 and counts["writes: import of ids"] > 0


@scenario(start=False, timeout_s=1200, long=True, full_only="it only adds rounds with large tables")
def federated_reads_fetch_about_as_much_as_in_the_last_release(ctx):
    fetches = Fetches(ctx, last_release(ctx))
    reports = [report for seed in range(12 // ctx.slow) for report in fetches.run(seed)]
    ctx.note("%d statements" % fetches.counts[COMPARED])
    assert not reports, "\n\n".join(["repeat a round with tests/generated/run.py --beside REVISION --seed N", *reports])
    assert fetches.counts[COMPARED] > 100
