"""The consumers of the lifecycle test, written as the manual advises: a webhook, followers and a live query."""
import http.client
import sqlite3
import threading
import time

from support.client import QueryFailed
from support.feed import Stream, changes
from support.feed_by_key import RowsByKey
from support.feed_copy import Copy
from support.receivers import Webhook, events_of


def contents(db, tables):
    """{table: rows} of a plain SQLite database."""
    return {table: [list(row) for row in db.execute("SELECT * FROM %s ORDER BY id" % table)] for table in tables}


class Consumer:
    """Keeps two copies of some tables: one in SQLite, and one that stores rows by key. It drops each seq that it has
    seen, and starts over at a snapshot."""

    def __init__(self, tables):
        self.tables, self.copy, self.by_key = tables, Copy(), RowsByKey()

    def apply(self, line):
        self.by_key.apply(line)
        if line["op"] == "snapshot":
            self.copy = Copy()
        elif "seq" in line and self.copy.seq is not None and line["seq"] <= self.copy.seq:
            return
        elif line["op"] == "schema":
            self.copy.execute(line)
        elif "table" in line:
            self.copy.change(line)
        self.copy.seq, self.copy.id = line.get("seq", self.copy.seq), line.get("id", self.copy.id)

    def contents(self):
        try:
            rows = contents(self.copy.db, self.tables)
        except sqlite3.OperationalError as e:  # in the middle of a snapshot or a migration
            return str(e)
        by_key = {table: self.by_key.rows(table) for table in self.tables}
        return rows if rows == by_key else "the copy in SQLite has %r, and the one by key %r" % (rows, by_key)

    def follow(self, client, **options):
        """Reads /changes to its end, with a new snapshot if the position is gone."""
        try:
            lines = changes(client, **({"after": self.copy.id} if self.copy.id else {"snapshot": 1}), **options)
        except QueryFailed as e:
            lines = [e.answer.json]
        for line in lines:
            if line.get("status") == "error":
                self.copy.id = None if line["code"] == "GONE" else self.copy.id
                return line
            self.apply(line)
        return self.contents()


class Receiver(Webhook):
    """refuses(body): the status with which it refuses a batch, or None."""

    def __init__(self, certs, tables):
        self.consumer, self.refuses = Consumer(tables), None
        super().__init__(certs)

    def response_to(self, body):
        refuses = self.refuses
        status = refuses and refuses(body)
        return b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % status if status else self.OK

    def contents(self):
        while self.batches:
            for line in events_of([self.batches.pop(0)]):
                self.consumer.apply(line)
        return self.consumer.contents()


class LiveQuery(threading.Thread):
    """Reconnects with Last-Event-ID, as a browser does. last: the last line or error."""

    def __init__(self, connect, sql):
        super().__init__(daemon=True)
        self.connect, self.sql, self.last, self.is_stopping = connect, sql, {}, False
        self.start()

    def stop(self):
        self.is_stopping = True

    def run(self):
        headers = {}
        while not self.is_stopping:
            try:
                with Stream(self.connect(), "/watch", headers, sql=self.sql) as stream:
                    for self.last in stream:
                        if "rows" in self.last:
                            headers = {"Last-Event-ID": str(self.last["lsn"])}
            except (OSError, http.client.HTTPException, QueryFailed) as e:
                self.last = {"error": repr(e)}
            time.sleep(0.2)
