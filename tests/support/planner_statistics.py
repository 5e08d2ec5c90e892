"""Observes the master's automatic statistics."""
from support.snapshots import log_of


def statistics_rows(c):
    reply = c.query("SELECT tbl, idx, stat FROM sqlite_stat1 ORDER BY 1, 2")
    return [] if "no such table" in reply.text else reply.rows


def covered_tables(c):
    return {table for table, _, _ in statistics_rows(c)}


def are_off(c, reason):
    """Whether the master has decided at some time to gather none."""
    return "automatic statistics are off: " + reason in log_of(c, c.master())
