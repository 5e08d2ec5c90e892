"""At /read-committed/, the replays of grizzlydb and grizzly-proxy leave out plain reads, and still lose no update."""
import json

from support import hrana
from support.failover_clients import CLIENTS, at_paths, fails
from support.lock_replays import LOCK, TABLES, kill_master

PATH = "/read-committed/"
ADD = "UPDATE job SET n = n + 1 WHERE id = %d"
READ = "SELECT n FROM job WHERE id = %d"
# While job 9 is unchanged, it fails after many rows.
FAILING_READ = "SELECT json(iif(n = 0 AND value = 2000, '{', 1)) FROM generate_series(1, 2000), job WHERE job.id = 9"


def fail_over_and_run(c, client, sql):
    with client.held_back():
        kill_master(c)
        c.ok(sql)


def open_stream(client):
    return hrana.open_stream(client.proxy, prefix=PATH + "v3")


@at_paths(PATH, clients=CLIENTS, replicas=2)
def only_a_change_of_a_locked_row_fails_the_replay(c, relay, client):
    def note_path(request):
        heads.append(request.head)
        return request.forward()

    c.ok(TABLES)
    heads, relay.handle = [], note_path
    worker, counter, locker = (client.connect() for _ in range(3))
    assert worker("BEGIN", READ % 9, LOCK % 1, ADD % 2, "SAVEPOINT s", READ % 9, ADD % 2, READ % 2) == [(2,)]
    with fails("SQLITE_ERROR", "JSON"):
        worker(FAILING_READ)
    assert counter("BEGIN", ADD % 3, READ % 3) == [(1,)]
    locker("BEGIN", LOCK % 4)
    fail_over_and_run(c, client, "UPDATE job SET n = 10 WHERE id IN (3, 4, 9)")
    for run in counter, locker:
        with fails():
            run("COMMIT")
    assert worker(READ % 9) == [(10,)]
    c.ok(ADD % 9)
    assert worker(READ % 9) == [(11,)]
    assert worker("ROLLBACK TO s", "COMMIT", "SELECT n FROM job WHERE id IN (2, 3)") == [(1,), (10,)]
    assert all(head.startswith((b"GET /ready ", b"POST " + PATH.encode())) for head in heads)


@at_paths(PATH, replicas=2)
def a_select_with_locks_may_also_return_rows_that_change(c, _, client):
    joined = "SELECT a.n, b.n FROM job a, job b WHERE a.id = %d AND b.id = 9 AND b.n = 0 FOR UPDATE OF a"
    c.ok(TABLES)
    worker, loser, other = (client.connect() for _ in range(3))
    worker("BEGIN", joined % 1, "SELECT * FROM (SELECT * FROM job WHERE id = 2 FOR UPDATE SKIP LOCKED), job")
    loser("BEGIN", joined % 3)
    fail_over_and_run(c, client, "UPDATE job SET n = 10 WHERE id IN (3, 9)")
    with fails():
        loser("COMMIT")
    assert worker(READ % 9) == [(10,)]
    assert other("BEGIN", "SELECT id FROM job WHERE id <= 3 FOR UPDATE SKIP LOCKED") == [(3,)]
    worker("COMMIT")


@at_paths(PATH, replicas=2)
def a_replay_locks_only_its_earlier_keys_of_two_columns(c, _, client):
    c.ok("CREATE TABLE pair(a, b COLLATE NOCASE, n, PRIMARY KEY (a, b)) WITHOUT ROWID;"
         "INSERT INTO pair VALUES (1, 'X', 0), (2, 'y', 0), (2, 'x', 1)")
    run = client.connect()
    assert run("BEGIN", "SELECT a, b FROM pair WHERE n = 0 ORDER BY a FOR UPDATE") == [(1, "X"), (2, "y")]
    fail_over_and_run(c, client, "UPDATE pair SET n = 0 WHERE n = 1")
    run("UPDATE pair SET n = 5 WHERE a = 1")
    rival = client.connect()
    assert rival("BEGIN", "SELECT a, b FROM pair FOR UPDATE SKIP LOCKED") == [(2, "x")]
    run("COMMIT")


@at_paths(PATH, replicas=2)
def a_row_that_was_locked_and_reloaded_loses_no_update(c, _, client):
    c.ok(TABLES + "; CREATE VIEW jobs AS SELECT * FROM job")
    for key, table in (1, "job"), (2, "jobs"):
        run = client.connect()
        assert run("BEGIN", "SELECT id FROM %s WHERE id = %d FOR UPDATE" % (table, key), READ % key) == [(0,)]
        fail_over_and_run(c, client, "UPDATE job SET n = n + 50 WHERE id = %d" % key)
        with fails():
            run("UPDATE job SET n = 1 WHERE id = %d" % key, "COMMIT")
    assert c.query("SELECT n FROM job WHERE id <= 2").rows == [[50], [50]]


@at_paths(PATH, replicas=2)
def a_duplicate_is_not_removed_by_a_replay_after_an_insert_has_met_it(c, _, client):
    c.ok(TABLES)
    skipped, violated, untouched, updater = (client.connect() for _ in range(4))
    for key, run in enumerate([skipped, violated, untouched], 1):
        run("BEGIN", "DELETE FROM job WHERE id = %d" % key)
    updater("BEGIN", ADD % 4, LOCK % 5)
    with client.held_back():
        kill_master(c)
        direct = hrana.open_stream(c, prefix=PATH + "v3").run("INSERT OR IGNORE INTO job VALUES (1, 7), (4, 7), (5, 7)")
        with hrana.fails("SQLITE_CONSTRAINT"):
            direct.run("INSERT INTO job VALUES (2, 7)")
    for run in skipped, violated:
        with fails():
            run("COMMIT")
    untouched("COMMIT")
    assert updater("COMMIT", "SELECT * FROM job WHERE id <= 4") == [(1, 0), (2, 0), (4, 1)]


@at_paths(PATH, replicas=2)
def a_write_that_changes_no_value_counts_as_a_lock_at_any_url(c, _, client):
    touch = "UPDATE job SET n = n WHERE id = %d"
    rivals = [("", []), ("", ["BEGIN IMMEDIATE"]), ("/parallel", ["BEGIN IMMEDIATE"]), ("/concurrent", ["BEGIN"]),
              ("/read-committed", [])]
    c.ok(TABLES)
    runs = [client.connect() for _ in range(len(rivals) + 2)]
    for key, run in enumerate(runs, 1):
        run("BEGIN", LOCK % key, "SELECT count(*) FROM trial")
    with client.held_back():
        kill_master(c)
        c.ok(touch % 1)
        for key, (path, opening) in enumerate(rivals, 2):
            hrana.open_stream(c, prefix=path + "/v3").run(
                *opening, touch % key, "INSERT INTO trial VALUES (%d)" % key, *["COMMIT"] * len(opening))
    for run in runs[:-1]:
        with fails():
            run("INSERT INTO trial DEFAULT VALUES", "COMMIT")
    runs[-1]("COMMIT")


@at_paths(PATH, replicas=2)
def neither_own_duplicates_nor_large_writes_of_others_fail_a_replay(c, _, client):
    c.ok(TABLES)
    run = client.connect()
    run("BEGIN", "INSERT OR IGNORE INTO job VALUES (1, 7)", "DELETE FROM job WHERE id = 1")
    with client.held_back():
        kill_master(c)
        direct = hrana.open_stream(c, prefix=PATH + "v3")
        direct.run("INSERT INTO trial SELECT value FROM generate_series(1, 19000)")
        direct.run("INSERT INTO job SELECT id + 10, 0 FROM trial LIMIT 1000", "UPDATE job SET n = 0 WHERE id > 10",
                   "INSERT OR IGNORE INTO job SELECT value, 0 FROM generate_series(10, 300)")
        for _ in range(2):
            direct.run("UPDATE trial SET id = id", "UPDATE trial SET id = id + 20000")
    assert run("COMMIT", "SELECT min(id) FROM job") == [(2,)]


@at_paths(PATH, replicas=2)
def a_row_that_an_update_has_locked_and_skipped_loses_no_update(c, _, client):
    c.ok(TABLES)
    run = client.connect()
    assert run("BEGIN", "UPDATE OR IGNORE job SET id = 2 WHERE id = 1", READ % 1) == [(0,)]
    fail_over_and_run(c, client, ADD % 1)
    with fails(client.LOSS, "another result"):
        run("UPDATE job SET n = 5 WHERE id = 1", "COMMIT")


@at_paths(PATH, replicas=2)
def the_reads_of_an_exclusive_transaction_are_compared(c, _, client):
    c.ok(TABLES)
    run = client.connect()
    run("BEGIN EXCLUSIVE", READ % 9, ADD % 1)
    fail_over_and_run(c, client, ADD % 9)
    with fails(client.LOSS, "another result"):
        run("COMMIT")


@at_paths(PATH, replicas=2)
def plain_reads_do_not_fill_the_log(c, _, client):
    c.ok(TABLES)
    run = client.connect()
    run("BEGIN", ADD % 1, *[READ % 9 + " -- " + "x" * 900000] * 20)
    kill_master(c)
    assert run("COMMIT", READ % 1) == [(1,)]


@at_paths(PATH, clients=["proxy"], replicas=2)
def conditions_and_stored_sql_of_reads_stay_as_they_were(c, _, client):
    def batch(key):
        conditions = [{"type": "ok", "step": 0}, {"type": "error", "step": 1}, {"type": "ok", "step": 1}]
        writes = [{"stmt": {"sql": ADD % key}, "condition": condition} for condition in conditions]
        return {"steps": [{"stmt": {"sql_id": 1}}, {"stmt": {"sql": FAILING_READ}}, *writes, {"stmt": {"sql_id": 1}}]}

    c.ok(TABLES)
    stream, read = open_stream(client).run("BEGIN"), {"type": "execute", "stmt": {"sql_id": 1}}
    stream.pipeline({"type": "store_sql", "sql_id": 1, "sql": READ % 9}, read)
    assert "replay" not in str(stream.pipeline(read, {"type": "batch", "batch": batch(1)}))
    lines = stream.post("/cursor", batch=batch(2)).body
    stream.baton = json.loads(lines.splitlines()[0])["baton"]
    fail_over_and_run(c, client, ADD % 9)
    assert hrana.rows_of(stream.ask(read)["result"]) == [(1,)] and b"replay" not in lines
    assert stream.run("COMMIT").rows("SELECT n FROM job WHERE id <= 2") == [(2,), (2,)]


@at_paths(PATH, clients=CLIENTS, replicas=2)
def a_skipping_insert_after_ddl_is_replayed(c, _, client):
    """Only a master that expects replays locks the duplicates, so the first run has no lock receipt."""
    c.ok(TABLES)
    migration = client.connect()
    migration("BEGIN", "CREATE TABLE added(n)", "INSERT OR IGNORE INTO job(id, n) VALUES (1, 7), (1000, 7)")
    fail_over_and_run(c, client, ADD % 9)
    assert migration("COMMIT", "SELECT id FROM job WHERE n = 7") == [(1000,)]
