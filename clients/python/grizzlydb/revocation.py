"""Makes the failure of a write final. A failed write leaves no record, so a delayed copy of it could still succeed."""
from __future__ import annotations

import enum
import json

from .errors import MALFORMED, Failure
from .keys import Key
from .retries import Retries
from .transport import Transport

BRIEF_TIMEOUT_S = 2.0  # A partition that is down must not delay each error for long.


class State(enum.Enum):
    REVOKED = "revoked"
    COMMITTED = "committed"
    UNKNOWN = "unknown"


def _ask(transport: Transport, key: Key, timeout: float) -> State:
    transport.post("/revoke", json.dumps({"idempotency_key": key.text, "timeout_ms": int(timeout * 1000) + 1}).encode())
    try:
        return State(json.loads(transport.read_all())["state"])
    except MALFORMED:
        raise transport.malformed() from None


def revoke(transport: Transport, key: Key, *, is_patient: bool) -> State:
    timeout = transport.timeout if is_patient else min(transport.timeout, BRIEF_TIMEOUT_S)
    retries = Retries(transport, timeout)
    while True:
        try:
            return _ask(transport, key, timeout)
        except Failure as failure:
            if failure.code == "GONE" or not retries.wait(failure, is_in_doubt=is_patient):
                return State.UNKNOWN
