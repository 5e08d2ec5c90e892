"""Follows docs/start/production.md on three test hosts."""
import concurrent.futures
import contextlib
import os
import re
import shutil
import subprocess
import threading
import time
import uuid

from support import certs, network, s3_mock
from support.client import Client
from support.documents import blocks, chapter, read_document
from support.harness import scenario
from support.hosts import Hosts
from support.hrana import open_stream
from support.npm import client_environment, provide_clients
from support.peers import Peers
from support.service_hosts import (WITHOUT_SELFTEST, await_bucket, await_health, copy_setup, home, make_setup,
                                   mount_empty_disk, page_with_bucket, prepare_host, production_steps, replaced,
                                   start_service, try_on, type_here, type_in, type_on)
from support.visitor import Visitor

PROXY_PORT, APPLICATION_PORT = 8079, 3000
EVENTS = (11, 12, 13, 14)  # one for each visitor, so that no replay depends on another


def undo_a_delete(hosts, host, store):
    steps = chapter(read_document(host, "docs/operate/restore.md"), "Undoing a DELETE")
    moment = int(time.time()) + 1
    hosts.wait(lambda: time.time() > moment, 10, "the next second")
    host.ok("DELETE FROM drill")
    await_bucket(hosts)
    for _, _, commands in blocks(steps.replace("acme-backups", store.bucket)):
        type_on(host, "T=%d\n%s" % (moment, commands))


@scenario(start=False, timeout_s=180, long=True)
def the_page_leads_to_a_cluster_that_survives_its_hosts(ctx):
    hosts = Peers(ctx)
    store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
    steps = production_steps(hosts[1], store)
    assert store.endpoint in steps["make_setup"]
    exports = "".join(re.findall(r"(?m)^export .*\n", steps["connect"]))

    make_setup(ctx, steps)
    for host in hosts:
        prepare_host(host)
    # The hosts are one machine, so one self-test is enough.
    output = type_on(hosts[1], steps["install"].rstrip() + " --selftest-seconds 6")
    assert re.search(r"verdict +good", output) and "db-2.example.org" in output.splitlines()[-1]
    for host in hosts.all[1:]:
        output = type_on(host, replaced(steps["install"], WITHOUT_SELFTEST))
    assert len(re.findall(r"(?m)^node\d +\w+ +up ", output)) == 3
    await_health(hosts)

    lost = hosts.master()
    survivor = hosts.others(lost)[0]
    type_on(survivor, steps["add_tokens"] + steps["connect"])
    token = (home(survivor) / "prometheus.token").read_text().strip()
    for host in hosts:
        assert 'node="%s"' % host.own_node() in host.client().request("GET", "/metrics", token=token).text

    lost.power_off()
    assert type_on(survivor, exports + steps["write_again"]) == "before\nafter\n"
    hosts.net.plug(lost.number)
    start_service(lost)
    await_health(hosts)
    hosts.wait(lambda: any(name.endswith(".json") for name in store.names("/backups/")), 30, "the first backup")
    type_on(survivor, steps["verify"])

    undo_a_delete(hosts, survivor, store)
    assert type_on(survivor, exports + "grizzly --token-file shop.token 'SELECT note FROM drill'") == "before\nafter\n"

    for emptied in ([lost], hosts.all):
        await_bucket(hosts)
        hosts.wipe(*emptied)
        for host in emptied:
            mount_empty_disk(host)
            start_service(host)
        await_health(hosts)
        assert lost.query("SELECT note FROM drill").rows == [["before"], ["after"]]
    assert lost.client().request("GET", "/metrics", token=token).http == 200, "the page says that tokens come back"


@scenario(start=False, timeout_s=120, long=True)
def the_manual_steps_give_a_cluster_that_the_scripts_take_over(ctx):
    hosts = Peers(ctx)
    store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
    steps = production_steps(hosts[1], store)
    prepare, install = (body for _, _, body in blocks(page_with_bucket(hosts[1], "reference/setup.md", store)))
    s3_mock.write_credentials(os.path.join(ctx.directory, "s3-credentials"))
    type_here(ctx, prepare)
    for host in hosts:
        prepare_host(host, "setup")
        type_on(host, install.replace("sudo grizzly-supervisor selftest", "true"))
    await_health(hosts)
    type_on(hosts[1], steps["add_tokens"] + steps["connect"])

    type_here(ctx, "mkdir shop; mv certs shop; mv setup shop/host")
    make_setup(ctx, steps)
    for host in hosts:
        copy_setup(host)
        done = try_on(host, steps["install"])
        assert (done.returncode, done.stderr) == (0, "") and done.stdout.startswith("cluster ")


@contextlib.contextmanager
def running(ctx, name, command, environment):
    with open(os.path.join(ctx.directory, name + ".out"), "wb") as log:
        process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def proxy_service(hosts):
    """Follows the page on the clients' machine, which runs no node."""
    ctx = hosts.ctx
    places = {"/etc/default/grizzly-proxy": ctx.directory + "/default", "/etc/grizzly": ctx.directory + "/etc",
              **{"db-%d.example.org" % host.number: host.address for host in hosts}}
    page = read_document(hosts[1], "docs/start/production.md")
    (install,) = (body for _, _, body in blocks(page) if "-proxy" in body)
    type_in(replaced(install, places), certs.certs_of(hosts[1]), ctx.environment())
    unit = read_document(hosts[1], "packaging/grizzly-proxy.service.in").replace("@sysconfdir@", "/etc")
    settings, command = re.findall(r"(?m)^(?:EnvironmentFile|ExecStart)=(.*)", replaced(unit, places))
    script = ". %s; exec %s" % (settings, command.replace("@bindir@", ctx.build_dir))
    return running(ctx, "proxy", ["sh", "-ac", script], ctx.environment())


def node_application(hosts):
    ctx, node = hosts.ctx, os.path.join(hosts.ctx.directory, "node")
    provide_clients(ctx)
    shutil.copytree(os.path.join(ctx.source_dir, "examples", "node"), node,
                    ignore=shutil.ignore_patterns("node_modules"))
    environment = dict(client_environment(hosts[1]), GRIZZLY_URL="http://127.0.0.1:%d/parallel/" % PROXY_PORT)
    type_in("node migrate.js", node, environment)
    return running(ctx, "application", ["node", os.path.join(node, "server.js")], environment)


def book_until(stop, visitor, event, booked):
    while not stop.is_set():
        booking = str(uuid.uuid4())
        visitor.home()
        status, page = visitor.open("/events/%d/book" % event, "id=%s&name=Bo&seats=1" % booking)
        assert status == 200 and "Booked for Bo: 1" in page
        booked.append(booking)


@scenario(start=False, timeout_s=180, long=True)
def the_node_example_serves_every_page_through_a_power_loss(ctx):
    def await_bookings():
        goals = {event: len(booked[event]) + 5 for event in EVENTS}
        hosts.wait(lambda: any(visit.done() for visit in visits) or all(len(booked[e]) >= goals[e] for e in EVENTS),
                   60, "more bookings of every visitor")

    hosts = Hosts(ctx, tls=True, settings={"query": {"turn_ms": 300000}}).start()
    proxy = Client("127.0.0.1", PROXY_PORT, None, 10 * ctx.slow, keep_alive=False)
    visitor, stop, booked = Visitor(ctx, APPLICATION_PORT), threading.Event(), {event: [] for event in EVENTS}
    with contextlib.ExitStack() as stack:
        service = stack.enter_context(proxy_service(hosts))
        hosts[1].wait(lambda: proxy.request("GET", "/ready").http == 200, 20, "the proxy")
        stack.enter_context(node_application(hosts))
        hosts[1].wait(visitor.home, 30, "the application")
        for event in EVENTS:
            hosts[1].ok("INSERT INTO event VALUES (%d, 'Concert', 1000000)" % event)
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(EVENTS)))
        stack.callback(stop.set)
        visits = [pool.submit(book_until, stop, visitor, event, booked[event]) for event in EVENTS]
        await_bookings()

        # This transaction dies with the master. Until then, it keeps one booking in the middle of its own.
        lost = hosts.master()
        blocker = open_stream(lost, prefix="/parallel/v3")
        blocker.run("BEGIN", "UPDATE event SET seats_left = 0 WHERE id = %d" % EVENTS[0])
        lost.wait(lambda: any(row["blocked_by"] for row in lost.query("SHOW QUERIES", format="objects").rows), 20,
                  "a booking to wait")
        lost.power_off()
        await_bookings()
        stop.set()
        for visit in visits:
            visit.result()
        assert re.search(r"(?m)^grizzly_proxy_replays_total\S* [1-9]", proxy.request("GET", "/metrics").text)
        service.terminate()
        assert service.wait(30 * ctx.patience) == 0

    master = hosts.master()
    for event, bookings in booked.items():
        stored = master.query("SELECT id FROM booking WHERE event_id = %d ORDER BY id" % event).rows
        assert stored == [[booking] for booking in sorted(bookings)]
        assert master.query("SELECT 1000000 - seats_left FROM event WHERE id = %d" % event).value == len(bookings)
