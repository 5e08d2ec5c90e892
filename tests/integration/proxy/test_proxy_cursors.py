"""A cursor sends its baton first, so a client of the proxy can send its next request before the cursor has ended."""
import contextlib
import http.client
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from support.cluster import rss_kb
from support.harness import scenario
from support.hrana import fails, open_stream, statement
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master, open_transactions
from support.npm import client_environment, provide_clients

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)"
ADD = "UPDATE t SET n = n + 1 WHERE id = 1"
ROWS = 200  # of 100 kB: more than the sockets between the proxy and the client hold
PATIENT = {"query": {"turn_ms": 600000}}


class OpenCursor:
    """Runs the statements and a long read on the stream s, and reads only the baton."""

    def __init__(self, s, *sqls, rows=ROWS):
        read = "SELECT value, printf('%%100000d', value) FROM generate_series(1, %d)" % rows
        body = {"baton": s.baton, "batch": {"steps": [{"stmt": statement(sql)} for sql in (*sqls, read)]}}
        connection = s.client.open_connection()
        connection.request("POST", "/v3/cursor", json.dumps(body),
                           {"Authorization": "Bearer " + s.client.token, "Connection": "close"})
        self.response, self.rows = connection.getresponse(), rows
        s.baton = json.loads(self.response.readline())["baton"]

    def check_rest(self):
        lines = [json.loads(line) for line in self.response.read().splitlines()]
        assert lines[-1]["type"] == "replication_index", lines[-1]
        assert [int(line["row"][0]["value"]) for line in lines if "row" in line] == list(range(1, self.rows + 1))


@contextlib.contextmanager
def proxied_stream(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        yield proxy, open_stream(proxy, prefix="/v3")


def stored(c):
    return c.query("SELECT n FROM t").value


@scenario(settings=PATIENT, long=["that_has_only_read", "that_the_cursor_begins"], cases={
    "that_has_written": (["BEGIN", ADD], []), "that_has_only_read": (["BEGIN"], []),
    "that_the_cursor_begins": ([], ["BEGIN", ADD])})
def an_open_cursor_does_not_cost_the_replay_of_a_transaction(c, before, in_cursor):
    with proxied_stream(c) as (proxy, s):
        cursor = OpenCursor(s.run(*before), *in_cursor)
        s.run(ADD)
        kill_master(c)
        s.run(ADD, "COMMIT")
        cursor.check_rest()
        assert stored(c) == 2 + (before + in_cursor).count(ADD) and proxy.count("journals") == 0


@scenario(settings=PATIENT)
def a_commit_beside_an_open_cursor_is_applied_once(c):
    with proxied_stream(c) as (proxy, s):
        cursor = OpenCursor(s.run("BEGIN", ADD))
        baton = s.baton
        s.run("COMMIT")
        cursor.check_rest()
        kill_master(c)
        s.baton = baton
        with fails("STREAM_NOT_FOUND", outcome="unknown"):
            s.run("COMMIT")
        assert stored(c) == 1 and proxy.count("replays_total") == 0 and not open_transactions(c)


@scenario(settings=PATIENT, long=True)
def the_baton_of_an_open_cursor_outlives_its_master(c):
    with proxied_stream(c) as (proxy, s):
        cursor = OpenCursor(s.run("BEGIN", ADD))
        kill_master(c)
        s.run(ADD, "COMMIT")
        cursor.check_rest()
        assert stored(c) == 2 and proxy.count("journals") == 0


@scenario(settings=PATIENT, long=True)
def a_cursor_can_be_abandoned_after_a_failover(c):
    with proxied_stream(c) as (proxy, s):
        cursor = OpenCursor(s.run("BEGIN", ADD), rows=3 * ROWS)
        kill_master(c)
        assert len(cursor.response.read(40 << 20)) == 40 << 20 and proxy.count("replays_total") == 1
        cursor.response.close()
        s.run(ADD, "COMMIT")
        assert stored(c) == 2 and proxy.count("journals") == 0


@scenario(replicas=0, settings=PATIENT)
def an_abandoned_cursor_leaves_no_journal_behind(c):
    with proxied_stream(c) as (proxy, s):
        for before, after in ([], [ADD, "COMMIT"]), ([ADD], ["COMMIT"]), (["ROLLBACK"], []):
            cursor = OpenCursor(s.run("BEGIN", ADD))
            s.run(*before)
            cursor.response.close()
            s.run(*after)
            assert proxy.count("journals") == 0
        assert stored(c) == 4


@scenario(settings=PATIENT, cases={"pipeline": (False,), "cursor": (True,)}, long=["cursor"])
def a_rollback_is_final_with_the_baton_from_before_a(c, is_cursor):
    with proxied_stream(c) as (proxy, s):
        earlier = open_stream(proxy, prefix="/v3")
        earlier.baton = s.run("BEGIN", ADD).baton
        if is_cursor:
            with OpenCursor(s).response:
                earlier.run("ROLLBACK")
        else:
            s.run(ADD)
            earlier.run("ROLLBACK")
        kill_master(c)
        with fails("STREAM_EXPIRED"):
            s.run("COMMIT")
        assert stored(c) == 0 and proxy.count("replays_total") == 0


@scenario(settings=PATIENT, timeout_s=180, long=True, full_only="sends 450 MB")
def unread_cursors_take_bounded_memory(c):
    """Four cursors fit. The others end their transactions' protection, and are not repeated after a failover."""
    with proxied_stream(c) as (proxy, s):
        cursors = []
        for _ in range(7):
            cursors.append(OpenCursor(s.run("BEGIN", ADD), rows=650))
            s.run("COMMIT")
        assert proxy.count("unprotected_transactions_total") == 3
        if not c.ctx.sanitizer:
            assert rss_kb(proxy.process.pid) < 350 << 10
        cursors.pop().check_rest()
        kill_master(c)
        cursors[0].check_rest()
        with contextlib.suppress(http.client.IncompleteRead):
            assert json.loads(cursors[-1].response.read().splitlines()[-1])["type"] == "error"
        for cursor in cursors:
            cursor.response.close()
        assert stored(c) == 7 and (proxy.count("journals"), proxy.count("replays_total")) == (0, 0)


@scenario(replicas=0, settings=PATIENT, long=True)
def an_endless_cursor_is_read_ahead_only_up_to_a_limit(c):
    with proxied_stream(c) as (proxy, s), ThreadPoolExecutor(1) as pool:
        with OpenCursor(s.run("BEGIN"), rows=10 ** 9).response:
            rollback = pool.submit(s.run, "ROLLBACK")
            proxy.wait(lambda: proxy.count("unprotected_transactions_total") == 1, 30, "the limit")
            if not c.ctx.sanitizer:
                assert rss_kb(proxy.process.pid) < 110 << 10
        rollback.result()
        assert proxy.count("journals") == 0 and not open_transactions(c)


@scenario(settings=PATIENT, timeout_s=120, long=True)
def libsql_writes_while_it_iterates(c):
    provide_clients(c.ctx)
    with proxied_stream(c) as (proxy, s), subprocess.Popen(
            ["node", "libsql_iterate.mjs"], cwd=os.path.join(c.ctx.directory, "clients"), text=True,
            env=dict(client_environment(c), GRIZZLY_URL=proxy.url), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT) as process:
        for _ in "before COMMIT", "after COMMIT":
            line = process.stdout.readline()
            assert line == "kill\n", line + process.stdout.read()
            kill_master(c)
            print(file=process.stdin, flush=True)
        assert (process.stdout.read(), process.wait()) == ("", 0)
        s.run(ADD)
        assert stored(c) == 7 and (proxy.count("journals"), proxy.count("replays_total")) == (0, 1)
