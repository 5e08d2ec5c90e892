"""The application that writes slowly throughout an operator's year, and remembers which rows must exist."""
import collections
import concurrent.futures
import re
import threading

from support.driver import grizzlydb

PAUSE_S = 0.25


class Application:
    """The driver hides every failover, so any error fails the test. Hold `paused` to keep it from writing."""

    def __init__(self, site):
        self.site = site
        self.acknowledged = ["before"]  # production.md has written this row.
        self.write_count = 0
        self.paused, self.stopping = threading.RLock(), threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(1)
        self.writer = None
        self.db = self.connect()

    def __enter__(self):
        self.writer = self.pool.submit(self.write_until_stopped)
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.pool.shutdown()
        self.db.close()
        self.writer.result()

    def connect(self):
        url = re.search(r"GRIZZLY_URL=(\S+)", self.site.exports)[1]
        return grizzlydb.connect(url, self.site.tokens["shop"], ca_file=str(self.site.setup / "ca.pem"),
                                 timeout=30 * self.site.ctx.patience)

    def deploy(self):
        """Restarts the application with its current token."""
        with self.paused:
            self.db.close()
            self.db = self.connect()

    def next_note(self):
        self.write_count += 1
        return "row %d" % self.write_count

    def write_until_stopped(self):
        while not self.stopping.wait(PAUSE_S):
            with self.paused:
                note = self.next_note()
                with self.db:
                    self.db.execute("INSERT INTO drill VALUES (?)", [note])
                self.acknowledged.append(note)

    def await_write(self):
        count = len(self.acknowledged)
        self.site.wait(lambda: self.writer.done() or len(self.acknowledged) > count, "a write of the application")
        if self.writer.done():
            self.writer.result()

    def check_rows(self, notes):
        """The caller has held `paused` since it read the notes."""
        expected, found = collections.Counter(self.acknowledged), collections.Counter(notes)
        lost, unexpected = list(expected - found), list(found - expected)
        assert not lost and not unexpected
