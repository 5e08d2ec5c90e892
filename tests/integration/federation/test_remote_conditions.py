"""At /read-committed/, a WHERE with a remote subquery locks its rows, and holds back no others."""
from support import lock_replays
from support.claims import PATIENT, at_once, begin, waiting
from support.harness import scenario
from support.hrana import fails
from support.remote_events import Events

ROWS = "SELECT id, x FROM few"
EXISTS = "EXISTS (SELECT 1 FROM R@event e WHERE e.id = few.id AND k <> 20)"
LOOK_UP = "(SELECT k FROM R@event e WHERE e.id = few.id)"
ADD = "UPDATE few SET x = x + 1 WHERE " + EXISTS


@scenario(start=False)
def a_new_matching_row_does_not_wait(ctx):
    e = Events(ctx, query=PATIENT)
    for where in EXISTS, "id IN (SELECT id FROM R@event WHERE id < 9 AND k <> 20)":
        for write, rows in (("UPDATE few SET x = 1", [[1, 1], [2, 0], [3, 1], [4, 0]]),
                            ("UPDATE few SET x = " + LOOK_UP, [[1, 10], [2, 0], [3, 30], [4, 0]]),
                            ("DELETE FROM few", [[2, 0], [4, 0]])):
            e.ok("DELETE FROM few; INSERT INTO few(id) VALUES (1), (2), (3)")
            s = begin(e.near)
            assert s.rows(e.sql("%s WHERE x = ? AND %s RETURNING id + ?" % (write, where)), 0, 5) == [(6,), (8,)]
            at_once(e.near, e.ok, "INSERT INTO few(id) VALUES (4)")
            assert s.rows(ROWS) == list(map(tuple, rows))
            s.run("COMMIT")
            assert e.query(ROWS).rows == rows
    e.assert_no_full_scan()


@scenario(start=False, tsan=True)
def a_waiter_fetches_the_rows_that_it_has_missed(ctx):
    e = Events(ctx, query=PATIENT)
    first, second = begin(e.near, "INSERT INTO few(id) VALUES (7)", e.sql(ADD)), begin(e.near)
    waiter = waiting(e.near, second.run, e.sql(ADD))
    first.run("COMMIT")
    waiter.result()
    with fails("SQLITE_CONSTRAINT", "UNIQUE"):
        second.run(e.sql("UPDATE few SET id = 2 WHERE " + EXISTS))
    e.far.ok("DELETE FROM event WHERE id = 1")
    at_once(e.near, e.ok, "INSERT INTO few(id) VALUES (8)")
    second.run("COMMIT")
    assert e.query(ROWS).rows == [[1, 2], [2, 0], [3, 2], [7, 2], [8, 0]]


@scenario(start=False)
def a_driver_replays_the_same_rows(ctx):
    e = Events(ctx, replicas=2)
    db = lock_replays.begin(e.near, e.sql(ADD), path="/read-committed/")
    at_once(e.near, e.ok, "INSERT INTO few(id) VALUES (4)")
    lock_replays.kill_master(e.near)
    db.commit()
    assert e.query(ROWS).rows == [[1, 1], [2, 0], [3, 1], [4, 0]]
