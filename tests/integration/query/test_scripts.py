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
def a_script_that_begins_like_a_dump_skips_no_foreign_key_action(c):
    c.ok("CREATE TABLE who(id INTEGER PRIMARY KEY, name);"
         "CREATE TABLE login(who REFERENCES who ON DELETE CASCADE ON UPDATE CASCADE);"
         "INSERT INTO who VALUES (1, 'Al'), (2, 'Bo'); INSERT INTO login VALUES (2)")
    like_dump = "BEGIN; CREATE TABLE IF NOT EXISTS early(who REFERENCES who); INSERT INTO early VALUES (0);"
    renumber = "UPDATE who SET id = 3 WHERE id = 2; UPDATE who SET id = 2 WHERE id = 1"
    for sql, names in (("DELETE FROM who WHERE id = 2; INSERT INTO who(name) VALUES ('Cy')", []),
                       ("REPLACE INTO who VALUES (2, 'Cy')", []), (renumber, [["Bo"]]),
                       ("INSERT INTO who VALUES (2, '') ON CONFLICT DO UPDATE SET (name, ID) = ('Cy', 4)", [["Cy"]]),
                       ("PRAGMA foreign_keys=OFF; REPLACE INTO who VALUES (2, 'Cy')", [["Cy"]])):
        answer = c.query(like_dump + sql + "; SELECT name FROM login JOIN who ON id = who; ROLLBACK")
        assert answer.must()["results"][-2]["rows"] == names, sql
    c.ok(like_dump + "UPDATE who SET name = upper(name); INSERT INTO who VALUES (0, 'Di'); COMMIT")


@scenario(shared=True)
def constraints_and_triggers_of_such_a_script_skip_no_action(c):
    c.ok("""CREATE TABLE team(id INTEGER PRIMARY KEY, name UNIQUE ON CONFLICT REPLACE);
            CREATE TABLE club(id INTEGER PRIMARY KEY); CREATE TABLE job(n); CREATE TABLE task(n);
            CREATE TABLE member(team REFERENCES team ON DELETE SET NULL, club REFERENCES club ON UPDATE CASCADE);
            CREATE TRIGGER passes AFTER INSERT ON job BEGIN INSERT INTO task VALUES (new.n); END;
            CREATE TRIGGER shifts AFTER INSERT ON task BEGIN
                UPDATE club SET id = 3 WHERE id = 2; UPDATE club SET id = 2 WHERE id = 1; END;
            INSERT INTO team VALUES (2, 'a'); INSERT INTO club VALUES (1), (2); INSERT INTO member VALUES (2, 2)""")
    like_dump = "BEGIN; CREATE TABLE fan(club REFERENCES club); INSERT INTO fan VALUES (0);"
    for sql, row in (("INSERT INTO team VALUES (3, 'a'), (2, 'b')", [None, 2]), ("INSERT INTO job VALUES (1)", [2, 3])):
        answer = c.query(like_dump + sql + "; SELECT * FROM member; ROLLBACK")
        assert answer.must()["results"][-2]["rows"] == [row], sql


@scenario(shared=True)
def a_repeated_insert_of_such_a_script_follows_its_triggers(c):
    c.ok("""CREATE TABLE bus(id INTEGER PRIMARY KEY); CREATE TABLE seat(bus REFERENCES bus ON DELETE CASCADE);
            CREATE TABLE scrap(n); INSERT INTO bus VALUES (1); INSERT INTO seat VALUES (1)""")
    like_dump = "BEGIN; CREATE TABLE stop(bus REFERENCES bus); INSERT INTO stop VALUES (0);"
    trigger = "CREATE TRIGGER scraps AFTER INSERT ON scrap BEGIN DELETE FROM bus WHERE id = new.n; END;"
    insert = "INSERT INTO scrap VALUES (1);"
    for sql in (insert + trigger, trigger + "SAVEPOINT s; DROP TRIGGER scraps;" + insert + "ROLLBACK TO s;"):
        answer = c.query(like_dump + sql + insert + "SELECT * FROM seat; ROLLBACK")
        assert answer.must()["results"][-2]["rows"] == [], sql


@scenario(shared=True)
def such_a_script_may_delete_and_replace_rows(c):
    c.ok("CREATE TABLE land(id INTEGER PRIMARY KEY); INSERT INTO land VALUES (1);"
         "CREATE TABLE city(land REFERENCES land DEFERRABLE INITIALLY DEFERRED); INSERT INTO city VALUES (1)")
    c.ok("""BEGIN; CREATE TABLE post(id INTEGER PRIMARY KEY, up REFERENCES post ON DELETE CASCADE, tag REFERENCES tag);
            DELETE FROM post; REPLACE INTO post VALUES (1, 2, 1); REPLACE INTO post VALUES (2, NULL, 1);
            CREATE TABLE tag(id INTEGER PRIMARY KEY); REPLACE INTO post VALUES (3, 4, 1);
            REPLACE INTO post VALUES (4, NULL, 1); DELETE FROM tag; REPLACE INTO tag VALUES (1);
            DELETE FROM land; INSERT INTO land VALUES (1); COMMIT""")
    assert c.query("SELECT count(*) FROM post").value == 4


@scenario(shared=True)
def such_a_script_may_write_to_older_parents(c):
    c.ok("CREATE TABLE shelf(id INTEGER PRIMARY KEY); CREATE TABLE book(shelf REFERENCES shelf ON DELETE CASCADE)")
    results = c.ok("""BEGIN; CREATE TABLE box(shelf REFERENCES shelf ON DELETE CASCADE); INSERT INTO box VALUES (1);
                      DELETE FROM shelf; REPLACE INTO shelf VALUES (1), (2), (3); INSERT INTO book VALUES (1);
                      DELETE FROM shelf WHERE id = 2; SELECT changes(); COMMIT""")["results"]
    assert results[-2]["rows"] == [[1]]
    c.ok(statements=[{"sql": sql} for sql in (
        "BEGIN", "PRAGMA foreign_keys=ON",
        "CREATE TABLE jar(shelf REFERENCES shelf ON DELETE CASCADE, lid REFERENCES lid)",
        "INSERT INTO jar VALUES (1, 1)", "DELETE FROM shelf WHERE id = 3", "CREATE TABLE lid(id INTEGER PRIMARY KEY)",
        "INSERT INTO lid VALUES (1)", "COMMIT", "REPLACE INTO shelf VALUES (4)")])
    assert c.query("SELECT id FROM shelf ORDER BY 1").rows == [[1], [4]]
    assert c.query("SELECT * FROM book, box, jar").rows == [[1, 1, 1, 1]]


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
