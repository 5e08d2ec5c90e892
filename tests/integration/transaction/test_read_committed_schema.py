"""At READ COMMITTED, the latest commit also counts for descriptions, and after the transaction's own DDL."""
from support.claims import begin
from support.cluster import Cluster
from support.harness import scenario
from support.hrana import Stream, execute
from support.metrics import metrics

SHARED = {"replicas": 0, "settings": {"query": {"turn_ms": 50, "auto_analyze": False}}}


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
