"""Lets `migrate` fail if projects with different NAMEs use one cluster, where they would share auth_user.

Each NAME is a row of django_migrations. Django ignores the rows of unknown applications there, `flush` keeps them, and
the role write may add them.
"""
from __future__ import annotations

import os
import sys
from typing import Any

from django.conf import settings
from django.core.management import CommandError
from django.db import DatabaseError
from django.db.migrations.recorder import MigrationRecorder
from django.db.models.signals import post_migrate

from .settings import TEST_TARGET

_APP = "grizzlydb.NAME"  # No application's label has a dot.


def check(connection: Any) -> None:
    """Runs before the migrations. A new NAME is recorded after them, because --plan and --check must not write."""
    name = _without_directory(str(connection.settings_dict["NAME"] or ""))
    if not name or TEST_TARGET in connection.settings_dict:
        return
    recorder = MigrationRecorder(connection)
    applied = recorder.applied_migrations()
    others = sorted(other for app, other in applied if app == _APP and _without_directory(other) != name)
    if others:
        raise CommandError(
            f"settings.DATABASES[{connection.alias!r}] has the NAME {name!r}, but its cluster was migrated as "
            f"{', '.join(map(repr, others))}. A cluster has one database, so two projects would share tables such as "
            "auth_user. Give each its own cluster. If it is the same project, run: "
            f"DELETE FROM django_migrations WHERE app = '{_APP}'")
    if (_APP, name) not in applied:
        _record_after_migrations(recorder, name)


def _without_directory(name: str) -> str:
    """Django's default NAME is a file in the project's directory, which may change with each deployment. The project's
    package stands for that directory, also in the paths that release 0.8.0 has recorded."""
    if not os.path.isabs(name):
        return name
    package = str(getattr(settings, "ROOT_URLCONF", "")).partition(".")[0]
    return f"{package}:{os.path.basename(name)}"


def _record_after_migrations(recorder: Any, name: str) -> None:
    alias = recorder.connection.alias

    def record(using: str, **_: object) -> None:
        if using != alias:
            return
        post_migrate.disconnect(dispatch_uid=(_APP, alias))
        try:
            if recorder.has_table():
                recorder.record_applied(_APP, name)
        except DatabaseError as error:  # With nothing to apply, `migrate` also succeeds for the role read.
            print(f"Warning: the NAME {name!r} was not recorded in the cluster: {error}", file=sys.stderr)

    post_migrate.connect(record, weak=False, dispatch_uid=(_APP, alias))
