"""Requests that may wait for the write lock."""
import concurrent.futures

from support.metrics import metrics


def lock_waiters(c):
    return int(sum(metrics(c)["grizzly_write_turn_waiters"].values()))


def behind_lock(c, action, *arguments):
    """Returns a future once the action waits for the write lock."""
    before = lock_waiters(c)
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(action, *arguments)
    pool.shutdown(wait=False)
    c.wait(lambda: future.done() or lock_waiters(c) > before, 30, "a wait for the write lock", interval_s=0.001)
    assert not future.done(), ("it has not waited", arguments, future.result())
    return future
