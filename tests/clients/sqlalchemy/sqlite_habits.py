"""Statements and options that programs for a SQLite file use, as Celery and MLflow do."""
import sqlalchemy as sa
from sqlalchemy import exc
from sqlalchemy.ext.asyncio import create_async_engine

from common import NAMES, Author, Book, create_engine, main, raises

LEVELS = ("SERIALIZABLE", "READ COMMITTED")
ADD = sa.insert(Author).values(name="Ann")
NESTED = "within a transaction"


def connections(engine):
    for level in LEVELS:
        with engine.execution_options(isolation_level=level).connect() as connection:
            yield connection


def assert_waits(engine, statement):
    impatient = create_engine(engine.url, connect_args={"timeout": 0.3})
    impatient.dialect.initialize = lambda connection: None  # Only the statement may run out of time.
    with impatient.connect() as connection, raises(exc.OperationalError, "database is locked"):
        connection.execute(statement)


def begin_joins_a_transaction_that_has_not_written(engine):
    for connection in connections(engine):
        for begin in "BEGIN", "BEGIN IMMEDIATE TRANSACTION", "begin exclusive;":
            for has_read in False, True:
                if has_read:
                    assert sa.inspect(connection).has_table("author") and connection.scalars(NAMES).all() == []
                connection.exec_driver_sql(begin)
                with raises(exc.OperationalError, NESTED):
                    connection.exec_driver_sql(begin)
                connection.execute(ADD)
                connection.rollback()
        for write in (ADD,), (sa.insert(Author), [{"name": "a"}, {"name": "b"}]), (sa.text("SAVEPOINT s"),):
            connection.execute(*write)
            with raises(exc.OperationalError, NESTED):
                connection.exec_driver_sql("BEGIN")
            connection.rollback()


def begin_does_not_weaken_the_isolation_level(engine):
    with engine.execution_options(isolation_level="READONLY").connect() as connection:
        with raises(exc.OperationalError, NESTED):
            connection.exec_driver_sql("BEGIN IMMEDIATE")
        connection.exec_driver_sql("BEGIN")
        with raises(exc.OperationalError, "READONLY"):
            connection.execute(ADD)


def begin_immediate_protects_the_reads_around_it(engine):
    begin = sa.text("BEGIN IMMEDIATE")
    for level, statements in zip(LEVELS, ((NAMES, begin), (NAMES, begin, NAMES))):
        with engine.execution_options(isolation_level=level).connect() as connection:
            for statement in statements:
                connection.execute(statement).close()
            assert_waits(engine, ADD)


def begin_exclusive_takes_the_write_lock_after_a_read(engine):
    for connection in connections(engine):
        connection.execute(sa.select(Book)).all()
        connection.exec_driver_sql("BEGIN EXCLUSIVE")
        assert_waits(engine, ADD)
        connection.commit()


def vacuum_may_be_the_first_statement(engine):
    for connection in connections(engine):
        connection.exec_driver_sql("VACUUM")
        connection.exec_driver_sql("CREATE TABLE undone(n)")
        with raises(exc.OperationalError, "VACUUM"):
            connection.exec_driver_sql("VACUUM")
        connection.rollback()
        assert not sa.inspect(connection).has_table("undone")
    with engine.connect() as connection, raises(exc.OperationalError, "VACUUM"):
        connection.execute(NAMES).all()
        connection.exec_driver_sql("VACUUM")


def leading_pragmas_take_no_write_lock(engine):
    engine = create_engine(engine.url.set(database="parallel"))
    with engine.begin() as first, engine.begin() as second:
        for number, connection in enumerate((first, second)):
            connection.exec_driver_sql("PRAGMA foreign_keys = ON;")
            connection.exec_driver_sql("PRAGMA busy_timeout = 20000;")
            connection.execute(ADD.values(name=str(number)))


def a_url_can_have_the_scheme_of_sqlite_and_a_level(engine):
    url = engine.url.set(drivername="sqlite+grizzly", query={"isolation_level": "read_committed", "uri": "true"})
    engine = create_engine(url, connect_args={"uri": True, "cached_statements": 0, "check_same_thread": False})
    engine.execution_options(isolation_level="AUTOCOMMIT").connect().close()
    with engine.connect() as connection:
        assert connection.get_isolation_level() == "READ COMMITTED"
    with create_engine(url, isolation_level="READONLY").connect() as connection:
        assert connection.get_isolation_level() == "READONLY"
    with raises(exc.ArgumentError, "isolation_level"):
        create_engine(url.set(query={"isolation_level": url.password}))


async def asyncio_has_the_same_features(engine):
    engine = create_async_engine(engine.url.set(drivername="sqlite+grizzly"))
    sa.event.listen(engine.sync_engine, "connect", lambda connection, _: connection.create_function("regexp", 2, max))
    async with engine.connect() as connection:
        for sql in "PRAGMA case_sensitive_like = true;", "VACUUM", "SELECT 1", "BEGIN EXCLUSIVE":
            await connection.exec_driver_sql(sql)
        await connection.execute(ADD)
        with raises(exc.NotSupportedError, "regexp()"):
            await connection.execute(NAMES.where(Author.name.regexp_match("A")))
        assert await connection.scalar(NAMES.where(Author.name.startswith("a", autoescape=True))) is None
        assert await connection.scalar(NAMES.where(Author.name.ilike("a%"))) == "Ann"
    await engine.dispose()


main(begin_joins_a_transaction_that_has_not_written, begin_does_not_weaken_the_isolation_level,
     begin_immediate_protects_the_reads_around_it, begin_exclusive_takes_the_write_lock_after_a_read,
     vacuum_may_be_the_first_statement, leading_pragmas_take_no_write_lock,
     a_url_can_have_the_scheme_of_sqlite_and_a_level, asyncio_has_the_same_features)
