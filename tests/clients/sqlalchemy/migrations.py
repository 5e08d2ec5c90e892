"""A project from `alembic init`, with the template that the argument names: autogenerate, upgrade and downgrade."""
import pathlib
import sys

import sqlalchemy as sa
from alembic import command
from alembic.config import Config

from common import URL, create_engine, raises

NAMING = {"ix": "ix_%(column_0_label)s", "uq": "uq_%(table_name)s_%(column_0_name)s",
          "fk": "fk_%(table_name)s_%(column_0_name)s"}
ROWS = {"team": [(1, "red", None), (2, "blue", 1), (3, "green", 2)], "player": [(1, 1), (2, 2), (3, 3)],
        "fan": [(1, 1), (2, 3)], "shirt": [(1, 1), (2, 3)]}
engine = create_engine(URL)


def schema(is_strict):
    """A change of is_strict makes Alembic rebuild team, which refers to itself, and player, a child and a parent."""
    metadata = sa.MetaData(naming_convention=NAMING)

    def table(name, *columns):
        sa.Table(name, metadata, sa.Column("id", sa.Integer, primary_key=True), *columns)

    table("team", sa.Column("name", sa.String(20), nullable=not is_strict, unique=is_strict),
          sa.Column("parent_id", sa.ForeignKey("team.id", ondelete="CASCADE")))
    table("player", sa.Column("team_id", sa.ForeignKey("team.id", ondelete="CASCADE"), nullable=not is_strict))
    table("fan", sa.Column("team_id", sa.ForeignKey("team.id", ondelete="SET NULL"), index=is_strict))
    table("shirt", sa.Column("player_id", sa.ForeignKey("player.id")))
    return metadata


def create_project(template):
    command.init(Config("alembic.ini"), "migrations", template)
    env = pathlib.Path("migrations/env.py")
    env.write_text(env.read_text().replace("target_metadata = None", 'target_metadata = config.attributes["metadata"]')
                   .replace("target_metadata=target_metadata", "render_as_batch=True, target_metadata=target_metadata"))
    config = Config("alembic.ini")
    config.set_main_option("sqlalchemy.url", URL.replace("grizzly", "grizzly+async", 1) if template == "async" else URL)
    return config


def migrate_to(config, metadata):
    config.attributes["metadata"] = metadata
    command.revision(config, autogenerate=True)
    command.upgrade(config, "head")
    command.check(config)


def check_database(is_strict):
    with engine.connect() as connection:
        stored = {table: connection.exec_driver_sql("SELECT * FROM %s ORDER BY id" % table).all() for table in ROWS}
        assert stored == ROWS, stored
        inspector = sa.inspect(connection)
        assert set(inspector.get_table_names()) == {*ROWS, "alembic_version"}, inspector.get_table_names()
        assert inspector.get_columns("team")[1]["nullable"] != is_strict
        with raises(sa.exc.IntegrityError, "FOREIGN KEY"):
            connection.exec_driver_sql("INSERT INTO player VALUES (9, 9)")
        connection.exec_driver_sql("DELETE FROM shirt")
        connection.exec_driver_sql("DELETE FROM team WHERE id = 1")
        assert connection.exec_driver_sql("SELECT count(*) FROM player").scalar() == 0


def run(sql, *rows):
    with engine.begin() as connection:
        connection.exec_driver_sql(sql, list(rows))


config = create_project(sys.argv[1])
migrate_to(config, schema(is_strict=False))
for table, rows in ROWS.items():
    run("INSERT INTO %s VALUES (%s)" % (table, ",".join("?" * len(rows[0]))), *rows)
migrate_to(config, schema(is_strict=True))
check_database(is_strict=True)
command.downgrade(config, "-1")
check_database(is_strict=False)

# This row breaks the last step of the migration, and the steps before it must be undone.
run("INSERT INTO team VALUES (9, NULL, NULL)")
with raises(sa.exc.IntegrityError, "NOT NULL"):
    command.upgrade(config, "head")
run("DELETE FROM team WHERE id = 9")
check_database(is_strict=False)
assert sa.inspect(engine).get_indexes("fan") == []

command.downgrade(config, "base")
assert sa.inspect(engine).get_table_names() == ["alembic_version"]
print("ok")
