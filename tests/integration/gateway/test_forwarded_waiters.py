"""Requests that wait for one row lock on another node leave connections for the other clients, and for the holder."""
from concurrent.futures import ThreadPoolExecutor

from support.claims import PATIENT, claim_metric, parallel
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream

SETTINGS = {"query": PATIENT, "remote": {"max_connections": 1}, "http": {"workers": 1}}
TABLES = "CREATE TABLE job(n); INSERT INTO job VALUES (0); CREATE TABLE other(n)"
LOCK = "SELECT n FROM job FOR UPDATE"
ADD = "UPDATE job SET n = n + 1"
PREFIXES = "/v2", "/parallel/v2", "/read-committed/v2"
WAITERS = 8


def await_waiters(owner, count):
    owner.wait(lambda: claim_metric(owner, "waiters") >= count, 20, "%d waiters" % count)


def check_waiters(owner, c, node):
    """The cluster `owner` has the rows, and all clients are connected to that node of c."""
    senders = [lambda sql, prefix=prefix: open_stream(c, node, prefix).run(sql) for prefix in PREFIXES]
    senders.append(lambda sql: c.ok(sql, node=node))
    c.ok(TABLES)
    for send in senders:
        holder = parallel(c, node).run("BEGIN", LOCK)
        results = ThreadPoolExecutor(WAITERS).map(send, [ADD, LOCK] * (WAITERS // 2))
        await_waiters(owner, WAITERS)
        for bystander in senders:
            bystander("INSERT INTO other VALUES (1)")
            bystander("SELECT * FROM job")
        holder.run(ADD, "COMMIT")
        list(results)
    assert c.query(LOCK).value == len(senders) * (WAITERS // 2 + 1)


@scenario(replicas=1, settings=SETTINGS)
def waiters_do_not_stall_a_replica(c):
    check_waiters(c, c, c.replicas()[0])


@scenario(start=False)
def waiters_do_not_stall_a_router(ctx):
    g = Group(ctx, settings=SETTINGS)
    check_waiters(g[1], g[2], None)


@scenario(replicas=1, settings={**SETTINGS, "http": {"connections_max": 64}})
def a_commit_passes_more_waiters_than_get_connections(c):
    """Of 16 extra connections, requests outside a transaction get 8."""
    c.ok(TABLES)
    replica = c.replicas()[0]
    holder = parallel(c, replica).run("BEGIN", LOCK)
    results = ThreadPoolExecutor(24).map(lambda sql: c.ok(sql, node=replica), [ADD] * 24)
    await_waiters(c, 9)
    holder.run(ADD, "COMMIT")
    list(results)
    assert c.query(LOCK).value == 25
