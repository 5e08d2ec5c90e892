"""Parallel transactions keep their connections between requests, and give the same results after an eviction."""
import os
from concurrent.futures import ThreadPoolExecutor

from support.harness import scenario
from support.hrana import CLOSE, execute, fails, open_stream
from support.tokens import metric

SHARED = {"replicas": 0, "settings": {"query": {"transaction_connections": 2}}}
INSERT, COUNT = "INSERT INTO t VALUES (hex(randomblob(16)), ?)", "SELECT count(*) FROM t WHERE owner = ?"
TABLE = "DROP TABLE IF EXISTS t; CREATE TABLE t(id TEXT PRIMARY KEY, owner); CREATE INDEX owners ON t(owner)"


def begin(c, owner, rows=1):
    s = open_stream(c)
    s.pipeline(execute("BEGIN CONCURRENT"), *[execute(INSERT, owner)] * rows)
    return s


@scenario(shared=True)
def only_an_eviction_causes_a_replay(c):
    c.ok(TABLE)
    before = metric(c, None, "transaction_replays_total")
    s = begin(c, 1)
    for n in range(1, 20):
        s.client = c.client()
        c.ok(INSERT, [0])
        assert s.value(COUNT, 1) == n
        s.rows(INSERT, 1)
    assert metric(c, None, "transaction_replays_total") - before < 10, "only a stalled machine evicts it"
    s.run("ROLLBACK")
    for end in (execute("COMMIT"), execute("ROLLBACK"), CLOSE):
        begin(c, 1).ask(end)
        c.wait(lambda: metric(c, None, "transaction_connections") == 0, 20, "the connection to be released")
    assert c.query(COUNT, [1]).value == 1


@scenario(shared=True, tsan=True)
def transactions_outlast_evictions_vacuum_and_ddl(c):
    def finish(owner):
        s = streams[owner].run("SAVEPOINT s")
        for n in range(2, 12):
            s.rows(INSERT, owner)
            assert s.value(COUNT, owner) == n
            if n == 6:
                s.run("SAVEPOINT s")
        ids = s.run("ROLLBACK TO s").rows("SELECT id FROM t WHERE owner = ? ORDER BY id", owner)
        s.run("COMMIT")
        return [i for i, in ids]

    c.ok(TABLE)
    streams = [begin(c, owner) for owner in range(6)]
    assert metric(c, None, "transaction_connections") <= 2 and metric(c, None, "transaction_evictions_total") >= 4
    c.ok("CREATE INDEX more ON t(owner, id)")
    c.ok("VACUUM")
    with ThreadPoolExecutor(6) as pool:
        shown = sum(pool.map(finish, range(6)), [])
    assert len(shown) == 36 and shown == [i for i, in c.query("SELECT id FROM t ORDER BY owner, id").rows]


@scenario(replicas=0, settings={"query": {"transaction_connections": 0}})
def repeated_replays_end_at_the_write_lock(c):
    c.ok(TABLE)
    s = begin(c, 1, 400)
    for _ in range(40):
        s.rows(INSERT, 1)
    assert 0 < metric(c, None, "transaction_replays_total") < 30
    assert s.run("COMMIT").value(COUNT, 1) == 440
    assert begin(c, 1, 400).run("ROLLBACK").value(COUNT, 1) == 440


@scenario(replicas=1)
def a_former_master_releases_its_connections(c):
    c.ok(TABLE)
    c.wait_all_up()
    former, s = c.master(), begin(c, 1)
    assert c.command("switchover").returncode == 0
    c.wait_writable()
    c.wait(lambda: metric(c, former, "transaction_connections") == 0, 20, "the connection to be released")
    with fails("STREAM_NOT_FOUND", outcome="unknown"):
        s.run("COMMIT")
    assert begin(c, 1).run("COMMIT").value(COUNT, 1) == 1


@scenario(replicas=0, settings={"store": {"transaction_bytes_max": 65536}})
def a_transaction_that_spills_too_much_names_the_limit(c):
    c.ok(TABLE)
    with fails("TOO_LARGE", "store.transaction_bytes_max"):
        begin(c, 1).run(*["INSERT INTO t VALUES (random(), zeroblob(50000))"] * 80, "COMMIT")


@scenario(start=False)
def planning_with_temporary_tables_writes_no_journal_to_tmpdir(ctx):
    c, directory = ctx.cluster(replicas=0), os.path.join(ctx.directory, "tmpdir")
    os.mkdir(directory)
    os.utime(directory, (0, 0))
    c.environment = lambda: dict(ctx.environment(), SQLITE_TMPDIR=directory)
    c.start().ok(TABLE + "; ALTER TABLE t PARTITION BY (id)")
    open_stream(c).run("BEGIN", "CREATE TEMP TABLE x(a)", "INSERT INTO x VALUES (1)", "COMMIT")
    assert os.stat(directory).st_mtime == 0
