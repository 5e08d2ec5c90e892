"""Renews the leases of transactions with locks, so that the master can tell a working program from a dead one.

One thread with a socket of its own serves all connections that have the same hosts and token. It only reads their
state, and no connection ever waits for it. It ends when it has had no lease for a while.
"""
from __future__ import annotations

import json
import os
import time
import weakref
from collections.abc import Hashable
from typing import Protocol

from . import native
from .errors import CERTIFICATE, Failure
from .transaction import Transaction
from .transport import Transport

LEASE_MS = 8000
INTERVAL_S = 0.2  # A new master must hear of a holder during the head start for replays.
AGE_S_MIN = 0.1  # A shorter transaction causes no heartbeat.
TIMEOUT_S = 1.0  # With the transport's grace, a lease outlasts two silent hosts.
IDLE_S_MAX = 2.0


class Holder(Protocol):
    transport: Transport
    transaction: Transaction | None

    @property
    def baton(self) -> str | None: ...


class _Lease:
    def __init__(self, holder: Holder, transaction: Transaction) -> None:
        self.due_at = time.monotonic() + AGE_S_MIN
        self._holder, self._transaction = weakref.ref(holder), weakref.ref(transaction)

    def find_holder(self) -> Holder | None:
        """Returns None once the transaction has ended, is lost, or has been garbage-collected."""
        holder, transaction = self._holder(), self._transaction()
        if holder is None or transaction is None or holder.transaction is not transaction:
            return None
        return holder if transaction.loss is None else None


class _Sender:
    def __init__(self, host_count: int) -> None:
        self._host_count = host_count
        self._leases: set[_Lease] = set()  # Each operation on it is atomic.
        self._running = native.allocate_lock()  # held while there is a thread
        self._transport: Transport | None = None

    def add(self, lease: _Lease) -> None:
        self._leases.add(lease)
        self._start()

    def _start(self) -> None:
        if self._running.acquire(blocking=False) and not native.start_thread(self._run):
            self._running.release()  # A transaction that expires without heartbeats is replayed.

    def _run(self) -> None:
        try:
            needed_at = time.monotonic()
            while time.monotonic() - needed_at < IDLE_S_MAX:
                native.sleep(INTERVAL_S)
                if self._leases:
                    self._beat()
                    needed_at = time.monotonic()
        finally:
            self._disconnect()
            self._running.release()
        if self._leases:  # One has come just before the release.
            self._start()

    def _disconnect(self) -> None:
        if self._transport is not None:
            self._transport.close()
        self._transport = None

    def _prepare(self) -> list[str]:
        """Returns the batons that are due, and makes the transport for them."""
        batons = []
        for lease in self._leases.copy():
            if (holder := lease.find_holder()) is None:
                self._leases.remove(lease)
            elif time.monotonic() >= lease.due_at and (baton := holder.baton) is not None:
                self._transport = self._transport or holder.transport.blocking_copy(TIMEOUT_S)
                batons.append(baton)
        return batons

    def _beat(self) -> None:
        """A failure needs no report: if a lease ends, the transaction's next request learns that from the master."""
        for _ in range(self._host_count + 1):
            if not (batons := self._prepare()):
                return
            assert self._transport is not None
            try:
                self._transport.post("/v3/pipeline", json.dumps({"heartbeats": batons, "requests": []}).encode())
                self._transport.read_all()
                return
            except Failure as failure:
                self._transport.change_host()
                code = failure.code
        if code == CERTIFICATE:  # Newer connections may have newer certificates.
            self._disconnect()


# The key has the process id, because a forked child has no thread, and must not keep its parent's locks alive.
_senders: weakref.WeakValueDictionary[Hashable, _Sender] = weakref.WeakValueDictionary()


def keep_alive(holder: Holder, transaction: Transaction) -> None:
    """Sends heartbeats for as long as the holder has the transaction. A race at worst starts a second thread."""
    transport = holder.transport
    key = os.getpid(), transport.hosts, transport.token
    if (sender := _senders.get(key)) is None:
        sender = _senders[key] = _Sender(len(transport.hosts.addresses))
    sender.add(_Lease(holder, transaction))
