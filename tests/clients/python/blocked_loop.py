"""Locks row 1 of the table job, and then blocks the loop of gevent or asyncio until its input ends."""
import sys

if sys.argv[1] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import grizzlydb.heartbeats

LOCK = "SELECT id FROM job WHERE id = 1 FOR UPDATE"


def block():
    print("locked", flush=True)
    sys.stdin.read()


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
else:
    import asyncio

    asyncio.run(lock_asynchronously())
