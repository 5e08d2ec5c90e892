"""Runs one scenario in a child process with a time limit, decides the kind of its failure, and keeps the evidence."""
import contextlib
import ctypes
import dataclasses
import faulthandler
import json
import os
import pathlib
import select
import signal
import sys
import threading
import time
import traceback

from runner.reports import CRASH, FAIL, HARNESS_ERROR, MISSED_DEADLINE, PASS, SKIP, WRONG_RESULT, Report
from support.asserts import describe_failure, describe_place
from support.cluster import Cluster, Skip, kill_tagged, missed_deadline
from support.harness import Context, new_evidence_directory

PR_SET_PDEATHSIG = 1
REPORT_S = 10  # within which a child reports that it has reached its time limit
TEXT_CHARS_MAX = 40000


def die_with_parent() -> None:
    """This process is killed when the runner is, in whatever way; and Ctrl-C ends it instead of one scenario."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)


def failure_of(error: BaseException) -> Report:
    summary = "%s: %s (at %s)" % (type(error).__name__, str(error).partition("\n")[0][:500], describe_place(error))
    kind = MISSED_DEADLINE if missed_deadline(error) else WRONG_RESULT
    return Report(FAIL, summary + "\n" + describe_failure(error), kind)


def keep_evidence(report: Report, *contexts: Context) -> None:
    """Adds the logs to a failure. A crash that they show outranks what the scenario saw, which is often a timeout."""
    report.evidence = new_evidence_directory(os.path.join(contexts[0].build_dir, "integration-failures"), report.name)
    for ctx in contexts:
        crash = ctx.find_crash()
        if crash:
            report.kind = CRASH
            report.text = crash + "\n" + report.text
        report.text += "\n" + ctx.log_tails()
        ctx.keep_logs(report.evidence)
    pathlib.Path(report.evidence, "reason.txt").write_text(
        "%s; repeat with: %s\n%s" % (report.kind, report.command, report.text), errors="replace")


class Child:
    """The scenario's own process. It writes one report to a pipe and exits."""

    def __init__(self, spec: dict, ctx: Context, shared: Cluster | None, fd: int):
        self.spec, self.shared, self.fd = spec, shared, fd
        self.directory = ctx.directory
        self.ctx = shared.ctx if shared else ctx
        self.ctx.notes = []
        self.timeout_s = spec["timeout_s"] * ctx.patience
        self.thread_errors = []

    def run(self) -> None:
        die_with_parent()
        os.setpgid(0, 0)
        threading.excepthook = self.on_thread_error
        signal.signal(signal.SIGALRM, self.on_time_limit)
        with open(os.path.join(self.directory, "timeout.out"), "w") as stacks:
            faulthandler.register(signal.SIGALRM, stacks, chain=True)
            signal.setitimer(signal.ITIMER_REAL, self.timeout_s)
            self.finish(self.run_function())

    def run_function(self) -> Report:
        try:
            argument = self.shared or self.ctx
            self.ctx.variables = self.spec["variables"]
            if self.spec["start"] and not self.shared:
                argument = self.ctx.cluster(replicas=self.spec["replicas"], settings=self.spec["settings"])
                argument.start()
            self.spec["function"](argument, *self.spec["arguments"])
        except Skip as reason:
            return Report(SKIP, str(reason))
        except BaseException as error:  # Whatever it is, it is this scenario's failure, and the next one must run.
            return failure_of(error)
        return Report(PASS)

    def on_thread_error(self, event) -> None:
        self.thread_errors.append(event.exc_value)
        threading.__excepthook__(event)

    def on_time_limit(self, _, frame) -> None:
        """A scenario can hang in its cleanup after an exception. Then that exception is the failure."""
        pending = sys.exception()
        report = failure_of(pending) if pending is not None else Report(FAIL, "", MISSED_DEADLINE)
        report.text += "timed out after %d s\n%s" % (self.timeout_s, "".join(traceback.format_stack(frame, 8)))
        self.finish(report)

    def finish(self, report: Report) -> None:
        signal.setitimer(signal.ITIMER_REAL, 0)
        causes = [error for error in self.thread_errors if not missed_deadline(error)]
        if report.kind == MISSED_DEADLINE and causes:  # The scenario may have waited for that thread.
            report = Report(FAIL, failure_of(causes[0]).text + report.text, WRONG_RESULT)
        report.text = report.text[:TEXT_CHARS_MAX]
        report.notes = self.ctx.notes
        report.has_read_sanitizer = self.ctx.has_read_sanitizer
        data_dirs = [str(c.data_dir) for c in self.ctx.clusters]
        with os.fdopen(self.fd, "w") as pipe:
            json.dump([dataclasses.asdict(report), data_dirs, self.ctx.allows_fatal_signals], pipe)
        os._exit(0)


def read_until(fd: int, deadline: float) -> bytes:
    """All that the child writes, or nothing if the deadline passes first."""
    data = b""
    while select.select([fd], [], [], max(0, deadline - time.monotonic()))[0]:
        piece = os.read(fd, 65536)
        if not piece:
            return data
        data += piece
    return b""


def run_scenario(spec: dict, ctx: Context, shared: Cluster | None, command: str) -> Report:
    started = time.monotonic()
    read_fd, write_fd = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            os.close(read_fd)
            Child(spec, ctx, shared, write_fd).run()
        finally:  # Only an exception gets here. It must not unwind into the parent's code.
            traceback.print_exc()
            os._exit(1)
    os.close(write_fd)
    data = read_until(read_fd, started + spec["timeout_s"] * ctx.patience + REPORT_S)
    os.close(read_fd)
    watched = shared.ctx if shared else ctx
    if data:
        fields, watched.other_data_dirs, watched.allows_fatal_signals = json.loads(data)
        report = Report(**fields)
    else:
        watched.other_data_dirs = [entry.path for entry in os.scandir(watched.directory)]
        report = Report(FAIL, "the scenario's process died or hung without a report", HARNESS_ERROR)
    if report.result != FAIL and watched.find_crash():
        report.result = FAIL
    report.name, report.command = spec["name"], command
    report.seconds = time.monotonic() - started
    if report.result == FAIL:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(pid, signal.SIGKILL)
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if not data:
        report.text += "; exit code %d" % code
    kill_tagged(ctx.directory)
    if report.result == FAIL:
        keep_evidence(report, *([watched, ctx] if shared else [ctx]))
    return report
