"""Tables of awkward values come back from every format of `grizzly export`, unless the export says otherwise."""
import os
import random
import re
import shlex

from support.harness import scenario
from support.transfer import fresh_name, grizzly, save

SHARED = {"replicas": 0}
FIRST, COUNT = int(os.environ.get("GRIZZLY_EXPORT_SEED", 1)), int(os.environ.get("GRIZZLY_EXPORT_COUNT", 12))

TEXTS = [["Ann", "Bo b", "熊", "item 5", "a@b.org"], ["", "x"], [""],
         [" x ", "a\r\nb", 'say "hi"', "a\rb", "\tx", "x\xa0"],
         ["5", "-7"], ["007", "1e5"], ["1.10", "1.1"], ["+1.5", "-0.25"], ["1,234", "2,400.50"], ["12,5", "1 200"],
         ["$9.00", "$5"], ["5%", "7%"], ["USD 5", "USD 7"], ["(45.10)", "45.10-"], ["n/a", "NULL", "-", "\\N", "NaN"],
         ["true", "false"], ["yes", "no"], ["Inf", "-Inf"], ["x'00'", "\\x00ff"], ["AP8=", "QQ=="],
         ["2026-01-31", "2026-02-01"], ["2026-01-31 10:00", "2026-01-31T09:00"], ["2026-01-31 10:00:00"],
         ["31.01.2026", "01.02.2026"], ["Jan 31, 2026"], ["9:05 PM", "6:00:00"], ["=1+1", "@a", "+49 30 1"],
         ["Total", "Sum", "Ann"], ["# a", "sep=;", "```", "Source: us", "---"], ["a,b\nc,d\ne,f", "1::F::10", "a  b"],
         ["a\0b", "a\0"], ["\ufeffa", "\x1a", "\u2028"], ['{"a":1}', "[1.5, 2]", '{"$blob":"AP8="}'], ["a", "b", "c"]]
NUMBERS = [[0, 1], [46053, 1700000000], [2 ** 63 - 1, -2 ** 63, 2 ** 53 + 1], [1.0, 12.0], [1.2, 12.5, 1.234], [1.234],
           [0.1 + 0.2, 1e+20, 5e-324, 1.7976931348623157e+308, 12345678901234568.0], [{"$real": "inf"}, -2.5e-10],
           [{"$real": "-inf"}]]
OTHERS = [[None], [{"$blob": ""}, {"$blob": "AP8="}], [b"\xff", b"a\xc3"]]
TYPES = ["TEXT"] * 4 + ["", "", "INTEGER", "REAL", "BLOB", "DATE", "MONEY", "BOOLEAN", "DECIMAL(20,2)", "JSON"]
NAMES = ["a", "b", "c", "Total", "date", "2024", "# t", " x", "a b", "a_b", 'q"', "x;y", "1,5", "é\n", "select", "[k"]
STYLES = {"csv": ("csv",), "tsv": ("tsv",), "json": ("json",), "jsonl": ("jsonl",), "sql": ("sql",), "db": ("db",),
          "csv_with_decimal_commas": ("csv", "--decimal", ","), "csv_without_names": ("csv", "--no-header")}


def quoted(name):
    return '"%s"' % name.replace('"', '""')


def fill(c, rng, table):
    """Returns its CREATE TABLE."""
    names = rng.sample(NAMES if rng.random() < 0.3 else NAMES[:3], rng.randint(1, 3))
    types = [rng.choice(TYPES) for _ in names]
    pools = [[None] * rng.randrange(2) for _ in names]
    for pool in pools:
        for _ in range(rng.choice((1, 1, 2))):
            pool += rng.choice(rng.choice((TEXTS, TEXTS, NUMBERS, NUMBERS, OTHERS)))
    rows = [[rng.choice(pool) for pool in pools] for _ in range(rng.choice((0, 1, 2, 5, 5, 12)))]
    if rng.random() < 0.1:
        rows.insert(rng.randint(0, len(rows)), names)
    columns = [quoted(name) + " " + kind for name, kind in zip(names, types)]
    columns += ["g AS (typeof(%s))" % quoted(names[0])] * (rng.random() < 0.1)
    statements = [{"sql": "CREATE TABLE %s(%s)" % (table, ", ".join(columns))}]
    for row in rows:
        marks = ["CAST(x'%s' AS TEXT)" % v.hex() if isinstance(v, bytes) else "?" for v in row]
        statements.append({"sql": "INSERT INTO %s VALUES (%s)" % (table, ",".join(marks)),
                           "params": [v for v in row if not isinstance(v, bytes)]})
    c.ok(statements=statements)
    return statements[0]["sql"]


def content(c, table):
    """With the bytes of each text, which JSON may replace."""
    names = [quoted(name) for name, in c.ok("SELECT name FROM pragma_table_xinfo(?)", [table])["rows"]]
    values = ",".join("{0}, iif(typeof({0}) = 'text', hex({0}), 0)".format(name) for name in names)
    return repr(c.ok("SELECT %s FROM %s ORDER BY rowid" % (values, table))["rows"])


def round_trip(c, seed, extension, style):
    table = fresh_name()
    create = fill(c, random.Random(seed), table)
    expected, path = content(c, table), save(c, "", table + "." + extension)
    export = grizzly(c, "export", table, "-o", path, *style, code=None)
    if export.returncode != 0:
        assert export.returncode == 1 and "not UTF-8" in export.stderr and "\ufffd" in expected, export.stderr
        assert extension not in ("sql", "db")
        return
    advice = re.search(r"use import (--exact.*)", export.stderr)
    has_schema = extension in ("sql", "db")
    c.ok(("DROP TABLE " if has_schema else "DELETE FROM ") + table)
    for target in [table] + [fresh_name()] * (not has_schema and expected != "[]"):
        words = ["import", path, *[target] * (not has_schema)]
        done = grizzly(c, *words, *shlex.split(advice[1]) if advice else style, code=None)
        if done.returncode == 1 and not advice and not has_schema:  # It has a doubt, and says so.
            assert "nothing was written" in done.stderr, done.stderr
            done = grizzly(c, *words, "--exact", *style, code=None)
        got = content(c, target) if done.returncode == 0 else None
        assert got == expected, "%s\n%.400s\n%.400s\n%s%s" % (create, expected, got, export.stderr, done.stderr)
        c.ok("DROP TABLE " + target)


@scenario(shared=True, timeout_s=60 + COUNT, cases=STYLES)
def random_tables_come_back_from(c, extension, *style):
    findings = []
    for seed in range(FIRST, FIRST + COUNT):
        try:
            round_trip(c, "%d %s %s" % (seed, extension, style), extension, style)
        except AssertionError as finding:
            findings.append("seed %d: %s" % (seed, finding))
    assert not findings, "\n".join(findings)


@scenario(shared=True)
def text_that_is_not_utf_8_comes_back_or_fails_the_export(c):
    t = fresh_name()
    c.ok("CREATE TABLE {0}(a, r); INSERT INTO {0} VALUES (1, 2), (CAST(x'61ff' AS TEXT), 0.1), (3, 4)".format(t))
    expected = content(c, t)
    for form in "--csv", "--json":
        assert grizzly(c, "export", t, form, code=1, says=["not UTF-8: 1", "--format sql"]).stdout
    for extension in ".sql", ".db":
        grizzly(c, "dump", t, "-o", path := save(c, "", t + extension))
        c.ok("DROP TABLE " + t)
        grizzly(c, "import", path, "--strict")
        assert content(c, t) == expected
    grizzly(c, "import", path, says=["3 already imported"])


@scenario(shared=True)
def a_name_that_no_import_keeps_fails_the_export(c):
    for name in "", "x" * 1025:
        query = 'SELECT 1 AS "%s"' % name
        for form in "--csv", "--json":
            assert grizzly(c, "export", query, form, code=1, says=["cannot restore", "Rename"]).stdout
        assert grizzly(c, "export", query, "--no-header").stdout == b"1\n"


@scenario(replicas=0)
def a_sqlite_file_keeps_off_the_user_version_of_other_tables(c):
    c.ok("CREATE TABLE old(n); PRAGMA user_version = 3")
    grizzly(c, "dump", "-o", path := save(c, "", "old.db"))
    c.ok("ALTER TABLE old RENAME TO other; PRAGMA user_version = 4")
    grizzly(c, "import", path, code=1, says=["first run PRAGMA user_version=3", "nothing was written"])
    grizzly(c, "import", path, "old")
    assert c.query("PRAGMA user_version").value == 4
    c.ok("DROP TABLE old; DROP TABLE other")
    grizzly(c, "import", path)
    assert c.query("PRAGMA user_version").value == 3
