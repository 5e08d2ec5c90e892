"""An extension replaces NOCASE, so claims, hash joins and routing cannot assume SQLite's own."""
import os

from support.claims import PATIENT, begin, waiting
from support.federation import at, two
from support.group import Group
from support.harness import build_preloaded, scenario


def with_other_nocase(ctx):
    library = os.path.join(ctx.directory, "other_nocase.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "other_nocase.c"), library)
    return {"sql": {"extensions": [library]}}


def names(table, letter, count):
    return ("CREATE TABLE {0}(name TEXT COLLATE NOCASE);"
            "INSERT INTO {0} SELECT '{1}' || value FROM generate_series(1, {2})").format(table, letter, count)


@scenario(start=False, cases={
    "of_a_row": ("users", "SELECT n FROM users WHERE name = 'é'"),
    "of_a_joined_row": ("stock", "SELECT s.n FROM users u CROSS JOIN stock s WHERE +name = 'é' AND s.id = u.id"),
    "by_an_added_collation": ("stock", "SELECT s.n FROM users u CROSS JOIN stock s "
                                       "WHERE name <> 'x' COLLATE FOLDED AND s.id = u.id")})
def read_committed_sees_a_change(ctx, table, select):
    c = ctx.cluster(replicas=0, settings={**with_other_nocase(ctx), "query": PATIENT}).start()
    c.ok("CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE, n);"
         "CREATE TABLE stock(id INTEGER PRIMARY KEY, n);"
         "CREATE TABLE own(n); INSERT INTO users VALUES (1, 'É', 0); INSERT INTO stock VALUES (1, 0)")
    s = begin(c, "INSERT INTO own VALUES (1)")
    for n in 1, 2:
        c.ok("UPDATE %s SET n = %d" % (table, n))
        assert s.value(select) == n


@scenario(start=False)
def tables_with_accented_names_have_row_locks(ctx):
    c = ctx.cluster(replicas=0, settings={**with_other_nocase(ctx), "query": PATIENT}).start()
    tables = "Éz", "éa", "éb", "éc"
    c.ok("".join("CREATE TABLE {0}(n); INSERT INTO {0} VALUES (0);".format(table) for table in tables))
    for table in tables:
        s = begin(c, "SELECT n FROM %s FOR UPDATE" % table)
        update = waiting(c, c.ok, "UPDATE %s SET n = 1" % table)
        s.run("COMMIT")
        update.result()


@scenario(start=False)
def a_federated_join_finds_all_pairs(ctx):
    settings = with_other_nocase(ctx)
    a, b = two(ctx, b_settings=settings, **settings)
    a.ok(names("here", "é", 1500))
    b.ok(names("there", "É", 300))
    assert a.query("SELECT count(*) FROM here h CROSS JOIN %s t ON t.name = h.name" % at(b, "there")).rows == [[300]]
    b.ok("CREATE TABLE f(name TEXT COLLATE FOLDED); INSERT INTO f VALUES ('É1'); CREATE INDEX i ON f(name);"
         "CREATE VIEW hidden AS SELECT name FROM f INDEXED BY i")
    join = "SELECT count(*) FROM here h CROSS JOIN %s v ON v.name = h.name" % at(b, "hidden")
    assert "with COLLATE" in a.query(join).must_fail(400, "SQL_ERROR")["message"]
    assert a.query(join + " COLLATE FOLDED").value == 1


@scenario(start=False)
def a_group_searches_all_partitions(ctx):
    g = Group(ctx, settings=with_other_nocase(ctx))
    g.ok("CREATE TABLE t(k TEXT PRIMARY KEY); ALTER TABLE t PARTITION BY (k)")
    g.ok("INSERT INTO t SELECT 'É' || value FROM generate_series(1, 10)")
    for i in range(1, 11):
        assert g.query("SELECT k FROM t WHERE k COLLATE NOCASE = ?", ["é%d" % i]).rows == [["É%d" % i]]


@scenario(start=False, cases={"replaced": ("NOCASE",), "added": ("FOLDED",)})
def a_join_in_a_group_finds_all_pairs(ctx, collation):
    g = Group(ctx, settings=with_other_nocase(ctx))
    for table, letter, count in ("a", "é", 1500), ("b", "É", 300):
        g.ok("CREATE TABLE {0}(id INT PRIMARY KEY, name TEXT COLLATE {1}); ALTER TABLE {0} PARTITION BY (id)".format(
            table, collation))
        g.ok("INSERT INTO %s SELECT value, '%s' || value FROM generate_series(1, %d)" % (table, letter, count))
    assert g.query("SELECT count(*) FROM a CROSS JOIN b ON b.name = a.name").rows == [[300]]


@scenario(start=False)
def a_group_tells_accented_names_apart(ctx):
    g = Group(ctx, settings=with_other_nocase(ctx))
    tables = "Éz", "éa", "éb", "éc"
    g.ok("".join("CREATE TABLE {0}(k INT PRIMARY KEY); ALTER TABLE {0} PARTITION BY (k); INSERT INTO {0} VALUES (1);"
                 "CREATE VIEW {0}v AS SELECT k FROM {0};".format(table) for table in tables))
    for table in tables:
        assert g.explain("SELECT * FROM " + table)[0] == ("split", "1,2"), table
        assert g.query("SELECT count(*) FROM %sv a JOIN éa b ON a.k < b.k + 1" % table).rows == [[1]]
    twin = g.query("CREATE TABLE Éa(k INT PRIMARY KEY); ALTER TABLE Éa COPY TO ALL PARTITIONS")
    assert '"éa"' in twin.must_fail(403, "FORBIDDEN")["message"]


@scenario(start=False)
def a_partition_key_cannot_have_a_replaced_collation(ctx):
    def refused(sql):
        assert "an extension replaces it" in g.query(sql).must_fail(403, "FORBIDDEN")["message"]

    g = Group(ctx)
    g.ok("CREATE TABLE old(k TEXT COLLATE NOCASE PRIMARY KEY); ALTER TABLE old PARTITION BY (k);"
         "INSERT INTO old VALUES ('é')")
    for c in g.clusters.values():
        c.stop()
        c.config.update(with_other_nocase(ctx))
        c.write_config()
        c.start()
    refused("INSERT INTO old VALUES ('ü')")
    g.ok("CREATE TABLE t(k TEXT PRIMARY KEY); ALTER TABLE t PARTITION BY (k)")
    g.ok("INSERT INTO t SELECT k FROM old; DROP TABLE old")
    refused("CREATE UNIQUE INDEX folded ON t(k COLLATE nocase)")
    for columns in "k TEXT COLLATE NOCASE, id INTEGER PRIMARY KEY", "k TEXT, PRIMARY KEY (k COLLATE NOCASE)":
        refused("CREATE TABLE u(%s); ALTER TABLE u PARTITION BY (k)" % columns)
    g.ok("CREATE INDEX folded ON t(k COLLATE NOCASE); INSERT INTO t VALUES ('É')")
