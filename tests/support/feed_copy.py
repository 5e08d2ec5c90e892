"""A consumer that applies the change feed to a plain SQLite database, and checks every event on the way."""
import base64
import http.client
import random
import sqlite3
import threading
import time

from support.client import QueryFailed
from support.cluster import wait_until
from support.feed import Stream, newest
from support.sqlite_reference import as_json, exact

TEMPORARY = {"NO_MASTER", "NO_QUORUM", "TIMEOUT", "OVERLOADED", "REMOTE_ERROR", "INTERNAL"}
SCHEMA = ("SELECT type, name FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB '_grizzly_*' "
          "AND type <> 'trigger' ORDER BY name")


def quote(name):
    return '"%s"' % name.replace('"', '""')


def from_json(value):
    if isinstance(value, dict):
        return base64.b64decode(value["$blob"]) if "$blob" in value else float(value["$real"])
    return value


class Copy:
    """The copy has no triggers and enforces no foreign keys, because their effects are events of their own."""

    def __init__(self):
        self.db = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self.seq = self.id = None
        self.lsn = self.events = 0
        self.open_lsn = None  # of the transaction whose commit has not come yet
        self.request_ids = set()

    def apply(self, line):
        if line["op"] == "snapshot":
            self.__init__()
        elif line["op"] == "position":
            assert self.seq in (None, line["seq"]), "at %s came %r" % (self.seq, line)
        elif "seq" in line and "partition" in line:  # each partition has its own LSNs
            assert line["seq"] == self.seq + 1, "at %s came %r" % (self.seq, line)
            self.events += 1
        elif "seq" in line:
            assert line["seq"] == self.seq + 1 and line["lsn"] >= self.lsn, "at %s came %r" % (self.seq, line)
            assert self.open_lsn == line["lsn"] or (self.open_lsn is None and line["op"] != "commit"), line
            self.lsn, self.open_lsn = line["lsn"], None if line["op"] == "commit" else line["lsn"]
            self.events += 1
        if "request_id" in line:
            assert line["request_id"] not in self.request_ids, line
            self.request_ids.add(line["request_id"])
        if line["op"] == "schema" and line["sql"].upper().split()[1] != "TRIGGER":
            self.execute(line)
        elif "table" in line:
            self.change(line)
        self.seq, self.id = line.get("seq", self.seq), line.get("id", self.id)

    def execute(self, event):
        self.db.execute("PRAGMA legacy_alter_table = %d" % event.get("legacy_alter_table", False))
        self.db.execute(event["sql"])

    def change(self, event):
        table = quote(event["table"])
        if "old" in event:
            key = {"_rowid_": event.get("old_rowid", event["rowid"])} if "rowid" in event else {
                name: event["old"][name] for name in event["key"]}
            where = " WHERE " + " AND ".join(quote(name) + " = ?" for name in key)
            params = [from_json(v) for v in key.values()]
            rows = self.rows("SELECT %s FROM %s%s" % (", ".join(map(quote, event["old"])), table, where), params)
            assert exact(rows) == exact([list(event["old"].values())]), "the copy has %r for %r" % (rows, event)
            self.db.execute("DELETE FROM " + table + where, params)
        if "new" in event:
            row = dict(event["new"], **({"_rowid_": event["rowid"]} if "rowid" in event else {}))
            self.db.execute("INSERT INTO %s(%s) VALUES (%s)" % (table, ", ".join(map(quote, row)), ", ".join(
                "?" * len(row))), [from_json(v) for v in row.values()])

    def rows(self, sql, params=()):
        return [[as_json(v) for v in row] for row in self.db.execute(sql, params)]

    def compare(self, client):
        """Asserts that the cluster has the same objects, rows, rowids and types of values."""
        def same(sql):
            ours, theirs = exact(self.rows(sql)), exact(client.query(sql, timeout_ms=30000).rows)
            assert sorted(ours) == sorted(theirs), "%s: only the copy has %r, only the cluster %r" % (
                sql, [r for r in ours if r not in theirs][:3], [r for r in theirs if r not in ours][:3])

        same(SCHEMA)
        for kind, name in self.rows(SCHEMA):
            if kind == "table":
                without_rowid = self.rows("PRAGMA table_list(%s)" % quote(name))[0][4]
                same("SELECT %s* FROM %s" % ("" if without_rowid else "_rowid_, ", quote(name)))


class Follower(threading.Thread):
    """Keeps a Copy current. After an error, or a random number of lines, it goes on with a new connect(dice)."""

    def __init__(self, seed, connect, **first_options):
        super().__init__(daemon=True)
        self.dice, self.connect, self.first_options = random.Random(seed), connect, first_options
        self.copy, self.failure, self.is_stopping = Copy(), None, False
        self.start()

    def run(self):
        try:
            while not self.is_stopping:
                try:
                    self.follow()
                except QueryFailed as e:
                    assert e.answer.code in TEMPORARY or "has been removed" in e.answer.message, e
                    time.sleep(0.02)
                except (OSError, http.client.HTTPException):
                    time.sleep(0.02)
        except Exception as e:
            self.failure = e

    def follow(self):
        options = self.first_options if self.copy.id is None else {"after": self.copy.id}
        lines_left = self.dice.choice((3, 100, 3000))
        with Stream(self.connect(self.dice), timeout_ms=2000, **options) as stream:
            for line in stream:
                if line.get("status") == "error":
                    assert line["code"] in TEMPORARY, line
                    return
                self.copy.apply(line)
                lines_left -= self.copy.id is not None
                if lines_left == 0 or self.is_stopping:
                    return

    def finish(self, client, deadline_s=60):
        """Waits for the newest event, and compares. Nobody may write any more."""
        last = newest(client)
        try:
            wait_until(lambda: self.failure or self.copy.id == last, deadline_s, "the follower to reach " + last)
        finally:
            self.is_stopping = True
        assert self.failure is None, "the follower failed at %s: %r" % (self.copy.id, self.failure)
        self.copy.compare(client)
