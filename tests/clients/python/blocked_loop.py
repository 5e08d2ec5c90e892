"""Locks row 1 of the table job, and then blocks the loop of gevent or asyncio until its input ends."""
import gc
import sys

if sys.argv[1] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import grizzlydb.heartbeats

LOCK = "SELECT id FROM job WHERE id = 1 FOR UPDATE"


def block():
    print("locked", flush=True)
    sys.stdin.read()


def count_event_loops():
    """One in the thread of the heartbeats would crash the program, but only if the exit finds the thread waiting."""
    return sum(isinstance(thing, sys.modules["gevent.hub"].Hub) for thing in gc.get_objects())


async def lock_asynchronously():
    from sqlalchemy.ext.asyncio import create_async_engine

    async with create_async_engine("grizzly+async://").begin() as connection:
        await connection.exec_driver_sql(LOCK)
        block()


grizzlydb.heartbeats.LEASE_MS = int(sys.argv[2])
if sys.argv[1] == "gevent":
    with grizzlydb.connect() as db:
        db.execute("BEGIN")
        db.execute(LOCK)
        block()
    assert count_event_loops() == 1
else:
    import asyncio

    asyncio.run(lock_asynchronously())
