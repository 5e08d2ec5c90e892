"""A table that a migration drops and brings back keeps its partitioning and its rows, whatever its copy is called."""
import itertools

from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream
from support.transfer import grizzly

TABLES = {"lands": "(id INTEGER PRIMARY KEY AUTOINCREMENT, code TEXT)",
          "users": "(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, land REFERENCES lands)",
          "posts": "(id INTEGER PRIMARY KEY, user INTEGER REFERENCES users ON DELETE CASCADE, day INTEGER)",
          "logs": "(id INTEGER PRIMARY KEY, device TEXT, line)"}
KEYS = {"lands": None, "users": "id", "posts": "user", "logs": "device"}
FILL = """INSERT INTO lands(code) VALUES ('fi'), ('ca'), ('se'); DELETE FROM lands WHERE id = 3;
    INSERT INTO users SELECT value, 'u' || value, 1 FROM generate_series(1, 20);
    INSERT INTO posts(user, day) SELECT value % 20 + 1, value FROM generate_series(1, 60);
    INSERT INTO logs(device, line) SELECT 'd' || (value % 9), randomblob(4) FROM generate_series(1, 40)"""
OFF = "PRAGMA foreign_keys=OFF"


def start(ctx, partitions=2, **more):
    g = Group(ctx, partitions, **more)
    g.ok("".join("CREATE TABLE %s%s; ALTER TABLE %s %s;" % (
        table, TABLES[table], table, "PARTITION BY (%s)" % key if key else "COPY TO ALL PARTITIONS")
        for table, key in KEYS.items()) + FILL)
    return g


def state(g, at=1):
    """The keys and the rows. A row in the wrong partition would be missing from a read by key."""
    keys = dict(g.query("SELECT name, key FROM _grizzly_tables", at=at).rows)
    rows = {table: g.query("SELECT * FROM %s ORDER BY 1" % table, at=at).rows for table in TABLES}
    if "logs" in keys:
        select = "SELECT count(*) FROM logs WHERE %s = ?" % keys["logs"]
        assert sum(g.query(select, [key]).value for key in {row[1] for row in rows["logs"]}) == len(rows["logs"])
    return keys, rows


def there_and_back(table, copy, columns=None):
    """As Sequelize's changeColumn(), removeColumn() and renameColumn() do."""
    columns = columns or TABLES[table]
    return ["CREATE TABLE IF NOT EXISTS `%s`%s" % (copy, columns),
            "INSERT INTO `%s` SELECT * FROM `%s`" % (copy, table), "DROP TABLE `%s`" % table,
            "CREATE TABLE IF NOT EXISTS `%s`%s" % (table, columns),
            "INSERT INTO `%s` SELECT * FROM `%s`" % (table, copy), "DROP TABLE `%s`" % copy]


def copy_and_rename(table, copy, columns=None):
    """As TypeORM, Django, Alembic, Knex and Prisma do."""
    return ['CREATE TABLE "%s"%s' % (copy, columns or TABLES[table]),
            'INSERT INTO "%s" SELECT * FROM "%s"' % (copy, table), 'DROP TABLE "%s"' % table,
            'ALTER TABLE "%s" RENAME TO "%s"' % (copy, table)]


def one_by_one(c, statements):
    open_stream(c).run(*statements)


def in_transaction(c, statements):
    open_stream(c).run("BEGIN", *statements, "COMMIT")


def in_one_request(c, statements):
    c.ok(";".join(statements))


def has_finding(c, kind, code):
    return any(finding["code"] == code for finding in c.status()[kind])


@scenario(start=False, timeout_s=120,
          cases={way.__name__: (way,) for way in (one_by_one, in_transaction, in_one_request)})
def a_table_that_comes_back_keeps_its_key(ctx, send):
    g = start(ctx)
    before = state(g)
    # Each copy has a new name, because one that a partitioned table has had would give it away.
    for at, rebuild in enumerate((there_and_back("logs", "logs_backup"), there_and_back("logs", "a"),
                                  copy_and_rename("logs", "temporary_logs"), copy_and_rename("logs", "b"),
                                  there_and_back("posts", "posts_backup"))):
        send(g[at % 2 + 1], rebuild)
        assert state(g, 2) == before, rebuild
    for table in ("lands", "users"):  # Other tables refer to these.
        for rebuild in (there_and_back(table, "c" + table), there_and_back(table, table + "_backup"),
                        copy_and_rename(table, "d" + table)):
            send(g[2], [OFF, *rebuild])
            assert state(g) == before, rebuild
    send(g[1], there_and_back("logs", "e", TABLES["logs"].replace("device", "sensor")))
    assert state(g) == ({**KEYS, "logs": "sensor"}, before[1])
    for at in (1, 2):
        g.ok("INSERT INTO lands(code) VALUES ('no'); INSERT INTO logs(sensor) VALUES ('d1'), ('d2'), ('d3')", at=at)
    assert g.query("SELECT count(DISTINCT id) FROM logs").value == 46
    assert g.query("SELECT * FROM _grizzly_former_copies WHERE copy NOT IN (SELECT name FROM sqlite_schema)").rows == []


@scenario(start=False, timeout_s=120)
def a_rebuild_with_foreign_keys_on_never_loses_a_child(ctx):
    g = start(ctx)
    before = state(g)
    in_transaction(g[2], there_and_back("users", "users_backup"))
    assert state(g) == before
    for rebuild in (there_and_back("users", "x"), copy_and_rename("users", "x")):
        with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
            one_by_one(g[2], rebuild)
        g.ok("DROP TABLE x")
        assert state(g) == before
        in_transaction(g[2], rebuild)
        assert state(g) == before

    # The copy refers to a table that is missing while its rows move.
    tree = "(id INTEGER PRIMARY KEY AUTOINCREMENT, parent REFERENCES tree ON DELETE CASCADE)"
    g.ok("CREATE TABLE tree%s; ALTER TABLE tree COPY TO ALL PARTITIONS" % tree)
    g.ok("INSERT INTO tree VALUES (1, 2), (2, NULL)")
    *copy, rename = copy_and_rename("tree", "x", tree)
    one_by_one(g[1], [OFF, *copy])
    stream = open_stream(g[2]).run("BEGIN", rename)
    with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
        stream.run("INSERT INTO tree VALUES (3, 9)")
    stream.run("COMMIT")
    assert g.explain("SELECT * FROM tree") == [("one", "1")] and "tree" in state(g)[0]
    assert g.query("SELECT * FROM tree", at=2).rows == [[1, 2], [2, None]]


@scenario(start=False, timeout_s=120)
def a_rename_that_is_undone_or_repeated_moves_each_row_once(ctx):
    g = start(ctx, settings={"query": {"turn_ms": 300}})
    before = state(g)
    *copy, rename = copy_and_rename("logs", "x")
    one_by_one(g[1], copy)
    open_stream(g[2]).run("BEGIN", rename, "ROLLBACK")
    assert g.query("SELECT * FROM x ORDER BY 1").rows == before[1]["logs"]

    # Each write of another client takes the locks from the idle transaction.
    stream = open_stream(g[2]).run("BEGIN", rename)
    g.ok("INSERT INTO x VALUES (1, 'd1', NULL)")
    with fails("SQLITE_BUSY"):
        stream.run("COMMIT")
    g.ok("DELETE FROM x WHERE id = 1")
    stream = open_stream(g[2]).run("BEGIN", rename)
    g.ok("UPDATE users SET name = name")
    stream.run("COMMIT")
    assert state(g) == before


@scenario(start=False, timeout_s=120)
def a_new_partition_knows_the_former_tables(ctx):
    g = start(ctx, 1)
    keys, rows = before = state(g)
    *steps, rename = copy_and_rename("logs", "x")
    one_by_one(g[1], steps)
    g.add(*g.start_empty())
    g.ok(rename, at=2)
    assert state(g, 2) == before
    g.add(*g.start_empty())
    g.ok("ALTER TABLE logs PARTITION BY NONE")
    assert state(g, 3) == ({table: key for table, key in keys.items() if table != "logs"}, rows)


@scenario(start=False, timeout_s=120)
def a_table_that_came_back_can_be_made_ordinary(ctx):
    """Release 0.4.0 left it ordinary, and its manual has PARTITION BY NONE after the rebuild."""
    none = "ALTER TABLE logs PARTITION BY NONE"
    for partitions in (1, 2):
        g = start(ctx, partitions)
        keys, rows = before = state(g)
        ordinary = {table: key for table, key in keys.items() if table != "logs"}
        for run, rebuild in ((one_by_one, copy_and_rename), (in_transaction, there_and_back)):
            assert g.query(none).code == "FORBIDDEN"
            for sql in rebuild("logs", "x"):
                g.ok(sql)
            assert g.query(none + "; SELECT json('{')").code == "SQL_ERROR"
            for sql in ("CREATE UNIQUE INDEX u ON logs(line, id)", "CREATE TABLE child(log REFERENCES logs)",
                        "CREATE TRIGGER t AFTER INSERT ON logs BEGIN DELETE FROM lands; END",
                        "CREATE TRIGGER t AFTER INSERT ON logs BEGIN DELETE FROM logs; END"):
                assert 'ALTER TABLE "logs" PARTITION BY NONE' in g.query(sql).message, sql
            assert "NONE" not in g.query("CREATE UNIQUE INDEX u ON users(name)").message
            for event in ("DELETE", "INSERT"):
                g.ok("CREATE TRIGGER [on {0}] AFTER {0} ON Logs BEGIN SELECT raise(ABORT, 'fired'); END".format(event))
            assert state(g) == before

            run(g[partitions], [none, "CREATE UNIQUE INDEX u ON logs(line, id)"])
            assert state(g, partitions) == (ordinary, rows)
            for sql in ("DELETE FROM logs", "INSERT INTO logs DEFAULT VALUES"):
                assert "fired" in g.query(sql).message
            create, *rest = copy_and_rename("logs", "new")
            g.ok(";".join([create, "ALTER TABLE new PARTITION BY (device)", *rest]))

    # The rows move without foreign key actions, and the counter stays.
    g.ok("CREATE TABLE kinds(id INTEGER PRIMARY KEY AUTOINCREMENT); ALTER TABLE kinds COPY TO ALL PARTITIONS;"
         "INSERT INTO kinds VALUES (1), (7); DELETE FROM kinds WHERE id = 7")
    for sql in copy_and_rename("kinds", "x", "(id INTEGER PRIMARY KEY AUTOINCREMENT)"):
        g.ok(sql)
    g.ok("CREATE TABLE child(kind REFERENCES kinds ON DELETE CASCADE); INSERT INTO child VALUES (1);"
         "INSERT INTO kinds VALUES (9); DELETE FROM kinds WHERE id = 9")
    assert "kinds" in state(g)[0]

    # Another client's write takes the locks from the idle transaction, which must not lose that row.
    stream = open_stream(g[2]).run("BEGIN", "ALTER TABLE kinds PARTITION BY NONE")
    g.ok("INSERT INTO kinds VALUES (2)")
    with fails("SQLITE_BUSY"):
        stream.run("COMMIT")
    g.ok("ALTER TABLE kinds PARTITION BY NONE; INSERT INTO kinds DEFAULT VALUES", at=2)
    assert g.query("SELECT id FROM kinds UNION ALL SELECT kind FROM child").rows == [[1], [2], [10], [1]]
    assert state(g) == before


@scenario(start=False, timeout_s=120)
def other_tables_stay_ordinary(ctx):
    g = start(ctx)
    before = state(g)
    unique = "(id INTEGER PRIMARY KEY, device TEXT, line, UNIQUE (id, line))"
    create, fill, drop, rename = copy_and_rename("logs", "x")
    trigger = "CREATE TRIGGER t AFTER DELETE ON x BEGIN SELECT raise(ABORT, 'fired'); END"
    for rebuild in (there_and_back("logs", "x", unique), copy_and_rename("logs", "x", unique),
                    [create, fill, trigger, drop, rename],
                    [create, fill, drop, "ALTER TABLE x PARTITION BY NONE", rename],
                    [create, fill, drop, rename + "; CREATE UNIQUE INDEX u ON logs(line, id)"],
                    [create, fill, drop, rename + "; ALTER TABLE logs PARTITION BY NONE"],
                    # This table was no copy when the old one was dropped.
                    [create, fill, drop, "CREATE TABLE y AS SELECT * FROM x; DROP TABLE x",
                     *there_and_back("logs", "y")[3:]]):
        for sql in rebuild:
            g.ok(sql, at=2)
        keys, rows = state(g)
        assert "logs" not in keys and rows == before[1], rebuild
        create_new, *rest = copy_and_rename("logs", "new")
        in_one_request(g[1], [create_new, "ALTER TABLE new PARTITION BY (device)", *rest])

    g.ok("UPDATE logs SET line = NULL")
    one_by_one(g[2], copy_and_rename("logs", "z", "(id, device TEXT, line, PRIMARY KEY (device, id, line))"))
    keys, rows = state(g)
    assert "logs" not in keys and len(rows["logs"]) == 40


@scenario(start=False, timeout_s=120)
def a_commit_gives_their_kind_only_to_the_tables_that_need_it(ctx):
    """An ordinary table with a former name is empty in partition 2, which must not partition it alone."""
    g = start(ctx)
    one_by_one(g[1], [*there_and_back("logs", "x")[:4], "INSERT INTO logs VALUES (1, 'd1', 0)"])
    lands, users = there_and_back("lands", "y"), there_and_back("users", "z")
    one_by_one(g[1], [OFF, *users[:3], *lands[:3], "BEGIN", lands[3], users[3], "COMMIT", *lands[4:], *users[4:]])
    for at in (1, 2):
        keys, rows = state(g, at)
        assert keys == {"lands": None, "users": "id", "posts": "user"} and rows["logs"] == [[1, "d1", 0]], keys


@scenario(start=False, timeout_s=120)
def rows_that_are_too_large_to_move_fill_an_ordinary_table(ctx):
    g = start(ctx)
    one_by_one(g[1], there_and_back("logs", "x")[:4])
    # The router could not hold the selected rows. The INSERT ignores them, so they cost no disk.
    fill = "INSERT OR IGNORE INTO logs SELECT %d, device, iif(row_number() OVER () > 1, zeroblob(8000000), 0) " \
           "FROM x RETURNING id"
    for row in (1, 2):  # The second INSERT finds a table that is not empty.
        assert g.query(fill % row, at=row).rows == [[row]]
    keys, rows = state(g, 2)
    assert "logs" not in keys and [row[0] for row in rows["logs"]] == [1, 2]


@scenario(start=False)
def a_renamed_copy_of_a_reference_table_keeps_its_rowids(ctx):
    g = Group(ctx)
    for table, columns in ("a", "(code TEXT)"), ("b", "(code TEXT PRIMARY KEY) WITHOUT ROWID"), ("c", "(_rowid_)"):
        g.ok("CREATE TABLE {0}{1}; ALTER TABLE {0} COPY TO ALL PARTITIONS; INSERT INTO {0} VALUES ('fi'), ('ca')"
             .format(table, columns))
        create, fill, drop, rename = copy_and_rename(table, "x", columns)
        one_by_one(g[1], [create, fill, "DELETE FROM x WHERE rowid = 1" if table == "a" else "SELECT 1", drop, rename])
    assert g.query("SELECT name FROM _grizzly_tables").rows == [["a"], ["b"], ["c"]]
    for at in (1, 2):
        assert g.query("SELECT rowid, code FROM a", at=at).rows == [[2, "ca"]]
        assert g.query("SELECT count(*) FROM b, c", at=at).value == 4


@scenario(start=False)
def a_rename_that_fails_halfway_changes_nothing(ctx):
    g = start(ctx)
    rows = state(g)[1]["logs"]
    create, fill, drop, rename = copy_and_rename("logs", "x", "(id INTEGER PRIMARY KEY, device TEXT, line CHECK (0))")
    in_one_request(g[1], ["PRAGMA ignore_check_constraints=ON", create, fill, drop])
    stream = open_stream(g[2]).run("BEGIN", "CREATE TABLE other(n)")
    with fails("SQLITE_CONSTRAINT", "CHECK"):
        stream.run(rename)
    with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
        stream.run("INSERT INTO users VALUES (1000, 'a', 99)")
    stream.run("COMMIT")
    assert g.query("SELECT * FROM x ORDER BY 1").rows == rows


@scenario(start=False)
def a_cluster_that_is_not_split_yet_keeps_its_keys(ctx):
    g = start(ctx, 1)
    before = state(g)
    one_by_one(g[1], [OFF, *there_and_back("users", "x"), *copy_and_rename("logs", "y"),
                      *copy_and_rename("lands", "z")])
    assert state(g) == before


@scenario(start=False)
def an_emptied_table_keeps_its_counter_as_a_reference_table(ctx):
    g = Group(ctx)
    for table, send in (("a", one_by_one), ("b", in_transaction), ("c", in_one_request)):
        send(g[2], ["CREATE TABLE %s(id INTEGER PRIMARY KEY AUTOINCREMENT, n)" % table,
                    "INSERT INTO %s(n) VALUES (1), (2), (3)" % table, "DELETE FROM " + table,
                    "ALTER TABLE %s COPY TO ALL PARTITIONS" % table.upper(), "INSERT INTO %s(n) VALUES (4)" % table])
        for at in (1, 2):
            assert g.query("SELECT * FROM " + table, at=at).rows == [[4, 4]]

    # The copy of a rebuild may have been used before.
    create, *rest = copy_and_rename("a", "new_a", "(id INTEGER PRIMARY KEY AUTOINCREMENT, n)")
    in_one_request(g[1], [create, "INSERT INTO new_a VALUES (9, 0)", "DELETE FROM new_a", *rest])
    assert g.query("INSERT INTO a(n) VALUES (5) RETURNING id", at=2).value == 10


def warning_of_query(c, sql):
    return c.ok(sql).get("warning", "")


def warning_of_stream(c, sql):
    return open_stream(c).ask(execute(sql))["result"].get("warning", "")


def warning_of_shell(c, sql):
    return grizzly(c, stdin=("BEGIN;\n%s;\nSELECT 1;\nCOMMIT;\n" % sql).encode()).stderr.strip()


@scenario(start=False,
          cases={"query": (warning_of_query,), "stream": (warning_of_stream,), "shell": (warning_of_shell,)})
def partitioning_by_another_column_warns_of_the_id(ctx, warning_of):
    g = Group(ctx, 1)
    for table in "abc":  # on a plain cluster, in a group of one, and in a group of two
        g.ok("CREATE TABLE %s(id INTEGER PRIMARY KEY, k INT)" % table)
        warning = warning_of(g[1], "ALTER TABLE %s PARTITION BY (k)" % table)
        assert warning.count("will be refused") == 1 and warning.endswith(": %s.id" % table), warning
        if table == "b":
            g.add(*g.start_empty())
    for columns, key in (("id INTEGER PRIMARY KEY, k INT", "id"), ("id TEXT, k INT, PRIMARY KEY (k, id)", "k")):
        g.ok("DROP TABLE c; CREATE TABLE c(%s)" % columns)
        assert warning_of(g[2], "ALTER TABLE c PARTITION BY (%s)" % key) == ""


@scenario(start=False)
def a_bulk_insert_has_no_rowid_to_count_back_from(ctx):
    g = start(ctx)
    g.ok("CREATE TABLE plain(id INTEGER PRIMARY KEY, n)")

    def rowid(stream, sql, *args):
        return stream.ask(execute(sql, *args))["result"]["last_insert_rowid"]

    harmless = ("INSERT INTO users(name) VALUES ('a')", "INSERT INTO users(name) VALUES ('a'), ('b') RETURNING id",
                "UPDATE logs SET line = 1", "INSERT INTO lands(code) VALUES ('a'), ('b')",
                "INSERT INTO plain(n) VALUES (1), (2)")
    for url, begin in itertools.product(("", "/concurrent", "/parallel", "/read-committed"), ([], ["BEGIN"])):
        stream = open_stream(g[2], prefix=url + "/v2").run(*begin)
        assert rowid(stream, "INSERT INTO users(name) VALUES (?), (?)", "a", "b") is None
        assert rowid(stream, "INSERT INTO users VALUES (NULL, 'a', 1), (NULL, 'b', 1)") is None
        assert rowid(stream, "REPLACE INTO users(id, name) VALUES (-1, NULL), (-2, NULL)") is None
        assert rowid(stream, "INSERT INTO posts(user, day) SELECT id, -1 FROM users WHERE id IN (1, 2)") is None
        assert stream.value("SELECT day FROM posts WHERE id = last_insert_rowid()") == -1
        assert None not in [rowid(stream, sql) for sql in harmless]
        stream.run(*["COMMIT"] * len(begin))
    stream = open_stream(g[2], prefix="/parallel/v2")
    stream.run("BEGIN", "CREATE TABLE new(id INTEGER PRIMARY KEY, n)", "ALTER TABLE new PARTITION BY (id)")
    assert rowid(stream, "INSERT INTO new(n) VALUES (1), (2)") is None
    stream.run("COMMIT")


@scenario(start=False)
def a_table_whose_parent_is_dropped_takes_writes_without_foreign_keys(ctx):
    """SQLite prepares such a write only while foreign keys are off, as between the statements of a migration."""
    g = start(ctx)
    for c in ctx.cluster(replicas=0).start(), g[1], g[2]:
        c.ok("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(id INTEGER PRIMARY KEY, p REFERENCES "
             "parent); DROP TABLE parent")
        open_stream(c).run(OFF, "INSERT INTO child VALUES (1, 1), (2, 2)", "UPDATE child SET p = 3")
        c.ok(OFF + ";; SELECT 1; DELETE FROM child WHERE id = 1")
        assert c.query("SELECT * FROM child").rows == [[2, 3]]
        for sql, index, text in (("SELECT 1; INSERT INTO child VALUES (3, 3)", 1, "no such table: main.parent"),
                                 (OFF + "; SELECT 1; INSERT INTO child(x) VALUES (3)", 2, "no column named x"),
                                 (OFF + "; SELECT x FROM child", 1, "no such column: x")):
            error = c.query(sql).must_fail(400, "SQL_ERROR")
            assert error["statement"] == index and text in error["message"], error
        c.ok("DROP TABLE child")
