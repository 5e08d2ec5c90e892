"""What lies between the driver and the cluster in a chaos run: proxies that misbehave, and a wrong clock."""
from __future__ import annotations

import collections
import contextlib
import random
import re
import ssl
import sys
import threading
import time
from collections.abc import Iterator

import transactions
from support.proxy import INTERIM, OWN_ERRORS, Proxy, Request, without_date

FAULTS = {"lost request": 2, "late request": 4, "slow request": 1, "repeated request": 1, "late copy": 2,
          "lost response": 3, "slow response": 1, "interim response": 1}
COPYING_FAULTS = ("repeated request", "late copy")
FAULT_CHANCE, FAULT_CHANCE_WITH_KEY = 0.04, 0.2
DELAYS_S = (0, 0, 0.002, 0.02, 0.2, 1.0)
CLOCK_OFFSETS_S = (0, 1.5, -1.5, 60, -60, 3600, -3600, 86400 * 400, -86400 * 400)
CLOCK_PERIOD_S = 3
BEGIN = re.compile(rb'"sql": ?"BEGIN')

done: collections.Counter[str] = collections.Counter()  # of all relays, for the report
is_paused = threading.Event()


@contextlib.contextmanager
def faults_paused() -> Iterator[None]:
    is_paused.set()
    try:
        yield
    finally:
        is_paused.clear()


class JumpingClock:
    """Stands in for the module `time`."""

    monotonic, sleep = staticmethod(time.monotonic), staticmethod(time.sleep)

    def __init__(self, seed: int) -> None:
        self.offsets_s = random.Random(seed).choices(CLOCK_OFFSETS_S, k=1000)
        self.started = time.monotonic()

    def time(self) -> float:
        period = int((time.monotonic() - self.started) / CLOCK_PERIOD_S)
        return time.time() + self.offsets_s[period % len(self.offsets_s)]

    def install(self) -> None:
        """Only the driver gets it, because the checks need the right time."""
        for name, module in list(sys.modules.items()):
            if name.startswith("grizzlydb.") and "time" in vars(module):
                vars(module)["time"] = self


class Relay:
    """The proxies of one client. A request that is held back goes on after some later ones, or at the end."""

    def __init__(self, seed: float, addresses: list[tuple[str, int]], tls: ssl.SSLContext | None,
                 timeout_s: float) -> None:
        self.dice = random.Random(seed)
        self.drops_date = self.dice.random() < 0.5
        self.late: collections.deque[Request] = collections.deque()
        self.copies: collections.deque[Request] = collections.deque()  # of which the client has had no sign
        self.is_revoking = False
        self.lock = threading.Lock()
        self.proxies = [Proxy(address, self.handle, tls, timeout_s) for address in addresses]

    def close(self) -> None:
        self.release(1.0, False)
        for proxy in self.proxies:
            proxy.close()

    def handle(self, request: Request) -> bytes | None:
        self.release(0.25, request.is_revocation)
        message = self.apply(self.draw_fault(request), request)
        self.is_revoking = request.is_revocation and b'"state"' not in (message or b"")
        return without_date(message) if message and self.drops_date else message

    def release(self, chance: float, is_revocation: bool) -> None:
        """The driver cannot stop a copy that it does not know of, unless the cluster can store its revocation."""
        with self.lock:
            if self.is_revoking and not is_revocation:
                self.copies.clear()
            for held in [self.late] if is_revocation else [self.late, self.copies]:
                while held and self.dice.random() < chance:
                    threading.Thread(target=held.popleft().forward, daemon=True).start()

    def draw_fault(self, request: Request) -> str | None:
        if is_paused.is_set():
            return None
        # The driver does not cancel such a request if its response is lost, and all writes would wait for its lock.
        if b"BEGIN EXCLUSIVE" in request.body:
            return None
        if self.dice.random() >= (FAULT_CHANCE_WITH_KEY if request.has_key else FAULT_CHANCE):
            return None
        fault: str = transactions.draw(self.dice, FAULTS)
        # No client can end the transaction of a copy that it does not know of, so that one should hold no lock.
        if fault in COPYING_FAULTS and BEGIN.search(request.body) and b" /parallel/" not in request.head:
            return None
        done[fault] += 1
        return fault

    def apply(self, fault: str | None, request: Request) -> bytes | None:
        if fault == "late request":
            self.late.append(request)
        if fault in ("lost request", "late request"):
            return self.fail("before")
        if fault == "slow request":
            time.sleep(self.dice.choice(DELAYS_S))
        message = request.forward()
        if fault in ("slow response", "lost response"):
            time.sleep(self.dice.choice(DELAYS_S))
        if fault == "lost response":
            return self.fail("after")
        if fault == "repeated request" and was_served(message):
            second = request.forward()
            return second if was_served(second) else None
        if fault == "late copy" and was_served(message):
            self.copies.append(request)
        return INTERIM + message if fault == "interim response" else message

    def fail(self, when: str) -> bytes | None:
        name = self.dice.choice(["no response"] * 2 + list(OWN_ERRORS))
        done[f"{name} {when} forwarding"] += 1
        return OWN_ERRORS.get(name)


def was_served(message: bytes) -> bool:
    """A cluster that cannot take a write cannot revoke its key either."""
    codes = (b"NO_MASTER", b"NO_QUORUM", b"OVERLOADED", b"REMOTE_ERROR", b"TIMEOUT", b"INTERNAL")
    return message.startswith(b"HTTP/1.1 200") and not any(code in message for code in codes)
