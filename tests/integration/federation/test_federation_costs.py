"""The rows, requests and bytes that a join needs. No test runs ANALYZE locally, because most users never do."""
import contextlib
import json
import os
import sqlite3

from support import tokens
from support.federation import address, at, knows
from support.harness import scenario
from support.proxy import Proxy

SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
REMOTE = """
    CREATE TABLE account(id INTEGER PRIMARY KEY, name TEXT UNIQUE, state INT, code TEXT);
    CREATE INDEX account_state ON account(state);
    CREATE TABLE entry(account INT, tag TEXT, n INT, PRIMARY KEY (account, tag));
    CREATE VIEW named AS SELECT id, name FROM account;
    {0} INSERT INTO account SELECT i, 'name ' || i, i % 2, printf('%05d', i) FROM n;
    {0} INSERT INTO entry SELECT i / 4, 'a "tag" \\' || (i % 4), i FROM n""".format(SERIES % 20000)
LOCAL = """
    CREATE TABLE few(id INTEGER PRIMARY KEY, t TEXT);
    CREATE TABLE many(id INTEGER PRIMARY KEY, account INT, note TEXT);
    CREATE INDEX many_account ON many(account);
    INSERT INTO few VALUES (5, 'a "tag" \\2'), (7, 'a "tag" \\1'), (9, 'a "tag" \\3');
    {0} INSERT INTO many SELECT i, i * 7 % 20000 + 1, 'note ' || i FROM n""".format(SERIES % 30000)


class Pair:
    """Two clusters with a proxy between them, and one SQLite database that has the tables of both."""

    def __init__(self, ctx, stack):
        self.far = ctx.cluster(replicas=0).start()
        self.proxy = stack.enter_context(contextlib.closing(Proxy(("127.0.0.1", self.far.port), self.record)))
        nodes = {self.proxy.address: {"token_file": os.path.join(self.far.data_dir, "token")}}
        self.near = ctx.cluster(replicas=0, settings={"remote": {"nodes": nodes}}).start()
        self.sqlite = stack.enter_context(contextlib.closing(sqlite3.connect(":memory:")))
        self.bodies = []
        self.change(self.far, REMOTE)
        self.change(self.near, LOCAL)

    def record(self, request):
        self.bodies.append(request.body)
        return request.forward()

    def change(self, cluster, script):
        cluster.ok(script)
        self.sqlite.executescript(script)

    def ask(self, sql, params=None):
        return self.near.ok(sql.replace("R@", self.proxy.address + "@"), params)

    def remote_steps(self):
        """The instructions that SQLite has run at the remote so far."""
        return sum(row["vm_steps"] for row in self.far.ok("SHOW STATEMENTS", format="objects")["rows"])

    def cost(self, sql, params=()):
        """Checks the result, and returns the figures of a run that knows the schemas."""
        expected = [list(row) for row in self.sqlite.execute(sql.replace("R@", ""), params)]
        for _ in range(2):
            self.bodies.clear()
            response = self.ask(sql, params)
            assert sorted(response["rows"], key=repr) == sorted(expected, key=repr), sql
        return response["remote"][0] | {"sent": max(map(len, self.bodies))}


@contextlib.contextmanager
def pair(ctx):
    with contextlib.ExitStack() as stack:
        yield Pair(ctx, stack)


@scenario(start=False)
def requests_and_responses_are_small(ctx):
    with pair(ctx) as p:
        one = p.cost("SELECT name FROM few JOIN R@account USING (id) WHERE few.id = 5")
        assert one["requests"] == 1 and one["sent"] < 400 and one["bytes"] < 100, one
        keys = "SELECT n FROM many m CROSS JOIN R@entry e ON e.account = m.id + 0 AND %s WHERE m.id <= 400"
        shared = p.cost(keys % "e.tag = ?", ['a "tag" \\1'])
        assert shared["rows"] == 400 and shared["sent"] < 500 + 400 * 4, shared
        pairs = p.cost(keys % "e.n = m.id * 4")
        assert pairs["rows"] == 400 and pairs["sent"] < 500 + 400 * 11, pairs
        assert p.cost("SELECT n FROM few CROSS JOIN R@entry ON account = id AND tag = t")["rows"] == 3
        assert p.cost("SELECT n FROM few CROSS JOIN R@entry ON account = id * 1.0 AND tag = t")["rows"] == 3

        scan = "SELECT sum(%s) FROM few CROSS JOIN R@entry e"
        assert p.cost(scan % "n")["bytes"] < 0.6 * p.cost(scan % 'n + e."OID"')["bytes"]
        assert p.cost(scan % "n" + " WHERE account = id OR account = id + 2 AND n > 0")["rows"] <= 24


@scenario(start=False)
def few_keys_fetch_few_rows(ctx):
    with pair(ctx) as p:
        many = "SELECT name FROM many m JOIN R@account a ON a.id = m.account WHERE "
        for sql, rows in (("SELECT name FROM few l JOIN R@account r ON l.id = r.id ORDER BY l.t", 3),
                          ("SELECT t, max(name) FROM R@account JOIN few USING (id) GROUP BY t", 3),
                          ("SELECT name FROM few JOIN R@account USING (id) WHERE state = 1", 3),
                          ("SELECT name FROM few JOIN R@named USING (id)", 3),
                          (many + "m.note LIKE 'note 299_'", 10),
                          (many + "m.id > 29990", 10),
                          (many + "a.name = 'name 8'", 1),
                          (many + "a.code GLOB '0001?'", 10)):
            cost = p.cost(sql)
            assert (cost["rows"], cost["requests"]) == (rows, 1) and cost["sent"] < 600, sql
        star = ("SELECT name FROM R@account r JOIN few a ON a.id = r.id JOIN few b ON b.id = r.id + 2 "
                "JOIN few c ON c.id = r.state + 4 ORDER BY c.t")
        assert p.cost(star)["rows"] == 3
        for table in "account", "named":  # There are too many keys, so none is sent.
            cost = p.cost("SELECT count(name) FROM many m JOIN R@%s a ON a.id = m.account" % table)
            assert (cost["rows"], cost["requests"]) == (20000, 1) and cost["sent"] < 600, table


@scenario(start=False)
def the_statistics_of_a_partial_index_do_not_shrink_its_table(ctx):
    with pair(ctx) as p:
        p.change(p.far, "CREATE INDEX account_first ON account(code) WHERE id < 4; ANALYZE")
        sql = "SELECT name FROM few JOIN R@account USING (id) WHERE state = 1"
        assert p.ask("EXPLAIN FEDERATED " + sql)["rows"][0][-1] == 20000
        assert p.cost(sql)["rows"] == 3


@scenario(start=False)
def the_remote_does_not_compare_each_row_with_each_key(ctx):
    with pair(ctx) as p:
        p.change(p.far, """
            CREATE TABLE flat(id INTEGER PRIMARY KEY, state INT, n INT, day DATE, t TEXT, r TEXT COLLATE RTRIM, b);
            CREATE INDEX flat_state ON flat(state);
            CREATE VIEW flat_view AS SELECT id, n FROM flat;
            INSERT INTO flat SELECT id, 1, nullif(id, 3), date(2450000 + id), name, name || '  ', CAST(name AS BLOB)
            FROM account WHERE id <= 4000""")
        p.sqlite.execute("PRAGMA automatic_index = OFF")  # In SQLite 3.40, it loses the rows of an RTRIM column.

        def steps_per_row(join):
            before = p.remote_steps()
            p.cost("SELECT m.id, f.id FROM many m CROSS JOIN R@%s WHERE m.id <= 90" % join)
            return (p.remote_steps() - before) / 2 / 4000

        for condition in ("n = m.id", "n = m.id / 2.0", "n = '0' || m.id", "n IS nullif(m.id, 5)",
                          "n = m.id AND state = 1", "n = m.id AND f.id >= m.id", "n = m.id AND t = 'name ' || m.id",
                          "day = date(2450000 + m.id)", "t = 'name ' || m.id", "t COLLATE NOCASE = 'NAME ' || m.id",
                          "r = 'name ' || m.id", "b = CAST('name ' || m.id AS BLOB)"):
            assert 1 < steps_per_row("flat f ON " + condition) < 30, condition
        assert 1 < steps_per_row("flat_view f ON n = m.id") < 30
        assert steps_per_row("flat_view f ON f.id = m.id") < 2


@scenario(start=False)
def keys_that_match_most_rows_give_way_to_a_scan(ctx):
    with pair(ctx) as p:
        p.change(p.far, "CREATE TABLE big(id INTEGER PRIMARY KEY, grp INT, n INT);"
                        "INSERT INTO big SELECT id, id % 100, id FROM account")
        p.change(p.near, "CREATE TABLE little(grp INTEGER PRIMARY KEY, word); CREATE TABLE copy(id, word);"
                         "INSERT INTO little SELECT id - 1, note FROM many WHERE id <= 100")
        join = "SELECT b.id, l.word FROM R@big b JOIN little l ON l.grp = b."
        assert p.cost(join + "n")["rows"] == 99
        assert p.cost(join + "grp")["rows"] < 31000
        assert b"json_each" not in [body for body in p.bodies if b"big" in body][-1]
        p.ask("INSERT INTO copy " + join + "grp")
        assert p.ask("SELECT count(*), count(DISTINCT id) FROM copy")["rows"] == [[20000, 20000]]


@scenario(start=False)
def a_page_collects_only_the_keys_that_fill_it(ctx):
    with pair(ctx) as p:
        page = "SELECT m.id, a.name FROM many m JOIN R@account a ON a.id = m.account %s ORDER BY m.id DESC LIMIT %s"
        for more, limit, params, rows, requests in (
                ("", "20", (), 30, 1),
                ("", "? OFFSET ?", [20, 180], 250, 1),
                ("", ":n", {"n": 100}, 125, 1),
                ("JOIN R@account b ON b.id = m.id / 2", "20", (), 60, 2),
                ("WHERE a.id % 5 = m.id * 0", "20", (), 510, 3),
                ("WHERE a.id + m.id < 50", "20", (), 25000, 8)):
            cost = p.cost(page % (more, limit), params)
            assert cost["rows"] <= rows and cost["requests"] <= requests, (more, limit, cost)
        # The two keys would find all rows, but the remote table's first rows fill the page.
        p.change(p.near, "CREATE TABLE state(id, name); INSERT INTO state VALUES (0, 'off'), (1, 'on')")
        cost = p.cost("SELECT s.name FROM R@account a JOIN state s ON s.id = a.state ORDER BY a.name LIMIT 9")
        assert cost["rows"] < 50


@scenario(start=False)
def a_small_table_is_fetched_instead_of_repeating_a_long_pass(ctx):
    with pair(ctx) as p:
        p.change(p.far, "CREATE TABLE kind(id INTEGER PRIMARY KEY, name, picture);"
                        "INSERT INTO kind SELECT id, name, zeroblob(20000) FROM account WHERE id <= 100")
        join = "SELECT sum(length(k.%s)) FROM many m LEFT JOIN R@kind k ON k.id = m.id %% 3 + 1 + (m.id > 9000)"
        narrow = p.cost(join % "name")
        assert (narrow["rows"], narrow["requests"]) == (100, 1)
        assert p.cost(join % "picture")["rows"] < 50  # The table is given up when it turns out to be large.


@scenario(start=False)
def integers_find_their_texts_by_hash(ctx):
    """Without the hash, each of the first two joins takes 400 million comparisons or more, and times out."""
    with pair(ctx) as p:
        p.change(p.far, "CREATE TABLE days(day DATE); INSERT INTO days SELECT date(2450000 + id) FROM account")
        for table, condition in ("account", "r.code = m.id"), ("days", "r.day = date(2450000 + m.id)"):
            response = p.ask("SELECT count(*) FROM many m CROSS JOIN R@%s r ON %s" % (table, condition))
            assert response["rows"] == [[20000]]
        p.change(p.far, "CREATE TABLE odd(a TEXT, b TEXT COLLATE RTRIM, c)")
        p.change(p.near, "INSERT INTO few(id) VALUES (0), (-7), (9223372036854775807)")
        for values in ("'5'", "' +05 '", "'-7'", "'-0'", "'5 '", "'5x'", "''", "'9223372036854775807'", "9"), \
                      ("'5.0'",), ("'.9e+1'",), ("'70E-1'",), ("'5.'",), ("5.0",), ("'5' || char(0)",):
            p.change(p.far, "DELETE FROM odd; INSERT INTO odd VALUES " + ",".join(map("({0},{0},{0})".format, values)))
            for condition in "a = id", "a = +id", "b = id", "b = +id", "c = id", "c = +id":
                p.cost("SELECT id, a FROM few CROSS JOIN R@odd ON " + condition)


@scenario(start=False)
def explain_shows_the_sql_that_is_sent(ctx):
    with pair(ctx) as p:
        for sql in ("SELECT count(*) FROM R@account a JOIN R@entry ON account = a.id WHERE n < 9",
                    'SELECT "R@account".name FROM "R@account" WHERE id = 1',
                    "UPDATE R@account SET state = 2 WHERE id = 1",
                    "SELECT name FROM few JOIN R@account USING (id)",
                    "SELECT id, (SELECT max(n) FROM R@entry WHERE account = few.id) FROM few",
                    "UPDATE few SET t = a.name FROM R@account a WHERE a.id = few.id",
                    "INSERT INTO few SELECT id, name FROM R@account WHERE id > 19998",
                    "WITH e AS (SELECT max(n) FROM R@entry) DELETE FROM few WHERE id IN e",
                    "CREATE TABLE copy AS SELECT name FROM R@account WHERE id < 3"):
            lsns = [c.ok("SELECT 1")["lsn"] for c in (p.near, p.far)]
            (_, node, shown, _, _), = p.ask("EXPLAIN FEDERATED " + sql)["rows"]
            assert node == p.proxy.address and lsns == [c.ok("SELECT 1")["lsn"] for c in (p.near, p.far)]
            p.bodies.clear()
            p.ask(sql)
            bodies = [json.loads(body) for body in p.bodies if b'"sql"' in body]
            assert shown in [body.get("statements", [body])[-1]["sql"] for body in bodies], sql
        for sql, message in (("SELECT missing FROM few, %s@account", "no such column"),
                             ("DELETE FROM %s@account WHERE id IN (SELECT id FROM few)", "of that node only")):
            assert message in p.near.query("EXPLAIN FEDERATED " + sql % p.proxy.address).message


@scenario(start=False)
def a_role_with_rights_on_tables_joins_after_analyze(ctx):
    far = ctx.cluster(replicas=0, settings={"roles": {"app": {"select": ["account"]}}}).start()
    far.ok(REMOTE)
    settings = knows(far)
    settings["remote"]["nodes"][address(far)]["token_file"] = path = os.path.join(ctx.directory, "app-token")
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(tokens.add(far, "app", "app"))
    near = ctx.cluster(replicas=0, settings=settings).start()
    near.ok("CREATE TABLE few(id); INSERT INTO few VALUES (5)")
    for change in "SELECT 1", "ANALYZE":
        far.ok(change)
        response = near.ok("SELECT name FROM few JOIN %s USING (id)" % at(far, "account"))
        assert response["rows"] == [["name 5"]] and response["remote"][0]["rows"] == 1
        unindexed = "SELECT name FROM (VALUES ('00005'), ('x')) CROSS JOIN %s ON code = column1"
        assert near.ok(unindexed % at(far, "account"))["rows"] == [["name 5"]]
        refused = near.query("SELECT n FROM few, %s" % at(far, "entry"))
        assert "FORBIDDEN" in refused.message and '"entry"' in refused.message
