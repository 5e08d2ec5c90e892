"""A sorted subquery, CTE or view keeps its order wherever its tables are. ~ marks a remote table."""
import itertools
import sqlite3

from support.federated_reference import NUMBERS, Compared
from support.federation import address, knows, two
from support.group import Group
from support.harness import scenario

PRICE = "CREATE TABLE price(id INTEGER PRIMARY KEY, item INT, day INT, cents INT);"
SOURCES = {
    "recent": "SELECT item, cents FROM ~price ORDER BY day DESC",
    "computed": "SELECT item, round(cents / 4.0, 2) AS cents FROM ~price ORDER BY day DESC",
    "joined": "SELECT a.item, b.cents FROM ~price a JOIN ~price b USING (id) ORDER BY a.day DESC",
    "nested": "SELECT item, abs(cents) AS cents FROM (SELECT * FROM ~price ORDER BY day DESC) WHERE id > 1",
    "of_view": "SELECT item, abs(cents) AS cents FROM ~recent",
    "compound": "SELECT item, cents FROM ~price UNION SELECT item, cents + 1 FROM ~price ORDER BY 2 DESC",
    "distincts": "SELECT DISTINCT item, cents FROM ~price ORDER BY cents DESC",
    "grouped": "SELECT item, sum(cents) AS cents FROM ~price GROUP BY item, day ORDER BY day DESC",
    "limited": "SELECT item, cents FROM ~price ORDER BY day DESC LIMIT 15",
}
ITEM = ("CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, latest);"
        "INSERT INTO item(name) VALUES ('a'), ('b'), ('c');"
        "CREATE TABLE copy(id INTEGER PRIMARY KEY, cents);")
IS_KNOWN = "s.item IN (SELECT id FROM item)"
# SQLite builds no automatic index for these, which would lose the order.
READERS = (
    "SELECT group_concat(cents) FROM {} s LEFT JOIN item ON item.id = s.item GROUP BY s.item",
    "SELECT json_group_array(cents) FROM {} s JOIN item ON item.id = s.item",
    "SELECT json_group_object(cents || '', s.item) FROM {} s WHERE " + IS_KNOWN + " GROUP BY s.item",
    "SELECT cents, sum(cents) FROM {} s LEFT JOIN item ON item.id = s.item GROUP BY s.item",
    "SELECT cents, count(*) FROM {} s WHERE " + IS_KNOWN + " GROUP BY s.item",
    "SELECT cents, row_number() OVER (PARTITION BY s.item) FROM {} s WHERE " + IS_KNOWN + " ORDER BY 1",
    "SELECT cents, lag(cents) OVER () FROM {} s LEFT JOIN item ON item.id = s.item ORDER BY 1",
    "SELECT cents, sum(cents) OVER w FROM {} s WHERE " + IS_KNOWN + " WINDOW w AS (ROWS 1 PRECEDING) ORDER BY 1",
    "SELECT cents FROM {} s WHERE " + IS_KNOWN + " LIMIT 4 OFFSET 1",
    "SELECT cents FROM {} s WHERE s.item = 2 OR s.item = (SELECT min(id) FROM item)",
    "SELECT (SELECT cents FROM {} s WHERE s.item = item.id) FROM item WHERE id = 2",
    "SELECT (SELECT cents FROM {} s WHERE s.item > item.id LIMIT 1) FROM item",
    "UPDATE item SET latest = (SELECT group_concat(cents) FROM {} s WHERE s.item = item.id) RETURNING id, latest",
    "SELECT group_concat(c) FROM (SELECT abs(cents) AS c FROM {} s UNION ALL SELECT id FROM item)",
    "UPDATE item SET latest = (SELECT cents FROM {} s WHERE s.item = item.id LIMIT 1) RETURNING id, latest",
    "UPDATE item SET latest = cents FROM {} s WHERE s.item = item.id RETURNING id, latest",
    "SELECT group_concat(cents) FROM item JOIN {} s ON item.id = s.item GROUP BY name",
    "INSERT INTO copy(cents) SELECT cents FROM {} s WHERE " + IS_KNOWN + " RETURNING id, cents",
)


def prices(count, items):
    """The order of the days is that of no other column."""
    return ("CREATE INDEX price_item ON price(item);" + NUMBERS % count +
            "INSERT INTO price SELECT i, i %% %d + 1, i * 7 %% %d, 100 * i FROM n;" % (items, count) +
            "".join("CREATE VIEW %s AS %s;" % (name, sql.replace("~", "")) for name, sql in SOURCES.items()))


def start_clusters(ctx):
    near, far = two(ctx)
    far.ok(PRICE)
    return near, far, address(far) + "@"


def start_group(ctx):
    g = Group(ctx, 2)
    g.ok(PRICE + "ALTER TABLE price PARTITION BY (id)")
    return g, g, ""


def start_remote_group(ctx):
    g = start_group(ctx)[0]
    return ctx.cluster(replicas=0, settings=knows(g[1])).start(), g, address(g[1]) + "@"


@scenario(start=False, cases={"cluster": (start_clusters,), "group": (start_group,),
                              "remote_group": (start_remote_group,)})
def the_order_is_that_of_sqlite(ctx, start):
    near, far, prefix = start(ctx)
    for sql in prices(20, 4).split(";")[:-1]:
        far.ok(sql)
    near.ok(ITEM)
    reference = sqlite3.connect(":memory:")
    reference.executescript(PRICE + prices(20, 4) + ITEM)
    for number, ((view, source), reader) in enumerate(itertools.product(SOURCES.items(), READERS)):
        spellings = (reader.format("~" + view), reader.format("(%s)" % source),
                     "WITH sorted AS (%s) %s" % (source, reader.format("sorted")))
        for sql in spellings if start is start_clusters else [spellings[number % 3]]:  # A group is slower.
            expected = list(map(list, reference.execute(sql.replace("~", ""))))
            assert near.ok(sql.replace("~", prefix))["rows"] == expected, sql


@scenario(start=False)
def a_sorted_source_is_joined(ctx):
    d = Compared(ctx, ITEM, PRICE + prices(3000, 1000))
    d.run("SELECT 1 FROM item, ~price, ~recent, ~joined, ~grouped LIMIT 0")  # fetches the schemas
    for name, reader in itertools.product(("recent", "joined", "grouped"), (
            "SELECT name, cents FROM item CROSS JOIN {} s ON s.item = item.id",
            "SELECT name, cents FROM item CROSS JOIN {} s ON s.item = item.id ORDER BY cents LIMIT 5",
            "SELECT count(*), max(cents) FROM item CROSS JOIN {} s ON s.item = item.id")):
        d.check(reader.format("~" + name))
        d.check("WITH sorted AS (%s) %s" % (SOURCES[name], reader.format("sorted")))
    d.check("INSERT INTO copy SELECT cents, name FROM item LEFT JOIN ~recent s ON s.item = item.id")
    d.check("SELECT name, cents FROM ~recent s JOIN item ON s.item = item.id")
    d.check("SELECT name, sum(cents) AS n FROM item JOIN ~recent s ON s.item = item.id GROUP BY item.id "
            "ORDER BY n DESC")
    d.check("SELECT upper(name), avg(cents) FROM item LEFT JOIN ~recent s ON s.item = item.id GROUP BY 1")
    d.check("SELECT name, sum(cents) AS n FROM item JOIN ~recent s ON s.item = item.id GROUP BY item.id "
            "HAVING n > 1 ORDER BY -n")
    d.check("SELECT DISTINCT name FROM item LEFT JOIN ~recent s ON s.item = item.id ORDER BY 1")
    for view in "recent", "grouped":
        d.check("SELECT group_concat(cents) FROM ~%s s LEFT JOIN item ON id = s.item WHERE s.item = ?" % view,
                [2], 3, 1)
    for name, since in itertools.product(("computed", "joined", "of_view"), (0, 2)):
        d.check("WITH p AS (%s) UPDATE item SET latest = (SELECT cents FROM p WHERE p.item = item.id LIMIT 1) "
                "WHERE id > ? RETURNING id, latest" % SOURCES[name], [since])
    d.check(NUMBERS % 3000 + "SELECT i, (SELECT cents FROM ~recent WHERE item = i) FROM n, item WHERE id = 1")


@scenario(start=False)
def a_sorted_source_is_searched(ctx):
    d = Compared(ctx, ITEM, PRICE + prices(3000, 1000))
    join = " FROM item CROSS JOIN {} s ON s.item = item.id"
    for name, reader in itertools.product(("recent", "computed", "grouped"), (
            "SELECT abs(cents) FROM {} s WHERE " + IS_KNOWN + " LIMIT 5",
            "SELECT group_concat(cents) FROM {} s WHERE " + IS_KNOWN,
            "SELECT group_concat(cents) FROM {} s JOIN item ON id = s.item WHERE id = 2",
            "SELECT item.*, sum(cents) FILTER (WHERE cents > 200)" + join + " GROUP BY item.id",
            "SELECT rank() OVER (ORDER BY cents), count(*) OVER ()" + join)):
        d.check(reader.format("~" + name))
        if name != "recent":  # SQLite itself runs that CTE.
            d.check("WITH sorted AS (%s) %s" % (SOURCES[name], reader.format("sorted")))
    d.check("UPDATE item SET latest = cents FROM ~recent s WHERE s.item = item.id RETURNING id, latest")
    d.check("WITH p AS (%s) UPDATE item SET latest = (SELECT group_concat(cents) FROM p WHERE p.item = item.id) "
            "RETURNING id, latest" % SOURCES["computed"])
    d.check("SELECT name, cents FROM (%s LIMIT -1 OFFSET 2) s JOIN item ON id = s.item WHERE id = 2"
            % SOURCES["recent"])


@scenario(start=False)
def a_window_sees_the_order_of_a_joined_source(ctx):
    d = Compared(ctx, ITEM + NUMBERS % 600 + "INSERT INTO item(name) SELECT 'd' FROM n;", PRICE + prices(1500, 750))
    for join in "s.item = item.id", "s.item IN (item.id, item.id + 3) AND item.id < 4":
        d.check("SELECT cents, row_number() OVER () FROM item CROSS JOIN (%s) s ON %s" % (SOURCES["computed"], join))


@scenario(start=False)
def a_local_view_stays_before_a_small_remote_table(ctx):
    d = Compared(ctx, PRICE + prices(20, 4), ITEM)
    d.check("SELECT group_concat(cents) FROM grouped s JOIN ~item ON id = s.item GROUP BY id")


@scenario(start=False)
def a_list_of_row_values_keeps_the_order(ctx):
    d = Compared(ctx, ITEM, PRICE + prices(20, 4))
    for name, reader in itertools.product(("recent", "computed", "grouped", "limited"), (
            "SELECT group_concat(cents) FROM {}", "SELECT cents FROM {} LIMIT 3",
            "SELECT * FROM (SELECT cents FROM {} LIMIT 3)")):
        d.check(reader.format("~%s s WHERE (s.item, 1) IN (SELECT id, 1 FROM item)" % name))


@scenario(start=False)
def any_operand_of_a_compound_keeps_its_order(ctx):
    d = Compared(ctx, ITEM, PRICE + prices(20, 4))
    for first, reader in itertools.product(("SELECT id AS item, 0 AS cents FROM item WHERE id > 2 ",
                                            "WITH z AS (SELECT 0) SELECT count(*) AS item, 0 AS cents FROM item "), (
            "SELECT (SELECT cents FROM ({}) s WHERE s.item = item.id) FROM item",
            "WITH s AS ({}) UPDATE item SET latest = (SELECT cents FROM s WHERE s.item = item.id) RETURNING latest")):
        d.check(reader.format(first + "UNION ALL SELECT item, abs(cents) FROM ~recent"))


@scenario(start=False)
def an_unmerged_view_keeps_the_order_of_its_table(ctx):
    views = {"once": "SELECT DISTINCT item, cents FROM recent",
             "more": "SELECT item, abs(cents) AS cents FROM recent UNION ALL SELECT 9, 9",
             "ranked": "SELECT item, cents, row_number() OVER () FROM recent"}
    d = Compared(ctx, ITEM, PRICE + prices(20, 4) + "".join("CREATE VIEW %s AS %s;" % view for view in views.items()))
    for name in views:
        d.check("INSERT INTO copy(cents) SELECT cents FROM ~%s s JOIN item ON id = s.item RETURNING id, cents" % name)


@scenario(start=False)
def a_single_key_follows_the_parameters_of_a_filter(ctx):
    d = Compared(ctx, ITEM, PRICE + prices(20, 4))
    d.check("UPDATE item SET latest = (SELECT cents FROM ~recent s WHERE s.item = item.id AND abs(cents) > ? "
            "AND +cents > (SELECT count(*) FROM copy)) WHERE name = 'b' RETURNING latest", [100])


@scenario(start=False)
def a_small_limit_gets_no_automatic_index(ctx):
    d = Compared(ctx, ITEM, PRICE + prices(20, 4) + "CREATE VIEW six AS SELECT * FROM price ORDER BY day DESC LIMIT 6")
    d.check("WITH top AS (SELECT item, cents FROM ~price ORDER BY item, cents DESC LIMIT 2) "
            "SELECT (SELECT cents FROM top WHERE top.item = item.id) FROM item")
    d.check("SELECT group_concat(cents) FROM ~six s JOIN item ON s.item = length(name) + 1")


@scenario(start=False)
def a_sample_is_drawn_once(ctx):
    samples = {"drawn": "SELECT id FROM ~price ORDER BY random() LIMIT 100",
               "tied": "SELECT id FROM ~price ORDER BY item LIMIT 100",
               "chosen": "SELECT id FROM ~price WHERE id IN (SELECT id FROM ~drawn)"}
    views = "".join("CREATE VIEW %s AS %s;" % (name, sql.replace("~", "")) for name, sql in samples.items())
    d = Compared(ctx, "CREATE TABLE shift(id INTEGER PRIMARY KEY);" + NUMBERS % 400 +
                 "INSERT INTO shift SELECT i FROM n;", PRICE + prices(400, 2) + views)
    for name, sql in samples.items():
        for source in "~" + name, "(%s)" % sql:
            d.check("SELECT 1 FROM shift CROSS JOIN %s USING (id) LIMIT 150" % source)
        d.check("WITH s AS (%s) SELECT count(*) FROM shift JOIN s a USING (id) JOIN s b USING (id)" % sql)
