"""Clusters with query.parallel_long_writes, and the outcomes of their long writes."""
import collections
import contextlib
import os
from unittest import mock

from support.claims import PATIENT
from support.metrics import metrics


def start(ctx, percent=100, replicas=0, **query):
    """A cluster that treats this percentage of its short writes as long."""
    settings = {"query": {**PATIENT, "parallel_long_writes": True, **query}}
    with mock.patch.dict(os.environ, GRIZZLY_TEST_LONG_WRITES=str(percent)):
        return ctx.cluster(replicas=replicas, settings=settings).start()


def outcomes(c):
    samples = metrics(c)["grizzly_long_writes_total"]
    return collections.Counter({labels.split('outcome="')[1].split('"')[0]: int(n) for labels, n in samples.items()})


@contextlib.contextmanager
def has_outcomes(c, **expected):
    before = outcomes(c)
    yield
    assert outcomes(c) - before == collections.Counter(expected), (outcomes(c) - before, expected)


def table_waiters(c):
    return int(sum(metrics(c)["grizzly_long_write_waiters"].values()))
