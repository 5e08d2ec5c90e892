"""The running clusters: a cluster and a group that receive statements, and a remote one of each."""
import os
import sqlite3
import string

from generated.application import SECRET_PREFIX
from generated.case import Finding
from generated.drawing import PARTITIONS
from generated.schema import CLUSTER, GROUP, REMOTE, REMOTE_GROUP
from support import feed, long_writes, tokens
from support.feed_copy import Copy
from support.group import Group, address
from support.local_proxy import LocalProxy
from support.protocols import json_rows

PERMITTED = [first + "*" for first in string.ascii_lowercase + "_é?" if first != SECRET_PREFIX]
SETTINGS = {
    "roles": {"app": dict.fromkeys(("select", "insert", "update", "delete"), PERMITTED)},
    "query": {"group_claims": True},
    "heartbeat": {"interval_ms": 250, "misses": 40, "stall_ms": 60000},  # Only a kill may cause a failover.
}


class Site:
    def __init__(self, ctx, partitions, replicas=0, settings=None):
        """Only the first partition has replicas."""
        self.first = ctx.cluster(replicas=replicas, settings=SETTINGS | (settings or {})).start()
        self.group = Group(ctx, partitions, settings=SETTINGS | (settings or {}), first=self.first)
        self.clusters = self.group.clusters
        self.admin = self.first.client()
        if self.admin.query("SELECT sqlite_version()").value != sqlite3.sqlite_version:
            ctx.skip("Python has another SQLite than the nodes; choose theirs with LD_LIBRARY_PATH")

    def run(self, sqls):
        """Returns the rows of each statement."""
        if not sqls:
            return []
        response = self.admin.query(statements=[{"sql": sql} for sql in sqls], timeout_ms=120000)
        if not response.ok:
            raise Finding("an error of the test's own SQL", sqls[response.json.get("statement", 0)], response.text)
        return [json_rows(result.get("rows", [])) for result in response.json["results"]]


class Home(Site):
    """A site that receives the generated statements."""

    def __init__(self, ctx, partitions, settings):
        super().__init__(ctx, partitions, 2, settings)
        self.tokens = {False: self.first.token, True: tokens.add(self.first, "app", "app")}
        self.proxy = LocalProxy(self.first)
        self.replica = self.first.replicas()[0]
        self.copy = None
        self.has_group_claims, self.has_long_writes = True, False

    def set_long_writes(self, value):
        """The setting needs a restart. With it, all writes count as long, so that a finding repeats."""
        if value == self.has_long_writes:
            return
        for c in self.clusters.values():
            c.stop()
            c.config["query"]["parallel_long_writes"] = self.has_long_writes = value
            c.write_config()
            long_writes.force(c, 100).start()
        self.await_recovery()

    def set_group_claims(self, value):
        if value != self.has_group_claims:
            for c in self.clusters.values():
                tokens.reload_with(c, query=c.config["query"] | {"group_claims": value})
        self.has_group_claims = value

    def set_feed(self, is_on):
        """The site must have no tables."""
        if is_on != bool(self.copy):
            self.admin.query("START FEED" + " ON ALL PARTITIONS" * (len(self.clusters) > 1) if is_on
                             else "STOP FEED").must()
        self.copy = Copy() if is_on else None
        if is_on:
            self.copy.apply(feed.changes(self.admin)[-1])

    def followed_contents(self, schema):
        """The rows that a consumer of the feed has."""
        for line in feed.changes(self.admin, after=self.copy.id):
            try:
                self.copy.apply(line)
            except (AssertionError, sqlite3.Error) as error:
                raise Finding("an event of the feed", line, error) from None
        return {table.name: self.copy.db.execute(schema.select_rows(table)).fetchall() for table in schema.tables}

    def await_replica(self, client):
        client.query("SELECT 1", consistency="session", min_lsn=self.admin.query("SELECT 1").must()["lsn"]).must()

    def kill_master(self):
        self.first.kill(self.first.master())

    def await_recovery(self):
        self.first.wait_all_up()
        self.first.wait_ready()
        self.replica = self.first.replicas()[0]
        for number, c in self.clusters.items():
            c.wait(lambda: number == 1 or all(row["state"] == "up" for row in self.group.show(number)), 20, "the group")


class Sites(dict):
    """By their names. A home starts when it is first needed."""

    def __init__(self, ctx, settings=None):
        self.ctx = ctx
        super().__init__({REMOTE: Site(ctx, 1), REMOTE_GROUP: Site(ctx, 2)})
        self.addresses = {name: address(site.first) for name, site in self.items()}
        nodes = {address(site.first): {"token_file": os.path.join(site.first.data_dir, "token")}
                 for site in self.values()}
        self.settings = {"remote": {"nodes": nodes}} | (settings or {})
        self.created = {}

    def __missing__(self, name):
        self[name] = Home(self.ctx, {CLUSTER: 1, GROUP: PARTITIONS}[name], self.settings)
        return self[name]

    def install(self, schema):
        while self.created:
            site, part = self.created.popitem()
            self[site].first.ok(";".join(part.drop() + ["DROP TABLE IF EXISTS sqlite_stat1"] * part.has_statistics))
        self[schema.home].set_long_writes(schema.has_long_writes)
        self[schema.home].set_feed(schema.has_feed)
        self[schema.home].set_group_claims(schema.has_group_claims)
        for site, part in schema.parts().items():
            self[site].run(part.create())
            self.created[site] = part
            self.analyze(self[site], part)

    def analyze(self, site, part):
        site.run(part.analyze())

    def statistics(self, schema):
        """SQL that gives plain SQLite the statistics by which a listed fault may be exposed."""
        return schema.analyze()

    def contents(self, sites):
        return {table.name: rows for site, part in self.created.items() if site in sites
                for table, rows in zip(part.tables, self[site].run(list(map(part.select_rows, part.tables))))}
