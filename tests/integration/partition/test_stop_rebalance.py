"""STOP REBALANCE beside the handover of a move, which changes the catalog too."""
import threading

from support.harness import scenario
from support.held_moves import DESCRIBE, FINISH, INTAKE, HeldGroup
from support.releases import start_build


class LateCommit:
    """Takes the group's place in a relay. It holds the commit of a handover."""

    def __init__(self):
        self.has_rows, self.is_held, self.may_pass = False, threading.Event(), threading.Event()

    def stage_of(self, step):
        self.has_rows |= step.kind == INTAKE
        return "commit" if self.has_rows and step.kind == FINISH else None

    def hold(self, stage, is_reply, message):
        if stage is not None:
            self.is_held.set()
            self.may_pass.wait()


class Greetings:
    """Takes the group's place in a relay, and counts the greetings."""
    count = 0

    def stage_of(self, step):
        self.count += step.kind == DESCRIBE and step.op == 0

    def hold(self, stage, is_reply, message):
        pass


@scenario(start=False)
def it_waits_for_a_handover_that_its_partition_has_yet_to_commit(ctx):
    first = start_build(ctx, ctx.build_dir, replicas=0)
    first.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id);"
             "INSERT INTO t SELECT value FROM generate_series(1, 200)")
    g = HeldGroup(ctx, first, start_build(ctx, ctx.build_dir, first, replicas=0))
    commit, greetings = LateCommit(), Greetings()
    g.relays[g[1]].group, g.relays[g[2]].group = greetings, commit
    try:
        g.ok("REBALANCE PARTITIONS")
        first.wait(commit.is_held.is_set, 30, "the commit of the handover")
        greetings.count = 0
        g.begin("STOP REBALANCE", at=2)
        first.wait(lambda: greetings.count >= 6 or g.statement.done(), 30, "six attempts", interval_s=0.01)
    finally:
        commit.may_pass.set()
    g.statement.result().must()
    assert greetings.count >= 6
    assert g.query("SELECT count(*), sum(id) FROM t", at=2).rows == [[200, 20100]]
