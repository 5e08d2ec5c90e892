"""A read runs in several passes, which must agree on its random values and on the time. ~ marks a remote table."""
from typing import Any

from support.federated_reference import NUMBERS, Compared
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream

TICKET = "CREATE TABLE ticket(id INTEGER PRIMARY KEY, prize INT);"
PRIZE = "CREATE TABLE prize(id INTEGER PRIMARY KEY, ends REAL); CREATE INDEX by_end ON prize(ends);"
TICKETS = NUMBERS % 2000 + "INSERT INTO ticket SELECT i, iif(i % 2, i, NULL) FROM n;"
PRIZES = NUMBERS % 2000 + "INSERT INTO prize SELECT i, i FROM n;"
SAMPLE = ("SELECT count(p.id) FROM (SELECT id FROM ticket ORDER BY random() LIMIT 5) t "
          "LEFT JOIN ~prize p ON p.id BETWEEN t.id AND t.id")


@scenario(start=False)
def a_join_looks_up_the_rows_that_it_has_drawn_first(ctx: Any) -> None:
    d = Compared(ctx, TICKET + TICKETS, PRIZE + PRIZES)
    d.check("SELECT count(*) FROM ticket JOIN ~prize USING (id)")  # fetches the schema
    d.check(SAMPLE, rows=5, requests=2)
    d.check("SELECT count(p.id) FROM ticket t LEFT JOIN ~prize p ON p.ends > julianday('now') + t.id "
            "WHERE t.id < 5 AND (SELECT count(*) FROM ticket a, ticket b WHERE a.id < 100)", requests=2)

    # Half of the tickets need a lookup. Drawing again after a miss would reject most of those.
    draw = ("SELECT count(p.id) FROM (SELECT prize FROM ticket WHERE id <= 200 ORDER BY random() LIMIT 1) t "
            "LEFT JOIN ~prize p ON p.id = t.prize")
    assert 20 < sum(d.run(draw)["rows"][0][0] for _ in range(120)) < 100  # Chance fails this once in 10^13.


@scenario(start=False)
def so_does_a_join_in_a_group(ctx: Any) -> None:
    g = Group(ctx)
    g.ok(TICKET + PRIZE + "ALTER TABLE ticket PARTITION BY (id); ALTER TABLE prize PARTITION BY (id)")
    g.ok(TICKETS)
    g.ok(PRIZES)
    response = g.ok(SAMPLE.replace("~", ""))
    assert response["rows"] == [[5]]
    assert response["remote"][0]["requests"] <= 6, response["remote"]

    # Each statement of a transaction gets its own values, and COMMIT accepts them.
    stream = open_stream(g[1]).run("BEGIN", "CREATE TABLE drawn(value UNIQUE)")
    for _ in range(2):
        stream.run("INSERT INTO drawn SELECT random() FROM ticket t JOIN prize p ON p.id = t.prize + 1")
    stream.run("COMMIT")
    assert g.ok("SELECT count(*) FROM drawn")["rows"] == [[2000]]


@scenario(start=False)
def a_write_draws_once_from_many_rows(ctx: Any) -> None:
    """A tape records 131,072 values of random(). Here the sample comes from later ones."""
    d = Compared(ctx, TICKET + TICKETS + "CREATE TABLE winner(id);", PRIZE + PRIZES)
    d.check("SELECT count(*) FROM ticket JOIN ~prize USING (id)")  # fetches the schema
    response = d.run("INSERT INTO winner SELECT p.id FROM (SELECT b.id FROM ticket a CROSS JOIN ticket b "
                     "WHERE a.id <= 67 ORDER BY -a.id, random() LIMIT 5) t LEFT JOIN ~prize p ON p.id = t.id")
    assert response["rows_affected"] == 5
    assert response["remote"][0]["rows"] <= 10, response["remote"]


PEOPLE = ("CREATE TABLE a(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, code TEXT, v INT);"
          "CREATE INDEX by_name ON a(name); CREATE INDEX by_code ON a(code);")
OUTER = "CREATE TABLE p(id INTEGER PRIMARY KEY, x);" + NUMBERS % 30 + "INSERT INTO p(id) SELECT i FROM n;"
FILL = NUMBERS % 3000 + "INSERT INTO a SELECT i, 'n' || i, i, i FROM n;"


def check_random_lookups(run: Any) -> None:
    for count in 30, 3000:
        any_id = "(abs(random() %% %d) + 1)" % count
        for on in ["a.id = {0}", "{0} = a.rowid", "a.id IS {0} || ''", "a.name = 'N' || {0}", "a.code = {0}",
                   "a.id IN ({0}, -1)", "a.v = {0}", "a.v > 0 AND a.id = p.id * 0 + {0} AND a.code <> 'x'",
                   "a.id = abs(random() % (SELECT max(id) FROM p)) + 1",
                   "a.id = (SELECT q.id FROM p q WHERE q.id <> p.id ORDER BY random() LIMIT 1)"]:
            for sql in ["SELECT a.id FROM p CROSS JOIN ~a a ON %s", "SELECT a.id FROM p LEFT JOIN ~a a ON %s",
                        "SELECT (SELECT a.id FROM ~a a WHERE %s AND p.id) FROM p",
                        "UPDATE p SET x = (SELECT a.id FROM ~a a WHERE %s AND p.id) RETURNING x"]:
                ids = [row[0] for row in run(sql % on.format(any_id))["rows"]]
                assert len(ids) == 30 and None not in ids and len(set(ids)) > 3, (sql, on, ids)
    assert len(run("SELECT id FROM ~a WHERE id = abs(random() % 3000) + 1")["rows"]) == 1
    assert run("SELECT count(b.v), count(DISTINCT p.id) FROM p CROSS JOIN ~a a ON a.code = abs(random() % 30) + 1 "
               "CROSS JOIN ~a b ON b.code = a.code")["rows"] == [[30, 30]]

    # An index is searched for one bound. Without an index, each row gets its own.
    for bound in "> 2900 + random() % 50", "BETWEEN 2900 + random() % 50 AND 3000":
        assert run("SELECT min(n) FROM (SELECT (SELECT count(*) = 3001 - min(id) FROM ~a a "
                   "WHERE a.id %s AND p.id) AS n FROM p)" % bound)["rows"] == [[1]], bound
    assert 1300 < run("SELECT count(*) FROM (SELECT 1 UNION ALL SELECT v FROM ~a "
                      "WHERE v > abs(random() % 2) * 3000)")["rows"][0][0] < 1700


@scenario(start=False)
def a_random_lookup_in_a_remote_table_finds_its_row(ctx: Any) -> None:
    check_random_lookups(Compared(ctx, OUTER, PEOPLE + FILL).run)


@scenario(start=False)
def a_random_lookup_in_a_group_finds_its_row(ctx: Any) -> None:
    g = Group(ctx)
    g.ok(PEOPLE + "ALTER TABLE a PARTITION BY (id);" + FILL + OUTER)
    check_random_lookups(lambda sql: g.ok(sql.replace("~", "")))


CODES = "CREATE TABLE a(id INTEGER PRIMARY KEY, code TEXT); CREATE INDEX by_code ON a(code);"
FILL_CODES = "INSERT INTO a VALUES (1, '7'), (2, '07'), (3, 'x'), (4, 'X');"
SEVEN = "CREATE TABLE p(n INT, b, name TEXT COLLATE NOCASE); INSERT INTO p VALUES (7, 7, 'x');"
JOIN = "SELECT a.id FROM p CROSS JOIN ~a a ON "
DRAWN = "p.n + 0 * random()"


def check_comparisons(run: Any) -> None:
    """Lookups of the same shape share a scan."""
    equal, listed = "a.code = " + DRAWN, "a.code IN (%s, -1)" % DRAWN
    for conditions, ids in [([equal, "a.code = p.n"], [1, 1, 2]), ([equal, "a.code = p.b"], [1]),
                            (["a.code > " + DRAWN, "a.code > p.n - 1", "a.code > p.n"], [1, 3, 3, 3, 4, 4, 4]),
                            ([listed, "a.code IN (SELECT n FROM p)"], [1, 1, 2]),
                            ([listed, "p.name = a.code OR p.name = a.code"], [1, 3, 4]),
                            (["a.code = CAST(%s AS INT)" % DRAWN], [1, 2]),
                            (["a.code = (SELECT q.b FROM p q WHERE p.n ORDER BY random())"], [])]:
        sql = " UNION ALL ".join(JOIN + condition for condition in conditions)
        assert sorted(row[0] for row in run(sql)["rows"]) == ids, sql


@scenario(start=False)
def a_random_lookup_in_a_remote_table_changes_no_comparison(ctx: Any) -> None:
    d = Compared(ctx, SEVEN + "CREATE TABLE early(id);", CODES + FILL_CODES)
    check_comparisons(d.run)
    d.run("INSERT INTO early {0} a.code = {1}; CREATE TABLE late(id); INSERT INTO late {0} a.code = p.n"
          .format(JOIN, DRAWN))
    assert d.run("SELECT id FROM late ORDER BY id")["rows"] == [[1], [2]]


@scenario(start=False)
def a_random_lookup_in_a_group_changes_no_comparison(ctx: Any) -> None:
    g = Group(ctx)
    g.ok(CODES + "ALTER TABLE a PARTITION BY (id);" + FILL_CODES + SEVEN)
    check_comparisons(lambda sql: g.ok(sql.replace("~", "")))
