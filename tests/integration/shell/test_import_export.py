"""`grizzly import`, `export` and `dump`: restarts, failovers, SQL and SQLite files, and the way out and back in."""
import contextlib
import glob
import gzip
import os
import pty
import random
import signal
import sqlite3
import subprocess
import time

from support.group import Group
from support.harness import scenario
from support.proxy import Proxy
from support.transfer import assert_same, columns_of, command, fresh_name, grizzly, rows_of, save

SHARED = {"replicas": 0}
LIBRARY = """
    CREATE TABLE book(title TEXT, author REFERENCES author, twice AS (author * 2));
    CREATE TABLE author(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE);
    CREATE TABLE "odd ""name"(k PRIMARY KEY, v) WITHOUT ROWID;
    CREATE INDEX titles ON book(title);
    CREATE VIEW names AS SELECT name FROM author;
    CREATE VIRTUAL TABLE words USING fts5(title, content=book);
    CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1);
    INSERT INTO author VALUES (1, 'Åse;'), (9, 'gone');
    DELETE FROM author WHERE id = 9;
    WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2600)
        INSERT INTO book(rowid, title, author) SELECT i * 3, 'title ' || i, 1 FROM n;
    INSERT INTO "odd ""name" VALUES (1, x''), (2, 'a' || char(0, 13, 10)), (3, 9e999), (4, 1.0), (5, NULL);
    INSERT INTO words(words) VALUES ('rebuild');
    INSERT INTO boxes VALUES (7, 1, 2);
    CREATE TRIGGER renames AFTER INSERT ON book BEGIN UPDATE author SET name = 'fired'; END;
    PRAGMA application_id = 77;
    PRAGMA user_version = 5"""
LIBRARY_QUESTIONS = (
    "SELECT name, sql FROM sqlite_schema WHERE name NOT LIKE '%grizzly%' ORDER BY 1", "SELECT rowid, * FROM book",
    "SELECT * FROM names", "SELECT * FROM sqlite_sequence", "SELECT title FROM words('2599')",
    "SELECT id FROM boxes WHERE x0 < 2", 'SELECT k, typeof(v), hex(v) FROM "odd ""name"', "PRAGMA user_version",
    "PRAGMA application_id")


def numbered(count, first=0):
    return "".join("%d,x\n" % i for i in range(first, first + count))


def counts(c, table):
    return c.ok("SELECT count(*), count(DISTINCT n) FROM " + table)["rows"][0]


def table_with_small_batches(c, columns="n INTEGER, v TEXT"):
    """Indexes make batches smaller; these stay empty."""
    table = fresh_name()
    c.ok("CREATE TABLE %s(%s);" % (table, columns) +
         "".join("CREATE INDEX %s_%d ON %s(n) WHERE n < 0;" % (table, i, table) for i in range(20)))
    return table


@scenario(shared=True)
def the_last_row_decides_types_and_stops_before_any_write(c):
    table = fresh_name()
    path = save(c, "n,v\n" + numbered(50000) + "007,x\n", table + ".csv")
    shown = grizzly(c, "import", path, "--dry-run").stdout.decode().splitlines()
    assert shown == ['CREATE TABLE "%s"("n" TEXT, "v" TEXT);' % table] + ['-- "%d","x"' % i for i in range(5)], shown
    c.ok("CREATE TABLE %s(n INTEGER, v)" % table)
    grizzly(c, "import", path, code=1, says=["line 50002", "nothing was written"])
    assert counts(c, table) == [0, 0]


@scenario(shared=True)
def a_refused_row_is_named_and_the_import_continues(c):
    for choice, value in (("skip", "x"), ("replace", "y")):
        table = table_with_small_batches(c, "n INTEGER PRIMARY KEY, v TEXT")
        path = save(c, "n,v\n" + numbered(300) + "5,y\n" + numbered(300, 300))
        grizzly(c, "import", path, table, code=1, says=["line 302: UNIQUE", "--on-conflict", "of 601 rows"])
        grizzly(c, "import", path, table, "--on-conflict", choice, says=["; 1 skipped"] * (choice == "skip"))
        assert counts(c, table) == [600, 600] and rows_of(c, table)[5] == [5, value]


@scenario(shared=True)
def a_repeated_command_doubles_nothing(c):
    table = fresh_name()
    for count, says in ((3, "imported 3 rows"), (3, "3 already imported"), (5, "imported 2 rows")):
        path = save(c, "n,v\n" + numbered(count), table)
        grizzly(c, "import", path, says=[says])
        assert counts(c, table) == [count, count]
    for other in (numbered(4), numbered(6, 1)):
        grizzly(c, "import", save(c, "n,v\n" + other, table), code=1, says=["changed", "--restart"])
    for sql in ("DELETE FROM ", "DROP TABLE "):
        c.ok(sql + table)
        grizzly(c, "import", path)
        assert counts(c, table) == [6, 6]
    c.ok("DELETE FROM {0}; CREATE TRIGGER {0} AFTER INSERT ON {0} BEGIN SELECT 1; END".format(table))
    grizzly(c, "import", path, code=1, says=["emptied", "--restart"])
    grizzly(c, "import", path, "--restart")
    assert counts(c, table) == [6, 6]


@scenario(shared=True)
def a_script_is_imported_again_only_when_all_its_tables_are_gone(c):
    a, b = fresh_name(), fresh_name()
    path = save(c, "".join("CREATE TABLE {0}(n); INSERT INTO {0} VALUES (1);".format(name) for name in (a, b)))
    grizzly(c, "import", path)
    c.ok("DROP TABLE " + a)
    grizzly(c, "import", path, code=1, says=["dropped", "--restart"])
    c.ok("DROP TABLE " + b)
    grizzly(c, "import", path)
    migration = save(c, "CREATE TABLE {0}(n); INSERT INTO {0} SELECT n + 1 FROM {1}; DROP TABLE {1}; "
                        "ALTER TABLE {0} RENAME TO {1};".format(fresh_name(), a))
    for code in 0, 1:
        grizzly(c, "import", migration, code=code)
        assert rows_of(c, a) == [[2]]


@scenario(shared=True)
def arguments_and_names_that_mislead_are_refused(c):
    first, second = save(c, "n\n1\n", "first.csv"), save(c, "n\n2\n", "second.csv")
    grizzly(c, "import", first, second, code=2, says=["is a file, too", "--table"])
    grizzly(c, "import", first, "--table", second)
    assert rows_of(c, second) == [[1]]
    grizzly(c, "import", save(c, "Not Found\n", "rows.json"), code=1, says=["a JSON row", "--format csv"])
    for name in ("t.xlsx", "t.parquet", "t.MD", "t.csv.xz", "t.tar.gz"):
        grizzly(c, "export", "SELECT 1", "-o", os.path.join(c.ctx.directory, name), code=2, says=["csv, tsv, json"])
    grizzly(c, "export", "SELECT 1", "-o", save(c, "", "t.txt"))


@scenario(shared=True)
def only_an_unfinished_pipe_is_continued(c):
    table = table_with_small_batches(c, "n INTEGER, v TEXT CHECK (v <> 'bad')")
    good = numbered(300)
    for rows, code in ((good + "300,bad\n", 1), (good + "300,x\n", 0), ("301,x\n", 0), ("301,x\n", 0)):
        grizzly(c, "import", "-", table, stdin=("n,v\n" + rows).encode(), code=code)
    assert counts(c, table) == [303, 302]
    grizzly(c, "import", "-", stdin=b"a\n1\n", code=2, says=["name the table"])


@scenario(shared=True, cases={"interrupted": (signal.SIGINT,), "killed": (signal.SIGKILL,)})
def a_pipe_is_not_doubled_if_its_last_batch_was(c, number):
    def end_the_import(request):
        request.forward()
        process.send_signal(number)
        process.wait()

    table, rows = table_with_small_batches(c), b"n,v\n1,x\n"
    proxy = Proxy((c.address, c.port))
    proxy.intercept(b'"statements"', end_the_import)
    process = subprocess.Popen(command(c, "--url", proxy.url, "import", "-", table), env=c.environment(),
                               stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    process.communicate(rows)
    grizzly(c, "import", "-", table, stdin=b"n,v\n2,x\n")
    for count in 2, 3:
        grizzly(c, "import", "-", table, stdin=rows)
        assert counts(c, table) == [count, 2]


@scenario(shared=True)
def a_restart_is_continued_without_that_option(c):
    table = table_with_small_batches(c, "n INTEGER, v TEXT CHECK (v <> 'bad')")
    path = save(c, "n,v\n" + numbered(300) + "300,bad\n")
    grizzly(c, "import", path, table, "--restart", code=1, says=["the same command without --restart continues"])


@scenario(shared=True)
def an_exact_import_without_names_keeps_empty_last_columns(c):
    table = fresh_name()
    c.ok("CREATE TABLE %s(n INTEGER, a DEFAULT 'x', b DEFAULT 'y')" % table)
    exported = grizzly(c, "export", "SELECT 1, '', NULL", "--no-header").stdout
    for target in table, fresh_name():
        grizzly(c, "import", "-", target, "--exact", "--no-header", "--strict", stdin=exported)
        assert rows_of(c, target) == [[1, "", None]]


@scenario(start=False, cases={"cluster": (1,), "group": (2,)})
def a_dump_has_the_user_version_of_its_rows_in_a(ctx, partitions):
    def migrate_first(request):
        c.ok("UPDATE t SET a = 100; PRAGMA user_version = 2")
        return request.forward()

    c = Group(ctx, partitions)[1]
    c.ok("CREATE TABLE t(a); INSERT INTO t VALUES (1)")
    c.ok("PRAGMA user_version = 1")
    proxy = Proxy((c.address, c.port))
    caught = proxy.intercept(b";SELECT", migrate_first)
    path = os.path.join(ctx.directory, "dump.db")
    grizzly(c, "--url", proxy.url, "dump", "-o", path)
    with contextlib.closing(sqlite3.connect(path)) as db:
        assert caught and db.execute("SELECT * FROM t, pragma_user_version").fetchall() == [(100, 2)]


@scenario(replicas=0)
def a_stale_dump_has_the_schema_of_its_rows(c):
    """The proxy's old response stands for that of a replica that lags."""
    def keep(request):
        old.append(request.forward())
        return old[0]

    old, proxy = [], Proxy((c.address, c.port))
    dump = ["--url", proxy.url, "--consistency", "stale", "dump", "-o", os.path.join(c.ctx.directory, "dump.sql")]
    c.ok("CREATE TABLE t(a); INSERT INTO t VALUES (1)")
    proxy.intercept(b"sqlite_sequence", keep)
    grizzly(c, *dump)
    c.ok("CREATE TABLE moved AS SELECT * FROM t; DELETE FROM t")
    caught = proxy.intercept(b"sqlite_sequence", lambda _: old[0])
    assert "exported 1 row " in grizzly(c, *dump).stderr and caught


@scenario(replicas=0)
def a_dry_run_escapes_the_names_of_child_tables(c):
    c.ok('CREATE TABLE t(a PRIMARY KEY); CREATE TABLE "x\x1b[2J"(a REFERENCES t ON DELETE CASCADE);'
         'INSERT INTO t VALUES (1); INSERT INTO "x\x1b[2J" VALUES (1);'
         "CREATE TRIGGER u BEFORE UPDATE ON t BEGIN SELECT RAISE(IGNORE); END")
    done = grizzly(c, "import", save(c, "a\n1\n"), "t", "--on-conflict", "replace", "--dry-run", code=1, says=["[2J"])
    assert "\x1b" not in done.stderr


@scenario(shared=True)
def two_imports_at_once_double_nothing(c):
    table, path = table_with_small_batches(c), save(c, "n,v\n" + numbered(3000))
    both = [subprocess.Popen(command(c, "import", path, table), env=c.environment(), stderr=subprocess.DEVNULL)
            for _ in range(2)]
    assert min([process.wait() for process in both]) == 0
    assert counts(c, table) == [3000, 3000]


@scenario(timeout_s=180, long=True)
def every_row_once_although_import_and_master_are_killed(c):
    rng, table = random.Random(1), table_with_small_batches(c)
    victims = ["master"] * 3 + [signal.SIGINT] * 2 + [signal.SIGKILL] * 15
    rng.shuffle(victims)
    for victim in victims:
        before = counts(c, table)[0]
        path = save(c, "n,v\n" + numbered(before + 5000), "growing.csv")
        with subprocess.Popen(command(c, "import", path, table), env=c.environment(),
                              stderr=subprocess.PIPE) as process:
            c.wait(lambda: counts(c, table)[0] > before, 20, "a batch", 0.005)
            time.sleep(rng.random() * 0.005)
            if victim == "master":
                c.kill(c.master())
            else:
                process.send_signal(victim)
            stderr = process.stderr.read()
        assert process.returncode == 0 or victim != "master" and process.returncode in (130, -victim), stderr
        c.wait_all_up()
    grizzly(c, "import", path, table)
    assert counts(c, table) == [before + 5000] * 2


@scenario(shared=True)
def progress_shows_on_a_terminal(c):
    ours, theirs = pty.openpty()
    words = command(c, "import", save(c, "n,v\n" + numbered(400)), table_with_small_batches(c))
    subprocess.run(words, env=c.environment(), stderr=theirs, check=True)
    shown = b""
    while not shown.endswith(b"\n"):
        shown += os.read(ours, 4096)
    os.close(ours)
    os.close(theirs)
    assert all(part in shown for part in (b"rows committed", b"%", b"rows/s", b"left", b"\x1b[Kimported 400")), shown


@scenario(replicas=0)
def a_write_token_needs_the_table_of_bookmarks(c):
    added = subprocess.check_output([c.supervisor_bin, "token", "add", "loader", "--role", "write",
                                     "--data-dir", c.data_dir], text=True, stderr=subprocess.DEVNULL)
    token = save(c, next(word for word in added.split() if word.startswith("gz_")))
    os.chmod(token, 0o600)
    c.ok("CREATE TABLE t(n, v)")
    words = ("--token-file", token, "import", save(c, "n,v\n1,x\n"), "t")
    refusal = grizzly(c, *words, code=1).stderr
    c.ok(refusal[refusal.index("CREATE TABLE"):].splitlines()[0])
    grizzly(c, *words)
    assert b"VALUES(1,'x');" in grizzly(c, "--token-file", token, "dump").stdout


@scenario(shared=True)
def a_bad_sql_file_writes_nothing(c):
    create, insert = "CREATE TABLE script(n CHECK (n > 0));\n", "INSERT INTO script VALUES (1);\n"
    large = create + insert * 5001
    for text, says in ((create + insert + insert.replace("1", "0"), "line 3: CHECK"),
                       ("BEGIN;\n" + create, "line 1: this BEGIN"),
                       ("BEGIN;\n" + create + "ROLLBACK; -- due to errors\n", "line 3"),
                       (create + "INSERT INTO script VALUES ('x", "line 2"),
                       (large + "INSERT script;", "line 5003: near"),
                       (large + insert.replace("1", "last_insert_rowid()"), "line 5003")):
        grizzly(c, "import", save(c, text), code=1, says=[says])
        assert not columns_of(c, "script")
    grizzly(c, "import", save(c, large + insert.replace("1", "0"), "large"), code=1, says=["line 5003: CHECK"])
    grizzly(c, "import", save(c, large + insert, "large"), says=["already imported"])
    assert counts(c, "script") == [5002, 1]


@scenario(shared=True)
def sql_of_other_systems_is_named(c):
    rows = "INSERT INTO `other` VALUES (1,'O\\'Hara');\n"
    for system, texts in (
            ("MySQL", ["-- MySQL dump 10.13  Distrib 8.0.36\n" + rows,
                       "/*M!999999\\- enable the sandbox mode */\n" + rows,
                       b"/*!40101 SET NAMES utf8mb4 */;\nINSERT INTO `other` VALUES ('\xff');",
                       ("-- phpMyAdmin SQL Dump\r\n" + rows).encode("utf-16"), rows,
                       b"INSERT INTO `other` VALUES (_binary '\xff');", "SET NAMES utf8;\nLOCK TABLES other WRITE;",
                       "CREATE TABLE other(id int) ENGINE=InnoDB;", "START TRANSACTION;\nCOMMIT;"]),
            ("PostgreSQL", [gzip.compress(b"--\n-- PostgreSQL database dump\n--\n\n\\restrict x\n"),
                            "SET statement_timeout = 0;\n", "INSERT INTO public.other VALUES (1);",
                            "COPY other (id) FROM stdin;\n1\n\\.\n"])):
        for text in texts:
            grizzly(c, "import", "-", stdin=text.encode() if isinstance(text, str) else text, code=1,
                    says=[system, "grizzly import - t"])
    script = "CREATE TABLE `{0}`(v);\nINSERT INTO `{0}` VALUES ({1});\n"
    for literal, value, is_doubtful in (
            (r"'a\nb'", r"a\nb", True), ("0x10", 16, True), (r"'C:\new'", r"C:\new", False),
            (r"'\n\d'", r"\n\d", False), (r"""'{"a":"\n"}'""", r'{"a":"\n"}', False),
            (r"replace('a\n','\n',char(10))", "a\n", False)):
        table = fresh_name()
        path = save(c, script.format(table, literal))
        if is_doubtful:
            grizzly(c, "import", path, code=1, says=["MySQL", "add: --format sql", "nothing was written"])
        grizzly(c, "import", path, "--strict", *["--format", "sql"] * is_doubtful)
        assert rows_of(c, table) == [[value]], literal
    grizzly(c, "import", save(c, "-- MySQL dump 10.13\n" + script.format(fresh_name(), 1)), "--format", "sql")


@scenario(shared=True)
def sql_is_run_whatever_comes_first(c):
    for first in ("ANALYZE;", "VACUUM;\n", "SELECT 1, 2;\n", ";", "SAVEPOINT a; RELEASE a;", "/* a, b */ REINDEX;\n"):
        table = fresh_name()
        script = first + "CREATE TABLE {0}(a);\nINSERT INTO {0} VALUES (1);".format(table)
        grizzly(c, "import", "-", stdin=script.encode())
        assert rows_of(c, table) == [[1]]
    script = ("PRAGMA defer_foreign_keys=TRUE;\nCREATE TABLE kid(mother REFERENCES mother);\n"
              "INSERT INTO kid VALUES(1);\nCREATE TABLE mother(id INTEGER PRIMARY KEY);\n"
              "INSERT INTO mother VALUES(%d);")
    grizzly(c, "import", save(c, script % 2), code=1, says=["nothing was written"])
    grizzly(c, "import", save(c, script % 1))
    assert rows_of(c, "kid") == [[1]]


def answers_of_file(path, script=""):
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript(script)
    with contextlib.closing(sqlite3.connect(path)) as db:
        return [[list(row) for row in db.execute(question)] for question in LIBRARY_QUESTIONS]


def virtual_tables_first(dump):
    """The order in which sqlite3 writes them: before the tables with their data."""
    lines = dump.split(";\n")
    early = [line for line in lines if "writable_schema=ON" in line or "INTO sqlite_schema" in line]
    return ";\n".join(lines[:2] + early + [line for line in lines[2:] if line not in early])


@scenario(replicas=0, quick=True, long=True)
def a_whole_database_goes_in_and_out(c):
    def import_library(path, **more):
        for name in ("words", "boxes", "book", "author", '"odd ""name"'):
            c.ok("DROP VIEW IF EXISTS names; DROP TABLE IF EXISTS " + name)
        grizzly(c, "import", path, **more)
        again = "exists" if more else "imported 0" if path == original else "has already run"
        grizzly(c, "import", path, says=[again], code=int(again != "imported 0"), **more)
        assert_same([c.ok(question)["rows"] for question in LIBRARY_QUESTIONS], expected)

    for (name,) in c.ok("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE '%grizzly%'")["rows"]:
        c.ok("DROP TABLE " + name)
    original, copy = save(c, b""), save(c, b"", "copy.db")
    expected = answers_of_file(original, "PRAGMA journal_mode = WAL;" + LIBRARY)
    import_library(original)
    import_library(original)
    grizzly(c, "dump", "-o", copy)
    assert_same(answers_of_file(copy), expected)
    grizzly(c, "import", copy, code=1, says=['"book" already exists', "nothing was written"])
    dump = grizzly(c, "dump").stdout.decode()
    assert_same(answers_of_file(save(c, b""), dump), expected)
    import_library(save(c, virtual_tables_first(dump)))
    with open(original, "rb") as f:
        content = f.read()
    import_library("-", stdin=gzip.compress(content))
    grizzly(c, "import", save(c, content[:-5000]), code=1, says=["malformed"])
    part = grizzly(c, "dump", "BOXES", "auth%").stdout
    assert b"boxes_node" in part and b"TABLE author" in part and b"book" not in part, part


@scenario(shared=True, cases={name: (name,) for name in ("csv", "tsv", "json", "jsonl.gz", "sql", "db")})
def an_export_comes_back_equal_from(c, extension):
    table, rng = fresh_name(), random.Random(2)
    texts = ["", " x ", "007", "5", "1.50", "1,5", "NULL", "n/a", "true", "Inf", "x'00'", 'a"b\r\nc;\t|',
             "#", "熊", "\\N", None]
    reals = [1.0, 1.234, 1e+20, 0.707056753354459, -2.5e-10, {"$real": "-inf"}, None]
    integers, blobs = [0, 2 ** 63 - 1, -2 ** 63], [{"$blob": ""}, {"$blob": "AP8="}]
    c.ok('CREATE TABLE %s("# t" TEXT, r REAL, "2024" INTEGER, b BLOB, "any; thing", id INTEGER PRIMARY KEY)' % table)
    c.ok(statements=[{"sql": "INSERT INTO %s VALUES (?, ?, ?, ?, ?, ?)" % table,
                      "params": [texts[i % len(texts)], reals[i % len(reals)], rng.choice(integers),
                                 rng.choice(blobs), v, i]}
                     for i, v in enumerate(texts + reals + integers + blobs)])
    select = "SELECT * FROM %s ORDER BY id" % table
    expected, path = c.query(select).rows, save(c, "old", table + "." + extension)
    grizzly(c, "export", table, "-o", path, says=["exported 28 rows"])
    c.ok(("DROP TABLE " if extension in ("sql", "db") else "DELETE FROM ") + table)
    grizzly(c, "import", path, "--strict")
    assert_same(c.query(select).rows, expected)


@scenario(shared=True, cases={name: (name,) for name in ("csv", "tsv", "json")})
def an_exact_import_keeps_any_value_in_any_column_from(c, extension):
    values = [None, "", "n/a", "true", "1,5", "007", "Inf", "x'00'", "a\0b\0", 7, 1.5, 1e+20, {"$real": "inf"},
              {"$blob": "AP8="}, "Total", None]
    for columns in (["t TEXT", "i INTEGER", "r REAL", "b BOOLEAN", "d DATE", "a"], ['"1" TEXT']):
        table = fresh_name()
        c.ok("CREATE TABLE %s(%s)" % (table, ",".join(columns)))
        insert = "INSERT INTO %s VALUES (%s)" % (table, ",".join(["?1"] * len(columns)))
        c.ok(statements=[{"sql": insert, "params": [v]} for v in values])
        expected, path = rows_of(c, table), save(c, "", table + "." + extension)
        grizzly(c, "export", table, "-o", path, says=["import --exact"])
        c.ok("DELETE FROM " + table)
        for target in (table, fresh_name()):
            grizzly(c, "import", path, target, "--exact", "--strict")
            assert_same(rows_of(c, target), expected)


@scenario(shared=True, timeout_s=120, long=["db", "sql"], cases={
    "csv": ("csv", "randomblob(8388000)"), "json": ("json", "replace(hex(zeroblob(1500000)), '0', char(1))"),
    "db": ("db", "replace(hex(zeroblob(4194000)), '0', '\"')"), "sql": ("sql", "randomblob(13000000)")})
def a_large_row_comes_back_from(c, extension, value):
    table, original = fresh_name(), fresh_name()
    c.ok("CREATE TABLE {0}(v, w); INSERT INTO {0} VALUES (1, 2), ({2}, printf('%.300c', 'é')), (3, 4); "
         "CREATE TABLE {1} AS SELECT * FROM {0}".format(table, original, value))
    path = save(c, "", table + "." + extension)
    grizzly(c, "export", table, "-o", path)
    c.ok("DROP TABLE " + table)
    grizzly(c, "import", path, *["--exact"] * (extension in ("csv", "json")))
    assert c.ok("SELECT count(*) FROM %s a, %s b ON a.v = b.v AND a.w = b.w" % (table, original))["rows"] == [[3]]
    assert not c.ok("SELECT name FROM sqlite_schema WHERE name LIKE '%pieces%'")["rows"]
    if extension == "sql":
        grizzly(c, "export", table, "-o", path + ".db", code=1, says=["too large: 1", "backup"])
    c.ok("DROP TABLE %s; DROP TABLE %s" % (table, original))


@scenario(shared=True)
def long_blobs_in_a_script_are_stored(c):
    table = fresh_name()
    grizzly(c, "import", save(c, "CREATE TABLE {0}(a, b, c); INSERT INTO {0} VALUES (X'{1}','x''{1}',x'{1}01');".format(
        table, "aB" * 1100000)))
    assert c.ok("SELECT length(a), length(b), length(c), hex(substr(c, -2)) FROM " + table)["rows"] == [
        [1100000, 2200002, 1100001, "AB01"]]


@scenario(timeout_s=120)
def an_export_is_one_snapshot_across_a_failover(c):
    c.ok("CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) SELECT i, 0 AS v FROM n")
    with contextlib.ExitStack() as stack:
        # The pipes are not read, so each answer of 40 MB is still under way when the master dies.
        exports = [stack.enter_context(subprocess.Popen(
            command(c, "export", "SELECT %s, hex(zeroblob(10000)) FROM t" % first), env=c.environment(), bufsize=0,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE)) for first in ("i", "v")]
        assert [process.stdout.read(1) for process in exports] == [b"i", b"v"]
        c.ok("UPDATE t SET v = 1")
        c.kill(c.master())
        (unchanged, _), (changed, error) = [process.communicate() for process in exports]
    assert [process.returncode for process in exports] == [0, 1] and b"incomplete" in error, error
    assert [int(line.split(b",")[0]) for line in unchanged.splitlines()[1:]] == list(range(1, 2001))
    assert b"\n1," not in changed


@scenario(shared=True)
def a_table_with_a_percent_sign_is_no_pattern(c):
    t, path = fresh_name(), save(c, "", fresh_name() + ".db")
    c.ok('CREATE TABLE "{0}%"(a); CREATE TABLE {0}q(a)'.format(t))
    exported = grizzly(c, "export", t + "%", "--sql").stdout.decode()
    assert t + "%" in exported and t + "q" not in exported, exported
    grizzly(c, "dump", t + "%", "-o", path)
    c.ok('DROP TABLE "{0}%"; DROP TABLE {0}q'.format(t))
    grizzly(c, "import", path, t + "%")
    grizzly(c, "import", path, t + "q")  # It would fail if the table had come with the other one.


@scenario(shared=True)
def an_index_or_a_system_table_gives_no_empty_dump(c):
    t = fresh_name()
    c.ok("CREATE TABLE {0}(id INTEGER PRIMARY KEY AUTOINCREMENT, a); CREATE INDEX {0}_a ON {0}(a)".format(t))
    for words in ("dump", t + "_a"), ("dump", "sqlite_sequence"), ("export", "sqlite_sequence", "--sql"):
        grizzly(c, *words, code=1, says=["an index or a system table"])
    assert b"CREATE INDEX" in grizzly(c, "dump", t + "_a", "sqlite_sequence", t).stdout


@scenario(shared=True)
def an_export_to_an_open_descriptor_keeps_its_file(c):
    for name, stream in ("/dev/fd/1", "stdout"), ("/proc/self/fd/1", "stdout"), ("/dev/stderr", "stderr"):
        with open(path := save(c, "old\n"), "a") as log:
            subprocess.run(command(c, "export", "SELECT 1 AS a", "-o", name), env=c.environment(), check=True,
                           **{"stderr": subprocess.DEVNULL, stream: log})
        with open(path) as log:
            assert log.read().startswith("old\na\n1\n"), name


@scenario(shared=True)
def a_query_is_exported(c):
    assert grizzly(c, "export", "SELECT 1 AS a, '' AS b", "--bom").stdout == b'\xef\xbb\xbfa,b\n1,""\n'
    grizzly(c, "import", "-", stdin=grizzly(c, "export", "SELECT 1.0 AS a", "--sql", "--table", "ones").stdout)
    for write in ("DELETE FROM ones", "WITH x AS (SELECT 1) DELETE FROM ones", "SELECT 1; DELETE FROM ones"):
        grizzly(c, "export", write, code=1, says=["not a single SELECT"])
    assert_same(rows_of(c, "ones"), [[1.0]])
    grizzly(c, "export", "SELECT NULL", says=["rows without values", "import --exact"])
    grizzly(c, "export", "SELECT '' AS [2024]", says=["import --exact"])


@scenario(shared=True)
def a_failed_export_leaves_the_old_file(c):
    path = save(c, "old", "kept.csv")
    grizzly(c, "export", "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
            "SELECT printf('%99d', i), json(iif(i < 9000, 1, 'x')) FROM n", "-o", path, code=1, says=["malformed JSON"])
    assert glob.glob(path + "*") == [path] and os.path.getsize(path) == 3
    grizzly(c, "export", "SELECT 1", "-o", "/dev/full", code=1, says=["No space"])


@scenario(shared=True)
def exported_text_stays_text(c):
    query = "SELECT column1 AS [=a], -1.5 AS b FROM (VALUES ('=1+1'), ('+1'), ('-x'), ('@a'), (char(9)), ('a=b'), (-2))"
    assert grizzly(c, "export", query, "--bom", "--decimal", ",", code=1, says=["them: 6"]).stdout.decode() == (
        "\ufeff'=a;b\n'=1+1;-1,5\n'+1;-1,5\n'-x;-1,5\n'@a;-1,5\n\"'\t\";-1,5\na=b;-1,5\n-2;-1,5\n")
    assert grizzly(c, "export", query, "--separator", "=").stdout.startswith(b'"=a"=b\n"=1+1"=-1.5\n')
    table = fresh_name()
    c.ok("CREATE TABLE %s AS SELECT char(27, 8238) AS [\x1b]" % table)
    assert grizzly(c, "dump", table).stdout.count(b"\x1b") == 2
    for words in (["dump"], ["export"], ["export", "--sql"], ["export", "--json"]):
        ours, theirs = pty.openpty()
        subprocess.run(command(c, *words, table), env=c.environment(), stdout=theirs, check=True)
        os.write(theirs, b"$")
        shown = b""
        while not shown.endswith(b"$"):
            shown += os.read(ours, 4096)
        os.close(ours)
        os.close(theirs)
        assert b"\x1b" not in shown and "\u202e".encode() not in shown and shown.count(b"1b") == 2, shown


@scenario(shared=True)
def an_export_that_is_cut_short_leaves_nothing_behind(c):
    endless = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"
    path = os.path.join(c.ctx.directory, "ended.csv")
    for number in (signal.SIGTERM, signal.SIGINT):
        with subprocess.Popen(command(c, "export", endless, "-o", path), env=c.environment(),
                              stderr=subprocess.DEVNULL) as process:
            c.wait(lambda: glob.glob(path + "*"), 20, "the file", 0.005)
            process.send_signal(number)
        assert process.returncode in (-number, 130) and not glob.glob(path + "*")
    for form in ("--csv", "--json", "--sql"):
        with subprocess.Popen(command(c, "export", endless, form), env=c.environment(), stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as process:
            process.stdout.read(1)
            process.stdout.close()
            assert (process.stderr.read(), process.wait()) == (b"", 0)
