"""The console's page Tables in Chromium: which rows it shows, and what its editor writes."""
import pathlib

from support.browser import ENTER
from support.console import (MARKUP, PHONE_WIDTH, check_page, delete_row, discard_row, fill, open_table,
                             question_before_delete, save_row, start_browser, token_command)
from support.group import Group
from support.harness import scenario

SETTINGS = {"heartbeat": {"misses": 100, "stall_ms": 30000}}
SAVED, CHANGED_MEANWHILE = "The row was saved.", "changed or deleted meanwhile"

# The declared type, the typed text, and quote() of what is stored. None: the editor refuses the text.
TYPED = [
    ("BOOLEAN", "no", "0"), ("bool", " TRUE ", "1"), ("TINYINT(1)", "true", "1"), ("BOOLEAN", "maybe", None),
    ("DECIMAL(6, 2)", "12.50", "12.5"), ("NUMERIC", "12,50", None), ("MONEY", "$3", None),
    ("DECIMAL(30, 2)", "12345678901234567.89", None), ("NUMERIC", "9007199254740993", "9007199254740993"),
    ("BIGINT UNSIGNED", "007", "7"), ("INT8", "9223372036854775808", None), ("INTEGER", "2.5", None),
    ("DOUBLE PRECISION", "3", "3.0"), ("FLOATING POINT", "0.5", "0.5"), ("REAL", "1,5", None),
    ("DATE", "2024-02-29", "'2024-02-29'"), ("DATE", "2026-02-29", None), ("DATE", "17:05", None),
    ("DATETIME", "2026-01-31T17:05:00Z", "'2026-01-31T17:05:00Z'"), ("TIMESTAMP", "2026-01-31 24:59", None),
    ("TIME", "17:05", "'17:05'"), ("TIME", "2026-01-31", None), ("INTERVAL", "3 days", "'3 days'"),
    ("JSON", '{"a": 1}', """'{"a": 1}'"""), ("JSON", "{a: 1}", None), ("BYTEA", "00ff", "X'00FF'"),
    ("VARCHAR(9)", " 007", "' 007'"), ("TEXT", "true", "'true'"), ("", "007", "'007'"),
    ("UUID", "12e4-5", "'12e4-5'"), ("STRING", "007", None), ("STRING", "1e5", None), ("ANY", "007", None),
]


def shown_column(b, number):
    return b.run("return [...document.querySelectorAll(`#rows td:nth-child(${arguments[0]})`)].map(c => c.innerText)",
                 number)


def buttons(b):
    return b.run("return [...document.querySelectorAll('main button')].map(button => button.innerText)")


def edit_row(b, number):
    b.type("#rows tr:nth-child(%d) .actions button" % number, ENTER)


def close_after_conflict(b, values):
    """Saves in the open dialog, and waits for the rows that the refusal reloads."""
    b.run("document.querySelector('#rows table').className = 'old'")
    save_row(b, None, values, CHANGED_MEANWHILE)
    b.element("#rows table:not(.old)")
    discard_row(b)


def edit_rows(c, b):
    def stored():
        return c.ok("""SELECT hex(b), quote("x""?"), quote(r), hex(t), d, vector_extract(v)
                       FROM [o'dd] ORDER BY i""")["rows"]

    c.ok("""CREATE TABLE [o'dd](i INT, b, "x""?", r, t TEXT, d DEFAULT 7, g AS (d + 1), v F32_BLOB(2),
                PRIMARY KEY(b, i) ON CONFLICT REPLACE) WITHOUT ROWID;
            INSERT INTO [o'dd] VALUES
                (9223372036854775806, x'00', '007', 0.1, CAST(x'ff' AS TEXT), 1, vector('[0.1,2]')),
                (9223372036854775807, x'00', 5, 1.0, 'a' || char(13, 10), NULL, vector('[1,1]'))""")
    other = stored()[1]
    open_table(c, b, "o'dd")
    b.wait_for("[0.1, 2]", "#rows")
    save_row(b, "Edit", {"i": "1.5"}, "i must be a 64-bit integer")
    check_page(c, b)
    save_row(b, None, {"i": "9223372036854775806", "Type of d": "NULL", 'x"?': "008", "r": "3", "t": "", "v": "[3, 4]"},
             SAVED)
    assert stored() == [["00", "'008'", "3.0", "", None, "[3,4]"], other], stored()
    c.ok("UPDATE [o'dd] SET r = 4 WHERE r = 3")
    b.press("Edit")
    close_after_conflict(b, {"r": "5"})
    delete_row(b)
    save_row(b, "Edit", {"t": "b\n"}, SAVED)
    save_row(b, "Add row", {"i": "9223372036854775807", "Type of b": "blob", "b": "00", "v": "[0,1]"}, "UNIQUE")
    save_row(b, None, {"i": "-1", 'x"?': MARKUP}, "The row was added.")
    assert stored() == [["00", "'%s'" % MARKUP, "NULL", "", 7, "[0,1]"], other[:3] + ["620D0A"] + other[4:]], stored()
    for column, comparison, value, rows in (("d", "is NULL", "", "Rows 1 to 1 of 1"), ("r", ">", "1.50", "No rows")):
        b.press("Add filter")
        fill(b, {"Column": column, "Comparison": comparison, "Value": value})
        b.press("Filter")
        b.wait_for(rows)
    fill(b, {"Comparison": "<"})
    b.press("Filter")
    b.wait_for("9223372036854775807", "#rows")
    check_page(c, b)
    c.ok("CREATE TABLE bytes(k PRIMARY KEY); INSERT INTO bytes VALUES (CAST(x'80' AS TEXT)), (char(65533))")
    open_table(c, b, "bytes")
    delete_row(b)
    assert c.ok("SELECT hex(k) FROM bytes")["rows"] == [["EFBFBD"]]
    c.ok("CREATE TABLE lines(k PRIMARY KEY); INSERT INTO lines VALUES (char(13, 10, 10))")
    open_table(c, b, "lines")
    b.press("Edit")
    b.type("dialog textarea", "x")
    b.press("Save")
    b.call("/alert/dismiss")
    b.wait_for("Not saved")
    discard_row(b)


def edit_by_declared_type(c, b):
    def stored():
        return c.ok("SELECT quote(active), quote(price), quote(day) FROM typed")["rows"]

    c.ok("CREATE TABLE typed(id INTEGER PRIMARY KEY, active BOOLEAN, price DECIMAL(6, 2), day DATE)")
    open_table(c, b, "typed")
    save_row(b, "Add row", {"active": "maybe", "price": "12,50", "day": "31.01.2026"}, "active must be true or false")
    save_row(b, None, {"active": "True"}, "price must be a number")
    save_row(b, None, {"price": "3"}, "day must be a date")
    save_row(b, None, {"day": "31.01"}, "day must be a date")
    save_row(b, None, {"day": "2026-01-31"}, "The row was added.")
    assert stored() == [["1", "3", "'2026-01-31'"]]
    for values, expected in (
            ({"active": "false", "price": "2.5"}, ["0", "2.5"]),
            ({"Type of active": "text", "active": "n/a", "price": "9007199254740993"}, ["'n/a'", "9007199254740993"]),
            ({"price": "1"}, ["'n/a'", "1"]), ({"active": "true"}, ["1", "1"])):
        save_row(b, "Edit", values, SAVED)
        assert stored()[0][:2] == expected
    fill(b, {"Column": "active", "Comparison": "differs from", "Value": "true"})
    b.press("Filter")
    b.wait_for("No rows")


def ask_before_a_time_changes_its_form(c, b):
    old = {"at": "2026-01-02 09:00:00", "zoned": "2026-01-02T09:00:00+01:00", "clock": "09:00"}
    c.ok("CREATE TABLE times(at DATETIME, zoned TEXT, clock); INSERT INTO times VALUES (:at, :zoned, :clock)", old)
    open_table(c, b, "times")
    b.run("window.realConfirm = confirm; window.confirm = text => text.startsWith('Discard')")
    for values in ({"at": "2026-01-02T10:00"}, {"at": "2026-01-02"}, {"zoned": "2026-01-02T09:00:00+02:00"},
                   {"clock": "9:30"}):
        save_row(b, "Edit", values, "Not saved")
        b.press("Close")
    new = {"at": "2027-11-12 10:30:00.5", "zoned": "2026-03-04T10:00:00+01:00", "clock": "17:30"}
    save_row(b, "Edit", new, SAVED)
    b.wait_for("17:30", "#rows")
    b.run("window.confirm = () => true")
    save_row(b, "Edit", {"clock": "18:00:00"}, SAVED)
    b.wait_for("18:00:00", "#rows")
    b.run("window.confirm = realConfirm")
    assert c.ok("SELECT * FROM times")["rows"] == [[new["at"], new["zoned"], "18:00:00"]]


def read_each_declared_type(c, b):
    refused = [case for case in TYPED if case[2] is None]
    errors = b.run("""return import('/console/values.js').then(values => arguments[0].map(([type, text]) => {
        try {
            return `accepted as ${JSON.stringify(values.parse(text, values.usualKind({type}), {name: 'field', type}))}`;
        } catch (error) {
            return error.message;
        }
    }))""", refused)
    assert [(case, error) for case, error in zip(refused, errors) if not error.startswith("field ")] == []
    columns = {"c%d" % i: case for i, case in enumerate(TYPED) if case[2] is not None}
    c.ok("CREATE TABLE kinds(%s)" % ", ".join("%s %s" % (name, case[0]) for name, case in columns.items()))
    open_table(c, b, "kinds")
    save_row(b, "Add row", {name: case[1] for name, case in columns.items()}, "The row was added.")
    stored = c.ok("SELECT %s FROM kinds" % ", ".join("quote(%s)" % name for name in columns))["rows"]
    assert stored == [[case[2] for case in columns.values()]], stored


def edit_a_strict_table(c, b):
    c.ok("CREATE TABLE exact(n INT, a ANY, b ANY) STRICT; INSERT INTO exact VALUES (1, NULL, 3)")
    open_table(c, b, "exact")
    save_row(b, "Edit", {"Type of n": "text", "n": "many"}, "cannot store TEXT value in INT column")
    save_row(b, None, {"Type of n": "integer", "n": "2", "a": "007", "b": "2.5"}, SAVED)
    assert c.ok("SELECT n, a, b FROM exact")["rows"] == [[2, "007", 2.5]]


def edit_by_rowid(c, b):
    c.ok("""CREATE TABLE csv(ROWID, _rowid_, v);
            INSERT INTO csv(oid, rowid, _rowid_, v)
                VALUES (1, 2, 2, 'a'), (2, 2, 2, 'a'), (9007199254740993, 2, 2, 'a')""")
    open_table(c, b, "csv")
    edit_row(b, 3)
    save_row(b, None, {"v": "b"}, SAVED)
    delete_row(b)
    assert c.ok("SELECT oid || v FROM csv")["rows"] == [["2a"], ["9007199254740993b"]]
    b.press("Edit")
    b.element("dialog[open]")
    c.ok("REPLACE INTO csv(oid, rowid, _rowid_, v) VALUES (2, 'another', 'row', 'a')")
    close_after_conflict(b, {"v": "c"})
    assert c.ok("SELECT v FROM csv")["rows"] == [["a"], ["b"]]
    c.ok("""CREATE TABLE awkward(v, a, b, c REAL, d, e, f TEXT, g AS (v || 'g'));
            INSERT INTO awkward VALUES ('a', 0.1 + 0.2, -9e999, 1e300, x'', CAST(x'ff' AS TEXT), char(97, 0, 13))""")
    others = "SELECT quote(a), quote(b), quote(c), quote(d), hex(e), hex(f) FROM awkward"
    before = c.ok(others)["rows"]
    open_table(c, b, "awkward")
    save_row(b, "Edit", {"v": "b"}, SAVED)
    assert c.ok(others + " WHERE v = 'b'")["rows"] == before
    c.ok("CREATE TABLE nulls(k TEXT PRIMARY KEY, v); INSERT INTO nulls VALUES (NULL, 'a'), (NULL, 'a')")
    open_table(c, b, "nulls")
    edit_row(b, 2)
    save_row(b, None, {"k": "second"}, SAVED)
    assert c.ok("SELECT k FROM nulls ORDER BY rowid")["rows"] == [[None], ["second"]]


def offer_no_edit_of_rows_without_identity(c, b):
    c.ok("""CREATE TABLE nameless(rowid, _rowid_, oid); INSERT INTO nameless VALUES (1, 1, 1);
            CREATE VIEW seen AS SELECT 1 AS one;
            CREATE TABLE texts(body); INSERT INTO texts VALUES ('bear');
            CREATE VIRTUAL TABLE words USING fts5(body, content = texts)""")
    for table, hint, can_add in (("nameless", "no primary key or usable rowid", True), ("seen", "of a view", False),
                                 ("words", "does not store its rows", False)):
        open_table(c, b, table)
        assert hint in b.wait_for("Rows 1 to 1")
        assert "Edit" not in buttons(b) and ("Add row" in buttons(b)) == can_add, (table, buttons(b))


def hide_shadow_tables(c, b):
    c.ok("""CREATE VIRTUAL TABLE my_docs USING fts5(body); INSERT INTO my_docs VALUES ('brown'), ('black');
            CREATE VIRTUAL TABLE my_docs_areas USING rtree(id, x0, x1); CREATE TABLE my_docs_notes(a);
            CREATE TABLE gone(a); CREATE VIEW my_broken AS SELECT a FROM gone; DROP TABLE gone""")
    open_table(c, b, "my_docs")
    b.wait_for("20 KiB with its indexes")
    listed = [name for name in b.wait_for("my_docs", ".browser nav").split() if name.startswith("my_")]
    assert listed == ["my_broken", "my_docs", "my_docs_areas", "my_docs_notes"], listed
    save_row(b, "Edit", {"body": "polar"}, SAVED)
    assert c.ok("SELECT rowid FROM my_docs('polar OR brown')")["rows"] == [[1]]
    b.open("http://127.0.0.1:%d/console#tables/my_docs_data" % c.port)
    b.wait_for("no table named my_docs_data")


def warn_of_child_rows(c, b):
    c.ok("""CREATE TABLE den(a COLLATE NOCASE, b, up, PRIMARY KEY(b, a),
                FOREIGN KEY(up, a) REFERENCES den ON DELETE SET NULL);
            CREATE TABLE cub(id INTEGER PRIMARY KEY, a, b, c, FOREIGN KEY(b, a) REFERENCES DEN ON DELETE CASCADE,
                FOREIGN KEY(c, a) REFERENCES den(b, a) ON DELETE CASCADE);
            CREATE TABLE toy(cub REFERENCES cub ON DELETE CASCADE);
            CREATE TRIGGER audit AFTER DELETE ON den BEGIN SELECT 1; END;
            CREATE TRIGGER other AFTER UPDATE ON den BEGIN DELETE FROM toy; END;
            INSERT INTO den VALUES ('x', 1, 1), ('x', 2, 1);
            INSERT INTO cub(a, b, c) VALUES ('X', 1, 1), ('x', 1, 2), ('x', 2, 1), ('x', 2, 2)""")
    assert question_before_delete(c, b, "den") == [
        "Delete this row?", "This also sets the reference to NULL in 1 row of den.", "This also deletes 3 rows of cub.",
        "The cascade may delete or change more rows of toy.", "The trigger audit may change other rows."]
    assert question_before_delete(c, b, "cub") == ["Delete this row?"]
    assert c.query("SELECT count(*) FROM cub").value == 4
    c.ok("""CREATE TABLE tree(name UNIQUE, up REFERENCES tree(name) ON DELETE CASCADE);
            CREATE TABLE nest(tree REFERENCES tree(name) ON DELETE RESTRICT);
            INSERT INTO tree VALUES ('a', 'a'), ('b', 'a'); INSERT INTO nest VALUES ('a')""")
    assert question_before_delete(c, b, "tree") == [
        "Delete this row?", "This also deletes 1 row of tree.", "The foreign key in 1 row of nest may prevent this.",
        "The cascade may delete or change more rows of tree."]


def edit_on_a_phone(c, b):
    open_table(c, b, "typed")
    b.look("light", PHONE_WIDTH)
    b.press("Edit")
    b.element("dialog[open]")
    widths = b.run("return [...document.querySelectorAll('dialog textarea')].map(field => field.offsetWidth)")
    assert len(widths) == 4 and min(widths) > 0.75 * PHONE_WIDTH, widths
    b.press("Close")
    b.look("light", 1200)


def offer_edits_by_role(c, b):
    for role in ("read", "write"):
        b.press("Sign out")
        b.type("#token", token_command(c, "add", role + "r", "--role", role) + ENTER)
        open_table(c, b, "typed")
        assert ("needs a token with the role write" in b.wait_for("Rows 1 to 1")) == (role == "read")
        assert ("Edit" in buttons(b)) == ("Add row" in buttons(b)) == (role == "write")
    save_row(b, "Edit", {"price": "4"}, SAVED)


# ---- a group

def filter_in_any_case(c, b):
    c.ok("""CREATE TABLE cased(name); INSERT INTO cased VALUES ('Mesut Özil'), ('Ozil'), ('ΟΔΟΣ'), ('İzmir Ç'),
            ('É[*?]^-x'), ('É[ab]^-x'), (x'ff00'), (CAST(x'ff' AS TEXT)), (NULL)""")
    open_table(c, b, "cased")
    for text, found in ("öZIL", "Mesut Özil"), ("οδος", "ΟΔΟΣ"), ("izmir ç", "İzmir Ç"), ("é[*?]^-X", "É[*?]^-x"):
        fill(b, {"Value": text})
        b.press("Filter")
        c.wait(lambda: b.run("return [...document.querySelectorAll('#rows .value')].map(e => e.innerText)") == [found],
               10, "the row with " + text)


def filter_dates_by_year(c, b):
    c.ok("""CREATE TABLE dated(at DATETIME); INSERT INTO dated VALUES ('2024-05-09'), ('2025-01-10'), ('2026-12-31');
            CREATE VIEW years AS SELECT strftime('%Y', at) AS year, ltrim(strftime('%d', at), '0') AS day,
                                        strftime('%Y-%m', at) AS month FROM dated""")
    for table, column, operator, text, count in (
            ("dated", "at", ">=", "2026", 1), ("dated", "at", "<", "2026", 2), ("years", "year", "<", "2025", 1),
            ("years", "day", ">", "9", 2), ("years", "month", "<", "2025", 1)):
        open_table(c, b, table)
        fill(b, {"Column": column, "Comparison": operator, "Value": text})
        b.press("Filter")
        b.wait_for(" of %d" % count)
    assert "years\nview" in b.wait_for("view", ".browser nav") and b.wait_for("View", ".browser .toolbar")
    b.press("Query")
    b.wait_for("years view", "#schema")


def save_table(c, b, name):
    b.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=c.ctx.directory)
    b.press("Save as CSV")
    b.wait_for("Saved ")
    saved = pathlib.Path(c.ctx.directory, name + ".csv")
    return c.wait(lambda: saved.exists() and saved.read_text("utf-8-sig"), 20, "the download").splitlines()


def export_filtered_rows(c, b):
    c.ok("""CREATE TABLE sales(id INTEGER PRIMARY KEY, status, "=sum", "0");
            INSERT INTO sales SELECT value, iif(value % 2, 'error', 'ok'), '=1+1', -1.0 FROM generate_series(1, 9000);
            INSERT INTO sales VALUES (9007199254740993, 'error', 'é,"', x'00');
            CREATE VIEW failing AS SELECT *, abs(-9223372036854775807 - (id = 9000)) FROM sales""")
    open_table(c, b, "sales")
    fill(b, {"Value": "error"})
    b.press("Filter")
    for awaited in "▲", "▼":
        b.wait_for("of 4,501")
        b.run("document.querySelector('#rows th button').click()")
        b.wait_for(awaited, "#rows th")
    assert save_table(c, b, "sales") == ["id,status,'=sum,0", '9007199254740993,error,"é,""",' + "x'00'",
                                         *("%d,error,'=1+1,-1.0" % n for n in range(8999, 0, -2))]
    open_table(c, b, "failing")
    b.press("Save as CSV")
    b.wait_for("Nothing was saved: ")
    c.ok("DROP VIEW failing; DROP TABLE sales")


def export_partitioned_rows(g, b):
    g[1].ok("CREATE TABLE spread(id INTEGER PRIMARY KEY); ALTER TABLE spread PARTITION BY (id)")
    g[1].ok("INSERT INTO spread SELECT value FROM generate_series(1, 60)")
    open_table(g[2], b, "spread")
    assert save_table(g[2], b, "spread") == ["id", *map(str, range(1, 61))]


def edit_before_the_second_partition(c, b):
    """A single cluster can have a partitioned table too. The gaps in the rowids must reach the second partition."""
    c.ok("""CREATE TABLE names(k TEXT PRIMARY KEY, v); ALTER TABLE names PARTITION BY (k);
            CREATE TABLE tags(v); CREATE TABLE log(v); ALTER TABLE tags COPY TO ALL PARTITIONS""")
    c.ok("INSERT INTO names VALUES ('a', NULL)")
    for table in ("tags", "log"):
        c.ok("INSERT INTO %s(rowid, v) VALUES (2, 'same'), (3, 'same'), (7, 'same')" % table)
    open_table(c, b, "names")
    save_row(b, "Edit", {"v": "x"}, SAVED)


def order_rows_by_key(g, b):
    g.ok("CREATE TABLE numbers(v, n INTEGER PRIMARY KEY); ALTER TABLE numbers PARTITION BY (n)")
    g.ok("INSERT INTO numbers VALUES " + ", ".join("(0, %d)" % n for n in range(60)))
    open_table(g[2], b, "numbers")
    b.wait_for("Rows 1 to 50")
    assert shown_column(b, 2) == [str(n) for n in range(50)]
    b.press("Next")
    b.wait_for("Rows 51 to 60")
    assert shown_column(b, 2) == [str(n) for n in range(50, 60)]
    for mark, expected in (("▲", range(50)), ("▼", range(59, 9, -1))):
        b.type("#rows th button", ENTER)
        b.wait_for(mark, "#rows th")
        assert shown_column(b, 2) == [str(n) for n in expected]


def edit_partitioned_rows(g, b):
    c = g[2]
    g.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (n)")
    (first,), (key, other) = g.keys_of(1, "t", "n"), g.keys_of(2, "t", "n", 2)
    g.ok("INSERT INTO t VALUES (?, 0)", [other])
    open_table(c, b, "t")
    delete_row(b)
    save_row(b, "Add row", {"n": str(key)}, "The row was added.")
    save_row(b, "Edit", {"v": "x"}, SAVED)
    assert g.ok("SELECT * FROM t")["rows"] == [[key, "x"]]
    g.ok("CREATE TABLE child(id INTEGER PRIMARY KEY, n INTEGER NOT NULL REFERENCES t ON DELETE CASCADE);"
         "ALTER TABLE child PARTITION BY (n)")
    g.ok("INSERT INTO child(n) VALUES (?1), (?1)", [key])
    # The page stays open, so it has not seen the new foreign key.
    assert "This also deletes 2 rows of child." in question_before_delete(c, b, "t")
    # Each partition gives its row the rowid 1.
    for table, definition in (("twins", "id INTEGER PRIMARY KEY, n INT NOT NULL, v"),
                              ("pairs", "id INT, n INT, v, PRIMARY KEY(id, n)")):
        g.ok("CREATE TABLE {0}({1}); ALTER TABLE {0} PARTITION BY (n)".format(table, definition))
        g.ok("PRAGMA ignore_check_constraints=ON; INSERT INTO %s(id, n) VALUES (1, %d), (1, %d)" % (table, key, first))
        open_table(c, b, table)
        b.wait_for("Rows 1 to 2")
        edited, untouched = map(int, shown_column(b, 2))
        save_row(b, "Edit", {"v": "x"}, SAVED)
        assert g.ok("SELECT n FROM %s WHERE v = 'x'" % table)["rows"] == [[edited]]
        delete_row(b)
        assert g.ok("SELECT n, v FROM " + table)["rows"] == [[untouched, None]]


def edit_unpartitioned_rows_by_rowid(g, b):
    for table in ("tags", "log"):
        open_table(g[2], b, table)
        edit_row(b, 2)
        save_row(b, None, {"v": "other"}, SAVED)
        delete_row(b)
        for partition in (1, 2):
            rows = g.ok("SELECT rowid, v FROM " + table, at=partition)["rows"]
            assert rows == [[3, "other"], [7, "same"]], (table, partition, rows)


@scenario(timeout_s=500, replicas=0, settings=SETTINGS, long=True)
def rows_are_edited_in_chromium(c):
    """The steps share one browser, because its start costs more than they do."""
    with start_browser(c) as b:
        b.sign_in("127.0.0.1:%d" % c.port, c.token)
        for step in (edit_rows, edit_by_declared_type, read_each_declared_type, edit_a_strict_table, edit_by_rowid,
                     offer_no_edit_of_rows_without_identity, hide_shadow_tables, warn_of_child_rows, edit_on_a_phone,
                     ask_before_a_time_changes_its_form, filter_in_any_case, filter_dates_by_year, export_filtered_rows,
                     offer_edits_by_role, edit_before_the_second_partition):
            step(c, b)
        g = Group(c.ctx, settings=SETTINGS, first=c)
        b.sign_in("127.0.0.1:%d" % g[2].port, c.token)
        for step in (order_rows_by_key, edit_partitioned_rows, edit_unpartitioned_rows_by_rowid,
                     export_partitioned_rows):
            step(g, b)
        assert (errors := [e for e in b.errors() if e["source"] != "network"]) == [], errors
