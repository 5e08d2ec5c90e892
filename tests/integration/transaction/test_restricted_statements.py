"""A statement that is restricted to the keys of a key query must do what it would do without that query."""
from support.claims import PATIENT, begin, parallel
from support.cluster import Cluster
from support.harness import scenario
from support.hrana import fails

SHARED = {"replicas": 0, "settings": {"query": PATIENT, "sql": {"double_quoted_strings": True}}}
ITEMS = """CREATE TABLE item(id INTEGER PRIMARY KEY, n, name TEXT); CREATE INDEX item_name ON item(name DESC);
           WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 50)
           INSERT INTO item SELECT i, i, format('%02d', i) FROM s"""
SAME_NAMES = "EXISTS (SELECT 1 FROM (SELECT ?+1) NATURAL JOIN (SELECT ?+1))"
QUOTED_NAME = """id IN (SELECT "?+1" FROM (SELECT ?+1)) AND name <> "none" """


@scenario(**SHARED)
def all_clauses_of_a_write_see_the_same_rows_of_a_cte(c: Cluster) -> None:
    c.ok(ITEMS)
    for order in "", "ORDER BY random()":
        chosen, s = "WITH chosen AS MATERIALIZED (SELECT * FROM item %s LIMIT 3) " % order, begin(c)
        s.run(chosen + """UPDATE item SET n = (SELECT -n FROM chosen WHERE chosen.id = item.id)
                          WHERE id IN (SELECT id FROM chosen)""")
        assert s.rows("SELECT count(*), sum(n = -id) FROM item WHERE n IS NOT id") == [(3, 3)], order
        assert s.rows("WITH ids AS MATERIALIZED (SELECT id FROM item %s LIMIT 3) " % order +
                      "DELETE FROM item WHERE id IN ids RETURNING id IN ids") == [(1,)] * 3, order
        s.run("ROLLBACK")


@scenario(**SHARED)
def a_column_that_is_named_after_a_parameter_keeps_its_name(c: Cluster) -> None:
    c.ok(ITEMS)
    for where, values, ids in (("id < 3 AND " + SAME_NAMES, (1, 2), []), ("id < 3 AND " + SAME_NAMES, (1, 1), [1, 2]),
                               ("id < 3 AND NOT " + SAME_NAMES, (1, 2), [1, 2]), (QUOTED_NAME, (4,), [5])):
        s, other, rows = begin(c), begin(c), [(i,) for i in ids]
        assert sorted(s.rows("UPDATE item SET n = 0 WHERE %s RETURNING id" % where, *values)) == rows, where
        s.run("ROLLBACK", "BEGIN")
        assert sorted(s.rows("SELECT id FROM item WHERE %s FOR UPDATE SKIP LOCKED" % where, *values)) == rows, where
        s.run("ROLLBACK", "BEGIN")
        assert sorted(s.rows("SELECT id FROM item WHERE %s FOR UPDATE" % where, *values)) == rows, where
        assert not set(rows) & set(other.rows("SELECT id FROM item FOR UPDATE SKIP LOCKED")), where
        other.run("ROLLBACK")
        s.run("ROLLBACK")
    aliased = "SELECT id, ?, ? FROM item NATURAL JOIN (SELECT ? AS n) NATURAL JOIN (SELECT ? AS n)"
    assert parallel(c).rows(aliased + " FOR UPDATE OF item SKIP LOCKED", 1, 2, 7, 7) == [(7, 1, 2)]


@scenario(**SHARED)
def skip_locked_returns_a_row_whose_real_key_sqlite_misreads(c: Cluster) -> None:
    c.ok("CREATE TABLE due(at REAL PRIMARY KEY); CREATE TABLE owed(who TEXT, at, PRIMARY KEY(who, at)) WITHOUT ROWID")
    s, keys = parallel(c), [7.276634624838602e-305, 3.458384790189758e-304, 0.5, 1700051671.444224]
    for key in keys:
        s.rows("INSERT INTO due VALUES (?)", key)
        s.rows("INSERT INTO owed VALUES ('a', ?)", key)
    for table in "due", "owed":
        polled = s.run("BEGIN").rows("SELECT at FROM %s ORDER BY at FOR UPDATE SKIP LOCKED" % table)
        assert polled == [(key,) for key in keys], table
        s.run("COMMIT")


@scenario(**SHARED)
def skip_locked_returns_its_picks_from_a_cte_with_ties(c: Cluster) -> None:
    c.ok(ITEMS)
    s = parallel(c).run("BEGIN")
    rows = s.rows("""WITH batch AS (SELECT * FROM item LIMIT 2) UPDATE item SET n = (SELECT sum(n) FROM batch)
                     WHERE id IN (SELECT id FROM item WHERE id IN (SELECT id FROM batch) FOR UPDATE SKIP LOCKED)
                     RETURNING id, n""")
    assert len(rows) == 2 and {n for _, n in rows} == {sum(i for i, _ in rows)}, rows
    s.run("ROLLBACK")


@scenario(**SHARED)
def skip_locked_reads_a_text_in_its_limit_as_sqlite_does(c: Cluster) -> None:
    c.ok(ITEMS)
    for limit in "'2e1'", "'2e1' OFFSET '0e1'", "0, '2e1'":
        assert len(parallel(c).rows("SELECT id FROM item LIMIT %s FOR UPDATE SKIP LOCKED" % limit)) == 20, limit
    with fails("SQLITE_ERROR", "an OFFSET above 0"):
        parallel(c).run("SELECT id FROM item LIMIT 2 OFFSET '0.5e1' FOR UPDATE SKIP LOCKED")


@scenario(**SHARED)
def a_compound_that_begins_with_values_locks_its_rows(c: Cluster) -> None:
    c.ok(ITEMS)
    compound = "VALUES (0) UNION ALL SELECT id FROM item LIMIT 2 OFFSET 1 FOR UPDATE"
    for select in compound, "SELECT * FROM (%s)" % compound:
        s = begin(c)
        rows = s.rows(select)
        assert len(rows) == 2 and not set(rows) & set(parallel(c).rows("SELECT id FROM item FOR UPDATE SKIP LOCKED"))
        s.run("ROLLBACK")


@scenario(**SHARED)
def skip_locked_does_not_take_a_temporary_table_for_the_one_that_it_hides(c: Cluster) -> None:
    c.ok("CREATE TABLE job(name TEXT PRIMARY KEY); INSERT INTO job VALUES ('stored')")
    s = parallel(c).run("CREATE TEMP TABLE JOB(name TEXT PRIMARY KEY)", "INSERT INTO job VALUES ('temporary')")
    for table in "job", "temp.job", "main.job AS a, job AS b":
        with fails("SQLITE_ERROR", "temporary table in FROM"):
            s.run("SELECT * FROM %s FOR UPDATE SKIP LOCKED" % table)
    assert s.rows("SELECT * FROM job FOR UPDATE") == [("temporary",)]
    assert s.rows("SELECT * FROM main.job FOR UPDATE SKIP LOCKED") == [("stored",)]


@scenario(**SHARED)
def the_clock_stands_for_a_locking_statement_outside_a_transaction(c: Cluster) -> None:
    c.ok(ITEMS)
    poll = """SELECT id FROM item WHERE id = 1 + CAST(julianday('now') * 86400000 AS INT) % 50
              AND (SELECT sum(value) FROM generate_series(1, 200000)) FOR UPDATE SKIP LOCKED"""
    for _ in range(3):
        assert len(parallel(c).rows(poll)) == 1
