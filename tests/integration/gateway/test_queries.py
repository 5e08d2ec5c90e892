"""SHOW QUERIES, CANCEL QUERY and SHOW STATEMENTS."""
import concurrent.futures
import json
import socket

from support import hrana, members, memory, tokens
from support.group import Group, address
from support.harness import scenario
from support.statements import ENDLESS, refused

SETTINGS = {"query": {"turn_ms": 60000, "timeout_ms": 300000, "stream_idle_ms": 300000, "slow_threads": 1},
            "sql": {"double_quoted_strings": True}}
SHARED = {"settings": dict(SETTINGS, mcp=True)}
FOREVER = "(%s SELECT max(n) FROM c)" % ENDLESS


def start(function, *args, **more):
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(function, *args, **more)
    pool.shutdown(wait=False)
    return future


def show(c, what):
    """The rows of a response to which all nodes have contributed."""
    def ask():
        answer = c.ok("SHOW " + what, format="objects")
        return "warning" not in answer and answer
    return c.wait(ask, 30, "all nodes to respond")["rows"]


def listed(c, text, state="running", **columns):
    wanted = dict(columns, state=state).items()
    row, = c.wait(lambda: [r for r in show(c, "QUERIES") if text in r["sql"] and wanted <= r.items()], 30,
                  "%s to be %s" % (text, wanted))
    return row


def cancel(c, row, node=None):
    """On a slow machine, the query or a node may take longer than CANCEL QUERY waits."""
    answer = c.query("CANCEL QUERY '%s'" % row["id"], node=node)
    assert "undone" in answer.message if answer.ok else answer.code in ("TIMEOUT", "REMOTE_ERROR"), answer
    c.wait(lambda: c.query("CANCEL QUERY '%s'" % row["id"]).code == "NOT_FOUND", 30, "the query to end")


def totals(c, table, *columns):
    return {r["sql"]: tuple(r[name] for name in columns) for r in show(c, "STATEMENTS") if table in r["sql"]}


@scenario(shared=True, quick=True)
def a_request_is_listed_once_and_undone_in_every_protocol(c):
    c.ok("CREATE TABLE a(n)")
    write, replica = "INSERT INTO a VALUES ('text'), (%s)" % FOREVER, c.replicas()[0]
    token = tokens.add(c, "shop", "write")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1", replica).ok, 20, "the token")
    victim = start(tokens.ask, c, token, "INSERT INTO a VALUES (1); " + write, replica, request_id="mine",
                   headers={"Grizzly-Cancel-On-Close": "1"})
    row = listed(c, "INTO a", token="shop", node=c.master(), request_id="mine")
    assert row["sql"] == "INSERT INTO a VALUES (1); " + write
    for sql in "SHOW QUERIES", "SHOW STATEMENTS", "RESET STATEMENTS", "CANCEL QUERY '%s'" % row["id"]:
        tokens.ask(c, token, sql).must_fail(403, "FORBIDDEN")
    cancel(c, row, replica)
    assert "outcome" not in victim.result().must_fail(499, "CANCELLED")

    read = "SELECT " + FOREVER
    for path, body in (("/db/execute", [write, "INSERT INTO a VALUES (2)"]), ("/db/load", write),
                       ("/v2/pipeline", {"requests": [hrana.transaction("INSERT INTO a VALUES (3)", write)]}),
                       ("/v2/pipeline", {"requests": [hrana.execute(read)]}),
                       ("/query", {"sql": read}), ("/query", {"sql": read, "consistency": "stale"}),
                       ("/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call",
                                 "params": {"name": "query", "arguments": {"sql": read}}})):
        victim = start(c.client(replica).request, "POST", path, body if body is write else json.dumps(body))
        cancel(c, listed(c, ""))
        assert "cancelled by an administrator" in victim.result().text, path
    assert c.query("SELECT count(*) FROM a").value == 0


@scenario(shared=True)
def holders_and_waiters_have_their_clients_addresses(c):
    def stream_from(source, node):
        stream = hrana.open_stream(c, node, token=token)
        client = stream.client
        client.open_socket = lambda: socket.create_connection((client.host, client.port), client.timeout_s, (source, 0))
        stream.headers["Grizzly-Client"] = "a client from 127.0.0.99"  # It counts only from a node.
        return stream

    c.ok("CREATE TABLE located(n)")
    token, nodes = tokens.add(c, "worker", "write"), [c.master(), c.replicas()[0]]
    c.wait(lambda: all(tokens.ask(c, token, "SELECT 1", node).ok for node in nodes), 20, "the token")
    for holders_node, waiters_node in nodes, nodes[::-1]:
        holder = stream_from("127.0.0.7", holders_node).run("BEGIN IMMEDIATE", "INSERT INTO located VALUES (1)")
        waiter = start(stream_from("127.0.0.8", waiters_node).run, "INSERT INTO located SELECT 2")
        assert listed(c, "INTO located", "idle in transaction").popitem() == ("client_addr", "127.0.0.7")
        assert listed(c, "located SELECT", "waiting")["client_addr"] == "127.0.0.8"
        holder.run("COMMIT")
        waiter.result()


@scenario(shared=True)
def a_client_cannot_hide_a_query_with_the_headers_of_nodes(c):
    token = tokens.add(c, "curious", "read")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1").ok, 20, "the token")

    def ask(sql, depth):
        return tokens.ask(c, token, sql, headers={"Grizzly-Forwarded": "1", "Grizzly-Node-Proof": "1",
                                                  "Grizzly-Query": "7 8 %d 0 1 0 other" % depth})

    victims = [start(ask, "SELECT %s AS hidden%d" % (FOREVER, depth), depth) for depth in (1, 2)]
    for row in [listed(c, "hidden%d" % depth, token="curious") for depth in (1, 2)]:
        cancel(c, row)
    for victim in victims:
        victim.result().must_fail(499, "CANCELLED")
    assert ask("SELECT json('{') AS uncounted", 1).http == 400
    assert list(totals(c, "uncounted", "calls", "errors").values()) == [(1, 1)]


@scenario(settings=SETTINGS, replicas=0, tsan=True)
def a_cancel_works_while_the_writer_and_all_slow_threads_are_busy(c):
    c.ok("CREATE TABLE b(n)")
    unread = [c.open_query(ENDLESS + "SELECT zeroblob(60000) AS unread%d FROM c" % i) for i in range(3)]
    reads = [listed(c, "unread%d" % i) for i in range(3)]
    stream = hrana.open_stream(c).run("BEGIN IMMEDIATE", "INSERT INTO b VALUES (1)")
    holder = listed(c, "INSERT INTO b VALUES (1)", "idle in transaction")
    victim = start(stream.rows, "UPDATE b SET n = " + FOREVER)
    listed(c, "UPDATE b", id=holder["id"])
    dropped, kept = (start(c.query, "INSERT INTO b SELECT %d AS write%d" % (i, i)) for i in (2, 3))
    listed(c, "write3", "waiting", blocked_by=holder["id"])
    cancel(c, listed(c, "write2", "waiting", blocked_by=holder["id"]))
    dropped.result().must_fail(499, "CANCELLED")
    cancel(c, holder)
    with hrana.fails("CANCELLED"):
        victim.result()
    kept.result().must()
    assert stream.run("ROLLBACK").rows("SELECT n FROM b") == [(3,)]
    for row, sock in zip(reads, unread):
        cancel(c, row)
        with sock, sock.makefile("rb") as response:
            assert b'"code":"CANCELLED"' in response.read()[-300:]


@scenario(shared=True)
def an_idle_transaction_is_undone_and_frees_its_lock(c):
    c.ok("CREATE TABLE d(n)")
    stream = hrana.open_stream(c, c.replicas()[0]).run("BEGIN", "INSERT INTO d VALUES ('%s')" % ("é" * 2000))
    holder = listed(c, "INTO d", "idle in transaction")
    assert holder["sql"].endswith("é…")
    other = start(hrana.open_stream(c).run, "BEGIN", "REPLACE INTO d VALUES (2)", "COMMIT")
    listed(c, "REPLACE", "waiting", blocked_by=holder["id"])
    cancel(c, holder)
    other.result()
    with hrana.fails("CANCELLED"):
        stream.run("COMMIT")
    assert c.query("SELECT n FROM d").rows == [[2]]


@scenario(settings=dict(SETTINGS, commit_timeout_ms=60000))
def a_write_in_the_log_is_not_cancelled_and_silent_nodes_are_named(c):
    c.ok("CREATE TABLE t(n)")
    replicas = c.replicas()
    frozen = [c.freeze_pid(pid) for pid in [c.supervisor.pid] + [c.pid(node) for node in replicas]]
    write = start(c.query, "INSERT INTO t VALUES (1)")
    statements = start(c.ok, "SHOW STATEMENTS")
    rows = c.wait(lambda: (r := c.query("SHOW QUERIES", format="objects").rows)[0]["state"] == "committing" and r,
                  30, "the write to be in the log")
    assert sorted((r["node"], r["state"]) for r in rows[1:]) == [(node, "not responding") for node in sorted(replicas)]
    assert all(node in statements.result()["warning"] for node in replicas)
    refused(c, "CANCEL QUERY '%s'" % rows[0]["id"], "already in the log")
    for pid in reversed(frozen):
        c.thaw(pid)
    write.result().must()


@scenario(replicas=1)
def a_replica_without_its_master_asks_an_added_replica(c):
    master, replica = c.master(), c.replicas()[0]
    c.ok("ADD REPLICA " + members.address(c, 3))
    c.ok("SELECT 1", node=replica, consistency="session", min_lsn=c.ok("CREATE TABLE t(n)")["lsn"])
    client, added = c.client(replica), c.wait(lambda: c.pid("node3"), 30, "node3 to run")
    frozen = [c.freeze_pid(pid) for pid in (c.supervisor.pid, c.pid(master), added)]
    warning = client.query("SHOW QUERIES").must()["warning"]
    assert master in warning and "node3" in warning, warning
    assert sorted(client.query("RESET STATEMENTS").rows) == [[master], ["node3"]]
    for pid in reversed(frozen):
        c.thaw(pid)


@scenario(shared=True)
def each_statement_is_counted_once_under_its_form(c):
    c.ok("CREATE TABLE counted(k INTEGER PRIMARY KEY, v)")
    fill = ENDLESS + "INSERT INTO counted SELECT n, n FROM c LIMIT "
    c.ok(fill + "50000", request_id="once")
    lsn = c.ok(fill + "50000", request_id="once")["lsn"]
    scan, update = "SELECT k FROM counted WHERE v IN (%s)", "UPDATE counted SET v = -v WHERE k = %s"
    c.ok(scan % "1, 2", node=c.replicas()[0])
    c.ok(scan % "3", node=c.replicas()[0], consistency="session", min_lsn=lsn)
    hrana.open_stream(c).run(scan % "4, -5, 'x'")
    c.ok("%s; %s;" % (update % 1, update % 2))
    loser = hrana.open_stream(c).run("BEGIN", "SELECT v FROM counted WHERE k = 3")
    c.ok(update % "?", [3])
    with hrana.fails("SQLITE_BUSY"):
        loser.run(update % 3)
    loser.run("ROLLBACK")
    batch = [update % 4, "INSERT INTO counted VALUES (0, NULL), (1, 'x')"]
    assert "UNIQUE" in c.client(c.replicas()[0]).request("POST", "/db/execute", json.dumps(batch)).text
    found = totals(c, "counted", "calls", "rows", "errors", "conflicts", "full_scan_rows")
    assert found[fill.replace("1", "?") + "?"][:2] == (1, 50000)
    assert found[scan % "?"] == (3, 4, 0, 0, 150000)
    assert found[update % "?"] == (5, 4, 1, 1, 0)
    assert found["INSERT INTO counted VALUES (?, ?)"] == (1, 0, 1, 0, 0)


def reset(c):
    c.wait(lambda: "warning" not in c.ok("RESET STATEMENTS"), 30, "all nodes to respond")


def check_conflicts(c, table):
    """The table has the columns k and v, and the keys 1 to 4."""
    insert = "INSERT INTO " + table + " VALUES (%s, %s)"
    hot_forms = ["SELECT v FROM %s WHERE k = ?" % table, "SELECT sum(v) FROM %s WHERE k >= ?" % table]
    reset(c)
    for key, hot in (1, hot_forms[0]), (2, hot_forms[0]), (3, hot_forms[1]):
        loser = hrana.open_stream(c).run("BEGIN", "SAVEPOINT s%d" % key, hot.replace("?", str(key)))
        c.ok("UPDATE %s SET v = v + 1 WHERE k = %d" % (table, key))
        with hrana.fails("SQLITE_BUSY", "try again; the result of this statement has changed: " + hot):
            loser.run(insert % (-1, 0))
        loser.run("ROLLBACK")
    found = totals(c, "", "calls", "errors", "conflicts")
    assert [found[hot] for hot in hot_forms] == [(2, 0, 2), (1, 0, 1)]
    assert (found["SAVEPOINT ?"], found[insert % ("?", "?")]) == ((3, 0, 0), (3, 3, 3))


def check_double_quotes(c, table):
    for sql in ('SELECT "v" FROM %s WHERE "v" = "secret"', 'SELECT "secret", v FROM %s',
                'SELECT k FROM %s WHERE "secret" = v AND k = 1', 'UPDATE %s SET v = 0 WHERE v = "secret"',
                'UPDATE %s SET v = 0 WHERE instr(v, "secret")', 'SELECT count(*) FROM %s WHERE instr(v, "secret")'):
        c.ok(sql % table)
        hrana.open_stream(c).run(sql % table, "BEGIN", sql % table, "COMMIT")
    refused(c, 'SELECT 1 FROM missing WHERE v = "secret"', "no such table")
    assert totals(c, "secret") == {}
    assert totals(c, '"v"', "calls") == {'SELECT "v" FROM %s WHERE "v" = ?' % table: (3,)}


@scenario(shared=True)
def a_conflict_names_the_statement_whose_result_has_changed(c):
    c.ok("CREATE TABLE hot(k INTEGER PRIMARY KEY, v); INSERT INTO hot VALUES (1, 0), (2, 0), (3, 0), (4, 0)")
    check_conflicts(c, "hot")


@scenario(shared=True)
def strings_in_double_quotes_are_hidden_and_names_are_not(c):
    c.ok('CREATE TABLE quoted(k INTEGER PRIMARY KEY, v); CREATE VIEW legacy AS SELECT k FROM quoted WHERE v = "old"')
    check_double_quotes(c, "quoted")
    c.ok('SELECT "k" FROM "legacy"')
    assert list(totals(c, '"legacy"')) == ['SELECT "k" FROM "legacy"']


@scenario(shared=True)
def steps_show_the_work_in_an_index(c):
    c.ok("CREATE TABLE skewed(account, ref); CREATE INDEX by_account ON skewed(account)")
    c.ok(ENDLESS + "INSERT INTO skewed SELECT 1, n FROM c LIMIT 500")
    sql = "SELECT ref FROM skewed INDEXED BY by_account WHERE account = ? AND ref = ?"
    c.ok(sql, [1, 77])
    scanned, steps = totals(c, sql, "full_scan_rows", "vm_steps")[sql]
    assert scanned == 0 and steps > 1000
    stream = hrana.open_stream(c)
    assert stream.value(sql, 1, 77) == stream.value(sql, 1, 77) == 77
    assert round(totals(c, sql, "vm_steps")[sql][0] / steps) == 3


@scenario(shared=True)
def only_an_admin_resets_the_statistics_or_stays_out_of_them(c):
    token, replica, uncounted = tokens.add(c, "app", "write"), c.replicas()[0], {"Grizzly-Uncounted": "1"}
    c.wait(lambda: tokens.ask(c, token, "SELECT 1", replica).ok, 20, "the token")
    c.ok("SELECT 1", node=replica, consistency="stale")
    with hrana.fails("SQLITE_AUTH"):
        hrana.open_stream(c, token=token).run("RESET STATEMENTS")
    refused(c, "SELECT 1; RESET STATEMENTS", "alone in its request")
    assert "SELECT ?" in totals(c, "")
    c.wait(lambda: hrana.open_stream(c, replica).rows("reset statements;") == [], 30, "all nodes to respond")
    for node in None, replica:
        tokens.ask(c, c.token, "SELECT 1 AS own", node, dict(uncounted, **{"Grizzly-Role-Max": "read"})).must()
        assert c.client(node).request("GET", "/db/query?q=SELECT+1+AS+own", headers=uncounted).http == 200
        tokens.ask(c, token, "SELECT 1", node, uncounted).must()
    assert totals(c, "", "calls") == {"SELECT ?": (2,)}


@scenario(start=False)
def a_group_has_the_same_statistics(ctx):
    g = Group(ctx, settings=SETTINGS)
    g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (k)")
    g.ok(ENDLESS + "INSERT INTO t SELECT n, 0 FROM c LIMIT 100")
    check_conflicts(g[1], "t")
    check_double_quotes(g[1], "t")
    c, (key,) = g[2], g.keys_of(1, "t", "k")
    reset(c)
    for sql in "SELECT count(*) FROM t", "SELECT v FROM t WHERE k = %d" % key:
        tokens.ask(c, c.token, sql, headers={"Grizzly-Uncounted": "1"}).must()
    assert totals(c, "") == {}
    c.ok("SELECT max(v) FROM t")
    c.wait(lambda: totals(c, "max", "vm_steps")["SELECT max(v) FROM t"] > (400,), 30, "the steps of both partitions")


@scenario(shared=True)
def statements_of_other_databases_get_advice(c):
    for sql, advice in (("SHOW FULL PROCESSLIST", "use SHOW QUERIES"), ("KILL 7", "CANCEL QUERY"),
                        ("SELECT * FROM pg_stat_activity", "SHOW QUERIES"), ("SHOW PARTITION", "SHOW PARTITIONS"),
                        ("SELECT pg_cancel_backend(7)", "CANCEL QUERY"), ("START FEEDS", "START FEED"),
                        ("CREATE TABLE p(k) PARTITION BY HASH (k)", "ALTER TABLE t PARTITION BY")):
        refused(c, sql, advice)


@scenario(start=False)
def a_group_is_shown_and_cancelled_as_a_whole(ctx):
    g = Group(ctx, settings=SETTINGS)
    g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (k)")
    g.ok(ENDLESS + "INSERT INTO t SELECT n, 0 FROM c LIMIT 100")
    key, = g.keys_of(2, "t", "k")
    assert g.query("SELECT k FROM t WHERE v = 1").rows == []
    g.ok("UPDATE t SET v = 0 WHERE v < 1")
    scan = "SELECT k FROM t WHERE v = ?"
    g[2].wait(lambda: totals(g[2], scan, "full_scan_rows")[scan] >= (100,), 30, "the scans of both partitions")
    found = totals(g[2], " t ", "calls", "rows")
    assert (found[scan], found["UPDATE t SET v = ? WHERE v < ?"]) == ((1, 0), (1, 100))

    there = "iif(k = %d, %s, 1)" % (key, FOREVER)
    for sql, partition in (("UPDATE t SET v = %s WHERE k = %d" % (FOREVER, key), 2), ("UPDATE t SET v = " + there, 1),
                           ("SELECT sum(%s) FROM t" % there, 1)):
        victim = start(g.query, sql)
        cancel(g[1], listed(g[2], "RECURSIVE", partition=partition))
        victim.result().must_fail(499, "CANCELLED")
    victim = start(hrana.open_stream(g[1]).rows, "UPDATE t SET v = %s WHERE k = %d" % (FOREVER, key))
    cancel(g[1], listed(g[1], "RECURSIVE", partition=2))
    assert (victim.exception().code, victim.exception().outcome) == ("CANCELLED", None)

    stream = hrana.open_stream(g[1]).run("BEGIN", "UPDATE t SET v = 1")
    holder = listed(g[2], "UPDATE", "idle in transaction")
    blocked = start(g.ok, "DELETE FROM t WHERE k = %d" % key)
    listed(g[1], "DELETE", "waiting", blocked_by=holder["id"])
    cancel(g[2], holder)
    blocked.result()
    with hrana.fails("CANCELLED"):
        stream.run("COMMIT")
    assert g.query("SELECT count(*), sum(v) FROM t").rows == [[99, 0]]


@scenario(shared=True)
def a_query_of_a_remote_table_is_cancelled(c):
    c.ok("CREATE TABLE copy(n); CREATE VIEW far AS SELECT %s AS n" % FOREVER)
    for sql in "SELECT n FROM %s@far", "INSERT INTO copy SELECT n FROM %s@far":
        victim = start(c.query, sql % address(c))
        cancel(c, listed(c, "@far"))
        victim.result().must_fail(499, "CANCELLED")
    c.wait(lambda: not show(c, "QUERIES"), 10, "the remote reads to end")


@scenario(settings={"http": {"workers": 2}})
def workers_return_the_memory_for_merging_statistics(c):
    master = c.pid(c.master())
    for node in [c.master()] + c.replicas():
        for first in range(0, 2500, 50):
            c.ok(";".join("SELECT 1 AS %s_%0230d" % (node, first + i) for i in range(50)), node=node,
                 consistency="stale")
    before = memory.anonymous_bytes(master)
    for _ in range(4):
        assert len(show(c, "STATEMENTS")) > 5000
    c.wait(lambda: c.ctx.sanitizer or memory.anonymous_bytes(master) - before < 10 * memory.MIB, 5, "free memory")
