"""A session's master dies twice: before a statement, and before COMMIT. The scenario kills it for each line "kill"."""
import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession

from common import Author, Book, main, raises


def lose_master():
    input("kill\n")


def work(session):
    author = Author(name="a", books=[Book(title="before")])
    session.add(author)
    assert session.scalar(sa.select(sa.func.count(Book.id))) == 1
    lose_master()
    with session.begin_nested():
        author.books.append(Book(title="between"))
    lose_master()
    session.commit()
    assert sorted(book.title for book in author.books) == ["before", "between"]


def blocking(engine):
    with engine.connect() as scratch, orm.Session(engine) as session:
        scratch.exec_driver_sql("CREATE TEMP TABLE book(id)")
        scratch.commit()
        work(session)
        with raises(sa.exc.OperationalError, "temporary"):
            scratch.execute(sa.delete(Book))
        assert scratch.invalidated


async def asynchronous(engine):
    async with AsyncSession(engine) as session:
        await session.run_sync(work)


main(blocking, asynchronous)
