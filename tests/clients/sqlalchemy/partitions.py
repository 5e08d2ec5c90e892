"""SQLAlchemy and Alembic on a group, where the ids of a bulk insert are not consecutive."""
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import orm

from common import Author, Book, main

TITLES = sa.select(Book.id, Book.title)


def partition(connection):
    connection.exec_driver_sql("ALTER TABLE author COPY TO ALL PARTITIONS")
    connection.exec_driver_sql("ALTER TABLE book PARTITION BY (author_id)")


def insert_in_bulk(connection):
    partition(connection)
    with orm.Session(connection) as session:
        authors = [Author(name=str(n), books=[Book(title="%d%s" % (n, part)) for part in "ab"]) for n in range(8)]
        session.add_all(authors)
        session.flush()
        books = {book.id: book.title for author in authors for book in author.books}
        assert len(books) == 16 and dict(session.execute(TITLES).all()) == books
        rows = [{"author_id": author.id, "title": "c"} for author in authors]
        session.commit()
    result = connection.execute(sa.insert(Book).values(rows))
    assert (result.rowcount, result.lastrowid) == (8, None)
    key, = connection.execute(sa.insert(Book).values(author_id=rows[0]["author_id"], title="d")).inserted_primary_key
    assert connection.execute(TITLES.where(Book.id == key)).all() == [(key, "d")]


async def an_async_session_gets_the_right_ids(engine):
    async with engine.begin() as connection:
        await connection.run_sync(insert_in_bulk)


def batch_migrations_keep_the_partitioning(engine):
    with engine.begin() as connection:
        insert_in_bulk(connection)
        before = dict(connection.execute(TITLES).all())
    for table in ("book", "author"):
        with engine.begin() as connection:
            operations = Operations(MigrationContext.configure(connection))
            with operations.batch_alter_table(table, recreate="always") as batch:
                batch.add_column(sa.Column("note", sa.Text))
    with engine.connect() as connection:
        assert connection.exec_driver_sql("SELECT name, key FROM _grizzly_tables").all() == [
            ("author", None), ("book", "author_id")]
        assert dict(connection.execute(TITLES).all()) == before


main(an_async_session_gets_the_right_ids, batch_migrations_keep_the_partitioning)
