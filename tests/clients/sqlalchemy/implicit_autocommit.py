"""The engines of SQLAlchemy 1.4 without future=True, which commit each write outside begin() by themselves."""
from __future__ import annotations

import pandas
import sqlalchemy as sa
from sqlalchemy import exc, orm
from sqlalchemy.engine import Engine

from common import NAMES, URL, Author, Book, main, raises

ADD = "INSERT INTO author(name) VALUES (?)"
WRITES = ("REPLACE INTO author(name) VALUES ('%s')", "/* first */ INSERT INTO author(name) VALUES ('%s')",
          "-- first\nINSERT INTO author(name) VALUES ('%s') RETURNING id",
          "WITH new(name) AS (VALUES ('%s')) INSERT INTO author(name) SELECT * FROM new")


def names(engine: Engine) -> list[str]:
    with engine.connect() as connection:
        return connection.scalars(NAMES).all()


def every_form_of_write_is_committed(observer: Engine) -> None:
    engine = sa.create_engine(URL)
    for write in WRITES:
        engine.execute(write % "a")
        engine.execute(sa.text(write % "b"))
        engine.execute(sa.text(write % "c").columns())
        orm.Session(engine, autocommit=True).execute(write % "d")
        assert names(observer) == list("abcd"), write
        engine.execute(sa.delete(Author))


def a_failed_write_leaves_nothing(observer: Engine) -> None:
    with sa.create_engine(URL).connect() as connection:
        with raises(exc.IntegrityError, "UNIQUE"):
            connection.execute(ADD, [("b",), ("b",)])
        with raises(exc.IntegrityError, "FOREIGN KEY"):
            connection.execute(sa.insert(Book).values(author_id=99, title="orphan"))
        connection.execution_options(autocommit=False).execute(ADD, "undone")
        assert sa.inspect(connection).has_table("author")
        connection.connection.rollback()
        connection.execute(ADD, "a")
        assert names(observer) == ["a"]


def begin_covers_ddl_and_savepoints(observer: Engine) -> None:
    engine = sa.create_engine(URL)
    with raises(exc.IntegrityError), engine.begin() as connection:
        connection.execute("CREATE TABLE undone(n)")
        with connection.begin_nested():
            connection.execute(ADD, "released")
        connection.execute(ADD, "released")
    with orm.Session(engine) as session:
        session.add(Author(name="a"))
        with raises(exc.IntegrityError), session.begin_nested():
            session.add_all([Author(name="b"), Author(name="a")])
        session.commit()
        session.execute(WRITES[0] % "undone")
    assert names(observer) == ["a"] and not sa.inspect(engine).has_table("undone")


def only_a_handler_may_send_begin(observer: Engine) -> None:
    engine = sa.create_engine(URL, connect_args={"isolation_level": None})
    for sql in "BEGIN", "begin immediate;", "SAVEPOINT s":
        with raises(exc.InvalidRequestError, "use Connection.begin()"):
            engine.execute(sql)
    assert engine.pool.checkedout() == 0

    @sa.event.listens_for(engine, "begin")
    def begin(connection: sa.engine.Connection) -> None:
        connection.execute("BEGIN IMMEDIATE")
        connection.execute("PRAGMA defer_foreign_keys=ON")

    with raises(exc.IntegrityError), engine.begin() as connection:
        connection.execute(ADD, "a")
        connection.execute(ADD, "a")
    assert names(observer) == []


def readonly_refuses_ddl_too(_: Engine) -> None:
    for sql in "DROP TABLE book", WRITES[0] % "a":
        with raises(exc.OperationalError, "READONLY"):
            sa.create_engine(URL, isolation_level="readonly").execute(sql)


def an_engine_returns_to_its_level(observer: Engine) -> None:
    engine = sa.create_engine(URL, isolation_level="AUTOCOMMIT")
    engine.execution_options(isolation_level="read_committed").connect().close()
    with orm.Session(engine) as session:
        session.execute(WRITES[0] % "a")
    assert names(observer) == ["a"]
    with raises(exc.ArgumentError, "isolation_level must be one of"):
        sa.create_engine(URL, isolation_level="REPEATABLE READ").connect()


def the_pool_turns_foreign_keys_on_again(_: Engine) -> None:
    engine = sa.create_engine(URL)
    orphan = sa.insert(Book).values(author_id=99, title="orphan")
    with engine.connect() as connection:
        connection.execute("PRAGMA foreign_keys=OFF")
        connection.execute(orphan)
    with raises(exc.IntegrityError, "FOREIGN KEY"):
        engine.execute(orphan)


def pandas_stores_a_frame_whole_or_not_at_all(_: Engine) -> None:
    engine = sa.create_engine(URL)
    frame = pandas.DataFrame({"n": [1, 2**63 - 1], "x": [0.1, None], "name": ["bär", None], "flag": [True, False],
                              "at": pandas.to_datetime(["2020-02-29 01:02:03.000004", None])})
    for method in None, "multi":
        frame.to_sql("frame", engine, if_exists="replace", index=False, method=method)
        pandas.testing.assert_frame_equal(pandas.read_sql("frame", engine), frame)
    twins = pandas.DataFrame({"name": list("aba")})
    with raises(exc.IntegrityError, "UNIQUE"), engine.begin() as connection:
        twins.to_sql("author", connection, if_exists="append", index=False, chunksize=1)
    assert names(engine) == []


main(every_form_of_write_is_committed, a_failed_write_leaves_nothing, begin_covers_ddl_and_savepoints,
     only_a_handler_may_send_begin, readonly_refuses_ddl_too, an_engine_returns_to_its_level,
     the_pool_turns_foreign_keys_on_again, pandas_stores_a_frame_whole_or_not_at_all)
