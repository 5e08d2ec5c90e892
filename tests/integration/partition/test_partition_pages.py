"""The pages that ORMs read from a group: their rows, how many rows and messages they take, and what nodes keep."""
import itertools
from concurrent.futures import ThreadPoolExecutor

from support.group import Group
from support.harness import scenario
from support.hrana import open_stream

SCHEMA = """
CREATE TABLE author(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, code TEXT);
CREATE TABLE post(id INTEGER PRIMARY KEY, author INT, likes INT, title TEXT COLLATE NOCASE, code TEXT, v);
CREATE TABLE editor(id INTEGER PRIMARY KEY, post INT, name TEXT);
"""
SPREAD = "ALTER TABLE author PARTITION BY (id); ALTER TABLE post PARTITION BY (id)"
ROWS = """
INSERT INTO author SELECT value, iif(value % 2, 'a', 'A') || (value % 9), value FROM generate_series(1, 40);
INSERT INTO post SELECT value, value * 7 % 50, nullif(value % 11, 0), iif(value % 3, 't', 'T') || (value % 13),
    value % 20, iif(value % 2, value % 5, '' || (value % 5)) FROM generate_series(1, 600);
UPDATE post SET code = CAST(x'ff' AS TEXT) WHERE id = 599;
INSERT INTO editor SELECT value, value % 4, 'e' || value FROM generate_series(1, 9);
"""
JOIN = " FROM post p LEFT JOIN author a ON a.id = p.author "
INNER = " FROM post p INNER JOIN author a ON (p.author = a.id) "
PRISMA = "SELECT `main`.`post`.`id`, `main`.`post`.`title` FROM `main`.`post` WHERE %s LIMIT ? OFFSET ?"


def cursor(column, table="post"):
    return "(SELECT `main`.`%s`.`%s` FROM `main`.`%s` WHERE (`main`.`%s`.`id`) = (?))" % (table, column, table, table)


def by_column(column):
    return PRISMA % ("(({0} = {1} AND `main`.`post`.`id` <= {2}) OR ({0} > {1})) ORDER BY {0} ASC, `main`.`post`.`id` "
                     "DESC".format("`main`.`post`.`%s`" % column, cursor(column), cursor("id")))


# The most rows that the other partition may send for each statement, and its parameters.
SHORT = [
    (11, "SELECT p.id, a.name" + JOIN + "ORDER BY p.id LIMIT 5"),
    (17, "SELECT p.*, a.name" + JOIN + "WHERE p.likes > ? ORDER BY p.title DESC, p.id LIMIT ? OFFSET ?", 3, 5, "3"),
    (17, "SELECT p.id AS k, upper(a.name)" + JOIN + "WHERE title = 't3' ORDER BY k DESC LIMIT 3, 5;"),
    (11, "SELECT a.name, p.title, p.id" + JOIN + "ORDER BY 2, likes NULLS LAST, 3 LIMIT 5"),
    (11, "SELECT main.post.id, main.author.name FROM main.post LEFT OUTER JOIN main.author "
         "ON main.author.id = main.post.author WHERE main.post.id > 9 ORDER BY main.post.id LIMIT 5"),
    (20, "SELECT p.id, a.name = 'a7', p.title = 'T1', p.code = 1" + JOIN +
         "LEFT JOIN editor e ON e.post = p.id ORDER BY p.id LIMIT 4 OFFSET 1"),
    (21, "SELECT * FROM post LEFT JOIN editor USING (id) ORDER BY post.id LIMIT 10"),
    (7, PRISMA % ("`main`.`post`.`id` >= " + cursor("id") + " ORDER BY `main`.`post`.`id` ASC"), 30, 5, 1),
    (1, PRISMA % ("`main`.`post`.`id` >= " + cursor("id") + " ORDER BY `main`.`post`.`id` ASC"), 9999, 5, 1),
    (9, by_column("code"), 30, 30, 30, 5, 1),
    *((9, PRISMA % ("(likes <= {0} OR {0} IS NULL OR likes IS NULL) ORDER BY likes DESC, id".format(cursor("likes"))),
       key, key, 5, 1) for key in (22, 23)),
    (13, "SELECT p.id, a.name" + JOIN + "WHERE p.id < " + cursor("id") + " ORDER BY p.id DESC LIMIT 5", 77),
    (21, "SELECT p.id, a.name" + INNER + "ORDER BY p.id LIMIT 5"),
    (33, "SELECT p.id, a.name" + INNER + "WHERE likes > ? ORDER BY title, 1 DESC LIMIT ? OFFSET ?", 2, "5", 3),
    (11, "SELECT p.id, a.name" + JOIN + "WHERE (p.likes > 3) = true ORDER BY p.id LIMIT 5"),
    (5, 'SELECT id, title FROM post ORDER BY "post"."title" COLLATE "binary" DESC, id LIMIT 5'),
    (5, "SELECT id, iif(id % 2, 'a', 'B') AS v FROM post ORDER BY v COLLATE NOCASE, 1 LIMIT 5"),
    (11, "SELECT p.id, title AS code, a.name" + JOIN + "ORDER BY code COLLATE BINARY DESC, 1 LIMIT 5"),
    (11, "SELECT a.name, p.title, p.id" + JOIN + "ORDER BY 2 COLLATE BINARY, likes NULLS LAST, 3 LIMIT 5"),
]
# These look alike, but the same rewriting would change their results.
LONG = [
    *("SELECT p.id, a.name" + INNER + rest for rest in (
        "ORDER BY p.author DESC, p.id LIMIT 9", "ORDER BY p.id LIMIT 9 OFFSET 475", "ORDER BY p.id LIMIT 0",
        "ORDER BY p.id LIMIT 470, 9", "ORDER BY p.id LIMIT 9 OFFSET 9223372036854775807", "ORDER BY p.id LIMIT 1.5",
        "ORDER BY p.id LIMIT 5; SELECT count(*) FROM post")),
    "SELECT p.id, printf('%.900c', 'x')" + INNER + "ORDER BY p.id LIMIT 200",
    "SELECT p.id, e.id" + JOIN + "JOIN editor e ON e.id = p.author ORDER BY p.id LIMIT 5",
    "SELECT p.id, e.id" + JOIN + ", editor e WHERE p.id > 5 AND e.id = p.author ORDER BY p.id LIMIT 5",
    "SELECT p.id, e.id FROM post p LEFT JOIN (SELECT id AS left FROM author) ON p.author = left "
    "JOIN editor e ON e.id = p.author ORDER BY p.id LIMIT 5",
    "SELECT p.id" + JOIN + "WHERE a.id IS NULL ORDER BY p.id LIMIT 5",
    "SELECT p.id" + JOIN + "WHERE \"name\" = 'a3' ORDER BY p.id LIMIT 5",
    "SELECT p.id" + JOIN + "ORDER BY a.name, p.id LIMIT 5",
    "SELECT p.id, a.id > 30 AS [true]" + JOIN + "WHERE true ORDER BY p.id LIMIT 5",
    "SELECT p.id, a.id AS [false]" + JOIN + "ORDER BY 0 - false, p.id LIMIT 5",
    *("SELECT p.id, a.id AS likes" + JOIN + "ORDER BY %s DESC, 1 LIMIT 5" % term
      for term in ("likes", "(likes)", "2", "+2", "0x2", "likes COLLATE NOCASE", "likes + 0")),
    "SELECT a.*, p.id" + JOIN + "ORDER BY code DESC, p.id LIMIT 5",
    "SELECT count(*), max(a.id)" + JOIN + "LIMIT 5",
    "SELECT (SELECT max(p.id))" + JOIN + "LIMIT 5",
    "SELECT p.id, count(*) OVER ()" + JOIN + "ORDER BY p.id LIMIT 5",
    "SELECT DISTINCT p.likes" + JOIN + "ORDER BY p.likes LIMIT 5",
    "SELECT p.likes, count(*)" + JOIN + "GROUP BY 1 ORDER BY p.likes LIMIT 5",
    "SELECT p.rowid, a.name" + JOIN + "ORDER BY p.id LIMIT 5",
    "SELECT p.id" + JOIN + "ORDER BY p.id LIMIT -1 OFFSET 590",
    "SELECT p.id" + JOIN + "ORDER BY p.id LIMIT 9223372036854775807 OFFSET 590",
    "SELECT p.id" + JOIN + "ORDER BY p.id LIMIT 'x'",
    *("SELECT id FROM post WHERE %s ORDER BY id LIMIT 5" % condition for condition in (
        "code > (SELECT code FROM post WHERE id = 599)",
        "id >= (SELECT id FROM post WHERE json(title) AND id = 3)",
        "id < 0 AND id >= (SELECT id FROM post WHERE json(title) AND id = 3)",
        "id > (SELECT id FROM post q WHERE q.id = post.author)",
        "likes BETWEEN 1 AND id = (SELECT id FROM post WHERE id = 1)",
        "id > (SELECT id FROM post WHERE id = 3) + 4",
        "id << (SELECT id FROM post WHERE id = 3)")),
]
COLUMNS = ["likes", "title", "code", "v"]


def essence(answer):
    return answer.http, {k: v for k, v in answer.json.items() if k not in ("lsn", "node", "time_ms", "remote")}


class Pair:
    """A group and a plain cluster that get the same statements."""

    def __init__(self, ctx):
        self.g = Group(ctx, 2, settings={"query": {"slow_threads": 1}})
        self.plain = ctx.cluster(replicas=0).start()
        self.plain.ok(SCHEMA)
        self.g.ok(SCHEMA + SPREAD)
        self.write(ROWS)

    def write(self, sql):
        self.plain.ok(sql)
        self.g.ok(sql)

    def read(self, sql, *params, at=1):
        """Each thread keeps its own plans, so this reads several times. Returns what the other partition sent."""
        expected = essence(self.plain.query(sql, list(params)))
        for _ in range(3):
            answer = self.g.query(sql, list(params), at=at)
            assert essence(answer) == expected, (sql, params, answer, expected)
        return (answer.json.get("remote") or [{}])[0]


@scenario(start=False, tsan=True)
def pages_fetch_few_rows(ctx):
    pair = Pair(ctx)
    for at, (most, sql, *params) in itertools.product((1, 2), SHORT):
        assert pair.read(sql, *params, at=at)["rows"] <= most, sql
    for sql in LONG:
        pair.read(sql)
    pair.read(by_column("title"), 30, 30, 30, 5, 1)
    for left, right in itertools.product(COLUMNS, COLUMNS):
        pair.read("SELECT id FROM post WHERE %s >= %s ORDER BY id LIMIT 30" % (left, cursor(right)), 104)
    assert [way for way, _ in pair.g.explain(SHORT[7][1], SHORT[7][2:])] == ["split"] * 3

    # The other partition gets only `clock` and `read`.
    assert pair.g.ok("SELECT id FROM post ORDER BY id LIMIT 3")["remote"][0]["requests"] == 2


@scenario(start=False, tsan=True)
def kept_plans_follow_values_schema_and_catalog(ctx):
    pair = Pair(ctx)
    count = "SELECT count(*) FROM (SELECT id FROM post LIMIT ? OFFSET ?)"
    for limit, offset in (-1, 0), (7, 0), (-1, 595), ("-1", "0"), (0, 0):
        pair.read(count, limit, offset)

    # A SELECT that runs often stays prepared, and must take each run's own values.
    for n in range(30):
        for sql in ("SELECT id, ? FROM post WHERE likes = ? ORDER BY id LIMIT ?",
                    "SELECT p.id + ?, a.name" + JOIN + "WHERE likes = ? ORDER BY p.id LIMIT ?",
                    "SELECT max(id) - ?, (SELECT count(*) FROM author WHERE code LIKE ? || '%') FROM post LIMIT ?"):
            pair.read(sql, n, n % 9, n % 4 - 1)
        pair.read("SELECT p.id, a.name" + INNER + "ORDER BY p.id LIMIT ? OFFSET ?", 20, 20 * n)
        if n % 10 == 9:
            pair.write("DELETE FROM author WHERE id %% 10 = %d" % (n // 10))

    def read_all():
        for at in 1, 2:
            pair.read("SELECT * FROM author WHERE name < 'a3' ORDER BY name, id LIMIT 3", at=at)
            pair.read("SELECT p.id, a.*" + JOIN + "ORDER BY p.id LIMIT 3", at=at)
            pair.read("SELECT * FROM top, editor WHERE top.id = editor.id ORDER BY 1 LIMIT 3", at=at)
            pair.read("SELECT id FROM post WHERE code >= " + cursor("code", "author") + " ORDER BY id LIMIT 9", 9,
                      at=at)

    read_all()
    for change in ("CREATE VIEW top AS SELECT id FROM post WHERE likes > 5",
                   "ALTER TABLE author ADD COLUMN born INT DEFAULT 1900",
                   "DROP VIEW top; CREATE VIEW top AS SELECT id, name FROM author",
                   "ALTER TABLE author RENAME COLUMN born TO year",
                   "DROP VIEW top; CREATE TABLE top(id INTEGER PRIMARY KEY); INSERT INTO top VALUES (2)",
                   "DROP TABLE author; CREATE TABLE author(id INTEGER PRIMARY KEY, code INT, name TEXT)"):
        pair.write(change)
        read_all()
    pair.g.ok("ALTER TABLE author PARTITION BY (id)")
    pair.write("INSERT INTO author SELECT value, value, iif(value % 2, 'a', 'B') FROM generate_series(1, 40)")
    read_all()
    pair.g.add(*pair.g.start_empty())
    pair.g.rebalance()
    read_all()

    # A table with the name of a module must not take that module from later reads.
    pair.write("CREATE TABLE json_each(x); INSERT INTO json_each VALUES (1)")
    pair.read("SELECT count(*) FROM post, json_each")
    pair.write("DROP TABLE json_each")
    pair.read("SELECT count(*) FROM post, json_each('[1, 2]')")


@scenario(start=False)
def sizes_are_counted_again_only_after_a_write(ctx):
    """Partition 2 takes the sizes of a page's tables from partition 1."""
    pair = Pair(ctx)
    sql = "SELECT p.id, a.name" + JOIN + "ORDER BY p.id LIMIT 30"

    def requests():
        return pair.g.ok(sql, at=2)["remote"][0]["requests"]

    def write_costs_one_count():
        fewest = min(requests() for _ in range(10))
        pair.g.ok("UPDATE editor SET name = name || 'x'")
        return requests() == fewest + 1

    # Partition 1 may still write by itself, which makes partition 2 count again too.
    pair.g[1].wait(write_costs_one_count, 10, "reads that count the authors only after a write")


@scenario(start=False, timeout_s=120)
def a_page_has_the_columns_of_its_snapshot_during_ddl(ctx):
    """A router may see the next ALTER while it still plans a read at the snapshot before it."""
    g = Group(ctx)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id); INSERT INTO t VALUES (1), (2)")
    # The joins only make the planning take longer.
    sql = "SELECT t.*, 7 FROM t %s ORDER BY t.id LIMIT 1" % " ".join(
        "LEFT JOIN t t{0} ON t{0}.id = t.id".format(i) for i in range(12))

    def alter():
        for _ in range(20):
            g.ok("ALTER TABLE t ADD z DEFAULT 3")
            g.ok("ALTER TABLE t DROP z")

    def read(at):
        while not altering.done():
            assert g.ok(sql, at=at, timeout_ms=60000)["rows"] in ([[1, 7]], [[1, 3, 7]])

    with ThreadPoolExecutor(5) as pool:
        altering = pool.submit(alter)
        list(pool.map(read, (1, 1, 2, 2)))
        altering.result()


def slow_reads(c):
    lines = c.client().request("GET", "/metrics").text.splitlines()
    value, = (line.split()[-1] for line in lines if line.startswith("grizzly_reads_slow_total"))
    return int(value)


@scenario(start=False, tsan=True)
def short_reads_stay_on_the_http_workers(ctx):
    pair = Pair(ctx)
    g, stream = pair.g, open_stream(pair.g[1])
    name, count = "SELECT name FROM editor WHERE id = 2", "SELECT count(*) FROM post"

    def transaction_stays_on_the_worker():
        before = slow_reads(g[1])
        stream.run(name, "PRAGMA table_info(editor)", "BEGIN", name, name, "COMMIT")
        return slow_reads(g[1]) == before

    # A thread takes over while the partitions' clocks differ, or if one answers late.
    g[1].wait(transaction_stays_on_the_worker, 10, "a transaction that needs no slow-query thread")

    # Its snapshot still covers the other partition from the first read on.
    stream.run("BEGIN")
    assert stream.value(name) == "e2"
    g.ok("UPDATE editor SET name = 'new'")
    g.ok("DELETE FROM post WHERE id = ?", g.keys_of(2, "post", "id"))
    assert (stream.value(count), stream.value(name)) == (600, "e2")
    stream.run("COMMIT")
    assert (stream.value(count), stream.value(name)) == (599, "new")

    # A partition moves its part of a read to a thread only if that is long.
    before = slow_reads(g[2])
    g.ok("SELECT id FROM post ORDER BY id LIMIT 5")
    assert slow_reads(g[2]) == before
    assert g.ok("SELECT count(*) FROM post WHERE (SELECT sum(value) FROM generate_series(id, 1000))")["rows"] == [[599]]
    assert slow_reads(g[2]) == before + 1

    # A read that the worker has planned before must notice that the table's rows have moved.
    g.ok("ALTER TABLE editor RENAME TO old; CREATE TABLE editor(id INTEGER PRIMARY KEY, name TEXT); "
         "ALTER TABLE editor PARTITION BY (id)")
    g.ok("INSERT INTO editor SELECT value, 'e' FROM generate_series(1, 30)")
    assert stream.value(name) == "e" and stream.value("SELECT count(*) FROM editor") == 30
    assert [row[1] for row in stream.rows("PRAGMA table_info(editor)")] == ["id", "name"]
