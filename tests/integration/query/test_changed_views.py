"""Cached reads follow the changes of views, also of those that open no table, for which SQLite checks no schema."""
import os

from support.cluster import Cluster
from support.harness import Context, build_preloaded, scenario
from support.hrana import fails, open_stream

SHARED = {"replicas": 1}

BODIES = ("SELECT column1 FROM (VALUES (%d), (0))",
          "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT i FROM n",
          "SELECT * FROM (SELECT %d)")


def check_readers(c: Cluster, sql: str, expected: int) -> None:
    for node in ("node1", "node2"):
        for _ in range(3):
            assert c.query(sql, node=node).value == expected, (sql, node)
        for prefix in ("/v2", "/parallel/v2"):
            stream = open_stream(c, node, prefix)
            assert stream.value(sql) == expected, (sql, node, prefix)
            assert stream.run("BEGIN").value(sql) == expected, (sql, node, prefix)
            stream.run("COMMIT")


@scenario(shared=True)
def a_read_sees_the_new_definition(c: Cluster) -> None:
    number = 0
    for body in BODIES * 2:
        number += 1
        c.ok("DROP VIEW IF EXISTS levels; CREATE VIEW levels(n) AS " + body % number)
        check_readers(c, "SELECT max(n) FROM levels", number)
        check_readers(c, "SELECT %d IN levels" % number, 1)
    c.ok("DROP VIEW levels")
    assert "no such table" in c.query("SELECT max(n) FROM levels").message


@scenario(shared=True)
def a_view_may_replace_a_table(c: Cluster) -> None:
    c.ok("CREATE TABLE sizes(n)")
    check_readers(c, "SELECT count(*) FROM sizes", 0)
    c.ok("DROP TABLE sizes")
    for number in (1, 2):
        c.ok("DROP VIEW IF EXISTS sizes; CREATE VIEW sizes(n) AS " + BODIES[1] % number)
        check_readers(c, "SELECT count(*) FROM sizes", number + 1)


@scenario(shared=True)
def a_script_sees_its_own_definition(c: Cluster) -> None:
    for number in (1, 2):
        script = ("DROP VIEW IF EXISTS own", "CREATE VIEW own AS " + BODIES[2] % number, "SELECT * FROM own")
        answer = c.ok(statements=[{"sql": sql} for sql in script])
        assert answer["results"][-1]["rows"] == [[number]]


@scenario(start=False)
def a_failed_read_is_undone_if_its_view_has_come_to_write(ctx: Context) -> None:
    library = os.path.join(ctx.directory, "writing_function.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "..", "gateway", "writing_function.c"), library)
    c = ctx.cluster(replicas=0, settings={"sql": {"extensions": [library]}}).start()
    c.ok("CREATE TABLE log(n); CREATE TABLE notes(text); INSERT INTO notes VALUES ('1'), ('no JSON');"
         "CREATE VIEW v AS SELECT text FROM notes")
    stream = open_stream(c).run("BEGIN", "INSERT INTO log VALUES (1)", "SELECT * FROM v", "SELECT * FROM v")
    stream.run("DROP VIEW v", "CREATE VIEW v AS SELECT run_sql('INSERT INTO log VALUES (2)'), json(text) FROM notes")
    with fails("SQLITE_ERROR"):
        stream.rows("SELECT * FROM v")
    stream.run("COMMIT")
    assert c.query("SELECT n FROM log").rows == [[1]]
