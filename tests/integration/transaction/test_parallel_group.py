"""In a group, transactions at /parallel/ keep their key locks while they wait, and need no retry loop."""
import concurrent.futures
import random

from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream

BEGINS = ("BEGIN", "BEGIN DEFERRED", "BEGIN IMMEDIATE")
READ = "SELECT n FROM item WHERE id = %d"
ADD = "UPDATE item SET n = n + 1 WHERE id = %d"
SCHEMA = """
    CREATE TABLE item(id INTEGER PRIMARY KEY, n); ALTER TABLE item PARTITION BY (id);
    CREATE TABLE line(id INTEGER PRIMARY KEY, item INT); ALTER TABLE line PARTITION BY (item);
    CREATE TABLE ordinary(id INTEGER PRIMARY KEY, item INT);
    CREATE TABLE copied(id INTEGER PRIMARY KEY, item INT); ALTER TABLE copied COPY TO ALL PARTITIONS"""


def start(ctx):
    """Returns the group, and two keys of each partition. No lock expires, so only the search can end a deadlock."""
    g = Group(ctx, settings={"query": {"turn_ms": 600000}})
    g.ok(SCHEMA)
    keys = g.keys_of(1, "item", "id", 2) + g.keys_of(2, "item", "id", 2)
    g.ok("INSERT INTO item VALUES " + ", ".join("(%d, 0)" % key for key in keys))
    return g, keys


def parallel(c):
    s = open_stream(c, prefix="/parallel/v2")
    s.headers["Grizzly-Timeout-Ms"] = "100000"
    return s


def wait_until_blocked(g, count=1):
    def blocked():
        return [row for row in g.ok("SHOW QUERIES", format="objects")["rows"] if row["blocked_by"]]
    g[1].wait(lambda: len(blocked()) >= count, 30, "statements to wait for keys")


def total(g):
    return g.query("SELECT sum(n) FROM item").value


@scenario(start=False, timeout_s=120)
def a_transaction_keeps_its_locks_unless_it_is_the_victim_of_a_deadlock(ctx):
    g, (a, b, far, _) = start(ctx)
    first, second, third = parallel(g[1]), parallel(g[2]), parallel(g[1])
    pool = concurrent.futures.ThreadPoolExecutor()
    for begin, end in (*((begin, "COMMIT") for begin in BEGINS), ("SAVEPOINT s", "RELEASE s")):
        first.run(begin, READ % a)
        second.run(begin, ADD % b)
        third.run("BEGIN READONLY", READ % a, "COMMIT", "BEGIN CONCURRENT", ADD % a, "ROLLBACK")
        waiting = [pool.submit(third.run, ADD % a), pool.submit(first.run, READ % b, ADD % a, end)]
        wait_until_blocked(g, 2)
        second.run(end)
        assert [future.result() for future in waiting] == [third, first]
    assert total(g) == 12

    for other in (b, far):  # The older transaction gives way, because it has read nothing.
        second.run("BEGIN", ADD % a)
        first.run("BEGIN", READ % other)
        victim = pool.submit(second.run, ADD % other, "COMMIT")
        first.run(ADD % a, "COMMIT")
        victim.result()
    assert total(g) == 18

    second.run("BEGIN", READ % far)  # A request gives way too.
    victim = pool.submit(third.run, "UPDATE item SET n = n + 1")
    wait_until_blocked(g)
    second.run(ADD % a, "COMMIT")
    victim.result()
    assert total(g) == 23

    first.run("BEGIN", READ % far)  # No serial order has the results of both.
    second.run("BEGIN", READ % a)
    winner = pool.submit(first.run, ADD % a, "COMMIT")
    with fails("SQLITE_BUSY"):
        second.run(ADD % far, "COMMIT")
    winner.result()
    assert total(g) == 24


@scenario(start=False, timeout_s=180)
def sixteen_clients_need_no_retry_loop(ctx):
    g, keys = start(ctx)

    def shop(client, table):
        s, made = parallel(g[1 + client % 2]).run(BEGINS[client % 3]), []
        if table == "copied":
            made.append([s.value("INSERT INTO copied(item) VALUES (0) RETURNING id"), 0])
        for key in sorted(random.Random(client).sample(keys, 2), key=keys.index, reverse=True):  # partition 2 first
            s.rows("UPDATE item SET n = ? WHERE id = ?", s.value(READ % key) + 1, key)
        made.append([s.value("INSERT INTO %s(item) VALUES (?) RETURNING id" % table, key), key])
        s.run("COMMIT")
        return made

    def transfer(client):
        parallel(g[1 + client % 2]).run("BEGIN", *(ADD % k for k in random.Random(client).sample(keys, 3)), "COMMIT")

    pool = concurrent.futures.ThreadPoolExecutor(16)
    for table in ("line", "ordinary", "copied"):
        made = sorted(sum(pool.map(shop, range(16), [table] * 16), []))
        assert g.query("SELECT * FROM %s ORDER BY id" % table, at=2).rows == made
    list(pool.map(transfer, range(16)))
    assert total(g) == 16 * (3 * 2 + 3)
