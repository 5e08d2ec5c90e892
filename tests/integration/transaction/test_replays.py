"""A transaction moves between connections and is replayed, and its client does not notice."""
import sqlite3

from support.harness import scenario
from support.hrana import open_stream

BEGINS = ("BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT")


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
