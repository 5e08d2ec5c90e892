"""Hosts that are known by name, and hosts that change their addresses."""
import os
import shutil
import uuid

from support import network
from support.harness import scenario
from support.host_checks import Rows, await_warning, empty, fails, get, settled, succeeds
from support.hosts import PORT, Hosts

LONGEST_NAME = ".".join(["a" * 63, "b" * 63, "c" * 63, "d" * 61])


def book_of(host):
    directory = os.path.join(host.data_dir, "addresses")
    names = os.listdir(directory) if os.path.isdir(directory) else []
    return {name: os.readlink(os.path.join(directory, name)) for name in names if not name.startswith(".")}


def nodes_of(host):
    return {node["id"]: node["host"] for node in host.status()["nodes"]}


def start_with_token_of(host, member):
    """Starts a separate cluster, like a staging copy."""
    host.config.update(cluster=uuid.uuid4().hex, replicas=0)
    host.write_config()
    shutil.copy(os.path.join(member.data_dir, "token"), host.data_dir)
    host.start().ok("CREATE TABLE t(n)")


def check_untouched(staging):
    assert staging.query("SELECT count(*) FROM t").value == 0
    assert len(nodes_of(staging)) == 1 and not os.path.exists(os.path.join(staging.data_dir, "outdated"))


@scenario(start=False, long=True)
def hosts_keep_their_nodes_at_other_addresses(ctx):
    hosts = Hosts(ctx, 4, tls=True, names=["db-1.example.org", "db-2.example.org", LONGEST_NAME, "staging"]).start(3)
    first, second, third, staging = hosts
    members = [first, second, third]
    rows = Rows(hosts)
    names = {"node%d" % host.number: host.name for host in members}
    assert nodes_of(second) == names and third.status()["endpoint"] == "%s:%d" % (LONGEST_NAME, PORT)
    assert LONGEST_NAME + ":8083" in second.query("SHOW REPLICAS").text
    assert LONGEST_NAME + ":8083" in succeeds(first.command("status"))
    assert first.query("SELECT host FROM _grizzly_members ORDER BY 1").rows == [[n] for n in sorted(names.values())]
    nodes = get(second, "/nodes").json
    assert nodes["node3"]["api_addr"] == "https://%s:8080" % LONGEST_NAME and nodes["node3"]["reachable"]
    assert get(second, "/db/query?redirect&q=SELECT+1").headers["location"].startswith("https://%s:8080/" % first.name)

    # Another cluster inherits the address of a host, and DNS still leads there.
    third.move(13)
    staging.move(3)
    hosts.net.plug(staging.number, staging.place)
    start_with_token_of(staging, first)
    hosts.all.remove(staging)
    await_warning(first, "its address 10.77.0.3 now belongs to host staging")
    rows.add(second)
    third.power_on()
    rows.check()
    assert book_of(first) == {second.name: second.address, third.name: network.address(13)}
    hosts.move_master(third)
    rows.add(first)

    for host, place in zip(members, [2, 13, 1]):
        host.move(place)
    hosts.set_dns()
    for host in members:
        host.power_on()
    rows.add(second)
    rows.check()
    assert nodes_of(first) == names

    # Two hosts exchange their addresses, so the third needs two links to each of those addresses.
    first.move(13)
    second.move(2)
    hosts.set_dns()
    first.power_on()
    second.power_on()
    hosts.wait(lambda: book_of(third) == {host.name: host.address for host in (first, second)}, 20, "both addresses")
    rows.check()

    # All three exchange their addresses. A majority finds each other without DNS, and the commands never need it.
    hosts.set_dns({})
    third.move(13)
    await_warning(first, "is away: its name has no address")
    first.move(2)
    second.move(1)
    for host in members:
        host.power_on()
    hosts.wait(lambda: any(host.status()["master"] for host in members), 20, "a master")
    hosts.set_dns()  # depending on the order of the starts, two hosts have not met yet
    rows.add(second)
    rows.check()
    hosts.set_dns({})
    hosts.move_master(first)
    succeeds(second.command("restart", "node3"))
    succeeds(second.command("backup", "--node", "node1", "--to", os.path.join(ctx.directory, "backup.db")))
    succeeds(second.run(second.supervisor_bin, "token", "add", "app", "--role", "read", "--data-dir", second.data_dir))
    succeeds(first.command("stop", "--all"), second.name, third.name)
    check_untouched(staging)
    assert staging.status()["warnings"] == []


@scenario(start=False)
def one_current_dns_record_connects_all_hosts(ctx):
    hosts = Hosts(ctx, tls=True, names=True).start()
    first, second, third = hosts
    rows = Rows(hosts)
    stale = {host.name: host.address for host in hosts}
    for host, place in zip(hosts, [11, 12, 13]):
        host.move(place)
    hosts.set_dns({**stale, first.name: first.address})
    for host in hosts:
        host.power_on()
    hosts.wait(lambda: book_of(second)[third.name] == third.address and book_of(third)[second.name] == second.address,
               30, "the hosts with stale records to find each other")
    rows.add(second)
    rows.check()
    first.power_off()
    rows.add(third)


@scenario(start=False)
def hosts_with_only_ipv6_serve_and_stop_while_dns_hangs(ctx):
    hosts = Hosts(ctx, names=True, ipv6=True).start()
    first, second, third = hosts
    rows = Rows(hosts)
    hosts.dns.hang()
    rows.add(second)
    rows.check()
    assert not hosts.dns.was_asked()

    first.move(11)
    hosts.wait(hosts.dns.was_asked, 20, "a lookup of the host that is away")
    rows.add(second)
    first.power_on()
    rows.add(first)
    rows.check()
    assert book_of(third)[first.name] == "fd77::11"
    shell = os.path.join(ctx.build_dir, "grizzly")
    succeeds(first.run(shell, "--data-dir", first.data_dir, "SELECT 6 * 7"), "42")
    settled(second, "REMOVE REPLICA %s:%d" % (third.name.upper(), PORT)).must()
    hosts.wait(lambda: third.name not in book_of(first), 20, "the removed host to leave the address book")
    second.stop()  # its lookup would last for minutes


@scenario(start=False)
def a_request_that_is_forwarded_to_another_cluster_is_sent_again(ctx):
    hosts = Hosts(ctx, 3).start(2)
    first, second, staging = hosts
    rows = Rows(hosts)
    start_with_token_of(staging, first)
    hosts.all.remove(staging)
    for token in [True, "another-token"]:
        staging.client().request("POST", "/query", '{"sql":"INSERT INTO t VALUES (1)"}', token=token,
                                 headers={"Grizzly-Cluster": first.config["cluster"]}).must_fail(503, "NO_MASTER")

    # The next three connections to the master's HTTP port reach the other cluster.
    assert hosts.master() is first
    with second.inside():
        network.nft("add table ip wrong", "add chain ip wrong out { type nat hook output priority 0; }",
                    "add rule ip wrong out ip daddr %s tcp dport %d numgen inc mod 1000 < 3 counter dnat to %s" % (
                        first.address, PORT + 1, staging.address))
    second.ok("INSERT INTO t VALUES (2)")
    assert "packets 3 " in succeeds(second.run("nft", "list", "table", "ip", "wrong"))
    rows.count += 1
    rows.check()
    check_untouched(staging)


@scenario(start=False)
def set_address_checks_the_host_and_the_address(ctx):
    hosts = Hosts(ctx, 2)
    first, second = hosts
    hosts.start()
    new = network.address(12)
    fails(first.command("set-address", second.address, "--to", new), 1, "the supervisor runs", "stop --data-dir")
    first.power_off()
    fails(first.command("set-address", "--to", new), 2, "the host is missing")
    fails(first.command("set-address", second.address), 2, "--to is missing")
    for bad in ("db-2", "10.1.0", new + ":8080", "0.0.0.0", "127.0.0.1", "224.0.0.1", "255.255.255.255", "0::0",
                "ff02::1", "1" * 300):
        fails(first.command("set-address", second.address, "--to", bad), 2, "--to takes the IP address")
    for bad in (new, "../token", "node2", "a" * 300):
        fails(first.command("set-address", bad, "--to", new), 2, "is not a host", first.address + ", " + second.address)
    fails(ctx.cluster().command("set-address", second.address, "--to", new), 2, "multi-host")
    assert book_of(first) == {}

    succeeds(first.command("set-address", second.address, "--to", first.address), "warning: host " + first.address)
    succeeds(first.command("set-address", second.address, "--to", "[FD00:0::2]"))
    assert book_of(first) == {second.address: "fd00::2"}
    succeeds(first.command("set-address", second.address, "--to", second.address))
    assert book_of(first) == {}


@scenario(start=False)
def a_cluster_of_ip_addresses_moves_and_gets_names(ctx):
    hosts = Hosts(ctx, 4, names=[None, None, None, "db-4"])
    first, second, third, named = hosts
    members = [first, second, third]
    hosts.set_dns({"db-3": third.address, named.name: named.address})
    hosts.start(2)
    rows = Rows(hosts)
    options = third.join_options(first)
    third.start_supervisor(*options[:2], "--standby", *options[4:])
    hosts.wait(lambda: third.command("status").returncode != 3, 20, "the host on standby")
    succeeds(first.command("add-replica", "db-3:%d" % PORT))
    rows.check()
    assert nodes_of(first)["node3"] == third.address and not any(map(book_of, members))

    new = {host.address: network.address(10 + host.number) for host in members}
    for host in members:
        host.move(10 + host.number)
    for host, old in zip(members, new):
        hosts.net.plug(host.number, host.place)
        path = os.path.join(host.data_dir, "cluster.json")
        with open(path) as file:
            text = file.read()
        with open(path, "w") as file:
            file.write(text.replace('"%s"' % old, '"%s"' % host.address))
        fails(host.command("run"), 2, "--name " + old, "set-address", "Changing addresses")
        fails(host.command("run", "--name", "db-1"), 2, "cannot be renamed")
        if host is third:  # scripts for earlier releases make the links themselves
            os.mkdir(os.path.join(host.data_dir, "addresses"))
            for other, address in new.items():
                os.symlink(address, os.path.join(host.data_dir, "addresses", other))
        else:
            for other, address in new.items():
                succeeds(host.command("set-address", other, "--to", address), "host %s is at %s" % (other, address))
        assert book_of(host) == new
        host.name = old
        host.start_supervisor()
    rows.add(third)
    rows.check()

    # A member that is down does not prevent the first name.
    hosts.move_master(first)
    named.start_supervisor("--standby", *named.join_options(first)[2:])
    third.stop()
    await_warning(first, "the supervisor of host %s is away" % third.name)
    fails(first.command("add-replica", named.address + ":%d" % PORT), 1, "has the name db-4")
    succeeds(first.command("add-replica", "db-4:%d" % PORT), "node4 is a voting member")
    settled(second, "REMOVE REPLICA node3").must()
    hosts.move_master(named)
    rows.add(first)
    rows.check()
    assert nodes_of(second) == {"node1": first.name, "node2": second.name, "node4": "db-4"}


@scenario(start=False)
def a_name_is_remembered_and_an_emptied_first_host_joins_again(ctx):
    hosts = Hosts(ctx, names=True)
    first, second, third = hosts
    empty(*hosts)
    fails(first.command("run", "--name", LONGEST_NAME + "e"), 2, "253")
    fails(first.command("run", "--name", "../db"), 2, "--name")
    fails(first.command("run", "--name", first.name), 2, "--insecure")
    token = os.path.join(ctx.directory, "token")
    with open(token, "w") as file:
        file.write("the-token-of-all-three-hosts\n")
    options = ["--join", ",".join("%s:%d" % (host.name, PORT) for host in hosts), "--token-file", token, "--insecure"]
    for host in hosts:
        host.start_supervisor(*options, *(["--bootstrap"] if host is first else []))
    hosts.wait(lambda: [node["member"] for node in first.status()["nodes"]] == ["voter"] * 3, 30, "three voters")
    rows = Rows(hosts)

    second.stop()
    fails(second.command("run", "--name", "other"), 2, '"name"')
    succeeds(second.command("run", "--daemon"), "endpoint %s:%d" % (second.name, PORT))
    rows.add(second)

    first.move(11)
    empty(first)
    hosts.net.plug(first.number, first.place)
    hosts.set_dns()
    hosts.wait(lambda: third.status()["master"] not in (None, "node1"), 20, "another master")
    hosts.wait(lambda: "no new cluster" in first.command("run", "--name", first.name, "--insecure").stderr, 20, "a no")
    settled(third, "REMOVE REPLICA %s:%d" % (first.name, PORT)).must()
    first.join(third)
    rows.check()
    assert first.own_node() == "node4"


@scenario(start=False)
def a_closed_port_at_a_former_address_does_not_prove_a_stop(ctx):
    hosts = Hosts(ctx, count=2, names=True).start()
    first, second = hosts
    hosts.wait(lambda: book_of(first) == {second.name: second.address}, 20, "the second host's address")
    second.kill_all()
    hosts.set_dns({second.name: network.address(12)})  # no machine responds there
    fails(first.command("stop", "--all"), 1, "host %s may still run" % second.name)
    hosts.set_dns()
    succeeds(first.command("stop", "--all"), "host %s is stopped" % second.name)
