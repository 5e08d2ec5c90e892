"""Runs a benchmark so that no process or directory outlives it, however it ends.

The calling process forks a guard, which forks the benchmark. The guard adopts all orphans below it, and has its own
process group. So it can clean up even after SIGKILL to the caller or to the caller's group.
"""
from __future__ import annotations

import contextlib
import ctypes
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Collection

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
POSTGRES_STOP_S = 10


def children_of(parents: Collection[int]) -> dict[int, str]:
    """The name of each child process, by its id."""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open("/proc/%s/stat" % pid, errors="replace") as f:  # it may have ended
            name, fields = f.read().split("(", 1)[1].rsplit(")", 1)
            if int(fields.split()[1]) in parents:
                found[int(pid)] = name
    return found


def prctl(option: int, value: int) -> None:
    if ctypes.CDLL(None, use_errno=True).prctl(option, ctypes.c_ulong(value)) != 0:
        raise OSError(ctypes.get_errno(), "prctl")


def end_descendants() -> None:
    """PostgreSQL gets SIGQUIT first, because SIGKILL would leave its shared memory behind."""
    deadline = time.monotonic() + POSTGRES_STOP_S
    while children := children_of([os.getpid()]):
        for pid, name in children.items():
            os.kill(pid, signal.SIGQUIT if name == "postgres" and time.monotonic() < deadline else signal.SIGKILL)
            os.waitpid(pid, os.WNOHANG)
        time.sleep(0.02)


def wait_for_exit(child: int, signals: set[signal.Signals]) -> int:
    """Waits until the child ends or a stop signal arrives, and returns the exit code that a shell would report."""
    while (number := signal.sigwait(signals)) == signal.SIGCHLD:
        while (ended := os.waitpid(-1, os.WNOHANG))[0] != 0:
            if ended[0] == child:
                code = os.waitstatus_to_exitcode(ended[1])
                return code if code >= 0 else 128 - code
    return 128 + number


def guarded_work_dir(parent_dir: str | None, keep: bool) -> str:
    """Returns a new directory, in the benchmark's process. The other two exit once they have cleaned up."""
    signals = {signal.SIGCHLD, signal.SIGTERM} | {
        number for number in (signal.SIGINT, signal.SIGHUP) if signal.getsignal(number) != signal.SIG_IGN}
    caller, group, mask = os.getpid(), os.getpgrp(), signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    if guard := os.fork():
        code = wait_for_exit(guard, signals)
        if guard in children_of([caller]):
            os.kill(guard, signal.SIGTERM)
            os.waitpid(guard, 0)
        sys.exit(code)
    os.setpgid(0, 0)
    prctl(PR_SET_CHILD_SUBREAPER, 1)
    prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() != caller:
        sys.exit(1)
    with contextlib.ExitStack() as stack:
        work_dir = tempfile.mkdtemp(prefix="grizzly-bench-", dir=parent_dir)
        if keep:
            stack.callback(print, "\nkept: " + work_dir)
        else:
            stack.callback(shutil.rmtree, work_dir)
        tempfile.tempdir = os.environ["TMPDIR"] = tempfile.mkdtemp(prefix="grizzly-")
        stack.callback(shutil.rmtree, tempfile.tempdir)
        os.chmod(tempfile.tempdir, 0o711)  # PostgreSQL may run as another user
        stack.callback(end_descendants)
        if benchmark := os.fork():
            sys.exit(wait_for_exit(benchmark, signals))
        stack.pop_all()
    if group != 0:  # 0 is a group outside this PID namespace
        os.setpgid(0, group)
    if signal.SIGINT in signals:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    return work_dir
