"""A group's claims end with their transactions, and losing them costs at most a conflict."""
import os

from support.claims import claim_metric, parallel
from support.group_claims import ADD, READ, TOTAL, in_background, only_waiter, start, wait_until_released, waiting
from support.harness import scenario
from support.hrana import HranaError, fails
from support.metrics import metrics


def partition_metric(c, name):
    return sum(metrics(c)["grizzly_partition_" + name].values())


def start_without_claims(ctx):
    os.environ["GRIZZLY_TEST_DROP_CLAIMS"] = "100"
    try:
        return start(ctx)
    finally:
        del os.environ["GRIZZLY_TEST_DROP_CLAIMS"]


@scenario(start=False)
def a_cancel_or_a_time_limit_ends_a_wait_in_another_partition(ctx):
    g, (near, _, far, _) = start(ctx)
    holder = parallel(g[1]).run("BEGIN", ADD % far)
    read = waiting(g, parallel(g[1]).run, "BEGIN", ADD % near, READ % far)
    g.ok("CANCEL QUERY '%s'" % only_waiter(g)["id"], at=2)
    assert read.exception().code == "CANCELLED"
    hasty = parallel(g[1]).run("BEGIN", READ % near)
    hasty.headers["Grizzly-Timeout-Ms"] = "300"
    assert in_background(hasty.run, READ % far).exception().code == "TIMEOUT"

    read = waiting(g, parallel(g[2]).run, "BEGIN", READ % far, ADD % near, "COMMIT")
    g.ok("CANCEL QUERY '%s'" % only_waiter(g)["blocked_by"], at=2)
    read.result()
    assert isinstance(in_background(holder.run, "COMMIT").exception(), HranaError)
    assert g.query(TOTAL).value == 1
    wait_until_released(g)


@scenario(start=False)
def an_idle_holder_is_passed_and_cannot_commit(ctx):
    g, (near, _, far, _) = start(ctx, turn_ms=100)
    for write in (lambda: g.ok(ADD % near + ";" + ADD % far), lambda: parallel(g[1]).run("BEGIN", ADD % far, "COMMIT")):
        holder = parallel(g[1]).run("BEGIN", READ % far)
        write()
        with fails("SQLITE_BUSY"):
            holder.run(ADD % near, "COMMIT")
    assert g.query(TOTAL).value == 3
    wait_until_released(g)


@scenario(start=False, timeout_s=120)
def claims_end_with_their_router_and_return_after_a_failover(ctx):
    g, (near, _, far, other) = start(ctx, replicas=2)
    holder = parallel(g[1]).run("BEGIN", READ % far, ADD % near)
    g[2].kill(g[2].master())
    holder.run(READ % other)
    write = waiting(g, lambda: g.ok(ADD % far, at=2))
    g[1].kill(g[1].master())
    write.result()
    g[1].wait_all_up()
    assert g.query(TOTAL).value == 1

    parallel(g[1]).run("BEGIN", READ % far)
    write = waiting(g, lambda: g.ok(ADD % far, at=2))
    frozen = [g[1].freeze_pid(pid) for pid in (g[1].supervisor.pid, g[1].pid(g[1].master()))]
    write.result()
    for pid in frozen:
        g[1].thaw(pid)
    assert claim_metric(g[2], "bytes") == 0


@scenario(start=False)
def without_any_claim_no_outdated_read_commits(ctx):
    g, (near, other, far, _) = start_without_claims(ctx)
    both = ADD % near + ";" + ADD % far
    for first, second in ((READ % near, READ % far), (READ % far, ADD % other), (TOTAL, ADD % other),
                          (READ % near, TOTAL), (TOTAL, "INSERT INTO ordinary(item) VALUES (1)")):
        s = parallel(g[2]).run("BEGIN", first)
        g.ok(both)
        with fails("SQLITE_BUSY"):
            s.run(second, "COMMIT")

    s = parallel(g[1]).run("BEGIN")
    with fails("SQLITE_CONSTRAINT"):
        s.run("UPDATE item SET n = nullif(n, 5)")
    g.ok(both)
    with fails("SQLITE_BUSY"):
        s.run(ADD % other, "COMMIT")
    assert g.query(TOTAL).value == 12


@scenario(start=False)
def without_any_claim_a_reader_waits_for_a_prepared_write(ctx):
    g, (near, _, far, other) = start_without_claims(ctx)
    frozen = [g[1].freeze_pid(pid) for pid in (g[1].supervisor.pid, g[1].pid("node1"))]
    write = in_background(lambda: g.ok(ADD % near + ";" + ADD % far, at=2, request_id="once"))
    g[2].wait(lambda: partition_metric(g[2], "prepared"), 20, "partition 2 to prepare")
    hasty = parallel(g[2]).run("BEGIN", READ % other)
    hasty.headers["Grizzly-Timeout-Ms"] = "200"
    assert in_background(hasty.run, READ % far).exception().code == "TIMEOUT"
    read = in_background(parallel(g[2]).run("BEGIN").value, READ % far)
    for pid in frozen:
        g[1].thaw(pid)
    write.exception()  # The router may have given up meanwhile, so either outcome is possible.
    assert read.result() == g.query(READ % near).value
