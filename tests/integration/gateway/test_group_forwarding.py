"""Requests that a node of a group passes on to its master, or to another partition."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from support.group import Group
from support.harness import Context, scenario
from support.hrana import HranaError, execute, open_stream

TABLES = """CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t PARTITION BY (id);
            CREATE TABLE log(id INTEGER PRIMARY KEY, client); ALTER TABLE log PARTITION BY (id)"""


@scenario(start=False)
def pipeline_that_waits_for_locked_keys_is_not_sent_again(ctx: Context) -> None:
    g = Group(ctx, replicas=1)
    g.ok(TABLES)
    replica, = g[1].replicas()

    def write_and_wait(client: int, update: str) -> None:
        stream = open_stream(g[1], replica)
        stream.headers["Grizzly-Timeout-Ms"] = "600"
        with suppress(HranaError):
            stream.pipeline(execute("INSERT INTO log(client) VALUES (?)", client), execute(update))

    for partition in (1, 2):
        key, = g.keys_of(partition, "t", "id")
        g.ok("DELETE FROM log; INSERT INTO t VALUES (?, 0)", [key])
        update = "UPDATE t SET n = n + 1 WHERE id = %d" % key
        holder = open_stream(g[1]).run("BEGIN IMMEDIATE", update)
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(write_and_wait, range(3), [update] * 3))
        holder.run("ROLLBACK")
        assert g.query("SELECT client, count(*) FROM log GROUP BY 1 HAVING count(*) > 1").rows == []


@scenario(start=False)
def script_is_loaded_at_any_node_for_any_partition(ctx: Context) -> None:
    g = Group(ctx, replicas=1)
    g.ok(TABLES)
    for node in (g[1].master(), *g[1].replicas()):
        for partition in (1, 2):
            key, = g.keys_of(partition, "t", "id")
            answer = g[1].client(node).request("POST", "/db/load", "REPLACE INTO t VALUES (%d, '%s');" % (key, node))
            assert answer.json == {"results": [{"last_insert_id": key, "rows_affected": 1}]}, answer.text
            assert g.query("SELECT n FROM t WHERE id = ?", [key]).value == node
