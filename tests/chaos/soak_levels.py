"""Decides whether the soak test's measurements level off. Pure: soak.py takes the samples, one each second.

A series is divided into quarters, of which the first is the warm-up. It keeps growing if its level rises by more than
a tolerance from the second quarter to the third, and again to the fourth. A cache that fills once therefore passes,
and so does a curve whose second rise is less than a quarter of its first.
"""
import collections

# A shorter series may still be warming up, and one busy moment of the machine can cover a whole quarter of it.
LONG_SAMPLES = 200
LEAST_SAMPLES = 20

# short, long: the tolerance for a series of that length, or None if it is not judged. share: a further tolerance, as a
# part of the level.
Measure = collections.namedtuple("Measure", "name short long share", defaults=[0])
LOG = Measure("log MiB", None, 48)  # one segment on each node
OTHER_FILES = Measure("other MiB", 64, 2, 0.15)  # The idempotency records reach their limit only after an hour.
MEMORY = Measure("memory MiB", 48, 3)
DESCRIPTORS = Measure("descriptors", 24, 3)
THREADS = Measure("threads", 12, 3)  # Each slow reader may add one.
LOAD = Measure("load", None, None)  # the machine's load average
LATENCIES = {kind: Measure(kind + " ms", None, 1, 0.25) for kind in ("write", "read", "report", "transaction")}

# values: {(measure, owner): number}. The owner of a process's values has its pid, so a restart begins a new series.
Sample = collections.namedtuple("Sample", "phase values")


def level(values):
    """The lower quartile. A leak raises it, but a migration, a sawtooth or a busy neighbour does not."""
    return sorted(values)[len(values) // 4]


def last_levels(values):
    return [level(values[len(values) * quarter // 4:len(values) * (quarter + 1) // 4]) for quarter in (1, 2, 3)]


def tolerance(measure, count):
    if count < LEAST_SAMPLES:
        return None
    return measure.short if count < LONG_SAMPLES else measure.long


def has_rising_load(samples, phase):
    """Whether other work on the machine can explain a rising latency. The clients alone add less than 2 to the load."""
    loads = [value for sample in samples if sample.phase == phase
             for (measure, _), value in sample.values.items() if measure == LOAD]
    if not loads:
        return False
    first, _, third = last_levels(loads)
    return third > max(2, first * 1.25)


def judge(samples, ignored=()):
    """Returns the names of the judged measures by phase, and a sentence for each series that keeps growing."""
    series = collections.defaultdict(list)
    for sample in samples:
        for (measure, owner), value in sample.values.items():
            series[sample.phase, measure, owner].append(value)
    judged, growing = {}, []
    for (phase, measure, owner), values in series.items():
        allowed = tolerance(measure, len(values))
        if allowed is None or measure in ignored:
            continue
        if measure in LATENCIES.values() and has_rising_load(samples, phase):
            continue
        judged.setdefault(phase, set()).add(measure.name)
        first, second, third = last_levels(values)
        early_rise, late_rise = second - first, third - second
        if min(early_rise, late_rise) > allowed + measure.share * first and late_rise >= early_rise / 4:
            growing.append('"%s" of %s keeps growing in the phase "%s": %.1f, %.1f, %.1f' % (
                measure.name, owner, phase, first, second, third))
    return judged, growing
