"""The operations of outcomes.py in SQLAlchemy, and the checks of SQLAlchemy's own forms of a query.

For asyncio, the same code runs in a greenlet, as it does below AsyncSession. Each thread has a loop and its engines.
"""
import asyncio
import contextlib
import threading

import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.exc import DatabaseError, InvalidRequestError, OperationalError  # noqa: F401
from sqlalchemy.ext.asyncio import create_async_engine

from common import ALIASES, FRAMEWORK, LEVEL, LEVEL_OPTION, PATH, TOKEN, URL, locked, outsider, raises

local = threading.local()


class Base(orm.DeclarativeBase):
    pass


class Team(Base):
    __tablename__ = "team"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    jobs: orm.Mapped[list["Job"]] = orm.relationship()


class Job(Base):
    __tablename__ = "job"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    team_id: orm.Mapped[int] = orm.mapped_column(sa.ForeignKey("team.id"))
    n: orm.Mapped[int]


class Transaction:
    def __init__(self, session):
        self.session = session

    def get(self, job):
        return self.session.scalar(sa.select(Job.n).filter_by(id=job))

    def lock(self, job, **options):
        return self.session.get(Job, job, with_for_update=options or True).n

    def take_job(self):
        return self.session.scalar(
            sa.select(Job.id).filter_by(n=0).order_by(Job.id).limit(1).with_for_update(skip_locked=True))

    def set(self, job, n):
        self.session.execute(sa.update(Job).filter_by(id=job).values(n=n))

    def nested(self):
        return self.session.connection().begin_nested()

    def execute(self, sql):
        self.session.execute(sa.text(sql))

    def stream(self, sql):
        return self.session.execute(sa.text(sql), execution_options={"yield_per": 1})


def engine(alias="default"):
    if alias not in local.engines:
        options = {"isolation_level": LEVEL_OPTION,
                   "connect_args": dict(zip(("url", "token", "timeout"), ALIASES[alias]))}
        if FRAMEWORK == "asyncio":
            local.engines[alias] = create_async_engine("grizzly+async://", **options).sync_engine
        else:
            local.engines[alias] = sa.create_engine("grizzly://", **options)
    return local.engines[alias]


@contextlib.contextmanager
def atomic(alias="default"):
    with orm.Session(engine(alias)) as session, session.begin():
        yield Transaction(session)


def run(function, *arguments):
    def call():
        local.engines = {}
        try:
            return function(*arguments)
        finally:
            for each in local.engines.values():
                each.dispose()

    return asyncio.run(sa.util.greenlet_spawn(call)) if FRAMEWORK == "asyncio" else call()


def assert_locks(query, jobs, teams=()):
    with atomic() as t:
        assert t.session.execute(query).unique().all()
        found = locked("job"), locked("team")
        assert found == (list(jobs), list(teams)), found


def each_form_locks_its_rows():
    other = orm.aliased(Job)
    first = sa.select(Job.id).order_by(Job.id).limit(2)
    joined = sa.select(other, Team).join_from(other, Team).where(other.id == 4)
    eager = sa.select(Team).options(orm.joinedload(Team.jobs)).order_by(Team.id).limit(1)
    assert_locks(first.with_for_update(key_share=True), [1, 2])
    assert_locks(first.with_for_update(read=True), [1, 2] if LEVEL else [])
    assert_locks(joined.with_for_update(), [4], [2])
    assert_locks(joined.with_for_update(of=other), [4])
    assert_locks(joined.with_for_update(of=Team.id, nowait=True), [], [2])
    assert_locks(eager.with_for_update(skip_locked=True), [], [1])
    assert_locks(eager.with_for_update(of=Team), [], [1])
    assert_locks(sa.select(sa.func.count()).select_from(first.with_for_update().subquery()), [1, 2])
    assert_locks(sa.select(first.with_for_update(skip_locked=True).cte()), [1, 2])
    assert_locks(sa.update(Job).where(Job.id.in_(first.with_for_update(skip_locked=True))).values(n=1)
                 .returning(Job.id), [1, 2])
    with atomic() as t:
        t.session.refresh(t.session.get(Job, 5), with_for_update=True)
        assert locked("job") == [5]


def unusual_forms_are_not_refused():
    teams = sa.select(Job.team_id).with_for_update(skip_locked=True)
    correlated = sa.select(Team).where(teams.where(Job.team_id == Team.id).exists())
    for level in "SERIALIZABLE", "AUTOCOMMIT", "READONLY", "CONCURRENT", "IMMEDIATE", "EXCLUSIVE":
        with engine().execution_options(isolation_level=level).begin() as connection:
            for query in teams.distinct(), teams.group_by(Job.team_id), sa.union(teams, teams), correlated:
                assert len(connection.execute(query).all()) == 2


def only_a_level_changes_the_framework():
    for level, error in ("AUTOCOMMIT", InvalidRequestError), ("READONLY", OperationalError):
        with engine().execution_options(isolation_level=level).connect() as connection:
            with raises(error, level) if LEVEL else contextlib.nullcontext():
                connection.execute(sa.select(Job).with_for_update())


def the_path_sets_the_level():
    for level in None, "EXCLUSIVE", None, "READ COMMITTED":
        with engine().connect() as connection:
            if level:
                connection.execution_options(isolation_level=level)
            assert connection.get_isolation_level() == (level or LEVEL)
    url = URL.replace("http://", "grizzly://:%s@" % TOKEN) + PATH
    for serializable in (engine().execution_options(isolation_level="SERIALIZABLE"),
                         sa.create_engine(url, isolation_level="SERIALIZABLE"),
                         sa.create_engine(url + "?isolation_level=serializable")):
        with raises(sa.exc.ArgumentError, "cannot be SERIALIZABLE"):
            serializable.connect()


def the_pool_and_the_cache_keep_levels_apart():
    query = sa.select(Job.n).filter_by(id=1)
    for level in None, "READ COMMITTED", None, "SERIALIZABLE", None:
        expected = level or LEVEL or "SERIALIZABLE"
        with engine().connect() as connection:
            if level:
                connection.execution_options(isolation_level=level)
            assert connection.get_isolation_level() == expected
            before = connection.scalar(query)
            outsider.execute("UPDATE job SET n = n + 1 WHERE id = 1")
            assert connection.scalar(query) == before + (expected == "READ COMMITTED")
            connection.rollback()
            sent = connection.execute(query.with_for_update()).context.statement
            assert sent.endswith("FOR UPDATE") == ("READ COMMITTED" in (level, LEVEL))
