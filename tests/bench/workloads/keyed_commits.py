"""What an idempotency key costs a transaction in partition 2 alone: bench.py --only group-cost --case keys.

One client reads and inserts a row at that partition's URL. Partition 1 also stores a high-water mark about once a
second while another partition has writes, with or without keys.
"""
from __future__ import annotations

import contextlib
import enum
import itertools
import json
import os
import time
from functools import partial
from typing import Any

from bench_cluster import BenchError, Client
from workloads.costs import cost
from workloads.databases import Grizzly
from workloads.report import Recorder, heading, line, median, ratio
from workloads.rounds import Figures
from workloads.sessions import PARALLEL, HranaSession, Statement

WARM_UP = 20


class Key(enum.Enum):
    NONE = "no key"
    WITH_BUCKET = "a key, as grizzlydb and the proxy send it"
    PLAIN = "a key without a bucket"


def uuid7() -> str:
    now, tail = f"{int(time.time() * 1000):012x}", os.urandom(9).hex()
    return f"{now[:8]}-{now[8:]}-7{tail[:3]}-8{tail[3:6]}-{tail[6:]}"


class KeyedSession(HranaSession):
    def __init__(self, client: Client, key: Key) -> None:
        super().__init__(client, PARALLEL)
        self.key, self.usual_head, self.suffix = key, self.head, ""

    def encode(self, statements: list[Statement]) -> bytes:
        self.head = self.usual_head
        if statements[-1][0] == "COMMIT" and self.key is not Key.NONE:
            self.head += "\r\nGrizzly-Idempotency-Key: " + uuid7() + self.suffix
        elif self.key is Key.WITH_BUCKET:
            self.head += "\r\nGrizzly-Suggest-Decider: 1"
        return super().encode(statements)

    def response(self) -> Any:
        response = super().response()
        bucket = response.get("decider_bucket")
        self.suffix = ";decided-by-owner-of-bucket=%d" % bucket if bucket else ""
        return response


class KeyedCommits:
    def __init__(self, group: Grizzly, recorder: Recorder) -> None:
        self.group, self.recorder, self.ids = group, recorder, itertools.count()
        group.create("entry", "account INT, id INT, PRIMARY KEY (account, id)", "PARTITION BY (account)")
        self.account = next(account for account in itertools.count() if group.query(
            "EXPLAIN PARTITIONS SELECT * FROM entry WHERE account = %d" % account)[0][1] == "2")

    def transaction(self, session: KeyedSession) -> None:
        number = next(self.ids)
        session.add("BEGIN")
        session.add("SELECT * FROM entry WHERE account = ? AND id = ?", self.account, number)
        session.add("INSERT INTO entry VALUES (?, ?)", self.account, number)
        session.execute("COMMIT")

    def lsn(self, partition: int) -> int:
        with contextlib.closing(self.group.clusters[partition - 1].client()) as client:
            return int(json.loads(client.request("GET", "/status")[1])["committed_lsn"])

    def measure(self, key: Key, is_batched: bool, count: int) -> Figures:
        with contextlib.closing(KeyedSession(self.group.clusters[1].client(), key)) as session:
            session.is_batched = is_batched
            for _ in range(WARM_UP):
                self.transaction(session)
            first, second = self.lsn(1), self.lsn(2)
            figures = cost(self.group, partial(self.transaction, session), count)
        return figures | {"records_1": (self.lsn(1) - first) / count, "records_2": (self.lsn(2) - second) / count}

    def compare(self, title: str, keys: list[Key], is_batched: bool, count: int) -> None:
        heading(title, "CPU ms", "of no key", "records in 1", "records in 2")
        rounds = self.recorder.alternate(title, {key.value: partial(self.measure, key, is_batched, count)
                                                 for key in keys})
        for name, figures in rounds.items():
            line(name, median(figures, "cpu_ms", "%.3f"), ratio(figures, rounds[Key.NONE.value], "cpu_ms"),
                 median(figures, "records_1", "%.3f"), median(figures, "records_2", "%.3f"))

    def run(self, count: int) -> None:
        self.compare("a transaction in partition 2 alone", list(Key), False, count)
        self.compare("the same as one request", [Key.NONE, Key.PLAIN], True, count)
        if self.group.query("SELECT count(*) FROM entry") != [[next(self.ids)]]:
            raise BenchError("the number of rows is not that of the commits")
