"""Joins with the tables of a remote group, whose partitions each count their own schema changes."""
from support.federation import at, knows
from support.group import Group
from support.harness import scenario


@scenario(start=False)
def any_partition_may_serve_a_scan(ctx):
    g = Group(ctx, 1)
    g.ok("""CREATE TABLE t(id INTEGER PRIMARY KEY, a); ALTER TABLE t PARTITION BY (id);
            CREATE TABLE w(id INT PRIMARY KEY, a) WITHOUT ROWID; ALTER TABLE w PARTITION BY (id);
            CREATE TABLE o(id INTEGER PRIMARY KEY, a);
            CREATE VIRTUAL TABLE f USING fts5(a); ALTER TABLE f RENAME TO renamed;
            CREATE INDEX spaced ON t(a) ; CREATE INDEX commented ON w(a) -- SQLite stores this comment""")
    g.ok("CREATE INDEX unclosed ON o(a) /* and this one")
    g.add(g.start_empty()[0])
    g.rebalance()
    keys = g.keys_of(1, "t", "id") + g.keys_of(2, "t", "id")
    for table in "two":
        g.ok("INSERT INTO %s VALUES (?, 5), (?, 5)" % table, keys)
    settings = knows(g[1])
    settings["remote"]["nodes"].update(knows(g[2])["remote"]["nodes"])
    near = ctx.cluster(replicas=0, settings=settings).start()
    near.ok("CREATE TABLE here(n); INSERT INTO here VALUES (1)")

    def check(columns):
        for table in (at(c, name) for c in (g[1], g[2]) for name in "two"):
            for key in keys:
                rows = near.ok("SELECT r.* FROM here, %s r WHERE id = ?" % table, [key], format="objects")["rows"]
                assert rows == [{"id": key, **columns}]

    check({"a": 5})
    for sql in "ANALYZE", "VACUUM", "DROP TABLE IF EXISTS sqlite_stat1", "ANALYZE":
        g.ok(sql)
        check({"a": 5})
    # The old scans would still run after these changes, and the first keeps the schema's length.
    for change, columns in ("RENAME a TO A", {"A": 5}), ("ADD b DEFAULT 6", {"A": 5, "b": 6}):
        g.ok(";".join("ALTER TABLE %s %s" % (table, change) for table in "two"))
        check(columns)


@scenario(start=False)
def partitioned_tables_may_have_any_primary_key(ctx):
    g = Group(ctx, 2)
    keys = {"by_text": "k", "by_pair": "k, n", "by_int": "n", "later": "k"}
    for table, key in keys.items():
        g.ok("CREATE TABLE %s(k TEXT, n INT, PRIMARY KEY (%s) /* %s */)" % (table, key, "long " * 200))
        if table != "later":
            g.ok("ALTER TABLE %s PARTITION BY (%s)" % (table, key[0]))
        g.ok("INSERT INTO %s SELECT 'k' || value, value FROM generate_series(1, 50)" % table)
    g.rebalance()
    near = ctx.cluster(replicas=0, settings=knows(g[1])).start()
    near.ok("CREATE TABLE here(k TEXT, n INT); INSERT INTO here VALUES ('k1', 1), ('k2', 3), ('none', 0)")

    def check(table):
        join = "SELECT count(*), sum(r.n) FROM here h %s JOIN " + at(g[1], table) + " r ON r.k = h.k"
        assert near.ok(join % "CROSS" + " OR r.n = h.n")["rows"] == [[3, 6]]
        assert near.ok(join % "FULL")["rows"] == [[51, 1275]]
        response = near.ok(join % "LEFT")
        assert response["rows"] == [[3, 3]] and response["remote"][0]["rows"] == 2
        assert response["remote"][0]["bytes"] < 500  # The declarations alone have 4,000.

    for change in "SELECT 1", "ANALYZE", "CREATE TABLE other(n)":
        g.ok(change)
        for table in keys:
            check(table)
    assert near.ok("SELECT r.rowid FROM here JOIN %s r USING (k, n)" % at(g[1], "later"))["rows"] == [[1]]
    for sql in "DELETE FROM later", "ALTER TABLE later PARTITION BY (k)", "INSERT INTO later SELECT * FROM by_text":
        g.ok(sql)
    check("later")
