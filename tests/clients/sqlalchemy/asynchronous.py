"""SQLAlchemy's asyncio layer with the dialect grizzly+async://."""
import asyncio
import gc
import logging
import threading
import warnings

import sqlalchemy as sa
from sqlalchemy import exc, orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from common import ENDLESS, ENDLESS_ROWS, IS_1_4, NAMES, NUMBERS, URL, Author, Book, main, raises

if IS_1_4:  # It cannot choose the asynchronous dialect by itself.
    URL = URL.replace("grizzly", "grizzly+async", 1)


async def names(engine):
    async with engine.connect() as connection:
        return (await connection.scalars(NAMES)).all()


def adding(name):
    return sa.insert(Author).values(name=name)


async def objects_are_stored_and_loaded(engine):
    async with AsyncSession(engine) as session, session.begin():
        session.add_all([Author(name="a", books=[Book(title="one"), Book(title="two")]), Author(name="b")])
        with raises(exc.IntegrityError, "UNIQUE"):
            async with session.begin_nested():
                await session.execute(sa.insert(Author), [{"name": "c"}, {"name": "a"}])
    async with AsyncSession(engine) as session:
        authors = await session.scalars(sa.select(Author).options(orm.selectinload(Author.books)))
        assert {author.name: len(author.books) for author in authors} == {"a": 2, "b": 0}
    assert "ca_file" in URL or threading.active_count() == 1


async def a_large_result_outlives_its_connection(engine):
    async with create_async_engine(URL, poolclass=sa.pool.NullPool).connect() as connection:
        result = await connection.scalars(sa.text(NUMBERS % 40000 + "SELECT i FROM n"))
        large = "x" * 3000000
        assert await connection.scalar(sa.select(sa.literal(large))) == large
    assert result.all() == list(range(1, 40001))


async def rows_arrive_before_the_result_ends(engine):
    async with engine.connect() as connection:
        result = await connection.stream(ENDLESS_ROWS)
        for number in range(1, 31):
            assert (await result.fetchmany(1000))[-1] == (1000 * number,)
        await result.close()
    assert await names(engine) == []


async def tasks_wait_for_each_others_rows(engine):
    """A task that blocked the loop while it waits would keep the holder of the row from committing."""
    async def append():
        async with AsyncSession(engine) as session, session.begin():
            (await session.get(Author, 1, with_for_update=True)).name += "x"

    async with engine.begin() as connection:
        await connection.execute(adding(""))
    await asyncio.gather(*(append() for _ in range(30)))
    assert await names(engine) == ["x" * 30]


async def tasks_take_turns_on_one_connection(engine):
    async with engine.begin() as connection:
        await asyncio.gather(*(connection.execute(adding(name)) for name in "abcdef"))
    assert await names(engine) == list("abcdef")


async def a_cancelled_transaction_frees_its_rows(engine):
    """It is cancelled after each number of the loop's turns. The next one would wait for a row that it has kept."""
    async def insert(is_sent):
        async with engine.connect() as connection:
            is_sent.set()
            await connection.execute(adding("a"))
            await asyncio.Event().wait()

    for turns in range(25):
        is_sent = asyncio.Event()
        task = asyncio.create_task(insert(is_sent))
        await is_sent.wait()
        for _ in range(turns):
            await asyncio.sleep(0)
        task.cancel()
        with raises(asyncio.CancelledError):
            await task
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
        async with engine.connect() as connection:
            await connection.execute(adding("a"))
    assert await names(engine) == [] and engine.pool.checkedout() == 0


async def a_cancelled_write_does_not_commit_later(engine):
    async def listed():
        async with alone.connect() as connection:
            return (await connection.exec_driver_sql("SHOW QUERIES")).all()

    async def insert(target):
        async with target.begin() as connection:
            await connection.execute(adding("a"))

    alone = engine.execution_options(isolation_level="AUTOCOMMIT")
    for target in alone, engine:
        async with engine.connect() as holder:
            await holder.execute(adding("a"))
            task = asyncio.create_task(insert(target))
            while not any(row.blocked_by for row in await listed()):
                assert not task.done()
            task.cancel()
            with raises(asyncio.CancelledError):
                await task
        while any("INSERT" in row.sql for row in await listed()):
            pass
        assert await names(engine) == []


async def a_cancelled_read_ends(engine):
    async with engine.connect() as connection:
        await connection.execute(NAMES)
        with raises(asyncio.TimeoutError):
            await asyncio.wait_for(connection.execute(ENDLESS), 0.05)
    async with engine.begin() as connection:
        await connection.execute(adding("a"))
    assert await names(engine) == ["a"]


async def a_collected_connection_frees_its_rows(engine):
    connection = await engine.connect()
    await connection.execute(adding("a"))
    logging.disable()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", exc.SAWarning)
        del connection
        gc.collect()
    logging.disable(logging.NOTSET)
    assert IS_1_4 or "garbage collector" in str(caught[0].message)
    async with engine.begin() as connection:
        await connection.execute(adding("a"))
    assert await names(engine) == ["a"]


def an_engine_serves_one_loop_after_another(_):
    engine = create_async_engine(URL, pool_pre_ping=True)
    assert asyncio.run(names(engine)) == asyncio.run(names(engine)) == []


main(objects_are_stored_and_loaded, a_large_result_outlives_its_connection, rows_arrive_before_the_result_ends,
     tasks_wait_for_each_others_rows, tasks_take_turns_on_one_connection, a_cancelled_transaction_frees_its_rows,
     a_cancelled_write_does_not_commit_later, a_cancelled_read_ends, a_collected_connection_frees_its_rows,
     an_engine_serves_one_loop_after_another)
