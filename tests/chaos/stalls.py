"""While writes fail, status must have a critical problem. A thread for each host records what its supervisor says.

A client that holds the write lock would excuse a stall too. But no client of these runs may hold it for more than
query.turn_ms, which is far below the limit.
"""
import bisect
import collections
import threading
import time

import evidence
from support.cluster import NOT_YET

WRITES = ("tick", "write", "append", "insert", "large")  # Others may change nothing, and then need no quorum.
LIMIT_S = 15
INTERVAL_S = 0.25
SILENCE_S = 3  # A supervisor that was not heard for so long may have reported a problem meanwhile.

# critical: codes. positions: {what: how much a voting replica has received}. gaps: the first LSN after each gap of the
# archive. is_narrow: a link is narrow, so a record may be on its way, which status does not show.
Sample = collections.namedtuple("Sample", "t host pid master critical positions gaps is_narrow")


def sample_of(t, host, status, is_narrow):
    positions = {}
    for node in status["nodes"]:
        if node["voting"] and node["id"] != status["master"]:
            positions[node["id"] + " log"] = node["durable_lsn"] or 0
            positions[node["id"] + " snapshot"] = (node["catch_up"] or {}).get("done_bytes", 0)
    return Sample(t, host, status["supervisor_pid"], status["master"],
                  [problem["code"] for problem in status["problems"] if problem["severity"] == "critical"], positions,
                  [node["hole_before_lsn"] for node in status["nodes"] if "hole_before_lsn" in node], is_narrow)


def outages(ops):
    """[(start, end)] of the failed writes between two acknowledged ones."""
    writes = [op for op in ops if op.f in WRITES and op.result]
    acknowledged = sorted(op.end for op in writes if op.outcome == "ok")
    spans = {}
    for op in writes:
        start, end = op.start, op.result["t"]
        place = bisect.bisect(acknowledged, start)
        if op.outcome != "ok" and place == bisect.bisect(acknowledged, end):
            first, last = spans.get(place, (start, end))
            spans[place] = min(first, start), max(last, end)
    return sorted(spans.values())


def longest_silence(samples):
    """The first and the last sample of the longest stretch in which one supervisor has responded, without a critical
    problem and without a transfer's progress. A repeated transfer must pass its earlier attempts."""
    longest, first, previous, highest = None, None, None, {}
    for sample in samples:
        progresses = sample.is_narrow or any(n > highest.get(what, 0) for what, n in sample.positions.items())
        highest |= {what: max(n, highest.get(what, 0)) for what, n in sample.positions.items()}
        if sample.critical:
            first = None
        elif first is None or progresses or sample.pid != previous.pid or sample.t - previous.t > SILENCE_S:
            first = sample
        elif longest is None or sample.t - first.t > longest[1].t - longest[0].t:
            longest = first, sample
        previous = sample
    return longest


def check(outages, samples, limit_s=LIMIT_S):
    """samples: those of one host, in order."""
    found = []
    for start, end in outages:
        silence = end - start >= limit_s and longest_silence([s for s in samples if start <= s.t <= end])
        if silence and silence[1].t - silence[0].t >= limit_s:
            first, last = silence
            found.append("writes have failed for %.1f s, and for %.1f s of them status on %s had no critical problem "
                         "and showed no transfer's progress: [%.3f, %.3f], master %s" % (
                             end - start, last.t - first.t, first.host, first.t, last.t, last.master))
    return found


class Watcher(threading.Thread):
    def __init__(self, run, host, slow_faults):
        super().__init__(name="status on " + host.address, daemon=True)
        self.run_state, self.host, self.slow_faults = run, host, slow_faults
        self.samples = []

    def run(self):
        with self.run_state.findings.during(self.name):
            while not self.run_state.stopping.wait(INTERVAL_S):
                self.look()

    def look(self):
        try:
            status = self.host.ask_supervisor_once({"command": "status"})
        except NOT_YET:  # The supervisor does not run, or is paused.
            return
        self.samples.append(sample_of(time.monotonic(), self.host.address, status, self.slow_faults.has_narrow_link()))
        evidence.append_json(self.run_state.ctx, evidence.STATUS, **self.samples[-1]._asdict())
