"""The number of HTTP workers follows the cores, unless http.workers is set. See node/worker_count.h."""
import contextlib
import json
import os
import pathlib
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.claims import PATIENT
from support.cluster import Cluster
from support.faults import Faults
from support.group import Group
from support.harness import Context, scenario
from support.host_checks import empty
from support.hosts import Hosts
from support.load import Load
from support.metrics import metrics
from support.releases import last_release, start_build, take
from support.snapshots import log_of

CORES = "GRIZZLY_TEST_CORES"
DESCRIPTORS_PER_WORKER = 8


def with_cores(c: Cluster, cores: int | str) -> Cluster:
    plain = c.environment
    c.environment = lambda: plain() | {CORES: str(cores)}
    return c


def run_through(c: Cluster, command: str) -> Cluster:
    """Puts the words of a shell command before the supervisor's."""
    wrapper = pathlib.Path(c.ctx.directory, "wrapper%d" % c.port)
    wrapper.write_text("#!/bin/sh\n%s '%s' \"$@\"\n" % (command, c.supervisor_bin))
    wrapper.chmod(0o755)
    c.supervisor_bin = str(wrapper)
    return c


def decision(c: Cluster, node: str = "node1") -> tuple[int, int, str]:
    """The workers, the cores and the reason in the log, once the threads and /metrics agree with it."""
    workers, cores, reason = re.findall(r"http workers=(\d+) cores=(\d+) decided_by=(\S+)", log_of(c, node))[-1]
    if reason == "memory":
        c.ctx.skip("this machine has too little memory for more workers")
    shown = {name: max(values.values()) for name, values in metrics(c, node).items()}
    names = [path.read_text() for path in pathlib.Path("/proc/%d/task" % c.pid(node)).glob("*/comm")]
    assert names.count("http-worker\n") == int(workers)
    assert (shown["grizzly_http_workers"], shown["grizzly_cores"]) == (int(workers), int(cores))
    return int(workers), int(cores), reason


def descriptors(c: Cluster) -> int:
    return sum(os.readlink(path).startswith(("anon_inode:", "pipe:"))
               for path in pathlib.Path("/proc/%d/fd" % c.pid("node1")).iterdir() if path.is_symlink())


@scenario(start=False)
def each_start_computes_the_default_again(ctx: Context) -> None:
    ctx.need_open_files(8192)
    c = ctx.cluster(replicas=0)
    stored = pathlib.Path(c.data_dir, "cluster.json").read_text()
    for cores, workers in (16, 8), (7, 3), (1, 2):
        with_cores(c, cores).start()
        assert decision(c) == (workers, cores, "cores")
        assert json.loads(c.command("check-config").stdout)["http"]["workers"] == 0
        assert "http.workers" not in c.command("reload").stdout and not c.status()["warnings"]
        c.stop()
    assert pathlib.Path(c.data_dir, "cluster.json").read_text() == stored


@scenario(start=False, cases={"set": ({"workers": 2}, "exec", 2, "http.workers"),
                              "set_above_8": ({"workers": 12}, "exec", 12, "http.workers"),
                              "few_files": ({}, "ulimit -n 1024 && exec", 2, "open_files"),
                              "few_connections": ({"connections_max": 200}, "exec", 3, "http.connections_max")})
def sixteen_cores_do_not_decide(ctx: Context, http: dict[str, Any], command: str, workers: int, reason: str) -> None:
    ctx.need_open_files(8192)
    c = run_through(with_cores(ctx.cluster(replicas=0, settings={"http": http}), 16), command).start()
    assert decision(c) == (workers, 16, reason)


@scenario(start=False)
def a_low_soft_limit_of_open_files_allows_eight_workers(ctx: Context) -> None:
    ctx.need_open_files(8192)
    c = run_through(with_cores(ctx.cluster(replicas=0), 16), "ulimit -Sn 1024 && exec").start()
    assert decision(c) == (8, 16, "cores")


def direct_connections(c: Cluster, port: int) -> int:
    """Counts those of node1 to the port, without those of its pool. The two counts are not of one moment."""
    pid = c.pid("node1")
    own = set()
    for path in pathlib.Path("/proc/%d/fd" % pid).iterdir():
        with contextlib.suppress(FileNotFoundError):  # It has just been closed.
            own.add(os.readlink(path))
    sockets = [line.split() for line in pathlib.Path("/proc/%d/net/tcp" % pid).read_text().splitlines()[1:]]
    count = len({s[9] for s in sockets if s[2].endswith(":%04X" % port) and "socket:[%s]" % s[9] in own})
    return count - int(max(metrics(c)["grizzly_remote_connections"].values()))


@scenario(start=False)
def eight_default_workers_open_as_many_connections_to_a_partition_as_two(ctx: Context) -> None:
    ctx.need_open_files(8192)
    clients, direct, pooled = 48, 8, 1
    settings = {"query": PATIENT, "remote": {"max_connections": pooled}}
    router = with_cores(ctx.cluster(replicas=0, settings=settings), 16).start()
    assert decision(router) == (8, 16, "cores")
    g = Group(ctx, settings=settings, first=router)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id)")
    key, = g.keys_of(2, "t", "id")
    g.ok("INSERT INTO t VALUES (?)", [key])
    node = g[2].pid("node1")
    supervisor = g[2].freeze("supervisor")
    g[2].freeze_pid(node)
    answers = ThreadPoolExecutor(clients).map(lambda _: g.query("SELECT id FROM t WHERE id = ?", [key]), range(clients))
    router.wait(lambda: max(metrics(router)["grizzly_remote_requests_queued"].values()) >= clients - direct - pooled,
                10, "the other reads to queue")
    router.wait(lambda: direct_connections(router, g[2].port) > direct // 2, 10, "the workers' own connections")
    assert direct_connections(router, g[2].port) < 2 * direct  # Four for each worker would be 32.
    g[2].thaw(node)
    g[2].thaw(supervisor)
    assert [answer.value for answer in answers] == [key] * clients


@scenario(start=False)
def a_node_counts_only_the_cores_of_its_affinity(ctx: Context) -> None:
    c = run_through(with_cores(ctx.cluster(replicas=0), ""), "exec taskset -c %d" % min(os.sched_getaffinity(0)))
    assert decision(c.start()) == (2, 1, "cores")


@scenario(start=False)
def a_worker_needs_no_more_descriptors_than_are_counted(ctx: Context) -> None:
    few, many = (ctx.cluster(replicas=0, settings={"http": {"workers": count}}).start() for count in (2, 34))
    assert 0 < descriptors(many) - descriptors(few) <= 32 * (DESCRIPTORS_PER_WORKER - 1)


@scenario(start=False, timeout_s=120, long=True)
def busy_workers_get_a_notice(ctx: Context) -> None:
    faults = Faults(ctx)
    c = faults.prepare(with_cores(ctx.cluster(replicas=0, settings={"http": {"workers": 2}}), 16)).start()
    assert [n for n in c.status()["notices"] if n["code"] == "workers_busy"] == []
    assert c.wait(lambda: max(metrics(c)["grizzly_http_worker_cpu_seconds_total"].values()), 10, "CPU time") < 60
    faults.busy()
    notice, = c.wait(lambda: [n for n in c.status()["notices"] if n["code"] == "workers_busy"], 30, "the notice")
    assert "node1 have been busy: it has 2," in notice["message"] and "http.workers" in notice["remedy"]
    assert not c.status()["warnings"]


@scenario(start=False, timeout_s=900, long=True)
def hosts_with_other_cores_or_the_last_release_agree(ctx: Context) -> None:
    ctx.need_open_files(8192)
    hosts = Hosts(ctx)
    for host, cores in zip(hosts, ("2", "6", "2")):
        host.variables[CORES] = cores
    hosts[3].supervisor_bin = os.path.join(last_release(ctx), "grizzly-supervisor")
    hosts.start()
    assert [decision(host, host.own_node())[0] for host in hosts] == [2, 3, 2]
    load = Load(hosts[2])
    load.wait_more(200)
    load.stop()
    load.verify()
    for host in hosts:
        status = host.status()
        assert not [p for p in status["problems"] + status["notices"] if "setting" in p["code"]], status


@scenario(start=False, timeout_s=120)
def a_joining_host_inherits_two_workers_and_a_value_that_is_the_default(ctx: Context) -> None:
    first, second = Hosts(ctx, 2)
    first.config |= {"insecure": True, "http": {"workers": 2}, "query": {"auto_analyze": True}}
    first.write_config()
    first.start()
    empty(second)
    second.variables[CORES] = "16"
    second.join(first)
    assert decision(second, second.own_node()) == (2, 16, "http.workers")
    assert '"auto_analyze": true' in pathlib.Path(second.data_dir, "cluster.json").read_text()


def pending(c: Cluster) -> list[str]:
    return sorted(finding["subject"] for finding in c.status().get("setup", []))


@scenario(start=False, timeout_s=900, long=True,
          cases={"unset": ({},), "two": ({"workers": 2},), "three": ({"workers": 3},)})
def processes_of_two_releases_ask_for_no_restart_with_workers(ctx: Context, http: dict[str, Any]) -> None:
    for first in "supervisor", "node1":
        c = start_build(ctx, last_release(ctx), replicas=0, settings={"http": http})
        take(ctx.build_dir, os.path.dirname(c.supervisor_bin))
        assert c.command("restart", first).returncode == 0
        c.wait_writable()
        c.config["feed"] = {"keep_s": 77}  # This notice shows that the settings were compared.
        c.write_config()
        c.wait(lambda c=c: "feed.keep_s" in pending(c), 20, "the notice of the reload")
        assert pending(c) == ["feed.keep_s"], first
        c.stop()
