"""The functions of Django's SQLite backend give Python's results on every node, in a replay and in a group."""
import random
import time
import uuid

from support.django_functions import BITWISE, VARIANCES, samples, scalar_cases
from support.group import Group
from support.harness import scenario
from support.hrana import open_stream
from support.statements import refused
from support.tokens import metric

SHARED = {"replicas": 1}
AGGREGATES = ", ".join(["%s(x) %%(over)s" % name for name in VARIANCES] + ["%s(n) %%(over)s" % name for name in BITWISE])
RANDOMS = "rand(), uuidv4(), uuidv7()"
VALUES = {
    "django_datetime_cast_time('2026-03-29 12:00:00.1234567+09:00', '+0530', 'UTC')": "17:30:00.123456",
    "django_datetime_cast_time('2026-03-29 12:00:00', 'UTC-03', 'UTC')": "09:00:00",
    "django_datetime_trunc('day', '2026-03-29', 'America/New_York', 'UTC')": "2026-03-29 00:00:00",
    "django_date_trunc('week', '0001-01-03', NULL, NULL)": "0001-01-01",
    "django_date_extract('day', '2026-02-29')": None,
    "django_date_extract('day', '2026-02-28T10:00:00')": None,
    "django_date_extract('day', 20260228)": None,
    "django_time_extract('hour', '24:00:00')": None,
    "django_format_dtdelta('+', 'soon', 1)": None,
    "django_format_dtdelta('+', '2026-01-01', 0.5)": None,
    "md5(x'61') = md5('a') AND md5(12) = md5('12') AND md5(x'') = md5('')": 1,
    "hex(reverse(x'c3a900')) || typeof(repeat(x'', 2)) || lpad(7, 3, 0)": "00A9C3blob007",
    "hex(reverse(char(97, 0, 233))) || hex(reverse(CAST(x'8061c3' AS TEXT)))": "C3A90061C36180",
    "repeat('', 9223372036854775807) || lpad('a', 9223372036854775807, '')": "a",
    "rpad('abc', -9223372036854775808, 'x')": "",
    "cot('x')": None,
    "(SELECT var_pop(column1) FROM (VALUES (1), (1e999)))": None,
    "(SELECT stddev_pop(column1) FROM (VALUES (1.7e308), (-1.7e308), (1.7e308), (-1.7e308)))": 1.7e308,
    "(SELECT var_samp(column1) FROM (VALUES (9223372036854775807), ('9223372036854775805')))": 2,
    "(SELECT coalesce(any_value(1), bit_and(1), var_pop(1), 'none') WHERE 0)": "none",
}
ERRORS = {
    "django_date_extract('era', '2026-01-01')": "django_date_extract(): the first argument must be a supported unit",
    "django_date_trunc('hour', '2026-01-01', NULL, NULL)": "supported unit",
    "django_datetime_cast_date('2026-01-01 00:00:00', 'Mars/Olympus', 'UTC')": "tzdata-legacy",
    "django_datetime_cast_date('2026-01-01 00:00:00', 'UTC', 'Europe')": 'unknown time zone "Europe"',
    "django_datetime_cast_date('2026-01-01 00:00:00', 'Europe/../UTC', 'UTC')": "invalid time zone",
    "django_datetime_cast_date('2026-01-01 00:00:00', 'localtime', 'UTC')": "invalid time zone",
    "django_datetime_cast_date('2026-01-01 00:00:00', repeat('A', 99), 'UTC')": "invalid time zone",
    "django_datetime_cast_date('2026-01-01 00:00:00', 'Asia/Tokyo', NULL)": "the time zone of the value",
    "django_datetime_cast_date('9999-12-31 23:00:00', 'Asia/Tokyo', 'UTC')": "outside the years 1 to 9999",
    "django_format_dtdelta('-', '2026-01-01', -9223372036854775808)": "outside the years 1 to 9999",
    "django_format_dtdelta('+', '2026-01-01', '2026-01-01')": "cannot add two dates",
    "django_format_dtdelta('-', 1, '2026-01-01')": "cannot subtract a date",
    "django_format_dtdelta('*', 9223372036854775807, 2)": "integer overflow",
    "django_format_dtdelta('*', 1, 'twice')": "only numbers",
    "django_format_dtdelta('/', 1, 0)": "division by zero",
    "django_format_dtdelta('%', 1, 2)": "the first argument",
    "django_time_diff('10:00:00', 'noon')": "argument 2 is not a time",
    "cot(0)": "division by zero",
}


def check_scalars(rows, seed, rounds):
    """rows(sql, parameters) runs a statement."""
    cases = scalar_cases(random.Random(seed), rounds)
    for batch in (cases[at:at + 200] for at in range(0, len(cases), 200)):
        calls = ", ".join("%s(%s)" % (name, ", ".join("?" * len(arguments))) for name, arguments, _ in batch)
        row, = rows("SELECT " + calls, [value for _, arguments, _ in batch for value in arguments])
        for (name, arguments, expected), got in zip(batch, row):
            assert got == expected, (name, arguments)


def load_samples(c, seed, then=""):
    rows = samples(random.Random(seed), 240)
    c.ok("CREATE TABLE samples(id INTEGER PRIMARY KEY, g, x, n);" + then)
    c.ok("INSERT INTO samples VALUES " + ", ".join(["(?, ?, ?, ?)"] * len(rows)), [v for row in rows for v in row])
    return rows


def aggregates_of(rows):
    return [f([row[2] for row in rows]) for f in VARIANCES.values()] + [f([row[3] for row in rows])
                                                                        for f in BITWISE.values()]


def check_aggregates(c, rows, **options):
    groups = [[row for row in rows if row[1] == g] for g in sorted({row[1] for row in rows})]
    assert c.query("SELECT %s FROM samples GROUP BY g ORDER BY g" % (AGGREGATES % {"over": ""}),
                **options).rows == [aggregates_of(group) for group in groups]
    window = "FROM samples WINDOW w AS (ORDER BY id ROWS BETWEEN 4 PRECEDING AND 1 PRECEDING) ORDER BY id"
    frames = [rows[max(n - 4, 0):n] for n in range(len(rows))]
    assert c.query("SELECT %s %s" % (AGGREGATES % {"over": "OVER w"}, window),
                **options).rows == [aggregates_of(frame) for frame in frames]
    for (chosen,), frame in zip(c.query("SELECT any_value(id) OVER w " + window, **options).rows, frames):
        assert chosen in ([row[0] for row in frame] or [None])
    for (chosen,), group in zip(c.query("SELECT any_value(id) FROM samples GROUP BY g ORDER BY g", **options).rows, groups):
        assert chosen in [row[0] for row in group]


def check_randoms(rows, count):
    assert all(len(set(column)) == count for column in zip(*rows)) and len(rows) == count
    for fraction, four, seven in rows:
        assert 0 <= fraction < 1 and uuid.UUID(four).hex == four
        assert (uuid.UUID(four).version, uuid.UUID(seven).version) == (4, 7)
        assert abs(int(seven[:12], 16) / 1000 - time.time()) < 600


@scenario(shared=True, quick=True, tsan=True)
def results_are_those_of_python_on_the_master_and_on_a_replica(c):
    rows = load_samples(c, 1)
    for seed, node in enumerate((c.master(), c.replicas()[0])):
        check_scalars(lambda sql, parameters: c.query(sql, parameters, node=node).rows, seed, 200)
        check_aggregates(c, rows, node=node)
        check_randoms(c.query("SELECT %s FROM samples" % RANDOMS, node=node).rows, len(rows))


@scenario(shared=True, quick=True)
def odd_values_are_converted_or_refused_in_words(c):
    assert {sql: c.query("SELECT " + sql).value for sql in VALUES} == VALUES
    for sql, text in ERRORS.items():
        refused(c, "SELECT " + sql, text)
    for sql in ("repeat('ab', 9223372036854775807)", "lpad('a', 9223372036854775807, '熊')", "rpad('a', 1 << 32, 'b')"):
        assert c.query("SELECT " + sql).code == "TOO_LARGE"
    c.query("SELECT count(sha512(repeat('a', 5000000 + value % 2))) FROM generate_series(1, 1e9)",
            timeout_ms=100).must_fail(504, "TIMEOUT")
    assert c.query("SELECT django_datetime_extract('hour', '2026-07-01 12:00:00', value, 'UTC') FROM json_each(?)",
                ['["Asia/Tokyo", "Europe/Paris", "UTC-01:00"]']).rows == [[21], [14], [11]]


@scenario(shared=True, quick=True)
def a_schema_may_call_them_and_may_use_their_names(c):
    c.ok("CREATE TABLE repeat(rand DEFAULT (uuidv4()), md5 CHECK (reverse(md5) <> 'x'), lpad AS (sha1(md5)));"
         "CREATE INDEX reverse ON repeat(md5(md5)); INSERT INTO repeat(md5) VALUES ('a'), ('b')")
    assert c.query("SELECT length(rand), substr(lpad, 1, 4) FROM repeat INDEXED BY reverse WHERE md5(md5) = md5('a')",
                node=c.replicas()[0]).rows == [[32, "86f7"]]
    refused(c, "CREATE INDEX unstable ON repeat(rand())", "non-deterministic")


@scenario(shared=True, cases={"v2": ("/v2", "BEGIN CONCURRENT"), "parallel": ("/parallel/v2", "BEGIN")})
def a_replay_gets_the_same_values(c, prefix, begin):
    c.ok("DROP TABLE IF EXISTS drawn; CREATE TABLE drawn(a, b PRIMARY KEY, c DEFAULT (uuidv7()))")
    s = open_stream(c, prefix=prefix).run(begin)
    seen = s.rows("INSERT INTO drawn SELECT %s FROM generate_series(1, 50) RETURNING *" % RANDOMS)
    seen += s.rows("INSERT INTO drawn(a, b) VALUES (rand(), uuidv4()) RETURNING *")
    check_scalars(lambda sql, parameters: s.rows(sql, *parameters), 2, 20)
    before = metric(c, None, "transaction_replays_total")
    c.wait(lambda: c.query("SELECT uuidv7()").value[:12] > seen[-1][2][:12], 10, "a later millisecond")
    c.ok("CREATE TABLE IF NOT EXISTS other(n); INSERT INTO other VALUES (1)")
    s.run("COMMIT")
    c.ctx.note("%s" % (metric(c, None, "transaction_replays_total") - before))
    assert sorted(map(tuple, c.query("SELECT * FROM drawn").rows)) == sorted(seen)
    check_randoms(seen, 51)


@scenario(start=False)
def results_are_those_of_python_in_a_group(ctx):
    g = Group(ctx)
    rows = load_samples(g, 3, "ALTER TABLE samples PARTITION BY (id)")
    check_aggregates(g, rows, at=2)
    check_scalars(lambda sql, parameters: g.query(sql + " FROM samples WHERE id IN (1, 2, 3, 4, 5) LIMIT 1", parameters).rows,
                  4, 20)
    check_randoms(g.query("SELECT %s FROM samples" % RANDOMS).rows, len(rows))
    # Each partition would draw its own values for a subquery.
    g.ok("CREATE TABLE copied(a, b, c); ALTER TABLE copied COPY TO ALL PARTITIONS; INSERT INTO copied SELECT " + RANDOMS)
    assert g.query("SELECT * FROM copied", at=1).rows == g.query("SELECT * FROM copied", at=2).rows
    for call in RANDOMS.split(", "):
        assert g.query("SELECT count(DISTINCT (SELECT %s FROM copied)) FROM samples" % call).value == 1
        assert g.query("SELECT count(DISTINCT v) FROM samples, (SELECT %s AS v FROM copied LIMIT 1)" % call).value == 1
        g.ok("CREATE VIEW once AS SELECT %s AS v FROM copied LIMIT 1" % call)
        assert g.query("SELECT count(DISTINCT v) FROM samples, once").value == 1
        g.ok("DROP VIEW once")
    g.ok("CREATE TABLE keyed(k TEXT PRIMARY KEY DEFAULT (uuidv7()), n); ALTER TABLE keyed PARTITION BY (k)")
    s = open_stream(g[1]).run("BEGIN")
    keys = [s.value(sql + " RETURNING k") for sql in ("INSERT INTO keyed(n) VALUES (rand())",
                                                      "INSERT INTO keyed VALUES (uuidv4(), 0)") * 5]
    s.run("COMMIT")
    assert [g.query("SELECT k FROM keyed WHERE k = ?", [key], at=2).value for key in keys] == keys
