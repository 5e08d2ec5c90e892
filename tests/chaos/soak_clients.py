"""The soak test's application: writers with a model of their rows, reports, slow downloads and migrations.

Each tenant has one writer. Every write also stores the model's totals in the table "ledger", so that any snapshot can
be compared with the model while the writes continue.
"""
import collections
import contextlib
import http.client
import itertools
import json
import time

from support.client import Answer, QueryFailed
from support.cluster import MissedDeadline

NODES = "node1", "node2", "node3"
TENANTS, TENANT_ROWS, TENANT_IDS = 2, 6000, 10 ** 9
BODY_BYTES, BULK_ROWS, REPLACED_ROWS = 600, 900, 10
TIMEOUT_MS = 120000
RETRY_PAUSE_S = 0.05
FAILOVER_CODES = {"NO_MASTER", "NO_QUORUM", "REMOTE_ERROR"}
SLOW_S, SLOW_PIECE_BYTES, SLOW_PAUSE_S = 3, 10000, 0.1

COLUMNS = "id INTEGER PRIMARY KEY, tenant, ref, amount, body"
INDEXES = "CREATE INDEX item_ref ON item(ref); CREATE INDEX item_tenant ON item(tenant)"
# The attachments make the database large enough for online index changes.
SCHEMA = f"""CREATE TABLE item({COLUMNS}); {INDEXES};
    CREATE TABLE ledger(tenant INTEGER PRIMARY KEY, writes, items, total);
    CREATE TABLE attachment AS WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 2300)
        SELECT zeroblob(4000) AS content FROM n"""
INSERT = f"""INSERT INTO item(id, tenant, ref, amount, body)
    SELECT value, ?, 'r' || value, 0, printf('%.*c', {BODY_BYTES}, 'A') FROM json_each(?)"""
UPDATE = f"""UPDATE item SET amount = amount + 1, body = printf('%.*c', {BODY_BYTES}, char(65 + (amount + 1) % 26))
    WHERE id BETWEEN ? AND ?"""
DELETE = "DELETE FROM item WHERE id IN (SELECT value FROM json_each(?))"
REPORT = """SELECT tenant, writes, items, total, count(id), sum(amount)
    FROM ledger LEFT JOIN item USING (tenant) GROUP BY tenant"""
DOWNLOAD = "SELECT items, total, amount, body FROM ledger JOIN item USING (tenant) WHERE tenant = %d"
MIGRATIONS = (
    "ALTER TABLE item ADD COLUMN note DEFAULT 0",
    "CREATE INDEX IF NOT EXISTS item_note ON item(note, ref)",
    "DROP INDEX IF EXISTS item_note",
    "ALTER TABLE item DROP COLUMN note",
    f"""CREATE TABLE new_item({COLUMNS}); INSERT INTO new_item SELECT * FROM item; DROP TABLE item;
        ALTER TABLE new_item RENAME TO item; {INDEXES}""")


def body_of(amount):
    return chr(65 + amount % 26) * BODY_BYTES


def skewed(dice, count):
    """An index below count. Half of the draws are in the first 6%."""
    return int(count * dice.random() ** 4)


class Traffic:
    """What the clients share with the thread that kills nodes, and with the one that takes samples."""

    def __init__(self, c):
        self.c = c
        self.outage_end = 0  # infinite while a killed node is not back
        self.master_change_end = 0  # infinite during a kill or a switchover
        self.completed = collections.deque()  # (kind, ms); the kind of an excused failure is "retry"

    @contextlib.contextmanager
    def outage(self):
        self.outage_end = float("inf")
        yield
        self.outage_end = time.monotonic()

    @contextlib.contextmanager
    def master_change(self):
        self.master_change_end = float("inf")
        yield
        self.master_change_end = time.monotonic()


class Session:
    """One thread's connection. It repeats a request only if a killed node explains the failure."""

    def __init__(self, traffic, node=None):
        self.traffic = traffic
        self.client = traffic.c.client(node, keep_alive=True)
        self.last_used = time.monotonic()

    def query(self, kind, sql=None, params=None, **more):
        return self.persist(kind, lambda: self.client.query(sql, params, timeout_ms=TIMEOUT_MS, **more))

    def persist(self, kind, send):
        give_up = time.monotonic() + TIMEOUT_MS / 1000
        while time.monotonic() < give_up:
            started = time.monotonic()
            if self.last_used < self.traffic.outage_end or started - self.last_used > 10:
                self.client.close()  # Its node may be dead, or be about to close it as idle.
            self.last_used = started
            try:
                response = send().must()
            except (ConnectionError, http.client.HTTPException, QueryFailed) as error:
                is_refusal = isinstance(error, QueryFailed) and error.answer.code not in FAILOVER_CODES
                if is_refusal or started > self.traffic.outage_end:
                    if isinstance(error, QueryFailed):
                        raise
                    raise AssertionError("a %s lost its connection without a cause: %r" % (kind, error)) from None
                self.traffic.completed.append(("retry", 0))
                time.sleep(RETRY_PAUSE_S)
            else:
                self.traffic.completed.append((kind, (time.monotonic() - started) * 1000))
                return response
        raise MissedDeadline("a %s has failed for %d ms after a kill" % (kind, TIMEOUT_MS))


class Writer:
    """Mostly updates new rows and deletes old ones. The number of rows stays the same."""

    def __init__(self, traffic, dice, tenant):
        self.dice, self.tenant = dice, tenant
        self.endpoint = Session(traffic)
        self.nodes = [Session(traffic, node) for node in NODES]
        self.new_ids = itertools.count(tenant * TENANT_IDS)
        self.ids, self.amounts = [], {}  # the model; ids ascend
        self.writes = self.lsn = 0       # of acknowledged writes
        self.is_in_doubt = False         # whether the model has a write that was not acknowledged
        self.commit("load", self.insert(TENANT_ROWS))

    def insert(self, count):
        ids = list(itertools.islice(self.new_ids, count))
        self.ids += ids
        self.amounts.update(dict.fromkeys(ids, 0))
        return {"sql": INSERT, "params": [self.tenant, json.dumps(ids)]}

    def delete(self, count):
        ids = [self.ids.pop(skewed(self.dice, len(self.ids))) for _ in range(count)]
        for key in ids:
            del self.amounts[key]
        return {"sql": DELETE, "params": [json.dumps(ids)]}

    def update(self, count):
        end = len(self.ids) - skewed(self.dice, len(self.ids) - count)
        ids = self.ids[end - count:end]
        for key in ids:
            self.amounts[key] += 1
        return {"sql": UPDATE, "params": [ids[0], ids[-1]]}

    def commit(self, kind, *statements):
        ledger = {"sql": "REPLACE INTO ledger VALUES (?, ?, ?, ?)",
                  "params": [self.tenant, self.writes + 1, len(self.ids), sum(self.amounts.values())]}
        self.is_in_doubt = True
        self.lsn = self.endpoint.query(kind, statements=[*statements, ledger],
                                       request_id="%d-%09d" % (self.tenant, self.writes))["lsn"]
        self.is_in_doubt = False
        self.writes += 1

    def row(self, key):
        return [key, self.amounts[key], body_of(self.amounts[key])]

    def step(self):
        """The reads wait for every node. So on a busy machine, no replica falls behind until its log fills the disk."""
        self.commit("bulk update", self.update(BULK_ROWS))
        self.commit("write", self.update(1))
        self.commit("write", self.delete(REPLACED_ROWS), self.insert(REPLACED_ROWS))
        for session in self.nodes:
            key = self.ids[-1 - skewed(self.dice, len(self.ids))]
            rows = session.query("read", "SELECT id, amount, body FROM item WHERE tenant = ? AND ref = ?",
                                 [self.tenant, "r%d" % key], consistency="session", min_lsn=self.lsn)["rows"]
            assert rows == [self.row(key)], "row %d has the amount %d, but is %s" % (key, self.amounts[key], rows)

    def check_all_rows(self):
        for node, session in zip(NODES, self.nodes):
            rows = session.query("check", "SELECT id, amount, body FROM item WHERE tenant = ? ORDER BY id",
                                 [self.tenant], consistency="session", min_lsn=self.lsn)["rows"]
            for found, expected in itertools.zip_longest(rows, map(self.row, self.ids)):
                assert found == expected, "%s has %.40s instead of %.40s" % (node, found, expected)


class Reporter:
    def __init__(self, traffic, writers):
        self.session, self.writers = Session(traffic), writers

    def step(self):
        acknowledged = [writer.writes for writer in self.writers]
        rows = self.session.query("report", REPORT)["rows"]
        assert len(rows) == TENANTS, "a report lacks tenants: %s" % rows
        for tenant, writes, items, total, *found in rows:
            assert writes >= acknowledged[tenant], "a report lacks some of %s writes: %s" % (acknowledged, rows)
            assert found == [items, total], "a report differs from the model: %s" % rows


class SlowReader:
    """Reads a tenant's rows at 100 KB/s for a while, and then the rest at once. It abandons some downloads."""

    def __init__(self, traffic, dice):
        self.c, self.session, self.dice = traffic.c, Session(traffic), dice

    def download(self, sql, node):
        with self.c.open_query(sql, node, timeout_ms=TIMEOUT_MS) as s, http.client.HTTPResponse(s) as response:
            response.begin()
            body, slow_until = b"", time.monotonic() + SLOW_S
            while time.monotonic() < slow_until:
                body += response.read(SLOW_PIECE_BYTES)
                time.sleep(SLOW_PAUSE_S)
            return Answer(response.status, response.headers, body + response.read())

    def abandon(self, sql, node):
        """The download that follows is the one that judges failures."""
        with contextlib.suppress(ConnectionError), self.c.open_query(sql, node, timeout_ms=TIMEOUT_MS) as s:
            s.recv(SLOW_PIECE_BYTES)

    def step(self):
        sql, node = DOWNLOAD % self.dice.randrange(TENANTS), self.dice.choice([None, *NODES])
        if self.dice.randrange(3) == 0:
            self.abandon(sql, node)
        rows = self.session.persist("download", lambda: self.download(sql, node))["rows"]
        found = len(rows), sum(amount for _, _, amount, _ in rows)
        assert {(items, total) for items, total, _, _ in rows} == {found}, "a download differs from the model"
        assert all(body == body_of(amount) for _, _, amount, body in rows), "a download has a wrong body"


class Migrator:
    def __init__(self, traffic):
        self.session, self.numbers = Session(traffic), itertools.count()

    def step(self):
        for sql in MIGRATIONS:
            key = {} if " EXISTS " in sql else {"request_id": "migration-%d" % next(self.numbers)}
            self.session.query("migration", sql, **key)
