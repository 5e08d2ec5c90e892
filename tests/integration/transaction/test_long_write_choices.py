"""Which long writes run privately by default. None may do more work, or block more, than on the writer thread."""
import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

from support import long_writes
from support.claims import PATIENT, parallel
from support.group_claims import in_background
from support.harness import scenario
from support.hrana import open_stream
from support.long_writes import COUNT, has_outcomes, outcomes, table_waiters, trials

SETTINGS = {"query": PATIENT}
SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); CREATE TABLE other(n); INSERT INTO t VALUES (1, 0), (2, 0)"
ADD = "UPDATE t SET n = n + (%s > 0) WHERE id = 1" % (COUNT % 1500000)
VALUE_BYTES = 10 << 20
SHORT = "UPDATE t SET n = n + 1 WHERE id = 2"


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


def write_beside(c: Any, endless: Any, before: int) -> None:
    """Writes the table of an endless write, which has begun no private run before the `before`th, and cancels that."""
    while trials(c) == before:
        assert not endless.done(), endless.result()
        c.ok("INSERT INTO other VALUES (1)")
    for _ in range(50):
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


@scenario(replicas=0, settings=SETTINGS, tsan=True)
def a_write_that_outlasts_its_known_time_gives_up_its_tables(c: Any) -> None:
    sql = "UPDATE t SET n = %s WHERE id = 1" % COUNT.replace("%d", "?")
    c.ok(SCHEMA)
    with repeating(c, lambda: c.ok("INSERT INTO other VALUES (1)")):
        for _ in range(2):
            c.ok(sql, params=[500000])
    before = trials(c)
    write_beside(c, in_background(lambda: c.query(sql, params=[-1])), before)
    assert (value(c, 1), value(c, 2)) == (500000, 50)


@scenario(replicas=0, settings=SETTINGS)
def a_write_for_which_nobody_waits_runs_once_on_the_writer_thread(c: Any) -> None:
    c.ok(SCHEMA)
    for _ in range(3):
        c.ok(ADD)
    assert value(c, 1) == 3 and trials(c) == 0


@scenario(replicas=0, settings=SETTINGS, tsan=True, quick=True,
          cases={"another_table": ["INSERT INTO other VALUES (1)", 0], "its_table": [SHORT, 1]})
def long_writes_are_adopted_beside_writers_of(c: Any, sql: str, refusals_max: int) -> None:
    """Only the first run of a text holds no tables."""
    c.ok(SCHEMA)
    with repeating(c, lambda: c.ok(sql)):
        for _ in range(3):
            c.ok(ADD)
    counts = outcomes(c)
    assert value(c, 1) == 3 and counts["adopted"] >= 2 and counts.total() - counts["adopted"] <= refusals_max, counts
    c.check_integrity()


@scenario(replicas=0, settings=SETTINGS,
          cases={"rows": [[SHORT]], "schema": [["CREATE TABLE brief(a)", "DROP TABLE brief"]]})
def holders_of_the_write_lock_spoil_only_one_run_with_their(c: Any, sqls: list[str]) -> None:
    c.ok(SCHEMA)
    with repeating(c, lambda: open_stream(c).run("BEGIN IMMEDIATE", *sqls, "COMMIT")):
        for _ in range(4):
            c.ok(ADD)
    counts = outcomes(c)
    assert value(c, 1) == 4 and counts["page_changed"] + counts["schema_changed"] + counts["transaction"] <= 1, counts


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


@scenario(replicas=0, settings={"query": {**PATIENT, "parallel_long_writes": False}})
def nothing_is_adopted_with_the_setting_off(c: Any) -> None:
    c.ok(SCHEMA)
    with has_outcomes(c), repeating(c, lambda: c.ok("INSERT INTO other VALUES (1)")):
        c.ok(ADD)
        parallel(c).run("BEGIN", ADD, "COMMIT")
    assert value(c, 1) == 2


@scenario(start=False, timeout_s=120)
def a_write_whose_claims_exceed_its_memory_runs_without_them(ctx: Any) -> None:
    c = ctx.cluster(replicas=0, settings={"query": {"memory_bytes_max": 64 << 20}}).start()
    c.ok("CREATE TABLE large(v); INSERT INTO large VALUES (hex(zeroblob(?)))", [VALUE_BYTES // 2])
    with has_outcomes(c, failed=1):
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
