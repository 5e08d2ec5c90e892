"""A group of two partitions, and requests that wait in any of its partitions."""
import concurrent.futures

from support.claims import PATIENT, claim_metric
from support.group import Group

READ = "SELECT n FROM item WHERE id = %d"
ADD = "UPDATE item SET n = n + 1 WHERE id = %d"
TOTAL = "SELECT sum(n) FROM item"
SCHEMA = """
    CREATE TABLE item(id INTEGER PRIMARY KEY, n NOT NULL, note); ALTER TABLE item PARTITION BY (id);
    CREATE TABLE line(id INTEGER PRIMARY KEY, item INT); ALTER TABLE line PARTITION BY (item);
    CREATE TABLE ordinary(id INTEGER PRIMARY KEY, item INT);
    CREATE TABLE copied(id INTEGER PRIMARY KEY, item INT); ALTER TABLE copied COPY TO ALL PARTITIONS"""


def fill(g):
    """Returns two keys of each partition."""
    g.ok(SCHEMA)
    keys = g.keys_of(1, "item", "id", 2) + g.keys_of(2, "item", "id", 2)
    g.ok("INSERT INTO item(id, n) VALUES " + ", ".join("(%d, 0)" % key for key in keys))
    return keys


def start(ctx, replicas=0, **query):
    """No wait times out by default, so a request that returns has not waited for an open transaction."""
    g = Group(ctx, replicas=replicas, settings={"query": {**PATIENT, **query}})
    return g, fill(g)


def blocked(g):
    return [row for row in g.ok("SHOW QUERIES", format="objects")["rows"] if row["blocked_by"]]


def only_waiter(g):
    """A waiter is briefly listed as running whenever it tries again."""
    row, = g[1].wait(lambda: blocked(g), 30, "a waiter")
    return row


def in_background(action, *arguments):
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(action, *arguments)
    pool.shutdown(wait=False)
    return future


def waiting(g, action, *arguments):
    """Returns a future once SHOW QUERIES names the holder for which the action waits."""
    before = {row["id"] for row in blocked(g)}
    future = in_background(action, *arguments)
    g[1].wait(lambda: future.done() or {row["id"] for row in blocked(g)} - before, 30, "a response or a wait")
    assert not future.done(), ("it has not waited", arguments, future.result())
    return future


def wait_until_released(g):
    g[1].wait(lambda: not any(claim_metric(c, "bytes") for c in g.clusters.values()), 30, "all claims to end")
