"""A client of grizzly-proxy sees no failover, or else an error that tells the truth."""
import concurrent.futures
import json
import threading

from support import certs
from support.claims import PATIENT
from support.driver import url_of
from support.group import Group
from support.harness import scenario
from support.hrana import CLOSE, execute, fails, open_stream, rows_of, statement
from support.local_proxy import LocalProxy
from support.lock_replays import cancel_all, kill_master, open_transactions
from support.proxy import Proxy, Request
from support.releases import last_release

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0)"
ADD = "UPDATE t SET n = n + 1 WHERE id = %d RETURNING n"
LOCK = "SELECT n FROM t WHERE id = %d FOR UPDATE"
PROBE = {"stmt": {"sql": "SELECT 1"}, "condition": {"type": "is_autocommit"}}  # as Turso's drivers send it


def stream(proxy, prefix="/parallel/v3"):
    return open_stream(proxy, prefix=prefix)


def values(c):
    return [n for n, in c.query("SELECT n FROM t ORDER BY id").rows]


def stored(sql_id, *args):
    return {"type": "execute", "stmt": {"sql_id": sql_id, "args": statement("", *args)["args"]}}


def store(sql_id, sql):
    return {"type": "store_sql", "sql_id": sql_id, "sql": sql}


def all_ok(results):
    assert [result["type"] for result in results] == ["ok"] * len(results), results
    return results


def tracked(s, sql):
    """Runs the statement as a cursor with a test for autocommit mode. Returns its lines, and that mode."""
    lines = [json.loads(line) for line in s.post("/cursor", batch={"steps": [{"stmt": statement(sql)}, PROBE]})
             .body.splitlines()]
    s.baton = lines[0]["baton"]
    assert lines[-1]["type"] == "replication_index" and not any("error" in line for line in lines), lines
    return lines[1:-1], any(line.get("step") == 1 for line in lines)


def await_replays(proxy, count, kind="replays_total"):
    proxy.wait(lambda: proxy.count(kind) == count, 20, "%d %s" % (count, kind))


@scenario(quick=True, tsan=True)
def a_transaction_survives_a_kill_after_each_statement(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        s = stream(proxy, "/v2").run("BEGIN")
        drawn = s.rows("INSERT INTO t(n) VALUES (random() || strftime('%f')) RETURNING id, n")
        kill_master(c)
        assert s.value(ADD % 1) == 1
        with fails("SQLITE_CONSTRAINT"):
            s.run("INSERT INTO t VALUES (1, 0)")
        kill_master(c)
        result = s.ask(execute("SELECT 1e999, x'00ff'"))["result"]
        assert rows_of(result) == [(float("inf"), b"\0\xff")] and "replay" not in result
        s.run("COMMIT")
        assert c.query("SELECT id, n FROM t WHERE n != 0").rows == [[1, 1], list(drawn[0])]
        assert (proxy.count("replays_total"), proxy.count("lost_transactions_total")) == (2, 0)
        assert proxy.count("journals") == proxy.count("journal_bytes") == 0


@scenario()
def each_drivers_kind_of_transaction_survives(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        client, turso, rust, script, reader, idle = (stream(proxy, prefix) for prefix in (
            "/parallel/v2", "/parallel/v3", "/parallel//v3", "/v3", "/v3", "/v2"))
        all_ok(client.pipeline(store(1, "SAVEPOINT a"), store(2, "RELEASE a"), store(3, ADD % 1),
                               execute("BEGIN IMMEDIATE"), stored(1), stored(3), stored(2)))
        for sql in "BEGIN", ADD % 2:
            assert not tracked(turso, sql)[1]
        rust.run("BEGIN", ADD % 3)
        reader.run("BEGIN READONLY", "SELECT count(*) FROM t")
        all_ok(idle.pipeline(execute("PRAGMA foreign_keys = OFF"), store(7, "PRAGMA foreign_keys")))
        kill_master(c)
        all_ok(client.pipeline(stored(1), stored(3), stored(2)))
        all_ok(client.pipeline(execute("COMMIT"), CLOSE))
        assert tracked(turso, "COMMIT")[1]
        rust.ask({"type": "describe", "sql": "COMMIT"})
        rust.run("COMMIT")
        reader.run("COMMIT")
        assert rows_of(idle.ask(stored(7))["result"]) == [(0,)]
        script.ask({"type": "sequence", "sql": "SAVEPOINT outer; SELECT 1"})
        script.run(ADD % 4)
        kill_master(c)
        script.run("RELEASE outer")
        assert values(c) == [2, 1, 1, 1] and proxy.count("lost_transactions_total") == 0


@scenario(cases={"default": ("/v3", LOCK % 1), "parallel": ("/parallel/v3", LOCK % 1),
                 "read_committed": ("/read-committed/v3", "UPDATE t SET n = 0 WHERE id = 1")})
def a_script_that_has_locked_rows_is_not_replayed(c, prefix, sql):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        holder = stream(proxy, prefix).run("BEGIN")
        holder.ask({"type": "sequence", "sql": "SELECT 1;" + sql})
        pid = c.freeze_pid(proxy.process.pid)
        kill_master(c)
        stream(c, prefix).run("BEGIN", LOCK % 1, "COMMIT")
        c.thaw(pid)
        with fails("STREAM_EXPIRED"):
            holder.run(ADD % 1)
        holder.run("ROLLBACK", "BEGIN", ADD % 2)
        kill_master(c)
        holder.run("COMMIT")
        assert values(c) == [0, 1, 0, 0]


@scenario()
def stored_sql_survives_a_request_that_succeeds_on_a_lost_stream(c):
    c.ok(TABLE)
    relay = Proxy((c.address, c.port))

    def commit_and_kill(request):
        request.forward()
        kill_master(c)

    with LocalProxy(c, urls=[relay.url]) as proxy:
        s = stream(proxy)
        s.ask(store(1, ADD % 1))
        relay.intercept(b"id = 2", commit_and_kill)
        assert tracked(s, ADD % 2)[1]
        s.ask(stored(1))
        for end in "COMMIT", "ROLLBACK":
            s.run("BEGIN").ask(stored(1))
            relay.intercept(end.encode(), commit_and_kill)
            s.run(end).ask(stored(1))
        assert values(c) == [4, 1, 0, 0]


@scenario(replicas=0)
def short_responses_that_break_off_are_repeated_for_the_whole_retry_time(c):
    c.ok(TABLE)
    broken = []

    def break_off(request):
        if b"UPDATE" not in request.body or len(broken) == 5:
            return request.forward()
        broken.append(request)
        return request.forward().replace(b"Content-Length: ", b"Content-Length: 1")

    class Closing(Proxy):
        def serve(self, near):
            near.settimeout(0.05)  # This ends the connection after the incomplete response.
            super().serve(near)

    with LocalProxy(c, urls=[Closing((c.address, c.port), break_off).url]) as proxy:
        assert stream(proxy).value(ADD % 1) == 1 and len(broken) == 5


@scenario(replicas=0)
def a_cursor_that_commits_gets_the_lines_that_a_node_sends(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        def lines_at(place):
            c.ok("DELETE FROM t WHERE id > 4; UPDATE t SET n = 0")
            s = open_stream(place, prefix="/parallel/v3")
            return (s.cursor("BEGIN", "INSERT INTO t VALUES (5, 1e999), (6, 'a\"]\n') RETURNING *", "SELECT nothing",
                             "INSERT INTO t VALUES (1, 0)", "SELECT x'00', NULL", "COMMIT"), s.baton,
                    tracked(s, ADD % 1), s.cursor(ADD % 1, "SELECT * FROM t"))
        assert lines_at(proxy) == lines_at(c)
        assert c.query("SELECT count(*) FROM _grizzly_keys").value == 2


@scenario()
def a_changed_result_loses_the_whole_transaction(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        reader = stream(proxy).run("BEGIN READONLY", "SELECT n FROM t WHERE id = 1")
        streams = [stream(proxy).run("BEGIN", ADD % key) for key in (2, 3)]
        pid = c.freeze_pid(proxy.process.pid)
        kill_master(c)
        c.ok("UPDATE t SET n = 1 WHERE id < 4")
        c.thaw(pid)
        for sql in ADD % 4, ADD % 4, "COMMIT":
            with fails("STREAM_EXPIRED"):
                streams[0].run(sql)
        result, = streams[1].pipeline(execute("COMMIT"))
        assert result["error"]["code"] == "STREAM_EXPIRED" and "outcome" not in result["error"], result
        reader.run("COMMIT")
        streams[0].run("ROLLBACK", "BEGIN", ADD % 4, "COMMIT")
        assert values(c) == [1, 1, 1, 1] and proxy.count("lost_transactions_total") == 2
        proxy.wait(lambda: not open_transactions(c), 20, "the failed replays to be closed")


@scenario(replicas=0, settings={"query": {"stream_idle_ms": 200}})
def a_transaction_that_has_expired_is_not_replayed(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        s = stream(proxy)
        all_ok(s.pipeline(execute("BEGIN"), execute(ADD % 1)))
        c.wait(lambda: not open_transactions(c), 20, "the transaction to expire")
        with fails("STREAM_EXPIRED", "idle for too long"):
            s.run("COMMIT")
        assert values(c)[0] == 0 and proxy.count("replays_total") == 0


@scenario(settings={"query": PATIENT})
def a_transaction_that_was_told_of_its_cancel_is_not_replayed(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        s = stream(proxy)
        all_ok(s.pipeline(execute("BEGIN"), execute(ADD % 1)))
        cancel_all(c)
        with fails("CANCELLED"):
            s.run(ADD % 2)
        kill_master(c)
        with fails("STREAM_EXPIRED"):
            s.run("COMMIT")
        assert values(c) == [0] * 4 and proxy.count("replays_total") == 0


@scenario(settings={"query": PATIENT})
def locks_are_taken_again_while_their_client_works(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        first = stream(proxy).run("BEGIN", LOCK % 1)
        second = stream(proxy).run("BEGIN")
        with fails("SQLITE_BUSY", "NOWAIT"):
            second.run(LOCK % 1 + " NOWAIT")
        assert second.value("SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED") == 2
        kill_master(c)
        await_replays(proxy, 2)
        for key in 1, 2:
            with fails("SQLITE_BUSY", "NOWAIT"):
                open_stream(c, prefix="/parallel/v3").run("BEGIN", LOCK % key + " NOWAIT")
        first.run(ADD % 1, "COMMIT")
        second.run(ADD % 2, "COMMIT")
        assert values(c) == [1, 1, 0, 0]


@scenario(settings={"query": PATIENT})
def a_proxy_that_stops_ends_the_replays_that_no_client_can_reach(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        stream(proxy).run("BEGIN", LOCK % 1)
        kill_master(c)
        await_replays(proxy, 1)
        assert open_transactions(c)
    c.wait(lambda: not open_transactions(c), 20, "the lock to end")


@scenario()
def a_lock_that_another_client_has_had_is_not_taken_again(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        s = stream(proxy).run("BEGIN", LOCK % 1)
        pid = c.freeze_pid(proxy.process.pid)
        kill_master(c)
        c.ok(LOCK % 1)
        c.thaw(pid)
        result, = s.pipeline(execute("COMMIT"))
        assert (result["error"]["code"], result["error"]["reason"]) == ("STREAM_EXPIRED", "lock_lost"), result


@scenario(settings={"query": PATIENT})
def a_switchover_replays_only_the_transactions_of_the_old_master(c):
    c.ok(TABLE)
    with LocalProxy(c, urls=[url_of(c, node) for node in (c.master(), *c.replicas())]) as proxy:
        s = stream(proxy).run("BEGIN", ADD % 1)
        assert c.command("switchover").returncode == 0
        late = stream(proxy).run("BEGIN", ADD % 2)
        s.run(ADD % 1, "COMMIT")
        late.run("COMMIT")
        assert values(c) == [2, 1, 0, 0] and proxy.count("replays_total") == 1
        assert proxy.client().request("GET", "/ready").json["url"] == url_of(c, c.master())


@scenario(start=False)
def a_silent_master_is_left_for_its_successor(ctx):
    c = certs.serve(ctx, replicas=2, query=PATIENT)
    c.ok(TABLE)
    with LocalProxy(c, urls=[url_of(c, node) for node in (*c.replicas(), c.master())]) as proxy:
        s = stream(proxy).run("BEGIN", ADD % 1)
        relayed = proxy.client(keep_alive=True)
        relayed.query("SELECT 1").must()
        c.freeze(c.master())
        assert relayed.query("UPDATE t SET n = 7 WHERE id = 2", request_id="once").ok
        s.run(ADD % 1, "COMMIT")
        assert values(c) == [2, 7, 0, 0]


@scenario()
def a_transaction_outlives_the_proxy(c):
    c.ok(TABLE)
    with LocalProxy(c) as proxy:
        kept, lost = (stream(proxy).run("BEGIN", ADD % key) for key in (1, 2))
        proxy.kill()
        proxy.start()
        for s in kept, lost:
            s.client.close()
        kept.run(ADD % 1, "COMMIT")
        lost.run(ADD % 2)
        kill_master(c)
        with fails("STREAM_EXPIRED"):
            lost.run(ADD % 2)
        assert values(c) == [2, 0, 0, 0]


@scenario(replicas=0)
def a_repeated_commit_is_never_told_that_it_was_undone(c):
    c.ok(TABLE)
    relay = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[relay.url]) as proxy:
        for count, restarts in enumerate((False, True), 1):
            s = stream(proxy).run("BEGIN", ADD % 1)
            relay.intercept(b"UPDATE", lambda request: request.forward() and None)
            old = s.baton
            s.run(ADD % 2)
            last = s.baton
            s.run("COMMIT")
            if restarts:
                proxy.kill()
                proxy.start()
                s.client.close()
            s.baton = old  # The master remembers that this stream was rolled back.
            with fails("STREAM_NOT_FOUND", "may have been committed", outcome="unknown"):
                s.run("COMMIT")
            s.baton = last
            result, = s.pipeline(execute("COMMIT"))
            assert result["type"] == "ok" or result["error"]["outcome"] == "unknown", result
            assert values(c) == [count, count, 0, 0]


@scenario(replicas=0)
def the_late_copy_of_a_stored_statement_does_not_lose_its_transaction(c):
    c.ok(TABLE)
    relay = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[relay.url]) as proxy:
        s = stream(proxy)
        all_ok(s.pipeline(store(1, "SAVEPOINT a"), store(2, ADD % 1), execute("BEGIN"), execute(ADD % 2)))
        late = relay.intercept(b"sql_id", lambda _: None)
        s.ask(stored(2))
        late[0].forward()  # The node cannot rule out that it is a COMMIT, and ends the transaction.
        s.run("COMMIT")
        assert values(c) == [1, 1, 0, 0] and proxy.count("replays_total") == 1


@scenario(replicas=0, settings={"query": PATIENT})
def a_transaction_whose_first_response_is_lost_blocks_nobody(c):
    c.ok(TABLE)
    relay = Proxy((c.address, c.port))
    with LocalProxy(c, urls=[relay.url]) as proxy:
        s = stream(proxy)
        relay.intercept(b"BEGIN", lambda request: request.forward() and None)
        all_ok(s.pipeline(execute("BEGIN"), execute(LOCK % 1), execute(ADD % 1)))
        s.run("COMMIT")
        assert values(c)[0] == 1 and not open_transactions(c)


@scenario(replicas=0)
def without_a_master_the_rest_of_a_transaction_cannot_commit(c):
    c.ok(TABLE)
    relay = Proxy((c.address, c.port))
    with LocalProxy(c, "--retry-for", "0.3", urls=[relay.url]) as proxy:
        old, new, committing = stream(proxy).run("BEGIN", ADD % 1), stream(proxy), stream(proxy).run("BEGIN", ADD % 3)
        stream(proxy).run(ADD % 4)
        usual = relay.handle

        def go_down(request):
            relay.handle = lambda _: None
            request.forward()

        relay.intercept(b"COMMIT", go_down)
        for committing.baton in [committing.baton] * 2:
            with fails("REMOTE_ERROR", "may have been committed", outcome="unknown"):
                committing.run("COMMIT")
        with fails("NO_MASTER", relay.url):
            old.run(ADD % 1)
        assert [r["error"]["code"] for r in new.pipeline(execute("BEGIN"), execute(ADD % 2))] == ["NO_MASTER"] * 2
        with fails("NO_MASTER", http=503):
            stream(proxy).run(ADD % 2)
        assert proxy.client().request("GET", "/ready").must_fail(503, "NO_MASTER")
        relay.handle = usual
        proxy.await_status("/ready", 200)
        for s in old, new:
            with fails("STREAM_EXPIRED"):
                s.run(ADD % 2)
            s.run("ROLLBACK")
        assert values(c) == [0, 0, 1, 1] and not open_transactions(c)
        assert (proxy.count("unknown_outcomes_total"), proxy.count("lost_transactions_total")) == (2, 1)


@scenario(start=False, cases={"router": (2,), "other": (1,)}, long=True)
def in_a_group_a_transaction_survives_the_master_of_the(ctx, failing):
    g = Group(ctx, replicas=2)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n)")
    g.ok("ALTER TABLE t PARTITION BY (id)")
    g.ok("INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0), (5, 0), (6, 0)")
    keys = [g.keys_of(number, "t", "id")[0] for number in (1, 2)]
    relay = Proxy((g[2].address, g[2].port))
    with LocalProxy(g[2], urls=[relay.url]) as proxy:
        s = stream(proxy).run("BEGIN", LOCK % keys[0], ADD % keys[1])
        heartbeat = relay.intercept(b'"heartbeats":["%s"]' % s.baton.encode(), Request.forward)
        proxy.wait(lambda: heartbeat, 20, "a heartbeat")
        kill_master(g[failing])
        s.run(ADD % keys[0])
        kill_master(g[failing])
        s.run("COMMIT")
        assert sum(values(g[1])) == 2


@scenario(cases={"this_release": (False,), "last_release": (True,)}, timeout_s=900)
def a_transaction_whose_begin_was_locked_out_is_not_replayed(c, is_old):
    """Its further statements would each commit. The stored SQL keeps a replayed stream alive."""
    c.ok(TABLE)
    with LocalProxy(c, "--path", "/", build=last_release(c.ctx) if is_old else None) as proxy:
        holder = open_stream(c).run("BEGIN IMMEDIATE")
        s = stream(proxy, "/v3").run("PRAGMA busy_timeout = 1")
        steps = [{"stmt": statement("BEGIN IMMEDIATE")},
                 {"stmt": statement(ADD % 2), "condition": {"type": "ok", "step": 0}}]
        batch = s.pipeline(store(1, ADD % 1), {"type": "batch", "batch": {"steps": steps}})[1]
        assert batch["response"]["result"]["step_errors"][0]["code"] == "SQLITE_BUSY"
        holder.run("COMMIT")
        kill_master(c)
        with fails("STREAM_EXPIRED"):
            s.ask(stored(1))
        assert values(c) == [0] * 4


@scenario(long=True, cases={"default": ("/v3",), "parallel": ("/parallel/v3",)})
def twelve_clients_on_one_row_see_no_kill(c, prefix):
    c.ok(TABLE)
    stop = threading.Event()

    def work(proxy):
        s, count = stream(proxy, prefix), 0
        while not stop.is_set():
            n = s.run("BEGIN").value(LOCK % 1)
            s.rows("UPDATE t SET n = ? WHERE id = 1", n + 1)
            s.run("COMMIT", ADD % 2)
            count += 1
        return count

    with LocalProxy(c) as proxy, concurrent.futures.ThreadPoolExecutor(12) as pool:
        workers = [pool.submit(work, proxy) for _ in range(12)]
        try:
            for _ in range(3):
                goal = values(c)[0] + 30
                c.wait(lambda: values(c)[0] >= goal or any(w.done() for w in workers), 20, "commits")
                kill_master(c)
        finally:
            stop.set()
        total = sum(worker.result() for worker in workers)
        assert values(c)[:2] == [total, total]
