"""At the end of a run, the archive and a consumer that stores the feed's rows by key must have the cluster's rows."""
import collections
import contextlib
import glob
import json
import os
import pathlib
import random
import shutil
import re
import sqlite3
import threading

from support import backups
from support.feed_copy import SCHEMA, Copy, Follower, quote
from support.sqlite_reference import as_json

# A master that has just joined may lack the log that is not archived yet. But the end of a run waits for the archive.
INTERVAL_MS, SHORT_RUN_INTERVAL_MS = 3000, 200
LOGGED_GAP = re.compile(r"archive: the records \d+ to (\d+) are missing for good")


def differences(what, found, expected):
    """Both are {table: rows}, and each row is {column: value}. An empty table may be left out."""
    def counted(tables, name):
        return collections.Counter(json.dumps(row, sort_keys=True) for row in tables.get(name, []))

    def examples(rows):
        return "%d rows %s" % (sum(rows.values()), [row[:200] for row in sorted(rows)[:3]])

    pairs = {name: (counted(found, name), counted(expected, name)) for name in sorted({*found, *expected})}
    return ["%s lacks %s of the table %s, and has %s that the cluster lacks" % (
        what, examples(theirs - ours), name, examples(ours - theirs))
        for name, (ours, theirs) in pairs.items() if ours != theirs]


def check_restore(restored, expected, backup_lsn, reported_gaps):
    """restored: the tables, or the error of the restore. reported_gaps: the first LSN after each gap.
    A gap excuses only a restore that must cross it and has failed. Wrong rows have no excuse."""
    if not isinstance(restored, str):
        return differences("the restored archive", restored, expected)
    if lies_after(reported_gaps, backup_lsn):
        return []
    return ["the archive cannot be restored from the backup at LSN %d, and has reported no gap after it: %s" % (
        backup_lsn, restored)]


def lies_after(gaps, backup_lsn):
    return any(gap > backup_lsn + 1 for gap in gaps)


def read_cluster(c):
    """The LSN and the tables, from one request."""
    client = c.client(timeout_s=120)
    names = [name for kind, name in client.query(SCHEMA).rows if kind == "table"]
    response = client.query(statements=[{"sql": "SELECT * FROM " + quote(name)} for name in names], format="objects",
                            timeout_ms=120000).must()
    return response["lsn"], {name: result["rows"] for name, result in zip(names, response["results"])}


def read_file(path):
    with contextlib.closing(sqlite3.connect("file:%s?immutable=1" % path, uri=True)) as db:
        db.row_factory = sqlite3.Row
        return {name: [{column: as_json(row[column]) for column in row.keys()}
                       for row in db.execute("SELECT * FROM " + quote(name))]
                for kind, name in db.execute(SCHEMA).fetchall() if kind == "table"}


class KeyedCopy(Copy):
    """Also stores each row under its key, as a cache or a compacted topic does. A later row replaces an earlier one."""

    def __init__(self):
        super().__init__()
        self.by_key = {}

    def change(self, event):
        super().change(event)
        store(self.by_key, event)

    def tables(self):
        return {table: list(rows.values()) for table, rows in self.by_key.items()}


def store(by_key, event):
    """A table without a primary key has its rows stored by rowid."""
    def key(row, rowid):
        return json.dumps([row[column] for column in event["key"]] or rowid)

    rows = by_key.setdefault(event["table"], {})
    if "old" in event:
        rows.pop(key(event["old"], event.get("old_rowid", event.get("rowid"))), None)
    if "new" in event:
        rows[key(event["new"], event.get("rowid"))] = event["new"]


class KeyedFollower(Follower):
    """GONE would report a gap, but these runs prune nothing and lose no commit. So it remains a finding."""
    has_finished = False

    def start(self):
        self.copy = KeyedCopy()
        super().start()

    def finish(self, client, deadline_s=60):
        super().finish(client, deadline_s)
        self.has_finished = True


def archive_settings(ctx, is_short_run):
    """All hosts share the directory, which no fault touches."""
    return {"dir": os.path.join(ctx.directory, "archive"),
            "interval_ms": SHORT_RUN_INTERVAL_MS if is_short_run else INTERVAL_MS}


class Archive(threading.Thread):
    """Takes a backup at the start, and another after each gap, as status advises. Otherwise the rest of the archive
    would not be checked, and archive_gap would stand in for the critical problem of any stall."""

    def __init__(self, run):
        super().__init__(name="backups", daemon=True)
        self.run_state, self.c = run, run.cluster
        self.dice = random.Random("backups %s" % run.seed)
        self.backup, self.backup_lsn = os.path.join(run.directory, "backup.db"), 0
        done = self.back_up(self.c)
        assert done.returncode == 0, "the first backup: " + done.stderr

    def back_up(self, host):
        """A fault may end the command at any moment, so only a complete backup replaces the last one."""
        fresh = self.backup + ".new"
        done = host.command("backup", "--to", fresh, "--force")
        if done.returncode == 0 and backups.info_of(fresh)["lsn"] >= self.backup_lsn:
            self.backup_lsn = backups.info_of(fresh)["lsn"]
            for suffix in "", ".json":
                os.rename(fresh + suffix, self.backup + suffix)
        return done

    def run(self):
        run = self.run_state
        with run.findings.during(self.name):
            while not run.stopping.wait(0.5):
                if lies_after(self.shown_gaps(), self.backup_lsn):
                    self.back_up(self.dice.choice(run.ctx.clusters))

    def shown_gaps(self):
        return {gap for watcher in self.run_state.watchers for sample in watcher.samples for gap in sample.gaps}

    def logged_gaps(self):
        """A master may have been killed before a watcher saw its report."""
        return {int(last) + 1 for path in self.c.ctx.logs()
                for last in LOGGED_GAP.findall(pathlib.Path(path).read_text(errors="replace"))}

    def restore(self, lsn):
        """The tables, or the error."""
        place = os.path.join(self.run_state.directory, "restored")
        done = self.c.command("restore", "--data-dir", place, "--from", self.backup, "--replicas", "0",
                              "--archive", self.c.config["archive"]["dir"], "--to-lsn", str(lsn))
        if done.returncode != 0:
            return "exit %d: %s" % (done.returncode, done.stderr.strip())
        path, = glob.glob(os.path.join(place, "node*", "main.db"))
        return read_file(path)

    def shut_down(self, hosts):
        """Returns the complaints of `stop`. Only a gap excuses one."""
        stops = [host.command("stop") for host in self.dice.sample(hosts, len(hosts))]
        return ["stop: exit %d: %s" % (done.returncode, done.stderr) for done in stops
                if done.returncode != 0 and "has a gap" not in done.stderr]

    def end_in_disaster(self, lsn):
        """An orderly shutdown must archive the last writes by itself. Nodes of another release do not promise that."""
        c, run = self.c, self.run_state
        hosts = [host for host in run.ctx.clusters if host.supervisor is not None]
        is_orderly = self.dice.random() < 0.7 and not run.old_nodes
        if not is_orderly:
            c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= lsn, 20,
                   "the archive to reach LSN %d" % lsn)
        for watcher in run.watchers:
            watcher.look()
        complaints = self.shut_down(hosts) if is_orderly else []
        for host in hosts:
            host.kill_all()
            for path in glob.glob(os.path.join(host.data_dir, "node*", "")):
                shutil.rmtree(path)
        return complaints

    def check(self, lsn, tables):
        complaints = self.end_in_disaster(lsn)
        restored, gaps = self.restore(lsn), self.shown_gaps() | self.logged_gaps()
        print("\tarchive: %s from LSN %d to %d; gaps reported before %s" % (
            "not restored" if isinstance(restored, str) else "restored", self.backup_lsn, lsn, sorted(gaps) or "none"))
        return complaints + check_restore(restored, tables, self.backup_lsn, gaps)
