"""After a plain BEGIN, a transaction takes the write lock before a read that has been outdated in others."""
import concurrent.futures

from support.claims import PATIENT
from support.harness import scenario
from support.hrana import HranaError, fails, open_stream
from support.metrics import metrics

SETTINGS = {"query": PATIENT}
USER, READ, ADD = "SELECT name FROM user", "SELECT n FROM t WHERE id = 1", "UPDATE t SET n = n + 1"


def teach(c, *reads):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0);"
         "CREATE TABLE user AS SELECT 'ann' AS name")
    s = open_stream(c).run("BEGIN", *reads)
    c.ok(ADD)
    with fails("SQLITE_BUSY"):
        s.run(ADD)
    s.run("ROLLBACK")


def locks_ended(c):
    return sum(metrics(c)["grizzly_write_turns_total"].values())


@scenario(settings=SETTINGS, quick=True, cases={"at_once": ([],), "after_another_read": ([USER],)})
def clients_that_read_and_write_one_row_seldom_fail(c, first):
    """A guess ends after 500 ms, so on a slow machine a few may fail. Without guesses, most do."""
    def work(_):
        s, commits = open_stream(c), 0
        for _ in range(25):
            try:
                s.run("BEGIN", *first)
                s.run("UPDATE t SET n = %d" % (s.value(READ) + 1), "COMMIT")
                commits += 1
            except HranaError as error:
                assert error.code == "SQLITE_BUSY", error
                s.run("ROLLBACK")
        return commits

    teach(c, *first, READ)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        commits = sum(pool.map(work, range(8)))
    assert commits >= 180 and c.query(READ).value == 1 + commits


@scenario(replicas=0, settings=SETTINGS)
def an_idle_guess_gives_way_and_keeps_its_snapshot(c):
    teach(c, READ)
    before = locks_ended(c)
    reader = open_stream(c).run("BEGIN", READ)
    open_stream(c).run("PRAGMA busy_timeout = 0", ADD)
    assert locks_ended(c) == before + 1
    assert reader.value(READ) == 1
    with fails("SQLITE_BUSY"):
        reader.run(ADD)


@scenario(replicas=0, settings=SETTINGS)
def a_guess_does_not_wait_for_a_slow_holder(c):
    teach(c, READ)
    holder = open_stream(c).run("BEGIN IMMEDIATE", ADD)
    reader = open_stream(c).run("BEGIN")
    assert reader.value(READ) == 1
    holder.run("COMMIT")
    assert reader.value(READ) == 1
    reader.run("COMMIT")


@scenario(replicas=0, settings=SETTINGS)
def a_guess_after_an_outdated_read_keeps_its_snapshot(c):
    teach(c, USER, READ)
    reader = open_stream(c).run("BEGIN", USER)
    c.ok("UPDATE user SET name = 'bob'; " + ADD)
    assert (reader.value(READ), reader.value(USER)) == (1, "ann")
    reader.run("COMMIT")


@scenario(replicas=0, settings=SETTINGS)
def a_guess_checks_the_earlier_reads_of_temporary_objects(c):
    teach(c, USER, READ)
    s = open_stream(c).run("CREATE TEMP TABLE user AS SELECT 'own' AS name", "BEGIN", USER)
    c.ok(ADD)
    assert s.value(READ) == 2
    s.run(ADD, "COMMIT")
    assert (c.query(READ).value, c.query(USER).value, s.value(USER)) == (3, "ann", "own")


@scenario(replicas=0, settings=SETTINGS)
def guesses_stop_when_most_such_transactions_only_read(c):
    teach(c, READ)
    before, s = locks_ended(c), open_stream(c)
    for _ in range(5):
        s.run("BEGIN", READ, "COMMIT")
    c.ok(ADD)
    assert locks_ended(c) == before + 1
