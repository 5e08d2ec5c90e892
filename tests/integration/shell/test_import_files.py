"""How `grizzly import` reads CSV and JSON as people save them: docs/reference/import-formats.md."""
import base64
import gzip
import shlex
import struct

from support.harness import scenario
from support.transfer import assert_same, columns_of, fresh_name, grizzly, rows_of, save

SHARED = {"replicas": 0}
INF, MINUS_INF = {"$real": "inf"}, {"$real": "-inf"}
CSV, JSON, ROWS = "a,b\n1,Åse\n2,Bo\n", '[{"a":1,"b":"Åse"},\n{"a":2,"b":"Bo"}]\n', [[1, "Åse"], [2, "Bo"]]
LINES = '{"a":1,"b":"Åse"}\n{"a":2,"b":"Bo"}\n'
ANSWER = '{"status":"ok","columns":["a","b"],"types":["",""],"rows":[[1,"Åse"],[2,"Bo"]],"row_count":2,"lsn":4}'
STRAY = 'a\tb\tc\n1\t"x\t1\n2\ty\t2\n3\tz 12"\t3\n'
ODD = "x\r\ny\t<b>&amp;\x1b[31m熊 e\u0301 \u00e9"


def run(c, content, options, into, **expected):
    table = fresh_name()
    if into:
        c.ok("CREATE TABLE %s(%s)" % (table, into))
    words = shlex.split(options.replace("\\", "\\\\"))
    return table, grizzly(c, "import", save(c, content), table, *words, **expected).stderr


def reads(content, rows, columns=None, note=None, options="", into=None):
    """A check that the file gives these rows, and a note only if one is expected."""
    def check(c):
        table, stderr = run(c, content, options, into, says=[note or ""])
        assert ("note:" in stderr) == bool(note), (content, stderr)
        assert_same(rows_of(c, table), rows)
        assert columns in (None, columns_of(c, table)), columns_of(c, table)
    return check


def stops(content, *says, options="", into=None):
    def check(c):
        table, _ = run(c, content, options, into, code=1, says=says)
        assert not (rows_of(c, table) if into else columns_of(c, table))
    return check


def settled(content, rows, printed, *says, into=None):
    """A check that the file is refused, and that the options which the refusal prints give these rows."""
    def check(c):
        stops(content, "add: %s\n" % printed, *says, into=into)(c)
        assert_same(rows_of(c, run(c, content, printed, into)[0]), rows)
    return check


def script(content, *says, code=1):
    """A check that a dry run and an import of this SQL end alike."""
    def check(c):
        for options in (["--dry-run"], []):
            grizzly(c, "import", save(c, content), *options, code=code, says=says)
    return check


def column(texts, values=None, **more):
    """A CSV column "v" with these texts; without values they must stay as typed."""
    return reads("k\tv\n" + "".join("k\t%s\n" % text for text in texts), [["k", v] for v in values or texts], **more)


def key(texts, values, **more):
    return reads("".join('{"v":%s}\n' % text for text in texts), [[v] for v in values], **more)


def dates(cases, options=""):
    """Each text, in a column of its own, gives the value."""
    content = "\t".join("c%d" % i for i in range(len(cases))) + "\n" + "\t".join(cases) + "\n"
    return reads(content, [list(cases.values())], note="ISO dates", options="--tsv " + options)


def blob(layout, *values):
    return {"$blob": base64.b64encode(struct.pack(layout, *values)).decode()}


def stays_text(*words, **more):
    """Each word, in a column of its own between two integers, makes that column TEXT."""
    rows = [["1"] * len(words), list(words), ["2"] * len(words)]
    return reads("".join("\t".join(row) + "\n" for row in ["abcdefgh"[:len(words)]] + rows), rows, **more)


FLOATS, DOUBLES = blob("<2f", 1, 0.1), blob("<2dB", 1, 0.1, 2)
FILES = {
    "byte_order_marks": [reads(("\ufeff" + text).encode(encoding), ROWS, "a INTEGER, b TEXT") for text, encoding in (
        (CSV, "utf-8"), (CSV, "utf-16-le"), (CSV, "utf-32-le"), (JSON, "utf-8"), (JSON, "utf-16-be"),
        (CSV, "utf-32-be"))],
    "utf_16_without_a_mark": [
        *(stops(text.encode(encoding), "--encoding", options=options)
          for text in (CSV, JSON, LINES, "a\n1\n") for encoding in ("utf-16-le", "utf-16-be")
          for options in ("", "--exact")),
        *(stops(text.encode(encoding), "--encoding")
          for text in ("名前,b\nx一,2\n", "Ж,b\n1,2\n", "語,一\n1,2\n") for encoding in ("utf-16-le", "utf-16-be")),
        *(script("CREATE TABLE unmarked(a);\n".encode(encoding), "--encoding")
          for encoding in ("utf-16-le", "utf-16-be")),
        *(reads(text.encode(encoding), ROWS, options="--encoding " + encoding)
          for text in (CSV, JSON) for encoding in ("UTF-16LE", "UTF-16BE"))],
    "code_pages": [
        stops(CSV.encode("cp1252"), "line 2", "--encoding cp1252"),
        stops(LINES.encode() + b"\xc3", "line 3", "--encoding cp1252"),
        reads(CSV.encode("cp1252"), ROWS, options="--encoding cp1252")],
    "gzip": [reads(gzip.compress(CSV.encode("utf-16")), ROWS), stops(gzip.compress(CSV.encode())[:-6], "cut off")],
    "gzip_members": [
        reads(gzip.compress(CSV.encode()) + gzip.compress(b"3,x\n") + bytes(70000) + b"\n", ROWS + [[3, "x"]]),
        *(settled(gzip.compress(CSV.encode()) + tail, ROWS, "--accept gzip-tail", "after the gzip data")
          for tail in (b"3,x\n", b"\x1f", b"\0" + gzip.compress(b"3,x\n")[1:])),
        lambda c: grizzly(c, "import", "-", fresh_name(), stdin=gzip.compress(CSV.encode()) + b"3,x\n",
                          code=1, says=["after the gzip data"])],
    "line_ends": [
        reads("\na,b\r1,Åse\r\n  \n,\n2,Bo", ROWS), reads(CSV + ",\n\n\x1a", ROWS),
        reads(LINES.replace("\n", "\r\r\n \n").strip(), ROWS)],
    "separators": [
        *(reads(CSV.replace(",", separator), ROWS) for separator in ";\t|"),
        reads("sep=;\r\na,x;b\r\np,q;1\r\n", [["p,q", 1]]),
        reads("name\nBo\nx;y\nCy\n", [["Bo"], ["x;y"], ["Cy"]]),
        reads('a;b\nx;"p,q\nr,s\nt,u"\n', [["x", "p,q\nr,s\nt,u"]]),
        reads("[id];begin\n1;x, y, z\n", [[1, "x, y, z"]]),
        stops("Bears\na;b\n1;2\n3;4\nSource: the zoo\n", "--skip"),
        stops("a,b;c\nx,y;z\n", "--separator"), reads("a,b;c\nx,y;z\n", [["x,y", "z"]], options="--separator ;")],
    "unusual_separators": [
        settled("1::F::10\n2::M: x::20\n", [[1, "F", 10], [2, "M: x", 20]], "--separator '::' --no-header"),
        settled("a::b::c|d\nx::y::z|w\n", [["x", "y", "z|w"]], "--separator '::'"),
        settled('"a" "b"\n"x y" "z"\n', [["x y", "z"]], "--separator 'blanks'"),
        stops("1::F\n2::M\n", "--separator '::'", options="--no-header"),
        *(settled(text, ROWS, "--separator 'blanks'") for text in ("a b\n1 Åse\n2 Bo\n", " a  b\n 1  Åse\n 2  Bo \n")),
        stops("a  b  c\n1     3\n", "line 2", "shifted", options="--separator blanks"),
        settled(CSV.replace(",", "^"), ROWS, "--separator '^'"), reads(CSV.replace(",", "\x1f"), ROWS),
        reads("a^b\n1^2\n", [["1^2"]], options="--separator tab"),
        stops("name\nBear, Bo\nYoung, Cy\n", "--separator tab")],
    "json_layouts": [
        reads('{"data":%s}' % JSON, ROWS), reads('{"a":1,"b":"Åse"}', ROWS[:1]),
        reads('{"n":2,"bbox":[1],"data":%s,"errors":[ ],"meta":{"page":1}}' % JSON, ROWS, note="4 times"),
        *(settled('{"my rows":%s,"other":%s}' % (JSON, other), ROWS, "--rows 'my rows'", '("other")')
          for other in ("[2]", '{"x":[1,2]}')),
        *(settled('{%s,"data":%s}' % (other, JSON), ROWS, "--rows data")
          for other in ('"info":{"by":"Bo"}', '"meta":{"ids":[1]}')),
        stops('{"x":%s,"y":%s}' % (JSON, JSON), "several arrays of rows (x, y)", "--rows"),
        reads(JSON + "[]" + JSON, ROWS * 2), stops(JSON + '{"a":{}}', "line 3"), stops("[1]", "a JSON row"),
        reads('{"data":{"bears":%s}}' % JSON, ROWS), settled('{"x":{"y":[{}]},"z":%s}' % JSON, ROWS, "--rows z")],
    "a_path_to_json_rows": [
        reads('{"x":[{}],"y.\\u00e9":[0,{"z":%s}],"w":1}' % JSON, ROWS, options="--rows $.y.é[1].z"),
        settled('{"data":%s,"next":2}' % JSON * 2, ROWS * 2, "--rows data"),
        reads('{"data":[{}],"next":2}' * 2, [["[{}]", 2]] * 2, options="--format jsonl"),
        reads('{"id":1,"items":[{}]}' * 2, [[1, "[{}]"]] * 2), stops(JSON, 'at "data"', options="--rows data"),
        settled('{"p":{"a":1},"q":{"a":2}}', [["p", 1], ["q", 2]], "--rows ."),
        reads('{"id":1,"q":{"a":2}}', [[1, '{"a":2}']], note="--rows PATH"),
        reads('{"p":{"a":1}}', [['{"a":1}']], options="--format jsonl"),
        reads('{"p":{"a":1},"q":{"a":2}}', [["p", 1], ["q", 2]], "key TEXT, a INTEGER", options="--rows .")],
    "arrays_as_json_rows": [
        *(reads(text, ROWS, "a INTEGER, b TEXT") for text in (
            '[["a","b"],[1,"Åse"],[2,"Bo"]]', '["a","b"]\n[1,"Åse"]\n[2,"Bo"]', ANSWER,
            '{"data":[[1,"Åse"],[2,"Bo"]],"columns":["a","b"]}')),
        reads('{"results":[%s]}' % ANSWER, ROWS),
        stops('{"results":[%s,%s]}' % (ANSWER, ANSWER), "results.0.rows, results.1.rows"),
        reads(ANSWER.replace("ok", "error"), ROWS, note='"status"'),
        reads('{"columns":["a","b"],"rows":[]}', [], "a, b"),
        stops(ANSWER + ANSWER.replace('"a"', '"c"'), "differ", options="--rows rows"),
        stops("[[1,2]]", "--no-header"), stops('[["a"],{"a":1}]', "some are arrays"),
        reads("[[2,3],[1]]", [[2, 3], [1, None]], note="too short", options="--no-header"),
        reads('{"v":[["a"],["x"]]}', [["x"]], note="--no-header", options="--rows v")],
    "stray_quotes": [
        settled(STRAY, [[1, '"x', 1], [2, "y", 2], [3, 'z 12"', 3]], "--no-quotes", "line 2"),
        reads(STRAY, [[1, "x\t1\n2\ty\t2\n3\tz 12", 3]], options="--accept line-breaks"),
        stops('a,b,c\n1,"5 inch,3\n2,x,4\n3,y,5"\n', "--no-quotes"),
        stops('a, b, c\n1, "5 inch, 3\n2, x, 4\n3, 7", 5\n', "--no-quotes"),
        reads('a,b\n1,"x\ny,z"\n' + '2,"x\ny"\n' * 2, [[1, "x\ny,z"]] + [[2, "x\ny"]] * 2),
        reads('a,b\n1,"Main St\nOslo, Norway"\n', [[1, "Main St\nOslo, Norway"]])],
    "backslashes": [
        column([r"\N", r"\\N", r"a\nb\t\\", r"C:\dir"], [None, r"\N", "a\nb\t\\", r"C:\dir"], options="--backslash"),
        column(["NA", '"NA"', "", "x"], [None, "NA", "", "x"], options="--null NA"),
        reads("a\n\\N\n\nx\n", [[None], [""], ["x"]], options=r"--null \N"),
        stops('a,b\n"say \\"hi\\"",1\n', "--backslash"),
        reads('a,b\n"say \\"hi\\"",x\\,y\n', [['say "hi"', "x,y"]], options="--backslash")],
    "numbers_with_units": [
        *(column([text], [9], note=unit) for text, unit in (
            ("9 %", '"%"'), ("9 €", '"€"'), ("9mAh", '"mAh"'), ("9 A", '"A"'), ('9"', "alone"), ("USD 9", '"USD"'))),
        column(["5 kg", "300g"], note="one kind"),
        *(column([text], note="one kind") for text in ("33.9°S", "5 thousand", "20.00 DR")),
        column(["3 days", "5 days"], into="k, v INTERVAL"),
        column(["$9.00", "-$1,200.50", "$.5", "3"], [9.0, -1200.5, 0.5, 3.0], options="--type v=REAL"),
        stops("a;v\nx;1.200 €\n", "--decimal", options="--type v=REAL"),
        stops("v\n5 kg\n300 g\n", "not a number", options="--type v=REAL"),
        *(column(texts) for texts in (["12 Main", "3 Elm St"], ["1st", "2nd"], ["3A", "12B"], ["SKU 1"], ["1.jpg"]))],
    "only_integers_in_brackets": [
        settled("v\n(2019)\n(1994)\n", [["(2019)"], ["(1994)"]], "--type v=TEXT"), stops("v\n1990-\n", "years"),
        column(["(5)", "7"], [-5, 7], note="number"), column(["(5)"], [-5], note="number", into="k, v INT")],
    "spellings_of_one_number": [
        column(["1.50", "2.5", "1.50", "3", "4.0"], [1.5, 2.5, 1.5, 3.0, 4.0]), key(["1.10", "1.1"], [1.1, 1.1])],
    "a_column_without_values": [
        reads("a,b,c\n1,,n/a\n", [[1, None, "n/a"]], "a INTEGER, b, c"), key(["null"], [None], columns="v"),
        reads("a,b\n1,10\n", [[1, 10]], into="a INTEGER, b")],
    "other_formats": [
        *(stops(text, name) for text, name in (
            ("- id: 1\n  name: Bo\n", "YAML"), ("---\nbears:\n  - Bo, Jr\n", "YAML"),
            ("<a>\n<b x='1'/>\n</a>", "XML"),
            ("[[bears]]\nname = 'Bo'\n", "TOML"), ("| a | b |\n|---|---|\n| 1 | 2 |\n", "Markdown"),
            (bytes(8) + b"DUCK@\0", "DuckDB"), (b"ARROW1\0\0\xff", "Arrow"), (b"PGDMP\1\x0e\0", "PostgreSQL"),
            (gzip.compress(b"a.csv".ljust(257, b"\0") + b"ustar\0"), "tar"), (b"abcd\xfe\0\0\0\0", "binary"))),
        stops("id: 1\nname: Bo\n", "YAML"), stops("404: Not Found", "a message"),
        reads("full name\nBo  Bear\nCy Young\n", [["Bo  Bear"], ["Cy Young"]]),
        reads("<DATE>\t<OPEN>\nx\t1\n", [["x", 1]]), reads("commit;release\nx;y\n", [["x", "y"]]),
        reads("a\n" + "x" * 254 + "mustard\n", [["x" * 254 + "mustard"]])],
    "quotes": [
        reads('"a","b"\n"1","Åse"\n"2","Bo"\n', ROWS), column(['"say ""hi"""', '5" nail'], ['say "hi"', '5" nail']),
        column(['"a" b'], options="--no-quotes"), key(['"1"', '"2"'], [1, 2], note="as a number")],
    "blanks": [
        reads('a , b\n 1 , "Åse"\n2, Bo \n', ROWS, "a INTEGER, b TEXT", note='column "b", line 3 ("Bo"), 1 time'),
        column([" x "], options="--keep-blanks"), column(['" x "'], [" x "]), key(['" x "'], [" x "])],
    "odd_texts": [column(['"%s"' % ODD], [ODD]), key([r'"\u00e9\ud83d\udc3b\n"'], ["é🐻\n"])],
    "nul": [
        settled("v\nx\0\0\n", [["x"]], "--accept nul", "line 2"), stops("name\nx\0y\n", "line 2", "NUL"),
        settled(r'{"v":"x\u0000"}', [["x"]], "--accept nul"), stops(r'{"a":"x\u0000y"}', "NUL"),
        reads("v\nx\0\n", [["x\0"]], options="--exact"), reads(CSV + "\0\0\0", ROWS)],
    "empty_values": [
        column(["x", "", '""'], ["x", None, ""]), column(["1", '""'], [1, None]),
        reads('"a","b"\n"x",""\n"",""\n', [["x", None]]),
        reads('{"a":null}\n{"b":""}\n{}', [[None, None], [None, ""], [None, None]])],
    "missing_numbers": [
        column(["1", "n/a", "NULL", "NaN", "-", "#DIV/0!"], [1] + [None] * 5, note='line 3 ("n/a"), 5 times'),
        column(["x", "n/a", "NULL"]), key(["1.5", "NaN"], [1.5, None], note="NULL")],
    "infinity": [
        column(["1", "inf", "-Infinity"], [1.0, INF, MINUS_INF]), key(["1", "-Infinity"], [1.0, MINUS_INF])],
    "units_and_totals": [
        stops("a,b\nkg,\n1,x\n2,y\n", "--skip-row 2"), stops(CSV + "Total,\n", "--skip-row 4"),
        reads(CSV + "Total,\n", ROWS, options="--skip-row 4"), stops("a,b\n-,\n1,x\n", "--skip-row 2"),
        settled("a,b\nx,1\nTotal,1\n", [["x", 1]], "--skip-row 3"),
        settled(CSV + "TOTAL (2 bears),\n\nSource: the zoo\n", ROWS, "--skip-row 4 --skip-row 6"),
        reads("a,b\nx,1\nTotal,1\n", [["x", 1], ["Total", 1]], options="--accept last-rows"),
        settled("a,b\nx,1\nTotal sales,1\nAverage,1\nby Bo,\n", [["x", 1], ["by Bo", None]],
                "--skip-row 3 --skip-row 4"),
        settled("a,b\n-,\n" + "1,x\n" * 17 + "Total,\n", [[1, "x"]] * 17, "--skip-row 20 --skip-row 2"),
        reads("a,b\nx,1\nTotality,1\n", [["x", 1], ["Totality", 1]]),
        reads("a,b\nx,1\nNote: y,\nz,2\n", [["x", 1], ["Note: y", None], ["z", 2]])],
    "sums_of_the_rows_above": [
        settled("a,b\nx,$0.10\ny,$0.20\n,$0.30\n", [["x", 0.1], ["y", 0.2]], "--skip-row 4"),
        settled("a,b\n" + "x,50\n" * 3 + "All,150\n", [["x", 50]] * 3, "--skip-row 5"),
        *(settled("a,b\n" + ("x,1\nx,2\n%s,3\n" % label) * 2 + "x,1\n", [["x", 1], ["x", 2]] * 2 + [["x", 1]],
                  "--skip-row 4 --skip-row 7") for label in ("Subtotal", "North total", "")),
        stops("a,b\n" + "x,1\nx,2\nTotal,3\n" * 65, "65 times", "add: --accept last-rows"),
        settled("a,b\nx,1\nx,2\nx total,3\ny,5\ny total,5\n", [["x", 1], ["x", 2], ["y", 5]],
                "--skip-row 4 --skip-row 6"),
        reads("a,b,c\nx,7,1\n,8,2\n,9,3\n", [["x", 7, 1], [None, 8, 2], [None, 9, 3]]),
        reads("a,b\nx,1\ny,2\nz,3\nw,6\n", [["x", 1], ["y", 2], ["z", 3], ["w", 6]])],
    "repeated_headers": [
        *(reads(text, ROWS * 2, "a INTEGER, b TEXT", note="repeats the names") for text in (
            CSV * 2, CSV + CSV.replace("a,b", '\ufeff"A","B"'), '[["a","b"],[1,"Åse"],[2,"Bo"]]' * 2)),
        reads(CSV * 2, ROWS * 2, note="line 4", into="a INTEGER, b"),
        stops(CSV + "b,a\nCy,3\n", "line 4", "another order"), reads("a,b\nb,a\n", [["b", "a"]], options="--header"),
        reads("a,b\na,b\n", [["a", "b"]], options="--exact")],
    "codes": [
        stays_text("00601"), column(["+4930123", "+1555"], note="spelling"),
        *(stays_text(word, note="spelling") for word in ("+4930123", "9223372036854775808", "1e21")),
        column(["+1,5", "-2"], [1.5, -2], options="--type v=NUMERIC"),
        column(["007"], [7], options="--type v=integer"), column(["7"], options="--type V=TEXT"),
        column(["-9223372036854775808", "9223372036854775807"], [-2 ** 63, 2 ** 63 - 1]),
        key(["18446744073709551615"], ["18446744073709551615"], note="64 bits")],
    "reals": [
        column(["1.2E+03", ".5", "0.30000000000000004"], [1200.0, 0.5, 0.1 + 0.2]),
        column(["12.0", "3"], [12.0, 3.0]), key(["12.0", "1e5"], [12.0, 1e5]),
        *(stops("v\n%s\n" % text, "round") for text in ("0.1000000000000000000001", "1234567890123456.7", "1e-999")),
        column(["1706659200123.456"], [1706659200123.456])],
    "decimal_marks": [
        column(["12,5", "1.234,5", "1\u00a0234,5", "1.234"], [12.5, 1234.5, 1234.5, 1234.0], note="decimal comma"),
        column(["1,234.5", "1,234"], [1234.5, 1234.0], note="decimal point"), column(["−5"], [-5], note="number"),
        column(["2", "2,4"], [2.0, 2.4], note="decimal comma"),
        column(["1,234"], [1.234], options="--decimal ,"),
        column(["192.168.100.200"]), key(['"12,5"'], [12.5], note="decimal comma"),
        stops("a;b\n1,5;1.234\n", "add: --decimal ,"),
        stops("a;b\n1;1,234\n", "line 2", "--decimal", into="a, b REAL")],
    "the_decimal_mark_of_another_column": [
        lambda c: assert_same(grizzly(c, "import", save(c, "a;b\n1,5;1,250\n")).stderr.count("decimal point"), 0),
        reads('a,b\n1.5,"2,300"\n', [[1.5, 2300]], note="decimal point"),
        reads("a;b\n12,5;1.200\n", [[12.5, 1200]], options="--decimal ,"),
        stops("a;b\n12.5;1,200\n", "add: --decimal ."),
        reads("a;b;c\n1.000,5;2.300;2,300\n", [[1000.5, 2300, 2.3]], note="decimal comma")],
    "vectors": [
        key(["[1, 0.1]", '"[1,1e-1]"', '{"$blob":"%s"}' % FLOATS["$blob"]], [FLOATS] * 3, into="v F32_BLOB(2)"),
        column(["[1,0.1]", "{1,0.1}", "x'0000803fcdcccc3d'", ""], [FLOATS] * 3 + [None], into="k, v float32(2)"),
        key(["[1,0.1]"], [DOUBLES], into="v FLOAT64(2)"), key(["[1,0.1]"], [DOUBLES], options="--type v=F64_BLOB(2)"),
        *(stops("k;v\nk;%s\n" % text, "line 2", why, into="k, v F32_BLOB(2)") for text, why in (
            ("[1,2,3]", "more dimensions"), ("x'0000803f'", "fewer"), ("[1,1e39]", "vector"), ("[1,null]", "vector"))),
        column([str([0.5] * 32)]),
        column(["[1]"], into="k, v F16_BLOB(1)", note="not as a blob")],
    "blobs": [
        column([r"\x0aff", r"\x"], [blob("2B", 10, 255), blob("")], into="k, v BLOB"),
        key([r'"\\x0a"'], [blob("B", 10)], into="v bytea"),
        column([r"\x0", "AP8="], into="k, v BLOB", note="2 times")],
    "values_that_the_table_changes": [
        stops("a\n007\n", "altered", into="a ANY"), key(['"1.10"'], [1.1], into="v JSON", note="a number"),
        stops("v\n007\n", "into a number", into="v INT", options="--type v=TEXT"),
        column([""], [1], into="k, v INTEGER PRIMARY KEY", note="new numbers"),
        lambda c: run(c, "a\n1\n1\n", "", "a UNIQUE ON CONFLICT IGNORE", says=["1 row ", "1 skipped"])],
    "comments_that_hide_sql": [
        script("/* a */ -- b\rCREATE TABLE t(x);\r\n", "CR alone"),
        script("-- a\rSELECT 1;\r", "line 1", "CR alone"), script("SELECT 1;\n/* a\nSELECT 2;", "never closed"),
        script("SELECT 1 -- a\r, 2\n;", "--format sql"), script("SELECT '--\r;';\r-- a\r-- b;\r", code=0)],
    "faults_in_a_dry_run": [
        stops("a\n1\n", "NOT NULL", into="a, b NOT NULL", options="--dry-run"),
        script("SELECT 1;\nSELEC 2;", "line 2", "syntax error")],
    "booleans": [
        column(["t", "F", "yes", "off"], [1, 0, 1, 0], into="k, v BOOLEAN"), column(["t", "f"]),
        column(["true", "FALSE", ""], [1, 0, None]), column(["true", "maybe"]), key(["true", "false"], [1, 0])],
    "dates": [
        column(["2024-01-31/2024-02-01", "2024-01-31 report v2"]),
        column(["01/02/2024", "31.01.2024", "2024-01-31T10:00+01:00"],
               ["2024-02-01", "2024-01-31", "2024-01-31 10:00:00+01:00"], note="as dmy"),
        column(["2024-01-31 10:00:00+01"], ["2024-01-31 10:00:00+01:00"], options="--date v=ymd"),
        key(['"n/a"'], [None], note="NULL", options="--date v=dmy"),
        reads("a,b,c,d\n1.2.24,May 2024,2024-01-31 10:00:00,10.11.12.13\n",
              [["1.2.24", "May 2024", "2024-01-31 10:00:00", "10.11.12.13"]]),
        column(["01/02/2024", "31 Jan 2024 5:07 PM"], ["2024-02-01", "2024-01-31 17:07:00"], options="--date v=dmy"),
        key(['"01/02/2024"'], ["2024-01-02"], options="--date v=mdy"),
        stops("v\n30.02.2024\n", "line 2", "not a date", options="--date v=dmy")],
    "years_of_two_digits": [
        dates({"22/02/18": "2018-02-22", "1/31/69 5:07 PM": "1969-01-31 17:07:00", "31-Jan-39": "2039-01-31",
               "31/12/00": "2000-12-31", "29 Dec 26": "2026-12-29"}),
        column(["22.02.29", "22.02.30", "1.1.1800"], ["2029-02-22", "1930-02-22", "1800-01-01"],
               options="--date v=dmy:1930"),
        stops("v\n22.02.18\n", "as dmy or as ymd"),
        stops("v\n22.02.18\n", "dmy:1969", options="--date v=dmy"),
        stops("v\n12/2024\n", "not a date", options="--date v=mdy:1969"),
        lambda c: run(c, "v\n1\n", "--date v=dmy:69", None, code=2)],
    "unusual_dates": [
        dates({"2019.04.19.": "2019-04-19", "2019. 4. 19. 8:05": "2019-04-19 08:05:00", "19.4.2019.": "2019-04-19",
               "2019年4月19日": "2019-04-19", "29DEC2026": "2026-12-29", "1st of August 2026": "2026-08-01",
               "Tue, 29 Dec 2026 17:00:00 GMT": "2026-12-29 17:00:00Z",
               "Tuesday, 29-Dec-26 17:00:00 GMT+1": "2026-12-29 17:00:00+01:00",
               "Tuesday, December 29th, 2026 at 5:00\u202fPM": "2026-12-29 17:00:00",
               "Tue Dec  1 17:00:00 2026": "2026-12-01 17:00:00",
               "Tue Dec 29 17:00:00 UTC 2026": "2026-12-29 17:00:00Z",
               "Tue Dec 29 17:00:00 2026 -0500": "2026-12-29 17:00:00-05:00",
               "Tue Dec 29 2026 17:00:00 GMT+0100 (Central European Standard Time)": "2026-12-29 17:00:00+01:00",
               "29/Dec/2026:17:00:00 +0100": "2026-12-29 17:00:00+01:00",
               "2026-12-29 17:00:00 GMT": "2026-12-29 17:00:00Z"}),
        reads("k,2019.04.19.\nMonday 5,1.2.24.\n", [["Monday 5", "1.2.24."]], options="--strict")],
    "dates_that_no_option_converts": [
        stops("v\n45322\n31.01.2024\n15.02.2024\n", 'line 2 ("45322")'),
        column(["Tue, 29 Dec 2026 17:00:00 CST"], note="stays as typed")],
    "titles": [
        reads("Bears\n" + CSV, ROWS, note="skipped"), reads("Bears,\n,\n" + CSV, ROWS, note="skipped"),
        reads("# made today, by me\n#\n" + CSV, ROWS, note="2 times"), reads("#,b\n1,Åse\n2,Bo\n", ROWS),
        stops('Account:,DE00\nPeriod:,March\n\na,b,c\nx,y,1\nx,y,2\n', "use --skip 3"),
        reads("Source,Zoo\n\nUpdated,May\n\na,b,c,d\n" + "x,y,1,2\n" * 3, [["x", "y", 1, 2]] * 3, note="2 times"),
        settled("Bears\n" + CSV[4:], ROWS, "--skip 1 --no-header"),
        stops('Account:,DE00,,\nPeriod:,March,,\na,b,c,d\nx,y,1,2\n', "use --skip 2"),
        stops("// bears\n" + JSON, "line 1", "comment")],
    "commas_in_titles": [
        reads("Bears, all of them\n\n" + CSV, ROWS, note="skipped"),
        reads("Bears, 2024\na,b,c\n1,2,3\n", [[1, 2, 3]], note="skipped"),
        reads("a, b\nx,y\n", [["x", "y"]], note="blanks")],
    "doubtful_headers": [
        reads("word,count\nword,2\nbear,1\n", [["word", 2], ["bear", 1]]),
        reads("model,mAP@0.5\nx,0.25\n", [["x", 0.25]]),
        *(settled("".join(",".join(row) + "\n" for row in rows), rows, "--no-header") for rows in (
            [["oak", "tall"], ["fir", "tall"]], [["Bo", "bo@example.org"], ["Cy", "cy@example.org"]],
            [["2026-01-01", "Anna"], ["2026-01-02", "Bo"]], [["A-1", "Anna"], ["A-20", "Bo"]],
            [["2026-01-01", "Anna"]])),
        settled("Bo,true\nCy,false\n", [["Bo", 1], ["Cy", 0]], "--no-header"),
        reads("name,2026-01-01\nBo,3\n", [["Bo", 3]]), reads("land,2019,2020\nNO,3,4\n", [["NO", 3, 4]]),
        reads("land,1750,1800,1990,2020\nNO,3,4,2000,9\n", [["NO", 3, 4, 2000, 9]]),
        stops("Bo,1990,1995\nCy,1991,1999\n", "--no-header"), settled("id,1,2\n7,3,4\n", [[7, 3, 4]], "--header"),
        reads("state,2021\nAlabama,-29.61\n", [["Alabama", -29.61]]), stops("Bo,2021\nCy,950\n", "add: --no-header"),
        reads("district,2018\nAK-1,R+15.21\n", [["AK-1", "R+15.21"]]),
        settled("5.5,3\n4.5,2\n", [[5.5, 3], [4.5, 2]], "--no-header", into="x, y"),
        stops(CSV.replace("\n", "\x85"), "U+0085")],
    "names": [
        reads("a,b,\n1,2,3\n", [[1, 2, 3]], "a INTEGER, b INTEGER, column3 INTEGER", note="no name"),
        stops("x,,y,\na,b,c,d\n1,2,3,4\n", "--skip 1"), reads("x,y\n" + CSV, ROWS, options="--skip 1"),
        reads("a,a,A\nx,y,z\n", [["x", "y", "z"]], "a TEXT, a_2 TEXT, A_3 TEXT", note="twice"),
        stops('{"a":1,\n"a":2}', "line 2", "duplicate key")],
    "numbers_in_the_first_line": [
        stops(CSV[4:], "--header", "--no-header"), reads(CSV[4:], ROWS[1:], options="--header"),
        reads(CSV[4:], ROWS, "column1 INTEGER, column2 TEXT", options="--no-header"),
        reads(CSV[4:], ROWS, options="--no-header", into="x INT, y TEXT")],
    "other_columns_than_the_table": [
        reads("ÜBER ALL,id\n007,12.0\n", [[12, "007"]], into="ID INTEGER, über_all TEXT"),
        reads("E-Mail,first.name\nx,y\n", [["x", "y"]], into="email, first_name"),
        stops("a,t-1.5\n1,2\n", 'column "t-1.5"', into="a, t15"),
        *(settled(text, ROWS, "--alter", 'column "b"', into="a INT") for text in (CSV, JSON)),
        reads(CSV, [[1], [2]], into="a INT", options="--accept extra-columns --strict"),
        reads("a,b\n1,\n", [[1]], into="a INT", note="it is empty"),
        reads("a\n1\n", [[1, None, 7]], into="a INT, b, c DEFAULT 7", note="not in the file"),
        stops(CSV, "no column", into="x")],
    "values_that_do_not_fit_the_table": [
        stops("a\n1\n00601\n", "line 3", "altered", into="a INTEGER"), stops("a\n1.5\n", "line 2", into="a INTEGER"),
        stops("a\n9007199254740993\n", "altered", into="a REAL"), stops('{"a":"x"}', "not a number", into="a REAL"),
        stops("a\n01022024\n", "altered", into="a DATE"), stops("a,b\n1,\n", "NOT NULL", into="a, b NOT NULL"),
        reads("a,b,c\n2024-01-31,TRUE,1.2E+03\n", [["2024-01-31", 1, 1200]], into="a DATE, b BOOLEAN, c INT")],
    "references_to_missing_rows": [
        stops("a\n1\n", "line 2", into="a REFERENCES later"),
        reads("a\n1\n", [[1]], into="a REFERENCES later", options="--no-foreign-keys")],
    "short_and_long_rows": [
        reads("a,b\n1\n2,Bo,,\n", [[1, None], [2, "Bo"]], note="too short"),
        settled("a,b,c\nx,Bo\nBear,y\n", [["x", "Bo", None], ["Bear", "y", None]], "--accept short-rows", "line 3"),
        *(stops(text, "line break") for text in (
            "a,b,c,d\n1,x\ny,z\nw,4\n", "a,b,c\n1,2,x\ny\n3,4,x\ny\n", "a,b,c,\n1,x\ny,3,\n",
            "a,b\n1,x\ny\n2,z\nw\n", "a,b,c\n1,Main St\n0150,30\n")),
        reads("a,b,c\n1,x\n2,y\n", [[1, "x", None], [2, "y", None]], note="too short"),
        stops('a,b\n1,"x\ny"\n2,Bo,Jr\n', "line 4", "3 fields")],
    "an_empty_last_column": [
        reads(("sep=,\n" + CSV).replace("\n", ",\n"), ROWS), reads('"a","b",\n"x","",\n', [["x", None]])],
    "damage": [
        stops("```csv\n" + CSV + "```\n", "line 1", "code fence"), stops(CSV + '3,"x\n4,y\n', "line 4", "quote"),
        stops(CSV + '3,"x\n4,"y"\n', "line 4", "quote"), stops(CSV + "3", "line 4", "cut off"),
        stops(JSON.replace("]", ",\n]"), "line 2", "trailing comma"), stops('[{"a":1,}]', "trailing comma"),
        stops(JSON[:-2], "line 1", "cut off"), stops(LINES[:-4], "line 2", "cut off"), stops(b"PK\3\4", "as CSV")],
    "no_rows": [reads("a,b\n", [], "a, b"), stops("", "empty"), stops("[]", "no rows")],
    "nested_values": [key(['{"x": [1, "a b"]}', "[ ]", '{"$blob":"?"}'], ['{"x":[1,"a b"]}', "[]", '{"$blob":"?"}'])],
    "notes_under_strict": [stops("a\n1\nn/a\n", "line 3", options="--strict"), reads(CSV, ROWS, options="--strict")],
    "sizes_beyond_the_limits": [
        stops('a\n"' + "x" * (18 << 20), "line 2", "8 MiB"),
        stops("a\n" + "x\n" * 9 + "\x01" * (12 << 20), "line 11", "8 MiB"),
        stops("a," * 2000 + "a\n", "2000 columns"),
        stops('{"a":%s}' % ("[" * 2000 + "1" + "]" * 2000), "more than 1000")],
}


@scenario(shared=True, cases=FILES)
def a_file_with(c, *checks):
    for check in checks:
        check(c)


@scenario(shared=True)
def scripts_and_uploads_stop_at_a_comment_that_hides_sql(c):
    for sql in (b"-- a\rSELECT 1;\r", b"SELECT 1; -- a\rSELECT 2;\n", b"SELECT 1 -- a\r;\n;"):
        grizzly(c, "-f", save(c, sql), code=1, says=["CR alone"])
        assert b"CR alone" in c.client().request("POST", "/db/load", sql).body
    assert grizzly(c, stdin=b"-- a;\r\nSELECT length('--\r;'); -- b\r-- c;\r").stdout == b"4\n"


@scenario(shared=True)
def a_file_that_is_named_sql_is_never_taken_for_csv(c):
    table = fresh_name()
    for text in "-- pasted\nCREATE\u00a0TABLE\u00a0t(a,b);\nINSERT\u00a0INTO\u00a0t\u00a0VALUES(1,2);\n", CSV:
        path = save(c, text, table + ".sql")
        grizzly(c, "import", path, code=1, says=["syntax error"])
        assert not columns_of(c, table)
    grizzly(c, "import", path, table, "--format", "csv")
    assert_same(rows_of(c, table), ROWS)


@scenario(shared=True)
def a_column_that_date_has_created_converts_later_files_too(c):
    t = fresh_name()
    grizzly(c, "import", save(c, "day,at\n03/01/2026,9 am\n"), t, "--date", "day=dmy", "--date", "at=time")
    grizzly(c, "import", save(c, "day,at\n31/01/2026,5 pm\n"), t)
    assert rows_of(c, t) == [["2026-01-03", "09:00:00"], ["2026-01-31", "17:00:00"]]
    assert columns_of(c, t) == "day DATE_TEXT, at TIME_TEXT"


@scenario(shared=True)
def a_strict_table_gets_a_column_of_dates(c):
    t = fresh_name()
    c.ok("CREATE TABLE %s(id INT) STRICT" % t)
    grizzly(c, "import", save(c, "id,day\n1,31/01/2026\n"), t, "--alter")
    assert rows_of(c, t) == [[1, "2026-01-31"]]


@scenario(shared=True)
def a_view_of_columns_without_types_takes_texts(c):
    t = fresh_name()
    c.ok("CREATE TABLE {0}(name, path, photo BLOB); CREATE VIEW {0}_v AS SELECT * FROM {0}; CREATE TRIGGER {0}_i "
         "INSTEAD OF INSERT ON {0}_v BEGIN INSERT INTO {0} VALUES (new.name, new.path, new.photo); END".format(t))
    grizzly(c, "import", save(c, "name,path,photo\nAnna,/tmp/a,\\x0a\n"), t + "_v", "--strict")
    unclear = save(c, "name,path,photo\nBert,/usr,Cg==\n")
    said = grizzly(c, "import", unclear, t + "_v", code=1).stderr
    assert "--type path=TEXT" in said and "--type photo=TEXT" in said, said
    grizzly(c, "import", unclear, t + "_v", "--type", "path=TEXT", "--type", "photo=BLOB")
    assert rows_of(c, t) == [["Anna", "/tmp/a", {"$blob": "Cg=="}], ["Bert", "/usr", {"$blob": "Cg=="}]]
