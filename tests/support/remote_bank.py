"""A cluster that reads another one's accounts, whose sum is 0 in every snapshot, through a proxy."""
import os
import threading

from support.metrics import metrics
from support.proxy import Proxy

IDS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500) "
JOIN = "SELECT sum(balance) FROM mine LEFT JOIN R@account USING (id)"
SUBQUERIES = ("SELECT (SELECT sum(balance) FROM R@account WHERE id <= 750) + "
              "(SELECT sum(balance) FROM R@account WHERE id > 750) FROM mine WHERE id = 1")
TRANSFER = "UPDATE account SET balance = balance + iif(id < 750, -1, 1) WHERE id <= 8 OR id > 1492"


def kept_snapshots(c, node=None):
    return sum(metrics(c, node)["grizzly_kept_snapshots"].values())


class Bank:
    """R@ and S@ are two names of `far`. The proxies commit a transfer after each request."""

    def __init__(self, far, is_partitioned=False):
        self.far, self.lock, self.requests = far, threading.Lock(), []
        far.ok("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)")
        if is_partitioned:
            far.ok("ALTER TABLE account PARTITION BY (id)")
        far.ok(IDS + "INSERT INTO account SELECT i, 0 FROM n")
        far.wait_converged()
        self.proxy, self.second = (Proxy((far.address, far.port), self.forward_and_transfer) for _ in range(2))
        nodes = {p.address: {"token_file": os.path.join(far.data_dir, "token")} for p in (self.proxy, self.second)}
        self.near = far.ctx.cluster(replicas=0, settings={"remote": {"nodes": nodes}}).start()
        self.near.ok("CREATE TABLE mine(id INTEGER PRIMARY KEY);" + IDS + "INSERT INTO mine SELECT i FROM n")

    def forward_and_transfer(self, request):
        with self.lock:
            self.requests.append(request)
            response = request.forward()
            self.far.ok(TRANSFER)
        return response

    def lead_to(self, port):
        self.proxy.far = self.second.far = (self.far.address, port)

    def query(self, sql, **more):
        sql = sql.replace("R@", self.proxy.address + "@").replace("S@", self.second.address + "@")
        return self.near.query(sql, timeout_ms=60000, **more)

    def check_sum(self, sql, **more):
        answer = self.query(sql, **more)
        assert answer.value == 0, (sql, answer)

    def await_releases(self, c=None):
        c = c or self.far
        c.wait(lambda: not any(kept_snapshots(c, node) for node in [c.master(), *c.replicas()]), 10, "the releases")
