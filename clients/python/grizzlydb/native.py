"""The driver's background threads, and the calls with which they wait.

Under gevent a thread would be a greenlet, which a computing program starves. So these are the system's threads. They
must not wait in a call that gevent has replaced, because that would run its event loop in them. Python ends such a
thread at exit by unwinding its stack, and that crashes the process if the stack is a greenlet's.
"""
from __future__ import annotations

import atexit
import contextlib
import importlib
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any


def original(module: str, name: str) -> Any:
    """Returns a member of a module as it was before gevent replaced it."""
    monkey = sys.modules.get("gevent.monkey")
    return getattr(importlib.import_module(module), name) if monkey is None else monkey.get_original(module, name)


def allocate_lock() -> Any:
    return original("_thread", "allocate_lock")()


def sleep(seconds: float) -> None:
    original("time", "sleep")(seconds)


_this_thread = original("_thread", "_local")()


def is_background_thread() -> bool:
    return hasattr(_this_thread, "is_background")


def _run_in_background(run: Callable[[], None]) -> None:
    _this_thread.is_background = True
    run()


def start_thread(run: Callable[[], None]) -> bool:
    """Returns False if Python is exiting, or has no thread left."""
    try:
        original("_thread", "start_new_thread")(_run_in_background, (run,))
    except RuntimeError:
        return False
    return True


class _OpenSslGate:
    """OpenSSL runs without the GIL. A thread inside it would use freed memory at exit, or leave a lock held in a forked
    child. So both wait until no background thread is inside, which takes only CPU time."""

    def __init__(self) -> None:
        self._lock = original("_thread", "RLock")()
        self._is_closed = False
        atexit.register(self._close)
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(before=self._lock.acquire, after_in_parent=self._lock.release,
                                after_in_child=self._lock.release)

    def _close(self) -> None:
        with self._lock:
            self._is_closed = True

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        with self._lock:
            if self._is_closed:
                raise ConnectionAbortedError("the program is exiting")
            yield


inside_openssl = _OpenSslGate().entered
