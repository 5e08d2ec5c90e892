"""Which long writes run privately by default. None may block more than on the writer thread."""
import contextlib
import os
import pathlib
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

from support import long_writes
from support.claims import PATIENT, claim_metric, parallel, read_committed
from support.group_claims import in_background
from support.harness import scenario
from support.hrana import open_stream
from support.long_writes import COUNT, has_outcomes, outcomes, table_waiters, trials

SETTINGS = {"query": PATIENT}
SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); CREATE TABLE other(n); INSERT INTO t VALUES (1, 0), (2, 0)"
ADD = "UPDATE t SET n = n + (%s > 0) WHERE id = 1" % (COUNT % 1500000)
VALUE_BYTES = 10 << 20
ADD_COUNT = "UPDATE t SET n = %s WHERE id = 1" % COUNT.replace("%d", "?")
SHORT = "UPDATE t SET n = n + 1 WHERE id = 2"
ADDS_MAX = 10
SPOILED = "page_changed", "schema_changed", "transaction"
PRIVATE_RUNS_MAX = 3


def value(c: Any, row: int) -> Any:
    return c.query("SELECT n FROM t WHERE id = %d" % row).value


@contextlib.contextmanager
def repeating(c: Any, action: Callable[[], object]) -> Iterator[None]:
    stop, has_begun = threading.Event(), threading.Event()

    def repeat() -> None:
        while not stop.is_set():
            action()
            has_begun.set()

    other = in_background(repeat)
    try:
        c.wait(lambda: has_begun.is_set() or other.done(), 30, "the other client")
        yield
    finally:
        stop.set()
    other.result()


def await_private_run(c: Any, write: Any, before: int) -> None:
    while trials(c) == before:
        assert not write.done() or trials(c) > before, write.result()
        c.ok("INSERT INTO other VALUES (1)")


def teach_time(c: Any, count: int) -> None:
    with repeating(c, lambda: c.ok("INSERT INTO other VALUES (1)")):
        for _ in range(2):
            c.ok(ADD_COUNT, params=[count])


def add_until_none_is_spoiled(c: Any) -> list[Counter[str]]:
    """Repeats ADD until two in a row have no spoiled run, and returns the outcomes of each. A busy machine can slow any
    run down until it gives up its tables, and it is then spoiled like the first."""
    writes: list[Counter[str]] = []
    while len(writes) < 3 or any(write[outcome] for write in writes[-2:] for outcome in SPOILED):
        assert len(writes) < ADDS_MAX, writes
        before = outcomes(c)
        c.ok(ADD, timeout_ms=60000)
        writes.append(outcomes(c) - before)
    assert value(c, 1) == len(writes)
    return writes


def write_beside(c: Any, endless: Any, before: int, sqls: tuple[str, ...] = ()) -> None:
    """Writes the table of an endless write, which has begun no private run before the `before`th, and cancels that."""
    await_private_run(c, endless, before)
    for _ in range(50):
        if sqls:
            open_stream(c).run(*sqls)
        else:
            c.ok(SHORT)
    assert table_waiters(c) == 0 and not endless.done()
    query_id, = (row["id"] for row in c.query("SHOW QUERIES", format="objects").rows if "RECURSIVE" in row["sql"])
    c.ok("CANCEL QUERY '%s'" % query_id)
    assert not endless.result().ok


@scenario(replicas=0, settings=SETTINGS, tsan=True,
          cases={"reads": ["INSERT INTO other SELECT %s FROM t"], "writes": ["UPDATE t SET n = %s"]})
def an_endless_write_blocks_no_writer_of_a_table_that_it(c: Any, sql: str) -> None:
    c.ok(SCHEMA)
    write_beside(c, in_background(c.query, sql % (COUNT % -1)), 0)
    assert value(c, 2) == 50


@scenario(replicas=0, settings=SETTINGS, tsan=True,
          cases={"its_tables": [()], "the_write_lock": [("BEGIN IMMEDIATE", SHORT, "COMMIT")]})
def a_write_that_outlasts_its_known_time_gives_up(c: Any, sqls: tuple[str, ...]) -> None:
    c.ok(SCHEMA)
    teach_time(c, 500000)
    before = trials(c)
    write_beside(c, in_background(lambda: c.query(ADD_COUNT, params=[-1])), before, sqls)
    assert (value(c, 1), value(c, 2)) == (500000, 50)


@scenario(replicas=0, settings=SETTINGS, tsan=True, timeout_s=120)
def the_write_lock_waits_for_a_write_of_known_time(c: Any) -> None:
    c.ok(SCHEMA)
    teach_time(c, 3000000)
    before = trials(c)
    with has_outcomes(c, adopted=1):
        write = in_background(lambda: c.ok(ADD_COUNT, params=[1000000]))
        await_private_run(c, write, before)
        open_stream(c).run("BEGIN IMMEDIATE", SHORT, "COMMIT")
        write.result()
    assert (value(c, 1), value(c, 2)) == (1000000, 1)


@scenario(replicas=0, settings=SETTINGS, timeout_s=120)
def a_write_that_has_waited_for_a_transaction_runs_privately_again(c: Any) -> None:
    c.ok(SCHEMA)
    teach_time(c, 1000000)
    holder, before = parallel(c).run("BEGIN", "UPDATE t SET n = -1 WHERE id = 1"), trials(c)
    with has_outcomes(c, page_changed=1, adopted=1):
        write = in_background(lambda: c.ok(ADD_COUNT, params=[1000000]))
        await_private_run(c, write, before)
        c.wait(lambda: claim_metric(c, "waiters") == 1, 60, "the end of its first run")
        holder.run("COMMIT")
        write.result()
    assert value(c, 1) == 1000000


@scenario(replicas=0, settings=SETTINGS)
def a_slow_commit_says_nothing_about_the_next(c: Any) -> None:
    c.ok(SCHEMA)
    session = parallel(c).run("BEGIN")
    for i in range(100):  # A worker times only every 17th statement, so the replay is slower than expected.
        session.run("INSERT INTO other SELECT (%s)" % (COUNT % (1 if (i + 1) % 17 < 2 else 4000)))
    session.run("COMMIT")
    with has_outcomes(c):
        session.run("BEGIN").run(SHORT).run("COMMIT")
    assert value(c, 2) == 1


@scenario(replicas=0, settings=SETTINGS, tsan=True)
def the_first_transaction_cannot_lock_the_rows_of_an_earlier_write(c: Any) -> None:
    c.ok(SCHEMA)
    write = in_background(lambda: c.ok(ADD_COUNT, params=[3000000]))
    await_private_run(c, write, 0)
    locker = read_committed(c).run("BEGIN")
    assert locker.value("SELECT n FROM t WHERE id = 1 FOR UPDATE") == 3000000
    write.result()
    locker.run("COMMIT")
    assert outcomes(c)["adopted"] == 1


@scenario(replicas=0, settings=SETTINGS)
def a_first_run_gets_twice_the_cpu_share_of_a_dry_run(c: Any) -> None:
    def trial_nices() -> set[int]:
        nices = set()
        for task in pathlib.Path("/proc/%d/task" % c.pid(c.master())).iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
                if (task / "comm").read_text().strip() == "write-trial":
                    nices.add(os.getpriority(os.PRIO_PROCESS, int(task.name)))
        return nices

    c.ok(SCHEMA)
    endless = in_background(lambda: c.query(ADD_COUNT, params=[-1]))
    await_private_run(c, endless, 0)
    c.wait(lambda: min(os.nice(0) + 7, 19) in trial_nices(), 20, "a run of that priority")
    write_beside(c, endless, 0)


@scenario(replicas=0, settings=SETTINGS)
def a_write_for_which_nobody_waits_runs_once_on_the_writer_thread(c: Any) -> None:
    c.ok(SCHEMA)
    for _ in range(3):
        c.ok(ADD)
    assert value(c, 1) == 3 and trials(c) == 0


@scenario(replicas=0, settings=SETTINGS, tsan=True, quick=True,
          cases={"another_table": ["INSERT INTO other VALUES (1)", set()], "its_table": [SHORT, {"page_changed"}]})
def long_writes_are_adopted_beside_writers_of(c: Any, sql: str, refusals: set[str]) -> None:
    """Only the first run of a text holds no tables. A write takes the writer thread only after its last private run
    was spoiled, or if nobody came during its start. That happens once, because the text is then known as shared."""
    c.ok(SCHEMA)
    with repeating(c, lambda: c.ok(sql)):
        writes = add_until_none_is_spoiled(c)
    assert all(set(write) <= {"adopted", *refusals} for write in writes), writes
    assert all(write["adopted"] == 1 or write.total() in (0, PRIVATE_RUNS_MAX) for write in writes), writes
    assert writes.count(Counter()) <= 1, writes
    c.check_integrity()


@scenario(replicas=0, settings=SETTINGS,
          cases={"rows": [[SHORT]], "schema": [["CREATE TABLE brief(a)", "DROP TABLE brief"]]})
def holders_of_the_write_lock_do_not_keep_spoiling_runs_with_their(c: Any, sqls: list[str]) -> None:
    c.ok(SCHEMA)
    with repeating(c, lambda: open_stream(c).run("BEGIN IMMEDIATE", *sqls, "COMMIT")):
        add_until_none_is_spoiled(c)


@scenario(replicas=0, settings=SETTINGS)
def a_commit_keeps_its_pages_only_if_its_replay_is_long(c: Any) -> None:
    c.ok(SCHEMA)
    s = parallel(c)
    with has_outcomes(c):
        for _ in range(5):
            s.run("BEGIN", "INSERT INTO other SELECT value FROM generate_series(1, 1000)", "COMMIT")
    with has_outcomes(c, adopted=1):
        s.run("BEGIN", ADD, "COMMIT")
    assert s.value("SELECT count(*) FROM other") == 5000 and value(c, 1) == 1


@scenario(start=False, timeout_s=120, cases={"after_a_failure": [True], "at_once_if_it_holds_no_tables": [False]})
def a_write_whose_claims_exceed_its_memory_runs_without_them(ctx: Any, is_forced: bool) -> None:
    c = ctx.cluster(replicas=0, settings={"query": {"memory_bytes_max": 64 << 20}})
    (long_writes.force(c, 0) if is_forced else c).start()
    c.ok("CREATE TABLE large(v); INSERT INTO large VALUES (hex(zeroblob(?)))", [VALUE_BYTES // 2])
    with has_outcomes(c, failed=int(is_forced), adopted=1 - is_forced):
        c.ok("UPDATE large SET v = 'b' || substr(v, 2)")
    assert c.query("SELECT substr(v, 1, 2), length(v) FROM large").rows == [["b0", VALUE_BYTES]]


@scenario(start=False, cases={"privately": [100], "after_a_private_run": [0]})
def a_large_table_is_emptied_within_the_limit_of_a_transaction(ctx: Any, percent: int) -> None:
    """Deleting these rows one by one exceeds the limit."""
    c = long_writes.new_cluster(ctx, percent, store={"transaction_bytes_max": 512 << 10}).start()
    c.ok(SCHEMA + "; CREATE TABLE large(v); CREATE TABLE reset(n);"
         "CREATE TRIGGER empties AFTER INSERT ON reset BEGIN DELETE FROM large; END")
    for sql in "DELETE FROM large", "INSERT INTO reset VALUES (1)":
        for _ in range(5):
            c.ok("INSERT INTO large SELECT zeroblob(800) FROM generate_series(1, 300)")
        with repeating(c, lambda: c.ok("INSERT INTO other VALUES (1)")):
            c.ok(ADD)
        with has_outcomes(c, adopted=percent // 100):
            c.ok(sql)
        assert c.query("SELECT count(*) FROM large").value == 0
    c.check_integrity()
