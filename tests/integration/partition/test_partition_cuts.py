"""Reads over several partitions show no half of a transaction, miss no acknowledged write, and delay no writer."""
import http.client
import json
import os
import socket

from support.backups import ACCOUNTS, EACH, Transfers, open_bank
from support.group import Group
from support.harness import scenario

SUMS = ["SELECT sum(balance) FROM bank",
        "SELECT (SELECT sum(balance) FROM bank WHERE id % 2) + (SELECT sum(balance) FROM bank WHERE NOT id % 2)",
        "SELECT sum(b.balance) FROM bank a JOIN bank b ON b.id = %d - a.id" % (ACCOUNTS + 1)]


def lsns(g):
    return [g[p].node_status(g[p].master())["committed_lsn"] for p in g.clusters]


def check_sums(g, transfers, count, **more):
    goal, n = transfers.done + count, 0
    while transfers.done < goal or n < count:
        n += 1
        assert g.query(SUMS[n % len(SUMS)], at=n // len(SUMS) % len(g.clusters) + 1, **more).value == ACCOUNTS * EACH
        assert transfers.failed < 10


@scenario(start=False, tsan=True, long=True)
def reads_show_whole_transactions(ctx):
    g = Group(ctx, partitions=3)
    open_bank(g, is_partitioned=True)
    transfers = Transfers(g[2])
    try:
        check_sums(g, transfers, int(os.environ.get("GRIZZLY_CUT_ROUNDS", 90)))
    finally:
        transfers.stop()
    assert transfers.failed == 0

    # Partitions 2 and 3 each decide a write of all, so no later heartbeat has a mark left to store.
    keys = [g.keys_of(p, "bank", "id")[0] for p in (1, 2, 3)]
    for first in keys[1:]:
        g.ok("".join("UPDATE bank SET balance = 0 WHERE id = %d;" % key for key in [first, *keys]))

    # The read does not ask the decider, and the other partitions may not have finished yet.
    for n in range(15):
        g.ok("".join("UPDATE bank SET balance = %d WHERE id = %d;" % (n, key) for key in keys))
        answer = g.query("SELECT balance FROM bank WHERE id IN (?, ?)", keys[1:], at=3)
        assert answer.rows == [[n], [n]] and [r["node"] for r in answer.must()["remote"]] == [g.show()[1]["address"]]

    def reads_write_nothing():
        before = lsns(g)
        for _ in range(3):
            g.ok(SUMS[0])
        return lsns(g) == before

    # The partitions may still be cleaning up after the transactions, which writes too.
    g.wait_unlocked()
    g[1].wait(reads_write_nothing, 10, "reads of an idle group that write nothing")

    # The client takes nothing for a while, so the second statement asks the partitions after the writes.
    total = g.query(SUMS[0]).value
    response = open_read(g[1], "SELECT pad FROM bank, generate_series(1, 60); " + SUMS[0])
    g.ok("UPDATE bank SET balance = balance + 1")
    g.ok("UPDATE bank SET balance = balance + 1 WHERE id = ?", [keys[1]])
    assert json.load(response)["results"][1]["rows"] == [[total]]


def open_read(c, sql):
    connection = http.client.HTTPConnection(c.address, c.port, timeout=30 * c.ctx.patience)
    connection.request("POST", "/query", json.dumps({"sql": sql}), {"Authorization": "Bearer " + c.token})
    return connection.getresponse()


@scenario(start=False, long=True)
def sums_stay_right_during_failovers(ctx):
    g = Group(ctx, replicas=2)
    open_bank(g, is_partitioned=True)
    transfers = Transfers(g[1])
    try:
        for p in (2, 1):
            check_sums(g, transfers, 15)
            g[p].kill(g[p].master())
            g[p].wait_ready()
        check_sums(g, transfers, 15)
        g[1].wait_all_up()
        assert g.query(SUMS[2], node=g[1].replicas()[0], consistency="stale").value == ACCOUNTS * EACH
    finally:
        transfers.stop()

    # The first of a partition's hosts accepts connections, but never answers.
    with socket.create_server(("127.0.0.1", 0)) as silent:
        g.ok("ALTER PARTITION 2 ADDRESS 127.0.0.1:%d,127.0.0.1:%d" % (silent.getsockname()[1], g[2].port))
        assert g.query(SUMS[0]).value == ACCOUNTS * EACH
