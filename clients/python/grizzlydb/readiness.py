"""Decides from the hosts' answers to GET /ready whether a request should leave its silent host. It does no I/O.

Silence alone proves nothing, because a statement may be slow or a machine busy. Nor does a higher term elsewhere,
because the URLs may lead to several partitions. Only a term that rises on one host shows an election.
"""
from __future__ import annotations

import enum
import json
from collections.abc import Sequence
from dataclasses import dataclass, replace

from .errors import MALFORMED

PATIENCE_S = 0.4  # A replica is not ready for less time than this in a failover, and then serves its requests.
NEW_TERM_S = 2.0  # For so long, an election can explain a host's trouble.
LATE_S = 0.05  # A probe that takes longer makes its host suspect.
URGENT_S_MAX = 2.0  # Longer trouble is no failover, and may be overload.
NEVER = float("inf")


class State(enum.Enum):
    MASTER = enum.auto()
    REPLICA = enum.auto()
    NOT_READY = enum.auto()
    UNCLEAR = enum.auto()  # It drains, a proxy has answered, or it refuses the probe. Running requests may go on.


@dataclass(frozen=True)
class Answer:
    state: State
    term: int = 0

    @classmethod
    def parse(cls, status: int, body: bytes, keeps_connection: bool) -> Answer:
        """A draining host says that it is not ready while it still serves. Only such a host closes the connection."""
        try:
            document = json.loads(body)
            is_master, term = document["role"] == "master", document["term"]
        except MALFORMED:
            return cls(State.UNCLEAR)
        if isinstance(term, int) and status == 200:
            return cls(State.MASTER if is_master else State.REPLICA, term)
        if isinstance(term, int) and status == 503 and keeps_connection:
            return cls(State.NOT_READY, term)
        return cls(State.UNCLEAR)


@dataclass(frozen=True)
class Findings:
    """What the probes of one host have shown. The times are those of the monotonic clock."""

    answer: Answer | None = None  # the last one
    asked_at: float = -NEVER  # for that answer
    took_s: float = 0.0
    state_since: float = NEVER
    term_rose_at: float = -NEVER
    silent_since: float = NEVER  # the first probe that has no answer
    unreachable_since: float = NEVER  # the first attempt to connect that not even the host's kernel has answered

    @property
    def state(self) -> State | None:
        return None if self.answer is None else self.answer.state

    @property
    def term(self) -> int:
        return 0 if self.answer is None else self.answer.term

    def with_answer(self, answer: Answer, asked_at: float, now: float) -> Findings:
        return Findings(answer, asked_at, now - asked_at, self.state_since if answer.state is self.state else now,
                        now if 0 < self.term < answer.term else self.term_rose_at)

    def with_probe(self, now: float) -> Findings:
        return replace(self, silent_since=min(self.silent_since, now))

    def with_attempt(self, now: float) -> Findings:
        return replace(self, unreachable_since=min(self.unreachable_since, now))

    def without_attempt(self) -> Findings:
        return replace(self, unreachable_since=NEVER)


@dataclass(frozen=True)
class Pace:
    """The intervals of a waiting request's checks, and of the probes of its own host and of the others."""

    check_s: float
    own_s: float
    others_s: float


CALM = Pace(0.1, 0.09, 1.0)  # The others' terms must be known before an election.
URGENT = Pace(0.015, 0.025, 0.025)
LASTING = Pace(0.1, 0.09, 0.09)


def choose_pace(own: Findings, began: float, now: float) -> Pace:
    suspect_since = min(own.silent_since + LATE_S, own.state_since if own.state is State.NOT_READY else NEVER)
    if now < suspect_since:
        return CALM
    return URGENT if now - max(suspect_since, began) < URGENT_S_MAX else LASTING


def _is_replaced(own: Findings, other: Findings, began: float, is_sent: bool) -> bool:
    def has_lasted(since: float, until: float) -> bool:
        """A slow link or a starved process delays the other host's answers too."""
        return until - (max(since, began) if is_sent else since) >= PATIENCE_S + 2 * other.took_s

    if other.asked_at < began:
        return False
    if other.state is not State.MASTER and (is_sent or other.state is not State.REPLICA):
        return False
    if has_lasted(own.unreachable_since, other.asked_at):
        return True
    if own.state is State.UNCLEAR:
        return False
    is_elected = other.asked_at - other.term_rose_at < NEW_TERM_S
    if has_lasted(own.silent_since, other.asked_at):
        return is_elected or not is_sent
    if own.state is not State.NOT_READY or own.term > other.term:
        return False
    both_asked_at = min(own.asked_at, other.asked_at)
    has_missed_election = is_elected and own.term < other.term and both_asked_at >= max(began, other.state_since)
    return has_missed_election or has_lasted(own.state_since, both_asked_at)


def should_leave(own: Findings, others: Sequence[Findings], began: float, is_sent: bool) -> bool:
    """The caller has wanted probes since `began`. Earlier trouble may be over, so it counts only for a caller that has
    sent nothing, and loses nothing by leaving."""
    return any(_is_replaced(own, other, began, is_sent) for other in others)
