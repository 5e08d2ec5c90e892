"""The costs of archiving to a bucket: scripts/bench.sh --only bucket [--size-gb N]. Used by bench.py only.

The store is the tests' mock, in this process. It does not verify checksums here, so that it needs little CPU time.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from typing import TYPE_CHECKING, Any, Callable, Iterator

from bench_cluster import BenchError, Cluster
from large import Large

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from support.s3_mock import S3Mock, write_credentials  # noqa: E402

if TYPE_CHECKING:
    from bench import Bench

DAY_S, MONTH_DAYS = 86400, 30
INTERVAL_S = 10  # the default of archive.interval_ms
INSERT = "INSERT INTO w(name, amount) VALUES ('a new row', 1.5)"


def wait_for(condition: Callable[[], Any], what: str, timeout_s: float = 120) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            raise BenchError("%s did not come within %d s" % (what, timeout_s))
        time.sleep(0.002)


def peak_memory_mb(pid: int) -> float:
    """ru_maxrss cannot be used, because a child inherits the peak of this process."""
    with open("/proc/%d/status" % pid, encoding="ascii") as f:
        return sum(int(line.split()[1]) for line in f if line.startswith("VmHWM:")) * 1024 / 1e6


class Run:
    """A store and a cluster in a directory of their own. archive has further settings; None means no archive."""

    def __init__(self, bench: Bench, archive: dict[str, Any] | None, replicas: int = 2, on_disk: bool = False) -> None:
        self.bench = bench
        self.directory = os.path.join(bench.work_dir, "bucket")
        os.makedirs(self.directory)
        self.store = S3Mock(directory=self.path("objects") if on_disk else None)
        self.store.checks_bodies = False
        self.store.credentials_file = write_credentials(self.path("credentials"))
        self.billed_at: list[float] = []  # the times of the PUT and LIST requests
        self.store.hook = self.note_request
        self.settings = {} if archive is None else {"archive": self.store.settings("bench", **archive)}
        self.cluster = Cluster(bench.args.build_dir, self.path("data"), bench.args.http_port + 9000, replicas,
                               self.settings)

    def note_request(self, _number: int, kind: str, _key: str) -> None:
        if kind in ("PUT", "LIST"):
            self.billed_at.append(time.monotonic())

    def path(self, name: str) -> str:
        return os.path.join(self.directory, name)

    def close(self) -> None:
        self.cluster.stop()
        self.store.close()
        shutil.rmtree(self.directory)

    def start(self) -> None:
        self.cluster.start()
        self.cluster.client().query("CREATE TABLE w(id INTEGER PRIMARY KEY, name TEXT, amount REAL)")
        if self.settings:
            wait_for(lambda: self.store.names(".proved"), "the first backup")

    def wait_quiet(self, seconds: float) -> None:
        began = time.monotonic()
        wait_for(lambda: time.monotonic() > max(began, self.billed_at[-1]) + seconds, "a pause in the requests")

    def command(self, *words: str) -> dict[str, float]:
        """Runs grizzly-supervisor. Returns its duration, its CPU time and its peak of resident memory."""
        os.sync()
        began, peak_mb = time.monotonic(), 0.0
        with open(self.path("output"), "w+b") as output:
            child = subprocess.Popen([self.cluster.supervisor_path, *words], stdout=output, stderr=output)
            while not os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG):
                peak_mb = max(peak_mb, peak_memory_mb(child.pid))
                time.sleep(0.01)
            _, status, usage = os.wait4(child.pid, 0)
            child.returncode = os.waitstatus_to_exitcode(status)
            output.seek(0)
            if child.returncode != 0:
                raise BenchError("%s: exit %d: %s" % (words[0], child.returncode, output.read().decode()))
        return {"s": time.monotonic() - began, "cpu_s": usage.ru_utime + usage.ru_stime, "mb": peak_mb}

    def restore(self, source: str, *options: str) -> dict[str, float]:
        with open(self.path("settings.json"), "w", encoding="ascii") as f:
            json.dump(self.settings, f)
        shutil.rmtree(self.path("restored"), ignore_errors=True)
        return self.command("restore", "--from", source, "--data-dir", self.path("restored"), "--replicas", "0",
                            "--settings", f.name, *options)


@contextlib.contextmanager
def started(bench: Bench, archive: dict[str, Any] | None, replicas: int = 2) -> Iterator[Run]:
    with contextlib.closing(Run(bench, archive, replicas)) as run:
        run.start()
        yield run


def writes(bench: Bench, interval_s: int) -> dict[str, Any]:
    """Each round has a new cluster, so that an archiver cannot slow down the baseline. The warm-up of one interval
    gives the archiver its steady backlog."""
    def rate(archive: dict[str, Any] | None) -> float:
        with started(bench, archive) as run:
            return float(bench.load(run.cluster.endpoint, json.dumps({"sql": INSERT}), 16, "--warmup-ms",
                                    interval_s * 1000, duration_ms=interval_s * 2000,
                                    token_file=run.cluster.token_file)["rate"])

    pairs = [(rate({"interval_ms": interval_s * 1000}), rate(None)) for _ in range(bench.rounds)]
    ratios = sorted(ours / theirs for ours, theirs in pairs)
    ours, theirs = (statistics.median(rates) for rates in zip(*pairs))
    bench.heading("writes while archiving to a bucket, 3 nodes", "no archive")
    bench.line("16 connections", "%.0f/s" % ours, "%.0f/s" % theirs, "%.2f" % statistics.median(ratios), "", "",
               "target 0.95; rounds from %.2f to %.2f" % (ratios[0], ratios[-1]))
    return {"rates": pairs, "ratio": statistics.median(ratios)}


def requests(bench: Bench, interval_s: int) -> dict[str, Any]:
    """A month has 30 rounds, and between them the requests of a window, scaled to the default interval."""
    window_s = 6 * interval_s
    month_s = MONTH_DAYS * DAY_S * interval_s / INTERVAL_S
    with started(bench, {"interval_ms": interval_s * 1000}) as run:
        client = run.cluster.client()
        run.wait_quiet(interval_s + 1)
        first, end = len(run.billed_at), time.monotonic() + window_s
        while time.monotonic() < end:
            client.query(INSERT)
            time.sleep(0.01)
        times = run.billed_at[first + 1:]  # the first write after a pause may be sent at once
        if len(times) < 2:
            raise BenchError("the cluster archived nothing in %d s" % window_s)
        first = len(run.billed_at)
        run.command("archive", "backup", "--data-dir", run.cluster.data_dir)
        busy = (len(times) - 1) / (times[-1] - times[0]) * month_s + (len(run.billed_at) - first) * MONTH_DAYS
        run.wait_quiet(interval_s + 1)
        first = len(run.billed_at)
        time.sleep(window_s)
        idle = (len(run.billed_at) - first) / window_s * month_s
    with started(bench, {"interval_ms": 100, "backup_interval_ms": 1000}) as run:
        time.sleep(3)  # the last write gets its backup
        first = len(run.billed_at)
        time.sleep(window_s / 3)
        idle += (len(run.billed_at) - first) / (window_s / 3) * MONTH_DAYS
    bench.heading("PUT and LIST requests in a month, 3 nodes", "target")
    for name, count, target in (("100 writes a second", busy, 300000), ("idle", idle, 1000)):
        bench.line(name, "%.0f" % count, target, "%.2f" % (count / target))
    return {"busy": busy, "idle": idle}


def backups(bench: Bench) -> dict[str, Any]:
    """The rows compress to about half their size. The round makes no proof, because a local backup makes none."""
    large = Large(bench, 0.05 if bench.args.quick else bench.args.size_gb)
    large.make_sqlite_file(pad="hex(randomblob(%d / 2))")
    size_mb = os.path.getsize(large.sqlite_path) / 1e6
    with contextlib.closing(Run(bench, {"verify": False}, 0, on_disk=True)) as run:
        large.restore(run.cluster, run.settings)
        os.unlink(large.sqlite_path)
        wait_for(lambda: run.store.names(".json"), "the first backup", 3600)
        run.wait_quiet(2)
        local_backup = run.command("backup", "--data-dir", run.cluster.data_dir, "--to", run.path("local.db"))
        local_restore = run.restore(run.path("local.db"))
        os.unlink(run.path("local.db"))
        run.cluster.client().query("DELETE FROM big WHERE id = 1")
        out = {"backup": (run.command("archive", "backup", "--data-dir", run.cluster.data_dir), local_backup),
               "restore": (run.restore(run.store.url("bench")), local_restore)}
    bench.heading("a database of %.0f MB and a bucket" % size_mb, "local file")
    for name, (ours, local) in out.items():
        bench.line(name, "%.0f MB/s" % (size_mb / ours["s"]), "%.0f MB/s" % (size_mb / local["s"]),
                   "%.2f" % (local["s"] / ours["s"]), "", "",
                   "target 0.5; memory %.0f MB (target 300); CPU %.1f s, local %.1f s" % (
                       ours["mb"], ours["cpu_s"], local["cpu_s"]))
    return {"size_mb": size_mb, **out}


def day_of_log(bench: Bench) -> dict[str, Any]:
    count = 200 if bench.args.quick else DAY_S // INTERVAL_S
    with started(bench, {"interval_ms": 10}, 0) as run:
        client = run.cluster.client()
        run.wait_quiet(1)
        goal = run.store.counts["PUT"] + count
        while run.store.counts["PUT"] < goal:
            client.query(INSERT)
            time.sleep(0.005)
        run.cluster.stop()
        near = run.restore(run.store.url("bench"))
        run.store.delay_s = 0.03
        far = run.restore(run.store.url("bench"))
    bench.heading("restore with %d log objects" % count, "no delay")
    bench.line("30 ms for each request", "%.1f s" % far["s"], "%.1f s" % near["s"], "", "", "",
               "target 20 s for a day's 8640; CPU %.1f s" % far["cpu_s"])
    return {"objects": count, "far": far, "near": near}


def measure(bench: Bench) -> None:
    interval_s = 1 if bench.args.quick else INTERVAL_S
    bench.results["bucket"] = {"writes": writes(bench, interval_s), "requests": requests(bench, interval_s),
                               "backups": backups(bench), "day_of_log": day_of_log(bench)}
