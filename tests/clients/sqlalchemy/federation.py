"""A model of a table in another cluster."""
import sqlalchemy as sa
from common import Author, main, raises
from sqlalchemy import orm


class Remote(orm.DeclarativeBase):
    """create_all() and Alembic must not see these models."""


class Customer(Remote):
    __tablename__ = "crm:8080@customer"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    name: orm.Mapped[str] = orm.mapped_column()
    discount: orm.Mapped[int]
    author: orm.Mapped[Author] = orm.relationship(Author, primaryjoin=orm.foreign(name) == Author.name, viewonly=True)


JOIN = sa.select(Author.id, Customer.discount).join(Customer, Customer.name == Author.name).order_by(Author.id)


def a_transaction_joins_its_own_rows(engine):
    with orm.Session(engine) as session, session.begin():
        assert session.get(Customer, 1).name == "Bo"
        session.add_all([Author(id=7, name="Ursa"), Author(id=8, name="Yogi")])
        assert session.execute(JOIN).all() == [(7, 2)]
        page = sa.select(Customer).options(orm.joinedload(Customer.author)).order_by(Customer.id.desc()).limit(2)
        assert [customer.author and customer.author.id for customer in session.scalars(page)] == [None, 7]
        copied = sa.select(Customer.id, Customer.name).where(Customer.discount > 2)
        session.execute(sa.insert(Author).from_select(["id", "name"], copied))
    with engine.connect() as connection:
        assert connection.execute(JOIN).all() == [(3, 3), (7, 2)]


def read_committed_joins_too(engine):
    a_transaction_joins_its_own_rows(engine.execution_options(isolation_level="READ COMMITTED"))


def a_remote_write_needs_autocommit(engine):
    with raises(sa.exc.OperationalError, "other cluster"), orm.Session(engine) as session, session.begin():
        session.add(Customer(name="Cub", discount=0))
    with orm.Session(engine.execution_options(isolation_level="AUTOCOMMIT")) as session:
        session.add(cub := Customer(name="Cub", discount=0))
        session.commit()
        cub.discount += 5
        assert session.scalars(sa.select(Customer.id).filter_by(discount=5)).all() == [cub.id]
        session.delete(cub)
        assert session.query(Customer).count() == 3


main(a_transaction_joins_its_own_rows, read_committed_joins_too, a_remote_write_needs_autocommit)
