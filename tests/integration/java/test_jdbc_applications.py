"""Java applications run through kills of the master: unaware behind the proxy, and with true errors without it."""
from support.certs import certs_of
from support.cluster import Cluster
from support.driver import url_of
from support.harness import Context, scenario
from support.hosts import Hosts
from support.java import NO_ASAN, Dialogue, jdbc_url, run_junit, talk_to_java
from support.local_proxy import LocalProxy

MORE_ROUNDS = {"20_kills": "only adds rounds to 2_kills"}


def kill_masters(c: Cluster, load: Dialogue, kills: int, transactions: int) -> set[str]:
    """Load.java has the commands. Every second kill hits a transaction in its middle, and the others come at any
    moment. Returns how the former have ended."""
    outcomes = set()
    for kill in range(kills):
        assert load.ask(str(transactions // kills)) == "done"
        master = c.master()
        if kill % 2 == 0:
            assert load.ask("hold") == "held"
            c.kill(master)
            outcomes.add(load.ask())
        else:
            c.kill(master)
        assert load.ask("10") == "done"
        c.wait_all_up()
    return outcomes


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def spring_works(c: Cluster) -> None:
    run_junit(c, "SpringTest")


@scenario(timeout_s=300, no_asan=NO_ASAN, long=["20_kills"], full_only=MORE_ROUNDS,
          cases={"2_kills": (2, 100), "20_kills": (20, 5000)})
def spring_behind_the_proxy_notices_none_of(c: Cluster, kills: int, transactions: int) -> None:
    with LocalProxy(c) as proxy:
        with talk_to_java(c, "Bank", JDBC_URL=jdbc_url(proxy.url)) as bank:
            assert kill_masters(c, bank, kills, transactions) == {"committed"}
        assert proxy.count("replays_total") >= kills // 2
    assert c.query("SELECT count(*) FROM payment").rows[0][0] >= transactions


@scenario(timeout_s=300, no_asan=NO_ASAN, long=["20_kills"], full_only=MORE_ROUNDS,
          cases={"2_kills": (2, 100), "20_kills": (20, 2000)})
def connections_to_several_hosts_survive(c: Cluster, kills: int, transactions: int) -> None:
    url = jdbc_url(*(url_of(c, node) for node in [c.master(), *c.replicas()]))
    with talk_to_java(c, "Survivors", JDBC_URL=url) as survivors:
        assert kill_masters(c, survivors, kills, transactions) == {"failed"}


@scenario(start=False, timeout_s=300, no_asan=NO_ASAN, long=True)
def connections_survive_a_host_that_falls_silent(ctx: Context) -> None:
    hosts = Hosts(ctx, tls=True).start()
    c = hosts.master()
    url = jdbc_url(*map(url_of, [c, *hosts.others(c)])) + "?tls=true&timeout=5&ca_file=%s/ca.pem" % certs_of(c)
    with talk_to_java(c, "Survivors", JDBC_URL=url) as survivors:
        assert survivors.ask("20") == "done" and survivors.ask("hold") == "held"
        c.power_off()
        assert survivors.ask() == "failed" and survivors.ask("20") == "done"
