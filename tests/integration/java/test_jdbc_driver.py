"""The JDBC driver's statements, transactions and parsers, and what it does when its connection fails."""
import contextlib
import os

from support.certs import CLIENTS, certs_of, make_certs, openssl, prepare, trusting
from support.cluster import Cluster
from support.driver import url_of
from support.federation import at
from support.group import Group
from support.harness import Context, scenario
from support.java import NO_ASAN, jdbc_url, run_junit, talk_to_java
from support.local_proxy import LocalProxy
from support.proxy import INTERIM, OWN_ERRORS, Proxy, response


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def parsers_take_any_input(c: Cluster) -> None:
    run_junit(c, "org.grizzlydb.jdbc.ParsersTest")


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN, cases={"directly": (False,), "through_the_proxy": (True,)},
          long=["through_the_proxy"])
def statements_and_transactions_work(c: Cluster, has_proxy: bool) -> None:
    with LocalProxy(c) if has_proxy else contextlib.nullcontext() as proxy:
        variables = {"JDBC_URL": jdbc_url(proxy.url)} if proxy else {}
        run_junit(c, "StatementsTest", "TransactionsTest", **variables)
        run_junit(c, "StreamingTest", options=("-Xmx16m",), **variables)


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def a_batch_is_one_request(c: Cluster) -> None:
    def record(request):
        bodies.append(request.body)
        return request.forward()

    bodies = []
    c.ok("CREATE TABLE t(a)")
    with contextlib.closing(Proxy((c.address, c.port), record)) as between, talk_to_java(c, "Commands") as java:
        for mode in jdbc_url(between.url), "manual":
            assert java.ask(mode) == "ok"
            bodies.clear()
            assert java.ask("batch " + ";".join(["INSERT INTO t VALUES (1)"] * 100)) == "ok"
            assert [body.count(b"INSERT") for body in bodies] == [100]
        assert java.ask("commit") == "ok"
    assert c.query("SELECT count(*) FROM t").value == 200


def lose_response(request):
    request.forward()


def replace_response(request):
    request.forward()
    return OWN_ERRORS["504 in our format"]


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def a_lost_response_has_an_honest_outcome(c: Cluster) -> None:
    def rows():
        return c.query("SELECT count(*) FROM t").value

    c.ok("CREATE TABLE t(a)")
    insert = "INSERT INTO t VALUES (1)"
    with contextlib.closing(Proxy((c.address, c.port), lambda request: INTERIM + request.forward())) as between, \
            talk_to_java(c, "Commands") as java:
        for lose in lose_response, replace_response:
            c.ok("DELETE FROM t")
            assert java.ask(jdbc_url(between.url)) == "ok"
            between.intercept(b"INSERT", lose)
            assert java.ask(insert) == "08007" and rows() == 1
            caught = between.intercept(b"SELECT", lose)
            assert java.ask("SELECT count(*) FROM t") == "1" and caught

            java.ask("manual")
            for earlier in [], [insert]:  # The response to the first statement has the transaction's only baton.
                assert all(java.ask(sql) == "ok" for sql in earlier)
                between.intercept(b"INSERT", lose)
                assert java.ask(insert) == "40001"
                assert [row for row in c.query("SHOW QUERIES", format="objects").rows
                        if row["sql"] != "SHOW QUERIES"] == []  # It holds no lock.
                assert [java.ask(line) for line in (insert, "commit", "rollback")] == ["40001", "40001", "ok"]

            assert java.ask(insert) == "ok"
            between.intercept(b"COMMIT", lose)
            assert java.ask("commit") == "08007" and rows() == 2
            assert [java.ask(line) for line in (insert, "commit")] == ["ok", "ok"] and rows() == 3

        for first in insert, "SELECT 1":  # The BEGIN has not run, whatever the error's code is.
            between.intercept(b"BEGIN", lambda _: response(400, b'{"code":"ARGS_INVALID","message":"refused"}'))
            assert [java.ask(line) for line in (first, insert, "rollback")] == ["07001", "40001", "ok"] and rows() == 3


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def a_new_connection_passes_over_hosts_that_cannot_serve(c: Cluster) -> None:
    no_master = response(503, b'{"code":"NO_MASTER","message":"no master"}')
    with contextlib.closing(Proxy((c.address, c.port), lambda _: no_master)) as cut_off, \
            contextlib.closing(Proxy((c.address, c.port), lambda _: None)) as broken, \
            talk_to_java(c, "Commands") as java:
        assert java.ask(jdbc_url(cut_off.url, broken.url, url_of(c))) == "ok" and java.ask("SELECT 7") == "7"
        assert java.ask("SELECT * FROM " + at(c, "nowhere")) == "42P01"
        assert java.ask(jdbc_url(broken.url, broken.url)) == "08006"


@scenario(timeout_s=120, start=False, no_asan=NO_ASAN)
def a_partitioned_table_has_right_keys_or_none(ctx: Context) -> None:
    g = Group(ctx)
    for table, columns in ("numbered", "id INTEGER PRIMARY KEY, k"), ("named", "k TEXT PRIMARY KEY"):
        g.ok("CREATE TABLE %s(%s)" % (table, columns))
        g.ok("ALTER TABLE %s PARTITION BY (k)" % table)
    with talk_to_java(g[1], "Commands") as java:
        assert java.ask(jdbc_url(url_of(g[1]))) == "ok"
        key = java.ask("keys INSERT INTO numbered(k) VALUES (1)")
        assert key == java.ask("SELECT id FROM numbered")
        assert java.ask("unasked INSERT INTO numbered(k) VALUES (2), (3), (4)") == "ok"
        assert java.ask("keys INSERT INTO named VALUES ('a')") == "ok"
        assert java.ask("SELECT count(*) FROM named") == "1"


@scenario(timeout_s=120, start=False, no_asan=NO_ASAN)
def tls_verifies_both_sides(ctx: Context) -> None:
    c = prepare(ctx, tls=dict(CLIENTS, client_certificates="required"))
    own, foreign = certs_of(c), make_certs(ctx, os.path.join(ctx.directory, "foreign"))
    c.tls = trusting(own, os.path.join(own, "node"))
    c.start()
    url = "jdbc:grizzly://%s:%d/?" % (c.address, c.port)
    identity = "cert_file={0}/node.pem&key_file={0}/node.key".format(own)
    with talk_to_java(c, "Commands", GRIZZLY_CA_FILE="") as java:
        assert java.ask(url + "ca_file=%s/ca.pem&%s" % (own, identity)) == "ok"
        assert java.ask("SELECT length(x'%s')" % ("00" * 100000)) == "100000"
        assert java.ask("SELECT hex(zeroblob(200000))") == "00" * 200000
        for options in "ca_file=%s/ca.pem&%s" % (foreign, identity), identity, "ca_file=%s/ca.pem" % own:
            assert java.ask(url + options) == "08006", options
        assert java.ask(url + "ca_file=%s/node.key" % own) == "08001"
        openssl("pkey", "-in", own + "/node.key", "-out", own + "/pkcs8.key")
        assert java.ask(url + "ca_file=%s/ca.pem&%s" % (own, identity.replace("node.key", "pkcs8.key"))) == "ok"
    with talk_to_java(c, "Commands", GRIZZLY_CA_FILE=own + "/ca.pem") as java:
        assert java.ask(url + identity) == "ok"


@scenario(timeout_s=120, start=False, no_asan=NO_ASAN)
def tls_verifies_the_name(ctx: Context) -> None:
    c = prepare(ctx).start()
    hosts = os.path.join(ctx.directory, "hosts")
    with open(hosts, "w") as f:
        f.write("%s another.test\n" % c.address)
    url = "jdbc:grizzly://%%s:%d/?ca_file=%s/ca.pem" % (c.port, certs_of(c))
    with talk_to_java(c, "-Djdk.net.hosts.file=" + hosts, "Commands") as java:
        assert [java.ask(url % name) for name in (c.address, "another.test")] == ["ok", "08006"]
        assert "another.test found" in java.log.read_text()
