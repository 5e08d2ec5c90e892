"""Runs the clients of locks.py against a group, on ordinary and on partitioned tables."""
from __future__ import annotations

import itertools
import random
from typing import Any

import driver_clients
import end_state
import history
import locks
import transactions
import workloads
from findings import VIOLATION

COMMITTED = "transactions with row locks"


class LockClients:
    """Gives a workloads.Worker the interface of a cluster's run. Each worker keeps to one partition's endpoint."""
    prefix = transactions.PARALLEL

    def __init__(self, run: Any) -> None:
        self.run, self.options, self.seed, self.slow = run, run.options, run.options.seed, run.ctx.slow
        self.history, self.findings, self.stopping = run.history, run.findings, run.stopping
        self.cluster, self.processes = run.group[1], itertools.count(1)
        self.workload = locks.Locks(self.seed, is_group=True)
        self.cluster.ok(";".join(self.workload.tables()))
        worker_class = driver_clients.Worker if self.options.driver else workloads.Worker
        count = self.workload.workers if self.options.workload == "locks" else self.workload.workers // 2
        self.workers = [worker_class(self, number, self.workload) for number in range(count)]

    def new_process(self) -> int:
        return next(self.processes)

    def tally(self, f: str, outcome: str, _err: str | None) -> None:
        self.run.counts[COMMITTED] += outcome == "ok" and f != "bump"

    def choose_node(self, _dice: random.Random, _mode: str) -> None:
        return None

    def client(self, worker: int, _node: None) -> Any:
        clusters = list(self.run.group.clusters.values())
        return clusters[worker % len(clusters)].client(timeout_s=15, keep_alive=True)

    def connect(self, dice: random.Random, prefix: str) -> Any:
        return self.run.connect(dice, prefix)

    def judge(self, ops: list[history.Op]) -> None:
        for op in ops:
            if op.result.get("wrong"):
                self.run.check_error(op.result["err"].split()[-1], repr(op))
        workload = self.workload
        tables = end_state.final_rows(self.cluster, workload.name, workload.final_queries, self.findings)
        self.findings.add(VIOLATION, *(workload.check(ops, *tables) if tables else workload.check_without_rows(ops)))
