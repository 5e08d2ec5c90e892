#!/usr/bin/env python3
"""Transfers between the partitions of a group, while masters and whole clusters fail and buckets move.

Clients at every endpoint transfer money (with a request_id, without one, and in interactive transactions), read sums,
write a copied table, insert rows with generated ids, and change the schema. Every sum must be right, and every
acknowledged write must be visible at once at another endpoint. At the end, each balance must follow from the ledger,
each row must be in exactly one partition, the copies must be equal, and no transaction may be left prepared. Other
clients run the random transactions of transactions.py, which must be serializable. A follower of the feed must end with
the same rows, and a restore to a moment of each move must have exactly the transfers until then, each of them whole.
With --parallel, some clients lock rows (locks.py), and no claim or lock may be left at the end.
With --driver or --proxy, some clients use the Python driver (driver_clients.py) or grizzly-proxy (proxy_clients.py).

The seed determines the faults and the requests, but not the timing.
Exit codes: 0 passed, 1 failed, 3 only deadlines were missed.
"""
import argparse
import collections
import contextlib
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

import claims  # noqa: E402
import driver_clients  # noqa: E402
import end_state  # noqa: E402
import evidence  # noqa: E402
import group_locks  # noqa: E402
import history  # noqa: E402
import programs  # noqa: E402
import proxy_clients  # noqa: E402
import relay  # noqa: E402
import transactions  # noqa: E402
from findings import VIOLATION, Findings, command_line  # noqa: E402
from lifecycle_group import restore_partition, start  # noqa: E402
from support.backups import own_pages  # noqa: E402
from support.buckets import Archive, await_backup  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.cluster import MissedDeadline, alive, remove_directory  # noqa: E402
from support.feed_copy import Follower  # noqa: E402
from support.group import Group, address  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402
from support.hrana import CLOSE, HranaError, Stream, rows_of  # noqa: E402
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
LEDGER_QUERIES = ["SELECT name, source, target, amount FROM ledger", "SELECT id, balance FROM accounts"]
# What a client may be told while something is broken.
TEMPORARY = {"NO_MASTER", "NO_QUORUM", "TIMEOUT", "OVERLOADED", "REMOTE_ERROR", "STREAM_EXPIRED", "STREAM_NOT_FOUND",
             "SQLITE_BUSY"}
BROKEN = (OSError, http.client.HTTPException)


def check_balances(ledger, accounts):
    balances = dict.fromkeys(range(1, ACCOUNTS + 1), BALANCE)
    for _, source, target, amount in ledger:
        balances[source] -= amount
        balances[target] += amount
    assert dict(accounts) == balances, "a balance contradicts the ledger"


def transfer_in_steps(execute, name, source, target):
    """It writes balances that it has read, so a lost update would show."""
    for account, change in (source, -7), (target, 7):
        (balance,), = execute("SELECT balance FROM accounts WHERE id = ?", account)
        execute("UPDATE accounts SET balance = ? WHERE id = ?", balance + change, account)
    execute(RECORD, source, name, target, 7)


def read_ledger(c):
    ledger, accounts = (c.ok(sql, timeout_ms=120000)["rows"] for sql in LEDGER_QUERIES)
    check_balances(ledger, accounts)
    return ledger


class Run:
    def __init__(self, options, directory):
        self.options = options
        self.ctx = Context(options.build_dir, os.path.dirname(os.path.dirname(HERE)), directory,
                           build_sanitizer(options.build_dir))
        self.stopping, self.names = threading.Event(), itertools.count()
        self.counts, self.findings = collections.Counter(), Findings()
        self.started, self.proxies = time.monotonic(), None
        self.finished = set()  # the names of the actions that are no longer in flight
        self.outcomes, self.ids = {}, {}  # of each write's name: True, False or None for unknown; its generated ids
        self.transfers = []  # the name of each acknowledged one, and when it began and ended
        self.local, self.programs = threading.local(), programs.Programs()
        self.source, self.history_path = transactions.Source(is_group=True), os.path.join(directory, evidence.HISTORY)
        self.history = history.History(self.history_path)

    # -- clients

    def client(self, dice):
        cluster = dice.choice(list(self.group.clusters.values()))
        if cluster not in self.local.clients:
            self.local.clients[cluster] = cluster.client(timeout_s=15, keep_alive=True)
        return self.local.clients[cluster]

    def draw_addresses(self, dice):
        """A driver knows the endpoints of two partitions."""
        return [(c.address, c.port) for c in dice.sample(list(self.group.clusters.values()), 2)]

    def connect(self, dice, prefix):
        if self.proxies:
            return self.proxies.connect(dice)
        return driver_clients.Client(dice, self.group[1], self.draw_addresses(dice), prefix)

    def driver(self, dice, prefix=transactions.PARALLEL):
        return contextlib.closing(self.connect(dice, prefix))

    def check_error(self, code, message):
        self.counts["error " + str(code)] += 1
        if self.options.driver and code in driver_clients.OWN_CODES:
            return
        if code not in TEMPORARY and not (code in ("FORBIDDEN", "SQLITE_AUTH") and "mov" in message):
            self.findings.add(VIOLATION, "unexpected error %s: %s" % (code, message))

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
            self.findings.add(VIOLATION, "%s gave %s, and its repeat %s" % (name, answer, again))
        return answer

    def transfer(self, dice, name):
        source, target = dice.sample(range(1, ACCOUNTS + 1), 2)
        began = time.time()
        amount, change = dice.randrange(1, 50), "UPDATE accounts SET balance = balance + ? WHERE id = ?"
        statements = [{"sql": change, "params": [-amount, source]}, {"sql": change, "params": [amount, target]},
                      {"sql": RECORD, "params": [source, name, target, amount]}]
        dice.shuffle(statements)  # The first key's partition decides, and the other commits after the response.
        self.write(dice, statements, name)
        if self.outcomes[name]:
            self.counts["transfers"] += 1
            self.transfers.append((name, began, time.time()))
            self.check_visible(dice, name, source, target)

    def check_visible(self, dice, name, source, target):
        condition, last = dice.choice([("IN (?, ?)", source), ("IN (?, ?)", target), ("BETWEEN ? AND ?", source)])
        sql, args = "SELECT count(*) FROM ledger WHERE source %s AND name = ?" % condition, [source, last, name]
        if url := transactions.draw_url(dice, self.options.parallel):
            rows = self.read_in_transaction(dice, sql, args)
        else:
            seen = self.ask(dice, sql, args)
            rows = seen.rows if seen and seen.ok else None
        if rows is not None and rows[0][0] != 1:
            self.findings.add(VIOLATION, "after the acknowledged transfer %s, %s gave %s at %s/" % (
                args, sql, rows, url))

    def read_in_transaction(self, dice, sql, args):
        """Returns the rows, or None. The transaction is not committed, so nothing verifies the read."""
        stream, rows = Stream(self.client(dice), transactions.PARALLEL + "/v3"), None
        with contextlib.suppress(HranaError, *BROKEN):
            *_, result = transactions.send_batch(stream, [["BEGIN"], [sql, *args]])
            if isinstance(result, HranaError):
                self.check_error(result.code, result.message)
            else:
                rows = rows_of(result)
            stream.pipeline(CLOSE)
        return rows

    def interactive_transfer(self, dice, name):
        source, target = dice.sample(range(1, ACCOUNTS + 1), 2)
        stream = Stream(self.client(dice), transactions.draw_url(dice, self.options.parallel) + "/v2")
        self.outcomes[name] = False
        try:
            try:
                stream.run(dice.choice(["BEGIN", "BEGIN IMMEDIATE"]))
                transfer_in_steps(stream.rows, name, source, target)
                self.outcomes[name] = None
                stream.run("COMMIT")
                self.outcomes[name] = True
                self.counts["interactive transfers"] += 1
                self.check_visible(dice, name, source, target)
            except HranaError as e:
                self.check_error("SQLITE_BUSY" if e.code.startswith("SQLITE_BUSY") else e.code, e.message)
                if e.outcome != "unknown":
                    self.outcomes[name] = False
            stream.pipeline(CLOSE)
        except (HranaError, *BROKEN):
            pass

    def driver_write(self, dice, name):
        """A transfer, or a single insert with generated ids."""
        accounts = dice.sample(range(1, ACCOUNTS + 1), 2)
        self.outcomes[name] = None
        with self.driver(dice) as client:
            try:
                if dice.randrange(2):
                    client.transact("BEGIN", lambda: transfer_in_steps(client.rows, name, *accounts))
                else:
                    self.ids[name] = sorted(row[0] for row in client.rows(
                        "INSERT INTO notes(account, name) VALUES (?1, ?3), (?2, ?3) RETURNING id", *accounts, name))
                self.outcomes[name] = True
            except HranaError as e:
                self.check_error(e.code, e.message)
                if e.outcome != "unknown":
                    self.outcomes[name] = False
        self.counts["driver's writes " + {True: "ok", False: "failed", None: "unknown"}[self.outcomes[name]]] += 1

    def driver_programs(self, dice, _):
        with self.driver(dice) as client:
            for _ in range(5):
                try:
                    self.programs.run_one(dice, client)
                    self.counts["driver's programs"] += 1
                except HranaError as e:
                    self.check_error(e.code, e.message)

    def random_transaction(self, dice, _):
        transaction, client = self.source.make(dice, self.options.parallel), self.client(dice)
        n = self.history.invoke(0, f=transaction.f, k=transaction.number, v=transaction.steps, mode=transaction.mode,
                                url=transaction.url)
        if self.options.driver and driver_clients.fits(transaction, self.options):
            with self.driver(dice, transaction.url) as driver:
                outcome, what = driver.run_random(transaction)
        else:
            outcome, what = transaction.run(lambda: client, 5000 * self.ctx.slow)
        self.history.complete(n, outcome, **what)
        self.counts["random transactions"] += outcome == "ok" and transaction.f != transactions.Cancel.f
        if "message" in what and what["err"] != "CANCELLED":
            self.check_error(what["err"], what["message"])

    def read_sum(self, dice, _):
        sql = dice.choice(SUMS)
        answer = self.ask(dice, sql)
        if answer and answer.ok:
            self.counts["sums"] += 1
            if answer.rows != [[ACCOUNTS, ACCOUNTS * BALANCE]]:
                self.findings.add(VIOLATION, "%s gave %s" % (sql, answer.rows))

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
        is_client = action not in (self.fault, self.move)
        with self.findings.during(action.__name__, is_check=is_client), contextlib.suppress(history.Closed):
            while not self.stopping.wait(dice.random() * 2 * pause_s) and not self.findings.found:
                name = "w%d" % next(self.names)
                action(dice, name)
                self.finished.add(name)

    # -- faults

    def log_fault(self, text):
        evidence.append(self.ctx, evidence.FAULTS, "%8.3f %s" % (time.monotonic() - self.started, text))

    def fault(self, dice, _):
        kind = dice.choice(["kill master"] * 5 + ["kill two masters", "kill replica", "pause master", "switchover",
                                                  "kill cluster"])
        with self.members:
            clusters = dice.sample(list(self.group.clusters.values()), 2)
            c = clusters[0]
            victims = clusters if kind == "kill two masters" else [c]
            self.log_fault("%s at %s" % (kind, ", ".join(map(address, victims))))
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
                for c in victims:
                    c.kill(c.master())
            self.counts["fault: " + kind] += 1
            for c in clusters:
                c.wait_all_up(end_state.RECOVERY_S)

    def await_masters(self):
        """A move may take minutes, but an election may not."""
        for c in list(self.group.clusters.values()):
            c.master()

    def until_done(self, sql, is_done):
        """An admin repeats a statement that a fault has interrupted. After each fault, the mover begins again with
        brief waits for the locks. So the faults pause for a late move, which must then end beside the clients.
        That includes the relays' faults: a proxy leaves a partition after a failed probe, and its locks there remain
        until they expire."""
        def attempt():
            self.await_masters()
            if not is_done(self.group.show()):
                self.group.query(sql)
            return is_done(self.group.show())
        self.log_fault(sql)
        with contextlib.suppress(MissedDeadline):
            self.group[1].wait(attempt, 8, sql, interval_s=0.3)
            return
        with self.members, relay.faults_paused():
            self.counts["pauses for a move"] += 1
            self.group[1].wait(attempt, 100, sql, interval_s=0.3)

    def move(self, dice, _):
        """Removes a partition, and adds a new one in its place."""
        g = self.group
        number = dice.choice([n for n in g.clusters if n != 1])
        self.until_done("REMOVE PARTITION %d" % number, lambda shown: all(
            p["partition"] != number and p["state"] == "up" for p in shown))
        with self.members:
            removed = g.clusters.pop(number)
            removed.stop()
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
        if self.proxies:
            self.proxies.leave((removed.address, removed.port))
        removed.ports.release()  # only now, because a driver may still have tried them
        with self.findings.checking("the restore"):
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

    def execute(self):
        self.set_up()
        threads = self.start_threads()
        with self.findings.during("the attack"):
            self.attack()
        self.stopping.set()
        is_settled = False
        if end_state.join(threads, 30 if self.findings.found else 700 * self.ctx.slow, self.findings):
            with self.findings.during("the recovery from the faults"):
                self.group.wait_balanced(5 if self.findings.found else 120)
                self.group.wait_unlocked(60)
                is_settled = True
                if self.options.parallel:
                    claims.await_no_claims(list(self.group.clusters.values()))
        if self.proxies:
            self.proxies.close()
        self.history.close()
        ops = history.load(self.history_path)
        self.judge_transactions(ops)
        if self.options.parallel:
            with self.findings.during("judging the locks"):
                self.lock_clients.judge(ops)
        if self.options.driver:
            self.judge_programs()
        ledger = self.judge_writes()
        end_state.check_follower(self.follower, self.group[1] if is_settled else None, 120 * self.ctx.patience,
                                 self.findings)
        self.counts["events"] = self.follower.copy.events
        if not is_settled:
            self.findings.not_run.append("the feed's copy")
        if is_settled and ledger is not None:
            with self.findings.checking("the partitions' files"):
                self.check_files(ledger)
        else:
            self.findings.not_run.append("the checksums and the partitions' files")

    def set_up(self):
        o, self.members = self.options, threading.Lock()
        self.archive = Archive(self.ctx, S3Mock(self.ctx), backup_interval_ms=60000, keep_ms=300000 * self.ctx.slow)
        settings = {"commit_timeout_ms": 2000 * self.ctx.slow, "query": transactions.query_settings(o, o.seed),
                    "archive": self.archive.settings | {"interval_ms": 1000}}
        if o.parallel:
            settings["query"] |= {"turn_ms": transactions.TURN_MS,
                                  "stream_idle_ms": driver_clients.STREAM_IDLE_MS * self.ctx.slow}
        if o.driver:  # The bound also applies to the records of request_ids, which must outlast their retries.
            settings |= driver_clients.prepare(o.seed, 2 << 20)
        self.group = Group(self.ctx, o.partitions, replicas=2, settings=settings)
        self.group.ok(";".join([SCHEMA, *transactions.GROUP_TABLES]))
        self.lock_clients = group_locks.LockClients(self) if o.parallel else None
        if o.driver:
            self.group.ok(";".join(programs.TABLES + programs.PARTITIONING))
        for c in self.group.clusters.values():
            await_backup(c, 1)
        if o.proxy:
            self.proxies = proxy_clients.Proxies(self, self.group[1], o.seed)
        self.group.ok("START FEED ON ALL PARTITIONS")
        self.follower = Follower(o.seed, lambda dice: dice.choice(list(self.group.clusters.values())).client(),
                                 snapshot=1)

    def start_threads(self):
        o = self.options
        pause_s, move_pause_s = o.pause_ms / 1000, max(1, o.seconds / 60)
        actions = [(self.transfer, pause_s)] * 4 + [(self.read_sum, pause_s)] * 2 + [
            (self.interactive_transfer, pause_s), (self.other_write, pause_s), (self.fault, self.ctx.slow),
            (self.move, move_pause_s)] + [(self.random_transaction, pause_s)] * 4
        if o.driver:
            actions[:2] = [(self.driver_write, pause_s)] * 2 + [(self.driver_programs, pause_s)] * 3
        if o.workload == "serial":
            actions = [(self.fault, min(3 * self.ctx.slow, o.seconds / 4))] + [(self.random_transaction, pause_s)] * 8
        if o.workload == "locks":
            actions = [(self.fault, self.ctx.slow), (self.move, move_pause_s), (self.random_transaction, 0.5)]
        threads = [threading.Thread(target=self.repeat, name=action.__name__, args=(i, action, pause), daemon=True)
                   for i, (action, pause) in enumerate(actions)]
        if o.parallel:
            threads += self.lock_clients.workers
        if o.proxy:
            threads.append(self.proxies)
        for thread in threads:
            thread.start()
        return threads

    def attack(self):
        end = time.monotonic() + self.options.seconds
        required = ["random transactions"] + (["transfers", "sums"] if self.options.workload == "all" else [])
        if self.options.parallel:
            required.append(group_locks.COMMITTED)
        while time.monotonic() < end and not self.findings.found and not self.follower.failure:
            time.sleep(0.1)
        if self.proxies:
            self.proxies.end_faults()
        with self.members:  # holds up further faults
            for work in required:
                before = self.counts[work]
                self.group[1].wait(lambda: self.findings.found or self.counts[work] > before, end_state.RECOVERY_S,
                                   "further " + work)
            if not self.findings.found:
                if self.proxies:
                    self.proxies.await_replays()
                transactions.await_evictions(list(self.group.clusters.values()))
                if self.options.parallel:
                    claims.await_group_waits(list(self.group.clusters.values()))

    def judge_transactions(self, ops):
        tables = end_state.final_rows(self.group[1], "the transactions", transactions.GROUP_FINAL_QUERIES,
                                      self.findings)
        if tables:
            with self.findings.during("judging the transactions"):
                if self.options.driver:
                    print(driver_clients.describe(ops))
                self.findings.add(VIOLATION, *self.source.check(ops, *tables))

    def judge_programs(self):
        tables = end_state.final_rows(self.group[1], "the programs", programs.FINAL_QUERIES, self.findings)
        if tables:
            self.findings.add(VIOLATION, *self.programs.check(*tables))

    def judge_writes(self):
        """Returns the ledger, or None. The outcomes are copied before the rows are read, because of late clients."""
        finished, ids = self.finished.copy(), self.ids.copy()
        outcomes = {name: outcome if outcome or name in finished else None
                    for name, outcome in self.outcomes.copy().items()}
        evidence.append_json(self.ctx, evidence.WRITES, outcomes=outcomes, ids=ids, transfers=self.transfers)
        queries = [*LEDGER_QUERIES, "SELECT id, name FROM notes ORDER BY id"]
        tables = end_state.final_rows(self.group[1], "the transfers and notes", queries, self.findings)
        if not tables:
            return None
        ledger, accounts, notes = tables
        with self.findings.checking("the balances"):
            check_balances(ledger, accounts)
        with self.findings.checking("the outcomes of the writes"):
            self.check_outcomes(outcomes, ids, ledger, notes)
        return ledger

    @staticmethod
    def check_outcomes(outcomes, generated_ids, ledger, rows):
        notes = collections.defaultdict(list)
        assert len(dict(rows)) == len(rows), "a generated id was used twice"
        for generated, name in rows:
            notes[name].append(generated)
        times = collections.Counter([row[0] for row in ledger] + list(notes))
        for name, outcome in outcomes.items():
            assert times[name] in ((0, 1) if outcome is None else (int(outcome),)), (name, outcome, times[name])
        for name, ids in generated_ids.items():
            assert name not in notes or ids in (notes[name], len(notes[name])), (name, ids, notes[name])

    def check_files(self, ledger):
        stored, copies = 0, set()
        for c in self.group.clusters.values():
            c.wait_converged(60)
            path = os.path.join(self.ctx.directory, "partition-%d.db" % c.port)
            with open(path, "wb") as f:
                f.write(own_pages(c))
            db = sqlite3.connect(path)
            assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            stored += db.execute("SELECT count(*) FROM ledger").fetchone()[0]
            copies.add(tuple(db.execute("SELECT * FROM branches")))
            db.close()
        assert stored == len(ledger) and len(copies) == 1, (stored, len(ledger), copies)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", type=os.path.abspath, default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31))
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--partitions", type=int, default=4, help="at least 3, or 2 without moves (4)")
    parser.add_argument("--pause-ms", type=float, default=5, help="of each client between two requests, on average (5)")
    parser.add_argument("--workload", choices=("serial", "locks", "all"), default="all",
                        help="serial: random transactions, with fewer faults and no moves; locks: mostly row locks, "
                        "which implies --parallel (all)")
    transactions.add_options(parser)
    claims.add_options(parser)
    driver_clients.add_options(parser)
    options = parser.parse_args()
    use_sqlite_of(options.build_dir)
    options.parallel |= options.workload == "locks"
    driver_clients.apply_options(options)
    claims.apply_options(options)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    run = Run(options, tempfile.mkdtemp(prefix="gz-chaos-"))
    name = "partitions, group of %d%s, seed %d" % (options.partitions, claims.describe(options), options.seed)
    print("%s: %g s" % (name, options.seconds), flush=True)
    try:
        with run.findings.during("the run"):
            run.execute()
        print("\t" + ", ".join("%s %d" % count for count in sorted(run.counts.items())))
        evidence.conclude(run.ctx, run.findings, name, command_line(os.path.abspath(__file__), vars(options)))
        code = run.findings.exit_code()  # before the cleanup, which makes a late thread fail
    finally:
        remove_directory(run.ctx.directory)
    print("0 passed, 1 failed" if code else "1 passed, 0 failed")
    return code


if __name__ == "__main__":
    sys.exit(main())
