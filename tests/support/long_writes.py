"""Clusters that treat short writes as long, and the outcomes of their long writes."""
import collections
import contextlib

from support.claims import PATIENT
from support.metrics import metrics

VARIABLE = "GRIZZLY_TEST_LONG_WRITES"
INDEX_STEPS = {"GRIZZLY_TEST_INDEX_STEPS": "1"}  # Indexes are built and dropped in steps, even on a quiet table.
COUNT = "(WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT %d) SELECT count(*) FROM c)"


def force(c, percent):
    """From its next start, the cluster treats this percentage of its short writes as long.

    Even with 0, each long write then runs privately, and holds its tables.
    """
    c.environment = lambda: {**c.ctx.environment(), VARIABLE: str(percent)}
    return c


def new_cluster(ctx, percent=100, replicas=0, **settings):
    settings["query"] = {**PATIENT, **settings.get("query", {})}
    return force(ctx.cluster(replicas=replicas, settings=settings), percent)


def start(ctx, percent=100, replicas=0, **query):
    return new_cluster(ctx, percent, replicas, query=query).start()


def outcomes(c):
    samples = metrics(c).get("grizzly_long_writes_total", {})
    return collections.Counter({labels.split('outcome="')[1].split('"')[0]: int(n) for labels, n in samples.items()})


@contextlib.contextmanager
def has_outcomes(c, **expected):
    before = outcomes(c)
    yield
    assert outcomes(c) - before == collections.Counter(expected), (outcomes(c) - before, expected)


def trials(c):
    return sum(metrics(c)["grizzly_write_trials_total"].values())


def table_waiters(c):
    return int(sum(metrics(c)["grizzly_long_write_waiters"].values()))
