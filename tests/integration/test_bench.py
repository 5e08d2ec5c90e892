"""A benchmark that is stopped leaves no process and no file behind."""
import glob
import os
import signal
import subprocess
import sys

from support.cluster import Ports, tagged_pids, wait_until
from support.harness import scenario


@scenario(start=False, no_asan="tests a script, which kills our programs", cases={
    "sigterm": (os.kill, signal.SIGTERM), "sighup": (os.kill, signal.SIGHUP),
    "sigint_to_its_group": (os.killpg, signal.SIGINT), "sigkill_to_its_group": (os.killpg, signal.SIGKILL)})
def nothing_is_left_after(ctx, send, number):
    scratch, ports = os.path.join(ctx.directory, "scratch"), Ports(2)
    os.mkdir(scratch)
    bench = subprocess.Popen(
        ["env", "--default-signal", sys.executable, "-B", ctx.source_dir + "/tests/bench/bench.py",
         "--only", "workloads", "--build-dir", ctx.build_dir, "--http-port", str(ports.base)],
        env=dict(ctx.environment(), TMPDIR=scratch), stdout=subprocess.DEVNULL, start_new_session=True)
    wait_until(lambda: glob.glob(scratch + "/*/*/node3/*"), 20 * ctx.patience, "the benchmark's first cluster")
    send(bench.pid, number)
    if number == signal.SIGKILL:
        wait_until(lambda: not tagged_pids(ctx.directory), 20 * ctx.patience, "the processes to end")
    assert bench.wait() == (-number if number == signal.SIGKILL else 128 + number)
    assert tagged_pids(ctx.directory) == [] and os.listdir(scratch) == []
