"""What a client is told is what happened, whatever an intermediary or the client's clock does.

grizzlydb and grizzly-proxy follow the same rules on retries, clocks, revocations and replays, so each case runs with
both. A relay between them and the cluster disturbs the requests.
"""
import contextlib

from support.driver import connect
from support.failover_clients import CLIENTS, Failed, fails
from support.federation import at
from support.group import Group
from support.harness import scenario
from support.lock_replays import LOCK, LOST, NEXT_JOB, TABLES, cancel_all, kill_master
from support.proxy import INTERIM, NO_ROUTE, OWN_ERRORS, Proxy, without_date

ADD = "UPDATE account SET n = n + 1 WHERE id = 1 RETURNING n"
IDS = range(1, 5)  # in both partitions
PATHS = {"parallel": "/parallel/", "read_committed": "/read-committed/", "group_parallel": "/parallel/"}


def case(places=("cluster", "group"), replicas=0, settings=None, **marks):
    """Registers function(c, relay, client) as a scenario for each kind of client and each place."""
    cases = {"%s_%s" % (name, place): (kind, place) for name, kind in CLIENTS.items() for place in places}

    def register(function):
        def run(ctx, kind, place):
            c = start(ctx, place.startswith("group"), replicas, settings)
            relay = Proxy((c.address, c.port))
            with contextlib.ExitStack() as cleanup:
                function(c, relay, kind(c, relay, cleanup, PATHS.get(place, "")))

        run.__name__ = function.__name__
        return scenario(start=False, cases=cases, **marks)(run)
    return register


def start(ctx, is_group, replicas, settings):
    options = {"replicas": replicas, "settings": settings}
    c = Group(ctx, 2, **options)[2] if is_group else ctx.cluster(**options).start()
    c.ok("CREATE TABLE account(id INTEGER PRIMARY KEY, n CHECK (n >= 0))")
    if is_group:
        c.ok("ALTER TABLE account PARTITION BY (id)")
    c.ok("INSERT INTO account VALUES (1, 0), (2, 0), (3, 0), (4, 0)")
    return c


def balance(c, account=1):
    return c.query("SELECT n FROM account WHERE id = %d" % account).value


def hold_back(_):
    return None


def forward(request):
    return request.forward()


@case()
def an_intermediarys_error_hides_no_commit(c, relay, client):
    run = client.connect()
    handlers = [lambda request: INTERIM + request.forward()]
    for error in OWN_ERRORS.values():
        handlers += [lambda _, error=error: error, lambda request, error=error: request.forward() and error]
    for count, handle in enumerate(handlers, 1):
        for text, sql in (b"UPDATE", ADD), (None, "BEGIN"), (None, ADD), (b"UPDATE", ADD), (b"COMMIT", "COMMIT"):
            caught = text and relay.intercept(text, handle)
            run(sql)
            assert caught != []
        assert balance(c) == 3 * count


@case(["cluster", "group", "parallel"])
def the_late_copy_of_a_failed_write_has_no_effect(c, relay, client):
    run = client.connect()
    writes = [("SQLITE_CONSTRAINT", "UPDATE account SET n = n - 30 WHERE id = %d" % account) for account in IDS]
    writes += [("SQLITE_CONSTRAINT", "UPDATE account SET n = n - 1"),
               ("SQLITE_CONSTRAINT", "UPDATE OR ROLLBACK account SET n = n - 1 WHERE id = 1"),
               ("SQLITE_ERROR", "UPDATE later SET n = 0")]
    copies = []
    for handle in hold_back, forward:  # The client cannot see that the second keeps a copy.
        for code, sql in writes:
            caught = relay.intercept(b"UPDATE", handle)
            with fails(code):
                run(sql)
            copies += caught
    c.ok("UPDATE account SET n = 100; CREATE TABLE later(n); INSERT INTO later VALUES (100)")
    assert [b"was revoked" in copy.forward() for copy in copies] == [True] * 2 * len(writes)
    assert run("SELECT n FROM account UNION SELECT n FROM later") == [(100,)]


@case()
def a_copy_that_overtakes_the_revocation_is_a_success(c, relay, client):
    def deliver_copy_first(revocation):
        c.ok("UPDATE account SET n = 100")
        caught[0].forward()
        return revocation.forward()

    for _ in range(12):  # The random key chooses the partition that decides.
        c.ok("UPDATE account SET n = 0")
        run = client.connect()
        relay.intercept(b"idempotency_key", deliver_copy_first)
        caught = relay.intercept(b"UPDATE", hold_back)
        assert run("UPDATE account SET n = n - 30 RETURNING n") == [(70,)] * len(IDS)
        assert balance(c) == 70


@case(["cluster"], settings={"query": {"turn_ms": 600000, "timeout_ms": 5000}})
def a_busy_write_does_not_wait_again_for_its_revocation(c, relay, client):
    """A client that closes its stream after each statement loses the PRAGMA, and waits until the time limit."""
    holder, run = connect(c), client.connect()
    holder.execute("BEGIN IMMEDIATE")
    revocations = relay.intercept(b"idempotency_key", forward)
    with fails("SQLITE_BUSY", "database is locked"):
        run("PRAGMA busy_timeout = 10", ADD)
    holder.commit()
    assert not revocations and run(ADD) == [(1,)]


@case(["cluster"])
def a_failure_that_cannot_be_made_final_has_an_unknown_outcome(c, relay, client):
    run = client.connect()
    for spelling in "%s", '"%s"', "OR ABORT `%s`", "[%s]", "'%s'":
        relay.intercept(b"UPDATE", hold_back)
        with fails(text="CHECK", is_unknown=True):
            run("UPDATE %s SET n = -1" % (spelling % at(c, "account")))
    relay.intercept(b"UPDATE", hold_back)
    with fails("SQLITE_CONSTRAINT"):
        run("""UPDATE account AS "a@b" SET n = -length('h:1@t') -- "h:1@t" """)
    relay.handle = lambda request: NO_ROUTE if request.is_revocation else request.forward()
    with fails("SQLITE_CONSTRAINT"):
        run("UPDATE account SET n = -1")
    relay.intercept(b"UPDATE", hold_back)
    with fails(text="CHECK", is_unknown=True):
        run("UPDATE account SET n = -1")


@case()
def the_late_copy_of_a_pragma_overwrites_nothing(_, relay, client):
    run = client.connect()
    for name, form in ("user_version", "PRAGMA %s = %d"), ("application_id", 'pragma main."%s"(%d);'):
        caught = relay.intercept(name.encode(), hold_back)
        run(form % (name, 1), form % (name, 2))
        caught[0].forward()
        assert run("PRAGMA " + name) == [(2,)]


@case(settings={"retries": {"age_min_ms": 0, "count_max": 3}})
def a_write_whose_record_is_gone_is_not_repeated_with_any_clock(c, relay, client):
    relay.handle = lambda request: without_date(request.forward())
    run, other = client.connect(), connect(c, isolation_level=None)

    def lose_response_and_record(request):
        request.forward()
        for _ in range(4):
            other.execute("UPDATE account SET n = n + ? WHERE id = 1", [0])
            other.executemany("UPDATE account SET n = n + ? WHERE id = 1", [[0]])

    for count, offset_s in enumerate((60, -60, 86400, 0), 1):
        with client.wrong_clock(offset_s):
            for text, sqls in (b"UPDATE", [ADD]), (b"COMMIT", ["BEGIN", ADD, "COMMIT"]):
                caught = relay.intercept(text, lose_response_and_record)
                try:
                    run(*sqls)
                    assert text == b"COMMIT"  # The master remembers that response.
                except Failed as e:
                    assert (e.code, e.is_unknown) == ("GONE", True)
                    run = client.connect()
                caught[0].forward()
        assert balance(c) == 2 * count


@case(["cluster"], settings={"retries": {"age_min_ms": 0, "count_max": 2}})
def a_clock_that_falls_behind_fails_no_write(c, _, client):
    with client.wrong_clock(0):
        run = client.connect()
        run(*[ADD] * 5)
    for expected, sqls in (6, [ADD]), (7, ["BEGIN", ADD, "COMMIT"]):
        with client.wrong_clock(-3600 * expected):
            run(*sqls)
        assert balance(c) == expected


@case(["cluster", "group", *PATHS], replicas=2)
def a_lost_response_applies_nothing_twice(c, relay, client):
    run, total = client.connect(), 0
    for then in (lambda: None), (lambda: kill_master(c)):
        def lose_response(request):
            request.forward()
            then()

        relay.intercept(b"UPDATE", lose_response)
        assert run(ADD) == [(total + 1,)]
        assert run("BEGIN", ADD) == [(total + 2,)]
        relay.intercept(b"UPDATE", lose_response)
        assert run(ADD) == [(total + 3,)]
        caught = relay.intercept(b"COMMIT", lose_response)
        run("COMMIT")
        total += 3
        assert caught and balance(c) == total


@case(["cluster", "group", "parallel", "group_parallel"], replicas=2)
def a_commit_in_doubt_whose_replay_differs_is_settled(c, relay, client):
    for count, has_committed in enumerate((True, False), 1):
        def fail_over(request):
            if has_committed:
                request.forward()
            with client.held_back():
                kill_master(c)
                connect(c, isolation_level=None).execute("UPDATE account SET n = n + 10")

        run = client.connect()
        run("BEGIN", ADD)
        caught = relay.intercept(b"COMMIT", fail_over)
        with contextlib.nullcontext() if has_committed else fails(client.LOSS, "another result"):
            run("COMMIT")
        caught[0].forward()
        assert (balance(c, 1), balance(c, 2)) == (10 * count + 1, 10 * count)


@case(["cluster"], replicas=2)
def a_write_to_a_quoted_name_is_applied_once(c, relay, client):
    remote, local = ('"%s"' % at(c, table) for table in ("account", "local"))
    c.ok("CREATE TABLE %s AS SELECT * FROM account" % local)
    run = client.connect()
    for table in remote, local:
        caught = relay.intercept(b"UPDATE", lambda request: request.forward() and None)
        assert run(ADD.replace("account", table)) == [(1,)]
        caught[0].forward()
    run("BEGIN", ADD.replace("account", local))
    with fails("SQLITE_ERROR", "other cluster"):
        run(ADD.replace("account", remote))
    kill_master(c)
    assert run("COMMIT", "SELECT n FROM %s WHERE id = 1" % local) == [(2,)]
    assert balance(c) == 1


@case(["parallel"], replicas=2)
def a_replay_fetches_remote_rows_again(c, _, client):
    """A new remote value ends only the transactions that have shown the old one to the program."""
    c.ok("CREATE TABLE rate(id INTEGER PRIMARY KEY, n); INSERT INTO rate SELECT id, 10 FROM account")
    copy = 'UPDATE account SET n = (SELECT n FROM "%s" r WHERE r.id = account.id) WHERE id = ' % at(c, "rate")
    same, unseen, returned, selected = (client.connect() for _ in IDS)
    assert same("BEGIN", copy + "1 RETURNING n") == returned("BEGIN", copy + "3 RETURNING n") == [(10,)]
    unseen("BEGIN", copy + "2")
    selected("BEGIN", "SELECT n FROM %s WHERE id = 4" % at(c, "rate"), "UPDATE account SET n = 10 WHERE id = 4")
    c.ok("UPDATE rate SET n = 20 WHERE id > 1")
    kill_master(c)
    same("COMMIT")
    unseen("COMMIT")
    for run in returned, selected:
        with fails(client.LOSS, "another result"):
            run("COMMIT")
    assert [balance(c, account) for account in IDS] == [10, 20, 0, 0]


@case(["cluster"])
def a_transaction_goes_on_after_a_remote_error(c, _, client):
    run = client.connect()
    run("BEGIN", ADD)
    with fails(text="no such table"):
        run('SELECT * FROM "%s"' % at(c, "missing"))
    run(ADD, "COMMIT")
    assert balance(c) == 2


@case(["cluster", "parallel"], replicas=2)
def the_commit_of_reads_needs_no_replay(c, _, client):
    run = client.connect()
    run("BEGIN", "SELECT n FROM account")
    with client.held_back():
        kill_master(c)
        c.ok(ADD)
    assert run("COMMIT", "SELECT n FROM account WHERE id = 1") == [(1,)]


@case(["parallel"], replicas=2)
def a_key_from_the_gap_is_still_free_after_the_next_failover(c, _, client):
    kill_master(c)
    run = client.connect()
    inserted = run("BEGIN", "INSERT INTO account(n) VALUES (abs(random() / 2)) RETURNING *")
    with client.held_back():
        kill_master(c)
        connect(c, isolation_level=None).execute("INSERT INTO account(n) VALUES (0)")
    assert run("COMMIT", "SELECT * FROM account WHERE n > 0") == inserted


@case(["cluster", "parallel"], replicas=2)
def a_replay_does_not_take_a_lock_that_was_cancelled_and_passed_on(c, _, client):
    c.ok(TABLES)
    run = client.connect()
    run("BEGIN", LOCK % 1)
    cancel_all(c)
    client.connect()("BEGIN", LOCK % 1 + " NOWAIT", "COMMIT")
    kill_master(c)
    with fails(text=LOST):
        run("COMMIT")


@case(["parallel"], replicas=2)
def skip_locked_picks_the_same_rows_again(c, _, client):
    c.ok(TABLES)
    first, second, third = runs = [client.connect() for _ in range(3)]
    assert [run("BEGIN", NEXT_JOB.replace("?", "2")) for run in runs] == [[(1,)], [(2,)], []]
    first("ROLLBACK")
    kill_master(c)
    third("SELECT 1")
    second("SELECT 1")
    assert c.query("SELECT id FROM job WHERE id <= 2 FOR UPDATE SKIP LOCKED").rows == [[1]]
    second("COMMIT")
