"""The Python driver returns to the master, instead of having a replica forward its requests."""
from support.driver import connect, rows, url_of
from support.harness import scenario
from support.metrics import metrics
from support.proxy import Proxy

TABLE = "CREATE TABLE t(n); INSERT INTO t VALUES (0)"


def forwarded(c):
    return sum(sum(metrics(c, node)["grizzly_requests_forwarded_total"].values()) for node in c.replicas())


@scenario()
def an_open_connection_follows_the_master_between_transactions(c):
    def writes_directly():
        nonlocal count
        before = forwarded(c)
        with db:
            db.execute("UPDATE t SET n = n + 1")
        count += 1
        return forwarded(c) == before

    c.ok(TABLE)
    count = 0
    db = connect(c, ",".join(url_of(c, node) for node in [*c.replicas(), c.master()]))
    assert not writes_directly()
    c.wait(writes_directly, 20, "the driver to find the master")
    c.command("switchover").check_returncode()
    c.wait_all_up()
    c.wait(writes_directly, 20, "the driver to find the new master")
    assert rows(db, "SELECT n FROM t") == [(count,)]


@scenario()
def it_stays_if_the_master_is_not_listed(c):
    def respond(request):
        routes.append(request.head.split()[1])
        return request.forward()

    c.ok(TABLE)
    own, other = c.replicas()
    routes = []
    front = Proxy((c.address, c.node_port(other)), respond)
    db = connect(c, f"{url_of(c, own)},{front.url}", isolation_level=None)
    c.wait(lambda: db.execute("UPDATE t SET n = 1") and len(routes) >= 2, 20, "two searches")
    assert set(routes) == {b"/ready"}
