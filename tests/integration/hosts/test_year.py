"""An operator's year on the hosts of docs/start/production.md. tests/README.md describes it."""
import os
import random

from support import releases
from support.harness import scenario
from support.year_application import Application
from support.year_checks import check_status, check_step
from support.year_mistakes import KINDS, mend
from support.year_site import Site
from support.year_steps import MISTAKES, add_dashboard_token, harden_firewall, rotate_first_token, upgrade

SEEDS = os.environ.get("GRIZZLY_YEAR_SEEDS", os.environ.get("GRIZZLY_TESTS_SEED", "1")).split()
MISTAKE_SHARE = 0.8
NEGLECTED_SHARE = 0.7  # Most mistakes hit one host, where no install.sh mends the earlier ones.
MENDED_SHARE = 0.1  # of the kinds of mistake, after each step
FULL_ONLY = "it combines steps that other scenarios test one by one"


def draw_year(rng):
    """Returns [(step, mistake)]. Every step follows the upgrade. Those before it have no mistake, because they would
    judge the last release's `status`."""
    routine = [step for step in MISTAKES if step is not upgrade]
    plan = [(step, None) for step in rng.sample(routine, rng.randrange(3))]
    later = routine + [add_dashboard_token, harden_firewall] * 2  # Their mistakes outlast most steps.
    for step in [upgrade] + rng.sample(later, len(later)):
        is_forgetful = MISTAKES[step] and rng.random() < MISTAKE_SHARE
        plan.append((step, rng.choice(MISTAKES[step]) if is_forgetful else None))
    return plan


def follow(ctx, plan, rng):
    site, history = Site(ctx), []
    site.go_to_production(releases.last_release(ctx) if upgrade in dict(plan) else ctx.build_dir)
    check_status(site)
    neglected, most_mistakes = rng.choice(site.hosts.all), 0
    try:
        with Application(site) as site.application:
            for step, mistake in plan:
                host = neglected if rng.random() < NEGLECTED_SHARE else rng.choice(site.hosts.all)
                history.append("%s on %s: %s" % (step.__name__, host.name, mistake or "no mistake"))
                step(site, host, mistake)
                history[-1] += "; not mended: %s" % [(m.kind, m.host.name) for m in site.mistakes]
                most_mistakes = max(most_mistakes, len(site.mistakes))
                check_step(site, rng)
                mend(site, *(kind for kind in KINDS if rng.random() < MENDED_SHARE))
            history.append("the end of the year")
            mend(site, *KINDS)
            check_step(site, rng)
    except Exception as error:
        error.add_note("The steps so far:\n    " + "\n    ".join(history))
        raise
    ctx.note("%d steps, %d mistakes, at most %d at once, %d writes" % (
        len(plan), sum(bool(mistake) for _, mistake in plan), most_mistakes, site.application.write_count))


@scenario(start=False, timeout_s=500, long=True, full_only=FULL_ONLY, cases={seed: (int(seed),) for seed in SEEDS})
def passes_with_seed(ctx, seed):
    rng = random.Random(seed)
    follow(ctx, draw_year(rng), rng)


@scenario(start=False, timeout_s=120, long=True, full_only=FULL_ONLY, cases={
    "%s_%s" % (step.__name__, mistake): (step, mistake) for step in MISTAKES for mistake in MISTAKES[step]})
def mistake_in(ctx, step, mistake):
    follow(ctx, [(step, mistake)], random.Random(int(SEEDS[0])))


@scenario(start=False, timeout_s=120, long=True, full_only=FULL_ONLY)
def an_upgraded_supervisor_still_knows_its_token_file(ctx):
    follow(ctx, [(upgrade, None), (rotate_first_token, "token_file_skipped")], random.Random(1))
