#!/usr/bin/env python3
"""The soak test finds leaks, and accepts the curves of a healthy cluster."""
import sys
import unittest

sys.dont_write_bytecode = True

from soak_levels import DESCRIPTORS, LATENCIES, LOAD, LOG, MEMORY, Sample, judge  # noqa: E402


def series(measure, curve, seconds=1800, phase="calm", owner="node1"):
    return [Sample(phase, {(measure, owner): curve(second)}) for second in range(seconds)]


class Levels(unittest.TestCase):
    def test_healthy_curves_pass(self):
        curves = {"flat": lambda s: 40, "warm-up": lambda s: min(s, 700), "sawtooth": lambda s: 40 + s % 70,
                  "one step": lambda s: 40 if s < 1300 else 90, "falling": lambda s: 2000 - s,
                  "peaks": lambda s: s if s % 10 == 0 else 40, "flattening": lambda s: (0, 160, 187, 191)[s // 450]}
        for name, curve in curves.items():
            self.assertEqual(judge(series(MEMORY, curve)), ({"calm": {MEMORY.name}}, []), name)

    def test_a_leak_is_found_below_a_sawtooth(self):
        self.assertTrue(judge(series(MEMORY, lambda s: 40 + s % 50 + s / 100))[1])

    def test_one_descriptor_a_minute_is_found(self):
        self.assertEqual(judge(series(DESCRIPTORS, lambda s: 50 + s // 60))[1],
                         ['"descriptors" of node1 keeps growing in the phase "calm": 59.0, 66.0, 74.0'])

    def test_a_restart_hides_no_leak(self):
        lives = [sample for pid in "1234" for sample in series(MEMORY, lambda s: s / 10, 450, owner=pid)]
        self.assertEqual(len(judge(lives)[1]), 4)

    def test_a_calm_phase_hides_no_leak_of_failovers(self):
        samples = series(DESCRIPTORS, lambda s: s // 30, 900, "kills") + series(DESCRIPTORS, lambda s: 30)
        self.assertEqual(len(judge(samples)[1]), 1)

    def test_a_short_series_fails_only_for_a_fast_leak(self):
        self.assertFalse(judge(series(DESCRIPTORS, lambda s: s, 30))[1])
        self.assertTrue(judge(series(DESCRIPTORS, lambda s: 5 * s, 30))[1])

    def test_latency_and_the_log_are_judged_only_in_a_long_series(self):
        for measure in (LOG, *LATENCIES.values()):
            self.assertEqual(judge(series(measure, lambda s: 100 * s, 60)), ({}, []))
            self.assertTrue(judge(series(measure, lambda s: s))[1])

    def test_latency_may_drift_in_proportion(self):
        self.assertFalse(judge(series(LATENCIES["report"], lambda s: 100 + s / 100))[1])

    def test_only_a_rising_load_excuses_latency_and_nothing_else(self):
        slower, busier = series(LATENCIES["write"], lambda s: s), series(LOAD, lambda s: s / 100)
        self.assertEqual(judge(slower + busier), ({}, []))
        self.assertTrue(judge(slower + series(LOAD, lambda s: 10))[1])
        self.assertTrue(judge(series(MEMORY, lambda s: s) + busier)[1])

    def test_memory_that_each_term_leaves_behind_is_found(self):
        self.assertTrue(judge(series(MEMORY, lambda s: 50 + 20 * (s // 45), 220, "switchovers"))[1])

    def test_what_is_not_judged_is_not_named(self):
        self.assertEqual(judge(series(MEMORY, lambda s: 1000 * s, 3)), ({}, []))
        self.assertEqual(judge(series(MEMORY, lambda s: s), ignored=[MEMORY]), ({}, []))


if __name__ == "__main__":
    unittest.main()
