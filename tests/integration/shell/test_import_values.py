"""The importer stores a column's values in the only reading that fits, or refuses and prints options that work."""
import datetime
import itertools
import json
import re
import shlex

from support.harness import scenario
from support.transfer import assert_same, columns_of, fresh_name, grizzly, rows_of, save

SHARED = {"replicas": 0}


def import_file(c, content, into=None, options=(), says=None):
    """Returns the stored columns. With `says`, the import must first refuse, and then gets the options it printed."""
    table, path = fresh_name(), save(c, content)
    if into is not None:
        c.ok("CREATE TABLE %s(%s)" % (table, into))
    if says:
        stderr = grizzly(c, "import", path, table, *options, code=1, says=["problem:", says]).stderr
        assert not (rows_of(c, table) if into else columns_of(c, table))
        options = [*options, *shlex.split(re.search("are right, add:(.*)", stderr)[1])]
    grizzly(c, "import", path, table, *options)
    stored = rows_of(c, table)
    # The table now exists, and its types must lead to the same values, or an import could not resume.
    grizzly(c, "import", save(c, content), table, *options)
    assert_same(rows_of(c, table), stored * 2)
    return [list(column) for column in zip(*stored)]


def csv(texts, values=None, name="v", into=None, separator=",", beside="k", options="", says=None):
    """A check that a column of these texts, split at |, gives the values; without values they must stay as typed."""
    texts = texts.split("|")
    rows = [("k", name), *((beside, text) for text in texts)]
    content = "".join(separator.join('"%s"' % v if separator in v or v != v.strip() else v for v in row) + "\n"
                      for row in rows)
    declared = None if into is None else 'k, "%s" %s' % (name, into)
    return lambda c: assert_same(import_file(c, content, declared, ["--header", *options.split()], says)[1],
                                 values or texts)


def key(given, values=None, name="v", into=None, says=None):
    content = "".join(json.dumps({name: value}) + "\n" for value in given)
    declared = None if into is None else "%s %s" % (name, into)
    return lambda c: assert_same(import_file(c, content, declared, (), says)[0], values or given)


MONTHS = [(month, year) for year in (2020, 2021) for month in range(1, 13)]
COLUMNS = {
    "formatted_numbers": [
        *(csv("2,400.50|18.25|n/a", [2400.5, 18.25, None], into=kind) for kind in (None, "MONEY", "CURRENCY", "")),
        csv("12,50|7", [12.5, 7], into=""), csv("1 200|7", [1200, 7], separator=";", beside="2,5"),
        csv("1.234.567|950", [1234567, 950], separator=";"), csv(" 12 |7| ", [12, 7, None]),
        csv("1|?|.|~|unknown", [1] + [None] * 4), csv("inf|1", [{"$real": "inf"}, 1], into="")],
    "signs": [
        csv("+1.5|-0.25", [1.5, -0.25]), csv("+3|0|-2", [3, 0, -2]), csv("+49|+1"), csv("+4930123456|5551234"),
        csv("(45.10)|45.10-|3", [-45.1, -45.1, 3.0]), csv("(45.10)|3", [-45.1, 3], into="MONEY")],
    "units": [
        csv("$900.00|-$1,200.50|($5)|$(6)| $-   |3", [900.0, -1200.5, -5.0, -6.0, 0.0, 3.0]), csv("$1,200", [1200]),
        csv("5%|7.5%", [5.0, 7.5]), csv("3,50 €|1.200 €", [3.5, 1200.0]), csv("90 min|100 min", [90, 100]),
        csv("5 kg|300 g"), csv("$5|€7"), csv("1980s|1990s"), csv("$5M|$7M"), csv("$5|$7", into="TEXT"),
        csv("0.05|5%|0.07", says="not a number"), key(["$9.50", "$3"], [9.5, 3.0])],
    "two_decimal_marks": [
        csv("1.200|12.500|950", [1200, 12500, 950], separator=";", says="--decimal"),
        csv("12.000|7", [12000, 7], into="INTEGER", says="--decimal"), csv("1.125|2.250", [1.125, 2.25]),
        csv("1,234|950", [1234, 950], says="--decimal"), csv("1,234|950", [1234, 950], into="INTEGER"),
        csv("7|" * 31 + "1,075", [7] * 31 + [1075]),
        csv("|".join(["1,234"] * 8), [1234] * 8), csv("52.52|1.200", [52.52, 1.2], options="--decimal ,")],
    "words_among_numbers": [
        *(csv("900|%s|1000" % word, says="not a number")
          for word in ("tbd", "<5", "12.5O", "1O0", "l00", "ca 5", "1.2k", "true")),
        csv("900|tbd|1000", name="it's $v", says="not a number"), csv("kg|1|2", [1, 2], says="--skip-row 2"),
        csv("900|tbd|tba|1000", says="not a number"), csv("1|two|3", name="id", says="not a number"),
        csv("1.05|12A|3.5", says="not a number"), csv("1.5|2,5|3.5", says="not a number"),
        csv("900|tbd|1000", [900, "tbd", 1000], into="", says="not a number"),
        csv("1,200.5|tbd|3", ["1,200.5", "tbd", 3], into="", says="not a number")],
    "labels": [
        *(csv(texts) for texts in ("12|12A|14", "1|2|3+", "5|10-20|7", "1.2|1.2.3|2.0", "Up|1917|Jaws", "007|x|8")),
        csv("007|1.5"),
        csv("-006|12", [-6, 12], says="leading zero"), csv("0012.05|3.5", [12.05, 3.5], says="leading zero"),
        lambda c: assert_same(import_file(c, "id,n\n1,2\n2,4\nMedian,3\n", says="--skip-row 4")[0], [1, 2])],
    "json_strings": [
        key([1, "9", "n/a", ""], [1, 9, None, None]), key(["9.50", "10"], [9.5, 10.0]), key(["1.1", "1.10"]),
        key(["7", "12"], [7, 12], name="id"), key(["04109", "80331"]), key(["Up", 1917, "Jaws"]), key(["n/a", ""]),
        key([1, "tbd", 2], says="not a number"), key([1, "9"], [1, 9], into="", says="a string among numbers")],
    "digits_that_a_real_loses": [
        csv("1.1|1.10", says="one number"), csv("1.1|1.10", [1.1, 1.1], into="REAL"), csv("3|3.0", [3.0, 3.0]),
        csv("1.1|1.10|1.2.3", into="", says="one number"), key(["1.1", "1.10"], into=""),
        csv("1.9|1.10", says="versions"), csv("1.25|1.250", says="one number"), csv("4.50|4.2", [4.5, 4.2]),
        csv("0.12345678901234567|0.5", says="round"), csv("1234567.1234567891", says="round"),
        csv("0.7999999999999999|" * 10 + "0.12345678901234567", [0.1 + 0.7] * 10 + [0.12345678901234566]),
        csv("1.5|1.50|1.05", [1.5, 1.5, 1.05]), csv("12345678901234567.89", says="round"),
        csv("123456789.12345677", says="round"), csv("9007199254740993|0.5", [2 ** 53 + 1, 0.5]),
        csv("12345678901234567.89", [12345678901234568], into="DECIMAL(20,2)", says="round"),
        csv("12345678901234567.89", [12345678901234568], into="NUMERIC", options="--exact", says="round"),
        csv("12345678901234567.89", options="--exact", says="round"),
        csv("12345678901234567.89", into="TEXT", options="--exact"),
        *(csv("38880329163563910.0", [3.888032916356391e16], into=kind, options="--exact") for kind in ("REAL", "")),
        csv("38880329163563910.0", [38880329163563910], into="NUMERIC", options="--exact", says="round"),
        csv("0.10000000000000001|%.18e|%.20f|1e-05" % (0.1, 0.1), [0.1, 0.1, 0.1, 1e-5])],
    "dates": [
        *(csv("31.01.2026|01.02.2026|n/a", ["2026-01-31", "2026-02-01", None], into=kind) for kind in (None, "DATE")),
        csv("1/31/26 5:07 PM|2/1/99 0:00", ["2026-01-31 17:07:00", "1999-02-01 00:00:00"]),
        csv("31.01.24|01.02.24", ["2024-01-31", "2024-02-01"]), csv("15-Jan-24", ["2024-01-15"]),
        csv("2026-01-31 10:00|2026-01-31T09:00", ["2026-01-31 10:00:00", "2026-01-31 09:00:00"]),
        csv("03/01/2026", ["2026-03-01"], beside="1/31/2026"), csv("31/01/2026", into="TEXT"),
        csv("|".join("%d/1/%d" % month for month in MONTHS), ["%d-%02d-01" % month[::-1] for month in MONTHS]),
        csv("2026-01-31|n/a", ["2026-01-31", None], into="DATE"), csv("May 2024|2024-06"), csv("1.2.24|1.3.10")],
    "doubtful_dates": [
        csv("03/01/2026|01/02/2026", ["2026-01-03", "2026-02-01"], says="as dmy or as mdy"),
        csv("24-01-31|24-02-01", ["2031-01-24", "2001-02-24"], says="as dmy or as ymd"),
        csv("24/01/31|24/02/01", ["2024-01-31", "2024-02-01"], options="--date v=ymd:2000"),
        csv("24/01/31|24/02/01", ["2031-01-24", "2001-02-24"], says="as dmy or as ymd"),
        *(csv(text, into="DATE", says="no form") for text in ("31. März 2026", "2026-01-31 10:00 CET")),
        csv("31/01/2026|01/31/2026", says="not a date"), csv("spring 1850|2026-01-31", into="DATE"),
        csv("1/31/55", ["1955-01-31"], says="century"),
        *(csv("31.01.2024|15.02.2024|" + odd, says="not a date")
          for odd in ("1.31.2024", "2024", "0000-00-00", "30.2.2024", "soon"))],
    "numbers_as_dates": [
        csv("46053", ["2026-01-31"], into="DATE", says="day numbers"), csv("46053", [46053], name="zip"),
        csv("46053", ["2026-01-31"], name="Order Date", says="day numbers"),
        csv("20260131", ["2026-01-31"], into="DATE"), csv("1700000000", [1700000000], into="TIMESTAMP"),
        csv("1700000000", [1700000000], into="DATE", says="epoch"),
        csv("1.1234|-0.25", ["1970-01-01 00:00:01.123400", "1969-12-31 23:59:59.750"], options="--date v=epoch")],
    "times": [
        csv("9:05 PM|12 a.m.", ["21:05:00", "00:00:00"]), csv("6:00:00|25:10:00", ["06:00:00", "25:10:00"]),
        csv("3:45|12:10", ["03:45", "12:10"]), csv("1:50|1:25"), csv("16:9|4:3"),
        csv("9:05 PM|noon|8:00 AM", says="not a time")],
    "backslash_nulls": [
        csv(r"x|\N", ["x", None], says="--null"), csv(r"x|\N", into="TEXT"),
        lambda c: assert_same(import_file(c, "a,b\n1,\\N\n\\N,x\n"), [[1, None], [None, "x"]])],
    "encoded_blobs": [
        csv("AP8=|AAAA", [{"$blob": "AP8="}, {"$blob": "AAAA"}], into="BLOB"), csv("a bear", into="BLOB"),
        csv("00ff|0a", into="BLOB", says="encoded blob"), csv(r"\x00ff", [{"$blob": "AP8="}])],
}


@scenario(shared=True, cases=COLUMNS)
def a_column_with(c, *checks):
    for check in checks:
        check(c)


@scenario(shared=True)
def one_refusal_names_all_doubtful_columns(c):
    content = "a;b;c;d\n1.200;1;x;03/01/2026\n950;tbd;\\N;01/02/2026\n7;2;y;01/02/2026\n"
    assert_same([column[1] for column in import_file(c, content, says="problems above")],
                [950, "tbd", None, "2026-02-01"])


DAYS = ["", "%Y-%m-%d ", "%Y-%m-%dT", "%Y-%m-%dt", "%Y-%m-%d, ", "%Y-%-m-%-d ", "%Y%m%dT", "%Y/%m/%d ", "%d %b %Y "]
TIMES = ["%H:%M", "%H:%M:%S", "%-H:%M:%S", "%-H:%M", "%H:%M:%S.%f", "%H:%M:%S,747", "%-I:%M %p", "%I:%M:%S%P",
         "%-I:%M\u202f%p", "%-I %p"]
ZONES = ["", "Z", " UTC", "+00:00", "+0000", " +00"]


@scenario(shared=True)
def sql_reads_and_sorts_times_of_every_form(c):
    forms, hours = list(map("".join, itertools.product(DAYS, TIMES, ZONES))), [0, 9, 10, 12, 21]
    rows = [{"c%d" % i: datetime.datetime(2026, 3, 4, hour, 5).strftime(form) for i, form in enumerate(forms)}
            for hour in hours]
    grizzly(c, "import", save(c, json.dumps(rows)), table := fresh_name())
    read = c.query("SELECT %s FROM %s" % (",".join("0 + strftime('%%H', %s)" % name for name in rows[0]), table)).rows
    for form, stored, read_hours in zip(forms, zip(*rows_of(c, table)), zip(*read)):
        assert list(read_hours) == hours and list(stored) == sorted(stored), (form, stored)
