"""grizzlydb and grizzly-proxy hide failovers at / too, and keep the rules of SQLite's single writer there."""
import concurrent.futures

from support.failover_clients import at_paths, fails
from support.lock_replays import kill_master, open_transactions
from support.proxy import response

EVENTS = "CREATE TABLE event(id INTEGER PRIMARY KEY, n)"
APPEND = "INSERT INTO event(n) VALUES (0)"


def keys(c):
    return [key for key, in c.query("SELECT id FROM event").rows]


@at_paths("/")
def programs_for_one_writer_get_no_error_and_miss_no_row(c, _, client):
    def work(number):
        run = client.connect()
        if run("BEGIN IMMEDIATE", "PRAGMA user_version") == [(0,)]:
            run("CREATE TABLE account AS SELECT value AS id, 0 AS n FROM generate_series(0, 3)",
                "PRAGMA user_version = 1")
        run("COMMIT")
        for _ in range(10):
            run("BEGIN IMMEDIATE", APPEND)
            for account, amount in (number, -1), (3 - number, 1):
                (n,), = run("SELECT n FROM account WHERE id = %d" % account)
                run("UPDATE account SET n = %d WHERE id = %d" % (n + amount, account))
            run("COMMIT")

    def poll():
        is_last = all(worker.done() for worker in workers)
        seen.extend(key for key, in reader("SELECT id FROM event WHERE id > %d" % max(seen, default=0)))
        return is_last

    c.ok(EVENTS)
    reader, seen = client.connect(), []
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        workers = [pool.submit(work, number) for number in range(4)]
        c.wait(poll, 60, "the writers")
    assert [worker.exception() for worker in workers] == [None] * 4
    assert seen == list(range(1, 41)) and reader("SELECT DISTINCT n FROM account") == [(0,)]


@at_paths("/", replicas=2)
def a_replay_keeps_its_key_only_if_that_is_still_the_next(c, _, client):
    c.ok(EVENTS)
    run = client.connect()
    row = run("BEGIN IMMEDIATE", "INSERT INTO event(n) VALUES (random()) RETURNING *")
    kill_master(c)
    assert run(APPEND, "COMMIT", APPEND, "SELECT * FROM event") == [*row, (2, 0), (3, 0)]
    run("BEGIN IMMEDIATE", APPEND)
    with client.held_back():
        kill_master(c)
        c.ok(APPEND)
    with fails(client.LOSS, "another result"):
        run("COMMIT")
    assert keys(c) == [1, 2, 3, 4]


@at_paths("/", "/parallel/", "/read-committed/", replicas=2)
def a_migration_that_inserts_a_row_survives(c, _, client):
    c.ok(EVENTS)
    run = client.connect()
    row = run("BEGIN", "CREATE TABLE a(x)", "INSERT INTO event(n) VALUES (random()) RETURNING *")
    kill_master(c)
    assert run("COMMIT", "SELECT * FROM a", "SELECT * FROM event") == row


@at_paths("/", "/read-committed/", settings={"query": {"turn_ms": 60000}})
def a_lost_first_request_leaves_no_lock(c, relay, client):
    c.ok(EVENTS + ";" + APPEND)
    caught = relay.intercept(b"BEGIN", lambda request: request.forward() and None)
    assert client.connect()("BEGIN IMMEDIATE", "UPDATE event SET n = n + 1", "COMMIT", "SELECT n FROM event") == [(1,)]
    c.wait(lambda: caught and not open_transactions(c), 10, "the first attempt to be cancelled")


@at_paths("/", "/parallel/", clients=("driver",))
def rows_that_exceed_an_idempotency_record_cost_no_temporary_table(c, _, client):
    c.ok(EVENTS)
    for create in "create temp table scratch", 'CREATE TABLE IF NOT EXISTS "temp".scratch':
        run = client.connect()
        (text,), = run(create + " AS SELECT 7", APPEND + " RETURNING hex(zeroblob(600000))")
        assert len(text) == 1200000 and run("SELECT * FROM scratch") == [(7,)]
    assert keys(c) == [1, 2]


@at_paths("/", "/concurrent/")
def keys_need_no_other_path(c, relay, client):
    def forbid_other_paths(request):
        is_other = request.head.split()[1].startswith((b"/parallel/", b"/read-committed/"))
        return response(403, b"<html>forbidden</html>") if is_other else request.forward()

    c.ok(EVENTS)
    relay.handle = forbid_other_paths
    for count, (text, sqls) in enumerate([(b"INSERT", [APPEND]), (b"COMMIT", ["BEGIN", APPEND, "COMMIT"])], 1):
        caught = relay.intercept(text, lambda request: request.forward() and None)
        client.connect()(*sqls)
        assert caught[0].has_key and len(keys(c)) == count
