#!/usr/bin/env python3
"""Runs the integration scenarios: real processes, real sockets, real signals.

    run.py --build-dir DIR [--filter PATTERN]… [--exclude PATTERN]… [--marked MARK] [--unmarked MARK] [--jobs N] [--list]

Every scenario runs in a child process with a hard timeout and a scratch directory of its own; whatever it leaves
behind is killed and removed. Up to --jobs scenarios run at a time, and fewer while the processors are busy. Those that
share their file's cluster run one after the other, and those that may take longest come first.

The runner prints one line for each scenario, and at last "N passed, N failed". For a failure it prints the operands of the
assert, the local variables and the end of each log. The complete logs are kept in DIR/integration-failures.

Before the counts, it prints the total CPU time and the most expensive scenarios. Those that share a cluster count as one.
"""
import argparse
import contextlib
import ctypes
import faulthandler
import fnmatch
import gc
import glob
import importlib
import json
import os
import resource
import select
import shutil
import signal
import sys
import tempfile
import time

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
EXPENSIVE_SHOWN = 20
OPEN_FILES = 20000
TMPFS, TMPFS_BYTES_MIN = "/dev/shm", 8 << 30
MARKS = ("quick", "tsan", "no_asan")
HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[0] = os.path.dirname(HERE)
sys.dont_write_bytecode = True

from support import asserts  # noqa: E402

asserts.install()

from support.cluster import Skip, kill_tagged, remove_directory  # noqa: E402
from support.harness import Context, build_preloaded, build_sanitizer  # noqa: E402
from support.parity import tables_for  # noqa: E402


def matches(file_name, spec, patterns):
    return any(fnmatch.fnmatch("%s/%s" % (file_name, spec["name"]), "*" + p + "*") for p in patterns)


def with_group_runs(file_name, specs):
    """Adds NAME@group for each scenario that support/parity.py selects."""
    return specs + [dict(s, name=s["name"] + "@group", tables=tables, marks=s["marks"] & {"no_asan"})
                    for s in specs if (tables := tables_for("%s/%s" % (file_name, s["name"])))]


def find_scenarios(patterns, excluded, marked, unmarked):
    """[(file name, module, [scenario])] of those wanted, in file order."""
    found = []
    for path in sorted(glob.glob("**/test_*.py", root_dir=HERE, recursive=True), key=os.path.basename):
        name = os.path.basename(path)[len("test_"):-3]
        if not any("/" not in p or fnmatch.fnmatch(name, "*" + p.split("/")[0]) for p in patterns or [""]):
            continue  # Importing all files takes two seconds.
        module = importlib.import_module("integration." + path[:-3].replace("/", "."))
        wanted = [s for s in with_group_runs(name, getattr(module, "SCENARIOS", []))
                  if (not marked or marked in s["marks"]) and unmarked not in s["marks"] and
                  matches(name, s, patterns or [""]) and not matches(name, s, excluded)]
        if wanted:
            found.append((name, module, wanted))
    return found


def run_body(spec, ctx, shared):
    """Runs one scenario in this process; a dict with result, seconds and text."""
    started = time.monotonic()
    cluster = None
    try:
        if spec["shared"]:
            argument = shared
            shared.ctx.notes = ctx.notes
        elif spec["start"]:
            argument = cluster = ctx.cluster(replicas=spec["replicas"], settings=spec["settings"])
            cluster.start()
        else:
            argument = ctx
        spec["function"](argument, *spec["arguments"])
        (shared.ctx if spec["shared"] else ctx).check_logs()
        result, text = "pass", ""
    except Skip as e:
        result, text = "skip", str(e)
    except BaseException as error:  # whatever it is, it is this scenario's failure, and the next one shall run
        result = "fail"
        text = asserts.describe_failure(error)
        try:
            text += (shared.ctx if spec["shared"] else ctx).log_tails()
        except OSError as e:  # the scenario may have used up its descriptors
            text += "cannot read the logs: %s" % e
    return {"result": result, "seconds": time.monotonic() - started, "text": text, "notes": ctx.notes}


def child_main(spec, ctx, shared, fd, timeout_s):
    """A scenario's process: says how it went through fd. Never returns."""
    die_with_parent()
    os.setpgid(0, 0)
    trace = open(os.path.join(ctx.directory, "timeout.out"), "w")
    faulthandler.dump_traceback_later(timeout_s, file=trace)
    report = run_body(spec, ctx, shared)
    faulthandler.cancel_dump_traceback_later()
    with os.fdopen(fd, "w") as pipe:
        json.dump(dict(report, text=report["text"][:40000]), pipe)
    os._exit(0)


def die_with_parent():
    """This process is killed when the runner is, in whatever way; and Ctrl-C ends it instead of one scenario."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)


def read_report(fd, deadline):
    """What the child wrote, b"" when it died, None when the deadline passed."""
    data = b""
    while True:
        left = deadline - time.monotonic()
        if left <= 0 or not select.select([fd], [], [], left)[0]:
            return None
        piece = os.read(fd, 65536)
        if not piece:
            return data
        data += piece


def run_scenario(spec, ctx, shared, failures_dir, full_name):
    timeout_s = spec["timeout_s"] * ctx.patience
    started = time.monotonic()
    read_fd, write_fd = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.close(read_fd)
        child_main(spec, ctx, shared, write_fd, timeout_s)
    os.close(write_fd)
    data = read_report(read_fd, started + timeout_s + 1)
    os.close(read_fd)
    if data is None:
        os.killpg(pid, signal.SIGKILL)
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    watched = shared.ctx if spec["shared"] else ctx
    if not watched.clusters:  # made in the child: find its logs by where they must be
        watched = Context(ctx.build_dir, ctx.source_dir, ctx.directory, ctx.sanitizer)
        watched.clusters = [type("Place", (), {"data_dir": os.path.join(ctx.directory, d)})
                            for d in os.listdir(ctx.directory)]
    if data:
        report = json.loads(data)
    else:
        what = "timed out after %d s" % timeout_s if data is None else "its process died with exit code %d" % code
        report = {"result": "fail", "seconds": time.monotonic() - started, "notes": [],
                  "text": what + "\n" + watched.log_tails()}
    kill_tagged(ctx.directory)
    if report["result"] == "fail":
        kept = os.path.join(failures_dir, full_name.replace("/", "."))
        shutil.rmtree(kept, ignore_errors=True)
        os.makedirs(kept)
        for path in watched.logs():
            shutil.copy(path, os.path.join(kept, watched.log_name(path)))
        with open(os.path.join(kept, "reason.txt"), "w") as f:
            f.write(report["text"])
    return report


def split_files(files):
    """[(file name, module, [(number, scenario)])] of what can run at the same time, the longest first: a file's scenarios
    that share its cluster, and each other one."""
    batches = []
    for name, module, wanted in files:
        numbered = list(enumerate(wanted))
        batches += [(name, module, [item]) for item in numbered if not item[1]["shared"]]
        for tables in dict.fromkeys(spec["tables"] for spec in wanted if spec["shared"]):
            batches.append((name, module, [(i, s) for i, s in numbered if s["shared"] and s["tables"] == tables]))
    batches.sort(key=lambda batch: sum(spec["timeout_s"] for _, spec in batch[2]), reverse=True)
    return batches


def run_batch(name, module, numbered, root, options, out):
    """A batch's process: its scenarios one by one, one JSON line each into out."""
    shared = None
    for index, spec in numbered:
        full_name = "%s/%s" % (name, spec["name"])
        directory = os.path.join(root, "%s.%d" % (name, index))
        os.makedirs(directory)
        ctx = Context(options.build_dir, options.source_dir, directory, options.sanitizer, spec["tables"])
        try:
            if spec["shared"] and shared is None:
                shared_dir = os.path.join(root, "%s.%s" % (name, spec["tables"] or "shared"))
                os.makedirs(shared_dir)
                shared_ctx = Context(options.build_dir, options.source_dir, shared_dir, options.sanitizer, spec["tables"])
                shared = shared_ctx.cluster(**getattr(module, "SHARED", {}))
                shared.start()
            report = run_scenario(spec, ctx, shared, options.failures_dir, full_name)
        except BaseException as error:  # the shared cluster did not start: the next scenario tries again
            text = asserts.describe_failure(error)
            if shared is not None:
                text += shared.ctx.log_tails()
                shared.close()
                remove_directory(shared.ctx.directory)
                shared = None
            report = {"result": "fail", "seconds": 0.0, "text": text, "notes": []}
        remove_directory(directory)
        out.write(json.dumps(dict(report, name=full_name)) + "\n")
        out.flush()
    if shared is not None:
        report = stop_shared(shared, name)
        if report is not None:
            out.write(json.dumps(report) + "\n")
            out.flush()
        remove_directory(shared.ctx.directory)


def stop_shared(shared, name):
    """The orderly end of a file's cluster, where leaks are reported; a failure is a scenario of its own."""
    try:
        shared.stop()
        shared.ctx.check_logs()
        return None
    except BaseException as error:
        text = asserts.describe_failure(error) + shared.ctx.log_tails()
        return {"result": "fail", "seconds": 0.0, "text": text, "notes": [], "name": name + "/(stop of its cluster)"}
    finally:
        shared.close()


def print_report(report, counts):
    counts[report["result"]] += 1
    label = {"pass": "ok  ", "fail": "FAIL", "skip": "SKIP"}[report["result"]]
    notes = ["%.1f s" % report["seconds"]] + report["notes"]
    if report["result"] == "skip":
        notes.append(report["text"])
    print("%s %s (%s)" % (label, report["name"], "; ".join(notes)), flush=True)
    if report["result"] == "fail":
        print("\t" + report["text"].rstrip().replace("\n", "\n\t"), flush=True)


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


def print_costs(costs):
    print("CPU time: %.1f s, of which the most expensive scenarios took:" % sum(seconds for seconds, _ in costs))
    for cost in sorted(costs, reverse=True)[:EXPENSIVE_SHOWN]:
        print("%8.1f s  %s" % cost)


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


def scratch_parent(sanitizer):
    """The plain build tests the real file system. The slower builds use memory if there is enough."""
    with contextlib.suppress(FileNotFoundError):
        fs = os.statvfs(TMPFS)
        if sanitizer and not fs.f_flag & os.ST_NOEXEC and fs.f_bavail * fs.f_frsize >= TMPFS_BYTES_MIN:
            return os.environ.get("TMPDIR", TMPFS)
    return None


def run_batches(batches, root, options):
    """Forks a process per batch, up to options.jobs at a time, and prints what they report."""
    counts = {"pass": 0, "fail": 0, "skip": 0}
    waiting, running, costs, processors = list(batches), {}, [], Processors()
    while waiting or running:
        while waiting and len(running) < options.jobs and processors.have_room(len(running)):
            name, module, numbered = waiting.pop(0)
            read_fd, write_fd = os.pipe()
            pid = os.fork()
            if pid == 0:
                os.close(read_fd)
                die_with_parent()
                fork_under_reaper()
                with os.fdopen(write_fd, "w") as out:
                    run_batch(name, module, numbered, root, options, out)
                os._exit(0)
            os.close(write_fd)
            spec = numbered[0][1]
            sharing = "(shared group, %s tables)" % spec["tables"] if spec["tables"] else "(shared cluster)"
            name += "/" + (sharing if spec["shared"] else spec["name"])
            running[read_fd] = {"pid": pid, "left": len(numbered), "data": b"", "name": name}
        for fd in select.select(list(running), [], [], 0.1)[0]:
            batch = running[fd]
            piece = os.read(fd, 65536)
            *lines, batch["data"] = (batch["data"] + piece).split(b"\n")
            for line in lines:
                batch["left"] -= 1
                print_report(json.loads(line), counts)
            if not piece:
                usage = os.wait4(batch["pid"], 0)[2]
                costs.append((usage.ru_utime + usage.ru_stime, batch["name"]))
                os.close(fd)
                for _ in range(batch["left"]):
                    print_report({"result": "fail", "seconds": 0.0, "notes": [], "name": batch["name"],
                                  "text": "the runner's process of this batch died"}, counts)
                del running[fd]
    print_costs(costs)
    return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--filter", action="append", default=[], metavar="PATTERN",
                        help="only file/scenario names that contain it; * and ? as in file names; may be repeated")
    parser.add_argument("--exclude", action="append", default=[], metavar="PATTERN",
                        help="leave out the names that contain it; may be repeated")
    parser.add_argument("--jobs", type=int, default=1, help="the most scenarios that run at the same time (1)")
    parser.add_argument("--marked", choices=MARKS, help="only the scenarios with this mark")
    parser.add_argument("--unmarked", choices=MARKS, help="only the scenarios without this mark")
    parser.add_argument("--list", action="store_true", help="print the names only")
    options = parser.parse_args()
    files = find_scenarios(options.filter, options.exclude, options.marked, options.unmarked)
    for pattern in options.filter:
        if not any(matches(name, spec, [pattern]) for name, _, wanted in files for spec in wanted):
            print("no scenario matches the filter %s" % pattern, file=sys.stderr)
            return 1
    if options.list:
        for name, _, wanted in files:
            print("\n".join("%s/%s" % (name, s["name"]) for s in wanted))
        return 0
    options.build_dir = os.path.abspath(options.build_dir)
    options.source_dir = os.path.dirname(os.path.dirname(HERE))
    if not os.access(os.path.join(options.build_dir, "grizzly-supervisor"), os.X_OK):
        print("no grizzly-supervisor in %s: build first, or say --build-dir" % options.build_dir, file=sys.stderr)
        return 2
    options.sanitizer = build_sanitizer(options.build_dir)
    options.failures_dir = os.path.join(options.build_dir, "integration-failures")
    if not options.sanitizer:  # every process, whatever started it
        library = os.path.join(options.build_dir, "closes.so")
        build_preloaded(os.path.join(HERE, "..", "support", "closes.c"), library)
        os.environ["LD_PRELOAD"] = library
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, OPEN_FILES)), hard))
    root = tempfile.mkdtemp(prefix="gz-", dir=scratch_parent(options.sanitizer))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    main_pid = os.getpid()
    gc.freeze()  # Otherwise a collection in a child process copies every page of the imported modules.
    try:
        counts = run_batches(split_files(files), root, options)
    finally:
        if os.getpid() == main_pid:
            remove_directory(root)
    print("%d passed, %d failed" % (counts["pass"], counts["fail"]))
    return 1 if counts["fail"] else 0


if __name__ == "__main__":
    sys.exit(main())
