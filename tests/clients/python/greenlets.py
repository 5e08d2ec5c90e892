"""The driver under gevent. Each step would wait for row 1 of the table t if an earlier one had kept it."""
from gevent import monkey

monkey.patch_all()

import gevent  # noqa: E402

import grizzlydb  # noqa: E402

ADD = "UPDATE t SET n = n + 1 WHERE id = ? RETURNING n"


def holding(key):
    db = grizzlydb.connect()
    db.execute(ADD, [key])
    return db


def time_out_a_first_statement():
    """The timer runs only while the driver waits, which it does at the latest for the holder."""
    holder, db = holding(1), grizzlydb.connect()
    for seconds in 0, 0.001, 0.02:
        with gevent.Timeout(seconds, False):
            db.execute(ADD, [1])
            raise AssertionError("the statement has passed the holder")
        db.rollback()
    holder.close()
    holding(1).close()


def kill_after_each_turn():
    for turns in range(1, 12):
        db = grizzlydb.connect()
        worker = gevent.spawn(db.execute, ADD, [1])
        for _ in range(turns):
            gevent.sleep(0.0001)
        worker.kill()
        db.rollback()
        holding(1).close()


def collect_in_the_event_loop():
    """The garbage collector may run there, where nothing may block."""
    gevent.get_hub().loop.run_callback([holding(1)].clear)
    holding(1).close()


time_out_a_first_statement()
kill_after_each_turn()
collect_in_the_event_loop()
left_at_exit = grizzlydb.connect(), holding(2)
left_at_exit[1].rollback()
left_at_exit += holding(1),
print("ok")
