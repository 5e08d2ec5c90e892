"""Ends the work that an interrupted call has left on the server, before the program sees the interruption."""
from __future__ import annotations

import json
import time

from .errors import MALFORMED, Failure
from .keys import Key
from .retries import Retries
from .revocation import revoke
from .transport import Transport

TIMEOUT_S = 1.0  # The program may have given up just because the cluster does not respond.
PATIENCE_S = 0.25  # for a request to stop
PAUSE_S = 0.005


def _ask(transport: Transport, cancel_key: str) -> bool:
    transport.post("/cancel", json.dumps({"cancel_key": cancel_key}).encode())
    try:
        return bool(json.loads(transport.read_all())["state"] == "running")
    except MALFORMED:
        raise transport.malformed() from None


def _is_still_running(transport: Transport, cancel_key: str, retries: Retries) -> bool:
    while True:
        try:
            return _ask(transport, cancel_key)
        except Failure as failure:
            if not retries.wait(failure):
                raise


def _stop(transport: Transport, cancel_key: str) -> bool:
    """Returns whether the master had a request and has ended it. Otherwise a request may still be on its way there, or
    wait in another partition."""
    retries = Retries(transport)
    if not _is_still_running(transport, cancel_key, retries):
        return False
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        transport.network.sleep(PAUSE_S)
        if not _is_still_running(transport, cancel_key, retries):
            return True
    return False


def cancel(transport: Transport, key: Key | None) -> None:
    """key belongs to the interrupted write or COMMIT. A revocation is the second choice, because it needs a commit."""
    with transport.cancelling(TIMEOUT_S) as cancel_key:
        try:
            has_stopped = _stop(transport, cancel_key)
        except Failure:
            return  # No master responds. The program must get its own exception.
        if not has_stopped and key is not None and key.text:
            revoke(transport, key, is_patient=False)
