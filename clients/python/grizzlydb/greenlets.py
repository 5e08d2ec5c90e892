"""With gevent, the garbage collector may run where no call can wait."""
from __future__ import annotations

import socket
import sys
from collections.abc import Callable


def is_finalizing() -> bool:
    """Whether Python is exiting, and gevent or eventlet has replaced its blocking calls. sys.modules is empty then."""
    return sys.is_finalizing() and socket.socket.__module__ != "socket"


def call_outside_event_loop(function: Callable[[], None]) -> None:
    hub = None if sys.is_finalizing() else sys.modules.get("gevent.hub")
    if hub is not None and isinstance(hub.getcurrent(), hub.Hub):
        hub.spawn_raw(function)
    else:
        function()
