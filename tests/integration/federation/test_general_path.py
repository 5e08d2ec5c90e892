"""A statement that is not plain runs on whole copies of its remote tables. ~ marks a remote table."""
from support.federated_reference import NUMBERS, Compared
from support.harness import scenario
from support.hrana import fails, open_stream

ROWS = 40000  # A join that compares each row with each other one would exceed the request's time limit.
COLUMNS = "(id INTEGER PRIMARY KEY, k INT, day TEXT, name TEXT, mail TEXT COLLATE NOCASE, note TEXT);"
FILL = "INSERT INTO %s SELECT i, i, date('2000-01-01', i || ' days'), 'n' || i, 'M' || i, printf('%%100d', i) FROM n;"
GENERAL = " UNION SELECT NULL"


def start(ctx, rows):
    d = Compared(ctx, "CREATE TABLE here" + COLUMNS + NUMBERS % rows + FILL % "here" + "CREATE TABLE copy(n);",
                 "CREATE TABLE there" + COLUMNS + NUMBERS % rows + FILL % "there" +
                 "CREATE INDEX by_day ON there(day); CREATE VIEW sorted AS SELECT * FROM there ORDER BY day DESC;")
    d.run("SELECT 1 FROM here, ~there, ~sorted LIMIT 0")  # fetches the schemas
    return d


@scenario(start=False)
def the_plan_names_the_token(ctx):
    d = start(ctx, 10)
    d.run("CREATE VIEW ranked AS SELECT id, rank() OVER (ORDER BY k) AS place FROM here")
    join = "SELECT t.k FROM here h CROSS JOIN ~there t ON t.id = h.k"
    for sql, token in ((join + GENERAL, "UNION"), (join + " WHERE t.mail > 'a'", ">"),
                       (join + " WHERE t.day < h.k", "<"), (join + " JOIN ranked USING (id)", "ranked"),
                       ("INSERT INTO copy " + join + " ORDER BY 1 COLLATE NOCASE", "COLLATE"),
                       ("SELECT 1 FROM here, ~sorted", '"%ssorted"' % d.prefix), (join, None)):
        strategy = d.run("EXPLAIN FEDERATED " + sql)["rows"][0][3]
        assert strategy.startswith("general, because of %s;" % token if token else "keys"), (sql, strategy)


@scenario(start=False)
def only_the_needed_columns_and_rows_are_fetched(ctx):
    d = start(ctx, 3000)
    join = "SELECT t.k FROM here h %s JOIN ~there t ON t.k = h.k "
    for kind in "", "CROSS", "LEFT":
        assert d.check(join % kind + GENERAL, None, 3001, 2)["remote"][0]["bytes"] < 20 * 3000
        for condition, params in (("t.id <= ?", [9]), ("t.day < ?", ["2000-01-11"]), ("t.name LIKE 'n_'", []),
                                  ("t.mail IN ('m1', ?) OR 0", ["m2"])):
            d.check(join % kind + "AND (%s)" % condition + GENERAL, params, 10, 2)
    d.check("SELECT t.k FROM here h RIGHT JOIN (SELECT * FROM ~there WHERE id < 9) t USING (id)", None, 20)
    d.check("SELECT s.k FROM here JOIN ~sorted s USING (id) WHERE s.name = ?", ["n7"], 1, 1)


@scenario(start=False)
def joins_and_subqueries_search_the_copy(ctx):
    d = start(ctx, ROWS)
    d.reference.execute("CREATE INDEX by_k ON there(k)")
    codes = "CREATE TABLE code(zip TEXT PRIMARY KEY);" + NUMBERS % ROWS + "INSERT INTO code SELECT 100000 + i FROM n"
    d.far.ok(codes)
    d.reference.executescript(codes)
    for sql in ("SELECT count(*) FROM here h CROSS JOIN ~there t ON t.name = h.name",
                "SELECT count(*) FROM here h LEFT JOIN ~there t ON t.mail = lower(h.mail)",
                "SELECT count(*) FROM here h FULL JOIN ~there t ON t.id = h.id + 5",
                "SELECT count(*) FROM here h CROSS JOIN ~there t ON t.id IN (h.id, h.k + 1)",
                "SELECT count(*) FROM here h CROSS JOIN ~there t ON t.id = h.id OR t.k = h.k + 1",
                "SELECT count(*) FROM here h CROSS JOIN ~there t ON t.day BETWEEN h.day AND date(h.day, '+1 day')",
                "SELECT count(*) FROM here h CROSS JOIN ~there t ON t.day = h.day OR t.day = h.name",
                "SELECT count(*) FROM here CROSS JOIN ~code ON zip BETWEEN (100000 + k) || '' AND (100002 + k) || ''",
                "SELECT count(*) FROM here CROSS JOIN ~code ON zip = k + 0.5",
                "SELECT count(*) FROM here h LEFT JOIN ~sorted s ON s.id = h.id",
                "SELECT sum((SELECT k FROM ~there WHERE day < h.day ORDER BY day DESC LIMIT 1)) FROM here h",
                "SELECT count(*) FROM here h WHERE EXISTS (SELECT 1 FROM ~there t WHERE t.k = h.k + 9)",
                "WITH RECURSIVE c(i) AS (SELECT min(id) FROM here UNION ALL SELECT k + 1 FROM c JOIN ~there ON id = i) "
                "SELECT count(*) FROM c"):
        d.check(sql + GENERAL, requests=8)


@scenario(start=False)
def writes_and_transactions_take_it_too(ctx):
    d = start(ctx, 3000)
    select = "SELECT t.k FROM copy c CROSS JOIN ~there t ON t.id = c.n + 1 AND t.k > 0" + GENERAL
    d.check("INSERT INTO copy VALUES (1), (5)")
    d.check("INSERT INTO copy " + select, None, 3001, 2)
    for begin in "BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT":
        steps = ("INSERT INTO copy VALUES (100), (200)", "INSERT INTO copy " + select)
        stream = open_stream(d.near).run(begin, *(sql.replace("~", d.prefix) for sql in steps))
        d.reference.executescript(";".join(steps).replace("~", ""))
        assert stream.rows(select.replace("~", d.prefix)) == list(d.reference.execute(select.replace("~", "")))
        stream.run("COMMIT")
        d.check("SELECT n FROM copy")


@scenario(start=False)
def a_full_text_search_is_still_sent(ctx):
    docs = "CREATE VIRTUAL TABLE %s USING fts5(body); INSERT INTO %s VALUES ('%s bear'), ('ant'), ('bear bear');"
    d = Compared(ctx, docs % ("note", "note", "a") + "CREATE TABLE word(w); INSERT INTO word VALUES ('ant'), ('bear');",
                 docs % ("doc", "doc", "the big"))
    found = "SELECT highlight({0}, 0, '[', ']') AS t, bm25({0}) AS r FROM {1}{0} WHERE {0} MATCH 'bear'"
    d.check(found.format("doc", "~") + " UNION ALL " + found.format("note", "") + " ORDER BY r, t", rows=2)
    d.check("SELECT t, rank() OVER (ORDER BY w) FROM word, (%s)" % found.format("doc", "~"), rows=2)
    d.check("SELECT w || body FROM word JOIN ~doc ON doc MATCH w" + GENERAL, rows=3)
    d.check("SELECT w || body FROM word, ~doc('ant') AS d" + GENERAL, rows=1)


@scenario(start=False)
def a_remote_rowid_displaces_no_collation(ctx):
    d = start(ctx, 1)
    d.check("INSERT INTO here(mail) VALUES ('m1')")
    for sql in ("SELECT %s FROM ~there t UNION SELECT mail FROM here",
                "SELECT max(%s, h.mail, 'm') FROM ~there t, here h"):
        refusal = d.near.query(sql.replace("~", d.prefix) % "t.id").must_fail(400, "SQL_ERROR")
        assert "COLLATE" in refusal["message"]
        for key in "t.id COLLATE NOCASE", "t.rowid", "t.k":
            d.check(sql % (key + (" AS id" if "UNION" in sql else "")))

    # A COLLATE decides a comparison from either side, unless it has become the collation of a subquery's column.
    d.check("INSERT INTO here(name) VALUES ('1 ')")
    compared = "SELECT h.id FROM ~there t, (SELECT id, name, name COLLATE RTRIM AS padded FROM here) h WHERE "
    assert d.check(compared + "CAST(t.id AS TEXT) = h.name COLLATE RTRIM")["rows"] == [[3]]
    d.near.query(compared.replace("~", d.prefix) + "CAST(t.id AS TEXT) = h.padded").must_fail(400, "SQL_ERROR")

    # Each element of a row value has its own collation.
    for rows in ("(CAST(t.id AS TEXT), 'a') = (h.padded, 'A' COLLATE NOCASE)",
                 "(CAST(t.id AS TEXT), t.k) = (h.padded, 1)"):
        assert "COLLATE" in d.near.query(compared.replace("~", d.prefix) + rows).must_fail(400, "SQL_ERROR")["message"]
    assert d.check(compared + "(t.id, t.k) = (h.padded, 1)")["rows"] == [[3]]


@scenario(start=False)
def uncommitted_and_temporary_objects_are_checked_too(ctx):
    d = start(ctx, 3000)
    d.run("DELETE FROM here WHERE id > 20")
    lookup = "INSERT INTO copy SELECT t.k FROM v CROSS JOIN %sthere t ON t.id = v.n" % d.prefix
    drawn = "VIEW v AS SELECT abs(random()) % 3000 + 1 AS n FROM here"
    refusal = d.near.query("CREATE %s; %s" % (drawn, lookup)).must_fail(400, "SQL_ERROR")
    assert "AS MATERIALIZED" in refusal["message"]
    for steps in (("BEGIN", "CREATE " + drawn), ("BEGIN CONCURRENT", "CREATE TEMP " + drawn),
                  ("BEGIN IMMEDIATE", "CREATE TABLE v(n)", "CREATE TEMP " + drawn)):
        stream = open_stream(d.near).run(*steps)
        with fails("SQLITE_ERROR", "AS MATERIALIZED"):
            stream.run(lookup)
        stream.run("ROLLBACK")
    with fails("SQLITE_ERROR", "AS MATERIALIZED"):
        open_stream(d.near).run("CREATE TEMP TABLE x AS SELECT t.k FROM here h CROSS JOIN %sthere t "
                                "ON t.id = abs(random()) %% 3000" % d.prefix)

    # A plain statement keeps its lookups there. The others find a collation in an OR, and a numeric bound.
    d.far.ok("UPDATE there SET name = '5' WHERE id = 1")
    table = "CREATE TABLE own(a TEXT COLLATE NOCASE, b TEXT COLLATE NOCASE, due DATE);"
    table += "INSERT INTO own VALUES ('N7', 'N8', '2000-01-01');"
    for on, count, is_plain in (("t.name = lower(a)", 1, True), ("t.name BETWEEN 'n999' AND 'n999' || b", 1, True),
                                ("a = t.name OR b = t.name", 2, False), ("t.name BETWEEN '1' AND due", None, False),
                                ("t.name > +due AND t.name < due", None, False), ("t.name < due", 1, False)):
        select = "SELECT t.id FROM own CROSS JOIN ~there t ON " + on
        d.reference.executescript("UPDATE there SET name = '5' WHERE id = 1;" + table)
        expected = len(d.reference.execute(select.replace("~", "")).fetchall())
        d.reference.execute("DROP TABLE own")
        assert count in (None, expected)
        response = d.run(table + "INSERT INTO copy " + select + "; DROP TABLE own")
        assert response["results"][2]["rows_affected"] == expected, on
        assert not is_plain or response["remote"][0]["rows"] == count, on


@scenario(start=False)
def ordinary_conditions_are_sent(ctx):
    d = start(ctx, 3000)
    for where, params in (("t.mail IN (?, ?)", ["m1", "m2"]), ("t.mail > ?", ["m998"]),
                          ("t.k = ? OR t.mail = ?", [1, "m2"])):
        for sql in ("SELECT t.k FROM ~there t JOIN here h USING (id) WHERE {0}",
                    "SELECT t.k, rank() OVER (ORDER BY h.day) FROM ~there t LEFT JOIN here h USING (id) WHERE {0}",
                    "SELECT k FROM ~there t WHERE {0} UNION SELECT k FROM here WHERE id = 9"):
            d.check(sql.format(where), params, 2, 1)


@scenario(start=False)
def a_source_keeps_the_names_of_its_expressions(ctx):
    d = start(ctx, 3)
    select = "SELECT (SELECT max(k) FROM ~there), k IN (SELECT id FROM ~there WHERE id > ?) FROM here"
    for sql in "SELECT * FROM (%s)", "WITH c AS (%s) SELECT * FROM c UNION SELECT 1, 2":
        d.check(sql % select, [1])


@scenario(start=False)
def a_correlated_subquery_is_sent_beside_a_general_statement(ctx):
    d = Compared(ctx, "CREATE TABLE here(k INT); INSERT INTO here VALUES (1), (2);",
                 "CREATE TABLE doc(k INT, j, tag AS (j -> 'tag')); INSERT INTO doc(k) VALUES (2);")
    response = d.run("SELECT (SELECT count(*) FROM ~doc WHERE doc.k <= here.k) FROM here; SELECT k FROM ~doc" + GENERAL)
    assert [result["rows"] for result in response["results"]] == [[[0], [1]], [[None], [2]]]
