"""Runs a cluster's master under callgrind, and reads the instruction counts of the threads that serve requests."""
from __future__ import annotations

import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from bench_cluster import BenchError

# A profile has no thread names, so these threads are recognised by their start functions: the HTTP workers, the
# writer, the log's sync thread, and the threads of slow queries and of dry and private runs. The others' work
# depends on the clock.
SERVING_THREAD = re.compile(r"^fn=(worker_main|run_writer|run_sync|run_thread)$", re.MULTILINE)
TOTAL = re.compile(r"^totals: (\d+)$", re.MULTILINE)
# Callgrind counts each byte of `rep movsb` and `rep stosb` as an instruction.
TUNABLES = "glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff"


class Callgrind:
    """`directory` can be used as a build directory. It also receives the profiles."""

    def __init__(self, build_dir: str, work_dir: str) -> None:
        if shutil.which("valgrind") is None:
            raise BenchError("instructions are counted by callgrind: apt-get install valgrind")
        build = Path(build_dir).resolve()
        self.directory = Path(tempfile.mkdtemp(prefix="callgrind-", dir=work_dir)).resolve()
        self.pipes_option = "--vgdb-prefix=%s/vgdb" % self.directory
        shutil.copy(build / "grizzly-supervisor", self.directory)  # It runs the programs beside its real file.
        (self.directory / "grizzly-replica").symlink_to(build / "grizzly-replica")
        command = ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--compress-strings=no",
                   "--callgrind-out-file=%s/dump" % self.directory, self.pipes_option, str(build / "grizzly-master")]
        master = self.directory / "grizzly-master"
        master.write_text('#!/bin/sh\nexport GLIBC_TUNABLES=%s\nexec %s "$@"\n' % (TUNABLES, shlex.join(command)))
        master.chmod(0o755)

    def send(self, command: str) -> None:
        done = subprocess.run(["vgdb", self.pipes_option, "--max-invoke-ms=0", command],
                              capture_output=True, text=True, timeout=60)
        if done.returncode != 0:
            raise BenchError("vgdb %s: %s" % (command, done.stderr))

    def reset(self) -> None:
        self.send("zero")

    def count(self, name: str) -> int:
        """Returns the instructions since reset(), and keeps those threads' profiles in a folder with that name."""
        self.send("dump")
        kept = self.directory / re.sub(r"\W+", "-", name).strip("-")
        kept.mkdir(exist_ok=True)
        total = 0
        for path in list(self.directory.glob("dump.*")):
            profile = path.read_text()
            instructions = sum(map(int, TOTAL.findall(profile)))
            if instructions > 0 and SERVING_THREAD.search(profile):
                total += instructions
                path.rename(kept / path.name)
            else:
                path.unlink()
        if total == 0:
            raise BenchError("the profiles have no thread that serves requests; is the build stripped?")
        return total
