"""Three databases that reach each other only through counting relays, as Grizzly clusters and with postgres_fdw."""
import contextlib
import os
import time

from bench_cluster import Cluster
from federated.data import DATABASES, TABLES
from postgres import Postgres
from workloads.databases import cpu_seconds_of
from workloads.delay import running_relay
from workloads.sessions import PostgresSession

TIMEOUT_S = 120


class System:
    """A subclass has `parents`, the processes whose CPU time counts, and query(home, sql, params)."""

    def __init__(self, stack, first_port):
        self.ports = {name: first_port + 10 * i for i, name in enumerate(DATABASES)}
        self.relays = {name: stack.enter_context(running_relay(port, 0)) for name, port in self.ports.items()}

    def counters(self):
        return {"bytes": sum(relay.bytes for relay in self.relays.values()),
                "round_trips": sum(relay.round_trips for relay in self.relays.values()),
                "cpu_ms": 1000 * cpu_seconds_of(self.parents), "ms": 1000 * time.monotonic()}

    def set_delay(self, seconds):
        for relay in self.relays.values():
            relay.delay_s = seconds


class Clusters(System):
    def __init__(self, stack, first_port, build_dir, work_dir):
        super().__init__(stack, first_port)
        self.addresses = {name: "127.0.0.1:%d" % relay.port for name, relay in self.relays.items()}
        nodes = {self.addresses[name]: {"token_file": os.path.join(work_dir, name, "token")} for name in DATABASES}
        settings = {"remote": {"nodes": nodes}, "heartbeat": {"misses": 100}}
        self.parents, self.clients = [], {}
        for name, port in self.ports.items():
            cluster = Cluster(build_dir, os.path.join(work_dir, name), port, 0, settings)
            stack.callback(cluster.stop)
            cluster.start()
            self.parents.append(cluster.supervisor.pid)
            self.clients[name] = stack.enter_context(contextlib.closing(cluster.client(TIMEOUT_S)))

    def query(self, home, sql, params=()):
        names = {table: table if database == home else "%s@%s" % (self.addresses[database], table)
                 for table, (database, _, _) in TABLES.items()}
        return self.clients[home].query(sql.format(**names), params, timeout_ms=1000 * TIMEOUT_S).get("rows")

    def load(self, script):
        for database, sql in script:
            self.query(database, sql)

    def analyze(self):
        for database in DATABASES:
            self.query(database, "ANALYZE")

    def reconnect(self):
        """The nodes close idle connections."""
        for client in self.clients.values():
            client.close()


class ForeignServers(System):
    def __init__(self, stack, first_port):
        super().__init__(stack, first_port)
        postgres = stack.enter_context(Postgres())
        for port in self.ports.values():
            postgres.start(port, ["jit = off", "autovacuum = off", "max_parallel_workers_per_gather = 0",
                                  "statement_timeout = %ds" % TIMEOUT_S])
        self.parents = [server.pid for server in postgres.servers]
        self.sessions = {name: stack.enter_context(contextlib.closing(PostgresSession(port)))
                         for name, port in self.ports.items()}

    def query(self, home, sql, params=()):
        """Binds the parameters in the client, as Django does. The comment prevents the reuse of a plan."""
        sql = sql.format(**{table: table for table in TABLES}).replace("?", "{!r}").format(*params)
        rows = self.sessions[home].execute("%s -- %d" % (sql, time.monotonic_ns()))
        return [[{"t": 1, "f": 0}.get(value, value) for value in row] for row in rows]

    def load(self, script):
        for database, sql in script:
            self.query(database, sql)
        for home in DATABASES:
            self.query(home, "VACUUM ANALYZE")
            self.query(home, "CREATE EXTENSION postgres_fdw")
            for remote in sorted(set(DATABASES) - {home}):
                self.import_tables(home, remote)

    def import_tables(self, home, remote):
        tables = ", ".join(table for table, (database, _, _) in TABLES.items() if database == remote)
        self.query(home, "CREATE SERVER %s FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '%d', "
                   "dbname 'postgres', use_remote_estimate 'true', fetch_size '10000', fdw_tuple_cost '0.2')"
                   % (remote, self.relays[remote].port))
        self.query(home, "CREATE USER MAPPING FOR bench SERVER %s OPTIONS (user 'bench')" % remote)
        self.query(home, "IMPORT FOREIGN SCHEMA public LIMIT TO (%s) FROM SERVER %s INTO public" % (tables, remote))
        self.query(home, "ANALYZE " + tables)
