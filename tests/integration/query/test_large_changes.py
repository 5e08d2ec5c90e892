"""Indexes that take long, built in slices beside other writes."""
import http.client
import threading

from support.harness import scenario
from support.hrana import open_stream
from support.load import Load

ROWS = 200000
UNFINISHED = "SELECT count(*) FROM sqlite_schema WHERE name = '_grizzly_building'"


def fill(c):
    c.ok("CREATE TABLE big(id INTEGER PRIMARY KEY, name TEXT, n); CREATE TABLE other(n)")
    c.ok("INSERT INTO big WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT %d) "
         "SELECT n, 'name ' || (n * 7919 %% %d), n FROM c" % (ROWS, ROWS))


def unfinished(c):
    return c.query(UNFINISHED).value


@scenario(timeout_s=90, long=True)
def an_index_is_built_beside_writes_and_survives_its_master(c):
    """The master dies amid the work: the next one takes out what there is, and does what the client asks again."""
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


@scenario(replicas=0, long=True, timeout_s=180)
def a_column_is_dropped_right_after_its_index(c):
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
