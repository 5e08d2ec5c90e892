"""Counts transactions that are tried once, for workloads that ask whether any fails and how long one waits."""
from __future__ import annotations

import time
from collections.abc import Awaitable

from workloads.rounds import Figures
from workloads.sessions import Conflict, Refusal, Session


class Attempts:
    def __init__(self) -> None:
        self.commits = self.errors = 0
        self.longest_s, self.first_error = 0.0, ""

    async def make(self, s: Session, transaction: Awaitable[object]) -> None:
        began = time.monotonic()
        try:
            await transaction
            self.commits += 1
        except (Conflict, Refusal) as error:
            self.errors += 1
            self.first_error = self.first_error or str(error)
            await s.roll_back()
        self.longest_s = max(self.longest_s, time.monotonic() - began)

    def figures(self) -> Figures:
        return {"commits": self.commits, "errors": self.errors, "longest_s": self.longest_s}
