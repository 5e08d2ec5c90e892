"""A commit that times out with an unknown outcome keeps its locks, until it is visible or the master ends."""
import signal

from support.claims import PATIENT, at_once, begin, claim_metric, parallel, waiting
from support.cluster import alive
from support.harness import scenario
from support.hrana import HranaError, open_stream

HEARTBEAT = {"misses": 100, "interval_ms": 1000, "stall_ms": 600000}
STALLING = {"replicas": 2, "settings": {"query": PATIENT, "commit_timeout_ms": 60000, "heartbeat": HEARTBEAT}}
SCHEMA = """
CREATE TABLE IF NOT EXISTS event(id INTEGER PRIMARY KEY, seats); CREATE TABLE IF NOT EXISTS ticket(event, name UNIQUE);
DELETE FROM ticket; REPLACE INTO event VALUES (1, 1), (2, 1); INSERT INTO ticket VALUES (2, 'old')
"""
LOCK = "SELECT seats FROM event WHERE id = %d FOR UPDATE"
SELL = "INSERT INTO ticket VALUES (1, 'new')"
SOLD = "SELECT count(*) FROM ticket WHERE event = 1"


def time_out(c, s, sql):
    """Stalls the quorum while the statement commits. Returns the stopped processes."""
    c.wait_all_up()
    pids = [c.freeze(replica) for replica in c.replicas()]
    s.headers = {"Grizzly-Timeout-Ms": "300"}
    try:
        s.run(sql)
    except HranaError as error:
        assert error.outcome == "unknown", error
        return pids
    raise AssertionError("it has committed without a quorum")


def thaw(c, pids):
    for pid in pids:
        c.thaw(pid)


@scenario(tsan=True, **STALLING)
def the_next_holder_of_a_lock_sees_a_commit_that_has_timed_out(c):
    for path, opening, last, sqls, rows in [
        ("/read-committed", ["BEGIN", LOCK % 1, SELL], "COMMIT", [LOCK % 1, SOLD], [(1,)]),
        ("/parallel", ["BEGIN", LOCK % 1, SELL], "COMMIT", [LOCK % 1, SOLD], [(1,)]),
        ("", ["BEGIN IMMEDIATE", SELL], "COMMIT", [LOCK % 1, SOLD], [(1,)]),
        ("", [], "UPDATE event SET seats = 0", [LOCK % 1], [(0,)]),
        ("/read-committed", ["BEGIN", "DELETE FROM ticket"], "COMMIT",
         ["INSERT OR IGNORE INTO ticket VALUES (2, 'old') RETURNING name"], [("old",)]),
    ]:
        c.ok(SCHEMA)
        pids = time_out(c, open_stream(c, prefix=path + "/v2").run(*opening), last)
        s = begin(c)
        result = waiting(c, s.rows, sqls[0])
        thaw(c, pids)
        assert [result.result(), *map(s.rows, sqls[1:])][-1] == rows, opening
        s.run("COMMIT")
    assert claim_metric(c, "bytes") == 0


@scenario(**STALLING)
def a_write_that_was_only_counted_delays_the_first_lock(c):
    c.ok(SCHEMA)
    pids = time_out(c, open_stream(c), "UPDATE event SET seats = 0")
    result = waiting(c, begin(c).rows, LOCK % 1)
    thaw(c, pids)
    assert result.result() == [(0,)]


@scenario(**STALLING)
def such_a_commit_delays_no_serializable_reader(c):
    for path in "", "/parallel":  # The first write is only counted.
        c.ok(SCHEMA)
        pids = time_out(c, open_stream(c, prefix=path + "/v2"), "UPDATE event SET seats = 0")
        reader = parallel(c).run("BEGIN")
        assert at_once(c, reader.value, "SELECT max(seats) FROM event") == 1
        reader.run("ROLLBACK")
        thaw(c, pids)


@scenario(**STALLING)
def such_a_commit_delays_no_other_row_and_ends_with_its_master(c):
    c.ok(SCHEMA)
    reader, master = begin(c, LOCK % 2), c.master()
    pids = time_out(c, begin(c, LOCK % 1, SELL), "COMMIT")
    assert at_once(c, reader.rows, SOLD) == [(0,)]
    at_once(c, reader.run, "ROLLBACK", "BEGIN", LOCK % 2, "ROLLBACK")
    pid = c.signal(master, signal.SIGTERM)
    c.wait(lambda: not alive(pid), 30, "the master to stop")
    thaw(c, pids)
    c.wait(lambda: c.query("SELECT 1").ok, 30, "the next master")
    assert at_once(c, begin(c).rows, LOCK % 1) == [(1,)]
