"""A program catches the error that ends its transaction, and goes on. Its commit must then fail."""
import contextlib
import itertools
from typing import Any

import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncEngine

from common import NAMES, Author, main, raises

ENDINGS = (sa.text("INSERT OR ROLLBACK INTO author SELECT * FROM author"),
           sa.text("SELECT length(:blob)").bindparams(blob=bytes(13 << 20)))


def go_on_after_errors(connection: sa.engine.Connection) -> None:
    users: tuple[Any, ...] = connection, orm.Session(connection)
    for user, ending, is_nested in itertools.product(users, ENDINGS, (True, False)):
        with raises(sa.exc.OperationalError), user.begin():
            user.execute(sa.insert(Author).values(name="before"))
            for statement in ending, sa.insert(Author).values(name="afterwards"):
                with raises(sa.exc.DBAPIError), user.begin_nested() if is_nested else contextlib.nullcontext():
                    user.execute(statement)
        with user.begin():
            assert user.scalars(NAMES).all() == []


def blocking(engine: sa.engine.Engine) -> None:
    with engine.connect() as connection:
        go_on_after_errors(connection)


async def asynchronous(engine: AsyncEngine) -> None:
    async with engine.connect() as connection:
        await connection.run_sync(go_on_after_errors)


main(blocking, asynchronous)
