"""What a file of scenarios imports: the scenario decorator and the Context a scenario runs in."""
import glob
import inspect
import os
import re
import resource
import shutil
import signal
import subprocess
import tempfile

from support.cluster import TAG, Cluster, Skip
from support.group_cluster import GroupCluster

SANITIZER_MARKS = ("ERROR: AddressSanitizer", "ERROR: LeakSanitizer", "runtime error:", "WARNING: ThreadSanitizer",
                   "AddressSanitizer:DEADLYSIGNAL", "Assertion `", "*** stack smashing", "double free or corruption",
                   "closed what is not open: descriptor")
# SIGBUS is not among them, because an injected disk fault raises it in a mapped file.
FATAL_SIGNAL_MARKS = tuple("by signal %d" % number for number in (
    signal.SIGILL, signal.SIGABRT, signal.SIGFPE, signal.SIGSEGV))
SLOWDOWN = {"": 1, "asan": 3, "tsan": 6}
MARKS = ("quick", "tsan", "long", "no_asan", "full_only")


def scenario(timeout_s=60, shared=False, start=True, replicas=2, settings=None, cases=None, quick=False, tsan=False,
             long=False, no_asan="", full_only="", variables=None):
    """Registers a function(c) in its module's SCENARIOS; c is a started Cluster, with start=False a Context.

    shared: c is the one cluster of the file (the module's SHARED: keyword arguments of Cluster). cases: {suffix:
    arguments}, one scenario per entry, called as function(c, *arguments). variables: for the environment of its
    own clusters.

    The marks choose the runs that have the scenario. quick: scripts/run-tests.sh --quick, which has no root and no
    package beyond Python. tsan: the run under ThreadSanitizer. long: it needs so much CPU time that the gate runs it
    only if it has changed, or is in the commit's fifth. These three take True, or a list of the suffixes of cases.
    no_asan: the reason why the run under AddressSanitizer omits it. Time is not a reason.
    full_only: the reason why the gate omits it even if it has changed, or {suffix: reason} for some cases.
    """
    omitted = full_only if isinstance(full_only, dict) else bool(full_only)

    def register(function):
        listing = inspect.unwrap(function).__globals__.setdefault("SCENARIOS", [])
        variants = [("_" + suffix, arguments) for suffix, arguments in cases.items()] if cases else [("", ())]
        for suffix, arguments in variants:
            marks = {mark for mark, value in zip(MARKS, (quick, tsan, long, bool(no_asan), omitted))
                     if value is True or suffix[1:] in (value or ())}
            listing.append({"name": function.__name__ + suffix, "function": function, "arguments": arguments,
                            "timeout_s": timeout_s, "shared": shared, "start": start, "replicas": replicas,
                            "settings": settings, "variables": variables or {}, "marks": marks, "tables": None})
        return function
    return register


def build_preloaded(source, library, *flags):
    """Compiles what is to be preloaded into processes; beside it first, for other runs may be about to use it."""
    fresh = "%s.%d" % (library, os.getpid())
    done = subprocess.run([os.environ.get("CC", "cc"), "-shared", "-fPIC", "-O1", "-Wall", "-D_GNU_SOURCE", "-o", fresh,
                           source, "-ldl", *flags], capture_output=True, text=True, check=False)
    assert done.returncode == 0, "cannot build %s: %s" % (source, done.stderr)
    os.rename(fresh, library)


class Context:
    """Where one scenario runs and how patient it must be."""

    def __init__(self, build_dir, source_dir, directory, sanitizer, tables=None):
        self.build_dir = build_dir
        self.source_dir = source_dir    # top of the source tree
        self.directory = directory      # scratch, removed afterwards; the tag of every process
        self._sanitizer = sanitizer
        self.has_read_sanitizer = False
        self.allows_fatal_signals = False
        self.tables = tables            # None, or the first cluster is in a group and prefers this kind of table
        self.slow = SLOWDOWN[sanitizer]
        self.patience = 3 * self.slow   # for what is awaited: it costs time only when something fails
        # With the default size, three nodes write 144 MB of zeros when they start, and more at each failover.
        self.store_settings = {"segment_size_bytes": 2 << 20}
        self.variables = {}             # for the environment of the programs
        self.clusters = []
        self.other_data_dirs = []       # of clusters that a child process has made
        self.notes = []

    @property
    def sanitizer(self):
        """One of "", "asan" and "tsan". A scenario that reads it may check less under a sanitizer, so the gate runs
        such a scenario in the plain build too."""
        self.has_read_sanitizer = True
        return self._sanitizer

    def cluster(self, **options):
        c = (GroupCluster if self.tables and not self.clusters else Cluster)(self, **options)
        self.clusters.append(c)
        return c

    def note(self, text):
        """Something worth a glance beside the scenario's name, a measured time say."""
        self.notes.append(text)

    def skip(self, reason):
        raise Skip(reason)

    def need_open_files(self, count):
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        if limit < count:
            self.skip("needs %d open files; ulimit -n allows %d" % (count, limit))

    def environment(self):
        e = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}  # no real account
        e.pop("GRIZZLY_TOKEN", None)
        e.update(self.variables)
        e[TAG] = self.directory
        e.setdefault("GRIZZLY_TEST_CORES", "2")  # Nodes then have two workers on any machine.
        e["GRIZZLY_BUILD_DIR"] = self.build_dir
        e["PATH"] = self.build_dir + os.pathsep + e.get("PATH", "")
        # With the default quarantine of 256 MB, most processes never reuse memory, and each page costs a fault.
        e.setdefault("ASAN_OPTIONS", "detect_leaks=1:abort_on_error=0:quarantine_size_mb=32")
        e.setdefault("UBSAN_OPTIONS", "print_stacktrace=1")
        suppressions = os.path.join(self.source_dir, "tests", "support")
        e.setdefault("LSAN_OPTIONS", "print_suppressions=0:suppressions=" + os.path.join(suppressions, "lsan.supp"))
        e.setdefault("TSAN_OPTIONS", "halt_on_error=0 atexit_sleep_ms=0 suppressions=" + os.path.join(suppressions, "tsan.supp"))
        return e

    def logs(self):
        found = glob.glob(os.path.join(self.directory, "*.out"))
        for data_dir in [c.data_dir for c in self.clusters] + self.other_data_dirs:
            found += glob.glob(os.path.join(data_dir, "log", "*"))
        return sorted(f for f in set(found) if os.path.isfile(f))

    def log_name(self, path):
        """A name for a copy of a log: several clusters or hosts have logs of the same names."""
        return os.path.relpath(path, self.directory).replace("/log/", ".").replace("/", ".").lstrip(".")

    def keep_logs(self, place):
        for path in self.logs():
            shutil.copy(path, os.path.join(place, self.log_name(path)))

    def check_logs(self):
        """A sanitizer's report or a failed assertion in any process fails the scenario, whatever it saw itself."""
        report = self.find_crash()
        if report:
            raise AssertionError(report)

    def find_crash(self):
        report = self.find_in_logs(SANITIZER_MARKS)
        if report or self.allows_fatal_signals:
            return report
        return self.find_in_logs(FATAL_SIGNAL_MARKS)

    def find_in_logs(self, marks):
        """The first line that contains a mark, with its place and the lines after it; or None."""
        for path in self.logs():
            with open(path, errors="replace") as f:
                lines = f.read().splitlines()
            for i, line in enumerate(lines):
                if any(mark in line for mark in marks):
                    return "%s:%d: %s" % (self.log_name(path), i + 1, "\n".join(lines[i:i + 40]))
        return None

    def log_tails(self, lines=12):
        parts = []
        for path in self.logs():
            with open(path, errors="replace") as f:
                tail = f.read().splitlines()[-lines:]
            if tail:
                parts.append("--- %s\n%s" % (self.log_name(path), "\n".join(line[:300] for line in tail)))
        return "\n".join(parts)


def new_evidence_directory(parent, name):
    """No other run overwrites it. Everybody may read it, because tests with several hosts run as root."""
    os.makedirs(parent, exist_ok=True)
    place = tempfile.mkdtemp(prefix=re.sub(r"\W+", "-", name) + "-", dir=parent)
    os.chmod(place, 0o755)
    return place


def build_sanitizer(build_dir):
    """Which sanitizer grizzly-supervisor was built with."""
    path = os.path.join(build_dir, "grizzly-supervisor")
    libraries = subprocess.run(["ldd", path], capture_output=True, text=True, check=False).stdout
    if "libtsan" in libraries:
        return "tsan"
    return "asan" if "libasan" in libraries else ""
