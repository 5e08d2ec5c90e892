"""JSON stays JSON inside json_array() and the like, wherever its rows are. ~ marks a remote table."""
import sqlite3

from support.federated_reference import NUMBERS, Compared
from support.group import Group
from support.harness import scenario

DOC = ("CREATE TABLE doc(id INTEGER PRIMARY KEY, v, h AS (json_array(id)), kept AS (json_array(id)) STORED, "
       "part AS (json_extract(v, '$.a')), again AS (h));")
# `part` is an array in some rows, and in others a text that looks like one.
ROWS = NUMBERS % 8 + """INSERT INTO doc(id, v) SELECT i, iif(i % 2, '{"a":[1]}', '{"a":"[1]"}') FROM n;"""
PICK = "CREATE TABLE pick(x INTEGER PRIMARY KEY); INSERT INTO pick VALUES (1), (2), (3), (4), (5), (6);"
READS = [
    "SELECT json_array(h, kept, part, again) FROM ~doc ORDER BY id",
    "SELECT json_object('a', coalesce(part, 0)) FROM pick JOIN ~doc ON id = x ORDER BY x",
    "SELECT (SELECT json_set('{}', '$.a', part) FROM ~doc WHERE id = x) FROM pick ORDER BY x",
    "SELECT json_quote(k) FROM (SELECT id, iif(id > 2, h, part) AS k FROM ~doc) ORDER BY id",
    "SELECT length(json_group_array(h)) FROM ~doc",
    "SELECT json_array(json(h)) FROM ~doc ORDER BY id",
    "SELECT h AS list FROM ~doc WHERE json_array(list) = '[[2]]'",
    "SELECT json_array(x) AS list FROM pick, ~doc WHERE id = x AND json_array(list) = '[[2]]'",
    "SELECT json_array(id) AS list FROM ~doc WHERE json_array(list) = '[[2]]'",
]


@scenario(start=False)
def a_remote_generated_column_is_nested(ctx):
    d = Compared(ctx, PICK + "CREATE TABLE copy(j);", DOC + ROWS +
                 "CREATE VIEW lists AS SELECT id, json_array(id) AS made, part FROM doc;"
                 "CREATE VIEW again AS SELECT * FROM lists;")
    for sql in READS:
        d.check(sql)
    for view in "~lists", "~again", "(SELECT * FROM ~lists WHERE id > 1)", \
            "(SELECT made, d.* FROM ~doc d JOIN ~lists USING (id))":
        d.check("SELECT json_array(made, part) FROM pick JOIN %s ON id = x ORDER BY x" % view)
    d.run("INSERT INTO copy SELECT json_array(h) FROM ~doc WHERE id = 2")
    assert d.run("SELECT j FROM copy")["rows"] == [["[[2]]"]]


@scenario(start=False)
def a_group_nests_generated_and_assigned_columns(ctx):
    g, model = Group(ctx), sqlite3.connect(":memory:")
    g.ok(DOC + "ALTER TABLE doc PARTITION BY (id);" + ROWS + PICK)
    model.executescript(DOC + ROWS + PICK)
    update = "UPDATE doc SET v = %s WHERE id IN (SELECT x FROM pick) RETURNING json_array(%s)"
    far = "(SELECT json_group_array(x) FROM pick)"
    for sql in READS + [update % pair for pair in [
            ("json_array(id)", "v, h"), ("h", "v"), ("(SELECT h FROM doc d WHERE d.id = doc.id)", "v"),
            (far, "json(v), id"), ("(SELECT max(x) FROM pick)", "v")]]:
        sql = sql.replace("~", "")
        assert sorted(g.ok(sql)["rows"]) == sorted(map(list, model.execute(sql))), sql
    for value in far, "(SELECT h FROM doc d WHERE d.id = doc.id + 1)":
        assert "json()" in g.query(update % (value, "coalesce(v, 0)")).must_fail(403, "FORBIDDEN")["message"]


@scenario(start=False)
def a_group_nests_written_values_or_refuses(ctx):
    g, model = Group(ctx), sqlite3.connect(":memory:")
    schema = """CREATE TABLE t(k INTEGER PRIMARY KEY, j, seen); CREATE TABLE gen(k INTEGER PRIMARY KEY, j,
                kept AS (json_array(j)) STORED); CREATE VIEW list AS SELECT json_group_array(x) AS l FROM pick;"""
    trigger = "CREATE TRIGGER on_{0} AFTER {0} {1} ON t BEGIN UPDATE t SET seen = json_array({2}) WHERE k = NEW.k; END;"
    triggers = trigger.format("INSERT", "", "NEW.j") + trigger.format("UPDATE", "OF j", "NEW.j")
    g.ok(PICK + schema + "ALTER TABLE t PARTITION BY (k); ALTER TABLE gen PARTITION BY (k);" + triggers)
    model.executescript(PICK + schema + triggers)

    def run(sql, *params):
        assert g.ok(sql, list(params) or None).get("rows", []) == list(map(list, model.execute(sql, params))), sql
        for read in "SELECT j, seen FROM t ORDER BY 1, 2", "SELECT j, kept FROM gen ORDER BY 1, 2":
            assert g.ok(read)["rows"] == list(map(list, model.execute(read))), sql
    for table in "t", "gen":
        run("INSERT INTO %s(k, j) VALUES (1 + 0, json('[1]')) RETURNING json_array(j)" % table)
        for value in '{"a":[2]}', '{"a":"[3]"}':
            run("INSERT INTO %s(j) VALUES (json_extract(?, '$.a'))" % table, value)
        run("INSERT INTO %s(k, j) VALUES (-1, 'json -> text'), (-2, '[4]' ->> '$'), (-3, 5)" % table)
    run("INSERT INTO t(k, j) VALUES (-4, json('[6]')), (-5, json('[7]')), (-6, json('[8]'))")
    far = "(SELECT json_group_array(x) FROM pick)"
    for sql in ("INSERT INTO t(k, j) VALUES (0 - 7, %s)" % far, "UPDATE t SET j = " + far,
                "UPDATE gen SET j = " + far, "INSERT INTO gen(j) VALUES (json('[1]')), (json('[2]'))",
                "INSERT INTO gen(j) SELECT l FROM list",
                "INSERT INTO gen(j) SELECT value FROM json_each('[[1], [2]]')"):
        assert "json()" in g.query(sql).must_fail(403, "FORBIDDEN")["message"], sql
    run("DROP TRIGGER on_UPDATE")
    run("DROP TRIGGER on_INSERT")
    run(trigger.format("UPDATE", "OF j", "json(NEW.j)"))
    run("UPDATE t SET j = " + far)
