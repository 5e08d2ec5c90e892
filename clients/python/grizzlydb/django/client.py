"""Starts the grizzly shell for manage.py dbshell."""
from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from django.core.management.base import CommandError
from django.db.backends.base.client import BaseDatabaseClient

from .settings import active_entry, read_endpoint


class DatabaseClient(BaseDatabaseClient):
    executable_name = "grizzly"

    @classmethod
    def settings_to_cmd_args_env(cls, settings_dict: Mapping[str, Any],
                                 parameters: Sequence[str]) -> tuple[list[str], dict[str, str]]:
        endpoint = read_endpoint(active_entry(settings_dict))
        words = [cls.executable_name, "--url", endpoint.urls]
        files = {"--ca-file": endpoint.ca_file, "--cert-file": endpoint.cert_file, "--key-file": endpoint.key_file}
        for option, path in files.items():
            if path:
                words += [option, path]
        # Other users of the machine can read a process's arguments, but not its environment.
        return [*words, *parameters], {"GRIZZLY_TOKEN": endpoint.token}

    def runshell(self, parameters: Sequence[str]) -> None:
        if self.connection.uses_sqlite:
            raise CommandError("dbshell cannot open the tests' database, which is in memory.")
        self.connection.endpoint()  # This reports a wrong setting.
        super().runshell(parameters)
