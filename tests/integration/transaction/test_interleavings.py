"""The test of tests/interleavings, with fixed seeds. Its run.py takes other seeds, and repeats a finding."""
from interleavings.grizzly import SETTINGS
from interleavings.rounds import POSTGRESQL, open_rounds
from support.harness import scenario


def compare(c, subject, count, shrunk_max=1):
    with open_rounds(c, subject) as rounds:
        return rounds, [script for seed in range(count) for script in rounds.run(seed, shrunk_max)]


@scenario(replicas=0, timeout_s=120, full_only="it checks only the test itself")
def postgresql_does_not_differ_from_itself(c):
    rounds, _ = compare(c, POSTGRESQL, 300)
    assert rounds.counts["identical"] == rounds.counts["interleavings"], rounds.summary()


@scenario(replicas=0, settings=SETTINGS, timeout_s=120, full_only="it checks only the test itself")
def no_listed_difference_excuses_the_path_parallel(c):
    rounds, _ = compare(c, "/parallel/", 200, shrunk_max=0)
    assert set(rounds.findings()) >= {
        "read: waits, but in PostgreSQL: succeeds", "write: waits, but in PostgreSQL: succeeds",
        "FOR UPDATE: waits, but in PostgreSQL: succeeds", "write: succeeds, but in PostgreSQL: waits"}
