"""Runs batches of scenarios in parallel against one build, and repeats those that only missed a deadline."""
import contextlib
import ctypes
import dataclasses
import gc
import json
import os
import resource
import select
import signal
import sys
import tempfile
import traceback
from collections.abc import Iterator

from runner.discovery import SOURCE_DIR, split_batches
from runner.reports import (FAIL, FLAKY, HARNESS_ERROR, MISSED_DEADLINE, PASS, Report, print_costs, print_report,
                            repeat_command)
from runner.scenario_process import die_with_parent, failure_of, keep_evidence, run_scenario
from support.cluster import process_stat, remove_directory, tagged_pids
from support.harness import SLOWDOWN, Context, build_preloaded, build_sanitizer

PR_SET_CHILD_SUBREAPER = 36
OPEN_FILES = 20000
TMPFS, TMPFS_BYTES_MIN = "/dev/shm", 8 << 30
REPEATS_MAX = 5  # More missed deadlines in one run are not bad luck.


@dataclasses.dataclass
class Run:
    build_dir: str
    sanitizer: str
    disk_dir: str
    memory_dir: str
    is_gate: bool

    def prefers_memory(self, spec: dict) -> bool:
        """Memory saves a tenth of the CPU time. Outside the gate, the plain build always tests the real file system."""
        return bool(self.sanitizer) or (self.is_gate and not spec["marks"] & {"long", "no_asan"})

    def context(self, spec: dict, suffix: str) -> Context:
        parent = self.memory_dir if self.prefers_memory(spec) else self.disk_dir
        directory = os.path.join(parent, "%s.%s" % (spec["file"], suffix))
        os.makedirs(directory)
        return Context(self.build_dir, SOURCE_DIR, directory, self.sanitizer, spec["tables"])

    def command(self, *specs: dict) -> str:
        program = os.path.join(SOURCE_DIR, "tests", "integration", "run.py")
        return repeat_command(program, self.build_dir, [spec["name"] for spec in specs])


def run_in_own_directory(run: Run, spec: dict, shared=None) -> Report:
    ctx = run.context(spec, str(spec["number"]))
    report = run_scenario(spec, ctx, shared, run.command(spec))
    remove_directory(ctx.directory)
    return report


def cpu_seconds(cluster) -> float:
    """The CPU time so far of this process, a cluster, and their children that have ended."""
    ticks = 0
    for pid in [os.getpid(), *tagged_pids(cluster.ctx.directory)]:
        fields = process_stat(pid) or []  # It may have ended.
        ticks += sum(map(int, fields[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def run_on_shared_cluster(run: Run, batch: list[dict]) -> Iterator[Report]:
    """If the cluster does not start, the first scenario fails, and the others try again. The stop reports leaks, so
    its failure counts as one more scenario."""
    def failure(error: Exception, name: str, *specs: dict) -> Report:
        report = dataclasses.replace(failure_of(error), name=name, command=run.command(*specs))
        keep_evidence(report, ctx)
        return report

    first, left = batch[0], []
    ctx = run.context(first, first["tables"] or "shared")
    cluster = ctx.cluster(**getattr(first["module"], "SHARED", {}))
    try:
        cluster.start()
    except Exception as error:
        yield failure(error, first["name"], first)
        left = batch[1:]
    else:
        for spec in batch:
            before_s = cpu_seconds(cluster)
            report = run_in_own_directory(run, spec, cluster)
            report.cpu_s = max(0, cpu_seconds(cluster) - before_s)
            yield report
        try:
            cluster.stop()
            ctx.check_logs()
        except Exception as error:
            yield failure(error, first["file"] + "/(stop of its cluster)", *batch)
    cluster.close()
    remove_directory(ctx.directory)
    if left:
        yield from run_on_shared_cluster(run, left)


def fork_under_reaper():
    """Returns in a new child. The caller adopts that child's daemons and orphans, so that its CPU time includes theirs,
    and exits when the child has."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    pid = os.fork()
    if pid == 0:
        die_with_parent()
        return
    while os.wait()[0] != pid:
        pass
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0] != 0:
            pass
    os._exit(0)


class BatchProcess:
    """Runs one batch, and writes each report to a pipe as a line of JSON."""

    def __init__(self, run: Run, batch: list[dict]):
        self.run, self.batch, self.output = run, batch, b""
        self.fd, write_fd = os.pipe()
        sys.stdout.flush()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                self.child_main(write_fd)
            except BaseException:  # finish() reports the missing last line.
                traceback.print_exc()
            os._exit(0)
        os.close(write_fd)

    def child_main(self, write_fd: int) -> None:
        os.close(self.fd)
        die_with_parent()
        fork_under_reaper()
        if self.batch[0]["shared"]:
            reports = run_on_shared_cluster(self.run, self.batch)
        else:
            reports = [run_in_own_directory(self.run, self.batch[0])]
        with os.fdopen(write_fd, "w") as pipe:
            for report in reports:
                print(json.dumps(dataclasses.asdict(report)), file=pipe, flush=True)
            pipe.write("end")

    def finish(self) -> list[Report]:
        usage = os.wait4(self.pid, 0)[2]
        os.close(self.fd)
        *lines, last = self.output.split(b"\n")
        reports = [Report(**json.loads(line)) for line in lines]
        if last != b"end":
            reports += [Report(FAIL, "the runner's process of this batch died", HARNESS_ERROR, spec["name"],
                               command=self.run.command(spec)) for spec in self.batch[len(reports):] or self.batch[-1:]]
        if not self.batch[0]["shared"]:
            reports[0].cpu_s = usage.ru_utime + usage.ru_stime
        return reports


class Processors:
    """Scenarios that compete for a processor take longer, and their clients and heartbeats use it up meanwhile."""

    def __init__(self):
        self.count, self.spare, self.total = len(os.sched_getaffinity(0)), 0, 0

    def have_room(self, running):
        """Beyond one scenario more than processors: once for each 40 ticks of which a quarter were idle or niced."""
        with open("/proc/stat") as f:
            ticks = [int(word) for word in f.readline().split()[1:9]]
        spare, total = ticks[1] + ticks[3] + ticks[4] - self.spare, sum(ticks) - self.total
        has_room = running <= self.count or 4 * spare >= total >= 40
        if has_room or total >= 40:
            self.spare, self.total = self.spare + spare, self.total + total
        return has_room


def memory_parent() -> str | None:
    """A tmpfs, if it has room and TMPDIR is not set. None stands for the default directory."""
    with contextlib.suppress(FileNotFoundError):
        fs = os.statvfs(TMPFS)
        if not fs.f_flag & os.ST_NOEXEC and fs.f_bavail * fs.f_frsize >= TMPFS_BYTES_MIN:
            return os.environ.get("TMPDIR", TMPFS)
    return None


def run_batches(run: Run, batches: list[list[dict]], jobs: int) -> Iterator[Report]:
    """The batches that may take longest start first."""
    waiting = sorted(batches, key=lambda batch: sum(spec["timeout_s"] for spec in batch), reverse=True)
    running, processors = {}, Processors()
    while waiting or running:
        while waiting and len(running) < jobs and processors.have_room(len(running)):
            process = BatchProcess(run, waiting.pop(0))
            running[process.fd] = process
        for fd in select.select(list(running), [], [], 0.1)[0]:
            piece = os.read(fd, 65536)
            running[fd].output += piece
            if not piece:
                yield from running.pop(fd).finish()


def run_with_repeats(run: Run, specs: list[dict], jobs: int) -> Iterator[Report]:
    by_name = {spec["name"]: dict(spec, number=number) for number, spec in enumerate(specs)}
    late = []
    for report in run_batches(run, split_batches(list(by_name.values())), jobs):
        if report.kind == MISSED_DEADLINE and report.name in by_name and len(late) < REPEATS_MAX:
            print("%s missed a deadline, and will run again alone" % report.name, flush=True)
            late.append(report)
        else:
            yield report
    for first in late:
        second, *failed_stop = run_batches(run, [[by_name[first.name]]], 1)
        if second.result == PASS:
            yield dataclasses.replace(first, result=FLAKY, has_read_sanitizer=second.has_read_sanitizer)
        elif second.result == FAIL:
            second.notes.append("the first attempt missed a deadline (%s)" % first.evidence)
            yield second
        else:
            yield first
        yield from failed_stop


def use_test_tools() -> None:
    """Lets the scenarios find what scripts/run-tests.sh has fetched."""
    os.environ["PATH"] = os.path.join(SOURCE_DIR, "build-tools") + os.pathsep + os.environ["PATH"]
    if os.path.isdir(os.path.join(SOURCE_DIR, "build-npm")):
        os.environ.setdefault("GRIZZLY_TESTS_NPM", os.path.join(SOURCE_DIR, "build-npm"))


def require_build(build_dir: str) -> None:
    if not os.access(os.path.join(build_dir, "grizzly-supervisor"), os.X_OK):
        print("no grizzly-supervisor in %s: build first, or say --build-dir" % build_dir, file=sys.stderr)
        sys.exit(2)


def execute(specs: list[dict], build_dir: str, jobs: int, is_gate: bool = False) -> list[Report]:
    """Prints each report as it arrives, and then the costs. A process cannot test a sanitizer's build after a plain
    one, because the preloaded library stays in its environment."""
    build_dir = os.path.abspath(build_dir)
    require_build(build_dir)
    use_test_tools()
    sanitizer = build_sanitizer(build_dir)
    if not sanitizer:  # every process, whatever started it
        library = os.path.join(build_dir, "closes.so")
        build_preloaded(os.path.join(SOURCE_DIR, "tests", "support", "closes.c"), library)
        os.environ["LD_PRELOAD"] = library
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, OPEN_FILES)), hard))
    disk_dir, memory_dir = tempfile.mkdtemp(prefix="gz-"), tempfile.mkdtemp(prefix="gz-", dir=memory_parent())
    run = Run(build_dir, sanitizer, disk_dir, memory_dir, is_gate)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    gc.freeze()  # Otherwise a collection in a child process copies every page of the imported modules.
    reports = []
    try:
        for report in run_with_repeats(run, specs, jobs):
            print_report(report)
            reports.append(report)
    finally:
        remove_directory(disk_dir)
        remove_directory(memory_dir)
    print_costs(reports, {spec["name"] for spec in specs if "long" in spec["marks"]}, SLOWDOWN[sanitizer])
    return reports
