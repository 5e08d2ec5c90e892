"""A Django application whose customers are in another cluster."""
import importlib
import json
import os
import pathlib
import sys

import django
from django.conf import settings
from django.core.management import call_command


def set_up():
    """Writes the migrations into the working directory, and applies them. The program's argument is OPTIONS."""
    pathlib.Path("sales_migrations").mkdir()
    pathlib.Path("sales_migrations/__init__.py").touch()
    sys.path.append(os.getcwd())
    settings.configure(
        DATABASES={"default": {"ENGINE": "grizzlydb.django", "OPTIONS": json.loads(sys.argv[1])}},
        INSTALLED_APPS=["sales"], MIGRATION_MODULES={"sales": "sales_migrations"}, ROOT_URLCONF="__main__",
        ALLOWED_HOSTS=["testserver"], SECRET_KEY="only for tests", USE_TZ=True, TIME_ZONE="UTC",
        DEFAULT_AUTO_FIELD="django.db.models.BigAutoField")
    django.setup()
    call_command("makemigrations", "sales", verbosity=0)
    importlib.invalidate_caches()
    call_command("migrate", verbosity=0)
