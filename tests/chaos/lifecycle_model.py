"""The cluster of the lifecycle test, its model in a plain SQLite database, and the checks that compare them."""
import collections
import datetime
import os
import shutil
import sqlite3
import time
import uuid

from lifecycle_consumers import Consumer, LiveQuery, Receiver, contents
from support import certs, tokens
from support.buckets import Archive
from support.hrana import HranaError, Stream
from support.s3_mock import S3Mock
from transactions import BROKEN
from workloads import EXCUSED

TABLES = ["item", "note"]
COLUMNS = {"item": "id INTEGER PRIMARY KEY, v TEXT",
           "note": "id INTEGER PRIMARY KEY, v TEXT, item REFERENCES item(id) ON DELETE CASCADE"}
ARCHIVE_PROBLEMS = {"archive_failing", "archive_gap", "backup_failing"}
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
    def __init__(self, ctx, dice, query_settings):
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
        self.add_tokens()
        self.admin("START FEED")
        self.write(*("CREATE TABLE %s(%s)" % table for table in COLUMNS.items()), role="admin")
        self.live = LiveQuery(lambda: self.client("read"), "SELECT * FROM item ORDER BY id")

    def path(self, *names):
        return os.path.join(self.ctx.directory, *names)

    def cluster(self):
        """A cluster with production's settings on other ports, not started."""
        sink = {"name": "crm", "url": "https://%s/" % self.receiver.address, "ca_file": self.path("certs", "ca.pem"),
                "tables": ["item"], "from": "snapshot"}
        c = self.ctx.cluster(settings={"tls": {key: self.path(name) for key, name in certs.FILES.items()},
                                       "archive": self.archive.settings, "feed": {"sinks": [sink]},
                                       "query": self.query_settings})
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
        self.tokens = {role: tokens.add(self.c, role, role) for role in ("read", "write")}

    def client(self, role="admin", node=None):
        client = self.c.client(node)
        client.token = self.tokens.get(role, client.token)
        return client

    def wait(self, condition, what):
        return self.c.wait(condition, 15, what, interval_s=0.1 * self.ctx.slow)

    def admin(self, sql):
        return self.wait(lambda: self.c.ok(sql), sql)

    # -- writes

    def record(self, lsn):
        self.moments.append(Moment(lsn, time.time(), contents(self.model, TABLES)))
        self.moments = [m for m in self.moments if m.time > time.time() - KEEP_S * self.ctx.slow / 2]

    def write(self, *statements, role="write"):
        """One transaction, repeated until it is acknowledged. The model runs a migration without foreign keys."""
        sql, request_id = "; ".join(statements), uuid.uuid4().hex
        lsn = self.wait(lambda: self.client(role).query(sql, request_id=request_id).must(), sql)["lsn"]
        self.model.executescript("PRAGMA foreign_keys = %d; %s" % (role == "write", sql))
        self.record(lsn)
        self.counts["writes"] += 1

    def work(self, rows=5):
        """A few transactions of a client. Each one changes `item`."""
        for _ in range(self.dice.randint(1, 4)):
            text, some = "'bär %x'" % self.dice.getrandbits(48), "id %% 3 = %d" % self.dice.randrange(3)
            self.write(self.dice.choice(["UPDATE item SET v = %s WHERE %s" % (text, some),
                                         "DELETE FROM item WHERE " + some,
                                         "INSERT INTO note(v, item) SELECT v, id FROM item ORDER BY id DESC LIMIT 5"]),
                       "INSERT INTO item VALUES " + ", ".join("(%s, %s)" % (i, text) for i in self.new_ids(rows)))

    def new_ids(self, count):
        """The model cannot predict the gaps that reserved rowids leave."""
        first, = self.model.execute("SELECT coalesce(max(id), 0) + 1 FROM item").fetchone()
        return range(first, first + count) if self.query_settings["reserve_rowids"] else ["NULL"] * count

    def overlap_transactions(self):
        """Three transactions take turns. They leave connections and reserved rowids for the next action to outdate."""
        insert = "INSERT OR REPLACE INTO item(v) VALUES (hex(randomblob(8))) RETURNING id, v"
        inserted = {Stream(self.client("write")): [] for _ in range(3)}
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
        self.counts["interactive transactions"] += len(inserted)

    # -- checks

    def problems(self, c=None):
        """Without the note on unacknowledged writes that any failover may leave."""
        return {p["code"]: p["message"] for p in (c or self.c).status()["problems"] if p["code"] != "changes_salvaged"}

    def expect(self, what, read, tables=TABLES, unless=()):
        """Waits until read() equals the model, or until the cluster reports one of the problems in unless."""
        def holds():
            wrong = difference(read(), contents(self.model, tables))
            if wrong and not self.problems().keys() & unless:
                raise ValueError("%s; problems: %s" % (wrong, self.problems()))
            self.counts["reported" if wrong else "equal"] += 1
            return True
        self.wait(holds, what + " to equal the model")

    def expect_now(self, what, got, wanted=None):
        wrong = difference(got, wanted or contents(self.model, TABLES))
        assert not wrong, "%s differs from the model: %s" % (what, wrong)
        self.counts["equal"] += 1

    def query(self, client, tables=TABLES, **more):
        return self.wait(lambda: {t: client.query("SELECT * FROM %s ORDER BY id" % t, **more).rows for t in tables},
                         "a query")

    def dump(self, node):
        answer, db = self.client(node=node).request("GET", "/dump"), sqlite3.connect(":memory:")
        return answer.http == 200 and contents(db.executescript(answer.text), TABLES)

    def restore(self, *options, url=None):
        """The restored contents, or the command's output if it fails."""
        shutil.rmtree(self.archive.directory, ignore_errors=True)
        process = self.archive.popen("restore", "--from", url or self.archive.url, "--data-dir", self.archive.directory,
                                     "--replicas", "0", *options)
        output = process.communicate()[0]
        assert process.returncode in (0, 1, 2) and "Sanitizer" not in output, output
        self.counts["restores"] += 1
        if process.returncode != 0:
            return output
        return contents(sqlite3.connect(os.path.join(self.archive.directory, "node1", "main.db")), TABLES)

    def restore_by_id(self):
        return self.restore(url="%s/%s" % (self.archive.url, self.c.config["cluster"]))

    def check_past(self):
        moment, by_lsn = self.moments[int(self.dice.random() * (len(self.moments) - 1))], self.dice.randrange(2)
        when = datetime.datetime.fromtimestamp(moment.time, datetime.timezone.utc).isoformat()
        target = ("--to-lsn", str(moment.lsn)) if by_lsn or moment is self.moments[-1] else ("--to-time", when)
        got = self.restore(*target)
        if moment.time > self.lost_before or not isinstance(got, str):
            self.expect_now("restore %s %s" % target, got, moment.contents)

    def check_sink(self, unless=()):
        self.expect("the receiver's copy", self.receiver.contents, ["item"], unless)

    def check(self):
        """Everything equals the model, and the cluster reports no problem."""
        def is_healthy():
            if problems := self.problems():
                raise ValueError(problems)
            return True

        node = "node%d" % self.dice.randint(1, 3)
        reader, lsn = self.client("read", node), self.moments[-1].lsn
        self.expect_now("a query", self.query(reader))
        self.expect_now("a dump", self.wait(lambda: self.dump(node), "a dump"))
        self.expect("a follower's copy", lambda: self.followers[0].follow(reader, min_lsn=lsn))
        self.expect("a filtered follower's copy", lambda: self.followers[1].follow(reader, min_lsn=lsn, tables="item"),
                    ["item"])
        self.expect("the live query", lambda: {"item": self.live.last["rows"]}, ["item"])
        self.check_sink()
        self.wait(is_healthy, "the problems to end")
        self.expect("a restore", self.restore)
        self.check_past()
