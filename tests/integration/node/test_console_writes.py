"""The console in Chromium does each write once, and reports its outcome."""
import contextlib
import threading

from support.browser import ENTER, ESCAPE, SHIFT
from support.console import (answer, check_page, discard_row, fill, open_query, open_table, run_sql, save_row,
                             start_browser)
from support.harness import scenario
from support.proxy import OWN_ERRORS, Proxy, Request, response

RAISE = "UPDATE cust SET bal = bal + 100 WHERE id = 20"


def balance(c):
    return c.query("SELECT bal FROM cust").value


def notes(c):
    return [text for text, in c.query("SELECT text FROM notes ORDER BY rowid").rows]


def lose(request):
    request.forward()
    return OWN_ERRORS["502"]


@contextlib.contextmanager
def held_response(proxy, text):
    """The next request with this text has been executed once the event is set. Its response comes after the block."""
    executed, released = threading.Event(), threading.Event()

    def hold(request):
        message = request.forward()
        executed.set()
        released.wait()
        return message

    proxy.intercept(text, hold)
    try:
        yield executed
    finally:
        released.set()


def click_run_twice(c, b, proxy):
    open_query(b, allows_writes=True)
    b.type("#sql", RAISE)
    for count in (1, 2):
        b.click(".toolbar .primary", count)
        b.wait_for("1 row changed.")
    run_sql(b, "SELECT 'balance ' || bal FROM cust", "balance 100")


def repeat_a_write(c, b, proxy):
    open_query(b, allows_writes=True)
    run_sql(b, RAISE, "1 row changed.")
    for reply, expected in (("dismiss", 100), ("accept", 200)):
        b.press("Run")
        assert "a second time" in answer(b, reply)
        b.wait_for("1 row changed.")
        assert balance(c) == expected


def send_statements_that_take_no_request_id(c, b, proxy):
    open_query(b, allows_writes=True)
    for sql in "alter partition 9 address 127.0.0.1:1", "REMOVE SINK crm":
        caught = proxy.intercept(sql.encode(), Request.forward)
        run_sql(b, sql, c.query(sql).json["message"])
        assert b"request_id" not in caught[0].body


def leave_the_editor_during_a_write(c, b, proxy):
    open_query(b, allows_writes=True)
    with held_response(proxy, b"UPDATE"):
        run_sql(b, RAISE, "Running")
        b.press("Cluster")
        b.wait_for("is the master")
        b.press("Query")
        b.wait_for("Running")
        assert not b.run("return document.querySelector('#allow-writes').checked")
        b.press("Sign out")
        assert "A write is under way" in answer(b, "dismiss")
        b.press("Cluster")
        b.wait_for("is the master")
    b.wait_for("Query: Done", "#outcome")
    check_page(c, b)
    b.press("Query")
    b.wait_for("1 row changed.")


def reload_during_a_write(c, b, proxy):
    open_query(b, allows_writes=True)
    with held_response(proxy, b"UPDATE") as executed:
        run_sql(b, RAISE, "Running")
        c.wait(executed.is_set, 20, "the write")
        b.call("/refresh")
        assert RAISE in b.wait_for("The write was committed.", "#outcome")
    assert "reloaded" not in run_sql(b, "SELECT 'balance ' || bal FROM cust", "balance 100")


def lose_the_response_to_a_new_row(c, b, proxy):
    open_table(proxy, b, "notes")
    proxy.intercept(b"INSERT", lambda _: OWN_ERRORS["502"])
    save_row(b, "Add row", {"text": "once"}, "Nothing was written.")
    proxy.intercept(b"INSERT", lose)
    save_row(b, None, {}, "The row was added.")
    assert notes(c) == ["once"] and not b.run("return document.querySelector('dialog[open]')")


def get_a_damaged_response(c, b, proxy):
    open_table(proxy, b, "notes")
    proxy.intercept(b"INSERT", lambda request: request.forward() and response(200, b'{"status":'))
    save_row(b, "Add row", {"text": "once"}, "The row was added.")
    assert notes(c) == ["once"]


def lose_the_response_to_a_refused_change(c, b, proxy):
    open_table(proxy, b, "cust")
    b.press("Edit")
    c.ok(RAISE)
    proxy.intercept(b"UPDATE", lose)
    save_row(b, None, {"bal": "1"}, "changed or deleted meanwhile")
    discard_row(b)


def lose_the_revocation_too(c, b, proxy):
    def fail(request):
        if request.is_revocation:
            return OWN_ERRORS["502"]
        return lose(request) if b"INSERT" in request.body else request.forward()

    open_table(proxy, b, "notes")
    proxy.handle = fail
    save_row(b, "Add row", {"text": "once"}, "Asking whether the write was committed")
    b.press("Save")
    proxy.handle = Request.forward
    b.wait_for("The row was added.")
    assert notes(c) == ["once"]


def leave_a_table_during_a_write(c, b, proxy):
    open_table(proxy, b, "notes")
    with held_response(proxy, b"INSERT"):
        save_row(b, "Add row", {"text": "once"}, "Writing")
        b.call("/back")
        b.wait_for("is the master")
    b.wait_for("notes: The row was added.", "#outcome")


def save_with_enter(c, b, proxy):
    open_table(proxy, b, "notes")
    b.press("Add row")
    b.type("dialog textarea", ENTER + "new@x.org" + ENTER)
    b.wait_for("The row was added.")
    assert notes(c) == ["new@x.org"]
    b.press("Edit")
    b.type("dialog textarea", SHIFT + ENTER)
    b.type("dialog textarea", "second" + ENTER + "third")
    save_row(b, None, {}, "The row was saved.")
    assert notes(c) == ["new@x.org\nsecond\nthird"]


def escape_from_an_edited_row(c, b, proxy):
    open_table(proxy, b, "cust")
    b.press("Edit")
    b.element("dialog[open]")
    fill(b, {"bal": "5"})
    for reply in ("dismiss", "dismiss", "accept"):
        b.type("dialog textarea", ESCAPE)
        assert "Discard" in answer(b, reply)
    c.wait(lambda: not b.run("return document.querySelector('dialog')"), 10, "the dialog to close")
    assert balance(c) == 0


def go_back_from_an_edited_row(c, b, proxy):
    open_table(proxy, b, "cust")
    b.press("Edit")
    b.element("dialog[open]")
    fill(b, {"bal": "5"})
    b.run("window.confirm = question => !(window.asked = question); history.back()")
    assert "Discard" in c.wait(lambda: b.run("return window.asked"), 10, "the question")
    assert b.run("return location.hash === '#tables/cust' && document.querySelector('dialog').open")
    b.run("window.confirm = () => true; history.back()")
    b.wait_for("is the master")
    assert balance(c) == 0


STEPS = (click_run_twice, repeat_a_write, leave_the_editor_during_a_write, reload_during_a_write,
         lose_the_response_to_a_new_row, get_a_damaged_response, lose_the_response_to_a_refused_change,
         lose_the_revocation_too, leave_a_table_during_a_write, save_with_enter, escape_from_an_edited_row,
         go_back_from_an_edited_row, send_statements_that_take_no_request_id)


def start_afresh(c, b):
    c.ok("""DROP TABLE IF EXISTS cust; CREATE TABLE cust(id INTEGER PRIMARY KEY, bal INT);
            DROP TABLE IF EXISTS notes; CREATE TABLE notes(text TEXT); INSERT INTO cust VALUES (20, 0)""")
    b.press("Sign out")
    b.type("#token", c.token + ENTER)
    b.press("Cluster")
    b.wait_for("is the master")


@scenario(replicas=0, timeout_s=300, long=True)
def each_write_is_done_once_and_reported(c):
    """The steps share one browser, because its start costs more than they do."""
    proxy = Proxy((c.address, c.port))
    with start_browser(c) as b:
        b.sign_in(proxy.address, c.token)
        for step in STEPS:
            start_afresh(c, b)
            step(c, b, proxy)
