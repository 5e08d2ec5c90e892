"""What the programs of this folder share. Each takes the names of its checks as arguments, or runs them all."""
import asyncio
import contextlib
import inspect
import os
import sys
import warnings

import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import create_async_engine

ADDRESS, TOKEN = os.environ["GRIZZLY_URL"].split("//")[1], os.environ["GRIZZLY_TOKEN"]
URL = "grizzly://:%s@%s%s" % (TOKEN, ADDRESS, os.environ.get("URL_OPTIONS", ""))
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
ENDLESS = sa.text(NUMBERS % -1 + "SELECT count(*) FROM n")
ENDLESS_ROWS = sa.select(sa.text(NUMBERS % -1 + "SELECT i FROM n").columns(sa.column("i")).subquery())


class Base(orm.DeclarativeBase):
    pass


class Author(Base):
    __tablename__ = "author"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    name: orm.Mapped[str] = orm.mapped_column(unique=True)
    books: orm.Mapped[list["Book"]] = orm.relationship()


class Book(Base):
    __tablename__ = "book"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    author_id: orm.Mapped[int] = orm.mapped_column(sa.ForeignKey("author.id", deferrable=True, initially="DEFERRED"))
    title: orm.Mapped[str]


NAMES = sa.select(Author.name).order_by(Author.name)


@contextlib.contextmanager
def raises(kind, text=""):
    """The error's message must contain the text, and not the token."""
    try:
        yield
    except kind as error:
        assert text in str(error) and TOKEN not in str(error) + repr(error), error
    else:
        raise AssertionError("no %s was raised" % kind.__name__)


def main(*checks):
    """Each check gets a new engine and empty tables."""
    warnings.simplefilter("error")
    warnings.simplefilter("ignore", ResourceWarning)  # The checks leave their engines to the garbage collector.
    engine = sa.create_engine(URL)
    for check in checks:
        if sys.argv[1:] and check.__name__ not in sys.argv[1:]:
            continue
        with engine.begin() as connection:
            Base.metadata.drop_all(connection)
            Base.metadata.create_all(connection)
        if inspect.iscoroutinefunction(check):
            asyncio.run(run_async(check, engine.url))
        else:
            check(sa.create_engine(engine.url))
        print("ok", check.__name__, flush=True)


async def run_async(check, url):
    complaints = []
    asyncio.get_running_loop().set_exception_handler(lambda loop, context: complaints.append(context))
    engine = create_async_engine(url.set(drivername="grizzly+async"))
    await check(engine)
    await engine.dispose()
    assert not complaints, complaints
