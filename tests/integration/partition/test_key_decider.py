"""The key of a COMMIT names a bucket, whose owner decides it. It commits once, wherever its copies arrive.

A relay in front of the group disturbs the COMMIT, and may then lead to another partition's endpoint.
"""
from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

from support.cluster import Cluster
from support.driver import connect
from support.failover_clients import CLIENTS
from support.group import Group
from support.harness import scenario
from support.hrana import Stream, execute, fails as request_fails, open_stream, uuid7
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master
from support.proxy import Proxy, Request, response
from support.releases import last_release, old_driver, start_build, take

BUCKET = ";decided-by-owner-of-bucket="
EACH_CLIENT = {name: (kind,) for name, kind in CLIENTS.items()}
# A router with an outdated catalog, or a `decide` that is still on its way, gives this response.
NO_RECORD_YET = response(400, b'{"status":"error","code":"STREAM_EXPIRED","message":"gone","outcome":"unknown"}')


class Account:
    """A row in partition 2. A replay of `add` has the same result, so only the key keeps it from running twice."""

    def __init__(self, g: Group) -> None:
        g.ok("CREATE TABLE account(id INTEGER PRIMARY KEY, n); ALTER TABLE account PARTITION BY (id)")
        self.g, self.id = g, g.keys_of(2, "account", "id")[0]
        g.ok("INSERT INTO account VALUES (?, 0)", [self.id])
        self.add = f"UPDATE account SET n = n + 1 WHERE id = {self.id}"

    def balance(self, at: int = 1) -> int:
        return self.g[at].wait(lambda: self.g.ok("SELECT n FROM account WHERE id = ?", [self.id], at=at), 20,
                               "the balance")["rows"][0][0]


@contextlib.contextmanager
def client_of(c: Cluster, kind: Any, path: str = "") -> Iterator[tuple[Proxy, Any]]:
    with contextlib.ExitStack() as cleanup:
        relay = Proxy((c.address, c.port))
        yield relay, kind(c, relay, cleanup, path)


def disturb_commit(relay: Proxy, is_delivered: bool, then: Callable[[], object]) -> list[Request]:
    """The next COMMIT gets no response."""
    def handle(request: Request) -> None:
        if is_delivered:
            request.forward()
        then()

    return relay.intercept(b"COMMIT", handle)


def names_bucket(caught: list[Request]) -> bool:
    return BUCKET.encode() in caught[0].head


def lead_to(relay: Proxy, c: Cluster, node: str | None = None) -> None:
    relay.far = (c.address, c.node_port(node) if node else c.port)


def revoke(c: Cluster, key: str) -> Any:
    return c.client().request("POST", "/revoke", json.dumps({"idempotency_key": key})).json


def begin(c: Cluster, sql: str, node: str | None = None) -> tuple[Stream, int | None]:
    """Returns an open transaction, and the bucket that it suggests."""
    s = open_stream(c, node, "/parallel/v3")
    s.headers = {"Grizzly-Suggest-Decider": "1"}
    body = s.post("/pipeline", requests=[execute("BEGIN"), execute(sql)]).json
    s.baton = body["baton"]
    return s, body.get("decider_bucket")


def commit(s: Stream, key: str) -> None:
    s.headers = {"Grizzly-Idempotency-Key": key}
    s.run("COMMIT")


def new_uuid() -> str:
    digits = uuid7()
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))


@scenario(start=False)
def a_transaction_in_partition_2_commits_without_partition_1(ctx: Any) -> None:
    g = Group(ctx, 3)
    account, count = Account(g), 0
    g[1].stop()
    for router in 2, 3:
        for kind in CLIENTS.values():
            for path in "", "/":
                with client_of(g[router], kind, path) as (relay, client):
                    caught = relay.intercept(b"COMMIT", Request.forward)
                    client.connect()("BEGIN", account.add, "COMMIT")
                    count += 1
                    assert names_bucket(caught) and account.balance(router) == count


@scenario(start=False)
def only_a_client_that_asks_gets_a_bucket_also_from_a_replica_or_the_proxy(ctx: Any) -> None:
    g = Group(ctx, replicas=1)
    account = Account(g)
    g.ok("CREATE TABLE ordinary(n)")
    with LocalProxy(g[2]) as proxy:
        for c, node in (g[1], None), (g[2], g[2].replicas()[0]), (proxy, None):
            s, bucket = begin(c, account.add, node)
            assert bucket is not None
            s.headers = {}
            assert set(s.post("/pipeline", requests=[execute(account.add)]).json) == {"results", "baton", "base_url"}
            s.run("ROLLBACK")
            s, bucket = begin(c, account.add, node)
            commit(s, f"{new_uuid()}{BUCKET}{bucket}")
    assert account.balance() == 3
    for sql in "INSERT INTO ordinary VALUES (1)", "SELECT * FROM account":
        s, bucket = begin(g[2], sql)
        assert bucket is None
        s.run("ROLLBACK")
    for key in (new_uuid() + BUCKET + number for number in ("0", "4096", "00001", "-1", "1;")):
        with request_fails("BAD_REQUEST", "1 to 64", outcome="unknown"):
            commit(begin(g[2], account.add)[0], key)
    assert account.balance() == 3


@scenario(start=False, cases=EACH_CLIENT)
def a_commit_in_doubt_takes_effect_once_after_a_failover(ctx: Any, kind: Any) -> None:
    g = Group(ctx)
    account = Account(g)
    g[1].stop()
    with client_of(g[2], kind) as (relay, client):
        run = client.connect()
        for count, is_delivered in enumerate((True, False), 1):
            run("BEGIN", account.add)
            caught = disturb_commit(relay, is_delivered, lambda: kill_master(g[2]))
            run("COMMIT")
            caught[0].forward()
            assert names_bucket(caught) and account.balance(2) == count


@scenario(start=False)
def the_proxy_names_the_bucket_for_a_request_with_a_write_and_a_commit(ctx: Any) -> None:
    g = Group(ctx)
    account = Account(g)
    g[1].stop()
    relay = Proxy((g[2].address, g[2].port))
    with LocalProxy(g[2], urls=[relay.url]) as proxy:
        for count, is_delivered in enumerate((True, False), 1):
            s = open_stream(proxy, None, "/parallel/v3")
            s.run("BEGIN")
            s.run(account.add)
            caught = disturb_commit(relay, is_delivered, lambda: kill_master(g[2]))
            body = s.post("/pipeline", requests=[execute(account.add + " RETURNING n"), execute("COMMIT")]).json
            assert [result["type"] for result in body["results"]] == ["ok", "ok"]
            assert body["results"][0]["response"]["result"]["rows"][0][0]["value"] == str(2 * count)
            caught[0].forward()
            assert names_bucket(caught) and account.balance(2) == 2 * count


@scenario(start=False, cases={name: (CLIENTS[name],) for name in ("driver", "proxy")})
def a_key_keeps_its_bucket_when_the_replay_suggests_none(ctx: Any, kind: Any) -> None:
    g = Group(ctx)
    account, keys = Account(g), []

    def handle(request: Request) -> bytes:
        answer = Request(relay, request.head.replace(b"Suggest-Decider", b"Other"), request.body).forward()
        if b'"COMMIT"' in request.body:
            keys.extend(re.findall(rb"Idempotency-Key: (\S+)", request.head))
            if len(keys) == 1:
                kill_master(g[2])
                return NO_RECORD_YET
        return answer

    with client_of(g[2], kind) as (relay, client):
        run = client.connect()
        run("BEGIN", account.add)
        relay.handle = handle
        run("COMMIT")
    assert keys == [keys[0]] * 2 and BUCKET.encode() in keys[0] and account.balance() == 1


@scenario(start=False, cases={f"{name}_{fate}": (CLIENTS[name], fate == "delivered") for name in ("driver", "proxy")
                              for fate in ("delivered", "held_back")}, long=["driver_held_back", "proxy_delivered"])
def a_commit_in_doubt_takes_effect_once_after_moves_and_a_removal(ctx: Any, kind: Any, is_delivered: bool) -> None:
    g = Group(ctx)
    account = Account(g)
    third, = g.start_empty()

    def replace_partition_2() -> None:
        kill_master(g[1])
        g.add(third)
        g.ok("REMOVE PARTITION 2")
        g[1].wait(lambda: [p["partition"] for p in g.show()] == [1, 3], 30, "the removal")
        g[2].stop()

    with client_of(g[1], kind) as (relay, client):
        run = client.connect()
        run("BEGIN", account.add)
        caught = disturb_commit(relay, is_delivered, replace_partition_2)
        run("COMMIT")
        caught[0].forward()
        assert names_bucket(caught) and account.balance() == 1


@scenario(start=False)
def a_key_is_found_or_refused_wherever_its_bucket_has_moved(ctx: Any) -> None:
    g = Group(ctx)
    account = Account(g)
    committed, revoked = new_uuid(), new_uuid()
    s, bucket = begin(g[1], account.add)
    commit(s, f"{committed}{BUCKET}{bucket}")
    assert revoke(g[1], revoked)["state"] == "revoked"

    def check(at: int) -> None:
        commit(begin(g[at], account.add)[0], f"{committed}{BUCKET}{bucket}")
        with request_fails("ARGS_INVALID", "was revoked"):
            commit(begin(g[at], account.add)[0], f"{revoked}{BUCKET}{bucket}")
        assert account.balance() == 1

    check(2)
    g.add(*g.start_empty())
    g.rebalance()
    check(3)
    for number, left in (2, [1, 3]), (3, [1]):
        g.ok(f"REMOVE PARTITION {number}")
        g[1].wait(lambda: [p["partition"] for p in g.show()] == left, 30, "the removal")
        check(left[-1])
    assert [revoke(g[1], key)["state"] for key in (committed, revoked)] == ["committed", "revoked"]


@scenario(start=False)
def a_tombstone_does_not_hide_a_commit_whose_record_was_discarded(ctx: Any) -> None:
    g = Group(ctx, settings={"retries": {"age_min_ms": 0, "count_max": 5}})
    account, key = Account(g), new_uuid()
    s, bucket = begin(g[2], account.add)
    commit(s, f"{key}{BUCKET}{bucket}")
    assert revoke(g[1], key)["state"] == "committed"  # This leaves a tombstone in partition 1.
    db = connect(g[2])
    for _ in range(10):
        db.execute(account.add)
        db.commit()
    g.ok("REMOVE PARTITION 2")
    g[1].wait(lambda: len(g.show()) == 1, 30, "the removal")
    assert revoke(g[1], key)["code"] == "GONE"
    with request_fails("REMOTE_ERROR", "older than the records", outcome="unknown"):
        commit(begin(g[1], account.add)[0], f"{key}{BUCKET}{bucket}")


@scenario(start=False, cases=EACH_CLIENT)
def a_commit_in_doubt_succeeds_although_its_replay_has_failed(ctx: Any, kind: Any) -> None:
    g = Group(ctx)
    account = Account(g)

    def handle(request: Request) -> bytes:
        request.forward()
        kill_master(g[2])
        return NO_RECORD_YET

    with client_of(g[2], kind) as (relay, client):
        run = client.connect()
        run("BEGIN", account.add + " RETURNING n")
        caught = relay.intercept(b"COMMIT", handle)
        run("COMMIT")
        run("BEGIN", account.add, "COMMIT")
        assert names_bucket(caught) and account.balance() == 2


@scenario(start=False)
def tombstones_that_moves_have_replaced_stop_no_later_move(ctx: Any) -> None:
    g = Group(ctx)
    account = Account(g)
    g.ok(account.add, request_id="once")
    assert g[1].client().request("POST", "/revoke", '{"request_id": "once"}').json["state"] == "committed"
    g.add(*g.start_empty())
    g.rebalance()
    g.ok("REMOVE PARTITION 3")
    g[1].wait(lambda: len(g.show()) == 2, 30, "the removal")
    assert g.ok(account.add, request_id="once")["repeated"] and account.balance() == 1


# ---- a transaction in one request

class Batch:
    """While the row `other` exists, its INSERT fails, so it is split into single statements. It commits in any case.

    The others reach partition 2 through a relay.
    """

    def __init__(self, g: Group) -> None:
        self.g, self.account, other = g, Account(g), g.keys_of(2, "account", "id", 2)[1]
        self.relay, self.key = Proxy((g[2].address, g[2].port)), new_uuid()
        self.insert, self.delete = f"INSERT INTO account VALUES ({other}, 0)", f"DELETE FROM account WHERE id = {other}"
        self.sqls = [self.insert, self.delete, self.account.add]
        self.only_after: dict[int, int] = {}  # steps that depend on the success of another; BEGIN is step 0
        g.ok(self.insert)
        g.ok("ALTER PARTITION 2 ADDRESS " + self.relay.address)

    def send(self, at: int, after: str | None = None) -> list[str]:
        s = open_stream(self.g[at], None, "/parallel/v3")
        if after:
            s.run(after)
        s.headers = {"Grizzly-Idempotency-Key": self.key}
        steps: list[dict[str, Any]] = [{"stmt": {"sql": sql}} for sql in ("BEGIN", *self.sqls, "COMMIT")]
        for step, other in self.only_after.items():
            steps[step]["condition"] = {"type": "ok", "step": other}
        result = s.ask({"type": "batch", "batch": {"steps": steps}})["result"]
        return [error["code"] if error else "ok" if rows else "skipped"
                for rows, error in zip(result["step_results"], result["step_errors"])]

    def send_twice(self, between: Callable[[Request], bytes | None] = lambda _: None) -> list[list[str]]:
        """A copy at partition 2 overtakes one at partition 1, which has already looked for the key's record."""
        results = []

        def overtake(request: Request) -> bytes:
            answer = between(request)
            results.append(self.send(at=2))
            return answer or request.forward()

        self.relay.intercept(b"INSERT", overtake)
        results.append(self.send(at=1))
        return results


SPLIT = ["ok", "SQLITE_CONSTRAINT", "ok", "ok", "ok"]


@scenario(start=False)
def a_late_copy_of_a_split_batch_does_not_commit_as_a_whole(ctx: Any) -> None:
    batch = Batch(Group(ctx))
    results = batch.send_twice()
    assert (batch.account.balance(), results) == (1, [SPLIT] * 2), (batch.account.balance(), results)


@scenario(start=False)
def a_late_copy_of_a_split_batch_does_not_commit_at_an_old_router(ctx: Any) -> None:
    batch = Batch(with_old_partition_1(ctx))
    assert batch.send_twice() == [SPLIT] * 2 and batch.account.balance() == 1


@scenario(start=False)
def a_split_batch_gets_the_results_of_a_copy_that_has_committed_as_a_whole(ctx: Any) -> None:
    batch = Batch(Group(ctx))

    def let_it_fail(request: Request) -> bytes:
        refusal = request.forward()
        batch.g.ok(batch.delete, at=2)
        return refusal

    assert batch.send_twice(let_it_fail) == [["ok"] * 5] * 2 and batch.account.balance() == 1
    batch.sqls[2] += " AND 1"
    assert batch.send(at=1)[-1] == "ARGS_INVALID" and batch.account.balance() == 1


@scenario(start=False, cases={"pragma": ("PRAGMA recursive_triggers = ON", "SELECT 1"),
                              "counters": ("INSERT INTO log VALUES (1)", "SELECT 1"),
                              "view": ("INSERT INTO log VALUES (1)", "CREATE VIEW v AS SELECT changes()")})
def copies_of_a_batch_with_different_batons_commit_once(ctx: Any, earlier: str, ddl: str) -> None:
    """An earlier PRAGMA of a stream keeps its batch from running as a whole, and an earlier write sets counters."""
    batch = Batch(g := Group(ctx))
    g.ok("CREATE TABLE log(n); " + ddl)
    batch.sqls = [batch.account.add + " AND changes() >= 0" * ("log" in earlier and "VIEW" not in ddl)]
    assert batch.send(at=2) == batch.send(at=2, after=earlier) == ["ok"] * 3 and batch.account.balance() == 1

    def overtake(request: Request) -> bytes:
        batch.send(at=2, after=earlier)
        return request.forward()

    batch.key = new_uuid()
    caught = batch.relay.intercept(b"UPDATE", overtake)
    assert batch.send(at=1) == ["ok"] * 3 and caught and batch.account.balance() == 2

    batch.key, batch.sqls[0] = new_uuid(), "INSERT INTO log SELECT 7 WHERE changes() >= 0"  # The key's decider has it.
    assert batch.send(at=2) == batch.send(at=2, after=earlier) == ["ok"] * 3
    assert g.query("SELECT count(*) FROM log WHERE n = 7").value == 1


@scenario(start=False, cases={"abort": ("INSERT",), "rollback": ("INSERT OR ROLLBACK",)})
def a_copy_that_fails_on_the_rows_of_a_split_copy_gets_its_results(ctx: Any, verb: str) -> None:
    batch = Batch(g := Group(ctx))
    g.ok(batch.delete)
    batch.sqls = ["SAVEPOINT a", batch.insert.replace("INSERT", verb), batch.account.add]
    batch.only_after = {3: 2, 4: 3}
    results = []

    def overtake(request: Request) -> bytes:
        results.append(batch.send(at=2))
        return request.forward()

    batch.relay.intercept(b"INSERT", overtake)
    assert [batch.send(at=1)] == results == [["ok"] * 5] and batch.account.balance() == 1


@scenario(start=False)
def the_key_of_a_split_batch_that_has_failed_stays_usable(ctx: Any) -> None:
    batch = Batch(g := Group(ctx))
    g.ok("CREATE TABLE child(id INTEGER PRIMARY KEY REFERENCES account DEFERRABLE INITIALLY DEFERRED); "
         "ALTER TABLE child PARTITION BY (id)")
    batch.sqls = [batch.delete, batch.insert.replace("account", "child").replace(", 0", ""), batch.account.add]
    assert batch.send(at=2)[-1] == "SQLITE_CONSTRAINT" and batch.account.balance() == 0
    g.ok("CREATE TRIGGER keep BEFORE DELETE ON account BEGIN SELECT RAISE(IGNORE); END")
    for _ in range(2):
        assert batch.send(at=2) == ["ok"] * 5 and batch.account.balance() == 1


def overtake_while_the_first_statement_fails(batch: Batch, text: bytes, split_at: int, late_at: int) -> list[Request]:
    """Another router splits its copy, and the late one then succeeds as a whole unless it is stopped."""
    def overtake(request: Request) -> bytes:
        batch.g.ok("UPDATE flag SET n = -9223372036854775807 - 1", at=3)
        first = batch.send(split_at)
        batch.g.ok("UPDATE flag SET n = 0", at=3)
        assert (first[1], first[-1]) == ("SQLITE_ERROR", "ok"), first
        return request.forward()

    batch.key, batch.relay.handle = new_uuid(), Request.forward
    caught = batch.relay.intercept(text, overtake)
    assert batch.send(late_at)[-1] == "ok"
    return caught


def with_flag(ctx: Any, *sqls: str) -> Batch:
    batch = Batch(Group(ctx, 3))
    batch.g.ok("CREATE TABLE flag(n); ALTER TABLE flag COPY TO ALL PARTITIONS; INSERT INTO flag VALUES (0)")
    batch.sqls = ["SELECT abs(n) FROM flag", *sqls]
    return batch


@scenario(start=False)
def a_split_batch_stops_a_copy_that_generates_its_key_in_another_partition(ctx: Any) -> None:
    batch, count, overtaken = with_flag(ctx, "INSERT INTO account(n) VALUES (7)"), 0, 0
    while overtaken < 10:  # Each copy chooses a partition by chance.
        overtaken += len(overtake_while_the_first_statement_fails(batch, b'"sql":"INSERT', split_at=3, late_at=1))
        count += 1
        assert batch.g.ok("SELECT count(*) FROM account WHERE n = 7")["rows"] == [[count]]


@scenario(start=False)
def a_split_batch_stops_a_copy_whose_decider_it_has_skipped(ctx: Any) -> None:
    batch = with_flag(ctx, "SELECT 1")  # A router plans no further ahead than to a statement without tables.
    batch.sqls += [f"DELETE FROM account WHERE id = {batch.g.keys_of(3, 'account', 'id')[0]}", batch.account.add]
    batch.only_after = {3: 1}
    assert overtake_while_the_first_statement_fails(batch, b"UPDATE account", split_at=2, late_at=3)
    assert batch.account.balance() == 1


# ---- beside the last release

def with_old_partition_1(ctx: Any) -> Group:
    g = Group(ctx, 1, first=start_build(ctx, last_release(ctx), replicas=0))
    g.add(*g.start_empty())
    g.rebalance()
    return g


@scenario(start=False, cases={f"{name}{suffix}": (kind, path) for name, kind in CLIENTS.items()
                              for suffix, path in (("", ""), ("_root", "/"))},
          long=["proxy_root", "proxy_cursors_root"])
def a_retry_that_reaches_an_old_router_takes_effect_once(ctx: Any, kind: Any, path: str) -> None:
    g = with_old_partition_1(ctx)
    account = Account(g)

    def fail_over() -> None:
        kill_master(g[2])  # This also frees the row of an open transaction.
        lead_to(relay, g[1])

    with client_of(g[2], kind, path) as (relay, client):
        run = client.connect()
        for count, is_delivered in enumerate((True, False), 1):
            lead_to(relay, g[2])
            run("BEGIN", account.add)
            caught = disturb_commit(relay, is_delivered, fail_over)
            run("COMMIT")
            lead_to(relay, g[2])
            caught[0].forward()
            assert names_bucket(caught) and account.balance() == count
        lead_to(relay, g[1])
        caught = relay.intercept(b"COMMIT", Request.forward)
        run("BEGIN", account.add, "COMMIT")
        assert names_bucket(caught) and account.balance() == 3


@scenario(start=False, cases={name: (CLIENTS[name],) for name in ("driver", "proxy")}, long=["driver"])
def a_commit_survives_the_downgrade_of_its_decider(ctx: Any, kind: Any) -> None:
    g = Group(ctx, 1)
    g.add(c := start_build(ctx, ctx.build_dir, g[1], replicas=0))
    g.rebalance()
    account = Account(g)

    def install(build: str) -> None:
        c.stop()
        take(build, os.path.dirname(c.supervisor_bin))
        c.start()

    with client_of(c, kind) as (relay, client):
        run = client.connect()
        for count, is_delivered in enumerate((True, False), 1):
            run("BEGIN", account.add)
            caught = disturb_commit(relay, is_delivered, lambda: install(last_release(ctx)))
            run("COMMIT")
            install(ctx.build_dir)
            caught[0].forward()
            assert names_bucket(caught) and account.balance() == count


@scenario(start=False)
def an_old_partition_decides_for_a_new_router(ctx: Any) -> None:
    g = Group(ctx, 1)
    g.add(start_build(ctx, last_release(ctx), g[1], replicas=0))
    g.rebalance()
    account, key = Account(g), new_uuid()
    for _ in range(2):
        s, bucket = begin(g[1], account.add)
        commit(s, f"{key}{BUCKET}{bucket}")
    g.ok("REMOVE PARTITION 2")
    g[1].wait(lambda: len(g.show()) == 1, 30, "the removal")
    commit(begin(g[1], account.add)[0], f"{key}{BUCKET}{bucket}")
    assert account.balance() == 1


@scenario(start=False)
def the_old_driver_commits_once(ctx: Any) -> None:
    g = Group(ctx)
    account, relay = Account(g), Proxy((g[2].address, g[2].port))
    package = old_driver(ctx)
    program = "import sys, grizzlydb; db = grizzlydb.connect(); db.execute(sys.argv[1]); db.commit()"
    for count, is_delivered in enumerate((True, False), 1):
        caught = disturb_commit(relay, is_delivered, lambda: kill_master(g[2]))
        subprocess.run([sys.executable, "-S", "-c", program, account.add], check=True, cwd=ctx.directory,
                       env={"PYTHONPATH": package, "GRIZZLY_URL": relay.url, "GRIZZLY_TOKEN": g[1].token})
        caught[0].forward()
        assert names_bucket(caught) and account.balance() == count
