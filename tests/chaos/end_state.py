"""Examines the state at the end of a run, which may have late threads or a cluster that has not recovered."""
import time

import evidence
from findings import DEADLINE_CODES, MISSED_DEADLINE
from support.client import QueryFailed

UNAVAILABLE = DEADLINE_CODES | {"OVERLOADED", "REMOTE_ERROR"}
# The harness multiplies these by 3, or by 9 under ASan. A run that has failed does not wait as long again.
RECOVERY_S, AFTER_FINDING_S = 20, 3


def recovery_s(findings):
    return AFTER_FINDING_S if findings.found else RECOVERY_S


def join(threads, seconds, findings):
    """Returns whether all threads have ended in time."""
    give_up = time.monotonic() + seconds
    for thread in threads:
        thread.join(max(0, give_up - time.monotonic()))
    late = [thread.name for thread in threads if thread.is_alive()]
    if late:
        findings.add(MISSED_DEADLINE, "waited %g s for these threads to end: %s" % (seconds, ", ".join(late)))
    return not late


def final_rows(c, what, queries, findings):
    """The rows of each query, or None. One request reads them, because a write in flight could commit between two."""
    def read():
        # Without a master, the long request would only wait.
        c.client(timeout_s=3).query("SELECT 1", timeout_ms=2000 * c.ctx.slow).must()
        response = c.client(timeout_s=120).query(statements=[{"sql": sql} for sql in queries], timeout_ms=120000)
        if response.code in UNAVAILABLE:
            raise QueryFailed(response)
        return response

    with findings.during("the final rows of " + what):
        response = c.wait(read, 0 if findings.lacks_final_rows else recovery_s(findings), "a response")
        tables = [result["rows"] for result in response.must()["results"]]
        for sql, rows in zip(queries, tables):
            evidence.append_json(c.ctx, evidence.FINAL_ROWS, sql=sql, rows=rows)
        return tables
    findings.not_run.append("the checks that need the final rows of " + what)
    findings.lacks_final_rows = True
    return None


def check_follower(follower, c, deadline_s, findings):
    """Reports a wrong event, and compares the copy with the cluster. c is None if the rows may still change."""
    if c is not None and follower.failure is None:
        with findings.checking("the feed's copy"):
            follower.finish(c.client(timeout_s=120), deadline_s)
    follower.is_stopping = True
    if follower.failure is not None:
        findings.add_error("the feed's events", follower.failure, is_check=True)
