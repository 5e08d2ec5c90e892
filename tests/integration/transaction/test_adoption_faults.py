"""A fault during a private run or the commit of its pages loses nothing, and a retry applies the write once."""
import concurrent.futures
import http.client
import os
import pathlib

from support import hrana
from support.client import QueryFailed
from support.compared_writers import KEY_HEADER, PARALLEL, assert_intact
from support.damage import flip_bit
from support.disk_space import STORE, fill, small_disk
from support.group_claims import in_background
from support.harness import scenario
from support.long_writes import has_outcomes, new_cluster, outcomes, table_waiters
from support.metrics import metrics
from support.statements import ENDLESS

ROWS = 200
SCHEMA = """CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, n, pad); CREATE TABLE other(pad);
            CREATE TABLE delay(steps); INSERT INTO delay VALUES (1)"""
# The last row takes forever if delay.steps is -1.
INSERT = ENDLESS + """INSERT INTO t(n, pad)
    SELECT iif(value < {0}, 1, (SELECT count(*) FROM (SELECT 1 FROM c LIMIT (SELECT steps FROM delay)))),
           hex(zeroblob(%d / 2))
    FROM generate_series(1, {0})""".format(ROWS)
PATIENT_SUPERVISOR = {"heartbeat": {"interval_ms": 250, "misses": 100, "stall_ms": 100000}}
FAILURES = (OSError, http.client.HTTPException, QueryFailed, hrana.HranaError)


def start(ctx, replicas=2, **settings):
    c = new_cluster(ctx, replicas=replicas, **PATIENT_SUPERVISOR, **settings).start()
    c.ok(SCHEMA)
    return c


def succeeds(future):
    try:
        future.result()
    except FAILURES:
        return False
    return True


# ---- Each of these prepares the write, and returns a function that commits it with the idempotency key.

def by_query(c, key, row_bytes=10000):
    return lambda: c.ok(INSERT % row_bytes, request_id=key)


def by_hrana(c, key, row_bytes=10000):
    stream = hrana.open_stream(c, prefix=PARALLEL)
    stream.headers = {KEY_HEADER: key}
    return lambda: stream.run(INSERT % row_bytes)


def by_commit(c, key, row_bytes=10000):
    stream = hrana.open_stream(c, prefix=PARALLEL).run("BEGIN", INSERT % row_bytes)
    stream.headers = {KEY_HEADER: key}
    return lambda: stream.run("COMMIT")


def count(c):
    return c.query("SELECT count(*) FROM t WHERE n = 1").value


def check_retries(c, way, key, is_applied, **options):
    assert count(c) == ROWS * is_applied
    before = outcomes(c)
    for _ in range(2):
        way(c, key, **options)()
        assert count(c) == ROWS
    assert (outcomes(c) - before)["adopted"] == (not is_applied) and outcomes(c)["bad_structure"] == 0
    assert c.query("SELECT seq >= (SELECT max(id) FROM t) FROM sqlite_sequence").value
    assert_intact(c)


# ---- the end of a master

def kill_master(c):
    c.kill(c.master())


def kill_everything(c):
    c.kill_all()
    c.start()


def switch_over(c):
    done = c.command("switchover")
    assert done.returncode == 0, done


def switch_over_and_cancel(c):
    """The old master passes the endless write on to the new one."""
    def running():
        queries = c.ok("SHOW QUERIES", format="objects")["rows"]
        return [query["id"] for query in queries if query["node"] == c.master() and "delay" in query["sql"]]

    switch_over(c)
    c.ok("CANCEL QUERY '%s'" % c.wait(running, 20, "the write on the new master")[0])


def stop(c):
    c.stop()
    c.start()


def start_waiter(c):
    """Returns a write that waits for the table of a private run."""
    def attempt():
        future = in_background(c.ok, "REPLACE INTO t VALUES (0, 0, random())")
        c.wait(lambda: future.done() or table_waiters(c), 20, "a response or a wait")
        return not concurrent.futures.wait([future], 0.1).done and future
    return c.wait(attempt, 20, "the private run's claim")


@scenario(start=False, tsan=["switchover"], cases={
    "kill": (kill_master, by_query), "switchover": (switch_over_and_cancel, by_query), "stop": (stop, by_hrana)})
def a_private_run_leaves_nothing_after_a(ctx, fault, way):
    c, key = start(ctx, commit_timeout_ms=2000 * ctx.slow), hrana.uuid7()
    c.ok("UPDATE delay SET steps = -1")
    write = in_background(way(c, key))
    waiter = start_waiter(c)
    c.ok("INSERT INTO other VALUES (randomblob(50000))")
    fault(c)
    assert not succeeds(write)
    c.wait_writable()
    assert not succeeds(waiter) or c.query("SELECT count(*) FROM t").value == 1
    assert c.query("SELECT length(pad) FROM other").value == 50000
    c.ok("UPDATE delay SET steps = 1")
    check_retries(c, way, key, is_applied=False)


def hold_commit(c, commit, replicas):
    """Freezes the replicas, and awaits the adopted record on the other nodes. Returns the write and the frozen pids."""
    lsn, others = c.wait_converged()[0], set(c.pids()) - set(replicas)
    frozen = [c.freeze(node) for node in replicas]
    with has_outcomes(c, adopted=1):
        write = in_background(commit)
        c.wait(lambda: all(c.node_status(node)["durable_lsn"] > lsn for node in others), 20, "the adopted record")
    return write, frozen


WAYS = {"query": (by_query,), "commit": (by_commit,)}


@scenario(start=False, cases=WAYS)
def a_record_that_only_the_killed_master_has_is_whole_or_absent(ctx, way):
    c, key = start(ctx), hrana.uuid7()
    write, _ = hold_commit(c, way(c, key), c.replicas())
    for node in [c.master(), *c.replicas()]:
        c.kill(node)
    assert not succeeds(write)
    c.wait_writable()
    check_retries(c, way, key, is_applied=count(c) > 0)


@scenario(start=False, cases={"kill": (kill_master, by_commit), "kill_of_everything": (kill_everything, by_hrana),
                              "switchover": (switch_over, by_query), "stop": (stop, by_commit)})
def an_unacknowledged_record_is_applied_once_after_a(ctx, fault, way):
    c, key = start(ctx, durability="all", commit_timeout_ms=2000 * ctx.slow), hrana.uuid7()
    write, (frozen,) = hold_commit(c, way(c, key), c.replicas()[1:])
    ending = in_background(fault, c)
    # A switchover needs the frozen replica, and may give up before the write does.
    c.wait(lambda: write.done() or ctx.find_in_logs(["a switchover is under way"]), 20, "the fault")
    c.thaw(frozen)
    succeeds(write)  # Either response is right.
    ending.result()
    c.wait_writable()
    check_retries(c, way, key, is_applied=True)


@scenario(start=False, cases=WAYS)
def adopted_pages_are_invisible_until_the_quorum_returns(ctx, way):
    c, key = start(ctx, commit_timeout_ms=2000 * ctx.slow), hrana.uuid7()
    write, frozen = hold_commit(c, way(c, key), c.replicas())
    assert not succeeds(write) and "unknown" in str(write.exception())
    assert c.query("SELECT count(*) FROM t", consistency="stale").value == 0
    for pid in frozen:
        c.thaw(pid)
    c.wait_writable()
    check_retries(c, way, key, is_applied=True)


# ---- disks and limits

@scenario(start=False, cases={"private_run": (by_query, 100000, "failed"), "seal": (by_query, 25000, "adopted"),
                              "seal_of_a_commit": (by_commit, 25000, "adopted")})
def a_full_disk_fails_the(ctx, way, row_bytes, outcome):
    """A private run keeps its first 16 MiB of pages in memory."""
    c, key = new_cluster(ctx, **STORE), hrana.uuid7()
    place = small_disk(ctx, c, "node1", 128)
    c.start().ok(SCHEMA)
    pids, commit, ballast = c.pids(), way(c, key, row_bytes), fill(place)
    with has_outcomes(c, **{outcome: 1}):
        error = in_background(commit).exception()
    assert "space" in str(error)
    os.unlink(ballast)
    c.wait_writable()
    check_retries(c, way, key, is_applied=False, row_bytes=row_bytes)
    assert c.pids() == pids
    kill_everything(c)
    assert count(c) == ROWS


@scenario(start=False)
def a_failed_seal_takes_the_adopted_schema_back(ctx):
    c = new_cluster(ctx, **STORE)
    place = small_disk(ctx, c, "node1", 48)
    c.start().ok(SCHEMA)
    ballast = fill(place)
    with has_outcomes(c, adopted=1):
        assert "space" in c.query("DROP TABLE other; CREATE TABLE lost AS SELECT randomblob(5000000) AS pad").message
    os.unlink(ballast)
    c.wait(lambda: c.ok("DROP TABLE delay; CREATE TABLE kept(pad)"), 20, "another schema with the same version")
    stream = hrana.open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO other VALUES (1)", "INSERT INTO kept VALUES (2)")
    with hrana.fails("SQLITE_ERROR", "no such table"):
        stream.run("INSERT INTO lost VALUES (3)")
    stream.run("COMMIT")
    assert c.query("SELECT * FROM other, kept").rows == [[1, 2]]
    assert_intact(c)


@scenario(start=False)
def the_size_limit_holds_at_every_page_around_it(ctx):
    """Some of the sizes fit into the private run, but not together with the idempotency record."""
    c, sizes = start(ctx, replicas=0, store={"transaction_bytes_max": 64 * 4096}), []
    before = outcomes(c)
    for pages in range(52, 68):
        response = c.query("INSERT INTO t(pad) VALUES (randomblob(?))", [pages * 4092], request_id=hrana.uuid7())
        if response.ok:
            sizes.append(pages)
        else:
            assert "transaction_bytes_max" in response.must_fail(413, "TOO_LARGE")["message"]
        assert c.query("SELECT length(pad) / 4092 FROM t").rows == [[size] for size in sizes]
        c.check_integrity()
    assert 56 < max(sizes) < 64
    assert (outcomes(c) - before)["adopted"] >= len(sizes) and outcomes(c)["bad_structure"] == 0


def offset_of_row(image):
    return image.rindex(b"account 900 ")


def offset_in_free_list(image):
    """The first page number in the first trunk page."""
    return (int.from_bytes(image[32:36], "big") - 1) * 4096 + 11


@scenario(start=False, cases={"table": (offset_of_row,), "free_list": (offset_in_free_list,)})
def no_damage_is_adopted_from_the(ctx, find_offset):
    c = start(ctx, store={"checkpoint_bytes": 65536})
    c.ok("INSERT INTO t(n, pad) SELECT 0, format('account %-200d', value) FROM generate_series(1, 1000);"
         "INSERT INTO other VALUES (randomblob(400000))")
    lsn = c.ok("UPDATE other SET pad = randomblob(100000)")["lsn"]
    master = c.master()
    c.wait(lambda: c.node_status(master)["checkpoint_lsn"] >= lsn, 20, "a checkpoint")
    path = pathlib.Path(c.data_dir, master, "main.db")
    flip_bit(path, find_offset(path.read_bytes()))
    with has_outcomes(c, adopted=1):
        c.wait(lambda: c.ok("UPDATE t SET n = n + 1, pad = pad || pad"), 20, "a write after the repair")
    assert sum(metrics(c, master)["grizzly_pages_repaired_total"].values()) == 1
    assert c.query("SELECT n, pad FROM t").rows == [[1, "account %-200d" % (i + 1) * 2] for i in range(1000)]
    assert_intact(c)
