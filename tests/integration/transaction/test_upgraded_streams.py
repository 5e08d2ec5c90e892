"""A rolling upgrade from the last release, of a cluster and of a group, while transactions are open."""
import contextlib
import functools
import itertools
import os

from support.driver import connect, rows
from support.driver_load import DriverLoad, count_errors
from support.failover_clients import CLIENTS
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.protocols import COUNTERS, URLS, pipeline
from support.proxy import Proxy
from support.releases import last_release, start_build, take

ORDERS = {"cluster": ((1,),), "group_from_the_first": ((1, 2),), "group_from_the_last": ((2, 1),)}
SETTINGS = {"heartbeat": {"misses": 100}, "query": {"stream_idle_ms": 600000}}  # Only the test loses transactions.
KEYS_MAX = 200
REPLAYERS = {name: (CLIENTS[name],) for name in ("driver", "proxy")}


def start(ctx, order, settings=SETTINGS):
    old = last_release(ctx)
    g = Group(ctx, 1, first=start_build(ctx, old, settings=settings))
    if len(order) > 1:
        g.add(start_build(ctx, old, g[1], settings=settings))
        g.rebalance()
    return g


def install_and_run(c, build, command):
    take(build, os.path.dirname(c.supervisor_bin))
    done = c.command(*command.split())
    assert done.returncode == 0, done
    c.wait_all_up()


def upgrade_steps(g, order):
    """Yields (step, the cluster whose master it changes). The old release becomes the master once more on the way."""
    old, new = last_release(g.ctx), g.ctx.build_dir
    for c in (g[number] for number in order):
        first, second = c.replicas()
        old_version = c.node(first)["version"]
        yield functools.partial(install_and_run, c, new, "restart " + first), None
        for build, command in ((new, "switchover --to " + first), (old, "switchover --to " + second),
                               (new, "restart all")):
            yield functools.partial(install_and_run, c, build, command), c
            assert (c.node(c.master())["version"] == old_version) == (build == old)


class Clients:
    """Each kind of client is a generator. It yields during a step, and then learns whether its master has changed."""

    def __init__(self, g):
        g.ok("CREATE TABLE t(k INTEGER, half INTEGER, PRIMARY KEY (k, half)) WITHOUT ROWID;"
             "CREATE TABLE numbered(id INTEGER PRIMARY KEY)")
        self.keys = zip(range(KEYS_MAX))
        if len(g.clusters) > 1:
            g.ok("ALTER TABLE t PARTITION BY (k)")
            self.keys = zip(*(g.keys_of(number, "t", "k", KEYS_MAX) for number in g.clusters))
        self.nodes = itertools.cycle(("node1", "node2", "node3"))
        self.committed, self.lost_batons = [], []

    def new_transaction(self):
        """Returns a read, two INSERTs that each write to every partition, and their rows."""
        keys = next(self.keys)
        halves = [[(key, half) for key in keys] for half in (1, 2)]
        first, second = ("INSERT INTO t VALUES " + ", ".join(map(str, half)) for half in halves)
        return "SELECT count(*) FROM t WHERE k = %d" % keys[-1], first, second, sum(halves, [])

    def resume(self, c, prefix, baton):
        """The nodes take turns, so that each release forwards the other's batons."""
        s = open_stream(c, next(self.nodes), prefix)
        s.baton = baton
        return s

    def finish(self, c, s, error, sqls, written):
        s = self.resume(c, s.prefix, s.baton)
        if error is None:
            s.run(*sqls, "COMMIT")
            self.committed += written
            return
        with fails(error):
            s.run(*sqls)
        if error == "STREAM_EXPIRED":
            self.lost_batons.append((c, s.prefix, s.baton, sqls))
        with fails(error):
            s.run("COMMIT")
        assert s.run("ROLLBACK").value("SELECT 1") == 1

    def check_lost_batons(self):
        for c, prefix, baton, sqls in self.lost_batons:
            s = self.resume(c, prefix, baton)
            with fails("STREAM_EXPIRED"):
                s.run(*sqls)
            assert s.run("ROLLBACK").value("SELECT 1") == 1

    def idle(self, c, prefix):
        s = open_stream(c, prefix=prefix).run("PRAGMA foreign_keys = OFF")
        rowid = s.value("INSERT INTO numbered VALUES (NULL) RETURNING id")
        yield
        s = self.resume(c, prefix, s.baton)
        assert (s.rows(COUNTERS), s.value("PRAGMA foreign_keys")) == ([(rowid, 1, 1)], 0)

    def reading(self, c, prefix):
        read, first, second, written = self.new_transaction()
        s = open_stream(c, prefix=prefix).run("BEGIN", read)
        is_lost = yield
        self.finish(c, s, "STREAM_EXPIRED" if is_lost else None, [first, second], written)

    def writing(self, c, prefix):
        _, first, second, written = self.new_transaction()
        s = open_stream(c, prefix=prefix).run("BEGIN", first)
        is_lost = yield
        self.finish(c, s, "STREAM_EXPIRED" if is_lost else None, [second], written)

    def failed(self, c, prefix):
        _, first, second, written = self.new_transaction()
        s = open_stream(c, prefix=prefix).run("BEGIN", first)
        with fails("SQLITE_CONSTRAINT"):
            s.run(first.replace("INSERT", "INSERT OR ROLLBACK"))
        is_lost = yield
        self.finish(c, s, "STREAM_EXPIRED" if is_lost else "SQLITE_ABORT", [second], written)

    def repeating(self, c):
        """Sends its COMMIT again, so that one release reads the other's idempotency record."""
        _, first, second, written = self.new_transaction()
        s = open_stream(c, prefix="/parallel/v3").run("BEGIN", first)
        again = self.resume(c, s.prefix, s.baton)
        s.headers = again.headers = {"Grizzly-Idempotency-Key": "key-%d" % written[0][0]}
        sqls = [second + " RETURNING *", "COMMIT"]
        results = pipeline(s, sqls)
        self.committed += written
        yield
        assert pipeline(again, sqls) == results

    def replaying(self, c):
        read, first, second, written = self.new_transaction()
        db = connect(c)
        db.execute(first)
        assert rows(db, read) == [(1,)] and db.in_transaction
        yield
        db.execute(second)
        db.commit()
        db.close()
        self.committed += written

    def all_at(self, c, urls):
        """The last one may hold a cluster's write lock, so it must finish first."""
        kinds = itertools.product((self.idle, self.failed, self.reading, self.writing), reversed(urls))
        return [*([self.repeating(c), self.replaying(c)] if "/parallel/" in urls else []),
                *(kind(c, url + version) for (kind, url), version in zip(kinds, itertools.cycle(("v2", "v3"))))]


@scenario(start=False, timeout_s=900, long=True, cases={
    "cluster_with_the_write_lock": ((1,), URLS[:2]), "cluster_with_claims": ((1,), URLS[1:]),
    "group_from_the_first": ((1, 2), URLS), "group_from_the_last": ((2, 1), URLS)},
    full_only={"group_from_the_last": "only another order"})
def open_transactions_commit_whole_or_not_at_all(ctx, order, urls):
    """A cluster needs two runs, because its write lock would wait for the claims of /parallel/. In a group, each
    INSERT over partitions claims the whole table, and the next one passes that claim after query.turn_ms."""
    short_turn = {**SETTINGS, "query": {**SETTINGS["query"], "turn_ms": 100}}
    g = start(ctx, order, short_turn if len(order) > 1 else SETTINGS)
    clients = Clients(g)
    for step, changed in upgrade_steps(g, order):
        waiting = [(c, client) for c in g.clusters.values() for client in clients.all_at(c, urls)]
        for _, client in waiting:
            next(client)
        step()
        clients.check_lost_batons()
        for c, client in reversed(waiting):
            with contextlib.suppress(StopIteration):
                client.send(c is changed)
        for c in g.clusters.values():
            assert open_stream(c).rows("SELECT * FROM t ORDER BY k, half") == sorted(clients.committed)


def upgrade_under_load(g, order, generates_keys):
    """The driver runs its transactions at /parallel/."""
    load = DriverLoad(g[len(order)], threads=4, generates_keys=generates_keys)
    try:
        for step, _ in upgrade_steps(g, order):
            load.await_progress()
            step()
        load.await_progress()
    finally:
        calls = load.stop()
    assert not count_errors(calls), load.messages


@scenario(start=False, timeout_s=900, cases=ORDERS, long=True,
          full_only={"group_from_the_first": "only another order"})
def the_python_driver_hides_the_upgrade(ctx, order):
    upgrade_under_load(start(ctx, order), order, generates_keys=False)


@scenario(start=False, timeout_s=900, cases=ORDERS, long=True, full_only="the same steps under another load")
def generated_keys_outlast_the_upgrade(ctx, order):
    """Each release replays transactions whose keys the other has reserved. Release 0.8.0 needs a setting for that."""
    settings = {**SETTINGS, "query": {**SETTINGS["query"], "group_claims": True}}
    upgrade_under_load(start(ctx, order, settings), order, generates_keys=True)


@scenario(start=False, timeout_s=900, long=True, cases=REPLAYERS)
def a_transaction_at_the_plain_url_outlasts_each_step_with_the(ctx, kind):
    g = start(ctx, [1])
    c, insert = g[1], "INSERT INTO t VALUES (NULL) RETURNING id"
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    with contextlib.ExitStack() as cleanup:
        runs = [kind(c, Proxy((c.address, c.node_port(node))), cleanup, "/").connect() for node in c.replicas()]
        keys = []
        for step, _ in upgrade_steps(g, [1]):
            keys += runs[0]("BEGIN IMMEDIATE", insert)
            step()
            keys += runs[0]("SELECT 1", "COMMIT", insert) + runs[1](insert)
        assert keys == runs[0]("SELECT id FROM t") == [(key,) for key in range(1, 13)]


@scenario(start=False, timeout_s=900, long=True, cases=REPLAYERS)
def row_locks_at_read_committed_outlast_each_step_with_the(ctx, kind):
    """Each release replays the locks and writes that the other has granted."""
    g = start(ctx, [1])
    c = g[1]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0)")
    with contextlib.ExitStack() as cleanup:
        run = kind(c, Proxy((c.address, c.port)), cleanup, "/read-committed/").connect()
        for step, _ in upgrade_steps(g, [1]):
            (n,), = run("BEGIN", "UPDATE t SET n = n + 1 WHERE id = 2", "SELECT n FROM t WHERE id = 1 FOR UPDATE")
            step()
            run("UPDATE t SET n = %d WHERE id = 1" % (n + 1), "COMMIT")
    assert c.query("SELECT n FROM t").rows == [[4], [4]]
