"""The HTTP client between nodes: host names, certificates and retries."""
import contextlib
import os
import shutil
import socket
import ssl

from support import certs
from support.fakes import FakeNode
from support.federation import rows_answer
from support.group import Group
from support.harness import scenario
from support.metrics import metrics


def pool_requests(c):
    return sum(metrics(c)["grizzly_remote_requests_total"].values())


@scenario(start=False, tsan=True, long=True)
def a_worker_reaches_a_partition_by_name_with_reloaded_certificates(ctx):
    g = Group(ctx, 2, tls=True)
    g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (k)")
    key, = g.keys_of(2, "t", "k")
    g.ok("ALTER PARTITION 2 ADDRESS localhost:%d" % g[2].port)
    insert = "INSERT OR REPLACE INTO t VALUES (%d, 1)" % key

    def skips_the_pool():
        before = pool_requests(g[1])
        return g.query(insert).ok and pool_requests(g[1]) == before
    g[1].wait(skips_the_pool, 30, "a write on the worker's own connection")
    large = "x" * 500000
    assert g.query("SELECT ? FROM t WHERE k = ? LIMIT 1", [large, key]).value == large
    assert g.query("SELECT printf('%.500000c', 'x') FROM t WHERE k = ? LIMIT 1", [key]).value == large

    other = certs.make_certs(ctx, os.path.join(ctx.directory, "other"))
    g[2].stop()
    shutil.copytree(other, certs.certs_of(g[2]), dirs_exist_ok=True)
    g[2].tls = certs.trusting(other)
    g[2].start()
    assert "outcome" not in g.query(insert).must_fail(502, "REMOTE_ERROR")
    g[1].wait(lambda: "certificate" in g.query(insert).text, 30, "the certificate to be refused")

    shutil.copytree(other, certs.certs_of(g[1]), dirs_exist_ok=True)
    g[1].tls.load_verify_locations(os.path.join(other, "ca.pem"))
    assert g[1].command("reload").returncode == 0
    g[1].wait(skips_the_pool, 30, "a write with the new CA")


class SecureNode(FakeNode):
    """Has a self-signed certificate."""

    def __init__(self, path, common_name, other_names):
        certs.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout",
                      path + ".key", "-out", path, "-subj", "/CN=" + common_name,
                      *(["-addext", "subjectAltName=" + other_names] if other_names else []))
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(path, path + ".key")
        super().__init__(rows_answer(["a"], [[1]]))

    def serve(self, s):
        super().serve(self.context.wrap_socket(s, server_side=True))


ACCEPTED, WRONG_NAME, UNTRUSTED = '"rows":[[1]]', "target host name", "SSL certificate problem"
CERTIFICATES = (  # the host in the query, the certificate's common name, its alternative names, and the result
    ("localhost", "x", "DNS:localhost", ACCEPTED),
    ("localhost", "x", "DNS:localhost", UNTRUSTED),
    ("localhost", "localhost", "", ACCEPTED),
    ("localhost", "x", "", WRONG_NAME),
    ("localhost", "localhost", "DNS:x", WRONG_NAME),
    ("localhost", "localhost", "IP:127.0.0.1", WRONG_NAME),
    ("db1.a.localhost", "x", "DNS:*.a.localhost", ACCEPTED),
    ("db1.a.localhost", "x", "DNS:db*.a.localhost", WRONG_NAME),
    ("127.0.0.1", "x", "IP:127.0.0.1", ACCEPTED),
    ("127.0.0.1", "127.0.0.1", "", ACCEPTED),
    ("127.0.0.1", "127.0.0.1", "DNS:127.0.0.1,IP:127.0.0.2", WRONG_NAME))


@scenario(start=False)
def another_cluster_needs_a_trusted_certificate_for_its_name(ctx):
    nodes, cases = {}, []
    for i, (host, common_name, other_names, result) in enumerate(CERTIFICATES):
        path = os.path.join(ctx.directory, "%d.pem" % i)
        fake = SecureNode(path, common_name, other_names)
        address = "%s:%d" % (host, fake.port)
        nodes[address] = {"token_file": "token", "tls": {} if result == UNTRUSTED else {"ca_file": path}}
        cases.append((fake, address, result))
    c = ctx.cluster(replicas=0, settings={"remote": {"nodes": nodes}}).start()
    for case, (fake, address, result) in zip(CERTIFICATES, cases):
        c.wait(lambda: result in c.query("SELECT a FROM %s@t" % address).text, 20, str(case))
        assert bool(fake.requests) == (result == ACCEPTED), case
        fake.close()


@scenario(replicas=0)
def localhost_includes_its_ipv6_address(c):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        try:
            listener = socket.create_server(("::1", refusing.getsockname()[1]), family=socket.AF_INET6)
        except OSError as error:
            c.ctx.skip("cannot listen at ::1: %s" % error)
        with contextlib.closing(FakeNode(rows_answer(["a"], [[1]]), listener)) as fake:
            for host in "localhost", "[::1]":
                assert c.query("SELECT a FROM %s:%d@t" % (host, fake.port)).value == 1


@scenario(replicas=0)
def a_cluster_that_refuses_after_a_broken_connection_is_tried_again(c):
    c.ok("CREATE TABLE here(a)")
    for sql in "SELECT a FROM %s@t", "SELECT a FROM here JOIN %s@t USING (a)":
        fake = FakeNode(lambda number, s: fake.listener.shutdown(socket.SHUT_RDWR))
        before = pool_requests(c)
        c.query(sql % fake.address).must_fail(502, "REMOTE_ERROR")
        assert pool_requests(c) - before == 4, sql
        fake.close()
