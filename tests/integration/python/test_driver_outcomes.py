"""What the driver reports is what happened, whatever a proxy or the client's clock does."""
import os
import socket
import time
import traceback
from unittest import mock

from support import certs
from support.driver import connect, grizzlydb, raises, rows, url_of
from support.group import Group
from support.harness import scenario
from support.proxy import INTERIM, OWN_ERRORS, Proxy, response, without_date

KINDS = {"cluster": (False,), "group": (True,)}
ADD = "UPDATE account SET n = n + ? WHERE id = ?"
IDS = range(1, 5)  # in both partitions
NO_ROUTE = response(404, b'{"status":"error","code":"NOT_FOUND","message":"no such path"}')


def start(ctx, is_group=False, **settings):
    """Returns the cluster, its proxy, and a connection to that in autocommit mode."""
    c = Group(ctx, 2, settings=settings)[2] if is_group else ctx.cluster(replicas=0, settings=settings).start()
    c.ok("CREATE TABLE account(id INTEGER PRIMARY KEY, n CHECK (n >= 0))")
    if is_group:
        c.ok("ALTER TABLE account PARTITION BY (id)")
    c.ok("INSERT INTO account VALUES (1, 0), (2, 0), (3, 0), (4, 0)")
    proxy = Proxy((c.address, c.port))
    return c, proxy, connect(c, proxy.url, isolation_level=None)


def balance(c, account=1):
    return c.query("SELECT n FROM account WHERE id = %d" % account).value


def hold_back(_):
    return None


def forward(request):
    return request.forward()


@scenario(start=False, cases=KINDS)
def a_proxys_error_hides_no_commit(ctx, is_group):
    c, proxy, db = start(ctx, is_group)
    handlers = [lambda request: INTERIM + request.forward()]
    for error in OWN_ERRORS.values():
        handlers += [lambda _, error=error: error, lambda request, error=error: request.forward() and error]
    for count, handle in enumerate(handlers, 1):
        for text, sql in (b"UPDATE", ADD), (None, "BEGIN"), (None, ADD), (b"UPDATE", ADD), (b"COMMIT", "COMMIT"):
            caught = text and proxy.intercept(text, handle)
            db.execute(sql, [1, 1] if sql == ADD else [])
            assert caught != []
        assert balance(c) == 3 * count


@scenario(start=False)
def without_keys_a_proxys_error_leaves_the_outcome_unknown(ctx):
    c, proxy, _ = start(ctx)
    db = connect(c, proxy.url + "/", isolation_level=None)
    for error in OWN_ERRORS.values():
        proxy.intercept(b"UPDATE", lambda request: request.forward() and error)
        with raises(grizzlydb.OutcomeUnknown, "HTTP status"):
            db.execute(ADD, [1, 1])
    assert balance(c) == len(OWN_ERRORS)


@scenario(start=False)
def a_proxys_limits_are_kept_or_named(ctx):
    c, proxy, db = start(ctx)
    proxy.handle = lambda request: OWN_ERRORS["413"] if len(request.body) >= 1 << 20 else request.forward()
    insert = "INSERT INTO account(n) VALUES (length(?))"
    for value in "x" * 2000, "熊" * 2000, "\n" * 2000, bytes(2000):
        assert db.executemany(insert, [[value]] * 600).rowcount == 600
    with raises(grizzlydb.DataError, "too large for a proxy"):
        db.execute(insert, [bytes(1 << 20)])
    proxy.handle = lambda _: OWN_ERRORS["429"]
    with raises(grizzlydb.OperationalError, "too many requests (HTTP status 429)"):
        db.execute("SELECT 1")


@scenario(start=False, cases=KINDS)
def the_late_copy_of_a_failed_write_has_no_effect(ctx, is_group):
    c, proxy, db = start(ctx, is_group)
    writes = [(grizzlydb.IntegrityError, "UPDATE account SET n = n - 30 WHERE id = %d" % account) for account in IDS]
    writes += [(grizzlydb.IntegrityError, "UPDATE account SET n = n - 1"),
               (grizzlydb.IntegrityError, "UPDATE OR ROLLBACK account SET n = n - 1 WHERE id = 1"),
               (grizzlydb.OperationalError, "UPDATE later SET n = 0")]
    copies = []
    for handle in hold_back, forward:  # The driver cannot see that the second keeps a copy.
        for kind, sql in writes:
            caught = proxy.intercept(b"UPDATE", handle)
            with raises(kind):
                db.execute(sql)
            copies += caught
    c.ok("UPDATE account SET n = 100; CREATE TABLE later(n); INSERT INTO later VALUES (100)")
    assert [b"was revoked" in copy.forward() for copy in copies] == [True] * 2 * len(writes)
    assert rows(db, "SELECT n FROM account UNION SELECT n FROM later") == [(100,)]


@scenario(start=False, cases=KINDS)
def a_copy_that_overtakes_the_revocation_is_a_success(ctx, is_group):
    c, proxy, _ = start(ctx, is_group)

    def deliver_copy_first(revocation):
        c.ok("UPDATE account SET n = 100")
        caught[0].forward()
        return revocation.forward()

    for _ in range(12):  # The random key chooses the partition that decides.
        c.ok("UPDATE account SET n = 0")
        db = connect(c, proxy.url, isolation_level=None)
        proxy.intercept(b"idempotency_key", deliver_copy_first)
        caught = proxy.intercept(b"UPDATE", hold_back)
        assert rows(db, "UPDATE account SET n = n - 30 RETURNING n") == [(70,)] * len(IDS)
        assert balance(c) == 70


@scenario(start=False)
def a_failure_that_cannot_be_made_final_has_an_unknown_outcome(ctx):
    c, proxy, db = start(ctx)
    proxy.intercept(b"UPDATE", hold_back)
    with raises(grizzlydb.OutcomeUnknown, "CHECK"):
        db.execute("UPDATE %s:%d@account SET n = -1" % (c.address, c.port))
    proxy.handle = lambda request: NO_ROUTE if request.is_revocation else request.forward()  # like release 0.5.0
    with raises(grizzlydb.IntegrityError):
        db.execute(ADD, [-1, 1])
    proxy.intercept(b"UPDATE", hold_back)
    with raises(grizzlydb.OutcomeUnknown, "CHECK"):
        db.execute(ADD, [-1, 1])


@scenario(start=False, cases=KINDS)
def the_late_copy_of_a_pragma_overwrites_nothing(ctx, is_group):
    _, proxy, db = start(ctx, is_group)
    for name, form in ("user_version", "PRAGMA %s = %d"), ("application_id", 'pragma main."%s"(%d);'):
        caught = proxy.intercept(name.encode(), hold_back)
        db.execute(form % (name, 1))
        db.execute(form % (name, 2))
        caught[0].forward()
        assert rows(db, "PRAGMA " + name) == [(2,)]


@scenario(start=False, cases=KINDS)
def a_write_whose_record_is_gone_is_not_repeated_with_any_clock(ctx, is_group):
    c, proxy, db = start(ctx, is_group, retries={"count_max": 3})
    proxy.handle = lambda request: without_date(request.forward())
    other, real_time = connect(c, isolation_level=None), time.time

    def lose_response_and_record(request):
        request.forward()
        for _ in range(4):
            other.execute(ADD, [0, 1])
            other.executemany(ADD, [[0, 1]])

    for count, offset_s in enumerate((60, -60, 86400, 0), 1):
        with mock.patch("time.time", lambda: real_time() + offset_s):
            for text, script in (b"UPDATE", "%s"), (b"COMMIT", "BEGIN; %s; COMMIT"):
                caught = proxy.intercept(text, lose_response_and_record)
                try:
                    db.executescript(script % ADD.replace("?", "1"))
                    assert text == b"COMMIT"  # The master remembers that response.
                except grizzlydb.OutcomeUnknown as error:
                    assert error.error_code == "GONE"
                caught[0].forward()
        assert balance(c) == 2 * count


@scenario(start=False)
def a_reused_key_is_recognised_by_its_reason_or_by_the_old_words(_):
    def is_reused(code, message, **more):
        return grizzlydb.errors.Failure.from_json({"code": code, "message": message, **more}).is_key_reused

    words = "the idempotency key was used for another request, which has committed (BAD_REQUEST)"
    assert is_reused("BAD_REQUEST", "other words", reason="key_reused") and is_reused("BAD_REQUEST", words)
    assert not is_reused("BAD_REQUEST", "other words") and not is_reused("SQLITE_CONSTRAINT", words)


def shown_variables(error):
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__) if "/tests/" not in frame.f_code.co_filename]
    assert frames
    return repr([value for frame in frames for name, value in frame.f_locals.items() if name != "self"])


@scenario(start=False)
def no_frame_shows_the_token(ctx):
    c = certs.serve(ctx)
    for method in "send", "recv":
        with mock.patch("ssl.SSLSocket." + method, side_effect=ZeroDivisionError), raises(ZeroDivisionError) as caught:
            connect(c).execute("SELECT 1")
        assert c.token not in shown_variables(caught[0])
    for options in {"url": "nowhere"}, {"timeout": -1}, {"ca_file": "/nowhere"}, {"token": c.token.encode()}:
        with raises(grizzlydb.OperationalError) as caught:
            connect(c, **options)
        assert c.token not in shown_variables(caught[0])


@scenario(start=False)
def the_driver_trusts_the_shells_authority(ctx):
    c = certs.serve(ctx)
    with mock.patch.dict(os.environ, GRIZZLY_CA_FILE=os.path.join(certs.certs_of(c), "ca.pem")):
        assert rows(grizzlydb.connect(url_of(c), c.token), "SELECT 1") == [(1,)]
        grizzlydb.connect(url_of(c).replace("https", "http"), c.token).close()


@scenario(start=False, no_asan="it starts no program")
def the_idle_time_is_set_under_its_name_on_macos(_):
    option = socket.TCP_KEEPIDLE
    with socket.socket() as sock, mock.patch.dict(vars(socket), TCP_KEEPALIVE=option):
        del socket.TCP_KEEPIDLE
        grizzlydb.network.set_tcp_options(sock)
        assert sock.getsockopt(socket.IPPROTO_TCP, option) == 1
