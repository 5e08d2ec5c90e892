"""SQLAlchemy's queries of ordinary models. It prints their statements; see test_plain_orms.py."""
import datetime
import json
import os

import sqlalchemy as sa
from sqlalchemy import func, orm

DAY = datetime.datetime(2024, 3, 1)


class Base(orm.DeclarativeBase):
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)


class Author(Base):
    __tablename__ = "shop_author"
    name: orm.Mapped[str]
    is_active: orm.Mapped[bool] = orm.mapped_column(default=True)
    profile: orm.Mapped[dict] = orm.mapped_column(sa.JSON)
    books: orm.Mapped[list["Book"]] = orm.relationship(back_populates="author", order_by="Book.id")


class Tag(Base):
    __tablename__ = "shop_tag"
    name: orm.Mapped[str]


class BookTag(Base):
    __tablename__ = "shop_book_tag"
    book_id = orm.mapped_column(sa.ForeignKey("shop_book.id", ondelete="CASCADE"))
    tag_id = orm.mapped_column(sa.ForeignKey("shop_tag.id"))


class Book(Base):
    __tablename__ = "shop_book"
    author_id = orm.mapped_column(sa.ForeignKey("shop_author.id"))
    title: orm.Mapped[str]
    price: orm.Mapped[float]
    published: orm.Mapped[datetime.datetime]
    author: orm.Mapped[Author] = orm.relationship(back_populates="books")
    tags: orm.Mapped[list[Tag]] = orm.relationship(secondary="shop_book_tag")


authors, books = sa.select(Author).order_by(Author.id), sa.select(Book).order_by(Book.id)


def fill(session):
    people = [Author(name="author %d" % i, profile={"age": i}) for i in range(6)]
    tags = [Tag(name="tag%d" % i) for i in range(3)]
    session.add_all([*people, *(Book(author=people[i % 5], title="book %d" % i, price=i, tags=tags[:i % 4],
                                     published=DAY + datetime.timedelta(10 * i)) for i in range(12))])


def eager_loads():
    for load in orm.joinedload, orm.subqueryload, orm.selectinload:
        yield authors.options(load(Author.books))
        yield authors.options(load(Author.books).options(load(Book.tags))).limit(3).offset(1)
        yield books.join(Book.author).where(Author.is_active).options(load(Book.tags), load(Book.author)).limit(4)
        yield sa.select(Book).options(load(Book.author)).order_by(Book.published.desc(), Book.id).limit(4)
    yield authors.join(Author.books).options(orm.contains_eager(Author.books))
    yield authors.options(orm.joinedload(Author.books, innerjoin=True)).limit(2)


def reads():
    totals = sa.select(Book.author_id, func.sum(Book.price).label("total")).group_by(Book.author_id)
    own = sa.select(func.count()).where(Book.author_id == Author.id).scalar_subquery()
    yield from eager_loads()
    yield books.join(Book.author).where(Author.name.ilike("A%") | Book.title.contains("1"), Book.price.between(1, 9))
    yield books.join(Book.author).where(Author.profile["age"].as_integer() > 1,
                                        sa.extract("month", Book.published) > 3, Book.id > 2).limit(5)
    yield books.join(Book.tags).where(Tag.name.in_(["tag0", "tag1"]), Book.id.not_in([])).distinct()
    yield books.where(Book.author.has(Author.is_active), ~Book.tags.any(Tag.name == "tag2"))
    yield books.where(Book.author_id.in_(sa.select(Author.id).order_by(Author.name).limit(3)))
    yield sa.select(Author, own).order_by(own.desc(), Author.id)
    yield sa.select(Author.name, func.avg(Book.price)).outerjoin(Author.books).group_by(Author.id).having(
        func.count(Book.id) > 1)
    for source in totals.subquery(), totals.cte():
        yield sa.select(Author, sa.case((source.c.total > 15, "many"), else_="few")).join(source)
    for source in books.join(Book.author), books.join(Book.author).limit(5).offset(2), books.join(Book.tags).distinct():
        yield sa.select(func.count()).select_from(source.subquery())
    yield sa.select(books.join(Book.author).exists())


def writes():
    yield sa.update(Book).where(Book.author.has(Author.name == "author 1")).values(price=Book.price + 1)
    yield sa.update(Book).where(Book.author_id == Author.id, Author.is_active).values(title=Book.title + Author.name)
    yield sa.update(Author).values(is_active=sa.exists().where(Book.author_id == Author.id))
    yield sa.delete(Book).where(Book.author_id.in_(sa.select(Author.id).where(Author.name == "author 2")))


engine = sa.create_engine("grizzly://:%s@%s" % (os.environ["GRIZZLY_TOKEN"], os.environ["GRIZZLY_URL"].split("//")[1]))
Base.metadata.create_all(engine)
with orm.Session(engine) as session, session.begin():
    fill(session)
sa.event.listen(engine, "before_cursor_execute", lambda _c, _cursor, sql, params, *_: print(json.dumps([sql, params])))
for read in reads():
    with orm.Session(engine) as session:
        assert session.execute(read).unique().all()
with orm.Session(engine) as session, session.begin():
    for write in writes():
        assert session.execute(write).rowcount
