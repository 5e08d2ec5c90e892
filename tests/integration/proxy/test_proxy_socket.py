"""Restarts of grizzly-proxy on an inherited socket. As under systemd, the next proxy starts after the old one's end."""
import concurrent.futures
import configparser
import json
import os
import shlex
import shutil
import socket
import subprocess
import threading

from support.claims import PATIENT, waiting
from support.harness import scenario
from support.hrana import Stream, execute, open_stream
from support.local_proxy import LocalProxy, spawn
from support.lock_replays import kill_master

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)"
LOCK = "SELECT n FROM t WHERE id = 1 FOR UPDATE"
ADD = "UPDATE t SET n = n + 1 WHERE id = 1"


def activated(c):
    """Its time limit is so long that a drain must end by itself."""
    c.ok(TABLE)
    return LocalProxy(c, "--retry-for", "86400", inherits_socket=True)


def terminate(proxy):
    proxy.process.terminate()
    proxy.wait(lambda: "stopping" in proxy.log(), 20, "the signal to arrive")


def await_exit(proxy):
    assert proxy.process.wait(20 * proxy.ctx.patience) == 0, proxy.log()


@scenario(replicas=0, settings={"query": PATIENT}, tsan=True)
def a_lock_holder_commits_on_a_new_connection_and_later_clients_wait(c):
    with activated(c) as proxy:
        watch, idle = proxy.client().open_connection(), open_stream(proxy).run("SELECT 1")
        watch.request("POST", "/watch", json.dumps({"sql": "SELECT 1"}), {"Authorization": "Bearer " + c.token})
        assert watch.getresponse().readline()
        holder = Stream(proxy.client(), prefix="/parallel/v3").run("BEGIN", LOCK)
        write = waiting(c, open_stream(proxy).run, ADD)
        terminate(proxy)
        holder.run(ADD, "COMMIT")
        write.result()
        await_exit(proxy)
        assert idle.client.connection.sock.recv(1) == b""
        late = proxy.client().open_connection()
        late.request("POST", "/query", json.dumps({"sql": "SELECT n FROM t"}), {"Authorization": "Bearer " + c.token})
        proxy.start()
        assert json.load(late.getresponse())["rows"] == [[2]]
        late.close()


@scenario(settings={"query": PATIENT})
def a_transaction_survives_a_failover_during_the_drain(c):
    with activated(c) as proxy:
        c.wait_all_up()
        s = Stream(proxy.client()).run("BEGIN", ADD)
        terminate(proxy)
        kill_master(c)
        s.run(ADD, "COMMIT")
        await_exit(proxy)
        assert c.query("SELECT n FROM t").value == 2


@scenario(replicas=0, settings={"query": PATIENT})
def a_silent_transaction_goes_on_through_the_successor(c):
    with activated(c) as proxy:
        s = Stream(proxy.client()).run("BEGIN", LOCK, ADD)
        proxy.stop()
        proxy.start()
        assert s.run("COMMIT").value("SELECT n FROM t") == 1


@scenario(replicas=0, settings={"query": PATIENT}, timeout_s=120,
          cases={"kept_alive": (True, False), "new_connections": (False, False), "nested_reads": (True, True)})
def restarts_under_contention_fail_no_request(c, keep_alive, reads_beside):
    """All clients want one row, so some request always waits for another client's COMMIT."""
    stops, commits = threading.Event(), []

    def work():
        s = Stream(proxy.client(keep_alive=keep_alive))
        while not stops.is_set():
            assert [r["type"] for r in s.pipeline(execute("BEGIN"), execute(LOCK))] == ["ok", "ok"]
            if reads_beside:
                assert proxy.query("SELECT 1").value == 1
            stops.wait(0.01)
            commits.append(s.run(ADD, "COMMIT"))

    def await_commits():
        goal = len(commits) + 10
        proxy.wait(lambda: len(commits) >= goal or any(w.done() for w in workers), 20, "further commits")

    with activated(c) as proxy, concurrent.futures.ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work) for _ in range(6)]
        try:
            for _ in range(2):
                await_commits()
                proxy.process.terminate()
                await_exit(proxy)
                proxy.start()
            await_commits()
        finally:
            stops.set()
        for worker in workers:
            worker.result()
        assert c.query("SELECT n FROM t").value == len(commits)


@scenario(start=False)
def an_unsuitable_socket_is_a_wrong_configuration(ctx):
    with socket.socket() as unused, socket.socket() as public, socket.create_server("", family=socket.AF_UNIX) as local:
        public.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")  # Only its address is public.
        public.bind(("0.0.0.0", 0))
        public.listen()
        unused.bind(("127.0.0.1", 0))
        for listener, count, text in ((unused, 1, "listening TCP"), (local, 1, "listening TCP"),
                                      (public, 1, "--insecure"), (public, 2, "one ListenStream")):
            process = spawn(ctx, ["--url", "%s:%d" % unused.getsockname()], listener, stderr=subprocess.PIPE, text=True,
                            env=ctx.environment() | {"LISTEN_FDS": str(count)})
            assert text in process.communicate(timeout=20 * ctx.patience)[1] and process.returncode == 2


@scenario(start=False)
def the_socket_unit_has_the_default_address_and_the_service_does_not_pull_it_in(ctx):
    service, unit = (configparser.ConfigParser(interpolation=None, strict=False) for _ in range(2))
    assert service.read(os.path.join(ctx.source_dir, "packaging/grizzly-proxy.service.in"))
    assert not any(".socket" in value for section in service.values() for value in section.values())
    unit.read(os.path.join(ctx.source_dir, "packaging/grizzly-proxy.socket"))
    usage = spawn(ctx, ["--help"], None, stdout=subprocess.PIPE, text=True).communicate()[0]
    assert "(%s)" % unit["Socket"]["ListenStream"] in usage


@scenario(start=False, no_asan="runs none of our programs")
def the_units_outlast_a_wrong_option_without_spinning(ctx):
    service, unit = (configparser.ConfigParser(interpolation=None, strict=False) for _ in range(2))
    service.read(os.path.join(ctx.source_dir, "packaging/grizzly-proxy.service.in"))
    unit.read(os.path.join(ctx.source_dir, "packaging/grizzly-proxy.socket"))
    assert unit["Socket"]["TriggerLimitIntervalSec"] == "0"
    shell, option, script = shlex.split(service["Service"]["ExecStopPost"].replace("$$", "$"))
    for status in "0", "1", "2", "KILL":
        said = subprocess.check_output([shell, option, "sleep() { echo pause; }; " + script],
                                       env={"EXIT_STATUS": status}, text=True)
        assert ("pause" in said) == (status == service["Service"]["RestartPreventExitStatus"])


@scenario(start=False, no_asan="runs none of our programs")
def needrestart_leaves_the_proxy_alone_and_keeps_its_other_exceptions(ctx):
    if not shutil.which("perl"):
        ctx.skip("perl is not installed")
    script = """our %nrconf = (override_rc => {qr(^dbus) => 0}); defined do shift or die $@;
                for $unit (@ARGV) {
                    $unit =~ $_ and print "$unit=$nrconf{override_rc}{$_} " for keys %{$nrconf{override_rc}}
                }"""
    shown = subprocess.check_output(["perl", "-e", script, os.path.join(ctx.source_dir, "packaging/needrestart.conf"),
                                     "dbus.service", "grizzly-proxy.service", "cron.service"], text=True)
    assert shown.split() == ["dbus.service=0", "grizzly-proxy.service=0"]
