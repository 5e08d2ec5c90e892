"""Programs that were written for a SQLite file: their functions, PRAGMAs, BEGIN and NAME."""
import contextlib
import json
import os
import random
import sqlite3
import unittest

from support import tokens
from support.driver import connect, grizzlydb, raises, rows, url_of
from support.group import Group
from support.harness import scenario
from support.python_tools import run_python

SEED = int(os.environ.get("GRIZZLY_DRIVER_SEED", 1))
PATIENT = {"query": {"turn_ms": 600000}}
SENSITIVE = "PRAGMA case_sensitive_like = true;"
OPERANDS = ("'a'", "'A'", "'a%'", "'_'", "1", "0", "1.", ".1e+1", "NULL", "like", "t.like", '"like"', "end", "by", ":p",
            "' LIKE '", "hex(x'0a')")
FORMS = (*["# LIKE #"] * 6, "# not/* LIKE */like # -- )\n", "# LIKE # ESCAPE '_'", "(#)", "# || #", "# = #", "# <> #",
         "# != #", "# <= #", "# * #", "- #", "(NOT #)", "# AND #", "# IS NOT #", "# NOT NULL", "# ISNULL", "# GLOB #",
         "# IN (#, #)", "# BETWEEN # AND #", "# COLLATE nocase", "CASE # WHEN # THEN # ELSE # END", "upper(#)",
         "CAST(# AS TEXT)", "(SELECT # x WHERE # LIMIT 1)", "max(#) FILTER (WHERE #) OVER w", "EXISTS (SELECT #)")


def run_client(c, path, *words, **variables):
    return run_python(c, "-B", os.path.join(c.ctx.source_dir, "tests/clients", path), *words, **variables)


def expression(rng, depth):
    first, *others = rng.choice(FORMS if depth > 0 else OPERANDS).split("#")
    return first + "".join(expression(rng, depth - rng.randint(1, 2)) + text for text in others)


@scenario(replicas=0)
def case_sensitive_like_gives_the_results_of_sqlite(c):
    rng = random.Random(SEED)
    db, local = connect(c), sqlite3.connect(":memory:")
    words = json.dumps([None, 1, *("".join(rng.choices("aAä%_*?[]^!1", k=rng.randrange(4))) for _ in range(200))])
    for each in db, local:
        each.execute(SENSITIVE)
    for escape in "", "ESCAPE '!'", "ESCAPE '%'", "ESCAPE '_'", "ESCAPE '['", "ESCAPE 'ä'", "ESCAPE NULL":
        sql = "SELECT p.value, sum((t.value LIKE p.value %s) * t.key) FROM json_each(?1) t, json_each(?1) p GROUP BY 1"
        assert rows(db, sql % escape, words) == rows(local, sql % escape, words), (SEED, escape)
    with raises(grizzlydb.OperationalError, "single character"):
        db.execute("SELECT 'a' LIKE 'a' ESCAPE 'ab'")
    for sql in "SELECT like('a', 'A')", "SELECT 1 LIKE NOT 0":
        with raises(grizzlydb.NotSupportedError, "case_sensitive_like"):
            db.execute(sql)

    valid = 0
    for _ in range(1500):
        sql = "SELECT %s FROM (SELECT 'A' AS like, 'a' AS end, 'A%%' AS by) t WINDOW w AS ()" % expression(rng, 3)
        try:
            expected = local.execute(sql, {"p": "a"}).fetchall()
        except sqlite3.OperationalError:
            continue
        valid += 1
        assert db.execute(sql, {"p": "a"}).fetchall() == expected, (SEED, sql)
    assert valid > 1000


@scenario(start=False, no_asan="runs none of our programs")
def damaged_sql_is_left_for_the_server_to_refuse(_):
    rng = random.Random(SEED)
    settings = grizzlydb.local_settings.LocalSettings()
    settings.prepare(SENSITIVE, list)
    settings.register_function("a", 1, len)
    pieces = [*" ".join(FORMS + OPERANDS).split(), "ON CONFLICT (", "PRAGMA", "CREATE TABLE", ";", "[", "a("]
    texts = [" ".join(rng.choices(pieces, k=rng.randrange(7))) for _ in range(5000)]
    for sql in texts + [piece * 20000 for piece in ("a LIKE (", "a LIKE ", "CREATE TABLE like ")]:
        with contextlib.suppress(grizzlydb.NotSupportedError):
            assert (settings.prepare(sql, list).parameter_count ==
                    grizzlydb.sql_text.parse(sql).parameter_count), (SEED, sql)


@scenario(replicas=0)
def case_sensitive_like_excludes_a_like_in_the_schema_and_affects_no_other_session(c):
    db, matches = connect(c, isolation_level=None), "SELECT s FROM t WHERE s LIKE 'a%' ORDER BY s"
    db.executescript("CREATE TABLE t(s, like DEFAULT 'a LIKE b'); INSERT INTO t(s) VALUES ('ab'), ('AB');" + SENSITIVE +
                     "CREATE TABLE copy AS " + matches)
    assert rows(db, matches) == rows(db, "SELECT * FROM copy") == [("ab",)]
    assert rows(connect(c), matches) == [("AB",), ("ab",)]
    assert db.executemany("DELETE FROM t WHERE s LIKE ?", [["a%"]]).rowcount == 1
    for kind, definition in (("VIEW", "VIEW x AS " + matches), ("VIEW", "TEMP VIEW x AS SELECT like('a', 'A')"),
                             ("INDEX", "INDEX x ON t(s) WHERE s NOT like 'a%'"),
                             ("TABLE", "TABLE x(s CHECK (s LIKE 1))")):
        with raises(grizzlydb.NotSupportedError, "LIKE in the schema"):
            db.execute("CREATE " + definition)
        db.executescript("pragma main.case_sensitive_like('off'); CREATE " + definition)
        with raises(grizzlydb.NotSupportedError, "LIKE in the schema"):
            db.execute(SENSITIVE)
        assert rows(db, matches) == [("AB",)]
        db.executescript("DROP %s x; %s" % (kind, SENSITIVE))


@scenario(replicas=0)
def a_statement_that_uses_a_python_function_fails(c):
    db = connect(c)
    for name in "Lower", "regexp", "->>", "current_date":
        db.create_function(name, -1, str, deterministic=True)
    db.create_aggregate("total", 1, list)
    db.executescript("CREATE TABLE total(lower, regexp); CREATE INDEX i ON total(lower)")
    db.execute("INSERT INTO total(lower, regexp) VALUES ('lower(', 1) -- total()")
    for use in "LOWER /**/ ('A')", "[lower]('A')", "total(1)", "'a' NOT REGEXP 'a'", "'[1]'->>0", "CURRENT_DATE":
        with raises(grizzlydb.NotSupportedError, "Python function"):
            db.execute("SELECT " + use)
    with raises(grizzlydb.NotSupportedError, "lower()"):
        db.executemany("UPDATE total SET lower = lower(?)", [["A"]])
    with raises(grizzlydb.NotSupportedError, "lower()"):
        db.executescript("CREATE INDEX j ON total(lower(regexp))")
    assert rows(db, "SELECT lower, regexp FROM total WHERE regexp") == [("lower(", 1)]
    db.create_function("lower", -1, None)
    assert rows(db, "SELECT lower('A')") == [("a",)]

    db.executescript("CREATE VIEW shout AS SELECT UPPER(lower) FROM total; CREATE VIEW broken AS SELECT mine(1)")
    db.create_function("mine", 1, str)  # The server lacks it, so only that view fails.
    assert rows(db, "SELECT * FROM shout") == [("LOWER(",)]
    db.create_function("upper", 1, str)
    for _ in range(2):
        with raises(grizzlydb.NotSupportedError, "the schema calls the server's upper()"):
            db.execute("SELECT * FROM shout")
    db.create_function("upper", 1, None)
    assert rows(db, "SELECT * FROM shout") == [("LOWER(",)]


@scenario(timeout_s=120, replicas=0, settings=PATIENT)
def sqlalchemy_accepts_their_statements_and_options(c):
    assert run_client(c, "sqlalchemy/sqlite_habits.py").stderr == ""


def check_write_lock(c, db, codes=("SQLITE_BUSY",)):
    db.executescript("BEGIN; SELECT * FROM t WHERE id = 1; PRAGMA grizzly_write_lock")
    with unittest.TestCase().assertRaises(grizzlydb.OperationalError) as caught, connect(c, timeout=0.5) as other:
        other.execute("INSERT INTO t VALUES (2, 'b')")
    assert caught.exception.error_code in codes
    with db:
        db.execute("REPLACE INTO t VALUES (1, 'a')")
    assert c.ok("SELECT * FROM t")["rows"] == [[1, "a"]]


@scenario(replicas=0, settings=PATIENT)
def an_open_transaction_takes_the_write_lock_only_if_it_may_write(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, s)")
    readers = connect(c, token=tokens.add(c, "reader", "read")), connect(c), connect(c)
    for reader, begin in zip(readers, ("BEGIN;", "BEGIN READONLY;", "")):
        reader.executescript(begin + "PRAGMA grizzly_write_lock")
    token = tokens.add(c, "writer", "write")
    for path in "/parallel/", "/":
        check_write_lock(c, connect(c, url_of(c) + path, token))
    c.ok("ALTER TABLE t PARTITION BY (id)")
    for reader, begin in zip(readers, ("BEGIN;", "BEGIN READONLY;", "")):
        reader.rollback()
        reader.executescript(begin + "PRAGMA grizzly_write_lock")
    for path in "/parallel/", "/":
        check_write_lock(c, connect(c, url_of(c) + path, token), ("SQLITE_BUSY", "TIMEOUT"))


@scenario(start=False)
def a_group_has_the_write_lock_and_case_sensitive_like(ctx):
    c = Group(ctx)[2]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, s); ALTER TABLE t PARTITION BY (id)")
    db = connect(c, url_of(c) + "/parallel/")
    check_write_lock(c, db)
    db.execute(SENSITIVE)
    assert rows(db, "SELECT max(s) LIKE 'A', sum(s LIKE ?) FROM t WHERE s NOT LIKE 'A'", "a") == [(0, 1)]


@scenario(timeout_s=120, replicas=0, long=True)
def migrate_fails_if_another_project_uses_the_cluster(c):
    def errors(name, *words, **more):
        databases = json.dumps({"default": {"ENGINE": "grizzlydb.django", "NAME": name}})
        done = run_client(c, "django/manage.py", *words, SHOP_DATABASES=databases, check=False, **more)
        assert (done.returncode != 0) == ("CommandError" in done.stderr), done.stderr
        return done.stderr

    assert errors("store", "migrate") == errors("store", "flush", "--no-input") == ""
    c.ok("INSERT INTO django_migrations(app, name, applied) VALUES ('cart', '0001_initial', datetime())")
    assert errors("store", "migrate") == "", "the project has removed an application"
    c.ok("DELETE FROM django_migrations WHERE app = 'cart'")
    error = errors("blog", "migrate")
    assert all(word in error for word in ("CommandError", "'store'", "'blog'"))
    c.ok(error.partition("run: ")[2])
    assert "not recorded" in errors("blog", "migrate", GRIZZLY_TOKEN=tokens.add(c, "reader", "read"))
    assert errors("blog", "migrate") == ""

    rename = "UPDATE django_migrations SET name = ? WHERE app = 'grizzlydb.NAME'"
    c.ok(rename, ["/srv/1/db.sqlite3"])  # Release 0.8.0 has recorded whole paths.
    assert errors("/srv/2/db.sqlite3", "migrate") == errors("/srv/3/db.sqlite3", "migrate") == ""
    assert "'shop:db.sqlite3'" in errors("/srv/3/other.sqlite3", "migrate")
    c.ok(rename, ["blog:db.sqlite3"])
    assert "'blog:db.sqlite3'" in errors("/srv/3/db.sqlite3", "migrate")


@scenario(replicas=0)
def django_locks_rows_after_a_programs_own_begin(c):
    """The worker of django-tasks does this."""
    c.ok("CREATE TABLE shop_item(id INTEGER PRIMARY KEY); INSERT INTO shop_item VALUES (7)")
    entry = {"ENGINE": "grizzlydb.django", "OPTIONS": {"isolation_level": "READ COMMITTED"}}
    program = """if True:
        from django.db import connection
        from shop.models import Item
        connection.cursor().execute("BEGIN EXCLUSIVE")
        print(Item.objects.select_for_update(skip_locked=True).values_list("id").get(), connection.get_autocommit())
        connection.cursor().execute("COMMIT")"""
    done = run_client(c, "django/manage.py", "shell", "-c", program, SHOP_DATABASES=json.dumps({"default": entry}))
    assert done.stdout.endswith("(7,) True\n")
