"""A cluster with coordinator.etcd, against a real etcd on the same test hosts."""
import pathlib
import select
import shutil
import socket
import time

from support import certs
from support import network
from support.etcd import PORT as ETCD_PORT, Etcd, encoded
from support.fakes import FakeNode, Listener
from support.harness import scenario
from support.hosts import PORT, Hosts


def configure(hosts, etcd, **more):
    for host in hosts:
        host.config["coordinator"] = {"etcd": [etcd.url(member) for member in etcd.hosts], **more}
        host.write_config()


def prefix(hosts):
    return "/grizzly/%s/" % hosts[1].config["cluster"]


def wait_published(hosts, etcd):
    """Until etcd names the master, its term and the hosts that run; its keys."""
    def published():
        master, keys = hosts.master(), etcd.below(prefix(hosts))
        status = master.status()
        listed = {value["host"] for key, value in keys.items() if key.startswith("hosts/")}
        return (keys["master"]["node"] == status["master"] and keys["master_host"] == master.identity
                and keys["master"]["address"] == "%s:%d" % (master.identity, PORT)
                and keys["term"]["term"] >= keys["master"]["term"] == status["term"]
                and [n["state"] for n in keys["members"]["nodes"]] == ["voter"] * len(status["nodes"])
                and listed == {host.identity for host in hosts.running()} and keys)
    return hosts.wait(published, 20, "etcd to show the cluster")


def wait_logged(host, text):
    def logged():
        return any(text in pathlib.Path(path).read_text() for path in host.ctx.logs() if "supervisor" in path)
    host.wait(logged, 20, "the line %r" % text)


def start_three(ctx, names=None):
    """Host 2 finds the cluster in etcd; host 3 learns of etcd from the cluster."""
    hosts = Hosts(ctx, names=names)
    etcd = Etcd(hosts)
    configure(hosts.all[:2], etcd)
    hosts[1].start().ok("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
    hosts[2].join(hosts[1], through="etcd")
    hosts[3].join(hosts[1])
    hosts.wait_all_up()
    wait_published(hosts, etcd)
    return hosts, etcd


@scenario(start=False)
def etcd_lists_hosts_by_their_names(ctx):
    hosts, etcd = start_three(ctx, names=["db-1", ".".join(["a" * 63] * 4)[:253], None])
    hosts.move_master(hosts[2])
    assert wait_published(hosts, etcd)["term"]["elector"] in [host.identity for host in hosts]


@scenario(start=False, timeout_s=120, long=True)
def master_and_etcds_leader_die_together(ctx):
    hosts, etcd = start_three(ctx)
    dead = hosts.wait(etcd.leader, 20, "a leader of etcd")
    hosts.move_master(dead)
    foreign_term = wait_published(hosts, etcd)["term"]["term"] + 1000
    etcd.put(prefix(hosts) + "term", {"term": foreign_term, "elector": dead.address})

    began = time.monotonic()
    dead.power_off()
    hosts.master().wait_writable()
    ctx.note("next write after %.1f s" % (time.monotonic() - began))
    assert hosts.master().query("SELECT x FROM t").value == 1
    assert wait_published(hosts, etcd)["master"]["term"] > foreign_term
    for host in hosts.running():
        host.stop()


@scenario(start=False, timeout_s=120, long=True)
def without_etcd_the_master_serves_and_nobody_elects(ctx):
    hosts, etcd = start_three(ctx)
    master = hosts.master()
    term = master.status()["term"]
    etcd.kill()
    wait_logged(master, "publishing in etcd fails")
    done = master.command("switchover")
    assert done.returncode == 1 and "etcd" in done.stderr, done
    for host in hosts:
        host.wait_writable()
    assert hosts.master() is master and master.node_status(master.own_node())["term"] == term

    master.power_off()
    hosts.wait(lambda: any("etcd" in (host.status().get("reason") or "") for host in hosts.running()), 20,
               "status to name etcd")
    assert [host.node_status(host.own_node())["term"] for host in hosts.running()] == [term, term]

    for host in hosts.running():  # etcd comes back without its data
        shutil.rmtree(etcd.directory(host))
        etcd.start_member(host)
    assert wait_published(hosts, etcd)["master"]["term"] > term
    assert hosts.master().query("SELECT x FROM t").value == 1


@scenario(start=False, cases={"learner": (b"etcdserver: rpc not supported for learner",),
                              "other": (b"etcdserver: not capable",)})
def a_refusing_member_is_skipped_and_deleted_keys_return(ctx, message):
    def refuse(number, s):
        body = b'{"code":9,"message":"%s"}' % message
        s.sendall(b"HTTP/1.1 400 Bad Request\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        return True

    hosts = Hosts(ctx, count=1)
    etcd = Etcd(hosts)
    with hosts.net.inside(1):
        refusing = FakeNode(refuse, socket.create_server((hosts[1].address, 0)))
    configure(hosts, etcd)
    hosts[1].config["coordinator"]["etcd"].insert(0, "http://%s:%d" % (hosts[1].address, refusing.port))
    hosts[1].write_config()
    hosts.start()
    keys = wait_published(hosts, etcd)
    assert refusing.requests
    for key in keys:
        assert etcd.call("kv/deleterange", key=encoded(prefix(hosts) + key))["deleted"] == "1"
        hosts.wait(lambda: etcd.below(prefix(hosts)) == keys, 10, key + " to be written again")


class SlowMember(Listener):
    """Passes each connection on to a member of etcd, and delays its responses beyond the client's first time limit."""

    def __init__(self, address):
        self.member = address
        super().__init__(socket.create_server((network.address(network.CLIENTS), 0)))

    def serve(self, near):
        with near, socket.create_connection(self.member) as far:
            while True:
                source = select.select([near, far], [], [])[0][0]
                data = source.recv(1 << 16)
                if not data:
                    return
                if data.startswith(b"HTTP/"):
                    time.sleep(0.45)
                (far if source is near else near).sendall(data)


@scenario(start=False)
def a_slow_etcd_is_waited_for_while_one_member_is_down(ctx):
    hosts = Hosts(ctx, count=1)
    etcd = Etcd(hosts)
    slow = SlowMember((hosts[1].address, ETCD_PORT))
    urls = ["http://%s:9" % hosts[1].address, "http://%s:%d" % slow.listener.getsockname()]
    hosts[1].config["coordinator"] = {"etcd": urls}
    hosts[1].write_config()
    hosts.start()
    wait_published(hosts, etcd)


def make_client_certificate(directory):
    """Without a common name, which etcd's gateway refuses beside users. Its path without .pem and .key."""
    path, ca = directory + "/etcd-client", directory + "/ca"
    certs.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                  "-subj", "/O=grizzly", "-CA", ca + ".pem", "-CAkey", ca + ".key",
                  "-keyout", path + ".key", "-out", path + ".pem")
    return path


@scenario(start=False)
def tls_a_user_and_several_clusters(ctx):
    hosts = Hosts(ctx, count=2, tls=True)
    first, second = hosts
    client = make_client_certificate(certs.certs_of(first))
    first.tls = certs.trusting(certs.certs_of(first), client)
    etcd = Etcd([first], certs.certs_of(first))
    etcd.require_user("grizzly", "honey pot", "/grizzly/")
    password = pathlib.Path(ctx.directory, "password")
    password.write_text("wrong\n")
    configure(hosts, etcd, ca_file="certs/ca.pem", cert_file=client + ".pem", key_file=client + ".key",
              user="grizzly", password_file=str(password))
    first.start()
    wait_logged(first, "authentication failed")
    password.write_text("honey pot\n")
    wait_published(hosts, etcd)

    etcd.put("/grizzly/%s/hosts/node1" % ("0" * 32), {"address": first.address + ":9"})
    done = second.command("run", *second.join_options(first, through="etcd"))
    assert done.returncode == 2 and "several clusters" in done.stderr, done
    second.config["cluster"] = first.config["cluster"]
    second.write_config()
    second.join(first, through="etcd")
    wait_published(hosts, etcd)
    second.stop()
    first.stop()
    hosts.wait(lambda: set(etcd.below(prefix(hosts))) == {"members", "term"}, 20, "the keys of stopped hosts to go")


@scenario(start=False)
def wrong_settings_are_refused(ctx):
    c = ctx.cluster()
    urls = ["127.0.0.1:2379", "http://", "http://a", "http://a:*", "http://a:1/v3", "http://u:p@a:1", "ftp://a:1", 7]
    for wrong in [{"etcd": [url]} for url in urls] + [{"etcd": "http://a:1"}, {"etcd": ["http://a:1"] * 10},
                                                      {"user": "alone"}, {"cert_file": "alone"}]:
        c.config["coordinator"] = wrong
        c.write_config()
        done = c.command("check-config")
        assert done.returncode == 2 and "coordinator" in done.stderr, (wrong, done)
