"""A statement waits for a remote cluster that fails over or is slow, and does not delay other statements meanwhile."""
import contextlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor

from support.fakes import Relay
from support.harness import scenario
from support.metrics import metrics
from support.proxy import Request, response
from support.remote_bank import IDS, JOIN, Bank

SCAN = "SELECT sum(balance) + count(m.id) - 1500 FROM R@account LEFT JOIN mine m USING (id)"
NO_MASTER = response(503, b'{"status":"error","code":"NO_MASTER","message":"no master"}',
                     "Content-Type: application/json\r\n")


def break_off(request):
    """Sends half of a long response, followed by bytes that end the connection."""
    whole = request.forward()
    head, body = whole.split(b"\r\n\r\n", 1)
    if len(body) < 3000:
        return whole
    head = head[:head.index(b"Content-Length")] + b"Transfer-Encoding: chunked"
    return b"%s\r\n\r\n%x\r\n%s\r\nbroken\r\n" % (head, len(body) // 2, body[:len(body) // 2])


@scenario(replicas=0, tsan=True)
def a_scan_that_breaks_off_waits_for_the_failover(c):
    bank = Bank(c)
    bank.check_sum(SCAN)
    failures = [NO_MASTER] * 10 + [None] * 4  # more than a statement's restarts

    def fail_over(request):
        bank.proxy.handle = lambda later: failures.pop() if failures else later.forward()
        return break_off(request)
    bank.proxy.intercept(b"balance", fail_over)
    bank.check_sum(SCAN)
    assert not failures
    bank.proxy.handle = break_off
    assert "broke" in bank.query(SCAN).must_fail(502, "REMOTE_ERROR")["message"]


@scenario(replicas=0, tsan=True)
def a_slow_cluster_does_not_delay_joins_with_others(c):
    bank = Bank(c)
    bank.second.handle = Request.forward
    sql, count, may_answer = JOIN + " WHERE mine.id = 100", 24, threading.Event()

    def hold(request):
        may_answer.wait()
        return request.forward()

    def count_waiting():
        found = metrics(bank.near)
        return sum(sum(found["grizzly_remote_requests_" + name].values()) for name in ("in_flight", "queued"))
    bank.check_sum(sql)
    bank.proxy.handle = hold
    with ThreadPoolExecutor(count) as threads:
        try:
            held = [threads.submit(bank.check_sum, sql) for _ in range(count)]
            c.wait(lambda: count_waiting() == count, 10, "all joins to wait for the slow cluster")
            bank.check_sum(sql.replace("R@", "S@"))
        finally:
            may_answer.set()
        for join in held:
            join.result()


class KillingRelay(Relay):
    """Calls kill() in the middle of the first long response."""

    def __init__(self, port, kill):
        super().__init__(port)
        self.pending, self.then = [kill], "shutdown"

    def pump_answers(self, far, near):
        passed = 0
        with contextlib.suppress(ConnectionResetError):
            while piece := far.recv(65536):
                near.sendall(piece)
                passed += len(piece)
                if passed > 100000 and self.pending:
                    self.pending.pop()()


@scenario(cases={"endpoint": (False,), "replica": (True,)})
def a_scan_survives_the_remote_master(c, through_replica):
    c.ok("CREATE TABLE event(id INTEGER PRIMARY KEY, doc AS (zeroblob(20000)));" +
         IDS + "INSERT INTO event SELECT i FROM n")
    relay = KillingRelay(c.node_port(c.replicas()[0]) if through_replica else c.port, lambda: c.kill(c.master()))
    nodes = {relay.address: {"token_file": os.path.join(c.data_dir, "token")}}
    near = c.ctx.cluster(replicas=0, settings={"remote": {"nodes": nodes}}).start()
    near.ok("CREATE TABLE few(id INTEGER PRIMARY KEY)")
    sql = "SELECT sum(length(doc)) FROM %s@event LEFT JOIN few USING (id)" % relay.address
    assert near.query(sql, timeout_ms=60000).value == 1500 * 20000
    assert not relay.pending
