"""Scripts as tools send them: dumps as a plain body, migrations through any node, with the result that SQLite gives."""
import os
import sqlite3

from support.harness import scenario

SHARED = {"replicas": 2}

SETUP = """
CREATE TABLE owner(id INTEGER PRIMARY KEY AUTOINCREMENT, "full name" TEXT);
CREATE TABLE pet(id INTEGER PRIMARY KEY, owner_id INT REFERENCES owner(id) ON DELETE CASCADE, x REAL);
INSERT INTO owner("full name") VALUES ('O''Neil'), ('two
lines'), (NULL); DELETE FROM owner WHERE id = 3;
INSERT INTO pet VALUES (1, 1, 1e300), (2, 2, -0.1), (3, 2, NULL);
CREATE TABLE "a ""quoted"" one"([b c] BLOB, e TEXT);
INSERT INTO "a ""quoted"" one" VALUES (x'00ff', 'Åse; -- no comment');
CREATE INDEX pet_x ON pet(x); CREATE VIEW v AS SELECT x FROM pet; ANALYZE;
CREATE TRIGGER pt AFTER INSERT ON pet BEGIN UPDATE owner SET id = id; DELETE FROM pet WHERE x = 7; END;
"""


def send(c, node, script, options=""):
    """The script as the body of a request to that node."""
    body = script if isinstance(script, bytes) else script.encode()
    return c.client(node).request("POST", "/query" + options, body, {"Content-Type": "application/sql; charset=utf-8"})


@scenario(shared=True)
def a_dump_as_a_body_loads_through_any_node(c):
    source = sqlite3.connect(":memory:")
    source.executescript(SETUP)
    dump = "\n".join(source.iterdump())
    answer = send(c, "node3", "\ufeff" + dump, "?timeout_ms=20000&request_id=a%20dump")
    assert answer.http == 200, answer.text
    assert send(c, "node2", "\ufeff" + dump, "?request_id=a%20dump").must()["repeated"] is True
    path = os.path.join(c.ctx.directory, "loaded.db")
    with open(path, "wb") as f:
        f.write(c.client("node1").request("GET", "/backup").body)
    loaded = sqlite3.connect(path)
    found = [line for line in loaded.iterdump() if "_grizzly_" not in line]
    assert found == list(source.iterdump())
    again = send(c, "node2", dump)
    assert (again.http, again.code) == (400, "SQL_ERROR") and "already exists" in again.text, again.text


@scenario(shared=True)
def a_rollback_forgets_no_earlier_violation(c):
    c.ok("CREATE TABLE hive(id INTEGER PRIMARY KEY); CREATE TABLE bee(hive REFERENCES hive)")
    script = "PRAGMA defer_foreign_keys=ON; INSERT INTO bee VALUES (1); BEGIN; ROLLBACK;"
    c.query(script).must_fail(409, "CONSTRAINT")
    assert c.query("SELECT * FROM bee").rows == []
    c.ok(script + "INSERT INTO hive VALUES (1)")


@scenario(shared=True)
def a_migration_keeps_the_children_and_ends_with_its_request(c):
    c.ok("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE k(p REFERENCES p ON DELETE CASCADE);"
         "INSERT INTO p VALUES (1); INSERT INTO k VALUES (1), (1)")
    rebuild = ["PRAGMA foreign_keys=OFF", "BEGIN", "CREATE TABLE n(id INTEGER PRIMARY KEY, b)",
               "INSERT INTO n SELECT id, 0 FROM p", "DROP TABLE p", "ALTER TABLE n RENAME TO p",
               "PRAGMA foreign_key_check", "COMMIT", "PRAGMA foreign_keys=ON"]
    c.ok(statements=[{"sql": sql} for sql in rebuild], node="node2")
    assert c.query("SELECT count(*) FROM k").value == 2
    refused = c.query("PRAGMA foreign_keys=OFF", node="node3", consistency="session").must_fail(403, "FORBIDDEN")
    assert "lasts only until its request ends" in refused["message"]
    c.query("INSERT INTO k VALUES (9)").must_fail(409, "CONSTRAINT")
    for node in ("node1", "node2"):
        assert c.query("PRAGMA journal_mode=WAL", node=node, consistency="stale").value == "wal"


@scenario(shared=True)
def a_script_as_a_body_names_what_is_wrong(c):
    for script, options, word in (("SELECT 1", "?sql=x", "sql"), ("SELECT 1", "?timeout_ms=soon", "timeout_ms"),
                                  ("SELECT 1", "?format=rows&format=rows", "twice"), ("-- nothing", "", "no statement"),
                                  ("SELECT 1".encode("utf-16")[:-1], "", "UTF-16")):
        answer = send(c, "node1", script, options)
        assert (answer.http, answer.code) == (400, "BAD_REQUEST") and word in answer.text, answer.text
    assert send(c, "node2", "SELECT 'x' AS a\0", "?format=objects").rows == [{"a": "x"}]
    for kind in ("text/plain", "application/x-www-form-urlencoded", "application/sqlite"):
        assert c.client().request("POST", "/query", b'{"sql":"SELECT 1"}', {"Content-Type": kind}).http == 200
