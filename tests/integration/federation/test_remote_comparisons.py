"""Remote values compare as they would in one database. ~ marks a remote table."""
import os
from typing import Any

from support.federated_reference import NUMBERS, Compared
from support.federation import address, two
from support.group import Group
from support.harness import build_preloaded, scenario
from support.hrana import fails, open_stream

LOCAL = """
CREATE TABLE guest(id INTEGER PRIMARY KEY, name TEXT, mail TEXT COLLATE NOCASE, padded TEXT COLLATE RTRIM);
INSERT INTO guest VALUES (1, 'bob', 'BOB', 'cy  '), (2, 'Ann', 'ann', 'Ann '), (3, 'x', 'y', 'z');
"""
REMOTE = """
CREATE TABLE login(team TEXT, name TEXT COLLATE NOCASE, mail TEXT, level);
INSERT INTO login VALUES ('a', 'Bob', 'Bob', 1.0), ('a', 'bob', 'bob', 1), ('b', 'ANN', 'ANN', '05'),
    ('b', 'Ann', 'cy', 5);
"""


@scenario(start=False)
def distinct_keeps_the_rows_that_a_condition_tells_apart(ctx: Any) -> None:
    many = "CREATE TABLE many(x INT);" + NUMBERS % 2500 + "INSERT INTO many SELECT i FROM n;"
    d = Compared(ctx, LOCAL + many, REMOTE)
    d.check("SELECT DISTINCT l.team FROM ~login l CROSS JOIN guest g ON g.name = l.name")
    d.check("SELECT DISTINCT l.name FROM ~login l CROSS JOIN guest g ON g.name = l.name")
    d.check("SELECT DISTINCT team FROM ~login WHERE level || '' IN (SELECT id || '' FROM guest)")
    d.check("SELECT DISTINCT l.team FROM many CROSS JOIN ~login l ON l.rowid = many.x")
    d.check("SELECT DISTINCT team FROM ~login, guest")


@scenario(start=False)
def alternatives_compare_by_their_left_sides(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE)
    join = "SELECT g.id, l.mail FROM guest g LEFT JOIN ~login l ON "
    for condition in ("g.mail = l.mail OR g.name = l.mail", "g.padded = l.mail OR l.mail = 'bob'",
                      "g.padded = l.name OR g.name = l.name"):
        d.check(join + condition)
        d.check(join + condition + " WHERE (g.id, 0) NOT IN (SELECT 0, 1)")
    d.check(join.replace("LEFT", "FULL") + "g.mail = l.mail OR l.mail = 'cy'")


@scenario(start=False)
def alternatives_in_a_group_do_too(ctx: Any) -> None:
    g = Group(ctx)
    g.ok("CREATE TABLE guest(id INTEGER PRIMARY KEY, mail TEXT COLLATE NOCASE); ALTER TABLE guest PARTITION BY (id);"
         "CREATE TABLE login(id INTEGER PRIMARY KEY, mail TEXT); ALTER TABLE login PARTITION BY (id)")
    g.ok("INSERT INTO guest VALUES (1, 'BOB'), (2, 'ann'), (3, 'y')")
    g.ok("INSERT INTO login VALUES (1, 'Bob'), (2, 'bob'), (3, 'ANN')")
    assert g.query("SELECT g.id, l.id FROM guest g LEFT JOIN login l ON g.mail = l.mail OR l.mail = 'cy' "
                   "ORDER BY 1, 2").rows == [[1, 1], [1, 2], [2, 3], [3, None]]


@scenario(start=False)
def a_literal_beside_a_star_has_no_collation(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE)
    d.check("SELECT count(*) FROM (SELECT *, 'bob' FROM ~login WHERE mail = 'cy' GROUP BY team "
            "UNION SELECT 'b', 'Ann', 'cy', 5, mail FROM guest)")


@scenario(start=False)
def hidden_columns_are_arguments(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE + """
        CREATE VIRTUAL TABLE doc USING fts5(title, body); INSERT INTO doc VALUES ('bob', 'ann'), ('ann', 'bob bob');
        CREATE VIRTUAL TABLE old USING fts4(title, languageid="language");
        INSERT INTO old(title, language) VALUES ('bob', 0), ('bob x', 1), ('bob y', 2);""")
    d.check("SELECT g.id, f.rank FROM ~doc('bob', 'bm25(9.0, 1.0)') AS f JOIN guest g ON g.id = f.rowid")
    d.check("SELECT g.id, rank FROM guest g JOIN ~doc ON doc MATCH g.name AND rank = 'bm25(9.0, 1.0)'")
    d.check("SELECT g.id, title FROM ~old JOIN guest g ON g.id = docid WHERE old MATCH 'bob' AND language = 1")
    d.check("SELECT g.id, title FROM guest g CROSS JOIN ~old WHERE old MATCH 'bob' AND language = g.id")
    d.check("SELECT g.id, title FROM ~old CROSS JOIN guest g ON language = g.id")
    d.check("SELECT g.id, c.name FROM ~pragma_table_info(iif(g.id = 1, 'login', '')) AS c, guest g")


@scenario(start=False)
def a_view_that_cannot_be_copied_keeps_its_types(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE + """
        CREATE INDEX by_team ON login(team);
        CREATE VIEW hinted AS SELECT name, mail COLLATE RTRIM AS mail, CAST(level AS INT) AS number,
            CAST(level AS TEXT) AS word, level, level + 0 AS sum FROM login INDEXED BY by_team WHERE team > '';""")
    for condition in ("v.name = g.name", "v.mail = g.padded", "v.number = '5'", "v.word = 5",
                      "v.level = CAST(g.id AS TEXT)", "v.sum = CAST(g.id AS TEXT)"):
        d.check("SELECT g.id, v.word, %s FROM guest g, ~hinted v" % condition)


@scenario(start=False)
def collate_keeps_a_column_untyped(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE + "CREATE VIEW levels AS SELECT level COLLATE NOCASE AS level FROM login;")
    d.check("SELECT g.id, v.level = CAST(g.id AS TEXT) FROM guest g, ~levels v")


def with_folded(ctx: Any) -> dict[str, Any]:
    """An extension with the collation FOLDED."""
    library = os.path.join(ctx.directory, "other_nocase.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "..", "query", "other_nocase.c"), library)
    return {"sql": {"extensions": [library]}}


FOLDED = """
CREATE TABLE person(id INTEGER PRIMARY KEY, name TEXT COLLATE FOLDED); CREATE VIEW people AS SELECT * FROM person;
INSERT INTO person VALUES (1, 'É1'), (2, 'é1'), (3, 'a'), (4, 'B');
"""
WANTED = "CREATE TABLE wanted(name TEXT); INSERT INTO wanted VALUES ('é1'), ('a');"


@scenario(start=False)
def a_column_keeps_the_collation_of_an_extension(ctx: Any) -> None:
    settings = with_folded(ctx)
    near, far = two(ctx, b_settings=settings, **settings)
    far.ok(FOLDED)
    near.ok(WANTED + "CREATE TABLE many AS SELECT 'é' || value AS name FROM generate_series(1, 600)")
    for source in "~person", "~people", "(SELECT max(id) AS id, name FROM ~person GROUP BY id)":
        for local, rows in ("wanted", [[1], [2], [3]]), ("many", [[1], [2]]):
            sql = "SELECT p.id FROM %s w CROSS JOIN %s p ON p.name = w.name ORDER BY 1" % (local, source)
            assert near.ok(sql.replace("~", address(far) + "@"))["rows"] == rows, sql


@scenario(start=False)
def a_function_that_an_extension_replaces_runs_locally(ctx: Any) -> None:
    libraries = [os.path.join(ctx.directory, name + ".so") for name in ("other_like", "same_names")]
    for library in libraries:
        source = os.path.basename(library).replace(".so", ".c")
        build_preloaded(os.path.join(os.path.dirname(__file__), "..", "query", source), library)
    near, far = two(ctx, sql={"extensions": libraries})
    far.ok("CREATE TABLE word(w TEXT); INSERT INTO word VALUES ('É')")
    near.ok("CREATE TABLE one(n); INSERT INTO one VALUES (1)")
    assert near.query("SELECT md5('É')").value != far.query("SELECT md5('É')").value
    for where in "md5(w) = md5('É') AND md5(w) = ?1", "w LIKE 'é' AND ?1 NOTNULL", "w || '' LIKE 'é' AND ?1 NOTNULL":
        sql = "SELECT w FROM one, %s@word WHERE %s" % (address(far), where)
        assert near.ok(sql, [near.query("SELECT md5('É')").value])["rows"] == [["É"]], where


@scenario(start=False)
def a_missing_collation_fails_only_where_it_decides(ctx: Any) -> None:
    near, far = two(ctx, b_settings=with_folded(ctx))
    far.ok(FOLDED)
    near.ok(WANTED)
    for table in "person", "people":
        join = "SELECT p.name FROM wanted w CROSS JOIN %s@%s p ON " % (address(far), table)
        assert near.ok(join + "p.id = length(w.name) ORDER BY p.id")["rows"] == [["É1"], ["é1"]]
        assert near.ok(join + "p.name = w.name AND w.name = 'a'")["rows"] == [["a"]]
        assert near.ok(join + "p.name COLLATE BINARY = w.name ORDER BY p.id")["rows"] == [["é1"], ["a"]]
        for sql in join + "p.name = w.name", "INSERT INTO wanted " + join + "p.name = w.name":
            assert "FOLDED" in near.query(sql).must_fail(400, "SQL_ERROR")["message"]

    # Only the statement itself sees the transaction's rows, and it sorts after its last scan.
    stream = open_stream(near).run("BEGIN", "CREATE TABLE copy(name)", "INSERT INTO copy VALUES ('x')")
    with fails("SQL_ERROR", "FOLDED"):
        stream.run("INSERT INTO copy SELECT p.name FROM copy, %s@person p ORDER BY p.name, copy.name" % address(far))
    assert near.ok("SELECT name FROM sqlite_schema WHERE name = 'copy'")["rows"] == []
    near.query("SELECT 'a' = 'b' COLLATE FOLDED").must_fail(400, "SQL_ERROR")


@scenario(start=False)
def a_missing_collation_is_removed_after_a_write_to_an_rtree(ctx: Any) -> None:
    near, far = two(ctx, b_settings=with_folded(ctx))
    far.ok(FOLDED)
    near.ok(WANTED + "CREATE VIRTUAL TABLE box USING rtree(id, low, high)")
    copy = "REPLACE INTO box SELECT id, 0, 1 FROM wanted w JOIN %s@person ON id = length(w.name)" % address(far)
    assert near.ok(copy)["rows_affected"] == 2
    for begin in "BEGIN", "BEGIN IMMEDIATE":
        stream = open_stream(near).run(begin, copy, copy)
        assert stream.rows("SELECT changes() FROM box LIMIT 1") == [(2,)]
        with fails("SQLITE_ERROR", "FOLDED"):
            stream.run("CREATE TABLE folded(name COLLATE FOLDED)")
        stream.run("COMMIT")
    near.query("CREATE TABLE folded(name COLLATE FOLDED)").must_fail(400, "SQL_ERROR")


@scenario(start=False)
def a_recursion_ends_on_rows_that_are_not_fetched_yet(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE)
    for condition in "rowid < x - 3", "x > 3 AND team = 'a' AND mail <> (SELECT min(name) FROM guest)":
        d.check("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c "
                "WHERE NOT EXISTS (SELECT 1 FROM ~login WHERE %s)) SELECT count(*) FROM c, guest" % condition)


@scenario(start=False)
def row_values_keep_their_collations(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE + "CREATE TABLE part(code INT, size INT); INSERT INTO part VALUES ('BOB', 1);")
    d.check("SELECT id, (name, 'a') = (SELECT mail COLLATE NOCASE, team FROM ~login WHERE rowid = 1) FROM guest")
    d.check("SELECT id, (SELECT *, lower(code) FROM ~part) = ('BOB', 1, mail) FROM guest")
    d.check("SELECT id, (name, 1) IS DISTINCT FROM (SELECT code COLLATE NOCASE, 1 FROM ~part LIMIT 1) FROM guest")
    d.check("SELECT size FROM ~part WHERE (code, size) IN (SELECT name COLLATE NOCASE, id FROM guest)")
    d.check("SELECT id, (name, 2) = (SELECT min(mail) COLLATE NOCASE, count(DISTINCT team) FROM ~login) FROM guest")


@scenario(start=False)
def an_outer_name_means_the_first_column_that_has_it(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE)
    for columns in "(mail), name AS mail", "mail COLLATE RTRIM, *":
        d.check("SELECT (SELECT count(*) FROM ~login l WHERE g.mail = l.mail) FROM (SELECT %s FROM guest) g" % columns)


@scenario(start=False)
def a_table_from_a_hinted_view_keeps_its_reals(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE + """
        CREATE INDEX by_team ON login(team);
        CREATE VIEW hinted AS SELECT CAST(level AS REAL) AS r, CAST(level AS INT) AS i
            FROM login INDEXED BY by_team WHERE team > '';""")
    d.check("CREATE TABLE copy AS SELECT * FROM ~hinted")
    d.check("SELECT r / 2, i / 2 FROM copy")


@scenario(start=False)
def a_list_may_have_more_blobs_than_a_statement_has_parameters(ctx: Any) -> None:
    d = Compared(ctx, "CREATE TABLE many(x INT);" + NUMBERS % 33000 + "INSERT INTO many SELECT i FROM n;",
                 "CREATE TABLE item(id INTEGER PRIMARY KEY, a BLOB, b BLOB);"
                 "INSERT INTO item VALUES (1, x'31', x'32'), (1000000, x'37', x'78');")
    blobs = "IN (SELECT CAST(x AS BLOB) FROM many WHERE x <= %d)"
    d.check("SELECT id FROM ~item WHERE a " + blobs % 33000)
    d.check("SELECT id FROM ~item WHERE a %s AND b %s" % (blobs % 17000, blobs % 17000))


@scenario(start=False)
def inner_names_hide_outer_columns(ctx: Any) -> None:
    d = Compared(ctx, LOCAL + "ALTER TABLE guest ADD key DEFAULT 0;", REMOTE)
    for subquery in ("SELECT count(*) FROM (SELECT level + 1 'id' FROM ~login) WHERE id > g.id",
                     "SELECT l.team 'padded' FROM ~login l WHERE l.name = g.name AND padded = 'a'",
                     'SELECT count(*) FROM (SELECT level + 1 key FROM ~login) WHERE "key" > g.id',
                     "SELECT count(*) FROM ~login NATURAL JOIN (SELECT g.name)",
                     "SELECT count(*) FROM ~login NATURAL JOIN (SELECT DISTINCT 1, (g.name) COLLATE BINARY)",
                     "SELECT count(*) FROM ~login l WHERE l.name IN (SELECT name FROM (SELECT g.name UNION SELECT 1))"):
        d.check("SELECT g.id, (%s) AS found FROM guest g" % subquery)
    d.check("SELECT (WITH c(n) AS (SELECT g.name) SELECT count(*) FROM c, ~login WHERE name = n) AS found FROM guest g")


@scenario(start=False)
def a_compound_is_sorted_by_the_column_that_its_name_means(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, REMOTE)
    pairs = "FROM ~login a JOIN ~login b ON a.rowid = 5 - b.rowid UNION ALL SELECT"
    for compound in ("SELECT a.mail, b.mail %s name, mail FROM guest" % pairs,
                     "SELECT a.mail, b.mail AS mail %s mail, name FROM guest" % pairs,
                     "SELECT a.mail, b.team %s * FROM (SELECT name, mail FROM guest)" % pairs,
                     "SELECT a.mail, b.* %s 1, 2, 3, name, id FROM guest" % pairs,
                     "SELECT mail, level AS mail FROM ~login GROUP BY rowid UNION ALL SELECT name, id + 1 FROM guest"):
        d.check(compound + " ORDER BY mail, 1, 2")
    d.check("SELECT a.mail, b.team %s mail, name FROM guest ORDER BY mail, 2" % pairs)


@scenario(start=False)
def a_pattern_with_a_prefix_finds_blobs_too(ctx: Any) -> None:
    """Whether it does depends on SQLite's build, so a local table is the reference. No filter enters these joins."""
    table = ("CREATE TABLE {0}(id INTEGER PRIMARY KEY, t TEXT, c TEXT COLLATE NOCASE, r REAL);"
             "INSERT INTO {0} SELECT NULL, column1, column1, column1 FROM (VALUES ('ab'), (x'6162'), ('b'), (x'62'));")
    d = Compared(ctx, LOCAL + table.format("here"), table.format("there"))
    for column in "tcr":
        for match in "LIKE 'A%'", "LIKE 'a%' ESCAPE '!'", "GLOB 'a*'":
            for ending in "", " UNION SELECT 0":
                sql = "SELECT x.id FROM (guest CROSS JOIN {} x) WHERE x.%s %s%s ORDER BY 1" % (column, match, ending)
                assert d.run(sql.format("~there"))["rows"] == d.run(sql.format("here"))["rows"], sql


@scenario(start=False)
def a_local_rowid_displaces_no_collation(ctx: Any) -> None:
    d = Compared(ctx, LOCAL, "CREATE TABLE code(t TEXT COLLATE RTRIM); INSERT INTO code VALUES ('1 '), ('2');")
    d.check("SELECT id, (SELECT count(*) FROM ~code WHERE CAST(g.id AS TEXT) = t) AS n FROM guest g")
