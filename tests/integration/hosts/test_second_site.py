"""A READONLY replica at a second site takes over from a lost one, as docs/operate/second-site.md describes."""
import contextlib
import os
import secrets
import shutil
import sqlite3

from support import network, s3_mock
from support.client import Answer, Client
from support.documents import blocks, read_document
from support.harness import Context, scenario
from support.host_checks import succeeds
from support.hosts import PORT, Host, Hosts
from support.peers import Peers
from support.service_hosts import (WITHOUT_SELFTEST, await_bucket, give_to_service, home, install_on_all, make_setup,
                                   prepare_host, production_steps, replaced, start_service, type_here, type_on)

NAMES = ["%s-%d.example.org" % (site, n) for site in ("db", "dr") for n in (1, 2, 3)]


def notes(host: Host, **options: str) -> list[str]:
    return [note for note, in host.query("SELECT note FROM drill ORDER BY rowid", **options).rows]


def await_note(standby: Host, note: str) -> None:
    standby.wait(lambda: note in notes(standby, node=standby.own_node(), consistency="stale"), 30, "the standby's copy")


def start_first_site(hosts: Peers, first_site: list[Host], add_names: str) -> str:
    """Gives all hosts the files of docs/start/production.md. Returns an application's token."""
    ctx = hosts.ctx
    store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
    steps = production_steps(hosts[1], store)
    make_setup(ctx, steps)
    type_here(ctx, add_names)
    for host in hosts:
        prepare_host(host)
    install_on_all(first_site, steps["install"])
    hosts.wait_voters(*first_site)
    type_on(hosts[1], steps["add_tokens"])
    return (home(hosts[1]) / "shop.token").read_text().strip()


@scenario(start=False, timeout_s=300, long=True,
          full_only="six hosts and a bucket; test_hosts_operators.py has the recovery of a READONLY replica")
def the_page_leads_to_the_second_site_and_back(ctx: Context) -> None:
    def add_standby() -> None:
        type_on(standby, wait_on_standby)
        standby.wait(lambda: standby.status()["standby"], 20, "the standby")
        type_on(first, add_replica)
        hosts.wait(lambda: standby.node(standby.own_node())["member"] == "readonly", 20, "the READONLY replica")

    def write(host: Host, note: str) -> None:
        application = Client(host.address, PORT, token, keep_alive=False, tls=host.tls)
        host.wait(lambda: application.query("INSERT INTO drill VALUES (?)", [note], request_id=note).must(), 30, note)

    hosts = Peers(ctx, 6, names=NAMES)
    first_site, second_site = hosts.all[:3], hosts.all[3:]
    first, standby = first_site[0], second_site[0]
    page = replaced(read_document(first, "docs/operate/second-site.md"), WITHOUT_SELFTEST)
    (add_names, wait_on_standby, add_replica, look, recover, grow, disable, save_and_empty, rejoin, remove_second_site,
     *_) = (body for _, _, body in blocks(page))
    token = start_first_site(hosts, first_site, add_names)
    add_standby()
    first.ok("CREATE TABLE drill(note TEXT)")
    write(first, "replicated")
    await_note(standby, "replicated")
    hosts.wait(lambda: not any(host.status()["problems"] for host in hosts.running()), 30, "no problem")

    # The last write reaches the standby only through the bucket.
    hosts.isolate(standby)
    write(first, "archived")
    await_bucket(hosts, first_site)
    for host in first_site:
        host.power_off()
    hosts.net.heal()
    assert "The best that survives is" in type_on(standby, look.rstrip() + " || test $? = 1")
    give_to_service(standby)
    type_on(standby, recover)
    write(standby, "recovered")
    assert notes(standby) == ["replicated", "archived", "recovered"]

    for host in second_site[1:]:
        type_on(host, grow)
    hosts.wait_voters(*second_site)
    await_bucket(hosts, second_site)
    term = standby.status()["term"]

    # The old hosts start while the sites are apart. They are a cluster of their own, and harm neither data nor bucket.
    hosts.net.cut([host.number for host in first_site], [host.number for host in second_site])
    for host in first_site:
        hosts.net.plug(host.number)
        start_service(host)
    write(first, "split")
    write(standby, "grown")
    assert notes(first) == ["replicated", "archived", "split"]
    assert (notes(standby), standby.status()["term"]) == (["replicated", "archived", "recovered", "grown"], term)
    hosts.wait(lambda: "another history" in str(first.status()["problems"]), 30, "the old hosts to leave the bucket")
    await_note(first, "split")
    hosts.net.heal()
    hosts.wait(lambda: any(name.endswith(".removed") for name in os.listdir(first.data_dir)), 30, "the old node's end")
    for host in first_site:
        type_on(host, disable + save_and_empty)
    with contextlib.closing(sqlite3.connect(home(first) / "before-recovery.db")) as saved:
        assert ("split",) in saved.execute("SELECT note FROM drill").fetchall()

    for host in first_site:
        type_on(host, rejoin)
    hosts.wait_voters(*hosts)
    type_on(first, remove_second_site)
    hosts.wait_voters(*first_site)
    for host in second_site:
        type_on(host, disable)
    type_on(standby, save_and_empty.splitlines()[-1])
    add_standby()
    write(first, "back")
    await_note(standby, "back")
    expected = ["replicated", "archived", "recovered", "grown", "back"]
    assert notes(first) == expected

    await_bucket(hosts, first_site)
    type_on(first, "grizzly-supervisor restore --from $(grep -o 's3://[^\"]*' /etc/grizzly/settings.json) "
                   "--settings /etc/grizzly/settings.json --replicas 0 --data-dir copy\n"
                   "grizzly-supervisor backup --offline --to copy.db --data-dir copy")
    with contextlib.closing(sqlite3.connect(home(first) / "copy.db")) as restored:
        assert [note for note, in restored.execute("SELECT note FROM drill ORDER BY rowid")] == expected


@scenario(start=False, timeout_s=180, long=True, cases={"current": (False,), "behind": (True,)},
          full_only={"current": "the other case has the same steps"})
def a_group_recovers_on_standbys_that_are(ctx: Context, is_behind: bool) -> None:
    def endpoint(host: Host) -> str:
        return "%s:%d" % (host.address, PORT)

    hosts = Hosts(ctx, 4, settings={"remote": {"allow": ["*:*"]}})
    one, two, standby_one, standby_two = hosts
    one.start()
    token_file = shutil.copy(os.path.join(one.data_dir, "token"), two.data_dir)
    two.config.update(cluster=secrets.token_hex(16), replicas=0)
    two.write_config()
    two.start()
    for voter, standby in (one, standby_one), (two, standby_two):
        standby.start_supervisor("--standby", "--insecure", "--bind", standby.address, "--token-file", token_file)
        standby.wait(lambda: standby.status()["standby"], 20, "the standby")
        succeeds(voter.command("add-replica", endpoint(standby), "--readonly"))
    one.ok("ADD PARTITION " + endpoint(two))
    one.ok("REBALANCE PARTITIONS")
    one.wait(lambda: [row[2] for row in one.query("SHOW PARTITIONS").rows] == ["up", "up"], 30, "the rebalance")
    one.ok("CREATE TABLE t(k INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (k)")
    one.ok("INSERT INTO t VALUES " + ", ".join("(%d, 1)" % k for k in range(20)))
    one.wait_converged()
    two.wait_converged()
    if is_behind:
        hosts.net.cut([two.number], [standby_two.number])
        one.ok("UPDATE t SET v = 2")
        one.wait_converged()

    one.power_off()
    two.power_off()
    for standby in standby_one, standby_two:
        standby.stop()
        succeeds(standby.command("recover", "--accept-loss"))
        standby.wait(standby.master, 30, "the standby to be the master")

    def readdress(sql: str) -> Answer:
        """Repeats the statement until the partitions have reached each other."""
        def decided() -> Answer | None:
            answer = standby_one.query(sql, timeout_ms=60000)
            return answer if answer.ok or answer.code == "CONFLICT" else None
        return standby_one.wait(decided, 60, sql)

    statement = "ALTER PARTITION 2 ADDRESS " + endpoint(standby_two)
    if is_behind:
        assert "lacks its last writes" in readdress(statement).must_fail(409, "CONFLICT")["message"]
    readdress(statement + " CONFIRM" * is_behind).must()
    readdress("ALTER PARTITION 1 ADDRESS " + endpoint(standby_one)).must()
    for standby in standby_one, standby_two:
        rows = standby.wait(lambda: standby.query("SELECT v, count(*) FROM t GROUP BY v").rows, 30, "both partitions")
        assert [v for v, _ in rows] == ([1, 2] if is_behind else [1]) and sum(count for _, count in rows) == 20
    assert standby_two.ok("UPDATE t SET v = 3")["rows_affected"] == 20
    addresses = [row[1] for row in standby_two.query("SHOW PARTITIONS").rows]
    assert addresses == [endpoint(standby_one), endpoint(standby_two)]
