"""Requests that may wait for the claims of transactions at /parallel/."""
import concurrent.futures

from support.hrana import open_stream
from support.metrics import metrics

PATIENT = {"turn_ms": 300000, "timeout_ms": 300000, "stream_idle_ms": 300000, "auto_analyze": False}
GUESSED_USES = 8


def parallel(c, node=None, token=None):
    return open_stream(c, node, "/parallel/v2", token)


def read_committed(c, node=None, token=None):
    return open_stream(c, node, "/read-committed/v2", token)


def begin(c, *sqls):
    return read_committed(c).run("BEGIN", *sqls)


def claim_metric(c, name):
    return int(sum(metrics(c)["grizzly_claim_" + name].values()))


def attempt(c, action, *arguments):
    """Returns a future once the action has ended, or waits for claims."""
    before = claim_metric(c, "waits_total")
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(action, *arguments)
    pool.shutdown(wait=False)
    c.wait(lambda: concurrent.futures.wait([future], 0.01).done or claim_metric(c, "waits_total") > before, 30,
           "a response or a wait", interval_s=0.001)
    return future


def waiting(c, action, *arguments):
    future = attempt(c, action, *arguments)
    assert not future.done(), ("it has not waited", arguments, future.result())
    return future


def at_once(c, action, *arguments):
    before = claim_metric(c, "waits_total")
    future = attempt(c, action, *arguments)
    assert claim_metric(c, "waits_total") == before, ("it has waited", arguments)
    return future.result()


def outlast_a_timeout(c, table):
    """Returns when a write of the table's column n has passed a claim, as all earlier waiters for one have then."""
    holder, before = parallel(c).run("BEGIN", "UPDATE %s SET n = n" % table), claim_metric(c, "timeouts_total")
    c.ok("UPDATE %s SET n = n + 1" % table)
    assert claim_metric(c, "timeouts_total") > before
    holder.run("ROLLBACK")


def teach(c, *sqls):
    """Runs and undoes a transaction until the master no longer guesses its intents. None of its reads is the last."""
    s = parallel(c)
    for _ in range(GUESSED_USES):
        s.run("BEGIN", *sqls, "SELECT 1", "ROLLBACK")
