"""A DELETE without WHERE frees its pages without changing them, and everyone who depends on its rows notices."""
from support import feed, long_writes
from support.claims import PATIENT, at_once, begin, parallel, read_committed, waiting
from support.harness import scenario
from support.hrana import open_stream

ROWS = 1500
# Deleting these rows one by one exceeds the limit.
SETTINGS = {"query": PATIENT, "store": {"transaction_bytes_max": 512 << 10}}
SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE other(n); CREATE TABLE log(n)"


def fill(c, size=800):
    for first in range(0, ROWS, 300):
        c.ok("INSERT INTO t SELECT %d + value, zeroblob(%d) FROM generate_series(1, 300)" % (first, size))


def count(c, table="t"):
    return c.query("SELECT count(*) FROM " + table).value


def watch_a_write(c):
    """Returns an open transaction, for whose sake the master finds the rows of all writes."""
    s = parallel(c).run("BEGIN", "SELECT * FROM other WHERE n = -1")
    c.ok("INSERT INTO other VALUES (1)")
    return s


def under_write_lock(c, sql):
    """The master finds no rows for it, unless others have locks."""
    open_stream(c).run("BEGIN IMMEDIATE", sql, "COMMIT")


@scenario(replicas=0, settings=SETTINGS, cases={"beside": (True,), "after": (False,)})
def a_large_table_is_emptied_despite_parallel_transactions(c, stays_open):
    c.ok(SCHEMA)
    for empty in (lambda: c.ok("DELETE FROM t"), lambda: c.ok("DELETE FROM t", request_id="again"),
                  lambda: c.ok('INSERT INTO log VALUES (1); WITH c AS (SELECT 1 WHERE 1) DELETE FROM main."T" AS x'),
                  lambda: open_stream(c).run("DELETE FROM t"),
                  lambda: read_committed(c).run("DELETE FROM t"),
                  lambda: parallel(c).run("BEGIN", "DELETE FROM t", "COMMIT")):
        fill(c)
        s = watch_a_write(c)
        if not stays_open:
            s.run("COMMIT")
        empty()
        assert count(c) == 0
        if stays_open:
            s.run("COMMIT")
    fill(c)
    c.query("DELETE FROM t WHERE id > 0").must_fail(413, "TOO_LARGE")
    watch_a_write(c)
    assert open_stream(c).run("DELETE FROM t").value("SELECT changes()") == ROWS


@scenario(start=False, tsan=True)
def a_private_run_empties_a_large_table(ctx):
    c = long_writes.new_cluster(ctx, **SETTINGS).start()
    c.ok(SCHEMA + "; CREATE INDEX t_length ON t(length(v))")
    fill(c)
    with long_writes.has_outcomes(c, adopted=1):
        reader = parallel(c).run("BEGIN", "SELECT id FROM t WHERE id = 7")
        delete = waiting(c, c.ok, "DELETE FROM t")
        reader.run("COMMIT")
        delete.result()
    assert count(c) == 0 and c.query("PRAGMA integrity_check").value == "ok"


@scenario(replicas=0, settings=SETTINGS)
def it_waits_for_claims_and_locks(c):
    c.ok(SCHEMA)
    for hold in (lambda: parallel(c).run("BEGIN", "SELECT id FROM t WHERE id = 7"),
                 lambda: begin(c, "SELECT id FROM t WHERE id = 7 FOR UPDATE"),
                 lambda: begin(c, "UPDATE t SET v = 1 WHERE id = 7")):
        for empty in (lambda: c.ok("DELETE FROM t"), lambda: under_write_lock(c, "DELETE FROM t"),
                      lambda: parallel(c).run("BEGIN", "DELETE FROM t", "COMMIT")):
            fill(c)
            holder = hold()
            delete = waiting(c, empty)
            holder.run("COMMIT")
            delete.result()
            assert count(c) == 0

    # The rest of the request is watched again.
    fill(c)
    holder = watch_a_write(c)
    request = waiting(c, c.ok, "DELETE FROM t; INSERT INTO other VALUES (-1)")
    holder.run("COMMIT")
    request.result()

    # A small table has exact claims, although the same statement has truncated it.
    c.ok("INSERT INTO t VALUES (1, 1)")
    parallel(c).run("BEGIN", "SELECT id FROM t WHERE id = 7")
    at_once(c, c.ok, "DELETE FROM t")


@scenario(replicas=0, settings=SETTINGS)
def an_open_transaction_notices_it(c):
    c.ok(SCHEMA)
    fill(c)
    committed = begin(c, "INSERT INTO log VALUES (1)", "SELECT id FROM t WHERE id = 7")
    c.ok("DELETE FROM t")
    assert committed.rows("UPDATE t SET v = 1 WHERE id = 7 RETURNING id") == []
    committed.run("COMMIT")


@scenario(replicas=0, settings=SETTINGS)
def a_trigger_truncates_unless_its_rows_are_watched(c):
    c.ok(SCHEMA)
    fill(c)
    watch_a_write(c).run("COMMIT")
    c.ok("INSERT INTO log VALUES (1)")
    c.ok("CREATE TRIGGER reset AFTER INSERT ON log WHEN new.n = 1 BEGIN DELETE FROM t; END")
    under_write_lock(c, "INSERT INTO log VALUES (1)")
    assert count(c) == 0

    fill(c, 1)
    holder = begin(c, "SELECT id FROM t WHERE id = 7 FOR UPDATE")
    at_once(c, c.ok, "INSERT INTO log VALUES (0)")
    insert = waiting(c, c.ok, "INSERT INTO log VALUES (1)")
    holder.run("COMMIT")
    insert.result()
    assert count(c) == 0


@scenario(replicas=0, settings=SETTINGS)
def a_prepared_delete_follows_the_schema_and_the_feed(c):
    c.ok(SCHEMA)
    for change, undo in (("CREATE TRIGGER gone AFTER DELETE ON t BEGIN DELETE FROM child; END", "DROP TRIGGER gone"),
                         ("ALTER TABLE child ADD t REFERENCES t ON DELETE CASCADE; UPDATE child SET t = 7", "")):
        c.ok("CREATE TABLE child(id INTEGER PRIMARY KEY); INSERT INTO child VALUES (1)")
        fill(c, 1)
        watch_a_write(c).run("COMMIT")
        c.ok("DELETE FROM t")
        fill(c, 1)
        c.ok(change)
        holder = begin(c, "SELECT id FROM child FOR UPDATE")
        delete = waiting(c, c.ok, "DELETE FROM t")
        holder.run("COMMIT")
        delete.result()
        assert count(c, "child") == 0
        c.ok("DROP TABLE child; " + undo)

    fill(c, 1)
    c.ok("DELETE FROM t")
    fill(c, 1)
    c.ok("START FEED")
    watch_a_write(c)
    start = feed.changes(c.client())[-1]["id"]
    c.ok("DELETE FROM t")
    assert sum(event.get("op") == "delete" for event in feed.changes(c.client(), after=start)) == ROWS


@scenario(replicas=0, settings=SETTINGS, cases={"fts5": ("fts5", "delete-all"), "fts4": ("fts4", "rebuild")})
def a_full_text_command_truncates_unless_its_rows_are_watched(c, module, command):
    columns = ", ".join("c%d" % n for n in range(800))  # The index stores a byte for each column of each row.
    c.ok(SCHEMA + "; CREATE TABLE texts({0}); CREATE VIRTUAL TABLE docs USING {1}({0}, content=texts)".format(
        columns, module))
    insert = "INSERT INTO docs(rowid, c0) SELECT %d + value, 'word' FROM generate_series(1, 300)"
    empty = "INSERT INTO main.docs([DOCS]) VALUES ('%s')" % command
    for first in range(0, ROWS, 300):
        c.ok(insert % first)
    watch_a_write(c).run("COMMIT")
    assert count(c, "docs WHERE docs MATCH 'word'") == ROWS
    under_write_lock(c, empty)
    assert count(c, "docs WHERE docs MATCH 'word'") == 0

    c.ok(insert % 0)
    holder = parallel(c).run("BEGIN", "SELECT rowid FROM docs WHERE docs MATCH 'word'")
    request = waiting(c, c.ok, empty)
    holder.run("COMMIT")
    request.result()
    assert count(c, "docs WHERE docs MATCH 'word'") == 0
