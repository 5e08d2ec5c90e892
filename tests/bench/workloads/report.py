"""Measures cases in alternating rounds, and prints their figures.

The order of the cases is reversed after each round. A figure is the median of the rounds, and a ratio is the median of
the rounds' ratios. Errors, waits and deadlocks are summed over the rounds instead, because a median hides rare events.
"""
from __future__ import annotations

import statistics
from collections.abc import Callable, Mapping
from typing import Any

from workloads.rounds import Figures

Runs = dict[str, list[Figures]]


class Recorder:
    def __init__(self, rounds: int) -> None:
        self.rounds = rounds
        self.results: dict[str, Any] = {}

    def alternate(self, title: str, cases: Mapping[str, Callable[[], Figures]]) -> Runs:
        runs: Runs = {name: [] for name in cases}
        for i in range(self.rounds):
            for name in reversed(runs) if i % 2 else runs:
                runs[name].append(cases[name]())
        self.results[title] = runs
        return runs


def median(rounds: list[Figures], key: str, form: str = "%.2f") -> str:
    return form % statistics.median(figures[key] for figures in rounds) if key in rounds[0] else ""


def ratio(ours: list[Figures], baseline: list[Figures] | None, key: str) -> str:
    ratios = [a[key] / b[key] for a, b in zip(ours, baseline or ()) if key in a and b.get(key)]
    return "%.2f" % statistics.median(ratios) if ratios else ""


def total(rounds: list[Figures], key: str) -> float:
    return sum(figures[key] for figures in rounds)


def per_transaction(rounds: list[Figures], key: str, form: str, scale: int = 1) -> str:
    return form % (scale * total(rounds, key) / total(rounds, "transactions")) if key in rounds[0] else ""


def line(title: str, *cells: str, width: int = 13) -> None:
    print((title.ljust(42) + "".join(cell.rjust(width) for cell in cells)).rstrip(), flush=True)


def heading(title: str, *cells: str, width: int = 13) -> None:
    print()
    line(title, *cells, width=width)


def print_comparison(title: str, runs: Runs, baseline: str) -> None:
    """CPU times, waits and deadlocks are per transaction. The ratios are to the case `baseline`, if it has run."""
    base = runs.get(baseline)
    heading(title, "per s", "ratio", "CPU ms", "ratio", "driver ms", "completed", "errors", "per 1000", "waits",
            "deadlocks", "others/s", "ratio", width=10)
    for name, own in runs.items():
        line(name, median(own, "rate", "%.0f"), ratio(own, base, "rate"),
             median(own, "cpu_ms"), ratio(own, base, "cpu_ms"), median(own, "driver_ms"),
             "%d" % total(own, "transactions"), "%d" % total(own, "errors"),
             per_transaction(own, "errors", "%.2f", 1000), per_transaction(own, "waits", "%.3f"),
             per_transaction(own, "deadlocks", "%.4f"), median(own, "others_rate", "%.0f"),
             ratio(own, base, "others_rate"), width=10)
