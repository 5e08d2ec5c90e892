"""Joins by ranges, lists and computed keys fetch only the rows that they need. ~ marks a remote table."""
from support.federated_reference import NUMBERS, Compared
from support.harness import scenario

COLUMNS = "(id INTEGER PRIMARY KEY, at INT, day TEXT, mail TEXT);"
REMOTE = ("CREATE TABLE event" + COLUMNS + NUMBERS % 10000 +
          "INSERT INTO event SELECT i, 10 * i, date('2000-01-01', i || ' days'), 'm' || i FROM n;"
          "CREATE INDEX event_at ON event(at); CREATE INDEX event_day ON event(day);"
          "CREATE VIEW events AS SELECT * FROM event;"
          "CREATE TABLE code(t TEXT); INSERT INTO code VALUES ('5'), ('2000-02-01'), ('x');")
LOCAL = ("CREATE TABLE shift" + COLUMNS + NUMBERS % 100 +
         "INSERT INTO shift SELECT i, 70 * i, date('2000-01-01', (9 * i) || ' days'), 'M' || i FROM n;"
         "CREATE VIEW shifts(number, began) AS SELECT id, at FROM shift;"
         "CREATE TABLE period(since TEXT, until TEXT, due DATE);"
         "INSERT INTO period VALUES ('2000-02-01', '2000-02-05', '2000-02-05');")


def start(ctx):
    d = Compared(ctx, LOCAL, REMOTE)
    d.run("SELECT 1 FROM shift, ~event, ~events, ~code LIMIT 0")  # fetches the schemas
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
