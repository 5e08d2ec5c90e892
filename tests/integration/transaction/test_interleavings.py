"""The test of tests/interleavings, with fixed seeds. Its run.py takes other seeds, and repeats a finding."""
from interleavings import shop_servers
from interleavings.differences import ANOTHER_OUTCOME
from interleavings.grizzly import SETTINGS
from interleavings.history import DEADLOCK
from interleavings.rounds import POSTGRESQL, lockstep_rounds, reference_rounds, shop_rounds
from interleavings.shop import KINDS, PARALLEL, PATHS, READ_COMMITTED
from support.group import Group
from support.harness import scenario

EACH_KIND = {kind.replace("-", "_"): (kind,) for kind in KINDS}


def expect_no_finding(rounds, count, options):
    scripts = [script for seed in range(count) for script in rounds.run(seed)]
    assert not scripts, "\n\n".join(["repeat one with tests/interleavings/run.py %s --seed N" % options, *scripts,
                                     rounds.summary()])
    assert rounds.counts["waits"] > count / 4 or "--reference" in options
    return rounds.counts


@scenario(replicas=0, settings=shop_servers.SETTINGS, timeout_s=180, cases=EACH_KIND)
def a_kind_gives_only_results_of_its_reference(c, kind):
    expect_no_finding(shop_rounds([c], kind), 60, "--kind " + kind)


@scenario(start=False, timeout_s=180, cases=EACH_KIND)
def a_kind_gives_only_results_of_its_reference_in_a_group(ctx, kind):
    group = Group(ctx, settings=shop_servers.SETTINGS)
    expect_no_finding(shop_rounds(list(group.clusters.values()), kind), 30, "--group --kind " + kind)


@scenario(replicas=0, timeout_s=180, cases=EACH_KIND, full_only="it checks only the test itself")
def the_judge_accepts_the_reference(c, kind):
    with reference_rounds(c, kind) as rounds:
        expect_no_finding(rounds, 1000, "--reference --kind " + kind)


@scenario(replicas=0, settings=SETTINGS, timeout_s=180)
def read_committed_has_the_outcomes_of_postgresql(c):
    with lockstep_rounds(c, PATHS[READ_COMMITTED]) as rounds:
        counts = expect_no_finding(rounds, 200, "--lockstep --kind read-committed")
    c.ctx.note("%(identical)d of %(interleavings)d are identical, with %(waits)d waits" % counts)
    assert counts[DEADLOCK] > 0
    assert counts["identical"] > counts["interleavings"] * 0.85, "the listed differences have excused too much"


@scenario(replicas=0, timeout_s=120, full_only="it checks only the test itself")
def postgresql_does_not_differ_from_itself(c):
    with lockstep_rounds(c, POSTGRESQL) as rounds:
        counts = expect_no_finding(rounds, 300, "--lockstep --reference")
    assert counts["identical"] == counts["interleavings"], rounds.summary()


@scenario(replicas=0, settings=SETTINGS, timeout_s=120, long=True, full_only="it checks only the test itself")
def no_listed_difference_excuses_the_path_parallel(c):
    with lockstep_rounds(c, PATHS[PARALLEL]) as rounds:
        assert not [script for seed in range(200) for script in rounds.run(seed, shrunk_max=0)]
    assert {name.removesuffix(ANOTHER_OUTCOME) for name in rounds.findings()} >= {
        "read: waits, but in PostgreSQL: succeeds", "write: waits, but in PostgreSQL: succeeds",
        "FOR UPDATE: waits, but in PostgreSQL: succeeds"}
