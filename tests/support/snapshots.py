"""Brings a replica to need a snapshot, and reads what the nodes report about it."""
import os
import re
import shutil

SMALL_LOG = {"store": {"segment_size_bytes": 1 << 20, "checkpoint_bytes": 1 << 20, "keep_bytes": 2 << 20}}


def fill(c, megabytes, table="big"):
    """So much data, in transactions of a megabyte."""
    c.ok("CREATE TABLE IF NOT EXISTS %s(id INTEGER PRIMARY KEY, v BLOB)" % table)
    for _ in range(megabytes):
        c.ok("INSERT INTO %s(v) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 10) "
             "SELECT randomblob(100000) FROM n" % table, timeout_ms=60000)


def trim(c, lsn=0, nodes=None):
    """Writes until the logs of nodes do not have the record behind lsn any more. The default is all nodes, because
    any of them can be the master after a restart."""
    def trimmed():
        c.ok("CREATE TABLE IF NOT EXISTS churn(v BLOB); DELETE FROM churn; "
             "INSERT INTO churn VALUES (randomblob(900000))")
        return all(c.node_status(node)["first_lsn"] > lsn + 1 for node in nodes or c.pids())
    c.wait(trimmed, 30, "the log to be trimmed")


def standing(c, node):
    with open(os.path.join(c.data_dir, node + ".state")) as f:
        return f.read().strip()


def log_of(c, node):
    with open(os.path.join(c.data_dir, "log", node + ".log"), errors="replace") as f:
        return f.read()


def pages_sent(c):
    """Of each snapshot that was sent to its end, whoever was master: how many pages travelled, of how many."""
    found = []
    for node in ("node1", "node2", "node3"):
        found += re.findall(r"was sent (\d+) of the snapshot's (\d+) pages", log_of(c, node))
    return [(int(sent), int(size)) for sent, size in found]


def lose_directory(c, node):
    """kill -9 and an empty place where its files were; the supervisor has not had the time to start it between."""
    pid = c.pid(node)
    supervisor = c.freeze("supervisor")
    c.freeze_pid(pid)
    lost = os.path.join(c.ctx.directory, node + ".lost")
    shutil.rmtree(lost, ignore_errors=True)  # of the time before
    shutil.move(os.path.join(c.data_dir, node), lost)
    os.kill(pid, 9)
    c.thaw(supervisor)


def wait_whole(c, nodes=("node1", "node2", "node3")):
    c.wait_all_up(40)
    c.wait_converged(40)
    c.wait(lambda: all(standing(c, n) == "whole" for n in nodes), 10, "every node to count again")
