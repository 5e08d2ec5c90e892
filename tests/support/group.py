"""A group of partitions: several real clusters with one token, joined as scripts/start-cluster.sh joins them."""
import os
import shutil

from . import certs
from .cluster import MissedDeadline

BUCKETS = 4096


def address(c):
    return "%s:%d" % (c.address, c.port)


class Group:
    """g[1] is the Cluster of partition 1. Requests go there, unless `at` names another partition."""

    def __init__(self, ctx, partitions=2, replicas=0, settings=None, tls=False, first=None):
        if first is None:
            first = certs.serve(ctx, replicas) if tls else ctx.cluster(replicas=replicas, settings=settings).start()
        self.ctx, self.replicas, self.settings = ctx, replicas, {"tls": certs.FILES} if tls else settings
        self.clusters, self.started = {1: first}, 1
        for c in self.start_empty(partitions - 1):
            self.add(c)
        if partitions > 1:
            self.rebalance()

    def __getitem__(self, number):
        return self.clusters[number]

    def start_empty(self, count=1):
        """Starts clusters that ADD PARTITION can take in."""
        started = [self.ctx.cluster(replicas=self.replicas, settings=self.settings) for _ in range(count)]
        for c in started:
            shutil.copy(os.path.join(self[1].data_dir, "token"), c.data_dir)
            self.started += 1
            with open(os.path.join(c.data_dir, "partition"), "w") as f:  # its folder in a bucket
                f.write("%d\n" % self.started)
            c.tls = self[1].tls
            if c.tls:
                shutil.copytree(certs.certs_of(self[1]), certs.certs_of(c))
            c.start_supervisor()
        for c in started:
            c.wait_ready()
            c.wait_all_up()
        return started

    def add(self, c):
        """Returns the new partition's number."""
        answer = self.query("ADD PARTITION " + address(c))
        if answer.code == "REMOTE_ERROR" and "no time left" in answer.message:  # The new partition has only 2 s.
            raise MissedDeadline(answer.message)
        answer.must()
        number, = [p["partition"] for p in self.show() if p["address"] == address(c)]
        self.clusters[number] = c
        return number

    def rebalance(self, deadline_s=30):
        self.ok("REBALANCE PARTITIONS")
        self.wait_balanced(deadline_s)

    def wait_balanced(self, deadline_s=30):
        def is_balanced():
            shown = self.show()
            return all(p["state"] == "up" and abs(p["buckets"] - BUCKETS / len(shown)) < 1 for p in shown)
        self[1].wait(is_balanced, deadline_s, "equal shares of the buckets")

    def wait_unlocked(self, deadline_s=20):
        self[1].wait(lambda: all(p["prepared"] == 0 for p in self.show()), deadline_s, "prepared transactions to end")

    def show(self, at=1):
        return self.ok("SHOW PARTITIONS", at=at, format="objects")["rows"]

    def query(self, sql=None, params=None, statements=None, at=1, **more):
        return self[at].query(sql, params, statements, **more)

    def ok(self, sql=None, params=None, statements=None, at=1, **more):
        return self.query(sql, params, statements, at, **more).must()

    def explain(self, sql, params=None):
        """[(way, partitions)] of EXPLAIN PARTITIONS."""
        rows = self.ok("EXPLAIN PARTITIONS " + sql, params, format="objects")["rows"]
        return [(row["way"], row["partitions"]) for row in rows]

    def keys_of(self, number, table, column, count=1):
        """The lowest integer keys, from 1, that a partition owns."""
        found, key = [], 0
        while len(found) < count:
            key += 1
            if self.explain("SELECT * FROM %s WHERE %s = ?" % (table, column), [key]) == [("one", str(number))]:
                found.append(key)
        return found
