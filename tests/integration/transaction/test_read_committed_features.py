"""Transactions at /read-committed/ together with roles, the change feed, virtual tables, cursors and cancels."""
import concurrent.futures
import json

from support import tokens
from support.claims import PATIENT, at_once, claim_metric, read_committed, waiting
from support.harness import scenario
from support.hrana import CLOSE, execute, fails, open_stream

SHARED = {"replicas": 0, "settings": {"query": PATIENT}}
SCHEMA = """
CREATE TABLE IF NOT EXISTS counter(id INTEGER PRIMARY KEY, name TEXT, n INT);
CREATE TABLE IF NOT EXISTS history(name, n);
CREATE TRIGGER IF NOT EXISTS counted AFTER UPDATE ON counter BEGIN INSERT INTO history VALUES (new.name, new.n); END;
CREATE TABLE IF NOT EXISTS filler(x);
DELETE FROM counter; DELETE FROM history;
INSERT INTO counter VALUES (1, 'a', 0), (2, 'b', 0);
"""
ADD = "UPDATE counter SET n = n + 1 WHERE name = '%s'"
READ = "SELECT n FROM counter WHERE name = '%s'"
LONG_LOG = [execute("INSERT INTO filler VALUES (1)")] * 70


def add_after_lock(s, name):
    s.rows("UPDATE counter SET n = ? WHERE name = ?", s.value(READ % name + " FOR UPDATE") + 1, name)


def add_in_script(s, name):
    s.ask({"type": "sequence", "sql": ";".join(["SAVEPOINT s", ADD % name, "ROLLBACK TO s", ADD % name])})


def add_in_cursor(s, name):
    s.cursor(READ % name, ADD % name)


def add_by_stored_sql(s, name):
    s.ask({"type": "store_sql", "sql_id": 1, "sql": ADD % name})
    s.ask({"type": "execute", "stmt": {"sql_id": 1}})


def add_after_long_log(s, name):
    s.pipeline(*LONG_LOG)
    s.run(ADD % name)


@scenario(tsan=True, **SHARED)
def concurrent_writers_store_the_values_that_they_read_back(c):
    c.ok(SCHEMA)
    c.ok("START FEED")
    tokens.reload_with(c, roles={"editor": {"select": ["counter"], "update": ["counter"], "insert": ["filler"]}})
    token = tokens.add(c, "editor", "editor")
    ways = [add_after_lock, add_in_script, add_in_cursor, add_by_stored_sql, add_after_long_log]

    def add(i):
        s, name = open_stream(c, None, "/read-committed/v3", token).run("BEGIN"), "ab"[i % 2]
        ways[i % len(ways)](s, name)
        n = s.value(READ % name)
        s.run("COMMIT").ask(CLOSE)
        return name, n

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        seen = sorted(pool.map(add, range(60)))
    assert seen == [(name, n) for name in "ab" for n in range(1, 31)]
    assert read_committed(c).rows("SELECT * FROM history ORDER BY name, n") == seen
    assert claim_metric(c, "bytes") == 0


@scenario(shared=True)
def a_search_sees_new_commits_and_its_own_rows_in_a_long_transaction(c):
    c.ok(SCHEMA)
    c.ok("""CREATE TABLE doc(id INTEGER PRIMARY KEY, body, v F32_BLOB(2));
            CREATE INDEX near ON doc(libsql_vector_idx(v));
            CREATE VIRTUAL TABLE words USING fts5(body, content = doc);
            CREATE TRIGGER added AFTER INSERT ON doc
            BEGIN INSERT INTO words(rowid, body) VALUES (new.id, new.body); END""")
    insert = "INSERT INTO doc(body, v) VALUES ('bear', vector('[1, 2]'))"
    s = read_committed(c).run("BEGIN")
    s.pipeline(*LONG_LOG)
    for count, search in (2, "words('bear')"), (4, "vector_top_k('near', '[1, 1]', 9)"):
        s.run(insert)
        at_once(c, c.ok, insert)
        assert s.value("SELECT count(*) FROM " + search) == count
    s.run("COMMIT")


@scenario(shared=True)
def cancelling_a_waiter_releases_its_locks(c):
    c.ok(SCHEMA)
    holder, waiter = read_committed(c).run("BEGIN", ADD % "a"), read_committed(c)
    waiter.headers = {"Grizzly-Cancel-Key": "waiter"}
    cancelled = waiting(c, waiter.run("BEGIN", ADD % "b").run, ADD % "a")
    assert c.client().request("POST", "/read-committed/cancel", json.dumps({"cancel_key": "waiter"})).http == 200
    with fails("CANCELLED"):
        cancelled.result()
    holder.run(ADD % "b", "COMMIT")
    assert holder.rows("SELECT n FROM counter") == [(1,), (1,)]
