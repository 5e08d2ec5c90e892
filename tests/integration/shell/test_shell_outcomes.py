"""What the shell reports of a write is what happened, also behind a proxy."""
import subprocess

from support.faults import Faults
from support.group import Group
from support.harness import scenario
from support.proxy import OWN_ERRORS, Proxy, response
from support.transfer import grizzly, save

ADD = "UPDATE account SET n = n + %d"
ENDLESS = "(WITH RECURSIVE endless(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM endless) SELECT max(i) FROM endless)"
LIKE_OURS = {"502": (response(502, b'{"status":"error","code":"REMOTE_ERROR","message":"gateway"}'),),
             "504": (OWN_ERRORS["504 in our format"],)}


def start(c):
    c.ok("CREATE TABLE account(n CHECK (n >= 0)); INSERT INTO account VALUES (0)")
    return Proxy((c.address, c.port))


def shell(c, url, sql, code=0, options=()):
    """Returns its errors."""
    done = subprocess.run(["grizzly", "--url", url, *options, sql],
                          env=dict(c.environment(), GRIZZLY_TOKEN=c.token),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stderr
    return done.stderr


def balance(c):
    return c.query("SELECT n FROM account").value


TRANSACTIONS = {"begin": ("BEGIN; %s; SELECT 1; %s; COMMIT",),
                "savepoint": ("SAVEPOINT a; %s; SAVEPOINT b; %s; RELEASE b; RELEASE a",)}


@scenario(replicas=0, cases=TRANSACTIONS)
def a_scripts_transaction_is_one_request_that_commits_once(c, script):
    proxy = start(c)
    caught = proxy.intercept(b"UPDATE", lambda request: request.forward() and None)
    shell(c, proxy.url, script % (ADD % 1, ADD % 2))
    assert b"COMMIT" in caught[0].body and balance(c) == 3


@scenario(replicas=0)
def a_host_that_drains_takes_writes(c):
    draining = response(503, b'{"status":"error","code":"NO_MASTER","message":"draining","role":"master","term":1}')
    proxy = start(c)
    proxy.handle = lambda request: draining if b"/ready " in request.head else request.forward()
    shell(c, proxy.url, ADD % 1, options=["--retry-for", "0"])
    assert balance(c) == 1


@scenario(replicas=0)
def a_proxys_error_is_no_refusal(c):
    proxy = start(c)
    for count, error in enumerate(OWN_ERRORS.values(), 1):
        proxy.intercept(b"UPDATE", lambda request: request.forward() and error)
        shell(c, proxy.url, "SELECT 1; " + ADD % 1)
        proxy.intercept(b"COMMIT", lambda request: request.forward() and error)
        shell(c, proxy.url, "BEGIN; %s;\n.mode csv\nCOMMIT" % (ADD % 1))
        assert balance(c) == 2 * count


def intercept_all(proxy, text, handle):
    """Returns a list that gets each request with this text."""
    caught = []

    def choose(request):
        if text not in request.body:
            return request.forward()
        caught.append(request)
        return handle(request)

    proxy.handle = choose
    return caught


@scenario(replicas=0, cases=LIKE_OURS)
def the_outcome_is_unknown_if_the_proxy_keeps_failing(c, error):
    proxy = start(c)
    intercept_all(proxy, b"UPDATE", lambda request: request.forward() and error)
    assert "not known whether" in shell(c, proxy.url, ADD % 1, 3, ["--retry-for", "1"])
    assert balance(c) == 1


@scenario(replicas=0)
def the_servers_own_timeout_is_final(c):
    def with_header(request):
        return request.forward().replace(b"\r\n", b"\r\nX-Request-Id: node1-1\r\n", 1)

    proxy = start(c)
    options = ["--timeout", "0.2"]
    for sql in "SELECT " + ENDLESS, "UPDATE account SET n = " + ENDLESS:
        message = shell(c, "http://%s:%d" % proxy.far, sql, 1, options)
        assert "time" in message and len(message.splitlines()) == 1
        caught = intercept_all(proxy, b"endless", with_header)
        assert len(shell(c, proxy.url, sql, 1, options).splitlines()) == 1
        assert len(caught) == 1


@scenario(replicas=0)
def the_late_copy_of_a_failed_write_has_no_effect(c):
    proxy = start(c)
    caught = proxy.intercept(b"UPDATE", lambda _: OWN_ERRORS["504"])
    assert "CHECK constraint" in shell(c, proxy.url, ADD % -30, 1)
    c.ok(ADD % 100)
    caught[0].forward()
    assert balance(c) == 100


@scenario(replicas=0, settings={"retries": {"age_min_ms": 0, "count_max": 2}},
          cases={"new": ("",), "reused": ("SELECT 1; ",)})
def a_write_whose_record_is_gone_is_not_repeated(c, before):
    def lose_response_and_record(request):
        request.forward()
        for _ in range(3):
            shell(c, "http://%s:%d" % proxy.far, ADD % 0)

    proxy = start(c)
    proxy.intercept(b"UPDATE", lose_response_and_record)
    assert "not known whether" in shell(c, proxy.url, before + ADD % 1, 3)
    assert balance(c) == 1


@scenario(start=False)
def an_import_retries_nothing_whose_record_any_partition_may_have_discarded(ctx):
    def run_import(amount, offset_s, **expected):
        def lose_response(request):
            request.forward()
            faults.switch("mono", "offset %d" % offset_s, "-")

        caught = proxy.intercept(b"%d" % amount, lose_response)
        grizzly(c, "--url", proxy.url, "import", save(c, "n\n%d\n" % amount, "%d.csv" % offset_s), "--table", "account",
                **expected)
        assert b"request_id" in caught[0].body

    faults, c = Faults(ctx), Group(ctx)[1]
    proxy = start(faults.prepare(c))
    run_import(70007000700, 300)
    run_import(90009000900, 300 + 600, code=None, says=["older than the idempotency records"])
    assert c.query("SELECT count(*) FROM account").value == 3
