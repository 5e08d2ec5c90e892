"""Usage: run.py django|sqlalchemy|asyncio PATH LEVEL CHECK…

Runs checks of outcomes.py or of the framework's module, each on fresh rows. An empty LEVEL sets no isolation level.
"""
import importlib
import sys

import outcomes
from common import FRAMEWORK, fill_tables

db = importlib.import_module("with_django" if FRAMEWORK == "django" else "with_sqlalchemy")
for name in sys.argv[4:]:
    fill_tables()
    if hasattr(outcomes, name):
        db.run(getattr(outcomes, name), db)
    else:
        db.run(getattr(db, name))
