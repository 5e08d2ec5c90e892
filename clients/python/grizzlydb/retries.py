"""Decides whether a failed request is sent again, and when."""
from __future__ import annotations

import random
import time

from .errors import CERTIFICATE, CONNECTION, Failure, ProxyFailure
from .transport import Transport

PAUSE_S_MIN = 0.005
PAUSE_S_MAX = 0.5
URGENT_PAUSE_S_MAX = 0.05  # A new master lets replays go first for only 0.1 s.
DOUBTFUL_RETRIES_MAX = 8
PROXY_RETRIES_MAX = 3

FAILOVER = (CONNECTION, "NO_MASTER", "NO_QUORUM")
# A failover or a wrong clock causes these, but so do lasting faults, such as a remote cluster that is down.
_DOUBTFUL = ("STREAM_EXPIRED", "REMOTE_ERROR", "GONE")
_WORTH_A_LOOKUP = ("REMOTE_ERROR", "OVERLOADED", "TIMEOUT", "INTERNAL")


class Retries:
    """The retries of one call of the program. They end one timeout after the first failure."""

    def __init__(self, transport: Transport, timeout: float | None = None) -> None:
        self._transport = transport
        self._timeout = transport.timeout if timeout is None else timeout
        self._deadline = 0.0
        self._count = self._doubtful_count = self._proxy_count = 0
        self._refusals = 0  # of certificates, in a row

    def wait(self, failure: Failure, *, is_in_doubt: bool = False, is_urgent: bool = False) -> bool:
        """Returns False to give up. is_in_doubt: only a retry can tell the outcome of a write. is_urgent: other
        clients could take the rows and keys of an open transaction."""
        if failure.has_lost_temporaries:
            return False
        transport = self._transport
        host_count = len(transport.hosts.addresses)
        if self._count == 0:
            self._deadline = time.monotonic() + self._timeout
        self._count += 1
        self._refusals = self._refusals + 1 if failure.code == CERTIFICATE else 0
        if failure.code == CERTIFICATE:
            if self._refusals >= host_count:
                return False
        elif failure.code in FAILOVER or (is_in_doubt and failure.code in _WORTH_A_LOOKUP):
            if not transport.hosts.has_responded and not is_in_doubt and self._count > 2 * host_count:
                return False
            if failure.code != CONNECTION:  # The node may be cut off from the others.
                transport.change_host()
        elif isinstance(failure, ProxyFailure) and self._proxy_count < PROXY_RETRIES_MAX:
            self._proxy_count += 1
        elif failure.code in _DOUBTFUL and self._doubtful_count < DOUBTFUL_RETRIES_MAX:
            self._doubtful_count += 1
            transport.leave_slow_host()
        else:
            return False
        if time.monotonic() >= self._deadline:
            return False
        if (rounds := self._count - host_count - 1) > 0:
            pause_s_max = URGENT_PAUSE_S_MAX if is_urgent else PAUSE_S_MAX
            transport.network.sleep(min(PAUSE_S_MIN * 2 ** min(rounds, 10), pause_s_max) * random.uniform(0.5, 1))
        return True
