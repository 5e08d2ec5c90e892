"""Writes whose result could depend on how their rows are spread: a group does what SQLite does, or refuses."""
import sqlite3

from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, fails, open_stream
from support.released_data import cluster_in, enter
from support.transfer import grizzly, save


def check_placed(g, table, key):
    """A statement that names a key finds all its rows."""
    for value, count in g.query("SELECT %s, count(*) FROM %s GROUP BY 1" % (key, table)).rows:
        assert g.query("SELECT count(*) FROM %s WHERE %s IS ?1 AND %s = ?1" % (table, key, key), [value]).value == count


@scenario(start=False)
def a_read_has_one_time_in_all_partitions(ctx):
    g = Group(ctx)
    g.ok("CREATE TABLE t(k INT PRIMARY KEY); ALTER TABLE t PARTITION BY (k);"
         "INSERT INTO t SELECT value FROM generate_series(1, 20)")
    times = "SELECT min(julianday('now') + 0 * k), max(julianday('now') + 0 * k), julianday('now') FROM t"
    assert g.explain(times)[0] == ("split", "1,2")
    for _ in range(10):
        for row in g.query(times).rows + open_stream(g[2]).rows(times):
            assert len(set(row)) == 1, row


@scenario(start=False)
def keys_come_from_defaults(ctx):
    g = Group(ctx)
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


def series(count):
    return "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) " % count


def refused(answer, words):
    assert words in answer.must_fail(403, "FORBIDDEN")["message"], answer


@scenario(start=False)
def a_value_for_all_rows_is_computed_once(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE job(id INTEGER PRIMARY KEY, v); ALTER TABLE job PARTITION BY (id);
            CREATE TABLE ref(x INTEGER PRIMARY KEY); ALTER TABLE ref COPY TO ALL PARTITIONS;
            CREATE VIEW pick AS SELECT random() AS r;"""
         + series(20) + "INSERT INTO job(id) SELECT i FROM n;" + series(2000) + "INSERT INTO ref SELECT i FROM n")
    for sql, way, rows, values in [
            ("UPDATE job SET v = (SELECT hex(randomblob(8)))", "general", 20, 1),
            ("UPDATE job SET v = (SELECT x FROM ref ORDER BY random() LIMIT 1)", "general", 20, 1),
            ("UPDATE job SET v = (SELECT r FROM pick)", "general", 20, 1),
            ("UPDATE job SET v = r FROM pick", "general", 20, 1),
            ("UPDATE job SET (v) = (SELECT random()) WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8)", "general", 8, 1),
            ("WITH c AS MATERIALIZED (SELECT random() AS r) UPDATE job SET v = (SELECT r FROM c WHERE id)",
             "general", 20, 1),
            ("UPDATE job SET v = id WHERE id IN (SELECT x FROM ref WHERE x <= 20 ORDER BY random() LIMIT 7)",
             "general", 7, 7),
            ("UPDATE job SET v = 1 + (row_number() OVER ()) FROM ref WHERE x = id", "general", 20, 20),
            ("UPDATE job SET v = max(x, 0) + (SELECT count(*) OVER ()) FROM ref WHERE x = id", "general", 20, 20),
            ("UPDATE job SET v = (SELECT random() FROM ref WHERE x = id)", "general", 20, 20),
            ("UPDATE job SET v = random() WHERE id IN (SELECT x FROM ref)", "split", 20, 20)]:
        assert g.explain(sql) == [(way, "1,2")], sql
        g.ok("UPDATE job SET v = NULL;" + sql, at=2)
        assert g.query("SELECT count(v), count(DISTINCT v) FROM job").rows == [[rows, values]], sql
    summed = g.query("UPDATE job SET v = sum(x) FROM ref WHERE x = id RETURNING v")
    assert summed.code == "SQL_ERROR" or summed.rows == [[210]], summed  # A newer SQLite does not allow it.

    upsert = "INSERT INTO job(id) SELECT x FROM ref WHERE x <= %d ON CONFLICT DO UPDATE SET v = %s"
    refused(g.query(upsert % (20, "(SELECT random())")), "one random value")
    refused(g.query("DELETE FROM job RETURNING (SELECT r FROM pick)"), "one random value")
    g.ok(upsert % (1, "(SELECT random())"))
    g.ok(upsert % (20, "random()"))
    assert g.query("SELECT count(DISTINCT v) FROM job").value == 20
    for clauses in ("DO UPDATE SET v = (SELECT random()) + ?1", "DO UPDATE SET v = ?1 WHERE (SELECT random()) > 0",
                    "(id) DO UPDATE SET v = (SELECT r FROM pick) WHERE id > ?1 ON CONFLICT DO NOTHING RETURNING ?1"):
        sql = "INSERT INTO job(id) SELECT x FROM ref WHERE x <= 20 ON CONFLICT " + clauses
        refused(g.query(sql, [0]), "one random value")


@scenario(start=False)
def a_search_for_a_random_value_is_refused(ctx):
    g = Group(ctx)
    any_id = "abs(random() % 20) + 1"
    g.ok("""CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, v); CREATE INDEX t_name ON t(name);
            CREATE TABLE plain(x INTEGER PRIMARY KEY, v); CREATE TABLE ref(x INTEGER PRIMARY KEY);
            ALTER TABLE t PARTITION BY (id); ALTER TABLE ref COPY TO ALL PARTITIONS;
            CREATE VIEW pick(n) AS SELECT id FROM t WHERE id = {0};
            CREATE VIEW any_ref AS SELECT x FROM ref WHERE x = {0};""".format(any_id)
         + series(20) + "INSERT INTO t SELECT i, 'n' || i, 0 FROM n;"
         "INSERT INTO plain SELECT id, 0 FROM t; INSERT INTO ref SELECT id FROM t")
    for sql in ["SELECT id FROM t WHERE id = {0}",
                "SELECT id FROM t WHERE name = 'n' || ({0})",
                "SELECT id FROM t WHERE id IN ({0}, 100)",
                "SELECT id FROM t WHERE id = abs(random() % (SELECT max(id) FROM t)) + 1",
                "SELECT id FROM t WHERE id = instr('0123456789ABCDEF', substr(hex(randomblob(1)), 2))",
                "SELECT x FROM plain WHERE x = (SELECT id FROM t WHERE id = {0})",
                "SELECT n FROM pick",
                "UPDATE t SET v = v + 1 WHERE id = {0} RETURNING id",
                "UPDATE t SET v = 0 FROM json_each(json_array({0})) j WHERE t.id = j.value RETURNING t.id",
                "UPDATE plain SET v = (SELECT name FROM t WHERE id = x) WHERE x = {0} RETURNING x",
                "INSERT INTO plain(v) SELECT name FROM t WHERE id = {0} RETURNING v",
                "BEGIN; DELETE FROM t WHERE id = {0} RETURNING id; ROLLBACK"]:
        assert "AS MATERIALIZED" in g.query(sql.format(any_id)).must_fail(400, "SQL_ERROR")["message"], sql
    assert "AS MATERIALIZED" in g.query("EXPLAIN PARTITIONS UPDATE t SET v = x FROM any_ref").message

    drawn = "WITH drawn AS MATERIALIZED (SELECT %s AS n) " % any_id
    for sql in ["SELECT id FROM t, drawn WHERE id = n", "SELECT id FROM t WHERE id = (SELECT n FROM drawn)",
                "SELECT id FROM t WHERE name = (SELECT 'n' || (%s))" % any_id,
                "UPDATE t SET v = 1 FROM drawn WHERE id = n RETURNING id",
                "UPDATE t SET v = 2 WHERE id IN drawn RETURNING id"]:
        answers = [g.ok(drawn + sql, at=1 + i % 2)["rows"] for i in range(20)]
        assert all(len(rows) == 1 for rows in answers) and len({rows[0][0] for rows in answers}) > 2, sql

    sample = "SELECT count(*) FROM t WHERE (id, id + 1) IN (SELECT id, id + 1 FROM t ORDER BY random() LIMIT 3)"
    assert [g.query(sample).value for _ in range(5)] == [3] * 5

    # SQLite draws a value for each row here.
    assert g.explain("UPDATE t SET v = random() WHERE name = 'n1'")[0][0] == "split"
    for sql in "SELECT id FROM t WHERE random() % 2", "UPDATE t SET v = 0 WHERE random() % 2 RETURNING id":
        assert any(0 < len(g.ok(sql)["rows"]) < 20 for _ in range(5)), sql
    for source in "t a, t b", "(SELECT a.id FROM t a, t b GROUP BY a.id, b.id)", "(SELECT 1 FROM t a, t b LIMIT 400)":
        assert 0 < g.query("SELECT count(*) FROM %s WHERE random() %% 2" % source).value < 400, source


@scenario(start=False)
def a_dump_that_fills_a_child_first_needs_the_pragma_or_the_importer(ctx):
    source = sqlite3.connect(":memory:")
    source.executescript("CREATE TABLE user(id INTEGER PRIMARY KEY); CREATE TABLE address(user REFERENCES user);"
                         "INSERT INTO user VALUES (7); INSERT INTO address VALUES (7)")
    dump = "\n".join(source.iterdump())
    source.close()
    for c in Group(ctx)[1], ctx.cluster(replicas=0).start():
        assert "PRAGMA foreign_keys=OFF" in c.query(dump).must_fail(400, "SQL_ERROR")["message"]
        s = open_stream(c)
        with fails("SQLITE_ERROR", "PRAGMA foreign_keys=OFF"):
            s.run(*dump.splitlines()[:3])
        s.run("ROLLBACK")
        c.ok("PRAGMA foreign_keys=OFF;" + dump)
        c.query("DROP TABLE user").must_fail(409, "CONSTRAINT")
        c.ok("DROP TABLE user; DROP TABLE address")
        grizzly(c, "import", save(c, dump), "--format", "sql")
        assert c.query("SELECT id FROM address JOIN user ON id = user").rows == [[7]]


@scenario(start=False, cases={"cluster": (False,), "group": (True,)})
def an_imported_dump_leaves_no_orphan_in_a(ctx, is_group):
    c = Group(ctx)[1] if is_group else ctx.cluster(replicas=0).start()
    c.ok("CREATE TABLE shop(k INT PRIMARY KEY); CREATE TABLE sale(k INT PRIMARY KEY REFERENCES shop);" +
         is_group * "ALTER TABLE shop PARTITION BY (k); ALTER TABLE sale PARTITION BY (k)")
    c.ok("PRAGMA foreign_keys=OFF; INSERT INTO sale VALUES (0)")  # an older orphan, which stops no import
    source = sqlite3.connect(":memory:")
    source.executescript("CREATE TABLE user(id INTEGER PRIMARY KEY AUTOINCREMENT, name, boss REFERENCES user);"
                         "CREATE UNIQUE INDEX names ON user(name); CREATE TABLE address(user REFERENCES user(name));"
                         "INSERT INTO user VALUES (7, 'Al', 8), (8, 'Bo', NULL); INSERT INTO address VALUES ('Al')")
    dump = "\n".join(source.iterdump())
    source.close()
    broken = dump.replace("'Al',8", "'Al',9")
    for script in [broken, dump.replace("('Al')", "('Cy')")] + [dump + "INSERT INTO sale VALUES (%d);" % k
                                                                for k in range(1, 5)]:
        grizzly(c, "import", save(c, script), code=1, says=["without their parents", "nothing was written"])
    grizzly(c, "import", save(c, dump + "\nINSERT INTO user(id) VALUES (7);"), code=1,
            says=["line %d: UNIQUE" % (dump.count("\n") + 2), "nothing was written"])
    grizzly(c, "import", save(c, dump))
    assert c.query("SELECT id FROM address JOIN user ON name = user").rows == [[7]]
    c.ok("DROP TABLE user; DROP TABLE address")
    grizzly(c, "import", save(c, "PRAGMA foreign_keys=OFF;" + broken))
    assert c.query("SELECT boss FROM user WHERE id = 7").value == 9


@scenario(replicas=0)
def an_imported_script_runs_the_actions_of_its_triggers(c):
    script = ("CREATE TABLE bus(id INTEGER PRIMARY KEY); CREATE TABLE seat(bus REFERENCES bus ON DELETE CASCADE);"
              "CREATE TABLE scrap(n); CREATE TRIGGER s AFTER INSERT ON scrap BEGIN DELETE FROM bus; END;"
              "INSERT INTO bus VALUES (1); INSERT INTO seat VALUES (1); INSERT INTO scrap VALUES (1);")
    grizzly(c, "import", save(c, script))
    assert c.query("SELECT * FROM seat").rows == []


@scenario(start=False)
def cascades_draw_other_random_values_in_each_partition(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE ref(code PRIMARY KEY, v); ALTER TABLE ref COPY TO ALL PARTITIONS; CREATE TABLE plain(x);
            CREATE TABLE item(k INT PRIMARY KEY, code REFERENCES ref ON UPDATE CASCADE);
            CREATE TABLE log(k INT, id DEFAULT (randomblob(16)), PRIMARY KEY (k, id));
            ALTER TABLE item PARTITION BY (k); ALTER TABLE log PARTITION BY (k);
            INSERT INTO ref VALUES (1, 0), (2, 0); INSERT INTO plain VALUES (7);"""
         + series(12) + "INSERT INTO item SELECT i, 1 + i % 2 FROM n")
    for insert in "log VALUES (NEW.k, randomblob(16))", "log(k) VALUES (NEW.k)":
        g.ok("DROP TRIGGER IF EXISTS tr; CREATE TRIGGER tr AFTER UPDATE ON item BEGIN INSERT INTO %s; END" % insert)
        for value in "0", "random()", "(SELECT x FROM plain)":
            g.ok("DELETE FROM log; UPDATE ref SET code = code + 10, v = " + value)
            assert g.query("SELECT count(*), count(DISTINCT id) FROM log").rows == [[12, 12]], (insert, value)
            g.wait_unlocked()
            assert g.query("SELECT * FROM ref").rows == g.query("SELECT * FROM ref", at=2).rows

    g.ok("""CREATE TABLE tag(name PRIMARY KEY, token DEFAULT (randomblob(16)), other DEFAULT (random()));
            ALTER TABLE tag COPY TO ALL PARTITIONS; INSERT INTO tag(name) VALUES ('a');
            ALTER TABLE item ADD tag REFERENCES tag ON DELETE SET NULL ON UPDATE CASCADE; UPDATE item SET tag = 'a';
            DELETE FROM log""")
    g.ok("REPLACE INTO tag(name) VALUES (?), ('b')", ["a"])
    assert g.query("SELECT count(*), count(DISTINCT id) FROM log").rows == [[12, 12]]
    open_stream(g[2]).run("BEGIN", "WITH w(n) AS (SELECT x FROM plain) INSERT INTO tag(Other, name) SELECT n, n FROM w "
                          "WHERE 1 ON CONFLICT DO UPDATE SET name = excluded.name", "COMMIT")
    g.wait_unlocked()
    assert g.query("SELECT count(DISTINCT token), count(DISTINCT other), sum(other = 7) FROM tag").rows == [[3, 3, 1]]
    assert g.query("SELECT * FROM tag").rows == g.query("SELECT * FROM tag", at=2).rows


@scenario(start=False)
def the_rules_hold_for_objects_that_are_dropped_again(ctx):
    g = Group(ctx)
    g.ok("CREATE TABLE t(k INT PRIMARY KEY, v); ALTER TABLE t PARTITION BY (k); CREATE TABLE plain(x)")
    fill = series(9) + "INSERT OR IGNORE INTO %s SELECT i, 1 FROM n"
    index, trigger = "CREATE UNIQUE INDEX o ON t(v)", "CREATE TRIGGER o BEFORE INSERT ON %s BEGIN %s; END"
    for create, use, drop, words in [
            (index, fill % "t", "DROP INDEX o", "must contain its key"),
            (trigger % ("t", "DELETE FROM t"), fill % "t", "DROP TRIGGER IF EXISTS main.O", "stay on its row"),
            (trigger % ("t", "SELECT RAISE(IGNORE) FROM plain"), fill % "t", "DROP TRIGGER o", "ordinary table"),
            (trigger % ("plain", "SELECT RAISE(IGNORE) FROM t"), "INSERT INTO plain VALUES (1)", "DROP TRIGGER o",
             "partitioned table"),
            ("CREATE TABLE o(k INT PRIMARY KEY, v UNIQUE); ALTER TABLE o PARTITION BY (k)", fill % "o", "DROP TABLE o",
             "must contain its key")]:
        refused(g.query(";".join([create, use, "CREATE TABLE other(a)", drop])), words)
        s = open_stream(g[2]).run("BEGIN", *create.replace("); ALTER", ")|ALTER").split("|"), use, drop)
        with fails("SQLITE_AUTH", words):
            s.run("COMMIT")
        s.pipeline(CLOSE)
        g.ok(";".join([create, drop, use if "INTO o" not in use else "SELECT 1", "DELETE FROM t; DELETE FROM plain"]))
    g.ok(";".join([index, "INSERT INTO plain VALUES (1)", "DROP INDEX o"]))
    g.ok(";".join(["CREATE UNIQUE INDEX o ON t(v, k)", fill % "t", "DROP INDEX o"]))


@scenario(start=False)
def the_rules_hold_for_a_trigger_whose_tables_are_replaced(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE t(k INT PRIMARY KEY); ALTER TABLE t PARTITION BY (k);
            CREATE TABLE plain(x); INSERT INTO plain VALUES (1);
            CREATE VIEW v AS SELECT * FROM plain; CREATE VIEW keys AS SELECT k FROM t;
            CREATE VIEW guard AS SELECT 0 AS k;
            CREATE TRIGGER g INSTEAD OF INSERT ON guard BEGIN SELECT RAISE(ABORT, 'no') FROM plain WHERE x = 2; END""")
    use = "CREATE TRIGGER o BEFORE INSERT ON t BEGIN %s; END;" + series(9) + "INSERT INTO t SELECT i FROM n; %s"
    skip = "SELECT RAISE(IGNORE) FROM "
    for body, replace in [(skip + "v", "DROP VIEW v; CREATE VIEW v AS SELECT 1"),
                          (skip + "keys", "DROP VIEW keys; CREATE VIEW keys AS SELECT 1"),
                          (skip + "plain", "DROP TABLE plain; CREATE VIEW plain AS SELECT 1"),
                          (skip + "plain", "ALTER TABLE plain RENAME TO p; DROP TABLE p"),
                          ("INSERT INTO guard VALUES (1)", "DROP TRIGGER g")]:
        refused(g.query(use % (body, replace)), 'trigger "o"')
    g.ok("CREATE TABLE empty(x);" + use % (skip + "empty", "ALTER TABLE empty COPY TO ALL PARTITIONS; DROP VIEW v"))


@scenario(start=False)
def a_foreign_key_that_is_dropped_again_misses_no_child(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE t(k INT PRIMARY KEY); ALTER TABLE t PARTITION BY (k); CREATE TABLE plain(x PRIMARY KEY);
            CREATE TABLE kid(k INT PRIMARY KEY); ALTER TABLE kid PARTITION BY (k)""")
    far, = g.keys_of(2, "t", "k")
    g.ok("INSERT INTO t VALUES (%d); INSERT INTO kid VALUES (%d); INSERT INTO plain VALUES (1)" % (far, far))
    ordinary = "CREATE TABLE o(a); INSERT INTO o VALUES (0); ALTER TABLE o ADD k REFERENCES T;"
    # The child gets its parent while foreign keys are off. SQLite would then refuse to delete that parent.
    link = "PRAGMA foreign_keys=OFF; %s; PRAGMA foreign_keys=ON;"
    orphan = ordinary + link % ("UPDATE o SET k = %d" % far) + "DELETE FROM t;"
    for drop in "DROP TABLE o", "ALTER TABLE o DROP k", "ALTER TABLE o RENAME TO p; DROP TABLE p", "DROP TABLE t":
        refused(g.query(orphan + drop), "foreign key of the ordinary")
    refused(g.query("ALTER TABLE kid ADD x REFERENCES plain;" + link % "UPDATE kid SET x = 1"
                    + "UPDATE plain SET x = 2; ALTER TABLE kid DROP x"), "foreign key of the partitioned")
    g.ok(ordinary + "INSERT INTO t VALUES (1000); DROP TABLE o")
    g.ok("PRAGMA foreign_keys=OFF;" + ordinary + "DELETE FROM t; DROP TABLE o")


@scenario(start=False)
def a_trigger_uses_the_tables_of_its_views_triggers(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE t(k INT PRIMARY KEY); ALTER TABLE t PARTITION BY (k); CREATE TABLE banned(k);
            CREATE TABLE ref(k); ALTER TABLE ref COPY TO ALL PARTITIONS;
            CREATE VIEW guard AS SELECT 0 AS k; CREATE VIEW front AS SELECT 0 AS k;
            CREATE TRIGGER g1 INSTEAD OF INSERT ON guard BEGIN SELECT RAISE(ABORT, 'no') FROM banned; END;
            CREATE TRIGGER g2 INSTEAD OF UPDATE ON guard BEGIN SELECT RAISE(ABORT, 'no') FROM ref; END;
            CREATE TRIGGER f INSTEAD OF DELETE ON front BEGIN INSERT INTO guard VALUES (1); END""")
    trigger = "CREATE TRIGGER tr BEFORE INSERT ON %s BEGIN %s; END"
    for table in "t", "ref":
        for body in "INSERT INTO guard VALUES (NEW.k)", "DELETE FROM front":
            refused(g.query(trigger % (table, body)), 'ordinary table "banned"')
    g.ok(trigger % ("t", "UPDATE guard SET k = 1"))
    refused(g.query("CREATE TRIGGER g3 INSTEAD OF UPDATE ON guard BEGIN DELETE FROM banned; END"), "banned")


@scenario(start=False)
def a_trigger_that_0_7_0_has_accepted_blocks_nothing_else(ctx):
    """0.7.0 has run these statements, and then created the trigger `old`:

    CREATE TABLE t(k INT PRIMARY KEY); ALTER TABLE t PARTITION BY (k); CREATE TABLE banned(k);
    CREATE VIEW guard AS SELECT 0 AS k;
    CREATE TRIGGER g INSTEAD OF INSERT ON guard BEGIN SELECT RAISE(ABORT, 'no') FROM banned; END
    """
    c = cluster_in(ctx, enter(ctx, "0.7.0-refused-trigger") / "data", replicas=0).start()
    trigger = "CREATE TRIGGER %s BEFORE INSERT ON t BEGIN INSERT INTO guard VALUES (NEW.k); END;"
    c.ok("ALTER TABLE t ADD v")
    open_stream(c).run("BEGIN", "CREATE TABLE plain(x)", "INSERT INTO plain VALUES (1)", "COMMIT", "DROP TABLE plain")
    g = Group(ctx, first=c)
    for at in 1, 2:
        refused(g.query(trigger % "new", at=at), '"new"')
        g.ok("REPLACE INTO t(k) VALUES (?)", g.keys_of(1, "t", "k"), at=at)
        refused(g.query("INSERT INTO t(k) VALUES (?)", g.keys_of(2, "t", "k"), at=at), '"old"')  # It would miss rows.
        g.ok("CREATE TABLE u(k INT PRIMARY KEY)", at=at)
        g.ok("ALTER TABLE u PARTITION BY (k)", at=at)
        g.ok("CREATE INDEX by_k ON u(k)", at=at)
        open_stream(g[at]).run("BEGIN", "DROP TABLE u", "UPDATE t SET v = 1", "COMMIT")
    g.ok("DROP TRIGGER old")
    refused(g.query(trigger % "old"), '"old"')


@scenario(start=False)
def a_cascade_cannot_change_a_key_behind_a_virtual_column(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE ref(code INT PRIMARY KEY); ALTER TABLE ref COPY TO ALL PARTITIONS;
            CREATE TABLE t(v AS (1), id INTEGER PRIMARY KEY, k INT REFERENCES ref ON UPDATE CASCADE ON DELETE SET NULL,
                           other REFERENCES ref ON UPDATE CASCADE);
            ALTER TABLE t PARTITION BY (k);"""
         + series(9) + "INSERT INTO ref SELECT i FROM n; INSERT INTO t(k, other) SELECT code, 9 FROM ref LIMIT 8")
    for sql in "UPDATE ref SET code = code + 100", "DELETE FROM ref WHERE code = 1 RETURNING code":
        refused(g.query(sql), "t.k cannot be changed")
    g.ok("UPDATE ref SET code = 10 WHERE code = 9")
    assert g.query("SELECT sum(k), sum(other) FROM t").rows == [[36, 80]]
    check_placed(g, "t", "k")


@scenario(start=False)
def a_general_update_keeps_what_its_triggers_change(ctx):
    g, model = Group(ctx), sqlite3.connect(":memory:")
    schema = "CREATE TABLE t(k INT, i INT, n, m, twice AS (2 * m), PRIMARY KEY (k, i)); CREATE TABLE plain(x);"
    g.ok(schema + "ALTER TABLE t PARTITION BY (k)")
    model.executescript(schema)

    def run(sql):
        g.ok(sql)
        model.executescript(sql)
        assert [tuple(row) for row in g.query("SELECT * FROM t ORDER BY k, i").rows] == \
            model.execute("SELECT * FROM t ORDER BY k, i").fetchall(), sql
    run(series(12) + "INSERT INTO t SELECT i % 4, i / 4, 0, 0 FROM n; INSERT INTO plain VALUES (0), (1), (2), (3)")
    trigger = "DROP TRIGGER IF EXISTS tr; CREATE TRIGGER tr AFTER UPDATE OF n ON t BEGIN %s; END"
    later = "UPDATE t SET %s + 100 WHERE k = NEW.k AND i = NEW.i + 1"
    upsert = "INSERT INTO t VALUES (NEW.k, 2, 0, 0) ON CONFLICT DO UPDATE SET m = m + 1"
    for body, column in (later % "n = n", "n"), (later % "m = m", "m"), (later % "m = m", "twice"), (upsert, "m"):
        run(trigger % body)
        run("UPDATE t SET n = %s + 1 WHERE k IN (SELECT x FROM plain)" % column)
        subquery = "UPDATE t SET n = %s + (SELECT max(x) FROM plain)" % column
        refused(g.query(subquery), "later row")
        run(subquery + " WHERE i = 1")
        run("UPDATE t SET n = i + (SELECT max(x) FROM plain)")
        run("UPDATE t SET n = %s + x FROM plain WHERE x = k" % column)
    run("CREATE TABLE other(i, m); INSERT INTO other VALUES (1, 5), (2, 6);" + trigger % (later % "m = m"))
    for value in "(SELECT m FROM other WHERE i = t.i)", "(SELECT sum(o.m) FROM other o)":
        run("UPDATE t SET n = " + value)
    run('UPDATE t AS a SET (n, m) = (SELECT "m", m + 1 FROM other WHERE i = a.i)')
    for value in "t.m FROM other", '"m" FROM plain', "main.t.m FROM other", "max(u.m) FROM t u, plain":
        refused(g.query("UPDATE t SET n = (SELECT %s)" % value), "later row")
    run(trigger % "UPDATE t SET m = m + 1 WHERE k = NEW.k AND NEW.i = i")
    run("UPDATE t SET n = m + (SELECT max(x) FROM plain)")


def beside_sqlite(ctx, schema, partitioning):
    """A group, and a function that runs a statement there and in SQLite, and compares the rows in any order."""
    g, model = Group(ctx), sqlite3.connect(":memory:")
    g.ok(schema + partitioning)
    model.executescript(schema)

    def run(sql, *params):
        ours = [tuple(row) for row in g.ok(sql, list(params) or None).get("rows", [])]
        assert sorted(ours, key=repr) == sorted(model.execute(sql, params), key=repr), sql
    return g, run


@scenario(start=False)
def the_subqueries_of_a_general_update_see_its_earlier_rows(ctx):
    g, run = beside_sqlite(ctx, """
        CREATE TABLE t(k INT, i INT, v, PRIMARY KEY (k, i)); CREATE TABLE log(k INT, i INT, PRIMARY KEY (k, i));
        CREATE TABLE plain(i INTEGER PRIMARY KEY, v); CREATE TABLE ref(i INTEGER PRIMARY KEY, v);
        CREATE TRIGGER tr AFTER UPDATE ON t BEGIN INSERT OR IGNORE INTO log VALUES (NEW.k, NEW.i); END;""", """
        ALTER TABLE t PARTITION BY (k); ALTER TABLE log PARTITION BY (k); ALTER TABLE ref COPY TO ALL PARTITIONS""")
    for insert in "t SELECT i % 4, i, 1", "plain SELECT i, 1", "ref SELECT i, 1":
        run(series(12) + "INSERT INTO %s FROM n" % insert)
    where = " WHERE i IN (SELECT i FROM plain WHERE i > ?) RETURNING *"
    run("UPDATE t SET v = ? + (SELECT count(*) FROM log WHERE log.k = t.k)" + where, 1, 0)
    run("WITH c AS NOT MATERIALIZED (SELECT * FROM t) UPDATE t SET v = (SELECT sum(v) FROM c WHERE k = t.k)" + where, 1)
    run("UPDATE t SET v = (SELECT count(*) FROM plain, t u WHERE u.k <> t.k)" + where, 1)
    for table in "plain", "ref":
        run("UPDATE %s AS a SET v = (SELECT sum(v) FROM %s WHERE i <= a.i) WHERE i IN (SELECT i FROM t) RETURNING *"
            % (table, table))
    run("UPDATE ref SET v = (SELECT count(*) FROM plain p, ref r WHERE p.i < ref.i) RETURNING *")
    run("UPDATE plain SET v = (SELECT count(*) FROM plain p, t WHERE t.i < plain.i) RETURNING *")
    run("CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT)")
    g.ok("ALTER TABLE counted COPY TO ALL PARTITIONS")
    run("INSERT INTO counted DEFAULT VALUES")
    run("WITH c AS (SELECT i FROM plain) UPDATE sqlite_sequence SET seq = (SELECT max(i) FROM c)")
    run("INSERT INTO counted DEFAULT VALUES RETURNING id")


@scenario(start=False)
def not_in_sees_a_null_key_in_another_partition(ctx):
    g, run = beside_sqlite(ctx, "CREATE TABLE c(id INTEGER PRIMARY KEY); CREATE TABLE o(n INTEGER PRIMARY KEY, c INT);",
                           "ALTER TABLE c PARTITION BY (id); ALTER TABLE o PARTITION BY (c)")
    run(series(12) + "INSERT INTO c SELECT i FROM n")
    run("INSERT INTO o(c) VALUES (1), (2), (NULL)")
    for test in "id NOT IN %s", "id IN %s IS NULL", "(id IN %s) = 0", "(id > 0 AND (id IN %s) OR 0) IS NULL":
        run("SELECT id FROM c WHERE " + test % "(SELECT c FROM o)")
    for p in 1, 2:
        run("SELECT c FROM o WHERE c NOT IN (SELECT id FROM c WHERE id + 0 = ?)", *g.keys_of(p, "c", "id"))
    run("DELETE FROM c WHERE id NOT IN (SELECT c FROM o) RETURNING id")
    for test in "id IN (SELECT c FROM o)", "(abs(id) = 5 OR id IN (SELECT c FROM o))", "id NOT IN (SELECT id FROM c)":
        run("SELECT id FROM c WHERE " + test)
        assert g.explain("SELECT id FROM c WHERE " + test)[0][0] == "split"


@scenario(start=False)
def a_column_without_an_alias_keeps_its_name(ctx):
    columns = ["(SELECT count(*) FROM t u INDEXED BY i WHERE u.v = t.v)",
               "(SELECT count(*) FROM sqlite_schema WHERE name = 't')",
               "(SELECT highlight(f, 0, '[', ']') FROM f WHERE f MATCH 'a')"]
    g, run = beside_sqlite(ctx, """
        CREATE TABLE t(k INT PRIMARY KEY, v); CREATE INDEX i ON t(v); CREATE VIRTUAL TABLE f USING fts5(x);
        CREATE VIEW named AS SELECT k, %s FROM t;""" % ", ".join(columns), "ALTER TABLE t PARTITION BY (k)")
    run(series(6) + "INSERT INTO t SELECT i, i % 2 FROM n")
    run("INSERT INTO f VALUES ('a b')")
    for column in columns:
        run('SELECT k, "%s" FROM named' % column)
        run('SELECT k, "%s" FROM (SELECT k, %s FROM t)' % (column, column))
        run('SELECT (SELECT max("%s") FROM (SELECT %s FROM t))' % (column, column))
    run('SELECT k, "{0}" FROM t, (SELECT {0} FROM f WHERE f MATCH \'b\' LIMIT 9)'.format("highlight(f, 0, '[', ']')"))


@scenario(start=False)
def a_column_with_a_parameter_keeps_its_name(ctx):
    g, model = Group(ctx), sqlite3.connect(":memory:")
    schema = "CREATE TABLE t(k INT PRIMARY KEY, v); CREATE TABLE plain(i); INSERT INTO plain VALUES (2), (3);"
    g.ok(schema + "ALTER TABLE t PARTITION BY (k)")
    model.executescript(schema)
    for sql in ("INSERT INTO t VALUES (1, :a), (2, :a), (3, :a), (4, :a), (5, :a), (6, :a) RETURNING k + :a, :a",
                'SELECT "k + :a" FROM (SELECT k + :a FROM t)',
                "SELECT (SELECT sum([:a + k]) FROM (SELECT :a + k FROM t)), :a",
                "SELECT * FROM (SELECT k + :a FROM t) NATURAL JOIN (SELECT k + :a FROM t WHERE k > 3)",
                'UPDATE t SET v = (SELECT max("i + :a") FROM (SELECT i + :a FROM plain)) RETURNING v + :a',
                'INSERT INTO plain SELECT "k + :a" FROM (SELECT k + :a FROM t) RETURNING i',
                'SELECT :a, ":a" FROM (SELECT k AS ":a" FROM t) ORDER BY ":a" DESC LIMIT 2',
                'SELECT :a, -k AS ":a" FROM t ORDER BY ":a" LIMIT 2',
                'INSERT INTO t SELECT :a, ":a" FROM (SELECT k AS ":a" FROM t) ORDER BY ":a" DESC LIMIT 1 '
                "ON CONFLICT DO UPDATE SET v = excluded.v RETURNING v",
                "CREATE TABLE one AS SELECT k + :a FROM t", "SELECT * FROM one WHERE :a",
                'CREATE TABLE two AS SELECT "k + :a" FROM (SELECT k + :a FROM t)', "SELECT * FROM two WHERE :a"):
        ours, theirs = g.ok(sql, {"a": 1}), model.execute(sql, {"a": 1})
        assert ours.get("columns", []) == [column[0] for column in theirs.description or []], sql
        assert sorted(ours.get("rows", [])) == sorted(map(list, theirs)), sql


@scenario(start=False)
def a_table_that_refers_to_itself_returns_rows_in_order(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE t(id INTEGER PRIMARY KEY, k INT, v, parent, UNIQUE (k, v),
                           FOREIGN KEY (k, parent) REFERENCES t(k, v)); ALTER TABLE t PARTITION BY (k)""")
    # Each row precedes its parent.
    sql = series(40) + "INSERT INTO t(k, v, parent) SELECT i % 8, i, iif(i <= 32, i + 8, NULL) FROM n RETURNING v, id"
    for at in 1, 2:
        for more in {}, {"request_id": "once %d" % at}:
            answer = g.ok(sql, at=at, **more)
            assert answer["rows"] == g.query("SELECT v, id FROM t ORDER BY v").rows
            assert (answer["rows_affected"], answer["last_insert_id"]) == (40, answer["rows"][-1][1])
            assert not more or g.ok(sql, at=3 - at, **more)["rows"] == answer["rows"]
            g.ok("DELETE FROM t")
    s = open_stream(g[1]).run("BEGIN")
    assert [v for v, _ in s.rows(sql)] == list(range(1, 41))
    s.run("COMMIT", "DELETE FROM t WHERE v <= 3")
    assert sorted(v for v, _ in s.rows(sql.replace("INSERT", "INSERT OR IGNORE"))) == [1, 2, 3]


@scenario(start=False)
def ids_that_were_deleted_before_the_partitioning_do_not_return(ctx):
    g = Group(ctx, 1)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY);" + series(5000) + "INSERT INTO t SELECT i FROM n;"
         "DELETE FROM t WHERE id <= 4000; ALTER TABLE t PARTITION BY (id)")
    assert g.ok("INSERT INTO t DEFAULT VALUES")["last_insert_id"] > 5000
    g.add(*g.start_empty())
    g.rebalance()
    for at in 1, 2:
        assert min(g.ok("INSERT INTO t VALUES (NULL), (NULL) RETURNING id", at=at)["rows"])[0] > 5000


@scenario(start=False)
def only_a_partition_tells_whether_it_owns_a_row(ctx):
    g = Group(ctx)
    g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (k);"
         + series(20) + "INSERT INTO t SELECT i FROM n")
    assert g.ok("SELECT count(*) FROM t WHERE grizzly_owns(k)")["rows"] == [[20]]
    for sql in "SELECT grizzly_owns(k) FROM t", "SELECT k FROM t WHERE NOT grizzly_owns(k) UNION SELECT 0":
        assert "WHERE of a split SELECT" in g.query(sql).must_fail(400, "SQL_ERROR")["message"]
