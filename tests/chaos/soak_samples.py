"""Measures the soak test's cluster from outside, and prints the table of intervals."""
import collections
import contextlib
import os
import shutil
import statistics

from soak_levels import DESCRIPTORS, LATENCIES, LOAD, LOG, MEMORY, OTHER_FILES, THREADS, Sample
from support.memory import MIB, anonymous_bytes

RESOURCES = LOG, OTHER_FILES, MEMORY, DESCRIPTORS, THREADS, LOAD
HEADINGS = ["second", "      phase", "requests", "retries", *(m.name for m in (*RESOURCES, *LATENCIES.values())),
            "slowest write", "problems"]


def print_row(cells):
    print("  ".join(str(cell).rjust(len(heading)) for cell, heading in zip(cells, HEADINGS)), flush=True)


def file_sizes(directory):
    sizes = {}
    for parent, _, names in os.walk(directory):
        for path in (os.path.join(parent, name) for name in names):
            with contextlib.suppress(FileNotFoundError):
                sizes[path] = os.lstat(path).st_blocks * 512
    return sizes


def process_values(name, pid):
    owner = "%s (pid %d)" % (name, pid)
    try:
        return {(MEMORY, owner): anonymous_bytes(pid) / MIB,
                (DESCRIPTORS, owner): len(os.listdir("/proc/%d/fd" % pid)),
                (THREADS, owner): len(os.listdir("/proc/%d/task" % pid))}
    except (FileNotFoundError, ProcessLookupError, PermissionError, StopIteration):  # It has just been killed.
        return {}


def total(sample, wanted):
    return sum(value for (measure, _), value in sample.values.items() if measure == wanted)


class Sampler:
    def __init__(self, traffic):
        self.c, self.completed = traffic.c, traffic.completed
        self.samples = []
        self.segments = {}  # the size of every log file that was ever seen
        self.counts = collections.Counter()
        self.begin_interval()

    def begin_interval(self):
        self.interval, self.times_ms, self.problems = [], collections.defaultdict(list), set()

    def disk_values(self):
        """A volume of its own also shows the files that are deleted but still open."""
        directory = self.c.data_dir
        sizes = file_sizes(directory)
        used = shutil.disk_usage(directory).used if os.path.ismount(directory) else sum(sizes.values())
        log = sum(size for path, size in sizes.items() if os.path.dirname(path).endswith("/wal"))
        self.segments.update({path: size for path, size in sizes.items() if path.endswith(".wal")})
        return {(LOG, "the volume"): log / MIB, (OTHER_FILES, "the volume"): (used - log) / MIB}

    def latency_values(self):
        fresh = collections.defaultdict(list)
        while self.completed:
            kind, ms = self.completed.popleft()
            fresh[kind].append(ms)
            self.times_ms[kind].append(ms)
            self.counts[kind] += 1
        return {(measure, "the clients"): statistics.median(fresh[kind])
                for kind, measure in LATENCIES.items() if fresh[kind]}

    def take(self, phase):
        status = self.c.wait(self.c.status, 20, "the supervisor's status")
        values = self.disk_values() | self.latency_values() | {(LOAD, "the machine"): os.getloadavg()[0]}
        for name, pid in {"the supervisor": self.c.supervisor.pid, **self.c.pids_in(status)}.items():
            values |= process_values(name, pid)
        self.problems.update(problem["code"] for problem in status["problems"])
        self.samples.append(Sample(phase, values))
        self.interval.append(self.samples[-1])

    def print_interval(self, second):
        """A row has the peak of each resource, summed over the processes, and the median latencies."""
        times = self.times_ms
        peaks = [round(max(total(sample, measure) for sample in self.interval)) for measure in RESOURCES]
        medians = ["%.1f" % statistics.median(times[kind]) if times[kind] else "-" for kind in LATENCIES]
        print_row([round(second), self.interval[-1].phase, sum(map(len, times.values())), len(times["retry"]), *peaks,
                   *medians, "%d ms" % max(times["write"], default=0), " ".join(sorted(self.problems)) or "-"])
        self.begin_interval()

    def summary(self):
        return "about %d MiB of log written; %s" % (
            sum(self.segments.values()) // MIB, ", ".join("%s %d" % count for count in sorted(self.counts.items())))
