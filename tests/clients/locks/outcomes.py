"""Checks that are the same for all frameworks. Each gets the module with_django or with_sqlalchemy."""
import threading

import grizzlydb
from common import (JOBS, LEVEL, committed, count_blocked, count_waits, locked, nobody_waits, outsider, raises, start,
                    waiting)


def lock(db, job, alias="default", **options):
    with db.atomic(alias) as t:
        return t.lock(job, **options)


def increment(db, job):
    with db.atomic() as t:
        n = t.lock(job) + 1
        t.set(job, n)
    return n


def outlast_the_turn(db, job):
    """A further locker waits for longer than turn_ms, and then fails instead of passing or trying again."""
    before = count_waits()
    error = start(db.run, lock, db, job, "impatient").exception()
    assert isinstance(error, db.OperationalError) and error.__cause__.error_code == "TIMEOUT", error
    assert count_waits() <= before + 1


# ---- in the default kind of transaction

def a_slow_job_keeps_the_write_lock(db):
    with db.atomic() as t:
        assert t.lock(1) == 0
        second = waiting(db.run, lambda: lock(db, 1, skip_locked=True), count=count_blocked)
        error = start(db.run, lock, db, 2, "impatient").exception()
        assert isinstance(error, db.OperationalError) and error.__cause__.error_code == "SQLITE_BUSY", error
        t.set(1, 1)
    assert second.result() == 1


def no_locked_update_fails(db):
    threads = [start(db.run, lambda: [increment(db, 1) for _ in range(10)]) for _ in range(8)]
    assert sorted(n for thread in threads for n in thread.result()) == list(range(1, 81))


# ---- with row locks

def an_order_is_charged_once(db):
    with db.atomic() as t:
        assert t.lock(1) == 0
        second = waiting(db.run, lock, db, 1)
        outlast_the_turn(db, 1)
        t.set(1, 1)
    assert second.result() == 1


def sixteen_threads_count_in_order(db):
    with db.atomic() as t:
        t.lock(1)
        threads = [waiting(db.run, increment, db, 1) for _ in range(16)]
        outlast_the_turn(db, 1)
    assert [thread.result() for thread in threads] == list(range(1, 17))


def a_row_is_a_mutex_without_a_write(db):
    for _ in range(25):  # The master learns that no write follows this read.
        lock(db, 1)
    with db.atomic() as t:
        t.lock(1)
        second = waiting(db.run, lock, db, 1)
        assert start(db.run, lock, db, 2).result() == 0 and not second.done()
    assert second.result() == 0


def a_waiter_for_the_write_lock_stops_nobody(db):
    def poll():
        grizzlydb.connect().executescript("BEGIN EXCLUSIVE; COMMIT")

    with db.atomic() as t:
        t.execute("PRAGMA grizzly_turn_ms = 20000")  # Otherwise the worker would soon stop waiting.
        t.set(1, t.lock(1) + 1)
        worker = waiting(db.run, poll)
        assert start(db.run, increment, db, 2).result() == 1 and not worker.done()
    worker.result()
    assert committed(1) == 1


def a_lock_is_refused_only_with_a_level(db):
    if LEVEL:
        with raises(db.DatabaseError, "role"):
            lock(db, 1, "reader")
    else:
        assert lock(db, 1, "reader", nowait=True) == 0


# ---- without a level

def nowait_and_skip_locked_still_wait(db):
    with db.atomic() as t:
        t.set(1, t.lock(1) + 1)
        others = [waiting(db.run, lambda: lock(db, 1, nowait=True)),
                  waiting(db.run, lambda: lock(db, 1, skip_locked=True))]
    assert [other.result() for other in others] == [1, 1]


def a_writer_passes_an_advisory_lock(db):
    with raises(db.OperationalError, ""), db.atomic() as t:
        n = t.lock(1)
        outsider.execute("UPDATE job SET n = 7 WHERE id = 1")
        t.set(1, n + 1)
    assert committed(1) == 7


def plain_reads_are_serializable(db):
    with db.atomic() as t:
        assert t.get(1) == 0
        outsider.execute("UPDATE job SET n = 7 WHERE id = 1")
        assert t.get(1) == 0


# ---- with a level

def four_workers_share_eight_jobs(db):
    all_are_working = threading.Barrier(4, timeout=60)

    def work():
        with db.atomic() as t:
            job = t.take_job()
            all_are_working.wait()
            t.set(job, 1)
        return job

    workers = [start(db.run, lambda: [work(), work()]) for _ in range(4)]
    assert sorted(job for worker in workers for job in worker.result()) == list(JOBS)
    with db.atomic() as t, nobody_waits():
        assert t.take_job() is None
        outsider.execute("INSERT INTO job VALUES (9, 1, 0)")


def nowait_fails_only_its_statement(db):
    def try_lock():
        with db.atomic() as t:
            for _ in range(2):  # The first attempt also carries BEGIN.
                with raises(db.OperationalError, "lock") as caught, t.nested():
                    t.lock(1, nowait=True)
                assert type(caught.exception.__cause__) is grizzlydb.OperationalError
                t.set(2, t.lock(2, nowait=True) + 1)

    with db.atomic() as t, nobody_waits():
        t.lock(1)
        start(db.run, try_lock).result()
    assert committed(2) == 2


def a_writer_waits_for_the_lock(db):
    with db.atomic() as t:
        n = t.lock(1)
        writer = waiting(db.run, outsider.execute, "UPDATE job SET n = n + 10 WHERE id = 1")
        outlast_the_turn(db, 1)
        t.set(1, n + 1)
    writer.result()
    assert committed(1) == 11 and locked("job") == []


# ---- at READ COMMITTED

def readers_do_not_wait_for_readers(db):
    def edit():
        with db.atomic() as t:
            t.set(1, t.get(1) + 1)

    def view():
        with db.atomic() as t:
            before = t.get(1)
            everyone.wait()
            everyone.wait()
            return before, t.get(1)

    edit()  # The master could now expect a write after each such read.
    everyone = threading.Barrier(7, timeout=60)
    with nobody_waits():
        views = [start(db.run, view) for _ in range(6)]
        everyone.wait()
        edit()
        everyone.wait()
        assert [view.result() for view in views] == [(1, 2)] * 6


def a_program_does_not_wait_for_itself(db):
    with nobody_waits(), db.atomic() as t:
        assert t.get(1) == 0
        outsider.execute("UPDATE job SET n = 7 WHERE id = 1")
        t.set(2, t.get(1))
        assert (t.get(2), committed(2)) == (7, 0)
    assert committed(2) == 7


def savepoints_work_before_and_after_the_first_write(db):
    with db.atomic() as t:
        for _ in range(60):
            with t.nested(), raises(KeyError, ""), t.nested():
                raise KeyError
        with raises(KeyError, ""), t.nested():
            with t.nested():
                t.get(1)
                outsider.execute("UPDATE job SET n = 7 WHERE id = 1")
                assert t.get(1) == 7
                t.set(2, 1)
            raise KeyError
        t.set(3, 1)
    with raises(KeyError, ""), db.atomic() as t:
        t.set(4, t.get(1))
        raise KeyError
    assert [committed(job) for job in (2, 3, 4)] == [0, 1, 0]


def a_large_read_goes_on_after_the_first_write(db):
    with db.atomic() as t:
        rows = t.stream("SELECT a.id, hex(zeroblob(20000)) FROM job a, job b")
        next(rows)
        t.set(1, 1)
        assert len(list(rows)) == 63 and committed(1) == 0
    assert committed(1) == 1
