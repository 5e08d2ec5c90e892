"""How long a temporary cluster takes from its start to its removal: bench.py --only temporary."""
from __future__ import annotations

import os
import statistics
import subprocess
import time
from typing import Any

from bench_cluster import BenchError


def run_ms(bench: Any, options: list[str]) -> float:
    words = [os.path.join(bench.args.build_dir, "grizzly-supervisor"), "temporary", *options, "--", "true"]
    began = time.monotonic()
    done = subprocess.run(words, env={**os.environ, "TMPDIR": bench.work_dir}, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=120, check=False)
    if done.returncode != 0:
        raise BenchError(done.stderr)
    return (time.monotonic() - began) * 1000


def measure(bench: Any) -> None:
    times = 3 if bench.args.quick else 30
    results = bench.results["temporary"] = {}
    bench.heading("temporary clusters", "")
    for options in ([], ["--replicas", "2"]):
        name = " ".join(["temporary", *options, "-- true"])
        took = results[name] = [run_ms(bench, options) for _ in range(times)]
        bench.line(name, "%.0f ms" % statistics.median(took), "", "", "", "",
                   "slowest of %d: %.0f ms" % (times, max(took)))
