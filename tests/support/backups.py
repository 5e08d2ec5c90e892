"""Takes, checks and restores backups, and runs transfers between accounts meanwhile."""
import json
import os
import shutil
import sqlite3
import subprocess
import threading

ACCOUNTS, EACH = 50, 1000
# A program that leaves the file argv[1], in journal mode argv[2], in the middle of a transaction.
DIES = """
import os, sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("PRAGMA journal_mode=" + sys.argv[2])
db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
db.execute("BEGIN")
db.executemany("INSERT INTO t(v) VALUES (?)", [("whole" + "." * 300,)] * 2000)
db.execute("COMMIT")
db.execute("PRAGMA cache_size=5")
db.execute("BEGIN IMMEDIATE")
db.execute("UPDATE t SET v = 'half'")
os._exit(0)
"""


def open_bank(c, is_partitioned=False):
    c.ok("CREATE TABLE bank(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL, pad BLOB)")
    if is_partitioned:
        c.ok("ALTER TABLE bank PARTITION BY (id)")
    c.ok("INSERT INTO bank WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
         "SELECT i, %d, randomblob(3000) FROM n" % (ACCOUNTS, EACH))


class Transfers:
    """Clients that move money: the sum stays the same in every state that was ever committed."""

    def __init__(self, c, clients=3):
        self.c, self.stopping, self.done, self.failed = c, threading.Event(), 0, 0
        self.threads = [threading.Thread(target=self.run, args=(i,)) for i in range(clients)]
        for t in self.threads:
            t.start()

    def run(self, seed):
        client, n = self.c.client(timeout_s=20, keep_alive=True), seed
        while not self.stopping.is_set():
            n += 7
            a, b = n % ACCOUNTS + 1, (n * 13 + 5) % ACCOUNTS + 1
            try:
                answer = client.query(statements=[
                    {"sql": "UPDATE bank SET balance = balance - 3 WHERE id = ?", "params": [a]},
                    {"sql": "UPDATE bank SET balance = balance + 3, pad = randomblob(3000) WHERE id = ?",
                     "params": [b]}])
            except OSError:
                self.failed += 1
                continue
            self.done += answer.ok
            self.failed += not answer.ok

    def stop(self):
        self.stopping.set()
        for t in self.threads:
            t.join()


def info_of(path):
    with open(path + ".json") as f:
        return json.load(f)


def look_into(path, sql):
    """With the plain library, and without writing a byte."""
    db = sqlite3.connect("file:%s?mode=ro" % path, uri=True)
    try:
        return db.execute(sql).fetchall()
    finally:
        db.close()


def check_copy(path):
    assert look_into(path, "PRAGMA integrity_check") == [("ok",)], path
    assert os.path.getsize(path) == info_of(path)["size_bytes"]


def back_up(c, path, *options):
    done = c.command("backup", "--to", path, *options)
    assert done.returncode == 0, done.stderr
    return done


def own_partition(c):
    """The options for a backup of c alone, in a scenario that also runs against a group."""
    return ["--partition", "2"] if c.ctx.tables else []


def back_up_in_shell(c, node, path):
    return subprocess.run([os.path.join(c.ctx.build_dir, "grizzly"), "--token-file", os.path.join(c.data_dir, "token"),
                           "--url", "http://%s:%d" % (c.node_address(node), c.node_port(node)), "--retry-for", "0",
                           ".backup " + path], env=c.environment(), capture_output=True, text=True, check=False)


def own_pages(c):
    """The database file of one partition as it is now, even while it waits for another."""
    number = c.client().request("GET", "/status").json.get("partition", 1)
    return c.client().request("GET", "/backup?noleader&partition=%d" % number).body


def fill(c, megabytes):
    c.ok("CREATE TABLE IF NOT EXISTS big(id INTEGER PRIMARY KEY, v BLOB)")
    for _ in range(megabytes):
        c.ok("INSERT INTO big(v) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 10) "
             "SELECT randomblob(100000) FROM n", timeout_ms=60000)


def restore(c, source, *options):
    """Into the (empty) data directory of c, which has not been started; the settings are c's."""
    path = os.path.join(c.ctx.directory, "settings-%d.json" % c.port)
    shutil.move(os.path.join(c.data_dir, "cluster.json"), path)
    return c.command("restore", "--from", source, "--config", path, *options)


def restored(c, source, *options, **more):
    """A new cluster from source, started."""
    fresh = c.ctx.cluster(**more)
    done = restore(fresh, source, *options)
    assert done.returncode == 0, done.stderr
    fresh.start()
    fresh.wait_converged()
    return fresh, done.stdout


def file_in(c, name, *statements):
    path = os.path.join(c.ctx.directory, name)
    db = sqlite3.connect(path, isolation_level=None)
    for statement in statements:
        db.execute(statement)
    db.close()
    return path
