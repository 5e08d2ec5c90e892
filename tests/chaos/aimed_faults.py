"""The faults of invariants.py. Each begins while the holders have their locks, and raises an exception if it has not
happened. `probe` is a write that only the cluster c stores. `stage` has the holders and their rivals; a fault may
release the holders early."""
import contextlib

from support.cluster import ClusterError, MissedDeadline
from support.lock_replays import open_transactions

COMMIT_TIMEOUT_MS = 500
LEASE_MS = 1500  # A switchover first waits 1 s for the holders.
RIVALS_AFTER_FAILOVER_S, RIVALS_AFTER_TIMEOUT_S, RIVALS_AFTER_EXPIRY_S = 0.5, 0.4, 0.2
TABLES = "CREATE TABLE probe(id INTEGER PRIMARY KEY, n)"
PARTITIONING = "ALTER TABLE probe PARTITION BY (id)"
PROBE = "INSERT INTO probe VALUES (%d, 0) ON CONFLICT DO UPDATE SET n = n + 1"


def settings(slow):
    """The time limits are short, but the supervisor does not replace a stopped replica. With the default
    depth of the pipeline, only two commits would reach the log during a stall."""
    return {"commit_timeout_ms": COMMIT_TIMEOUT_MS * slow, "commit_pipeline_depth": 64,
            "heartbeat": {"misses": 100, "stall_ms": 60000},
            "query": {"stream_idle_ms": LEASE_MS * slow, "turn_ms": 1000 * slow}}


@contextlib.contextmanager
def stopped(c, pids):
    with contextlib.ExitStack() as thaws:
        for pid in pids:
            thaws.callback(c.thaw, pid)
            c.freeze_pid(pid)
        yield


def await_next_master(c, term, stage):
    """A write could wait for ever, because a holder at another partition's router keeps its key locks and its lease."""
    c.wait(lambda: (status := c.status())["master"] and status["term"] > term and c.query("SELECT 1").ok, 20,
           "a new master")
    stage.await_rivals(RIVALS_AFTER_FAILOVER_S)


def none(c, probe, stage):
    """The rivals have already had their time."""


def kill(c, probe, stage):
    status = c.status()
    c.kill(status["master"])
    await_next_master(c, status["term"], stage)


def switchover(c, probe, stage):
    term = c.status()["term"]
    done = c.command("switchover", "--to", c.replicas()[0])
    if done.returncode != 0:
        raise MissedDeadline("the switchover has not happened: " + done.stderr)
    await_next_master(c, term, stage)


def stall(c, probe, stage):
    """The holders commit without a quorum. Their time limits end shortly after that of the probe. A holder of the
    write lock may be cut off by a stopped replica instead, and the probe then never reaches the log."""
    with stopped(c, [c.pid(node) for node in c.replicas()]):
        stage.release()
        response = c.query(probe, timeout_ms=6 * c.config["commit_timeout_ms"])
        if response.code not in ("NO_QUORUM", "TIMEOUT"):
            raise ClusterError("a write without replicas has not reached its time limit: " + response.text)
        stage.await_rivals(RIVALS_AFTER_TIMEOUT_S)


def pause(c, probe, stage):
    """A round may have no open transaction: its only holder may hold after a plain BEGIN, which Python sends later."""
    with stopped(c, stage.holder_pids):
        transactions = set(open_transactions(c))
        c.wait(lambda: transactions.isdisjoint(open_transactions(c)), 20, "the leases to end", interval_s=0.05)
        stage.await_rivals(RIVALS_AFTER_EXPIRY_S)
