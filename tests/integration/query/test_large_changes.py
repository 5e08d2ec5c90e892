"""Indexes that take long, built beside other writes."""
import concurrent.futures
import http.client
import threading

from support import tokens
from support.harness import scenario
from support.hrana import open_stream
from support.load import Load
from support.long_writes import INDEX_STEPS

ROWS = 200000
UNFINISHED = "SELECT count(*) FROM sqlite_schema WHERE name = '_grizzly_building'"


def fill(c):
    c.ok("CREATE TABLE big(id INTEGER PRIMARY KEY, name TEXT, n); CREATE TABLE other(n)")
    c.ok("INSERT INTO big WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT %d) "
         "SELECT n, 'name ' || (n * 7919 %% %d), n FROM c" % (ROWS, ROWS))


def unfinished(c):
    return c.query(UNFINISHED).value


@scenario(timeout_s=90, long=True, variables=INDEX_STEPS)
def an_index_is_built_beside_writes_and_survives_its_master(c):
    """The master dies amid the work: the next one takes out what there is, and does what the client asks again."""
    create = "CREATE INDEX names ON big(name, n, id)"
    fill(c)
    load = Load(c)
    answers = []

    def ask():
        while not (answers and answers[-1].ok):
            try:
                answers.append(c.query(create, request_id="index", timeout_ms=60000))
            except (OSError, http.client.HTTPException):
                pass  # its master has died: the same again

    asking = threading.Thread(target=ask, daemon=True)
    asking.start()
    c.wait(lambda: unfinished(c) == 1, 30, "the unfinished index")
    c.kill(c.master())
    c.wait_writable()
    c.ok("UPDATE big SET name = upper(name) WHERE id % 1000 = 7; DELETE FROM big WHERE id % 1000 = 8")
    asking.join(60 * c.ctx.slow)
    assert answers and answers[-1].ok, [a.text for a in answers]
    load.stop()
    c.wait(lambda: unfinished(c) == 0, 30, "nothing unfinished is left")
    plan = c.query("EXPLAIN QUERY PLAN SELECT id FROM big WHERE name = 'NAME 7'").text
    assert "names" in plan, plan
    c.wait_all_up()
    c.wait_converged()
    c.check_integrity()


@scenario(long=True, timeout_s=180, replicas=0, variables=INDEX_STEPS)
def a_column_is_dropped_right_after_its_index(c):
    c.ok("CREATE TABLE ballast(b); INSERT INTO ballast SELECT zeroblob(1e6) FROM generate_series(1, 17)")
    for table in "t", "u":  # Only the index stores the default.
        c.ok("CREATE TABLE {0}(id INTEGER PRIMARY KEY); INSERT INTO {0} SELECT value FROM generate_series(1, 50000);"
             "ALTER TABLE {0} ADD a DEFAULT '{1}'; CREATE INDEX {0}_a ON {0}(a)"
             .format(table, "x" * 400), timeout_ms=60000)
    c.ok("START FEED")
    c.ok("DROP INDEX t_a", timeout_ms=60000)
    c.ok("ALTER TABLE t DROP COLUMN a", timeout_ms=60000)
    c.ok("DROP INDEX u_a", timeout_ms=60000)
    s = open_stream(c).run("BEGIN IMMEDIATE")
    assert c.query("PRAGMA integrity_check(u)", timeout_ms=60000).rows == [["ok"]]
    s.run("ALTER TABLE u DROP COLUMN a", "COMMIT")
    assert unfinished(c) == 0 and c.query("SELECT * FROM t, u WHERE t.id = 7 AND u.id = 8").rows == [[7, 8]]


@scenario(long=True, tsan=True, timeout_s=180, variables=INDEX_STEPS)
def a_migration_builds_its_indexes_beside_the_feed(c):
    """These are the statements of a Django migration with atomic = False."""
    fill(c)
    c.ok("INSERT INTO other SELECT zeroblob(1e6) FROM generate_series(1, 12)")  # a small database drops at once
    c.ok("START FEED")
    s = open_stream(c, prefix="/parallel/v2", token=tokens.add(c, "migrations", "migrate"))
    s.run("PRAGMA foreign_keys = OFF")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        created = pool.submit(s.run, 'CREATE UNIQUE INDEX "names" ON "big" ("name" DESC)')
        while not created.done():
            c.ok("UPDATE big SET name = name || '!' WHERE id = 7; INSERT INTO big(name) VALUES (random())")
        created.result()
    assert c.query("PRAGMA integrity_check").value == "ok"
    s.run('DROP INDEX "names"')
    c.wait(lambda: unfinished(c) == 0, 30, "the removal")
    c.ok("INSERT INTO big(name) VALUES ('name 9')")
    assert c.query("CREATE UNIQUE INDEX names ON big(name)").message == "UNIQUE constraint failed: big.name"
    c.wait(lambda: unfinished(c) == 0, 30, "the removal")
    c.wait_converged()
    c.check_integrity()
