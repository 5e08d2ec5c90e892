"""Damaged files: no wrong row is returned, and a page is repaired in place from any node that has it."""
import concurrent.futures
import glob
import os
import shutil
import signal
import sqlite3
import urllib.request

from support.cluster import ByHand
from support.damage import PAGE, flip_bit, records, zero_page
from support.harness import scenario
from support.metrics import metrics

NODES = ("node1", "node2", "node3")
ROWS = 2000


def text_of(row):
    return "account %d has 100" % row


def place(c, node, *names):
    return os.path.join(c.data_dir, node, *names)


def start(ctx, in_log=False, **store):
    """A cluster with a table of accounts, in main.db or still in the log. The master is node1."""
    c = ctx.cluster(replicas=2, settings={"store": store if in_log else dict(store, checkpoint_bytes=65536)}).start()
    make_master(c, "node1")
    c.lsn = c.ok("CREATE TABLE a(id INTEGER PRIMARY KEY, t, note); "
                 "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
                 "INSERT INTO a SELECT i, 'account ' || i || ' has 100', hex(zeroblob(40)) FROM n" % ROWS)["lsn"]
    c.wait_converged()
    if not in_log:
        c.wait(lambda: all(c.node_status(n)["checkpoint_lsn"] >= c.lsn for n in NODES), 20, "checkpoints")
    return c


def make_master(c, node):
    c.wait(lambda: c.master() == node or c.command("switchover", "--to", node).returncode == 0, 20,
           "%s to be master" % node)
    c.wait_all_up()


def offset_in_base(c, node, row):
    """Of the digit 1 in the row's amount. A split may leave stale copies of a row, but only on the first pages."""
    with open(place(c, node, "main.db"), "rb") as f:
        return f.read().rindex(text_of(row).encode()) + len(text_of(row)) - 3


def flip_in_base(c, node, row):
    """Turns the row's 100 into 900. Returns the page."""
    at = offset_in_base(c, node, row)
    flip_bit(place(c, node, "main.db"), at)
    return at // PAGE + 1


def flip_in_log(c, node, row):
    text = text_of(row).encode()
    path, at, data = next(r[1:] for r in records(place(c, node)) if text in r[3])
    flip_bit(path, at + data.rindex(text) + len(text) - 3)


def read(c, node, row):
    return c.query("SELECT t FROM a WHERE id = ?", [row], node=node, consistency="stale")


def count(c, node, name):
    return sum(metrics(c, node)["grizzly_pages_%s_total" % name].values())


def scrub(c, exit_code=0):
    done = c.command("scrub")
    assert done.returncode == exit_code, "scrub: exit %d: %s%s" % (done.returncode, done.stdout, done.stderr)
    return done.stdout + done.stderr


def check_repaired_in_place(c, pids):
    """Every node has the right rows and intact files, and none was restarted or rebuilt."""
    c.wait_converged()
    for node in NODES:
        answer = c.query("SELECT t FROM a ORDER BY id", node=node, consistency="stale")
        assert answer.rows == [[text_of(row + 1)] for row in range(ROWS)], node
    scrub(c)
    c.check_integrity()
    c.wait_all_up()
    assert c.pids() == pids, "a node was restarted"
    assert not glob.glob(os.path.join(c.data_dir, "*.damaged"))


def restart(c):
    """Starts a stopped cluster. Returns the pids of the nodes' first processes."""
    c.start_supervisor()
    pids = c.wait(lambda: len(c.pids()) == len(NODES) and c.pids(), 20, "the nodes to start")
    c.wait_all_up()
    c.wait_converged()
    return pids


def flip_one(c, node):
    flip_in_base(c, node, 700)


def zero_one(c, node):
    zero_page(place(c, node, "main.db"), offset_in_base(c, node, 700) // PAGE + 1)


def cut_short(c, node):
    os.truncate(place(c, node, "main.db"), 2 * PAGE + 100)


def flip_without_sums(c, node):
    os.unlink(place(c, node, "main.sums"))
    flip_one(c, node)


@scenario(start=False, cases={"bit": (flip_one,), "zeros": (zero_one,), "cut": (cut_short,),
                              "bit_and_no_sums": (flip_without_sums,)})
def base_file_damaged_while_stopped(ctx, damage):
    c = start(ctx)
    c.stop()
    damage(c, "node1")
    pids = restart(c)
    make_master(c, "node1")
    assert c.query("SELECT t FROM a WHERE id = 700").value == text_of(700)
    c.ok("UPDATE a SET note = 'x' WHERE id = 701")
    c.ok("UPDATE a SET note = 'y' WHERE id = 1")
    check_repaired_in_place(c, pids)
    assert count(c, "node1", "repaired") >= 1


@scenario(start=False, cases={"bit": (flip_one,), "zeros": (zero_one,), "cut": (cut_short,)}, quick=["bit"])
def base_file_damaged_while_running(ctx, damage):
    """A stale read meets the damage on a replica, a write on the master."""
    c = start(ctx)
    pids = c.pids()
    damage(c, "node2")
    assert read(c, "node2", 700).value == text_of(700)
    assert count(c, "node2", "repaired") >= 1
    make_master(c, "node3")  # its writer has no page in its cache
    damage(c, "node3")
    c.ok("UPDATE a SET note = 'x' WHERE id BETWEEN 699 AND 701")
    assert count(c, "node3", "repaired") >= 1
    check_repaired_in_place(c, pids)


@scenario(start=False)
def a_write_does_not_spread_damage_of_the_masters_log(ctx):
    c = start(ctx, in_log=True)
    make_master(c, "node2")  # its writer has no page in its cache
    pids = c.pids()
    flip_in_log(c, "node2", 900)
    c.ok("UPDATE a SET note = 'x' WHERE id BETWEEN 899 AND 901")
    check_repaired_in_place(c, pids)
    assert count(c, "node2", "repaired") >= 1


@scenario(start=False, cases={"base_file": (flip_in_base, False), "last_record": (flip_in_log, False),
                              "earlier_record": (flip_in_log, True)})
def all_nodes_damaged_in_different_pages(ctx, flip, write_more):
    c = start(ctx, in_log=flip is flip_in_log)
    for _ in range(3 * write_more):
        c.ok("UPDATE a SET note = note || 'x' WHERE id = 1")
    c.wait_converged()
    c.stop()
    for node, row in zip(NODES, (500, 1000, 1500)):
        flip(c, node, row)
    pids = restart(c)
    c.ok("UPDATE a SET note = 'x' WHERE id IN (500, 1000, 1500)")
    check_repaired_in_place(c, pids)


@scenario(start=False)
def a_page_that_no_node_has_fails_only_its_requests(ctx):
    c = start(ctx)
    make_master(c, "node3")  # its writer has no page in its cache
    (page,) = {flip_in_base(c, node, 700) for node in NODES}
    for answer in (read(c, "node2", 700), c.query("SELECT t FROM a WHERE id = 700"),
                   c.query("UPDATE a SET note = 'x' WHERE id = 700")):
        assert answer.http == 500 and "page %d " % page in answer.text and "damaged" in answer.text, answer.text
    assert c.query("SELECT t FROM a WHERE id = 1500").value == text_of(1500)
    c.ok("UPDATE a SET note = 'x' WHERE id = 1500")
    assert "page %d " % page in scrub(c, 1)
    c.wait(lambda: "page %d of node3/main.db is damaged" % page in c.node("node3")["reason"], 10, "status to say so")
    c.ok("UPDATE a SET note = 'y' WHERE id = 1500")

    pids = c.pids()
    with open(place(c, "node3", "main.db"), "rb") as f:  # one good copy is enough for all
        at = f.read().index(b"account 700 has 900") + len("account 700 has ")
    flip_bit(place(c, "node3", "main.db"), at)
    c.wait(lambda: all(read(c, node, 700).ok for node in NODES), 20, "the page to be repaired")
    check_repaired_in_place(c, pids)


@scenario(start=False, cases={"all_up": (False,), "one_paused": (True,)})
def reads_of_many_lost_pages_leave_threads_for_other_requests(ctx, pauses):
    """If each read waited 1.5 s for a copy, they would outlast the clients' patience, and the write's."""
    c = start(ctx)
    c.ok("CREATE TABLE other(v)")
    make_master(c, "node2")
    rows = range(200, ROWS, 45)
    paused = [c.supervisor.pid, c.pid("node3")] if pauses else []  # The supervisor would kill the node after 3 s.
    for pid in paused:
        c.freeze_pid(pid)
    for node in NODES:
        for row in rows:
            flip_in_base(c, node, row)
    with concurrent.futures.ThreadPoolExecutor(len(rows)) as pool:
        reads = [pool.submit(read, c, "node2", row) for row in rows]
        concurrent.futures.wait(reads, return_when=concurrent.futures.FIRST_COMPLETED)
        lsn = c.ok("INSERT INTO other VALUES (randomblob(100000))")["lsn"]
        assert all("damaged" in r.result().text for r in reads)
    c.wait(lambda: c.node_status("node2")["checkpoint_lsn"] >= lsn, 20, "a checkpoint")
    for pid in reversed(paused):
        c.thaw(pid)


@scenario(start=False, cases={"first": (0,), "second": (1,)})
def a_damaged_slot_does_not_take_a_promise_back(ctx, slot):
    c = start(ctx)
    make_master(c, "node2")
    term = c.status()["term"]
    c.wait(lambda: c.node_status("node3")["term"] == term, 20, "the promise")
    c.stop()
    flip_bit(place(c, "node3", "term"), slot * PAGE + 24)
    with ByHand(c, "grizzly-replica", "node3"):
        assert c.node_status("node3")["term"] >= term


def backup_by_command(c, path):
    done = c.command("backup", "--node", "node2", "--to", path)
    assert done.returncode == 0, done.stderr


def backup_over_http(c, path):
    request = urllib.request.Request("http://%s:%d/backup" % (c.address, c.node_port("node2")),
                                     headers={"Authorization": "Bearer " + c.token})
    with urllib.request.urlopen(request, timeout=30) as response, open(path, "wb") as f:
        f.write(response.read())


@scenario(start=False, cases={"command": (backup_by_command,), "http": (backup_over_http,)})
def a_backup_of_a_damaged_node_is_intact(ctx, backup):
    c = start(ctx)
    pids, path = c.pids(), os.path.join(ctx.directory, "copy.db")
    flip_one(c, "node2")
    backup(c, path)
    db = sqlite3.connect(path)
    assert db.execute("SELECT t FROM a ORDER BY id").fetchall() == [(text_of(row + 1),) for row in range(ROWS)]
    db.close()
    assert count(c, "node2", "repaired") == 1
    check_repaired_in_place(c, pids)


@scenario(start=False, cases={"base_file": (flip_in_base, "node3/main.db"), "log": (flip_in_log, "node3/wal")})
def scrub_repairs_and_reports(ctx, flip, file):
    c = start(ctx, in_log=flip is flip_in_log)
    pids = c.pids()
    flip(c, "node3", 700)
    output = scrub(c)
    assert all(node in output for node in NODES), output
    assert [(count(c, n, "damaged"), count(c, n, "repaired")) for n in NODES] == [(0, 0), (0, 0), (1, 1)]
    c.wait(lambda: file in c.node("node3")["reason"], 10, "status to name the file")
    c.wait(lambda: file in c.command("events").stdout, 10, "an event that names the file")
    check_repaired_in_place(c, pids)


@scenario(start=False)
def background_scrub_repairs_a_page_that_is_never_read(ctx):
    c = start(ctx, scrub_interval_ms=1000)
    pids = c.pids()
    flip_one(c, "node3")
    c.wait(lambda: count(c, "node3", "repaired") == 1, 20, "the scrub to repair the page")
    offset_in_base(c, "node3", 700)  # fails unless the file has the row again

    ages = []

    def age_fell():
        ages.append(sum(metrics(c, "node3")["grizzly_scrub_age_seconds"].values()))
        return ages[-1] < max(ages)
    c.wait(age_fell, 20, "a scrub to end")
    check_repaired_in_place(c, pids)


@scenario(replicas=0, settings={"store": {"scrub_interval_ms": 90000, "checkpoint_bytes": 65536}})
def background_scrub_speeds_up_when_the_database_grows(c):
    """The empty database needed one step in the whole interval."""
    lsn = c.ok("CREATE TABLE a(v); INSERT INTO a SELECT zeroblob(4000) FROM generate_series(1, 10000)")["lsn"]
    c.wait(lambda: c.node_status("node1")["checkpoint_lsn"] >= lsn, 20, "a checkpoint")
    for page in range(200, 10000, 256):  # one for each step, because some may have run
        flip_bit(place(c, "node1", "main.db"), page * PAGE + 2000)
    c.wait(lambda: count(c, "node1", "damaged") > 0, 20, "the scrub to find a page")


@scenario(start=False)
def an_old_record_that_no_node_has_is_trimmed(ctx):
    c = start(ctx, segment_size_bytes=1 << 20)
    for _ in range(2):
        c.ok("CREATE TABLE IF NOT EXISTS b(v); INSERT INTO b VALUES (randomblob(900000))")
    c.wait_converged()
    for node in NODES:
        flip_in_log(c, node, 700)
    c.wait(lambda: c.command("scrub").returncode == 0, 20, "the damaged segments to be trimmed")
    for node in NODES:
        assert c.node_status(node)["first_lsn"] > c.lsn
        assert read(c, node, 700).value == text_of(700)


@scenario(start=False)
def files_that_cannot_be_opened_stay_until_another_node_helps(ctx):
    c = start(ctx, in_log=True)
    c.ok("CREATE TABLE later(v)")
    c.wait_converged()
    c.stop()
    flip_in_log(c, "node3", 700)
    with ByHand(c, "grizzly-replica", "node3"):
        assert c.node_status("node3")["state"] == "diverged"
    c.start()
    assert read(c, "node3", 700).value == text_of(700)
    assert not os.path.exists(place(c, "node3.damaged")) and not os.path.exists(place(c, "node3.blank"))


@scenario(start=False, cases={"zeros": (8192,), "cut": (50,)}, quick=["zeros"])
def a_node_whose_store_meta_looks_unwritten_is_rebuilt(ctx, size):
    c = start(ctx)
    c.stop()
    os.truncate(place(c, "node3", "store.meta"), size % PAGE)
    os.truncate(place(c, "node3", "store.meta"), size)
    restart(c)
    assert read(c, "node3", 700).value == text_of(700)
    assert os.path.exists(place(c, "node3.damaged", "main.db"))


@scenario(start=False)
def files_that_cannot_be_opened_supply_their_pages(ctx):
    c = start(ctx)
    c.stop()
    flip_one(c, "node1")
    flip_one(c, "node2")
    os.unlink(place(c, "node3", "store.meta"))
    restart(c)
    for node in NODES:
        c.wait(lambda: read(c, node, 700).ok, 20, "the page to be repaired")
        assert read(c, node, 700).value == text_of(700)


@scenario(start=False, cases={"with_sums": (False,), "without_sums": (True,)})
def a_first_page_that_no_node_has_any_more(ctx, lose_sums):
    """SQLite opens no connection without that page."""
    c = start(ctx)
    c.stop()
    saved = os.path.join(ctx.directory, "node3")
    shutil.copytree(place(c, "node3"), saved)
    restart(c)
    lsn = c.ok("CREATE TABLE b AS SELECT randomblob(200000)")["lsn"]
    c.wait(lambda: all(c.node_status(n)["checkpoint_lsn"] >= lsn for n in NODES), 20, "checkpoints")
    c.stop()
    shutil.rmtree(place(c, "node3"))
    shutil.move(saved, place(c, "node3"))
    zero_page(place(c, "node3", "main.db"), 1)
    if lose_sums:
        os.unlink(place(c, "node3", "main.sums"))
    restart(c)
    assert read(c, "node3", 700).value == text_of(700)
    scrub(c)


@scenario(start=False)
def a_damaged_record_that_only_the_master_has_costs_the_replicas_nothing(ctx):
    c = start(ctx)
    pids = c.pids()
    c.kill("supervisor")
    for node in NODES[1:]:
        os.kill(pids[node], signal.SIGKILL)
    c.query("INSERT INTO a VALUES (9999, 'account 9999 has 100', '')", timeout_ms=500).must_fail(503, "NO_QUORUM")
    flip_in_log(c, "node1", 9999)
    c.start_supervisor()
    c.wait(lambda: c.query("UPDATE a SET note = 'x' WHERE id = 1", timeout_ms=500).ok, 10, "a write")
    c.wait_all_up()
    c.wait_converged()
    for node in NODES:
        assert c.query("SELECT t FROM a WHERE id = 9999 AND t LIKE '%900'", node=node, consistency="stale").rows == []
    for node in NODES[1:]:
        with open(place(c, "log", node + ".log")) as f:
            assert "snapshot" not in f.read()
