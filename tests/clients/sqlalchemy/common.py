"""What the programs of this folder share. Each takes the names of its checks as arguments, or runs them all."""
import asyncio
import contextlib
import functools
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
IS_1_4 = sa.__version__.startswith("1.")

create_engine = functools.partial(sa.create_engine, future=True)  # So SQLAlchemy 1.4 has the connections of 2.0.
Base = orm.declarative_base()


class Author(Base):
    __tablename__ = "author"
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(sa.String, nullable=False, unique=True)
    books = orm.relationship("Book")


class Book(Base):
    __tablename__ = "book"
    id = sa.Column(sa.Integer, primary_key=True)
    author_id = sa.Column(sa.ForeignKey("author.id", deferrable=True, initially="DEFERRED"), nullable=False)
    title = sa.Column(sa.String, nullable=False)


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
    warnings.filterwarnings("ignore", "Deprecated API features")  # SQLAlchemy 1.4 says so of what 2.0 has removed.
    engine = create_engine(URL)
    for check in checks:
        if sys.argv[1:] and check.__name__ not in sys.argv[1:]:
            continue
        with engine.begin() as connection:
            Base.metadata.drop_all(connection)
            Base.metadata.create_all(connection)
        if inspect.iscoroutinefunction(check):
            asyncio.run(run_async(check, engine.url))
        else:
            check(create_engine(engine.url))
        print("ok", check.__name__, flush=True)


async def run_async(check, url):
    complaints = []
    asyncio.get_running_loop().set_exception_handler(lambda loop, context: complaints.append(context))
    engine = create_async_engine(url.set(drivername="grizzly+async"))
    await check(engine)
    await engine.dispose()
    assert not complaints, complaints
