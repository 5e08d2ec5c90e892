"""The driver's own errors and connections. test_outcome_rules.py has the cases that it shares with grizzly-proxy."""
import os
import socket
import traceback
from unittest import mock

from support import certs
from support.driver import connect, grizzlydb, raises, rows, url_of
from support.harness import scenario
from support.proxy import OWN_ERRORS, Proxy


def start(ctx):
    """Returns the cluster, its proxy, and a connection to that in autocommit mode."""
    c = ctx.cluster(replicas=0).start()
    c.ok("CREATE TABLE account(id INTEGER PRIMARY KEY, n CHECK (n >= 0))")
    c.ok("INSERT INTO account VALUES (1, 0), (2, 0), (3, 0), (4, 0)")
    proxy = Proxy((c.address, c.port))
    return c, proxy, connect(c, proxy.url, isolation_level=None)


@scenario(start=False)
def a_statement_without_a_key_is_not_repeated_when_in_doubt(ctx):
    _, proxy, db = start(ctx)
    for error in None, *OWN_ERRORS.values():
        caught = proxy.intercept(b"FEED", lambda request: request.forward() and error)
        with raises(grizzlydb.OutcomeUnknown, "HTTP status" if error else ""):
            db.execute("START FEED")
        assert not caught[0].has_key
    db.execute("START FEED")  # So a repetition would have succeeded.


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


@scenario(start=False)
def a_reused_key_is_recognised_by_its_reason(_):
    def is_reused(code, message, **more):
        return grizzlydb.errors.Failure.from_json({"code": code, "message": message, **more}).is_key_reused

    words = "the idempotency key was used for another request, which has committed (BAD_REQUEST)"
    assert is_reused("BAD_REQUEST", "other words", reason="key_reused")
    assert not is_reused("BAD_REQUEST", words) and not is_reused("SQLITE_CONSTRAINT", words)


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
    with mock.patch.dict(os.environ, GRIZZLY_CA_FILE="missing/ca.pem"):
        with raises(grizzlydb.OperationalError) as caught:
            grizzlydb.connect(url_of(c), c.token).execute("SELECT 1")
        assert "is not trusted" in str(caught[0]) and "missing/ca.pem" in str(caught[0])
        with mock.patch.dict(os.environ, SSL_CERT_FILE=os.path.join(certs.certs_of(c), "ca.pem")):
            assert rows(grizzlydb.connect(url_of(c), c.token), "SELECT 1") == [(1,)]


@scenario(start=False, no_asan="it starts no program")
def the_idle_time_is_set_under_its_name_on_macos(_):
    option = socket.TCP_KEEPIDLE
    with socket.socket() as sock, mock.patch.dict(vars(socket), TCP_KEEPALIVE=option):
        del socket.TCP_KEEPIDLE
        grizzlydb.network.set_tcp_options(sock)
        assert sock.getsockopt(socket.IPPROTO_TCP, option) == 1
