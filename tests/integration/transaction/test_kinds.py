"""Tries each path with each opening statement, as under "Kinds of transaction" in the manual."""
import dataclasses
import itertools

from support import tokens
from support.claims import PATIENT
from support.group import Group
from support.group_claims import blocked, in_background
from support.harness import scenario
from support.hrana import CLOSE, HranaError, open_stream

TABLE = "CREATE TABLE item(k INTEGER, id INTEGER, n, PRIMARY KEY (k, id)) WITHOUT ROWID"
READ = "SELECT n FROM item WHERE k = %d AND id = %d"
ADD = "UPDATE item SET n = n + 1 WHERE k = %d AND id = %d"
FORMS = itertools.count()
NOBODY, ROW, KEY, EVERYBODY = "nobody", "writers of the row", "writers of the key", "all writers"


@dataclasses.dataclass(frozen=True)
class Behaviour:
    """A transaction reads a row, another one adds to it, and the first reads it again, adds to it and commits."""

    waits_for_read: str
    waits_for_write: str  # if the transaction begins with its write
    sees_new_commit: bool = False
    failure: str = ""
    refusal: str = ""  # of FOR UPDATE


PATHS = "/", "/concurrent/", "/parallel/", "/read-committed/"
KINDS_AT_PATHS = {
    "BEGIN": ("deferred", "parallel", "parallel", "READ COMMITTED"),
    "SAVEPOINT": ("deferred", "parallel", "parallel", "READ COMMITTED"),
    "BEGIN IMMEDIATE": ("immediate", "parallel", "parallel", "parallel"),
    "BEGIN EXCLUSIVE": ("exclusive",) * 4,
    "BEGIN CONCURRENT": ("parallel",) * 4,
    "BEGIN READONLY": ("snapshot",) * 4}
KINDS = {
    "exclusive": Behaviour(EVERYBODY, EVERYBODY),
    "immediate": Behaviour(EVERYBODY, EVERYBODY),
    "deferred": Behaviour(NOBODY, EVERYBODY, failure="SQLITE_BUSY at UPDATE"),
    "parallel": Behaviour(ROW, ROW),
    "READ COMMITTED": Behaviour(NOBODY, ROW, sees_new_commit=True),
    "snapshot": Behaviour(NOBODY, NOBODY, failure="SQLITE_READONLY at UPDATE", refusal="SQLITE_ERROR at SELECT")}
GROUP_KINDS = {
    **KINDS, "READ COMMITTED": KINDS["parallel"], "immediate": Behaviour(KEY, KEY),
    "deferred": Behaviour(NOBODY, KEY, failure="SQLITE_BUSY at UPDATE")}
READER = Behaviour(NOBODY, NOBODY, failure="SQLITE_AUTH at UPDATE", refusal="SQLITE_AUTH at SELECT")


class Trial:
    """Runs transactions on a cluster or a group. No wait times out, so a writer that returns has not waited."""

    def __init__(self, g, keys, token=None):
        self.g, self.token = g, token
        self.row = (keys[0], 1)
        self.other_rows = {EVERYBODY: (keys[1], 1), KEY: (keys[0], 2), ROW: self.row}

    def begin(self, path, opening):
        sql = "SAVEPOINT first" if opening == "SAVEPOINT" else opening
        return open_stream(self.g[1], prefix=path + "v3", token=self.token).run(sql)

    def add_in_transaction(self, row):
        open_stream(self.g[1], prefix="/parallel/v3").run("BEGIN", ADD % row, "COMMIT")

    def start_writers(self, waiters):
        """Writes ever closer to the open transaction's row. Returns the future of the last writer.

        In a group, SHOW QUERIES may briefly list any writer as blocked, so only its commit proves that it is not."""
        for who, row in self.other_rows.items():
            writer = in_background(self.add_in_transaction, row)
            if who == waiters:
                self.g[1].wait(lambda: writer.done() or blocked(self.g), 10, who + " to wait", interval_s=0.002)
                assert not writer.done(), (who + " do not wait", writer.result())
                break
            self.g[1].wait(writer.done, 10, who + " to go on", interval_s=0.002)
            writer.result()
        return writer

    def check_read_then_write(self, s, expected):
        """Each trial has a read of its own form, from which the master has learnt nothing yet."""
        read = READ.replace(" n ", " n AS n%d " % next(FORMS)) % self.row
        first = s.value(read)
        writer = self.start_writers(expected.waits_for_read)
        second = s.value(read)
        assert second == first + expected.sees_new_commit
        failure = first_failure(s, ADD % self.row, "COMMIT")
        assert failure == expected.failure
        writer.result()
        has_other_written = expected.waits_for_read in (NOBODY, ROW)
        assert self.g.query(READ % self.row).value == first + has_other_written + (not failure)

    def check_write(self, s, expected):
        if first_failure(s, ADD % self.row):
            assert expected.waits_for_write == NOBODY
            return
        writer = self.start_writers(expected.waits_for_write)
        s.run("ROLLBACK")
        writer.result()

    def check(self, path, opening, expected):
        self.check_read_then_write(self.begin(path, opening), expected)
        self.check_write(self.begin(path, opening), expected)
        refusal = first_failure(self.begin(path, opening), READ % self.row + " FOR UPDATE", "COMMIT")
        assert refusal == expected.refusal


def first_failure(stream, *sqls):
    """Returns "CODE at KEYWORD" and closes the stream, or returns "" if all statements succeed."""
    for sql in sqls:
        try:
            stream.run(sql)
        except HranaError as error:
            assert error.http == 200, error
            stream.pipeline(CLOSE)
            return "%s at %s" % (error.code, sql.split()[0])
    return ""


def start(ctx, partitions):
    """Returns the group, which is a plain cluster if it has one partition, and two keys."""
    g, keys = Group(ctx, partitions, settings={"query": PATIENT}), [1, 2]
    g.ok(TABLE)
    if partitions > 1:
        g.ok("ALTER TABLE item PARTITION BY (k)")
        keys = g.keys_of(1, "item", "k", 2)
    g.ok("INSERT INTO item VALUES (?1, 1, 0), (?1, 2, 0), (?2, 1, 0)", keys)
    return g, keys


@scenario(start=False, timeout_s=120, quick=["a_cluster"], cases={"a_cluster": (1, KINDS), "a_group": (2, GROUP_KINDS)})
def each_path_and_opening_has_its_kind_in(ctx, partitions, kinds):
    g, keys = start(ctx, partitions)
    token = tokens.add(g[1], "reader", "read")
    for opening, names in KINDS_AT_PATHS.items():
        for path, name in zip(PATHS, names):
            Trial(g, keys).check(path, opening, kinds[name])
            reader = dataclasses.replace(READER, sees_new_commit=kinds[name].sees_new_commit)
            Trial(g, keys, token).check(path, opening, reader)
