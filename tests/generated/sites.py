"""The running clusters: a cluster and a group that receive statements, and a remote one of each."""
import os
import sqlite3
import string

from generated import functions
from generated.application import SECRET_PREFIX
from generated.case import Finding
from generated.drawing import PARTITIONS
from generated.schema import CLUSTER, GROUP, REMOTE, REMOTE_GROUP, MigratedSchema, Schema
from support import feed, long_writes, tokens
from support.feed_copy import Copy
from support.group import Group, address
from support.harness import build_preloaded
from support.local_proxy import LocalProxy
from support.metrics import metrics
from support.protocols import json_rows

PERMITTED = [first + "*" for first in string.ascii_lowercase + "_é?" if first != SECRET_PREFIX]
SETTINGS = {
    "roles": {"app": dict.fromkeys(("select", "insert", "update", "delete"), PERMITTED)},
    "heartbeat": {"interval_ms": 250, "misses": 40, "stall_ms": 60000},  # Only a kill may cause a failover.
}
ONLINE_DROP_BYTES = 16 << 20  # A database of this size drops its indexes online.


def library(ctx, name):
    path = os.path.join(ctx.directory, name + ".so")
    if not os.path.exists(path):
        build_preloaded(os.path.join(os.path.dirname(__file__), name + ".c"), path)
    return path


def environment_for(ctx, schema):
    """With long writes, all writes count as long, so that a finding repeats."""
    environment = ctx.environment() | ({long_writes.VARIABLE: "100"} if schema.has_long_writes else {})
    if isinstance(schema, MigratedSchema):
        environment |= long_writes.INDEX_STEPS
        environment["LD_PRELOAD"] = library(ctx, "slow_index") + ":" + environment.get("LD_PRELOAD", "")
        environment["ASAN_OPTIONS"] += ":verify_asan_link_order=0"
    return environment


class Site:
    def __init__(self, ctx, partitions, replicas=0, settings=None, first=None):
        """Only the first partition has replicas."""
        self.first = first or ctx.cluster(replicas=replicas, settings=SETTINGS | (settings or {})).start()
        self.group = Group(ctx, partitions, settings=SETTINGS | (settings or {}), first=self.first)
        self.clusters = self.group.clusters
        self.admin = self.first.client()
        if not first:  # A given cluster may run another release, with that release's SQLite.
            version = self.admin.query("SELECT sqlite_version()").value
            assert version == sqlite3.sqlite_version, "Python has another SQLite than the nodes"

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
        self.started_for = Schema, False, False
        if partitions == 1:
            self.run(["CREATE TABLE ballast AS SELECT zeroblob(%d) FROM generate_series(1, 16)" %
                      (ONLINE_DROP_BYTES // 16), "DROP TABLE ballast"])

    def restart_for(self, schema):
        needs = type(schema), schema.has_long_writes, schema.has_extension
        if needs == self.started_for:
            return
        self.started_for, ctx = needs, self.first.ctx
        for c in self.clusters.values():
            c.stop()
            c.config["sql"] = {"extensions": [library(ctx, "extension")] if schema.has_extension else []}
            c.write_config()
            c.environment = lambda: environment_for(ctx, schema)
            c.start()
        self.await_recovery()

    def set_feed(self, is_on, has_extension):
        """The site must have no tables."""
        if is_on != bool(self.copy):
            self.admin.query("START FEED" + " ON ALL PARTITIONS" * (len(self.clusters) > 1) if is_on
                             else "STOP FEED").must()
        self.copy = Copy() if is_on else None
        if is_on:
            functions.install(self.copy.db, has_extension)
            self.copy.apply(feed.changes(self.admin)[-1])

    def followed_contents(self, schema):
        """The rows that a consumer of the feed has. Virtual tables make no events."""
        for line in feed.changes(self.admin, after=self.copy.id):
            try:
                self.copy.apply(line)
            except (AssertionError, sqlite3.Error) as error:
                raise Finding("an event of the feed", line, error) from None
        return {table.name: self.copy.db.execute(schema.select_rows(table)).fetchall()
                for table in schema.tables if not table.module}

    def await_replica(self, client):
        client.query("SELECT 1", consistency="session", min_lsn=self.admin.query("SELECT 1").must()["lsn"]).must()

    def count_undecided_rights(self, partition):
        return sum(metrics(self.clusters[partition]).get("grizzly_rights_undecided_total", {}).values())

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
        self[schema.home].restart_for(schema)
        self[schema.home].set_feed(schema.has_feed, schema.has_extension)
        for site, part in schema.parts().items():
            for sqls in part.requests():
                self[site].run(sqls)
                self.created[site] = part
            self.analyze(self[site], part)

    def analyze(self, site, part):
        site.run(part.analyze())

    def statistics(self, schema):
        """SQL that gives plain SQLite the statistics of the nodes."""
        return schema.analyze()

    def contents(self, sites):
        return {table.name: rows for site, part in self.created.items() if site in sites
                for table, rows in zip(part.tables, self[site].run(list(map(part.select_rows, part.tables))))}

    def check_integrity(self):
        """In a group, the PRAGMA checks all partitions."""
        for site in self.created:
            rows, = self[site].run(["PRAGMA integrity_check"])
            if faults := [text for text, in rows if text != "ok"]:
                raise Finding("integrity_check has failed", "ok", faults)
