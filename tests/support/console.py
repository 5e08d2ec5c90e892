"""Operates the web console in a Browser: what the console's scenarios have in common."""
import pathlib
import subprocess
import urllib.parse

from support import browser
from support.browser import CONTROL, ENTER
from support.cluster import Skip
from support.npm import provide_clients

MARKUP = "<img src=x onerror=alert(1)>"
AXE = "node_modules/axe-core/axe.min.js"
PHONE_WIDTH = 360
HIDDEN_FIGURES = """return [...document.querySelectorAll('.report td')]
    .filter(cell => cell.getBoundingClientRect().right > innerWidth).map(cell => cell.dataset.label)"""


def start_browser(c):
    if not browser.is_installed():
        c.ctx.skip("chromium-driver is not installed")
    try:
        provide_clients(c.ctx)
        assert pathlib.Path(c.ctx.directory, AXE).exists()
    except Skip as reason:
        c.ctx.note("without axe-core: %s" % reason)
    return browser.Browser(c.environment(), 30 * c.ctx.patience)


def token_command(c, *words):
    return subprocess.run([c.supervisor_bin, "token", *words, "--data-dir", c.data_dir], env=c.environment(),
                          capture_output=True, text=True, check=True).stdout.strip()


def check_page(c, b):
    """No markup from data, no sideways scrolling, no figure beyond a phone's edge, and nothing that axe-core
    objects to."""
    axe = pathlib.Path(c.ctx.directory, AXE)
    if axe.exists() and not b.run("return Boolean(window.axe)"):
        b.devtools("Runtime.evaluate", expression=axe.read_text(encoding="utf-8"))
    for scheme, width, options in (("dark", PHONE_WIDTH, {"runOnly": ["color-contrast"]}), ("light", 1200, {})):
        b.look(scheme, width)
        assert b.run("return document.images.length === 0 && document.documentElement.scrollWidth <= innerWidth")
        if width == PHONE_WIDTH:
            assert (hidden := b.run(HIDDEN_FIGURES)) == [], hidden
        found = b.run("return window.axe?.run(arguments[0]).then(r => r.violations.map(v => [v.id, v.nodes[0].html]))",
                      {"preload": False, "resultTypes": ["violations"], **options})
        assert not found, found


def answer(b, reply):
    """Gives the reply "accept" or "dismiss" to the open question, and returns its text."""
    question = b.call("/alert/text", "GET")
    b.call("/alert/" + reply)
    return question


def open_query(b, allows_writes=False):
    b.press("Query")
    b.element("#sql")
    if allows_writes:
        b.type("#allow-writes", " ")


def run_sql(b, sql, awaited):
    b.run("document.querySelector('#sql').value = arguments[0]", sql)
    b.type("#sql", " " + CONTROL + ENTER)
    return b.wait_for(awaited)


def discard_row(b):
    b.press("Close")
    assert "Discard" in answer(b, "accept")


def open_table(c, b, name):
    """c is a cluster, or a proxy in front of one."""
    b.open("http://127.0.0.1:%d/console#tables/%s" % (c.port, urllib.parse.quote(name, safe="")))
    b.wait_for(name, ".browser h2")


def fill(b, values):
    """Sets the last control with each label."""
    b.run("""for (const [label, value] of arguments[0]) {
        const control = [...document.querySelectorAll('[aria-label]')].findLast(e => e.ariaLabel === label);
        control.value = value;
        for (const name of ['input', 'change']) control.dispatchEvent(new Event(name, {bubbles: true}));
    }""", list(values.items()))


def save_row(b, opener, values, awaited):
    if opener:
        b.press(opener)
    b.element("dialog[open]")
    fill(b, values)
    b.press("Save")
    b.wait_for(awaited)


def press_delete(b, is_confirmed):
    """Asks to delete the first row. The question comes only after some queries, so its reply is given in advance."""
    b.run("const [ask, reply] = [confirm, arguments[0]]; window.asked = null;"
          "window.confirm = text => { window.asked = text; window.confirm = ask; return reply; }", is_confirmed)
    b.press("Edit")
    b.press("Delete")


def delete_row(b):
    press_delete(b, True)
    b.wait_for("The row was deleted.")


def question_before_delete(c, b, table):
    """Declines to delete the first row."""
    open_table(c, b, table)
    press_delete(b, False)
    question = c.wait(lambda: b.run("return window.asked"), 20, "the question")
    b.press("Close")
    return question.splitlines()
