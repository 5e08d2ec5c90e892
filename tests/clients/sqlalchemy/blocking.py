"""SQLAlchemy's Core and ORM with the dialect grizzly://."""
import concurrent.futures
import contextlib
import datetime
import decimal
import os
import uuid

import sqlalchemy as sa
from sqlalchemy import exc, orm
from sqlalchemy.dialects import sqlite

from common import ENDLESS, ENDLESS_ROWS, IS_1_4, NAMES, TOKEN, URL, Author, Book, create_engine, main, raises


def names(engine):
    with engine.connect() as connection:
        return connection.scalars(NAMES).all()


def add(connection, name):
    connection.execute(sa.insert(Author).values(name=name))


def it_is_sqlite_with_the_servers_version(engine):
    with engine.connect() as connection:
        version = connection.scalar(sa.select(sa.func.sqlite_version()))
        assert TOKEN not in repr((engine, engine.pool.status(), connection.connection.dbapi_connection))
    assert engine.dialect.name == "sqlite"
    assert engine.dialect.server_version_info == tuple(map(int, version.split(".")))


def objects_are_stored_and_loaded(engine):
    with orm.Session(engine) as session, session.begin():
        session.add_all(Author(name="a%04d" % i, books=[Book(title="b%d" % i)]) for i in range(1200))
    with orm.Session(engine) as session, session.begin():
        author = session.scalars(sa.select(Author).where(Author.name.regexp_match("^a0+7$")).with_for_update()).one()
        assert [book.title for book in author.books] == ["b7"]
        name = sa.literal("José")
        assert session.execute(sa.select(name.regexp_match(r"^\w+$"), ~name.regexp_match(r"\w{4}"))).one() == (1, 0)
        assert session.execute(sa.update(Book).where(Book.author_id != author.id).values(title="")).rowcount == 1199
        upsert = sqlite.insert(Author).values(name="a0007").on_conflict_do_update(["name"], set_={"name": "seven"})
        if IS_1_4:  # It has no RETURNING for SQLite.
            session.execute(upsert)
        else:
            assert session.scalar(upsert.returning(Author.id)) == author.id
    with raises(exc.IntegrityError, "UNIQUE"), engine.begin() as connection:
        add(connection, "seven")
    assert [key["referred_table"] for key in sa.inspect(engine).get_foreign_keys("book")] == ["author"]


def values_keep_their_types(engine):
    values = {sa.BigInteger: 2**63 - 1, sa.Float: 0.1, sa.Boolean: True, sa.Unicode: "b\u00e4r \U0001f43b",
              sa.LargeBinary: bytes(range(256)), sa.DateTime: datetime.datetime(2020, 2, 29, 1, 2, 3, 4),
              sa.JSON: {"a": [1, None]}}
    if not IS_1_4:
        values |= {sa.Uuid: uuid.UUID(int=7), sa.Numeric(8, 2): decimal.Decimal("12.34")}
    table = sa.Table("typed", sa.MetaData(), *(sa.Column("c%d" % i, kind) for i, kind in enumerate(values)))
    with engine.connect() as connection:
        table.create(connection)
        connection.execute(table.insert().values(tuple(values.values())))
        assert tuple(connection.execute(table.select()).one()) == tuple(values.values())


def a_transaction_covers_ddl_and_savepoints(engine):
    with engine.connect() as connection:
        connection.exec_driver_sql("CREATE TABLE undone(n)")
        with connection.begin_nested():
            add(connection, "released")
        connection.rollback()
        assert not sa.inspect(connection).has_table("undone")
        add(connection, "a")
        with raises(exc.IntegrityError), connection.begin_nested():
            add(connection, "b")
            add(connection, "a")
        connection.commit()
    assert names(engine) == ["a"]


def a_failed_commit_ends_the_transaction(engine):
    with engine.connect() as connection:
        add(connection, "undone")
        connection.execute(sa.insert(Book).values(author_id=99, title="orphan"))
        with raises(exc.IntegrityError, "FOREIGN KEY"):
            connection.commit()
        connection.rollback()
        add(connection, "a")
        connection.commit()
    assert names(engine) == ["a"]


def an_isolation_level_lasts_for_one_checkout(engine):
    with engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
        add(connection, "a")
        connection.exec_driver_sql("VACUUM")
    with raises(exc.OperationalError, "READONLY"), engine.execution_options(isolation_level="READONLY").begin() as c:
        add(c, "refused")
    with engine.connect() as connection:
        add(connection, "undone")
    assert names(engine) == ["a"]


def event_handlers_for_sqlite_work(_):
    engine = create_engine(URL, connect_args={"check_same_thread": False, "autocommit": False})

    @sa.event.listens_for(engine, "connect")
    def set_pragma(connection, record):
        before, connection.autocommit = connection.autocommit, True
        connection.execute("PRAGMA recursive_triggers=ON")
        connection.autocommit = before

    sa.event.listen(engine, "begin", lambda connection: connection.exec_driver_sql("BEGIN IMMEDIATE"))
    with engine.connect() as connection:
        assert connection.exec_driver_sql("PRAGMA recursive_triggers").scalar() == 1
        add(connection, "undone")
    assert names(engine) == []


def toggling_autocommit_keeps_the_isolation_level(_):
    def toggle(connection, record):
        before, connection.autocommit = connection.autocommit, True
        connection.autocommit = before

    for level in "READONLY", "EXCLUSIVE", "SERIALIZABLE":
        engine = create_engine(URL, isolation_level=level)
        sa.event.listen(engine, "connect", toggle)
        with engine.connect() as connection:
            assert connection.get_isolation_level() == level


def threads_lose_no_update(engine):
    def append(_):
        while True:
            try:
                with orm.Session(engine) as session, session.begin():
                    session.get(Author, 1).name += "x"
                return
            except exc.OperationalError as error:
                assert error.orig.error_code == "SQLITE_BUSY", error

    with engine.begin() as connection:
        add(connection, "")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(append, range(40)))
    assert names(engine) == ["x" * 40]


def rows_arrive_before_the_result_ends(engine):
    with engine.connect() as connection:
        with contextlib.closing(connection.execution_options(yield_per=1000).execute(ENDLESS_ROWS)) as result:
            for number, rows in zip(range(1, 31), result.partitions()):
                assert rows[-1] == (1000 * number,)
    assert names(engine) == []


def a_statement_has_a_time_limit(engine):
    with raises(exc.OperationalError), create_engine(engine.url, connect_args={"timeout": 0.2}).connect() as c:
        c.execute(ENDLESS)


def a_closed_connection_is_replaced(engine):
    def close_pooled(engine):
        with engine.connect() as connection:
            pooled = connection.connection.dbapi_connection
        pooled.close()

    pinging = create_engine(URL, pool_pre_ping=True)
    close_pooled(pinging)
    assert names(pinging) == []
    close_pooled(engine)
    with raises(exc.DBAPIError, "closed"):
        names(engine)
    assert names(engine) == []


def a_forked_process_leaves_the_parents_transaction_alone(engine):
    with engine.connect() as connection:
        add(connection, "parent")
        with engine.connect() as idle:
            idle.scalar(sa.select(1))
        if (child := os.fork()) == 0:
            try:
                with engine.begin() as own:
                    assert own.scalars(NAMES).all() == []
                connection.close()
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        connection.commit()
    assert names(engine) == ["parent"]


main(it_is_sqlite_with_the_servers_version, objects_are_stored_and_loaded, values_keep_their_types,
     a_transaction_covers_ddl_and_savepoints, a_failed_commit_ends_the_transaction,
     an_isolation_level_lasts_for_one_checkout, event_handlers_for_sqlite_work,
     toggling_autocommit_keeps_the_isolation_level, a_forked_process_leaves_the_parents_transaction_alone,
     threads_lose_no_update, rows_arrive_before_the_result_ends, a_statement_has_a_time_limit,
     a_closed_connection_is_replaced)
