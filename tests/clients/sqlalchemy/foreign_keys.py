"""PRAGMA foreign_keys has the same effect as on a SQLite file, until the connection returns to the pool."""
import os
import random
import unittest

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession

from common import NAMES, URL, create_engine, main

LEVELS = ("SERIALIZABLE", "READ COMMITTED")
OFF = ("PRAGMA foreign_keys=OFF", "pragma main.foreign_keys(0);", "/* = ON */PRAGMA[foreign_keys]='no'")
ON = ("PRAGMA foreign_keys=ON", 'PRAGMA"foreign_keys"(2)', "pragma main . foreign_keys == 'yes' -- OFF")
STEPS = ("off", "off", "on", "on", "read", "ask", "ddl", "write", "savepoint", "begin", "commit", "rollback")
CHOSEN = ("off commit", "read off rollback", "ddl off commit", "off write on write commit", "off commit read on",
          "off ddl on write commit", "read off write on", "savepoint off commit")


def run(db, *sqls):
    return [db.execute(sa.text(sql)) for sql in sqls][-1]


def create_tables(engine):
    with engine.begin() as db:
        run(db, "CREATE TABLE parent(id INTEGER PRIMARY KEY)", "INSERT INTO parent VALUES (1)",
            "CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE)")
    return engine


def cascades(db):
    return run(db, "INSERT INTO child VALUES (1)", "REPLACE INTO parent VALUES (1)", "DELETE FROM child").rowcount == 0


def run_step(db, step, spelling):
    if step == "write":
        return cascades(db)
    if step == "savepoint":
        with db.begin_nested():
            return cascades(db)
    if step in ("commit", "rollback"):
        return getattr(db, step)()
    result = run(db, *{"off": [OFF[spelling]], "on": [ON[spelling]], "read": ["SELECT * FROM parent"],
                       "ask": ["PRAGMA foreign_keys"], "begin": ["BEGIN"],
                       "ddl": ["CREATE TABLE spare(n)", "DROP TABLE spare"]}[step])
    return result.all() if result.returns_rows else None


def compare(db, steps, rng):
    with create_tables(create_engine("sqlite://")).connect() as file:
        run(file, ON[0])
        for i, step in enumerate([*steps, "write", "commit", "write"]):
            if step in ("off", "begin") and file.connection.in_transaction:
                continue  # Only Grizzly obeys this OFF.
            if step == "begin" and {"ddl", "savepoint"} & set(steps[:i]):
                continue  # Only Grizzly has begun a transaction for these.
            if step == "on" and "savepoint" in steps[:i] and not file.connection.in_transaction:
                db.commit()  # On the file, RELEASE has committed the changed rows.
            spelling = rng.randrange(len(ON))
            assert run_step(db, step, spelling) == run_step(file, step, spelling), (steps, i, spelling)


def programs_have_the_results_of_a_file(engine):
    rng = random.Random(os.environ.get("GRIZZLY_DRIVER_SEED", 1))
    for level in LEVELS:
        for steps in [*map(str.split, CHOSEN), *(rng.choices(STEPS, k=8) for _ in range(15))]:
            with engine.execution_options(isolation_level=level).connect() as db:
                compare(db, steps, rng)


async def so_have_those_for_asyncio(engine):
    for steps in CHOSEN:
        async with engine.connect() as db:
            await db.run_sync(compare, steps.split(), random.Random(steps))
    async with AsyncSession(engine) as session:
        await session.run_sync(compare, ["off", "commit"], random.Random(1))


def in_a_transaction_of_sqlite_off_ends_with_it(engine):
    for level in LEVELS:
        for first in "DELETE FROM child", "BEGIN", "SAVEPOINT s":
            with engine.execution_options(isolation_level=level).connect() as db:
                run(db, first, OFF[0])
                assert not cascades(db)
                db.commit()
                assert cascades(db)


def a_session_keeps_the_setting_to_itself(engine):
    with orm.Session(engine) as session:
        for sql in OFF[0], ON[0]:
            run(session, sql)
            for _ in range(2):
                session.commit()
                with orm.Session(engine) as other:
                    assert cascades(other)
                assert cascades(session) == (sql in ON)
            session.commit()


def the_pool_restores_the_setting_of_a_connect_handler(engine):
    sa.event.listen(engine, "connect", lambda connection, _: connection.execute(OFF[0]))
    for _ in range(2):
        with engine.connect() as db:
            assert not cascades(db)
            db.commit()
            db.execute(NAMES).all()
            run(db, ON[0])
            assert cascades(db)


def a_static_pool_keeps_the_setting(engine):
    engine = create_engine(engine.url, poolclass=sa.pool.StaticPool)
    with engine.begin() as db:
        run(db, OFF[0])
    with engine.begin() as db:
        assert not cascades(db)


def the_setting_outlasts_the_transactions_of_alembic(engine):
    with engine.connect() as db:
        context = MigrationContext.configure(db, opts={"transactional_ddl": True})
        with context.begin_transaction():
            assert context.get_current_heads() == ()
            Operations(context).execute(OFF[0])
            with context.autocommit_block():
                assert not cascades(db)
            assert not cascades(db)
    with engine.connect() as db:
        assert cascades(db)


def turning_it_on_changes_no_earlier_statement(engine):
    with engine.connect() as db:
        run(db, "INSERT INTO child VALUES (1)")
        db.commit()
        run(db, OFF[0], "DROP TABLE parent", ON[0])
        assert run(db, "SELECT * FROM child").all() == [(1,)]
        db.rollback()
        assert cascades(db)
        db.commit()


def an_on_without_effect_is_logged(engine):
    """This check must come first, because a process logs each warning once."""
    case = unittest.TestCase()
    with engine.connect() as db, case.assertNoLogs("grizzlydb"):
        run(db, "DELETE FROM child", ON[0], OFF[0], ON[0])
        db.commit()
        run(db, OFF[0], "DELETE FROM child", OFF[0])
        db.commit()
        run(db, "SELECT * FROM child", ON[0])
    with engine.connect() as db, case.assertLogs("grizzlydb") as logs:
        run(db, OFF[0], "DELETE FROM child", ON[0], ON[1])
        db.commit()
        assert not cascades(db)
    assert len(logs.output) == 1 and "send it after the commit" in logs.output[0]


def no_write_runs_without_the_foreign_keys_that_were_turned_on(engine):
    with engine.connect() as db:
        run(db, OFF[0], "SELECT * FROM parent FOR UPDATE", ON[0])
        with unittest.TestCase().assertRaisesRegex(sa.exc.OperationalError, "commit before"):
            cascades(db)
        db.commit()
        assert cascades(db)


create_tables(create_engine(URL))
main(an_on_without_effect_is_logged, no_write_runs_without_the_foreign_keys_that_were_turned_on,
     programs_have_the_results_of_a_file, so_have_those_for_asyncio, in_a_transaction_of_sqlite_off_ends_with_it,
     a_session_keeps_the_setting_to_itself, the_pool_restores_the_setting_of_a_connect_handler,
     a_static_pool_keeps_the_setting, the_setting_outlasts_the_transactions_of_alembic,
     turning_it_on_changes_no_earlier_statement)
