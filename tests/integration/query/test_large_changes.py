"""Indexes that take long, built beside other writes: in slices, or in a trial whose pages are adopted."""
import concurrent.futures
import http.client
import threading

from support import tokens
from support.harness import scenario
from support.hrana import open_stream
from support.load import Load
from support.long_writes import outcomes

ROWS = 200000
MODES = {"in_slices": ({"query": {"parallel_long_writes": False}},), "adopted": (None,)}
UNFINISHED = "SELECT count(*) FROM sqlite_schema WHERE name = '_grizzly_building'"


def fill(c):
    c.ok("CREATE TABLE big(id INTEGER PRIMARY KEY, name TEXT, n); CREATE TABLE other(n)")
    c.ok("INSERT INTO big WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT %d) "
         "SELECT n, 'name ' || (n * 7919 %% %d), n FROM c" % (ROWS, ROWS))


def unfinished(c):
    return c.query(UNFINISHED).value


@scenario(timeout_s=90, long=True, start=False, cases=MODES)
def an_index_is_built_beside_writes_and_survives_its_master(ctx, settings):
    """The master dies amid the work: the next one takes out what there is, and does what the client asks again."""
    c = ctx.cluster(settings=settings).start()
    fill(c)
    load = Load(c)
    answers = []

    def ask():
        while not (answers and answers[-1].ok):
            try:
                answers.append(c.query("CREATE INDEX names ON big(name)", request_id="index", timeout_ms=60000))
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


@scenario(long=True, timeout_s=180, start=False, cases=MODES)
def a_column_is_dropped_right_after_its_index(ctx, settings):
    c = ctx.cluster(replicas=0, settings=settings).start()
    c.ok("CREATE TABLE ballast(b); INSERT INTO ballast SELECT zeroblob(1e6) FROM generate_series(1, 17);"
         "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b); CREATE INDEX a ON t(a); CREATE INDEX b ON t(b);"
         "INSERT INTO t SELECT value, value, value FROM generate_series(1, 50000)", timeout_ms=60000)
    c.ok("START FEED")
    c.ok("DROP INDEX a", timeout_ms=60000)
    c.ok("ALTER TABLE t DROP COLUMN a", timeout_ms=60000)
    c.ok("DROP INDEX b", timeout_ms=60000)
    s = open_stream(c).run("BEGIN IMMEDIATE")
    assert c.query("PRAGMA integrity_check(t)", timeout_ms=60000).rows == [["ok"]]
    s.run("ALTER TABLE t DROP COLUMN b", "COMMIT")
    assert unfinished(c) == 0 and c.query("SELECT * FROM t WHERE id = 7").rows == [[7]]


@scenario(long=True, tsan=True, timeout_s=180)
def a_migration_adopts_its_indexes_beside_the_feed(c):
    """These are the statements of a Django migration with atomic = False."""
    fill(c)
    c.ok("INSERT INTO other SELECT zeroblob(1e6) FROM generate_series(1, 12)")  # a small database drops at once
    c.ok("START FEED")
    before = outcomes(c)["adopted"]
    s = open_stream(c, prefix="/parallel/v2", token=tokens.add(c, "migrations", "migrate"))
    s.run("PRAGMA foreign_keys = OFF")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        created = pool.submit(s.run, 'CREATE UNIQUE INDEX "names" ON "big" ("name" DESC)')
        while not created.done():
            c.ok("UPDATE big SET name = name || '!' WHERE id = 7; INSERT INTO big(name) VALUES (random())")
        created.result()
    assert outcomes(c)["adopted"] == before + 1
    assert c.query("PRAGMA integrity_check").value == "ok"
    s.run('DROP INDEX "names"')
    c.wait(lambda: unfinished(c) == 0, 30, "the removal")
    assert outcomes(c)["adopted"] == before + 2
    c.ok("INSERT INTO big(name) VALUES ('name 9')")
    assert c.query("CREATE UNIQUE INDEX names ON big(name)").message == "UNIQUE constraint failed: big.name"
    c.wait(lambda: unfinished(c) == 0, 30, "the removal")
    c.wait_converged()
    c.check_integrity()
