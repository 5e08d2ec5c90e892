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
]


@scenario(start=False)
def a_remote_generated_column_is_nested(ctx):
    d = Compared(ctx, PICK + "CREATE TABLE copy(j);", DOC + ROWS)
    for sql in READS:
        d.check(sql)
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
