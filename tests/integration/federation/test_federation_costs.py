"""The rows, requests and bytes that a join needs. No test runs ANALYZE locally, because most users never do."""
import contextlib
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
        refused = near.query("SELECT n FROM few, %s" % at(far, "entry"))
        assert "FORBIDDEN" in refused.message and '"entry"' in refused.message
