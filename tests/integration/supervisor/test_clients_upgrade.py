"""A cluster and a group are upgraded from the last release, while its Python driver and its proxy run transactions."""
import contextlib
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from support.driver import url_of
from support.group import Group
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.plain_client import PlainClient
from support.releases import last_release, old_driver, start_build, take, version_of

PATHS = ("/", "/parallel/", "/read-committed/")
ACCOUNTS = 10  # of each client
SCHEMA = "CREATE TABLE account(id INTEGER PRIMARY KEY, n DEFAULT 0)"
ADD = "UPDATE account SET n = n + 1 WHERE id = ?"

# Prints a line for each commit, until its input is closed.
DRIVER = """
import itertools, select, sys, grizzlydb
db, add, first, count = grizzlydb.connect(), sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
for i in itertools.count():
    for account in first + i % count, first + (i + 3) % count:
        db.execute(add, [account])
    db.commit()
    print(flush=True)
    if select.select([sys.stdin], [], [], 0.01)[0]:
        break
"""


class Load:
    """Each client adds 1 to two of its own accounts in each transaction. Any error ends it."""

    def __init__(self, c, cleanup):
        self.c, self.commits, self.futures, self.is_stopping = c, [], [], False
        self.pool = cleanup.enter_context(ThreadPoolExecutor(2 * len(PATHS)))
        cleanup.callback(setattr, self, "is_stopping", True)

    def start(self, transactions):
        """`transactions` takes the client's first account, and yields after each commit."""
        def count(client):
            for _ in transactions(client * ACCOUNTS):
                self.commits[client] += 1
        self.commits.append(0)
        self.futures.append(self.pool.submit(count, len(self.futures)))

    def add_driver(self, package, url):
        def transactions(first):
            environment = {"PYTHONPATH": package, "GRIZZLY_URL": url, "GRIZZLY_TOKEN": self.c.token}
            with subprocess.Popen([sys.executable, "-S", "-c", DRIVER, ADD, str(first), str(ACCOUNTS)], env=environment,
                                  cwd=self.c.ctx.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
                for _ in program.stdout:
                    yield
                    if self.is_stopping:
                        program.stdin.close()
            assert program.returncode == 0, "the driver has failed at " + url
        self.start(transactions)

    def add_plain_client(self, proxy, path):
        def transactions(first):
            client, i = PlainClient(proxy.client(keep_alive=True), "pipeline", path.rstrip("/")), 0
            while not self.is_stopping:
                client.run("BEGIN")
                for account in i % ACCOUNTS, (i + 3) % ACCOUNTS:
                    client.run(ADD, [first + account])
                client.run("COMMIT")
                i += 1
                yield
        self.start(transactions)

    def wait_more(self):
        before = list(self.commits)
        self.c.wait(lambda: any(future.done() for future in self.futures) or
                    all(now >= then + ACCOUNTS for now, then in zip(self.commits, before)), 60, "further commits")
        for future in self.futures:
            assert not future.done(), future.result()

    def stop(self):
        self.is_stopping = True
        for future in self.futures:
            future.result()


def versions(c):
    status = c.status()
    return {status["version"], *(node["version"] for node in status["nodes"])}


def check_upgrade(ctx, old, clusters):
    """The clients use the last of the clusters, so they meet an old endpoint beside a new partition."""
    c, package = clusters[-1], old_driver(ctx)
    old_version, new_version = version_of(old), version_of(ctx.build_dir)
    assert old_version != new_version
    c.ok("INSERT INTO account(id) SELECT value FROM generate_series(0, ?)", [2 * len(PATHS) * ACCOUNTS - 1])
    with contextlib.ExitStack() as cleanup:
        proxy = cleanup.enter_context(LocalProxy(c, "--path", "/", build=old))
        load = Load(c, cleanup)
        for path in PATHS:
            load.add_driver(package, url_of(c) + path)
            load.add_plain_client(proxy, path)
        load.wait_more()
        for upgraded in clusters:
            assert versions(upgraded) == {old_version}
            take(ctx.build_dir, os.path.dirname(upgraded.supervisor_bin))
            restart = upgraded.command("restart", "all")
            assert restart.returncode == 0, restart
            assert versions(upgraded) == {new_version}
            load.wait_more()
        load.stop()
    sums = c.query("SELECT sum(n) FROM account GROUP BY id / ?1 ORDER BY id / ?1", [ACCOUNTS]).rows
    assert sums == [[2 * commits] for commits in load.commits]
    for upgraded in clusters:
        upgraded.wait_converged()
        upgraded.check_integrity()
    ctx.note("%d transactions" % sum(load.commits))


@scenario(start=False, timeout_s=900, long=True)
def old_clients_of_a_cluster_get_no_error(ctx):
    old = last_release(ctx)
    c = start_build(ctx, old)
    c.ok(SCHEMA)
    check_upgrade(ctx, old, [c])


@scenario(start=False, timeout_s=900, long=True)
def old_clients_of_a_group_get_no_error(ctx):
    old = last_release(ctx)
    g = Group(ctx, 1, first=start_build(ctx, old))
    g.add(start_build(ctx, old, g[1]))
    g.rebalance()
    g.ok(SCHEMA + "; ALTER TABLE account PARTITION BY (id)")
    check_upgrade(ctx, old, [g[1], g[2]])
