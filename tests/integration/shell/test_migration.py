"""After docs/data/migrating-servers.md, queries return the rows that a real PostgreSQL returns."""
import json
import pathlib
import re
import subprocess

from support.documents import blocks, read_document
from support.harness import scenario
from support.postgresql import postgresql
from support.transfer import grizzly, rows_of

# Each type has a column with these literals, which are valid in both systems.
TIMES = ["'2026-03-29 00:00:00'", "'2026-03-29 01:30:00.25'", "'2026-03-29 01:30:00'", "'infinity'", "'-infinity'"]
VALUES = {
    "smallint": ["10", "9", "-1"], "bigint": ["9223372036854775807", "9223372036854775806", "-9223372036854775808"],
    "oid": ["10", "9"], "boolean": ["true", "false"], "real": ["10.5", "9", "'0.1'"],
    "float8": ["0.30000000000000004", "0.3", "1e22", "'NaN'"], "numeric": ["10.50", "9", "-0.001", "'NaN'"],
    "numeric(30,10)": ["9007199254740993", "9007199254740992", "0.5"], "money": ["'1234.50'", "'99'", "'-5'"],
    "text": ["''", "'007'", "'NaN'", "' a\\n\t\r\n\"熊'", """'{"$blob":""}'"""], "varchar(9)": ["'a '", "'a'"],
    "char(20)": ["'English'", "'Dutch  '", "''"], '"char"': ["'b'", "'a'"], "citext": ["'Bo'", "'al'", "'BO'"],
    "uuid": ["'a0000000-0000-0000-0000-00000000000b'", "'10000000-0000-0000-0000-000000000000'"],
    "date": ["'2026-01-31'", "'0999-12-01'", "'infinity'"], "time": ["'10:00:00'", "'09:00:00.5'", "'24:00:00'"],
    "timestamp": TIMES, "timestamptz": TIMES, "timetz": ["'10:00:00'", "'09:00:00'"], "varbit": ["'10'", "'011'"],
    "macaddr": ["'0a:00:00:00:00:01'", "'09:00:00:00:00:01'"],
    "year": ["2006", "999"], "late_year": ["2006", "999"], "moment": TIMES, "code": ["'b'", "'ab'"],
}

# The type, a literal of PostgreSQL, and the value in Grizzly.
CONVERTED = [
    ("bytea", "decode(repeat('ff', 90), 'hex')", {"$blob": "/" * 120}), ("bytea", "''", {"$blob": ""}),
    ("float8", "'-Infinity'", {"$real": "-inf"}), ("numeric", "'Infinity'", {"$real": "inf"}),
    ("timestamptz", "'2026-01-01 01:00+05:30'", "2025-12-31 19:30:00"), ("timetz", "'12:00+02'", "10:00:00"),
    ("interval", "'1 day 0.5 s'", 86400.5), ("json", """'"x"'""", '"x"'), ("jsonb", "'null'", "null"),
    ("xml", "'<a/>'", "<a/>"), ("inet", "'10.0.0.1'", "10.0.0.1"), ("int4range", "'[1,2]'", "[1,3)"),
    ("point", "'(1,2)'", "(1,2)"), ("tsvector", "'a b'", "'a' 'b'"), ("pair", "'(1,x)'", '{"a":1,"b":"x"}'),
    ("int[]", "'{{1,2},{3,NULL}}'", "[[1,2],[3,null]]"), ("text[]", "'{}'", "[]"), ("mood[]", "'{ok}'", '["ok"]'),
    ("moment[]", "'{2026-01-01 01:00+01}'", '["2026-01-01 00:00:00"]'), ("codes", "'{a}'", '["a"]'),
    ("money[]", "'{1234.5}'", "[1234.50]"), ("late_year[]", "'{2006}'", "[2006]"),
]

ODD_TABLE = '"-a/b.c ""d""\t$e\n\'%s\\ é"'
SCHEMA = """
CREATE EXTENSION citext;
CREATE DOMAIN year AS integer; CREATE DOMAIN late_year AS year; CREATE DOMAIN moment AS timestamptz;
CREATE DOMAIN code AS char(5); CREATE DOMAIN codes AS code[];
CREATE TYPE mood AS ENUM ('sad', 'it''s fine'); ALTER TYPE mood ADD VALUE 'ok' AFTER 'sad';
CREATE TYPE pair AS (a int, b text);
CREATE TABLE visit(id serial PRIMARY KEY, gone int, at timestamptz, took interval, active bool, uid uuid,
    price numeric(6,2), name text, mood mood, twice numeric GENERATED ALWAYS AS (2 * price) STORED);
ALTER TABLE visit DROP gone;
INSERT INTO visit VALUES (1, '2026-01-31', '10 hours', true, 'a0000000-0000-0000-0000-00000000000b', 3, 'Bo', 'ok'),
    (2, '2026-01-31 11:00', '9 minutes', false, NULL, 1.5, 'bo', 'it''s fine'),
    (3, '2026-02-01', '2 days', NULL, NULL, NULL, NULL, 'sad');
CREATE TABLE {odd}(id int, index int, r int, "a""b?\n:c" int, a_b int, ab int, " " int,
    PRIMARY KEY(index, id) INCLUDE (r) DEFERRABLE);
INSERT INTO {odd} VALUES (1, 2, 3, 4, 5, 6, 7);
CREATE SCHEMA sales; CREATE TABLE sales.visit AS SELECT 7 id;
CREATE TABLE log(id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE log_1 PARTITION OF log FOR VALUES FROM (1) TO (9); CREATE TABLE sales.log_2 PARTITION OF log DEFAULT;
INSERT INTO log SELECT generate_series(1, 2001);
CREATE TABLE animal AS SELECT 1 id; CREATE TABLE bear() INHERITS (animal); INSERT INTO bear VALUES (2);
CREATE TABLE lists AS SELECT 1 id, ARRAY[(1, 'x')::pair] data;
CREATE TABLE empty(id int); CREATE TABLE bare(); CREATE MATERIALIZED VIEW summary AS SELECT 1;
ALTER DATABASE shop SET TimeZone = 'Europe/Berlin'; ALTER DATABASE shop SET DateStyle = German;
ALTER DATABASE shop SET extra_float_digits = 0;
""".format(odd=ODD_TABLE)
REMARKS = ["left out: public.summary", "left out: sales.log_2", "left out: public.bare",
           "sales.visit becomes sales_visit", 'visit."took" is in seconds', "not as inet", "animal also gets"]


def create_table(name, columns):
    """columns: [(type, literals)], which become c0, c1 and so on. Each ends with NULL."""
    definitions = ", ".join("c%d %s" % (i, type_name) for i, (type_name, _) in enumerate(columns))
    sql = "CREATE TABLE %s(id int PRIMARY KEY, %s);\n" % (name, definitions)
    for row in range(1 + max(len(literals) for _, literals in columns)):
        values = [literals[row] if row < len(literals) else "NULL" for _, literals in columns]
        sql += "INSERT INTO %s VALUES (%d, %s);\n" % (name, row, ", ".join(values))
    return sql


def unchanged_queries():
    """Each query is the text after SELECT id FROM."""
    for i, literals in enumerate(VALUES.values()):
        yield "typed ORDER BY c%d NULLS LAST, id" % i
        for literal in literals:
            yield from ("typed WHERE c%d %s %s ORDER BY id" % (i, operator, literal) for operator in "=<>")
    yield from (table + " ORDER BY id" for table in ("log", "animal", "bear", "lists", "empty"))
    yield from ("visit ORDER BY took", "visit WHERE mood = 'ok' AND twice = 6 AND active",
                "visit WHERE at BETWEEN '2026-01-31 10:00' AND '2026-01-31 12:00'")


def rewritten_queries(page, remarks):
    """Pairs of queries, as the page's table and the script's remarks tell the user to change them."""
    pairs = re.findall(r"^\| `(.+?)` \| `(.+?)` \|", page.split("## Check your queries")[1], re.M)
    assert len(pairs) >= 8, pairs
    for pair in pairs:
        yield [("visit %s" if text.startswith("ORDER") else "visit WHERE %s ORDER BY id") % text for text in pair]
    yield "visit ORDER BY mood", "visit ORDER BY " + re.search(r'CASE "mood".*', remarks)[0]
    yield "sales.visit", "sales_visit"


class Terminal:
    """An empty directory, in which psql and grizzly find their servers."""

    def __init__(self, c, env):
        self.directory = pathlib.Path(c.ctx.directory, "export")
        self.directory.mkdir()
        self.env = dict(env, GRIZZLY_URL="http://127.0.0.1:%d" % c.port, GRIZZLY_TOKEN=c.token)

    def run(self, script, stdin="", code=0):
        done = subprocess.run(["bash", "-c", script], input=stdin, cwd=self.directory, env=self.env,
                              capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stderr
        return done

    def psql(self, sql):
        return self.run("PGTZ=UTC psql -XAtq -v ON_ERROR_STOP=1 shop", sql).stdout.splitlines()


def compare(c, terminal, pairs):
    expected = terminal.psql("".join("SELECT to_json(ARRAY(SELECT id FROM %s));\n" % there for there, _ in pairs))
    for (_, here), ids in zip(pairs, expected, strict=True):
        assert [row[0] for row in c.ok("SELECT id FROM " + here)["rows"]] == json.loads(ids), here


def follow_the_hint(c, terminal):
    terminal.psql("""ALTER DATABASE shop RESET DateStyle;
        CREATE TABLE t(id int, a_char char(9), a_money money, a_timestamp timestamp, a_timestamptz timestamptz);
        INSERT INTO t VALUES (1, 'a', 1234.5, '2026-01-31 10:00', '2026-01-31 10:00+02')""")
    hint = grizzly(c, "import", "-", stdin=b"-- PostgreSQL database dump\n", code=1).stderr
    terminal.run(re.search(r"psql .* import - t", hint)[0].replace(" DB ", " shop "))
    assert rows_of(c, "t") == [[1, "a", 1234.5, "2026-01-31 10:00:00", "2026-01-31 08:00:00"]]


def export_with_few_rights(terminal, export):
    terminal.psql("CREATE USER clerk; GRANT pg_read_all_data TO clerk; ALTER TABLE animal ENABLE ROW LEVEL SECURITY")
    export = "rm -- *; export PGUSER=clerk\n" + export
    assert "row-level security" in terminal.run(export, code=3).stderr
    assert not (terminal.directory / "import.sh").exists()
    assert "left out: public.animal" in terminal.run(export.replace("schemas='.*'", "schemas=sales")).stderr


@scenario(replicas=0, timeout_s=120, long=True)
def queries_return_what_postgresql_returned(c):
    page = read_document(c, "docs/data/migrating-servers.md")
    export, load = (body for _, _, body in blocks(page.split("## Export from PostgreSQL")[1]))
    with postgresql(c) as env:
        terminal = Terminal(c, env)
        terminal.run("createdb shop")
        terminal.psql(SCHEMA + create_table("typed", VALUES.items()) +
                      create_table("converted", [(type_name, [literal]) for type_name, literal, _ in CONVERTED]))
        remarks = terminal.run(export).stderr
        assert all(text in remarks for text in REMARKS), remarks
        terminal.run(load)
        terminal.run(load.split("\n", 1)[1])  # The page says that this resumes, so it must add no rows.
        assert rows_of(c, "converted") == [[0] + [value for _, _, value in CONVERTED], [1] + [None] * len(CONVERTED)]
        assert c.ok("SELECT * FROM " + ODD_TABLE)["rows"] == [[1, 2, 3, 4, 5, 6, 7]]
        compare(c, terminal, [(query, query) for query in unchanged_queries()] + list(rewritten_queries(page, remarks)))
        follow_the_hint(c, terminal)
        export_with_few_rights(terminal, export)
