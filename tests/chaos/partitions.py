#!/usr/bin/env python3
"""Transfers between the partitions of a group, while masters and whole clusters fail and buckets move.

Clients at every endpoint transfer money (with a request_id, without one, and in interactive transactions), read sums,
write a copied table, insert rows with generated ids, and change the schema. Every sum must be right, and every
acknowledged write must be visible at once at another endpoint. At the end, each balance must follow from the ledger,
each row must be in exactly one partition, the copies must be equal, and no transaction may be left prepared. Other
clients run the random transactions of transactions.py, which must be serializable. A follower of the feed must end with
the same rows, and a restore to a moment of each move must have exactly the transfers until then, each of them whole.

The seed determines the faults and the requests, but not the timing. Exit codes: 0 no violation, 1 violations.
"""
import argparse
import collections
import http.client
import itertools
import os
import random
import shutil
import signal
import sqlite3
import sys
import tempfile
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(HERE))

import history  # noqa: E402
import transactions  # noqa: E402
from lifecycle_group import restore_partition, start  # noqa: E402
from support.buckets import Archive, await_backup  # noqa: E402
from support.cluster import NOT_YET, alive, remove_directory  # noqa: E402
from support.feed_copy import Follower  # noqa: E402
from support.group import Group, address  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402
from support.hrana import CLOSE, HranaError, Stream  # noqa: E402
from support.s3_mock import S3Mock  # noqa: E402

ACCOUNTS, BALANCE = 200, 1000
SCHEMA = """
CREATE TABLE accounts(id INTEGER PRIMARY KEY, branch INTEGER, balance INTEGER); ALTER TABLE accounts PARTITION BY (id);
CREATE TABLE ledger(source INTEGER NOT NULL, name TEXT NOT NULL, target INTEGER, amount INTEGER, nonce NOT NULL,
  PRIMARY KEY(source, name, nonce)) WITHOUT ROWID; ALTER TABLE ledger PARTITION BY (source);
CREATE TABLE notes(id INTEGER PRIMARY KEY, account INTEGER, name TEXT); ALTER TABLE notes PARTITION BY (account);
CREATE TABLE branches(id INTEGER PRIMARY KEY, noise); ALTER TABLE branches COPY TO ALL PARTITIONS;
INSERT INTO branches VALUES (0, 0), (1, 0), (2, 0);
INSERT INTO accounts WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
  SELECT i, i %% 3, %d FROM n""" % (ACCOUNTS, BALANCE)
SUMS = ["SELECT count(*), sum(balance) FROM accounts",
        "SELECT count(*), sum(balance) FROM accounts a JOIN branches b ON b.id = a.branch",
        "SELECT count(*), sum(a.balance) FROM accounts a JOIN accounts b ON b.id = a.id %% %d + 1" % ACCOUNTS,
        "SELECT (SELECT count(*) FROM accounts), (SELECT sum(balance) FROM accounts WHERE id % 2) + "
        "(SELECT sum(balance) FROM accounts WHERE NOT id % 2)"]
RECORD = "INSERT INTO ledger VALUES (?, ?, ?, ?, random())"  # a second execution would add a second row
# What a client may be told while something is broken.
TEMPORARY = {"NO_MASTER", "NO_QUORUM", "TIMEOUT", "OVERLOADED", "REMOTE_ERROR", "STREAM_EXPIRED", "SQLITE_BUSY"}
BROKEN = (OSError, http.client.HTTPException)


def read_ledger(c):
    ledger = c.ok("SELECT name, source, target, amount FROM ledger", timeout_ms=120000)["rows"]
    balances = dict.fromkeys(range(1, ACCOUNTS + 1), BALANCE)
    for _, source, target, amount in ledger:
        balances[source] -= amount
        balances[target] += amount
    assert dict(c.ok("SELECT id, balance FROM accounts")["rows"]) == balances, "a balance contradicts the ledger"
    return ledger


class Run:
    def __init__(self, options, directory):
        self.options = options
        self.ctx = Context(options.build_dir, os.path.dirname(os.path.dirname(HERE)), directory,
                           build_sanitizer(options.build_dir))
        self.stopping, self.names = threading.Event(), itertools.count()
        self.counts, self.violations = collections.Counter(), []
        self.outcomes, self.ids = {}, {}  # of each write's name: True, False or None for unknown; its generated ids
        self.transfers = []  # the name of each acknowledged one, and when it began and ended
        self.local = threading.local()
        self.source, self.history_path = transactions.Source(), os.path.join(directory, "history.out")
        self.history = history.History(self.history_path)

    # -- clients

    def client(self, dice):
        cluster = dice.choice(list(self.group.clusters.values()))
        if cluster not in self.local.clients:
            self.local.clients[cluster] = cluster.client(timeout_s=15, keep_alive=True)
        return self.local.clients[cluster]

    def check_error(self, code, message):
        self.counts["error " + str(code)] += 1
        if code not in TEMPORARY and not (code in ("FORBIDDEN", "SQLITE_AUTH") and "mov" in message):
            self.violations.append("unexpected error %s: %s" % (code, message))

    def ask(self, dice, *words, **more):
        """The Answer; None if the connection broke."""
        try:
            answer = self.client(dice).query(*words, timeout_ms=5000 * self.ctx.slow, **more)
        except BROKEN:
            return None
        if not answer.ok:
            self.check_error(answer.code, answer.message)
        return answer

    def write(self, dice, statements, name):
        """Three of four writes have a request_id. They are repeated until they succeed, and some once more."""
        self.outcomes[name] = None
        if dice.randrange(4) == 0:
            answer = self.ask(dice, statements=statements)
            if answer and (answer.ok or answer.json and answer.json.get("outcome") != "unknown"):
                self.outcomes[name] = answer.ok
            return answer
        while not (answer := self.ask(dice, statements=statements, request_id=name)) or not answer.ok:
            if self.stopping.wait(0.05):
                return answer
        self.outcomes[name] = True
        again = self.ask(dice, statements=statements, request_id=name) if dice.randrange(5) == 0 else None
        if again and again.ok and (not again.json.get("repeated") or again.json["results"] != answer.json["results"]):
            self.violations.append("%s gave %s, and its repeat %s" % (name, answer, again))
        return answer

    def transfer(self, dice, name):
        source, target = dice.sample(range(1, ACCOUNTS + 1), 2)
        began = time.time()
        amount, change = dice.randrange(1, 50), "UPDATE accounts SET balance = balance + ? WHERE id = ?"
        self.write(dice, [{"sql": change, "params": [-amount, source]}, {"sql": change, "params": [amount, target]},
                          {"sql": RECORD, "params": [source, name, target, amount]}], name)
        if self.outcomes[name]:
            self.counts["transfers"] += 1
            self.transfers.append((name, began, time.time()))
            seen = self.ask(dice, "SELECT count(*) FROM ledger WHERE source IN (?, ?) AND name = ?",
                            [source, dice.choice([source, target]), name])
            if seen and seen.ok and seen.value != 1:
                self.violations.append("the acknowledged transfer %s is seen %d times" % (name, seen.value))

    def interactive_transfer(self, dice, name):
        """It writes balances that it has read, so a lost update would show."""
        source, target = dice.sample(range(1, ACCOUNTS + 1), 2)
        stream = Stream(self.client(dice))
        self.outcomes[name] = False
        try:
            try:
                stream.run(dice.choice(["BEGIN", "BEGIN IMMEDIATE"]))
                for account, change in (source, -7), (target, 7):
                    balance = stream.value("SELECT balance FROM accounts WHERE id = ?", account)
                    stream.rows("UPDATE accounts SET balance = ? WHERE id = ?", balance + change, account)
                stream.rows(RECORD, source, name, target, 7)
                self.outcomes[name] = None
                stream.run("COMMIT")
                self.outcomes[name] = True
                self.counts["interactive transfers"] += 1
            except HranaError as e:
                self.check_error("SQLITE_BUSY" if e.code.startswith("SQLITE_BUSY") else e.code, e.message)
                if e.outcome != "unknown":
                    self.outcomes[name] = False
            stream.pipeline(CLOSE)
        except (HranaError, *BROKEN):
            pass

    def random_transaction(self, dice, _):
        transaction, client = self.source.make(dice), self.client(dice)
        n = self.history.invoke(0, f=transaction.f, v=transaction.steps, mode=transaction.mode)
        outcome, what = transaction.run(lambda: client, 5000 * self.ctx.slow)
        self.history.complete(n, outcome, **what)
        self.counts["random transactions"] += outcome == "ok"
        if "message" in what:
            self.check_error(what["err"], what["message"])

    def read_sum(self, dice, _):
        sql = dice.choice(SUMS)
        answer = self.ask(dice, sql)
        if answer and answer.ok:
            self.counts["sums"] += 1
            if answer.rows != [[ACCOUNTS, ACCOUNTS * BALANCE]]:
                self.violations.append("%s gave %s" % (sql, answer.rows))

    def other_write(self, dice, name):
        kind = dice.randrange(20)
        if kind < 16:
            accounts = dice.sample(range(1, ACCOUNTS + 1), dice.choice([1, 3]))
            answer = self.write(dice, [{"sql": "INSERT INTO notes(account, name) VALUES %s RETURNING id" % ", ".join(
                "(%d, '%s')" % (a, name) for a in accounts)}], name)
            returned = answer.json["results"][0]["rows"] if self.outcomes[name] else []
            self.ids[name] = sorted(row[0] for row in returned) or len(accounts)
        else:
            answer = self.ask(dice, "UPDATE branches SET noise = random()" if kind < 19 else dice.choice(
                ["CREATE INDEX IF NOT EXISTS by_branch ON accounts(branch)", "DROP INDEX IF EXISTS by_branch"]))
        self.counts["other writes"] += bool(answer and answer.ok)
        self.stopping.wait(0.1)

    def repeat(self, number, action, pause_s):
        dice, self.local.clients = random.Random(self.options.seed * 100 + number), {}
        try:
            while not self.stopping.wait(dice.random() * 2 * pause_s) and not self.violations:
                action(dice, "w%d" % next(self.names))
        except Exception as e:  # the thread would otherwise end unnoticed
            self.violations.append("%s: %r" % (action.__name__, e))

    # -- faults

    def fault(self, dice, _):
        kind = dice.choice(["kill master"] * 5 + ["kill two masters", "kill replica", "pause master", "switchover",
                                                  "kill cluster"])
        with self.members:
            clusters = dice.sample(list(self.group.clusters.values()), 2)
            c = clusters[0]
            if kind == "kill cluster":
                pids = [c.kill("supervisor")] if c.pids() else []
                for pid in c.last_pids.values():
                    os.kill(pid, signal.SIGKILL)
                    pids.append(pid)
                c.wait(lambda: not any(map(alive, pids)), 10, "the processes to end")
                time.sleep(dice.random() * 2)
                c.start()
            elif kind == "pause master":
                pid = c.freeze(c.master())
                time.sleep(dice.random() * 1.5)
                c.thaw(pid)
            elif kind == "switchover":
                c.command("switchover")
            elif kind == "kill replica":
                c.kill(dice.choice(c.replicas()))
            else:
                for c in clusters[:1 + (kind == "kill two masters")]:
                    c.kill(c.master())
            self.counts["fault: " + kind] += 1
            for c in clusters:
                c.wait_all_up(60)

    def until_done(self, sql, is_done):
        """An admin repeats a statement that a fault has interrupted."""
        def attempt():
            if not is_done(self.group.show()):
                self.group.query(sql)
            return is_done(self.group.show())
        self.group[1].wait(attempt, 200, sql, interval_s=0.3)

    def move(self, dice, _):
        """Removes a partition, and adds a new one in its place."""
        g = self.group
        number = dice.choice([n for n in g.clusters if n != 1])
        self.until_done("REMOVE PARTITION %d" % number, lambda shown: all(
            p["partition"] != number and p["state"] == "up" for p in shown))
        with self.members:
            removed = g.clusters.pop(number)
            removed.stop()
            removed.ports.release()
            shutil.rmtree(os.path.join(removed.data_dir, "node1"))
            os.rename(removed.data_dir, "%s-removed-%d" % (removed.data_dir, number))
            removed.data_dir += "-removed-%d" % number
        c, = g.start_empty()
        await_backup(c, 1)
        self.until_done("ADD PARTITION " + address(c), lambda shown: any(
            p["address"] == address(c) for p in shown) and all(p["state"] == "up" for p in shown))
        with self.members:
            g.clusters[g[1].wait(lambda: max(p["partition"] for p in g.show()), 60, "the new number")] = c
        began = time.time()
        self.until_done("REBALANCE PARTITIONS", lambda shown: all(p["buckets"] and p["state"] == "up" for p in shown))
        self.counts["moves"] += 2
        self.check_restore(dice.uniform(began, time.time()))

    def check_restore(self, moment):
        g = self.group
        g[1].wait(lambda: g.ok("UPDATE branches SET noise = random()"), 60, "a later record in each partition")
        for c in g.clusters.values():
            lsn = c.wait(lambda: c.node_status(c.master())["committed_lsn"], 60, "a master")
            c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= lsn, 60, "the archive")
        hosts = [self.ctx.cluster(replicas=0) for _ in g.clusters]
        for number, c in zip(g.clusters, hosts):
            restore_partition(self.archive, number, c, os.path.join(g[1].data_dir, "token"), "--to-time", str(moment),
                              "--partitions-at", ",".join(map(address, hosts)))
        start(hosts)
        names = {row[0] for row in hosts[0].wait(lambda: [read_ledger(hosts[0])], 60, "the restored ledger")[0]}
        wrong = [name for name, began, ended in self.transfers if (began > moment if name in names else ended < moment)]
        assert not wrong, "the restore to %f is wrong about the transfers %s" % (moment, wrong[:5])
        for c in hosts:
            c.stop()
        self.ctx.check_logs()
        for c in hosts:
            shutil.rmtree(c.data_dir)
            c.ports.release()
        self.counts["restores"] += 1

    # -- the run

    def attack(self):
        o, self.members = self.options, threading.Lock()
        self.archive = Archive(self.ctx, S3Mock(self.ctx), backup_interval_ms=60000, keep_ms=300000 * self.ctx.slow)
        settings = {"commit_timeout_ms": 2000 * self.ctx.slow, "query": transactions.query_settings(o, o.seed),
                    "archive": self.archive.settings | {"interval_ms": 1000}}
        self.group = Group(self.ctx, o.partitions, replicas=2, settings=settings)
        self.group.ok(";".join([SCHEMA, *transactions.TABLES, *transactions.PARTITIONING]))
        for c in self.group.clusters.values():
            await_backup(c, 1)
        self.group.ok("START FEED ON ALL PARTITIONS")
        self.follower = Follower(o.seed, lambda dice: dice.choice(list(self.group.clusters.values())).client(),
                                 snapshot=1)
        pause_s = o.pause_ms / 1000
        actions = [(self.transfer, pause_s)] * 4 + [(self.read_sum, pause_s)] * 2 + [
            (self.interactive_transfer, pause_s), (self.other_write, pause_s), (self.fault, self.ctx.slow),
            (self.move, max(1, o.seconds / 60))] + [(self.random_transaction, pause_s)] * 4
        threads = [threading.Thread(target=self.repeat, args=(i, *a), daemon=True) for i, a in enumerate(actions)]
        for thread in threads:
            thread.start()
        end = time.monotonic() + o.seconds
        while time.monotonic() < end and not self.violations and not self.follower.failure:
            time.sleep(0.1)
        with self.members:  # holds up further faults
            self.group[1].wait(lambda: self.violations or all(
                self.counts[work] for work in ("transfers", "sums", "random transactions")), 60, "clients to be served")
            if not self.violations:
                transactions.await_evictions(list(self.group.clusters.values()))
        self.stopping.set()
        for thread in threads:
            thread.join(30 if self.violations else 700 * self.ctx.slow)
            assert not thread.is_alive(), "a thread does not end"

    def check(self):
        g = self.group
        g.wait_balanced(120)
        g.wait_unlocked(60)
        self.history.close()
        self.violations += self.source.check(history.load(self.history_path),
                                             lambda sql: g.ok(sql, timeout_ms=120000)["rows"], is_group=True)
        ledger, notes = read_ledger(g[1]), collections.defaultdict(list)
        self.follower.finish(g[1].client(timeout_s=120), 120 * self.ctx.patience)
        self.counts["events"] = self.follower.copy.events
        rows = g.ok("SELECT id, name FROM notes ORDER BY id")["rows"]
        assert len(dict(rows)) == len(rows), "a generated id was used twice"
        for generated, name in rows:
            notes[name].append(generated)
        times = collections.Counter([row[0] for row in ledger] + list(notes))
        for name, outcome in self.outcomes.items():
            assert times[name] in ((0, 1) if outcome is None else (int(outcome),)), (name, outcome, times[name])
        for name, ids in self.ids.items():
            assert name not in notes or ids in (notes[name], len(notes[name])), (name, ids, notes[name])
        stored, copies = 0, set()
        for c in g.clusters.values():
            c.wait(c.converged, 60, "equal checksums")
            path = os.path.join(self.ctx.directory, "partition-%d.db" % c.port)
            with open(path, "wb") as f:
                f.write(c.client().request("GET", "/backup").body)
            db = sqlite3.connect(path)
            assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            stored += db.execute("SELECT count(*) FROM ledger").fetchone()[0]
            copies.add(tuple(db.execute("SELECT * FROM branches")))
            db.close()
        assert stored == len(ledger) and len(copies) == 1, (stored, len(ledger), copies)
        self.ctx.check_logs()


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", type=os.path.abspath, default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31))
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--partitions", type=int, default=4, help="at least 3 (4)")
    parser.add_argument("--pause-ms", type=float, default=5, help="of each client between two requests, on average (5)")
    transactions.add_options(parser)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    run = Run(options, tempfile.mkdtemp(prefix="gz-chaos-"))
    print("partitions, seed %d: %g s" % (options.seed, options.seconds), flush=True)
    try:
        try:
            run.attack()
            if not run.violations:
                run.check()
        except (AssertionError, *NOT_YET) as e:
            run.violations.append(repr(e))
        print("\t" + ", ".join("%s %d" % count for count in sorted(run.counts.items())))
        if run.violations:
            place = run.ctx.keep_logs("chaos-failures", "partitions-%d" % options.seed)
            print("FAIL, the logs are in %s\n\t%s" % (place, "\n\t".join(v[:1500] for v in run.violations[:8])))
    finally:
        remove_directory(run.ctx.directory)
    print("%d passed, %d failed" % (not run.violations, bool(run.violations)))
    return 1 if run.violations else 0


if __name__ == "__main__":
    sys.exit(main())
