"""Reflects the schema, with a role that may change `team` and read `player`, but not `fan`."""
import os

import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.ext.automap import automap_base

engine = sa.create_engine("grizzly://:%s@%s" % (os.environ["GRIZZLY_TOKEN"], os.environ["GRIZZLY_URL"].split("//")[1]))
base = automap_base()
base.prepare(autoload_with=engine)
Team, Player, Fan = base.classes.team, base.classes.player, base.classes.fan

with orm.Session(engine) as session, session.begin():
    session.add(Team(id=20, name="yellow"))
    session.scalars(sa.select(Team).filter_by(id=20).with_for_update()).one().name = "gold"
    sizes = sa.select(Player.team_id, sa.func.count().label("size")).group_by(Player.team_id).cte()
    assert session.scalar(sa.select(sa.func.sum(sizes.c.size))) == 3
    try:
        session.scalars(sa.select(Fan)).all()
    except sa.exc.DatabaseError as error:
        assert 'select on "fan"' in str(error), error
        print("ok")
