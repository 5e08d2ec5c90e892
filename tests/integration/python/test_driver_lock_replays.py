"""A transaction that has lost its locks goes on exactly if nobody else has had them."""
import concurrent.futures

from support.driver import connect, connect_parallel, grizzlydb, raises, rows
from support.harness import scenario
from support.hrana import execute, fails, open_stream
from support.lock_replays import (ADD, ADVISORY, FAILOVERS_MAX, LOCK, LOST, TABLES, begin, cancel_all,
                                  check_head_start_for_locks, commit_fails, kill_master, lock_briefly,
                                  open_transactions, take)
from support.members import address
from support.metrics import metrics

READ = "SELECT n FROM job WHERE id = 1"


def restart(c):
    c.kill_all()
    c.start()


@scenario(cases={"kill": (kill_master,), "restart": (restart,)})
def a_replay_fails_only_if_another_client_has_had_the_lock(c, fault):
    c.ok(TABLES)
    kept = [begin(c, LOCK % 1, ADD), begin(c, ADVISORY % 2), begin(c, LOCK % 3 + " NOWAIT")]
    lost = [begin(c, LOCK % 4), begin(c, ADVISORY % 5), begin(c, LOCK % 6, LOCK % 7, "INSERT INTO trial VALUES (1)")]
    fault(c)
    lock_briefly(c, 4)
    open_stream(c).run("BEGIN", LOCK % 5, "COMMIT")
    take(c, LOCK % 7)  # The replay must not wait for this holder.
    for db in lost:
        commit_fails(db)
    for db in kept:
        db.commit()
    assert c.query("SELECT sum(n), (SELECT count(*) FROM trial) FROM job").rows == [[1, 0]]


@scenario()
def the_same_holds_after_an_expiry(c):
    c.ok(TABLES)
    values = {key: take(c, LOCK % key, lease_ms=1)[1] for key in (1, 2)}
    c.wait(lambda: not open_transactions(c), 10, "the leases to end")
    lock_briefly(c, 2)
    with fails("SQLITE_BUSY", LOST):
        take(c, LOCK % 2, values[2])
    for invalid in values[2], values[1][:-1], values[1].replace(":", ":00", 1), "lock:", "00":
        with fails("SQLITE_BUSY", LOST):
            take(c, LOCK % 1, invalid)
    _, renewed = take(c, LOCK % 1, values[1])
    kill_master(c)
    take(c, LOCK % 1, renewed)[0].run("COMMIT")


@scenario()
def a_new_master_knows_which_locks_the_old_one_has_ended(c):
    c.ok(TABLES)
    cancelled = begin(c, LOCK % 1)
    cancel_all(c)
    begin(c, LOCK % 1 + " NOWAIT").commit()
    _, expired = take(c, LOCK % 2, lease_ms=1)
    lock_briefly(c, 2)
    kill_master(c)
    commit_fails(cancelled)
    with fails("SQLITE_BUSY", LOST):
        take(c, LOCK % 2, expired)


def lose_to_a_deadlock(c, stream):
    other, _ = take(c, LOCK % 2)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(other.run, LOCK % 1, "COMMIT")
        c.wait(lambda: total(c, "grizzly_claim_waiters"), 10, "the wait for the lock")
        with fails("SQLITE_BUSY", "deadlock"):
            stream.run(LOCK % 2)
        waiter.result()


def lose_to_an_error(c, stream):
    with fails("SQLITE_CONSTRAINT", "UNIQUE"):
        stream.run("INSERT OR ROLLBACK INTO job VALUES (9, 0)")
    open_stream(c).run("BEGIN", LOCK % 1, "COMMIT")


def lose_to_a_new_member(c, _):
    c.ok("ADD REPLICA " + address(c, 4))
    c.ok("REMOVE REPLICA node4")
    open_stream(c).run("BEGIN", LOCK % 1, "COMMIT")


@scenario(settings={"query": {"turn_ms": 600000}},
          cases={"deadlock": ("/parallel", lose_to_a_deadlock), "error": ("/parallel", lose_to_an_error),
                 "error under the write lock": ("", lose_to_an_error), "new member": ("", lose_to_a_new_member)})
def a_new_master_knows_of_a_loss_that_the_client_has_missed(c, path, lose):
    c.ok(TABLES)
    stream, value = take(c, LOCK % 1, path=path, is_replay=False)  # After a replay, every write takes claims.
    lose(c, stream)
    kill_master(c)
    with fails("SQLITE_BUSY", LOST):
        take(c, LOCK % 1, value, path=path)


@scenario(settings={"durability": "all", "commit_timeout_ms": 60000, "query": {"turn_ms": 600000}})
def a_waiter_for_the_write_lock_does_not_meet_lost_locks(c):
    c.ok(TABLES)
    c.wait_all_up()
    take(c, LOCK % 1)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(open_stream(c).run, "BEGIN IMMEDIATE", ADD, "COMMIT")
        c.wait(lambda: total(c, "grizzly_claim_waiters"), 10, "the wait for the holder")
        replica = c.pid(c.replicas()[0])
        frozen = c.freeze("supervisor"), c.freeze_pid(replica)  # The record of the loss cannot be committed.
        cancel_all(c)
        c.wait(lambda: waiter.done() or total(c, "grizzly_write_turn_waiters"), 10, "the wait for the record")
        for pid in reversed(frozen):
            c.thaw(pid)
        waiter.result()
    assert c.query("SELECT n FROM job WHERE id = 1").value == 1


@scenario(replicas=0, settings={"query": {"write_queue_max": 1, "turn_ms": 300000, "auto_analyze": False}})
def the_waiters_for_lost_locks_do_not_crowd_out_their_record(c):
    c.ok(TABLES)
    take(c, LOCK % 1)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(c.query, ADD)
        c.wait(lambda: total(c, "grizzly_claim_waiters"), 10, "the wait for the holder")
        cancel_all(c)
        assert waiter.result().value == 1


@scenario()
def a_lock_must_be_replayed_on_each_master(c):
    c.ok(TABLES)
    active, idle = begin(c, LOCK % 1), begin(c, LOCK % 2)
    kill_master(c)
    active.execute("SELECT 1")
    lock_briefly(c, 2)
    kill_master(c)
    active.commit()
    commit_fails(idle)


@scenario(settings={"query": {"turn_ms": 200}})
def the_write_lock_is_checked_too(c):
    c.ok(TABLES)
    db = begin(c, LOCK % 1, path="/")
    with raises(grizzlydb.OperationalError, "database is locked"):  # The job outlasts query.turn_ms.
        connect(c, timeout=0.5).execute("BEGIN IMMEDIATE")
    kill_master(c)
    lock_briefly(c, 2)
    db.execute("SELECT 1")
    kill_master(c)
    lock_briefly(c, 1)
    with raises(grizzlydb.TransactionLost, LOST):
        db.execute("SELECT 1")


@scenario(cases={"advisory": ("BEGIN", ADVISORY % 1), "exclusive": ("BEGIN EXCLUSIVE", "SELECT 1")})
def a_key_from_under_a_lock_is_refused_after_a_higher_one(c, *sqls):
    c.ok(TABLES)
    db = connect_parallel(c)
    for sql in *sqls, "INSERT INTO trial DEFAULT VALUES":
        db.execute(sql)
    kill_master(c)
    assert rows(db, "SELECT count(*) FROM trial WHERE id < 1") == [(0,)]
    kill_master(c)
    c.ok("INSERT INTO trial VALUES (5000)")
    with raises(grizzlydb.TransactionLost):
        db.commit()
    assert c.query("SELECT id FROM trial").rows == [[5000]]


def total(c, name):
    return sum(metrics(c).get(name, {}).values())


@scenario()
def a_waiter_does_not_overtake_a_working_holder(c):
    c.ok(TABLES)
    check_head_start_for_locks(c, c, lambda: total(c, "grizzly_claim_waiters"))


@scenario()
def a_new_master_delays_a_transaction_unless_it_is_a_replay(c):
    c.ok(TABLES)
    for is_replay, delayed in (True, 0), (False, 1):
        kill_master(c)
        stream = open_stream(c, prefix="/parallel/v3")
        stream.fields["is_replay"] = is_replay
        before = total(c, "grizzly_requests_parked_total")
        stream.pipeline(execute("BEGIN"), execute(ADD))
        assert total(c, "grizzly_requests_parked_total") - before == delayed


def second_reader_waits(c):
    def read_and_write():
        db = begin(c, READ)
        db.execute(ADD)
        db.commit()

    kill_master(c)
    first = begin(c, READ)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        second = pool.submit(read_and_write)
        c.wait(lambda: total(c, "grizzly_claim_waiters"), 10, "the second transaction to wait")
        try:
            first.execute(ADD)
            first.commit()
            second.result()
        except grizzlydb.TransactionLost:
            first.rollback()
            return False
    return True


@scenario(settings={"query": {"turn_ms": 600000}})
def readers_of_one_row_queue_on_a_new_master(c):
    """The master guesses their writes only for some seconds, which an overloaded machine can miss."""
    c.ok(TABLES)
    assert any(second_reader_waits(c) for _ in range(FAILOVERS_MAX))


@scenario()
def an_empty_poll_commits_without_a_replay(c):
    c.ok(TABLES)
    polls = [begin(c, LOCK % 10), begin(c, ADVISORY % 10)]
    kill_master(c)
    c.ok("INSERT INTO job VALUES (10, 0)")
    for db in polls:
        db.commit()
        assert not db.in_transaction


@scenario(settings={"query": {"turn_ms": 600000}})
def a_replay_does_not_wait_for_the_guesses_of_a_new_master(c):
    """Each worker of Celery reads its queue's row before it locks a message."""
    c.ok(TABLES)
    read = "SELECT n FROM job WHERE id = 9"
    holder = begin(c, read, LOCK % 1)
    kill_master(c)
    other = begin(c, read)
    assert rows(holder, ADD) == [(1,)]
    other.rollback()
    holder.commit()
