"""At READ COMMITTED, the latest commit also counts for descriptions, online indexes, and after one's own DDL."""
import concurrent.futures

from support.claims import begin
from support.cluster import Cluster
from support.harness import scenario
from support.hrana import Stream, execute, fails
from support.long_writes import INDEX_STEPS
from support.metrics import metrics
from support.snapshots import log_of

SHARED = {"replicas": 0, "settings": {"query": {"turn_ms": 50, "auto_analyze": False}}}
# The condition is true, and so slow that the index is built online.
ONLINE_INDEX = "CREATE UNIQUE INDEX by_k ON item(k) WHERE length(hex(zeroblob(200000 + id))) > 0"
ITEMS = """CREATE TABLE log(n); CREATE TABLE item(id INTEGER PRIMARY KEY, k INT);
INSERT INTO item SELECT value, value FROM generate_series(1, 300)"""


def described(s: Stream, sql: str) -> list[str]:
    return [column["name"] for column in s.ask({"type": "describe", "sql": sql})["result"]["cols"]]


def fill_until_private(c: Cluster, s: Stream, table: str) -> Stream:
    turns = metrics(c)["grizzly_write_turns_total"]
    while metrics(c)["grizzly_write_turns_total"] == turns:
        s.pipeline(*[execute("INSERT INTO %s VALUES (0)" % table)] * 100)
    return s


@scenario(**SHARED)
def a_description_has_the_latest_schema(c: Cluster) -> None:
    c.ok("CREATE TABLE log(n); CREATE TABLE item(a)")
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok("CREATE TABLE late(c)")
    assert described(s, "SELECT * FROM late") == ["c"]
    c.ok("ALTER TABLE item ADD b")
    assert described(s, "SELECT * FROM item") == ["a", "b"]
    assert s.run("COMMIT").rows("SELECT n FROM log") == [(1,)]


@scenario(variables=INDEX_STEPS, **SHARED)
def an_index_that_is_built_online_counts_at_once(c: Cluster) -> None:
    c.ok(ITEMS)
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok(ONLINE_INDEX, timeout_ms=60000)
    c.wait(lambda: "is built beside other writes" in log_of(c, "node1"), 10, "the log line of an online build")
    with fails("SQLITE_CONSTRAINT", "UNIQUE"):
        s.run("INSERT INTO item VALUES (NULL, 5)")
    assert s.run("COMMIT").rows("SELECT n FROM log") == [(1,)]


@scenario(variables=INDEX_STEPS, **SHARED)
def an_index_that_is_dropped_online_skips_no_row(c: Cluster) -> None:
    c.ok(ITEMS + "; CREATE UNIQUE INDEX by_k ON item(k)")
    c.ok("CREATE TABLE ballast(b); INSERT INTO ballast SELECT zeroblob(1e6) FROM generate_series(1, 17)")
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok("DROP INDEX by_k")
    s.run("INSERT OR IGNORE INTO item VALUES (NULL, 5)", "COMMIT")
    assert s.value("SELECT count(*) FROM item WHERE k = 5") == 2


@scenario(**SHARED)
def a_read_of_a_view_that_is_being_replaced_has_the_transactions_writes(c: Cluster) -> None:
    """After 64 writes, a read that seems to need none of them runs outside the transaction."""
    c.ok("CREATE TABLE log(n); CREATE TABLE other(n); INSERT INTO other VALUES (1); CREATE VIEW v AS SELECT 1")
    replace = "DROP VIEW v; CREATE VIEW v AS SELECT n FROM "
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for _ in range(30):
            c.ok(replace + "other")
            s = begin(c, *["INSERT INTO log VALUES (1)"] * 70)
            replaced = pool.submit(c.ok, replace + "log")
            while not replaced.done():
                assert s.value("SELECT count(*) FROM v") in (1, 70)
            replaced.result()
            assert s.value("SELECT count(*) FROM v") == 70
            s.run("ROLLBACK")


@scenario(**SHARED)
def a_transaction_that_fills_new_tables_reads_the_latest_schema(c: Cluster) -> None:
    s = fill_until_private(c, begin(c, "CREATE TABLE frame(n)"), "frame").run("SAVEPOINT a")
    c.ok("CREATE TABLE first(n)")
    assert s.value("SELECT count(*) FROM sqlite_master WHERE name = 'first'") == 1
    c.ok("CREATE TABLE second(n)")
    assert len(s.rows("PRAGMA table_info(second)")) == 1
    rows = s.value("SELECT count(*) FROM frame")
    assert s.run("COMMIT").value("SELECT count(*) FROM frame") == rows


@scenario(**SHARED)
def a_table_that_a_rollback_brings_back_has_its_latest_rows(c: Cluster) -> None:
    c.ok("CREATE TABLE stock(n); INSERT INTO stock VALUES (0)")
    s = begin(c, "SAVEPOINT a", "DROP TABLE stock", "CREATE TABLE stock(n)")
    fill_until_private(c, s, "stock").run("SAVEPOINT b", "ROLLBACK TO a")
    for n in 1, 2:
        c.ok("UPDATE stock SET n = n + 1")
        assert s.rows("SELECT n FROM stock") == [(n,)]
    assert s.run("UPDATE stock SET n = n + 10", "COMMIT").value("SELECT n FROM stock") == 12
