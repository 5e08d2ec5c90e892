"""What the console in Chromium keeps and forgets, how it reads filters, and what its messages say."""
import os

from support.backups import back_up
from support.browser import CONTROL, ENTER
from support.console import (MARKUP, check_page, delete_row, fill, open_query, open_table, run_sql, start_browser,
                             token_command)
from support.harness import scenario

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"
ODD = MARKUP + " ?&=/#%+"
SCHEMA = """
    CREATE TABLE cust(id INTEGER PRIMARY KEY, bal DECIMAL(8, 2), born DATE, seen TEXT, unix DATETIME, vip BOOL, note);
    INSERT INTO cust SELECT value, value * 2, date('1980-01-01', value || ' months'),
        printf('2026-01-02T10:%02d:00', value), 1700000000 + value, value <= 3, iif(value <= 7, ?, NULL)
        FROM generate_series(1, 51);
    UPDATE cust SET bal = 'n/a' WHERE id = 1;
    CREATE VIEW sums AS SELECT id * 100 AS total FROM cust"""
NUMBER, DATE = "must be a number such as 12.5", "must be a date such as 2026-01-31"
# The table, the column, the comparison, the typed text, and the number of rows or a part of the refusal.
FILTERS = [
    ("cust", "id", "<", "1,000", NUMBER), ("cust", "id", "<", " +2.5 ", 2), ("cust", "bal", ">", "99,5", NUMBER),
    ("cust", "bal", "equals", "4.0", 1), ("cust", "bal", "differs from", "4,0", NUMBER),
    ("cust", "bal", "is exactly", "n/a", 1), ("cust", "born", ">", "31.12.1982", DATE),
    ("cust", "born", ">", "1982-12-31", 16), ("cust", "born", ">", "31.12", DATE), ("cust", "born", "<", "1980-05", 3),
    ("cust", "seen", ">", "2.1.2026", DATE), ("cust", "seen", "<", "2026-01-02 10:06:00", 5),
    ("cust", "unix", ">", "2026-01-02", NUMBER), ("cust", "unix", "<", "1700000005", 4),
    ("cust", "vip", "equals", "maybe", "true or false"), ("cust", "vip", "equals", "yes", 3),
    ("cust", "Any column", "<", "1,000", "Choose a column"),
    ("sums", "total", "<", "1,000", NUMBER), ("sums", "total", "<", "01000", 9),
]


def set_filter(b, column, comparison, text):
    fill(b, {"Value": "", "Column": column, "Comparison": comparison})
    b.wait_for(" of 51")
    b.type("#filter", text + ENTER)


def address(b):
    return b.run("return location.hash")


def editor_text(b):
    return b.run("return document.querySelector('#sql').value")


def sign_in_again(b, token):
    b.press("Sign out")
    b.type("#token", token + ENTER)


def read_filters_as_values(c, b):
    for table, column, comparison, text, expected in FILTERS:
        open_table(c, b, table)
        set_filter(b, column, comparison, text)
        b.wait_for(expected if isinstance(expected, str) else "Rows 1 to {0} of {0}".format(expected))


def keep_filters_in_the_address(c, b):
    def is_restored():
        b.wait_for("Rows 1 to 7 of 7")
        assert b.wait_for("", "#rows td") == "7" and b.run("return document.querySelector('#filter').value") == ODD

    open_table(c, b, "cust")
    set_filter(b, "note", "contains", ODD)
    b.wait_for("Rows 1 to 7 of 7")
    for mark in "▲▼":
        b.type("#rows th button", ENTER)
        b.wait_for(mark, "#rows th")
    b.call("/refresh")
    is_restored()
    b.press("Cluster")
    b.wait_for("is the master")
    b.call("/back")
    is_restored()
    check_page(c, b)
    b.run("location.hash = location.hash.replace('=note', '=gone')")
    b.wait_for("cust has no column gone")


def filter_for_null_at_once(c, b):
    open_table(c, b, "cust")
    fill(b, {"Column": "note", "Comparison": "is NULL"})
    b.wait_for("Rows 1 to 44 of 44")


def delete_the_last_page(c, b):
    c.ok("CREATE TABLE pages AS SELECT id FROM cust")
    open_table(c, b, "pages")
    b.wait_for("Rows 1 to 50 of 51")
    b.press("Next")
    b.wait_for("Rows 51 to 51")
    delete_row(b)
    b.wait_for("Rows 1 to 50 of 50")


def drop_an_old_outcome(c, b):
    c.ok("CREATE TABLE few AS SELECT id FROM cust LIMIT 3")
    open_table(c, b, "few")
    delete_row(b)
    b.type("#filter", "3" + ENTER)
    assert "deleted" not in b.wait_for("Rows 1 to 1 of 1")


def reload_a_table_by_its_link(c, b):
    c.ok("CREATE TABLE renamed(earlier)")
    open_table(c, b, "renamed")
    b.wait_for("earlier", "#rows")
    c.ok("ALTER TABLE renamed RENAME earlier TO later")
    b.type(".browser nav [aria-current]", ENTER)
    b.wait_for("later", "#rows")


def show_a_broken_view(c, b):
    c.ok("CREATE TABLE gone(a); CREATE VIEW broken AS SELECT a FROM gone; DROP TABLE gone")
    open_table(c, b, "broken")
    assert "no such table" in b.wait_for("CREATE VIEW broken AS SELECT a FROM gone")
    check_page(c, b)
    c.ok("DROP VIEW broken")


def keep_a_draft(c, b):
    open_query(b)
    run_sql(b, "SELECT 'old'", "Done")
    b.type("#sql", CONTROL + "a")
    b.type("#sql", "SELECT 'draft'")
    b.press("History")
    b.press("SELECT 'old'")
    assert editor_text(b) == "SELECT 'old'"
    b.type("#sql", CONTROL + "z")
    assert editor_text(b) == "SELECT 'draft'"
    b.wait_for("draft", ".history")


def plan_two_statements(c, b):
    open_query(b)
    run_sql(b, "SELECT 1; SELECT 2", "Done")
    b.press("Plan")
    b.wait_for("Plan takes one statement.")


def report_a_schema_change(c, b):
    open_query(b, allows_writes=True)
    run_sql(b, "CREATE TABLE made(a); DELETE FROM made WHERE a", "Done")
    assert b.wait_for("", "#results").split("\n\n") == ["CREATE was executed.", "0 rows changed."]


def end_a_long_read(c, b):
    def is_running():
        return "RECURSIVE" in str(c.query("SHOW QUERIES").rows)

    open_query(b)
    for label in ("Cancel", "Sign out"):
        run_sql(b, ENDLESS, "Running")
        c.wait(is_running, 10, "the query")
        b.press("Cluster")
        b.wait_for("is the master")
        open_query(b)
        b.press(label)
        c.wait(lambda: not is_running(), 10, "its end")
    b.type("#token", c.token + ENTER)


def forget_a_revoked_user(c, b):
    sign_in_again(b, token_command(c, "add", "leaver", "--role", "read"))
    open_table(c, b, "cust")
    b.type("#filter", "private" + ENTER)
    open_query(b)
    run_sql(b, "SELECT 'private'", "Done")
    token_command(c, "revoke", "leaver")
    b.press("Run")
    b.wait_for("wrong, expired or revoked")
    b.type("#token", c.token + ENTER)
    b.element("#sql")
    assert editor_text(b) == ""
    assert "private" not in b.run("return document.body.textContent + JSON.stringify(sessionStorage)")
    b.call("/back")
    b.wait_for("Rows 1 to")
    assert address(b) == "#tables"


def name_the_missing_role(c, b):
    sign_in_again(b, token_command(c, "add", "watcher", "--role", "monitor"))
    for page in ("Slow", "Tables"):
        b.press(page)
        b.wait_for(page, "#page h1")
        b.wait_for("This page needs a token with the role read.")
    open_query(b)
    run_sql(b, "SELECT 1", "FORBIDDEN")
    sign_in_again(b, c.token)


def refresh_the_backups(c, b):
    b.press("Backups")
    b.wait_for("None.")
    back_up(c, os.path.join(c.ctx.directory, "backup.db"))
    b.wait_for("Taken")


def show_replicas_that_start(c, b):
    """A real start is over too soon, so this adds two such replicas to the cluster's report."""
    b.run("""const send = fetch;
        window.fetch = async (path, options) => {
            if (path !== '/cluster') return send(path, options);
            const cluster = await (await send(path, options)).json();
            for (const id of ['node2', 'node3']) cluster.nodes.push(
                {...cluster.nodes[0], id, state: 'starting', keeps_up: false, applied_lsn: null, lag_ms: null});
            return Response.json(cluster);
        }""")
    b.press("Cluster")
    shown = b.wait_for("node3")
    assert "null" not in shown and "lacks 1 node" in shown, shown
    b.call("/refresh")


STEPS = (read_filters_as_values, keep_filters_in_the_address, filter_for_null_at_once, delete_the_last_page,
         drop_an_old_outcome, reload_a_table_by_its_link, show_a_broken_view, keep_a_draft, plan_two_statements,
         report_a_schema_change, end_a_long_read, forget_a_revoked_user, name_the_missing_role, refresh_the_backups,
         show_replicas_that_start)


@scenario(replicas=0, timeout_s=300, long=True)
def filters_state_and_messages_in_chromium(c):
    """The steps share one browser, because its start costs more than they do."""
    c.ok(SCHEMA, [ODD])
    with start_browser(c) as b:
        b.sign_in("127.0.0.1:%d" % c.port, c.token)
        for step in STEPS:
            b.press("Timeline")
            step(c, b)
        assert (errors := [e for e in b.errors() if e["source"] != "network"]) == [], errors
