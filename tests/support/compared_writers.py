"""Clients that send the transactions of random_writes.py to a cluster and to plain SQLite, and compare both."""
import concurrent.futures
import random
import sqlite3
import threading

from support import hrana
from support.long_writes import outcomes
from support.random_writes import RandomWrites

QUERY, AUTOCOMMIT, BATCH, WRITE_LOCK = "/query", "autocommit", "batch", "write lock"
PARALLEL, READ_COMMITTED, CONCURRENT = "/parallel/v3", "/read-committed/v3", "/concurrent/v3"
WAYS = {QUERY: 6, AUTOCOMMIT: 2, BATCH: 2, PARALLEL: 4, READ_COMMITTED: 3, CONCURRENT: 1, WRITE_LOCK: 1}  # weights
KEY_HEADER = "Grizzly-Idempotency-Key"


class Conflict(Exception):
    """Another client has made the transaction fail."""


def ordered(rows):
    return sorted(map(tuple, rows))


class Writer:
    def __init__(self, seed, prefix, owner):
        self.seed, self.rng = seed, random.Random("%d %d" % (seed, owner))
        self.writes = RandomWrites(self.rng, prefix, owner)
        self.db = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False, cached_statements=0)
        self.db.executescript(";".join(["PRAGMA foreign_keys = ON", self.writes.shared_schema, self.writes.own_schema]))
        self.transcript, self.conflicts = [], 0

    def run_in_sqlite(self, sql):
        """Returns the rows, and the error message or None."""
        self.transcript.append(sql[:400])
        try:
            return ordered(self.db.execute(sql)), None
        except sqlite3.Error as error:
            return None, str(error)

    def compare_result(self, sql, result, error):
        if error and error["code"].startswith("SQLITE_BUSY"):
            raise Conflict()
        rows, message = self.run_in_sqlite(sql)
        if error:
            assert message and message in error["message"], (message, error)
        else:
            assert ordered(hrana.rows_of(result)) == rows, message

    def send_query(self, client, key):
        sqls = self.writes.draw(has_savepoints=False)
        response = client.query(statements=[{"sql": sql} for sql in sqls], **({"request_id": key} if key else {}))
        expected = []
        for sql in "BEGIN", *sqls, "COMMIT":
            rows, message = self.run_in_sqlite(sql)
            if message:
                assert message in response.message, response
                return
            expected.append(rows)
        assert [ordered(result.get("rows", [])) for result in response.must()["results"]] == expected[1:-1]

    def send_pipeline(self, stream, sqls, key=None):
        stream.headers = {KEY_HEADER: key} if key else {}
        for sql, result in zip(sqls, stream.pipeline(*map(hrana.execute, sqls))):
            self.compare_result(sql, result.get("response", {}).get("result"), result.get("error"))

    def send_batch(self, stream, key):
        sqls = self.writes.draw(has_savepoints=True)
        stream.headers = {KEY_HEADER: key} if key else {}
        batch = stream.ask(hrana.transaction(*sqls))["result"]
        for sql, result, error in zip(["BEGIN", *sqls, "COMMIT"], batch["step_results"], batch["step_errors"]):
            self.compare_result(sql, result, error)
            if error:
                return

    def send_transaction(self, stream, begin, key):
        for sql in begin, *self.writes.draw(has_savepoints=True):
            self.send_pipeline(stream, [sql])
        # A write in the request of the COMMIT forces a replay.
        self.send_pipeline(stream, [self.writes.draw_single()] * (self.rng.random() < 0.25) + ["COMMIT"], key)

    def send_hrana(self, client, way, key):
        paths = {WRITE_LOCK: ["/v3"], AUTOCOMMIT: ["/v3", PARALLEL], BATCH: ["/v3", PARALLEL]}.get(way, [way])
        stream = hrana.Stream(client, self.rng.choice(paths))
        try:
            if way == AUTOCOMMIT:
                self.send_pipeline(stream, [self.writes.draw_single()], key)
            elif way == BATCH:
                self.send_batch(stream, key)
            else:
                self.send_transaction(stream, "BEGIN IMMEDIATE" if way == WRITE_LOCK else "BEGIN", key)
        except Conflict:
            self.conflicts += 1
        finally:
            stream.headers = {}
            stream.pipeline(hrana.CLOSE)

    def expected_contents(self):
        return [ordered(self.db.execute(sql)) for sql in self.writes.contents]

    def check(self, client, expected=None, **options):
        sqls = ["PRAGMA integrity_check", *self.writes.contents]
        integrity, *results = client.query(statements=[{"sql": sql} for sql in sqls], **options).must()["results"]
        assert integrity["rows"] == [["ok"]]
        for sql, result, rows in zip(self.writes.contents, results, expected or self.expected_contents()):
            assert ordered(result["rows"]) == rows, sql

    def step(self, client, way=None):
        """Runs one transaction, and checks the database."""
        way = way or self.rng.choices(list(WAYS), WAYS.values())[0]
        key = hrana.uuid7() if self.rng.random() < 0.5 else None
        self.transcript = ["seed %d, owner %d, %s, key %s" % (self.seed, self.writes.owner, way, key)]
        try:
            if way == QUERY:
                self.send_query(client, key)
            else:
                self.send_hrana(client, way, key)
            self.db.rollback()
            self.check(client)
        except Exception as error:
            error.add_note("\n".join(self.transcript))
            raise


class Writers(list):
    """Each letter of prefixes gives a writer. Those with the same letter share their tables."""

    def __init__(self, c, seed=1, prefixes="aabc"):
        super().__init__(Writer(seed, prefix + "_", owner) for owner, prefix in enumerate(prefixes))
        c.ok(";".join(dict.fromkeys(sql for w in self for sql in (w.writes.shared_schema, w.writes.own_schema))))

    def run(self, c, count):
        """Each writer runs count transactions, beside the others."""
        has_failed = threading.Event()

        def work(writer):
            client = c.client(keep_alive=True)
            for _ in range(count):
                if not has_failed.is_set():
                    writer.step(client)
            client.close()

        with concurrent.futures.ThreadPoolExecutor(len(self)) as pool:
            for future in concurrent.futures.as_completed([pool.submit(work, writer) for writer in self]):
                if future.exception():
                    has_failed.set()
                    raise future.exception()

    def adopt(self, c, count):
        """Like run(), but requires adoptions. Returns the outcomes."""
        before = outcomes(c)
        self.run(c, count)
        new = outcomes(c) - before
        assert new["adopted"] > 0 and new["bad_structure"] == new["failed"] == 0, new
        return new

    def check_nodes(self, c):
        assert_intact(c)
        for node in c.pids():
            for writer in self:
                writer.check(c.client(node), consistency="stale")


def assert_intact(c):
    c.wait_all_up()
    c.wait_converged()
    c.check_integrity()
    done = c.command("scrub")
    assert done.returncode == 0, done
