"""The arguments and helpers of this folder's checks; see run.py."""
import concurrent.futures
import contextlib
import os
import re
import sys
import unittest
import urllib.request

import grizzlydb

FRAMEWORK, PATH = sys.argv[1:3]
LEVEL_OPTION = sys.argv[3] or None
LEVEL = "READ COMMITTED" if "read-committed" in PATH else LEVEL_OPTION
URL, TOKEN = os.environ["GRIZZLY_URL"], os.environ["GRIZZLY_TOKEN"]
ROWS_URL = os.environ.get("ROWS_URL", URL)  # of the partition that has the tables
# The connections of each framework: URL, token and timeout. The shortest timeout is above the cluster's turn_ms.
ALIASES = {
    "default": (URL + PATH, TOKEN, 60),
    "impatient": (URL + PATH, TOKEN, 1),
    "reader": (URL + PATH, os.environ.get("READ_TOKEN", TOKEN), 60),
}
JOBS = range(1, 9)

raises = unittest.TestCase().assertRaisesRegex
outsider = grizzlydb.connect(URL + "/parallel/", isolation_level=None)


def fill_tables():
    outsider.executescript("""
        BEGIN;
        CREATE TABLE IF NOT EXISTS team(id INTEGER PRIMARY KEY, name TEXT UNIQUE);
        CREATE TABLE IF NOT EXISTS job(id INTEGER PRIMARY KEY, team_id INTEGER REFERENCES team, n INTEGER);
        DELETE FROM job;
        DELETE FROM team;
        INSERT INTO team VALUES (1, 'a'), (2, 'b');
        INSERT INTO job SELECT value, 2 - value %% 2, 0 FROM json_each('%s');
        COMMIT""" % list(JOBS))


def committed(job):
    return outsider.execute("SELECT n FROM job WHERE id = ?", [job]).fetchone()[0]


def locked(table):
    """The ids of the rows that another transaction cannot lock."""
    ids = []
    for key, in outsider.execute("SELECT id FROM %s ORDER BY id" % table).fetchall():
        try:
            outsider.execute("SELECT id FROM %s WHERE id = ? FOR UPDATE NOWAIT" % table, [key])
        except grizzlydb.OperationalError as error:
            assert error.error_reason == "locked", error
            ids.append(key)
    return ids


def count_waits():
    request = urllib.request.Request(ROWS_URL + "/metrics", headers={"Authorization": "Bearer " + TOKEN})
    with urllib.request.urlopen(request) as response:
        counts = re.findall(r"^grizzly_claim_waits_total\S* (\d+)", response.read().decode(), re.M)
    assert counts
    return sum(map(int, counts))


@contextlib.contextmanager
def nobody_waits():
    before = count_waits()
    yield
    assert count_waits() == before


def count_blocked():
    queries = outsider.execute("SHOW QUERIES")
    column = [name for name, *_ in queries.description].index("blocked_by")
    return sum(row[column] is not None for row in queries)


def start(run, function, *arguments):
    """Has a framework's run() call the function in a new thread, and so on connections of its own."""
    thread = concurrent.futures.ThreadPoolExecutor(1)
    future = thread.submit(run, function, *arguments)
    thread.shutdown(wait=False)
    return future


def waiting(run, function, *arguments, count=count_waits):
    """Like start(), but it returns once the master lets the function wait."""
    before = count()
    future = start(run, function, *arguments)
    while count() == before:
        assert not concurrent.futures.wait([future], 0.01).done, ("it has not waited", future.result())
    return future
