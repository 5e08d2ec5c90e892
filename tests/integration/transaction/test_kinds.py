"""Tries each cell of the tables under "Kinds of transaction" in the manual."""
import dataclasses

from support import tokens
from support.claims import PATIENT
from support.documents import chapter, read_document
from support.group import Group
from support.group_claims import blocked, in_background
from support.harness import scenario
from support.hrana import CLOSE, HranaError, open_stream

TABLE = "CREATE TABLE item(k INTEGER, id INTEGER, n, PRIMARY KEY (k, id)) WITHOUT ROWID"
READ = "SELECT n FROM item WHERE k = %d AND id = %d"
ADD = "UPDATE item SET n = n + 1 WHERE k = %d AND id = %d"
NOBODY, ROW, KEY, EVERYBODY = "nobody", "writers of the row", "writers of the key", "all writers"


@dataclasses.dataclass(frozen=True)
class Behaviour:
    """A transaction reads a row, another one adds to it, and the first reads it again, adds to it and commits."""

    waits_for_read: str
    waits_for_write: str  # if the transaction begins with its write
    sees_new_commit: bool = False
    failure: str = ""
    refusal: str = ""  # of FOR UPDATE


KINDS = {
    "write lock": Behaviour(EVERYBODY, EVERYBODY),
    "write lock at the first write": Behaviour(NOBODY, EVERYBODY, failure="SQLITE_BUSY at UPDATE"),
    "claims": Behaviour(ROW, ROW),
    "claims, then write lock": Behaviour(ROW, EVERYBODY),
    "READ COMMITTED": Behaviour(NOBODY, ROW, sees_new_commit=True),
    "optimistic": Behaviour(NOBODY, NOBODY, failure="SQLITE_BUSY at COMMIT", refusal="SQLITE_ERROR at SELECT"),
    "snapshot": Behaviour(NOBODY, NOBODY, failure="SQLITE_READONLY at UPDATE", refusal="SQLITE_ERROR at SELECT")}
GROUP_KINDS = {
    "all partitions": Behaviour(EVERYBODY, EVERYBODY),
    "key locks": Behaviour(KEY, KEY),
    "key locks from the first write": Behaviour(NOBODY, KEY, failure="SQLITE_BUSY at UPDATE"),
    **{kind: KINDS[kind] for kind in ("claims", "optimistic", "snapshot")}}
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
        first = s.value(READ % self.row)
        writer = self.start_writers(expected.waits_for_read)
        second = s.value(READ % self.row)
        assert second == first + expected.sees_new_commit
        failure = first_failure(s, ADD % self.row, "COMMIT")
        assert failure == expected.failure
        writer.result()
        has_other_written = expected.waits_for_read in (NOBODY, ROW)
        assert self.g.query(READ % self.row).value == first + has_other_written + (not failure)

    def check_write(self, s, expected):
        """With RETURNING, another writer of the row would change the result."""
        if first_failure(s, ADD % self.row + " RETURNING n"):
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


def read_cells(c, heading):
    """Returns {(path, opening statement): kind} from the first table below the heading."""
    text = chapter(read_document(c, "docs/reference/transaction-rules.md"), "Kinds of transaction")
    table = next(part for part in text[text.index(heading):].split("\n\n") if part.startswith("|"))
    (_, *paths), _, *rows = ([cell.strip(" `") for cell in line.split("|")[1:-1]] for line in table.splitlines())
    cells = {(path, opening): kind for opening, *kinds in rows for path, kind in zip(paths, kinds, strict=True)}
    assert len(cells) == 24, "expected four paths and six statements"
    return cells


def start(ctx, partitions, has_claims):
    """Returns the group, which is a plain cluster if it has one partition, and two keys."""
    g, keys = Group(ctx, partitions, settings={"query": {**PATIENT, "group_claims": has_claims}}), [1, 2]
    g.ok(TABLE)
    if partitions > 1:
        g.ok("ALTER TABLE item PARTITION BY (k)")
        keys = g.keys_of(1, "item", "k", 2)
    g.ok("INSERT INTO item VALUES (?1, 1, 0), (?1, 2, 0), (?2, 1, 0)", keys)
    return g, keys


@scenario(start=False, timeout_s=120, quick=["a_cluster"], cases={
    "a_cluster": (1, False), "a_group_with_claims": (2, True), "a_group_with_key_locks": (2, False)})
def each_cell_of_the_manual_holds_in(ctx, partitions, has_claims):
    g, keys = start(ctx, partitions, has_claims)
    heading, kinds = ("", KINDS) if partitions == 1 else ("### In a group", GROUP_KINDS)
    assert len(set(kinds.values())) == len(kinds), "the trial cannot tell two kinds apart"
    if partitions > 1 and not has_claims:
        kinds = {**kinds, "claims": kinds["key locks"]}
    writer, reader = Trial(g, keys), Trial(g, keys, tokens.add(g[1], "reader", "read"))
    for (path, opening), kind in read_cells(g[1], heading).items():
        writer.check(path, opening, kinds[kind])
        reader.check(path, opening, dataclasses.replace(READER, sees_new_commit=kind == "READ COMMITTED"))
