"""Lets a scenario that was written for one cluster run against a group, using only SQL that any admin can send.

The scenario's cluster is partition 2 of two. After a request has created a table, and before its client sees the
response, the table is partitioned by its primary key. If the rules refuse that, it becomes a reference table, and
failing that it stays in partition 1.
"""
import contextlib
import os
import re
import select
import shutil
import socket
import threading

from support import certs
from support.client import Client
from support.cluster import Cluster
from support.group import Group

MAY_CREATE = re.compile(rb"create\s+table", re.I)
MAY_COMMIT = re.compile(rb"commit", re.I)
PROXY_ADDRESS = "127.0.0.2"
ORDINARY_TABLES = """
    SELECT s.name, s.sql FROM sqlite_schema s JOIN pragma_table_list t USING (name)
    WHERE t.type = 'table' AND s.type = 'table' AND s.name NOT GLOB 'sqlite_*' AND s.name NOT GLOB '*grizzly_*'
      AND s.name NOT IN (SELECT name FROM _grizzly_tables)"""


def quote(name):
    return '"%s"' % name.replace('"', '""')


class PlacingClient(Client):
    def __init__(self, cluster, plain):
        super().__init__(plain.host, plain.port, plain.token, plain.timeout_s, plain.keep_alive, plain.tls)
        self.cluster, self.watch = cluster, DdlWatch()

    def request(self, method, path, body=None, headers=None, token=True):
        answer = super().request(method, path, body, headers, token)
        sent = body.encode() if isinstance(body, str) else body
        if isinstance(sent, bytes) and self.watch.may_add_table(sent) and answer.http == 200:
            self.cluster.place_tables()
        return answer

    def query(self, sql=None, params=None, statements=None, **more):
        return super().query("START FEED ON ALL PARTITIONS" if sql == "START FEED" else sql, params, statements, **more)


class DdlWatch:
    """Reads the requests of one client. A table that is created in a transaction appears at its COMMIT."""

    def __init__(self):
        self.has_created = False

    def may_add_table(self, request):
        creates, commits = MAY_CREATE.search(request), MAY_COMMIT.search(request)
        result = creates or (commits and self.has_created)
        self.has_created = not commits and (creates or self.has_created)
        return result


class GroupCluster(Cluster):
    first = None  # partition 1

    def __init__(self, ctx, settings=None, **options):
        # Scenarios for one cluster may rely on ascending ids, which a random placement would break in some runs.
        query = {"spread_keys": False, **(settings or {}).get("query", {})}
        super().__init__(ctx, settings={**(settings or {}), "query": query}, **options)
        self.refused = set()    # the definitions of the tables that must stay ordinary
        self.placing = threading.Lock()
        self.listeners = {}     # of the proxy, by port

    def start(self, deadline_s=20, all_up=True):
        super().start(deadline_s, all_up)
        if self.first is None:
            self.join()
        elif self.first.supervisor is None or self.first.supervisor.poll() is not None:
            self.first.start(deadline_s)
        return self

    def join(self):
        own = ("cluster", "replicas", "bind", "http_port", "http_read_port")
        self.first = self.ctx.cluster(replicas=0, settings={k: v for k, v in self.config.items() if k not in own})
        shutil.copy(os.path.join(self.data_dir, "token"), self.first.data_dir)
        self.first.tls = self.tls
        if self.tls:
            shutil.copytree(certs.certs_of(self), certs.certs_of(self.first))
        group = Group(self.ctx, partitions=1, first=self.first.start())
        group.add(self)
        group.rebalance()

    def stop(self):
        super().stop()
        self.first.stop()

    def write_config(self):
        super().write_config()
        if self.first is not None and "feed" in self.config:  # Sinks run in partition 1.
            self.first.config["feed"] = self.config["feed"]
            self.first.write_config()

    def command(self, *words, timeout_s=60):
        if words == ("reload",):
            self.first.command(*words)
        return super().command(*words, timeout_s=timeout_s)

    def client(self, node_id=None, timeout_s=None, keep_alive=False):
        return PlacingClient(self, super().client(node_id, timeout_s, keep_alive))

    # -- placing tables

    def place_tables(self):
        with self.placing:
            for name, sql in self.first.query(ORDINARY_TABLES).rows if self.ctx.tables != "ordinary" else ():
                if sql not in self.refused and not self.place(name):
                    self.refused.add(sql)

    def place(self, name):
        table = quote(name)
        columns = self.first.query("SELECT name, pk FROM pragma_table_info(?)", [name]).rows
        choices = [("partitioned", "PARTITION BY (%s)" % quote(column)) for column, pk in columns
                   if pk == 1 and self.ctx.tables == "partitioned"] + [("reference", "COPY TO ALL PARTITIONS")]
        before, after = self.set_rows_aside(name, ", ".join(quote(column) for column, _ in columns))
        for kind, clause in choices:
            script = before + ["ALTER TABLE %s %s" % (table, clause)] + after
            answer = self.first.query(statements=[{"sql": sql} for sql in script])
            if answer.code not in ("FORBIDDEN", "TOO_LARGE"):
                answer.must()
                if kind + " tables" not in self.ctx.notes:
                    self.ctx.note(kind + " tables")
                return True
        return False

    def set_rows_aside(self, name, columns):
        """Returns the statements before and after the ALTER, which needs an empty table."""
        table = quote(name)
        if not self.first.query("SELECT 1 FROM %s LIMIT 1" % table).rows:
            return [], []
        triggers = self.first.query("SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ?",
                                    [name]).rows
        return (["PRAGMA foreign_keys = OFF", *("DROP TRIGGER " + quote(trigger) for trigger, _ in triggers),
                 "CREATE TABLE harness_rows(%s)" % columns,
                 "INSERT INTO harness_rows SELECT %s FROM %s NOT INDEXED" % (columns, table), "DELETE FROM " + table],
                ["INSERT INTO %s SELECT * FROM harness_rows" % table, "DROP TABLE harness_rows",
                 *(sql for _, sql in triggers)])

    # -- other programs

    def program_address(self):
        """Starts a proxy, which changes no byte."""
        for port in set(range(self.port, self.port + self.node_count() + 1)) - set(self.listeners):
            self.listeners[port] = socket.create_server((PROXY_ADDRESS, port))
            threading.Thread(target=self.accept, args=(port, DdlWatch()), daemon=True).start()
        return PROXY_ADDRESS

    def accept(self, port, watch):
        while True:
            client, _ = self.listeners[port].accept()
            threading.Thread(target=self.relay, args=(client, port, watch), daemon=True).start()

    def relay(self, client, port, watch):
        with contextlib.suppress(ConnectionError), client, socket.create_connection((self.address, port)) as server:
            request = b""
            for s in (client, server):
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
                if source is client:
                    request += data
                    server.sendall(data)
                    continue
                if watch.may_add_table(request):
                    self.place_tables()
                request = b""
                client.sendall(data)
