"""The console shows who waits for whom, and /history has the figures for its charts."""
import concurrent.futures
import contextlib

from support.browser import ENTER
from support.console import MARKUP, check_page, start_browser
from support.driver import connect, grizzlydb, raises, url_of
from support.harness import scenario

SETTINGS = {"query": {"turn_ms": 600000}, "heartbeat": {"misses": 100, "stall_ms": 30000}}
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0)"
LOCK = "SELECT n FROM t WHERE id = ? FOR UPDATE"
LONG_READ = "SELECT '%s',\n%s 'end'" % (MARKUP, "'another line',\n" * 8)
LINES = """const code = document.querySelector('.held code');
    return Math.round(code.clientHeight / parseFloat(getComputedStyle(code).lineHeight))"""


def holding(c, *keys, path="/parallel/"):
    db = connect(c, url_of(c) + path, timeout=280)
    for key in keys:
        db.execute(LOCK, [key])
    return db


def take_turn(c, *keys, path="/parallel/"):
    holding(c, *keys, path=path).close()


def await_waiters(c, count):
    c.wait(lambda: sum(bool(row["blocked_by"]) for row in c.query("SHOW QUERIES", format="objects").rows) == count,
           20, "the waiters")


def history(c, key):
    return [sample.get(key, 0) for sample in c.client().request("GET", "/history").json["samples"]]


def cause_a_deadlock(c):
    def go_on(db, key):
        with contextlib.suppress(grizzlydb.TransactionLost), db:
            db.execute(LOCK, [key])

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(go_on, [holding(c, 1), holding(c, 2)], [2, 1]))


@scenario(replicas=0, settings=SETTINGS,
          cases={"rows": ("/parallel/", "row_waiters"), "write_lock": ("/", "write_lock_waiters")})
def history_counts_waiters_deadlocks_and_conflicts(c, path, gauge):
    c.ok(TABLE)
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(holding(c, 1, path=path)):
        waiter = pool.submit(take_turn, c, 1, path=path)
        c.wait(lambda: 1 in history(c, gauge), 20, "a sample with the waiter")
    waiter.result()
    cause_a_deadlock(c)
    c.wait(lambda: sum(history(c, "conflicts")) == 1, 20, "a sample with the conflict")
    assert sum(history(c, "deadlocks")) >= 1 and sum(history(c, "waits")) >= 1


def cancel_the_holder(b, holder, waiters):
    b.press("Cancel the holder")
    b.call("/alert/accept")
    for waiter in waiters:
        waiter.result()
    with raises(grizzlydb.TransactionLost, "cancelled"):
        holder.commit()
    b.wait_for("No request waits", "#waits")


def show_a_chain(c, b):
    with concurrent.futures.ThreadPoolExecutor(30) as pool, contextlib.closing(holding(c, 1)) as holder:
        holder.execute(LONG_READ)
        waiters = [pool.submit(take_turn, c, 2, 1)]
        await_waiters(c, 1)
        waiters += [pool.submit(take_turn, c, 2) for _ in range(20)]
        shown = b.wait_for("blocks 21 requests", "#waits")
        assert MARKUP in shown and "idle in transaction" in shown and "blocks others" in shown, shown
        assert "· from 127." in shown
        assert b.run("return [...document.querySelectorAll('[data-label=Requests]')].map(e => e.innerText)") == [
            "1", "20"]
        assert b.run(LINES) == 3
        b.type(".held button", ENTER)
        waiters.append(pool.submit(take_turn, c, 1))
        b.wait_for("blocks 22 requests", "#waits")
        assert b.run(LINES) == 10 and b.run("return document.activeElement.innerText") == "Show less"
        check_page(c, b)
        cancel_the_holder(b, holder, waiters)


def show_the_write_lock(c, b):
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(holding(c, 1)) as holder:
        holder.execute("CREATE TABLE migrated(n)")
        waiters = [pool.submit(take_turn, c, 2, path=path) for path in ("/parallel/", "/")]
        assert "CREATE TABLE migrated" in b.wait_for("blocks 2 requests", "#waits")
        cancel_the_holder(b, holder, waiters)


def arrange_cycles_and_long_chains(_, b):
    edges = [("a", "b"), ("b", "a"), ("c", "b"), ("d", "ended"), ("d", "ended"), ("0", None), ("free", None)]
    edges += [(str(n + 1), str(n)) for n in range(5000)]
    assert b.run("""return import('/console/holders.js').then(({holdersOf}) =>
        holdersOf(arguments[0]).map(({holder, waiters}) => [holder.id, waiters.length]))""",
                 [{"id": waiter, "blocked_by": blocker, "sql": LOCK} for waiter, blocker in edges]) == [
        ["0", 5000], ["a", 2], ["ended", 1]]


def chart_a_deadlock(c, b):
    cause_a_deadlock(c)
    b.press("Load")
    for name in "waits", "deadlocks", "conflicts":
        c.wait(lambda: b.run("return new RegExp(arguments[0]).test(document.body.innerText)",
                             name + r" last [\d.]+, peak [0.]*[1-9]"), 20, "the chart of " + name)
    assert "NaN" not in b.wait_for("Waiting requests")


@scenario(timeout_s=300, replicas=0, settings=SETTINGS, long=True)
def waits_are_shown_in_chromium(c):
    c.ok(TABLE)
    with start_browser(c) as b:
        b.sign_in("127.0.0.1:%d" % c.port, c.token)
        b.press("Activity")
        for step in show_a_chain, show_the_write_lock, arrange_cycles_and_long_chains, chart_a_deadlock:
            step(c, b)
        assert (errors := [e for e in b.errors() if e["source"] != "network"]) == [], errors
