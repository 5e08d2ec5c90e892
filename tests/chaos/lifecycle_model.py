"""The cluster of the lifecycle test, its model in a plain SQLite database, and the checks that compare them."""
import collections
import contextlib
import datetime
import os
import re
import shutil
import sqlite3
import time
import uuid

import end_state
import evidence
from lifecycle_consumers import Consumer, LiveQuery, Receiver, contents
from support import certs, tokens
from support.buckets import Archive
from support.cluster import MissedDeadline
from support.hrana import HranaError, Stream
from support.s3_mock import S3Mock
from transactions import BROKEN
from workloads import EXCUSED

TABLES = ["item", "note", "tag"]
COLUMNS = {"item": "id INTEGER PRIMARY KEY, v TEXT",
           "note": "id INTEGER PRIMARY KEY, v TEXT, item INTEGER REFERENCES item(id) ON DELETE CASCADE",
           "tag": "id INTEGER PRIMARY KEY, v TEXT"}
ARCHIVE_PROBLEMS = {"archive_failing", "archive_gap", "backup_failing", "not_restorable"}
KEEP_S = 120

Moment = collections.namedtuple("Moment", "lsn time contents")


def difference(got, wanted):
    """In words; None if they are equal."""
    if not isinstance(got, dict) or set(got) != set(wanted):
        return str(got)
    for table, rows in wanted.items():
        if got[table] != rows:
            return "%s has %d rows, and the model %d; extra %r, missing %r" % (
                table, len(got[table]), len(rows), [r for r in got[table] if r not in rows][:2],
                [r for r in rows if r not in got[table]][:2])
    return None


class Life:
    is_group = False

    def __init__(self, ctx, dice, findings, query_settings):
        self.findings = findings
        self.doubt = None  # why the cluster may differ from the model at the moment
        self.query_settings = query_settings
        self.ctx, self.dice, self.counts = ctx, dice, collections.Counter()
        self.model = sqlite3.connect(":memory:", isolation_level=None)
        self.moments = []
        self.lost_before = 0  # a restore to an earlier time may fail, because an action destroyed objects or keys
        self.certs = certs.make_certs(ctx, self.path("certs"))
        self.store, self.receiver = S3Mock(ctx, certs=self.certs), Receiver(self.certs, ["item"])
        self.followers = Consumer(TABLES), Consumer(["item"])
        self.set_keys([dice.randbytes(32).hex()])
        self.archive = Archive(ctx, self.store, key_file=self.path("key"), backup_interval_ms=2000 * ctx.slow,
                               keep_ms=1000 * KEEP_S * ctx.slow)
        self.c = self.cluster().start()
        self.clusters, self.entry = {1: self.c}, self.c  # by partition; the one that clients use now
        self.add_tokens()
        self.admin("START FEED")
        self.write(*("CREATE TABLE %s(%s)" % table for table in COLUMNS.items()), role="admin")
        self.watched = "tag" if self.is_group else "item"
        self.live = LiveQuery(lambda: self.client("read"), "SELECT * FROM %s ORDER BY id" % self.watched)

    def close(self):
        self.live.stop()
        for c in self.clusters.values():
            c.stop()
            c.ports.release()

    def path(self, *names):
        return os.path.join(self.ctx.directory, *names)

    def cluster(self):
        """A cluster with production's settings on other ports, not started."""
        sink = {"name": "crm", "url": "https://%s/" % self.receiver.address, "ca_file": self.path("certs", "ca.pem"),
                "tables": ["item"], "from": "snapshot"}
        c = self.ctx.cluster(settings={"tls": {key: self.path(name) for key, name in certs.FILES.items()},
                                       "archive": self.archive.settings, "feed": {"sinks": [sink]},
                                       "query": self.query_settings, "roles": {"page": {"select": ["item", "users"]}}})
        c.tls = certs.trusting(self.certs)
        return c

    def erase(self, c):
        """Removes a stopped cluster's directory. Its logs stay."""
        for entry in os.scandir(os.path.join(c.data_dir, "log")):
            with open(entry, "rb") as log, open(self.path("%d-%s.out" % (c.port, entry.name)), "ab") as out:
                shutil.copyfileobj(log, out)
        shutil.rmtree(c.data_dir)

    def set_keys(self, keys):
        self.keys = keys
        with open(self.path("key.new"), "w") as f:
            os.fchmod(f.fileno(), 0o600)
            f.write("".join(key + "\n" for key in keys))
        os.replace(self.path("key.new"), self.path("key"))

    def add_tokens(self):
        self.tokens = {role: tokens.add(self.any_cluster(), role, role) for role in ("read", "write", "page")}

    def any_cluster(self):
        return self.dice.choice(list(self.clusters.values()))

    def client(self, role="admin", node=None):
        client = self.entry.client(node)
        client.token = self.tokens.get(role, client.token)
        return client

    def wait(self, condition, what):
        return self.c.wait(condition, 15, what, interval_s=0.1 * self.ctx.slow)

    def admin(self, sql):
        return self.wait(lambda: self.c.ok(sql), sql)

    # -- writes

    def log(self, **event):
        evidence.append_json(self.ctx, evidence.HISTORY, time=time.time(), **event)

    def record(self, lsn):
        self.doubt = None
        self.moments.append(Moment(lsn, time.time(), contents(self.model, TABLES)))
        self.moments = [m for m in self.moments if m.time > time.time() - KEEP_S * self.ctx.slow / 2]

    def write(self, *statements, role="write"):
        """One transaction, repeated until it is acknowledged. The model runs a migration without foreign keys."""
        request = {"statements": [{"sql": sql} for sql in statements], "request_id": uuid.uuid4().hex}
        self.entry = self.any_cluster()
        self.doubt = "the outcome of a write is unknown"
        self.log(request=request)
        response = self.wait(lambda: self.client(role).query(**request).must(), "; ".join(statements))
        self.log(response=response)
        self.model.execute("PRAGMA foreign_keys = %d" % (role == "write"))
        for sql, result in zip(statements, response["results"]):
            ids = self.model.execute(sql).fetchall()
            if ids:  # the model cannot predict generated ids
                table, rows = sql.split()[2], result["rows"]
                assert sorted(list(row[1:]) for row in ids) == sorted(row[1:] for row in rows), (sql, ids, rows)
                self.model.executemany("DELETE FROM %s WHERE id = ?" % table, [row[:1] for row in ids])
                self.model.executemany("INSERT INTO %s VALUES (?%s)" % (table, ", ?" * (len(rows[0]) - 1)), rows)
        self.record(response["lsn"])
        self.counts["writes"] += 1

    def work(self, rows=5):
        """A few transactions of a client. Each one changes `item`."""
        for _ in range(self.dice.randint(1, 4)):
            text, some = "'bär %x'" % self.dice.getrandbits(48), "id %% 3 = %d" % self.dice.randrange(3)
            last, = self.model.execute("SELECT coalesce(max(id), 0) FROM item").fetchone()
            ids = self.dice.choice([range(last + 1, last + 1 + rows), ["NULL"] * rows])
            self.write(self.dice.choice([
                "UPDATE item SET v = %s WHERE %s" % (text, some), "UPDATE item SET v = %s WHERE id = %d" % (text, last),
                "DELETE FROM item WHERE " + some, "REPLACE INTO tag VALUES (%d, %s)" % (last % 5, text),
                "INSERT INTO note (v, item) SELECT v, id FROM item ORDER BY id DESC LIMIT 5 RETURNING *"]),
                "INSERT INTO item VALUES %s RETURNING *" % ", ".join("(%s, %s)" % (i, text) for i in ids))

    def overlap_transactions(self):
        """Three transactions take turns. They leave connections and reserved rowids for the next action to outdate."""
        insert = "INSERT OR REPLACE INTO item(v) VALUES (hex(randomblob(8))) RETURNING id, v"
        inserted = {Stream(self.client("write")): [] for _ in range(3)}
        self.doubt = "the outcome of a transaction is unknown"
        for sql in "BEGIN CONCURRENT", insert, insert, "COMMIT":
            for stream in self.dice.sample(list(inserted), len(inserted)):
                try:
                    inserted[stream] += stream.rows(sql)
                except (HranaError, *BROKEN) as e:
                    assert isinstance(e, BROKEN) or e.code in EXCUSED, e
                    is_unknown = sql == "COMMIT" and (isinstance(e, BROKEN) or e.outcome == "unknown")
                    if not is_unknown or list(inserted[stream][0]) not in self.query(self.client())["item"]:
                        del inserted[stream]
        self.model.executemany("INSERT INTO item VALUES (?, ?)", sum(inserted.values(), []))
        self.doubt = None
        self.log(committed_items=list(inserted.values()))
        self.counts["interactive transactions"] += len(inserted)

    @contextlib.contextmanager
    def forgotten_writes(self):
        """The model loses the writes of the block."""
        image, moments = self.model.serialize(), list(self.moments)
        yield
        self.model.deserialize(image)
        self.moments = moments

    def write_only_to(self, _number):
        """Writes that change only that partition."""
        self.work()

    def rejoin(self, _number):
        self.c.wait_all_up()

    # -- checks

    def problems(self, c=None):
        return {p["code"]: p["message"] for c in ([c] if c else self.clusters.values()) for p in c.status()["problems"]}

    def expect(self, what, read, tables=TABLES, unless=()):
        """Waits until read() equals the model, or until the cluster reports one of the problems in unless. A
        difference that is never reported is a violation, because a lost write looks just like that."""
        wrong = None

        def holds():
            nonlocal wrong
            wrong = None  # in case the read fails
            wrong = difference(read(), contents(self.model, tables))
            if wrong and not self.problems().keys() & unless:
                raise ValueError("%s; problems: %s" % (wrong, self.problems()))
            self.counts["reported" if wrong else "equal"] += 1
            return True

        try:
            self.wait(holds, what + " to equal the model")
        except MissedDeadline as e:
            if wrong:
                raise AssertionError("%s differs from the model: %s; %s" % (what, wrong, e)) from None
            raise

    def expect_now(self, what, got, wanted=None):
        wrong = difference(got, wanted or contents(self.model, TABLES))
        assert not wrong, "%s differs from the model: %s" % (what, wrong)
        self.counts["equal"] += 1

    def query(self, client, tables=TABLES, **more):
        return self.wait(lambda: {t: client.query("SELECT * FROM %s ORDER BY id" % t, **more).rows for t in tables},
                         "a query")

    def dump(self, node):
        answer, db = self.client(node=node).request("GET", "/dump"), sqlite3.connect(":memory:")
        return answer.http == 200 and contents(db.executescript(re.sub("(?m)^ALTER TABLE.*", "", answer.text)), TABLES)

    def backup(self):
        answer, db = self.client().request("GET", "/db/backup"), sqlite3.connect(":memory:")
        db.deserialize(answer.body[:18] + b"\1\1" + answer.body[20:])  # a database in memory cannot be in WAL mode
        return answer.http == 200 and contents(db, TABLES)

    def restore(self, *options, url=None):
        """The restored contents, or the command's output if it fails."""
        shutil.rmtree(self.archive.directory, ignore_errors=True)
        process = self.archive.popen("restore", "--from", url or self.archive.url, "--data-dir", self.archive.directory,
                                     "--replicas", "0", *options)
        output = process.communicate()[0]
        assert process.returncode in (0, 1, 2) and "Sanitizer" not in output, output
        self.counts["restores"] += 1
        return output if process.returncode != 0 else self.read_restored()

    def read_restored(self):
        return contents(sqlite3.connect(os.path.join(self.archive.directory, "node1", "main.db")), TABLES)

    def restore_by_id(self):
        return self.restore(url="%s/%s" % (self.archive.url, self.c.config["cluster"]))

    def check_past(self):
        moment, by_lsn = self.moments[int(self.dice.random() * (len(self.moments) - 1))], self.dice.randrange(2)
        when = datetime.datetime.fromtimestamp(moment.time, datetime.timezone.utc).isoformat()
        target = ("--to-lsn", str(moment.lsn)) if by_lsn or moment is self.moments[-1] else ("--to-time", when)
        if self.is_group:
            target = () if moment is self.moments[-1] else ("--to-time", when)
        got = self.restore(*target)
        if moment.time > self.lost_before or not isinstance(got, str):
            self.expect_now("restore " + " ".join(target), got, moment.contents)

    def check_sink(self, unless=()):
        self.expect("the receiver's copy", self.receiver.contents, ["item"], unless)

    def check_consumers(self, node=None):
        reader, lsn = self.client("read", node), self.moments[-1].lsn
        self.expect("a follower's copy", lambda: self.followers[0].follow(reader, min_lsn=lsn))
        self.expect("a filtered follower's copy", lambda: self.followers[1].follow(reader, min_lsn=lsn, tables="item"),
                    ["item"])
        self.expect("the live query", lambda: {self.watched: self.live.last["rows"]}, [self.watched])
        self.check_sink()

    def check(self):
        """Everything equals the model, and the cluster reports no problem."""
        def is_healthy():
            if problems := self.problems():
                raise ValueError(problems)
            return True

        node = "node%d" % self.dice.randint(1, 3)
        self.entry = self.any_cluster()
        self.expect_now("a query", self.query(self.client("read", node)))
        self.expect_now("a dump", self.wait(lambda: self.dump(node), "a dump"))
        self.expect_now("a backup", self.wait(self.backup, "a backup"))
        self.check_consumers(node)
        self.wait(is_healthy, "the problems to end")
        self.expect("a restore", self.restore)
        self.check_past()

    def check_final_rows(self):
        """Keeps the rows of the model and of the cluster, and compares them if they must be equal."""
        evidence.append_json(self.ctx, evidence.FINAL_ROWS, model=contents(self.model, TABLES))
        queries = ["SELECT * FROM %s ORDER BY id" % table for table in TABLES]
        tables = end_state.final_rows(self.c, "the cluster", queries, self.findings)
        if self.doubt:
            self.findings.not_run.append("the comparison of the final rows with the model, because " + self.doubt)
        elif tables:
            self.expect_now("the cluster", dict(zip(TABLES, tables)))
