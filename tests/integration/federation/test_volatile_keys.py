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
def a_join_finds_the_rows_that_it_has_drawn_first(ctx: Any) -> None:
    d = Compared(ctx, TICKET + TICKETS, PRIZE + PRIZES)
    d.check("SELECT count(*) FROM ticket JOIN ~prize USING (id)")  # fetches the schema
    d.check(SAMPLE)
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


PEOPLE = ("CREATE TABLE a(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, code TEXT, v INT);"
          "CREATE INDEX by_name ON a(name); CREATE INDEX by_code ON a(code);")
OUTER = "CREATE TABLE p(id INTEGER PRIMARY KEY, x);" + NUMBERS % 30 + "INSERT INTO p(id) SELECT i FROM n;"
FILL = NUMBERS % 3000 + "INSERT INTO a SELECT i, 'n' || i, i, i FROM n;"


def check_random_lookups(c: Any, prefix: str) -> None:
    def refuse(sql: str) -> None:
        assert "AS MATERIALIZED" in c.query(sql.replace("~", prefix)).must_fail(400, "SQL_ERROR")["message"], sql

    any_id = "(abs(random() % 3000) + 1)"
    for on in ["a.id = {0}", "{0} = a.rowid", "a.id IS {0} || ''", "a.name = 'N' || {0}", "a.code = CAST({0} AS INT)",
               "a.id IN ({0}, -1)", "a.v > 0 AND a.id = p.id * 0 + {0} AND a.code <> 'x'", "a.id BETWEEN {0} AND 3000",
               "a.id = (SELECT q.id FROM p q WHERE q.id <> p.id ORDER BY random() LIMIT 1)"]:
        for sql in ["SELECT a.id FROM p CROSS JOIN ~a a ON %s", "SELECT a.id FROM p LEFT JOIN ~a a ON %s",
                    "SELECT (SELECT a.id FROM ~a a WHERE %s AND p.id) FROM p",
                    "UPDATE p SET x = (SELECT a.id FROM ~a a WHERE %s AND p.id) RETURNING x"]:
            refuse(sql % on.format(any_id))
    refuse("CREATE TABLE t(i); INSERT INTO t VALUES (1); "
           "INSERT INTO t SELECT x.id FROM t JOIN ~a x ON x.id = abs(random()) % 3000 + i - i")

    drawn = "WITH drawn AS MATERIALIZED (SELECT id AS owner, %s AS k FROM p) " % any_id
    for sql in ["SELECT a.id FROM drawn JOIN ~a a ON a.id = k", "SELECT a.id FROM drawn JOIN ~a a ON a.name = 'N' || k",
                "UPDATE p SET x = (SELECT a.id FROM drawn JOIN ~a a ON a.v = k WHERE owner = p.id) RETURNING x"]:
        ids = [row[0] for row in c.ok(drawn + sql.replace("~", prefix))["rows"]]
        assert len(ids) == 30 and None not in ids and len(set(ids)) > 3, (sql, ids)


@scenario(start=False)
def a_random_lookup_in_a_remote_table_must_draw_first(ctx: Any) -> None:
    d = Compared(ctx, OUTER, PEOPLE + FILL)
    check_random_lookups(d.near, d.prefix)


@scenario(start=False)
def a_random_lookup_in_a_group_must_draw_first(ctx: Any) -> None:
    g = Group(ctx)
    g.ok(PEOPLE + "ALTER TABLE a PARTITION BY (id);" + FILL + OUTER)
    check_random_lookups(g, "")
