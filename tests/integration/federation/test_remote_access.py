"""Reloads of remote.nodes, client certificates, and the addresses that name the cluster itself."""
import concurrent.futures
import os
import signal
import socket
import threading

from support import certs
from support.fakes import FakeNode
from support.federation import address, rows_answer
from support.harness import scenario
from support.hosts import PORT, Hosts

NODES = ("node1", "node2", "node3")
JOIN = "SELECT t.* FROM mine JOIN %s@t USING (id)"
MINE = "CREATE TABLE mine(id INTEGER PRIMARY KEY); INSERT INTO mine VALUES (1)"
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, %s); INSERT INTO t(id, a, b) VALUES (1, 'a', 'b')"
ROWS = [[1, "a", "b"]]


def entry(c):
    tls = {"tls": {"ca_file": os.path.join(certs.certs_of(c), "ca.pem")}} if c.tls else {}
    return {"token_file": os.path.join(c.data_dir, "token"), "addresses": [address(c)], **tls}


def reload(c, **remote):
    c.config["remote"] = remote
    c.write_config()
    return c.command("reload")


def stranger(port, host="127.0.0.1", family=socket.AF_INET):
    return FakeNode(rows_answer(["n"], [[7]]), socket.create_server((host, port), family=family))


@scenario(tsan=True)
def a_reload_adds_changes_and_removes_entries_on_every_node(a):
    """The two remote schemas have the same number of changes, and the same length."""
    plain, secure = a.ctx.cluster(replicas=0).start(), certs.serve(a.ctx)
    plain.ok(TABLE % "a, b")
    secure.ok(TABLE % "b, a")
    a.ok(MINE)
    sql, stop, swapped = JOIN % "crm:1", threading.Event(), [[1, "b", "a"]]

    def on_every_node():
        return [a.ok(sql, node=node, consistency="stale")["rows"] for node in NODES]

    def keep_reading():
        while not stop.is_set():
            assert a.ok(sql)["rows"] in (ROWS, swapped)
    a.wait_converged()
    a.query(sql).must_fail(403, "FORBIDDEN")
    said = reload(a, nodes={"crm:1": entry(plain)}).stdout
    assert "remote clusters are in force" in said and "stopped" not in said, said
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(keep_reading)
        try:
            for remote, rows in ((plain, ROWS), (secure, swapped)) * 2:
                assert reload(a, nodes={"crm:1": entry(remote)}).returncode == 0
                assert on_every_node() == [rows] * 3
        finally:
            stop.set()
        reader.result()
    assert reload(a, nodes={"crm:1": dict(entry(plain), addresses=[])}).returncode != 0
    assert on_every_node() == [swapped] * 3
    assert "remote clusters" not in reload(a, nodes={"crm:1": entry(secure)}).stdout
    for change, message in (({"token_file": "token"}, "refused the token"), ({"tls": {}}, "certificate")):
        reload(a, nodes={"crm:1": dict(entry(secure), **change)})
        assert message in a.query(sql).must_fail(502, "REMOTE_ERROR")["message"]
    allowed = "x.localhost:%d" % plain.port
    a.query(JOIN % allowed).must_fail(403, "FORBIDDEN")
    reload(a, allow=[allowed])
    for node in NODES:
        a.query(sql, node=node, consistency="stale").must_fail(403, "FORBIDDEN")
        assert "asks for a token" in a.query("SELECT * FROM %s@t" % allowed, node=node).text


@scenario(start=False, cases={"required": ("required", True), "optional_and_not_trusted": ("optional", False),
                              "required_and_not_trusted": ("required", False)})
def the_certificate_goes_to_a_remote_cluster_that_requires_one(ctx, mode, is_trusted):
    a, b = certs.prepare(ctx), certs.prepare(ctx, tls={"client_certificates": mode, "client_ca_file": "clients.pem"})
    with open(os.path.join(b.data_dir, "clients.pem"), "w") as out:
        for c in (b, a) if is_trusted else (b,):
            with open(os.path.join(certs.certs_of(c), "ca.pem")) as ca:
                out.write(ca.read())
    b.tls = certs.trusting(certs.certs_of(b), os.path.join(certs.certs_of(b), "client"))
    b.start().ok(TABLE % "a, b")
    a.start().ok(MINE)
    reload(a, nodes={"crm:1": entry(b)})
    write = a.query("INSERT INTO crm:1@t(a) VALUES (?)", ["x" * 500000])
    if mode == "required" and not is_trusted:
        assert "cannot be reached: 127.0.0.1:%d: TLS" % b.port in write.must_fail(502, "REMOTE_ERROR")["message"]
    else:
        assert write.must()["last_insert_id"] == 2
        assert a.ok(JOIN % "crm:1")["rows"] == ROWS


@scenario(start=False, cases={"plain": [False], "tls": [True]})
def localhost_and_a_new_replica_name_the_cluster(ctx, tls):
    c = certs.serve(ctx, replicas=2) if tls else ctx.cluster().start()
    c.ok(MINE + ";" + TABLE % "a, b")
    port = c.node_port("node4")
    c.ok("ADD REPLICA 127.0.0.1:%d" % port)
    for name in ("127.0.0.1:%d" % port, "localhost:%d" % port, "LocalHost:%d" % c.port):
        for node in NODES + ("node4",):
            assert c.ok("SELECT * FROM %s@t" % name, node=node)["rows"] == ROWS
            assert c.ok(JOIN % name, node=node)["rows"] == ROWS
            assert c.ok("UPDATE %s@t SET a = a" % name, node=node)["rows_affected"] == 1


@scenario()
def a_program_at_a_nodes_port_gets_no_token(c):
    c.ok(TABLE % "a, b")
    down, removed = c.replicas()
    c.ok("REMOVE REPLICA " + address(c, removed))
    successor = c.wait(lambda: stranger(c.node_port(removed)), 20, "the port to be free")
    for node in (c.master(), down):
        assert c.ok("SELECT * FROM %s@t" % address(c, removed), node=node)["rows"] == [[7]]
    assert not any(c.token in head for head, _ in successor.requests)
    pid = c.pid(down)
    supervisor = c.freeze("supervisor")
    try:
        os.kill(pid, signal.SIGKILL)
        squatter = c.wait(lambda: stranger(c.node_port(down)), 20, "the port to be free")
        assert c.ok("SELECT * FROM %s@t" % address(c, down), consistency="stale")["rows"] == ROWS
        assert squatter.requests == []
    finally:
        c.thaw(supervisor)


@scenario(replicas=0)
def a_program_on_the_other_loopback_address_gets_no_token(c):
    try:
        other = stranger(c.port, "::1", socket.AF_INET6)
    except OSError as e:
        c.ctx.skip("no IPv6 loopback address: %s" % e)
    c.ok(TABLE % "a, b")
    assert c.ok("SELECT * FROM localhost:%d@t" % c.port)["rows"] == ROWS
    assert c.ok("SELECT * FROM [::1]:%d@t" % c.port)["rows"] == [[7]]
    assert [c.token in head for head, _ in other.requests] == [False]


@scenario(replicas=0)
def the_refusal_of_the_example_token_says_where_the_real_one_is(c):
    for body, header in (('{"sql":"SELECT 1","token":"secure_token_2026"}', None), ("{}", "secure_token_2026")):
        message = c.client().request("POST", "/query", body, token=header).must_fail(401, "UNAUTHORIZED")["message"]
        assert message.startswith("a valid token is needed") and "data/token" in message and "GRIZZLY_TOKEN" in message


@scenario(start=False, long=True)
def each_hosts_addresses_name_the_cluster(ctx):
    hosts = Hosts(ctx, count=2, names=True, tls=True).start()
    hosts[1].ok(MINE + ";" + TABLE % "a, b")
    names = ["%s:%d" % (host.name, port) for host in hosts for port in (PORT, host.node_port(host.own_node()))]
    for host in hosts:
        for name in names + ["localhost:%d" % PORT]:
            assert host.ok("SELECT * FROM %s@t" % name)["rows"] == ROWS
            assert host.ok(JOIN % name)["rows"] == ROWS


@scenario(start=False)
def a_token_leaves_the_machine_unencrypted_only_by_choice(ctx):
    """The name leads to this machine too, but its text does not show that."""
    far = ctx.cluster(replicas=0).start()
    far.ok("CREATE TABLE t(a); INSERT INTO t VALUES (7)")
    clear = dict(entry(far), addresses=[address(far), "far.localhost:%d" % far.port])
    near = ctx.cluster(replicas=0, settings={"remote": {"nodes": {"crm:1": clear}}}).start()
    assert "unencrypted" in near.query("SELECT a FROM crm:1@t").must_fail(403, "FORBIDDEN")["message"]
    near.wait(lambda: any("unencrypted" in p["message"] for p in near.status()["problems"]), 20, "the problem")
    for command in ["check-config"], ["restart", "all"]:
        done = near.command(*command)
        assert done.returncode != 0 and "unencrypted" in done.stderr, command
    assert reload(near, nodes={"crm:1": dict(clear, insecure=True)}).returncode == 0
    assert near.query("SELECT a FROM crm:1@t").value == 7
    assert reload(near, nodes={"crm:1": clear}).returncode != 0
    near.config["insecure"] = True
    near.write_config()
    assert near.command("check-config").returncode == 0
