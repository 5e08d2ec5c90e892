"""A statement sees one snapshot of a remote cluster, although a transfer commits between any two of its requests."""
import dataclasses
import http.client
import itertools
import re
import unittest

from support.federation import at, two
from support.group import Group
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.metrics import metrics
from support.proxy import response
from support.remote_bank import JOIN, SUBQUERIES, Bank

TWO_KEYS = ("SELECT (SELECT balance FROM R@account WHERE id = mine.id) + "
            "(SELECT balance FROM %s@account WHERE id = mine.id + 1499) FROM mine WHERE id = 1")
# Its first request looks like the only one.
RECURSIVE = ("WITH RECURSIVE walk(next, total) AS (SELECT min(id), 0 FROM mine UNION ALL "
             "SELECT next + 1499, total + balance FROM walk CROSS JOIN R@account ON id = next) "
             "SELECT total FROM walk WHERE next > 1500")
SUMS = JOIN, SUBQUERIES, TWO_KEYS % "R", TWO_KEYS % "S", RECURSIVE
OVERLOADED = response(429, b'{"status":"error","code":"OVERLOADED","message":"too many reads are waiting"}',
                      "Content-Type: application/json\r\n")
LATER_REQUEST = b"Grizzly-Snapshot: ="


@scenario(tsan=True)
def sums_are_right_on_every_path(c):
    bank = Bank(c)
    with LocalProxy(c) as proxy:
        for port in c.port, c.node_port(c.replicas()[0]), proxy.port:
            bank.lead_to(port)
            for sql, consistency in itertools.product(SUMS, ("linearizable", "session", "stale")):
                bank.check_sum(sql, consistency=consistency)
            bank.await_releases()
    bank.lead_to(c.port)
    bank.near.ok("CREATE TABLE total(n)")
    for sql in SUMS:
        assert bank.query("INSERT INTO total %s RETURNING n" % sql).value == 0, sql
    bank.await_releases()


@scenario(start=False, tsan=True)
def sums_of_a_group_are_right(ctx):
    g = Group(ctx, 2, replicas=1)
    bank = Bank(g[1], is_partitioned=True)
    for c, node in (g[1], g[1].master()), (g[2], g[2].replicas()[0]):
        bank.lead_to(c.node_port(node))
        for sql, consistency in itertools.product(SUMS, ("linearizable", "stale")):
            bank.check_sum(sql, consistency=consistency)
        bank.await_releases(c)


@scenario(start=False)
def a_group_serves_what_it_can_without_one_partition(ctx):
    g = Group(ctx, 2)
    bank = Bank(g[1])
    g[2].stop()
    bank.check_sum(JOIN)


@scenario(replicas=0)
def a_join_by_one_key_keeps_nothing(c):
    bank = Bank(c)
    bank.query(JOIN + " WHERE mine.id = 100").must()
    assert bank.requests and not any(b"Grizzly-Snapshot" in request.head for request in bank.requests)


def before_a_later_request(bank, action):
    """Calls action() once, when the remote node has a snapshot that the statement still needs."""
    pending = [action]

    def handle(request):
        if LATER_REQUEST in request.head and pending:
            pending.pop()()
        return bank.forward_and_transfer(request)
    bank.proxy.handle = handle
    return pending


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def a_lost_snapshot_restarts_the_statement(ctx, partitions):
    g = Group(ctx, partitions)
    bank = Bank(g[1], is_partitioned=partitions > 1)

    def restart_master():
        with bank.lock:
            g[partitions].kill("node1")
            g[partitions].wait_ready()
    pending = before_a_later_request(bank, restart_master)
    bank.check_sum("SELECT (SELECT sum(a.balance) FROM mine m CROSS JOIN R@account a ON a.id = m.id WHERE m.id < 9) + "
                   "(SELECT sum(a.balance) FROM mine m CROSS JOIN R@account a ON a.id = 1501 - m.id AND a.id > 9 "
                   "WHERE m.id < 9)")
    assert not pending
    bank.await_releases()


@scenario(replicas=0, cases={"lost": (None,), "refused": (OVERLOADED,)})
def a_repeated_request_reads_the_same_snapshot(c, failure):
    bank = Bank(c)
    seen = set()

    def lose_first_response(request):
        whole = bank.forward_and_transfer(request)
        statements = request.body.split(b'"timeout_ms"')[0]
        is_repeated = statements in seen
        seen.add(statements)
        return whole if is_repeated else failure
    bank.check_sum(JOIN)
    bank.proxy.handle = lose_first_response
    bank.check_sum(JOIN)


@scenario()
def without_a_snapshot_the_statement_fails(c):
    bank = Bank(c)
    ports = itertools.cycle([c.node_port(node) for node in (c.master(), *c.replicas())])

    def balance(request):
        with bank.lock:
            bank.lead_to(next(ports))
            return request.forward()

    def ignore_header(request):  # as a reverse proxy may
        return dataclasses.replace(request, head=re.sub(rb"Grizzly-Snapshot:.*\n", b"", request.head)).forward()

    for bank.proxy.handle in balance, ignore_header:
        assert "snapshot" in bank.query(JOIN, consistency="stale").must_fail(502, "REMOTE_ERROR")["message"]
    bank.proxy.handle = balance
    bank.check_sum(JOIN)  # The replicas forward these requests to the master.


@scenario(replicas=0)
def a_streamed_statement_fails_if_it_loses_its_snapshot(c):
    bank = Bank(c)

    def release_first(request):
        return dataclasses.replace(request, head=re.sub(rb"(Snapshot: =(\w+))", rb"\1 -\2", request.head)).forward()
    bank.proxy.handle = release_first
    with unittest.TestCase().assertRaises(http.client.IncompleteRead) as caught:
        bank.query("SELECT id, printf('%100d', id) FROM R@account UNION ALL "
                   "SELECT id, '' FROM R@account WHERE id = (SELECT max(id) FROM mine)")
    assert b"has not kept the statement's snapshot" in caught.exception.partial


@scenario(replicas=0)
def a_streamed_loop_keeps_a_snapshot_if_later_values_need_requests(c):
    c.ok("CREATE TABLE word(w TEXT); INSERT INTO word VALUES ('a'), ('c'); CREATE TABLE bound(v INT);"
         "INSERT INTO bound SELECT iif(value < 500, 5, 'b') FROM generate_series(1, 500)")  # A number is not sent.
    word = "127.0.0.1:%d@word" % c.port
    for condition in "w <> v", "w < v", "w > v", "w = v", "w LIKE v", "w IS NOT v":
        for column in "w", "w COLLATE NOCASE":
            sql = "SELECT %s, printf('%%1000d', 1) FROM bound LEFT JOIN {} ON %s" % (column, condition)
            assert c.query(sql.format(word)).rows == c.query(sql.format("word")).rows, sql


@scenario(start=False)
def releases_travel_with_later_requests(ctx):
    a, b = two(ctx)
    a.ok("CREATE TABLE one(id); INSERT INTO one VALUES (1)")
    sql = "SELECT x.name, y.amount FROM one CROSS JOIN %s x CROSS JOIN %s y" % (at(b), at(b))
    reads = sum(a.ok(sql)["remote"][0]["requests"] for _ in range(300))  # more than a token's snapshots
    assert sum(metrics(a)["grizzly_remote_requests_total"].values()) < reads + 30
    assert sum(metrics(b)["grizzly_kept_snapshot_refusals_total"].values()) == 0
