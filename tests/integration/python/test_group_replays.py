"""In a group too, a transaction survives a failover exactly if nobody else has had its locks, keys or rows.

Partition 1 has the rows. The cases differ in the client's partition, and in the one whose master fails.
"""
from support.claims import claim_metric, parallel
from support.driver import grizzlydb, raises, rows, url_of
from support.driver_load import DriverLoad, count_errors
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of
from support.lock_replays import (ADD, ADVISORY, LOCK, LOST, NEXT_JOB, TABLES, begin, cancel_all,
                                  check_head_start_for_locks, commit_fails, kill_master, lock_briefly, take)

FAULTS = {"own": (1, 1), "of_the_rows": (2, 1), "of_the_router": (2, 2)}
ORDERS = """CREATE TABLE customer(id INTEGER PRIMARY KEY); ALTER TABLE customer PARTITION BY (id);
    CREATE TABLE sale(id INTEGER PRIMARY KEY, customer, code DEFAULT (random()));
    ALTER TABLE sale PARTITION BY (customer);
    CREATE TABLE note(id INTEGER PRIMARY KEY AUTOINCREMENT, at DEFAULT (julianday('now')), code DEFAULT (random()))"""


def switch_over(c):
    c.wait_all_up()
    c.command("switchover").check_returncode()


def start(ctx):
    """Without replicas, a failover is a restart of the only node, which begins a new term too."""
    g = Group(ctx)
    g.ok(TABLES)
    return g


@scenario(start=False, cases=FAULTS, long=["of_the_router"])
def a_replay_fails_only_if_another_client_has_had_the_lock(ctx, router, victim):
    g = start(ctx)
    c = g[router]
    kept = [begin(c, LOCK % 3 + " NOWAIT"), begin(c, LOCK % 1, ADD), begin(c, ADVISORY % 2)]
    lost = [begin(c, LOCK % 4), begin(c, ADVISORY % 5), begin(c, LOCK % 6, LOCK % 7, "INSERT INTO trial VALUES (1)")]
    old_baton = parallel(c).run("BEGIN", LOCK % 8).baton
    kill_master(g[victim])
    lock_briefly(c, 4)
    open_stream(c).run("BEGIN", LOCK % 5, "COMMIT")
    take(c, LOCK % 7)
    for db in lost:
        commit_fails(db)
    for db in kept:
        db.commit()
    without_replays = parallel(c)
    without_replays.baton = old_baton
    with fails("STREAM_NOT_FOUND" if router == victim else "SQLITE_BUSY"):
        without_replays.run("COMMIT")
    assert c.query("SELECT sum(n), (SELECT count(*) FROM trial) FROM job").rows == [[1, 0]]


@scenario(start=False, cases={"own": (1,), "other": (2,)}, long=["own"])
def an_expiry_or_a_cancel_is_known_to_this_master_and_the_next(ctx, router):
    g = start(ctx)
    c = g[router]
    cancelled = begin(c, LOCK % 1)
    cancel_all(c)
    lock_briefly(c, 1)
    values = {key: take(c, LOCK % key, lease_ms=1)[1] for key in (2, 3)}
    lock_briefly(c, 3)
    for key, value in (3, values[3]), (2, values[3]), (2, "lock:group:"), (2, "00"):
        with fails("SQLITE_BUSY", LOST):
            take(c, LOCK % key, value)
    take(c, LOCK % 2, values[2])[0].run("COMMIT")
    for number in {1, router}:
        kill_master(g[number])
    commit_fails(cancelled)
    with fails("SQLITE_BUSY", LOST):
        take(c, LOCK % 3, values[3])


@scenario(start=False, cases={"own": (1,), "other": (2,)}, long=True)
def a_lock_at_the_plain_url_outlasts_a_switchover(ctx, router):
    g = Group(ctx, replicas=2, settings={"query": {"turn_ms": 100}})
    g.ok(TABLES)
    kept = begin(g[router], LOCK % 1, path="/")
    switch_over(g[1])
    assert rows(kept, ADD) == [(1,)]
    kept.commit()


@scenario(start=False)
def the_locks_of_a_failed_router_stay_lost_after_a_second_failover(ctx):
    g = start(ctx)
    db = begin(g[2], LOCK % 1)
    kill_master(g[2])
    lock_briefly(g[1], 1)
    kill_master(g[1])
    commit_fails(db)


@scenario(start=False, cases=FAULTS, long=["of_the_router"])
def a_waiter_does_not_overtake_a_working_holder(ctx, router, victim):
    g = start(ctx)
    check_head_start_for_locks(g[router], g[victim], lambda: claim_metric(g[1], "waiters"))


@scenario(start=False)
def skip_locked_picks_the_same_rows_again(ctx):
    g = start(ctx)
    first, second, third = (begin(g[2]) for _ in range(3))
    assert [rows(db, NEXT_JOB, 2) for db in (first, second, third)] == [[(1,)], [(2,)], []]
    first.rollback()
    for number in 1, 2:
        kill_master(g[number])
        second.execute("SELECT * FROM trial")
    assert g.query("SELECT id FROM job WHERE id <= 2 FOR UPDATE SKIP LOCKED").rows == [[1]]
    second.commit()
    third.commit()


@scenario(start=False)
def each_partition_checks_its_own_locks(ctx):
    g = Group(ctx)
    g.ok("CREATE TABLE job(id INTEGER PRIMARY KEY, n); ALTER TABLE job PARTITION BY (id)")
    pairs = list(zip(g.keys_of(1, "job", "id", 4), g.keys_of(2, "job", "id", 4)))
    for n, (own, other) in enumerate(pairs):
        g.ok("INSERT INTO job VALUES (?1, ?3), (?2, ?3)", [own, other, n])
    lock = "SELECT id FROM job WHERE n = %d ORDER BY id FOR UPDATE"
    skipped, kept, lost = (begin(g[1], lock % n) for n in range(3))
    worker = begin(g[1], "SELECT id FROM job ORDER BY n, id LIMIT 2 FOR UPDATE SKIP LOCKED")
    skipped.rollback()
    kill_master(g[2])
    lock_briefly(g[2], pairs[2][1])
    commit_fails(lost)
    kept.commit()
    worker.commit()


@scenario(start=False, cases=FAULTS, long=["of_the_router"])
def keys_times_and_random_values_stay_the_same(ctx, router, victim):
    g = start(ctx)
    g.ok(ORDERS)
    db = begin(g[router])
    told = {table: rows(db, "INSERT INTO %s %s RETURNING *" % (table, values)) for table, values in (
        ("customer", "DEFAULT VALUES"), ("sale", "(customer) VALUES (1), (2), (3), (4)"), ("note", "DEFAULT VALUES"))}
    db.executemany("INSERT INTO trial VALUES (?)", [[None]] * 3)
    db.execute("SELECT random(), julianday('now')")
    kill_master(g[victim])
    g[1].wait(lambda: not claim_metric(g[1], "bytes"), 10, "the end of the lost transaction")
    other = begin(g[router], "INSERT INTO trial DEFAULT VALUES")
    others = rows(other, "INSERT INTO note DEFAULT VALUES RETURNING *")
    other.commit()
    db.commit()
    told["note"] += others
    assert {table: rows(db, "SELECT * FROM %s ORDER BY id" % table) for table in told} == {
        table: sorted(found) for table, found in told.items()}


@scenario(start=False, cases={"own": (1,), "of_the_router": (2,)})
def rows_from_other_partitions_get_their_keys_again(ctx, router):
    g = start(ctx)
    g.ok(ORDERS + "; INSERT INTO customer SELECT value FROM generate_series(1, 8)")
    db = begin(g[router], "INSERT INTO note(code) SELECT id FROM customer ORDER BY id")
    told = rows(db, "SELECT * FROM note ORDER BY id")
    kill_master(g[router])
    db.commit()
    assert len(told) == 8 and rows(db, "SELECT * FROM note ORDER BY id") == told


REPLACES = {"key": ("customer", "DEFAULT VALUES"), "other_column": ("sale", "(customer) VALUES (1), (2), (3), (4)")}


@scenario(start=False, cases=REPLACES)
def a_replace_gets_its_ids_again(ctx, table, values):
    g = start(ctx)
    g.ok(ORDERS)
    db = begin(g[1])
    told = rows(db, "REPLACE INTO %s %s RETURNING *" % (table, values))
    kill_master(g[1])
    db.commit()
    assert rows(db, "SELECT * FROM %s ORDER BY id" % table) == sorted(told)


@scenario(start=False, cases=REPLACES)
def a_replace_does_not_overwrite_the_rows_of_an_earlier_replay(ctx, table, values):
    g = start(ctx)
    g.ok(ORDERS)
    request, replay, told = execute("REPLACE INTO %s %s RETURNING id" % (table, values)), True, []
    for _ in range(2):
        request["stmt"]["replay"] = replay
        stream = parallel(g[1]).run("BEGIN")
        result = stream.ask(request)["result"]
        stream.run("COMMIT")
        replay = result["replay"]
        told += rows_of(result)
    assert stream.rows("SELECT id FROM %s ORDER BY id" % table) == sorted(told)


@scenario(start=False)
def a_replay_does_not_get_a_key_that_another_row_has_had(ctx):
    g = start(ctx)
    g.ok(ORDERS)
    deleted, taken = begin(g[1], "INSERT INTO note DEFAULT VALUES"), begin(g[1])
    customer = taken.execute("INSERT INTO customer DEFAULT VALUES").lastrowid
    under_lock = begin(g[1], LOCK % 1, "INSERT INTO trial DEFAULT VALUES")
    kill_master(g[1])
    g.ok("INSERT INTO note(id) VALUES (1); DELETE FROM note; INSERT INTO trial VALUES (5000)")
    g.ok("INSERT INTO customer VALUES (?)", [customer])
    for db in deleted, taken, under_lock:
        with raises(grizzlydb.TransactionLost, "another result"):
            db.commit()


@scenario(start=False, cases=FAULTS, long=True)
def failovers_under_load_raise_no_exception(ctx, router, victim):
    g = Group(ctx, replicas=2)
    load = DriverLoad(g[router], url_of(g[router]) + "/parallel/", threads=4, generates_keys=True)
    for fault in kill_master, switch_over:
        load.await_progress()
        fault(g[victim])
    load.await_progress()
    assert not count_errors(load.stop()), load.messages
