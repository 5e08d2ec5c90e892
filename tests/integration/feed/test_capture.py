"""The events that each kind of write makes, where that depends on the master's writer."""
import concurrent.futures
import json
import os

from support.disk_space import STORE, fill, small_disk
from support.federation import address, two
from support.feed import events, newest
from support.harness import scenario
from support.hrana import execute, fails, open_stream, transaction
from support.long_writes import INDEX_STEPS

SHARED = {"replicas": 0, "settings": {"query": {"turn_ms": 60000}}}


class Feed:
    """Returns the events since its previous call."""

    def __init__(self, c):
        c.ok("START FEED")
        self.client = c.client()
        self.position = newest(self.client)

    def events(self):
        found = events(self.client, after=self.position)
        self.position = found[-1]["id"] if found else self.position
        return found

    def brief(self):
        """A schema event's SQL, a row event's op and first value, or "commit"."""
        return [e.get("sql") or ("%s %s" % (e["op"], next(iter(e.get("new", e.get("old")).values())))
                                 if "table" in e else e["op"]) for e in self.events()]


def queue_length(c):
    lines = c.client().request("GET", "/metrics").text.splitlines()
    return next(int(line.split()[-1]) for line in lines if line.startswith("grizzly_write_queue_length"))


@scenario(shared=True)
def each_request_of_a_batch_has_its_commit(c):
    c.ok("CREATE TABLE many(n CHECK (n <> 13))")
    feed = Feed(c)
    holder = open_stream(c).run("BEGIN IMMEDIATE", "CREATE TABLE undone(a)")  # after DDL no other write runs
    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        writes = [pool.submit(c.query, "INSERT INTO many VALUES (?)", [n], request_id="w%d" % n) for n in range(64)]
        c.wait(lambda: queue_length(c) == 64, 20, "all writes to wait")
        holder.run("ROLLBACK")
    lsns = {n: write.result().json["lsn"] for n, write in enumerate(writes) if write.result().ok}
    assert len(lsns) == 63 and len(set(lsns.values())) < 63, lsns
    c.ok("INSERT INTO many VALUES (?)", [1], request_id="w1")
    found = feed.events()
    assert len(found) == 126
    for insert, commit in zip(found[::2], found[1::2]):
        n = insert["new"]["n"]
        assert (commit["op"], commit["request_id"], commit["lsn"]) == ("commit", "w%d" % n, lsns.pop(n))


@scenario(shared=True)
def streams_make_events_once_when_they_commit(c):
    c.ok("CREATE TABLE s(k PRIMARY KEY) WITHOUT ROWID; CREATE TABLE other(n)")
    feed = Feed(c)
    for n, begin in enumerate(["BEGIN IMMEDIATE", "BEGIN CONCURRENT"]):
        stream = open_stream(c).run(begin, "INSERT INTO s VALUES (%d)" % n, "SAVEPOINT p", "DELETE FROM s")
        is_parallel = begin == "BEGIN CONCURRENT"
        if is_parallel:
            c.ok("INSERT INTO other VALUES (7)")  # the transaction is replayed after this
        stream.run("ROLLBACK TO p", "INSERT INTO s VALUES (%d)" % (n + 10))
        assert feed.brief() == ["insert 7", "commit"] * is_parallel
        assert stream.rows("SELECT changes(), total_changes()") == [(1, 3 + 2 * n)]
        stream.run("COMMIT")
        assert feed.brief() == ["insert %d" % n, "insert %d" % (n + 10), "commit"]

    stream = open_stream(c)
    with fails("SQLITE_CONSTRAINT", "UNIQUE"):
        stream.run("INSERT OR FAIL INTO s VALUES (20), (0), (21)")
    assert feed.brief() == ["insert 20", "commit"]
    stream.run("BEGIN", "INSERT INTO other VALUES (8)")
    with fails("SQLITE_CONSTRAINT", "UNIQUE"):
        stream.run("INSERT INTO s VALUES (22), (0)")
    stream.run("COMMIT", "BEGIN", "DELETE FROM s", "ROLLBACK")
    assert feed.brief() == ["insert 8", "commit"]
    stream.pipeline(execute("INSERT INTO s VALUES (30)"), transaction("INSERT INTO s VALUES (31)", "DROP TABLE other"),
                    execute("INSERT OR ROLLBACK INTO s VALUES (32), (0)"), execute("INSERT INTO s VALUES (33)"))
    assert feed.brief() == ["insert 30", "commit", "insert 31", "DROP TABLE other", "commit", "insert 33", "commit"]


@scenario(shared=True)
def a_wrong_type_in_a_strict_table_undoes_its_statement(c):
    c.ok("CREATE TABLE typed(id INTEGER PRIMARY KEY, n INT) STRICT; CREATE INDEX by_n ON typed(n);"
         "INSERT INTO typed VALUES (1, 1)")
    feed = Feed(c)
    with fails("SQLITE_CONSTRAINT", "cannot store TEXT"):
        open_stream(c).run("REPLACE INTO typed VALUES (2, 2), (1, 'x')")
    assert feed.brief() == []
    assert c.query("SELECT * FROM typed INDEXED BY by_n WHERE n > 0").rows == [[1, 1]]


@scenario(shared=True)
def rows_of_2000_columns_are_complete(c):
    columns = ", ".join("c%d DEFAULT %d" % (n, n) for n in range(2000))
    feed = Feed(c)
    c.ok("CREATE TABLE wide(%s); INSERT INTO wide(c0) VALUES (NULL)" % columns)
    c.ok("CREATE TABLE keyed(%s, PRIMARY KEY (c1)) WITHOUT ROWID; INSERT INTO keyed SELECT * FROM wide" % columns)
    found = feed.events() + events(feed.client, snapshot=1, tables="wide,keyed")
    assert [list(e["new"].values()) for e in found if "new" in e] == [[None, *range(1, 2000)]] * 4


@scenario(shared=True)
def scripts_and_other_dialects_make_events(c):
    feed = Feed(c)
    c.ok("CREATE TABLE d(a); CREATE VIRTUAL TABLE words USING fts5(w); INSERT INTO words VALUES ('bear')")
    body = json.dumps(["INSERT INTO d VALUES ('1')", "INSERT INTO absent VALUES (2)"])
    assert c.client().request("POST", "/db/execute", body, {"Content-Type": "application/json"}).http == 200
    alter = "ALTER TABLE d ALTER COLUMN a TO a INTEGER DEFAULT 5"
    c.ok(alter + ";")
    assert feed.brief()[3:] == ["insert 1", "commit", alter, "commit"]

    c.ok("DELETE FROM d")
    assert feed.events()[0]["old"] == {"a": 1}
    dump = c.client().request("GET", "/db/backup?fmt=sql&tables=words").body
    c.ok("DROP TABLE words")
    assert c.client().request("POST", "/db/load", dump).http == 200
    assert c.query("SELECT w FROM words('bear')").value == "bear"
    assert feed.brief() == ["DROP TABLE words", "commit", "CREATE VIRTUAL TABLE words USING fts5(w)", "commit"]


@scenario(start=False)
def rows_from_another_cluster_make_events(ctx):
    a, b = two(ctx)
    feed = Feed(a)
    a.ok("CREATE TABLE mine AS SELECT id FROM %s@orders WHERE id = 1" % address(b))
    a.ok("INSERT INTO mine SELECT id FROM %s@orders WHERE id = 2" % address(b))
    assert feed.brief() == ["CREATE TABLE mine(id INT)", "insert 1", "commit", "insert 2", "commit"]


@scenario(replicas=0, timeout_s=120, long=True, variables=INDEX_STEPS)
def a_million_rows_and_an_index_in_slices(c):
    c.ok("CREATE TABLE big(n, name)")
    feed = Feed(c)
    c.ok("INSERT INTO big SELECT value, 'the bear number ' || -value FROM generate_series(1, 1000000)",
         timeout_ms=100000)
    start, end = feed.position, newest(feed.client)
    assert int(end.split("-")[0]) - int(start.split("-")[0]) == 1000001
    feed.position = "%d-%s" % (int(end.split("-")[0]) - 3, end.split("-")[1])
    assert feed.brief() == ["insert 999999", "insert 1000000", "commit"]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        index = pool.submit(c.ok, "create index if not exists by_name ON big(name);", timeout_ms=100000)
        c.wait(lambda: index.done() or c.query("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'").rows,
               60, "the index to begin")
        c.ok("UPDATE big SET name = 'cub' WHERE rowid = 5")  # the build and the feed both need the hook
        index.result()
    assert c.query("SELECT n FROM big INDEXED BY by_name WHERE name = 'cub'").value == 5
    c.ok("DROP INDEX by_name;")
    assert sorted(feed.brief()) == ["CREATE INDEX by_name ON big(name)", "DROP INDEX by_name", *["commit"] * 3,
                                    "update 5"]


@scenario(replicas=0, timeout_s=120, long=True)
def an_update_of_60_mib_has_both_values(c):
    size = 60 << 20
    c.ok("CREATE TABLE large(v); INSERT INTO large VALUES (hex(zeroblob(?)))", [size // 2], timeout_ms=100000)
    feed = Feed(c)
    c.ok("UPDATE large SET v = 'b' || substr(v, 2)", timeout_ms=100000)
    update, _ = feed.events()
    assert [(v[:2], len(v)) for v in (update["old"]["v"], update["new"]["v"])] == [("00", size), ("b0", size)]


@scenario(start=False)
def events_that_do_not_fit_fail_their_request(ctx):
    c = ctx.cluster(replicas=0, settings={"store": STORE["store"] | {"transaction_bytes_max": 4 << 20}})
    place = small_disk(ctx, c, "node1", 48)
    c.start()
    c.ok("CREATE TABLE t(n, v); INSERT INTO t VALUES (0, zeroblob(100000))")
    feed = Feed(c)
    for sql in ("UPDATE t SET n = n + 1;" * 50, "INSERT INTO t SELECT 1, v FROM t, generate_series(1, 30)"):
        answer = c.query(sql)
        assert answer.code == "TOO_LARGE" and "store.transaction_bytes_max" in answer.message, answer.text
    with fails("TOO_LARGE", "store.transaction_bytes_max"):
        open_stream(c).run("BEGIN CONCURRENT", *["UPDATE t SET n = n + 1"] * 50, "COMMIT")
    ballast = fill(place)
    answer = c.query("UPDATE t SET n = n + 1;" * 20)
    assert answer.code == "INTERNAL" and "the disk is full" in answer.message, answer.text
    os.unlink(ballast)
    c.wait(lambda: c.query("UPDATE t SET n = n + 1").ok, 20, "a write after room was made")
    assert feed.brief() == ["update 1", "commit"]
