"""`grizzly import` into tables with a past: --on-conflict replace beside children and triggers, and reloads."""
import os
import sqlite3
import subprocess

from support.group import Group
from support.harness import scenario
from support.transfer import fresh_name, grizzly, rows_of, save

SHARED = {"replicas": 0, "settings": {"roles": {
    "replacer": {"select": ["grizzly_import"], "insert": ["*", "grizzly_import"], "update": ["grizzly_import"],
                 "delete": ["t*"]}}}}
FAMILY = """CREATE TABLE {0}(id INTEGER PRIMARY KEY, mail UNIQUE, name, level NOT NULL DEFAULT 1);
    CREATE TABLE {0}_sale(id REFERENCES {0} ON DELETE CASCADE);
    INSERT INTO {0} VALUES (1, 'a', 'Al', 5), (2, 'b', 'Bo', 5), (3, 'c', 'Cy', 5);
    INSERT INTO {0}_sale VALUES (1), (2), (3);"""
REPLACE = ("--on-conflict", "replace")


def family(c, more=""):
    table = fresh_name()
    c.ok((FAMILY + more).format(table))
    return table


def sales(c, table):
    return [sale for sale, in rows_of(c, table + "_sale")]


def token_of(c, role):
    added = subprocess.check_output([c.supervisor_bin, "token", "add", fresh_name(), "--role", role,
                                     "--data-dir", c.data_dir], text=True, stderr=subprocess.DEVNULL)
    os.chmod(path := save(c, added.strip()), 0o600)
    return ("--token-file", path)


@scenario(shared=True)
def replace_keeps_children_and_full_text(c):
    t = family(c, """CREATE VIRTUAL TABLE {0}_words USING fts5(name, content={0}, content_rowid=id);
        INSERT INTO {0}_words({0}_words) VALUES ('rebuild');
        CREATE TRIGGER {0}_d AFTER DELETE ON {0} BEGIN
            INSERT INTO {0}_words({0}_words, rowid, name) VALUES ('delete', old.id, old.name); END;
        CREATE TRIGGER {0}_u AFTER UPDATE ON {0} BEGIN
            INSERT INTO {0}_words({0}_words, rowid, name) VALUES ('delete', old.id, old.name);
            INSERT INTO {0}_words(rowid, name) VALUES (new.id, new.name); END""")
    grizzly(c, "import", save(c, "id,mail,name,level\n1,a,Ann,2\n"), t, *REPLACE, "--strict")
    grizzly(c, "import", save(c, "mail,name,town\nb,Bea,Oslo\n"), t, *REPLACE, "--alter")
    grizzly(c, "import", save(c, "id,mail,name\n,c,Cleo\n"), t, *REPLACE)
    assert rows_of(c, t) == [[1, "a", "Ann", 2, None], [2, "b", "Bea", 1, "Oslo"], [3, "c", "Cleo", 1, None]]
    assert sales(c, t) == [1, 2, 3]
    assert c.ok("SELECT rowid FROM %s_words('Al OR Bo OR Cleo')" % t)["rows"] == [[3]]


@scenario(shared=True)
def replace_keeps_children_beside_a_timestamp_trigger(c):
    for event, now in (("AFTER UPDATE ON {0}", "CURRENT_TIMESTAMP"), ("BEFORE UPDATE OF name ON {0}", "unixepoch()"),
                       ("AFTER UPDATE ON {0} WHEN new.at IS old.at", "strftime('%Y-%m-%d', 'NOW') || 'Z'")):
        t = family(c, 'ALTER TABLE {0} ADD at; UPDATE {0} SET at = 0; CREATE TRIGGER {0}_u %s '
                      'BEGIN UPDATE "{0}" SET "AT" = %s WHERE id = old.id; END' % (event, now))
        assert "REPLACE" not in grizzly(c, "import", save(c, "id,mail,name\n1,a,Ann\n"), t, *REPLACE).stderr
        assert c.ok("SELECT id, name, level FROM %s WHERE at > 0" % t)["rows"] == [[1, "Ann", 1]]
        assert sales(c, t) == [1, 2, 3]
        words = ("import", save(c, "id,mail,at\n2,b,7\n"), t, *REPLACE)
        grizzly(c, *words, code=1, says=["current time", '"%s_sale"' % t, "add: --no-foreign-keys"])
        grizzly(c, *words, "--no-foreign-keys")
        assert rows_of(c, t)[1] == [2, "b", None, 1, 7] and sales(c, t) == [1, 2, 3]


@scenario(shared=True, cases={
    "a_collision_with_two_rows": ("", "3,c,Cleo,2\n1,b,Ann,2\n", "line 3"),
    "a_rejecting_trigger": ("CREATE TRIGGER {0}_u BEFORE UPDATE ON {0} WHEN old.id = 1 "
                            "BEGIN SELECT RAISE(ABORT, 'fixed'); END", "1,a,Ann,2\n3,c,Cleo,2\n", "line 2: fixed"),
    "an_ignoring_trigger": ("CREATE TRIGGER {0}_u BEFORE UPDATE ON {0} BEGIN SELECT RAISE(IGNORE); END",
                            "1,a,Ann,2\n", '_sale"'),
    "an_ignoring_condition": ("CREATE TRIGGER {0}_u BEFORE UPDATE ON {0} WHEN RAISE(IGNORE) BEGIN SELECT 1; END",
                              "1,a,Ann,2\n", '_sale"'),
    "a_trigger_on_its_own_rows": ("CREATE TRIGGER {0}_u AFTER UPDATE OF name ON {0} "
                                  "BEGIN UPDATE {0} SET level = 9 WHERE id = new.id; END", "1,a,Ann,2\n", '_sale"'),
    "a_counter_beside_a_time": ("CREATE TRIGGER {0}_u AFTER UPDATE OF id ON {0} BEGIN UPDATE {0} "
                                "SET name = date('now'), level = level + 1; END", "1,a,Ann,2\n", '_sale"'),
    "a_deferred_key": ("CREATE TABLE {0}_memo(id REFERENCES {0} ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED);"
                       "INSERT INTO {0}_memo VALUES (1); DELETE FROM {0}_sale WHERE id = 1", "7,a,Ann,2\n",
                       "FOREIGN KEY"),
    "a_view": ("CREATE VIEW {0}_view AS SELECT * FROM {0}; CREATE TRIGGER {0}_i INSTEAD OF INSERT ON {0}_view "
               "BEGIN INSERT INTO {0} VALUES (new.id, new.mail, new.name, new.level); END", "1,a,Ann,2\n", '_sale"'),
    "a_role_without_update": (None, "1,a,Ann,2\n", 'lacks the right')})
def replace_stops_before_it_deletes_children_for(c, more, rows, says):
    t = family(c, more or "")
    grizzly(c, "import", save(c, "a\n1\n"), fresh_name())  # creates the table of bookmarks
    before, token = (rows_of(c, t), sales(c, t)), token_of(c, "replacer") if more is None else ()
    grizzly(c, *token, "import", save(c, "id,mail,name,level\n" + rows), t + "_view" * ("VIEW" in str(more)), *REPLACE,
            code=1, says=[says, "nothing was written"])
    assert (rows_of(c, t), sales(c, t)) == before


@scenario(shared=True)
def replace_deletes_rows_only_if_nothing_depends_on_them(c):
    t = family(c, "DELETE FROM {0}_sale; CREATE TRIGGER {0}_u BEFORE UPDATE ON {0} BEGIN SELECT RAISE(IGNORE); END")
    words = ("import", save(c, "id,mail,name,level\n1,b,Ann,2\n"), t, *REPLACE, "--strict")
    grizzly(c, *words)
    assert rows_of(c, t) == [[1, "b", "Ann", 2], [3, "c", "Cy", 5]]
    c.ok("CREATE TRIGGER {0}_d AFTER DELETE ON {0} BEGIN DELETE FROM {0}_sale; END".format(t))
    grizzly(c, *words, code=1, says=["no DELETE trigger", "nothing was written"])


@scenario(shared=True)
def a_row_does_not_replace_an_earlier_row_of_its_file_with_the_children(c):
    c.ok("CREATE TABLE {0}(id INTEGER PRIMARY KEY, up REFERENCES {0} ON DELETE CASCADE, at); CREATE TRIGGER {0}_u "
         "AFTER UPDATE ON {0} BEGIN UPDATE {0} SET at = unixepoch() WHERE id = new.id; END".format(t := fresh_name()))
    rows = "id,up,at\n1,,5\n2,1,5\n"
    grizzly(c, "import", save(c, rows + "1,,6\n"), t, *REPLACE, code=1, says=["line 4: UNIQUE", "nothing was written"])
    grizzly(c, "import", save(c, rows), t, *REPLACE)
    assert rows_of(c, t) == [[1, None, 5], [2, 1, 5]]


@scenario(shared=True)
def strict_stops_an_update_that_insert_triggers_would_miss(c):
    t = family(c, "CREATE TABLE {0}_copy(name); "
                  "CREATE TRIGGER {0}_i AFTER INSERT ON {0} BEGIN INSERT INTO {0}_copy VALUES (new.name); END")
    before, words = rows_of(c, t), ("import", save(c, "id,mail,name,level\n1,a,Ann,2\n"), t, *REPLACE)
    grizzly(c, *words, "--strict", code=1, says=["only INSERT triggers"])
    assert rows_of(c, t) == before
    grizzly(c, *words, says=["only INSERT triggers"])


@scenario(shared=True)
def an_import_follows_the_sessions_foreign_keys(c):
    t = family(c)
    grizzly(c, "PRAGMA foreign_keys=OFF", ".import %s %s_sale" % (save(c, "id\n8\n"), t),
            ".import " + save(c, "DELETE FROM %s WHERE id = 1;\n" % t))
    grizzly(c, *token_of(c, "write"), "PRAGMA foreign_keys=OFF", ".import %s %s_sale" % (save(c, "id\n2\n"), t),
            code=1, says=["migrate"])
    grizzly(c, "import", save(c, "id\n9\n"), t + "_sale", code=1, says=["FOREIGN KEY"])
    assert sales(c, t) == [1, 2, 3, 8]


@scenario(shared=True)
def a_reload_imports_every_file(c):
    t = fresh_name()
    months = [save(c, "n\n%d\n%d\n" % (n, n + 1)) for n in (1, 3)]
    schema, seed = (save(c, sql.format(t)) for sql in ("CREATE TABLE {0}(n); INSERT INTO {0} VALUES (0);",
                                                       "INSERT INTO {0} VALUES (5), (6);"))
    for clear, files in (("DROP TABLE IF EXISTS ", months), ("DROP TABLE ", months), ("DELETE FROM ", months[::-1]),
                         ("DROP TABLE ", [schema, seed] + months), ("DROP TABLE ", [schema, seed] + months)):
        c.ok(clear + t)
        for path in files + months:
            grizzly(c, "import", path, *[t] * (path in months), "--strict")
        assert sorted(rows_of(c, t)) == [[n] for n in (range(7) if seed in files else range(1, 5))], (clear, files)
    c.ok("DELETE FROM {0}; INSERT INTO {0} VALUES (9)".format(t))
    for words in ([seed], [months[0], t]):
        grizzly(c, "import", *words, code=1, says=["--restart", "nothing was written"])
    with open(months[0], "a") as log:
        log.write("10\n")
    grizzly(c, "import", months[0], t, "--strict", says=["imported 1 row"])
    assert rows_of(c, t) == [[9], [10]]


@scenario(shared=True)
def a_repeated_import_succeeds_only_if_the_table_has_its_rows(c):
    t = fresh_name()
    c.ok("CREATE TABLE %s(id INTEGER PRIMARY KEY, n TEXT COLLATE NOCASE, r REAL, b, at DEFAULT (random()))" % t)
    path = save(c, '[{"id":null,"n":"a","r":2,"b":{"$blob":"AP8="}}, {"n":7,"r":0.1}, {"n":7,"r":0.1}]')
    grizzly(c, "import", path, t, "--exact")
    c.ok("INSERT INTO %s(n) VALUES ('other')" % t)
    grizzly(c, "import", path, t, "--exact", says=["3 already imported"])
    for change, missing in (("UPDATE {0} SET n = 'A' WHERE id = 1", 1), ("DELETE FROM {0} WHERE id = 2", 2),
                            ("DELETE FROM {0}; INSERT INTO {0}(n) VALUES (1), (2), (3)", 3)):
        c.ok(change.format(t))
        for options in (), REPLACE, ("--dry-run",):  # Without a key, the first of these would double the rows.
            grizzly(c, "import", path, t, "--exact", *options, code=1, says=["lacks %d of" % missing, "--restart"])
    grizzly(c, "import", path, t, "--exact", "--restart", says=["imported 3 rows"])


@scenario(shared=True)
def a_finished_import_runs_again_with_on_conflict(c):
    for columns in ("k INTEGER PRIMARY KEY, n", "k, n, UNIQUE (k)", "k, n, PRIMARY KEY (k)"):
        c.ok("CREATE TABLE %s(%s)" % (t := fresh_name(), columns))
        grizzly(c, "import", path := save(c, "k,n\n1,a\n2,b\n", t), *REPLACE)
        c.ok("UPDATE {0} SET n = 'dirty'; DELETE FROM {0} WHERE k = 2".format(t))
        grizzly(c, "import", path, "--on-conflict", "skip")
        assert sorted(rows_of(c, t)) == [[1, "dirty"], [2, "b"]]
        grizzly(c, "import", path, *REPLACE)
        assert sorted(rows_of(c, t)) == [[1, "a"], [2, "b"]]
        grizzly(c, "import", save(c, "k,n\n2,c\n", t), *REPLACE)
        assert sorted(rows_of(c, t)) == [[1, "a"], [2, "c"]]


@scenario(shared=True)
def a_repeated_sqlite_file_or_script_does_not_pass_over_changed_rows(c):
    t, path = fresh_name(), save(c, b"")
    script = save(c, "DROP TABLE IF EXISTS {0}; CREATE TABLE {0}(n); INSERT INTO {0} VALUES (1);".format(t))
    db = sqlite3.connect(path)
    db.executescript("CREATE TABLE {0}(n); INSERT INTO {0} VALUES (1)".format(t))
    db.close()
    for file in path, script:
        grizzly(c, "import", file)
        c.ok("UPDATE %s SET n = 'dirty'" % t)
        grizzly(c, "import", file, code=1, says=["--restart", "nothing was written"])
    grizzly(c, "import", script, "--restart")
    assert rows_of(c, t) == [[1]]


@scenario(shared=True)
def an_update_trigger_does_not_stop_a_reload(c):
    t, files = fresh_name(), [save(c, "n\n%d\n" % n) for n in (1, 2)]
    c.ok("CREATE TABLE {0}(n, at); CREATE TRIGGER {0}_u AFTER UPDATE ON {0} "
         "BEGIN UPDATE {0} SET at = unixepoch() WHERE rowid = new.rowid; END".format(t))
    for _ in range(2):
        c.ok("DELETE FROM " + t)
        for path in files * 2:
            grizzly(c, "import", path, t)
        assert rows_of(c, t) == [[1, None], [2, None]]


@scenario(shared=True)
def a_rebuild_or_an_update_is_no_reload(c):
    t, rows = fresh_name(), save(c, "n\n1\n")
    double = save(c, "UPDATE %s SET n = 2 * n;" % t)
    c.ok("CREATE TABLE %s(n)" % t)
    for words, code in (([double], 0), ([rows, t], 0), ([double], 1),
                        ([save(c, "ALTER TABLE {0} RENAME TO {0}_old;".format(t))], 0),
                        ([save(c, "CREATE TABLE {0}(n); INSERT INTO {0} SELECT n FROM {0}_old;".format(t))], 0),
                        ([rows, t], 0)):
        grizzly(c, "import", *words, code=code)
    assert rows_of(c, t) == [[1]]


@scenario(shared=True)
def an_appended_statement_does_not_take_the_id_of_an_earlier_run_for_0(c):
    t = fresh_name()
    first = "CREATE TABLE {0}(id INTEGER PRIMARY KEY, parent);\nINSERT INTO {0} VALUES (7, NULL);\n"
    child = "INSERT INTO {0}(parent) VALUES (last_insert_rowid());\n"
    grizzly(c, "import", save(c, (first + child).format(t), t))
    for more in child, "UPDATE {0} SET id = id;\n" + child, "INSERT INTO {0}(parent) VALUES (changes());\n":
        grizzly(c, "import", save(c, (first + child + more).format(t), t), code=1, says=["imported before"])
    grizzly(c, "import", save(c, (first + child + "INSERT INTO {0} VALUES (20, NULL);\n" + child).format(t), t))
    assert rows_of(c, t) == [[7, None], [8, 7], [20, None], [21, 20]]


@scenario(shared=True)
def decimal_applies_to_columns_of_any_type(c):
    t = fresh_name()
    c.ok("CREATE TABLE %s(price MONEY, bare, host)" % t)
    grizzly(c, "import", save(c, "price;bare;host\n12,50;1.234;192.168.100.200\n1.007,25;7,25;10.0.0.1\n"), t,
            "--decimal", ",")
    assert rows_of(c, t) == [[12.5, 1234, "192.168.100.200"], [1007.25, 7.25, "10.0.0.1"]]
    grizzly(c, "import", save(c, 'price,bare,host\n1,"12,50","7"\n'), t, "--decimal", ",")
    assert rows_of(c, t)[-1] == [1, 12.5, "7"]


@scenario(shared=True)
def an_import_continues_only_if_decimal_leaves_its_first_rows_as_they_are(c):
    for first, code, says, rows in (("1.500", 1, "read differently", [[1.5, 1]]),
                                    ("1", 0, "1 already imported", [[1, 1], [2.5, 2]])):
        c.ok("CREATE TABLE %s(price MONEY, bare)" % (t := fresh_name()))
        grizzly(c, "import", path := save(c, "price;bare\n%s;1\n" % first), t, "--decimal", ".")
        with open(path, "a") as f:
            f.write("2,5;2\n")
        grizzly(c, "import", path, t, "--decimal", ",", code=code, says=[says])
        assert rows_of(c, t) == rows


@scenario(start=False)
def partitioned_tables_are_replaced_and_reloaded(ctx):
    g = Group(ctx)
    g.ok("""CREATE TABLE land(code TEXT PRIMARY KEY, name);
        CREATE TABLE user(name, id INTEGER PRIMARY KEY, land REFERENCES land ON DELETE SET NULL);
        CREATE TABLE post(id INTEGER PRIMARY KEY, user INTEGER REFERENCES user ON DELETE CASCADE, title,
                          UNIQUE (id, user), UNIQUE (user, title));
        CREATE TABLE tag(post, user INTEGER, PRIMARY KEY (user, post),
                         FOREIGN KEY (post, user) REFERENCES post(id, user) ON DELETE CASCADE);
        ALTER TABLE land COPY TO ALL PARTITIONS; ALTER TABLE user PARTITION BY (id);
        ALTER TABLE post PARTITION BY (user); ALTER TABLE tag PARTITION BY (user)""")
    ids = sorted(g.keys_of(p, "user", "id")[0] for p in (1, 2))

    def load(table, header, rows, *options, **expected):
        grizzly(g[2], "import", save(g[2], "\n".join([header, *rows, ""])), table, *options, **expected)

    def read(sql):
        return g.ok(sql + " ORDER BY 1")["rows"]

    for name, options in (("old", ()), ("new", REPLACE + ("--strict",))):
        load("land", "code,name", ["fi," + name], *options)
        load("user", "id,name,land", ["%d,%s,fi" % (i, name) for i in ids], *options)
        load("post", "id,user,title", ["%d,%d,%s" % (i + 50, i, name) for i in ids], *options)
        if not options:
            g.ok("INSERT INTO tag SELECT id, user FROM post")
    everything = ("SELECT u.id, u.name, l.name, title FROM user u JOIN land l ON l.code = u.land "
                  "JOIN post p ON p.user = u.id JOIN tag t ON t.user = u.id")
    assert read(everything) == [[i, "new", "new", "new"] for i in ids]
    load("post", "user,title", ["%d,new" % i for i in ids], *REPLACE)
    assert read("SELECT post FROM tag") == [[i + 50] for i in ids]
    load("post", "id,user,title", ["%d,%d,new" % (ids[0] + 50, ids[0]), "999,%d,new" % ids[1]], *REPLACE,
         code=1, says=["line 3", "child rows"])
    assert read("SELECT id FROM post") == read("SELECT post FROM tag") == [[i + 50] for i in ids]
    files = [save(g[2], "id\n%d\n" % i) for i in ids]
    for _ in range(2):
        g.ok("DELETE FROM user")
        for path in files * 2:
            grizzly(g[2], "import", path, "user")
        assert read("SELECT id FROM user") == [[i] for i in ids]
