"""Asks a cluster or a group why a statement takes the general path."""
FEDERATED, PARTITIONS = "EXPLAIN FEDERATED ", "EXPLAIN PARTITIONS "
GENERAL = "general, because of "


def reason_in(columns, rows):
    """Takes the result of either EXPLAIN. The reason begins with the token that is not on the list; None if none is."""
    for row in (dict(zip(columns, row)) for row in rows):
        if row.get("strategy", "").startswith(GENERAL):
            return row["strategy"].removeprefix(GENERAL)
        if row.get("reason"):
            return row["reason"]
    return None


def reason_of(site, explain, sql, params=None):
    plan = site.ok(explain + sql, params)
    return reason_in(plan["columns"], plan["rows"])
