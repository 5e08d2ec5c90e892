"""The importer notes all times that SQL cannot compare, and the options that its notes recommend work."""
import datetime
import decimal
import itertools
import json
import random
import re
import shlex

from support.harness import scenario
from support.transfer import fresh_name, grizzly, rows_of, save

SHARED = {"replicas": 0}
DAYS = ["", "%Y-%m-%d ", "%Y-%m-%dT", "%Y-%m-%dt", "%Y-%m-%d, ", "%Y-%m-%d  ", "%Y-%-m-%-d ", "%Y%m%dT", "%Y:%m:%d ",
        "%Y-%m-%d_", "%Y/%m/%d "]
TIMES = ["%H:%M", "%H:%M:%S", "%-H:%M:%S", "%-H:%M", "%H:%M:%S.%f", "%H:%M:%S,747", "%H:%M:%S:747", "%-I:%M %p",
         "%I:%M:%S%P", "%-I:%M\u202f%p", "%-I %p"]
ZONES = ["", "Z", " UTC", "+00:00", "+0000", " +00", " CET"]


def load(c, columns, *options, as_json=False):
    """Imports the columns as c0, c1 and so on. Returns the table, and the notes by column number."""
    table, names = fresh_name(), ["c%d" % i for i in range(len(columns))]
    if as_json:
        lines = [json.dumps(dict(zip(names, row))) for row in zip(*columns)]
    else:
        lines, options = ["\t".join(row) for row in [names, *zip(*columns)]], ("--tsv", *options)
    stderr = grizzly(c, "import", save(c, "\n".join(lines) + "\n"), table, *options).stderr
    notes = {}
    for number, text in re.findall(r'note: column "c(\d+)"(.*)', stderr):
        notes[int(number)] = notes.get(int(number), "") + text + "\n"
    return table, notes


def advice_in(note):
    found = re.search(r"use (--(type|date) \S+)", note)
    return shlex.split(found[1]) if found else []


def follow(c, columns, notes, **more):
    return load(c, columns, *itertools.chain(*map(advice_in, notes.values())), **more)[0]


@scenario(shared=True)
def a_column_of_times_has_a_note_or_sql_reads_it(c):
    dice = random.Random(1)
    forms = list(map("".join, itertools.product(DAYS, TIMES, ZONES)))
    hours = [0, 9, 10, 12, 21]
    columns = [[datetime.datetime(2026, 3, 4, hour, dice.randrange(60)).strftime(form) for hour in hours]
               for form in forms]
    for as_json in (False, True):
        _, notes = load(c, columns, as_json=as_json)
        table = follow(c, columns, notes, as_json=as_json)
        read = c.query("SELECT %s FROM %s" % (
            ",".join("0 + strftime('%%H', c%d)" % i for i in range(len(forms))), table)).rows
        for i, (stored, read_hours) in enumerate(zip(zip(*rows_of(c, table)), zip(*read))):
            if i not in notes or advice_in(notes[i]):
                assert list(read_hours) == hours and list(stored) == sorted(stored), (columns[i], stored)


@scenario(shared=True)
def notes_about_times_do_not_stop_strict(c):
    cases = {("2026-03-04 10:05:00", "2026-03-04 9:05:00"): ("2026-03-04 10:05:00", "2026-03-04 09:05:00"),
             ("2026-03-04 09:05:00,747", "2026-03-04"): ("2026-03-04 09:05:00.747", "2026-03-04"),
             ("2026-03-04T09:00", "2026-03-04 10:00"): ("2026-03-04 09:00:00", "2026-03-04 10:00:00"),
             ("6:00:00", "25:10:00"): ("06:00:00", "25:10:00"), ("9:05 PM", "12 a.m."): ("21:05:00", "00:00:00")}
    _, notes = load(c, list(cases), "--strict")
    assert list(zip(*rows_of(c, follow(c, list(cases), notes)))) == list(cases.values())
    assert "above 24" in notes[3]
    assert load(c, [("09:05", "10:05"), ("16:9", "4:3"), ("00:11:22:33:44:55", "2026-03-04-001")])[1] == {}


def number_in(text):
    return decimal.Decimal(text.strip("$ kg"))


@scenario(shared=True)
def a_recommended_type_keeps_every_value(c):
    usual = ["80331", "12.0", "+1.5", "$5", "5 kg"]
    odd = ["7", "7.0", "$7.50", "04109", "$007", "", "true", "inf", "1,200", "$1,200", "9223372036854775809",
           "9223372036854775809.0", "9007199254740993", "0.12345678901234567891", "1e999", "x"]
    columns = [(first, second, first) for first, second in itertools.product(usual, odd)]
    for as_json in (False, True):
        _, notes = load(c, columns, as_json=as_json)
        stored = list(zip(*rows_of(c, follow(c, columns, notes, as_json=as_json))))
        advised = [i for i, note in notes.items() if advice_in(note) and "=TEXT" not in note]
        assert len(advised) >= 6
        for i in advised:
            text, value = columns[i][1], stored[i][1]
            value = next(iter(value.values())) if isinstance(value, dict) else value
            assert not re.match(r"\$?0\d", text)
            assert number_in(text.replace(",", "")) == number_in(str(value)) if text else value is None, columns[i]


@scenario(shared=True)
def a_note_names_the_value_that_a_type_would_not_keep(c):
    vector = [0.5] * 32
    columns = [("80331", "04109"), ("1", ""), ("1", "+49"), ("1.1", "1.10"), (vector, vector[1:]), ("$1", "$1.200")]
    _, notes = load(c, columns, as_json=True)
    assert [i for i, note in notes.items() if "value in line 2" in note and "--type" not in note] == list(range(6))
    assert "--decimal" in notes[5]
