"""http_read_port: an endpoint on which every node accepts."""
from support.client import Client
from support.harness import scenario
from support.host_checks import fails, succeeds


@scenario(start=False)
def reads_spread_over_the_nodes_and_all_else_reaches_the_master(ctx):
    c = ctx.cluster()
    port = c.config["http_read_port"] = c.port + 50
    c.write_config()
    c.start()
    lsn = c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (1)")["lsn"]
    clients = {}

    def reaches_all():
        client = Client("127.0.0.1", port, c.token)
        answer = client.query("SELECT v FROM t", min_lsn=lsn)
        assert answer.value == 1
        clients[answer.json["node"]] = client
        return len(clients) == 3

    c.wait(reaches_all, 20, "an answer of each node")
    for node, client in clients.items():
        assert client.query("SELECT v FROM t", consistency="linearizable").must()["node"] == c.master()
        assert client.query("UPDATE t SET v = v + 1").must()["node"] == c.master()
        assert c.ok("SELECT v FROM t", node=node)["node"] == c.master()
        assert c.client(node).request("GET", "/master", token=None).http == (200 if node == c.master() else 503)

    refused = ctx.cluster(replicas=0, settings={"http_read_port": port}).command("run")
    assert refused.returncode != 0 and "http_read_port" in refused.stderr, refused


@scenario(replicas=1)
def a_restarted_node_does_not_join_the_read_port_of_another_cluster(c):
    other = c.ctx.cluster(replicas=0, settings={"http_read_port": c.port + 50}).start()
    c.config["http_read_port"] = c.port + 50
    c.write_config()
    fails(c.command("restart", "all"), 1, "is not restarted", "http_read_port", other.data_dir)
    replica, = c.replicas()
    c.kill(replica)
    c.wait(lambda: "http_read_port" in c.node(replica).get("reason", ""), 20, "the refusal to start the replica")

    other.stop()
    c.wait_all_up()
    succeeds(c.command("restart", "all"))
    assert Client("127.0.0.1", c.port + 50, c.token).query("SELECT 1").value == 1


@scenario(start=False)
def min_lsn_holds_in_a_group_beside_max_lag_ms(ctx):
    c = ctx.cluster(replicas=1)
    port = c.config["http_read_port"] = c.port + 50
    c.write_config()
    c.start()
    lsn = c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id)")["lsn"]
    c.wait_converged()

    def reach_replica():
        client = Client("127.0.0.1", port, c.token)
        return client.query("SELECT * FROM t WHERE id = 1", max_lag_ms=60000).must()["node"] != c.master() and client

    client = c.wait(reach_replica, 20, "an answer of the replica")
    assert client.query("SELECT * FROM t WHERE id = 1", max_lag_ms=60000, min_lsn=lsn).must()["node"] == c.master()
