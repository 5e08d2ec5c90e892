"""Writes whose result could depend on how their rows are spread: a group does what SQLite does, or refuses."""
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream


def check_placed(g, table, key):
    """A statement that names a key finds all its rows."""
    for value, count in g.query("SELECT %s, count(*) FROM %s GROUP BY 1" % (key, table)).rows:
        assert g.query("SELECT count(*) FROM %s WHERE %s IS ?1 AND %s = ?1" % (table, key, key), [value]).value == count


@scenario(start=False)
def keys_come_from_defaults(ctx):
    g = Group(ctx, settings={"query": {"group_claims": True}})
    g.ok("CREATE TABLE u(id TEXT PRIMARY KEY DEFAULT (lower(hex(randomblob(16)))), v); ALTER TABLE u PARTITION BY (id);"
         "CREATE TABLE c(id INTEGER PRIMARY KEY, k TEXT DEFAULT 'x', v); ALTER TABLE c PARTITION BY (k)")
    for at in (1, 2):
        for path in ("/parallel", "/concurrent", ""):
            s = open_stream(g[at], prefix=path + "/v2").run("BEGIN", "INSERT INTO u(v) VALUES (1)")
            key = s.value("INSERT INTO u DEFAULT VALUES RETURNING id")
            s.run("INSERT INTO c(v) VALUES (1), (2)", "COMMIT")
            assert g.query("SELECT count(*) FROM u WHERE id = ?", [key]).value == 1
    assert g.query("SELECT (SELECT count(*) FROM u), count(*) FROM c").rows == [[12, 12]]
    check_placed(g, "u", "id")

    for p in (1, 2):  # One of the two defaults is not in the partition of NULL.
        g.ok("DROP TABLE IF EXISTS r; CREATE TABLE r(k INT PRIMARY KEY); ALTER TABLE r PARTITION BY (k)")
        default, = g.keys_of(p, "r", "k")
        for clause, verb in ("", "REPLACE"), ("ON CONFLICT REPLACE", "INSERT"):
            for primary_key in "k, v", "id":
                g.ok("DROP TABLE r; CREATE TABLE r(id INTEGER, k INT NOT NULL %s DEFAULT %d, v, PRIMARY KEY (%s));"
                     "ALTER TABLE r PARTITION BY (k)" % (clause, default, primary_key))
                g.ok(verb + " INTO r(k, v) VALUES (NULL, 1)")
                g.ok(verb + " INTO r(k, v) VALUES (?, 2)", [None], at=2)
                g.ok(verb + " INTO r(k, v) SELECT NULL, 3 UNION ALL SELECT NULL, 4")
                g.ok("INSERT OR IGNORE INTO r(k, v) VALUES (NULL, 5)")
                assert g.query("INSERT OR ABORT INTO r(k, v) VALUES (NULL, 6)").code == "CONSTRAINT"
                assert g.query("SELECT sum(v) FROM r WHERE k = ?", [default]).value == 10
