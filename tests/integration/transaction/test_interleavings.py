"""The test of tests/interleavings, with fixed seeds. Its run.py takes other seeds, and repeats a finding."""
from interleavings.differences import ANOTHER_OUTCOME
from interleavings.grizzly import PARALLEL, READ_COMMITTED, SETTINGS
from interleavings.history import DEADLOCK
from interleavings.rounds import POSTGRESQL, open_rounds
from support.harness import scenario


def compare(c, subject, count, shrunk_max=1):
    with open_rounds(c, subject) as rounds:
        return rounds, [script for seed in range(count) for script in rounds.run(seed, shrunk_max)]


@scenario(replicas=0, settings=SETTINGS, timeout_s=180)
def read_committed_has_the_outcomes_of_postgresql(c):
    rounds, scripts = compare(c, READ_COMMITTED, 200)
    assert not scripts, "\n\n".join(["repeat one with tests/interleavings/run.py --seed N", *scripts, rounds.summary()])
    counts = rounds.counts
    c.ctx.note("%(identical)d of %(interleavings)d are identical, with %(waits)d waits" % counts)
    assert counts["waits"] > counts["interleavings"] / 4 and counts[DEADLOCK] > 0
    assert counts["identical"] > counts["interleavings"] * 0.85, "the listed differences have excused too much"


@scenario(replicas=0, timeout_s=120, full_only="it checks only the test itself")
def postgresql_does_not_differ_from_itself(c):
    rounds, _ = compare(c, POSTGRESQL, 300)
    assert rounds.counts["identical"] == rounds.counts["interleavings"], rounds.summary()


@scenario(replicas=0, settings=SETTINGS, timeout_s=120, long=True, full_only="it checks only the test itself")
def no_listed_difference_excuses_the_path_parallel(c):
    rounds, _ = compare(c, PARALLEL, 200, shrunk_max=0)
    assert {name.removesuffix(ANOTHER_OUTCOME) for name in rounds.findings()} >= {
        "read: waits, but in PostgreSQL: succeeds", "write: waits, but in PostgreSQL: succeeds",
        "FOR UPDATE: waits, but in PostgreSQL: succeeds", "write: succeeds, but in PostgreSQL: waits"}
