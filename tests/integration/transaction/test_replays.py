"""A transaction moves between connections and is replayed, and its client does not notice."""
import sqlite3

from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.tokens import metric

BEGINS = ("BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT")
PRAGMAS = ["PRAGMA " + name for name in (
    "table_info(t)", "main.INDEX_LIST(`t`)", "foreign_key_list(t)", "table_list", "user_version", "schema_version",
    "foreign_keys", "journal_mode", "cache_size", "data_version", "page_count", "module_list")]
CHECKS = ["PRAGMA foreign_key_check", "PRAGMA quick_check"]


@scenario(replicas=0)
def changes_is_that_of_sqlite_in_and_around_triggers(c):
    schema = """CREATE TABLE t(n); CREATE TABLE log(n); CREATE TABLE other(n); INSERT INTO t VALUES (7), (8), (9);
        CREATE TRIGGER a AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (changes()); INSERT INTO log VALUES (changes());
        END;
        CREATE TRIGGER b BEFORE UPDATE ON t BEGIN DELETE FROM log WHERE 0; INSERT INTO log VALUES (changes()); END"""
    db, s = sqlite3.connect(":memory:", isolation_level=None), open_stream(c)
    db.executescript(schema)
    s.ask({"type": "sequence", "sql": schema})
    for begin in BEGINS:
        for count in (0, 1, 2, 600):
            for sql in ("INSERT INTO other SELECT value FROM json_each('%s')" % ([0] * count), begin,
                        "UPDATE t SET n = changes()", "SELECT n, changes(), total_changes() FROM t", "COMMIT",
                        "SELECT n FROM log"):
                assert s.rows(sql) == db.execute(sql.replace(begin, "BEGIN")).fetchall()
                if sql.startswith("INSERT"):
                    c.ok("INSERT INTO other VALUES (1)")  # This leaves another count in the writer's connection.
    db.close()


@scenario(replicas=0, settings={"query": {"turn_ms": 200}})
def a_pragma_that_reads_blocks_no_write(c):
    c.ok("CREATE TABLE t(n UNIQUE); CREATE TABLE other(n)")
    s = open_stream(c).run("BEGIN CONCURRENT", *PRAGMAS, "INSERT INTO t VALUES (random())", *PRAGMAS, *CHECKS)
    c.ok("INSERT INTO other VALUES (zeroblob(9000))")
    s.run("COMMIT")
    for change in ("ALTER TABLE t ADD m", "PRAGMA user_version = 2"):
        s.run("BEGIN CONCURRENT", "DELETE FROM other", "PRAGMA table_info(t)", "PRAGMA user_version")
        c.ok(change)
        with fails("SQLITE_BUSY"):
            s.run("COMMIT")


@scenario(start=False)
def a_pragma_that_reads_repeats_no_write_in_a_group(ctx):
    g = Group(ctx)
    g.ok("CREATE TABLE t(k INT, n INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (k)")
    insert = "INSERT INTO t(k) VALUES (%d)" % g.keys_of(1, "t", "k")[0]
    for begin in BEGINS:
        s = open_stream(g[1]).run(begin, PRAGMAS[0], insert, insert, insert)
        before = metric(g[1], None, "transaction_replays_total")
        for pragma in PRAGMAS:
            s.run(pragma, insert)
        assert metric(g[1], None, "transaction_replays_total") - before < 3, "only a stalled machine evicts it"
        s.run("COMMIT", begin, insert, *CHECKS, "COMMIT")
    s.run("BEGIN", "ALTER TABLE t ADD m")
    assert [row[1] for row in s.rows(PRAGMAS[0])] == ["k", "n", "m"]
    s.run("COMMIT")
    assert g.query("SELECT count(*) FROM t").value == len(BEGINS) * (len(PRAGMAS) + 4)
    s.run("BEGIN", "PRAGMA page_count", "PRAGMA data_version")
    g.ok("UPDATE t SET m = zeroblob(9000)")
    s.run(insert, "COMMIT")
