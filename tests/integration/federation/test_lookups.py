"""Joins by ranges, lists and computed keys fetch only the rows that they need. ~ marks a remote table."""
import itertools

from support.federated_reference import NUMBERS, Compared
from support.harness import scenario

COLUMNS = "(id INTEGER PRIMARY KEY, at INT, day TEXT, mail TEXT);"
REMOTE = ("CREATE TABLE event" + COLUMNS + NUMBERS % 10000 +
          "INSERT INTO event SELECT i, 10 * i, date('2000-01-01', i || ' days'), 'm' || i FROM n;"
          "CREATE INDEX event_at ON event(at); CREATE INDEX event_day ON event(day);"
          "CREATE VIEW events AS SELECT * FROM event;"
          "CREATE TABLE sparse" + COLUMNS + "INSERT INTO sparse(id, at) VALUES (1, 10), (5000000, 80);"
          "CREATE TABLE code(t TEXT); INSERT INTO code VALUES ('5'), ('2000-02-01'), ('x');")
LOCAL = ("CREATE TABLE shift" + COLUMNS + NUMBERS % 100 +
         "INSERT INTO shift SELECT i, 70 * i, date('2000-01-01', (9 * i) || ' days'), 'M' || i FROM n;"
         "CREATE VIEW shifts(number, began) AS SELECT id, at FROM shift;"
         "CREATE TABLE period(since TEXT, until TEXT, due DATE);"
         "INSERT INTO period VALUES ('2000-02-01', '2000-02-05', '2000-02-05');")


def start(ctx):
    d = Compared(ctx, LOCAL, REMOTE)
    d.run("SELECT 1 FROM shift, ~event, ~events, ~sparse, ~code LIMIT 0")  # fetches the schemas
    return d


@scenario(start=False)
def the_join_order_keeps_a_lookup(ctx):
    d = start(ctx)
    period = "~event e ON e.at BETWEEN s.at AND s.at + 40"
    for join, rows, requests in ((period, 500, 1),
                                 ("~event e ON e.mail = lower(s.mail)", 100, 1),
                                 ("~events e ON e.id = s.id + 1", 100, 1),
                                 (period + " JOIN ~event f ON f.id = s.id", 600, 2),
                                 (period + " JOIN ~events f ON f.id = e.id + 1", 1000, 2)):
        d.check("SELECT s.id, e.id FROM shift s JOIN " + join, None, rows, requests)
    script = d.run("CREATE TABLE s AS SELECT * FROM shift; INSERT INTO shift(at) SELECT e.id FROM s JOIN " + period)
    assert script["results"][1]["rows_affected"] == script["remote"][0]["rows"] == 500


@scenario(start=False)
def a_sorted_or_grouped_join_keeps_its_lookup(ctx):
    d = start(ctx)
    period = "e ON e.at BETWEEN s.at AND s.at + 40"
    for join, query in itertools.product(("~event " + period, "~events " + period, "~events e ON e.id = s.id + 1"), (
            "SELECT s.id, e.id FROM {} ORDER BY e.at, s.id",
            "SELECT s.mail, count(*) FROM {} GROUP BY s.mail",
            "SELECT e.id FROM {} WHERE s.mail = 'M1'",
            "INSERT INTO period(since) SELECT e.day FROM {} GROUP BY e.day")):
        d.check(query.format("shift s JOIN " + join), None, 500)
    d.check("SELECT s.id FROM ~sparse e JOIN shift s ON s.at = e.at + 60 "
            "WHERE e.at BETWEEN 5 AND 15 OR e.at BETWEEN 75 AND 85", None, 2, 1)
    for source, may_lack_index in ("event", False), ("events", True), ("sparse", True):
        plan = d.run("EXPLAIN FEDERATED SELECT e.id FROM shift s CROSS JOIN ~%s %s" % (source, period))
        assert ("MATERIALIZED" in str(plan["rows"])) == may_lack_index, plan  # so that each key is parsed once


@scenario(start=False)
def the_plan_of_a_distinct_join_is_the_studied_one(ctx):
    start(ctx).check("SELECT DISTINCT s.mail FROM shift s JOIN ~event e ON e.at BETWEEN s.at AND s.at + 40", None, 500)


@scenario(start=False)
def overlapping_ranges_fetch_a_view_once(ctx):
    d = start(ctx)
    d.check("DELETE FROM shift WHERE id > 10")
    join = " FROM shift s JOIN ~events e ON e.at "
    for sql in ("SELECT count(*)" + join + "> s.at",
                "SELECT s.mail, count(*)" + join + "BETWEEN s.at AND s.at + 50000 GROUP BY s.mail",
                "INSERT INTO period(since) SELECT count(*)" + join + "> s.at RETURNING since"):
        d.check(sql, None, 30002)
    d.check("SELECT count(*)" + join + "BETWEEN 5000 * s.id AND 5000 * s.id + 4990", None, 5000, 1)
    for match in "LIKE 'M' || s.id || '%'", "GLOB 'm' || s.id || '*'":
        d.check("SELECT count(*) FROM shift s JOIN ~events e ON s.id < 6 AND e.mail " + match, None, 5556)
    d.check("SELECT count(*) FROM shift s JOIN ~events e ON e.mail LIKE printf('%.*c', s.id, '%')", None, 30002)


@scenario(start=False)
def a_limited_subquery_joins_a_grouped_one(ctx):
    top = "(WITH w AS (SELECT id FROM ~event ORDER BY at LIMIT 20) SELECT * FROM w)"
    start(ctx).check("SELECT s.id, n FROM " + top + " JOIN shift s USING (id) "
                     "JOIN (SELECT id, count(*) AS n FROM ~event GROUP BY id) USING (id)")


@scenario(start=False)
def a_range_of_texts_sends_both_bounds(ctx):
    d = start(ctx)
    for condition in ("e.day BETWEEN s.day AND date(s.day, '+4 days')",
                      """("e"."day" >= ("s"."day") AND date(s.day, '+5 days') > e.day) AND s.at < e.at + 9999"""):
        for join in "JOIN ~event", "LEFT JOIN ~event", "LEFT JOIN ~events":
            d.check("SELECT s.id, e.id FROM shift s %s e ON %s" % (join, condition), None, 500, 1)
    for until in ("until", "date(due)", "CAST(due AS TEXT)", "replace(due, '/', '-')", "CASE WHEN 1 THEN due END",
                  "until AND at > (SELECT min(at) FROM shift)"):
        d.check("SELECT id FROM period LEFT JOIN ~event ON day BETWEEN since AND " + until, None, 5, 1)
    d.check("WITH p AS (SELECT since, date(due) AS last FROM period), e AS (SELECT * FROM ~event) "
            "INSERT INTO shift(at) SELECT e.id FROM p CROSS JOIN e ON e.day BETWEEN p.since AND p.last", None, 5, 1)


@scenario(start=False)
def a_numeric_bound_still_converts_remote_texts(ctx):
    d = start(ctx)
    join = "FROM period p CROSS JOIN ~code c WHERE c.t >= p.since AND "
    for sql in ("SELECT t " + join + "t <= due",
                "SELECT t " + join + "(due) >= (t)",
                "SELECT t " + join + "due COLLATE BINARY >= t",
                "SELECT t " + join + "t BETWEEN since AND due",
                "SELECT t " + join + "t < (SELECT due)",
                "SELECT t " + join + "(t, 1) < (due, 1)",
                "SELECT t, t < due AS is_due " + join + "is_due",
                "SELECT t FROM (SELECT t, due AS until " + join + "1) WHERE t < until",
                "SELECT t FROM (SELECT t, due " + join + "1) j, (period, shift) WHERE t < j.due",
                "WITH j(t, until) AS (SELECT t, due " + join + "1) SELECT (SELECT max(t) FROM j WHERE t < until)"):
        assert "5" in [row[0] for row in d.check(sql)["rows"]], sql


@scenario(start=False)
def outer_columns_pass_through_ctes_and_views(ctx):
    d = start(ctx)
    latest = "SELECT (SELECT id FROM ~event e WHERE e.at <= %s ORDER BY e.at DESC LIMIT 1) FROM %s"
    for sql in ("WITH s AS (SELECT * FROM shift LIMIT 200) " + latest % ("s.at", "s"),
                "WITH a(x) AS MATERIALIZED (SELECT at FROM shift), b AS (SELECT x y FROM a) " + latest % ("y", "b"),
                latest % ("s.began", "shifts s"),
                latest % ("began", "period, (SELECT * FROM shifts)")):
        d.check(sql)
    count = "SELECT (SELECT count(*) FROM ~code WHERE t < s.until) FROM s"
    for ctes in ("s(due, until) AS (SELECT until, due FROM period)",
                 "s(since, due, until) AS (SELECT * FROM period)",
                 "s AS (SELECT * FROM period), period AS (SELECT due AS until FROM main.period)"):
        assert d.check("WITH %s %s" % (ctes, count))["rows"] == [[2]]


@scenario(start=False)
def the_lists_of_a_join_are_batched(ctx):
    d = start(ctx)
    for join in ("JOIN ~event e ON e.id IN (s.id, s.at)",
                 "JOIN ~event e ON e.id IN (s.id, s.at) AND e.at > 5",
                 "JOIN ~event e ON e.day IN (s.day, date(s.day, '+1 day'))",
                 "LEFT JOIN ~event e ON e.at IN (s.at, s.at || '', NULL, s.id)",
                 "CROSS JOIN ~events e ON e.id IN (s.id, s.id + 1) ORDER BY e.id DESC, s.id"):
        d.check("SELECT s.id, e.id FROM shift s " + join, None, 210, 4)
    d.check("SELECT id FROM shift CROSS JOIN ~code WHERE t IN (id, at)", None, 3, 4)
    d.check("SELECT id FROM shift s CROSS JOIN ~code WHERE t IN (SELECT CAST(s.id AS REAL))")


@scenario(start=False)
def an_or_keeps_the_collations_of_its_terms(ctx):
    d = Compared(ctx, LOCAL, "CREATE TABLE user(mail TEXT COLLATE NOCASE);" + NUMBERS % 300 +
                 "INSERT INTO user SELECT iif(i = 5, 'M', 'm') || i FROM n;")
    assert d.check("SELECT s.id FROM shift s CROSS JOIN ~user u ON s.mail = u.mail OR s.day = u.mail "
                   "WHERE s.id < 9")["rows"] == [[5]]


@scenario(start=False)
def a_filter_that_is_never_true_fetches_no_rows_of_its_table(ctx):
    start(ctx).check("SELECT s.id FROM shift s JOIN ~event e ON e.id = s.id JOIN ~event f ON f.id = e.at "
                     "WHERE lower(f.mail) = ?", [None], 100)


@scenario(start=False)
def the_largest_value_of_overlapping_ranges_is_found(ctx):
    d = start(ctx)
    chain = "(WITH s(at) AS (SELECT 1 UNION SELECT shift.at FROM shift JOIN s ON id = s.at) SELECT at FROM s)"
    for local in "shift", chain:
        d.check("SELECT max(e.id) FROM %s s JOIN ~event e ON e.at BETWEEN s.at AND s.at + 100000" % local)


@scenario(start=False)
def late_keys_do_not_break_off_a_response(ctx):
    """The keys of these depend on fetched rows, and the first new one comes after a chunk of output."""
    d = Compared(ctx,
                 "CREATE TABLE item(id INTEGER PRIMARY KEY);" + NUMBERS % 3000 + "INSERT INTO item SELECT i FROM n;",
                 "CREATE TABLE part(id INTEGER PRIMARY KEY, parent INT);" + NUMBERS % 30000 +
                 "INSERT INTO part SELECT i, iif(i BETWEEN 1400 AND 2800, i + 9000, NULL) FROM n;")
    d.run("SELECT 1 FROM item, ~part LIMIT 0")  # fetches the schema
    wide = "SELECT printf('%300d', i.id) "
    for query in (
            wide + ", a.id, b.id, b.parent FROM item i LEFT JOIN ~part a ON a.id = i.id "
            "LEFT JOIN ~part b ON b.id = a.parent",
            "WITH RECURSIVE up(id) AS (SELECT id FROM item UNION ALL SELECT parent FROM up CROSS JOIN ~part USING (id) "
            "WHERE parent NOTNULL) " + wide + "FROM up i",
            wide + "FROM item i LEFT JOIN ~part p ON p.id = i.id WHERE p.parent IS NULL LIMIT 1500"):
        d.check(query, requests=12)
    # The plan does not show that this LIMIT depends on the lookups, so each late key needs its own request.
    d.check(wide + "FROM item i LEFT JOIN ~part p ON p.id = i.id WHERE p.parent IS NULL LIMIT (SELECT 1500)")
